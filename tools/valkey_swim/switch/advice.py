"""The result of a run of `switch`."""
import enum
from typing import NamedTuple


class Outcome(enum.IntEnum):
    """The values are the exit codes."""

    DONE = 0
    NEXT_STEP = 1
    OBSTACLE = 2
    NO_ANSWER = 3


class Advice(NamedTuple):
    outcome: Outcome
    text: str


def next_step(text: str) -> Advice:
    return Advice(Outcome.NEXT_STEP, f"Next: {text}")
