#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace vswim {

// Returns the texts of all items, with `separator` between them.
template <class Items, class Text = std::identity>
std::string joined(const Items& items, std::string_view separator, const Text& text = {}) {
  std::string all;
  std::size_t count = 0;
  for (const auto& item : items) all.append(count++ == 0 ? "" : separator).append(std::invoke(text, item));
  return all;
}

// The same for a list that may be long: it has the first `most` items, and counts the others.
template <class Items, class Text = std::identity>
std::string joined_briefly(const Items& items, std::size_t most, std::string_view separator,
                           const Text& text = {}) {
  std::string all;
  std::size_t count = 0;
  for (const auto& item : items) {
    if (count++ == most) return all + " and " + std::to_string(items.size() - most) + " more";
    all.append(count == 1 ? "" : separator).append(std::invoke(text, item));
  }
  return all;
}

}  // namespace vswim
