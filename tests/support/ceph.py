"""A real Ceph cluster with one monitor, and OSDs in memory. It starts in a few seconds."""
import json
import os
import shutil
import signal
import subprocess
import tempfile
import uuid
from typing import Any

from .deploy import Node
from .wait import wait_for

PORT = 16789
CONF = """[global]
fsid = {fsid}
mon_host = [v2:{address}:{port}]
public_addr = {address}
keyring = {folder}/keyring
admin_socket =
run_dir = {folder}
log_file = {folder}/$name.log
mon_cluster_log_file = {folder}/cluster.log
crash_dir = {folder}
auth_allow_insecure_global_id_reclaim = false
osd_pool_default_size = 1
osd_pool_default_pg_num = 8
osd_pool_default_pg_autoscale_mode = off
osd_crush_chooseleaf_type = 0
mon_data_avail_crit = 0
mon_allow_pool_delete = true
mon_debug_no_require_bluestore_for_ec_overwrites = true
paxos_propose_interval = 0.05
paxos_min_wait = 0.01
mon_tick_interval = 1
mgr_stats_period = 1
mgr_initial_modules = status
mon_data = {folder}/mon
mgr_data = {folder}/mgr
mds_data = {folder}/mds
osd_data = {folder}/osd$id
osd_objectstore = memstore
memstore_device_bytes = 4294967296
osd_op_num_shards = 2
osd_op_num_threads_per_shard = 1
"""
CAPS = {"mon.": ["mon"], "client.admin": ["mon", "osd", "mds", "mgr"], "mgr.x": ["mon", "osd", "mds"],
        "mds.m": ["mon", "osd", "mds", "mgr"]}


class Ceph:
    def __init__(self, node: Node | None, address: str = "127.0.0.1") -> None:
        """The cluster runs in the network namespace of the node, or in that of the test."""
        pid = node.init_pid() if node else os.getpid()
        self.enter, self.monhost = ["nsenter", f"--net=/proc/{pid}/ns/net"], f"{address}:{PORT}"
        self.folder = tempfile.mkdtemp(prefix="atoll-ceph-", dir="/var/tmp")
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}
        self.fsid, self.address = str(uuid.uuid4()), address
        self.environment = {**os.environ, "CEPH_CONF": f"{self.folder}/ceph.conf"}

    def run(self, *command: str) -> str:
        return subprocess.run([*self.enter, *command], env=self.environment, check=True, capture_output=True, text=True,
                              cwd="/", timeout=120).stdout

    def ceph(self, *words: str) -> Any:
        return json.loads(self.run("ceph", "--connect-timeout=60", "--format=json", *words).strip() or "null")

    def start(self, kind: str, name: str) -> None:
        """The OSDs of Debian 13 look for their plugins relative to the working folder."""
        label = f"osd{name}" if kind == "osd" else kind
        os.makedirs(f"{self.folder}/{label}", exist_ok=True)
        self.daemons[label] = subprocess.Popen([*self.enter, f"ceph-{kind}", "-f", "-i", name], env=self.environment,
                                               cwd="/", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def up(self, osd_count: int = 1) -> None:
        self.run("sh", "-c", 'printf %s "$1" >"$2"', "-",
                 CONF.format(fsid=self.fsid, address=self.address, port=PORT, folder=self.folder), f"{self.folder}/ceph.conf")
        keyring, monmap = f"{self.folder}/keyring", f"{self.folder}/monmap"
        self.run("ceph-authtool", "--create-keyring", keyring)
        for name, services in (CAPS | {f"osd.{number}": ["mon", "osd", "mgr"] for number in range(osd_count)}).items():
            self.run("ceph-authtool", keyring, "--gen-key", "-n", name,
                     *(word for service in services for word in ("--cap", service, "allow *")))
        self.run("monmaptool", "--create", "--fsid", self.fsid, "--addv", "a", f"[v2:{self.monhost}]", monmap)
        self.run("ceph-mon", "--mkfs", "-i", "a", "--monmap", monmap, "--keyring", keyring)
        self.start("mon", "a")
        self.start("mgr", "x")
        for number in map(str, range(osd_count)):
            osd = str(uuid.uuid4())
            self.run("mkdir", f"{self.folder}/osd{number}")
            self.ceph("osd", "new", osd, number)
            self.run("ceph-osd", "-i", number, "--mkfs", "--osd-uuid", osd)
            self.start("osd", number)
        wait_for("the OSDs", 120, lambda: self.ceph("osd", "stat")["num_up_osds"] == osd_count, 0.2)

    def add_erasure_pool(self, name: str) -> None:
        """Needs three OSDs."""
        self.ceph("osd", "erasure-code-profile", "set", name, "k=2", "m=1", "crush-failure-domain=osd")
        self.ceph("osd", "pool", "create", name, "8", "8", "erasure", name)
        self.ceph("osd", "pool", "set", name, "allow_ec_overwrites", "true")

    def add_pool(self, name: str) -> dict[str, str]:
        """Returns the settings of an rbd storage on it."""
        self.ceph("osd", "pool", "create", name)
        self.run("rbd", "pool", "init", name)
        wait_for("the pool's space", 400, lambda: any(
            pool["name"] == name and pool["stats"]["max_avail"] for pool in self.ceph("df")["pools"]), 0.5)
        return {"type": "rbd", "pool": name, **self.login()}

    def add_user(self, name: str, monitor: str, osd: str) -> dict[str, str]:
        """Returns the login of a new user with these capabilities."""
        keyring = self.run("ceph", "auth", "get-or-create", f"client.{name}", "mon", monitor, "osd", osd)
        return {"monhost": self.monhost, "username": name, "keyring": keyring}

    def add_file_system(self) -> dict[str, str]:
        """Returns the settings of a cephfs storage on it."""
        self.start("mds", "m")
        for pool in ("metadata", "data"):
            self.ceph("osd", "pool", "create", pool)
        self.ceph("fs", "new", "files", "metadata", "data")
        wait_for("the MDS", 120, lambda: "up:active" in str(self.ceph("mds", "stat")), 0.2)
        return {"type": "cephfs", "fuse": "1", **self.login()}

    def login(self) -> dict[str, str]:
        return {"monhost": self.monhost, "keyring": self.run("cat", f"{self.folder}/keyring")}

    def pause_monitor(self, is_paused: bool) -> None:
        self.daemons["mon"].send_signal(signal.SIGSTOP if is_paused else signal.SIGCONT)

    def down(self) -> None:
        for daemon in self.daemons.values():
            daemon.kill()
            daemon.wait()
        shutil.rmtree(self.folder, ignore_errors=True)
