"""The pages of the manual, and the navigation that follows from the links of the front page."""
import posixpath
from dataclasses import dataclass, field
from pathlib import Path

from .document import Document, Link
from .errors import ManualError
from .reference import markup

FRONT = "docs/README.md"


@dataclass
class Entry:
    path: str
    label: str
    children: list["Entry"] = field(default_factory=list)


def read_texts(folder: Path) -> dict[str, str]:
    """Returns the Markdown files below a folder by their paths."""
    return {path.relative_to(folder).as_posix(): path.read_text("utf-8") for path in sorted(folder.rglob("*.md"))}


def folder_of_children(path: str) -> str:
    """The sub-pages of NAME.md and of NAME/README.md are in the folder NAME."""
    return path.removesuffix("/README.md").removesuffix(".md") + "/"


class Book:
    def __init__(self, texts: dict[str, str]) -> None:
        """`texts` has the Markdown of each page by its path below docs/."""
        self.pages = {f"docs/{name}": Document(f"docs/{name}", text) for name, text in texts.items()}
        if FRONT not in self.pages:
            raise ManualError(f"{FRONT} is missing")
        for path in sorted({link.path for page in self.pages.values() for link in page.links}):
            self.add_listing(path)
        self.chapters: dict[str, list[Entry]] = {}
        self.order = [FRONT]  # the pages that the navigation reaches, in reading order
        for link in self.pages[FRONT].links:
            if link.chapter and (entry := self.add_entry(link)):
                self.chapters.setdefault(link.chapter, []).append(entry)

    def find(self, path: str) -> Document | None:
        """Returns the page that a link to a file or folder shows."""
        return self.pages.get(path) or self.pages.get(f"{path}/README.md")

    def add_listing(self, folder: str) -> None:
        """Gives a linked folder without a README a page that lists its pages, as GitHub does."""
        pages = [page for path, page in self.pages.items() if posixpath.dirname(path) == folder]
        if not pages or self.find(folder):
            return
        path = f"{folder}/README.md"
        items = markup.bullets(markup.link(markup.text(page.title), path, page.path) for page in pages)
        self.pages[path] = Document(path, markup.blocks(f"# {posixpath.basename(folder).capitalize()}", items))

    def add_entry(self, link: Link) -> Entry | None:
        """Only the first link to a whole page makes an entry."""
        page = self.find(link.path)
        if page is None or link.anchor or page.path in self.order:
            return None
        self.order.append(page.path)
        below = [child for child in page.links if child.path.startswith(folder_of_children(page.path))]
        label = page.title if link.label.endswith((".md", "/")) else link.label
        return Entry(page.path, label, [entry for child in below if (entry := self.add_entry(child))])
