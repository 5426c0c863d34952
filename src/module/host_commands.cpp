// What the commands that this module answers ask of the host.
#include <functional>
#include <utility>

#include "base/text.hpp"
#include "module/host.hpp"

namespace vswim::module {

CommandContext Host::make_command_context() {
  return {.api = api_,
          .ctx = ctx_,
          .commands = commands_,
          .clients = clients_,
          .routing = core_.routing(),
          .keyspace = keys_,
          .settings = settings_,
          .bus_security = security_,
          .access = access_,
          .filter = filter_,
          .run_as = run_as_,
          .transactions = transactions_,
          .held = held_,
          .blocking = blocking_,
          .confirmations = confirmations_,
          .waiting = waiting_,
          .cluster_commands = cluster_,
          .cluster_scan = scan_,
          .info = info_,
          .publications = publications_,
          .graceful_end = graceful_,
          .shared = shared_,
          .bring_up_to_date = std::bind_front(&Host::bring_up_to_date, this),
          .hold_migrations =
              [this](std::optional<bool> pause, std::optional<bool> failover) {
                core_.hold_migrations(runtime::instant_now(), pause, failover);
                pump();
              },
          .reset_statistics =
              [this] {
                info_.reset();
                usage_.reset();
              },
          .name_keys =
              [this](core::CommandTicket ticket, core::MovingKeys keys, Duration timeout) {
                core_.move_keys(runtime::instant_now(), ticket, std::move(keys), timeout);
                pump();
              },
          .run_named_migrate = std::bind_front(&Host::run_named_migrate, this),
          .stop_serving = std::bind_front(&Host::stop_serving, this),
          .abort_shutdown = std::bind_front(&Host::abort_shutdown, this),
          .ask_all =
              [this](core::CommandTicket ticket, const std::vector<std::string>& words,
                     const core::Caller& caller, core::shared::MayChange may_change) {
                const Instant now = runtime::instant_now();
                core_.shared_command(now, ticket, words, caller, std::move(may_change));
                pump();
                arm(now);
              }};
}

void Host::bring_up_to_date(std::string_view cluster_command) {
  const auto is = [&](std::string_view name) { return equal_ignoring_case(cluster_command, name); };
  if (node_ && is("info")) core_.on_traffic(info_.traffic());
  if (settings_wanted_) apply_settings(runtime::instant_now());  // CONFIG SET in the same transaction
  if (usage_.enabled() && is("slot-stats")) usage_.settle();
  // They ask whether there are keys, of this moment: FLUSHALL may have come just before.
  if ((is("reset") || is("replicate") || is("flushslots") || is("handover")) && actions_.empty())
    report_engine(runtime::instant_now());
}

void Host::run_named_migrate(Ctx* ctx, core::CommandTicket ticket, std::vector<String*>& words) {
  if (!core_.keys_may_go(ticket)) return void(api_.ReplyWithError(ctx, Router::held_text));
  const Answer answer = run_as_.run_in_server(ctx, words.data(), static_cast<int>(words.size()));
  if (answer.reply() && api_.text(answer.reply()) == "NOKEY") {
    core_.command_gone(ticket);
  } else {
    core_.keys_went(runtime::instant_now(), answer.error().empty());
    confirmations_.await(0);  // the replicas are asked at once
  }
  pump();
  answer.pass_on(ctx, run_as_.client_of(ctx));
}

// The heir is compared with the offset of the very last write: an older report would hand over without it.
void Host::stop_serving(bool failover_asked) {
  const Instant now = runtime::instant_now();
  report_engine(now);
  core_.begin_graceful_end(now, failover_asked);
  pump();
  arm(now);
}

bool Host::abort_shutdown() {
  if (!graceful_.abort()) return false;
  core_.cancel_graceful_end(runtime::instant_now());
  loop_.wake();
  return true;
}

}  // namespace vswim::module
