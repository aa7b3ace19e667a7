#!/usr/bin/python3
"""Work on many guests at once succeeds, and neither other guests nor a slow storage delay a guest."""
import os
import signal
import unittest
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

import support_path  # noqa: F401
from support.node import NodeEnv
from support.rest import Rest, TaskError
from support.wait import wait_for

TEMPLATE = "local:vztmpl/atoll-busybox_1_amd64.tar.gz"
VM, CT, SOURCE = 100, 101, 102


class ManyGuests(unittest.TestCase):
    env: NodeEnv
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.rest = Rest(cls.env.node.url, cls.env.ca, cls.env.token, timeout=120)
        cls.env.set_up_storage()
        cls.env.make_vm(VM, start=False, virtio0="local:0.01,format=qcow2", ide2="local:cloudinit")
        cls.env.make_ct(CT, start=False, mp0="local:0.01,mp=/data")

    @classmethod
    def tearDownClass(cls) -> None:
        cls.env.stop()

    def post(self, *path: object, **params: object) -> None:
        self.rest.wait(self.rest.post(self.env.path(*path), **params))

    def at_once(self, kind: str, ids: Sequence[int], begin: Callable[[int], str]) -> None:
        with ThreadPoolExecutor(len(ids)) as pool:
            upids = list(pool.map(begin, ids))
        self.assertEqual([self.rest.wait(upid, 300) for upid in upids], ["OK"] * len(ids))
        unlocked = {row["vmid"] for row in self.rest.get(self.env.path(kind)) if "lock" not in row}
        self.assertLessEqual(set(ids), unlocked)
        self.assertEqual(sorted(vmid for vmid in self.volume_owners() if vmid in ids), list(ids))

    def volume_owners(self) -> list[int]:
        return [row.get("vmid") for row in self.rest.get(self.env.path("storage", "local", "content"))]

    def test_fifty_clones_of_a_vm(self) -> None:
        self.env.make_vm(200, start=False, virtio0="local:0.01,format=qcow2")
        self.post("qemu", 200, "template")
        self.at_once("qemu", range(201, 251),
                     lambda vmid: self.rest.post(self.env.path("qemu", 200, "clone"), newid=vmid, full=vmid % 2))

    def test_fifty_new_containers(self) -> None:
        def create_or_clone(vmid: int) -> str:
            if vmid % 2:
                return self.rest.post(self.env.path("lxc", 300, "clone"), newid=vmid)
            return self.rest.post(self.env.path("lxc"), vmid=vmid, ostemplate=TEMPLATE, rootfs="local:0.02")
        self.env.make_ct(300, start=False, rootfs="local:0.02")
        self.at_once("lxc", range(301, 351), create_or_clone)

    def test_long_clones_delay_no_other_guest(self) -> None:
        self.env.make_vm(SOURCE, start=False, virtio0="local:0,import-from=local:import/atoll-guest.qcow2,format=raw")
        ids = range(401, 421)
        clones = [self.rest.post(self.env.path("qemu", SOURCE, "clone"), newid=vmid, bwlimit=1) for vmid in ids]
        try:
            for upid in clones:
                def is_copying(upid: str = upid) -> bool:
                    return "copying" in str(self.rest.get(self.env.path("tasks", upid, "log")))
                wait_for("all clones to copy", 120, is_copying, 0.2)
            for kind, vmid in (("qemu", VM), ("lxc", CT)):
                self.post(kind, vmid, "status", "start")
                self.post(kind, vmid, "status", "stop")
                self.post(kind, vmid, "snapshot", snapname="meanwhile")
                self.post(kind, vmid, "snapshot", "meanwhile", "rollback")
            self.post("qemu", VM, "clone", newid=400)
            self.assertLessEqual(set(clones), {row["upid"] for row in self.rest.get(self.env.path("tasks"), source="active")})
        finally:
            for upid in clones:
                self.rest.delete(self.env.path("tasks", upid))
        for upid in clones:
            self.assertRaises(TaskError, self.rest.wait, upid)
        wait_for("the clean-up", 120, lambda: not any(row["vmid"] in ids for row in self.rest.get(self.env.path("qemu"))), 0.2)
        self.assertEqual([vmid for vmid in self.volume_owners() if vmid in ids], [])

    def change_options(self, label: str) -> None:
        """Sends the volumes again with each change, as Terraform does. The storage-agent cannot answer meanwhile."""
        vm, ct = self.env.path("qemu", VM, "config"), self.env.path("lxc", CT, "config")
        old_vm, old_ct = self.rest.get(vm), self.rest.get(ct)
        storage_agent = self.env.pid("storage-agent")
        os.kill(storage_agent, signal.SIGSTOP)
        try:
            self.rest.put(vm, name=label, virtio0=old_vm["virtio0"].split(",")[0] + f",backup={int(label == 'running')}",
                          ide2=old_vm["ide2"])
            self.rest.wait(self.rest.post(vm, description=label, cpulimit=len(label)))
            self.rest.put(ct, description=label, memory=64 + len(label), rootfs=old_ct["rootfs"], mp0=old_ct["mp0"])
            new_vm, new_ct = self.rest.get(vm), self.rest.get(ct)
            self.assertEqual(self.env.pid("storage-agent"), storage_agent)
        finally:
            os.kill(storage_agent, signal.SIGCONT)
        self.assertEqual((new_vm["name"], new_vm["cpulimit"], new_ct["memory"]), (label, str(len(label)), 64 + len(label)))
        self.assertRegex(new_vm["virtio0"], ",backup=[01],size=")
        self.assertEqual(new_ct["mp0"], old_ct["mp0"])

    def test_a_stalled_storage_delays_no_change_of_options(self) -> None:
        self.change_options("off")
        for kind, vmid in (("qemu", VM), ("lxc", CT)):
            self.post(kind, vmid, "status", "start")
            self.addCleanup(self.post, kind, vmid, "status", "stop")
        self.change_options("running")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
