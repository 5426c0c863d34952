"""A native cluster and one of the module, of one version and shape, and one sequence that is played to both at once.

After each line both have the time to answer: the native one says how much there is to come.
"""
import os
import re
import time
from itertools import zip_longest

from alike import UNORDERED, alike, command_of, inner, same_key
from expect import LIMIT_FACTOR
from lines import quoted
from replies import NOTHING, RAW, is_keyspace_event, is_message, shown
from side import USER, Ended, Side

LISTENERS = ("e0", "e1")  # of keyspace events
BRIEF = {"0.03", "30"}  # timeouts that are waited for


SERVER = "the server"


class Difference:
    """At which line of the sequence, where it was seen, and what was said there to which words."""

    def __init__(self, number, where, words, native, module, grave=False):
        self.number, self.where, self.words = number, where, words
        self.native, self.module = native, module
        self.grave = grave  # the module's server has ended

    @property
    def kind(self):
        """What differences of one cause mostly have in common: texts without names and numbers, and a reply's command."""
        texts = [
            re.sub(r"\B'.*?'|\d+|<\w+>", "", text)[: 60 if text[:1] in "-(" else 12] for text in (self.native, self.module)
        ]
        if self.where == SERVER:
            return SERVER, self.native[:3], self.module[:3]
        signs = self.native[:1] + self.module[:1]
        return (*texts, "" if signs == "--" or ">" in signs else command_of(inner(self.words)))

    def __str__(self):
        """What long replies have in common is left out."""
        same = max(0, len(os.path.commonprefix([self.native, self.module])) - 60)
        texts = [f"...{text[same:]}" if same > 100 else text for text in (self.native, self.module)]
        words = " ".join(map(quoted, self.words))
        return "  {}: {}\n  native: {}\n  module: {}".format(self.where, words, *[text[:600] for text in texts])


class Pair:
    def __init__(self, version, modules=(), config=None):
        self.version = version
        self.native, self.module = self.sides = [Side(native, version, modules, config) for native in (True, False)]

    def end(self):
        for side in self.sides:
            side.end()

    def play(self, lines, verdict, patience=0.4):
        """The first difference that counts, or None. `verdict` says of each: "on", it does not, and both go on alike; "end",
        it does not, and nothing behind it can be compared; or None, it counts."""
        self.at = 0
        try:
            for side in self.sides:
                side.clean()
            found = self.compare(lines, verdict, patience * LIMIT_FACTOR)
            self.both(Side.close)  # a server may end of this, too
            return found
        except Ended as ended:
            self.both(Side.hang_up)  # what was asked and not read must not answer something else
            ends = [ended if side is ended.side else side.ended() for side in self.sides]
            for end in filter(None, ends):
                end.side.end()
                end.side.begin()
            native, module = (f"({end})" if end else "(goes on)" for end in ends)
            # What ends both servers at the same place is a fault of the server.
            grave = bool(ends[1] and ends[1].dead)
            alike = grave and native == module
            return None if alike else Difference(self.at, SERVER, lines[self.at].words, native, module, grave)

    def compare(self, lines, verdict, patience):
        for name in LISTENERS:
            for side in self.sides:
                side.wire(name).send(["AUTH", *USER])
                side.wire(name).send(["PSUBSCRIBE", "__key*__:*"])
        talks = {}
        for self.at, line in enumerate(lines):
            if line.node == 2:
                self.both(Side.level)
            views = [side.view() for side in self.sides] if is_step(line) else []
            for side in self.sides:
                side.send(line)
            talks.setdefault(line.connection, Talk()).says(line.words)
            if is_data(line) and is_data(*lines[self.at + 1:self.at + 2]):
                continue
            self.settle(line, patience)
            for side, view in zip(self.sides, views):
                side.changed = True
                if side.wires[line.connection].items == ["+OK"] and {"FAILOVER", "MIGRATESLOTS", "NODE"} & {*line.words}:
                    side.wait_for_another(view)
            for name in sorted(self.native.wires, key=lambda name: name != line.connection):  # who asked comes first
                for words, one, two in talks.setdefault(name, Talk()).heard(
                    name, self.sides, command_of(line.words) in UNORDERED
                ):
                    if one == two:
                        continue
                    found = Difference(self.at, name, words or line.words, one, two)
                    decided = verdict(lines[: self.at + 1], found)
                    if decided != "on":
                        return None if decided else found
        return self.compare_keys(lines)

    def both(self, ask):
        for side in self.sides:
            ask(side)

    def compare_keys(self, lines):
        for node in (0, 1):
            native, module = (side.keys(node) for side in self.sides)
            for key in sorted(native.keys() | module.keys()):
                one, two = native.get(key), module.get(key)
                if not same_key(one, two):
                    return Difference(self.at, f"key {key} of n{node} at the end", lines[-1].words, f"{one}", f"{two}")
        return None

    def settle(self, line, patience):
        """Until the module's cluster has said as much as the native one, and both have had their turns."""
        began = time.monotonic()
        brief = not BRIEF.isdisjoint(line.words)
        while True:
            self.take_turns(line.node)
            if not self.native.wires[line.connection].items:
                self.take_turns(line.node)  # now all has come that the first turn of the event loop wrote
            took = time.monotonic() - began
            level = all(len(wire.items) == len(self.module.wires[name].items) for name, wire in self.native.wires.items())
            answered = not brief or took > 0.2 or self.native.wires[line.connection].items
            if level and answered or took > patience:
                return
            if took > 0.005:
                time.sleep(0.001)

    def take_turns(self, node):
        """Both servers have read what was sent before, and what they answered has been taken in."""
        self.both(lambda side: side.ping(node))
        self.both(lambda side: side.pong(node))
        for side in self.sides:
            for wire in side.wires.values():
                wire.receive()


def is_data(*lines):
    """What x0 and x1 say at the beginning is not waited for one by one."""
    return bool(lines) and lines[0].connection[0] == "x"


def is_step(line):
    """A line that may change the shape of the cluster (sequences.py)."""
    return line.connection[0] == "s"


def understood(text):
    """The words of a line that was sent as it is; none: it has no answer."""
    if text.startswith("*"):
        return re.findall(r"\$\d+\r\n([^\r]*)", text) or ([] if text in ("*0\r\n", "*-1\r\n") else [RAW])
    return text.split()


class Talk:
    """What one connection has asked and not yet read: a reply can only be judged by what it answers."""

    def __init__(self):
        self.asked, self.queued, self.muted, self.monitors = [], [], False, False

    def says(self, words):
        if words[0] == RAW:
            words = understood(words[1])
        command = command_of(words)
        if words and not (command == "monitor" and self.monitors):  # the second one has no answer
            self.asked.append(words)
        self.monitors = command == "monitor" or self.monitors and command != "reset"
        self.muted = self.muted or command_of(words) == "client reply"

    def heard(self, name, sides, unordered):
        """(words, native reply, module's reply) of all that has come, without what may differ by itself."""
        taken = [side.wires[name].taken() for side in sides]
        if any(side.changed for side in sides):  # by which events a node deletes and receives a slot's keys is its own matter
            taken = [[item for item in items if not is_keyspace_event(item)] for items in taken]
        if name in LISTENERS and unordered:
            taken = [sorted(items, key=str) for items in taken]
        for pair in zip_longest(*taken, fillvalue=NOTHING):
            words = self.asked.pop(0) if self.asked and not is_message(pair[0]) else []
            yield from self.judged(words, pair, sides)
        if self.muted:  # what has no answer by now will have none
            self.asked = []
        self.asked = [words for words in self.asked if "subscribe" not in command_of(words)]  # messages answer these

    def judged(self, words, pair, sides):
        queued = []
        if pair[0] == "+QUEUED":
            self.queued.append(words)
        elif command_of(words) in ("exec", "discard", "reset"):
            queued, self.queued = self.queued, []
        if queued and all(isinstance(reply, tuple) and len(reply) == len(queued) + 1 for reply in pair):
            for number, inner_words in enumerate(queued, 1):
                yield from self.judged(inner_words, [reply[number] for reply in pair], sides)
        else:
            yield words, *[shown(alike(reply, words, side.names)) for reply, side in zip(pair, sides)]
