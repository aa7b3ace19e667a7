#!/usr/bin/python3
"""Replication of VMs between three nodes: exact and consistent replicas, killed runs, migration and recovery."""
import json
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.ha_status import HaStatus
from support.rest import ApiError, Rest
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_for, wait_for_api

VM, COLD = 500, 501  # the first runs; the second never starts, and has every kind of volume
JOB, COLD_JOB = f"{VM}-0", f"{COLD}-0"
NEVER = "2200-01-01"  # a new job runs once; after that only the tests start runs
LIMIT_S = 120
DATA = ("virtio1", "virtio2")
# Writes a counter to the first data disk and then to the second, and random blocks between them.
LOAD = """n=0; while [ ! -e /run/stop ]; do n=$((n+1))
for d in b c; do printf %09d $n | dd of=/dev/vd$d conv=fsync 2>/dev/null
dd if=/dev/urandom of=/dev/vd$d bs=4k count=2 seek=$((RANDOM % 2000 + 1)) conv=fsync 2>/dev/null; done
echo $n >/run/count; done; sync; rm /run/stop"""


class Replication(HaStatus, unittest.TestCase):
    SID = f"vm:{VM}"
    TIMEOUT_S = LIMIT_S
    testbed: Testbed

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = Testbed(f"repl{os.getpid()}")
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(3)
        cls.testbed.make_cluster()
        guests.make_images(None, None)
        rest = cls.testbed.rest(1)
        rest.post("/storage", storage="local", type="dir", path="/srv/local", content="images,rootdir,import")
        rest.wait(rest.upload("n1", "local", "import", guests.DISK, lambda *_: None))
        rest.wait(rest.post("/nodes/n1/qemu", vmid=VM, memory=128, agent="1", machine="q35", ostype="l26",
                            serial0="socket", boot="order=virtio0",
                            virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)},format=qcow2",
                            virtio1="local:0.0625,format=qcow2", virtio2="local:0.0625,format=qcow2"), LIMIT_S)
        rest.wait(rest.post(f"/nodes/n1/qemu/{VM}/status/start"), LIMIT_S)
        rest.wait(rest.post("/nodes/n1/qemu", vmid=COLD, memory=128, machine="q35", bios="ovmf", efidisk0="local:1",
                            tpmstate0="local:1,version=v2.0", ide2="local:cloudinit", scsi0="local:0.0625,format=qcow2",
                            scsi1="local:0.0625,format=raw", scsi2="local:0.0625,format=qcow2,replicate=0"), LIMIT_S)

    # --- for HaStatus ---

    def rest(self, but: int | None = None) -> Rest:
        return self.testbed.rest(3)

    def nodes_see_each_other(self) -> bool:
        return all(self.testbed.sees_all(i) for i in self.testbed.numbers())

    def logs(self) -> list[tuple[str, str]]:
        return []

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

    def arm(self, node: int, point: str) -> None:
        with open(os.path.join(self.testbed.node(node).state_dir, "compute-agent", "crash-at"), "w", encoding="utf-8") as file:
            file.write(point + "\n")

    def refused(self, text: str, call: Any, *args: Any, **params: Any) -> None:
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        self.assertIn(text, str(caught.exception))

    def task(self, node: int, vmid: int, path: str, **params: Any) -> str:
        """Runs a task of a guest and returns its log."""
        upid = self.rest().post(f"/nodes/n{node}/qemu/{vmid}/{path}", **params)

        def log() -> str:
            return "\n".join(line["t"] for line in self.rest().get(f"/nodes/n{node}/tasks/{upid}/log", limit=500))
        try:
            self.rest().wait(upid, LIMIT_S)
        except Exception as error:
            raise AssertionError(log()) from error
        return log()

    # --- disks ---

    def path(self, vmid: int, drive: str) -> str:
        node = next(row["node"] for row in self.rest().get("/cluster/resources", type="vm") if row["vmid"] == vmid)
        volid = wait_for_api("the configuration", LIMIT_S, lambda: self.rest().get(f"/nodes/{node}/qemu/{vmid}/config"))[drive]
        return "/srv/local/images/" + volid.split(",")[0].split(":")[1]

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

    def start_inside(self, node: int, script: str) -> int:
        def start() -> dict[str, int]:
            return self.rest().post(f"/nodes/n{node}/qemu/{VM}/agent/exec", command=["sh", "-c", script])
        return wait_for_api("the guest agent", 3 * LIMIT_S, start, 0.3)["pid"]

    def inside(self, node: int, script: str) -> str:
        pid = self.start_inside(node, script)

        def ended() -> dict[str, Any] | None:
            state = self.rest().get(f"/nodes/n{node}/qemu/{VM}/agent/exec-status", pid=pid)
            return state if state["exited"] else None
        state = wait_for_api("the command in the guest", LIMIT_S, ended, 0.1)
        self.assertEqual(state["exitcode"], 0, state)
        return state.get("out-data", "")

    def start_load(self, node: int) -> None:
        self.start_inside(node, LOAD)
        self.inside(node, "rm -f /run/count; while [ ! -e /run/count ]; do sleep 0.1; done")

    def stop_load(self, node: int) -> None:
        self.inside(node, "touch /run/stop; while [ -e /run/stop ]; do sleep 0.1; done")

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
        for text, params in (("does not exist", {"id": "999-0", "target": "n2"}),
                             ("choose another target", {"id": JOB, "target": "n1"}),
                             ("not in the cluster", {"id": JOB, "target": "n9"}),
                             ("schedule", {"id": JOB, "target": "n2", "schedule": "25:00"})):
            self.refused(text, rest.post, "/cluster/replication", type="local", **params)
        self.refused("no such replication job", rest.get, f"/cluster/replication/{JOB}")
        self.assertEqual(rest.get("/cluster/replication"), [])

    def test_2_a_stopped_guest(self) -> None:
        drives = ("scsi0", "scsi1", "efidisk0", "tpmstate0", "ide2")
        paths = [self.path(COLD, drive) for drive in drives]
        for number, path in enumerate(paths):
            self.write(1, path, 10 + number)
        self.testbed.exec(1, "truncate", "-s", "12345", paths[3])  # swtpm does not keep whole sectors
        self.testbed.atoll(1, "replication", "create", "--id", COLD_JOB, "--target", "n2", "--schedule", NEVER)
        self.refused("already replicates", self.rest().post, "/cluster/replication", id=f"{COLD}-1", target="n2")
        self.assertEqual(self.wait_idle(1, COLD_JOB)["state"], "ok", self.log(1, COLD_JOB))
        self.assertEqual(self.sums(2, paths), self.sums(1, paths))
        self.assertNotIn(os.path.basename(self.path(COLD, "scsi2")), self.files(2, COLD))
        self.assertEqual(self.rest().get("/cluster/check")["findings"], [])

        for number, path in enumerate(paths[:2]):
            self.write(1, path, 11 + number)
        log = self.replicate(1, COLD_JOB)
        for line in ("scsi0: incremental", "scsi1: full", "tpmstate0: unchanged"):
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

    def test_4_an_offline_migration_and_the_removal_of_the_guest(self) -> None:
        paths = [self.path(COLD, drive) for drive in ("scsi0", "scsi1", "tpmstate0")]
        self.write(2, paths[0], 40)
        wanted = self.sums(2, paths)
        self.assertIn("scsi0: incremental", self.task(2, COLD, "migrate", target="n1"))
        self.assertEqual(self.sums(1, paths), wanted)
        self.wait_direction(COLD_JOB, 1, 2)
        self.write(1, paths[0], 41)
        self.assertIn("scsi0: incremental", self.replicate(1, COLD_JOB))
        self.assertEqual(self.sums(2, paths), self.sums(1, paths))

        self.rest().wait(self.rest().delete(f"/nodes/n1/qemu/{COLD}"))
        wait_for_api("the removal of the job", LIMIT_S, lambda: self.rest().get("/cluster/replication") == [])
        self.assertEqual(self.files(2, COLD), [])

    def test_5_a_guest_under_write_load(self) -> None:
        self.start_load(1)
        self.rest().post("/cluster/replication", id=JOB, type="local", target="n2", schedule=NEVER)
        self.assertEqual(self.wait_idle(1, JOB)["state"], "ok", self.log(1, JOB))
        first = self.assert_one_instant(2)
        self.rest().put(f"/cluster/replication/{JOB}", disable=1)  # no retry must come in between
        self.arm(1, "replica-copying")
        self.replicate(1, JOB, fails=True)
        self.assertEqual(self.assert_one_instant(2), first)
        self.assertIn("virtio1: incremental", self.replicate(1, JOB))
        self.assertGreater(self.assert_one_instant(2), first)
        self.rest().put(f"/cluster/replication/{JOB}", delete="disable")
        self.stop_load(1)
        self.assertNotIn("full", self.replicate(1, JOB))
        self.assert_exact(1, 2)
        done = self.testbed.atoll(2, "replication", "recover", JOB, "--node", "n2", check=False)
        self.assertIn("runs on node 'n1'", done.stdout + done.stderr)
        self.assertNotEqual(done.returncode, 0)

    def test_6_a_live_migration_sends_the_difference(self) -> None:
        self.start_load(1)
        log = self.task(1, VM, "migrate", target="n2", online=1)
        self.assertIn("virtio1: incremental", log)
        self.assertNotIn("full transfer", log)
        self.assert_one_instant(1)
        self.stop_load(2)
        self.wait_direction(JOB, 2, 1)
        # n1 has all writes up to the handover, so the disks differ if n2 missed one of them.
        self.assertNotIn("full", self.replicate(2, JOB))
        self.assert_exact(2, 1)

    def test_7_high_availability_starts_the_replica(self) -> None:
        self.testbed.atoll(3, "ha", "add", self.SID)
        self.wait_state("started")
        self.wait_nodes_online(3, LIMIT_S)
        self.inside(2, "printf replicated | dd of=/dev/vdb conv=fsync")
        self.replicate(2, JOB)
        self.inside(2, "printf lost...... | dd of=/dev/vdb conv=fsync")
        self.testbed.power_off(2)
        wait_for_api("the failover", LIMIT_S, lambda: (self.resource_row() or {}).get("node") == "n1")
        self.assertEqual(self.inside(1, "head -c 10 /dev/vdb"), "replicated")
        self.inside(1, "printf newer..... | dd of=/dev/vdb conv=fsync")
        self.wait_direction(JOB, 1, 2)
        self.replicate(1, JOB, fails=True)
        self.assertIn("node 'n2'", self.status(1, JOB)["error"])

        self.testbed.power_on(2)
        self.wait_nodes_online(3, LIMIT_S)
        wait_for_api("storage-agent on n2", LIMIT_S, lambda: self.rest().get("/nodes/n2/storage"))
        wait_for("a run to the old node", LIMIT_S, lambda: self.begin(1, JOB) or self.wait_idle(1, JOB)["state"] == "ok")
        self.assertEqual(self.on_disks(2, "head -c 10", [self.path(VM, DATA[0])]), ["newer....."])
        self.assert_exact(1, 2)

    def test_8_the_removal_of_a_job(self) -> None:
        self.testbed.atoll(1, "replication", "delete", JOB)
        wait_for_api("the removal of the job", LIMIT_S, lambda: self.rest().get("/cluster/replication") == [])
        self.assertEqual(self.files(2, VM), [])
        self.testbed.atoll(1, "ha", "remove", self.SID)
        wait_for_api("the end of HA", LIMIT_S, lambda: self.resource_row() is None)
        self.task(1, VM, "status/stop")
        info = json.loads(self.testbed.exec(1, "qemu-img", "info", "-U", "--output", "json", self.path(VM, DATA[0])).stdout)
        self.assertNotIn("bitmaps", info["format-specific"]["data"])


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, failfast=True)
