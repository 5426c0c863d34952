"""Each rule of check_dependencies.py can fail."""
from check_dependencies import LARGEST_CYCLE, violations

ORDER = ("low", "high")


def ring(folder, size):
    return {f"{folder}/{i}.cpp": {f"{folder}/{(i + 1) % size}.cpp": "f()"} for i in range(size)}


def test_a_folder_may_use_only_those_before_it():
    assert not list(violations({"low/a.cpp": {}, "high/b.cpp": {"low/a.cpp": "f()"}}, ORDER))
    found = list(violations({"low/a.cpp": {"high/b.cpp": "f()"}, "high/b.cpp": {}}, ORDER))
    assert found == ["low/a.cpp uses high/b.cpp, which is above it: f()"]


def test_every_folder_has_to_be_listed():
    assert list(violations({"unlisted/a.cpp": {}}, ORDER)) == ["the folder of unlisted/a.cpp has no place in the order"]


def test_a_large_cycle_is_refused():
    assert not list(violations(ring("low", LARGEST_CYCLE), ORDER))
    (found,) = violations(ring("low", LARGEST_CYCLE + 1), ORDER)
    assert found.startswith(f"{LARGEST_CYCLE + 1} files form a cycle")
