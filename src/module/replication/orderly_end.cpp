#include "module/replication/orderly_end.hpp"

#include <fstream>
#include <sstream>

#include "core/protocol/info.hpp"
#include "runtime/replace_file.hpp"

namespace vswim::module {
namespace {

// In the place of the storage, so that a release which knows this file of primaries only takes it for none.
constexpr std::string_view as_replica = "replica";

const char* name_of(OrderlyEnd::Storage storage) {
  return storage == OrderlyEnd::Storage::dump ? "dump" : "append-only";
}

bool may_force(const Api& api, Ctx* ctx, const char* setting) {
  const Reply value(api, api.Call(ctx, "CONFIG", "cc", "GET", setting));
  return value.failed() || api.CallReplyLength(value.get()) != 2 ||
         api.text(api.CallReplyArrayElement(value.get(), 1)).find("force") != std::string_view::npos;
}

}  // namespace

std::optional<core::SavedPrimaryship> OrderlyEnd::take(Storage loaded) const {
  std::ifstream file(path_);
  const bool gone = file && runtime::remove_file(path_);  // the open file stays readable
  std::string shard, storage;
  core::SavedPrimaryship saved;
  if (!(file >> shard >> saved.named.major >> saved.named.minor >> storage)) return std::nullopt;
  saved.own = storage != as_replica;
  if (!saved.own && !(gone && file >> storage)) return std::nullopt;
  const auto id = ShardId::parse(shard);
  if (!id || storage != name_of(loaded)) return std::nullopt;
  saved.shard = *id;
  return saved;
}

// Without it the next start waits for the others.
void OrderlyEnd::write(const core::SavedPrimaryship& saved, Storage storage) const {
  std::ostringstream text;
  text << saved.shard.hex() << ' ' << saved.named.major << ' ' << saved.named.minor << ' ';
  if (!saved.own) text << as_replica << ' ';
  text << name_of(storage) << '\n';
  static_cast<void>(runtime::replace_file(path_, text.str(), runtime::Lasts::power_loss));
}

void OrderlyEnd::on_saving(std::uint64_t what) {
  saved_ = what == event::saving_ended && saves_;
  saves_ = what == event::saving_dump_here;
}

// An append-only file is written and synced at the end, but for a first one that is not ready: that prevents an end
// which nobody forces.
std::optional<OrderlyEnd::Storage> OrderlyEnd::saved_to(const Api& api, Ctx* ctx, bool forced) const {
  const Reply info(api, api.Call(ctx, "INFO", "c", "persistence"));
  if (info.failed()) return std::nullopt;
  const auto is = [&](std::string_view field, std::string_view value) {
    return core::info_value(info.text(), field) == value;
  };
  if (!is("aof_enabled", "0")) {
    forced |= may_force(api, ctx, "shutdown-on-sigterm") || may_force(api, ctx, "shutdown-on-sigint");
    if (forced || !is("aof_last_write_status", "ok")) return std::nullopt;
    return Storage::append_only;
  }
  if (!saved_ || !is("rdb_changes_since_last_save", "0")) return std::nullopt;
  return Storage::dump;
}

}  // namespace vswim::module
