#!/usr/bin/python3
"""The catalogue, pveam, and the launch of real guests from a server on the node's loopback interface."""
import concurrent.futures
import gzip
import hashlib
import json
import lzma
import os
import re
import threading
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.node import NodeEnv
from support.paths import BUILD
from support.publisher import Publisher, Request
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for_api

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f ann@example.org"
ALPINE = "alpine-3.23-default_20261106-0524_amd64.tar.zst"
DEBIAN = "debian-13-standard_20261106-0524_amd64.tar.zst"


class Launch(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        guests.make_images(cls.env.node, cls.env.quiet)
        guests.make_storage(cls.rest, cls.env.node, cls.env.quiet)
        cls.rest.put("/cluster/options", **{"download-allow": "127.0.0.1"})
        cls.folder = Path(cls.env.node.state_dir, "local")
        cls.image = Path(guests.DISK).read_bytes()

    def setUp(self) -> None:
        self.server = Publisher(self.env)
        self.addCleanup(self.server.stop)
        self.addCleanup(self.clean_up)
        self.server.publish_image(self.env, "debian-13", guests.DISK)
        self.server.publish_templates(self.env, gzip.decompress(Path(guests.TEMPLATE).read_bytes()), {
            "alpine:3.9": "", "alpine:3.23": "", "alpine:edge": "", "debian:trixie": "debian/trixie,debian/13"})

    def guests(self) -> list[tuple[str, int]]:
        return [(kind, row["vmid"]) for kind in ("qemu", "lxc") for row in self.rest.get(self.env.path(kind))]

    def clean_up(self) -> None:
        for kind, vmid in self.guests():
            if self.rest.get(self.env.path(kind, vmid, "status", "current"))["status"] == "running":
                self.rest.wait(self.rest.post(self.env.path(kind, vmid, "status", "stop")))
            self.rest.wait(self.rest.delete(self.env.path(kind, vmid)))
        for file in self.files():
            file.unlink()

    def files(self) -> list[Path]:
        return [file for file in self.folder.rglob("*") if file.is_file()]

    def shell(self, command: str) -> str:
        """Runs as a user of the node who has no SSH key."""
        done = self.env.run("env", f"PATH={BUILD}/bin:/usr/bin:/bin", f"ATOLL_RUN_DIR={self.env.node.run_dir}",
                            f"HOME={self.env.folder}", "sh", "-ec", command, timeout=400, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def launch(self, vmid: int, kind: str = "qemu", rest: Rest | None = None, **params: Any) -> str:
        return (rest or self.rest).post(self.env.path("launch", kind), vmid=vmid, **{"start": 0, **params})

    def config(self, vmid: int, kind: str = "qemu") -> dict[str, Any]:
        return self.rest.get(self.env.path(kind, vmid, "config"))

    def test_a_vm_boots_and_takes_snapshots_and_backups(self) -> None:
        keys = Path(self.env.folder, ".ssh")
        keys.mkdir()
        (keys / "id_ed25519.pub").write_text(KEY + "\n")
        self.addCleanup((keys / "id_ed25519.pub").unlink)
        output = self.shell("atoll vm launch debian-13 web --memory 256 --disk-size 1")
        self.env.wait_for_agent(100)
        self.assertRegex(output, rf"(?s)checksum verified.*\n  ssh debian@{self.env.vm_address(100)}\n$")
        config = self.config(100)
        self.assertRegex(config["scsi0"], r"^local:100/vm-100-disk-0\.qcow2,discard=on,iothread=1,size=1G$")
        self.assertEqual((config["cpu"], config["ciuser"], config["cores"], "AAAAC3" in config["sshkeys"]),
                         ("x86-64-v3", "debian", 2, True))
        self.assertEqual(self.rest.get(self.env.path("qemu", 100, "agent", "get-host-name"))["result"]["host-name"], "web")
        self.assertIn("packages:\n  - qemu-guest-agent\n", self.shell("qm cloudinit dump 100 user"))
        self.shell("pvesm free local:import/debian-13-cloud-amd64.qcow2; qm snapshot 100 one --vmstate 1; qm rollback 100 one\n"
                   "qm clone 100 101 --full; vzdump 100 --storage local\n"
                   f"qmrestore $(ls {self.folder}/dump/*.vma) 102 --unique --start")
        self.env.wait_for_agent(102)

    def test_the_first_interface_gets_a_vlan_and_an_address(self) -> None:
        self.rest.wait(self.launch(200, image="debian-13", vlan=30, address="192.0.2.10/24", gateway="192.0.2.1"))
        self.assertRegex(self.config(200)["net0"], "bridge=vmbr0,tag=30$")
        self.assertEqual(self.config(200)["ipconfig0"], "ip=192.0.2.10/24,gw=192.0.2.1")
        self.rest.wait(self.launch(201, "lxc", image="alpine", vlan=30, address="2001:db8::2/64", gateway="2001:db8::1",
                                   rootfs="local:0"))
        self.assertLessEqual({"tag=30", "ip6=2001:db8::2/64", "gw6=2001:db8::1"},
                             set(self.config(201, "lxc")["net0"].split(",")))
        refusals: list[tuple[str, dict[str, Any]]] = [
            ("only cloud-init can", {"address": "192.0.2.11/24"}),
            ("net0 is given too", {"vlan": 5, "net0": "virtio,bridge=vmbr0"}),
            ("ipconfig0 is given too", {"image": "debian-13", "address": "192.0.2.11/24", "ipconfig0": "ip=dhcp"}),
            ("same IP version", {"image": "debian-13", "address": "192.0.2.11/24", "gateway": "2001:db8::1"})]
        for text, params in refusals:
            with self.assertRaisesRegex(ApiError, text):
                self.launch(202, **params)

    def test_a_preview_shows_the_settings_of_the_launch(self) -> None:
        preview = self.rest.get(self.env.path("launch", "qemu"), image="debian-13")
        self.assertEqual((preview.pop("drive"), self.server.count_downloads(".qcow2")), ("scsi0", 0))
        self.rest.wait(self.launch(200, image="debian-13"))
        config = self.config(200)
        self.assertEqual({name for name in preview if preview[name] != config[name]}, {"scsi0", "scsi1", "net0"})
        self.assertEqual(preview["cpu"], "x86-64-v3")
        modes = [self.rest.get(self.env.path("launch", "lxc"), **{"with-password": given}).get("cmode") for given in (0, 1)]
        self.assertEqual(modes, ["shell", None])

    def test_many_launches_download_once(self) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            results = list(map(json.loads, pool.map(self.shell, ["atoll vm launch debian --start 0 --output json"] * 4)))
        self.assertEqual(len({result["vmid"] for result in results}), 4)
        self.assertEqual(len({result["password"] for result in results}), 4)
        self.server.files.clear()
        self.rest.wait(self.launch(200, image="debian-13"))
        self.assertEqual(self.server.count_downloads(".qcow2"), 1)
        self.shell(f"qemu-img compare {guests.DISK} {self.folder}/images/200/vm-200-disk-0.qcow2")

    def test_only_a_published_image_is_copied_without_conversion(self) -> None:
        packed = f"{self.env.folder}/packed.qcow2"
        self.shell(f"qemu-img convert -c -O qcow2 {guests.DISK} {packed}")
        self.server.publish_image(self.env, "debian-13", packed)
        self.rest.wait(self.launch(200, image="debian-13"))
        self.rest.wait(self.rest.upload(self.env.name, "local", "import", packed, name="debian-13-cloud-amd64.qcow2"))
        self.rest.wait(self.launch(201, image="local:import/debian-13-cloud-amd64.qcow2"))
        compressed = [json.loads(self.shell(f"qemu-img check --output json {self.folder}/images/{vmid}/*disk-0.qcow2"))
                      .get("compressed-clusters", 0) > 0 for vmid in (200, 201)]
        self.assertEqual(compressed, [True, False])
        self.shell(f"qemu-img compare {guests.DISK} {self.folder}/images/200/vm-200-disk-0.qcow2")

    def test_the_saved_version_of_qemu_is_valid_only_for_the_same_program(self) -> None:
        version = self.shell("qemu-system-x86_64 --version").split()[3]
        saved = f"{self.env.node.run_dir}/compute-agent/qemu-version"
        self.addCleanup(self.shell, f"rm {saved}")
        self.rest.wait(self.launch(200, image="debian-13"))
        self.shell(f"sed -i 's/[^ ]*$/1.2.3/' {saved}")
        self.rest.wait(self.launch(201, image="debian-13"))
        self.shell(f"sed -i 's/^/1/' {saved}")  # the inode of another program
        self.rest.wait(self.launch(202, image="debian-13"))
        self.assertEqual([self.config(vmid)["meta"].split(",")[0] for vmid in (200, 201, 202)],
                         [f"creation-qemu={one}" for one in (version, "1.2.3", version)])

    def test_an_upload_or_a_changed_source_causes_a_new_download(self) -> None:
        self.rest.wait(self.launch(200, image="debian-13"))
        planted = f"{self.env.folder}/planted.qcow2"
        self.shell(f"qemu-img create -f qcow2 {planted} 1M")
        self.rest.wait(self.rest.upload(self.env.name, "local", "import", planted, name="debian-13-cloud-amd64.qcow2"))
        self.rest.wait(self.launch(201, image="debian-13"))
        self.shell(f"qemu-img compare {guests.DISK} {self.folder}/images/201/vm-201-disk-0.qcow2")
        self.shell(f"atoll image source set debian-13 --checksum {'0' * 64}")
        self.addCleanup(self.shell, "atoll image source set debian-13 --delete checksum")
        with self.assertRaisesRegex(TaskError, "checksum mismatch"):
            self.rest.wait(self.launch(202, image="debian-13"))

    def test_a_container_runs_the_newest_release(self) -> None:
        output = self.shell("atoll ct launch alpine web --disk-size 1 --net0 name=eth0,bridge=vmbr0,ip=dhcp,host-managed=1")
        self.assertRegex(output, rf"(?s){ALPINE}.*address is {self.env.ct_address(100)}\.\n.*atoll shell 100\n$")
        self.server.files.clear()
        self.rest.wait(self.launch(101, "lxc", image="alpine", password="long enough", start=1, **{"disk-size": 1}))
        self.assertEqual([self.config(vmid, "lxc").get("cmode") for vmid in (100, 101)], ["shell", None])
        rows = {row["id"]: row.get("volid") for row in self.rest.get(self.env.path("images"), kind="ct")}
        self.assertEqual((rows["alpine"], rows["alpine-3.9"]), (f"local:vztmpl/{ALPINE}", None))

    def test_pveam(self) -> None:
        with self.assertRaisesRegex(ApiError, "pveam update"):
            self.rest.post(self.env.path("aplinfo"), storage="local", template=DEBIAN)
        self.shell("pveam update")
        self.assertIn(f"system          {DEBIAN}\n", self.shell("pveam available -section system"))
        self.assertEqual(self.shell("pveam available --section turnkeylinux"), "")
        self.shell(f"pveam download local {DEBIAN}; pveam download local {DEBIAN}; "
                   f"pct create 100 local:vztmpl/{DEBIAN} --rootfs 0")
        self.assertRegex(self.shell("pveam list local"), rf"^NAME +SIZE *\nlocal:vztmpl/{DEBIAN} +\d+\.\d\dMB\n$")
        self.assertEqual(self.server.count_downloads(".tar.xz"), 1)
        self.assertEqual(len(self.shell(f"pveam remove local:vztmpl/{DEBIAN} >/dev/null; pveam list local").splitlines()), 1)

    def test_an_own_source_with_a_pattern_and_a_signed_list(self) -> None:
        packed = lzma.compress(self.image, preset=0)
        signed = f"-----BEGIN PGP SIGNED MESSAGE-----\nSHA256 (os-1.10.qcow2.xz) = {hashlib.sha256(packed).hexdigest()}\n"
        self.server.files.update({"/os/": b'<a href="os-1.9.qcow2.xz"> <a href="./os-1.10.qcow2.xz"> <a href=os-1.10-CHECKSUM>',
                                  "/os/os-1.10.qcow2.xz": packed, "/os/os-1.10-CHECKSUM": signed.encode()})
        self.shell(f"atoll image source create own --type vm --url '{self.server.url}/os/os-*.qcow2.xz' "
                   "--checksums 'os-*-CHECKSUM' --title 'Our OS'; atoll image check own; atoll image download local own")
        self.assertEqual(Path(self.folder, "import/own-cloud-amd64.qcow2").read_bytes(), self.image)
        self.assertEqual(self.rest.get(self.env.path("images"))[0]["title"], "Our OS")
        self.shell("atoll image source delete own; atoll image source set arch --disable 1")
        self.assertFalse({"own", "arch"} & {row["id"] for row in self.rest.get(self.env.path("images"))})

    def assert_nothing_is_left(self) -> None:
        wait_for_api("the guest and its files to go", 60, lambda: not self.guests() and not self.files())

    def test_a_failed_download_leaves_no_guest(self) -> None:
        self.server.files["/debian-13/disk.qcow2"] = self.image[:-1] + b"?"
        with self.assertRaisesRegex(TaskError, "cannot download the image: checksum mismatch"):
            self.rest.wait(self.launch(200, image="debian-13"))
        template = next(path for path in self.server.files if "/3.23/" in path)
        self.server.files[template] += b"more"  # type: ignore[operator]
        with self.assertRaisesRegex(TaskError, "larger than the .* that its publisher lists"):
            self.rest.wait(self.launch(201, "lxc", image="alpine"))
        self.assert_nothing_is_left()

    def test_a_stopped_launch_stops_its_download(self) -> None:
        released = threading.Event()
        self.addCleanup(released.set)

        def stall(request: Request) -> None:
            request.answer(200, self.image, cut=1 << 20)
            released.wait(120)
        self.server.files["/debian-13/disk.qcow2"] = stall
        upid = self.launch(200, image="debian-13")
        wait_for_api("the first bytes", 60, lambda: [file for file in self.files() if file.stat().st_size > 0])
        self.assertEqual(self.config(200)["lock"], "create")
        self.rest.delete(self.env.path("tasks", upid))
        self.assert_nothing_is_left()

    def test_a_refusal_comes_before_the_download(self) -> None:
        for cause, params in (("no cloud image 'debbie'", {"image": "debbie"}),
                              ("bridge 'vmbr9' does not exist", {"bridge": "vmbr9"}),
                              ("holds the image", {"scsi0": "local:1"}), ("choose one of linux, windows-11", {"preset": "mac"}),
                              ("storage 'far' does not exist", {"storage": "far"})):
            with self.assertRaises(ApiError) as refusal:
                self.launch(200, **{"image": "debian-13", **params})
            self.assertIn(cause, refusal.exception.message + str(refusal.exception.errors))
        self.assertEqual(self.server.requests, [])
        self.server.stop()
        with self.assertRaisesRegex(ApiError, "cannot download the list of templates: the node cannot reach"):
            self.launch(200, "lxc", image="alpine")

    def test_a_tenant_launches_only_with_the_usual_privileges(self) -> None:
        self.rest.post("/access/users", userid="ann@pve", password="long enough")
        self.rest.post("/pools", poolid="anns")
        for path, role in (("/pool/anns", "PVEVMAdmin,PVEPoolAdmin"), ("/storage/local", "PVEDatastoreUser"),
                           ("/sdn", "PVESDNUser")):
            self.rest.put("/access/acl", path=path, users="ann@pve", roles=role)
        ann = Rest(self.env.node.url, self.env.ca)
        ann.login("ann@pve", "long enough")
        with self.assertRaisesRegex(ApiError, "Datastore.AllocateTemplate"):
            self.launch(300, rest=ann, image="debian-13", pool="anns")
        self.shell("atoll image download local debian-13; atoll image download local alpine --kind ct")
        for cause, kind, params in (("VM.Allocate", "qemu", {"pool": "others"}), ("Sys.Modify", "qemu", {"args": "-S"}),
                                    ("Sys.AccessNetwork", "lxc", {"image": "127.0.0.1:1/app:1"})):
            with self.assertRaisesRegex(ApiError, cause):
                given = {"image": "debian-13", "pool": "anns", **params}
                self.launch(300, kind, ann, **{name: value for name, value in given.items() if value})
        ann.wait(self.launch(300, rest=ann, image="debian-13", pool="anns"))
        ann.wait(self.launch(301, "lxc", ann, image="alpine", pool="anns", start=1, **{"disk-size": 1}))

    def test_an_iso_source_launches_by_its_name(self) -> None:
        self.server.files["/setup.iso"] = os.urandom(1 << 20)
        self.rest.post("/cluster/image-sources", type="iso", id="setup", url=f"{self.server.url}/setup.iso")
        self.addCleanup(self.rest.delete, "/cluster/image-sources/setup")
        self.rest.wait(self.launch(200, image="setup", memory=256))
        self.assertEqual(self.config(200)["ide2"].split(",")[0], "local:iso/setup.iso")
        Path(self.folder, "template/iso/setup.iso").unlink()
        with self.assertRaisesRegex(Exception, "does not exist; eject it from the CD drive ide2"):
            self.rest.wait(self.rest.post(self.env.path("qemu", 200, "status", "start")))

    def test_windows_gets_what_it_requires(self) -> None:
        for name in ("win.iso", "virtio-win.iso"):
            Path(self.folder, "template/iso").mkdir(parents=True, exist_ok=True)
            Path(self.folder, "template/iso", name).write_bytes(os.urandom(1 << 20))
        self.rest.wait(self.launch(200, image="local:iso/win.iso", preset="windows-11", start=1, memory=256))
        self.rest.wait(self.launch(201, image="local:iso/win.iso", preset="windows-11", drivers="local:iso/virtio-win.iso"))
        plain, fast = self.config(200), self.config(201)
        version = tuple(map(int, re.findall(r"version (\d+)\.(\d+)\.(\d+)", self.env.run("qemu-img", "--version").stdout)[0]))
        self.assertEqual("discard=on" in plain["sata0"], version >= (10, 0, 10))
        self.assertRegex(" ".join(plain[name] for name in ("machine", "bios", "efidisk0", "tpmstate0", "sata0", "boot")),
                         r"^pc-q35-\d.* ovmf .*pre-enrolled-keys=1.*version=v2.0.*qcow2.*size=64G order=sata0;ide2$")
        self.assertEqual((fast["boot"], fast["ide0"].split(",")[0], str(fast["memory"])),
                         ("order=scsi0;ide2", "local:iso/virtio-win.iso", "4096"))
        self.rest.wait(self.rest.post(self.env.path("qemu", 201, "snapshot"), snapname="fresh"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
