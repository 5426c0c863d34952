// Encodes and decodes a message as one line of fields, "<prefix> <kind> <field> ...". A message declares its layout once, for both
// directions, by calling a LineWriter or LineReader with its kind and its fields.
#pragma once

#include <concepts>
#include <variant>

#include "base/text.hpp"
#include "core/registers/data_version.hpp"
#include "core/registers/metadata.hpp"
#include "core/registers/named_keys.hpp"

namespace vswim::core {

template <class Message, class Wanted>
concept Is = std::same_as<std::remove_const_t<Message>, Wanted>;

template <class Value>
struct AtMost {  // a number or an enumerator
  Value& value;
  std::remove_const_t<Value> max;
};
template <class Value>
struct OrDash {  // "-" stands for the default value.
  Value& value;
};
template <class Value>
struct Trailing {  // It is left out if it has the default value.
  Value& value;
};
template <class Value, class Max>
AtMost(Value&, Max) -> AtMost<Value>;
template <class Value>
OrDash(Value&) -> OrDash<Value>;
template <class Value>
Trailing(Value&) -> Trailing<Value>;

class LineWriter {
 public:
  bool operator()(std::string_view kind, const auto&... fields) {
    text.append(" ").append(kind);
    (add(fields), ...);
    return true;
  }
  std::string text;

 private:
  void add(const std::string& word) { text.append(" ").append(word); }
  void add(std::uint64_t number) { add(std::to_string(number)); }
  void add(const std::optional<std::uint64_t>& number) { add(number.value_or(0)); }
  void add(const SlotSet& slots) { add(slots_text(slots, slot_count)); }
  void add(const SlotsByShard& slots) { add(slots_by_shard_text(slots)); }
  void add(const std::vector<ClaimedRange>& claims) { add(claimed_text(claims)); }
  void add(const MovingKeys& keys) { add(moving_keys_text(keys)); }
  void add(const Trailing<const DataVersion>& field) {
    field.value.known() ? add(version_text(field.value)) : void();
  }
  void add(const Trailing<const std::uint64_t>& field) { field.value == 0 ? void() : add(field.value); }
  void add(const Trailing<const ShardId>& field) { field.value.is_nil() ? void() : add(field.value); }
  template <class Tag, std::size_t size>
  void add(const Id<Tag, size>& id) {
    add(id.hex());
  }
  template <class Value>
  void add(const AtMost<Value>& field) {
    add(static_cast<std::uint64_t>(field.value));
  }
  template <class Value>
  void add(const OrDash<const Value>& field) {
    field.value == Value{} ? add(std::string("-")) : add(field.value);
  }
};

class LineReader {
 public:
  LineReader(std::string_view text, std::uint64_t largest_number)
      : words_(split(text, ' ')), largest_(largest_number) {}

  // Tries the layout of each alternative. `layout` is called with this reader and a message to fill in.
  template <class... Kinds>
  bool read(std::string_view prefix, std::variant<Kinds...>& message, const auto& layout) {
    return words_.size() > 1 && words_[0] == prefix &&
           (layout(*this, message.template emplace<Kinds>()) || ...);
  }
  bool operator()(std::string_view kind, auto&&... fields) {
    next_ = 2;
    return words_[1] == kind && (take(fields) && ...) && next_ == words_.size();
  }

 private:
  std::string_view word() {
    return next_++ < words_.size() ? words_[next_ - 1] : "";
  }  // No field accepts "".
  template <class Value, class Parsed>
  static bool store(Value& value, std::optional<Parsed> parsed) {
    if (parsed) value = static_cast<Value>(std::move(*parsed));
    return parsed.has_value();
  }
  bool take(std::uint64_t& number) { return store(number, parse_number(word(), largest_)); }
  bool take(std::optional<std::uint64_t>& number) { return take(number.emplace()); }
  bool take(bool& flag) { return store(flag, parse_number(word(), 1)); }
  bool take(std::string& name) { return !name.assign(word()).empty() && plain_name(name, 64); }
  bool take(SlotSet& slots) { return store(slots, parse_slot_list(word())); }
  bool take(SlotsByShard& slots) { return store(slots, parse_slots_by_shard(word())); }
  bool take(std::vector<ClaimedRange>& claims) {
    return store(claims, parse_claimed({0, slot_count - 1}, word()));
  }
  bool take(MovingKeys& keys) { return store(keys, parse_moving_keys(word())); }
  bool take(DataVersion& version) { return store(version, parse_version(word())); }
  template <class Tag, std::size_t size>
  bool take(Id<Tag, size>& id) {
    return store(id, Id<Tag, size>::parse(word()));
  }
  template <class Value>
  bool take(AtMost<Value> field) {
    return store(field.value, parse_number(word(), static_cast<std::uint64_t>(field.max)));
  }
  template <class Value>
  bool take(Trailing<Value> field) {
    if (const auto first = next_; !take(field.value))
      next_ = first;  // The word may be that of a later field.
    return true;
  }
  template <class Value>
  bool take(OrDash<Value> field) {
    return next_ < words_.size() && words_[next_] == "-" ? !word().empty() : take(field.value);
  }

  std::vector<std::string_view> words_;
  std::size_t next_ = 0;
  std::uint64_t largest_;
};

}  // namespace vswim::core
