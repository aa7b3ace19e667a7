"""A small SPICE client that connects through the proxy, types, and looks for pixels."""
import socket
import ssl
import struct
import urllib.parse
from typing import Any

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from .wait import wait_for

MAIN, DISPLAY, INPUTS = 1, 2, 3
KEYS = "\0\0001234567890-=\b\tqwertyuiop[]\n\0asdfghjkl;'`\0\\zxcvbnm,./\0\0\0 "  # by scan code


class Channel:
    """One connection. settings is the answer of spiceproxy. error is 0 if the server took the password."""

    def __init__(self, settings: dict[str, Any], kind: int, session: int = 0) -> None:
        proxy = urllib.parse.urlsplit(settings["proxy"])
        plain = socket.create_connection((proxy.hostname, proxy.port or 0), timeout=60)
        plain.sendall(f"CONNECT {settings['host']}:{settings['tls-port']} HTTP/1.0\r\n\r\n".encode())
        assert b" 200 " in plain.recv(100)
        context = ssl.create_default_context(cadata=settings["ca"].replace("\\n", "\n"))
        context.check_hostname = False
        self.socket = context.wrap_socket(plain)
        self.serial = 0
        self.socket.sendall(struct.pack("<4s4I2B3I", b"REDQ", 2, 2, 18, session, kind, 0, 0, 0, 18))
        key = serialization.load_der_public_key(self.read(struct.unpack("<12xI", self.read(16))[0])[4:166])
        assert isinstance(key, rsa.RSAPublicKey)
        self.socket.sendall(key.encrypt(settings["password"].encode() + b"\0",
                                        padding.OAEP(padding.MGF1(hashes.SHA1()), hashes.SHA1(), None)))
        self.error = int.from_bytes(self.read(4) or b"\xff", "little")

    def close(self) -> None:
        self.socket.close()

    def read(self, size: int) -> bytes:
        data = bytearray()
        while len(data) < size and (piece := self.socket.recv(size - len(data))):
            data += piece
        return bytes(data)

    def send(self, kind: int, body: bytes = b"") -> None:
        self.serial += 1
        self.socket.sendall(struct.pack("<QHII", self.serial, kind, len(body), 0) + body)

    def receive(self) -> tuple[int, bytes]:
        assert not self.socket.pending(), "a message begins within a TLS record, where remote-viewer does not see it"
        kind, size = struct.unpack("<8xHI4x", self.read(18))
        return kind, self.read(size)


class Viewer:
    def __init__(self, settings: dict[str, Any]) -> None:
        self.main = Channel(settings, MAIN)
        kind, body = self.main.receive()
        assert kind == 103, kind  # INIT
        session = int.from_bytes(body[:4], "little")
        self.display, self.inputs = Channel(settings, DISPLAY, session), Channel(settings, INPUTS, session)
        self.display.send(103, b"\1")  # PREFERRED_COMPRESSION: off
        self.display.send(101, struct.pack("<BqBi", 1, 1 << 20, 1, 1 << 20))  # INIT, with the sizes of the caches
        self.window = self.received = 0

    def __enter__(self) -> "Viewer":
        return self

    def __exit__(self, *_: object) -> None:
        for channel in (self.inputs, self.display, self.main):
            channel.close()

    def type(self, text: str) -> None:
        for key in text:
            self.inputs.send(101, struct.pack("<I", KEYS.index(key)))
            self.inputs.send(102, struct.pack("<I", KEYS.index(key) | 0x80))

    def expect(self, pixels: bytes) -> None:
        """Waits for an image with these pixels."""
        def has_arrived() -> bool:
            kind, body = self.display.receive()
            self.received += 1
            if kind == 3:  # SET_ACK
                self.window, self.received = int.from_bytes(body[4:], "little"), 0
                self.display.send(1, body[:4])
            elif self.window and self.received % self.window == 0:
                self.display.send(2)
            return pixels in body
        wait_for("the pixels", 60, has_arrived, 0)
