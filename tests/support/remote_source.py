"""The source of `qm remote-migrate` and `pct remote-migrate`, written from a description of the protocol."""
import contextlib
import dataclasses
import hashlib
import json
import os
import socket
import ssl
import struct
import urllib.parse
from typing import Any

import websocket

from .rest import Rest
from .wait import wait_for

FRAME_BYTES = 100_003  # frame borders mean nothing


class Refused(Exception):
    pass


@dataclasses.dataclass
class Volume:
    volid: str  # on the source
    format: str
    streams: dict[str, bytes]  # by their formats
    with_snapshots: bool = False
    ending: str = "frame"  # a close "frame", a "half-close" of TCP, a "close" of it after the frame, or "nothing"


def sized(data: bytes, size: int | None = None) -> bytes:
    return struct.pack("<Q", len(data) if size is None else size) + data


def check_fingerprint(rest: Rest) -> None:
    rows = {row["filename"]: row["fingerprint"] for row in rest.get("/nodes/localhost/certificates/info")}
    shown = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((rest.host, rest.port)))
    assert rows.get("pveproxy-ssl.pem", rows["pve-ssl.pem"]) == hashlib.sha256(shown).digest().hex(":").upper()


class Source:
    """Opens a tunnel. connect() opens its control channel."""

    def __init__(self, rest: Rest, kind: str, vmid: int, storages: str = "local", bridges: str = "vmbr0") -> None:
        self.rest = rest
        node = next(row["name"] for row in rest.get("/cluster/status") if row["type"] == "node" and row["local"])
        self.path = f"/nodes/{node}/{kind}/{vmid}"
        self.opened = rest.post(self.path + "/mtunnel", storages=storages, bridges=bridges)
        self.upid: str = self.opened["upid"]
        self.sockets: list[websocket.WebSocket] = []
        self.disk_socket: str | None = None
        self.unread = b""

    def open_socket(self, name: str, ticket: str, rest: Rest | None = None) -> websocket.WebSocket:
        query = urllib.parse.urlencode({"socket": name, "ticket": ticket})
        self.sockets.append(websocket.create_connection(
            f"wss://{urllib.parse.urlsplit(self.rest.url).netloc}/api2/json{self.path}/mtunnelwebsocket?{query}",
            timeout=60, subprotocols=["binary"], header=(rest or self.rest).headers("GET"),
            sslopt={"context": self.rest.context}, http_no_proxy=["*"]))
        self.sockets[-1].set_mask_key(lambda size: bytes(size))
        return self.sockets[-1]

    def connect(self) -> "Source":
        self.control = self.open_socket(self.opened["socket"], self.opened["ticket"])
        version = self.call("version")
        assert version["api"] - version["age"] <= 2 <= version["api"]
        return self

    def cut(self) -> None:
        for each in self.sockets:
            each.shutdown()

    def read_answer(self) -> dict[str, Any]:
        while b"\n" not in self.unread:
            data = self.control.recv()
            if not data:
                raise ConnectionError("the target has closed the tunnel")
            self.unread += data
        line, self.unread = self.unread.split(b"\n", 1)
        answer: dict[str, Any] = json.loads(line)
        if answer.pop("success") is not True:
            raise Refused(answer["msg"])
        return answer

    def call(self, cmd: str, **arguments: Any) -> dict[str, Any]:
        line = json.dumps({"cmd": cmd, **arguments}).encode() + b"\n"
        for part in (line[:7], line[7:]):
            self.control.send_binary(part)
        return self.read_answer()

    def begin_import(self, volume: Volume, storage: str = "local", allow_rename: Any = "1") -> tuple[Any, bytes]:
        """Returns the socket for the volume, and the stream that the target has chosen."""
        self.call("bwlimit", storages=[storage], bwlimit=None, operation="migration")
        answer = self.call("disk-import", storage=storage, volname=volume.volid.split(":")[1], format=volume.format,
                           export_formats=",".join(volume.streams), with_snapshots=int(volume.with_snapshots),
                           allow_rename=allow_rename, migration_snapshot="", snapshot=None)
        assert self.disk_socket in (None, answer["socket"])
        self.disk_socket = answer["socket"]
        ticket = self.call("ticket", path=answer["socket"])["ticket"]
        return self.open_socket(answer["socket"], ticket), volume.streams[answer["format"]]

    def await_import(self) -> str:
        def has_ended() -> dict[str, Any] | None:
            answer = self.call("query-disk-import")
            return answer if answer["status"] != "pending" else None
        answer = wait_for("the import", 120, has_ended, 1)
        if answer["status"] != "complete":
            raise Refused(answer["msg"])
        return str(answer["volid"])

    def send_volume(self, volume: Volume, storage: str = "local", allow_rename: Any = "1") -> str:
        link, stream = self.begin_import(volume, storage, allow_rename)
        with contextlib.suppress(OSError, websocket.WebSocketException):  # after a refusal, the next answer says why
            send_bytes(link, stream)
            end_stream(link, volume.ending)
        volid = self.await_import()
        link.shutdown()
        return volid

    def send_guest(self, conf: str, volumes: list[Volume], firewall: str | None = None,
                   storage: str = "local") -> list[str]:
        """Sends all that comes before `unlock`. Returns the new ids of the volumes."""
        volids = [self.send_volume(volume, storage) for volume in volumes]
        marks = [os.urandom(8).hex() for _ in volumes]
        for old, new in [*zip((volume.volid for volume in volumes), marks), *zip(marks, volids)]:
            conf = conf.replace(old, new)
        self.call("config", conf=conf, **{"firewall-config": firewall})
        return volids

    def quit(self, cleanup: bool = False) -> None:
        self.call("quit", cleanup=int(cleanup))
        self.control.close()
        self.cut()


def send_bytes(link: websocket.WebSocket, data: bytes) -> None:
    for at in range(0, len(data), FRAME_BYTES):
        link.send_binary(data[at:at + FRAME_BYTES])


def end_stream(link: websocket.WebSocket, ending: str) -> None:
    if ending in ("frame", "close"):
        link.send_close()
    if ending == "close":
        link.shutdown()
    if ending == "half-close":
        socket.socket.shutdown(link.sock, socket.SHUT_WR)
