#!/usr/bin/python3
"""Garbage collection and verification of a backup store with a million chunks, against find and cat.

The chunks are tiny, so the figures show the cost for each chunk, not the speed of the disk. They need about 5 GB.
usage: bench_datastore.py [BUILD] [--chunks N] [--cold]
"""
import argparse
import hashlib
import json
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import support_path  # noqa: F401
from support.backup_store import pbsblob, pbswire
from support.paths import TOP

SNAPSHOTS = 10


def write_snapshot(store: Path, when: int, numbers: range) -> Path:
    entries = []
    for position, number in enumerate(numbers, 1):
        data = b"%064d" % number
        digest = hashlib.sha256(data).digest()
        folder = store / ".chunks" / digest[:2].hex()
        folder.mkdir(exist_ok=True)
        (folder / digest.hex()).write_bytes(pbsblob.encode(data))
        entries.append((64 * position, digest))
    index = pbsblob.dynamic_index(entries, ctime=when)
    files = [{"filename": "root.pxar.didx", "crypt-mode": "none", "size": 64 * len(entries), "csum": index[32:64].hex()}]
    manifest = {"backup-type": "ct", "backup-id": "100", "backup-time": when, "files": files, "unprotected": {}}
    snapshot = store / "ct" / "100" / pbswire.stamp(when)
    snapshot.mkdir(parents=True)
    (snapshot / "root.pxar.didx").write_bytes(index)
    (snapshot / "index.json.blob").write_bytes(pbsblob.encode(json.dumps(manifest).encode()))
    return snapshot


def measure(name: str, cold: bool, *command: str | Path, expected: str = "") -> None:
    os.sync()
    if cold:
        Path("/proc/sys/vm/drop_caches").write_text("3", encoding="ascii")
    start = time.monotonic()
    output = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
    print(f"{name:<62} {time.monotonic() - start:10.2f} s", flush=True)
    assert expected in output, output


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", nargs="?", default=os.path.join(TOP, "build", "release"))
    parser.add_argument("--chunks", type=int, default=1_000_000)
    parser.add_argument("--cold", action="store_true", help="drop the kernel's caches before each step; needs root")
    options = parser.parse_args()
    program, each = os.path.join(options.build, "bin", "atoll-backup-store"), options.chunks // SNAPSHOTS
    with tempfile.TemporaryDirectory(prefix="atoll-bench-", dir="/var/tmp") as folder:
        store = Path(folder)
        subprocess.run([program, "create", store], check=True)
        snapshots = [write_snapshot(store, 1 + i, range(i * each, (i + 1) * each)) for i in range(SNAPSHOTS)]
        print(f"{each * SNAPSHOTS} chunks of 64 bytes in {SNAPSHOTS} snapshots, {'cold' if options.cold else 'warm'} caches")
        measure("find: list all chunks", options.cold, "find", store, "-name", "none")
        measure("garbage collection, nothing to remove", options.cold, program, "gc", store, expected="removed 0 chunks")
        measure("find and cat: read all chunks", options.cold, "sh", "-c",
                'find "$0/.chunks" -type f -exec cat {} + >/dev/null', store)
        measure("verification", options.cold, program, "verify", store, expected=f"checked {each * SNAPSHOTS} chunks")
        shutil.rmtree(snapshots[0])
        measure("garbage collection, a tenth to remove", options.cold, program, "gc", store,
                expected=f"removed {each} chunks")


if __name__ == "__main__":
    main()
