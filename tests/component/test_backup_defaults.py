#!/usr/bin/python3
"""With the default settings, backups, pruning and restores lose no data and show none to another tenant."""
import os
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase, finish_task
from support.deploy import guests
from support.rest import TaskError


class BackupDefaults(NodeCase):
    state: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        cls.state = str(cls.env.node.state_dir)
        for name, content in (("dumps", "backup"), ("disks", "images,rootdir")):
            cls.rest.post("/storage", storage=name, type="dir", path=f"{cls.state}/{name}", content=content)
        cls.atoll("datastore", "create", "vault", f"{cls.state}/vault", "--storage", "vault")

    def make_container(self, vmid: int, **settings: Any) -> None:
        self.task("lxc", vmid=vmid, ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}",
                  **{"rootfs": "disks:0", "ostype": "unmanaged", **settings})

    def make_vm(self, vmid: int, **settings: Any) -> None:
        self.task("qemu", vmid=vmid, memory=64, scsi0="disks:0.0078125,format=raw", **settings)

    def path_of(self, volid: str) -> str:
        volid = volid.split(",")[0]
        return str(self.rest.get(self.env.path("storage", volid.split(":")[0], "content", volid))["path"])

    def volume_of(self, kind: str, vmid: int, key: str) -> str:
        return self.path_of(self.config(kind, vmid)[key])

    def save(self, vmid: int, storage: str, **options: Any) -> str:
        """Backs the guest up, and returns the id of the backup."""
        self.back_up(vmid, storage, **options)
        return self.volumes(storage, content="backup", vmid=vmid)[-1]

    def restore(self, vmid: int, volid: str, **params: Any) -> str:
        if "qemu" in volid or "/vm/" in volid:
            return self.task("qemu", vmid=vmid, archive=volid, **params)
        return self.task("lxc", vmid=vmid, ostemplate=volid, restore=1, **params)

    def delete(self, kind: str, vmid: int) -> None:
        finish_task(self.rest, self.rest.delete(self.env.path(kind, vmid), purge=1, **{"for-good": 1}))

    def save_and_damage(self, kind: str, vmid: int, file: str) -> str:
        """Writes new data to the file, backs the guest up to the store, and damages a chunk of that data."""
        self.shell(f"touch {self.state}/moment; head -c 4194304 /dev/urandom | dd of={file} conv=notrunc status=none")
        if kind == "lxc":
            self.shell(f"chown --reference={os.path.dirname(file)} {file}")
        volid = self.save(vmid, "vault")
        chunk = self.shell(f"ls -S $(find {self.state}/vault/.chunks -type f -newer {self.state}/moment)").split()[0]
        self.shell(f"dd if=/dev/zero of={chunk} bs=16 seek=300 count=1 conv=notrunc status=none")
        return volid

    def test_a_backup_has_each_volume_without_backup_0(self) -> None:
        self.make_container(100, mp0="disks:0,mp=/srv", mp1="disks:0,mp=/cache,backup=0")
        before = self.config("lxc", 100)
        for key in ("mp0", "mp1"):
            self.shell(f"cd {self.volume_of('lxc', 100, key)}; echo payroll >data; chown --reference=. data")
        self.rest.post("/cluster/backup", id="one", vmid=100, schedule="yearly", storage="dumps")
        self.addCleanup(self.rest.delete, "/cluster/backup/one")
        [guest] = self.rest.get("/cluster/backup/one/included_volumes")["children"]
        self.assertEqual({row["id"] for row in guest["children"] if row["included"]}, {"100:rootfs", "100:mp0"})
        for storage, copy in (("dumps", 101), ("vault", 102)):
            self.restore(copy, self.save(100, storage), storage="disks")
            self.assertEqual([self.shell(f"ls {self.volume_of('lxc', copy, key)}") for key in ("mp0", "mp1")], ["data\n", ""])
        self.assertEqual(self.config("lxc", 100), before)

    def test_a_volume_that_an_older_backup_lacks_stays_attached(self) -> None:
        self.make_container(105, mp0="disks:0,mp=/srv,backup=0")
        volid = self.save(105, "dumps")
        self.shell(f"a={self.path_of(volid)}; sed -i 's/,backup=0/,shared=0/' $a; rm -f $a.sha256")
        mount = self.config("lxc", 105)["mp0"].replace(",backup=0", "")
        self.rest.put(self.env.path("lxc", 105, "config"), mp0=mount, mp1="disks:0.02,mp=/later")
        later = self.config("lxc", 105)["mp1"].split(",")[0]
        self.shell(f"echo payroll >{self.path_of(mount)}/data")
        self.assertIn("keeps its present files", self.restore(105, volid, force=1, storage="disks"))
        config = self.config("lxc", 105)
        self.assertEqual((config["mp0"], config["unused0"], self.shell(f"cat {self.path_of(mount)}/data")),
                         (mount, later, "payroll\n"))
        self.assertIn("WARN: mp0: /srv is empty", self.restore(106, volid, storage="disks"))

    def test_a_damaged_backup_does_not_count_and_does_not_come_back(self) -> None:
        self.make_vm(110, description="good")
        good = self.save(110, "vault")
        self.rest.put(self.env.path("qemu", 110, "config"), description="damaged")
        damaged = self.save_and_damage("qemu", 110, self.volume_of("qemu", 110, "scsi0"))
        self.assertRaises(TaskError, self.task, "backup-stores/vault/verify")
        finish_task(self.rest, self.rest.delete(self.env.path("storage/vault/prunebackups"), vmid=110,
                                                **{"prune-backups": "keep-last=1"}))
        self.task("backup-stores/vault/prune", **{"prune-backups": "keep-last=1"})
        self.assertEqual(self.volumes("vault", vmid=110), [good, damaged])
        self.delete("qemu", 110)
        time.sleep(1)
        finish_task(self.rest, self.rest.post("/cluster/backup-info/guests/110/restore"))
        self.assertEqual(self.config("qemu", 110)["description"].strip(), "good")


if __name__ == "__main__":
    unittest.main(verbosity=2)
