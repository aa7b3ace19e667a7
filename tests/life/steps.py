"""The operations in a guest's life. Each returns the model after it, or None if it does not apply now."""
import contextlib
import dataclasses
import random
import re
from collections.abc import Callable
from typing import Any

from model import BLOCKS, Life, Moments, Snapshot, after_write, choose_write, without
from storages import STORAGES
from support.rest import ApiError
from support.wait import wait_for_api
from world import LIMIT_S, Refused, VmWorld, World

NEVER = "2200-01-01"  # a new replication job runs once; after that only a step starts a run


def can_grow_mounted() -> bool:
    """The kernel lets only CAP_SYS_RESOURCE grow an ext4 that is in use."""
    with open("/proc/self/status", encoding="ascii") as status:
        return any(line.startswith("CapEff:") and int(line.split()[1], 16) >> 24 & 1 for line in status)


class Step:
    """One operation on one guest. `expected` is the model if the operation completes, even after a kill."""

    def __init__(self, world: World, life: Life, seed: int) -> None:
        self.world, self.life, self.chance = world, life, random.Random(seed)
        self.is_vm = world.kind == "qemu"
        self.expected: Life | None = None
        self.point: str | None = None  # the crash point that is armed

    def do(self, expected: Life, verb: str, tail: str, /, **params: Any) -> Life:
        self.expected = expected
        self.world.do(self.life, verb, tail, **params)
        return expected

    def write(self, may_trim: bool = True) -> Life | None:
        if self.life.state != "running":
            return None
        write = choose_write(self.life.disks, self.chance)
        if write.kind == "trim" and not may_trim:
            write = dataclasses.replace(write, kind="zero")
        self.world.write(self.life, write)
        self.life = self.life.with_disks(after_write(self.life.disks, write))
        return self.life

    def while_writing(self, path: str, /, **params: Any) -> Moments:
        """Runs a task beside the writes of a VM. Returns each content that the disks had meanwhile."""
        moments = [self.life.disks]
        may_trim = path.endswith("/vzdump")  # QEMU ignores a trim while it mirrors the disk

        def write() -> None:
            if self.is_vm and len(moments) < 12 and self.write(may_trim):
                moments.append(self.life.disks)
        self.world.finish(self.life, self.world.begin(self.life, "post", path, **params), write)
        return tuple(moments)

    def other_node(self) -> int:
        return self.life.replica[0] if self.life.replica else self.chance.choice([n for n in (1, 2) if n != self.life.node])

    def some_snapshot(self) -> str:
        return self.chance.choice(sorted(self.life.snapshots))

    def new_id(self) -> int:
        return int(self.world.rest(self.life).get("/cluster/nextid"))

    # --- power ---

    def start(self) -> Life | None:
        return self.do(self.life.but(state="running"), "post", "status/start") if self.life.state != "running" else None

    def stop(self) -> Life | None:
        return self.do(self.life.but(state="stopped"), "post", "status/stop") if self.life.state == "running" else None

    def hibernate(self) -> Life | None:
        if not self.is_vm or self.life.state != "running":
            return None
        return self.do(self.life.but(state="hibernated"), "post", "status/suspend", todisk=1)

    # --- snapshots ---

    def snapshot(self) -> Life | None:
        if self.world.storages.has_chains and not self.is_vm and not self.world.has_files:
            return None  # only VMs have chains
        life = self.life
        name = f"s{self.chance.randrange(3)}"
        has_memory = self.is_vm and life.state == "running" and self.chance.random() < 0.4
        return self.take_snapshot(name, has_memory)

    def take_snapshot(self, name: str, has_memory: bool) -> Life:
        life = self.life
        return self.do(life.but(snapshots={**life.snapshots, name: Snapshot(life.disks, has_memory)}), "post", "snapshot",
                       snapname=name, **({"vmstate": 1} if has_memory else {}))

    def rollback(self) -> Life | None:
        if not self.life.snapshots:
            return None
        return self.roll_back_to(self.some_snapshot())

    def roll_back_to(self, name: str) -> Life:
        saved = self.life.snapshots[name]
        return self.do(self.life.with_disks(saved.disks).but(state="running" if saved.has_memory else "stopped"), "post",
                       f"snapshot/{name}/rollback")

    def delete_snapshot(self) -> Life | None:
        if not self.life.snapshots:
            return None
        name = self.some_snapshot()
        return self.do(self.life.but(snapshots=without(self.life.snapshots, name)), "delete", f"snapshot/{name}")

    # --- disks ---

    def add_disk(self) -> Life | None:
        name = f"scsi{self.chance.randrange(1, 3)}"
        if not isinstance(self.world, VmWorld) or name in self.life.disks:
            return None
        return self.do(self.life.with_disks({**self.life.disks, name: (0,) * BLOCKS}), "post", "config",
                       **{name: self.world.new_disk})

    def delete_disk(self) -> Life | None:
        name = max(self.life.disks)
        if len(self.life.disks) < 2:
            return None
        life = self.do(self.life.with_disks(without(self.life.disks, name)), "post", "config", delete=name)
        for unused in [key for key in self.world.settings(life) if key.startswith("unused") and not life.snapshots]:
            self.world.do(life, "post", "config", delete=unused)
        return life

    def resize(self) -> Life | None:
        if not self.is_vm and self.life.state == "running" and not can_grow_mounted():
            return None
        if not self.is_vm:
            return self.do(self.life, "put", "resize", disk="rootfs", size="+4M")
        name = self.chance.choice(sorted(self.life.disks))
        return self.do(self.life.with_disks({**self.life.disks, name: self.life.disks[name] + (0,) * 16}), "put", "resize",
                       disk=name, size="+1M")

    def move(self) -> Life | None:
        name = self.chance.choice(sorted(self.life.disks)) if self.is_vm else "rootfs"
        storage = next(one for one in STORAGES if not self.world.settings(self.life)[name].startswith(one))
        where = {"disk": name, "format": self.world.format_on(storage)} if self.is_vm else {"volume": name}
        self.while_writing(self.world.path(self.life, "move_disk" if self.is_vm else "move_volume"), storage=storage,
                           delete=int(not self.life.snapshots), **where)
        return self.life

    # --- copies ---

    def check_and_remove(self, copy: Life) -> None:
        self.world.wait_quiet(copy)
        if not self.is_vm:
            self.world.do(copy, "post", "status/start")
            copy = copy.but(state="running")
        result = self.world.compare(copy)
        assert isinstance(result, Life), f"the copy: {result}"
        if not self.is_vm:
            self.world.do(copy, "post", "status/stop")
        self.world.do(copy, "delete", "")

    def clone(self) -> Life | None:
        vmid = self.new_id()
        name = self.some_snapshot() if self.life.snapshots and self.chance.random() < 0.6 else None
        source = {"snapname": name} if name else {}
        if name and self.life.state != "hibernated" and self.chance.random() < 0.5:
            self.life = self.resize() or self.life  # the clone gets the size of the snapshot
        moments = self.while_writing(self.world.path(self.life, "clone"), newid=vmid, full=1, **source)
        self.check_and_remove(Life(vmid, self.life.node, (self.life.snapshots[name].disks,) if name else moments))
        return self.life

    def template(self) -> Life | None:
        """The life continues in a linked clone."""
        life = self.life
        if life.state != "stopped" or life.snapshots or life.replica or life.is_linked or self.has_job():
            return None
        self.do(life, "post", "template")
        vmid = self.new_id()
        self.world.do(life, "post", "clone", newid=vmid)
        return Life(vmid, life.node, life.moments, is_linked=True)

    def back_up(self) -> Life | None:
        if self.life.state == "hibernated":
            return None
        node = f"/nodes/{self.world.name(self.life.node)}"
        if self.life.backup:  # the next one may get the same name
            self.world.finish(self.life, self.world.begin(self.life, "delete", f"{node}/storage/archives/content/"
                                                          + self.life.backup[0].replace("/", "%2F")))
            self.life = self.life.but(backup=None)
        moments = self.while_writing(f"{node}/vzdump", vmid=self.life.vmid, storage="archives", bwlimit=2048)
        rows = self.world.rest(self.life).get(f"{node}/storage/archives/content", vmid=self.life.vmid)
        return self.life.but(backup=(max(row["volid"] for row in rows), self.life.node, moments))

    def restore(self) -> Life | None:
        life = self.life
        if life.backup is None:
            return None
        source = {"archive": life.backup[0]} if self.is_vm else {"ostemplate": life.backup[0], "restore": 1}
        is_over = life.state == "stopped" and self.chance.random() < 0.7
        restored = life.but(moments=life.backup[2], snapshots={}) if is_over else Life(self.new_id(), life.node, life.backup[2])
        self.world.finish(life, self.world.begin(life, "post", f"/nodes/{self.world.name(life.node)}/{self.world.kind}",
                                                 vmid=restored.vmid, storage="one", force=int(is_over), **source))
        if is_over:
            return restored
        self.check_and_remove(restored)
        return life

    def delete_and_return(self) -> Life | None:
        """Another guest has the id meanwhile. After a kill the step still brings the guest back, and then reports the kill."""
        life, rest, kills = self.life, self.world.rest(self.life), []
        node = f"/nodes/{self.world.name(life.node)}"
        if life.state == "hibernated" or self.has_job():
            return None
        self.life = life = self.stop() or life
        self.expected = None
        older = {row["entry"] for row in rest.get("/cluster/bin")}

        def attempt(verb: str, path: str, **params: Any) -> list[str]:
            """Returns the guest's entry in the bin, or nothing if the guest is in its place."""
            try:
                self.world.finish(life, self.world.begin(life, verb, path, **params))
            except Refused as refusal:
                if not str(refusal).startswith("interrupted"):
                    raise
                kills.append(refusal)
            wait_for_api("the bin to settle", LIMIT_S, lambda: not rest.get(f"{node}/tasks", source="active") and all(
                row.get("lock") != "destroyed" for row in rest.get(f"{node}/{self.world.kind}")) and (
                    find_entry() or self.life.vmid in (row["vmid"] for row in rest.get(f"{node}/{self.world.kind}"))), 0.1)
            return find_entry()

        def find_entry() -> list[str]:
            return [row["entry"] for row in rest.get("/cluster/bin") if row["entry"] not in older]

        if entry := attempt("delete", self.world.path(life)):
            other = self.world.create(life.vmid)
            if other.state == "running":
                self.world.do(other, "post", "status/stop")
            if self.chance.random() < 0.5:
                self.life = life.but(vmid=self.new_id())
            else:
                self.world.do(other, "delete", "", **{"for-good": 1})
            while attempt("post", f"/cluster/bin/{entry[0]}/restore", newid=self.life.vmid):
                pass
            self.world.returns += 1
            if self.life.vmid != life.vmid:
                self.world.do(other, "delete", "", **{"for-good": 1})
        if kills:
            raise kills[0]
        return self.life

    # --- an action and its undo ---

    def describe(self) -> list[Any]:
        """Returns the settings, the snapshots, HA and the jobs. A VM gets a new vmgenid whenever its disks go back in time."""
        rest = self.world.rest(self.life)
        rows = [self.world.settings(self.life), *rest.get(self.world.path(self.life, "snapshot")),
                *rest.get("/cluster/ha/resources"), *rest.get("/cluster/backup")]
        return [{key: value for key, value in row.items() if key not in ("digest", "vmgenid")} for row in rows]

    def try_undo(self) -> Refused | None:
        """Returns the kill, if one has interrupted the undo. Then the repair has ended too."""
        life, rest, node = self.life, self.world.rest(self.life), f"/nodes/{self.world.name(self.life.node)}"
        try:
            self.world.finish(life, wait_for_api("the bin to settle", LIMIT_S, lambda: rest.post("/cluster/undo"), 0.2))
            return None
        except Refused as refusal:
            if "interrupted" not in str(refusal).splitlines()[0]:
                raise
            wait_for_api("the repair", LIMIT_S, lambda: not rest.get(f"{node}/tasks", source="active") and not any(
                "lock" in row for row in rest.get(f"{node}/{self.world.kind}")), 0.1)
            return refusal

    def act_and_undo(self, verb: str, path: str, /, **params: Any) -> Life | None:
        """The kill hits the undo, which is then repeated. The step reports the kill at its end."""
        if self.life.state == "hibernated" or self.has_job():
            return None
        self.world.arm(self.life, None)
        self.life = life = self.stop() or self.life
        self.expected = None
        rest, sid = self.world.rest(life), f"{'vm' if self.is_vm else 'ct'}:{life.vmid}"
        rest.post("/cluster/ha/resources", sid=sid, state="ignored", **{"local-disks": 1})
        rest.post("/cluster/backup", id="life", vmid=life.vmid, schedule=NEVER, storage="archives")
        try:
            before = self.describe()
            try:
                self.world.finish(life, self.world.begin(life, verb, path, **params))
            finally:  # a refused action has not reached the point
                self.world.arm(life, self.point)
            kill = self.try_undo()
            while kill and self.try_undo():
                pass
            assert self.describe() == before, f"the undo has left {self.describe()} in place of {before}"
        finally:
            for own in (f"/cluster/ha/resources/{sid}", "/cluster/backup/life"):
                with contextlib.suppress(ApiError):
                    rest.delete(own)
        self.world.returns += 1
        if kill:
            raise kill
        return life

    def undo_deletion(self) -> Life | None:
        return self.act_and_undo("delete", self.world.path(self.life), purge=1)

    def undo_rollback(self) -> Life | None:
        names = [name for name, saved in self.life.snapshots.items() if not saved.has_memory]
        if not names:
            return None
        return self.act_and_undo("post", self.world.path(self.life, f"snapshot/{self.chance.choice(sorted(names))}/rollback"))

    def undo_restore(self) -> Life | None:
        life = self.life
        if life.backup is None:
            return None
        source = {"archive": life.backup[0]} if self.is_vm else {"ostemplate": life.backup[0], "restore": 1}
        return self.act_and_undo("post", f"/nodes/{self.world.name(life.node)}/{self.world.kind}", vmid=life.vmid,
                                 storage="one", force=1, **source)

    def undo_unlink(self) -> Life | None:
        if not self.is_vm or self.life.snapshots:
            return None
        return self.act_and_undo("put", self.world.path(self.life, "unlink"), idlist=max(self.life.disks), force=1)

    # --- other nodes ---

    def migrate(self) -> Life | None:
        life, target = self.life, self.other_node()
        how = {"online": 1, "with-local-disks": 1} if self.is_vm else {"restart": 1, "timeout": 20}
        moved = self.do(life.but(node=target, replica=None), "post", "migrate", target=self.world.name(target), **how,
                        **self.choose_target_storage())
        if self.has_job():
            self.wait_for_job(moved, self.world.name(life.node))
        return moved

    def choose_target_storage(self) -> dict[str, Any]:
        """Between two families, a migration converts the volumes. Snapshots and replicas need the same storage."""
        is_mixed = len(set(map(self.world.storages.has_files, STORAGES))) > 1
        if not is_mixed or self.life.snapshots or self.has_job():
            return {}
        volume = self.world.settings(self.life)[min(self.life.disks) if self.is_vm else "rootfs"]
        other = next(one for one in STORAGES if not volume.startswith(one))
        return {"targetstorage" if self.is_vm else "target-storage": other}

    def has_job(self) -> bool:
        return self.world.has_job(self.life)

    def wait_for_job(self, life: Life, target: str | None = None) -> dict[str, Any]:
        def read_idle() -> dict[str, Any] | None:
            status = self.world.rest(life).get(f"/nodes/{self.world.name(life.node)}/replication/{life.vmid}-0/status")
            is_idle = status["state"] not in ("running", "outdated") and (target or status["state"] != "new")
            is_here = status["source"] == self.world.name(life.node)
            return status if is_idle and is_here and target in (None, status["target"]) else None
        return wait_for_api("the replication job", LIMIT_S, read_idle, 0.1)

    def replicate(self) -> Life | None:
        life, target = self.life, self.other_node()
        if self.world.is_shared or not (self.world.has_files or self.world.storages.has_streams) or life.state == "hibernated":
            return None
        if self.world.storages.has_chains and self.is_vm:
            return None  # a chain cannot be replicated
        if self.has_job():
            self.wait_for_job(life, self.world.name(target))
            self.world.rest(life).post(f"/nodes/{self.world.name(life.node)}/replication/{life.vmid}-0/schedule_now")
        else:
            self.world.begin(life, "post", "/cluster/replication", id=f"{life.vmid}-0", type="local",
                             target=self.world.name(target), schedule=NEVER)
        status = self.wait_for_job(life)
        assert status["state"] == "ok", status
        return life.but(replica=(target, life.moments))

    def fail_over(self) -> Life | None:
        """Loses the writes since the last run. Only streams bring the snapshots along, without their memory."""
        life = self.replicate()
        if life is None or life.replica is None:
            return None
        self.life = life
        self.write()
        if life.state == "running":
            self.world.do(life, "post", "status/stop")
        kept = {name: Snapshot(saved.disks, False) for name, saved in life.snapshots.items() if self.world.storages.has_streams}
        moved = life.but(node=life.replica[0], moments=life.replica[1], state="stopped", snapshots=kept, replica=None)
        wait_for_api("the end of the guest's tasks", LIMIT_S, lambda: all(
            "endtime" in task for task in self.world.rest(moved).get("/cluster/tasks") if task.get("id") == str(life.vmid)))
        self.world.testbed.atoll(moved.node, "replication", "recover", f"{life.vmid}-0",
                                 "--node", self.world.name(moved.node), "--start", "0")
        self.wait_for_job(moved, self.world.name(life.node))
        return moved


Operation = Callable[[Step], Life | None]
# The name of each operation, its weight, and the points at which a kill or a power cut may hit it.
OPERATIONS: dict[str, tuple[Operation, int, str]] = {
    "write": (Step.write, 5, ""), "start": (Step.start, 7, ""), "stop": (Step.stop, 2, ""),
    "hibernate": (Step.hibernate, 1, "vm-hibernate-locked vm-hibernate-saved vm-hibernate-worked"),
    "snapshot": (Step.snapshot, 4, "vm-snapshot-locked vm-snapshot-held vm-snapshot-disk vm-snapshot-worked "
                                   "ct-snapshot-locked ct-snapshot-disk"),
    "rollback": (Step.rollback, 3, "vm-rollback-locked vm-rollback-disk ct-rollback-locked ct-rollback-disk"),
    "delete snapshot": (Step.delete_snapshot, 4, "vm-delsnapshot-locked vm-delsnapshot-settled ct-delsnapshot-locked"),
    "add disk": (Step.add_disk, 2, ""), "delete disk": (Step.delete_disk, 2, ""), "resize": (Step.resize, 1, ""),
    "move": (Step.move, 2, "vm-move-locked vm-move-copied vm-move-worked"),
    "clone": (Step.clone, 2, "vm-clone-locked vm-clone-disk vm-clone-copied"), "template": (Step.template, 2, ""),
    "back up": (Step.back_up, 2, ""), "restore": (Step.restore, 3, ""), "migrate": (Step.migrate, 2, ""),
    "replicate": (Step.replicate, 1, ""), "fail over": (Step.fail_over, 1, ""),
    "delete and return": (Step.delete_and_return, 3, "bin-recorded bin-volume-in bin-id-freed bin-id-reserved "
                                                     "bin-belongings-back bin-volume-out bin-guest-back"),
    "undo deletion": (Step.undo_deletion, 1, "bin-id-reserved bin-belongings-back bin-volume-out bin-guest-back"),
    "undo rollback": (Step.undo_rollback, 2, "vm-keepstate-copied vm-return-locked vm-return-disk vm-return-written "
                                             "ct-keepstate-recorded ct-return-locked ct-return-disk ct-return-written"),
    "undo restore": (Step.undo_restore, 2, "bin-volume-out bin-swap-recorded bin-swapped bin-volume-in"),
    "undo unlink": (Step.undo_unlink, 1, "bin-id-reserved bin-volume-out"),
}
# Limits that the manual states. Any other refusal is a failure.
REFUSALS = re.compile("|".join((
    r"is locked \(suspended\)", "already used", "needs the volume", "is a linked clone", "running container", "hibernated",
    "snapshot .* on a local disk while the guest is running", "only to the newest snapshot",
    "cannot be migrated.*delete the snapshot first")))


def is_documented(refusal: Refused) -> bool:
    return REFUSALS.search(str(refusal).splitlines()[0]) is not None
