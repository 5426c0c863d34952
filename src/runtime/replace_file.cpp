#include "runtime/replace_file.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>

#include "runtime/state_file.hpp"

namespace vswim::runtime {

bool replace_file(const std::string& path, std::string_view text, Lasts lasts) {
  const std::string fresh = path + ".swim-tmp";
  std::ofstream out(fresh, std::ios::trunc);
  out << text;
  out.close();
  const auto on_disk = [&] {
    const FileDescriptor written(::open(fresh.c_str(), O_RDONLY | O_CLOEXEC));
    return ::fsync(written.get()) == 0;
  };
  if (out && (lasts == Lasts::process_death || on_disk()) && std::rename(fresh.c_str(), path.c_str()) == 0)
    return true;
  std::remove(fresh.c_str());
  return false;
}

bool remove_file(const std::string& path) {
  if (std::remove(path.c_str()) != 0) return false;
  const auto folder = std::filesystem::path(path).parent_path() / ".";
  const FileDescriptor handle(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return ::fsync(handle.get()) == 0;
}

}  // namespace vswim::runtime
