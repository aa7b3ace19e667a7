#!/usr/bin/python3
"""Random operations on a guest, compared after each step with a model of its data.

A failure prints the seed and the shortest sequence that still fails. Without options, the program runs the gate's lives.
"""
import argparse
import contextlib
import os
import random
import re
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import support_path  # noqa: F401
from model import Life
from steps import OPERATIONS, Step, is_documented
from storages import KINDS, STORAGES, Folders, mount_pool
from support.paths import TOP
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_for, wait_for_api
from world import LIMIT_S, CtWorld, Refused, VmWorld, World

STEPS = 24
SHRINK_S = 180
# A status that is read before the agent has reaped the worker does not know the signal.
KILLED = ("interrupted: worker was terminated by signal 9 ", "interrupted: worker died")
GATE_LIVES = (("vm", 1), ("vm", 2), ("ct", 3))


class Planned(NamedTuple):
    operation: str
    seed: int
    fault: str  # "", "kill" or "power cut"
    point: str = ""  # where the fault hits; default: one of the operation's points


def plan(seed: int) -> list[Planned]:
    chance = random.Random(seed)
    names = chance.choices(list(OPERATIONS), [weight for _, weight, _ in OPERATIONS.values()], k=STEPS)
    steps = [Planned(name, chance.randrange(1 << 30), chance.choices(("", "kill", "power cut"), (14, 5, 1))[0])
             for name in names]
    # Whatever the seed, a guest with data and a snapshot passes through the bin, and is killed on its way.
    # So is the undo of each of its actions.
    ending = (("start", ""), ("back up", ""), ("write", ""), ("snapshot", ""), ("write", ""), ("delete and return", "kill"),
              ("undo rollback", "kill"), ("undo restore", "kill"), ("undo deletion", "kill"), ("rollback", ""))
    return steps + [Planned(name, chance.randrange(1 << 30), fault) for name, fault in ending]


def cut_power(world: World, life: Life) -> None:
    world.testbed.power_off(life.node)
    world.testbed.power_on(life.node)
    wait_for("the cluster", LIMIT_S, lambda: all(world.testbed.sees_all(i) for i in world.testbed.numbers()), 0.2)
    wait_for_api("the node's storage", LIMIT_S, lambda: world.rest(life).get(f"/nodes/n{life.node}/storage/one/status"))


def outcomes(step: Step, planned: Planned) -> list[Life]:
    """Runs the step. Returns the models that are right afterwards."""
    operation, _, points = OPERATIONS[planned.operation]
    own = [point for point in points.split() if point.startswith(("bin", "vm" if step.is_vm else "ct"))]
    point = planned.point or (step.chance.choice(own) if planned.fault and own else None)

    def was_reached() -> bool:
        return point is not None and not step.world.is_armed(step.life)

    step.point = point
    step.world.arm(step.life, point)
    try:
        life = operation(step) or step.life
        assert not was_reached(), f"the worker has passed {point} alive"
        return [life]
    except Refused as refusal:
        if not was_reached():  # also for a worker that has crashed by itself
            assert is_documented(refusal), f"refused: {refusal}"
            return [step.life]
        assert any(text in str(refusal).splitlines()[0] for text in KILLED), f"the worker was not killed at {point}: {refusal}"
    finally:
        step.world.arm(step.life, None)
    step.world.kills += 1
    models = [step.life, step.expected or step.life]
    if planned.fault == "power cut":  # before or while the node cleans up
        cut_power(step.world, step.life)
    elif planned.operation != "rollback" or point == "vm-keepstate-locked":  # its clean-up does not start the guest
        return models
    return [model.but(state="stopped") if model.state == "running" else model for model in models]


def take_step(world: World, life: Life, planned: Planned) -> Life:
    models = outcomes(Step(world, life, planned.seed), planned)
    world.wait_quiet(models[-1])
    results = [world.compare(model) for model in models]
    good = [result for result in results if isinstance(result, Life)]
    assert good, "; or ".join(map(str, results))
    return good[-1]


def kill_a_move(world: World, life: Life) -> Life:
    """Random steps may reach no crash point. The move of a new guest reaches one on any storage."""
    is_vm, kills = world.kind == "qemu", world.kills
    life = life if is_vm else take_step(world, life, Planned("stop", 0, ""))
    life = take_step(world, life, Planned("move", 0, "kill", "vm-move-copied" if is_vm else "ct-move-copied"))
    assert world.kills == kills + 1, "the worker of the move was not killed"
    return life if is_vm else take_step(world, life, Planned("start", 0, ""))


def remove_guests(world: World) -> None:
    rest = world.testbed.rest(3)
    for row in sorted(rest.get("/cluster/resources", type="vm"), key=lambda row: row.get("template", 0)):
        life = Life(row["vmid"], int(row["node"][1:]), ())
        try:
            if world.state(life) != "stopped":
                world.do(life, "post", "status/stop", skiplock=1)
            world.do(life, "delete", "", purge=1, skiplock=1) if world.kind == "qemu" else world.do(life, "delete", "", purge=1)
        except Refused as refusal:
            print(f"guest {life.vmid} stays: {refusal}")


def live(world: World, sequence: Sequence[Planned]) -> tuple[int, str] | None:
    """Returns the number of steps up to the first failure, and the failure."""
    life = world.create(int(world.testbed.rest(3).get("/cluster/nextid")))
    try:
        for number, planned in enumerate(sequence, 1):
            try:
                life = take_step(world, life, planned)
            except Exception as error:
                return number, f"{type(error).__name__}: {error}"
        return None
    finally:
        remove_guests(world)


def shrink(world: World, sequence: list[Planned], seconds: float) -> list[Planned]:
    end = time.monotonic() + seconds
    for index in reversed(range(len(sequence) - 1)):
        shorter = sequence[:index] + sequence[index + 1:]
        if time.monotonic() < end and (failure := live(world, shorter)) and failure[0] == len(shorter):
            sequence = shorter
    return sequence


def lives(options: argparse.Namespace) -> Iterator[tuple[str, int]]:
    if options.seed is None:
        yield from GATE_LIVES
        return
    end, seed = time.monotonic() + 60 * options.minutes, options.seed
    while seed == options.seed or time.monotonic() < end:
        yield options.kind or ("ct" if seed % 3 == 0 else "vm"), seed
        seed += 1


def set_up(testbed: Testbed, pool: str, kind: str, clean_up: contextlib.ExitStack) -> Folders:
    mount_pool(pool, clean_up)
    KINDS[kind].prepare(pool, clean_up)
    testbed.up(3)
    testbed.make_cluster()
    testbed.upload_images()
    rest = testbed.rest(1)
    rest.put("/cluster/options", bin=3)
    storages = KINDS[kind](testbed, pool, clean_up)
    for name in STORAGES:
        rest.post("/storage", storage=name, **{"content": "images,rootdir", **storages.settings(name)})
    rest.post("/storage", storage="archives", type="dir", path=os.path.join(pool, "archives"), shared=1, content="backup")
    return storages


def print_qemu_errors(testbed: Testbed) -> None:
    for node in testbed.numbers():
        for log in Path(testbed.node(node).run_dir).glob("private/libvirt/var/log/libvirt/qemu/*.log"):
            for line in re.findall(r".*(?:qemu-system-x86_64: |qemu: ).*", log.read_text(errors="replace"))[-5:]:
                print(f"n{node} {log.name}: {line}")


def run(storages: Folders, options: argparse.Namespace) -> int:
    failures = 0
    for kind, seed in lives(options):
        world = VmWorld(storages, seed % 2 == 0) if kind == "vm" else CtWorld(storages)
        began = time.monotonic()
        failure = live(world, plan(seed))
        print(f"{kind}, seed {seed}: {'FAILED' if failure else 'ok'} after {time.monotonic() - began:.0f} s, "
              f"with {world.kills} kills and {world.returns} returns from the bin", flush=True)
        if not failure:
            continue
        failures += 1
        print(f"step {failure[0]}: {failure[1]}")
        print_qemu_errors(storages.testbed)
        print(f"repeat it with --storage {options.storage} --kind {kind} --seed {seed}", flush=True)
        for planned in shrink(world, plan(seed)[:failure[0]], options.shrink):
            print("   ", planned.operation, f"({planned.fault})" if planned.fault else "")
    return min(failures, 1)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--storage", choices=KINDS, default="dir")
    parser.add_argument("--kind", choices=("vm", "ct"), help="default: by the seed")
    parser.add_argument("--seed", type=int, help="of the first life")
    parser.add_argument("--minutes", type=float, default=0, help="continue with the next seeds for this time")
    parser.add_argument("--shrink", type=float, default=SHRINK_S, help="seconds for shortening a failing sequence")
    parser.add_argument("--build", default=os.path.join(TOP, "build", "release"))
    options = parser.parse_args()
    require_root("namespaces")
    pool = tempfile.mkdtemp(prefix="atoll-life-", dir="/var/tmp")
    os.chmod(pool, 0o755)
    testbed = Testbed("life" + os.urandom(3).hex(), options.build)
    with contextlib.ExitStack() as clean_up:
        clean_up.callback(shutil.rmtree, pool, ignore_errors=True)
        clean_up.callback(testbed.down)
        return run(set_up(testbed, pool, options.storage, clean_up), options)


if __name__ == "__main__":
    sys.exit(main())
