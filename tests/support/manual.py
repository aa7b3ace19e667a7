"""The command blocks (```sh) of docs/guides/installation.md, which the lab runs unchanged."""
import pathlib
import re
import shlex

from .lab_machine import Machine
from .paths import TOP


def script(heading: str) -> str:
    """The blocks between a heading and the next one."""
    text = pathlib.Path(TOP, "docs", "guides", "installation.md").read_text(encoding="utf-8")
    section = re.search(rf"^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", text, re.M | re.S)
    blocks = re.findall(r"^```sh\n(.*?)^```", section[1] if section else "", re.M | re.S)
    if not blocks:
        raise LookupError(f"docs/guides/installation.md has no commands under the heading '{heading}'")
    return "".join(blocks)


def command(heading: str) -> str:
    """A shell command that runs the blocks and stops at the first failure."""
    return f"DEBIAN_FRONTEND=noninteractive bash -e -o pipefail -c {shlex.quote(script(heading))} 2>&1"


def follow(machine: Machine, heading: str, timeout: int = 600) -> str:
    """Runs the blocks in the folder that holds the files of the build, and returns their output."""
    return machine.run(f"cd /share && {command(heading)}", timeout=timeout)
