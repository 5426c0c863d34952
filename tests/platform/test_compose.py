"""contrib/docker/compose.yaml on real Docker, under writers whose writes are confirmed."""
from containers import NAMES, composed
from expect import check
from writing import writing


def test_kill_and_upgrade(docker):
    with composed(docker) as containers:
        with writing(docker, *containers.publish_names(), password=containers.password()) as writers:
            containers.kill_container(containers.primary())
            containers.wait_whole(3, 1)
            containers.publish_names()
            writers.survive("a killed container")
            before = {containers.inspect(name, ".Id") for name in NAMES}
            containers.upgrade()
            containers.wait_whole(3, 1)
            containers.publish_names()
            writers.survive("a rolling upgrade")
        check(before.isdisjoint(containers.inspect(name, ".Id") for name in NAMES), "every container has been replaced")
        containers.wait_for_metrics(containers.address("metrics"), 6)
