#!/usr/bin/python3
"""The identity of a guest through its life, and the backups of an id that two guests have had."""
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase, finish_task
from support.deploy import guests
from support.guest_identity import identity_in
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
        finish_task(self.rest, self.rest.delete(self.env.path(kind, vmid)))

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

        self.shell("cd /etc/pve/qemu-server; cp 300.conf 301.conf; sed 's/: 300 /: 302 /' 300.conf >302.conf")
        self.atoll("store", "put", f"{stored}/303.conf", saved)
        self.shell("cd /etc/pve/qemu-server; mv 300.conf 304.conf")
        self.assertEqual(len({own, *(self.identity("qemu", vmid) for vmid in range(301, 305))}), 5)
        self.atoll("store", "txn", "--operation", f"kind=rename,path={stored}/304.conf,to={stored}/305.conf")
        wait_for("a line for the new id", 30, lambda: ": 305 " in self.shell("cat /etc/pve/qemu-server/305.conf"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
