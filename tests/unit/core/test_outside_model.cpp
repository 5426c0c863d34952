// A takeover against a model of the primary outside. By seed, at any step: questions and answers are lost, the log refuses,
// time jumps, the link is cut, the follower restarts from an old dump, the primary dies. tools/mutations runs this without each
// of the rules in taking.cpp.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>
#include <optional>
#include <utility>

#include "base/rng.hpp"
#include "core/outside/taking.hpp"

namespace vswim::core::taking_model {
namespace {

using Write = Taking::Wish::Write;

enum class Kind : std::uint8_t { native, without_config, plain, module };

struct Data {
  std::string history = "first";
  std::uint64_t offset = 1'000, writes = 0;
};

struct Source {
  Kind kind = Kind::native;
  Data data{};
  bool alive = true, closed = false, has_slots = true;
  bool heir = false;  // a replica there has taken its place
  std::string replicas_to_write = "0";
  Instant paused_until = Instant::long_ago();

  bool listens() const { return alive && !closed; }
  bool reads() const { return listens() && has_slots; }
  bool barred(Instant now) const { return !has_slots || paused_until > now + seconds(3); }
  bool writes(Instant now) const { return reads() && replicas_to_write == "0" && now >= paused_until; }

  // With all of its data, under another name.
  void restart() {
    *this = {kind, {"second", 0, data.writes}, true, false, kind != Kind::module || has_slots};
  }

  Reply cluster(const std::vector<std::string>& words) {
    if (kind == Kind::plain) return Reply::error("ERR This instance has cluster support disabled");
    if (words[1] == "NODES")
      return Reply::bulk(std::string("a b:1@1 myself,master - 0 0 1 connected") + (has_slots ? " 0-1" : ""));
    if (words.back() == "0") return Reply::error("ERR 1 is greater than 0");
    return std::exchange(has_slots, false) ? Reply::ok() : Reply::error("ERR unassigned");
  }

  Reply config(const std::vector<std::string>& words) {
    if (kind == Kind::without_config) return Reply::error("NOPERM no");
    if (words.back() == "-1") return Reply::error("ERR out of range");
    if (words[2] == "port") closed = true;
    if (words[2].starts_with("min-replicas")) replicas_to_write = words.back();
    return Reply::ok();
  }

  Reply run(Instant now, const std::vector<std::string>& words) {
    if (words[0] == "CLUSTER") return cluster(words);
    if (words[0] == "CONFIG") return config(words);
    if (words[0] == "INFO")
      return Reply::bulk("role:master\nmaster_replid:" + data.history + "\nmaster_repl_offset:" +
                         std::to_string(data.offset) + (kind == Kind::module ? "\nswim_role:primary" : ""));
    if (words.back() == "WRITE")
      paused_until = std::max(paused_until, now + milliseconds(std::stol(words[2])));
    if (words.back() == "UNPAUSE") paused_until = now;
    return Reply::ok();
  }

  OutsideAnswer answer(Instant now, const OutsideCommands& commands) {
    if (!listens()) return {0, {}, "Connection refused", true};
    OutsideAnswer answer;
    for (const auto& words : commands) answer.replies.push_back(run(now, words));
    return answer;
  }
};

class World {
 public:
  explicit World(std::uint64_t seed) : rng_(seed), source_{static_cast<Kind>(seed % 4)} {}

  bool serves() const { return owns_ && ((record_ && record_->taken) || taking_.has_closed()); }

  // What was broken; empty: nothing.
  std::string_view play() {
    constexpr std::uint64_t stormy_max = 40, calm = 70;
    const auto stormy = rng_.below(stormy_max);
    for (std::uint64_t tick = 0; tick < stormy + calm; ++tick) {
      storm_ = tick < stormy;
      now_ = now_ + milliseconds(fault(6) ? 3'500 : storm_ ? 1 : 200);
      users();
      faults();
      traffic();
      follower();
      if (const auto broken = check(); !broken.empty()) return broken;
    }
    const bool served = serves() || source_.heir || source_.writes(now_);
    return served && taking_.idle() && (!record_ || record_->taken) ? "" : "it ends on no side";
  }

 private:
  bool percent(std::uint64_t chance) { return rng_.below(100) < chance; }
  bool fault(std::uint64_t chance) { return storm_ && percent(chance); }
  void go(Taking::Step to, bool force) { taking_.go(to, {false, {"b", 1}, SlotSet(3)}, force); }

  // As the manual tells them: a dead primary is started again or given up while it is waited for.
  void users() {
    if (owns_ || forced_ || source_.heir) return;
    if (fault(70)) go(static_cast<Taking::Step>(1 + rng_.below(3)), false);
    if (fault(1)) taking_.stop();
    if (source_.alive || answer_) return;
    const bool waited_for = write_ == Write::nothing && (taking_.idle() || !taking_.trouble().empty());
    if (waited_for && percent(20)) {
      forced_ = true;
    } else if ((waited_for || (!missed_ && !source_.barred(now_))) && percent(30)) {
      source_.restart();
    }
  }

  void faults() {
    if (fault(15) || !storm_) cut_ = storm_ && !cut_;
    if (fault(4) && !std::exchange(died_, true)) {
      source_.alive = false;
      source_.heir = source_.kind == Kind::module && source_.has_slots;
    }
    if (!fault(4)) return;
    if (percent(50)) source_.answer(now_, asked_);
    if (percent(50)) commit();
    // Who dies as a primary without a replica loses what it has not saved, in any cluster.
    if (!serves()) data_ = {};
    crashed_ = true;
    taking_ = {};
    asked_.clear();
    answer_.reset();
    write_ = Write::nothing;
  }

  void traffic() {
    linked_ = source_.listens() && !cut_ && !taking_.has_all() && !serves();
    if (linked_ && !fault(30)) data_ = source_.data;
    if (source_.writes(now_)) {
      ++source_.data.offset;
      ++source_.data.writes;
    }
  }

  void commit() {
    if (write_ == Write::nothing) return;
    record_ = write_ == Write::erase ? std::nullopt : std::optional(taking_.what());
    owns_ = owns_ || write_ == Write::slots;
  }

  // One thing a tick, so that a fault can come between any two.
  void follower() {
    if (!asked_.empty()) {
      const OutsideAnswer lost{0, {}, "no answer in time", false};
      auto answer = fault(15) ? lost : source_.answer(now_, asked_);
      missed_ = missed_ || answer.refused;
      if (fault(15)) {
        answer.replies.resize(rng_.below(answer.replies.size()));
        answer.error = lost.error;
      }
      answer_ = std::move(answer);
      return asked_.clear();
    }
    if (answer_) taking_.on_answer(now_, *answer_);
    answer_.reset();
    if (write_ != Write::nothing) {
      const bool done = !fault(10);
      if (done || percent(50)) commit();
      taking_.on_written(done);
    }
    if (forced_ && !owns_) go(Taking::Step::taken, true);
    auto wish = taking_.step({now_, data_.offset, data_.history, linked_, record_ ? &*record_ : nullptr,
                              serves(), owns_, source_.heir && !storm_});
    asked_ = std::move(wish.ask);
    write_ = wish.write;
    told_ = told_ || taking_.may_lack_writes();
  }

  std::string_view check() const {
    if (told_ && !forced_ && !crashed_) return "writes are given up without need";
    if (!serves()) return "";
    if (source_.reads() || source_.heir) return "two owners";
    return data_.writes == source_.data.writes || told_ ? "" : "an acknowledged write is lost";
  }

  Rng rng_;
  Source source_;
  Instant now_{seconds(100).ns};
  Taking taking_;
  Data data_;
  std::optional<OutsideRecord> record_;
  OutsideCommands asked_;
  std::optional<OutsideAnswer> answer_;
  Write write_ = Write::nothing;
  bool owns_ = false, linked_ = true, cut_ = false, storm_ = true;
  bool died_ = false, missed_ = false, crashed_ = false, forced_ = false, told_ = false;
};

}  // namespace

TEST_CASE("whatever fails in a takeover, it ends with one owner, who has every write or says that not") {
  constexpr std::uint64_t seeds = 20'000;
  std::uint64_t here = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    World world(seed);
    if (const auto broken = world.play(); !broken.empty()) FAIL("seed " << seed << ": " << broken);
    here += world.serves() ? 1U : 0U;
  }
  CHECK(here > seeds / 10);
  CHECK(here < seeds - seeds / 10);
}

}  // namespace vswim::core::taking_model
