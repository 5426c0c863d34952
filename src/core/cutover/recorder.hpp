// Writes the shard's records about its source (node/source_records.hpp), except while the cutover itself does.
#pragma once

#include "core/cutover/safeguards.hpp"
#include "core/slots/lingering.hpp"

namespace vswim::core::cutover {

class Recorder : Component {
 public:
  Recorder(Services& services, Lingering& lingering, Following& following, Safeguards& safeguards,
           const ShardCutover& machine)
      : Component(services),
        lingering_(lingering),
        following_(following),
        safeguards_(safeguards),
        machine_(machine) {}

  void record_source();
  void publish_copy();
  bool demote(const std::vector<ServerAddress>& servers);  // Returns true once the shard's log says so.
  void write(contract::Batch batch);                       // It is dropped if another write is too recent.
  bool is_writing() const { return operations_.in_flight(write_); }
  void reset() { write_ = {}; }

 private:
  Lingering& lingering_;
  Following& following_;
  Safeguards& safeguards_;
  const ShardCutover& machine_;
  Ticket write_, copy_write_;
  std::pair<std::uint64_t, contract::Revision>
      copied_;  // the state of the log at which the copy was last current
};

}  // namespace vswim::core::cutover
