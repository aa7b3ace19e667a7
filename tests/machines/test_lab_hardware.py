#!/usr/bin/python3
"""What needs a kernel of the node's own: a USB device that comes and goes, and KSM."""
import os
import sys
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.lab import Lab
from support.lab_machine import Machine, Monitor
from support.rest import Rest
from support.skips import require_root
from support.wait import wait_for_api

LIMIT_S = 300
VM = "/nodes/l1/qemu/100"


class Hardware(unittest.TestCase):
    machine: Machine
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        lab = Lab(f"labh{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
        cls.addClassCleanup(lab.down)
        lab.up(1, lambda text: print(text, file=sys.stderr, flush=True))
        cls.machine, cls.rest = lab.machine(1), lab.rest(lab.machine(1))
        cls.rest.post("/cluster/mapping/usb", id="mouse", map="node=l1,id=0627:0001")
        cls.rest.wait(cls.rest.post("/nodes/l1/qemu", vmid=100, memory=64, kvm=0, tablet=0, freeze=1, usb0="mapping=mouse",
                                    start=1), LIMIT_S)

    def change_machine(self, command: str, **arguments: Any) -> None:
        monitor = Monitor(self.machine.path("qmp"))
        try:
            monitor.command(command, **arguments)
        finally:
            monitor.close()

    def wait_for_device(self, name: str, is_there: bool) -> None:
        wait_for_api("the node's USB devices", LIMIT_S,
                     lambda: (name in str(self.rest.get("/nodes/l1/hardware/usb"))) == is_there, 1)

    def assert_attached(self, times: int) -> None:
        wait_for_api("the task", LIMIT_S, lambda: len(results := self.list_results()) >= times
                     and not set(results) & {None, "RUNNING"}, 1)
        self.assertEqual(self.list_results(), ["OK"] * times, self.machine.run("journalctl -n 20 -u libvirtd"))
        self.assertEqual(self.rest.post(VM + "/monitor", command="info usb").count("QEMU USB Mouse"), 1)
        number = self.machine.run("cat $(dirname $(grep -l Mouse /sys/bus/usb/devices/*/product))/devnum").strip()
        self.assertIn(f" device='{number}'/>", self.machine.run("virsh dumpxml atoll-100"))

    def list_results(self) -> list[str | None]:
        return [row.get("status") for row in self.rest.get("/nodes/l1/tasks", typefilter="qmusb", source="all")]

    def test_a_usb_device_is_attached_when_it_appears_and_when_it_returns(self) -> None:
        self.change_machine("device_add", driver="usb-mouse", id="mouse", port="2")
        self.assert_attached(1)
        self.change_machine("device_del", id="mouse")
        self.wait_for_device("Mouse", False)
        self.machine.run("systemctl stop atoll-compute-agent")
        self.change_machine("device_add", driver="usb-mouse", id="mouse", port="2")
        self.machine.run("systemctl start atoll-compute-agent")
        self.assert_attached(2)

        self.change_machine("device_add", driver="usb-tablet", id="twin", port="1")  # it has the same id
        self.wait_for_device("Tablet", True)
        time.sleep(10)
        self.assert_attached(2)

    def test_ksm_merges_pages_while_memory_is_short(self) -> None:
        self.assertEqual(self.machine.run("cat /sys/kernel/mm/ksm/run"), "0\n")
        self.rest.wait(self.rest.post("/nodes/l1/qemu", vmid=101, memory=64, kvm=0, start=1), LIMIT_S)
        self.machine.run("mkdir /run/full && mount -t tmpfs -o size=100% none /run/full && fallocate -l $(awk "
                         "'/MemTotal/ { t = $2 } /MemAvailable/ { print int($2 - t / 5) }' /proc/meminfo)K /run/full/file")
        wait_for_api("merged pages", LIMIT_S, lambda: self.rest.get("/nodes/l1/status")["ksm"]["shared"] > 0, 2)
        self.machine.run("umount /run/full")
        wait_for_api("KSM to stop", LIMIT_S, lambda: self.machine.run("cat /sys/kernel/mm/ksm/run") == "0\n", 2)


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
