#include <catch2/catch_test_macros.hpp>
#include <filesystem>
#include <fstream>

#include "base/rng.hpp"
#include "module/replication/orderly_end.hpp"

using namespace vswim;
using vswim::module::OrderlyEnd;
using Storage = OrderlyEnd::Storage;

TEST_CASE("a primary that ended with everything on its disk knows so at its next start") {
  Rng rng(1);
  const auto folder = std::filesystem::temp_directory_path() / ("end." + rng.id<NodeId>().hex());
  std::filesystem::create_directory(folder);
  const auto path = (folder / "end").string();
  OrderlyEnd end;
  end.open(path);
  CHECK_FALSE(end.take(Storage::dump));
  const core::SavedPrimaryship saved{rng.id<ShardId>(), {3, 12345, {}}};
  end.write(saved, Storage::dump);
  CHECK(end.take(Storage::dump) == saved);
  CHECK_FALSE(end.take(Storage::dump));  // it counts once
  end.write(saved, Storage::dump);
  CHECK_FALSE(end.take(Storage::append_only));  // which is loaded instead, and may be older
  end.write(saved, Storage::append_only);
  CHECK(end.take(Storage::append_only) == saved);
  const core::SavedPrimaryship of_another{saved.shard, saved.named, false};
  end.write(of_another, Storage::append_only);
  CHECK(end.take(Storage::append_only) == of_another);
  CHECK_FALSE(end.take(Storage::append_only));
  end.write(of_another, Storage::dump);
  CHECK_FALSE(end.take(Storage::append_only));
  for (const auto* torn : {"", "no-shard 3 12345 dump\n", "x"}) {
    std::ofstream(path) << torn;
    CHECK_FALSE(end.take(Storage::dump));
  }
  std::ofstream(path) << saved.shard.hex() << " 3 123";
  CHECK_FALSE(end.take(Storage::dump));
  std::filesystem::remove_all(folder);
}
