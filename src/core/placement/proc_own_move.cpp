// A move to another shard that nobody ordered, by the same path as CLUSTER REPLICATE: when this node is free
// for it, and the way back from one that came to nothing: a node that left its shard and was not let into the
// new one is alone in a fresh shard, with a copy that nobody needs.
#include <algorithm>

#include "core/machine.hpp"

namespace vswim::core {

namespace {
constexpr Duration try_again = seconds(5);

void on_moved(Machine& m, const ShardId& from, const ShardId& to, const contract::Completed& done) {
  auto& home = m.own_move.home;
  m.own_move.next_try = m.now + try_again;
  if (done.outcome == contract::Outcome::ok) {
    home.reset();
    return;
  }
  m.note(NoteLevel::warning, "could not move to " + m.name_of(to) + ": " + done.text);
  if (m.view.own_shard() == from) {
    m.left_behind = true;
  } else if (!home) {
    home = from;
  }
}
}  // namespace

bool may_move(const Machine& m) {
  return m.leased() && !m.stands_aside() && !a_node_moves(m) && m.engine.known && !m.engine.report.loading &&
         m.log.primaryship() && !m.log.primaryship()->fenced && !m.proposes() &&
         m.failover.phase == FailoverState::Phase::idle && m.manual.phase == ManualState::Phase::idle &&
         m.hand_over.phase == HandOverState::Phase::open && m.end.phase == EndState::Phase::idle &&
         m.now >= m.own_move.next_try;
}

void move_by_itself(Machine& m, const ShardId& shard, std::function<void(Machine&)> when_there) {
  const auto old = m.view.own_shard();
  const bool last = m.only_member();
  m.own_move.next_try = m.now + try_again;
  stand_aside(m,
              move_node(m, contract::JoinShard{{}, shard},
                        [=, then = std::move(when_there)](Machine& machine, const contract::Completed& done) {
                          if (last && done.outcome == contract::Outcome::ok)
                            delete_shard_registers(machine, old);
                          on_moved(machine, old, shard, done);
                          if (then && done.outcome == contract::Outcome::ok) then(machine);
                        },
                        {}));
}

void leave_by_itself(Machine& m) {
  m.own_move.next_try = m.now + try_again;
  stand_aside(m, move_node(m, contract::RemoveFromShard{{}, m.view.self()},
                           [](Machine& machine, const contract::Completed& done) {
                             if (done.outcome == contract::Outcome::ok) machine.act(FlushAll{});
                           },
                           {}));
}

void check_way_home(Machine& m) {
  auto& home = m.own_move.home;
  if (!home || !may_move(m)) return;
  if (!m.only_member() || m.is_replica_role() || m.log.slots().owns_any()) {
    home.reset();  // somebody has found another use for this node
    return;
  }
  if (m.view.primary_of(*home)) move_by_itself(m, *home);
}

}  // namespace vswim::core
