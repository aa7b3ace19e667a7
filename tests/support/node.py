"""A complete node with the programs of the build under test, in private namespaces and folders."""
import atexit
import fcntl
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import warnings
from typing import Any, TextIO

from .cli import atoll_command, set_password_args
from .deploy import Node, certs, cleanup, guests, layout, new_password
from .paths import BUILD, LIBVIRT_CACHE
from .rest import ADMIN, Rest, create_admin_token
from .skips import require_root
from .wait import wait_for_api

warnings.simplefilter("ignore", ResourceWarning)

SERVICES = ["config-store", "compute-agent", "storage-agent", "sdn-agent", "api-gateway"]
ALL_SERVICES = [service.name for service in layout.RESIDENT]  # includes the HA services
# Matches the report of a sanitizer or a failed assertion in a log.
REPORTS = re.compile(r"ERROR: AddressSanitizer|runtime error:|ERROR: LeakSanitizer|WARNING: ThreadSanitizer|"
                     r"assertion .*failed|SUMMARY: UndefinedBehavior")
MACHINE = {"memory": 128, "cores": 1, "agent": "1", "ostype": "l26", "machine": "q35", "serial0": "socket"}


def free_number() -> tuple[int, TextIO]:
    """Returns a number that no other test node on this machine uses, and the lock that reserves it."""
    for number in range(100):
        lock = open(f"/run/lock/atoll-test-{number}", "w", encoding="utf-8")
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return number, lock
        except BlockingIOError:
            lock.close()
    raise AssertionError("100 test nodes are already running")


class NoProgress:
    """A silent replacement for the quickstart's progress display."""

    def progress(self, _detail: str) -> None:
        pass


class NodeEnv:
    """Starts the node. stop() shuts it down and fails if a service left a sanitizer report."""

    def __init__(self, name: str = "node1", **options: Any) -> None:
        require_root("namespaces, libvirt, containers")
        self.folder = tempfile.mkdtemp(prefix="atoll-test-")
        os.chmod(self.folder, 0o755)
        environment = {"UBSAN_OPTIONS": "print_stacktrace=1", "ASAN_OPTIONS": "abort_on_error=0",
                       **options.pop("environment", {})}
        self.number, self.number_lock = free_number()
        options = {"isolated": True, "accel": "tcg", "link": f"atltest{self.number}",
                   "network": f"10.254.{100 + self.number}", "libvirt_cache": LIBVIRT_CACHE,
                   "environment": environment, **options}
        name += f"-{self.number}" if self.number else ""
        self.node = Node(BUILD, os.path.join(self.folder, "run"), os.path.join(self.folder, "state"), name, **options)
        self.name = name
        self.quiet = NoProgress()
        self.stopped = False
        atexit.register(self.stop, False)
        cleanup.clean_up_on_sigterm(lambda: self.stop(False))
        self.start()

    def start(self) -> None:
        begin = time.monotonic()
        self.node.prepare()
        self.ca = certs.make(self.node.state_dir, self.name, [self.node.address])
        self.node.up()
        self.node.wait_ready(60)
        self.rest = Rest(self.node.url, self.ca)
        wait_for_api("the gateway to answer", 30, lambda: self.rest.get("/access/domains"))
        self.password = new_password()
        self.set_password(ADMIN, self.password)
        self.token = create_admin_token(self.rest, self.password, "test")
        self.rest = Rest(self.node.url, self.ca, self.token)
        print(f"node up after {time.monotonic() - begin:.1f} s", flush=True)

    # --- commands inside the node ---

    def run(self, *command: str, check: bool = True, timeout: float = 60,
            text_in: str | None = None) -> subprocess.CompletedProcess[str]:
        """Like subprocess.run(). A timeout also kills the children of nsenter, which would keep the pipes open."""
        words = self.node.enter(*command)
        with subprocess.Popen(words, stdin=subprocess.PIPE if text_in is not None else subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True) as child:
            try:
                out, errors = child.communicate(text_in, timeout)
            except BaseException:
                os.killpg(child.pid, signal.SIGKILL)
                raise
        done = subprocess.CompletedProcess(words, child.returncode, out, errors)
        if check:
            done.check_returncode()
        return done

    def atoll(self, *words: str, **options: Any) -> subprocess.CompletedProcess[str]:
        return self.run(*atoll_command(self.node.run_dir, *words), **options)

    def set_password(self, user: str, password: str, administrator: int = 1) -> None:
        self.atoll(*set_password_args(user, administrator), text_in=password + "\n")

    # --- guests ---

    def path(self, *parts: object) -> str:
        return f"/nodes/{self.name}" + "".join("/" + str(p) for p in parts)

    def set_up_storage(self) -> None:
        """Also turns the bin off, because many tests check that a deletion leaves nothing on the storage."""
        self.rest.put("/cluster/options", bin=0)
        guests.make_images(self.node, self.quiet)
        guests.make_storage(self.rest, self.node, self.quiet)
        self.rest.put("/storage/local", format="raw")  # the default of other storages; a test names qcow2 where it needs it
        guests.upload_disk(self.rest, self.node, self.quiet)
        guests.upload_template(self.rest, self.node, self.quiet)

    def make_vm(self, vmid: int = 100, start: bool = True, **more: Any) -> None:
        params = {**MACHINE, "vmid": vmid, "name": f"vm{vmid}", "boot": "order=virtio0",
                  "virtio0": f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}",
                  "net0": "virtio,bridge=vmbr0", **more}
        self.rest.wait(self.rest.post(self.path("qemu"), **params))
        if start:
            self.rest.wait(self.rest.post(self.path("qemu", vmid, "status", "start")))

    def make_ct(self, vmid: int = 101, start: bool = True, **more: Any) -> None:
        params = {"vmid": vmid, "hostname": f"ct{vmid}", "memory": 64, "swap": 0, "unprivileged": 1, "rootfs": "local:0",
                  "ostemplate": f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", "ostype": "unmanaged",
                  "net0": "name=eth0,bridge=vmbr0,ip=dhcp", **more}
        self.rest.wait(self.rest.post(self.path("lxc"), **params))
        if start:
            self.rest.wait(self.rest.post(self.path("lxc", vmid, "status", "start")))

    def wait_for_agent(self, vmid: int = 100, seconds: float = 120) -> None:
        wait_for_api(f"the guest agent of {vmid}", seconds,
                     lambda: self.rest.post(self.path("qemu", vmid, "agent", "ping")) is not None)

    def vm_address(self, vmid: int = 100) -> str | None:
        found = self.rest.get(self.path("qemu", vmid, "agent", "network-get-interfaces"))["result"]
        return guests.first_address(found, "name", lambda i: [a.get("ip-address") for a in i.get("ip-addresses", [])])

    def ct_address(self, vmid: int = 101) -> str | None:
        return guests.first_address(self.rest.get(self.path("lxc", vmid, "interfaces")), "name",
                                    lambda i: [i.get("inet")])

    # --- processes ---

    def pid(self, service: str) -> int:
        return next(r["pid"] for r in self.node.services() if r["name"] == "atoll-" + service)

    def kill(self, *services: str) -> dict[str, int]:
        """kill -9; returns the pids that were killed."""
        pids = {service: self.pid(service) for service in services}
        for pid in pids.values():
            os.kill(pid, 9)
        return pids

    def wait_restarted(self, old_pids: dict[str, int], seconds: float = 10) -> None:
        """Waits until each killed service has restarted and is ready."""
        def all_new():
            rows = {r["name"].removeprefix("atoll-"): r for r in self.node.services()}
            return all(rows[s]["health"] == "ok" and rows[s]["pid"] != pid for s, pid in old_pids.items())
        wait_for_api("killed services to be back", seconds, all_new, 0.02)

    def qemu_pids(self) -> list[int]:
        return sorted(int(p) for p in self.run("pgrep", "-x", "qemu-system-x86", check=False).stdout.split())

    def ct_pids(self) -> list[int]:
        """Returns the pids, inside the node, of the containers' init processes: the children of the LXC monitors."""
        rows = [line.split(None, 2) for line in self.run("ps", "-eo", "pid=,ppid=,args=").stdout.splitlines()]
        monitors = {row[0] for row in rows if row[2].startswith("[lxc monitor]")}
        return sorted(int(row[0]) for row in rows if row[1] in monitors)

    # --- logs and shutdown ---

    def log_text(self, service: str) -> str:
        try:
            with open(os.path.join(self.node.log_dir, "atoll-" + service, "current"), encoding="utf-8",
                      errors="replace") as text:
                return text.read()
        except OSError:
            return ""

    def reports(self) -> list[str]:
        found = []
        for service in ALL_SERVICES:
            text = self.log_text(service)
            match = REPORTS.search(text)
            if match:
                found.append(f"atoll-{service}:\n" + text[max(0, match.start() - 500):match.start() + 8000])
        return found

    def stop(self, check: bool = True) -> None:
        if self.stopped:
            return
        self.stopped = True
        self.node.down()
        found = self.reports()
        if check and found:
            raise AssertionError("a service left a report:\n" + "\n".join(found))
        self.number_lock.close()
        if os.environ.get("ATL_KEEP"):
            print("kept", self.folder)
        else:
            shutil.rmtree(self.folder, ignore_errors=True)


class Ping(threading.Thread):
    """Pings an address from inside the node ten times a second. stop() returns (sent, received), without the last packets
    that were still in flight: an emulated guest replies slowly."""

    IN_FLIGHT = 10  # packets: one second

    def __init__(self, env: NodeEnv, address: str) -> None:
        super().__init__(daemon=True)
        self.process = subprocess.Popen(env.node.enter("ping", "-n", "-i", "0.1", "-W", "2", address),
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.output = ""
        self.start()

    def run(self) -> None:
        self.output = self.process.stdout.read()

    def stop(self) -> tuple[int, int]:
        time.sleep(0.3)
        for pid in [*cleanup.children(self.process.pid), self.process.pid]:
            cleanup.send(pid, signal.SIGINT)
        self.process.wait(timeout=10)
        self.join(timeout=5)
        self.process.stdout.close()
        match = re.search(r"(\d+) packets transmitted", self.output)
        if not match:
            raise AssertionError("unexpected output of ping: " + self.output)
        answered = {int(number) for number in re.findall(r"icmp_seq=(\d+) ttl=", self.output)}
        sent, last = int(match.group(1)), max(answered, default=0)
        return last if sent - last <= self.IN_FLIGHT else sent, len(answered)
