#!/usr/bin/python3
"""The judge of many clients' operations (judge.py) can say no: for each of its rules a small history that breaks it, beside one
that nearly does; and to histories that happened it says nothing. No servers."""
import copy
import random

from harness import equal, main
from judge import DONE, JUDGES, REFUSED, UNKNOWN, Operation


def says(kind, *operations):
    """The rules that are broken. An operation: (what, value, result, sent, replied), with an outcome behind it unless it is
    done."""
    made = [Operation(*one[:3], (*one, DONE)[5], *one[3:5], 0, "a") for one in operations]
    return sorted({finding.rule for finding in JUDGES[kind](made)})


def test_registers():
    a, b = ("set", "a", "OK", 1, 2), ("set", "b", "OK", 3, 4)
    equal(says("register", a, b, ("get", None, "a", 5, 6)), ["stale"], "an older value")
    equal(says("register", a, b, ("get", None, "a", 3.5, 6)), [], "the read may have been first")
    equal(says("register", a, ("get", None, None, 3, 4)), ["stale"], "a value is gone")
    equal(says("register", a, ("get", None, None, 1.5, 4)), [], "it was not there yet")
    lost = ("set", "b", None, 3, 4, UNKNOWN)
    equal(says("register", a, lost, ("get", None, "a", 5, 6)), [], "of unknown outcome: not yet, or never")
    equal(says("register", a, lost, ("get", None, "b", 5, 6), ("get", None, "a", 7, 8)), ["stale"], "once it was seen it stays")
    equal(says("register", a, lost, ("get", None, "b", 5, 6), ("get", None, "a", 5.5, 8)), [], "two reads at once")
    both = ("set", "c", "OK", 1, 2)
    equal(says("register", a, both, ("get", None, "a", 3, 4), ("get", None, "c", 5, 6)), ["stale"], "two that agree on no order")
    equal(says("register", a, both, ("get", None, "a", 3, 5), ("get", None, "c", 4, 6)), ["stale"], "neither was last")
    equal(says("register", a, both, ("get", None, "a", 1.5, 4), ("get", None, "c", 5, 6)), [], "a, then c")


def test_refusals_and_inventions():
    refused = ("set", "a", "NOREPLICAS", 1, 2, REFUSED)
    equal(says("register", refused, ("get", None, "a", 3, 4)), ["refused_but_ran"], "a refused write is there")
    equal(says("register", refused, ("get", None, None, 3, 4)), [], "it is not")
    equal(says("register", ("get", None, "a", 3, 4)), ["invented"], "nobody wrote it")
    equal(says("register", ("get", None, "a", 3, 4), ("set", "a", "OK", 5, 6)), ["too_early"], "read before it was sent")
    equal(says("register", ("get", None, "a", 3, 5.5), ("set", "a", "OK", 5, 6)), [], "at once")


def test_scripts_that_read_and_write():
    first = ("swap", "a", None, 1, 2)
    equal(says("register", first, ("swap", "b", "a", 1, 2), ("swap", "c", "a", 1, 3)), ["lost_update"], "two found the same")
    equal(says("register", first, ("swap", "b", "a", 1, 2), ("swap", "c", "b", 1, 3)), [], "one found what the other wrote")
    tied = ("swap", "c", "b", 7, 8)
    equal(says("register", ("set", "b", "OK", 1, 2), ("set", "x", "OK", 3, 4), tied), ["stale"], "something came between")
    equal(says("register", ("set", "b", "OK", 1, 4), ("set", "x", "OK", 3, 4), tied), [], "it came before")
    chain = [first, ("swap", "b", "a", 3, 4)]
    equal(says("register", *chain, ("get", None, "a", 5, 6)), ["went_back"], "what a swap has replaced")
    equal(says("register", *chain, ("get", None, "a", 3.5, 6)), [], "just before")


def test_counters():
    one, two = ("increment", None, 1, 1, 2), ("increment", None, 2, 3, 4)
    equal(says("counter", one, ("increment", None, 1, 1, 2)), ["same_number"], "two are told the same")
    equal(says("counter", one, two, ("read", None, 1, 5, 6)), ["went_back"], "less than before")
    equal(says("counter", one, two, ("read", None, 1, 3.5, 6)), [], "at once")
    equal(says("counter", one, ("read", None, 2, 3, 4)), ["too_many"], "more than was asked for")
    unsure, refused = ("increment", None, None, 1, 2, UNKNOWN), ("increment", None, "BUSY", 1, 2, REFUSED)
    equal(says("counter", one, unsure, ("read", None, 2, 3, 4)), [], "one of unknown outcome ran")
    equal(says("counter", one, refused, ("read", None, 2, 3, 4)), ["too_many"], "a refused one ran")


def test_queues():
    a, b = ("push", "a", 1, 1, 2), ("push", "b", 2, 3, 4)
    pop_a, pop_b, empty = ("pop", None, "a", 5, 6), ("pop", None, "b", 7, 8), ("pop", None, None, 9, 10)
    equal(says("queue", a, b, pop_a, pop_b, empty), [], "in order")
    equal(says("queue", a, pop_a, ("pop", None, "a", 7, 8)), ["handed_out_twice"], "an item twice")
    equal(says("queue", a, b, ("pop", None, "b", 5, 6), ("pop", None, "a", 7, 8)), ["overtaken"], "the later one first")
    equal(says("queue", a, b, ("pop", None, "b", 5, 6), ("pop", None, "a", 5.5, 8)), [], "both at once")
    equal(says("queue", a, b, pop_b, empty), ["lost"], "an item is gone")
    taker = ("pop", None, None, 5, 6, UNKNOWN)
    equal(says("queue", a, b, pop_b, empty, taker), [], "whoever was not answered has it")
    equal(says("queue", a, b, empty, taker), ["lost"], "one cannot have both")
    equal(says("queue", a, b, pop_b, ("pop", None, None, 8.5, 9, UNKNOWN)), ["lost"], "nor was one that came later")
    equal(says("queue", a, b, pop_a), [], "the second may still be there")
    equal(says("queue", a, ("pop", None, None, 3, 4), pop_a), ["empty_with_items"], "it was there all the time")
    equal(says("queue", a, ("pop", None, None, 1.5, 4), pop_a), [], "it came meanwhile")


def test_accounts():
    pay, half = ("pay", "x", 1, 1, 2), ("halve", "y", 2, 3, 4)
    both = ("journal", None, ["x:0:1:9", "y:1:0:4"], 9, 10)
    equal(says("accounts", pay, half, ("look", None, (2, [-5, 5]), 5, 6), both), [], "as it should be")
    equal(says("accounts", pay, half, ("look", None, (2, [-9, 5]), 5, 6), both), ["torn"], "half of a transfer")
    equal(says("accounts", pay, half, ("look", None, (1, [-9, 9]), 5, 6), both), ["went_back"], "one that is over is missing")
    equal(says("accounts", pay, half, ("look", None, (1, [-9, 9]), 3.5, 6), both), [], "it was not over")
    equal(says("accounts", pay, half, ("journal", None, ["x:0:1:9"], 9, 10)), ["lost"], "a transfer is gone")
    unsure = ("halve", "y", None, 3, 4, UNKNOWN)
    equal(says("accounts", pay, unsure, ("journal", None, ["x:0:1:9"], 9, 10)), [], "of unknown outcome")
    equal(says("accounts", pay, ("journal", None, ["x:0:1:9", "x:0:1:9"], 9, 10)), ["ran_twice"], "a transfer ran twice")
    wrong = ("journal", None, ["x:0:1:9", "y:1:0:5"], 9, 10)
    equal(says("accounts", pay, half, wrong), ["torn"], "a script found something else")


def test_streams():
    a, b = ("add", "a", "1-1", 1, 2), ("add", "b", "2-1", 3, 4)
    entries = ("entries", None, {"1-1": "a", "2-1": "b"}, 20, 21)
    take = ("take", None, {"1-1": "a", "2-1": "b"}, 5, 6)
    ack_a, ack_b = ("acknowledge", "1-1", 1, 7, 8), ("acknowledge", "2-1", 1, 7, 8)
    over = ("pending", None, {}, 30, 31)
    equal(says("stream", a, b, take, ack_a, ack_b, entries, over), [], "as it should be")
    equal(says("stream", a, b, ("entries", None, {"2-1": "b"}, 20, 21)), ["lost"], "an entry is gone")
    equal(says("stream", a, ("add", "b", None, 3, 4, UNKNOWN), ("entries", None, {"1-1": "a"}, 20, 21)), [], "of unknown outcome")
    equal(says("stream", a, b, ("entries", None, {"2-1": "b", "1-1": "a"}, 20, 21)), ["went_back"], "in another order")
    equal(says("stream", a, ("entries", None, {"1-1": "a", "2-1": "a"}, 20, 21)), ["ran_twice"], "an entry twice")
    equal(says("stream", a, b, take, ("take", None, {"2-1": "b"}, 5, 6), entries), ["handed_out_twice"], "a job for two")
    claim = {"1-1": "a"}
    late = ["handed_out_after_acknowledgement"]
    equal(says("stream", a, b, take, ack_a, ("claim", None, claim, 9, 10), entries), late, "a job that was done")
    equal(says("stream", a, b, take, ack_a, ("claim", None, claim, 7.5, 10), entries), [], "at once")
    equal(says("stream", a, b, take, ack_a, ack_a, entries), ["acknowledged_twice"], "the first one was forgotten")
    equal(says("stream", a, b, take, ("acknowledge", "1-1", 0, 7, 8), entries), ["forgotten"], "it was not pending")
    unsure = ("acknowledge", "1-1", None, 6.5, 7, UNKNOWN)
    equal(says("stream", a, b, take, unsure, ("acknowledge", "1-1", 0, 7, 8), entries), [], "the first try had worked")
    equal(says("stream", a, b, take, ack_a, entries, over), ["lost_job"], "nobody has it")
    equal(says("stream", a, b, take, ack_a, entries, ("pending", None, {"2-1": "b"}, 30, 31)), [], "it is pending")


# -- whatever happens in some order is explained


def register(rng, state, value, _handed):
    what = rng.choice(("get", "set", "swap"))
    old = state.get("value")
    if what != "get":
        state["value"] = value
    return what, value if what != "get" else None, "OK" if what == "set" else old


def counter(rng, state, _value, _handed):
    what = rng.choice(("increment", "read"))
    state["value"] = state.get("value", 0) + (what == "increment")
    return what, None, state["value"]


def queue(rng, state, value, _handed):
    items = state.setdefault("items", [])
    if rng.random() < 0.5:
        items.append(value)
        return "push", value, len(items)
    return "pop", None, items.pop(0) if items else None


def accounts(rng, state, value, _handed):
    balances, journal = state.setdefault("balances", [0, 0, 0]), state.setdefault("journal", [])
    what, (source, target) = rng.choice(("look", "pay", "halve")), rng.sample(range(3), 2)
    if what == "look":
        return what, None, (len(journal), list(balances))
    amount = rng.randint(1, 99) if what == "pay" else balances[source] // 2
    balances[source] -= amount
    balances[target] += amount
    journal.append(f"{value}:{source}:{target}:{amount}")
    return what, value, len(journal)


def stream(rng, state, value, handed):
    entries, pending = state.setdefault("entries", {}), state.setdefault("pending", {})
    what = rng.choice(("add", "take", "claim", "acknowledge"))
    if what == "take":
        found = dict(list(entries.items())[state.get("taken", 0):][:2])
        state["taken"] = state.get("taken", 0) + len(found)
        pending |= found
        return what, None, found
    if what == "claim":
        return what, None, dict(list(pending.items())[:2])
    if what == "acknowledge" and handed:
        name = rng.choice(handed)
        return what, name, int(pending.pop(name, None) is not None)
    entries[f"{len(entries)}-1"] = value
    return "add", value, f"{len(entries) - 1}-1"


def true_history(model, rng):
    """Six clients; each operation happens at one moment, and what its client is told may get lost."""
    moments = []
    for client in range(6):
        at = 0
        for number in range(30):
            sent = at + rng.random()
            happens, at = sent + rng.random(), sent + 1 + rng.random()
            outcome = rng.choices((DONE, UNKNOWN, REFUSED), (17, 2, 1))[0]
            if outcome == UNKNOWN:
                happens = rng.choice((happens, sent + 9 * rng.random(), 1000))
            moments.append((happens if outcome != REFUSED else 1000, sent, at, outcome, f"{client}-{number}"))
    state, made = {}, []
    for happens, sent, replied, outcome, value in sorted(moments):
        told = [o for o in made if o.kind in ("take", "claim") and o.outcome == DONE and o.replied < sent]
        handed = [name for o in told for name in o.result]
        what, value, result = model(rng, state if happens < 1000 else copy.deepcopy(state), value, handed)
        made.append(Operation(what, value, result, outcome, sent, replied, 0, "a"))
    last = {what: state[what] for what in ("journal", "entries") if what in state}
    if "entries" in state:
        last["take"] = dict(list(state["entries"].items())[state.get("taken", 0):])
        last["pending"] = state["pending"] | last["take"]
    return made + [Operation(what, None, result, DONE, 900, 901, 0, "a") for what, result in last.items()]


def test_true_histories():
    for number in range(80):
        for model in (register, counter, queue, accounts, stream):
            history = true_history(model, random.Random(number))
            equal(list(JUDGES[model.__name__](history)), [], f"history {number} of a {model.__name__}")


if __name__ == "__main__":
    main()
