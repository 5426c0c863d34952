"""The differences that are meant: expected.tsv. Patterns are regular expressions. Those of the server, the line and an earlier
line of the connection match anywhere in it ("-" matches all); those of the two replies match all of them, and what the native
reply's has in groups may be named in the module's, \1 being the first. With swim.server-transactions no, the
server is its version followed by " fallback".

`then` says whether the two clients are in the same state after it ("on") or the comparison of the sequence ends ("end").
"""
import re

from arguments import table
from lines import Line


class Expected:
    def __init__(self):
        self.rows = []
        for server, line, earlier, native, module, then, _ in table("expected.tsv"):
            anywhere = [re.compile("" if p == "-" else p) for p in (server, line, earlier)]
            self.rows.append((*anywhere, re.compile(f"{native}\n{module}"), then))
        self.used = [0] * len(self.rows)

    def verdict(self, version, lines, found):
        """on, end, or None: nobody expects it."""
        connection = found.where if any(line.connection == found.where for line in lines) else lines[-1].connection
        of_sender = [line for line in lines[:-1] if line.connection == lines[-1].connection and "MONITOR" in line.words]
        before = [str(line) for line in lines[:-1] if line.connection == connection or "PAUSE" in line.words or line in of_sender]
        last = Line(lines[-1].connection, found.words)
        for number, (server, line, earlier, replies, then) in enumerate(self.rows):
            if (
                server.search(version)
                and line.search(str(last))
                and replies.fullmatch(f"{found.native}\n{found.module}")
                and any(earlier.search(text) for text in before or [""])
            ):
                self.used[number] += 1
                return then
        return None
