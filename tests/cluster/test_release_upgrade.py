#!/usr/bin/python3
"""A rolling upgrade from a real build of the previous release, and back, with failovers and slot migrations in between."""
import pytest

from harness import MODULE, ROOT, Cluster, Skipped, check, equal, main, wait_until
from test_rolling_upgrade import PRESENT, upgrade_and_back

pytestmark = [pytest.mark.module_only("it needs two builds of the module"), pytest.mark.previous_release]

PREVIOUS = ROOT / "build/previous/libvalkey_swim_previous.so"


@pytest.fixture(autouse=True)
def previous_release():
    if not PREVIOUS.exists():
        raise Skipped("the previous release is not built (tools/build-previous, which needs the git history)")


@pytest.mark.also_on("8.0")
def test_upgrade_from_the_previous_release_and_back():
    upgrade_and_back(PREVIOUS, MODULE, PRESENT)


def test_the_previous_release_reads_the_age_of_an_append_only_file_that_was_switched_off():
    with Cluster(1, config={"appendonly": "yes", "appendfsync": "always"}) as cluster:
        (server,) = cluster
        cluster.start().create_small([server], [])
        wait_until(lambda: server.call("SET", "key", "value"), "a write")
        marks = server.folder / "nodes.conf.swim.marks"
        wait_until(lambda: marks.exists() and "primary" in marks.read_text(), "the age of the file is recorded")
        server.call("CONFIG", "SET", "appendonly", "no")
        wait_until(lambda: "abandoned" in marks.read_text(), "the end of the file is recorded")
        server.lose()
        # The previous release could otherwise fall back to an older mark.
        marks.write_text("".join(line for line in marks.read_text().splitlines(keepends=True) if "abandoned" in line))
        server.module = PREVIOUS
        server.start()
        equal(wait_until(lambda: server.call("GET", "key"), "the server serves"), "value", "the key")
        check("the append-only file has data of shard" in server.log(), "the age of the file is unknown after the rollback")


if __name__ == "__main__":
    main()
