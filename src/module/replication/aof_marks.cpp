#include "module/replication/aof_marks.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <chrono>
#include <fstream>
#include <sstream>
#include <tuple>
#include <utility>

#include "base/hash.hpp"
#include "runtime/state_file.hpp"

namespace vswim::module {
namespace {

// Lines of one length, which are written over in place. Every second mark goes into the first line, every fourth into the next,
// and so on. The last line has the first mark of a base or a shard, which stays.
constexpr std::size_t line_bytes = 256, lines = 16;
constexpr std::uint64_t no_base = 0;  // or an empty one, which is like any other
constexpr std::string_view primary_word = "primary", abandoned_word = "abandoned";

std::size_t line_of(std::uint64_t number, bool first) {
  return first ? lines - 1 : std::min(static_cast<std::size_t>(std::countr_zero(number)), lines - 2);
}

std::filesystem::path working_directory() {
  std::error_code unknown;
  return std::filesystem::current_path(unknown);
}

}  // namespace

std::uint64_t this_boot() {
  std::string id;
  if (!(std::ifstream("/proc/sys/kernel/random/boot_id") >> id))
    id = std::to_string(std::chrono::system_clock::now().time_since_epoch().count());
  return hash64(id);
}

void AofMarks::open(const std::string& path, const std::string& folder, const std::string& name) {
  path_ = path;
  folder_ = folder;
  name_ = name;
  directory_ = working_directory();
  manifest_path_ = folder_ / (name + ".manifest");
  if (const auto marks = read(); !marks.empty()) last_ = marks.front();
  length_before_load_ = length_of_last_part();
}

std::uint64_t AofMarks::length_of_last_part() const {
  const auto part = last_part();
  return part ? size_of(*part).value_or(0) : 0;
}

void AofMarks::note_load() {
  if (length_of_last_part() < length_before_load_) close(false);
}

// A line is a checksum and the words that it is of.
std::vector<AofMarks::Mark> AofMarks::read() const {
  std::vector<Mark> marks;
  std::ifstream file(path_, std::ios::binary);
  std::string line(line_bytes, ' ');
  for (std::size_t i = 0; i < lines && file.read(line.data(), line_bytes); ++i) {
    const auto blank = line.find(' ');
    if (blank == std::string::npos) continue;
    const std::string text = line.substr(blank + 1, line.find_last_not_of(" \n") - blank);
    if (line.substr(0, blank) != std::to_string(hash64(text))) continue;
    std::istringstream words(text);
    std::string shard;
    Mark mark;
    words >> mark.number >> shard >> mark.age.reign >> mark.age.offset >> mark.place.base >>
        mark.place.part >> mark.place.length >> mark.print;
    const auto id = ShardId::parse(shard);
    if (!words || !id) continue;
    mark.age.shard = *id;
    if (std::string role; words >> mark.age.history >> role) mark.age.of_primary = role == primary_word;
    if (std::string state; words >> mark.boot >> state) mark.is_abandoned = state == abandoned_word;
    marks.push_back(mark);
  }
  std::ranges::sort(marks, std::greater{}, &Mark::number);
  return marks;
}

// Nobody waits for the disk. A first mark is synced at once, because a power loss would otherwise leave none that fits. So is the
// mark of a new term or role, without which the file would compare wrongly with those of the replicas.
bool AofMarks::write(const Mark& mark, bool first) {
  std::string text = std::to_string(mark.number) + ' ' + mark.age.shard.hex();
  for (const auto number :
       {mark.age.reign, mark.age.offset, mark.place.base, mark.place.part, mark.place.length, mark.print})
    text += ' ' + std::to_string(number);
  // Older releases ignore what follows the fingerprint.
  if (!mark.age.history.empty())
    text.append(" ")
        .append(mark.age.history)
        .append(" ")
        .append(mark.age.of_primary ? primary_word : "replica")
        .append(" ")
        .append(std::to_string(mark.boot));
  if (!mark.age.history.empty() && mark.is_abandoned) text.append(" ").append(abandoned_word);
  std::string line = std::to_string(hash64(text)) + ' ' + text;
  line.resize(line_bytes - 1, ' ');
  line += '\n';
  runtime::FileDescriptor file(::open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
  const auto at = static_cast<off_t>(line_of(mark.number, first) * line_bytes);
  if (::pwrite(file.get(), line.data(), line_bytes, at) != static_cast<ssize_t>(line_bytes)) return false;
  const auto kind = [](const Mark& one) {
    return std::tie(one.age.reign, one.age.of_primary, one.boot, one.is_abandoned);
  };
  is_unsynced_ = !first && kind(mark) == kind(last_);
  if (!is_unsynced_) sync_.request({.file = path_, .with_folder = first});
  return true;
}

// The offset after the newest mark is only estimated, from the commands in the file. That is too low by all that the stream
// carries besides, so the marks on disk must not be older than the file itself may be.
void AofMarks::sync_if_due() {
  const auto now = std::chrono::steady_clock::now();
  if (!is_unsynced_ || now < next_sync_) return;
  is_unsynced_ = false;
  next_sync_ = now + std::chrono::seconds(1);
  sync_.request({path_});
}

std::optional<std::filesystem::path> AofMarks::last_part() const {
  const auto manifest = read_manifest();
  if (!manifest) return std::nullopt;
  return folder_ / manifest->parts.rbegin()->second;
}

std::filesystem::path AofMarks::base() const {
  const auto manifest = read_manifest();
  return manifest && !manifest->base.empty() ? folder_ / manifest->base : std::filesystem::path{};
}

std::optional<AofManifest> AofMarks::read_manifest() const {
  std::ifstream file(manifest_path_);
  return parse_manifest(file);
}

std::optional<std::uint64_t> AofMarks::print_of_base(const AofManifest& manifest) const {
  const auto size = size_of(folder_ / manifest.base);
  if (manifest.base.empty() || size == 0U) return no_base;
  return size ? fingerprint(folder_ / manifest.base, *size) : std::nullopt;
}

std::optional<std::uint64_t> AofMarks::print_at(const AofManifest& manifest, const Place& place) const {
  const auto part = manifest.parts.find(place.part);
  return part == manifest.parts.end() ? std::nullopt : fingerprint(folder_ / part->second, place.length);
}

std::optional<AofMarks::Found> AofMarks::find() const {
  const auto manifest = read_manifest();
  if (!manifest) return std::nullopt;
  const auto base = print_of_base(*manifest);
  std::optional<Found> before_all_marks;  // whose it is, is still known
  bool cut_short = false;
  for (const Mark& mark : read()) {
    if (mark.place.base != base || (base == no_base && mark.place.length == 0)) continue;
    const auto print = print_at(*manifest, mark.place);
    if (!print && base != no_base) before_all_marks = Found{{mark.age.shard}, false, true};
    cut_short |= print != mark.print;
    if (print != mark.print) continue;
    std::uint64_t behind = 0;
    for (const auto& [number, name] : manifest->parts) {
      if (number < mark.place.part) continue;
      std::ifstream commands(folder_ / name, std::ios::binary);
      if (number == mark.place.part) commands.seekg(static_cast<std::streamoff>(mark.place.length));
      behind += replicated_bytes(commands);
    }
    Found found{mark.age, behind > 0, cut_short || (mark.boot != 0 && mark.boot != boot), mark.is_abandoned};
    found.age.offset += behind;
    return found;
  }
  return before_all_marks;
}

// The time of a file is too coarse to show every change, so the manifest is also read when the last part has changed.
bool AofMarks::look() {
  sync_if_due();
  std::error_code missing;
  const auto time = std::filesystem::last_write_time(manifest_path_, missing);
  const bool as_before = manifest_ && time == manifest_time_ &&
                         size_of(folder_ / manifest_->parts.rbegin()->second) == end_.length;
  if (!as_before && !find_end(time != manifest_time_)) {
    manifest_.reset();
    return false;
  }
  manifest_time_ = time;
  write_waiting();
  return end_ != last_.place;
}

bool AofMarks::find_end(bool anew) {
  const auto known = std::exchange(manifest_, read_manifest());
  if (!manifest_) return false;
  if (anew || !known || known->base != manifest_->base) {
    const auto base = print_of_base(*manifest_);
    if (!base) return false;
    end_.base = *base;
  }
  const auto& [part, name] = *manifest_->parts.rbegin();
  const auto length = size_of(folder_ / name);
  if (!length) return false;
  end_ = {end_.base, part, *length};
  return true;
}

bool AofMarks::is_left_behind() {
  if (directory_ && directory_ != working_directory()) directory_.reset();
  return !directory_;
}

bool AofMarks::is_being_replaced() const {
  return size_of(folder_ / ("temp-" + name_ + ".incr")).has_value();
}

void AofMarks::mark(const DataAge& age, std::uint64_t unwritten) {
  if (!manifest_) return;
  waiting_ = Mark{last_.number + 1, age, {end_.base, end_.part, end_.length + unwritten}};
  if (!survives_power_loss) waiting_->boot = boot;
  write_waiting();
}

void AofMarks::close(bool is_abandoned) {
  waiting_.reset();
  const bool is_news = is_abandoned && !last_.is_abandoned && !last_.age.history.empty();
  if (!last_.age.of_primary && !is_news) return;
  Mark closed = last_;
  ++closed.number;
  closed.age.of_primary = false;
  closed.is_abandoned |= is_abandoned;
  failed_ = !write(closed, false);
  last_ = closed;
}

void AofMarks::write_waiting() {
  if (!waiting_ || !manifest_ || waiting_->place.base != end_.base) return waiting_.reset();
  Mark mark = *waiting_;
  const auto print = print_at(*manifest_, mark.place);
  if (!print) return;
  waiting_.reset();
  mark.print = *print;
  failed_ = !write(mark, mark.place.base != last_.place.base || mark.age.shard != last_.age.shard);
  if (!failed_) last_ = mark;
}

}  // namespace vswim::module
