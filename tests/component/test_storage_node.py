#!/usr/bin/python3
"""Storages on a whole node, through REST and the command line: imports, limits, the check and its repairs."""
import hashlib
import json
import os
import re
import struct
import subprocess
import time
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.node import NodeEnv
from support.paths import BUILD
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for, wait_for_api

DISK = os.urandom(1 << 18).rjust(1 << 20, b"\1").ljust(8 << 20, b"\0")


class Storage(unittest.TestCase):
    env: NodeEnv
    top: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.top = Path(cls.env.node.state_dir) / "disks"
        cls.env.rest.post("/storage", storage="disks", type="dir", path=cls.top, content="images,rootdir,iso,import")
        (cls.top / "disk.raw").write_bytes(DISK)
        cls.shell("qemu-img convert -O qcow2 disk.raw disk.qcow2")

    @classmethod
    def shell(cls, command: str) -> None:
        subprocess.run(command, shell=True, check=True, cwd=cls.top, timeout=60)

    def create(self, vmid: int, **drives: str) -> None:
        self.env.rest.wait(self.env.rest.post(self.env.path("qemu"), vmid=vmid, memory=64, **drives))

    def drive(self, vmid: int, key: str = "scsi0") -> str:
        return str(self.env.rest.get(self.env.path("qemu", vmid, "config"))[key])

    def file_of(self, vmid: int, key: str = "scsi0") -> Path:
        return self.top / "images" / self.drive(vmid, key).split(",")[0].split(":")[1]

    def put(self, path: str, text: str, encoding: str = "utf-8") -> None:
        self.env.atoll("store", "transact", "--operation", f"kind=put,path={path},content={text.encode(encoding).hex()}")

    def warnings(self, path: str, rest: Rest | None = None) -> str:
        status, _, _, body = (rest or self.env.rest).raw("GET", path)
        self.assertEqual(status, 200, body)
        return "\n".join(json.loads(body).get("warnings", []))

    def user(self, name: str, roles: dict[str, str]) -> Rest:
        self.env.rest.post("/access/users", userid=f"{name}@pve")
        for path, role in roles.items():
            self.env.rest.put("/access/acl", path=path, roles=role, users=f"{name}@pve")
        value = self.env.rest.post(f"/access/users/{name}@pve/token/test", privsep=0)["value"]
        return Rest(self.env.node.url, self.env.ca, f"{name}@pve!test={value}")

    def refused(self, status: int, rest: Rest, method: str, path: str, /, **params: str) -> str:
        with self.assertRaises(ApiError) as caught:
            rest.call(method, path, params)
        self.assertEqual(caught.exception.status, status, caught.exception)
        return str(caught.exception)

    def write_storages(self, more: str, encoding: str = "utf-8") -> None:
        text = f"dir: disks\n path {self.top}\n content images,rootdir,iso,import,backup\n\n{more}"
        digest = hashlib.sha1(text.encode(encoding)).hexdigest()
        self.put("storage.cfg", text, encoding)
        wait_for_api("the new storage.cfg", 10, lambda: self.env.rest.get("/storage/disks")["digest"] == digest)

    def test_an_image_that_only_root_can_read_is_imported(self) -> None:
        self.shell("install -m 600 disk.qcow2 private.qcow2")
        self.create(190, scsi0=f"disks:0,import-from={self.top}/private.qcow2,format=raw")
        self.assertEqual(self.file_of(190).read_bytes(), DISK)
        self.env.rest.wait(self.env.rest.delete(self.env.path("qemu", 190)))

    def test_the_number_of_storages_has_a_stated_limit(self) -> None:
        self.addCleanup(self.write_storages, "")
        self.write_storages("".join(f"dir: s{i}\n path {self.top}\n disable\n\n" for i in range(254)))
        self.env.rest.post("/storage", storage="last", type="dir", path=self.top)
        self.assertIn("at most 256",
                      self.refused(400, self.env.rest, "POST", "/storage", storage="more", type="dir", path=str(self.top)))
        self.assertEqual(len(self.env.rest.get(self.env.path("storage"))), 256)

    def test_an_unknown_node_gets_a_warning(self) -> None:
        self.addCleanup(self.write_storages, "")
        for words in (("create", "far", "--type", "dir", "--path", str(self.top)), ("set", "far")):
            said = self.env.atoll("storage", *words, "--nodes", f"{self.env.name},typo").stderr
            self.assertEqual(re.findall("has no node '(.*)'", said), ["typo"])

    def test_edited_files_work_and_auditors_see_their_warnings(self) -> None:
        self.addCleanup(self.write_storages, "")
        self.write_storages(f"dir: hand\r\n Path = {self.top}/\r\n contnet iso\r\n is_mountpoint ja\r\n", "utf-8-sig")
        for path in ("/storage", "/storage/hand", self.env.path("storage"), self.env.path("storage", "hand", "content")):
            self.assertRegex(self.warnings(path), "storage.cfg:7: 'contnet'.*\nstorage.cfg:8: 'is_mountpoint'")
        self.env.rest.wait(self.env.rest.upload(self.env.name, "disks", "import", self.top / "disk.qcow2"))
        self.env.rest.wait(self.env.rest.delete(self.env.path("storage", "disks", "content", "import/disk.qcow2")))
        self.assertEqual(self.warnings(self.env.path("network")), "")
        with open(self.env.node.interfaces_file(), "a", encoding="utf-8") as out:
            out.write("iface vx7 inet manual\n mtu 9k\n vxlan-id 7\n bridge-learning off\n")
        self.assertRegex(self.warnings(self.env.path("network")), r"interfaces:\d+: '9k': mtu")
        shown = self.env.rest.get(self.env.path("network", "vx7"))
        self.assertEqual((shown["vxlan-id"], shown["bridge-learning"]), (7, 0))
        visitor = self.user("visitor", {})
        for path in ("/storage", self.env.path("network")):
            self.assertEqual(self.warnings(path, visitor), "")

    def test_a_user_reaches_only_the_volumes_of_the_own_guests(self) -> None:
        self.write_storages(f"dir: hidden\n path {self.top}/hidden\n")
        rest = self.user("owner", {"/storage/disks": "PVEDatastoreUser", "/vms/140": "PVEVMAdmin"})
        content = self.env.path("storage", "disks", "content")
        backup = "vzdump-qemu-{}-2026_01_01-00_00_00.vma".format
        for vmid in (140, 141):
            self.shell(f"mkdir -p dump images/{vmid}; touch dump/{backup(vmid)} images/{vmid}/vm-{vmid}-disk-0.raw")
        for path in ("/storage", self.env.path("storage")):
            self.assertEqual([row["storage"] for row in rest.get(path)], ["disks"])
        self.assertEqual([row["vmid"] for row in rest.get(content) if "vmid" in row], [140, 140])
        self.refused(403, rest, "GET", f"{content}/141/vm-141-disk-0.raw")
        self.refused(403, rest, "DELETE", f"{content}/141/vm-141-disk-0.raw")
        self.refused(403, rest, "PUT", f"{content}/backup/{backup(141)}", notes="mine")
        self.refused(403, rest, "DELETE", f"{content}/backup/{backup(141)}")
        self.refused(400, rest, "GET", f"{content}/hidden:140/vm-140-disk-0.raw")
        self.refused(403, rest, "GET", "/cluster/check")
        self.env.rest.wait(rest.delete(f"{content}/backup/{backup(140)}"))

    def test_a_linked_clone_is_listed_as_its_guest_names_it(self) -> None:
        rest, content = self.env.rest, self.env.path("storage", "disks", "content")
        self.create(170, scsi0="disks:0.004,format=qcow2")
        rest.wait(rest.post(self.env.path("qemu", 170, "template")))
        rest.wait(rest.post(self.env.path("qemu", 170, "clone"), newid=171))
        row, = rest.get(content, vmid=171)
        self.assertEqual((row["volid"], row["parent"]), (self.drive(171).split(",")[0], "../170/base-170-disk-0.qcow2"))
        self.assertIn("guest 171 uses it", self.refused(500, rest, "DELETE", f"{content}/{row['volid']}"))
        self.assertNotIn("vm-171", str(rest.get("/cluster/check")))
        self.assertEqual(rest.post(content, vmid=171, filename="", size="1M"), "disks:171/vm-171-disk-1.raw")

        rest.post("/access/roles", roleid="Allocator", privs="Datastore.Allocate")
        allocator = self.user("allocator", {"/storage/disks": "Allocator"})
        self.assertEqual(allocator.get(f"{content}/{row['volid']}")["format"], "qcow2")

        self.put(f"nodes/{self.env.name}/qemu-server/171.conf", "memory: 64\n")
        wait_for_api("the removal", 10, lambda: rest.wait(rest.delete(f"{content}/{row['volid']}")))
        self.assertEqual([row["volid"] for row in rest.get(content, vmid=171)], ["disks:171/vm-171-disk-1.raw"])
        for vmid in (171, 170):
            rest.wait(rest.delete(self.env.path("qemu", vmid), **{"destroy-unreferenced-disks": 1}))

    def test_the_formats_have_both_forms(self) -> None:
        row, = self.env.rest.get(self.env.path("storage"), storage="disks", format=1)
        self.assertEqual(row["format"], [dict.fromkeys(row["formats"]["supported"], 1), "raw"])

    def test_the_content_decides_the_format(self) -> None:
        convert = "qemu-img convert disk.raw $F -O "
        cases = {"import/qcow2.img": convert + "qcow2", "iso/cloud.img": convert + "qcow2 -c",
                 "import/vmdk.raw": convert + "vmdk", "import/stream.qcow2": convert + "vmdk -o subformat=streamOptimized",
                 "import/vdi.img": convert + "vdi", "import/vhd.img": convert + "vpc -o force_size=on",
                 "import/fixed.img": convert + "vpc -o subformat=fixed,force_size=on", "import/a.vhdx": convert + "vhdx",
                 "import/gzip.img": "gzip <disk.raw >$F", "import/a.qcow2.xz": "xz -0 <disk.qcow2 >$F",
                 "import/a.raw.zst": "zstd <disk.raw >$F", "import/bzip2.raw": "bzip2 <disk.qcow2 >$F"}
        for name, command in cases.items():
            self.shell(f"F={name.replace('iso/', 'template/iso/')}; {command}")
        self.create(100, **{f"scsi{i}": f"disks:0,import-from=disks:{name}" for i, name in enumerate(cases)})
        for i, name in enumerate(cases):
            self.assertIn("size=8M", self.drive(100, f"scsi{i}"), name)
            self.assertTrue(self.file_of(100, f"scsi{i}").read_bytes() == DISK, name)
        self.assertEqual(list(self.top.rglob(".atoll-*")), [])

    def test_unclear_and_damaged_files_are_refused(self) -> None:
        self.shell("qemu-img create -q -f qcow2 -b $PWD/disk.raw -F raw overlay; qemu-img create -q -f vpc child 1M")
        child = bytearray((self.top / "child").read_bytes())
        struct.pack_into(">I", child, 60, 4)
        (self.top / "child").write_bytes(child)
        cases = [("cat overlay", "another file"), ("gzip <overlay", "another file"), ("cat child", "another file"),
                 ("qemu-img create -q -f vmdk -o subformat=twoGbMaxExtentSparse s.vmdk 1M; cat s-s001.vmdk", "another file"),
                 ("cat s.vmdk", "VMDK descriptor"), ("tar cz disk.raw", "format is tar"),
                 ("head -c 600000 disk.qcow2", "truncated"), ("gzip <disk.raw | head -c -8; printf 12345678", "gzip"),
                 ("gzip <disk.raw | gzip", "twice")]
        for command, words in cases:
            self.shell(f"({command}) >import/bad.img")
            with self.subTest(command), self.assertRaisesRegex(TaskError, words):
                self.create(110, scsi0="disks:0,import-from=disks:import/bad.img")
        self.assertEqual([*self.top.rglob(".atoll-*"), *self.top.rglob("vm-110-*")], [])

    def test_an_upload_that_needs_another_file_is_not_kept(self) -> None:
        self.shell("qemu-img create -q -f qcow2 -b $PWD/disk.raw -F raw upload")
        for name in ("kept.qcow2", "kept.img"):
            with self.assertRaisesRegex(TaskError, "another file"):
                self.env.rest.wait(self.env.rest.upload(self.env.name, "disks", "import", self.top / "upload", name=name))
            self.assertFalse((self.top / "import" / name).exists())

    def test_an_upload_replaces_only_the_own_file(self) -> None:
        self.env.rest.post("/access/roles", roleid="Uploader", privs="Datastore.AllocateTemplate,Datastore.Audit")
        uploader = self.user("uploader", {"/storage/disks": "Uploader"})

        def upload(rest: Rest, name: str, text: str) -> None:
            (self.top / "upload").write_text(text)
            self.env.rest.wait(rest.upload(self.env.name, "disks", "iso", self.top / "upload", name=name))
        self.addCleanup(self.shell, "rm -f template/iso/common.iso template/iso/own.iso")
        upload(self.env.rest, "common.iso", "of the administrator")
        with self.assertRaisesRegex(TaskError, "is not your upload"):
            upload(uploader, "common.iso", "of the user")
        for rest, text in ((uploader, "first"), (uploader, "second"), (self.env.rest, "third")):
            upload(rest, "own.iso", text)
        self.assertEqual([(self.top / "template/iso" / name).read_text() for name in ("common.iso", "own.iso")],
                         ["of the administrator", "third"])

    def test_a_guests_raw_disk_stays_raw(self) -> None:
        self.shell("mkdir -p images/120; cp disk.qcow2 images/120/vm-120-disk-0.raw")
        self.env.atoll("vm", "create", "--vmid", "121", "--scsi0", "disks:0,import-from=disks:120/vm-120-disk-0.raw",
                       "--scsi1", f"disks:0,import-from={self.top}/images/120/vm-120-disk-0.raw")
        for key in ("scsi0", "scsi1"):
            self.assertEqual(self.file_of(121, key).read_bytes()[:4], b"QFI\xfb")

    def test_bwlimit_slows_an_import(self) -> None:
        self.env.rest.post("/storage", storage="slow", type="dir", path=self.top / "slow", bwlimit="default=4096")
        (self.top / "import" / "full.raw").write_bytes(b"\1" * (12 << 20))
        began = time.monotonic()
        self.create(130, scsi0="slow:0,import-from=disks:import/full.raw")
        self.assertGreater(time.monotonic() - began, 2)

    def test_the_programs_that_read_an_image_are_confined(self) -> None:
        def user_of(program: str) -> int:
            return int(self.env.run("ps", "-o", "uid=", "-C", program, check=False).stdout.strip() or 0)
        self.env.rest.post("/storage", storage="slower", type="dir", path=self.top / "slower", bwlimit="default=2048")
        self.addCleanup(self.env.rest.delete, "/storage/slower", force=1)
        self.shell("yes | head -c 8M >import/yes.raw; gzip -k import/yes.raw")
        for vmid, name, program in ((140, "yes.raw", "qemu-img"), (141, "yes.raw.gz", "gzip")):
            upid = self.env.rest.post(self.env.path("qemu"), vmid=vmid, scsi0=f"slower:0,import-from=disks:import/{name}")
            self.assertGreaterEqual(wait_for(program, 60, lambda: user_of(program), 0.05), 0x70000000)
            self.env.rest.wait(upid)
            self.env.rest.wait(self.env.rest.delete(self.env.path("qemu", vmid)))

    def test_answers_have_the_keys_that_clients_read(self) -> None:
        self.assertEqual(set(self.env.rest.get(self.env.path("storage", "disks", "status"))),
                         set("active avail clones content enabled name shared snapshots storage total type used".split()))
        self.assertEqual(set(self.env.rest.get("/storage/disks")), set("content digest path shared storage type".split()))
        self.shell("mkdir -p images/150; cp disk.raw images/150/vm-150-disk-0.raw")
        content = self.env.path("storage", "disks", "content")
        for row, texts, numbers in (
                (self.env.rest.get(self.env.path("storage"))[0], "content storage type", "active avail enabled shared total"),
                (self.env.rest.get(content, vmid=150)[0], "content format volid", "ctime size used vmid"),
                (self.env.rest.get(f"{content}/150/vm-150-disk-0.raw"), "format path", "size used"),
                (self.env.rest.get(self.env.path("network", "vmbr0")),
                 "address bridge_fd bridge_ports bridge_stp cidr iface method method6 netmask type", "autostart priority")):
            expected = dict.fromkeys(texts.split(), str) | dict.fromkeys(numbers.split(), int)
            self.assertEqual({key: type(row.get(key)) for key in expected}, expected)
        for volid in ("disks:/etc/shadow", "disks:iso/a/b.iso", "other:iso/x.iso"):
            with self.assertRaises(ApiError) as caught:
                self.env.rest.get(self.env.path("storage", "disks", "content", volid))
            self.assertEqual(caught.exception.status, 400)

    def findings(self) -> list[Any]:
        return [finding for finding in self.env.rest.get("/cluster/check")["findings"] if finding["vmid"] >= 200]

    def test_a_storage_waits_for_its_disk(self) -> None:
        env, disk = self.env, f"{self.top}/usb"

        def is_active() -> bool:
            return bool(env.rest.get(env.path("storage"), storage="usb")[0]["active"])
        env.run("mount", "--mkdir", "-t", "tmpfs", "none", disk)
        env.rest.post("/storage", storage="usb", type="dir", path=f"{disk}/guests", content="images")
        self.addCleanup(env.rest.delete, "/storage/usb", force=1)
        env.run("umount", "--lazy", disk)
        with self.assertRaisesRegex((ApiError, TaskError), f"nothing is mounted at '{disk}'"):
            self.create(191, scsi0="usb:0.01")
        self.assertEqual((is_active(), env.run("ls", "-A", disk).stdout), (False, ""))
        env.run("mount", "-t", "tmpfs", "none", disk)
        wait_for("the storage with its disk", 10, is_active)
        env.run("umount", "--lazy", disk)
        env.rest.put("/storage/usb", is_mountpoint="no")
        wait_for("the storage without its disk", 10, is_active)

    def test_a_storage_needs_no_symbolic_links(self) -> None:
        self.shell("mkdir exfat; truncate -s 128M exfat.img; mkfs.exfat exfat.img >/dev/null")
        self.env.run("mount", "-t", "exfat-fuse", "-o", "loop,allow_other", f"{self.top}/exfat.img", f"{self.top}/exfat")
        self.addCleanup(self.env.run, "umount", "--lazy", f"{self.top}/exfat")
        self.env.rest.post("/storage", storage="exfat", type="dir", path=self.top / "exfat", content="images")
        self.addCleanup(self.env.rest.delete, "/storage/exfat", force=1)
        self.create(190, scsi0="exfat:0.01,format=qcow2", scsi1="exfat:0.01,format=raw")
        self.assertEqual(self.env.run("ls", "-A", f"{self.top}/exfat/images/190").stdout.split(),
                         ["vm-190-disk-0.qcow2", "vm-190-disk-1.raw"])
        self.env.rest.wait(self.env.rest.delete(self.env.path("qemu/190")))

    def test_the_check_lists_disks_without_a_guest(self) -> None:
        self.create(191, scsi0="disks:0.01")
        loose = self.env.rest.post(self.env.path("storage/disks/content"), vmid=191, filename="vm-191-loose.raw", size="1M")
        rows = self.env.rest.get("/cluster/check")["unlisted"]
        self.assertEqual([row["volid"] for row in rows if "191" in row["volid"]], [loose])

    def test_the_check_leaves_out_the_disk_of_a_running_clone(self) -> None:
        rest = self.env.rest
        self.create(192, scsi0=f"disks:0,import-from={self.top}/disk.raw")
        self.env.rest.post(self.env.path("storage/disks/content"), vmid=193, filename="vm-193-disk-7.raw", size="1M")
        upid = rest.post(self.env.path("qemu/192/clone"), newid=193, full=1, format="qcow2", bwlimit=64)
        self.assertNotIn("vm-193", str(rest.get("/cluster/check").get("unlisted")))
        rest.wait(upid)
        self.assertIn("vm-193-disk-7", str(rest.get("/cluster/check")["unlisted"]))

    def test_a_storage_that_was_away_at_the_start_loses_its_leftovers_later(self) -> None:
        env, real, disk = self.env, self.top / "real", f"{self.top}/late"
        real.mkdir()
        env.run("mount", "--mkdir", "--bind", str(real), disk)
        self.addCleanup(env.run, "umount", "--lazy", disk)
        env.rest.post("/storage", storage="late", type="dir", path=disk, content="images", is_mountpoint=1)
        self.addCleanup(env.rest.delete, "/storage/late", force=1)
        self.create(194, scsi0=f"disks:0,import-from={self.top}/disk.raw")
        upid = env.rest.post(env.path("qemu/194/clone"), newid=195, full=1, storage="late", format="qcow2", bwlimit=32)
        wait_for("the unfinished copy", 30, lambda: list(real.glob("images/195/.atoll-*")))
        [leftover] = real.glob("images/195/.atoll-*")
        env.run("umount", "--lazy", disk)
        time.sleep(1)  # the name of the file has the second of its creation
        env.wait_restarted(env.kill("storage-agent"), 60)
        self.assertRaises(TaskError, env.rest.wait, upid)
        in_use = real / f".atoll-{env.name}-{int(time.time()) + 1:x}0"  # as from a request of the new agent
        in_use.touch()
        self.addCleanup(in_use.unlink)
        self.assertTrue(leftover.exists())
        env.run("mount", "--bind", str(real), disk)
        wait_for("the leftover to go", 60, lambda: not leftover.exists())
        self.assertTrue(in_use.exists())

    def test_the_check_finds_damage_and_its_commands_repair_it(self) -> None:
        self.shell("mkdir -p images/200 images/201 images/204; cp disk.raw images/201/vm-201-disk-0.raw;"
                   "cp disk.raw images/204/vm-204-disk-0.raw; gzip <disk.raw >disk.gz;"
                   "qemu-img convert -f raw -O raw disk.gz images/200/vm-200-disk-0.raw;"
                   "qemu-img convert -f raw -O qcow2 disk.qcow2 images/200/vm-200-disk-1.qcow2")
        here = f"nodes/{self.env.name}"
        self.put(f"{here}/qemu-server/200.conf",
                 "scsi0: disks:200/vm-200-disk-0.raw,cache=none,size=1M\nscsi1: disks:200/vm-200-disk-1.qcow2\n")
        self.put(f"{here}/qemu-server/201.conf", "scsi0: disks:201/vm-201-disk-0.raw\n")
        self.put(f"{here}/qemu-server/202.conf", "ide2: disks:iso/lost.iso,media=cdrom\n"
                 "scsi0: disks:202/vm-202-disk-0.raw\nunused5: disks:201/vm-201-disk-0.raw\n")
        self.put(f"{here}/lxc/203.conf", "rootfs: disks:203/vm-203-disk-0.raw,size=1G\n")
        self.put("nodes/gone/qemu-server/204.conf", "scsi0: disks:204/vm-204-disk-0.raw\n")
        self.put("nodes/gone/qemu-server/205.conf", "scsi0: disks:205/vm-205-disk-0.raw\n")
        wait_for_api("the last guest", 10, lambda: any(finding["vmid"] == 205 for finding in self.findings()))
        self.assertEqual([(finding["vmid"], finding["problem"]) for finding in self.findings()],
                         [(200, "wrong-format"), (200, "wrong-format"), (201, "shared-volume"), (202, "missing-volume"),
                          (202, "missing-volume"), (202, "shared-volume"), (203, "missing-volume"),
                          (204, "removed-node"), (205, "removed-node")])
        self.assertIn("\n    atoll cluster guest forget 205\n", self.env.atoll("cluster", "check", "--output", "table").stdout)
        for _ in range(2):  # the first round leaves unused volumes
            for command in (command for finding in self.findings() for command in finding.get("commands", [])):
                done = self.env.run("env", f"PATH={BUILD}/bin:/usr/bin:/bin", f"ATOLL_RUN_DIR={self.env.node.run_dir}",
                                    "sh", "-c", command, check=False)
                with self.subTest(command):
                    self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("cache=none", self.drive(200))
        self.shell(f"qemu-img compare -q -F qcow2 disk.raw {self.file_of(200, 'scsi1')}")
        for vmid in (200, 201, 204):
            self.assertTrue(self.file_of(vmid).read_bytes() == DISK, vmid)
        self.assertEqual(self.findings(), [])


if __name__ == "__main__":
    unittest.main()
