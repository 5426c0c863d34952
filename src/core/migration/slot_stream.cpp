#include "core/migration/slot_stream.hpp"

#include <algorithm>
#include <cstring>

namespace vswim::core {

namespace {

// key length (4), payload length (4, `gone` for a deletion), expiry (8), key, payload; little-endian.
constexpr std::size_t head_bytes = 16;
constexpr std::uint32_t gone = 0xffff'ffff;

void put(std::string& out, std::uint64_t number, int bytes) {
  for (int i = 0; i < bytes; ++i) out.push_back(static_cast<char>(number >> (8 * i)));
}

std::uint64_t get(std::string_view bytes, std::size_t at, int count) {
  std::uint64_t number = 0;
  for (int i = 0; i < count; ++i) {
    number |= std::uint64_t{static_cast<unsigned char>(bytes[at + static_cast<std::size_t>(i)])} << (8 * i);
  }
  return number;
}

std::size_t bytes_of(const MovedKey& key) {
  return head_bytes + key.name.size() + (key.payload ? key.payload->size() : 0);
}

}  // namespace

void StreamSender::append(const MovedKey& key) {
  std::string head;
  put(head, key.name.size(), 4);
  put(head, key.payload ? key.payload->size() : gone, 4);
  put(head, static_cast<std::uint64_t>(key.expires_at_ms), 8);
  append(head);
  append(key.name);
  if (key.payload) append(*key.payload);
}

void StreamSender::append(std::string_view bytes) {
  while (!bytes.empty()) {
    const auto inside = end_ % chunk_bytes;
    if (inside == 0) chunks_.emplace_back();
    const auto part = bytes.substr(0, chunk_bytes - inside);
    chunks_.back() += part;
    end_ += part.size();
    bytes.remove_prefix(part.size());
  }
}

bool StreamSender::acknowledged(Instant now, std::uint64_t received, std::uint64_t applied) {
  if (received > furthest_ || applied > received) return false;  // of nobody's attempt
  const bool has_applied_more = applied > applied_;
  applied_ = std::max(applied_, applied);
  if (received <= base_) return has_applied_more;
  for (auto whole = received / chunk_bytes - base_ / chunk_bytes; whole > 0; --whole) chunks_.pop_front();
  base_ = received;
  sent_ = std::max(sent_, base_);  // what is sent once more may have arrived the first time
  progress_at_ = now;
  return true;
}

std::optional<StreamSender::Chunk> StreamSender::next(Instant now) {
  if (sent_ == base_) progress_at_ = now;
  if (now >= progress_at_ + resend_after && sent_ > base_) {
    sent_ = base_;
    progress_at_ = now;
  }
  if (sent_ == end_ || sent_ - base_ >= window_bytes) return std::nullopt;
  const auto& held = chunks_[sent_ / chunk_bytes - base_ / chunk_bytes];
  Chunk chunk{sent_, held.substr(sent_ % chunk_bytes)};
  sent_ += chunk.bytes.size();
  furthest_ = std::max(furthest_, sent_);
  return chunk;
}

StreamReceiver::StreamReceiver() : awaited_(head_bytes) {}

bool StreamReceiver::receive(std::uint64_t offset, std::string_view bytes) {
  if (offset > received_) {
    if (early_.size() < early_max && bytes.size() <= StreamSender::chunk_bytes)
      early_.try_emplace(offset, bytes);
    return sound_;
  }
  take_in(offset, bytes);
  while (!early_.empty() && early_.begin()->first <= received_) {
    const auto next = early_.extract(early_.begin());
    take_in(next.key(), next.mapped());
  }
  return sound_;
}

void StreamReceiver::take_in(std::uint64_t offset, std::string_view bytes) {
  if (offset + bytes.size() <= received_) return;  // known already
  bytes.remove_prefix(received_ - offset);
  received_ += bytes.size();
  while (sound_ && !bytes.empty()) {
    const auto part = bytes.substr(0, awaited_ - arriving_.size());
    arriving_ += part;
    bytes.remove_prefix(part.size());
    if (arriving_.size() == awaited_) sound_ = complete();
  }
}

// What was awaited has arrived: a head tells how much more to await. False: these are no keys.
bool StreamReceiver::complete() {
  const auto name = static_cast<std::size_t>(get(arriving_, 0, 4));
  const auto payload = static_cast<std::uint32_t>(get(arriving_, 4, 4));
  const std::size_t value = payload == gone ? 0 : payload;
  if (name > key_bytes_max || value > key_bytes_max) return false;
  awaited_ = head_bytes + name + value;
  if (arriving_.size() < awaited_) return true;
  MovedKey key;
  key.name = arriving_.substr(head_bytes, name);
  key.expires_at_ms = static_cast<std::int64_t>(get(arriving_, 8, 8));
  if (payload != gone) key.payload = std::move(arriving_.erase(0, head_bytes + name));
  whole_bytes_ += awaited_;
  whole_.push_back(std::move(key));
  arriving_.clear();
  awaited_ = head_bytes;
  return true;
}

std::vector<MovedKey> StreamReceiver::take() {
  std::vector<MovedKey> keys;
  std::size_t bytes = 0;
  while (sound_ && !whole_.empty() && bytes < batch_bytes && keys.size() < batch_keys) {
    bytes += bytes_of(whole_.front());
    keys.push_back(std::move(whole_.front()));
    whole_.pop_front();
  }
  whole_bytes_ -= bytes;
  taken_ += bytes;
  return keys;
}

}  // namespace vswim::core
