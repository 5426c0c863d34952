#!/usr/bin/python3
"""Random sequences of commands get the same replies from a native cluster and from the module (tests/differential)."""
import itertools
import sys

import pytest

from harness import ROOT, VERSION, equal, main
from rounds import SEED, option

sys.path.append(str(ROOT / "tests/differential"))

from differential import GROUND, compare  # noqa: E402

pytestmark = [
    pytest.mark.busy,
    pytest.mark.also_on("8"),
    pytest.mark.parametrize("kind", [{}, {"other": True}, {"fallback": True}], ids=["alone", "with_another_module", "fallback"]),
]

MINUTES = option("minutes", 1)


def test_fixed_seeds(kind):
    equal(compare(VERSION, seeds=(), minutes=0, pinned=range(1, GROUND + 1), **kind), 0, "differences")


@pytest.mark.release
def test_fresh_seeds_end_no_server(kind):
    equal(compare(VERSION, itertools.count(SEED), MINUTES, pinned=[1], **kind), 0, "differences")


if __name__ == "__main__":
    main()
