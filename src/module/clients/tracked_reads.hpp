// Keeps client-side caches right when a reply waits. The server sends an invalidation at once, and only once, so a reply that
// follows it would be cached forever. It also tracks nothing for a script that runs outside of its client's command. So after such a
// reply, its keys are tracked again, and those that have changed meanwhile are invalidated again.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "module/clients/confirmations.hpp"
#include "module/filter/filter.hpp"

namespace vswim::module {

class TrackedReads {
 public:
  TrackedReads(Filter& filter, const Confirmations& confirmations)
      : filter_(filter), confirmations_(confirmations) {}

  void before_run(std::uint64_t client, const Command* command, const Arguments& arguments);
  void on_write(std::string_view key);
  void after_reply(Ctx* ctx, std::uint64_t client);
  void forget(std::uint64_t client);
  // This must run outside of all commands, or NOLOOP would hide the invalidations.
  void invalidate();

 private:
  Filter& filter_;
  const Confirmations& confirmations_;
  std::map<std::uint64_t, std::set<std::string>> keys_;                            // by client
  std::map<std::string, std::map<std::uint64_t, bool>, std::less<>> has_changed_;  // by key and client
  std::vector<std::pair<int, std::string>> due_;                                   // databases and keys
};

}  // namespace vswim::module
