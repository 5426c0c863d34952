#include "core/source/configuration.hpp"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "base/text.hpp"
#include "core/protocol/reply.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core::source {

namespace {

constexpr std::size_t users_at = 0, settings_at = 1, keyspace_at = 2, answers = 3;

// Those that clients notice, or that decide what is kept.
constexpr const char* settings[] = {"maxmemory",
                                    "maxmemory-policy",
                                    "notify-keyspace-events",
                                    "appendonly",
                                    "maxclients",
                                    "timeout",
                                    "min-replicas-to-write",
                                    "proto-max-bulk-len",
                                    "busy-reply-threshold",
                                    "acl-pubsub-default",
                                    "cluster-require-full-coverage",
                                    "cluster-allow-reads-when-down",
                                    "cluster-preferred-endpoint-type"};
constexpr std::string_view user_file = "aclfile";  // of one server, and not compared

using Texts = std::map<std::string, std::string, std::less<>>;

Texts texts_in(const Reply& reply) {
  Texts texts;
  for (const auto& [name, value] : entries_of(reply)) texts.emplace(reply_text(*name), reply_text(*value));
  return texts;
}

using Rules = std::vector<std::string>;

// "user app on #<hash> ~app:* resetchannels -@all +get". The order of passwords means nothing, and some releases name what is
// so anyway.
Users users_in(const Reply& list) {
  Users users;
  const auto* lines = std::get_if<Reply::Array>(&list.value);
  for (std::size_t i = 0; lines != nullptr && i < lines->size(); ++i) {
    const auto words = split(reply_text((*lines)[i]), ' ');
    if (words.size() < 3 || words[0] != "user") continue;
    Rules rules;
    for (std::size_t j = 2; j < words.size(); ++j) {
      if (!words[j].empty() && words[j] != "sanitize-payload") rules.emplace_back(words[j]);
    }
    const auto is_password = [](const std::string& rule) { return rule.starts_with('#'); };
    const auto others = std::stable_partition(rules.begin(), rules.end(), is_password);
    std::sort(rules.begin(), others);
    users[std::string(words[1])] = std::move(rules);
  }
  return users;
}

std::string refusal_of(const Reply& reply) { return " (" + std::string(reply_error(reply)) + ")"; }

void compare_users(const std::string& source, const Reply& source_reply, const Reply& own_reply,
                   const Users& earlier, ConfigurationDifference& found) {
  if (!reply_error(source_reply).empty()) {
    found.remarks.push_back("users of " + source + " may not be read" + refusal_of(source_reply) +
                            ": allow ACL LIST to primaryuser there, or create those users on this server");
    return;
  }
  const auto own = users_in(own_reply);
  found.source_users = users_in(source_reply);
  const auto is_copy = [&](const std::string& name) {
    return name != "default" && earlier.contains(name) && earlier.at(name) == own.at(name);
  };
  const auto remark = [&](const std::string& name, const std::string& text) {
    found.remarks.push_back("user " + name + text);
  };
  for (const auto& [name, rules] : own) {
    if (found.source_users.contains(name)) continue;
    if (is_copy(name)) {
      found.user_changes.push_back({"ACL", "DELUSER", name});
    } else {
      remark(
          name,
          " does not exist at " + source +
              ": if it was deleted there, run ACL DELUSER here, or SWIM.ALL ACL DELUSER for a managed user");
    }
  }
  for (const auto& [name, rules] : found.source_users) {
    if (own.contains(name) && own.at(name) == rules) continue;
    if (own.contains(name) && !is_copy(name)) {
      remark(name, " has other passwords or rights than at " + source);
      continue;
    }
    auto& command = found.user_changes.emplace_back(Rules{"ACL", "SETUSER", name, "reset"});
    command.insert(command.end(), rules.begin(), rules.end());
  }
  if (!found.user_changes.empty() && found.has_acl_file) found.user_changes.push_back({"ACL", "SAVE"});
}

void compare_settings(const std::string& followed, const Reply& there, const Texts& own,
                      ConfigurationDifference& found) {
  if (!reply_error(there).empty()) {
    found.remarks.push_back("settings of " + followed + " may not be read" + refusal_of(there) +
                            ": allow CONFIG GET to primaryuser there, or compare them yourself");
    return;
  }
  const auto quoted = [](const std::string& value) { return value.empty() ? "\"\"" : value; };
  for (const auto& [name, value] : texts_in(there)) {
    const auto same = own.find(name);
    if (name == user_file || same == own.end() || same->second == value) continue;
    auto& remark = found.remarks.emplace_back(name);
    remark.append(" is ").append(quoted(same->second)).append(", and ").append(quoted(value));
    remark.append(" at ").append(followed);
  }
}

// "db3:keys=7,expires=0,avg_ttl=0"
void look_at_databases(const std::string& followed, const Reply& keyspace, ConfigurationDifference& found) {
  std::string numbers;
  for (const auto line : split(reply_text(keyspace), '\n')) {
    const auto colon = line.find(':');
    if (!line.starts_with("db") || colon == std::string_view::npos || line.substr(0, colon) == "db0")
      continue;
    numbers += (numbers.empty() ? "" : ", ") + std::string(line.substr(2, colon - 2));
  }
  if (!numbers.empty())
    found.obstacle = followed + " has keys in database " + numbers +
                     ", and this cluster will have database 0 only: move or delete them";
}

}  // namespace

ServerCommands configuration_commands() {
  std::vector<std::string> get = {"CONFIG", "GET", std::string(user_file)};
  get.insert(get.end(), std::begin(settings), std::end(settings));
  return {{"ACL", "LIST"}, std::move(get), {"INFO", "keyspace"}};
}

ConfigurationDifference compare_configuration(const std::string& source,
                                              const std::vector<Reply>& source_replies,
                                              const std::vector<Reply>& own_replies, const Users& earlier) {
  ConfigurationDifference found;
  if (source_replies.size() != answers || own_replies.size() != answers) return found;
  const auto own = texts_in(own_replies[settings_at]);
  const auto file = own.find(user_file);
  found.has_acl_file = file != own.end() && !file->second.empty();
  compare_users(source, source_replies[users_at], own_replies[users_at], earlier, found);
  compare_settings(source, source_replies[settings_at], own, found);
  look_at_databases(source, source_replies[keyspace_at], found);
  return found;
}

}  // namespace vswim::core::source
