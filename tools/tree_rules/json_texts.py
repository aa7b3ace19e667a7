"""The rules for messages and storage types also hold for a text that comes straight from JSON."""
import re
from collections.abc import Iterator

from . import Offence, Tree
from .programs import MESSAGE_TABLES

STORAGE_TYPES = "common/pure/storage/storage_types.c"
MESSAGE_KEYS = "message|errors?|exitstatus|reason|desc"
COMPARISON = r"\b(?:str(?:case)?str|strn?(?:case)?cmp|atl_text_\w+)\(\s*"


def find_comparisons(tree: Tree, keys: str, other: str) -> Iterator[tuple[str, int, str]]:
    """Yields path, line and the other operand of each comparison with one of these members of an object."""
    member = rf'atl_json_(?:text|trimmed)\((?:[^();]|\((?:[^();]|\([^();]*\))*\))*?,\s*"(?:{keys})"(?:,[^();]*)?\)'
    comparison = re.compile(rf"{COMPARISON}(?:{member},\s*({other})|({other}),\s*{member})")
    for name, text in tree.product(".c"):
        for found in comparison.finditer(text) if "atl_json_t" in text else ():
            yield name, text.count("\n", 0, found.start()) + 1, found[1] or found[2]


def check_messages_from_json(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in find_comparisons(tree, MESSAGE_KEYS, r'"[^"\n]+"|[A-Z]\w+'):
        if name not in MESSAGE_TABLES:
            yield name, line, "decides by the wording of a message; use its reason, the task's outcome or pure/base/foreign.h"


def check_storage_types_from_json(tree: Tree) -> Iterator[Offence]:
    types = "|".join(re.findall(r'\.name = "(\w+)"', tree.texts[STORAGE_TYPES]))
    for name, line, _ in find_comparisons(tree, r"\w*type", f'"(?:{types})"'):
        yield name, line, f"compares the name of a storage type; give its row in {STORAGE_TYPES} an ability"
