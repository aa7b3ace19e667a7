#!/usr/bin/env python3
"""The harness counts results, lets tests fail, and loses no long test."""
import contextlib
import io
import tempfile
import unittest
from pathlib import Path

import schedule
from ctests import inner_counts, run_node_tests
from report import Report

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
    names = list(schedule.LONG)

    def test_the_gate_has_twenty_minutes(self) -> None:
        self.assertLessEqual(sum(schedule.GATE_BUDGET_S.values()), 20 * 60)

    def test_each_long_test_is_in_one_part(self) -> None:
        for count in (None, 1, 7, 500):
            parts = schedule.divide(self.names, count)
            self.assertEqual(([name for part in parts for name in part], len(parts)), (self.names, count or len(parts)))
        for part in schedule.divide(self.names):
            self.assertLessEqual(sum(map(schedule.seconds_of, part)), schedule.PART_S, part)

    def test_a_change_selects_the_tests_of_its_folder(self) -> None:
        sources = {name: f"tests/{name}.py" for name in self.names if name.startswith("testbed.")}
        changed = ["services/watchdog/main.c", "tests/testbed.witness.py", "common/stream/README.md"]
        self.assertEqual(schedule.affected_tests(sources, changed), ["testbed.ha", "testbed.witness"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
