// How every command reads and what it does, for people, for errors and for Actor::act.
#include <stdexcept>

#include "sim/scenario/actor.hpp"

namespace vswim::sim::scenario {

std::span<const Actor::Verb> Actor::verbs() {
  static constexpr Verb all[] = {
      {{"run <duration>", "time passes"}, &Actor::run},
      {{"wait until <condition> [within <duration>]", "time passes until it is true, 10 s at most"},
       &Actor::wait},
      {{"expect <condition>", "it is true now"}, &Actor::expect},
      {{"always <condition>", "it is true from here on, looked at every millisecond"}, &Actor::always},
      {{"never <condition>", "it is not"}, &Actor::never},
      {{"relax", "ends every always and never"}, &Actor::relax},

      {{"crash <node>... [losing what waits | with last words | with stand-ins]",
        "kill -9 (\"all\": everybody). What was not synced may be lost, or surely is; with last words the "
        "others "
        "hear of the death a millisecond later; with stand-ins the keepers also vote, 40 ms later"},
       &Actor::crash},
      {{"dismiss <node>...", "their stand-ins end"}, &Actor::dismiss},
      {{"crash <node> before|after <record> [of <shard>]",
        "dies at its next write of State, Promise, Ttl, Accept, Moved, or an Accept with a Seal or without "
        "(Plain): before it is durable, or when it is and nobody has heard of it"},
       &Actor::crash},
      {{"end <node>...", "saves everything and is gone"}, &Actor::end_orderly},
      {{"restart <node>... [without data | from the last save | without disk | damaged] [loading slowly]",
        "without its disk it is another node; damaged: it refuses to start, and its operator takes the disk "
        "away"},
       &Actor::restart},
      {{"move <node> [seeds <node>...]", "another address for its next start"}, &Actor::move},
      {{"clock <node> <rate>", "the rate error of its clock from its next start on: +1%"}, &Actor::clock},
      {{"slew <node> <rate>",
        "until it ends the clocks of its kernel, and so its timers, run at another rate than that of leases"},
       &Actor::slew},
      {{"latency between regions <duration>", "everything that crosses between them takes this much longer"},
       &Actor::set_latency},
      {{"region east|west <node>...", "sets their swim.region"}, &Actor::set_region},
      {{"drain <node>...", "sets their swim.drain"}, &Actor::drain},
      {{"no failover <node>...", "sets their cluster-replica-no-failover"}, &Actor::forbid_failover},
      {{"cease confirming", "clients no longer ask for confirmations, as after their last WAIT"},
       &Actor::stop_confirming},
      {{"place servers", "sets swim.shards 1 on every node, so that free servers become replicas"},
       &Actor::place_servers},
      {{"delay replication <node> <node> <duration>",
        "the second server receives no data from the first, but the bus works"},
       &Actor::delay_replication},
      {{"add <new name>", "a fresh node that knows nobody"}, &Actor::add},
      {{"add a follower of <node> [at port <number>]",
        "a plain server elsewhere that is no member; its port is that of members"},
       &Actor::add},
      {{"call <new name> the witness|learner|primary of <shard>",
        "a name for whom hashing, or an election, chose"},
       &Actor::call},

      {{"pause main|node <node> <duration>", "one of its threads stands still"}, &Actor::pause},
      {{"script <node> <duration>", "its main thread runs a script, during which the server keeps its lease"},
       &Actor::run_script},
      {{"stop <node> <duration> [unheard <duration>]",
        "both do; unheard: its server goes on, and asks its primary for a sync, so much sooner than others "
        "hear "
        "that it lives"},
       &Actor::stop},
      {{"resume <node>...", "they go on"}, &Actor::resume},
      {{"stall disk of <node> <duration>", "nothing becomes durable"}, &Actor::stall},
      {{"slow disk of <node> <duration>", "from here on every write takes so long"}, &Actor::slow},

      {{"cut <node> [->] <node>", "their link, or one direction of it"}, &Actor::cut},
      {{"isolate <node>...", "from everybody"}, &Actor::isolate},
      {{"split <node>... | <node>...", "the two sides do not reach each other"}, &Actor::split},
      {{"mend <node> <node>", "their link"}, &Actor::mend},
      {{"heal", "every link"}, &Actor::heal},
      {{"weather calm", "no link loses anything"}, &Actor::weather},
      {{"weather [loss|duplicates|stragglers <percent>]...", "of every link: weather loss 10% stragglers 5%"},
       &Actor::weather},
      {{"garbage <number> to <node>", "datagrams of random bytes"}, &Actor::garbage},
      {{"drop [next] <message> [<node>|* -> <node>|*] [of <shard>]", "loses such messages, or the next one"},
       &Actor::letters},
      {{"hold [next] <message> [<node>|* -> <node>|*] [of <shard>]", "keeps them on their way"},
       &Actor::letters},
      {{"copy [next] <message> [<node>|* -> <node>|*] [of <shard>]", "keeps a copy of them"},
       &Actor::letters},
      {{"release [<message>]", "ends those rules and delivers what they kept"}, &Actor::release},
      {{"forget [<message>]", "ends them and throws it away"}, &Actor::forget},

      {{"write <key> at <node> [for <duration>]",
        "a client's write: served, moved or clusterdown. One that lasts keeps the main thread busy; past the "
        "lease "
        "it is never answered"},
       &Actor::write},
      {{"propose <register>=<value>... at <node> [expecting nothing | expecting what was remembered]",
        "a batch for the shard log, against what that Core knows: ok, stale, failed or unknown. "
        "primaryship=A2 is what a failover writes"},
       &Actor::propose},
      {{"remember <register> at <node>", "the revision that its Core knows, for a later proposal"},
       &Actor::remember},
      {{"gossip <register>=[<value>]... at <node>", "one batch for the whole cluster; no value: deleted"},
       &Actor::gossip},
      {{"command <node> CLUSTER <arguments>",
        "names stand for ids, former:A2 for the id before its disk was lost"},
       &Actor::command},
      {{"meet <node> <node>", "CLUSTER MEET"}, &Actor::meet},
      {{"shutdown <node> [and end]",
        "hands over and gives its lease back; its process ends as soon as it may, or else by a crash"},
       &Actor::shutdown},
      {{"cancel shutdown <node>", "it goes on after all"}, &Actor::cancel},
  };
  return all;
}

void puzzled(const Words& words) {
  std::string forms;
  for (const auto& verb : Actor::verbs()) {
    if (verb.phrase.verb() == words[0]) forms.append(forms.empty() ? "" : ", or ").append(verb.phrase.form);
  }
  throw std::invalid_argument("\"" + joined(words) + "\" should read: " + forms);
}

}  // namespace vswim::sim::scenario
