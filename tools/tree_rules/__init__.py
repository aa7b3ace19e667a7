"""Further rules of tools/check-tree, one module for each subject.

check-tree calls each function of these modules whose name begins with `check_`. The function gets the tree, and yields its
offences. Each `yield` needs a small offence in tests/harness/test_tree_rules.py.
"""
import dataclasses
import re
from collections.abc import Iterator

Offence = tuple[str, int, str]  # file, line, reason


@dataclasses.dataclass(frozen=True)
class Tree:
    texts: dict[str, str]  # of all text files, by path

    def product(self, *suffixes: str) -> Iterator[tuple[str, str]]:
        """Yields path and text of the sources in common/ and services/, without tests."""
        for name, text in self.texts.items():
            if name.startswith(("common/", "services/")) and name.endswith(suffixes) and "tests" not in name.split("/"):
                yield name, text

    def search(self, pattern: str, *suffixes: str) -> Iterator[tuple[str, int, re.Match[str]]]:
        """Yields path, line and match for each match in these sources."""
        compiled = re.compile(pattern)
        for name, text in self.product(*suffixes):
            for found in compiled.finditer(text):
                yield name, text.count("\n", 0, found.start()) + 1, found
