#include "runtime/state_file.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <thread>
#include <utility>

#include "runtime/apart.hpp"
#include "wire/file_records.hpp"

namespace vswim::runtime {

namespace fs = std::filesystem;

namespace {

std::string system_error(const std::string& what, int code) { return what + ": " + std::strerror(code); }

constexpr std::size_t room_bytes = 256 * 1024;

bool write_whole(int fd, std::string_view bytes, std::size_t offset) {
  while (!bytes.empty()) {
    const auto written = ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::size_t>(written);
  }
  return true;
}

constexpr auto last_files = std::chrono::seconds(2);         // of a dead process, to be closed
constexpr auto last_lock = std::chrono::milliseconds(200);   // a stand-in comes after those who close it
constexpr auto other_files = std::chrono::milliseconds(10);  // closed right behind the lock

// Empty when locked; else why not, with the holder's process id where the kernel tells it. A process that has
// just died may have its files open for a moment (hang_up.hpp).
std::string take_lock(int fd, const std::string& path, StateFile::Opener opener) {
  const bool server = opener == StateFile::Opener::server;
  struct flock lock {};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  const auto limit = std::chrono::steady_clock::now() + (server ? last_files : last_lock);
  for (bool waited = false;; waited = true) {
    if (::fcntl(fd, server ? F_SETLK : F_OFD_SETLK, &lock) == 0) {
      if (waited) std::this_thread::sleep_for(other_files);
      return {};
    }
    const int code = errno;
    if (code != EACCES && code != EAGAIN) return system_error("cannot lock " + path, code);
    struct flock other = lock;
    const bool told = ::fcntl(fd, F_GETLK, &other) == 0 && other.l_type != F_UNLCK && other.l_pid > 0;
    const bool lives = server && told && !has_ended(other.l_pid);
    if (lives || std::chrono::steady_clock::now() > limit) {
      if (!server) return "a server has " + path + " again";
      return path + " is held by " + (told ? "process " + std::to_string(other.l_pid) : "another process") +
             ": two servers must not share a state file; stop that server or give this one another dir or "
             "cluster-config-file";
    }
    if (server) {  // a stand-in may have begun to watch only now
      const FileDescriptor again(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

}  // namespace

FileDescriptor::FileDescriptor(FileDescriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
FileDescriptor& FileDescriptor::operator=(FileDescriptor&& other) noexcept {
  std::swap(fd_, other.fd_);
  return *this;
}
FileDescriptor::~FileDescriptor() {
  if (fd_ >= 0) ::close(fd_);
}

std::unique_ptr<StateFile> StateFile::open(const std::string& directory, const std::string& name,
                                           std::string& error, Opener opener) {
  fs::path place = fs::path(directory) / name;
  if (name.empty() || !place.has_filename()) {
    error = "the state file needs a name, not \"" + name + "\"";
    return nullptr;
  }
  std::error_code failed;
  if (fs::is_symlink(place, failed)) {  // a rewrite replaces the file, never the link
    const fs::path real = fs::canonical(place, failed);
    if (failed) {
      error = "the state file " + place.string() + " is a link to " +
              fs::read_symlink(place, failed).string() +
              ", which cannot be reached. Bring that file back, or put it in the place of the link";
      return nullptr;
    }
    place = real;
  }
  std::unique_ptr<StateFile> file(new StateFile(place.parent_path(), place.filename()));
  if (!file->open_locked(opener, error) || !file->read_contents(error)) return nullptr;
  return file;
}

StateFile::~StateFile() { drop_room(); }

std::string StateFile::link(const std::string& from, const std::string& to, const std::string& name) {
  std::error_code failed;
  const fs::path real = fs::canonical(fs::path(from) / name, failed), place = fs::path(to) / name;
  if (failed) return "cannot find " + (fs::path(from) / name).string() + ": " + failed.message();
  if (fs::equivalent(real, place, failed)) return {};
  fs::create_symlink(real, place, failed);
  return failed ? "cannot make " + place.string() + " a link to " + real.string() + ": " + failed.message()
                : std::string();
}

bool StateFile::open_locked(Opener opener, std::string& error) {
  directory_handle_ = FileDescriptor(::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory_handle_.valid()) {
    error = system_error("cannot open the directory " + directory_ + " of the state file", errno) +
            "; create it, or correct dir and cluster-config-file";
    return false;
  }
  const auto lock_path = path() + ".lock";
  const int flags = O_RDWR | O_CLOEXEC | (opener == Opener::server ? O_CREAT : 0);
  lock_ = FileDescriptor(::open(lock_path.c_str(), flags, 0644));
  if (!lock_.valid()) {
    error = system_error("cannot create " + lock_path, errno);
    return false;
  }
  error = take_lock(lock_.get(), lock_path, opener);
  if (!error.empty()) return false;
  file_ = FileDescriptor(::open(path().c_str(), flags, 0644));
  if (!file_.valid()) {
    error = system_error("cannot open the state file " + path(), errno);
    return false;
  }
  return true;
}

bool StateFile::read_contents(std::string& error) {
  char chunk[64 * 1024];
  for (;;) {
    const auto got = ::read(file_.get(), chunk, sizeof chunk);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) {
      error = system_error("cannot read the state file " + path(), errno);
      return false;
    }
    if (got == 0) break;
    contents_.append(chunk, static_cast<std::size_t>(got));
  }
  const auto records = wire::read_file(contents_);
  if (!records.ok) {
    error = "the state file " + path() + " " + records.error +
            ". If a newer version of the module wrote it, start that version. Otherwise move it away: the "
            "node then starts with a new id and must be added again with CLUSTER MEET. Never restore an "
            "older copy: it lacks this node's latest votes, so data can be lost";
    return false;
  }
  size_ = contents_.size();
  end_ = records.valid_bytes;
  contents_.resize(end_);
  if (records.torn) {
    torn_bytes_ = size_ - end_;
    size_ = end_;
    if (::ftruncate(file_.get(), static_cast<off_t>(records.valid_bytes)) != 0 || ::fsync(file_.get()) != 0) {
      error = system_error("cannot remove the incomplete last record from " + path(), errno);
      return false;
    }
  }
  if (::fsync(directory_handle_.get()) != 0) {  // the file's name itself
    error = system_error("cannot sync the directory " + directory_, errno);
    return false;
  }
  return true;
}

bool StateFile::fail(const std::string& what, std::string& error) {
  failure_ = system_error(what, errno);
  error = failure_;
  return false;
}

// Without it, on a file system that cannot or a disk that is full, a write makes the file longer.
void StateFile::make_room(std::size_t bytes) {
  if (end_ + bytes <= size_) return;
  const auto wanted = bytes + room_bytes;
  if (::fallocate(file_.get(), 0, static_cast<off_t>(end_), static_cast<off_t>(wanted)) == 0)
    size_ = end_ + wanted;
}

void StateFile::drop_room() {
  if (size_ > end_ && ::ftruncate(file_.get(), static_cast<off_t>(end_)) == 0) size_ = end_;
}

bool StateFile::append(std::string_view bytes, std::string& error) {
  if (!failure_.empty()) {
    error = failure_;
    return false;
  }
  if (wire::is_one_record(bytes)) {
    make_room(bytes.size());
  } else {
    drop_room();
  }
  if (!write_whole(file_.get(), bytes, end_)) return fail("cannot write to " + path(), error);
  if (::fdatasync(file_.get()) != 0) return fail("cannot sync " + path(), error);
  end_ += bytes.size();
  size_ = std::max(size_, end_);
  return true;
}

bool StateFile::rewrite(std::string_view bytes, std::string& error) {
  if (!failure_.empty()) {
    error = failure_;
    return false;
  }
  const auto new_name = name_ + ".new";
  const int handle = directory_handle_.get();
  FileDescriptor fresh(::openat(handle, new_name.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
  if (!fresh.valid()) return fail("cannot create " + path() + ".new", error);
  if (!write_whole(fresh.get(), bytes, 0)) return fail("cannot write to " + path() + ".new", error);
  if (::fsync(fresh.get()) != 0) return fail("cannot sync " + path() + ".new", error);
  if (::renameat(handle, new_name.c_str(), handle, name_.c_str()) != 0)
    return fail("cannot replace " + path(), error);
  if (::fsync(handle) != 0) return fail("cannot sync the directory " + directory_, error);
  file_ = std::move(fresh);
  end_ = size_ = bytes.size();
  return true;
}

}  // namespace vswim::runtime
