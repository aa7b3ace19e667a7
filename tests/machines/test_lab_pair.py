#!/usr/bin/python3
"""Two nodes with the streams of ZFS, and with a shared volume group."""
import os
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any, cast

import support_path  # noqa: F401
from support import lab_image
from support.deploy import guests
from support.lab import Lab
from support.skips import require_root
from support.wait import wait_for, wait_for_api

DISK = "/dev/zvol/tank/one/vm-200-disk-0"
FOLDER = "/tank/one/subvol-201-disk-0"


# The VMs boot nothing, so their firmware only halts. The shared disk is a file in the folder that both machines see.
MACHINE = """head -c 256K /dev/zero | tr '\\0' '\\364' >/usr/share/seabios/bios-256k.bin
modprobe zfs; truncate -s 1G /srv/zfs; zpool create tank /srv/zfs; zfs create tank/one
truncate -s 256M /pool/san; losetup /dev/loop7 /pool/san"""


class PairLab(Lab):
    IMAGE = lab_image.STORAGE


lab = cast(Lab, None)


def setUpModule() -> None:
    global lab
    lab = PairLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
    unittest.addModuleCleanup(lab.down)
    lab.up(2, slow_clocks=True)
    lab.make_cluster()
    for node in (1, 2):
        shell(node, MACHINE)
    shell(1, "pvesm add zfspool one --pool tank/one --content images,rootdir --sparse 1")
    shell(1, f"atoll storage upload local --content vztmpl --filename /share/{os.path.basename(guests.TEMPLATE)}")


def shell(node: int, command: str) -> str:
    return str(lab.machine(node).run(f"set -e; {command}", timeout=900)).strip()


def write(node: int, word: str) -> None:
    shell(node, f"udevadm settle; echo {word} | dd of={DISK} conv=fsync status=none")


def read(node: int) -> str:
    return shell(node, f"udevadm settle; head -n 1 {DISK}")


def guest_writes(node: int, vmid: int, value: int) -> None:
    """The running VM fills MiB number `value` of its disk with that value."""
    def send() -> bool:
        for command in (f"write -P {value} {value}M 1M", "flush"):
            rest.post(f"/nodes/l{node}/qemu/{vmid}/monitor", command=f'qemu-io -d ua-scsi0 "{command}"')
        return True
    rest = lab.rest(lab.machine(node))
    wait_for_api("the write", 300, send, 2)  # while libvirt reloads a profile, an emulated node takes the VM for hung


def check_writes(node: int, path: str, values: tuple[int, ...]) -> None:
    reads = "".join(f" -c 'read -P {value * (value in values)} {value}M 1M'" for value in range(8))
    shell(node, f"udevadm settle; qemu-io -rUn -f raw{reads} {path}")


def snapshots(node: int, name: str) -> list[str]:
    return [line.split("@")[1] for line in shell(node, f"zfs list -H -t snapshot -s createtxg -o name tank/one/{name}").split()]


def replicate(node: int, job: str) -> None:
    rest, path = lab.rest(lab.machine(node)), f"/nodes/l{node}/replication/{job}"

    def wait_for_run(after: int) -> dict[str, Any]:
        return wait_for("the replication", 600, lambda: (
            now := rest.get(f"{path}/status")).get("last_try", 0) > after and now["state"] != "running" and now, 5)
    before = wait_for_run(0)["last_try"]  # a new job runs at once, and may have missed the last write
    rest.post(f"{path}/schedule_now")
    status = wait_for_run(before)
    assert not status.get("error"), status


class Streams(unittest.TestCase):
    def test_a_vm_moves_and_is_replicated_with_its_snapshots(self) -> None:
        shell(1, "qm create 200 --memory 32 --scsi0 one:0.004")
        write(1, "first")
        shell(1, "qm snapshot 200 sa")
        write(1, "second")
        shell(1, "qm migrate 200 l2")
        self.assertEqual((read(2), snapshots(2, "vm-200-disk-0")), ("second", ["sa"]))
        shell(2, "pvesr create-local-job 200-0 l1 --schedule 2099-01-01")
        for word in ("third", "fourth"):
            write(2, word)
            replicate(2, "200-0")
            self.assertEqual(read(1), word)
        write(2, "fifth")
        shell(2, "qm migrate 200 l1")
        self.assertEqual(read(1), "fifth")
        shell(1, "qm rollback 200 sa")
        self.assertEqual(read(1), "first")

    def test_a_running_vm_moves_with_its_snapshots(self) -> None:
        disk = "/dev/zvol/tank/one/vm-202-disk-0"
        shell(1, "qm create 202 --memory 32 --vga none --scsi0 one:0.0078125 --start 1")
        guest_writes(1, 202, 1)
        shell(1, "qm snapshot 202 sa")
        guest_writes(1, 202, 2)
        shell(1, "qm migrate 202 l2 --online --with-local-disks")
        self.assertNotIn("vm-202", shell(1, "zfs list"))
        guest_writes(2, 202, 3)
        check_writes(2, disk, (1, 2, 3))
        shell(2, "pvesr create-local-job 202-0 l1 --schedule 2099-01-01")
        replicate(2, "202-0")
        guest_writes(2, 202, 4)
        shell(2, "qm migrate 202 l1 --online --with-local-disks")
        check_writes(1, disk, (1, 2, 3, 4))
        shell(1, "qm rollback 202 sa")
        check_writes(1, disk, (1,))

    def test_a_container_keeps_its_quota(self) -> None:
        shell(1, f"pct create 201 local:vztmpl/{os.path.basename(guests.TEMPLATE)} --rootfs one:0.0625")
        shell(1, f"echo first >{FOLDER}/file; pct snapshot 201 sa; echo second >{FOLDER}/file")
        shell(1, "pct resize 201 rootfs 96M; pct migrate 201 l2")
        self.assertEqual(shell(2, f"zfs get -Hpo value refquota {FOLDER[1:]}"), str(96 << 20))
        self.assertEqual(shell(2, "pct start 201 >&2; pct exec 201 -- cat /file"), "second")
        self.assertEqual(shell(2, "pct rollback 201 sa >&2; pct start 201 >&2; pct exec 201 -- cat /file"), "first")
        self.assertEqual(shell(2, f"zfs get -Hpo value refquota {FOLDER[1:]}"), str(64 << 20))


class San(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        shell(1, "vgcreate san /dev/loop7; pvesm add lvm san --vgname san --shared 1 --snapshot-as-volume-chain 1")

    def tearDown(self) -> None:
        shell(1, "atoll bin empty --all")
        self.assertEqual(shell(2, "vgck --devices /dev/loop7 san; lvs --devices /dev/loop7 --noheadings san"), "")

    def test_a_chain_follows_its_running_vm(self) -> None:
        shell(1, "qm create 210 --memory 32 --vga none --scsi0 san:0.00390625 --start 1")
        guest_writes(1, 210, 1)
        shell(1, "qm snapshot 210 sa; qm snapshot 210 sb; qm stop 210; qm start 210; qm migrate 210 l2 --online")
        guest_writes(2, 210, 2)
        shell(2, "qm resize 210 scsi0 8M; qm delsnapshot 210 sa; qm delsnapshot 210 sb")
        guest_writes(2, 210, 6)
        shell(2, "qm migrate 210 l1 --online")
        guest_writes(1, 210, 7)
        wait_for("the release of the volumes", 300, lambda: "vm--210" not in shell(2, "dmsetup ls"), 5)
        shell(1, "qm stop 210; qm move-disk 210 scsi0 local --format raw --delete 1")
        check_writes(1, "/var/lib/atoll/local/images/210/*.raw", (1, 2, 6, 7))

    def test_both_nodes_create_volumes_at_once(self) -> None:
        def create(node: int) -> None:
            shell(node, f"for i in 1 2 3; do pvesm alloc san 22{node} vm-22{node}-disk-$i 4M --format raw; done")
        with ThreadPoolExecutor() as threads:
            list(threads.map(create, (1, 2)))
        names = shell(1, "lvs --noheadings -o lv_name san").split()
        self.assertEqual(len(names), 6)
        shell(2, "; ".join(f"pvesm free san:{name}" for name in names))

    def test_a_guest_may_use_the_name_of_the_group(self) -> None:
        shell(1, "pvesm alloc one 230 vm-230-disk-0 16M; truncate -s 16M /srv/guest; guest=$(losetup -f --show /srv/guest)\n"
                 "vgcreate --devices $guest san $guest; udevadm settle; cp $guest /dev/zvol/tank/one/vm-230-disk-0\n"
                 "losetup -d $guest; udevadm settle; rm -f /run/lvm/hints")
        self.assertEqual(shell(1, "vgs --noheadings -o vg_name").split(), ["san", "san"])
        shell(1, "pvesm alloc san 230 vm-230-disk-1 4M --format raw; pvesm free san:vm-230-disk-1")
        shell(1, "pvesm free one:vm-230-disk-0")


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2)
