// What a server of another cluster answers: replies, and the texts in them.
#include "core/protocol/reply_parser.hpp"

#include "core/cutover/messages.hpp"
#include "core/source/topology.hpp"
#include "fuzz/fuzz.hpp"

using namespace vswim::core;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto bytes = view(data, size);
  const auto parsed = parse_reply(bytes);
  if (parsed.state == ParsedReply::State::whole) {
    FUZZ_CHECK(parsed.bytes > 0 && parsed.bytes <= size);
    if (const auto shards = source::parse_shards(parsed.reply, {"host", 1})) {
      for (const auto& shard : *shards) FUZZ_CHECK(shard.slots.any() && shard.primary.port != 0);
    }
  }
  source::Shard shard;
  source::add_primary_info(shard, bytes);
  const auto text = Reply::bulk(std::string(bytes));
  static_cast<void>(source::parse_server_state(text, text));
  static_cast<void>(source::parse_nodes(bytes));
  static_cast<void>(source::nodes_as_seen_by(bytes, "id", {"host", 1}, "primary"));
  static_cast<void>(cutover::decode_message(bytes));
  if (const auto record = cutover::parse_cutover_record(bytes))
    FUZZ_CHECK(cutover::parse_cutover_record(record_text(*record)) == record);
  const auto record = cutover::parse_source_record(bytes);
  FUZZ_CHECK(cutover::parse_source_record(record_text(record)) == record);
  return 0;
}
