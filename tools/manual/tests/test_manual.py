#!/usr/bin/python3
"""Tests of the manual's build with small inputs."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP / "tools"))

from manual import check, content, layout, publish, search_index  # noqa: E402
from manual.book import Book  # noqa: E402
from manual.errors import ManualError  # noqa: E402
from manual.reference import c_tables, man_pages, markup, safer, settings  # noqa: E402
from manual.reference.facts import Facts, Inputs  # noqa: E402
from manual.reference.subjects import SUBJECTS  # noqa: E402

FRONT = "# Manual\n## Guides\n[A](guides/a.md)\n"
ROLES = (TOP / c_tables.ROLES_FILE).read_text("utf-8")
FORMATS = (TOP / c_tables.FORMATS_FILE).read_text("utf-8")


def book_with(text: str, **others: str) -> Book:
    return Book({"README.md": FRONT, "guides/a.md": f"# A\n{text}", **others})


def findings(text: str, **others: str) -> list[str]:
    return list(check.check_book(book_with(text, **others), TOP))


def html(text: str) -> str:
    book = book_with(text)
    return content.render(book.pages["docs/guides/a.md"], book, ["docs/web.png"])


class Checks(unittest.TestCase):
    def test_good_links_pass(self) -> None:
        self.assertEqual(findings("## The `x_y` key, again\n## Same\n## Same\n[a](#the-x_y-key-again) [b](#same-1) "
                                  "[c](../README.md#guides) [d](../../HACKING.md#run-a-node) [e](https://example.org/#x) "
                                  "`[f](gone.md)` [g](../reference/rest.md)"), [])

    def test_bad_links_are_found_with_their_line(self) -> None:
        for target in ("gone.md", "#gone", "../README.md#gone", "../../HACKING.md#gone", "../../gone.c", "/etc", "../../.."):
            self.assertRegex("".join(findings(f"\nfirst line\nand [a]({target})")), "^docs/guides/a.md:4: .* is broken", target)

    def test_a_page_that_the_front_page_does_not_link_is_found(self) -> None:
        self.assertRegex("".join(findings("[b](b.md)", **{"guides/b.md": "# B"})), "^docs/guides/b.md:1: .* does not link")

    def test_a_page_needs_one_title(self) -> None:
        self.assertIn("one `#` heading", "".join(findings("# Another")))

    def test_anchors_of_generated_pages_are_checked_or_reported(self) -> None:
        link, built = "[a](../reference/rest.md#gone)", {"reference/rest.md": "# REST"}
        self.assertIn("build the target", "".join(findings(link)))
        self.assertIn("has no such heading", "".join(findings(link, **built)))
        self.assertIn("gone.md is broken", "".join(findings("[a](../reference/rest/gone.md)", **built)))


class Translations(unittest.TestCase):
    ENGLISH = "# A\n\n    atoll vm list\n\nOr `qm list`, with `qm`.\n"

    def findings(self, text: str, name: str = "a") -> str:
        book = book_with("", **{"tutorial/a.md": self.ENGLISH, f"tutorial/ko/{name}.md": text})
        return "\n".join(finding for finding in check.check_book(book, TOP) if "does not link" not in finding)

    def test_a_translation_has_the_commands_of_its_original(self) -> None:
        korean = "# 가\n\n    atoll vm list\n\n또는 `qm list`.\n"
        self.assertEqual(self.findings(korean), "")
        self.assertRegex(self.findings(korean.replace("atoll vm", "atoll ct")), "ko/a.md:3: .* differs from .*/a.md:3")
        self.assertRegex(self.findings(korean.replace("    atoll vm list", "")), "differs")
        self.assertRegex(self.findings(korean.replace("qm list", "pct list")), "`qm list` must be")
        self.assertRegex(self.findings(korean, "b"), "ko/a.md is missing")

    def test_a_page_names_its_language(self) -> None:
        book = book_with("", **{"tutorial/ko/a.md": "# 가"})
        self.assertEqual([layout.render("$language", book.pages[f"docs/{folder}/a.md"], book, "")
                          for folder in ("guides", "tutorial/ko")], ["en", "ko"])


class Navigation(unittest.TestCase):
    def test_sub_pages_show_only_near_their_parent(self) -> None:
        book = book_with("[B](a/b.md)", **{"guides/a/b.md": "# B"})
        self.assertEqual(book.order, ["docs/README.md", "docs/guides/a.md", "docs/guides/a/b.md"])
        self.assertIn('href="a/b.html"', layout.sidebar(book, "docs/guides/a.md"))
        self.assertNotIn("b.html", layout.sidebar(book, "docs/README.md"))

    def test_a_linked_folder_gets_a_list_of_its_pages(self) -> None:
        book = Book({"README.md": "# Manual\n## Internals\n[Decisions](decisions)", "decisions/1.md": "# One"})
        self.assertEqual(book.order[1:], ["docs/decisions/README.md", "docs/decisions/1.md"])

    def test_the_index_has_each_section(self) -> None:
        self.assertEqual(search_index.sections(book_with("one\ntwo\n## B `c`\n    three").pages["docs/guides/a.md"]),
                         [("", "A", ["one two"]), ("b-c", "B c", ["three"])])


class Content(unittest.TestCase):
    def test_links_are_relative(self) -> None:
        self.assertIn('<a href="../index.html#guides">a</a> <img src="../web.png" alt="b"',
                      html("[a](../README.md#guides) ![b](../web.png)"))

    def test_a_link_that_leaves_the_manual_names_its_file(self) -> None:
        self.assertIn("<span>the bus (<code>common/bus</code> in the source)</span>", html("[the bus](../../common/bus)"))

    def test_html_in_a_page_stays_text(self) -> None:
        self.assertNotIn("<script", html("## <script>\n<script>a</script>\n\n    <script>"))

    def test_a_table_has_no_style_attribute(self) -> None:
        self.assertIn('<td class="right">1</td>', html("| a |\n| --: |\n| 1 |"))

    def test_generated_text_survives_a_table(self) -> None:
        self.assertIn("<td><code>a|b</code></td><td>*c* | [d](e) &lt;f&gt;</td>",
                      html(markup.table(["x", "y"], [[markup.code("a|b"), markup.text("*c* | [d](e) <f>")]])))


class Reference(unittest.TestCase):
    def test_roles_are_evaluated(self) -> None:
        privileges, roles = c_tables.read_roles(ROLES)
        self.assertEqual((roles["Administrator"], roles["NoAccess"]), (privileges, []))
        self.assertEqual(roles["PVETemplateUser"], ["VM.Audit", "VM.Clone"])
        self.assertEqual(roles["PVEVMAdmin"], [name for name in privileges if name.startswith("VM.") and name != "VM.Exec"])

    def test_a_safer_default_needs_its_test(self) -> None:
        own = "tools/manual/tests/test_manual.py"
        safer.check_tests([{"subject": "a", "test": f"{own}:test_roles_are_evaluated"}], TOP)
        for test in (f"{own}:test_roles_are", own, "tests/gone.py:test_roles_are_evaluated"):
            with self.assertRaises(ManualError):
                safer.check_tests([{"subject": "a", "test": test}], TOP)

    def test_a_role_that_cannot_be_read_is_an_error(self) -> None:
        for row in ('{"NoAccess", OTHER, true}', '{"NoAccess", BIT(GONE), true}', '{.name = "NoAccess"}'):
            with self.assertRaises(ManualError):
                c_tables.read_roles(ROLES.replace('{"NoAccess", 0, true}', row))

    def test_each_format_has_its_description(self) -> None:
        formats = c_tables.read_formats(FORMATS)
        self.assertEqual((len(formats), formats["ip"]), (FORMATS.count('\n    {"'), "an IP address"))

    def test_help_in_an_unknown_form_is_an_error(self) -> None:
        with self.assertRaises(ManualError):
            man_pages.read_command("usage: atoll vm start <vmid>\n")

    def test_a_setting_shows_its_limits_parts_and_marks(self) -> None:
        fields = [{"name": "cores", "type": "integer", "min": 1, "max": 8, "default": 1, "privileges": ["VM.Config.CPU"]},
                  {"name": "net", "type": "string", "maxIndex": 31, "parts": "Net"},
                  {"name": "old", "type": "boolean", "unbuilt": True}]
        methods = [{"command": subject.commands[0], "input": "Request", "fields": [{**f, "message": "Config"} for f in fields]}
                   for subject in SUBJECTS]
        contract = {"methods": methods, "safer": [], "parts": {"Net": [{"name": "ip", "type": "string", "format": "ip-list"}]}}
        facts = Facts(Inputs(json.dumps(contract), {"atoll": ".nf\n.fi"}, ROLES, FORMATS))
        page = settings.subject_page(SUBJECTS[0], facts)
        for text in ("- Values: 1 to 8\n- Default: `1`\n- A change needs: [`VM.Config.CPU`](../privileges.md#vmconfigcpu)",
                     "## `net[n]`\n\n`n` is 0 to 31.", "| `ip` | string; a list; each item is an IP address |",
                     "### `old`\n\n**Not implemented.**"):
            self.assertIn(text, page)


class Publishing(unittest.TestCase):
    def test_old_files_go_and_the_index_is_always_replaced(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        publish.publish({"index.html": b"i", "same.html": b"s", "old/page.html": b"o"}, folder)
        before = {path.name: path.stat().st_ino for path in folder.iterdir()}
        with open(folder / "index.html", "rb"):  # keeps the inode in use
            publish.publish({"index.html": b"i", "same.html": b"s"}, folder)
        self.assertEqual({path.name: path.stat().st_ino == before[path.name] for path in folder.iterdir()},
                         {"index.html": False, "same.html": True})


if __name__ == "__main__":
    unittest.main(verbosity=2)
