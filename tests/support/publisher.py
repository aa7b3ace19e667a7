"""A web server that publishes images, on the loopback interface of a test node."""
import contextlib
import copy
import ctypes
import hashlib
import json
import lzma
import os
import ssl
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from .node import NodeEnv

CLONE_NEWNET = 0x40000000


@contextlib.contextmanager
def node_network(env: NodeEnv) -> Iterator[None]:
    """The sockets that this thread opens meanwhile belong to the node."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as own, open(f"/proc/{env.pid('config-store')}/ns/net", "rb") as node:
        assert libc.setns(node.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        try:
            yield
        finally:
            assert libc.setns(own.fileno(), CLONE_NEWNET) == 0


def make_certificate(folder: str, name: str) -> tuple[str, str]:
    """Returns the paths of a new certificate for 127.0.0.1 and of its key."""
    certificate, key = f"{folder}/{name}.crt", f"{folder}/{name}.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", f"/CN={name}", "-addext",
                    "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate], check=True, capture_output=True)
    return certificate, key


def trust(env: NodeEnv, certificate: str) -> None:
    """Makes it the only certificate in the bundle of the node, which has mounts of its own."""
    assert os.readlink(f"/proc/{env.pid('storage-agent')}/ns/mnt") != os.readlink("/proc/self/ns/mnt")
    env.run("mount", "--bind", certificate, "/etc/ssl/certs/ca-certificates.crt")


class Request(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: "Publisher"

    def log_message(self, *_: object) -> None:
        pass

    def answer(self, status: int, body: bytes = b"", headers: dict[str, str] | None = None, cut: int | None = None) -> None:
        """Closes the connection after `cut` bytes of the body."""
        self.send_response(status)
        for name, value in {"Content-Length": str(len(body)), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body[:cut])
        self.close_connection = self.close_connection or cut is not None

    def send_file(self, body: bytes, cut: int | None = None) -> None:
        """Knows Range and If-Range."""
        tag = f'"{hashlib.sha1(body).hexdigest()}"'
        if "Range" not in self.headers or self.headers.get("If-Range", tag) != tag:
            self.answer(200, body, {"ETag": tag, "Content-Type": "application/octet-stream"}, cut)
            return
        start, _, end = self.headers["Range"].removeprefix("bytes=").partition("-")
        first, last = int(start), int(end or len(body) - 1)
        self.answer(206, body[first:last + 1], {"ETag": tag, "Content-Range": f"bytes {first}-{last}/{len(body)}"}, cut)

    def do_GET(self) -> None:
        self.server.requests.append(copy.copy(self))  # one object serves all requests of a connection
        found = self.server.files.get(self.path.partition("?")[0].replace("%3A", ":"))
        if found is None:
            self.answer(404, b"no such file")
        elif callable(found):
            found(self)
        else:
            self.send_file(found)

    do_HEAD = do_POST = do_GET


class Publisher(ThreadingHTTPServer):
    """`files` has the content of each path, or a function that answers."""
    daemon_threads = True

    def __init__(self, env: NodeEnv, tls: tuple[str, str] | None = None, address: str = "127.0.0.1") -> None:
        with node_network(env):
            super().__init__((address, 0), Request, bind_and_activate=False)
        self.socket.bind(self.server_address)  # server_bind() would look up the name of the address
        self.server_activate()
        self.url = f"http{'s' if tls else ''}://{address}:{self.socket.getsockname()[1]}"
        self.files: dict[str, bytes | Callable[[Request], None]] = {}
        self.requests: list[Request] = []
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exc_info()[1], OSError):  # the client may leave
            super().handle_error(request, client_address)

    def stop(self) -> None:
        self.shutdown()
        self.server_close()

    def count_downloads(self, ending: str) -> int:
        return sum(request.command == "GET" and request.path.endswith(ending) for request in self.requests)

    def publish_image(self, env: NodeEnv, source: str, image: str) -> None:
        """Publishes a cloud image as Debian does, and points a source of the catalogue to it."""
        content = Path(image).read_bytes()
        self.files[f"/{source}/disk.qcow2"] = content
        self.files[f"/{source}/SHA512SUMS"] = f"{hashlib.sha512(content).hexdigest()}  disk.qcow2\n".encode()
        env.rest.put(f"/cluster/image-sources/{source}", url=f"{self.url}/{source}/disk.qcow2", checksums="SHA512SUMS")

    def publish_templates(self, env: NodeEnv, archive: bytes, products: dict[str, str]) -> None:
        """Becomes the simplestreams server of the catalogue. products: the aliases of each OS:RELEASE."""
        packed = lzma.compress(archive, preset=0)
        listed = {}
        for name, aliases in products.items():
            path = f"images/{name.replace(':', '/')}/amd64/default/20261106_05:24/rootfs.tar.xz"
            item = {"ftype": "root.tar.xz", "path": path, "size": len(packed), "sha256": hashlib.sha256(packed).hexdigest()}
            self.files[f"/{path}"] = packed
            listed[f"{name}:amd64:default"] = {
                "aliases": aliases, "os": name.partition(":")[0].capitalize(),
                "versions": {"20261106_05:24": {"items": {"root.tar.xz": item}}, "20261107_05:24": {"items": {}}}}
        self.files["/streams/v1/images.json"] = json.dumps({"products": listed}).encode()
        self.files["/streams/v1/index.json"] = json.dumps(
            {"index": {"images": {"datatype": "image-downloads", "path": "streams/v1/images.json"}}}).encode()
        env.rest.put("/cluster/image-sources/linuxcontainers", url=self.url)
