#!/usr/bin/python3
"""The hardware versions, as the running QEMU shows them, and what a restore decides for a VM from Proxmox VE."""
import itertools
import json
import re
import shlex
import unittest
from typing import Any

import support_path  # noqa: F401
from support.node import NodeEnv
from support.rest import ApiError
from support.wait import wait_for_api

VERSION_3 = "pci-layout: fixed\nhardware-version: 3\n"
NATIVE_HOTPLUG = "ICH9-LPC.acpi-pci-hotplug-with-bridge-support=off"
IDS = itertools.count(100)


class Hardware(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv(etc_pve=True)
        cls.addClassCleanup(cls.env.stop)
        cls.env.set_up_storage()
        cls.env.run("ip", "link", "add", "vmbr7", "type", "bridge")
        cls.env.run("ip", "link", "set", "vmbr7", "mtu", "1450", "up")

    def task(self, *path: str | int, **params: Any) -> str:
        upid = self.env.rest.post(self.env.path(*path), **params)
        self.env.rest.wait(upid)
        return "\n".join(line["t"] for line in self.env.rest.get(self.env.path("tasks", upid, "log")))

    def settings(self, vmid: int) -> dict[str, Any]:
        return dict(self.env.rest.get(self.env.path("qemu", vmid, "config")))

    def create(self, **settings: Any) -> int:
        vmid = next(IDS)
        self.task("qemu", vmid=vmid, memory=64, freeze=1, **settings)
        return vmid

    def write(self, text: str) -> int:
        vmid = next(IDS)
        self.env.run("tee", f"/etc/pve/qemu-server/{vmid}.conf", text_in=f"memory: 64\nfreeze: 1\n{text}")
        wait_for_api("the file", 30, lambda: self.settings(vmid))
        return vmid

    def restore(self, vmid: int, **params: Any) -> int:
        self.task("vzdump", vmid=vmid, storage="local")
        archive = self.env.rest.get(self.env.path("storage", "local", "content"), content="backup", vmid=vmid)[-1]["volid"]
        restored = next(IDS)
        self.task("qemu", vmid=restored, archive=archive, unique=1, **params)
        return restored

    def start(self, vmid: int) -> list[str]:
        """Returns the arguments of QEMU."""
        self.task("qemu", vmid, "status", "start")
        self.addCleanup(self.task, "qemu", vmid, "status", "stop")
        pid = self.env.rest.get(self.env.path("qemu", vmid, "status", "current"))["pid"]
        return self.env.run("cat", f"/proc/{pid}/cmdline").stdout.split("\0")

    def monitor(self, vmid: int, command: str) -> str:
        return str(self.env.rest.post(self.env.path("qemu", vmid, "monitor"), command=command))

    @staticmethod
    def devices(arguments: list[str]) -> dict[str, Any]:
        return {device.get("id"): device for device in (json.loads(word) for word in arguments if word.startswith('{"driver"'))}

    def test_a_restored_linux_on_q35_keeps_the_hotplug_of_its_time(self) -> None:
        linux = "machine: q35\nostype: l26\n"
        for text, meta, is_native in (("", None, True), ("", "creation-qemu=6.0.0,ctime=5", True),
                                      ("", "creation-qemu=6.1.0,ctime=5", False), ("hardware-version: 2\n", None, False)):
            with self.subTest(text=text, meta=meta):
                vmid = self.restore(self.write(linux + text + (f"meta: {meta}\n" if meta else "")))
                settings = self.settings(vmid)
                self.assertEqual((settings.get("meta"), settings["hardware-version"]), (meta, 2 if text else 3))
                self.assertEqual(NATIVE_HOTPLUG in self.start(vmid), is_native)
        self.assertNotIn(NATIVE_HOTPLUG, self.start(self.create(machine="q35", ostype="l26")))

    def test_windows_without_a_machine_version_stays_at_5_1(self) -> None:
        old = self.write("ostype: win10\nmachine: q35\n")
        restored = self.restore(old)
        self.assertEqual(self.settings(restored)["machine"], "pc-q35-5.1")
        self.assertRegex(" ".join(self.start(restored)), "-machine pc-q35-5.1,")
        self.assertEqual(self.settings(self.restore(old, **{"hardware-version": 2}))["machine"], "q35")
        self.assertRegex(" ".join(self.start(self.write(VERSION_3 + "ostype: win10\n"))), "-machine pc-i440fx-5.1,")
        for text in ("hardware-version: 2\n", VERSION_3 + "meta: creation-qemu=99.0.0\n"):
            self.assertNotRegex(" ".join(self.start(self.write(text + "ostype: win10\n"))), "-machine pc-i440fx-5.1,")

    def test_a_restore_numbers_the_volumes_by_their_keys(self) -> None:
        drives = ["efidisk0", "ide0", "sata0", "scsi10", "scsi2", "virtio0"]
        old = self.create(bios="ovmf", scsihw="virtio-scsi-pci", **{drive: "local:0.001" for drive in drives})
        settings = self.settings(self.restore(old))
        self.assertEqual([re.findall(r"disk-(\d+)", settings[drive])[0] for drive in drives], list("012345"))
        self.assertEqual(settings["meta"], self.settings(old)["meta"])

    def test_virtio_takes_the_mtu_of_its_bridge(self) -> None:
        nets = {"net0": "virtio,bridge=vmbr7", "net1": "virtio=BC:24:11:00:00:01,bridge=vmbr0", "net2": "e1000,bridge=vmbr7"}
        self.assertNotIn("host_mtu", " ".join(self.start(self.create(**nets, **{"hardware-version": 2}))))
        vmid = self.create(**nets | {"net1": "virtio=BC:24:11:00:00:02,bridge=vmbr0"})
        devices = self.devices(self.start(vmid))
        self.assertEqual([devices[f"ua-net{index}"].get("host_mtu") for index in range(3)], [1450, None, None])
        self.task("qemu", vmid, "config", net3="virtio,bridge=vmbr7")
        self.assertIn("1450", self.monitor(vmid, "qom-get ua-net3 host_mtu"))
        # A paused guest releases no device, so this change must keep it.
        log = self.task("qemu", vmid, "config", net1="virtio=BC:24:11:00:00:02,bridge=vmbr7")
        self.assertIn("net1: the guest keeps the MTU 1500 until its next start, but vmbr7 has only 1450", log)
        self.assertIn("master vmbr7", self.env.run("ip", "link", "show", f"tap{vmid}i1").stdout)

    def test_old_systems_get_usb_controllers_that_they_know(self) -> None:
        usb = {"vga": "qxl", "usb0": "spice", "usb1": "spice,usb3=1"}
        for ostype, machine, controllers in (("win7", "pc", ["ich9-usb-ehci1", "nec-usb-xhci"]),
                                             ("w2k", "q35", ["ich9-usb-ehci1", "nec-usb-xhci"]),
                                             ("l26", "pc-i440fx-7.0", ["ich9-usb-ehci1", "nec-usb-xhci"]),
                                             ("l26", "pc", ["qemu-xhci"] * 2), ("win10", "q35", ["qemu-xhci"] * 2)):
            with self.subTest(ostype=ostype, machine=machine):
                vmid = self.create(ostype=ostype, machine=machine, tablet=0, **usb)
                devices = self.devices(self.start(vmid))
                buses = [devices[name]["bus"].removesuffix(".0") for name in ("ua-usb0", "ua-usb1")]
                self.assertEqual([devices[bus]["driver"] for bus in buses], controllers)
                self.task("qemu", vmid, "config", tablet=1)
                self.assertRegex(self.monitor(vmid, "info usb"), "Tablet")

    def test_displays_and_controllers_have_the_addresses_of_proxmox_ve(self) -> None:
        arguments = self.start(self.create(ostype="win10", vga="qxl2", agent=1, scsihw="megasas", scsi5="local:0.001",
                                           args="-device pci-testdev -device pci-testdev"))
        devices = self.devices(arguments)
        self.assertEqual([devices[name]["addr"] for name in ("video0", "video1", "virtio-serial0", "virtio-serial1")],
                         ["0x2", "0x18", "0x8", "0x9"])
        self.assertEqual({device["name"]: device["bus"] for device in devices.values() if device["driver"] == "virtserialport"},
                         {"org.qemu.guest_agent.0": "virtio-serial0.0", "com.redhat.spice.0": "virtio-serial1.0"})
        self.assertEqual((devices["ua-scsi5"]["scsi-id"], devices["ua-scsi5"]["lun"]), (0, 5))
        self.assertRegex(arguments[arguments.index("-boot") + 1], "menu=on.*reboot-timeout=1000")

        vmid = self.create(ostype="l26", vga="qxl", machine="pc,viommu=virtio", args="-device pci-testdev")
        devices = self.devices(self.start(vmid))
        self.assertEqual((devices["video0"]["max_outputs"], devices["virtio-serial0"]["addr"]), (4, "0x9"))
        self.assertIn("virtio-iommu-pci", self.monitor(vmid, "info qtree"))

    def test_showcmd_has_the_interfaces_of_the_running_vm(self) -> None:
        for settings in ({"machine": "q35"}, {"machine": "pc"}, {"pci-layout": "automatic"}):
            vmid = self.create(net1="virtio,bridge=vmbr7", net7="e1000", boot="order=net7;net1", **settings)
            shown = self.devices(shlex.split(self.env.atoll("vm", "showcmd", str(vmid)).stdout))
            running = self.devices(self.start(vmid))
            for name, key in itertools.product(("ua-net1", "ua-net7"), ("bus", "addr", "bootindex", "host_mtu", "mac")):
                self.assertEqual(shown[name].get(key), running[name].get(key), (settings, name, key))

    def test_a_custom_model_takes_the_flags_of_qemu(self) -> None:
        models = "/cluster/qemu/custom-cpu-models"
        flags = "+kvm_pv_unhalt;-kvm-pv-eoi;+pclmulqdq;+hv_relaxed;+sse4_1;-lahf-lm;+xstore"
        self.env.rest.post(models, cputype="names", flags=flags, **{"reported-model": "kvm64"})
        with self.assertRaisesRegex(ApiError, "QEMU has no flag 'no-such'"):
            self.env.rest.put(f"{models}/names", flags="+aes;+no-such")
        vmid = self.create(cpu="custom-names")
        self.assertIn("x86_64-cpu.kvm-pv-unhalt=on", self.start(vmid))
        self.assertEqual([self.monitor(vmid, f"qom-get /machine/unattached/device[0] {flag}").strip()
                          for flag in ("pclmulqdq", "sse4.1", "lahf-lm")], ["true", "true", "false"])


if __name__ == "__main__":
    unittest.main()
