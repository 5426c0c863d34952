#include "runtime/replace_file.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "runtime/state_file.hpp"

namespace vswim::runtime {

namespace {

bool write_all(int file, std::string_view bytes) {
  while (!bytes.empty()) {
    const auto written = ::write(file, bytes.data(), bytes.size());
    if (written < 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(written));
  }
  return true;
}

bool sync_folder_of(const std::string& path) {
  const auto folder = std::filesystem::path(path).parent_path() / ".";
  const FileDescriptor handle(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return ::fsync(handle.get()) == 0;
}

}  // namespace

bool replace_file(const std::string& path, std::string_view text, Lasts lasts, Readers readers) {
  const std::string fresh = path + ".swim-tmp";
  ::unlink(fresh.c_str());  // A file that a crash has left behind would keep its mode.
  const FileDescriptor file(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                                   readers == Readers::owner ? 0600 : 0666));
  const bool syncs = lasts == Lasts::power_loss;
  if (file.valid() && write_all(file.get(), text) && (!syncs || ::fsync(file.get()) == 0) &&
      std::rename(fresh.c_str(), path.c_str()) == 0)
    return !syncs || sync_folder_of(path);
  const int reason = errno;
  ::unlink(fresh.c_str());
  errno = reason;
  return false;
}

bool remove_file(const std::string& path) { return std::remove(path.c_str()) == 0 && sync_folder_of(path); }

}  // namespace vswim::runtime
