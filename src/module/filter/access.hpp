// Whether the server would let a client run a command, asked before the filter puts anything in its place: a
// command that the server refuses is left to it, which does so in its own words (NOAUTH, NOPERM, unknown
// command) and before anything is said about the cluster.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "module/filter/client_table.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class Access {
 public:
  enum class Verdict : std::uint8_t {
    allowed,
    refused,
    // Before 9.1 the server does not tell whether a client of the default user has authenticated, and no release tells the rules
    // of a user that another module has created. An order asks the server when it is carried out.
    unknown
  };

  Access(const Api& api, Ctx* ctx) : api_(api), ctx_(ctx) {}

  Verdict of(ClientState& client, String** words, int count);
  // Only the rules of the client's user, for commands that the server checks again: those of a script or a transaction.
  bool user_may(std::uint64_t client, String** words, int count) const {
    return by_rules(client, words, count) != Verdict::refused;
  }
  // Whether it may do everything there is, as nearly all may: known until users change. Who changes them past
  // the filter is noticed late, so this is for what the server itself checks once more.
  bool may_do_all(ClientState& client);

  void connected(ClientState& client);
  // AUTH or HELLO is on its way: who types the default user's password will have authenticated.
  void typed_password(ClientState& client, std::string_view password);
  // Whether the default user gets in without a password.
  bool is_open();
  // Users may have changed, or who is which.
  void users_changed() {
    open_known_ = false;
    ++users_;
  }

 private:
  Verdict by_rules(std::uint64_t client, String** words, int count) const;
  bool default_user_has(std::string_view word) const;

  const Api& api_;
  Ctx* ctx_;
  bool open_ = false, open_known_ = false;
  std::uint32_t users_ = 1;  // raised with every change
};

}  // namespace vswim::module
