#!/usr/bin/python3
"""Snapshots, hibernation, clones, templates and disk moves of VMs, with a real libvirtd and TCG."""
import glob
import json
import os
import shutil
import subprocess
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import support_path  # noqa: F401
from support.cli import CliError
from support.deploy import guests
from support.namespaces import isolate
from support.skips import FULL
from support.vm_node import NODE, VmNode
from support.wait import wait_for

LIVE = 7300
MEMORY = "/proc/sys/kernel/domainname"  # a value that only the guest's memory holds


class Volumes(unittest.TestCase):
    node: VmNode

    @classmethod
    def setUpClass(cls) -> None:
        cls.node = VmNode()
        cls.addClassCleanup(cls.node.down)
        cls.node.up()
        for name in ("local", "other"):
            cls.node.api("create", "/storage", storage=name, type="dir", path=os.path.join(cls.node.state, name),
                         content="images,import")

    def post(self, vmid: int, path: str, **params: Any) -> str:
        return self.node.do("create", self.node.guest(vmid, path), **params)

    def fails(self, text: str, verb: str, vmid: int, path: str, **params: Any) -> None:
        try:
            result = self.node.wait_task(self.node.api(verb, self.node.guest(vmid, path), **params))["exitstatus"]
        except CliError as error:
            result = str(error)
        self.assertIn(text, result)

    def create(self, vmid: int, **params: Any) -> None:
        self.node.do("create", f"/nodes/{NODE}/qemu", vmid=vmid, memory=128, **params)

    def config(self, vmid: int, **params: Any) -> dict[str, Any]:
        return self.node.api("get", self.node.guest(vmid, "/config"), **params)

    def snapshots(self, vmid: int) -> dict[str, str | None]:
        return {row["name"]: row.get("parent") for row in self.node.api("get", self.node.guest(vmid, "/snapshot"))}

    def files(self, vmid: int) -> list[str]:
        paths = glob.glob(f"{self.node.state}/*/images/{vmid}/*", include_hidden=True)
        return sorted(f"{path.split('/')[-4]}:{os.path.basename(path)}" for path in paths)

    def path(self, vmid: int, disk: str) -> str:
        storage, name = self.config(vmid)[disk].split(",")[0].split(":")
        return os.path.join(self.node.state, storage, "images", *name.split("/")[-2:])

    def io(self, vmid: int, command: str, disk: str = "scsi0") -> None:
        path = self.path(vmid, disk)
        subprocess.run(["qemu-io", "-f", path.rsplit(".")[-1], *(["-r"] if "read" in command else []), "-c", command, path],
                       check=True, capture_output=True)

    def inner_snapshots(self, vmid: int, disk: str) -> list[str]:
        listing = subprocess.check_output(["qemu-img", "snapshot", "-U", "-l", self.path(vmid, disk)], text=True)
        return [line.split()[1] for line in listing.splitlines()[2:]]

    def shell(self, command: str, vmid: int = LIVE) -> str:
        def start() -> Any:
            try:
                return self.node.api("create", self.node.guest(vmid, "/agent/exec"), command=["/bin/sh", "-c", command])
            except CliError:
                return None

        def ended() -> Any:
            status = self.node.api("get", self.node.guest(vmid, "/agent/exec-status"), pid=pid)
            return status if status["exited"] else None
        pid = wait_for("the guest agent", 180, start, 0.3)["pid"]
        status = wait_for(command, 60, ended, 0.1)
        self.assertEqual(status["exitcode"], 0, status)
        return status.get("out-data", "").strip()

    def kill_at(self, point: str, verb: str, vmid: int, path: str, **params: Any) -> None:
        with open(os.path.join(self.node.state, "compute-agent", "crash-at"), "w", encoding="utf-8") as out:
            out.write(point + "\n")
        self.fails("interrupted", verb, vmid, path, **params)

        def settled() -> bool:
            locks = [row.get("lock") for row in self.node.api("get", f"/nodes/{NODE}/qemu")]
            return set(locks) <= {None, "suspended"} and not self.node.api("get", f"/nodes/{NODE}/tasks", source="active")
        wait_for(f"the recovery after {point}", 90, settled, 0.2)

    def each_point(self, operation: str, steps: str, in_ci: str, case: Callable[[str], None]) -> None:
        for step in (steps if FULL else in_ci).split():
            case(step if step.startswith("vm-") else f"vm-{operation}-{step}")

    def test_snapshots_of_a_stopped_guest_form_a_tree(self) -> None:
        self.create(7301, scsi0="local:0.01,format=qcow2", name="before")
        self.io(7301, "write -P 1 0 64k")
        self.post(7301, "/snapshot", snapname="one", description="first\nof two")
        self.io(7301, "write -P 2 0 64k")
        self.node.api("set", self.node.guest(7301, "/config"), name="after", scsi1="local:0.01,format=qcow2")
        self.post(7301, "/snapshot", snapname="two")
        self.fails("already used", "create", 7301, "/snapshot", snapname="two")
        self.fails("contains snapshots", "create", 7301, "/template")
        self.fails("snapshot 'one' needs", "create", 7301, "/move_disk", disk="scsi0", storage="other", delete=1)
        self.assertEqual(self.config(7301, snapshot="one")["description"], "first\nof two")
        self.node.api("set", self.node.guest(7301, "/snapshot/one/config"), description="new")
        self.assertEqual(self.node.api("get", self.node.guest(7301, "/snapshot/one/config"))["description"], "new")
        generation = self.config(7301)["vmgenid"]
        self.post(7301, "/snapshot/one/rollback")
        self.io(7301, "read -P 1 0 64k")
        config = self.config(7301)
        self.assertEqual((config["name"], config["unused0"]), ("before", "local:7301/vm-7301-disk-1.qcow2"))
        self.assertNotEqual(config["vmgenid"], generation)
        self.assertEqual(self.snapshots(7301), {"one": None, "two": "one", "current": "one"})
        self.post(7301, "/clone", newid=7302, snapname="two", storage="other", format="raw")
        self.io(7302, "read -P 2 0 64k")
        self.fails("scsi0 (other:7302/vm-7302-disk-0.raw) cannot have snapshots", "create", 7302, "/snapshot", snapname="no")
        features = [self.node.api("get", self.node.guest(vmid, "/feature"), feature="snapshot") for vmid in (7301, 7302)]
        self.assertEqual(features, [{"hasFeature": 1, "nodes": [NODE]}, {"hasFeature": 0, "nodes": [NODE]}])
        self.node.api("set", self.node.guest(7301, "/unlink"), idlist="unused0")
        self.assertEqual(len(self.files(7301)), 2)  # snapshot two needs the disk
        self.node.do("delete", self.node.guest(7301, "/snapshot/one"))
        self.assertEqual(self.snapshots(7301), {"two": None, "current": None})
        self.assertEqual(self.inner_snapshots(7301, "scsi0"), ["two"])
        self.node.do("delete", self.node.guest(7301))
        self.assertEqual(self.files(7301), [])

    def test_the_clone_of_a_snapshot_has_the_size_of_that_snapshot(self) -> None:
        self.create(7380, scsi0="local:1,format=qcow2")
        self.io(7380, "write -P 1 0 64k")
        self.post(7380, "/snapshot", snapname="small")
        self.node.do("set", self.node.guest(7380, "/resize"), disk="scsi0", size="2G")
        self.io(7380, "write -P 2 1500M 64k")
        self.post(7380, "/snapshot", snapname="large")
        self.io(7380, "write -P 3 0 64k")
        self.post(7380, "/clone", newid=7381, snapname="small", format="raw")
        self.post(7380, "/snapshot/small/rollback")
        self.post(7380, "/clone", newid=7382, snapname="large", format="raw")
        self.assertEqual([os.path.getsize(self.path(vmid, "scsi0")) for vmid in (7381, 7382)], [1 << 30, 2 << 30])
        self.io(7381, "read -P 1 0 64k")
        self.io(7382, "read -P 2 1500M 64k")

    def test_a_template_has_many_linked_clones_at_once(self) -> None:
        self.create(7310, scsi0="local:0.01", ide2="local:cloudinit", net0="virtio")
        self.io(7310, "write -P 7 0 64k")
        self.fails("only a template", "create", 7310, "/clone", newid=7311, full=0)
        self.post(7310, "/template")
        ids = range(7400, 7450 if FULL else 7410)
        with ThreadPoolExecutor(len(ids)) as pool:
            list(pool.map(lambda newid: self.post(7310, "/clone", newid=newid), ids))
        configs = [self.config(vmid) for vmid in (7310, *ids)]
        for key in ("net0", "vmgenid", "smbios1", "ide2"):
            self.assertEqual(len({config[key] for config in configs}), len(configs), key)
        self.assertIn("local:7310/base-7310-disk-0.raw/7400/vm-7400-disk-0.qcow2", configs[1]["scsi0"])
        self.assertNotIn("template", configs[1])
        self.node.do("set", self.node.guest(7400, "/resize"), disk="scsi0", size="+1M")
        self.io(7400, "read -P 7 0 64k")
        self.fails("still in use by guest", "delete", 7310, "")
        self.fails("already exists", "create", 7310, "/clone", newid=7400)
        self.fails("does not exist", "create", 7310, "/clone", newid=7311, full=1, storage="absent")
        self.fails("does not exist", "get", 7311, "/config")
        self.post(7400, "/move_disk", disk="scsi0", storage="other", format="raw", delete=1)
        self.io(7400, "read -P 7 0 64k")
        self.post(7400, "/move_disk", disk="scsi0", target__vmid=7401, target__disk="virtio3")
        self.io(7401, "read -P 7 0 64k", "virtio3")
        self.assertEqual(self.files(7400), ["local:vm-7400-cloudinit.qcow2"])

    def test_the_schedule_takes_a_snapshot_and_deletes_the_oldest(self) -> None:
        self.create(7320, scsi0="local:0.01,format=qcow2")
        for name in ("auto-monthly-200001", "mine"):
            self.post(7320, "/snapshot", snapname=name)
        self.node.api("set", self.node.guest(7320, "/config"), snapshot__schedule="monthly=1")
        wait_for("the retention", 90, lambda: "auto-monthly-200001" not in self.snapshots(7320), 0.5)
        self.assertRegex(" ".join(sorted(self.snapshots(7320))), r"^auto-monthly-20\d{4} current mine$")

    def test_killed_operations_of_a_stopped_guest_are_settled(self) -> None:
        self.create(7330, scsi0="local:0.01,format=qcow2", scsi1="local:0.01,format=qcow2")
        self.io(7330, "write -P 1 0 64k", "scsi1")

        def delete(point: str) -> None:
            self.post(7330, "/snapshot", snapname="gone")
            self.kill_at(point, "delete", 7330, "/snapshot/gone")
            self.assertEqual((list(self.snapshots(7330)), self.inner_snapshots(7330, "scsi1")), (["current"], []))

        def clone(point: str) -> None:
            self.kill_at(point, "create", 7330, "/clone", newid=7331)
            self.fails("does not exist", "get", 7331, "/config")
            self.assertEqual(self.files(7331), [])

        def rollback(point: str) -> None:
            self.io(7330, "write -P 2 0 64k", "scsi1")
            self.kill_at(point, "create", 7330, "/snapshot/kept/rollback")
            self.io(7330, "read -P 1 0 64k", "scsi1")

        def template(point: str) -> None:
            self.post(7330, "/clone", newid=7332)
            self.kill_at(point, "create", 7332, "/template")
            self.assertIn("base-7332-disk-1", self.config(7332)["scsi1"])
            self.node.do("delete", self.node.guest(7332))
            self.assertEqual(self.files(7332), [])

        def handover(point: str) -> None:
            target = next(targets)  # a killed worker keeps the target's tree lock for a minute
            self.create(target)
            self.node.api("set", self.node.guest(7330, "/config"), scsi5="other:0.01")
            self.kill_at(point, "create", 7330, "/move_disk", disk="scsi5", target__vmid=target)
            owners = [vmid for vmid in (7330, target) if "scsi5" in self.config(vmid)]
            self.assertEqual([vmid for vmid in (7330, target) if any("other:" in name for name in self.files(vmid))], owners)
            self.assertEqual(len(owners), 1)
            self.io(owners[0], "read 0 64k", "scsi5")
            if owners == [7330]:
                self.node.api("set", self.node.guest(7330, "/unlink"), idlist="scsi5", force=1)
        targets = iter(range(7340, 7350))
        self.each_point("delsnapshot", "locked worked settled freed", "settled", delete)
        self.each_point("clone", "locked disk copied", "disk", clone)
        self.each_point("template", "locked worked renamed settled freed", "renamed", template)
        self.each_point("handover", "locked renamed worked settled freed", "renamed", handover)
        self.post(7330, "/snapshot", snapname="kept")
        self.each_point("rollback", "locked worked disk settled freed", "disk", rollback)

    def kill_resize(self, vmid: int, disk: str, point: str) -> None:
        def size() -> int:
            return json.loads(subprocess.check_output(
                ["qemu-img", "info", "-U", "--output=json", self.path(vmid, disk)]))["virtual-size"]
        wanted = size() + (1 << 20)
        self.kill_at(point, "set", vmid, "/resize", disk=disk, size="+1M")
        self.assertEqual(size(), wanted, point)
        self.assertIn(f"size={wanted >> 20}M", self.config(vmid)[disk], point)

    def test_a_killed_resize_or_change_is_settled(self) -> None:
        self.create(7350, scsi0="local:0.015625,format=qcow2")
        self.each_point("resize", "noted grown", "noted grown", lambda point: self.kill_resize(7350, "scsi0", point))
        source = self.config(7350)["scsi0"].split(",")[0]
        for point, disk in (("vm-volume-created", "other:0.01"), ("vm-config-plugged", "other:0.01"),
                            ("vm-volume-importing", f"other:0,import-from={source}")):
            self.kill_at(point, "create", 7350, "/config", scsi1=disk)
            self.assertEqual(("scsi1" in self.config(7350), self.files(7350)), (False, ["local:vm-7350-disk-0.qcow2"]), point)
        self.kill_at("vm-config-written", "create", 7350, "/config", delete="scsi0", force=1)
        wait_for("the disk to be in the bin", 30, lambda: not self.files(7350), 0.2)
        self.assertNotIn("scsi0", self.config(7350))

    def test_a_killed_resize_or_hotplug_of_a_running_guest_is_settled(self) -> None:
        self.create(7351, scsi0="local:0.015625,format=qcow2", freeze=1)
        self.post(7351, "/status/start")
        self.addCleanup(self.post, 7351, "/status/stop")
        self.each_point("resize", "noted grown", "noted grown", lambda point: self.kill_resize(7351, "scsi0", point))
        self.kill_at("vm-config-plugged", "create", 7351, "/config", virtio1="other:0.01")
        self.assertRegex(self.config(7351)["unused0"], "^other:7351/")
        self.assertEqual(len(self.files(7351)), 2)

    def test_a_running_guest(self) -> None:
        os.makedirs(os.path.join(self.node.state, "local", "import"), exist_ok=True)
        shutil.copy(guests.DISK, os.path.join(self.node.state, "local", "import", "guest.qcow2"))
        self.create(LIVE, agent=1, scsihw="virtio-scsi-single", virtio1="local:0.01,format=qcow2",
                    scsi0="local:0,import-from=local:import/guest.qcow2,format=qcow2,iothread=1")
        self.post(LIVE, "/status/start")
        self.shell(f"echo one >/marker; echo one >{MEMORY}")
        for step in (self.move_while_running, self.clone_while_running, self.snapshot_while_running, self.hibernate):
            step()
            self.assertEqual(self.shell(f"touch /writable; sync; cat /marker {MEMORY}"), "one\none", step.__name__)
        self.post(LIVE, "/status/stop")
        self.post(LIVE, "/snapshot/disks/rollback", start=1)
        self.assertEqual(self.shell(f"cat /marker {MEMORY}"), "one\n(none)")
        self.post(LIVE, "/status/stop")
        self.node.do("delete", self.node.guest(LIVE))
        self.assertEqual(self.files(LIVE), [])

    def move_while_running(self) -> None:
        def move(point: str) -> None:
            storage = "local" if self.config(LIVE)["scsi0"].startswith("other") else "other"
            self.kill_at(point, "create", LIVE, "/move_disk", disk="scsi0", storage=storage, delete=1)
            moved = point not in ("vm-move-locked", "vm-move-mirroring")
            self.assertEqual(self.config(LIVE)["scsi0"].startswith(storage), moved)
            self.assertEqual(len(self.files(LIVE)), 2)
        self.post(LIVE, "/move_disk", disk="scsi0", storage="other", delete=1)
        self.assertEqual(self.files(LIVE), [f"local:vm-{LIVE}-disk-1.qcow2", f"other:vm-{LIVE}-disk-0.qcow2"])
        self.each_point("move", "locked mirroring copied worked settled freed", "mirroring copied", move)

    def clone_while_running(self) -> None:
        def clone(point: str) -> None:
            self.kill_at(point, "create", LIVE, "/clone", newid=7309)
            self.assertEqual(self.files(7309), [])
        self.each_point("clone", "locked disk held copied", "held", clone)
        self.shell("echo unsynced-$((6*7)) >/unsynced")
        self.post(LIVE, "/clone", newid=7309, format="raw")
        with open(self.path(7309, "scsi0"), "rb") as disk:
            self.assertTrue(b"unsynced-42" in disk.read())

    def snapshot_while_running(self) -> None:
        def snapshot(point: str) -> None:
            self.kill_at(point, "create", LIVE, "/snapshot", snapname="killed", vmstate=1)
            if point.split("-")[-1] in ("worked", "settled", "freed"):
                self.node.do("delete", self.node.guest(LIVE, "/snapshot/killed"))
            self.assertEqual((self.inner_snapshots(LIVE, "scsi0"), len(self.files(LIVE))), ([], 2))
        self.each_point("snapshot", "locked vm-memory-sending held disk worked settled freed", "disk", snapshot)
        self.assertIn("froze the", self.node.task_log(self.post(LIVE, "/snapshot", snapname="disks")))
        self.post(LIVE, "/snapshot", snapname="memory", vmstate=1)
        self.shell(f"echo two >/marker; echo two >{MEMORY}; sync")
        self.post(LIVE, "/snapshot/memory/rollback")
        self.node.do("delete", self.node.guest(LIVE, "/snapshot/memory"))
        self.assertEqual((self.inner_snapshots(LIVE, "scsi0"), len(self.files(LIVE))), (["disks"], 2))
        self.shell("echo 3 >/proc/sys/vm/drop_caches")

    def hibernate(self) -> None:
        def interrupt(point: str) -> None:
            self.kill_at(point, "create", LIVE, "/status/suspend", todisk=1)
            if "lock" in self.config(LIVE):
                self.post(LIVE, "/status/resume")
            self.assertEqual(len(self.files(LIVE)), 2)
        self.each_point("hibernate", "locked saved worked settled freed", "saved", interrupt)
        self.post(LIVE, "/status/suspend", todisk=1, statestorage="other")
        self.assertEqual((self.node.status(LIVE)["status"], self.config(LIVE)["lock"]), ("stopped", "suspended"))
        with open(self.path(LIVE, "vmstate"), "r+b") as memory:
            memory.seek(93)
            memory.write(b"D")
            memory.flush()
            self.fails("was changed", "create", LIVE, "/status/start")
            memory.seek(93)
            memory.write(b"d")
        self.post(LIVE, "/status/start")
        self.assertEqual(({"lock", "vmstate"} & set(self.config(LIVE)), len(self.files(LIVE))), (set(), 2))


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore")
