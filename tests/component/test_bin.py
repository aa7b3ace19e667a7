#!/usr/bin/python3
"""A deleted guest comes back from the bin as it was, also after a kill. The bin gives way, and shows nothing to strangers."""
import contextlib
import os
import re
import tempfile
import threading
import time
import unittest
from pathlib import Path
from typing import Any, ClassVar

import support_path  # noqa: F401
from support.btrfs import mount_btrfs
from support.cases import NodeCase, Row, finish_task
from support.ceph import Ceph
from support.cli import atoll_command
from support.crash_points import find_points
from support.guest_identity import identity_in
from support.paths import BUILD
from support.plugins import detach_devices, install_plugins
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for, wait_for_api

MIB = 1 << 20
TINY = 4 / 1024  # GiB
FOR_GOOD = {"for-good": 1}
SWAP_POINTS = ("bin-swap-recorded", "bin-swapped")  # test_undo.py kills the task at these


class BinCase(NodeCase):
    OPTIONS = {"etc_pve": True}
    folder: ClassVar[str]
    clean_up: ClassVar[contextlib.ExitStack]

    @classmethod
    def setUpClass(cls) -> None:
        cls.clean_up = contextlib.ExitStack()
        cls.addClassCleanup(cls.clean_up.close)
        cls.folder = cls.clean_up.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
        os.chmod(cls.folder, 0o755)
        cls.prepare()
        super().setUpClass()
        cls.env.set_up_storage()
        cls.rest.put("/cluster/options", delete="bin")

    @classmethod
    def prepare(cls) -> None:
        """Runs before the node starts."""

    @classmethod
    def add_storage(cls, name: str, size_mib: int = 1024, **settings: Any) -> None:
        """Each storage has a file system of its own, so that the space of this machine does not count."""
        cls.shell(f"mkdir -p /srv/{name}; mount -t tmpfs -o size={size_mib}m,mode=755 none /srv/{name}")
        cls.rest.post("/storage", storage=name, **{"type": "dir", "path": f"/srv/{name}", "content": "images,rootdir",
                                                   **settings})

    def tearDown(self) -> None:
        for row in sorted(self.rest.get("/cluster/resources", type="vm"), key=lambda row: row.get("template", 0)):
            with contextlib.suppress(ApiError):  # the list lags
                if self.status(row["type"], row["vmid"])["status"] == "running":
                    self.task(f"{row['type']}/{row['vmid']}/status/stop")
                self.delete(row["type"], row["vmid"], purge=1, **FOR_GOOD)
        self.assertNotIn("WARN", finish_task(self.rest, self.rest.delete("/cluster/bin", all=1)))
        self.assertEqual(self.shell("find /srv -name '*bin-1-*'"), "")

    def delete(self, kind: str, vmid: int, rest: Rest | None = None, **params: Any) -> str:
        return finish_task(self.rest, (rest or self.rest).delete(self.env.path(kind, vmid), **params))

    def restore(self, entry: object, rest: Rest | None = None, **params: Any) -> str:
        return finish_task(self.rest, (rest or self.rest).post(f"/cluster/bin/{entry}/restore", **params))

    def ids(self, rest: Rest | None = None) -> list[int]:
        return [row["vmid"] for row in (rest or self.rest).get("/cluster/bin")]

    def identity(self, folder: str, vmid: int) -> str:
        identity = identity_in(self.shell(f"cat /etc/pve/{folder}/{vmid}.conf"), vmid)
        assert identity is not None
        return identity

    def inside(self, vmid: int, script: str) -> list[str]:
        return self.shell(f"ATOLL_RUN_DIR={self.env.node.run_dir} {BUILD}/bin/atoll ct exec {vmid} -- sh -c '{script}'").split()

    def write(self, vmid: int, value: int, disk: str = "scsi0", mib: int = 1) -> None:
        self.task(f"qemu/{vmid}/status/start")
        for command in (f"write -P {value} 0 {mib}M", "flush"):
            self.rest.post(self.env.path("qemu", vmid, "monitor"), command=f'qemu-io -d ua-{disk} "{command}"')
        self.task(f"qemu/{vmid}/status/stop")

    def read(self, vmid: int, **source: str) -> set[int]:
        """Returns the bytes in the first MiB of scsi0."""
        self.task(f"qemu/{vmid}/clone", newid=999, full=1, storage="local", format="raw", **source)
        volid = self.config("qemu", 999)["scsi0"].split(",")[0]
        data = Path(self.env.node.state_dir, "local/images", volid.split(":")[1]).read_bytes()[:MIB]
        self.delete("qemu", 999, **FOR_GOOD)
        return set(data)

    def make_vm(self, vmid: int, disk: str, **more: Any) -> None:
        self.task("qemu", vmid=vmid, memory=32, vga="none", scsihw="virtio-scsi-pci", scsi0=disk, **more)

    def arm(self, service: str, point: str) -> Path:
        file = Path(self.env.node.state_dir, service, "crash-at")
        file.write_text(point + "\n")
        file.chmod(0o666)
        return file

    def wait_settled(self) -> None:
        wait_for_api("the guests to be unlocked", 60, lambda: (
            not self.rest.get(self.env.path("tasks"), source="active")
            and not any("lock" in row for kind in ("qemu", "lxc") for row in self.rest.get(self.env.path(kind)))))


class Guests(BinCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.add_storage("one")

    def belongings(self) -> list[Any]:
        def plain(rows: list[Row]) -> list[Row]:
            return [{key: value for key, value in row.items() if key not in ("digest", "next-run", "order")} for row in rows]
        return [self.config("qemu", 100), self.rest.get(self.env.path("qemu/100/snapshot/old/config")),
                self.rest.get("/pools/lab")["members"][0]["vmid"], self.rest.get("/access/acl"),
                *(plain(self.rest.get(path)) for path in (self.env.path("qemu/100/firewall/rules"), "/cluster/ha/resources",
                                                          "/cluster/ha/rules", "/cluster/backup")),
                [volid for volid in self.volumes("one") if "cloudinit" not in volid]]

    def test_a_vm_comes_back_with_all_that_it_had(self) -> None:
        self.rest.post("/pools", poolid="lab")
        self.make_vm(100, f"one:{TINY},format=qcow2", pool="lab", name="web", net0="virtio,bridge=vmbr0", ide2="one:cloudinit",
                     description="one:100/vm-100-disk-7.raw is not a disk")
        self.write(100, 7)
        self.task("qemu/100/snapshot", snapname="old")
        self.write(100, 8)
        self.rest.post(self.env.path("qemu/100/firewall/rules"), type="in", action="ACCEPT", dport=22, proto="tcp")
        self.client("viewer@pve", ("/vms/100", "PVEVMUser"))
        self.rest.post("/cluster/ha/resources", sid="vm:100", state="stopped", max_restart=3, **{"local-disks": 1})
        self.rest.post("/cluster/ha/rules", rule="here", type="node-affinity", resources="vm:100", nodes=self.env.name)
        self.rest.post("/cluster/backup", id="own", vmid="100", schedule="2200-01-01", storage="local")
        self.rest.post("/cluster/backup", id="rest", all=1, exclude="100", schedule="2200-01-01", storage="local")
        before = self.belongings()

        self.delete("qemu", 100, purge=1)
        self.assertEqual((self.rest.get(self.env.path("qemu")), self.volumes("one"), self.rest.get("/cluster/nextid")),
                         ([], [], "100"))
        self.assertNotIn("/vms/100", str(self.rest.get("/access/acl")))
        self.assertEqual([job["id"] for job in self.rest.get("/cluster/backup")], ["rest"])
        entry, = self.rest.get("/cluster/bin")
        self.assertEqual((entry["name"], entry["pool"], entry["expires"] - entry["time"]), ("web", "lab", 3 * 86400))
        self.assertEqual(entry["volume"], ["one:100/vm-100-disk-0.qcow2"], "it keeps no cloud-init drive")
        self.assertIn(entry["entry"], self.atoll("bin", "list"))

        self.assertNotIn("WARN", self.atoll("bin", "restore", "100"))
        self.assertCountEqual(self.belongings().pop(-2), before[-2])
        self.assertEqual(self.belongings()[:-2] + [self.volumes("one")], before[:-2] + before[-1:])
        self.assertEqual(self.ids(), [])
        self.rest.delete("/cluster/ha/resources/vm:100")
        self.assertEqual((self.read(100), self.read(100, snapname="old")), ({8}, {7}))
        self.rest.delete("/cluster/backup/rest")

    def test_a_container_gets_a_new_id_and_address_if_its_own_are_taken(self) -> None:
        self.env.make_ct(100, rootfs="one:0", mp0=f"one:{TINY * 4},mp=/data", net0="name=eth0,bridge=vmbr0")
        self.inside(100, "echo root >/mark; echo data >/data/mark")
        net = self.config("lxc", 100)["net0"]
        identity = self.identity("lxc", 100)
        self.delete("lxc", 100, force=1)
        mac = re.findall("hwaddr=([^,]+)", net)[0]
        self.make_vm(100, f"one:{TINY}", net0=f"virtio={mac},bridge=vmbr0")
        self.write(100, 1)
        self.refused(500, "already exists", self.restore, 100, newid=100)

        log = self.restore(100)
        for change in ("this one gets 101", f"net0: another guest has {mac}", "is now 'one:101/subvol-101-disk-0.subvol'"):
            self.assertIn(change, log)
        self.assertNotIn(mac, self.config("lxc", 101)["net0"])
        self.assertEqual(self.identity("lxc", 101), identity)
        self.assertNotEqual(self.identity("qemu-server", 100), identity)
        self.task("lxc/101/status/start")
        self.assertEqual(self.inside(101, "cat /mark /data/mark"), ["root", "data"])
        self.assertEqual(self.read(100), {1})

    def test_saved_memory_resumes_only_where_it_was(self) -> None:
        self.make_vm(100, f"one:{TINY},format=qcow2", start=1)
        self.task("qemu/100/snapshot", snapname="warm", vmstate=1)
        self.delete("qemu", 100, force=1)
        self.assertNotIn("WARN", self.restore(100))
        wait_for("the return in the record", 20, lambda: [
            row["action"] for row in self.rest.get("/cluster/changes", kind="guest") if "part" not in row
        ][:2] == ["create", "delete"])
        self.assertNotIn("atoll-bin", str(self.rest.get("/cluster/changes")))
        self.assertIn("restoring the memory", self.task("qemu/100/snapshot/warm/rollback"))

        self.delete("qemu", 100, force=1)
        self.make_vm(100, f"one:{TINY},format=qcow2")  # it has the paths that the memory names
        self.assertIn("the saved memory no longer fits", self.restore(100))
        self.assertIn("boots instead", self.task("qemu/101/snapshot/warm/rollback"))
        self.assertEqual([self.status("qemu", vmid)["status"] for vmid in (100, 101)], ["stopped", "running"])

    def test_a_volume_whose_name_is_taken_gets_another(self) -> None:
        self.make_vm(100, f"one:{TINY},format=raw", scsi1=f"one:{TINY},format=raw")
        self.write(100, 5)
        self.delete("qemu", 100)
        self.rest.post(self.env.path("storage/one/content"), vmid=100, filename="vm-100-disk-0.raw", size="1M")
        self.restore(100)
        self.assertEqual((len(self.volumes("one")), self.read(100)), (3, {5}))
        self.delete("qemu", 100, **{"destroy-unreferenced-disks": 1})
        self.assertEqual((self.volumes("one"), len(self.rest.get("/cluster/bin")[0]["volume"])), ([], 3))

    def test_for_good_and_a_bin_that_is_off_keep_nothing(self) -> None:
        self.make_vm(100, f"one:{TINY}")
        self.make_vm(101, f"one:{TINY}")
        self.delete("qemu", 100, **FOR_GOOD)
        self.rest.put("/cluster/options", bin=0)
        self.addCleanup(self.rest.put, "/cluster/options", bin=3)
        self.delete("qemu", 101)
        self.assertEqual((self.ids(), self.shell("find /srv/one -type f")), ([], ""))
        self.refused(400, "give either entry or all", self.rest.delete, "/cluster/bin")
        self.refused(500, "the bin has no entry '100'", self.restore, 100)

    def test_a_terminal_shows_the_way_back(self) -> None:
        self.make_vm(100, f"one:{TINY}")
        self.make_vm(101, f"one:{TINY}")
        self.assertEqual(self.env.atoll("vm", "delete", "100").stderr, "")
        command = " ".join(atoll_command(self.env.node.run_dir, "vm", "delete", "101"))
        shown = self.env.run("script", "-qec", f"{command} >/dev/null", "/dev/null", text_in="").stdout
        self.assertIn(f"atoll bin restore {self.rest.get('/cluster/bin')[0]['entry']}", shown)

    def plant(self, vmid: int, state: str, expires: bytes) -> str:
        """Writes a record as the first release did, with a field of a later one. Returns the file of its volume."""
        def field(number: int, text: str | bytes) -> bytes:
            data = text.encode() if isinstance(text, str) else text
            return bytes([number << 3 | 2, len(data)]) + data
        volid, kept = f"one:{vmid}/vm-{vmid}-disk-0.raw", f"bin-1-abcdef-{vmid}-vm-{vmid}-disk-0.raw"
        record = (field(1, f"{vmid}-abcdef") + field(2, state) + field(3, "qemu") + bytes([4 << 3, vmid])
                  + field(5, self.env.name) + bytes([6 << 3, 1, 7 << 3]) + expires + field(12, f"scsi0: {volid}\n")
                  + field(14, field(1, volid) + field(2, kept)) + b"\xf8\x7f\x01")
        self.shell(f"mkdir -p /srv/one/images/1; truncate -s 1M /srv/one/images/1/{kept}")
        self.atoll("store", "transact", "--operation", f"kind=put,path=bin/{vmid}-abcdef,content={record.hex()}")
        return kept

    def test_a_record_of_the_first_release_is_restored_or_expires(self) -> None:
        self.plant(100, "kept", b"\xff\xff\xff\xff\x7f")
        unknown = self.plant(101, "of-a-later-release", b"\x02")
        self.shell("touch /srv/one/images/1/bin-1-unrecorded-0-vm-103-disk-0.raw")
        expired = self.plant(102, "kept", b"\x02")
        wait_for("the expiry", 20, lambda: expired not in self.shell("ls /srv/one/images/1"))
        self.restore(100)
        self.assertEqual(self.volumes("one"), ["one:100/vm-100-disk-0.raw"])
        self.assertEqual(self.shell("ls /srv/one/images/1").split(), [unknown, "bin-1-unrecorded-0-vm-103-disk-0.raw"])
        self.shell("rm /srv/one/images/1/*")
        self.atoll("store", "transact", "--operation", "kind=delete,path=bin/101-abcdef")

    def test_an_entry_outlasts_its_pool_and_its_storage(self) -> None:
        self.add_storage("gone")
        self.rest.post("/pools", poolid="gone")
        self.make_vm(100, f"gone:{TINY}", pool="gone")
        self.delete("qemu", 100)
        self.rest.delete("/pools/gone")
        self.assertIn("1 entry of the bin has volumes on storage 'gone'", self.env.atoll("storage", "delete", "gone").stderr)
        with self.assertRaisesRegex(TaskError, "storage 'gone' does not exist"):
            self.restore(100)
        self.assertEqual((self.ids(), self.rest.get(self.env.path("qemu"))), ([100], []))
        self.rest.post("/storage", storage="gone", type="dir", path="/srv/gone", content="images")
        self.assertIn("does not return into pool 'gone'", self.restore(100))
        self.assertEqual(len(self.volumes("gone")), 1)

    def test_a_guest_is_not_deleted_without_its_storage(self) -> None:
        self.add_storage("away")
        self.make_vm(100, f"away:{TINY}")
        self.rest.put("/storage/away", disable=1)
        with self.assertRaisesRegex((ApiError, TaskError), "cannot move volume 'away:100/"):
            self.delete("qemu", 100)
        self.rest.put("/storage/away", disable=0)
        self.assertEqual(self.ids(), [])
        self.delete("qemu", 100)
        self.restore(100)
        self.assertIn("scsi0", self.config("qemu", 100))

    def tenant(self, name: str, **limits: int) -> Rest:
        self.rest.post("/pools", poolid=name, **limits)
        return self.client(f"{name}@pve", (f"/pool/{name}", "PVEVMAdmin"), ("/storage/one", "PVEDatastoreUser"))

    def test_a_tenant_sees_only_its_own_and_gains_no_right(self) -> None:
        ann, ben = self.tenant("ann"), self.tenant("ben")
        keeper = self.client("keeper@pve", ("/storage/one", "PVEDatastoreAdmin"))
        self.make_vm(100, f"one:{TINY}", pool="ann")
        self.make_vm(101, f"one:{TINY}", pool="ann", net0="virtio,bridge=vmbr0")
        self.rest.put("/access/acl", path="/vms/100", roles="Administrator", users="keeper@pve")
        self.rest.put("/access/acl", path="/vms/100", roles="PVEVMUser", users="ben@pve")
        self.rest.post("/cluster/ha/resources", sid="vm:100", state="ignored", **{"local-disks": 1})
        self.delete("qemu", 100, purge=1)
        self.delete("qemu", 101, ann)
        late = self.client("late@pve", ("/pool/ann", "PVEVMAdmin"), ("/storage/one", "PVEDatastoreUser"))
        self.assertEqual([self.ids(rest) for rest in (ann, ben, late, keeper)], [[101, 100], [], [], [101, 100]])

        entry = self.rest.get("/cluster/bin")[1]["entry"]
        self.refused(500, "the bin has no entry", self.restore, entry, ben)
        self.refused(500, "the bin has no entry", ben.delete, "/cluster/bin", entry=entry)
        finish_task(self.rest, ben.delete("/cluster/bin", all=1))
        self.refused(403, "VM.Allocate", self.restore, entry, keeper)
        self.refused(403, "SDN.Use", self.restore, 101, ann)
        self.rest.put("/access/acl", path="/storage/one", roles="PVEDatastoreUser", users="ann@pve", delete=1)
        self.refused(403, "Datastore.AllocateSpace", self.restore, entry, ann)
        self.rest.put("/access/acl", path="/storage/one", roles="PVEDatastoreUser", users="ann@pve")

        log = self.restore(entry, ann)
        self.assertIn("the role Administrator of keeper@pve is not restored", log)
        self.assertEqual([(row["ugid"], row["roleid"]) for row in self.rest.get("/access/acl") if row["path"] == "/vms/100"],
                         [("ben@pve", "PVEVMUser")])
        self.assertEqual(self.rest.get("/cluster/ha/resources"), [])
        self.rest.put("/access/acl", path="/pool/ann", roles="PVEVMAdmin", users="ann@pve", delete=1)
        self.assertEqual(self.ids(ann), [])

    def test_the_administrator_of_one_guest_takes_the_own_deletion_back(self) -> None:
        self.make_vm(100, f"one:{TINY}", net0="virtio,bridge=vmbr0")
        solo = self.client("solo@pve", ("/vms/100", "PVEVMAdmin"))
        self.delete("qemu", 100, solo)
        self.assertEqual(self.ids(solo), [100])
        self.refused(403, "VM.Allocate", self.restore, 100, solo, newid=101)
        self.restore(100, solo)
        self.assertIn("scsi0", solo.get(self.env.path("qemu", 100, "config")))
        self.delete("qemu", 100)
        self.assertEqual(self.ids(solo), [])

    def test_the_limits_of_a_pool_count_only_what_is_back(self) -> None:
        self.rest.post("/pools", poolid="small", **{"max-memory": 32})
        self.make_vm(100, f"one:{TINY}", pool="small")
        self.delete("qemu", 100)
        self.make_vm(101, f"one:{TINY}", pool="small")
        with self.assertRaisesRegex((ApiError, TaskError), "max-memory"):
            self.restore(100)
        self.delete("qemu", 101)
        self.restore(100)

    def test_a_kill_leaves_the_guest_whole(self) -> None:
        self.make_vm(100, f"one:{TINY},format=qcow2", scsi1=f"one:{TINY},format=qcow2")
        self.write(100, 3)
        self.task("qemu/100/snapshot", snapname="old")
        self.rest.post("/cluster/ha/resources", sid="vm:100", state="disabled", **{"local-disks": 1})

        def state() -> list[Any]:
            return [self.config("qemu", 100), self.shell("cd /srv/one; find -type f | sort"),
                    [row["state"] for row in self.rest.get("/cluster/ha/resources")]]
        before = state()
        deleting = {"bin-recorded": [100], "bin-volume-in": [100], "bin-id-freed": [100]}
        restoring = {"bin-id-reserved": [100], "bin-belongings-back": [100], "bin-volume-out": [100], "bin-guest-back": []}
        self.assertEqual({point for point in find_points("services/compute-agent") if point.startswith("bin-")},
                         {*deleting, *restoring, *SWAP_POINTS})
        for point, kept in {**deleting, **restoring}.items():
            with self.subTest(point):
                if point in restoring:
                    self.delete("qemu", 100, purge=1)
                self.arm("compute-agent", point)
                with self.assertRaisesRegex(TaskError, "interrupted"):
                    self.restore(100) if point in restoring else self.delete("qemu", 100, purge=1)
                self.wait_settled()
                wait_for("the entry", 30, lambda kept=kept: self.ids() == kept)  # type: ignore[misc]
                if kept:
                    self.assertEqual((self.volumes("one"), self.rest.get("/cluster/ha/resources")), ([], []))
                    self.restore(100)
                wait_for("the guest as it was", 30, lambda: state() == before)


class Volumes(BinCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.add_storage("one", content="images,rootdir,backup")

    def newest(self) -> str:
        return str(self.rest.get("/cluster/bin")[0]["entry"])

    def test_a_deleted_disk_comes_back_as_an_unused_one(self) -> None:
        self.make_vm(100, f"one:{TINY},format=raw")
        self.write(100, 4)
        self.rest.put(self.env.path("qemu/100/config"), delete="scsi0")
        self.rest.put(self.env.path("qemu/100/config"), delete="unused0")
        self.assertEqual((self.volumes("one"), self.ids()), ([], [100]))
        self.rest.put(self.env.path("qemu/100/config"), scsi1=f"one:{TINY},format=raw")
        self.restore(self.newest())
        self.rest.put(self.env.path("qemu/100/config"), scsi0=self.config("qemu", 100)["unused0"])
        self.assertEqual((self.read(100), self.ids()), ({4}, []))

    def test_a_disk_does_not_go_to_the_next_guest_with_its_id(self) -> None:
        self.make_vm(100, f"one:{TINY},format=raw")
        for setting in ("scsi0", "unused0"):
            self.rest.put(self.env.path("qemu/100/config"), delete=setting)
        self.delete("qemu", 100, **FOR_GOOD)
        self.make_vm(100, f"one:{TINY},format=raw")
        self.refused(500, "may be of an earlier guest 100", self.restore, self.newest())
        self.restore(self.newest(), newid=100)
        self.assertIn("unused0", self.config("qemu", 100))

    def test_a_deleted_mount_point_comes_back(self) -> None:
        self.env.make_ct(100, start=False, rootfs="one:0", mp0=f"one:{TINY * 4},mp=/data")
        volumes = self.volumes("one")
        for setting in ("mp0", "unused0"):
            self.rest.put(self.env.path("lxc/100/config"), delete=setting)
        self.assertEqual(len(self.volumes("one")), 1)
        self.restore(self.newest())
        self.assertEqual(self.volumes("one"), volumes)
        self.assertIn(self.config("lxc", 100)["unused0"], volumes)

    def test_a_volume_of_a_storage_comes_back(self) -> None:
        content = self.env.path("storage/one/content")
        volid = self.rest.post(content, vmid=100, filename="vm-100-disk-0.raw", size="1M")
        finish_task(self.rest, self.rest.delete(f"{content}/{volid}"))
        self.assertEqual(self.volumes("one"), [])
        self.restore(self.newest())
        self.assertEqual(self.volumes("one"), [volid])
        finish_task(self.rest, self.rest.delete(f"{content}/{volid}", **FOR_GOOD))
        self.assertEqual((self.volumes("one"), self.ids()), ([], []))

    def archive_of(self, vmid: int) -> str:
        self.task("vzdump", vmid=vmid, storage="one", mode="stop")
        archive = self.rest.get(self.env.path("storage/one/content"), content="backup")[0]["volid"]
        self.addCleanup(self.shell, "rm /srv/one/dump/*")
        return str(archive)

    def kill_restore(self, point: str, kind: str, **params: Any) -> None:
        def count_settled() -> int:
            return len(self.rest.get(self.env.path("tasks"), typefilter="binsettle", source="archive"))
        before = count_settled()
        self.arm("compute-agent", point)
        with self.assertRaisesRegex(TaskError, "interrupted"):
            self.task(kind, vmid=100, force=1, **params)
        wait_for("the entry to settle", 90, lambda: count_settled() > before)
        self.wait_settled()

    def test_a_restore_over_a_vm_keeps_the_old_one(self) -> None:
        self.make_vm(100, f"one:{TINY},format=raw")
        self.write(100, 1)
        archive = self.archive_of(100)
        self.write(100, 2)
        self.kill_restore("vm-restore-filled", "qemu", archive=archive, storage="one")
        self.assertEqual((self.read(100), self.ids()), ({2}, []))
        self.task("qemu", vmid=100, archive=archive, force=1, storage="one")
        self.assertIn("this one gets 101", self.restore(100))
        self.assertEqual((self.read(100), self.read(101)), ({1}, {2}))
        self.assertNotEqual(self.identity("qemu-server", 100), self.identity("qemu-server", 101))

    def test_a_snapshot_of_a_disk_that_stays_is_foreseen_as_lost(self) -> None:
        self.make_vm(100, f"one:{TINY},format=qcow2")
        archive = self.archive_of(100)

        def is_lost() -> bool:
            preview = self.rest.post(self.env.path("qemu"), vmid=100, archive=archive, force=1, storage="one", preview=1)
            return "snapshot" in [item["code"] for item in preview["lost"]]
        self.task("qemu/100/snapshot", snapname="whole")
        self.assertFalse(is_lost())
        self.rest.put(self.env.path("qemu/100/config"), scsi1=f"one:{TINY},format=qcow2")
        self.task("qemu/100/snapshot", snapname="split")
        self.assertTrue(is_lost())

    def test_a_restore_over_a_container_keeps_the_old_one(self) -> None:
        self.env.make_ct(100, rootfs="one:0")
        archive = self.archive_of(100)
        self.inside(100, "echo later >/mark")
        self.task("lxc/100/status/stop")
        for point, kept in (("ct-restore-unpacked", []), ("ct-restore-committed", [100])):
            self.kill_restore(point, "lxc", ostemplate=archive, restore=1, rootfs="one:0")
            self.assertEqual((self.ids(), len(self.volumes("one", content="rootdir"))), (kept, 1))
        self.restore(100)
        self.task("lxc", vmid=100, ostemplate=archive, restore=1, force=1, rootfs="one:0")
        self.task("lxc/101/status/start")
        self.assertEqual((self.inside(101, "cat /mark"), self.ids()), (["later"], [100]))

    def test_a_rollback_puts_the_present_state_into_the_bin(self) -> None:
        self.make_vm(100, f"one:{TINY},format=qcow2", name="web", efidisk0="one:1")
        self.env.make_ct(101, rootfs="one:0")
        for guest in ("qemu/100", "lxc/101"):
            self.task(f"{guest}/snapshot", snapname="old")
        self.write(100, 6)
        self.rest.put(self.env.path("qemu", 100, "config"), cores=2)
        self.inside(101, "echo later >/mark")
        volumes = self.volumes("one")
        for guest in ("qemu/100", "lxc/101"):
            path = self.env.path(guest, "snapshot/old/rollback")
            self.assertEqual([item["source"] for item in self.rest.post(path, preview=1)["recoverable"]], ["bin"])
            self.assertEqual([item["cause"] for item in self.rest.post(path, preview=1, **FOR_GOOD)["lost"]], ["for-good"])
            self.task(f"{guest}/snapshot/old/rollback")
            self.assertEqual([row["name"] for row in self.rest.get(self.env.path(guest, "snapshot"))], ["old", "current"])
        self.assertEqual([(row["vmid"], row["snapshot"]) for row in self.rest.get("/cluster/bin")],
                         [(101, "old"), (100, "old")])
        self.assertEqual((self.volumes("one"), self.read(100)), (volumes, {0}))

        self.restore(100, newid=110)
        self.restore(101, newid=111)
        self.task("lxc/111/status/start")
        self.assertEqual((self.read(110), self.inside(111, "cat /mark")), ({6}, ["later"]))
        config = self.config("qemu", 110)
        self.assertEqual((config["cores"], "efidisk0" in config, "parent" in config), (2, True, False))

        self.task("qemu/100/snapshot/old/rollback", **FOR_GOOD)
        self.assertEqual(self.ids(), [])
        for value in range(1, 5):
            self.write(100, value)
            self.task("qemu/100/snapshot/old/rollback")
        self.assertEqual(self.ids(), [100] * 3)
        self.restore(self.rest.get("/cluster/bin")[-1]["entry"], newid=112)
        self.assertEqual(self.read(112), {1}, "the oldest state has stayed")

    def test_a_rollback_that_is_killed_before_the_bin_has_the_state_changes_nothing(self) -> None:
        self.make_vm(100, f"one:{TINY},format=qcow2")
        self.env.make_ct(101, rootfs="one:0")
        for guest in ("qemu/100", "lxc/101"):
            self.task(f"{guest}/snapshot", snapname="old")
        self.write(100, 6)
        self.inside(101, "echo later >/mark")
        volumes = self.volumes("one")
        for guest, kind in (("qemu/100", "vm"), ("lxc/101", "ct")):
            for step in ("locked", "copied", "recorded"):
                self.arm("compute-agent", f"{kind}-keepstate-{step}")
                with self.assertRaises(TaskError):
                    self.task(f"{guest}/snapshot/old/rollback")
                self.wait_settled()
        wait_for_api("the recorded copies to be in the bin", 60, lambda: sorted(self.ids()) == [100, 101])
        self.task("lxc/101/status/start")
        self.assertEqual((self.volumes("one"), self.read(100), self.inside(101, "cat /mark")), (volumes, {6}, ["later"]))

        self.arm("compute-agent", "vm-rollback-locked")
        with self.assertRaises(TaskError):
            self.task("qemu/100/snapshot/old/rollback")
        self.wait_settled()
        self.assertEqual((self.read(100), sorted(self.ids())), ({0}, [100, 100, 101]))

    def test_a_rollback_keeps_the_present_state(self) -> None:
        self.make_vm(100, f"one:{TINY},format=qcow2")
        self.env.make_ct(101, start=False, rootfs="one:0")
        for guest in ("qemu/100", "lxc/101"):
            self.task(f"{guest}/snapshot", snapname="old")
        self.write(100, 6)
        for guest in ("lxc/101", "qemu/100"):
            self.task(f"{guest}/snapshot/old/rollback", **{"keep-current": 1})
            kept, = re.findall(r"'name': '(undo-until-[-\d]+)", str(self.rest.get(self.env.path(guest, "snapshot"))))
        self.assertEqual((self.read(100), self.read(100, snapname=kept)), ({0}, {6}))


class Space(BinCase):
    def fill(self, storage: str, vmid: int, mib: int, **more: Any) -> None:
        self.make_vm(vmid, f"{storage}:{mib / 1024},format=raw", **more)
        self.shell(f"fallocate -l {mib}M /srv/{storage}/images/{vmid}/vm-{vmid}-disk-0.raw")
        self.delete("qemu", vmid)

    def test_a_rollback_goes_on_if_its_copy_does_not_fit(self) -> None:
        self.add_storage("narrow", 64)
        self.make_vm(100, f"narrow:{48 / 1024},format=qcow2")
        self.task("qemu/100/snapshot", snapname="old")
        self.write(100, 6, mib=40)
        preview = self.rest.post(self.env.path("qemu/100/snapshot/old/rollback"), preview=1)
        self.assertEqual([item["cause"] for item in preview["lost"]], ["too-full"])
        self.task("qemu/100/snapshot/old/rollback")
        self.assertEqual((self.read(100), self.ids()), ({0}, []))

    def test_a_volume_that_a_guest_has_under_another_address_stays(self) -> None:
        """An overlay shows the folder with other inodes, as a share does that is mounted from a second address."""
        self.add_storage("first", 64)
        self.add_storage("other", 64)
        self.shell("mkdir -p /srv/second /srv/empty /srv/first/images")
        volumes = {name: self.rest.post(self.env.path(f"storage/{name}/content"), vmid=100, filename="vm-100-disk-0.raw",
                                        size="1M") for name in ("first", "other")}
        self.shell("mount -t overlay -o lowerdir=/srv/first:/srv/empty none /srv/second")
        self.addCleanup(self.shell, "umount -l /srv/second")
        self.rest.post("/storage", storage="second", type="dir", path="/srv/second", content="images", **{"create-subdirs": 0})
        self.addCleanup(self.rest.delete, "/storage/second")
        self.make_vm(100, "second:100/vm-100-disk-0.raw")
        with self.assertRaisesRegex((ApiError, TaskError), "100"):
            finish_task(self.rest, self.rest.delete(self.env.path("storage/first/content", volumes["first"]), **FOR_GOOD))
        self.rest.wait(self.rest.delete(self.env.path("storage/other/content", volumes["other"]), **FOR_GOOD))
        self.assertEqual((self.volumes("first"), self.volumes("other")), ([volumes["first"]], []))
        self.shell("sed -i /scsi0/d /etc/pve/qemu-server/100.conf")

    def test_a_storage_that_is_full_of_deleted_guests_takes_a_new_disk(self) -> None:
        self.add_storage("thick", 100, preallocation="falloc")
        self.rest.post("/pools", poolid="large")
        for vmid, mib, more in ((100, 20, {}), (101, 24, {"pool": "large"}), (102, 24, {"pool": "large"})):
            self.fill("thick", vmid, mib, **more)
        with self.assertRaises(TaskError):
            self.make_vm(103, "thick:1,format=raw")
        self.assertEqual(self.ids(), [102, 101, 100], "a request that cannot fit removes nothing")
        self.make_vm(103, f"thick:{34 / 1024},format=raw")
        self.assertEqual(self.ids(), [102, 100], "the oldest entry of the largest pool goes")
        self.assertRegex(self.env.log_text("storage-agent"), "entry 101-.* leaves the bin early")
        self.make_vm(104, f"thick:{56 / 1024},format=raw")
        self.assertEqual(self.ids(), [])
        self.delete("qemu", 104)
        self.assertEqual(self.ids(), [104], "a storage that is 90 % full keeps it")
        self.restore(104)
        self.shell("fallocate -l 7M /srv/thick/other")
        log = self.delete("qemu", 104)
        self.assertIn("its storage is almost full", log)
        self.assertNotIn("WARN", log, "Ansible takes only the status OK for a success")
        self.assertEqual(self.ids(), [])

    def test_a_full_storage_takes_only_its_own_volumes(self) -> None:
        self.add_storage("small", 40)
        self.add_storage("large")
        self.make_vm(100, f"large:{TINY},format=raw", scsi1=f"small:{TINY},format=raw")
        self.write(100, 5)
        self.shell("fallocate -l 4M /srv/small/images/100/vm-100-disk-0.raw")
        self.delete("qemu", 100)
        self.shell("fallocate -l 35M /srv/small/other")
        wait_for("the removal", 20, lambda: not self.shell("find /srv/small -name 'bin-1-*'"))
        self.assertIn("without volume 'small:100/vm-100-disk-0.raw'", self.restore(100))
        self.assertEqual(self.read(100), {5})

    def test_the_preview_of_a_restore_counts_what_the_restore_writes(self) -> None:
        self.add_storage("half", 100)
        self.make_vm(100, f"half:{64 / 1024},format=raw")
        self.task("vzdump", vmid=100, storage="local", mode="stop")
        archive = self.rest.get(self.env.path("storage/local/content"), content="backup")[0]["volid"]
        for mib, causes in ((43, set()), (49, {"too-full"})):
            self.shell(f"fallocate -l {mib}M /srv/half/images/100/vm-100-disk-0.raw")
            preview = self.rest.post(self.env.path("qemu"), vmid=100, archive=archive, force=1, storage="half", preview=1)
            self.assertEqual({item["cause"] for item in preview.get("lost", []) if item["code"] == "state"}, causes)
        finish_task(self.rest, self.rest.delete(self.env.path("storage/local/content", archive)))

    def test_a_backup_that_cannot_fit_spares_the_bin(self) -> None:
        self.add_storage("tight", 30, content="images,backup")
        self.add_storage("roomy")
        self.fill("tight", 100, 4)
        self.make_vm(101, f"roomy:{40 / 1024},format=raw")
        self.shell("dd if=/dev/urandom of=/srv/roomy/images/101/vm-101-disk-0.raw bs=1M count=40 conv=notrunc")
        with self.assertRaises(TaskError):
            self.task("vzdump", vmid=101, storage="tight", mode="stop", compress=0, bwlimit=4096)
        self.assertEqual(self.ids(), [100])

    def test_the_bin_goes_before_a_writing_guest_pauses(self) -> None:
        self.add_storage("thin", 400)
        for vmid in (100, 101, 102):
            self.fill("thin", vmid, 100)
        self.make_vm(103, "thin:0.5,format=raw,cache=writeback", start=1)
        began = time.monotonic()
        for step in range(36):
            self.rest.post(self.env.path("qemu/103/monitor"), command=f'qemu-io -d ua-scsi0 "write -P 1 {step * 10}M 10M"')
            threading.Event().wait(max(0, began + (step + 1) / 2 - time.monotonic()))
        self.assertEqual(self.status("qemu", 103)["qmpstatus"], "running")
        self.assertGreaterEqual(int(self.shell("du -m /srv/thin/images/103/vm-103-disk-0.raw").split()[0]), 360)
        self.assertEqual(self.ids(), [])


class Storages(BinCase):
    @classmethod
    def prepare(cls) -> None:
        mount_btrfs(f"{cls.folder}/btrfs", cls.clean_up, True)

    def add_plugin(self, program: str, **settings: Any) -> None:
        install_plugins(self.env.node.state_dir)
        self.add_storage(program, type="plugin", program=program, **settings)
        self.addCleanup(detach_devices, f"/srv/{program}")

    def check_snapshots(self, storage: str, disk_format: str) -> None:
        """The second round kills storage-agent between a volume and its snapshots, in both directions."""
        self.make_vm(100, f"{storage}:{TINY},format={disk_format}")
        for value in (1, 2):
            self.write(100, value)
            self.task("qemu/100/snapshot", snapname=f"s{value}")
        self.write(100, 3)
        volumes = self.volumes(storage)
        self.delete("qemu", 100)
        self.assertEqual(self.volumes(storage), [])
        self.restore(100)
        self.assertEqual(self.volumes(storage), volumes)

        for step in (lambda: self.delete("qemu", 100), lambda: self.restore(100, newid=101)):
            armed = self.arm("storage-agent", "bin-volume-renamed")
            step()
            self.assertFalse(armed.exists())
        self.assertEqual([self.read(101, snapname="s1"), self.read(101, snapname="s2"), self.read(101)], [{1}, {2}, {3}])
        self.delete("qemu", 101)

    def check_clones(self, storage: str, disk_format: str) -> None:
        self.make_vm(200, f"{storage}:{TINY},format={disk_format}")
        self.write(200, 9)
        self.task("qemu/200/template")
        for vmid in (201, 202):
            self.task("qemu/200/clone", newid=vmid, full=0)
        is_linked = "base-200" in self.config("qemu", 201)["scsi0"]
        for vmid in (201, 202, 200):
            self.delete("qemu", vmid)
        if is_linked:
            self.refused(500, "first restore its template", self.restore, 201)
            with self.assertRaisesRegex(TaskError, "its linked clones are in the bin"):
                finish_task(self.rest, self.rest.delete("/cluster/bin", entry=self.rest.get("/cluster/bin")[0]["entry"]))
        self.make_vm(200, f"{storage}:{TINY},format={disk_format}")
        self.task("qemu/200/template")
        self.delete("qemu", 200, **FOR_GOOD)  # its base has the name of the kept one
        self.restore(200, newid=210)
        self.restore(201)
        self.assertEqual(self.read(201), {9})
        self.delete("qemu", 201)
        lost = self.rest.delete(self.env.path("qemu", 210), preview=1, **FOR_GOOD)["lost"]
        clones = {row["entry"] for row in self.rest.get("/cluster/bin") if is_linked and row["vmid"] in (201, 202)}
        self.assertEqual({item["name"] for item in lost if item["code"] == "bin-entry"}, clones)
        self.delete("qemu", 210, **FOR_GOOD)
        self.assertEqual((self.volumes(storage), 202 in self.ids()), ([], not is_linked))

    def check_container(self, rootfs: str) -> None:
        self.env.make_ct(300, rootfs=rootfs)
        self.inside(300, "echo old >/mark")
        self.task("lxc/300/status/stop")
        self.task("lxc/300/snapshot", snapname="old")
        self.task("lxc/300/status/start")
        self.inside(300, "echo new >/mark")
        self.delete("lxc", 300, force=1)
        self.restore(300, newid=301)
        self.task("lxc/301/snapshot/old/rollback", start=1)
        self.assertEqual(self.inside(301, "cat /mark"), ["old"])
        self.delete("lxc", 301, force=1)

    def test_a_folder(self) -> None:
        self.add_storage("files")
        self.check_snapshots("files", "qcow2")
        self.check_clones("files", "qcow2")
        self.check_container("files:0")

    def test_a_folder_with_chains(self) -> None:
        self.add_storage("chains", **{"snapshot-as-volume-chain": 1})
        self.check_snapshots("chains", "qcow2")

    def test_devices(self) -> None:
        self.add_plugin("strict")
        self.check_snapshots("strict", "raw")
        self.check_clones("strict", "raw")

    def test_a_new_or_grown_device_holds_no_old_data(self) -> None:
        """The plugin fills each new part of a volume with the byte 0xdb."""
        install_plugins(self.env.node.state_dir)
        self.add_storage("dirty", type="plugin", program="strict")
        self.addCleanup(detach_devices, "/srv/dirty")
        self.make_vm(100, f"dirty:{TINY}")
        finish_task(self.rest, self.rest.put(self.env.path("qemu/100/resize"), disk="scsi0", size="+4M"))
        self.rest.post(self.env.path("storage/dirty/content"), vmid=100, filename="vm-100-disk-1", size="4M")
        self.env.make_ct(101, start=False, rootfs="dirty:0.03")
        for name in ("vm-100-disk-0", "vm-100-disk-1", "vm-101-disk-0"):
            script = f'print(bytes([0xdb]) * 4096 in open("/srv/dirty/{name}/data", "rb").read())'
            self.assertEqual(self.shell(f"python3 -c '{script}'").strip(), "False", name)
        self.delete("qemu", 100, **{"destroy-unreferenced-disks": 1}, **FOR_GOOD)

    def test_a_shared_group_with_chains(self) -> None:
        self.add_plugin("group", shared=1, **{"snapshot-as-volume-chain": 1})
        self.check_snapshots("group", "qcow2")

    def test_btrfs(self) -> None:
        self.rest.post("/storage", storage="btrfs", type="btrfs", path=f"{self.folder}/btrfs", content="images,rootdir")
        self.check_snapshots("btrfs", "raw")
        self.check_clones("btrfs", "raw")
        self.check_container("btrfs:1")
        finish_task(self.rest, self.rest.delete("/cluster/bin", all=1))
        self.assertEqual(os.listdir(f"{self.folder}/btrfs/images/1"), [])

    def test_rbd(self) -> None:
        ceph = Ceph(self.env.node)
        self.addCleanup(ceph.down)
        ceph.up()
        self.rest.post("/storage", storage="rbd", content="images", **ceph.add_pool("rbd"))
        self.addCleanup(self.rest.delete, "/storage/rbd")
        self.check_snapshots("rbd", "raw")
        self.check_clones("rbd", "raw")
        finish_task(self.rest, self.rest.delete("/cluster/bin", all=1))
        self.assertEqual(ceph.run("rbd", "ls", "rbd").strip(), "")


if __name__ == "__main__":
    unittest.main()
