"""Runs a pod with one container, as a kubelet would."""

import base64
import http.client
import os
import re
import ssl
import time

from api import NotFound, path_of
from engine import Container, Sandbox

RESTART_DELAY_SECONDS = 2

# A kubelet does not verify the certificate of a probe.
UNVERIFIED = ssl.create_default_context()
UNVERIFIED.check_hostname, UNVERIFIED.verify_mode = False, ssl.CERT_NONE


class Pod:
    def __init__(self, kubelet, item):
        """Raises `NotFound` while something that the pod mounts does not exist."""
        self.kubelet, self.api, self.item = kubelet, kubelet.api, item
        self.meta, self.spec = item["metadata"], item["spec"]
        [self.wanted] = self.spec["containers"]
        self.dir = kubelet.dir / "pods" / self.meta["uid"]
        volumes = {it["name"]: self.volume(it) for it in self.spec.get("volumes", [])}
        mounts = self.wanted.get("volumeMounts", [])
        self.mounts = [(volumes[it["name"]], it["mountPath"], it.get("readOnly", False)) for it in mounts]
        self.env = self.variables()
        self.sandbox = Sandbox(kubelet.next_address())
        self.log = open(kubelet.dir / "logs" / f"{self.meta['name']}.log", "a", buffering=1)
        self.container = self.reported = self.kill_at = self.pre_stop = None
        self.restarts, self.start_at, self.probe_at, self.failures, self.is_ready = -1, 0, 0, 0, False

    def read(self, kind, name):
        data = self.api.send("GET", path_of(kind, self.item, name)).get("data", {})
        return {key: base64.b64decode(text).decode() if kind == "secrets" else text for key, text in data.items()}

    def volume(self, volume):
        if "persistentVolumeClaim" in volume:
            name = volume["persistentVolumeClaim"]["claimName"]
            claim = self.api.send("GET", path_of("persistentvolumeclaims", self.item, name))
            directory = self.kubelet.dir / "volumes" / claim["spec"]["volumeName"]
        else:
            directory = self.dir / volume["name"]
        directory.mkdir(parents=True, exist_ok=True)
        os.chown(directory, 0, self.spec["securityContext"]["fsGroup"])
        directory.chmod(0o2775)
        for name, text in self.files(volume).items():
            (directory / name).write_text(text)
        return directory

    def files(self, volume):
        if "configMap" in volume:
            return self.read("configmaps", volume["configMap"]["name"])
        if "secret" in volume:
            try:
                return self.read("secrets", volume["secret"]["secretName"])
            except NotFound:
                if not volume["secret"].get("optional"):
                    raise
        if "projected" not in volume:
            return {}
        account = path_of("serviceaccounts", self.item, self.spec["serviceAccountName"])
        token = self.api.send("POST", f"{account}/token", {"spec": {}})["status"]["token"]
        return self.read("configmaps", "kube-root-ca.crt") | {"token": token, "namespace": self.meta["namespace"]}

    def variables(self):
        host, port = self.api.address.rsplit(":", 1)
        env = {"KUBERNETES_SERVICE_HOST": host.strip("[]"), "KUBERNETES_SERVICE_PORT": port}
        for source in self.wanted.get("envFrom", []):
            env |= self.read("secrets", source["secretRef"]["name"])
        for variable in self.wanted.get("env", []):
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                part, field = source["fieldRef"]["fieldPath"].split(".")
                value = self.item[part][field]
            elif key := source.get("configMapKeyRef"):
                value = self.read("configmaps", key["name"])[key["key"]]
            else:
                value = expand(variable["value"], env)
            env[variable["name"]] = value
        return env

    def start(self):
        security = self.spec["securityContext"]
        self.restarts += 1
        self.log.write(f"-- start {self.restarts} of {self.wanted['image']} at {self.sandbox.address}, {now()}\n")
        self.container = Container(
            self.sandbox,
            self.log,
            **self.kubelet.engine,
            name=self.meta["name"],
            hostname=self.meta["name"],
            mounts=self.mounts + [(self.kubelet.dir / "hosts", "/etc/hosts", True)],
            command=self.wanted.get("command"),
            args=[expand(word, self.env) for word in self.wanted.get("args", [])],
            env=self.env,
            user={"uid": security["runAsUser"], "gid": security["runAsGroup"], "additionalGids": [security["fsGroup"]]},
            read_only=self.wanted["securityContext"]["readOnlyRootFilesystem"],
        )

    def step(self):
        """Starts, probes or restarts the container, and reports its state."""
        if self.container is None and time.monotonic() >= self.start_at:
            self.start()
        code = self.container and self.container.process.poll()
        if self.container and code is None:
            self.probe()
            self.report("Running", {"running": {}})
        elif self.spec["restartPolicy"] == "Never":
            self.finish()
        elif self.container:
            self.container, self.is_ready = None, False
            self.start_at = time.monotonic() + RESTART_DELAY_SECONDS
            self.report("Running", {"waiting": {"reason": "CrashLoopBackOff"}})

    def stop(self, grace_seconds):
        """Returns whether the container has exited."""
        if self.container and self.container.process.poll() is None:
            if self.kill_at is None:
                self.kill_at = time.monotonic() + grace_seconds
                if hook := self.wanted.get("lifecycle", {}).get("preStop"):
                    self.pre_stop = self.container.execute(hook["exec"]["command"], self.log)
                else:
                    self.container.terminate()
            elif time.monotonic() >= self.kill_at:
                self.log.write("-- killed at the end of its grace period\n")
                self.container.kill()
            elif self.pre_stop and self.pre_stop.poll() is not None:
                self.pre_stop = None
                self.container.terminate()
            return False
        self.finish()
        return True

    def finish(self):
        code = self.container.process.returncode if self.container else 1
        self.is_ready = False
        self.report("Failed" if code else "Succeeded", {"terminated": {"exitCode": code}})

    def close(self):
        if self.container:
            self.container.kill()
        self.sandbox.close()
        self.log.close()

    def probe(self):
        probe = self.wanted.get("readinessProbe")
        if not probe:
            self.is_ready = True
        elif time.monotonic() >= self.probe_at:
            self.probe_at = time.monotonic() + probe["periodSeconds"]
            get = probe["httpGet"]
            [port] = [it["containerPort"] for it in self.wanted["ports"] if it["name"] == get["port"]]
            connection = http.client.HTTPSConnection(
                self.sandbox.address, port, timeout=probe["timeoutSeconds"], context=UNVERIFIED,
                source_address=(self.kubelet.address, 0),
            )
            try:
                connection.request("GET", get["path"])
                status = connection.getresponse().status
            except (http.client.HTTPException, OSError) as error:
                status = error
            finally:
                connection.close()
            is_good = status == 200
            if self.is_ready and not is_good:
                self.log.write(f"-- the probe has failed: {status}, {now()}\n")
            self.failures = 0 if is_good else self.failures + 1
            self.is_ready = is_good or (self.is_ready and self.failures < probe["failureThreshold"])

    def report(self, phase, state):
        if self.reported == (phase, state, self.is_ready, self.restarts):
            return
        self.reported = (phase, state, self.is_ready, self.restarts)
        container = {key: self.wanted[key] for key in ("name", "image")}
        container |= {"imageID": "", "ready": self.is_ready, "restartCount": max(self.restarts, 0), "state": state}
        conditions = [{"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": now()}]
        address = self.sandbox.address
        status = {"phase": phase, "conditions": conditions, "containerStatuses": [container]}
        status |= {"podIP": address, "podIPs": [{"ip": address}]}
        body = {"metadata": {"uid": self.meta["uid"]}, "status": status}
        self.api.send("PATCH", path_of("pods", self.item) + "/status", body)


def expand(text, env):
    return re.sub(r"\$\((\w+)\)", lambda match: env.get(match[1], match[0]), text)


def now():
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
