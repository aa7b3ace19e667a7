"""The names of the product's files and structs avoid words that a newcomer does not understand."""
import re
from collections.abc import Iterator

from . import Offence, Tree

RETIRED = ("world", "passage", "chore")
WORD = re.compile(rf"(?<![a-z])({'|'.join(RETIRED)})s?(?![a-z])")
PRODUCT = ("common/", "services/", "proto/", "deploy/")


def check_names_of_files(tree: Tree) -> Iterator[Offence]:
    for name in tree.texts:
        if name.startswith(PRODUCT) and "tests" not in name.split("/") and (word := WORD.search(name)):
            yield name, 1, f"its name has the retired word '{word[1]}'; say what the file does"


def check_names_of_structs(tree: Tree) -> Iterator[Offence]:
    for name, line, found in tree.search(r"struct (\w+) \{", ".c", ".h"):
        if word := WORD.search(found[1]):
            yield name, line, f"struct {found[1]} has the retired word '{word[1]}'; say what the struct holds"
