#include <catch2/catch_test_macros.hpp>

#include "shard_log/punctuality.hpp"

using namespace vswim;
using shard_log::Punctuality;

TEST_CASE("a delay counts at once, and for one to two times as long as is remembered") {
  const auto remembered = seconds(10), usual = milliseconds(1), stall = milliseconds(90);
  for (const auto stall_at : {seconds(0), seconds(3), seconds(9), seconds(10), seconds(37)}) {
    Punctuality punctuality(remembered);
    for (Duration time; time < seconds(90); time = time + seconds(1)) {
      punctuality.note(Instant{} + time, time == stall_at ? stall : usual);
      if (time < stall_at || time >= stall_at + remembered * 2)
        CHECK(punctuality.lease_needed() == usual * 7);
      if (time >= stall_at && time <= stall_at + remembered) CHECK(punctuality.lease_needed() == stall * 7);
    }
  }
}
