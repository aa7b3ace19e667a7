#!/usr/bin/python3
"""The first encrypted backup of an image to the node's own store, and its restore. Client and server share the cores.

usage: bench_backup.py BUILD-DIR [MIB]     a release build; root. Exit code 1: a budget was missed."""
import hashlib
import os
import random
import shutil
import ssl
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

CHUNK, PORT = 4 * MIB, 8007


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
    image, target = folder / "image.raw", folder / "target.raw"
    env.rest.wait(env.rest.post(env.path("backup-stores"), store="bench", path=folder / "stores/bench"))
    certificate = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((env.node.address, PORT)))
    user, secret = env.token.split("=")
    common = {"server": env.node.address, "port": PORT, "store": "bench", "user": user, "password": secret, "id": 100,
              "time": 1, "name": "disk.img.fidx", "key": key_file(bytes(32)),
              "fingerprint": hashlib.sha256(certificate).digest().hex(":")}

    def probe(command: str, file: Path) -> float:
        words = [f"{BUILD}/common/backup/tests/pbs_probe", command, f"file={file}", *(f"{k}={v}" for k, v in common.items())]
        return measure(lambda: subprocess.run(words, check=True, stdout=subprocess.DEVNULL))

    data_bytes = write_image(image, size_mib)
    raw = min(probe("pass", image) for _ in range(2))
    backup = probe("backup", image)
    report(f"raw pass over {size_mib} MiB", raw, "s")
    report("first backup", backup, "s")
    report("first backup / raw pass", backup / raw, "x", 1.25)
    if shutil.which("borg"):
        report("first backup / borg with fixed chunks", backup / measure_borg(folder, image), "x", 1)
    else:
        print("borg is not installed; no comparison")
    plain = measure(lambda: write_plainly(target, data_bytes))
    target.unlink()
    restore = probe("restore", target)
    subprocess.run(["cmp", image, target], check=True)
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
