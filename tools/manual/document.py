"""Parses a Markdown file into its headings and links."""
import posixpath
from dataclasses import dataclass
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt
from markdown_it.token import Token

from .anchors import unique_anchor

MARKDOWN = MarkdownIt("commonmark", {"html": False}).enable(["table", "strikethrough"])


@dataclass(frozen=True)
class Heading:
    level: int
    title: str
    anchor: str


@dataclass(frozen=True)
class Link:
    """A link or an image that points into the tree."""
    line: int
    written: str
    path: str  # from the top of the tree
    anchor: str
    label: str
    chapter: str  # the title of the last `##` heading before it
    token: Token


def plain_text(tokens: list[Token] | None) -> str:
    return "".join(" " if token.type.endswith("break") else token.content for token in tokens or [])


class Document:
    def __init__(self, path: str, markdown: str) -> None:
        """`path` counts from the top of the tree."""
        self.path = path
        self.tokens = MARKDOWN.parse(markdown)
        self.headings: list[Heading] = []
        self.links: list[Link] = []
        self.anchors: set[str] = set()
        line, chapter = 1, ""
        for index, token in enumerate(self.tokens):
            line = token.map[0] + 1 if token.map else line
            if token.type == "heading_open":
                heading = self.add_heading(token, plain_text(self.tokens[index + 1].children))
                chapter = heading.title if heading.level == 2 else chapter
            self.add_links(token.children or [], line, chapter)

    @property
    def title(self) -> str:
        return self.headings[0].title if self.headings else posixpath.basename(self.path)

    def add_heading(self, token: Token, title: str) -> Heading:
        heading = Heading(int(token.tag[1]), title, unique_anchor(title, self.anchors))
        token.attrSet("id", heading.anchor)
        self.headings.append(heading)
        return heading

    def add_links(self, tokens: list[Token], line: int, chapter: str) -> None:
        for index, token in enumerate(tokens):
            line += token.type.endswith("break")
            if token.type not in ("link_open", "image"):
                continue
            written = str(token.attrGet("src" if token.type == "image" else "href"))
            address = urlsplit(written)
            if address.scheme or address.netloc:
                continue
            path = posixpath.join(posixpath.dirname(self.path), unquote(address.path)) if address.path else self.path
            end = next((at for at in range(index, len(tokens)) if tokens[at].type == "link_close"), index)
            self.links.append(Link(line, written, posixpath.normpath(path), unquote(address.fragment),
                                   plain_text(tokens[index:end]), chapter, token))
