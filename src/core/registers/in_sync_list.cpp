#include "core/registers/in_sync_list.hpp"

#include "base/joined.hpp"
#include "base/text.hpp"

namespace vswim::core {

namespace {

constexpr std::string_view paused_word = "paused";

}  // namespace

std::string in_sync_text(const InSyncList& list) {
  std::string text = list.paused ? std::string(paused_word) : "";
  for (const auto& node : list.nodes) text += (text.empty() ? "" : " ") + node.hex();
  return text;
}

std::optional<InSyncList> parse_in_sync(std::string_view text) {
  InSyncList list;
  while (!text.empty()) {
    const auto word = text.substr(0, text.find(' '));
    const auto node = NodeId::parse(word);
    if (!node && word != paused_word) return std::nullopt;
    if (node) list.nodes.insert(*node);
    list.paused |= !node;
    text = text.find(' ') == text.npos ? std::string_view{} : text.substr(text.find(' ') + 1);
  }
  return list;
}

std::string former_holders_text(const FormerHolders& holders) {
  return joined(holders, " ",
                [](const auto& one) { return one.first.hex() + "=" + version_text(one.second); });
}

FormerHolders parse_former_holders(std::string_view text) {
  FormerHolders holders;
  for (const auto entry : split(text, ' ')) {
    const auto parts = split(entry, '=');
    const auto node = parts.size() == 2 ? NodeId::parse(parts[0]) : std::nullopt;
    if (const auto version = node ? parse_version(parts[1]) : std::nullopt) holders[*node] = *version;
  }
  return holders;
}

}  // namespace vswim::core
