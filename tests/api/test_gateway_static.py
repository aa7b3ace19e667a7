#!/usr/bin/python3
"""The gateway serves the files of the web page: encodings, caching, security headers and replaced files."""
import gzip
import http.client
import tempfile
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support.commands import run
from support.gateway import Gateway
from support.wait import wait_for

HTML = {"Accept": "text/html,application/xhtml+xml;q=0.9,*/*;q=0.8"}
SCRIPT = "/assets/main-A1B2C3D4.js"
SOURCE = b"console.log(1);" * 1000
FILES = {"index.html": b"<p>index", "console.html": b"<p>console", "key.pem": b"not a type of the page",
         "docs/index.html": b"<p>manual", "docs/internals/decisions/one.html": b"<p>one",
         SCRIPT[1:]: SOURCE, SCRIPT[1:] + ".gz": gzip.compress(SOURCE), SCRIPT[1:] + ".br": b"stands for brotli"}


class Static(unittest.TestCase):
    folder: Path
    gateway: Gateway

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="atl-web-"))) / "web"
        (cls.folder.parent / "outside.txt").write_text("outside", encoding="ascii")
        for name, content in FILES.items():
            (cls.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (cls.folder / name).write_bytes(content)
        cls.gateway = Gateway("--web", str(cls.folder))
        cls.addClassCleanup(cls.gateway.close)

    def setUp(self) -> None:
        self.link = http.client.HTTPSConnection("127.0.0.1", self.gateway.port, context=self.gateway.context, timeout=30)
        self.addCleanup(self.link.close)

    def get(self, path: str, headers: dict[str, str] | None = None) -> tuple[int, http.client.HTTPMessage, bytes]:
        self.link.request("GET", path, headers=headers or {})
        answer = self.link.getresponse()
        return answer.status, answer.headers, answer.read()

    def test_a_browser_gets_the_page_at_every_place(self) -> None:
        for path in ("/", "/guest/100/summary", "/storage/local.1/iso", "/?console=kvm&vmid=100"):
            status, headers, body = self.get(path, HTML)
            self.assertEqual((status, body, headers.get_all("cache-control")), (200, FILES["index.html"], ["no-cache"]))
            self.assertIn("style-src 'self'; frame-ancestors 'none'", headers["content-security-policy"])
            self.assertEqual(headers["x-content-type-options"], "nosniff")
        self.assertIn("frame-ancestors 'self'", self.get("/console.html?vmid=100", HTML)[1]["content-security-policy"])
        self.assertIn(b"The API is at /api2/json", self.get("/")[2])
        self.assertEqual(self.get("/assets/main-GONE.js", HTML)[0], 404)
        self.assertEqual(self.get("/api2/json/guests", HTML)[0], 501)
        for path in ("/guests", "/key.pem", "/../outside.txt", "/assets/%2e%2e/%2e%2e/outside.txt"):
            self.assertEqual(self.get(path)[0], 404, path)

    def test_the_manual_is_below_docs(self) -> None:
        status, headers, _ = self.get("/docs", HTML)
        self.assertEqual((status, headers["location"]), (301, "/docs/"))
        self.assertEqual(self.get("/docs/", HTML)[2], b"<p>manual")
        self.assertEqual(self.get("/docs/internals/decisions/one.html")[2], b"<p>one")
        for path in ("/docs/gone.html", "/docs/internals/", "/docs/../index.html", "/docs/../../outside.txt"):
            self.assertEqual(self.get(path, HTML)[0], 404, path)

    def test_the_best_encoding_is_sent_and_cached(self) -> None:
        for accepted, encoding, suffix in (("gzip, deflate, br", "br", ".br"), ("gzip, br;q=0", "gzip", ".gz"),
                                           ("identity", None, "")):
            status, headers, body = self.get(SCRIPT, {"Accept-Encoding": accepted})
            self.assertEqual((status, headers["content-encoding"], body), (200, encoding, FILES[SCRIPT[1:] + suffix]))
            self.assertEqual((headers["cache-control"], headers["pragma"]), ("max-age=31536000, immutable", None))
            status, again, body = self.get(SCRIPT, {"Accept-Encoding": accepted, "If-None-Match": '"x", W/' + headers["etag"]})
            self.assertEqual((status, again["etag"], again["content-length"], body), (304, headers["etag"], None, b""))
        curl = ["curl", "-sS", "--http2", "--cacert", self.gateway.ca, f"https://127.0.0.1:{self.gateway.port}{SCRIPT}"]
        self.assertIn("cache-control: max-age=31536000, immutable", run(*curl, "-I"))
        self.assertIn("HTTP/2 304", run(*curl, "-i", "-H", "If-None-Match: " + headers["etag"]))

    def test_a_new_build_is_served_without_a_restart(self) -> None:
        etag = self.get("/", HTML)[1]["etag"]
        (self.folder / "index.html").write_bytes(b"<p>new")
        wait_for("the new page", 30, lambda: self.get("/", {**HTML, "If-None-Match": etag})[2] == b"<p>new")
        (self.folder / "index.html").write_bytes(FILES["index.html"])
        wait_for("the old page", 30, lambda: self.get("/", {**HTML, "If-None-Match": etag})[0] == 304)


if __name__ == "__main__":
    unittest.main(verbosity=2)
