#!/usr/bin/python3
"""A VM with a qcow2 chain on a shared group passes each operation while it runs and while it is stopped. The worker is
killed, and the power is cut, at the steps of a merge. test_whole_life.py --storage chain runs random lives."""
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


def main() -> None:
    with cluster_with("chain") as storages:
        world = VmWorld(storages, False)
        life = tell(world, world.create(100), sys.argv[1] if sys.argv[1:] else STORY)
        assert life.snapshots or not list(Path(storages.pool).glob("*/*layer-[0-9]*.qcow2/data")), "a layer is left"


if __name__ == "__main__":
    main()
