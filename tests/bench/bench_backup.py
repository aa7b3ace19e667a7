#!/usr/bin/python3
"""The first encrypted backup of a VM to the node's own store, and its restore, both as `atoll` commands.

Client and server share the cores. The raw pass reads, hashes, compresses and encrypts on all cores, and writes nothing.

usage: bench_backup.py BUILD-DIR [MIB]     a release build; root. Exit code 1: a budget was missed."""
import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Callable

import support_path  # noqa: F401
from support.node import NodeEnv
from support.paths import BUILD
from support.snapshots import key_file
from measure import MIB, exit_on_sigterm, missed, report
from own_store import add_own_store

CHUNK = 4 * MIB


def write_image(path: Path, size_mib: int) -> int:
    """A quarter is zeros, a quarter is noise, and half compresses to about half. Returns the bytes that are not zeros."""
    source, letters = random.Random(1), bytes(b"etaoin shrdlu\ncm"[i % 16] for i in range(256))
    count = size_mib * MIB // CHUNK
    with open(path, "wb") as image:
        for number in range(count):
            data = source.randbytes(CHUNK) if number % 4 else bytes(CHUNK)
            image.write(data.translate(letters) if number % 4 >= 2 else data)
    return sum(CHUNK for number in range(count) if number % 4)


def measure(action: Callable[[], Any]) -> float:
    os.sync()
    begin = time.perf_counter()
    action()
    return time.perf_counter() - begin


def write_plainly(path: Path, size: int) -> None:
    data = os.urandom(CHUNK)
    with open(path, "wb", buffering=0) as target:
        for _ in range(size // CHUNK):
            target.write(data)
        os.fsync(target.fileno())


def measure_borg(folder: Path, image: Path) -> float:
    environment = {**os.environ, "BORG_PASSPHRASE": "bench", "BORG_BASE_DIR": str(folder / "borg-home")}

    def borg(*words: Any) -> None:
        subprocess.run(["borg", *words], env=environment, check=True, capture_output=True)

    borg("init", "-e", "repokey-blake2", folder / "borg")
    seconds = measure(lambda: borg("create", "--chunker-params", f"fixed,{CHUNK}", "-C", "zstd,1", f"{folder}/borg::a", image))
    shutil.rmtree(folder / "borg")
    return seconds


def run(env: NodeEnv, size_mib: int) -> None:
    folder = Path(env.node.state_dir)
    image, copy = (folder / f"disks/images/{vmid}/vm-{vmid}-disk-0.raw" for vmid in (100, 101))

    add_own_store(env, "vault")
    env.rest.post("/storage", storage="disks", type="dir", path=folder / "disks", content="images")
    env.atoll("vm", "create", "100", "--scsi0", f"disks:{size_mib / 1024},format=raw")
    data_bytes = write_image(image, size_mib)
    raw_pass = [f"{BUILD}/common/backup/tests/pbs_probe", "pass", f"file={image}", "id=100", f"key={key_file(bytes(32))}"]
    raw = min(measure(lambda: subprocess.run(raw_pass, check=True)) for _ in range(2))
    backup = measure(lambda: env.atoll("backup", "create", "100", "--storage", "vault", timeout=1800))
    report(f"raw pass over {size_mib} MiB", raw, "s")
    report("first backup", backup, "s")
    report("first backup / raw pass", backup / raw, "x", 1.25)
    if shutil.which("borg"):
        report("first backup / borg with fixed chunks", backup / measure_borg(folder, image), "x", 1)
    else:
        print("borg is not installed; no comparison")
    plain = measure(lambda: write_plainly(folder / "plain", data_bytes))
    (folder / "plain").unlink()
    (snapshot,) = env.rest.get(env.path("storage", "vault", "content"))
    for chunk in folder.glob("stores/vault/.chunks/*/*"):  # the store shares the target's disk, so it is read first
        chunk.read_bytes()
    restore = measure(lambda: env.atoll("vm", "create", "101", "--archive", snapshot["volid"], "--storage", "disks",
                                        timeout=1800))
    subprocess.run(["cmp", image, copy], check=True)
    report("write speed of the target, with fsync", data_bytes / MIB / plain, "MiB/s")
    report("restore, without the holes", data_bytes / MIB / restore, "MiB/s")
    report("time of the restore / time of plain writes", restore / plain, "x", 1.25)


def main() -> int:
    exit_on_sigterm()
    env = NodeEnv("benchbackup")
    try:
        run(env, int(sys.argv[2]) if len(sys.argv) > 2 else 4096)
    finally:
        env.stop()
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
