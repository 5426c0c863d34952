#include "core/shared/comparison.hpp"

#include "base/joined.hpp"
#include "base/text.hpp"
#include "core/node/peers.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core::shared {

void Comparison::on_message(const NodeId& from, const Describe& request) {
  auto [values, problems] = store_.server().survey(request.salt);
  out_.send(from, Description{request.salt, store_.head().digest, std::move(values), std::move(problems)});
}

void Comparison::on_message(const NodeId& from, const Description& response) {
  if (!round_ || response.salt != round_->salt || !round_->poll.on_answer(from)) return;
  round_->described.push_back(from);
  if (response.digest != store_.head().digest) round_->lagging.push_back(from);
  for (const auto& [name, value] : response.values) round_->values[name][value].push_back(from);
  for (const auto& [name, problem] : response.problems) round_->problems[name][problem].push_back(from);
}

std::string Comparison::names_of(const std::vector<NodeId>& nodes) const {
  constexpr std::size_t most_named = 8;
  std::vector<std::string> names;
  for (const auto& node : nodes) {
    const auto endpoint = endpoint_of(view_, settings_, node);
    names.push_back(endpoint.ip + ":" +
                    std::to_string(endpoint.port != 0 ? endpoint.port : endpoint.tls_port));
  }
  std::ranges::sort(names);
  return joined_briefly(names, most_named, ", ");
}

// A setting that only some releases have is no difference, and an arbiter needs no libraries.
std::string Comparison::difference(const Name& name, Groups groups) const {
  std::set<NodeId> lacking;
  if (name.kind != Kind::setting) lacking.insert(round_->described.begin(), round_->described.end());
  for (const auto& [value, nodes] : groups) {
    for (const auto& node : nodes) lacking.erase(node);
  }
  if (name.kind == Kind::library)
    std::erase_if(lacking, [&](const NodeId& node) { return local_.says(node, &NodeInfo::arbiter); });
  if (!lacking.empty()) groups["(missing)"].assign(lacking.begin(), lacking.end());
  if (groups.size() < 2) groups.clear();
  if (const auto found = round_->problems.find(name); found != round_->problems.end())
    groups.insert(found->second.begin(), found->second.end());
  std::string text;
  for (const auto& [value, nodes] : groups)
    text.append("  ").append(names_of(nodes)).append(": ").append(value).append("\n");
  return text.empty()
             ? ""
             : name_text(name) + (store_.document().managed(name) != nullptr ? " (managed)\n" : "\n") + text;
}

std::string Comparison::report() const {
  auto values = round_->values;
  for (const auto& [name, problem] : round_->problems) values.try_emplace(name);
  std::string text;
  for (auto& [name, groups] : values) text += difference(name, std::move(groups));
  if (text.empty())
    text = "No differences between " + std::to_string(round_->described.size()) + " servers.\n";
  if (!round_->lagging.empty())
    text += "These servers have other managed entries than this one: " + names_of(round_->lagging) + "\n";
  std::vector<NodeId> missing;
  for (const auto& [id, member] : view_.members()) {
    if (std::ranges::count(round_->described, id) == 0) missing.push_back(id);
  }
  if (!missing.empty())
    text += "Not compared, because they do not answer or run an older release: " + names_of(missing) + "\n";
  return text;
}

void Comparison::step() {
  constexpr Duration timeout = seconds(2);
  if (round_ && round_->poll.step(local_, out_)) {
    const auto text = report();
    for (const auto& client : round_->clients) out_.reply(client.ticket, text_reply(text, client.is_plain));
    round_.reset();
  }
  if (round_ || waiting_.empty() || view_.members().empty()) return;
  const auto salt = rng_.below(largest_counter);
  round_ = Round{std::exchange(waiting_, {}), salt, Poll(Describe{salt})};
  for (const auto& node : live_members(local_)) {
    if (view_.info(node) == nullptr || view_.info(node)->shares_configuration)
      round_->poll.add(node, timeout);
  }
  step();
}

}  // namespace vswim::core::shared
