#include "module/config/arguments.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>

#include "base/text.hpp"
#include "core/registers/metadata.hpp"

namespace vswim::module {
namespace {

// The server's units of memory; 0: no such unit.
std::int64_t bytes_in(std::string_view unit) {
  constexpr std::pair<std::string_view, std::int64_t> units[] = {
      {"", 1},          {"b", 1},        {"k", 1'000},         {"kb", 1 << 10},
      {"m", 1'000'000}, {"mb", 1 << 20}, {"g", 1'000'000'000}, {"gb", 1 << 30}};
  for (const auto& [name, bytes] : units) {
    if (equal_ignoring_case(unit, name)) return bytes;
  }
  return 0;
}

bool parse(const TextSetting& setting, std::string_view, std::string_view text, OwnSettings& settings,
           std::string& error) {
  settings.*setting.value = text;
  return !setting.valid || setting.valid(text, error);
}

bool parse(const NumberSetting& setting, std::string_view name, std::string_view text, OwnSettings& settings,
           std::string& error) {
  std::int64_t number = 0;
  const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), number);
  const std::string_view unit = text.substr(static_cast<std::size_t>(end - text.data()));
  const std::int64_t factor = setting.bytes ? bytes_in(unit) : unit.empty() ? 1 : 0;
  if (failed == std::errc{} && factor != 0 && number >= 0 && number <= setting.most / factor &&
      number * factor >= setting.least) {
    settings.*setting.value = number * factor;
    return true;
  }
  error = std::string(name) + " must be a number from " + std::to_string(setting.least) + " to " +
          std::to_string(setting.most) + ", not '" + std::string(text) + "'";
  return false;
}

bool parse(const YesNoSetting& setting, std::string_view name, std::string_view text, OwnSettings& settings,
           std::string& error) {
  settings.*setting.value = equal_ignoring_case(text, "yes");
  if (settings.*setting.value || equal_ignoring_case(text, "no")) return true;
  error = std::string(name) + " must be yes or no, not '" + std::string(text) + "'";
  return false;
}

bool parse(const SecretSetting&, std::string_view, std::string_view, OwnSettings&, std::string& error) {
  error =
      "MODULE LIST would reveal a secret among the module's arguments; set swim.secret instead, or name a "
      "file with secret-file";
  return false;
}

bool parse_argument(std::string_view name, std::string_view text, OwnSettings& settings, std::string& error) {
  std::string known;
  for (const Setting& setting : own_settings) {
    if (equal_ignoring_case(name, setting.name)) {
      return std::visit([&](const auto& kind) { return parse(kind, name, text, settings, error); },
                        setting.kind);
    }
    if (!std::holds_alternative<SecretSetting>(setting.kind))
      known += (known.empty() ? "" : ", ") + std::string(setting.name);
  }
  error = "unknown module argument '" + std::string(name) + "'; the valid arguments are " + known;
  return false;
}

}  // namespace

OwnSettings::OwnSettings() {
  for (const Setting& setting : own_settings) {
    if (const auto* text = std::get_if<TextSetting>(&setting.kind)) this->*text->value = text->otherwise;
    if (const auto* number = std::get_if<NumberSetting>(&setting.kind))
      this->*number->value = number->otherwise;
    if (const auto* choice = std::get_if<YesNoSetting>(&setting.kind))
      this->*choice->value = choice->otherwise;
  }
}

bool parse_arguments(const std::vector<std::string_view>& arguments, OwnSettings& settings,
                     std::string& error) {
  if (arguments.size() % 2 != 0) {
    error = "module arguments come in pairs of name and value; '" + std::string(arguments.back()) +
            "' has no value";
    return false;
  }
  for (std::size_t i = 0; i < arguments.size(); i += 2) {
    if (!parse_argument(arguments[i], arguments[i + 1], settings, error)) return false;
  }
  return true;
}

namespace {
bool parse_port(std::string_view digits, std::uint16_t& port) {
  const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  return !digits.empty() && parsed.ec == std::errc{} && parsed.ptr == digits.data() + digits.size() &&
         port != 0;
}

constexpr std::string_view scheme_end = "://";

std::string_view without_brackets(std::string_view host) {
  return host.size() > 2 && host.front() == '[' && host.back() == ']' ? host.substr(1, host.size() - 2)
                                                                      : host;
}

// "redis://user:password@host/0" becomes "host:6379".
std::string without_url_parts(std::string_view seed) {
  const std::size_t scheme = seed.find(scheme_end);
  if (scheme == std::string_view::npos) return std::string(seed);
  seed.remove_prefix(has_credentials(seed) ? seed.rfind('@') + 1 : scheme + scheme_end.size());
  seed = seed.substr(0, seed.find_first_of("/?"));
  const bool has_port = seed.find(':') != std::string_view::npos && !seed.ends_with(']');
  return std::string(seed) + (has_port ? "" : ":6379");
}

bool parse_seed(std::string_view word, std::pair<std::string, std::uint16_t>& seed) {
  std::uint16_t port = 0, bus = 0;
  if (const std::size_t at = word.rfind('@'); at != std::string_view::npos) {
    if (!parse_port(word.substr(at + 1), bus)) return false;
    word = word.substr(0, at);
  }
  const std::size_t colon = word.rfind(':');
  if (colon == std::string_view::npos || !parse_port(word.substr(colon + 1), port)) return false;
  seed = {std::string(without_brackets(word.substr(0, colon))),
          bus != 0 ? bus : static_cast<std::uint16_t>(port + bus_port_offset)};
  return !seed.first.empty() && (bus != 0 || port <= UINT16_MAX - bus_port_offset);
}
}  // namespace

bool has_credentials(std::string_view seed) {
  return seed.find(scheme_end) != std::string_view::npos && seed.find('@') != std::string_view::npos;
}

bool parse_seeds(std::string_view text, std::vector<std::pair<std::string, std::uint16_t>>& seeds,
                 std::string& error) {
  std::size_t number = 0;
  for (const std::string_view word : split_words(text, seed_separators)) {
    ++number;
    std::pair<std::string, std::uint16_t> seed;
    if (!parse_seed(without_url_parts(word), seed)) {
      // A password may contain separators, so any item may be a piece of it.
      const auto item =
          has_credentials(text) ? "item " + std::to_string(number) : "'" + std::string(word) + "'";
      error = "swim.seeds must be host:port pairs (the servers' client ports, up to " +
              std::to_string(UINT16_MAX - bus_port_offset) +
              ", or host:port@busport) separated by spaces or commas, not " + item;
      return false;
    }
    if (std::ranges::find(seeds, seed) == seeds.end()) seeds.push_back(std::move(seed));
  }
  return true;
}

bool are_seeds(std::string_view text, std::string& error) {
  std::vector<std::pair<std::string, std::uint16_t>> seeds;
  return parse_seeds(text, seeds, error);
}

bool parse_followed(std::string_view text, std::vector<core::ServerAddress>& servers, std::string& error) {
  if (text.find(scheme_end) != std::string_view::npos || text.find(';') != std::string_view::npos) {
    error =
        "swim.follow must be host:port pairs separated by spaces or commas, not URLs or a list with "
        "semicolons";
    return false;
  }
  for (const std::string_view word : split_words(text)) {
    const std::size_t colon = word.rfind(':');
    const std::string_view host = without_brackets(word.substr(0, colon));
    std::uint16_t port = 0;
    if (colon == std::string_view::npos || host.empty() || !parse_port(word.substr(colon + 1), port)) {
      error = "swim.follow must be host:port pairs separated by spaces or commas, not '" + std::string(word) +
              "'";
      return false;
    }
    servers.push_back({std::string(host), port});
  }
  return true;
}

bool are_followed(std::string_view text, std::string& error) {
  std::vector<core::ServerAddress> servers;
  return parse_followed(text, servers, error);
}

// It stands between spaces in events, and between commas in INFO.
bool is_sentinel_name(std::string_view text, std::string& error) {
  constexpr std::size_t name_bytes_max = 256;
  if (!text.empty() && plain_name(text, name_bytes_max)) return true;
  error = "a name must have 1 to 256 printable characters, and no space, comma, quote or bracket";
  return false;
}

bool is_region_name(std::string_view text, std::string& error) {
  constexpr std::size_t longest = 32;
  const auto is_allowed = [](unsigned char c) {
    return c < 128 && (std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.');
  };
  if (text.size() <= longest && std::ranges::all_of(text, is_allowed)) return true;
  error = "the name of a region has up to 32 ASCII letters, digits, hyphens, underscores and dots";
  return false;
}

bool is_sidecar_socket(std::string_view text, std::string& error) {
  constexpr std::size_t path_bytes_max = 107;  // unix(7)
  if (text.empty() || (text.front() == '/' && text.size() <= path_bytes_max)) return true;
  error = "swim.sidecar must be the absolute path of a socket, at most 107 bytes long";
  return false;
}

std::vector<std::string> parse_bind(std::string_view text) {
  std::vector<std::string> required, optional;
  for (std::string_view word : split_words(text)) {
    const bool may_be_missing = word.front() == '-';
    if (may_be_missing) word.remove_prefix(1);
    if (word == "*" || word == "::*") return {};
    if (!word.empty()) (may_be_missing ? optional : required).emplace_back(word);
  }
  return required.empty() ? optional : required;
}

}  // namespace vswim::module
