#!/usr/bin/python3
"""Replication of guests between three nodes: exact and consistent replicas, killed runs, migration and recovery."""
import json
import os
import re
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.ha_status import HaStatus
from support.rest import ApiError, Rest
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import LIMIT_S, Container, Vm, run_task
from support.wait import wait_for, wait_for_api

VM, COLD = 500, 501  # the first runs; the second never starts, and has every kind of volume
TEMPLATE, CT = 502, 600  # VM is a linked clone of the template
JOB, COLD_JOB, CT_JOB = f"{VM}-0", f"{COLD}-0", f"{CT}-0"
NEVER = "2200-01-01"  # a new job runs once; after that only the tests start runs
DATA = ("virtio1", "virtio2")
# Writes a counter to the first data disk and then to the second, and random blocks between them.
VM_WRITES = """for d in b c; do printf %09d $n | dd of=/dev/vd$d conv=fsync
dd if=/dev/urandom of=/dev/vd$d bs=4k count=2 seek=$((RANDOM % 2000 + 1)) conv=fsync; done"""
# The same for the two volumes of the container.
CT_WRITES = """for d in /count /data/count; do printf %09d $n | dd of=$d conv=notrunc,fsync
dd if=/dev/urandom of=$d-noise bs=4k count=$((RANDOM % 50 + 1)) conv=fsync; done; sleep 0.01"""


class Replication(HaStatus, unittest.TestCase):
    SID = f"vm:{VM}"
    TIMEOUT_S = LIMIT_S
    testbed: Testbed
    vm: Vm
    ct: Container

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = Testbed(f"repl{os.getpid()}")
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(3)
        cls.testbed.make_cluster()
        guests.make_images(None, None)
        rest = cls.testbed.rest(1)
        rest.post("/storage", storage="local", type="dir", path="/srv/local", content="images,rootdir,import,vztmpl")
        cls.mount_xfs()
        rest.post("/storage", storage="xfs", type="dir", path="/srv/xfs", content="rootdir")
        rest.wait(rest.upload("n1", "local", "import", guests.DISK, lambda *_: None))
        rest.wait(rest.post("/nodes/n1/qemu", vmid=TEMPLATE, memory=128, agent="1", machine="q35", ostype="l26",
                            serial0="socket", boot="order=virtio0",
                            virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)},format=qcow2",
                            virtio1="local:0.0625,format=qcow2"), LIMIT_S)
        cls.testbed.exec(1, "qemu-io", "-c", "write -P 7 9M 1M", f"/srv/local/images/{TEMPLATE}/vm-{TEMPLATE}-disk-1.qcow2")
        run_task(rest, 1, f"qemu/{TEMPLATE}/template")
        run_task(rest, 1, f"qemu/{TEMPLATE}/clone", newid=VM)
        run_task(rest, 1, f"qemu/{VM}/config", virtio2="local:0.0625,format=raw")
        cls.vm, cls.ct = Vm(cls.testbed, VM, VM_WRITES), Container(cls.testbed, CT, CT_WRITES)
        cls.vm.task(1, "status/start")
        rest.wait(rest.upload("n1", "local", "vztmpl", guests.TEMPLATE, lambda *_: None))
        run_task(rest, 1, "lxc", vmid=CT, memory=64, swap=0, ostype="unmanaged", rootfs="local:0.0625",
                 mp0="xfs:0.0625,mp=/data", mp1="local:0,mp=/folder",
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}")
        rest.wait(rest.post("/nodes/n1/qemu", vmid=COLD, memory=128, machine="q35", bios="ovmf", efidisk0="local:1",
                            tpmstate0="local:1,version=v2.0", ide2="local:cloudinit", scsi0="local:0.0625,format=qcow2",
                            scsi1="local:0.0625,format=raw", scsi2="local:0.0625,format=qcow2,replicate=0"), LIMIT_S)

    @classmethod
    def mount_xfs(cls) -> None:
        """Gives n1 a file system with reflinks. The kernel frees the loop device with its last user."""
        cls.testbed.exec(1, "sh", "-ec", "mkdir -p /srv/xfs; truncate -s 512M /srv/xfs.img; "
                         "mkfs.xfs -q -m reflink=1 /srv/xfs.img; mount -o loop /srv/xfs.img /srv/xfs")
        cls.addClassCleanup(cls.testbed.exec, 1, "umount", "--lazy", "/srv/xfs", check=False)

    # --- for HaStatus ---

    def rest(self, but: int | None = None) -> Rest:
        return self.testbed.rest(3)

    def nodes_see_each_other(self) -> bool:
        return all(self.testbed.sees_all(i) for i in self.testbed.numbers())

    def logs(self) -> list[tuple[str, str]]:
        return []

    def ha_container(self) -> tuple[str, str] | None:
        rows = self.rest().get("/cluster/ha/status/current")
        return next(((row["node"], row["state"]) for row in rows if row.get("sid") == f"ct:{CT}"), None)

    # --- jobs ---

    def status(self, node: int, job: str) -> dict[str, Any]:
        return self.rest().get(f"/nodes/n{node}/replication/{job}/status")

    def log(self, node: int, job: str) -> str:
        return "\n".join(line["t"] for line in self.rest().get(f"/nodes/n{node}/replication/{job}/log"))

    def wait_idle(self, node: int, job: str) -> dict[str, Any]:
        def idle() -> dict[str, Any] | None:
            status = self.status(node, job)
            return status if status["state"] not in ("new", "running") else None
        return wait_for_api(f"the end of job {job}", LIMIT_S, idle, 0.1)

    def begin(self, node: int, job: str) -> None:
        self.rest().post(f"/nodes/n{node}/replication/{job}/schedule_now")

    def replicate(self, node: int, job: str, fails: bool = False) -> str:
        self.begin(node, job)
        status = self.wait_idle(node, job)
        self.assertEqual(status["fail_count"] > 0, fails, (status, self.log(node, job)))
        return self.log(node, job)

    def wait_direction(self, job: str, source: int, target: int) -> None:
        def direction() -> bool:
            status = self.status(source, job)
            return (status["source"], status["target"]) == (f"n{source}", f"n{target}")
        wait_for_api("the reversed job", LIMIT_S, direction)

    def wait_for_end_of_tasks(self, node: int, vmid: int) -> None:
        """A node hears of the end of another node's task a moment later, and refuses a recovery until then."""
        wait_for_api("the end of the tasks", LIMIT_S, lambda: all(
            "endtime" in task for task in self.testbed.rest(node).get("/cluster/tasks") if task["id"] == str(vmid)))

    def arm(self, node: int, point: str) -> None:
        with open(os.path.join(self.testbed.node(node).state_dir, "compute-agent", "crash-at"), "w", encoding="utf-8") as file:
            file.write(point + "\n")

    def refused(self, text: str, call: Any, *args: Any, **params: Any) -> None:
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        self.assertIn(text, str(caught.exception))

    def task(self, node: int, vmid: int, path: str, **params: Any) -> str:
        return Vm(self.testbed, vmid, "").task(node, path, **params)

    def create_job(self, node: int, vmid: int, target: int, **params: Any) -> str:
        """Waits for the first run, and returns its log."""
        self.rest().post("/cluster/replication", id=f"{vmid}-0", type="local", target=f"n{target}", schedule=NEVER, **params)
        self.assertEqual(self.wait_idle(node, f"{vmid}-0")["state"], "ok", self.log(node, f"{vmid}-0"))
        return self.log(node, f"{vmid}-0")

    def sent_mib(self, log: str, drive: str) -> float:
        return float(re.findall(rf"{drive}: sent ([0-9.]+) MiB", log)[0])

    def remove_guest(self, node: int, path: str) -> None:
        self.rest().wait(self.rest().delete(f"/nodes/n{node}/{path}"))
        wait_for_api("the removal of the job", LIMIT_S, lambda: self.rest().get("/cluster/replication") == [])

    # --- disks ---

    def path(self, vmid: int, drive: str) -> str:
        node = next(row["node"] for row in self.rest().get("/cluster/resources", type="vm") if row["vmid"] == vmid)
        kind = "lxc" if vmid == CT else "qemu"
        config = f"/nodes/{node}/{kind}/{vmid}/config"
        volid = wait_for_api("the configuration", LIMIT_S, lambda: self.rest().get(config))[drive]
        return f"/srv/{volid.split(':')[0]}/images/{vmid}/" + volid.split(",")[0].split("/")[-1]

    def on_disks(self, node: int, script: str, paths: list[str]) -> list[str]:
        """Runs the script for each disk, with its raw content on standard input."""
        loop = ('for f; do qemu-img convert -U -f "${f##*.}" -O raw "$f" /srv/local/flat || exit 1; '
                f'({script}) </srv/local/flat; done; rm /srv/local/flat')
        return self.testbed.exec(node, "sh", "-c", loop, "sh", *paths).stdout.split()

    def sums(self, node: int, paths: list[str]) -> list[str]:
        return self.on_disks(node, "cksum | tr ' ' -", paths)

    def files(self, node: int, vmid: int) -> list[str]:
        return self.testbed.exec(node, "ls", "-A", f"/srv/local/images/{vmid}", check=False).stdout.split()

    def write(self, node: int, path: str, pattern: int) -> None:
        self.testbed.exec(node, "qemu-io", "-f", path.rsplit(".", 1)[1], "-c", f"write -P {pattern} {pattern}k 8k",
                          "-c", f"write -z {pattern - 1}k 2k", path)

    # --- the running guest ---

    def assert_one_instant(self, node: int) -> int:
        first, second = map(int, self.on_disks(node, "head -c 9; echo", [self.path(VM, drive) for drive in DATA]))
        self.assertIn(first - second, (0, 1), "the disks are from different moments")
        return first

    def assert_exact(self, source: int, target: int) -> None:
        paths = [self.path(VM, drive) for drive in DATA]
        self.assertEqual(self.sums(source, paths), self.sums(target, paths))

    # --- tests, in this order ---

    def test_1_bad_jobs_are_refused(self) -> None:
        rest = self.rest()
        run_task(rest, 1, "qemu", vmid=503)
        for text, params in (("is a folder", {"id": CT_JOB, "target": "n2"}),
                             ("has no local disk", {"id": "503-0", "target": "n2"}),
                             ("does not exist", {"id": "999-0", "target": "n2"}),
                             ("choose another target", {"id": JOB, "target": "n1"}),
                             ("not in the cluster", {"id": JOB, "target": "n9"}),
                             ("schedule", {"id": JOB, "target": "n2", "schedule": "25:00"})):
            self.refused(text, rest.post, "/cluster/replication", type="local", **params)
        self.refused("no such replication job", rest.get, f"/cluster/replication/{JOB}")
        self.assertEqual(rest.get("/cluster/replication"), [])
        for name in ("mp1", "unused0"):
            rest.put(f"/nodes/n1/lxc/{CT}/config", delete=name)

    def test_1_vmdk_images_and_templates(self) -> None:
        vmid, job, rest = 510, "510-0", self.rest()
        run_task(rest, 1, "qemu", vmid=vmid, memory=64, scsihw="virtio-scsi-pci", scsi0="local:0.01,format=vmdk",
                 scsi1="local:0.01,format=qcow2", ide2="local:cloudinit", freeze=1, start=1)

        def write(*commands: str) -> None:
            for command in (*commands, "flush"):
                rest.post(f"/nodes/n1/qemu/{vmid}/monitor", command=f'qemu-io -d ua-scsi0 "{command}"')

        def disks(guest: int) -> list[str]:
            return [self.path(guest, drive) for drive in ("scsi0", "scsi1")]
        write("write -P 1 0 3M")
        self.create_job(1, vmid, 2)
        write("write -P 2 5M 4k", "write -z 1M 64k")
        self.assertLess(self.sent_mib(self.replicate(1, job), "scsi0"), 1)
        wanted = self.sums(1, disks(vmid))
        self.assertNotEqual(*wanted)
        self.assertEqual(self.sums(2, disks(vmid)), wanted)

        self.task(1, vmid, "status/stop")
        self.task(1, vmid, "template")
        self.assertRaisesRegex(AssertionError, "no current replica", self.task, 1, vmid, "clone", newid=511, target="n2")
        self.replicate(1, job)
        self.arm(1, "vm-clone-disk")
        self.assertRaises(AssertionError, self.task, 1, vmid, "clone", newid=511, target="n2")
        wait_for_api("the removal of the clone", LIMIT_S, lambda: rest.get("/cluster/nextid", vmid=511))
        self.assertEqual(self.files(2, 511), [])
        self.task(1, vmid, "clone", newid=511, target="n2")

        # A linked clone keeps the template on its node, and keeps its base after a recovery.
        self.task(1, vmid, "clone", newid=512)
        self.assertRaisesRegex(Exception, "512 is a linked clone", self.task, 1, vmid, "migrate", target="n2")
        self.wait_for_end_of_tasks(2, vmid)
        self.testbed.atoll(2, "replication", "recover", job, "--node", "n2")
        self.wait_direction(job, 2, 1)
        self.replicate(2, job, fails=True)
        self.assertIn("512 is a linked clone", self.status(2, job)["error"])
        rest.wait(rest.delete("/nodes/n1/qemu/512"))
        self.replicate(2, job)
        self.assertIn("scsi0: unchanged", self.task(2, vmid, "migrate", target="n1"))
        self.assertEqual(self.sums(1, disks(vmid)), wanted)
        self.assertEqual(self.testbed.exec(1, "stat", "-c", "%a", *disks(vmid)).stdout.split(), ["440", "440"])
        self.remove_guest(1, f"qemu/{vmid}")
        self.assertEqual((self.files(2, vmid), self.sums(2, disks(511))), ([], wanted))

        # The conversion renames the volumes. A recovery before the next run must not delete the only copies.
        paths = disks(511)
        self.create_job(2, 511, 1)
        self.task(2, 511, "template")
        self.wait_for_end_of_tasks(1, 511)
        self.testbed.atoll(1, "replication", "recover", "511-0", "--node", "n1")
        self.assertEqual(self.sums(1, paths), wanted)
        self.remove_guest(1, "qemu/511")

    def test_2_a_stopped_guest(self) -> None:
        drives = ("scsi0", "scsi1", "efidisk0", "tpmstate0", "ide2")
        paths = [self.path(COLD, drive) for drive in drives]
        for number, path in enumerate(paths):
            self.write(1, path, 10 + number)
        self.testbed.exec(1, "qemu-io", "-f", "raw", "-c", "write -P 5 1M 6M", paths[1])
        self.testbed.exec(1, "truncate", "-s", "12345", paths[3])  # swtpm does not keep whole sectors
        began = time.monotonic()
        self.testbed.atoll(1, "replication", "create", "--id", COLD_JOB, "--target", "n2", "--schedule", NEVER, "--rate", "2")
        self.refused("already replicates", self.rest().post, "/cluster/replication", id=f"{COLD}-1", target="n2")
        self.assertEqual(self.wait_idle(1, COLD_JOB)["state"], "ok", self.log(1, COLD_JOB))
        self.assertGreater(time.monotonic() - began, 2, "6 MiB at 2 MB/s")
        self.rest().put(f"/cluster/replication/{COLD_JOB}", delete="rate")
        self.assertEqual(self.sums(2, paths), self.sums(1, paths))
        self.assertNotIn(os.path.basename(self.path(COLD, "scsi2")), self.files(2, COLD))
        self.assertEqual(self.rest().get("/cluster/check")["findings"], [])

        for number, path in enumerate(paths[:2]):
            self.write(1, path, 11 + number)
        self.testbed.exec(1, "fallocate", "--punch-hole", "-o", "2M", "-l", "1M", paths[1])
        log = self.replicate(1, COLD_JOB)
        self.assertLess(self.sent_mib(log, "scsi1"), 1)
        for line in ("scsi0: incremental", "scsi1: incremental", "tpmstate0: unchanged"):
            self.assertIn(line, log)
        self.assertEqual(self.sums(2, paths), self.sums(1, paths))

        self.rest().wait(self.rest().put(f"/nodes/n1/qemu/{COLD}/resize", disk="scsi0", size="+1M"))
        self.testbed.exec(2, "rm", paths[3])
        log = self.replicate(1, COLD_JOB)
        self.assertIn("scsi0: full transfer, because its size has changed", log)
        self.assertIn("tpmstate0: full", log)
        self.assertEqual(self.sums(2, paths), self.sums(1, paths))
        self.assertEqual([name for name in self.files(1, COLD) if "@" in name], [])
        self.assertEqual([row for row in self.rest().get("/nodes/n1/tasks") if "replica" in row["type"]], [])

    def test_3_a_killed_run_changes_all_disks_or_none(self) -> None:
        paths = [self.path(COLD, drive) for drive in ("scsi0", "scsi1")]
        before = self.sums(2, paths)
        for path in paths:
            self.write(1, path, 30)
        self.rest().put(f"/cluster/replication/{COLD_JOB}", disable=1)  # no retry must come in between
        self.arm(1, "replica-sent")
        self.replicate(1, COLD_JOB, fails=True)
        self.assertIn("interrupted", self.status(1, COLD_JOB)["error"])
        wait_for_api("the failure in the cluster's status", LIMIT_S, lambda: f"replication {COLD_JOB} failed" in
                     [row.get("backup") for row in self.testbed.rest(1).get("/cluster/status")])
        self.assertEqual(self.sums(2, paths), before)

        # The data of a committed run waits on the target. The recovery applies it.
        self.arm(1, "replica-committed")
        self.replicate(1, COLD_JOB, fails=True)
        wanted = self.sums(1, paths)
        self.assertNotEqual(wanted, before)
        self.testbed.atoll(2, "replication", "recover", COLD_JOB, "--node", "n2", "--start", "0")
        self.assertEqual(self.sums(2, paths), wanted)
        self.wait_direction(COLD_JOB, 2, 1)
        self.rest().put(f"/nodes/n2/qemu/{COLD}/config", delete="scsi2")
        self.rest().put(f"/nodes/n2/qemu/{COLD}/config", delete="unused0")
        self.rest().put(f"/cluster/replication/{COLD_JOB}", delete="disable")
        self.write(2, paths[0], 31)
        self.replicate(2, COLD_JOB)
        self.assertEqual(self.sums(1, paths), self.sums(2, paths))

    def test_4_an_offline_migration_a_rollback_and_the_removal_of_the_guest(self) -> None:
        paths = [self.path(COLD, drive) for drive in ("scsi0", "scsi1", "tpmstate0")]
        self.write(2, paths[0], 40)
        wanted = self.sums(2, paths)
        self.assertIn("scsi0: incremental", self.task(2, COLD, "migrate", target="n1"))
        self.assertEqual(self.sums(1, paths), wanted)
        self.wait_direction(COLD_JOB, 1, 2)
        self.write(1, paths[0], 41)
        self.assertIn("scsi0: incremental", self.replicate(1, COLD_JOB))
        self.assertEqual(self.sums(2, paths), self.sums(1, paths))

        self.task(1, COLD, "config", delete="scsi1,tpmstate0,efidisk0", bios="seabios")  # only qcow2 has snapshots
        self.task(1, COLD, "snapshot", snapname="before")
        wanted = self.sums(1, paths[:1])
        self.write(1, paths[0], 42)
        self.replicate(1, COLD_JOB)
        self.assertNotEqual(self.sums(2, paths[:1]), wanted)
        self.task(1, COLD, "snapshot/before/rollback")
        self.assertIn("scsi0: full", self.replicate(1, COLD_JOB))
        self.assertEqual(self.sums(2, paths[:1]), wanted)

        self.remove_guest(1, f"qemu/{COLD}")
        self.assertEqual(self.files(2, COLD), [])

    def test_5_a_guest_under_write_load(self) -> None:
        self.vm.start_load(1)
        self.create_job(1, VM, 2)
        first = self.assert_one_instant(2)
        self.rest().put(f"/cluster/replication/{JOB}", disable=1)  # no retry must come in between
        self.arm(1, "replica-copying")
        self.replicate(1, JOB, fails=True)
        self.assertEqual(self.assert_one_instant(2), first)
        self.assertIn("virtio1: incremental", self.replicate(1, JOB))
        self.assertGreater(self.assert_one_instant(2), first)
        self.rest().put(f"/cluster/replication/{JOB}", delete="disable")
        self.vm.stop_load(1)
        self.assertNotIn("full", self.replicate(1, JOB))
        self.assert_exact(1, 2)
        done = self.testbed.atoll(2, "replication", "recover", JOB, "--node", "n2", check=False)
        self.assertIn("runs on node 'n1'", done.stdout + done.stderr)
        self.assertNotEqual(done.returncode, 0)

    def test_6_a_live_migration_sends_the_difference(self) -> None:
        self.vm.start_load(1)
        log = self.task(1, VM, "migrate", target="n2", online=1)
        self.assertIn("virtio1: incremental", log)
        self.assertNotIn("full transfer", log)
        self.assertIn("are now the guest's replica", log)
        self.assert_one_instant(1)
        self.vm.stop_load(2)
        self.wait_direction(JOB, 2, 1)
        # n1 has all writes up to the handover, so the disks differ if n2 missed one of them.
        self.assertNotIn("full", self.replicate(2, JOB))
        self.assert_exact(2, 1)

        # A start loses the bitmap of the raw disk. The replica of the linked clone no longer needs the template.
        self.rest().wait(self.rest().delete(f"/nodes/n1/qemu/{TEMPLATE}"))
        self.vm.task(2, "status/stop")
        self.vm.task(2, "status/start")
        self.vm.start_load(2)
        self.assertIn("virtio2: incremental transfer, by comparing digests", self.replicate(2, JOB))
        self.assert_one_instant(1)
        self.vm.stop_load(2)
        self.assertNotIn("digests", self.replicate(2, JOB))
        self.assert_exact(2, 1)

    def counts(self, node: int) -> list[int]:
        """Reads the counters from the container's images, whose file systems must be clean."""
        counts = []
        for path in (self.path(CT, "rootfs"), self.path(CT, "mp0")):
            self.assertNotIn("needs_recovery", self.testbed.exec(node, "dumpe2fs", "-h", path).stdout)
            self.testbed.exec(node, "e2fsck", "-fn", path)
            counts.append(int(self.testbed.exec(node, "debugfs", "-R", "cat count", path).stdout))
        self.assertIn(counts[0] - counts[1], (0, 1), "the volumes are from different moments")
        return counts

    def test_7_a_container_is_replicated_and_migrates(self) -> None:
        self.ct.task(1, "status/start")
        self.ct.run(1, "dd if=/dev/urandom of=/data/large bs=1M count=20")
        self.ct.start_load(1)
        log = self.create_job(1, CT, 2)
        self.assertGreater(self.sent_mib(log, "mp0"), 20)
        self.assertIn("mp0: the second pass reads a reflink", log)
        first = self.counts(2)
        self.rest().put(f"/cluster/replication/{CT_JOB}", disable=1)  # no retry must come in between
        self.addCleanup(self.thaw_container)
        self.arm(1, "replica-frozen")
        self.replicate(1, CT_JOB, fails=True)
        self.ct.run(1, "touch /thawed /data/thawed")
        self.assertEqual(self.counts(2), first)
        self.ct.stop_load(1)
        self.assertLess(self.sent_mib(self.replicate(1, CT_JOB), "mp0"), 15)
        self.assertGreater(self.counts(2), first)
        self.rest().put(f"/cluster/replication/{CT_JOB}", delete="disable")

        sums = self.ct.run(1, "echo last >/data/last; sha256sum /count* /data/[cl]a* /data/count*")
        self.assertLess(self.sent_mib(self.ct.task(1, "migrate", target="n2", restart=1), "mp0"), 15)
        self.assertEqual(self.ct.run(2, "sha256sum /count* /data/[cl]a* /data/count*"), sums)
        self.wait_direction(CT_JOB, 2, 1)
        self.ct.task(2, "status/stop")
        self.assertNotIn("full", self.replicate(2, CT_JOB))
        paths = [self.path(CT, "rootfs"), self.path(CT, "mp0")]
        self.assertEqual(self.sums(1, paths), self.sums(2, paths))
        self.assertIn("mp0: unchanged", self.replicate(2, CT_JOB))
        self.testbed.atoll(1, "replication", "recover", CT_JOB, "--node", "n1")
        self.assertEqual(self.ct.run(1, "cat /data/last"), "last\n")
        self.wait_direction(CT_JOB, 1, 2)
        self.replicate(1, CT_JOB)
        self.ct.task(1, "migrate", target="n2", restart=1)
        self.wait_direction(CT_JOB, 2, 1)

    def thaw_container(self) -> None:
        """A frozen file system would outlive the testbed."""
        folder = f"/proc/[0-9]*/root{self.testbed.node(1).run_dir}/lxc/{CT}"
        script = f"for slot in {folder}/rootfs {folder}/mp0; do fsfreeze -u $slot; done"
        self.testbed.exec(1, "sh", "-c", script, check=False)

    def test_8_high_availability_starts_the_replica(self) -> None:
        self.testbed.atoll(3, "ha", "resource", "create", self.SID)
        self.wait_state("started")
        self.testbed.atoll(3, "ha", "resource", "create", f"ct:{CT}")
        wait_for_api("the container under HA", LIMIT_S, lambda: self.ha_container() == ("n2", "started"))
        self.wait_nodes_online(3, LIMIT_S)
        disk = self.rest().get(f"/nodes/n2/qemu/{VM}/config")[DATA[1]]
        self.assertNotIn("HA cannot recover", self.testbed.atoll(2, "vm", "set", str(VM), f"--{DATA[1]}", disk).stderr)
        self.ct.run(2, "printf replicated >/data/last")
        self.rest().put(f"/cluster/replication/{CT_JOB}", disable=1)
        for job in (JOB, CT_JOB):  # a run that began by itself would stand in for the armed one
            self.wait_idle(2, job)
        self.arm(2, "replica-committed")  # the start must apply the data that waits
        self.replicate(2, CT_JOB, fails=True)
        self.vm.run(2, "printf replicated | dd of=/dev/vdb conv=fsync")
        self.replicate(2, JOB)
        self.vm.run(2, "printf lost...... | dd of=/dev/vdb conv=fsync")
        self.testbed.power_off(2)
        wait_for_api("the failover", LIMIT_S, lambda: (self.resource_row() or {}).get("node") == "n1")
        self.assertEqual(self.vm.run(1, "head -c 10 /dev/vdb"), "replicated")
        status = f"/nodes/n1/lxc/{CT}/status/current"
        wait_for_api("the container", LIMIT_S, lambda: self.rest().get(status)["status"] == "running")
        self.assertEqual(self.ct.run(1, "cat /data/last"), "replicated")
        self.vm.run(1, "printf newer..... | dd of=/dev/vdb conv=fsync")
        self.wait_direction(JOB, 1, 2)
        self.replicate(1, JOB, fails=True)
        self.assertIn("node 'n2'", self.status(1, JOB)["error"])

        self.testbed.power_on(2)
        self.wait_nodes_online(3, LIMIT_S)
        wait_for_api("storage-agent on n2", LIMIT_S, lambda: self.rest().get("/nodes/n2/storage"))
        wait_for("a run to the old node", LIMIT_S, lambda: self.begin(1, JOB) or self.wait_idle(1, JOB)["state"] == "ok")
        self.assertEqual(self.on_disks(2, "head -c 10", [self.path(VM, DATA[0])]), ["newer....."])
        self.assert_exact(1, 2)

    def test_9_the_removal_of_a_job(self) -> None:
        self.testbed.atoll(1, "replication", "delete", JOB)
        self.testbed.atoll(1, "replication", "delete", CT_JOB)
        wait_for_api("the removal of the job", LIMIT_S, lambda: self.rest().get("/cluster/replication") == [])
        self.assertEqual([name for name in self.files(2, VM) if "-kept-" not in name], [])
        self.testbed.atoll(1, "ha", "resource", "delete", self.SID)
        wait_for_api("the end of HA", LIMIT_S, lambda: self.resource_row() is None)
        self.task(1, VM, "status/stop")
        info = json.loads(self.testbed.exec(1, "qemu-img", "info", "-U", "--output", "json", self.path(VM, DATA[0])).stdout)
        self.assertNotIn("bitmaps", info["format-specific"]["data"])

    def test_9_the_template_of_a_container_migrates_to_its_replica(self) -> None:
        run_task(self.rest(), 1, "lxc", vmid=610, ostype="unmanaged", rootfs="local:0.03125",
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}")
        template = Container(self.testbed, 610, "")
        self.rest().post("/nodes/n1/lxc/610/template")
        self.create_job(1, 610, 2)
        self.assertIn("rootfs: unchanged", template.task(1, "migrate", target="n2"))
        template.task(2, "clone", newid=611)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, failfast=True)
