#!/usr/bin/python3
"""Interrupts create, join, removal and secret rotation at their crash points (services/config-store/cluster/crash.h).
Repeating the command must reach the same result.

ATL_FULL=1 tests all points. The default is two random points; ATL_SEED=N repeats the choice."""
import json
import os
import random
import re
import subprocess
import sys
import time
import unittest

import support_path  # noqa: F401
from support.crash_points import find_points
from support.skips import FULL, require_root
from support.testbed import Testbed
from support.wait import wait_until
from support.witness import Witness

NAME = f"crash{os.getpid()}"
FILE = "crash-at"
POINTS = [
    "create-wiped", "create-files", "create-places", "create-decided", "move-started", "move-cleaned", "move-loading",
    "move-loaded", "move-verified", "move-switched", "move-member", "join-wiped", "join-answered", "join-files",
    "join-decided", "join-etcd", "join-vote", "bring-started", "bring-stored", "bring-member", "admit-learner",
    "admit-recorded", "admit-promoted", "remove-member", "remove-stored", "rotate-made", "rotate-spread", "rotate-used",
    "rotate-resealed", "rotate-dropped", "witness-learner", "witness-recorded", "witness-promoted", "witness-removed",
    "witness-forgotten", "enter-asks", "enter-answered", "enter-files", "enter-complete", "take-emptied", "take-copied",
    "take-decided", "take-done", "renew-ca", "renew-certificate", "quit-decided"]
UPGRADE_POINTS = ["migration-step"]  # they need a tree of an earlier format; see tests/formats
ON_WITNESS = ("enter", "take", "renew", "quit")


def all_points():
    """Returns the points in the order of a cluster's life. A point in the sources that is missing here fails the test."""
    assert sorted([*POINTS, *UPGRADE_POINTS]) == find_points("services/config-store/cluster")
    return POINTS


def chosen_points():
    points = all_points()
    if FULL or os.environ.get("ATL_POINTS"):
        return [p for p in points if re.search(os.environ.get("ATL_POINTS", ""), p)]
    seed = int(os.environ.get("ATL_SEED", time.time_ns() % 1000000))
    print(f"\nATL_SEED={seed}", file=sys.stderr)
    return random.Random(seed).sample(points, 2)


class CrashBed(Testbed):
    def start_node(self, which):
        self.state["environment"]["ATOLL_CRASH_FILE"] = FILE
        super().start_node(which)


class CrashPoints(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.testbed = CrashBed(NAME)
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(3)

    # --- helpers ---

    def atoll(self, which, *words, check=True, timeout=180):
        return self.testbed.atoll(which, *words, check=check, timeout=timeout)

    def path(self, which):
        """Returns the crash file of a node (by number) or of "witness"."""
        if which == "witness":
            return os.path.join(self.witness.state_dir, FILE)
        return os.path.join(self.testbed.node(which).state_dir, "config-store", FILE)

    def arm(self, which, point):
        with open(self.path(which), "w", encoding="utf-8") as file:
            file.write(point + "\n")
        subprocess.run(["chown", "atoll-config:", self.path(which)], check=True)

    def fired(self, which):
        return not os.path.exists(self.path(which))

    def status(self, which):
        """Returns the cluster's row and the online nodes. The row is None if the node is standalone or does not answer."""
        done = self.atoll(which, "cluster", "status", "--output", "json", check=False)
        if done.returncode != 0:
            return None, set()
        rows = json.loads(done.stdout)
        cluster = next((row for row in rows if row["type"] == "cluster"), None)
        return cluster, {row["name"] for row in rows if row["type"] == "node" and row["online"]}

    def is_healthy(self, which, online):
        cluster, nodes = self.status(which)
        return bool(cluster and cluster["quorate"] and cluster["writable"] and cluster["secrets"] == "done"
                    and nodes == set(online))

    def wait_healthy(self, online, seconds=90):
        for name in online:
            self.assertTrue(wait_until(seconds, lambda n=name: self.is_healthy(n, online), 0.3), (name, self.status(name)))

    def repeat_until(self, which, *words, done, seconds=150):
        """Repeats the command until done() is true."""
        end = time.monotonic() + seconds
        result = None
        while time.monotonic() < end:
            if wait_until(3, done, 0.3):
                return
            result = self.atoll(which, *words, check=False)
        self.fail(f"{words[1]} on n{which} did not succeed: {result.stderr if result else 'it was not tried'}")

    def token(self):
        return wait_until(30, lambda: self.atoll(1, "cluster", "token", "create", check=False).stdout.strip().strip('"'), 0.3)

    def create(self):
        self.repeat_until(1, "cluster", "create", "demo", "--link0", self.testbed.address(1),
                          done=lambda: self.is_healthy(1, {"n1"}))

    def join(self, which, online, token=None):
        self.repeat_until(which, "cluster", "join", self.testbed.address(1), "--token", token or self.token(),
                          done=lambda: self.is_healthy(which, online))
        self.wait_healthy(online)

    def try_leave(self, which):
        """True if the node is standalone. A cluster member is made to leave."""
        done = self.atoll(which, "cluster", "status", check=False)
        if done.returncode == 0 and '"cluster"' in done.stdout:
            self.atoll(which, "cluster", "leave", "--force", "1", check=False)
        return done.returncode == 0 and '"cluster"' not in done.stdout

    def dissolve_cluster(self):
        """Makes all nodes standalone, from any state."""
        for which in self.testbed.numbers():
            self.assertTrue(wait_until(60, lambda w=which: self.try_leave(w), 0.5), which)

    # --- one point each ---

    def cut_create(self, point):
        self.arm(1, point)
        self.atoll(1, "cluster", "create", "demo", "--link0", self.testbed.address(1), check=False)
        self.assertTrue(wait_until(20, lambda: self.fired(1), 0.1), f"'{point}' was not reached")
        self.create()

    def cut_join(self, point, armed):
        self.create()
        self.arm(armed, point)
        token = self.token()
        self.atoll(2, "cluster", "join", self.testbed.address(1), "--token", token, check=False)
        self.assertTrue(wait_until(30, lambda: self.fired(armed), 0.1), f"'{point}' was not reached")
        self.join(2, {"n1", "n2"}, token)

    def cut_removal(self, point, armed):
        self.create()
        self.join(2, {"n1", "n2"})
        self.join(3, {"n1", "n2", "n3"})
        self.testbed.power_off(3)
        self.assertTrue(wait_until(30, lambda: self.status(1)[1] == {"n1", "n2"}, 0.2))
        self.arm(armed, point)
        self.atoll(1, "cluster", "member", "delete", "n3", check=False)
        self.assertTrue(wait_until(60, lambda: self.fired(armed), 0.1), f"'{point}' was not reached")
        self.repeat_until(1, "cluster", "member", "delete", "n3", done=lambda: self.is_healthy(1, {"n1", "n2"}) and "n3" not in
                          self.atoll(1, "cluster", "member", "list", check=False).stdout)
        self.wait_healthy({"n1", "n2"})
        self.testbed.power_on(3)

    def has_witness(self):
        done = self.atoll(1, "cluster", "witness", "status", "--output", "json", check=False)
        shown = json.loads(done.stdout) if done.returncode == 0 else {}
        return bool(shown.get("votes") and shown.get("etcd")) and self.is_healthy(1, {"n1", "n2"})

    def add_witness(self):
        """Creates a join token and joins with it on the witness, as an operator does."""
        word = self.atoll(1, "cluster", "witness", "create", self.witness.address, check=False).stdout.strip().strip('"')
        if word:
            self.witness.join(word, check=False)

    def ensure_witness(self):
        def comes():
            if not wait_until(10, self.has_witness, 0.3):
                self.add_witness()
            return self.has_witness()
        self.assertTrue(wait_until(120, comes, 0.5), self.atoll(1, "cluster", "witness", "status", check=False).stdout)

    def remove_witness(self):
        self.repeat_until(1, "cluster", "witness", "delete", done=lambda: self.is_healthy(1, {"n1", "n2"}) and json.loads(
            self.atoll(1, "cluster", "witness", "status", "--output", "json").stdout) == {})

    def start_witness(self):
        """Starts a cluster of two nodes and the machine for the witness."""
        if not self.is_healthy(1, {"n1", "n2"}):
            self.create()
            self.join(2, {"n1", "n2"})
        self.witness = Witness(self.testbed)
        self.addCleanup(self.witness.down)
        self.witness.start()

    def cut_witness(self, point):
        self.start_witness()
        if point in ("witness-removed", "witness-forgotten"):
            self.ensure_witness()
            self.arm(1, point)
            self.repeat_until(1, "cluster", "witness", "delete", done=lambda: self.fired(1))
            self.remove_witness()
        else:
            self.arm(1, point)
            self.add_witness()
            self.assertTrue(wait_until(30, lambda: self.fired(1), 0.1), f"'{point}' was not reached")
            self.ensure_witness()
            self.remove_witness()
        self.wait_healthy({"n1", "n2"})
        self.witness.down()

    # --- crash points on the witness ---

    def witness_token(self):
        return wait_until(30, lambda: self.atoll(1, "cluster", "witness", "create", self.witness.address,
                                                 check=False).stdout.strip().strip('"'), 0.3)

    def witness_is_clean(self):
        """True if the witness has no cluster files and runs neither etcd nor qnetd."""
        base = self.witness.state_dir
        left = [name for folder in ("etcd", "qnetd", "next") for name in os.listdir(os.path.join(base, folder))]
        return not left and not os.path.exists(os.path.join(base, "witness.conf")) and \
            not {"etcd", "corosync-qnetd"} & self.witness.programs()

    def cut_enter(self, point, another=False):
        """After the crash, the join works with the same token or with a new one."""
        word = self.witness_token()
        self.arm("witness", point)
        self.assertNotEqual(self.witness.join(word, check=False).returncode, 0)
        self.assertTrue(self.fired("witness"), f"'{point}' was not reached")
        done = self.witness.join(self.witness_token() if another else word, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)

    def cut_take(self, point):
        """The witness recovers without help when its supervisor restarts it."""
        self.arm("witness", point)
        done = self.witness.join(self.witness_token(), check=False)
        self.assertTrue(self.fired("witness"), f"'{point}' was not reached: {done.stderr}")
        self.assertEqual(done.returncode, 0, done.stderr)

    def cut_renewal(self, point):
        """A node without a vote joins and leaves, which rotates the secrets."""
        self.witness.join(self.witness_token())
        self.assertTrue(wait_until(60, self.has_witness, 0.3))
        self.repeat_until(3, "cluster", "join", self.testbed.address(1), "--token", self.token(), "--votes", "0",
                          done=lambda: self.is_healthy(3, {"n1", "n2", "n3"}))
        self.arm("witness", point)
        self.repeat_until(3, "cluster", "leave", done=lambda: self.fired("witness"))

    def cut_quit(self, point):
        self.witness.join(self.witness_token())
        self.assertTrue(wait_until(60, self.has_witness, 0.3))
        self.arm("witness", point)
        self.remove_witness()
        self.assertTrue(wait_until(30, lambda: self.fired("witness"), 0.2), f"'{point}' was not reached")
        self.assertTrue(wait_until(30, self.witness_is_clean, 0.3), os.listdir(self.witness.state_dir))
        self.witness.join(self.witness_token())

    def cut_on_witness(self, point):
        self.start_witness()
        kind = point.split("-")[0]
        for another in (False, True) if kind == "enter" else (False,):
            if kind == "enter":
                self.cut_enter(point, another)
            else:
                {"take": self.cut_take, "renew": self.cut_renewal, "quit": self.cut_quit}[kind](point)
            self.assertTrue(wait_until(90, self.has_witness, 0.3),
                            self.atoll(1, "cluster", "witness", "status", check=False).stdout)
            self.assertTrue(wait_until(10, lambda: os.listdir(os.path.join(self.witness.state_dir, "next")) == [], 0.2))
            self.remove_witness()
            self.assertTrue(wait_until(30, self.witness_is_clean, 0.3), os.listdir(self.witness.state_dir))
        self.wait_healthy({"n1", "n2"})
        self.witness.down()

    def test_points(self):
        points = chosen_points()
        for point, following in zip(points, points[1:] + [""]):
            began = time.monotonic()
            with self.subTest(point=point):
                kind = point.split("-")[0]
                if kind in ("create", "move"):
                    self.cut_create(point)
                elif kind in ("join", "bring"):
                    self.cut_join(point, 2)
                elif kind == "witness":
                    self.cut_witness(point)
                elif kind in ON_WITNESS:
                    self.cut_on_witness(point)
                elif kind == "admit":
                    self.cut_join(point, 1)
                else:
                    self.cut_removal(point, 1)
            if kind not in ON_WITNESS or following.split("-")[0] not in ON_WITNESS:  # these points share one cluster
                self.dissolve_cluster()
            print(f"{point}: {time.monotonic() - began:.0f} s", file=sys.stderr)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore", failfast=True)
