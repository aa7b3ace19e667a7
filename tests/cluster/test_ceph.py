#!/usr/bin/python3
"""Atoll sets up Ceph on three nodes, and keeps a guest's writes through a power cut and a failed disk."""
import json
import os
import unittest
import uuid
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.rest import ApiError, Rest, TaskError
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import LIMIT_S, Vm, task_log
from support.trial_disks import attach_trial_disk
from support.wait import wait_for_api

VM = 100
SETUP = "/cluster/ceph/setup"
WRITE = "head -c 1048576 /dev/urandom | dd of=/dev/vdb conv=fsync"
COUNT = "echo $n | dd of=/dev/vdb bs=512 seek=$n conv=sync,fsync && echo $n >>/dev/count; sleep 0.1"  # numbers the blocks
READ = "echo 3 >/proc/sys/vm/drop_caches; md5sum </dev/vdb"


class Ceph(unittest.TestCase):
    """The cases run in the order of their names."""
    testbed: Testbed
    rest: Rest
    vm: Vm

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"ceph{os.getpid()}")
        cls.addClassCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        cls.rest, cls.vm = testbed.rest(3), Vm(testbed, VM, COUNT)
        cls.rest.put("/cluster/options", ha="tick=3000")  # so that no watchdog resets a slow node
        for node in testbed.numbers():
            attach_trial_disk(testbed.node(node), "first", "6G", cls.addClassCleanup)

    def do(self, verb: str, path: str, /, **params: Any) -> str:
        """Returns the log of the task. A relative path begins with the node."""
        upid = getattr(self.rest, verb)(path if path.startswith("/") else f"/nodes/{path}", **params)
        try:
            self.rest.wait(upid, 10 * LIMIT_S)
        except TaskError as error:
            error.add_note(task_log(self.rest, int(upid.split(":")[1][1:]), upid))
            raise
        return task_log(self.rest, int(upid.split(":")[1][1:]), upid)

    def findings(self) -> dict[str, dict[str, Any]]:
        return {row["code"]: row for row in self.rest.get("/cluster/ceph/health")}

    def wait_whole(self) -> None:
        """The host's disk and load cause other warnings."""
        def is_whole() -> bool:
            view = self.rest.get("/cluster/ceph/overview")
            return (view.get("quorum"), view.get("osds_up")) == (3, 3) and view["pgs_clean"] == view["pgs"] >= 64 and not (
                {row["code"] for row in view["findings"]} - {"MON_DISK_LOW", "SLOW_OPS", "MON_CLOCK_SKEW"})
        wait_for_api("a healthy Ceph", 4 * LIMIT_S, is_whole, 1)

    def osd_of(self, node: int) -> dict[str, Any]:
        return next(row for row in self.rest.get("/cluster/ceph/osds") if row["host"] == f"n{node}")

    def test_1_a_killed_setup_goes_on(self) -> None:
        with self.assertRaisesRegex(ApiError, "pveceph configuration not initialized"):
            self.rest.get("/cluster/ceph/status")
        with self.assertRaisesRegex(ApiError, "4 copies need as many nodes"):
            self.rest.post(SETUP, size=4)
        plan = self.rest.get(SETUP)
        self.assertEqual([step["node"] for step in plan["steps"] if step["action"] == "osd"], ["n1", "n2", "n3"])
        upid = self.rest.post(SETUP, digest=plan["digest"])
        wait_for_api("the second monitor", 2 * LIMIT_S, lambda: "monitor 'n2'" in task_log(self.rest, 3, upid))
        worker, = self.testbed.exec(3, "pgrep", "--full", "--", "--task .*:cephsetup:").stdout.split()
        self.testbed.exec(3, "kill", "-KILL", worker)
        with self.assertRaisesRegex(ApiError, "plan has changed"):
            self.rest.post(SETUP, digest=plan["digest"])
        self.assertIn("done: Create a monitor on n1", self.do("post", SETUP))
        self.wait_whole()
        self.assertTrue(all(step["done"] for step in self.rest.get(SETUP)["steps"]))

    def test_2_clients_find_what_they_read(self) -> None:
        status = self.rest.get("/cluster/ceph/status")
        self.assertEqual(sorted(monitor["name"] for monitor in status["monmap"]["mons"]), ["n1", "n2", "n3"])
        self.assertEqual((len(status["mgrmap"]["standbys"]), status["osdmap"]["num_up_osds"]), (2, 3))
        self.assertLess(len(json.dumps(status)), 20000)
        hosts = self.rest.get("/nodes/n1/ceph/osd")["root"]["children"][0]["children"]
        self.assertEqual(sorted((host["name"], osd["id"], osd["in"], osd["status"]) for host in hosts
                                for osd in host["children"]), [(f"n{id + 1}", str(id), 1, "up") for id in range(3)])
        self.assertEqual({(row["state"], row["service"], row["direxists"]) for row in self.rest.get("/nodes/n2/ceph/mon")},
                         {("running", 1, 1)})
        disk, = (row for row in self.rest.get("/nodes/n2/disks/list", skipsmart=1) if row["osdid"] == 1)
        with self.assertRaisesRegex(ApiError, "in use"):
            self.rest.put("/nodes/n2/disks/wipedisk", disk=disk["devpath"])
        self.assertIn("HEALTH_", self.testbed.exec(2, "ceph", "--connect-timeout=60", "health").stdout)

    def test_3_a_guest_keeps_its_writes_through_a_power_cut(self) -> None:
        self.testbed.upload_images(("import", guests.DISK))
        self.do("post", "n1/qemu", vmid=VM, memory=128, agent="1", machine="q35", ostype="l26", serial0="socket", start=1,
                boot="order=virtio0", virtio0=f"ceph:0,import-from=local:import/{os.path.basename(guests.DISK)}",
                virtio1="ceph:0.001")
        self.rest.post("/cluster/ha/resources", sid=f"vm:{VM}")
        wait_for_api("HA to take the guest", LIMIT_S, lambda: [
            row["state"] for row in self.rest.get("/cluster/ha/status/current") if "sid" in row] == ["started"])
        self.vm.start_load(1)
        acknowledged = wait_for_api("some writes", LIMIT_S, lambda: (
            count := int(self.vm.run(1, "tail -n 1 /dev/count") or 0)) > 8 and count)
        self.testbed.power_off(1)
        node = wait_for_api("the recovery", 4 * LIMIT_S, lambda: next((
            int(row["node"][1:]) for row in self.rest.get("/cluster/resources", type="vm")
            if row["node"] != "n1" and row["status"] == "running"), None), 1)
        numbers = [int(line) for line in self.vm.run(node, r"tr -d '\0' </dev/vdb").split()]
        self.assertEqual(numbers, list(range(1, max(len(numbers), acknowledged) + 1)))
        self.assertFalse(self.rest.get("/nodes/n2/ceph/cmd-safety", service="node", id="n2", action="stop")["safe"])
        self.assertIn("osd replace", self.findings()["OSD_DOWN"]["remedy"])
        with self.assertRaisesRegex(TaskError, "not safe to stop osd"):
            self.do("post", "n2/ceph/stop", service="osd")
        with self.assertRaisesRegex(TaskError, "not safe to destroy mon.n2"):
            self.do("delete", "n2/ceph/mon/n2")
        with self.assertRaisesRegex(TaskError, "not healthy"):
            self.do("post", "/cluster/ceph/restart-bulk")
        self.testbed.power_on(1)
        self.wait_whole()

    def test_4_the_guest_outlives_a_new_disk_and_a_rolling_restart(self) -> None:
        node = int(self.rest.get("/cluster/resources", type="vm")[0]["node"][1:])
        written = self.vm.run(node, f"{WRITE}; {READ}")
        new = attach_trial_disk(self.testbed.node(1), "second", "7G", self.addClassCleanup)
        self.do("post", "n1/ceph/stop", service="osd.0")
        self.rest.post("/nodes/n1/ceph/osd/0/out")
        with self.assertRaisesRegex(TaskError, "nowhere to go"):
            self.do("delete", "n1/ceph/osd/0")
        self.assertRegex(self.do("post", "n1/ceph/osd/0/replace", dev=new), r"wiping osd.0 on /dev/\S+ \(6144 MiB\)")
        self.wait_whole()
        self.assertEqual((self.osd_of(1)["id"], self.osd_of(1)["total_space"]), (0, 7 << 30))
        self.assertEqual(len(self.rest.get("/nodes/n1/disks/list", type="unused", skipsmart=1)), 1)
        self.assertEqual(self.do("post", "/cluster/ceph/restart-bulk", **{"only-outdated": 1}).count("skipping"), 9)
        self.assertEqual(self.do("post", "/cluster/ceph/restart-bulk").count("restarting"), 9)
        self.assertEqual(self.vm.run(node, READ), written)
        self.wait_whole()

    def test_5_noout_follows_a_drain_and_a_maintenance(self) -> None:
        self.assertNotIn("do not restart", self.do("post", "n1/drain"))
        self.assertIn("host n1", str(self.rest.get("/cluster/ceph/status")["health"]["checks"]["OSD_FLAGS"]))
        self.testbed.power_off(1)
        wait_for_api("the loss of osd.0", 2 * LIMIT_S, lambda: self.osd_of(1)["status"] == "down", 1)
        stop = self.testbed.exec(2, "pveceph", "stop", "--service", "osd", check=False)
        self.assertIn("not safe", stop.stderr, stop)
        self.assertIn("do not restart the node now", self.do("post", "n2/drain"))
        self.rest.put("/cluster/ceph/noout/n2", value=0)
        self.testbed.power_on(1)
        self.wait_whole()
        self.rest.post("/cluster/ha/nodes/n1/maintenance")
        wait_for_api("noout", LIMIT_S, lambda: "OSD_FLAGS" in self.findings(), 1)
        self.rest.delete("/cluster/ha/nodes/n1/maintenance")
        self.wait_whole()

    def test_6_a_monitor_leaves_and_returns(self) -> None:
        self.do("delete", "n3/ceph/mon/n1")
        self.assertNotIn(self.testbed.address(1) + " ", self.rest.get("/nodes/n3/ceph/cfg/raw").replace("\n", " "))
        self.assertIn("ATOLL_FEW_MONITORS", self.findings())
        self.do("post", "n1/ceph/mon/n1")
        self.wait_whole()

    def test_7_the_setup_names_the_remedy_for_an_incomplete_osd(self) -> None:
        self.testbed.exec(2, "ceph", "osd", "new", str(uuid.uuid4()))  # the first step of a creation
        upid = self.rest.post(SETUP, nodes="n2,n3")  # n1 has a free disk
        wait_for_api("the remedy", 2 * LIMIT_S, lambda: "osd delete 3 --cleanup 1" in task_log(self.rest, 3, upid))
        self.rest.delete(f"/nodes/n3/tasks/{upid}")
        self.testbed.atoll(3, "ceph", "osd", "out", "3")
        self.testbed.atoll(3, "ceph", "osd", "delete", "3", "--cleanup", "1")
        self.do("post", SETUP, nodes="n2,n3")
        self.assertEqual(len(self.rest.get("/cluster/ceph/osds")), 3)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, failfast=True)
