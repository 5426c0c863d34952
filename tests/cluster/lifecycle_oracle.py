"""Judges a run of the lifecycle fuzzer from what clients saw and from the real copies of the data.

Each subject is a set of jobs in one slot. Its only client adds and removes jobs with rising numbers, and looks at the whole set.
A change that was acknowledged must show in every later look, unless a loss excuses it. A loss is an action of the operator that
destroys a copy: the memory of a server, or its files. It excuses a change only if
  - no surviving copy in the shard has the change, or
  - the change was not confirmed, and no running server of the shard has it. A server that is restarted at once counts as running,
    unless another one has served the slot before it could start: that is a failover with asynchronous replication.
A loss does not excuse a change that was already missing from all copies before it.
"""
from collections import namedtuple

from judge import DONE, Finding, done, without_cause, written

# `jobs`: {key: set of numbers}, or None if a running server would not tell. `drained`: when it was last seen to become empty.
Copy = namedtuple("Copy", "addresses shard running jobs drained starting", defaults=[False])
Survey = namedtuple("Survey", "began ended copies")
Loss = namedtuple("Loss", "before after")  # the surveys around the action


class History:
    def __init__(self, key, operations, confirmed):
        self.key, self.confirmed = key, confirmed
        self.served = sorted((o for o in operations if o.outcome == DONE), key=lambda o: o.sent)
        self.adds = written(operations, "add")

    def holds(self, copy, change):
        if copy.jobs is None:
            return False
        jobs = copy.jobs.get(self.key, set())
        if change.kind == "add":
            return change.value in jobs
        # A copy that is older than a job lacks it too, so a removal needs evidence that the copy is more recent.
        recent = copy.drained > change.replied or any(self.adds[job].sent > change.sent for job in jobs)
        return recent and not jobs & change.value

    def owners(self, loss):
        """The shards that served the slot last before the loss and first after it. None stands for an unknown one."""
        last = [o for o in self.served if o.sent < loss.before.ended][-1:]
        during = [o for o in self.served if loss.before.ended <= o.sent < loss.after.ended]
        first = [o for o in self.served if o.sent >= loss.after.ended][:1]
        shards = {address: copy.shard for survey in loss for copy in survey.copies for address in copy.addresses}
        return {shards.get(o.server) for o in last + during + first}

    def runs(self, copy, loss):
        meanwhile = (o for o in self.served if loss.before.ended <= o.sent and o.replied < loss.after.ended)
        return copy.running and not (copy.starting and any(o.server not in copy.addresses for o in meanwhile))

    def is_excused(self, change, loss, owners):
        before = loss.before
        readable = all(copy.jobs is not None for copy in before.copies)
        if change.kind == "add" and change.replied < before.began and readable:
            if not any(self.holds(copy, change) for copy in before.copies):
                return False
        survivors = [c for c in loss.after.copies if self.holds(c, change) and (self.confirmed or self.runs(c, loss))]
        return None in owners or not owners <= {copy.shard for copy in survivors}


def undone_changes(operations):
    """Yields acknowledged changes with the first look that contradicts them. The operations of one client do not overlap."""
    added, removed = {}, {}  # by job
    for operation in sorted(operations, key=lambda o: o.sent):
        if operation.kind == "remove":
            for job in operation.value:
                added.pop(job, None)  # also if the outcome is unknown
        if operation.outcome != DONE:
            continue
        if operation.kind == "add":
            added[operation.value] = operation
        elif operation.kind == "remove":
            removed |= dict.fromkeys(operation.value, operation)
        else:
            yield from ((added.pop(job), operation) for job in added.keys() - operation.result)
            yield from ((removed.pop(job), operation) for job in removed.keys() & operation.result)


def judge_jobs(key, operations, losses, confirmed):
    history, first_seen = History(key, operations, confirmed), {}
    for look in done(operations, "look"):
        first_seen |= dict.fromkeys(look.result.difference(first_seen), look)
    yield from without_cause(history.adds, first_seen.items())
    owners = [history.owners(loss) for loss in losses]
    for change, look in undone_changes(operations):
        excuses = (
            loss.before.ended for loss, shards in zip(losses, owners)
            if change.sent < loss.after.ended and history.is_excused(change, loss, shards)
        )  # fmt: skip
        if not any(moment < look.replied for moment in excuses):
            rule = "confirmed_change_undone" if confirmed else "older_copy_won"
            yield Finding(rule, f"{change.kind} {change.value} of {key}", [change, look])
            return
