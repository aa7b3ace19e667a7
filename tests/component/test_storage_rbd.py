#!/usr/bin/python3
"""RBD with an erasure-coded data pool, with namespaces, and through drivers that keep their connection."""
import hashlib
import json
import lzma
import os
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.ceph import Ceph
from support.node import NodeEnv
from support.rest import ApiError, TaskError
from support.wait import wait_for, wait_until

DATA = os.urandom(1 << 16) + bytes(4 << 20) + os.urandom(15 << 16)


class Rbd(unittest.TestCase):
    env: NodeEnv
    ceph: Ceph
    settings: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        env.set_up_storage()
        cls.ceph = Ceph(env.node)
        cls.addClassCleanup(cls.ceph.down)
        cls.ceph.up(osd_count=3)
        cls.settings = cls.ceph.add_pool("vms")
        Path(env.node.state_dir, "local/import/data.raw.xz").write_bytes(lzma.compress(DATA))

    def do(self, verb: str, *path: object, **params: Any) -> Any:
        answer = getattr(self.env.rest, verb)(self.env.path(*path), **params)
        return self.env.rest.wait(answer, 300) if str(answer).startswith("UPID:") else answer

    def add_storage(self, name: str, **more: str) -> None:
        self.env.rest.post("/storage", storage=name, content="images,rootdir", **self.settings | more)
        self.addCleanup(self.env.rest.delete, f"/storage/{name}", force=1)

    def volumes(self, storage: str) -> list[str]:
        return [row["volid"].split(":")[1] for row in self.do("get", "storage", storage, "content")]

    def rbd(self, *words: str) -> Any:
        return json.loads(self.ceph.run("rbd", "--format=json", *words))

    def data_objects(self, pool: str) -> list[str]:
        return [name for name in self.ceph.run("rados", "-p", pool, "ls", "--all").split() if name.startswith("rbd_data.")]

    def in_ct(self, script: str) -> str:
        return self.env.run("lxc-attach", "-P", f"{self.env.node.run_dir}/lxc", "-n", "110", "--", "/bin/sh", "-c",
                            script).stdout

    def make_guests(self, storage: str) -> None:
        """A template, its linked clone that has run, and a container that has returned to its snapshot."""
        self.do("post", "qemu", vmid=100, memory=32, scsi0=f"{storage}:0,import-from=local:import/data.raw.xz")
        self.do("post", "qemu", 100, "template")
        self.do("post", "qemu", 100, "clone", newid=101)
        self.do("post", "qemu", 101, "status", "start")
        self.do("post", "qemu", 101, "snapshot", snapname="one")
        self.do("post", "qemu", 101, "status", "stop")
        self.env.make_ct(110, rootfs=f"{storage}:0.03")
        self.in_ct("echo before >/file")
        self.do("post", "lxc", 110, "snapshot", snapname="one")
        self.in_ct("echo after >/file")
        self.do("post", "lxc", 110, "snapshot", "one", "rollback", start=1)
        self.assertEqual(self.in_ct("cat /file"), "before\n")
        self.do("post", "lxc", 110, "status", "stop")
        self.assertEqual(self.volumes(storage), ["base-100-disk-0", "base-100-disk-0/vm-101-disk-0", "vm-110-disk-0"])
        self.do("post", "qemu", 101, "clone", newid=102, full=1, storage="local", format="raw")
        self.assertTrue(Path(self.env.node.state_dir, "local/images/102/vm-102-disk-0.raw").read_bytes() == DATA)

    def remove_guests(self) -> None:
        for kind, vmid in (("lxc", 110), ("qemu", 102), ("qemu", 101), ("qemu", 100)):
            self.do("delete", kind, vmid)

    def test_a_vm_waits_for_a_full_pool_and_loses_nothing(self) -> None:
        def is_warned(text: str) -> bool:
            return text in str(self.do("get", "storage", "small", "status").get("warnings"))

        def run(script: str) -> int:
            return int(self.do("post", "qemu", 120, "agent", "exec", command=["/bin/sh", "-c", script])["pid"])

        def output(pid: int) -> str:
            return str(self.do("get", "qemu", 120, "agent", "exec-status", pid=pid).get("out-data", ""))
        self.add_storage("small", **self.ceph.add_pool("small"))
        self.do("post", "storage", "small", "content", vmid=121, filename="vm-121-disk-0", size="4M")
        self.env.make_vm(120, virtio1="small:0.015625")
        self.addCleanup(self.do, "post", "qemu", 120, "status", "stop")
        self.env.wait_for_agent(120, 300)
        self.ceph.run("ceph", "osd", "pool", "set-quota", "small", "max_bytes", str(2 << 20))
        run("head -c 8388608 /dev/urandom >/dev/data; dd if=/dev/data of=/dev/vdb bs=1M count=4 conv=fsync")
        wait_for("the warning", 120, lambda: is_warned("is full, so the writes of its guests wait; raise its quota"), 1)
        wait_for("the flag", 120, lambda: "full_quota" in self.ceph.run("ceph", "osd", "pool", "ls", "detail"), 1)
        with self.assertRaisesRegex(ApiError, "the Ceph pool is full"):
            self.do("post", "storage", "small", "content", vmid=121, filename="vm-121-disk-1", size="4M")
        self.do("delete", "storage", "small", "content", "vm-121-disk-0")
        pid = run("dd if=/dev/data of=/dev/vdb bs=1M conv=fsync && md5sum /dev/data")
        self.assertFalse(wait_until(5, lambda: output(pid), 0.5))
        self.ceph.run("ceph", "osd", "pool", "set-quota", "small", "max_bytes", "0")
        digest = wait_for("the write", 120, lambda: output(pid), 0.5)[:32]
        self.ceph.run("rbd", "export", "small/vm-120-disk-0", f"{self.env.folder}/small.raw")
        self.assertEqual(digest, hashlib.md5(Path(self.env.folder, "small.raw").read_bytes()[:8 << 20]).hexdigest())

    def test_a_busy_disk_stays_thin_in_live_moves(self) -> None:
        def run(script: str) -> int:
            return int(self.do("post", "qemu", 140, "agent", "exec", command=["/bin/sh", "-c", script])["pid"])
        self.add_storage("thin", **self.ceph.add_pool("thin"))
        self.env.make_vm(140, virtio1="local:0.125,format=qcow2,iothread=1")
        self.addCleanup(self.do, "post", "qemu", 140, "status", "stop")
        self.env.wait_for_agent(140, 300)
        pid = run("""cd /dev; until [ -e end ]; do head -c 65536 urandom >data; dd if=data of=vdb bs=64k oflag=direct
                  dd if=vdb bs=64k count=1 iflag=direct | cmp - data || exit; sleep 0.1; done 2>null; echo whole""")
        for storage in ("thin", "local", "thin"):
            self.do("post", "qemu", 140, "move_disk", disk="virtio1", storage=storage, format="raw", delete=1)
        run("touch /dev/end")
        self.assertEqual(wait_for("the writer", 120, lambda: self.do("get", "qemu", 140, "agent", "exec-status", pid=pid).get(
            "out-data"), 0.5), "whole\n")
        self.assertLess(self.rbd("du", "--pool=thin")["total_used_size"], 32 << 20)

    def test_stopped_guests_can_leave_a_full_pool(self) -> None:
        def is_full() -> bool:
            return "full_quota" in self.ceph.run("ceph", "osd", "pool", "ls", "detail")
        self.add_storage("full", **self.ceph.add_pool("full"))
        self.do("post", "qemu", vmid=130, memory=32, scsi0="full:0,import-from=local:import/data.raw.xz")
        self.env.make_ct(131, start=False, rootfs="full:0.03")
        wait_for("the end of the exports", 60, lambda: "exports/full" not in self.env.run("cat", "/proc/mounts").stdout, 1)
        self.do("post", "qemu", vmid=132, memory=32, ide2="full:cloudinit", start=1)  # this export is open for writing
        self.ceph.run("ceph", "osd", "pool", "set-quota", "full", "max_bytes", str(1 << 20))
        self.addCleanup(self.ceph.run, "ceph", "osd", "pool", "set-quota", "full", "max_bytes", "0")
        wait_for("the flag", 120, is_full, 1)
        self.do("post", "qemu", 132, "status", "stop")
        for kind, vmid in (("qemu", 130), ("lxc", 131)):
            with self.assertRaisesRegex((ApiError, TaskError), "the Ceph pool 'full' is full"):
                self.do("post", kind, vmid, "status", "start")
        self.do("post", "vzdump", vmid=130, storage="local")
        self.do("post", "qemu", 130, "move_disk", disk="scsi0", storage="local", delete=1)
        self.assertTrue(Path(self.env.node.state_dir, "local/images/130/vm-130-disk-0.raw").read_bytes() == DATA)
        self.do("delete", "qemu", 132)
        self.assertEqual(self.volumes("full"), ["vm-131-disk-0"])
        self.do("post", "vzdump", vmid=131, storage="local")
        self.ceph.run("ceph", "osd", "pool", "set-quota", "full", "max_bytes", "0")
        wait_for("the end of the flag", 120, lambda: not is_full(), 0.2)
        self.do("post", "lxc", 131, "status", "start")  # it must not get the read-only export of the backup
        self.do("post", "lxc", 131, "status", "stop")
        for kind, vmid in (("qemu", 130), ("lxc", 131)):
            self.do("delete", kind, vmid)

    def test_no_copy_of_a_key_outlives_its_storage(self) -> None:
        def copies() -> set[str]:
            names = self.env.run("ls", f"{self.env.node.run_dir}/storage-worker/secrets").stdout.split()
            return {name.split(":")[0] for name in names} & {"failed", "deleted", "stays"}
        self.add_storage("stays")
        self.env.rest.post("/storage", storage="deleted", **self.settings)
        self.assertEqual(copies(), {"deleted", "stays"})
        with self.assertRaisesRegex(ApiError, "does not exist"):
            self.add_storage("failed", pool="missing")
        self.env.rest.delete("/storage/deleted")
        wait_for("the removal of the copies", 60, lambda: copies() == {"stays"}, 0.5)

    def test_the_data_lies_in_an_erasure_coded_pool(self) -> None:
        with self.assertRaisesRegex(ApiError, "the Ceph pool 'coded' does not exist"):
            self.add_storage("coded", **{"data-pool": "coded"})
        self.ceph.add_erasure_pool("coded")
        self.add_storage("coded", **{"data-pool": "coded"})
        self.make_guests("coded")
        self.assertEqual([self.rbd("info", f"vms/{name}").get("data_pool") for name in self.rbd("ls", "vms")], ["coded"] * 3)
        self.assertEqual(self.data_objects("vms"), [])
        self.assertGreater(len(self.data_objects("coded")), 2)
        wait_for("the usage of the data pool", 60, lambda: self.do("get", "storage", "coded", "status")["used"] > 1 << 20, 0.5)
        self.remove_guests()
        self.assertEqual(self.rbd("ls", "vms"), [])

    def test_a_user_needs_only_the_own_namespace(self) -> None:
        login = self.ceph.add_user("tenant", "profile rbd", "profile rbd pool=vms namespace=tenant")
        with self.assertRaisesRegex(ApiError, "has no namespace 'tenant'"):
            self.add_storage("tenant", namespace="tenant")
        for name in ("tenant", "other"):
            self.ceph.run("rbd", "namespace", "create", f"vms/{name}")
        self.ceph.run("rbd", "create", "--size=1M", "vms/other/vm-110-disk-0")
        with self.assertRaisesRegex(ApiError, "client.tenant may not read the Ceph pool 'vms'"):
            self.add_storage("tenant", namespace="other", **login)
        self.add_storage("tenant", namespace="tenant", **login)
        self.make_guests("tenant")
        self.assertEqual((len(self.rbd("ls", "vms/tenant")), self.rbd("ls", "vms")), (3, []))
        self.remove_guests()
        self.assertEqual((self.rbd("ls", "vms/tenant"), self.rbd("ls", "vms/other")), ([], ["vm-110-disk-0"]))

    def drivers(self) -> set[str]:
        """Returns the pids inside the node."""
        worker = self.env.run("pgrep", "-f", "^[^ ]*/atoll-storage-worker( |$)").stdout.strip()
        return set(self.env.run("pgrep", "-P", worker, check=False).stdout.split())

    def test_a_driver_serves_many_requests_and_can_be_replaced(self) -> None:
        self.add_storage("kept")
        self.volumes("kept")
        first = self.drivers()
        for _ in range(10):
            self.volumes("kept")
        self.assertTrue(first & self.drivers())
        self.env.run("kill", "-KILL", *self.drivers(), check=False)
        wait_for("the end of the drivers", 30, lambda: not first & self.drivers())
        wait_for("the storage", 60, lambda: self.do("get", "storage", "kept", "status")["active"], 0.5)
        self.assertEqual(self.volumes("kept"), [])

    def test_a_kept_connection_follows_the_settings_and_the_cluster(self) -> None:
        def status() -> dict[str, Any]:
            return dict(self.do("get", "storage", "changing", "status"))
        self.ceph.add_pool("doomed")
        self.add_storage("changing", pool="doomed")
        self.do("post", "storage", "changing", "content", vmid=100, filename="vm-100-disk-0", size="1M")
        self.ceph.run("rbd", "resize", "--size=8M", "doomed/vm-100-disk-0")
        self.assertEqual(self.do("get", "storage", "changing", "content", "vm-100-disk-0")["size"], 8 << 20)
        self.env.rest.put("/storage/changing", **self.ceph.add_user("reader", "profile rbd", "profile rbd-read-only"))
        with self.assertRaisesRegex(ApiError, "not permitted"):
            self.do("post", "storage", "changing", "content", vmid=100, filename="vm-100-disk-1", size="1M")
        self.assertTrue(status()["active"])
        self.ceph.ceph("osd", "pool", "delete", "doomed", "doomed", "--yes-i-really-really-mean-it")
        wait_for("the loss of the pool", 45, lambda: not status()["active"], 0.5)


if __name__ == "__main__":
    unittest.main(verbosity=2)
