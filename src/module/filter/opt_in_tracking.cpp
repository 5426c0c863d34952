#include "module/filter/opt_in_tracking.hpp"

#include <charconv>

#include "base/text.hpp"

namespace vswim::module {

void OptInTracking::replace(FilterCtx* filter, const std::vector<std::string>& words) const {
  const int count = api_.CommandFilterArgsCount(filter);
  for (int i = 0; i < static_cast<int>(words.size()); ++i) {
    String* word = api_.make(words[static_cast<std::size_t>(i)]);
    i < count ? api_.CommandFilterArgReplace(filter, i, word) : api_.CommandFilterArgInsert(filter, i, word);
  }
}

// By the server's rules; none: it refuses these options.
std::optional<OptInTracking::Followed> OptInTracking::read(FilterCtx* filter, int count) const {
  const auto word = [&](int i) { return api_.text(api_.CommandFilterArgGet(filter, i)); };
  Followed read;
  bool prefixes = false;
  for (int i = 0; i < count; ++i) {
    const std::string_view text = word(i);
    const auto is = [&](std::string_view option) { return i > 2 && equal_ignoring_case(text, option); };
    const bool takes_value = (is("redirect") || is("prefix")) && i + 1 < count;
    if (is("optin")) {
      read.opts_in = true;
      continue;
    }
    read.words.emplace_back(text);
    read.opts_out |= is("optout");
    read.broadcast |= is("bcast");
    if (i > 2 && !takes_value && !is("optout") && !is("bcast") && !is("noloop")) return std::nullopt;
    if (!takes_value) continue;
    const std::string_view value = word(++i);
    read.words.emplace_back(value);
    prefixes |= is("prefix");
    if (!is("redirect")) continue;
    ClientInfo info;
    const bool again = read.redirect != 0;
    std::from_chars(value.data(), value.data() + value.size(), read.redirect);
    if (again || api_.GetClientInfoById(&info, read.redirect) != api_ok) return std::nullopt;
  }
  const int modes = read.opts_in + read.opts_out + read.broadcast;
  return modes > 1 || (prefixes && !read.broadcast) ? std::nullopt : std::optional(std::move(read));
}

void OptInTracking::on_client(FilterCtx* filter, ClientState& client, int count) {
  const auto word = [&](int i) { return api_.text(api_.CommandFilterArgGet(filter, i)); };
  if (count < 3) return;
  const auto known = followed_.find(client.id);
  if (equal_ignoring_case(word(1), "caching")) {
    client.caching = equal_ignoring_case(word(2), "yes");
    if (client.caching && known != followed_.end() && known->second.tracks_all)
      replace(filter, known->second.words);
  } else if (equal_ignoring_case(word(1), "tracking")) {
    const bool on = equal_ignoring_case(word(2), "on");
    auto wanted = read(filter, count);
    if (!wanted || (!on && !equal_ignoring_case(word(2), "off"))) return;
    client.may_track |= on;
    if (client.in_transaction && !wanted->opts_in) return;  // it may never run
    if (!on) {
      client.may_track = false;
      return forget(client.id);
    }
    // The mode changes only by way of OFF.
    if (known != followed_.end() && !wanted->may_follow(known->second)) return;
    followed_[client.id] = std::move(*wanted);
  }
}

bool OptInTracking::begins_transaction(FilterCtx* filter, const ClientState& client) {
  const auto known = followed_.find(client.id);
  if (known == followed_.end() || !known->second.opts_in) return false;
  const Followed& followed = known->second;
  ClientInfo info;
  const bool tracks =
      api_.GetClientInfoById(&info, client.id) == api_ok && (info.flags & client_flag_tracking) != 0;
  if (!tracks || (followed.redirect != 0 && api_.GetClientInfoById(&info, followed.redirect) != api_ok))
    return false;
  known->second.tracks_all = true;
  replace(filter, followed.words);
  return true;
}

}  // namespace vswim::module
