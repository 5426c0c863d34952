#include "core/messages/migration_messages.hpp"

#include "base/overloaded.hpp"
#include "core/messages/core_messages.hpp"
#include "core/messages/line_codec.hpp"

namespace vswim::core {

namespace {

constexpr std::size_t longest_reason = 512;

constexpr Overloaded layout{
    [](auto& io, Is<MigrationOffer> auto& m) { return io("offer", m.shard, m.job, m.slots); },
    [](auto& io, Is<MigrationPull> auto& m) { return io("pull", m.shard, m.job, m.session); },
    [](auto& io, Is<MigrationData> auto& m) {
      return io("data", m.shard, m.job, m.session, m.offset, OrDash{m.total});
    },
    [](auto& io, Is<MigrationAck> auto& m) {
      return io("ack", m.shard, m.job, m.session, m.received, m.applied);
    },
    [](auto& io, Is<MigrationGone> auto& m) { return io("gone", m.shard, m.job); },
    [](auto& io, Is<MigrationRefusal> auto& m) { return io("refuse", m.shard, m.job); },
    [](auto& io, Is<MigrationAbandon> auto& m) { return io("abandon?", m.shard, m.job, m.nonce, m.slots); },
    [](auto& io, Is<MigrationAbandoned> auto& m) { return io("abandoned", m.shard, m.job, m.nonce); },
    [](auto& io, Is<MigrationDone> auto& m) { return io("done", m.shard, m.job); }};

}  // namespace

std::string encode_migration(const MigrationMessage& message) {
  LineWriter writer;
  std::visit([&](const auto& one) { layout(writer, one); }, message);
  auto text = "vm1" + writer.text + "\n";
  if (const auto* data = std::get_if<MigrationData>(&message)) text += data->bytes;
  if (const auto* refusal = std::get_if<MigrationRefusal>(&message))
    text += refusal->reason.substr(0, longest_reason);
  return text;
}

std::optional<MigrationMessage> decode_migration(std::string_view bytes) {
  constexpr std::uint64_t largest_number = 18'000'000'000'000'000'000U;
  const auto end = bytes.find('\n');
  if (bytes.size() > core_message_bytes_max || end == std::string_view::npos) return std::nullopt;
  MigrationMessage message;
  if (!LineReader(bytes.substr(0, end), largest_number).read("vm1", message, layout)) return std::nullopt;
  const auto body = bytes.substr(end + 1);
  if (auto* data = std::get_if<MigrationData>(&message)) {
    data->bytes = body;
  } else if (auto* refusal = std::get_if<MigrationRefusal>(&message);
             refusal != nullptr && body.size() <= longest_reason) {
    refusal->reason = body;
  } else if (!body.empty()) {
    return std::nullopt;
  }
  return message;
}

}  // namespace vswim::core
