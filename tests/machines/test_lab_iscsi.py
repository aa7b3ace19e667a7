#!/usr/bin/python3
"""The kernel's network disks: open-iscsi with multipath, and krbd. The machine is its own target and Ceph cluster."""
import os
import unittest

import support_path  # noqa: F401
from support.deploy import guests
from support.skips import require_root
from support.storage_lab import LabCeph, StorageLab
from support.wait import wait_for

TARGET = "iqn.2026-01.org.example:disks"
SERVER = f"""set -e
head -c 4M /dev/urandom >/srv/data.raw; cp /srv/data.raw /srv/lun.raw
atoll storage upload local --content vztmpl --filename /share/{os.path.basename(guests.TEMPLATE)}
modprobe -a iscsi_tcp dm-multipath dm-service-time rbd
systemctl start iscsid multipathd
targetcli <<END
set global auto_add_default_portal=false
/backstores/fileio create one /srv/lun.raw write_back=false
/iscsi create {TARGET}
cd /iscsi/{TARGET}/tpg1
portals/ create 127.0.0.1
portals/ create 127.0.0.2
luns/ create /backstores/fileio/one
set attribute authentication=0 generate_node_acls=1 cache_dynamic_acls=1 demo_mode_write_protect=0
exit
END
"""

lab = StorageLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
do, shell = lab.do, lab.shell


def setUpModule() -> None:
    unittest.addModuleCleanup(lab.down)
    lab.up(1, slow_clocks=True)  # on one core, the login through two paths misses its deadline in real time
    shell(SERVER)


class Kernel(unittest.TestCase):
    def test_a_lun_with_two_paths_is_one_volume(self) -> None:
        self.assertEqual({row["portal"] for row in do("get", "scan/iscsi", portal="127.0.0.1")},
                         {"127.0.0.1:3260", "127.0.0.2:3260"})
        do("post", "/storage", storage="san", type="iscsi", portal="127.0.0.1", target=TARGET)
        volid, = (row["volid"] for row in do("get", "storage/san/content"))
        shell(f"test -b /dev/disk/by-id/{volid.removeprefix('san:0.0.0.')}")
        self.assertRegex(do("get", f"storage/san/content/{volid}")["path"], "^/dev/mapper/")
        do("post", "qemu", vmid=100, memory=32, scsi0=volid, start=1)
        do("post", "qemu/100/status/stop")
        shell(f"targetcli /iscsi/{TARGET}/tpg1/portals delete 127.0.0.1 3260; ss -K dst 127.0.0.1:3260")
        wait_for("the warning", 120, lambda: "1 of 2 paths" in str(do("get", "storage/san/status")), 1)
        do("post", "qemu/100/clone", newid=110, full=1, storage="local", format="raw")
        shell("cmp /srv/data.raw /var/lib/atoll/local/images/110/*.raw")
        do("delete", "qemu/100")
        shell("cmp /srv/data.raw /srv/lun.raw")

    def test_guests_use_krbd(self) -> None:
        ceph = LabCeph(lab)
        ceph.up()
        do("post", "/storage", storage="ceph", content="images,rootdir", **ceph.add_pool("vms"))
        do("post", "lxc", vmid=102, ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", rootfs="ceph:0.03", start=1)
        self.assertEqual(shell("cat /sys/bus/rbd/devices/*/name"), "vm-102-disk-0")
        shell("atoll ct exec 102 -- /bin/sh -c 'echo before >/file'")
        do("post", "lxc/102/snapshot", snapname="one")
        shell("atoll ct exec 102 -- /bin/sh -c 'echo after >/file'")
        do("post", "lxc/102/snapshot/one/rollback", start=1)
        self.assertEqual(shell("atoll ct exec 102 -- cat /file"), "before")
        do("put", "/storage/ceph", krbd=1)
        do("post", "qemu", vmid=101, memory=32, scsi0="ceph:0.01", start=1)
        do("put", "qemu/101/resize", disk="scsi0", size="32M")
        self.assertEqual(shell("blockdev --getsize64 $(pvesm path ceph:vm-101-disk-0)"), str(32 << 20))
        for guest in ("qemu/101", "lxc/102"):
            do("post", f"{guest}/status/stop")
            do("delete", guest)
        self.assertEqual(shell("ls /sys/bus/rbd/devices"), "")


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
