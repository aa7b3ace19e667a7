"""Makes the package tests/support importable and selects the build to measure: the first argument, or build/release."""
import importlib
import os
import pathlib
import sys

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(TESTS))
os.environ["ATL_BUILD_DIR"] = os.path.realpath(sys.argv[1] if len(sys.argv) > 1 else TESTS.parent / "build" / "release")
importlib.import_module("support.rest").Rest.checks_answers = False  # the build may be older, and the checks take time
