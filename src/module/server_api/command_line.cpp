#include "module/server_api/command_line.hpp"

#include <features.h>

#include <fstream>

namespace vswim::module {

#ifdef __GLIBC__

// The server writes its title over what /proc shows as its command line, and keeps a copy where main() got
// it: glibc hands that to whatever a library runs when it is loaded.
namespace {
int word_count = 0;
char** words = nullptr;
__attribute__((constructor)) void remember(int count, char** given) {
  word_count = count;
  words = given;
}
}  // namespace

static std::vector<std::string> command_line() { return {words, words + word_count}; }

#else

static std::vector<std::string> command_line() {
  std::ifstream in("/proc/self/cmdline");
  std::vector<std::string> all;
  for (std::string word; std::getline(in, word, '\0');) all.push_back(word);
  return all;
}

#endif

std::vector<Directive> read_configuration(const Api& api, Ctx* ctx, std::string& unread) {
  ServerInfo* info = api.GetServerInfo(ctx, "server");
  const char* field = api.ServerInfoGetFieldC(info, "config_file");
  const std::string file = field != nullptr ? field : "";
  api.FreeServerInfo(ctx, info);
  return read_directives(file, command_line(), unread);
}

}  // namespace vswim::module
