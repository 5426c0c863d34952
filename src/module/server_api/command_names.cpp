#include "module/server_api/command_names.hpp"

#include "base/text.hpp"

namespace vswim::module {

void CommandNames::rename(std::string_view from, std::string_view to) {
  for (Renamed& renamed : renamed_) {
    if (!renamed.now.empty() && equal_ignoring_case(renamed.now, from)) return void(renamed.now = to);
  }
  renamed_.push_back({std::string(from), std::string(to)});
}

void CommandNames::stand_in(std::string_view own, std::string_view other) {
  const std::string now = of(other);
  for (Renamed& renamed : renamed_) {
    if (equal_ignoring_case(renamed.own, own)) return void(renamed.now = now);
  }
  renamed_.push_back({std::string(own), now});
}

const char* CommandNames::find(const char* name) const {
  for (const Renamed& renamed : renamed_) {
    if (equal_ignoring_case(renamed.own, name)) return renamed.now.c_str();
  }
  return name;
}

CommandNames command_names(const std::vector<Directive>& configuration) {
  CommandNames names;
  for (const Directive& words : configuration) {
    if (words.size() == 3 && equal_ignoring_case(words[0], "rename-command"))
      names.rename(words[1], words[2]);
  }
  return names;
}

}  // namespace vswim::module
