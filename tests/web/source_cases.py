"""Checks of the page's sources and sizes. They need no browser."""
import json
import pathlib
import re
import unittest

from support.paths import BUILD, TOP

SOURCE = pathlib.Path(TOP, "services", "api-gateway", "web")
PAGE = pathlib.Path(BUILD, "web")
COLOUR = re.compile(r"[:\s,(](#[0-9a-fA-F]{3,8}|(rgba?|hsla?|oklch)\(.*|white|black|red|green|blue|gr[ae]y)\s*[;,)]")


def gzip_size(name: str) -> int:
    return (PAGE / f"{name}.gz").stat().st_size


class Sources(unittest.TestCase):
    def test_only_the_root_names_colours(self) -> None:
        self.assertTrue(COLOUR.search((SOURCE / "ui" / "style.css").read_text(encoding="utf-8")))
        for path in SOURCE.rglob("*.css"):
            rules = re.sub(r":root\s*\{[^}]*\}|/\*.*?\*/", "", path.read_text(encoding="utf-8"), flags=re.S)
            self.assertIsNone(COLOUR.search(rules), path)

    def test_core_is_pure(self) -> None:
        for path in (SOURCE / "core").glob("*.ts"):
            impure = re.search(r"from '\.\./(?!gen/)|\bfetch\(|\b(document|window|localStorage)\.\w|Date\.now",
                               path.read_text(encoding="utf-8"))
            self.assertIsNone(impure, path)

    def test_sizes_are_within_their_budgets(self) -> None:
        first = re.findall(r'"/(assets/[^"]+)"', (PAGE / "index.html").read_text(encoding="utf-8"))
        self.assertTrue(first)
        self.assertLessEqual(sum(map(gzip_size, ["index.html", *first])), 60_000)
        self.assertEqual([path.name for path in PAGE.glob("assets/*.gz") if path.stat().st_size > 90_000], [])

    def test_the_korean_help_follows_the_protos(self) -> None:
        """A changed help text falls back to English, so this only lists such texts. It fails if the keys do not fit at all."""
        english = pathlib.Path(BUILD, "gen", "web", "forms.api.json").read_text(encoding="utf-8")
        korean = json.loads((SOURCE / "words" / "ko.api.json").read_text(encoding="utf-8"))
        stale = [text for text in korean if json.dumps(text) not in english]
        for text in stale:
            print(f"words/ko.api.json translates a text that no proto has: {text}")
        self.assertLess(len(stale), len(korean))
