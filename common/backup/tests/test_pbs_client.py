#!/usr/bin/python3
"""The client library against the independent server of tests/formats/pbswire.py, and atoll-recover on its folder."""
import json
import os
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

TOP = Path(__file__).resolve().parents[3]
BUILD = Path(os.environ.get("ATL_BUILD_DIR", TOP / "build/dev"))
sys.path.insert(0, str(TOP / "tests"))
from support.snapshots import Link, Pxar, chunk_path, key_file, pbsblob, write_snapshot  # noqa: E402

CHUNK = 4 << 20
KEY, OTHER_KEY = bytes(range(32)), bytes(32)
NOISE = random.Random(1).randbytes(CHUNK)
IMAGE = NOISE + bytes(CHUNK) + NOISE + b"text " * 1000


class StandIn(unittest.TestCase):
    """One server for all cases. Each case has its own group."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        server = cls.enterClassContext(subprocess.Popen(
            [sys.executable, "-B", TOP / "tests/formats/pbswire.py", "serve", cls.folder, "0"],
            stdout=subprocess.PIPE, text=True))
        cls.addClassCleanup(server.kill)
        address, _, fingerprint = server.stdout.readline().split()
        cls.server = {"port": address.rsplit(":", 1)[1], "fingerprint": fingerprint}
        cls.store, cls.file = cls.folder / "test", cls.folder / "file"

    def run_probe(self, command: str, **options: Any) -> subprocess.CompletedProcess:
        options = {**self.server, "id": self._testMethodName, "time": 1, "name": "disk.img.fidx", "file": self.file, **options}
        if "key" in options:
            options["key"] = key_file(options["key"])
        words = [f"{name}={value}" for name, value in options.items() if value is not None]
        return subprocess.run([BUILD / "common/backup/tests/pbs_probe", command, *words], capture_output=True, text=True,
                              timeout=120)

    def probe(self, command: str, **options: Any) -> dict[str, int]:
        result = self.run_probe(command, **options)
        self.assertEqual(result.returncode, 0, result.stderr)
        return json.loads(result.stdout or "{}")

    def refusal(self, command: str, **options: Any) -> str:
        result = self.run_probe(command, **options)
        self.assertEqual(result.returncode, 1, result.stderr)
        return result.stderr

    def back_up(self, data: bytes, **options: Any) -> dict[str, int]:
        self.file.write_bytes(data)
        return self.probe("backup", **options)

    def check_restore(self, data: bytes, **options: Any) -> dict[str, int]:
        progress = self.probe("restore", **options)
        self.assertTrue(self.file.read_bytes() == data, "the restored bytes differ")
        return progress

    def snapshot(self, time: int = 1) -> Path:
        return self.store / "vm" / self._testMethodName / f"1970-01-01T00:00:{time:02}Z"

    def chunk(self, digest: bytes) -> Path:
        return chunk_path(self.store, digest)


class Client(StandIn):
    def test_an_encrypted_image_is_readable_for_the_independent_program(self) -> None:
        self.assertEqual(self.back_up(IMAGE, key=KEY), {"done": len(IMAGE), "zero": CHUNK, "reused": CHUNK, "incremental": 0})
        manifest = json.loads(pbsblob.decode((self.snapshot() / "index.json.blob").read_bytes()))
        self.assertEqual(manifest["signature"], pbsblob.signature(manifest, KEY))
        self.assertEqual(pbsblob.decode((self.snapshot() / "guest.conf.blob").read_bytes(), KEY), b"memory: 64\n")
        for start, end, digest in pbsblob.read_index((self.snapshot() / "disk.img.fidx").read_bytes()):
            blob = self.chunk(digest).read_bytes()
            self.assertIn(blob[:8], (pbsblob.CRYPT, pbsblob.CRYPT_Z))
            self.assertTrue(pbsblob.decode(blob, KEY) == IMAGE[start:end] and digest == pbsblob.digest(IMAGE[start:end], KEY))
        progress = self.check_restore(IMAGE, key=KEY)
        self.assertEqual((progress["zero"], progress["reused"]), (CHUNK, CHUNK))
        self.check_restore(IMAGE, key=KEY, view=1)
        self.assertIn(pbsblob.fingerprint(KEY), self.refusal("restore"))
        self.assertRegex(self.refusal("restore", key=OTHER_KEY),
                         f"wrong key.*{pbsblob.fingerprint(KEY)}.*{pbsblob.fingerprint(OTHER_KEY)}")

    def test_chunks_that_are_hashed_in_groups_keep_their_place_and_their_check(self) -> None:
        chunks = [bytes([number % 43]) * CHUNK for number in range(46)] + [b"end"]
        data = b"".join(chunks)
        self.assertEqual(self.back_up(data, key=KEY),
                         {"done": len(data), "zero": 2 * CHUNK, "reused": 2 * CHUNK, "incremental": 0})
        digests = [digest for _, _, digest in pbsblob.read_index((self.snapshot() / "disk.img.fidx").read_bytes())]
        self.assertEqual(digests, [pbsblob.digest(chunk, KEY) for chunk in chunks])
        self.check_restore(data, key=KEY)
        self.chunk(digests[9]).write_bytes(self.chunk(digests[10]).read_bytes())
        self.assertRegex(self.refusal("restore", key=KEY), f"chunk {digests[9].hex()} of disk.img.fidx: .* digest")
        self.assertFalse(self.file.read_bytes()[9 * CHUNK:10 * CHUNK].strip(b"\0"), "the restore wrote the wrong chunk")

    def test_dirty_chunks_count_only_since_the_last_snapshot_with_the_same_key(self) -> None:
        first, second = b"a" * CHUNK + b"b" * 9, b"a" * CHUNK + b"c" * 9
        self.back_up(first)
        self.assertEqual(self.back_up(second, time=2, dirty="01", since=1),
                         {"done": 9, "zero": 0, "reused": 0, "incremental": 1})
        self.assertEqual(self.back_up(second, time=3, dirty="00", since=2)["done"], 0)
        self.check_restore(second, time=3)
        stale = self.back_up(first, time=4, dirty="00", since=2)
        self.assertEqual((stale["incremental"], stale["reused"]), (0, CHUNK))
        keyed = self.back_up(first, time=5, dirty="00", since=4, key=KEY)
        self.assertEqual((keyed["incremental"], keyed["reused"]), (0, 0))
        self.assertEqual(self.back_up(first + b"grown", time=6, dirty="00", since=5, key=KEY)["incremental"], 0)

    def test_a_stream_reuses_and_splices_chunks(self) -> None:
        stream, data = {"name": "root.pxar.didx", "average": 4096, "key": KEY}, NOISE[:700000]
        self.back_up(data, **stream)
        self.assertGreater(self.back_up(b"shift" + data, time=2, **stream)["reused"], 650000)
        self.assertEqual(self.back_up(b"new", time=3, splice=1, **stream)["reused"], len(data) + 5)
        self.check_restore(b"newshift" + data, time=3, in_order=1, **stream)
        self.check_restore(b"newshift" + data, time=3, view=1, **stream)
        self.back_up(b"", time=4, **stream)
        self.check_restore(b"", time=4, **stream)

    def test_damage_is_named(self) -> None:
        self.back_up(b"precious")
        digest = pbsblob.digest(b"precious")
        self.chunk(digest).write_bytes(pbsblob.encode(b"replaced"))
        for view in (0, 1):
            self.assertRegex(self.refusal("restore", view=view), f"chunk {digest.hex()} of disk.img.fidx: .* digest")
        (self.snapshot() / "disk.img.fidx").write_bytes(pbsblob.fixed_index(8, [pbsblob.digest(b"replaced")]))
        self.assertIn("disk.img.fidx: the index does not match the manifest", self.refusal("restore"))
        self.assertEqual(self.back_up(b"whole...", time=2, dirty="0", since=1)["incremental"], 0)

    def test_a_cancelled_backup_leaves_no_snapshot(self) -> None:
        self.file.write_bytes(IMAGE)
        self.assertIn("CANCELLED", self.refusal("backup", cancel=1))
        self.assertFalse((self.snapshot() / "index.json.blob").exists())

    def test_a_password_gives_notes_protection_and_deletion(self) -> None:
        login = {"user": "test@pbs", "ns": "a/b"}
        self.back_up(b"1", **login)
        self.back_up(b"2", time=2, **login)
        self.assertEqual(self.probe("annotate", time=2, notes="a&b=c+d\n한글", protected=1, **login),
                         {"count": 2, "time": 2, "protected": 1, "finished": 1})
        self.assertIn("snapshot is protected", self.refusal("delete", time=2, **login))
        self.probe("delete", **login)
        self.assertEqual(self.probe("annotate", time=2, notes="x", **login)["count"], 1)
        self.assertIn("UNAUTHENTICATED", self.refusal("delete", password="wrong", **login))

    def test_an_untrusted_or_silent_server_is_refused(self) -> None:
        for fingerprint in (None, ":".join(["00"] * 32)):
            self.assertRegex(self.refusal("delete", fingerprint=fingerprint), "UNAVAILABLE.*" + self.server["fingerprint"])
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.assertIn("DEADLINE", self.refusal("delete", port=silent.getsockname()[1], timeout_ms=1500))


class Recover(StandIn):
    def recover(self, command: str, *operands: Any, key: Path | None = None, status: int = 0) -> bytes:
        options = ["--key", key] if key else []
        result = subprocess.run([BUILD / "bin/atoll-recover", *options, command, self.store, *operands], capture_output=True,
                                timeout=120)
        self.assertEqual(result.returncode, status, result.stderr)
        return result.stderr if status else result.stdout

    def test_the_store_and_the_master_key_are_enough(self) -> None:
        master, key, target = self.folder / "master.pem", self.folder / "key.json", self.folder / "disk.raw"
        subprocess.run(["openssl", "genrsa", "-out", master, "3072"], check=True, capture_output=True)
        public = subprocess.run(["openssl", "rsa", "-in", master, "-pubout"], check=True, capture_output=True, text=True).stdout
        self.back_up(IMAGE, key=KEY, master=public, ns="lab/a", id="100")
        name = "ns/lab/ns/a/vm/100/1970-01-01T00:00:01Z"
        self.assertIn(name.encode(), self.recover("list"))
        self.assertIn(f"disk.img.fidx\t{len(IMAGE)}\tencrypt".encode(), self.recover("files", name))
        self.assertIn(b"missing key", self.recover("verify", name, status=1))
        key.write_bytes(self.recover("key", name, master))
        self.recover("restore", name, "disk.img.fidx", target, key=key)
        self.assertIn(b"File exists", self.recover("restore", name, "guest.conf.blob", target, key=key, status=1))
        self.assertTrue(target.read_bytes() == IMAGE == self.recover("restore", name, "disk.img.fidx", "-", key=key))
        self.assertEqual(self.recover("restore", name, "guest.conf.blob", "-", key=key), b"memory: 64\n")
        self.assertIn(f"{name}\tok".encode(), self.recover("verify", key=key))
        digest = pbsblob.digest(NOISE, KEY)
        self.chunk(digest).unlink()
        self.assertIn(digest.hex().encode(), self.recover("verify", key=key, status=1))
        self.recover("restore", name, "disk.img.fidx", self.folder / "part.raw", key=key, status=1)
        self.assertFalse((self.folder / "part.raw").exists())

    def test_each_snapshot_is_read_with_its_key_and_a_missing_key_is_no_damage(self) -> None:
        self.store, keys = self.folder / "keyed", self.folder / "keys"
        for vmid, key in enumerate((KEY, OTHER_KEY)):
            write_snapshot(self.store, f"vm/{vmid}/2026-01-31T11:00:00Z", {"disk.img.fidx": b"disk"}, key)
        texts = [key_file(KEY), key_file(OTHER_KEY)]
        for text in ("\n".join(texts), json.dumps([{"key": text} for text in texts])):
            keys.write_text(text)
            self.assertEqual(self.recover("verify", key=keys).count(b"\tok"), 2)
        keys.write_text(texts[1])
        self.assertRegex(self.recover("verify", key=keys, status=1), rb"(?s)vm/0/\S+ not checked.*with errors: 0;")

    def test_a_locked_master_key_asks_for_its_passphrase(self) -> None:
        master = self.folder / "locked.pem"
        subprocess.run(["openssl", "genrsa", "-aes256", "-passout", "pass:open", "-out", master, "3072"], check=True,
                       capture_output=True)
        public = subprocess.check_output(["openssl", "rsa", "-in", master, "-passin", "pass:open", "-pubout"], text=True)
        self.back_up(b"disk", key=KEY, master=public, id="101")
        self.addCleanup(shutil.rmtree, self.store / "vm/101")
        self.assertIn(b"--passphrase-file", self.recover("key", "vm/101/1970-01-01T00:00:01Z", master, status=1))

    def test_a_file_archive_is_unpacked(self) -> None:
        tree = {"etc": {"hosts": b"localhost"}, "srv": {"large": NOISE[:300000], "shared": Link("etc/hosts", True)}}
        for vmid, archive in enumerate(("root.pxar.didx", "root.mpxar.didx")):
            name, whole, part = f"ct/{vmid}/2026-01-31T11:00:00Z", self.folder / f"whole{vmid}", self.folder / f"part{vmid}"
            write_snapshot(self.store, name, Pxar(tree, "mpxar" in archive).indexes)
            self.recover("extract", name, archive, whole)
            self.assertTrue((whole / "srv/large").read_bytes() == NOISE[:300000])
            self.assertTrue((whole / "srv/shared").samefile(whole / "etc/hosts"))
            self.recover("extract", name, archive, part, "/srv")
            self.assertEqual((part / "shared").read_bytes(), b"localhost")


if __name__ == "__main__":
    unittest.main()
