#!/usr/bin/python3
"""VM settings that users and clients bring along: hotplug with I/O threads, limits, machine types, models and devices."""
import re
import unittest
from typing import Any

import support_path  # noqa: F401
from support.node import NodeEnv
from support.rest import Rest, TaskError
from support.wait import wait_for_api


class Settings(unittest.TestCase):
    env: NodeEnv
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.env.set_up_storage()

    def task(self, *path: object, **params: Any) -> str:
        upid = self.rest.post(self.env.path(*path), **params)
        self.rest.wait(upid)
        return "\n".join(line["t"] for line in self.rest.get(self.env.path("tasks", upid, "log"), limit=200))

    def create(self, **settings: Any) -> tuple[int, str]:
        vmid = int(self.rest.get("/cluster/nextid"))
        log = self.task("qemu", vmid=vmid, memory=64, **settings)
        self.addCleanup(self.task, "qemu", vmid, "status/stop")
        return vmid, log

    def config(self, vmid: int) -> dict[str, Any]:
        return self.rest.get(self.env.path("qemu", vmid, "config"), current=1)

    def monitor(self, vmid: int, command: str) -> str:
        return self.rest.post(self.env.path("qemu", vmid, "monitor"), command=command)

    def test_disks_with_threads_and_their_limits_apply_at_once(self) -> None:
        self.env.make_vm(900, scsihw="virtio-scsi-single")
        self.addCleanup(self.task, "qemu/900/status/stop")
        self.env.wait_for_agent(900)
        self.task("qemu/900/config", scsi1="local:0.01,iothread=1", virtio1="local:0.01,iothread=1")
        self.assertEqual(len(re.findall(r"iothread\d+:", self.monitor(900, "info iothreads"))), 2)
        disk = self.config(900)["scsi1"]
        self.task("qemu/900/config", scsi1=disk + ",mbps_wr=10,iops_rd=100")
        self.assertRegex(self.monitor(900, "info block ua-scsi1") + self.monitor(900, "info block"),
                         r"bps_wr=10485760 .*iops_rd=100 ")
        self.task("qemu/900/config", scsi1=disk, tablet=0)
        self.assertNotIn("I/O throttling", self.monitor(900, "info block"))
        self.assertNotIn("Tablet", self.monitor(900, "info usb"))
        self.task("qemu/900/config", delete="scsi1")
        self.assertNotIn('id "scsi1"', self.monitor(900, "info pci"))
        self.task("qemu/900/config", scsi2="local:0.01")
        self.task("qemu/900/config", scsi1="local:0.01,iothread=1")  # its controller has only filled the gap so far
        self.assertRegex(self.monitor(900, "qom-get /machine/peripheral/scsi1 iothread"), r"iothread\d")
        rows = self.rest.get(self.env.path("qemu/900/pending"))
        self.assertEqual([row for row in rows if "pending" in row or "delete" in row], [])

    def address(self, vmid: int, device: str) -> tuple[int, ...]:
        """Returns the bus and the slot, which the firmware has numbered."""
        def found() -> re.Match[str] | None:
            return re.search(rf'Bus +(\d+), device +(\d+)(?:(?!Bus).)*id "ua-{device}"', self.monitor(vmid, "info pci"), re.S)
        return tuple(map(int, wait_for_api(device, 60, found).groups()))

    def test_devices_keep_their_addresses(self) -> None:
        for machine, bus in (("pc", 0), ("q35", 6)):
            vmid, _ = self.create(machine=machine, net0="virtio", virtio0="local:0.01", start=1)
            self.task("qemu", vmid, "config", net1="virtio")
            self.assertEqual(self.address(vmid, "net1"), (bus, 0x13))
            self.task("qemu", vmid, "status/stop")
            self.task("qemu", vmid, "config", delete="net0")
            self.task("qemu", vmid, "status/start")
            self.assertEqual([self.address(vmid, name) for name in ("net1", "virtio0")], [(bus, 0x13), (bus, 0x0a)])

    def test_a_long_preallocation_can_be_stopped(self) -> None:
        self.rest.put("/storage/local", preallocation="full")
        self.addCleanup(self.rest.put, "/storage/local", delete="preallocation")
        vmid, _ = self.create(scsi0="local:0.3,format=qcow2", scsi1="local:0.3,format=raw")
        for row in self.rest.get(self.env.path("storage/local/content"), vmid=vmid):
            self.assertEqual(row["size"] >> 20, 307)
            self.assertGreaterEqual(row["used"], row["size"])
        upid = self.rest.post(self.env.path("qemu", vmid, "config"), scsi2="local:20")
        folder = f"{self.rest.get('/storage/local')['path']}/images/{vmid}"
        wait_for_api("the preallocation", 60, lambda: ".atoll-" in self.env.run("ls", "-A", folder).stdout)
        self.rest.delete(self.env.path("tasks", upid))
        self.assertRaisesRegex(TaskError, "stopped", self.rest.wait, upid)
        self.assertEqual(len(self.env.run("ls", "-A", folder).stdout.split()), 2)

    def test_what_this_qemu_lacks_is_named_with_its_remedy(self) -> None:
        for name, value in (("machine", "pc-q35-99.0+pve1"), ("cpu", "NextYear")):
            vmid, log = self.create(**{name: value})
            remedy = re.search(rf"atoll vm set {vmid} --{name} ([\w.-]+)'", log)
            self.assertIsNotNone(remedy, log)
            self.assertRaisesRegex(TaskError, remedy[0], self.task, "qemu", vmid, "status/start")
            self.task("qemu", vmid, "config", **{name: remedy[1]})
            self.task("qemu", vmid, "status/start")

    def test_a_change_without_a_task_id_checks_the_models_too(self) -> None:
        vmid, _ = self.create()
        path = self.env.path("qemu", vmid, "config")
        self.rest.put(path, ostype="win11")
        self.assertRegex(self.rest.get(path)["machine"], r"^pc-i440fx-\d")
        headers = {"Content-Type": "application/json", "Authorization": "PVEAPIToken=" + self.env.token}
        *_, body = self.rest.raw("PUT", path, '{"machine": "pc-q35-99.0"}', headers)
        self.assertIn(b"lacks pc-q35-99.0", body)

    def test_versioned_models_and_extra_devices_start(self) -> None:
        for machine in ("pc", "q35"):
            vmid, _ = self.create(cpu="Skylake-Server-v4,flags=+nested-virt", machine=machine, start=1,
                                  args="-device qemu-xhci,id=xhci -device usb-kbd")
            self.assertIn("Skylake-Server-v4", self.monitor(vmid, "info hotpluggable-cpus"))
            self.assertIn('"xhci"', self.monitor(vmid, "info pci"))
            rows = self.rest.get(self.env.path("qemu"))
            self.assertEqual([row["status"] for row in rows if row["vmid"] == vmid], ["running"])

    def test_windows_keeps_its_machine_version(self) -> None:
        vmid, _ = self.create(ostype="win11", machine="q35")
        self.assertRegex(self.config(vmid)["machine"], r"^pc-q35-\d+\.\d+$")
        self.task("qemu", vmid, "config", machine="pc-q35-6.2")
        self.task("qemu", vmid, "config", machine="q35", ostype="win11")
        self.assertEqual(self.config(vmid)["machine"], "pc-q35-6.2")

    def test_a_qcow2_efi_disk_is_converted(self) -> None:
        vmid, _ = self.create(bios="ovmf")
        volid = self.rest.post(self.env.path("storage/local/content"), vmid=vmid, filename=f"vm-{vmid}-disk-0.qcow2", size="4M")
        self.task("qemu", vmid, "config", efidisk0=f"{volid},efitype=4m")
        self.task("qemu", vmid, "status/start")
        self.assertIn(".raw", self.config(vmid)["efidisk0"])

    def test_clients_read_back_what_they_expect(self) -> None:
        vmid, _ = self.create(net0="virtio,bridge=vmbr0", cpulimit=1.5, description="notes\n", cipassword="secret-of-tests")
        digest = self.config(vmid)["digest"]
        self.task("qemu", vmid, "config", cipassword="secret-of-tests")
        self.assertEqual([self.config(vmid)[key] for key in ("cpulimit", "description", "digest")], ["1.5", "notes", digest])
        self.task("qemu", vmid, "config", ide2="none,media=cdrom")
        self.assertEqual(self.config(vmid)["boot"], "order=net0;ide2")
        upid = self.rest.delete(self.env.path("qemu", vmid, "snapshot/nope"))
        self.assertRaisesRegex(TaskError, "snapshot 'nope' does not exist", self.rest.wait, upid)
        vmid, _ = self.create()
        self.assertEqual(self.config(vmid)["boot"], " ")
        self.task("qemu", vmid, "config", boot=" ")

    def test_every_list_shows_the_result_of_a_power_task(self) -> None:
        vmid, _ = self.create()
        for command, status in (("start", "running"), ("stop", "stopped")) * 3:
            upid = self.rest.post(self.env.path("qemu", vmid, "status", command))
            wait_for_api(command, 60, lambda u=upid: self.rest.get(self.env.path("tasks", u, "status")).get("exitstatus"),
                         0.001)
            self.assertEqual([row["status"] for row in self.rest.get("/cluster/resources", type="vm") if row["vmid"] == vmid],
                             [status])

    def test_the_flag_template_makes_base_volumes(self) -> None:
        self.task("qemu", vmid=910, scsi0="local:0.01,format=qcow2", template=1)
        self.task("qemu/910/clone", newid=911, full=0)
        self.assertIn("910/base-910-disk-0.qcow2/911/", self.config(911)["scsi0"])

    def test_a_tagged_interface_never_starts_untagged(self) -> None:
        path = f"nodes/{self.env.name}/qemu-server/920.conf"
        self.env.atoll("store", "transact", "--operation",
                       f"kind=put,path={path},content=" + b"net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,trunks=10\n".hex())
        wait_for_api("the VM", 60, lambda: self.config(920))
        self.assertRaisesRegex(TaskError, "net0: trunks need a VLAN-aware bridge", self.task, "qemu/920/status/start")

    def test_snapshots_of_a_running_vm_do_not_hang(self) -> None:
        vmid, _ = self.create(scsihw="virtio-scsi-pci", start=1, **{f"scsi{i}": "local:0.05,format=qcow2" for i in range(3)})
        for _ in range(12):
            self.task("qemu", vmid, "snapshot", snapname="round", vmstate=1)
            self.task("qemu", vmid, "snapshot/round/rollback")
            self.rest.wait(self.rest.delete(self.env.path("qemu", vmid, "snapshot/round")))


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
