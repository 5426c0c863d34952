#include "module/filter/router.hpp"

#include <string>
#include <utility>

#include "core/routing/open_slots.hpp"
#include "module/filter/cluster_forms.hpp"
#include "module/filter/migrate_options.hpp"
#include "module/keyspace/module_values.hpp"
#include "module/server_api/databases.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

using core::Decision;

namespace {

struct Connection {
  bool tls = false, ipv6 = false;
};

Connection connection_of(const Api& api, std::uint64_t client) {
  ClientInfo info;
  if (api.GetClientInfoById(&info, client) != api_ok) return {};
  return {(info.flags & client_flag_tls) != 0, info.ipv6()};
}

bool has_unproven_slot(const core::RoutingTable& table) {
  for (core::Slot slot = 0; slot < core::slot_count; ++slot) {
    if (table.owner[slot] == table.own_route && !table.read_bound.slots[slot]) return true;
  }
  return false;
}

}  // namespace

// ---- where the keys are ----

template <class Visit>
void Router::visit_keys_by_server(const Arguments& arguments, Visit visit) {
  arguments.copy_to(words_);
  int count = 0;
  int* flags = nullptr;
  int* keys = api_.GetCommandKeysWithFlags(ctx_, words_.data(), arguments.count, &count, &flags);
  for (int i = 0; keys && i < count; ++i) visit(keys[i]);
  if (keys) api_.Free(keys);
  if (flags) api_.Free(flags);
}

KeySlots Router::slots_of(const Command& command, const Arguments& arguments) {
  KeySlots found;
  if (!command.has_keys() || !table_.policy.routes_by_slot) return found;
  const auto add = [&](int i) {
    const std::int32_t slot = core::key_slot(arguments[i]);
    if (found.slot == ClientState::no_slot) found.slot = slot;
    found.cross |= found.slot != slot;
  };
  if (visit_keys(command, arguments, add)) return found;
  found = {};
  visit_keys_by_server(arguments, add);
  return found;
}

void Router::count_key(KeysHereCounter& counter, String* name) {
  const std::string_view text = api_.text(name);
  counter.add(name, arrives_(text));
  if (table_.waiting_keys.contains(text)) counter.waits();
}

std::vector<String*> Router::keys_of(const Command& command, const Arguments& arguments) {
  std::vector<String*> names;
  if (command.pubsub || command.names_no_key || !command.has_keys()) return names;
  const auto add = [&](int i) { names.push_back(arguments.at(i)); };
  if (!visit_keys(command, arguments, add)) {
    names.clear();
    visit_keys_by_server(arguments, add);
  }
  return names;
}

void Router::count_keys(KeysHereCounter& counter, const Command& command, const Arguments& arguments) {
  for (String* name : keys_of(command, arguments)) count_key(counter, name);
}

// A list or a sorted set that exists is not empty.
bool Router::finds_a_key(const Command& command, const Arguments& arguments) {
  if (command.pubsub || command.names_no_key) return false;
  KeysHereCounter counter(api_, ctx_, false);
  const auto look = [&](int i) {
    if (counter.found().present == 0) counter.add(arguments.at(i), false);
  };
  if (visit_keys(command, arguments, look)) return counter.found().present > 0;
  KeysHereCounter by_server(api_, ctx_, false);
  count_keys(by_server, command, arguments);
  return by_server.found().present > 0;
}

// What no notification may tell who copies the slot. Every argument that may be the key counts; names of
// nothing do no harm.
void Router::note_silent(const Command& command, const Arguments& arguments, core::Slot slot) {
  if (!command.silent) return;
  for (int i = 1; i < arguments.count; ++i) {
    if (core::key_slot(arguments[i]) == slot) silently_changed_(arguments[i]);
  }
}

// ---- whose they are ----

core::RouteQuery Router::query_of(const ClientState& client, core::Slot slot, bool write, bool asking) const {
  core::RouteQuery query;
  query.slot = slot;
  query.write = write;
  query.readonly_client = client.readonly;
  query.asking = asking;
  query.allow_reads_when_down = situation_.allow_reads_when_down;
  return query;
}

core::RouteQuery Router::query_on(const Call& call, core::Slot slot) {
  // What only may write is served to READONLY clients of a replica: the server refuses its writes there
  // itself.
  const bool reads_of_replica = call.client.readonly && situation_.native_replica;
  const bool write = call.command.write || (call.command.may_write && !reads_of_replica);
  core::RouteQuery query = query_of(call.client, slot, write, call.asking);
  if (call.command.script && reads_of_replica) {
    const ScriptTraits traits = traits_of(call.command, call.arguments);
    query.write |= traits.declares && !traits.no_writes;
  }
  if (call.command.special == Special::import_keys && table_.mode[slot] == core::SlotMode::importing)
    query.asking = true;
  if (!call.command.pubsub) return query;
  query.of_channel = true;
  query.readonly_client = true;  // shard channels are served by replicas too, and a replica's SPUBLISH
  if (situation_.native_replica) query.write = false;  // is not in any replication stream
  // What has to be held is held all the same; the lease is needed all the same where this shard is primary.
  if (!table_.cluster_ok && situation_.allow_pubsubshard_when_down && !table_.writes_held) {
    query.write = false;
    query.allow_reads_when_down = true;
  }
  return query;
}

Decision Router::decide(const core::RouteQuery& query, const Command& command, const Arguments& arguments,
                        Instant now) {
  if (!core::keys_matter(table_, query.slot)) return core::decide(table_, query, now);
  if (leaves_database(command, arguments) && (!situation_.native_replica || query.readonly_client))
    return Decision::tryagain;
  KeysHereCounter counter(api_, ctx_, command.special == Special::migrate);
  count_keys(counter, command, arguments);
  return decide_by_keys(query, counter.found(), now);
}

Decision Router::decide_watched(const ClientState& client, std::string_view key, bool write, bool asking,
                                Instant now) {
  const auto query = query_of(client, core::key_slot(key), write, asking);
  if (!core::keys_matter(table_, query.slot)) return core::decide(table_, query, now);
  Strings name(api_);
  name.add(key);
  KeysHereCounter counter(api_, ctx_, false);
  count_key(counter, *name.data());
  return decide_by_keys(query, counter.found(), now);
}

// A replica tells READONLY clients where a key went, also who wants to write it.
Decision Router::decide_by_exact_keys(core::RouteQuery query, const core::KeysHere& keys, Instant now) {
  const Decision decision = core::decide_open(table_, query, keys, now);
  if (decision != Decision::moved || !query.readonly_client || !situation_.native_replica) return decision;
  query.write = false;
  const Decision read = core::decide_open(table_, query, keys, now);
  return read == Decision::ask || read == Decision::tryagain ? read : decision;
}

// An approximate lookup also finds keys that have expired. If that could matter, the command is held, and is judged again later.
Decision Router::decide_by_keys(const core::RouteQuery& query, const core::KeysHere& keys, Instant now) {
  const Decision decision = decide_by_exact_keys(query, keys, now);
  if (api_.key_lookup != KeyLookup::approximate || keys.present == 0) return decision;
  core::KeysHere expired = keys;
  expired.missing += std::exchange(expired.present, 0);
  return decide_by_exact_keys(query, expired, now) == decision ? decision : Decision::hold;
}

bool Router::leaves_database(const Command& command, const Arguments& arguments) {
  if (api_.GetServerVersion() < several_databases) return false;
  return command.special == Special::move ||
         (command.special == Special::copy && arguments.has_option(3, "db") && arguments.count > 4 &&
          arguments[4] != "0");
}

bool Router::holds(const Call& call) {
  const Instant now = runtime::instant_now();
  if (!table_.policy.routes_by_slot)
    return decide_in_set(call.command.write || call.command.may_write, now) == Decision::hold;
  const KeySlots keys = slots_of(call.command, call.arguments);
  if (keys.cross) return false;
  if (keys.slot == ClientState::no_slot)
    return core::decide_keyless_write(table_, now, call.command.may_flush()) == Decision::hold;
  const core::RouteQuery query = query_on(call, static_cast<core::Slot>(keys.slot));
  const bool looks = !table_.waiting_keys.empty();
  return (looks ? decide(query, call.command, call.arguments, now) : core::decide(table_, query, now)) ==
         Decision::hold;
}

Decision Router::decide_in_set(bool write, Instant now) const {
  if (table_.arriving || table_.settling[0] || table_.holds_all_commands(now)) return Decision::hold;
  // A former primary is a replica of nobody after a start, or behind the fence. Its clients would take what it has for the newest.
  if (situation_.native_replica)
    return table_.named_elsewhere || table_.outside ? Decision::serve : Decision::clusterdown;
  if (!core::leads_set(table_, now)) return Decision::clusterdown;
  return write && table_.writes_held ? Decision::hold : Decision::serve;
}

// By these two codes libraries know that they have to look for the primary.
Verdict Router::refusal_in_set(bool write) {
  ++counters_.clusterdown;
  if (write && situation_.native_replica)
    return {Decision::clusterdown, "READONLY You can't write against a read only replica."};
  const char* why =
      situation_.arbiter
          ? "This server is an arbiter, and has no data"
          : "This server is not the primary now: SWIM.STATUS shows which server is, or why there is none";
  return {Decision::clusterdown, std::string(write ? "READONLY " : "MASTERDOWN ") + why};
}

// This is for commands that cannot be redirected. The server itself refuses writes at a replica.
bool Router::is_copy_too_old(const Command& command, Instant now) const {
  const auto& bound = table_.read_bound;
  if (!bound.is_set || !situation_.native_replica || table_.arriving) return false;
  if (bound.allows_keyless(now) && !table_.policy.routes_by_slot) return false;
  if (!command.reads_data() || table_.holds_all_commands(now)) return false;
  return !bound.allows_keyless(now) || has_unproven_slot(table_);
}

Verdict Router::judge_in_set(const Call& call, Instant now) {
  const Command& command = call.command;
  if (is_copy_too_old(command, now)) return {Decision::clusterdown, too_old_text};
  if (!command.needs_data()) return {};
  const bool write = command.write || command.may_write;
  const Decision decision = decide_in_set(write, now);
  if (decision == Decision::hold) return {decision, held_text};
  if (situation_.native_replica && decision == Decision::serve) {
    const bool reads_keys = command.has_keys() && !command.pubsub && !command.write;
    if (const char* refusal = reads_keys ? core::set_replica_refusal(table_) : nullptr)
      return {Decision::clusterdown, refusal};
    // With replica-read-only no a former primary would go on acknowledging writes.
    const bool unguarded = command.write && (api_.GetContextFlags(ctx_) & context_flag::read_only) == 0;
    return unguarded || call.client.confirms == ClientState::Confirms::yes ? refusal_in_set(write)
                                                                           : Verdict{};
  }
  // A server with keys of its own is emptied before it joins.
  const bool empties =
      command.special == Special::flush && core::decide_keyless_write(table_, now, true) == Decision::serve;
  if (decision == Decision::serve || empties) return {};
  fence_.late_command(table_, now, call.client.id);
  return refusal_in_set(write);
}

Verdict Router::judge(const Call& call) {
  return judge(call, slots_of(call.command, call.arguments), runtime::instant_now());
}

Verdict Router::judge(const Call& call, KeySlots keys, Instant now) {
  if (!table_.policy.routes_by_slot) return judge_in_set(call, now);
  return keys.slot == ClientState::no_slot ? judge_keyless(call, now) : judge_keys(call, keys, now);
}

// The server's order: nobody serves the first key's slot, then several slots, then whose the slot is.
Verdict Router::judge_keys(const Call& call, KeySlots keys, Instant now) {
  const ClientState& client = call.client;
  const auto slot = static_cast<core::Slot>(keys.slot);
  if (!keys.cross && !situation_.exporting && core::serves_as_ever(table_, slot, now)) return {};
  if (call.command.special == Special::migrate && !keys.cross &&
      core::may_migrate_leftovers(table_, slot, now)) {
    if (find_migrate_option(call.arguments, "replace") >= call.arguments.count) return {};
    return {Decision::clusterdown, "ERR REPLACE would overwrite newer values with leftover keys"};
  }
  const core::RouteQuery query = query_on(call, slot);
  // Since 9.0 the keys of a transaction are looked for when EXEC comes.
  const bool is_queued = client.own_transaction || (client.in_transaction && situation_.server_transactions);
  const bool later = call.arguments.filter && is_queued && api_.GetServerVersion() >= several_databases &&
                     call.command.special != Special::migrate &&
                     !leaves_database(call.command, call.arguments);
  Decision decision = Decision::crossslot;
  const bool nobodys =
      table_.owner[slot] == core::RoutingTable::unowned && table_.outside_of(slot) == nullptr;
  if (!keys.cross || nobodys) {
    decision =
        later ? core::decide_open(table_, query, {}, now) : decide(query, call.command, call.arguments, now);
  }
  if (decision == Decision::hold && client.in_transaction) return {};  // nothing runs before EXEC
  if (decision == Decision::serve && situation_.exporting) note_silent(call.command, call.arguments, slot);
  if (decision == Decision::serve) return {};
  if (decision == Decision::hold) return {decision, held_text};
  return {decision, text_of(query, decision, now, client.id)};
}

// Without keys only writes need the lease: FLUSHALL, FUNCTION LOAD, scripts that name no key, PUBLISH.
Verdict Router::judge_keyless(const Call& call, Instant now) {
  if (is_copy_too_old(call.command, now)) return {Decision::clusterdown, too_old_text};
  if (!call.command.write && !call.command.may_write) return {};
  const Decision decision = core::decide_keyless_write(table_, now, call.command.may_flush());
  if (decision == Decision::hold && call.client.in_transaction) return {};
  if (decision == Decision::hold) return {decision, held_text};
  if (decision == Decision::serve || situation_.native_replica) return {};  // the server refuses its writes
  ++counters_.clusterdown;
  fence_.late_command(table_, now, call.client.id);
  return {Decision::clusterdown, "CLUSTERDOWN The cluster is down"};
}

Verdict Router::judge(CommandQueue& queue, ClientState& client, bool asking, Instant now) {
  const bool one_slot = queue.slot != ClientState::no_slot && !queue.several_slots && !queue.keyless_writes;
  if (one_slot && !situation_.exporting &&
      core::serves_as_ever(table_, static_cast<core::Slot>(queue.slot), now))
    return {};
  if (queue.several_slots) return {Decision::crossslot, crossslot_text};
  if (Verdict verdict = judge_together(queue, client, asking); verdict.decision != Decision::serve)
    return verdict;
  for (const auto& entry : queue.commands) {
    if (entry.command == nullptr) continue;
    const Arguments arguments = queue.arguments_of(api_, entry);
    Verdict verdict = judge({arguments, *entry.command, client, asking});
    if (verdict.decision != Decision::serve) return verdict;
  }
  return {};
}

// While a slot moves key by key, a transaction counts as one command with all of its keys.
Verdict Router::judge_together(CommandQueue& queue, const ClientState& client, bool asking) {
  const auto slot = static_cast<core::Slot>(queue.slot);
  if (queue.slot == ClientState::no_slot || !core::keys_matter(table_, slot)) return {};
  const Instant now = runtime::instant_now();
  core::RouteQuery query = query_of(client, slot, false, asking);
  KeysHereCounter counter(api_, ctx_, false);
  bool leaves = false;
  for (const auto& entry : queue.commands) {
    if (entry.command == nullptr) continue;
    const Arguments arguments = queue.arguments_of(api_, entry);
    query.write |= entry.command->write;
    leaves |= leaves_database(*entry.command, arguments);
    count_keys(counter, *entry.command, arguments);
  }
  const auto decision = leaves ? Decision::tryagain : decide_by_keys(query, counter.found(), now);
  if (decision == Decision::hold) return {decision, held_text};
  if (decision == Decision::serve) return {};
  return {decision, text_of(query, decision, now, client.id)};
}

Verdict Router::judge_waiting(const ClientState& client) {
  if (!table_.policy.routes_by_slot) return {};  // until this server steps down
  core::RouteQuery query;
  query.slot = static_cast<core::Slot>(client.waiting_slot);
  query.write = client.waiting_writes;
  query.readonly_client = client.readonly;
  const Instant now = runtime::instant_now();
  const Decision decision = core::decide(table_, query, now);
  if (decision != Decision::moved && decision != Decision::clusterdown) return {};
  return {decision, text_of(query, decision, now, client.id)};
}

std::string Router::text_of(const core::RouteQuery& query, Decision decision, Instant now,
                            std::uint64_t client) {
  switch (decision) {
    case Decision::moved: {
      ++counters_.moved;
      const auto [tls, ipv6] = connection_of(api_, client);
      return core::moved_text(table_, query.slot, tls, ipv6);
    }
    case Decision::crossslot: ++counters_.crossslot; return crossslot_text;
    case Decision::tryagain: return "TRYAGAIN Multiple keys request during rehashing of slot";
    case Decision::ask: {
      const auto [tls, ipv6] = connection_of(api_, client);
      return core::ask_text(table_, query.slot, tls, ipv6);
    }
    case Decision::serve:
    case Decision::hold:
    case Decision::clusterdown: break;
  }
  ++counters_.clusterdown;
  fence_.late_command(table_, now, client);
  return core::clusterdown_text(table_, query, now);
}

// ---- what it is ----

std::string Router::refusal_of(const Command& command, const Arguments& arguments) {
  std::string text;
  if (command.script) {
    if (table_.policy.routes_by_slot && traits_of(command, arguments).no_cluster)
      text = "ERR Can not run script on cluster, 'no-cluster' flag is set.";
  } else if (command.special == Special::flush && situation_.native_replica && table_.awaits_cutover) {
    // With replica-read-only no the server would allow it, and a takeover would then lose all keys.
    text = "READONLY You can't write against a read only replica.";
  } else if (command.special == Special::import_keys && runs_without_client) {
    // The server would exit if the value failed to load.
    if (arguments.count > 3 && !module_type_in(arguments[3]).empty())
      text =
          "ERR RESTORE of a module's value cannot be combined with a script that waits for replicas or for a "
          "failover";
  } else if (const auto refused = specials_.find(command.special, !table_.policy.routes_by_slot).refused) {
    text = refused(api_.GetServerVersion(), arguments.words());
  }
  if (!text.empty()) ++counters_.refused;
  return text;
}

bool Router::is_answered_here(const Command& command, const Arguments& arguments) {
  const auto ours = specials_.find(command.special, !table_.policy.routes_by_slot).ours;
  return ours && ours(table_, arguments);
}

const Command* Router::subcommand(const Command& command, const Arguments& arguments) {
  if (!command.container || arguments.count < 2) return nullptr;
  const bool question = command.special == Special::cluster && is_status_question(arguments[1]);
  return commands_.find(arguments[0], question ? "info" : arguments[1]);
}

unsigned Router::checks_of(const Command& command, const Arguments& arguments) {
  if (command.script) return traits_of(command, arguments).checks(command.checks);
  const Command* part = subcommand(command, arguments);
  if (part != nullptr) return part->checks;
  const bool is_for_recovery =
      command.special == Special::cluster && arguments.count > 1 && is_recovery_command(arguments[1]);
  return is_for_recovery ? command.checks | Checks::stale : command.checks;
}

ScriptTraits Router::traits_of(const Command& command, const Arguments& arguments) {
  return arguments.count > 1 ? scripts_.of(command, arguments[1]) : ScriptTraits{};
}

}  // namespace vswim::module
