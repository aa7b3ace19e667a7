"""Writes reference/safer.md from the marks `safer` of the protos."""
import re
from collections.abc import Iterator
from pathlib import Path

from ..errors import ManualError
from . import markup
from .facts import SAFER, Facts, Json

INTRODUCTION = """# Where Atoll is safer than Proxmox VE

Atoll answers like Proxmox VE, but a setting that you leave out means the safe behaviour. An explicit value acts as it does in
Proxmox VE. The stored files and the answers of the API keep their form, so your tools see no difference in the settings."""


def check_tests(marks: list[Json], top: Path) -> None:
    """Raises an error unless each mark names a test function that exists."""
    for mark in marks:
        file, _, function = mark["test"].partition(":")
        source = (top / file).read_text("utf-8") if (top / file).is_file() else ""
        if not function or not re.search(rf"\b{re.escape(function)}\(", source):
            raise ManualError(f"the safer default '{mark['subject']}' names the test {mark['test']}, which does not exist")


def pages(facts: Facts) -> Iterator[tuple[str, str]]:
    rows = sorted(([mark["subject"], mark["atoll"], mark["proxmox"]] for mark in facts.safer),
                  key=lambda row: str(row[0]).strip("`").lower())
    yield SAFER, markup.blocks(INTRODUCTION, markup.table(["subject", "Atoll", "Proxmox VE"], rows))
