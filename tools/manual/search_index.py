"""Writes the index that static/search.js searches. It is a script, because a page from file:// cannot fetch data."""
import json

from .addresses import output_name
from .book import Book
from .document import Document, plain_text


def sections(page: Document) -> list[tuple[str, str, str]]:
    """Returns the anchor, title and text of each section. The first has no anchor."""
    texts: list[list[str]] = [[]]
    in_title_or_table_head = False
    for token in page.tokens:
        if token.type in ("heading_open", "heading_close", "thead_open", "thead_close"):
            in_title_or_table_head = token.nesting > 0
        if token.type == "heading_open":
            texts.append([])
        elif not in_title_or_table_head:
            texts[-1] += (plain_text(token.children) if token.children else token.content).split()
    return [(heading.anchor if heading.level > 1 else "", heading.title, " ".join(words))
            for heading, words in zip(page.headings, texts[1:])]


def render(book: Book) -> str:
    """The pages are in reading order, which decides between results of equal rank."""
    paths = [*book.order, *(path for path in book.pages if path not in book.order)]
    pages = [[output_name(path), book.pages[path].title, sections(book.pages[path])] for path in paths]
    return f"window.manualIndex = {json.dumps(pages, separators=(',', ':'))};\n"
