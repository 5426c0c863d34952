// SENTINEL and INFO: the set in a stock Sentinel's words. All values of a state are strings, and their order counts: some clients
// read them by position.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "sentinel/settings.hpp"
#include "sentinel/watch.hpp"
#include "sentinel/words.hpp"

namespace vswim::sentinel {

struct Port {  // what all of its connections share
  Settings settings;
  Watch watch{settings.name};
  Instant opened_at{};
  std::size_t connections = 0, connections_refused = 0;
  std::vector<Words> scripts{};  // the command line that runs, and those that wait
};

struct Question {
  Port& port;
  Instant now;
  const Address& local;  // what the client has connected to
  const Words& words;
};

struct Subcommand {
  enum class Needs : std::uint8_t {
    nothing,
    set,
    majority
  };  // set: the third word is its name; majority: that, too
  std::string_view name, alias;
  int arity;  // words in all; negative: at least
  Needs needs;
  bool waits;  // for the next primary
  Reply (*answer)(const Question& question);
};

const Subcommand* find_subcommand(std::string_view lower_name);        // of SENTINEL
Reply answer(const Subcommand& subcommand, const Question& question);  // Null stands for no array
Reply info(const Question& question);
Reply wrong_arity(const std::string& command);

}  // namespace vswim::sentinel
