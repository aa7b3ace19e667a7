#!/usr/bin/python3
"""The time of `atoll import pve` for 1,000 and 10,000 VMs, each with a snapshot, firewall rules and a disk in a folder.

usage: bench_import.py BUILD-DIR     a release build; root.

The time includes the upload, the dry run, the import, the search for the disks and both reports. The check of each start
takes much longer than all that, so it has its own figure."""
import pathlib
import sys
import time

import support_path  # noqa: F401
from support import pve_tree
from support.node import NodeEnv
from measure import report

GROWTH_GOAL = 12


def seconds_of(env: NodeEnv, *words: str) -> float:
    begin = time.monotonic()
    env.atoll(*words, timeout=600)
    return time.monotonic() - begin


def measure(guests: int, checks_starts: bool = False) -> float:
    env = NodeEnv()
    try:
        folder = pathlib.Path(env.folder)
        source = pve_tree.write_folder(pve_tree.many_guests(guests, f"{folder}/disks"), folder / "pve")
        pve_tree.write_folder({f"images/{vmid}/vm-{vmid}-disk-0.qcow2": "" for vmid in range(10000, 10000 + guests)},
                              folder / "disks")
        has_check = "--check-starts" in env.atoll("import", "pve", "--help").stdout  # an older commit lacks it
        options = ["--check-starts", str(int(checks_starts))] if has_check else []
        seconds = seconds_of(env, "import", "pve", str(source), *options)
        report(f"import of {guests} guests" + ", with the check" * (has_check and checks_starts), seconds, "s", guarded=True)
        assert len(env.rest.get("/cluster/resources", type="vm")) == guests
        report("confirmation", seconds_of(env, "import", "confirm"), "s")
        report("export", seconds_of(env, "export", "pve", f"{folder}/export"), "s")
    finally:
        env.stop()
    return seconds


def main() -> int:
    few_s, many_s = measure(1000), measure(10000)
    report("import, ten times the guests", many_s / few_s, "x", GROWTH_GOAL)
    measure(100, checks_starts=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
