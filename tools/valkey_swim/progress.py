"""Tells the operator how far a long command is."""
from __future__ import annotations

import sys
import time

INTERVAL_S = 2


def size_text(size: float) -> str:
    return f"{size / 2**30:.1f} GiB" if size >= 2**30 else f"{size / 2**20:.1f} MiB"


class Progress:
    def __init__(self) -> None:
        self._next = time.monotonic() + INTERVAL_S

    def say(self, text: str) -> None:
        print(text, file=sys.stderr, flush=True)
        self._next = time.monotonic() + INTERVAL_S

    def update(self, text: str) -> None:
        """It may be called often, and prints only every few seconds."""
        if time.monotonic() >= self._next:
            self.say(text)
