#include "module/shared/own_values.hpp"

#include "base/joined.hpp"
#include "base/text.hpp"
#include "module/replication/own_server.hpp"
#include "module/server_api/users.hpp"

namespace vswim::module {

namespace {

const core::Reply::Array& elements_of(const core::Reply& reply) {
  static const core::Reply::Array none;
  const auto* array = std::get_if<core::Reply::Array>(&reply.value);
  return array != nullptr ? *array : none;
}

// Releases before 9.1 refuse "alldbs", and later ones assume it.
std::string portable_rules(std::string_view text) {
  auto rules = split_words(text, " ");
  std::erase(rules, "alldbs");
  return joined(rules, " ");
}

}  // namespace

core::Reply OwnValues::run(OwnedWords command) const {
  core::ServerRequest request;
  request.commands.push_back(std::move(command));
  return std::move(answer_here(api, ctx, request).replies.front());
}

std::string OwnValues::error_of(OwnedWords command) const {
  constexpr std::string_view before_rule = "modifier '", password_marks = "<>#!";
  std::string error(core::reply_error(run(std::move(command))));
  const auto found = error.find(before_rule), rule = found + before_rule.size(), end = error.rfind("': ");
  if (found != std::string::npos && end != std::string::npos && end > rule &&
      password_marks.find(error[rule]) != std::string::npos)
    error.replace(rule + 1, end - rule - 1, "...");
  return error;
}

Values OwnValues::settings(const std::string& pattern) const {
  Values values;
  const auto reply = run({"CONFIG", "GET", pattern});
  for (const auto& [name, value] : core::entries_of(reply))
    values.emplace(core::reply_text(*name), core::reply_text(*value));
  return values;
}

Values OwnValues::users() const {
  constexpr std::size_t name_begins = std::string_view("user ").size();
  Values values;
  const auto reply = run({"ACL", "LIST"});
  for (const auto& element : elements_of(reply)) {
    const auto line = core::reply_text(element);
    if (const auto end = line.find(' ', name_begins); end != std::string_view::npos)
      values.emplace(line.substr(name_begins, end - name_begins), portable_rules(line.substr(end)));
  }
  return values;
}

Values OwnValues::libraries() const {
  Values values;
  const auto reply = run({"FUNCTION", "LIST", "WITHCODE"});
  for (const auto& library : elements_of(reply)) {
    const auto *name = core::value_of(library, "library_name"),
               *code = core::value_of(library, "library_code");
    if (name != nullptr && code != nullptr) values.emplace(core::reply_text(*name), core::reply_text(*code));
  }
  return values;
}

Values OwnValues::all_of(core::shared::Kind kind) const {
  using core::shared::Kind;
  return kind == Kind::setting ? settings() : kind == Kind::user ? users() : libraries();
}

std::string OwnValues::set_user(const std::string& name, const std::string& rules,
                                const OwnedWords& further_rules) const {
  OwnedWords command{"ACL", "SETUSER", name, "reset"};
  for (const auto rule : split_words(rules, " ")) command.emplace_back(rule);
  command.insert(command.end(), further_rules.begin(), further_rules.end());
  return error_of(std::move(command));
}

// The server parses all values before it applies any, and names the first one that is wrong. So a wrong value at the end makes it
// check the others, and then put them back.
std::string OwnValues::why_invalid(const OwnedWords& names_and_values) const {
  for (const char* last : {"lfu-log-factor", "lfu-decay-time", "hll-sparse-max-bytes"}) {
    if (std::ranges::count(names_and_values, last) > 0) continue;
    OwnedWords command{"CONFIG", "SET"};
    command.insert(command.end(), names_and_values.begin(), names_and_values.end());
    command.insert(command.end(), {last, "invalid"});
    const auto error = error_of(std::move(command));
    return error.find(std::string("'") + last + "'") == std::string::npos ? error : "";
  }
  const auto middle = names_and_values.begin() + static_cast<std::ptrdiff_t>(names_and_values.size() / 4 * 2);
  const auto error = why_invalid({names_and_values.begin(), middle});
  return error.empty() ? why_invalid({middle, names_and_values.end()}) : error;
}

core::Reply OwnValues::try_library(const std::string& code, const Values& before) const {
  auto reply = run({"FUNCTION", "LOAD", "REPLACE", code});
  if (!core::reply_error(reply).empty()) return reply;
  const std::string name(core::reply_text(reply));
  const auto former = before.find(name);
  if (former == before.end()) {
    run({"FUNCTION", "DELETE", name});
  } else if (former->second != code) {
    run({"FUNCTION", "LOAD", "REPLACE", former->second});
  }
  return reply;
}

std::string TrialUser::rules() const { return portable_rules(rule_text_of(values_.api, name)); }

}  // namespace vswim::module
