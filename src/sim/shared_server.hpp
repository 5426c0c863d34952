// A simulated server's side of SWIM.ALL. It knows only users, each of which is a set of passwords.
#pragma once

#include <optional>
#include <string>

#include "core/core.hpp"

namespace vswim::sim {

class SharedServer {
 public:
  // The file is gone if the server has lost its disk, which gives it another id.
  void start(core::Core& core, const NodeId& id);
  void roll_back() { was_rolled_back_ = true; }  // An older release has run before the next start.
  void apply(const core::Core& core);
  bool begin_save(const core::Core& core);  // Returns false if nothing is to be saved now.
  void finish_save();

  const core::shared::Progress& progress() const { return progress_; }
  bool accepts(const std::string& user, const std::string& password) const;

 private:
  NodeId owner_;
  bool was_rolled_back_ = false;
  std::string file_;
  std::optional<std::pair<std::uint64_t, std::string>> saving_;  // a revision and its bytes
  core::shared::Entries in_force_;
  core::shared::Progress progress_;
};

}  // namespace vswim::sim
