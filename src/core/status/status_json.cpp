// The same as status_text.cpp and the text of events, for programs. Names stay (docs/monitoring.md).
#include <array>

#include "core/protocol/json.hpp"
#include "core/status/advice.hpp"
#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

namespace {

constexpr std::array verdicts = {"ok", "ok", "at-risk", "down"};  // Level
constexpr std::array levels = {"ok", "hint", "at-risk", "down"};
constexpr std::array healths = {"ok", "suspected", "failed"};  // contract::Health
constexpr std::array roles = {"data", "witness", "learner"};   // VoterRole

template <class Enum, std::size_t n>
const char* word(const std::array<const char*, n>& words, Enum value) {
  return words[static_cast<std::size_t>(value)];
}

std::string event_json(const Event& event) {
  JsonObject json;
  json.number("time_ms", event.at_ms).text("event", name_of(event.kind));
  json.raw("nodes", array_of(event.nodes, quoted))
      .number("node_count", static_cast<std::int64_t>(event.count));
  if (!event.from.empty()) json.text("from", event.from);
  if (!event.cause.empty()) json.text("cause", event.cause);
  if (!event.slots.empty()) json.text("slots", event.slots);
  if (event.kind == EventKind::failover) json.number("outage_ms", static_cast<std::int64_t>(event.took_ms));
  if (event.kind == EventKind::dropped)
    json.number("bytes", static_cast<std::int64_t>(event.bytes)).number("since_ms", event.since_ms);
  if (event.keys != 0) json.number("keys", static_cast<std::int64_t>(event.keys));
  return json.text("text", event_text(event)).done();
}

std::string address_of(const Cluster& cluster, const NodeId& id) {
  const auto* node = cluster.find(id);
  return quoted(node == nullptr ? "" : node->address);
}

std::string node_json(const Shard& shard, const Node& node) {
  JsonObject json;
  const bool primary = &node == shard.primary();
  json.text("address", node.address)
      .text("id", node.id.hex())
      .text("name", node.name)
      .text("zone", node.zone);
  json.text("role", primary ? "primary" : "replica").text("health", word(healths, node.health));
  json.text("hostname", node.hostname).flag("arbiter", node.arbiter).flag("draining", node.draining);
  if (!node.region.empty()) json.text("region", node.region).flag("remote", node.is_remote);
  json.flag("no_failover", node.no_failover).flag("answers", node.facts.has_value());
  if (!node.facts) return json.done();
  const auto& facts = *node.facts;
  json.number("lease_ms", static_cast<std::int64_t>(facts.lease_ms)).flag("loading", facts.loading);
  json.number("offset", static_cast<std::int64_t>(facts.offset));
  json.number("keys", static_cast<std::int64_t>(facts.keys));
  if (facts.follows)
    json.raw("follow_lag_ms", facts.follow_lag_ms == 0 ? "null" : std::to_string(facts.follow_lag_ms));
  const bool refuses = facts.refuses_writes || !facts.refusal.empty();
  if (primary) return json.flag("serves", facts.serves).flag("refuses_writes", refuses).done();
  json.flag("in_sync", facts.in_sync).flag("full_sync", facts.syncing);
  if (facts.age_ms != 0) json.number("age_ms", static_cast<std::int64_t>(facts.age_ms));
  if (const auto lag = lag_of(shard, node)) json.number("lag_bytes", static_cast<std::int64_t>(*lag));
  return json.done();
}

std::string voter_json(const Cluster& cluster, const Voter& voter) {
  JsonObject json;
  return json.raw("address", address_of(cluster, voter.node))
      .text("id", voter.node.hex())
      .text("role", word(roles, voter.role))
      .flag("answers", voter.answers)
      .done();
}

std::string move_json(const Cluster& cluster, const Move& move) {
  std::string to;
  for (const auto& shard : cluster.shards) {
    if (shard.id == move.to && shard.primary() != nullptr) to = shard.primary()->address;
  }
  JsonObject json;
  return json.text("slots", move.slots)
      .text("to", to)
      .text("state", move.state)
      .number("bytes_left", static_cast<std::int64_t>(move.bytes_left))
      .done();
}

std::string shard_json(const Cluster& cluster, const Shard& shard) {
  const Facts nothing;
  const auto* said = shard.word();
  const auto& facts = said == nullptr ? nothing : *said;
  JsonObject json;
  json.text("id", shard.id.hex()).text("slots", slots_text(shard.slots, slot_count));
  if (!shard.home.empty()) json.text("home", shard.home);
  json.number("slot_count", static_cast<std::int64_t>(shard.slots.count()));
  json.raw("primary", shard.primary() == nullptr ? "null" : quoted(shard.primary()->address));
  json.raw("majority", said == nullptr ? "null" : said->majority ? "true" : "false");
  json.raw("nodes", array_of(shard.nodes, [&](const Node& node) { return node_json(shard, node); }));
  json.raw("voters", array_of(facts.voters, [&](const Voter& voter) { return voter_json(cluster, voter); }));
  json.raw("moves", array_of(facts.moves, [&](const Move& move) { return move_json(cluster, move); }));
  if (!shard.home.empty() || facts.leftover_slots.any())
    json.text("leftover_slots", slots_text(facts.leftover_slots, slot_count));
  json.raw("last_failover", shard.failover ? event_json(*shard.failover) : "null");
  json.raw("last_dropped", shard.dropped ? event_json(*shard.dropped) : "null");
  return json.done();
}

std::string number_or_null(const std::optional<std::uint64_t>& number) {
  return number ? std::to_string(*number) : "null";
}

std::string awaited_json(const Cluster& cluster, const Awaited& awaited) {
  JsonObject json;
  json.text("address", awaited.node->address).text("id", awaited.node->id.hex());
  json.flag("only_votes", awaited.only_votes).raw("offset", number_or_null(awaited.offset));
  if (!awaited.silent_ms) return json.raw("last_seen_ms", "null").done();
  return json.number("last_seen_ms", cluster.at_ms - static_cast<std::int64_t>(*awaited.silent_ms)).done();
}

std::string waiting_json(const Cluster& cluster, const Waiting& waiting) {
  JsonObject json;
  json.raw("for", array_of(waiting.awaited, [&](const Awaited& one) { return awaited_json(cluster, one); }));
  json.text("survivor", waiting.survivor->address).text("command", command_of(waiting));
  return json.raw("lost_bytes", number_or_null(waiting.lost_bytes)).text("cost", cost_text(waiting)).done();
}

std::string finding_json(const Cluster& cluster, const Finding& finding) {
  JsonObject json;
  json.text("level", word(levels, finding.level)).text("cause", name_of(finding.cause));
  json.raw("shards", array_of(finding.shards, [](const Shard* shard) { return quoted(shard->id.hex()); }));
  json.raw("nodes", array_of(finding.nodes, [](const Node* node) { return quoted(node->address); }));
  if (!finding.place.empty()) json.text("place", finding.place);
  if (const auto waiting = waiting_of(cluster, finding)) json.raw("waits", waiting_json(cluster, *waiting));
  return json.text("text", what(cluster, finding)).text("remedy", remedy(cluster, finding)).done();
}

}  // namespace

std::string status_json(const Cluster& cluster) {
  const auto verdict = judge(cluster);
  JsonObject json;
  json.text("verdict", word(verdicts, verdict.level)).text("summary", summary(cluster, verdict));
  json.number("time_ms", cluster.at_ms).flag("asked", cluster.asked).flag("clear_bus", cluster.clear_bus);
  json.raw("warnings", array_of(cluster.warnings, quoted));
  json.raw("findings",
           array_of(verdict.findings, [&](const Finding& f) { return finding_json(cluster, f); }));
  json.raw("shards",
           array_of(cluster.shards, [&](const Shard& shard) { return shard_json(cluster, shard); }));
  return json.text("unowned_slots", slots_text(cluster.unowned(), slot_count)).done();
}

std::string events_json(const std::vector<Event>& events) { return array_of(events, event_json); }

}  // namespace vswim::core::status
