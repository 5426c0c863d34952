#include "module/host.hpp"

#include <signal.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/overloaded.hpp"
#include "base/text.hpp"
#include "module/commands/special_commands.hpp"
#include "module/config/bind_names.hpp"
#include "module/filter/command_catalogue.hpp"
#include "module/loader/client_api.hpp"
#include "module/server_api/databases.hpp"
#include "runtime/keeper_log.hpp"
#include "runtime/randomness.hpp"
#include "runtime/stand_in.hpp"

namespace vswim::module {
namespace {

constexpr Duration pulse_interval = milliseconds(50);  // at least: each beat of the server's timer may pulse
// Of an engine in which nothing changes. Core's work of each second may come early by what this lacks, so a beat does it.
constexpr Duration idle_interval = milliseconds(850);

Rng seeded() { return Rng(runtime::system_randomness<std::uint64_t>()); }

}  // namespace

// ---- start ----

std::unique_ptr<Host> Host::start(const Api& api, Ctx* ctx, OwnSettings& own, const Callbacks& callbacks,
                                  std::string& error) {
  ServerSettings server = ServerSettings::read(api, ctx);
  std::uint16_t bus_port = 0;
  if (!server.bus_port(bus_port, error)) return nullptr;
  CommandTable commands = read_commands(api, ctx);
  if (commands.size() == 0) {
    error = "the server's COMMAND could not be read";
    return nullptr;
  }
  auto host =
      std::make_unique<Host>(api, ctx, own, callbacks, std::move(server), std::move(commands), bus_port);
  if (!host->loop_.open(api, callbacks.turn)) {
    error = "no event or timer descriptor could be added to the server's event loop";
    return nullptr;
  }
  host->settings_.check_configuration();
  if (!host->start_node(error)) return nullptr;
  if (host->routing().policy != host->policy_) host->slots_changed();
  host->graceful_.install(callbacks.signal);
  host->settings_.shorten_sync_delay();
  host->arm(runtime::instant_now());
  return host;
}

Host::Host(const Api& api, Ctx* ctx, OwnSettings& own, const Callbacks& callbacks, ServerSettings server,
           CommandTable commands, std::uint16_t bus_port)
    : api_(api),
      ctx_(ctx),
      callbacks_(callbacks),
      log_(api, ctx),
      settings_(api, ctx, log_, own, std::move(server), bus_port),
      commands_(std::move(commands)),
      names_(api),
      access_(api, ctx),
      waiting_(api, ctx, clients_, callbacks.waiting, [this] { loop_.wake(); }),
      keys_(api, seeded().next()),
      core_(settings_.for_core(), keys_.counts(), runtime::instant_now(), seeded()),
      engine_(api, ctx, log_, [this] { loop_.wake(); }),
      fence_(api, ctx, clients_, log_),
      filter_(
          api, ctx, commands_, all_special_commands(), clients_, core_.routing(), situation_, fence_, access_,
          names_,
          {[this](const ClientState& client) {
             return core_.may_feed(runtime::instant_now(), engine_.followers.address_of(client.id));
           },
           [this](const ClientState& client) { return blocking_.has_room(client); },
           [this](std::string_view key) { keys_.touched(key); },
           [this](String** words, bool shard) { return publications_.publishes_now(words, shard); },
           [this](std::uint64_t client) { usage_.before_command(client); },
           [this](core::Slot slot, bool write) { return confirmations_.lets_through(slot, write); },
           [this](std::uint64_t client, std::string_view what, std::string_view value) {
             if (engine_.followers.says(client, what, value)) confirmations_.answered();
           },
           [this](std::string_view key) { return held_.arrives(key); },
           [this] { return graceful_.state() != GracefulEnd::State::running; }, [this] { announce_script(); },
           [this](core::Slot slot) { return listings_.all_keys(slot, runtime::instant_now()); },
           [this](core::Slot slot) {
             if (confirmations_.watches() && !situation_.native_replica) confirmations_.wrote(slot);
           },
           [this](const std::optional<std::string>& module) {
             return core_.module_missing_at_replica(module ? std::vector{*module} : settings_.module_names());
           },
           [this] { core_.distrust_copy(runtime::instant_now()); }}),
      run_as_(api, filter_, names_, commands_, clients_, waiting_, callbacks.late_reply),
      detached_(api, ctx, run_as_, waiting_, callbacks.run_due),
      transactions_(api, run_as_, detached_, filter_, access_, clients_, settings_),
      confirmations_(api, ctx, own, engine_, core_, waiting_, situation_),
      held_(api, filter_, run_as_, detached_, transactions_, clients_, waiting_, confirmations_, core_),
      blocking_(api, run_as_, filter_, clients_, waiting_, access_, confirmations_, callbacks.call_unblocked),
      cluster_(
          api, clients_, waiting_,
          [this](core::CommandTicket ticket, const std::vector<std::string>& words,
                 const core::Caller& caller) {
            core_.command(runtime::instant_now(), ticket, words, caller);
            pump();
          },
          [this](core::CommandTicket ticket) { core_.command_gone(ticket); }),
      listings_(api, ctx, keys_.index, keys_.counts(), core_.routing(), situation_, run_as_, cluster_),
      scan_(api, run_as_, waiting_, keys_.index, keys_.counts(), core_.routing()),
      usage_(api, ctx, commands_, clients_, filter_, situation_),
      graceful_(api, ctx, log_),
      security_(api, log_, settings_, access_, node_, [this] { loop_.wake(); }),
      publications_(api, ctx, log_, clients_, core_.routing(), situation_, run_as_, filter_.subscribers,
                    node_),
      guest_cluster_(core_, settings_, log_, node_,
                     [this](std::string_view channel, std::string_view message, bool shard) {
                       publications_.relay(channel, message, shard, false);
                     }),
      info_(api, filter_, held_, clients_, confirmations_.figures(), node_,
            [this] { return core_.info_text(runtime::instant_now()); }) {
  core_.watch_lease(lease_);
  core_.show_confirmations(&confirmations_.figures());
  core_.look_up_keys([this](std::string_view key) {
    KeysHereCounter counter(api_, ctx_, false);
    String* name = api_.make(key);
    counter.add(name, false);
    api_.FreeString(nullptr, name);
    return counter.found().present > 0;
  });
  apply_to_commands();
  engine_.has_databases = !own.slots;
  engine_.managed_setting = [this](const char* name) { return shared_.managed_setting(name); };
  situation_.arbiter = own.arbiter;
  run_as_.tell_published([this](String** words, bool shard) { publications_.on_published(words, shard); });
}

bool Host::start_node(std::string& error) {
  if (!security_.load(error)) return false;
  runtime::NodeSettings settings = settings_.for_node();
  settings.loopback_only = security_.loopback_only();
  if (!resolve_bind(settings.bind, error)) return false;
  settings.lease = &lease_;
  settings.keeper = &keeper_;
  if (settings_.own.keeper && !settings_.own.sidecar.empty()) {
    keeper_.start(sidecar_.open(settings_.own.sidecar, settings));
  } else if (settings_.own.keeper) {  // before there are threads
    const std::string log = std::filesystem::path(settings.directory) / settings_.server().text("logfile");
    keeper_.start([&](const runtime::Keeper::Will& will) {
      runtime::open_keeper_log(log);
      runtime::stand_in(settings, will);
    });
  }
  node_ = runtime::Node::start(
      settings, [this] { loop_.wake(); }, error);
  if (!node_) return false;
  const auto state_file = std::filesystem::path(settings.directory) / settings.state_file;
  engine_.remember_histories(state_file);
  engine_.aof_marks.open(std::filesystem::path(settings.directory) / (settings.state_file + ".marks"),
                         std::string(settings_.server().text("appenddirname")),
                         std::string(settings_.server().text("appendfilename")));
  if (!shared_.open(state_file, node_->kept_shared_file(), error)) return false;
  security_.apply_keyring();
  core_.introduce(node_->node_id(), node_->shard_id());
  orderly_end_.open(std::filesystem::path(settings.directory) / (settings.state_file + ".end"));
  loaded_from_ = settings_.dump_path();
  const bool append_only = settings_.server().yes("appendonly");
  const auto storage = append_only ? OrderlyEnd::Storage::append_only : OrderlyEnd::Storage::dump;
  const auto saved = orderly_end_.take(storage);
  if (saved) core_.loads_all_of(*saved);
  engine_.await_role(saved && saved->own, !settings_.own.follow.empty());
  log_.notice("node " + node_->node_id().hex() + " of shard " + node_->shard_id().hex() + ", bus port " +
              std::to_string(settings_.bus_port()) + ", lease " + std::to_string(settings_.own.lease_ttl_ms) +
              " ms");
  if (settings_.server().number("cluster-node-timeout", 15'000) != 15'000) {
    log_.notice(
        "cluster-node-timeout only concerns cluster-replica-validity-factor here; failure detection follows "
        "swim.lease-ttl-ms");
  }
  return true;
}

bool Host::create_commands(Ctx* ctx, CommandFunction order) {
  // Releases before 9.1 do not have it; those that do refuse the name.
  static constexpr CommandInfo::Version version;
  constexpr CommandInfo takes_more{.version = &version, .arity = -2};
  if (api_.CreateCommand(ctx, scan_name.data(), order, "readonly", 0, 0, 0) == api_ok)
    api_.SetCommandInfo(api_.GetCommand(ctx, scan_name.data()), &takes_more);
  return names_.create(ctx, commands_, order);
}

// ---- a turn of the event loop ----

void Host::turn(const void* frame) {
  const Instant now = runtime::instant_now();
  // The server looks at its sockets while a script is slow. That one has begun under the rights of before:
  // what takes them away is shown to Core when it has ended (rule L5), and until then nobody else takes them
  // up.
  // The same holds for a command of another module that yields.
  const bool is_in_command = loop_.is_nested(frame) && !situation_.loading;
  if (is_in_command || (api_.GetContextFlags(ctx_) & context_flag::script) != 0) return script_is_slow(now);
  loop_.consume();
  work(now);
  if (situation_.loading)
    tend_shared_configuration();  // The server does not call before_sleep() during a load.
}

// What can wait for the server's own timer needs no wake-up of its own; while nothing changes and the lease
// runs, one beat a second does.
void Host::after_beat() {
  const Instant now = runtime::instant_now();
  access_.users_changed();  // other modules may change them unseen
  close_logged_out_clients(api_, ctx_);
  engine_.mark_aof();
  tend_sidecar(now);
  sidecar_.lend_connections();
  const bool idle = engine_.keys() == reported_.keys && now < core_.routing().lease_until;
  if (!idle || now >= next_beat_) return work(now);
  if (!core_.on_turn(now)) return;
  pump();
  arm(now);
}

void Host::shut_down_on_signal(Instant now, int signal) {
  const auto mode = settings_.server().text(signal == SIGINT ? "shutdown-on-sigint" : "shutdown-on-sigterm");
  const auto has = [&](const char* option) { return mode.find(option) != std::string_view::npos; };
  if (has("safe") && !has("force") && policy_.presents_cluster && shutdown_is_unsafe(core_.routing())) {
    log_.warning("not shutting down: the option 'safe' is set, and this server is a primary with slots");
    return graceful_.stay();
  }
  graceful_.begin_by_signal(now);
  stop_serving(has("failover"));
}

void Host::work(Instant now) {
  const int signal = graceful_.waiting_signal();
  if (signal != 0 && graceful_.state() == GracefulEnd::State::running) shut_down_on_signal(now, signal);
  feed_core(now);
  if (!imported_.empty() && actions_.empty()) {
    engine_.sync_imported_keys();
    report_engine(now);  // the offset behind the keys written
    for (const auto& answer : std::exchange(imported_, {}))
      core_.on_imported(now, answer.transfer, answer.error);
    if (confirmations_.watches())
      confirmations_.await(0);  // who waits for the replicas has them asked at once
  }
  pump();
  // REPLICAOF would end every wait.
  if (engine_.link_retries.take_due(now) && actions_.empty() && !cluster_.somebody_waits())
    engine_.retry_link();
  arm(now);
}

// Rule L8: the main thread lives. True when it was time to say so.
bool Host::pulse(Instant now) {
  if (!node_ || now < next_pulse_) return false;
  next_pulse_ = now + pulse_interval;
  node_->submit(contract::Pulse{});
  return true;
}

void Host::feed_core(Instant now) {
  if (!node_) return;
  if (pulse(now)) {
    core_.on_wall_clock(runtime::wall_offset_now());
    report_wanted_ = true;
    settings_wanted_ |= settings_.set_seed_lookup(node_->seed_lookup());
    settings_wanted_ |= settings_.read_users();
    tend_sidecar(now);  // There are no beats during a load.
    if (security_.policy_check_due(now)) security_.apply_peer_policy();
  }
  // Before the events: a report that one of them makes Core ask for follows the actions that come with it.
  const auto events = node_->drain_events();
  const bool fresh = std::ranges::any_of(events, core::needs_fresh_report);
  const auto answers = outside_.take_answers();
  if ((report_wanted_ || reported_.has_unsynced_imports || fresh || !answers.empty()) && actions_.empty())
    report_engine(now);
  for (const auto& answer : answers) core_.on_response(now, answer);
  for (const contract::Event& event : events) deliver(now, event);
  if (auto write = security_.keyrings().next_write(now)) node_->submit(std::move(*write));
  for (const Note& note : node_->drain_notes()) log_.write(note);
  core_.on_turn(now);
  if (graceful_.tick(now, core_.postpones_end())) core_.cancel_graceful_end(now);
}

void Host::report_engine(Instant now) {
  report_wanted_ = false;
  core::EngineReport report = engine_.report(now);
  report.lacks_file = report.is_replica && settings_.server().yes("appendonly") && !engine_.has_current_aof();
  report.uses_other_databases = has_unservable_keys();
  if (report.is_replica && report.refusal.empty() && settings_.replication_login_fails())
    report.refusal = "NOAUTH";
  report.rejected_writes =
      report.is_replica && core_.routing().outside && engine_.rejected_writes.any(api_, ctx_);
  report.awaits_confirmation = core_.routing().writes_held && confirmations_.figures().waiting > 0;
  next_beat_ = now + (report == reported_ ? idle_interval : pulse_interval);
  reported_ = report;
  situation_.native_replica = engine_.native_replica();
  core_.on_engine(now, report);
}

void Host::pump() {
  core::Output output = core_.take_output();
  for (contract::Operation& operation : output.operations) {
    if (node_) node_->submit(std::move(operation));
  }
  for (const Note& note : output.notes) log_.write(note);
  for (core::CommandReply& reply : output.replies) cluster_.answered(std::move(reply));
  if (!output.requests.empty()) ask_outside(std::move(output.requests));
  const Instant now = runtime::instant_now();
  for (core::EngineAction& action : output.actions) {
    if (const auto* listing = std::get_if<core::ListKeys>(&action)) {
      listings_.list(*listing, now);
      if (listings_.waiting()) loop_.wake();
      continue;
    }
    // Before its client is answered; and in its turn once more: whom this node still follows may send keys
    // until then.
    if (std::holds_alternative<core::FlushAll>(action)) {
      engine_.flush_all();
      report_engine(now);
      report_wanted_ = true;  // for what that led to
    }
    actions_.push_back(std::move(action));
  }
  if (policy_ != core_.routing().policy) slots_changed();
  filter_.step_down.review(now);
  confirmations_.begin();
  listen_to_keys();
  held_.review(core_.routing().builds);
  blocking_.review(ctx_);
  cluster_.review();
  usage_.review(core_.routing());
  if (output.graceful_end_done) graceful_.handed_over();
  report_wanted_ |= output.report_wanted;
  if (!actions_.empty() || output.report_wanted) loop_.wake();
}

// One turn of the server's loop. First goes what must not leave it any more: replies behind the end of a lease. Waiting clients
// are told in our words before a change of role ends their waits in the server's. What writes keys comes after that change,
// which may forbid it. Core hears last what came of all this.
void Host::before_sleep() {
  orderly_end_.on_turn();
  sidecar_.end_closed_connections();
  if (std::exchange(beat_, false)) after_beat();
  if (fence_.window_open() && fence_.before_sleep(core_.routing(), runtime::instant_now())) {
    const auto& table = core_.routing();
    const bool successor = table.own_route != core::RoutingTable::unowned && !table.primary_here &&
                           table.routes[table.own_route].known;
    const core::Route unknown;
    const core::Route& primary = successor ? table.routes[table.own_route] : unknown;
    // Whoever follows another cluster is a replica already.
    if (!table.outside || !situation_.native_replica) engine_.fence_off(primary.host, primary.port);
    situation_.native_replica = engine_.native_replica();
    report_wanted_ = true;
  }
  fence_.watch_pause(core_.routing());
  held_.tracked_reads().invalidate();
  if (filter_.step_down.part_with_answered()) loop_.wake();
  if (confirmations_.look(runtime::instant_now())) pump();
  report_wanted_ |= reported_.awaits_confirmation;
  listen_to_keys();
  recheck_waiting();  // who is redirected hears it before a change of role ends all waits in the server's
                      // words
  if (waiting_.answers_due()) {
    loop_.wake();  // before the loop sleeps next; what cuts clients off waits until then
  } else if (!actions_.empty() && !spares_waiting(runtime::instant_now())) {
    for (auto& action : std::exchange(actions_, {})) perform(action);
    report_wanted_ = true;
  }
  // While an order is pending, the engine may still have the address of the former primary.
  if (const bool is_silent = core_.routing().primary_is_silent; is_silent || actions_.empty())
    engine_.guard_handshake(is_silent);
  recheck_waiting();
  publications_.deliver();
  publications_.part_with_subscribers();
  if (keys_.index.working() || keys_.dropper.working()) work_on_keys(runtime::instant_now());
  if (keys_.exports.working() || keys_.imports.working() || !imported_.empty())
    move_slots(runtime::instant_now());
  if (std::exchange(modules_wanted_, false)) review_modules();
  tend_shared_configuration();
  if (settings_wanted_) apply_settings(runtime::instant_now());
  if (graceful_.state() == GracefulEnd::State::ready) graceful_.finish(runtime::instant_now());
  if (std::exchange(wrote_before_sleep_, false)) {
    if (report_wanted_) loop_.wake();
  } else if (report_wanted_) {
    const Instant now = runtime::instant_now();
    feed_core(now);
    pump();
    arm(now);
  }
}

// A change of role ends every wait in the server's words. Who was answered a moment ago may have sent its
// next CLUSTER command before what the first one led to is done (MEET right after RESET). Who serves slots
// waits for nobody. A new primary is followed after a moment at the latest; leaving the old one can wait for
// as long as a command does. A follower leaves its source at once, before that can send it an empty data set.
bool Host::spares_waiting(Instant now) {
  constexpr auto to_follow = milliseconds(300), to_leave = seconds(6);
  const auto ordered = [&](const auto& is) { return std::ranges::any_of(actions_, is); };
  const bool follows =
      ordered([](const auto& action) { return std::holds_alternative<core::Follow>(action); });
  const bool leaves = !core_.routing().awaits_cutover && ordered([](const auto& action) {
    return std::holds_alternative<core::Detach>(action);
  });
  const auto& served = core_.routing().served;
  const bool serves = std::ranges::find(served, true) != served.end();
  if ((!follows && !leaves) || serves || !cluster_.somebody_waits()) {
    spared_until_ = Instant::never();
    return false;
  }
  spared_until_ = std::min(spared_until_, now + (follows ? to_follow : to_leave));
  if (now >= spared_until_) {
    spared_until_ = Instant::never();
    return false;
  }
  arm(now);
  return true;
}

// Before the actions and after them, when a change of role has unblocked everybody else.
void Host::recheck_waiting() {
  const auto& table = core_.routing();
  if (waiting_builds_ == table.builds && waiting_lapses_ == table.lapses) return;
  waiting_builds_ = table.builds;
  waiting_lapses_ = table.lapses;
  blocking_.recheck(ctx_);
}

void Host::perform(core::EngineAction& action) {
  std::visit(Overloaded{
                 [&](const core::Follow& target) {
                   fence_.cut_off();  // REPLICAOF itself spares those whom CLIENT PAUSE holds
                   engine_.follow(target, runtime::instant_now());
                 },
                 [&](const core::Promote&) {
                   // What CLIENT PAUSE has put off was judged as a replica's, and would write unconfirmed.
                   if (!policy_.routes_by_slot && filter_.is_paused()) fence_.cut_off();
                   engine_.promote();
                   if (std::exchange(counted_behind_, false)) count_anew();
                 },
                 [&](const core::Detach& why) {
                   fence_.cut_off();
                   engine_.detach(why.reason);
                 },
                 [&](const core::CutOff&) { fence_.cut_off_pending_commands(); },
                 [&](const core::DropSlots& drop) { keys_.dropper.drop(drop.slots); },
                 [&](const core::FlushAll&) {
                   engine_.flush_all();
                   filter_.step_down.on_left_shard();
                 },
                 [&](const core::ListKeys&) {},  // pump() has seen to it
                 [&](const core::BeginExport& begin) {
                   keys_.exports.begin(begin);
                   listen_to_keys();
                 },
                 [&](const core::PullExport& pull) { keys_.exports.pull(pull); },
                 [&](const core::EndExport& end) { keys_.exports.end(end.transfer); },
                 [&](const core::EmptySlots& empty) {
                   for (const core::Slot slot : empty.slots) keys_.dropper.keep(slot);
                   keys_.imports.empty(empty);
                 },
                 [&](core::ImportKeys& keys) { keys_.imports.import(std::move(keys)); },
                 [&](const core::AdoptSlots& adopted) {
                   for (const core::Slot slot : adopted.slots) keys_.dropper.keep(slot);
                 },
                 [&](const core::KnowHistory& known) { engine_.know(known); },
                 [&](const core::FeedReplicas&) {
                   engine_.feed_replicas();
                   wrote_before_sleep_ = true;
                 },
             },
             action);
  situation_.native_replica = engine_.native_replica();
  situation_.exporting = keys_.exports.active();
}

void Host::arm(Instant now) {
  Instant next = std::min({core_.next_deadline(), graceful_.deadline(), engine_.link_retries.deadline()});
  next = std::min({next, held_.deadline(now), confirmations_.deadline(), spared_until_});
  if (node_) next = std::min(next, next_pulse_ + milliseconds(settings_.own.core_stall_limit_ms) / 4);
  if (keys_.dropper.working()) next = std::min(next, now + milliseconds(1));
  keys_.index.drop_if_idle(now);
  loop_.arm(std::max(next, now));
}

}  // namespace vswim::module
