#!/usr/bin/python3
"""A VM with a qcow2 chain on a shared group passes each operation while it runs and while it is stopped. The worker is
killed, and the power is cut, at the steps of a merge. test_whole_life.py --storage chain runs random lives."""
import contextlib
import os
import shutil
import sys
import tempfile
from pathlib import Path

import support_path  # noqa: F401
from model import Life
from steps import Step
from support.paths import BUILD
from support.skips import require_root
from support.testbed import Testbed
from test_whole_life import Planned, cut_power, print_qemu_errors, set_up, take_step
from world import Refused, VmWorld

# "snapshot NAME", "memory NAME", "rollback NAME" and "delete NAME [CRASH-POINT [cut]]" are here; the rest is in steps.py.
STORY = """start, write, snapshot sa, write, resize, write, snapshot sb, write, memory sc, write, rollback sc, write, clone,
migrate, write, delete sb, write, back up, delete sc, write, snapshot sd, write, delete sd vm-layer-merged, write,
snapshot se, write, delete sa vm-layer-merging, write, hibernate, start, write, snapshot sf, write,
delete sf vm-layer-merged cut, start, write, stop, snapshot sg, resize, start, write, stop, clone, rollback sg, snapshot sh,
start, write, stop, delete sg, delete sh, start, write, move, write, delete se, stop, move, restore, start, write,
snapshot si, write, delete si"""


def delete(world: VmWorld, life: Life, name: str, point: str | None = None, cut: str | None = None) -> Life:
    world.arm(life, point)
    try:
        world.do(life, "delete", f"snapshot/{name}")
        assert point is None, "the worker was not killed"
    except Refused as refusal:
        assert point and str(refusal).startswith("interrupted"), refusal
    world.arm(life, None)
    if cut:
        cut_power(world, life)
    return life.but(snapshots={key: saved for key, saved in life.snapshots.items() if key != name},
                    state="stopped" if cut else life.state)


def act(world: VmWorld, life: Life, words: list[str], seed: int) -> Life:
    step = Step(world, life, seed)
    if words[0] in ("snapshot", "memory"):
        life = step.take_snapshot(words[1], words[0] == "memory")
    elif words[0] == "rollback":
        life = step.roll_back_to(words[1])
    elif words[0] == "delete":
        life = delete(world, life, *words[1:])
    else:
        return take_step(world, life, Planned(" ".join(words), seed, ""))
    world.wait_quiet(life)
    result = world.compare(life)
    assert isinstance(result, Life), result
    return result


def main() -> None:
    require_root("namespaces")
    pool = tempfile.mkdtemp(prefix="atoll-chain-", dir="/var/tmp")
    os.chmod(pool, 0o755)
    testbed = Testbed("chain" + os.urandom(3).hex(), BUILD)
    with contextlib.ExitStack() as clean_up:
        clean_up.callback(shutil.rmtree, pool, ignore_errors=True)
        clean_up.callback(testbed.down)
        world = VmWorld(set_up(testbed, pool, "chain", clean_up), False)
        clean_up.callback(print_qemu_errors, testbed)
        life = world.create(100)
        for seed, line in enumerate((sys.argv[1] if sys.argv[1:] else STORY).split(",")):
            print(line.strip(), flush=True)
            life = act(world, life, line.split(), seed)
        assert life.snapshots or not list(Path(pool).glob("*/*layer-[0-9]*.qcow2/data")), "a layer is left"


if __name__ == "__main__":
    main()
