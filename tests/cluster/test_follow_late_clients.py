#!/usr/bin/python3
"""The same as test_follow_clients.py, of programs that began when the replicas had left the native cluster already."""
import pytest

from harness import main
from test_follow import followed
from test_follow_clients import Programs, cluster_in_use, take_over

pytestmark = pytest.mark.module_only("from a native cluster to the module")


def test_libraries_that_know_the_old_primaries_only():
    """What they remember is what the native cluster tells: libraries forget the addresses that they were given."""
    with cluster_in_use() as cluster:
        pairs = followed(cluster)
        programs = Programs(cluster)
        try:
            take_over(cluster, programs, pairs)
        finally:
            programs.end()


if __name__ == "__main__":
    main()
