#include <catch2/catch_test_macros.hpp>

#include "module/replication/link_retries.hpp"

using namespace vswim;

TEST_CASE("a replica retries its link at growing intervals for one second") {
  const Instant began = Instant{} + seconds(100);
  module::LinkRetries retries;
  CHECK_FALSE(retries.take_due(began));
  retries.start(began);
  CHECK_FALSE(retries.take_due(began));
  int attempts = 0;
  Instant last = began;
  for (; retries.deadline() != Instant::never(); ++attempts) {
    REQUIRE(attempts < 20);
    if (last < began + milliseconds(100)) CHECK(retries.deadline() <= last + milliseconds(25));
    last = retries.deadline();
    CHECK(retries.take_due(last));
  }
  CHECK(last > began + milliseconds(750));
  CHECK(last < began + seconds(1));
}
