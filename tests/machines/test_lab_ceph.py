#!/usr/bin/python3
"""Ceph with systemd, ceph-volume and SATA disks: encryption, a shared database disk, a reboot and a failed disk."""
import os
import unittest
from typing import Any, cast

import support_path  # noqa: F401
from support import lab_image
from support.lab import Lab
from support.lab_packages import offer_packages
from support.rest import ApiError
from support.skips import require_root
from support.wait import wait_for_api

DISKS = [f"/dev/disk/by-id/ata-QEMU_HARDDISK_spare{number}" for number in range(4)]
FIRST, SECOND, FAST, NEW = DISKS
# Holds apt's lock of the package lists for a minute, like a slow refresh. The parent exits once the child has the lock.
LOCK_LISTS = """import fcntl, os, time
ready, locked = os.pipe()
if os.fork() != 0:
    os.close(locked)
    os._exit(0 if os.read(ready, 1) else 1)
fcntl.lockf(os.open("/var/lib/apt/lists/lock", os.O_RDWR | os.O_CREAT), fcntl.LOCK_EX)
os.write(locked, b"1")
time.sleep(60)
"""


class CephLab(Lab):
    IMAGE = lab_image.STORAGE
    MEMORY_MIB = 3584
    SPARE_DISKS = len(DISKS)


lab = cast(Lab, None)


def setUpModule() -> None:
    global lab
    lab = CephLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
    unittest.addModuleCleanup(lab.down)
    lab.up(1)


def shell(command: str) -> str:
    return str(lab.machine(1).run(command, timeout=300)).strip()


def do(verb: str, path: str, /, **params: Any) -> Any:
    rest = lab.rest(lab.machine(1))
    answer = getattr(rest, verb)(path if path.startswith("/") else f"/nodes/l1/{path}", **params)
    if not str(answer).startswith("UPID:"):
        return answer
    wait_for_api("the task", 1500, lambda: rest.get(f"/nodes/l1/tasks/{answer}/status")["status"] == "stopped", 5)
    return rest.wait(answer)


def wait_whole() -> None:
    def is_whole() -> bool:
        view = do("get", "/cluster/ceph/overview")
        return view.get("osds_up") == 2 and "manager" in view and view["pgs_clean"] == view["pgs"] > 0
    wait_for_api("Ceph", 900, is_whole, 5)


def read_volume() -> str:
    return shell("rm -f /srv/read && rbd export --no-progress vms/vm-100-disk-0 /srv/read && head -c 4M /srv/read | sha256sum")


class Ceph(unittest.TestCase):
    """The cases run in the order of their names."""

    def test_0_apt_waits_for_its_lock_and_installs_the_missing_packages(self) -> None:
        self.assertEqual(shell("command -v ceph-mds || true"), "")
        offer_packages(lab, "ceph-mds", "ceph-fuse", "cryptsetup-bin")
        lab.machine(1).run("cat >/run/lock_lists.py", text_in=LOCK_LISTS)
        shell("systemd-run --service-type=forking python3 /run/lock_lists.py")
        do("post", "ceph/install")
        self.assertIn("ceph version", shell("ceph-mds --version"))

    def test_1_daemons_are_units(self) -> None:
        shell("rm -r /usr/share/ceph/mgr/*/")  # an emulated manager needs a minute for each module
        do("post", "ceph/init", network="10.78.0.0/24", size=2, min_size=1)
        do("post", "ceph/mon/l1")
        do("post", "ceph/rules", name="disks", **{"failure-domain": "osd"})
        do("put", "ceph/cfg/db", section="global", name="osd_pool_default_crush_rule", value="1")
        self.assertEqual([row["service"] for row in do("get", "ceph/mon") + do("get", "ceph/mgr")], [1, 1])

    def test_2_osds_share_a_fast_disk(self) -> None:
        do("post", "ceph/osd", dev=FIRST, db_dev=FAST, encrypted=1)
        do("post", "ceph/osd", dev=SECOND, db_dev=FAST, db_dev_size=1.5, wal_dev=FAST, **{"crush-device-class": "ssd"})
        self.assertEqual([do("get", f"ceph/osd/{number}/lv-info", type="db")["lv_size"] for number in (0, 1)],
                         [1 << 30, 3 << 29])
        self.assertEqual(do("get", "ceph/osd/1/lv-info", type="wal")["lv_size"], 1 << 29)
        self.assertEqual([do("get", f"ceph/osd/{number}/metadata")["osd"]["encrypted"] for number in (0, 1)], [1, 0])
        disks = {row["by_id_link"]: row["osdid"] for row in do("get", "disks/list", skipsmart=1) if "by_id_link" in row}
        self.assertEqual([disks[disk] for disk in DISKS], [0, 1, -1, -1])
        with self.assertRaisesRegex(ApiError, "in use"):
            do("put", "disks/wipedisk", disk=FAST)

    def test_3_data_survives_a_reboot(self) -> None:
        do("post", "ceph/pool", name="vms", pg_num=8, add_storages=1)
        do("post", "qemu", vmid=100, scsi0="vms:0.004")
        written = shell("set -e; head -c 4M /dev/urandom >/srv/data; device=$(rbd map vms/vm-100-disk-0)\n"
                        "dd if=/srv/data of=$device bs=1M conv=fsync; rbd unmap $device; sha256sum </srv/data")
        lab.machine(1).reboot()
        # Until then, the monitor repeats what it knew before the reboot.
        wait_for_api("the OSDs", 1500, lambda: shell("pgrep -cx ceph-osd || true") == "2", 10)
        wait_whole()
        self.assertEqual(read_volume(), written)

    def test_4_a_dead_disk_is_replaced(self) -> None:
        written = read_volume()
        shell(f"systemctl stop ceph-osd@0; echo 1 >/sys/block/$(basename $(readlink -f {FIRST}))/device/delete")
        do("post", "ceph/osd/0/replace", dev=NEW)
        wait_whole()
        self.assertEqual(do("get", "ceph/osd/0/lv-info", type="db")["lv_size"], 1 << 30)
        self.assertTrue(do("get", "ceph/osd/0/lv-info")["encrypted"])
        self.assertEqual(shell("lvs --noheadings -o lv_name | grep -c osd-db"), "2")
        do("post", "ceph/stop", service="osd.1")
        self.assertEqual(read_volume(), written)

    def test_5_a_destroyed_osd_leaves_an_empty_disk(self) -> None:
        do("post", "ceph/osd/1/out", force=1)
        do("delete", "ceph/osd/1", cleanup=1, force=1)
        self.assertIn(SECOND, [row["by_id_link"] for row in do("get", "disks/list", type="unused", skipsmart=1)],
                      shell("lsblk --fs; tail -n 40 /var/log/ceph/ceph-volume.log"))
        self.assertEqual(shell("ls /var/lib/ceph/osd; ls /etc/systemd/system/*.wants | grep -c ceph-volume@"), "ceph-0\n1")

    def test_6_the_last_osd_frees_the_fast_disk(self) -> None:
        do("post", "ceph/osd/0/out", force=1)
        do("post", "ceph/stop", service="osd.0", force=1)
        do("delete", "ceph/osd/0", cleanup=1, force=1)
        unused = {row["by_id_link"] for row in do("get", "disks/list", type="unused", skipsmart=1)}
        self.assertLessEqual({SECOND, FAST, NEW}, unused, shell("lsblk --fs; pvs; tail -n 40 /var/log/ceph/ceph-volume.log"))


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, failfast=True)
