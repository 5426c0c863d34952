#include "sim/shared_server.hpp"

#include "base/joined.hpp"
#include "base/text.hpp"
#include "core/messages/shared_messages.hpp"

namespace vswim::sim {

namespace {

using namespace core::shared;

// The commands are SETUSER user >password, SETUSER user <password, and DELUSER user.
Resolution resolve(const std::vector<std::string>& command, const Document& document) {
  const Name name{Kind::user, command[1]};
  if (command[0] == "DELUSER") return {{{name, {}}}};
  const auto* entry = document.managed(name);
  const std::string before = entry != nullptr ? entry->value.value_or("") : "",
                    password = command[2].substr(1);
  auto passwords = split_words(before);
  std::erase(passwords, password);
  if (command[2].starts_with('>')) passwords.emplace_back(password);
  return {{{name, {joined(passwords, " ")}}}};
}

}  // namespace

void SharedServer::start(core::Core& core, const NodeId& id) {
  if (std::exchange(owner_, id) != id) file_.clear();
  saving_.reset();
  progress_ = {};
  auto saved = decode_file(file_).value_or(Document{});
  if (std::exchange(was_rolled_back_, false)) {
    saved.suspend();
    file_ = encode_file(saved);
  }
  core.share_configuration({resolve, [](const Entries&, bool) { return std::string(); },
                            [](std::uint64_t) { return Survey{}; }, [] { return Fingerprints{}; }},
                           std::move(saved));
  in_force_ = core.shared_document().entries();
}

void SharedServer::apply(const core::Core& core) {
  if (std::exchange(progress_.applied, core.shared_revision()) != core.shared_revision())
    in_force_ = core.shared_document().entries();
}

bool SharedServer::begin_save(const core::Core& core) {
  if (saving_ || progress_.saved == core.shared_revision()) return false;
  saving_ = {core.shared_revision(), encode_file(core.shared_document())};
  return true;
}

void SharedServer::finish_save() {
  if (saving_) std::tie(progress_.saved, file_) = *saving_;
  saving_.reset();
}

bool SharedServer::accepts(const std::string& user, const std::string& password) const {
  const auto found = in_force_.find({Kind::user, user});
  return found != in_force_.end() && found->second.is_managed && found->second.value &&
         std::ranges::count(split_words(*found->second.value), password) > 0;
}

}  // namespace vswim::sim
