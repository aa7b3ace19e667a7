#!/usr/bin/python3
"""The backup server of a node and its stores, driven by a client that shares no code with it."""
import base64
import contextlib
import fcntl
import hashlib
import io
import os
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
import unittest
import zipfile
from http.client import IncompleteRead
from pathlib import Path
from typing import Any
from unittest import mock

import support_path  # noqa: F401
from support.backup_store import DISK, StoreClient, pbsblob, pbswire
from support.node import NodeEnv
from support.paths import BUILD
from support.rest import ADMIN, ApiError, Rest, TaskError
from support.snapshots import Link, Pxar, chunk_path, write_snapshot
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

    def table(self, *words: str) -> str:
        return self.env.atoll(*words, "--output", "table").stdout

    def finish(self, answer: tuple[int, Any]) -> None:
        """Waits for the task that a call to the backup server has started."""
        self.assertEqual(answer[0], 200, answer)
        self.env.rest.wait(answer[1])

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
        self.refused(400, "unknown option", rest.put, self.path("main"), delete="path")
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
        self.assertIn(b" 431 ", self.send_raw(b"GET / HTTP/1.1\r\nA: " + b"a" * 20000))
        self.assertIn(b" 400 ", self.send_raw(b"POST /api2/json/access/ticket HTTP/1.1\r\nContent-Length: 99999999\r\n\r\n"))

    def test_a_session_ends_when_its_account_loses_the_access(self) -> None:
        def is_open(session: pbswire.Session) -> bool:
            try:
                return session.call("GET", "/speedtest")[0] > 0
            except (pbswire.Refused, OSError):
                return False
        rest, admin, path = self.env.rest, self.create("revoked"), "/datastore/revoked"
        revoke = {"gone@pve": lambda user: rest.delete(f"/access/users/{user}"),
                  "disabled@pve": lambda user: rest.put(f"/access/users/{user}", enable=0),
                  "token@pve": lambda user: rest.delete(f"/access/users/{user}/token/backup"),
                  "role@pve": lambda user: rest.put("/access/acl", path=path, users=user, roles="PVEDatastoreUser", delete=1),
                  "kept@pve": lambda user: rest.put(f"/access/users/{user}", comment="no reason to end a session")}
        sessions = {}
        for number, user in enumerate(revoke):
            client, name = self.client("revoked", self.make_token(user, path, "PVEDatastoreUser")), str(100 + number)
            client.back_up(name, NOON, b"old")
            sessions[user] = [self.enterContext(contextlib.closing(session)) for session in (
                client.begin(name, NOON + 1), client.session("reader", backup_type="vm", backup_id=name, backup_time=NOON))]
        rest.post("/access/users", userid="ticket@pve", password="the first one")
        rest.put("/access/acl", path=path, users="ticket@pve", roles="PVEDatastoreUser")
        client = StoreClient(self.env.node.address, PORT, "revoked", "ticket@pve", "the first one")
        sessions["ticket@pve"] = [self.enterContext(contextlib.closing(client.begin("110", NOON)))]
        owner = Rest(self.env.node.url, self.env.ca)
        owner.login("ticket@pve", "the first one")
        revoke["ticket@pve"] = lambda user: owner.put("/access/password", userid=user, password="the second one",
                                                      **{"confirmation-password": "the first one"})
        self.env.wait_restarted(self.env.kill("backup-agent"), 60)
        self.assertTrue(all(is_open(session) for pair in sessions.values() for session in pair))
        for user, call in revoke.items():
            call(user)
        kept, reader = sessions.pop("kept@pve")
        for user, pair in sessions.items():
            wait_for(f"the end of the sessions of {user}", 20, lambda: not any(map(is_open, pair)), 0.2)
        entry, _ = pbswire.backup_disk(kept, DISK, b"new")
        self.assertEqual((pbswire.finish(kept, "104", NOON + 1, [entry]), is_open(reader)), (200, True))
        self.assertEqual([row["backup-id"] for row in admin.must("GET", "snapshots") if row["backup-time"] > NOON], ["104"])

    def test_an_encrypted_upload_cannot_claim_the_plain_chunk_of_another_account(self) -> None:
        admin, secret, key = self.create("claimed"), os.urandom(1000), bytes(32)
        admin.back_up("100", NOON, secret)
        admin.must("POST", "namespace", name="own")
        other = self.client("claimed", self.make_token("max@pve", "/datastore/claimed/own", "PVEDatastoreUser"))
        digest = pbsblob.digest(secret)
        with contextlib.closing(other.begin("100", NOON, ns="own")) as session:
            wid = session.call("POST", "/fixed_index", both={"archive-name": DISK, "size": 1000})[1]
            self.assertEqual(session.put_chunk("fixed", wid, bytes(1000), key, digest=digest.hex())[0], 400)
            csum = hashlib.sha256(digest).hexdigest()
            session.call("PUT", "/fixed_index", both={"wid": wid, "digest-list": [digest.hex()], "offset-list": [0]})
            session.call("POST", "/fixed_close", both={"wid": wid, "chunk-count": 1, "size": 1000, "csum": csum})
            entry = {"filename": DISK, "crypt-mode": "encrypt", "size": 1000, "csum": csum}
            with contextlib.suppress(pbswire.Refused):
                pbswire.finish(session, "100", NOON, [entry], key)
        self.assertEqual((other.times("100", ns="own"), admin.restore("100", NOON)), ([], secret))

    def test_the_server_pings_while_it_looks_for_chunks(self) -> None:
        client = self.create("slow")
        with contextlib.closing(client.begin("100", NOON)) as session, open(self.folder("slow") / ".atoll/sweep.lock") as lock:
            entry, _ = pbswire.backup_disk(session, DISK, b"disk")
            fcntl.flock(lock, fcntl.LOCK_EX)  # the commit waits for this before its first lookup
            threading.Timer(8, fcntl.flock, (lock, fcntl.LOCK_UN)).start()
            events, receive = [], session.conn.receive_data
            with mock.patch.object(session.conn, "receive_data", lambda data: events.extend(new := receive(data)) or new):
                self.assertEqual(pbswire.finish(session, "100", NOON, [entry]), 200)
        self.assertIn("PingReceived", [type(event).__name__ for event in events])

    def test_monitoring_sees_the_stores_and_their_tasks_within_its_privileges(self) -> None:
        def get(client: StoreClient, path: str, **params: Any) -> Any:
            status, data = client.rest("GET", path, **params)
            self.assertEqual(status, 200, data)
            return data
        admin = self.create("watched", gc_schedule="2200-01-01")
        self.create("hidden")
        auditor = self.client("watched", self.make_token("zoe@pve", "/datastore/watched", "PVEAuditor"))
        self.assertEqual((get(auditor, "/admin/gc")[0]["upid"], auditor.must("GET", "gc")["disk-bytes"]), (None, 0))
        admin.must("POST", "namespace", name="deep")
        for second, ns in ((0, ""), (1, ""), (0, "deep")):
            admin.back_up("100", NOON + second, b"disk", ns=ns)
        self.finish(collection := admin.ask("POST", "gc"))
        usage, = get(auditor, "/status/datastore-usage")
        self.assertEqual((usage["store"], usage["total"] > usage["avail"] > 0), ("watched", True))
        self.assertEqual((usage["gc-status"]["upid"], usage["gc-status"]["disk-bytes"]),
                         (collection[1], (self.folder("watched") / admin.chunk_path(b"disk")).stat().st_size))
        self.assertEqual(auditor.must("GET", "status", verbose=1)["counts"]["vm"], {"groups": 2, "snapshots": 3})
        self.assertEqual([(row["name"], row["gc-schedule"]) for row in get(auditor, "/config/datastore")],
                         [("watched", "2200-01-01")])
        self.assertEqual(get(auditor, "/nodes"), [{"node": self.env.name}])
        self.assertEqual((auditor.rest("GET", "/nodes/localhost/status")[0], get(auditor, "/nodes/localhost/tasks")), (403, []))
        self.env.rest.put("/access/acl", path=f"/nodes/{self.env.name}", users="zoe@pve", roles="PVEAuditor")
        node = get(auditor, "/nodes/localhost/status")
        self.assertEqual((node["info"]["fingerprint"], len(node["loadavg"])), (self.fingerprint(), 3))
        self.assertTrue(node["root"]["total"] > 0 and node["memory"]["total"] > 0, node)
        task, = get(auditor, "/nodes/localhost/tasks", store="watched", typefilter="gc")
        self.assertEqual((task["upid"], task["status"]), (collection[1], "OK"))
        self.assertNotEqual(auditor.rest("DELETE", f"/nodes/localhost/tasks/{task['upid']}")[0], 200)

    def test_a_new_storage_names_the_namespaces_that_hold_backups(self) -> None:
        client, rest = self.create("old"), self.env.rest
        client.must("POST", "namespace", name="lost")
        client.back_up("100", NOON, b"disk", ns="lost")
        for storage in ("empty", "found"):
            self.addCleanup(rest.delete, f"/storage/{storage}", force=1)
        self.assertIn("atoll storage set empty --namespace lost", self.task("old", "connect", storage="empty"))
        self.assertNotIn("storage set", self.task("old", "connect", storage="found", namespace="lost"))
        self.assertEqual([row["ctime"] for row in rest.get(self.env.path("storage", "found", "content"))], [NOON])

    def turn_bin_off(self) -> None:
        self.env.rest.put("/cluster/options", bin=0)
        self.addCleanup(self.env.rest.put, "/cluster/options", delete="bin")

    def test_space_returns_after_a_prune_and_a_running_backup_keeps_its_chunks(self) -> None:
        self.turn_bin_off()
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
        self.assertRegex(self.table("datastore", "list"), "damaged +FAILED: ")
        self.assertRegex(self.table("datastore", "snapshot", "list", "damaged"), "12:00:01Z +failed ")
        self.assertEqual([path.name for path in chunk.parent.glob(chunk.name + "*")], [chunk.name + ".0.bad"])
        self.assertEqual(client.back_up("100", NOON + 2, disk), 1)
        upid = client.must("POST", "verify")
        self.env.rest.wait(upid)
        self.assertEqual(client.rest("GET", f"/nodes/localhost/tasks/{upid}/status")[1]["exitstatus"], "OK")
        self.assertIn("3 snapshots passed", str(client.rest("GET", f"/nodes/localhost/tasks/{upid}/log")))

        session = client.begin("100", NOON + 3)
        self.assertEqual(session.call("GET", "/previous", {"archive-name": DISK})[0], 200)
        entry, _ = pbswire.backup_disk(session, DISK, disk, {pbsblob.digest(disk)})
        chunk.write_bytes(chunk.read_bytes()[:-1])
        self.assertRaises(TaskError, self.task, "damaged", "verify")
        self.assertNotEqual(pbswire.finish(session, "100", NOON + 3, [entry]), 200)
        session.close()
        self.assertEqual(client.back_up("100", NOON + 3, disk), 1)  # the last snapshot is no base any more

    def test_a_restore_marks_a_damaged_chunk_and_the_next_backup_repairs_it(self) -> None:
        client, disk = self.create("found"), os.urandom(5000)
        chunk = self.folder("found") / client.chunk_path(disk)
        client.back_up("100", NOON, disk)
        chunk.write_bytes(chunk.read_bytes()[:-1])
        with contextlib.closing(client.session("reader", backup_type="vm", backup_id="100", backup_time=NOON)) as reader:
            reader.call("GET", "/download", {"file-name": DISK})
            reader.call("GET", "/chunk", {"digest": chunk.name})
        self.assertEqual(client.back_up("100", NOON + 1, disk), 1)
        self.assertEqual(client.restore("100", NOON), disk)

    def test_a_new_storage_without_the_key_takes_no_plain_backups(self) -> None:
        rest, client = self.env.rest, self.create("locked")
        client.back_up("100", NOON, b"secret", key=bytes(32))
        client.back_up("101", NOON + 1, b"public")
        self.addCleanup(rest.delete, "/storage/locked", force=1)
        shown = self.env.atoll("datastore", "connect", "locked", "--storage", "locked")
        self.assertRegex(shown.stdout + shown.stderr, "WARN: .*new backups fail")
        rest.wait(rest.post(self.env.path("qemu"), vmid=190))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", 190))))
        with self.assertRaisesRegex(TaskError, "set encryption-key"):
            rest.wait(rest.post(self.env.path("vzdump"), vmid=190, storage="locked"))
        rest.put("/storage/locked", delete="encryption-key")
        rest.wait(rest.post(self.env.path("vzdump"), vmid=190, storage="locked"))

    def test_snapshots_from_the_future_push_no_others_out(self) -> None:
        client, tomorrow = self.create("flooded"), int(time.time()) + DAY
        times = [NOON, NOON + DAY, NOON + 2 * DAY, tomorrow, tomorrow + DAY]
        for when in times:
            client.back_up("100", when, b"data")
        self.task("flooded", "prune", prune_backups="keep-daily=2")
        self.assertEqual(client.times("100"), times[1:])

    def test_pruning_after_a_backup_skips_only_the_snapshot_that_a_restore_reads(self) -> None:
        self.turn_bin_off()
        client, rest = self.create("busy"), self.env.rest
        # The VM comes first, because a new guest's retention spares the backups of a former one.
        rest.wait(rest.post(self.env.path("qemu"), vmid=100))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", 100))))
        for day in range(3):
            client.back_up("100", NOON + day * DAY, b"old")
        self.addCleanup(rest.delete, "/storage/busy", force=1)
        self.task("busy", "connect", storage="busy")
        client.must("POST", "change-owner", backup_type="vm", backup_id="100", new_owner=rest.get("/storage/busy")["username"])
        with contextlib.closing(client.session("reader", backup_type="vm", backup_id="100", backup_time=NOON + DAY)):
            shown = self.env.atoll("backup", "create", "100", "--storage", "busy", "--prune-backups", "keep-last=1")
        self.assertRegex(shown.stdout + shown.stderr, "WARN: cannot prune .* in use")
        self.assertEqual(client.times("100")[:-1], [NOON + DAY])

    def test_a_restore_reads_in_the_order_of_the_disk(self) -> None:
        client, chunks = self.create("order"), [bytes([number]) * (4 << 20) for number in range(1, 5)]
        client.back_up("100", NOON, b"".join(chunks))
        files = [self.folder("order") / client.chunk_path(chunk) for chunk in chunks]
        blobs, by_inode = [path.read_bytes() for path in files], sorted(files, key=lambda path: path.stat().st_ino)
        order = [2, 0, 3, 1]
        for path in by_inode:
            path.rename(f"{path}.old")
        for path, position in zip(by_inode, order):
            Path(f"{path}.old").rename(files[position])
            files[position].write_bytes(blobs[position])
        user, secret = self.env.token.split("=")
        copy = self.folder("order.raw")
        result = subprocess.run([f"{BUILD}/common/backup/tests/pbs_probe", "restore", f"server={self.env.node.address}",
                                 f"port={PORT}", "store=order", f"user={user}", f"password={secret}", "id=100", f"time={NOON}",
                                 f"fingerprint={self.fingerprint()}", f"name={DISK}", f"file={copy}", "trace=1"],
                                capture_output=True, check=True, timeout=120)
        self.assertEqual([int(offset) >> 22 for offset in result.stderr.split()], order)
        self.assertEqual(copy.read_bytes(), b"".join(chunks))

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
        self.addCleanup(rest.delete, "/storage/origin", force=1)
        self.addCleanup(rest.delete, "/storage/offsite", force=1)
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

    def test_a_sync_with_the_default_namespaces_shows_in_the_storages(self) -> None:
        rest = self.env.rest
        for store in ("first", "second", "third"):
            self.create(store, storage=store)
            self.addCleanup(rest.delete, f"/storage/{store}", force=1)
        self.client("first").back_up("100", NOON, b"disk", ns=rest.get("/storage/first")["namespace"])
        rest.post(self.path("second", "sync"), id="in", remote="first")
        rest.post(self.path("second", "sync"), id="out", remote="third", direction="push")
        self.assertEqual([(row["id"], row["sync-direction"]) for row in self.client("second").rest("GET", "/admin/sync")[1]],
                         [("in", "pull"), ("out", "push")])
        for job, storage in (("in", "second"), ("out", "third")):
            self.task("second", "sync", job, "run")
            self.assertEqual([row["ctime"] for row in rest.get(self.env.path("storage", storage, "content"))], [NOON])
        (self.folder("third") / StoreClient.chunk_path(b"disk")).unlink()
        self.assertRaises(TaskError, self.task, "third", "verify")
        self.assertRegex(self.table("storage", "volume", "list", "third"), "12:00:00Z +failed ")

    def test_a_client_starts_a_pull_and_a_push(self) -> None:
        remote = self.create("remote", storage="remote")
        self.addCleanup(self.env.rest.delete, "/storage/remote", force=1)
        self.create("own").must("POST", "namespace", name="copy")
        for name in ("100", "101"):
            remote.back_up(name, NOON, name.encode())
        eve = self.client("own", self.make_token("eve@pve", "/datastore/own/copy", "PVEDatastoreAdmin"))
        job = {"store": "own", "ns": "copy", "remote": "remote", "remote_store": "remote"}
        self.assertRegex(str(eve.rest("POST", "/pull", **job)), "403.*/storage/remote")
        self.env.rest.put("/access/acl", path="/storage/remote", users="eve@pve", roles="PVEDatastoreAdmin")
        for status, change in ((403, {"ns": ""}), (400, {"group_filter": "all"}), (501, {"decryption_keys": "a"})):
            self.assertEqual(eve.rest("POST", "/pull", **{**job, **change})[0], status, change)
        self.assertRaisesRegex(TaskError, "remote-store must be", self.finish,
                               eve.rest("POST", "/pull", **{**job, "remote_store": "own"}))
        self.finish(eve.rest("POST", "/pull", **job, group_filter="group:vm/100", rate_in="10 MiB"))
        self.assertEqual([(row["backup-id"], row["owner"]) for row in eve.must("GET", "groups", ns="copy")],
                         [("100", "eve@pve!backup")])
        self.finish(eve.rest("POST", "/push", **job, remote_ns="back"))
        self.assertEqual(remote.fetch("download-decoded", ns="back", backup_type="vm", backup_id="100", backup_time=NOON,
                                      file_name=DISK), b"100")
        self.assertEqual(self.env.rest.get(self.path("own", "sync")), [])

    def test_a_pull_repairs_damaged_snapshots(self) -> None:
        rest, jobs, folder = self.env.rest, self.path("copy", "sync"), self.folder("copy")
        good, copy = self.create("good", storage="good"), self.create("copy")
        self.addCleanup(rest.delete, "/storage/good", force=1)
        disks = {name: os.urandom(3000) for name in ("1", "2", "3", "4", "5")}
        for name, disk in disks.items():
            good.back_up(name, NOON, disk)
        good.back_up("1", NOON + 1, b"newer")
        self.refused(400, "only with a pull", rest.post, jobs, id="out", remote="good", direction="push",
                     **{"resync-corrupt": 1})
        pull = {"store": "copy", "remote": "good", "remote_store": "good"}
        self.finish(copy.rest("POST", "/pull", **pull))
        for name in "145":
            (folder / copy.chunk_path(disks[name])).write_bytes(pbsblob.encode(b"other data"))
        (folder / "vm/2/2026-01-31T12:00:00Z" / DISK).write_bytes(b"no index")
        (folder / "vm/3/2026-01-31T12:00:00Z/index.json.blob").write_bytes(b"no manifest")
        self.assertRaisesRegex(TaskError, "failed for 5 snapshots", self.task, "copy", "verify")
        (folder / copy.chunk_path(disks["2"])).write_bytes(pbsblob.encode(b"the verification has not seen this"))
        for name in "45":
            good.must("DELETE", "groups", backup_type="vm", backup_id=name)
        good.back_up("5", NOON, b"another backup with the same name")

        self.finish(copy.rest("POST", "/pull", **pull))
        self.assertFalse((folder / copy.chunk_path(disks["1"])).exists())
        self.finish(copy.rest("POST", "/pull", **pull, resync_corrupt=1, group_filter="regex:vm/[123]"))
        self.assertTrue(all(copy.restore(name, NOON) == disks[name] for name in "123"))
        self.assertEqual([row["backup-id"] for row in copy.must("GET", "snapshots")
                          if row.get("verification", {}).get("state") == "failed"], ["4", "5"])

        self.env.atoll("datastore", "sync-create", "copy", "--id", "in", "--remote", "good", "--remote-ns", "/",
                       "--resync-corrupt", "1")
        for name in "45":
            self.task("copy", "change-owner", group=f"vm/{name}", owner="in@sync")
        upid = rest.post(jobs + "/in/run")
        self.assertRaisesRegex(TaskError, "1 snapshots or namespaces failed", rest.wait, upid)
        self.assertRegex("\n".join(rest.log_of(self.env.path("tasks", upid))),
                         "(?s)cannot repair vm/4/.*no usable copy.*vm/5/.*a different backup")
        self.assertRaisesRegex(TaskError, "failed for 2 snapshots", self.task, "copy", "verify")

    def test_groups_and_namespaces_move_and_change_their_owner(self) -> None:
        client, group = self.create("moved"), {"backup_type": "vm", "backup_id": "100"}
        for parent, name in (("", "old"), ("old", "deep")):
            client.must("POST", "namespace", parent=parent, name=name)
        client.back_up("100", NOON, b"first")
        client.back_up("100", NOON + 1, b"second", ns="old")
        client.back_up("101", NOON, b"below", ns="old/deep")
        client.must("PUT", "protected", protected=1, backup_time=NOON, **group)
        client.must("PUT", "group-notes", notes="kept", **group)
        for status, call, params in ((400, "move-group", group), (404, "move-group", {**group, "target_ns": "absent"}),
                                     (400, "move-namespace", {"ns": "old", "target_ns": "old/deep"})):
            self.assertEqual(client.ask("POST", call, **params)[0], status, params)
        kim = self.client("moved", self.make_token("kim@pve", "/datastore/moved/old", "PVEDatastoreAdmin"))
        self.assertEqual(kim.ask("POST", "move-namespace", ns="old", target_ns="new")[0], 403)
        self.assertEqual(kim.ask("POST", "move-group", target_ns="old", **group)[0], 403)

        def refused(text: str, call: str, **params: Any) -> None:
            self.assertRaisesRegex(TaskError, text, self.finish, client.ask("POST", call, **params))
        refused("already exists", "move-group", target_ns="old", merge_group=0, **group)
        refused("too deep", "move-namespace", ns="old", target_ns="a/b/c/d/e/f/g")
        self.env.atoll("datastore", "owner", "set", "moved", "--ns", "old", "--group", "vm/100", "--owner", "kim@pve")
        refused("another owner", "move-group", target_ns="old", **group)
        self.refused(400, "owner", self.task, "moved", "change-owner", group="vm/100", owner="nobody")
        self.assertRaisesRegex(TaskError, "does not exist", self.task, "moved", "change-owner", group="ct/1", owner="kim@pve")
        self.task("moved", "change-owner", group="vm/100", owner="kim@pve")

        with open(self.folder("moved") / ".atoll" / "gc.lock") as lock:  # as a garbage collection does
            fcntl.flock(lock, fcntl.LOCK_EX)
            upid = client.must("POST", "move-group", target_ns="old", **group)
            status = Path(self.env.node.state_dir, "tasks", "backup-agent", upid, "status")
            wait_for("the move to wait", 60, lambda: status.exists() and "waiting for the garbage" in status.read_text(), 0.1)
            self.assertEqual(client.times("100"), [NOON])
        self.env.rest.wait(upid)
        self.finish(client.ask("POST", "move-namespace", ns="old", target_ns="new"))
        self.assertEqual([row["ns"] for row in client.must("GET", "namespace")], ["", "new", "new/deep"])
        rows = client.must("GET", "snapshots", ns="new")
        self.assertEqual([(row["backup-time"], row["protected"], row["owner"]) for row in rows],
                         [(NOON + 1, False, "kim@pve"), (NOON, True, "kim@pve")])
        self.assertEqual((client.must("GET", "groups"), client.must("GET", "group-notes", ns="new", **group)), ([], "kept"))
        self.assertIn("removed 0 chunks", self.task("moved", "gc"))
        self.assertIn("3 snapshots passed", self.task("moved", "verify"))

    def test_the_server_lists_and_sends_single_files(self) -> None:
        client, folder, large = self.create("browsed"), self.folder("browsed"), os.urandom(900000)
        tree = {"etc": {"empty": b"", "hosts": b"localhost"}, "srv": {"large": large, "shared": Link("etc/hosts", True)}}
        for name, split, key in (("1", False, None), ("2", True, None), ("3", True, bytes(32))):
            write_snapshot(folder, f"ct/{name}/2026-01-31T12:00:00Z", Pxar(tree, split).indexes, key)
        subprocess.run(["chown", "-R", f"--reference={folder}", folder], check=True)

        def select(name: str, path: str) -> dict[str, Any]:
            return {"backup_type": "ct", "backup_id": name, "backup_time": NOON, "filepath": base64.b64encode(path.encode())}
        for name, top in (("1", "root.pxar.didx"), ("2", "root.mpxar.didx")):
            rows = client.must("GET", "catalog", **{**select(name, ""), "filepath": "root"})
            self.assertEqual([(row["text"], row["type"], row["leaf"]) for row in rows], [(top, "d", False)])
            for start, more in ((f"/{top}", {}), ("", {"archive_name": top})):
                row = client.must("GET", "catalog", **select(name, start + "/srv"), **more)[0]
                self.assertEqual((base64.b64decode(row["filepath"]).decode(), row["size"]), (start + "/srv/large", 900000))
                self.assertTrue(client.fetch("pxar-file-download", **select(name, start + "/srv/large"), **more) == large)
            self.assertEqual(client.fetch("pxar-file-download", **select(name, f"/{top}/etc/empty")), b"")
            packed = zipfile.ZipFile(io.BytesIO(client.fetch("pxar-file-download", **select(name, f"/{top}/srv"))))
            self.assertTrue((packed.read("srv/large"), packed.read("srv/shared")) == (large, b"localhost"))
            self.assertEqual(client.fetch("pxar-file-download", tar=1, **select(name, f"/{top}/etc"))[:4].hex(), "28b52ffd")
        other = self.client("browsed", self.make_token("sam@pve", "/datastore/browsed", "PVEDatastoreUser"))
        for call in ("catalog", "pxar-file-download"):
            for status, name, path in ((404, "1", "/root.pxar.didx/absent"), (404, "1", "/absent"), (400, "1", "/a/../b"),
                                       (400, "3", "/root.mpxar.didx/etc")):
                self.assertEqual(client.ask("GET", call, **select(name, path))[0], status, (call, path))
            self.assertEqual(other.ask("GET", call, **select("1", "/root.pxar.didx"))[0], 403)
        payload = Pxar(tree, True).indexes["root.ppxar.didx"]
        chunk_path(folder, pbsblob.digest(payload[700000:800000])).write_bytes(pbsblob.encode(b"x"))
        self.assertRaises(IncompleteRead, client.fetch, "pxar-file-download", **select("2", "/root.mpxar.didx/srv/large"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
