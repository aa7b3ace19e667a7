"""Reads an answer file as tables with typed keys, and finds the line of a key for an error."""
import difflib
import json
import re
import tomllib
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from .machine import Refusal

MAX_BYTES = 128 << 10
MAX_STATEMENT_LINES = 1000
WORDS = re.compile(r""""[^"]*"|'[^']*'|#.*|\{""")
Key = tuple[str | int, ...]
T = TypeVar("T")


def spell(name: str) -> str:
    """Files from before Proxmox VE 8.4 have underscores in their keys."""
    return name.lower().replace("_", "-")


def decode(data: bytes) -> str:
    """A comment may be in any encoding. Table.text() refuses a value that is not in UTF-8."""
    if len(data) > MAX_BYTES:
        raise Refusal(f"the file is larger than {MAX_BYTES >> 10} KiB")
    text = data.decode("utf-8-sig", "replace")
    if "\0" in text:
        raise Refusal("the file is not UTF-8 text; save it as UTF-8, or convert it with 'iconv -f ITS-ENCODING -t UTF-8'")
    return re.sub(r"\r+\n|\r", "\n", text)


def explain_syntax(text: str, error: Exception) -> Refusal:
    """The value stays out of the message, because it may be a secret."""
    cause, _, place = str(error).partition(" (at ")  # tomllib has the line only in its text
    lines = text.split("\n")
    number = int(found[1]) if (found := re.match(r"line (\d+)", place)) else len(text.rstrip().split("\n"))
    line = "".join(lines[number - 1:number])
    key = re.match(r"\s*([\w.-]+)\s*=", line)
    if re.search("[\u2018\u2019\u201c\u201d\u00a0]", line):
        cause += "; replace typographic quotes and no-break spaces with plain ones"
    elif key and not re.search("[\"']", line):
        cause += "; a text needs quotes"
    return Refusal(f"line {number}: {key[1] + ': ' if key else ''}not valid TOML: {cause}")


def parse(text: str) -> "Table":
    """Answer servers may also send JSON."""
    try:
        return Table(json.loads(text) if text.lstrip().startswith("{") else tomllib.loads(text))
    except json.JSONDecodeError as error:
        raise Refusal(f"line {error.lineno}: not valid JSON: {error.msg}") from None
    except (ValueError, RecursionError) as error:
        raise explain_syntax(text, error) from None


def list_keys(value: Any, key: Key) -> Iterator[Key]:
    yield key
    if isinstance(value, dict) and len(key) < 8:
        for name, inner in value.items():
            yield from list_keys(inner, (*key, spell(name)))


def list_statements(text: str) -> Iterator[tuple[int, list[str], dict[str, Any]]]:
    """tomllib keeps no positions. A statement is the shortest run of lines that it accepts."""
    pending: list[str] = []
    for number, line in enumerate(text.split("\n"), 1):
        pending.append(line)
        try:
            yield number - len(pending) + 1, pending, tomllib.loads("\n".join(pending))
            pending = []
        except ValueError:
            if len(pending) > MAX_STATEMENT_LINES:
                return


def find_line(text: str, wanted: Key) -> int | None:
    """Returns the line of a key, or that of the nearest table around it."""
    lines: dict[Key, int] = {}
    counts: dict[Key, int] = {}
    table: Key = ()
    for number, rows, content in list_statements(text):
        start = rows[0].lstrip()
        keys = list(list_keys(content, () if start.startswith("[") else table))
        if start.startswith("[["):
            counts[keys[-1]] = counts.get(keys[-1], -1) + 1
            keys.append((*keys[-1], counts[keys[-1]]))
        if start.startswith("["):
            table = keys[-1]
        for key in keys:
            lines.setdefault(key, number)
        braces = (at for at, row in enumerate(rows, number) for word in WORDS.findall(row) if word == "{")
        for index, at in enumerate(braces):  # the entries of a list of inline tables
            lines.setdefault((*keys[-1], index), at)
    wanted = tuple(spell(part) if isinstance(part, str) else part for part in wanted)
    return next((lines[wanted[:size]] for size in range(len(wanted), 0, -1) if wanted[:size] in lines), None)


def locate(text: str, refusal: Refusal) -> Refusal:
    """Puts the line and the key before the cause."""
    if not refusal.key:
        return refusal
    line = find_line(text, refusal.key)
    name = ".".join(part for part in refusal.key if isinstance(part, str))
    return Refusal(f"{f'line {line}: ' if line else ''}{name}: {refusal}")


class Table:
    def __init__(self, content: Any, key: Key = ()) -> None:
        if not isinstance(content, dict):
            raise Refusal("expected a table", *key)
        self.key = key
        self.names = [name for name, value in content.items() if value is not None]
        self.content: dict[str, Any] = {}
        for name in self.names:
            if name in self:
                raise self.refusal(name, "the key appears in two spellings")
            self.content[spell(name)] = content[name]

    def __contains__(self, name: str) -> bool:
        return spell(name) in self.content

    def refusal(self, name: str, cause: str) -> Refusal:
        return Refusal(cause, *self.key, name)

    def allow(self, known: str) -> "Table":
        for name in (name for name in self.names if spell(name) not in known.split()):
            similar = difflib.get_close_matches(spell(name), known.split(), 1)
            hint = f"did you mean '{similar[0]}'?" if similar else f"known keys: {', '.join(known.split())}"
            raise self.refusal(name, f"unknown key; {hint}")
        return self

    def require(self, names: str) -> "Table":
        for name in (name for name in names.split() if name not in self):
            raise self.refusal(name, "the key is missing" if self.key else "the section is missing")
        return self

    def forbid(self, names: str, reason: str) -> None:
        for name in (name for name in names.split() if name in self):
            raise self.refusal(name, f"not allowed {reason}")

    def table(self, name: str) -> "Table":
        return Table(self.content.get(name, {}), (*self.key, name))

    def items(self, name: str) -> list[Any]:
        value = self.content.get(name, [])
        return value if isinstance(value, list) else [value]

    def tables(self, name: str) -> list["Table"]:
        return [Table(content, (*self.key, name, index)) for index, content in enumerate(self.items(name))]

    def convert(self, name: str, value: Any, check: Callable[[str], T]) -> T:
        if not isinstance(value, str):
            raise self.refusal(name, "expected a text in quotes")
        if re.search("[\ufffd\ud800-\udfff]", value):
            raise self.refusal(name, "the value is not in UTF-8; save the file in that encoding")
        try:
            return check(value)
        except ValueError as error:
            raise self.refusal(name, str(error)) from None

    def text(self, name: str, check: Callable[[str], str] = str.strip, default: str = "") -> str:
        return self.convert(name, self.content[spell(name)], check) if name in self else default

    def texts(self, name: str, check: Callable[[str], T]) -> tuple[T, ...]:
        """Templates leave empty entries behind, which count as absent."""
        return tuple(self.convert(name, value, check) for value in self.items(name) if value != "")

    def flag(self, name: str, default: bool = False) -> bool:
        value = self.content.get(name, default)
        if not isinstance(value, bool):
            raise self.refusal(name, "expected true or false, without quotes")
        return value

    def number(self, name: str, low: int, high: int, unit: str = "") -> float | None:
        value = self.content.get(name)
        if value is not None and (type(value) not in (int, float) or not low <= value <= high):
            raise self.refusal(name, f"expected a number{f' of {unit}' if unit else ''} from {low} to {high}"
                               + (", without quotes or letters" if isinstance(value, str) else ""))
        return value

    def whole_number(self, name: str, low: int, high: int, default: int = 0, unit: str = "") -> int:
        value = self.number(name, low, high, unit)
        if value is not None and value != int(value):
            raise self.refusal(name, "expected a whole number")
        return default if value is None else int(value)
