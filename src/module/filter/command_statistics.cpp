#include "module/filter/command_statistics.hpp"

#include <array>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <utility>
#include <vector>

#include "base/text.hpp"

namespace vswim::module {
namespace {

constexpr std::string_view header = "# Commandstats\r\n", prefix = "cmdstat_", line_end = "\r\n";

constexpr std::string_view own_names = "swim.order";

struct Line {
  std::string name;
  std::uint64_t calls = 0, microseconds = 0, rejected = 0, failed = 0;

  std::string text() const {
    const double each = calls == 0 ? 0 : static_cast<double>(microseconds) / static_cast<double>(calls);
    std::array<char, 160> numbers{};
    const int length = std::snprintf(numbers.data(), numbers.size(),
                                     ":calls=%" PRIu64 ",usec=%" PRIu64
                                     ",usec_per_call=%.2f,rejected_calls=%" PRIu64 ",failed_calls=%" PRIu64,
                                     calls, microseconds, each, rejected, failed);
    std::string line(prefix);
    return line.append(name).append(numbers.data(), static_cast<std::size_t>(length)).append(line_end);
  }
};

class Section {
 public:
  Line& at(std::string_view name) {
    for (Line& line : lines_) {
      if (line.name == name) return line;
    }
    return lines_.emplace_back(Line{std::string(name)});
  }
  // "cmdstat_get:calls=1,usec=2,usec_per_call=2.00,rejected_calls=0,failed_calls=0"; false: another form.
  bool add(std::string_view text) {
    const std::size_t colon = text.find(':');
    if (!text.starts_with(prefix) || colon == std::string_view::npos) return false;
    Line read;
    const std::string numbers(text.substr(colon + 1));
    constexpr int fields = 4;
    if (std::sscanf(numbers.c_str(),
                    "calls=%" SCNu64 ",usec=%" SCNu64 ",usec_per_call=%*f,rejected_calls=%" SCNu64
                    ",failed_calls=%" SCNu64,
                    &read.calls, &read.microseconds, &read.rejected, &read.failed) != fields)
      return false;
    const std::string_view name = text.substr(prefix.size(), colon - prefix.size());
    if (name.starts_with(own_names)) return true;
    Line& line = at(name);
    line.calls += read.calls;
    line.microseconds += read.microseconds;
    line.rejected += read.rejected;
    line.failed += read.failed;
    return true;
  }
  std::string text() const {
    std::string all;
    for (const Line& line : lines_) all += line.text();
    return all;
  }

 private:
  std::vector<Line> lines_;
};

// "p50=1.003,p99=2.007": the value behind "p50", or nothing.
std::string value_of(std::string_view fields, std::string_view label) {
  for (const std::string_view field : split_words(fields, ",")) {
    if (field.substr(0, field.find('=')) == label) return std::string(field.substr(label.size() + 1));
  }
  return {};
}

// Takes the line that begins so out of the text, whose `later` part moves with that; returns what is behind the beginning.
std::string take_line(std::string& text, const std::string& begin, std::size_t& later) {
  const std::size_t at = text.find(begin), end = at == text.npos ? at : text.find(line_end, at);
  if (end == text.npos) return {};
  std::string rest = text.substr(at + begin.size(), end - at - begin.size());
  text.erase(at, end + line_end.size() - at);
  if (at < later) later -= end + line_end.size() - at;
  return rest;
}

}  // namespace

// The highest value of the bucket in which it is.
std::uint64_t CommandStatistics::percentile(const Count& count, double percent) {
  const double wanted = percent / 100 * static_cast<double>(count.calls);
  std::uint64_t seen = 0;
  std::size_t at = 0;
  while (at + 1 < count.took.size() && static_cast<double>(seen += count.took[at]) < wanted) ++at;
  return at < 4 ? at : ((at % 4 + 5) << (at / 4 - 1)) - 1;
}

// latency_percentiles_usec_get:p50=1.003,p99=2.007: which percentiles the server tells, its lines for this module's
// names say. Without them it measures nothing, or nothing has come here. Of a command that both have run (MULTI, behind
// WATCH and without) the longer time is told: so many of all calls took no more.
std::string CommandStatistics::rewrite_latencies(std::string text) const {
  constexpr std::string_view line_begin = "latency_percentiles_usec_";
  const std::string own = std::string(line_begin).append(own_names);
  std::string told;
  std::size_t at = text.npos;
  for (std::size_t next = text.find(own); next != text.npos; next = text.find(own, next)) {
    const std::size_t end = text.find(line_end, next);
    if (end == text.npos) return text;
    const std::size_t colon = text.find(':', next);
    if (colon < end) told = text.substr(colon + 1, end - colon - 1);
    text.erase(next, end + line_end.size() - next);
    at = next;
  }
  if (at == text.npos) return text;
  std::string lines;
  for (const auto& [name, count] : counts_) {
    if (count.calls == 0) continue;
    const std::string by_server = take_line(text, std::string(line_begin) + name + ":", at);
    lines.append(line_begin).append(name);
    char between = ':';
    for (const std::string_view field : split_words(told, ",")) {
      const std::string label(field.substr(0, field.find('=')));
      const auto value = label.size() > 1 ? percentile(count, std::strtod(label.c_str() + 1, nullptr)) : 0;
      const std::string other = value_of(by_server, label);
      const bool longer = std::strtod(other.c_str(), nullptr) > static_cast<double>(value);
      lines.append(1, between).append(label).append("=");
      lines.append(longer ? other : std::to_string(value) + ".000");
      between = ',';
    }
    lines.append(line_end);
  }
  return text.insert(at, lines);
}

// The server's steps double: 1, 2, 4, 8, 16, 33, 66 (hdr_iter_log_init in its source, from 1024 ns on).
void CommandStatistics::add_to(Histograms& all) const {
  for (const auto& [name, count] : counts_) {
    for (std::size_t at = 0; at < count.took.size(); ++at) {
      if (count.took[at] == 0) continue;
      const auto step = at < 4 ? static_cast<std::size_t>(std::bit_width(at)) : at / 4 + 2;
      const std::uint64_t ends_ns = (std::uint64_t{1'024 + 8} << step) - 1;
      all[name][ends_ns / 1'000] += count.took[at];
    }
  }
}

std::string CommandStatistics::rewrite(std::string text) const {
  text = rewrite_latencies(std::move(text));
  const std::size_t at = text.find(header);
  if (at == std::string::npos || (at != 0 && text[at - 1] != '\n')) return text;
  const std::size_t begin = at + header.size();
  std::size_t end = begin;
  Section section;
  while (end < text.size()) {
    const std::size_t line = text.find(line_end, end);
    if (line == std::string::npos || !section.add(std::string_view(text).substr(end, line - end))) break;
    end = line + line_end.size();
  }
  for (const auto& [name, count] : counts_) {
    Line& line = section.at(name);
    line.calls += count.calls;
    line.microseconds += count.microseconds;
    line.rejected += count.rejected;
  }
  text.replace(begin, end - begin, section.text());
  return text;
}

}  // namespace vswim::module
