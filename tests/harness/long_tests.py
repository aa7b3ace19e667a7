"""The long tests: everything that the gate does not run."""
import os
import re
import subprocess
from collections.abc import Callable

import changes
import checks
import ctests
import fuzz
import schedule
from build import build, configure, install_packages, make_guest_images
from report import TOP, Report

# With the unit tests, these run the code that starts threads.
TSAN_NODE_TESTS = ["component.test_storage_service", "component.test_storage_move", "component.test_config_disk_cache",
                   "component.backup_store", "component.vm_disks"]


def run_tsan(report: Report, _files: list[str]) -> None:
    if not build(report, "tsan") or not make_guest_images(report):
        return
    ctests.run_quick_tests(report, "tsan", [name for name in ctests.list_tests("tsan") if name.startswith("unit.")])
    ctests.run_node_tests(report, "tsan", TSAN_NODE_TESTS)


def run_fuzz_campaign(report: Report, _files: list[str]) -> None:
    if build(report, "dev"):
        fuzz.run_fuzzers(report, None, seconds=1800 if os.environ.get("ATL_FULL") else 300)


# The long tests that ctest does not know. Each gets the files to check.
JOBS: dict[str, Callable[[Report, list[str]], None]] = {
    "checks.analyzer_1": lambda report, files: checks.run_analyzer(report, files, 0),
    "checks.analyzer_2": lambda report, files: checks.run_analyzer(report, files, 1),
    "checks.cppcheck": checks.run_cppcheck,
    "checks.gcc": lambda report, _: checks.check_gcc(report),
    "checks.gcc_analyzer": lambda report, _: checks.check_gcc_analyzer(report),
    "fuzz.campaign": run_fuzz_campaign,
    "tsan.threads": run_tsan,
}


def list_benchmarks() -> list[str]:
    names = subprocess.check_output([os.path.join(TOP, "tests", "bench", "run"), "--list"], text=True).split()
    return [f"bench.{name}" for name in names]


def list_all() -> dict[str, str]:
    """Returns the long tests in their order, each with its script or with the folder that it tests."""
    configure("dev")
    levels = (*schedule.QUICK_LEVELS, *schedule.NODE_LEVELS)
    tests = sorted(ctests.list_tests("dev").items(), key=lambda test: (levels.index(test[0].split(".")[0]), test[0]))
    return {**{name: "tests/harness/" + name for name in JOBS},
            **{name: test.source for name, test in tests if not schedule.is_in_gate(name)},
            **{name: "tests/bench/" + name.replace(".", "_").replace("-", "_") for name in list_benchmarks()}}


def select(words: list[str], base: str) -> list[str]:
    """Each word is a part (K or K/N), `changed`, a level or a test. No word selects all."""
    tests = list_all()
    chosen = set() if words else set(tests)
    for word in words:
        if part := re.fullmatch(r"(\d+)(?:/([1-9]\d*))?", word):
            parts = schedule.divide(list(tests), int(part[2]) if part[2] else None)
            if not 1 <= int(part[1]) <= len(parts):
                raise SystemExit(f"tests/run: '{word}' is not a part; choose 1 to {len(parts)}")
            chosen.update(parts[int(part[1]) - 1])
        elif word == "changed":
            chosen.update(schedule.affected_tests(tests, changes.changed_files(base)))
        elif named := [name for name in tests if word in (name, name.split(".")[0])]:
            chosen.update(named)
        else:
            raise SystemExit(f"tests/run: '{word}' is not a long test; `tests/run long --list` lists them")
    return [name for name in tests if name in chosen]


def print_parts(names: list[str]) -> None:
    parts = schedule.divide(list(list_all()))
    for number, part in enumerate(parts, 1):
        if shown := [name for name in part if name in names]:
            print(f"{number}/{len(parts)}, {sum(map(schedule.seconds_of, shown)) / 60:.0f} minutes: {' '.join(shown)}")


def run(report: Report, names: list[str], files: list[str]) -> None:
    report.say(f"== {len(names)} long tests, about {sum(map(schedule.seconds_of, names)) / 60:.0f} minutes")
    if not install_packages(report, "long"):
        return
    benchmarks = [name for name in names if name.startswith("bench.")]
    tests = [name for name in names if name not in JOBS and name not in benchmarks]
    for name in names:
        if name in JOBS:
            JOBS[name](report, files)
    if tests and build(report, "dev") and make_guest_images(report):
        ctests.run_node_tests(report, "dev", tests)
    for name in benchmarks:
        report.run(name, ["tests/bench/run", name.removeprefix("bench.")], 3600)
