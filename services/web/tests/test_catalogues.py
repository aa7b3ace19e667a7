#!/usr/bin/env python3
"""Compares the catalogues with each other, with the help of the API, and with the codes in the C sources."""
import json
import os
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

WEB = Path(__file__).resolve().parents[1]
TOP = WEB.parents[1]
BUILD = Path(os.environ.get("ATL_BUILD_DIR", TOP / "build" / "dev"))
sys.dont_write_bytecode = True
sys.path.insert(0, str(WEB))
import catalogues  # noqa: E402

LITERAL = r'"(?:[^"\\]|\\.)*"'
TEXT = rf"(?:\s*(?:{LITERAL}|PRI\w+))+"
# The functions that take a format of ATL_CODED().
CODING_FUNCTIONS = {"atl_fail", "atl_fail_for", "atl_errors_add", "atl_codec_fault", "atl_request_warn", "atl_warnings_add",
                    "atl_coded_format", "config_refuse", "gateway_fail_text"}


def join(literals):
    parts = re.findall(rf"{LITERAL}|PRI\w+", literals)
    return "".join(part[1:-1].replace('\\"', '"') if part[0] == '"' else "d" for part in parts)


def numbered(c_format):
    numbers = iter(range(1, 10))
    return re.sub(r"%%|%[-+.*\dlzh]*[a-zA-Z]", lambda found: "%" if found[0] == "%%" else "{{%d}}" % next(numbers), c_format)


def enclosing_call(source, position):
    depth, code = 0, re.sub(LITERAL, '""', source[source.rindex("\n{", 0, position):position])
    for at in reversed(range(len(code))):
        depth += {")": 1, "(": -1}.get(code[at], 0)
        if depth < 0:
            return re.search(r"\w*$", code[:at])[0]
    return None


def coded_formats():
    paths = [*(TOP / "common").rglob("*.c"), *(TOP / "services").rglob("*.c")]
    for path in (path for path in paths if "tests" not in path.relative_to(TOP).parts):
        source = path.read_text(encoding="utf-8")
        for found in re.finditer(rf'ATL_CODED\(\s*"([^"]*)",({TEXT})\)', source):
            yield path.name, enclosing_call(source, found.start()), found[1], numbered(join(found[2]))


def helps_of(value):
    if isinstance(value, dict):
        yield from [value["help"]] if isinstance(value.get("help"), str) else []
        for inner in value.values():
            yield from helps_of(inner)


class Catalogues(unittest.TestCase):
    maxDiff = None
    english, korean = (catalogues.read(WEB / "words" / name) for name in ("en.json", "ko.json"))

    def test_korean_has_every_text_and_no_other(self):
        def keys(catalogue):
            return {catalogues.stem_of(keys) for keys, text in catalogues.texts_of(catalogue) if text and keys[0] != "api"}

        self.assertEqual(keys(self.english), keys(self.korean))

    def test_korean_has_the_help_of_the_api(self):
        forms = json.loads((BUILD / "gen" / "web" / "forms.api.json").read_bytes())
        summaries = (method["summary"] for route, method in forms["methods"].items() if "/agent" in route)
        self.assertEqual({*helps_of(forms), *summaries}, set(self.korean["api"]))

    def test_each_code_has_its_sentence(self):
        formats = list(coded_formats())
        self.assertEqual([(name, call) for name, call, _, _ in formats if call not in CODING_FUNCTIONS], [])
        self.assertEqual([code for _, _, code, _ in formats if not re.fullmatch(r"[a-z0-9-]{1,39}", code)], [])
        self.assertEqual([code for _, _, code, text in formats if "{{7}}" in text], [], "a coding has at most six values")
        sentences = {(code, text.replace(", term}}", "}}")) for code, text in self.english["messages"].items()}
        self.assertEqual({(code, text) for _, _, code, text in formats}, sentences)

    def test_each_warning_and_format_has_its_text(self):
        def find(pattern, path):
            return re.findall(pattern, (TOP / path).read_text(encoding="utf-8"), re.S)

        checks = find(r'\.code = "([^"]+)"', "services/node-agent/core/check_table.h")
        advices = find(rf'\{{\s*"([A-Z_]+)[^"]*"(?:\s*{LITERAL})*,\s*"', "services/ceph-agent/core/health.c")
        [table] = find(r"formats\[\] = \{.*?\n\};", "common/pure/formats/format.c")
        formats = [join(text) for text in re.findall(rf",({TEXT})\}},", table)]
        self.assertTrue(checks and advices and formats)
        self.assertEqual({code + end for code in checks for end in ("", "-remedy")} - set(self.english["warnings"]), set())
        self.assertEqual({f"{code}-remedy" for code in advices} - set(self.english["ceph-findings"]), set())
        self.assertEqual(set(formats) - set(self.english["phrases"]), set())


class NewLanguage(unittest.TestCase):
    def make(self, content, name="de.json"):
        source = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (source / "words").mkdir()
        (source / "main.tsx").write_text("import { t } from './texts/common';\n")
        shutil.copy(WEB / "words" / "en.json", source / "words")
        (source / "words" / name).write_bytes(content)
        return catalogues.make_files(source)

    def test_one_file_is_enough(self):
        text = json.dumps({"language": {"name": "Deutsch"}, "common": {"delete": "Löschen", "cancel": "", "gone": "weg"}},
                          ensure_ascii=False, indent=1).replace("\n", "\r\n")
        for encoding in ("utf-8", "utf-8-sig", "utf-16"):
            files = self.make(text.encode(encoding))
            self.assertIn('"Deutsch"', files["languages.ts"])
            self.assertEqual(json.loads(files["de.first.api.json"]), {"common": {"delete": "Löschen"}})

    def test_a_faulty_file_is_refused_with_its_cause(self):
        head = b'{"language": {"name": "Deutsch"}, '
        for content, cause in ((head + b'"common": {"delete": "{{x}}"}}', "common.delete has the placeholder x"),
                               (head + b'"common": {"delete": 1}}', "common.delete is neither"),
                               (head + b'"common": {}, "common": {}}', "'common' occurs twice"),
                               (head + b'"common": {"delete": "L\xf6schen"}}', "can't decode"),
                               (head + b'"common": "x"', "line 1"), (b"{}", "language.name")):
            with self.assertRaisesRegex(catalogues.BadCatalogue, f"words/de.json: .*{cause}"):
                self.make(content)


if __name__ == "__main__":
    unittest.main()
