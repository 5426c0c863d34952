#include "module/replication/refusals.hpp"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include "module/server_api/answer.hpp"
#include "module/server_api/brief_setting.hpp"
#include "module/server_api/info_number.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {
namespace {

constexpr Duration recently = seconds(3);

}  // namespace

std::string Refusals::of_primary(Instant now, std::uint32_t replicas) {
  const bool lacks_memory = clients_lack_memory(now);
  if (auto code = of_small_write(); !code.empty()) return code;
  if (lacks_memory) return "OOM";
  return takes_clients(replicas) ? "" : "MAXCLIENTS";
}

// The server looks at its disk before it looks at its role. A replica takes in more than its maxmemory.
std::string Refusals::of_replica(Instant now) {
  if (of_small_write() == "MISCONF") return "MISCONF";
  if (api_.GetUsedMemoryRatio() > 1 && !could_evict()) return "OOM";
  if (now >= next_disk_check_) {
    disk_is_full_ = next_save_would_fail();
    next_disk_check_ = now + seconds(1);
  }
  return disk_is_full_ ? "NOSPACE" : "";
}

// The replica of a full cache is often slightly over the limit, even though its primary has the same one.
bool Refusals::replica_would_evict() const {
  constexpr float tolerated_ratio = 1.1F;
  return api_.GetUsedMemoryRatio() > tolerated_ratio && could_evict();
}

// A new dump is written beside the old one. The server's working directory is its `dir`.
bool Refusals::next_save_would_fail() const {
  constexpr std::uintmax_t least_room = 64 << 10;
  const auto setting = [&](const char* name) { return BriefSetting(api_, ctx_, name).value(); };
  const bool saves = !setting("save").empty() && setting("stop-writes-on-bgsave-error") == "yes";
  if (!saves && (api_.GetContextFlags(ctx_) & context_flag::append_only) == 0) return false;
  std::error_code error;
  const auto space = std::filesystem::space(".", error);
  if (error || space.capacity == 0) return false;  // Some file systems do not tell their size.
  const auto room = ::geteuid() == 0 ? space.free : space.available;
  if (room < least_room) return true;
  // A save that is under way has already taken part of the room that it needs.
  if (!saves || info_number(api_, ctx_, "persistence", "rdb_bgsave_in_progress") != 0) return false;
  const auto dump = std::filesystem::file_size(setting("dbfilename"), error);
  return !error && room < dump;
}

bool Refusals::could_evict() const {
  const std::string policy(BriefSetting(api_, ctx_, "maxmemory-policy").value());
  if (!policy.starts_with("volatile")) return policy != "noeviction";
  const Reply keyspace(api_, api_.Call(ctx_, "INFO", "c", "keyspace"));
  constexpr std::string_view field = ",expires=";
  const auto text = keyspace.text();
  for (auto at = text.find(field); at != std::string_view::npos; at = text.find(field, at + 1)) {
    if (leading_number<std::uint64_t>(text.substr(at + field.size())) > 0) return true;
  }
  return false;
}

// Valkey 8.0 gives no reply at all to a dry run that passes.
std::string Refusals::of_small_write() const {
  const Answer dry_run(api_, api_.Call(ctx_, "SET", "DMSEcc", "key", "value"));
  const auto error = dry_run.error();
  return std::string(error.substr(0, error.find(' ')));
}

// A request counts as used memory itself, so real writes are refused a little earlier than a dry run. Once clients have got that
// error, it is taken to last until there is room again.
bool Refusals::clients_lack_memory(Instant now) {
  if (api_.GetUsedMemoryRatio() == 0) return false;  // There is no maxmemory.
  const auto errors = info_number(api_, ctx_, "errorstats", "errorstat_OOM");
  if (std::exchange(memory_errors_, errors) < errors) memory_error_at_ = now;
  if (now < memory_error_at_ + recently) return true;
  if (memory_error_at_ != Instant::long_ago() && is_nearly_full()) return true;
  memory_error_at_ = Instant::long_ago();
  return false;
}

bool Refusals::is_nearly_full() const {
  constexpr double room_share = 0.05, room_bytes_max = 1 << 20;
  const auto limit =
      static_cast<double>(leading_number<std::uint64_t>(BriefSetting(api_, ctx_, "maxmemory").value()));
  const double room = limit * (1 - static_cast<double>(api_.GetUsedMemoryRatio()));
  return room < std::min(limit * room_share, room_bytes_max);
}

bool Refusals::takes_clients(std::uint32_t replicas) const {
  const auto most = info_number(api_, ctx_, "clients", "maxclients");
  return most == 0 || info_number(api_, ctx_, "clients", "connected_clients") + replicas < most;
}

}  // namespace vswim::module
