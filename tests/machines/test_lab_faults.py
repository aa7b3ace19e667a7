#!/usr/bin/python3
"""A node with Debian 13 after a power cut, with a silent iSCSI target, and with the file servers of Debian 12. All servers
run in the machine. ATL_LAB_RELEASE=12 selects the other release for the node."""
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support import lab_image, thin_damage
from support.deploy import guests
from support.skips import require_root
from support.storage_lab import StorageLab
from support.wait import wait_for, wait_for_api

OLD = f"/{lab_image.OLD_ROOT}"
TEMPLATE = f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"
TARGET = "iqn.2026-01.test.lab:san"
POOL_DISK, SPARE_DISK = (f"/dev/disk/by-id/ata-QEMU_HARDDISK_spare{number}" for number in range(2))
SET_UP = f"""set -e
vgcreate pve {POOL_DISK}; lvcreate -L 1G -T pve/data -V 16M -n first
head -c 3M /dev/urandom >/srv/data.raw; dd if=/srv/data.raw of=/dev/pve/first bs=64k count=4 conv=fsync
atoll storage create local-lvm --type lvmthin --vgname pve --thinpool data --content images,rootdir
atoll storage upload local --content vztmpl --filename /share/{os.path.basename(guests.TEMPLATE)}
atoll storage upload local --content import --filename /srv/data.raw
"""
ENTER_OLD = f"systemd-run -p RootDirectory={OLD} -p MountAPIVFS=yes -p BindPaths=/dev"
SAMBA = f"""set -e
chroot {OLD} sh -ec 'useradd smb; mkdir /srv/smb; chown smb /srv/smb; printf "secret\\nsecret\\n" | smbpasswd -sa smb'
printf '[files]\\npath = /srv/smb\\nread only = no\\n' >>{OLD}/etc/samba/smb.conf
{ENTER_OLD} --unit old-smbd sh -c 'mkdir -p /run/samba; exec smbd --foreground --no-process-group'
modprobe -a cifs nls_utf8 cmac gcm ccm sha512 # on an emulated machine, this takes longer than a mount may take
"""
GANESHA = f"""set -e
ln -s /proc/self/mounts {OLD}/etc/mtab; mkdir {OLD}/srv/nfs; cat >{OLD}/etc/ganesha/ganesha.conf <<END
NFS_CORE_PARAM {{ Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; }}
NFSV4 {{ Graceless = true; }}
EXPORT {{ Export_Id = 1; Path = /srv/nfs; Pseudo = /nfs; Access_Type = RW; Squash = No_Root_Squash; FSAL {{ Name = VFS; }} }}
END
printf '[General]\\nDomain = nas.test\\n' >{OLD}/etc/idmapd.conf
{ENTER_OLD} --unit old-ganesha sh -c 'mkdir -p /run/ganesha; exec ganesha.nfsd -F -L STDERR'
modprobe nfsv4
echo 1 >/sys/module/nfs/parameters/max_session_slots # this server can crash if FREE_STATEID and CLOSE run at once
"""
SAN = f"""set -e
truncate -s 256M /srv/lun; cat >/etc/tgt/conf.d/san.conf <<END
<target {TARGET}>
backing-store /srv/lun
</target>
END
systemctl restart tgt; modprobe -a iscsi_tcp dm-multipath dm-service-time
"""
# tgt names only the portal that was asked, so the second path needs a login by hand.
SECOND_PATH = """set -e
iscsiadm --mode discovery --type sendtargets --portal 127.0.0.2; iscsiadm --mode node --portal 127.0.0.2 --login
"""
SWITCH = """set -e
ovs-vsctl add-br ovs0; ovs-vsctl add-port ovs0 ovs10 tag=10 -- set interface ovs10 type=internal
"""


class FaultsLab(StorageLab):
    IMAGE = lab_image.FAULTS
    SPARE_DISKS = 2
    SETTINGS = StorageLab.SETTINGS + "COMPUTE_AGENT_OPTIONS=--accel tcg\n"


lab = FaultsLab(f"labf{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"), release=int(os.environ.get("ATL_LAB_RELEASE", 13)))
do, shell = lab.do, lab.shell


def setUpModule() -> None:
    unittest.addModuleCleanup(lab.down)
    lab.up(1)
    shell(SET_UP)


def is_active(storage: str) -> bool:
    return bool(do("get", f"storage/{storage}/status")["active"])


def wait_for_port(port: int) -> None:
    wait_for(f"port {port}", 120, lambda: shell(f"ss -Hltn sport {port}"), 1)


def remove_guests() -> None:
    for row in sorted(do("get", "/cluster/resources", type="vm"), key=lambda row: -row["vmid"]):
        if do("get", f"{row['id']}/status/current")["status"] == "running":
            do("post", f"{row['id']}/status/stop")
        do("delete", row["id"])


def metadata_start() -> int:
    """Returns the place of the pool's metadata on its disk."""
    return 512 * int(shell("dmsetup table pve-data_tmeta").split()[-1])


class Case(unittest.TestCase):
    def add(self, name: str, **settings: Any) -> None:
        do("post", "/storage", storage=name, **settings)
        self.addCleanup(do, "delete", f"/storage/{name}")


class Shares(Case):
    def check_guests(self, storage: str) -> None:
        self.addCleanup(remove_guests)
        do("post", "qemu", vmid=100, memory=32, vga="none", scsi0=f"{storage}:0,import-from=local:import/data.raw,format=qcow2",
           scsi1=f"{storage}:0.01,format=raw")
        do("post", "qemu/100/template")
        do("post", "qemu/100/clone", newid=101, full=0)
        do("post", "qemu/101/status/start")
        do("post", "qemu/101/snapshot", snapname="one")
        do("post", "qemu/101/status/stop")
        do("post", "qemu/101/snapshot/one/rollback")
        do("delete", "qemu/101/snapshot/one")
        do("put", "qemu/101/resize", disk="scsi0", size="16M")
        do("post", "vzdump", vmid=101, storage="local")
        do("post", "qemu/101/move_disk", disk="scsi0", storage="local", format="raw", delete=1)
        shell("cmp -n 3M /srv/data.raw /var/lib/atoll/local/images/101/*.raw")

        do("post", "lxc", vmid=102, ostemplate=TEMPLATE, rootfs=f"{storage}:0.125", unprivileged=1, start=1)
        shell("atoll ct exec 102 -- /bin/sh -c 'echo kept >/file'")
        do("post", "lxc/102/status/stop")
        do("put", "lxc/102/resize", disk="rootfs", size="160M")
        do("post", "lxc/102/status/start")
        self.assertEqual(shell("atoll ct exec 102 -- cat /file"), "kept")
        do("post", "lxc", vmid=103, ostemplate=TEMPLATE, rootfs="local:0", unprivileged=1)
        do("post", "lxc/103/clone", newid=104, full=1, storage=storage)
        do("post", "lxc/104/status/start")

    def test_guests_run_on_an_older_samba(self) -> None:
        shell(SAMBA)
        wait_for_port(445)
        self.add("smb", type="cifs", server="127.0.0.1", share="files", username="smb", password="secret",
                 content="images,rootdir")
        self.check_guests("smb")

    def test_guests_run_on_nfs_whose_owners_map_to_nobody(self) -> None:
        shell(GANESHA)
        wait_for_port(2049)
        self.add("nfs", type="nfs", server="127.0.0.1", export="/nfs", content="images,rootdir")
        self.assertEqual(shell("stat -c %U /mnt/pve/nfs/images"), "nobody")
        self.assertEqual("vers=4.1" in shell("findmnt --output options /mnt/pve/nfs"), lab.release == 13)
        self.check_guests("nfs")


class Groups(Case):
    def use_local_pool(self) -> None:
        do("post", "storage/local-lvm/content", vmid=200, filename="vm-200-disk-0", size="8M")
        do("delete", "storage/local-lvm/content/local-lvm:vm-200-disk-0")
        self.assertTrue(is_active("local-lvm"))

    def test_a_group_grows_and_shrinks(self) -> None:
        self.add("thick", type="lvm", vgname="pve")
        size = do("get", "storage/thick/status")["total"]
        do("post", "storage/local-lvm/content", vmid=202, filename="vm-202-disk-0", size="8M")
        shell(f"vgextend pve {SPARE_DISK}")
        do("post", "storage/local-lvm/content", vmid=202, filename="vm-202-disk-1", size="8M")  # with the last check
        for number in range(2):
            do("delete", f"storage/local-lvm/content/local-lvm:vm-202-disk-{number}", **{"for-good": 1})
        do("post", "storage/thick/content", vmid=200, filename="vm-200-disk-0", size="8G")
        do("delete", "storage/thick/content/thick:vm-200-disk-0", **{"for-good": 1})
        shell(f"vgreduce pve {SPARE_DISK}; pvremove {SPARE_DISK}")
        self.use_local_pool()
        wait_for("the former size", 60, lambda: do("get", "storage/thick/status")["total"] == size, 1)
        self.assertEqual(shell("cat /run/atoll/storage-worker/groups/pve").split()[1], shell(f"realpath {POOL_DISK}"))

    def test_a_silent_target_leaves_the_local_group_working(self) -> None:
        shell(SAN)
        self.add("san", type="iscsi", portal="127.0.0.1", target=TARGET, content="none")
        shell(SECOND_PATH)
        device = wait_for("the multipath device", 180, lambda: shell("find /dev/mapper -name 'mpath*' -o -name '36*'"), 2)
        shell(f"vgcreate far {device}")
        self.add("far", type="lvm", vgname="far", shared=1)
        do("post", "storage/far/content", vmid=201, filename="vm-201-disk-0", size="8M")

        shell("systemctl kill --signal STOP tgt")
        try:
            shell("rm /run/atoll/storage-worker/groups/pve")  # as after a boot; the kernel has not noticed the silence yet
            self.use_local_pool()
            wait_for("the failure", 180, lambda: not is_active("far"), 2)
            wait_for("the kernel", 120, lambda: "LOGGED_IN" not in shell("cat /sys/class/iscsi_session/*/state"), 2)
            self.use_local_pool()
            self.assertEqual([row["vg"] for row in do("get", "scan/lvm")], ["pve"])
            self.assertEqual([row["lv"] for row in do("get", "disks/lvmthin")], ["data"])
            self.assertIn("LVM", [row.get("used") for row in do("get", "disks/list")])
        finally:
            shell("systemctl kill --signal CONT tgt")
        wait_for("the target", 300, lambda: is_active("far"), 2)
        do("delete", "storage/far/content/far:vm-201-disk-0")


class Repairs(Case):
    def test_a_node_comes_back_after_a_power_cut(self) -> None:
        """The pool has a leak, Open vSwitch has its old ports, and a target is silent from the start."""
        machine, start = lab.machine(1), metadata_start()
        shell(SWITCH)
        self.addCleanup(remove_guests)
        for vmid, settings in ((110, "bridge=ovs0,tag=10"), (111, "bridge=ovs0,tag=10,firewall=1"), (112, "bridge=ovs0")):
            do("post", "lxc", vmid=vmid, ostemplate=TEMPLATE, rootfs="local-lvm:0.125", unprivileged=1, start=1, onboot=1,
               net0=f"name=eth0,{settings}")
        do("post", "qemu", vmid=113, memory=32, vga="none", scsi0="local-lvm:0.01", net0="virtio,bridge=ovs0",
           start=1, onboot=1)
        shell("atoll ct exec 110 -- /bin/sh -c 'echo synced >/file; sync'\n"
              "sed -i s/ovs0/vmbr0/ /etc/pve/lxc/112.conf; sed -i s/ovs0/ovs0,tag=20/ /etc/pve/qemu-server/113.conf\n"
              f"atoll storage create mute --type iscsi --portal 127.0.0.1 --target {TARGET} --content none --disable 1\n"
              "atoll storage set mute --disable 0; mkdir -p /etc/systemd/system/tgt.service.d\n"
              "printf '[Service]\\nExecStartPost=/bin/kill -STOP $MAINPID\\n' >/etc/systemd/system/tgt.service.d/mute.conf\n"
              "sync")
        machine.power_off()
        with open(machine.path("spare0"), "r+b") as disk:
            thin_damage.Metadata(disk, start).leak_block()
        machine.power_on()
        machine.wait()
        self.addCleanup(shell, "atoll storage delete mute; rm -r /etc/systemd/system/tgt.service.d; systemctl daemon-reload\n"
                        "systemctl kill --signal CONT tgt")

        wait_for_api("the guests", 900,
                     lambda: [row["status"] for row in do("get", "/cluster/resources", type="vm")] == ["running"] * 4, 5)
        self.assertEqual((is_active("local-lvm"), is_active("mute")), (True, False))
        self.assertEqual(shell("atoll ct exec 110 -- cat /file"), "synced")
        shell("lvchange -ay pve/first; cmp -n 192k /srv/data.raw /dev/pve/first")
        self.assertEqual(shell("ovs-vsctl get port veth110i0 tag -- get port tap113i0 tag").split(), ["10", "20"])
        self.assertNotIn("veth112i0", shell("ovs-vsctl list-ports ovs0"))
        self.assertIn("master vmbr0", shell("ip link show veth112i0"))
        shell("ip address add 10.79.0.1/24 dev ovs10; ip link set ovs10 up")
        for vmid in (110, 111):
            shell(f"atoll ct exec {vmid} -- /bin/sh -c 'ip address add 10.79.0.{vmid}/24 dev eth0; ip link set eth0 up'\n"
                  f"ping -c 1 -w 30 10.79.0.{vmid}")

    def test_real_damage_waits_for_the_repair_of_the_manual(self) -> None:
        start = metadata_start()
        shell("atoll storage set local-lvm --disable 1; sleep 5; vgchange -an pve")
        with open(lab.machine(1).path("spare0"), "r+b") as disk:
            thin_damage.Metadata(disk, start).break_space_map()
        shell(f"blockdev --flushbufs {POOL_DISK}; atoll storage set local-lvm --disable 0")
        wait_for("the reason", 120,
                 lambda: "Check of pool pve/data failed" in shell("atoll storage usage list --output json"), 2)
        shell("set -e; atoll storage set local-lvm --disable 1; lvconvert --repair pve/data\n"
              "atoll storage set local-lvm --disable 0")
        wait_for("the pool", 120, lambda: is_active("local-lvm"), 2)
        shell("lvchange -ay pve/first; cmp -n 192k /srv/data.raw /dev/pve/first")


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
