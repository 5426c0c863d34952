#include "provider/paths.hpp"

#include <algorithm>

namespace vswim::provider {

namespace {
constexpr Duration retry_first = seconds(1), retry_known = seconds(10);
constexpr Duration no_news =
    seconds(12);  // of a try: it has arrived (a connection that is dead is noticed by then)
constexpr Duration voters_interval = seconds(10), others_interval = seconds(30);
constexpr Duration voice_lasts = seconds(3);  // until datagrams should have shown it alive
constexpr Duration voice_horizon = seconds(120);
constexpr int quiet_reviews_max = 5;  // without any datagram: the others ask this node several times a second

bool present(const swim::MemberView& member) {
  return member.record.status == swim::Status::alive || member.record.status == swim::Status::suspect;
}

std::string who(const swim::MemberView& member) {
  return "node " + member.record.id.hex() + " at " + member.record.address.text();
}

// As SWIM.STATUS has it.
std::string remedy(const std::string& protocol, const swim::MemberUpdate& node) {
  return ": open this " + protocol + " port to all other servers: " + std::to_string(node.address.port);
}

// std::erase_if shows its predicate what may not be changed.
template <class Found, class IsOver>
void erase_from(Found& found, const IsOver& is_over) {
  for (auto it = found.begin(); it != found.end();)
    it = is_over(it->first, it->second) ? found.erase(it) : ++it;
}

template <class Found>
std::string named_of(const Found& found) {
  std::string ids;
  for (const auto& [node, one] : found) {
    if (one.named) ids += (ids.empty() ? "" : ",") + node.hex();
  }
  return ids;
}
}  // namespace

void Paths::heard_by_stream(Instant now, const swim::MemberView& member) {
  ++streams_since_;
  if (member.record.status != swim::Status::dead) return;
  datagrams_.try_emplace(member.record.id, Voice{now, now, false}).first->second.last = now;
}

Paths::Review Paths::review(Instant now, const swim::Swim& members, std::span<const NodeId> voters) {
  Review review;
  if (!failed_.empty()) find_failed(now, members);
  review_streams(now, members, review);
  review_datagrams(now, members, review);
  review_own_datagrams(members, review);
  try_now_and_then(now, members, voters, review);
  return review;
}

void Paths::find_failed(Instant now, const swim::Swim& members) {
  for (const auto& member : members.members()) {
    if (!present(member) || std::ranges::find(failed_, member.record.address) == failed_.end()) continue;
    auto& trouble = streams_.try_emplace(member.record.id, Trouble{member.record.life}).first->second;
    if (trouble.failures > 0 && trouble.tried_at <= trouble.failed_at)
      continue;  // one restart breaks several
    trouble.failed_at = now;
    ++trouble.failures;
  }
  failed_.clear();
}

void Paths::review_streams(Instant now, const swim::Swim& members, Review& review) {
  erase_from(streams_, [&](const NodeId& node, Trouble& trouble) {
    const auto member = members.find(node);
    const bool waits = trouble.tried_at > trouble.failed_at;
    const bool works = waits && now - trouble.tried_at >= no_news;
    if (!member || !present(*member) || member->record.life != trouble.life || works) {
      review.changed |= trouble.named;
      if (works && trouble.named)
        review.notes.push_back({NoteLevel::notice, who(*member) + " is reached by TCP again"});
      return true;
    }
    if (waits) return false;
    // Who has died is not heard any more, and who has started again is reached by now.
    if (!trouble.named && trouble.failures > 1 && member->heard_at > trouble.failed_at) {
      trouble.named = review.changed = true;
      review.notes.push_back(
          {NoteLevel::warning, who(*member) +
                                   " is reached by UDP and not by TCP, so large messages do not reach it, "
                                   "and it cannot be a witness of this shard" +
                                   remedy("TCP", member->record)});
    }
    if (now - trouble.failed_at >= (trouble.failures > 1 ? retry_known : retry_first)) {
      trouble.tried_at = now;
      review.try_streams.push_back(member->record.address);
    }
    return false;
  });
}

void Paths::review_datagrams(Instant now, const swim::Swim& members, Review& review) {
  erase_from(datagrams_, [&](const NodeId& node, Voice& voice) {
    const auto member = members.find(node);
    const bool back = member && present(*member);
    if (!member || back || now - voice.last >= voice_horizon) {
      review.changed |= voice.named;
      if (back && voice.named)
        review.notes.push_back({NoteLevel::notice, who(*member) + " is reached by UDP again"});
      return true;
    }
    if (!voice.named && voice.last - voice.first >= voice_lasts) {
      voice.named = review.changed = true;
      review.notes.push_back(
          {NoteLevel::warning, who(*member) + " is heard by TCP and not by UDP, and so it counts as failed" +
                                   remedy("UDP", member->record)});
    }
    return false;
  });
}

void Paths::review_own_datagrams(const swim::Swim& members, Review& review) {
  const bool deaf = (deaf_ || streams_since_ > 1) && ++quiet_reviews_ > quiet_reviews_max;
  if (deaf == deaf_.has_value()) return;
  review.changed = true;
  if (deaf) {
    deaf_ = members.self().id;
    review.notes.push_back({NoteLevel::warning,
                            "the other nodes reach this one by TCP, but none of their datagrams arrive, so "
                            "this node cannot take part in the cluster" +
                                remedy("UDP", members.self())});
  } else {
    deaf_.reset();
    review.notes.push_back({NoteLevel::notice, "datagrams of the other nodes arrive again"});
  }
}

void Paths::try_now_and_then(Instant now, const swim::Swim& members, std::span<const NodeId> voters,
                             Review& review) {
  std::erase_if(voters_tried_, [&](const auto& entry) {
    return now - entry.second >= voters_interval || std::ranges::find(voters, entry.first) == voters.end();
  });
  for (const auto& voter : voters) {
    const auto member = members.find(voter);
    if (!member || !present(*member) || !voters_tried_.try_emplace(voter, now).second) continue;
    review.try_streams.push_back(member->record.address);
  }
  if (!rng_) {  // a cluster that starts at once does not try at once
    rng_.emplace(members.self().id.hash());
    const auto whole = static_cast<std::uint64_t>(others_interval.ns);
    next_random_ = now + nanoseconds(static_cast<std::int64_t>(rng_->below(whole)));
  }
  if (now < next_random_) return;
  next_random_ = now + others_interval;
  const auto all = members.members();
  const auto& other = all[rng_->below(all.size())].record;
  if (other.id != members.self().id && other.address.has_ip()) review.try_streams.push_back(other.address);
  // Of the dead one more: who has lost its datagrams holds all others for dead.
  std::vector<Address> dead;
  for (const auto& member : all) {
    if (member.record.status == swim::Status::dead) dead.push_back(member.record.address);
  }
  if (dead.empty()) return;
  next_random_ = now + retry_known;
  review.try_streams.push_back(dead[rng_->below(dead.size())]);
}

bool Paths::lacks_streams(const NodeId& node) const {
  const auto trouble = streams_.find(node);
  return trouble != streams_.end() && trouble->second.named;
}
std::string Paths::without_streams() const { return named_of(streams_); }
std::string Paths::without_datagrams() const { return deaf_ ? deaf_->hex() : named_of(datagrams_); }

}  // namespace vswim::provider
