"""The testbed: several complete nodes on one machine, in separate namespaces that a switch connects."""
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from .cli import atoll_command, set_password_args
from .commands import run
from .deploy import Node, NodeError, certs, cleanup, envfile, guests, new_password
from .host_lock import host_lock
from .namespaces import Switch
from .paths import BUILD, LIBVIRT_CACHE, TOP
from .plugins import detach_devices
from .rest import ADMIN, ApiError, Rest, create_admin_token, gateway_answers, sees_nodes, try_join_token
from .wait import wait_until

FREEZER = "/sys/fs/cgroup/freezer"
Which = int | str  # a node, by number or by name ("n2")


def etcdctl_command(folder: str, addresses: list[str]) -> list[str]:
    """Returns an etcdctl command that uses the certificates in this folder."""
    return ["env", "ETCDCTL_API=3", "etcdctl", "--endpoints", ",".join(f"{address}:2379" for address in addresses),
            "--cacert", f"{folder}/ca.pem", "--cert", f"{folder}/node.pem", "--key", f"{folder}/node.key"]


def first_free_slot() -> int:
    """Returns a number for links and networks that no other testbed uses."""
    taken = {int(link[2:link.index("n")]) for link in cleanup.links() if re.fullmatch(r"tb\d+n\d+", link)}
    return next(slot for slot in range(16) if slot not in taken)


class Testbed:
    """Nodes n1..nN. Each has eth0 to this machine (10.253.SLOT.4i+2) and eth1 on the switch (10.77.0.i)."""

    node_class = Node

    def __init__(self, name: str = "testbed", build_dir: str = BUILD, persistent: bool = False) -> None:
        """A persistent testbed outlives this program."""
        if not re.fullmatch(r"[a-z0-9][a-z0-9_-]{0,31}", name):
            raise NodeError("name the testbed", f"'{name}' is not a valid name", "use lowercase letters and digits")
        self.name = name
        self.persistent = persistent
        self.build_dir = build_dir
        self.run_dir = f"/run/atoll-{name}"
        self.state_dir = f"/var/lib/atoll-{name}"
        self.env_file = os.path.join(TOP, "build", f"{name}.env")
        self.switch = Switch(f"{name}-switch")
        self.file = os.path.join(self.state_dir, "testbed.json")
        self.state = self.load()

    def load(self) -> dict[str, Any]:
        try:
            with open(self.file, encoding="utf-8") as text:
                return json.load(text)
        except (OSError, ValueError):
            return {"nodes": 0, "slot": 0}

    def save(self) -> None:
        os.makedirs(self.state_dir, exist_ok=True)
        with open(self.file, "w", encoding="utf-8") as out:
            json.dump(self.state, out)
        os.chmod(self.file, 0o600)

    # --- nodes ---

    def numbers(self) -> range:
        return range(1, self.state["nodes"] + 1)

    def node(self, which: Which) -> Node:
        """A node by number or name ("n2")."""
        i = int(str(which).removeprefix("n"))
        if i not in self.numbers():
            raise NodeError(f"find node {which}", f"the testbed has n1 to n{self.state['nodes']}", "see tests/testbed status")
        slot = self.state["slot"]
        build_dir = self.state.get("builds", {}).get(str(i), self.build_dir)
        return self.node_class(build_dir, os.path.join(self.run_dir, f"n{i}"), os.path.join(self.state_dir, f"n{i}"), f"n{i}",
                               isolated=True, accel="tcg", link=f"tb{slot}n{i}", network=f"10.253.{slot}",
                               host_number=4 * i, cluster_address=self.address(i),
                               libvirt_cache=LIBVIRT_CACHE, shared_dirs=[self.state_dir],
                               cgroup_name=f"atoll-{self.name}-n{i}", environment=self.state.get("environment", {}),
                               extra={"watchdog": ["--device", "unix:" + os.path.join(self.state_dir, f"n{i}.dog")]})

    def address(self, which: Which) -> str:
        return f"10.77.0.{int(str(which).removeprefix('n'))}"

    def rest(self, which: Which) -> Rest:
        i = str(which).removeprefix("n")
        return Rest(self.node(i).url, self.state["cacert"][i], self.state["tokens"][i])

    # --- up ---

    def start_watchdogs(self) -> None:
        """Starts the nodes' watchdogs (watchdogs.py) in a process outside the nodes."""
        self.watchdog_log = os.path.join(self.state_dir, "watchdogs.log")
        command = [sys.executable, "-m", "support.watchdogs", self.name, self.watchdog_log, str(self.state["nodes"])]
        with open(os.path.join(self.state_dir, "watchdogs.err"), "w", encoding="utf-8") as errors:
            child = subprocess.Popen(command, cwd=os.path.join(TOP, "tests"), stdin=subprocess.DEVNULL,
                                     stdout=errors, stderr=errors, start_new_session=True)
        self.state["dogs"] = child.pid
        self.save()
        last = os.path.join(self.state_dir, f"n{self.state['nodes']}.dog")
        if not wait_until(10, lambda: os.path.exists(last)):
            raise NodeError("start the watchdogs", "they did not start within 10 s", f"see {self.state_dir}/watchdogs.err")

    def watchdog_events(self) -> list[dict[str, Any]]:
        """Returns the watchdogs' events: {"node", "what", "time" (CLOCK_MONOTONIC)}."""
        try:
            with open(os.path.join(self.state_dir, "watchdogs.log"), encoding="utf-8") as lines:
                return [json.loads(line) for line in lines if line.endswith("\n")]
        except OSError:
            return []

    def stop_watchdogs(self) -> None:
        pid = self.state.get("dogs")
        if pid is None:
            return
        try:
            with open(f"/proc/{pid}/cmdline", encoding="utf-8") as text:
                ours = "support.watchdogs" in text.read()
            if ours:
                os.kill(pid, signal.SIGTERM)
                wait_until(5, lambda: not os.path.exists(f"/proc/{pid}") or cleanup.is_zombie(pid))
                cleanup.reap(pid)
        except OSError:
            pass

    def up(self, count: int) -> None:
        if self.state["nodes"]:
            raise NodeError("start the testbed", "it is already running", "stop it with tests/testbed down")
        for folder in (self.run_dir, self.state_dir):
            if os.path.isdir(folder) and os.listdir(folder):
                raise NodeError("start the testbed", f"{folder} already exists and is not a testbed's folder",
                                "use another --name")
        if shutil.which("etcd") is None or shutil.which("corosync") is None:
            run(os.path.join(TOP, "tools", "install-packages.sh"), "build", "run", "guest", "launcher", "test", "long")
        os.makedirs(LIBVIRT_CACHE, exist_ok=True)
        if not self.persistent:
            cleanup.clean_up_on_sigterm(self.down)
        with host_lock():
            self.state = {"nodes": count, "slot": first_free_slot(), "tokens": {}, "cacert": {}, "cuts": [],
                          "environment": {"ASAN_OPTIONS": "detect_leaks=0"}}
            self.save()
            self.set_unreachable_route("replace")
            self.start_watchdogs()
            self.make_switch()
            for i in self.numbers():
                self.start_node(i)
        for i in self.numbers():
            self.node(i).wait_ready(60)
        for i in self.numbers():
            self.make_admin(i)
        self.write_env()

    def make_cluster(self, name: str = "testbed", first_votes: int = 1) -> None:
        """Joins all nodes into a cluster. From then on, all nodes have the first node's users and tokens.

        Two nodes accept HA resources only if the first one has two votes."""
        self.atoll(1, "cluster", "create", name, "--link0", self.address(1), "--votes", str(first_votes))
        for i in list(self.numbers())[1:]:
            token = wait_until(20, self.join_token, 0.2)
            self.atoll(i, "cluster", "join", self.address(1), "--token", token, "--link0", self.address(i))
            self.state["tokens"][str(i)] = self.state["tokens"]["1"]
            self.save()
        if not wait_until(30, lambda: all(self.sees_all(i) for i in self.numbers()), 0.2):
            raise NodeError("make a cluster", "the nodes do not see each other within 30 s", f"logs: {self.state_dir}/n*/log")
        self.write_env()

    def join_token(self) -> str | None:
        return try_join_token(self.rest(1))

    def sees_all(self, which: Which) -> bool:
        return sees_nodes(self.rest(which), [f"n{i}" for i in self.numbers()])

    def atoll(self, which: Which, *words: str, **options: Any) -> subprocess.CompletedProcess[str]:
        return self.exec(which, *atoll_command(self.node(which).run_dir, *words, build_dir=self.build_dir), **options)

    def make_guests(self) -> None:
        """Starts VM 100+N and container 200+N on each node. Their images are built from Debian's kernel and busybox."""
        self.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        for i in self.numbers():
            self.make_vm(i, 100 + i)
            self.make_ct(i, 200 + i)

    def upload_images(self, *images: tuple[str, str]) -> None:
        """Creates the storage `local` and uploads the images (content, file) to every node. The default is the template."""
        guests.make_images(None, None)
        for i in self.numbers():
            rest = self.rest(i)
            if guests.STORAGE not in [s["storage"] for s in rest.get("/storage")]:
                rest.post("/storage", storage=guests.STORAGE, type="dir", path="/srv/local",
                          content="images,rootdir,iso,vztmpl,import,backup,snippets")
                if not self.persistent:  # many tests check that a deletion leaves nothing on the storage
                    with contextlib.suppress(ApiError):  # an old release has no bin
                        rest.put("/cluster/options", bin=0)
            for content, image in images or [("vztmpl", guests.TEMPLATE)]:
                rest.wait(rest.upload(f"n{i}", guests.STORAGE, content, image, lambda *_: None))

    def make_vm(self, which: Which, vmid: int, through: Which | None = None) -> None:
        rest = self.rest(through or which)
        rest.wait(rest.post(f"/nodes/n{which}/qemu", vmid=vmid, name=f"vm{vmid}", memory=128, agent="1", machine="q35",
                            serial0="socket", ostype="l26", boot="order=virtio0", net0="virtio,bridge=vmbr0",
                            virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}"))
        rest.wait(rest.post(f"/nodes/n{which}/qemu/{vmid}/status/start"), 120)

    def make_ct(self, which: Which, vmid: int, through: Which | None = None, **more: Any) -> None:
        rest = self.rest(through or which)
        rest.wait(rest.post(f"/nodes/n{which}/lxc", vmid=vmid, hostname=f"ct{vmid}", memory=64, swap=0, rootfs="local:0",
                            ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", ostype="unmanaged",
                            net0="name=eth0,bridge=vmbr0,ip=dhcp", start=1, **more))

    def start_node(self, which: Which) -> None:
        node = self.node(which)
        node.prepare()
        self.state["cacert"][str(which)] = certs.make(node.state_dir, node.name, [node.address, node.cluster_address])
        node.up()
        self.plug(which)

    def make_switch(self) -> None:
        self.switch.create()
        self.switch.nft("add", "table", "bridge", "cuts")
        self.switch.nft("add", "chain", "bridge", "cuts", "forward",
                        "{ type filter hook forward priority 0; }")

    def set_unreachable_route(self, verb: str) -> None:
        """Adds or deletes a route that keeps packets for a powered-off node from leaving this machine."""
        run("ip", "route", verb, "unreachable", f"10.253.{self.state['slot']}.0/24", check=verb == "replace")

    def plug(self, which: Which) -> None:
        """Connects a node that has just started to the switch."""
        which = int(str(which).removeprefix("n"))
        mac = f"02:00:0a:4d:00:{which:02x}"  # the same after every boot, as on a real network card
        self.switch.connect(f"p{which}", self.node(which).init_pid(), self.address(which), mac)

    def make_admin(self, which: Which) -> None:
        """Creates the administrator with a password and a token."""
        node = self.node(which)
        password = self.state.setdefault("password", new_password())
        self.atoll(which, *set_password_args(ADMIN), text_in=password + "\n")
        rest = Rest(node.url, self.state["cacert"][str(which)])
        wait_until(20, lambda: gateway_answers(rest))
        self.state["tokens"][str(which)] = create_admin_token(rest, password, "testbed")
        self.save()

    def write_env(self) -> None:
        values = {"ATOLL_USER": ADMIN, "ATOLL_PASSWORD": self.state["password"], "ATOLL_NODES": self.state["nodes"]}
        for i in self.numbers():
            values |= {f"ATOLL_URL_{i}": self.node(i).url, f"ATOLL_TOKEN_{i}": self.state["tokens"][str(i)],
                       f"ATOLL_CACERT_{i}": self.state["cacert"][str(i)]}
        envfile.write(self.env_file, values)

    # --- commands and faults ---

    def cli_environment(self, which: Which) -> dict[str, str]:
        """Returns an environment in which `atoll` is the node's program and connects to that node."""
        node = self.node(which)
        kept = {key: value for key, value in os.environ.items() if not key.startswith("ATOLL_")}
        return {**kept, "PATH": f"{node.bin_dir}:{os.environ.get('PATH', '/usr/sbin:/usr/bin:/sbin:/bin')}",
                "ATOLL_RUN_DIR": node.run_dir, "ATOLL_STATE_DIR": node.state_dir}

    def change_build(self, which: Which, build_dir: str) -> None:
        """Switches a node to another build and restarts its services in turn, as a package upgrade does."""
        self.state.setdefault("builds", {})[str(which).removeprefix("n")] = build_dir
        self.save()
        self.node(which).change_programs()

    def exec(self, which: Which, *command: str, check: bool = True, text_in: str | None = None,
             timeout: float = 120) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(self.node(which).enter(*command), capture_output=True, text=True, input=text_in,
                              timeout=timeout, check=False, env=self.cli_environment(which))
        if check and done.returncode != 0:
            raise NodeError(f"run {' '.join(command)} on n{which}", done.stderr.strip() or done.stdout.strip())
        return done

    def hide_packages(self, which: Which, sources: str = "") -> None:
        """Lets the node's APT work on empty lists, so that an upgrade changes nothing on this machine."""
        apt = Path(self.node(which).state_dir, "apt")
        for name in ("lists/partial", "archives/partial", "apt.conf.d", "preferences.d", "sources.list.d"):
            (apt / name).mkdir(parents=True, exist_ok=True)
        (apt / "status").touch()
        (apt / "sources.list").write_text(sources)
        (apt / "apt.conf").write_text(f'Dir {{ State "{apt}"; State::status "{apt}/status"; Cache "{apt}"; Log "{apt}"; }};\n')
        self.exec(which, "mount", "--bind", str(apt), "/etc/apt")

    def etcdctl(self, which: Which, addresses: list[str], *args: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Runs etcdctl on a node, with its certificates, against the etcd members at these addresses."""
        folder = os.path.join(self.node(which).state_dir, "config-store", "etcd")
        return self.exec(which, *etcdctl_command(folder, addresses), *args, check=check)

    def cut(self, which: Which, peer: Which | None = None, one_way: bool = False) -> None:
        """Drops all frames from the node to the peer (default: to all nodes), and in the other direction unless one_way."""
        port = f"p{self.node(which).name.removeprefix('n')}"
        other = f"p{self.node(peer).name.removeprefix('n')}" if peer else None
        rules = [f"iifname {port}" + (f" oifname {other}" if other else "")]
        if not one_way:
            rules.append(f"oifname {port}" + (f" iifname {other}" if other else ""))
        for rule in rules:
            self.switch.nft("add", "rule", "bridge", "cuts", "forward", *rule.split(), "drop")

    def heal(self) -> None:
        self.switch.nft("flush", "chain", "bridge", "cuts", "forward")

    def service_pid(self, which: Which, service: str) -> int:
        name = service if service in ("libvirtd", "etcd", "corosync") else "atoll-" + service.removeprefix("atoll-")
        row = next((r for r in self.node(which).services() if r["name"] == name), None)
        if row is None or row["pid"] is None:
            raise NodeError(f"find {service} on {which}", "it is not running", "see tests/testbed status")
        return row["pid"]

    def kill(self, which: Which, service: str, sig: int = signal.SIGKILL) -> int:
        pid = self.service_pid(which, service)
        os.kill(pid, sig)
        return pid

    def freezer(self, which: Which) -> str:
        return os.path.join(FREEZER, self.node(which).cgroup, "freezer.state")

    def freeze(self, which: Which, state: str) -> None:
        path = self.freezer(which)
        with open(path, "w", encoding="utf-8") as out:
            out.write(state)

        def reached():
            with open(path, encoding="utf-8") as text:
                return text.read().strip() == state
        if not wait_until(10, reached):
            raise NodeError(f"bring {which} to {state}", "timed out after 10 s")

    def processes(self, which: Which) -> list[int]:
        """Returns the pids of all processes of the node, including its guests."""
        pids = []
        for folder, _, _ in os.walk(os.path.join(FREEZER, self.node(which).cgroup)):
            try:
                with open(os.path.join(folder, "cgroup.procs"), encoding="utf-8") as procs:
                    pids += [int(pid) for pid in procs.read().split()]
            except OSError:
                pass  # a guest's cgroup was just removed
        return pids

    def pause(self, which: Which) -> None:
        """Freezes all processes of the node, including its guests, like a suspended machine."""
        self.freeze(which, "FROZEN")

    def resume(self, which: Which) -> None:
        self.freeze(which, "THAWED")

    def power_off(self, which: Which) -> None:
        """Kills all processes of the node at once. Its files stay."""
        node = self.node(which)

        def thaw() -> None:
            """With cgroup v1, a frozen container dies only when it is thawed."""
            for state in glob.glob(os.path.join(FREEZER, node.cgroup, "**", "freezer.state"), recursive=True):
                with contextlib.suppress(OSError), open(state, "w", encoding="ascii") as out:
                    out.write("THAWED")
        self.resume(which)
        node.power_off(thaw)

    def reset(self, which: Which) -> None:
        """Resets the node as a watchdog does. Frozen processes are killed before they can run again."""
        for pid in self.processes(which):
            try:
                os.kill(pid, signal.SIGKILL)
            except OSError:
                pass  # it has ended
        self.power_off(which)

    def power_on(self, which: Which) -> None:
        node = self.node(which)
        node.up()
        self.plug(which)
        node.wait_ready(60)

    # --- down ---

    def down(self) -> bool:
        """Removes the testbed, but no folders that it did not create. Returns False if none was running."""
        if not self.state["nodes"]:
            return False
        self.stop_watchdogs()
        for i in self.numbers():
            if os.path.exists(self.freezer(i)):
                self.resume(i)
            self.node(i).down(releases_locks=False)  # the last nodes have no quorum
        self.switch.remove()
        detach_devices(self.state_dir)
        for _ in range(50):
            shutil.rmtree(self.run_dir, ignore_errors=True)
            shutil.rmtree(self.state_dir, ignore_errors=True)
            if not os.path.exists(self.run_dir) and not os.path.exists(self.state_dir):
                break
            time.sleep(0.1)
        if os.path.exists(self.env_file):
            os.unlink(self.env_file)
        self.set_unreachable_route("del")
        self.state = {"nodes": 0, "slot": 0}
        return True
