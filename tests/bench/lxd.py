"""Starts Debian's Incus or LXD in a private folder and calls its REST API over its socket. The caller must be in private
mount and network namespaces, with cgroups at /sys/fs/cgroup and a bridge vmbr0."""
import contextlib
import glob
import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

NAME = "atoll-bench"


class Absent(Exception):
    """LXD cannot run on this machine. The message gives the reason."""


class Missing(Absent):
    """The object of a request does not exist."""


class Link(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("lxd", timeout=600)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


class Lxd:
    """The daemon, without storages or images. stop() cleans up."""

    def __init__(self, folder, start_s=30):
        program = shutil.which("/usr/libexec/incus/incusd") or shutil.which("lxd")
        if program is None:
            raise Absent("it is not installed (package lxd or incus-base)")
        self.folder = folder
        os.makedirs(folder)
        self.groups = set(self.cgroups())
        self.log = open(os.path.join(folder, "lxd.log"), "wb")  # pylint: disable=consider-using-with
        self.process = subprocess.Popen([program], stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log,
                                        env={**os.environ, "LXD_DIR": folder, "INCUS_DIR": folder}, start_new_session=True)
        self.link = Link(os.path.join(folder, "unix.socket"))
        try:
            self.wait_ready(start_s)
        except BaseException as error:
            self.stop()
            if isinstance(error, (OSError, subprocess.CalledProcessError)):
                raise Absent(str(error)) from error
            raise

    def wait_ready(self, seconds):
        end = time.monotonic() + seconds
        while True:
            try:
                return self.call("GET", "/1.0")
            except OSError as error:
                self.link.close()
                if self.process.poll() is not None or time.monotonic() > end:
                    raise Absent(f"its daemon did not start: {self.last_log_line() or error}") from error
            time.sleep(0.05)

    @staticmethod
    def cgroups():
        """Returns the cgroups that LXD may leave behind, including liblxc's pivot."""
        return [path for name in (f"lxc.monitor.{NAME}*", f"lxc.payload.{NAME}*", "lxc.pivot")
                for base in ("/sys/fs/cgroup/*/", "/sys/fs/cgroup/") for path in glob.glob(base + name)]

    def last_log_line(self):
        with open(os.path.join(self.folder, "lxd.log"), encoding="utf-8", errors="replace") as text:
            lines = text.read().strip().splitlines()
        return lines[-1] if lines else ""

    def call(self, method, path, body=None, kind="application/json"):
        """Returns the answer's metadata. Waits for the end of an asynchronous operation."""
        return self.finish(self.begin(method, path, body, kind))

    def begin(self, method, path, body=None, kind="application/json"):
        data = json.dumps(body) if isinstance(body, dict) else body
        self.link.request(method, path, body=data, headers={"Content-Type": kind})
        answer = json.loads(self.link.getresponse().read())
        if answer["type"] == "error":
            raise (Missing if answer["error_code"] == 404 else Absent)(f"{method} {path}: {answer['error']}")
        return answer

    def finish(self, answer):
        if answer["type"] != "async":
            return answer["metadata"]
        done = self.call("GET", answer["operation"] + "/wait")
        if done["status_code"] != 200:
            raise Absent(f"{done['description']}: {done['err']}")
        return done["metadata"]

    def add_image(self, template: str) -> str:
        """Makes an image of a template's files, and returns its fingerprint."""
        with tempfile.TemporaryDirectory(dir=self.folder) as image:
            Path(image, "metadata.yaml").write_text("architecture: x86_64\ncreation_date: 1700000000\n", encoding="ascii")
            Path(image, "rootfs").mkdir()
            subprocess.run(["tar", "-C", f"{image}/rootfs", "--numeric-owner", "-xf", template], check=True)
            packing = "--zstd" if template.endswith(".zst") else "--gzip"
            data = subprocess.check_output(["tar", "-C", image, "--numeric-owner", packing, "-c", "metadata.yaml", "rootfs"])
        return str(self.call("POST", "/1.0/images", data, "application/octet-stream")["fingerprint"])

    def stop(self):
        if self.process.poll() is None:
            with contextlib.suppress(Absent, OSError, http.client.HTTPException):
                self.link.close()
                end = time.monotonic() + 60
                while self.call("GET", "/1.0/operations").get("running") and time.monotonic() < end:
                    time.sleep(0.2)  # a container that is still starting would outlive the daemon
                for row in self.call("GET", "/1.0/instances?recursion=1"):
                    if row["status"] != "Stopped":
                        self.call("PUT", f"/1.0/instances/{row['name']}/state", {"action": "stop", "force": True})
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        self.link.close()
        self.log.close()
        for left in set(self.cgroups()) - self.groups:
            subprocess.run(["find", left, "-depth", "-type", "d", "-exec", "rmdir", "{}", "+"], check=False,
                           stderr=subprocess.DEVNULL)


def unmount(folder: str) -> None:
    """Removes the mounts that a daemon has left below its folder."""
    for line in reversed(Path("/proc/self/mounts").read_text(encoding="utf-8").splitlines()):
        if line.split()[1].startswith(folder + "/"):
            subprocess.run(["umount", "--lazy", line.split()[1]], check=True)
