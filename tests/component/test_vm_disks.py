#!/usr/bin/python3
"""Disks and configuration changes of virtual machines, through REST and with a real QEMU."""
import json
import os
import re
import time
import unittest
import urllib.parse
from typing import Any

import support_path  # noqa: F401
from support.node import NodeEnv
from support.plugins import detach_devices, install_plugins
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for_api

ISO = "local:iso/shared.iso"
SMALL = "local:0.001953125"  # 2 MiB
PASSWORD = "a password of tests"


class Disks(unittest.TestCase):
    env: NodeEnv
    rest: Rest
    store: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.env.set_up_storage()
        cls.store = cls.rest.get("/storage/local")["path"]
        cls.env.run("truncate", "-s", "1M", os.path.join(cls.store, "template", "iso", "shared.iso"))

    def url(self, vmid: int, *rest: str) -> str:
        return self.env.path("qemu", vmid, *(rest or ["config"]))

    def create(self, vmid: int, **params: Any) -> str:
        """Returns the id of the first disk."""
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=vmid, memory=32, **params))
        return f"local:{vmid}/vm-{vmid}-disk-0.raw"

    def power(self, vmid: int, command: str) -> None:
        self.rest.wait(self.rest.post(self.url(vmid, "status", command)))

    def store_file(self, vmid: int, text: str) -> None:
        """Writes a configuration without validation."""
        self.env.atoll("store", "transact", "--operation",
                       f"kind=put,path=nodes/{self.env.name}/qemu-server/{vmid}.conf,content={text.encode().hex()}")
        wait_for_api("the file", 20, lambda: self.rest.get(self.url(vmid)))

    def volumes(self) -> set[str]:
        return {row["volid"] for row in self.rest.get(self.env.path("storage", "local", "content"))}

    def pending(self, vmid: int) -> dict[str, Any]:
        rows = self.rest.get(self.url(vmid, "pending"))
        return {row["key"]: row.get("pending", row.get("delete")) for row in rows if "pending" in row or "delete" in row}

    def user(self, name: str, *rules: tuple[str, str]) -> Rest:
        self.rest.post("/access/users", userid=f"{name}@pve", password=PASSWORD)
        for path, role in rules:
            self.rest.put("/access/acl", path=path, users=f"{name}@pve", roles=role)
        rest = Rest(self.env.node.url, self.env.ca)
        rest.login(f"{name}@pve", PASSWORD)
        return rest

    def refused(self, status: int, part: str, call: Any, url: str, **params: Any) -> ApiError:
        with self.assertRaises(ApiError) as caught:
            call(url, **params)
        self.assertEqual(caught.exception.status, status, caught.exception)
        self.assertIn(part, str(caught.exception))
        return caught.exception

    def answer(self, method: str, url: str, **params: Any) -> dict[str, Any]:
        """The whole answer, with its warnings."""
        status, _, _, body = self.rest.raw(method, url, urllib.parse.urlencode(params),
                                           {"Content-Type": "application/x-www-form-urlencoded"})
        self.assertEqual(status, 200, body)
        return json.loads(body)

    def test_unused_cannot_be_set(self) -> None:
        self.create(200)
        self.refused(400, "unused5: cannot be set", self.rest.put, self.url(200), unused5=ISO)
        self.refused(400, "unused5: cannot be set", self.rest.post, self.env.path("qemu"), vmid=201, unused5=ISO)

    def test_volumes_of_others_are_never_removed(self) -> None:
        disk = self.create(210, scsi0=SMALL)
        spare = self.rest.post(self.env.path("storage", "local", "content"), vmid=210, size="1M", filename="vm-210-disk-7.raw")
        self.store_file(211, f"unused0: {disk}\nunused1: {ISO}\nunused2: {spare}\n")
        self.assertEqual(len(self.answer("PUT", self.url(211), delete="unused0,unused1,unused2")["warnings"]), 3)
        self.rest.put(self.url(211), scsi0=disk, scsi1=ISO, scsi2=spare, scsi3=SMALL)
        upid = self.rest.delete(self.env.path("qemu", 211))
        self.rest.wait(upid)
        self.assertEqual(self.rest.get(self.env.path("tasks", upid, "status"))["exitstatus"], "OK")
        self.assertLessEqual({disk, ISO, spare}, self.volumes())
        self.assertNotIn("local:211/vm-211-disk-0.raw", self.volumes())

    def test_a_volume_outlives_its_owner_while_another_guest_names_it(self) -> None:
        disk = self.create(220, scsi0=SMALL)
        self.create(221, scsi0=disk)
        self.assertIn("221", self.answer("PUT", self.url(220), delete="scsi0", force=1)["warnings"][0])
        self.rest.wait(self.rest.delete(self.env.path("qemu", 220), **{"destroy-unreferenced-disks": 1}))
        self.assertIn(disk, self.volumes())

    def test_growing_and_allocating_need_space_on_the_storage(self) -> None:
        self.create(230, scsi0=SMALL)
        owner = self.user("owner", ("/vms/230", "PVEVMAdmin"), ("/storage/local", "PVEAuditor"))
        self.refused(403, "Datastore.AllocateSpace", owner.put, self.url(230, "resize"), disk="scsi0", size="+1M")
        self.refused(403, "Datastore.AllocateSpace", owner.put, self.url(230), ide2="local:cloudinit,media=cdrom")

    def test_the_data_of_other_guests_needs_all_rights_on_the_storage(self) -> None:
        self.create(235)
        user = self.user("tenant", ("/vms/235", "PVEVMAdmin"), ("/storage/local", "PVEDatastoreUser"))
        for volume in ("local:236/data.raw", "local:236/vm-235-disk-0.raw", "local:backup/vzdump-lxc-236-a.tar"):
            for value in (volume + ",media=cdrom", "local:0,import-from=" + volume):
                with self.subTest(value):
                    self.refused(403, "Datastore.Allocate)", user.put, self.url(235), scsi0=value)

    def test_a_pending_disk_needs_the_right_for_disks(self) -> None:
        self.store_file(240, "cores: 1\n\n[PENDING]\nide0: local:240/vm-240-disk-0.raw\n")
        user = self.user("discs", ("/vms/240", "PVEVMUser"))
        for params in ({"delete": "ide0"}, {"revert": "ide0"}, {"ide0": "none,media=cdrom"}):
            self.refused(403, "VM.Config.Disk", user.put, self.url(240), **params)

    def test_each_guard_refuses_a_vm_administrator(self) -> None:
        self.store_file(245, "args: -S\nscsi0: local:245/a.raw\nscsi1: local:246/a.raw\n")
        user = self.user("keeper", ("/vms", "PVEVMAdmin"), ("/storage/local", "PVEDatastoreUser"))
        config, resize, create = self.url(245), self.url(245, "resize"), self.env.path("qemu")
        for part, call, url, params in (
                ("args", user.put, config, {"delete": "args"}),
                ("scsi2", user.put, config, {"scsi2": f"local:0,import-from={self.store}/template/iso/shared.iso"}),
                ("/storage/other", user.put, config, {"ide2": "other:iso/a.iso,media=cdrom"}),
                ("Datastore.Allocate)", user.put, resize, {"disk": "scsi1", "size": "+1M"}),
                ("skiplock", user.put, resize, {"disk": "scsi0", "size": "+1M", "skiplock": 1}),
                ("Datastore.Allocate)", user.post, create, {"vmid": 247, "scsi0": "local:246/a.raw"}),
                ("skiplock", user.delete, self.env.path("qemu", 245), {"skiplock": 1})):
            with self.subTest(**params):
                self.refused(403, part, call, url, **params)

    def test_values_read_back_as_clients_expect(self) -> None:
        self.create(248, tags="b,A", agent="enabled=1,fstrim_cloned_disks=0")
        config = self.rest.get(self.url(248))
        self.assertEqual((config["tags"], config["agent"]), ("a;b", "enabled=1,fstrim_cloned_disks=0"))
        for sent, stored in (("d C;c", "c;d"), ("", " "), (" ", " ")):
            self.rest.put(self.url(248), tags=sent)
            self.assertEqual(self.rest.get(self.url(248)).get("tags", ""), stored)

    def test_sshkeys_takes_only_keys(self) -> None:
        self.store_file(249, "sshkeys: old.pub\n")
        self.rest.put(self.url(249), sshkeys="old.pub")
        self.refused(400, "sshkeys", self.rest.put, self.url(249), sshkeys="k1.pub")
        self.rest.put(self.url(249), sshkeys="ssh-ed25519%20AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43 + "%20me%0A")

    def test_existing_volumes_are_looked_up(self) -> None:
        disk = self.create(250, scsi0=SMALL)
        self.rest.put(self.url(250), scsi0=disk + ",size=99G")
        before = self.rest.get(self.url(250))
        self.assertEqual(before["scsi0"], disk + ",size=2M")
        for call in (self.rest.put, self.rest.post):
            self.refused(500, "does not exist", call, self.url(250), cores=2, scsi3="local:250/vm-250-disk-9.raw")
            for wrong in ("local:/etc/shadow", "local:shadow", "local:251/vm-251-cloudinit.raw"):
                self.refused(400, "scsi3", call, self.url(250), scsi3=wrong)
        self.assertEqual(self.rest.get(self.url(250)), before)

    def test_an_iso_image_does_not_grow(self) -> None:
        self.create(255, scsi0=ISO)
        with self.assertRaisesRegex(TaskError, "not a guest disk"):
            self.rest.wait(self.rest.put(self.url(255, "resize"), disk="scsi0", size="+1M"))

    def test_a_failed_change_removes_only_its_new_volumes(self) -> None:
        self.create(257, ide2="local:cloudinit")
        before = self.volumes()
        self.refused(500, "nowhere", self.rest.put, self.url(257), ide2="local:cloudinit", scsi0=SMALL, scsi1="nowhere:1")
        self.assertEqual(self.volumes(), before)

    def test_a_live_move_keeps_a_raw_file_sparse(self) -> None:
        self.create(258, virtio0="local:0.125,format=qcow2,iothread=1", freeze=1, start=1)
        self.addCleanup(self.power, 258, "stop")
        guest = 'qemu-io -d /machine/peripheral/ua-virtio0/virtio-backend "{} 64M 1M"'
        self.assertFalse(self.rest.post(self.url(258, "monitor"), command=guest.format("write -P 7")))
        self.rest.wait(self.rest.post(self.url(258, "move_disk"), disk="virtio0", storage="local", format="raw"))
        self.assertFalse(self.rest.post(self.url(258, "monitor"), command=guest.format("discard")))  # the disk ignores it
        path = f"{self.store}/images/258/vm-258-disk-1.raw"
        self.assertLess(int(self.env.run("du", "-m", path).stdout.split()[0]), 32)
        self.env.run("qemu-io", "-rU", "-f", "raw", "-c", "read -P 7 64M 1M", path)

    def test_a_live_move_to_qcow2_unmaps_zeros_only_where_that_is_safe(self) -> None:
        def zeroes() -> list[str]:
            return re.findall(r"Detect zeroes: +(\w+)", self.rest.post(self.url(259, "monitor"), command="info block"))

        self.create(259, virtio0=SMALL + ",format=raw,discard=on", freeze=1, start=1)
        self.addCleanup(self.power, 259, "stop")
        self.assertEqual(zeroes(), ["unmap"])
        self.rest.wait(self.rest.post(self.url(259, "move_disk"), disk="virtio0", storage="local", format="qcow2"))
        is_old = self.rest.post(self.url(259, "monitor"), command="info version").startswith("7.")
        self.assertEqual(zeroes(), ["on" if is_old else "unmap"])

    def test_a_live_move_does_not_fill_a_thin_pool(self) -> None:
        pool = os.path.join(self.env.folder, "thin")
        install_plugins(self.env.node.state_dir)
        self.env.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=64M", "none", pool)
        self.addCleanup(detach_devices, pool)
        self.rest.post("/storage", storage="thin", type="plugin", program="loop", path=pool, content="images")
        self.addCleanup(self.rest.delete, "/storage/thin")
        self.create(256, virtio0="local:0.03125", virtio1="local:0.125", freeze=1, start=1)
        self.addCleanup(self.power, 256, "stop")
        with self.assertRaisesRegex(TaskError, "takes its full size there, 128 MiB"):
            self.rest.wait(self.rest.post(self.url(256, "move_disk"), disk="virtio1", storage="thin"))
        self.rest.post(self.url(256, "monitor"),
                       command='qemu-io -d /machine/peripheral/ua-virtio0/virtio-backend "write 0 32M"')
        upid = self.rest.post(self.url(256, "move_disk"), disk="virtio0", storage="thin", bwlimit=256)
        wait_for_api("the mirror", 30, lambda: "mirroring" in str(self.rest.get(self.env.path("tasks", upid, "log"))))
        self.env.run("sh", "-c", f"fallocate -l $(($(df -B1 --output=avail {pool} | tail -1) - (14 << 20))) {pool}/other")
        with self.assertRaisesRegex(TaskError, "is running out of space"):
            self.rest.wait(upid)
        self.assertEqual(self.rest.get(self.env.path("storage", "thin", "content")), [])

    def test_a_missing_snippet_warns(self) -> None:
        self.rest.put(self.env.path("storage", "local", "snippets", "there.yaml"), text="#cloud-config")
        custom = "user=local:snippets/there.yaml,vendor=local:snippets/gone.yaml"
        created = self.answer("POST", self.env.path("qemu"), vmid=261, cicustom=custom)
        self.rest.wait(created["data"])
        for answer in (created, self.answer("PUT", self.url(261), cicustom=custom)):
            (warning,) = answer["warnings"]
            self.assertRegex(warning, r"^cicustom: .*gone.yaml.*cannot start")

    def test_settings_without_effect_warn(self) -> None:
        answer = self.answer("POST", self.env.path("qemu"), vmid=260, net0="virtio,firewall=1")
        self.assertIn("net0: firewall=1 has no effect", answer["warnings"][0])
        self.rest.wait(answer["data"])
        log = [row["t"] for row in self.rest.get(self.env.path("tasks", answer["data"], "log"))]
        self.assertEqual(log, ["WARN: " + answer["warnings"][0], "TASK OK"])
        idle = {"shares": 5, "hotplug": "memory", "bootdisk": "scsi0", "net1": "virtio,rate=1"}
        self.assertEqual({text.split(":")[0] for text in self.answer("PUT", self.url(260), **idle)["warnings"]}, set(idle))
        self.assertEqual(self.answer("POST", self.url(260), vmgenid=1, background_delay=30), {"data": None})
        self.assertEqual(len(self.rest.get(self.url(260))["vmgenid"]), 36)

    def test_live_changes_and_unchanged_values(self) -> None:
        self.env.run("ip", "link", "add", "vmbr7", "mtu", "1400", "type", "bridge")
        disk = self.create(270, net0="virtio,bridge=vmbr0", net1="virtio,bridge=vmbr7,mtu=1", virtio0=SMALL, virtio1=ISO,
                           sata0=ISO, ide2="none,media=cdrom", boot="order=ide2;net0", vga="qxl,memory=24", freeze=1, start=1)
        self.addCleanup(self.power, 270, "stop")
        self.assertIn("shared.iso (raw, read-only)", self.rest.post(self.url(270, "monitor"), command="info block"))
        self.assertIn("host_mtu = 1400", self.rest.post(self.url(270, "monitor"), command="info qtree"))
        config = self.rest.get(self.url(270))
        self.rest.put(self.url(270), **{key: value for key, value in config.items() if key != "meta"})
        self.rest.put(self.url(270), cores=1, virtio0=disk, ide2=ISO + ",media=cdrom",
                      net0=config["net0"].replace("vmbr0", "vmbr7") + ",link_down=1")
        self.assertEqual(self.pending(270), {})
        self.assertNotRegex(self.env.run("ip", "link", "show", "tap270i0").stdout, "master|UP")
        error = self.refused(400, "hotplug problem", self.rest.put, self.url(270), ide2="none,media=cdrom",
                             net0=config["net0"], net2="virtio,bridge=vmbr8")
        self.assertEqual((set(error.errors), set(self.pending(270))), ({"net2"}, {"net2"}), error)
        output = self.env.atoll("vm", "set", "270", "--memory", "64", "--output", "table")
        self.assertRegex(output.stdout + output.stderr, r"(?s)at the next restart.*memory")
        self.rest.put(self.url(270), net0=config["net0"].replace("vmbr0", "vmbr7") + ",rate=2")
        self.assertIn("qdisc tbf master vmbr7", self.env.run("ip", "link", "show", "tap270i0").stdout)

    def test_a_device_stays_until_the_guest_releases_it(self) -> None:
        """This guest has no operating system. A reset releases the devices."""
        disk = self.create(280, virtio0=SMALL, net1="virtio,bridge=vmbr0", freeze=1, start=1)
        self.addCleanup(self.power, 280, "stop")
        error = self.refused(400, "hotplug problem - error on hot-unplugging", self.rest.put, self.url(280),
                             delete="net1,virtio0", force=1)
        self.assertEqual(set(error.errors), {"net1", "virtio0"})
        self.assertEqual(self.pending(280), {"net1": 1, "virtio0": 1})
        self.assertIn(disk, self.volumes())
        self.assertIn("may still release", self.answer("PUT", self.url(280), revert="net1")["warnings"][0])
        self.power(280, "reset")
        wait_for_api("the late release", 30, lambda: self.rest.get(self.url(280), current=1)["unused0"] == disk, 0.2)
        self.rest.put(self.url(280), net1=self.rest.get(self.url(280))["net1"])
        self.assertEqual(self.pending(280), {})
        self.env.run("ip", "link", "show", "tap280i1")

    def test_a_change_waits_for_the_conversion_to_a_template(self) -> None:
        for vmid in range(291, 297):
            self.create(vmid, scsi0="local:0.01,format=qcow2")
            conversion = self.rest.post(self.url(vmid, "template"))
            time.sleep((vmid - 291) * 0.015)  # each change meets another step of it
            self.rest.wait(self.rest.post(self.url(vmid), name="golden"))
            self.rest.wait(conversion)
            self.assertLessEqual({"name": "golden", "template": 1}.items(), self.rest.get(self.url(vmid)).items())

    def test_a_change_waits_for_a_conversion_that_has_not_locked_the_vm_yet(self) -> None:
        self.create(297, scsi0="local:0.01,format=qcow2")
        self.env.atoll("store", "lock", "--name", "guest-297", "--owner", "test", "--ttl_ms", "3000")
        self.rest.post(self.url(297, "template"))
        change = self.rest.post(self.url(297), name="golden")
        self.assertEqual(self.rest.get(self.url(297)).get("template"), 1)
        self.rest.wait(change)

    def test_background_delay_answers_the_task_if_it_takes_longer(self) -> None:
        self.create(290)
        lock = ("--name", "guest-290", "--owner", "test")
        self.env.atoll("store", "lock", *lock, "--ttl_ms", "60000")
        upid = self.rest.post(self.url(290), cores=2, background_delay=1)
        self.env.atoll("store", "unlock", *lock)
        self.rest.wait(upid)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
