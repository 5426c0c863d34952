#include "module/commands/cluster_scan.hpp"

#include <memory>
#include <tuple>

#include "base/hash.hpp"
#include "base/text.hpp"
#include "module/commands/glob.hpp"
#include "runtime/node.hpp"

namespace vswim::module {
namespace {

std::string fingerprint_of(std::uint64_t seed) {
  std::uint64_t hash = hash64("cursors", seed);
  constexpr std::string_view digits = "0123456789abcdefghijklmnopqrstuvwxyz";
  constexpr std::size_t length = 6;  // as the server's; never "0"
  std::string text;
  for (; text.size() < length; hash /= digits.size()) text += digits[hash % digits.size()];
  return text;
}

// By what KeyType says.
constexpr std::string_view type_names[] = {"none", "string", "list", "hash", "set", "zset", "", "stream"};

}  // namespace

ClusterScan::ClusterScan(const Api& api, RunAs& run_as, WaitingClients& waiting, SlotIndex& index,
                         const core::SlotKeyCounts& counts, const core::RoutingTable& table)
    : api_(api),
      run_as_(run_as),
      waiting_clients_(waiting),
      index_(index),
      counts_(counts),
      table_(table),
      fingerprint_(fingerprint_of(index.seed())) {}

ScanRequest ClusterScan::read(Ctx* ctx, const std::vector<String*>& arguments) const {
  std::vector<std::string_view> words;
  words.reserve(arguments.size());
  for (const String* word : arguments) words.push_back(api_.text(word));
  ScanRequest request = read_scan(words, fingerprint_);
  if (request.type && !is_type(ctx, *request.type))
    request.error = "ERR unknown type name '" + *request.type + "'";
  return request;
}

// The types of modules are known to the server only.
bool ClusterScan::is_type(Ctx* ctx, const std::string& name) const {
  for (const std::string_view known : type_names) {
    if (!known.empty() && known != "none" && equal_ignoring_case(known, name)) return true;
  }
  const Reply reply(api_, api_.Call(ctx, "SCAN", "ccccc", "0", "COUNT", "1", "TYPE", name.c_str()));
  return !reply.failed();
}

void ClusterScan::run(Ctx* ctx, const std::vector<String*>& words, bool asking) {
  const ScanRequest request = read(ctx, words);
  if (!request.error.empty()) return void(api_.ReplyWithError(ctx, request.error.c_str()));
  if (request.cursor) return reply(ctx, request, {*request.cursor, {}, {}});
  Page found = page(request);
  if (!found.missing) return reply(ctx, request, found);
  index_.want(*found.missing);
  const std::uint64_t client = run_as_.client_of(ctx);
  const auto kept = std::make_shared<HeldWords>(api_, words);
  if (!run_as_.is_running() && waiting_clients_.wait(ctx, {[this, kept, asking](Ctx* replying) {
                                                             return answer(replying, *kept, asking);
                                                           },
                                                           [this, client] { forget(client); }})) {
    return waiting_.push_back({client, *found.missing});
  }
  index_.finish(ctx, counts_, runtime::instant_now());
  reply(ctx, request, page(request));
}

void ClusterScan::review() {
  for (const Waiting& waiting : waiting_) {
    if (index_.ready(waiting.slot)) waiting_clients_.wake(waiting.client);
  }
}

void ClusterScan::forget(std::uint64_t client) {
  std::erase_if(waiting_, [&](const Waiting& waiting) { return waiting.client == client; });
}

// It is judged anew.
bool ClusterScan::answer(Ctx* ctx, const HeldWords& words, bool asking) {
  const std::uint64_t client = run_as_.client_of(ctx);
  std::vector<String*> list = words.list;
  const Verdict verdict = run_as_.admit(ctx, list.data(), static_cast<int>(list.size()), asking);
  if (verdict.decision == core::Decision::hold) return false;
  forget(client);
  if (verdict.decision != core::Decision::serve) return api_.ReplyWithError(ctx, verdict.text.c_str()), true;
  const ScanRequest request = read(ctx, list);
  reply(ctx, request, page(request));
  return true;
}

core::Slot ClusterScan::last_slot(const ScanRequest& request) const {
  core::Slot last = request.slot;
  if (request.one_slot) return last;
  // The request was admitted for its first slot. One that has been handed over may already have keys at its new owner.
  const auto routing = [&](std::size_t slot) {
    return std::tuple(table_.owner[slot], table_.mode[slot] == core::SlotMode::handed_over,
                      table_.replica_here && table_.read_bound.is_set && !table_.read_bound.slots[slot]);
  };
  while (last + 1 < core::slot_count && routing(last + 1U) == routing(request.slot)) ++last;
  return last;
}

// Of a slot that is not indexed the page says where to go on, or, with nothing found so far, what is missing.
ClusterScan::Page ClusterScan::page(const ScanRequest& request) {
  const Instant now = runtime::instant_now();
  const core::Slot last = last_slot(request);
  Page page;
  std::uint64_t position = request.position;
  for (std::size_t at = request.slot; at <= last; ++at, position = 0) {
    const auto slot = static_cast<core::Slot>(at);
    if (counts_.keys[slot] == 0) continue;
    const auto left = request.count - static_cast<std::int64_t>(page.keys.size());
    if (left <= 0 || !index_.ready(slot)) {
      page.cursor = position == 0 ? scan_start(slot) : scan_cursor(fingerprint_, slot, position);
      if (page.keys.empty()) page.missing = slot;
      return page;
    }
    auto found = index_.page(slot, position, left, now);
    page.keys.insert(page.keys.end(), std::make_move_iterator(found.keys.begin()),
                     std::make_move_iterator(found.keys.end()));
    if (found.next) {
      page.cursor = scan_cursor(fingerprint_, slot, *found.next);
      return page;
    }
  }
  page.cursor =
      request.one_slot || last + 1 == core::slot_count ? "0" : scan_start(static_cast<core::Slot>(last + 1));
  return page;
}

std::string ClusterScan::type_of(Ctx* ctx, String* name, Key* key) const {
  const auto type = static_cast<std::size_t>(api_.KeyType(key));
  if (type < std::size(type_names) && !type_names[type].empty()) return std::string(type_names[type]);
  return std::string(Reply(api_, api_.Call(ctx, "TYPE", "s", name)).text());
}

bool ClusterScan::wanted(Ctx* ctx, const std::string& key, const ScanRequest& request) const {
  if (request.pattern && !glob_matches(*request.pattern, key)) return false;
  if (api_.key_lookup != KeyLookup::open) {
    const Reply type(api_, api_.Call(ctx, "TYPE", "b", key.data(), key.size()));
    return request.type ? equal_ignoring_case(type.text(), *request.type) : type.text() != "none";
  }
  String* name = api_.make(key);
  Key* opened = api_.OpenKey(ctx, name, open_key::without_a_trace);
  bool wants = opened && api_.GetExpire(opened) != 0;  // 0: it has expired, and was not removed yet
  if (wants && request.type) wants = equal_ignoring_case(type_of(ctx, name, opened), *request.type);
  if (opened) api_.CloseKey(opened);
  api_.FreeString(nullptr, name);
  return wants;
}

void ClusterScan::reply(Ctx* ctx, const ScanRequest& request, const Page& page) const {
  std::vector<const std::string*> keys;
  for (const std::string& key : page.keys) {
    if (wanted(ctx, key, request)) keys.push_back(&key);
  }
  api_.ReplyWithArray(ctx, 2);
  api_.ReplyWithStringBuffer(ctx, page.cursor.data(), page.cursor.size());
  api_.ReplyWithArray(ctx, static_cast<long>(keys.size()));
  for (const std::string* key : keys) api_.ReplyWithStringBuffer(ctx, key->data(), key->size());
}

}  // namespace vswim::module
