#include "module/commands/bus_security.hpp"

#include <sys/stat.h>

#include <fstream>
#include <sstream>

#include "module/commands/cluster_command.hpp"
#include "module/config/plain_text.hpp"

namespace vswim::module {

namespace {

constexpr Duration policy_interval = seconds(1);

}  // namespace

SecretFile BusSecurity::read_secret_file() const {
  SecretFile file;
  if (settings_.own.secret_file.empty()) return file;
  std::ifstream in(settings_.own.secret_file);
  std::ostringstream text;
  text << in.rdbuf();
  if (!in) {
    file.error = "swim.secret-file " + settings_.own.secret_file + " cannot be read, or is empty";
  } else {
    file.text = plain_text(text.str());
  }
  return file;
}

bool BusSecurity::load(std::string& error) {
  if (const auto file = read_secret_file(); !file.error.empty()) {
    error = file.error;
    return false;
  } else if (file.text) {
    if (!settings_.own.secrets.empty()) {
      error = "both swim.secret and swim.secret-file are set: only one of them may be";
      return false;
    }
    if (!settings_.own.secrets.set(*file.text, error)) {
      error = "swim.secret-file " + settings_.own.secret_file + ": " + error;
      return false;
    }
    if (settings_.own.secrets.empty()) {
      error = "swim.secret-file " + settings_.own.secret_file +
              " holds no secret; make one with: openssl rand -hex 32";
      return false;
    }
    struct stat status {};
    if (::stat(settings_.own.secret_file.c_str(), &status) == 0 &&
        (status.st_mode & (S_IWGRP | S_IRWXO)) != 0)  // a group may read: Kubernetes mounts secrets so
      log_.warning("swim.secret-file " + settings_.own.secret_file + " can be read by others: chmod 600");
  }
  loopback_only_ = keeps_to_this_machine();
  if (settings_.own.secrets.empty()) {
    log_.warning("NO CLUSTER SECRET: whoever reaches the cluster bus, UDP and TCP port " +
                 std::to_string(settings_.bus_port()) +
                 ", can join this cluster, read its traffic and take it over. Give every node the same "
                 "swim.secret-file (docs/security.md).");
  }
  if (settings_.server().yes("tls-cluster")) {
    const bool sealed = !settings_.own.secrets.empty();
    log_.write(sealed ? NoteLevel::notice : NoteLevel::warning,
               sealed ? "tls-cluster: the cluster bus is encrypted with the cluster secret instead of TLS"
                      : "tls-cluster is yes, and THE CLUSTER BUS IS IN CLEAR TEXT: the bus does not use TLS. "
                        "Set swim.secret-file to encrypt it (docs/security.md).");
  }
  if (loopback_only_) {
    log_.warning(
        "protected mode, no password and no cluster secret: the cluster bus talks to nodes on this machine "
        "only");
  }
  return true;
}

// As the server's own protected mode asks.
bool BusSecurity::keeps_to_this_machine() {
  return settings_.own.secrets.empty() && settings_.server().yes("protected-mode") && access_.is_open();
}

void BusSecurity::answer_keyring(Ctx* ctx, const std::vector<String*>& arguments) {
  std::vector<std::string> words;
  for (std::size_t i = 1; i < arguments.size(); ++i) words.emplace_back(api_.text(arguments[i]));
  const auto answer =
      keyring_command(words, settings_.own.secrets, keyrings_, [this] { return read_secret_file(); });
  if (!answer.note.empty()) log_.notice(answer.note);
  if (answer.changed) {
    apply_keyring();
    if (!settings_.own.secret_file.empty())
      log_.notice(
          "keyring: swim.secret-file is read at the next start; its first line is the secret in use then");
  }
  send_reply(api_, ctx, answer.reply);
}

void BusSecurity::apply_keyring() {
  const auto& keyring = settings_.own.secrets.keyring();
  if (const auto ids = keyring.ids_text(); ids != applied_keys_) {
    if (!applied_keys_.empty()) {
      node_->set_keyring(keyring);
      log_.notice("keyring: installed keys, beginning with the one in use: " + ids);
    } else {
      log_.notice("the cluster bus is encrypted with key " + keyring.in_use().id.hex());
    }
    applied_keys_ = ids;
    keyrings_.set_own(ids);
    wake_();
  }
}

void BusSecurity::apply_peer_policy() {
  next_policy_check_ = runtime::instant_now() + policy_interval;
  if (!node_ || !settings_.own.secrets.empty()) return;
  access_.users_changed();  // other modules may change them unseen
  const bool only = keeps_to_this_machine();
  if (only == loopback_only_) return;
  loopback_only_ = only;
  node_->set_loopback_only(only);
  log_.warning(only ? "protected mode: the cluster bus talks to nodes on this machine only"
                    : "the cluster bus talks to every node that reaches it, without a cluster secret");
}

}  // namespace vswim::module
