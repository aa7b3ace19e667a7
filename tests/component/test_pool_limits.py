#!/usr/bin/python3
"""No way of adding or enlarging a guest exceeds the limits of its pool, and a refusal leaves nothing behind."""
import os
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.node import NodeEnv
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for

PASSWORD = "a password of tests"
CONTAINER = {"ostemplate": f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", "ostype": "unmanaged", "unprivileged": 1,
             "memory": 64}


class PoolLimits(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.env.set_up_storage()

    def add_pool(self, poolid: str, **limits: int) -> None:
        self.env.rest.post("/pools", poolid=poolid, **{f"max-{name}": value for name, value in limits.items()})

    def run_task(self, verb: str, path: str, /, **params: Any) -> None:
        answer = self.env.rest.call(verb, path if path.startswith("/") else self.env.path(path), params)
        if answer:
            self.env.rest.wait(answer)

    def state(self) -> Any:
        rest, path = self.env.rest, self.env.path
        return (sorted((row["volid"], row["size"]) for row in rest.get(path("storage/local/content"))),
                {row["vmid"]: {**rest.get(path(kind, row["vmid"], "config")), "digest": ""}
                 for kind in ("qemu", "lxc") for row in rest.get(path(kind))})

    def refused(self, limit: str, verb: str, path: str, /, **params: Any) -> None:
        before = self.state()
        with self.assertRaisesRegex((ApiError, TaskError), f"pool '.*{limit}"):
            self.run_task(verb, path, **params)
        self.assertEqual(self.state(), before, "the task ends after its clean-up")

    def back_up(self, vmid: int) -> str:
        self.run_task("POST", "vzdump", vmid=vmid, storage="local")
        return str(self.env.rest.get(self.env.path("storage/local/content"), content="backup", vmid=vmid)[0]["volid"])

    def test_virtual_machines(self) -> None:
        self.add_pool("vms", cores=4, memory=256, disk=1)
        self.run_task("POST", "qemu", vmid=100, pool="vms", memory=128, cores=2, scsi0="local:0.5,format=qcow2")
        self.run_task("POST", "qemu", vmid=101, memory=64, scsi0="local:0.75")
        self.refused("max-memory", "POST", "qemu", vmid=102, pool="vms")
        self.refused("max-disk", "POST", "qemu", vmid=102, pool="vms", memory=64, scsi0="local:0.75")
        self.refused("5 cores", "PUT", "qemu/100/config", cores=1, sockets=5)
        self.refused("max-memory", "PUT", "qemu/100/config", delete="memory")
        self.refused("max-disk", "POST", "qemu/100/config", scsi1="local:0.75")
        self.refused("max-disk", "POST", "qemu/100/config", scsi0="local:1.5")
        self.refused("max-disk", "PUT", "qemu/100/resize", disk="scsi0", size="+600M")
        self.refused("max-disk", "POST", "qemu/101/clone", newid=102, pool="vms", full=1)
        self.refused("max-disk", "POST", "qemu/101/move_disk", disk="scsi0", **{"target-vmid": 100, "target-disk": "scsi1"})
        self.run_task("POST", "qemu/101/config", scsi2="local:0.75")
        self.run_task("PUT", "qemu/101/config", delete="scsi2")
        self.refused("max-disk", "POST", "qemu/101/move_disk", disk="unused0", **{"target-vmid": 100, "target-disk": "scsi1"})
        self.run_task("PUT", "qemu/101/config", delete="unused0")
        self.refused("max-disk", "PUT", "/pools", poolid="vms", vms=101)
        self.refused("max-disk", "POST", "qemu", vmid=102, pool="vms", archive=self.back_up(101))
        self.run_task("POST", "qemu/101/config", scsi1="local:0.75")
        self.run_task("DELETE", "storage/local/content/" + self.back_up(101).replace("/", "%2F"))
        self.refused("max-disk", "POST", "qemu", vmid=100, force=1, archive=self.back_up(101), **{"other-guest": 1})
        self.run_task("PUT", "qemu/100/resize", disk="scsi0", size="1G")
        self.run_task("POST", "qemu/100/snapshot", snapname="large")
        self.run_task("PUT", "qemu/100/config", memory=64)
        self.refused("max-memory", "POST", "qemu", vmid=102, pool="vms", memory=192)
        self.env.rest.put("/pools/vms", **{"max-memory": 32, "max-cores": 0})
        self.run_task("POST", "qemu/100/snapshot/large/rollback")
        self.run_task("PUT", "qemu/100/config", name="still-works", cores=8)
        pool = self.env.rest.get("/pools/vms")
        self.assertEqual({name: value for name, value in pool.items() if "-" in name},
                         {"max-memory": 32, "max-disk": 1, "used-guests": 1, "used-cores": 8,
                          "used-memory": 128, "used-disk": 1})

    def test_a_running_machine_counts_its_pending_changes(self) -> None:
        self.add_pool("live", memory=256, disk=1)
        self.run_task("POST", "qemu", vmid=110, pool="live", memory=64, start=1, virtio0="local:0.6")
        self.addCleanup(self.run_task, "POST", "qemu/110/status/stop")
        self.refused("max-memory", "PUT", "qemu/110/config", memory=512)
        self.refused("max-memory", "PUT", "qemu/110/config", delete="memory")
        self.refused("max-disk", "POST", "qemu/110/config", virtio1="local:0.6")
        self.assertNotIn("disk-1", self.env.rest.post(self.env.path("qemu/110/monitor"), command="info block"))
        self.run_task("PUT", "qemu/110/config", memory=256, virtio0="local:110/vm-110-disk-0.raw,cache=writeback")
        self.run_task("POST", "qemu/110/config", virtio1="local:0.3")
        self.refused("max-memory", "POST", "qemu", vmid=111, pool="live", memory=64)

    def test_containers(self) -> None:
        self.add_pool("cts", cores=2, disk=1)
        self.refused("needs the setting cores", "POST", "lxc", vmid=120, pool="cts", rootfs="local:0.1", **CONTAINER)
        self.refused("needs a size", "POST", "lxc", vmid=120, pool="cts", rootfs="local:0", cores=1, **CONTAINER)
        self.run_task("POST", "lxc", vmid=120, pool="cts", rootfs="local:0.1", cores=1, **CONTAINER)
        self.refused("needs the setting cores", "PUT", "lxc/120/config", delete="cores")
        self.refused("max-disk", "PUT", "lxc/120/config", mp0="local:1,mp=/data")
        self.refused("max-disk", "PUT", "lxc/120/resize", disk="rootfs", size="2G")
        self.refused("max-cores", "POST", "lxc", vmid=120, force=1, restore=1, ostemplate=self.back_up(120), cores=3)
        self.run_task("POST", "lxc/120/clone", newid=121, pool="cts", full=1)
        self.refused("max-cores", "POST", "lxc/120/clone", newid=122, pool="cts", full=1)

    def test_creations_at_once_share_the_limit_of_the_parent(self) -> None:
        self.add_pool("team", guests=3)
        self.add_pool("team/a")
        self.add_pool("team/b")
        with ThreadPoolExecutor(8) as pool:
            results = [pool.submit(self.run_task, "POST", "qemu", vmid=130 + i, pool="team/" + "ab"[i % 2]) for i in range(8)]
        created = [130 + i for i, result in enumerate(results) if result.exception() is None]
        self.assertEqual(len(created), 3)
        self.env.rest.put("/pools", poolid="team", vms=created[0], **{"allow-move": 1})

    def test_a_resize_reserves_its_room(self) -> None:
        self.add_pool("race", disk=1)
        for vmid in (140, 141):
            self.run_task("POST", "qemu", vmid=vmid, pool="race", scsi0="local:0.125")
        point = Path(self.env.node.state_dir, "compute-agent", "crash-at")
        point.write_text("vm-resize-noted hold\n")
        upid = self.env.rest.put(self.env.path("qemu/140/resize"), disk="scsi0", size="+512M")
        wait_for("the first resize", 30, lambda: not point.exists() or not point.read_text())
        try:
            self.refused("max-disk", "PUT", "qemu/141/resize", disk="scsi0", size="+512M")
            self.refused("max-disk", "POST", "qemu/141/config", scsi1="local:0.5")
        finally:
            status = Path(self.env.node.state_dir, "tasks", "compute-agent", upid, "status").read_text().split()
            self.env.run("kill", "-CONT", status[status.index("pid") + 1])
        self.env.rest.wait(upid)
        self.run_task("PUT", "qemu/140/config", delete="scsi0", force=1)
        self.run_task("PUT", "qemu/141/resize", disk="scsi0", size="1G")

    def test_the_owner_cannot_raise_a_limit(self) -> None:
        self.add_pool("owned", guests=1)
        self.env.rest.post("/access/users", userid="owner@pve", password=PASSWORD)
        self.env.rest.put("/access/acl", path="/pool/owned", users="owner@pve", roles="PVEPoolAdmin")
        owner = Rest(self.env.node.url, self.env.ca)
        owner.login("owner@pve", PASSWORD)
        for verb, params in (("PUT", {"max-guests": 0}), ("DELETE", {})):
            with self.assertRaisesRegex(ApiError, "403"):
                owner.call(verb, "/pools/owned", params)
        owner.post("/pools", poolid="owned/part", **{"max-guests": 1})
        owner.delete("/pools", poolid="owned/part")
        self.env.rest.delete("/pools/owned")
        self.add_pool("owned")
        self.assertNotIn("max-guests", self.env.rest.get("/pools/owned"))


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
