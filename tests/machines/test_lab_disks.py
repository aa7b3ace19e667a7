#!/usr/bin/python3
"""SATA disks with SMART, udev and systemd: ZFS pools, thin pools and folders, across a reboot."""
import os
import unittest
from typing import Any, cast

import support_path  # noqa: F401
from support import lab_image
from support.deploy import guests
from support.lab import Lab
from support.rest import ApiError, TaskError
from support.skips import require_root
from support.wait import wait_for, wait_for_api

DISKS = [f"/dev/disk/by-id/ata-QEMU_HARDDISK_spare{number}" for number in range(6)]
CLEAN = {"cleanup-config": 1, "cleanup-disks": 1}

# Fails once after the partitioning, as zpool does if udev is late.
LATE_UDEV = f"""#!/bin/sh
test "$1" = create || exec /sbin/zpool "$@"
rm "$0"; sgdisk --new=1 {DISKS[0]}
echo "cannot create 'wide': one or more devices is currently unavailable" >&2; exit 1
"""
# udev handles no event during the first try, so zpool cannot label the first disk.
STOPPED_UDEV = """#!/bin/sh
test "$1" = create || exec /sbin/zpool "$@"
rm "$0"; udevadm control --stop-exec-queue
/sbin/zpool "$@" 2>/srv/zpool-errors; status=$?
udevadm control --start-exec-queue; cat /srv/zpool-errors >&2; exit $status
"""


class DiskLab(Lab):
    IMAGE = lab_image.STORAGE
    SPARE_DISKS = len(DISKS)


lab = cast(Lab, None)


def setUpModule() -> None:
    global lab
    lab = DiskLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
    unittest.addModuleCleanup(lab.down)
    lab.up(1)


def shell(command: str) -> str:
    return str(lab.machine(1).run(command, timeout=300)).strip()


def do(verb: str, path: str, /, **params: Any) -> Any:
    rest = lab.rest(lab.machine(1))
    answer = getattr(rest, verb)(path if path.startswith("/") else f"/nodes/l1/{path}", **params)
    return rest.wait(answer, 400) if str(answer).startswith("UPID:") else answer


def groups_of(pool: str) -> dict[str, list[str]]:
    data, *others = do("get", f"disks/zfs/{pool}")["children"]
    return {group["name"]: [disk["name"].removesuffix("-part1") for disk in group["children"]]
            for group in (*data["children"], *others)}


class Disks(unittest.TestCase):
    def tearDown(self) -> None:
        self.assertEqual(sorted(row["by_id_link"] for row in do("get", "disks/list", type="unused", skipsmart=1)), DISKS)

    def use_encrypted_dataset(self) -> None:
        shell("echo secret-phrase | zfs create -o encryption=on -o keyformat=passphrase zed/enc\n"
              "pvesm add zfspool enc --pool zed/enc; pvesm alloc enc 500 vm-500-disk-0 1M\n"
              "pvesm export enc:vm-500-disk-0 zfs /srv/stream; pvesm import zed:vm-501-disk-0 zfs /srv/stream\n"
              "pvesm free enc:vm-500-disk-0; pvesm free zed:vm-501-disk-0; atoll bin empty --all\n"
              "zfs unmount zed/enc; zfs unload-key zed/enc")
        wait_for_api("the missing key", 120, lambda: "load-key" in shell("pvesm list enc 2>&1 || true"), 3)
        shell("pvesm remove enc; zfs destroy zed/enc")

    def test_storages_survive_a_reboot(self) -> None:
        self.assertEqual({row["health"] for row in do("get", "disks/list", type="unused")}, {"PASSED"})
        self.assertIn("Reallocated_Sector_Ct", [row["name"] for row in do("get", "disks/smart", disk=DISKS[0])["attributes"]])
        do("post", "disks/zfs", name="zed", raidlevel="raidz", devices=",".join(DISKS[:3]), compression="zstd", add_storage=1)
        do("post", "disks/lvmthin", name="thin", device=DISKS[3], add_storage=1)
        do("post", "disks/directory", name="my-files", device=DISKS[4], add_storage=1)
        self.assertGreater(do("get", "disks/zfs-arc")["max"], 0)
        self.use_encrypted_dataset()
        do("put", "disks/zfs-arc", max=100)
        do("post", "qemu", vmid=100, scsi0="zed:0.01", scsi1="thin:0.01", scsi2="my-files:0.01")
        self.assertEqual(shell("zfs get -H -o value compression zed"), "zstd")
        self.assertEqual([row["pool"] for row in do("get", "scan/zfs")], ["zed"])
        files = "/zed/file /mnt/pve/my-files/file"
        digests = shell(f"head -c 1M /dev/urandom | tee {files} >/dev/null; sha256sum {files}")
        lab.machine(1).reboot()
        wait_for_api("the node", 300, lambda: do("get", "qemu") and all(row["active"] for row in do("get", "storage")), 3)
        self.assertEqual(shell(f"sha256sum {files}"), digests)
        self.assertEqual(do("get", "disks/zfs-arc")["limit"], 100 << 20)
        for disk, cause in ((DISKS[0], "ZFS pool 'zed'"), (DISKS[3], "holds a storage"), (DISKS[4], "mounted at")):
            with self.assertRaisesRegex(ApiError, cause):
                do("put", "disks/wipedisk", disk=disk)
        with self.assertRaisesRegex(ApiError, "guest 100 has 'zed:"):
            do("delete", "disks/zfs/zed")
        do("delete", "qemu/100")
        template = os.path.basename(guests.TEMPLATE)
        shell(f"set -e; atoll storage upload local --content vztmpl --filename /share/{template}\n"
              f"pct create 102 local:vztmpl/{template} --rootfs thin:0.0625; atoll ct delete 102 --for-good 1\n"
              "lvs thin | grep atoll-template_")
        self.assertRegex(shell("pvesh delete /nodes/l1/disks/lvmthin/thin --volume-group thin 2>&1 || true"),
                         r"(?s)^(?=.*1 entry of the bin has volumes on storage 'thin')(?=.*still has 1 volume)")
        do("delete", "disks/zfs/zed", **CLEAN)
        shell("atoll bin empty --all")  # one of its volumes has gone with the pool
        do("delete", "disks/lvmthin/thin", **CLEAN, **{"volume-group": "thin"})
        do("delete", "disks/directory/my-files", **CLEAN)

    def test_a_damaged_disk_is_replaced(self) -> None:
        do("post", "disks/zfs", name="vault", raidlevel="mirror", devices=",".join(DISKS[:2]))
        digest = shell("head -c 8M /dev/urandom >/vault/file; zpool sync vault; sha256sum </vault/file")
        shell(f"dd if=/dev/zero of={DISKS[0]} bs=1M seek=6 count=300 oflag=direct")
        do("put", "disks/zfs/vault", **{"scrub-schedule": "*:*"})
        task, = wait_for("the scrub", 400, lambda: do("get", "tasks", typefilter="zfsscrub", limit=1), 5)
        do("put", "disks/zfs/vault", **{"scrub-schedule": "default"})
        self.assertEqual((task["status"], task["warned"]), ("OK", 1))
        do("post", "disks/zfs/vault/replace", member=f"{DISKS[0]}-part1", device=DISKS[2])
        do("put", "disks/wipedisk", disk=DISKS[0])
        with self.assertRaisesRegex(TaskError, "mismatched replication level"):
            do("post", "disks/zfs/vault/extend", raidlevel="single", devices=DISKS[3])
        do("post", "disks/zfs/vault/attach", member="mirror-0", device=DISKS[3])
        do("post", "disks/zfs/vault/extend", raidlevel="single", role="spare", devices=DISKS[4])
        self.assertEqual(groups_of("vault"), {"mirror-0": [DISKS[2], DISKS[1], DISKS[3]], "spares": [DISKS[4]]})
        self.assertEqual(shell("zpool export vault; zpool import vault; sha256sum </vault/file"), digest)
        shell("zfs create -o mountpoint=/srv/vms vault/vms; truncate -s 1M /srv/vms/disk.raw")
        do("post", "qemu", vmid=101, scsi0="/srv/vms/disk.raw")
        with self.assertRaisesRegex(ApiError, "holds /srv/vms/disk.raw: guest 101"):
            do("delete", "disks/zfs/vault")
        do("delete", "qemu/101")
        do("delete", "disks/zfs/vault", **CLEAN)

    def test_a_wide_pool_has_its_layout(self) -> None:
        lab.machine(1).run("install /dev/stdin /usr/local/sbin/zpool", text_in=STOPPED_UDEV)
        do("post", "disks/zfs", name="wide", raidlevel="draid", devices=",".join(DISKS[:4]),
           **{"draid-config": "data=2,spares=1"})
        self.assertIn("cannot label", shell("cat /srv/zpool-errors"))
        self.assertEqual(groups_of("wide")["draid1:2d:4c:1s-0"], DISKS[:4])
        do("delete", "disks/zfs/wide", **CLEAN)
        lab.machine(1).run("install /dev/stdin /usr/local/sbin/zpool", text_in=LATE_UDEV)
        do("post", "disks/zfs", name="wide", raidlevel="raidz", devices=",".join(DISKS[:3]))
        self.assertNotIn("zpool", shell("ls /usr/local/sbin"))
        if "raidz_expansion" in shell("zpool upgrade -v"):
            do("post", "disks/zfs/wide/attach", member="raidz1-0", device=DISKS[3])
            self.assertEqual(groups_of("wide"), {"raidz1-0": DISKS[:4]})
        else:
            with self.assertRaisesRegex((ApiError, TaskError), "RAID-Z"):
                do("post", "disks/zfs/wide/attach", member="raidz1-0", device=DISKS[3])
        do("delete", "disks/zfs/wide", **CLEAN)

    def test_an_old_volume_group_goes_with_its_disk(self) -> None:
        shell(f"vgcreate old {DISKS[5]}; lvcreate -y -L 16M -n data old")
        do("put", "disks/wipedisk", disk=DISKS[5])
        self.assertNotIn("old-data", shell("dmsetup ls"))


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, failfast=True)
