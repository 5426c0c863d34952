#include <catch2/catch_test_macros.hpp>
#include <filesystem>
#include <fstream>

#include "base/rng.hpp"
#include "module/replication/histories.hpp"

using namespace vswim;
using vswim::module::Histories;

TEST_CASE("a restarted node knows whose data a dump is") {
  Rng rng(1);
  const auto first = rng.id<ShardId>(), second = rng.id<ShardId>();
  const auto folder = std::filesystem::temp_directory_path() / ("histories." + rng.id<NodeId>().hex());
  std::filesystem::create_directory(folder);
  const auto path = (folder / "known").string();
  {
    Histories histories;
    histories.open(path);
    CHECK(histories.empty());
    CHECK(histories.add("aa", first));
    CHECK(histories.add("bb", second, 7));
    CHECK(histories.add("bb", second, 9));
    CHECK(histories.add("aa", second));
  }
  Histories histories;
  histories.open(path);
  CHECK(histories.shard_of("aa") == second);
  CHECK(histories.shard_of("bb") == second);
  CHECK(histories.term_of("bb") == 7);
  CHECK_FALSE(histories.shard_of("cc"));
  CHECK(histories.add("cc", first));
  CHECK(histories.newest() == first);

  for (int i = 0; i < 200; ++i) CHECK(histories.add(std::to_string(i), first));
  CHECK_FALSE(histories.shard_of("cc"));
  CHECK(histories.shard_of("199") == first);

  const core::DataVersion origin{"198", 3, 500, true};
  CHECK(histories.add("promoted", first, 7, {origin, 20}));
  histories.open(path);
  CHECK(histories.version_at("promoted", 20) == origin);
  CHECK(histories.version_at("promoted", 21) == core::DataVersion{"promoted", 7, 21});
  CHECK(histories.forget_term("promoted"));
  histories.open(path);
  CHECK(histories.version_at("promoted", 20) == core::DataVersion{"promoted", 0, 20});

  CHECK(histories.add("early", first, 8, {}, {1'000, 70}));
  CHECK(histories.add("late", first, 9, {}, {2'000, 90}));
  histories.open(path);
  CHECK(histories.version_of_old_dump(1'500) == core::DataVersion{"early", 8, 70});
  CHECK_FALSE(histories.version_of_old_dump(500).known());
  CHECK_FALSE(histories.version_of_old_dump(2'500).known());
  CHECK(histories.add("founded", first, 10, {}, {3'000, 0, 500}));
  histories.open(path);
  CHECK(histories.version_of_old_dump(500) == core::DataVersion{"founded", 10, 1});
  CHECK_FALSE(histories.version_of_old_dump(501).known());

  std::ofstream(path) << "aa " << second.hex() << "\nbb no-shard\ntorn";
  histories.open(path);
  CHECK(histories.shard_of("aa") == second);
  CHECK(histories.term_of("aa") == 0);
  CHECK_FALSE(histories.shard_of("bb"));
  std::filesystem::remove_all(folder);
  CHECK_FALSE(histories.add("dd", first));
}
