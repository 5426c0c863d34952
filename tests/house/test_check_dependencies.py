"""Each rule of check_dependencies.py can fail."""
from check_dependencies import LARGEST_CYCLE, violations

ORDER = ("low", "high")


def ring(folder, size):
    return {f"{folder}/{i}.cpp": {f"{folder}/{(i + 1) % size}.cpp": "f()"} for i in range(size)}


def test_a_folder_may_use_only_those_before_it():
    assert not list(violations({"low/a.cpp": {}, "high/b.cpp": {"low/a.cpp": "f()"}}, ORDER))
    for above in ("high/b.cpp", "unlisted/b.cpp", "b.cpp"):
        found = list(violations({"low/a.cpp": {above: "f()"}, above: {}}, ORDER))
        assert found == [f"low/a.cpp uses {above}, which is above it: f()"]


def test_a_large_cycle_is_refused_in_a_listed_folder():
    assert not list(violations(ring("low", LARGEST_CYCLE), ORDER))
    assert not list(violations(ring("unlisted", LARGEST_CYCLE + 1), ORDER))
    (found,) = violations(ring("low", LARGEST_CYCLE + 1), ORDER)
    assert found.startswith(f"{LARGEST_CYCLE + 1} files form a cycle")
