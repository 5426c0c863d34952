#!/usr/bin/python3
"""The migration fuzzer (switch_fuzzer.py) and the standby fuzzer (standby_fuzzer.py) on real servers."""
import pytest

import standby_fuzzer
import switch_fuzzer
from cutover_fuzzing import run
from harness import check, main
from rounds import SEED

pytestmark = pytest.mark.module_only("from servers without the module to the module")

NUMBERS = [0, 1, *(pytest.param(number, marks=pytest.mark.release) for number in range(2, 6))]


def play(kind, number):
    deployment, finding = run(kind, SEED + number)
    check(not finding, f"seed {SEED + number}, {deployment}: {finding}")


@pytest.mark.parametrize("number", NUMBERS)
def test_a_careless_operator_migrates_there_and_back_and_there_again(number):
    play(switch_fuzzer.Run, number)


@pytest.mark.parametrize("number", NUMBERS)
def test_two_clusters_take_turns_at_being_the_standby(number):
    play(standby_fuzzer.Run, number)


if __name__ == "__main__":
    main()
