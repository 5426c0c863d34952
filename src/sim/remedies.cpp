#include "sim/remedies.hpp"

#include <algorithm>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "sim/availability.hpp"

namespace vswim::sim {

namespace {

constexpr int rounds_max = 12;  // Each round may forget only one server of a shard that is lost altogether.

bool all_slots_are_served(Cluster& cluster) {
  auto serving = live_nodes(cluster);
  std::erase_if(serving, [&](NodeIndex index) { return !cluster.serves(index); });
  for (std::size_t slot = 0; slot < core::slot_count; ++slot) {
    const auto serves_it = [&](NodeIndex index) {
      return cluster.node(index).core().routing().served.at(slot);
    };
    if (std::ranges::none_of(serving, serves_it)) return false;
  }
  return true;
}

// The text after each `start`, up to the first of the characters in `ends`.
std::vector<std::string> texts_after(std::string_view text, std::string_view start, std::string_view ends) {
  std::vector<std::string> found;
  for (auto at = text.find(start); at != std::string_view::npos; at = text.find(start)) {
    text.remove_prefix(at + start.size());
    found.emplace_back(text.substr(0, text.find_first_of(ends)));
  }
  return found;
}

}  // namespace

void follow_remedies(Cluster& cluster, NodeIndex asked) {
  const auto status = cluster.call(asked, {"STATUS", "JSON"}).value_or("");
  const auto levels = texts_after(status, R"({"level":")", "\"");
  const auto remedies = texts_after(status, R"("remedy":")", "\"");
  for (std::size_t finding = 0; finding < levels.size(); ++finding) {
    if (levels[finding] != "down") continue;
    for (const auto index : live_nodes(cluster)) {
      const auto start = "valkey-cli -h " + cluster.node(index).config().bus.ip_text() + " -p ";
      for (const auto& line : texts_after(remedies.at(finding), start, ";(")) {
        std::istringstream words(line);
        std::string port, command;
        words >> port >> command;
        if (!command.ends_with("CLUSTER")) continue;
        std::vector<std::string> arguments;
        for (std::string word; words >> word;) arguments.push_back(word);
        cluster.call(index, std::move(arguments));
        ++cluster.oracle().coverage.remedies;
      }
    }
  }
}

void check_remedies(Cluster& cluster, Rng rng) {
  auto alive = live_nodes(cluster);
  std::string lost;
  for (auto losses = 1 + rng.below(2); losses > 0 && alive.size() > 1; --losses) {
    const auto index = alive[rng.below(alive.size())];
    lost += " " + node_name(index);
    cluster.crash(index);
    std::erase(alive, index);
  }
  cluster.run_for(cluster.longest_ttl() * 2);  // The leases of before have ended.
  const auto patience = seconds(10) + cluster.longest_ttl() * 10;
  for (int round = 0; round < rounds_max; ++round) {
    if (cluster.wait_until([&] { return all_slots_are_served(cluster); }, patience, milliseconds(500)))
      return;
    follow_remedies(cluster, alive[rng.below(alive.size())]);
  }
  const auto text = cluster.call(alive.front(), {"STATUS"}).value_or("none");
  cluster.oracle().violations.add(
      "I29", "all", cluster.now(),
      "slots stay down after the loss of" + lost + ", and the status is:\n" + text);
}

}  // namespace vswim::sim
