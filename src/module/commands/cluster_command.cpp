#include "module/commands/cluster_command.hpp"

#include <algorithm>
#include <utility>

#include "base/overloaded.hpp"
#include "base/text.hpp"
#include "core/commands/command_table.hpp"
#include "module/commands/command_context.hpp"
#include "module/filter/cluster_forms.hpp"
#include "module/server_api/databases.hpp"

namespace vswim::module {

namespace {

// Between one data set and a cluster.
std::string refusal_for_keys(const CommandContext& context, const Arguments& a) {
  if (context.routing.policy.has_all_databases) {
    const std::string keys = a.has(1, "enable") ? other_databases(context.api, context.ctx) : "";
    return keys.empty() ? ""
                        : "ERR a cluster has database 0 only, and there are other keys: " + keys +
                              ". MOVE or delete them first";
  }
  if (a.has(1, "disable") && notifications_select(a.api))
    return "ERR on this server release, MOVE and COPY would work incorrectly afterwards; use Valkey 8.0, or "
           "9.1.2 and later";
  const bool counts = a.has(1, "countkeysinslot") || a.has(1, "getkeysinslot") || a.has(1, "slot-stats") ||
                      a.has(1, "setslot");
  return counts && context.keyspace.counters.guessed().any()
             ? "TRYAGAIN the keys of each slot are still being counted"
             : "";
}

}  // namespace

bool before_cluster(Filter& filter, const Call& call) {
  const std::string text = cluster_refusal(call.arguments);
  if (!text.empty()) filter.replacement.refuse(call, text);
  return !text.empty();
}

void answer_cluster(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  const std::string_view name = words.size() > 1 ? context.api.text(words[1]) : "";
  if (equal_ignoring_case(name, "keyring")) return context.bus_security.answer_keyring(ctx, words);
  std::vector<String*> list = words;
  const Arguments arguments{context.api, nullptr, static_cast<int>(list.size()), list.data()};
  if (arguments.has(1, "replicate") && arguments.count > 3 && !is_no_one(arguments))
    return void(context.api.ReplyWithError(ctx, core::subcommand_syntax_error(std::string(name)).c_str()));
  if (const std::string refusal = refusal_for_keys(context, arguments); !refusal.empty())
    return void(context.api.ReplyWithError(ctx, refusal.c_str()));
  context.bring_up_to_date(name);
  const std::uint64_t id = context.run_as.client_of(ctx);
  const ClientState* client = context.clients.find(id);
  if (!arguments.has(1, "flushslot") || client == nullptr || !context.filter.confirms(*client))
    return context.cluster_commands.run(ctx, id, words);
  if (context.confirmations.refuses())
    return void(context.api.ReplyWithError(ctx, Confirmations::refused_text));
  context.cluster_commands.run(ctx, id, words, [&context, id] { return context.confirmations.await(id); });
}

void send_reply(const Api& api, Ctx* ctx, const core::Reply& reply) {
  std::visit(
      Overloaded{
          [&](const core::Reply::Simple& value) { api.ReplyWithSimpleString(ctx, value.text.c_str()); },
          [&](const core::Reply::Error& value) { api.ReplyWithError(ctx, value.text.c_str()); },
          [&](const core::Reply::Bulk& value) {
            api.ReplyWithStringBuffer(ctx, value.text.data(), value.text.size());
          },
          [&](const core::Reply::Verbatim& value) {
            api.ReplyWithVerbatimString(ctx, value.text.data(), value.text.size());
          },
          [&](const core::Reply::Null&) { api.ReplyWithNull(ctx); },
          [&](std::int64_t value) { api.ReplyWithLongLong(ctx, value); },
          [&](const core::Reply::Array& items) {
            api.ReplyWithArray(ctx, static_cast<long>(items.size()));
            for (const core::Reply& item : items) send_reply(api, ctx, item);
          },
          [&](const core::Reply::Map& map) {
            api.ReplyWithMap(ctx, static_cast<long>(map.entries.size()));
            for (const auto& [key, value] : map.entries) {
              send_reply(api, ctx, key);
              send_reply(api, ctx, value);
            }
          },
      },
      reply.value);
}

void ClusterCommands::run(Ctx* ctx, std::uint64_t client_id, const std::vector<String*>& arguments,
                          const Confirm& confirm) {
  std::vector<std::string> words;
  for (std::size_t i = 1; i < arguments.size(); ++i) words.emplace_back(api_.text(arguments[i]));
  const bool asked = ask(
      ctx, client_id,
      [&](core::CommandTicket ticket, const core::Caller& caller) { ask_(ticket, words, caller); },
      {[this](Ctx* replying, core::CommandTicket, const core::Reply& reply) {
        send_reply(api_, replying, reply);
      }},
      confirm);
  if (asked) return;
  api_.ReplyWithError(ctx,
                      "ERR this CLUSTER command has to wait, so it cannot run in a transaction, in a script "
                      "or on a connection with subscriptions");
}

bool ClusterCommands::ask(Ctx* ctx, std::uint64_t client_id, const Question& question, const Then& then,
                          const Confirm& confirm) {
  const int flags = api_.GetContextFlags(ctx);
  core::Caller caller;
  caller.can_block =
      (flags & (context_flag::multi | context_flag::script | context_flag::deny_blocking)) == 0;
  caller.loading = (flags & context_flag::loading) != 0;
  caller.resp = (flags & context_flag::resp3) != 0 ? 3 : 2;
  ClientInfo info;
  // A script's client is none of the users', some releases do not survive the question.
  if (clients_.find(client_id) && api_.GetClientInfoById(&info, client_id) == api_ok) {
    caller.tls = (info.flags & client_flag_tls) != 0;
    caller.ipv6 = info.ipv6();
  } else {
    caller.tls = tells_modules_tls_ports && (flags & context_flag::script) == 0;
  }

  const core::CommandTicket ticket = next_ticket_++;
  running_ = true;
  running_can_block_ = caller.can_block;
  running_ticket_ = ticket;
  immediate_.reset();
  question(ticket, caller);
  running_ = false;
  if (immediate_ && !(confirm && caller.can_block)) {
    then.run(ctx, ticket, *std::exchange(immediate_, std::nullopt));
    return true;
  }
  const auto waits = [this, ticket, then](Ctx* replying) {
    const auto waiting = waiting_.find(ticket);
    if (waiting == waiting_.end() || !waiting->second.reply) return false;
    if (then.writes && api_.writes_are_paused()) {
      paused_.insert(waiting->second.client);
      return false;
    }
    using State = Confirmations::State;
    const State state = waiting->second.confirmation ? *waiting->second.confirmation : State::confirmed;
    if (state == State::waits) return false;
    const core::Reply reply = state == State::confirmed ? std::move(*waiting->second.reply)
                                                        : core::Reply::error(Confirmations::unknown_text);
    waiting_.erase(waiting);
    then.run(replying, ticket, reply);
    return true;
  };
  const auto gone = [this, ticket] {
    gone_(ticket);
    waiting_.erase(ticket);
  };
  if (!caller.can_block || !waiting_clients_.wait(ctx, {waits, gone})) {
    gone_(ticket);
    return false;
  }
  waiting_.emplace(ticket, Waiting{client_id, confirm});
  if (auto reply = std::exchange(immediate_, std::nullopt)) answered({ticket, std::move(*reply)});
  return true;
}

void ClusterCommands::review() {
  if (paused_.empty() || api_.writes_are_paused()) return;
  for (const std::uint64_t client : std::exchange(paused_, {})) waiting_clients_.wake(client);
}

void ClusterCommands::answered(core::CommandReply reply) {
  if (running_ && reply.ticket == running_ticket_) {
    immediate_ = std::move(reply.reply);
    return;
  }
  const auto found = waiting_.find(reply.ticket);
  if (found == waiting_.end()) return;
  Waiting& waiting = found->second;
  const bool failed = std::holds_alternative<core::Reply::Error>(reply.reply.value);
  if (waiting.confirm && !failed) waiting.confirmation = waiting.confirm();
  waiting.reply = std::move(reply.reply);
  waiting_clients_.wake(waiting.client);
}

}  // namespace vswim::module
