#!/usr/bin/python3
"""One list has the backups of all storages by guest, and a deleted guest comes back from it."""
import json
import os
import shlex
import signal
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase, Row, finish_task
from support.deploy import guests
from support.rest import Rest, warnings_of
from support.wait import wait_for

GUESTS = "/cluster/backup-info/guests"
BACKUPS = "/cluster/backup-info/backups"
FOR_GOOD = {"for-good": 1}


class AllBackups(NodeCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        state = cls.env.node.state_dir
        cls.rest.post("/storage", storage="dumps", type="dir", path=os.path.join(state, "dumps"), content="backup")
        cls.shell("mkdir -p /srv/disks; mount -t tmpfs -o size=1g,mode=755 none /srv/disks")  # the bin needs free space
        cls.rest.post("/storage", storage="disks", type="dir", path="/srv/disks", content="images,rootdir")
        cls.atoll("datastore", "create", "vault", os.path.join(state, "vault"), "--storage", "vault")

    def make_vm(self, vmid: int, name: str, storage: str, **settings: Any) -> None:
        self.task("qemu", vmid=vmid, name=name, memory=64, scsi0="disks:0.004", **settings)
        self.back_up(vmid, storage)

    def delete(self, vmid: int, kind: str = "qemu", **params: Any) -> None:
        finish_task(self.rest, self.rest.delete(self.env.path(kind, vmid), purge=1, **params))

    def bring_back(self, guest: object, rest: Rest | None = None, **params: Any) -> str:
        return finish_task(self.rest, (rest or self.rest).post(f"{GUESTS}/{guest}/restore", **params))

    def expect(self, vmid: int, *wanted: tuple[str | None, str, int], rest: Rest | None = None) -> list[Row]:
        """Waits for the name, the state and the number of backups of each guest that has had the id."""
        rows: list[Row] = []

        def summary() -> list[tuple[str | None, str, int]]:
            rows[:] = (rest or self.rest).get(GUESTS, guest=vmid)
            return [(row.get("name"), row["state"], row.get("backups", 0)) for row in rows]
        try:
            wait_for("the list", 10, lambda: summary() == list(wanted))
        finally:
            self.assertEqual(summary(), list(wanted))
        return rows

    def members(self, job: str) -> list[str]:
        return sorted(str(self.rest.get(f"/cluster/backup/{job}")["vmid"]).split(","))

    def test_a_vm_comes_back_with_its_addresses_its_pool_and_its_jobs(self) -> None:
        self.rest.post("/pools", poolid="shop")
        self.task("qemu", vmid=101, memory=64)
        self.make_vm(100, "till", "dumps", pool="shop", net0="virtio", **{"display-name": "계산대 & till"})
        net0 = self.config("qemu", 100)["net0"]
        self.rest.put(self.env.path("qemu", 100, "config"), memory=96)
        time.sleep(1)
        self.back_up(100, "vault")
        for job, vmids in (("alone", "100"), ("both", "100,101"), ("ended", "100,101")):
            self.rest.post("/cluster/backup", id=job, vmid=vmids, schedule="yearly", storage="dumps", comment="a&b")
        self.expect(100, ("till", "present", 2))
        self.expect(101, (None, "present", 0))
        self.refused(500, "guest 100 is not deleted", self.bring_back, 100)

        self.delete(100)
        self.rest.delete("/cluster/backup/ended")
        [row] = self.expect(100, ("till", "deleted", 2))
        self.assertEqual((row["display-name"], row["pool"], row["storage"]), ("계산대 & till", "shop", "vault"))
        self.assertRegex(self.atoll("backup", "list", "--deleted", "--output", "table"), "till +deleted")
        self.atoll("backup", "guest", "restore", "100")
        self.assertEqual([str(self.config("qemu", 100)[key]) for key in ("net0", "memory")], [net0, "96"])
        self.assertEqual([member["vmid"] for member in self.rest.get("/pools/shop")["members"]], [100])
        self.assertEqual((self.members("alone"), self.members("both")), (["100"], ["100", "101"]))
        self.assertEqual({job["id"]: job["comment"] for job in self.rest.get("/cluster/backup")},
                         {"alone": "a&b", "both": "a&b"})
        self.expect(100, ("till", "present", 2))

    def test_the_bin_comes_before_the_backups(self) -> None:
        self.rest.put("/cluster/options", bin=3)
        self.addCleanup(self.rest.put, "/cluster/options", bin=0)
        self.task("lxc", vmid=200, hostname="wiki", rootfs="disks:0.1", ostype="unmanaged",
                  ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}")
        self.delete(200, "lxc")
        self.expect(200, ("wiki", "deleted", 0))
        self.bring_back(200)
        self.back_up(200, "vault")
        self.rest.put(self.env.path("lxc", 200, "config"), description="newer")
        self.delete(200, "lxc")
        self.assertIn("bin", self.expect(200, ("wiki", "deleted", 1))[0])
        self.bring_back(200)
        self.assertEqual(self.config("lxc", 200)["description"].strip(), "newer")

        self.delete(200, "lxc")
        self.bring_back(200, volid=self.expect(200, ("wiki", "deleted", 1))[0]["volid"])
        config = self.config("lxc", 200)
        self.assertEqual((config.get("description"), config["rootfs"].split(":")[0]), (None, "disks"))
        self.expect(200, ("wiki", "present", 1))

    def test_the_guests_of_a_reused_id_stay_apart(self) -> None:
        for name in ("first", "second"):
            self.make_vm(300, name, "dumps")
            if name == "first":
                self.shell(f"rm {self.env.node.state_dir}/dumps/dump/*-300-*.identity")
            self.delete(300)
            time.sleep(1)
        self.make_vm(300, "third", "vault")
        first, second, _ = self.expect(300, ("first", "deleted", 1), ("second", "deleted", 1), ("third", "present", 1))
        self.refused(500, "another guest has the id 300", self.bring_back, first["guest"])
        self.bring_back(second["guest"], newid=301)
        self.assertEqual([self.config("qemu", vmid)["name"] for vmid in (300, 301)], ["third", "second"])
        self.delete(300)
        self.expect(300, ("first", "deleted", 1), ("second", "restored", 1), ("third", "deleted", 1))
        self.bring_back(300)
        self.expect(300, ("first", "deleted", 1), ("second", "restored", 1), ("third", "present", 1))

    def test_a_tenant_sees_and_restores_only_its_own(self) -> None:
        clients = {}
        for name in ("ann", "ben"):
            self.rest.post("/pools", poolid=name)
            clients[name] = self.client(f"{name}@pve", (f"/pool/{name}", "PVEVMAdmin"), (f"/pool/{name}", "PVEPoolUser"),
                                        ("/storage/dumps", "PVEDatastoreUser"), ("/storage/disks", "PVEDatastoreUser"))
        ann, ben = clients.values()
        self.make_vm(400, "anns", "dumps", pool="ann")
        self.back_up(400, "vault")
        self.rest.post("/cluster/backup", id="all-anns", vmid="400", schedule="yearly", storage="dumps")
        self.expect(400, ("anns", "present", 1), rest=ann)
        self.assertEqual(ben.get(BACKUPS), [])
        self.delete(400)
        [row] = self.expect(400, ("anns", "deleted", 1), rest=ann)
        self.assertEqual((ben.get(GUESTS), ben.get(BACKUPS)), ([], []))
        self.refused(500, "no deleted guest", self.bring_back, 400, ben, volid=row["volid"])

        self.assertIn("job all-anns is not restored: Permission check failed",
                      warnings_of(ann, "POST", f"{GUESTS}/400/restore"))
        wait_for("the restore", 60, lambda: "scsi0" in (config := ann.get(self.env.path("qemu", 400, "config")))
                 and "lock" not in config)
        self.assertNotIn("all-anns", json.dumps(self.rest.get("/cluster/backup")))

        self.delete(400)
        time.sleep(1)
        self.make_vm(400, "bens", "dumps", pool="ben")
        self.expect(400, ("bens", "present", 1), rest=ben)
        self.expect(400, ("anns", "deleted", 1), rest=ann)
        self.delete(400)
        self.expect(400, ("bens", "deleted", 1), rest=ben)
        self.rest.put("/access/acl", path="/pool/ann", users="ben@pve", roles="PVEVMAdmin")
        self.rest.put("/access/acl", path="/pool/ben", users="ben@pve", roles="PVEVMAdmin", delete=1)
        self.expect(400, rest=ben)

    def test_a_silent_storage_is_unknown(self) -> None:
        self.make_vm(500, "far", "vault")
        self.delete(500)
        self.rest.put("/storage/vault", disable=1)
        self.addCleanup(self.rest.put, "/storage/vault", disable=0)
        [row] = self.expect(500, (None, "unknown", 0))
        self.assertEqual((row["storage"], row["reason"]), ("vault", "storage 'vault' is disabled"))
        self.refused(500, "cannot look for the guest on storage 'vault'", self.bring_back, 500)
        self.assertEqual(self.client("cleo@pve", ("/storage/dumps", "PVEDatastoreUser")).get(GUESTS), [])

        self.rest.put("/storage/vault", disable=0)
        self.expect(500, ("far", "deleted", 1))
        server = self.env.pid("backup-agent")
        os.kill(server, signal.SIGSTOP)
        try:
            self.assertEqual([row["state"] for row in self.rest.get(BACKUPS, guest=500)], ["unknown"])
        finally:
            os.kill(server, signal.SIGCONT)

    def test_the_guest_of_a_lost_node_comes_back_from_its_backup(self) -> None:
        self.make_vm(600, "lost", "vault")
        [volid] = self.volumes("vault", vmid=600)
        own = f"nodes/{self.env.name}/qemu-server/600.conf"
        text = self.atoll("store", "show", own).encode()
        self.atoll("store", "transact", "--operation", f"kind=delete,path={own}",
                   "--operation", f"kind=put,path=nodes/gone/qemu-server/600.conf,content={text.hex()}")
        self.shell("rm -r /srv/disks/images/600")
        self.refused(500, f"guest forget 600', and repeat this command to restore '{volid}'", self.bring_back, 600)
        [finding] = [row for row in self.rest.get("/cluster/check")["findings"] if row["vmid"] == 600]
        forget, restore = finding["commands"]
        self.assertIn(volid, restore)
        self.atoll(*shlex.split(forget)[1:])
        self.expect(600, ("lost", "deleted", 1))  # no record has its name
        self.assertEqual([row["name"] for row in self.rest.get(BACKUPS, guest=600)], ["lost"])
        self.atoll(*shlex.split(restore)[1:])
        self.assertEqual(self.config("qemu", 600)["name"], "lost")

    def test_thousands_of_backups(self) -> None:
        folder = os.path.join(self.env.node.state_dir, "many")
        self.rest.post("/storage", storage="many", type="dir", path=folder, content="backup")
        self.addCleanup(self.rest.delete, "/storage/many", force=1)
        self.shell(f"mkdir -p {folder}/dump; cd {folder}/dump; touch vzdump-qemu-mine.vma; for day in $(seq 10 29); do "
                   "seq -f vzdump-qemu-%g-2026_01_$day-00_00_00.vma 1000 1299 | xargs touch; done")
        rows = [row for row in self.rest.get(BACKUPS) if row["storage"] == "many"]
        self.assertEqual((len(rows), rows[0]["state"]), (6001, "unnamed"))
        self.assertEqual([row["time"] for row in rows], sorted((row["time"] for row in rows), reverse=True))
        rows = [row for row in self.rest.get(GUESTS, deleted=1) if row.get("storage") == "many"]
        self.assertEqual([(row["vmid"], row["backups"]) for row in rows], [(vmid, 20) for vmid in range(1000, 1300)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
