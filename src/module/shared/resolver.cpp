#include "module/shared/resolver.hpp"

#include <span>

#include "base/joined.hpp"
#include "base/text.hpp"
#include "module/shared/setting_names.hpp"

namespace vswim::module {

namespace {

using core::shared::Document;
using core::shared::Kind;
using core::shared::Name;
using core::shared::Resolution;
using Rest = std::span<const std::string>;

Resolution failure(std::string error) { return {{}, std::move(error)}; }

Kind kind_named(const std::string& word) {
  const auto letter = lower_case(word.front());
  return letter == 'c' ? Kind::setting : letter == 'u' ? Kind::user : Kind::library;
}

std::string why_no_user_name(const std::string& name) {
  if (name == TrialUser::name) return "ERR this user name is reserved";
  const bool is_valid =
      !name.empty() && name.find_first_of(std::string_view(" \t\r\n\v\f\0", 7)) == std::string::npos;
  return is_valid ? "" : "ERR Usernames can't be empty, or contain spaces or null characters";
}

// A user who is not managed yet starts from the rules that this server has.
Resolution set_user(const OwnValues& values, const Document& document, const std::string& user,
                    const OwnedWords& rules) {
  if (auto error = why_no_user_name(user); !error.empty()) return failure(std::move(error));
  const Name name{Kind::user, user};
  const auto* managed = document.managed(name);
  const TrialUser trial(values);
  auto error = trial.set(managed != nullptr ? managed->value.value_or("") : values.users()[user], rules);
  return error.empty() ? Resolution{{{name, {trial.rules()}}}} : failure(std::move(error));
}

Resolution delete_users(Rest users) {
  Resolution result;
  for (const auto& user : users) {
    if (user == "default") return failure("ERR The 'default' user cannot be removed");
    if (auto error = why_no_user_name(user); !error.empty()) return failure(std::move(error));
    result.entries[{Kind::user, user}] = {};
  }
  return result;
}

// The server changes only the classes of clients that a value names, so the managed value keeps the others.
std::string merged_buffer_limits(const std::string& before, const std::string& added) {
  constexpr std::size_t words_per_class = 4;
  Values classes;
  for (const auto* text : {&before, &added}) {
    const auto words = split_words(*text, " ");
    for (std::size_t i = 0; i + words_per_class <= words.size(); i += words_per_class)
      classes[canonical_setting(std::string(words[i]))] =
          joined(std::span(words).subspan(i, words_per_class), " ");
  }
  return joined(classes, " ", &Values::value_type::second);
}

Resolution set_settings(const OwnValues& values, const Document& document, Rest pairs) {
  Resolution result;
  OwnedWords checked;
  for (std::size_t i = 0; i + 1 < pairs.size(); i += 2) {
    const Name name{Kind::setting, canonical_setting(pairs[i])};
    std::string value = pairs[i + 1];
    if (const auto reason = why_not_manageable(name.text); !reason.empty())
      return failure("ERR '" + name.text + "' cannot be set for all servers: " + reason);
    if (name.text == "requirepass") {
      auto user =
          set_user(values, document, "default", {"resetpass", value.empty() ? "nopass" : ">" + value});
      if (!user.error.empty()) return user;
      result.entries.merge(user.entries);
      continue;
    }
    checked.insert(checked.end(), {name.text, value});
    if (const auto* before = document.managed(name);
        before != nullptr && name.text == "client-output-buffer-limit")
      value = merged_buffer_limits(before->value.value_or(""), value);
    result.entries[name] = {std::move(value)};
  }
  auto error = checked.empty() ? "" : values.why_invalid(checked);
  return error.empty() ? result : failure(std::move(error));
}

Resolution load_library(const OwnValues& values, const Document& document, const std::string& code,
                        bool replaces) {
  if (code.size() > core::shared::value_bytes_max)
    return failure("ERR a managed library may have at most 4 MiB");
  const auto before = values.libraries();
  const auto reply = values.try_library(code, before);
  if (const auto error = core::reply_error(reply); !error.empty()) return failure(std::string(error));
  const Name name{Kind::library, std::string(core::reply_text(reply))};
  const auto* managed = document.managed(name);
  if (!replaces && (managed != nullptr ? managed->value.has_value() : before.contains(name.text)))
    return failure("ERR Library '" + name.text + "' already exists");
  return {{{name, {code}}}};
}

// A user keeps its last rules in the entry, for servers that have yet to learn them.
Resolution unset(const Document& document, Kind kind, Rest names) {
  Resolution result;
  for (const auto& text : names) {
    const Name name{kind, kind == Kind::setting ? canonical_setting(text) : text};
    if (kind == Kind::setting && name.text == "requirepass")
      return failure(
          "ERR requirepass is managed as part of the user default; use SWIM.ALL UNSET USER default");
    const auto* managed = document.managed(name);
    if (managed == nullptr) return failure("ERR " + name_text(name) + " is not managed");
    result.entries[name] = {kind == Kind::user ? managed->value : std::nullopt, false};
  }
  return result;
}

// What is managed already stays as it is, because this server's value may be a local change that would undo a revocation.
Resolution adopt(const OwnValues& values, const Document& document, Kind kind) {
  Resolution result;
  for (auto& [text, value] : values.all_of(kind)) {
    if (const Name name{kind, text}; document.managed(name) == nullptr)
      result.entries[name] = {std::move(value)};
  }
  return result;
}

}  // namespace

Resolution resolve_command(const OwnValues& values, const OwnedWords& command, const Document& document) {
  const auto is = [&](std::size_t index, std::string_view word) {
    return equal_ignoring_case(command[index], word);
  };
  const Rest rest = Rest(command).subspan(2);
  if (is(0, "unset")) return unset(document, kind_named(command[1]), rest);
  if (is(0, "adopt")) return adopt(values, document, kind_named(command[1]));
  if (is(1, "set")) return set_settings(values, document, rest);
  if (is(1, "setuser")) return set_user(values, document, rest.front(), {rest.begin() + 1, rest.end()});
  if (is(1, "deluser")) return delete_users(rest);
  if (is(1, "load")) return load_library(values, document, rest.back(), rest.size() > 1);
  return {{{{Kind::library, rest.front()}, {}}}};
}

}  // namespace vswim::module
