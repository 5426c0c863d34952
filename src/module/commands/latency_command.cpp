#include "module/commands/latency_command.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/text.hpp"
#include "module/commands/command_context.hpp"

namespace vswim::module {
namespace {

using Histograms = CommandStatistics::Histograms;

// [name, ["calls", 3, "histogram_usec", [1, 2, 4, 3]], ...]: so many took up to 1 and up to 4 microseconds.
Histograms read(const Api& api, CallReply* reply) {
  Histograms all;
  for (std::size_t i = 0; i + 1 < api.CallReplyLength(reply); i += 2) {
    const std::string_view name = api.text(api.CallReplyArrayElement(reply, i));
    if (OrderNames::is_order(name)) continue;
    auto& took = all[std::string(name)];
    CallReply* steps = api.CallReplyArrayElement(api.CallReplyArrayElement(reply, i + 1), 3);
    std::uint64_t before = 0;
    const auto number = [&](std::size_t at) {
      return static_cast<std::uint64_t>(api.CallReplyInteger(api.CallReplyArrayElement(steps, at)));
    };
    for (std::size_t at = 0; steps && at + 1 < api.CallReplyLength(steps); at += 2)
      took[number(at)] += number(at + 1) - std::exchange(before, number(at + 1));
  }
  return all;
}

bool is_asked_for(const Api& api, const std::vector<String*>& words, std::string_view name) {
  const auto names = [&](const String* word) {
    const std::string_view asked = api.text(word);
    const bool whole =
        asked.size() == name.size() || (asked.size() < name.size() && name[asked.size()] == '|');
    return whole && equal_ignoring_case(asked, name.substr(0, asked.size()));
  };
  return words.size() < 3 || std::any_of(words.begin() + 2, words.end(), names);
}

}  // namespace

bool asks_for_histograms(const core::RoutingTable&, const Arguments& arguments) {
  return arguments.has(1, "histogram");
}

void answer_histograms(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  const Api& api = context.api;
  const Reply reply(api, api.Call(ctx, "LATENCY", "vE", words.data() + 1, words.size() - 1));
  if (reply.failed()) {
    return void(reply.get() ? api.ReplyWithCallReply(ctx, reply.get())
                            : api.ReplyWithError(ctx, "ERR LATENCY failed"));
  }
  Histograms all = read(api, reply.get());
  context.filter.statistics.add_to(all);
  std::erase_if(all, [&](const auto& one) { return !is_asked_for(api, words, one.first); });
  api.ReplyWithMap(ctx, static_cast<long>(all.size()));
  for (const auto& [name, took] : all) {
    std::uint64_t calls = 0;
    for (const auto& step : took) calls += step.second;
    api.ReplyWithStringBuffer(ctx, name.data(), name.size());
    api.ReplyWithMap(ctx, 2);
    api.ReplyWithStringBuffer(ctx, "calls", 5);
    api.ReplyWithLongLong(ctx, static_cast<long long>(calls));
    api.ReplyWithStringBuffer(ctx, "histogram_usec", 14);
    api.ReplyWithMap(ctx, static_cast<long>(took.size()));
    std::uint64_t so_far = 0;
    for (const auto& [microseconds, count] : took) {
      api.ReplyWithLongLong(ctx, static_cast<long long>(microseconds));
      api.ReplyWithLongLong(ctx, static_cast<long long>(so_far += count));
    }
  }
}

}  // namespace vswim::module
