// The program `simulate`. usage() tells its words; sim/scenario and sim/main_swim have programs of their own in it.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutation.hpp"
#include "sim/checkers/invariants.hpp"
#include "sim/cutover/cutover_run.hpp"
#include "sim/main_jobs.hpp"
#include "sim/main_swim.hpp"
#include "sim/parse_number.hpp"
#include "sim/regions/regions_run.hpp"
#include "sim/report.hpp"
#include "sim/scenario/main_scenario.hpp"
#include "sim/self_forming.hpp"

namespace {

using namespace vswim;
using sim::parse_number;

constexpr double mutated_seconds_max = 120;

struct Options {
  std::string verb;
  sim::Jobs jobs;
  sim::RunSettings run;
  double minutes = 2;
  std::string mutate, until;
  bool json = false, trace = false;
  sim::RunResult (*world)(const sim::RunSettings&, sim::Cluster::Tracer) = sim::run_shard_seed;
};

int usage() {
  std::fprintf(
      stderr,
      "usage: simulate shard --seeds A-B [--until INVARIANT] [--limit SECONDS] [--jobs N] [--json] [world]\n"
      "       simulate replay --seed N [--trace] [world]      one of these runs again\n"
      "       simulate invariants                             what the names in a red line promise\n"
      "       simulate scenario | swim --help                 other programs, with their flags\n"
      "world, the same for a replay:\n"
      "  --minutes M           of faults, 2 by default; then everything is healed and has to become whole\n"
      "  --clock-error-ppm E   of every clock, up to so much (10000: what the protocol allows)\n"
      "  --at-writes           every seed crashes nodes at their writes and changes machines; else some do\n"
      "  --returns-with-less   in every seed primaries come back with less than replicas that cannot say so\n"
      "  --losses 1|2          how many voters a shard may lose at once\n"
      "  --forming             fresh servers that form a cluster by themselves\n"
      "  --cutover             fresh servers that follow another cluster, and take over from it\n"
      "  --regions             two regions with bounded reads, partitions, switchovers and promotions\n"
      "  --shared              administrators change users with SWIM.ALL\n"
      "  --confirmed           clients that want confirmed writes\n"
      "  --append-only         servers keep append-only files instead of dumps\n"
      "  --set                 two to five servers keep one data set without slots\n"
      "  --mutate NAME|list    (mutation build) without this rule, up to the first red seed or two minutes\n"
      "others:\n"
      "  --until INVARIANT     ends at the first seed that breaks it\n"
      "  --limit SECONDS       no seed is begun later\n"
      "  --trace               what every node says of itself\n"
      "  --json                only the last line, which is JSON always\n"
      "Exit status: 0 no violation, 1 violations, 2 wrong usage.\n");
  return 2;
}

bool parse_seeds(std::string_view text, sim::Jobs& jobs) {
  const auto dash = text.find('-');
  const auto last = dash == std::string_view::npos ? text : text.substr(dash + 1);
  return parse_number(text.substr(0, dash), jobs.first) && parse_number(last, jobs.last);
}

bool take_option(Options& options, std::string_view word, const std::string& value) {
  if (word == "--seeds") return parse_seeds(value, options.jobs);
  if (word == "--seed") return parse_seeds(value, options.jobs) && options.jobs.first == options.jobs.last;
  if (word == "--minutes") return parse_number(value, options.minutes);
  if (word == "--clock-error-ppm") return parse_number(value, options.run.clock_error_ppm);
  if (word == "--losses") return parse_number(value, options.run.tolerated_losses);
  if (word == "--limit") return parse_number(value, options.jobs.seconds_max);
  if (word == "--jobs") return parse_number(value, options.jobs.processes);
  if (word == "--until") {
    options.until = value;
    return true;
  }
  options.mutate = value;
  return word == "--mutate";
}

std::optional<Options> parse(int count, char** words) {
  if (count < 2) return std::nullopt;
  Options options;
  options.jobs.processes = static_cast<std::uint32_t>(std::max(1L, sysconf(_SC_NPROCESSORS_ONLN)));
  options.verb = words[1];
  if (options.verb != "shard" && options.verb != "replay") return std::nullopt;
  for (int i = 2; i < count; ++i) {
    const std::string_view word = words[i];
    if (word == "--json") {
      options.json = true;
    } else if (word == "--trace") {
      options.trace = true;
    } else if (word == "--forming") {
      options.world = sim::run_forming_seed;
    } else if (word == "--cutover") {
      options.world = sim::run_cutover_seed;
    } else if (word == "--regions") {
      options.world = sim::run_regions_seed;
    } else if (word == "--shared") {
      options.run.shares_configuration = true;
    } else if (word == "--confirmed") {
      options.run.confirms = true;
    } else if (word == "--returns-with-less") {
      options.run.returns_with_less = true;
    } else if (word == "--append-only") {
      options.run.persistence = sim::Persistence::append_only;
    } else if (word == "--set") {
      options.run.slots = false;
    } else if (word == "--at-writes") {
      options.run.at_writes = true;
    } else if (i + 1 >= count || !take_option(options, word, words[++i])) {
      return std::nullopt;
    }
  }
  const auto& jobs = options.jobs;
  const bool sane = options.minutes > 0 && options.minutes <= 100'000 && jobs.last >= jobs.first &&
                    jobs.processes > 0 && jobs.processes <= 256 && options.run.clock_error_ppm >= 0 &&
                    options.run.clock_error_ppm < 500'000 && options.run.tolerated_losses >= 1 &&
                    options.run.tolerated_losses <= 2;
  if (!sane) return std::nullopt;
  if (!options.mutate.empty() && options.jobs.seconds_max == 0)
    options.jobs.seconds_max = mutated_seconds_max;
  options.run.safety = Duration{static_cast<std::int64_t>(options.minutes * 60e9)};
  return options;
}

void print_trace(sim::WorldTime now, sim::NodeIndex node, std::string_view text) {
  std::printf("%12.6f n%u %.*s\n", static_cast<double>(now.ns) / 1e9, node, static_cast<int>(text.size()),
              text.data());
}

void list_mutations() {
#ifdef VSWIM_MUTATIONS
  for (const auto rule : mutation::rules()) std::printf("%.*s\n", static_cast<int>(rule.size()), rule.data());
#else
  std::fprintf(stderr, "simulate: only a build with the preset `mutation` has mutations\n");
#endif
}

bool switch_off(const std::string& name) {
  if (name.empty()) return true;
#ifdef VSWIM_MUTATIONS
  mutation::switched_off() = name;
  if (mutation::rules().contains(name)) return true;
  std::fprintf(stderr, "simulate: no such mutation: %s\n", name.c_str());
#else
  std::fprintf(stderr, "simulate: this build has no mutations; configure with the preset `mutation`\n");
#endif
  return false;
}

}  // namespace

int main(int count, char** words) {
  if (count > 1 && std::string_view(words[1]) == "scenario")
    return sim::scenario::main_scenario(count - 2, words + 2);
  if (count > 1 && std::string_view(words[1]) == "swim") return sim::main_swim(count - 2, words + 2);
  if (count == 2 && std::string_view(words[1]) == "invariants") {
    for (const auto& [name, promise, files] : sim::invariants)
      std::printf("%-9s%s (%s)\n", name, promise, files);
    return 0;
  }
  const auto options = parse(count, words);
  if (!options) return usage();
  if (options->mutate == "list") {
    list_mutations();
    return 0;
  }
  if (!switch_off(options->mutate)) return 2;
  const auto started = std::chrono::steady_clock::now();
  const auto run = [&](std::uint64_t seed) {
    auto settings = options->run;
    settings.seed = seed;
    const auto tracer = options->trace ? sim::Cluster::Tracer(print_trace) : sim::Cluster::Tracer{};
    auto result = options->world(settings, tracer);
    std::fflush(stdout);  // of the trace: workers end without it
    return result;
  };
  sim::Total total(options->until);
  const auto tell = [&](const sim::RunResult& result) {
    total.add(result);
    if (!options->json) std::fputs(sim::line_of(result).c_str(), stdout);
    std::fflush(stdout);
    // A mutation is found by its first red seed; --until asks for a seed that breaks one invariant.
    const auto& seen = result.violations.first();
    const bool found = std::ranges::any_of(
        seen, [&](const auto& violation) { return violation.invariant == options->until; });
    return !found && (options->mutate.empty() || seen.empty());
  };
  if (options->verb == "replay") {
    tell(run(options->jobs.first));
  } else {
    sim::run_jobs(options->jobs, run, tell);
  }
  const std::chrono::duration<double> wall = std::chrono::steady_clock::now() - started;
  std::fputs(total.json(options->mutate, options->minutes, wall.count()).c_str(), stdout);
  return total.violations() == 0 ? 0 : 1;
}
