"""Boots Debian with user data in QEMU, as EC2 would with four local drives, of which one holds foreign data.

    unshare --net ec2.py IP IMAGE USER_DATA PACKAGE

It writes to the working directory. IP is the program, and IMAGE comes from `tests/machine/image`. The drives are loop
devices. The instance metadata and the package are served on loopback, which the machine reaches as 10.0.2.2.
"""

import contextlib
import json
import re
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

IP, IMAGE, USER_DATA, PACKAGE = sys.argv[1:]
DRIVE_BYTES = 4 << 30
TIMEOUT = 900
TOKEN = "token"


def run(*words):
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


class Metadata(BaseHTTPRequestHandler):
    """Like IMDSv2, which the module requires, it answers only requests with a token."""

    def log_message(self, *_):
        pass

    def answer(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self):
        self.answer(200, TOKEN.encode())

    def do_GET(self):
        if self.path == "/package":
            return self.answer(200, Path(PACKAGE).read_bytes())
        if self.headers["X-aws-ec2-metadata-token"] != TOKEN:
            return self.answer(401)
        body = {
            "user-data": Path(USER_DATA).read_bytes(),
            "meta-data": b"instance-id\nlocal-hostname\npublic-keys/",
            "meta-data/instance-id": b"i-0123456789abcdef0",
            "meta-data/local-hostname": b"broker",
            "meta-data/public-keys": b"0=tests",
            "meta-data/public-keys/0/openssh-key": Path("key.pub").read_bytes(),
            "dynamic/instance-identity": b"document",
            "dynamic/instance-identity/document": b'{"instanceId": "i-0123456789abcdef0", "region": "eu-central-1"}',
        }.get(self.path.strip("/").partition("/")[2])
        self.answer(200 if body else 404, body or b"")


def ssh(script):
    options = ["BatchMode=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=ERROR", "ConnectTimeout=20"]
    command = ["ssh", "-F", "none", "-i", "key", "-p", "2222", *(f"-o{it}" for it in options), "debian@127.0.0.1", "sudo sh -e"]
    return subprocess.run(command, input=script, capture_output=True, text=True, timeout=TIMEOUT)


def shell(script):
    done = ssh(script)
    assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}{ssh('journalctl -n 40 -u strandline*').stdout}"
    return done.stdout.strip()


@contextlib.contextmanager
def booted():
    """The machine, from the end of cloud-init until an orderly shutdown."""
    command = ["qemu-system-x86_64", "-accel", "tcg", "-m", "2G", "-display", "none", "-serial", "file:console"]
    command += ["-kernel", f"{IMAGE}/vmlinuz", "-initrd", f"{IMAGE}/initrd.img", "-append", "root=/dev/vda rw console=ttyS0 mitigations=off"]
    command += ["-drive", "file=root,format=raw,if=virtio", "-nic", "user,model=virtio-net-pci,hostfwd=tcp:127.0.0.1:2222-:22"]
    # cloud-init asks for a token only on hardware that looks like Amazon's.
    command += ["-uuid", "ec2e1916-9099-7caf-fd21-012345abcdef", "-smbios", "type=1,serial=ec2e1916-9099-7caf-fd21-012345abcdef"]
    for number, drive in enumerate(drives):
        command += ["-drive", f"file={drive},format=raw,if=none,id=d{number}", "-device", f"nvme,drive=d{number},serial={number}"]
    console = Path("console")
    console.write_text("")
    machine = subprocess.Popen(command)
    try:
        deadline = time.monotonic() + TIMEOUT
        while not re.search("Cloud-init v.* finished", shown := console.read_text(errors="replace")):
            assert machine.poll() is None and time.monotonic() < deadline, shown[-4000:]
            time.sleep(1)
        result = shell("until [ -e /run/cloud-init/result.json ]; do sleep 1; done; cat /run/cloud-init/result.json")
        assert json.loads(result)["v1"]["errors"] == [], result + shown[-6000:]
        yield
        ssh("poweroff")
        machine.wait(TIMEOUT)
    finally:
        machine.kill()
        machine.wait()


def check_broker():
    shell("systemctl is-enabled strandline; until systemctl is-active strandline; do ! systemctl is-failed strandline-disk || exit 1; sleep 2; done")
    size = int(shell("lsblk --bytes --nodeps --noheadings --output SIZE $(findmnt --noheadings --output SOURCE /var/lib/strandline)"))
    assert 2 * DRIVE_BYTES < size <= 3 * DRIVE_BYTES, f"the three empty drives are not striped: {size} bytes"


def steps():
    with booted():
        check_broker()
        shell("strandline topic create orders; echo hello | strandline produce orders")
    print("first boot", flush=True)
    with booted():
        check_broker()
        assert shell("strandline consume orders") == "hello"
    print("reboot", flush=True)
    for drive in drives[1:]:
        run("blkdiscard", "--force", drive)
    with booted():
        check_broker()
        assert "orders" not in shell("strandline topic list")
        print("wiped drives", flush=True)
        shell("systemctl stop strandline strandline-disk; umount /var/lib/strandline; mdadm --stop /dev/md/strandline")
        members = shell("blkid --cache-file /dev/null --match-token TYPE=linux_raid_member --output device").split()
        headers = "; ".join(f"head -c 4M {member} | sha256sum" for member in members)
        shell(f"wipefs --all {members[0]}")
        before = shell(headers)
        assert ssh("systemctl start strandline").returncode != 0, "the broker starts without a drive of its array"
        assert shell(headers) == before, "an incomplete array was overwritten"
    print("an incomplete array", flush=True)


run(IP, "link", "set", "lo", "up")
run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "key")
run("cp", "--sparse=always", f"{IMAGE}/root", "root")
threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", 8000), Metadata).serve_forever, daemon=True).start()
with contextlib.ExitStack() as cleanup:
    drives = []
    for name in ("foreign", "first", "second", "third"):
        run("truncate", f"--size={DRIVE_BYTES}", name)
        drives.append(run("losetup", "--find", "--show", name))
        cleanup.callback(run, "losetup", "--detach", drives[-1])
    run("mkfs.ext4", "-q", drives[0])
    written = Path("foreign").stat().st_mtime_ns
    steps()
    assert Path("foreign").stat().st_mtime_ns == written, "the drive with foreign data was written to"
