#!/usr/bin/python3
"""A live restore with keep-writes: the time from the request until QEMU runs the guest, for disks of 1 and 10 GiB.

usage: bench_live_restore.py BUILD-DIR [ROUNDS]     needs root; uses private namespaces and folders

The store is on the node, and the backups are encrypted. Each chunk of a disk has other data, so none is a hole or a repeat."""
import os
import sys
import time
import urllib.parse
from statistics import median

import support_path  # noqa: F401
from support.node import NodeEnv
from support.wait import wait_for
from measure import report
from own_store import add_own_store

SIZES_GIB = (1, 10)
CHUNK = 4 << 20
COPY = 200


def make_backup(env: NodeEnv, gib: int) -> str:
    vmid = 100 + gib
    env.rest.wait(env.rest.post(env.path("qemu"), vmid=vmid, memory=64, vga="none", virtio0=f"local:{gib}"))
    with open(f"{env.node.state_dir}/local/images/{vmid}/vm-{vmid}-disk-0.raw", "r+b") as disk:
        for offset in range(0, gib << 30, CHUNK):
            os.pwrite(disk.fileno(), os.urandom(4096), offset + 4096)
    env.atoll("backup", "create", str(vmid), "--storage", "store", timeout=3600)
    return env.rest.get(env.path("storage", "store", "content"), vmid=vmid)[0]["volid"]


def start_ms(env: NodeEnv, archive: str) -> float:
    begin = time.monotonic()
    upid = env.rest.post(env.path("qemu"), vmid=COPY, archive=archive, **{"live-restore": 1, "keep-writes": 1})
    task = env.path("tasks", urllib.parse.quote(upid, safe=""))
    wait_for("the start", 300, lambda: f"VM {COPY} started" in "\n".join(env.rest.log_of(task)), 0.02)
    seconds = time.monotonic() - begin
    assert "unfinished-restore" in env.rest.get(env.path("qemu", COPY, "config")), "the restore is not live"
    env.rest.delete(task)
    wait_for("the end of the task", 300, lambda: not env.rest.get(env.path("tasks"), source="active"), 0.2)
    env.rest.wait(env.rest.delete(env.path("qemu", COPY)))
    return seconds * 1000


def main() -> int:
    env = NodeEnv()
    try:
        env.set_up_storage()
        add_own_store(env, "store")
        archives = [make_backup(env, gib) for gib in SIZES_GIB]
        start_ms(env, archives[0])  # the first start of a node is slower
        rounds = [[start_ms(env, archive) for archive in archives] for _ in range(int(sys.argv[2]) if sys.argv[2:] else 5)]
        for gib, times in zip(SIZES_GIB, zip(*rounds)):
            report(f"live restore of {gib} GiB: until the guest runs", median(times), "ms")
        report("live restore: 10 GiB against 1 GiB", median(large / small for small, large in rounds), "x", goal=1.5)
    finally:
        env.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
