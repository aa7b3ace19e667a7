#!/usr/bin/python3
"""Guests with the presets of a launch migrate and fail over, and /metrics reports the whole cluster."""
import os
import re
import shutil
import tempfile
import unittest

import support_path  # noqa: F401
from support.deploy import guests
from support.rest import Rest, TaskError
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, Vm
from support.wait import wait_for_api

VM, CT = 100, 101
LIMIT_S = 300  # only ends a wait that would never end
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"


class Launched(unittest.TestCase):
    def setUp(self) -> None:
        shared = tempfile.mkdtemp(prefix="atoll-pool-", dir="/var/tmp")
        os.chmod(shared, 0o755)
        self.addCleanup(shutil.rmtree, shared, True)
        self.testbed = testbed = Testbed("launch" + os.urandom(2).hex())
        self.addCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        self.rest: Rest = testbed.rest(3)  # never loses its power
        self.rest.post("/storage", storage="pool", type="dir", path=shared, shared=1, content="images,rootdir")
        self.rest.put("/cluster/options", ha="tick=3000")  # so that no watchdog resets a slow node

    def launch(self, kind: str, vmid: int, image: str, storage: str) -> None:
        upid = self.rest.post(f"/nodes/n1/launch/{kind}", vmid=vmid, image=image, storage=storage, memory=256,
                              **{"disk-size": 1})
        self.rest.wait(upid, LIMIT_S)

    def wait_running(self, vmid: int, nodes: tuple[str, ...]) -> int:
        """Returns the number of the guest's node."""
        rows = wait_for_api(f"{vmid} to run on one of {nodes}", LIMIT_S, lambda: [
            row for row in self.rest.get("/cluster/resources", type="vm")
            if (row["vmid"], row["status"]) == (vmid, "running") and row["node"] in nodes])
        return int(rows[0]["node"][1:])

    def wait_for_metric(self, pattern: str) -> None:
        def scrape() -> str:
            link = self.rest.connect()
            try:
                link.request("GET", "/metrics", headers={"Authorization": "Bearer " + self.testbed.state["tokens"]["1"]})
                return link.getresponse().read().decode()
            finally:
                link.close()
        wait_for_api(pattern, LIMIT_S, lambda: re.search(f"^{pattern}$", scrape(), re.M), 0.5)

    def stop_a_migration(self) -> None:
        upid = self.rest.post(f"/nodes/n1/qemu/{VM}/migrate", target="n2", online=1, bwlimit=64, **{"with-local-disks": 1})
        wait_for_api("the mirror", LIMIT_S, lambda: "disks:" in str(self.rest.get(f"/nodes/n1/tasks/{upid}/log")))
        self.rest.delete(f"/nodes/n1/tasks/{upid}")
        with self.assertRaisesRegex(TaskError, "stopped|interrupted"):
            self.rest.wait(upid, LIMIT_S)

    def test_a_migration_and_a_failover(self) -> None:
        vm, container = Vm(self.testbed, VM, ""), Container(self.testbed, CT, "")
        self.launch("qemu", VM, f"local:import/{os.path.basename(guests.DISK)}", "local")
        self.launch("lxc", CT, f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", "pool")
        boot = vm.run(1, BOOT_ID)
        self.stop_a_migration()
        vm.task(1, "snapshot", snapname="after", vmstate=1)  # fails while QEMU is connected to the target
        self.rest.wait(self.rest.delete(f"/nodes/n1/qemu/{VM}/snapshot/after"), LIMIT_S)
        vm.task(1, "migrate", target="n2", online=1, targetstorage="pool", **{"with-local-disks": 1})
        self.assertEqual((self.wait_running(VM, ("n2",)), vm.run(2, BOOT_ID)), (2, boot))
        container.task(1, "migrate", target="n2", restart=1)
        write = "head -c 100000 /dev/urandom >/data; sync; md5sum /data"
        sums = container.run(self.wait_running(CT, ("n2",)), write)
        for sid in (f"vm:{VM}", f"ct:{CT}"):
            self.rest.post("/cluster/ha/resources", sid=sid)
        for node in ("n1", "n2", "n3"):
            self.wait_for_metric(rf'atoll_service_up{{id="service/{node}/compute-agent".*}} 1')
        wait_for_api("HA to manage both guests", LIMIT_S, lambda: 2 == sum(
            row.get("state") == "started" for row in self.rest.get("/cluster/ha/status/current") if row["type"] == "service"))
        wait_for_api("the watchdog of n2", LIMIT_S, lambda: any(
            (event["node"], event["what"]) == ("n2", "armed") for event in self.testbed.watchdog_events()))

        self.testbed.power_off(2)
        self.assertEqual(container.run(self.wait_running(CT, ("n1", "n3")), "md5sum /data"), sums)
        self.assertNotEqual(vm.run(self.wait_running(VM, ("n1", "n3")), BOOT_ID), boot)
        self.wait_for_metric(r'atoll_service_up{id="service/n1/compute-agent".*} 1')


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
