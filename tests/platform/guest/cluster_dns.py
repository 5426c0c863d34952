"""Stands in for CoreDNS: it runs dnsmasq, and gives it the names of headless services and their pods."""
import json
import pathlib
import signal
import subprocess
import sys

HOSTS = pathlib.Path("/run/cluster-hosts")
WATCH = ["kubectl", "get", "--raw", "/apis/discovery.k8s.io/v1/endpointslices?watch=true"]


def records(endpoint_slice):
    metadata = endpoint_slice["metadata"]
    service = f"{metadata['labels']['kubernetes.io/service-name']}.{metadata['namespace']}.svc.cluster.local"
    for endpoint in endpoint_slice.get("endpoints") or ():
        if endpoint["conditions"].get("ready"):
            pod = f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else ""
            yield f"{endpoint['addresses'][0]} {pod} {service}\n"


def main(address):
    HOSTS.write_text("")
    dnsmasq = subprocess.Popen([
        "dnsmasq", "--keep-in-foreground", "--no-resolv", "--no-hosts", "--local=/#/", "--bind-interfaces",
        f"--listen-address=127.0.0.1,{address}", f"--addn-hosts={HOSTS}",
    ])
    while dnsmasq.poll() is None:  # The API server ends each watch after a while.
        slices = {}
        with subprocess.Popen(WATCH, stdout=subprocess.PIPE) as watch:
            for event in map(json.loads, watch.stdout):
                if event["type"] != "ERROR":
                    slices[event["object"]["metadata"]["uid"]] = [] if event["type"] == "DELETED" else [*records(event["object"])]
                    HOSTS.with_suffix(".new").write_text("".join(line for lines in slices.values() for line in lines))
                    HOSTS.with_suffix(".new").replace(HOSTS)
                    dnsmasq.send_signal(signal.SIGHUP)


if __name__ == "__main__":
    main(sys.argv[1])
