"""Rules for the basic types of common/pure."""
from collections.abc import Iterator

from tree_rules import Offence, Tree


def check_json_is_escaped(tree: Tree) -> Iterator[Offence]:
    """printf() would let a text end its JSON string."""
    for name, line, _ in tree.search(r'\\":\s?\\"[^"\n]*%[.*]*s|%s\\":', ".c"):
        yield name, line, "puts a text into JSON without escaping it; use pure/codec/json_write.h"


def check_addresses_are_parsed_once(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(r"\binet_(pton|aton|addr)\(", ".c"):
        if name != "common/pure/formats/ip.c":
            yield name, line, "parses an IP address by itself; use pure/formats/ip.h"
