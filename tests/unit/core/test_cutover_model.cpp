// One shard's cutover against a model of the source primary. By seed, at any step: questions and answers are lost, the log refuses,
// time jumps, the link is cut, the follower restarts from an old dump, the primary dies. tools/mutations runs this without each
// of the rules in shard_cutover.cpp.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>
#include <optional>
#include <set>
#include <utility>

#include "base/rng.hpp"
#include "core/cutover/shard_cutover.hpp"

namespace vswim::core::cutover::model {
namespace {

using Write = ShardCutover::Write;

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
  std::set<int> named_clients{};
  std::string host = "b", former_history{};
  bool has_old_primary = false;  // The server that it has replaced runs again, as its replica.
  bool is_follower = false;      // It has swim.follow, and has restarted without slots.

  bool listens() const { return alive && !closed; }
  bool reads() const { return listens() && has_slots; }
  bool barred(Instant now) const { return !has_slots || paused_until > now + seconds(3); }
  bool writes(Instant now) const { return reads() && replicas_to_write == "0" && now >= paused_until; }

  // With all of its data, under another name.
  void restart() {
    *this = {kind, {"second", 0, data.writes}, true, false, kind != Kind::module || has_slots};
  }

  // The replica of a primary with the module takes over after the slots have been deleted.
  void fail_over_without_slots() {
    *this = {.kind = kind,
             .data = {"successor", data.offset, data.writes},
             .has_slots = false,
             .host = "c",
             .former_history = data.history};
  }

  // It still has the slots of its shard from gossip.
  ServerResponse answer_of_old_primary(const ServerCommands& commands) const {
    if (!has_old_primary) return {0, {}, "Connection refused", true};
    ServerResponse answer;
    for (const auto& words : commands) {
      answer.replies.push_back(
          Reply::bulk(words[0] == "INFO"
                          ? "role:slave\nswim_role:replica"
                          : "a b:1@1 myself,slave r 0 0 1 connected\nr c:1@1 master - 0 0 1 connected 0-1"));
    }
    return answer;
  }

  Reply cluster(const std::vector<std::string>& words) {
    if (kind == Kind::plain) return Reply::error("ERR This instance has cluster support disabled");
    if (words[1] == "NODES" && host == "c")
      return Reply::bulk("a b:1@1 slave r 0 0 1 connected\nr c:1@1 myself,master - 0 0 1 connected");
    if (words[1] == "NODES")
      return Reply::bulk(
          std::string("r c:1@1 slave a 0 0 1 connected\na b:1@1 myself,master - 0 0 1 connected") +
          (has_slots ? " 0-1" : ""));
    if (words[1] == "INFO") return Reply::bulk(is_follower ? "swim_gave_up_slots:1" : "");
    if (words[1] == "GETSLOTMIGRATIONS") return Reply{Reply::Array{}};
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

  Reply client_list() const {
    std::string text;
    for (const int client : named_clients)
      text += "id=" + std::to_string(client) + " name=swim-takeover idle=0 db=0\n";
    return Reply::bulk(text);
  }

  Reply run(Instant now, const std::vector<std::string>& words, int client) {
    if (words[0] == "CLUSTER") return cluster(words);
    if (words[0] == "CONFIG") return config(words);
    if (words[0] == "INFO" && is_follower) return Reply::bulk("role:slave\nswim_role:none");
    if (words[0] == "INFO")
      return Reply::bulk("role:master\nmaster_replid:" + data.history + "\nmaster_replid2:" + former_history +
                         "\nmaster_repl_offset:" + std::to_string(data.offset) +
                         (kind == Kind::module ? "\nswim_role:primary" : ""));
    if (words.back() == "WRITE")
      paused_until = std::max(paused_until, now + milliseconds(std::stol(words[2])));
    if (words.back() == "UNPAUSE") paused_until = now;
    if (words.back() == "swim-takeover") named_clients.insert(client);
    if (words.back().empty() || words[0] == "QUIT") named_clients.erase(client);
    return words[0] == "CLIENT" && words[1] == "LIST" ? client_list() : Reply::ok();
  }

  ServerResponse answer(Instant now, const ServerAddress& to, const ServerCommands& commands, int client) {
    if (to.host == "b" && host != "b") return answer_of_old_primary(commands);
    if (!listens() || to.host != host) return {0, {}, "Connection refused", true};
    ServerResponse answer;
    for (const auto& words : commands) answer.replies.push_back(run(now, words, client));
    return answer;
  }
};

class World {
 public:
  World(std::uint64_t seed, Source& source, int client = 0) : rng_(seed), source_(source), client_(client) {}

  bool serves() const {
    return owns_ && ((record_ && record_->is_complete) || cutover_.record().is_complete);
  }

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
    return served && cutover_.is_idle() && (!record_ || record_->is_complete) ? "" : "it ends on no side";
  }

  // One step without faults, beside another standby of the same source. Each runs at its own pace, and may try again.
  std::string_view race(Instant now) {
    storm_ = false;
    now_ = now;
    if (!owns_ && percent(10)) cutover_.advance_to(Stage::complete, shard());
    traffic();
    if (percent(60)) follower();
    return check();
  }

 private:
  bool percent(std::uint64_t chance) { return rng_.below(100) < chance; }
  bool fault(std::uint64_t chance) { return storm_ && percent(chance); }
  static FollowedShard shard() { return {{"b", 1}, SlotSet(3)}; }

  // As the manual tells them: a dead primary is started again or given up while it is waited for.
  void users() {
    if (owns_ || forced_ || source_.heir) return;
    if (fault(70)) cutover_.advance_to(static_cast<Stage>(1 + rng_.below(3)), shard());
    if (fault(1)) cutover_.abort();
    const bool waited_for = write_ == Write::nothing && (cutover_.is_idle() || !cutover_.error().empty());
    if (source_.host != "b" && waited_for && percent(30)) source_.has_old_primary = true;
    if (source_.is_follower && waited_for && !cutover_.has_final_copy() && percent(50)) forced_ = true;
    if (source_.alive || answer_) return;
    if (waited_for && percent(20)) {
      forced_ = true;
    } else if ((waited_for || (!missed_ && !source_.barred(now_))) && percent(30)) {
      source_.restart();
      source_.is_follower = !source_.has_slots && percent(50);
    }
  }

  void faults() {
    if (fault(15) || !storm_) cut_ = storm_ && !cut_;
    if (fault(4) && !std::exchange(died_, true)) {
      source_.alive = false;
      source_.heir = source_.kind == Kind::module && source_.has_slots;
      if (source_.kind == Kind::module && !source_.has_slots && percent(50))
        source_.fail_over_without_slots();
    }
    if (!fault(4)) return;
    if (percent(50)) source_.answer(now_, asked_server_, asked_, client_);
    if (percent(50)) commit();
    // Who dies as a primary without a replica loses what it has not saved, in any cluster.
    if (!serves()) data_ = {};
    crashed_ = true;
    cutover_ = {};
    asked_.clear();
    answer_.reset();
    write_ = Write::nothing;
  }

  void traffic() {
    const bool knows_primary = (record_ ? record_->source : shard()).primary.host == source_.host;
    linked_ = knows_primary && !source_.is_follower && source_.listens() && !cut_ &&
              !cutover_.has_final_copy() && !serves();
    if (linked_ && !fault(30)) data_ = source_.data;
    if (source_.writes(now_)) {
      source_.data.offset += std::string_view("*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n").size();
      ++source_.data.writes;
    }
  }

  void commit() {
    if (write_ == Write::nothing) return;
    record_ = write_ == Write::erase_record ? std::nullopt : std::optional(cutover_.record());
    owns_ = owns_ || write_ == Write::record_and_slots;
  }

  // One thing a tick, so that a fault can come between any two.
  void follower() {
    if (!asked_.empty()) {
      const ServerResponse lost{0, {}, "no answer in time", false};
      auto answer = fault(15) ? lost : source_.answer(now_, asked_server_, asked_, client_);
      missed_ = missed_ || answer.refused;
      if (fault(15)) {
        answer.replies.resize(rng_.below(answer.replies.size()));
        answer.error = lost.error;
      }
      answer_ = std::move(answer);
      return asked_.clear();
    }
    if (answer_) cutover_.on_response(*answer_);
    answer_.reset();
    if (write_ != Write::nothing) {
      const bool done = !fault(10);
      if (done || percent(50)) commit();
      cutover_.on_written(done);
    }
    if (forced_ && !owns_) cutover_.force(shard(), shard().slots);
    auto out = cutover_.step({now_, source::stream_position(data_.history, data_.offset), linked_,
                              record_ ? &*record_ : nullptr, owns_, serves(), source_.heir && !storm_});
    asked_ = std::move(out.request);
    asked_server_ = out.server;
    write_ = out.write;
    told_ = told_ || cutover_.may_lack_writes();
  }

  std::string_view check() const {
    if (told_ && !forced_ && !crashed_) return "writes are given up without need";
    if (!serves()) return "";
    if (source_.reads() || source_.heir) return "two owners";
    return data_.writes == source_.data.writes || told_ ? "" : "an acknowledged write is lost";
  }

  Rng rng_;
  Source& source_;
  int client_;
  Instant now_{seconds(100).ns};
  ShardCutover cutover_;
  Data data_;
  std::optional<CutoverRecord> record_;
  ServerCommands asked_;
  ServerAddress asked_server_;
  std::optional<ServerResponse> answer_;
  Write write_ = Write::nothing;
  bool owns_ = false, linked_ = true, cut_ = false, storm_ = true;
  bool died_ = false, missed_ = false, crashed_ = false, forced_ = false, told_ = false;
};

}  // namespace

TEST_CASE("whatever fails in a takeover, it ends with one owner, who has every write or says that not") {
  constexpr std::uint64_t seeds = 20'000;
  std::uint64_t here = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    Source source{static_cast<Kind>(seed % 4)};
    World world(seed, source);
    if (const auto broken = world.play(); !broken.empty()) FAIL("seed " << seed << ": " << broken);
    here += world.serves() ? 1U : 0U;
  }
  CHECK(here > seeds / 10);
  CHECK(here < seeds - seeds / 10);
}

TEST_CASE("of two standbys that take over at the same time, only one serves") {
  constexpr std::uint64_t seeds = 1'000;
  std::uint64_t decided = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    Source source{static_cast<Kind>(seed % 4)};
    World one(seed, source, 1), other(seeds + seed, source, 2);
    for (int tick = 0; tick < 200; ++tick) {
      for (World* world : {&one, &other}) {
        const auto broken = world->race(Instant{seconds(100).ns} + milliseconds(tick));
        if (!broken.empty()) FAIL("seed " << seed << ": " << broken);
      }
    }
    if (one.serves() && other.serves()) FAIL("seed " << seed << ": two owners");
    decided += one.serves() || other.serves() ? 1U : 0U;
  }
  CHECK(decided > seeds / 2);
}

}  // namespace vswim::core::cutover::model
