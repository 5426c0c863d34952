#!/usr/bin/python3
"""Some of the bad nights of nights.py: what SWIM.STATUS and the logs advise is done word by word, and helps."""
import pytest

from harness import check, main
from nights import play, table

pytestmark = pytest.mark.namespaces

SOME = "wrong secret", "no UDP", "a forgotten node that returns"


def test_advice_helps():
    rows = play(SOME)
    check(all(row[-1] == "worked" for row in rows), table(rows))


if __name__ == "__main__":
    main()
