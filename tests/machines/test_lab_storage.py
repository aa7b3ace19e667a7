#!/usr/bin/python3
"""The storage types that need a kernel with modules: LVM, LVM-thin, NFS and CIFS. The machine is its own file server."""
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.rest import ApiError
from support.skips import require_root
from support.storage_lab import StorageLab
from support.wait import wait_for

PASSWORD = "a, b=c"
SERVERS = f"""set -e
truncate -s 2G /srv/disk; vgcreate data $(losetup -f --show /srv/disk); lvcreate -L 900M -T data/pool
mkdir -p /srv/nfs /srv/smb; echo '/srv/nfs 127.0.0.1(rw,no_root_squash,no_subtree_check)' >/etc/exports; exportfs -ra
useradd smb; chown smb /srv/smb; printf '%s\\n' '{PASSWORD}' '{PASSWORD}' | smbpasswd -sa smb
printf '[files]\\npath = /srv/smb\\nread only = no\\n' >>/etc/samba/smb.conf; systemctl restart smbd
modprobe -a nfsv4 cifs # on an emulated machine, this takes longer than a mount may take
atoll storage upload local --content vztmpl --filename /share/{os.path.basename(guests.TEMPLATE)}
head -c 3M /dev/urandom >/srv/data.raw; atoll storage upload local --content import --filename /srv/data.raw
"""

lab = StorageLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
do, shell = lab.do, lab.shell


def setUpModule() -> None:
    unittest.addModuleCleanup(lab.down)
    lab.up(1)
    shell(SERVERS)


class Types(unittest.TestCase):
    def add(self, name: str, **settings: Any) -> None:
        do("post", "/storage", storage=name, **{"content": "images,rootdir", **settings})
        self.addCleanup(self.remove, name)

    def remove(self, name: str) -> None:
        for row in sorted(do("get", "/cluster/resources", type="vm"), key=lambda row: -row["vmid"]):
            if do("get", f"{row['id']}/status/current")["status"] == "running":
                do("post", f"{row['id']}/status/stop")
            do("delete", row["id"])
        left = do("get", f"storage/{name}/content")
        do("delete", f"/storage/{name}")
        self.assertEqual(left, [])

    def check_vm(self, storage: str, has_snapshots: bool) -> None:
        """The disk of VM 101 has passed through an import, a template and a clone."""
        do("post", "qemu", vmid=100, memory=32, scsi0=f"{storage}:0,import-from=local:import/data.raw")
        do("post", "qemu/100/template")
        do("post", "qemu/100/clone", newid=101, full=int(not has_snapshots))
        do("post", "qemu/101/status/start")
        if has_snapshots:
            do("post", "qemu/101/snapshot", snapname="one")
        do("put", "qemu/101/resize", disk="scsi0", size="16M")
        shell("systemctl restart atoll-storage-worker atoll-storage-agent")
        if has_snapshots:
            do("post", "qemu/101/snapshot/one/rollback")
            do("delete", "qemu/101/snapshot/one")
        else:
            with self.assertRaisesRegex(Exception, "snapshot"):
                do("post", "qemu/101/snapshot", snapname="one")
            do("post", "qemu/101/status/stop")
        do("post", "qemu/101/move_disk", disk="scsi0", storage="local", format="raw", delete=1)
        shell("cmp -n 3M /srv/data.raw /var/lib/atoll/local/images/101/*.raw")

    def check_ct(self, storage: str, has_snapshots: bool) -> None:
        """Linux 6.1 has crashed while it grew a mounted ext4 of 30 MiB, so this one is larger."""
        do("post", "lxc", vmid=102, ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", rootfs=f"{storage}:0.5",
           unprivileged=1, start=1)
        shell("atoll ct exec 102 -- /bin/sh -c 'echo before >/file'")
        if has_snapshots:
            do("post", "lxc/102/snapshot", snapname="one")
            shell("atoll ct exec 102 -- /bin/sh -c 'echo after >/file'")
            do("post", "lxc/102/snapshot/one/rollback", start=1)
        do("put", "lxc/102/resize", disk="rootfs", size="640M")
        self.assertEqual(shell("atoll ct exec 102 -- cat /file"), "before")
        self.assertGreater(int(shell("atoll ct exec 102 -- df -m /").split()[-5]), 550)

    def check_backups(self, storage: str) -> None:
        do("put", f"/storage/{storage}", content="images,rootdir,backup")
        for kind, vmid, source in (("qemu", 101, "archive"), ("lxc", 102, "ostemplate")):
            do("post", "vzdump", vmid=vmid, storage=storage)
            volid = do("get", f"storage/{storage}/content", content="backup")[0]["volid"]
            do("post", kind, vmid=vmid + 10, storage=storage, **{source: volid}, **({"restore": 1} if kind == "lxc" else {}))
            do("delete", f"storage/{storage}/content/{volid.replace('/', '%2F')}")

    def test_lvmthin(self) -> None:
        self.assertEqual(do("get", "scan/lvmthin", vg="data"), [{"lv": "pool"}])
        self.add("thin", type="lvmthin", vgname="data", thinpool="pool")
        self.check_vm("thin", True)
        self.check_ct("thin", True)
        self.check_kept_template()

    def check_kept_template(self) -> None:
        """Container 102 has unpacked the template, and has written /file."""
        create = f"pct create 103 local:vztmpl/{os.path.basename(guests.TEMPLATE)} --unprivileged 1 --rootfs thin:"
        self.assertIn("reusing", shell(f"{create}0.5 --start 1 2>&1"))
        self.assertNotIn("file", shell("atoll ct exec 103 -- ls /").split())
        shell("lvremove --yes data/$(lvs --noheadings -o lv_name data | grep -o 'atoll-template_.*')")
        shell("atoll ct exec 103 -- /bin/sh -c 'cat /bin/busybox >/copy; sync'")
        do("post", "lxc/103/snapshot", snapname="one")
        shell("atoll ct exec 103 -- touch /later; pct stop 103; pct clone 103 104; pct clone 103 105 --snapname one")
        do("delete", "lxc/103", **{"for-good": 1})
        for vmid, names in ((104, {"copy", "later"}), (105, {"copy"})):
            self.assertEqual(set(shell(f"pct start {vmid}; pct exec {vmid} -- ls /").split()) & {"copy", "later"}, names)
        shell("echo ct-create-staged >/var/lib/atoll/compute-agent/crash-at")
        shell(f"! {create}0.25")
        shell("for i in $(seq 60); do lvs data | grep -q 'vm-103\\|atoll-template' || exit 0; sleep 1; done; lvs data; exit 1")

    def test_lvm(self) -> None:
        self.assertEqual([row["vg"] for row in do("get", "scan/lvm")], ["data"])
        self.add("thick", type="lvm", vgname="data", saferemove=1, saferemove_throughput="-100M")
        self.check_vm("thick", False)
        self.check_ct("thick", False)

    def test_nfs(self) -> None:
        self.assertEqual([row["path"] for row in do("get", "scan/nfs", server="127.0.0.1")], ["/srv/nfs"])
        self.add("nfs", type="nfs", server="127.0.0.1", export="/srv/nfs", format="qcow2")
        self.check_vm("nfs", True)
        self.check_ct("nfs", True)
        self.check_backups("nfs")
        shell("test -d /srv/nfs/images/100")
        shell("systemctl stop nfs-server")
        try:
            wait_for("the failure", 120, lambda: not do("get", "storage/nfs/status")["active"], 1)
            self.assertTrue(do("get", "storage/local/status")["active"])
        finally:
            shell("systemctl start nfs-server")
        wait_for("the server", 240, lambda: do("get", "storage/nfs/status")["active"], 1)

    def test_cifs(self) -> None:
        login = {"server": "127.0.0.1", "username": "smb", "password": PASSWORD}
        shell("smbclient -N -L 127.0.0.1")  # Samba needs long to start its helpers
        self.assertIn("files", [row["share"] for row in do("get", "scan/cifs", **login)])
        with self.assertRaisesRegex(ApiError, "Permission denied"):
            do("post", "/storage", storage="smb", type="cifs", share="files", **{**login, "password": "wrong"})
        self.add("smb", type="cifs", share="files", format="qcow2", **login)
        self.check_vm("smb", True)
        self.check_ct("smb", False)
        self.check_backups("smb")


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
