#include "seal/refusal.hpp"

namespace vswim::seal {

namespace {

struct Words {
  const char* name;
  const char* sentence;  // empty: counted only
};

constexpr std::array<Words, refusal_count> words = {{
    {"malformed", ""},
    {"version", "it was encrypted by another version of this module"},
    {"oversize", ""},
    {"unsealed",
     "it is not encrypted with a cluster secret. If the sender belongs to this cluster, give every node the "
     "same swim.secret-file"},
    {"unexpected_seal",
     "it is encrypted with a cluster secret, but this node has none: give every node the same "
     "swim.secret-file"},
    {"unknown_key",
     "it is encrypted with a key that is not in this node's keyring: give every node the same "
     "swim.secret-file, or install the sender's key with CLUSTER KEYRING"},
    {"wrong_cluster", "the sender has another swim.cluster-name"},
    {"forged", "it fails authentication, so it was changed in transit or created without the secret"},
    {"replayed", ""},
    {"stale_session", ""},
    {"peer_refused", "a refusal"},
    {"protected_mode",
     "it comes from another machine, and protected mode is on: there is no cluster secret and the default "
     "user has no password. Set swim.secret-file on every node (docs/security.md), or a password, or "
     "protected-mode no"},
    {"connection_limits", "unauthenticated peers have opened too many connections or sent too much data"},
}};

}  // namespace

const char* name_of(Refusal refusal) { return words[static_cast<std::size_t>(refusal)].name; }

std::optional<Note> Refusals::tell(Instant now, Refusal refusal, const Address& from,
                                   const std::string& detail) {
  count(refusal);
  const auto which = static_cast<std::size_t>(refusal);
  const std::string sentence = words[which].sentence;
  if (sentence.empty() || (told_at_[which] && now - *told_at_[which] < quiet)) return std::nullopt;
  const auto since = counts_[which] - told_[which];
  told_at_[which] = now;
  told_[which] = counts_[which];
  const auto what = refusal == Refusal::peer_refused
                        ? from.text() + " refuses this node"
                        : "refused a message from " + from.text() + ": " + sentence;
  const auto text = "cluster bus: " + what + (detail.empty() ? "" : " (" + detail + ")") +
                    (since > 1 ? "; " + std::to_string(since) + " times since the last warning" : "");
  return Note{NoteLevel::warning, text};
}

}  // namespace vswim::seal
