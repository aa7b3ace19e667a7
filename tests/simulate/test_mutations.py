#!/usr/bin/env python3
"""Tests notice mutations of the source: a few random ones, or all with ATL_FULL=1.

The output names the seed: ATL_SEED=N repeats a run.
"""
import os
import subprocess
import time
import unittest

TOP = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
BUILD = os.environ.get("ATL_BUILD_DIR", os.path.join(TOP, "build", "dev"))
SEED = os.environ.get("ATL_SEED") or str(int(time.time()) % 1000000)


class Mutations(unittest.TestCase):
    def test_each_is_noticed(self):
        if os.environ.get("ATL_FULL") == "1":
            self.mutate()
            return
        self.mutate("--area", "ha", "--count", "3", "--seed", SEED)
        self.mutate("--unit", "--count", "12", "--seed", SEED)

    def mutate(self, *some: str) -> None:
        run = subprocess.run([os.path.join(TOP, "tools", "mutate"), "--build", BUILD, *some], capture_output=True,
                             text=True, check=False)
        print(run.stdout)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=0)
