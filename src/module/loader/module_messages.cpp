#include "module/loader/module_messages.hpp"

#include <array>
#include <utility>

#include "base/text.hpp"

namespace vswim::module {

namespace {

constexpr std::string_view fragment_prefix = "vg1 ";

// Removes the numbers from the beginning of `bytes`.
std::optional<std::array<std::uint64_t, 5>> take_header(std::string_view& bytes) {
  std::array<std::uint64_t, 5> numbers{};
  for (auto& number : numbers) {
    const std::size_t end = bytes.find(' ');
    const auto parsed = parse_number(bytes.substr(0, end));
    if (end == std::string_view::npos || !parsed) return std::nullopt;
    number = *parsed;
    bytes.remove_prefix(end + 1);
  }
  return numbers;
}

}  // namespace

std::vector<std::string> fragments_of(const ModuleMessage& message, std::uint64_t number) {
  const std::size_t size = message.payload.size();
  std::vector<std::string> fragments;
  for (std::size_t offset = 0; offset == 0 || offset < size; offset += ModuleMessage::fragment_bytes) {
    std::string& text = fragments.emplace_back(fragment_prefix);
    for (const auto field :
         std::array<std::uint64_t, 5>{number, message.type, offset, size, message.module.size()})
      text.append(std::to_string(field)).push_back(' ');
    text.append(message.module).append(message.payload, offset, ModuleMessage::fragment_bytes);
  }
  return fragments;
}

std::optional<ModuleMessage> Reassembly::add(const NodeId& sender, std::string_view bytes) {
  if (!bytes.starts_with(fragment_prefix)) return std::nullopt;
  bytes.remove_prefix(fragment_prefix.size());
  const auto header = take_header(bytes);
  if (!header) return std::nullopt;
  const auto [number, type, offset, size, name_size] = *header;
  if (type > UINT8_MAX || size > ModuleMessage::most_bytes || name_size > bytes.size()) return std::nullopt;
  Partial& partial = partial_[sender];
  if (offset == 0)
    partial = {number, size, {std::string(bytes.substr(0, name_size)), static_cast<std::uint8_t>(type), {}}};
  std::string& payload = partial.message.payload;
  const bool continues = partial.number == number && partial.size == size && payload.size() == offset;
  payload.append(bytes.substr(name_size));
  if (continues && payload.size() < size) return std::nullopt;
  const bool is_complete = continues && payload.size() == size;
  auto node = partial_.extract(sender);
  return is_complete ? std::optional(std::move(node.mapped().message)) : std::nullopt;
}

void Reassembly::forget_if(const std::function<bool(const NodeId&)>& is_gone) {
  std::erase_if(partial_, [&](const auto& entry) { return is_gone(entry.first); });
}

}  // namespace vswim::module
