"""Starts a Kubernetes cluster of one node in the machine. It has no kube-proxy, so only headless services work, and its network
does not enforce a NetworkPolicy."""
import json
import secrets

from expect import wait_until
from images import PAUSE, PRODUCT
from machine import PLATFORM

PROGRAMS = PLATFORM / "kubernetes/conda/bin"
NODE, ZONE, ADDRESS = "machine", "zone-a", "10.88.0.1"
FOLDER = "/etc/kubernetes"
KUBECONFIG = f"{FOLDER}/kubeconfig"
SOCKET = "/run/cri/containerd.sock"
VOLUMES = 100  # A volume is never used for a second claim.

CONTAINERD = f"""
version = 2
root = "/var/lib/cri"
state = "/run/cri"
grpc.address = "{SOCKET}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE}"
restrict_oom_score_adj = true
disable_cgroup = true
disable_apparmor = true
disable_hugetlb_controller = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{FOLDER}/cni"}}
"""
NETWORK = {
    "cniVersion": "1.0.0", "name": "pods",
    "plugins": [{"type": "bridge", "bridge": "cni0", "ipam": {"type": "host-local", "subnet": "10.88.0.0/16"}}],
}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "featureGates": {"KubeletInUserNamespace": True}, "containerRuntimeEndpoint": f"unix://{SOCKET}",
    "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "localStorageCapacityIsolation": False, "failSwapOn": False,
    "makeIPTablesUtilChains": False, "evictionHard": {}, "imageGCHighThresholdPercent": 100,
    "resolvConf": "", "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
}


def start_api_server(machine):
    token = secrets.token_hex(16)
    machine.write(f"{FOLDER}/tokens", f"{token},admin,admin,system:masters\n")
    machine.run(f"""
        openssl genrsa -out {FOLDER}/accounts.key 2048
        export KUBECONFIG={KUBECONFIG}
        kubectl config set-cluster local --server https://127.0.0.1:6443 --insecure-skip-tls-verify
        kubectl config set-credentials admin --token {token}
        kubectl config set-context local --cluster local --user admin
        kubectl config use-context local
        mkdir -p ~/.kube
        cp {KUBECONFIG} ~/.kube/config
    """)
    machine.start_daemon("etcd", "etcd --data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379"
                                 " --advertise-client-urls http://127.0.0.1:2379")
    machine.start_daemon("kube-apiserver", " ".join((
        f"kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address {ADDRESS}",
        f"--cert-dir {FOLDER} --token-auth-file {FOLDER}/tokens --service-account-issuer https://kubernetes.default.svc",
        f"--service-account-key-file {FOLDER}/accounts.key --service-account-signing-key-file {FOLDER}/accounts.key",
        "--service-cluster-ip-range 10.96.0.0/16 --kubelet-preferred-address-types InternalIP",
        "--feature-gates PodTopologyLabelsAdmission=true",
    )))
    wait_until(lambda: machine.succeeds("kubectl get --raw /readyz"), "the API server is ready", 180, 1)


def start_controllers(machine):
    common = f"--kubeconfig {KUBECONFIG} --leader-elect=false --secure-port 0"
    machine.start_daemon("kube-scheduler", f"kube-scheduler {common}")
    machine.start_daemon("kube-controller-manager", f"kube-controller-manager {common} --root-ca-file {FOLDER}/apiserver.crt"
                                                    f" --service-account-private-key-file {FOLDER}/accounts.key")
    machine.start_daemon("cluster-dns", f"-E KUBECONFIG={KUBECONFIG} python3 /opt/guest/cluster_dns.py {ADDRESS}")


def load_image(machine, name):
    machine.run(f"docker save {name} | ctr -a {SOCKET} -n k8s.io images import -")


def start_node(machine):
    machine.write(f"{FOLDER}/containerd.toml", CONTAINERD)
    machine.write(f"{FOLDER}/cni/pods.conflist", json.dumps(NETWORK))
    machine.write(f"{FOLDER}/kubelet.json", json.dumps(KUBELET))
    machine.start_daemon("cri", f"containerd --config {FOLDER}/containerd.toml")
    wait_until(lambda: machine.succeeds(f"ctr -a {SOCKET} version"), "containerd answers", 60, 0.5)
    for image in (PAUSE, PRODUCT):
        load_image(machine, image)
    machine.start_daemon("kubelet", f"kubelet --config {FOLDER}/kubelet.json --kubeconfig {KUBECONFIG} --node-ip {ADDRESS}"
                                    f" --node-labels topology.kubernetes.io/zone={ZONE}")
    wait_until(lambda: machine.succeeds(f"kubectl wait --for condition=Ready node/{NODE}"), "the node is ready", 180, 1)


def add_volumes(machine):
    """They belong to root, as new volumes of a provider do. Unlike hostPath volumes, local ones are given to a pod's fsGroup."""
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}]}
    volumes = [{
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
        "spec": {
            "capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": f"/srv/volumes/{number}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
        },
    } for number in range(VOLUMES)]
    machine.run(f"mkdir -p /srv/volumes/{{0..{VOLUMES - 1}}}")
    machine.run("kubectl create -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": volumes}))


def start_kubernetes(machine):
    """The images must have been built."""
    for name in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kubectl", "helm"):
        machine.copy(PROGRAMS / name, f"/usr/local/bin/{name}")
    machine.run(f"""
        ip link add cni0 address 02:00:00:00:00:01 type bridge
        ip address add {ADDRESS}/16 dev cni0
        ip link set cni0 up
        iptables -I FORWARD -i cni0 -o cni0 -j ACCEPT
    """)
    start_api_server(machine)
    start_controllers(machine)
    start_node(machine)
    add_volumes(machine)
