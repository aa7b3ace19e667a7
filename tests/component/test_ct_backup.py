#!/usr/bin/python3
"""Backups and restores of containers, with liblxc, GNU tar and the independent server of tests/formats.

Needs root. The test uses private folders and namespaces."""
import glob
import hashlib
import json
import os
import re
import select
import signal
import socket
import stat
import struct
import subprocess
import sys
import time
import unittest
import urllib.parse
from pathlib import Path
from typing import Any, Callable, cast

import support_path  # noqa: F401
from support.commands import sh
from support.ct_node import NODE, CtNode, read
from support.deploy import certs
from support.namespaces import isolate
from support.paths import TOP
from support.plugins import detach_devices, install_plugins
from support.rest import ApiError, Rest
from support.snapshots import chunk_path, hash_name, pbsblob, write_index
from support.wait import wait_for, wait_for_api

LXC = f"/nodes/{NODE}/lxc"
TASKS = f"/nodes/{NODE}/tasks"
SHIFT = 100000
TREES = ("data", "mnt/deep/extra")
GNU_TAR = "tar --numeric-owner --acls --xattrs --xattrs-include='user.*' --xattrs-include=security.capability --sparse"
node = cast(CtNode, None)  # setUpModule() sets these
rest = cast(Rest, None)
top = Path()


def client(user: str, *acl: tuple[str, str]) -> Rest:
    """Returns a client with the token of a new user who has these (path, role) entries."""
    node.api("create", "/access/users", userid=user)
    for path, role in acl:
        node.api("set", "/access/acl", path=path, roles=role, users=user)
    value = node.api("create", f"/access/users/{user}/token/test", privsep=0)["value"]
    return Rest("https://127.0.0.1:8006", os.path.join(node.state, "ca.pem"), f"{user}!test={value}", timeout=120)


def stop_node() -> None:
    bad, cgroups = node.down()
    if bad or cgroups:
        raise AssertionError(f"sanitizer reports of {bad}; cgroups left: {cgroups}")


def add_servers() -> None:
    server = subprocess.Popen([sys.executable, "-B", os.path.join(TOP, "tests", "formats", "pbswire.py"), "serve",
                               str(top / "server"), "18007"], stdout=subprocess.PIPE, text=True)
    assert server.stdout is not None
    for cleanup in (server.stdout.close, server.wait, server.kill):
        unittest.addModuleCleanup(cleanup)
    settings = {"type": "pbs", "server": "127.0.0.1", "port": 18007, "datastore": "test", "username": "test@pbs",
                "password": "secret", "fingerprint": server.stdout.readline().split()[-1]}
    rest.post("/storage", storage="plain", namespace="plain", **settings)
    rest.post("/storage", storage="vault", namespace="vault", **settings, **{"encryption-key": "autogen"})


def setUpModule() -> None:
    global node, rest, top
    node = CtNode()
    top = Path(node.top)
    unittest.addModuleCleanup(stop_node)
    node.up()
    certs.make(node.state, NODE, [])
    node.spawn("backup-agent")
    node.spawn("api-gateway", "--listen", "127.0.0.1:8006")
    rest = client("admin@pve", ("/", "Administrator"))
    node.api("set", "/access/acl", path="/", roles="PVEDataDestroy", tokens="admin@pve!test")
    sh("mkdir -p local/template/cache local/dump; cp busybox.tar.zst local/template/cache; chown -R atoll-storage: local",
       node.top)
    rest.post("/storage", storage="local", type="dir", path=str(top / "local"), content="rootdir,vztmpl,backup")
    rest.put("/cluster/options", bin=0)  # the cases count the volumes that a deletion or a restore leaves
    add_servers()


def acl(*rules: tuple[int, int, int]) -> bytes:
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *rule) for rule in rules)


def fill(folder: Path, shift: int = SHIFT) -> None:
    """Creates files of all kinds, with all kinds of metadata."""
    long = folder / ("long-" * 30) / ("name-" * 30)
    long.parent.mkdir(parents=True)
    long.write_bytes(b"long")
    (folder / "random").write_bytes(os.urandom(300001))
    (folder / "empty").touch()
    (folder / "shared").mkdir()
    (folder / os.fsdecode("한글\n".encode() + b"\xff")).write_bytes(b"odd")
    with open(folder / "sparse", "wb") as sparse:
        sparse.seek(1 << 20)
        sparse.write(b"middle")
        sparse.truncate(3 << 20)
    os.link(long, folder / "z-hard")
    os.symlink("/etc/shadow", folder / "absolute")
    os.symlink("../" * 40 + "etc", folder / "upwards")
    os.mkfifo(folder / "fifo")
    for index, path in enumerate([folder, *sorted(folder.rglob("*"))]):
        os.chown(path, shift + index, shift + 2 * index, follow_symlinks=False)
        os.utime(path, ns=(0, 1500000000123456789 + index), follow_symlinks=False)
    os.chmod(folder / "random", 0o6755)
    os.setxattr(folder / "random", "security.capability", struct.pack("<6I", 0x03000001, 1 << 13, 0, 0, 0, shift))
    os.setxattr(folder / "random", "user.a=b%", b"x\0\n\xff")
    os.setxattr(folder / "shared", "user.empty", b"")
    rules = acl((1, 7, -1), (2, 6, shift + 4321), (4, 4, -1), (8, 5, shift + 4), (16, 7, -1), (32, 0, -1))
    for path, kind in (("shared", "default"), ("shared", "access"), ("empty", "access")):
        os.setxattr(folder / path, "system.posix_acl_" + kind, rules)


def describe(folder: Path, shift: int = SHIFT) -> dict[str, Any]:
    """Returns the content and metadata of a tree, with the ids of the container."""
    def attribute(path: Path, name: str) -> Any:
        value = os.getxattr(path, name, follow_symlinks=False)
        if name.startswith("system."):
            return [(tag, mode, max(who - shift, -1)) for tag, mode, who in struct.iter_unpack("<HHi", value[4:])]
        return value[4:20] if name == "security.capability" else value

    found = {}
    for path in [folder, *folder.rglob("*")]:
        info = path.lstat()
        if path.name == "lost+found":
            continue
        row = [info.st_mode, info.st_uid - shift, info.st_gid - shift, info.st_mtime_ns,
               {name: attribute(path, name) for name in os.listxattr(path, follow_symlinks=False)}]
        if stat.S_ISREG(info.st_mode):
            row += [hashlib.sha256(path.read_bytes()).hexdigest(), info.st_nlink, info.st_blocks * 1024 < info.st_size]
        found[str(path.relative_to(folder))] = row + ([os.readlink(path)] if path.is_symlink() else [])
    return found


def volumes(vmid: int) -> list[str]:
    return sorted(path.name for path in (top / "local" / "images" / str(vmid)).glob("*"))


def root_of(vmid: int) -> Path:
    return Path(f"/proc/{rest.get(f'{LXC}/{vmid}/status/current')['pid']}/root")


def attach(vmid: int, script: str) -> list[str]:
    return ["lxc-attach", "-P", os.path.join(node.run_dir, "lxc"), "-n", str(vmid), "--", "/bin/sh", "-c", script]


def log_of(upid: str) -> str:
    return "\n".join(row["t"] for row in rest.get(f"{TASKS}/{urllib.parse.quote(upid, safe='')}/log", limit=5000))


def status_of(upid: str) -> str:
    """Waits for the end of a task."""
    path = f"{TASKS}/{urllib.parse.quote(upid, safe='')}/status"
    return wait_for(upid, 300, lambda: rest.get(path).get("exitstatus"), 0.05)


def backups(storage: str, vmid: int) -> list[str]:
    return sorted(row["volid"] for row in rest.get(f"/nodes/{NODE}/storage/{storage}/content", content="backup", vmid=vmid))


def path_of(volid: str) -> Path:
    return top / "local" / "dump" / volid.split("/")[-1]


def arm(point: str) -> None:
    Path(node.state, "compute-agent", "crash-at").write_text(point + "\n", encoding="ascii")


def wait_until_idle() -> None:
    wait_for_api("the repair", 120, lambda: not rest.get(TASKS, source="active") and
                 not any("lock" in row for row in rest.get(LXC)))


def let_times_settle() -> None:
    """A backup does not rely on a ctime of the last two seconds."""
    due = int(time.time()) + 2
    wait_for("the clock", 60, lambda: time.time() > due)


class Case(unittest.TestCase):
    last_backup = 0
    log = ""

    def ok(self, upid: str) -> None:
        self.assertEqual(status_of(upid), "OK", log_of(upid))

    def fails(self, text: str, upid: str) -> None:
        self.assertNotEqual(status_of(upid), "OK")
        self.assertIn(text, log_of(upid))

    def refused(self, text: str, call: Callable[..., Any], /, *args: Any, **params: Any) -> None:
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        self.assertIn(text, str(caught.exception))

    def create(self, vmid: int, **more: Any) -> None:
        self.addCleanup(self.destroy, vmid)
        self.ok(rest.post(LXC, **{"vmid": vmid, "ostemplate": "local:vztmpl/busybox.tar.zst", "memory": 64, "swap": 0,
                                  "rootfs": "local:0.03", "start": 1, **more}))

    def create_filled(self, vmid: int, **more: Any) -> None:
        self.create(vmid, mp0="local:0,mp=/mnt/deep/extra", mp1="local:0,mp=/mnt/scratch,backup=0", **more)
        for tree in TREES:
            fill(root_of(vmid) / tree)
        (root_of(vmid) / "mnt/scratch/file").touch()

    def destroy(self, vmid: int) -> None:
        if vmid in [row["vmid"] for row in rest.get(LXC)]:
            self.ok(rest.delete(f"{LXC}/{vmid}", force=1))
        self.assertEqual(volumes(vmid), [])

    def start_backup(self, vmid: int, storage: str, **more: Any) -> str:
        wait_for("a new second for the backup's name", 60, lambda: int(time.time()) > Case.last_backup)
        return node.api("create", f"/nodes/{NODE}/vzdump", vmid=vmid, storage=storage, **more)

    def back_up(self, vmid: int, storage: str, **more: Any) -> str:
        before = backups(storage, vmid)
        upid = self.start_backup(vmid, storage, **more)
        status = status_of(upid)
        self.log = log_of(upid)
        # The independent server does not accept logs.
        self.assertEqual(status, "OK", self.log)
        Case.last_backup = int(time.time())
        self.assertNotIn("lock", rest.get(f"{LXC}/{vmid}/config"))
        (volid,) = set(backups(storage, vmid)) - set(before)
        return volid

    def start_restore(self, vmid: int, volid: str, user: Rest | None = None, **more: Any) -> str:
        self.addCleanup(self.destroy, vmid)
        return (user or rest).post(LXC, vmid=vmid, ostemplate=volid, restore=1, **more)

    def assert_restores(self, volid: str, expected: list[dict[str, Any]]) -> None:
        self.ok(self.start_restore(900, volid, start=1, unique=1))
        for tree, rows in zip(TREES, expected):
            found = describe(root_of(900) / tree)
            self.assertEqual(sorted(found), sorted(rows))
            for name, row in rows.items():
                self.assertEqual(found[name], row, name)
        self.assertEqual(list((root_of(900) / "mnt/scratch").iterdir()), [])
        self.destroy(900)

    def assert_runs(self, vmid: int) -> None:
        subprocess.run(attach(vmid, "echo alive > /alive"), stdin=subprocess.DEVNULL, check=True, timeout=60)

    def hook(self, script: str) -> str:
        (top / "hook").write_text(f"#!/bin/sh\necho $1 >> {top}/phases\n{script}\n", encoding="ascii")
        (top / "hook").chmod(0o755)
        (top / "phases").unlink(missing_ok=True)
        return str(top / "hook")

    def assert_phases(self) -> None:
        phases = [line for line in (top / "phases").read_text(encoding="ascii").split() if line.startswith("p")]
        self.assertEqual(phases, ["pre-stop", "pre-restart", "post-restart"])


class RoundTrips(Case):
    def test_a_container_that_is_being_written_comes_back_as_it_was_frozen(self) -> None:
        self.create_filled(101)
        root = root_of(101)
        script = "i=0; while [ ! -e /tmp/end ]; do i=$((i+1)); echo $i >> /data/a-log; echo $i > /mnt/deep/extra/count;" \
                 "/bin/busybox usleep 20000; done"
        hook = self.hook(f"[ $1 != pre-restart ] || cp -a {root}/data {root}/mnt/deep/extra {top}/frozen")
        self.addCleanup(subprocess.Popen(attach(101, script), stdin=subprocess.DEVNULL).wait, 60)
        self.addCleanup((root / "tmp/end").touch)
        wait_for("the writer", 60, (root / "mnt/deep/extra/count").exists)
        for storage, options in (("local", {"compress": "zstd"}), ("local", {"mode": "suspend", "compress": "gzip"}),
                                 ("vault", {}), ("plain", {"pbs_change_detection_mode": "legacy"})):
            with self.subTest(storage=storage, **options):
                sh("rm -rf frozen phases; mkdir frozen", node.top)
                before = volumes(101)
                volid = self.back_up(101, storage, script=hook, **options)
                self.assert_phases()
                self.assertEqual(volumes(101), before)
                self.assert_restores(volid, [describe(top / "frozen" / name) for name in ("data", "extra")])
        self.assertEqual(len(glob.glob(f"{top}/server/test/ns/plain/ct/101/*/catalog.pcat1.didx")), 1)

    def test_a_privileged_container_keeps_its_devices_layers_and_locked_files(self) -> None:
        self.create(131, unprivileged=0)
        sh("mkdir layer; mknod layer/gone c 0 0; mknod layer/null c 1 3; echo dns >fixed; touch audit;"
           "chattr +i fixed layer; chattr +a audit; mkdir opaque", str(root_of(131)))
        os.setxattr(root_of(131) / "opaque", "trusted.overlay.opaque", b"y")

        def state(vmid: int) -> list[Any]:
            root = root_of(vmid)
            flags = subprocess.check_output(["lsattr", "-d", "layer", "fixed", "audit"], cwd=root, text=True)
            return [flags, (root / "fixed").read_bytes(), os.getxattr(root / "opaque", "trusted.overlay.opaque"),
                    *((root / "layer" / name).stat().st_rdev for name in ("gone", "null"))]
        expected = state(131)
        for copy, storage in ((132, "local"), (133, "plain")):
            volid = self.back_up(131, storage)
            self.ok(self.start_restore(copy, volid, start=1, unique=1))
            self.assertEqual(state(copy), expected)
        self.ok(rest.post(f"{LXC}/133/status/stop"))
        self.ok(upid := self.start_restore(133, volid, start=1, unique=1, force=1, **{"in-place": 1}))
        self.assertNotIn("cannot restore in place", log_of(upid))
        self.assertEqual(state(133), expected)
        for copy, params in ((134, {"unprivileged": 1}), (135, {"rootfs": "local:0"})):
            self.assertRegex(status_of(self.start_restore(copy, volid, unique=1, **params)), "^WARNINGS")

    def test_an_unprivileged_container_keeps_the_whiteouts_of_its_layers(self) -> None:
        self.create(136)
        sh(f"mknod gone c 0 0; chown {SHIFT}:{SHIFT} gone", str(root_of(136)))
        self.ok(self.start_restore(137, self.back_up(136, "local"), start=1, unique=1))
        self.assertTrue((root_of(137) / "gone").is_char_device())

    def test_the_snapshot_of_a_volume_with_multi_mount_protection_mounts_at_once(self) -> None:
        self.create(130, start=0)
        subprocess.run(["tune2fs", "-O", "mmp", top / "local/images/130" / volumes(130)[0]], check=True, capture_output=True)
        self.ok(rest.post(f"{LXC}/130/status/start"))
        began = time.monotonic()
        self.back_up(130, "local")
        self.assertLess(time.monotonic() - began, 20)  # the kernel would wait for 42 s

    def test_gnu_tar_reads_a_backup_in_stop_mode_without_the_excluded_files(self) -> None:
        self.create_filled(102)
        root = root_of(102)
        expected = [describe(root / tree) for tree in TREES]
        for name in ("tmp/junk", "root/a.bak", "root/kept", "var/cache"):
            (root / name).touch()
            os.chown(root / name, SHIFT, SHIFT)
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(str(root / "root/socket"))
        archive = path_of(self.back_up(102, "local", mode="stop", compress="lzo", script=self.hook(""),
                                       exclude_path="*.bak"))
        self.assert_phases()
        self.assertIn("left out by the pattern '*.bak': 1", self.log)
        self.assertIn(f"creating vzdump archive '{archive}'", self.log)
        self.assert_runs(102)
        sh(f"mkdir unpacked; lzop -dc {archive} > plain.tar; tar -tf plain.tar > names; {GNU_TAR} -C unpacked -xf plain.tar",
           node.top)
        self.assertEqual((top / "names").read_bytes().split()[:2], [b"./etc/vzdump/pct.conf", b"./"])
        self.assertEqual([describe(top / "unpacked" / tree, 0) for tree in TREES], expected)
        self.assertEqual([os.listdir(top / "unpacked" / name) for name in ("tmp", "root", "mnt/scratch")], [[], ["kept"], []])
        self.assertNotIn("lock", (top / "unpacked/etc/vzdump/pct.conf").read_text(encoding="utf-8"))

    def test_a_template_that_never_ran_is_restored_to_other_mount_points(self) -> None:
        self.create(103, start=0, mp0="local:0.02,mp=/a/b,backup=1", net0="name=eth0,bridge=vmbr0")
        rest.post(f"{LXC}/103/template")
        volid = self.back_up(103, "plain", pbs_change_detection_mode="data")
        self.refused("give rootfs too", self.start_restore, 104, volid, mp0="local:0,mp=/etc")
        self.ok(self.start_restore(104, volid, rootfs="local:0", mp3="local:0,mp=/etc", template=0, hostname="other"))
        config = rest.get(f"{LXC}/104/config")
        self.assertEqual((config["hostname"], config["net0"], "mp0" in config),
                         ("other", rest.get(f"{LXC}/103/config")["net0"], False))
        root, etc = (top / "local/images/104" / name for name in volumes(104))
        self.assertEqual(((root / "a/b").is_dir(), (etc / "inittab").stat().st_uid, os.listdir(root / "etc")),
                         (True, SHIFT, []))
        self.ok(self.start_restore(105, volid, unique=1))
        copy = rest.get(f"{LXC}/105/config")
        self.assertEqual((copy["template"], copy["mp0"].split("size=")[1]), (1, "21M"))
        self.assertNotEqual(copy["net0"], config["net0"])
        self.addCleanup(self.destroy, 106)
        answer = json.loads(rest.raw("POST", LXC, json.dumps({"vmid": 106, "ostemplate": volid, "restore": 1}),
                                     {"Content-Type": "application/json"})[3])
        self.ok(answer["data"])
        self.assertIn("net0: guest 104 has the MAC address", str(answer["warnings"]))


class Incremental(Case):
    def counts(self) -> list[int]:
        """Returns the files and bytes that the last backup has read."""
        found = re.findall(r"read (\d+) files with (\d+) bytes", self.log)
        return [int(number) for number in found[-1]]

    def test_only_changed_files_are_read_and_no_change_is_missed(self) -> None:
        self.create_filled(110, rootfs="local:0")
        root = root_of(110)
        data = root / "data"
        for name in ("one/file", "two/file", "disguised", "big", "gone", "skipped.tmp", "wanted.tmp"):
            (data / name).parent.mkdir(exist_ok=True)
            (data / name).write_bytes(os.urandom(20 << 20 if name == "big" else 1000))
            os.utime(data / name, (1, 1))
        (data / ".pxarexclude").write_text("# comment\n*.tmp\n!/wanted.tmp\n", encoding="ascii")
        sh(f"chown -R --from=0 {SHIFT}:{SHIFT} {data}")
        let_times_settle()
        self.back_up(110, "vault")
        self.assertGreater(self.counts()[1], 20 << 20)
        self.back_up(110, "vault")
        self.assertEqual(self.counts(), [0, 0])
        self.assertLess(int(re.findall(r"uploaded (\d+) bytes", self.log)[0]), 10000)

        (data / "disguised").write_bytes(os.urandom(1000))
        os.utime(data / "disguised", (1, 1))
        sh(f"cd {data}; mv one three; mv two one; mv three two; rm gone")
        let_times_settle()
        volid = self.back_up(110, "vault")
        self.assertEqual(self.counts(), [3, 3000])
        expected = [describe(root / tree) for tree in TREES]
        del expected[0]["skipped.tmp"]
        self.assert_restores(volid, expected)

        self.ok(rest.post(f"{LXC}/110/status/stop"))
        self.back_up(110, "vault")
        self.assertEqual(self.counts(), [0, 0])
        self.assertIn("left out by .pxarexclude files: 1", self.log)
        self.back_up(110, "vault", read_all=1)
        self.assertGreater(self.counts()[1], 20 << 20)
        self.fails("pbs-entries-max", self.start_backup(110, "plain", performance="pbs-entries-max=5"))
        self.assertEqual(backups("plain", 110), [])


class Archives(Case):
    CONFIG = "arch: amd64\nhostname: old\nmemory: 64\nostype: alpine\nrootfs: local-lvm:vm-7-disk-0,size=32M\nswap: 0\n"

    def pack(self, vmid: int, config: str, options: str = "") -> str:
        """Writes an archive as Proxmox VE does, and returns its volume id."""
        name = f"vzdump-lxc-{vmid}-2026_01_31-11_00_00.tar"
        (top / "head/etc/vzdump").mkdir(parents=True, exist_ok=True)
        (top / "head/etc/vzdump/pct.conf").write_text(self.CONFIG + config, encoding="ascii")
        (top / "head/etc/vzdump/pct.fw").write_text("[OPTIONS]\nenable: 0\n", encoding="ascii")
        sh(f"{GNU_TAR} -cpf local/dump/{name} -C head ./etc/vzdump/pct.conf ./etc/vzdump/pct.fw -C ../source . {options}",
           node.top)
        return "local:backup/" + name

    @classmethod
    def setUpClass(cls) -> None:
        sh("cp -a root source", node.top)
        fill(top / "source/data", 0)

    def test_an_archive_of_gnu_tar_is_restored_with_its_firewall_rules(self) -> None:
        volid = self.pack(120, "unprivileged: 1\nparent: one\nunused0: local:1/vm-1-disk-0.raw\n[one]\nmemory: 32\n")
        self.ok(self.start_restore(120, volid, start=1))
        self.assertEqual(describe(root_of(120) / "data"), describe(top / "source/data", 0))
        self.assertFalse((root_of(120) / "etc/vzdump").exists())
        config = rest.get(f"{LXC}/120/config")
        self.assertEqual((config["rootfs"], {"parent", "unused0"} & set(config)),
                         ("local:120/vm-120-disk-0.raw,size=32M", set()))
        again = path_of(self.back_up(120, "local"))
        self.assertEqual(subprocess.check_output(["tar", "-xOf", again, "./etc/vzdump/pct.fw"]), b"[OPTIONS]\nenable: 0\n")

    def test_a_folder_that_the_archive_names_twice_is_restored(self) -> None:
        sh("mkdir -p twice/srv; echo kept > twice/srv/file", node.top)
        volid = self.pack(129, "", "-C ../twice ./srv ./srv")
        self.assertIn(b"./srv/file link to ./srv/file", subprocess.check_output(["tar", "-tvf", path_of(volid)]))
        self.ok(self.start_restore(129, volid, rootfs="local:0"))
        self.assertEqual((top / "local/images/129" / volumes(129)[0] / "srv/file").read_bytes(), b"kept\n")

    def test_a_forced_restore_keeps_a_volume_without_backups_and_removes_its_snapshots(self) -> None:
        self.create(119, start=0, mp0="local:0.02,mp=/scratch,backup=0")
        volid = self.back_up(119, "local")
        self.ok(rest.post(f"{LXC}/119/snapshot", snapname="old"))
        self.assertIn("@old", str(list((top / "local/images/119").rglob("*"))))
        mount = rest.get(f"{LXC}/119/config")["mp0"]
        self.ok(upid := self.start_restore(119, volid, force=1))
        self.assertNotIn("comes back empty", log_of(upid))
        self.assertEqual([rest.get(f"{LXC}/119/config").get(key) for key in ("mp0", "unused0")], [mount, None])
        self.assertNotIn("@old", str(list((top / "local/images/119").rglob("*"))))

    def test_owners_survive_in_a_privileged_container_and_with_several_id_ranges(self) -> None:
        rest.post("/pools", poolid="old")
        self.ok(self.start_restore(127, self.pack(127, ""), rootfs="local:0", pool="old"))
        self.assertEqual([row["vmid"] for row in rest.get("/pools/old")["members"]], [127])
        self.assertEqual(describe(top / "local/images/127" / volumes(127)[0] / "data", 0), describe(top / "source/data", 0))
        ranges = "".join(f"lxc.idmap: {kind} {ids}\n" for kind in "ug" for ids in ("0 100000 5", "5 110005 50000"))
        self.ok(self.start_restore(128, self.pack(128, "unprivileged: 1\n" + ranges), rootfs="local:0"))
        self.assertEqual((top / "local/images/128" / volumes(128)[0] / "data/z-hard").stat().st_uid,
                         110000 + (top / "source/data/z-hard").stat().st_uid)
        sh(f"mkdir ranges; {GNU_TAR} -C ranges -xf {path_of(self.back_up(128, 'local'))}", node.top)
        self.assertEqual(describe(top / "ranges/data", 0), describe(top / "source/data", 0))

    def test_the_settings_of_a_backup_need_the_permissions_of_a_creation(self) -> None:
        user = client("user@pve", ("/vms/121", "PVEVMAdmin"), ("/storage/local", "PVEDatastoreUser"))
        for line in ("mp0: /etc,mp=/host", "dev0: /dev/zero", "hookscript: local:snippets/a", "features: fuse=1"):
            self.refused("Sys.Modify", self.start_restore, 121, self.pack(121, f"unprivileged: 1\n{line}\n"), user)
        self.refused("privileged container", self.start_restore, 121, self.pack(121, ""), user)
        self.refused("/vms/122, VM.Backup", self.start_restore, 121, self.pack(122, "unprivileged: 1\n"), user)
        self.refused("for a path of the host", self.start_restore, 121, str(path_of(self.pack(121, ""))), user)
        volid = self.pack(121, "lxc.mount.entry: /etc host none bind 0 0\nmp0: local:1/vm-1-disk-0.raw,mp=/a,size=16M\n")
        upid = self.start_restore(121, volid, user, unprivileged=1)
        self.assertEqual(status_of(upid), "OK", log_of(upid))
        config = rest.get(f"{LXC}/121/config")
        self.assertEqual((config["mp0"].split(",")[0], "lxc" in config), ("local:121/vm-121-disk-1.raw", False))

        node.api("create", "/access/roles", roleid="Restorer", privs="VM.Backup")
        restorer = client("restorer@pve", ("/vms", "Restorer"), ("/storage/local", "PVEDatastoreUser"))
        volid = self.pack(121, "unprivileged: 1\n")
        self.refused("VM.Allocate", self.start_restore, 123, volid, restorer)
        self.refused("VM.Allocate", restorer.post, LXC, vmid=123, restore=0, ostemplate="local:vztmpl/busybox.tar.zst")
        self.ok(self.start_restore(121, volid, restorer, force=1))
        self.assertEqual(volumes(121), ["vm-121-disk-1.raw", "vm-121-disk-2.raw"])
        self.assertEqual(rest.get(f"{LXC}/121/config")["unused0"], "local:121/vm-121-disk-1.raw", "the backup lacks it")

    def test_a_damaged_archive_leaves_the_existing_container_as_it_is(self) -> None:
        self.create(124)
        volid = self.pack(124, "unprivileged: 1\n")
        self.refused("already exists", self.start_restore, 124, volid)
        self.refused("is running", self.start_restore, 124, volid, force=1)
        self.ok(rest.post(f"{LXC}/124/status/stop"))
        before = (rest.get(f"{LXC}/124/config"), volumes(124))
        whole = path_of(volid).read_bytes()
        packed = subprocess.run(["zstd"], input=whole, capture_output=True, check=True).stdout
        without_end = whole[:-(-len(whole.rstrip(b"\0")) // 512) * 512]
        for damaged in (whole[:len(whole) // 2], without_end, packed[:-1] + bytes([packed[-1] ^ 1])):
            path_of(volid).write_bytes(damaged)
            self.fails(f"cannot restore '{volid}'", self.start_restore(124, volid, force=1))
            self.assertEqual((rest.get(f"{LXC}/124/config"), volumes(124)), before)
        self.fails(f"cannot restore '{volid}'", self.start_restore(125, volid))
        wait_until_idle()
        self.assertEqual(([row["vmid"] for row in rest.get(LXC)], volumes(125)), ([124], []))
        path_of(volid).write_bytes(b"not an archive" * 100)
        self.refused(f"cannot read the backup '{volid}'", self.start_restore, 124, volid, force=1)

    def test_a_member_below_a_link_is_an_error_unless_errors_are_ignored(self) -> None:
        sh("mkdir -p late/data/upwards; touch late/data/upwards/file", node.top)
        volid = self.pack(126, "unprivileged: 1\n", "-C ../late ./data/upwards/file")
        self.fails("cannot create '/data/upwards/file'", self.start_restore(126, volid))
        wait_until_idle()
        self.assertEqual(status_of(self.start_restore(126, volid, **{"ignore-unpack-errors": 1})), "OK")


class Live(Case):
    SLOW = {"live-restore": 1, "bwlimit": 1}  # the pass over all files does not end

    def stop_tasks(self) -> None:
        for task in rest.get(TASKS, source="active"):
            rest.delete(f"{TASKS}/{urllib.parse.quote(task['upid'], safe='')}")
        wait_until_idle()

    def start_live(self, vmid: int, volid: str, **more: Any) -> str:
        upid = self.start_restore(vmid, volid, **{**self.SLOW, **more})
        self.addCleanup(self.stop_tasks)
        wait_for_api("the start", 120, lambda: rest.get(f"{LXC}/{vmid}/status/current").get("pid"))
        return upid

    def assert_gone(self, vmid: int) -> None:
        wait_until_idle()
        self.assertEqual((vmid in [row["vmid"] for row in rest.get(LXC)], volumes(vmid)), (False, []))
        wait_for("the loop devices", 60, lambda: f"{top}/local/images/{vmid}/" not in
                 subprocess.check_output(["losetup", "-a"], text=True))

    def test_a_container_works_on_files_that_are_not_restored_yet(self) -> None:
        self.create_filled(140, rootfs="local:0.06")
        root = root_of(140)
        big = os.urandom(2 << 20) + b"tail"
        for name in ("a-first", "big", "cut", "deleted", "moved", "data/random", "mnt/deep/extra/random"):
            info = (root / name).exists() and os.getxattr(root / name, "security.capability")
            (root / name).write_bytes(big)
            if info:
                os.setxattr(root / name, "security.capability", info)
            else:
                os.chown(root / name, SHIFT, SHIFT)
        expected = [describe(root / tree) for tree in TREES]
        for storage, options in (("vault", {}), ("plain", {"pbs_change_detection_mode": "legacy"}), ("local", {})):
            with self.subTest(storage=storage):
                volid = self.back_up(140, storage, **options)
                upid = self.start_live(141, volid, bwlimit=1024)
                copy = root_of(141)
                self.assertEqual((copy / "moved").stat().st_blocks, 0)
                os.truncate(copy / "cut", 5)
                subprocess.run(attach(141, "mv /moved /root/here; rm /deleted; echo new > /deleted; echo more >> /big"),
                               stdin=subprocess.DEVNULL, check=True, timeout=60)
                self.assertEqual((copy / "big").read_bytes(), big + b"more\n")
                self.assertEqual(describe(copy / TREES[0])["random"][:-1], expected[0]["random"][:-1])
                self.assertEqual(rest.get(f"{LXC}/141/config")["lock"], "create")
                self.ok(upid)
                self.assertEqual(root_of(141), copy)
                self.ok(rest.post(f"{LXC}/141/status/stop"))
                self.ok(rest.post(f"{LXC}/141/status/start"))
                copy = root_of(141)
                self.assertEqual([describe(copy / tree) for tree in TREES], expected)
                self.assertEqual([(copy / name).read_bytes() for name in ("root/here", "cut", "deleted", "big")],
                                 [big, big[:5], b"new\n", big + b"more\n"])
                self.destroy(141)
        upid = self.start_restore(141, self.back_up(140, "local", compress="zstd"), **{"live-restore": 1})
        self.ok(upid)
        self.assertIn("starts after the restore", log_of(upid))
        self.assert_runs(141)

    def test_the_last_entry_of_an_archive_may_be_out_of_order(self) -> None:
        self.create(146)
        last, name, store = b"z" * 16, b".pxarexclude-cli", top / "server/test"
        (root_of(146) / last.decode()).write_bytes(b"/tmp/?*\n")
        os.chown(root_of(146) / last.decode(), SHIFT, SHIFT)
        volid = self.back_up(146, "plain", pbs_change_detection_mode="legacy")
        (folder,) = store.glob("ns/plain/ct/146/2*")
        data = b"".join(pbsblob.decode(chunk_path(store, digest).read_bytes())
                        for _, _, digest in pbsblob.read_index((folder / "root.pxar.didx").read_bytes()))
        data = data.replace(last + b"\0", name + b"\0").replace(*(struct.pack("<Q", hash_name(text)) for text in (last, name)))
        (folder / "root.pxar.didx").write_bytes(index := write_index(store, "root.pxar.didx", data, None))
        manifest = json.loads(pbsblob.decode((folder / "index.json.blob").read_bytes()))
        (entry,) = (row for row in manifest["files"] if row["filename"] == "root.pxar.didx")
        entry["csum"] = hashlib.sha256(index[4096:]).hexdigest()
        (folder / "index.json.blob").write_bytes(pbsblob.encode(json.dumps(manifest).encode()))
        self.ok(self.start_restore(147, volid, **{"live-restore": 1}))
        self.assertFalse((root_of(147) / last.decode()).exists())
        self.assert_runs(147)

    def test_a_container_may_fill_its_volume_and_power_off(self) -> None:
        self.create(144, rootfs="local:0.06")
        data = os.urandom(12 << 20)
        (root_of(144) / "last").write_bytes(data)
        os.chown(root_of(144) / "last", SHIFT, SHIFT)
        upid = self.start_live(145, self.back_up(144, "plain"), bwlimit=2048)
        with self.assertRaisesRegex(OSError, "No space left"):
            (root_of(145) / "filler").write_bytes(bytes(100 << 20))
        self.assertLess((root_of(145) / "last").stat().st_blocks * 512, len(data))
        os.kill(rest.get(f"{LXC}/145/status/current")["pid"], signal.SIGKILL)
        self.ok(upid)
        self.assertEqual(rest.get(f"{LXC}/145/status/current")["status"], "stopped")
        self.ok(rest.post(f"{LXC}/145/status/start"))
        self.assertTrue((root_of(145) / "last").read_bytes() == data)

    def test_a_failed_live_restore_kills_the_container_and_keeps_what_it_has_written(self) -> None:
        self.create(142, hostname="saved")
        for name in ("a", "z"):
            (root_of(142) / name).write_bytes(os.urandom(6 << 20))
            os.chown(root_of(142) / name, SHIFT, SHIFT)
        volid = self.back_up(142, "plain")
        self.ok(rest.post(f"{LXC}/142/status/stop"))
        rest.put(f"{LXC}/142/config", hostname="changed")
        self.ok(rest.post(f"{LXC}/142/snapshot", snapname="kept"))
        before = (rest.get(f"{LXC}/142/config"), rest.get(f"{LXC}/142/snapshot"), volumes(142))

        def assert_old(written: bytes = b"") -> None:
            wait_until_idle()
            self.assertEqual(rest.get(f"{LXC}/142/status/current")["status"], "stopped")
            image = top / "local/images" / rest.get(f"{LXC}/142/config")["unused0"].removeprefix("local:")
            self.assertTrue(written in image.read_bytes())
            rest.put(f"{LXC}/142/config", delete="unused0")
            self.assertEqual((rest.get(f"{LXC}/142/config"), rest.get(f"{LXC}/142/snapshot"), volumes(142)), before)

        self.start_live(142, volid, force=1)
        self.assertEqual(rest.get(f"{LXC}/142/config")["hostname"], "saved")
        subprocess.run(["nsenter", "-a", "-t", str(rest.get(f"{LXC}/142/status/current")["pid"]),
                        "/bin/sh", "-c", "echo order-4711 >/orders; sync /orders"], check=True)
        self.stop_tasks()
        assert_old(b"order-4711")
        for point in ("ct-restore-starting", "ct-restore-filling"):
            arm(point)
            self.fails("interrupted", self.start_restore(142, volid, force=1, **self.SLOW))
            assert_old()

        self.start_live(143, volid)
        waiting = root_of(143) / "z"
        (task,) = rest.get(TASKS, source="active")
        status = read(os.path.join(node.state, "tasks", "compute-agent", task["upid"], "status"))
        worker = os.pidfd_open(int(re.findall(r"^pid\W+(\d+)", status, re.MULTILINE)[0]))
        self.addCleanup(os.close, worker)
        node.kill("compute-agent")
        signal.pidfd_send_signal(worker, signal.SIGKILL)
        select.select([worker], [], [], 60)
        self.assertRaises(PermissionError, waiting.read_bytes)  # not zeros
        node.spawn("compute-agent", "--driver", "fake")
        wait_for_api("the repair", 120, lambda: rest.get(f"{LXC}/143/config").get("unfinished-restore") == volid)
        wait_for_api("the end of the repair", 120, lambda: not rest.get(TASKS, source="active"))
        self.fails("is unfinished", rest.post(f"{LXC}/143/status/start", skiplock=1))
        written = rest.get(f"{LXC}/143/config")["rootfs"].split(",")[0]
        self.ok(self.start_restore(143, volid, force=1, **{"in-place": 1}))
        self.assertEqual(rest.get(f"{LXC}/143/config")["unused0"], written)
        self.destroy(143)
        self.assert_gone(143)

        for chunk in glob.glob(f"{top}/server/test/.chunks/*/*"):
            if os.path.getsize(chunk) > 1 << 20:
                self.addCleanup(os.rename, chunk + ".away", chunk)
                os.rename(chunk, chunk + ".away")
        self.fails("cannot read chunk", self.start_restore(143, volid, **{"live-restore": 1}))
        self.assertEqual(rest.get(f"{LXC}/143/config")["unfinished-restore"], volid)
        self.destroy(143)


class Devices(Case):
    @classmethod
    def setUpClass(cls) -> None:
        install_plugins(node.state)
        for name, program in (("thin", "loop"), ("thick", "strict")):
            (top / name).mkdir()
            cls.addClassCleanup(detach_devices, str(top / name))
            rest.post("/storage", storage=name, type="plugin", program=program, path=str(top / name), content="rootdir")

    def test_the_scratch_space_lies_on_a_thin_storage_and_does_not_stay(self) -> None:
        for vmid, storage, place in ((140, "thin", "is the volume 'thin:"), (141, "thick", "is on the node's root disk")):
            self.create_filled(vmid, rootfs=f"{storage}:0.03")
            expected = [describe(root_of(vmid) / tree) for tree in TREES]
            self.assert_restores(self.back_up(vmid, "local", mode="suspend"), expected)
            self.assertIn(place, self.log)
            self.assertEqual(os.listdir(top / storage), [f"vm-{vmid}-disk-0"])
        arm("ct-backup-frozen")
        self.fails("interrupted", self.start_backup(140, "local", mode="suspend"))
        wait_until_idle()
        wait_for("the sweep", 60, lambda: os.listdir(top / "thin") == ["vm-140-disk-0"], 0.2)
        self.assert_runs(140)

    def test_an_incremental_backup_reads_a_native_snapshot(self) -> None:
        self.create(142, rootfs="thin:0.03", mp0="thin:0.03,mp=/mnt/deep/extra", mp1="local:0,mp=/mnt/scratch,backup=0")
        for tree in TREES:
            fill(root_of(142) / tree)
        time.sleep(2.1)  # younger files have no stamps
        self.back_up(142, "plain")
        (root_of(142) / "data" / "random").write_bytes(os.urandom(300001))
        expected = [describe(root_of(142) / tree) for tree in TREES]
        self.assert_restores(self.back_up(142, "plain"), expected)
        self.assertIn("taking the storage snapshot", self.log)
        self.assertIn("read 1 files with 300001 bytes", self.log)


class Kills(Case):
    def assert_nothing_left(self, vmid: int, before: list[str], point: str) -> None:
        Case.last_backup = int(time.time())
        wait_until_idle()
        self.assertEqual((volumes(vmid), backups("local", vmid), backups("plain", vmid)), (before, [], []), point)
        self.assert_runs(vmid)

    def test_a_killed_backup_leaves_a_running_container_and_nothing_else(self) -> None:
        self.create(130)
        before = volumes(130)
        for point, storage, mode in (("ct-backup-frozen", "plain", "snapshot"),
                                     ("ct-backup-snapshot-taken", "local", "snapshot"),
                                     ("ct-backup-written", "local", "snapshot"), ("ct-files-moving", "local", "stop")):
            arm(point)
            self.fails("interrupted", self.start_backup(130, storage, mode=mode, tmpdir=node.top))  # forces a snapshot
            self.assert_nothing_left(130, before, point)
        self.fails("pre-restart", self.start_backup(130, "local", script=self.hook("[ $1 != pre-restart ]")))
        self.assert_nothing_left(130, before, "hook")

        upid = self.start_backup(130, "local", mode="suspend", bwlimit=1)
        wait_for("the copy", 120, lambda: "creating vzdump archive" in log_of(upid))
        rest.delete(f"{TASKS}/{urllib.parse.quote(upid, safe='')}")
        self.assert_nothing_left(130, before, "stop")

        arm("ct-backup-snapshot-taken hold")
        self.start_backup(130, "local", tmpdir=node.top)
        wait_for("the snapshot", 120, lambda: not read(os.path.join(node.state, "compute-agent", "crash-at")))
        (task,) = rest.get(TASKS, source="active", typefilter="vzbackup")
        status = read(os.path.join(node.state, "tasks", "compute-agent", task["upid"], "status"))
        pid = int(re.findall(r"^pid\W+(\d+)", status, re.MULTILINE)[0])
        (waiting,) = rest.get(TASKS, source="active", typefilter="vzdump")
        status = read(os.path.join(node.state, "tasks", "backup-agent", waiting["upid"], "status"))
        waiter = int(re.findall(r"^pid\W+(\d+)", status, re.MULTILINE)[0])
        os.kill(waiter, signal.SIGSTOP)  # it has the container's id, and must not prevent the repair
        try:
            node.kill("compute-agent")
            os.kill(pid, signal.SIGKILL)
            node.spawn("compute-agent", "--driver", "fake")
            wait_for_api("the repair", 120, lambda: "lock" not in rest.get(f"{LXC}/130/config"))
        finally:
            os.kill(waiter, signal.SIGCONT)
        self.assert_nothing_left(130, before, "agent")

    def test_a_killed_restore_leaves_the_old_or_the_new_container(self) -> None:
        self.create(131, start=0, hostname="saved")
        volid = self.back_up(131, "local")
        rest.put(f"{LXC}/131/config", hostname="changed")
        for point, hostname, disk in (("ct-restore-allocated", "changed", 0), ("ct-files-moving", "changed", 0),
                                      ("ct-restore-unpacked", "changed", 0), ("ct-restore-committed", "saved", 1)):
            arm(point)
            self.fails("interrupted", self.start_restore(131, volid, force=1))
            wait_until_idle()
            self.assertEqual((rest.get(f"{LXC}/131/config")["hostname"], volumes(131)), (hostname, [f"vm-131-disk-{disk}.raw"]))
        self.ok(rest.post(f"{LXC}/131/status/start"))
        arm("ct-restore-unpacked")
        self.fails("interrupted", self.start_restore(132, volid))
        wait_until_idle()
        self.assertEqual(([row["vmid"] for row in rest.get(LXC)], volumes(132)), ([131], []))


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2)
