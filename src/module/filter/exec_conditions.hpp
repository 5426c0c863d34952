// The conditions of EXEC, which Valkey 9.2 has introduced: any number of IFEQ key value, IFNE key value, NX key and XX key.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vswim::module {

struct ExecCondition {
  std::string key;
  std::optional<std::string> value;  // Without one, the condition is about the existence of the key.
  bool is_negated = false;
};

// `words` begin with EXEC. The result is empty if their syntax is wrong.
std::optional<std::vector<ExecCondition>> parse_exec_conditions(const std::vector<std::string_view>& words);

}  // namespace vswim::module
