"""Which sources can be compiled as one: prints a group's number for each of its arguments, as a list of CMake.

Most of a file's time goes into the headers that its neighbours include, too. Two files stay apart if one so much as mentions a
name that the other keeps to itself, so neither can come to mean the other's.
"""
import pathlib
import re
import sys

FILES_MAX = 12


class Source:
    def __init__(self, path):
        text = pathlib.Path(path).read_text()
        code = re.sub(r'"(?:\\.|[^"\\\n])*"|//.*', "", text)
        self.alone = "base/next_minor.hpp" in text or "\n#define" in code
        self.opened = set(re.findall(r"^using (namespace .*|core::.*);", code, re.M))
        self.mentioned = set(re.findall(r"(?<![\w.])(?<!->)\w+", code))
        private = re.findall(r"^namespace \{$(.*?)^\} +$", code, re.M | re.S)
        private += re.findall(r"^(?:using(?! namespace)|static|constexpr|const) .*", code, re.M)
        self.own = set(re.findall(r"^(?!using namespace|template)(?=\S).*?(\w+)(?:[(\[{;]| [={]| : )", "\n".join(private), re.M))

    def goes_with(self, other):
        return self.opened == other.opened and not (
            self.alone or other.alone or self.own & other.mentioned or other.own & self.mentioned
        )


def numbers(paths):
    groups = [[] for _ in paths]
    for source in map(Source, paths):
        number = next(n for n, group in enumerate(groups) if len(group) < FILES_MAX and all(map(source.goes_with, group)))
        groups[number].append(source)
        yield number


if __name__ == "__main__":
    print(*numbers(sys.argv[1:]), sep=";", end="")
