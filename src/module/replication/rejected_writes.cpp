#include "module/replication/rejected_writes.hpp"

#include <string_view>

#include "module/server_api/numbers.hpp"

namespace vswim::module {
namespace {

std::uint64_t errors_to_primary(const Api& api, Ctx* ctx) {
  ServerInfo* info = api.GetServerInfo(ctx, "stats");
  const char* errors = api.ServerInfoGetFieldC(info, "unexpected_error_replies");
  const auto count = errors == nullptr ? 0 : leading_number<std::uint64_t>(errors);
  api.FreeServerInfo(ctx, info);
  return count;
}

// The primary of a native cluster replicates these commands, which change no key. Clients reach the module's CLUSTER instead.
std::uint64_t failed_cluster_commands(const Api& api, Ctx* ctx) {
  constexpr std::string_view field = "failed_calls=";
  ServerInfo* info = api.GetServerInfo(ctx, "commandstats");
  std::uint64_t count = 0;
  for (const char* name : {"cmdstat_cluster|setslot", "cmdstat_cluster|syncslots"}) {
    const char* value = api.ServerInfoGetFieldC(info, name);
    const std::string_view line = value == nullptr ? "" : value;
    if (const auto at = line.find(field); at != std::string_view::npos)
      count += leading_number<std::uint64_t>(line.substr(at + field.size()));
  }
  api.FreeServerInfo(ctx, info);
  return count;
}

}  // namespace

bool RejectedWrites::any(const Api& api, Ctx* ctx) {
  const auto errors = errors_to_primary(api, ctx);
  if (errors == errors_) return found_;
  const auto harmless = failed_cluster_commands(api, ctx);
  if (errors < errors_ || harmless < harmless_errors_) errors_ = harmless_errors_ = 0;  // CONFIG RESETSTAT
  found_ |= errors - errors_ > harmless - harmless_errors_;
  errors_ = errors;
  harmless_errors_ = harmless;
  return found_;
}

void RejectedWrites::forget(const Api& api, Ctx* ctx) {
  any(api, ctx);
  found_ = false;
}

}  // namespace vswim::module
