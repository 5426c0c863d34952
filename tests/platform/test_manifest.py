"""contrib/kubernetes on real Kubernetes, by the commands at the top of cluster.yaml, under writers whose writes are confirmed."""
from instructions import commands_in
from writing import writing

INSTALL, GROW, SHRINK = commands_in("contrib/kubernetes/cluster.yaml")


def test_install_kill_and_scale(pods):
    def run(commands):
        in_namespace = f'kubectl() {{ command kubectl -n {pods.namespace} "$@"; }}'
        pods.machine.run(f"{in_namespace}\ncd /opt/valkey-swim/contrib/kubernetes\n{commands}")
        pods.wait_ready()

    run(INSTALL)
    pods.wait_whole(3, 1)
    pods.wait_for_metrics(pods.metrics_host, 6)
    with writing(pods.machine, f"{pods.host}:6379", password=pods.secret("password")) as writers:
        pods.kill_primary_beside_its_sidecar()
        pods.wait_whole(3, 1)
        writers.survive("a killed container")
        for commands, shards in ((GROW, 5), (SHRINK, 3)):
            run(commands)
            pods.wait_whole(shards, 1)
            writers.survive(f"scaling to {shards} shards")
