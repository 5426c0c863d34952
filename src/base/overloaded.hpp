// Exhaustive visits of variants: std::visit(Overloaded{...}, value).
#pragma once

#include <variant>

namespace vswim {

template <class... Cases>
struct Overloaded : Cases... {
  using Cases::operator()...;
};
template <class... Cases>
Overloaded(Cases...) -> Overloaded<Cases...>;

// Whether the variant holds one of these alternatives.
template <class... Wanted, class... All>
bool holds(const std::variant<All...>& value) {
  return (std::holds_alternative<Wanted>(value) || ...);
}

}  // namespace vswim
