// Reads the server's configuration where it was given: in the file, in what that includes, and on the command line. The server does
// not tell of all directives, such as rename-command and loadmodule.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace vswim::module {

using Directive = std::vector<std::string>;  // of a configuration: its name, its arguments

// The words of one line, quoted and escaped as the server has them; none when a quote is left open.
Directive split_directive(std::string_view line);
// What the command line adds to the configuration file.
std::vector<Directive> directives_of(const std::vector<std::string>& command_line);
// `file` is empty or absolute. Of a file that cannot be read nothing is known: its name goes to `unread`.
std::vector<Directive> read_directives(const std::string& file, const std::vector<std::string>& command_line,
                                       std::string& unread);

// With this first argument, this library loads another module (loader/loader.hpp).
constexpr std::string_view loader_keyword = "load";
bool loads_module(const Directive& words);
bool loads_guest(const Directive& words);

}  // namespace vswim::module
