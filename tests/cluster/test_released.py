#!/usr/bin/python3
"""Nodes of the last stored format work beside nodes of this tree, and are upgraded under running guests.

The tests run in the order of their names. The first run builds that commit, so it needs the history of the repository.
"""
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.commands import run
from support.paths import BUILD, TOP
from support.rest import ApiError, TaskError
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, Vm
from support.wait import wait_for_api

COMMIT = "419dc8d2"
NEW, OLD = 1, 2
VM, CT = 100, 200
LIMIT_S = 300  # only ends a wait that would never end
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"


def build_released() -> str:
    source = os.path.join(TOP, "build", f"released-{COMMIT}")
    if not os.path.exists(os.path.join(source, "CMakeLists.txt")):
        os.makedirs(source, exist_ok=True)
        run("git", "-C", TOP, "archive", "--output", f"{source}.tar", COMMIT)
        run("tar", "-xf", f"{source}.tar", "-C", source)
    build = os.path.join(source, "build", "release")
    if not os.path.exists(os.path.join(build, "done")):
        run("cmake", "--preset", "release", "-S", source, timeout=600)
        run("ninja", "-C", build, "programs", timeout=3600)
        run("touch", os.path.join(build, "done"))
    return build


class Released(unittest.TestCase):
    testbed: Testbed
    vm: Vm
    boot: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"released{os.getpid()}", build_released())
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

    def test_4_a_lock_refuses_through_both_releases(self) -> None:
        for asked, node in ((NEW, OLD), (OLD, NEW)):
            rest, path = self.testbed.rest(asked), f"/nodes/n{node}/lxc/{200 + node}"
            rest.put(f"{path}/config", lock="backup")
            with self.assertRaisesRegex((ApiError, TaskError), r"locked \(backup\)"):
                rest.wait(rest.post(f"{path}/snapshot", snapname="refused"), LIMIT_S)
            self.testbed.atoll(node, "ct", "unlock", str(200 + node))

    def test_4_the_record_has_the_changes_of_both_releases(self) -> None:
        for node, has_user in ((OLD, False), (NEW, True)):
            self.testbed.rest(node).put(f"/nodes/n{node}/qemu/{100 + node}/config", description="recorded")
            entry = self.get(NEW, f"/cluster/changes?object=guest/{100 + node}")[0]
            self.assertEqual((entry["summary"], "user" in entry), ("+description: recorded", has_user))
        wait_for_api("no gap", 60, lambda: all(row["action"] != "gap" for row in self.get(NEW, "/cluster/changes?limit=5000")))

    def test_5_the_upgrade_of_the_others_disturbs_no_guest(self) -> None:
        for node in (2, 3):
            self.upgrade(node)
        self.assertEqual(self.vm.run(OLD, BOOT_ID), self.boot)
        wait_for_api("the same changes", 60, lambda: self.get(3, "/cluster/changes") == self.get(NEW, "/cluster/changes"))
        wait_for_api("all guests", 30, lambda: [row["status"] for row in self.get(3, "/cluster/resources?type=vm")]
                     == ["running"] * 8)
        self.vm.task(OLD, "migrate", target="n3", online=1, **{"with-local-disks": 1})
        self.assertEqual(self.vm.run(3, BOOT_ID), self.boot)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
