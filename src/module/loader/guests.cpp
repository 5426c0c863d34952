#include "module/loader/guests.hpp"

#include <algorithm>

#include "module/server_api/addresses.hpp"

namespace vswim::module {

void Guests::meet_server(const Api& its_api, Ctx* on_load) {
  if (find_in_server != nullptr) return;
  api = its_api;
  find_in_server = find_function_of(on_load);
}

Guest* Guests::of(const Ctx* ctx) {
  if (all.empty() || ctx == nullptr || module_address(ctx) == nullptr) return nullptr;
  const auto found = std::ranges::find(all, module_address(ctx), &Guest::module);
  return found == all.end() ? nullptr : &*found;
}

Guest* Guests::named(std::string_view name) {
  const auto found = std::ranges::find(all, name, &Guest::name);
  return found == all.end() ? nullptr : &*found;
}

Guests& guests() {
  static auto* const all = new Guests;  // The threads of a guest may still run while the process exits.
  return *all;
}

}  // namespace vswim::module
