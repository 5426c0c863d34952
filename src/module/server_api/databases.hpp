// The server's databases, of which a context is in one.
#pragma once

#include <cstdint>
#include <string>

#include "module/server_api/api.hpp"

namespace vswim::module {

constexpr int several_databases = 0x00090000;  // 9.0, of which this cluster has the first

// visit(number, keys) for each that has some. `ctx` is in database 0 before and after.
template <class Visit>
void each_database(const Api& api, Ctx* ctx, Visit visit) {
  for (int number = 0; api.SelectDb(ctx, number) == api_ok; ++number) {
    if (const std::uint64_t keys = api.DbSize(ctx); keys > 0) visit(number, keys);
  }
  api.SelectDb(ctx, 0);
}

// From 8.1 on a server tells modules of a key through the client whose command runs, and selects the key's database for that. 8.1.1
// leaves it selected, so that MOVE and COPY take their client along and are replicated wrongly; 9.1.2 is known not to.
inline bool notifications_select(const Api& api) {
  const int version = api.GetServerVersion();
  return version >= 0x00080100 && version < 0x00090102;
}

inline int database_of(const Api& api, std::uint64_t client) {
  ClientInfo info;
  return api.GetClientInfoById(&info, client) == api_ok ? info.database : 0;
}

// Says how many keys each database above 0 has. It is empty if they have none.
inline std::string other_databases(const Api& api, Ctx* ctx) {
  std::string text;
  each_database(api, ctx, [&](int number, std::uint64_t keys) {
    if (number != 0)
      text += (text.empty() ? "" : ", ") + std::to_string(keys) + " in database " + std::to_string(number);
  });
  return text;
}

}  // namespace vswim::module
