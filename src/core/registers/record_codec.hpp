// Encodes and decodes a record as "name=value name=value ...". A record declares its fields once, for both directions. A reader
// skips the names that it does not know, so later releases may add fields.
#pragma once

#include <tuple>

#include "base/joined.hpp"
#include "base/text.hpp"
#include "core/registers/data_version.hpp"

namespace vswim::core::record {

template <class Text, class Parse>
struct Format {
  Text text;
  Parse parse;  // It returns an empty optional if the text is not valid.
};
template <class Text, class Parse>
Format(Text, Parse) -> Format<Text, Parse>;  // Clang 14 needs these guides.

constexpr auto number(std::uint64_t largest = largest_counter) {
  return Format{[](auto value) { return std::to_string(std::max(value, decltype(value){})); },
                [=](std::string_view text) { return parse_number(text, largest); }};
}
constexpr auto flag(const char* word = "1") {
  return Format{[=](bool value) { return value ? word : "0"; },
                [=](std::string_view text) { return std::optional(text == word); }};
}
constexpr auto plain_text(std::size_t longest) {
  return Format{
      [=](const std::string& text) { return plain_name(text, longest) ? text : ""; },
      [=](std::string_view text) { return plain_name(text, longest) ? std::optional(text) : std::nullopt; }};
}
template <class Id>
constexpr auto id = Format{&Id::hex, &Id::parse};
constexpr auto any_text() {
  return Format{std::identity{}, [](std::string_view text) { return std::optional<std::string>(text); }};
}
constexpr auto version() {
  return Format{[](const DataVersion& value) { return value.known() ? version_text(value) : ""; },
                &parse_version};
}
constexpr auto list_of(auto item, const char* separator = ",") {
  using Item = typename decltype(item.parse(""))::value_type;
  return Format{[=](const auto& items) { return joined(items, separator, item.text); },
                [=](std::string_view text) -> std::optional<std::vector<Item>> {
                  std::vector<Item> items;
                  for (const auto part : split(text, *separator)) {
                    const auto parsed = item.parse(part);
                    if (!parsed) return std::nullopt;
                    items.push_back(*parsed);
                  }
                  return items;
                }};
}

// A field with its default value is left out, unless it is `always` written or `required`. An invalid value makes the whole record
// invalid, unless the field is `lenient`.
enum class Rule : std::uint8_t { optional, lenient, always, required };

template <class Record, class Value, class ValueFormat>
struct Field {
  std::string_view name;
  Value Record::*member;
  ValueFormat format;
  Rule rule = Rule::optional;

  void write(const Record& record, const Record& defaults, std::string& line) const {
    if (rule < Rule::always && record.*member == defaults.*member) return;
    if (const std::string value = std::invoke(format.text, record.*member); !value.empty())
      line.append(line.empty() ? "" : " ").append(name).append("=").append(value);
  }
  bool read(std::string_view line, Record& record) const {
    const auto found = find_field(line, name);
    if (!found) return rule != Rule::required;
    auto parsed = format.parse(*found);
    if (parsed) record.*member = static_cast<Value>(std::move(*parsed));
    return parsed || rule == Rule::lenient;
  }
};

template <class Record, class Value, class ValueFormat>
Field(std::string_view, Value Record::*, ValueFormat, Rule = {}) -> Field<Record, Value, ValueFormat>;

template <class Record>
std::string write(const Record& record, const auto& fields) {
  static const Record defaults{};
  std::string line;
  std::apply([&](const auto&... field) { (field.write(record, defaults, line), ...); }, fields);
  return line;
}

template <class Record>
std::optional<Record> read(std::string_view line, const auto& fields) {
  const auto words = split(line, ' ');
  if (std::ranges::any_of(words, [](auto word) { return word.find('=') == word.npos; })) return std::nullopt;
  Record record{};
  const auto read_all = [&](const auto&... field) { return (field.read(line, record) && ...); };
  return std::apply(read_all, fields) ? std::optional(std::move(record)) : std::nullopt;
}

}  // namespace vswim::core::record
