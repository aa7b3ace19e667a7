"""Writes snapshots into the folder of a backup store, and pxar archives, without Atoll's code."""
import base64
import calendar
import hashlib
import json
import struct
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

from support.paths import TOP

sys.path.append(f"{TOP}/tests/formats")
import pbsblob  # noqa: E402

MTIME = 1700000000
ENTRY, FILENAME, SYMLINK, HARDLINK = 0xd5956474e588acef, 0x16701121063917b3, 0x27f971e7dbf5dc5f, 0x51269c8422bd7275
PAYLOAD, PAYLOAD_REF, GOODBYE, TAIL = 0x28147a1b0b7c1a25, 0x419d3d6bc4ba977e, 0x2fec4fa642d5731d, 0xef5eed5b753e1555
VERSION, PAYLOAD_START, PAYLOAD_END = 0x730f6c75df16a40d, 0x834c68c2194a4ed2, 0x6c72b78b984c81b5


class Link(NamedTuple):
    """A hard link names a path from the root."""
    target: str
    is_hard: bool = False


def key_file(key: bytes) -> str:
    return json.dumps({"kdf": None, "data": base64.b64encode(key).decode()})


def chunk_path(store: Path, digest: bytes) -> Path:
    return store / ".chunks" / digest.hex()[:4] / digest.hex()


def write_index(store: Path, name: str, data: bytes, key: bytes | None) -> bytes:
    size = 4 << 20 if name.endswith(".fidx") else 100000
    chunks = []
    for start in range(0, len(data), size):
        piece = data[start:start + size]
        chunks.append((start + len(piece), pbsblob.digest(piece, key)))
        path = chunk_path(store, chunks[-1][1])
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(pbsblob.encode(piece, key, True))
    if name.endswith(".fidx"):
        return pbsblob.fixed_index(len(data), [digest for _, digest in chunks])
    return pbsblob.dynamic_index(chunks)


def write_snapshot(store: Path, name: str, indexes: dict[str, bytes], key: bytes | None = None) -> None:
    """`name` is the folder below the store, such as vm/100/2026-01-31T11:00:00Z."""
    kind, guest, stamp = name.split("/")[-3:]
    (store / name).mkdir(parents=True)
    manifest: dict[str, Any] = {"backup-type": kind, "backup-id": guest, "files": [], "unprotected": {},
                                "backup-time": calendar.timegm(time.strptime(stamp, "%Y-%m-%dT%H:%M:%SZ"))}
    for file, data in indexes.items():
        index = write_index(store, file, data, key)
        (store / name / file).write_bytes(index)
        manifest["files"].append({"filename": file, "crypt-mode": "encrypt" if key else "none", "size": len(data),
                                  "csum": hashlib.sha256(index[4096:]).hexdigest()})
    if key:
        manifest["signature"] = pbsblob.signature(manifest, key)
        manifest["unprotected"]["key-fingerprint"] = pbsblob.fingerprint(key)
    (store / name / "index.json.blob").write_bytes(pbsblob.encode(json.dumps(manifest).encode()))


def hash_name(name: bytes) -> int:
    """SipHash-2-4 with the key of pxar."""
    first, second, mask = 0x83ac3f1cfbb450db, 0xaa4f1b6879369fbd, (1 << 64) - 1
    v = [first ^ 0x736f6d6570736575, second ^ 0x646f72616e646f6d, first ^ 0x6c7967656e657261, second ^ 0x7465646279746573]

    def mix(rounds: int) -> None:
        for a, b, turn, swap in [(0, 1, 13, True), (2, 3, 16, False), (0, 3, 21, False), (2, 1, 17, True)] * rounds:
            v[a] = (v[a] + v[b]) & mask
            v[b] = ((v[b] << turn | v[b] >> 64 - turn) & mask) ^ v[a]
            if swap:
                v[a] = (v[a] << 32 | v[a] >> 32) & mask

    for word, in struct.iter_unpack("<Q", name + bytes(7 - len(name) % 8) + bytes([len(name) & 255])):
        v[3] ^= word
        mix(2)
        v[0] ^= word
    v[2] ^= 255
    mix(4)
    return v[0] ^ v[1] ^ v[2] ^ v[3]


def record(kind: int, body: bytes = b"") -> bytes:
    return struct.pack("<QQ", kind, 16 + len(body)) + body


class Pxar:
    """An archive of a tree: a dict is a folder, and bytes are a file."""

    def __init__(self, tree: dict[str, Any], split: bool) -> None:
        self.data = record(VERSION, struct.pack("<Q", 2)) if split else b""
        self.payload = record(PAYLOAD_START) if split else b""
        self.starts: dict[str, int] = {}
        self.add("", tree)
        self.indexes = ({"root.mpxar.didx": self.data, "root.ppxar.didx": self.payload + record(PAYLOAD_END)} if split
                        else {"root.pxar.didx": self.data})

    def add(self, path: str, node: Any) -> None:
        start = len(self.data)
        if isinstance(node, Link) and node.is_hard:
            distance = self.starts[path] - self.starts[node.target]
            self.data += record(HARDLINK, struct.pack("<Q", distance) + node.target.encode() + b"\0")
            return
        mode = {dict: 0o40755, bytes: 0o100640, Link: 0o120777}[type(node)]
        self.data += record(ENTRY, struct.pack("<QQIIqII", mode, 0, 0, 0, MTIME, 0, 0))
        if isinstance(node, Link):
            self.data += record(SYMLINK, node.target.encode() + b"\0")
        elif isinstance(node, dict):
            self.add_children(path, node, start)
        elif self.payload:
            self.data += record(PAYLOAD_REF, struct.pack("<QQ", len(self.payload), len(node)))
            self.payload += record(PAYLOAD, node)
        else:
            self.data += record(PAYLOAD, node)

    def add_children(self, path: str, children: dict[str, Any], start: int) -> None:
        items = []
        for name in sorted(children):
            child, encoded = f"{path}/{name}".lstrip("/"), name.encode(errors="surrogateescape")
            self.starts[child] = len(self.data)
            self.data += record(FILENAME, encoded + b"\0")
            self.add(child, children[name])
            items.append((hash_name(encoded), self.starts[child], len(self.data) - self.starts[child]))

        def in_order(slot: int) -> list[int]:
            return in_order(2 * slot + 1) + [slot] + in_order(2 * slot + 2) if slot < len(items) else []

        here = len(self.data)
        table = b"".join(struct.pack("<QQQ", code, here - at, size) for _, (code, at, size) in
                         sorted(zip(in_order(0), sorted(items))))
        self.data += record(GOODBYE, table + struct.pack("<QQQ", TAIL, here - start, len(table) + 40))
