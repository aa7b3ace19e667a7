"""Checks of the page's sources and sizes. They need no browser."""
import pathlib
import re
import unittest

from support.paths import BUILD, TOP

SOURCE = pathlib.Path(TOP, "services", "web")
PAGE = pathlib.Path(BUILD, "web")
PRIVILEGE = re.compile(r"['`](Sys|VM|Datastore|SDN|Pool|User|Group|Realm|Permissions|Mapping)\.")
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
        for path in (SOURCE / "core").rglob("*.ts"):
            outside = re.escape("../" * len(path.relative_to(SOURCE / "core").parts))
            impure = re.search(rf"from '{outside}(?!gen/)|\bfetch\(|\b(document|window|localStorage)\.\w|Date\.now",
                               path.read_text(encoding="utf-8"))
            self.assertIsNone(impure, path)

    def test_no_control_names_a_privilege(self) -> None:
        found = {str(path.relative_to(SOURCE)) for path in SOURCE.rglob("*.ts*")
                 if path.parent.name != "tests" and PRIVILEGE.search(path.read_text(encoding="utf-8"))}
        self.assertEqual(found, {"core/handler-rules.ts", "core/rights.ts"})

    def test_sizes_are_within_their_budgets(self) -> None:
        first = re.findall(r'"/(assets/[^"]+)"', (PAGE / "index.html").read_text(encoding="utf-8"))
        self.assertTrue(first)
        texts = max(path.stat().st_size for path in PAGE.glob("assets/*.first.api-*.gz"))  # of any language but English
        self.assertLessEqual(sum(map(gzip_size, ["index.html", *first])) + texts, 60_000)
        self.assertEqual([path.name for path in PAGE.glob("assets/*.gz") if path.stat().st_size > 90_000], [])
