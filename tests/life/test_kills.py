#!/usr/bin/python3
"""Kills each operation of compute-agent's table at each of its crash points, kills its repair too, and compares the guest
with the model. A new row of the table fails the test until it has an entry here.

usage: test_kills.py [PATTERN]        (only the points that match, such as vm-snapshot)"""
import re
import sys
from pathlib import Path
from typing import NamedTuple

import support_path  # noqa: F401
from model import Life
from story import cluster_with
from support.crash_points import find_points
from support.paths import TOP
from support.wait import wait_for_api
from test_whole_life import Planned, live
from world import LIMIT_S, CtWorld, VmWorld, World

AGENT = Path(TOP, "services", "compute-agent")


class Case(NamedTuple):
    name: str  # in its crash points
    before: str  # the steps that prepare the guest
    step: str
    after: str = "start, write"
    in_repair: str = "settled"  # the point at which the repair is killed


WRITTEN, WITH_SNAPSHOT = "start, write", "start, write, snapshot, write"
ROLLBACK = Case("rollback", WITH_SNAPSHOT, "rollback")
CT_MOVE = Case("move", WRITTEN + ", stop", "move", in_repair="freed")
# The model has no step for some operations, or no state for their half-done result. These name the test that kills them.
ROWS: dict[str, Case | str] = {
    "compute_snapshot_operation": Case("snapshot", WRITTEN, "snapshot"),
    "compute_delete_snapshot_operation": Case("delsnapshot", WITH_SNAPSHOT, "delete snapshot"),
    "compute_rollback_operation": ROLLBACK,
    "compute_return_operation": Case("return", WITH_SNAPSHOT, "undo rollback"),
    "compute_keep_state_operation": ROLLBACK._replace(name="keepstate"),
    "compute_template_operation": Case("template", WRITTEN + ", stop", "template", ""),
    "compute_move_operation": Case("move", WRITTEN, "move"),
    "compute_vm_hibernate_operation": Case("hibernate", WRITTEN, "hibernate"),
    "compute_vm_handover_operation": "component/test_vm_snapshots.py handover",
    "vm_backup": "component/test_vm_backup.py vm-backup-",
    "vm_clone": Case("clone", WRITTEN, "clone"),
    "vm_restore": "component/test_vm_restore.py vm-restore-",
    "compute_ct_copy_operation": CT_MOVE,
    "compute_ct_free_operation": CT_MOVE,
    "compute_ct_resize_operation": Case("resize", WRITTEN + ", stop", "resize", in_repair="grown"),
    "compute_ct_give_operation": "component/test_ct_lifecycle.py ct-give-",
    "compute_ct_update_operation": "component/test_applications.py ct-update-",
    "compute_ct_backup_operation": "component/test_ct_backup.py ct-backup-",
    "compute_ct_live_restore_operation": "component/test_ct_restore.py ct-restore-",
}


class KillsRepairs(World):
    """Arms a point of the repair behind each point."""
    killed_repairs = 0
    repair_point = ""
    has_point = False

    def armed_lines(self, life: Life) -> int:
        file = Path(self.testbed.node(life.node).state_dir, "compute-agent", "crash-at")
        return len(file.read_text().split()) if file.exists() else 0

    def arm(self, life: Life, point: str | None) -> None:
        if self.has_point and self.armed_lines(life) < 2:  # the worker was killed
            guests = f"/nodes/{self.name(life.node)}/{self.kind}"  # a clone has a lock of its own
            wait_for_api("the repairs", LIMIT_S, lambda: all(
                row.get("lock", "suspended") == "suspended" for row in self.rest(life).get(guests)), 0.1)
            self.wait_quiet(life)
            self.killed_repairs += self.armed_lines(life) == 0
        self.has_point = point is not None
        super().arm(life, point and f"{point}\n{self.repair_point}")

    def is_armed(self, life: Life) -> bool:
        return self.armed_lines(life) == 2


class Vms(KillsRepairs, VmWorld):
    pass


class Containers(KillsRepairs, CtWorld):
    pass


def list_cases() -> list[tuple[str, Case]]:
    """Returns the kind of guest and the case for each row of the table."""
    rows = re.findall(r'\{"([a-z,]+)", &(\w+)\}', (AGENT / "operations.c").read_text())
    assert {symbol for _, symbol in rows} == ROWS.keys(), "the table of operations differs from ROWS"
    cases = []
    for kinds, symbol in rows:
        if isinstance(row := ROWS[symbol], Case):
            cases += [(kind, row) for kind in kinds.split(",") if (kind, row) not in cases]
        else:
            assert row.split()[1] in Path(TOP, "tests", row.split()[0]).read_text(), f"{row} does not kill {symbol}"
    return cases


def list_points(prefix: str) -> list[str]:
    """Returns the points of the frame, which not every operation passes, and the operation's own points."""
    sources = "".join(path.read_text() for path in AGENT.rglob("*.c"))
    steps = {prefix + step for step in re.findall(r'compute_op_crash_at\(op, "(\w+)"\)', sources)}
    return sorted(steps | {point for point in find_points("services/compute-agent") if point.startswith(prefix)})


def plan_steps(names: str) -> list[Planned]:
    return [Planned(name, seed, "") for seed, name in enumerate(filter(None, names.split(", ")))]


def main() -> int:
    failures = []
    with cluster_with("dir") as storages:
        for kind, case in list_cases():
            world = Vms(storages, False) if kind == "vm" else Containers(storages)
            world.repair_point = f"{kind}-{case.name}-{case.in_repair}"
            points = [point for point in list_points(f"{kind}-{case.name}-") if re.search("".join(sys.argv[1:]), point)]
            for point in points:
                steps = [*plan_steps(case.before), Planned(case.step, 0, "kill", point), *plan_steps(case.after)]
                if failure := live(world, steps):
                    failures.append(f"{point}, step {failure[0]}: {failure[1]}")
            print(f"{kind}-{case.name}: {world.kills} kills, {world.killed_repairs} killed repairs", flush=True)
            if not sys.argv[1:] and not (world.kills and world.killed_repairs):
                failures.append(f"{kind}-{case.name}: no worker or no repair was killed")
    print("\n".join(failures))
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
