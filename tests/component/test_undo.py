#!/usr/bin/python3
"""One undo takes each everyday mistake back, no token destroys anything for good, and a confirmation binds."""
import functools
import json
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.backup_store import StoreClient
from support.cases import Row, finish_task
from support.rest import ADMIN, Rest, TaskError, warnings_of
from support.wait import wait_for_api
from test_bin import FOR_GOOD, SWAP_POINTS, TINY, BinCase

DISK = f"one:{TINY},format=qcow2"


class UndoCase(BinCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.add_storage("one")
        cls.add_storage("saved", content="backup,iso")

    def tearDown(self) -> None:
        super().tearDown()
        self.shell("rm -rf /srv/saved/dump/* /srv/saved/template/iso/*")

    def undo(self, rest: Rest | None = None, **params: Any) -> str:
        return finish_task(self.rest, (rest or self.rest).post("/cluster/undo", **params))

    def state(self, kind: str = "qemu", vmid: int = 100) -> list[Any]:
        """A return gives a VM a new vmgenid, as a rollback does."""
        def plain(row: Row) -> Row:
            return {key: value for key, value in row.items() if key not in ("digest", "vmgenid", "next-run")}
        return [plain(self.config(kind, vmid)), self.volumes("one"),
                *([plain(row) for row in self.rest.get(path)] for path in (
                    self.env.path(kind, vmid, "snapshot"), self.env.path(kind, vmid, "firewall/rules"), "/cluster/backup"))]

    def save(self, vmid: int = 100) -> str:
        before = self.volumes("saved")
        time.sleep(1)  # the name of a backup has only seconds
        self.back_up(vmid, "saved", mode="stop", remove=0)
        return (set(self.volumes("saved")) - set(before)).pop()

    def person(self) -> Rest:
        rest = Rest(self.env.node.url, self.env.ca)
        rest.login(ADMIN, self.env.password)
        return rest


class Guests(UndoCase):
    def test_a_deletion_a_creation_and_an_undo_are_taken_back(self) -> None:
        self.make_vm(100, DISK, name="web")
        self.write(100, 7)
        self.rest.post("/cluster/backup", id="own", vmid="100", schedule="2200-01-01", storage="saved")
        before = self.state()
        self.delete("qemu", 100, purge=1)
        self.assertIn("guest/100 returns from the bin", self.atoll("undo", "--user", self.env.token.split("=")[0], "--preview"))
        self.undo()
        self.assertEqual((self.state(), self.ids()), (before, []))

        undo = next(row["call"] for row in self.rest.get("/cluster/changes") if "undoes" in row)
        self.undo(id=undo)
        self.assertEqual((self.ids(), self.rest.get("/cluster/backup")), ([100], []))
        self.refused(500, "already taken back", self.rest.post, "/cluster/undo", id=undo)
        self.undo()
        self.assertEqual((self.state(), self.read(100)), (before, {7}))

        self.make_vm(101, DISK, start=1)
        wait_for_api("its status", 20, lambda: "running" in str(self.rest.get("/cluster/resources", type="vm")))
        self.refused(500, "stops a running guest", self.rest.post, "/cluster/undo")
        self.undo(yes=1)
        self.assertEqual(self.ids(), [101])

    def test_a_guest_that_is_in_the_bin_again_returns_with_the_rules_that_name_it(self) -> None:
        rules = self.env.path("qemu/101/firewall/rules")
        self.make_vm(100, DISK)
        self.make_vm(101, DISK)
        self.delete("qemu", 100)
        self.restore(self.rest.get("/cluster/bin")[0]["entry"])
        self.undo()
        self.undo()
        self.assertEqual(self.ids(), [])

        self.rest.post(rules, type="in", action="DROP", source="+sdn/guest-ipam-100")
        self.delete("qemu", 100, purge=1)
        self.assertEqual(self.rest.get(rules), [])
        self.undo()
        self.assertEqual([rule["source"] for rule in self.rest.get(rules)], ["+sdn/guest-ipam-100"])

    def test_a_detached_disk_returns_after_the_restart(self) -> None:
        self.make_vm(100, DISK, sata0=DISK)
        before = self.state()
        self.task("qemu/100/status/start")
        self.rest.put(self.env.path("qemu/100/config"), delete="sata0")
        self.task("qemu/100/status/stop")
        self.undo()
        self.assertEqual(self.state(), before)

        self.task("qemu/100/status/start")
        self.rest.put(self.env.path("qemu/100/unlink"), idlist="sata0", force=1)
        self.task("qemu/100/status/stop")
        self.undo()
        self.assertEqual(self.state(), before)

    def test_a_disk_returns_into_its_slot_and_a_new_one_goes_into_the_bin(self) -> None:
        self.make_vm(100, DISK, scsi1=f"one:{TINY},backup=0")
        before = self.state()
        self.rest.put(self.env.path("qemu/100/unlink"), idlist="scsi1", force=1)
        self.undo()
        self.assertEqual(self.state(), before)

        self.rest.put(self.env.path("qemu/100/config"), scsi2=DISK, cores=2)
        self.undo()
        self.assertEqual((self.state(), [row["type"] for row in self.rest.get("/cluster/bin")]), (before, ["volume"]))

        taker = self.client("taker@pve", ("/", "PVEAdmin"))
        self.rest.put(self.env.path("qemu/100/unlink"), idlist="scsi1", force=1)
        taker.put(self.env.path("qemu/100/config"), scsi3=f"one:{TINY}")  # it gets the name of the deleted disk
        self.undo()
        self.assertRegex(self.config("qemu", 100)["scsi1"], r"vm-100-disk-[^1].raw,backup=0")

    def test_a_rollback_is_taken_back_with_the_snapshots_kept(self) -> None:
        self.make_vm(100, DISK)
        self.write(100, 1)
        self.task("qemu/100/snapshot", snapname="old")
        self.write(100, 2)
        self.task("qemu/100/snapshot", snapname="new")
        self.rest.put(self.env.path("qemu/100/config"), cores=2, scsi1=DISK)
        self.rest.wait(self.rest.put(self.env.path("qemu/100/resize"), disk="scsi0", size="+1M"))
        self.write(100, 3)
        before = self.state()
        user = self.client("roller@pve", ("/vms/100", "PVEVMAdmin"))
        user.wait(user.post(self.env.path("qemu/100/snapshot/old/rollback"), start=1))
        self.undo(user)
        self.assertEqual(self.status("qemu", 100)["status"], "running")
        self.task("qemu/100/status/stop")
        self.assertEqual(self.state(), before)
        self.assertEqual([self.read(100, **source) for source in ({}, {"snapname": "old"}, {"snapname": "new"})],
                         [{3}, {1}, {2}])
        wait_for_api("only the replaced state", 20, lambda: [row["snapshot"] for row in self.rest.get("/cluster/bin")] == [
            "current"])

    def test_the_preview_of_a_fourth_rollback_names_the_state_that_goes(self) -> None:
        self.make_vm(100, DISK)
        self.task("qemu/100/snapshot", snapname="old")
        path = self.env.path("qemu/100/snapshot/old/rollback")
        for _ in range(3):
            self.assertEqual(self.rest.post(path, preview=1)["lost"], [])
            self.rest.wait(self.rest.post(path))
        goes, = self.rest.post(path, preview=1)["lost"]
        before = {row["entry"] for row in self.rest.get("/cluster/bin")}
        self.rest.wait(self.rest.post(path))
        self.assertEqual(before - {row["entry"] for row in self.rest.get("/cluster/bin")}, {goes["name"]})

    def test_a_rollback_of_a_container_is_taken_back(self) -> None:
        self.env.make_ct(100, True, rootfs="one:0.1")
        self.inside(100, "echo old >/mark")
        self.task("lxc/100/snapshot", snapname="old")
        self.inside(100, "echo new >/mark")
        self.rest.put(self.env.path("lxc/100/config"), memory=100)
        before = self.state("lxc")
        self.task("lxc/100/snapshot/old/rollback", start=1)
        self.undo()
        self.assertEqual((self.inside(100, "cat /mark"), self.state("lxc")), (["new"], before))

    def restore_over(self) -> list[Any]:
        """The backup lacks scsi1, so that disk stays with the new guest."""
        self.make_vm(100, DISK, scsi1=f"{DISK},backup=0")
        self.write(100, 1)
        backup = self.save()
        self.write(100, 2)
        self.task("qemu/100/snapshot", snapname="old")
        self.rest.post(self.env.path("qemu/100/firewall/rules"), type="in", action="ACCEPT", dport=22, proto="tcp")
        self.rest.post("/cluster/backup", id="own", vmid="100", schedule="2200-01-01", storage="saved")
        before = self.state()
        lost = self.rest.post(self.env.path("qemu"), vmid=100, force=1, archive=backup, preview=1)["lost"]
        self.assertEqual([(item["code"], item["name"], item["volid"]) for item in lost],
                         [("volume-snapshot", "old", "one:100/vm-100-disk-1.qcow2")])
        self.task("qemu", vmid=100, force=1, archive=backup)
        self.assertNotEqual(self.state(), before)
        return before

    def test_the_guest_from_before_a_restore_takes_its_place_again(self) -> None:
        before = self.restore_over()
        self.assertIn("the snapshots no longer include volume 'one:100/vm-100-disk-1.qcow2'", self.undo())
        self.assertEqual((self.state(), self.read(100)), (before, {2}))
        self.task("qemu/100/snapshot/old/rollback", **FOR_GOOD)
        self.restore(self.rest.get("/cluster/bin")[0]["entry"], replace=1)
        self.assertEqual(self.read(100), {1})

    def test_a_killed_return_leaves_one_of_the_two_guests_whole(self) -> None:
        for point in SWAP_POINTS:
            before = self.restore_over()
            action = self.rest.get("/cluster/changes", object="guest/100")[0]["call"]
            self.arm("compute-agent", point)
            with self.assertRaisesRegex(TaskError, "interrupted"):
                self.undo()
            self.wait_settled()
            self.assertEqual(self.read(100), {2 if point == "bin-swapped" else 1})
            again = functools.partial(self.rest.post, "/cluster/undo", id=action)
            finish_task(self.rest, wait_for_api("the repair", 60, again))
            wait_for_api("the other guest's volume in the bin", 60, lambda: len(self.volumes("one")) == 2)
            self.assertEqual((self.state(), self.read(100), self.ids()), (before, {2}, [100]))
            self.rest.delete("/cluster/backup/own")
            self.tearDown()

    def test_deleting_the_wrong_restore_first_loses_no_volume(self) -> None:
        before = self.restore_over()
        old, = self.rest.get("/cluster/bin")
        self.delete("qemu", 100, purge=1)
        self.assertNotIn("without volume", self.restore(old["entry"]))
        self.assertEqual(self.state(), before)

    def test_the_later_change_of_another_user_stays(self) -> None:
        other = self.client("other@pve", ("/", "PVEAdmin"))
        self.make_vm(100, DISK)
        other.put(self.env.path("qemu/100/config"), cores=2)
        change = self.rest.get("/cluster/changes")[0]["id"]
        self.refused(500, f"other@pve!test has changed guest/100 since, in {change}", self.rest.post, "/cluster/undo")

        self.rest.put(self.env.path("qemu/100/config"), memory=64)
        other.put(self.env.path("qemu/100/config"), memory=48)
        self.refused(500, "'memory' was changed again by other@pve!test", self.rest.post, "/cluster/undo")
        stranger = self.client("stranger@pve")
        self.refused(500, "may not read it", stranger.post, "/cluster/undo", id=change)
        self.refused(403, "Sys.Syslog", stranger.post, "/cluster/undo", user="other@pve!test")
        self.refused(403, "VM.Config", self.client("viewer@pve", ("/vms", "PVEAuditor")).post, "/cluster/undo", id=change)

    def test_an_undo_destroys_nothing_for_good(self) -> None:
        self.rest.put("/cluster/options", bin=0)
        self.addCleanup(self.rest.put, "/cluster/options", delete="bin")
        self.make_vm(100, DISK)
        with self.assertRaisesRegex(TaskError, "destroys nothing for good"):
            self.undo()
        self.delete("qemu", 100)
        self.refused(500, "did not go into the bin", self.rest.post, "/cluster/undo")

    def test_the_members_of_a_fleet_return(self) -> None:
        def members() -> list[tuple[int, str]]:
            return [(row["vmid"], self.identity("qemu-server", row["vmid"]))
                    for row in self.rest.get("/cluster/fleets/web/members")]

        self.make_vm(100, DISK)
        self.rest.wait(self.rest.post("/cluster/fleets", fleet="web", count=3, **{"from": 100, "ready-after": 0}), 120)
        before = members()
        self.rest.wait(self.rest.post("/cluster/fleets/web/scale", count=1), 120)
        self.undo()
        self.assertCountEqual(members(), before)
        time.sleep(1)  # the start of a task has only seconds
        self.rest.wait(self.rest.delete("/cluster/fleets/web"), 120)
        wait_for_api("its task", 20, lambda: "fleetdelete" in str(self.rest.get("/cluster/tasks")))
        self.refused(500, "fleet", self.rest.post, "/cluster/undo")

    def test_one_command_for_several_guests_is_one_action(self) -> None:
        for vmid in (100, 101):
            self.make_vm(vmid, DISK)
        self.atoll("delete", "100", "101", "--yes")
        self.atoll("undo")
        self.assertEqual(self.ids(), [])


class Files(UndoCase):
    def upload(self, text: str) -> None:
        self.shell(f"echo {text} >/srv/a.iso")
        self.atoll("storage", "upload", "saved", "--content", "iso", "--filename", "/srv/a.iso")

    def test_deleted_and_pruned_backups_return(self) -> None:
        self.make_vm(100, DISK)
        backups = [self.save() for _ in range(3)]
        user = self.client("keeper@pve", ("/vms/100", "PVEVMUser"), ("/storage/saved", "PVEDatastoreUser"))
        user.wait(user.delete(self.env.path("storage/saved/content", backups[0])))
        self.assertEqual(self.volumes("saved"), backups[1:])
        self.refused(500, "does not exist", self.rest.post, self.env.path("qemu"), vmid=101, archive=backups[0])
        self.undo(user)
        self.rest.wait(self.rest.delete(self.env.path("storage/saved/prunebackups"), **{"prune-backups": "keep-last=1"}))
        self.assertEqual(self.volumes("saved"), backups[2:])
        self.undo()
        self.assertEqual(self.volumes("saved"), backups)

        self.rest.put("/storage/saved", **{"prune-backups": "keep-last=1"})
        time.sleep(1)
        self.atoll("backup", "create", "100", "--storage", "saved")
        self.assertEqual(len(self.volumes("saved")), 1)
        time.sleep(1)
        self.atoll("backup", "create", "100", "--storage", "saved")  # an ordinary prune, which skips the bin
        self.undo()
        self.assertEqual((self.volumes("saved")[:-1], self.ids()), (backups, []))

        self.rest.wait(self.rest.delete(self.env.path("storage/saved/content", backups[0])))
        finish_task(self.rest, self.rest.delete("/cluster/bin", all=1))
        self.assertNotIn(backups[0].split("/")[-1].split(".")[0], self.shell("ls /srv/saved/dump"))

    def test_the_only_backup_that_a_shorter_retention_prunes_returns(self) -> None:
        self.make_vm(100, DISK)
        backup = self.save()
        self.rest.post("/cluster/backup", id="short", vmid="100", schedule="2200-01-01", storage="saved",
                       **{"prune-backups": "keep-last=3"})
        self.rest.put("/cluster/backup/short", **{"prune-backups": "keep-last=1"})
        change = self.rest.get("/cluster/changes", object="job/short")[0]["id"]
        time.sleep(1)
        self.rest.post("/cluster/backup/short/run")
        wait_for_api("the pruning", 60, lambda: backup not in self.volumes("saved"))
        self.wait_settled()
        self.atoll("undo", change)
        self.assertIn(backup, self.volumes("saved"))

    def test_what_the_job_of_a_token_prunes_returns(self) -> None:
        self.make_vm(100, DISK)
        backup = self.save()
        time.sleep(1)
        script = self.client("nightly@pve", ("/", "Administrator"))
        script.post("/cluster/backup", id="own", vmid="100", schedule="2200-01-01", storage="saved",
                    **{"prune-backups": "keep-last=1"})
        script.post("/cluster/backup/own/run")
        wait_for_api("the pruning", 60, lambda: self.rest.get("/cluster/bin"))
        self.wait_settled()
        self.atoll("undo", "--user", "nightly@pve!test", "--since", "1h", "--yes")
        self.assertIn(backup, self.volumes("saved"))

    def test_a_replaced_and_a_deleted_file_return(self) -> None:
        self.upload("old")
        self.upload("new")
        self.atoll("undo")
        self.assertEqual(self.shell("cat /srv/saved/template/iso/a.iso"), "old\n")
        self.rest.wait(self.rest.delete(self.env.path("storage/saved/content/saved:iso/a.iso")))
        self.assertEqual(self.volumes("saved"), [])
        self.undo()
        self.assertEqual(self.volumes("saved"), ["saved:iso/a.iso"])
        finish_task(self.rest, self.rest.delete("/cluster/bin", all=1))
        self.assertEqual(self.shell("ls -A /srv/saved/template/iso"), "a.iso\n")

    def test_the_snapshots_of_a_store_outlast_a_collection(self) -> None:
        path, folder = self.env.path("backup-stores/shelf"), "/srv/one/shelf"
        self.shell(f"install -d -m 777 {folder}")
        self.task("backup-stores", store="shelf", path=folder)
        self.addCleanup(self.rest.delete, path)
        client = StoreClient(self.env.node.address, 8007, "shelf", *self.env.token.split("="))
        for when in (1000, 2000):
            client.back_up("1", when, bytes([when // 1000]) * 4096)
        before = self.rest.get(f"{path}/snapshots")
        self.rest.wait(self.rest.delete(f"{path}/snapshots", group="vm/1"))
        self.task("backup-stores/shelf/gc")
        self.assertEqual(self.rest.get(f"{path}/snapshots"), [])
        self.undo()
        self.assertEqual(self.rest.get(f"{path}/snapshots"), before)
        self.task("backup-stores/shelf/verify")

        self.rest.wait(self.rest.delete(f"{path}/snapshots", group="vm/1"))
        finish_task(self.rest, self.rest.delete("/cluster/bin", all=1))
        self.task("backup-stores/shelf/gc")
        self.assertEqual(self.shell(f"find {folder}/.chunks {folder}/.atoll/bin -type f"), "")


class Objects(UndoCase):
    def accounts(self) -> list[Any]:
        users = [{key: row.get(key) for key in ("userid", "email", "enable", "groups")}
                 for row in self.rest.get("/access/users")]
        return [users, *(json.dumps(self.rest.get(path), sort_keys=True) for path in (
            "/access/groups", "/access/roles", "/access/acl", "/pools", "/cluster/ha/rules")),
            {row["storage"]: {**row, "digest": ""} for row in self.rest.get("/storage")}]

    def test_all_rows_of_a_removal_return_together(self) -> None:
        self.rest.post("/access/groups", groupid="ops", comment="on call")
        self.rest.post("/access/roles", roleid="Viewer", privs="VM.Audit,Pool.Audit")
        self.rest.post("/access/users", userid="ann@pve", groups="ops", email="ann@example.com", password="a long password")
        self.rest.post("/storage", storage="spare", type="dir", path="/srv/one/spare", content="iso")
        self.rest.post("/pools", poolid="lab", comment="for tests", **{"max-guests": 3})
        for path, who in (("/pool/lab", {"users": "ann@pve"}), ("/storage/spare", {"groups": "ops"}),
                          ("/vms", {"users": "ann@pve", "propagate": 0})):
            self.rest.put("/access/acl", path=path, roles="Viewer", **who)
        before = self.accounts()
        for path in ("/access/users/ann@pve", "/access/groups/ops", "/access/roles/Viewer", "/pools/lab", "/storage/spare"):
            self.rest.delete(path)
            permission = self.rest.get("/cluster/changes", kind="permission")[0]["id"]
            self.refused(500, "part of the removal", self.rest.post, f"/cluster/changes/{permission}/undo")
            self.assertEqual("password of user/ann@pve does not return" in self.undo(), "users" in path)
            self.assertEqual(self.accounts(), before, path)

    def test_aliases_sets_and_groups_of_the_firewall_return(self) -> None:
        def objects() -> list[Any]:
            lists = [*(f"{base}/{name}" for base in bases for name in ("aliases", "ipset")), "/cluster/firewall/groups"]
            lists += [f"{base}/ipset/{row['name']}" for base in bases for row in self.rest.get(f"{base}/ipset")]
            return [sorted(str({**row, "digest": ""}) for row in self.rest.get(path)) for path in lists]

        self.make_vm(100, DISK)
        bases = ("/cluster/firewall", self.env.path("qemu/100/firewall"))
        calls = [("POST", "/cluster/firewall/groups", {"group": "web", "comment": "a"}),
                 ("DELETE", "/cluster/firewall/groups/web", {})]
        for base in bases:
            calls += [("POST", f"{base}/aliases", {"name": "db", "cidr": "192.0.2.1", "comment": "a # b"}),
                      ("PUT", f"{base}/aliases/db", {"cidr": "192.0.2.2"}), ("DELETE", f"{base}/aliases/db", {}),
                      ("POST", f"{base}/ipset", {"name": "ops", "comment": "a"}),
                      ("POST", f"{base}/ipset/ops", {"cidr": "192.0.2.0/24", "nomatch": 1, "comment": "b"}),
                      ("POST", f"{base}/ipset", {"name": "ops", "rename": "ops", "comment": "c"}),
                      ("DELETE", f"{base}/ipset/ops", {"force": 1})]
        states = []
        for verb, path, params in calls:
            states.append(objects())
            self.rest.call(verb, path, params)
        for call in reversed(calls):
            self.undo()
            self.assertEqual(objects(), states.pop(), call)

    def test_all_that_a_token_has_done_is_taken_back(self) -> None:
        self.make_vm(100, DISK, name="web")
        self.write(100, 5)
        backup = self.save()
        script = self.client("script@pve", ("/", "Administrator"))
        before = [self.state(), self.accounts()]
        script.post("/pools", poolid="new")
        script.put("/pools/new", vms=100)
        script.post("/access/users", userid="bob@pve")
        script.put("/access/acl", path="/pool/new", users="bob@pve", roles="PVEVMUser")
        script.put(self.env.path("qemu/100/config"), cores=2, name="a")
        script.put(self.env.path("qemu/100/config"), cores=3, scsi1=DISK)
        script.post(self.env.path("qemu/100/firewall/rules"), type="in", action="DROP")
        script.wait(script.post(self.env.path("qemu"), vmid=100, force=1, archive=backup))
        script.wait(script.delete(self.env.path("storage/saved/content", backup)))
        script.wait(script.delete(self.env.path("qemu", 100)))
        script.wait(script.post(self.env.path("qemu"), vmid=100, scsi0=DISK))

        words = ("undo", "--user", "script@pve!test", "--since", "1h")
        self.assertIn("11 actions", self.atoll(*words, code=1))
        preview = json.loads(self.atoll(*words, "--preview"))
        self.assertEqual([item["code"] for item in preview["changes"] if item["code"].startswith("action")],
                         ["action"] * 11, preview)
        self.atoll(*words, "--yes", "--preview-digest", preview["digest"])
        self.assertEqual([self.state(), self.accounts()], before)
        self.assertEqual((self.read(100), self.volumes("saved")), ({5}, [backup]))
        self.assertIn("no action", self.atoll(*words, code=5))

    def test_a_killed_undo_goes_on_where_it_has_stopped(self) -> None:
        self.rest.post("/access/users", userid="eve@pve")
        for path in ("/vms", "/storage"):
            self.rest.put("/access/acl", path=path, users="eve@pve", roles="PVEAuditor")
        before = self.accounts()
        self.rest.delete("/access/users/eve@pve")
        self.arm("config-store", "undo-step")
        with self.assertRaisesRegex(TaskError, "interrupted"):
            self.undo()
        self.undo()
        self.assertEqual(self.accounts(), before)


class Destroying(UndoCase):
    def test_a_token_has_the_privilege_only_by_name(self) -> None:
        self.make_vm(100, DISK)
        self.task("qemu/100/snapshot", snapname="old")
        backup = self.save()
        script = self.client("robot@pve", ("/", "Administrator"))
        self.rest.put("/access/acl", path="/", tokens="robot@pve!test", roles="Administrator")
        self.rest.put(self.env.path("qemu/100/config"), scsi1=DISK)
        script.put(self.env.path("qemu/100/unlink"), idlist="scsi1", force=1)
        self.rest.post("/storage", storage="wiped", type="lvm", vgname="wiped", disable=1)
        self.addCleanup(self.rest.delete, "/storage/wiped")
        for call, path, params in (
                (script.delete, self.env.path("qemu", 100), FOR_GOOD),
                (script.post, self.env.path("qemu/100/snapshot/old/rollback"), FOR_GOOD),
                (script.delete, self.env.path("storage/saved/content", backup), FOR_GOOD),
                (script.delete, self.env.path("storage/saved/prunebackups"), FOR_GOOD),
                (script.delete, "/cluster/bin", {"all": 1}), (script.put, "/cluster/options", {"bin": 2}),
                (script.put, "/storage/wiped", {"saferemove": 1}),
                (script.put, "/access/acl", {"path": "/", "tokens": "robot@pve!test", "roles": "PVEDataDestroy"})):
            self.refused(403, "Data.Destroy", call, path, **params)
        self.assertIn("in-place needs Data.Destroy", warnings_of(
            script, "POST", self.env.path("qemu"), vmid=100, force=1, archive=backup, **{"in-place": 1}))
        self.wait_settled()
        self.assertCountEqual([row["type"] for row in self.rest.get("/cluster/bin")], ["qemu", "volume"])

        self.person().put("/access/acl", path="/", tokens="robot@pve!test", roles="PVEDataDestroy")
        self.delete("qemu", 100, script, **FOR_GOOD)

    def test_no_token_obtains_a_login_that_has_it(self) -> None:
        person = self.person()
        script = self.client("tool@pve", ("/", "Administrator"))
        person.post("/access/groups", groupid="admins")
        person.post("/access/roles", roleid="Own", privs="VM.Audit")
        person.post("/access/domains", realm="corp", type="ldap", server1="127.0.0.1", base_dn="dc=a", user_attr="uid")
        person.post("/access/users", userid="boss@corp", groups="admins")
        person.put("/access/acl", path="/", groups="admins", roles="Administrator")
        person.put("/access/acl", path="/vms", users="boss@corp", roles="Own")
        script.post("/access/users", userid="puppet@pve", password="a long password")
        for call, path, params in (
                (script.put, "/access/acl", {"path": "/vms", "users": "puppet@pve", "roles": "Administrator"}),
                (script.put, "/access/users/puppet@pve", {"groups": "admins"}),
                (script.post, "/access/users", {"userid": "other@pve", "groups": "admins", "password": "a long password"}),
                (script.put, "/access/roles/Own", {"privs": "Data.Destroy"}),
                (script.put, "/access/acl", {"path": "/vms", "users": "boss@corp", "roles": "Own", "delete": 1}),
                (script.put, "/access/domains/corp", {"base_dn": "dc=b"}),
                (script.put, "/access/users/" + self.env.token.split("=")[0].replace("!", "/token/"), {"regenerate": 1})):
            self.refused(403, "only a person", call, path, **params)
        script.put("/access/users/boss@corp", comment="a token still manages the account")


class Confirmations(UndoCase):
    def test_a_call_is_refused_if_its_preview_would_differ(self) -> None:
        path = self.env.path("qemu", 100)
        self.make_vm(100, DISK)
        digest = self.rest.delete(path, preview=1)["digest"]
        self.write(100, 1)  # sizes do not count
        self.assertEqual(self.rest.delete(path, preview=1)["digest"], digest)

        self.delete("qemu", 100, **FOR_GOOD)
        self.make_vm(100, DISK)  # only its identity differs
        self.refused(500, "what its preview said", self.rest.delete, path, **{"preview-digest": digest})
        self.assertIn("what its preview said", self.atoll("vm", "delete", "100", "--preview-digest", digest, code=1))
        digest = self.rest.delete(path, preview=1)["digest"]
        self.rest.put(f"{path}/config", scsi1=DISK, name="web")
        self.refused(500, "what its preview said", self.rest.delete, path, **{"preview-digest": digest})
        self.refused(400, "preview-digest", self.rest.post, f"{path}/status/start", **{"preview-digest": digest})
        wait_for_api("its name", 20, lambda: "web" in self.atoll("list"))
        self.atoll("delete", "web")
        self.assertEqual(self.ids(), [100])


if __name__ == "__main__":
    unittest.main()
