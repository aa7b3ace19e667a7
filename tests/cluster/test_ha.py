#!/usr/bin/python3
"""High availability with real guests and with watchdogs outside the nodes. After any node failure the guest restarts on
another node within seconds, and it never runs twice."""
import json
import os
import shutil
import signal
import sys
import threading
import time
import unittest
from unittest import mock

import support_path  # noqa: F401
from support.deploy import NodeError, guests
from support.ha_status import HaStatus
from support.power_strip import PowerStrip
from support.rest import ApiError
from support.skips import FULL, require_root
from support.testbed import Testbed
from support.wait import wait_until

VM = 500
SID = f"vm:{VM}"
NODES = 5 if FULL else 3
LOGS = ("atoll-ha-crm", "atoll-ha-lrm", "atoll-watchdog", "atoll-compute-agent", "atoll-config-store", "etcd")
# The target is 10 s from a node failure to the start of the guest's process. This limit allows for a busy machine.
TIMEOUT_S = 60

PASSWORD = "not-for-logs"


class FencedTestbed(Testbed):
    """A testbed with the fence agent of the power strip installed."""

    def node(self, which):
        node = super().node(which)
        node.extra["ha-crm"] = ["--fence-agents", os.path.join(self.state_dir, "agents")]
        return node


class Watcher(threading.Thread):
    """Checks continuously which nodes have the guest's disk open."""

    def __init__(self, testbed):
        super().__init__(daemon=True)
        self.testbed = testbed
        self.twice = []
        self.ended = threading.Event()

    def holders(self):
        found = set()
        for i in self.testbed.numbers():
            for pid in machines_of(self.testbed, i):
                if self.has_disk(pid):
                    found.add(i)
        return found

    @staticmethod
    def has_disk(pid):
        try:
            return any(f"vm-{VM}-disk" in os.readlink(f"/proc/{pid}/fd/{fd}") for fd in os.listdir(f"/proc/{pid}/fd"))
        except OSError:
            return False

    def run(self):
        while not self.ended.wait(0.05):
            holders = self.holders()
            if len(holders) > 1:
                self.twice.append((time.monotonic(), sorted(holders)))


def machines_of(testbed, which):
    """Returns the QEMU processes of the node."""
    return [pid for pid in testbed.processes(which) if is_machine(pid)]


def is_machine(pid):
    try:
        with open(f"/proc/{pid}/comm", encoding="utf-8") as comm:
            return comm.read().startswith("qemu-system")
    except OSError:
        return False


class Ha(HaStatus, unittest.TestCase):
    SID = SID
    TIMEOUT_S = TIMEOUT_S

    @classmethod
    def setUpClass(cls):
        cls.testbed = FencedTestbed(f"ha{os.getpid()}")
        cls.shared = f"/srv-ha-{os.getpid()}"
        cls.addClassCleanup(shutil.rmtree, cls.shared, True)
        cls.addClassCleanup(cls.testbed.down)
        os.makedirs(cls.shared)
        cls.testbed.up(NODES)
        cls.testbed.make_cluster()
        guests.make_images(None, None)
        rest = cls.testbed.rest(1)
        rest.post("/storage", storage="pool", type="dir", path=cls.shared, shared=1, content="images,import")
        rest.wait(rest.upload("n1", "pool", "import", guests.DISK, lambda *_: None))
        rest.wait(rest.post("/nodes/n1/qemu", vmid=VM, name="kept", memory=128, agent="1", machine="q35", ostype="l26",
                            serial0="socket", boot="order=virtio0", net0="virtio,bridge=vmbr0",
                            virtio0=f"pool:0,import-from=pool:import/{os.path.basename(guests.DISK)}"))
        cls.took = {}

    @classmethod
    def tearDownClass(cls):
        for what, seconds in cls.took.items():
            print(f"    {what}: {seconds:.1f} s until the guest's process ran elsewhere", file=sys.stderr)

    def setUp(self):
        self.watcher = Watcher(self.testbed)

    # --- helpers ---

    def alive(self):
        return [i for i in self.testbed.numbers() if self.testbed.node(i).running()]

    def rest(self, but=None):
        return self.testbed.rest(next(i for i in self.alive() if i != but))

    def home(self):
        """Returns the node that runs the guest's process, or None."""
        found = [i for i in self.testbed.numbers() if machines_of(self.testbed, i)]
        self.assertLessEqual(len(found), 1, "the guest runs twice")
        return found[0] if found else None

    def status(self, but=None):
        return self.rest(but).get("/cluster/ha/status/current")

    def logs(self):
        for i in self.testbed.numbers():
            for service in LOGS:
                log = os.path.join(self.testbed.node(i).log_dir, service, "current")
                with open(log, encoding="utf-8", errors="replace") as lines:
                    yield f"n{i} {service}", "".join(lines.readlines()[-12:])

    def nodes_see_each_other(self):
        return all(self.testbed.sees_all(i) for i in self.testbed.numbers())

    def resets(self):
        return [event for event in self.testbed.watchdog_events() if event["what"] == "fired"]

    def inject_fault(self, what, do):
        """Applies a fault to the guest's node and records the failover time. Returns (old node, new node)."""
        self.wait_state("started")
        self.wait_nodes_online(NODES, 90)
        old = self.home()
        self.watcher.start()
        began = time.monotonic()
        do(old)

        def elsewhere():
            found = [i for i in self.testbed.numbers() if i != old and machines_of(self.testbed, i)]
            return found[0] if found else None
        new = wait_until(TIMEOUT_S, elsewhere, 0.02)
        took = time.monotonic() - began
        self.assertTrue(new, f"{what}: the guest of n{old} did not fail over; {self.explain(old)}")
        type(self).took[what] = took
        row = self.wait_state("started", but=old)
        self.assertEqual(row["node"], f"n{new}")
        self.watcher.ended.set()
        self.watcher.join()
        self.assertEqual(self.watcher.twice, [], "the disk was open on two nodes at once")
        return old, new

    # --- tests, in this order ---

    def test_01_a_guest_is_added_and_started(self):
        with self.assertRaises(ApiError) as caught:
            self.rest().post("/cluster/ha/resources", sid="vm:999")
        self.assertIn("there is no guest 999", str(caught.exception))
        self.testbed.atoll(2, "ha", "resource", "create", SID, "--max-relocate", "3", "--comment", "kept")
        row = self.wait_state("started")
        self.assertEqual((row["node"], row["request_state"], row["max_relocate"]), ("n1", "started", 3))
        self.assertEqual(self.home(), 1)
        kinds = {r["type"]: r for r in self.status()}
        self.assertEqual(kinds["fencing"]["armed-state"], "armed")
        self.assertEqual(kinds["quorum"]["quorate"], 1)
        self.assertIn("active", kinds["master"]["status"])
        self.assertNotIn("why", kinds["service"])
        more = {r["id"]: r for r in json.loads(
            self.testbed.atoll(2, "--output", "json", "ha", "status", "--verbose").stdout)}
        self.assertEqual((more["lrm:n1"]["node-state"], more["lrm:n2"]["node-state"]), ("online", "online"))
        self.assertLess(more["lrm:n1"]["age-ms"], TIMEOUT_S * 1000)
        self.assertTrue(more[f"service:{SID}"]["why"])
        self.assertIn({"node": "n1", "what": "armed"},
                      [{k: e[k] for k in ("node", "what")} for e in self.testbed.watchdog_events()])
        self.assertEqual(self.rest().get(f"/nodes/n1/qemu/{VM}/status/current")["ha"], {"managed": 1, "state": "started"})
        with self.assertRaises(ApiError) as caught:
            self.rest().delete(f"/nodes/n1/qemu/{VM}")
        self.assertIn("used in HA resources", str(caught.exception))

    def test_02_services_die_and_nothing_is_fenced(self):
        home = self.home()
        pid = machines_of(self.testbed, home)
        for service in ("ha-lrm", "ha-crm", "compute-agent", "config-store", "watchdog", "api-gateway", "corosync", "etcd"):
            self.testbed.kill(home, service)
            time.sleep(1.5)
        time.sleep(8)
        self.assertEqual(self.resets(), [], "a healthy node was reset")
        self.assertEqual(machines_of(self.testbed, home), pid, "the guest was disturbed")
        self.wait_state("started")

    def test_02b_a_config_store_hangs_and_nothing_is_fenced(self):
        """config-store accepts calls but does not answer. The node renews its lock through another node's config-store."""
        home = self.home()
        guest = machines_of(self.testbed, home)
        pid = self.testbed.kill(home, "config-store", signal.SIGSTOP)
        self.addCleanup(os.kill, pid, signal.SIGCONT)
        time.sleep(8)
        self.assertEqual(self.resets(), [], f"a healthy node was reset {self.explain(home)}")
        self.assertEqual(machines_of(self.testbed, home), guest, "the guest was disturbed")
        os.kill(pid, signal.SIGCONT)
        self.wait_state("started")
        self.wait_nodes_online(NODES, 60)

    def test_02c_all_services_stop_and_nothing_is_fenced(self) -> None:
        """`quickstart --down` stops the services in this way."""
        node = self.testbed.node(self.home())
        services = node.service_names()
        node.stop_services()
        time.sleep(8)
        self.assertEqual(self.resets(), [], "a node was reset while its services stopped")
        for service in services:
            node.control(service, "u")
        self.wait_nodes_online(NODES, 60)
        self.wait_state("started")

    def test_02d_ha_lrm_waits_for_a_manager_before_it_stops(self) -> None:
        node = self.testbed.node(self.home())
        for i in self.testbed.numbers():
            self.testbed.node(i).stop_and_wait("ha-crm", lambda _: None)
        with mock.patch("supervisor.stop_timeout", return_value=40), self.assertRaisesRegex(NodeError, "still runs"):
            node.stop_services()
        self.assertIn("cannot release the node's lock", node.log_tail("atoll-ha-lrm"))

        pids = [row["pid"] for row in node.services() if row["name"] == "atoll-ha-lrm"]

        def kill_once(_progress: str) -> None:
            if pids:
                os.kill(pids.pop(), signal.SIGKILL)

        with self.assertRaisesRegex(NodeError, "was started again"):
            node.stop_services(progress=kill_once)
        time.sleep(6)
        self.assertEqual(self.resets(), [], "a node was reset because its ha-lrm stopped")
        for i in self.testbed.numbers():
            self.testbed.node(i).control("atoll-ha-crm", "u")
        self.wait_state("started")

    def test_03_power_is_cut(self):
        old, _ = self.inject_fault("power cut", self.testbed.power_off)
        self.testbed.power_on(old)
        self.wait_nodes_online(NODES, 90)

    def test_04_the_network_is_cut(self):
        before = len(self.resets())
        old, _ = self.inject_fault("network cut", self.testbed.cut)
        self.assertEqual([e["node"] for e in self.resets()[before:]], [f"n{old}"], "its watchdog has not reset it")
        self.testbed.heal()
        self.testbed.power_on(old)
        self.wait_nodes_online(NODES, 90)

    def test_05_a_node_is_paused(self):
        before = len(self.resets())
        old, _ = self.inject_fault("node paused", self.testbed.pause)
        self.assertEqual([e["node"] for e in self.resets()[before:]], [f"n{old}"], "its watchdog has not reset it")
        self.testbed.power_on(old)
        self.wait_nodes_online(NODES, 90)

    def test_06_migrate_stop_and_start(self):
        home = self.home()
        target = next(i for i in self.alive() if i != home)
        answer = self.rest().post(f"/cluster/ha/resources/{SID}/migrate", node=f"n{target}")
        self.assertEqual(answer["requested-node"], f"n{target}")
        self.assertTrue(wait_until(60, lambda: self.home_or_two() == target, 0.1), self.explain())
        self.wait_state("started")
        rest = self.rest()
        rest.wait(rest.post(f"/nodes/n{target}/qemu/{VM}/status/stop"))
        self.wait_state("stopped", 120)
        self.assertIsNone(self.home())
        rest.wait(rest.post(f"/nodes/n{target}/qemu/{VM}/status/start"))
        self.wait_state("started")
        self.assertEqual(self.home(), target)

    def home_or_two(self):
        found = [i for i in self.testbed.numbers() if machines_of(self.testbed, i)]
        return found[0] if len(found) == 1 else found

    def test_07_maintenance(self):
        home = self.home()
        self.testbed.atoll(home, "ha", "maintenance", "enable", f"n{home}")
        self.assertTrue(wait_until(90, lambda: self.home_or_two() not in (home, []) and
                                   not isinstance(self.home_or_two(), list), 0.2), self.explain())
        self.wait_state("started")
        self.testbed.atoll(home, "ha", "maintenance", "disable", f"n{home}")
        self.assertTrue(wait_until(90, lambda: self.home_or_two() == home, 0.2), self.explain())
        self.wait_state("started")

    def fenced(self, works):
        """Isolates a node that has a fence device and returns the failover time. With this slow tick the manager calls the
        device after 10 s, and takes the lock without it after 28 s."""
        strip = PowerStrip(self.testbed)
        strip.plug_in()
        self.addCleanup(strip.unplug)
        strip.works = works
        self.rest().put("/cluster/options", ha="tick=2000")
        for i in self.testbed.numbers():
            self.rest().put(f"/cluster/ha/fencing/n{i}", agent="fence_strip", options=f"ip={strip.path},plug=n{i}",
                            password=PASSWORD)
        home = self.home()
        reported = self.rest().get(f"/cluster/ha/fencing/n{home}/power")
        self.assertEqual(reported["power"], "on" if works else "unknown", reported)
        self.assertNotIn(PASSWORD, json.dumps(reported))
        before = len(strip.commands)
        old, _ = self.inject_fault(f"network cut, {'a' if works else 'no'} device answers", self.testbed.cut)
        self.assertIn(("off", f"n{old}", PASSWORD), strip.commands[before:])
        self.testbed.heal()
        self.testbed.power_on(old)
        self.wait_nodes_online(NODES, 90)
        for i in self.testbed.numbers():
            self.rest().delete(f"/cluster/ha/fencing/n{i}")
        self.rest().put("/cluster/options", delete="ha")
        for i in self.testbed.numbers():
            with open(os.path.join(self.testbed.node(i).log_dir, "atoll-ha-crm", "current"), encoding="utf-8") as log:
                self.assertNotIn(PASSWORD, log.read())
        return self.took[f"network cut, {'a' if works else 'no'} device answers"]

    def test_07b_a_device_switches_it_off(self):
        self.assertLess(self.fenced(True), 26, "the manager ignored the device's confirmation")

    def test_07c_a_silent_device_does_not_speed_up_recovery(self):
        self.assertGreater(self.fenced(False), 24, "the guest was recovered before the lock expired")

    def on(self, which, vmid):
        """True if the node reports the container as running."""
        try:
            return self.rest(None).get(f"/nodes/n{which}/lxc/{vmid}/status/current")["status"] == "running"
        except (ApiError, OSError):
            return False

    def test_07d_a_container_moves_and_comes_back(self):
        rest, ct = self.rest(), 501
        rest.put("/storage/pool", content="images,import,rootdir,vztmpl")
        home = self.alive()[0]
        rest.wait(rest.upload(f"n{home}", "pool", "vztmpl", guests.TEMPLATE, lambda *_: None))
        rest.wait(rest.post(f"/nodes/n{home}/lxc", vmid=ct, hostname="kept", memory=64, swap=0, unprivileged=1, rootfs="pool:0",
                            ostemplate=f"pool:vztmpl/{os.path.basename(guests.TEMPLATE)}", ostype="unmanaged", start=1,
                            net0="name=eth0,bridge=vmbr0,ip=dhcp", **{"ha-managed": 1}))
        self.assertTrue(wait_until(60, lambda: self.on(home, ct), 0.2), self.explain())
        target = next(i for i in self.alive() if i != home)
        rest.wait(rest.post(f"/nodes/n{home}/lxc/{ct}/migrate", target=f"n{target}", restart=1))
        self.assertTrue(wait_until(90, lambda: self.on(target, ct), 0.2), self.explain())
        self.wait_nodes_online(NODES, 90)
        began = time.monotonic()
        self.testbed.power_off(target)
        others = [i for i in self.testbed.numbers() if i != target]
        self.assertTrue(wait_until(TIMEOUT_S, lambda: any(self.on(i, ct) for i in others), 0.1), self.explain(target))
        type(self).took["power cut, a container"] = time.monotonic() - began
        self.testbed.power_on(target)
        self.wait_nodes_online(NODES, 90)
        self.assertEqual(sum(self.on(i, ct) for i in self.testbed.numbers()), 1)
        where = next(i for i in self.testbed.numbers() if self.on(i, ct))
        rest = self.rest()
        rest.wait(rest.post(f"/nodes/n{where}/lxc/{ct}/status/stop"))
        self.assertTrue(wait_until(60, lambda: not self.on(where, ct), 0.2), self.explain())
        rest.wait(rest.call("DELETE", f"/nodes/n{where}/lxc/{ct}", {"purge": 1}))
        self.assertEqual([row for row in self.status() if row.get("sid") == f"ct:{ct}"], [])

    def test_08_a_guest_is_removed_from_ha(self):
        home = self.home()
        pid = machines_of(self.testbed, home)
        self.testbed.atoll(1, "ha", "resource", "delete", SID)
        self.assertTrue(wait_until(30, lambda: self.testbed.watchdog_events()[-1]["what"] == "disarmed", 0.2),
                        self.testbed.watchdog_events()[-5:])
        self.assertEqual(machines_of(self.testbed, home), pid, "it was disturbed")
        self.assertIsNone(self.resource_row())
        last = self.testbed.watchdog_events()[-1]
        began = next(e["time"] for e in self.testbed.watchdog_events() if (e["node"], e["what"]) == (last["node"], "armed"))
        self.assertLess(last["feeds"], 20 * (5 + last["time"] - began), "the watchdog was fed too often")

    def test_09_load_is_balanced(self):
        """One node reports that its memory is nearly full. A guest without HA is moved away from it, once."""
        rest = self.rest()
        home = self.alive()[0]
        rest.wait(rest.post(f"/nodes/n{home}/qemu", vmid=600, memory=4096, machine="q35", ostype="l26"))
        rest.wait(rest.post(f"/nodes/n{home}/qemu/600/status/start"))
        self.testbed.exec(home, "sh", "-c", "sed '/^MemTotal/!s/[0-9]\\{5,\\}/99999/' /proc/meminfo >/tmp/meminfo-600 && "
                                            "mount --bind /tmp/meminfo-600 /proc/meminfo")
        try:
            self.assertTrue(wait_until(60, lambda: self.balance("advice"), 1), "the balancer gave no advice")
            rest.put("/cluster/options", crs="rebalance=act")
            self.assertTrue(wait_until(240, lambda: self.moved(home), 1), rest.get("/cluster/ha/balance"))
        finally:
            self.testbed.exec(home, "umount", "/proc/meminfo")
        nodes = rest.get("/cluster/resources", type="node")
        self.assertTrue(all(0 <= node["pressure"] <= 1 for node in nodes) or not os.path.exists("/proc/pressure/cpu"), nodes)
        self.assertEqual([row["from"] for row in self.balance("moved")], [f"n{home}"])
        rest.put("/cluster/options", delete="crs")

    def balance(self, kind):
        return [row for row in self.rest().get("/cluster/ha/balance") if row["kind"] == kind and row["vmid"] == 600]

    def moved(self, home):
        row = next(row for row in self.rest().get("/cluster/resources", type="vm") if row["vmid"] == 600)
        return row["node"] != f"n{home}" and row["status"] == "running"


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2)
