#!/usr/bin/python3
"""The identity of a guest through its life, and the backups of an id that two guests have had."""
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase, finish_task
from support.deploy import guests
from support.guest_identity import identity_in
from support.rest import Rest, TaskError, warnings_of
from support.wait import wait_for

FOLDERS = {"qemu": "qemu-server", "lxc": "lxc"}


class IdentityCase(NodeCase):
    OPTIONS = {"etc_pve": True}

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.rest.post("/storage", storage="local", type="dir", path=os.path.join(cls.env.node.state_dir, "local"),
                      content="images,rootdir,vztmpl,import,backup")
        guests.make_images(cls.env.node, cls.env.quiet)
        guests.upload_disk(cls.rest, cls.env.node, cls.env.quiet)
        guests.upload_template(cls.rest, cls.env.node, cls.env.quiet)

    def identity(self, kind: str, vmid: int) -> str:
        found = identity_in(self.shell(f"cat /etc/pve/{FOLDERS[kind]}/{vmid}.conf"), vmid)
        self.assertRegex(found or "", "^[0-9a-f]{32}$")
        return found or ""

    def delete(self, kind: str, vmid: int) -> None:
        finish_task(self.rest, self.rest.delete(self.env.path(kind, vmid), **{"for-good": 1}))

    def restore(self, kind: str, vmid: int, backup: str, **options: Any) -> str:
        source = {"archive": backup} if kind == "qemu" else {"ostemplate": backup, "restore": 1}
        self.task(kind, vmid=vmid, storage="local", **source, **options)
        return self.identity(kind, vmid)


class Life(IdentityCase):
    def check_life(self, kind: str, vmid: int) -> None:
        """The guest runs."""
        own = self.identity(kind, vmid)
        notes = f"atoll-identity: {vmid} {'1' * 32}"
        self.task(f"{kind}/{vmid}/snapshot", snapname="one")
        self.rest.put(self.env.path(kind, vmid, "config"), description=notes)
        self.back_up(vmid, "local")
        self.task(f"{kind}/{vmid}/status/stop")
        self.task(f"{kind}/{vmid}/snapshot/one/rollback")
        self.assertEqual((self.identity(kind, vmid), self.config(kind, vmid)["description"].strip()), (own, notes))
        backup = self.volumes("local", content="backup", vmid=vmid)[0]
        for path, params in (((kind, vmid, "config"), {}), (("vzdump", "extractconfig"), {"volume": backup})):
            self.assertNotIn(own, str(self.rest.get(self.env.path(*path), **params)))
        self.assertNotIn(own, str(self.rest.get("/cluster/changes")))

        self.task(f"{kind}/{vmid}/clone", newid=vmid + 1, full=1)
        others = [self.identity(kind, vmid + 1), self.restore(kind, vmid + 2, backup),
                  self.restore(kind, vmid + 1, backup, force=1)]
        self.assertEqual(self.restore(kind, vmid, backup, force=1, unique=1), own)
        self.delete(kind, vmid)
        others.append(self.restore(kind, vmid + 3, backup, unique=1))
        self.assertEqual(self.restore(kind, vmid, backup, **{"live-restore": 1}), own)
        self.task(f"{kind}/{vmid}/status/stop")
        self.delete(kind, vmid)
        others.append(self.restore(kind, vmid + 3, backup, force=1, unique=1))
        self.assertEqual(self.restore(kind, vmid + 2, backup, force=1), own)
        others.append(self.restore(kind, vmid, backup))
        self.assertEqual(len({own, *others}), len(others) + 1, others)

    def test_a_vm(self) -> None:
        self.env.make_vm(100, virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)},format=qcow2")
        self.check_life("qemu", 100)

    def test_a_container(self) -> None:
        self.env.make_ct(200, rootfs="local:0.1")
        self.check_life("lxc", 200)
        before = self.identity("lxc", 200)
        self.task("lxc", vmid=200, force=1, ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}",
                  rootfs="local:0.1", ostype="unmanaged")
        self.assertNotEqual(self.identity("lxc", 200), before)

    def test_a_live_restore_that_is_killed_gives_the_identity_back(self) -> None:
        for vmid in (400, 401):
            self.task("qemu", vmid=vmid, memory=64, scsi0="local:0.01,format=qcow2")
        self.back_up(400, "local")
        self.delete("qemu", 400)
        own = self.identity("qemu", 401)
        self.shell(f"echo vm-restore-pulling >{self.env.node.state_dir}/compute-agent/crash-at")
        self.assertRaises(TaskError, self.restore, "qemu", 401, self.volumes("local", vmid=400)[0], force=1,
                          **{"live-restore": 1, "keep-writes": 0})
        wait_for("the repair", 60, lambda: "lock" not in self.config("qemu", 401))
        self.assertEqual(self.identity("qemu", 401), own)

    def test_an_editor_neither_removes_nor_sets_nor_copies_it(self) -> None:
        self.task("qemu", vmid=300, memory=64)
        own, saved = self.identity("qemu", 300), os.path.join(self.env.folder, "saved")
        stored = f"nodes/{self.env.name}/qemu-server"
        for script in ("sed -i /identity/d 300.conf", f"sed -i s/{own}/{'1' * 32}/ 300.conf", f"sed -i s/{own}/new/ 300.conf",
                       ": >300.conf; echo 'memory: 96' >>300.conf", f"mv 300.conf {saved}; cp {saved} 300.conf"):
            self.shell(f"cd /etc/pve/qemu-server; {script}")
            self.assertEqual(self.identity("qemu", 300), own, script)
        self.atoll("store", "put", f"{stored}/300.conf", "-", text_in=f"memory: 64\n#atoll-identity: 300 {'1' * 32}\n")
        self.assertEqual((self.identity("qemu", 300), self.config("qemu", 300).get("description")), (own, None))

        self.atoll("export", "pve", f"{saved}.export")
        self.shell(f"grep -rq {own} {saved}.export")

        self.shell("cd /etc/pve/qemu-server; cp 300.conf 301.conf; sed 's/: 300 /: 302 /' 300.conf >302.conf")
        self.atoll("store", "put", f"{stored}/303.conf", saved)
        self.shell("cd /etc/pve/qemu-server; mv 300.conf 304.conf")
        self.assertEqual(len({own, *(self.identity("qemu", vmid) for vmid in range(301, 305))}), 5)
        self.atoll("store", "transact", "--operation", f"kind=rename,path={stored}/304.conf,to={stored}/305.conf")
        wait_for("a line for the new id", 30, lambda: ": 305 " in self.shell("cat /etc/pve/qemu-server/305.conf"))


class Backups(IdentityCase):
    def former(self, storage: str, vmid: int, **filters: Any) -> list[bool]:
        """Returns for each backup whether it is a former one, oldest first."""
        rows = self.rest.get(self.env.path("storage", storage, "content"), content="backup", vmid=vmid, **filters)
        return [bool(row.get("former")) for row in sorted(rows, key=lambda row: row["ctime"])]

    def prune(self, rest: Rest, storage: str, **params: Any) -> None:
        finish_task(rest, rest.delete(self.env.path("storage", storage, "prunebackups"), **params))

    def overwrite(self, vmid: int, backup: str, **params: Any) -> str:
        """Returns the warnings of the restore."""
        warnings = warnings_of(self.rest, "POST", self.env.path("qemu"), vmid=vmid, archive=backup, force=1, **params)
        wait_for("the restore", 60, lambda: not self.rest.get(self.env.path("tasks"), source="active", vmid=vmid))
        return warnings

    def check_reused_id(self, storage: str, vmid: int) -> None:
        """/etc/pve leaves no record of the retired id, so only the identity tells the two guests apart."""
        self.task("qemu", vmid=vmid, memory=64)
        first = self.identity("qemu", vmid)
        for _ in range(3):
            self.back_up(vmid, storage)
        file = f"/etc/pve/qemu-server/{vmid}.conf"
        self.shell(f"until rm {file}; do sleep 1; done; echo 'memory: 96' >{file}")  # the status may still have a task
        wait_for("former backups", 30, lambda: self.former(storage, vmid) == [True] * 3)
        self.assertEqual(self.former(storage, vmid, latest=1), [])
        for _ in range(2):
            self.back_up(vmid, storage, **{"prune-backups": "keep-last=1"})
        self.assertEqual(self.former(storage, vmid), [True, True, True, False])

        tenant = self.client(f"t{vmid}@pve", (f"/vms/{vmid}", "PVEVMAdmin"), (f"/storage/{storage}", "PVEDatastoreUser"))
        self.prune(tenant, storage, vmid=vmid, **{"prune-backups": "keep-last=1"})
        self.refused(403, "Datastore.Allocate", self.prune, tenant, storage, vmid=vmid, former=1)
        self.prune(self.rest, storage, former=1)
        self.assertEqual(self.former(storage, vmid), [True, True, True, False], "no deletion is recorded")

        old, *_, own = self.volumes(storage, content="backup", vmid=vmid)
        self.assertEqual(self.restore("qemu", vmid + 1, old), first)
        self.delete("qemu", vmid + 1)
        self.assertEqual(self.overwrite(vmid, own), "")
        self.refused(400, "give other-guest", self.restore, "qemu", vmid, old, force=1)
        self.assertIn("the backup is of another guest", self.overwrite(vmid, old, **{"other-guest": 1}))
        self.assertEqual((self.identity("qemu", vmid), self.former(storage, vmid)), (first, [False, False, False, True]))
        self.back_up(vmid, storage)

    def test_archives(self) -> None:
        self.check_reused_id("local", 100)
        self.delete("qemu", 100)
        wait_for("the record", 30, lambda: self.former("local", 100).count(True) == 4)
        self.prune(self.rest, "local", former=1, **{"prune-backups": "keep-last=2"})
        self.assertEqual(self.former("local", 100), [True, False, True])
        self.atoll("storage", "backup", "prune", "local", "--former", "1")
        self.assertEqual(self.former("local", 100), [False])
        self.atoll("bin", "empty", "--all")
        self.assertEqual(self.shell(f"ls {self.env.node.state_dir}/local/dump | grep -c 'qemu-100-.*identity'"), "1\n")

    def test_a_store_also_keeps_them_apart_by_itself(self) -> None:
        self.atoll("datastore", "create", "vault", os.path.join(self.env.node.state_dir, "vault"), "--storage", "vault")
        self.check_reused_id("vault", 200)
        self.task("backup-stores/vault/prune", **{"prune-backups": "keep-last=1"})
        self.assertEqual(self.former("vault", 200), [True, False])

    def test_a_folder_without_a_storage(self) -> None:
        folder = os.path.join(self.env.node.state_dir, "dumps")
        self.shell(f"mkdir {folder}")
        for _ in range(2):
            self.task("qemu", vmid=300, memory=64)
            for _ in range(2):
                self.task("vzdump", vmid=300, dumpdir=folder, **{"prune-backups": "keep-last=1"})
            self.delete("qemu", 300)
        self.assertEqual(self.shell(f"cd {folder}; ls *.vma | wc -l; ls *.identity | wc -l").split(), ["2", "2"])

    def test_a_backup_without_an_identity_cannot_be_sure(self) -> None:
        self.task("qemu", vmid=400, memory=64)
        self.back_up(400, "local")
        self.shell(f"cd {self.env.node.state_dir}/local/dump; old=$(ls *-400-*.vma); mv $old $(echo $old | sed s/-400-/-401-/)")
        self.task("qemu", vmid=401, memory=64)
        own = self.identity("qemu", 401)
        self.assertEqual(self.former("local", 401), [False])
        self.assertIn("cannot be sure", self.overwrite(401, self.volumes("local", content="backup", vmid=401)[0]))
        self.assertEqual(self.identity("qemu", 401), own)


if __name__ == "__main__":
    unittest.main(verbosity=2)
