#include <catch2/catch_test_macros.hpp>

#include "core/messages/core_messages.hpp"
#include "module/config/configuration_file.hpp"
#include "module/loader/module_messages.hpp"

namespace vswim::module {
namespace {

const NodeId one_sender = *NodeId::parse(std::string(40, '1')),
             other_sender = *NodeId::parse(std::string(40, '2'));

ModuleMessage message_of_size(std::size_t size) {
  ModuleMessage message{"my module", 255, std::string(size, ' ')};
  for (std::size_t i = 0; i < size; ++i) message.payload[i] = static_cast<char>(i % 251);
  return message;
}

std::vector<ModuleMessage> reassemble(const std::vector<std::string>& fragments) {
  Reassembly reassembly;
  std::vector<ModuleMessage> messages;
  for (const auto& fragment : fragments) {
    if (auto message = reassembly.add(one_sender, fragment)) messages.push_back(std::move(*message));
  }
  return messages;
}

TEST_CASE("a module's message of any size arrives as it was sent", "[module][loader]") {
  constexpr std::size_t full = ModuleMessage::fragment_bytes;
  for (const std::size_t size : {std::size_t{0}, std::size_t{1}, full - 1, full, full + 1, 3 * full}) {
    const auto message = message_of_size(size);
    const auto fragments = fragments_of(message, 7);
    for (const auto& fragment : fragments) CHECK(fragment.size() <= core::core_message_bytes_max);
    CHECK((reassemble(fragments) == std::vector{message}));
  }
}

TEST_CASE("a message that has lost a fragment is dropped, and the next one arrives", "[module][loader]") {
  const auto message = message_of_size(2 * ModuleMessage::fragment_bytes + 1);
  for (std::ptrdiff_t lost = 0; lost < 3; ++lost) {
    auto fragments = fragments_of(message, 1);
    fragments.erase(fragments.begin() + lost);
    for (const auto& fragment : fragments_of(message, 2)) fragments.push_back(fragment);
    CHECK((reassemble(fragments) == std::vector{message}));
  }
  const auto first = fragments_of(message, 1), second = fragments_of(message, 2);
  CHECK(reassemble({first[0], second[1], second[2]}).empty());
}

TEST_CASE("fragments of different senders may alternate", "[module][loader]") {
  const auto fragments = fragments_of(message_of_size(ModuleMessage::fragment_bytes + 1), 1);
  Reassembly reassembly;
  for (const auto& sender : {one_sender, other_sender}) CHECK_FALSE(reassembly.add(sender, fragments[0]));
  reassembly.forget_if([](const NodeId& sender) { return sender == other_sender; });
  CHECK(reassembly.add(one_sender, fragments[1]));
  CHECK_FALSE(reassembly.add(other_sender, fragments[1]));
}

TEST_CASE("this module's line moves before the first line of its loader", "[module][loader]") {
  const std::string own = "loadmodule swim.so seeds a\n", guest = "LOADMODULE \"swim.so\" load search.so\n";
  const std::string other = "loadmodule json.so\n";
  CHECK(with_own_module_first(other + guest + "\n" + own + "port 1") == other + own + guest + "\nport 1");
  for (const auto& unchanged : {own + guest, guest + other, other + own, std::string()})
    CHECK(with_own_module_first(unchanged) == unchanged);
}

}  // namespace
}  // namespace vswim::module
