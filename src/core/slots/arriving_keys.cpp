#include "core/slots/arriving_keys.hpp"

#include "core/failover/confirmed_copy.hpp"

namespace vswim::core {

void ArrivingKeys::respond(const ShardId& source, bool has_dropped) {
  if (const auto primary = view_.primary_of(source))
    out_.send(*primary, KeysAnswer{local_.shard(), s_.batches.at(source).number, s_.session, has_dropped});
}

void ArrivingKeys::on_message(const NodeId& from, const KeysQuestion& request) {
  constexpr Duration drop_interval = seconds(1);
  if (!local_.primary_here || !local_.speaks_for_another(from, request.shard)) return;
  const auto& entry = log_.slots().at(request.keys.slot);
  if (request.recalled ? state_owns(entry.state)
                       : entry.state != SlotState::importing || entry.peer != request.shard)
    return;
  if (s_.session == 0) s_.session = draw_session(rng_);
  auto& batch = s_.batches[request.shard];
  const auto& names = request.keys.names;
  if (request.number > batch.number) batch = {request.number, Announced{{names.begin(), names.end()}}};
  if (request.number < batch.number || (holds<Recalled>(batch.phase) && !request.recalled)) return;
  if (request.recalled && !holds<Recalled>(batch.phase)) batch.phase = Recalled{};
  if (!request.recalled || request.session != s_.session) return respond(request.shard, false);
  auto& recalled = std::get<Recalled>(batch.phase);
  if (recalled.offset || now_ < recalled.drop_again) return;  // step() responds.
  recalled = {out_.next_transfer(), now_ + drop_interval};
  ImportKeys deletions{recalled.drop, {}};
  for (const auto& name : names) deletions.keys.push_back({name, std::nullopt, 0});
  out_.act(std::move(deletions));
}

void ArrivingKeys::on_imported(TransferId transfer, const std::string& error) {
  for (auto& [source, batch] : s_.batches) {
    auto* recalled = std::get_if<Recalled>(&batch.phase);
    if (recalled != nullptr && recalled->drop == transfer && error.empty()) recalled->offset = engine_.offset;
  }
}

void ArrivingKeys::step() {
  if (!local_.primary_here) return reset();
  for (auto& [source, batch] : s_.batches) {
    auto* recalled = std::get_if<Recalled>(&batch.phase);
    if (recalled == nullptr || !recalled->offset ||
        !(is_list_paused(local_) || confirmer_.demand(*recalled->offset)))
      continue;
    *recalled = {recalled->drop, now_};
    respond(source, true);
  }
}

bool ArrivingKeys::takes(std::string_view name) {
  const auto& entry = log_.slots().at(key_slot(name));
  const auto batch = s_.batches.find(entry.peer);
  auto* announced = batch == s_.batches.end() ? nullptr : std::get_if<Announced>(&batch->second.phase);
  return entry.state == SlotState::importing && announced != nullptr &&
         announced->names.erase(std::string(name)) > 0;
}

}  // namespace vswim::core
