#!/usr/bin/python3
"""A filtered container on a private network is never open for a moment, up to a failover.

life/test_reach.py compares the states between such steps with a model."""
import os
import shutil
import subprocess
import tempfile
import unittest

import support_path  # noqa: F401
from support.deploy import guests
from support.rest import ApiError
from support.skips import require_programs, require_root
from support.testbed_guests import LIMIT_S, Container, run_task
from support.vnets import SDN, VnetCase
from support.wait import wait_for_api

FRIEND, STRANGER = 202, 203
NET = "bridge=lab,ip=dhcp,host-managed=1"


class NetworkLife(VnetCase):
    def address_of(self, vmid: int) -> str:
        rest = self.testbed.rest(3)
        return wait_for_api("the address", 30, lambda: next(
            (str(row["ip"]) for row in rest.get(f"{SDN}/ipams/pve/status") if row.get("vmid") == str(vmid)), ""))

    def assert_only_the_friend_reaches(self, vmid: int, address: str) -> None:
        self.assertEqual(self.address_of(vmid), address)
        self.wait_to_reach(FRIEND, address, LIMIT_S)
        self.assertFalse(self.reaches(STRANGER, address))

    def make_guests(self) -> None:
        pool = tempfile.mkdtemp(prefix="atoll-pool-", dir="/var/tmp")
        os.chmod(pool, 0o755)
        self.addClassCleanup(shutil.rmtree, pool, True)
        self.rest.put("/cluster/options", ha="tick=3000")  # so that no watchdog resets a slow node
        self.rest.post("/storage", storage="pool", type="dir", path=pool, shared=1, content="rootdir,backup")
        self.testbed.atoll(1, "network", "create", "lab", "10.20.0.0/24")
        self.rest.put("/cluster/firewall/options", enable=1)
        for vmid in (FRIEND, STRANGER):
            self.container(3, vmid, NET)
        self.rest.put(f"/nodes/n3/lxc/{FRIEND}/config", tags="friend")
        run_task(self.rest, 1, "lxc", vmid=201, memory=64, ostype="unmanaged", rootfs="pool:0",
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", net0=f"name=lan0,{NET},firewall=1")
        self.rest.put("/nodes/n1/lxc/201/firewall/options", enable=1, dhcp=1, ipfilter=1)
        self.rest.post("/nodes/n1/lxc/201/firewall/rules", type="in", action="ACCEPT", source="+tag/friend", enable=1)

    def live(self, address: str) -> None:
        guest = Container(self.testbed, 201, "")
        guest.task(1, "status/start")
        guest.task(1, "snapshot", snapname="early")
        guest.task(1, "snapshot/early/rollback", start=1)
        self.assert_only_the_friend_reaches(201, address)
        run_task(self.rest, 1, "vzdump", vmid=201, storage="pool", mode="stop")
        guest.task(1, "status/stop")
        archive = self.rest.get("/nodes/n1/storage/pool/content", content="backup")[0]["volid"]
        run_task(self.rest, 1, "lxc", vmid=201, ostemplate=archive, restore=1, force=1, rootfs="pool:0", start=1)
        guest.task(1, "migrate", target="n2", restart=1)
        self.rest.post("/cluster/ha/resources", sid="ct:201")
        wait_for_api("HA to own the guest", LIMIT_S, lambda: any(
            row.get("sid") == "ct:201" and row["state"] == "started" for row in self.rest.get("/cluster/ha/status/current")))
        self.testbed.power_off(2)
        self.wait_to_reach(FRIEND, address, 3 * LIMIT_S)
        self.assert_only_the_friend_reaches(201, address)
        self.change_rules_of_the_lost_node()

    def change_rules_of_the_lost_node(self) -> None:
        for place in ("/nodes/n2/lxc/201/firewall", "/nodes/n2/firewall"):
            self.rest.post(f"{place}/rules", type="in", action="ACCEPT", macro="SMTP", enable=1)
            self.assertEqual(self.rest.get(f"{place}/rules/0")["macro"], "SMTP")
        self.testbed.atoll(3, "firewall", "node", "rule", "delete", "0", "--node", "n2")
        self.assertEqual(self.rest.get("/nodes/n2/firewall/rules"), [])
        self.assertRaisesRegex(ApiError, "595", self.rest.get, "/nodes/n2/firewall/status")

    def test_the_address_and_the_rules_follow_the_guest(self) -> None:
        self.make_guests()
        address = self.address_of(201)
        self.wait_to_reach(STRANGER, self.address_of(FRIEND))
        script = f"ping -q -i 0.01 {address} & read -r _; kill -INT $!; wait"
        with subprocess.Popen(self.in_network_of(STRANGER, "sh", "-c", script), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as probe:
            try:
                self.live(address)
            finally:
                summary = probe.communicate("\n")[0]
        self.assertRegex(summary, r"\d{3} packets transmitted, 0 received")


if __name__ == "__main__":
    require_root("the nodes of the testbed")
    require_programs("ping")
    unittest.main(verbosity=2, warnings="ignore")
