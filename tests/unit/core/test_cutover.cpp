// How one shard's slots come here from a primary of the source cluster.
#include <catch2/catch_test_macros.hpp>

#include "core/cutover/shard_cutover.hpp"
#include "source_texts.hpp"

namespace vswim::core::cutover::one_shard {
namespace {

using Write = ShardCutover::Write;

const std::string id_a(40, 'a'), id_b(40, 'b');

using source_texts::line;
using source_texts::slots;

// A primary of the other cluster, as far as a takeover asks it.
struct Primary {
  SlotSet has = slots(0, 99);
  std::uint64_t offset = 500;
  bool paused = false, dead = false, open = false, migrates = false, forbids = false, plain = false;
  bool runs_module = false;
  std::string beside;  // another line of its CLUSTER NODES
  std::vector<std::string> heard;

  ServerResponse answer(const std::vector<std::vector<std::string>>& commands) {
    if (dead) return {0, {}, "Connection refused", true};
    ServerResponse answer;
    for (const auto& command : commands) {
      heard.push_back(command[0] + " " + (command.size() > 1 ? command[1] : ""));
      const auto& said = heard.back();
      if (said == "CLIENT PAUSE") paused = true;
      if (said == "CLIENT UNPAUSE") paused = false;
      const bool tries = command.back() == "0";
      if (said == "CLUSTER DELSLOTSRANGE" && !tries) has.reset();
      if (plain && said == "CONFIG SET" && command[2] == "min-replicas-max-lag") has.reset();
      if (plain && command[0] == "CLUSTER") {
        answer.replies.push_back(Reply::error("ERR This instance has cluster support disabled"));
      } else if (said == "CLUSTER NODES") {
        answer.replies.push_back(Reply::bulk(
            line(id_a, 1, "myself,master", " " + slots_text(has, 9) + (open ? " [3->-b]" : "")) + beside));
      } else if (said == "INFO replication") {
        answer.replies.push_back(
            Reply::bulk("role:master\r\nmaster_replid:h\r\nmaster_repl_offset:" + std::to_string(offset) +
                        "\r\n" + (runs_module ? "swim_role:primary\r\n" : "")));
      } else if (said == "CLUSTER GETSLOTMIGRATIONS" && migrates) {
        answer.replies.push_back(
            Reply{Reply::Array{Reply{Reply::Array{Reply::bulk("state"), Reply::bulk("replicating")}}}});
      } else if (tries) {
        answer.replies.push_back(Reply::error(forbids ? "NOPERM no" : "ERR 1 is greater than 0"));
      } else {
        answer.replies.push_back(Reply::ok());
      }
    }
    return answer;
  }
};

// Its follower here, with a log that takes everything.
struct Follower {
  ShardCutover cutover;
  Primary primary;
  Instant now{seconds(100).ns};
  std::uint64_t offset = 500;
  std::string history = "h";
  bool linked = true, serves = false, log_answers = true;
  std::optional<CutoverRecord> record;
  SlotSet owned;
  int pauses = 0;

  void run(int steps = 40) {
    for (int i = 0; i < steps; ++i) {
      now = now + milliseconds(1);
      const auto out = cutover.step({now, source::stream_position(history, offset), linked,
                                     record ? &*record : nullptr, owned.any(), serves});
      pauses += out.has_paused ? 1 : 0;
      if (out.write != Write::nothing) {
        if (log_answers && out.write == Write::record) record = cutover.record();
        if (log_answers && out.write == Write::erase_record) record.reset();
        if (log_answers && out.write == Write::record_and_slots) {
          owned = cutover.record().source.slots;
          record = cutover.record();
        }
        serves = record && record->is_complete;
        cutover.on_written(log_answers);
      }
      if (!out.request.empty()) cutover.on_response(primary.answer(out.request));
    }
  }
  void go(Stage to, bool force = false) {
    const FollowedShard shard{{"10.0.0.1", 1}, slots(0, 99)};
    force ? cutover.force(shard, shard.slots) : cutover.advance_to(to, shard);
    run();
  }
  void restart_with_slots_listed_elsewhere() {
    primary.has.reset();
    primary.beside = line(id_b, 2, "master", " 0-99");
    cutover = {};
  }
  bool nobody_or_one() const { return (owned & primary.has).none(); }
};

}  // namespace

TEST_CASE("a takeover goes as far as it is told, and no slot has two owners") {
  Follower f;
  f.go(Stage::prepared);
  CHECK(f.cutover.reached() == Stage::prepared);
  CHECK(f.record);
  CHECK_FALSE(f.primary.paused);
  f.offset = 400;
  f.go(Stage::paused);
  CHECK(f.cutover.reached() == Stage::prepared);  // not all of it is here
  f.offset = 500;
  f.run();
  CHECK(f.cutover.reached() == Stage::paused);
  CHECK(f.primary.has.any());
  f.go(Stage::complete);
  CHECK(f.owned == slots(0, 99));
  CHECK(f.nobody_or_one());
  CHECK(f.record->is_complete);
  CHECK(f.cutover.is_idle());
  CHECK(f.primary.heard.back() == "QUIT ");
}

TEST_CASE("what cannot go on is taken back") {
  Follower f;
  SECTION("nobody says go") {
    f.go(Stage::paused);
    f.run(2'000);
  }
  SECTION("whoever keeps them in step says stop") {
    f.go(Stage::paused);
    f.cutover.abort();
    f.run();
  }
  SECTION("the follower does not catch up") {
    f.offset = 1;
    f.go(Stage::paused);
    f.run(2'000);
  }
  SECTION("its data is of another history") {
    f.history = "other";
    f.go(Stage::paused);
    f.run(2'000);
  }
  SECTION("slots may not be deleted there") {
    f.primary.forbids = true;
    f.go(Stage::paused);
  }
  SECTION("an atomic migration is under way there") {
    f.primary.migrates = true;
    f.go(Stage::paused);
  }
  SECTION("a slot is being moved there") {
    f.primary.open = true;
    f.go(Stage::paused);
  }
  CHECK(f.cutover.is_idle());
  CHECK_FALSE(f.record);
  CHECK_FALSE(f.primary.paused);
  CHECK(f.primary.has == slots(0, 99));
  CHECK(f.owned.none());
}

TEST_CASE("a forced takeover does not wait for a migration, which may never end") {
  Follower f;
  SECTION("an atomic one") { f.primary.migrates = true; }
  SECTION("one that moves key by key") { f.primary.open = true; }
  f.go(Stage::complete, true);
  CHECK(f.owned == slots(0, 99));
  CHECK(f.cutover.may_lack_writes());
}

TEST_CASE("a forced takeover takes the slots that the source primary has now") {
  Follower f;
  f.primary.has = slots(0, 49);
  f.primary.beside = line(id_b, 2, "master", " 50-99");
  f.go(Stage::complete, true);
  CHECK(f.owned == slots(0, 49));
  CHECK(f.nobody_or_one());
  CHECK_FALSE(f.cutover.may_lack_writes());
}

TEST_CASE("whoever finds a takeover in the log ends it on one side") {
  Follower f;
  f.go(Stage::paused);
  SECTION("the slots were deleted") {
    f.primary.has.reset();
    f.primary.offset = 520;
    f.cutover = {};
    f.run();
    CHECK(f.pauses == 1);   // The pause is not reported again.
    CHECK(f.owned.none());  // until all is here
    f.offset = 520;
    f.run();
    CHECK(f.owned == slots(0, 99));
  }
  SECTION("they were not") {
    f.cutover = {};
    f.run(1'000);
    CHECK(f.owned.none());
    CHECK_FALSE(f.record);
    CHECK_FALSE(f.primary.paused);
  }
  SECTION("they were moved to another primary there") {
    f.restart_with_slots_listed_elsewhere();
    f.run(1'000);
    CHECK(f.owned.none());
    CHECK_FALSE(f.record);
  }
  SECTION("nobody knows, and it waits until a user does") {
    f.primary.dead = true;
    f.cutover = {};
    f.run(1'000);
    CHECK(f.owned.none());
    CHECK_FALSE(f.cutover.error().empty());
    f.go(Stage::complete, true);
    f.run(1'000);
    CHECK(f.owned == slots(0, 99));
  }
}

TEST_CASE("a cutover outlasts the claim of a shard that had its slots earlier") {
  Follower follower;
  follower.primary.runs_module = true;
  follower.go(Stage::paused);
  follower.restart_with_slots_listed_elsewhere();
  follower.run(11'000);
  CHECK(follower.owned.none());
  REQUIRE(follower.record);
  SECTION("the claim is withdrawn") {
    follower.primary.beside.clear();
    follower.run(1'000);
    CHECK(follower.owned == slots(0, 99));
    CHECK_FALSE(follower.cutover.may_lack_writes());
  }
  SECTION("the slots have really moved there") {
    follower.run(20'000);
    CHECK(follower.owned.none());
    CHECK_FALSE(follower.record);
  }
}

TEST_CASE("a primary that dies while its writes are paused has nothing that is not here") {
  Follower f;
  f.go(Stage::paused);
  f.primary.dead = true;
  f.go(Stage::complete);
  CHECK(f.owned == slots(0, 99));
  CHECK_FALSE(f.cutover.may_lack_writes());
}

TEST_CASE("one that dies before needs a user's word") {
  Follower f;
  f.go(Stage::prepared);
  f.primary.dead = true;
  SECTION("without it nothing changes") {
    f.go(Stage::complete);
    f.run(1'000);
    CHECK(f.owned.none());
  }
  SECTION("with it the rest may be missing") {
    f.go(Stage::complete, true);
    CHECK(f.owned == slots(0, 99));
    CHECK(f.cutover.may_lack_writes());
  }
}

TEST_CASE("a primary without a cluster writes nothing any more, and that is found again") {
  Follower f;
  f.primary.plain = true;
  f.go(Stage::paused);
  CHECK(f.primary.has.any());
  f.cutover = {};  // another life finds that nothing has happened
  f.run();
  CHECK_FALSE(f.record);
  f.go(Stage::complete);
  CHECK(f.owned == slots(0, 99));
  CHECK(f.nobody_or_one());
  Follower late;
  late.primary.plain = true;
  late.owned = slots(0, 99);
  late.record = CutoverRecord{{{"10.0.0.1", 1}, slots(0, 99)}};
  late.run();
  CHECK((late.serves && late.nobody_or_one()));
}

}  // namespace vswim::core::cutover::one_shard
