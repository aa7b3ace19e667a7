"""Remembers which long tests have passed, so that an interrupted run can resume, and how long each test takes."""
import functools
import hashlib
import json
import threading
from collections.abc import Iterable
from pathlib import Path

from report import TOP

DURATIONS = Path(TOP, "tests", "harness", "durations.txt")
PASSED = Path(TOP, "build", "long-passed.json")


@functools.cache
def file_digest(name: str) -> bytes:
    return hashlib.sha256(name.encode() + Path(TOP, name).read_bytes()).digest()


def digest(files: Iterable[str]) -> str:
    return hashlib.sha256(b"".join(map(file_digest, files))).hexdigest()


def read_durations(path: Path = DURATIONS) -> dict[str, int]:
    rows = [line.split() for line in path.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
    return {name: int(seconds) for name, seconds, *_ in rows}


class Passed:
    """Holds the time of each test that has passed, and the state of the files that select it."""

    def __init__(self, path: Path = PASSED) -> None:
        self.path, self.lock = path, threading.Lock()
        self.tests = json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}

    def has(self, name: str, state: str) -> bool:
        return name in self.tests and self.tests[name]["state"] == state

    def record(self, name: str, state: str, seconds: float, has_passed: bool) -> None:
        with self.lock:
            self.tests.pop(name, None)
            if has_passed:
                self.tests[name] = {"state": state, "seconds": round(seconds) or 1}
            part = self.path.with_suffix(".part")
            part.write_text(json.dumps(self.tests, indent=1), encoding="utf-8")
            part.replace(self.path)

    def save_durations(self, names: Iterable[str], path: Path = DURATIONS) -> None:
        lines = path.read_text(encoding="utf-8").splitlines()
        heading = [line for line in lines if line.startswith("#")]
        rows = {line.split()[0]: line for line in lines if line not in heading}
        rows |= {name: f"{name} {self.tests[name]['seconds']} measured" for name in names if name in self.tests}
        path.write_text("\n".join([*heading, *(rows[name] for name in sorted(rows)), ""]), encoding="utf-8")
