#include "sentinel/session.hpp"

#include <algorithm>
#include <utility>

#include "base/glob.hpp"
#include "base/text.hpp"
#include "core/commands/command_table.hpp"
#include "core/protocol/request_parser.hpp"
#include "core/protocol/writer.hpp"
#include "seal/digest.hpp"

namespace vswim::sentinel {

namespace {

constexpr std::size_t quoted_bytes_max = 128;

std::string quoted_word(const std::string& word) { return "'" + word.substr(0, quoted_bytes_max) + "'"; }
bool fits(int arity, const Words& words) {
  return arity > 0 ? std::cmp_equal(words.size(), arity) : std::cmp_greater_equal(words.size(), -arity);
}

Reply unknown_command(const Words& words) {
  std::string arguments;
  for (std::size_t i = 1; i < words.size() && arguments.size() < quoted_bytes_max; ++i)
    arguments += quoted_word(words[i]) + " ";
  return Reply::error("ERR unknown command " + quoted_word(words[0]) +
                      ", with args beginning with: " + arguments);
}

Reply unknown_subcommand(const Words& words, const std::string& command) {
  return Reply::error("ERR unknown subcommand " + quoted_word(words[1]) + ". Try " + command + " HELP.");
}

const Subcommand* subcommand_of(const Words& words) {
  return words.size() > 1 && equal_ignoring_case(words[0], "sentinel") ? find_subcommand(lower_case(words[1]))
                                                                       : nullptr;
}

// How long it takes depends on the guess alone.
bool is_password(std::string_view guess, std::string_view password) {
  std::size_t differences = guess.size() ^ password.size();
  for (std::size_t i = 0; i < guess.size(); ++i)
    differences |= static_cast<unsigned char>(guess[i] ^ password[i % password.size()]);
  return differences == 0;
}

bool is_password_of(const User& user, std::string_view guess) {
  const auto hash = seal::sha256_hex(guess);
  return user.needs_no_password ||
         std::ranges::any_of(user.password_hashes, [&](const auto& one) { return is_password(hash, one); });
}

}  // namespace

struct Session::Command {
  const char* name;
  int arity;
  void (Session::*run)(const Question& question);
  bool of_strangers = false, of_subscribers = false;
};

std::span<const Session::Command> Session::commands() {
  static constexpr Command all[] = {
      {"sentinel", -2, &Session::on_sentinel},
      {"ping", -1, &Session::on_ping, false, true},
      {"auth", -2, &Session::on_auth, true},
      {"hello", -1, &Session::on_hello, true},
      {"quit", -1, &Session::on_quit, true, true},
      {"client", -2, &Session::on_client},
      {"command", -1, &Session::on_command},
      {"info", -1, &Session::on_info},
      {"role", 1, &Session::on_role},
      {"publish", 3, &Session::on_publish},
      {"subscribe", -2, &Session::on_subscribe, false, true},
      {"psubscribe", -2, &Session::on_subscribe, false, true},
      {"unsubscribe", -1, &Session::on_unsubscribe, false, true},
      {"punsubscribe", -1, &Session::on_unsubscribe, false, true},
  };
  return all;
}

Session::Next Session::step(Instant now) {
  ended_ |= user_is_revoked();
  if (ended_) return Next::end;
  if (has_events()) {
    const auto* event = port_.watch.event(next_event_++);
    ended_ = event == nullptr;
    if (!ended_) deliver(*event);
    return Next::step;
  }
  next_event_ = port_.watch.events_end();
  const auto request = core::parse_request(input_);
  if (!request.error.empty()) {
    refuse(request.error);
    ended_ = true;
    return Next::end;
  }
  if (request.bytes == 0) {
    held_until_ = Instant::never();
    return Next::input;
  }
  if (!request.words.empty() && !execute({port_, now, local_, request.words})) return Next::held;
  input_.erase(0, request.bytes);
  return Next::step;
}

bool Session::execute(const Question& question) {
  const auto name = lower_case(question.words[0]);
  ended_ = name == "post" || name == "host:";  // a web page has made a browser connect
  if (ended_) return true;
  const Command* command = nullptr;
  for (const auto& one : commands()) command = one.name == name ? &one : command;
  if (const auto error = refusal(command, question.words)) {
    send(*error);
    return true;
  }
  const auto* subcommand = subcommand_of(question.words);
  if (subcommand != nullptr && subcommand->waits && port_.watch.changes(question.now)) {
    held_until_ = std::min(held_until_, question.now + hold_limit);
    if (question.now < held_until_) return false;
  }
  (this->*command->run)(question);
  return true;
}

std::optional<Reply> Session::refusal(const Command* command, const Words& words) const {
  if (!known_ && (command == nullptr || !command->of_strangers))
    return Reply::error("NOAUTH Authentication required.");
  if (command == nullptr) return unknown_command(words);
  const auto* subcommand = subcommand_of(words);
  const auto name = command->name + (subcommand == nullptr ? "" : "|" + lower_case(words[1]));
  if (!fits(subcommand == nullptr ? command->arity : subcommand->arity, words)) return wrong_arity(name);
  if (name == "sentinel|failover" && !user_.empty()) {
    const auto user = port_.settings.users.find(user_);
    if (user == port_.settings.users.end() || !user->second.may_fail_over)
      return Reply::error("NOPERM User " + user_ + " has no permissions to run the '" + name + "' command");
  }
  if (resp3_ || subscriptions() == 0 || command->of_subscribers) return std::nullopt;
  return Reply::error(
      "ERR Can't execute '" + name +
      "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");
}

// ---- the set ----

void Session::on_sentinel(const Question& question) {
  const auto* subcommand = subcommand_of(question.words);
  if (subcommand == nullptr) return send(unknown_subcommand(question.words, "SENTINEL"));
  const auto reply = answer(*subcommand, question);
  if (std::holds_alternative<Reply::Null>(reply.value)) return core::write_no_array(output_, resp3_);
  send(reply);
}

void Session::on_info(const Question& question) { send(info(question)); }

void Session::on_role(const Question&) {
  const auto names = port_.watch.picture().primary ? Words{port_.settings.name} : Words{};
  send({Reply::Array{Reply::bulk("sentinel"), Reply{bulks(names)}}});
}

// ---- the connection ----

// A user that was deleted or switched off has no password left.
bool Session::user_is_revoked() const {
  if (user_.empty()) return false;
  const auto user = port_.settings.users.find(user_);
  return user == port_.settings.users.end() ||
         (!user->second.needs_no_password && user->second.password_hashes.empty());
}

bool Session::log_in(std::string_view user, std::string_view password) {
  const auto& settings = port_.settings;
  const auto listed = settings.users.find(user);
  const bool by_own_password =
      user == "default" &&
      (settings.password.empty() ? settings.is_open() : is_password(password, settings.password));
  if (!by_own_password && (listed == settings.users.end() || !is_password_of(listed->second, password))) {
    refuse("WRONGPASS invalid username-password pair or user is disabled.");
    return false;
  }
  user_ = by_own_password ? "" : user;
  return known_ = true;
}

bool Session::check_label(const std::string& what, std::string_view label) {
  const bool plain = std::all_of(label.begin(), label.end(), [](char c) { return c > ' ' && c <= '~'; });
  if (!plain) refuse("ERR " + what + " cannot contain spaces, newlines or special characters.");
  return plain;
}

// Clients know these errors by their texts.
void Session::on_auth(const Question& question) {
  const auto& words = question.words;
  if (words.size() > 3) return refuse("ERR syntax error");
  if (words.size() == 2 && port_.settings.is_open()) {
    return refuse(
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your "
        "configuration is correct?");
  }
  if (log_in(words.size() == 3 ? words[1] : "default", words.back())) send(Reply::ok());
}

void Session::on_hello(const Question& question) {
  const auto& words = question.words;
  const auto version = words.size() > 1 ? parse_integer(words[1]) : resp3_ ? 3 : 2;
  if (!version) return refuse("ERR Protocol version is not an integer or out of range");
  if (version != 2 && version != 3) return refuse("NOPROTO unsupported protocol version");
  std::size_t user_at = 0;
  auto name = name_;
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (equal_ignoring_case(words[i], "auth") && i + 2 < words.size()) {
      user_at = i + 1;
      i += 2;
    } else if (equal_ignoring_case(words[i], "setname") && i + 1 < words.size()) {
      name = words[++i];
    } else {
      return refuse("ERR Syntax error in HELLO option " + quoted_word(words[i]));
    }
  }
  if (!check_label("Client names", name) || (user_at != 0 && !log_in(words[user_at], words[user_at + 1])))
    return;
  if (!known_)
    return refuse(
        "NOAUTH HELLO must be called with the client already authenticated, or with AUTH <user> <password>");
  name_ = std::move(name);
  resp3_ = version == 3;
  Reply::Map map;
  const auto add = [&](const char* field, Reply value) {
    map.entries.emplace_back(Reply::bulk(field), std::move(value));
  };
  add("server", Reply::bulk("valkey"));
  add("version", Reply::bulk(port_.settings.server.server_version));
  add("proto", Reply::integer(*version));
  add("id", Reply::integer(id_));
  add("mode", Reply::bulk("sentinel"));
  add("modules", {Reply::Array{}});
  send({std::move(map)});
}

void Session::on_client(const Question& question) {
  constexpr std::pair<std::string_view, int> arities[] = {
      {"id", 2}, {"getname", 2}, {"setname", 3}, {"setinfo", 4}, {"help", 2}};
  const auto& words = question.words;
  const auto verb = lower_case(words[1]);
  const auto* known = std::find_if(std::begin(arities), std::end(arities),
                                   [&](const auto& one) { return one.first == verb; });
  if (known == std::end(arities)) return send(unknown_subcommand(words, "CLIENT"));
  if (!fits(known->second, words)) return send(wrong_arity("client|" + verb));
  if (verb == "id") return send(Reply::integer(id_));
  if (verb == "getname") return send(name_.empty() ? Reply{Reply::Null{}} : Reply::bulk(name_));
  if (verb == "help")
    return send({bulks({"CLIENT ID | GETNAME | SETNAME <name> | SETINFO <option> <value>"})});
  if (verb == "setinfo" && !equal_ignoring_case(words[2], "lib-name") &&
      !equal_ignoring_case(words[2], "lib-ver"))
    return refuse("ERR Unrecognized option " + quoted_word(words[2]));
  if (!check_label(verb == "setname" ? "Client names" : words[2], words.back())) return;
  if (verb == "setname") name_ = words.back();
  send(Reply::ok());
}

void Session::on_command(const Question& question) {
  const auto& words = question.words;
  const auto verb = words.size() > 1 ? lower_case(words[1]) : "info";
  Words names;
  for (const auto& one : commands()) names.emplace_back(one.name);
  if (verb == "count") return send(Reply::integer(std::ssize(names)));
  if (verb == "list") return send({bulks(names)});
  if (verb == "docs") return send({Reply::Map{}});
  if (verb == "help") return send({bulks({"COMMAND [COUNT | LIST | DOCS | INFO [<name> ...]]"})});
  if (verb != "info") return send(unknown_subcommand(words, "COMMAND"));
  if (words.size() > 2) names.assign(words.begin() + 2, words.end());
  const Reply none{Reply::Array{}}, no_key = Reply::integer(0);
  Reply::Array entries(names.size(), {Reply::Null{}});
  for (std::size_t i = 0; i < names.size(); ++i) {
    for (const auto& one : commands()) {
      if (!equal_ignoring_case(one.name, names[i])) continue;
      entries[i].value = Reply::Array{Reply::bulk(one.name),
                                      Reply::integer(one.arity),
                                      none,
                                      no_key,
                                      no_key,
                                      no_key,
                                      none,
                                      none,
                                      none,
                                      none};
    }
  }
  send({std::move(entries)});
}

void Session::on_ping(const Question& question) {
  const auto& words = question.words;
  if (words.size() > 2) return send(wrong_arity("ping"));
  if (!resp3_ && subscriptions() > 0) return send({bulks({"pong", words.size() == 2 ? words[1] : ""})});
  send(words.size() == 2 ? Reply::bulk(words[1]) : Reply{Reply::Simple{"PONG"}});
}

void Session::on_quit(const Question&) {
  send(Reply::ok());
  ended_ = true;
}

// ---- events ----

// Stock Sentinels that are not replaced yet greet this one. What they believe counts for nothing.
void Session::on_publish(const Question& question) {
  if (question.words[1] != "__sentinel__:hello")
    return refuse("ERR Only HELLO messages are accepted by Sentinel instances.");
  send(Reply::integer(1));
}

void Session::confirm(const std::string& verb, Reply channel) {
  core::write_push(
      output_,
      {Reply::bulk(verb), std::move(channel), Reply::integer(static_cast<std::int64_t>(subscriptions()))},
      resp3_);
}

void Session::on_subscribe(const Question& question) {
  const auto verb = lower_case(question.words[0]);
  auto& held = verb == "psubscribe" ? patterns_ : channels_;
  const auto names = std::span(question.words).subspan(1);
  auto count = subscriptions();
  for (const auto& name : names) {
    count += held.contains(name) ? 0 : 1;
    if (count <= subscriptions_max && name.size() <= channel_bytes_max) continue;
    return refuse("ERR a connection to this port has at most " + std::to_string(subscriptions_max) +
                  " subscriptions of " + std::to_string(channel_bytes_max) + " bytes each");
  }
  for (const auto& name : names) {
    held.insert(name);
    confirm(verb, Reply::bulk(name));
  }
}

void Session::on_unsubscribe(const Question& question) {
  const auto& words = question.words;
  const auto verb = lower_case(words[0]);
  auto& held = verb == "punsubscribe" ? patterns_ : channels_;
  const auto names =
      words.size() > 1 ? Words(words.begin() + 1, words.end()) : Words(held.begin(), held.end());
  if (names.empty()) confirm(verb, {Reply::Null{}});
  for (const auto& name : names) {
    held.erase(name);
    confirm(verb, Reply::bulk(name));
  }
}

void Session::deliver(const Event& event) {
  const auto& text = event.text[family_of(local_)];
  if (channels_.contains(event.channel))
    core::write_push(output_, bulks({"message", event.channel, text}), resp3_);
  for (const auto& pattern : patterns_) {
    if (glob_matches(pattern, event.channel))
      core::write_push(output_, bulks({"pmessage", pattern, event.channel, text}), resp3_);
  }
}

}  // namespace vswim::sentinel
