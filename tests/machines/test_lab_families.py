#!/usr/bin/python3
"""Moves between every two families of storage, and guests whose pool fills up or whose server hangs."""
import base64
import itertools
import os
import struct
import time
import unittest

import support_path  # noqa: F401
from support.deploy import guests
from support.skips import require_root
from support.storage_lab import LabCeph, StorageLab
from support.wait import wait_for

FAMILIES = ("local", "thick", "thin", "zed", "butter", "ceph")
TEMPLATE = os.path.basename(guests.TEMPLATE)
# The volume group has old data, which must not show through the holes of a copy.
STORAGES = f"""set -e
modprobe -a zfs btrfs rbd; truncate -s 1G /srv/moves.zfs /srv/moves.btrfs
echo 1 >/sys/module/zfs/parameters/spa_asize_inflation  # or each write near a small quota waits for a commit
head -c 160M /dev/zero | tr '\\0' x >/srv/moves.lvm; truncate -s 400M /srv/moves.lvm
vgcreate moves $(losetup -f --show /srv/moves.lvm); lvcreate -y -L 120M -n old moves; lvcreate -y -L 160M -T moves/pool
lvremove -y moves/old; zpool create moves /srv/moves.zfs
mkfs.btrfs -q /srv/moves.btrfs; mkdir /srv/butter; mount /srv/moves.btrfs /srv/butter; btrfs quota enable /srv/butter
head -c 1M /dev/urandom >/srv/holes.raw; truncate -s 7M /srv/holes.raw; head -c 1M /dev/urandom >>/srv/holes.raw
atoll storage upload local --content import --filename /srv/holes.raw
atoll storage upload local --content vztmpl --filename /share/{TEMPLATE}
"""
WRITTEN_MIB = 8
# A boot sector that fills the start of the second disk with the letter Z through the BIOS. It repeats no failed write.
WRITER = (bytes.fromhex("31c0 8ed8"  # ds = 0
                        "b80010 8ec0 31ff b90040 b85a5a fc f3ab")  # 32 KiB of Z at 1000:0000
          + b"\xb9" + struct.pack("<H", WRITTEN_MIB * 32)  # cx = the number of writes
          + bytes.fromhex("be307c b80043 b281 cd13"  # write as the packet at 7c30 says
                          "8306387c40 83163a7c00 e2ea"  # advance it by 64 sectors, and loop
                          "f4 ebfd")  # halt
          + bytes.fromhex("1000 4000 0000 0010")).ljust(510, b"\0") + b"\x55\xaa"

lab = StorageLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
do, shell = lab.do, lab.shell


def tour() -> list[str]:
    """Returns the targets of moves that begin and end on the first family, and join each two in both directions once."""
    left = {name: [other for other in FAMILIES if other != name] for name in FAMILIES}
    path, stack = [], [FAMILIES[0]]
    while stack:
        if left[stack[-1]]:
            stack.append(left[stack[-1]].pop())
        else:
            path.append(stack.pop())
    assert sorted(itertools.pairwise(path)) == sorted(itertools.permutations(FAMILIES, 2))
    return path[1:]


class Moves(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.addClassCleanup(lab.down)
        lab.up(1, slow_clocks=True)  # beside an emulated Ceph, the drivers miss their deadlines in real time
        shell(STORAGES)
        ceph = LabCeph(lab)
        ceph.up()
        for name, settings in (("thick", {"type": "lvm", "vgname": "moves"}), ("ceph", ceph.add_pool("moves")),
                               ("thin", {"type": "lvmthin", "vgname": "moves", "thinpool": "pool"}),
                               ("zed", {"type": "zfspool", "pool": "moves"}),
                               ("butter", {"type": "btrfs", "path": "/srv/butter"})):
            do("post", "/storage", storage=name, content="images,rootdir", **settings)

    def tearDown(self) -> None:
        self.assertEqual([row["volid"] for name in FAMILIES[1:] for row in do("get", f"storage/{name}/content")], [])

    def test_a_disk_keeps_its_bytes(self) -> None:
        do("post", "qemu", vmid=300, scsi0="local:0,import-from=local:import/holes.raw,format=raw")
        for target in tour():
            print(target, end=" ", flush=True)
            do("post", "qemu/300/move_disk", disk="scsi0", storage=target, format="raw", delete=1)
        shell("cmp /srv/holes.raw /var/lib/atoll/local/images/300/*.raw")

    def test_a_container_keeps_its_files_and_owners(self) -> None:
        describe = ("pct start 301 >&2; pct exec 301 -- /bin/sh -c 'stat -c \"%u %g %a %h\" /file; md5sum /link'\n"
                    "pct stop 301 >&2")
        do("post", "lxc", vmid=301, ostemplate=f"local:vztmpl/{TEMPLATE}", rootfs="local:0.03125", unprivileged=1, start=1)
        shell("pct exec 301 -- /bin/sh -c 'head -c 100000 /dev/urandom >/file; ln /file /link\n"
              "chown 7:8 /file; chmod 2751 /file'")
        do("post", "lxc/301/status/stop")
        before = shell(describe)
        self.assertIn("7 8 2751 2", before)
        for target in tour():
            print(target, end=" ", flush=True)
            do("post", "lxc/301/move_volume", volume="rootfs", storage=target, delete=1)
        self.assertEqual(shell(describe), before)


class Faults(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.addClassCleanup(lab.down)
        lab.up(1)

    def start_writer(self, vmid: int, storage: str, **settings: str | int) -> None:
        shell(f"echo {base64.b64encode(WRITER).decode()} | base64 -d | dd of=/srv/writer{vmid}.raw bs=1M conv=sync")
        do("post", "/storage", storage=storage, content="images", **settings)
        do("post", "qemu", vmid=vmid, memory=32, vga="none", virtio0=f"/srv/writer{vmid}.raw", boot="order=virtio0;virtio1",
           virtio1=f"{storage}:0.03125,format=raw" + (",mbps_wr=0.1" if storage == "hangs" else ""), start=1)
        self.addCleanup(do, "post", f"qemu/{vmid}/status/stop")

    def check_writes(self, vmid: int, path: str) -> None:
        wait_for("the last write", 300, lambda: do("get", f"qemu/{vmid}/status/current")["diskwrite"] >= WRITTEN_MIB << 20, 3)
        self.assertEqual(shell(f"dd if={path} bs=1M iflag=direct | tr -cd Z | wc -c"), str(WRITTEN_MIB << 20))

    def wait_for_pause(self, vmid: int) -> None:
        path = f"qemu/{vmid}/status/current"
        wait_for("the pause", 400, lambda: do("get", path).get("qmpstatus") == "io-error", 3)
        # The status cannot name the disk while QEMU is busy.
        wait_for("the disk's name", 60, lambda: do("get", path)["pause-reason"] != "I/O error on a disk", 3)
        self.assertEqual(do("get", path)["pause-reason"], "no space for virtio1")

    def test_a_full_thin_pool_pauses_the_guest(self) -> None:
        shell("truncate -s 200M /srv/full.lvm; vgcreate tight $(losetup -f --show /srv/full.lvm)\n"
              "lvcreate -y -L 4M -T tight/pool")
        self.start_writer(310, "fullthin", type="lvmthin", vgname="tight", thinpool="pool")
        self.wait_for_pause(310)
        self.assertIn("the thin pool is 100 % full", str(do("get", "storage/fullthin/status")))
        shell("lvextend --size 64M tight/pool")
        do("post", "qemu/310/status/resume")
        self.check_writes(310, "/dev/tight/vm-310-disk-0")

    def test_a_full_zfs_pool_pauses_the_guest(self) -> None:
        shell("modprobe zfs; truncate -s 160M /srv/full.zfs; zpool create -O compression=off small /srv/full.zfs\n"
              "zfs create -o reservation=$(($(zfs get -Hpo value available small) - (3 << 20))) small/other")
        self.start_writer(311, "fullzed", type="zfspool", pool="small", sparse=1)
        self.wait_for_pause(311)
        shell("zfs destroy small/other")
        do("post", "qemu/311/status/resume")
        self.check_writes(311, "/dev/zvol/small/vm-311-disk-0")

    def test_a_hanging_nfs_server_disturbs_no_other_storage(self) -> None:
        shell("modprobe nfsv4; mkdir /srv/hangs; exportfs -o rw,no_root_squash 127.0.0.1:/srv/hangs")
        self.start_writer(312, "hangs", type="nfs", server="127.0.0.1", export="/srv/hangs")
        wait_for("the first write", 300, lambda: shell("head -c 1 /srv/hangs/images/312/*.raw") == "Z", 1)
        shell("nft 'add table inet hang; add chain inet hang input { type filter hook input priority 0; }\n"
              "add rule inet hang input tcp dport 2049 drop'")
        try:
            wait_for("the failure", 120, lambda: not do("get", "storage/hangs/status")["active"], 2)
            self.assertLess(int(shell("tr -cd Z </srv/hangs/images/312/vm-312-disk-0.raw | wc -c")), WRITTEN_MIB << 20)
            began = time.monotonic()
            self.assertEqual([row["storage"] for row in do("get", "storage") if not row["active"]], ["hangs"])
            self.assertLess(time.monotonic() - began, 8)
            do("post", "qemu", vmid=313, memory=32, vga="none", scsi0="local:0.01", start=1)
            do("post", "qemu/313/snapshot", snapname="one")
            do("post", "qemu/313/status/stop")
        finally:
            shell("nft delete table inet hang")
        wait_for("the server", 400, lambda: do("get", "storage/hangs/status")["active"], 3)
        self.check_writes(312, "/srv/hangs/images/312/vm-312-disk-0.raw")


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
