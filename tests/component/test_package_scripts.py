#!/usr/bin/python3
"""The package's scripts in cases that the lab does not reach: a full disk, a hanging start, old state on a renamed host.
Also the refusals of an upgrade, and of a rollback of the system."""
import contextlib
import os
import pathlib
import sqlite3
import subprocess
import tempfile
import unittest

import support_path  # noqa: F401
from support.paths import TOP
from support.skips import require_root

PACKAGE = pathlib.Path(TOP, "deploy", "package")
PRELUDE = """mount -t tmpfs none /run; mount -t tmpfs -o size=64k none /var; hostname host.example
. "$0/functions.sh"
name() { "$0/node-name" --state-dir "$PWD" "$@"; }
"""
SNAPSHOT = pathlib.Path(TOP, "deploy/image/system/usr/sbin/atoll-snapshot")
MEMBERS = """
Membership information
----------------------
    Nodeid      Votes    Qdevice Name
         1          1    A,V,NMW 10.77.0.1 (local)
         0          1            Qdevice
"""


class Scripts(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="atoll scripts ")))
        self.store = self.folder / "config-store"
        self.store.mkdir()

    def shell(self, script: str, code: int = 0) -> str:
        """Runs the script with a private host name, /run and small /var. Returns all its output."""
        done = subprocess.run(["unshare", "--mount", "--uts", "sh", "-ec", PRELUDE + script, PACKAGE], cwd=self.folder,
                              env={"PATH": f"{self.folder}:/usr/bin", "DPKG_MAINTSCRIPT_PACKAGE": "atoll"},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout.strip()

    def add_guest(self, node: str) -> None:
        with contextlib.closing(sqlite3.connect(self.store / "tree.db")) as tree, tree:
            tree.execute("CREATE TABLE tree(path TEXT PRIMARY KEY, number INTEGER, bytes BLOB)")
            tree.execute("INSERT INTO tree VALUES(?, 1, '')", [f"nodes/{node}/lxc/100.conf"])

    def test_a_purge_leaves_a_private_copy(self) -> None:
        (self.store / "file").write_text("secret")
        text = self.shell('purge_state "$PWD/config-store" "$PWD/missing"; stat -c %a /var/backups/*; tar -xOf /var/backups/*')
        self.assertRegex(text, r"(?s)is in /var/backups/atoll-purged-.*\n600\nsecret$")
        self.assertFalse(self.store.exists())

    def test_a_purge_on_a_full_disk_removes_nothing(self) -> None:
        (self.store / "file").write_bytes(os.urandom(1 << 18))
        self.assertIn("were not removed", self.shell('purge_state "$PWD/config-store"; rmdir /var/backups'))
        self.assertTrue((self.store / "file").exists())

    def test_a_start_that_hangs_does_not_hold_the_installation(self) -> None:
        hanging = self.folder / "deb-systemd-invoke"
        hanging.write_text("#!/bin/sh\nexec sleep 10\n")
        hanging.chmod(0o755)
        self.assertIn("took more than 1 s", self.shell("mkdir -p /run/systemd/system; limit=1; invoke start atoll.target"))

    def test_the_links_take_only_free_names_and_leave_nothing(self) -> None:
        self.shell("mkdir -p usr/bin usr/sbin usr/share/atoll/links etc/alternatives var/lib/dpkg/alternatives var/log\n"
                   "touch usr/sbin/pct; cd usr/share/atoll/links; touch qm qm.1 pct pct.1; mkdir -p ../../man/man1")
        show = "find usr/bin usr/sbin var/lib/vz ! -type d 2>/dev/null | sort"
        self.assertEqual(self.shell(f'export DPKG_ROOT=$PWD; "$0/links" add; "$0/links" add; {show}').split(),
                         ["usr/bin/qm", "usr/sbin/pct", "usr/sbin/qm", "var/lib/vz"])
        self.assertEqual(os.readlink(self.folder / "etc/alternatives/qm.sbin"), "/usr/share/atoll/links/qm")
        self.assertEqual(self.shell(f'DPKG_ROOT=$PWD "$0/links" remove; {show}'), "usr/sbin/pct")

    def test_the_default_folder_of_lxc_changes_only_on_a_host_without_containers(self) -> None:
        run = 'DPKG_ROOT=$PWD "$0/../node/lxc-path.sh"'
        settings = self.folder / "etc/lxc/lxc.conf"
        self.shell(f"mkdir -p etc/lxc; printf 'a = b' >etc/lxc/lxc.conf; {run} add /run/x; {run} add /run/x")
        self.assertRegex(settings.read_text(), r"^a = b\n#.*\nlxc.lxcpath = /run/x\n$")
        self.shell(f"{run} remove; mkdir -p var/lib/lxc/c; touch var/lib/lxc/c/config")
        self.assertIn("-P /run/x", self.shell(f"{run} add /run/x"))
        self.assertEqual(settings.read_text(), "a = b\n")

    def test_a_running_cluster_cannot_skip_a_release(self) -> None:
        def upgrade(version: str, members: str, code: int) -> str:
            tool = self.folder / "corosync-quorumtool"
            tool.write_text(f"#!/bin/sh\necho '{members}'\n")
            tool.chmod(0o755)
            return self.shell("mkdir -p /var/lib/atoll/config-store; touch /var/lib/atoll/config-store/cluster.conf\n"
                              f'sh "$0/node/preinst" upgrade {version}', code)
        both = MEMBERS + "         2          1    A,V,NMW 10.77.0.2"
        self.assertIn("install release 0.3 on all nodes first", upgrade("0.2.0", both, 1))
        for version, members in (("0.3.0", both), ("0.2.0", MEMBERS), ("0.1.0", "")):
            self.assertEqual(upgrade(version, members, 0), "")

    def test_a_container_that_could_not_reboot_refuses_the_upgrade(self) -> None:
        script = ("mkdir -p /run/atoll/lxc/100 /run/atoll/lxc/101; echo 'hook = atoll-lxc-start' >/run/atoll/lxc/100/config\n"
                  "echo 'hook = atoll-lxc-start {}' >/run/atoll/lxc/101/config; sh \"$0/node/preinst\" upgrade 0.3.0")
        self.assertIn("after this upgrade: 101\n", self.shell(script.format("--rate 0"), 1))
        self.assertEqual(self.shell(script.format("")), "")

    def test_a_rollback_never_gives_a_system_a_newer_configuration(self) -> None:
        functions = SNAPSHOT.read_text().split('\nif [ "$*" = --help ]')[0]
        (self.folder / "prepare").write_text(
            f'{functions}\nstore=config-store next=$PWD/next\nprepare_configuration . "${{1:-}}"\n')
        restore, known = self.store / "restore.db", self.folder / "usr/share/atoll/stored-format"
        self.shell("bash prepare; mkdir -p config-store/backup usr/share/atoll; cd config-store/backup\n"
                   "for format in 6 7 10; do echo $format >before-format-$format; done; touch before-format-6.new")
        self.assertIn("add --with-configuration", self.shell("bash prepare", 1))
        self.assertFalse(restore.exists())
        self.shell("bash prepare --with-configuration")
        self.shell("bash prepare", 1)  # the first rollback still waits for the next boot
        self.assertEqual(restore.read_text(), "6\n")
        self.assertTrue((self.store / "restore-waits").exists())
        known.write_text("6\n")
        self.shell("bash prepare --with-configuration")
        self.assertEqual(restore.read_text(), "7\n")
        known.write_text("10\n")
        self.shell("touch config-store/cluster.conf; bash prepare")
        self.assertFalse(restore.exists())
        known.unlink()
        self.assertIn("the cluster has migrated", self.shell("bash prepare --with-configuration", 1))

    def test_the_node_keeps_its_first_name(self) -> None:
        self.assertIn("keeps its name 'host'", self.shell("name keep; hostname other; name keep"))
        self.assertEqual(self.shell("hostname other; name"), "host")

    def test_old_state_takes_the_name_from_its_guests(self) -> None:
        self.add_guest("former")
        self.assertEqual(self.shell("name"), "former")

    def test_an_old_member_takes_the_name_from_its_certificate_and_is_not_renamed(self) -> None:
        self.add_guest("neighbour")
        self.shell("cd config-store; touch cluster.conf; mkdir etcd\n"
                   "openssl req -x509 -newkey ed25519 -nodes -keyout key -subj /CN=member -out etcd/node.pem")
        self.assertEqual(self.shell("name"), "member")
        self.assertIn("is in a cluster", self.shell("name rename other", 1))

    def test_no_name_is_guessed_from_a_damaged_tree(self) -> None:
        (self.store / "tree.db").write_text("damaged" * 100)
        self.assertIn("cannot read", self.shell("name keep", 1))
        self.assertFalse((self.folder / "node-name").exists())

    def test_a_rename_is_refused_with_its_reason(self) -> None:
        self.add_guest("host")
        self.assertIn("has guests", self.shell("name rename other", 1))
        for bad in ("", "a b", "-a", "a.b", "localhost", "a" * 64):
            self.assertIn("not a valid node name", self.shell(f"name rename '{bad}'", 1))


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
