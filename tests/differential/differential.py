#!/usr/bin/python3
"""What works natively works here: random sequences of commands against a native cluster and one of the module.

usage: differential.py [--server 8.0|8.1|9.0|9.1] [--seed N | --seeds A-B | --from N] [--minutes M]
       differential.py [--server 8.0|8.1|9.0|9.1] --play FILE
       differential.py --suite [--minutes M]
  --other  with another module beside, which lets clients wait
  --fallback  with swim.server-transactions no
  --suite  on every server kept.txt and the first 100 seeds, which all have to be without a difference; then new seeds that
           follow from the commit, of which only the end of the module's server fails

A difference that comes again is shortened until each line is needed, and printed as --play reads it. It belongs into the
module or into expected.tsv. Compared are replies, messages, events, closed connections, all keys at the end, and once the
memory of a client.
"""
import argparse
import itertools
import os
import pathlib
import re
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))

from arguments import catalogue  # noqa: E402
from expect import MODULE, SERVERS, VERSION, say  # noqa: E402
from expected import Expected  # noqa: E402
from memory import too_much  # noqa: E402
from pair import SERVER, Pair  # noqa: E402
from sequences import Sequence, read  # noqa: E402
from shrink import shrunk  # noqa: E402


VERSIONS = os.environ.get("VSWIM_VERSIONS", "8.0 8.1 9.0 9.1").split()
GROUND = 100  # seeds that are always gone over


class Comparison:
    def __init__(self, version, other=False, fallback=False):
        self.version = version
        self.kind = f"{version} fallback" if fallback else version  # for the first column of expected.tsv
        late = [] if version < "9" else ["late"]  # an older server ends when a module has the client of a write wait
        modules = [" ".join([str(MODULE.parent / "other_module.so"), "doc", *late])] if other else []
        self.pair = Pair(version, modules, {"swim.server-transactions": "no"} if fallback else {})
        self.expected = Expected()
        native, module = (side.cluster[0] for side in self.pair.sides)
        self.documentation = catalogue(native)
        known = {name for name, *_ in native.call("COMMAND")}
        self.inner_names = sorted(name for name, *_ in module.call("COMMAND") if name not in known)
        self.played = self.reported = self.grave = 0
        self.known = set()  # kinds of differences that have been reported

    def lines(self, seed):
        return Sequence(seed, self.version, self.documentation, self.inner_names).lines

    def verdict(self, lines, found, wanted):
        """What was reported once is passed over, to get at what is behind it."""
        if found.kind in self.known and found.kind != wanted:
            return "on" if found.native[:1] == found.module[:1] == "-" else "end"
        return self.expected.verdict(self.kind, lines, found)

    def differs(self, lines, wanted=None, patience=0.2):
        """The first difference, if one of this kind is wanted."""
        for _ in range(5 if wanted and wanted[0] == SERVER else 1):  # what ends a server may do so some calls later
            self.played += 1
            found = self.pair.play(lines, lambda before, difference: self.verdict(before, difference, wanted), patience)
            if found and wanted in (None, found.kind):
                return found
        return None

    def seed(self, seed):
        lines = self.lines(seed)
        while (found := self.differs(lines)) and found.kind not in self.known:
            self.report(seed, lines[: found.number + 1], found)

    def report(self, seed, lines, found):
        """A difference counts if it comes again, also to who waits longer; the end of the module's server always does."""
        kind = found.kind
        again = self.differs(lines, kind) and self.differs(lines, kind, 3)
        if again:
            lines = shrunk(lines, lambda shorter: self.differs(shorter, kind))
            again = self.differs(lines, kind, 3)
        self.known.add(kind)
        if not again and found.grave:
            again = found
        if not again:
            say(f"seed {seed}: does not always differ: {kind}")
            return
        self.reported += 1
        self.grave += again.grave
        print(f"\n## server {self.version}, seed {seed}")
        for line in lines:
            print(f"    {line}")
        print(again, flush=True)


def kept():
    """{what they once showed: the lines} of kept.txt"""
    text = pathlib.Path(__file__).with_name("kept.txt").read_text()
    return {title: read(lines) for title, lines in re.findall(r"^## (.*)\n((?:.+\n)+)", text, re.M)}


def compare(version, seeds, minutes, pinned=(), other=False, fallback=False):
    """How many differences count. Behind pinned seeds, which are always played, new ones only fail for a grave one."""
    comparison = Comparison(version, other, fallback)
    for text in too_much(comparison.pair):
        print(f"\n## server {version}: {text}")
        comparison.reported += 1
    for title, lines in kept().items() if pinned else ():
        if found := comparison.differs(lines, patience=3):
            print(f"\n## server {version}: {title}\n{found}")
            comparison.reported += 1
    for seed in pinned:
        comparison.seed(seed)
    counted, comparison.grave = comparison.reported, 0
    end = time.monotonic() + 60 * minutes
    done = 0
    for seed in seeds:
        if time.monotonic() > end:
            break
        comparison.seed(seed)
        done += 1
    say(f"{version}: {done} sequences, {comparison.played} played, {comparison.reported} differences")
    comparison.pair.end()
    return counted + comparison.grave if pinned else comparison.reported


def suite(minutes):
    commit = subprocess.run(["git", "rev-parse", "HEAD"], cwd=pathlib.Path(__file__).parent, capture_output=True, text=True)
    first = int(commit.stdout[:7] or "1", 16)
    versions = [version for version in VERSIONS if (SERVERS / version).exists()]
    if not versions:
        sys.exit(77)
    found = 0
    for version in versions:
        say(f"{version}: kept.txt and seeds 1 to {GROUND}, then --from {first}")
        found += compare(version, itertools.count(first), minutes / len(versions) / 2, range(1, GROUND + 1), first % 2 == 1)
    return found


def seeds_of(text):
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", default=VERSION)
    parser.add_argument("--seed", "--seeds", dest="seeds", type=seeds_of, help="one, or A-B")
    parser.add_argument("--from", dest="first", type=int, default=1, help="this seed and those behind it")
    parser.add_argument("--minutes", type=float, default=None)
    parser.add_argument("--other", action="store_true", help="another module is loaded, too")
    parser.add_argument("--fallback", action="store_true", help="the module runs transactions")
    parser.add_argument("--play", type=pathlib.Path, help="a file with the lines of a sequence")
    parser.add_argument("--suite", action="store_true", help="all servers, pinned seeds first")
    options = parser.parse_args()
    if options.suite:
        sys.exit(bool(suite(options.minutes or 2)))
    if options.play:
        comparison = Comparison(options.server, options.other, options.fallback)
        found = comparison.differs(read(options.play.read_text()), patience=3)
        print(found or "no difference")
        sys.exit(bool(found))
    seeds = options.seeds or itertools.count(options.first)
    minutes = options.minutes or (1e9 if options.seeds else 2)
    sys.exit(bool(compare(options.server, seeds, minutes, other=options.other, fallback=options.fallback)))


if __name__ == "__main__":
    main()
