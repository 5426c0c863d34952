// One server deals out the slots, and never two. It needs grants from a majority; a grant is a word in the log of
// the server that gives it, on disk before it is said, and goes to nobody else until the one that has it can
// prove, by its own log, that it has not dealt and cannot deal with it any more. So whoever has dealt keeps the grants of a
// majority for ever. No clock decides anything here: a server may hang between its look at one and its write.
#include <algorithm>
#include <vector>

#include "base/mutation.hpp"
#include "core/formation/formation.hpp"
#include "core/formation/places.hpp"
#include "core/machine.hpp"
#include "core/placement/picture.hpp"
#include "core/registers/formation.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr Duration turn = seconds(2);  // for each server that goes before this one
constexpr Duration patience =
    seconds(3);  // a majority has agreed: for the others, to spread over all of them
constexpr Duration time_for_invitation = seconds(6);
constexpr Duration job_limit = seconds(10);
constexpr std::size_t ranges_named_max = 8;

std::size_t shards_of(const Machine& m) {
  return m.table.slotless ? 1 : static_cast<std::size_t>(m.settings.shards);
}
std::size_t replicas_of(const Machine& m) { return static_cast<std::size_t>(m.settings.replicas); }

std::size_t needed(const Machine& m) {
  return grants_needed(shards_of(m), replicas_of(m), m.view.members().size());
}

// Over what the log says now: whatever else was written meanwhile wins.
void write_word(Machine& m, const std::optional<FormationWord>& word) {
  auto& f = m.formation;
  if (in_flight(m, f.write)) return;
  const std::string key(formation_key);
  const auto text = word ? std::optional(formation_text(*word)) : std::nullopt;
  f.write = write_log(m, {{key, text, m.log.revision(key)}},
                      [](Machine& machine, const auto&) { machine.unpublished = true; });
}

const Granted* granted(const Machine& m) {
  const auto& word = m.log.formation();
  return word ? std::get_if<Granted>(&word->value) : nullptr;
}
const Dealt* dealt(const Machine& m) {
  const auto& word = m.log.formation();
  return word ? std::get_if<Dealt>(&word->value) : nullptr;
}
bool asks(const Machine& m) { return granted(m) != nullptr && granted(m)->dealer == m.view.own_shard(); }

void note_servers(Machine& m, std::size_t here) {
  auto& told = m.formation.told_of;
  if (told == here) return;
  told = here;
  m.note(NoteLevel::notice, "a cluster of " + std::to_string(shards_of(m)) +
                                " shards forms: " + std::to_string(here) + " servers are here, " +
                                std::to_string(needed(m)) + " have to agree");
}

void deal(Machine& m, std::vector<PlacedServer> servers) {
  const auto& f = m.formation;
  std::erase_if(servers, [&](const PlacedServer& server) { return !f.grants.contains(server.id); });
  std::erase_if(servers, [&](const PlacedServer& server) { return is_arbiter(m, server.id); });
  std::partition(servers.begin(), servers.end(),
                 [&](const PlacedServer& server) { return server.id == m.view.self(); });
  auto shards = choose_primaries(servers, shards_of(m));
  if (shards.size() < shards_of(m)) return;
  m.note(NoteLevel::notice, std::to_string(f.grants.size()) + " servers agree: dealing out the slots");
  write_word(m, Dealt{std::move(shards)});
}

// To somebody else, or to nobody, instead of whom the log names now.
bool may_change(Machine& m, const DealQuestion& question) {
  const auto* before = granted(m);
  if (before == nullptr) return !m.log.formation();
  if (!VSWIM_RULE(grant)) return !asks(m);  // given to one, and then to another
  // Who asks under another number has withdrawn the former one.
  if (before->dealer == question.shard) return before->number < question.number;
  // Its own: what others have granted to it is free with this.
  return asks(m) && question.shard < before->dealer;
}

// Whoever has this server's grant may have given its own away since, and ask no more.
void ask_whether_withdrawn(Machine& m) {
  const auto* given = granted(m);
  if (given == nullptr) return;
  for (const auto& node : m.view.members_of(given->dealer))
    m.send(node, WithdrawnQuestion{given->dealer, given->number});
}

std::vector<ShardId> dealt_by_dealer(const Machine& m) {
  if (dealt(m) != nullptr) return dealt(m)->shards;
  const auto* text = granted(m) == nullptr ? nullptr : m.view.global().value(dealt_key(granted(m)->dealer));
  const auto word = text == nullptr ? std::nullopt : parse_formation(*text);
  const auto* told = word ? std::get_if<Dealt>(&*word) : nullptr;
  return told == nullptr ? std::vector<ShardId>{} : told->shards;
}

}  // namespace

std::vector<PlacedServer> servers_here(const Machine& m) {
  std::vector<PlacedServer> servers;
  for (const auto& [id, member] : m.view.members()) {
    if (member.health == contract::Health::ok) servers.push_back(placed(m, member));
  }
  return servers;
}

bool has_enough_grants(const Machine& m) {
  return asks(m) && m.formation.number == m.log.formation()->revision.minor &&
         m.formation.grants.size() >= needed(m);
}

void step_dealing(Machine& m) {
  auto& f = m.formation;
  const auto servers = servers_here(m);
  const auto takers = m.table.slotless ? founders_of_set(m, servers) : servers;
  if (!m.table.slotless) note_servers(m, servers.size());
  if (servers.size() < needed(m) || servers.size() < 2 || takers.empty()) {
    f.enough_since.reset();
    return;
  }
  if (!f.enough_since) f.enough_since = m.now;
  const auto& own = m.view.own_shard();
  if (!m.log.formation()) {
    const auto before =
        std::ranges::count_if(servers, [&](const auto& server) { return server.shard < own; });
    // A single seed does not say how many servers the set has, and the others may be serving it already.
    const Duration delay = m.table.slotless && m.settings.seeds == 1 ? time_for_invitation : Duration{};
    if (m.now >= *f.enough_since + delay + turn * before) write_word(m, Granted{own, 0});
    return;
  }
  if (!asks(m)) return ask_whether_withdrawn(m);
  if (const auto number = m.log.formation()->revision.minor; f.number != number) {
    f.number = number;
    f.grants = {m.view.self()};
    f.agreed_since.reset();
  }
  for (const auto& server : servers) {
    if (f.grants.contains(server.id)) continue;
    m.send(server.id, DealQuestion{own, f.number, m.settings.shards, m.settings.replicas});
  }
  if (!has_enough_grants(m)) return;
  if (!f.agreed_since) f.agreed_since = m.now;
  const bool all = f.grants.size() >= shards_of(m) * (1 + replicas_of(m));
  if ((all || m.now >= *f.agreed_since + patience) && !in_flight(m, f.look)) deal(m, takers);
}

void on_deal_question(Machine& m, const NodeId& from, const DealQuestion& question) {
  const bool may_grant = forms_itself(m) && is_free(m) && !cluster_has_slots(m);
  if (!may_grant || !m.speaks_for_another(from, question.shard)) return;
  if (question.shards != m.settings.shards || question.replicas != m.settings.replicas) {
    if (!std::exchange(m.formation.told_of_settings, true))
      m.note(NoteLevel::warning, m.name_of(from) + " has other values of swim.shards and swim.replicas (" +
                                     std::to_string(question.shards) + ", " +
                                     std::to_string(question.replicas) + "): they form no cluster together");
    return;
  }
  const Granted asked{question.shard, question.number};
  if (granted(m) != nullptr && *granted(m) == asked)
    return m.send(from, DealGrant{asked.dealer, asked.number});
  if (may_change(m, question)) write_word(m, asked);  // and says so when it is asked again
}

void on_deal_grant(Machine& m, const NodeId& from, const DealGrant& grant) {
  if (asks(m) && grant.shard == m.view.own_shard() && grant.number == m.formation.number)
    m.formation.grants.insert(from);
}

void on_withdrawn_question(Machine& m, const NodeId& from, const WithdrawnQuestion& question) {
  if (!m.primary_here || !m.leased() || question.shard != m.view.own_shard()) return;
  const auto& word = m.log.formation();
  const bool may_have_dealt = word && granted(m) == nullptr;
  if (may_have_dealt || (word && word->revision.minor <= question.number)) return;
  m.send(from, Withdrawn{question.shard, question.number});
}

void on_withdrawn(Machine& m, const NodeId& from, const Withdrawn& answer) {
  if (granted(m) == nullptr || *granted(m) != Granted{answer.shard, answer.number}) return;
  if (m.speaks_for_another(from, answer.shard)) write_word(m, std::nullopt);
}

std::optional<std::string> dealt_text(const Machine& m) {
  return dealt(m) == nullptr ? std::nullopt : std::optional(formation_text(*dealt(m)));
}

// Only what was dealt by whom this server has granted it, and only slots that nobody ever had.
void take_dealt_slots(Machine& m) {
  if (!m.log.formation()) return write_word(m, Belongs{});
  const auto shards = dealt_by_dealer(m);
  const auto place = std::ranges::find(shards, m.view.own_shard());
  if (place == shards.end()) return;
  const auto range = dealt_range(static_cast<std::size_t>(place - shards.begin()), shards.size());
  SlotJob job;
  for (std::uint32_t slot = range.first; slot <= range.last; ++slot) {
    if (m.claim_seen(static_cast<Slot>(slot)) == 0) job.add.set(slot);
  }
  if (job.add.none()) return;
  m.note(NoteLevel::notice,
         "taking the slots " + slots_text(job.add, ranges_named_max) + " as they were dealt");
  change_slots(m, std::move(job), job_limit);
}

void finish_dealing(Machine& m) {
  if (m.primary_here && dealt(m) != nullptr && every_slot_has_owner(m)) write_word(m, Belongs{});
}

}  // namespace vswim::core
