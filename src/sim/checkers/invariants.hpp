// What each name in a red line promises, and who watches it: a file of this folder, or of src/sim.
#pragma once

#include <set>
#include <string>

namespace vswim::sim {

struct Invariant {
  const char *name, *promise, *files;
};

constexpr Invariant invariants[] = {
    {"I1", "a promised ballot never falls on disk", "promises"},
    {"I2", "a ballot has at most one leader", "one_leader"},
    {"I3", "the same revision and ballot mean the same log, everywhere", "chains, durable_commits"},
    {"I4", "a committed revision never changes or vanishes; none is called committed that no majority has",
     "durable_commits, commits"},
    {"I5", "a leader holds all that was committed below its ballot", "complete_leaders"},
    {"I6", "revisions are dense", "commits"},
    {"I7", "a committed batch matched wholly or changed nothing", "history, commits"},
    {"I8", "\"ok\" means committed, \"failed\" means never", "answers, history"},
    {"I9", "every Core with a lease has applied whatever was acknowledged", "acknowledged"},
    {"I10", "at most one primary of a shard serves; who answers a command has served until then",
     "one_primary"},
    {"I11", "the leases of leaders never overlap", "leader_leases"},
    {"I12", "no commit in an epoch after its stop entry; no new epoch before that is committed",
     "sealed_epochs"},
    {"I13", "a witness never leads", "witnesses"},
    {"I14", "a voter that lost its memory never votes under its old uuid", "voter_memory, node.cpp"},
    {"I15", "after a start a voter keeps what it may have promised, and tells of leases that may run",
     "silence"},
    {"I16",
     "a lease ends at its deadline, at a gap of the clock and at a stall; nobody with one is called FAIL",
     "core_leases, failed_peers"},
    {"I17", "every proposal is answered; a stable majority has a leader within 10 T",
     "answered_in_time, recovery.cpp"},
    {"I18", "files, tails, seats and registers of gossip stay bounded", "bounded"},
    {"I19", "gossip: no revision falls, no half batch shows, and all agree in the end",
     "gossip_reads, recovery.cpp"},
    {"I20", "two shards that have met do not both serve a slot for long", "slot_overlap, recovery.cpp"},
    {"I21",
     "no key of a lost slot goes before another shard holds the slot; what moves arrives whole; none is left",
     "dropped_slots, moved_slots, recovery.cpp"},
    {"I22",
     "only the leased primary gives syncs; none resumes with less over a replica that ran on with more; "
     "a copy has a term of its own shard",
     "sync_sources, restarted_primaries"},
    {"I23", "a planned failover loses no acknowledged write", "planned_handovers"},
    {"I24", "a cluster that forms itself deals its slots out once", "one_dealer, self_forming.cpp"},
    {"I25", "who serves a slot has every write of it that was confirmed, while one who had it runs on",
     "confirmed_writes"},
    {"I26", "a primary whose lease has had no gap since it serves is not replaced as one that has left",
     "steady_primaries"},
    {"I27", "a primary does not withdraw from gossip a slot that its shard keeps", "kept_slots"},
    {"I28", "after the status has said OK, every shard survives the loss of any one server",
     "availability.cpp"},
    {"I29", "when servers are lost for good, the commands that the status prints end the outage",
     "remedies.cpp"},
    {"I30",
     "the source accepts no write for a slot that is served here; after a forced cutover, once it has been "
     "reached",
     "cutover/clients.cpp"},
    {"I31",
     "an orderly cutover loses no acknowledged write, and a forced one serves the newest copy that a "
     "follower has",
     "cutover/clients.cpp"},
    {"I32", "a follower has every write that is older than the lag that it reports", "cutover/clients.cpp"},
    {"I33", "a change by SWIM.ALL that has succeeded is never undone, except by a later one",
     "administrators.cpp"},
    {"I34", "a server that returns has the current users before it answers clients", "administrators.cpp"},
    {"I35", "a replica answers only if it has every write that is older than swim.replica-max-age-ms",
     "regions/ledger.cpp"},
    {"I36",
     "a shard's primary, votes and confirmations stay at home, and a partition between regions fails no "
     "write and delays no failover there",
     "regions/regions_run.cpp"},
    {"I37",
     "a switchover lets no lease expire and loses no write, nor does a restart of the home; a promotion "
     "loses none from before the "
     "time that it reports",
     "regions/ledger.cpp"},
    {"history", "answers, order and reads agree with the committed log, in real time", "history"},
    {"answers", "every proposal is answered once", "answers"},
    {"disk", "what a node writes can be read", "seat_files"},
    {"liveness", "when all is well again the cluster becomes whole", "recovery.cpp, self_forming.cpp"},
    {"spin", "events come to an end", "run.cpp"},
    {"assert", "no process dies", "main_jobs.cpp"},
    {"expect", "the scenario's own expectations", "scenario/"},
};

inline std::string promises_of(const std::set<std::string>& names) {
  std::string text;
  for (const auto& [name, promise, files] : invariants) {
    if (!names.contains(name)) continue;
    text.append("  ").append(name).append(": ").append(promise).append(" (").append(files).append(")\n");
  }
  return text;
}

}  // namespace vswim::sim
