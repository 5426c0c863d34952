#include "core/shared/store.hpp"

namespace vswim::core::shared {

void Store::open(Server server, Document saved) {
  server_ = std::move(server);
  document_ = std::move(saved);
  note_included(document_.digest());
}

void Store::clear() {
  if (document_.entries().empty()) return;
  out_.notice("this server no longer keeps the settings, users and functions of its former cluster");
  document_ = {};
  included_.clear();
  ++revision_;
}

void Store::promise(const Version& version) {
  if (version <= document_.promised) return;
  document_.promised = version;
  ++revision_;
}

void Store::merge(const Entries& entries, std::uint64_t origin) {
  if (!document_.merge(entries, origin)) return;
  ++revision_;
  note_included(document_.digest());
}

void Store::note_included(Digest digest) {
  constexpr std::size_t most_remembered = 4'096;  // A digest that is forgotten only costs a needless request.
  if (included_.size() >= most_remembered) included_ = {document_.digest()};
  included_.insert(digest);
}

}  // namespace vswim::core::shared
