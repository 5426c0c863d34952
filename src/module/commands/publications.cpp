#include "module/commands/publications.hpp"

#include <utility>

#include "base/text.hpp"
#include "module/server_api/client_list.hpp"

namespace vswim::module {
namespace {
constexpr std::size_t heard_max = 10'000;  // while CLIENT PAUSE forbids what is replicated
}  // namespace

// CLIENT PAUSE puts off what is replicated, and a slow script refuses it.
bool Publications::publishes_now(String** words, bool shard) {
  const bool busy = (api_.GetContextFlags(ctx_) & context_flag::script) != 0;
  if (busy || run_as_.writes_are_paused()) return false;
  on_published(words, shard);
  return true;
}

const std::vector<Audience::Copy>& Publications::copies(bool shard, bool is_replicated) {
  const bool streams = is_replicated && table_.primary_here && !situation_.native_replica;
  auto& known = known_copies_[shard ? 1 : 0];
  if (!known || known->builds != table_.builds || known->streams != streams)
    known = Copies{table_.builds, streams, audience_.copies(table_, shard, streams)};
  return known->list;
}

void Publications::on_published(String** words, bool shard) {
  relay(api_.text(words[1]), api_.text(words[2]), shard, true);
}

void Publications::relay(std::string_view channel, std::string_view message, bool shard, bool is_replicated) {
  if (!node_ || !table_.policy.relays_messages) return;
  const auto& to = copies(shard, is_replicated);
  if (to.empty()) return;
  Published published{shard, false, std::string(channel), std::string(message)};
  if (published.channel.size() + published.message.size() > published_bytes_max) {
    if (!std::exchange(told_of_long_, true))
      log_.warning(
          "messages of more than 255 KiB are published only within the shard; this warning is not repeated");
    return;
  }
  for (const auto& copy : to) {
    published.replicate = copy.replicate;
    node_->submit(contract::SendToCore{copy.to, encode_published(published), true});
  }
}

// Inside of a script, or of EXEC, it was judged as a whole. What another module calls is not replicated, as in a native cluster:
// the call may forbid that, or come during a pause.
void Publications::answer(Ctx* ctx, const std::vector<String*>& words, bool asking) {
  std::vector<String*> list = words;
  const int count = static_cast<int>(list.size());
  const bool is_nested = (api_.GetContextFlags(ctx) & (context_flag::multi | context_flag::script)) != 0;
  if (!is_nested && clients_.of(api_, ctx) == nullptr) {
    const std::string name(api_.text(words[0]));
    const Answer local(api_, api_.CallAsTyped(ctx, name.c_str(), "vE", list.data() + 1, list.size() - 1));
    const bool shard = equal_ignoring_case(name, api_.names.of("spublish"));
    if (local.reply() != nullptr && local.error().empty())
      relay(api_.text(words[1]), api_.text(words[2]), shard, false);
    return void(local.pass_on(ctx, 0));
  }
  const Answer answer =
      is_nested ? run_as_.execute(ctx, list.data(), count) : run_as_.run(ctx, list.data(), count, asking);
  answer.pass_on(ctx, run_as_.client_of(ctx));
}

void Publications::hear(const contract::Event& event) {
  if (const auto* membership = std::get_if<contract::MembershipChanged>(&event)) {
    for (auto& known : known_copies_) known.reset();
    return audience_.set(*membership);
  }
  const auto* received = std::get_if<contract::ReceivedFromCore>(&event);
  if (!received || !is_published(received->bytes) || !audience_.knows(received->from)) return;
  auto published = decode_published(received->bytes);
  if (!published || heard_.size() >= heard_max) {
    ++dropped_;
    return;
  }
  heard_.push_back(std::move(*published));
}

// What is not replicated stays on this node. What is no primary's to replicate does, too.
void Publications::deliver() {
  if (heard_.empty() || situation_.loading) return;
  const bool leased =
      core::decide_keyless_write(table_, runtime::instant_now(), false) == core::Decision::serve;
  if (run_as_.writes_are_paused()) return;
  for (const Published& published : std::exchange(heard_, {})) {
    const bool replicates = published.replicate && leased && !situation_.native_replica;
    const char* const name = published.shard ? "SPUBLISH" : "PUBLISH";
    Strings words(api_);
    words.add(published.channel);
    words.add(published.message);
    const Reply reply(api_, replicates ? api_.CallReplicated(ctx_, name, "v", words.data(), words.size())
                                       : api_.Call(ctx_, name, "v", words.data(), words.size()));
  }
  if (const auto lost = std::exchange(dropped_, 0); lost != 0)
    log_.warning("subscribers here missed " + std::to_string(lost) +
                 " messages that other nodes published: too many came while this server was busy");
}

void Publications::part_with_subscribers() {
  if (subscribers_.empty() || subscribers_builds_ == table_.builds) return;
  subscribers_builds_ = table_.builds;
  for (const ListedClient& client : list_clients(api_, ctx_, subscribers_.take_lost(table_))) {
    if (client.shard_channels > 0) api_.DeauthenticateAndCloseClient(ctx_, client.id);
  }
}

}  // namespace vswim::module
