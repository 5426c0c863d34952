#include "sim/scenario/play.hpp"

#include <memory>
#include <optional>
#include <stdexcept>

#include "base/mutation.hpp"
#include "sim/scenario/actor.hpp"

namespace vswim::sim::scenario {

namespace {
// The lines before "cluster ..." say what world it is.
struct Setting {
  ClusterSettings world;
  Shape shape;
  std::map<std::string, std::int64_t> clocks;
};

struct Term {
  Phrase phrase;
  void (*apply)(Setting&, const Words& captured);
};
constexpr Term terms[] = {
    {{"seed <number>", "everything that is drawn: delays, ids, disk latencies"},
     [](Setting& setting, const Words& words) { setting.world.seed = number_of(words[0]); }},
    {{"ttl <duration>", "the lease T of every node"},
     [](Setting& setting, const Words& words) { setting.world.lease_ttl = duration_of(words[0]); }},
    {{"adaptive lease", "every node has swim.adaptive-lease, and remembers delays for 2 T to 4 T"},
     [](Setting& setting, const Words&) { setting.world.adaptive_lease = true; }},
    {{"arbiters <number>", "empty nodes besides the shards"},
     [](Setting& setting, const Words& words) {
       setting.shape.arbiters = static_cast<std::uint32_t>(number_of(words[0]));
     }},
    {{"losses <number>",
      "2: shards of two or three have two more witnesses, and may lose two voters at once"},
     [](Setting& setting, const Words& words) {
       setting.world.tolerated_losses = static_cast<std::uint32_t>(number_of(words[0]));
     }},
    {{"advise witnesses", "Cores tell who had better not be a witness, as they do in servers"},
     [](Setting& setting, const Words&) { setting.world.advises_witnesses = true; }},
    {{"serve without majority", "every node has swim.serve-without-majority"},
     [](Setting& setting, const Words&) { setting.world.serve_without_majority = true; }},
    {{"rebalance", "every node has swim.rebalance, which takes effect with \"place servers\""},
     [](Setting& setting, const Words&) { setting.world.rebalance = true; }},
    {{"one region", "every node has the same swim.region"},
     [](Setting& setting, const Words&) { setting.world.region = "east"; }},
    {{"append-only files",
      "servers keep these instead of dumps; \"the last save\" is a file that was cut short"},
     [](Setting& setting, const Words&) { setting.world.persistence = Persistence::append_only; }},
    {{"one data set", "every node has swim.slots no"},
     [](Setting& setting, const Words&) { setting.world.slots = false; }},
    {{"confirm writes", "clients want to hear of a write when no failover can lose it"},
     [](Setting& setting, const Words&) { setting.world.confirms = true; }},
    {{"confirm replicated writes", "and never of one that only the primary has"},
     [](Setting& setting, const Words&) { setting.world.confirms = setting.world.needs_replica = true; }},
    {{"clock <node> <rate>", "the rate error of its clock, such as +1%; without it clocks are exact"},
     [](Setting& setting, const Words& words) { setting.clocks[words[0]] = rate_of(words[1]); }},
};

// True when the command belonged to the setting.
bool set(Setting& setting, const Words& words) {
  for (const auto& term : terms) {
    if (const auto captured = match(term.phrase.form, words)) return term.apply(setting, *captured), true;
  }
  return false;
}

std::unique_ptr<Actor> raise_curtain(const Setting& setting, const Cluster::Tracer& tracer) {
  auto actor = std::make_unique<Actor>(setting.world, tracer);
  for (const auto& [name, ppm] : setting.clocks) actor->fix_clock(name, ppm);
  actor->form(setting.shape);
  return actor;
}

void switch_off([[maybe_unused]] const std::string& rule) {
#ifdef VSWIM_MUTATIONS
  mutation::switched_off() = rule;
#endif
}
}  // namespace

std::vector<Phrase> known_settings() {
  std::vector<Phrase> all;
  for (const auto& term : terms) all.push_back(term.phrase);
  return all;
}

Played play(const Script& script, const PlayOptions& options) {
  Played played;
  Setting setting;
  std::unique_ptr<Actor> actor;
  switch_off("");
  for (const auto& command : script.commands) {
    try {
      if (actor != nullptr) {
        actor->act(command.words);
      } else if (command.words[0] == "cluster") {
        for (std::size_t i = 1; i < command.words.size(); ++i)
          setting.shape.data_nodes.push_back(static_cast<std::uint32_t>(number_of(command.words[i])));
        actor = raise_curtain(setting, options.tracer);
        switch_off(options.mutate);
      } else if (!set(setting, command.words)) {
        throw std::invalid_argument("no line before \"cluster\" reads \"" + joined(command.words) +
                                    "\"; simulate scenario --language has them all");
      }
    } catch (const std::invalid_argument& error) {
      fail(script.path, command.line, error.what());
    } catch (const Unmet& unmet) {
      played.complaints.push_back(
          {"expect", script.path + ":" + std::to_string(command.line) + ": " + unmet.what});
      break;
    }
  }
  switch_off("");
  if (actor == nullptr) return played;
  if (played.complaints.empty()) actor->end();
  for (const auto& violation : actor->cluster().oracle().violations.first()) {
    const auto ms = (violation.at - actor->teller().begun()).ms();
    played.complaints.push_back({violation.invariant, violation.invariant + " at " + std::to_string(ms) +
                                                          " ms, " + violation.node + ": " +
                                                          violation.reason});
  }
  played.trace = actor->teller().lines();
  return played;
}

}  // namespace vswim::sim::scenario
