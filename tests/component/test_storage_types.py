#!/usr/bin/python3
"""Types of storage with real guests and real servers: folders, a strict plugin, RBD, btrfs, CephFS and GlusterFS."""
import concurrent.futures
import contextlib
import hashlib
import lzma
import os
import pathlib
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any, cast

import support_path  # noqa: F401
from support.btrfs import mount_btrfs
from support.ceph import Ceph
from support.deploy import guests
from support.node import NodeEnv
from support.paths import BUILD, TOP
from support.plugins import install_plugins
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for, wait_for_api

CONFORMANCE = os.path.join(TOP, "tools", "storage-plugin", "conformance")
IMAGE = f"local:import/{os.path.basename(guests.DISK)}"
env = cast(NodeEnv, None)
rest = cast(Rest, None)
ceph = cast(Ceph, None)
btrfs = ""


def setUpModule() -> None:
    global env, rest, ceph, btrfs
    clean_up = contextlib.ExitStack()
    unittest.addModuleCleanup(clean_up.close)
    btrfs = clean_up.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")) + "/btrfs"
    os.chmod(os.path.dirname(btrfs), 0o755)
    mount_btrfs(btrfs, clean_up, True)
    env = NodeEnv()
    unittest.addModuleCleanup(env.stop)
    rest = env.rest
    env.set_up_storage()
    rest.post("/storage", storage="archives", type="dir", path=f"{env.folder}/archives", content="backup")
    ceph = Ceph(env.node)
    unittest.addModuleCleanup(ceph.down)
    ceph.up()


def do(verb: str, *path: object, **params: Any) -> Any:
    answer = getattr(rest, verb)(env.path(*path), **params)
    return rest.wait(answer, 300) if str(answer).startswith("UPID:") else answer


def pvesm(*words: str, check: bool = True) -> "subprocess.CompletedProcess[str]":
    return env.run("env", f"ATOLL_RUN_DIR={env.node.run_dir}", f"{BUILD}/bin/pvesm", *words, check=check)


def volumes(storage: str) -> list[str]:
    return [row["volid"] for row in do("get", "storage", storage, "content")]


def remove_guests() -> None:
    for row in sorted(rest.get("/cluster/resources", type="vm"), key=lambda row: -row["vmid"]):
        if do("get", row["type"], row["vmid"], "status", "current")["status"] == "running":
            do("post", row["type"], row["vmid"], "status", "stop")
        do("delete", row["type"], row["vmid"])


def clone_at_once(case: unittest.TestCase, storage: str, count: int = 50) -> None:
    data = os.urandom(1 << 20)
    Path(env.node.state_dir, "local/import/random.raw").write_bytes(data)
    do("post", "qemu", vmid=100, memory=32, scsi0=f"{storage}:0,import-from=local:import/random.raw")
    do("post", "qemu", 100, "template")
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        list(pool.map(lambda vmid: do("post", "qemu", 100, "clone", newid=vmid, full=0), range(101, 101 + count)))
    case.assertEqual(len(volumes(storage)), count + 1)
    do("post", "qemu", 100 + count, "status", "start")
    do("post", "qemu", 105, "move_disk", disk="scsi0", storage="local", format="raw", delete=1)
    moved = Path(env.node.state_dir, "local/images/105/vm-105-disk-0.raw").read_bytes()
    case.assertTrue(moved[:len(data)] == data)


class Disks:
    """Every type that creates disks passes these."""
    STORAGE = ""
    NAME = "vm-100-{}"
    CLOUDINIT = ""  # if NAME does not fit that drive
    CLONES = 50

    def setUp(self) -> None:
        self.case = cast(unittest.TestCase, self)
        self.case.addCleanup(lambda: self.case.assertEqual(volumes(self.STORAGE), []))
        self.case.addCleanup(remove_guests)

    def in_vm(self, vmid: int, script: str) -> str:
        env.wait_for_agent(vmid, 300)
        pid = do("post", "qemu", vmid, "agent", "exec", command=["/bin/sh", "-c", script])["pid"]
        status = wait_for("the command", 120, lambda: (
            found := do("get", "qemu", vmid, "agent", "exec-status", pid=pid))["exited"] and found)
        return str(status.get("out-data", "")).strip()

    def in_ct(self, vmid: int, script: str) -> str:
        return env.run("env", f"ATOLL_RUN_DIR={env.node.run_dir}", f"{BUILD}/bin/atoll", "ct", "exec", str(vmid), "--",
                       "/bin/sh", "-c", script).stdout.strip()

    def back_up(self, vmid: int) -> str:
        do("post", "vzdump", vmid=vmid, storage="archives", mode="snapshot")
        volid, = volumes("archives")
        self.case.addCleanup(do, "delete", "storage", "archives", "content", volid.replace("/", "%2F"))
        return volid

    def test_a_vm_boots_and_grows_and_returns_to_its_memory(self) -> None:
        store = self.STORAGE
        env.make_vm(100, virtio0=f"{store}:0,import-from={IMAGE}", virtio1=f"{store}:0.01", ide2=f"{store}:cloudinit")
        names = [self.CLOUDINIT or self.NAME.format("cloudinit"), self.NAME.format("disk-0"), self.NAME.format("disk-1")]
        self.case.assertEqual(volumes(store), [f"{store}:{name}" for name in names])
        self.in_vm(100, "echo before >/dev/vdb; sync; echo kept >/dev/.memory")
        do("post", "qemu", 100, "snapshot", snapname="one", vmstate=1)
        do("put", "qemu", 100, "resize", disk="virtio1", size="64M")
        self.case.assertGreaterEqual(int(self.in_vm(100, "echo after >/dev/vdb; sync; cat /sys/block/vdb/size")), 64 << 11)
        do("post", "qemu", 100, "snapshot", "one", "rollback")
        self.case.assertEqual(self.in_vm(100, "cat /dev/.memory; head -c 6 /dev/vdb"), "kept\nbefore")
        with self.case.assertRaisesRegex(ApiError, "guest 100 uses it"):
            do("delete", "storage", store, "content", self.NAME.format("disk-0").replace("/", "%2F"))

    def test_a_restore_leaves_no_old_data(self) -> None:
        data = os.urandom(1 << 16) + bytes(5 << 20) + b"end"
        Path(env.node.state_dir, "local/import/sparse.raw.xz").write_bytes(lzma.compress(data.ljust(6 << 20, b"\0")))
        do("post", "qemu", vmid=100, memory=32, scsi0=f"{self.STORAGE}:0,import-from=local:import/sparse.raw.xz")
        do("post", "qemu", vmid=101, archive=self.back_up(100), storage=self.STORAGE)
        do("post", "qemu", 101, "move_disk", disk="scsi0", storage="local", format="raw", delete=1)
        restored = Path(env.node.state_dir, "local/images/101/vm-101-disk-0.raw").read_bytes()
        self.case.assertEqual(hashlib.md5(restored.rstrip(b"\0")).hexdigest(), hashlib.md5(data).hexdigest())

    def test_firmware_keeps_its_state(self) -> None:
        do("post", "qemu", vmid=100, memory=128, bios="ovmf", machine="q35", efidisk0="local:1,efitype=4m",
           tpmstate0=f"{self.STORAGE}:1,version=v2.0")
        for step in ("start", "stop"):
            do("post", "qemu", 100, "status", step)
        store = Path(env.node.state_dir, "local/images/100/vm-100-disk-0.raw").read_bytes()
        do("post", "qemu", 100, "move_disk", disk="efidisk0", storage=self.STORAGE, delete=1)
        for step in ("start", "stop"):
            do("post", "qemu", 100, "status", step)
        do("post", "qemu", 100, "move_disk", disk="efidisk0", storage="local", delete=1)
        moved = Path(env.node.state_dir, "local/images/100/vm-100-disk-0.raw").read_bytes()
        self.case.assertEqual(moved[-len(store):][:100], store[:100])

    def test_a_container_has_snapshots_and_backups(self) -> None:
        env.make_ct(100, rootfs=f"{self.STORAGE}:0.03", mp0=f"{self.STORAGE}:0.01,mp=/data,backup=1")
        self.in_ct(100, "echo before >/data/file")
        do("post", "lxc", 100, "snapshot", snapname="one")
        self.in_ct(100, "echo after >/data/file")
        do("post", "lxc", vmid=101, ostemplate=self.back_up(100), restore=1, storage=self.STORAGE, unique=1, start=1)
        self.case.assertEqual(self.in_ct(101, "cat /data/file"), "after")
        do("post", "lxc", 100, "snapshot", "one", "rollback")
        do("put", "lxc", 100, "resize", disk="mp0", size="64M")
        do("post", "lxc", 100, "status", "start")
        self.case.assertEqual(self.in_ct(100, "cat /data/file"), "before")
        self.case.assertEqual(self.in_ct(100, "dd if=/dev/zero of=/data/large bs=1M count=45 conv=fsync && echo fits"), "fits")

    def test_linked_clones_at_once(self) -> None:
        clone_at_once(self.case, self.STORAGE, self.CLONES)


class Folder(Disks, unittest.TestCase):
    STORAGE, NAME, SETTINGS = "folder", "100/vm-100-{}.qcow2", {"format": "qcow2"}

    @classmethod
    def setUpClass(cls) -> None:
        rest.post("/storage", storage=cls.STORAGE, type="dir", path=f"{env.folder}/{cls.STORAGE}", content="images,rootdir",
                  **cls.SETTINGS)
        cls.addClassCleanup(rest.delete, f"/storage/{cls.STORAGE}", force=1)


class FolderWithChains(Folder):
    STORAGE, SETTINGS = "chains", {"snapshot-as-volume-chain": "1"}

    def layers(self) -> list[str]:
        return sorted(path.name for path in Path(env.folder, "chains/images").glob("*/*@layer-*"))

    def test_a_snapshot_keeps_its_kind_when_the_setting_changes(self) -> None:
        self.addCleanup(rest.put, "/storage/chains", **self.SETTINGS)
        do("post", "qemu", vmid=100, memory=32, scsi0="chains:0.01")
        do("post", "qemu", 100, "snapshot", snapname="one")
        rest.put("/storage/chains", delete="snapshot-as-volume-chain")
        do("post", "qemu", 100, "snapshot", snapname="two")
        self.assertEqual(self.layers(), [f"vm-100-disk-0.qcow2@layer-{name}.qcow2" for name in ("1.one", "2.two")])
        volid, = volumes("chains")
        self.assertTrue(pvesm("path", volid).stdout.strip().endswith("@layer-2.two.qcow2"))
        self.assertIn("has snapshots", pvesm("export", volid, "qcow2+size", f"{env.folder}/old.qcow2", check=False).stderr)
        for name in ("one", "two"):
            do("delete", "qemu", 100, "snapshot", name)
        do("post", "qemu", 100, "snapshot", snapname="inside")
        rest.put("/storage/chains", **self.SETTINGS)
        do("post", "qemu", 100, "snapshot", snapname="next")
        do("post", "qemu", 100, "snapshot", "inside", "rollback")
        self.assertEqual(self.layers(), [])

    def test_a_deleted_vm_leaves_no_layer(self) -> None:
        do("post", "qemu", vmid=100, memory=32, scsi0="chains:0.01")
        do("post", "qemu", 100, "snapshot", snapname="one")
        self.assertEqual(len(self.layers()), 1)
        do("delete", "qemu", 100)
        self.assertEqual(self.layers(), [])


class Plugin(Disks, unittest.TestCase):
    STORAGE = "strict"
    CLONES = 10  # each of its requests starts Python, and fifty of those can miss the deadline on a busy machine

    @classmethod
    def setUpClass(cls) -> None:
        cls.plugins, cls.folder = install_plugins(env.node.state_dir), Path(env.folder, "strict")
        cls.folder.mkdir()
        rest.post("/storage", storage="strict", type="plugin", program="strict", path=str(cls.folder))

    def test_the_agent_has_no_capabilities(self) -> None:
        status = env.run("sh", "-c", "cat /proc/$(pgrep -of bin/atoll-storage-agent.--run-dir)/status").stdout
        self.assertIn("Name:\tatoll-storage-a", status)
        self.assertIn(f"CapBnd:\t{0:016x}", status)

    def test_both_plugins_conform(self) -> None:
        for name in ("loop", "strict"):
            env.run(CONFORMANCE, f"{self.plugins}/{name}", f"path={self.folder}", timeout=300)

    def test_a_volume_without_a_holder_becomes_inactive(self) -> None:
        do("post", "qemu", vmid=100, memory=32, scsi0="strict:0.001", start=1)
        path = do("get", "storage", "strict", "content", "vm-100-disk-0")["path"]
        env.kill("storage-agent", "storage-worker")
        wait_for_api("the agent", 30, lambda: volumes("strict"))
        self.assertTrue(os.path.lexists(path))
        do("post", "qemu", 100, "status", "stop")
        wait_for("the deactivation", 90, lambda: not os.path.lexists(path), 0.5)

    def test_a_rollback_is_refused_before_the_guest_stops(self) -> None:
        do("post", "qemu", vmid=100, memory=32, scsi0="strict:0.001", start=1)
        for name in ("one", "two"):
            do("post", "qemu", 100, "snapshot", snapname=name)
        with self.assertRaisesRegex(TaskError, "only to the newest snapshot; first delete two"):
            do("post", "qemu", 100, "snapshot", "one", "rollback")
        self.assertEqual(do("get", "qemu", 100, "status", "current")["status"], "running")

    def test_wrong_settings_add_no_storage(self) -> None:
        for cause, settings in (("lacks the plugin", {"type": "plugin", "program": "none"}),
                                ("does not exist", {"type": "plugin", "program": "loop", "path": "/srv/none"}),
                                ("cannot reach 127.0.0.1 on port 2049", {"type": "nfs", "server": "127.0.0.1", "export": "/a",
                                                                         "path": f"{env.folder}/nfs"}),
                                ("cannot share a thin pool", {"type": "lvmthin", "vgname": "a", "thinpool": "a", "shared": 1})):
            with self.assertRaisesRegex(ApiError, cause):
                rest.post("/storage", storage="wrong", **settings)
        self.assertEqual(os.listdir(f"{env.folder}/nfs"), [])


class Rbd(Disks, unittest.TestCase):
    STORAGE = "ceph"

    @classmethod
    def setUpClass(cls) -> None:
        rest.post("/storage", storage="ceph", content="images,rootdir", **ceph.add_pool("vms"))

    def test_the_driver_conforms(self) -> None:
        os.makedirs(f"{env.folder}/driver/storage-worker")
        env.run(CONFORMANCE, "--type=rbd", f"--credential={ceph.folder}/keyring",
                f"{BUILD}/bin/atoll-storage-driver {env.folder}/driver {env.folder}/driver", "pool=vms",
                f"monhost={ceph.monhost}", timeout=300)

    def test_a_volume_with_two_ids_is_not_deleted(self) -> None:
        os.symlink(f"{env.node.state_dir}/local", f"{env.folder}/link")
        pvesm("add", "rbd", "same-pool", "--pool", "vms", "--monhost", ceph.monhost, "--keyring", f"{ceph.folder}/keyring")
        self.addCleanup(rest.delete, "/storage/same-pool", force=1)
        rest.post("/storage", storage="same-folder", type="dir", path=f"{env.folder}/link", content="images")
        self.addCleanup(rest.delete, "/storage/same-folder", force=1)
        do("post", "qemu", vmid=100, memory=32, scsi0="ceph:0.001", scsi1="local:0.001,format=raw")
        env.run("env", f"ATOLL_RUN_DIR={env.node.run_dir}", f"{BUILD}/bin/qm", "rescan")
        self.assertNotIn("unused0", do("get", "qemu", 100, "config"))
        for volid in ("same-pool:vm-100-disk-0", "same-folder:100/vm-100-disk-0.raw"):
            self.assertIn("guest 100 uses it", pvesm("free", volid, check=False).stderr)
            do("put", "qemu", 100, "config", scsi2=volid)
            for key in ("scsi2", "unused0"):
                do("put", "qemu", 100, "config", delete=key)
            self.assertIn(volid, volumes(volid.split(":")[0]))

    def test_a_rollback_can_follow_a_clone_of_the_snapshot(self) -> None:
        do("post", "qemu", vmid=100, memory=32, scsi0="ceph:0.001")
        do("post", "qemu", 100, "snapshot", snapname="one")
        do("post", "qemu", 100, "clone", newid=101, snapname="one")
        do("post", "qemu", 100, "snapshot", "one", "rollback")
        self.assertNotIn("lock", do("get", "qemu", 100, "config"))

    def test_a_running_vm_moves_a_disk_of_odd_size_into_a_file(self) -> None:
        ceph.run("rbd", "create", "--size=5243392B", "vms/vm-100-disk-0")
        do("post", "qemu", vmid=100, memory=32, vga="none", scsi0="ceph:vm-100-disk-0", start=1)
        do("post", "qemu", 100, "move_disk", disk="scsi0", storage="local", delete=1)
        do("post", "qemu", 100, "status", "stop")
        do("post", "qemu", 100, "status", "start")

    def test_a_folder_without_a_size_arrives_and_keeps_its_clones(self) -> None:
        env.make_ct(100, rootfs="local:0")
        self.in_ct(100, "echo kept >/file")
        do("post", "lxc", 100, "status", "stop")
        do("post", "lxc", 100, "move_volume", volume="rootfs", storage="ceph", delete=1)
        self.assertEqual(do("get", "lxc", 100, "config")["rootfs"], "ceph:vm-100-disk-0,size=1G")
        do("post", "lxc", 100, "template")
        do("post", "lxc", 100, "clone", newid=101)
        with self.assertRaisesRegex(TaskError, "still in use by guest 101"):
            do("delete", "lxc", 100)
        do("post", "lxc", 101, "status", "start")
        self.assertEqual(self.in_ct(101, "cat /file"), "kept")

    def test_the_key_stays_secret(self) -> None:
        key = ceph.run("ceph-authtool", f"{ceph.folder}/keyring", "--print-key").strip()
        do("post", "qemu", vmid=100, memory=32, scsi0="ceph:0.001", ide2="ceph:cloudinit", start=1)
        processes = env.run("ps", "-eww", "-o", "args").stdout
        self.assertIn('"driver":"rbd"', processes)
        shown = [processes, str(rest.get("/storage")), str(rest.get("/storage/ceph")),
                 *(env.log_text(name) for name in ("storage-agent", "storage-worker", "compute-agent", "api-gateway"))]
        self.assertNotIn(key, "".join(shown))
        with self.assertRaisesRegex(ApiError, "the keyring has no key for client.other"):
            rest.post("/storage", storage="wrong", type="rbd", pool="vms", username="other", **ceph.login())

    def test_a_namespace_has_its_own_volumes(self) -> None:
        ceph.run("rbd", "namespace", "create", "vms/tenant")
        rest.post("/storage", storage="tenant", type="rbd", pool="vms", namespace="tenant", **ceph.login())
        self.addCleanup(rest.delete, "/storage/tenant", force=1)
        do("post", "qemu", vmid=100, memory=32, scsi0="tenant:0.001", start=1)
        self.assertEqual((volumes("ceph"), ceph.run("rbd", "ls", "vms/tenant").split()), ([], ["vm-100-disk-0"]))
        remove_guests()

    def test_a_cluster_without_monitors_disturbs_no_other_storage(self) -> None:
        def status() -> dict[str, Any]:
            return {row["storage"]: row for row in do("get", "storage")}
        ceph.pause_monitor(True)
        self.addCleanup(wait_for, "Ceph", 90, lambda: status()["ceph"]["active"], 0.5)
        self.addCleanup(ceph.pause_monitor, False)
        wait_for("the failure", 90, lambda: not status()["ceph"]["active"], 0.5)
        self.assertIn("no Ceph monitor answers", status()["ceph"]["reason"])
        began = time.monotonic()
        for _ in range(5):
            self.assertTrue(status()["local"]["active"])
        do("post", "qemu", vmid=100, memory=32, scsi0="local:0.001")
        do("delete", "qemu", 100)
        self.assertLess(time.monotonic() - began, 6)  # one attempt to connect takes that long


class Btrfs(Disks, unittest.TestCase):
    STORAGE = "butter"
    NAME = "100/vm-100-{}.raw"
    CLOUDINIT = "100/vm-100-cloudinit.qcow2"

    @classmethod
    def setUpClass(cls) -> None:
        rest.post("/storage", storage="butter", type="btrfs", path=btrfs, content="images,rootdir,iso")

    def test_the_driver_conforms(self) -> None:
        os.makedirs(f"{env.folder}/btrfs/storage-worker")
        env.run(CONFORMANCE, "--type=btrfs", f"{BUILD}/bin/atoll-storage-driver {env.folder}/btrfs {env.folder}/btrfs",
                f"path={btrfs}", timeout=300)

    def test_files_lie_beside_subvolumes(self) -> None:
        do("post", "qemu", vmid=100, memory=32, scsi0="butter:0.001,format=qcow2", scsi1="butter:0.001", start=1)
        do("post", "qemu", 100, "snapshot", snapname="one")
        self.assertEqual(sorted(os.listdir(f"{btrfs}/images/100")),
                         ["vm-100-disk-0.qcow2", "vm-100-disk-1", "vm-100-disk-1@one"])
        self.assertNotIn('"direct":true', env.run("ps", "-eww", "-o", "args").stdout)
        with self.assertRaisesRegex(ApiError, "not on a btrfs file system"):
            rest.post("/storage", storage="wrong", type="btrfs", path=f"{env.folder}/plain")
        self.assertFalse(os.path.exists(f"{env.folder}/plain"))

    def test_a_stream_keeps_the_snapshots(self) -> None:
        do("post", "qemu", vmid=100, memory=32, scsi0="butter:0.001")
        for name in ("one", "two", "now"):
            with open(f"{btrfs}/images/100/vm-100-disk-0/disk.raw", "r+b") as disk:
                disk.write(name.encode())
            if name != "now":
                do("post", "qemu", 100, "snapshot", snapname=name)
        whole, part = f"{env.folder}/whole.btrfs", f"{env.folder}/part.btrfs"
        pvesm("export", "butter:100/vm-100-disk-0.raw", "btrfs", whole, "--with-snapshots", "1")
        pvesm("export", "butter:100/vm-100-disk-0.raw", "btrfs", part, "--with-snapshots", "1", "--snapshot", "two")
        pvesm("import", "butter:100/vm-100-disk-1.raw", "btrfs", whole, "--with-snapshots", "1")
        refusal = pvesm("import", "butter:100/vm-100-disk-2.raw", "btrfs", part, check=False)
        self.assertIn("ends with snapshot 'two'", refusal.stderr)
        os.truncate(whole, os.path.getsize(whole) - 40)
        self.assertNotEqual(pvesm("import", "butter:100/vm-100-disk-2.raw", "btrfs", whole, check=False).returncode, 0)
        pvesm("import", "butter:100/vm-100-disk-2.raw", "btrfs", part, "--snapshot", "two")
        found = {path.parent.name[-5:] if "@" in str(path) else path.parent.name: path.read_bytes()[:3]
                 for path in pathlib.Path(btrfs, "images/100").glob("*/disk.raw")}
        self.assertEqual(found, {"vm-100-disk-0": b"now", "0@one": b"one", "0@two": b"two", "vm-100-disk-1": b"now",
                                 "1@one": b"one", "1@two": b"two", "vm-100-disk-2": b"two"})
        do("delete", "qemu", 100, **{"destroy-unreferenced-disks": 1})

    def test_a_folder_goes_with_the_subvolumes_in_it(self) -> None:
        do("post", "storage", "butter", "content", vmid=100, filename="subvol-100-disk-0.subvol", size="16M", format="subvol")
        for path in ("a", "a/b", "a/b/c"):
            env.run("btrfs", "subvolume", "create", f"{btrfs}/images/100/subvol-100-disk-0.subvol/{path}")
        do("delete", "storage", "butter", "content", "100%2Fsubvol-100-disk-0.subvol")
        self.assertEqual(os.listdir(f"{btrfs}/images/100"), [])

    def test_a_rollback_restores_the_quota(self) -> None:
        env.make_ct(100, rootfs="butter:0.03125")
        do("post", "lxc", 100, "snapshot", snapname="one")
        do("put", "lxc", 100, "resize", disk="rootfs", size="64M")
        do("post", "lxc", 100, "snapshot", "one", "rollback")
        self.assertEqual([row["size"] for row in do("get", "storage", "butter", "content")], [32 << 20])

    def test_a_full_folder_is_restored_cloned_and_moved(self) -> None:
        env.make_ct(100, rootfs="butter:0.03125", mp0="butter:0.03125,mp=/data,backup=1")
        digest = self.in_ct(100, "dd if=/dev/urandom of=/fill bs=64k; sync; md5sum /fill")
        do("post", "lxc", 100, "status", "stop")
        archive = self.back_up(100)
        with self.assertRaisesRegex(TaskError, "No space left.*give larger volumes with rootfs"):
            do("post", "lxc", vmid=101, ostemplate=archive, restore=1, storage="local")
        do("post", "lxc", vmid=101, ostemplate=archive, restore=1, storage="butter")
        do("post", "lxc", 100, "clone", newid=102, full=1)
        sizes = {row["volid"]: row["size"] for row in do("get", "storage", "butter", "content")}
        do("post", "lxc", 100, "move_volume", volume="rootfs", storage="local", delete=1)
        for vmid in (101, 102):
            config = do("get", "lxc", vmid, "config")
            self.assertRegex(config["rootfs"], "size=3[234]M")
            self.assertIn(f"size={sizes[config['rootfs'].split(',')[0]] >> 20}M", config["rootfs"])
            self.assertEqual(sizes[config["mp0"].split(",")[0]], 32 << 20)
        for vmid in (100, 101, 102):
            do("post", "lxc", vmid, "status", "start")
            self.assertEqual(self.in_ct(vmid, "md5sum /fill"), digest)

    def test_a_folder_becomes_an_image_without_quotas(self) -> None:
        env.make_ct(100, rootfs="butter:0.03")
        self.in_ct(100, "echo kept >/file; chown 7:8 /file")
        do("post", "lxc", 100, "status", "stop")
        do("post", "lxc", 100, "move_volume", volume="rootfs", storage="local", delete=1)
        self.assertEqual(do("get", "lxc", 100, "config")["rootfs"].split(",")[0], "local:100/vm-100-disk-0.raw")
        do("post", "lxc", 100, "status", "start")
        self.assertEqual(self.in_ct(100, "cat /file; stat -c %u:%g:%a /file /"), "kept\n7:8:644\n0:0:755")

    def test_an_image_becomes_a_folder_with_a_quota(self) -> None:
        listing = "cd /d; md5sum a /data/a /bin/busybox; stat -c '%N %u:%g %a %h %Y' *; stat -c %u:%g:%a / /data"
        os.mkdir(f"{env.folder}/devices")
        install_plugins(env.node.state_dir)
        rest.post("/storage", storage="devices", type="plugin", program="strict", path=f"{env.folder}/devices")
        self.addCleanup(rest.delete, "/storage/devices", force=1)
        self.addCleanup(remove_guests)
        env.make_ct(100, rootfs="devices:0.03", mp0="local:0.03125,mp=/data")
        self.in_ct(100, "mkdir /d; cd /d; head -c 3000000 /dev/urandom >a; ln a b; ln -s a c; mkfifo p; chown 7:8 a; "
                        "chmod 4751 a; cp a /data")
        files = self.in_ct(100, listing)
        do("post", "lxc", 100, "snapshot", snapname="one")
        do("post", "lxc", 100, "clone", newid=101, snapname="one", full=1, storage="butter")
        do("post", "lxc", 100, "status", "stop")
        do("delete", "lxc", 100, "snapshot", "one")
        for volume in ("rootfs", "mp0"):
            do("post", "lxc", 100, "move_volume", volume=volume, storage="butter", delete=1)
        self.assertEqual(volumes("devices"), [])
        self.assertNotIn(env.node.state_dir, env.run("losetup", "-ln", "-O", "BACK-FILE").stdout)
        for vmid in (100, 101):
            self.assertEqual(do("get", "lxc", vmid, "config")["mp0"],
                             f"butter:{vmid}/subvol-{vmid}-disk-1.subvol,mp=/data,size=32M")
            do("post", "lxc", vmid, "status", "start")
            self.assertEqual(self.in_ct(vmid, listing), files)
        self.assertEqual(self.in_ct(100, "dd if=/dev/urandom of=/data/large bs=1M count=40 conv=fsync || echo full"), "full")

    def test_an_image_stays_one_if_a_folder_would_lose_something(self) -> None:
        env.make_ct(100, start=False, unprivileged=0, rootfs="local:0.03,quota=1", mp0="local:0.01,mp=/data")
        env.run("debugfs", "-w", "-R", "feature needs_recovery", f"{env.node.state_dir}/local/images/100/vm-100-disk-1.raw")
        for volume in ("rootfs", "mp0"):
            do("post", "lxc", 100, "move_volume", volume=volume, storage="butter", delete=1)
        self.assertEqual(volumes("butter"), [f"butter:100/vm-100-disk-{i}.raw" for i in (0, 1)])


def unmount(path: str) -> None:
    """A check of the removed storage may still use the mount."""
    wait_for(f"{path} to be free", 30, lambda: env.run("umount", path, check=False).returncode == 0, 0.2)


class Mounted(unittest.TestCase):
    def test_cephfs_holds_backups(self) -> None:
        path = f"{env.folder}/mnt/cephfs"
        rest.post("/storage", storage="files", content="backup,iso", path=path, **ceph.add_file_system())
        self.addCleanup(unmount, path)
        self.addCleanup(rest.delete, "/storage/files", force=1)
        self.addCleanup(remove_guests)
        do("post", "qemu", vmid=100, memory=32, scsi0="local:0.001")
        do("post", "vzdump", vmid=100, storage="files")
        do("post", "qemu", vmid=101, archive=volumes("files")[0], storage="local")
        self.assertEqual(os.listdir(path), [], "the folder below the mount was written")

    def start_gluster(self) -> str:
        """glusterd refuses a loopback address."""
        for folder in ("/var/lib/glusterd", "/var/log/glusterfs"):
            env.run("mount", "-t", "tmpfs", "none", folder)
        env.run("glusterd", "--pid-file", f"{env.folder}/glusterd.pid")
        wait_for("glusterd", 60, lambda: env.run("gluster", "volume", "list", check=False).returncode == 0, 0.2)
        env.run("gluster", "--mode=script", "volume", "create", "disks", f"{env.node.address}:{env.folder}/brick", "force")
        env.run("gluster", "volume", "start", "disks")
        return str(env.node.address)

    def check_transports(self, server: str) -> None:
        settings = {"storage": "other", "type": "glusterfs", "server": server, "volume": "disks",
                    "path": f"{env.folder}/mnt/other"}
        volid = do("post", "storage", "gluster", "content", vmid=100, filename="vm-100-disk-0.raw", size="1M")
        with self.assertRaisesRegex(ApiError, "not active"):  # the volume has only tcp
            rest.post("/storage", transport="rdma", **settings)
        for transport in ("tcp", "unix"):
            rest.post("/storage", transport=transport, **settings)
            self.assertEqual(volumes("other"), [volid.replace("gluster", "other")])
            self.assertEqual("--volfile-server=127.0.0.1" in env.run("ps", "-eww", "-o", "args").stdout, transport == "unix")
            rest.delete("/storage/other")
            unmount(settings["path"])
        do("delete", "storage", "gluster", "content", volid.replace("/", "%2F"))

    def test_glusterfs_runs_a_vm_and_may_hang(self) -> None:
        server, path = self.start_gluster(), f"{env.folder}/mnt/gluster"
        self.assertEqual(do("get", "scan", "glusterfs", server=server), [{"volname": "disks"}])
        rest.post("/storage", storage="gluster", type="glusterfs", server=server, volume="disks", path=path, format="qcow2")
        self.addCleanup(rest.delete, "/storage/gluster", force=1)
        do("post", "qemu", vmid=100, memory=32, scsi0="gluster:0.001", start=1)
        do("post", "qemu", 100, "snapshot", snapname="one")
        do("post", "qemu", 100, "clone", newid=101, snapname="one", full=1)
        remove_guests()
        self.check_transports(server)
        clone_at_once(self, "gluster")
        remove_guests()
        client = env.run("pgrep", "-x", "glusterfs").stdout.split()
        env.run("kill", "-STOP", *client)
        try:
            wait_for("the failure", 90, lambda: not do("get", "storage", "gluster", "status")["active"], 0.5)
            do("post", "qemu", vmid=100, memory=32, scsi0="local:0.001")
            do("delete", "qemu", 100)
            with self.assertRaisesRegex(ApiError, "storage 'gluster' is not active"):
                volumes("gluster")
        finally:
            env.run("kill", "-KILL", *client)
        wait_for("a new mount", 90, lambda: do("get", "storage", "gluster", "status")["active"], 0.5)
        self.assertEqual((volumes("gluster"), os.listdir(path)), ([], []))


if __name__ == "__main__":
    unittest.main(verbosity=2)
