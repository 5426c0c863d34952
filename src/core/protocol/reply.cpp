#include "core/protocol/reply.hpp"

#include "base/text.hpp"

namespace vswim::core {

std::string_view reply_text(const Reply& reply) {
  if (const auto* simple = std::get_if<Reply::Simple>(&reply.value)) return simple->text;
  if (const auto* bulk = std::get_if<Reply::Bulk>(&reply.value)) return bulk->text;
  if (const auto* verbatim = std::get_if<Reply::Verbatim>(&reply.value)) return verbatim->text;
  return {};
}

std::string_view reply_error(const Reply& reply) {
  const auto* error = std::get_if<Reply::Error>(&reply.value);
  return error == nullptr ? std::string_view{} : std::string_view(error->text);
}

std::vector<std::pair<const Reply*, const Reply*>> entries_of(const Reply& reply) {
  std::vector<std::pair<const Reply*, const Reply*>> entries;
  if (const auto* map = std::get_if<Reply::Map>(&reply.value)) {
    for (const auto& [name, value] : map->entries) entries.emplace_back(&name, &value);
  } else if (const auto* flat = std::get_if<Reply::Array>(&reply.value)) {
    for (std::size_t i = 0; i + 1 < flat->size(); i += 2) entries.emplace_back(&(*flat)[i], &(*flat)[i + 1]);
  }
  return entries;
}

const Reply* value_of(const Reply& reply, std::string_view name) {
  for (const auto& [key, value] : entries_of(reply)) {
    if (reply_text(*key) == name) return value;
  }
  return nullptr;
}

Reply text_reply(const std::string& text, bool plain) {
  if (!plain) return {Reply::Verbatim{text}};
  Reply::Array lines;
  for (const auto line : split(std::string_view(text).substr(0, text.size() - 1), '\n'))
    lines.push_back({Reply::Simple{std::string(line)}});
  return {std::move(lines)};
}

Reply::Array bulks(const std::vector<std::string>& words) {
  Reply::Array items;
  items.reserve(words.size());
  for (const auto& word : words) items.push_back(Reply::bulk(word));
  return items;
}

}  // namespace vswim::core
