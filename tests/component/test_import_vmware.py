#!/usr/bin/python3
"""Imports of OVA and OVF files, and of the machines of an imitated ESXi host."""
import gzip
import json
import os
import random
import socket
import subprocess
import tarfile
import threading
import time
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.node import MACHINE, NodeEnv
from support.paths import binary
from support.publisher import node_network
from support.rest import ApiError, Rest, TaskError
from support.vmware import OVF, PASSWORD, VMX, Esxi, EsxiRequest, archive, descriptor, manifest, to_vmdk, with_footer
from support.wait import wait_for_api

MIB = 1 << 20
SYSTEM = random.Random(1).randbytes(MIB) + bytes(2 * MIB) + random.Random(2).randbytes(MIB)
DATA = bytes(20 * MIB) + random.Random(3).randbytes(MIB + 512)
DISK = "app disk1.vmdk"
WEB = "esx:ha-datacenter/datastore1/web/web"


class ImportCase(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        guests.make_storage(cls.env.rest, cls.env.node, cls.env.quiet)
        cls.env.rest.put("/cluster/options", bin=0)

    def setUp(self) -> None:
        self.rest = Rest(self.env.node.url, self.env.ca, self.env.token, timeout=120)
        self.path = self.env.path
        self.local = Path(self.env.node.state_dir, "local")
        self.addCleanup(self.remove_guests)

    def remove_guests(self) -> None:
        for guest in self.rest.get(self.path("qemu")):
            self.do("qemu", guest["vmid"], "status", "stop")
            self.rest.wait(self.rest.delete(self.path("qemu", guest["vmid"])))

    def do(self, *parts: object, **params: Any) -> None:
        self.rest.wait(self.rest.post(self.path(*parts), **params), 300)

    def qm(self, *words: str) -> subprocess.CompletedProcess[str]:
        return self.env.run("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", binary("qm"), *words, check=False, timeout=300)

    def metadata(self, volume: str) -> dict[str, Any]:
        return self.rest.get(self.path("storage", volume.partition(":")[0], "import-metadata"), volume=volume)

    def create(self, source: str, **more: Any) -> str:
        return self.rest.post(self.path("qemu"), vmid=100, memory=64, scsi0=f"local:0,import-from={source}", **more)

    def config(self, vmid: int = 100) -> dict[str, Any]:
        return self.rest.get(self.path("qemu", vmid, "config"))

    def log(self, upid: str) -> str:
        return "\n".join(line["t"] for line in self.rest.get(self.path("tasks", upid, "log"), limit=1000))

    def assert_disk(self, drive: str, content: bytes, vmid: int = 100) -> None:
        image = self.local / "images" / self.config(vmid)[drive].removeprefix("local:").partition(",")[0]
        raw = Path(self.env.folder, "raw")
        subprocess.run(["qemu-img", "convert", "-O", "raw", image, raw], check=True)
        self.assertTrue(raw.read_bytes() == content, drive)

    def assert_nothing_is_left(self) -> None:
        wait_for_api("the guest to go", 90, lambda: not self.rest.get(self.path("qemu")))
        wait_for_api("its files to go", 60,
                     lambda: all(path.is_dir() or "import" in path.parts for path in self.local.rglob("*")))
        self.assertEqual(self.env.qemu_pids(), [])
        wait_for_api("atoll-import to end", 60, lambda: not self.env.run("pgrep", "-x", "atoll-import", check=False).stdout)


class Packages(ImportCase):
    def put(self, name: str, content: bytes) -> str:
        (self.local / "import" / name).write_bytes(content)
        self.addCleanup((self.local / "import" / name).unlink, missing_ok=True)
        return f"local:import/{name}"

    def ova(self, disk: bytes, ovf: str = OVF) -> str:
        members = {"app.ovf": ovf.encode(), DISK: disk}
        return self.put("app.ova", archive({**members, "app.mf": manifest(members)}))

    def test_an_ova_becomes_a_vm_that_has_snapshots_and_backups(self) -> None:
        volume = self.ova(with_footer(to_vmdk(SYSTEM)))
        found = self.metadata(volume)
        self.assertEqual(found["create-args"], {"name": "The-App", "description": "Owner: Zoë", "ostype": "l26", "sockets": 2,
                                                "cores": 1, "memory": 128, "scsihw": "virtio-scsi-single",
                                                "boot": "order=scsi0", "cpu": "x86-64-v2-AES"})
        self.assertEqual(found["disks"], {"scsi0": {"volid": f"{volume}/{DISK}", "size": 4 * MIB}, "scsi1": {"size": 1 << 30}})
        done = self.qm("import", "100", volume, "--storage", "local", "--bridge", "vmbr0", "--memory=64", "--delete=scsi1")
        self.assertEqual(done.returncode, 0, done)
        self.assertIn("scsi0: the disk gets another controller", done.stderr)
        self.assertNotIn("scsi1", done.stderr)
        self.assertRegex(self.config()["net0"], "^vmxnet3=.*,bridge=vmbr0")
        self.assertEqual((self.config()["memory"], "scsi1" in self.config()), ("64", False))
        self.do("qemu", 100, "snapshot", snapname="first")
        self.do("vzdump", vmid=100, storage="local")
        (backup,) = self.rest.get(self.path("storage", "local", "content"), content="backup")
        self.do("qemu", vmid=101, archive=backup["volid"])
        self.rest.wait(self.rest.delete(self.path("storage", "local", "content", backup["volid"].replace("/", "%2F"))))
        self.assert_disk("scsi0", SYSTEM)
        self.assert_disk("scsi0", SYSTEM, 101)

    def test_other_layouts(self) -> None:
        vmdk = to_vmdk(SYSTEM, "monolithicSparse")
        layouts = {"gzip.ova": archive({"app.ovf": OVF.encode(), DISK: gzip.compress(vmdk, 1), "app.cert": b"x"}),
                   "folder.ova": archive({f"./a/{DISK}": vmdk, "./a/._app.ovf": b"fork", "./a/app.ovf": OVF.encode("utf-16")}),
                   "app.ovf": OVF.replace(DISK, "app%20disk1.vmdk").encode()}
        self.put("app_disk1.vmdk", vmdk)  # as an upload names it
        for name, content in layouts.items():
            with self.subTest(name):
                self.rest.wait(self.create(self.metadata(self.put(name, content))["disks"]["scsi0"]["volid"]))
                self.assert_disk("scsi0", SYSTEM)
                self.remove_guests()

    def test_a_disk_below_its_declared_size_gets_a_warning(self) -> None:
        for content, count in ((SYSTEM, 0), (SYSTEM[:MIB], 1)):
            warnings = [row["type"] for row in self.metadata(self.ova(to_vmdk(content)))["warnings"]]
            self.assertEqual(warnings.count("disk-is-smaller"), count)

    def test_an_odd_archive_is_refused_before_a_guest_exists(self) -> None:
        vmdk, ovf = to_vmdk(SYSTEM), OVF.encode()
        whole = archive({"app.ovf": ovf, DISK: vmdk})
        link = tarfile.TarInfo(DISK)
        link.type, link.linkname = tarfile.SYMTYPE, "app.ovf"
        child = vmdk.replace(b"# Extent description", b'parentFileNameHint=a')
        cases = {
            f"truncated: the member '{DISK}' lacks": whole[:MIB],
            "damaged or truncated after the member 'app.ovf'": whole.replace(DISK.encode() + b"\0", b"x" * len(DISK) + b"\0"),
            f"lacks the member '{DISK}'": archive({"app.ovf": ovf}),
            "has no .ovf file": archive({DISK: vmdk}),
            "two OVF files": archive({"app.ovf": ovf, "b.ovf": ovf}),
            f"'{DISK}' is a link": archive({"app.ovf": ovf}, link),
            f"'{DISK}' twice": archive({"app.ovf": ovf, DISK: vmdk}, tarfile.TarInfo(DISK)),
            "'../a' leads out": archive({"app.ovf": ovf, DISK: vmdk, "../a": b""}),
            "content is gzip": gzip.compress(whole, 1),
            "not a tar archive": b"",
            "app.ovf: line 2: a DOCTYPE": archive({"app.ovf": ovf.replace(b"<Envelope", b"<!DOCTYPE a><Envelope")}),
            "'app.ovf' is damaged or was changed": archive({"app.ovf": ovf, DISK: vmdk, "app.mf": manifest({"app.ovf": b""})}),
            f"'{DISK}': the format is VMDK descriptor": archive({"app.ovf": ovf, DISK: descriptor("a-flat.vmdk", MIB)}),
            f"'{DISK}': the image depends on another file": archive({"app.ovf": ovf, DISK: child}),
        }
        tasks = len(self.rest.get(self.path("tasks"), limit=1000))
        for cause, content in cases.items():
            volume = self.put("odd.ova", content)
            for call, argument in ((self.metadata, volume), (self.create, f"{volume}/{DISK}")):
                with self.subTest(cause), self.assertRaisesRegex(ApiError, f"(?s)400.*local:import/odd.ova: .*{cause}"):
                    call(argument)
        self.assertEqual(len(self.rest.get(self.path("tasks"), limit=1000)), tasks)

    def test_a_damaged_disk_leaves_no_guest(self) -> None:
        members = {"app.ovf": OVF.encode(), DISK: to_vmdk(SYSTEM, "monolithicSparse")}
        changed = {**members, DISK: members[DISK][:-1] + b"?", "app.mf": manifest(members)}
        cases = [(ApiError, f"(?s)400.*'{DISK}' is damaged or was changed", changed),
                 (TaskError, f"'{DISK}': the image is damaged, truncated or in use: qemu-img: (?!qemu-img)",
                  {**members, DISK: members[DISK][:MIB], "other": bytes(4 * MIB)})]
        for error, cause, content in cases:
            with self.assertRaisesRegex(error, cause):
                self.rest.wait(self.create(f"{self.put('bad.ova', archive(content))}/{DISK}"))
            self.assert_nothing_is_left()

    def test_qm_prints_the_cause_of_a_refusal_once(self) -> None:
        members = {"app.ovf": OVF.encode(), DISK: to_vmdk(SYSTEM), "app.mf": manifest({DISK: b""})}
        done = self.qm("import", "100", self.put("bad.ova", archive(members)), "--storage", "local", "--bridge", "vmbr0")
        self.assertRegex(done.stderr, f"(?m)^scsi0: local:import/bad.ova: '{DISK}' is damaged")
        self.assertEqual((done.returncode, done.stderr.count("is damaged")), (255, 1), done)

    def test_the_task_checks_a_large_disk(self) -> None:
        self.put("app_disk1.vmdk", to_vmdk(SYSTEM, "monolithicSparse"))
        os.truncate(self.local / "import" / "app_disk1.vmdk", (4 << 30) + MIB)
        self.put("app.mf", manifest({DISK: b""}))
        upid = self.create(f"{self.put('app.ovf', OVF.encode())}/{DISK}")
        with self.assertRaisesRegex(TaskError, f"'{DISK}' is damaged or was changed"):
            self.rest.wait(upid, 300)
        self.assert_nothing_is_left()

    def test_a_member_is_only_for_import_from(self) -> None:
        member = f"{self.ova(to_vmdk(SYSTEM))}/{DISK}"
        with self.assertRaisesRegex(ApiError, "not a volume name"):
            self.rest.post(self.path("qemu"), vmid=100, scsi0=member)
        with self.assertRaisesRegex(ApiError, "no disk 'app.mf'"):
            self.create("local:import/app.ova/app.mf")

    def test_index_and_identity(self) -> None:
        self.assertIn("import-metadata", [row["subdir"] for row in self.rest.get(self.path("storage", "local"))])
        for name, path in (("same", self.local), ("other", self.local.with_name("other"))):
            self.rest.post("/storage", storage=name, type="dir", path=str(path), content="iso")
            self.addCleanup(self.rest.delete, f"/storage/{name}", force=1)
        local, same, other = (self.rest.get(self.path("storage", name, "identity")) for name in ("local", "same", "other"))
        self.assertEqual((local["type"], local == same, local == other), ("dir", True, False))


class Host(ImportCase):
    def setUp(self) -> None:
        super().setUp()
        self.esxi = self.add_host("esx")
        self.web = self.esxi.add_machine("web", SYSTEM, DATA)

    def add_host(self, storage: str, **options: Any) -> Esxi:
        esxi = Esxi(self.env, **options)
        self.addCleanup(esxi.stop)
        self.rest.post("/storage", storage=storage, **esxi.settings)
        self.addCleanup(self.rest.delete, f"/storage/{storage}", force=1)
        return esxi

    def stall(self) -> tuple[threading.Event, threading.Event]:
        """Holds the reads of the end of the second disk until the second event is set."""
        reached, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)
        self.esxi.on_read = lambda _request, offset: offset > 8 * MIB and (reached.set(), released.wait(240), False)[2]
        return reached, released

    def begin_stalled(self, **more: Any) -> tuple[str, threading.Event]:
        reached, released = self.stall()
        disks = self.metadata(WEB + ".vmx")["disks"]
        upid = self.create(disks["scsi0"]["volid"], scsi1=f"local:0,import-from={disks['scsi1']['volid']}", **more)
        self.assertTrue(reached.wait(120), self.log(upid))
        return upid, released

    def test_machines_are_listed_mapped_and_copied(self) -> None:
        center = self.add_host("vc", datacenter="Europe/DC 1")
        for name in ("a", "b", "c", "d=100%"):
            center.add_machine(name, SYSTEM, DATA, VMX + 'firmware = "efi"\n')
        rows = self.rest.get(self.path("storage", "vc", "content"))
        self.assertEqual([(row["notes"], row["format"]) for row in rows], [(name, "vmx") for name in ("a", "b", "c", "d=100%")])
        done = self.qm("import", "100", rows[3]["volid"], "--storage", "local", "--bridge", "vmbr0")
        self.assertEqual(done.returncode, 0, done)
        config = self.config()
        self.assertEqual([config[key] for key in ("name", "cores", "scsihw", "bios", "boot", "smbios1", "net0")],
                         ["d-100", 2, "virtio-scsi-single", "ovmf", "order=scsi0;scsi1",
                          "uuid=564d1a2b-3c4d-5e6f-7081-92a3b4c5d6e7", "vmxnet3=00:0C:29:C5:D6:E7,bridge=vmbr0"])
        self.assertEqual(config["description"].strip(), 'Owner: Zoë\nA "quoted" word')
        self.assertIn("efitype=4m", config["efidisk0"])
        self.assert_disk("scsi0", SYSTEM)
        self.assert_disk("scsi1", DATA)
        self.assertLess((self.local / "images/100/vm-100-disk-1.qcow2").stat().st_blocks * 512, 4 * MIB)
        self.assertEqual(center.sessions, set())
        self.assertNotIn(PASSWORD, json.dumps(self.rest.get("/storage/vc")))
        found = self.env.run("grep", "-rlF", PASSWORD, self.env.node.state_dir, self.env.node.run_dir, check=False).stdout
        self.assertEqual([path for path in found.split() if "/config-store/" not in path], [])

    def test_a_copy_survives_limits_lost_sessions_and_broken_connections(self) -> None:
        def cut(request: EsxiRequest) -> bool:
            request.answer(206, bytes(1000), cut=10)
            return True
        faults = iter([lambda request: request.answer(503) or True, lambda _request: self.esxi.sessions.clear(), cut])
        self.esxi.on_read = lambda request, offset: offset > 0 and next(faults, lambda _request: False)(request)
        self.rest.wait(self.create(WEB + ".vmdk"))
        self.assertIsNone(next(faults, None))
        self.assert_disk("scsi0", SYSTEM)

    def test_a_slow_host_does_not_use_up_the_time_of_the_request(self) -> None:
        answered = threading.Event()
        self.addCleanup(answered.set)
        self.esxi.on_read = lambda _request, _offset: answered.wait(6) and False
        began = time.monotonic()
        upid = self.create(WEB + ".vmdk", **{f"scsi{index}": f"local:0,import-from={WEB}.vmdk" for index in range(1, 6)})
        answered.set()
        self.assertLess(time.monotonic() - began, 25)
        self.rest.wait(upid, 300)
        self.assert_disk("scsi5", SYSTEM)

    def test_a_disk_that_cannot_be_right_is_refused(self) -> None:
        self.web.is_running = True
        self.assertIn("guest-is-running", [warning["type"] for warning in self.metadata(WEB + ".vmx")["warnings"]])
        with self.assertRaisesRegex(ApiError, "which is running or suspended"):
            self.create(WEB + ".vmdk")
        self.web.is_running, self.web.is_suspended = False, True  # its host locks no file
        with self.assertRaisesRegex(ApiError, "which is running or suspended"):
            self.create(WEB + ".vmdk")
        self.web.is_suspended, self.web.is_read_by_backup = False, True
        with self.assertRaisesRegex(ApiError, "web-flat.vmdk' is locked; shut its machine down"):
            self.create(WEB + ".vmdk")
        self.web.is_read_by_backup = False
        self.esxi.on_read = lambda request, _offset: request.answer(200, SYSTEM) or True
        with self.assertRaisesRegex(ApiError, "does not send the requested part"):
            self.create(WEB + ".vmdk")
        label = "[datastore1] web/web.vmdk"
        self.esxi.on_read = lambda _request, offset: offset > 0 and self.esxi.datastore.update(
            {label: self.esxi.datastore[label].replace(b"CID=fffffffe", b"CID=1")})
        with self.assertRaisesRegex(TaskError, "was changed during the import"):
            self.rest.wait(self.create(WEB + ".vmdk"))
        self.esxi.datastore[label] = descriptor("web-flat.vmdk", 8 * MIB)
        with self.assertRaisesRegex(ApiError, "truncated"):
            self.create(WEB + ".vmdk")
        self.esxi.datastore[label] = descriptor("web-flat.vmdk", 4 * MIB, 'parentFileNameHint="base.vmdk"')
        with self.assertRaisesRegex(ApiError, "delete all snapshots"):
            self.metadata(WEB + ".vmx")
        with self.assertRaisesRegex(ApiError, "has no volume like"):
            self.rest.delete(self.path("storage", "esx", "content", "import%2Fa.raw"))
        self.assert_nothing_is_left()

    def test_the_certificate_and_the_password_are_checked(self) -> None:
        settings = {"storage": "second", **self.esxi.settings}
        unpinned = {key: value for key, value in settings.items() if key != "fingerprint"}
        with node_network(self.env), socket.create_server(("127.0.0.1", 0)) as silent:
            for cause, given in ((f"not trusted.*{self.esxi.fingerprint}", unpinned),
                                 ("another fingerprint", {**settings, "fingerprint": ":".join(["00"] * 32)}),
                                 ("refuses the user name or the password", {**settings, "password": "wrong"})):
                self.assertRegex(self.refusal(given), cause)
            self.assertIn("cannot reach", self.refusal({**settings, "port": silent.getsockname()[1]}))
        self.rest.post("/storage", **unpinned, **{"skip-cert-verification": 1})
        self.rest.delete("/storage/second")
        with self.assertRaisesRegex(ApiError, "give the password again"):
            self.rest.put("/storage/esx", port=1)
        self.rest.put("/storage/esx", password="stale")
        for _ in range(6):
            with self.assertRaisesRegex(ApiError, "set the password again"):
                self.rest.get(self.path("storage", "esx", "content"))
        self.assertEqual(self.esxi.wrong_logins, 2)
        self.assertEqual(self.rest.get(self.path("storage", "esx", "status"))["active"], 0)
        self.rest.put("/storage/esx", password=PASSWORD)
        self.assertEqual(len(self.rest.get(self.path("storage", "esx", "content"))), 1)

    def refusal(self, settings: dict[str, Any]) -> str:
        with self.assertRaises(ApiError) as caught:
            self.rest.post("/storage", **settings)
        return str(caught.exception)

    def test_a_tenant_needs_access_to_the_source(self) -> None:
        self.rest.post("/access/users", userid="ann@pve", password="a-long-password")
        self.addCleanup(self.rest.delete, "/access/users/ann@pve")
        for path, role in (("/vms/100", "PVEVMAdmin"), ("/storage/local", "PVEDatastoreUser")):
            self.rest.put("/access/acl", path=path, users="ann@pve", roles=role)
        admin, self.rest = self.rest, Rest(self.env.node.url, self.env.ca, timeout=120)
        self.addCleanup(setattr, self, "rest", admin)
        self.rest.login("ann@pve", "a-long-password")
        for call, argument in ((self.metadata, WEB + ".vmx"), (self.create, WEB + ".vmdk")):
            with self.assertRaisesRegex(ApiError, "403.*/storage/esx"):
                call(argument)
        admin.put("/access/acl", path="/storage/esx", users="ann@pve", roles="PVEAuditor")
        self.assertIn(WEB + ".vmx", [row["volid"] for row in self.rest.get(self.path("storage", "esx", "content"))])
        self.assertRaisesRegex(ApiError, "403.*Datastore.AllocateSpace", self.create, WEB + ".vmdk")
        admin.put("/access/acl", path="/storage/esx", users="ann@pve", roles="PVEDatastoreUser")
        self.rest.wait(self.create(self.metadata(WEB + ".vmx")["disks"]["scsi0"]["volid"]))
        self.assert_disk("scsi0", SYSTEM)

    def test_the_guest_runs_while_its_disks_arrive(self) -> None:
        upid, released = self.begin_stalled(scsihw="virtio-scsi-pci", **{"live-restore": 1})
        wait_for_api("the guest to run", 60, lambda: self.rest.get(self.path("qemu"))[0]["status"] == "running")
        self.assertEqual(self.config()["lock"], "restore")
        self.env.wait_restarted(self.env.kill("storage-agent", "compute-agent"), 60)
        released.set()
        wait_for_api("compute-agent", 60, self.config)
        self.rest.wait(upid, 300)
        self.assertEqual((self.esxi.sessions, self.config().get("lock"), len(self.env.qemu_pids())), (set(), None, 1))
        self.do("qemu", 100, "snapshot", snapname="first")
        self.do("qemu", 100, "status", "stop")
        self.assert_disk("scsi0", SYSTEM)
        self.assert_disk("scsi1", DATA)

    def test_a_system_boots_from_the_host(self) -> None:
        guests.make_images(self.env.node, self.env.quiet)
        raw = Path(self.env.folder, "raw")
        subprocess.run(["qemu-img", "convert", "-O", "raw", guests.DISK, raw], check=True)
        self.esxi.add_machine("linux", raw.read_bytes(), DATA)
        disks = self.metadata("esx:ha-datacenter/datastore1/linux/web.vmx")["disks"]
        self.rest.put("/storage/esx", bwlimit="clone=16")  # the guest must fetch its blocks by itself
        upid = self.rest.post(self.path("qemu"), **{**MACHINE, "vmid": 100, "boot": "order=virtio0", "live-restore": 1,
                                                    "virtio0": f"local:0,import-from={disks['scsi0']['volid']}"})
        self.env.wait_for_agent(100, 240)
        self.assertEqual(self.rest.get(self.path("tasks", upid, "status"))["status"], "running")
        self.do("qemu", 100, "status", "stop", skiplock=1)  # its disk is incomplete
        with self.assertRaisesRegex(TaskError, "not running"):
            self.rest.wait(upid)
        self.assert_kept_and_delete()

    def assert_kept_and_delete(self) -> None:
        wait_for_api("the tasks", 60, lambda: not self.rest.get(self.path("tasks"), source="active"))
        self.assertEqual((self.config()["lock"], self.config()["unfinished-restore"]), ("restore", "the ESXi host"))
        self.assertTrue(list((self.local / "images" / "100").glob("*.qcow2")))
        self.rest.wait(self.rest.delete(self.path("qemu", 100), force=1, **{"for-good": 1}))
        self.assert_nothing_is_left()

    def test_an_interrupted_import_leaves_only_a_vm_that_has_run(self) -> None:
        for live, ending in ((0, "kill"), (0, "stop"), (1, "kill"), (1, "stop"), (1, "lock")):
            with self.subTest(live=live, ending=ending):
                upid, released = self.begin_stalled(freeze=1, **{"live-restore": live})
                if live:
                    wait_for_api("the guest to run", 60, lambda: self.env.qemu_pids() and "copying from" in self.log(upid))
                if ending == "kill":
                    (worker,) = self.env.run("pgrep", "-f", f"[-]-task .*{upid[:upid.index(':qmcreate')]}").stdout.split()
                    self.env.run("kill", "-KILL", worker)
                elif ending == "stop":
                    self.rest.delete(self.path("tasks", upid))
                else:
                    self.web.is_running = True
                    released.set()
                with self.assertRaisesRegex(TaskError, "is locked" if ending == "lock" else ""):
                    self.rest.wait(upid)
                (self.assert_kept_and_delete if live else self.assert_nothing_is_left)()
                self.assertEqual(self.esxi.sessions, set())
                released.set()


if __name__ == "__main__":
    unittest.main()
