#include "module/commands/config_command.hpp"

#include "base/text.hpp"
#include "module/commands/command_context.hpp"
#include "module/commands/rewriting.hpp"

namespace vswim::module {

bool config_concerns_cluster(const core::RoutingTable& table, const Arguments& arguments) {
  if (arguments.has(1, "rewrite") || arguments.has(1, "resetstat")) return true;
  for (int i = 2; table.policy.presents_cluster && arguments.has(1, "get") && i < arguments.count; ++i) {
    if (concerns_rewritten_config(arguments[i])) return true;
  }
  return false;
}

void answer_config(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  const Api& api = context.api;
  const Reply reply(api, api.Call(ctx, "CONFIG", "vE", words.data() + 1, words.size() - 1));
  if (!reply.get()) return void(api.ReplyWithError(ctx, "ERR CONFIG failed"));
  if (reply.failed() || api.CallReplyType(reply.get()) != reply_type::array) {
    if (!reply.failed())
      equal_ignoring_case(api.text(words[1]), "resetstat") ? context.reset_statistics()
                                                           : context.settings.clean_configuration_file();
    return void(api.ReplyWithCallReply(ctx, reply.get()));
  }
  const std::size_t length = api.CallReplyLength(reply.get());
  api.ReplyWithMap(ctx, static_cast<long>(length / 2));
  for (std::size_t i = 0; i + 1 < length; i += 2) {
    const std::string_view name = api.text(api.CallReplyArrayElement(reply.get(), i));
    const std::string_view value = rewritten_config(name);
    api.ReplyWithStringBuffer(ctx, name.data(), name.size());
    if (value.empty()) {
      api.ReplyWithCallReply(ctx, api.CallReplyArrayElement(reply.get(), i + 1));
    } else {
      api.ReplyWithStringBuffer(ctx, value.data(), value.size());
    }
  }
}

}  // namespace vswim::module
