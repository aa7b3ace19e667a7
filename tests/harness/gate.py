"""The gate: the tests that every commit on main must pass. It uses fixed seeds, repeats nothing and asserts no time."""
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import changes
import checks
import ctests
import fuzz
import schedule
from build import build, build_dir, install_packages, make_guest_images
from report import TOP, Report

FUZZ_SEED, FUZZ_RUNS = 1, 2000
PASSED = Path(TOP, "build", "gate-passed")


def run_builds(report: Report) -> bool:
    return all([build(report, "dev"), build(report, "release", targets=["programs"]), make_guest_images(report)])


def run_checks(report: Report) -> bool:
    checks.check_files(report, changes.all_files())
    report.run("checks/hardening", ["tools/check-hardening", os.path.join(build_dir("release"), "bin")], 600)
    checks.run_tidy(report, "clang-tidy", ["--quick"])
    return True


def run_unit(report: Report) -> bool:
    tests = ctests.list_tests("dev")
    ctests.run_quick_tests(report, "dev", [name for name in tests if schedule.is_in_gate(name)
                                           and name not in schedule.GATE_TESTS])
    fuzz.run_fuzzers(report, FUZZ_SEED, runs=FUZZ_RUNS)
    return True


def run_nodes(report: Report) -> bool:
    ctests.run_node_tests(report, "dev", list(schedule.GATE_TESTS))
    return True


def run(report: Report) -> None:
    """Runs the steps in this checkout. A step returns whether the later ones can run."""
    steps: dict[str, Callable[[Report], bool]] = {"packages": install_packages, "builds": run_builds, "checks": run_checks,
                                                  "unit": run_unit, "nodes": run_nodes}
    for name in [name for name in os.environ if name.startswith(("ATL_", "ATOLL_"))]:
        del os.environ[name]
    os.environ["ATL_SEED"] = "1"
    times = []
    for name, step in steps.items():
        report.say(f"== {name}")
        begin = time.monotonic()
        may_continue = step(report)
        seconds, budget = time.monotonic() - begin, schedule.GATE_BUDGET_S[name]
        times.append(f"   {name:<9}{seconds:5.0f} s of {budget} s" + (", over budget" if seconds > budget else ""))
        if not may_continue:
            break
    report.say("\n".join(["== time", *times]))


def run_in_clone() -> int:
    """Runs .ci/run in a new clone of HEAD. Records the commit if it passes, and keeps the logs."""
    commit = changes.git("rev-parse", "HEAD")[0]
    if changes.git("status", "--porcelain"):
        print(f"The gate tests commit {commit[:8]}, without the uncommitted changes.", flush=True)
    logs = Path(TOP, "build", "logs", "gate")
    shutil.rmtree(logs, ignore_errors=True)
    PASSED.unlink(missing_ok=True)
    with tempfile.TemporaryDirectory(prefix="atoll-gate-", dir="/var/tmp") as clone:
        os.chmod(clone, 0o755)  # the services run as other users
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", TOP, clone], check=True)
        subprocess.run(["git", "-C", clone, "checkout", "--quiet", "-B", "main", commit], check=True)
        code = subprocess.run(["bash", ".ci/run"], cwd=clone, stdin=subprocess.DEVNULL, check=False).returncode
        if os.path.isdir(f"{clone}/build/logs"):
            shutil.copytree(f"{clone}/build/logs", logs)
    if code != 0:
        print(f"The logs are in {logs.relative_to(TOP)}.")
        return 1
    PASSED.write_text(commit + "\n", encoding="ascii")
    return 0
