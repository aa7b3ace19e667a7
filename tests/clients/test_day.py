#!/usr/bin/python3
"""A day of work with guests, by Ansible's modules, by proxmoxer, and with the calls of Terraform and Packer."""
import json
import os
import shutil
import subprocess
import unittest
from collections.abc import Iterable
from typing import Any

import support_path  # noqa: F401
from provider_client import ProviderClient
from support.deploy import guests
from support.node import NodeEnv
from support.rest import ADMIN, ApiError
from support.skips import require_programs, skip
from support.testbed import Testbed
from support.wait import wait_for, wait_for_api

try:
    from proxmoxer import ProxmoxAPI, ResourceException
except ImportError:
    skip("needs Debian's package python3-proxmoxer")

HERE = os.path.dirname(os.path.abspath(__file__))
IMPORT = "local:0,import-from=local:import/atoll-guest.qcow2,format=qcow2"
TEMPLATE = "local:vztmpl/atoll-busybox_1_amd64.tar.gz"
NODE, VM, CT = "/nodes/{node}", "/nodes/{node}/qemu/{vmid}", "/nodes/{node}/lxc/{vmid}"
STORAGE = NODE + "/storage/{storage}"
MIGRATIONS = {("POST", VM + "/migrate"), ("POST", CT + "/migrate")}  # these need a second node


class Day(unittest.TestCase):
    env: NodeEnv
    api: ProxmoxAPI

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.env.set_up_storage()
        other = os.path.join(cls.env.node.state_dir, "other")
        os.mkdir(other)
        cls.env.rest.post("/storage", storage="other", type="dir", path=other, content="images,rootdir,vztmpl")
        cls.api = ProxmoxAPI(cls.env.node.address, port=cls.env.node.port, verify_ssl=cls.env.ca, timeout=60, user=ADMIN,
                             password=cls.env.password)

    @classmethod
    def tearDownClass(cls) -> None:
        cls.env.stop()

    def assert_gone(self, ids: Iterable[int]) -> None:
        rows = self.env.rest.get("/cluster/resources", type="vm")
        for storage in ("local", "other"):
            rows += self.env.rest.get(self.env.path("storage", storage, "content"))
        self.assertEqual([row for row in rows if row.get("vmid") in ids], [])

    # --- Ansible ---

    def play(self, name: str, **more: str) -> None:
        env = self.env
        token_id, secret = env.token.split("!")[1].split("=")
        variables = {"api": {"host": f"{env.node.address}:{env.node.port}", "user": ADMIN, "password": env.password,
                             "token_id": token_id, "token_secret": secret, "ca": env.ca},
                     "node": env.name, "url": f"{env.node.url}/api2/json{env.path()}", "token": env.token,
                     "ansible_python_interpreter": "/usr/bin/python3", **more}
        environment = {"PATH": os.environ["PATH"], "HOME": env.folder, "LC_ALL": "C.UTF-8", "REQUESTS_CA_BUNDLE": env.ca,
                       "ANSIBLE_PIPELINING": "1", "ANSIBLE_REMOTE_TMP": env.folder}
        done = subprocess.run(["ansible-playbook", "-i", "localhost,", "-c", "local", "-e", json.dumps(variables),
                               os.path.join(HERE, name)], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              env=environment, timeout=900, check=False)
        tasks = [(row["type"], row.get("status")) for row in env.rest.get(env.path("tasks")) if row.get("status") != "OK"]
        self.assertEqual(done.returncode, 0, f"{done.stdout[-3000:]}{done.stderr[-1000:]}\ntasks that are not OK: {tasks}")

    def test_ansible_with_vms(self) -> None:
        self.play("day_vms.yml")
        self.assert_gone(range(500, 504))

    def test_ansible_with_containers(self) -> None:
        self.play("day_containers.yml", archive=guests.TEMPLATE)
        self.assert_gone(range(510, 514))

    # --- proxmoxer ---

    def wait(self, *upids: str) -> None:
        for upid in upids:
            self.assertEqual(self.env.rest.wait(upid), "OK", upid)

    def assert_listed(self, vmid: int, **fields: Any) -> None:
        """Clients decide by this list. It follows a task after a moment."""
        wanted = {"vmid": vmid, **fields}.items()
        wait_for(f"{wanted} in the list", 60,
                 lambda: any(wanted <= row.items() for row in self.api.cluster.resources.get(type="vm")), 0.1)

    def test_proxmoxer_with_vms(self) -> None:
        qemu = self.api.nodes(self.env.name).qemu
        clones = (521, 522, 523)
        self.wait(qemu.post(vmid=520, memory=128, agent=1, virtio0=IMPORT, boot="order=virtio0", ide2="local:cloudinit",
                            net0="virtio,bridge=vmbr0", serial0="socket"))
        with self.assertRaisesRegex(ApiError, "device 'scsi5' does not exist"):  # only a creation may name a missing disk
            self.env.rest.put(self.env.path("qemu", 520, "config"), boot="order=scsi5")
        self.wait(qemu(520).template.post())
        self.assert_listed(520, template=1)
        self.wait(*[qemu(520).clone.post(newid=vmid, name=f"db{vmid}") for vmid in clones])
        for vmid in clones:
            self.assert_listed(vmid, name=f"db{vmid}", template=0, status="stopped")
            qemu(vmid).config.put(ciuser="deploy", ipconfig0=f"ip=192.0.2.{vmid - 500}/24")
            self.wait(qemu(vmid).status.start.post())
            self.assert_listed(vmid, status="running")
        for vmid in clones:
            def has_address(vmid: int = vmid) -> bool:
                return f"192.0.2.{vmid - 500}" in str(qemu(vmid).agent("network-get-interfaces").get())
            wait_for(f"the address of {vmid}", 300, has_address, 0.5, ignore=(ResourceException,))
        first = qemu(521)
        disk = first.config.get()["virtio0"]
        self.wait(first.snapshot.post(snapname="before"))
        self.wait(first.resize.put(disk="virtio0", size="1G"))
        self.assertIn("size=1G", first.config.get()["virtio0"])
        self.wait(first.snapshot("before").rollback.post())
        self.assertEqual(first.config.get()["virtio0"], disk)
        self.assert_listed(521, status="stopped")
        self.wait(qemu(522).move_disk.post(disk="virtio0", storage="other", delete=1))
        self.assertRegex(qemu(522).config.get()["virtio0"], "^other:522/")
        for vmid in (*clones, 520):
            self.wait(qemu(vmid).status.stop.post())
            self.assert_listed(vmid, status="stopped")
            self.wait(qemu(vmid).delete(purge=1))
        self.assert_gone(range(520, 524))

    def test_proxmoxer_with_containers(self) -> None:
        lxc = self.api.nodes(self.env.name).lxc
        clones = (531, 532, 533)
        self.wait(lxc.post(vmid=530, ostemplate=TEMPLATE, rootfs="local:0.0625", memory=64, unprivileged=1,
                           net0="name=eth0,bridge=vmbr0,ip=dhcp"))
        lxc(530).template.post()
        self.assert_listed(530, template=1)
        self.wait(*[lxc(530).clone.post(newid=vmid, hostname=f"db{vmid}") for vmid in clones])
        for vmid in clones:
            self.wait(lxc(vmid).status.start.post())
            self.assert_listed(vmid, name=f"db{vmid}", status="running")
        for vmid in clones:
            def address(vmid: int = vmid) -> str | None:
                return self.env.ct_address(vmid)
            wait_for_api(f"the address of {vmid}", 60, address)
        first = lxc(531)
        self.wait(first.snapshot.post(snapname="before"))
        for vmid in clones:
            self.wait(lxc(vmid).status.stop.post())
            self.assert_listed(vmid, status="stopped")
        self.wait(first.resize.put(disk="rootfs", size="+64M"))
        self.assertIn("size=128M", first.config.get()["rootfs"])
        self.wait(first.snapshot("before").rollback.post())
        self.assertIn("size=64M", first.config.get()["rootfs"])
        self.wait(lxc(532).move_volume.post(volume="rootfs", storage="other", delete=1))
        self.assertRegex(lxc(532).config.get()["rootfs"], "^other:532/")
        for vmid in (*clones, 530):
            self.wait(lxc(vmid).delete(purge=1))
        self.assert_gone(range(530, 534))

    # --- Terraform and Packer ---

    def read_guest(self, client: ProviderClient, guest: str) -> None:
        for path in ("/config", "/status/current", "/pending", "/snapshot", "/migrate"):
            client.call("GET", guest + path)
        client.call("GET", guest + "/feature", feature="clone")
        for path in (guest.removesuffix("/{vmid}"), "/cluster/resources", "/pools/{poolid}", STORAGE + "/content"):
            self.assertTrue(client.call("GET", path), path)

    def use_snapshot(self, client: ProviderClient, guest: str) -> None:
        snapshot = guest + "/snapshot/{snapname}"
        client.call("POST", guest + "/snapshot", snapname="first")
        client.call("PUT", snapshot + "/config", description="kept")
        self.assertEqual(client.call("GET", snapshot + "/config")["description"].strip(), "kept")
        self.read_guest(client, guest)
        client.call("POST", snapshot + "/rollback")
        client.call("DELETE", snapshot)

    def build_vm_template(self, client: ProviderClient) -> None:
        """As Packer does: boot from an image, type, wait for the address, shut down, add a cloud-init drive."""
        client.call("POST", NODE + "/qemu", vmid=540, name="packer", pool="day", memory=128, cores=1, sockets=1, cpu="kvm64",
                    agent=1, ostype="l26", onboot=0, numa=0, scsihw="virtio-scsi-single", boot="order=virtio0;ide2",
                    virtio0=IMPORT + ",cache=none,discard=ignore", ide2="local:iso/packer.iso,media=cdrom",
                    net0="virtio,bridge=vmbr0,firewall=0", serial0="socket", description="Packer ephemeral build VM")
        client.call("POST", VM + "/status/start")
        wait_for_api("the agent", 300, lambda: client.call("POST", VM + "/agent/ping") is not None, 0.5)
        client.call("PUT", VM + "/sendkey", key="shift-a")
        client.call("GET", VM + "/agent/network-get-interfaces")
        pid = self.env.rest.post(self.env.path("qemu", 540, "agent", "exec"), command=["/bin/sh", "-c", "echo a"])["pid"]
        wait_for("the command", 60, lambda: client.call("GET", VM + "/agent/exec-status", pid=pid)["exited"])
        self.read_guest(client, VM)
        client.call("POST", VM + "/status/reboot", timeout=100)
        self.env.wait_for_agent(540, 300)
        client.call("POST", VM + "/status/shutdown", forceStop=1, timeout=100)
        client.call("POST", VM + "/template")
        client.call("POST", VM + "/config", name="image", delete="ide2", ide0="local:cloudinit")

    def apply_vm(self, client: ProviderClient) -> None:
        client.call("POST", VM + "/clone", newid=541, name="tf", full=1, pool="day", target=self.env.name)
        client.names["vmid"] = 541
        client.call("PUT", VM + "/config", acpi=1, agent="enabled=1,fstrim_cloned_disks=0,type=virtio", balloon=0,
                    bios="seabios", cpu="cputype=qemu64", cpuunits=1024, cpulimit=0, keyboard="en-us", tablet=1, protection=0,
                    template=0, onboot=1, tags="a;b", ciuser="tf", ciupgrade=1, ipconfig0="ip=dhcp", vga="memory=16,type=std",
                    scsi1="file=local:1,aio=io_uring,backup=1,cache=none,discard=ignore,iothread=0,replicate=1,ssd=0",
                    net0="model=virtio,bridge=vmbr0,firewall=0", delete="hookscript,args")
        client.call("PUT", VM + "/cloudinit")
        client.call("PUT", VM + "/resize", disk="virtio0", size="1G")
        client.call("POST", VM + "/move_disk", disk="scsi1", storage="other", format="qcow2", delete=1)
        self.use_snapshot(client, VM)
        for command in ("start", "suspend", "resume", "reset"):
            client.call("POST", f"{VM}/status/{command}")
        client.call("PUT", VM + "/config", cores=2, delete="tablet")
        self.read_guest(client, VM)
        client.call("POST", VM + "/status/stop")
        for client.names["vmid"] in (541, 540):
            client.call("DELETE", VM, purge=1, **{"destroy-unreferenced-disks": 1})

    def apply_container(self, client: ProviderClient) -> None:
        client.call("POST", NODE + "/lxc", vmid=542, ostemplate=TEMPLATE, rootfs="volume=local:0.0625", arch="amd64",
                    cmode="tty", console=1, tty=2, cores=1, cpuunits=1024, memory=64, swap=0, onboot=0, protection=0, start=0,
                    template=0, unprivileged=1, ostype="unmanaged", pool="day", features="nesting=1", hostname="tf",
                    net0="name=eth0,bridge=vmbr0,firewall=0,ip=dhcp")
        client.names["vmid"] = 542
        client.call("POST", CT + "/clone", newid=543, full=1, hostname="tf2", storage="other")
        client.call("PUT", CT + "/resize", disk="rootfs", size="128M")
        self.use_snapshot(client, CT)
        for command in ("start", "suspend", "resume", "reboot"):
            client.call("POST", f"{CT}/status/{command}")
        client.call("PUT", CT + "/config", memory=96, tty=1)
        wait_for_api("the address", 60, lambda: self.env.ct_address(542))
        client.call("GET", CT + "/interfaces")
        self.read_guest(client, CT)
        client.call("POST", CT + "/status/shutdown", forceStop=1, timeout=60)
        for command in ("start", "stop"):
            client.call("POST", f"{CT}/status/{command}")
        for client.names["vmid"] in (543, 542):
            client.call("DELETE", CT, purge=1, force=1)

    def manage_host_resources(self, client: ProviderClient) -> None:
        node = self.env.name
        folder = os.path.join(self.env.node.state_dir, "spare")
        os.mkdir(folder)
        client.names["id"] = "tf"
        for kind, entry in (("dir", f"path={folder}"), ("pci", "path=0000:01:00.0,id=10de:2204"), ("usb", "id=046d:c52b")):
            path = f"/cluster/mapping/{kind}"
            client.call("POST", path, id="tf", map=f"node={node},{entry}", description="one")
            client.call("PUT", path + "/{id}", map=f"node={node},{entry}", description="two")
            self.assertEqual(client.call("GET", path + "/{id}")["description"], "two")
            self.assertTrue(client.call("GET", path, **{"check-node": node}))
            client.call("DELETE", path + "/{id}")
        client.names["storage"] = "spare"
        client.call("POST", "/storage", storage="spare", type="dir", path=folder, content="images", shared=0, disable=0)
        client.call("PUT", "/storage/{storage}", content="images,iso")
        client.call("GET", "/storage/{storage}")
        client.call("DELETE", "/storage/{storage}")
        client.names["storage"] = "local"
        client.call("PUT", "/cluster/options", max_workers=4)
        for path in ("/cluster/options", NODE + "/dns", NODE + "/time", NODE + "/network", NODE + "/hardware/pci"):
            client.call("GET", path)

    def test_the_calls_of_terraform_and_packer(self) -> None:
        client = ProviderClient(self.env.rest, self.env.name)
        client.names.update(vmid=540, storage="local", poolid="day", snapname="first", volume="local:iso/packer.iso")
        iso = shutil.copy(guests.TEMPLATE, os.path.join(self.env.folder, "packer.iso"))
        client.wait(client.check("POST", STORAGE + "/upload", self.env.rest.upload(self.env.name, "local", "iso", iso)))
        client.call("DELETE", NODE + "/tasks/{upid}")
        for pool in ("day", "spare"):
            client.call("POST", "/pools", poolid=pool)
        client.call("PUT", "/pools", poolid="day", comment="one")
        client.call("PUT", "/pools/{poolid}", comment="two")
        for path in ("/version", "/access/permissions", "/nodes", "/cluster/nextid", "/pools", "/storage", NODE + "/status",
                     NODE + "/storage", STORAGE + "/status", STORAGE + "/content/{volume}"):
            client.call("GET", path)
        self.manage_host_resources(client)
        self.build_vm_template(client)
        self.apply_vm(client)
        self.apply_container(client)
        client.call("DELETE", STORAGE + "/content/{volume}")
        client.call("DELETE", "/pools/{poolid}")
        client.call("DELETE", "/pools", poolid="spare")
        self.assertEqual(sorted(client.mismatches), [])
        self.assertEqual(client.unused, MIGRATIONS)
        self.assert_gone(range(540, 544))


class TwoNodes(unittest.TestCase):
    def test_terraform_moves_guests_to_another_node(self) -> None:
        testbed = Testbed(f"day{os.getpid()}")
        self.addCleanup(testbed.down)
        testbed.up(2)
        testbed.make_cluster()
        guests.make_images(None, None)
        rest = testbed.rest(1)
        rest.post("/storage", storage="local", type="dir", path="/srv/local", content="images,rootdir,vztmpl")
        rest.wait(rest.upload("n1", "local", "vztmpl", guests.TEMPLATE, lambda *_: None))
        client = ProviderClient(rest, "n1")
        client.call("POST", NODE + "/qemu", vmid=550, memory=32, scsi0="local:0.001")
        client.call("POST", NODE + "/lxc", vmid=551, ostemplate=TEMPLATE, rootfs="local:0", ostype="unmanaged")
        for client.names["vmid"], guest, options in ((550, VM, {"online": 1, "with-local-disks": 1, "targetstorage": "local"}),
                                                     (551, CT, {"restart": 1, "timeout": 60})):
            client.call("GET", guest + "/migrate", target="n2")
            client.call("POST", guest + "/migrate", target="n2", **options)
        wait_for("both guests on the second node", 60,
                 lambda: [row["node"] for row in client.call("GET", "/cluster/resources", type="vm")] == ["n2", "n2"])
        self.assertEqual((client.mismatches, client.unused & MIGRATIONS), (set(), set()))


if __name__ == "__main__":
    require_programs("ansible-playbook")
    unittest.main(verbosity=2, warnings="ignore")
