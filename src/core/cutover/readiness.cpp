#include "core/cutover/readiness.hpp"

#include "core/node/slot_batch.hpp"
#include "core/protocol/json.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core::cutover {

namespace {

constexpr std::uint64_t most_bytes_behind =
    1'000'000;  // Catching up with more would take longer than clients may wait.
constexpr const char* risk_of_force =
    "SWIM.FOLLOW TAKEOVER FORCE would serve the copy that is here. Writes that have not arrived are lost "
    "then. If the other "
    "cluster is still running, both take writes until this one reaches and fences it, and those of the other "
    "one are lost too";

std::string member_address(const LocalNode& local, const NodeId& node) {
  const auto name = local.name_of(node);
  return name.substr(0, name.find(' '));
}

// Adds a row for this primary, and whatever its followers have reported against a cutover.
void add_row(const LocalNode& local, const Reports& reports, Readiness::Row row, Readiness& result) {
  for (const auto& [node, report] : reports) {
    if (report.primary != row.primary) continue;
    if (!row.follower.empty())
      result.missing.push_back("two servers follow " + row.primary +
                               ": one is about to become the other's replica");
    for (const auto& text : {report.error, report.loss}) {
      if (!text.empty()) result.missing.push_back(text);
    }
    if (!row.is_linked)
      row = {row.slots,        row.primary,         member_address(local, node),
             report.is_linked, report.bytes_behind, report.lag};
  }
  const auto name = row.primary + " (slots " + row.slots + ")";
  if (row.follower.empty()) {
    result.missing.push_back("no server here follows " + name +
                             ": restart one of its replicas with this module, or start another server");
  } else if (!row.is_linked) {
    result.missing.push_back(row.follower + " has no link to " + name);
  } else if (row.bytes_behind > most_bytes_behind) {
    result.missing.push_back(row.follower + " is " + std::to_string(row.bytes_behind) + " bytes behind " +
                             name);
  }
  result.rows.push_back(std::move(row));
}

void add_shard(const LocalNode& local, const Reports& reports, const source::Shard& shard,
               Readiness& result) {
  const auto primary = shard.primary.text(), slots = slots_text(shard.slots);
  if (auto reason = why_source_is_unreadable(local, shard); !reason.empty())
    result.missing.push_back(std::move(reason));
  add_row(local, reports, {slots, primary}, result);
  if (!shard.answers) result.missing.push_back(primary + " (slots " + slots + ") does not answer");
  if (shard.is_migrating)
    result.missing.push_back(primary + " (slots " + slots +
                             ") is migrating slots: wait for that, or cancel it");
}

// Replicas with the module lose the slots together with their primary. A restarted replica stays listed for cluster-node-timeout.
void add_native_replicas(const LocalNode& local, const source::Topology& source, Readiness& result) {
  std::vector<std::string> replicas;
  for (const auto& replica : source.native_replicas) replicas.push_back(replica.text());
  for (const auto& node : source.nodes) {
    if (node.is_replica && node.is_alive && !source.runs_module) replicas.push_back(node.address);
  }
  for (const auto& replica : replicas) {
    const auto is_at = [&](const auto& member) {
      return endpoint_of(local.view, local.settings, member.first).is_at(replica);
    };
    if (std::ranges::none_of(local.view.members(), is_at))
      result.missing.push_back(replica +
                               " is still a replica in the source, and could become primary: restart it with "
                               "this module, or shut it down if this cluster is a standby");
  }
}

}  // namespace

void Assessor::add_source(const Reports& reports, const source::Topology& source, Readiness& result) const {
  if (source.runs_module && !following_.source_is_this_cluster())
    result.notes.emplace_back(
        "that cluster runs this module, too. It is followed and not joined, because it has another "
        "swim.follow or swim.cluster-name");
  for (const auto& node : source.nodes) {
    if (source.runs_module && !node.is_alive && !following_.source_is_this_cluster())
      result.notes.push_back(
          node.address +
          " is down, and will not learn of a takeover. If it returns without the rest of its shard, CLUSTER "
          "FAILOVER TAKEOVER or swim.serve-without-majority would let it serve its old slots");
  }
  if (result.silence != Duration{})
    result.missing.push_back("the cluster that is followed has not answered for " +
                             std::to_string(result.silence.ms() / 1'000) + " s");
  if (settings_.policy().has_one_shard && source.shards.size() > 1)
    result.missing.emplace_back("a set (swim.slots no) has one shard, and that cluster has more");
  const SlotSet unserved = unserved_slots(local_);
  SlotSet unowned = unserved;
  for (const auto& shard : source.shards) {
    unowned &= ~shard.slots;
    if ((shard.slots & unserved).any()) add_shard(local_, reports, shard, result);
  }
  if (unowned.any()) result.missing.push_back("slots " + slots_text(unowned) + " have no owner there");
  if (source.sentinels > 0)
    result.missing.push_back("Sentinels watch " + source.shards.front().primary.text() + " still (" +
                             std::to_string(source.sentinels) +
                             "), and would go on sending clients there: stop them");
  add_native_replicas(local_, source, result);
  if (auto text = following_.unmet_server_text(); !text.empty()) result.missing.push_back(std::move(text));
  if (const auto rival = following_.rival_primary())
    result.missing.push_back(rival->text() + " and " + source.shards.front().primary.text() +
                             " are both primaries: stop the one whose data is outdated");
}

Readiness Assessor::assess(const Reports& reports) const {
  const auto& monitor = following_.monitor();
  Readiness result;
  result.is_complete = following_.is_complete();
  result.silence = monitor.silence(now_).value_or(Duration{});
  for (const auto& [node, report] : reports) {
    if (report.may_lack_writes) result.notes.push_back(report.loss);
    if (result.is_complete && report.reached != Stage::complete) continue;
    for (const auto& note : report.notes) result.notes.push_back(member_address(local_, node) + ": " + note);
  }
  if (result.is_complete && has_lost_its_slots(local_)) {
    result.is_complete = false;
    result.missing.emplace_back("this cluster has no slots and follows no other one: see SWIM.FOLLOW DEMOTE");
  }
  if (following_.is_complete()) return result;
  if (following_.may_list_former_slots())
    result.missing.emplace_back("this server has just started, and still lists the slots that it had before");
  if (const auto* source = following_.topology()) {
    add_source(reports, *source, result);
  } else {
    result.missing.push_back("no server in swim.follow has reported its topology" +
                             (monitor.last_error().empty() ? "" : " (" + monitor.last_error() + ")"));
    for (const auto& [node, report] : reports) {
      if (!report.primary.empty())
        result.rows.push_back({slots_text(report.slots), report.primary, member_address(local_, node)});
    }
  }
  if (const auto state = standby(); state && !state->source_answers) result.notes.emplace_back(risk_of_force);
  return result;
}

std::string readiness_text(const Readiness& readiness) {
  std::string text = readiness.is_complete ? "HERE: this cluster serves every slot, and follows nobody\n"
                                           : "READY: SWIM.FOLLOW TAKEOVER brings all slots here\n";
  if (!readiness.missing.empty()) text = "NOT READY: " + readiness.missing.front() + "\n";
  for (std::size_t i = 1; i < readiness.missing.size(); ++i) text += "and: " + readiness.missing[i] + "\n";
  for (const auto& note : readiness.notes) text += "note: " + note + "\n";
  for (const auto& row : readiness.rows) {
    text += "slots " + row.slots + " of " + row.primary + ": " +
            (row.follower.empty() ? "nobody follows" : row.follower);
    if (!row.follower.empty())
      text += row.is_linked ? " follows, " + std::to_string(row.bytes_behind) + " bytes behind"
                            : " has lost its link";
    text += row.lag ? "; its copy is at most " + std::to_string(row.lag->ms()) + " ms old\n" : "\n";
  }
  return text;
}

std::string readiness_json(const Readiness& readiness) {
  const auto row_json = [&](const Readiness::Row& row) {
    JsonObject json;
    json.text("slots", row.slots).text("primary", row.primary).text("follower", row.follower);
    json.flag("linked", row.is_linked).number("behind", static_cast<std::int64_t>(row.bytes_behind));
    json.number("seconds", row.lag.value_or(readiness.silence).ms() / 1'000);
    return json.raw("lag_ms", row.lag ? std::to_string(row.lag->ms()) : "null").done();
  };
  JsonObject json;
  json.text("state", readiness.is_complete ? "here" : readiness.missing.empty() ? "ready" : "not-ready");
  json.raw("missing", array_of(readiness.missing, quoted)).raw("notes", array_of(readiness.notes, quoted));
  return json.raw("shards", array_of(readiness.rows, row_json)).done();
}

std::optional<Standby> Assessor::standby() const {
  const auto* source = following_.topology();
  if (following_.followed_text().empty() || following_.source_is_this_cluster() ||
      (source == nullptr && table_.policy.has_one_shard && !following_.last_followed()))
    return std::nullopt;
  if (source == nullptr) return Standby{};
  Standby result{
      !following_.monitor().silence(now_) && std::ranges::all_of(source->shards, &source::Shard::answers),
      {}};
  const auto followers = placing_.groups();
  for (const auto& shard : source->shards) {
    if (main_group(followers, shard.id) == nullptr) result.unfollowed |= shard.slots;
  }
  result.unfollowed &= unserved_slots(local_);
  return result;
}

}  // namespace vswim::core::cutover
