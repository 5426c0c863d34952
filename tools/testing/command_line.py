"""Builds and runs the tests. The last line counts test cases: "N passed, N failed, N skipped".

Without arguments, it runs the default tier. Name parts to run only those. Other options go to ctest: -R REGEX selects test
programs and scripts by name from all tiers, -L LABEL selects them by label from the CI tier, and -N lists them.
"""
import argparse
import dataclasses
import itertools
import re
import shutil
import subprocess

from parts import PARTS, TIERS, Part

ADDED_BY_OPTION = ("asan", "tsan", "tidy", "fuzz")
BY_NAME, BY_LABEL = {"-R", "--tests-regex"}, {"-L", "--label-regex"}


@dataclasses.dataclass
class Request:
    tier: str
    parts: list[Part]
    ctest_options: list[str]
    setup: str | None  # the level for tools/setup

    def server_tier(self, part: Part) -> str:
        """The tier whose server tests this part runs."""
        return max(reach(self.tier, self.ctest_options), part.tier or "default", key=TIERS.index)

    def only_lists(self) -> bool:
        return any(option.startswith(("-N", "--show-only", "--print-labels")) for option in self.ctest_options)


def reach(tier: str, ctest_options: list[str]) -> str:
    """Whoever asks for particular tests gets them, even if they belong to a higher tier."""
    if BY_NAME & set(ctest_options):
        return "release"
    return "ci" if tier == "default" and BY_LABEL & set(ctest_options) else tier


def parts_of(tier: str) -> list[Part]:
    return [part for part in PARTS if part.tier in TIERS[:TIERS.index(tier) + 1]]


def unknown_to_ctest(options: list[str]) -> list[str]:
    """ctest itself ignores the options that it does not know."""
    if not options or not shutil.which("ctest"):
        return []
    usage = subprocess.run(["ctest", "--help"], capture_output=True, text=True).stdout
    known = re.findall(r"(?<=[ ,])--?[A-Za-z][\w-]*", usage)
    return [option for option in options if option.startswith("-") and re.sub(r"=.*|\d+$", "", option) not in known]


def make_parser() -> argparse.ArgumentParser:
    table = "\n".join(f"  {part.name:14}{part.tier or '':9}{part.description}" for part in PARTS)
    parser = argparse.ArgumentParser(
        "tools/test", "tools/test [options] [PART...] [options of ctest]", __doc__, f"parts, and their lowest tier:\n{table}",
        formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False,
    )
    parser.add_argument("--ci", action="store_true", help="run the CI tier, where undeclared skips fail; CI=true does the same")
    parser.add_argument("--release", action="store_true", help="run the release tier, which takes hours")
    parser.add_argument("--quick", action="store_true", help="leave out the server tests and the mutations")
    for name in ADDED_BY_OPTION:
        parser.add_argument(f"--{name}", dest="added", action="append_const", const=name, default=[], help=f"add the part {name}")
    parser.add_argument("--no-setup", action="store_true", help="do not look for missing packages and servers")
    return parser


def parse(arguments: list[str], in_ci: bool = False) -> Request:
    parser = make_parser()
    options, rest = parser.parse_known_args(arguments)
    names = list(itertools.takewhile(lambda word: not word.startswith("-"), rest))
    ctest_options = rest[len(names):]
    if unknown := [name for name in names if all(part.name != name for part in PARTS)]:
        parser.error(f"unknown part '{unknown[0]}'; the parts are: {', '.join(part.name for part in PARTS)}")
    if unknown := unknown_to_ctest(ctest_options):
        parser.error(f"unknown option {unknown[0]}")

    tier = "release" if options.release else "ci" if options.ci or in_ci else "default"
    if not names:
        names = [part.name for part in parts_of(tier)]
        if reach(tier, ctest_options) != tier:
            names += [part.name for part in parts_of("ci") if part.preset == "release"]
    parts = [part for part in PARTS if part.name in names + options.added]
    if options.quick:
        parts = [part for part in parts if not part.servers and part.name != "mutations"]
    needed = max([reach(tier, ctest_options), *(part.tier or "ci" for part in parts)], key=TIERS.index)
    return Request(tier, parts, ctest_options, None if options.no_setup else needed.replace("default", "test"))
