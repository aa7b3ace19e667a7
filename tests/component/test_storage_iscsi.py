#!/usr/bin/python3
"""The type iscsidirect with a real target and a real VM. tests/machines has the type iscsi, which needs kernel modules."""
import os
import signal
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.iscsi import PORTAL, TARGET, Target
from support.node import NodeEnv
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for

DATA = os.urandom(4 << 20)


class Direct(unittest.TestCase):
    env: NodeEnv
    target: Target
    files: list[Path]

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        env.set_up_storage()
        cls.target = Target(env)
        cls.addClassCleanup(cls.target.down)
        cls.target.up()
        cls.files = [cls.target.add_lun(number, DATA) for number in (1, 2)]
        env.rest.post("/storage", storage="san", type="iscsidirect", portal=PORTAL, target=TARGET)

    def do(self, verb: str, *path: object, **params: Any) -> Any:
        answer = getattr(self.env.rest, verb)(self.env.path(*path), **params)
        return self.env.rest.wait(answer, 300) if str(answer).startswith("UPID:") else answer

    def volumes(self, storage: str = "san") -> dict[str, int]:
        return {row["volid"]: row["size"] for row in self.do("get", "storage", storage, "content")}

    def tearDown(self) -> None:
        for row in sorted(self.do("get", "qemu"), key=lambda row: -row["vmid"]):
            if self.do("get", "qemu", row["vmid"], "status", "current")["status"] == "running":
                self.do("post", "qemu", row["vmid"], "status", "stop")
            self.do("delete", "qemu", row["vmid"], purge=1, **{"destroy-unreferenced-disks": 1})
        self.assertEqual(self.volumes(), {"san:lun1": len(DATA), "san:lun2": len(DATA)})

    def test_a_scan_finds_the_target(self) -> None:
        self.assertEqual(self.do("get", "scan", "iscsi", portal=PORTAL), [{"target": TARGET, "portal": PORTAL}])
        for cause, target in (("cannot log in", f"{TARGET}2"), ("give a target", "a/b")):
            with self.assertRaisesRegex(ApiError, cause):
                self.env.rest.post("/storage", storage="wrong", type="iscsidirect", portal=PORTAL, target=target)

    def test_a_vm_writes_to_its_lun_and_has_a_backup(self) -> None:
        self.env.make_vm(100, virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}")
        self.env.wait_for_agent(100, 300)
        self.do("post", "qemu", 100, "config", virtio1="san:lun1")
        self.do("post", "qemu", 100, "agent", "exec",
                command=["/bin/sh", "-c", "until test -b /dev/vdb; do sleep 1; done; echo guest >/dev/vdb; sync"])
        wait_for("the guest's data", 120, lambda: self.files[0].read_bytes().startswith(b"guest\n"), 0.2)
        self.env.rest.post("/storage", storage="archives", type="dir", path=f"{self.env.folder}/archives", content="backup")
        self.do("post", "vzdump", vmid=100, storage="archives", mode="snapshot")
        self.do("post", "qemu", vmid=101, archive=next(iter(self.volumes("archives"))), storage="local")
        self.assertTrue(self.read_disk(101, "virtio1") == self.files[0].read_bytes())
        self.do("post", "qemu", 100, "status", "stop")
        self.do("post", "qemu", 100, "status", "start")

    def read_disk(self, vmid: int, drive: str) -> bytes:
        volid = self.do("get", "qemu", vmid, "config")[drive].split(",")[0]
        return Path(self.env.node.state_dir, "local/images", volid.removeprefix("local:")).read_bytes()

    def test_a_clone_copies_the_lun(self) -> None:
        self.do("post", "qemu", vmid=100, memory=32, scsi0="san:lun2")
        self.do("post", "qemu", 100, "clone", newid=101, full=1, storage="local", format="raw")
        self.assertTrue(self.read_disk(101, "scsi0") == DATA)

    def test_a_move_copies_the_lun_and_leaves_it(self) -> None:
        self.do("post", "qemu", vmid=100, memory=32, scsi0="san:lun2", scsi1="san:lun1")
        before = [file.read_bytes() for file in self.files]
        self.do("post", "qemu", 100, "move_disk", disk="scsi0", storage="local", format="raw")
        self.do("post", "qemu", 100, "status", "start")
        self.do("post", "qemu", 100, "move_disk", disk="scsi1", storage="local", format="raw", delete=1)
        self.do("post", "qemu", 100, "status", "stop")
        self.assertTrue([self.read_disk(100, drive) for drive in ("scsi1", "scsi0")] == before)
        self.assertTrue([file.read_bytes() for file in self.files] == before)
        self.assertNotIn("san:", str(self.do("get", "qemu", 100, "config")))

    def test_atoll_changes_no_lun(self) -> None:
        self.do("post", "qemu", vmid=100, memory=32, scsi0="san:lun2")
        for cause, call in (("create the LUN", lambda: self.do("post", "qemu", 100, "config", scsi1="san:1")),
                            ("remove the LUN", lambda: self.do("delete", "storage", "san", "content", "lun1")),
                            ("first grow the LUN", lambda: self.do("put", "qemu", 100, "resize", disk="scsi0", size="8M")),
                            ("snapshot", lambda: self.do("post", "qemu", 100, "snapshot", snapname="one")),
                            ("does not exist", lambda: self.do("get", "storage", "san", "content", "lun0"))):
            with self.subTest(cause), self.assertRaisesRegex((ApiError, TaskError), cause):
                call()
        self.do("post", "qemu", 100, "config", delete="scsi0", force=1)
        self.assertTrue(self.files[1].read_bytes() == DATA)

    def test_attaching_a_lun_needs_the_whole_storage(self) -> None:
        rest = self.env.rest
        self.do("post", "qemu", vmid=100, memory=32)
        rest.post("/access/users", userid="user@pve")
        token = rest.post("/access/users/user@pve/token/test", privsep=0)
        user = Rest(self.env.node.url, self.env.ca, f"{token['full-tokenid']}={token['value']}")
        rest.put("/access/acl", path="/vms/100", users="user@pve", roles="PVEVMAdmin")
        rest.put("/access/acl", path="/storage", users="user@pve", roles="PVEDatastoreUser")
        for drive in ("san:lun1", "san:lun1,media=cdrom", "local:0,import-from=san:lun1"):
            with self.assertRaisesRegex(ApiError, r"Datastore.Allocate\b"):
                user.put(self.env.path("qemu", 100, "config"), scsi0=drive)
        rest.put("/access/acl", path="/storage/san", users="user@pve", roles="PVEDatastoreAdmin")
        user.put(self.env.path("qemu", 100, "config"), scsi0="san:lun1")

    def test_a_target_that_hangs_becomes_inactive(self) -> None:
        self.target.daemon.send_signal(signal.SIGSTOP)
        try:
            wait_for("the failure", 90, lambda: not self.do("get", "storage", "san", "status")["active"], 0.5)
        finally:
            self.target.daemon.send_signal(signal.SIGCONT)
        wait_for("the target", 90, lambda: self.do("get", "storage", "san", "status")["active"], 0.5)


if __name__ == "__main__":
    unittest.main(verbosity=2)
