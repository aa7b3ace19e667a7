#!/usr/bin/python3
"""Two nodes and a witness. Any one of the three may fail, and after a split only one side continues. Tests run in the order
of their names."""
import json
import os
import shutil
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import support_path  # noqa: F401
from support.rest import ApiError
from support.skips import FULL, require_root
from support.testbed import Testbed, etcdctl_command
from support.wait import wait_until
from support.witness import Witness
from support.write_probe import WriteProbe

NAME = f"witness{os.getpid()}"
NO_QUORUM = "no quorum"


class WitnessCase(WriteProbe, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.testbed = Testbed(NAME)
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(3)
        cls.testbed.atoll(1, "cluster", "create", "demo", "--link0", cls.testbed.address(1))
        cls.testbed.atoll(2, "cluster", "join", cls.testbed.address(1), "--token", wait_until(20, cls.testbed.join_token, 0.2))
        cls.testbed.state["tokens"]["2"] = cls.testbed.state["tokens"]["1"]
        cls.witness = Witness(cls.testbed)
        cls.addClassCleanup(cls.witness.down)
        cls.witness.start()

    # --- helpers ---

    def rest(self, which):
        return self.testbed.rest(which)

    def cluster(self, which):
        try:
            return next(row for row in self.rest(which).get("/cluster/status") if row["type"] == "cluster")
        except (ApiError, OSError):
            return {"quorate": 0, "writable": 0, "secrets": "unknown"}

    def is_healthy(self, which):
        """True if the node sees all three voting."""
        try:
            shown = self.rest(which).get("/cluster/config/qdevice")
        except (ApiError, OSError):
            return False
        row = self.cluster(which)
        return bool(row["quorate"] and row["writable"] and row["secrets"] == "done" and shown.get("state") == "member"
                    and shown.get("votes") and shown.get("etcd") and len(self.members(which)) == 3)

    def wait_healthy(self):
        for which in (1, 2):
            self.assertTrue(wait_until(60, lambda w=which: self.is_healthy(w), 0.3),
                            (which, self.cluster(which), self.rest(which).get("/cluster/config/qdevice"), self.members(which)))

    def etcdctl(self, which, *words):
        """Queries the etcd of a node. For the witness (99), etcdctl runs on n1."""
        on = 1 if which == 99 else which
        return self.testbed.etcdctl(on, [self.testbed.address(which)], "--command-timeout=3s", *words, check=False).stdout

    def members(self, which):
        """Returns the etcd members: {name: is a learner}."""
        rows = [line.split(", ") for line in self.etcdctl(which, "member", "list").splitlines()]
        return {row[2]: row[5] == "true" for row in rows if len(row) > 5}

    def leader(self):
        """Returns the etcd leader: 1, 2, or 99 for the witness. Waits during an election."""
        return wait_until(10, self.leader_now, 0.2)

    def leader_now(self):
        addresses = [self.testbed.address(1), self.testbed.address(2), self.witness.address]
        done = self.testbed.etcdctl(1, addresses, "endpoint", "status", "--write-out", "json")
        for row in json.loads(done.stdout):
            if row["Status"]["header"]["member_id"] == row["Status"].get("leader"):
                return int(row["Endpoint"].split(":")[0].split(".")[3])
        return None

    def atoll(self, which, *words, check=True):
        return self.testbed.atoll(which, *words, check=check)

    def add(self, which=1):
        """Adds the witness. Retries the token request, because etcd or corosync restarts after a membership change."""
        def token():
            done = self.atoll(which, "cluster", "witness", "create", self.witness.address, check=False)
            self.assertTrue(done.returncode == 0 or NO_QUORUM in done.stderr, done.stderr)
            return done.stdout
        return self.witness.join(json.loads(wait_until(10, token, 0.3)))

    # --- adding the witness ---

    def test_01_it_is_added(self):
        self.assertEqual(self.rest(1).get("/cluster/config/qdevice"), {})
        with self.assertRaisesRegex(ApiError, "address of 'n2'"):
            self.rest(1).post("/cluster/config/qdevice", address=self.testbed.address(2))
        refused = self.witness.join("10.77.0.1:8006/" + ":".join(["00"] * 32) + "/00000000.00", check=False)
        self.assertIn("different fingerprint", refused.stderr)
        began = time.monotonic()
        self.assertIn("witness of cluster", self.add().stdout)
        self.wait_healthy()
        print(f"\na witness was added in {time.monotonic() - began:.1f} s", file=sys.stderr)
        self.assertEqual(self.members(1), {"n1": False, "n2": False, "_witness": False})
        self.assertEqual(self.cluster(1)["witness"], self.witness.address)
        self.assertLessEqual({"etcd", "corosync-qnetd"}, self.witness.programs())

    def test_02_its_token_is_only_for_the_witness(self):
        """A node cannot join with the witness's token, and no other machine can become the witness."""
        token = self.rest(2).post("/cluster/config/qdevice", address=self.witness.address)
        secret = token.rsplit("/", 1)[1]
        with self.assertRaisesRegex(ApiError, "not valid"):
            self.rest(1).post("/cluster/config/admit/n9", secret=secret, csr="x", link0="10.77.0.9")
        node_token = self.testbed.join_token()
        with self.assertRaisesRegex(ApiError, "not valid"):
            self.rest(1).post("/cluster/config/admit-witness", secret=node_token.rsplit("/", 1)[1], csr="x")
        with self.assertRaisesRegex(ApiError, "is the witness"):
            self.rest(1).post("/cluster/config/qdevice", address="10.77.0.98")

    def test_03_it_reads_no_secret(self):
        """The witness's disk holds neither the nodes' keys nor the plain text of priv/."""
        self.write_within(1, "seen-by-all", 10)
        self.assertIn("shadow", self.etcdctl(1, "get", "/atoll/t", "--prefix", "--keys-only"))
        held = b""
        for folder, _, names in os.walk(self.witness.state_dir):
            for name in names:
                if os.path.isfile(os.path.join(folder, name)):
                    with open(os.path.join(folder, name), "rb") as file:
                        held += file.read()
        self.assertIn(b"seen-by-all", held)  # it does hold the other files
        base = os.path.join(self.testbed.node(1).state_dir, "config-store")
        for name in ("priv.key", "corosync/authkey", "ca.key", "etcd/node.key"):
            with open(os.path.join(base, name), "rb") as file:
                content = file.read()
            secret = content[80:112] if content.startswith(b"-----BEGIN") else content[:32]  # skips the common PEM prefix
            self.assertEqual(len(secret), 32)
            self.assertNotIn(secret, held, name)
        self.assertNotIn(b"$argon2", held)

    # --- any one of the three fails ---

    def longest_gap(self, which, name, seconds, then):
        """Calls `then` and returns the longest time without an accepted write."""
        self.write_within(which, name + "-before", 10)
        end = time.monotonic() + seconds
        last = time.monotonic()
        gap = 0
        then()
        for attempt in range(100000):
            if self.write(which, f"{name}-{attempt}") is None:
                gap = max(gap, time.monotonic() - last)
                last = time.monotonic()
            if time.monotonic() > end:
                break
        self.assertGreater(last, end - seconds / 2, f"n{which} no longer accepts writes: {self.write(which, name)}")
        return gap

    def test_11_the_witness_is_lost(self):
        role = "etcd's leader" if self.leader() == 99 else "a follower"
        gap = self.longest_gap(1, "no-witness", 5, self.witness.kill)
        print(f"\nthe witness, {role}, lost: no write for {gap:.2f} s", file=sys.stderr)
        self.assertLess(gap, 10)  # the target is 2 s
        self.write_within(2, "no-witness-either", 10)
        self.assertTrue(wait_until(15, lambda: not self.rest(1).get("/cluster/config/qdevice").get("votes"), 0.3))
        self.assertEqual(self.rest(1).get("/cluster/config/qdevice")["state"], "unreachable")
        self.witness.start()
        self.wait_healthy()

    def test_12_a_node_is_lost(self):
        for which in (1, 2):
            other = 3 - which
            role = "etcd's leader" if self.leader() == which else "a follower"
            gap = self.longest_gap(other, f"without-n{which}", 7, lambda w=which: self.testbed.power_off(w))
            print(f"\nn{which}, {role}, lost: no write for {gap:.2f} s", file=sys.stderr)
            self.assertLess(gap, 10)  # the target is 2 s
            self.assertTrue(self.cluster(other)["quorate"])
            self.testbed.power_on(which)
            self.wait_healthy()
            self.assertTrue(any(pool.startswith(f"without-n{which}-") for pool in self.pools(which)))

    def move_leader(self, which):
        rows = [line.split(", ") for line in self.etcdctl(1, "member", "list").splitlines()]
        member = next(row[0] for row in rows if row[2] == f"n{which}")

        def moved():  # etcd refuses while the new leader lags behind
            leader = self.leader()
            if leader not in (which, None):
                self.etcdctl(leader, "move-leader", member)
            return leader == which
        self.assertTrue(wait_until(30, moved, 0.5))

    def write_to_both(self, name, seconds):
        """Writes to both nodes until one accepts and the other refuses. Returns {node: error or None}."""
        end = time.monotonic() + seconds
        answers = {}
        attempt = 0
        while time.monotonic() < end:
            attempt += 1
            answers = {which: self.write(which, f"{name}-{which}-{attempt}") for which in (1, 2)}
            if sorted(answer is None for answer in answers.values()) == [False, True]:
                break
        return answers

    def test_13_the_nodes_lose_each_other(self):
        """Both still reach the witness. Exactly one side continues, wherever the etcd leader is."""
        for attempt in range(2 if FULL else 1):
            self.move_leader(2 - attempt)
            self.testbed.cut(1, 2)
            began = time.monotonic()
            answers = self.write_to_both(f"cut{attempt}", 30)
            print(f"\ncut in two: settled after {time.monotonic() - began:.1f} s: {answers}", file=sys.stderr)
            winner = next(which for which, answer in answers.items() if answer is None)
            self.assertIn(NO_QUORUM, answers[3 - winner])
            for again in range(20):  # the result is stable
                self.assertIsNone(self.write(winner, f"cut{attempt}-on-{again}"))
                self.assertIn(NO_QUORUM, self.write(3 - winner, f"cut{attempt}-never-{again}"))
            time.sleep(20 * attempt)  # long enough for all connections to time out
            self.testbed.heal()
            self.measure_recovery(3 - winner, attempt)
            self.wait_healthy()
            for which in (1, 2):
                self.write_within(which, f"healed{attempt}-n{which}", 30)
                written = {f"cut{attempt}-on-{again}" for again in range(20)}  # its copy may lag behind the votes
                wait_until(10, lambda w=which, names=written: names <= self.pools(w), 0.1)
                pools = self.pools(which)
                self.assertLessEqual(written, pools)
                self.assertFalse(any(pool.startswith(f"cut{attempt}-never") for pool in pools))

    def measure_recovery(self, loser, attempt):
        """Prints how long the losing node takes to recover after the link is restored."""
        began = time.monotonic()

        def took(there):
            return time.monotonic() - began if wait_until(40, there, 0.05) else None
        expected = {  # "etcd" is a linearizable read, which needs a leader
            "etcd": lambda: self.etcdctl(loser, "get", "/atoll/root", "--keys-only") != "",
            "corosync": lambda: self.cluster(loser)["quorate"],
            "reads": lambda: f"cut{attempt}-on-19" in self.pools(loser),
            "writes": lambda: self.write(loser, f"back{attempt}-{time.monotonic():.2f}") is None}
        with ThreadPoolExecutor(len(expected)) as threads:
            times = dict(zip(expected, threads.map(took, expected.values())))
        self.assertNotIn(None, times.values(), times)
        print(f"\nn{loser} is back: " + ", ".join(f"{what} after {seconds:.1f} s" for what, seconds in times.items()),
              file=sys.stderr)

    # --- membership changes ---

    def wait_secrets(self):
        self.assertTrue(wait_until(90, lambda: self.cluster(1)["secrets"] == "done", 0.3), self.cluster(1))

    def log_tails(self) -> str:
        return "\n".join(f"== n{which} {name}\n" + open_text(self.testbed.node(which).log_dir, f"{name}/current")[-2500:]
                         for which in (1, 2, 3) for name in ("etcd", "atoll-config-store"))

    def join_third(self, *more):
        self.atoll(3, "cluster", "join", self.testbed.address(1), "--token", self.testbed.join_token(), *more)

    def leave_third(self):
        """Retries: etcd refuses to remove a member while another seems unhealthy, as for some seconds after a start."""
        self.assertTrue(wait_until(30, lambda: self.atoll(3, "cluster", "leave", check=False).returncode == 0, 1))

    def certificate(self):
        with open(os.path.join(self.witness.state_dir, "etcd", "node.pem"), encoding="utf-8") as text:
            return text.read()

    def speaks_to_etcd(self, folder):
        """Returns the etcd operations that succeed on either node, from the witness, with the certificates in this folder."""
        worked = []
        for which in (1, 2):
            for words in (["get", "/atoll/root"], ["put", "/intruder", "x"], ["member", "list"]):
                command = etcdctl_command(folder, [self.testbed.address(which)])
                done = self.witness.exec(*command, "--command-timeout=2s", *words, check=False)
                if done.returncode == 0:
                    worked.append((which, words[0]))
        return worked

    def save(self):
        """Copies the witness's etcd credentials, as a thief might."""
        kept = self.witness.state_dir + ".kept"
        shutil.copytree(os.path.join(self.witness.state_dir, "etcd"), kept, ignore=shutil.ignore_patterns("data"))
        self.addCleanup(shutil.rmtree, kept)
        return kept

    def test_20_its_certificates_change_with_those_of_the_nodes(self):
        kept = self.save()
        self.assertTrue(wait_until(30, lambda: len(self.speaks_to_etcd(kept)) == 6))  # an election may follow the last case
        self.join_third("--votes", "0")
        self.leave_third()
        self.wait_secrets()
        self.wait_healthy()
        self.assertNotEqual(self.certificate(), open_text(kept, "node.pem"))
        self.assertEqual(self.speaks_to_etcd(kept), [])
        self.assertEqual(len(self.speaks_to_etcd(os.path.join(self.witness.state_dir, "etcd"))), 6)
        self.assertTrue(wait_until(60, lambda: self.is_alone(3), 0.5))

    def is_alone(self, which):
        done = self.atoll(which, "cluster", "status", "--output", "json", check=False)
        return done.returncode == 0 and not any(row["type"] == "cluster" for row in json.loads(done.stdout))

    def test_21_it_is_off_during_a_rotation(self):
        self.join_third("--votes", "0")
        self.witness.kill()
        self.leave_third()
        self.wait_secrets()
        self.witness.start()
        self.wait_healthy()
        self.assertTrue(wait_until(60, lambda: self.is_alone(3), 0.5))

    def test_22_a_third_node_takes_its_place(self):
        kept = self.save()
        self.join_third()
        self.assertTrue(wait_until(60, lambda: self.members(1) == {"n1": False, "n2": False, "n3": False}, 0.3),
                        f"{self.members(1)}\n{self.log_tails()}")
        self.wait_secrets()
        self.assertEqual(self.rest(2).get("/cluster/config/qdevice"), {})
        self.assertEqual(self.speaks_to_etcd(kept), [])
        self.write_within(2, "three-nodes", 10)
        with self.assertRaisesRegex(ApiError, "even number of nodes"):
            self.rest(1).post("/cluster/config/qdevice", address=self.witness.address)

    def test_23_it_joins_again(self):
        self.leave_third()
        self.wait_secrets()
        self.add(2)
        self.wait_healthy()

    def test_24_it_is_removed(self):
        kept = self.save()
        wait_until(30, lambda: len(self.speaks_to_etcd(kept)) == 6, 0.5)  # the nodes may have just reconnected
        self.assertEqual(len(self.speaks_to_etcd(kept)), 6)
        self.assertTrue(wait_until(30, lambda: self.atoll(2, "cluster", "witness", "delete", check=False).returncode == 0, 1))
        wait_until(10, lambda: self.rest(1).get("/cluster/config/qdevice") == {}, 0.1)  # n1 sees n2's change a moment later
        self.assertEqual(self.rest(1).get("/cluster/config/qdevice"), {})
        self.wait_secrets()
        self.assertEqual(self.members(1), {"n1": False, "n2": False})
        self.assertTrue(wait_until(30, lambda: not {"etcd", "corosync-qnetd"} & self.witness.programs(), 0.3))
        self.assertEqual(os.listdir(os.path.join(self.witness.state_dir, "etcd")), [])
        self.assertEqual(self.speaks_to_etcd(kept), [])
        self.write_within(1, "two-nodes", 10)

    def test_30_it_is_removed_with_the_second_node(self):
        self.add(1)
        self.wait_healthy()
        self.testbed.power_off(2)
        self.assertTrue(wait_until(30, lambda: self.atoll(1, "cluster", "member", "delete", "n2", check=False).returncode == 0,
                                   1))
        self.assertTrue(wait_until(60, lambda: self.members(1) == {"n1": False}, 0.3), self.members(1))
        self.wait_secrets()
        self.assertTrue(wait_until(20, lambda: self.cluster(1)["quorate"], 0.3))
        self.assertEqual(self.rest(1).get("/cluster/config/qdevice"), {})
        self.write_within(1, "one-node", 10)


def open_text(folder, name):
    with open(os.path.join(folder, name), encoding="utf-8") as text:
        return text.read()


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore", failfast=True)
