#!/usr/bin/python3
"""The last release sets up HA guests, a fleet, a desktop pool, a site and a recovery plan. Then each node is upgraded.

The cluster has the nodes n1, n3 and n4. The site is n2, and its container 200 is the member of the plan."""
import os
import re
import unittest
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.guest_identity import without_identity
from support.paths import BUILD
from support.released import build_released
from support.rest import Rest, sees_nodes
from support.sites import SiteRest, link_sites, mirror_backups, wait_for_status
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, Vm, run_task
from support.wait import wait_for, wait_for_api

COMMIT = "2e900580"
HOME, FAR = (1, 3, 4), 2
FLEET, DESKTOPS, PLAN = "/cluster/fleets/web", "/cluster/desktops", "/cluster/recovery/shop"
HA_VM, HA_CT, SHOP, GOLD, OFFSET = 100, 101, 200, 900, 1000
PASSWORD = "a password of tests"
LIMIT_S = 400  # only ends a wait that would never end
VM_COUNTS = "echo $n | dd of=/dev/vdb bs=512 seek=$n conv=sync,fsync && echo $n >>/dev/count; sleep 0.5"
CT_COUNTS = "echo $n >>/var/count; sleep 0.5"
INIT_START = "cut -d ' ' -f 22 /proc/1/stat"
FILES = "cd /dev/shm/pve; tail -n +1 storage.cfg ha/*.cfg nodes/*/lxc/* nodes/*/qemu-server/*"
MEMBER_MARK = re.compile(r"^#Keep this line, or fleet .*\n", re.MULTILINE)  # it goes once all nodes are upgraded
Row = dict[str, Any]


class ReleasedSites(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.testbed = testbed = Testbed(f"rels{os.getpid()}", build_released(COMMIT))
        self.addCleanup(testbed.down)
        testbed.up(4)
        testbed.atoll(1, "cluster", "create", "home", "--link0", testbed.address(1))
        for node in HOME[1:]:
            token = wait_for("a join token", LIMIT_S, testbed.join_token)
            testbed.atoll(node, "cluster", "join", testbed.address(1), "--token", token, "--link0", testbed.address(node))
            testbed.state["tokens"][str(node)] = testbed.state["tokens"]["1"]
        self.await_nodes()
        self.home, self.far = testbed.rest(1), testbed.rest(FAR)
        self.vm, self.ct = Vm(testbed, HA_VM, VM_COUNTS), Container(testbed, HA_CT, CT_COUNTS)
        self.shop = Container(testbed, SHOP, CT_COUNTS)
        testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        self.home.post("/storage", storage="shared", type="dir", path=os.path.join(testbed.state_dir, "shared"), shared=1,
                       content="images,rootdir")
        self.set_up_ha()
        self.set_up_fleets()
        self.set_up_plan()

    def await_nodes(self) -> None:
        names = [f"n{node}" for node in HOME]
        wait_for_api("all nodes", LIMIT_S, lambda: all(sees_nodes(self.testbed.rest(node), names) for node in HOME))

    def create_container(self, node: int, vmid: int, **more: Any) -> None:
        run_task(self.home, node, "lxc", vmid=vmid, memory=64, ostype="unmanaged", net0="name=eth0,bridge=vmbr0,ip=dhcp",
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", rootfs="shared:0", unprivileged=1, **more)

    def set_up_ha(self) -> None:
        self.home.put("/cluster/options", ha="tick=3000")  # so that no watchdog resets a slow node
        run_task(self.home, 4, "qemu", vmid=HA_VM, memory=128, agent="1", machine="q35", ostype="l26", serial0="socket",
                 boot="order=virtio0", virtio0=f"shared:0,import-from=local:import/{os.path.basename(guests.DISK)}",
                 virtio1="shared:0.004", start=1)
        self.create_container(3, HA_CT, start=1)
        for sid in (f"vm:{HA_VM}", f"ct:{HA_CT}"):
            self.home.post("/cluster/ha/resources", sid=sid)
        self.await_ha("n4", "n3")

    def set_up_fleets(self) -> None:
        self.create_container(1, GOLD)
        self.home.post(f"/nodes/n1/lxc/{GOLD}/template")
        self.home.post("/access/groups", groupid="class")
        for name in ("ann", "ben"):
            self.home.post("/access/users", userid=f"{name}@pve", password=PASSWORD, groups="class")
        self.home.wait(self.home.post("/cluster/fleets", fleet="web", count=3, **{"from": GOLD}), LIMIT_S)
        self.home.wait(self.home.post(DESKTOPS, fleet="office", group="class", mode="personal", spares=0, **{"from": GOLD}),
                       LIMIT_S)
        self.await_members(3)
        self.run_in(self.connect("ann", 1), "echo kept >/var/mine")

    def set_up_plan(self) -> None:
        link_sites(self.testbed)
        mirror_backups(self.testbed)
        self.far.post("/pools", poolid="shop")
        self.testbed.make_ct(FAR, SHOP, pool="shop")
        run_task(self.far, FAR, "vzdump", pool="shop", storage="vault")
        run_task(self.home, 1, "backup-stores/mirror/sync/pull/run")
        self.home.post("/cluster/recovery", plan="shop", site="b", storage="mirror", pool="shop", sync="n1/mirror/pull",
                       **{"source-storage": "vault", "storage-map": "shared", "id-offset": OFFSET})
        self.perform("rehearse")

    def perform(self, verb: str) -> None:
        self.home.wait(self.home.call("POST", f"{PLAN}/{verb}", {}, LIMIT_S), LIMIT_S)

    def ha_states(self) -> list[tuple[str, str]]:
        rows = {row["sid"]: (row["node"], row["state"]) for row in self.home.get("/cluster/ha/status/current") if "sid" in row}
        return [rows.get(sid, ("", "")) for sid in (f"vm:{HA_VM}", f"ct:{HA_CT}")]

    def await_ha(self, *nodes: str) -> None:
        wait_for_api(f"the HA guests on {nodes}", LIMIT_S, lambda: self.ha_states() == [(node, "started") for node in nodes], 1)

    def await_members(self, count: int) -> list[Row]:
        def ready() -> list[Row]:
            rows = self.home.get(f"{FLEET}/members")
            return list(rows) if [row["status"] for row in rows] == ["ready"] * count else []
        return list(wait_for_api(f"{count} members", LIMIT_S, ready, 1))

    def log_in(self, name: str, node: int) -> Rest:
        rest = Rest(self.testbed.rest(node).url)
        rest.login(f"{name}@pve", PASSWORD)
        return rest

    def connect(self, name: str, node: int) -> Row:
        user = self.log_in(name, node)

        def running() -> Row | None:
            card = user.post(f"{DESKTOPS}/office/connect")
            return card if card["status"] == "running" else None
        return dict(wait_for_api("a desktop", LIMIT_S, running, 1))

    def run_in(self, member: Row, script: str) -> str:
        return Container(self.testbed, member["vmid"], "").run(int(member["node"][1:]), script)

    def state(self, node: int) -> Row:
        """What no upgrade may change. The user asks through this node."""
        self.await_ha("n4", "n3")
        wait_for_status(self.home, "online")
        desktop, plan = self.connect("ann", node), self.home.get(PLAN)
        return {"files": MEMBER_MARK.sub("", without_identity(self.testbed.exec(node, "sh", "-ec", FILES).stdout)),
                "starts": [self.vm.run(4, INIT_START + "; cat /proc/sys/kernel/random/boot_id"), self.ct.run(3, INIT_START),
                           self.shop.run(FAR, INIT_START)],
                "members": [(row["vmid"], row["name"], self.run_in(row, INIT_START)) for row in self.await_members(3)],
                "desktop": [desktop["vmid"], self.run_in(desktop, f"cat /var/mine; {INIT_START}")],
                "visible": [row["vmid"] for row in self.log_in("ann", node).get("/cluster/resources", type="vm")],
                "site": [row["vmid"] for row in SiteRest(self.home).get("/nodes/n2/lxc")],
                "plan": [plan[key] for key in ("site", "storage", "pool", "sync", "id-offset", "result")],
                "report": [(row["vmid"], row["state"]) for row in self.home.get(f"{PLAN}/report")["guests"]],
                "backups": [row["volid"] for row in self.home.get("/nodes/n1/storage/mirror/content")]}

    def assert_counted(self, lines: str) -> list[str]:
        self.assertEqual(lines.split(), [str(number + 1) for number in range(max(len(lines.split()), 10))])
        return lines.split()

    def test_an_upgrade_node_by_node_loses_nothing(self) -> None:
        loads = ((self.vm, 4), (self.ct, 3), (self.shop, FAR))
        for guest, node in loads:
            guest.start_load(node)
        before = self.state(1)
        for node in (3, 1, 4, FAR):  # n1 leads the fleets and the sites
            self.testbed.change_build(node, BUILD)
            self.await_nodes()
            for asked in HOME:
                self.assertEqual(self.state(asked), before, f"through n{asked}, after the upgrade of n{node}")
        for guest, node in loads:
            guest.stop_load(node)
        counted = self.assert_counted(self.vm.run(4, "cat /dev/count"))
        self.assert_counted(self.ct.run(3, "cat /var/count"))
        sold = self.assert_counted(self.shop.run(FAR, "cat /var/count"))

        self.home.wait(self.home.post(f"{FLEET}/scale", count=4), LIMIT_S)
        self.assertEqual([row["vmid"] for row in self.await_members(4)][:3], [vmid for vmid, *_ in before["members"]])
        self.assertNotEqual(self.connect("ben", 3)["vmid"], before["desktop"][0])
        self.perform("check")
        self.home.post(f"{PLAN}/accept")
        self.perform("move")
        moved, = [row for row in self.home.get("/cluster/resources", type="vm") if row["vmid"] == SHOP + OFFSET]
        self.assertEqual(self.run_in(moved, "cat /var/count").split(), sold)

        self.testbed.power_off(4)
        node, _ = wait_for_api("the failover", LIMIT_S, lambda: next(
            (found for found in self.ha_states()[:1] if found[0] != "n4" and found[1] == "started"), None), 1)
        self.assertEqual(self.vm.run(int(node[1:]), "tr -d '\\0' </dev/vdb").split(), counted)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
