#!/usr/bin/python3
"""A shared volume group with qcow2 chains, on real LVM. `lvm --driverloaded n` changes only the disks, as another node does."""
import os
import unittest
from typing import Any, cast

import support_path  # noqa: F401
from support import lab_image
from support.lab import Lab
from support.lab_packages import offer_packages
from support.skips import require_root
from support.wait import wait_for

GROUP = "truncate -s 1G /srv/san; vgcreate san $(losetup -f --show /srv/san)"


class SanLab(Lab):
    IMAGE = lab_image.STORAGE


lab = cast(Lab, None)


def setUpModule() -> None:
    global lab
    lab = SanLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
    unittest.addModuleCleanup(lab.down)
    lab.up(1, slow_clocks=True)  # on one core, the activation of a long chain misses its deadline in real time
    offer_packages(lab, "swtpm", "swtpm-tools")
    shell("apt-get update; apt-get install --no-install-recommends swtpm swtpm-tools")
    add_storage()


def add_storage() -> None:
    shell(GROUP)
    do("post", "/storage", storage="san", type="lvm", vgname="san", shared=1, saferemove=1, **{"snapshot-as-volume-chain": 1})


def shell(command: str) -> str:
    return str(lab.machine(1).run(command, timeout=300)).strip()


def do(verb: str, path: str, /, **params: Any) -> Any:
    rest = lab.rest(lab.machine(1))
    answer = getattr(rest, verb)(path if path.startswith("/") else f"/nodes/l1/{path}", **params)
    return rest.wait(answer, 400) if str(answer).startswith("UPID:") else answer


def write(value: int) -> None:
    """Fills MiB number `value` of the disk."""
    for command in (f"write -P {value} {value}M 1M", "flush"):
        do("post", "qemu/100/monitor", command=f'qemu-io -d ua-scsi0 "{command}"')


class San(unittest.TestCase):
    def test_a_chain_keeps_the_writes_of_a_running_vm(self) -> None:
        do("post", "qemu", vmid=100, memory=32, vga="none", scsi0="san:0.0078125", tpmstate0="san:0", start=1)
        write(1)
        do("post", "qemu/100/snapshot", snapname="one")
        do("put", "qemu/100/resize", disk="scsi0", size="16M")
        write(9)
        do("post", "qemu/100/snapshot", snapname="two")
        write(3)
        do("post", "qemu/100/snapshot/two/rollback", start=1)
        write(4)
        do("delete", "qemu/100/snapshot/one")
        do("delete", "qemu/100/snapshot/two")
        write(5)
        do("post", "qemu/100/status/stop")
        do("post", "qemu/100/move_disk", disk="scsi0", storage="local", format="raw", delete=1)
        reads = "".join(f" -c 'read -P {value * (value in (1, 4, 5, 9))} {value}M 1M'" for value in range(16))
        self.assertNotIn("failed", shell(f"qemu-io -f raw{reads} /var/lib/atoll/local/images/100/*.raw"))
        do("delete", "qemu/100")
        self.assertEqual(shell("lvs --noheadings san"), "")

    def test_a_node_follows_the_changes_of_another(self) -> None:
        do("post", "qemu", vmid=101, memory=32, vga="none", scsi0="san:0.0078125,format=raw")
        self.assertEqual(shell("lvs --noheadings -o lv_active,autoactivation san"), "")
        shell("lvchange -ay san/vm-101-disk-0; lvextend --driverloaded n -L 20M san/vm-101-disk-0")
        do("post", "qemu/101/status/start")
        self.assertEqual(int(shell("blockdev --getsize64 /dev/san/vm-101-disk-0")), 20 << 20)
        do("post", "qemu/101/status/stop")
        shell("lvremove --driverloaded n -y san/vm-101-disk-0")
        wait_for("the end of the stale device", 120, lambda: "vm--101" not in shell("dmsetup ls"), 2)
        do("delete", "qemu/101")


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore", failfast=True)
