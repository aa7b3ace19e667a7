"""Python tests take their common helpers from tests/support/cases.py."""
import re
from collections.abc import Iterator

from . import Offence, Tree

HELPERS = ("atoll", "back_up", "client", "config", "refused", "rest", "shell", "status", "task", "volumes")
DEFINITION = re.compile(rf"def ({'|'.join(HELPERS)})\(")
NO_TESTS = ("tests/support/", "tests/harness/", "tests/bench/")
OLDER = "tools/older-test-helpers.txt"
OLDER_COUNT = 166  # of the helpers in that list; lower it with the list, and never raise it


def find_definitions(tree: Tree) -> Iterator[tuple[str, int, str]]:
    for name, text in tree.texts.items():
        if name.startswith("tests/") and name.endswith(".py") and not name.startswith(NO_TESTS):
            for found in DEFINITION.finditer(text):
                yield name, text.count("\n", 0, found.start()) + 1, found[1]


def read_older(tree: Tree) -> dict[tuple[str, str], int]:
    """Returns the line of the list for each file and helper."""
    rows = enumerate((line.partition("#")[0].split() for line in tree.texts[OLDER].splitlines()), 1)
    return {(words[0], helper): line for line, words in rows for helper in words[1:]}


def check_tests_share_their_helpers(tree: Tree) -> Iterator[Offence]:
    older, defined = read_older(tree), list(find_definitions(tree))
    for name, line, helper in defined:
        if (name, helper) not in older:
            yield name, line, f"defines {helper}(); use that of tests/support/cases.py, or another name for another job"
    for name, helper in sorted(older.keys() - {(name, helper) for name, _, helper in defined}):
        yield OLDER, older[name, helper], f"{name} no longer defines {helper}(); remove it from the list"
    if len(older) > OLDER_COUNT:
        yield OLDER, 1, "has grown; the list may only shrink"
    if len(older) < OLDER_COUNT:
        yield OLDER, 1, f"has shrunk; set OLDER_COUNT in tools/tree_rules/helpers.py to {len(older)}"
