#!/usr/bin/env python3
"""Runs every HA scenario, checks its expectations and compares its log with the recorded one.

ATL_REWRITE=1 records the logs again; read the diff before you commit it.
To run one scenario: test_scenarios.py Scenarios.test_NAME.
"""
import os
import subprocess
import unittest

HERE = os.path.dirname(os.path.realpath(__file__))
PROGRAM = os.path.join(os.environ.get("ATL_BIN", "build/dev/bin"), "atoll-simulate")


class Scenarios(unittest.TestCase):
    maxDiff = 4000

    def check(self, name):
        folder = os.path.join(HERE, "scenarios", name)
        run = subprocess.run([PROGRAM, os.path.join(folder, "scenario")], capture_output=True, text=True, timeout=600)
        self.assertEqual(run.returncode, 0, f"{run.stderr}\n{run.stdout}")
        expected = os.path.join(folder, "expected")
        if os.environ.get("ATL_REWRITE"):
            with open(expected, "w", encoding="utf-8") as out:
                out.write(run.stdout)
        with open(expected, encoding="utf-8") as text:
            self.assertEqual(text.read(), run.stdout)

    def test_encodings_and_line_ends(self) -> None:
        folder = os.path.join(HERE, "scenarios", min(os.listdir(os.path.join(HERE, "scenarios"))))
        with open(os.path.join(folder, "scenario"), encoding="utf-8") as file:
            text = file.read()
        with open(os.path.join(folder, "expected"), "rb") as file:
            expected = file.read()
        for saved in (text.replace("\n", "\r\n").encode(), text.replace("\n", "\r").encode("utf-8-sig"),
                      text.replace(" ", "\u00a0").encode()):
            run = subprocess.run([PROGRAM, "-"], input=saved, capture_output=True, timeout=60)
            self.assertEqual(run.stdout, expected, run.stderr)


def add(name):
    setattr(Scenarios, "test_" + name.replace("-", "_"), lambda self: self.check(name))


for scenario in sorted(os.listdir(os.path.join(HERE, "scenarios"))):
    add(scenario)

if __name__ == "__main__":
    unittest.main(verbosity=0)
