#!/usr/bin/python3
"""Nodes of the stored format 3 work beside nodes of this tree, and are upgraded under running guests.

The tests run in the order of their names. The first run builds that commit, so it needs the history of the repository.
"""
import os
import re
import subprocess
import tempfile
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cli import atoll_command
from support.deploy import guests
from support.guest_identity import identity_in, without_identity
from support.paths import BUILD
from support.released import build_released
from support.rest import ApiError, Rest, TaskError
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, Vm, run_task
from support.trial_disks import attach_trial_disk
from support.wait import wait_for_api

COMMIT = "419dc8d2"
NEW, OLD = 1, 2
VM, CT = 100, 200
LIMIT_S = 300  # only ends a wait that would never end
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"
PASSWORD = "a password of tests"
COUNT = "echo $n | dd of=/dev/vdb bs=512 seek=$n conv=sync,fsync && echo $n >>/dev/count; sleep 0.5"  # numbers the blocks
FILES = "cd /dev/shm/pve; tail -n +1 *.cfg ceph.conf ha/*.cfg sdn/*.cfg firewall/* nodes/*/lxc/* nodes/*/qemu-server/*"


class Released(unittest.TestCase):
    testbed: Testbed
    vm: Vm
    boot: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"released{os.getpid()}", build_released(COMMIT))
        cls.addClassCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        testbed.make_guests()
        testbed.make_vm(OLD, VM)
        testbed.make_ct(OLD, CT)
        cls.vm = Vm(testbed, VM, "")
        cls.boot = cls.vm.run(OLD, f"echo kept > /dev/mark; {BOOT_ID}")
        cls.upgrade(NEW)

    @classmethod
    def upgrade(cls, node: int) -> None:
        cls.testbed.change_build(node, BUILD)
        wait_for_api("all nodes", LIMIT_S, lambda: all(cls.testbed.sees_all(i) for i in cls.testbed.numbers()))

    def get(self, node: int, path: str) -> Any:
        return self.testbed.rest(node).get(path)

    def test_1_each_gateway_reaches_the_services_of_the_other_release(self) -> None:
        for node in (NEW, OLD):
            for path in ("", "/hosts", "/config", "/certificates", "/certificates/info", "/dns", "/ceph", "/firewall/options",
                         f"/qemu/{100 + node}/config", f"/lxc/{200 + node}/config", "/storage/local/content"):
                with self.subTest(node=node, path=path):
                    self.assertEqual(self.get(NEW, f"/nodes/n{node}{path}"), self.get(OLD, f"/nodes/n{node}{path}"))
            with self.assertRaisesRegex(ApiError, "pveceph configuration not initialized"):
                self.get(NEW + OLD - node, f"/nodes/n{node}/ceph/pool")
        self.assertEqual(self.get(NEW, "/cluster/ceph/setup"), self.get(OLD, "/cluster/ceph/setup"))

    def test_2_each_release_reads_what_the_other_has_written(self) -> None:
        objects = {"/storage": {"storage": "more", "type": "dir", "path": "/srv/more", "prune-backups": "keep-last=2"},
                   "/cluster/backup": {"id": "more", "schedule": "2200-01-01", "all": 1, "storage": "local"},
                   "/cluster/sdn/zones": {"zone": "more", "type": "simple"},
                   "/cluster/firewall/aliases": {"name": "more", "cidr": "192.0.2.0/24"},
                   "/cluster/notifications/matchers": {"name": "more", "match-severity": "error"}}
        for writer, reader in ((NEW, OLD), (OLD, NEW)):
            for path, params in objects.items():
                with self.subTest(writer=writer, path=path):
                    self.testbed.rest(writer).post(path, **params)
                    written = self.get(writer, f"{path}/more")
                    wait_for_api(f"{written} on the other node", 30, lambda: self.get(reader, f"{path}/more") == written)
                    self.testbed.rest(reader).delete(f"{path}/more")
                    wait_for_api("the removal", 30, lambda: "'more'" not in str(self.get(writer, path)))

    def test_3_guests_migrate_in_both_directions(self) -> None:
        container = Container(self.testbed, CT, "")
        container.run(OLD, "echo kept > /mark")
        for source, target in ((OLD, NEW), (NEW, OLD)):
            self.vm.task(source, "migrate", target=f"n{target}", online=1, **{"with-local-disks": 1})
            self.assertEqual(self.vm.run(target, f"cat /dev/mark; {BOOT_ID}"), f"kept\n{self.boot}")
            container.task(source, "migrate", target=f"n{target}", restart=1)
            self.assertEqual(container.run(target, "cat /mark"), "kept\n")

    def test_3_no_vm_with_newer_hardware_reaches_the_old_release(self) -> None:
        rest = self.testbed.rest(NEW)
        run_task(rest, NEW, "qemu", vmid=150, memory=64)
        self.addCleanup(lambda: rest.wait(rest.delete(f"/nodes/n{NEW}/qemu/150")))
        self.assertEqual(self.get(NEW, f"/nodes/n{NEW}/qemu/150/config")["hardware-version"], 2)
        rest.put(f"/nodes/n{NEW}/qemu/150/config", **{"hardware-version": 3})
        with self.assertRaisesRegex(TaskError, "the target does not know hardware-version 3"):
            rest.wait(rest.post(f"/nodes/n{NEW}/qemu/150/migrate", target=f"n{OLD}"), LIMIT_S)

    def test_4_a_lock_refuses_through_both_releases(self) -> None:
        for asked, node in ((NEW, OLD), (OLD, NEW)):
            rest, path = self.testbed.rest(asked), f"/nodes/n{node}/lxc/{200 + node}"
            rest.put(f"{path}/config", lock="backup")
            with self.assertRaisesRegex((ApiError, TaskError), r"locked \(backup\)"):
                rest.wait(rest.post(f"{path}/snapshot", snapname="refused"), LIMIT_S)
            self.testbed.atoll(node, "ct", "unlock", str(200 + node))

    def test_4_the_old_release_refuses_a_preview_and_deletes_nothing(self) -> None:
        paths = {node: f"/nodes/n{node}/qemu/{160 + node}" for node in (NEW, OLD)}
        for node in paths:
            run_task(self.testbed.rest(node), node, "qemu", vmid=160 + node, memory=64)
        for asked, node, status in ((NEW, OLD, 501), (OLD, OLD, 400), (OLD, NEW, 400)):
            with self.assertRaisesRegex(ApiError, "preview") as caught:
                self.testbed.rest(asked).delete(paths[node], preview=1)
            self.assertEqual(caught.exception.status, status)
        command = atoll_command(self.testbed.node(NEW).run_dir, "vm", "delete", str(160 + OLD), "--node", f"n{OLD}",
                                "--preview", build_dir=BUILD)
        self.assertIn("older version", self.testbed.exec(NEW, *command, check=False).stderr)
        self.assertEqual(self.testbed.rest(NEW).delete(paths[NEW], preview=1)["lost"][0]["code"], "guest")
        for node, path in paths.items():
            tasks = self.get(node, f"/nodes/n{node}/tasks?source=all&vmid={160 + node}")
            self.assertEqual([task["type"] for task in tasks], ["qmcreate"])
            self.testbed.rest(node).wait(self.testbed.rest(node).delete(path), LIMIT_S)

    def test_4_new_clients_follow_a_task_of_the_old_release(self) -> None:
        self.testbed.exec(NEW, *atoll_command(self.testbed.node(NEW).run_dir, "ct", "stop", str(200 + OLD), build_dir=BUILD))
        run_task(self.testbed.rest(NEW), OLD, f"lxc/{200 + OLD}/status/start")
        self.assertEqual(self.get(NEW, f"/nodes/n{OLD}/lxc/{200 + OLD}/status/current")["status"], "running")

    def test_4_the_record_has_the_changes_of_both_releases(self) -> None:
        for node, has_user in ((OLD, False), (NEW, True)):
            self.testbed.rest(node).put(f"/nodes/n{node}/qemu/{100 + node}/config", description="recorded")
            entry = self.get(NEW, f"/cluster/changes?object=guest/{100 + node}")[0]
            self.assertEqual((entry["summary"], "user" in entry), ("+description: recorded", has_user))
        wait_for_api("no gap", 60, lambda: all(row["action"] != "gap" for row in self.get(NEW, "/cluster/changes?limit=5000")))

    def identities(self) -> dict[int, str | None]:
        folders = {"qemu": "qemu-server", "lxc": "lxc"}
        return {row["vmid"]: identity_in(self.testbed.atoll(
            NEW, "store", "show", f"nodes/{row['node']}/{folders[row['type']]}/{row['vmid']}.conf").stdout, row["vmid"])
            for row in self.get(NEW, "/cluster/resources?type=vm")}

    def test_5_the_upgrade_of_the_others_disturbs_no_guest(self) -> None:
        rest, locked, changed = self.testbed.rest(NEW), f"/nodes/n{NEW}/lxc/201", f"/nodes/n{NEW}/qemu/101"
        run_task(rest, NEW, "qemu", vmid=151, memory=64)
        run_task(rest, NEW, "qemu/151/snapshot", snapname="one")
        rest.put(f"{changed}/config", cores=2)
        rest.put(f"{locked}/config", lock="backup")

        def observe() -> list[Any]:
            answers = [rest.get(f"{changed}/pending"), rest.get(f"/nodes/n{NEW}/qemu/151/snapshot")]
            return [re.sub("[0-9a-f]{40}", "DIGEST", str(answers)), rest.get(f"{locked}/config"),
                    [row["id"] for row in rest.get("/cluster/changes", limit=5000) if row["object"].startswith("guest/")]]

        self.upgrade(2)
        before = observe()
        self.assertEqual(set(self.identities().values()), {None})
        self.upgrade(3)
        wait_for_api("identities", 60, lambda: [vmid for vmid, found in self.identities().items() if not found] == [201])
        self.assertEqual(observe(), before)
        self.testbed.atoll(NEW, "ct", "unlock", "201")
        rest.wait(rest.delete(f"/nodes/n{NEW}/qemu/151"))
        identities = self.identities()
        self.assertEqual(len(set(identities.values()) - {None}), 8)
        self.assertEqual(self.vm.run(OLD, BOOT_ID), self.boot)
        wait_for_api("the same changes", 60, lambda: self.get(3, "/cluster/changes") == self.get(NEW, "/cluster/changes"))
        wait_for_api("all guests", 30, lambda: [row["status"] for row in self.get(3, "/cluster/resources?type=vm")]
                     == ["running"] * 8)
        self.vm.task(OLD, "migrate", target="n3", online=1, **{"with-local-disks": 1})
        self.assertEqual(self.identities(), identities)
        self.assertEqual(self.vm.run(3, BOOT_ID), self.boot)


class Bin(unittest.TestCase):
    def test_an_older_node_leaves_kept_volumes_alone(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp"))
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=256m,mode=755", "none", folder], check=True)  # it has room
        self.addCleanup(subprocess.run, ["umount", "--lazy", folder], check=True)
        testbed = Testbed(f"bin{os.getpid()}", build_released(COMMIT))
        self.addCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()

        def upgrade(node: int) -> None:
            testbed.change_build(node, BUILD)
            wait_for_api("all nodes", LIMIT_S, lambda: all(map(testbed.sees_all, testbed.numbers())))
        upgrade(NEW)
        new, old = testbed.rest(NEW), testbed.rest(OLD)
        new.post("/storage", storage="all", type="dir", path=folder, shared=1, content="images")
        run_task(new, NEW, "qemu", vmid=VM, memory=64, scsi0="all:0.004,format=qcow2")
        run_task(new, NEW, f"qemu/{VM}/snapshot", snapname="old")
        new.wait(new.delete(f"/nodes/n{NEW}/qemu/{VM}"))

        self.assertEqual(old.get(f"/nodes/n{OLD}/storage/all/content"), [])
        run_task(old, OLD, "qemu", vmid=VM, memory=64, scsi0="all:0.004,format=qcow2")
        testbed.atoll(OLD, "vm", "rescan")
        self.assertNotIn("unused0", old.get(f"/nodes/n{OLD}/qemu/{VM}/config"))
        new.wait(new.delete(f"/nodes/n{OLD}/qemu/{VM}", **{"for-good": 1, "destroy-unreferenced-disks": 1}))

        upgrade(OLD)
        upgrade(3)
        new.put("/cluster/options", bin=2)
        new.wait(testbed.rest(3).post(f"/cluster/bin/{VM}/restore", target=f"n{OLD}"))
        run_task(new, OLD, f"qemu/{VM}/snapshot/old/rollback", start=1)


class Production(unittest.TestCase):
    """The old release sets everything up. Container 202 is a web server on a private network, and 203 is its client."""

    def setUp(self) -> None:
        self.testbed = testbed = Testbed(f"prod{os.getpid()}", build_released(COMMIT))
        self.addCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        self.rest, self.vm = testbed.rest(1), Vm(testbed, VM, COUNT)
        self.server, self.client = (Container(testbed, vmid, "") for vmid in (202, 203))
        self.rest.put("/cluster/options", ha="tick=3000")  # so that no watchdog resets a slow node
        testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        self.set_up_vm_on_ceph()
        self.set_up_filtered_network()
        self.rest.post("/access/users", userid="ann@pve", password=PASSWORD)
        self.rest.put("/access/acl", path="/vms/202", users="ann@pve", roles="PVEVMUser")
        testbed.atoll(1, "datastore", "create", "vault", "/srv/vault", "--storage", "vault")
        self.rest.put("/storage/vault", **{"encryption-key": "autogen"})
        for node, vmid, storage in ((1, VM, "vault"), (2, 202, "vault"), (2, 202, "local")):
            run_task(self.rest, node, "vzdump", vmid=vmid, storage=storage)

    def set_up_vm_on_ceph(self) -> None:
        for node in self.testbed.numbers():
            attach_trial_disk(self.testbed.node(node), "first", "6G", self.addCleanup)
        self.rest.wait(self.rest.post("/cluster/ceph/setup"), 3 * LIMIT_S)
        run_task(self.rest, 1, "qemu", vmid=VM, memory=128, agent="1", machine="q35", ostype="l26", serial0="socket", start=1,
                 boot="order=virtio0", virtio0=f"ceph:0,import-from=local:import/{os.path.basename(guests.DISK)}",
                 virtio1="ceph:0.004")
        self.vm.run(1, "echo saved | dd of=/dev/vdb conv=fsync")
        self.rest.post("/cluster/ha/resources", sid=f"vm:{VM}")

    def set_up_filtered_network(self) -> None:
        self.testbed.atoll(1, "network", "create", "lab", "10.20.0.0/24")
        for node in (2, 3):
            run_task(self.rest, node, "lxc", vmid=200 + node, memory=64, rootfs="local:0", ostype="unmanaged", start=1,
                     ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}",
                     net0="name=eth0,bridge=lab,ip=dhcp,firewall=1")
        self.server.run(2, "mkdir /www; echo saved >/www/page; for port in 80 81; do httpd -h /www -p $port; done")
        self.server.task(2, "snapshot", snapname="old")
        wait_for_api("both ports", LIMIT_S, lambda: self.open_ports() == ["80", "81"], 1)
        self.rest.put("/cluster/firewall/options", enable=1, policy_in="ACCEPT")
        self.rest.put("/nodes/n2/lxc/202/firewall/options", enable=1, dhcp=1)
        self.rest.post("/nodes/n2/lxc/202/firewall/rules", type="in", action="ACCEPT", proto="tcp", dport=80, enable=1)
        wait_for_api("the rules", LIMIT_S, lambda: self.open_ports() == ["80"], 1)

    def open_ports(self) -> list[str]:
        address = self.server.run(2, "ip -4 -o address show eth0 | awk -F '[ /]+' '{print $4}'").strip()
        return self.client.run(3, f"for port in 80 81; do timeout 3 wget -qO /dev/null http://{address}:$port/page && "
                                  "echo $port; done; true").split() if address else []

    def state(self, node: int) -> list[Any]:
        ann = Rest(self.testbed.node(node).url, self.testbed.state["cacert"][str(node)])
        ann.login("ann@pve", PASSWORD)
        return [without_identity(self.testbed.exec(node, "sh", "-ec", FILES).stdout), self.open_ports(),
                self.vm.run(1, BOOT_ID), [row["vmid"] for row in ann.get("/cluster/resources", type="vm")]]

    def backup(self, node: int, storage: str, vmid: int) -> str:
        found, = self.rest.get(f"/nodes/n{node}/storage/{storage}/content", content="backup", vmid=vmid)
        return str(found["volid"])

    def test_an_upgrade_node_by_node_loses_nothing(self) -> None:
        self.vm.start_load(1)
        before = self.state(1)
        for node in self.testbed.numbers():
            self.testbed.change_build(node, BUILD)
            wait_for_api("all nodes", LIMIT_S, lambda: all(map(self.testbed.sees_all, self.testbed.numbers())))
            self.assertEqual(self.state(node), before)
        self.vm.stop_load(1)
        counted = self.vm.run(1, "cat /dev/count").split()
        self.assertEqual(counted, [str(number + 1) for number in range(len(counted))])
        self.assertEqual(self.vm.run(1, "echo 3 >/proc/sys/vm/drop_caches; tr -d '\\0' </dev/vdb").split(), ["saved", *counted])
        self.assertEqual([self.rest.get("/cluster/ceph/overview")[key] for key in ("quorum", "osds_up")], [3, 3])
        wait_for_api("HA", LIMIT_S, lambda: [
            row["state"] for row in self.rest.get("/cluster/ha/status/current") if "sid" in row] == ["started"])

        self.server.run(2, "echo changed >/www/page")
        self.server.task(2, "snapshot/old/rollback", start=1)
        for vmid, storage in ((302, "vault"), (303, "local")):
            run_task(self.rest, 2, "lxc", vmid=vmid, ostemplate=self.backup(2, storage, 202), restore=1, unique=1, start=1)
        for vmid in (202, 302, 303):
            self.assertEqual(Container(self.testbed, vmid, "").run(2, "cat /www/page"), "saved\n")
        run_task(self.rest, 3, "qemu", vmid=300, archive=self.backup(3, "vault", VM), start=1)
        self.assertEqual(Vm(self.testbed, 300, "").run(3, "tr -d '\\0' </dev/vdb"), "saved\n")


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
