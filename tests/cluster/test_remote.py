#!/usr/bin/python3
"""Guests move between two nodes that are not in one cluster. A failed move leaves the guest usable and the target empty."""
import hashlib
import os
import pathlib
import ssl
import unittest
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.processors import hide_avx2
from support.rest import ApiError, Rest, TaskError
from support.sites import fingerprint_of
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_for, wait_for_api

VMS, CTS = "/nodes/n1/qemu", "/nodes/n1/lxc"


class Remote(unittest.TestCase):
    testbed: Testbed
    source: Rest
    target: Rest
    endpoint: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = Testbed(f"remote{os.getpid()}")
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(2)
        cls.source, cls.target = cls.testbed.rest(1), cls.testbed.rest(2)
        cls.source.post("/storage", storage="near", type="dir", path="/srv/near", content="images,rootdir,vztmpl")
        cls.target.post("/storage", storage="far", type="dir", path="/srv/far", content="images,rootdir")
        certificate = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((cls.target.host, cls.target.port)))
        cls.endpoint = (f"host={cls.testbed.address(2)},apitoken=PVEAPIToken={cls.target.token},"
                        f"fingerprint={hashlib.sha256(certificate).digest().hex(':')}")

    def move(self, path: str, **params: Any) -> str:
        defaults = {"target-endpoint": self.endpoint, "target-storage": "far", "target-bridge": "1"}
        given = {name.replace("_", "-"): value for name, value in params.items()}
        return self.source.post(f"{path}/remote_migrate", **{**defaults, **given})

    def make_vm(self, vmid: int, **settings: Any) -> str:
        self.source.wait(self.source.post(VMS, vmid=vmid, memory=64, scsi0="near:0.02,format=qcow2", **settings))
        self.testbed.exec(1, "qemu-io", "-c", "write -P 90 0 16M", f"/srv/near/images/{vmid}/vm-{vmid}-disk-0.qcow2")
        return f"{VMS}/{vmid}"

    def assert_nothing_moved(self, path: str, vmid: int) -> None:
        self.assertNotIn("lock", self.source.get(f"{path}/config"))
        wait_for("the clean-up on the target", 120,
                 lambda: vmid not in [row["vmid"] for row in self.target.get("/cluster/resources", type="vm")]
                 and not self.target.get("/nodes/n2/storage/far/content", vmid=vmid))

    def test_a_virtual_machine_arrives_with_its_disks_and_settings(self) -> None:
        path = self.make_vm(100, scsi1="near:0.01", ide2="near:cloudinit", ciuser="ann", net0="virtio,bridge=vmbr0",
                            description="two\nlines")
        self.testbed.exec(2, "ip", "link", "add", "vmbr7", "type", "bridge")
        self.source.post(f"{path}/firewall/rules", type="in", action="DROP", macro="SSH", enable=1)
        self.testbed.exec(1, "qm", "remote-migrate", "100", "200", self.endpoint, "--target-storage", "near:far",
                          "--target-bridge", "vmbr0:vmbr7")
        before, after = self.source.get(f"{path}/config"), self.target.get("/nodes/n2/qemu/200/config")
        self.assertEqual((before["lock"], after.get("lock")), ("migrate", None))
        self.assertEqual(after["net0"], before["net0"].replace("vmbr0", "vmbr7"))
        for key in ("description", "smbios1", "ciuser"):
            self.assertEqual(after[key], before[key])
        self.assertEqual(self.target.get("/nodes/n2/qemu/200/firewall/rules"), self.source.get(f"{path}/firewall/rules"))
        self.assertRegex(after["ide2"], "^far:200/vm-200-cloudinit")
        disk = after["scsi0"].split(",")[0].replace("far:", "/srv/far/images/")
        self.assertNotIn("failed", self.testbed.exec(2, "qemu-io", "-c", "read -P 90 0 16M", disk).stdout)
        self.target.wait(self.target.post("/nodes/n2/qemu/200/status/start"))
        self.target.wait(self.target.post("/nodes/n2/qemu/200/status/stop"))

    def test_a_running_virtual_machine_moves_or_keeps_running_here(self) -> None:
        path = self.make_vm(104, ide2="near:cloudinit", scsi1="near:0.001", net0="virtio,bridge=vmbr0")
        self.source.put(f"{path}/config", delete="scsi1")
        self.source.wait(self.source.post(f"{path}/status/start"))
        self.testbed.exec(2, "ip", "link", "add", "vmbr8", "type", "bridge")
        with self.assertRaisesRegex(ApiError, "without --online"):
            self.move(path)
        for node, point in ((1, "vm-source-sent"), (2, "vm-target-whole")):
            pathlib.Path(self.testbed.node(node).state_dir, "compute-agent", "crash-at").write_text(point + "\n", "utf-8")
            with self.assertRaises(TaskError):
                self.source.wait(self.move(path, online=1, delete=1))
            wait_for("the rollback", 120, lambda: "lock" not in self.source.get(f"{path}/config"))
            self.assert_nothing_moved(path, 104)
            self.assertIn("running", self.source.post(f"{path}/monitor", command="info status"), point)
        self.source.wait(self.move(path, online=1, delete=1, target_vmid=204, target_bridge="vmbr8"))
        moved = "/nodes/n2/qemu/204"
        self.assertIn("running", self.target.post(f"{moved}/monitor", command="info status"))
        self.assertIn("tap204i0", self.testbed.exec(2, "ip", "link", "show", "master", "vmbr8").stdout)
        self.assertEqual(self.source.get("/nodes/n1/storage/near/content", vmid=104), [])
        self.assertNotIn("atoll-104", self.testbed.exec(1, "virsh", "list", "--name").stdout)
        config = self.target.get(f"{moved}/config")
        self.assertRegex(config["unused0"], "^far:204/vm-204-disk")
        self.target.wait(self.target.post(f"{moved}/status/stop"))
        disk = config["scsi0"].split(",")[0].replace("far:", "/srv/far/images/")
        self.assertNotIn("failed", self.testbed.exec(2, "qemu-io", "-c", "read -P 90 0 16M", disk).stdout)

    def test_a_running_virtual_machine_stays_if_the_target_lacks_a_processor_feature(self) -> None:
        self.addCleanup(hide_avx2(self.testbed, 2))
        path = self.make_vm(106, cpu="x86-64-v3")
        self.source.wait(self.source.post(f"{path}/status/start"))
        with self.assertRaisesRegex(TaskError, "lacks features that the guest has: avx2"):
            self.source.wait(self.move(path, online=1))
        self.assert_nothing_moved(path, 106)
        self.assertIn("running", self.source.post(f"{path}/monitor", command="info status"))
        self.source.wait(self.source.post(f"{path}/status/stop"))

    def test_a_container_restarts_on_the_target_or_here(self) -> None:
        guests.make_images(None, None)
        self.source.wait(self.source.upload("n1", "near", "vztmpl", guests.TEMPLATE, lambda *_: None))
        self.source.wait(self.source.post(CTS, vmid=101, memory=64, swap=0, rootfs="near:0", ostype="unmanaged", start=1,
                                          ostemplate=f"near:vztmpl/{os.path.basename(guests.TEMPLATE)}"))
        self.testbed.exec(1, "sh", "-c", "cd /srv/near/images/101/*disk-0*/ && echo kept >mark")
        with self.assertRaisesRegex(ApiError, "--restart 1"):
            self.move(f"{CTS}/101")
        with self.assertRaisesRegex(TaskError, "nowhere"):
            self.source.wait(self.move(f"{CTS}/101", restart=1, timeout=5, target_storage="nowhere"))
        self.assertEqual(self.source.get(f"{CTS}/101/status/current")["status"], "running")
        self.assert_nothing_moved(f"{CTS}/101", 101)
        before = next(row for row in self.source.get("/cluster/resources") if row.get("vmid") == 101)
        self.source.wait(self.move(f"{CTS}/101", restart=1, timeout=5, delete=1))
        self.assertIn((101, before["identity"]), [(row["vmid"], row["identity"])
                                                  for row in self.target.get("/cluster/resources", type="vm")])
        self.assertEqual(self.target.get("/nodes/n2/lxc/101/status/current")["status"], "running")
        self.assertEqual(self.testbed.exec(2, "sh", "-c", "cat /srv/far/images/101/*/mark").stdout, "kept\n")
        self.assertEqual(self.source.get("/nodes/n1/storage/near/content", vmid=101), [])
        wait_for("the container to leave", 60, lambda: self.source.get(CTS) == [])

    def test_a_refused_move_changes_nothing(self) -> None:
        path = self.make_vm(102, net0="virtio,bridge=vmbr0")
        self.target.wait(self.target.post("/nodes/n2/qemu", vmid=300))
        weak = self.target.post("/access/users/admin@pve/token/weak", privsep=1)
        self.target.put("/access/acl", path="/", tokens=weak["full-tokenid"], roles="PVEAdmin")
        host, token, fingerprint = self.endpoint.split(",")
        for cause, params in (("different fingerprint", {"target_endpoint": f"{host},{token},fingerprint={'00:' * 31}00"}),
                              ("cannot reach", {"target_endpoint": f"{host},{token}"}),
                              ("Permission check failed", {"target_endpoint": f"{host},{fingerprint},apitoken="
                                                           f"PVEAPIToken={weak['full-tokenid']}={weak['value']}"}),
                              ("300 already exists", {"target_vmid": 300}),
                              ("no bridge 'vmbr9'", {"target_bridge": "vmbr9"})):
            with self.assertRaisesRegex(TaskError, cause) as caught:
                self.source.wait(self.move(path, delete=1, **params))
            self.assertNotIn(self.target.token.split("=")[1], str(caught.exception.log))
            self.assert_nothing_moved(path, 102)

    def test_a_killed_target_leaves_no_volume(self) -> None:
        path = self.make_vm(103)
        upid = self.move(path, bwlimit=64, delete=1)

        def receiver() -> dict[str, Any] | None:
            return next((task for task in self.target.get("/nodes/n2/tasks", source="active", vmid=103)
                         if "scsi0" in str(self.target.get(f"/nodes/n2/tasks/{task['upid']}/log"))), None)
        task = wait_for("the copy to begin", 60, receiver)
        processes = self.testbed.exec(2, "ps", "-ww", "-eo", "pid=,args=").stdout.splitlines()
        self.testbed.exec(2, "kill", "-KILL", next(line.split()[0] for line in processes if task["upid"] in line))
        with self.assertRaises(TaskError):
            self.source.wait(upid)
        self.assert_nothing_moved(path, 103)


class AfterMigration(unittest.TestCase):
    def test_a_restarted_agent_keeps_the_lock_of_a_container_that_has_left(self) -> None:
        """The container has migrated within its cluster before. The second node also stands for the other cluster."""
        testbed = Testbed(f"left{os.getpid()}")
        self.addCleanup(testbed.down)
        testbed.up(2)
        testbed.make_cluster()
        testbed.upload_images()
        testbed.make_ct(1, 200)
        source, target = testbed.rest(1), testbed.rest(2)
        source.wait(source.post(f"{CTS}/200/migrate", target="n2", restart=1, timeout=5))
        target.wait(target.post("/nodes/n2/lxc/200/migrate", target="n1", restart=1, timeout=5))
        endpoint = f"host={testbed.address(2)},apitoken=PVEAPIToken={target.token},fingerprint={fingerprint_of(target)}"
        params = {"target-endpoint": endpoint, "target-storage": "1", "target-bridge": "1", "target-vmid": 300}
        source.wait(source.post(f"{CTS}/200/remote_migrate", restart=1, timeout=5, **params))

        testbed.kill(1, "compute-agent")
        source.wait(wait_for_api("the restarted agent", 120, lambda: source.post(VMS, vmid=100)))
        wait_for("the end of its tasks", 120, lambda: not source.get("/nodes/n1/tasks", source="active", vmid=200))
        status = source.get(f"{CTS}/200/status/current")
        self.assertEqual((status["status"], status.get("lock")), ("stopped", "migrate"))


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2)
