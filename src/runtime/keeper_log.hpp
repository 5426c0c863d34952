// What a keeper has to say goes to its standard error, in lines like those of the server.
#pragma once

#include <string>

#include "base/note.hpp"

namespace vswim::runtime {

// For a forked keeper, which has no files. Without a usable `path`, the lines are dropped.
void open_keeper_log(const std::string& path);

void keeper_log(const Note& note);

}  // namespace vswim::runtime
