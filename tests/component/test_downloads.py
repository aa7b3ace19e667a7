#!/usr/bin/python3
"""download-url and query-url-metadata, against servers on the node's loopback interface."""
import bz2
import gzip
import hashlib
import lzma
import os
import random
import subprocess
import tarfile
import threading
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.node import NodeEnv
from support.publisher import Publisher, Request, make_certificate, trust
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for_api

ISO = random.Random(1).randbytes(3 << 20)
SUM = {"checksum": hashlib.sha256(ISO).hexdigest(), "checksum-algorithm": "sha256"}


class Downloads(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        guests.make_storage(cls.rest, cls.env.node, cls.env.quiet)
        cls.folder = Path(cls.env.node.state_dir, "local")

    def setUp(self) -> None:
        self.server = self.publish()
        self.rest.put("/cluster/options", **{"download-allow": "127.0.0.1", "delete": "http_proxy"})
        self.addCleanup(lambda: [file.unlink() for file in self.files()])

    def publish(self, **options: Any) -> Publisher:
        server = Publisher(self.env, **options)
        self.addCleanup(server.stop)
        server.files["/a.iso"] = ISO
        return server

    def files(self) -> list[Path]:
        return [file for file in self.folder.rglob("*") if file.is_file()]

    def begin(self, url: str, storage: str = "local", **more: Any) -> str:
        url = self.server.url + url if url.startswith("/") else url
        return self.rest.post(self.env.path("storage", storage, "download-url"),
                              **{"url": url, "content": "iso", "filename": "a.iso", **more})

    def download(self, url: str, **more: Any) -> str:
        """Returns the log, and removes the file."""
        upid = self.begin(url, **more)
        self.rest.wait(upid)
        (file,) = self.files()
        self.assertEqual((file.name, file.read_bytes() == ISO), ("a.iso", True))
        file.unlink()
        return "\n".join(line["t"] for line in self.rest.get(self.env.path("tasks", upid, "log"), limit=1000))

    def assert_fails(self, cause: str, url: str, **more: Any) -> None:
        with self.assertRaisesRegex(TaskError, cause):
            self.rest.wait(self.begin(url, **more))
        self.assertEqual(self.files(), [])

    def query(self, url: str, **more: Any) -> dict[str, Any]:
        return self.rest.get(self.env.path("query-url-metadata"), url=url, **more)

    def test_a_file_arrives_after_redirects_and_no_secret_is_logged(self) -> None:
        self.server.files["/first"] = lambda request: request.answer(302, b"x" * 100000, {"Location": "second"})
        self.server.files["/second"] = lambda request: request.answer(307, headers={"Location": "/a.iso?key=hunter2"})
        log = self.download(self.server.url.replace("//", "//ann:hunter2@") + "/first?token=hunter2", **SUM)
        self.assertRegex(log, r"3\.0 MiB of 3\.0 MiB \(100%\)(?s:.*)checksum verified")
        self.assertNotIn("hunter2", log)
        self.assertEqual(self.env.run("grep", "-rl", "hunter2", self.env.node.state_dir, check=False).stdout, "")

    def test_every_algorithm_and_compression(self) -> None:
        def pack(program: str) -> bytes:
            return subprocess.run([program, "-c"], input=ISO, capture_output=True, check=True).stdout
        packed = {"gz": gzip.compress(ISO, 1), "bz2": bz2.compress(ISO, 1), "xz": lzma.compress(ISO, preset=0),
                  "zst": pack("zstd"), "lzo": pack("lzop")}
        for (compression, content), algorithm in zip(packed.items(), ("md5", "sha1", "sha224", "sha384", "sha512")):
            self.server.files["/packed"] = content
            checksum = {"checksum": hashlib.new(algorithm, content).hexdigest().upper(), "checksum-algorithm": algorithm}
            self.download("/packed", compression=compression, **checksum)

    def test_a_broken_connection_is_resumed(self) -> None:
        self.server.files["/shaky"] = lambda request: request.send_file(ISO, cut=1 << 20)
        self.download("/shaky")
        self.assertEqual([request.headers["Range"] for request in self.server.requests],
                         [None, f"bytes={1 << 20}-", f"bytes={2 << 20}-"])

    def test_parts_of_two_files_are_never_joined(self) -> None:
        versions = iter([(ISO[::-1], 1 << 20), (ISO, None)])
        self.server.files["/changing"] = lambda request: request.send_file(*next(versions))
        self.assertIn("from its beginning", self.download("/changing"))
        plain = iter([(ISO[::-1], 1 << 20), (ISO, None)])  # this server knows no ranges and no validator

        def answer_plainly(request: Request) -> None:
            body, cut = next(plain)
            request.answer(200, body, cut=cut)
        self.server.files["/changing"] = answer_plainly
        self.download("/changing")

    def test_a_bad_download_names_its_cause_and_leaves_no_file(self) -> None:
        self.server.files.update({
            "/cut": lambda request: request.answer(200, ISO, cut=1000), "/damaged": ISO[:-1] + b"?", "/empty": b"",
            "/page": b"<!DOCTYPE html><title>Log in</title>", "/cut.gz": gzip.compress(ISO, 1)[:-100],
            "/loop": lambda request: request.answer(302, headers={"Location": "/loop"}),
            "/file": lambda request: request.answer(302, headers={"Location": f"file://{__file__}"})})
        self.assert_fails("cut after 1000 bytes", "/cut")
        self.assert_fails("checksum mismatch", "/damaged", **SUM)
        self.assert_fails("status 404: the file does not exist", "/missing")
        self.assert_fails("empty file", "/empty")
        self.assert_fails("web page", "/page")
        self.assert_fails("cannot unpack the download: gzip", "/cut.gz", compression="gz")
        self.assert_fails("more than 10 times", "/loop")
        self.assert_fails("cannot use file://", "/file")
        image = f"{self.env.folder}/linked.qcow2"
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", "-u", "-b", __file__, "-F", "raw", image, "1M"], check=True)
        self.server.files["/linked"] = Path(image).read_bytes()
        self.assert_fails("depends on another file", "/linked", content="import", filename="a.qcow2")
        for field, wrong in (("filename", {"filename": "../a.iso"}), ("filename", {"filename": "a.exe"}),
                             ("checksum", {**SUM, "checksum": "abc"}), ("url", {"url": "ftp://127.0.0.1/a.iso"})):
            with self.assertRaises(ApiError) as refusal:
                self.rest.post(self.env.path("storage", "local", "download-url"),
                               **{"url": self.server.url, "content": "iso", "filename": "a.iso", **wrong})
            self.assertEqual((refusal.exception.status, list(refusal.exception.errors)), (400, [field]))

    def test_a_template_must_be_a_tar_archive(self) -> None:
        given = Path(self.env.folder, "given")
        given.write_bytes(ISO)
        archive = Path(self.env.folder, "archive")
        with tarfile.open(archive, "w") as out:
            out.add(given, "file")
        tar, cut = archive.read_bytes(), lzma.compress(ISO[:2000])[:100]

        def download(data: bytes) -> None:
            self.server.files["/t"] = data
            self.rest.wait(self.begin("/t", content="vztmpl", filename="t.tar.gz"))

        def upload(data: bytes) -> None:
            given.write_bytes(data)
            self.rest.wait(self.rest.upload(self.env.name, "local", "vztmpl", str(given), name="t.tar.gz"))
        for send in (download, upload):
            for cause, data in (("not a tar archive;", ISO), ("not a tar archive;", gzip.compress(b"text")),
                                ("not a tar archive but zip", b"PK\3\4" + ISO), ("cannot unpack the template: xz", cut),
                                ("not a tar archive but qcow2", gzip.compress(b"QFI\xfb" + ISO, 1))):
                with self.assertRaisesRegex(TaskError, cause):
                    send(data)
                self.assertEqual(self.files(), [])
            zstd = subprocess.run(["zstd"], input=tar, capture_output=True, check=True).stdout
            for data in (tar, gzip.compress(tar, 1), lzma.compress(tar, preset=0), bz2.compress(tar, 1), zstd):
                send(data)
                (file,) = self.files()
                self.assertTrue(file.read_bytes() == data)
                file.unlink()

    def test_an_iso_image_that_is_still_compressed_gets_a_warning(self) -> None:
        self.server.files["/a.gz"] = gzip.compress(ISO)
        path = self.env.path("tasks", self.begin("/a.gz"), "status")
        status = wait_for_api("the download", 60, lambda: self.rest.get(path).get("exitstatus"))
        self.assertEqual((status, self.rest.get(path)["warned"]), ("OK", 1))

    def test_an_oversized_download_does_not_fill_the_storage(self) -> None:
        small = f"{self.env.folder}/small"
        self.env.run("sh", "-c", f"mkdir {small} && mount -t tmpfs -o size=2m small {small}")
        self.rest.post("/storage", storage="small", type="dir", path=small, content="iso")

        def send_without_length(request: Request) -> None:
            request.close_connection = True
            request.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + ISO)
        self.server.files.update({"/endless": send_without_length, "/bomb": gzip.compress(b"x" * (8 << 20))})
        for url, more in (("/a.iso", {}), ("/endless", {}), ("/bomb", {"compression": "gz"})):
            self.assert_fails("not enough space", url, storage="small", **more)
            self.assertEqual(self.env.run("find", small, "-type", "f").stdout, "")

    def test_an_existing_file_is_kept(self) -> None:
        self.rest.wait(self.begin("/a.iso"))
        self.rest.wait(self.begin("/missing", **SUM))
        with self.assertRaisesRegex(TaskError, "refusing to override existing file"):
            self.rest.wait(self.begin("/a.iso"))

    def begin_stalled(self) -> tuple[str, threading.Event, str]:
        """Returns the task, the event that lets the server go on, and the pid of atoll-fetch inside the node."""
        released = threading.Event()
        self.addCleanup(released.set)

        def stall(request: Request) -> None:
            request.answer(200, ISO, cut=1 << 20)
            released.wait(120)
            request.wfile.write(ISO[1 << 20:])
        self.server.files["/slow"] = stall
        upid = self.begin("/slow")
        wait_for_api("the first bytes", 60, lambda: [file for file in self.files() if file.stat().st_size == 1 << 20])
        return upid, released, self.env.run("pgrep", "-x", "atoll-fetch").stdout.strip()

    def test_it_runs_without_privileges_and_can_be_stopped(self) -> None:
        upid, _, pid = self.begin_stalled()
        status = self.env.run("cat", f"/proc/{pid}/status").stdout
        for line in ("Uid:" + "\t65534" * 4, "Gid:" + "\t65534" * 4, "CapPrm:\t" + "0" * 16, "NoNewPrivs:\t1"):
            self.assertIn(line, status)
        self.rest.delete(self.env.path("tasks", upid))
        with self.assertRaisesRegex(TaskError, "stopped"):
            self.rest.wait(upid)
        self.assertEqual(self.files(), [])

    def test_a_killed_task_leaves_nothing(self) -> None:
        upid, _, _ = self.begin_stalled()
        self.env.run("pkill", "-KILL", "-f", f"[-]-task .*{upid[:upid.index(':download')]}")
        wait_for_api("the file to go", 60, lambda: not self.files())
        wait_for_api("the program to end", 60, lambda: not self.env.run("pgrep", "-x", "atoll-fetch", check=False).stdout)

    def test_a_download_survives_its_agent(self) -> None:
        upid, released, _ = self.begin_stalled()
        self.env.wait_restarted(self.env.kill("storage-agent"), 60)
        self.rest.get(self.env.path("storage", "local", "content"))
        released.set()
        self.rest.wait(upid)
        self.assertEqual([file.read_bytes() == ISO for file in self.files()], [True])

    def test_internal_addresses_need_the_consent_of_the_administrator(self) -> None:
        other = self.publish(address="127.0.0.2")
        own = self.publish(address=self.env.node.address)
        self.server.files["/away"] = lambda request: request.answer(302, headers={"Location": f"{other.url}/a.iso"})
        self.assert_fails("127.0.0.2 is a loopback address.*download-allow", "/away")
        self.rest.put("/cluster/options", **{"download-allow": "private"})
        self.assert_fails("an address of this node", f"{own.url}/a.iso")
        for host in ("localhost", "2130706433", "[::ffff:127.0.0.1]"):
            with self.assertRaisesRegex(ApiError, "loopback address") as refusal:
                self.query(self.server.url.replace("127.0.0.1", host) + "/a.iso")
            self.assertEqual(refusal.exception.status, 403)
        self.assertEqual((other.requests, own.requests, len(self.server.requests)), ([], [], 1))
        self.rest.put("/cluster/options", **{"download-allow": "private,127.0.0.0/8"})
        self.download("/away")

    def test_the_proxy_gets_the_allowed_requests(self) -> None:
        proxy = self.publish(address="127.0.0.3")
        proxy.files[f"{self.server.url}/by-proxy"] = ISO
        self.rest.put("/cluster/options", http_proxy=proxy.url.replace("//", "//ann:secret@"))
        self.download("/by-proxy")
        self.assert_fails("127.0.0.3 is a loopback address", f"{proxy.url}/a.iso")
        self.assertEqual([request.headers["Proxy-Authorization"] for request in proxy.requests], ["Basic YW5uOnNlY3JldA=="])

    def test_certificates_are_checked(self) -> None:
        tls = make_certificate(self.env.folder, "mirror")
        mirror = self.publish(tls=tls)
        mirror.files["/plain"] = lambda request: request.answer(302, headers={"Location": f"{self.server.url}/a.iso"})
        self.assert_fails("does not trust the certificate", f"{mirror.url}/a.iso")
        self.download(f"{mirror.url}/a.iso", **{"verify-certificates": 0})
        trust(self.env, tls[0])
        self.download(f"{mirror.url}/a.iso")
        self.assert_fails("without TLS", f"{mirror.url}/plain")
        self.download(f"{mirror.url}/plain", **SUM)

    def test_metadata(self) -> None:
        def refuse_head(request: Request) -> None:
            if request.command == "HEAD":
                request.answer(405)
            else:
                request.send_file(ISO)
        named = {"Content-Disposition": 'attachment; filename="../b c.iso"', "Content-Type": "application/x-iso; a=b"}
        self.server.files.update({"/only%20get.iso": refuse_head, "/named": lambda request: request.answer(200, b"abc", named)})
        self.assertEqual(self.query(f"{self.server.url}/a.iso?x=1"),
                         {"filename": "a.iso", "size": len(ISO), "mimetype": "application/octet-stream"})
        self.assertEqual(self.query(f"{self.server.url}/only get.iso"), {"filename": "only get.iso", "size": len(ISO)})
        self.server.files["/latest"] = lambda request: request.answer(302, b"", {"Location": "a.iso?x=1"})
        self.assertEqual(self.query(f"{self.server.url}/latest")["filename"], "a.iso")
        self.assertEqual(self.query(f"{self.server.url}/named"),
                         {"filename": "b c.iso", "size": 3, "mimetype": "application/x-iso"})

    def test_a_download_needs_both_privileges(self) -> None:
        self.rest.post("/access/users", userid="ann@pve", password="long enough")
        self.rest.post("/access/roles", roleid="Network", privs="Sys.AccessNetwork")
        ann = Rest(self.env.node.url, self.env.ca)
        ann.login("ann@pve", "long enough")
        params = {"url": f"{self.server.url}/a.iso", "content": "iso", "filename": "a.iso"}
        for path, role in (("/storage/local", "PVEDatastoreAdmin"), (f"/nodes/{self.env.name}", "Network")):
            with self.assertRaisesRegex(ApiError, "Permission check failed"):
                ann.post(self.env.path("storage", "local", "download-url"), **params)
            with self.assertRaisesRegex(ApiError, "Permission check failed"):
                ann.get(self.env.path("query-url-metadata"), url=params["url"])
            self.rest.put("/access/acl", path=path, users="ann@pve", roles=role)
        ann.wait(ann.post(self.env.path("storage", "local", "download-url"), **params))
        self.assertEqual([os.stat(file).st_mode & 0o777 for file in self.files()], [0o644])


if __name__ == "__main__":
    unittest.main(verbosity=2)
