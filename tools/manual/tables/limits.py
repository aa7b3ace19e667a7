"""Writes the values of constants into the tables of limits. limits.txt names the constants."""
import math
import re
from pathlib import Path

from ..errors import ManualError
from .pages import TOP, sources

BINDINGS = Path(__file__).with_name("limits.txt")
SECOND = 10 ** 9
UNITS = {"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "s": SECOND, "minutes": 60 * SECOND, "hours": 3600 * SECOND}
TIMES = {"ATL_SECOND": SECOND, "ATL_MINUTE": UNITS["minutes"], "ATL_HOUR": UNITS["hours"]}
FIGURE = re.compile(rf"(?<![\w/])(\d+(?:,\d{{3}})*)(?: ({'|'.join(UNITS)}))?\b")
ROW = re.compile(r"^(\| (.*?) \| )(.*?)( \|.*\n)(?!\| ---)", re.M)


def evaluate(expression: str) -> int:
    """Knows products and left shifts of numbers and of the units of time."""
    base, *shifts = re.sub(r"\(uint64_t\)|[()]", "", expression).split("<<")
    return math.prod(TIMES.get(factor.strip()) or int(factor) for factor in base.split("*")) << sum(map(int, shifts))


def read_constant(reference: str) -> int:
    """A reference is FILE:NAME, or FILE:PATTERN with a group for the value. FILE is the end of a path."""
    ending, _, name = reference.partition(":")
    paths = [path for path in sources() if f"/{path}".endswith(f"/{ending}")]
    if len(paths) != 1:
        raise ManualError(f"{BINDINGS.name}: {len(paths)} files end with {ending}")
    pattern = name if "(" in name else rf"(?:\b{name} =\s+|#define {name} +)([^,}}/;\n]+)"
    found = re.search(pattern, (TOP / paths[0]).read_text("utf-8"), flags=re.S)
    try:
        return evaluate(found[1] if found else "")
    except ValueError as error:
        raise ManualError(f"{BINDINGS.name}: {paths[0]} has no plain value for {name}") from error


def write_figure(figure: re.Match[str], reference: str) -> str:
    if reference == "-":
        return figure[0]
    count, rest = divmod(read_constant(reference), UNITS.get(figure[2], 1))
    if rest:
        raise ManualError(f"{reference} is no whole number of {figure[2]}; choose another unit")
    return f"{count:,} {figure[2] or ''}".strip()


def update_limits(page: str) -> str:
    lines = (line.split(" =", 1) for line in BINDINGS.read_text("utf-8").splitlines() if line and not line.startswith("#"))
    unused = [(start, references.split()) for start, references in lines]

    def update_row(row: re.Match[str]) -> str:
        if row[2] == "---":
            return row[0]
        if not unused or not row[2].startswith(unused[0][0]):
            raise ManualError(f"the next line of {BINDINGS.name} must be for the row '{row[2]}'")
        references = unused.pop(0)[1]
        if len(references) != len(FIGURE.findall(row[3])):
            raise ManualError(f"{BINDINGS.name} needs one reference for each figure of the row '{row[2]}'")
        return row[1] + FIGURE.sub(lambda figure: write_figure(figure, references.pop(0)), row[3]) + row[4]

    page = ROW.sub(update_row, page)
    if unused:
        raise ManualError(f"no row begins with '{unused[0][0]}'")
    return page
