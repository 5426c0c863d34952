"""A script of the lifecycle fuzzer: a deployment and what an operator does to it. This file draws, reads and shrinks scripts.

The first line describes the deployment, and each further line is an action of lifecycle_operator.py:

  shards=0 replicas=1 arbiters=1 files=dumps confirmed=yes rebalance=no     shards=0 is one data set
  stop replica 0                                                           the number chooses among the servers of that kind
  wait 0.5

The first line may also have these settings:

  seeds=first              all servers name only the first one (the arbiter, if there is one); also `last`; the default is `all`
  seeds=data               they name all servers but the arbiter
  announce=replica-port    each server has a replica-announce-port of its own; ANNOUNCED lists the other kinds
  search=yes               there are two other modules, before this one on every second server: a search module with the loader,
                           and one whose commands block, without the loader if the server allows that
  backups=yes              valkey-swim backup runs again and again
  users=yes                the servers have a secret, and SWIM.ALL keeps changing a user and a library (lifecycle_users.py)
  sidecars=all             the keepers run in sidecars (lifecycle_sidecars.py); with `some`, those of every second server do
  regions=eeww             the region of each server, east or west, beginning with the arbiter; the letters repeat for further
                           servers (lifecycle_regions.py)
  max_age=500              this is swim.replica-max-age-ms, and a client checks it at all servers (lifecycle_reads.py)
"""
import dataclasses
import random

FILES = {
    "none": {},
    "dumps": {"save": "3600 1"},
    "everysec": {"appendonly": "yes", "appendfsync": "everysec"},
    "always": {"appendonly": "yes", "appendfsync": "always"},
}
MIXED = ("dumps", "always")  # With files=mixed the servers take turns.
SEEDS = ("all", "data", "first", "last")
ANNOUNCED = ("replica-ip", "replica-port", "cluster-ip", "cluster-port", "cluster-hostname")
SERVERS_MAX = 7
SLOW_SCRIPT_S, STALL_LIMIT_MS = 4, 1000
TARGETS = ("primary", "replica", "any")
# The actions, by their arguments, with their weights.
WITH_TARGET = {
    "stop": 5, "kill": 4, "lose": 3, "restart": 3, "wipe": 1, "truncate": 1, "readdress": 1, "remove": 0.5, "forget": 0.5,
    "failover": 4, "save": 3, "rewrite": 1, "slow_saves": 2, "fail_save": 1, "disconnect": 1,
    "erase": 1, "break_link": 1, "slow_loads": 1, "toggle_aof": 1, "short_backlog": 0.5, "prefer": 0.5, "replace": 1,
    "stop_if_ok": 1, "lose_if_ok": 1, "replace_if_ok": 2, "fail_disk": 3, "fail_disk_if_ok": 1,
    "stop_now": 1, "stop_now_if_ok": 1, "power_failure": 2, "partial_power_cycle": 3,
    "fill_disk": 2, "fill_disk_if_ok": 1, "stale_password": 1, "stale_password_if_ok": 1,
    "slow_script": 1, "slow_script_if_ok": 0.5, "interrupt_sync": 1,
}  # fmt: skip
IF_OK = "_if_ok"  # These actions wait for SWIM.STATUS to say OK, and then must not cause an outage.
WITH_NUMBER = {"start": 6, "migrate": 3, "mend_disk": 2}
PLAIN = {
    "power_cycle": 5, "stop_all": 2, "start_all": 3, "rolling_restart": 1, "add": 1, "drain": 2, "write": 2, "rollout": 3,
    "dual_channel": 2, "power_cycle_of_running": 3,
}  # fmt: skip
# These are drawn in addition, and only where there are sidecars.
SIDECARS = ("no", "some", "all")
SIDECAR_WITH_TARGET = {
    "kill_container": 4, "kill_container_if_ok": 1, "crash_loop": 2, "kill_sidecar": 2, "restart_sidecar": 2, "second_sidecar": 1,
    "freeze_sidecar": 2,
}  # fmt: skip
SIDECAR_PLAIN = {"restart_sidecars": 2, "thaw_sidecars": 2}
SCALING = {"swap_server": 4, "scale_down": 3, "drain_server": 1, "undrain_server": 1}  # These are added to some scripts.
# These have a target, and rules of their own add them.
OCCASIONAL = ("freeze", "restart_in_freeze", "swap_addresses", "forget_running")
REGIONS = {"e": "east", "w": "west"}
REGION_SERVERS_MAX = 9  # Two shards with two servers in each region, and a spare one.
REGION_WITH_TARGET = {"lose_region": 3, "kill_region": 2, "freeze_region": 1, "freeze_and_promote": 2}
REGION_WITH_NUMBER = {"switchover": 4, "promote": 0.5}


@dataclasses.dataclass(frozen=True)
class Deployment:
    shards: int = 0
    replicas: int = 1
    arbiters: int = 0
    files: str = "none"
    confirmed: str = "no"
    rebalance: str = "no"
    seeds: str = "all"
    announce: str = "no"
    search: str = "no"
    backups: str = "no"
    sidecars: str = "no"
    users: str = "no"
    regions: str = "no"
    max_age: int = 0

    def most_servers(self):
        return SERVERS_MAX if self.regions == "no" else REGION_SERVERS_MAX

    def data_servers(self):
        return max(self.shards, 1) * (1 + self.replicas)

    def cluster_command(self):
        return "CLUSTER" if self.shards else "SWIM.CLUSTER"

    def config(self, number):
        files = MIXED[number % 2] if self.files == "mixed" else self.files
        config = FILES[files] | {"swim.min-sync-replicas": int(self.confirmed == "yes")}
        if self.users == "yes":
            config["swim.secret"] = "5" * 64
        if self.regions != "no":
            config["swim.region"] = REGIONS[self.regions[number % len(self.regions)]]
        if self.max_age:
            config["swim.replica-max-age-ms"] = self.max_age
        if not self.shards:
            return config | {"swim.slots": "no"}
        return config | {
            "swim.shards": self.shards, "swim.replicas": self.replicas, "swim.rebalance": self.rebalance,
            "cluster-require-full-coverage": "no",
        }  # fmt: skip


@dataclasses.dataclass(frozen=True)
class Script:
    deployment: Deployment
    actions: tuple  # of tuples of words

    def has(self, name):
        return any(action[0].removesuffix(IF_OK) == name for action in self.actions)

    def __str__(self):
        head = " ".join(f"{name}={value}" for name, value in dataclasses.asdict(self.deployment).items())
        return "".join(f"{line}\n" for line in [head, *map(" ".join, self.actions)])


def is_action(name, *arguments):
    if name in WITH_TARGET | SIDECAR_WITH_TARGET | SCALING | REGION_WITH_TARGET or name in OCCASIONAL:
        return len(arguments) == 2 and arguments[0] in TARGETS and arguments[1].isdigit()
    if name in WITH_NUMBER | REGION_WITH_NUMBER or name == "scale_up":
        return len(arguments) == 1 and arguments[0].isdigit()
    if name == "wait":
        return len(arguments) == 1 and arguments[0].replace(".", "", 1).isdigit()
    return name in (*PLAIN, *SIDECAR_PLAIN, "return_region", "meet_forgotten") and not arguments


def parse(text):
    lines = [tuple(words) for line in text.splitlines() if (words := line.partition("#")[0].split())]
    if not lines:
        raise ValueError("the script is empty")
    settings, choices = {}, {"files": (*FILES, "mixed"), "confirmed": ("yes", "no"), "rebalance": ("yes", "no")}
    choices |= {"seeds": SEEDS, "announce": ("no", *ANNOUNCED), "search": ("yes", "no"), "backups": ("yes", "no")}
    choices |= {"sidecars": SIDECARS, "users": ("yes", "no"), "regions": ("no",)}
    for word in lines[0]:
        name, _, value = word.partition("=")
        if name in ("shards", "replicas", "arbiters", "max_age") and value.isdigit():
            settings[name] = int(value)
        elif value in choices.get(name, ()) or (name == "regions" and set(value) == set(REGIONS)):
            settings[name] = value
        else:
            raise ValueError(f"not a setting of a deployment: {word}")
    for action in lines[1:]:
        if not is_action(*action):
            raise ValueError(f"not an action: {' '.join(action)}")
    return Script(Deployment(**settings), tuple(lines[1:]))


def draw(seed):
    rng = random.Random(seed)
    shards = rng.choice((0, 0, 0, 1, 2, 3))
    deployment = Deployment(
        shards=shards,
        replicas=rng.randint(1, min(3, SERVERS_MAX // max(shards, 1) - 1)),
        arbiters=0 if shards else rng.randint(0, 1),
        files=rng.choice(("none", "dumps", "dumps", "everysec", "always", "always", "mixed")),
        confirmed=rng.choice(("yes", "no")),
        rebalance=rng.choice(("yes", "no")) if shards else "no",
        seeds=rng.choice(("all", *SEEDS)),
        announce=rng.choice(("no", rng.choice(ANNOUNCED))),
        search=random.Random(f"search {seed}").choice(("no", "no", "yes")),
        backups=random.Random(f"backups {seed}").choice(("no", "no", "no", "yes")),
        users=random.Random(f"users {seed}").choice(("no", "no", "yes")),
    )
    weights, actions = WITH_TARGET | WITH_NUMBER | PLAIN, []
    if rng.random() < 0.5:  # Some faults need a few actions to repeat, which is rare when all of them are drawn.
        weights = {name: 1 for name in rng.choices(list(weights), list(weights.values()), k=4)} | {"start_all": 1}
    is_queue = rng.random() < 0.3  # Its servers have no keys about half of the time.
    for name in rng.choices(list(weights), list(weights.values()), k=rng.randint(6, 14)):
        if is_queue:
            actions.append((rng.choice(("drain", "write")),))
        target = [rng.choice(TARGETS)] if name in WITH_TARGET else []
        number = [] if name in PLAIN else [str(rng.randrange(SERVERS_MAX))]
        actions.append((name, *target, *number))
        if seconds := rng.choice((0, 0, 0.1, 0.5, 2, 4)):
            actions.append(("wait", str(seconds)))
    script = with_sidecars(Script(deployment, tuple(actions)), random.Random(f"sidecars {seed}"))
    script = with_scaling(script, random.Random(f"scaling {seed}"))
    script = with_freezes(with_regions(script, random.Random(f"regions {seed}")), random.Random(f"freezes {seed}"))
    script = with_swaps(with_growth(script, random.Random(f"growth {seed}")), random.Random(f"swaps {seed}"))
    return with_forgetting(script, random.Random(f"forgetting {seed}"))


def across_regions(deployment, rng):
    """Each region gets enough servers to be the home of every shard, which takes two for each if writes are confirmed."""
    least = 2 if deployment.confirmed == "yes" else 1
    shards = min(deployment.shards, REGION_SERVERS_MAX // (2 * least))
    count = max(shards, 1)
    size = rng.randint(2 * least, min(6, REGION_SERVERS_MAX // count))
    letters = [*REGIONS] * least * count + rng.choices([*REGIONS], k=(size - 2 * least) * count)
    regions = rng.choices([*REGIONS], k=deployment.arbiters) + rng.sample(letters, len(letters))
    return dataclasses.replace(deployment, shards=shards, replicas=size - 1, regions="".join(regions))


def with_regions(script, rng):
    """A lost region is usually replaced and brought back, and other actions may come between those steps."""
    if rng.random() >= 0.25:
        return script
    weights, actions = REGION_WITH_TARGET | REGION_WITH_NUMBER, list(script.actions)
    for name in rng.choices(list(weights), list(weights.values()), k=rng.randint(1, 4)):
        number, at = str(rng.randrange(REGION_SERVERS_MAX)), rng.randint(0, len(actions))
        actions.insert(at, (name, rng.choice(TARGETS), number) if name in REGION_WITH_TARGET else (name, number))
        ends_region = name in ("lose_region", "kill_region")
        for step in [("wait", "2"), ("promote", number), ("return_region",), ("switchover", number)] * ends_region:
            if rng.random() < 0.75:
                actions.insert(at := at + rng.choice((1, 1, 1, 2, 3)), step)
    return Script(across_regions(script.deployment, rng), tuple(actions))


def with_freezes(script, rng):
    """Gives some scripts a bound on the age of reads. Freezes put that bound and the deletion of users to the test."""
    max_age, actions = rng.choice((100, 500, 2000)) if rng.random() < 1 / 3 else 0, list(script.actions)
    for _ in range(rng.randint(0, 2) if max_age or script.deployment.users == "yes" else 0):
        actions.insert(rng.randint(0, len(actions)), ("freeze", rng.choice(TARGETS), str(rng.randrange(SERVERS_MAX))))
    if rng.random() < 0.25:
        actions.insert(rng.randint(0, len(actions)), ("restart_in_freeze", "primary", str(rng.randrange(SERVERS_MAX))))
    return Script(dataclasses.replace(script.deployment, max_age=max_age), tuple(actions))


def with_swaps(script, rng):
    """The wait is long enough for a shard to give up on the server that stays down."""
    actions = list(script.actions)
    for _ in range(rng.choice((0, 0, 0, 1, 2))):
        at = rng.randint(0, len(actions))
        swap = ("swap_addresses", rng.choice(TARGETS), str(rng.randrange(SERVERS_MAX)))
        actions[at:at] = swap, ("wait", str(rng.randint(0, 12)))
    return Script(script.deployment, tuple(actions))


def with_forgetting(script, rng):
    if rng.random() >= 0.2:
        return script
    actions, at = list(script.actions), rng.randint(0, len(script.actions))
    actions.insert(at, ("forget_running", "replica", str(rng.randrange(SERVERS_MAX))))
    actions.insert(at + rng.randint(1, 5), ("meet_forgotten",))
    return Script(script.deployment, tuple(actions))


def with_scaling(script, rng):
    actions = list(script.actions)
    for name in rng.choices(list(SCALING), list(SCALING.values()), k=rng.choice((0, 0, 0, 1, 2, 3))):
        actions.insert(rng.randint(0, len(actions)), (name, rng.choice(TARGETS), str(rng.randrange(SERVERS_MAX))))
    return Script(script.deployment, tuple(actions))


def with_growth(script, rng):
    """The wait is about as long as a new shard takes to get its slots, so the next actions meet any stage of that."""
    deployment = script.deployment
    has_room = deployment.data_servers() + deployment.replicas < deployment.most_servers()
    if deployment.rebalance == "no" or not has_room or rng.random() < 0.5:
        return script
    at = rng.randint(0, len(script.actions))
    growth = ("scale_up", str(rng.randrange(2 ** (1 + deployment.replicas)))), ("wait", str(rng.randint(8, 20)))
    return Script(deployment, script.actions[:at] + growth + script.actions[at:])


def with_sidecars(script, rng):
    """Gives some scripts sidecars, and inserts actions on them between the others."""
    sidecars, actions = rng.choice(("no", "no", *SIDECARS, "all")), list(script.actions)
    weights = SIDECAR_WITH_TARGET | SIDECAR_PLAIN
    for name in rng.choices(list(weights), list(weights.values()), k=0 if sidecars == "no" else rng.randint(0, 6)):
        target = (rng.choice(TARGETS), str(rng.randrange(SERVERS_MAX))) if name in SIDECAR_WITH_TARGET else ()
        actions.insert(rng.randint(0, len(actions)), (name, *target))
    return Script(dataclasses.replace(script.deployment, sidecars=sidecars), tuple(actions))


def shrink(script, still_fails):
    """Removes ever shorter runs of actions for as long as the script still fails."""
    actions, size = script.actions, len(script.actions)
    while size := size // 2:
        at = 0
        while at < len(actions):
            shorter = actions[:at] + actions[at + size:]
            if still_fails(Script(script.deployment, shorter)):
                actions = shorter
            else:
                at += size
    return Script(script.deployment, actions)
