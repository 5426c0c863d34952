// Reads one number of INFO without running that command, which MONITOR would show.
#pragma once

#include <cstdint>
#include <string_view>

#include "module/server_api/api.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {

// The number in a field of INFO, also in one such as "errorstat_OOM:count=7". It is 0 if there is no such field.
inline std::uint64_t info_number(const Api& api, Ctx* ctx, const char* section, const char* name) {
  ServerInfo* info = api.GetServerInfo(ctx, section);
  const char* field = api.ServerInfoGetFieldC(info, name);
  const std::string_view value = field != nullptr ? field : "";
  const auto number = leading_number<std::uint64_t>(value.substr(value.find('=') + 1));
  api.FreeServerInfo(ctx, info);
  return number;
}

}  // namespace vswim::module
