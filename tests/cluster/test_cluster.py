#!/usr/bin/python3
"""Three nodes form a cluster, lose a node, start cold and remove a node. Tests run in the order of their names."""
import json
import os
import random
import shutil
import ssl
import subprocess
import sys
import time
import unittest

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

import support_path  # noqa: F401
from support.paths import binary
from support.rest import ApiError, Rest
from support.skips import FULL, require_root
from support.testbed import Testbed
from support.wait import wait_until
from support.write_probe import WriteProbe

NAME = f"cluster{os.getpid()}"
NO_QUORUM = "no quorum"


class ShortLived(Testbed):
    """Certificates are valid for two minutes."""

    def node(self, which):
        node = super().node(which)
        node.extra = {"config-store": ["--certificate-life", "120"]}
        return node


class ClusterCase(WriteProbe, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.testbed = ShortLived(NAME)
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(3)
        cls.token = cls.testbed.state["tokens"]["1"]

    # --- helpers ---

    def rest(self, which, timeout=10):
        """Returns a client for the administrator. The first node's token is valid on all nodes."""
        node = self.testbed.node(which)
        return Rest(node.url, self.testbed.state["cacert"][str(which)], self.token, timeout)

    def atoll(self, which, *words, check=True, text_in=None):
        return self.testbed.atoll(which, *words, check=check, text_in=text_in)

    def sees(self, which, pool):
        try:
            return pool in self.pools(which)
        except (ApiError, OSError):
            return False

    def status(self, which):
        rows = self.rest(which).get("/cluster/status")
        cluster = next((row for row in rows if row["type"] == "cluster"), None)
        return cluster, {row["name"]: row for row in rows if row["type"] == "node"}

    def quorate(self, which, online):
        """True if the node is quorate and sees exactly these nodes online."""
        try:
            cluster, nodes = self.status(which)
        except (ApiError, OSError):
            return False
        return bool(cluster and cluster["quorate"]) and {n for n, row in nodes.items() if row["online"]} == set(online)

    def wait_quorate(self, whom, online, seconds=60):
        for which in whom:
            self.assertTrue(wait_until(seconds, lambda which=which: self.quorate(which, online), 0.2),
                            f"n{which}: {self.status(which)}")

    def join_token(self, which=1):
        def made():
            try:
                return self.rest(which).post("/cluster/config/token")
            except ApiError as error:
                if "not known yet" not in str(error) and NO_QUORUM not in str(error):
                    raise
                return None
        return wait_until(20, made, 0.2)

    def guest(self, which, vmid):
        rest = self.testbed.rest(which)
        rest.wait(rest.post(f"/nodes/n{which}/qemu", vmid=vmid, name=f"guest-of-n{which}", memory=16))

    # --- creating and joining ---

    def test_01_a_standalone_node_has_no_cluster(self):
        cluster, nodes = self.status(1)
        self.assertIsNone(cluster)
        self.assertEqual(list(nodes), ["n1"])
        self.assertEqual(self.rest(1).get("/cluster/config/nodes"), [])
        with self.assertRaisesRegex(ApiError, "not in a cluster"):
            self.join_token()
        with self.assertRaisesRegex(ApiError, "link0"):
            self.rest(1).post("/cluster/config", clustername="demo", link0="127.0.0.1")

    def test_01b_backup_and_restore_alone(self):
        rest = self.testbed.rest(3)
        rest.post("/pools", poolid="saved")
        done = self.atoll(3, "cluster", "backup", "--file", "alone.db")
        path = os.path.join(self.state(3), "config-store", "backup", "alone.db")
        self.assertIn(path, done.stdout)
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)
        rest.delete("/pools/saved")
        rest.post("/pools", poolid="made-since")
        self.assertNotEqual(self.atoll(3, "cluster", "restore", "--file", "other.db", check=False).returncode, 0)
        self.atoll(3, "cluster", "restore", "--file", "alone.db")
        self.assertTrue(wait_until(20, lambda: self.pools_of(rest) == {"saved"}, 0.2))
        rest.delete("/pools/saved")

    @staticmethod
    def pools_of(rest):
        try:
            return {row["poolid"] for row in rest.get("/pools")}
        except (ApiError, OSError):
            return None

    def test_02_create(self):
        self.assertIsNone(self.write(1, "from-before"))
        done = self.atoll(1, "cluster", "create", "demo", "--link0", self.testbed.address(1))
        self.assertIn("created the cluster", done.stdout)
        self.assertIn("from-before", self.pools(1))
        self.assertIsNone(self.write(1, "on-etcd"))
        state = os.path.join(self.testbed.node(1).state_dir, "config-store")
        for name in ("ca.key", "priv.key", "cluster.conf", "etcd/node.key", "corosync/authkey"):
            self.assertEqual(os.stat(os.path.join(state, name)).st_mode & 0o077, 0, name)
        cluster, nodes = self.status(1)
        self.assertEqual((cluster["name"], cluster["quorate"], cluster["nodes"]), ("demo", 1, 1))
        self.assertEqual((nodes["n1"]["ip"], nodes["n1"]["local"], nodes["n1"]["online"]), ("10.77.0.1", 1, 1))
        with self.assertRaisesRegex(ApiError, "already in cluster 'demo'"):
            self.rest(1).post("/cluster/config", clustername="again")

    def test_03_a_wrong_token_cannot_join(self):
        good = self.join_token()
        endpoint, fingerprint, secret = good.split("/")
        wrong = {"secret": f"{endpoint}/{fingerprint}/{secret[:-4]}0000", "fingerprint":
                 f"{endpoint}/{':'.join(['AA'] * 32)}/{secret}"}
        for what, token in wrong.items():
            done = self.atoll(2, "cluster", "join", self.testbed.address(1), "--token", token, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn({"secret": "not valid", "fingerprint": "different fingerprint"}[what], done.stderr)
        self.assertEqual(self.rest(1).get("/cluster/config/nodes"), [
            {"node": "n1", "name": "n1", "nodeid": "1", "quorum_votes": "1", "ring0_addr": "10.77.0.1"}])
        self.assertIsNone(self.write(1, "still-writable"))

    def test_04_join_brings_its_guests(self):
        self.guest(2, 200)
        ClusterCase.used_token = self.join_token()
        done = self.atoll(2, "cluster", "join", self.testbed.address(1), "--token", self.used_token)
        self.assertIn("this node is in the cluster", done.stdout)
        self.wait_quorate((1, 2), ("n1", "n2"))
        for which in (1, 2):  # every node lists the cluster's tasks
            self.assertTrue(wait_until(30, lambda w=which: {"clustercreate", "clusterjoin"} <= {
                row["type"] for row in self.rest(w).get("/cluster/tasks")}, 0.5), self.rest(which).get("/cluster/tasks"))
        rows = {row["vmid"]: row for row in self.rest(1).get("/cluster/resources?type=vm")}
        self.assertEqual((rows[200]["node"], rows[200]["name"]), ("n2", "guest-of-n2"))
        self.assertEqual({row["node"]: row["status"] for row in self.rest(1).get("/nodes")},
                         {"n1": "online", "n2": "online"})

    def test_05_a_used_token_and_a_guest_id_that_is_taken(self):
        done = self.atoll(3, "cluster", "join", self.testbed.address(1), "--token", self.used_token, check=False)
        self.assertIn("not valid, has expired or was already used", done.stderr)
        self.guest(3, 200)
        done = self.atoll(3, "cluster", "join", self.testbed.address(1), "--token", self.join_token(), check=False)
        self.assertIn("guest 200 is already in the cluster", done.stderr)
        self.testbed.rest(3).delete("/nodes/n3/qemu/200")
        self.assertTrue(wait_until(20, lambda: not self.testbed.rest(3).get("/cluster/resources?type=vm"), 0.2))
        self.assertTrue(self.quorate(1, ("n1", "n2")))

    def is_member(self, which):
        """True if the node reports that it is in a cluster. Runs as root, because the node's old tokens may be invalid."""
        done = self.atoll(which, "cluster", "status", check=False)
        return done.returncode == 0 and '"cluster"' in done.stdout

    def test_06_an_interrupted_join(self):
        """The power fails during a join. The other nodes continue; the node is either in or out, and can join again."""
        node = self.testbed.node(3)
        seed = int(os.environ.get("ATL_SEED", time.time_ns() % 1000000))
        delays = (0.2, 0.5, 0.8, 1.1)
        if not FULL:
            delays = random.Random(seed).sample(delays, 2)
            print(f"\nATL_SEED={seed}: {delays}", file=sys.stderr)
        for delay in delays:
            command = [binary("atoll", self.testbed.build_dir), "cluster", "join", self.testbed.address(1),
                       "--token", self.join_token(), "--run-dir", node.run_dir]
            with subprocess.Popen(node.enter(*command), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as joining:
                time.sleep(delay)
                self.testbed.power_off(3)
                joining.kill()
            self.write_within(1, f"cut-off-{int(delay * 10)}", 30)
            self.testbed.power_on(3)
            ended = wait_until(30, lambda: self.is_member(3) or "n3" not in self.status(1)[1], 0.5)
            self.assertTrue(ended, (delay, self.status(1)))
            print(f"\ncut off after {delay} s: {'in' if self.is_member(3) else 'out'}", file=sys.stderr)
            if self.is_member(3):
                self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
                self.remove_node(3)

    def remove_node(self, which):
        self.testbed.power_off(which)
        self.assertTrue(wait_until(20, lambda: not self.status(1)[1][f"n{which}"]["online"]))
        self.atoll(1, "cluster", "member", "delete", f"n{which}")
        self.wait_secrets()
        self.testbed.power_on(which)  # the other nodes now reject it
        self.atoll(which, "cluster", "leave", "--force", "1")
        self.assertTrue(wait_until(60, lambda: not self.is_member(which), 0.5))

    def wait_secrets(self, which=1):
        """Waits for the rotation of shared secrets that follows a removal. Returns the seconds it took."""
        began = time.monotonic()
        self.assertTrue(wait_until(90, lambda: self.secrets(which) == "done", 0.2), self.secrets(which))
        return time.monotonic() - began

    def secrets(self, which):
        try:
            return self.status(which)[0]["secrets"]
        except (ApiError, OSError):
            return None

    def test_07_join_with_a_password(self):
        info = self.rest(1).get("/cluster/config/join")
        fingerprint = next(row["pve_fp"] for row in info["nodelist"] if row["name"] == "n1")
        done = self.atoll(3, "cluster", "password", "join", self.testbed.address(1), "--fingerprint", fingerprint,
                          "--username", "admin@pve", "--password", "-", "--link0", self.testbed.address(3),
                          text_in=self.testbed.state["password"] + "\n")
        self.assertIn("this node is in the cluster", done.stdout)
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        self.assertEqual({row["node"] for row in self.rest(3).get("/cluster/config/nodes")}, {"n1", "n2", "n3"})
        self.assertEqual(self.rest(2).get("/cluster/config/totem")["cluster_name"], "demo")

    def test_08_a_write_on_any_node_is_seen_on_all(self):
        for which in (1, 2, 3):
            self.write_within(which, f"by-{which}", 10)
            for other in (1, 2, 3):
                self.assertTrue(wait_until(5, lambda o=other, w=which: any(
                    pool.startswith(f"by-{w}-") for pool in self.pools(o))), (which, other))

    def test_09_each_node_answers_for_all(self):
        for which in (1, 2, 3):
            self.assertTrue(wait_until(20, lambda w=which: all(
                self.answers(w, f"/nodes/n{other}/status") for other in (1, 2, 3)), 0.2), which)

    def answers(self, which, path):
        try:
            return self.rest(which).get(path) is not None
        except (ApiError, OSError):
            return False

    # --- failures ---

    def test_10_services_restart(self):
        for which in (1, 2, 3):
            for service in ("config-store", "corosync", "etcd"):
                self.testbed.kill(which, service)
            self.write_within(which, f"restart-{which}", 30)
            self.wait_quorate((which,), ("n1", "n2", "n3"))
        for which in (1, 2, 3):
            self.assertTrue(wait_until(30, lambda w=which: self.etcds(w) == {self.testbed.address(w)}), self.etcds(which))

    def etcds(self, which):
        """Returns the addresses of the etcd members that the node's config-store is connected to."""
        pid = self.testbed.exec(which, "pgrep", "-xo", "atoll-config-st").stdout.strip()
        lines = self.testbed.exec(which, "ss", "-Htnp", "state", "established", "( dport = :2379 )").stdout.splitlines()
        return {line.split()[3].rsplit(":", 1)[0] for line in lines if f"pid={pid}," in line}

    def wait_for_refusal(self, which: int, pool: str, seconds: float) -> None:
        """An earlier attempt has an unknown outcome: it may wait in a socket, and create the pool when the network returns."""
        self.assertTrue(wait_until(seconds, lambda: NO_QUORUM in (self.write(which, pool) or ""), 0.1), self.write(which, pool))

    def test_11_a_minority_reads_and_does_not_write(self):
        self.addCleanup(self.testbed.heal)
        self.testbed.cut(3)
        self.wait_for_refusal(3, "at-the-cut", 60)
        began = time.monotonic()
        self.assertIn(NO_QUORUM, self.write(3, "never"))
        self.assertLess(time.monotonic() - began, 8)  # it fails at once, without waiting for a deadline
        self.testbed.kill(3, "config-store")  # the node has a copy of the tree on disk
        self.assertTrue(wait_until(30, lambda: self.answers(3, "/pools")))
        self.assertTrue(any(pool.startswith("by-3-") for pool in self.pools(3)))
        self.assertIn(NO_QUORUM, self.write(3, "never"))
        self.assertTrue(wait_until(10, lambda: "n1" in self.status(3)[1]))  # corosync has reported the membership
        cluster, nodes = self.status(3)
        self.assertFalse(cluster["quorate"] or cluster["writable"])
        self.assertGreaterEqual(cluster["age"], 1)
        self.assertFalse(nodes["n1"]["online"] or nodes["n2"]["online"])
        self.write_within(1, "majority", 20)
        self.assertTrue(wait_until(20, lambda: self.quorate(1, ("n1", "n2"))))
        self.testbed.heal()
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        self.assertTrue(wait_until(10, lambda: any(p.startswith("majority-") for p in self.pools(3))))
        self.assertFalse(self.sees(1, "never"))

    def test_11b_a_cache_older_than_the_clients_revision(self):
        """An isolated copy cannot catch up, so config-store answers from it at once instead of waiting."""
        self.addCleanup(self.testbed.heal)
        node = self.testbed.node(3)
        self.addCleanup(node.control, "atoll-config-store", "u")
        node.control("atoll-config-store", "d")
        self.write_within(3, "elsewhere", 20)  # another node's config-store accepts the write
        self.testbed.cut(3)
        node.control("atoll-config-store", "u")
        self.wait_for_refusal(3, "at-the-start", 30)
        began = time.monotonic()
        self.assertFalse(any(pool.startswith("elsewhere-") for pool in self.pools(3)))
        self.assertIn(NO_QUORUM, self.write(3, "never"))
        self.assertIsNotNone(self.rest(3).get("/nodes/n3/qemu"))
        self.assertLess(time.monotonic() - began, 8)
        self.testbed.heal()
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        self.assertTrue(wait_until(20, lambda: any(pool.startswith("elsewhere-") for pool in self.pools(3))))
        self.assertFalse(self.sees(1, "never"))

    def leader(self):
        """Returns the node that runs the etcd leader."""
        for which in (1, 2, 3):
            out = self.etcdctl(which, "endpoint", "status", "--write-out", "fields")
            found = dict(line.split(" : ") for line in out.splitlines() if " : " in line)
            if found['"MemberID"'] == found['"Leader"']:
                return which
        return self.fail("etcd has no leader")

    def longest_gap(self, which, name, seconds):
        """Writes continuously and returns the longest time between two accepted writes."""
        end = time.monotonic() + seconds
        last, longest, attempt = time.monotonic(), 0, 0
        while time.monotonic() < end:
            attempt += 1
            if self.write(which, f"{name}-{attempt}") is None:
                longest = max(longest, time.monotonic() - last)
                last = time.monotonic()
        self.assertLess(time.monotonic() - last, seconds / 2, f"n{which} no longer accepts writes")
        return longest

    def test_12_one_of_three_is_lost(self):
        leader = self.leader()
        for which in (leader, leader % 3 + 1):
            others = [i for i in (1, 2, 3) if i != which]
            self.testbed.power_off(which)
            gap = self.longest_gap(others[0], f"without-{which}", 8)
            role = "etcd's leader" if which == leader else "a follower"
            print(f"\nn{which}, {role}, lost: no write for {gap:.2f} s", file=sys.stderr)
            self.assertLess(gap, 10)  # the target is 2 s
            self.assertTrue(wait_until(20, lambda w=others: self.quorate(w[0], [f"n{i}" for i in w])))
            self.testbed.power_on(which)
            self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
            self.assertTrue(any(pool.startswith(f"without-{which}-") for pool in self.pools(which)))

    def test_13_cold_start_of_all(self):
        self.write_within(2, "before-the-cut", 10)
        for which in (1, 2, 3):
            self.testbed.power_off(which)
        for which in (1, 2, 3):  # like real machines, the nodes do not wait for each other
            self.testbed.node(which).up()
            self.testbed.plug(which)
        for which in (1, 2, 3):
            self.testbed.node(which).wait_ready(120)
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        self.write_within(3, "after-the-cut", 20)
        self.assertTrue(any(pool.startswith("before-the-cut-") for pool in self.pools(1)))

    def test_13b_backup_and_restore(self):
        self.write_within(2, "saved", 10)
        self.atoll(2, "cluster", "backup", "--file", "demo")
        before = {which: self.pools(which) for which in (1, 2, 3)}
        self.write_within(1, "made-since", 10)
        self.atoll(2, "cluster", "restore", "--file", "demo")
        for which in (1, 2, 3):
            self.assertTrue(wait_until(20, lambda w=which: self.pools_of(self.rest(w)) == before[w], 0.2), which)
        for which in (1, 2, 3):
            self.write_within(which, f"restored-{which}", 10)
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        for which in (1, 2, 3):  # a restore leaves the nodes' addresses and keys unchanged
            self.assertTrue(wait_until(20, lambda w=which: all(
                self.answers(w, f"/nodes/n{other}/status") for other in (1, 2, 3)), 0.2), which)

    # --- certificate expiry ---

    def served_expiry(self, which):
        """Returns the expiry time of the certificate that the node's etcd presents, in seconds since 1970."""
        folder = f"{self.state(which)}/config-store/etcd"
        shown = self.testbed.exec(which, "openssl", "s_client", "-connect", f"{self.testbed.address(which)}:2379",
                                  "-cert", f"{folder}/node.pem", "-key", f"{folder}/node.key",
                                  "-CAfile", f"{folder}/ca.pem", text_in="").stdout
        dates = self.testbed.exec(which, "openssl", "x509", "-noout", "-enddate", text_in=shown).stdout
        return ssl.cert_time_to_seconds(dates.strip().removeprefix("notAfter="))

    def ca_keys(self):
        found = {}
        for which in (1, 2, 3):
            path = os.path.join(self.state(which), "config-store", "ca.key")
            if os.path.exists(path):
                with open(path, "rb") as file:
                    found[which] = file.read()
        return found

    def test_14_certificates_are_renewed(self):
        """Any of the first three nodes can renew them, even while the node that created the cluster is off."""
        self.assertTrue(wait_until(20, lambda: len(self.ca_keys()) == 3, 0.5))
        self.assertEqual(len(set(self.ca_keys().values())), 1)
        self.testbed.power_off(1)
        before = {which: self.served_expiry(which) for which in (2, 3)}
        self.assertLessEqual(max(before.values()), time.time() + 120)
        for which in (2, 3):  # renewal starts at two thirds of the lifetime: 80 s
            self.assertTrue(wait_until(90, lambda w=which: self.served_expiry(w) > before[w], 2), before)
        self.testbed.power_on(1)  # its certificate may have expired by now
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        for which in (1, 2, 3):
            self.testbed.kill(which, "etcd")
            self.write_within(which, f"renewed-{which}", 20)

    def test_15_all_certificates_have_expired(self):
        """The cluster was off for longer than the lifetime of its certificates."""
        for which in (1, 2, 3):
            self.testbed.power_off(which)
        ends = max(self.stored_expiry(which) for which in (1, 2, 3))
        time.sleep(max(0, ends - time.time() + 1))
        for which in (1, 2, 3):
            self.testbed.node(which).up()
            self.testbed.plug(which)
        for which in (1, 2, 3):
            self.testbed.node(which).wait_ready(120)
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        self.write_within(2, "after-the-end", 30)

    def stored_expiry(self, which):
        path = os.path.join(self.state(which), "config-store", "etcd", "node.pem")
        done = subprocess.run(["openssl", "x509", "-noout", "-enddate", "-in", path], check=True, capture_output=True,
                              text=True)
        return ssl.cert_time_to_seconds(done.stdout.strip().removeprefix("notAfter="))

    # --- removing a node ---

    def test_20_remove(self):
        with self.assertRaisesRegex(ApiError, "'n3' is online"):
            self.rest(1).delete("/cluster/config/nodes/n3")
        with self.assertRaisesRegex(ApiError, "on another node"):
            self.rest(1).delete("/cluster/config/nodes/n1")
        self.assertTrue(wait_until(60, lambda: all(self.intrude(3, self.state(3)).values()), 1),  # while it is a member
                        self.intrude(3, self.state(3)))
        self.testbed.power_off(3)
        self.addCleanup(shutil.rmtree, self.state(3) + ".saved", ignore_errors=True)
        shutil.copytree(self.state(3), self.state(3) + ".saved", symlinks=True)
        old = self.files(1)
        self.assertEqual(self.files(3), old)
        self.assertIn(b"$", self.decrypt_shadow(old["priv.key"]))
        self.assertTrue(wait_until(20, lambda: not self.status(1)[1]["n3"]["online"]))
        self.atoll(1, "cluster", "member", "delete", "n3")
        print(f"\nshared secrets changed in {self.wait_secrets():.1f} s", file=sys.stderr)
        self.check_nothing_old_is_left(old)
        self.testbed.power_on(3)
        worked = self.intrude(3, self.state(3) + ".saved")
        self.assertGreaterEqual(len(worked), 60)
        self.assertEqual([what for what, did in worked.items() if did], [])
        self.check_the_removed_node_is_alone()
        self.atoll(3, "cluster", "leave", "--force", "1")
        self.assertTrue(wait_until(60, lambda: not self.is_member(3), 0.5))
        self.wait_quorate((1, 2), ("n1", "n2"))
        self.assertEqual({row["node"] for row in self.rest(2).get("/cluster/config/nodes")}, {"n1", "n2"})
        self.assertTrue(wait_until(5, lambda: {row["node"] for row in self.rest(2).get("/nodes")} == {"n1", "n2"}))
        self.write_within(2, "without-n3-for-good", 10)
        self.atoll(3, "cluster", "join", self.testbed.address(2), "--token", self.join_token(2))  # n2 has the CA key too
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))

    # --- the secrets of a removed node ---

    def state(self, which):
        return self.testbed.node(which).state_dir

    def files(self, which):
        """Returns the node's copy of the shared secrets."""
        found = {}
        for name in ("priv.key", "corosync/authkey", "etcd/ca.pem"):
            with open(os.path.join(self.state(which), "config-store", name), "rb") as file:
                found[name] = file.read()
        return found

    def intrude(self, which, folder):
        """Runs intruder.py on a node with this state folder. Returns {attempt: whether it worked}."""
        login = Rest(self.testbed.node(1).url, self.testbed.state["cacert"]["1"])
        ticket = login.login("admin@pve", self.testbed.state["password"])["ticket"]
        program = os.path.join(os.path.dirname(os.path.abspath(__file__)), "intruder.py")
        peers = [f"n{i}={self.testbed.address(i)}" for i in (1, 2)]
        done = self.testbed.exec(which, "/usr/bin/python3", program, folder, *peers, text_in=ticket + "\n", timeout=300)
        return json.loads(done.stdout)

    def etcdctl(self, which, *words):
        return self.testbed.etcdctl(which, [self.testbed.address(which)], *words).stdout

    def decrypt_shadow(self, key):
        """Reads the password hashes from etcd and decrypts them with the first key of this key file."""
        epoch = int(self.etcdctl(1, "get", "/atoll/root", "--print-value-only").split()[0])
        name = "priv/shadow.cfg"
        raw = self.etcdctl(1, "get", f"/atoll/t/{epoch:016x}/f/{name}", "--print-value-only", "--hex").strip()
        sealed = bytes.fromhex(raw.replace("\\x", ""))
        self.assertEqual(sealed[:4], b"ATL\x01")
        return AESGCM(key[:32]).decrypt(sealed[4:16], sealed[16:], epoch.to_bytes(8, "big") + name.encode())

    def check_nothing_old_is_left(self, old):
        new = self.files(1)
        self.assertEqual(self.files(2), new)
        for name, content in old.items():
            self.assertNotEqual(new[name], content, name)
        self.assertEqual((len(new["priv.key"]), new["etcd/ca.pem"].count(b"BEGIN")), (32, 1))
        with self.assertRaises(InvalidTag):
            self.decrypt_shadow(old["priv.key"])
        self.assertIn(b"$", self.decrypt_shadow(new["priv.key"]))
        self.testbed.kill(2, "corosync")  # it restarts with the new key, which n1 must use too
        time.sleep(4)  # long enough to lose each other if the keys differ
        self.wait_quorate((1, 2), ("n1", "n2"))

    def check_the_removed_node_is_alone(self):
        """The services of the removed node can neither read new data nor write."""
        self.write_within(1, "after-removal", 10)
        self.assertTrue(wait_until(30, lambda: self.answers(3, "/pools")))
        self.assertIn(NO_QUORUM, self.write(3, "never-by-the-removed"))
        time.sleep(8)  # it polls the other nodes every 5 s
        self.assertFalse(any(pool.startswith("after-removal") for pool in self.pools(3)))
        self.assertFalse(self.quorate(3, ("n1", "n2", "n3")))
        self.assertEqual(set(self.status(1)[1]), {"n1", "n2"})

    def test_21_a_node_with_guests_stays(self):
        self.testbed.power_off(2)
        self.assertTrue(wait_until(20, lambda: self.quorate(1, ("n1", "n3"))))
        with self.assertRaisesRegex(ApiError, "has guests: 200"):
            self.rest(1).delete("/cluster/config/nodes/n2")

    def test_22_a_dead_node_with_guests(self):
        """Its guests stay in the tree and belong to it again when it rejoins with an empty configuration."""
        self.atoll(1, "cluster", "member", "delete", "n2", "--force", "1")
        self.wait_secrets()
        self.assertEqual({row["node"] for row in self.rest(1).get("/cluster/config/nodes")}, {"n1", "n3"})
        rows = {row["vmid"]: row for row in self.rest(1).get("/cluster/resources?type=vm")}
        self.assertEqual(rows[200]["node"], "n2")
        self.testbed.power_on(2)
        self.atoll(2, "cluster", "leave", "--force", "1")
        self.assertTrue(wait_until(60, lambda: not self.is_member(2), 0.5))
        self.atoll(2, "cluster", "join", self.testbed.address(1), "--token", self.join_token())
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        self.assertTrue(wait_until(30, lambda: self.answers(1, "/nodes/n2/qemu/200/config")))
        self.testbed.power_off(2)

    def is_gone(self, which, vmid):
        """Tries to delete a guest. True if it no longer exists."""
        try:
            rest = self.rest(which)
            rest.wait(rest.delete(f"/nodes/n{which}/qemu/{vmid}"))
        except (ApiError, OSError):
            pass
        return all(row["vmid"] != vmid for row in self.rest(1).get("/cluster/resources?type=vm"))

    def members(self):
        """Returns the etcd members as n1 sees them: {name: is a learner}."""
        rows = [line.split(", ") for line in self.etcdctl(1, "member", "list").splitlines()]
        return {row[2]: row[5] == "true" for row in rows}

    def leave(self, which):
        """Retries: etcd refuses to remove a member while another seems unhealthy, as for some seconds after a start."""
        self.assertTrue(wait_until(30, lambda: self.atoll(which, "cluster", "leave", check=False).returncode == 0, 1))

    def test_30_a_node_without_a_vote_replaces_a_voter(self):
        self.testbed.power_on(2)
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        self.assertTrue(wait_until(30, lambda: self.is_gone(2, 200), 0.5))
        self.leave(3)
        self.wait_quorate((1, 2), ("n1", "n2"))
        self.wait_secrets()
        self.assertTrue(wait_until(30, lambda: not self.is_member(3), 0.5))
        self.atoll(3, "cluster", "join", self.testbed.address(1), "--token", self.join_token(), "--votes", "0")
        self.wait_quorate((1, 2, 3), ("n1", "n2", "n3"))
        self.assertEqual({row["node"]: row["quorum_votes"] for row in self.rest(3).get("/cluster/config/nodes")},
                         {"n1": "1", "n2": "1", "n3": "0"})
        self.assertEqual(self.members(), {"n1": False, "n2": False})
        self.write_within(3, "without-a-vote", 10)
        self.testbed.kill(3, "config-store")
        self.write_within(3, "without-a-vote-again", 20)
        self.leave(2)
        self.assertTrue(wait_until(60, lambda: self.members() == {"n1": False, "n3": False}, 0.5), self.members())
        self.wait_secrets()
        self.wait_quorate((1, 3), ("n1", "n3"))
        self.write_within(3, "with-a-vote", 10)

    def pvecm(self, which, *words):
        return self.testbed.exec(which, binary("pvecm", self.testbed.build_dir), *words, "--run-dir",
                                 self.testbed.node(which).run_dir).stdout

    def test_31_pvecm_commands(self):
        self.assertIn(" n3", self.pvecm(1, "nodes"))
        self.testbed.power_off(3)
        self.assertTrue(wait_until(20, lambda: not self.status(1)[0]["quorate"], 0.2))
        self.assertRegex(self.pvecm(1, "nodes"), r" n1 \(local\)\n.* n3 \(offline\)\n")
        self.pvecm(1, "expected", "1")  # affects only corosync; etcd still has no majority
        self.assertTrue(wait_until(10, lambda: self.status(1)[0]["quorate"], 0.2))
        self.assertTrue(wait_until(10, lambda: not self.status(1)[0]["writable"], 0.2))


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore", failfast=True)
