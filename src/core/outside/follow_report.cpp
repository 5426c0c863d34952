// What SWIM.FOLLOW says: whether all slots of the other cluster could come here now, what is missing, and who follows whom.
#include <algorithm>

#include "core/formation/formation.hpp"
#include "core/machine.hpp"
#include "core/routing/endpoints.hpp"
#include "core/status/json.hpp"

namespace vswim::core {

namespace {

constexpr std::uint64_t behind_max = 1'000'000;  // bytes: longer than clients may wait
constexpr std::size_t ranges_max = 8;

const char* state_of(const Machine& m, const FollowReport& report) {
  if (m.outside.over) return "here";
  return report.missing.empty() ? "ready" : "not-ready";
}

// It is counted as a replica there still, for as long as cluster-node-timeout says.
bool runs_here(const Machine& m, const std::string& address) {
  return std::ranges::any_of(m.view.members(), [&](const auto& member) {
    return endpoint_of(m.view, m.settings, member.first).is_at(address);
  });
}

// As its primary there says.
std::uint64_t seconds_behind(const OutsideShard& shard, const Endpoint& follower) {
  for (const auto& known : shard.followers) {
    if (follower.is_at(known.at.text())) return known.seconds;
  }
  return 0;
}

}  // namespace

FollowReport follow_report(const Machine& m, const OutsideWords& words) {
  FollowReport report;
  const auto lacks = [&](std::string text) { report.missing.push_back(std::move(text)); };
  const auto& picture = m.outside.watch.picture();
  for (const auto& [node, word] : words) {
    if (word.lacks) report.notes.push_back(word.obstacle);
  }
  if (m.outside.over) return report;
  if (!picture) {
    lacks("no server of swim.follow tells its cluster" +
          (m.outside.watch.trouble().empty() ? std::string() : " (" + m.outside.watch.trouble() + ")"));
    return report;
  }
  for (const auto& [node, word] : words) {
    const auto name = m.name_of(node);
    for (const auto& note : word.notes) report.notes.push_back(name.substr(0, name.find(' ')) + ": " + note);
  }
  if (picture->of_module && !is_home(m))
    report.notes.emplace_back(
        "that cluster runs this module, too. It is followed and not joined, because its swim.follow does not "
        "name the same servers");
  const auto silence = m.outside.watch.silence(m.now);
  const auto silent_s = static_cast<std::uint64_t>(silence.value_or(Duration{}).ms() / 1'000);
  if (silence) lacks("the cluster that is followed has not answered for " + std::to_string(silent_s) + " s");
  if (!m.settings.slots && picture->shards.size() > 1)
    lacks("a set (swim.slots no) has one shard, and that cluster has more");
  SlotSet covered;
  for (const auto& shard : picture->shards) {
    covered |= shard.slots;
    if (has_come(m, shard)) continue;
    if (!shard.newer_redis.empty())
      lacks(shard.primary.text() + " runs Redis " + shard.newer_redis +
            ", whose writes and dumps Valkey cannot all read: only Redis 6.2 to 7.2 can be followed");
    FollowedShard row{slots_text(shard.slots, ranges_max), shard.primary.text(), {}, false};
    for (const auto& [node, word] : words) {
      if (word.primary != row.primary) continue;
      if (!row.follower.empty())
        lacks("two servers follow " + row.primary + ": one is about to become the other's replica");
      for (const auto& text : {word.trouble, word.obstacle}) {
        if (!text.empty()) lacks(text);
      }
      if (row.linked) continue;
      const auto endpoint = m.name_of(node);
      row.follower = endpoint.substr(0, endpoint.find(' '));
      row.linked = word.linked;
      row.behind = word.behind;
      row.seconds = std::max(silent_s, seconds_behind(shard, endpoint_of(m.view, m.settings, node)));
    }
    const auto name = row.primary + " (slots " + row.slots + ")";
    if (row.follower.empty()) {
      lacks("no server here follows " + name + ": restart one of its replicas with this module");
    } else if (!row.linked) {
      lacks(row.follower + " has no link to " + name);
    } else if (row.behind > behind_max) {
      lacks(row.follower + " is " + std::to_string(row.behind) + " bytes behind " + name);
    }
    if (!shard.answers) lacks(name + " does not answer");
    if (shard.migrates) lacks(name + " is migrating slots: wait for that, or cancel it");
    report.shards.push_back(std::move(row));
  }
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    if (m.table.owner[slot] != RoutingTable::unowned) covered.set(slot);
  }
  if (!covered.all()) lacks("slots " + slots_text(~covered, ranges_max) + " have no owner there");
  if (picture->sentinels > 0)
    lacks("Sentinels watch " + picture->shards.front().primary.text() + " still (" +
          std::to_string(picture->sentinels) + "), and would go on sending clients there: stop them");
  // Replicas of this module lose the slots with their primary.
  for (const auto& replica : picture->nodes.empty() ? picture->replicas : live_replicas(picture->nodes)) {
    if (!picture->of_module && !runs_here(m, replica))
      lacks(replica + " is a replica there still, and could become primary: restart it with this module");
  }
  return report;
}

std::string follow_text(const Machine& m, const FollowReport& report) {
  std::string text = "READY: SWIM.FOLLOW TAKEOVER brings all slots here\n";
  if (m.outside.over) text = "HERE: this cluster serves every slot, and follows nobody\n";
  if (!report.missing.empty()) text = "NOT READY: " + report.missing.front() + "\n";
  for (std::size_t i = 1; i < report.missing.size(); ++i) text += "and: " + report.missing[i] + "\n";
  for (const auto& note : report.notes) text += "note: " + note + "\n";
  for (const auto& shard : report.shards) {
    text += "slots " + shard.slots + " of " + shard.primary + ": ";
    text +=
        shard.follower.empty()
            ? "nobody follows"
            : shard.follower + (shard.linked ? " follows, " + std::to_string(shard.behind) + " bytes and " +
                                                   std::to_string(shard.seconds) + " s behind"
                                             : " has lost its link");
    text += "\n";
  }
  return text;
}

std::string follow_json(const Machine& m, const FollowReport& report) {
  const auto of_shard = [](const FollowedShard& shard) {
    JsonObject json;
    json.text("slots", shard.slots).text("primary", shard.primary).text("follower", shard.follower);
    json.flag("linked", shard.linked).number("behind", static_cast<std::int64_t>(shard.behind));
    return json.number("seconds", static_cast<std::int64_t>(shard.seconds)).done();
  };
  JsonObject json;
  json.text("state", state_of(m, report)).raw("missing", array_of(report.missing, quoted));
  return json.raw("notes", array_of(report.notes, quoted))
      .raw("shards", array_of(report.shards, of_shard))
      .done();
}

}  // namespace vswim::core
