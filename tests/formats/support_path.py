"""Makes the package tests/support importable when a script of this folder runs alone."""
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
