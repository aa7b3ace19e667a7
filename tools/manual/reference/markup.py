"""Writes pieces of Markdown."""
import posixpath
import re
from collections.abc import Iterable, Sequence

from ..anchors import anchor_of


def text(plain: str) -> str:
    """Escapes the characters that Markdown would interpret."""
    return re.sub(r"([\\`*_\[\]<>&~])", r"\\\1", plain)


def code(plain: str) -> str:
    return f"`` {plain} ``" if "`" in plain else f"`{plain}`"


def codes(names: Iterable[str], separator: str = ", ") -> str:
    return separator.join(map(code, names))


def link(label: str, source: str, target: str, heading: str = "") -> str:
    """Links from the page `source` to a heading of the page `target`. `label` is Markdown."""
    path = "" if source == target else posixpath.relpath(target, posixpath.dirname(source))
    return f"[{label}]({path}#{anchor_of(heading)})" if heading else f"[{label}]({path})"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Returns no text if there are no rows."""
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |" for row in [head, ["---"] * len(head), *rows]]
    return "\n".join(lines) if len(lines) > 2 else ""


def bullets(items: Iterable[str]) -> str:
    return "\n".join(f"- {item}" for item in items)


def sentence(plain: str) -> str:
    return plain[:1].upper() + plain[1:] + "."


def blocks(*parts: str) -> str:
    """Joins the parts that are not empty."""
    return "\n\n".join(part for part in parts if part)
