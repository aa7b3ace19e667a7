"""A life in a given order. The operations are those of steps.py, and "snapshot NAME", "memory NAME", "rollback NAME" and
"delete NAME [CRASH-POINT [cut]]"."""
import contextlib
import os
import shutil
import tempfile
from collections.abc import Iterator

from model import Life
from steps import OPERATIONS, Step
from storages import Folders
from support.paths import BUILD
from support.skips import require_root
from support.testbed import Testbed
from test_whole_life import cut_power, print_qemu_errors, set_up
from world import Refused, World


def delete(world: World, life: Life, name: str, point: str | None = None, cut: str | None = None) -> Life:
    if point:
        world.arm(life, point)
    try:
        world.do(life, "delete", f"snapshot/{name}")
        assert point is None, "the worker was not killed"
    except Refused as refusal:
        assert point and str(refusal).startswith("interrupted"), refusal
    if point:
        world.arm(life, None)
    if cut:
        cut_power(world, life)
    return life.but(snapshots={key: saved for key, saved in life.snapshots.items() if key != name},
                    state="stopped" if cut else life.state)


def act(world: World, life: Life, words: list[str], seed: int) -> Life:
    step = Step(world, life, seed)
    if words[0] in ("snapshot", "memory"):
        life = step.take_snapshot(words[1], words[0] == "memory")
    elif words[0] == "rollback":
        life = step.roll_back_to(words[1])
    elif words[0] == "delete" and " ".join(words) not in OPERATIONS:
        life = delete(world, life, *words[1:])
    else:
        life = OPERATIONS[" ".join(words)][0](step) or step.life
    world.wait_quiet(life)
    result = world.compare(life)
    assert isinstance(result, Life), result
    return result


def tell(world: World, life: Life, story: str) -> Life:
    """Each refusal is a failure."""
    for seed, line in enumerate(story.split(",")):
        print(line.strip(), flush=True)
        life = act(world, life, line.split(), seed)
    return life


@contextlib.contextmanager
def cluster_with(kind: str) -> Iterator[Folders]:
    require_root("namespaces")
    pool = tempfile.mkdtemp(prefix="atoll-story-", dir="/var/tmp")
    os.chmod(pool, 0o755)
    testbed = Testbed("story" + os.urandom(3).hex(), BUILD)
    with contextlib.ExitStack() as clean_up:
        clean_up.callback(shutil.rmtree, pool, ignore_errors=True)
        clean_up.callback(testbed.down)
        storages = set_up(testbed, pool, kind, clean_up)
        clean_up.callback(print_qemu_errors, testbed)
        yield storages
