// What the module remembers about every connected client, by client id: an open-addressing table filled and
// emptied by the server's client events, so the filter neither allocates nor asks the server. A client that
// is not here is not a user's: the replication stream, an AOF being loaded, a script's inner commands, a
// module's own calls.
#pragma once

#include <cstdint>
#include <vector>

#include "module/server_api/addresses.hpp"

namespace vswim::module {

struct Command;

// What this module is to do with a command that it has taken from the server (orders.hpp).
enum class Order : std::uint8_t {
  none,
  act,      // CLUSTER, INFO, PUBLISH ...: what this module answers itself
  hold,     // its slot or the primaryship is being handed over
  wait,     // a blocking command
  multi,    // from here on: a transaction of this module
  queue,    //
  exec,     //
  discard,  //
};

struct KeySlots {
  static constexpr std::int32_t no_slot = -1;
  std::int32_t slot = no_slot;  // of the first key
  bool cross = false;           // Another key has another slot.
};

struct ClientState {
  static constexpr std::int32_t no_slot = KeySlots::no_slot;

  std::uint64_t id = 0;                 // 0: empty cell (the server's ids start at 1)
  const void* address = nullptr;        // of the server's client (ClientTable::verified)
  std::int32_t waiting_slot = no_slot;  // its last command may wait for keys of this slot, in the server
  bool waiting_writes = false;
  // Its last command is another module's, and is not declared as blocking. If it is blocked, it may only await its reply.
  bool is_in_module = false;
  Order order = Order::none;          // what the filter left for its last command
  bool order_asking = false;          // and that came after ASKING
  String* order_word = nullptr;       // a reference to the word in whose place the order's name stands
  const Command* replaced = nullptr;  // the last one in whose place an order or an error stood
  bool all_rights = false;            // its user may do everything,
  std::uint32_t rights_of = 0;        // as of this state of the users (access.hpp)
  std::uint64_t order_took_us = 0;  // as INFO COMMANDSTATS counts it, if this module counts the command there
  bool order_is_unchecked = false;  // The filter could not tell whether the client may run the command.
  bool readonly = false;
  bool asking = false;               // for the next command only
  bool caching = false;              // CLIENT CACHING YES, likewise
  bool authenticated = false;        // as far as we know (access.hpp)
  bool may_be_subscribed = false;    // SUBSCRIBE or one of its kin was passed on
  bool resp3 = false;                // the server said so since the last HELLO
  bool no_touch = false;             // CLIENT NO-TOUCH
  bool no_touch_may_change = false;  // That command was sent, and may have run since the flag was read.
  bool may_track = false;            // CLIENT TRACKING
  bool waits_for_us = false;         // blocked in waiting_clients.hpp
  bool is_server = false;  // it told its version (REPLCONF), before it asks for a replication stream
  // Answered when no failover can lose what it reads; as_set: by swim.min-sync-replicas.
  enum class Confirms : std::uint8_t { as_set, yes, no };
  Confirms confirms = Confirms::as_set;
  bool brings_keys =
      false;  // so is this command: from another shard, and as safe here as this shard's keys are
  // The server runs its current command. If that writes, the reply is held for confirmation.
  enum class Reply : std::uint8_t { is_free, awaits_write, is_held };
  Reply reply = Reply::is_free;
  // It has written with a module that a replica lacked, and this is the number of the next full sync. Otherwise it is zero.
  std::uint32_t skipped_until_sync = 0;
  bool sent_script_since_multi = false;
  bool watching = false;
  bool transaction_asking = false;  // ASKING before MULTI holds for the whole transaction.
  // These describe a transaction that the server runs (server_transaction.hpp).
  bool in_transaction = false;         // MULTI was passed on, but the server may have refused it.
  bool transaction_caching = false;    // CLIENT CACHING YES came before MULTI.
  bool transaction_uses_data = false;  // This and the next one are for sets, which keep no queue.
  bool transaction_writes = false;
  // A transaction of this module's own (transactions.hpp).
  bool own_transaction = false;
  bool aborted = false;    // a command was refused when it was queued
  bool own_exec = false;   // EXEC was this client's last command.
  KeySlots queued_keys{};  // of the command that is being queued

  // It is blocked, and will be judged before it does anything: here, in an order that CLIENT PAUSE has put
  // off, or when the routing changes.
  bool waits_harmlessly() const {
    return waits_for_us || order != Order::none || (is_in_module ? !waiting_writes : waiting_slot != no_slot);
  }
  bool may_have_no_touch() const { return no_touch || no_touch_may_change; }
  void begin_own_transaction(bool after_asking) {
    own_transaction = true;
    aborted = false;
    transaction_asking = after_asking;
  }
  void end_own_transaction() { own_transaction = aborted = false; }
  void end_transaction() { in_transaction = transaction_uses_data = transaction_writes = false; }
};

class ClientTable {
 public:
  ClientTable();
  ClientState& connect(std::uint64_t id);
  void disconnect(std::uint64_t id);
  ClientState* find(std::uint64_t id) {
    for (std::size_t at = place(id);; at = (at + 1) & mask_) {
      if (cells_[at].id == id) return &cells_[at];
      if (cells_[at].id == 0) return nullptr;
    }
  }
  // When a module replies from a thread, the server copies that client's id to one of its internal clients, and later runs calls
  // and scripts with it. The first command with an id is always the connection's own. Returns null for such a copy.
  ClientState* verified(ClientState* client, const void* address) const {
    if (client == nullptr || !compares_addresses) return client;
    if (client->address == nullptr) client->address = address;
    return client->address == address ? client : nullptr;
  }
  // The connection that a context serves, if any.
  ClientState* of(const Api& api, Ctx* ctx) {
    return verified(find(api.GetClientId(ctx)), client_address(ctx));
  }
  std::uint64_t id_of(const Api& api, Ctx* ctx) {
    const ClientState* client = of(api, ctx);
    return client != nullptr ? client->id : 0;
  }
  bool compares_addresses = false;  // The server's contexts have the expected layout.

  std::size_t size() const { return size_; }
  template <class Visit>
  void each(Visit visit) {
    for (ClientState& client : cells_) {
      if (client.id != 0) visit(client);
    }
  }

 private:
  std::size_t place(std::uint64_t id) const {
    return static_cast<std::size_t>(id * 0x9e3779b97f4a7c15ULL >> 20) & mask_;
  }
  void grow();

  std::vector<ClientState> cells_;
  std::size_t mask_ = 0;
  std::size_t size_ = 0;
};

}  // namespace vswim::module
