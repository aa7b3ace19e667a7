"""Reads and compares the ```console blocks of a guide. It does no I/O.

A line `$ COMMAND` runs on n1, and `n2$ COMMAND` on n2. The lines below it are its output; `...` stands for any lines.
"""
import re
from dataclasses import dataclass

BLOCK = re.compile(r"^```console\n(.*?)^```", re.M | re.S)
STEP = re.compile(r"^(n\d)?\$ ((?:.*\\\n)*.*)\n((?:(?!(?:n\d)?\$ ).*\n)*)", re.M)
# Values that differ from run to run: fingerprints, MAC addresses, secrets, times, sizes and other figures.
VARYING = re.compile(r"(?:[0-9a-f]{2}:){5,}[0-9a-f]{2}|[0-9a-f-]{20,}|\b[0-9a-f]{6,}\b"
                     r"|(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) \w{3} +\d+|\d[\d.,]*(?: ?(?:[KMGT]i?)?B\b| m?s\b| seconds?)?", re.I)
CARRIED_LENGTH = 30  # a word of this length in a command may come from an earlier output


@dataclass
class Step:
    node: str
    command: str
    output: str
    span: tuple[int, int]  # of the output in the guide


def read_steps(guide: str) -> list[Step]:
    return [Step(found[1] or "n1", found[2], found[3], found.span(3))
            for block in BLOCK.finditer(guide) for found in STEP.finditer(guide, *block.span(1))]


def shape(line: str) -> str:
    return " ".join(VARYING.sub("#", line).split())


def agrees(shown: str, printed: str) -> bool:
    """The rows of a whole table may come in another order, because it can be sorted by a value that varies."""
    if sorted(map(shape, shown.splitlines())) == sorted(map(shape, printed.splitlines())):
        return True
    pattern = "".join(r"(?:.*\n)*" if line == "..." else re.escape(shape(line)) + r"\n" for line in shown.splitlines())
    return re.fullmatch(pattern, "".join(shape(line) + "\n" for line in printed.splitlines())) is not None


def carry_over(command: str, printed: str) -> str:
    """Replaces a long value, such as the name of an archive, by the one that this run has printed."""
    newest = {shape(word): word for word in printed.split() if len(word) >= CARRIED_LENGTH}
    return re.sub(rf"\S{{{CARRIED_LENGTH},}}", lambda word: newest.get(shape(word[0]), word[0]), command)


def long_values(text: str) -> set[str]:
    """Returns the words that carry_over() may replace, without the quotes around them."""
    return {word for word in (word.strip("'\"") for word in text.split()) if len(word) >= CARRIED_LENGTH}


def find_mismatched_values(guide: str) -> list[str]:
    """Returns the long values in commands that contradict the output that the guide shows.

    An example is a command that names another archive than the list before it, or than its own output. A run of
    the guide cannot notice this, because carry_over() replaces the value.
    """
    mismatched: list[str] = []
    earlier: set[str] = set()
    for step in read_steps(guide):
        own = long_values(step.output)
        for value in sorted(long_values(step.command)):
            if any(value not in shown and shape(value) in map(shape, shown) for shown in (earlier, own)):
                mismatched.append(value)
        earlier |= own
    return mismatched
