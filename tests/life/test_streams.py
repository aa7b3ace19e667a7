#!/usr/bin/python3
"""Guests on btrfs keep their snapshots when they migrate, replicate and fail over. test_lab_pair.py tries that on ZFS."""
import os
import sys

import support_path  # noqa: F401
from model import BLOCK, Life
from story import cluster_with, tell
from world import CtWorld, VmWorld

MOVES = """write, snapshot sa, write, migrate, write, snapshot sb, write, stop, migrate, rollback sa, start, write, clone,
back up, replicate, write, snapshot sc, delete sb, write, replicate, write, migrate, write, replicate, rollback sc, start,
write, stop, migrate, start, write, snapshot sd, write, fail over, rollback sd, start, write, replicate, migrate,
rollback sa, start"""
VM = f"start, add disk, {MOVES}, write, memory se, write, migrate, rollback se, write, fail over, rollback se, restore"
CONTAINER = f"resize, {MOVES}, delete sa, delete sc, delete sd, stop, move, start, snapshot se, migrate, rollback se, start"
LINKED = "write, stop, template, start, write, snapshot sa, write, migrate, rollback sa, start, back up, restore"


def check_busy_migration(world: VmWorld) -> None:
    """The guest writes more during the stream than a pause may carry."""
    life = tell(world, world.create(110), "start, write, snapshot sa")
    world.do(life, "put", "resize", disk="scsi0", size="96M")
    values = iter(range(1, 250))

    def write() -> None:
        active = world.rest(life).get("/nodes/n1/tasks", source="active")
        log = world.rest(life).get(f"/nodes/n1/tasks/{active[0]['upid']}/log", limit=100) if active else []
        if "sending a btrfs stream" in str(log[-1:]):
            world.rest(life).post(world.path(life, "monitor"), command=f'qemu-io -d ua-scsi0 "write -P {next(values)} 8M 64M"')
    world.rest(life).post(world.path(life, "monitor"), command=f'qemu-io -d ua-scsi0 "write -P 255 80M {128 * BLOCK}"')
    upid = world.begin(life, "post", world.path(life, "migrate"), target="n2", online=1, bwlimit=4096,
                       **{"with-local-disks": 1})
    assert "MiB of changes" in world.finish(life, upid, write), "the guest has not written during the stream"
    with open(f"{world.pool}/n2/one/images/110/vm-110-disk-0/disk.raw", "rb") as disk:
        assert os.pread(disk.fileno(), 64 << 20, 8 << 20) == bytes([next(values) - 1]) * (64 << 20), "a write is lost"


def check_quota(world: CtWorld, life: Life) -> None:
    size = int(world.run(life, "dd if=/dev/zero of=/full bs=1M count=64 2>/dev/null; stat -c %s /full; rm /full").strip())
    assert 0 < size < 20 << 20, f"the container has written {size} bytes"


def main() -> None:
    with cluster_with("btrfs") as storages:
        vms, containers = VmWorld(storages, True), CtWorld(storages)
        parts = {"vm": lambda: tell(vms, vms.create(100), VM),
                 "busy": lambda: check_busy_migration(vms),
                 "container": lambda: tell(containers, containers.create(120), CONTAINER),
                 "linked": lambda: check_quota(containers, tell(containers, containers.create(130), LINKED))}
        for name in sys.argv[1:] or parts:
            parts[name]()


if __name__ == "__main__":
    main()
