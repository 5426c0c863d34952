"""Divides source files into unity groups. Prints a group number for each argument, as a CMake list.

Most of a file's compile time goes into headers that its neighbours include too, so a few full groups build fastest. Two files
are kept apart if one mentions a name that is private to the other, so that grouping cannot change what a name refers to.
"""
import itertools
import math
import pathlib
import re
import sys
from typing import Optional

FILES_MAX = 24


class Source:
    def __init__(self, path: str) -> None:
        text = pathlib.Path(path).read_text(encoding="utf-8")
        code = re.sub(r'"(?:\\.|[^"\\\n])*"|//.*', "", text)
        # Macros would leak into other files, and the module of the next minor version replaces whole object files.
        self.alone = "base/next_minor.hpp" in text or "\n#define" in code
        # The tests of a layer open that layer's namespaces, and may share them.
        self.namespaces = set() if "<catch2/" in text else set(re.findall(r"^using namespace (.*);", code, re.M))
        self.mentioned = set(re.findall(r"(?<![\w.])(?<!->)(?<!\w::)\w+", code))
        private = re.findall(r"^namespace \{$(.*?)^\} +$", code, re.M | re.S)
        private += re.findall(r"^(?:using(?! namespace)|static|constexpr|const) .*", code, re.M)
        declaration = r"^(?!using namespace|template|TEST_CASE|static_assert)(?=\S).*?(\w+)(?:[(\[{;]| [={]| : )"
        self.private = set(re.findall(declaration, "\n".join(private), re.M))
        self.imported = set(re.findall(r"^using ([\w:]+)::(\w+);", code, re.M))

    def conflicts_with(self, other: "Source") -> bool:
        shared = (self.private & other.mentioned) | (other.private & self.mentioned)
        shared -= {name for _, name in self.imported & other.imported}
        return self.alone or other.alone or self.namespaces != other.namespaces or bool(shared)


def assign(conflicts: list[set[int]], count: int) -> Optional[dict[int, int]]:
    """Fills `count` groups evenly, always placing the file with the fewest choices next. Returns None if they are too few."""
    groups: list[set[int]] = [set() for _ in range(count)]
    assigned: dict[int, int] = {}

    def choices(file: int) -> list[int]:
        return [number for number, group in enumerate(groups) if len(group) < FILES_MAX and not group & conflicts[file]]

    while remaining := [file for file in range(len(conflicts)) if file not in assigned]:
        file = min(remaining, key=lambda file: (len(choices(file)), -len(conflicts[file])))
        if not choices(file):
            return None
        assigned[file] = min(choices(file), key=lambda number: len(groups[number]))
        groups[assigned[file]].add(file)
    return assigned


def numbers(paths: list[str]) -> list[int]:
    sources = [Source(path) for path in paths]
    conflicts = [{n for n, other in enumerate(sources) if other is not one and one.conflicts_with(other)} for one in sources]
    attempts = (assign(conflicts, count) for count in itertools.count(math.ceil(len(paths) / FILES_MAX)))
    assigned = next(attempt for attempt in attempts if attempt is not None)
    return [assigned[file] for file in range(len(paths))]


if __name__ == "__main__":
    print(*numbers(sys.argv[1:]), sep=";", end="")
