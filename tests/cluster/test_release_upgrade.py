#!/usr/bin/python3
"""A rolling upgrade from a real build of the previous release, and back, with failovers and slot migrations in between."""
import pytest

from harness import MODULE, ROOT, Skipped, main
from test_rolling_upgrade import PRESENT, upgrade_and_back

pytestmark = [pytest.mark.module_only("it needs two builds of the module"), pytest.mark.previous_release]

PREVIOUS = ROOT / "build/previous/libvalkey_swim_previous.so"


@pytest.mark.also_on("8.0")
def test_upgrade_from_the_previous_release_and_back():
    if not PREVIOUS.exists():
        raise Skipped("the previous release is not built (tools/build-previous, which needs the git history)")
    upgrade_and_back(PREVIOUS, MODULE, PRESENT)


if __name__ == "__main__":
    main()
