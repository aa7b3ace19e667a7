#!/usr/bin/python3
"""Copies, exports and imports of volumes, the scan of a backup server, and a storage that becomes full."""
import os
import shlex
import struct
import subprocess
import unittest
from pathlib import Path
from typing import Any, cast

import support_path  # noqa: F401
from support.deploy import guests
from support.node import NodeEnv
from support.paths import BUILD
from support.plugins import detach_devices, install_plugins
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for

DATA = os.urandom(1 << 16) + bytes(3 << 20) + os.urandom(15 << 16)
STREAM = struct.pack("<Q", len(DATA)) + DATA
RAW = "local:100/vm-100-disk-0.raw"
env = cast(NodeEnv, None)


def setUpModule() -> None:
    global env
    env = NodeEnv()
    unittest.addModuleCleanup(detach_devices, env.folder)
    unittest.addModuleCleanup(env.stop)
    env.set_up_storage()
    install_plugins(env.node.state_dir)
    Path(env.folder, "strict").mkdir()
    env.rest.post("/storage", storage="strict", type="plugin", program="strict", path=f"{env.folder}/strict")
    Path(env.folder, "stream").write_bytes(STREAM)
    shell(f"pvesm import {RAW} raw+size stream")


def do(verb: str, *path: object, **params: Any) -> Any:
    answer = getattr(env.rest, verb)(env.path(*path), **params)
    return env.rest.wait(answer, 300) if str(answer).startswith("UPID:") else answer


def shell(script: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    done = env.run("env", f"ATOLL_RUN_DIR={env.node.run_dir}", f"PATH={BUILD}/bin:/usr/bin:/usr/sbin", "bash", "-eo",
                   "pipefail", "-c", f"cd {shlex.quote(env.folder)}; {script}", check=False, timeout=300)
    assert not check or done.returncode == 0, done.stderr
    return done


def copy(volid: str, target: str, rest: Rest | None = None) -> None:
    storage, name = volid.split(":")
    path = env.path("storage", storage, "content", name.replace("/", "%2F"))
    env.rest.wait((rest or env.rest).post(path, target=target), 300)


class Volumes(unittest.TestCase):
    def check_data(self, volid: str) -> None:
        """The strict plugin rounds a size up."""
        shell(f"pvesm export {volid} raw+size - | cat >exported")
        stream = Path(env.folder, "exported").read_bytes()
        self.assertEqual(struct.unpack_from("<Q", stream)[0], len(stream) - 8)
        self.assertTrue(stream[8:] == DATA.ljust(len(stream) - 8, b"\0"))

    def test_a_copy_converts_and_replaces_nothing(self) -> None:
        copy(RAW, "strict:vm-101-disk-3")
        copy("strict:vm-101-disk-3", "local:101/vm-101-disk-0.qcow2")
        self.check_data("local:101/vm-101-disk-0.qcow2")
        image = f"local:import/{os.path.basename(guests.DISK)}"
        for source, target in ((RAW, "strict:vm-101-disk-3"), (image, image)):
            with self.assertRaisesRegex(TaskError, "already exists"):
                copy(source, target)
        copy(image, image.replace("import/", "import/2"))
        shell(f"cmp {guests.DISK} $(pvesm path {image.replace('import/', 'import/2')})")

    def test_a_user_copies_no_disk_of_another_guest(self) -> None:
        env.rest.post("/access/users", userid="user@pve")
        token = env.rest.post("/access/users/user@pve/token/test", privsep=0)
        user = Rest(env.node.url, env.ca, f"{token['full-tokenid']}={token['value']}")
        env.rest.put("/access/acl", path="/vms/102", users="user@pve", roles="PVEVMAdmin")
        env.rest.put("/access/acl", path="/storage", users="user@pve", roles="PVEDatastoreUser")
        own = "local:102/vm-102-disk-0.raw"
        copy(RAW, own)
        copy(own, "strict:vm-102-disk-0", user)
        for source, target in ((RAW, "strict:vm-102-disk-1"), (own, "strict:vm-100-disk-1")):
            with self.assertRaisesRegex(ApiError, "403"):
                copy(source, target, user)

    def test_each_format_returns_its_data(self) -> None:
        self.assertEqual(shell(f"pvesm import {RAW} raw+size - --allow-rename 1 <stream").stdout,
                         "successfully imported 'local:100/vm-100-disk-1.raw'\n")
        shell("pvesm import strict:vm-103-disk-0 raw+size stream")
        self.check_data("strict:vm-103-disk-0")
        for kind in ("qcow2", "vmdk"):
            first, second = (f"local:103/vm-103-{name}.{kind}" for name in ("a", "b"))
            copy(RAW, first)
            shell(f"pvesm export {first} {kind}+size - | pvesm import {second} {kind}+size -")
            self.check_data(second)
        first, second = (f"local:103/subvol-103-disk-{number}.subvol" for number in (0, 1))
        shell(f"pvesm alloc local 103 subvol-103-disk-0.subvol 0 --format subvol; cp stream $(pvesm path {first});"
              f"chown 100000 $(pvesm path {first})/stream; pvesm export {first} tar+size folder;"
              f"pvesm import {second} tar+size folder; cmp stream $(pvesm path {second})/stream")
        self.assertEqual(shell(f"stat -c %u $(pvesm path {second})/stream").stdout, "100000\n")

    def test_a_bad_stream_leaves_no_volume(self) -> None:
        shell("qemu-img create -f qcow2 -F raw -b $PWD/stream linked.qcow2; qemu-img convert -O qcow2 stream whole.qcow2")
        for cause, data, name, kind in (
                ("ends too early", "head -c 1M stream", "vm-104-a.raw", "raw"),
                ("has more than", "cat stream stream", "vm-104-a.raw", "raw"),
                ("depends on another file", "head -c 8 stream; cat linked.qcow2", "vm-104-a.qcow2", "qcow2"),
                ("damaged or incomplete", "head -c 8 stream; head -c 500K whole.qcow2", "vm-104-a.qcow2", "qcow2"),
                ("ends too early", "head -c 8 stream; tar c stream | head -c -10240", "subvol-104-a.subvol", "tar")):
            self.assertIn(cause, shell(f"({data}) | pvesm import local:104/{name} {kind}+size -", check=False).stderr)
        self.assertEqual(list(Path(env.node.state_dir, "local/images/104").glob("*")), [])
        self.assertIn("File exists", shell(f"pvesm export {RAW} raw+size stream", check=False).stderr)


class RemovedStorage(unittest.TestCase):
    def test_a_guest_stays_unlocked_and_can_be_restored(self) -> None:
        for name, content in (("old", "images"), ("archives", "backup")):
            env.rest.post("/storage", storage=name, type="dir", path=f"{env.folder}/{name}", content=content)
        do("post", "qemu", vmid=400, memory=32, scsi0="old:0.001,format=qcow2")
        do("post", "vzdump", vmid=400, storage="archives")
        do("post", "qemu", 400, "snapshot", snapname="one")
        self.assertIn("is in use by VM 400 (scsi0)", shell("atoll storage delete old", check=False).stderr)
        self.assertIn("is still named by VM 400 (scsi0)", shell("atoll storage delete old --force 1").stderr)
        self.assertIn("Add the storage 'old' again", shell("atoll cluster check", check=False).stdout)
        with self.assertRaisesRegex(TaskError, "storage 'old' does not exist"):
            do("delete", "qemu", 400, "snapshot", "one")
        self.assertNotIn("lock", do("get", "qemu", 400, "config"))
        archive = do("get", "storage", "archives", "content")[0]["volid"]
        do("post", "qemu", vmid=400, archive=archive, storage="local", force=1)
        settings = do("get", "qemu", 400, "config")
        self.assertEqual((settings.get("lock"), settings["scsi0"].split(":")[0]), (None, "local"))
        do("delete", "qemu", 400)


class Scans(unittest.TestCase):
    def test_a_backup_server_lists_its_stores(self) -> None:
        env.atoll("datastore", "create", "store", "/srv/store", "--storage", "store", timeout=300)
        storage = env.rest.get("/storage/store")
        login = {key: storage[key] for key in ("server", "port", "username", "fingerprint") if key in storage}
        password = shell("atoll store show priv/storage/store.pw").stdout.strip()
        self.assertEqual([row["store"] for row in do("get", "scan", "pbs", password=password, **login)], ["store"])
        with self.assertRaisesRegex(ApiError, "500 cannot use the backup server"):
            do("get", "scan", "pbs", password="wrong", **login)


class FullStorage(unittest.TestCase):
    def test_a_vm_waits_for_space_and_loses_nothing(self) -> None:
        def status() -> Any:
            return do("get", "qemu", 110, "status", "current")
        shell("mkdir small; mount -t tmpfs -o size=4M none small")
        env.rest.post("/storage", storage="small", type="dir", path=f"{env.folder}/small", content="images")
        env.make_vm(110, virtio1="small:0.015625,format=raw")
        self.addCleanup(do, "post", "qemu", 110, "status", "stop")
        env.wait_for_agent(110, 300)
        script = ("sleep 2; head -c 8388608 /dev/urandom >/dev/data; "
                  "dd if=/dev/data of=/dev/vdb bs=64k conv=fsync && md5sum /dev/data")
        pid = do("post", "qemu", 110, "agent", "exec", command=["/bin/sh", "-c", script])["pid"]
        wait_for("the pause", 120, lambda: status().get("qmpstatus") == "io-error", 0.2)
        self.assertEqual(status()["pause-reason"], "no space for virtio1")
        shell("mount -o remount,size=32M small")
        do("post", "qemu", 110, "status", "resume")
        result = wait_for("the write", 120, lambda: (
            found := do("get", "qemu", 110, "agent", "exec-status", pid=pid))["exited"] and found)
        self.assertEqual(result["out-data"][:32], shell("head -c 8M small/images/110/*.raw | md5sum").stdout[:32])


if __name__ == "__main__":
    unittest.main(verbosity=2)
