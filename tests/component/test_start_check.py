#!/usr/bin/python3
"""The check of a start agrees with the start, changes nothing, and is part of the reports of imports."""
import json
import os
import pathlib
import unittest
from typing import Any

import support_path  # noqa: F401
from support import pve_tree
from support.node import NodeEnv
from support.rest import TaskError
from support.vmware import OVF, archive, to_vmdk

MIB = 1 << 20
MAC = """args: -device usb-kbd,bus=ehci.0,port=2 -device usb-mouse,usb_version=1,msos-desc=off
citype: ovf
ide2: old:300/vm-300-cloudinit.raw,media=cdrom
machine: q35
memory: 32
sata0: old:iso/boot.iso
scsi1: old:300/vm-300-disk-0.raw
scsihw: virtio-scsi-single
usb0: host=10c4:ea60
"""


class StartCheck(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.env.set_up_storage()

    def run_task(self, *parts: object, **params: Any) -> tuple[bool, str]:
        """Returns whether the task has succeeded, and its log."""
        rest = self.env.rest
        upid = rest.post(self.env.path(*parts), **params)
        try:
            rest.wait(upid, 300)
            succeeded = True
        except TaskError:
            succeeded = False
        return succeeded, "\n".join(line["t"] for line in rest.get(self.env.path("tasks", upid, "log"), limit=1000))

    def do(self, *parts: object, **params: Any) -> str:
        succeeded, log = self.run_task(*parts, **params)
        self.assertTrue(succeeded, log)
        return log

    def monitor(self, vmid: int, command: str) -> str:
        return str(self.env.rest.post(self.env.path("qemu", vmid, "monitor"), command=command))

    def import_files(self, name: str, files: dict[str, str], *options: str) -> str:
        """Returns the warnings of the report."""
        source = pve_tree.write_folder(files, pathlib.Path(self.env.folder, name))
        report = json.loads(self.env.atoll("import", "pve", str(source), *options, timeout=300).stdout)
        return "\n".join(f"{row.get('vmid')}:{row.get('line')}: {row['text']}" for row in report["entries"]
                         if row["level"] == "warning")

    def assert_both_fail(self, kind: str, vmid: int, cause: str) -> str:
        for step in ("check", "status/start"):
            succeeded, log = self.run_task(kind, vmid, step)
            self.assertFalse(succeeded, log)
            self.assertRegex(log.splitlines()[-1], cause)
        return log

    def test_a_vm_of_proxmox_ve_passes_and_finds_its_hardware(self) -> None:
        storage = pve_tree.write_folder({"images/300/vm-300-disk-0.raw": "\0" * MIB, "template/iso/boot.iso": "\0" * MIB},
                                        pathlib.Path(self.env.folder, "old"))
        (storage / "images/300").chmod(0o740)
        files = {"storage.cfg": f"dir: old\n\tpath {storage}\n\tcontent images,iso\n", "qemu-server/300.conf": MAC}
        report = self.import_files("mac", files)
        self.assertNotRegex(report, "cannot start|not checked")
        self.assertIn("usb0: this node has no USB device 10c4:ea60", report)
        self.assertIn("only after 'atoll import confirm'", self.do("qemu", 300, "check"))
        self.assertEqual(((storage / "images/300").stat().st_mode & 0o777, self.env.qemu_pids()), (0o740, []))

        self.env.atoll("import", "confirm")
        self.assertIn("WARN: usb0: this node has no USB device", self.do("qemu", 300, "status/start"))
        self.addCleanup(self.do, "qemu", 300, "status/stop")
        devices = self.monitor(300, "info qtree")
        self.assertRegex(devices, r'(?s)dev: scsi-hd, id "ua-scsi1"((?!dev: ).)*device_id = "drive-scsi1"((?!dev: ).)*lun = 1 ')
        (drive,) = storage.glob("images/300/*cloudinit*")
        self.assertIn(b'oe:key="instance-id"', drive.read_bytes())
        self.assertIn('dev: ide-hd, id "ua-sata0"', devices)
        self.assertEqual(self.monitor(300, "qom-get /machine/unattached/device[0] lahf-lm").strip(), "true")
        self.assertEqual(self.env.rest.get(self.env.path("qemu", 300, "config"))["usb0"], "host=10c4:ea60")
        self.do("qemu", 300, "check")
        self.env.rest.put(self.env.path("qemu", 300, "config"), delete="usb0")
        self.assertNotIn("usb0", self.env.rest.get(self.env.path("qemu", 300, "config"), current=1))

    def test_the_check_and_the_start_of_a_vm_name_the_same_cause(self) -> None:
        config = self.env.path("qemu", 310, "config")
        self.do("qemu", vmid=310, memory=32, cpu="Haswell", usb0="spice", args="-device usb-kbd,bus=none.0")
        log = self.assert_both_fail("qemu", 310, "usb-kbd,bus=none.0: Bus 'none.0' not found$")
        self.assertRegex(log, "libvirt: .*warning: ")

        self.env.rest.put(config, delete="args", serial0="/dev/ttyS77")
        self.assert_both_fail("qemu", 310, "serial0: this node has no /dev/ttyS77")
        self.env.rest.put(config, hostpci0="77:00")
        done = self.env.atoll("vm", "check", "310", check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("guest 310 cannot start: 2 faults, first hostpci0", done.stdout + done.stderr)

        self.env.rest.put(config, delete="hostpci0,serial0", kvm=0)
        for step in ("check", "status/start"):
            self.assertRegex(self.do("qemu", 310, step), "WARN: cpu: this node lacks these features.*pcid")
        self.do("qemu", 310, "status/stop")

    def test_a_closed_folder_above_the_images_is_a_fault(self) -> None:
        folder = pathlib.Path(self.env.folder, "closed")
        self.env.rest.post("/storage", storage="closed", type="dir", path=str(folder), content="images")
        self.do("qemu", vmid=320, memory=32, scsi0="closed:0.01")
        folder.chmod(0o700)
        self.assertRegex(self.run_task("qemu", 320, "check")[1], f"fault: scsi0: .* run: chmod go.x '{folder}'")
        self.assertFalse(self.run_task("qemu", 320, "status/start")[0])

    def test_a_container_and_the_report_of_its_import(self) -> None:
        self.env.make_ct(330, start=False, features="mount=nfs;cifts", unprivileged=1)
        self.do("lxc", 330, "check")
        self.env.rest.put(self.env.path("lxc", 330, "config"), mp0="/mnt/absent,mp=/share")
        self.assert_both_fail("lxc", 330, "mp0: /mnt/absent does not exist")
        self.env.rest.put(self.env.path("lxc", 330, "config"), delete="mp0")
        self.do("lxc", 330, "status/start")
        self.do("lxc", 330, "status/stop")

        files = {"storage.cfg": "dir: new\n\tpath /srv/new\n\tcontent rootdir\n",
                 "nodes/pve1/lxc/331.conf": "rootfs: new:331/vm-331-disk-0.raw\ndev0: /dev/absent\nlxc.environment: A=b\n"
                                            "lxc.mount.entry: /dev/gone dev/gone none bind,create=file\n"
                                            "lxc.mount.entry: /dev/rare dev/rare none bind,optional,create=file\n"
                                            "lxc.signal.stop: SIGNOTHING\n"}
        faults = [line for line in self.import_files("media", files, "--dry-run").splitlines() if "cannot start" in line]
        self.assertEqual([line.replace("container 331 cannot start: ", "") for line in faults],
                         ["331:2: dev0: the host has no device '/dev/absent'",
                          "331:4: lxc.mount.entry: /dev/gone does not exist",
                          "331:6: lxc.signal.stop: liblxc rejects the value 'SIGNOTHING'"])
        self.assertNotIn("cannot start", self.import_files("unchecked", files, "--dry-run", "--check-starts", "0"))

    def test_the_report_of_an_ova_has_the_faults_of_its_size(self) -> None:
        sizes = ('<DeploymentOptionSection><Configuration ovf:id="small"/><Configuration ovf:id="huge"/>'
                 '</DeploymentOptionSection>')
        huge = ('<Item ovf:configuration="huge"><rasd:ResourceType>3</rasd:ResourceType>'
                '<rasd:VirtualQuantity>999</rasd:VirtualQuantity></Item></VirtualHardwareSection>')
        ovf = OVF.replace("<DiskSection", sizes + "<DiskSection").replace("</VirtualHardwareSection>", huge)
        content = archive({"app.ovf": ovf.encode(), "app disk1.vmdk": to_vmdk(os.urandom(4 * MIB))})
        pathlib.Path(self.env.node.state_dir, "local/import/app.ova").write_bytes(content)
        for size, faults in (("small", 0), ("huge", 1)):
            found = self.env.rest.get(self.env.path("storage", "local", "import-metadata"), volume="import/app.ova",
                                      configuration=size)
            self.assertEqual([row["type"] for row in found["warnings"] if row["type"].startswith("start-")],
                             ["start-fails"] * faults, found)
        log = self.do("qemu", vmid=340, cores=999, machine="q35",
                      scsi0=f"local:0,import-from={found['disks']['scsi0']['volid']}")
        self.assertIn("WARN: the VM cannot start: cores: more than 255 processors need KVM", log)


if __name__ == "__main__":
    unittest.main()
