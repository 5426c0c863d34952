#include "core/slots/leaving_keys.hpp"

#include "base/assert.hpp"
#include "core/failover/confirmed_copy.hpp"

namespace vswim::core {

namespace {

constexpr const char* cluster_down = "CLUSTERDOWN The cluster is down";

bool is_migrating(const LocalNode& local, Slot slot) {
  return local.log.slots().at(slot).state == SlotState::migrating;
}

std::optional<NodeId> target_of(const LocalNode& local, Slot slot) {
  return is_migrating(local, slot) ? local.view.primary_of(local.log.slots().at(slot).peer) : std::nullopt;
}

}  // namespace

void LeavingKeys::request(CommandTicket client, MovingKeys keys, Duration timeout) {
  if (!local_.primary_here) return out_.refuse(client, cluster_down);
  if (moving_keys_text(keys).size() / 2 > moving_names_bytes_max)
    return out_.refuse(client,
                       "ERR the total length of these key names is too large; migrate fewer keys at once");
  s_.requests.push_back({client, std::move(keys), now_ + timeout});
}

void LeavingKeys::settle(Settling phase) {
  s_.phase = phase;
  s_.next_request = clock_.wake_at(now_);
}

void LeavingKeys::give_up(std::string error) {
  VSWIM_ASSERT(!s_.requests.empty(), "keys are logged and announced for a request");
  out_.refuse(s_.requests.front().client, std::move(error));
  s_.requests.pop_front();
  s_.phase = Idle{};
}

void LeavingKeys::write(std::optional<std::string> names) {
  s_.write =
      operations_.write_log({local_.log_write(moving_keys_key, std::move(names))}, [this](const auto& done) {
        if (s_.write != done.ticket || !holds<Logging>(s_.phase)) return;
        if (done.outcome == contract::Outcome::stale) return void(s_.phase = Idle{});
        if (!succeeded(done) || !done.revision)
          return give_up("ERR the keys could not be recorded in the shard log: " + done.text);
        s_.number = done.revision->minor;
        s_.phase = Announcing{};
        s_.next_request = now_;
      });
}

void LeavingKeys::log_next() {
  constexpr Duration retry_interval = seconds(1);
  if (operations_.in_flight(s_.write)) return;
  if (!s_.requests.empty()) {
    s_.keys = s_.requests.front().keys;
    s_.phase = Logging{};
    return write(moving_keys_text(s_.keys));
  }
  // The names of users' keys do not stay in the log after the slot has moved.
  const auto& logged = log_.moving_keys();
  if (logged && !is_migrating(local_, logged->value.slot) && clock_.every(retry_interval, s_.next_request))
    write(std::nullopt);
}

void LeavingKeys::ask_target(MovingKeys keys, bool is_recall) {
  constexpr Duration interval = milliseconds(50);
  const auto target = target_of(local_, keys.slot);
  if (clock_.every(interval, s_.next_request) && target)
    out_.send(*target, KeysQuestion{local_.shard(), s_.number, is_recall ? s_.session : 0, is_recall,
                                    std::move(keys)});
}

void LeavingKeys::announce() {
  const auto& first = s_.requests.front();
  if (out_.has_client(first.client) && target_of(local_, s_.keys.slot) && !clock_.due(first.deadline))
    return ask_target(s_.keys, false);
  give_up("IOERR the target primary of slot " + std::to_string(s_.keys.slot) +
          " does not answer, nothing was moved");
}

// Only keys that are still here are recalled. The others have moved, and are the target's.
void LeavingKeys::step_settling() {
  const auto [is_recalling, offset] = std::get<Settling>(s_.phase);
  if (is_recalling) {
    auto here = s_.keys;
    std::erase_if(here.names,
                  [&](const std::string& name) { return local_.has_key && !local_.has_key(name); });
    if (is_migrating(local_, here.slot) && !here.names.empty()) return ask_target(std::move(here), true);
    settle({false, offset});
  }
  if (offset && (is_list_paused(local_) || confirmer_.demand(*offset))) s_.phase = Idle{};
}

void LeavingKeys::step() {
  if (!local_.primary_here) return reset();
  if (holds<Starting>(s_.phase)) {
    s_.phase = Idle{};
    if (const auto& logged = log_.moving_keys(); logged && VSWIM_UNIT_RULE(recalled_keys)) {
      s_.keys = logged->value;
      s_.number = logged->revision.minor;
      settle({true, 0});  // The replicas need not hear of what this primary has already.
    }
  }
  if (holds<Settling>(s_.phase)) step_settling();
  if (holds<Announcing>(s_.phase)) announce();
  const auto is_overdue = [&](const Request& one) {
    if (out_.has_client(one.client) && !clock_.due(one.deadline)) return false;
    out_.refuse(one.client, "IOERR an earlier MIGRATE has not finished in time, nothing was moved");
    return true;
  };
  const auto waiting = s_.requests.begin() + (holds<Logging, Announcing>(s_.phase) ? 1 : 0);
  s_.requests.erase(std::remove_if(waiting, s_.requests.end(), is_overdue), s_.requests.end());
  if (holds<Idle>(s_.phase)) log_next();
}

void LeavingKeys::reset() {
  for (const auto& one : s_.requests) out_.refuse(one.client, cluster_down);
  s_.requests.clear();
  if (!holds<Starting>(s_.phase)) s_ = {};
}

std::span<const std::string> LeavingKeys::waiting_keys() const {
  return holds<Settling>(s_.phase) ? s_.keys.names : std::span<const std::string>();
}

void LeavingKeys::on_client_gone(CommandTicket client) {
  if (may_go(client)) s_.phase = Idle{};
}

void LeavingKeys::on_migrated(bool have_all_gone) {
  if (!holds<Going>(s_.phase)) return;
  out_.want_report();
  settle({!have_all_gone});
}

void LeavingKeys::on_report() {
  if (auto* settling = std::get_if<Settling>(&s_.phase); settling != nullptr && !settling->offset)
    settling->offset = engine_.offset;
}

void LeavingKeys::on_message(const NodeId& from, const KeysAnswer& response) {
  if (response.number != s_.number || from != target_of(local_, s_.keys.slot)) return;
  if (const auto* settling = std::get_if<Settling>(&s_.phase);
      settling != nullptr && settling->is_recalling) {
    if (response.dropped && response.session == s_.session) return settle({false, settling->offset});
    if (std::exchange(s_.session, response.session) != response.session) s_.next_request = now_;
  }
  if (!holds<Announcing>(s_.phase) || response.dropped) return;
  s_.phase = Going{s_.requests.front().client};
  out_.reply(s_.requests.front().client, Reply::ok());
  s_.requests.pop_front();
}

}  // namespace vswim::core
