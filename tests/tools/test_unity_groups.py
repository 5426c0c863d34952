"""Files share a unity group only if that cannot change what a name refers to."""
import pathlib
import sys

import pytest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "cmake"))

from unity_groups import numbers  # noqa: E402

PRIVATE = "namespace {\nint limit(long n) { return 1; }\n}  // namespace\n"


@pytest.mark.parametrize("one, other, together", [
    (PRIVATE, PRIVATE.replace("long", "int"), False),
    (PRIVATE, "int f() { return limit(1L); }\n", False),
    (PRIVATE, 'int f() { return a.limit + b->limit + c::limit + g("limit"); }  // limit\n', True),
    ("static int count = 0;\n", "int f(int count);\n", False),
    ("using core::Reply;\n", "using core::Reply;\n", True),
    ("using core::Reply;\n", "Reply f();\n", False),
    ("using namespace core;\n", "int f();\n", False),
    ("// A macro.\n#define ONE 1\n", "int f();\n", False),
])
def test_which_files_share_a_group(tmp_path, one, other, together):
    (tmp_path / "a.cpp").write_text(one)
    (tmp_path / "b.cpp").write_text(other)
    first, second = numbers([tmp_path / "a.cpp", tmp_path / "b.cpp"])
    assert (first == second) == together
