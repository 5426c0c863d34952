"""Judges a run of the lifecycle fuzzer from what clients saw and from the real copies of the data.

Each subject is a set of jobs in one slot. Its only client adds and removes jobs with rising numbers, and looks at the whole set.
A change that was acknowledged must show in every later look, unless a loss excuses it. A loss is an action of the operator that
destroys a copy: the memory of a server, or its files. It excuses a change only if
  - no surviving copy in the shard has the change, or
  - the change was not confirmed, and no running server of the shard has it. A server that is restarted at once counts as running,
    unless another one has served the slot before it could start: that is a failover with asynchronous replication.
A loss does not excuse a change that was already missing from all copies before it.

A copy outside the shard's home region counts only while its server runs. For a change that was not confirmed, it also does not
count if a replica at home has kept running, because that one takes over without asking other regions.
A promotion is a loss of all copies in the lost region. But neither it nor the loss of that region excuses a change from before
the time that it reports, except in the slots that it reports as moving and those that were served in another region.
"""
from collections import namedtuple

from judge import DONE, UNKNOWN, Finding, done, without_cause, written

# `jobs`: {key: set of numbers}, or None if a running server would not tell. `drained`: when it was last seen to become empty.
Copy = namedtuple("Copy", "addresses shard running jobs drained starting region", defaults=[False, None])
Survey = namedtuple("Survey", "began ended copies")
Loss = namedtuple("Loss", "before after")  # the surveys around the action
# `losses`: those that `safe_before` limits. `cut_off`: the addresses of replaced servers that may have served until it `ended`.
# `elsewhere`: the addresses outside the lost region.
Promotion = namedtuple("Promotion", "began ended safe_before moving_keys losses elsewhere cut_off", defaults=[(), ()])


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

    def last_server(self, before):
        return next((o.server for o in reversed(self.served) if o.sent < before), None)

    def counts(self, copy, loss):
        last = self.last_server(loss.before.ended) if copy.region else None
        home = next((other.region for other in loss.after.copies if last in other.addresses), None)
        if home in (copy.region, None):
            return self.confirmed or self.runs(copy, loss)
        at_home = (other for other in loss.after.copies if (other.shard, other.region) == (copy.shard, home))
        return self.runs(copy, loss) and (self.confirmed or not any(other.running and not other.starting for other in at_home))

    def is_excused(self, change, loss, owners):
        before = loss.before
        readable = all(copy.jobs is not None for copy in before.copies)
        if change.kind == "add" and change.replied < before.began and readable:
            if not any(self.holds(copy, change) for copy in before.copies):
                return False
        survivors = [c for c in loss.after.copies if self.holds(c, change) and self.counts(c, loss)]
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


def without_split_brain(operations, promotions):
    """Nothing is promised about the replies of a replaced region that has not given way yet."""
    def is_void(operation):
        return any(operation.server in p.cut_off and p.began < operation.replied and operation.sent < p.ended for p in promotions)

    return [o._replace(outcome=UNKNOWN) if o.outcome == DONE and is_void(o) else o for o in operations]


def judge_jobs(key, operations, losses, confirmed, promotions=()):
    history, first_seen = History(key, operations, confirmed), {}
    for look in done(operations, "look"):
        first_seen |= dict.fromkeys(look.result.difference(first_seen), look)
    yield from without_cause(history.adds, first_seen.items())
    owners = [history.owners(loss) for loss in losses]
    for change, look in undone_changes(operations):
        between = [one for one in promotions if change.sent < one.ended and one.began < look.replied]
        if any(key in one.moving_keys for one in between):
            continue
        promoted = [one for one in between if history.last_server(one.began) not in one.elsewhere]
        ruled_out = [loss for one in promoted if change.replied < one.safe_before for loss in one.losses]
        excuses = (
            loss.before.ended for loss, shards in zip(losses, owners)
            if change.sent < loss.after.ended and loss not in ruled_out and history.is_excused(change, loss, shards)
        )  # fmt: skip
        if not any(moment < look.replied for moment in excuses):
            rule = "confirmed_change_undone" if confirmed else "older_copy_won"
            rule = "lost_before_reported_time" if ruled_out else rule
            yield Finding(rule, f"{change.kind} {change.value} of {key}", [change, look])
            return
