#!/usr/bin/python3
"""A VM with a qcow2 chain passes each operation while it runs and while it is stopped. The worker is killed, and the power
is cut, at the steps of a merge. test_whole_life.py runs random lives on the same storages.

usage: test_chain.py [chain | shared-dir-chain [STORY]]"""
import sys
from pathlib import Path

import support_path  # noqa: F401
from story import cluster_with, tell
from world import VmWorld

STORY = """start, write, snapshot sa, write, resize, write, snapshot sb, write, memory sc, write, rollback sc, write, clone,
migrate, write, delete sb, write, back up, delete sc, write, snapshot sd, write, delete sd vm-layer-merged, write,
snapshot se, write, delete sa vm-layer-merging, write, hibernate, start, write, snapshot sf, write,
delete sf vm-layer-merged cut, start, write, stop, snapshot sg, resize, start, write, stop, clone, rollback sg, snapshot sh,
start, write, stop, delete sg, delete sh, start, write, move, write, delete se, stop, move, restore, start, write,
snapshot si, write, delete si"""
LINKED_STORY = """, stop, template, start, write, snapshot la, write, snapshot lb, write, migrate, write, clone, delete la, write,
stop, snapshot lc, start, write, stop, rollback lc, delete lb, delete lc, start, write"""


def main() -> None:
    kind = sys.argv[1] if sys.argv[1:] else "chain"
    with cluster_with(kind) as storages:
        world = VmWorld(storages, False)
        story = STORY + LINKED_STORY if storages.has_files("one") else STORY
        life = tell(world, world.create(100), sys.argv[2] if sys.argv[2:] else story)
        layers = [*Path(storages.pool).glob("*/*layer-[0-9]*.qcow2/data"), *Path(storages.pool).glob("*/images/*/*@layer-*")]
        assert life.snapshots or not layers, f"layers are left: {layers}"


if __name__ == "__main__":
    main()
