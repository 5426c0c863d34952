#include "module/shared/document_file.hpp"

#include <cerrno>
#include <fstream>
#include <mutex>
#include <sstream>
#include <system_error>

#include "core/messages/shared_messages.hpp"
#include "runtime/replace_file.hpp"
#include "runtime/thread_signals.hpp"

namespace vswim::module {

std::string write_document(const std::string& path, std::string_view bytes) {
  const bool is_saved =
      runtime::replace_file(path, bytes, runtime::Lasts::power_loss, runtime::Readers::owner);
  return is_saved ? "" : std::generic_category().message(errno);
}

// The thread keeps this alive, so that nobody has to wait for a slow disk when the process ends.
struct DocumentFile::Shared {
  std::function<void()> on_written;
  std::mutex mutex;
  bool is_busy = false;
  Outcome outcome;
};

DocumentFile::DocumentFile(std::function<void()> on_written) : shared_(std::make_shared<Shared>()) {
  shared_->on_written = std::move(on_written);
}

std::optional<core::shared::Document> DocumentFile::open(const std::filesystem::path& path,
                                                         std::string& error) {
  path_ = path;
  if (std::error_code unknown; !std::filesystem::exists(path, unknown) && !unknown)
    return core::shared::Document{};
  const std::ifstream file(path, std::ios::binary);
  std::ostringstream bytes;
  bytes << file.rdbuf();
  auto document = core::shared::decode_file(bytes.view());
  if (!document)
    error = path.string() + (file.is_open() ? " is damaged" : " cannot be read") +
            ". It has the settings, users and functions from SWIM.ALL. If you delete it, this server gets "
            "them from the others";
  return document;
}

void DocumentFile::write(const core::shared::Document& document, std::uint64_t revision) {
  const std::lock_guard lock(shared_->mutex);
  shared_->is_busy = true;
  runtime::start_quiet_thread("swim-shared", [shared = shared_, path = path_, bytes = encode_file(document),
                                              revision] {
    auto error = write_document(path, bytes);
    {
      const std::lock_guard finished(shared->mutex);
      shared->outcome = {revision, std::move(error)};
      shared->is_busy = false;
    }
    shared->on_written();
  }).detach();
}

bool DocumentFile::is_busy() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->is_busy;
}

DocumentFile::Outcome DocumentFile::last_outcome() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->outcome;
}

}  // namespace vswim::module
