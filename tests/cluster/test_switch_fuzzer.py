#!/usr/bin/python3
"""The migration fuzzer (switch_fuzzer.py) on real servers."""
import pytest

from harness import check, main
from rounds import SEED
from switch_fuzzer import run

pytestmark = pytest.mark.module_only("from servers without the module to the module")


@pytest.mark.parametrize("number", [0, 1, *(pytest.param(number, marks=pytest.mark.release) for number in range(2, 6))])
def test_a_careless_operator_migrates_there_and_back_and_there_again(number):
    deployment, finding = run(SEED + number)
    check(not finding, f"seed {SEED + number}, {deployment}: {finding}")


if __name__ == "__main__":
    main()
