"""Writes reference/privileges.md: the built-in roles, and the methods that need each privilege."""
from collections.abc import Iterator

from ..errors import ManualError
from . import markup
from .facts import PRIVILEGES, Facts, link_command, link_method
from .meanings import MEANINGS

INTRODUCTION = """# Privileges and roles

A role is a set of privileges. This page lists the built-in roles, and for each privilege the methods that ask for it.
It is generated from the API's definition and the table of roles.

A method may need several privileges, or accept one of several: its own section gives the whole rule. Services also check
privileges on the things that a request names, such as the storage of a new disk, and leave out of a list what the
caller may not see. The tables do not show these checks."""


def role_row(role: str, facts: Facts) -> list[str]:
    held = facts.roles[role]
    lacking = [name for name in facts.privileges if name not in held]
    if not held:
        return [markup.code(role), "none; it cancels the other roles on its path"]
    if not lacking:
        return [markup.code(role), "all"]
    names = markup.codes(held) if len(held) <= len(lacking) else f"all except {markup.codes(lacking)}"
    return [markup.code(role), facts.link_privileges(PRIVILEGES, names)]


def section(privilege: str, facts: Facts) -> str:
    roles = [role for role, held in facts.roles.items() if privilege in held]
    rows = [[link_method(PRIVILEGES, method), link_command(PRIVILEGES, method["command"])]
            for method in facts.by_route.values() if privilege in method["privileges"]]
    return markup.blocks(f"### {privilege}", MEANINGS[privilege], f"Roles: {markup.codes(roles)}.",
                         markup.table(["method", "command"], sorted(rows, key=lambda row: row[1])))


def pages(facts: Facts) -> Iterator[tuple[str, str]]:
    if odd := sorted(set(facts.privileges) ^ set(MEANINGS)):
        raise ManualError(f"tools/manual/reference/meanings.py must describe exactly the privileges; see {', '.join(odd)}")
    yield PRIVILEGES, markup.blocks(
        INTRODUCTION,
        "## Built-in roles", markup.table(["role", "privileges"], (role_row(role, facts) for role in facts.roles)),
        "## Privileges", *(section(privilege, facts) for privilege in facts.privileges))
