"""Finds broken links, broken anchors, pages that the navigation does not reach, and outdated translations."""
from collections.abc import Iterator
from pathlib import Path

from .book import FRONT, Book, folder_of_children
from .document import Document, Link
from .reference.facts import TOP_PAGES
from .translations import check_translations

GENERATED = [f"docs/{name}" for name in TOP_PAGES]


def check_generated(link: Link) -> str | None:
    """Without a build, only the names of the first pages of the reference are known."""
    if link.path in GENERATED and not link.anchor:
        return None
    return f"cannot check the link to {link.written}: the page is generated; build the target `manual` first"


def check_link(link: Link, book: Book, top: Path) -> str | None:
    target = book.find(link.path)
    if target is None and any(link.path.startswith((page, folder_of_children(page))) and page not in book.pages
                              for page in GENERATED):
        return check_generated(link)
    if target is None and (link.path.startswith(("/", "..")) or not (top / link.path).exists()):
        return f"the link to {link.written} is broken"
    if target is None and link.anchor and link.path.endswith(".md"):
        target = Document(link.path, (top / link.path).read_text("utf-8"))
    if target is not None and link.anchor and link.anchor not in target.anchors:
        return f"the link to {link.written} is broken: {target.path} has no such heading"
    return None


def check_links(document: Document, book: Book, top: Path) -> Iterator[str]:
    for link in document.links:
        if reason := check_link(link, book, top):
            yield f"{document.path}:{link.line}: {reason}"


def check_book(book: Book, top: Path) -> Iterator[str]:
    """Yields each finding as FILE:LINE: REASON."""
    for path, page in book.pages.items():
        yield from check_links(page, book, top)
        if path not in book.order:
            yield f"{path}:1: {FRONT} does not link this page below a `##` heading"
        if [heading for heading in page.headings if heading.level == 1] != page.headings[:1] or not page.headings:
            yield f"{path}:1: a page needs one `#` heading, before all others"
    yield from check_translations(book)
