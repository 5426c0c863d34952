#!/usr/bin/python3
"""docs/benchmarks.md and bench/profiles.md have the figures of bench/results. No servers."""
import sys

from harness import ROOT, check, main

sys.path.insert(0, str(ROOT / "bench"))

import tables  # noqa: E402


def test_tables():
    for path, generators in tables.PAGES.items():
        page = path.read_text()
        for one in generators:
            check(f"\n\n{one()}\n\n" in page, f"the table of {one.__name__} differs: bench/tables.py --write")


if __name__ == "__main__":
    main()
