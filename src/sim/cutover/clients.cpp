#include "sim/cutover/clients.hpp"

#include <algorithm>

#include "core/protocol/info.hpp"
#include "core/source/server_state.hpp"

namespace vswim::sim {

namespace {

constexpr std::size_t key_count = 24;
constexpr Duration write_interval = milliseconds(4);

// It is empty unless this server follows a primary of the source.
std::string reported_lag(Node& node) {
  return node.alive()
             ? std::string(core::info_value(node.core().info_text(node.clock_now()), "swim_follow_lag_ms"))
             : "";
}

}  // namespace

bool is_follower(Node& node) { return !reported_lag(node).empty(); }

CutoverClients::CutoverClients(Cluster& cluster, SourceCluster& source)
    : cluster_(&cluster), source_(&source) {
  for (std::size_t i = 0; i < key_count; ++i) keys_.push_back("key" + std::to_string(i));
  write_next();
  check_lags();
}

std::optional<NodeIndex> CutoverClients::member_that_serves(core::Slot slot) {
  for (NodeIndex index = 0; index < cluster_->size(); ++index) {
    if (cluster_->serves(index) && cluster_->node(index).core().routing().served[slot]) return index;
  }
  return std::nullopt;
}

// I30: the source accepts no write for a slot that is served here.
void CutoverClients::write_next() {
  const auto& key = keys_[++last_value_ % keys_.size()];
  const auto slot = core::key_slot(key);
  for (auto& server : source_->servers()) {
    if (!source_->accepts_write(server, slot)) continue;
    source_->write(server, key, std::to_string(last_value_));
    ++cluster_->oracle().coverage.client_writes;
    acknowledged_[key] = last_value_;
    written_at_[key][last_value_] = cluster_->now();
    if (const auto member = member_that_serves(slot); member && !allows_two_writers_)
      cluster_->oracle().violations.add(
          "I30", node_name(*member), cluster_->now(),
          "serves " + key + ", which " + server.address.text() + " has just written");
  }
  cluster_->scheduler().after(write_interval, [this] { write_next(); });
}

// I32: a follower has every write that is older than the lag that it reports.
void CutoverClients::check_lags() {
  constexpr double clock_margin = 1.05;
  for (NodeIndex index = 0; index < cluster_->size(); ++index) {
    const auto lag = reported_lag(cluster_->node(index));
    if (lag.empty() || lag == "-1" || cluster_->node(index).engine().report(cluster_->now()).sync_in_progress)
      continue;
    const WorldTime complete_at =
        cluster_->now() + milliseconds(-static_cast<std::int64_t>(std::stod(lag) * clock_margin) - 1);
    for (const auto& [key, value] : cluster_->node(index).engine().data()) {
      const auto next = written_at_[key].upper_bound(std::stoull(value));
      if (next != written_at_[key].end() && next->second < complete_at)
        cluster_->oracle().violations.add("I32", node_name(index), cluster_->now(),
                                          "lacks a write that is older than its lag of " + lag + " ms");
    }
  }
  cluster_->scheduler().after(milliseconds(370), [this] { check_lags(); });
}

CutoverClients::Values CutoverClients::newest_at_followers() {
  Values newest;
  for (NodeIndex index = 0; index < cluster_->size(); ++index) {
    if (!is_follower(cluster_->node(index))) continue;
    for (const auto& [key, value] : cluster_->node(index).engine().data())
      newest[key] = std::max<std::uint64_t>(newest[key], std::stoull(value));
  }
  return newest;
}

void CutoverClients::expect(const Values& values) {
  for (const auto& [key, value] : values) {
    const auto member = member_that_serves(core::key_slot(key));
    if (!member) continue;  // That is a matter of liveness.
    const auto& data = cluster_->node(*member).engine().data();
    if (!data.contains(key) || std::stoull(data.at(key)) < value)
      cluster_->oracle().violations.add("I31", node_name(*member), cluster_->now(),
                                        "lacks write " + std::to_string(value) + " of " + key);
  }
}

}  // namespace vswim::sim
