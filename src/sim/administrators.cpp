#include "sim/administrators.hpp"

namespace vswim::sim {

void Administrators::start() {
  is_running_ = true;
  act();
}

void Administrators::act() {
  if (!is_running_) return;
  // Every change is on a second server too, so it survives the rollbacks of one.
  if (rng_.below(4) == 0) cluster_.node(0).shared_server().roll_back();
  for (auto count = 1 + rng_.below(3); count > 0; --count) {
    std::vector<Password*> valid;
    for (auto& password : passwords_) {
      if (password.is_granted && !password.is_revoked) valid.push_back(&password);
    }
    valid.empty() || rng_.below(2) == 0 ? grant(any())
                                        : revoke(any(), *valid[rng_.below(valid.size())], rng_.below(8) == 0);
  }
  cluster_.scheduler().after(milliseconds(static_cast<std::int64_t>(rng_.below(4'000))), [this] { act(); });
}

void Administrators::grant(NodeIndex at) {
  auto& password = passwords_.emplace_back(
      Password{"user" + std::to_string(rng_.below(2)), std::to_string(passwords_.size())});
  password.may_be_revoked = pending_deletions_[password.user] > 0;
  send(at, {"SETUSER", password.user, ">" + password.text}, [&password] { password.is_granted = true; });
}

void Administrators::revoke(NodeIndex at, Password& password, bool with_its_user) {
  password.may_be_revoked = true;
  if (!with_its_user)
    return send(at, {"SETUSER", password.user, "<" + password.text},
                [&password] { password.is_revoked = true; });
  for (auto& other : passwords_) other.may_be_revoked |= other.user == password.user;
  ++pending_deletions_[password.user];
  send(at, {"DELUSER", password.user}, [this, &password] {
    password.is_revoked = true;
    --pending_deletions_[password.user];
  });
}

// A change that succeeds has to keep all that had been promised about its user before it was asked for.
void Administrators::send(NodeIndex at, const std::vector<std::string>& command,
                          const std::function<void()>& on_success) {
  cluster_.node(at).shared_command(command, [=, this, before = passwords_](const core::Reply& reply) mutable {
    const auto error = core::reply_error(reply);
    if (!error.empty() && !error.starts_with("PARTIAL")) return;
    // A lone server that has been given slots is a cluster of its own, and discards its changes before it joins.
    if (!is_member(at)) return;
    on_success();
    auto present = passwords_.begin();
    for (auto& password : before) password.may_be_revoked = present++->may_be_revoked;
    if (error.empty()) check(at, before, command[1]);
  });
}

void Administrators::check(NodeIndex node, const std::list<Password>& promised, const std::string& user) {
  for (const auto& password : promised) {
    if (password.user != user) continue;
    const bool is_accepted = cluster_.node(node).shared_server().accepts(user, password.text);
    if (is_accepted ? password.is_revoked : password.is_granted && !password.may_be_revoked)
      cluster_.oracle().violations.add(
          "I33", node_name(node), cluster_.now(),
          "password " + password.text + " of " + user + (is_accepted ? " is back" : " is lost"));
  }
}

// A password is revoked while a server is down or frozen.
void Administrators::check_return(bool is_frozen) {
  const NodeIndex away = any(), other = (away + 1) % static_cast<NodeIndex>(cluster_.size());
  if (cluster_.node(away).membership().members.size() < 3 ||
      cluster_.node(other).membership().members.size() < 3)
    return;
  grant(other);
  auto& password = passwords_.back();
  if (!cluster_.wait_until([&] { return password.is_granted; }, seconds(30))) return;
  cluster_.run_for(seconds(2));
  if (is_frozen && !cluster_.node(away).core().routing().replica_here) return;
  is_frozen ? cluster_.stop(away, seconds(60)) : cluster_.crash(away);
  revoke(other, password, false);
  cluster_.wait_until([&] { return password.is_revoked; }, seconds(30));
  auto& node = cluster_.node(away);
  // A server that has kept its lease was named in the reply as one that lacks the change.
  if (is_frozen)
    cluster_.wait_until([&] { return node.clock_now() >= node.core().routing().lease_until; }, seconds(20));
  is_frozen ? node.resume() : cluster_.restart(away);
  const auto answers_too_early = [&] {
    if (!node.alive() || !password.is_revoked || !node.shared_server().accepts(password.user, password.text))
      return false;
    const auto decision =
        core::decide(node.core().routing(), {0, false, true, false, true}, node.clock_now());
    return decision != core::Decision::hold && decision != core::Decision::clusterdown;
  };
  if (cluster_.wait_until(answers_too_early, milliseconds(400), microseconds(100)))
    cluster_.oracle().violations.add("I34", node_name(away), cluster_.now(),
                                     "answers clients before it has the current users");
}

void Administrators::check_at_rest() {
  const auto copies_are_equal = [&] {
    std::set<core::shared::Digest> digests;
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      if (is_member(node)) digests.insert(cluster_.node(node).core().shared_document().digest());
    }
    return digests.size() <= 1;
  };
  cluster_.run_for(seconds(30));
  if (!cluster_.wait_until(copies_are_equal, seconds(30)))
    return cluster_.oracle().violations.add("liveness", "all", cluster_.now(),
                                            "the servers differ in their users");
  for (NodeIndex node = 0; node < cluster_.size(); ++node) {
    for (const char* user : {"user0", "user1"}) {
      if (is_member(node)) check(node, passwords_, user);
    }
  }
  check_return(false);
  cluster_.run_for(seconds(10) + cluster_.longest_ttl() * 5);
  check_return(true);
  cluster_.run_for(seconds(30) + cluster_.longest_ttl() * 10);
}

}  // namespace vswim::sim
