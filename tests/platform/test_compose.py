"""contrib/docker/compose.yaml on real Docker, under writers whose writes are confirmed."""
from containers import AFTER_BOOT, composed
from expect import check, equal
from writing import writing


def test_kill_and_upgrade(docker):
    with composed(docker) as containers:
        with writing(docker, *containers.publish_names(), password=containers.password()) as writers:
            containers.kill_primary_beside_its_sidecar()
            containers.wait_whole(3, 1)
            writers.survive("a killed container")
            server = containers.inspect("valkey-0", ".State.Pid")
            containers.kill_container("keeper-0")
            containers.wait_for_sidecars()
            equal(containers.inspect("valkey-0", ".State.Pid"), server, "the server whose sidecar was killed")
            writers.survive("a killed sidecar")
            before = containers.identities()
            containers.upgrade()
            containers.wait_whole(3, 1)
            containers.publish_names()
            writers.survive("a rolling upgrade")
        after = containers.identities()
        check(before.isdisjoint(after), "every container has been replaced")
        containers.wait_for_sidecars()
        containers.run("docker compose up --detach")
        equal(containers.identities(), after, "the containers when nothing is left to upgrade")
        containers.wait_for_metrics(containers.address("metrics"), 6)


def test_restart_of_docker(docker):
    with composed(docker) as containers:
        containers.run("docker compose exec valkey-0 valkey-cli -c -e SET greeting hello")
        docker.run("systemctl restart docker")
        containers.run(AFTER_BOOT)
        containers.wait_whole(3, 1)
        containers.wait_for_sidecars()
        equal(containers.run("docker compose exec valkey-0 valkey-cli -c GET greeting"), "hello", "the value")
