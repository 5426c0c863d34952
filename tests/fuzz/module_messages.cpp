// The fragments of other modules' messages, one in each line of the input.
#include "module/loader/module_messages.hpp"

#include "base/text.hpp"
#include "fuzz/fuzz.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace vswim::module;
  Reassembly reassembly;
  for (const auto line : vswim::split(view(data, size), '\n')) {
    const auto message = reassembly.add({}, line);
    if (!message) continue;
    FUZZ_CHECK(message->payload.size() <= size);
    Reassembly again;
    std::optional<ModuleMessage> copy;
    for (const auto& fragment : fragments_of(*message, 1)) copy = again.add({}, fragment);
    FUZZ_CHECK(copy == message);
  }
  return 0;
}
