#!/usr/bin/python3
"""The backup server of a node and its stores, driven by a client that shares no code with it."""
import contextlib
import hashlib
import io
import os
import shutil
import signal
import socket
import ssl
import subprocess
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.backup_store import DISK, StoreClient, pbsblob, pbswire
from support.node import NodeEnv
from support.rest import ADMIN, ApiError, Rest, TaskError
from support.wait import wait_for

PORT = 8007
DAY, NOON = 86400, 1769860800  # 2026-01-31T12:00:00Z


class BackupStore(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)

    def path(self, *parts: str) -> str:
        return self.env.path("backup-stores", *parts)

    def folder(self, store: str) -> Path:
        return Path(self.env.node.state_dir, "stores", store)

    def task(self, *parts: str, **params: Any) -> str:
        """Runs a task and returns its log."""
        upid = self.env.rest.post(self.path(*parts), **{name.replace("_", "-"): value for name, value in params.items()})
        self.env.rest.wait(upid)
        return "\n".join(self.env.rest.log_of(self.env.path("tasks", upid)))

    def client(self, store: str, token: str | None = None, port: int = PORT) -> StoreClient:
        return StoreClient(self.env.node.address, port, store, *(token or self.env.token).split("="))

    def create(self, store: str, **params: Any) -> StoreClient:
        self.task(store=store, path=self.folder(store), **params)
        self.addCleanup(self.env.rest.delete, self.path(store))
        return self.client(store)

    def make_token(self, user: str, path: str, role: str) -> str:
        self.env.rest.post("/access/users", userid=user)
        self.env.rest.put("/access/acl", path=path, users=user, roles=role)
        token = self.env.rest.post(f"/access/users/{user}/token/backup", privsep=0)
        return f"{token['full-tokenid']}={token['value']}"

    def refused(self, status: int, text: str, call: Any, *args: Any, **params: Any) -> None:
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        self.assertEqual(caught.exception.status, status, caught.exception)
        self.assertIn(text, str(caught.exception))

    def fingerprint(self, port: int = PORT) -> str | None:
        """Returns None if nothing listens."""
        try:
            pem = ssl.get_server_certificate((self.env.node.address, port))
        except ConnectionRefusedError:
            return None
        return hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).digest().hex(":")

    def send_raw(self, request: bytes) -> bytes:
        with pbswire.trust_all().wrap_socket(socket.create_connection((self.env.node.address, PORT), 60)) as link:
            link.sendall(request)
            return link.recv(4096)

    def test_the_independent_checker_passes_with_a_password(self) -> None:
        self.create("checked")
        output = io.StringIO()
        with contextlib.redirect_stdout(output):
            failed = pbswire.check(self.env.node.address, PORT, "checked", ADMIN, self.env.password)
        self.assertFalse(failed, output.getvalue())
        self.assertRaises(pbswire.Refused, StoreClient, self.env.node.address, PORT, "checked", ADMIN, "wrong password")

    def test_one_step_gives_a_usable_storage_and_a_restart_changes_nothing(self) -> None:
        rest, server = self.env.rest, self.env.path("backup-server")
        self.assertIsNone(self.fingerprint())
        shown = self.env.atoll("datastore", "create", "main", str(self.folder("main")), "--storage", "vault")
        fingerprint = self.fingerprint()
        self.assertIn(f"fingerprint: {fingerprint}", shown.stdout + shown.stderr)
        self.assertEqual(rest.get("/storage/vault")["fingerprint"], fingerprint)
        self.assertEqual(rest.get(self.env.path("storage", "vault", "content")), [])
        self.refused(500, "already exists", rest.post, self.path(), store="main", path="/srv/other")
        self.refused(500, "overlaps", rest.post, self.path(), store="inner", path=self.folder("main") / "vm")
        self.refused(400, "gc-schedule", rest.put, self.path("main"), **{"gc-schedule": "25:61"})
        self.refused(400, "unknown setting", rest.put, self.path("main"), delete="path")
        self.assertRaisesRegex(TaskError, "already exists", self.task, "main", "connect", storage="vault")
        self.assertRaisesRegex(TaskError, "cannot lie in", self.task, store="system", path="/etc/backups")
        rest.put(self.path("main"), comment='a "comment"', **{"verify-new": 1})

        client, disk = self.client("main"), os.urandom(1000)
        session = client.begin("100", NOON)
        entry, _ = pbswire.backup_disk(session, DISK, disk)
        self.env.wait_restarted(self.env.kill("backup-agent"), 60)
        self.assertEqual(pbswire.finish(session, "100", NOON, [entry]), 200)
        session.close()
        self.assertEqual((self.fingerprint(), client.restore("100", NOON)), (fingerprint, disk))
        store = rest.get(self.path())[0]
        self.assertEqual((store["comment"], store["fingerprint"], store["total"] > 0), ('a "comment"', fingerprint, True))
        wait_for("the verification of the new snapshot", 60,
                 lambda: rest.get(self.path("main", "snapshots"))[0].get("verification") == "ok", 0.2)

        rest.put(server, port=18007, address=self.env.node.address)
        self.assertEqual((self.fingerprint(), self.fingerprint(18007)), (None, fingerprint))
        self.refused(500, "cannot listen", rest.put, server, port=self.env.node.port)
        self.assertEqual(self.fingerprint(18007), fingerprint)
        rest.put(server, delete="port,address")
        rest.delete("/storage/vault")
        rest.delete(self.path("main"))
        self.assertIsNone(self.fingerprint())

        # A folder of another server: it has no files of ours, and another owner.
        shutil.rmtree(self.folder("main") / ".atoll")
        subprocess.run(["chown", "-R", "34:34", self.folder("main")], check=True)
        self.assertEqual(self.create("main").restore("100", NOON), disk)

    def test_rights_and_owners(self) -> None:
        admin = self.create("shared")
        ann = self.client("shared", self.make_token("ann@pve", "/datastore/shared/team", "PVEDatastoreUser"))
        self.env.rest.post("/access/roles", roleid="OnlyBackup", privs="Datastore.AllocateSpace")
        token = self.make_token("bob@pve", "/datastore/shared/team", "OnlyBackup")
        bob = self.client("shared", token)
        snapshot = {"ns": "team", "backup_type": "vm", "backup_id": "100", "backup_time": NOON}
        self.assertEqual(ann.ask("POST", "namespace", name="other")[0], 403)
        admin.must("POST", "namespace", name="secret")
        ann.must("POST", "namespace", name="team")
        self.assertEqual([row["ns"] for row in ann.must("GET", "namespace")], ["", "team"])
        ann.back_up("100", NOON, b"of ann", ns="team")
        bob.back_up("101", NOON, b"of bob", ns="team")
        self.assertRaisesRegex(pbswire.Refused, "403", ann.begin, "100", NOON)
        self.assertRaisesRegex(pbswire.Refused, "403", bob.begin, "100", NOON + 1, ns="team")
        self.assertRaisesRegex(pbswire.Refused, "403", bob.session, "reader", **snapshot)
        self.assertEqual([row["owner"] for row in bob.must("GET", "groups", ns="team")], ["bob@pve!backup"])
        self.assertEqual(len(ann.must("GET", "snapshots", ns="team")), 2)
        ann.must("PUT", "protected", protected=1, **snapshot)
        for method, call, more in (("DELETE", "snapshots", {}), ("DELETE", "groups", {}), ("POST", "prune", {"keep_last": 1}),
                                   ("PUT", "protected", {"protected": 0}), ("POST", "gc", {}), ("POST", "verify", {}),
                                   ("DELETE", "namespace", {"delete_groups": 1}),
                                   ("POST", "change-owner", {"new_owner": "bob@pve"})):
            self.assertEqual(ann.ask(method, call, **snapshot, **more)[0], 403, (method, call))
        self.assertEqual(bob.ask("GET", "download", file_name=DISK, **snapshot)[0], 403)
        reader = bob.session("reader", **{**snapshot, "backup_id": "101"})
        self.assertEqual(reader.call("GET", "/chunk", {"digest": pbsblob.digest(b"of ann").hex()})[0], 403)
        self.assertEqual(reader.call("GET", "/download", {"file-name": "../owner"})[0], 400)
        reader.close()
        self.assertEqual(self.client("shared", token + "0").ask("GET", "status")[0], 401)
        self.assertEqual(Rest(self.env.node.url, self.env.ca, token).get(self.path()), [])

        self.assertEqual(admin.ask("DELETE", "namespace", ns="team", delete_groups=1)[0], 400)  # one is protected
        admin.must("PUT", "protected", protected=0, **snapshot)
        admin.must("DELETE", "namespace", ns="team", delete_groups=1)
        self.assertFalse((self.folder("shared") / "ns" / "team").exists())
        self.assertEqual(admin.ask("GET", "snapshots", ns="../..")[0], 400)
        self.assertIn(b" 401 ", self.send_raw(b"GET /api2/json/version HTTP/1.1\r\n\r\n"))
        self.assertIn(b" 400 ", self.send_raw(b"GET / HTTP/1.1\r\nA: " + b"a" * 20000))
        self.assertIn(b" 400 ", self.send_raw(b"POST /api2/json/access/ticket HTTP/1.1\r\nContent-Length: 99999999\r\n\r\n"))

    def test_space_returns_after_a_prune_and_a_running_backup_keeps_its_chunks(self) -> None:
        client, folder = self.create("pruned", gc_delay=0), self.folder("pruned")
        disks = [os.urandom(100) for _ in range(3)]
        for day, disk in enumerate(disks):
            client.back_up("100", NOON + day * DAY, disk)
        session = client.begin("101", NOON)
        entry, _ = pbswire.backup_disk(session, DISK, disks[0])  # the store has this chunk, until the prune
        self.assertIn("would remove 2 of 3", self.task("pruned", "prune", prune_backups="keep-last=1", dry_run=1))
        marks = client.must("POST", "prune", backup_type="vm", backup_id="100", keep_daily=2)
        self.assertEqual([mark["keep"] for mark in marks], [True, True, False])
        self.env.rest.put(self.path("pruned"), **{"prune-backups": "keep-last=1", "prune-schedule": "*:*:0/2"})
        wait_for("the unused chunk to go", 60, lambda: not (folder / client.chunk_path(disks[1])).exists(), 0.1)
        self.env.rest.put(self.path("pruned"), delete="prune-schedule")
        wait_for("the collection to end", 60, lambda: self.env.rest.get(self.path("pruned"))["gc-status"] == "OK", 0.2)
        self.assertEqual(pbswire.finish(session, "101", NOON, [entry]), 200)
        session.close()
        self.assertEqual(client.times("100"), [NOON + 2 * DAY])
        self.assertEqual((client.restore("101", NOON), client.restore("100", NOON + 2 * DAY)), (disks[0], disks[2]))

    def test_a_damaged_chunk_is_found_and_the_next_backup_repairs_it(self) -> None:
        client, disk = self.create("damaged"), os.urandom(5000)
        chunk = self.folder("damaged") / client.chunk_path(disk)
        client.back_up("100", NOON, disk)
        self.assertEqual(client.back_up("100", NOON + 1, disk), 0)
        client.back_up("101", NOON, disk, key=bytes(32))
        chunk.write_bytes(chunk.read_bytes()[:-1])
        self.assertRaisesRegex(TaskError, "failed for 2 snapshots", self.task, "damaged", "verify")
        self.assertEqual([row["verification"]["state"] for row in client.must("GET", "snapshots")], ["failed", "failed", "ok"])
        self.assertEqual([path.name for path in chunk.parent.glob(chunk.name + "*")], [chunk.name + ".0.bad"])
        self.assertEqual(client.back_up("100", NOON + 2, disk), 1)
        upid = client.must("POST", "verify")
        self.env.rest.wait(upid)
        self.assertEqual(client.rest("GET", f"/nodes/localhost/tasks/{upid}/status")[1]["exitstatus"], "OK")
        self.assertIn("3 snapshots passed", str(client.rest("GET", f"/nodes/localhost/tasks/{upid}/log")))

        session = client.begin("100", NOON + 3)
        self.assertEqual(session.call("GET", "/previous", {"archive-name": DISK})[0], 200)
        entry, _ = pbswire.backup_disk(session, DISK, disk, {pbsblob.digest(disk)})
        chunk.unlink()
        self.assertNotEqual(pbswire.finish(session, "100", NOON + 3, [entry]), 200)
        session.close()
        self.assertEqual(client.back_up("100", NOON + 3, disk), 1)  # the last snapshot is no base any more

    def test_a_killed_connection_leaves_nothing(self) -> None:
        client, folder = self.create("killed", gc_delay=0), self.folder("killed")
        session = client.begin("100", NOON)
        pbswire.backup_disk(session, DISK, os.urandom(5000))
        pins = next(folder.glob(".atoll/sessions/*/pins")).stat()
        for descriptor in Path("/proc").glob("[0-9]*/fd/*"):
            with contextlib.suppress(OSError):
                if descriptor.readlink().name == "pins" and os.path.samestat(descriptor.stat(), pins):
                    os.kill(int(descriptor.parts[2]), signal.SIGKILL)
        wait_for("the leftovers to go", 60, lambda: not os.listdir(folder / ".atoll" / "sessions"), 0.1)
        session.close()
        self.assertEqual([path for path in (folder / ".chunks").rglob("*") if path.is_file()], [])
        self.assertEqual(client.times("100"), [])
        client.back_up("100", NOON, b"again")

    def test_sync_pulls_and_pushes(self) -> None:
        rest, key = self.env.rest, bytes(range(32))
        source, near, far = self.create("source", storage="origin"), self.create("near"), self.create("far", storage="offsite")
        self.addCleanup(rest.delete, "/storage/origin")
        self.addCleanup(rest.delete, "/storage/offsite")
        disk = os.urandom(1000) * 5000  # two chunks
        source.must("POST", "namespace", name="deep")
        for second in range(3):
            source.back_up("100", NOON + second, disk, key)
        source.back_up("101", NOON, b"left out")
        source.back_up("102", NOON, b"in a namespace", ns="deep")
        near.back_up("103", NOON, b"not of the job")
        jobs, common = self.path("near", "sync"), {"remote-ns": "/", "remove-vanished": 1}
        self.refused(400, "of type pbs", rest.post, jobs, id="bad", remote="nowhere")
        self.refused(400, "group-filter", rest.post, jobs, id="bad", remote="origin", **{"group-filter": "regex:("})
        rest.post(jobs, id="in", remote="origin", rate=100000, **common,
                  **{"transfer-last": 2, "group-filter": "type:vm exclude:group:vm/101"})
        rest.post(jobs, id="out", remote="offsite", direction="push", **common)
        for job in ("in", "out"):
            self.assertIn("12:00:02Z; 0 bytes of chunks travelled", self.task("near", "sync", job, "run"))
        for client in (near, far):
            self.assertEqual([client.times(name) for name in ("100", "101", "103")], [[NOON + 1, NOON + 2], [], [NOON]])
            self.assertEqual((client.times("102", ns="deep"), client.restore("100", NOON + 2, key)), ([NOON], disk))

        source.must("DELETE", "snapshots", backup_type="vm", backup_id="100", backup_time=NOON + 1)
        source.must("DELETE", "namespace", ns="deep", delete_groups=1)
        self.assertIn("copied 0 snapshots, removed 2", self.task("near", "sync", "in", "run"))
        rest.put(jobs + "/out", schedule="*:*:0/2")
        wait_for("the scheduled push", 60, lambda: far.times("102", ns="deep") == [], 0.5)
        rest.put(jobs + "/out", delete="schedule")
        self.assertEqual((far.times("100"), near.times("103")), ([NOON + 2], [NOON]))
        rest.put(jobs + "/in", **{"remote-ns": "missing"})
        self.assertRaisesRegex(TaskError, "does not exist", self.task, "near", "sync", "in", "run")
        self.assertEqual(near.times("100"), [NOON + 2])
        wait_for("the results", 60, lambda: [row["last-status"] == "OK" for row in rest.get(jobs)] == [False, True], 0.2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
