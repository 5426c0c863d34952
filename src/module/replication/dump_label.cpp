#include "module/replication/dump_label.hpp"

#include <fstream>
#include <sstream>

#include "module/replication/aof_files.hpp"
#include "runtime/replace_file.hpp"

namespace vswim::module {
namespace {

std::optional<std::uint64_t> fingerprint_of_dump(const std::filesystem::path& dump) {
  const auto size = size_of(dump);
  return size ? fingerprint(dump, *size) : std::nullopt;
}

}  // namespace

void DumpLabel::on_save_begins(const std::filesystem::path& dump) {
  before_save_ = fingerprint_of_dump(dump);
}

// Without its label the dump has no known version, like one that a user has put there.
void DumpLabel::on_save_ended(const std::filesystem::path& dump, const UncountedData& data) const {
  const auto print = fingerprint_of_dump(dump);
  if (!print || print == before_save_) return;
  std::ostringstream text;
  text << *print << ' ' << data.history << ' ' << data.offset << ' ' << data.has_writes << '\n';
  static_cast<void>(runtime::replace_file(path_, text.str(), runtime::Lasts::power_loss));
}

std::optional<UncountedData> DumpLabel::read(const std::filesystem::path& dump) const {
  std::ifstream file(path_);
  std::uint64_t print = 0;
  UncountedData data;
  if (!(file >> print >> data.history >> data.offset >> data.has_writes) ||
      print != fingerprint_of_dump(dump))
    return std::nullopt;
  return data;
}

}  // namespace vswim::module
