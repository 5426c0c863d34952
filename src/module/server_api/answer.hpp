// What a command answered that this module ran for a client: the server's reply, or an error. What cannot be
// passed on whole closes the connection: nothing is announced to a client that does not follow.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "module/server_api/api.hpp"

namespace vswim::module {

// Of a command that has run in a call, while another module lets whoever sent it wait: valkey-search until a write is
// indexed.
struct LateReply {
  LateReply(const Api& server, std::uint64_t who) : api(server), client(who) {}
  ~LateReply() {
    if (reply) api.FreeCallReply(reply);
  }
  LateReply(const LateReply&) = delete;
  LateReply& operator=(const LateReply&) = delete;

  const Api& api;
  const std::uint64_t client;  // woken when it comes
  CallReply* reply = nullptr;
  bool has_come = false;
};

class Answer {
 public:
  // Takes the reply over. Null: the server did not run the command.
  Answer(const Api& api, CallReply* reply) : api_(&api), reply_(reply) {}
  Answer(const Api& api, std::string error) : api_(&api), error_(std::move(error)) {}
  Answer(const Api& api, std::shared_ptr<const LateReply> late) : api_(&api), late_(std::move(late)) {}
  Answer(Answer&& other) noexcept
      : api_(other.api_),
        reply_(std::exchange(other.reply_, nullptr)),
        late_(std::move(other.late_)),
        error_(std::move(other.error_)) {}
  Answer& operator=(Answer&& other) noexcept;
  ~Answer() { clear(); }

  bool has_come() const { return !late_ || late_->has_come; }
  CallReply* reply() const { return late_ ? late_->reply : reply_; }
  CallReply* release() { return std::exchange(reply_, nullptr); }
  bool is_promise() const { return reply_ && api_->CallReplyType(reply_) == reply_type::promise; }
  std::size_t size() const;  // of a reply that did not come late
  // "NOPERM ...", without the dash and the line's end; empty: it is none.
  std::string_view error() const;
  // False: it has not come yet.
  bool pass_on(Ctx* ctx, std::uint64_t client) const;

 private:
  void clear() {
    if (reply_) api_->FreeCallReply(std::exchange(reply_, nullptr));
  }

  const Api* api_;
  CallReply* reply_ = nullptr;
  std::shared_ptr<const LateReply> late_;
  std::string error_;
};

// The words of a command, held for as long as it waits.
class HeldWords {
 public:
  HeldWords(const Api& api, const std::vector<String*>& words) : api_(api) {
    for (String* word : words) list.push_back(api.HoldString(nullptr, word));
  }
  ~HeldWords() {
    for (String* word : list) api_.FreeString(nullptr, word);
  }
  HeldWords(const HeldWords&) = delete;
  HeldWords& operator=(const HeldWords&) = delete;

  std::vector<String*> list;

 private:
  const Api& api_;
};

}  // namespace vswim::module
