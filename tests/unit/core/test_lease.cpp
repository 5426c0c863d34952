#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>

#include "core/core.hpp"
#include "core/routing/fence_window.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

// A provider's word and a table that was told of its lease, as Core does it.
struct Told {
  contract::LeaseWord word;
  RoutingTable table;

  contract::Heartbeat renew(std::uint64_t lease, Instant until) {
    const contract::Heartbeat heartbeat{until, lease};
    word.tell(heartbeat);
    return heartbeat;
  }
  void show(const contract::Heartbeat& heartbeat) { table.lease_until = LeaseDeadline(heartbeat, &word); }
};

}  // namespace

TEST_CASE("a window is late when the lease ended in it, renewed since or not", "[core]") {
  core::RoutingTable table;
  table.lease_until = Instant{1'000};
  FenceWindow window;
  CHECK_FALSE(window.late(table, Instant{2'000}));  // nothing ran: only the filter fences

  window.served(table);
  CHECK_FALSE(window.late(table, Instant{999}));
  CHECK(window.late(table, Instant{1'000}));

  table.lapses = 1;
  table.lease_until = Instant{5'000};
  CHECK(window.late(table, Instant{1'500}));
  window.close();
  window.served(table);
  CHECK_FALSE(window.late(table, Instant{1'500}));
}

TEST_CASE("a renewal counts as soon as the provider has it, and before Core hears of it", "[core]") {
  Told told;
  told.show(told.renew(1, Instant{1'000}));
  CHECK(Instant{1'000} >= told.table.lease_until);
  told.renew(1, Instant{2'000});
  CHECK(Instant{1'999} < told.table.lease_until);
  CHECK(Instant{2'000} >= told.table.lease_until);
}

TEST_CASE("a lease that ended is over at once, and another one begins when Core hears of it", "[core]") {
  Told told;
  told.show(told.renew(1, Instant{1'000}));
  FenceWindow window;
  window.served(told.table);
  const contract::Event end =
      GENERATE(contract::Event{contract::ClusterDown{}},
               contract::Event{contract::Reset{contract::Namespace::shard, 2, {}, {}}});
  told.word.tell(end);
  CHECK(window.late(told.table, Instant{500}));

  const auto next = told.renew(2, Instant{5'000});
  CHECK(Instant{1} >= told.table.lease_until);
  CHECK(window.late(told.table, Instant{500}));
  told.show(next);
  CHECK(Instant{4'999} < told.table.lease_until);
}

TEST_CASE("a global reset leaves the lease alone", "[core]") {
  Told told;
  told.show(told.renew(1, Instant{1'000}));
  told.word.tell(contract::Reset{contract::Namespace::global, 1, {}, {}});
  CHECK(Instant{999} < told.table.lease_until);
}

TEST_CASE("a last renewal that has run out when Core hears of it is no second lapse", "[core]") {
  const Instant start = Instant{} + seconds(100);
  const SlotKeyCounts counts;
  Core core(Settings{}, counts, start, Rng(1));
  core.on_event(start, contract::Heartbeat{start + seconds(1), 1});
  core.on_event(start + seconds(2), contract::Heartbeat{start + milliseconds(1'001), 1});
  core.on_event(start + seconds(2), contract::ClusterDown{});
  core.take_output();
  CHECK(core.routing().lapses == 1);
}
