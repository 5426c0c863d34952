"""The full-screen view of `top`."""
from __future__ import annotations

import contextlib
import io
import os
import select
import shutil
import sys
import termios
import time
import tty
from typing import Iterator, NamedTuple

from ..connection import Access, Connection
from ..errors import ErrorReply
from .query import NobodyAnswers, Verdict, best_informed_first, first_answer, text_status

COLOURS = {Verdict.OK: "32;1", Verdict.AT_RISK: "33;1", Verdict.DOWN: "31;1", Verdict.NO_ANSWER: "31;1"}
QUIT_KEYS = (b"q", b"Q", b"\x04")


class View(NamedTuple):
    verdict: Verdict
    lines: list[str]
    events: list[str]
    addresses: list[str]


def read_view(connection: Connection) -> View:
    try:
        nodes = connection.ask("CLUSTER", "NODES")
    except ErrorReply as error:
        if "cluster support disabled" not in str(error):
            raise
        nodes = connection.ask("SWIM.CLUSTER", "NODES")  # The server belongs to one data set.
    addresses = [line.split()[1].partition("@")[0] for line in nodes.splitlines()]
    verdict, lines = text_status(connection)
    return View(verdict, lines, connection.ask("CLUSTER", "EVENTS", "10"), addresses)


def draw(view: View, footer: str) -> None:
    """Shows as much of the status as fits above the events."""
    width, height = shutil.get_terminal_size()
    events = view.events[-max(3, height // 5):]
    room = height - len(events) - 3
    shown = view.lines
    if len(shown) > room:
        shown = [*shown[:room - 1], f"... {len(shown) - room + 1} more lines: valkey-swim status"]
    shown = [line[:width] for line in (*shown, *[""] * (room - len(shown)), "last events", *events, footer)]
    shown[0] = f"\033[{COLOURS[view.verdict]}m{shown[0]}\033[0m"
    sys.stdout.write("\033[H" + "\033[K\r\n".join(shown) + "\033[K\033[J")
    sys.stdout.flush()


@contextlib.contextmanager
def full_screen(terminal: int) -> Iterator[io.StringIO]:
    """Yields the warnings so far. They are printed at the end, because the next frame would overwrite them."""
    settings = termios.tcgetattr(terminal)
    warnings = io.StringIO()
    sys.stdout.write("\033[?1049h\033[?25l")
    try:
        tty.setcbreak(terminal)
        with contextlib.redirect_stderr(warnings):
            yield warnings
    finally:
        termios.tcsetattr(terminal, termios.TCSADRAIN, settings)
        sys.stdout.write("\033[?25h\033[?1049l")
        sys.stdout.flush()
        sys.stderr.write(warnings.getvalue())


def watch(addresses: list[str], access: Access, interval_s: float) -> Verdict:
    """Runs until the user quits. When the server that it asks is gone, it asks the others that this server knew."""
    view = View(Verdict.NO_ANSWER, ["no answer yet"], [], [])
    terminal = sys.stdin.fileno()
    with full_screen(terminal) as warnings, contextlib.suppress(KeyboardInterrupt):
        known = best_informed_first(addresses, access)
        while True:
            try:
                address, view = first_answer(known, access, read_view)
                known = [address, *(other for other in addresses + view.addresses if other != address)]
                source = f"as {address} sees it"
            except NobodyAnswers as problems:
                view = view._replace(verdict=Verdict.NO_ANSWER)
                source = f"NOBODY ANSWERS, this is old: {str(problems).splitlines()[0]}"
            keys = "q: quit and read the warnings" if warnings.getvalue() else "q: quit"
            draw(view, f"{time.strftime('%H:%M:%S')}  {source}  ({keys})")
            if select.select([terminal], [], [], interval_s)[0] and os.read(terminal, 1) in QUIT_KEYS:
                break
    return view.verdict
