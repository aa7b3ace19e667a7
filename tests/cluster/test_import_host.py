#!/usr/bin/python3
"""Guests move in from a running cluster, for which node n1 stands in. A failed move leaves the guest running there."""
import json
import os
import re
import subprocess
import unittest

import support_path  # noqa: F401
from support.deploy import guests
from support.rest import ApiError, Rest
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, Vm
from support.wait import wait_for


class ImportHost(unittest.TestCase):
    testbed: Testbed
    source: Rest
    target: Rest
    fingerprint: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = Testbed(f"movein{os.getpid()}")
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(2)
        cls.testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        cls.source, cls.target = cls.testbed.rest(1), cls.testbed.rest(2)
        for rest, name in ((cls.source, "nas"), (cls.target, "filer")):
            rest.post("/storage", storage=name, type="dir", path=f"{cls.testbed.state_dir}/nas", shared=1,
                      content="images,rootdir")
        cls.testbed.atoll(2, "datastore", "create", "main", "/srv/store")
        cls.fingerprint = re.findall(r"(?:\w\w:){31}\w\w", cls.run_import().stderr)[0]

    @classmethod
    def run_import(cls, *options: str, token: str = "") -> subprocess.CompletedProcess[str]:
        return cls.testbed.atoll(2, "import", "pve", cls.testbed.address(1), "--token", "-", *options,
                                 text_in=(token or str(cls.source.token)) + "\n", check=False, timeout=600)

    def move(self, vmid: int, *options: str, fails: str = "") -> str:
        done = self.run_import("--fingerprint", self.fingerprint, "--guests", str(vmid), *options)
        self.assertEqual(done.returncode != 0, bool(fails), done.stderr)
        self.assertIn(fails, done.stderr)
        self.assertNotIn(str(self.source.token)[-12:], done.stdout + done.stderr)
        return done.stdout

    def assert_moved(self, guest: str) -> None:
        old = self.source.get(f"/nodes/n1/{guest}/config")
        self.assertEqual((old.get("onboot", 0), old["protection"]), (0, 1))
        self.assertEqual(self.source.get(f"/nodes/n1/{guest}/status/current")["status"], "stopped")
        self.assertRaisesRegex(ApiError, "is locked", self.source.post, f"/nodes/n1/{guest}/status/start")
        self.assertEqual(self.target.get(f"/nodes/n2/{guest}/status/current")["status"], "running")
        self.assertEqual({"lock", "protection"} & set(self.target.get(f"/nodes/n2/{guest}/config")), set())
        for rest in (self.source, self.target):
            self.assertNotIn("atoll-import", str(rest.get("/storage") + rest.get("/access/users")))

    def kill_import(self) -> None:
        self.testbed.exec(2, "sh", "-c", "kill -9 $(pidof atoll-import-pve)")
        wait_for("the end of all tasks", 120, lambda: not self.target.get("/nodes/n2/tasks", source="active"))

    def find_backups(self, vmid: int) -> str:
        return self.testbed.exec(2, "find", "/srv/store/ns/import", "-path", f"*/{vmid}/*/index.json.blob").stdout

    def make_blank_vm(self, vmid: int, **settings: object) -> str:
        self.source.wait(self.source.post("/nodes/n1/qemu", vmid=vmid, memory=64, onboot=1, start=1, **settings))
        return f"/nodes/n1/qemu/{vmid}"

    def test_a_running_vm_arrives_by_backups_with_its_last_write(self) -> None:
        self.testbed.make_vm(1, 100)
        self.source.wait(self.source.post("/nodes/n1/qemu/100/config", virtio1="local:0.01,format=qcow2", onboot=1))
        self.source.post("/pools", poolid="shop")
        self.source.put("/pools/shop", vms=100)
        Vm(self.testbed, 100, "echo $n | dd of=/dev/vdb conv=fsync; sleep 0.1").start_load(1)
        self.testbed.exec(2, "ip", "link", "add", "vmbr7", "type", "bridge")
        done = self.run_import("--fingerprint", self.fingerprint, "--guests", "100", "--bridge-map", "vmbr0:vmbr7")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn(str(self.source.token)[-12:], done.stdout + done.stderr)
        first, second = map(float, re.findall(r"(?:scsi|virtio)0: \w+, read .* sent ([\d.]+) MiB", done.stderr))
        self.assertLess(second, first / 2, done.stderr)
        self.assert_moved("qemu/100")
        old, new = self.source.get("/nodes/n1/qemu/100/config"), self.target.get("/nodes/n2/qemu/100/config")
        self.assertEqual((new["net0"], new["smbios1"], new["vmgenid"], new["onboot"]),
                         (old["net0"].replace("vmbr0", "vmbr7"), old["smbios1"], old["vmgenid"], 1))
        self.testbed.exec(1, "qemu-img", "convert", "/srv/local/images/100/vm-100-disk-1.qcow2", "/srv/last")
        self.assertEqual(int(Vm(self.testbed, 100, "").run(2, "head -n 1 /dev/vdb")),
                         int(self.testbed.exec(1, "head", "-n", "1", "/srv/last").stdout))
        self.assertEqual([row["vmid"] for row in self.target.get("/pools/shop")["members"]], [100])
        self.assertEqual(json.loads(self.move(100))["changes"], 0)

    def test_a_killed_move_of_a_container_continues(self) -> None:
        self.testbed.make_ct(1, 101, mp0="local:0,mp=/data,backup=1")
        container = Container(self.testbed, 101, "")
        container.run(1, "echo kept >/data/mark")
        self.move(101, "--no-follow")
        worker = self.testbed.exec(2, "pidof", "atoll-import-pve").stdout.strip()
        wait_for("the lock on the source", 180, lambda: self.source.get("/nodes/n1/lxc/101/config").get("protection"), 0.005)
        self.testbed.exec(2, "kill", "-9", worker)
        wait_for("the end of all tasks", 120, lambda: not self.target.get("/nodes/n2/tasks", source="active"))
        self.move(101)
        self.assert_moved("lxc/101")
        self.assertEqual(container.run(2, "cat /data/mark"), "kept\n")
        self.assertEqual(self.find_backups(101), "")

    def test_a_vm_on_shared_storage_keeps_its_disks_snapshots_and_rules(self) -> None:
        path = self.make_blank_vm(102, scsi0="nas:0.01,format=qcow2", description="two: lines\n100 %",
                                  net0="virtio,bridge=vmbr0")
        self.source.wait(self.source.post(f"{path}/snapshot", snapname="first"))
        self.source.post("/cluster/firewall/ipset", name="office")
        self.source.post("/cluster/firewall/ipset/office", cidr="192.0.2.0/24")
        self.source.post(f"{path}/firewall/rules", type="in", action="DROP", macro="SSH", source="+dc/office", comment="no",
                         enable=0)
        self.assertIn("destroying VM 102 on the source destroys them", self.move(102, "--timeout", "1", "--force-stop"))
        self.assert_moved("qemu/102")
        old, new = self.source.get(f"{path}/config"), self.target.get("/nodes/n2/qemu/102/config")
        self.assertEqual((new["scsi0"], new["description"]), (old["scsi0"].replace("nas:", "filer:"), old["description"]))
        rule = self.target.get("/nodes/n2/qemu/102/firewall/rules")[0]
        self.assertEqual([rule.get(key) for key in ("enable", "macro", "source", "comment", "errors")],
                         [0, "SSH", "+dc/office", "no", None])
        self.target.wait(self.target.post("/nodes/n2/qemu/102/snapshot/first/rollback"))
        self.testbed.atoll(2, "vm", "delete", "102")
        self.assertEqual(len(self.source.get("/nodes/n1/storage/nas/content", vmid=102)), 1)

    def test_a_guest_that_cannot_move_runs_on_the_source(self) -> None:
        self.testbed.exec(1, "truncate", "-s", "1M", "/srv/only-here")
        for vmid, storage in ((103, "nas"), (104, "local")):
            path = self.make_blank_vm(vmid, scsi0=f"{storage}:0.01", args="-fw_cfg name=opt/test,file=/srv/only-here")
            before = self.source.get(f"{path}/config")
            for cause, options in (("got timeout", ()), ("only-here", ("--force-stop",))):
                self.move(vmid, "--timeout", "1", *options, fails=cause)
                self.assertEqual(self.source.get(f"{path}/config"), before)
                self.assertEqual(self.source.get(f"{path}/status/current")["status"], "running")
                self.assertNotIn(vmid, [row["vmid"] for row in self.target.get("/cluster/resources", type="vm")])

    def test_a_running_guest_that_needs_a_path_of_its_host_is_refused_before_its_shutdown(self) -> None:
        self.testbed.exec(1, "mkdir", "-p", "/srv/share")
        self.testbed.make_ct(1, 120, mp0="/srv/share,mp=/share")
        before = self.source.get("/nodes/n1/lxc/120/status/current")["pid"]
        self.assertIn("mp0: /srv/share does not exist", self.move(120, fails="nothing was imported"))
        self.assertEqual(self.source.get("/nodes/n1/lxc/120/status/current")["pid"], before)

    def test_shared_disks_wait_for_the_lock_that_the_token_cannot_set(self) -> None:
        made = self.source.post("/access/users/admin@pve/token/nolock", privsep=1)
        self.source.put("/access/acl", path="/", tokens=made["full-tokenid"], roles="PVEAdmin")

        def move(vmid: int, *options: str) -> subprocess.CompletedProcess[str]:
            return self.run_import("--fingerprint", self.fingerprint, "--guests", str(vmid), "--timeout", "1",
                                   "--force-stop", *options, token=f"{made['full-tokenid']}={made['value']}")

        def begin_waiting(vmid: int = 106) -> str:
            task = f"/nodes/n2/tasks/{json.loads(move(vmid, '--no-follow').stdout)}"
            wait_for("the wait", 120, lambda: "waiting up to 600 s" in str(self.target.get(f"{task}/log", limit=500)))
            self.assertNotIn(vmid, [row["vmid"] for row in self.target.get("/cluster/resources", type="vm")])
            return task

        def assert_returned() -> None:
            wait_for("the end of all tasks", 120, lambda: not self.target.get("/nodes/n2/tasks", source="active"))
            self.assertEqual(self.source.get(f"{path}/config"), before)
            self.assertEqual(self.source.get(f"{path}/status/current")["status"], "running")

        path = self.make_blank_vm(106, scsi0="nas:0.01")
        before = self.source.get(f"{path}/config")
        self.assertRegex(move(106, "--lock-timeout", "1").stderr, "(?s)qm set 106 --lock migrate.*nobody has locked it")
        assert_returned()
        self.target.delete(begin_waiting())
        assert_returned()
        task = begin_waiting()
        self.source.put(f"{path}/config", lock="migrate")
        wait_for("the move", 120, lambda: self.target.get(f"{task}/status")["status"] == "stopped")
        self.assert_moved("qemu/106")
        self.make_blank_vm(107, scsi0="nas:0.01")
        self.assertIn("qm set 107 --lock migrate", move(107, "--allow-unlocked").stderr)
        self.assertEqual(self.target.get("/nodes/n2/qemu/107/status/current")["status"], "running")
        path = self.make_blank_vm(108, scsi0="nas:0.01")
        begin_waiting(108)
        self.kill_import()
        self.source.put(f"{path}/config", lock="migrate")
        self.assertEqual(move(108).returncode, 0)
        self.assert_moved("qemu/108")

    def test_a_move_that_is_killed_during_the_restore_leaves_no_backup(self) -> None:
        self.make_blank_vm(109, scsi0="local:0.01")
        self.move(109, "--timeout", "1", "--force-stop", "--live-restore", "0", "--no-follow")
        wait_for("the restore", 180, lambda: self.target.get("/nodes/n2/tasks", source="all", vmid=109), 0.005)
        self.kill_import()
        self.assertNotEqual(self.find_backups(109), "")
        self.testbed.atoll(2, "import", "pve", f"https://{self.testbed.address(1)}:8006/", "--token", "-", "--guests", "109",
                           "--fingerprint", self.fingerprint, text_in=f"{self.source.token}\n", timeout=600)
        self.assert_moved("qemu/109")
        self.assertEqual(self.find_backups(109), "")

    def test_the_plan_refuses_what_would_be_lost(self) -> None:
        self.source.wait(self.source.post("/nodes/n1/qemu", vmid=105, scsi0="local:0.01,backup=0", net0="virtio,bridge=vmbr0"))
        report = self.move(105, "--storage", "nowhere", "--store", "other", "--bridge-map", "vmbr0:vmbr9",
                           fails="nothing was imported")
        for cause in ("give it backup=1", "no bridge 'vmbr9'", "no storage 'nowhere'", "atoll datastore create other"):
            self.assertIn(cause, report)
        self.assertIn("different fingerprint", self.run_import("--fingerprint", "00:" * 31 + "00").stderr)
        weak = self.source.post("/access/users/admin@pve/token/weak", privsep=1)
        done = self.run_import("--fingerprint", self.fingerprint, token=f"{weak['full-tokenid']}={weak['value']}")
        self.assertIn("the token sees no guest", done.stderr)


if __name__ == "__main__":
    require_root("namespaces, libvirt, containers")
    unittest.main()
