#include "module/replication/own_server.hpp"

#include <cstddef>
#include <utility>

#include "core/protocol/reply_parser.hpp"

namespace vswim::module {

core::ServerResponse answer_here(const Api& api, Ctx* ctx, const core::ServerRequest& question) {
  core::ServerResponse answer;
  answer.id = question.id;
  for (const auto& command : question.commands) {
    Strings words(api);
    for (std::size_t i = 1; i < command.size(); ++i) words.add(command[i]);
    const Reply reply(api, api.Call(ctx, command.front().c_str(), "Ev", words.data(), words.size()));
    std::size_t length = 0;
    const char* bytes = reply.get() == nullptr ? nullptr : api.CallReplyProto(reply.get(), &length);
    auto parsed = core::parse_reply(bytes == nullptr ? std::string_view{} : std::string_view(bytes, length));
    if (parsed.state != core::ParsedReply::State::whole)
      parsed.reply = core::Reply::error("ERR this server does not answer " + command.front());
    answer.replies.push_back(std::move(parsed.reply));
  }
  return answer;
}

}  // namespace vswim::module
