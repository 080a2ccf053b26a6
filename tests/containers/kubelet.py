"""A stand-in for the parts of a Kubernetes cluster that run on its nodes.

It registers three nodes in three zones, runs their pods, provisions local volumes, and provides DNS
(a hosts file), services, load balancers and network policies. Every image name stands for the one
given image. It enforces no resource limits, and does not update mounted files. To the policies, the
tests themselves are a pod of another namespace.

`python3 kubelet.py SPEC` runs until SIGTERM. SPEC is a JSON file with the keys of `Kubelet.__init__`.
"""

import contextlib
import itertools
import json
import os
import shutil
import sys
import time
from pathlib import Path

import network
from api import Api, NotFound, path_of
from engine import BRIDGE, exit_on_sigterm, run
from pod import Pod

POLL_SECONDS = 0.3
HOSTNAME = "kubernetes.io/hostname"
PROVISIONER = "strandline.test/local"


class Kubelet:
    def __init__(self, dir, api, engine, pod_prefix, service_range):
        self.dir, self.api, self.engine = Path(dir), Api(**api), engine
        (self.dir / "logs").mkdir(parents=True)
        self.pods, self.balancers, self.frontends, self.rules, self.hosts = {}, {}, [], {}, None
        # A pod never gets the address of its predecessor.
        self.addresses = (f"{pod_prefix}{host}" for host in itertools.count(10))
        self.address = f"{pod_prefix}2"
        # It is deprecated so that only probes, which ask for it, come from there.
        options = ["nodad"] if ":" in pod_prefix else []
        run("ip", "addr", "add", self.address, "dev", BRIDGE, "preferred_lft", "0", *options)
        for addresses in (service_range, "10.78.0.0/24"):
            run("ip", "route", "replace", addresses, "dev", BRIDGE)

    def next_address(self):
        return next(self.addresses)

    def register(self):
        for zone in "abc":
            name, size = f"node-{zone}", {"cpu": "16", "memory": "64Gi", "pods": "110"}
            labels = {HOSTNAME: name, "topology.kubernetes.io/zone": f"zone-{zone}"}
            status = {"capacity": size, "allocatable": size, "conditions": [{"type": "Ready", "status": "True"}]}
            self.api.send("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": status})
        meta = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        storage = {"metadata": meta, "provisioner": PROVISIONER, "volumeBindingMode": "WaitForFirstConsumer"}
        self.api.send("POST", "/apis/storage.k8s.io/v1/storageclasses", storage)

    def provision(self):
        volumes = {it["metadata"]["name"]: it for it in self.api.list("/api/v1/persistentvolumes")}
        for claim in self.api.list("/api/v1/persistentvolumeclaims"):
            meta = claim["metadata"]
            name, node = f"pvc-{meta['uid']}", meta.get("annotations", {}).get("volume.kubernetes.io/selected-node")
            if node and name not in volumes:
                term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}
                spec = {key: claim["spec"][key] for key in ("accessModes", "storageClassName")} | {
                    "capacity": claim["spec"]["resources"]["requests"],
                    "claimRef": {key: meta[key] for key in ("namespace", "name", "uid")},
                    "local": {"path": str(self.dir / "volumes" / name)},
                    "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
                }
                self.api.send("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": spec})
        for name, volume in volumes.items():
            if volume["status"]["phase"] == "Released":
                shutil.rmtree(self.dir / "volumes" / name, ignore_errors=True)
                self.api.send("DELETE", f"/api/v1/persistentvolumes/{name}")

    def publish_services(self):
        slices = {}
        for part in self.api.list("/apis/discovery.k8s.io/v1/endpointslices"):
            key = (part["metadata"]["namespace"], part["metadata"]["labels"]["kubernetes.io/service-name"])
            ports = {it["name"]: it["port"] for it in part["ports"] or []}
            slices.setdefault(key, []).extend((it, ports) for it in part["endpoints"] or [] if it["conditions"]["ready"])
        hosts, frontends = "127.0.0.1 localhost\n", []
        for service in self.api.list("/api/v1/services"):
            namespace, name, spec = service["metadata"]["namespace"], service["metadata"]["name"], service["spec"]
            domain, ready = f"{name}.{namespace}.svc.cluster.local", slices.get((namespace, name), [])
            if spec["clusterIP"] == "None":
                for endpoint, _ in ready:
                    names = [domain] + ([f"{endpoint['hostname']}.{domain}"] if "hostname" in endpoint else [])
                    hosts += "".join(f"{endpoint['addresses'][0]} {host}\n" for host in names)
                continue
            hosts += f"{spec['clusterIP']} {domain}\n"
            addresses = [spec["clusterIP"]] + ([self.balancer(service)] if spec["type"] == "LoadBalancer" else [])
            for address, port in itertools.product(addresses, spec["ports"]):
                backends = [(it["addresses"][0], ports[port["name"]]) for it, ports in ready if port["name"] in ports]
                frontends.append((address, port["port"], backends))
        self.frontends = frontends
        self.filter()
        if hosts != self.hosts:
            # The file is mounted, so it must be changed in place. Blank lines keep its length.
            with open(self.dir / "hosts", "r+" if self.hosts else "w") as file:
                file.write(hosts.ljust(16384, "\n"))
            self.hosts = hosts

    def balancer(self, service):
        """The address of the service's load balancer."""
        address = self.balancers.setdefault(service["metadata"]["name"], f"10.78.0.{len(self.balancers) + 1}")
        if not service["status"]["loadBalancer"]:
            status = {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}}
            self.api.send("PATCH", path_of("services", service) + "/status", status)
        return address

    def filter(self):
        services, pods = network.services(self.frontends), list(self.pods.values())
        policies = self.api.list("/apis/networking.k8s.io/v1/networkpolicies")
        rules = {it.sandbox.path: services + network.policies(policies, it, pods, self.address) for it in pods}
        rules[f"/proc/{os.getpid()}/ns/net"] = services
        for namespace, chains in rules.items():
            if self.rules.get(namespace) != chains:
                network.apply(namespace, chains)
        self.rules = rules

    def run_pods(self):
        items = {it["metadata"]["uid"]: it for it in self.api.list("/api/v1/pods") if "nodeName" in it["spec"]}
        for uid in self.pods.keys() - items.keys():
            self.pods.pop(uid).close()
        for uid, item in items.items():
            with contextlib.suppress(NotFound):
                self.run_pod(uid, item)

    def run_pod(self, uid, item):
        if "deletionTimestamp" in item["metadata"]:
            if uid not in self.pods or self.pods[uid].stop(item["metadata"]["deletionGracePeriodSeconds"]):
                self.api.send("DELETE", path_of("pods", item), {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
            return
        if uid not in self.pods:
            self.pods[uid] = Pod(self, item)
            self.filter()
        self.pods[uid].step()

    def serve(self):
        self.register()
        print("ready", flush=True)
        while True:
            for step in (self.publish_services, self.provision, self.run_pods):
                with contextlib.suppress(NotFound):
                    step()
            time.sleep(POLL_SECONDS)


def main():
    exit_on_sigterm()
    kubelet = Kubelet(**json.loads(Path(sys.argv[1]).read_text()))
    try:
        kubelet.serve()
    finally:
        for pod in kubelet.pods.values():
            pod.close()


if __name__ == "__main__":
    main()
