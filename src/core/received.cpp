// What other nodes' Cores say: each message goes to the procedure that it concerns.
#include "base/overloaded.hpp"
#include "core/machine.hpp"
#include "core/migration/migration_steps.hpp"

namespace vswim::core {

namespace {

void on_migration_message(Machine& m, const NodeId& from, const MigrationMessage& message) {
  std::visit(Overloaded{[&](const MigrationOffer& e) { on_offer(m, from, e); },
                        [&](const MigrationPull& e) { on_pull(m, from, e); },
                        [&](const MigrationData& e) { on_data(m, from, e); },
                        [&](const MigrationAck& e) { on_ack(m, from, e); },
                        [&](const MigrationGone& e) { on_gone(m, from, e); },
                        [&](const MigrationRefusal& e) { on_target_refusal(m, from, e); },
                        [&](const MigrationAbandon& e) { on_abandon(m, from, e); },
                        [&](const MigrationAbandoned& e) { on_abandoned(m, from, e); },
                        [&](const MigrationDone& e) { on_done(m, from, e); }},
             message);
}

}  // namespace

void on_core_message(Machine& m, const contract::ReceivedFromCore& received) {
  if (const auto message = decode_migration(received.bytes))
    return on_migration_message(m, received.from, *message);
  if (const auto message = status::decode_status(received.bytes))
    return status::on_message(m, received.from, *message);
  if (cutover::on_message(m, received)) return;
  const auto message = decode(received.bytes);
  if (!message) {
    ++m.refused_messages;
    return;
  }
  std::visit(Overloaded{[&](const OffsetQuestion& q) { on_offset_question(m, received.from, q); },
                        [&](const OffsetAnswer& a) { on_offset_answer(m, received.from, a); },
                        [&](const RestartNotice& n) { on_restart_notice(m, received.from, n); },
                        [&](const RestartAnswer& a) { on_restart_answer(m, received.from, a); },
                        [&](const ClaimQuestion& q) { on_claim_question(m, received.from, q); },
                        [&](const ClaimAnswer& a) { on_claim_answer(m, received.from, a); },
                        [&](const HandOverRequest& r) { on_hand_over_request(m, received.from, r); },
                        [&](const FailoverWish& w) { on_failover_wish(m, received.from, w); },
                        [&](const HandOverOffer& o) { on_hand_over_offer(m, received.from, o); },
                        [&](const TakeQuestion& q) { on_take_question(m, received.from, q); },
                        [&](const TakeOffer& o) { on_take_offer(m, received.from, o); },
                        [&](const TakeAnswer& a) { on_take_answer(m, received.from, a); },
                        [&](const MoveQuestion& q) { on_move_question(m, received.from, q); },
                        [&](const MoveConsent& c) {
                          on_move_consent(m, received.from, c);
                          on_vacancy_consent(m, received.from, c);
                        },
                        [&](const DealQuestion& q) { on_deal_question(m, received.from, q); },
                        [&](const DealGrant& g) { on_deal_grant(m, received.from, g); },
                        [&](const WithdrawnQuestion& q) { on_withdrawn_question(m, received.from, q); },
                        [&](const Withdrawn& w) { on_withdrawn(m, received.from, w); },
                        [&](const LinkQuestion& q) { on_link_question(m, received.from, q); },
                        [&](const LinkAnswer& a) { on_link_answer(m, received.from, a); },
                        [&](const KeysQuestion& q) { on_keys_question(m, received.from, q); },
                        [&](const KeysAnswer& a) { on_keys_answer(m, received.from, a); }},
             *message);
}

}  // namespace vswim::core
