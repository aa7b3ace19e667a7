"""tests/run: parses the command line and runs the gate, the long tests or single levels."""
import argparse
import os
import sys
import time

import changes
import checks
import ctests
import fuzz
import gate
import long_tests
from build import build, install_packages, lock, make_guest_images
from report import TOP, Report
from schedule import NODE_LEVELS, QUICK_LEVELS

# `gate` and `lab` are modes. The node tests of the gate run with `nodes`.
LEVELS = ["checks", "build", *QUICK_LEVELS, "fuzz", "nodes", *(level for level in NODE_LEVELS if level not in ("gate", "lab"))]
HELP = """modes:
  (none)             the gate, in this checkout
  gate               the gate, in a new clone of HEAD; it writes the commit to build/gate-passed
  long               the tests that need no lab
  lab                the tests with real kernels and systemd
  full               both, and the endurance runs, with all crash points and more rounds
  MODE K[/N]         part K of long, lab or full; without N, a part takes at most 30 minutes
  MODE NAME...       these tests, or those of these levels
  long changed       the long tests and labs of the folders that differ from --base
  LEVEL...           all tests of these levels
levels:
  checks     compiler warnings, formatting, linters, spelling, sizes, layers
  build      the development build (clang with ASan and UBSan)
  unit       unit tests
  purity     the symbols that pure code uses
  scenario   recorded cases
  fuzz       every fuzzer, with a printed seed
  nodes      the gate's tests on nodes (root)
  bus        the bus between real processes
  sim        simulated clusters
  docs       the commands in the documents (root)
  api        the HTTP server of the gateway (root)
  clients    real API clients against the gateway (root)
  web        the web page in a browser, against a real node (root)
  component  real services and engines on one node (root)
  testbed    several nodes on one machine (root)
  debian13   the life of guests on Debian 13 (root)
Logs are in build/logs. tests/bench/run runs the benchmarks."""


def prepare_level(report: Report, level: str) -> bool:
    """The random simulations, the lives of guests and the documents' commands run the release."""
    if level in ("sim", "testbed", "docs") and not build(report, "release", targets=["programs"]):
        return False
    return level in ("bus", "sim") or make_guest_images(report)


def run_ctest_level(report: Report, level: str, folder: str) -> None:
    names = [name for name in ctests.list_tests(folder) if name.startswith(level + ".")]
    if not names:
        report.add(level, False, 0, why=f"no test has the label {level}")
    elif level in QUICK_LEVELS:
        ctests.run_quick_tests(report, folder, names)
    elif install_packages(report, "long", "image") and prepare_level(report, level):
        ctests.run_node_tests(report, folder, names)


def run_level(report: Report, level: str, options: argparse.Namespace) -> None:
    report.say(f"== {level}")
    if not build(report, "dev", options.build) or level == "build":
        return
    elif level == "checks":
        checks.check_some(report, changes.all_files() if options.all_files else changes.changed_files(options.base))
    elif level == "fuzz":
        fuzz.run_fuzzers(report, options.seed, seconds=options.seconds)
    elif level != "nodes":
        run_ctest_level(report, level, options.build)
    elif gate.run_builds(report):
        gate.run_nodes(report)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", epilog=HELP, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="WORD", help="a mode, or the levels to run")
    parser.add_argument("--all-files", action="store_true", help="checks: read all files, not only the changed ones")
    parser.add_argument("--base", default="main", metavar="COMMIT", help="find changes since this commit (default: main)")
    parser.add_argument("--build", default="dev", metavar="NAME", help="levels: build folder below build/ (default: dev)")
    parser.add_argument("--list", action="store_true", help="long: print the selected tests and their parts, and run none")
    parser.add_argument("--resume", action="store_true",
                        help="long: leave out the tests that have passed, unless a later change selects them")
    parser.add_argument("--save-times", action="store_true", help="long: record the times of the tests that have passed")
    parser.add_argument("--seed", type=int, help="fuzz: seed (default: random)")
    parser.add_argument("--seconds", type=int, default=100, help="fuzz: time for all fuzzers together (default: 100)")
    options = parser.parse_intermixed_args()
    options.is_long = options.words[:1] in (["long"], ["lab"], ["full"])
    unknown = [word for word in options.words if word not in LEVELS]
    if unknown and not options.is_long and options.words != ["gate"]:
        parser.error(f"unknown level '{unknown[0]}'; choose from: {', '.join(LEVELS)}; or begin with gate, long, lab or full")
    if (options.list or options.resume or options.save_times) and not options.is_long:
        parser.error("--list, --resume and --save-times need the mode long, lab or full")
    return options


def make_plan(options: argparse.Namespace) -> long_tests.Plan:
    plan = long_tests.Plan(options.words[0])
    plan.select(options.words[1:], options.base, options.resume)
    return plan


def run_long(report: Report, options: argparse.Namespace) -> None:
    mode, *words = options.words
    if mode == "full":
        os.environ.setdefault("ATL_CRASH_ROUNDS", "1000")
        os.environ.setdefault("ATL_FULL", "1")
    files = changes.changed_files(options.base) if words == ["changed"] else changes.all_files()
    long_tests.run(report, make_plan(options), files)


def main() -> int:
    options = parse()
    os.umask(0o022)  # the services run as other users and must be able to read the build
    if options.words == ["gate"]:
        return gate.run_in_clone()
    if options.list:
        make_plan(options).print_parts()
        return 0
    if options.save_times:
        plan = make_plan(options)
        plan.passed.save_durations(plan.names)
        return 0
    report = Report(os.path.join(TOP, "build", "logs"), may_skip=bool(options.words) and not options.is_long)
    begin = time.monotonic()
    with lock(options.build):
        if not options.words:
            gate.run(report)
        elif install_packages(report) and options.is_long:
            run_long(report, options)
        elif not report.failed:
            for level in options.words:
                run_level(report, level, options)
    report.say(f"Total: {(time.monotonic() - begin) / 60:.1f} minutes.")
    return report.summary()


if __name__ == "__main__":
    sys.exit(main())
