"""The StatefulSet "valkey" in a namespace of its own, as the chart or the plain manifest creates it, and its faults."""
import base64
import contextlib
import json
import os
import shlex

from control_plane import NODE, SOCKET
from deployment import LIMIT_S, Deployment
from expect import wait_until

CHART = "/opt/valkey-swim/contrib/helm/valkey-swim"
TLS_OPTIONS = "--tls --cacert /etc/tls/ca.crt --cert /etc/tls/tls.crt --key /etc/tls/tls.key"
RESTRICTED = "pod-security.kubernetes.io/enforce=restricted"
# Two cores must have room for the requests of 15 pods.
SMALL = {"maxmemory": "64mb", "resources": {"requests": {"cpu": "10m", "memory": "128Mi"}}}


class Pods(Deployment):
    def __init__(self, machine, namespace):
        super().__init__(machine)
        self.namespace, self.cli = namespace, "valkey-cli"
        self.host = f"valkey.{namespace}.svc.cluster.local"
        self.metrics_host = f"valkey-metrics.{namespace}.svc.cluster.local"

    def kubectl(self, arguments, stdin=""):
        return self.machine.run(f"kubectl -n {self.namespace} {arguments}", stdin)

    def get(self, name):
        return json.loads(self.kubectl(f"get -o json {name}"))

    def call(self, pod, arguments):
        return self.kubectl(f"exec {pod} -c valkey -- {self.cli} {arguments}")

    def status_script(self):
        return f"kubectl -n {self.namespace} exec valkey-0 -c valkey -- {self.cli} SWIM.STATUS JSON"

    def info_script(self, pod):
        return f"kubectl -n {self.namespace} exec {pod} -c valkey -- {self.cli} INFO swim"

    def keeper_log(self, pod):
        return self.kubectl(f"logs {pod} -c keeper")

    def secret(self, key, name="valkey-secret"):
        return base64.b64decode(self.get(f"secret/{name}")["data"][key]).decode()

    def identities(self):
        """These change when a pod is replaced or a container restarts."""
        pods = [pod for pod in self.get("pods")["items"] if "statefulset.kubernetes.io/pod-name" in pod["metadata"]["labels"]]
        return {pod["metadata"]["name"]: [one.get("containerID") for one in pod["status"]["containerStatuses"]] for pod in pods}

    def wait_ready(self):
        def ready():
            workload = self.get("statefulset/valkey")
            status = workload["status"]
            counts = {status.get(name) for name in ("replicas", "readyReplicas", "updatedReplicas")}
            return status["observedGeneration"] == workload["metadata"]["generation"] and counts == {workload["spec"]["replicas"]}

        wait_until(ready, "all pods are up to date and ready", 4 * LIMIT_S, 2)

    def container(self, pod):
        return next(one for one in self.get(f"pod/{pod}")["status"]["containerStatuses"] if one["name"] == "valkey")

    def server_pid(self, pod):
        """The process id in the machine, or None while the container is not running."""
        wanted = self.container(pod)["containerID"].partition("://")[2]
        tasks = map(str.split, self.machine.run(f"ctr -a {SOCKET} -n k8s.io tasks list").splitlines())
        return next((pid for name, pid, state in tasks if name == wanted and state == "RUNNING"), None)

    def wait_for_another(self, pod, old):
        def replaced():
            statuses = json.loads(self.machine.attempt(f"kubectl -n {self.namespace} get -o json pod/{pod}").stdout)["status"]
            now = next(one for one in statuses["containerStatuses"] if one["name"] == "valkey")
            return now["containerID"] != old["containerID"] and now["ready"]

        wait_until(replaced, f"{pod} has a new container that is ready", LIMIT_S, 1)

    def kill_container(self, *names):
        """Kills the server's container in each of these pods at the same moment."""
        old = {pod: self.container(pod) for pod in names}
        self.kill_cgroups_of(*map(self.server_pid, names))
        for pod in names:
            self.wait_for_another(pod, old[pod])

    def lose(self, names):
        """These pods vanish at the same moment, as with their nodes, and new ones take their places."""
        old = {pod: self.container(pod) for pod in names}
        pids = " ".join(self.server_pid(pod) for pod in names)
        self.machine.run(f"kill -STOP $(for pid in {pids}; do pgrep --ns $pid --nslist pid; done)")
        # kubectl 1.34 can wait forever if one of several pods is recreated quickly (Kubernetes issue 135562).
        self.kubectl(f"delete pods --grace-period 1 --wait=false {' '.join(names)}")
        for pod in names:
            self.wait_for_another(pod, old[pod])

    @contextlib.contextmanager
    def absent(self, pod):
        """The pod ends, and the next one cannot start meanwhile, because its sidecar has an image that does not exist."""
        self.kubectl(f"cordon {NODE}")
        try:
            self.kubectl(f"delete pod {pod}")
            spoil = f"kubectl -n {self.namespace} set image pod/{pod} keeper=localhost/missing"
            wait_until(lambda: self.machine.succeeds(spoil), f"there is a new {pod}", LIMIT_S, 1)
        finally:
            self.kubectl(f"uncordon {NODE}")
        wait_until(lambda: self.container(pod), f"{pod} is on the node", LIMIT_S, 1)
        yield
        self.kubectl(f"delete pod {pod} --wait=false")

    def uptime(self, pod):
        """Raises ValueError while the server does not answer."""
        info = self.machine.attempt(f"kubectl -n {self.namespace} exec {pod} -c valkey -- {self.cli} INFO server").stdout
        return int(info.partition("uptime_in_seconds:")[2].partition("\n")[0])

    def wait_for_uptime(self, pod, seconds):
        wait_until(lambda: self.uptime(pod) >= seconds, f"the server of {pod} has run for {seconds} s", LIMIT_S, 1)

    def try_eviction(self, pod):
        eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
        path = f"/api/v1/namespaces/{self.namespace}/pods/{pod}/eviction"
        return self.machine.attempt(f"kubectl create --raw {path} -f -", eviction)

    def evict(self, pod):
        """Like kubectl drain, it asks until the disruption budget agrees."""
        old = self.container(pod)
        wait_until(lambda: self.try_eviction(pod).returncode == 0, f"{pod} may be evicted", LIMIT_S, 1)
        self.wait_for_another(pod, old)

    def helm(self, arguments, stdin=""):
        return self.machine.run(f"helm -n {self.namespace} {arguments}", stdin, 5 * LIMIT_S)

    def install(self, values):
        if values.get("tls"):
            self.cli = f"valkey-cli {TLS_OPTIONS}"
        self.helm(f"install valkey {CHART} -f -", json.dumps(SMALL | values))
        self.wait_ready()

    def upgrade(self, values):
        self.helm(f"upgrade valkey {CHART} --reuse-values --timeout 20m -f -", json.dumps(values))
        self.wait_ready()

    def add_certificates(self):
        """Creates the Secret "certificates", and returns the folder with its files."""
        folder, new_key = f"/run/{self.namespace}", "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        self.machine.run(f"""
            mkdir {folder}; cd {folder}
            openssl req -x509 {new_key} -keyout ca.key -out ca.crt -subj /CN=test-ca -addext keyUsage=keyCertSign
            openssl req -x509 {new_key} -keyout tls.key -out tls.crt -subj /CN=valkey -CA ca.crt -CAkey ca.key \
              -addext basicConstraints=CA:FALSE -addext {shlex.quote(f"subjectAltName=DNS:{self.host},DNS:*.{self.host}")}
            kubectl -n {self.namespace} create secret generic certificates --from-file ca.crt,tls.crt,tls.key
        """)
        return folder

    def print_diagnosis(self):
        print(self.machine.attempt(f"""
            set +e
            kubectl -n {self.namespace} get pods -o wide
            kubectl -n {self.namespace} get events --field-selector type=Warning | tail -n 20
            for pod in $(kubectl -n {self.namespace} get pods -o name); do
              echo "---- $pod"; kubectl -n {self.namespace} logs --all-containers --tail 25 $pod
            done
            kubectl -n {self.namespace} exec valkey-0 -c valkey -- {self.cli} SWIM.STATUS
        """).stdout)


def delete_namespace(machine, name):
    """Waits only for the pods. Kubernetes takes minutes to notice that they have ended."""
    machine.run(f"kubectl delete namespace {name} --ignore-not-found --wait=false")
    wait_until(lambda: not machine.run(f"kubectl -n {name} get pods -o name"), f"the pods of {name} have ended", LIMIT_S, 1)


@contextlib.contextmanager
def restricted_namespace(machine):
    """A new namespace that enforces the "restricted" Pod Security Standard."""
    pods = Pods(machine, f"test-{os.urandom(3).hex()}")
    machine.run(f"kubectl create namespace {pods.namespace}")
    machine.run(f"kubectl label namespace {pods.namespace} {RESTRICTED}")
    try:
        yield pods
    finally:
        pods.print_diagnosis()
        delete_namespace(machine, pods.namespace)
