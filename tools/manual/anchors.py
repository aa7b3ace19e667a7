"""Names the anchors of headings as GitHub does, so that a link works in the Markdown and in the HTML."""
import re


def anchor_of(title: str) -> str:
    return re.sub(r"[^\w\- ]", "", title.strip().lower()).replace(" ", "-")


def unique_anchor(title: str, taken: set[str]) -> str:
    """Numbers a repeated title, and adds the result to `taken`."""
    anchor = plain = anchor_of(title)
    number = 0
    while anchor in taken:
        number += 1
        anchor = f"{plain}-{number}"
    taken.add(anchor)
    return anchor
