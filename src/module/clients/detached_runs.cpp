#include "module/clients/detached_runs.hpp"

#include <utility>

#include "module/loader/client_api.hpp"
#include "module/server_api/databases.hpp"

namespace vswim::module {

void DetachedRuns::arm(const std::shared_ptr<Run>& run, long long delay_ms) {
  api_.CreateTimer(ctx_, delay_ms, due_, std::make_unique<std::shared_ptr<Run>>(run).release());
}

WaitingClients::Wait DetachedRuns::wait_for(const std::shared_ptr<Run>& run) {
  return {[run](Ctx* ctx) { return run->reply && run->reply(ctx); }, [run] { run->gone = true; },
          [run] { return static_cast<bool>(run->reply); }};
}

void DetachedRuns::answer(Ctx* ctx, const Reply& reply) {
  if (!reply(ctx) && !waiting_.wait(ctx, {reply, {}, [] { return true; }}))
    api_.ReplyWithError(ctx, late_text);
}

bool DetachedRuns::start(Ctx* ctx, std::uint64_t client, Work work) {
  const bool resp3 = (api_.GetContextFlags(ctx) & context_flag::resp3) != 0;
  const std::shared_ptr<Run> run(new Run{client, resp3, std::move(work)});
  if (!waiting_.wait(ctx, wait_for(run))) return false;
  arm(run, 0);
  return true;
}

WaitingClients::Wait DetachedRuns::adopt(std::uint64_t client, bool resp3, Work work) {
  const std::shared_ptr<Run> run(new Run{client, resp3, std::move(work)});
  arm(run, 0);
  return wait_for(run);
}

DetachedRuns::Work DetachedRuns::command(const std::vector<String*>& words, std::uint64_t client,
                                         bool asking) {
  const auto kept = std::make_shared<HeldWords>(api_, words);
  return [this, kept, client, asking](Ctx* later) -> Reply {
    const int count = static_cast<int>(kept->list.size());
    Verdict verdict = run_as_.admit(later, kept->list.data(), count, asking);
    if (verdict.decision == core::Decision::hold) return nullptr;
    const auto answer = std::make_shared<Answer>(verdict.decision == core::Decision::serve
                                                     ? run_as_.execute(later, kept->list.data(), count)
                                                     : Answer(api_, std::move(verdict.text)));
    return [answer, client](Ctx* replying) { return answer->pass_on(replying, client); };
  };
}

void DetachedRuns::due(Ctx* timer, void* data) {
  const std::unique_ptr<std::shared_ptr<Run>> owned(static_cast<std::shared_ptr<Run>*>(data));
  const std::shared_ptr<Run>& run = *owned;
  if (run->gone) return;
  if (!run_as_.writes_are_paused()) run->reply = perform(timer, *run);
  if (run->gone) return;
  run->reply ? waiting_.wake(run->client) : arm(run, retry_ms);
}

DetachedRuns::Reply DetachedRuns::perform(Ctx* timer, Run& run) {
  String* name = api_.GetClientUserNameById(ctx_, run.client);
  User* acl_user = name ? api_.GetModuleUserFromUserName(name) : nullptr;
  User* user = name && !acl_user ? module_user_of(run.client) : acl_user;
  if (name) api_.FreeString(ctx_, name);
  if (!user) {
    return [this](Ctx* ctx) {
      return api_.ReplyWithError(ctx, "NOPERM the user of this connection no longer exists") == api_ok;
    };
  }
  api_.SetContextUser(timer, user);
  api_.SelectDb(timer, database_of(api_, run.client));
  run_as_.act_for(timer, run.client, run.resp3);
  Reply reply = run.work(timer);
  run_as_.act_for_nobody();
  if (acl_user) api_.FreeModuleUser(acl_user);
  return reply;
}

}  // namespace vswim::module
