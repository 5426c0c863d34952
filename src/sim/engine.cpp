#include "sim/engine.hpp"

#include <algorithm>
#include <utility>

#include "base/ids.hpp"
#include "base/overloaded.hpp"

namespace vswim::sim {

namespace {
constexpr std::size_t backlog_writes_max = 5'000;
constexpr Duration link_timeout = seconds(4);
constexpr Duration ping_interval = seconds(1);
constexpr Duration sync_retry = milliseconds(300);
constexpr std::int64_t transfer_ms_max = 800;
constexpr std::uint64_t rewrite_ms_max = 5'000;
constexpr std::uint32_t ping_size = 14;
constexpr std::size_t exported_keys_max = 8;  // so that a copy takes several turns
}  // namespace

Engine::Engine(std::optional<EngineImage> loaded, WorldTime now, Rng rng, Persistence persistence)
    : rng_(rng), persistence_(persistence) {
  history_ = rng_.id<NodeId>().hex();
  loading_until_ = now;
  link_down_since_ = now;
  if (!loaded) return;
  if (persistence_ == Persistence::dump) {
    history_ = loaded->history;
    offset_ = loaded->offset;
  }
  loaded_of_ = loaded->of;
  if (loaded_of_) {
    loaded_ = origin_ = loaded->version;
    start_ = written_ = offset_;
    known_ = {history_, *loaded_of_, loaded_.term};
  }
  replace_data(std::move(loaded->data));
  loading_until_ = now + milliseconds(static_cast<std::int64_t>(rng_.below(300)));
}

void Engine::apply(WorldTime now, const core::EngineAction& action) {
  std::visit(Overloaded{
                 [&](const core::Follow& follow_action) { follow(now, follow_action); },
                 [&](const core::Promote&) { promote(); },
                 [&](const core::Detach&) {  // a server that follows nobody stays what it is: routing refuses
                   if (role_ != EngineRole::replica) return;
                   drop_link(now);
                   followed_.reset();
                   synced_ = false;
                 },
                 [](const core::CutOff&) {},  // no client of this model blocks
                 [&](const core::DropSlots& drop) { this->drop(drop.slots); },
                 [&](const core::FlushAll&) {
                   replace_data({});
                   history_ = rng_.id<NodeId>().hex();
                   previous_history_.clear();
                   offset_ = written_ = 0;
                   origin_ = {};
                   backlog_.clear();
                   synced_ = false;
                 },
                 [](const core::ListKeys&) {},  // answered by the node that owns the reply
                 [&](const core::BeginExport& begin) { begin_export(begin); },
                 [&](const core::PullExport& pull) { pull_export(pull); },
                 [&](const core::EndExport& end) { exports_.erase(end.transfer); },
                 [&](const core::EmptySlots& empty) {
                   drop(empty.slots);
                   transfers_.push_back(Imported{empty.transfer});
                 },
                 [&](const core::ImportKeys& keys) { import(keys); },
                 [](const core::AdoptSlots&) {},
                 [&](const core::KnowHistory& known) {
                   if (known.history != known_.history || known.shard != known_.shard) known_ = known;
                   marked_term_ = known.reign;
                   newer_ = true;
                 },
                 [&](const core::FeedReplicas&) {
                   if (role_ == EngineRole::primary) replicate("", std::nullopt, ping_size);
                 },
             },
             action);
}

// A history to which nothing has been written has the version of its origin.
core::DataVersion Engine::version_at(std::uint64_t offset) const {
  if (origin_.known() && offset == start_) return origin_;
  return {history_, known_.history == history_ ? known_.reign : 0, offset};
}

EngineImage Engine::image() const {
  if (before_rewrite_) return *before_rewrite_;
  const auto of = known_.history == history_ ? std::optional(known_.shard) : std::nullopt;
  if (persistence_ == Persistence::dump) return {history_, offset_, of, data_, version_at(offset_)};
  auto version = version_at(written_);
  if (of && version.history == history_) version.term = std::max(version.term, marked_term_);
  version.final |= role_ == EngineRole::primary && version.history == history_;
  return {"", 0, of, data_, version};
}

void Engine::drop(const std::vector<core::Slot>& slots) {
  const std::set<core::Slot> wanted(slots.begin(), slots.end());
  for (auto key = data_.begin(); key != data_.end();) {
    const std::string name = (key++)->first;
    if (wanted.contains(core::key_slot(name))) write(name, std::nullopt);
  }
}

void Engine::begin_export(const core::BeginExport& action) {
  auto& made = exports_[action.transfer];
  made.slots.insert(action.slots.begin(), action.slots.end());
  for (const auto& [name, value] : data_) {
    if (made.slots.contains(core::key_slot(name))) made.due.insert(name);
  }
}

bool Engine::exports(core::Slot slot) const {
  return std::ranges::any_of(exports_, [&](const auto& made) { return made.second.slots.contains(slot); });
}

void Engine::pull_export(const core::PullExport& action) {
  const auto found = exports_.find(action.transfer);
  Exported answer{action.transfer, {}, true};
  if (found != exports_.end()) {
    auto& [slots, due, changed] = found->second;
    if (due.empty() || action.behind_fence) due.merge(std::exchange(changed, {}));
    while (!due.empty() && answer.keys.size() < exported_keys_max) {
      const auto name = *due.begin();
      due.erase(due.begin());
      const auto value = data_.find(name);
      answer.keys.push_back({name, value == data_.end() ? std::nullopt : std::optional(value->second), 0});
    }
    answer.over = due.empty();
  }
  transfers_.push_back(std::move(answer));
}

void Engine::import(const core::ImportKeys& action) {
  for (const auto& key : action.keys) write(key.name, key.payload);
  transfers_.push_back(Imported{action.transfer});
}

void Engine::follow(WorldTime now, const core::Follow& action) {
  const bool same = role_ == EngineRole::replica && followed_ && followed_->primary == action.primary &&
                    followed_->host == action.host && followed_->port == action.port;
  if (same) return;
  exports_.clear();
  // A primary that gave something away, and a replica that was cut loose, have to complete a sync before they
  // count as holders of the history they follow from now on.
  if (role_ == EngineRole::primary ? gave_ : !followed_) synced_ = handed_over_;
  handed_over_ = false;
  gave_ = false;
  if (std::exchange(role_, EngineRole::replica) == EngineRole::primary) replicas_.clear();
  followed_ = action;
  drop_link(now);
}

void Engine::fence_off(WorldTime now) {
  outgoing_.clear();
  const bool had_data = synced();
  follow(now, core::Follow{{}, "", 0});
  synced_ = had_data;  // the data set is this shard's until another primary is followed
}

void Engine::promote() {
  if (role_ == EngineRole::primary) return;
  role_ = EngineRole::primary;
  followed_.reset();
  link_up_ = false;
  transfer_.reset();
  behind_transfer_.clear();
  ++session_;
  gave_ = false;
  begin_history();
  disconnect_replicas();
  while (is_over_maxmemory_ && !data_.empty()) write(std::string(data_.begin()->first), std::nullopt);
}

// A replica has replicas only while it follows another cluster.
void Engine::disconnect_replicas() {
  for (const auto& [replica, fed] : std::exchange(replicas_, {}))
    outgoing_.push_back({replica, "", 0, SyncRefused{fed.session}});
}

void Engine::feed_last_write() {
  for (const auto& [replica, fed] : replicas_)
    outgoing_.push_back({replica, "", 0, StreamWrite{fed.session, backlog_.back()}});
}

// What a primary gives belongs to a history of its own from here on: what it loaded or took over may have
// ended elsewhere.
void Engine::begin_history() {
  if (gave_) return;
  previous_history_ = history_;
  previous_history_end_ = offset_;
  rename_history(rng_.id<NodeId>().hex());
  gave_ = true;
}

void Engine::rename_history(std::string history) {
  if (history == history_) return;
  origin_ = version_at(offset_);
  if (origin_.term == 0) origin_ = {};
  start_ = written_ = offset_;
  history_ = std::move(history);
}

void Engine::drop_link(WorldTime now) {
  if (link_up_ || link_down_since_ == WorldTime{}) link_down_since_ = now;
  link_up_ = false;
  transfer_.reset();
  behind_transfer_.clear();
  ++session_;
  asked_ = {};
}

bool Engine::write(const std::string& key, std::optional<std::string> value) {
  if (role_ != EngineRole::primary) return false;
  begin_history();
  const auto size = static_cast<std::uint32_t>(30 + key.size() + (value ? value->size() : 0));
  set_key(key, value);
  replicate(key, std::move(value), size);
  return true;
}

void Engine::set_key(const std::string& key, const std::optional<std::string>& value) {
  const auto slot = core::key_slot(key);
  for (auto& [transfer, made] : exports_) {
    if (made.slots.contains(slot)) made.changed.insert(key);
  }
  if (value) {
    if (data_.insert_or_assign(key, *value).second) ++counts_->keys[slot];
  } else if (data_.erase(key) > 0) {
    --counts_->keys[slot];
    ++counts_->removals[slot];
  }
}

void Engine::replicate(const std::string& key, std::optional<std::string> value, std::uint32_t size) {
  take({offset_, size, key, std::move(value)});
  feed_last_write();
}

void Engine::ask_replicas() {
  constexpr std::uint32_t question_size = 37;
  if (role_ != EngineRole::primary || replicas_.empty()) return;
  take({offset_, question_size, "", std::nullopt, true});
  feed_last_write();
}

core::FeedReport Engine::feed() const {
  core::FeedReport report;
  report.offset = std::max<std::uint64_t>(1, offset_);
  for (const auto& [replica, fed] : replicas_) report.replicas.push_back(fed.progress);
  return report;
}

void Engine::take(const ReplicatedWrite& write) {
  offset_ = write.start + write.size;
  if (!write.key.empty()) written_ = offset_;
  backlog_.push_back(write);
  if (backlog_.size() > backlog_writes_max) backlog_.pop_front();
}

void Engine::replace_data(DataSet data) {
  data_ = std::move(data);
  counts_->clear();
  for (const auto& [key, value] : data_) ++counts_->keys[core::key_slot(key)];
}

void Engine::on_tick(WorldTime now) {
  if (now >= rewritten_at_) before_rewrite_.reset();
  if (role_ == EngineRole::primary && !replicas_.empty() && now - last_ping_ >= ping_interval) {
    last_ping_ = now;
    replicate("", std::nullopt, ping_size);
  }
  if (role_ != EngineRole::replica || now < loading_until_) return;
  if (transfer_ && now >= transfer_done_) finish_full_sync(now);
  if (link_up_ && now - link_heard_ > link_timeout) drop_link(now);
  if (!link_up_ && !transfer_ && now - asked_ >= sync_retry && followed_) {
    asked_ = now;
    ++session_;
    outgoing_.push_back(
        {std::nullopt, followed_->host, followed_->port, SyncRequest{session_, history_, offset_}});
  }
}

bool Engine::can_continue(const SyncRequest& request) const {
  const bool same = request.history == history_ && request.offset <= offset_;
  const bool before = request.history == previous_history_ && request.offset <= previous_history_end_;
  if (!same && !before) return false;
  return request.offset == offset_ || (!backlog_.empty() && backlog_.front().start <= request.offset);
}

void Engine::answer_sync(NodeIndex from, const SyncRequest& request) {
  if (role_ == EngineRole::primary) begin_history();
  replicas_[from] = {request.session, {request.host, request.port, 0}};
  if (can_continue(request)) {
    SyncPartial answer{request.session, history_, {}};
    for (const auto& write : backlog_) {
      if (write.start >= request.offset) answer.writes.push_back(write);
    }
    outgoing_.push_back({from, "", 0, std::move(answer)});
    return;
  }
  outgoing_.push_back({from, "", 0, SyncFull{request.session, history_, offset_, data_}});
}

void Engine::on_message(WorldTime now, NodeIndex from, const EngineMessage& message, bool may_feed) {
  std::visit(Overloaded{
                 [&](const SyncRequest& request) {
                   if ((role_ == EngineRole::primary || link_up_) && may_feed && now >= loading_until_) {
                     answer_sync(from, request);
                   } else {
                     outgoing_.push_back({from, "", 0, SyncRefused{request.session}});
                   }
                 },
                 [&](const SyncRefused& refused) {
                   if (link_up_ && refused.session == session_) drop_link(now);
                 },
                 [&](const SyncPartial& partial) {
                   if (role_ != EngineRole::replica || partial.session != session_) return;
                   if (partial.history != history_) disconnect_replicas();
                   rename_history(partial.history);
                   link_up_ = synced_ = true;
                   link_heard_ = now;
                   ++syncs_.partial;
                   for (const auto& write : partial.writes) on_stream(now, {session_, write});
                 },
                 [&](const SyncFull& full) {
                   if (role_ != EngineRole::replica || full.session != session_) return;
                   transfer_ = full;
                   synced_ = false;
                   loaded_ = {};
                   transfer_done_ =
                       now + milliseconds(static_cast<std::int64_t>(rng_.below(transfer_ms_max)));
                 },
                 [&](const StreamWrite& stream) { on_stream(now, stream); },
                 [&](const StreamAnswer& answer) {
                   const auto found = replicas_.find(from);
                   if (role_ == EngineRole::primary && found != replicas_.end() &&
                       found->second.session == answer.session)
                     found->second.progress.offset = answer.offset;
                 },
             },
             message);
}

void Engine::on_stream(WorldTime now, const StreamWrite& stream) {
  if (role_ != EngineRole::replica || stream.session != session_) return;
  if (transfer_) {
    behind_transfer_.push_back(stream);
    return;
  }
  if (!link_up_) return;
  if (stream.write.start != offset_) {  // something was lost on the way: ask again from here
    drop_link(now);
    return;
  }
  link_heard_ = now;
  if (!stream.write.key.empty()) set_key(stream.write.key, stream.write.value);
  take(stream.write);
  feed_last_write();
  if (stream.write.wants_answer && followed_)
    outgoing_.push_back({std::nullopt, followed_->host, followed_->port, StreamAnswer{session_, offset_}});
}

void Engine::finish_full_sync(WorldTime now) {
  if (!data_.empty() && transfer_->data.empty()) ++syncs_.wiped;
  ++syncs_.full;
  disconnect_replicas();
  if (persistence_ == Persistence::append_only) {
    before_rewrite_ = image();
    rewritten_at_ = now + milliseconds(static_cast<std::int64_t>(rng_.below(rewrite_ms_max)));
  }
  origin_ = {};
  history_ = transfer_->history;
  previous_history_.clear();
  offset_ = written_ = transfer_->offset;
  backlog_.clear();
  replace_data(std::move(transfer_->data));
  transfer_.reset();
  link_up_ = synced_ = true;
  link_heard_ = now;
  for (auto waiting = std::exchange(behind_transfer_, {}); const auto& stream : waiting)
    on_stream(now, stream);
}

core::EngineReport Engine::report(WorldTime now) const {
  core::EngineReport report;
  report.is_replica = role_ == EngineRole::replica;
  report.link_up = report.is_replica && link_up_;
  report.sync_in_progress = transfer_.has_value();
  report.loading = now < loading_until_;
  report.offset = offset_;
  report.history = history_;
  report.version = version_at(offset_);
  if (!report.is_replica) report.origin = origin_;
  report.down_since_ms =
      report.is_replica && !link_up_ ? static_cast<std::uint64_t>((now - link_down_since_).ms()) : 0;
  report.keys = data_.size();
  report.would_evict = report.is_replica && is_over_maxmemory_;
  report.lacks_file = report.is_replica && before_rewrite_.has_value();
  report.loaded = loaded_;
  report.loaded_of = loaded_of_;
  report.loaded_append_only = persistence_ == Persistence::append_only;
  report.replicas = role_ == EngineRole::primary ? static_cast<std::uint32_t>(replicas_.size()) : 0;
  return report;
}

}  // namespace vswim::sim
