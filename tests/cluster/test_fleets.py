#!/usr/bin/python3
"""Fleets and desktop pools with real guests on three nodes."""
import os
import time
import unittest
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.rest import ApiError, Rest, TaskError, warnings_of
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, Vm, run_task
from support.wait import wait_for, wait_for_api

FLEETS, DESKTOPS = "/cluster/fleets", "/cluster/desktops"
LOCAL_CT, SHARED_CT, GOLD_VM = 900, 901, 902
CT_IMAGE = f"shared:vztmpl/{os.path.basename(guests.TEMPLATE)}"
VM_IMAGE = f"shared:import/{os.path.basename(guests.DISK)}"
PASSWORD = "a long password"
USERS = ("ann", "ben", "cem", "dora")
LIMIT_S = 400
Row = dict[str, Any]


def path_of(member: Row) -> str:
    return f"/nodes/{member['node']}/{member['type']}/{member['vmid']}"


class Fleets(unittest.TestCase):
    testbed: Testbed
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"fleet{os.getpid()}")
        cls.addClassCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        testbed.upload_images()
        cls.rest = rest = testbed.rest(3)
        rest.put("/cluster/options", ha="tick=3000")
        rest.post("/storage", storage="shared", type="dir", path=os.path.join(testbed.state_dir, "shared"), shared=1,
                  content="images,rootdir,backup,import,vztmpl")
        for content, file in (("import", guests.DISK), ("vztmpl", guests.TEMPLATE)):
            rest.wait(rest.upload("n3", "shared", content, file, lambda *_: None))
        for vmid, storage in ((LOCAL_CT, "local"), (SHARED_CT, "shared")):
            run_task(rest, 3, "lxc", vmid=vmid, hostname=storage, memory=64, ostype="unmanaged", rootfs=f"{storage}:0",
                     ostemplate=CT_IMAGE, net0="name=eth0,bridge=vmbr0,ip=dhcp", unprivileged=1, protection=vmid == SHARED_CT)
            rest.post(f"/nodes/n3/lxc/{vmid}/template")
        run_task(rest, 3, "qemu", vmid=GOLD_VM, name="gold", memory=128, agent="1", machine="q35", ostype="l26", vga="qxl",
                 serial0="socket", boot="order=virtio0", net0="virtio,bridge=vmbr0",
                 virtio0=f"shared:0,format=qcow2,import-from={VM_IMAGE}")
        rest.post("/access/groups", groupid="class")
        for name in (*USERS, "tenant"):
            rest.post("/access/users", userid=f"{name}@pve", password=PASSWORD, groups="class" if name in USERS else None)

    def tearDown(self) -> None:
        for row in self.rest.get(FLEETS):
            self.rest.wait(self.rest.delete(f"{FLEETS}/{row['fleet']}", force=1), LIMIT_S)
        self.assertEqual(self.guest_ids(), set())
        self.assertEqual([row["volid"] for row in self.rest.get("/nodes/n3/storage/shared/content")
                          if row["content"] in ("images", "rootdir") and row["vmid"] < LOCAL_CT], [])

    def guest_ids(self) -> set[int]:
        return {row["vmid"] for row in self.rest.get("/cluster/resources", type="vm")} - {LOCAL_CT, SHARED_CT, GOLD_VM}

    def owners(self) -> dict[int, tuple[str, str | None]]:
        """The lists of the nodes must agree with the resources."""
        rows = [row for node in (1, 2, 3) for kind in ("qemu", "lxc") for row in self.rest.get(f"/nodes/n{node}/{kind}")]
        of_nodes, of_cluster = ({row["vmid"]: (row["owner"], row.get("desktop-user")) for row in listed if "owner" in row}
                                for listed in (rows, self.rest.get("/cluster/resources")))
        self.assertEqual(of_nodes, of_cluster)
        return of_cluster

    def atoll(self, words: str) -> str:
        return self.testbed.atoll(3, *words.split(), timeout=LIMIT_S).stdout

    def perform(self, path: str, /, **params: Any) -> None:
        self.rest.wait(self.rest.post(path, **params), LIMIT_S)

    def members(self, fleet: str, status: str | None = None) -> list[Row]:
        return [row for row in self.rest.get(f"{FLEETS}/{fleet}/members") if status in (None, row["status"])]

    def await_members(self, fleet: str, *wanted: str) -> None:
        history: dict[str, str] = {}

        def have_arrived() -> bool:
            rows = self.members(fleet)
            history.setdefault(str([(row["name"], row["status"], row.get("error")) for row in rows]), time.strftime("%T"))
            return sorted(row["status"] for row in rows) == sorted(wanted)
        try:
            wait_for_api(f"members that are {wanted}", LIMIT_S, have_arrived, 1)
        except AssertionError as error:
            self.fail(f"{error}; they were: {history}")

    def log_in(self, name: str, node: int = 2) -> Rest:
        rest = Rest(self.testbed.rest(node).url)
        rest.login(f"{name}@pve", PASSWORD)
        return rest

    def connect(self, user: Rest, pool: str) -> Row:
        def running() -> Row | None:
            card = user.post(f"{DESKTOPS}/{pool}/connect")
            return card if card["status"] == "running" else None
        return dict(wait_for("a desktop", LIMIT_S, running, 1))

    def shell(self, member: Row, script: str) -> str:
        guest = (Vm if member["type"] == "qemu" else Container)(self.testbed, member["vmid"], "")
        return guest.run(int(member["node"][1:]), script)

    def test_01_a_fleet_spreads_scales_and_updates(self) -> None:
        self.atoll("fleet create web --from shared --count 3 --tags web --vlan 7 --batch 1 --ready-after 2")
        self.await_members("web", *["ready"] * 3)
        self.assertEqual({row["node"] for row in self.members("web")}, {"n1", "n2", "n3"})
        config = self.rest.get(f"{path_of(self.members('web')[0])}/config")
        self.assertEqual((config["hostname"], config["tags"], config["onboot"]), ("web-1", "web", 1))
        self.assertIn("tag=7", config["net0"])

        update = self.rest.post(f"{FLEETS}/web/update", memory=96, full=1, **{"from": LOCAL_CT})

        def is_updated() -> bool:
            self.assertLessEqual(len(self.members("web")), 4)
            row = self.rest.get(f"{FLEETS}/web")
            self.assertGreaterEqual(row["ready"], 3)
            return row["status"] in ("ready", "paused")
        wait_for("the update", LIMIT_S, is_updated, 1)
        self.rest.wait(update)
        self.assertEqual({(row["node"], self.rest.get(f"{path_of(row)}/config")["memory"]) for row in self.members("web")},
                         {("n1", 96), ("n2", 96), ("n3", 96)})
        self.assertRaisesRegex(TaskError, "in use by fleet web", self.rest.wait, self.rest.delete(f"/nodes/n3/lxc/{LOCAL_CT}"))
        self.atoll("fleet scale web 1")
        self.assertEqual(len(self.guest_ids()), 1)

    def test_02_bad_input_leaves_nothing(self) -> None:
        for name, value in (("from", 777), ("from", "no-such-image"), ("storage", "none"), ("pool", "none"), ("nodes", "n9"),
                            ("bridge", "vmbr9"), ("group", "none"), ("owner", "no@pve"), ("disk-size", 9), ("spares", 11),
                            ("ready-when", "agent"), ("idle-minutes", 5), ("name-pattern", "pc")):
            with self.subTest(name), self.assertRaises(ApiError) as refusal:
                self.rest.post(DESKTOPS, **{"fleet": "bad", "group": "class", "from": SHARED_CT, name: value})
            self.assertIn(name, refusal.exception.errors, refusal.exception)
        self.assertEqual(self.rest.get(FLEETS), [])
        self.assertIn("stay on node n3", warnings_of(self.rest, "POST", FLEETS, fleet="few", count=0, **{"from": LOCAL_CT}))

    def test_03_members_are_ordinary_guests(self) -> None:
        self.atoll(f"fleet create app --from {CT_IMAGE} --nodes n3 --disk-size 1")
        self.await_members("app", "ready")
        member = self.members("app")[0]
        path = path_of(member)
        self.perform("/nodes/n3/vzdump", vmid=member["vmid"], storage="shared", mode="stop")
        self.perform(f"{path}/status/stop")
        archive = self.rest.get("/nodes/n3/storage/shared/content", content="backup")[-1]["volid"]
        for vmid in (member["vmid"], 800):  # the copy gets another identity
            self.perform("/nodes/n3/lxc", vmid=vmid, ostemplate=archive, restore=1, force=1, storage="shared")
        self.perform(f"{path}/migrate", target="n2")
        self.perform(f"{path_of(member | {'node': 'n2'})}/status/start")
        self.await_members("app", "ready")
        self.assertEqual(self.members("app"), [member | {"node": "n2"}])
        self.atoll(f"backup create {member['vmid']} --storage shared --mode stop")
        self.assertEqual(len(self.rest.get("/nodes/n3/storage/shared/content", content="backup", vmid=member["vmid"])), 2)

        path = path_of(member | {"node": "n2"})
        self.assertNotIn("description", self.rest.get(f"{path}/config"))
        self.rest.put(f"{path}/config", description="mine now")
        time.sleep(15)  # the leader would have forgotten it
        self.assertEqual((self.guest_ids(), self.owners()), ({member["vmid"], 800}, {member["vmid"]: ("fleet/app", None)}))
        self.assertIn("fleet/app", self.atoll("ct list --output table"))
        self.perform(f"{path}/status/stop")
        self.perform("/nodes/n2/lxc", vmid=member["vmid"], ostemplate=CT_IMAGE, force=1, rootfs="shared:0", ostype="unmanaged")
        wait_for("a successor", LIMIT_S, lambda: [row for row in self.members("app", "ready") if row["node"] == "n3"], 1)
        self.atoll("fleet delete app")
        self.assertEqual(self.guest_ids(), {member["vmid"], 800})
        for vmid in self.guest_ids():
            self.atoll(f"ct delete {vmid} --force 1")

    def test_04_each_step_survives_a_kill(self) -> None:
        points = Path(self.testbed.node(1).run_dir, "fleet-agent", "crash-at")
        points.write_text("requested\nadopting\nmoving\nconfiguring\nstarting\npreparing\nchecking\n"
                          "draining\nstopping\ndeleting\nforgetting\n", "utf-8")
        points.chmod(0o666)
        creation = self.rest.post(FLEETS, fleet="hard", nodes="n2", **{"from": LOCAL_CT})
        wait_for("a guest", LIMIT_S, self.guest_ids)
        self.testbed.kill(1, "config-store")
        self.rest.wait(creation, LIMIT_S)
        self.assertEqual(len(self.guest_ids()), 1)
        self.atoll("fleet delete hard")
        self.assertFalse(points.exists(), "a crash point was not reached")

    def test_05_a_tenants_fleet_has_the_tenants_rights(self) -> None:
        tenant = self.log_in("tenant")
        self.rest.post("/pools", poolid="shop")
        self.addCleanup(self.rest.delete, "/pools/shop")
        request = {"fleet": "shop", "pool": "shop", "from": SHARED_CT}
        for path, role in (("/fleets/shop", "PVEVMAdmin"), ("/pool/shop", "PVEVMAdmin"),
                           (f"/vms/{SHARED_CT}", "PVETemplateUser")):
            self.assertRaisesRegex(ApiError, "403", tenant.post, FLEETS, **request)
            self.rest.put("/access/acl", path=path, roles=role, users="tenant@pve")
        self.assertRaisesRegex(ApiError, "403", tenant.post, FLEETS, owner="root@pam", **request)

        self.assertRaisesRegex(TaskError, "paused.*Permission check", tenant.wait, tenant.post(FLEETS, **request), LIMIT_S)
        self.await_members("shop", "failed")
        self.assertRaisesRegex(TaskError, "Permission", tenant.wait, self.members("shop")[0]["task"])
        self.atoll("node check n1")
        wait_for("the warning", 60, lambda: "Fleet shop cannot keep" in str(self.rest.get("/cluster/warnings")), 1)
        self.rest.put("/access/acl", path="/storage/shared", roles="PVEDatastoreUser", users="tenant@pve")
        self.rest.put("/access/acl", path="/sdn", roles="PVESDNUser", users="tenant@pve")
        tenant.wait(tenant.post(f"{FLEETS}/shop/resume"), LIMIT_S)
        self.assertEqual(self.log_in("ann").get(FLEETS), [])
        self.assertEqual(self.rest.get("/access/audit", user="tenant@pve", search="/clone")[0]["address"], "fleet")

        self.rest.put("/access/users/tenant@pve", enable=0)
        wait_for("the block", LIMIT_S, lambda: self.rest.get(f"{FLEETS}/shop")["status"] == "blocked", 1)
        self.rest.put(f"{FLEETS}/shop", owner="root@pam")
        self.rest.put("/access/users/tenant@pve", enable=1)
        self.assertRaisesRegex(ApiError, "403.*owner", self.log_in("tenant").post, f"{FLEETS}/shop/update")
        self.atoll("fleet delete shop")
        self.assertNotIn("/fleets/shop", [row["path"] for row in self.rest.get("/access/acl")])

    def test_06_users_who_ask_at_once_get_one_fresh_desktop_each(self) -> None:
        self.atoll("desktop create lab --from shared --group class --spares 2 --max 3")
        users = [self.log_in(name, node) for node in (1, 2) for name in USERS[:3]]
        with ThreadPoolExecutor(len(users)) as threads:
            cards = list(threads.map(lambda user: self.connect(user, "lab"), users))
        self.assertEqual((cards[:3], len({card["vmid"] for card in cards})), (cards[3:], 3))
        ann, ben, dora = users[0], users[1], self.log_in("dora")
        self.assertEqual([row["vmid"] for row in ann.get("/cluster/resources", type="vm")], [cards[0]["vmid"]])
        self.assertRaisesRegex(ApiError, "are in use", dora.post, f"{DESKTOPS}/lab/connect")
        self.assertRaisesRegex(ApiError, "403", self.log_in("tenant").post, f"{DESKTOPS}/lab/connect")
        self.assertRaisesRegex(ApiError, "force", self.rest.delete, f"{FLEETS}/lab")
        self.assertRegex(wait_for_api("an address", LIMIT_S, lambda: ann.get(f"{DESKTOPS}/lab/rdp"), 1), r"^full address:s:\d")

        self.shell(cards[0], "echo secret > /var/mine")
        ann.post(f"{DESKTOPS}/lab/return")
        self.assertRaisesRegex(ApiError, "403", ann.post, f"{path_of(cards[0])}/termproxy")
        self.assertNotIn("mine", self.shell(self.connect(dora, "lab"), "ls /var"))

        ben.post(f"{path_of(cards[1])}/status/stop")
        self.rest.put("/access/users/cem@pve", groups="")
        self.addCleanup(self.rest.put, "/access/users/cem@pve", groups="class")
        self.await_members("lab", "in-use", "ready", "ready")
        self.assertEqual(users[2].get("/cluster/resources", type="vm"), [])

    def test_07_a_personal_desktop_stays_with_its_user(self) -> None:
        self.atoll("desktop create office --from gold --group class --mode personal --max 2 --ready-when agent "
                   "--idle-minutes 1 --idle-action hibernate --ready-after 0")
        ann = self.log_in("ann")
        card = self.connect(ann, "office")
        self.assertRegex(self.rest.get(f"{path_of(card)}/config")["virtio0"], "base-.*/vm-")
        self.shell(card, "echo kept > /tmp/mine")
        self.perform(f"{path_of(card)}/snapshot", snapname="before")
        self.atoll("desktop publish office")
        self.await_members("office", "in-use", "ready", "template", "template")
        self.assertEqual([self.members("office", status)[0]["version"] for status in ("in-use", "ready")], [1, 2])

        self.atoll("desktop set office --spares 0")
        # The small guest has no logind.
        self.shell(card, "printf '#!/bin/sh\\necho IdleHint=yes\\n' > /bin/loginctl; chmod +x /bin/loginctl")
        self.await_members("office", "stopped", "template", "template")
        self.rest.delete("/access/users/ann@pve")
        self.rest.post("/access/users", userid="ann@pve", password=PASSWORD, groups="class")
        ann = self.log_in("ann")
        self.assertEqual(ann.get(DESKTOPS)[0]["status"], "available")
        self.atoll(f"desktop assign office {card['name']} ann@pve")
        self.assertEqual(self.shell(self.connect(ann, "office"), "cat /tmp/mine"), "kept\n")
        self.perform(f"{path_of(card)}/status/suspend", todisk=1)  # the deletion must cope with that

    def test_08_a_schedule_raises_the_spares(self) -> None:
        self.atoll("desktop create shift --from shared --group class --spares 0")
        self.rest.put(f"{DESKTOPS}/shift", schedule=time.strftime("%H:%M:%S UTC", time.gmtime(time.time() + 5)),
                      **{"peak-spares": 2, "peak-minutes": 60})  # one lost answer delays a member by a minute
        self.await_members("shift", "ready", "ready")
        self.atoll("desktop set shift --peak-minutes 1")
        self.await_members("shift")

    def test_09_the_calls_of_openuds(self) -> None:
        rest = self.rest
        for path in ("/version", "/cluster/status", "/pools", "/nodes/n3/network", "/nodes/n3/storage/shared/status",
                     "/nodes/n3/hardware/pci", "/nodes/n3/journal?lastentries=4", "/cluster/resources?type=storage"):
            self.assertIsNotNone(rest.get(path))
        self.assertRaisesRegex(ApiError, r"400.*\(vmid: ", rest.get, "/cluster/nextid", vmid=GOLD_VM)
        base, clone = "/nodes/n3/qemu/10000", "/nodes/n2/qemu/10001"
        self.perform(f"/nodes/n3/qemu/{GOLD_VM}/clone", newid=10000, name="pub", target="n3", full=1, description="one",
                     storage="shared", format="qcow2")
        rest.post(f"{base}/config", protection=0)
        self.perform(f"{base}/template")
        self.perform(f"{base}/clone", newid=10001, name="pc", target="n2", full=0)
        self.assertRaisesRegex(ApiError, "500", rest.get, "/nodes/n1/qemu/10001/status/current")
        self.perform(f"{clone}/snapshot", snapname="uds")
        self.perform(f"{clone}/snapshot/uds/rollback")
        rest.wait(rest.delete(f"{clone}/snapshot/uds"))

        rest.post(f"{clone}/config", net0="virtio=52:54:00:00:00:01,bridge=vmbr0")  # it does not wait for this task
        upid = rest.post(f"{clone}/status/start")
        rest.wait(upid, LIMIT_S)
        self.assertLessEqual({"node", "pid", "pstart", "starttime", "type", "status", "user", "upid", "id"},
                             set(rest.get(f"/nodes/n2/tasks/{urllib.parse.quote(upid, safe='')}/status")))
        interfaces = wait_for_api("the agent", LIMIT_S, lambda: rest.get(f"{clone}/agent/network-get-interfaces"), 1)
        self.assertIn("52:54:00:00:00:01", str(interfaces))
        self.assertLessEqual({"type", "proxy", "host", "tls-port", "host-subject", "password", "ca"},
                             set(rest.post(f"{clone}/spiceproxy")))
        rest.post("/cluster/ha/resources", sid="vm:10001", state="started", comment="UDS", max_restart=4, max_relocate=4)
        rest.delete("/cluster/ha/resources/vm%3A10001")
        self.perform(f"{clone}/status/shutdown", forceStop=1, timeout=60)
        for path in (clone, base):
            rest.wait(rest.delete(path, purge=1))

    def test_10_the_calls_of_pve_vdiclient(self) -> None:
        ben = self.log_in("ben")
        for pool, source in (("vms", GOLD_VM), ("cts", SHARED_CT)):
            self.atoll(f"desktop create {pool} --from {source} --group class --mode personal --max 1")
            self.atoll(f"desktop assign {pool} {pool}-1 ben@pve")
        online = {row["node"] for row in ben.get("/cluster/resources", type="node") if row["status"] == "online"}
        rows = [row for row in ben.get("/cluster/resources", type="vm") if row["node"] in online and not row["template"]]
        self.assertEqual(len(rows), 2)
        for row in rows:
            for verb in ("stop", "start"):
                ben.wait(ben.post(f"{path_of(row)}/status/{verb}", timeout=28), LIMIT_S)
            self.assertEqual(ben.get(f"{path_of(row)}/status/current")["status"], "running")
            self.assertRegex(ben.post(f"{path_of(row)}/spiceproxy")["proxy"], "^http://")

    def test_11_a_personal_desktop_survives_new_notes_and_a_restore(self) -> None:
        self.atoll("desktop create own --from shared --group class --mode personal --spares 0 --nodes n3")
        ann = self.log_in("ann")
        card = self.connect(ann, "own")
        self.shell(card, "echo kept > /var/mine")
        self.perform("/nodes/n3/vzdump", vmid=card["vmid"], storage="shared", mode="stop")
        self.rest.put(f"{path_of(card)}/config", description="room 12")
        self.assertEqual((self.connect(ann, "own"), self.owners()), (card, {card["vmid"]: ("desktop/own", "ann@pve")}))

        self.assertRaisesRegex(ApiError, "personal desktop of ann@pve in pool 'own'", self.rest.delete, path_of(card), force=1)
        self.atoll(f"ct delete {card['vmid']} --force 1 --ignore-owner 1")
        self.await_members("own", "abandoned")
        archive = self.rest.get("/nodes/n3/storage/shared/content", content="backup", vmid=card["vmid"])[0]["volid"]
        self.perform("/nodes/n3/lxc", vmid=card["vmid"], ostemplate=archive, restore=1, storage="shared")
        self.await_members("own", "stopped")
        self.assertEqual(self.shell(self.connect(ann, "own"), "cat /var/mine"), "kept\n")

    def test_11b_a_personal_desktop_depends_neither_on_the_file_nor_on_the_owner(self) -> None:
        self.rest.post("/access/users", userid="boss@pve")
        self.rest.put("/access/acl", path="/", roles="Administrator", users="boss@pve")
        self.atoll("desktop create safe --from shared --group class --mode personal --spares 0 --nodes n3 --owner boss@pve")
        ben = self.log_in("ben")
        card = self.connect(ben, "safe")
        self.shell(card, "echo kept > /var/mine")
        self.testbed.exec(3, "sed", "-i", "s/mode personal/mode fresh/", f"{self.testbed.node(3).mount_point}/fleets.cfg")
        wait_for("the new mode", LIMIT_S, lambda: ben.get(DESKTOPS)[0]["mode"] == "fresh")
        ben.post(f"{DESKTOPS}/safe/return")
        self.await_members("safe", "stopped")
        time.sleep(30)  # a fresh desktop would be gone

        self.rest.delete("/access/users/boss@pve")
        self.assertEqual(self.shell(self.connect(ben, "safe"), "cat /var/mine"), "kept\n")
        self.rest.put("/access/users/ben@pve", groups="")
        self.addCleanup(self.rest.put, "/access/users/ben@pve", groups="class")
        self.assertEqual(ben.get("/cluster/resources", type="vm"), [])
        self.rest.put(f"{DESKTOPS}/safe", owner="root@pam")

    def test_12_the_leaders_node_dies(self) -> None:
        self.atoll(f"fleet create db --from {VM_IMAGE} --count 2 --storage shared --memory 128 --cores 1 "
                   "--disk-size 1 --nodes n1")
        self.await_members("db", "ready", "ready", "template")
        before = self.guest_ids()
        self.rest.post("/cluster/ha/resources", sid=f"vm:{self.members('db')[0]['vmid']}")
        self.atoll("desktop create lab --from shared --group class --nodes n1")
        self.atoll("desktop set lab --delete nodes")
        self.testbed.power_off(1)
        self.await_members("lab", "unknown", "ready")
        self.await_members("db", "ready", "unknown", "unknown")
        self.atoll("fleet set db --delete nodes")
        self.atoll("fleet scale db 3")  # the template was on n1
        self.testbed.power_on(1)
        self.await_members("db", "ready", "ready", "ready", "template")
        self.await_members("lab", "ready")
        self.assertLess(before, {row["vmid"] for row in self.members("db")})


if __name__ == "__main__":
    require_root("the testbed")
    unittest.main(verbosity=2, failfast=True)
