#include "module/server_api/answer.hpp"

#include <utility>

namespace vswim::module {

Answer& Answer::operator=(Answer&& other) noexcept {
  clear();
  api_ = other.api_;
  reply_ = std::exchange(other.reply_, nullptr);
  late_ = std::move(other.late_);
  error_ = std::move(other.error_);
  return *this;
}

std::size_t Answer::size() const {
  std::size_t bytes = 0;
  if (reply_) api_->CallReplyProto(reply_, &bytes);
  return bytes;
}

std::string_view Answer::error() const {
  if (!reply() || api_->CallReplyType(reply()) != reply_type::error) return error_;
  std::string_view text = api_->text(reply());
  while (!text.empty() && (text.back() == '\r' || text.back() == '\n')) text.remove_suffix(1);
  return text;
}

bool Answer::pass_on(Ctx* ctx, std::uint64_t client) const {
  if (!has_come()) return false;
  std::size_t bytes = 0;
  if (reply()) api_->CallReplyProto(reply(), &bytes);
  if (bytes > 0 && api_->ReplyWithCallReply(ctx, reply()) == api_ok) return true;
  if (bytes == 0 && !error_.empty()) {
    api_->ReplyWithError(ctx, error_.c_str());
  } else {
    api_->DeauthenticateAndCloseClient(ctx, client);
  }
  return true;
}

}  // namespace vswim::module
