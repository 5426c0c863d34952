#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace vswim {

// Returns the texts of all items, with `separator` between them.
template <class Items, class Text = std::identity>
std::string joined(const Items& items, std::string_view separator, const Text& text = {}) {
  std::string all;
  for (const auto& item : items) all.append(all.empty() ? "" : separator).append(std::invoke(text, item));
  return all;
}

}  // namespace vswim
