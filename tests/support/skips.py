"""Skipping a whole test script that this machine cannot run. In the gate and the long tests, a skip is a failure."""
import os
import shutil
import sys
from typing import NoReturn

EXIT_SKIPPED = 77  # SKIP_RETURN_CODE in tests/CMakeLists.txt
FULL = bool(os.environ.get("ATL_FULL"))


def skip(reason: str) -> NoReturn:
    """Exits so that ctest reports the script as skipped. Use it only when the machine lacks something."""
    print(reason)
    sys.exit(EXIT_SKIPPED)


def require_root(purpose: str) -> None:
    if os.geteuid() != 0:
        skip(f"needs root: {purpose}")


def require_programs(*names: str) -> None:
    missing = [name for name in names if shutil.which(name) is None]
    if missing:
        skip("not installed: " + " ".join(missing))
