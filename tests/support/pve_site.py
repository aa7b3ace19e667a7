"""An imitated site with Proxmox VE. It has one guest, which its remote_migrate sends through a tunnel."""
import hashlib
import http.server
import json
import ssl
import threading
import urllib.parse
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .commands import run

UPID = "UPID:far:00000001:00000001:60000000:qmigrate:700:root@pam:"


class PveSite(http.server.ThreadingHTTPServer):
    """migrate() gets the parameters of remote_migrate. Its exception becomes the result of the task."""

    def __init__(self, address: str, folder: str, migrate: Callable[[dict[str, str]], None]) -> None:
        super().__init__((address, 0), Handler)
        key, certificate = f"{folder}/site.key", f"{folder}/site.pem"
        run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=far", "-keyout", key, "-out",
            certificate)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(Path(certificate).read_text())).digest().hex(":")
        self.migrate = migrate
        self.config: dict[str, Any] = {"memory": 64, "scsi0": "far:vm-7-disk-0,size=4M", "net0": "virtio,bridge=vmbr0"}
        self.status = {"status": "stopped"}
        self.result = ""
        self.atoll_version = ""  # if it is set, the site claims to run Atoll
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def answer(self, path: str, params: dict[str, str]) -> Any:
        if path == "/nodes/far/qemu/700/remote_migrate":
            self.result = "OK"
            try:
                self.migrate(params)
            except Exception as error:
                self.result = repr(error)
            return UPID
        if self.atoll_version and path in ("/cluster/events", "/nodes/localhost/version"):
            return {"id": "1", "events": [], "repoid": f"atoll-{self.atoll_version}"}
        return {
            "/version": {"version": "9.1.1", "release": "9.1"},
            "/nodes": [{"node": "far", "status": "online"}],
            "/storage": [{"storage": "far", "type": "lvmthin"}],
            "/cluster/status": [{"type": "node", "id": "node/far", "name": "far", "local": 1, "online": 1}],
            "/cluster/tasks": [],
            "/cluster/resources": [{"id": "qemu/700", "type": "qemu", "vmid": 700, "node": "far", **self.status}],
            "/nodes/far/qemu/700/config": self.config,
            "/nodes/far/qemu/700/status/current": self.status,
            f"/nodes/far/tasks/{UPID}/status": {"status": "stopped", "exitstatus": self.result, "node": "far"},
        }.get(path)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: PveSite

    def respond(self) -> None:
        form = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        path = urllib.parse.unquote(self.path.split("?")[0]).removeprefix("/api2/json")
        data = self.server.answer(path, dict(urllib.parse.parse_qsl(form)))
        body = json.dumps({"data": data}).encode()
        self.send_response(501 if data is None else 200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = respond

    def log_message(self, *_: Any) -> None:
        """The tests need no log."""
