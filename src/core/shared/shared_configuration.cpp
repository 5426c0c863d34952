#include "core/shared/shared_configuration.hpp"

#include "base/text.hpp"
#include "core/messages/events.hpp"
#include "core/node/peers.hpp"
#include "core/services/deliver.hpp"

namespace vswim::core::shared {

void SharedConfiguration::command(const Invocation& call, MayChange may_change) {
  const auto& words = call.arguments;
  if (equal_ignoring_case(words.front(), "list"))
    return out_.reply(call.ticket, text_reply(listing(), call.caller.resp < 3));
  if (equal_ignoring_case(words.front(), "diff")) return comparison_.add(call);
  const bool is_forced = equal_ignoring_case(words.front(), "force");
  author_.add(call.ticket, {words.begin() + (is_forced ? 1 : 0), words.end()}, is_forced,
              std::move(may_change));
}

std::string SharedConfiguration::listing() const {
  std::string text;
  for (const auto& [name, entry] : store.document().entries()) {
    if (!entry.is_managed) continue;
    text += name_text(name) + ": " + (entry.value ? shown_value(name, *entry.value) : "(deleted)");
    text += "; changed " + status::time_text(static_cast<std::int64_t>(entry.written_at_ms)) + " at ";
    text += local_.name_of(entry.version.author) + "\n";
  }
  return text.empty() ? "Nothing is managed.\n" : text;
}

void SharedConfiguration::on_message(const NodeId& from, const Message& message) {
  const bool only_compares = holds<Describe>(message) || holds<Description>(message);
  if (view_.member(from) != nullptr && (only_compares ? store.is_open() : store.is_enabled()))
    deliver(from, message, reconciler, voter_, author_, comparison_);
}

// Every node has to process each write to gossip, so a few nodes announce a new digest for all. The others only stand in for them.
bool SharedConfiguration::should_publish(Digest digest) {
  constexpr std::ptrdiff_t announcers = 3;
  constexpr Duration stand_in_delay = seconds(3);
  if (digest == 0) return true;
  const auto live = live_members(local_);
  const auto announces = [&](const NodeId& node) {
    return view_.info(node) != nullptr && view_.info(node)->shared_digest == digest;
  };
  const bool is_announced = std::ranges::count_if(live, announces) >= announcers;
  if (std::exchange(latest_digest_, digest) != digest || is_announced) stand_in_at_ = now_ + stand_in_delay;
  return now_ >= stand_in_at_ || std::ranges::find(live, local_.self()) - live.begin() < announcers;
}

void SharedConfiguration::tick() {
  reconciler.tick();
  const auto digest = store.is_enabled() ? store.head().digest : 0;
  if (digest == published_digest_ || !should_publish(digest)) return;
  published_digest_ = digest;
  gossip_.invalidate(true);
}

void SharedConfiguration::describe(NodeInfo& info) const {
  info.shares_configuration = store.is_open();
  info.shared_digest = published_digest_;
  info.shared_origin = published_digest_ == 0 ? 0 : store.document().origin;
}

bool SharedConfiguration::refuses_join(const contract::JoinReview& review) {
  if (!store.is_enabled() || store.head().digest == 0) return false;
  std::set<std::uint64_t> origins;
  for (const auto& one : review.registers) {
    const auto key = parse_key(one.key);
    const auto* about = key ? std::get_if<NodeInfoKey>(&*key) : nullptr;
    if (about == nullptr || !one.value ||
        std::ranges::count(review.members, about->node, &contract::Member::id) == 0)
      continue;
    if (const auto info = parse_node_info(*one.value); info && info->shared_origin != 0)
      origins.insert(info->shared_origin);
  }
  if (origins.empty() || origins.contains(store.document().origin)) return false;
  const std::string reason =
      "both clusters have settings, users or functions from SWIM.ALL; CLUSTER RESET at the joining server "
      "discards its own";
  join_warning_(out_, NoteLevel::warning, "not joining another cluster: " + reason);
  out_.operate(contract::JoinVerdict{review.ticket, false, reason});
  return true;
}

}  // namespace vswim::core::shared
