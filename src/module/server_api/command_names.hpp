// Under which names this server has its commands. rename-command changes them and COMMAND tells the old ones
// only, so the new ones are read where they were given: in the configuration file, in what that includes, and
// on the command line.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "module/server_api/directives.hpp"

namespace vswim::module {

class CommandNames {
 public:
  // As a line `rename-command <from> <to>`: `from` is a name of that moment; without `to` nobody can call the
  // command any more.
  void rename(std::string_view from, std::string_view to);
  // What the command called `own` does, `other` does too, which is there.
  void stand_in(std::string_view own, std::string_view other);
  // What to call a command whose own name this is: empty for one that is disabled.
  const char* of(const char* name) const { return renamed_.empty() ? name : find(name); }
  std::string of(std::string_view name) const { return of(std::string(name).c_str()); }

 private:
  const char* find(const char* name) const;

  struct Renamed {
    std::string own, now;
  };
  std::vector<Renamed> renamed_;
};

CommandNames command_names(const std::vector<Directive>& configuration);

}  // namespace vswim::module
