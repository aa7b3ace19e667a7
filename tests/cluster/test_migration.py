#!/usr/bin/python3
"""Offline and live migration of VMs. A VM runs exactly once, whichever process is killed during the migration."""
import copy
import os
import random
import re
import shutil
import sys
import time
import unittest

import support_path  # noqa: F401
from support import spice
from support.crash_points import find_points
from support.deploy import NodeError, guests
from support.processors import hide_avx2
from support.rest import ApiError, TaskError
from support.skips import FULL, require_root
from support.testbed import Testbed
from support.wait import wait_until

VM = 500
FILE = "crash-at"
LEFTOVER = f'<domain type="qemu"><name>atoll-{VM}</name><memory>16384</memory><os><type>hvm</type></os></domain>'


def all_points():
    return [point.removeprefix("vm-") for point in find_points("services/compute-agent/migration", "vm-")]


def chosen(points, count):
    if FULL or os.environ.get("ATL_POINTS"):
        return [p for p in points if re.search(os.environ.get("ATL_POINTS", ""), p)]
    seed = int(os.environ.get("ATL_SEED", time.time_ns() % 1000000))
    print(f"\nATL_SEED={seed}", file=sys.stderr)
    return random.Random(seed).sample(points, count)


class Migration(unittest.TestCase):
    """VM 500 moves back and forth between two nodes that have a shared folder."""

    @classmethod
    def setUpClass(cls):
        cls.testbed = Testbed(f"migr{os.getpid()}")
        cls.shared = f"/srv-shared-{os.getpid()}"
        cls.addClassCleanup(shutil.rmtree, cls.shared, True)
        cls.addClassCleanup(cls.testbed.down)
        os.makedirs(cls.shared)
        cls.testbed.up(2)
        cls.testbed.make_cluster()
        guests.make_images(None, None)
        rest = cls.rest(1)
        rest.post("/storage", storage="local", type="dir", path="/srv/local", content="images,rootdir,iso,import")
        rest.post("/storage", storage="pool", type="dir", path=cls.shared, shared=1, content="images,import")
        rest.wait(rest.upload("n1", "pool", "import", guests.DISK, lambda *_: None))
        cls.make_vm("pool")

    @classmethod
    def rest(cls, which=1):
        return cls.testbed.rest(which)

    @classmethod
    def make_vm(cls, storage, **options):
        rest = cls.rest()
        rest.wait(rest.post("/nodes/n1/qemu", **options, vmid=VM, name="mover", memory=128, agent="1", machine="q35",
                            ostype="l26", serial0="socket", boot="order=virtio0", net0="virtio,bridge=vmbr0",
                            virtio0=f"{storage}:0,import-from=pool:import/{os.path.basename(guests.DISK)}"))

    # --- state of the guest ---

    def home(self):
        """Returns the node that has the guest's file, or a list unless there is exactly one."""
        found = [i for i in self.testbed.numbers() if self.has(i)]
        return found[0] if len(found) == 1 else found

    def final_home(self):
        """Returns the guest's node after all migration tasks have ended."""
        def at_rest():
            home = self.home()
            return isinstance(home, int) and not self.busy(1) and not self.busy(2) and "lock" not in self.config(home)
        self.assertTrue(wait_until(60, at_rest), self.where())
        return self.home()

    def row(self):
        rows = [r for r in self.rest().get("/cluster/resources?type=vm") if r["vmid"] == VM]
        return (rows[0]["node"], rows[0]["status"]) if len(rows) == 1 else rows

    def config(self, which):
        return self.rest(which).get(f"/nodes/n{which}/qemu/{VM}/config")

    def has(self, which):
        try:
            return bool(self.config(which))
        except ApiError:
            return False

    def machines(self, which):
        """Returns the guest's QEMU processes on the node."""
        init = self.testbed.node(which).init_pid()
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open(f"/proc/{pid}/cmdline", "rb") as text:
                    words = text.read().decode(errors="replace")
                if f"guest=atoll-{VM}," in words and os.readlink(f"/proc/{pid}/ns/net") == os.readlink(f"/proc/{init}/ns/net"):
                    found.append(int(pid))
            except OSError:
                continue
        return found

    def status(self, which):
        return self.rest(which).get(f"/nodes/n{which}/qemu/{VM}/status/current")

    def volumes(self, which, storage):
        rows = self.rest(which).get(f"/nodes/n{which}/storage/{storage}/content", content="images")
        return sorted(row["volid"] for row in rows if row.get("vmid") == VM)

    def inside(self, which, *command):
        """Runs a command in the guest and returns its output. None if it failed or the agent does not answer."""
        rest = self.rest(which)
        try:
            done = rest.post(f"/nodes/n{which}/qemu/{VM}/agent/exec", command=list(command))
            for _ in range(200):
                state = rest.get(f"/nodes/n{which}/qemu/{VM}/agent/exec-status", pid=done["pid"])
                if state["exited"]:
                    return state.get("out-data", "") if state["exitcode"] == 0 else None
                time.sleep(0.1)
        except ApiError:
            return None
        return None

    def boot_id(self, which):
        """Returns the boot id of the guest's kernel, which changes only with a reboot."""
        found = wait_until(60, lambda: self.inside(which, "cat", "/proc/sys/kernel/random/boot_id"), 0.2)
        self.assertTrue(found, "the guest agent does not answer")
        return found.strip()

    def assert_settled(self, which, running):
        """Asserts that the guest exists once, on this node, and is unlocked."""
        other = 3 - which
        self.assertTrue(wait_until(30, lambda: self.has(which) and "lock" not in self.config(which)), self.where())
        self.assertTrue(wait_until(30, lambda: not self.machines(other)), self.where())
        self.assertFalse(self.has(other), self.where())
        self.assertEqual(len(self.machines(which)), 1 if running else 0, self.where())
        if running:
            self.assertTrue(wait_until(10, lambda: self.status(which)["qmpstatus"] == "running"), self.where())
        self.assertTrue(wait_until(10, lambda: self.row() == (f"n{which}", "running" if running else "stopped")), self.row())
        for node in (1, 2):
            self.assertTrue(wait_until(30, lambda n=node: not self.busy(n)), (node, self.busy(node)))

    def where(self):
        return {i: (self.has(i), self.machines(i)) for i in (1, 2)}

    def busy(self, which):
        try:
            rows = self.rest(which).get(f"/nodes/n{which}/tasks", source="active")
        except ApiError as error:
            return [str(error)]
        return [row["upid"] for row in rows if row["type"].startswith(("qmigrate", "qmreceive"))]

    # --- actions ---

    def migrate(self, source, target, **options):
        return self.rest(source).post(f"/nodes/n{source}/qemu/{VM}/migrate", target=f"n{target}", **options)

    def log(self, which, upid):
        return [line["t"] for line in self.rest(which).get(f"/nodes/n{which}/tasks/{upid}/log", limit=500)]

    def move(self, source, target, **options):
        began = time.monotonic()
        upid = self.migrate(source, target, **options)
        try:
            self.rest(source).wait(upid, 120)
        except Exception as error:
            raise AssertionError((str(error), self.log(source, upid), self.tail(target))) from error
        took = time.monotonic() - began
        return took, self.log(source, upid)

    def tail(self, which):
        rows = self.rest(which).get(f"/nodes/n{which}/tasks", vmid=VM, limit=2)
        return [(row["upid"], self.log(which, row["upid"])) for row in rows]

    def ensure(self, which, running):
        here = next(i for i in (1, 2) if self.has(i))
        if here != which:
            self.move(here, which, **{"online": 1, "with-local-disks": 1})
        if running and not self.machines(which):
            self.rest(which).wait(self.rest(which).post(f"/nodes/n{which}/qemu/{VM}/status/start"), 120)
        if not running and self.machines(which):
            self.rest(which).wait(self.rest(which).post(f"/nodes/n{which}/qemu/{VM}/status/stop"), 60)

    def arm(self, which, point):
        with open(self.crash_file(which), "w", encoding="utf-8") as file:
            file.write(f"vm-{point}\n")

    def crash_file(self, which):
        return os.path.join(self.testbed.node(which).state_dir, "compute-agent", FILE)

    def ended(self, which, upid, seconds=60):
        """Waits for the task's exit status. Tolerates errors from an agent that is restarting."""
        def ask():
            try:
                return self.rest(which).get(f"/nodes/n{which}/tasks/{upid}/status").get("exitstatus")
            except ApiError:
                return None
        return wait_until(seconds, ask)

    # --- tests ---

    def test_1_a_stopped_guest(self):
        self.ensure(1, running=False)
        found = self.rest().get(f"/nodes/n1/qemu/{VM}/migrate")
        self.assertEqual((found["running"], found["allowed_nodes"], found["local_disks"]), (0, ["n2"], []))
        before = self.volumes(1, "pool")
        took, log = self.move(1, 2)
        print(f"a stopped guest on a shared storage: {took:.2f} s", file=sys.stderr)
        self.assert_settled(2, running=False)
        self.assertEqual(self.volumes(2, "pool"), before, log)

    def test_2_a_running_guest(self):
        self.ensure(1, running=True)
        boot = self.boot_id(1)
        for source, target in ((1, 2), (2, 1)):
            took, log = self.move(source, target, online=1)
            downtime = [line for line in log if "was paused for" in line]
            print(f"a running guest on a shared storage: {took:.2f} s, {downtime}", file=sys.stderr)
            self.assert_settled(target, running=True)
            self.assertEqual(self.boot_id(target), boot)
            self.assertTrue(downtime, log)

    def test_2_a_start_takes_the_guest_over(self) -> None:
        self.ensure(1, running=True)
        rest, status = self.rest(2), f"/nodes/n2/qemu/{VM}/status/"
        rest.post("/access/users", userid="power@pve")
        rest.put("/access/acl", path="/vms", users="power@pve", roles="PVEVMUser")
        token = rest.post("/access/users/power@pve/token/only", privsep=0)
        weak = copy.copy(rest)
        weak.token = f"{token['full-tokenid']}={token['value']}"
        with self.assertRaisesRegex(ApiError, "VM.Migrate"):
            weak.post(status + "start", migratedfrom="n1")
        rest.wait(rest.post(status + "start", migratedfrom="n1", stateuri="unix", migration_type="insecure"), 120)
        self.assert_settled(2, running=True)
        with self.assertRaisesRegex(TaskError, "node 'n1' does not own"):
            rest.wait(rest.post(status + "stop", migratedfrom="n1"))
        self.testbed.exec(1, "sh", "-c", f"echo '{LEFTOVER}' >/run/leftover.xml && virsh create --paused /run/leftover.xml")
        rest.wait(rest.post(f"/nodes/n1/qemu/{VM}/status/stop", migratedfrom="n2"))
        self.assert_settled(2, running=True)

    def create_small_vm(self, vmid: int, **settings: object) -> None:
        """Creates a VM without a system on n1. The clean-up finds it on any node."""
        def remove() -> None:
            which = next(i for i in (1, 2) if vmid in [row["vmid"] for row in rest.get(f"/nodes/n{i}/qemu")])
            rest.wait(rest.post(f"/nodes/n{which}/qemu/{vmid}/status/stop", skiplock=1))
            rest.wait(rest.delete(f"/nodes/n{which}/qemu/{vmid}", skiplock=1))

        rest = self.rest()
        rest.wait(rest.post("/nodes/n1/qemu", vmid=vmid, memory=32, vga="none", **settings))
        self.addCleanup(remove)

    def run_on(self, which: int, vmid: int, path: str, **params: object) -> None:
        self.rest(which).wait(self.rest(which).post(f"/nodes/n{which}/qemu/{vmid}/{path}", **params), 120)

    def test_c_a_running_guest_does_not_move_to_a_processor_that_lacks_a_feature(self) -> None:
        lacks = "cpu: the processor of the target lacks features that the guest has: avx2"
        self.addCleanup(hide_avx2(self.testbed, 2))
        self.create_small_vm(510, cpu="x86-64-v3", start=1)
        self.create_small_vm(511, cpu="x86-64-v3", scsi0="local:0.001", start=1)
        for vmid, refuser in ((510, "target node"), (511, "cannot migrate VM 511")):  # the second before its disk is created
            found = self.rest().get(f"/nodes/n1/qemu/{vmid}/migrate")
            self.assertEqual((found["allowed_nodes"], found["not_allowed_nodes"]["n2"]["obstacles"]), ([], [lacks]))
            with self.assertRaisesRegex(TaskError, f"{refuser}: {lacks}"):
                self.run_on(1, vmid, "migrate", target="n2", online=1, **{"with-local-disks": 1})
            self.assertEqual(self.rest().get(f"/nodes/n1/qemu/{vmid}/status/current")["qmpstatus"], "running")
        with self.assertRaises(TaskError):
            self.rest().wait(self.rest().post("/nodes/n1/drain", vms="510"), 120)
        self.assertNotIn("lock", self.rest().get("/nodes/n1/qemu/510/config"))

    def test_c_features_that_a_guest_never_had_do_not_count(self) -> None:
        """The emulator lacks AVX-512 on both nodes."""
        for vmid, model in ((512, "x86-64-v4"), (513, "host")):
            self.create_small_vm(vmid, cpu=model, start=1)
            self.assertEqual(self.rest().get(f"/nodes/n1/qemu/{vmid}/migrate")["allowed_nodes"], ["n2"])
            self.run_on(1, vmid, "migrate", target="n2", online=1)

    def test_c_saved_memory_does_not_resume_on_a_processor_that_lacks_a_feature(self) -> None:
        refusal = "cannot resume the saved memory.*: avx2"
        self.create_small_vm(514, cpu="x86-64-v3", scsi0="pool:0.001,format=qcow2", start=1)
        self.run_on(1, 514, "snapshot", snapname="awake", vmstate=1)
        self.run_on(1, 514, "status/stop")
        self.run_on(1, 514, "migrate", target="n2")
        self.run_on(2, 514, "snapshot/awake/rollback", start=1)
        self.run_on(2, 514, "status/suspend", todisk=1)
        self.addCleanup(hide_avx2(self.testbed, 2))
        with self.assertRaisesRegex(TaskError, refusal):
            self.run_on(2, 514, "status/start")
        self.assertIn("vmstate", self.rest(2).get("/nodes/n2/qemu/514/config"))
        self.rest(2).put("/nodes/n2/qemu/514/config", delete="lock", skiplock=1)
        self.run_on(2, 514, "status/start")
        with self.assertRaisesRegex(TaskError, refusal):
            self.run_on(2, 514, "snapshot/awake/rollback", start=1)
        self.assertEqual(self.rest(2).get("/nodes/n2/qemu/514/status/current")["status"], "stopped")

    def test_c_a_local_volume_of_another_id_stays_with_its_owner(self) -> None:
        content = "/nodes/n1/storage/local/content"
        claim = self.rest().post(content, vmid=9999, filename="vm-9999-pvc-1.raw", size="4M")
        self.addCleanup(self.rest().delete, f"{content}/{claim}")
        self.create_small_vm(515, scsi1=claim)
        self.assertIn("belongs to id 9999", str(self.rest().get("/nodes/n1/qemu/515/migrate")["not_allowed_nodes"]))
        for command in ("status/start", "status/stop"):
            with self.assertRaisesRegex(TaskError, "scsi1: the local volume .* belongs to id 9999"):
                self.run_on(1, 515, "migrate", target="n2", online=1, **{"with-local-disks": 1})
            self.run_on(1, 515, command)

    def test_c_the_memory_moves_only_while_writes_wait_for_the_target(self) -> None:
        def monitor(command: str) -> str:
            return self.testbed.exec(1, "virsh", "qemu-monitor-command", "--hmp", "atoll-516", command).stdout

        self.create_small_vm(516, virtio0="local:0.03,format=raw", start=1)
        upid = self.rest().post("/nodes/n1/qemu/516/migrate", target="n2", online=1, bwlimit=16, **{"with-local-disks": 1})
        self.addCleanup(self.ended, 1, upid)
        self.addCleanup(self.rest().delete, f"/nodes/n1/tasks/{upid}")
        self.assertTrue(wait_until(90, lambda: "memory:" in "".join(self.log(1, upid))), self.log(1, upid))
        self.assertNotIn("rror", monitor('qemu-io -d /machine/peripheral/ua-virtio0/virtio-backend "write -P 0x5a 0 24M"'))
        copy_path = self.rest(2).get("/nodes/n2/storage/local/content/local:516/vm-516-disk-0.raw")["path"]
        self.assertEqual(self.testbed.exec(2, "sh", "-c", f"tr -dc Z <{copy_path} | wc -c").stdout.strip(), str(24 << 20))

    def test_c_a_raw_disk_stays_thin_and_an_old_emulator_is_paused(self) -> None:
        def monitor(which: int, command: str) -> str:
            return self.testbed.exec(which, "virsh", "qemu-monitor-command", "--hmp", "atoll-517", command).stdout

        guest = 'qemu-io -d /machine/peripheral/ua-virtio0/virtio-backend "{} 64M 1M"'
        self.create_small_vm(517, virtio0="local:0.125,format=raw", kvm=0, start=1)
        self.assertNotIn("rror", monitor(1, guest.format("write -P 7")))
        is_old = monitor(1, "info version").startswith("7.")
        upid = self.rest().post("/nodes/n1/qemu/517/migrate", target="n2", online=1, **{"with-local-disks": 1})
        self.rest().wait(upid, 120)
        self.assertEqual("pausing the guest" in "".join(self.log(1, upid)), is_old)
        self.assertIn("running", monitor(2, "info status"))
        self.assertNotIn("rror", monitor(2, guest.format("discard")))  # the disk ignores it
        path = self.rest(2).get("/nodes/n2/storage/local/content/local:517/vm-517-disk-0.raw")["path"]
        self.assertLess(int(self.testbed.exec(2, "du", "-m", path).stdout.split()[0]), 32)
        self.testbed.exec(2, "qemu-io", "-rU", "-f", "raw", "-c", "read -P 7 64M 1M", path)

    def test_a_paused_guest(self):
        self.ensure(1, running=True)
        boot = self.boot_id(1)
        self.rest(1).wait(self.rest(1).post(f"/nodes/n1/qemu/{VM}/status/suspend"))
        for source, target in ((1, 2), (2, 1)):
            self.move(source, target, **{"online": 1, "with-local-disks": 1})
            self.assertTrue(wait_until(10, lambda t=target: self.status(t)["qmpstatus"] == "paused"))
            self.assertEqual((len(self.machines(target)), self.running_nodes()), (1, []))
        self.rest(1).wait(self.rest(1).post(f"/nodes/n1/qemu/{VM}/status/resume"))
        self.assert_settled(1, running=True)
        self.assertEqual(self.boot_id(1), boot)

    def crash_at(self, point, running, local=0):
        """Kills the worker at a crash point. Afterwards the guest must be on exactly one node, undisturbed."""
        source = next(i for i in (1, 2) if self.has(i))
        target = 3 - source
        boot = self.boot_id(source) if running else None
        self.arm(source if point.startswith("source") else target, point)
        if point in ("source-taken-back", "source-goes-on"):
            self.arm(target, "target-waiting")  # only a failed migration reaches these points
        upid = self.migrate(source, target, **{"online": int(running), "with-local-disks": local})
        self.assertTrue(self.ended(source, upid), self.log(source, upid))
        killed = source if point.startswith("source") else target
        self.assertFalse(os.path.exists(self.crash_file(killed)), (point, self.log(source, upid)))
        home = self.final_home()
        self.assert_settled(home, running)
        if running:
            self.assertEqual(self.boot_id(home), boot, (point, self.log(source, upid)))
        self.assertEqual([len(self.volumes(i, "local")) for i in (1, 2)], [2 * local * (i == home) for i in (1, 2)])
        return "stays" if home == source else "has moved"

    def local_vm(self, running):
        """Recreates the guest with its disk on the local storage."""
        self.ensure(1, running=False)
        rest = self.rest(1)
        rest.wait(rest.delete(f"/nodes/n1/qemu/{VM}"))
        self.make_vm("local", ide2="local:cloudinit", ciuser="somebody")
        if running:
            rest.wait(rest.post(f"/nodes/n1/qemu/{VM}/status/start"), 120)

    def test_6_a_stopped_guest_with_a_local_disk(self):
        self.local_vm(running=False)
        path = f"{self.testbed.node(1).state_dir}/srv/local/images/{VM}"
        name = next(name for name in os.listdir(path) if "disk" in name)
        with open(os.path.join(path, name), "rb") as file:
            before = file.read()
        took, log = self.move(1, 2)
        print(f"a stopped guest with a local disk: {took:.2f} s", file=sys.stderr)
        self.assert_settled(2, running=False)
        self.assertEqual((self.volumes(1, "local"), len(self.volumes(2, "local"))), ([], 2), log)
        with open(os.path.join(path.replace("/n1/", "/n2/"), name), "rb") as file:
            self.assertTrue(file.read() == before)

    def test_6_a_stopped_guest_takes_the_memory_of_its_snapshots_along(self) -> None:
        rest, here, there = self.rest(1), "/nodes/n1/qemu/150", "/nodes/n2/qemu/150"
        rest.wait(rest.post("/nodes/n1/qemu", vmid=150, memory=32, bios="ovmf", efidisk0="local:1",
                            virtio0="local:0.01,format=qcow2"))
        rest.wait(rest.post(f"{here}/snapshot", snapname="cold"))
        rest.wait(rest.post(f"{here}/status/start"), 120)
        rest.wait(rest.post(f"{here}/snapshot", snapname="warm", vmstate=1), 120)
        found = rest.get(f"{here}/migrate")
        self.assertEqual(found["allowed_nodes"], [])
        self.assertIn("snapshot 'cold'", str(found["not_allowed_nodes"]["n2"]["obstacles"]))
        rest.wait(rest.post(f"{here}/status/stop"))
        self.assertEqual(rest.get(f"{here}/migrate")["allowed_nodes"], ["n2"])
        rest.wait(rest.post(f"{here}/migrate", target="n2"), 120)
        self.assertEqual(rest.get("/nodes/n1/storage/local/content", vmid=150), [])
        rest.wait(rest.post(f"{there}/snapshot/cold/rollback"), 120)
        # Saved memory names the run folder, which differs between the nodes of a testbed.
        rest.wait(rest.post(f"{there}/migrate", target="n1"), 120)
        rest.wait(rest.post(f"{here}/snapshot/warm/rollback"), 120)
        self.assertEqual(rest.get(f"{here}/status/current")["status"], "running")
        rest.wait(rest.post(f"{here}/status/stop"))
        rest.wait(rest.delete(here))

    def test_6_a_template_moves_once_it_has_no_linked_clones(self) -> None:
        rest = self.rest(1)
        rest.wait(rest.post("/nodes/n1/qemu", vmid=160, memory=32, virtio0="local:0.01,format=qcow2", template=1))
        rest.wait(rest.post("/nodes/n1/qemu/160/clone", newid=161))
        with self.assertRaisesRegex(Exception, "guest 161 is a linked clone"):
            rest.wait(rest.post("/nodes/n1/qemu/160/migrate", target="n2"), 120)
        rest.wait(rest.delete("/nodes/n1/qemu/161"))
        rest.wait(rest.post("/nodes/n1/qemu/160/migrate", target="n2"), 120)
        self.assertEqual(rest.get("/nodes/n1/storage/local/content", vmid=160), [])
        rest.wait(rest.post("/nodes/n2/qemu/160/clone", newid=162))
        self.assertIn("local:160/base-160-disk-0.qcow2/162/", rest.get("/nodes/n2/qemu/162/config")["virtio0"])
        for vmid in (162, 160):
            rest.wait(rest.delete(f"/nodes/n2/qemu/{vmid}"))

    def disk_of(self, which: int, vmid: int, drive: str) -> str:
        volid = self.rest(which).get(f"/nodes/n{which}/qemu/{vmid}/config")[drive].split(",")[0]
        return self.rest(which).get(f"/nodes/n{which}/storage/{volid.split(':')[0]}/content/{volid}")["path"]

    def test_6_a_linked_clone_moves_with_its_snapshots(self) -> None:
        rest = self.rest(1)
        rest.wait(rest.post("/nodes/n1/qemu", vmid=170, memory=32, virtio0="local:0.0625,format=qcow2"))
        self.testbed.exec(1, "qemu-io", "-c", "write -P 7 0 32M", self.disk_of(1, 170, "virtio0"))
        rest.wait(rest.post("/nodes/n1/qemu/170/template"))
        for vmid in (171, 172):
            rest.wait(rest.post("/nodes/n1/qemu/170/clone", newid=vmid))
        for number, name in enumerate(("first", "second"), 1):
            self.testbed.exec(1, "qemu-io", "-c", f"write -P {number} 1M 1M", self.disk_of(1, 171, "virtio0"))
            rest.wait(rest.post("/nodes/n1/qemu/171/snapshot", snapname=name))
        self.testbed.exec(1, "qemu-io", "-c", "write -z 1M 1M", self.disk_of(1, 171, "virtio0"))
        rest.wait(rest.post("/nodes/n1/qemu/171/migrate", target="n2"), 120)
        rest.wait(rest.post("/nodes/n1/qemu/172/status/start"), 120)
        rest.wait(rest.post("/nodes/n1/qemu/172/migrate", target="n2", online=1, **{"with-local-disks": 1}), 120)
        rest.wait(rest.post("/nodes/n2/qemu/172/status/stop"))
        rest.wait(rest.delete("/nodes/n1/qemu/170"))
        self.testbed.exec(2, "qemu-io", "-c", "read -P 7 0 32M", self.disk_of(2, 172, "virtio0"))
        path = self.disk_of(2, 171, "virtio0")
        self.assertLess(int(self.testbed.exec(2, "du", "-m", path).stdout.split()[0]), 40, "the snapshots share no data")
        for name, number in ((None, 0), ("first", 1), ("second", 2)):
            if name:
                rest.wait(rest.post(f"/nodes/n2/qemu/171/snapshot/{name}/rollback"))
            self.testbed.exec(2, "qemu-io", "-c", f"read -P {number} 1M 1M", "-c", "read -P 7 2M 30M", path)
        for vmid in (171, 172):
            rest.wait(rest.delete(f"/nodes/n2/qemu/{vmid}"))

    def test_7_a_running_guest_takes_its_tpm_and_its_efi_disk_along(self) -> None:
        rest = self.rest(1)
        for vmid, storage in ((180, "local"), (181, "pool")):
            rest.wait(rest.post("/nodes/n1/qemu", vmid=vmid, memory=128, machine="q35", bios="ovmf", start=1,
                                efidisk0=f"{storage}:1,efitype=4m", tpmstate0=f"{storage}:1,version=v2.0"), 120)

            def content(which: int, drive: str, guest: int = vmid) -> str:
                return self.testbed.exec(which, "od", "-An", "-tx1", "-w64", self.disk_of(which, guest, drive)).stdout
            # The firmware has written a boot entry, and has started the TPM.
            self.assertTrue(wait_until(120, lambda: "42 00 6f 00 6f 00 74 00" in content(1, "efidisk0").replace("\n", "")))
            longest = max(content(1, "tpmstate0").splitlines(), key=lambda line: len(set(line.split())))
            seed = " ".join(longest.split()[24:40])  # a random part of the TPM's secrets
            for source in (1, 2):
                rest.wait(rest.post(f"/nodes/n{source}/qemu/{vmid}/migrate", target=f"n{3 - source}", online=1,
                                    **{"with-local-disks": 1}), 120)
                self.assertIn(seed, content(3 - source, "tpmstate0").replace("\n", ""))
                self.assertIn("42 00 6f 00 6f 00 74 00", content(3 - source, "efidisk0").replace("\n", ""))
                self.assertEqual(self.testbed.exec(source, "pgrep", "-x", "swtpm", "-r", "S", check=False).stdout, "")
            self.assertEqual(rest.get("/nodes/n2/storage/local/content", vmid=vmid), [])
            for command in ("stop", "start", "stop"):
                rest.wait(rest.post(f"/nodes/n1/qemu/{vmid}/status/{command}"), 120)
            self.assertIn(seed, content(1, "tpmstate0").replace("\n", ""))
            rest.wait(rest.delete(f"/nodes/n1/qemu/{vmid}"))

    def test_7_a_running_guest_with_a_local_disk(self):
        self.local_vm(running=True)
        boot = self.boot_id(1)
        upid = self.migrate(1, 2, online=1)
        self.assertRegex(self.ended(1, upid), "with-local-disks")
        self.assertIsNotNone(self.inside(1, "sh", "-c", "dd if=/dev/urandom of=/data bs=1M count=6 && sync && "
                                         "sha256sum /data >/data.sum && sync"))
        self.assertIsNotNone(self.inside(1, "sh", "-c", "(while :; do dd if=/dev/urandom of=/busy bs=64k count=16; sync; "
                                         "done) >/dev/null 2>&1 &"))
        took, log = self.move(1, 2, **{"online": 1, "with-local-disks": 1, "migration_network": "10.77.0.0/24"})
        self.assertIsNotNone(self.inside(2, "sh", "-c", "sync; echo 3 >/proc/sys/vm/drop_caches; sha256sum -c /data.sum"))
        downtime = [line for line in log if "was paused for" in line]
        print(f"a running guest with a local disk: {took:.2f} s, {downtime}", file=sys.stderr)
        self.assert_settled(2, running=True)
        self.assertEqual(self.boot_id(2), boot)
        self.assertEqual((self.volumes(1, "local"), len(self.volumes(2, "local"))), ([], 2), log)

    def test_7_volumes_that_change_their_names_stay_with_their_drives(self) -> None:
        rest, vmid = self.rest(1), VM + 10

        def volumes(which: int) -> dict[str, tuple[str, int]]:
            """Format and size by setting. Each volume must belong to exactly one setting."""
            rows = {row["volid"]: (row["format"], row["size"])
                    for row in rest.get(f"/nodes/n{which}/storage/local/content", vmid=vmid)}
            found = {key: rows.pop(value.split(",")[0])
                     for key, value in rest.get(f"/nodes/n{which}/qemu/{vmid}/config").items()
                     if str(value).startswith("local:")}
            self.assertEqual(rows, {})
            return found

        disks = {f"virtio{i}": f"local:0.00{i + 1},format={kind}"
                 for i, kind in enumerate(["raw", "qcow2", "raw", "raw", "qcow2"])}
        rest.wait(rest.post("/nodes/n1/qemu", vmid=vmid, memory=32, vga="qxl", ide2="local:cloudinit", **disks))
        rest.put(f"/nodes/n1/qemu/{vmid}/config", delete="virtio0,virtio1,virtio3")
        rest.wait(rest.post(f"/nodes/n1/qemu/{vmid}/status/start"), 120)
        before = volumes(1)
        self.assertEqual(len(before), 6)
        upid = rest.post(f"/nodes/n1/qemu/{vmid}/migrate", target="n2", online=1, **{"with-local-disks": 1})
        rest.wait(upid, 120)
        for drive in ("virtio2", "virtio4"):
            self.assertIn(f"{drive}: all writes have reached the target", str(self.log(1, upid)))
        self.assertEqual(volumes(2), before)
        self.assertIn("auth: spice", rest.post(f"/nodes/n2/qemu/{vmid}/monitor", command="info spice"))
        with spice.Viewer(rest.post(f"/nodes/n2/qemu/{vmid}/spiceproxy")) as viewer:
            self.assertEqual(viewer.display.error, 0)
        rest.wait(rest.post(f"/nodes/n2/qemu/{vmid}/status/stop"), 120)
        rest.wait(rest.post(f"/nodes/n2/qemu/{vmid}/migrate", target="n1"), 120)
        self.assertEqual(volumes(1), before)
        rest.wait(rest.delete(f"/nodes/n1/qemu/{vmid}"))

    def test_7_the_lock_of_a_running_migration_stays(self) -> None:
        self.ensure(1, running=False)
        upid, resume = self.hold("source-locked")
        try:
            with self.assertRaisesRegex(NodeError, "cannot unlock.*qmigrate"):
                self.testbed.exec(1, "atoll", "vm", "set", str(VM), "--delete", "lock", "--skiplock", "1")
        finally:
            resume()
        self.rest(1).wait(upid, 120)

    def test_8_workers_are_killed_while_a_local_disk_moves(self):
        self.local_vm(running=True)
        for point in chosen(all_points(), 1):
            print(f"{point}: the guest {self.crash_at(point, True, 1)}", file=sys.stderr)

    def test_3_workers_are_killed_at_every_step(self):
        self.ensure(1, running=True)
        for point in chosen(all_points(), 2):
            print(f"{point}: the guest {self.crash_at(point, running=True)}", file=sys.stderr)

    # --- faults during a paused migration ---

    def worker(self, which, kind):
        """Returns the worker's pid inside the node, and the UPID of its task."""
        upid = wait_until(10, lambda: next((u for u in self.busy(which) if f":{kind}:" in u), None))
        path = os.path.join(self.testbed.node(which).state_dir, "tasks", "compute-agent", upid, "status")
        with open(path, encoding="utf-8") as text:
            return re.search(r"^pid[ :=]+(\d+)", text.read(), re.M).group(1), upid

    def hold(self, point):
        """Starts a migration from n1 to n2 that pauses at the point. Returns its UPID and a function that resumes it."""
        which = 1 if point.startswith("source") else 2
        self.arm(which, point + " hold")
        upid = self.migrate(1, 2, **{"online": 1, "with-local-disks": 1})
        self.assertTrue(wait_until(60, lambda: not os.path.exists(self.crash_file(which))), self.log(1, upid))
        pid, _ = self.worker(which, "qmigrate" if which == 1 else "qmreceive")
        return upid, lambda check=True: self.resume(which, pid, check)

    def resume(self, which, pid, check):
        """Resumes the paused worker. Without `check`, its node may have lost power."""
        try:
            self.testbed.exec(which, "kill", "-CONT", pid, check=check)
        except (OSError, NodeError):
            self.assertFalse(check)

    def running_nodes(self):
        """Returns the nodes on which libvirt reports the guest as running, not paused."""
        found = []
        for which in (1, 2):
            done = self.testbed.exec(which, "virsh", "-q", "-c", "qemu:///system", "domstate", f"atoll-{VM}", check=False)
            if done.stdout.strip() == "running":
                found.append(which)
        return found

    def test_9_faults_during_a_migration(self):
        self.ensure(1, running=True)
        cases = [(point, fault) for point in ("source-prepared", "source-sent", "target-whole", "target-owned")
                 for fault in (self.agents_die, self.libvirt_dies, self.link_is_cut, self.link_is_cut_and_workers_die)]
        cases += [("source-sent", self.source_loses_power), ("target-owned", self.source_loses_power),
                  ("source-sent", self.target_loses_power), ("target-whole", self.target_loses_power)]
        selected = os.environ.get("ATL_FAULTS", "")
        cases = [case for case in cases if re.search(selected, f"{case[0]} {case[1].__name__}")]
        for point, fault in cases if FULL else random.sample(cases, 1):
            self.ensure(1, running=True)
            boot = self.boot_id(1)
            upid, resume = self.hold(point)
            self.assertLessEqual(len(self.running_nodes()), 1)
            fault(resume)
            self.assertTrue(self.ended(1, upid, 120), self.log(1, upid))
            home = self.final_home()
            lost = fault == self.source_loses_power and home == 1
            self.assert_settled(home, running=not lost)
            if not lost:
                self.assertEqual(self.boot_id(home), boot, (point, fault.__name__, self.log(1, upid)))
            print(f"{point}, {fault.__name__}: the guest is on n{home}", file=sys.stderr)

    def source_loses_power(self, resume):
        self.testbed.power_off(1)
        resume(check=False)
        self.power_on(1)

    def target_loses_power(self, resume):
        self.testbed.power_off(2)
        resume(check=False)
        self.power_on(2)

    def power_on(self, which):
        self.testbed.power_on(which)
        self.assertTrue(wait_until(60, lambda: self.testbed.sees_all(1) and self.testbed.sees_all(2), 0.3))

    def agents_die(self, resume):
        for which in (1, 2):
            self.testbed.kill(which, "compute-agent")
        resume()

    def libvirt_dies(self, resume):
        for which in (1, 2):
            self.testbed.kill(which, "libvirtd")
        resume()

    def link_is_cut(self, resume):
        self.testbed.cut(1, 2)
        try:
            resume()
            for _ in range(30):  # neither side has a quorum; the guest may run on at most one
                self.assertLessEqual(len(self.running_nodes()), 1)
                time.sleep(0.1)
        finally:
            self.testbed.heal()

    def link_is_cut_and_workers_die(self, resume):
        workers = [(1, self.worker(1, "qmigrate")[0]), (2, self.worker(2, "qmreceive")[0])]
        self.testbed.cut(1, 2)
        try:
            resume()
            time.sleep(1)
            for which, pid in workers:
                self.testbed.exec(which, "kill", "-KILL", pid, check=False)
            for _ in range(20):
                self.assertLessEqual(len(self.running_nodes()), 1)
                time.sleep(0.1)
        finally:
            self.testbed.heal()

    def test_4_a_stop_at_any_time_does_no_harm(self):
        self.ensure(1, running=True)
        boot = self.boot_id(1)
        upid = self.migrate(1, 2, online=1, bwlimit=2048)
        self.assertTrue(wait_until(30, lambda: any("memory:" in line for line in self.log(1, upid))), self.log(1, upid))
        self.rest(1).delete(f"/nodes/n1/tasks/{upid}")
        self.assertNotEqual(self.ended(1, upid), "OK")
        self.assert_settled(1, running=True)
        self.assertEqual(self.boot_id(1), boot)

    def test_b_the_limit_of_the_cluster_holds(self):
        """The cluster's bandwidth limit applies unless the request sets one."""
        mib_s = 4
        self.ensure(1, running=True)
        self.boot_id(1)  # the memory of a guest that has not booted is nearly all zeros
        rest = self.rest(1)
        rest.put("/cluster/options", bwlimit=f"migration={mib_s * 1024}")
        self.addCleanup(rest.put, "/cluster/options", delete="bwlimit")
        slow, log = self.move(1, 2, **{"online": 1, "with-local-disks": 1})
        sent = max(int(mib) for mib in re.findall(r"memory: (\d+) MiB sent", "\n".join(log)))
        print(f"{sent} MiB of memory at {mib_s} MiB/s at the most: {slow:.1f} s", file=sys.stderr)
        self.assertGreater(sent, mib_s)
        self.assertGreater(slow, 0.8 * sent / mib_s)
        fast, log = self.move(2, 1, **{"online": 1, "with-local-disks": 1, "bwlimit": 0})
        self.assertLess(fast, 0.5 * slow, log)
        self.assert_settled(1, running=True)

    def test_z_the_limit_of_the_target_storage_holds(self) -> None:
        """At 64 KiB/s the disk takes minutes, so the copy is still running when the test stops it."""
        rest = self.rest(1)
        rest.post("/storage", storage="slow", type="dir", path="/srv/slow", content="images", bwlimit="migration=64")
        self.local_vm(running=False)
        for running in (False, True):
            self.ensure(1, running)
            upid = self.migrate(1, 2, **{"online": running, "with-local-disks": 1, "targetstorage": "slow"})
            time.sleep(15)
            self.assertIn(upid, self.busy(1), self.log(1, upid))
            self.assertNotIn("memory:", "".join(self.log(1, upid)))
            rest.delete(f"/nodes/n1/tasks/{upid}")
            self.assert_settled(1, running)

    def test_5_nothing_is_touched_when_a_check_fails(self):
        self.ensure(1, running=True)
        rest = self.rest(1)
        before = self.config(1)["digest"]
        with self.assertRaisesRegex(ApiError, "target is local node"):
            self.migrate(1, 1)
        with self.assertRaisesRegex(ApiError, "no such cluster node 'n9'"):
            self.migrate(1, 9)
        with self.assertRaisesRegex(ApiError, "can't migrate running VM without --online"):
            self.migrate(1, 2)
        self.testbed.exec(1, "ip", "link", "add", "vmbr9", "type", "bridge")
        self.addCleanup(self.testbed.exec, 1, "ip", "link", "del", "vmbr9")
        rest.put(f"/nodes/n1/qemu/{VM}/config", net1="virtio,bridge=vmbr9", net2="virtio,bridge=vmbr9")
        upid = self.migrate(1, 2, online=1)
        self.assertRegex(self.ended(1, upid), "net1: bridge 'vmbr9' does not exist on the target")
        self.assertTrue(any(line.startswith("net2: ") for line in self.log(1, upid)), self.log(1, upid))
        rest.put(f"/nodes/n1/qemu/{VM}/config", delete="net1,net2")
        self.assert_settled(1, running=True)
        self.assertEqual(self.config(1)["digest"], before)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
