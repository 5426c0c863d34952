// Seed names to addresses without ever holding up a thread that matters: numeric ones at once, names by the
// system's resolver on a thread of their own, which is left alone when it takes long (a broken DNS must not
// delay a shutdown).
#pragma once

#include <cstdint>
#include <future>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/address.hpp"
#include "runtime/seed_lookup.hpp"

namespace vswim::runtime {

class SeedResolver {
 public:
  using Seeds = std::vector<std::pair<std::string, std::uint16_t>>;

  // `announced` may lack its IP address.
  SeedResolver(Seeds seeds, std::uint16_t bus_port, const Address& announced);

  bool has_seeds() const { return !seeds_.empty(); }
  void start();  // nothing happens when a run is under way
  // The addresses, once, after a run has ended. Names that do not resolve are missing.
  std::optional<std::vector<Address>> poll();
  // What a person should know of the last run: which names failed, or that none does any more. Empty when
  // that was said before.
  std::string news();
  const SeedLookup& lookup() const { return lookup_; }  // of the run that poll() gave last

 private:
  struct Found {
    std::vector<Address> addresses;
    SeedLookup lookup;
  };
  static Found resolve_all(const Seeds& seeds);

  bool is_own(const Address& seed) const;

  Seeds seeds_;
  std::uint16_t bus_port_;
  Address announced_;
  bool names_ = false;
  std::optional<Found> ready_;
  std::optional<std::future<Found>> running_;
  SeedLookup lookup_;
  std::string told_;
};

}  // namespace vswim::runtime
