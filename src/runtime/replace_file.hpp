// A small file is written anew or removed: whole or not at all, if the process dies.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace vswim::runtime {

enum class Lasts : std::uint8_t {
  process_death,  // nobody waits for the disk, and a power loss may leave the file empty
  power_loss,
};

enum class Readers : std::uint8_t { by_umask, owner };

// After a failure, errno has the reason.
bool replace_file(const std::string& path, std::string_view text, Lasts lasts,
                  Readers readers = Readers::by_umask);
// True: no power loss brings it back.
bool remove_file(const std::string& path);

}  // namespace vswim::runtime
