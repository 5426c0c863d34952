// What Cores say to each other over the Core port: text of fixed grammar, "vc1 <kind> <fields>", checked
// strictly; a message that does not parse is dropped by the receiver. Best effort: every use repeats itself
// or has a time limit.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/ids.hpp"
#include "core/registers/data_version.hpp"
#include "core/registers/metadata.hpp"
#include "core/registers/named_keys.hpp"

namespace vswim::core {

// An older release rejects a message with a known DataVersion, so senders check with accepts_versions() first.
struct OffsetQuestion {  // asked of shard peers before standing, and by a primary that wants to hand over
  ShardId shard;
};
struct OffsetAnswer {
  ShardId shard;
  std::uint64_t offset = 0;
  bool may_stand = false;
  bool synced = false;  // with the present primary, in this life
  DataVersion version{};
};
struct RestartNotice {  // the logged primary came back and asks its replicas before it takes up its right
  ShardId shard;
  std::uint64_t loaded_offset = 0;
  std::uint64_t keys = 0;
  DataVersion version{};
  ShardId
      ancestor{};  // If it is not nil, `version` is that of a file of this shard, which a takeover has replaced.
  std::uint64_t term = 0;  // The notice holds only in this term. Older releases send none.
};
struct RestartAnswer {
  ShardId shard;
  bool stands = false;  // now, or once a holder of confirmed writes has returned
  std::uint64_t offset = 0;
  std::uint64_t keys = 0;
  bool has_copy = false;  // It has a copy that the primary is not known to supersede.
};
struct ClaimQuestion {  // from the lower claim's primary to the higher one's
  ShardId shard;        // who is asked
  SlotSet slots;
};
struct ClaimAnswer {  // what the committed and settled log of `shard` says about the slots that were asked
  ShardId shard;
  std::vector<ClaimedRange> held;
};
struct HandOverRequest {  // CLUSTER FAILOVER: from a replica to its primary, repeated while it waits
  ShardId shard;
  std::uint64_t attempt = 0;  // drawn by the replica
};
struct HandOverOffer {  // the primary's writes are held under this revision of primaryship
  ShardId shard;
  std::uint64_t attempt = 0;
  std::uint64_t offset = 0;  // what it ever produced, of this history
  std::uint64_t fence = 0;   // revision of primaryship=<node>:FENCED
  std::string history;
};
// What becomes of a slot's keys that are still at its owner when another shard asks for it.
enum class KeysLeft : std::uint8_t { refuse, stay, go };
struct TakeQuestion {  // may the asker's shard have this slot?
  ShardId shard;       // who is asked
  std::uint64_t number = 0;
  Slot slot = 0;
  KeysLeft keys = KeysLeft::refuse;
};
struct TakeAnswer {  // from a primary with a live lease, of its settled log
  // not_owner: another shard is, as far as that primary knows; unowned: none.
  enum class Verdict : std::uint8_t { granted, not_owner, unowned, has_keys, busy };
  ShardId shard;
  std::uint64_t number = 0;
  Verdict verdict = Verdict::busy;
  ClaimNumber claim = 0;  // what the taker has to outrank
};
struct TakeOffer {  // from the same: this slot is promised to your shard, and empty; ask for it
  ShardId shard;
  Slot slot = 0;
};
// A replica asks both before it goes to an orphaned primary by itself: its own primary whether it may leave,
// the other one whether it is wanted. Silence is a no.
struct MoveQuestion {
  ShardId shard;  // who is asked
  std::uint64_t number = 0;
};
struct MoveConsent {
  ShardId shard;  // who consents
  std::uint64_t number = 0;
};
// Of a cluster that forms itself (formation/dealing.hpp); `shard` is that of the dealer.
struct DealQuestion {  // may I deal out the slots?
  ShardId shard;
  std::uint64_t number = 0;
  std::int64_t shards = 0, replicas = 0;  // the asker's settings
};
struct DealGrant {
  ShardId shard;
  std::uint64_t number = 0;
};
struct WithdrawnQuestion {  // will what was granted to this number never be used?
  ShardId shard;
  std::uint64_t number = 0;
};
struct Withdrawn {
  ShardId shard;
  std::uint64_t number = 0;
};
// From a primary whose replica it cannot tell among the servers that follow it (failover/replica_links.hpp).
struct LinkQuestion {
  ShardId shard;
};
struct LinkAnswer {
  ShardId shard;
  std::uint64_t offset = 0;  // it has everything before, of this history
  std::string history;
  std::string link;  // its end of the connection; empty: it has none now
};
// From the source of a slot that moves key by key to its target's primary (slots/leaving_keys.hpp).
struct KeysQuestion {  // will you take these keys, or, recalled, drop your copies of them?
  ShardId shard;       // who asks
  std::uint64_t number = 0, session = 0;
  bool recalled = false;
  MovingKeys keys;
};
struct KeysAnswer {
  ShardId shard;
  std::uint64_t number = 0, session = 0;
  bool dropped = false;
};
struct FailoverWish {  // to a replica: a user wants it to begin a planned failover
  ShardId shard;
};
// A replica measures the age of its copy with these (regions/copy_age.hpp).
struct PositionRequest {
  ShardId shard;
  std::uint64_t session = 0,
                sent_us = 0;  // The response repeats these. The time counts from the replica's start.
  std::string history;
};
struct PositionResponse {  // from a primary with a lease
  PositionRequest request;
  std::uint64_t offset = 0;    // It includes all writes that were acknowledged before the request arrived.
  std::uint64_t revision = 0;  // of the shard log
};
struct PromotionRequest {  // SWIM.REGION PROMOTE asks a replica for a takeover with these slots.
  ShardId shard;
  SlotSet slots;
  std::uint64_t unix_ms = 0;  // This is when the user gave the command, so it is the same for all shards.
  // The replica was chosen for this copy, which it may have lost in a restart since then.
  bool has_keys = false;
  DataVersion version{};
  SlotSet superseded{};  // The copy may have outdated keys in these slots.
  SlotsByShard ceded{};  // as in Founding
};
using CoreMessage =
    std::variant<OffsetQuestion, OffsetAnswer, RestartNotice, RestartAnswer, ClaimQuestion, ClaimAnswer,
                 HandOverRequest, HandOverOffer, TakeQuestion, TakeAnswer, TakeOffer, MoveQuestion,
                 MoveConsent, DealQuestion, DealGrant, WithdrawnQuestion, Withdrawn, LinkQuestion, LinkAnswer,
                 KeysQuestion, KeysAnswer, FailoverWish, PositionRequest, PositionResponse, PromotionRequest>;

constexpr std::size_t core_message_bytes_max = 256 * 1024;

std::string encode(const CoreMessage& message);
std::optional<CoreMessage> decode(std::string_view bytes);

}  // namespace vswim::core
