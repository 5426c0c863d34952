// Moves one shard's slots from a primary of the source cluster to its follower. The follower runs this machine, which does no I/O.
//
//   Preparing                   The follower writes the record of the cutover to its shard's log.
//   Reserving, Prepared         It makes sure that no other standby is taking over from the same primary.
//   Pausing, CatchingUp, Paused It pauses writes at the source for 3 s, and waits until it has all that were acknowledged.
//   Blocking, Draining          It blocks writes there for good, and reaches the source's offset once more.
//   Claiming                    It writes the slots to its shard's log.
//   Closing, Recording          It ends the source's reads and connections, and records that the shard may serve.
//
// Before Claiming the cutover can be undone (Releasing, Erasing), and the pause ends by itself if the follower dies. After a lost
// response, a restart or a failover, the follower finds out from the source which way it has to go (Inspecting). If a source with
// the module has failed over after its slots were deleted, the cutover goes on with the new primary (Searching, Redirecting).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/time.hpp"
#include "core/cutover/messages.hpp"
#include "core/registers/cutover_records.hpp"
#include "core/source/requests.hpp"
#include "core/source/server_state.hpp"
#include "core/source/topology.hpp"

namespace vswim::core::cutover {

class ShardCutover {
 public:
  struct Input {
    Instant now;
    DataVersion copy;                       // the position of this server in the replication stream
    bool is_linked = false;                 // to the source primary
    const CutoverRecord* logged = nullptr;  // the record in the shard's log
    bool log_has_slots = false;
    bool serves = false;              // This server is the primary of its shard.
    bool source_failed_over = false;  // Another primary of the source has the slots.
    bool cluster_has_slots = false;   // Other shards have completed the cutover.
    bool is_syncing = false;          // This server is receiving a full sync.
  };
  enum class Write : std::uint8_t { nothing, record, record_and_slots, erase_record };
  // There is at most one request or write at a time. Its outcome has to be passed to on_response() or on_written().
  struct Output {
    ServerCommands request{};
    ServerAddress server{};  // that gets the request
    Write write = Write::nothing;
    bool wants_offset = false;  // The next input should have a fresh position.
    bool has_paused = false;    // The stage `paused` has just been reached.
    Instant deadline = Instant::never();
  };

  // The source no longer lists a primary that has given up its slots, so only this machine knows its state.
  struct FormerOwner {
    Instant asked_at;
    source::Shard shard;  // It has no slots.
  };

  // `source` counts only if no cutover is under way.
  void advance_to(Stage goal, const FollowedShard& source);
  // Completes the cutover even if the source primary does not answer. In that case the shard takes the slots of `assignment`.
  void force(const FollowedShard& source, const SlotSet& assignment);
  void abort() { order_.aborts = true; }  // It has no effect once writes are blocked for good.

  Output step(const Input& input);
  void on_response(ServerResponse response);
  void on_written(bool committed);

  bool is_idle() const { return std::holds_alternative<Idle>(phase_) && order_.goal == Stage::none; }
  Stage reached() const;
  const CutoverRecord& record() const { return record_; }
  const std::string& error() const { return error_; }
  const std::optional<FormerOwner>& former_owner() const { return former_owner_; }
  // Nothing more will arrive from the source, so the server may be promoted without waiting for the log.
  bool has_final_copy() const { return copy_ != Copy::follows; }
  bool may_lack_writes() const { return copy_ == Copy::incomplete; }
  // Other servers of the source may still serve the slots, or take them over.
  bool leaves_source_unfenced() const { return may_lack_writes() || order_.forced_slots.has_value(); }

 private:
  struct Order {
    Stage goal = Stage::none;
    bool aborts = false;
    std::optional<SlotSet> forced_slots;
  };
  enum class Copy : std::uint8_t { follows, complete, incomplete };
  struct SourceKind {
    bool is_standalone = false, runs_module = false;
  };
  struct Pause {
    Instant since;
    SourceKind source;
    DataVersion last_write;
  };
  struct WriteBlock {
    SourceKind source;
    bool by_deleting_slots =
        false;  // The alternative is a pause without end, during which the source still serves reads.
  };

  struct Idle {};
  struct Preparing {};
  struct Reserving {};
  struct Prepared {
    Instant expires_at;  // The coordinator may have died.
    bool has_rival = false;
  };
  struct Pausing {
    Instant since;
  };
  struct CatchingUp {
    Pause pause;
  };
  struct Paused {
    Pause pause;
  };
  struct Blocking {
    WriteBlock block;
    std::optional<Pause> pause;  // during which this server had every write
  };
  struct Inspecting {
    Instant not_before;
    std::optional<Pause> pause{};  // during which this server had every write
  };
  struct Searching {
    std::optional<Pause> pause;
    std::size_t index = 0;  // in `source_peers_`
  };
  struct Redirecting {};
  struct Draining {
    WriteBlock block;
    DataVersion last_write;
    Instant deadline;
    std::optional<Pause> pause{};  // during which the slots were deleted
  };
  struct Claiming {
    std::optional<WriteBlock> block;  // There is none if the source primary does not answer.
  };
  struct Closing {
    WriteBlock block;
  };
  struct Recording {};
  struct Releasing {
    bool must_be_confirmed = false;  // The pause may be one without end.
    bool has_paused = true;          // Otherwise any pause is that of another standby, and has to stay.
  };
  struct Erasing {};
  using Phase =
      std::variant<Idle, Preparing, Reserving, Prepared, Pausing, CatchingUp, Paused, Blocking, Inspecting,
                   Searching, Redirecting, Draining, Claiming, Closing, Recording, Releasing, Erasing>;
  using Next = std::optional<Phase>;  // Without a value, the machine stays in its phase.

  struct NoOperation {};
  struct InFlight {};
  using Operation = std::variant<NoOperation, InFlight, ServerResponse, bool>;

  Next advance(const Idle&, const Input& in, Output& out);
  Next advance(const Preparing&, const Input& in, Output& out);
  Next advance(const Reserving&, const Input& in, Output& out);
  Next advance(const Prepared& phase, const Input& in, Output& out);
  Next advance(const Pausing& phase, const Input& in, Output& out);
  Next advance(const CatchingUp& phase, const Input& in, Output& out);
  Next advance(const Paused& phase, const Input& in, Output& out) const;
  Next advance(const Blocking& phase, const Input& in, Output& out);
  Next advance(const Inspecting& phase, const Input& in, Output& out);
  Next advance(const Searching& phase, const Input& in, Output& out);
  Next advance(const Redirecting&, const Input& in, Output& out);
  Next advance(const Draining& phase, const Input& in, Output& out);
  Next advance(const Claiming& phase, const Input& in, Output& out);
  Next advance(const Closing& phase, const Input& in, Output& out);
  Next advance(const Recording&, const Input& in, Output& out);
  Next advance(const Releasing& phase, const Input& in, Output& out);
  Next advance(const Erasing&, const Input& in, Output& out);
  Next after_inspection(const source::ServerState& state, const Input& in);
  Phase after_silence(const Inspecting& phase, const ServerResponse& response, const Input& in);

  // These start the operation when they are first called in a phase, and return its outcome once there is one.
  std::optional<ServerResponse> call(ServerCommands commands, Output& out);
  std::optional<ServerResponse> call(const ServerAddress& server, ServerCommands commands, Output& out);
  std::optional<bool> write(Write what, Output& out);

  void begin(const FollowedShard& source);
  void note_peers(const source::ServerState& state);
  Phase finish();
  Phase fail(const std::string& reason, Phase next);
  Phase fail_unless_forced(const std::string& reason, Phase next);
  Phase claim(const std::optional<WriteBlock>& block, Copy copy);
  Phase claim_without_source();
  bool has_expired(const Pause& pause, Instant now) const;

  Phase phase_;
  Operation operation_;
  Order order_;
  CutoverRecord record_;
  Copy copy_ = Copy::follows;
  bool source_was_taken_ = false;    // Another standby has its slots, and may have taken writes since.
  bool has_ended_in_pause_ = false;  // The source primary did so while this server had all of its writes.
  Instant listed_elsewhere_since_ = Instant::never();  // The source lists the slots at another shard.
  std::optional<FormerOwner> former_owner_;
  std::vector<ServerAddress> source_peers_;  // One of them may replace a source primary with the module.
  std::string error_;
};

}  // namespace vswim::core::cutover
