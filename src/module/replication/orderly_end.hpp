// What a primary leaves beside its state file when it ends with all it had on its disk: of which shard, and by which
// word of the log. At its next start it need not ask anybody whether it lacks something. Each restart renews that word,
// so that what an earlier end left there counts for nothing. A replica that has all confirmed writes leaves the same, and may
// take over with them. Nothing renews its word, so that counts only when it is gone from the disk.
#pragma once

#include <optional>
#include <string>

#include "core/core.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class OrderlyEnd {
 public:
  enum class Storage : std::uint8_t { dump, append_only };

  void open(const std::string& path) { path_ = path; }
  // Once. None: it ended otherwise, or loads something else now.
  std::optional<core::SavedPrimaryship> take(Storage loaded) const;
  void write(const core::SavedPrimaryship& saved, Storage storage) const;

  // The server tells of its saves. A final one is the last thing it does before it tells of its end.
  void on_saving(std::uint64_t what);
  void on_turn() { saved_ = false; }
  // Asked while the server ends: where all of its data is. `forced`: it ends although something may not be on its disk.
  std::optional<Storage> saved_to(const Api& api, Ctx* ctx, bool forced) const;

 private:
  std::string path_;
  bool saves_ = false, saved_ = false;
};

}  // namespace vswim::module
