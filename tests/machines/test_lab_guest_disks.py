#!/usr/bin/python3
"""The node never takes the disks of a guest for its own, and a full ZFS container can be copied."""
import json
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.lab_machine import Machine
from support.rest import TaskError
from support.skips import require_root
from support.storage_lab import StorageLab
from support.wait import wait_for

DISK = "/dev/disk/by-id/ata-QEMU_HARDDISK_spare0"
CONTROLLER = "0000:00:10.0"
TARGET = "iqn.2026-01.org.example:tank"
MIB = 1 << 20
TEMPLATE = os.path.basename(guests.TEMPLATE)
# The firmware of the VMs only halts, and AppArmor would need a minute for each. ZFS counts each pending write 24 times against
# a quota, which is slow.
MACHINE = f"""set -e
head -c 256K /dev/zero | tr '\\0' '\\364' >/usr/share/seabios/bios-256k.bin
echo 'security_driver = "none"' >>/etc/libvirt/qemu.conf; systemctl restart libvirtd
modprobe -a zfs raid1; echo 1 >/sys/module/zfs/parameters/spa_asize_inflation
truncate -s 1G /srv/zfs /srv/lvm; zpool create tank /srv/zfs; zfs create tank/files; zfs create tank/san
vgcreate data $(losetup -f --show /srv/lvm); lvcreate -L 200M -T data/thin
atoll storage upload local --content vztmpl --filename /share/{TEMPLATE}
"""
# Another initiator has lun0, so the first disk is lun1 in the group and lun0 for this node.
# On a slow host, the first login of SSH takes over 20 s: a third each for the key exchange, the session and TCG's translation.
SAN = f"""set -e
mkdir -p /root/.ssh; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/key; cp /root/.ssh/key.pub /root/.ssh/authorized_keys
echo KexAlgorithms curve25519-sha256 >/etc/ssh/sshd_config.d/lab.conf; systemctl restart ssh
sed -i '/pam_systemd/d; /pam_motd/d' /etc/pam.d/sshd /etc/pam.d/common-session
ssh -i /root/.ssh/key -oStrictHostKeyChecking=accept-new 127.0.0.1 true
echo InitiatorName=iqn.2026-01.org.example:node >/etc/iscsi/initiatorname.iscsi
targetcli <<END
/backstores/fileio create other /srv/other.raw 1M
/iscsi create {TARGET}
/iscsi/{TARGET}/tpg1/luns create /backstores/fileio/other
/iscsi/{TARGET}/tpg1/acls create iqn.2026-01.org.example:node add_mapped_luns=false
exit
END
"""
# Gives the stream on its input to storage-worker, as the target of a migration or a replication does.
RECEIVE = """import socket, sys
link = socket.socket(socket.AF_UNIX)
link.connect("/run/atoll/storage-worker/worker.sock")
socket.send_fds(link, [sys.argv[1].encode()], [0])
link.shutdown(socket.SHUT_WR)
print(next(line for line in link.makefile() if "progress" not in line))
"""


class MachineWithController(Machine):
    """Has an IOMMU, and a disk controller for a VM."""

    def command(self) -> list[str]:
        program, *words = super().command()
        words[words.index("-append") + 1] += " intel_iommu=on iommu=pt vfio_iommu_type1.allow_unsafe_interrupts=1"
        return [program, "-device", "intel-iommu,intremap=off", *words,
                "-drive", "driver=null-co,read-zeroes=on,size=16M,if=none,id=passed",
                "-device", "ich9-ahci,id=passed,addr=10.0", "-device", "ide-hd,bus=passed.0,drive=passed"]


class DiskLab(StorageLab):
    SPARE_DISKS = 1

    def machines(self) -> list[Machine]:
        return [MachineWithController(self.folder, one.number, one.lab_port, one.image_folder, one.memory_mib, one.cpus)
                for one in super().machines()]


lab = DiskLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
do = lab.do


def shell(command: str) -> str:
    return lab.shell(f"set -e; {command}")


def setUpModule() -> None:
    unittest.addModuleCleanup(lab.down)
    lab.up(1)
    shell(MACHINE)
    do("post", "/storage", storage="tank", type="zfspool", pool="tank", sparse=1)
    do("post", "/storage", storage="thin", type="lvmthin", vgname="data", thinpool="thin")


def write_zvol(name: str, image: str) -> None:
    shell(f"zfs create -sV $(stat -c %s {image}) tank/{name}; udevadm settle; test -b /dev/zvol/tank/{name}\n"
          f"dd if={image} of=/dev/zvol/tank/{name} bs=1M conv=sparse,fsync; udevadm settle")


def write_thin_volume(name: str, image: str) -> None:
    shell(f"lvcreate -V $(stat -c %s {image})b -T data/thin -n {name}\n"
          f"dd if={image} of=/dev/data/{name} bs=1M conv=fsync; udevadm trigger --settle /dev/data/{name}")


def wait_for_status(storage: str, words: str) -> None:
    def has_words() -> bool:
        row, = do("get", "storage", storage=storage)
        return words in ("active" if row["active"] else f"down: {row.get('reason')}".replace("active", ""))
    wait_for(f"'{words}' in the status", 120, has_words, 2)


class Pools(unittest.TestCase):
    def wait_for_import(self, guid: str) -> None:
        wait_for("the import", 120, lambda: shell("zpool list -Ho guid rpool || true") == guid, 2)

    def test_the_node_imports_only_its_own_pool(self) -> None:
        shell("truncate -s 64M /srv/guest; loop=$(losetup -f --show /srv/guest)\n"
              "zpool create -m /srv/chosen rpool $loop; zfs create rpool/data; zpool export rpool; losetup -d $loop")
        write_zvol("vm-110-disk-0", "/srv/guest")
        write_thin_volume("vm-110-disk-0", "/srv/guest")
        guid = shell(f"zpool create rpool {DISK}; zfs create -o mountpoint=/srv/own rpool/data; zpool list -Ho guid rpool")
        do("post", "/storage", storage="local-zfs", type="zfspool", pool="rpool/data")
        wait_for_status("local-zfs", "active")
        shell("zpool export rpool")
        self.wait_for_import(guid)
        wait_for("the mount", 60, lambda: shell("zfs get -Ho value mounted rpool/data") == "yes", 1)
        self.assertIn(DISK, shell("zpool status -P rpool"))

        # A node without a record finds the pool by its name, and does not trust its mount points.
        do("put", "/storage/local-zfs", disable=1)
        shell("zpool export rpool; rm /var/lib/atoll/storage-worker/pools/rpool")
        do("put", "/storage/local-zfs", disable=0)
        self.wait_for_import(guid)
        wait_for_status("local-zfs", "active")
        self.assertEqual(shell("zfs get -Ho value mounted rpool/data"), "no")

        shell("zpool destroy rpool; rm /var/lib/atoll/storage-worker/pools/rpool")
        wait_for_status("local-zfs", "no such pool on the node's own disks")
        self.assertEqual(shell("zpool list -Ho name"), "tank")
        shell("zpool import -N -d /dev/data/vm-110-disk-0 rpool")
        wait_for_status("local-zfs", "the volume of a guest")
        do("delete", "/storage/local-zfs", force=1)
        shell("zpool export rpool")


class Volumes(unittest.TestCase):
    def test_the_array_of_a_guest_is_not_assembled(self) -> None:
        shell("truncate -s 8M /srv/raid; loop=$(losetup -f --show /srv/raid)\n"
              "mdadm --create /dev/md/g --run --homehost guest --level 1 --force --raid-devices 1 $loop\n"
              "udevadm settle; mdadm --stop /dev/md/g; losetup -d $loop")
        write_zvol("vm-111-disk-0", "/srv/raid")
        write_thin_volume("vm-111-disk-0", "/srv/raid")
        self.assertEqual(shell("grep ^md /proc/mdstat || true"), "")
        for storage in ("tank", "thin"):
            do("delete", f"storage/{storage}/content/vm-111-disk-0")
        write_thin_volume("own", "/srv/raid")
        self.assertIn("raid1", shell("grep ^md /proc/mdstat"))
        shell("mdadm --stop --scan; lvremove -y data/own")

    def test_lvm_skips_the_groups_of_guests(self) -> None:
        for name, group in (("view-vm-112-disk-0.one", "viewed"), ("vm-112-disk-1", "unlinked"), ("own", "own")):
            shell(f"zfs create -sV 16M tank/{name}; udevadm settle; vgcreate {group} /dev/zvol/tank/{name}")
        # Without ceph-common, an RBD image has no link either.
        shell("udevadm settle; rm /dev/zvol/tank/vm-112-disk-1")
        self.assertEqual({row["vg"] for row in do("get", "scan/lvm")} & {"viewed", "unlinked", "own"}, {"own"})

    def test_lvm_sees_the_group_that_another_node_has_created(self) -> None:
        shell("truncate -s 16M /srv/shared /srv/far; losetup -f /srv/shared; far=$(losetup -f --show /srv/far)\n"
              "vgcreate far $far; losetup -d $far; udevadm settle; pvscan --cache; vgs")
        do("get", "scan/lvm")
        shell("dd if=/srv/far of=/srv/shared conv=notrunc,fsync bs=1M; blockdev --flushbufs $(losetup -nO name -j /srv/shared)")
        self.assertNotIn("far", shell("vgs"))
        self.assertIn("far", [row["vg"] for row in do("get", "scan/lvm")])

    def test_a_disk_in_a_zfs_folder_has_no_direct_writes(self) -> None:
        do("post", "/storage", storage="files", type="dir", path="/tank/files", content="images")
        do("post", "qemu", vmid=113, memory=32, vga="none", scsi0="files:0.001", scsi1="tank:0.001", start=1)
        self.assertEqual(shell("grep -o \"cache='[a-z]*'\" /run/libvirt/qemu/*113*.xml").split(),
                         ["cache='writeback'", "cache='none'"])
        do("post", "qemu/113/status/stop")

    def test_a_controller_stays_with_vfio(self) -> None:
        def read_driver() -> str:
            return shell(f"basename $(readlink /sys/bus/pci/devices/{CONTROLLER}/driver)")
        self.assertEqual(read_driver(), "ahci")
        do("post", "qemu", vmid=114, memory=32, vga="none", hostpci0=CONTROLLER)
        do("post", "qemu/114/status/start")
        do("post", "qemu/114/status/stop")
        self.assertEqual(read_driver(), "vfio-pci")


class San(unittest.TestCase):
    def test_a_vm_gets_the_lun_of_its_acl(self) -> None:
        def read_lun() -> str:
            return shell(f"grep -om1 '{TARGET}/[0-9]*' /run/libvirt/qemu/*120*.xml").split("/")[-1]
        shell(SAN)
        do("post", "/storage", storage="san", type="zfs", pool="tank/san", portal="127.0.0.1", target=TARGET, sparse=1,
           iscsiprovider="LIO", keyring=shell("cat /root/.ssh/key"))
        do("post", "qemu", vmid=120, memory=32, vga="none", scsi0="san:0.001", start=1)
        self.assertEqual(read_lun(), "0")
        self.assertEqual(do("get", "storage/san/content/vm-120-disk-0")["path"], f"iscsi://127.0.0.1:3260/{TARGET}/0")
        do("post", "qemu/120/status/suspend", todisk=1, statestorage="tank")
        acl = f"/iscsi/{TARGET}/tpg1/acls/iqn.2026-01.org.example:node"
        shell(f"printf '{acl} delete 0\\n{acl} create 0 0\\nexit\\n' | targetcli")
        with self.assertRaisesRegex(TaskError, "ACL .* lacks lun1"):
            do("post", "qemu/120/status/start")
        shell(f"targetcli {acl} create 5 1")
        do("post", "qemu/120/status/start")
        self.assertEqual(read_lun(), "5")
        do("post", "qemu/120/status/stop")


class FullContainer(unittest.TestCase):
    digest = ""

    @classmethod
    def setUpClass(cls) -> None:
        do("post", "lxc", vmid=400, ostemplate=f"local:vztmpl/{TEMPLATE}", rootfs="tank:0.0078125", ostype="unmanaged")
        cls.digest = shell("cd /tank/subvol-400-disk-0; touch fill; chown --reference . fill\n"
                           "dd if=/dev/urandom of=fill bs=1M || true; zpool sync tank; md5sum <fill")
        assert int(shell("zfs list -Hpo referenced tank/subvol-400-disk-0")) > 8 * MIB

    def assert_copy(self, vmid: int, quota_mib: int) -> None:
        name = f"tank/subvol-{vmid}-disk-0"
        self.assertEqual(shell(f"zfs mount {name} || true; md5sum </{name}/fill; zfs list -Hpo refquota {name}"),
                         f"{self.digest}\n{quota_mib * MIB}")

    def receive(self, snapshot: str, since: str | None = None, quota_mib: int = 8) -> None:
        request: dict[str, Any] = {"version": 1, "verb": "receive", "storage": "tank", "type": "zfspool", "folder": True,
                                   "settings": {"pool": "tank"}, "volume": "subvol-404-disk-0", "snapshot": snapshot,
                                   "size_bytes": quota_mib * MIB, **({"since": since} if since else {})}
        reply = shell(f"zfs snapshot tank/subvol-403-disk-0@{snapshot}\n"
                      f"zfs send {f'-i @{since}' if since else ''} tank/subvol-403-disk-0@{snapshot} |"
                      f" python3 -c '{RECEIVE}' '{json.dumps(request)}'")
        self.assertNotIn("error", reply)

    def test_its_backup_is_restored(self) -> None:
        do("post", "vzdump", vmid=400, storage="local")
        archive, = do("get", "storage/local/content", content="backup")
        do("post", "lxc", vmid=401, ostemplate=archive["volid"], restore=1, storage="tank")
        self.assert_copy(401, 10)
        self.assertEqual(do("get", "lxc/401/config")["rootfs"], "tank:subvol-401-disk-0,size=10M")

    def test_it_is_cloned_and_moved(self) -> None:
        do("post", "lxc/400/clone", newid=402, full=1)
        self.assert_copy(402, 10)
        do("post", "lxc/402/move_volume", volume="rootfs", storage="thin", delete=1)
        self.assertEqual(shell("lvchange -ay data/vm-402-disk-0; debugfs -R 'cat /fill' /dev/data/vm-402-disk-0 | md5sum"),
                         self.digest)

    def test_its_streams_keep_a_quota(self) -> None:
        shell("pvesm export tank:subvol-400-disk-0 zfs /srv/stream; pvesm import tank:subvol-403-disk-0 zfs /srv/stream")
        self.assert_copy(403, 9)
        self.receive("one")
        self.assert_copy(404, 9)
        self.receive("two", "one")
        shell("rm /tank/subvol-403-disk-0/fill; zpool sync tank")
        self.receive("three", "two")
        self.assertEqual(shell("zfs list -Hpo refquota tank/subvol-404-disk-0"), str(8 * MIB))

    def test_the_rollback_and_a_linked_clone_keep_a_quota(self) -> None:
        do("post", "lxc/400/snapshot", snapname="full")
        do("put", "lxc/400/resize", disk="rootfs", size="64M")
        do("post", "lxc/400/snapshot/full/rollback")
        self.assert_copy(400, 9)
        do("delete", "lxc/400/snapshot/full")
        do("post", "lxc/400/template")
        do("post", "lxc/400/clone", newid=405)
        self.assert_copy(405, 10)


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
