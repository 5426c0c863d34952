#include "core/messages/core_messages.hpp"

#include "base/overloaded.hpp"
#include "core/messages/line_codec.hpp"

namespace vswim::core {

namespace {

constexpr Slot last_slot = slot_count - 1;

constexpr Overloaded layout{
    [](auto& io, Is<OffsetQuestion> auto& m) { return io("offset?", m.shard); },
    [](auto& io, Is<OffsetAnswer> auto& m) {
      return io("offset", m.shard, m.offset, m.may_stand, m.synced, Trailing{m.version});
    },
    [](auto& io, Is<RestartNotice> auto& m) {
      return io("restart?", m.shard, m.loaded_offset, m.keys, Trailing{m.version}, Trailing{m.ancestor},
                Trailing{m.term});
    },
    [](auto& io, Is<RestartAnswer> auto& m) {
      return io("restart", m.shard, m.stands, m.offset, m.keys, m.has_copy);
    },
    [](auto& io, Is<ClaimQuestion> auto& m) { return io("claim?", m.shard, OrDash{m.slots}); },
    [](auto& io, Is<ClaimAnswer> auto& m) { return io("claim", m.shard, OrDash{m.held}); },
    [](auto& io, Is<HandOverRequest> auto& m) { return io("handover?", m.shard, m.attempt); },
    [](auto& io, Is<HandOverOffer> auto& m) {
      return io("handover", m.shard, m.attempt, m.offset, m.fence, m.history);
    },
    [](auto& io, Is<TakeQuestion> auto& m) {
      return io("take?", m.shard, m.number, AtMost{m.slot, last_slot}, AtMost{m.keys, KeysLeft::go});
    },
    [](auto& io, Is<TakeAnswer> auto& m) {
      return io("take", m.shard, m.number, AtMost{m.verdict, TakeAnswer::Verdict::busy},
                AtMost{m.claim, claim_max});
    },
    [](auto& io, Is<TakeOffer> auto& m) {
      return io("take!", m.shard, AtMost{m.slot, last_slot});
    },
    [](auto& io, Is<MoveQuestion> auto& m) { return io("move?", m.shard, m.number); },
    [](auto& io, Is<MoveConsent> auto& m) { return io("move", m.shard, m.number); },
    [](auto& io, Is<DealQuestion> auto& m) {
      return io("deal?", m.shard, m.number, AtMost{m.shards, slot_count}, AtMost{m.replicas, slot_count});
    },
    [](auto& io, Is<DealGrant> auto& m) { return io("deal", m.shard, m.number); },
    [](auto& io, Is<WithdrawnQuestion> auto& m) { return io("withdrawn?", m.shard, m.number); },
    [](auto& io, Is<Withdrawn> auto& m) { return io("withdrawn", m.shard, m.number); },
    [](auto& io, Is<FailoverWish> auto& m) { return io("failover!", m.shard); },
    [](auto& io, Is<PositionRequest> auto& m) {
      return io("position?", m.shard, m.session, m.sent_us, m.history);
    },
    [](auto& io, Is<PositionResponse> auto& m) {
      auto& asked = m.request;
      return io("position", asked.shard, asked.session, asked.sent_us, asked.history, m.offset, m.revision);
    },
    [](auto& io, Is<PromotionRequest> auto& m) {
      return io("promote!", m.shard, OrDash{m.slots}, OrDash{m.superseded}, OrDash{m.ceded}, m.unix_ms,
                m.has_keys, Trailing{m.version});
    },
    [](auto& io, Is<LinkQuestion> auto& m) { return io("link?", m.shard); },
    [](auto& io, Is<LinkAnswer> auto& m) {
      return io("link", m.shard, m.offset, OrDash{m.history}, OrDash{m.link});
    },
    [](auto& io, Is<KeysQuestion> auto& m) {
      return io("keys?", m.shard, m.number, m.session, m.recalled, m.keys);
    },
    [](auto& io, Is<KeysAnswer> auto& m) { return io("keys", m.shard, m.number, m.session, m.dropped); }};

}  // namespace

std::string encode(const CoreMessage& message) {
  LineWriter writer;
  std::visit([&](const auto& one) { layout(writer, one); }, message);
  return "vc1" + writer.text;
}

std::optional<CoreMessage> decode(std::string_view bytes) {
  CoreMessage message;
  if (bytes.size() > core_message_bytes_max ||
      !LineReader(bytes, largest_counter).read("vc1", message, layout))
    return std::nullopt;
  return message;
}

}  // namespace vswim::core
