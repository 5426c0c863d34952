#include <catch2/catch_test_macros.hpp>
#include <filesystem>
#include <fstream>
#include <random>
#include <sstream>

#include "base/rng.hpp"
#include "module/replication/aof_marks.hpp"

using namespace vswim;
using namespace vswim::module;

namespace {

constexpr std::string_view one_write = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n";

std::uint64_t bytes_of(const std::string& commands) {
  std::istringstream in(commands);
  return replicated_bytes(in);
}

std::optional<AofManifest> manifest_of(const std::string& text) {
  std::istringstream in(text);
  return parse_manifest(in);
}

// A server's folder, and its marks.
struct MarkedFolder {
  Rng rng{std::random_device{}()};
  std::filesystem::path path = std::filesystem::temp_directory_path() / ("marks." + rng.id<NodeId>().hex());
  ShardId shard = rng.id<ShardId>();
  AofMarks marks;
  std::uint64_t offset = 1'000;

  MarkedFolder() {
    std::filesystem::create_directory(path);
    put("a.manifest", "file base seq 1 type b\nfile part seq 1 type i\n");
    put("base", "REDIS and so on");
    put("part", "");
    marks.open(path / "marks", path, "a");
  }
  ~MarkedFolder() { std::filesystem::remove_all(path); }
  void put(const char* name, std::string_view text) const { std::ofstream(path / name) << text; }
  void append(const char* name = "part") {
    std::ofstream(path / name, std::ios::app) << one_write;
    offset += one_write.size();
  }
  void mark(std::uint64_t unwritten = 0) {
    marks.look();
    marks.mark({shard, 7, offset + unwritten}, unwritten);
  }
  std::optional<DataAge> at_next_start() const {
    AofMarks next;
    next.open(path / "marks", path, "a");
    const auto found = next.find();
    return found ? std::optional(found->age) : std::nullopt;
  }
  DataAge age(std::uint64_t at) const { return {shard, 7, at}; }
};

}  // namespace

TEST_CASE("a manifest names a base and parts, and a damaged one nothing") {
  const auto manifest = manifest_of(
      "# remark\nfile old seq 1 type h\nfile \"a b\" seq 2 type b\nfile p9 seq 9 type i\ntype i seq 10 file "
      "p10 new 1\n");
  REQUIRE(manifest);
  CHECK(manifest.value_or(AofManifest{}).base == "a b");
  CHECK(manifest.value_or(AofManifest{}).parts == decltype(AofManifest::parts){{9, "p9"}, {10, "p10"}});
  for (const char* text :
       {"", "\n", "file b seq 1 type b\n", "file p seq x type i\n", "file p seq 1\n", "seq 1 type i\n",
        "file ../p seq 1 type i\n", "file p seq 1 type i\nfile", "file \"p seq 1 type i\n"})
    CHECK_FALSE(manifest_of(text));
}

TEST_CASE("only whole commands of the stream count behind a mark") {
  const std::string write(one_write);
  CHECK(bytes_of("#TS:1\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n" + write + "#TS:2\r\n" + write) ==
        2 * write.size());
  for (std::size_t cut = 0; cut < write.size(); ++cut)
    CHECK(bytes_of(write + write.substr(0, cut)) == write.size());
  for (const char* damage : {"*0\r\n", "*-1\r\n", "x", "*1\r\n$99999999999999999\r\nx\r\n",
                             "*1\r\n$1\r\nxx\r\n", "*99999999999999999999999999\r\n", "*2\r\n$1\r\nx\r\n"})
    CHECK(bytes_of(std::string(write).append(damage).append(write)) == write.size());
  CHECK(bytes_of(write + std::string(100, '\0')) == write.size());
}

TEST_CASE("transactions and changes of the database count after a mark") {
  const std::string write(one_write), select = "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n";
  const std::string transaction = "*1\r\n$5\r\nMULTI\r\n" + select + write + write + "*1\r\n$4\r\nEXEC\r\n";
  const std::string elsewhere = "*2\r\n$6\r\nSELECT\r\n$1\r\n1\r\n" + write;
  CHECK(bytes_of(transaction + elsewhere) == transaction.size() - select.size() + elsewhere.size());
  std::istringstream file(transaction + elsewhere);
  file.seekg(static_cast<std::streamoff>(transaction.size()));
  CHECK(replicated_bytes(file) == elsewhere.size());
}

TEST_CASE("marks tell whether a file has all that its primary wrote") {
  MarkedFolder folder;
  const auto found = [&] { return folder.marks.find().value_or(AofMarks::Found{}); };
  for (int i = 0; i < 3; ++i) {
    folder.append();
    folder.marks.look();
    folder.marks.mark({folder.shard, 7, folder.offset, "history", true}, 0);
  }
  CHECK(found().age == DataAge{folder.shard, 7, folder.offset, "history", true});
  CHECK_FALSE(found().cut_short);
  CHECK_FALSE(found().is_abandoned);
  folder.marks.abandon();
  CHECK(found().age == DataAge{folder.shard, 7, folder.offset, "history", false});
  CHECK(found().is_abandoned);
  std::filesystem::resize_file(folder.path / "part", 2 * one_write.size());
  CHECK(found().cut_short);
}

TEST_CASE("after a reboot, a file is complete only if each write was synced") {
  for (const bool synced : {false, true}) {
    MarkedFolder folder;
    folder.marks.survives_power_loss = synced;
    folder.append();
    folder.marks.look();
    folder.marks.mark({folder.shard, 7, folder.offset, "history", true}, 0);
    ++folder.marks.boot;
    const auto found = folder.marks.find().value_or(AofMarks::Found{});
    CHECK(found.age.offset == folder.offset);
    CHECK(found.cut_short == !synced);
  }
}

TEST_CASE("marks tell how old an append-only file is, and never more than it has") {
  MarkedFolder folder;
  CHECK_FALSE(folder.at_next_start());
  for (int i = 0; i < 100; ++i) {
    folder.append();
    CHECK(folder.marks.look());
    folder.mark();
  }
  CHECK_FALSE(folder.marks.look());
  CHECK(folder.at_next_start() == folder.age(folder.offset));
  SECTION("with what came behind the last, also in a later part") {
    folder.append();
    folder.append("next");
    folder.put("a.manifest", "file base seq 1 type b\nfile part seq 1 type i\nfile next seq 2 type i\n");
    CHECK(folder.at_next_start() == folder.age(folder.offset));
  }
  SECTION("a mark waits for what the server has not written") {
    folder.offset += 14;  // a PING
    folder.mark(one_write.size());
    CHECK(folder.at_next_start() == folder.age(folder.offset - 14));
    folder.append();
    CHECK_FALSE(folder.marks.look());
    CHECK(folder.at_next_start() == folder.age(folder.offset));
  }
  SECTION("wherever a power loss cuts it") {
    for (std::uint64_t writes = 99; writes > 0; --writes) {
      std::filesystem::resize_file(folder.path / "part", writes * one_write.size() + 5);
      CHECK(folder.at_next_start() == folder.age(1'000 + writes * one_write.size()));
    }
    folder.put("part", "");
    CHECK(folder.at_next_start() == DataAge{folder.shard});
  }
  SECTION("not of another base") {
    folder.put("base", "REDIS of backup");
    CHECK_FALSE(folder.at_next_start());
    folder.put("next", "");
    folder.put("a.manifest", "file base seq 2 type b\nfile next seq 2 type i\n");
    folder.mark();
    CHECK(folder.at_next_start() == folder.age(folder.offset));
  }
  SECTION("not of other commands") {
    folder.put("part", std::string(200 * one_write.size(), 'x'));
    CHECK_FALSE(folder.at_next_start());
  }
  SECTION("a damaged mark is none") {
    std::string good;
    std::getline(std::ifstream(folder.path / "marks"), good, '\1');
    for (std::size_t at = 0; at < good.size(); at += 7) {
      std::string bad = good;
      bad[at] ^= 1;
      folder.put("marks", bad);
      CHECK(folder.at_next_start() == folder.age(folder.offset));
    }
    for (const auto& bad :
         {std::string(), good.substr(0, 100), std::string(5'000, '\0'), std::string(5'000, ' ')}) {
      folder.put("marks", bad);
      CHECK_FALSE(folder.at_next_start());
    }
  }
}
