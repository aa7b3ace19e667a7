"""The tests that the gate does not run: the long tests, the lab and the endurance runs."""
import os
import re
import threading
import time
from collections.abc import Callable

import changes
import checks
import ctests
import fuzz
import results
import schedule
from build import build, configure, install_packages, make_guest_images
from report import Report

DEFAULT_S = 20  # of a test in C that has no recorded time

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
    "checks.analyzer": checks.run_analyzer,
    "checks.cppcheck": checks.run_cppcheck,
    "checks.gcc": lambda report, _: checks.check_gcc(report),
    "checks.gcc_analyzer": lambda report, _: checks.check_gcc_analyzer(report),
    "fuzz.campaign": run_fuzz_campaign,
    "tsan.threads": run_tsan,
}


def outside_gate(registered: dict[str, ctests.Test]) -> dict[str, ctests.Test]:
    tests = {name: test for name, test in sorted(registered.items()) if not schedule.is_in_gate(name)}
    return {**{name: ctests.Test("tests/harness/" + name, name not in schedule.BACKGROUND) for name in JOBS}, **tests}


def list_all() -> dict[str, ctests.Test]:
    configure("dev")
    return outside_gate(ctests.list_tests("dev"))


def costs_of(tests: dict[str, ctests.Test], seconds: dict[str, int]) -> dict[str, schedule.Cost]:
    return {name: schedule.Cost(seconds.get(name, DEFAULT_S), test.runs_alone) for name, test in tests.items()}


class Plan:
    """The tests that a command selects."""

    def __init__(self, mode: str) -> None:
        self.mode, self.tests, self.passed = mode, list_all(), results.Passed()
        self.seconds, self.files = results.read_durations(), changes.all_files()
        self.group = [name for name in self.tests if mode in ("full", schedule.group_of(name))]
        self.names = self.group

    def costs(self, names: list[str]) -> dict[str, schedule.Cost]:
        return costs_of({name: self.tests[name] for name in names}, self.seconds)

    def minutes(self, names: list[str]) -> int:
        return schedule.estimate_minutes(self.costs(names))

    def state_of(self, name: str) -> str:
        """Changes when a change selects the test, and with the depth of the run."""
        files = (path for path in self.files if schedule.selects(name, self.tests[name].source, path))
        return results.digest(files) + ("-full" if self.mode == "full" else "")

    def find(self, word: str, base: str) -> list[str]:
        """The word is a part (K or K/N), `changed`, a level or a test."""
        if part := re.fullmatch(r"(\d+)(?:/([1-9]\d*))?", word):
            parts = schedule.divide(self.costs(self.group), int(part[2]) if part[2] else None)
            if not 1 <= int(part[1]) <= len(parts):
                raise SystemExit(f"tests/run: '{word}' is not a part; choose 1 to {len(parts)}")
            return parts[int(part[1]) - 1]
        if word == "changed":
            sources = {name: test.source for name, test in self.tests.items() if self.mode != "lab" or name in self.group}
            return schedule.affected_tests(sources, changes.changed_files(base))
        of_level = [name for name in self.tests if name.split(".")[0] == word]
        if word not in self.tests and not of_level:
            raise SystemExit(f"tests/run: '{word}' is not a long test; `tests/run full --list` lists them")
        return [name for name in of_level if self.mode == "full" or name not in schedule.ENDURANCE] or [word]

    def select(self, words: list[str], base: str, resumes: bool) -> None:
        chosen = {name for word in words for name in self.find(word, base)} if words else set(self.group)
        self.names = [name for name in self.tests
                      if name in chosen and not (resumes and self.passed.has(name, self.state_of(name)))]

    def describe(self) -> str:
        return f"{len(self.names)} tests, about {self.minutes(self.names)} minutes"

    def print_parts(self) -> None:
        parts = schedule.divide(self.costs(self.group))
        for number, part in enumerate(parts, 1):
            if shown := [name for name in part if name in self.names]:
                print(f"{number}/{len(parts)}, {self.minutes(shown)} minutes: {' '.join(shown)}")
        if others := [name for name in self.names if name not in self.group]:
            print(f"in no part of `{self.mode}`, {self.minutes(others)} minutes: {' '.join(others)}")
        print(self.describe())


class Run:
    def __init__(self, report: Report, plan: Plan, files: list[str]) -> None:
        self.report, self.plan, self.files = report, plan, files
        self.states = {name: plan.state_of(name) for name in plan.names}  # a file may change during the run

    def run_test(self, name: str) -> None:
        own, begin = self.report.branch(), time.monotonic()
        if name in JOBS:
            JOBS[name](own, self.files)
        else:
            ctests.run_ctest(own, "dev", [name], name)
        self.report.merge(own)
        self.plan.passed.record(name, self.states[name], time.monotonic() - begin, not own.failed)

    def run_in_background(self, names: list[str]) -> None:
        os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 19)  # its commands inherit the priority
        for name in names:
            self.run_test(name)

    def run_tests(self, names: list[str], divides_cores: bool) -> None:
        names = sorted(names, key=lambda name: -self.plan.seconds.get(name, DEFAULT_S))
        alone = [name for name in names if self.plan.tests[name].runs_alone]
        background = [name for name in names if name in schedule.BACKGROUND]
        ctests.run_two_at_once(self.run_test, [name for name in names if name not in (*alone, *background)], divides_cores,
                               beside=lambda: self.run_in_background(background))
        for name in alone:
            self.run_test(name)


def run(report: Report, plan: Plan, files: list[str]) -> None:
    report.say(f"== {plan.describe()}")
    if not plan.names or not install_packages(report, "long", "image"):
        return
    if not (build(report, "dev") and build(report, "release", targets=["programs"]) and make_guest_images(report)):
        return
    labs, others = schedule.split_labs(plan.names)
    this_run = Run(report, plan, files)
    this_run.run_tests(others, divides_cores=False)
    this_run.run_tests(labs, divides_cores=True)
