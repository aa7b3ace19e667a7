#!/usr/bin/python3
"""Guests come back from their backups byte for byte, on another node, after migrations, stops and a power loss."""
import os
import shutil
import time
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import LIMIT_S, Container, Guest, Vm, run_task
from support.wait import wait_for, wait_for_api

VM, CT, COPY = 500, 600, 700
JOB = f"{VM}-0"
LOCAL_QCOW2, LOCAL_RAW, SHARED_QCOW2, SHARED_RAW = DISKS = ("virtio1", "virtio2", "virtio3", "virtio4")
# The load stays in the first chunk of 4 MiB. Each mark changes another chunk, which only a correct bitmap finds.
VM_WRITES = "for d in b c d e; do dd if=/dev/urandom of=/dev/vd$d bs=4k count=2 seek=$((RANDOM % 1000)); sleep 0.1; done; sync"
CT_WRITES = "dd if=/dev/urandom of=/srv/$((n % 20)) bs=1k count=$((RANDOM % 99 + 1)) conv=fsync; sleep 0.05"
CT_SUMS = "cd /srv; sha256sum *"
# In the mode suspend, the guest is paused in pre-restart, so a copy of a disk shows what the backup must contain.
HOOK = """#!/bin/sh
[ "$1" = pre-restart ] || exit 0
while read -r name path; do
    qemu-img convert -U -f "${{path##*.}}" "$path" "{folder}/expected-$name" || exit 1
done <{folder}/disks
"""


class BackupMoves(unittest.TestCase):
    testbed: Testbed
    shared: Path
    vm: Vm
    ct: Container
    marks = 0

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"bkmv{os.getpid()}")
        cls.shared = Path(f"/srv-shared-{os.getpid()}")
        cls.addClassCleanup(shutil.rmtree, cls.shared, True)
        cls.addClassCleanup(testbed.down)
        cls.shared.mkdir()
        (cls.shared / "hook").write_text(HOOK.format(folder=cls.shared))
        (cls.shared / "hook").chmod(0o755)
        testbed.up(2)
        testbed.make_cluster()
        testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        rest = testbed.rest(1)
        rest.post("/storage", storage="pool", type="dir", path=str(cls.shared / "pool"), shared=1, content="images")
        for storage in ("plain", "vault"):  # the store loses its power together with the guests
            testbed.atoll(1, "datastore", "create", storage, f"/srv/{storage}", "--storage", storage)
        assert rest.get("/storage/plain")["namespace"] == "testbed", "the namespace is the name of the cluster"
        rest.put("/storage/vault", **{"encryption-key": "autogen"})
        cls.vm, cls.ct = Vm(testbed, VM, VM_WRITES), Container(testbed, CT, CT_WRITES)
        run_task(rest, 1, "qemu", vmid=VM, memory=128, agent="1", machine="q35", ostype="l26", serial0="socket",
                 boot="order=virtio0", virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)},backup=0",
                 virtio1="local:0.0625,format=qcow2", virtio2="local:0.0625,format=raw", virtio3="pool:0.0625,format=qcow2",
                 virtio4="pool:0.0625,format=raw")
        cls.vm.task(1, "status/start")
        run_task(rest, 2, "lxc", vmid=CT, memory=64, swap=0, rootfs="local:0.0625", ostype="unmanaged", start=1,
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}")

    def paths(self, node: int, vmid: int) -> dict[str, str]:
        rest = self.testbed.rest(node)
        config = wait_for_api("the configuration", LIMIT_S, lambda: rest.get(f"/nodes/n{node}/qemu/{vmid}/config"))
        folders = {"local": "/srv/local", "pool": self.shared / "pool"}
        volumes = {drive: config[drive].split(",")[0].split(":") for drive in DISKS}
        return {drive: f"{folders[storage]}/images/{name}" for drive, (storage, name) in volumes.items()}

    def mark(self, node: int) -> None:
        BackupMoves.marks += 1
        self.vm.run(node, f"for d in b c d e; do dd if=/dev/urandom of=/dev/vd$d bs=4k count=1 seek={self.marks * 1024} "
                          "conv=fsync || exit 1; done")

    def backups(self, node: int, storage: str, vmid: int) -> list[str]:
        rows = self.testbed.rest(node).get(f"/nodes/n{node}/storage/{storage}/content", content="backup", vmid=vmid)
        return [row["volid"] for row in sorted(rows, key=lambda row: row["ctime"])]

    def back_up(self, node: int, vmid: int, storage: str, **options: Any) -> str:
        time.sleep(1 - time.time() % 1)  # a backup is named after its second
        return run_task(self.testbed.rest(node), node, "vzdump", vmid=vmid, storage=storage, **options)

    def prove_vm(self, node: int, storage: str, incremental: tuple[str, ...]) -> None:
        """Backs the VM up, restores it on the other node, and compares the disks."""
        other = 3 - node
        (self.shared / "disks").write_text("".join(f"{drive} {path}\n" for drive, path in self.paths(node, VM).items()))
        log = self.back_up(node, VM, storage, mode="suspend", script=str(self.shared / "hook"))
        self.assertEqual(tuple(drive for drive in DISKS if f"{drive}: incremental" in log), incremental, log)
        run_task(self.testbed.rest(other), other, "qemu", vmid=COPY, archive=self.backups(other, storage, VM)[-1], force=1,
                 storage="local", unique=1)
        for drive, path in self.paths(other, COPY).items():
            self.testbed.exec(other, "qemu-img", "compare", "-F", "raw", path, str(self.shared / f"expected-{drive}"))
        self.testbed.rest(other).wait(self.testbed.rest(other).delete(f"/nodes/n{other}/qemu/{COPY}"))

    def prove_ct(self, node: int, storage: str) -> None:
        """The first backup has files that change; the second must not keep their old content."""
        other, copy = 3 - node, Container(self.testbed, COPY, "")
        self.ct.start_load(node)
        self.back_up(node, CT, storage)
        self.ct.stop_load(node)
        self.back_up(node, CT, storage)
        rest = self.testbed.rest(other)
        run_task(rest, other, "lxc", vmid=COPY, ostemplate=self.backups(other, storage, CT)[-1], restore=1, storage="local",
                 start=1)
        self.assertEqual(copy.run(other, CT_SUMS), self.ct.run(node, CT_SUMS))
        rest.wait(rest.delete(f"/nodes/n{other}/lxc/{COPY}", force=1))

    def wait_unlocked(self, node: int, guest: Guest) -> None:
        path = f"/nodes/n{node}/{guest.kind}/{guest.vmid}/config"
        wait_for_api("the end of the lock", LIMIT_S, lambda: "lock" not in self.testbed.rest(node).get(path))

    def wait_replicated(self, node: int) -> None:
        path = f"/nodes/n{node}/replication/{JOB}/status"
        wait_for_api("the replica", LIMIT_S, lambda: self.testbed.rest(node).get(path)["state"] == "ok")

    # --- tests, in this order ---

    def test_1_a_container_migrates(self) -> None:
        self.ct.run(2, "mkdir -p /srv; echo first >/srv/mark")
        self.back_up(2, CT, "vault")
        self.ct.run(2, "echo later >/srv/mark")
        self.ct.task(2, "migrate", target="n1", restart=1)
        self.prove_ct(1, "vault")

    def test_2_bitmaps_follow_a_live_migration_that_failed_once(self) -> None:
        live = {"target": "n2", "online": 1, "with-local-disks": 1}
        self.vm.start_load(1)
        for storage in ("plain", "vault"):
            self.back_up(1, VM, storage)
            self.mark(1)
        Path(self.testbed.node(1).state_dir, "compute-agent", "crash-at").write_text("vm-source-sent\n", encoding="utf-8")
        with self.assertRaisesRegex(AssertionError, "memory:"):
            self.vm.task(1, "migrate", **live)
        self.wait_unlocked(1, self.vm)
        wait_for_api("the rollback", LIMIT_S, lambda: not any(
            self.testbed.rest(i).get(f"/nodes/n{i}/tasks", source="active") for i in (1, 2)))
        self.mark(1)
        self.vm.task(1, "migrate", **live)
        self.mark(2)
        self.prove_vm(2, "vault", DISKS)

    def test_3_bitmaps_follow_a_replicated_vm(self) -> None:
        self.testbed.rest(2).post("/cluster/replication", id=JOB, type="local", target="n1", schedule="2200-01-01")
        self.prove_vm(2, "plain", DISKS)  # beside the first run
        self.wait_replicated(2)
        self.mark(2)
        self.assertNotIn("full transfer", self.vm.task(2, "migrate", target="n1", online=1))
        self.mark(1)
        self.prove_vm(1, "vault", DISKS)
        self.mark(1)
        self.vm.task(1, "status/stop")
        self.assertNotIn("full transfer", self.vm.task(1, "migrate", target="n2"))
        self.prove_vm(2, "vault", (LOCAL_QCOW2, SHARED_QCOW2))

    def test_4_bitmaps_follow_an_offline_migration(self) -> None:
        rest = self.testbed.rest(1)
        rest.delete(f"/cluster/replication/{JOB}")
        wait_for_api("the removal of the job", LIMIT_S, lambda: rest.get("/cluster/replication") == [])
        self.vm.task(2, "migrate", target="n1")
        self.prove_vm(1, "plain", (LOCAL_QCOW2, SHARED_QCOW2))

    def lose_power(self) -> None:
        self.testbed.reset(1)
        self.testbed.power_on(1)
        wait_for("the cluster", LIMIT_S, lambda: all(self.testbed.sees_all(i) for i in (1, 2)))
        for guest in (self.vm, self.ct):
            self.wait_unlocked(1, guest)

    def lose_power_in_backup(self, guest: Guest, storage: str) -> None:
        rest = self.testbed.rest(1)
        before = self.backups(1, storage, guest.vmid)
        rest.post("/nodes/n1/vzdump", vmid=guest.vmid, storage=storage, bwlimit=16)  # it would take minutes
        # A session of the store locks the folder of its group.
        is_open = f"for group in /srv/{storage}/ns/*/*/{guest.vmid}; do grep -q \":$(stat -c %i $group) \" /proc/locks; done"
        wait_for("the transfer", LIMIT_S, lambda: self.testbed.exec(1, "sh", "-c", is_open, check=False).returncode == 0, 0.2)
        self.lose_power()
        self.assertEqual(wait_for_api("the store", LIMIT_S, lambda: self.backups(1, storage, guest.vmid)), before)

    def test_5_a_power_loss_during_the_backup_of_a_vm(self) -> None:
        self.vm.task(1, "status/start")
        self.vm.start_load(1)
        self.ct.start_load(1)
        self.mark(1)
        self.lose_power_in_backup(self.vm, "vault")
        self.prove_vm(1, "vault", ())
        self.ct.task(1, "status/start")
        self.prove_ct(1, "plain")

    def test_6_a_power_loss_during_the_backup_of_a_container(self) -> None:
        self.ct.run(1, "dd if=/dev/urandom of=/srv/large bs=1M count=8 conv=fsync")
        self.ct.start_load(1)
        self.lose_power_in_backup(self.ct, "vault")
        self.ct.task(1, "status/start")
        self.prove_ct(1, "vault")


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, failfast=True)
