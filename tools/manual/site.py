"""Makes all files of the HTML manual."""
import re
from pathlib import Path

from . import content, layout, search_index
from .addresses import output_name
from .book import Book
from .errors import ManualError

STATIC = Path(__file__).resolve().parent / "static"
PAGE_STYLE = "services/web/ui/style.css"


def read_images(top: Path) -> dict[str, bytes]:
    return {path.relative_to(top).as_posix(): path.read_bytes()
            for path in sorted((top / "docs").rglob("*")) if path.suffix in (".png", ".svg")}


def colours(page_style: str) -> str:
    """Takes the variables and themes from the style sheet of the web page."""
    rules = re.findall(r"^:root\b[^{]*\{[^}]*\}\n", page_style, flags=re.M)
    if not rules:
        raise ManualError(f"{PAGE_STYLE} has no rule for :root")
    return "".join(rules)


def shorten(html: str) -> str:
    """Leaves out end tags, line ends and quotes that HTML does not need, because the gateway holds the manual in memory."""
    html = re.sub(r"</(?:td|th|tr|li|thead|tbody)>\n?", "", html)
    html = re.sub(r"</p>\n(?=<(?:p|div|h[1-6]|ul|ol|pre)\b)", "", html)
    html = re.sub(r"<(/?)strong>", r"<\1b>", html)
    html = re.sub(r"(<(?:tr|table|thead|tbody)>)\n", r"\1", html)
    return re.sub(r' (href|class|id|tabindex)="([\w./#-]+)"(?=[ >])', r" \1=\2", html)


def render(book: Book, images: dict[str, bytes], colour_rules: str) -> dict[str, bytes]:
    texts = {path.name: path.read_text("utf-8") for path in sorted(STATIC.iterdir())}
    template = texts.pop("page.html")
    texts["manual.css"] = colour_rules + texts["manual.css"]
    texts["search-index.js"] = search_index.render(book)
    for path, page in book.pages.items():
        texts[output_name(path)] = shorten(layout.render(template, page, book, content.render(page, book, images)))
    return {**{name: text.encode() for name, text in texts.items()},
            **{output_name(path): data for path, data in images.items()}}
