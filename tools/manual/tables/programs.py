"""The table of programs, from a comment in each file that has a main()."""
import functools
import re
from typing import NamedTuple

from ..errors import ManualError
from .pages import TOP, replace_table, sources

FORM = "Security of NAME. User: TEXT. Outside input: TEXT."
COMMENT = re.compile(r"Security of ([\w-]+)\.(?: User: (.*?)\.)? Outside input: (.*?)\. \*/")


class Program(NamedTuple):
    name: str
    user: str
    outside_input: str


def read_program(path: str, text: str, users: dict[str, str]) -> Program:
    found = COMMENT.search(" ".join(re.sub(r"^ \* ", "", text, flags=re.M).split()))
    if found is None:
        raise ManualError(f"{path} has a main(), but no comment '{FORM}'")
    name, user, outside_input = found.groups()
    if (user is None) != (name in users):
        raise ManualError(f"{path}: name the user either in this comment or in deploy/bus-callers.txt")
    return Program(name, user or users[name], outside_input)


@functools.cache
def read_programs() -> list[Program]:
    users = dict(re.findall(r"^([\w-]+) +(\S+)", (TOP / "deploy" / "bus-callers.txt").read_text("utf-8"), flags=re.M))
    texts = {path: (TOP / path).read_text("utf-8") for path in sources()}
    programs = [read_program(path, text, users) for path, text in texts.items() if re.search(r"^int main\(", text, flags=re.M)]
    return sorted(programs, key=lambda program: (not program.user.startswith("root"), program.user, program.name))


def update_security(page: str) -> str:
    lines = [(program.name, f"{program.user} | {program.outside_input}") for program in read_programs()]
    return replace_table(page, "| program | user", lines)


def check_diagram(page: str) -> str:
    words = set(re.findall(r"[\w-]+", page.partition("## Programs")[2].split("```")[1]))
    if missing := [program.name for program in read_programs() if program.name not in words]:
        raise ManualError(f"the diagram of programs lacks {', '.join(missing)}")
    return page
