"""Finds the sources, and replaces a table in a page."""
import functools
import re
from pathlib import Path

from ..errors import ManualError

TOP = Path(__file__).resolve().parents[3]

Lines = list[tuple[str, str]]  # a name, and the further cells of its line


@functools.cache
def sources() -> list[str]:
    """Returns the paths of the product's C files and protos."""
    paths = (path.relative_to(TOP) for folder in ("common", "services", "proto") for path in (TOP / folder).rglob("*"))
    return sorted(path.as_posix() for path in paths if path.suffix in (".c", ".h", ".proto") and "tests" not in path.parts)


def replace_table(page: str, head: str, lines: Lines) -> str:
    """Replaces the body of the table that begins with `head`. Names with equal cells share a line."""
    groups: dict[str, list[str]] = {}
    for name, cells in lines:
        groups.setdefault(cells, []).append(f"`{name}`")
    body = "".join(f"| {', '.join(names)} | {cells} |\n" for cells, names in groups.items())
    found = re.search(rf"^{re.escape(head)}.*\n.*\n((?:\|.*\n)*)", page, flags=re.M)
    if found is None:
        raise ManualError(f"no table begins with '{head}'")
    return page[:found.start(1)] + body + page[found.end(1):]
