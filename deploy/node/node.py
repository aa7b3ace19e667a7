"""Starts, stops and inspects a node: its folders, its first process and its services."""
import contextlib
import json
import os
import secrets
import shlex
import shutil
import signal
import subprocess
from collections.abc import Callable

import cleanup
import daemons
import layout
import libvirtd
import supervisor
from supervisor import wait_until

NAMESPACES = ["--net", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]
LXCFS = "/var/lib/lxcfs"
Progress = Callable[[str], None]


BRIDGE = """# Guests: a private network behind NAT, addresses by DHCP.
auto vmbr0
iface vmbr0 inet static
	address 10.10.10.1/24
	bridge-ports none
	bridge-stp off
	bridge-fd 0
	atoll-nat yes
	atoll-dhcp-range 10.10.10.100 10.10.10.199
"""


def host_has_bridge():
    try:
        with open("/etc/network/interfaces", encoding="utf-8") as text:
            return "vmbr0" in text.read()
    except OSError:
        return False


class NodeError(Exception):
    """A failed action, with its cause and advice for the user."""

    def __init__(self, what, why, advice=""):
        super().__init__(f"{what}: {why}")
        self.what, self.why, self.advice = what, why, advice


def own_mount_namespace() -> str:
    """Names the caller's mount namespace by its first process. In a container, root may not read that of process 1."""
    paths = (f"/proc/{pid}/ns/mnt" for pid in sorted(filter(str.isdigit, os.listdir("/proc")), key=int))
    return next(path for path in paths if os.path.exists(path) and os.path.samefile(path, "/proc/self/ns/mnt"))


class Node:
    """The settings of a node. Creating the object changes nothing; up() starts the node."""

    def __init__(self, build_dir, run_dir="/run/atoll", state_dir="/var/lib/atoll", name=None, **options):
        self.build_dir = build_dir
        self.bin_dir = os.path.join(build_dir, "bin")
        self.run_dir = run_dir
        self.state_dir = state_dir
        self.name = name or os.uname().nodename.split(".")[0]
        self.isolated = options.get("isolated", False)
        self.accel = options.get("accel", "auto")
        self.link = options.get("link", "atoll0")
        self.network = options.get("network", "10.254.77")
        self.host_number = options.get("host_number", 0)  # network.host_number is a /30: host +1, node +2
        self.cluster_address = options.get("cluster_address")  # address for other nodes; None: not set yet
        self.cgroup_name = options.get("cgroup_name")
        self.extra = options.get("extra", {})  # service -> more options
        self.environment = options.get("environment", {})
        self.port = options.get("port", 8006)
        self.host_libvirt = options.get("host_libvirt")  # None: detect
        self.lxcfs = options.get("lxcfs", not self.isolated)
        self.libvirt_cache = options.get("libvirt_cache", os.path.join(state_dir, "libvirt-cache"))
        self.has_etc_pve = options.get("etc_pve", run_dir == "/run/atoll")  # only a machine's main node takes that folder
        self.shared_dirs = options.get("shared_dirs", [])  # an isolated node shares these folders with the machine
        self.private = os.path.join(run_dir, "private")
        self.service_dir = os.path.join(run_dir, "sv")
        self.log_dir = os.path.join(state_dir, "log")
        self.pid_file = os.path.join(run_dir, "node.json")

    # --- state ---

    @property
    def address(self):
        return f"{self.network}.{self.host_number + 2}" if self.isolated else "127.0.0.1"

    @property
    def url(self):
        return f"https://{self.address}:{self.port}"

    @property
    def cgroup(self):
        return self.cgroup_name or "atoll-" + self.name

    def saved(self):
        try:
            with open(self.pid_file, encoding="utf-8") as text:
                return json.load(text)
        except (OSError, ValueError):
            return None

    def program(self, name):
        return os.path.join(self.bin_dir, name)

    def log_of(self, name):
        """Returns the location of a service's log."""
        return os.path.join(self.log_dir, name, "current")

    def init_pid(self):
        """Returns the pid of the node's first process, or None. The start time guards against pid reuse."""
        saved = self.saved()
        if saved and cleanup.start_time(saved["pid"]) == saved["start"]:
            return saved["pid"]
        return None

    def running(self):
        return self.init_pid() is not None

    def enter(self, *command):
        """Returns a command line that runs the command inside the node."""
        pid = self.init_pid()
        if pid is None:
            raise NodeError("enter the node", "it is not running", "start it with deploy/quickstart")
        spaces = ["--mount", "--net", "--uts", "--ipc", "--pid", "--cgroup"] if self.isolated else ["--mount"]
        return ["nsenter", "-t", str(pid), *spaces, "--root", "--wd", "--", *command]

    def services(self):
        """Returns name, pid (in the caller's namespace) and health of each service and each enabled cluster daemon."""
        rows = []
        pid_of = cleanup.outer_pids(self.init_pid()) if self.isolated and self.running() else {}
        for name in self.service_names():
            inner = supervisor.read_pid(self.service_dir, name) if self.running() else None
            service = name.removeprefix("atoll-")
            ready = supervisor.ready_pid(self.run_dir, service) == inner or not name.startswith("atoll-")
            health = "down" if inner is None else "ok" if ready else "starting"
            rows.append({"name": name, "pid": pid_of.get(inner, inner) if inner else None, "health": health})
        return rows

    def service_names(self):
        names = ["atoll-" + s.name for s in layout.RESIDENT]
        if os.path.isdir(os.path.join(self.service_dir, "libvirtd")):
            names.append("libvirtd")
        on_demand = [*daemons.NAMES, *("atoll-" + name for name in layout.ON_DEMAND)]
        return names + [name for name in on_demand if supervisor.is_enabled(self.service_dir, name)]

    def options_of(self, service):
        options = list(self.extra.get(service, []))
        if service == "api-gateway":
            options += ["--listen", self.listen(), "--openapi", os.path.join(self.build_dir, "gen", "openapi.json")]
            if os.path.isdir(os.path.join(self.build_dir, "web")):  # a build without Node.js has no page
                options += ["--web", os.path.join(self.build_dir, "web")]
        if service in ("sdn-agent", "network-apply"):
            options += ["--interfaces", self.interfaces_file()]
        if service == "config-store":
            options += ["--pam-helper", layout.pam_helper(self.state_dir), "--supervisor", self.service_dir,
                        "--tasks-dir", self.state_dir]
        if service == "compute-agent" and "--driver" not in options:
            options += ["--accel", self.accel, "--libvirt-uri", self.libvirt_uri()]
        return options

    @property
    def mount_point(self) -> str:
        if self.has_etc_pve:
            return layout.ETC_PVE
        return "/dev/shm/pve" if self.isolated else os.path.realpath(os.path.join(self.run_dir, "pve"))

    def mount_command(self) -> list[str]:
        """Returns the prefix of config-fs. Every node has its own mounts, but the machine's shells must see this one."""
        shown_in = [] if self.isolated else ["--also-in", own_mount_namespace()]
        return [self.program("atoll-config-mount"), *shown_in, self.mount_point]

    def unmount_command(self) -> list[str]:
        return [self.program("atoll-config-mount"), "--clean", self.mount_point]

    def listen(self):
        return f"[::]:{self.port}" if os.path.exists("/proc/net/if_inet6") else f"0.0.0.0:{self.port}"

    def libvirt_uri(self):
        return "qemu:///system"

    # --- up ---

    def prepare(self):
        missing = [s.name for s in layout.RESIDENT if not os.access(self.program("atoll-" + s.name), os.X_OK)]
        if missing:
            raise NodeError("start the services", f"atoll-{missing[0]} is not in {self.bin_dir}", "build first")
        layout.make_users()
        layout.make_run_dir(self.run_dir)
        layout.make_state_dir(self.state_dir)
        os.makedirs(self.private, exist_ok=True)
        os.makedirs(self.service_dir, exist_ok=True)
        os.makedirs(self.log_dir, exist_ok=True)
        layout.install_setuid_programs(self.bin_dir, self.state_dir)
        subprocess.run([os.path.join(layout.TOP, "deploy", "node", "keep-firmware.sh"), self.state_dir], check=True)
        self.write_interfaces()
        supervisor.write_services(self)
        daemons.write(self)
        if self.wants_own_libvirtd():
            libvirtd.write(self)
        if self.lxcfs and os.path.exists("/usr/bin/lxcfs") and not os.path.ismount(LXCFS):
            os.makedirs(LXCFS, exist_ok=True)
            supervisor.write_service(os.path.join(self.service_dir, "lxcfs"), "the files in /proc of containers",
                                     ["/usr/bin/lxcfs", "-f", "-p", os.path.join(self.private, "lxcfs.pid"), LXCFS],
                                     os.path.join(self.log_dir, "lxcfs"))

    def wants_own_libvirtd(self):
        if self.host_libvirt is not None:
            return not self.host_libvirt
        return self.isolated or not libvirtd.host_has_one()

    def write_env(self):
        """Writes the variables for inside.sh."""
        shared = {"/var/tmp", layout.TOP, self.build_dir, self.run_dir, self.state_dir, *self.shared_dirs}
        values = {"NODE_NAME": self.name, "NODE_ISOLATED": int(self.isolated), "NODE_PRIVATE": self.private,
                  "NODE_SERVICES": self.service_dir, "NODE_STATE": self.state_dir,
                  "NODE_SHARED": "\n".join(sorted(map(os.path.realpath, shared))),
                  "NODE_CGROUP": self.cgroup, "NODE_ADDRESS": self.address,
                  "NODE_PEER": f"{self.network}.{self.host_number + 1}",
                  "NODE_LIBVIRT": "own" if self.wants_own_libvirtd() else "host"}
        path = os.path.join(self.private, "env")
        with open(path, "w", encoding="utf-8") as out:
            out.writelines(f"{key}={shlex.quote(str(value))}\n" for key, value in values.items())
        return path

    def write_interfaces(self):
        """Writes the node's interfaces file: the host's file, plus a guest bridge if the host has none."""
        path = self.interfaces_file()
        os.makedirs(os.path.dirname(path), exist_ok=True)
        if os.path.exists(path):
            return
        host = "" if self.isolated else "source /etc/network/interfaces\n\n"
        with open(path, "w", encoding="utf-8") as out:
            out.write(host + ("" if host and host_has_bridge() else BRIDGE))

    def interfaces_file(self):
        return os.path.join(self.state_dir, "interfaces")

    def up(self):
        """Starts the node unless it is running. Returns whether it was started."""
        if self.running():
            return False
        self.prepare()
        # Treat this as a boot, so that guests with `onboot` start although the kernel's boot id is unchanged.
        with contextlib.suppress(FileNotFoundError):
            os.unlink(os.path.join(self.state_dir, "compute-agent", "boot-id"))
        before = cleanup.snapshot(self)
        env = self.write_env()
        inside = os.path.join(layout.TOP, "deploy", "node", "inside.sh")
        spaces = NAMESPACES if self.isolated else ["--mount"]
        log = os.open(os.path.join(self.log_dir, "node.log"), os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC,
                      0o640)
        environment = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8",
                       **self.environment}
        child = subprocess.Popen(["unshare", *spaces, inside, env], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                 start_new_session=True, cwd="/", env=environment)
        os.close(log)
        pid = self.first_process(child)
        before.update({"pid": pid, "start": cleanup.start_time(pid), "launcher": child.pid, "isolated": self.isolated,
                       "name": self.name, "build_dir": self.build_dir, "accel": self.accel, "network": self.network,
                       "link": self.link, "state_dir": self.state_dir, "port": self.port})
        with open(self.pid_file, "w", encoding="utf-8") as out:
            json.dump(before, out)
        os.chmod(self.pid_file, 0o600)
        if self.isolated:
            self.link_up(pid)
        self.change_lxc_path("add", os.path.join(self.run_dir, "lxc"))
        return True

    def change_lxc_path(self, *words: str) -> None:
        """Only the machine's main node changes the default folder of liblxc. inside.sh serves an isolated one."""
        if not self.isolated and self.run_dir == "/run/atoll":
            subprocess.run([os.path.join(layout.TOP, "deploy", "node", "lxc-path.sh"), *words], check=True)

    def first_process(self, child):
        """Returns the first process: the child of unshare with a pid namespace, otherwise unshare itself."""
        if not self.isolated:
            return child.pid
        found = wait_until(5, lambda: cleanup.children(child.pid) or child.poll() is not None)
        if not found or found is True:
            raise NodeError("start the node", "it exited immediately", f"see {self.log_dir}/node.log")
        return found[0]

    def link_up(self, pid):
        """Connects this network namespace to the node's with a veth pair."""
        subprocess.run(["ip", "link", "del", self.link], stderr=subprocess.DEVNULL, check=False)
        subprocess.run(["ip", "link", "add", self.link, "type", "veth", "peer", "name", "eth0", "netns", str(pid)],
                       check=True)
        subprocess.run(["ip", "addr", "add", f"{self.network}.{self.host_number + 1}/30", "dev", self.link], check=True)
        subprocess.run(["ip", "link", "set", self.link, "up"], check=True)

    def wait_ready(self, seconds=30, names=None):
        """Waits until every service is ready. On timeout, raises with the log of the first unready service."""
        names = names or self.service_names()

        def missing():
            return [r["name"] for r in self.services() if r["name"] in names and r["health"] != "ok"]

        wait_until(seconds, lambda: not missing() or not self.running())
        left = missing()
        if left:
            raise NodeError("start the services", f"{', '.join(left)} not ready within {seconds:.0f} s",
                            f"its log:\n{self.log_tail(left[0])}")

    def log_tail(self, name, lines=8):
        path = self.log_of(name)
        try:
            with open(path, encoding="utf-8", errors="replace") as text:
                return "".join("    " + line for line in text.readlines()[-lines:]) + f"    (full log: {path})"
        except OSError:
            return f"    no log at {path}; see {self.log_dir}/node.log"

    def control(self, service, command):
        return supervisor.control(self.service_dir, service, command)

    def change_programs(self):
        """Restarts the services one by one from this build, like a package upgrade."""
        layout.install_setuid_programs(self.bin_dir, self.state_dir)
        supervisor.write_services(self)
        for row in self.services():
            if row["name"].startswith("atoll-"):
                self.restart(row["name"], row["pid"])

    def restart(self, name, old):
        def is_new():
            row = next(r for r in self.services() if r["name"] == name)
            return row["pid"] not in (None, old) and row["health"] == "ok"
        self.control(name, "t")
        if not wait_until(30, is_new):
            raise NodeError(f"restart {name}", "it is not ready within 30 s", f"its log:\n{self.log_tail(name)}")

    # --- down ---

    def down(self, releases_locks: bool = True, progress: Progress = lambda _: None) -> bool:
        """Stops the node's processes and undoes its changes. Returns False if there was no node.
        If releases_locks is false, the method does not wait for the HA services; that is safe only if no watchdog runs."""
        saved = self.saved()
        if saved is None:
            return False
        self.isolated = saved["isolated"]
        pid = self.init_pid()
        if pid is not None:
            self.stop_services(releases_locks, progress)
            self.stop_processes(pid)
        cleanup.restore(self, saved)
        self.change_lxc_path("remove")
        if not self.isolated and os.path.exists(self.unmount_command()[0]):
            subprocess.run(self.unmount_command(), check=False)
        shutil.rmtree(self.run_dir, ignore_errors=True)
        return True

    def stop_services(self, releases_locks: bool = True, progress: Progress = lambda _: None) -> None:
        """The HA services stop first, because they need the quorum to release their locks.
        If ha-lrm keeps its lock, the watchdog resets the machine."""
        if releases_locks:
            self.release_lock(progress)
            self.stop_and_wait("ha-crm", progress)
        for name in self.service_names():
            self.control(name, "d")
        wait_until(10, lambda: not any(r["pid"] for r in self.services()))

    def release_lock(self, progress: Progress) -> None:
        """Stops ha-lrm. It empties its ready file only at a clean exit, which it makes with a disarmed watchdog."""
        was_running = self.is_running("atoll-ha-lrm")
        self.stop_and_wait("ha-lrm", progress)
        if was_running and supervisor.ready_pid(self.run_dir, "ha-lrm") is not None:
            self.control("atoll-ha-lrm", "u")
            raise NodeError("stop atoll-ha-lrm", "it died before it released the node's lock, so it was started again",
                            f"run this again; its log:\n{self.log_tail('atoll-ha-lrm')}")

    def is_running(self, name: str) -> bool:
        return supervisor.read_pid(self.service_dir, name) is not None

    def stop_and_wait(self, service: str, progress: Progress) -> None:
        name, seconds = "atoll-" + service, supervisor.stop_timeout(service)

        def has_ended() -> bool:
            progress(f"waiting for {name} to stop")
            return not self.is_running(name)

        self.control(name, "d")
        if not wait_until(seconds, has_ended):
            raise NodeError(f"stop {name}", f"it still runs after {seconds} s, so the node keeps running",
                            f"try again when it has ended; its log:\n{self.log_tail(name)}")

    def stop_processes(self, pid):
        """Stops the children of the stopped services, and then the first process."""
        if self.isolated:
            os.kill(pid, signal.SIGKILL)  # the kernel ends the whole pid namespace with it
        else:
            if os.path.exists(self.program("atoll-sdn-agent")):
                cleanup.tear_network_down(self.enter(self.program("atoll-sdn-agent")), self)
            cleanup.end_tree(pid)
        wait_until(10, lambda: not os.path.exists(f"/proc/{pid}") or cleanup.is_zombie(pid))
        cleanup.reap(pid, (self.saved() or {}).get("launcher"))

    def power_off(self, after_kill=lambda: None):
        """Kills an isolated node at once, like a power cut. Its files stay."""
        pid = self.init_pid()
        os.kill(pid, signal.SIGKILL)
        after_kill()
        wait_until(10, lambda: not os.path.exists(f"/proc/{pid}") or cleanup.is_zombie(pid))
        saved = self.saved()
        cleanup.reap(pid, saved.get("launcher"))
        cleanup.restore(self, saved)
        shutil.rmtree(self.run_dir, ignore_errors=True)  # a machine that boots finds /run empty


def new_password():
    return secrets.token_urlsafe(15)
