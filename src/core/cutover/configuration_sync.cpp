// Gives this server the users of the source before a cutover sends their clients here, and finds out what else will be different.
#include <utility>

#include "core/cutover/state.hpp"
#include "core/protocol/info.hpp"
#include "core/protocol/reply.hpp"

namespace vswim::core::cutover {

namespace {

constexpr Duration comparison_interval = seconds(10), retry_interval = milliseconds(500);

template <class Names>
std::string listed(const Names& names) {
  std::string text;
  for (const auto& name : names) text += (text.empty() ? "" : ", ") + name;
  return text;
}

void run_here(Machine& m, ServerCommands commands, ResponseHandler handler) {
  send(m, m.cutover->configuration.requester,
       {.to = {}, .commands = std::move(commands), .lane = ServerRequest::Lane::local}, std::move(handler));
}

void on_users_changed(Machine& m, const ServerResponse& response) {
  auto& s = m.cutover->configuration;
  if (!s.difference) return;
  auto& difference = *s.difference;
  std::vector<std::string> copied;
  for (std::size_t i = 0; i < response.replies.size() && i < difference.user_changes.size(); ++i) {
    const auto& command = difference.user_changes[i];
    const std::string error(reply_error(response.replies[i]));
    if (!error.empty()) {
      difference.remarks.push_back(
          (command[1] == "SAVE" ? "users cannot be saved: " : "user " + command[2] + " cannot be made: ") +
          error);
    } else if (command[1] == "SETUSER") {
      copied.push_back(command[2]);
    } else if (command[1] == "DELUSER") {
      s.unsaved_users.erase(command[2]);
      m.note(NoteLevel::notice,
             "user " + command[2] + " was deleted in the other cluster, and is deleted here too");
    }
  }
  if (copied.empty()) return;
  m.note(difference.has_acl_file ? NoteLevel::notice : NoteLevel::warning,
         "users that came from the other cluster: " + listed(copied) +
             (difference.has_acl_file ? "" : "; they are in memory only until CONFIG REWRITE"));
  if (!difference.has_acl_file) s.unsaved_users.insert(copied.begin(), copied.end());
}

void compare(Machine& m, const ServerAddress& primary, const std::string& run_id,
             const std::vector<Reply>& source_replies, const std::vector<Reply>& own_replies) {
  auto& s = m.cutover->configuration;
  // A source that has restarted or failed over may just have lost its users.
  const bool is_same_server = std::exchange(s.source_run_id, run_id) == run_id && !run_id.empty();
  const auto earlier = s.difference && is_same_server ? s.difference->source_users : source::Users{};
  auto& difference = s.difference.emplace(
      source::compare_configuration(primary.text(), source_replies, own_replies, earlier));
  if (!m.settings.slots) difference.obstacle.clear();  // A set has all databases.
  if (!difference.user_changes.empty()) run_here(m, difference.user_changes, on_users_changed);
}

}  // namespace

void step_configuration(Machine& m) {
  auto& s = *m.cutover;
  const auto* shard = followed_shard(m);
  if (s.is_complete || shard == nullptr || source_is_this_cluster(m) || !s.takeover.machine.is_idle()) return;
  if (!is_due(m, s.configuration.requester, comparison_interval)) return;
  auto commands = source::configuration_commands();
  commands.push_back({"INFO", "server"});
  send(m, s.configuration.requester, {.to = shard->primary, .commands = commands},
       [primary = shard->primary, count = commands.size()](Machine& machine, ServerResponse response) {
         if (!response.is_complete(count)) {
           machine.cutover->configuration.requester.next = machine.in(retry_interval);
           return;
         }
         const std::string run_id(info_value(reply_text(response.replies.back()), "run_id"));
         response.replies.pop_back();
         run_here(machine, source::configuration_commands(),
                  [primary, run_id, response](Machine& again, const ServerResponse& own) {
                    compare(again, primary, run_id, response.replies, own.replies);
                  });
       });
}

std::vector<std::string> configuration_remarks(const Machine& m) {
  const auto& s = m.cutover->configuration;
  auto remarks = s.difference ? s.difference->remarks : std::vector<std::string>{};
  if (!s.unsaved_users.empty())
    remarks.push_back(
        "users that came from the other cluster are in memory only, and CONFIG REWRITE keeps them: " +
        listed(s.unsaved_users));
  if (is_follower(m) && m.engine.report.replicas < m.settings.replicas_needed)
    remarks.push_back(
        "after a takeover its shard refuses writes until it has enough replicas: "
        "swim.min-sync-replicas or min-replicas-to-write asks for " +
        std::to_string(m.settings.replicas_needed) + ", and it has " +
        std::to_string(m.engine.report.replicas));
  return remarks;
}

std::string configuration_obstacle(const Machine& m) {
  if (const auto& difference = m.cutover->configuration.difference) return difference->obstacle;
  const auto* shard = followed_shard(m);
  return shard == nullptr ? "" : "the users of " + shard->primary.text() + " have not been asked for yet";
}

}  // namespace vswim::core::cutover
