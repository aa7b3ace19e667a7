#!/usr/bin/python3
"""Replication of devices without streams, as on LVM and LVM-thin. Storage plugins stand in for those."""
import itertools
import re
import sys

import support_path  # noqa: F401
from model import Life
from steps import NEVER, Step
from storages import Folders
from story import act, cluster_with
from support.wait import wait_for, wait_for_api
from world import LIMIT_S, CtWorld, VmWorld, World

# Beside the strict storage: a thin one, and one without snapshots.
PLUGINS = {"thin": "loop", "plain": "group"}
COMPARED, TRACKED = "incremental transfer, by comparing digests\n", "incremental transfer\n"
SEEDS = itertools.count()


def tell(world: World, life: Life, story: str) -> Life:
    """Unlike in story.tell(), no write repeats that of an earlier call."""
    for line in story.split(","):
        print(line.strip(), flush=True)
        life = act(world, life, line.split(), next(SEEDS))
    return life


def add_storages(storages: Folders) -> None:
    for name, program in PLUGINS.items():
        storages.testbed.rest(1).post("/storage", storage=name, content="images,rootdir",
                                      **{**storages.settings(name), "program": program})


def job_path(life: Life, tail: str) -> str:
    return f"/nodes/n{life.node}/replication/{life.vmid}-0/{tail}"


def run_job(world: World, life: Life) -> tuple[str, str]:
    """Returns the state and the log."""
    step, target = Step(world, life, 0), f"n{3 - life.node}"
    if step.has_job():
        step.wait_for_job(life, target)
        world.rest(life).post(job_path(life, "schedule_now"))
    else:
        world.rest(life).post("/cluster/replication", id=f"{life.vmid}-0", type="local", target=target, schedule=NEVER)
    state = step.wait_for_job(life)["state"]
    return state, "".join(line["t"] + "\n" for line in world.rest(life).get(job_path(life, "log"), limit=200))


def find_leftovers(world: World, life: Life) -> list[str]:
    folders = [f"/srv/{name}" for name in ("one", *PLUGINS)]
    names = (world.testbed.exec(node, "find", *folders, "-not", "-name", ".*", check=False).stdout for node in (1, 2))
    return re.findall(rf"(?=.*-{life.vmid}-).*(?:scratch|wait-|next-|new-|@atoll).*", "".join(names))


def read_sums(world: World, life: Life, node: int, drives: tuple[str, ...]) -> list[str]:
    settings = world.settings(life)
    paths = ["/srv/{}/{}/data".format(*settings[drive].split(",")[0].split(":")) for drive in drives]
    return world.testbed.exec(node, "md5sum", *paths).stdout.splitlines()


def replicate(world: World, life: Life, expected: str, exact: tuple[str, ...] = ()) -> Life:
    print("replicate", flush=True)
    state, log = run_job(world, life)
    assert state == "ok" and expected in log, log
    assert not exact or read_sums(world, life, 1, exact) == read_sums(world, life, 2, exact), log
    assert not find_leftovers(world, life), (find_leftovers(world, life), log)
    if "full transfer" not in expected:
        assert float(re.findall(r"(?:scsi0|rootfs): sent ([0-9.]+) MiB", log)[0]) < 8, log
    return life.but(replica=(3 - life.node, life.moments))


def kill_run(world: World, life: Life, point: str) -> None:
    print("kill at", point, flush=True)
    world.arm(life, point)
    state, log = run_job(world, life)
    assert state != "ok", log
    wait_for("the clean-up", LIMIT_S, lambda: not [name for name in find_leftovers(world, life) if "wait-" not in name], 0.5)


def fail_over(world: World, life: Life) -> Life:
    """The guest gets the content that life.replica names."""
    print("fail over", flush=True)
    assert life.replica is not None
    world.do(life, "post", "status/stop")
    moved = life.but(node=life.replica[0], moments=life.replica[1], state="stopped", replica=None)
    wait_for_api("the end of the guest's tasks", LIMIT_S, lambda: all(
        "endtime" in task for task in world.rest(moved).get("/cluster/tasks") if task.get("id") == str(life.vmid)))
    world.testbed.atoll(moved.node, "replication", "recover", f"{life.vmid}-0", "--node", f"n{moved.node}", "--start", "0")
    wait_for("the first run back", LIMIT_S, lambda: f"-{life.vmid}-kept-" in world.testbed.exec(
        life.node, "ls", "/srv/one").stdout, 0.5)
    Step(world, moved, 0).wait_for_job(moved, f"n{life.node}")
    return tell(world, moved, "start")


def check_vm(world: VmWorld) -> None:
    life = world.create(100)
    world.do(life, "post", "config", virtio1="thin:0.0625", virtio2="thin:0.01,ro=1")
    drives = ("scsi0", "virtio1", "virtio2")
    life = replicate(world, tell(world, life, "start, write, write"), "scsi0: full transfer", drives)
    used_kib = int(world.testbed.exec(2, "du", "-sk", "/srv/thin").stdout.split()[0])
    assert used_kib < 1024, f"the replicas of empty thin disks take {used_kib} KiB"
    world.rest(life).post(world.path(life, "monitor"),
                          command='qemu-io -d /machine/peripheral/ua-virtio1/virtio-backend "write -P 5 60M 128k"')
    life = replicate(world, tell(world, life, "write, write, write"), "scsi0: " + TRACKED, drives)
    life = replicate(world, tell(world, life, "write, stop"), "scsi0: " + COMPARED, drives)
    life = replicate(world, tell(world, life, "start, write, write"), "scsi0: " + COMPARED, drives)
    world.do(life, "post", "status/suspend")
    replicate(world, life, "virtio2: " + COMPARED)
    world.do(life, "post", "status/resume")
    life = tell(world, life, "write, write, write, write")
    before = read_sums(world, life, 2, drives)
    for point in ("replica-copying", "replica-sent"):
        kill_run(world, life, point)
        assert read_sums(world, life, 2, drives) == before, point
    world.do(life, "post", "status/stop")


def check_moves(world: VmWorld) -> None:
    """The target applies the last run only when the guest fails over."""
    life = replicate(world, tell(world, world.create(105), "start, write"), "scsi0: full transfer")
    life = tell(world, life, "write, write")
    kill_run(world, life, "replica-committed")
    life = fail_over(world, tell(world, life.but(replica=(2, life.moments)), "write, write"))
    life = replicate(world, tell(world, life, "write"), "scsi0: " + COMPARED, ("scsi0",))
    life = replicate(world, tell(world, life, "write, migrate, write"), "scsi0: " + TRACKED, ("scsi0",))
    world.do(life, "post", "status/stop")
    world.do(life, "delete", "")
    wait_for("the removal of the replicas", LIMIT_S, lambda: "-105-" not in world.testbed.exec(2, "ls", "/srv/one").stdout, 0.5)


def check_firmware(world: VmWorld) -> None:
    """A mirror leaves the guest with a slice of its rounded volume."""
    life = world.create(110)
    world.do(life, "post", "config", bios="ovmf", machine="q35", memory=128, efidisk0="one:1", tpmstate0="one:1,version=v2.0",
             ide2="one:cloudinit", virtio1="thin:0.0078125", freeze=1)
    world.do(life, "post", "status/start")
    world.do(life, "post", "move_disk", disk="virtio1", storage="one", delete=1)
    for expected in ("efidisk0: full transfer", "virtio1: " + TRACKED):
        replicate(world, life, expected, ("scsi0", "virtio1", "efidisk0", "tpmstate0", "ide2"))
    world.do(life, "post", "status/stop")


def check_full_pool(world: VmWorld) -> None:
    """The run gives up its scratch volume before a full pool would pause the guest."""
    life, testbed = world.create(115), world.testbed
    testbed.exec(1, "mount", "-t", "tmpfs", "-o", "size=2G", "pool", "/srv/thin")
    world.do(life, "post", "config", virtio1="thin:0.0625")
    testbed.exec(1, "fallocate", "--length=2030M", "/srv/thin/.filler")  # the rest is enough to begin, but below 1 %
    wait_for("the new status", LIMIT_S, lambda: world.rest(life).get("/nodes/n1/storage/thin/status")["avail"] < 20 << 20, 0.5)
    world.do(life, "post", "status/start")
    world.rest(life).post("/cluster/replication", id="115-0", type="local", target="n2", schedule=NEVER)
    status = Step(world, life, 0).wait_for_job(life)
    assert "has no room left for the changed blocks" in status.get("error", ""), status
    wait_for("the clean-up", LIMIT_S, lambda: not find_leftovers(world, life), 0.5)
    assert world.rest(life).get(world.path(life, "status/current"))["qmpstatus"] == "running"
    world.do(life, "post", "status/stop")
    world.do(life, "delete", "")
    testbed.exec(1, "umount", "--lazy", "/srv/thin")


def check_container(world: CtWorld) -> None:
    life = tell(world, world.create(120), "write, stop")
    world.do(life, "put", "config", mp0="plain:0.015625,mp=/plain")
    life = tell(world, replicate(world, life, "rootfs: full transfer", ("rootfs", "mp0")), "start, write, write")
    world.run(life, "echo first > /plain/file")
    life = replicate(world, life, "mp0: " + COMPARED)
    kill_run(world, life, "replica-snapshot-taken")
    world.run(life, "echo second > /plain/file")
    life = replicate(world, tell(world, life, "write, write, write"), "rootfs: " + COMPARED)
    life = fail_over(world, tell(world, life, "write, write"))
    assert world.run(life, "cat /plain/file").strip() == "second"
    replicate(world, tell(world, life, "write, migrate, write"), "rootfs: " + COMPARED)


def main() -> None:
    with cluster_with("strict") as storages:
        add_storages(storages)
        parts = {"vm": lambda: check_vm(VmWorld(storages, True)), "moves": lambda: check_moves(VmWorld(storages, True)),
                 "firmware": lambda: check_firmware(VmWorld(storages, False)),
                 "full": lambda: check_full_pool(VmWorld(storages, False)),
                 "container": lambda: check_container(CtWorld(storages))}
        for name in sys.argv[1:] or parts:
            parts[name]()


if __name__ == "__main__":
    main()
