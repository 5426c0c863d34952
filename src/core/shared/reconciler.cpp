#include "core/shared/reconciler.hpp"

#include "base/mutation.hpp"

namespace vswim::core::shared {

void Reconciler::catch_up() {
  if (!store_.is_enabled()) return;
  s_ = {};
  ++round_;
  s_.began = now_;
  s_.is_catching_up = VSWIM_RULE(shared_catch_up);
  read_gossip();
}

void Reconciler::fetch_from(const NodeId& node, Digest digest) {
  if (node != local_.self() && !store_.includes(digest)) sources_[node] = digest;
}

void Reconciler::on_message(const NodeId& from, const Probe& request) {
  Head response = store_.head();
  response.round = request.round;
  out_.send(from, response);
}

// A node that has lost its disk has lost its promises too, and takes over those of the others.
void Reconciler::on_message(const NodeId& from, const Head& response) {
  if (s_.is_confirmed || response.round != round_) return;
  s_.heads[from] = response.digest;
  store_.promise(response.promised);
  fetch_from(from, response.digest);
}

void Reconciler::on_message(const NodeId& from, const Fetch& request) {
  const auto& document = store_.document();
  Missing response{document.origin, document.digest(), {}};
  for (const auto& [name, entry] : document.entries()) {
    if (!request.known.contains(entry.version)) response.entries.emplace(name, entry);
  }
  out_.send(from, std::move(response));
}

// A document only grows, so the sender's earlier digest is included too.
void Reconciler::on_message(const NodeId& from, const Missing& response) {
  const auto source = sources_.find(from);
  if (source == sources_.end() || !asked_.contains(from)) return;
  const auto before = store_.revision();
  store_.merge(response.entries, response.origin);
  // The author may have replied already. While catching up, the server ends the logins that such a change revokes.
  const auto is_user = [](const auto& entry) { return entry.first.kind == Kind::user; };
  if (store_.revision() != before && std::ranges::any_of(response.entries, is_user)) {
    if (!std::exchange(s_.is_catching_up, true)) s_.began = now_;
    s_.holds_primary = true;
  }
  store_.note_included(response.digest);
  store_.note_included(asked_.extract(from).mapped());
  next_fetch_ = now_;
}

void Reconciler::read_gossip() {
  is_used_by_others_ = false;
  for (const auto& [id, member] : view_.members()) {
    const auto* info = view_.info(id);
    if (info == nullptr || info->shared_digest == 0 || id == local_.self()) continue;
    is_used_by_others_ = true;
    if (!sources_.contains(id)) fetch_from(id, info->shared_digest);
  }
}

// It asks one node at a time, because the answer may be large, and usually makes the others unnecessary.
void Reconciler::fetch() {
  constexpr Duration timeout = milliseconds(500);
  std::erase_if(sources_,
                [&](const auto& one) { return store_.includes(one.second) || !view_.is_alive(one.first); });
  std::erase_if(asked_, [&](const auto& one) { return !sources_.contains(one.first); });
  if (sources_.empty()) next_fetch_ = now_;
  if (sources_.empty() || !clock_.every(timeout, next_fetch_)) return;
  std::vector<NodeId> choices;
  for (const auto& [node, digest] : sources_) {
    if (s_.heads.contains(node) && !asked_.contains(node)) choices.push_back(node);  // It has just answered.
  }
  const auto any = std::next(sources_.begin(), static_cast<std::ptrdiff_t>(rng_.below(sources_.size())));
  const NodeId source = choices.empty() ? any->first : choices[rng_.below(choices.size())];
  asked_.try_emplace(source, sources_.at(source));
  out_.send(source, Fetch{store_.document().versions()});
}

// A majority has every acknowledged change. As long as nothing seems to be managed, one answer is enough.
void Reconciler::ask_for_heads() {
  constexpr Duration probe_timeout = milliseconds(500), fetch_timeout = seconds(5);
  constexpr std::size_t sample_size = 3;
  std::vector<NodeId> silent;
  std::size_t compared = 1;
  bool awaits_entries = false;
  for (const auto& [id, member] : view_.members()) {
    if (id == local_.self()) continue;
    const auto head = s_.heads.find(id);
    if (head != s_.heads.end()) {
      store_.includes(head->second) ? void(++compared) : void(awaits_entries |= view_.is_alive(id));
    } else if (view_.info(id) != nullptr && !view_.info(id)->shares_configuration) {
      ++compared;
    } else if (view_.is_alive(id)) {
      silent.push_back(id);
    }
  }
  s_.is_confirmed |= is_in_use() ? 2 * compared > view_.members().size() : compared > 1;
  const bool is_over =
      s_.is_confirmed || (!awaits_entries && (silent.empty() || clock_.due(s_.began + probe_timeout)));
  if (s_.is_catching_up && ((is_over && store_.is_applied()) || clock_.due(s_.began + fetch_timeout)))
    s_.is_catching_up = false;
  if (s_.is_confirmed || !clock_.every(s_.is_catching_up ? milliseconds(100) : seconds(1), s_.next_probe))
    return;
  while (!is_in_use() && silent.size() > sample_size)
    silent.erase(silent.begin() + static_cast<std::ptrdiff_t>(rng_.below(silent.size())));
  for (const auto& node : silent) out_.send(node, Probe{round_});
}

void Reconciler::step() {
  constexpr Duration long_absence = seconds(5);
  if (!store_.is_enabled() || view_.members().empty()) return;
  const bool is_thawed_primary = local_.is_named() && leased_at_ < now_ - settings_.lease_ttl;
  const bool has_returned = local_.leased() && std::exchange(leased_at_, now_) < now_ - long_absence;
  const bool was_frozen =
      table_.awaits_configuration_from != Instant::long_ago() && now_ >= table_.awaits_configuration_from;
  if ((std::exchange(lapses_, local_.lease.lapses) != local_.lease.lapses || was_frozen) && is_in_use() &&
      VSWIM_RULE(shared_lapse)) {
    const bool holds_primary = is_thawed_primary || (s_.is_catching_up && s_.holds_primary);
    catch_up();
    s_.holds_primary = holds_primary;
  }
  if (s_.began == Instant::never() || (has_returned && is_in_use())) catch_up();
  fetch();
  if (!local_.alone() && (s_.is_catching_up || !s_.is_confirmed)) ask_for_heads();
}

void Reconciler::tick() {
  if (store_.is_enabled()) read_gossip();
}

}  // namespace vswim::core::shared
