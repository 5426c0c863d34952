"""Builds and runs the tests. The last line counts test cases: "N passed, N failed, N skipped".

Without arguments, it runs the default tier. Name parts to run only those. Other options go to ctest, for example:
  -R REGEX   runs the test programs and scripts whose names match, whatever their tier
  -L LABEL   runs the tests of the CI tier that have this label, such as model or server_8.0
  -N         lists the tests instead of running them
-R and -L do not add runs under a sanitizer; use --asan or --tsan for those. They install Valkey 9.0 only with --release.
"""
import argparse
import dataclasses
import json
import pathlib
import random
import re
import shutil
import subprocess
import typing

from parts import PARTS, TIERS, Part

ADDED_BY_OPTION = ("asan", "tsan", "tidy", "fuzz")
RERUN = pathlib.Path("build/rerun.json")  # what failed in the last run, and how to repeat it
BY_NAME, BY_LABEL = {"-R", "--tests-regex"}, {"-L", "--label-regex"}


@dataclasses.dataclass
class Request:
    tier: str
    parts: list[Part]
    ctest_options: list[str]
    setup: str | None  # the level for tools/setup
    reach: str  # the highest tier whose tests can be selected
    seed: int  # for the tests that draw fresh seeds
    repeats_some: bool = False  # It is a rerun with further arguments, which may leave out some of the failed tests.

    def server_tier(self, part: Part) -> str:
        """The tier whose server tests this part runs."""
        return max(self.reach, part.tier or "default", key=TIERS.index)

    def only_lists(self) -> bool:
        return any(option.startswith(("-N", "--show-only", "--print-labels")) for option in self.ctest_options)


def reach(tier: str, ctest_options: list[str]) -> str:
    """Whoever asks for particular tests gets them, even if they belong to a higher tier."""
    if BY_NAME & set(ctest_options):
        return "release"
    return "ci" if tier == "default" and BY_LABEL & set(ctest_options) else tier


def parts_of(tier: str) -> list[Part]:
    return [part for part in PARTS if part.tier in TIERS[:TIERS.index(tier) + 1]]


def separate(words: list[str]) -> tuple[list[str], list[str]]:
    """Returns the options of ctest with their values, and all other words. ctest itself ignores what it does not know."""
    usage = subprocess.run(["ctest", "--help"], capture_output=True, text=True).stdout if shutil.which("ctest") else ""
    takes_value = dict(re.findall(r"(?:^  |, ?)(--?[A-Za-z][\w-]*)( [^ =])?", usage, re.M))
    options: list[str] = []
    others = []
    remaining = iter(words)
    for word in remaining:
        name, _, value = re.sub(r"^-j(?=\d)", "-j=", word).partition("=")
        if takes_value.get(name):
            options += [name, value or next(remaining, "")]
        elif name in takes_value or (not usage and (options or word.startswith("-"))):  # ctest may not be installed yet.
            options.append(word)
        else:
            others.append(word)
    return options, others


def rerun_arguments(request: Request, failed: list[str]) -> list[str]:
    """Repeats the entries that failed, in the same tier. If a part failed as a whole, it repeats the whole request."""
    tier = [] if request.tier == "default" else [f"--{request.tier}"]
    parts, entries = zip(*sorted({tuple(re.split(": |::", name)[:2]) for name in failed}))
    if {"the build", "ctest"} & set(entries):
        return [*tier, *(part.name for part in request.parts), *request.ctest_options]
    return [*tier, *parts, "-R", f"^({'|'.join(entries)})$"]


def make_parser() -> argparse.ArgumentParser:
    table = "\n".join(f"  {part.name:14}{part.tier or 'none':9}{part.description}" for part in PARTS)
    parser = argparse.ArgumentParser(
        "tools/test", "tools/test [options] [PART...] [options of ctest]", __doc__, f"parts, and their lowest tier:\n{table}",
        formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False,
    )
    parser.add_argument("--ci", action="store_true", help="run the CI tier; CI=true does the same")
    parser.add_argument("--release", action="store_true", help="run the release tier, which takes hours")
    parser.add_argument("--quick", action="store_true", help="leave out the server tests and the mutations")
    for name in ADDED_BY_OPTION:
        parser.add_argument(f"--{name}", dest="added", action="append_const", const=name, default=[], help=f"run {name} as well")
    parser.add_argument("--no-setup", action="store_true", help="do not look for missing packages and servers")
    parser.add_argument("--rerun-failed", action="store_true", help="run the programs and scripts that failed last time")
    return parser


def parse(arguments: list[str], in_ci: bool = False) -> Request:
    parser = make_parser()
    options, rest = parser.parse_known_args(arguments)
    last: dict[str, typing.Any] = {}
    if options.rerun_failed:
        if not RERUN.exists():
            parser.error("no test failed in the last run")
        last = json.loads(RERUN.read_text())
        options, rest = parser.parse_known_args([*arguments, *last["arguments"]])
    ctest_options, names = separate(rest)
    for name in set(names) - {part.name for part in PARTS}:
        parser.error(f"unknown option or part '{name}'; the parts are: {', '.join(part.name for part in PARTS)}")

    tier = "release" if options.release else "ci" if options.ci or in_ci else "default"
    reached = last.get("reach", reach(tier, ctest_options))
    requested = names + options.added
    if not names:
        names = [part.name for part in parts_of(tier)]
        names += [part.name for part in parts_of(reached) if part.preset in ("release", "mutation")]
    parts = [part for part in PARTS if part.name in names + options.added]
    if options.quick:
        parts = [part for part in parts if not part.servers and part.name != "mutations"]
    if not parts:
        parser.error("--quick leaves out all the parts that were named")
    # A pattern can select any test, but only an explicit request installs what the release tier needs.
    levels = [tier, min(reached, "ci", key=TIERS.index)]
    levels += [part.setup or part.tier or "ci" for part in parts if part.name in requested]
    needed = max(levels, key=TIERS.index)
    setup = None if options.no_setup else needed.replace("default", "test")
    repeats_some = bool(last and set(arguments) - {"--rerun-failed", "--no-setup"})
    return Request(tier, parts, ctest_options, setup, reached, last.get("seed", random.randrange(10**4, 10**9)), repeats_some)
