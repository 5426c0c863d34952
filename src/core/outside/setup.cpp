#include "core/outside/setup.hpp"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "core/outside/resp.hpp"
#include "core/slots/slot_ranges.hpp"

namespace vswim::core {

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
std::map<std::string, Rules> users_in(const Reply& list) {
  std::map<std::string, Rules> users;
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

void compare_users(const std::string& followed, const Reply& there, const Reply& here,
                   SetupDifference& found) {
  if (!reply_error(there).empty()) {
    found.remarks.push_back("users of " + followed + " may not be read" + refusal_of(there) +
                            ": allow ACL LIST to primaryuser there, or see to it that this server has them");
    return;
  }
  const auto own = users_in(here);
  const auto theirs = users_in(there);
  for (const auto& [name, rules] : own) {
    if (theirs.contains(name)) continue;
    auto& remark = found.remarks.emplace_back("user ");
    remark.append(name).append(" does not exist at ").append(followed);
    remark.append(": if it was deleted there, run ACL DELUSER here");
  }
  for (const auto& [name, rules] : theirs) {
    const auto same = own.find(name);
    if (same == own.end()) {
      found.users.push_back({"ACL", "SETUSER", name});
      found.users.back().insert(found.users.back().end(), rules.begin(), rules.end());
    } else if (same->second != rules) {
      auto& remark = found.remarks.emplace_back("user ");
      remark.append(name).append(" has other passwords or rights than at ").append(followed);
    }
  }
  if (!found.users.empty() && found.in_file) found.users.push_back({"ACL", "SAVE"});
}

void compare_settings(const std::string& followed, const Reply& there, const Texts& own,
                      SetupDifference& found) {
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
void look_at_databases(const std::string& followed, const Reply& keyspace, SetupDifference& found) {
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

OutsideCommands setup_questions() {
  std::vector<std::string> get = {"CONFIG", "GET", std::string(user_file)};
  get.insert(get.end(), std::begin(settings), std::end(settings));
  return {{"ACL", "LIST"}, std::move(get), {"INFO", "keyspace"}};
}

SetupDifference compare_setup(const std::string& followed, const std::vector<Reply>& there,
                              const std::vector<Reply>& here) {
  SetupDifference found;
  if (there.size() != answers || here.size() != answers) return found;
  const auto own = texts_in(here[settings_at]);
  const auto file = own.find(user_file);
  found.in_file = file != own.end() && !file->second.empty();
  compare_users(followed, there[users_at], here[users_at], found);
  compare_settings(followed, there[settings_at], own, found);
  look_at_databases(followed, there[keyspace_at], found);
  return found;
}

}  // namespace vswim::core
