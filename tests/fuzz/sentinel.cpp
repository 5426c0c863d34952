// What a client sends to the Sentinel port: it is answered the same however it is cut, and a stranger learns nothing.
#include "core/protocol/request_parser.hpp"
#include "fuzz/fuzz.hpp"
#include "sentinel/session.hpp"

using namespace vswim;
using namespace vswim::sentinel;

namespace {

std::string answers_to(std::string_view bytes, std::size_t piece, const std::string& password) {
  const Instant now{1};
  Port port{{{}, {}, "mymaster", password, ""}};
  Picture picture;
  picture.primary = Instance{{{1}}, {{{"the-primary", 1}, {}}}};
  picture.replicas = picture.sentinels = {Instance{{{2}}, {}}};
  picture.heir = picture.replicas[0].id;
  picture.in_touch = picture.promoted = true;
  port.watch.step(now, {}, picture);
  Session session(port, 1, Address::v4(127, 0, 0, 1, 1));
  const auto work = [&] {
    while (session.step(now) == Session::Next::step) continue;
  };
  for (std::size_t at = 0; at < bytes.size(); at += piece) {
    session.receive(bytes.substr(at, piece));
    work();
  }
  std::swap(*picture.primary, picture.replicas[0]);
  picture.primary->at[ipv4].host = "the-next";
  port.watch.step(now, {}, picture);
  work();
  return session.output();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto bytes = view(data, size);
  const auto request = core::parse_request(bytes);
  FUZZ_CHECK(request.bytes <= size && request.words.size() <= core::request_words_max);
  FUZZ_CHECK(answers_to(bytes, size, "") == answers_to(bytes, 1 + size / 16, ""));
  const auto told =
      answers_to(bytes, size, std::string(core::request_bytes_max, 'p'));  // no request can hold it
  FUZZ_CHECK(told.find("\n$") == std::string::npos && !told.starts_with('$'));
  return 0;
}
