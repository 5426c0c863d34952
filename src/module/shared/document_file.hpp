// The file with this server's copy of the shared document. Only its owner can read it, because it may have primaryauth. Another
// thread writes it, so that a slow disk delays no client.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>

#include "core/registers/shared_server.hpp"

namespace vswim::module {

// Returns when the bytes are on disk, or the reason for a failure.
std::string write_document(const std::string& path, std::string_view bytes);

class DocumentFile {
 public:
  struct Outcome {
    std::uint64_t revision = 0;
    std::string error;
  };
  explicit DocumentFile(std::function<void()> on_written);

  // A missing file is an empty document. For one that cannot be read it returns nothing, and says what to do.
  std::optional<core::shared::Document> open(const std::filesystem::path& path, std::string& error);
  void write(const core::shared::Document& document, std::uint64_t revision);  // It must not be busy.
  bool is_busy() const;
  Outcome last_outcome() const;

 private:
  struct Shared;
  std::filesystem::path path_;
  std::shared_ptr<Shared> shared_;
};

}  // namespace vswim::module
