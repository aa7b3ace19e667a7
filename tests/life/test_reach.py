#!/usr/bin/python3
"""Who reaches whom: containers and a VM of two tenants live on a bridge and three vnets of three nodes.

After each random change, real connections, `firewall explain` and a model must agree, also towards the ports of the nodes, and
no address may be used twice. A round takes each kind of step once. Without options, the program runs the gate's round.
"""
import argparse
import contextlib
import os
import random
import shutil
import tempfile
import time

import support_path  # noqa: F401
from reach_steps import OPERATIONS, Steps
from reach_world import ReachWorld
from support.paths import BUILD, TOP
from support.skips import require_root
from support.testbed import Testbed


def plan(seed: int, rounds: int) -> list[str]:
    chance = random.Random(seed)
    return [name for _ in range(rounds) for name in chance.sample(list(OPERATIONS), len(OPERATIONS))]


def live(world: ReachWorld, seed: int, names: list[str]) -> None:
    steps, began = Steps(world, seed), time.monotonic()
    steps.begin()
    world.compare()
    for name in names:
        print(f"{time.monotonic() - began:.0f} s, seed {seed}: {name}", flush=True)
        OPERATIONS[name](steps)
        world.compare()
    print(f"{world.comparisons} comparisons in {time.monotonic() - began:.0f} s: {dict(world.seen)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--steps", nargs="+", choices=OPERATIONS, metavar="STEP", help="these steps in place of the rounds")
    parser.add_argument("--release", action="store_true", help="use build/release")
    options = parser.parse_args()
    require_root("namespaces")
    pool = tempfile.mkdtemp(prefix="atoll-reach-", dir="/var/tmp")
    os.chmod(pool, 0o755)
    testbed = Testbed("reach" + os.urandom(3).hex(), os.path.join(TOP, "build", "release") if options.release else BUILD)
    with contextlib.ExitStack() as clean_up:
        clean_up.callback(shutil.rmtree, pool, ignore_errors=True)
        clean_up.callback(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        testbed.upload_images()
        world = ReachWorld(testbed, pool)
        clean_up.callback(world.wire.close)
        live(world, options.seed, options.steps or plan(options.seed, options.rounds))
        assert options.steps or len(world.seen) == 6, "each kind of connection must have been both open and closed"


if __name__ == "__main__":
    main()
