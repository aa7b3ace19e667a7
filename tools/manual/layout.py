"""Puts the text of a page into the frame: head, sidebar, table of contents, and links to the neighbours."""
import posixpath
from html import escape
from string import Template

from .addresses import relative_address
from .book import FRONT, Book, Entry
from .document import Document
from .translations import language_of

DEEP_CONTENTS_MAX = 60  # with more headings, the table of contents lists only the second level
LIST_LETTERS_MAX = 2000
NEARBY_COUNT = 5
PATH_LENGTH_MAX = 24


def contains(entry: Entry, path: str) -> bool:
    return entry.path == path or any(contains(child, path) for child in entry.children)


def nearby(entries: list[Entry], current: str) -> list[Entry]:
    """Each page would repeat a long list of titles, so it shows only its part. The list's own page has them all."""
    at = next((i for i, entry in enumerate(entries) if entry.path == current), None)
    if at is None or sum(len(entry.label) for entry in entries) <= LIST_LETTERS_MAX:
        return entries
    return entries[max(at - NEARBY_COUNT, 0):at + NEARBY_COUNT + 1]


def entry_list(entries: list[Entry], current: str) -> str:
    """Shows sub-pages only around the current page."""
    items = []
    for entry in entries:
        mark = ' aria-current="page"' if entry.path == current else ""
        below = entry_list(nearby(entry.children, current), current) if entry.children and contains(entry, current) else ""
        items.append(f'<li><a href="{relative_address(current, entry.path)}"{mark}>{escape(entry.label)}</a>{below}</li>')
    return f"<ul>{''.join(items)}</ul>"


def sidebar(book: Book, current: str) -> str:
    """A sub-page has a long list of its own, so it shows only its chapter, and a link to the others."""
    own = {title: entries for title, entries in book.chapters.items()
           if any(entry.path != current and contains(entry, current) for entry in entries)}
    back = f'<ul><li><a href="{relative_address(current, FRONT)}">All pages</a></li></ul>' if own else ""
    return back + "\n".join(f'<p class="chapter">{escape(title)}</p>{entry_list(entries, current)}'
                            for title, entries in (own or book.chapters).items())


def short_title(title: str) -> str:
    """Shortens the path of a REST method from the left, because neighbours differ at the end."""
    verb, _, path = title.partition(" /")
    if not verb.isupper() or len(path) <= PATH_LENGTH_MAX:
        return title
    while len(path) > PATH_LENGTH_MAX and "/" in path:
        path = path.partition("/")[2]
    return f"{verb} …/{path}"


def contents(page: Document) -> str:
    deepest = 3 if len(page.headings) <= DEEP_CONTENTS_MAX else 2
    items = [("<li>" if heading.level == 2 else f'<li class="level{heading.level}">') + f'<a href="#{escape(heading.anchor)}">'
             f"{escape(short_title(heading.title))}</a></li>" for heading in page.headings if 2 <= heading.level <= deepest]
    if len(items) < 2:
        return ""
    return ('<nav class="contents" aria-label="On this page"><details open><summary>On this page</summary>'
            f'<ul>{"".join(items)}</ul></details></nav>')


def neighbours(book: Book, current: str) -> str:
    if current not in book.order:
        return ""
    index = book.order.index(current)
    return "".join(f'<a rel="{rel}" href="{relative_address(current, book.order[at])}"><small>{word}</small>'
                   f"{escape(book.pages[book.order[at]].title)}</a>"
                   for at, rel, word in ((index - 1, "prev", "Previous"), (index + 1, "next", "Next"))
                   if 0 <= at < len(book.order))


def render(template: str, page: Document, book: Book, content: str) -> str:
    root = posixpath.dirname(relative_address(page.path, FRONT))
    title = page.title if page.path == FRONT else f"{page.title} · Atoll manual"
    return Template(template).substitute(title=escape(title), root=root and root + "/", sidebar=sidebar(book, page.path),
                                         contents=contents(page), content=content, neighbours=neighbours(book, page.path),
                                         language=language_of(page.path))
