"""Runs programs, and keeps their output in the log."""
import logging
import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path

from .core.machine import Refusal

LOG = Path("/var/log/atoll-installer.log")
MEDIUM = Path("/run/live/medium")
TARGET = Path("/target")
HOUR_S = 3600
TIMED_OUT = 124  # exit code of timeout(1)


def check_exit(words: list[str], code: int, output: str) -> None:
    if code != 0:
        cause = "timed out" if code == TIMED_OUT else f"failed with exit code {code}"
        raise Refusal(f"'{shlex.join(words)}' {cause}:\n" + "\n".join(output.splitlines()[-6:]))


def limited(words: list[str], timeout_s: int) -> list[str]:
    logging.info("$ %s", shlex.join(words))
    return ["timeout", "--foreground", "--kill-after=30", str(timeout_s), *words]


def run(*command: str | Path, text: str = "", timeout_s: int = HOUR_S, may_fail: bool = False) -> str:
    """Returns the standard output. The log has neither that nor the input, so secrets go into `text`."""
    words = list(map(str, command))
    done = subprocess.run(limited(words, timeout_s), input=text, capture_output=True, encoding="utf-8", errors="replace",
                          check=False)
    if done.stderr:
        logging.info("%s", done.stderr.rstrip())
    if not may_fail:
        check_exit(words, done.returncode, done.stdout + done.stderr)
    return done.stdout


def follow(*command: str | Path, on_percent: Callable[[int], None]) -> None:
    """Runs a program that prints its progress as a number on each line."""
    words, output = list(map(str, command)), ""
    with subprocess.Popen(limited(words, 12 * HOUR_S), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, encoding="utf-8", errors="replace") as process:
        for line in process.stdout or ():
            if line.strip().isdecimal():
                on_percent(int(line))
                continue
            logging.info("%s", line.rstrip())
            output = output[-2000:] + line
    check_exit(words, process.returncode, output)


def settle() -> None:
    run("udevadm", "settle", "--timeout=300")
