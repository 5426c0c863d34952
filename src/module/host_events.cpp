// What the host is told: the events of the node thread, and the server's settings, writes, loads, roles, other modules and end.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <limits>
#include <string>
#include <thread>
#include <utility>

#include "module/config/tls_settings.hpp"
#include "module/filter/command_catalogue.hpp"
#include "module/host.hpp"
#include "module/loader/guest_api.hpp"
#include "module/loader/loader.hpp"
#include "module/replication/dump_header.hpp"
#include "module/replication/own_server.hpp"
#include "module/requirements.hpp"
#include "module/server_api/other_modules.hpp"

namespace vswim::module {

void Host::apply_settings(Instant now) {
  settings_wanted_ = false;
  settings_.read_server();
  fence_.replies_leave_at_once(settings_.server().number("io-threads", 1) > 1);
  engine_.aof_marks.survives_power_loss = settings_.server().syncs_each_write();
  apply_to_commands();
  core_.configure(now, settings_.for_core());
  if (node_) node_->set_advertised(settings_.announced_bus());
  if (node_) node_->set_sentinel(settings_.for_node().sentinel);
  pump();
  security_.apply_keyring();
  security_.apply_peer_policy();
}

void Host::tend_shared_configuration() {
  using core::shared::Kind;
  if (std::exchange(filter_.router.have_functions_changed, false)) shared_.note_change(Kind::library);
  if (std::exchange(filter_.has_seen_acl_command, false)) shared_.note_change(Kind::user);
  situation_.manages_users = shared_.manages_anything();
  if (!shared_.is_in_use()) return;
  const Instant now = runtime::instant_now();
  const auto [has_told_core, has_written] = shared_.before_sleep(now);
  wrote_before_sleep_ |= has_written;
  if (!has_told_core) return;
  pump();
  arm(now);
}

void Host::on_shared_applied() {
  access_.users_changed();
  settings_wanted_ |= settings_.read_users();  // for the Sentinel port
  filter_.router.functions_changed();
  filter_.router.have_functions_changed = false;
}

void Host::ask_outside(std::vector<core::ServerRequest> questions) {
  const ServerSettings& server = settings_.server();
  const runtime::ServerClient::Credentials as_replica{std::string(server.text("primaryuser")),
                                                      std::string(server.text("primaryauth")),
                                                      tls_as_replica(server)};
  for (auto& question : questions) {
    if (question.lane == core::ServerRequest::Lane::local) {
      outside_.answered(answer_here(api_, ctx_, question));
    } else {
      outside_.ask(std::move(question), as_replica);
    }
  }
}

void Host::apply_to_commands() {
  const ServerSettings& server = settings_.server();
  situation_.allow_reads_when_down = server.yes("cluster-allow-reads-when-down");
  situation_.allow_pubsubshard_when_down = server.yes("cluster-allow-pubsubshard-when-down");
  situation_.confirms = settings_.own.min_sync_replicas > 0;
  situation_.server_transactions = settings_.own.server_transactions && can_discard_transactions(api_);
  situation_.script_silence = settings_.script_silence();
  cluster_.tells_modules_tls_ports = server.yes("tls-cluster");
  situation_.debug = server.text("enable-debug-command");
  situation_.modules = server.text("enable-module-command");
  const bool wanted = server.yes("cluster-slot-stats-enabled");
  situation_.counting_usage = usage_.enable(wanted, callbacks_.command_result) && wanted;
  core_.show_slot_usage(situation_.counting_usage ? &usage_.table() : nullptr);
}

void Host::key_written(Ctx* ctx, String* key, bool evicted) {
  if (policy_.counts_keys_by_slot) keys_.changed(api_, ctx, key);
  if (situation_.native_replica || situation_.loading) return;
  fence_.write_seen(core_.routing(), evicted, filter_.inner.client());
  held_.tracked_reads().on_write(api_.text(key));
  if (!confirmations_.watches()) return;
  confirmations_.wrote(core::key_slot(api_.text(key)));
  ClientState* client = clients_.of(api_, ctx);
  if (client == nullptr || client->reply != ClientState::Reply::awaits_write) return;
  client->reply = ClientState::Reply::is_held;
  confirmations_.hold_reply(ctx);
}

// Without pulses the lease is not renewed after swim.core-stall-limit-ms.
void Host::script_is_slow(Instant now) {
  constexpr Duration answer_interval = milliseconds(50);
  if (!settings_.own.slow_script_failover) pulse(now);
  if (!node_ || now < next_busy_answers_) return;
  next_busy_answers_ = now + answer_interval;
  for (const auto& question : node_->take_events_if(core::Core::asks_for_status)) {
    if (auto answer = core_.answer_while_busy(now, question)) node_->submit(std::move(*answer));
  }
}

void Host::emptied() {
  core_.distrust_copy(runtime::instant_now());
  if (policy_.counts_keys_by_slot) keys_.emptied();
  confirmations_.emptied();
  if (situation_.native_replica || situation_.loading) return;
  core_.on_emptied(runtime::instant_now());
  loop_.wake();
}

// The server would crash on these records.
void Host::refuse_slot_imports(const std::string& dump) {
  std::ifstream file(dump, std::ios::binary);
  if (read_dump_header(file).imports.empty()) return;
  log_.warning(dump +
               " was saved while a native cluster was importing slots, and cannot be loaded with this "
               "module. Start the server "
               "without the module, let the migration end or cancel it, and save again. Exiting.");
  node_.reset();
  std::_Exit(1);
}

void Host::loading_changed(std::uint64_t what) {
  const bool begins = what != event::loading_ended && what != event::loading_failed;
  situation_.loading = begins;
  filter_.router.functions_changed();
  engine_.set_loading(begins);
  engine_.rejected_writes.forget(api_, ctx_);
  graceful_.set_loading(begins);
  report_wanted_ = true;
  if (begins) {
    starting_load_ = what != event::loading_replica_start;
    if (starting_load_) shared_.before_first_load();
    situation_.manages_users = shared_.manages_anything();
    if (starting_load_)
      return refuse_slot_imports(what == event::loading_aof_start ? engine_.aof_marks.base().string()
                                                                  : settings_.dump_path());
    // With an append-only file the next start ignores the dump. A pending action may mean that Core follows another primary by now.
    const bool records = !settings_.server().yes("appendonly") && actions_.empty();
    return engine_.on_sync_loading(settings_.dump_path(), records ? core_.source_of_sync() : std::nullopt);
  }
  if (what == event::loading_failed && policy_.counts_keys_by_slot) keys_.counters.recount(api_, ctx_);
  if (!starting_load_) return;
  starting_load_ = false;
  if (has_unservable_keys()) {
    log_.warning(
        "the data set has keys in databases above 0, which a cluster cannot serve: move them to database 0 "
        "with cluster-enabled no and without this module, then start again; or set swim.slots no. Exiting.");
    node_.reset();
    std::_Exit(1);
  }
  engine_.loaded_from_disk();
}

// What INFO says of replicas only shows on one.
void Host::role_changed() {
  engine_.link_changed();
  report_wanted_ = true;
  const bool replica = (api_.GetContextFlags(ctx_) & context_flag::replica) != 0;
  if (!replica || std::exchange(replica_fields_known_, true)) return;
  const Reply info(api_, api_.Call(ctx_, "INFO", "c", "replication"));
  if (const std::string missing = missing_replica_fields(info.text()); !missing.empty())
    log_.warning("failover will not work: INFO of this server has no " + missing);
}

bool Host::read_modules() {
  auto modules = other_modules(api_, ctx_, [this](std::string_view name) {
    const Command* command = commands_.find(name);
    return command == nullptr || command->write;
  });
  situation_.module_of_write.clear();
  for (auto& other : modules) {
    other.finds_cluster = guests().find_cluster() && guests().named(other.name) != nullptr;
    for (const auto& command : other.write_commands) situation_.module_of_write[command] = other.plain_name();
  }
  const bool has_others = !modules.empty();
  situation_.beside_others |= has_others;
  if (has_others) give_client_functions_to_all();
  settings_.set_modules(std::move(modules));
  settings_wanted_ = true;
  return has_others;
}

void Host::modules_changed() {
  renew_commands(api_, ctx_, commands_);
  if (const std::string problem = check_guests(); !problem.empty()) {
    log_.warning(problem + ". Exiting.");
    node_.reset();
    std::_Exit(1);
  }
  modules_wanted_ = true;  // The server still lists a module while it reports that it has unloaded it.
}

void Host::review_modules() {
  read_modules();
  const bool is_isolated =
      settings_.own.slots && api_.IsModuleNameBusy("search") && guests().named("search") == nullptr;
  if (!is_isolated || std::exchange(warned_of_search_, true)) return;
  log_.warning("the module 'search' does not find the cluster, so it answers for this server only: " +
               how_to_load("PATH"));
}

// SHUTDOWN NOW, and a shutdown during a load or a script, come here without a handover. The vote must not end with this server all
// the same, because it leaves no keeper behind. The server runs no more commands, so Core need not know.
void Host::give_vote_away() {
  const Ticket ticket{std::numeric_limits<std::int64_t>::max()};
  node_->submit(contract::ReleaseLease{ticket});
  const auto is_answer = [&](const contract::Event& event) {
    const auto* done = std::get_if<contract::Completed>(&event);
    return done != nullptr && done->ticket == ticket;
  };
  const Instant limit = runtime::instant_now() + core::Core::graceful_end_limit;
  while (runtime::instant_now() < limit && std::ranges::none_of(node_->drain_events(), is_answer))
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

void Host::deliver(Instant now, const contract::Event& event) {
  if (const auto* reset = std::get_if<contract::Reset>(&event)) {
    for (contract::Operation& operation : core_.take_operations()) node_->submit(std::move(operation));
    node_->acknowledge(*reset);
  }
  if (security_.keyrings().on_event(event)) return;
  publications_.hear(event);
  core_.on_event(now, event);
  guest_cluster_.on_event(event);
}

void Host::tend_sidecar(Instant now) {
  if (!sidecar_.tend(now)) return;
  settings_.set_sidecar_warning(sidecar_.warning());
  settings_wanted_ = true;
}

void Host::shutting_down() {
  if (!node_) return;
  engine_.mark_aof();
  // After CONFIG SET dir or dbfilename, the next start may load other files than those that were just saved.
  const auto primaryship = settings_.dump_path() == loaded_from_ ? core_.primaryship() : std::nullopt;
  if (const auto storage = orderly_end_.saved_to(api_, ctx_, filter_.ends_by_force); primaryship && storage)
    orderly_end_.write(*primaryship, *storage);
  // A primary that still serves has yet to send its last writes, which a successor should not miss.
  const bool serves = core_.routing().primary_here && runtime::instant_now() < core_.routing().lease_until;
  if (graceful_.state() == GracefulEnd::State::running && !serves) give_vote_away();
  node_->stop(false);
  node_.reset();
  outside_.stop();  // Its threads may use OpenSSL, which frees its global state when the process exits.
  ended_ = true;
}

}  // namespace vswim::module
