#include "sentinel/watch.hpp"

#include <algorithm>

namespace vswim::sentinel {

namespace {

constexpr Duration change_limit = seconds(3);     // what takes longer is not worth any client's wait
constexpr Duration promotion_limit = seconds(2);  // then the log's word alone is told
constexpr Duration wish_interval = milliseconds(200), wish_repeated_for = seconds(1);  // it may get lost

std::string spaced(const core::ServerAddress& address) {
  return address.host + " " + std::to_string(address.port);
}

}  // namespace

void Watch::step(Instant now, const NodeId& self, Picture picture) {
  const auto& primary = picture.primary;
  if (primary && (!picture_.primary || primary->id != picture_.primary->id)) {
    primary_since_ = now;
    lost_since_ = changing_since_ = Instant::never();
  }
  const bool lost = primary && (primary->down || !picture.in_touch);
  const bool changing = lost || picture.suspected || picture.fenced || !picture.promoted;
  lost_since_ = lost ? std::min(lost_since_, now) : Instant::never();
  changing_since_ = changing ? std::min(changing_since_, now) : Instant::never();
  if (picture_.in_touch) in_touch_at_ = now;
  self_ = self;
  picture_ = std::move(picture);
  on_timer(now);
}

void Watch::on_timer(Instant now) {
  deadline_ = Instant::never();
  follow_wish(now);
  tell_changes(now);
}

// If not, it is a deadline.
bool Watch::reached(Instant now, Instant when) {
  if (now < when) deadline_ = std::min(deadline_, when);
  return now >= when;
}

bool Watch::changes(Instant now) const {
  return changing_since_ <= now && now < changing_since_ + change_limit;
}

// The death of the primary ends the contact with its log, too, until the next leader is elected.
bool Watch::cut_off(Instant now) const {
  return picture_.primary && !picture_.in_touch && (!picture_.suspected || now >= in_touch_at_ + down_after);
}

bool Watch::down(Instant now) const { return cut_off(now) || now >= lost_since_ + down_after; }

// ---- SENTINEL FAILOVER ----

Reply Watch::fail_over(Instant now) {
  if (picture_.primary->id.is_nil())
    return Reply::error(
        "ERR this set still follows an external primary; run SWIM.FOLLOW TAKEOVER at one of its servers");
  if (wish_ || picture_.fenced || !picture_.promoted)
    return Reply::error("INPROG Failover already in progress");
  if (!picture_.heir || down(now)) return Reply::error("NOGOODSLAVE No suitable replica to promote");
  wish_ = Wish{picture_.primary->id, *picture_.heir, now, now};
  out_.notes.push_back(
      {NoteLevel::notice, "SENTINEL FAILOVER: " + wish_->to.hex() + " is asked to take over"});
  on_timer(now);
  return Reply::ok();
}

void Watch::follow_wish(Instant now) {
  if (wish_ && (!picture_.primary || picture_.primary->id != wish_->from)) wish_.reset();
  if (!wish_) return;
  if (reached(now, wish_->since + failover_limit)) {
    out_.notes.push_back(
        {NoteLevel::warning, "SENTINEL FAILOVER: " + wish_->to.hex() + " has not taken over"});
    wish_.reset();
    return;
  }
  if (picture_.fenced || now > wish_->since + wish_repeated_for) wish_->send_at = Instant::never();
  if (now >= wish_->send_at) {
    out_.wish = wish_->to;
    wish_->send_at = now + wish_interval;
  }
  deadline_ = std::min(deadline_, wish_->send_at);
}

// ---- events ----

const Event* Watch::event(std::uint64_t number) const {
  const auto behind = events_end_ - number;
  return behind == 0 || behind > events_.size() ? nullptr : &events_[events_.size() - behind];
}

template <class Text>
void Watch::tell(std::string channel, const Text& text) {
  events_.push_back({std::move(channel), {text(ipv4), text(ipv6)}});
  ++events_end_;
  if (events_.size() > events_max) events_.pop_front();
}

// Some clients drop their connections at every +switch-master: it is told once, and when the new primary takes writes.
void Watch::tell_changes(Instant now) {
  if (!picture_.primary || picture_.primary->at[ipv4].host.empty()) return;
  if (!told_.primary || told_.primary->at != picture_.primary->at) {
    if (!picture_.in_touch || !(picture_.promoted || reached(now, primary_since_ + promotion_limit))) return;
    if (told_.primary) tell_switch();
    tell_script();
    told_.replicas.clear();
    told_down_ = false;
  }
  tell_down(reached(now, lost_since_ + down_after));
  tell_others("slave", told_.replicas, picture_.replicas);
  tell_others("sentinel", told_.sentinels, picture_.sentinels);
  told_ = picture_;
}

void Watch::tell_switch() {
  const auto &from = told_.primary->at, &to = picture_.primary->at;
  tell("+switch-master",
       [&](Family family) { return name_ + " " + spaced(from[family]) + " " + spaced(to[family]); });
}

void Watch::tell_script() {
  const auto& to = picture_.primary->at[ipv4];
  const auto from = std::exchange(script_knows_, to);
  if (from == to) return;
  out_.primary = to;
  if (from) {
    out_.scripts.push_back({name_, picture_.primary->id == self_ ? "leader" : "observer", "start", from->host,
                            std::to_string(from->port), to.host, std::to_string(to.port)});
  }
}

void Watch::tell_down(bool is_down) {
  if (std::exchange(told_down_, is_down) == is_down) return;
  tell(is_down ? "+sdown" : "-sdown",
       [&](Family family) { return "master " + name_ + " " + spaced(picture_.primary->at[family]); });
}

void Watch::tell_others(const std::string& kind, const std::vector<Instance>& before,
                        const std::vector<Instance>& present) {
  for (const auto& one : present) {
    const auto text = [&](Family family) {
      return kind + " " + (kind == "slave" ? replica_name(one.at[family]) : one.id.hex()) + " " +
             spaced(one.at[family]) + " @ " + name_ + " " + spaced(picture_.primary->at[family]);
    };
    const auto known = std::find_if(before.begin(), before.end(), [&](const Instance& was) {
      return was.id == one.id && was.at == one.at;
    });
    if (known == before.end()) tell("+" + kind, text);
    if (one.down != (known != before.end() && known->down)) tell(one.down ? "+sdown" : "-sdown", text);
  }
}

}  // namespace vswim::sentinel
