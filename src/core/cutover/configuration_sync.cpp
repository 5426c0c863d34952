#include "core/cutover/configuration_sync.hpp"

#include "base/joined.hpp"
#include "core/protocol/info.hpp"

namespace vswim::core::cutover {

namespace {

constexpr Duration comparison_interval = seconds(10), retry_interval = milliseconds(500);

}  // namespace

void ConfigurationSync::run_here(ServerCommands commands, SourceClient::Handler handler) {
  client_.send(s_.requester, {.to = {}, .commands = std::move(commands), .lane = ServerRequest::Lane::local},
               std::move(handler));
}

void ConfigurationSync::on_users_changed(const ServerResponse& response) {
  if (!s_.difference) return;
  auto& difference = *s_.difference;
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
      s_.unsaved_users.erase(command[2]);
      out_.notice("user " + command[2] + " was deleted in the other cluster, and is deleted here too");
    }
  }
  if (copied.empty()) return;
  out_.note(difference.has_acl_file ? NoteLevel::notice : NoteLevel::warning,
            "users that came from the other cluster: " + joined(copied, ", ") +
                (difference.has_acl_file ? "" : "; they are in memory only until CONFIG REWRITE"));
  if (!difference.has_acl_file) s_.unsaved_users.insert(copied.begin(), copied.end());
}

void ConfigurationSync::compare(const ServerAddress& primary, const std::string& run_id,
                                const std::vector<Reply>& source_replies,
                                const std::vector<Reply>& own_replies) {
  // A source that has restarted or failed over may just have lost its users.
  const bool is_same_server = std::exchange(s_.source_run_id, run_id) == run_id && !run_id.empty();
  const auto earlier = s_.difference && is_same_server ? s_.difference->source_users : source::Users{};
  auto& difference = s_.difference.emplace(
      source::compare_configuration(primary.text(), source_replies, own_replies, earlier));
  if (settings_.policy().has_all_databases) difference.obstacle.clear();
  std::erase_if(difference.user_changes, [&](const auto& command) {
    if (command.size() < 3 || shared_.document().managed({shared::Kind::user, command[2]}) == nullptr)
      return false;
    difference.remarks.push_back(
        "user " + command[2] +
        " differs in the other cluster, and is not copied because SWIM.ALL manages it here");
    return true;
  });
  if (!difference.user_changes.empty())
    run_here(difference.user_changes, [this](const auto& response) { on_users_changed(response); });
}

void ConfigurationSync::step() {
  const auto* shard = following_.followed_shard();
  if (following_.is_complete() || shard == nullptr || following_.source_is_this_cluster() ||
      !machine_.is_idle())
    return;
  if (!client_.is_due(s_.requester, comparison_interval)) return;
  auto commands = source::configuration_commands();
  commands.push_back({"INFO", "server"});
  client_.send(s_.requester, {.to = shard->primary, .commands = commands},
               [primary = shard->primary, count = commands.size(), this](ServerResponse response) {
                 if (!response.is_complete(count)) {
                   s_.requester.next = clock_.in(retry_interval);
                   return;
                 }
                 const std::string run_id(info_value(reply_text(response.replies.back()), "run_id"));
                 response.replies.pop_back();
                 run_here(source::configuration_commands(),
                          [primary, run_id, response, this](const ServerResponse& own) {
                            compare(primary, run_id, response.replies, own.replies);
                          });
               });
}

std::vector<std::string> ConfigurationSync::remarks() const {
  auto remarks = s_.difference ? s_.difference->remarks : std::vector<std::string>{};
  if (!s_.unsaved_users.empty())
    remarks.push_back(
        "users that came from the other cluster are in memory only, and CONFIG REWRITE keeps them: " +
        joined(s_.unsaved_users, ", "));
  if (following_.is_follower() && engine_.replicas < settings_.replicas_needed)
    remarks.push_back(
        "after a takeover its shard refuses writes until it has enough replicas: "
        "swim.min-sync-replicas or min-replicas-to-write asks for " +
        std::to_string(settings_.replicas_needed) + ", and it has " + std::to_string(engine_.replicas));
  return remarks;
}

std::string ConfigurationSync::obstacle() const {
  if (const auto& difference = s_.difference) return difference->obstacle;
  const auto* shard = following_.followed_shard();
  return shard == nullptr ? "" : "the users of " + shard->primary.text() + " have not been asked for yet";
}

}  // namespace vswim::core::cutover
