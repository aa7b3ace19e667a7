"""Reads tables of the C code, so that the page, the forms and the alert rules need no copy of them.

As a program, it writes the thresholds of the checks into the alert rules.
"""
import re
from pathlib import Path
from typing import Any

from errors import ContractError

TOP = Path(__file__).resolve().parents[2]
STORAGE_TYPES = "common/pure/storage/storage_types.c"
CHECKS = "services/node-agent/core/check_table.h"
ALERTS = "deploy/monitoring/alerts.yml"
STRING = r'"(?:[^"\\]|\\.)*"'

Row = dict[str, Any]


def expand_macros(source: str) -> str:
    """Drops the comments, and expands the macros that have no parameters."""
    source = re.sub(rf"({STRING})|/\*.*?\*/", lambda found: found[1] or "", source, flags=re.S)
    macros: dict[str, str] = {}

    def expand(text: str) -> str:
        return re.sub(rf"{STRING}|\w+", lambda token: macros.get(token[0], token[0]), text)

    for name, body in re.findall(r"^#define (\w+) +(.*)", source, flags=re.M):
        macros[name] = expand(body)
    return expand(re.sub(r"^#.*", "", source, flags=re.M))


def read_value(text: str) -> Any:
    """Reads a string, a list of strings in brackets, a number, a boolean or the name of a constant."""
    strings = [literal[1:-1] for literal in re.findall(STRING, text)]
    if text.startswith('"'):
        return "".join(strings)
    if "(" in text:
        return strings
    if text in ("true", "false"):
        return text == "true"
    return int(text) if text.isdigit() else text


def read_row(initializer: str) -> Row:
    """Reads the text between the braces of `{.name = VALUE, ...}`."""
    pieces = re.split(r"(?:^|,)\s*\.(\w+) =\s+", initializer.strip().removesuffix(","))
    return {name: read_value(value) for name, value in zip(pieces[1::2], pieces[2::2])}


def storage_types() -> list[Row]:
    source = expand_macros((TOP / STORAGE_TYPES).read_text("utf-8"))
    table = re.search(r" types\[\] = \{\n(.*?)\},\n\};", source, flags=re.S)
    if table is None:
        raise ContractError(f"{STORAGE_TYPES}: cannot find the table of types")
    return [read_row(row.strip().removeprefix("{")) for row in re.split(r"\},\n(?=\s*\{)", table[1])]


def thresholds() -> dict[str, int]:
    """Returns the value at which each check warns, by the name of the check."""
    source = expand_macros((TOP / CHECKS).read_text("utf-8"))
    rows = {name: read_row(row) for name, row in re.findall(r" node_(\w+) = \{(.*?)\};", source, flags=re.S)}
    return {name: row["warn_at"] for name, row in rows.items() if "warn_at" in row}


def update_alerts(rules: str) -> str:
    """Replaces the number after the last comparison of each line that ends with `# threshold: CHECK`."""
    limits = thresholds()
    return re.sub(r"^(.*[<>]=? )[\d.]+(.*# threshold: (\w+))$", lambda line: f"{line[1]}{limits[line[3]]}{line[2]}", rules,
                  flags=re.M)


if __name__ == "__main__":
    (TOP / ALERTS).write_text(update_alerts((TOP / ALERTS).read_text("utf-8")), "utf-8")
