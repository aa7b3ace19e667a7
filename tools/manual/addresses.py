"""Maps paths in the tree to the files of the HTML manual."""
import posixpath
from urllib.parse import quote


def output_name(path: str) -> str:
    """docs/guides/vms.md becomes guides/vms.html, and a README becomes the index of its folder."""
    folder, name = posixpath.split(path.removeprefix("docs/"))
    if name.endswith(".md"):
        name = "index.html" if name == "README.md" else name.removesuffix(".md") + ".html"
    return posixpath.join(folder, name)


def relative_address(source: str, target: str, anchor: str = "") -> str:
    """Returns the address by which the page `source` links to `target`."""
    if source == target and anchor:
        return f"#{quote(anchor)}"
    path = posixpath.relpath("/" + output_name(target), "/" + posixpath.dirname(output_name(source)))
    return quote(path) + (f"#{quote(anchor)}" if anchor else "")
