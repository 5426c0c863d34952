#include "module/server_api/directives.hpp"

#include <glob.h>

#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/text.hpp"

namespace vswim::module {
namespace {

constexpr std::string_view spaces = " \t\r\n";

char unescaped(char c) {
  switch (c) {
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case 'b': return '\b';
    case 'a': return '\a';
    default: return c;
  }
}

// Reads what stands between double quotes, `at` being behind the first of them; false: there is no second.
bool read_quoted(std::string_view line, std::size_t& at, std::string& word) {
  for (; at < line.size(); ++at) {
    if (line[at] == '"') return ++at, true;
    if (line[at] != '\\' || at + 1 == line.size()) {
      word += line[at];
      continue;
    }
    unsigned char byte = 0;
    const char* digits = line.data() + at + 2;
    if (line[at + 1] == 'x' && at + 3 < line.size() &&
        std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
      word += static_cast<char>(byte);
      at += 3;
    } else {
      word += unescaped(line[++at]);
    }
  }
  return false;
}

bool read_single_quoted(std::string_view line, std::size_t& at, std::string& word) {
  for (; at < line.size(); ++at) {
    if (line[at] == '\'') return ++at, true;
    if (line.substr(at).starts_with("\\'")) ++at;
    word += line[at];
  }
  return false;
}

// Follows the server through its configuration.
class Reading {
 public:
  Reading(std::vector<Directive>& all, std::string& unread, std::filesystem::path directory)
      : all_(all), unread_(unread), directory_(std::move(directory)) {}

  void file(const std::string& name) {
    std::ifstream in(name);
    if (!in) {
      unread_ = name;
      return;
    }
    for (std::string line; std::getline(in, line);) directive(split_directive(line));
  }

  void directive(const Directive& words) {
    if (words.empty()) return;
    const auto is = [&](std::string_view name, std::size_t count) {
      return words.size() == count && equal_ignoring_case(words[0], name);
    };
    all_.push_back(words);
    if (is("dir", 2)) directory_ /= words[1];  // the server goes there at once
    if (is("include", 2)) include(directory_ / words[1]);
  }

 private:
  void include(const std::string& pattern) {
    constexpr int depth_max = 32;  // the server did end
    if (depth_ >= depth_max) return;
    ++depth_;
    glob_t found{};
    if (pattern.find_first_of("*?[") == std::string::npos) {
      file(pattern);
    } else if (glob(pattern.c_str(), 0, nullptr, &found) == 0) {
      for (std::size_t i = 0; i < found.gl_pathc; ++i) file(found.gl_pathv[i]);
      globfree(&found);
    }
    --depth_;
  }

  std::vector<Directive>& all_;
  std::string& unread_;
  std::filesystem::path directory_;
  int depth_ = 0;
};

// Where the server was started: it may be elsewhere by now.
std::filesystem::path starting_directory(std::string_view file,
                                         const std::vector<std::string>& command_line) {
  const std::string_view typed = command_line.size() > 1 ? std::string_view(command_line[1]) : "";
  if (!typed.empty() && !typed.starts_with('/') && file.ends_with(typed))
    return file.substr(0, file.size() - typed.size());
  const char* of_shell = std::getenv("PWD");
  return of_shell ? of_shell : "/";
}

}  // namespace

Directive split_directive(std::string_view line) {
  Directive words;
  std::size_t at = line.find_first_not_of(spaces);
  if (at == std::string_view::npos || line[at] == '#') return words;
  while (at != std::string_view::npos) {
    std::string word;
    while (at < line.size() && spaces.find(line[at]) == std::string_view::npos) {
      const char c = line[at++];
      if (c == '"' ? !read_quoted(line, at, word) : c == '\'' && !read_single_quoted(line, at, word))
        return {};
      if (c != '"' && c != '\'') word += c;
    }
    words.push_back(std::move(word));
    at = line.find_first_not_of(spaces, at);
  }
  return words;
}

// An option is what begins with two dashes, unless the one before it still has no value; `--save` needs none.
std::vector<Directive> directives_of(const std::vector<std::string>& command_line) {
  std::vector<Directive> directives;
  for (std::size_t i = 1; i < command_line.size(); ++i) {
    const std::string& word = command_line[i];
    const bool complete = directives.empty() || directives.back().size() > 1 ||
                          equal_ignoring_case(directives.back().front(), "save");
    if (word.starts_with("--") && complete) {
      directives.push_back(split_directive(word.substr(2)));
      if (directives.back().empty()) directives.pop_back();
    } else if (!directives.empty()) {
      directives.back().push_back(word);
    }
  }
  return directives;
}

std::vector<Directive> read_directives(const std::string& file, const std::vector<std::string>& command_line,
                                       std::string& unread) {
  std::vector<Directive> all;
  Reading reading(all, unread, starting_directory(file, command_line));
  if (!file.empty()) reading.file(file);
  for (const Directive& words : directives_of(command_line)) reading.directive(words);
  return all;
}

bool loads_module(const Directive& words) {
  return words.size() > 1 && equal_ignoring_case(words[0], "loadmodule");
}

bool loads_guest(const Directive& words) {
  return loads_module(words) && words.size() > 2 && equal_ignoring_case(words[2], loader_keyword);
}

}  // namespace vswim::module
