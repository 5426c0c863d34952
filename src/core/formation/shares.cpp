#include "core/formation/shares.hpp"

#include <algorithm>
#include <cstddef>

namespace vswim::core {

namespace {

constexpr std::size_t tolerated_percent = 2;

struct Account {
  ShardSlots shard;
  std::size_t share = 0;
  std::size_t has() const { return shard.slots.count(); }
  std::size_t surplus() const { return has() > share ? has() - share : 0; }
  std::size_t lack() const { return has() < share ? share - has() : 0; }
  bool is_off() const {
    return surplus() + lack() > std::max<std::size_t>(1, share * tolerated_percent / 100);
  }
};

SlotSet take_first(SlotSet& from, std::size_t count) {
  SlotSet taken;
  for (std::size_t slot = 0; slot < slot_count && count > 0; ++slot) {
    if (!from[slot]) continue;
    taken.set(slot);
    --count;
  }
  from &= ~taken;
  return taken;
}

}  // namespace

std::vector<SlotMove> plan_slot_moves(const std::vector<ShardSlots>& sharers,
                                      const std::vector<ShardSlots>& leavers, std::size_t slots_to_share) {
  if (sharers.empty()) return {};
  SlotSet leaving;
  for (const auto& shard : leavers) leaving |= shard.slots;
  std::vector<Account> accounts;
  for (const auto& shard : sharers) {
    const bool one_more = accounts.size() < slots_to_share % sharers.size();
    // Gossip may still list a slot at its former owner when a leaver has just received it.
    accounts.push_back(
        {{shard.shard, shard.slots & ~leaving}, slots_to_share / sharers.size() + (one_more ? 1 : 0)});
  }
  if (leaving.none() && std::ranges::none_of(accounts, &Account::is_off)) return {};
  for (const auto& shard : leavers) accounts.push_back({shard});
  // By id on both sides: who plans when some slots have moved already comes to the rest of the same moves.
  std::ranges::sort(accounts, {}, [](const Account& account) { return account.shard.shard; });
  std::vector<SlotMove> moves;
  auto taker = accounts.begin();
  for (auto& giver : accounts) {
    while (giver.surplus() > 0) {
      while (taker != accounts.end() && taker->lack() == 0) ++taker;
      if (taker == accounts.end()) return moves;
      const auto slots = take_first(giver.shard.slots, std::min(giver.surplus(), taker->lack()));
      taker->shard.slots |= slots;
      moves.push_back({giver.shard.shard, taker->shard.shard, slots});
    }
  }
  return moves;
}

}  // namespace vswim::core
