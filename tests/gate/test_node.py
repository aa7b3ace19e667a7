#!/usr/bin/python3
"""The gate's node: one VM and one container live through the main features, with real engines and a browser."""
import os
import time
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.browser import Browser
from support.commands import run
from support.deploy import guests
from support.namespaces import isolate
from support.node import SERVICES, NodeEnv
from support.rest import ADMIN, ApiError, Rest
from support.wait import wait_for, wait_for_api

VM, CT, COPY = 100, 101, 110
LIMIT_S = 300  # only ends a wait that would never end
PASSWORD = "a password of tests"


class Node(unittest.TestCase):
    """Each case finds both guests running, and leaves them so."""
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        env.set_up_storage()
        env.make_vm(VM, virtio0=f"local:0,format=qcow2,import-from=local:import/{os.path.basename(guests.DISK)}",
                    virtio1="local:0.015625,format=qcow2,discard=on")
        env.make_ct(CT, rootfs="local:0.0625")
        env.atoll("datastore", "create", "store", "/srv/store", "--storage", "store", timeout=LIMIT_S)
        env.rest.put("/storage/store", **{"encryption-key": "autogen"})
        env.wait_for_agent(VM, LIMIT_S)

    def do(self, *path: object, **params: Any) -> str:
        upid = self.env.rest.post(self.env.path(*path), **params)
        self.env.rest.wait(upid, LIMIT_S)
        return "\n".join(line["t"] for line in self.env.rest.get(self.env.path("tasks", upid, "log"), limit=2000))

    def destroy(self, kind: str, vmid: int) -> None:
        self.env.rest.wait(self.env.rest.delete(self.env.path(kind, vmid)), LIMIT_S)
        self.assertEqual(self.env.rest.get(self.env.path("storage", "local", "content"), vmid=vmid), [])

    def in_vm(self, script: str) -> str:
        agent = self.env.path("qemu", VM, "agent")
        self.env.wait_for_agent(VM, LIMIT_S)
        pid = wait_for_api(script, LIMIT_S, lambda: self.env.rest.post(agent + "/exec", command=["sh", "-c", script]))["pid"]
        status = wait_for_api(script, LIMIT_S,
                              lambda: (now := self.env.rest.get(agent + "/exec-status", pid=pid))["exited"] and now)
        self.assertEqual(status["exitcode"], 0, status)
        return status.get("out-data", "")

    def in_ct(self, vmid: int, script: str) -> str:
        return self.env.run("lxc-attach", "-P", f"{self.env.node.run_dir}/lxc", "-n", str(vmid), "--", "/bin/sh", "-c", script,
                            timeout=LIMIT_S).stdout

    def data_disk(self, vmid: int) -> Path:
        volume = self.env.rest.get(self.env.path("qemu", vmid, "config"))["virtio1"].split(",")[0]
        return Path(self.env.node.state_dir, "local", "images", volume.removeprefix("local:"))

    def write_disk(self, mib: int) -> None:
        self.in_vm(f"dd if=/dev/urandom of=/dev/vdb bs=64k count=3 seek={mib * 16} conv=fsync")

    def back_up(self, vmid: int, storage: str) -> tuple[str, str]:
        """Returns the volume and the log."""
        time.sleep(1 - time.time() % 1)  # a backup is named after its second
        log = self.do("vzdump", vmid=vmid, storage=storage)
        rows = self.env.rest.get(self.env.path("storage", storage, "content"), content="backup", vmid=vmid)
        return max(rows, key=lambda row: row["ctime"])["volid"], log

    def test_the_guests_reach_each_other(self) -> None:
        address = wait_for_api("the container's address", LIMIT_S, lambda: self.env.ct_address(CT))
        self.in_vm(f"until ping -c 1 {address}; do sleep 1; done")

    def test_a_vm_returns_to_its_snapshot_and_is_cloned(self) -> None:
        self.write_disk(0)
        self.in_vm("echo kept >/dev/in-memory")
        before = self.in_vm("md5sum /dev/vdb; cat /dev/in-memory")
        self.do("qemu", VM, "snapshot", snapname="one", vmstate=1)
        self.write_disk(0)
        self.in_vm("rm /dev/in-memory")
        self.do("qemu", VM, "snapshot", "one", "rollback")
        self.assertEqual(self.in_vm("echo 3 >/proc/sys/vm/drop_caches; md5sum /dev/vdb; cat /dev/in-memory"), before)
        self.env.rest.wait(self.env.rest.delete(self.env.path("qemu", VM, "snapshot", "one")), LIMIT_S)
        self.do("qemu", VM, "clone", newid=COPY)
        run("qemu-img", "compare", "-U", str(self.data_disk(VM)), str(self.data_disk(COPY)))
        self.destroy("qemu", COPY)

    def test_a_running_vm_comes_back_from_its_backups(self) -> None:
        for mib, storage, expected in ((1, "local", ""), (5, "store", "virtio1: full"), (9, "store", "virtio1: incremental")):
            self.write_disk(mib)
            volume, log = self.back_up(VM, storage)
            self.assertIn(expected, log)
            self.do("qemu", vmid=COPY, archive=volume, unique=1)
            run("qemu-img", "compare", "-U", str(self.data_disk(VM)), str(self.data_disk(COPY)))
            self.destroy("qemu", COPY)

    def test_a_running_container_comes_back_from_its_backups(self) -> None:
        for storage in ("local", "store"):
            expected = self.in_ct(CT, "head -c 300000 /dev/urandom >/data; chown 7:8 /data; md5sum /data; stat -c %u:%g /data")
            self.do("lxc", vmid=COPY, ostemplate=self.back_up(CT, storage)[0], restore=1, storage="local", unique=1, start=1)
            self.assertEqual(self.in_ct(COPY, "md5sum /data; stat -c %u:%g /data"), expected)
            self.do("lxc", COPY, "status", "stop")
            self.destroy("lxc", COPY)

    def test_a_tenant_has_only_its_own_guest(self) -> None:
        self.env.rest.post("/access/users", userid="tenant@pve", password=PASSWORD)
        self.env.rest.put("/access/acl", path=f"/vms/{CT}", users="tenant@pve", roles="PVEVMUser")
        tenant = Rest(self.env.node.url, self.env.ca)
        tenant.login("tenant@pve", PASSWORD)
        rows = wait_for_api("the tenant's list", LIMIT_S, lambda: tenant.get("/cluster/resources", type="vm"))
        self.assertEqual([row["vmid"] for row in rows], [CT])
        for verb, path in (("GET", f"qemu/{VM}/config"), ("POST", f"qemu/{VM}/status/stop"), ("DELETE", f"lxc/{CT}")):
            with self.assertRaises(ApiError) as caught:
                tenant.call(verb, self.env.path(path), {})
            self.assertEqual(caught.exception.status, 403, path)

    def test_the_guests_outlive_all_services(self) -> None:
        before = (self.env.qemu_pids(), self.env.ct_pids())
        self.env.wait_restarted(self.env.kill(*SERVICES, "backup-agent"), LIMIT_S)
        wait_for_api("both guests in the list", LIMIT_S, lambda: ["running"] * 2 == [
            row["status"] for row in self.env.rest.get("/cluster/resources", type="vm") if row["vmid"] in (VM, CT)])
        self.assertEqual((self.env.qemu_pids(), self.env.ct_pids(), self.in_vm("echo here")), (*before, "here\n"))

    def test_the_page_starts_a_container(self) -> None:
        self.do("lxc", CT, "status", "shutdown", timeout=LIMIT_S)
        page = Browser(self.env.node.url)
        self.addCleanup(page.quit)
        page.log_in(ADMIN, self.env.password)
        page.go("/guests")
        page.click("#content a", f"ct{CT}")
        page.find("h1", f"ct{CT}")
        page.press("Start", ".head")
        page.find(".head", "running", LIMIT_S)
        wait_for("the end of the start", LIMIT_S, lambda: not self.env.rest.get(self.env.path("tasks"), source="active"))
        self.assertEqual(len(self.env.ct_pids()), 1)
        page.inspect("gate-container")
        self.assertEqual(page.errors(), [])


if __name__ == "__main__":
    guests.make_images(None, None)  # the first time, this needs the network
    isolate("--net")  # Chromium aborts its requests when a network interface of another test changes
    unittest.main(verbosity=2, warnings="ignore")
