#include "module/commands/special_commands.hpp"

#include <array>

#include "module/commands/all_command.hpp"
#include "module/commands/cluster_command.hpp"
#include "module/commands/command_context.hpp"
#include "module/commands/config_command.hpp"
#include "module/commands/connection_commands.hpp"
#include "module/commands/debug_command.hpp"
#include "module/commands/latency_command.hpp"
#include "module/commands/migrate_command.hpp"
#include "module/commands/own_transaction.hpp"
#include "module/commands/refused_commands.hpp"
#include "module/commands/server_transaction.hpp"
#include "module/commands/set_commands.hpp"
#include "module/commands/shutdown_command.hpp"
#include "module/commands/visible_keys.hpp"

namespace vswim::module {
namespace {

using Words = std::vector<String*>;

bool always(const core::RoutingTable&, const Arguments&) { return true; }
bool alone(const core::RoutingTable&, const Arguments& arguments) { return arguments.count == 1; }

constexpr SpecialCommand special_commands[] = {
    {.kind = Special::none},

    // ---- answered by this module: the server has no such command, or knows of no cluster ----
    {.kind = Special::cluster,
     .before = before_cluster,
     .ours = always,
     .answer = answer_cluster,
     .counted = true},
    {.kind = Special::cluster_scan,
     .ours = always,
     .answer = [](const CommandContext& context, Ctx* ctx, const Words& words,
                  bool asking) { context.cluster_scan.run(ctx, words, asking); },
     .counted = true},
    {.kind = Special::info,
     .ours = always,
     .answer = [](const CommandContext& context, Ctx* ctx, const Words& words,
                  bool) { context.info.answer(ctx, words); }},
    {.kind = Special::config, .ours = config_concerns_cluster, .answer = answer_config},
    {.kind = Special::keyspace, .ours = copies_are_here, .answer = answer_visible_keys},
    {.kind = Special::debug,
     .before = before_debug,
     .ours = is_debug_slotmigration,
     .answer = answer_debug,
     .counted = true},
    {.kind = Special::shutdown,  // hands over first
     .before = before_shutdown,
     .answer = answer_shutdown,
     .counted = true},
    {.kind = Special::publish,  // where the server cannot publish it now (Filter::on_publish)
     .answer = [](const CommandContext& context, Ctx* ctx, const Words& words,
                  bool asking) { context.publications.answer(ctx, words, asking); }},
    {.kind = Special::asking, .ours = alone, .answer = answer_asking, .counted = true},

    // ---- transactions ----
    {.kind = Special::multi, .before = before_multi, .counted = true},
    {.kind = Special::exec, .before = before_exec, .counted = true},
    {.kind = Special::discard, .before = before_discard, .counted = true},
    {.kind = Special::watch, .before = before_watch},
    {.kind = Special::unwatch, .before = before_unwatch},

    // ---- what changes a connection, or what is known of it ----
    {.kind = Special::readonly, .before = before_readonly, .answer = answer_readonly},
    {.kind = Special::readwrite, .before = before_readonly, .answer = answer_readonly},
    {.kind = Special::reset, .before = before_reset},
    {.kind = Special::quit},
    {.kind = Special::client,
     .before = before_client,
     .ours = asks_for_clients,
     .answer = answer_client_list},
    {.kind = Special::password, .before = before_password},
    {.kind = Special::replconf, .before = before_replconf},
    {.kind = Special::psync, .before = before_psync},
    {.kind = Special::acl, .before = before_acl, .answer = answer_acl_load},
    {.kind = Special::functions, .before = before_function},

    // ---- what a member of a cluster does not run ----
    {.kind = Special::select, .refused = refused_select},
    {.kind = Special::swapdb, .refused = refused_swapdb},
    {.kind = Special::move, .refused = refused_move},
    {.kind = Special::copy, .refused = refused_copy},
    {.kind = Special::sort, .refused = refused_sort},
    {.kind = Special::replicaof, .refused = refused_replicaof},
    {.kind = Special::failover, .refused = refused_failover, .answer = answer_failover, .counted = true},

    // ---- what the routing asks for ----
    {.kind = Special::import_keys},
    {.kind = Special::migrate, .ours = names_keys_first, .answer = answer_migrate},
    {.kind = Special::flush},
    {.kind = Special::stream_read},
    {.kind = Special::module_load, .refused = refused_module_load},

    // ---- what no failover may lose ----
    {.kind = Special::wait, .before = before_wait, .answer = answer_wait},
    {.kind = Special::wait_for_files, .before = before_waitaof},

    // ---- what the server counts by the names of orders ----
    {.kind = Special::latency, .ours = asks_for_histograms, .answer = answer_histograms},

    // ---- what a replica sends first: it gives up if that is answered with MISCONF ----
    {.kind = Special::ping,
     .ours = [](const core::RoutingTable& table,
                const Arguments& arguments) { return table.admits_replicas && arguments.count == 1; },
     .answer = [](const CommandContext& context, Ctx* ctx, const Words&,
                  bool) { context.api.ReplyWithSimpleString(ctx, "PONG"); },
     .counted = true},

    // ---- in one data set only ----
    {.kind = Special::role, .answer = answer_role},
};

// What is otherwise in one data set. An entry without more is the server's own command there.
constexpr SpecialCommand otherwise_in_sets[] = {
    {.kind = Special::cluster_scan, .refused = refused_without_cluster, .before = refuse_in_set},
    {.kind = Special::info, .before = before_role, .ours = always},
    {.kind = Special::debug},
    {.kind = Special::asking},
    {.kind = Special::multi, .before = before_multi_in_set},
    {.kind = Special::exec, .before = before_exec_in_set},
    {.kind = Special::select},
    {.kind = Special::swapdb},
    {.kind = Special::move},
    {.kind = Special::copy},
    {.kind = Special::sort},
    {.kind = Special::replicaof, .refused = refused_replicaof_in_set},
    {.kind = Special::failover, .ours = always},
    {.kind = Special::role, .before = before_role},
};

constexpr auto in_sets = [] {
  auto all = std::to_array(special_commands);
  for (const SpecialCommand& other : otherwise_in_sets) all[static_cast<std::size_t>(other.kind)] = other;
  return all;
}();

// In the enumeration's order: found by its number.
consteval bool in_order() {
  for (std::size_t i = 0; i < std::size(special_commands); ++i) {
    if (static_cast<std::size_t>(special_commands[i].kind) != i) return false;
  }
  return std::size(special_commands) == special_kinds;
}
static_assert(in_order());

}  // namespace

const SpecialCommand& special_command(Special kind, bool in_set) {
  return (in_set ? in_sets.data() : special_commands)[static_cast<std::size_t>(kind)];
}

SpecialCommands all_special_commands() { return {special_command, in_own_transaction, on_queued}; }

}  // namespace vswim::module
