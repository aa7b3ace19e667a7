#!/usr/bin/python3
"""Backups and restores of VMs, with a real QEMU. vma.py and the stand-in server of pbswire.py check the formats."""
import json
import random
import signal
import subprocess
import sys
import time
import unittest
import urllib.parse
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.guest_identity import without_identity
from support.node import NodeEnv
from support.paths import TOP
from support.rest import ApiError, Rest, TaskError
from support.skips import FULL
from support.wait import wait_for

FORMATS = Path(TOP, "tests", "formats")
MIB = 1 << 20
LIVE = 200
LOAD = ("while [ ! -e /tmp/stop ]; do for disk in vdb sda; do "
        "dd if=/dev/urandom of=/dev/$disk bs=4k count=3 seek=$((RANDOM % 2000)) oflag=direct; done; done 2>/dev/null")
# In the mode suspend, the guest is paused in pre-restart, so a copy of a disk shows what the backup must contain.
# The transfer begins only after the guest has changed the disk again.
HOOK = """#!/bin/sh
for copy in {folder}/expected-*; do
    disk=$(readlink "{folder}/disk-${{copy##*-}}")
    case $1 in
    pre-restart) qemu-img convert -U "$disk" "$copy" || exit 1 ;;
    post-restart) timeout 60 sh -c "while qemu-img compare -qU $disk $copy; do sleep 0.1; done" || exit 1 ;;
    esac
done
"""
# The transfer begins when the test removes the file `waiting`.
WAITING_HOOK = """#!/bin/sh
[ "$1" = post-restart ] || exec {folder}/hook "$@"
touch {folder}/waiting
timeout 60 sh -c "while [ -e {folder}/waiting ]; do sleep 0.02; done"
"""


def run(*words: object) -> str:
    return subprocess.run([str(word) for word in words], check=True, capture_output=True, text=True).stdout


class VmCase(unittest.TestCase):
    env: NodeEnv
    top: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        cls.top = Path(env.node.state_dir)
        env.set_up_storage()
        server = subprocess.Popen(env.node.enter(sys.executable, str(FORMATS / "pbswire.py"), "serve", str(cls.top / "server"),
                                                 "18007"), stdout=subprocess.PIPE, text=True)
        cls.addClassCleanup(server.kill)
        assert server.stdout is not None
        store = {"type": "pbs", "server": "127.0.0.1", "port": 18007, "datastore": "test", "username": "test@pbs",
                 "password": "secret", "fingerprint": server.stdout.readline().split()[-1]}
        env.rest.post("/storage", storage="plain", namespace="plain", **store)
        env.rest.post("/storage", storage="vault", namespace="vault", **store, **{"encryption-key": "autogen"})
        for name in ("files", "tiny"):
            (cls.top / name).mkdir()
        env.run("mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", str(cls.top / "tiny"))
        for name in ("files", "tiny"):
            env.rest.post("/storage", storage=name, type="dir", path=str(cls.top / name), content="backup,images")
        (cls.top / "work").mkdir()
        for name, text in (("hook", HOOK), ("waiting-hook", WAITING_HOOK)):
            (cls.top / "work" / name).write_text(text.format(folder=cls.top / "work"))
            (cls.top / "work" / name).chmod(0o755)

    # --- helpers ---

    def log(self, upid: str) -> str:
        return "\n".join(self.env.rest.log_of(self.env.path("tasks", urllib.parse.quote(upid, safe=""))))

    def do(self, *path: object, **params: Any) -> str:
        upid = self.env.rest.post(self.env.path(*path), **params)
        self.env.rest.wait(upid)
        return self.log(upid)

    def fails(self, text: str, *path: object, **params: Any) -> None:
        with self.assertRaises((ApiError, TaskError)) as caught:
            self.do(*path, **params)
        self.assertIn(text, str(caught.exception))

    def config(self, vmid: int) -> dict[str, Any]:
        return self.env.rest.get(self.env.path("qemu", vmid, "config"))

    def status(self, vmid: int) -> str:
        return self.env.rest.get(self.env.path("qemu", vmid, "status", "current"))["qmpstatus"]

    def disk(self, vmid: int, drive: str) -> Path:
        storage, name = self.config(vmid)[drive].split(",")[0].split(":")
        return self.top.joinpath(storage, "images", *name.split("/")[-2:])

    def volumes(self, vmid: int) -> list[str]:
        return sorted(path.name for path in self.top.glob(f"*/images/{vmid}/*"))

    def write(self, vmid: int, drive: str, *commands: str) -> None:
        path = self.disk(vmid, drive)
        run("qemu-io", "-f", path.suffix[1:], *(word for command in commands for word in ("-c", "write " + command)), path)

    def assert_same(self, left: Path, right: Path) -> None:
        run("qemu-img", "compare", "-U", left, right)

    def backups(self, storage: str, vmid: int) -> list[str]:
        rows = self.env.rest.get(self.env.path("storage", storage, "content"), content="backup", vmid=vmid)
        return [row["volid"] for row in sorted(rows, key=lambda row: row["ctime"])]

    def back_up(self, vmid: int, storage: str, **options: Any) -> str:
        time.sleep(1 - time.time() % 1)  # a backup is named after its second
        return self.do("vzdump", vmid=vmid, storage=storage, **options)

    def restore(self, vmid: int, storage: str, origin: int, /, **options: Any) -> str:
        return self.do("qemu", vmid=vmid, archive=self.backups(storage, origin)[-1], **options)

    def shell(self, command: str, vmid: int = LIVE, waits: bool = True) -> str:
        agent = self.env.path("qemu", vmid, "agent")
        self.env.wait_for_agent(vmid, 240)
        pid = self.env.rest.post(agent + "/exec", command=["/bin/sh", "-c", command])["pid"]
        if not waits:
            return ""
        status = wait_for(command, 120, lambda: (s := self.env.rest.get(agent + "/exec-status", pid=pid))["exited"] and s, 0.1)
        self.assertEqual(status["exitcode"], 0, status)
        return status.get("out-data", "").strip()

    def wait_idle(self) -> None:
        def idle() -> bool:
            return not (any(row.get("lock") for row in self.env.rest.get(self.env.path("qemu")))
                        or self.env.rest.get(self.env.path("tasks"), source="active"))
        wait_for("the end of all tasks and locks", 90, idle, 0.1)

    def kill_at(self, point: str, *path: object, **params: Any) -> None:
        (self.top / "compute-agent" / "crash-at").write_text(point + "\n")
        self.fails("interrupted", *path, **params)
        self.wait_idle()

    def qemu_io(self, vmid: int, command: str) -> str:
        return self.env.rest.post(self.env.path("qemu", vmid, "monitor"), command=f'qemu-io -d ua-scsi0 "{command}"')

    def hold_live_restore(self, vmid: int, archive: str, **options: Any) -> tuple[str, str]:
        """Returns the task and the pid of its worker, which has begun to copy the first disk."""
        (self.top / "compute-agent" / "crash-at").write_text("vm-restore-pulling hold\n")
        upid = self.env.rest.post(self.env.path("qemu"), vmid=vmid, archive=archive, **{"live-restore": 1}, **options)
        return upid, wait_for("the held worker", 120, lambda: self.env.run(
            "pgrep", "-r", "T", "-f", f":qmrestore:{vmid}:", check=False).stdout.strip(), 0.2)

    def foreign_archive(self, vmid: int, config: str, image: bytes = bytes(512), firewall: str = "[OPTIONS]\n") -> str:
        work = self.top / "work"
        for name, content in (("conf", config.encode()), ("fw", firewall.encode()), ("image", image)):
            (work / name).write_bytes(content)
        name = f"vzdump-qemu-{vmid}-2020_01_01-00_00_00.vma"
        (self.top / "files" / "dump").mkdir(exist_ok=True)
        run(sys.executable, FORMATS / "vma.py", "create", self.top / "files" / "dump" / name, "-c",
            f"qemu-server.conf={work}/conf", "-c", f"qemu-server.fw={work}/fw", "-d", f"drive-scsi0={work}/image")
        return f"files:backup/{name}"

    def archive_path(self, vmid: int) -> Path:
        return self.top / "files" / "dump" / self.backups("files", vmid)[-1].split("/")[-1]


class VmBackup(VmCase):
    # --- stopped guests ---

    def test_archives_bring_back_every_disk_and_the_settings(self) -> None:
        self.do("qemu", vmid=100, name="first", description="two\nlines", scsi0="local:0.01,format=qcow2", sata1="local:0.005",
                scsi2="local:0.001,backup=0", ide2="local:cloudinit", efidisk0="local:1", tpmstate0="local:1", net0="virtio")
        self.write(100, "scsi0", "-P 1 4k 5M", "-P 2 10M 512")
        for drive in ("sata1", "efidisk0", "tpmstate0"):
            self.write(100, drive, "-P 3 8k 12k")
        before = self.config(100)
        for vmid, compress in enumerate(("zstd", "gzip", "lzo", "0"), 101):
            self.back_up(100, "files", compress=compress)
            self.restore(vmid, "files", 100, storage="files", unique=int(compress == "0"), cores=2)
            for drive in ("scsi0", "sata1", "efidisk0", "tpmstate0"):
                self.assert_same(self.disk(100, drive), self.disk(vmid, drive))
            after = self.config(vmid)
            self.assertEqual((after["description"], after["cores"]), (before["description"], 2))
            self.assertEqual([key for key in ("net0", "smbios1", "vmgenid") if after[key] == before[key]],
                             [] if compress == "0" else ["net0"])
            self.assertEqual({"scsi2", "lock"} & set(after), set())
            self.assertIn(f"files:{vmid}/vm-{vmid}-cloudinit", after["ide2"])
        run(sys.executable, FORMATS / "vma.py", "extract", self.archive_path(100), self.top / "work" / "100")
        self.assert_same(self.disk(100, "scsi0"), self.top / "work" / "100" / "drive-scsi0.raw")
        text = self.env.rest.get(self.env.path("vzdump", "extractconfig"), volume=self.backups("files", 100)[0])
        self.assertEqual(text, without_identity((self.top / "work" / "100" / "qemu-server.conf").read_text()))
        self.assertIn("#qmdump#map:tpmstate0:drive-tpmstate0-backup:local:raw:\n", text)

    def test_a_foreign_archive_restores_and_keeps_its_firewall_rules(self) -> None:
        image = random.Random(1).randbytes(70000) + bytes(MIB) + b"end".ljust(4752, b"\0")
        config = ("name: foreign\nnovelty: 1\nparent: old\nlock: backup\nscsi0: lvm:vm-5-disk-0,size=1M\n"
                  "scsi1: local:100/vm-100-disk-0.raw\n"
                  "unused0: local:100/vm-100-disk-1.raw\n#qmdump#map:scsi0:drive-scsi0:lvm:raw:\n\n[old]\nname: old\n")
        archive = self.foreign_archive(110, config, image, "[RULES]\nOUT DROP\n")
        self.fails("'lvm' does not exist", "qemu", vmid=110, archive=archive)
        self.fails("change it after the restore", "qemu", vmid=110, archive=archive, scsi0="local:1")
        log = self.do("qemu", vmid=110, archive=archive, storage="local")
        for text in ("scsi1: the disk", "unused0: the disk", "novelty: the setting"):
            self.assertIn(text + " does not come back", log)
        self.assertIn("restoring the firewall rules and options of the backup", log)
        self.assertEqual(self.disk(110, "scsi0").read_bytes(), image)
        self.assertEqual({"parent", "lock", "scsi1", "unused0"} & set(self.config(110)), set())
        self.do("qemu", 110, "template")
        self.back_up(110, "files")
        run(sys.executable, FORMATS / "vma.py", "extract", self.archive_path(110), self.top / "work" / "110")
        self.assertEqual((self.top / "work" / "110" / "qemu-server.fw").read_text(), "[RULES]\nOUT DROP\n")
        self.restore(111, "files", 110)
        self.assertEqual((self.volumes(111), self.config(111)["template"]), (["base-111-disk-0.raw"], 1))

    def test_the_archive_of_a_container_shows_its_settings_and_is_no_vm(self) -> None:
        folder = self.top / "work" / "etc" / "vzdump"
        folder.mkdir(parents=True)
        (folder / "pct.conf").write_text("hostname: other\n")
        (self.top / "files" / "dump").mkdir(exist_ok=True)
        name = "vzdump-lxc-115-2020_01_01-00_00_00.tar"
        run("tar", "-C", self.top / "work", "-cf", self.top / "files" / "dump" / name, "./etc/vzdump/pct.conf")
        text = self.env.rest.get(self.env.path("vzdump", "extractconfig"), volume=f"files:backup/{name}")
        self.assertEqual(text, "hostname: other\n")
        self.fails("not the backup of a virtual machine", "qemu", vmid=115, archive=f"files:backup/{name}")

    def test_a_restore_needs_the_privileges_of_a_creation(self) -> None:
        rest = self.env.rest
        rest.post("/access/users", userid="restorer@pve", password="a password of tests")
        for path, role in (("/vms/120", "PVEVMAdmin"), ("/storage/files", "PVEDatastoreUser")):
            rest.put("/access/acl", path=path, users="restorer@pve", roles=role)
        user = Rest(self.env.node.url, self.env.ca)
        user.login("restorer@pve", "a password of tests")
        disk = "scsi0: files:120/vm-120-disk-0.raw\n"

        def denied(text: str, archive: str, **more: Any) -> None:
            with self.assertRaises(ApiError) as caught:
                user.post(self.env.path("qemu"), vmid=120, archive=archive, **more)
            self.assertEqual(caught.exception.status, 403, caught.exception)
            self.assertIn(text, str(caught.exception))
        for text, line in (("args", "args: -S"), ("scsi1", "scsi1: /dev/absent"), ("serial0", "serial0: /dev/ttyS9"),
                           ("hostpci0", "hostpci0: 0000:ff:00.0"), ("hookscript", "hookscript: files:snippets/x"),
                           ("Datastore.Allocate", "ide2: files:100/vm-100-disk-0.raw,media=cdrom"),
                           ("SDN.Use", "net0: virtio,bridge=vmbr0")):
            denied(text, self.foreign_archive(120, f"{disk}{line}\n"))
        denied("VM.Backup", self.foreign_archive(121, disk))
        denied("Sys.Modify", str(self.archive_path(121)))
        denied("/storage/local", self.foreign_archive(120, disk), storage="local")
        rest.wait(user.post(self.env.path("qemu"), vmid=120, archive=self.foreign_archive(120, disk)))

    def test_extractconfig_hides_the_password_and_reads_a_path_with_sys_modify(self) -> None:
        path, rest = self.env.path("vzdump", "extractconfig"), self.env.rest
        config = "cipassword: $5$salt$hash\nname: kept\nscsi0: files:122/vm-122-disk-0.raw\n"
        volume = self.foreign_archive(122, config)
        masked = config.replace("$5$salt$hash", "**********")
        self.assertEqual(rest.get(path, volume=volume), masked)
        self.do("qemu", vmid=122, archive=volume)
        self.assertIn("$5$salt$hash", self.env.atoll("store", "show", f"nodes/{self.env.name}/qemu-server/122.conf").stdout)
        rest.post("/access/roles", roleid="Modifier", privs="Sys.Modify")
        rest.post("/access/users", userid="reader@pve", password="a password of tests")
        user = Rest(self.env.node.url, self.env.ca)
        user.login("reader@pve", "a password of tests")
        self.assertRaisesRegex(ApiError, "Sys.Modify", user.get, path, volume=str(self.archive_path(122)))
        rest.put("/access/acl", path="/", users="reader@pve", roles="Modifier")
        self.assertEqual(user.get(path, volume=str(self.archive_path(122))), masked)

    def test_the_parser_of_an_image_has_no_privileges(self) -> None:
        self.env.rest.wait(self.env.rest.post(self.env.path("qemu"), vmid=179, scsi0="local:0.1,format=qcow2"))
        self.write(179, "scsi0", "-P 1 0 64M")
        upid = self.env.rest.post(self.env.path("vzdump"), vmid=179, storage="files", bwlimit=8192)
        pid = wait_for("qemu-nbd", 60, lambda: self.env.run("pgrep", "-x", "qemu-nbd", check=False).stdout.strip(), 0.05)
        status = self.env.run("cat", f"/proc/{pid}/status").stdout
        self.assertRegex(status, r"(?s)Uid:\t[1-9].*CapPrm:\t0+\n")
        self.env.rest.wait(upid)

    def test_a_short_tpm_state_is_padded(self) -> None:
        self.do("qemu", vmid=123, tpmstate0="local:1")
        state = random.Random(2).randbytes(2240)
        self.disk(123, "tpmstate0").write_bytes(state)
        self.back_up(123, "files")
        run(sys.executable, FORMATS / "vma.py", "extract", self.archive_path(123), self.top / "work" / "123")
        self.assertTrue((self.top / "work/123/drive-tpmstate0-backup.raw").read_bytes() == state.ljust(4 * MIB, b"\0"))

    def test_a_forced_restore_removes_the_snapshots_of_the_disks_that_it_keeps(self) -> None:
        self.do("qemu", vmid=124, memory=64, freeze=1, scsihw="virtio-scsi-pci", scsi0="local:0.001,format=qcow2",
                scsi1="local:0.001,format=qcow2,backup=0")
        self.back_up(124, "files")
        for live in (0, 1):
            self.do("qemu", 124, "snapshot", snapname="again")
            self.assertIn("again", run("qemu-img", "snapshot", "-l", self.disk(124, "scsi1")))
            self.restore(124, "files", 124, force=1, **{"live-restore": live})
            self.do("qemu", 124, "status", "stop")
            self.assertEqual(run("qemu-img", "snapshot", "-l", self.disk(124, "scsi1")), "")

    def test_a_disk_that_was_shrunk_and_grown_again_is_read_in_full(self) -> None:
        self.do("qemu", vmid=145, scsi0="local:0.03125,format=qcow2")
        self.write(145, "scsi0", "-P 1 0 20M")
        self.back_up(145, "vault")
        self.assertIn("scsi0: incremental", self.back_up(145, "vault"))
        # The cuts lie inside the last chunk with data, and between two chunks.
        for size, preallocation in (("19M", "off"), ("8M", "off"), ("4M", "full")):
            run("qemu-img", "resize", "--shrink", self.disk(145, "scsi0"), size)
            run("qemu-img", "resize", f"--preallocation={preallocation}", self.disk(145, "scsi0"), "32M")
            self.assertIn("scsi0: full", self.back_up(145, "vault"))
            self.restore(146, "vault", 145, force=1)
            self.assert_same(self.disk(145, "scsi0"), self.disk(146, "scsi0"))
        self.assertIn("scsi0: full", self.back_up(145, "vault", **{"read-all": 1}))
        self.assertIn("scsi0: incremental", self.back_up(145, "vault"))

    def test_a_failed_or_killed_restore_leaves_the_old_guest(self) -> None:
        self.do("qemu", vmid=130, scsi0="local:0.01,format=qcow2", scsi1="local:0.001,backup=0")
        self.write(130, "scsi0", "-P 1 0 5M")
        for compress in ("zstd", "0"):
            self.back_up(130, "files", compress=compress)
        self.write(130, "scsi0", "-P 2 0 1M")
        self.env.rest.put(self.env.path("qemu", 130, "config"), scsi2="local:0.001")
        before = (self.config(130), self.volumes(130))
        for volid in self.backups("files", 130):
            path = self.top / "files" / "dump" / volid.split("/")[-1]
            whole = path.read_bytes()
            flipped = bytearray(whole)
            flipped[12830 if path.suffix == ".vma" else -1] ^= 1  # in a checksum
            for damaged in (whole[:100], whole[:-512], flipped):
                path.write_bytes(damaged)
                with self.subTest(volid=volid, missing_bytes=len(whole) - len(damaged)):
                    self.fails(volid, "qemu", vmid=130, archive=volid, force=1)
            path.write_bytes(whole)
        self.fails("already exists", "qemu", vmid=130, archive=volid)
        for step in ("locked", "moving", "filled") if FULL else ("moving",):
            self.kill_at(f"vm-restore-{step}", "qemu", vmid=130, archive=volid, force=1)
            self.kill_at(f"vm-restore-{step}", "qemu", vmid=131, archive=volid)
        self.assertEqual((self.config(130), self.volumes(130)), before)
        self.assertEqual((self.volumes(131), self.env.rest.get("/cluster/nextid", vmid=131)), ([], "131"))
        self.kill_at("vm-restore-worked", "qemu", vmid=130, archive=volid, force=1)
        run("qemu-io", "-c", "read -P 1 0 5M", self.disk(130, "scsi0"))
        after = self.config(130)
        self.assertEqual((after["scsi1"], after["smbios1"], after["unused0"], len(self.volumes(130))),
                         (before[0]["scsi1"], before[0]["smbios1"], before[0]["scsi2"].split(",")[0], 3))

    def test_bitmaps_follow_changes_and_yield_to_a_rollback_and_a_resize(self) -> None:
        def back_up(storage: str, expected: str) -> None:
            self.assertIn("drive-scsi0: " + expected, self.back_up(140, storage))
            self.restore(141, storage, 140, force=1)
            self.assert_same(self.disk(140, "scsi0"), self.disk(141, "scsi0"))
        self.do("qemu", vmid=140, scsi0="local:0.03125,format=qcow2")
        self.write(140, "scsi0", "-P 1 0 9M")
        self.do("qemu", 140, "snapshot", snapname="one")
        back_up("plain", "full")
        back_up("vault", "full")
        self.write(140, "scsi0", "-P 2 5M 4k", "-P 3 31M 1M")
        back_up("plain", "incremental, read 8.0 of 32.0 MiB")
        self.assertIn("incremental, read 0.0 of", self.back_up(140, "plain"))
        self.env.rest.wait(self.env.rest.delete(self.env.path("storage", "plain", "content", self.backups("plain", 140)[-1])))
        back_up("plain", "full")
        back_up("vault", "incremental, read 8.0 of")
        self.assertEqual(run("qemu-img", "info", self.disk(140, "scsi0")).count("atoll-backup-"), 2)
        run("qemu-img", "bitmap", "--add", self.disk(140, "scsi0"), "atoll-replica-1")
        self.do("qemu", 140, "snapshot", "one", "rollback")
        back_up("plain", "full")
        self.env.rest.wait(self.env.rest.put(self.env.path("qemu", 140, "resize"), disk="scsi0", size="+1M"))
        back_up("plain", "full")
        self.env.rest.wait(self.env.rest.delete(self.env.path("qemu", 140, "snapshot", "one")))
        self.do("qemu", 140, "template")
        self.do("qemu", 140, "clone", newid=142)
        self.back_up(142, "plain")
        self.restore(141, "plain", 142, force=1)
        self.assert_same(self.disk(140, "scsi0"), self.disk(141, "scsi0"))

    # --- guests that have a QEMU process but do not boot ---

    def test_bitmaps_survive_a_restart_and_a_move_but_no_crash(self) -> None:
        def crash() -> None:
            self.qemu_io(150, "flush")
            self.env.run("kill", "-KILL", str(self.env.qemu_pids()[0]))  # for the disk, this is a power loss
            wait_for("the guest to stop", 60, lambda: self.status(150) == "stopped")

        def back_up(expected: str) -> None:
            self.assertIn("drive-scsi0: " + expected, self.back_up(150, "vault"))
            self.restore(151, "vault", 150, force=1)
            self.assert_same(self.disk(150, "scsi0"), self.disk(151, "scsi0"))
        self.do("qemu", vmid=150, memory=64, scsihw="virtio-scsi-pci", scsi0="local:0.015625,format=qcow2", freeze=1, start=1)
        self.addCleanup(self.do, "qemu", 150, "status", "stop")
        self.back_up(150, "vault")
        self.assertIn(self.status(150), ("paused", "prelaunch"))
        self.qemu_io(150, "write -P 1 0 4k")
        self.do("qemu", 150, "status", "stop")
        self.do("qemu", 150, "status", "start")
        self.do("qemu", 150, "move_disk", disk="scsi0", storage="files", delete=1)
        self.do("qemu", 150, "snapshot", snapname="one")
        self.qemu_io(150, "write -P 2 9M 4k")
        self.qemu_io(150, "flush")
        back_up("incremental, read 8.0 of")
        self.do("qemu", 150, "status", "stop")
        self.do("qemu", 150, "status", "start")
        self.qemu_io(150, "write -P 3 5M 4k")
        crash()
        back_up("full")
        self.do("qemu", 150, "status", "start")
        crash()
        self.do("qemu", 150, "status", "start")
        self.env.rest.wait(self.env.rest.put(self.env.path("qemu", 150, "resize"), disk="scsi0", size="+1M"))

    def back_up_while_erasing(self, vmid: int, storage: str) -> str:
        """The guest zeroes, trims and overwrites blocks after the backup's moment, and before the mover reads them."""
        self.qemu_io(vmid, "flush")
        upid = self.start_exact_backup(vmid, storage, ("scsi0",), "waiting-hook")
        wait_for("the moment of the backup", 60, (self.top / "work" / "waiting").exists)
        # In this order: all data of a chunk, twice; the first cluster, the middle and a part of a cluster of a full chunk.
        for command in ("write -z -u 0 128k", "discard 4M 128k", "write -z 8M 64k", "discard 9M 1M", "write -z 10244k 4k",
                        "write -P 9 11M 64k", "write -P 9 12M 64k", "flush"):
            self.qemu_io(vmid, command)
        (self.top / "work" / "waiting").unlink()
        self.assertRaises(subprocess.CalledProcessError, self.assert_same, self.top / "work" / "expected-scsi0",
                          self.disk(vmid, "scsi0"))
        return self.check_exact_backup(upid, vmid, storage, ("scsi0",))

    def test_blocks_that_the_guest_zeroes_or_trims_stay_in_the_backup(self) -> None:
        def fill(vmid: int) -> None:
            for command in ("write -P 1 0 128k", "write -P 2 4M 128k", "write -P 3 8M 4M"):
                self.qemu_io(vmid, command)
        settings = {"memory": 64, "scsihw": "virtio-scsi-pci", "freeze": 1}
        self.do("qemu", vmid=170, scsi0="local:0.015625,discard=on", **settings)
        self.do("qemu", vmid=171, scsi0="local:0.015625,discard=on,format=qcow2", **settings)
        self.do("qemu", vmid=172, scsi0="local:0.015625,discard=on,format=qcow2", **settings)
        self.write(172, "scsi0", "-P 4 14M 1M")
        self.do("qemu", 172, "template")
        self.do("qemu", 172, "clone", newid=173)
        for vmid in (170, 171, 173):
            self.do("qemu", vmid, "status", "start")
            self.addCleanup(self.do, "qemu", vmid, "status", "stop")
            for storage, kind in (("files", ""), ("plain", ": full"), ("plain", ": incremental")):
                with self.subTest(vmid=vmid, storage=storage, kind=kind):
                    fill(vmid)
                    self.assertIn(kind, self.back_up_while_erasing(vmid, storage))
            with self.subTest(vmid=vmid, kind="the next backup has the erased blocks"):
                self.assertIn(": incremental", self.back_up(vmid, "plain"))
                self.restore(201, "plain", vmid, force=1)
                self.assert_same(self.disk(vmid, "scsi0"), self.disk(201, "scsi0"))

    def test_a_live_restore_runs_on_the_backup(self) -> None:
        live = {"live-restore": 1, "force": 1}
        self.do("qemu", vmid=160, memory=64, scsihw="virtio-scsi-pci", scsi0="local:0.01", sata0="local:0.01", freeze=1,
                efidisk0="local:1")
        for drive in ("scsi0", "sata0", "efidisk0"):
            self.write(160, drive, "-P 1 4k 100k")
        for storage in ("files", "vault"):
            self.back_up(160, storage)
            self.restore(161, storage, 160, **live)
            self.do("qemu", 161, "status", "stop")
            for drive in ("scsi0", "sata0", "efidisk0"):
                self.assert_same(self.disk(160, drive), self.disk(161, drive))
        before = (self.config(161), self.volumes(161))
        self.kill_at("vm-restore-pulling", "qemu", vmid=161, archive=self.backups("files", 160)[-1], **live,
                     **{"keep-writes": 0})
        self.assertEqual((self.config(161), self.volumes(161)), before)
        wait_for("the guest to stop", 60, lambda: self.status(161) == "stopped")
        self.back_up(160, "files", compress="zstd")
        self.assertIn("after the whole archive", self.restore(161, "files", 160, **live))
        self.assertEqual(len(self.env.qemu_pids()), 1)
        self.do("qemu", 161, "status", "stop")

    def test_a_live_restore_copies_no_holes(self) -> None:
        self.do("qemu", vmid=166, memory=64, scsihw="virtio-scsi-pci", scsi0="local:0.0625", freeze=1)
        self.write(166, "scsi0", "-P 1 33M 4k")
        for storage in ("files", "plain"):
            self.back_up(166, storage)
            self.restore(167, storage, 166, force=1, **{"live-restore": 1})
            self.do("qemu", 167, "status", "stop")
            self.assert_same(self.disk(166, "scsi0"), self.disk(167, "scsi0"))
            extents = json.loads(run("qemu-img", "map", "--output=json", self.disk(167, "scsi0")))
            self.assertLessEqual(sum(row["length"] for row in extents if row["present"]), 4 * MIB, storage)

    def test_statistics_do_not_crash_qemu_at_the_end_of_a_live_restore(self) -> None:
        def qmp(command: str, arguments: dict[str, Any]) -> Any:
            text = json.dumps({"execute": command, "arguments": arguments})
            return json.loads(self.env.run("virsh", "qemu-monitor-command", "atoll-165", text).stdout)["return"]

        def current() -> dict[str, Any]:
            return self.env.rest.get(self.env.path("qemu", 165, "status", "current"))
        self.do("qemu", vmid=164, memory=64, scsihw="virtio-scsi-single", scsi0="local:0.001", scsi1="local:0.001", freeze=1)
        self.back_up(164, "files")
        upid, worker = self.hold_live_restore(165, self.backups("files", 164)[-1])
        # libvirt dismisses its own jobs within milliseconds. This one stays until the agent's next sample, within 3 s.
        disk = next(row["inserted"]["node-name"] for row in qmp("query-block", {}) if row["qdev"] == "ua-scsi1")
        qmp("block-stream", {"job-id": "ended", "device": disk, "auto-dismiss": False})
        wait_for("the end of the job", 60, lambda: {"id": "ended", "type": "stream", "status": "concluded"}.items()
                 <= next(job for job in qmp("query-jobs", {}) if job["id"] == "ended").items())
        time.sleep(4)
        self.assertEqual(current()["status"], "running")
        qmp("job-dismiss", {"id": "ended"})
        self.env.run("kill", "-CONT", worker)
        self.env.rest.wait(upid)
        wait_for("the statistics of the disks", 60, lambda: current().get("blockstat"), 0.2)
        self.do("qemu", 165, "status", "stop")

    def test_a_guest_boots_and_writes_during_a_live_restore(self) -> None:
        self.env.make_vm(162, start=False, scsihw="virtio-scsi-single", scsi0="local:0.01,iothread=1")
        self.write(162, "scsi0", "-P 1 4k 100k")
        self.back_up(162, "vault")
        upid, worker = self.hold_live_restore(163, self.backups("vault", 162)[-1])
        self.shell("echo kept > /mark; head -c 4096 /dev/zero | tr '\\0' '\\2' | dd of=/dev/sda bs=4k seek=2; sync", 163)
        self.assertEqual(self.config(163)["lock"], "restore")
        self.shell("while :; do date > /load; sync; done", 163, waits=False)
        self.env.run("kill", "-CONT", worker)
        self.env.rest.wait(upid)
        self.assertEqual(self.shell("cat /mark", 163), "kept")
        self.do("qemu", 163, "status", "stop")
        run("qemu-io", "-c", "read -P 1 4k 4k", "-c", "read -P 2 8k 4k", "-c", "read -P 1 12k 92k", self.disk(163, "scsi0"))

    # --- a running guest ---

    def test_running_guest_under_write_load(self) -> None:
        self.env.make_vm(LIVE, virtio0="local:0,import-from=local:import/atoll-guest.qcow2,backup=0",
                         virtio1="local:0.015625,format=qcow2,iothread=1", scsihw="virtio-scsi-single",
                         scsi0="local:0.015625,iothread=1,discard=on")
        self.addCleanup(self.do, "qemu", LIVE, "status", "stop")
        self.shell(LOAD, waits=False)
        pids = self.env.qemu_pids()
        for step in (self.back_up_under_load, self.survive_failures):
            step()
            self.shell("touch /writable; sync")
            self.assertEqual(self.env.qemu_pids(), pids, step.__name__)
        self.assertIn("drive-virtio1: incremental", self.back_up(LIVE, "plain", mode="stop"))
        self.assertEqual(self.status(LIVE), "running")
        self.assertNotEqual(self.env.qemu_pids(), pids)

    def start_exact_backup(self, vmid: int, storage: str, drives: tuple[str, ...], hook: str) -> str:
        work = self.top / "work"
        for old in work.glob("expected-*"):
            old.unlink()
        for drive in drives:
            (work / f"disk-{drive}").unlink(missing_ok=True)
            (work / f"disk-{drive}").symlink_to(self.disk(vmid, drive))
            (work / f"expected-{drive}").touch()
        time.sleep(1 - time.time() % 1)
        return self.env.atoll("--output", "json", "--no-follow", "api", "create", self.env.path("vzdump"), "--vmid", str(vmid),
                              "--storage", storage, "--mode", "suspend", "--script", str(work / hook)).stdout.strip('"\n')

    def check_exact_backup(self, upid: str, vmid: int, storage: str, drives: tuple[str, ...]) -> str:
        self.env.rest.wait(upid)
        self.restore(201, storage, vmid, force=1)
        for drive in drives:
            self.assert_same(self.top / "work" / f"expected-{drive}", self.disk(201, drive))
        return self.log(upid)

    def back_up_exactly(self, storage: str) -> str:
        drives = ("virtio1", "scsi0")
        return self.check_exact_backup(self.start_exact_backup(LIVE, storage, drives, "hook"), LIVE, storage, drives)

    def back_up_under_load(self) -> None:
        self.back_up_exactly("files")
        self.assertIn("froze the", self.back_up(LIVE, "plain"))
        self.assertEqual(self.back_up_exactly("plain").count(": incremental"), 2)
        self.assertEqual(self.back_up_exactly("vault").count(": full"), 2)

    def assert_clean(self) -> None:
        self.wait_idle()
        self.assertEqual(self.status(LIVE), "running")
        self.assertEqual(self.env.rest.post(self.env.path("qemu", LIVE, "agent", "fsfreeze-status"))["result"], "thawed")
        self.assertNotIn("bkf-", self.env.rest.post(self.env.path("qemu", LIVE, "monitor"), command="info block"))
        self.assertNotIn("atoll-scratch", self.env.run("ls", "-l", f"/proc/{self.env.qemu_pids()[0]}/fd").stdout)

    def start_slow_backup(self, **options: Any) -> tuple[str, str]:
        """Returns the task and the pid of the mover, once the mover has begun to read."""
        upid = self.env.rest.post(self.env.path("vzdump"), vmid=LIVE, storage="files", bwlimit=16, **options)
        return upid, wait_for("the mover", 90, lambda: self.env.run("pgrep", "-u", "nobody", "-f", "^[^ ]*/atoll-backup-image",
                                                                    check=False).stdout.strip(), 0.1)

    def survive_failures(self) -> None:
        before = (self.backups("plain", LIVE), self.backups("files", LIVE), self.volumes(LIVE))
        for step in ("locked", "frozen", "filtered", "moving") if FULL else ("frozen", "filtered", "moving"):
            time.sleep(1 - time.time() % 1)
            self.kill_at(f"vm-backup-{step}", "vzdump", vmid=LIVE, storage="plain", bwlimit=16)
            self.assert_clean()
        upid, mover = self.start_slow_backup()
        self.env.run("kill", f"-{signal.SIGKILL}", mover)
        self.assertRaisesRegex(TaskError, "signal 9", self.env.rest.wait, upid)
        self.assert_clean()
        upid, _ = self.start_slow_backup()
        self.env.wait_restarted(self.env.kill("compute-agent"), 60)
        self.env.rest.delete(self.env.path("tasks", urllib.parse.quote(upid, safe="")))
        self.assert_clean()
        self.fails("scratch space", "vzdump", vmid=LIVE, storage="files", bwlimit=16, fleecing="enabled=1,storage=tiny")
        self.assert_clean()
        self.assertEqual((self.backups("plain", LIVE), self.backups("files", LIVE), self.volumes(LIVE)), before)
        self.kill_at("vm-backup-removing", "vzdump", vmid=LIVE, storage="files")
        self.assert_clean()
        self.assertEqual(self.back_up_exactly("plain").count(": incremental"), 2)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
