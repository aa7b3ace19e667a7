"""The base of the cases that run inside a tree: two nodes, guests with known data, and checksums of their disks."""
import os
import re
import unittest
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.testbed import Testbed
from support.testbed_guests import LIMIT_S, Vm, run_task
from support.wait import wait_for_api

NAME = os.environ["ATL_TESTBED"]
SYSTEM_DISK = f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}"
DATA_DISK = "local:0.015625"  # four chunks of a backup
DEVICES = {"virtio1": "/dev/vdb", "virtio2": "/dev/vdc"}
VARIABLE = "Mark -guid 6f1b0c1e-7a55-4c0e-9d3a-61746f6c6c00"
# The firmware's shell runs this. It records the variable as it finds it, sets it, and boots Linux.
STARTUP = f"""fs0:
dmpstore {VARIABLE} >a found.txt
setvar {VARIABLE} -nv -bs =0A1B2C3D
vmlinuz initrd=initrd.img console=ttyS0 quiet
"""


class GuestCase(unittest.TestCase):
    testbed: Testbed

    @classmethod
    def start_cluster(cls) -> None:
        cls.testbed.up(2)
        cls.testbed.make_cluster()
        cls.testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))

    def vm(self, vmid: int) -> Vm:
        return Vm(self.testbed, vmid, "")

    def create(self, vmid: int, node: int = 1, **settings: Any) -> Vm:
        run_task(self.testbed.rest(node), node, "qemu", vmid=vmid, **{"memory": 128, "ostype": "l26", **settings})
        return self.vm(vmid)

    def create_linux(self, vmid: int, disk_format: str = "qcow2", **settings: Any) -> Vm:
        return self.create(vmid, agent="1", serial0="socket", boot="order=virtio0",
                           virtio0=f"{SYSTEM_DISK},format={disk_format}", **settings)

    def create_uefi(self, vmid: int, efidisk: str) -> Vm:
        vm = self.create_linux(vmid, "raw", memory=256, bios="ovmf", efidisk0=efidisk)
        self.testbed.exec(1, "mcopy", "-t", "-i", self.path(1, vmid, "virtio0") + "@@1M", "-", "::startup.nsh", text_in=STARTUP)
        return vm

    def found_variable(self, node: int, vmid: int) -> bool:
        """Returns whether the firmware had the variable at the last boot."""
        disk = self.path(node, vmid, "virtio0") + "@@1M"
        return "0A 1B 2C 3D" in self.testbed.exec(node, "mtype", "-i", disk, "::found.txt").stdout

    def config(self, node: int, vmid: int) -> dict[str, Any]:
        return wait_for_api("the configuration", LIMIT_S,
                            lambda: self.testbed.rest(node).get(f"/nodes/n{node}/qemu/{vmid}/config"))

    def path(self, node: int, vmid: int, drive: str) -> str:
        return "/srv/local/images/" + re.split("[:,]", self.config(node, vmid)[drive])[1]

    def write(self, node: int, vm: Vm, chunk: int) -> list[str]:
        """Writes random bytes into one chunk of each data disk, and returns the checksums that the guest reads."""
        vm.run(node, f"for d in {' '.join(DEVICES.values())}; do [ -b $d ] || continue; "
                     f"dd if=/dev/urandom of=$d bs=64k count=3 seek={chunk * 64 + 1} conv=fsync || exit 1; done")
        return self.guest_sums(node, vm)

    def guest_sums(self, node: int, vm: Vm) -> list[str]:
        script = f"echo 3 >/proc/sys/vm/drop_caches; for d in {' '.join(DEVICES.values())}; do [ ! -b $d ] || md5sum $d; done"
        return vm.run(node, script).split()[::2]

    def file_sums(self, node: int, paths: list[str]) -> list[str]:
        script = 'for f; do qemu-img convert -U -f "${f##*.}" -O raw "$f" /srv/flat; md5sum /srv/flat; done; rm /srv/flat'
        return self.testbed.exec(node, "sh", "-ec", script, "sh", *paths).stdout.split()[::2]

    def data_paths(self, node: int, vmid: int) -> list[str]:
        return [self.path(node, vmid, drive) for drive in DEVICES]

    def restored_sums(self, source: int, vmid: int, storage: str) -> list[str]:
        """Restores the newest backup as a new VM, and returns the checksums of its data disks."""
        rest, copy = self.testbed.rest(source), 999
        rows = rest.get(f"/nodes/n{source}/storage/{storage}/content", content="backup", vmid=vmid)
        run_task(rest, source, "qemu", vmid=copy, archive=max(rows, key=lambda row: row["ctime"])["volid"], storage="local",
                 unique=1)
        sums = self.file_sums(source, self.data_paths(source, copy))
        rest.wait(rest.delete(f"/nodes/n{source}/qemu/{copy}"))
        return sums

    def replicate(self, vmid: int, create: bool = False) -> str:
        """Runs the job from n1 to n2, and returns its log."""
        rest, job = self.testbed.rest(1), f"/nodes/n1/replication/{vmid}-0"
        if create:
            rest.post("/cluster/replication", id=f"{vmid}-0", type="local", target="n2", schedule="2200-01-01")
        else:
            rest.post(f"{job}/schedule_now")
        wait_for_api("the replication", LIMIT_S, lambda: rest.get(f"{job}/status")["state"] not in ("new", "running"), 0.2)
        log = "\n".join(line["t"] for line in rest.get(f"{job}/log"))
        self.assertEqual(rest.get(f"{job}/status")["state"], "ok", log)
        return log
