// This node's copy of the document, and how far the host has saved and applied it.
#pragma once

#include "core/messages/shared_messages.hpp"
#include "core/registers/shared_server.hpp"
#include "core/services/component.hpp"

namespace vswim::core::shared {

class Store : Component {
 public:
  using Component::Component;

  void open(Server server, Document saved);
  void on_progress(Progress progress) { progress_ = std::move(progress); }
  void clear();  // The server keeps the values that it has.

  bool is_open() const { return static_cast<bool>(server_.resolve); }
  // Without a secret, anybody who reaches the bus could create an administrator.
  bool is_enabled() const { return is_open() && settings_.has_secret; }
  const Server& server() const { return server_; }
  const Document& document() const { return document_; }
  Head head() const { return {document_.digest(), document_.promised}; }
  const Progress& progress() const { return progress_; }
  std::uint64_t revision() const { return revision_; }  // It rises with each change of this copy.
  bool is_applied() const { return progress_.applied == revision_; }
  // It is true if this copy is known to have everything that a document with this digest has.
  bool includes(Digest digest) const { return digest == 0 || included_.contains(digest); }

  void promise(const Version& version);
  void merge(const Entries& entries, std::uint64_t origin);
  void note_included(Digest digest);

 private:
  Server server_;
  Document document_;
  Progress progress_;
  std::uint64_t revision_ = 0;
  std::set<Digest> included_;
};

}  // namespace vswim::core::shared
