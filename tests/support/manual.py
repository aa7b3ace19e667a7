"""The code blocks of the guides, which tests run unchanged."""
import pathlib
import re
import shlex

from .lab_machine import Machine
from .paths import TOP


def blocks(guide: str, heading: str, language: str = "sh") -> list[str]:
    """The blocks of a language between a heading of docs/guides/GUIDE.md and the next one."""
    text = pathlib.Path(TOP, "docs", "guides", f"{guide}.md").read_text(encoding="utf-8")
    section = re.search(rf"^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", text, re.M | re.S)
    found = re.findall(rf"^```{language}\n(.*?)^```", section[1] if section else "", re.M | re.S)
    if not found:
        raise LookupError(f"docs/guides/{guide}.md has no block of {language} under the heading '{heading}'")
    return found


def tutorial(page: str) -> str:
    """The commands of docs/tutorial/PAGE.md."""
    text = pathlib.Path(TOP, "docs", "tutorial", f"{page}.md").read_text(encoding="utf-8")
    return "".join(re.findall(r"^```sh\n(.*?)^```", text, re.M | re.S))


def script(heading: str) -> str:
    """The commands of a section of docs/guides/installation.md."""
    return "".join(blocks("installation", heading))


def strictly(commands: str) -> str:
    """A shell command that runs the commands and stops at the first failure."""
    return f"DEBIAN_FRONTEND=noninteractive bash -e -o pipefail -c {shlex.quote(commands)} 2>&1"


def command(heading: str) -> str:
    return strictly(script(heading))


def run(machine: Machine, commands: str, timeout: int = 600) -> str:
    """Runs the commands in the folder that holds the files of the build, and returns their output."""
    return machine.run(f"cd /share && {strictly(commands)}", timeout=timeout)


def follow(machine: Machine, heading: str, timeout: int = 600) -> str:
    return run(machine, script(heading), timeout)
