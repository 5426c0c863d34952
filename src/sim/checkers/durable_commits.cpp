#include "sim/checkers/durable_commits.hpp"

#include <algorithm>
#include <functional>

namespace vswim::sim {

namespace {
using shard_log::Revision;

// The revision that a majority of the voters has reached, counted here and not by the code under test.
Revision majority_reached(const shard_log::Configuration& configuration,
                          const std::map<VoterUuid, Revision>& reached) {
  std::vector<Revision> all;
  for (const auto& voter : configuration.voters) {
    if (voter.role == shard_log::Role::learner) continue;
    const auto found = reached.find(voter.uuid);
    all.push_back(found == reached.end() ? 0 : found->second);
  }
  if (all.empty()) return 0;
  std::sort(all.begin(), all.end(), std::greater<>());
  return all[all.size() / 2];
}
}  // namespace

void DurableCommits::changed(WorldTime now, NodeIndex node, const ShardId& id, Revision revision,
                             const std::string& how) {
  violations_->add("I4", node_name(node), now,
                   how + ": shard " + short_id(id) + " revision " + std::to_string(revision));
}

void DurableCommits::on_configuration(WorldTime now, NodeIndex node, const ShardId& id,
                                      const shard_log::Configuration& configuration) {
  auto& shard = shards_[id];
  // A node that crashed before its new shard was durable creates that shard again.
  if (configuration.epoch.value == 1 && shard.logs.empty()) shard.configurations.erase(configuration.epoch);
  const auto [known, first] = shard.configurations.try_emplace(configuration.epoch, configuration);
  if (!first && known->second != configuration)
    changed(now, node, id, configuration.epoch.value, "two configurations of one epoch");
  if (shard.configurations.size() > epochs_remembered)
    shard.configurations.erase(shard.configurations.begin());
}

void DurableCommits::on_accepted(WorldTime now, NodeIndex node, const Accepted& accepted) {
  auto& shard = shards_[accepted.shard];
  const Rank rank{accepted.epoch, accepted.ballot};
  auto& log = shard.logs[rank];
  auto& reached = log.reached[accepted.uuid];
  reached = std::max(reached, accepted.last);
  for (const auto& entry : accepted.entries) {
    const bool old = entry->revision <= log.committed;
    const auto* committed = shard.committed.find(entry->revision);
    if (old && committed == nullptr) continue;  // not remembered
    const auto& known =
        old ? committed->entry : log.entries.try_emplace(entry->revision, entry).first->second;
    if (known->chain == entry->chain) continue;
    violations_->add("I3", node_name(node), now,
                     "two logs under round " + std::to_string(accepted.ballot.round) + ": shard " +
                         short_id(accepted.shard) + " revision " + std::to_string(entry->revision));
  }
  const auto configuration = shard.configurations.find(accepted.epoch);
  if (configuration == shard.configurations.end()) return;
  const auto upto = majority_reached(configuration->second, log.reached);
  if (upto > log.committed) commit(now, node, accepted.shard, shard, rank, log, upto);
}

void DurableCommits::commit(WorldTime now, NodeIndex node, const ShardId& id, Shard& shard, const Rank& rank,
                            Log& log, Revision upto) {
  for (auto entry = log.entries.begin(); entry != log.entries.end() && entry->first <= upto;
       entry = log.entries.erase(entry)) {
    const auto revision = entry->first;
    if (revision > shard.committed.last() + 1) return;  // its beginning is not known to be durable yet
    if (revision <= shard.committed.last()) {
      const auto* known = shard.committed.find(revision);
      if (known != nullptr && known->entry->chain != entry->second->chain)
        changed(now, node, id, revision, "what was committed was committed otherwise");
      for (auto* reader : readers_) reader->on_committed_again(now, node, id, rank.first, revision);
    } else {
      const auto& made = shard.committed.add({entry->second, rank.first, rank.second});
      forget_old_logs(shard);
      for (auto* reader : readers_) reader->on_committed(now, node, id, made);
    }
    log.committed = revision;
  }
}

void DurableCommits::forget_old_logs(Shard& shard) {
  while (shard.logs.begin()->second.last() + revisions_remembered < shard.committed.last())
    shard.logs.erase(shard.logs.begin());
}

void DurableCommits::on_written(WorldTime now, NodeIndex node, const ShardId& id, const SeatFile& seat,
                                const std::vector<EntryPointer>&) {
  if (seat.base == 0) return;
  const auto& committed = of(id);
  const auto* known = committed.find(seat.base);
  if (seat.base > committed.last()) {
    changed(now, node, id, seat.base, "a snapshot of what no majority has");
  } else if (known != nullptr && known->entry->chain != seat.base_chain) {
    changed(now, node, id, seat.base, "a snapshot of another log than the committed one");
  }
}

void DurableCommits::on_claim(WorldTime now, NodeIndex node, const ShardId& id, Revision revision) {
  const auto last = of(id).last();
  if (revision > last)
    changed(now, node, id, revision, "called committed while a majority has only " + std::to_string(last));
}

const CommittedLog& DurableCommits::of(const ShardId& id) const {
  static const CommittedLog nothing;
  const auto found = shards_.find(id);
  return found == shards_.end() ? nothing : found->second.committed;
}

}  // namespace vswim::sim
