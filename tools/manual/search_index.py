"""Writes the index that static/search.js searches. It is a script, because a page from file:// cannot fetch data."""
import json

from markdown_it.token import Token

from .addresses import output_name
from .book import Book
from .document import Document, plain_text


def names_a_section(tokens: list[Token]) -> bool:
    """True for a cell that is only the link to a command or a method. The search finds that by its own heading."""
    return [token.type for token in tokens] == ["link_open", "code_inline", "link_close"] and " " in tokens[1].content


def sections(page: Document) -> list[tuple[str, str, list[str]]]:
    """Returns the anchor, title and passages of each section. The first has no anchor. A table cell is one passage."""
    texts: list[list[str]] = [[]]
    in_title_or_table_head = False
    for token in page.tokens:
        if token.type in ("heading_open", "heading_close", "thead_open", "thead_close"):
            in_title_or_table_head = token.nesting > 0
        if token.type == "heading_open":
            texts.append([""])
        elif token.type in ("td_open", "paragraph_open", "fence", "code_block"):
            texts[-1].append(token.content)
        elif token.children and not in_title_or_table_head and not names_a_section(token.children):
            texts[-1][-1] += " " + plain_text(token.children)
    return [(heading.anchor if heading.level > 1 else "", heading.title,
             [" ".join(passage.split()) for passage in passages if passage.strip()])
            for heading, passages in zip(page.headings, texts[1:])]


def render(book: Book) -> str:
    """The pages are in reading order, which decides between results of equal rank.

    The reference repeats many parameters, so sections refer to their passages by number. The list of decisions
    stands for their texts, because the gateway holds the index in memory."""
    numbers: dict[str, int] = {}
    paths = [path for path in (*book.order, *(path for path in book.pages if path not in book.order))
             if "/decisions/0" not in path]
    pages = [[output_name(path), book.pages[path].title,
              [(anchor, title, [numbers.setdefault(passage, len(numbers)) for passage in passages])
               for anchor, title, passages in sections(book.pages[path])]] for path in paths]
    index = {"passages": list(numbers), "pages": pages}
    return f"window.manualIndex = {json.dumps(index, separators=(',', ':'), ensure_ascii=False)};\n"
