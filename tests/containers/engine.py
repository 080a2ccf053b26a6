"""A small container engine: runc, and one network namespace for each pod on the bridge of the tests.

`python3 engine.py SPEC` runs one container until it exits or this process gets SIGTERM. SPEC is a
JSON file with the keys of `Container.__init__`, and with `address` and `hosts` for its network.
"""

import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

BRIDGE = "bridge"
GATEWAY = "10.77.0.1"
GATEWAY_V6 = "fd77::1"


def run(*words):
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)


class Sandbox:
    """A network namespace with one address. It outlives the containers in it, as a pod's does."""

    def __init__(self, address):
        self.address = address
        self.holder = subprocess.Popen(
            ["unshare", "--net", "setpriv", "--pdeathsig", "KILL", "sleep", "infinity"]
        )
        self.path = f"/proc/{self.holder.pid}/ns/net"
        while os.readlink(self.path) == os.readlink("/proc/self/ns/net"):
            time.sleep(0.005)
        port = f"pod{self.holder.pid}"
        run("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", str(self.holder.pid))
        run("ip", "link", "set", port, "master", BRIDGE, "up")
        self.ip("link set lo up")
        self.ip("link set eth0 up")
        self.ip(f"addr add {address}/64 dev eth0 nodad" if ":" in address else f"addr add {address}/24 dev eth0")
        self.ip(f"route add default via {GATEWAY_V6 if ':' in address else GATEWAY}")

    def ip(self, command):
        run("nsenter", f"--net={self.path}", "ip", *command.split())

    def close(self):
        self.holder.kill()
        self.holder.wait()


class Container:
    """A container of an image that `umoci unpack` has put into `image`.

    It has no capabilities. `mounts` are triples of source, destination and whether it is read-only.
    `state` is the directory of runc, in which `runc exec NAME` finds the container.
    """

    def __init__(self, sandbox, log, *, runc, state, name, image, hostname, mounts,
                 command=None, args=None, env=None, user=None, read_only=False):
        self.runc = [runc, "--root", state]
        self.name = name
        spec = json.loads((Path(image) / "config.json").read_text())
        defaults = json.loads((Path(image) / "image.json").read_text())["config"]
        if not command:
            command, args = defaults.get("Entrypoint") or [], args or defaults["Cmd"]
        variables = dict(text.split("=", 1) for text in defaults["Env"]) | (env or {})
        process = spec["process"]
        process.update(terminal=False, noNewPrivileges=True, capabilities={}, rlimits=[])
        process.update(args=command + (args or []), env=[f"{k}={v}" for k, v in variables.items()])
        process["user"] = user or process["user"]
        spec.update(hostname=hostname, root={"path": f"{image}/rootfs", "readonly": read_only})
        spec["mounts"] = [it for it in spec["mounts"] if re.match("/(proc|dev|sys$)", it["destination"])]
        for source, destination, is_read_only in mounts:
            options = ["bind", "ro" if is_read_only else "rw"]
            spec["mounts"].append({"source": str(source), "destination": destination, "options": options})
        own = [{"type": kind} for kind in ("pid", "ipc", "uts", "mount")]
        spec["linux"]["namespaces"] = own + [{"type": "network", "path": sandbox.path}]
        # A relative path is below the control group of the tests.
        spec["linux"]["cgroupsPath"] = f"strandline-{os.getpid()}-{name}"
        bundle = Path(f"{state}-bundles") / name
        bundle.mkdir(parents=True, exist_ok=True)
        (bundle / "config.json").write_text(json.dumps(spec))
        words = self.runc + ["run", "--no-new-keyring", "--bundle", str(bundle), name]
        self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def execute(self, command, log):
        return subprocess.Popen(self.runc + ["exec", self.name, *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def terminate(self):
        """runc passes the signal on."""
        self.process.terminate()

    def kill(self):
        while self.process.poll() is None:
            subprocess.run(self.runc + ["kill", self.name, "KILL"], stderr=subprocess.DEVNULL)
            time.sleep(0.02)


def exit_on_sigterm():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))


def main():
    exit_on_sigterm()
    spec = json.loads(Path(sys.argv[1]).read_text())
    hosts = Path(sys.argv[1]).with_suffix(".hosts")
    hosts.write_text("127.0.0.1 localhost\n" + "".join(f"{ip} {name}\n" for name, ip in spec.pop("hosts").items()))
    spec["mounts"].append((hosts, "/etc/hosts", True))
    container = Container(Sandbox(spec.pop("address")), None, **spec)
    try:
        sys.exit(container.process.wait())
    finally:
        container.kill()


if __name__ == "__main__":
    main()
