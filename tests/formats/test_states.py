#!/usr/bin/python3
"""Opens the stored state of each earlier format with config-store and the gateway. record_state.py has made the states."""
import contextlib
import json
import os
import re
import signal
import sqlite3
import subprocess
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path

import support_path  # noqa: F401
from support.deploy import certs, layout
from support.guest_identity import identity_in
from support.namespaces import isolate
from support.paths import TOP, binary
from support.rest import Rest, gateway_answers, warnings_of
from support.wait import wait_for

STATES = Path(__file__).with_name("states")
PRESENT = int(re.findall(r"#define ATL_STORED_FORMAT (\d+)", Path(TOP, "common/pure/formats/stored_format.h").read_text())[0])
FORMAT_FILE, COPY = ".state/format", f"backup/before-format-{PRESENT}"
# Every start may write these.
VOLATILE = re.compile(r"\.state/(directory|key|lock)/|(priv/)?authkey\.|nodes/[^/]+/pve-ssl\.")
# The migration converts these, and check_whole() or check_logins() tests the result.
CONVERTED = re.compile(r"\.state/(fleet/[^/]+/member-|recovery/[^/]+/state)")
DESKTOP_RULE = re.compile(rb"^acl:1:/vms/\d+:ann@pve:PVEDesktopUser:$")
Files = dict[str, bytes]


def read_files(path: Path) -> Files:
    with contextlib.closing(sqlite3.connect(path)) as tree:
        return {name: data or b"" for name, data in tree.execute("SELECT path, bytes FROM tree") if not VOLATILE.match(name)}


def without_identities(files: Files) -> Files:
    """The migration chooses the identities at random."""
    return {path: re.sub(rb"[0-9a-f]{32}", b"IDENTITY", data) for path, data in files.items()}


class StoredNode:
    """The folders of a node with a recorded state."""

    def __init__(self, folder: Path, number: int) -> None:
        self.facts = json.loads((STATES / str(number) / "facts.json").read_text())
        self.folder, self.store = folder, folder / "state/config-store"
        layout.make_run_dir(str(folder / "run"))
        layout.make_state_dir(str(folder / "state"))
        with contextlib.closing(sqlite3.connect(self.store / "tree.db")) as tree:
            tree.executescript("BEGIN;" + (STATES / str(number) / "tree.sql").read_text() + "COMMIT;")

    def files(self) -> Files:
        return read_files(self.store / "tree.db")

    def log(self) -> str:
        return (self.folder / "log").read_text()

    @contextlib.contextmanager
    def service(self, name: str, state: Path, *options: str) -> Iterator["subprocess.Popen[bytes]"]:
        """Runs a service. The block begins when the service is ready, or has ended."""
        ready = self.folder / "run" / f"{name}.ready"
        ready.write_text("")
        with open(self.folder / "log", "ab") as log:
            process = subprocess.Popen([binary(f"atoll-{name}"), "--node", self.facts["node"], "--run-dir", ready.parent,
                                        "--state-dir", state, *options], stdout=log, stderr=log,
                                       env={**os.environ, "ATOLL_CRASH_FILE": "crash-at", "ASAN_OPTIONS": "detect_leaks=0"})
        try:
            wait_for(name, 60, lambda: ready.read_text() or process.poll() is not None, 0.01)
            yield process
        finally:
            process.terminate()
            process.wait(60)

    def config_store(self) -> contextlib.AbstractContextManager["subprocess.Popen[bytes]"]:
        """Without its helpers, config-store starts no worker that would act on the guests."""
        return self.service("config-store", self.store, "--pam-helper", str(self.folder / "none/atoll-pam-helper"))

    def start_once(self) -> int | None:
        """Returns the exit code of config-store, or None if it has become ready."""
        with self.config_store() as process:
            return process.poll()

    @contextlib.contextmanager
    def api(self) -> Iterator[Rest]:
        authority = certs.make(str(self.folder / "state"), self.facts["node"], ["127.0.0.1"])
        with self.config_store(), self.service("api-gateway", self.folder / "state", "--listen", "127.0.0.1:8006"):
            rest = Rest("https://127.0.0.1:8006", authority)
            wait_for("the gateway", 60, lambda: gateway_answers(rest))
            yield rest


class States(unittest.TestCase):
    maxDiff = None

    def open(self, number: int) -> StoredNode:
        return StoredNode(Path(self.enterContext(tempfile.TemporaryDirectory(prefix="atoll-state-"))), number)

    def check_whole(self, before: Files, after: Files) -> None:
        self.assertEqual(after[FORMAT_FILE], f"{PRESENT}\n".encode())
        for path, data in before.items():
            kept = after[path].split(b"\n")
            lost = [line for line in data.split(b"\n") if line not in kept and not DESKTOP_RULE.match(line)]
            self.assertEqual([] if CONVERTED.match(path) else lost, [], path)
        guests = {int(Path(path).stem): data for path, data in after.items() if re.match(r"nodes/.*/\d+\.conf", path)}
        self.assertEqual(len({identity_in(data.decode(), vmid) for vmid, data in guests.items()} - {None}), len(guests))
        for path, data in after.items():
            if re.fullmatch(r"\.state/recovery/[^/]+/state", path):
                self.assertEqual(data.count(b"vm100"), 2, "the plan has its guest as a member, and in its history")

    def check_logins(self, node: StoredNode) -> None:
        def guests_of(rest: Rest) -> list[int]:
            return sorted(row["vmid"] for row in rest.get("/cluster/resources", type="vm"))

        with node.api() as admin:
            ann, token = Rest(admin.url), Rest(admin.url, token=node.facts["token"])
            admin.login("admin@pve", node.facts["password"])
            ann.login("ann@pve", node.facts["password"])
            self.assertEqual(guests_of(admin), node.facts["guests of admin"])
            self.assertEqual([guests_of(ann), guests_of(token)], [node.facts["guests of ann"]] * 2)
            self.assertEqual(warnings_of(admin, "GET", "/cluster/status"), "")
            admin.put("/access/users/ann@pve", groups="")
            self.assertEqual(guests_of(ann), [100], "a desktop goes with the group")

    def test_each_earlier_format_has_a_state(self) -> None:
        self.assertEqual(sorted(int(path.name) for path in STATES.iterdir()), list(range(1, PRESENT)))

    def test_a_state_opens_whole_also_after_a_kill_at_each_step(self) -> None:
        for number in range(1, PRESENT):
            with self.subTest(format=number):
                node, killed = self.open(number), self.open(number)
                before = node.files()
                self.assertIsNone(node.start_once(), node.log())
                self.check_whole(before, node.files())
                self.assertEqual(read_files(node.store / COPY), before)

                steps = node.log().count("changing")
                self.assertGreater(steps, 0)
                (killed.store / "crash-at").write_text("migration-step\n" * steps)
                self.assertEqual([killed.start_once() for _ in range(steps + 1)], [-signal.SIGKILL] * steps + [None])
                self.assertEqual(without_identities(killed.files()), without_identities(node.files()))
                self.check_whole(before, killed.files())
                self.assertEqual(read_files(killed.store / COPY), before)
                self.check_logins(killed)

    def test_a_higher_or_damaged_number_is_refused_and_nothing_changes(self) -> None:
        for content, message in ((f"{PRESENT + 1}\n", "install the newer release"), ("six\n", "no valid number")):
            node = self.open(PRESENT - 1)
            with contextlib.closing(sqlite3.connect(node.store / "tree.db")) as tree, tree:
                tree.execute("INSERT OR REPLACE INTO tree VALUES(?, 1, ?)", (FORMAT_FILE, content.encode()))
            before = node.files()
            self.assertEqual(node.start_once(), 1)
            self.assertIn(message, node.log())
            self.assertEqual(node.files(), before)

    def test_the_copy_from_before_the_migration_can_be_restored(self) -> None:
        node = self.open(PRESENT - 2)
        before = node.files()
        with node.api() as admin:
            admin.login("admin@pve", node.facts["password"])
            admin.post("/pools", poolid="later")
        (node.store / "restore.db").write_bytes((node.store / COPY).read_bytes())  # as atoll-snapshot does
        (node.store / "restore-waits").symlink_to("until-the-boot")
        (node.store / "until-the-boot").touch()
        self.assertIsNone(node.start_once(), node.log())
        self.assertIn(b"later", node.files()["user.cfg"], "the copy is for the system of the next boot")
        (node.store / "until-the-boot").unlink()
        self.assertIsNone(node.start_once(), node.log())
        self.check_whole(before, node.files())
        self.assertNotIn(b"later", node.files()["user.cfg"])
        self.assertIn(b"later", read_files(node.store / "before-restore/tree.db")["user.cfg"])
        self.check_logins(node)


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore")
