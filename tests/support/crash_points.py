"""Finds the names of crash points (common/io/crash.h) in the sources."""
import re
from pathlib import Path

from support.paths import TOP

# A call, or a table of points or of steps.
STATEMENT = re.compile(r"(?:_crash_at\w*\(|\b(?:crash_points|steps)\[\w*\] = )[^;]*;")


def find_points(folder: str, prefix: str = "") -> list[str]:
    """Returns the points below a folder of the tree that begin with the prefix, sorted."""
    statements = [found for path in Path(TOP, folder).rglob("*.c") for found in STATEMENT.findall(path.read_text("utf-8"))]
    names = {name for statement in statements for name in re.findall(r'"([a-z]+(?:-[a-z]+)+)"', statement)}
    points = sorted(name for name in names if name.startswith(prefix))
    assert points, f"{folder} has no crash point that begins with '{prefix}'"
    return points
