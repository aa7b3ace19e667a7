"""The translations of the tutorial: docs/tutorial/LANGUAGE/NAME.md belongs to docs/tutorial/NAME.md."""
import posixpath
import re
from collections.abc import Iterator
from itertools import zip_longest

from .book import Book
from .document import Document

TUTORIAL = "docs/tutorial"
TRANSLATED = re.compile(rf"{TUTORIAL}/([a-z]{{2,3}}(?:-[A-Za-z]+)?)/[^/]+")


def language_of(path: str) -> str:
    found = TRANSLATED.fullmatch(path)
    return found[1] if found else "en"


def blocks_of(page: Document) -> list[tuple[str, int]]:
    """Returns the text and the line of each block of code."""
    return [(token.content, token.map[0] + 1) for token in page.tokens if token.type in ("fence", "code_block") and token.map]


def commands_in_text(page: Document) -> set[str]:
    return {child.content for token in page.tokens for child in token.children or []
            if child.type == "code_inline" and " " in child.content}


def compare(translation: Document, original: Document) -> Iterator[str]:
    for (text, line), (wanted, source) in zip_longest(blocks_of(translation), blocks_of(original), fillvalue=("", 1)):
        if text != wanted:
            yield f"{translation.path}:{line}: the block of code differs from {original.path}:{source}"
            break
    for command in sorted(commands_in_text(translation) ^ commands_in_text(original)):
        yield f"{translation.path}:1: `{command}` must be both here and in {original.path}"


def check_translations(book: Book) -> Iterator[str]:
    """Each language has all pages of the tutorial, with the same commands."""
    originals = [page for path, page in book.pages.items() if posixpath.dirname(path) == TUTORIAL]
    for language in sorted({language_of(path) for path in book.pages} - {"en"}):
        for original in originals:
            path = f"{TUTORIAL}/{language}/{posixpath.basename(original.path)}"
            if path in book.pages:
                yield from compare(book.pages[path], original)
            else:
                yield f"{original.path}:1: its translation {path} is missing"
