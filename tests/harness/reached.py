"""Checks that some level runs each test, fuzzer and benchmark, and checks the schedule and its hours in tests/README.md.

Needs a configured build folder.
"""
import json
import os
import re
import subprocess
import sys

from ctests import Test, list_tests
from long_tests import JOBS, costs_of, outside_gate
from results import read_durations
from schedule import (BACKGROUND, ENDURANCE, FOLDERS, GATE_TESTS, NODE_LEVELS, QUICK_LEVELS, WITHOUT_NODE_TEST,
                      describe_hours, is_in_gate, selection_faults)

TOP = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
IS_TEST = re.compile(r"(^|/)(test|component|fuzz|bench)_\w+\.(py|c)$")


def tests_of_ctest(folder: str) -> str:
    """The commands and names of all tests that belong to a level, in one text."""
    listing = subprocess.run(["ctest", "--test-dir", folder, "--show-only=json-v1"], capture_output=True, text=True,
                             check=True).stdout
    tests = [test for test in json.loads(listing)["tests"] if any(
        one["name"] == "LABELS" and set(one["value"]) & {*QUICK_LEVELS, *NODE_LEVELS} for one in test.get("properties", []))]
    return "\n".join(" ".join([test["name"], test["name"].split(".", 1)[1], *test.get("command", [])]) for test in tests)


def programs(folder: str) -> dict[str, str]:
    """Maps each compiled source to its program or library."""
    with open(os.path.join(folder, "compile_commands.json"), encoding="utf-8") as data:
        entries = json.load(data)
    return {os.path.relpath(entry["file"], TOP): re.search(r"CMakeFiles/([^/]+)\.dir/", entry["command"]).group(1)
            for entry in entries}


def fuzzers() -> list[str]:
    """Expressions for the names of the fuzzers that CMake files register; a loop's variable stands for any word."""
    listing = subprocess.run(["git", "-C", TOP, "grep", "--untracked", "-hoE", r"\bfuzz_[A-Za-z0-9_${}]+", "--",
                              "*CMakeLists.txt"], capture_output=True, text=True, check=True).stdout
    return [re.sub(r"\$\{\w+\}", r"\\w+", word) for word in set(listing.split())]


def is_reached(name: str, known: str, made: dict[str, str], fuzzed: list[str]) -> bool:
    """A script is reached when a test or benchmark runs it, a C source when a test runs its program."""
    if name.endswith(".py"):
        return os.path.basename(name) in known
    word = os.path.basename(name)[:-2]
    if word.startswith("fuzz_"):
        return any(re.fullmatch(pattern, word) for pattern in fuzzed)
    return re.search(rf"(^|[\s/\"@]){re.escape(made.get(name, '?'))}($|[\s\"])", known, re.M) is not None


def hours_faults(tests: dict[str, Test], durations: dict[str, int]) -> list[str]:
    hours = describe_hours(costs_of(outside_gate(tests), durations))
    with open(os.path.join(TOP, "tests", "README.md"), encoding="utf-8") as text:
        return [] if hours in " ".join(text.read().split()) else [f"by durations.txt, tests/README.md must say: {hours}"]


def schedule_faults(folder: str, files: list[str]) -> list[str]:
    tests, durations = list_tests(folder), read_durations()
    scripts = [*JOBS, *(name for name, test in tests.items() if test.source.endswith(".py") and not is_in_gate(name))]
    return [*(f"no test is named {name}" for name in sorted({*FOLDERS, *GATE_TESTS, *ENDURANCE, *BACKGROUND, *durations})
              if name not in (*tests, *JOBS)),
            *(f"FOLDERS lacks the folders of {name}" for name in scripts if not FOLDERS.get(name)),
            *(f"durations.txt lacks the time of {name}" for name in scripts if name not in durations),
            *(f"no file begins with {path}" for path in sorted({path for paths in FOLDERS.values() for path in paths})
              if not any(name.startswith(path) for name in files)),
            *(f"{name} runs alone, so it cannot be in the gate" for name, test in tests.items()
              if test.runs_alone and is_in_gate(name)),
            *selection_faults(files, FOLDERS, WITHOUT_NODE_TEST),
            *hours_faults(tests, durations)]


def main(folder: str) -> int:
    listing = subprocess.run(["git", "-C", TOP, "ls-files", "--cached", "--others", "--exclude-standard"],
                             capture_output=True, text=True, check=True).stdout.splitlines()
    names = [name for name in listing if IS_TEST.search(name) and os.path.isfile(os.path.join(TOP, name))]
    with open(os.path.join(TOP, "tests", "bench", "run"), encoding="utf-8") as text:
        known = tests_of_ctest(folder) + "\n" + text.read()
    made, fuzzed = programs(folder), fuzzers()
    lost = [name for name in names if not is_reached(name, known, made, fuzzed)]
    for name in lost:
        print(f"{name}: no level of tests/run runs it; register it in CMakeLists.txt")
    unknown = schedule_faults(folder, listing)
    for fault in unknown:
        print(f"tests/harness/schedule.py: {fault}")
    print(f"{len(names)} test files, {len(lost)} of them never run")
    return 1 if lost or unknown or not names else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
