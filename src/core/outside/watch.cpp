#include "core/outside/watch.hpp"

#include <algorithm>
#include <utility>

#include "core/metadata.hpp"
#include "core/outside/resp.hpp"

namespace vswim::core {

namespace {

constexpr Duration interval = seconds(1), interval_without = milliseconds(300);
constexpr Duration patience = seconds(1);
constexpr std::size_t servers_max = 1'000;  // of whatever the other side tells

using Commands = std::vector<std::vector<std::string>>;

// A server of a set refuses CLUSTER as a plain one does.
const Commands who = {{"INFO", "replication", "swim", "server", "keyspace", "persistence"},
                      {"CLUSTER", "INFO"},
                      {"CONFIG", "GET", "swim.follow"},
                      {"CLUSTER", "MYID"}};
const Commands all = {
    who[0], who[1], who[2], who[3], {"CLUSTER", "SLOTS"}, {"CLUSTER", "SHARDS"}, {"CLUSTER", "NODES"}};
constexpr std::size_t info_at = 0, cluster_at = 1, setting_at = 2, id_at = 3, map_at = 4, shards_at = 5,
                      nodes_at = 6;
const Commands replication = {{"INFO", "replication", "keyspace", "server"}};
const Commands replication_and_sentinels = {replication[0], {"PUBSUB", "NUMSUB", "__sentinel__:hello"}};

const Commands replication_and_migrations = {replication[0], {"CLUSTER", "GETSLOTMIGRATIONS"}};

const Commands& questions_for_primaries(const OutsidePicture& picture) {
  if (picture.nodes.empty()) return replication_and_sentinels;
  return picture.has_atomic_migrations ? replication_and_migrations : replication;
}

std::uint64_t major_version(std::string_view info) {
  constexpr std::uint64_t largest = 1'000;
  const auto version = info_value(info, "valkey_version");
  return parse_number(version.substr(0, version.find('.')), largest).value_or(0);
}

bool lists_open_migration(const Reply& reply) {
  const auto* jobs = std::get_if<Reply::Array>(&reply.value);
  return jobs != nullptr && std::ranges::any_of(*jobs, [](const Reply& job) {
           const auto* state = value_of(job, "state");
           const auto text = state == nullptr ? "success" : reply_text(*state);
           return text != "success" && text != "failed" && text != "cancelled";
         });
}

std::uint64_t subscribers_in(const Reply& reply) {
  const auto entries = entries_of(reply);
  const auto* count = entries.empty() ? nullptr : std::get_if<std::int64_t>(&entries.front().second->value);
  return count == nullptr || *count < 0 ? 0 : static_cast<std::uint64_t>(*count);
}

}  // namespace

void OutsideWatch::begin(const std::vector<ServerAddress>& named) {
  phase_ = Phase::sources;
  named_ = named;
  next_picture_.reset();
  asked_plain_.reset();
  sources_.clear();
  strangers_.clear();
  empty_companions_.clear();
  const auto add = [&](const ServerAddress& at) {
    if (std::ranges::find(sources_, at) == sources_.end() && sources_.size() < servers_max)
      sources_.push_back(at);
  };
  if (source_) add(*source_);
  for (std::size_t i = 0; picture_ && i < picture_->shards.size(); ++i) add(picture_->shards[i].primary);
  for (const auto& at : named) add(at);
}

std::vector<OutsideQuestion> OutsideWatch::step(Instant now, const std::vector<ServerAddress>& named,
                                                const NodeId& self, std::uint64_t& number) {
  std::vector<OutsideQuestion> questions;
  const auto ask = [&](Asked what, const ServerAddress& at, const Commands& commands, std::size_t shard = 0) {
    open_[++number] = {what, at, shard};
    questions.push_back({number, at, commands, patience, false});
  };
  self_ = self;
  if (phase_ == Phase::resting && now >= next_round_) {
    began_ = now;
    begin(named);
  }
  while (phase_ != Phase::resting && open_.empty()) {
    if (phase_ == Phase::sources) {
      if (next_picture_ || sources_.empty()) {
        phase_ = Phase::primaries;
        continue;
      }
      const auto at = sources_.front();
      sources_.pop_front();
      ask(Asked::source, at, all);
    } else if (phase_ == Phase::primaries) {
      phase_ = Phase::servers;
      for (std::size_t i = 0; next_picture_ && i < next_picture_->shards.size(); ++i)
        ask(Asked::primary, next_picture_->shards[i].primary, questions_for_primaries(*next_picture_), i);
    } else if (strangers_.empty()) {
      finish(now);
    } else {
      for (const auto& at : std::exchange(strangers_, {})) ask(Asked::server, at, who);
    }
  }
  return questions;
}

void OutsideWatch::finish(Instant now) {
  if (next_picture_) {
    picture_ = std::exchange(next_picture_, std::nullopt);
    picture_->asked_at = began_;
    trouble_.clear();
  }
  source_is_gone_ = !picture_ && std::ranges::all_of(named_, [&](const ServerAddress& at) {
    return empty_companions_.contains(at);
  });
  ++rounds_;
  phase_ = Phase::resting;
  next_round_ = now + (picture_ ? interval : interval_without);
}

bool OutsideWatch::is_at(const NodeId& companion, const ServerAddress& at) const {
  const auto names = asked_at_.find(companion);
  return names != asked_at_.end() && (names->second.contains(at) || companions_.at(companion) == at);
}

std::optional<Duration> OutsideWatch::silence(Instant now) const {
  constexpr Duration recent = seconds(5);
  if (!picture_ || now < picture_->asked_at + recent) return std::nullopt;
  return now - picture_->asked_at;
}

void OutsideWatch::look_again_after(Instant change) {
  if (began_ <= change) next_round_ = std::min(next_round_, change + milliseconds(1));
}

bool OutsideWatch::on_answer(Instant, const OutsideAnswer& answer) {
  const auto asked = open_.extract(answer.number);
  if (asked.empty()) return false;
  const auto& [what, at, shard] = asked.mapped();
  switch (what) {
    case Asked::source: on_source(at, answer); break;
    case Asked::server:
      if (!note_companion(at, answer) && answer.all(who.size()) && next_picture_ &&
          next_picture_->nodes.empty())
        next_picture_->replicas.push_back(at.text());
      break;
    case Asked::primary: {
      if (!next_picture_ || shard >= next_picture_->shards.size()) break;
      auto& told = next_picture_->shards[shard];
      told.ip = answer.ip;
      if (answer.replies.empty() || !add_replication(told, reply_text(answer.replies.front()))) break;
      told.migrates = lists_open_migration(answer.replies.back());
      next_picture_->sentinels = subscribers_in(answer.replies.back());
      for (const auto& follower : told.followers) {
        const bool known = std::ranges::any_of(
            companions_, [&](const auto& companion) { return companion.second == follower.at; });
        if (!known && strangers_.size() < servers_max) strangers_.insert(follower.at);
      }
    }
  }
  return true;
}

// A server that refuses CONFIG GET may belong to a cluster that is only to be followed, and must not be joined.
bool OutsideWatch::is_configured_alike(const OutsideAnswer& answer) const {
  const auto& reply = answer.replies[setting_at];
  const auto* value = value_of(reply, who[setting_at].back());
  return value != nullptr && names_the_same(reply_text(*value), named_);
}

// A server of this module's that has no place yet, or shows another cluster's, or is of this server's set.
bool OutsideWatch::note_companion(const ServerAddress& at, const OutsideAnswer& answer) {
  if (answer.replies.size() < who.size()) return false;
  const auto info = reply_text(answer.replies[info_at]), cluster = reply_text(answer.replies[cluster_at]);
  if (!runs_module(info)) return false;
  const auto id = node_in(info) ? node_in(info) : NodeId::parse(reply_text(answer.replies[id_at]));
  const bool may_be_alike = is_configured_alike(answer) || !reply_error(answer.replies[setting_at]).empty();
  const bool waits = may_be_alike && info_value(cluster, "cluster_slots_assigned") != "16384";
  if (waits && keys_in(info) == 0 && info_value(info, "loading") == "0") empty_companions_.insert(at);
  if (!id || *id == self_) return true;
  const auto followed = info_value(cluster, "swim_follows");
  // A member of another cluster that has kept its own swim.follow says "nobody-yet" for a moment at each start.
  const bool follows = !followed.empty() && (followed != "nobody-yet" || may_be_alike);
  if ((waits || follows) && companions_.size() < servers_max) {
    companions_[*id] = {answer.ip.empty() ? at.host : answer.ip, at.port};
    asked_at_[*id].insert(at);
  }
  return waits || follows;
}

// Slots that nobody has there any more are on their way here. Clients must not be told a map with a gap meanwhile.
void OutsideWatch::keep_vanished(OutsidePicture& next) const {
  if (!picture_) return;
  for (auto shard : picture_->shards) {
    const auto succeeds = [&](const auto& other) {
      return other.id == shard.id || (other.slots & shard.slots).any();
    };
    shard.answers = false;
    if (std::ranges::none_of(next.shards, succeeds)) next.shards.push_back(std::move(shard));
  }
}

// A server without a cluster: its primary has all slots, and is the only shard.
void OutsideWatch::on_plain_source(const ServerAddress& at, std::string_view info) {
  constexpr std::string_view only_shard = "0000000000000000000000000000000000000001";
  constexpr std::uint64_t port_max = 65'535;
  if (info_value(info, "role") != "master") {
    const auto port = parse_number(info_value(info, "master_port"), port_max);
    const ServerAddress primary{std::string(info_value(info, "master_host")),
                                static_cast<std::uint16_t>(port.value_or(0))};
    if (plain_name(primary.host, 255) && primary.port != 0 && primary != asked_plain_)
      sources_.push_front(primary);
    asked_plain_ = primary;
    return;
  }
  OutsidePicture picture;
  auto& shard = picture.shards.emplace_back();
  shard.primary = at;
  shard.id = only_shard;
  shard.slots.set();
  source_ = at;
  next_picture_ = std::move(picture);
}

void OutsideWatch::on_source(const ServerAddress& at, const OutsideAnswer& answer) {
  if (!answer.all(all.size())) {
    if (!answer.error.empty()) trouble_ = at.text() + ": " + answer.error;
    return;
  }
  if (note_companion(at, answer)) return;
  const auto info = reply_text(answer.replies[info_at]);
  if (is_plain(answer.replies[cluster_at])) {
    if (!runs_module(info)) return on_plain_source(at, info);
    trouble_ = at.text() +
               " is of a set, which cannot be followed: to join it, name the same servers as its swim.follow";
    return;
  }
  for (const auto& reply : answer.replies) {
    // Redis 6.2 has no CLUSTER SHARDS.
    const bool optional = &reply == &answer.replies[setting_at] || &reply == &answer.replies[shards_at];
    if (optional || reply_error(reply).empty()) continue;
    trouble_ = at.text() + ": " + std::string(reply_error(reply));
    return;
  }
  auto shards = outside_shards(answer.replies[map_at], at);
  if (!shards || shards->empty()) {
    trouble_ = at.text() + " knows of no slots";
    return;
  }
  OutsidePicture picture;
  picture.shards = std::move(*shards);
  picture.all = answer.replies[shards_at];
  picture.ports = outside_ports(picture.all);
  picture.nodes = reply_text(answer.replies[nodes_at]);
  picture.of_module = runs_module(info);
  picture.has_atomic_migrations = picture.of_module || major_version(info) >= 9;
  picture.home = picture.of_module && is_configured_alike(answer);
  keep_vanished(picture);
  source_ = at;
  next_picture_ = std::move(picture);
}

}  // namespace vswim::core
