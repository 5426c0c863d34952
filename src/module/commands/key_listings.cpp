#include "module/commands/key_listings.hpp"

#include <algorithm>
#include <utility>

#include "module/keyspace/slot_dropper.hpp"

namespace vswim::module {

void KeyListings::list(const core::ListKeys& wanted, Instant now) {
  if (counts_.keys[wanted.slot] == 0) {
    cluster_.answered(
        {wanted.ticket, wanted.count < 0 ? core::Reply::ok() : core::Reply{core::Reply::Array{}}});
    return;
  }
  waiting_.push_back(wanted);
  if (!index_.ready(wanted.slot)) {
    index_.want(wanted.slot);
    if (cluster_.must_answer_at_once()) index_.finish(ctx_, counts_, now);
  }
  review(now);
}

std::vector<std::string> KeyListings::all_keys(core::Slot slot, Instant now) {
  index_.want(slot);
  index_.finish(ctx_, counts_, now);
  return index_.keys(slot, static_cast<std::int64_t>(index_.known(slot)), now);
}

std::size_t KeyListings::wanted_keys(const core::ListKeys& wanted) const {
  return static_cast<std::size_t>(std::min<std::int64_t>(wanted.count, counts_.keys[wanted.slot]));
}

void KeyListings::review(Instant now) {
  std::vector<core::ListKeys> still_waiting;
  for (const core::ListKeys& wanted : std::exchange(waiting_, {})) {
    const bool enough = wanted.count >= 0 && index_.known(wanted.slot) >= wanted_keys(wanted);
    if (!index_.ready(wanted.slot) && !enough) {
      still_waiting.push_back(wanted);
      continue;
    }
    if (wanted.count < 0) {
      cluster_.answered({wanted.ticket, unlink(wanted.slot, now)});
      continue;
    }
    core::Reply::Array names;
    names.reserve(wanted_keys(wanted));
    for (auto& name : index_.keys(wanted.slot, wanted.count, now))
      names.push_back(core::Reply::bulk(std::move(name)));
    cluster_.answered({wanted.ticket, {std::move(names)}});
  }
  waiting_ = std::move(still_waiting);
}

// The lease may have ended while the command waited for the index.
core::Reply KeyListings::unlink(core::Slot slot, Instant now) {
  if (table_.mode[slot] == core::SlotMode::fenced)
    return core::Reply::error("TRYAGAIN The slot is being handed over to another shard");
  const bool served = core::decide_keyless_write(table_, now, false) == core::Decision::serve;
  if (!served || situation_.native_replica) return core::Reply::error("CLUSTERDOWN The cluster is down");
  if (run_as_.writes_are_paused()) return core::Reply::error("TRYAGAIN writes are paused");
  vswim::module::unlink(api_, ctx_, index_.take(slot, now));
  if (counts_.keys[slot] != 0) index_.forget(slot);  // some that the index has no more could not go
  return core::Reply::ok();
}

}  // namespace vswim::module
