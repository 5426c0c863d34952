#include "core/status/region_command.hpp"

#include <span>

#include "base/joined.hpp"
#include "base/mutation.hpp"
#include "base/text.hpp"
#include "core/failover/kinship.hpp"
#include "core/status/region_advice.hpp"
#include "core/status/region_report.hpp"

namespace vswim::core::status {

namespace {

constexpr std::size_t most_shards_named = 10;

// Reads "SWITCHOVER [FROM name]" or "PROMOTE FROM name [FORCE]".
std::optional<RegionMove> parse_region_move(std::span<const std::string> words) {
  const auto take = [&](std::string_view word) {
    const bool is_next = !words.empty() && equal_ignoring_case(words.front(), word);
    words = words.subspan(is_next ? 1 : 0);
    return is_next;
  };
  RegionMove move;
  move.may_take_over = take("promote");
  if (!move.may_take_over && !take("switchover")) return std::nullopt;
  if (take("from")) {
    if (words.empty() || words.front().empty() || !plain_name(words.front(), 255)) return std::nullopt;
    move.from = lower_case(words.front());
    words = words.subspan(1);
  }
  move.is_forced = move.may_take_over && take("force");
  return words.empty() && (!move.may_take_over || !move.from.empty()) ? std::optional(move) : std::nullopt;
}

// The text is empty if the plan may be carried out.
std::string refusal_of(const RegionPlan& plan, const RegionMove& move) {
  auto reasons = plan.obstacles;
  reasons.insert(reasons.end(), plan.losses.begin(), plan.losses.end());
  const bool force_helps = move.may_take_over && !plan.changes.empty();
  if (reasons.empty() || (move.is_forced && force_helps)) return "";
  return "ERR nothing was changed: " + joined_briefly(reasons, most_shards_named, "; ") +
         (force_helps ? ". With FORCE, the promotion goes ahead wherever it can" : "");
}

std::string possible_loss(const RegionPlan& plan, const RegionMove& move, std::int64_t requested_at_ms) {
  std::string text =
      "The promotion has begun, and takes a few seconds. SWIM.REGION shows when it is complete.\n";
  if (plan.age_ms) {
    const auto since_ms =
        requested_at_ms - (VSWIM_RULE(region_loss_time) ? static_cast<std::int64_t>(*plan.age_ms) + 1 : 0);
    text += "Writes after " + time_text(since_ms) + " (Unix time " + std::to_string(since_ms) +
            " ms) may be lost, including confirmed ones.\n";
  } else {
    text += "It is not known since when writes may be lost, because the age of a copy is not known.\n";
  }
  if (plan.moving_slots.any())
    text += "Slots " + slots_text(plan.moving_slots, slot_count) +
            " may have been moving between shards, so older writes may be missing there too.\n";
  return text + "If region " + move.from +
         " is only cut off, it keeps accepting writes until the link returns, and then discards them. "
         "Until then, reads in either region may be older than swim.replica-max-age-ms allows.\n";
}

// Servers that were down or cut off cannot know that they have been replaced.
std::string unseen_promotion(const Cluster& cluster, const RegionMove& move) {
  const auto is_elsewhere = [&](const Node& node) {
    return move.from.empty() ? regions_differ(node.region, move.to) : node.region == move.from;
  };
  const auto is_out_of_touch = [&](const Shard& shard) {
    const auto answers = [&](const Node& node) { return is_elsewhere(node) && node.facts; };
    return shard.slots.any() && !shard.is_replaced && shard.home == move.to &&
           std::ranges::any_of(shard.nodes, is_elsewhere) && std::ranges::none_of(shard.nodes, answers);
  };
  if (std::ranges::none_of(cluster.shards, is_out_of_touch)) return "";
  if (!move.may_take_over)
    return "But some shards cannot reach their replicas in other regions. If you have promoted those "
           "replicas, the failback has "
           "not happened, and the writes made here will be discarded. Restore the link, and then repeat the "
           "command.\n";
  return "If you had promoted region " + move.from +
         " before it was lost, run CLUSTER FORGET here for each server that cannot be reached, in any "
         "region. "
         "Otherwise that promotion takes effect when one of them returns, and the writes made here are "
         "discarded.\n";
}

std::string remark_on_outage(const Cluster& cluster, const RegionMove& move) {
  const auto is_down = [&](const Shard& shard) {
    return shard.slots.any() && !shard.is_replaced && shard.home == move.to && !is_serving(shard);
  };
  return std::ranges::any_of(cluster.shards, is_down)
             ? "But a shard whose home is here has no primary that serves. SWIM.STATUS says why.\n"
             : "";
}

// A substitute would give way when the lost region returns. These writes turn it into a takeover, which does not.
contract::Batch endorsed_substitutes(const LocalNode& local, const Cluster& cluster, const RegionMove& move) {
  const auto is_lost = [&](const NodeId& node) {
    return local.region_of(node) == move.from && !cluster.hears(node);
  };
  contract::Batch batch;
  for (const auto& shard : cluster.shards) {
    const auto* recorded = local.lineage.founding(shard.id);
    if (!move.may_take_over || recorded == nullptr || recorded->by_user || shard.home != move.to) continue;
    if (!is_serving(shard) || std::ranges::none_of(local.view.members_of(recorded->of), is_lost)) continue;
    Founding founding = *recorded;
    founding.by_user = true;
    add_founding(batch, local, shard.id, founding);
  }
  return batch;
}

// The others have told their age when they were asked, and this server only after it had waited for the silent ones.
Cluster with_own_age_reduced(Cluster cluster, const NodeId& self, Duration waited) {
  for (auto& shard : cluster.shards) {
    const auto own = std::ranges::find(shard.nodes, self, &Node::id);
    if (own != shard.nodes.end() && own->facts && own->facts->age_ms != 0)
      own->facts->age_ms -= std::min(own->facts->age_ms - 1, static_cast<std::uint64_t>(waited.ms()));
  }
  return cluster;
}

bool members_know_home(const Shard& shard) {
  return std::ranges::all_of(shard.nodes, [&](const Node& node) {
    return !node.facts || node.facts->lease_ms == 0 || !regions_differ(node.facts->home, shard.home);
  });
}

// The plan should wait for a switchover in the other direction, or it would find nothing to move. A promotion also waits until a
// silent primary has either answered or failed.
bool is_too_early(const Cluster& cluster, const RegionMove& move) {
  const auto takes_over = [](const Node& node) {
    return node.is_remote && node.facts && node.facts->may_be_primary;
  };
  return std::ranges::any_of(cluster.shards, [&](const Shard& shard) {
    if (shard.is_replaced) return false;
    if (shard.home == move.to)
      return std::ranges::any_of(shard.nodes, takes_over) && VSWIM_RULE(region_switchover_undone);
    return move.may_take_over && !move.is_forced && shard.home == move.from && !sign_of_life(shard).empty();
  });
}

const Shard* shard_of(const Cluster& cluster, const NodeId& node) {
  const auto found = std::ranges::find_if(cluster.shards, [&](const Shard& shard) {
    return std::ranges::count(shard.nodes, node, &Node::id) > 0;
  });
  return found == cluster.shards.end() ? nullptr : &*found;
}

}  // namespace

void RegionCommand::run(const Invocation& call) {
  const auto words = std::span(call.arguments).subspan(1);
  const bool wants_json = words.size() == 1 && equal_ignoring_case(words.front(), "json");
  const Client client{call.ticket, now_, call.caller.resp < 3, wants_json};
  auto move = parse_region_move(words);
  const auto refuse = [&](const std::string& text) { out_.refuse(call.ticket, text); };
  if (!move && !words.empty() && !wants_json)
    return refuse(
        "ERR syntax error, use SWIM.REGION [JSON | SWITCHOVER [FROM region] | PROMOTE FROM region [FORCE]]");
  if (settings_.region.empty())
    return refuse("ERR this server has no region; set swim.region on every server");
  if (!call.caller.can_block)
    return refuse("ERR SWIM.REGION has to wait for other servers, which a transaction or script cannot");
  if (call.caller.loading)
    return refuse("LOADING this server is loading its data; ask another one in its region");
  if (!move) return readers_.push_back(client);
  if (move->from == settings_.region)
    return refuse("ERR this server is in region " + move->from +
                  "; send the command to a server in the region that is to take over");
  // A promotion must not wait for a switchover whose source has just been lost.
  if (attempt_ && out_.has_client(attempt_->client.ticket) &&
      (attempt_->move.may_take_over || !move->may_take_over))
    return refuse("TRYAGAIN another move of homes is in progress at this server");
  if (attempt_) finish(Reply::error("ERR a promotion has replaced this switchover"));
  move->to = settings_.region;
  move->coordinator = local_.self();
  attempt_ = Attempt{client, std::move(*move)};
}

bool RegionCommand::wants_status() const {
  return !readers_.empty() || (attempt_ && clock_.due(attempt_->next_status));
}

void RegionCommand::on_status(const Cluster& cluster, Instant requested_at) {
  constexpr Duration status_interval = milliseconds(100);
  std::erase_if(readers_, [&](const Client& one) {
    if (one.since > requested_at) return false;
    out_.reply(one.ticket, one.wants_json
                               ? Reply::bulk(regions_json(cluster, settings_.region))
                               : text_reply(regions_text(cluster, settings_.region), one.is_plain));
    return true;
  });
  if (!attempt_ || attempt_->client.since > requested_at) return;
  attempt_->next_status = now_ + status_interval;
  if (!attempt_->open.empty()) return check_progress(cluster);
  constexpr Duration longest_failover = seconds(6);
  if (now_ >= attempt_->client.since + longest_failover || !is_too_early(cluster, attempt_->move))
    begin(cluster, requested_at);
}

void RegionCommand::begin(const Cluster& cluster, Instant requested_at) {
  const auto& client = attempt_->client;
  const auto& move = attempt_->move;
  auto& result = attempt_->result;
  auto plan = plan_move(with_own_age_reduced(cluster, local_.self(), now_ - requested_at), move);
  if (const auto refusal = refusal_of(plan, move); !refusal.empty()) return finish(Reply::error(refusal));
  if (const auto regions = data_regions(cluster);
      plan.changes.empty() && !move.from.empty() && !regions.contains(move.from))
    return finish(
        Reply::error("ERR there is no region " + move.from + "; the regions are " + joined(regions, ", ")));
  const bool is_forming = cluster.forms_with > 0 ? cluster.unowned().any() : cluster.unowned().all();
  if (plan.changes.empty() && !move.may_take_over && is_forming && VSWIM_RULE(region_not_formed))
    return finish(
        Reply::error("TRYAGAIN slots have no shard yet, so it is not known where their homes will be"));
  if (auto batch = endorsed_substitutes(local_, cluster, move); !batch.empty()) {
    operations_.save_gossip(std::move(batch));
    result += "The substitutes in " + move.to + " keep serving when " + move.from +
              " returns, and writes that only it has are lost.\n";
  }
  if (plan.changes.empty())
    return finish(text_reply("No shard is left to move to " + move.to + ".\n" + result +
                                 remark_on_outage(cluster, move) + unseen_promotion(cluster, move),
                             client.is_plain));
  for (const auto& change : plan.changes) result += change.description + ".\n";
  for (const auto& loss : plan.losses) result += loss + ".\n";
  for (const auto& obstacle : plan.obstacles) result += obstacle + ", and is left out.\n";
  // A server that gets a new primary ends the waits of its clients, so the reply cannot wait for that.
  const bool gets_new_primary = std::ranges::any_of(plan.changes, [&](const HomeChange& one) {
    return one.shard == local_.shard() && one.successor != local_.self();
  });
  if (plan.takes_over) {
    result += possible_loss(plan, move, local_.unix_ms(requested_at)) + unseen_promotion(cluster, move);
  } else if (gets_new_primary) {
    result += "The switchover has begun. SWIM.REGION shows when it is complete.\n";
  }
  for (const auto line : split_words(result, "\n"))
    out_.note(plan.takes_over ? NoteLevel::warning : NoteLevel::notice, "SWIM.REGION: " + std::string(line));
  if (plan.takes_over || gets_new_primary) out_.reply(client.ticket, text_reply(result, client.is_plain));
  attempt_->open = std::move(plan.changes);
  attempt_->leaves_shards_out = !plan.obstacles.empty();
  attempt_->planned_at = now_;
}

void RegionCommand::check_progress(const Cluster& cluster) {
  std::erase_if(attempt_->open, [&](const HomeChange& change) {
    const Shard* shard = shard_of(cluster, change.successor);
    return shard != nullptr && shard->home == attempt_->move.to && votes_at_home(cluster, *shard) &&
           members_know_home(*shard);
  });
  if (attempt_->open.empty())
    finish(text_reply(
        attempt_->result + (attempt_->leaves_shards_out ? "Only the shards that could move have moved.\n"
                                                        : "The switchover is complete.\n"),
        attempt_->client.is_plain));
}

void RegionCommand::step() {
  constexpr Duration request_interval = milliseconds(200), request_time = seconds(1), timeout = seconds(10);
  if (!attempt_ || attempt_->open.empty()) return;
  if (clock_.due(attempt_->planned_at + timeout + settings_.lease_ttl * 5)) {
    const auto text = "these moves have not completed in time: " +
                      joined_briefly(attempt_->open, most_shards_named, "; ", &HomeChange::description) +
                      ". Repeat the command";
    out_.warn("SWIM.REGION: " + text);
    return finish(Reply::error("PARTIAL " + text));
  }
  // The requests are repeated in case one is lost. A late one could hold writes again, or undo a move in the other direction.
  if (now_ > attempt_->planned_at + request_time || !clock_.every(request_interval, attempt_->next_request))
    return;
  for (const auto& change : attempt_->open) {
    if (auto request = change.takeover) {
      request->unix_ms = static_cast<std::uint64_t>(local_.unix_ms(attempt_->planned_at));
      out_.send(change.successor, std::move(*request));
    } else if (const auto primary = local_.view.primary_of(change.shard);
               !primary || local_.region_of(*primary) != attempt_->move.to) {
      out_.send(change.successor, FailoverWish{change.shard});
    }
  }
}

void RegionCommand::finish(Reply reply) {
  out_.reply(std::exchange(attempt_, std::nullopt)->client.ticket, std::move(reply));
}

}  // namespace vswim::core::status
