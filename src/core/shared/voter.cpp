#include "core/shared/voter.hpp"

#include "base/mutation.hpp"

namespace vswim::core::shared {

void Voter::on_message(const NodeId& from, const Prepare& request) {
  constexpr Duration reservation_time = seconds(4);
  if (request.version.author != from || request.version == last_ended_) return;
  if (reservation_ && reservation_->change.version == request.version)
    return void(reservation_->owes_vote = true);
  const auto decline = [&](Vote::Choice choice, std::string reason) {
    out_.send(from, Vote{request.version, choice, store_.head(), std::move(reason)});
  };
  // Only the promise is needed for safety. The reservation keeps two authors from spoiling each other's changes.
  const bool is_reserved =
      reservation_ && now_ < reservation_->until && reservation_->change.version.author != from;
  if ((is_reserved || request.version <= store_.document().promised) && VSWIM_RULE(shared_promise))
    return decline(Vote::Choice::retry, "");
  if (auto reason = store_.server().check(request.entries, request.is_forced); !reason.empty())
    return decline(Vote::Choice::refused, std::move(reason));
  store_.promise(request.version);
  reservation_ = {request, now_ + reservation_time, store_.revision()};
}

void Voter::on_message(const NodeId& from, const Release& request) {
  if (request.version.author != from) return;
  last_ended_ = request.version;
  if (reservation_ && reservation_->change.version == request.version) reservation_.reset();
}

void Voter::on_message(const NodeId& from, const Commit& request) {
  if (request.version.author != from) return;
  if (const auto known = receipts_.find(from);
      known != receipts_.end() && known->second.commit.version == request.version)
    return void(known->second.owes_answer = true);
  last_ended_ = request.version;
  auto& receipt = receipts_[from] = {request};
  if (reservation_ && reservation_->change.version == request.version) {
    receipt.is_accepted = store_.document().promised == request.version;
    store_.merge(reservation_->change.entries, request.origin);
    reservation_.reset();
  }
  receipt.is_accepted |= !VSWIM_RULE(shared_promise);
  reconciler_.fetch_from(from, request.digest);
}

std::string Voter::problem_with(const Version& version) const {
  for (const auto& [name, failure] : store_.progress().failures) {
    const auto* entry = store_.document().managed(name);
    if (entry != nullptr && entry->version == version) return name_text(name) + ": " + failure;
  }
  const auto& error = store_.progress().save_error;
  return error.empty() ? "" : "it has applied the change, but cannot save it: " + error;
}

void Voter::step() {
  const auto& progress = store_.progress();
  const bool is_saved = progress.save_error.empty();
  if (reservation_ && progress.saved >= reservation_->revision &&
      std::exchange(reservation_->owes_vote, false)) {
    const auto& version = reservation_->change.version;
    out_.send(version.author, Vote{version, is_saved ? Vote::Choice::yes : Vote::Choice::cannot_save,
                                   store_.head(), progress.save_error});
  }
  std::erase_if(receipts_, [&](const auto& one) { return view_.member(one.first) == nullptr; });
  for (auto& [author, receipt] : receipts_) {
    if (!receipt.revision && store_.includes(receipt.commit.digest)) receipt.revision = store_.revision();
    if (!receipt.revision || std::min(progress.saved, progress.applied) < *receipt.revision) continue;
    if (std::exchange(receipt.owes_answer, false))
      out_.send(author, Applied{receipt.commit.version, receipt.is_accepted && is_saved,
                                problem_with(receipt.commit.version)});
  }
}

}  // namespace vswim::core::shared
