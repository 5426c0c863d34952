// One shard's slots on their way here from a primary of the other cluster, as its follower goes it: a machine without I/O.
//
//   noted   this shard's log says what is about to come, and from where
//   held    writes are paused there, and everything that was acknowledged is here
//   taken   writes are barred there for good, this has reached its offset once more, the log has the slots, and that server
//           has lost them and is closed
//
// Up to the bar everything can be taken back, and the pause runs out by itself. Behind it nobody can write there, so that
// going on is safe whoever dies: what the log says is found again by the next life, or by who is named primary then.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.hpp"
#include "core/outside/questions.hpp"
#include "core/outside/record.hpp"

namespace vswim::core {

// Of a server whose `slots` are here; none: it has lost them already, or is `plain`. Its clients are to look for another one at
// once, and nothing may be added to its history, which it brings along when it is started again as a replica.
OutsideCommands closing(const SlotSet& slots, bool plain);

class Taking {
 public:
  enum class Step : std::uint8_t { none, noted, held, taken };

  struct Sight {  // what there is now
    Instant now;
    std::uint64_t offset = 0;               // of the data set here,
    std::string_view history{};             // in this history,
    bool linked = false;                    // and it gets what is new
    const OutsideRecord* record = nullptr;  // the log's
    bool serves = false;                    // this node is primary
    bool owns = false;                      // the log has the slots
    bool replaced = false;                  // another primary there has them
  };
  struct Wish {  // what is to be done next
    enum class Write : std::uint8_t { nothing, record, slots, erase };
    Write write = Write::nothing;  // record and slots: with what()
    OutsideCommands ask{};         // of the primary outside
    bool offset = false;           // a fresh one is wanted
    Instant next = Instant::never();
  };

  // As far as that. `what` counts at the beginning only. `force`: without a primary that does not answer.
  void go(Step to, const OutsideRecord& what, bool force);
  void stop() { stops_ = true; }  // as long as it can be taken back

  Wish step(const Sight& sight);
  void on_answer(Instant now, const OutsideAnswer& answer);
  void on_written(bool done);

  Step reached() const;
  bool idle() const { return phase_ == Phase::idle && goal_ == Step::none; }
  const OutsideRecord& what() const { return what_; }
  const std::string& trouble() const { return trouble_; }
  bool may_lack_writes() const { return lacks_; }
  // Nobody can write there any more, and all of it is here: this server need not wait for the log to be promoted.
  bool has_all() const { return has_all_; }
  bool was_held() const { return was_held_; }  // by this very machine
  // Nobody can read there either. Until then, or until the log says so, this server serves nothing.
  bool has_closed() const { return what_.taken; }

 private:
  enum class Phase : std::uint8_t {
    idle,
    noting,
    noted,
    holding,
    catching_up,
    held,
    barring,
    confirming,
    finding_out,  // what has happened there: nobody here knows
    asking,
    finishing,
    claiming,
    closing,
    ending,
    closed,
    recording,
    releasing,
    unpausing,
    erasing,
    forgetting
  };
  enum class Bar : std::uint8_t {  // why nobody can write there
    // One without end. Clients see no error, and its map of the slots stays whole until it is closed: libraries fail on a gap.
    pause,
    deletion,  // of its slots: in a cluster of this module, where that binds its replicas as well
    death
  };
  bool aim_at(std::string_view replication);  // false: it tells no primary's offset
  bool is_there(const Sight& sight) const;
  void begin(const OutsideRecord& what);
  void rest();
  void finish(Instant now, Bar bar);
  void finish_without(Instant now);
  void on_held(Instant now, const OutsideAnswer& answer);
  void on_barred(Instant now, const OutsideAnswer& answer);
  void on_closed(Instant now, const OutsideAnswer& answer);
  void on_silence(Instant now, const OutsideAnswer& answer);
  void on_found_out(Instant now, const OutsideAnswer& answer);
  void fail(std::string trouble, Phase next);
  bool has_all_of_the_dead(Instant now, const OutsideAnswer& answer) const;
  bool is_over(Instant now) const;

  Phase phase_ = Phase::idle;
  Step goal_ = Step::none;
  OutsideRecord what_;
  std::uint64_t target_ = 0;    // all that was acknowledged there is before that,
  std::string target_history_;  // of this; empty: whatever is here has to do
  Instant paused_at_ = Instant::long_ago(), next_{};
  Bar bar_ = Bar::pause;
  bool plain_ = false, module_ = false;   // the server there has no cluster; it runs this module
  bool owns_ = false, replaced_ = false;  // as seen last
  bool lifts_ = false;                    // a pause without end may have to be taken back
  bool was_held_ = false, force_ = false, stops_ = false, lacks_ = false, has_all_ = false;
  std::string trouble_;
};

}  // namespace vswim::core
