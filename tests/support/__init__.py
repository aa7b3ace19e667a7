"""The support library of the Python tests and benchmarks. README.md lists its modules."""
import os
import sys

from .paths import TOP

# The modules of deploy/node import each other by their bare names.
sys.path.insert(0, os.path.join(TOP, "deploy", "node"))
sys.path.append(os.path.join(TOP, "deploy", "image"))
