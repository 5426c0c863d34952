#include "core/messages/shared_messages.hpp"

#include "base/hash.hpp"
#include "base/overloaded.hpp"
#include "base/text.hpp"
#include "core/messages/line_codec.hpp"

namespace vswim::core::shared {

namespace {

constexpr std::string_view message_prefix = "va1 ", file_prefix = "valkey-swim shared configuration 1\n";
constexpr std::uint64_t largest_number = 18'000'000'000'000'000'000U;

constexpr Overloaded layout{
    [](auto& io, Is<Name> auto& m) { return io(m.kind, m.text); },
    [](auto& io, Is<Version> auto& m) { return io(m.number, m.author); },
    [](auto& io, Is<Entry> auto& m) { return io(m.value, m.is_managed, m.version, m.written_at_ms); },
    [](auto& io, Is<Probe> auto& m) { return io(m.round); },
    [](auto& io, Is<Head> auto& m) { return io(m.digest, m.promised, m.round); },
    [](auto& io, Is<Fetch> auto& m) { return io(m.known); },
    [](auto& io, Is<Missing> auto& m) { return io(m.origin, m.digest, m.entries); },
    [](auto& io, Is<Prepare> auto& m) { return io(m.version, m.is_forced, m.entries); },
    [](auto& io, Is<Vote> auto& m) { return io(m.version, m.choice, m.head, m.reason); },
    [](auto& io, Is<Release> auto& m) { return io(m.version); },
    [](auto& io, Is<Commit> auto& m) { return io(m.version, m.origin, m.digest); },
    [](auto& io, Is<Applied> auto& m) { return io(m.version, m.is_accepted, m.problem); },
    [](auto& io, Is<Describe> auto& m) { return io(m.salt); },
    [](auto& io, Is<Description> auto& m) { return io(m.salt, m.digest, m.values, m.problems); }};

// A number is its digits and a space. A text is its length as a number, and then its bytes. A list begins with its length.
class Writer {
 public:
  bool operator()(const auto&... fields) {
    (add(fields), ...);
    return true;
  }
  std::string bytes;

 private:
  template <class Field>
  void add(const Field& field) {
    if constexpr (std::is_integral_v<Field> || std::is_enum_v<Field>) {
      bytes.append(std::to_string(static_cast<std::uint64_t>(field))).append(" ");
    } else if constexpr (std::ranges::range<Field>) {
      add(field.size());
      for (const auto& element : field) add(element);
    } else {
      layout(*this, field);
    }
  }
  void add(const std::string& text) {
    add(text.size());
    bytes.append(text);
  }
  void add(const NodeId& node) { add(node.hex()); }
  void add(const std::optional<std::string>& text) { text ? (*this)(true, *text) : (*this)(false); }
  template <class Value>
  void add(const std::pair<const Name, Value>& pair) {
    (*this)(pair.first, pair.second);
  }
};

class Reader {
 public:
  explicit Reader(std::string_view bytes) : rest_(bytes) {}
  bool operator()(auto&... fields) { return (take(fields) && ...); }

 private:
  template <class Value>
  bool take_number(Value& value, Value max) {
    const auto end = rest_.find(' ');
    if (end == std::string_view::npos) return false;
    const auto number = parse_number(rest_.substr(0, end), static_cast<std::uint64_t>(max));
    rest_.remove_prefix(end + 1);
    value = static_cast<Value>(number.value_or(0));
    return number.has_value();
  }
  bool take_list(const auto& take_element) {
    std::uint64_t count = 0;
    if (!take(count)) return false;
    while (count > 0 && take_element()) --count;
    return count == 0;
  }
  bool take(std::uint64_t& number) { return take_number(number, largest_number); }
  bool take(bool& flag) { return take_number(flag, true); }
  bool take(Kind& kind) { return take_number(kind, Kind::library); }
  bool take(Vote::Choice& choice) { return take_number(choice, Vote::Choice::cannot_save); }
  bool take(std::string& text) {
    std::uint64_t size = 0;
    if (!take(size) || size > rest_.size()) return false;
    text = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return true;
  }
  bool take(NodeId& node) {
    std::string text;
    const auto parsed = take(text) ? NodeId::parse(text) : std::nullopt;
    node = parsed.value_or(NodeId{});
    return parsed.has_value();
  }
  bool take(std::optional<std::string>& text) {
    bool has_value = false;
    return take(has_value) && (!has_value || take(text.emplace()));
  }
  bool take(std::set<Version>& versions) {
    return take_list([&] {
      Version version;
      return take(version) && versions.insert(version).second;
    });
  }
  template <class Value>
  bool take(std::map<Name, Value>& values) {
    return take_list([&] {
      Name name;
      return take(name) && !values.contains(name) && take(values[name]);
    });
  }
  template <class Record>
  bool take(Record& record) {
    return layout(*this, record);
  }

  std::string_view rest_;
};

template <std::size_t index = 0>
std::optional<Message> read_alternative(Reader& reader, std::uint64_t wanted) {
  if constexpr (index == std::variant_size_v<Message>) {
    return std::nullopt;
  } else {
    if (index != wanted) return read_alternative<index + 1>(reader, wanted);
    std::variant_alternative_t<index, Message> message;
    return reader(message) ? std::optional<Message>(std::move(message)) : std::nullopt;
  }
}

std::string checksum_line(std::string_view body) { return std::to_string(hash64(body)) + "\n"; }

}  // namespace

std::string encode_message(const Message& message) {
  Writer writer{std::string(message_prefix)};
  std::visit([&](const auto& one) { writer(message.index(), one); }, message);
  return std::move(writer.bytes);
}

std::optional<Message> decode_message(std::string_view bytes) {
  if (!bytes.starts_with(message_prefix)) return std::nullopt;
  Reader reader(bytes.substr(message_prefix.size()));
  std::uint64_t index = 0;
  return reader(index) ? read_alternative(reader, index) : std::nullopt;
}

std::string encode_file(const Document& document) {
  Writer writer;
  writer(document.origin, document.promised, document.entries());
  return std::string(file_prefix) + checksum_line(writer.bytes) + writer.bytes;
}

std::optional<Document> decode_file(std::string_view bytes) {
  if (!bytes.starts_with(file_prefix)) return std::nullopt;
  bytes.remove_prefix(file_prefix.size());
  const auto checksum = bytes.substr(0, bytes.find('\n') + 1), body = bytes.substr(checksum.size());
  Document document;
  Entries entries;
  if (checksum != checksum_line(body) || !Reader(body)(document.origin, document.promised, entries))
    return std::nullopt;
  document.merge(entries, document.origin);
  return document;
}

}  // namespace vswim::core::shared
