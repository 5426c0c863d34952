// The bytes of slots on their way to another shard: a stream over Core's port, whose messages may be lost,
// doubled and late. The sender keeps what is not acknowledged and sends it again; the receiver makes keys of the
// bytes in their order, and keeps those that overtook others. A key of any size passes through the same window: each
// side holds it once, and a window of others. Sans-IO; one stream is one attempt at one migration.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.hpp"
#include "core/engine.hpp"

namespace vswim::core {

constexpr std::size_t key_bytes_max = 512 * 1024 * 1024;  // of a name or a payload: a server's largest string

class StreamSender {
 public:
  static constexpr std::size_t chunk_bytes = 64 * 1024;  // of one message
  static constexpr std::uint64_t window_bytes = 4 * 1024 * 1024;
  static constexpr Duration resend_after = milliseconds(400);

  struct Chunk {
    std::uint64_t offset = 0;
    std::string bytes;
  };

  void append(const MovedKey& key);
  // Returns true if the target has received or applied more than was known.
  bool acknowledged(Instant now, std::uint64_t received, std::uint64_t applied);
  // What may leave now, chunk by chunk; nothing when the window is full or everything has been sent.
  std::optional<Chunk> next(Instant now);

  std::uint64_t end() const { return end_; }  // bytes ever appended
  std::uint64_t unsent() const { return end_ - sent_; }
  std::uint64_t applied() const { return applied_; }
  std::uint64_t unapplied() const { return end_ - applied_; }
  bool wants_more() const { return end_ - base_ < window_bytes; }
  Instant resend_at() const { return sent_ > base_ ? progress_at_ + resend_after : Instant::never(); }

 private:
  void append(std::string_view bytes);

  // Cut at multiples of chunk_bytes; what was acknowledged as a whole is gone.
  std::deque<std::string> chunks_;
  std::uint64_t base_ = 0;                 // acknowledged
  std::uint64_t sent_ = 0, furthest_ = 0;  // what is next to be sent, and the end of what ever was
  std::uint64_t end_ = 0, applied_ = 0;
  Instant progress_at_{};
};

class StreamReceiver {
 public:
  StreamReceiver();
  static constexpr std::size_t batch_bytes = 256 * 1024, batch_keys = 2'000;  // handed over at once

  // False: the bytes are no keys; the attempt has to begin anew.
  bool receive(std::uint64_t offset, std::string_view bytes);
  // The next keys; empty when none is complete.
  std::vector<MovedKey> take();
  std::uint64_t received() const { return received_; }
  std::uint64_t taken() const { return taken_; }  // bytes of the keys handed over so far
  // Whole keys wait to be taken; one that is still arriving holds nobody up.
  bool crowded() const { return whole_bytes_ > StreamSender::window_bytes; }

 private:
  static constexpr std::size_t early_max = 2 * StreamSender::window_bytes / StreamSender::chunk_bytes;

  void take_in(std::uint64_t offset, std::string_view bytes);
  bool complete();

  std::map<std::uint64_t, std::string> early_;  // by offset: there is a gap before them
  std::string arriving_;                        // the head of a key, then all of it
  std::size_t awaited_;                         // bytes of it
  std::deque<MovedKey> whole_;
  std::uint64_t whole_bytes_ = 0, received_ = 0, taken_ = 0;
  bool sound_ = true;
};

}  // namespace vswim::core
