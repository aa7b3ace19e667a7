#!/usr/bin/env python3
"""The harness counts results, lets tests fail, and loses no long test."""
import contextlib
import io
import sys
import tempfile
import unittest
from pathlib import Path

import results
import schedule
from ctests import inner_counts, run_node_tests
from report import TOP, Report

sys.path.append(f"{TOP}/tests/bench")
import guard  # noqa: E402

UNITTEST = """test_one (__main__.Some.test_one) ... ok
test_two (__main__.Some.test_two) ... skipped 'no watchdog'
test_three (__main__.Some.test_three)
A docstring stands below the name. ... skipped "no 'kvm'"
test_four (__main__.Some.test_four)
Another docstring. ... ok

----------------------------------------------------------------------
Ran 4 tests in 0.010s

OK (skipped=2)
"""
CMOCKA = """[==========] Running 3 test(s).
[ RUN      ] reads
[       OK ] reads
[ RUN      ] writes
no AVX-512
[  SKIPPED ] writes
[ RUN      ] fails
[  FAILED  ] fails
"""


class Counts(unittest.TestCase):
    def test_unittest(self) -> None:
        passed, failed, skipped = inner_counts(UNITTEST)
        self.assertEqual((passed, failed), (2, []))
        self.assertEqual(skipped, [("test_two", "no watchdog"), ("test_three", "no 'kvm'")])

    def test_unittest_that_names_no_test(self) -> None:
        passed, failed, skipped = inner_counts("Ran 5 tests in 1s\n\nFAILED (failures=1, skipped=3)\n")
        self.assertEqual((passed, failed, len(skipped)), (2, [], 3))

    def test_cmocka(self) -> None:
        passed, failed, skipped = inner_counts(CMOCKA)
        self.assertEqual((passed, failed, skipped), (1, ["fails"], [("writes", "no AVX-512")]))


class Failures(unittest.TestCase):
    def run_ctest(self, command: str, may_skip: bool = False) -> int:
        """Runs the command as a test of a real ctest, and returns the exit code of the run."""
        with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
            Path(folder, "CTestTestfile.cmake").write_text(
                f"add_test(unit.one {command})\nset_tests_properties(unit.one PROPERTIES SKIP_RETURN_CODE 77)\n")
            report = Report(folder, may_skip)
            run_node_tests(report, folder, ["unit.one"])
            return report.summary()

    def test_a_failed_test_gets_no_second_try(self) -> None:
        self.assertEqual(self.run_ctest("/bin/true"), 0)
        for command in ("/bin/false", "/no/such/program", '/bin/sh -c "! mkdir tried"'):
            self.assertEqual(self.run_ctest(command), 1, command)

    def test_a_test_that_lacks_a_program_fails_the_gate(self) -> None:
        for command in ('/bin/sh -c "exit 77"', '/bin/printf "Ran 1 test in 1s\\nOK (skipped=1)"'):
            self.assertEqual((self.run_ctest(command), self.run_ctest(command, may_skip=True)), (1, 0), command)


class Parts(unittest.TestCase):
    costs = {name: schedule.Cost(seconds, number % 3 == 0 and name not in schedule.BACKGROUND)
             for number, (name, seconds) in enumerate(results.read_durations().items())}
    sources = {name: f"tests/{name}.py" for name in schedule.FOLDERS}

    def test_the_gate_has_fifteen_minutes(self) -> None:
        self.assertLessEqual(sum(schedule.GATE_BUDGET_S.values()), 15 * 60)

    def test_each_long_test_is_in_one_part(self) -> None:
        for count in (None, 1, 7, 500):
            parts = schedule.divide(self.costs, count)
            self.assertEqual(sorted(name for part in parts for name in part), sorted(self.costs))
            self.assertEqual(len(parts), count or len(parts))
        for part in schedule.divide({name: cost for name, cost in self.costs.items() if name not in schedule.ENDURANCE}):
            self.assertLessEqual(schedule.estimate_seconds({name: self.costs[name] for name in part}), schedule.PART_S, part)

    def test_a_change_selects_the_tests_of_its_folder(self) -> None:
        sources = {name: source for name, source in self.sources.items() if name.startswith("testbed.")}
        changed = ["services/watchdog/main.c", "tests/testbed.witness.py", "common/stream/README.md"]
        self.assertEqual(schedule.affected_tests(sources, changed), ["testbed.ha", "testbed.witness"])

    def test_a_change_of_a_kernel_driver_selects_its_lab(self) -> None:
        for driver, lab in (("zfs.c", "life_zfspool"), ("lvm_thin.c", "life_lvmthin"), ("iscsi_kernel.c", "iscsi")):
            selected = schedule.affected_tests(self.sources, ["services/storage-worker/drivers/" + driver])
            self.assertIn("lab.lab_" + lab, selected)
            self.assertFalse(set(selected) & set(schedule.ENDURANCE))

    def test_a_change_of_the_forwarder_selects_the_programs_that_it_starts(self) -> None:
        selected = schedule.affected_tests(self.sources, ["common/service/forward.c"])
        self.assertLessEqual({"component.host", "component.ceph_node", "testbed.sites", "testbed.fleets"}, set(selected))

    def test_a_source_without_a_test_on_a_node_needs_a_reason(self) -> None:
        source = "services/one/main.c"
        files = [source, "services/one/README.md", "services/one/tests/test_one.c", "tools/one.py"]
        for test, excused, faults in (("component.one", {}, 0), ("lab.one", {}, 0), ("checks.analyzer", {}, 1),
                                      ("sim.one", {}, 1), (schedule.ENDURANCE[0], {}, 1), ("sim.one", {source: "why"}, 0),
                                      ("sim.one", {source: ""}, 1), ("component.one", {source: "why"}, 1)):
            found = schedule.selection_faults(files, {test: ("services/one/",)}, excused)
            self.assertEqual([source in fault for fault in found], [True] * faults, (test, excused))

    def test_a_run_resumes_with_the_tests_that_failed_or_changed(self) -> None:
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "passed.json")
        for name, has_passed in (("good", True), ("broken", True), ("broken", False)):
            results.Passed(path).record(name, "state", 1.5, has_passed)
        passed = results.Passed(path)
        self.assertEqual([passed.has("good", "state"), passed.has("good", "other"), passed.has("broken", "state")],
                         [True, False, False])

    def test_only_the_times_of_passed_runs_are_marked_as_measured(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        passed, path = results.Passed(folder / "passed.json"), folder / "durations.txt"
        path.write_text("# one\n# two\nbroken 100\ngood 100\nolder 7 measured\n")
        passed.record("good", "state", 42, True)
        passed.record("broken", "state", 3, False)
        passed.save_durations(["good", "broken"], path)
        self.assertEqual(path.read_text(), "# one\n# two\nbroken 100\ngood 42 measured\nolder 7 measured\n")
        self.assertEqual(results.read_durations(path), {"broken": 100, "good": 42, "older": 7})

    def test_the_hours_count_two_tests_at_once_and_the_lab_after_the_others(self) -> None:
        hours = {"component.one": 2, "component.two": 2, "lab.one": 3, "lab.lab_clones": 5}
        costs = {name: schedule.Cost(count * 3600, False) for name, count in hours.items()}
        self.assertRegex(schedule.describe_hours(costs), "about 2 hours, the lab 3 and `full` 7; .* 12.$")


class Guard(unittest.TestCase):
    def test_only_a_guarded_figure_that_is_a_third_worse_counts(self) -> None:
        old = ("peer 10.00 ms\n  ratio 1.00 x   budget 1 x: held\n  ratio (0.50 to 0.70) 0.60 x\nidle 0.10 %\n"
               "bus-call raw_p50_us=59.7 ratio_p50=1.18 budget=1.20\n")
        new = ("peer 20.00 ms\n  ratio 1.30 x   goal 1 x: missed   guarded\n  ratio (0.70 to 0.90) 0.81 x   guarded\n"
               "idle 0.20 %   guarded\nbus-call raw_p50_us=59.7\nbus-call 1.60 x   guarded\nnew 5.00 s   guarded\n")
        self.assertEqual([(row.key[0], row.old, row.is_worse) for row in guard.compare(new, old)],
                         [("ratio", 1.0, False), ("ratio", 0.6, True), ("idle", 0.1, False), ("bus-call", 1.18, True),
                          ("new", None, False)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
