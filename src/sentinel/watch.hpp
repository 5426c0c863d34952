// The picture of the set in time: what is said of the primary, who has to wait for the next one, the events, and a failover that a
// client wished for. Sans-IO, of the node's thread. While nothing changes it has no deadline.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/note.hpp"
#include "sentinel/picture.hpp"
#include "sentinel/words.hpp"

namespace vswim::sentinel {

constexpr Duration down_after =
    milliseconds(100);  // s_down is an error for applications: not for what heals sooner
constexpr Duration failover_limit = seconds(5);  // then a replica gives up
constexpr std::size_t events_max = 256;          // a subscriber that is further behind is disconnected

struct Event {
  std::string channel;
  std::array<std::string, 2> text;  // by Family
};

struct Output {
  std::optional<NodeId> wish;                  // this replica is to be sent a FailoverWish
  std::vector<Words> scripts;                  // the arguments of each run
  std::optional<core::ServerAddress> primary;  // It is to be remembered, for resume().
  std::vector<Note> notes;
};

class Watch {
 public:
  explicit Watch(std::string name) : name_(std::move(name)) {}

  // This was the primary before the server restarted. If it is another one now, the script runs.
  void resume(core::ServerAddress primary) { script_knows_ = std::move(primary); }
  void step(Instant now, const NodeId& self, Picture picture);
  void on_timer(Instant now);
  Instant next_deadline() const { return deadline_; }
  Output take_output() { return std::exchange(out_, {}); }
  Reply fail_over(Instant now);

  const Picture& picture() const { return picture_; }
  const NodeId& self() const { return self_; }
  Instant primary_since() const { return primary_since_; }
  bool changes(Instant now) const;  // who asks for the primary had better wait
  bool cut_off(Instant now) const;  // no primary may be named
  bool down(Instant now) const;
  bool fails_over() const { return wish_.has_value(); }  // as a client of this port asked

  std::uint64_t events_end() const { return events_end_; }  // they are numbered from 0
  const Event* event(std::uint64_t number) const;           // null: forgotten

 private:
  struct Wish {
    NodeId from, to;
    Instant since, send_at;
  };
  bool reached(Instant now, Instant when);
  void follow_wish(Instant now);
  void tell_changes(Instant now);
  void tell_switch();
  void tell_script();
  void tell_others(const std::string& kind, const std::vector<Instance>& before,
                   const std::vector<Instance>& present);
  void tell_down(bool is_down);
  template <class Text>
  void tell(std::string channel, const Text& text);

  const std::string name_;
  NodeId self_;
  Picture picture_;
  Picture told_;  // to subscribers
  bool told_down_ = false;
  std::optional<core::ServerAddress> script_knows_;  // as the primary
  Instant primary_since_{};
  Instant in_touch_at_ = Instant::long_ago();
  Instant lost_since_ = Instant::never();      // the primary, or the majority
  Instant changing_since_ = Instant::never();  // or anything else that a new primary may end
  Instant deadline_ = Instant::never();
  std::optional<Wish> wish_;
  std::deque<Event> events_;
  std::uint64_t events_end_ = 0;
  Output out_;
};

}  // namespace vswim::sentinel
