#!/usr/bin/python3
"""Container migration: offline and with a restart, with all data and a bandwidth limit. Invalid requests change nothing.

A migration is also stopped, disconnected, and killed at each crash point (services/compute-agent/guest/crash.h). Afterwards
the container is on exactly one node, runs if it ran before, and has no leftovers anywhere."""
import os
import random
import signal
import sys
import threading
import time
import unittest

import support_path  # noqa: F401
from support.crash_points import find_points
from support.deploy import NodeError, guests
from support.paths import TOP
from support.rest import ApiError, TaskError
from support.skips import FULL, require_root
from support.testbed import Testbed
from support.wait import wait_until

NAME = f"movect{os.getpid()}"
ROLLBACK_POINTS = ("ct-taken-back", "ct-up-again")


def crash_points():
    """Returns all points in a full run, otherwise two random ones. ATL_SEED repeats the choice."""
    points = find_points("services/compute-agent/migration", "ct-")
    assert len(points) > 7, points
    if FULL:
        return points
    seed = int(os.environ.get("ATL_SEED", time.time_ns() % 1000000))
    print(f"\nATL_SEED={seed}", file=sys.stderr)
    return random.Random(seed).sample(points, 2)


class MoveContainers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.testbed = Testbed(NAME)
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(3)
        cls.testbed.make_cluster()
        guests.make_images(None, None)
        cls.rest(1).post("/storage", storage="local", type="dir", path="/srv/local", content="images,rootdir,vztmpl")
        cls.rest(1).post("/storage", storage="other", type="dir", path="/srv/other", content="images,rootdir")
        cls.rest(1).post("/storage", storage="only1", type="dir", path="/srv/only1", content="rootdir", nodes="n1")
        for which in (1, 2):
            rest = cls.rest(which)
            rest.wait(rest.upload(f"n{which}", "local", "vztmpl", guests.TEMPLATE, lambda *_: None))

    @classmethod
    def rest(cls, which):
        return cls.testbed.rest(which)

    # --- guests ---

    def make(self, vmid, node=1, rootfs="local:1", start=1, **more):
        rest = self.rest(node)
        rest.wait(rest.post(f"/nodes/n{node}/lxc", vmid=vmid, hostname=f"ct{vmid}", memory=64, swap=0, rootfs=rootfs,
                            ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", ostype="unmanaged",
                            net0="name=eth0,bridge=vmbr0,ip=dhcp", start=start, **more))
        self.addCleanup(self.remove, vmid)

    def home(self, vmid):
        rows = [row for row in self.rest(3).get("/cluster/resources?type=vm") if row["vmid"] == vmid]
        return int(rows[0]["node"].removeprefix("n")) if rows else None

    def state_of(self, vmid):
        return next(((row["node"], row["status"]) for row in self.rest(3).get("/cluster/resources?type=vm")
                     if row["vmid"] == vmid), None)

    def remove(self, vmid, kind="lxc"):
        node = self.home(vmid)
        if node is None:
            return
        rest = self.rest(node)
        if rest.get(f"/nodes/n{node}/{kind}/{vmid}/status/current")["status"] != "stopped":
            rest.wait(rest.post(f"/nodes/n{node}/{kind}/{vmid}/status/stop"))
        rest.wait(rest.delete(f"/nodes/n{node}/{kind}/{vmid}"))

    def move(self, vmid, node, target, **more):
        rest = self.rest(node)
        return rest.post(f"/nodes/n{node}/lxc/{vmid}/migrate", target=f"n{target}", **more)

    def monitors(self, vmid):
        """Returns the nodes that have processes of the container."""
        found = []
        for which in self.testbed.numbers():
            done = self.testbed.exec(which, "sh", "-c", f"grep -ls '/{vmid}\\(/\\|$\\)' /proc/[0-9]*/cgroup", check=False)
            found += [which] if done.stdout.strip() else []
        return found

    def volumes(self, vmid):
        """(node, path) of all files with the guest's id."""
        found = []
        for which in self.testbed.numbers():
            done = self.testbed.exec(which, "find", "/srv", "-path", f"*/images/{vmid}/*")
            found += [(which, path) for path in done.stdout.split()]
        return found

    def config(self, vmid, node):
        return self.rest(node).get(f"/nodes/n{node}/lxc/{vmid}/config")

    def settled(self, vmid, running):
        """Returns the container's node once its lock, state and volume are as expected, otherwise None."""
        try:
            node = self.home(vmid)
            config = self.config(vmid, node)
            state = self.rest(node).get(f"/nodes/n{node}/lxc/{vmid}/status/current")["status"]
        except (ApiError, OSError, TypeError):
            return None
        volumes = self.volumes(vmid)
        whole = "lock" not in config and (state == "running") == running and len(volumes) == 1 and \
            volumes[0][0] == node and volumes[0][1].endswith(config["rootfs"].split(",")[0].split("/")[-1])
        return node if whole and self.monitors(vmid) == ([node] if running else []) else None

    def assert_settles(self, vmid, running, where=None, seconds=60):
        self.assertTrue(wait_until(seconds, lambda: self.settled(vmid, running) is not None, 0.3),
                        (vmid, self.home(vmid), self.monitors(vmid), self.volumes(vmid)))
        if where is not None:
            self.assertEqual(self.settled(vmid, running), where)

    # --- successful migrations ---

    def test_by_restart_there_and_back(self):
        self.make(300)
        rest = self.rest(3)
        answer = rest.get("/nodes/n1/lxc/300/migrate")
        self.assertEqual((answer["running"], sorted(answer["allowed-nodes"])), (1, ["n2", "n3"]))
        before = self.config(300, 1)
        began = time.monotonic()
        self.assertEqual(rest.wait(rest.post("/nodes/n1/lxc/300/migrate", target="n2", restart=1), 120), "OK")
        print(f"a container moved by restart in {time.monotonic() - began:.1f} s", file=sys.stderr)
        self.assert_settles(300, True, 2)
        after = self.config(300, 2)
        for key in ("hostname", "net0", "memory"):
            self.assertEqual(before[key], after[key])
        self.testbed.atoll(2, "ct", "migrate", "300", "--target", "n1", "--restart", "1")
        self.assert_settles(300, True, 1)

    def test_stopped_to_another_storage_with_its_data(self):
        self.make(301, start=0)
        image = self.volumes(301)[0][1]
        self.testbed.exec(1, "sh", "-c", f"echo 'write {TOP}/README.md kept' | debugfs -w -f - {image} 2>/dev/null")
        kept = self.testbed.exec(1, "debugfs", "-R", "cat kept", image).stdout
        self.assertIn("Atoll", kept)
        upid = self.move(301, 1, 2, **{"target-storage": "local:other", "bwlimit": 8192})
        self.assertEqual(self.rest(1).wait(upid, 120), "OK")
        self.assert_settles(301, False, 2)
        self.assertTrue(self.config(301, 2)["rootfs"].startswith("other:301/vm-301-disk-0.raw"))
        self.assertEqual(self.testbed.exec(2, "debugfs", "-R", "cat kept", self.volumes(301)[0][1]).stdout, kept)

    def test_all_guests_of_a_node(self):
        for vmid, start in ((310, 1), (311, 1), (312, 0)):
            self.make(vmid, start=start, onboot=0 if start else 1)
        vms = "310,311,312,320"
        rest = self.rest(1)
        rest.wait(rest.post("/nodes/n1/qemu", vmid=320, memory=16))
        rest.wait(rest.post("/nodes/n1/qemu/320/status/start"))
        self.addCleanup(self.remove, 320, "qemu")
        with self.assertRaisesRegex(ApiError, "already"):
            rest.post("/nodes/n1/migrateall", target="n1", vms=vms)
        upid = rest.post("/nodes/n1/migrateall", target="n2", vms=vms, maxworkers=2)
        self.assertEqual(rest.wait(upid, 120), "OK")
        for vmid in (310, 311, 312):
            self.assert_settles(vmid, vmid != 312, 2)
        self.assertTrue(wait_until(10, lambda: self.state_of(320) == ("n2", "running")), self.state_of(320))
        rest.wait(rest.post("/nodes/n2/stopall", vms=vms, timeout=5), 120)  # warns: the VM has no system that could shut down
        self.assertEqual(rest.wait(rest.post("/nodes/n2/startall", vms=vms), 120), "OK")
        for vmid in (310, 311, 312):
            self.assert_settles(vmid, vmid == 312, 2)
        self.assertEqual(rest.wait(rest.post("/nodes/n2/startall", vms=vms, force=1), 120), "OK")
        with self.assertRaisesRegex(NodeError, "there is no node 'n9'"):
            self.testbed.atoll(1, "node", "drain", "n9")
        done = self.testbed.atoll(1, "node", "drain", "n2", "--target", "n1,n3", "--max-workers", "3")  # from another node
        self.assertIn("CT 310", done.stdout + done.stderr)
        for vmid in (310, 311, 312):
            self.assert_settles(vmid, True)
            self.assertNotEqual(self.home(vmid), 2)
        self.assertTrue(wait_until(10, lambda: self.state_of(320)[0] in ("n1", "n3")), self.state_of(320))
        self.assertEqual(self.state_of(320)[1], "running")
        self.make(313, rootfs="only1:1", start=0)
        with self.assertRaisesRegex(TaskError, "only1.*not available"):  # it stays, and the task reports why
            rest.wait(rest.post("/nodes/n1/drain", vms="313"), 60)

    def test_bulk_actions_across_nodes(self) -> None:
        self.make(330, rootfs="local:0.1", start=0)
        rest, bulk = self.rest(3), "/cluster/bulk-action/guest/"
        self.assertTrue(wait_until(60, lambda: self.state_of(330) == ("n1", "stopped")), self.state_of(330))
        with self.assertRaisesRegex(TaskError, "not shared with node 'n2'"):
            rest.wait(rest.post("/nodes/n1/lxc/330/clone", newid=331, target="n2"))
        self.assertEqual(rest.wait(rest.post(bulk + "start", vms=[330])), "OK")
        self.assert_settles(330, True, 1)
        self.assertEqual(rest.wait(rest.post(bulk + "migrate", vms=[330], target="n2", online=1)), "OK")
        self.assert_settles(330, True, 2)

    def test_snapshots_move_with_their_volumes(self) -> None:
        self.make(332, rootfs="local:0", mp0="local:0.01,mp=/srv", start=0)
        rest, here, there = self.rest(1), "/nodes/n1/lxc/332", "/nodes/n2/lxc/332"
        folder = rest.get("/storage/local")["path"] + "/images/332"

        def shell(node: int, script: str) -> str:
            return str(self.testbed.exec(node, "sh", "-ec", f"cd {folder}; {script}").stdout)
        shell(1, "echo old >subvol-332-disk-0.subvol/mark")
        rest.wait(rest.post(f"{here}/snapshot", snapname="one"))
        image = shell(1, "sha256sum *.raw")
        shell(1, "echo new >subvol-332-disk-0.subvol/mark")
        rest.wait(rest.put(f"{here}/resize", disk="mp0", size="+4M"))
        rest.wait(rest.post(f"{here}/snapshot", snapname="two"))
        files = shell(1, "ls -A")
        rest.wait(rest.post(f"{here}/migrate", target="n2"), 120)
        self.assertEqual((shell(2, "ls -A"), shell(2, "cat *.subvol/mark")), (files, "new\n"))
        self.assertEqual(self.testbed.exec(1, "sh", "-c", f"ls -A {folder} || true").stdout, "")
        self.assertTrue(wait_until(60, lambda: self.state_of(332) == ("n2", "stopped")), self.state_of(332))
        rest.wait(rest.post(f"{there}/snapshot/one/rollback"))
        self.assertEqual((shell(2, "sha256sum *.raw"), shell(2, "cat *.subvol/mark")), (image, "old\n"))
        rest.wait(rest.delete(there))

    def test_as_many_at_once_as_the_cluster_allows(self):
        for vmid in (314, 315, 316):
            self.make(vmid)
        rest = self.rest(1)
        rest.put("/cluster/options", max_workers=1, bwlimit="migration=512")  # task times have a resolution of one second
        self.addCleanup(rest.put, "/cluster/options", delete="max_workers,bwlimit")
        self.assertEqual(rest.wait(rest.post("/nodes/n1/migrateall", target="n2", vms="314,315,316"), 120), "OK")
        one = self.spans(1, "vzmigrate", (314, 315, 316))
        self.assertTrue(all(began + 1 < ended for began, ended in one), one)
        self.assertTrue(all(before[1] <= after[0] for before, after in zip(one, one[1:])), one)
        rest.wait(rest.post("/nodes/n2/migrateall", target="n1", vms="314,315,316", maxworkers=3), 120)
        three = self.spans(2, "vzmigrate", (314, 315, 316))
        self.assertTrue(any(before[1] > after[0] for before, after in zip(three, three[1:])), three)

    def spans(self, which, kind, vmids):
        """Returns the sorted (start, end) times of these guests' tasks."""
        rows = self.rest(which).get(f"/nodes/n{which}/tasks", limit=50)
        found = [(row["starttime"], row["endtime"]) for row in rows if row["type"] == kind and int(row["id"]) in vmids]
        self.assertEqual(len(found), len(vmids), rows)
        return sorted(found)

    def test_a_folder_is_moved_unchanged(self):
        self.make(303, rootfs="local:0")
        before = self.listing(303, 1)
        self.assertIn("100000", before)  # the container's root maps to this uid on the host
        self.assertEqual(self.rest(1).wait(self.move(303, 1, 2, restart=1), 120), "OK")
        self.assertTrue(wait_until(30, lambda: self.monitors(303) == [2], 0.3))
        self.assertEqual(self.testbed.exec(1, "find", "/srv", "-path", "*/images/303*").stdout, "")
        self.assertEqual(self.listing(303, 2), before)

    def listing(self, vmid, node):
        """Lists the container's files, except those that a start rewrites."""
        folder = f"/srv/local/images/{vmid}/subvol-{vmid}-disk-0.subvol"
        rows = self.testbed.exec(node, "find", folder, "-not", "-path", "*/etc*", "-not", "-path", "*/run/*", "-not", "-path",
                                 "*/tmp*", "-not", "-path", "*/var/*", "-printf", "%P %y %m %U %G %l\\n").stdout
        return "\n".join(sorted(rows.splitlines()))

    # --- rejected migrations ---

    def refused(self, pattern, *args, **more):
        """Asserts that the method or its task rejects the migration."""
        with self.assertRaisesRegex((ApiError, TaskError), pattern):
            self.rest(1).wait(self.move(*args, **more), 60)

    def test_unmet_preconditions_are_found_before_any_change(self):
        self.make(302)
        self.make(304, rootfs="only1:1", start=0)
        self.refused("add --restart 1", 302, 1, 2)
        self.refused("no such cluster node", 302, 1, 9, restart=1)
        self.refused("already", 302, 1, 1, restart=1)
        self.refused("not available on node 'n2'", 304, 1, 2)
        self.refused("mapped twice", 304, 1, 2, **{"target-storage": "only1:local,only1:other"})
        self.rest(1).put("/nodes/n1/lxc/302/config", net1="name=eth1,bridge=vmbr0")
        self.testbed.exec(1, "sh", "-c", "ip link add vmbr9 type bridge && ip link set vmbr9 up")
        self.rest(1).put("/nodes/n1/lxc/304/config", net1="name=eth1,bridge=vmbr9")
        self.refused("net1.*no bridge 'vmbr9'", 304, 1, 2, **{"target-storage": "local"})
        for vmid, running in ((302, True), (304, False)):
            self.assert_settles(vmid, running, 1)
        self.testbed.pause(2)
        self.addCleanup(self.testbed.resume, 2)
        self.refused("n2", 302, 1, 2, restart=1)
        self.testbed.resume(2)
        self.assert_settles(302, True, 1)

    # --- interrupted migrations ---

    def test_stopped_migration_leaves_it_on_the_source(self):
        self.make(305)
        self.fill(305)
        upid = self.move(305, 1, 2, restart=1, bwlimit=2048)
        self.assertTrue(wait_until(30, lambda: any(node == 2 for node, _ in self.volumes(305)), 0.1))
        self.rest(1).delete(f"/nodes/n1/tasks/{upid}")
        self.assert_settles(305, True, 1)

    def fill(self, vmid):
        """Writes 20 MB of random data into the sparse image."""
        image = self.volumes(vmid)[0][1]
        self.testbed.exec(1, "sh", "-c", f"head -c 20000000 /dev/urandom > /srv/fill && "
                          f"echo 'write /srv/fill fill' | debugfs -w -f - {image} 2>/dev/null; rm /srv/fill; sync")

    def test_a_link_that_is_cut_leaves_it_here(self):
        self.make(306, start=0)
        self.fill(306)
        upid = self.move(306, 1, 2, bwlimit=2048)
        self.assertTrue(wait_until(30, lambda: any(node == 2 for node, _ in self.volumes(306)), 0.1))
        self.addCleanup(self.testbed.heal)
        self.testbed.cut(1, 2)
        threading.Timer(8, self.testbed.heal).start()
        try:
            self.rest(3).wait(upid, 120)
        except TaskError as err:  # the task may fail or survive the outage
            print(f"cut for 8 s: {err}", file=sys.stderr)
        self.assert_settles(306, False, seconds=90)

    def arm(self, *points):
        path = os.path.join(self.testbed.node(1).state_dir, "compute-agent", "crash-at")
        with open(path, "w", encoding="utf-8") as out:
            out.write("\n".join(points))
        return lambda: not os.path.exists(path)

    def crash(self, vmid, point):
        """Kills the worker at a point. The rollback points need an earlier crash that starts the rollback."""
        fired = self.arm(*(["ct-sent"] if point in ROLLBACK_POINTS else []), point)
        try:
            self.rest(1).wait(self.move(vmid, 1, 2, restart=1), 60)
        except TaskError:  # expected: the task was killed
            pass
        self.assertTrue(wait_until(30, fired, 0.1), f"{point} was not reached")
        handed_over = point in ("ct-handed-over", "ct-awake", "ct-freed")
        self.assert_settles(vmid, True, 2 if handed_over else 1)
        if handed_over:
            self.assertEqual(self.rest(2).wait(self.move(vmid, 2, 1, restart=1), 120), "OK")
            self.assert_settles(vmid, True, 1)

    def test_a_worker_that_is_killed_at_any_point(self):
        self.make(307)
        for point in crash_points():
            with self.subTest(point):
                self.crash(307, point)

    def test_the_agent_is_killed_with_its_worker(self):
        self.make(308)
        for point in ("ct-stopped", "ct-sent", "ct-handed-over"):
            with self.subTest(point):
                fired = self.arm(point)
                self.move(308, 1, 2, restart=1)
                self.testbed.kill(1, "compute-agent", signal.SIGSTOP)  # so that it does not notice its worker's exit
                self.assertTrue(wait_until(30, fired, 0.02))
                self.testbed.kill(1, "compute-agent")
                self.assert_settles(308, True, 2 if point == "ct-handed-over" else 1, seconds=90)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
