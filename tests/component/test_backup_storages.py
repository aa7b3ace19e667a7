#!/usr/bin/python3
"""Backups on storages of the types dir and pbs: lists, marks, pruning, secrets and keys. The server is the stand-in."""
import base64
import json
import os
import subprocess
import sys
import time
import unittest
import zlib
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase
from support.cli import atoll_command
from support.commands import sh
from support.paths import TOP
from support.rest import TaskError
from support.wait import wait_for

PLAIN_BLOB = bytes.fromhex("42ab3807be8370a1")
DAY, NOON = 86400, 1769860800  # 2026-01-31T12:00:00Z
SILENT_SERVER = "import socket, time; s = socket.create_server(('127.0.0.1', 18008)); print(flush=True); time.sleep(600)"


class BackupStorages(NodeCase):
    top: Path
    fingerprint: str

    @classmethod
    def serve(cls, *arguments: str) -> str:
        """Starts a Python program inside the node, which also ends it. Returns its first line."""
        server = subprocess.Popen(cls.env.node.enter(sys.executable, *arguments), stdout=subprocess.PIPE, text=True)
        cls.addClassCleanup(server.kill)
        assert server.stdout is not None
        return server.stdout.readline()

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.top = Path(cls.env.node.state_dir)
        wire = os.path.join(TOP, "tests", "formats", "pbswire.py")
        cls.fingerprint = cls.serve(wire, "serve", str(cls.top / "server"), "18007").split()[-1]

    def add_server(self, storage: str, **changes: Any) -> Any:
        settings = {"server": "127.0.0.1", "port": 18007, "datastore": "test", "username": "test@pbs", "password": "secret",
                    "fingerprint": self.fingerprint, **changes}
        return self.env.rest.post("/storage", storage=storage, type="pbs", **settings)

    def add_snapshot(self, folder: str, kind: str, name: str, when: int) -> None:
        path = self.top / "server" / "test" / folder / kind / name / time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(when))
        path.mkdir(parents=True)
        files = [{"filename": "index.json.blob", "size": 7, "crypt-mode": "none"}]
        data = json.dumps({"backup-time": when, "files": files, "unprotected": {}}).encode()
        (path / "index.json.blob").write_bytes(PLAIN_BLOB + zlib.crc32(data).to_bytes(4, "little") + data)

    def marks(self, storage: str, rules: str, **more: Any) -> list[str]:
        rows = self.env.rest.get(self.env.path("storage", storage, "prunebackups"), **{"prune-backups": rules}, **more)
        return [row["mark"] for row in rows]

    def test_archives_are_protected_and_pruned(self) -> None:
        rest, content = self.env.rest, self.env.path("storage", "archives", "content")
        prune = self.env.path("storage", "archives", "prunebackups")
        rest.post("/storage", storage="archives", type="dir", path=self.top / "archives", content="backup",
                  **{"max-protected-backups": 1})
        name = "vzdump-qemu-100-2026_01_{}-12_00_00".format
        dump = self.top / "archives" / "dump"
        for file in (*(name(day) + end for day in (28, 29, 30, 31) for end in (".vma.zst", ".log")), name(27) + "-mine.vma",
                     "vzdump-lxc-101-2026_01_01-00_00_00.tar.lzo"):
            (dump / file).touch()
        os.utime(dump / f"{name(27)}-mine.vma", (0, 0))
        rows = rest.get(content)
        self.assertEqual([(row["subtype"], row["format"]) for row in rows[:3]],
                         [("lxc", "tar.lzo"), ("qemu", "vma"), ("qemu", "vma.zst")])
        self.assertEqual(rows[-1]["ctime"], time.mktime((2026, 1, 31, 12, 0, 0, 0, 0, -1)))
        for _ in range(2):
            rest.put(f"{content}/backup/{name(28)}.vma.zst", protected=1)
        self.refused(500, "max-protected-backups", rest.put, f"{content}/backup/{name(29)}.vma.zst", protected=1)
        self.assertEqual(self.marks("archives", "keep-last=2"), ["keep", "keep", "remove", "protected", "renamed", "keep"])
        self.refused(400, "keep-all", self.marks, "archives", "keep-all=1,keep-last=1")

        owner = self.client("owner@pve", ("/storage/archives", "PVEDatastoreUser"), ("/vms/101", "PVEVMAdmin"))
        self.assertEqual([row["vmid"] for row in owner.get(prune)], [101])
        self.refused(403, "Datastore.Allocate", owner.delete, prune, **{"prune-backups": "keep-last=1"})
        self.refused(403, "VM.Backup", owner.delete, prune, vmid=100, **{"prune-backups": "keep-last=1"})

        rest.wait(rest.delete(prune))
        self.assertEqual(len(rest.get(content)), 6, "a storage without a retention keeps everything")
        self.env.atoll("storage", "set", "archives", "--prune-backups", "keep-last=2")
        self.env.atoll("storage", "backup", "prune", "archives")
        self.assertEqual(len(rest.get(content)), 5)
        self.assertEqual(list(dump.glob(name(29) + "*")), [])

    def test_snapshots_on_a_server_are_marked_and_pruned(self) -> None:
        rest, content = self.env.rest, self.env.path("storage", "server", "content")
        for day in range(3):
            self.add_snapshot("", "vm", "100", NOON - day * DAY)
        self.add_snapshot("", "host", "laptop", NOON)
        self.add_snapshot("ns/other", "ct", "100", NOON)
        self.refused(500, "cannot use the backup server", self.add_server, "server", password="wrong")
        self.refused(500, "fingerprint", self.add_server, "server", fingerprint=":".join(["00"] * 32))
        self.add_server("server")
        self.assertTrue(rest.get(self.env.path("storage", "server", "status"))["active"])
        oldest = "backup/vm/100/2026-01-29T12:00:00Z"
        rest.put(f"{content}/{oldest}", notes="a & b=ü\nsecond line", protected=1)
        self.assertEqual(rest.get(f"{content}/{oldest}")["notes"], "a & b=ü\nsecond line")
        with self.assertRaisesRegex(TaskError, "protected"):
            rest.wait(rest.delete(f"{content}/{oldest}"))
        rest.wait(rest.delete(self.env.path("storage", "server", "prunebackups"), **{"prune-backups": "keep-last=1"}))
        self.assertEqual([(row["format"], row["ctime"]) for row in rest.get(content)],
                         [("pbs-vm", NOON - 2 * DAY), ("pbs-vm", NOON)])
        self.refused(400, "has no volume like", rest.get, f"{content}/100/vm-100-disk-0.raw")
        self.refused(500, "images", rest.post, content, vmid=100, filename="vm-100-disk-0.raw", size="1M")
        rest.put("/storage/server", namespace="other")
        self.assertEqual([row["volid"] for row in rest.get(content)], ["server:backup/ct/100/2026-01-31T12:00:00Z"])

    def test_secrets_stay_out_of_the_settings_and_no_key_is_lost(self) -> None:
        rest = self.env.rest
        self.refused(400, "autogen", self.add_server, "vault", **{"encryption-key": "hunter2"})
        first = self.add_server("vault", **{"encryption-key": "autogen"})["config"]["encryption-key"]
        fingerprint = json.loads(first)["fingerprint"]
        self.assertEqual(rest.get("/storage/vault")["encryption-key"], fingerprint)
        sh("openssl genrsa 2048 2>/dev/null | openssl rsa -pubout -out master.pem 2>/dev/null", str(self.top))
        rest.put("/storage/vault", **{"master-pubkey": base64.encodebytes((self.top / "master.pem").read_bytes()).decode()})
        rest.put("/storage/vault", **{"master-pubkey": "1", "encryption-key": fingerprint})
        self.refused(400, "RSA", rest.put, "/storage/vault", **{"master-pubkey": "bm90IGEga2V5"})
        settings = self.env.atoll("store", "show", "storage.cfg").stdout
        for secret in ("secret", json.loads(first)["data"], "BEGIN"):
            self.assertNotIn(secret, settings + self.env.log_text("storage-agent"))
        second = rest.put("/storage/vault", **{"encryption-key": "autogen"})["config"]["encryption-key"]
        lines = self.env.atoll("storage", "key", "list", "vault", "--output", "table").stdout.splitlines()
        self.assertEqual([json.loads(line) for line in lines], [json.loads(second), json.loads(first)])
        rest.delete("/storage/vault")
        self.assertNotEqual(self.env.atoll("store", "show", "priv/storage/vault.pw", check=False).returncode, 0)
        (self.top / "saved.key").write_text(json.dumps(json.loads(first), indent=2), encoding="utf-8-sig", newline="\r\n")
        self.add_server("vault")
        self.env.atoll("storage", "set", "vault", "--encryption-key", f"@{self.top}/saved.key")
        self.assertEqual([(row["fingerprint"], row["current"]) for row in rest.get("/storage/vault/keys")],
                         [(fingerprint, 1), (json.loads(second)["fingerprint"], 0)])

    def test_a_silent_server_delays_no_other_storage(self) -> None:
        rest = self.env.rest
        self.serve("-c", SILENT_SERVER)
        self.add_server("silent", port=18008, disable=1)
        self.addCleanup(rest.delete, "/storage/silent", force=1)
        rest.put("/storage/silent", disable=0)
        command = self.env.node.enter(*atoll_command(self.env.node.run_dir, "storage", "volume", "list", "silent"))
        waiting = [subprocess.Popen(command, stderr=subprocess.DEVNULL) for _ in range(6)]
        for process in waiting:
            self.addCleanup(process.kill)
        wait_for("a connection", 20, lambda: "ESTAB" in self.env.run("ss", "-Htn", "dport = 18008").stdout)
        self.assertIn("silent", [row["storage"] for row in rest.get(self.env.path("storage"))])
        self.assertNotIn(0, [process.wait(60) for process in waiting])
        self.assertFalse(rest.get(self.env.path("storage", "silent", "status"))["active"])
        self.assertNotEqual(subprocess.run(command, stderr=subprocess.DEVNULL, timeout=5).returncode, 0)  # it is known now


if __name__ == "__main__":
    unittest.main()
