// Gives this server the users of the one whose data it has, before a takeover sends their clients here, and finds out what else
// will be different.
#include <utility>

#include "core/machine.hpp"
#include "core/outside/resp.hpp"

namespace vswim::core {

namespace {

constexpr Duration patience = seconds(1), interval = seconds(10), try_again = milliseconds(500);

std::uint64_t ask(Machine& m, const ServerAddress& server, OutsideCommands commands, bool here) {
  const auto number = ++m.outside.last_number;
  m.out.questions.push_back({number, server, std::move(commands), patience, false, here});
  return number;
}

std::string names_of(const std::vector<std::string>& users) {
  std::string text;
  for (const auto& name : users) text += (text.empty() ? "" : ", ") + name;
  return text;
}

// The commands were ACL SETUSER <name> ..., and perhaps ACL SAVE.
void on_users(Machine& m, const OutsideAnswer& answer) {
  auto& s = m.outside.setup;
  std::vector<std::string> made;
  for (std::size_t i = 0; i < answer.replies.size() && i < s.found.users.size(); ++i) {
    const auto& words = s.found.users[i];
    const auto error = std::string(reply_error(answer.replies[i]));
    const bool saves = words.size() < 3;
    if (!error.empty())
      s.found.remarks.push_back(
          (saves ? "users cannot be saved: " : "user " + words[2] + " cannot be made: ") + error);
    if (error.empty() && !saves) made.push_back(words[2]);
  }
  if (made.empty()) return;
  m.note(s.found.in_file ? NoteLevel::notice : NoteLevel::warning,
         "users that came from the other cluster: " + names_of(made) +
             (s.found.in_file ? "" : "; they are in memory only until CONFIG REWRITE"));
  if (!s.found.in_file) s.in_memory.insert(s.in_memory.end(), made.begin(), made.end());
}

}  // namespace

void step_setup(Machine& m) {
  auto& s = m.outside.setup;
  const auto* shard = shard_outside(m);
  if (m.outside.over || shard == nullptr || is_home(m) || !m.outside.taking.idle()) return;
  if (s.there != 0 || s.here != 0 || s.making != 0 || !m.every(interval, s.next)) return;
  s.there = ask(m, shard->primary, setup_questions(), false);
}

bool on_setup_answer(Machine& m, const OutsideAnswer& answer) {
  auto& s = m.outside.setup;
  const auto is = [&](std::uint64_t& question) {
    return question != 0 && question == answer.number && std::exchange(question, 0) != 0;
  };
  const auto* shard = shard_outside(m);
  if (is(s.there)) {
    if (!answer.all(setup_questions().size())) {
      s.next = m.in(try_again);
      return true;
    }
    s.told = answer.replies;
    s.here = ask(m, {}, setup_questions(), true);
  } else if (is(s.here)) {
    if (shard == nullptr) return true;
    s.found = compare_setup(shard->primary.text(), s.told, answer.replies);
    if (!m.settings.slots) s.found.obstacle.clear();  // a set has all databases
    s.known = true;
    if (!s.found.users.empty()) s.making = ask(m, {}, s.found.users, true);
  } else if (is(s.making)) {
    on_users(m, answer);
  } else {
    return false;
  }
  return true;
}

std::vector<std::string> setup_remarks(const Machine& m) {
  const auto& s = m.outside.setup;
  auto remarks = s.found.remarks;
  if (!s.in_memory.empty())
    remarks.push_back(
        "users that came from the other cluster are in memory only, and CONFIG REWRITE keeps them: " +
        names_of(s.in_memory));
  return remarks;
}

std::string setup_obstacle(const Machine& m) {
  const auto& s = m.outside.setup;
  if (s.known) return s.found.obstacle;
  const auto* shard = shard_outside(m);
  return shard == nullptr ? "" : "the users of " + shard->primary.text() + " have not been asked for yet";
}

}  // namespace vswim::core
