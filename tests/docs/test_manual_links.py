#!/usr/bin/python3
"""Checks the built manual as files: its links, its size, and the help links of the web page."""
import functools
import json
import re
import subprocess
import tempfile
import unittest
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

import support_path  # noqa: F401
from support.paths import BUILD, TOP, binary

MANUAL = Path(BUILD, "web", "docs")
WEB = Path(TOP, "services", "web")
PLACES = WEB / "pages"
HELP = json.loads((PLACES / "help.json").read_text("utf-8"))


@functools.cache
class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.ids: list[str] = []
        self.addresses: set[str] = set()
        self.inline: list[str] = []
        self.feed(path.read_text("utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        found = dict(attrs)
        self.ids += [value for name, value in attrs if name == "id"]
        self.addresses.update(value for name, value in attrs if name in ("href", "src"))
        if tag == "style" or (tag == "script" and "src" not in found) or any(re.match("style|on", name) for name in found):
            self.inline.append(tag)


@functools.cache
def resolve(folder: Path, path: str) -> Path | None:
    target = (folder / unquote(path)).resolve()
    return target if target.is_relative_to(MANUAL.resolve()) and target.is_file() else None


def exists(source: Path, address: str) -> bool:
    parts = urlsplit(address)
    target = resolve(source.parent, parts.path or source.name)
    return target is not None and (not parts.fragment or unquote(parts.fragment) in Page(target).ids)


def read(name: str) -> str:
    return next(PLACES.rglob(f"{name}.ts*")).read_text("utf-8")


def words(listing: str) -> list[str]:
    return re.findall(r"'([\w-]+)'", listing)


def tabs_of(view: str) -> list[str]:
    """Finds the names of a place's tabs in its source. The first is the default."""
    if view == "storage":
        choices = (WEB / "forms" / "choices.ts").read_text("utf-8")
        return ["summary", *words(re.search(r"CONTENT_TYPES = \[(.*?)\]", choices, re.S)[1]), "permissions", "changes"]
    source = read(f"{view}-tabs" if view in ("guest", "node") else view)
    if named := re.findall(r"\{\s*name: '([\w-]+)',\s*(?:title|label):", source):
        return named
    if views := re.search(r"^const VIEWS = \{\n(.*?)^\}", source, re.S | re.M):
        return re.findall(r"^    '?([\w-]+)'?:", views[1], re.M)
    return words(re.search(r"const (?:tabs|names) = \(?\[(.*?)\] as const", source, re.S)[1])


def keys_of_places() -> set[str]:
    source = read("places")
    places = re.findall(r"\{ path: '([^']+)', view: lazy\(\(\) => import\('\./\w+/([\w-]+)'\)", source)
    assert len(places) == source.count("path: '"), "cannot read a line of places.ts"
    keys = {f"/guest/:vmid/:tab? {panel}" for panel in re.findall(r"\['([\w-]+)', lazy", read("guest-panels"))}
    for pattern, view in places:
        keys.add(pattern)
        if pattern.endswith("/:tab?"):
            keys.update(pattern.replace(":tab?", tab).replace("?", "") for tab in tabs_of(view)[1:])
    return keys


class HelpLinks(unittest.TestCase):
    def test_each_place_and_tab_has_a_line_in_the_table(self) -> None:
        self.assertEqual(keys_of_places(), set(HELP))

    def test_each_section_exists(self) -> None:
        sections = [section for value in HELP.values() for section in ([value] if isinstance(value, str) else value)]
        self.assertEqual([section for section in sections if not exists(MANUAL / "index.html", section)], [])


class Files(unittest.TestCase):
    def setUp(self) -> None:
        self.pages = sorted(MANUAL.resolve().rglob("*.html"))
        self.assertGreater(len(self.pages), 50, "build the target `manual` first")

    def test_each_link_is_relative_and_alive(self) -> None:
        self.assertEqual([(str(path), address) for path in self.pages for address in Page(path).addresses
                          if not urlsplit(address).scheme and not exists(path, address)], [])

    def test_no_page_has_inline_code_or_an_id_twice(self) -> None:
        for path in self.pages:
            self.assertEqual(Page(path).inline, [], path)
            self.assertEqual(len(Page(path).ids), len(set(Page(path).ids)), path)

    def test_the_gateway_can_hold_it(self) -> None:
        files = [path for path in MANUAL.rglob("*") if path.is_file()]
        self.assertLessEqual(len(files), 400)
        self.assertLessEqual(sum(path.stat().st_size for path in files), 12 << 20)
        self.assertLessEqual({path.suffix for path in files}, {".html", ".js", ".css", ".svg", ".png", ".gz"})

    def test_the_reference_has_each_method_of_openapi(self) -> None:
        paths = json.loads(Path(BUILD, "gen", "openapi.json").read_bytes())["paths"]
        text = "".join(path.read_text("utf-8") for path in MANUAL.glob("reference/rest/*.html"))
        self.assertCountEqual(re.findall(r"<h2 [^>]*>([^<]+)", text),
                              [f"{verb.upper()} {path}" for path, verbs in paths.items() for verb in verbs])

    def test_the_reference_has_each_command_and_file_option_of_the_man_pages(self) -> None:
        shown = {}
        for path in MANUAL.glob("reference/commands/*.html"):
            shown.update(re.findall(r"<h2 [^>]*>([^<]+)(.*?)(?=<h2|</main)", path.read_text("utf-8"), re.S))
        folder = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run([binary("atoll"), "completion", "man", folder], check=True)
        roff = "".join(path.read_text("utf-8") for path in Path(folder).glob("atoll-*.1")).replace("\\-", "-")
        roff = roff.replace("atoll qemu ", "atoll vm ").replace("atoll lxc ", "atoll ct ")
        commands = re.findall(r"^usage: (atoll(?: [a-z][a-z0-9-]*){2,4})(.*?)^\.fi", roff, re.S | re.M)
        self.assertGreater(len(commands), 300)
        for command, text in commands:
            self.assertIn(command, shown)
            for option in re.findall(r"^  (--\S+) FILE$", text, re.M):
                self.assertIn(f"<code>{option}</code>", shown[command])


if __name__ == "__main__":
    unittest.main(verbosity=2)
