#include "core/cutover/write_block.hpp"

#include "core/cutover/reservation.hpp"

namespace vswim::core::cutover {

namespace {

void add_disconnects(ServerCommands& commands) {
  for (const char* type : {"normal", "pubsub"}) commands.push_back({"CLIENT", "KILL", "TYPE", type});
}

}  // namespace

std::vector<std::string> endless_pause() { return {"CLIENT", "PAUSE", "315360000000", "WRITE"}; }

std::vector<std::string> slot_deletion(const SlotSet& slots) {
  std::vector<std::string> words = {"CLUSTER", "DELSLOTSRANGE"};
  for (const auto& range : runs(slots)) {
    words.push_back(std::to_string(range.first));
    words.push_back(std::to_string(range.last));
  }
  return words;
}

ServerCommands close_native_server(const SlotSet& slots, bool is_standalone) {
  ServerCommands commands;
  if (is_standalone) {  // It has no slots to delete, but it refuses writes while replicas are missing.
    commands.push_back(
        {"CONFIG", "SET", "min-replicas-max-lag", "10", "min-replicas-to-write", "1000000000"});
  } else if (slots.any()) {
    commands.push_back(slot_deletion(slots));
  }
  commands.insert(commands.end(),
                  {endless_pause(), {"CONFIG", "SET", "port", "0"}, {"CONFIG", "SET", "tls-port", "0"}});
  add_disconnects(commands);
  commands.push_back({"QUIT"});
  return commands;
}

ServerCommands close_module_server(const SlotSet& slots) {
  ServerCommands commands;
  if (slots.any()) commands.push_back(slot_deletion(slots));
  add_disconnects(commands);
  commands.push_back(end_of_reservation());
  return commands;
}

}  // namespace vswim::core::cutover
