"""Rules for the web page, the generator and the alert rules: they keep no copy of what the services decide."""
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from . import Offence, Tree

sys.path.append(str(Path(__file__).resolve().parents[1] / "contract"))
import tables  # noqa: E402

PAGE = "services/web/"
WORDING = PAGE + "core/wording.ts"
# In these files, "dir", "lvm" and "zfs" name kinds of mappings and of disk groups.
OTHER_KINDS = tuple(PAGE + "pages/" + name for name in ("storage/disk-forms.tsx", "cluster/mapping-entries.tsx",
                                                        "cluster/mappings.tsx", "cluster/settings-tabs.tsx"))


def search_lines(pattern: str, texts: dict[str, str]) -> Iterator[tuple[str, int]]:
    compiled = re.compile(pattern)
    for name, text in texts.items():
        for found in compiled.finditer(text):
            yield name, text.count("\n", 0, found.start()) + 1


def page_sources(tree: Tree) -> dict[str, str]:
    return {name: text for name, text in tree.product(".ts", ".tsx") if name.startswith(PAGE)}


def check_storage_type_names(tree: Tree) -> Iterator[Offence]:
    """A comparison or a list that forgets a new type treats it wrongly, and nothing reports that."""
    name = "['\"](?:" + "|".join(row["name"] for row in tables.storage_types()) + ")['\"]"
    sources = {path: text for path, text in page_sources(tree).items() if path not in OTHER_KINDS}
    sources |= {path: text for path, text in tree.texts.items() if re.fullmatch(r"tools/contract/\w+\.py", path)}
    for path, line in search_lines(rf"[=!]==? {name}|case {name}|[\[({{]{name}, {name}|{name}\]\.includes|\n +{name}: ",
                                   sources):
        yield path, line, "compares the name of a storage type; ask its row, as core/storage-types.ts does"


def check_wording(tree: Tree) -> Iterator[Offence]:
    """Finds a test of a message or a status text against a literal."""
    text = r"\b(?:message|status|exitstatus|reason|error)\)?\??"
    tests = (rf"{text}\.(?:includes|startsWith|endsWith|match|matchAll)\(['\"/]",
             rf"(?:/[a-z]*|[A-Z_]+)\.(?:test|exec)\([\w.?]*{text}\)",
             r"\bmessage [=!]== '[^']")
    for path, line in search_lines("|".join(tests), page_sources(tree)):
        if path != WORDING:
            yield path, line, "decides by the wording of a message; use failedFor(), or core/wording.ts if it has no code"


def check_thresholds(tree: Tree) -> Iterator[Offence]:
    judges = {name: tree.texts[PAGE + name] for name in ("core/health.ts", "core/risks.ts")}
    for name, line in search_lines(r"[<>]=? (?:0\.\d|[1-9])|\b(?:FULL|HOT)\w* = ", judges):
        yield PAGE + name, line, f"has a threshold of its own; add it to {tables.CHECKS}"

    rules = tree.texts[tables.ALERTS]
    for name, line in search_lines(r"[<>]=? (?!0\b(?!\.))\d(?!.*# threshold: )", {tables.ALERTS: rules}):
        yield name, line, f"has a threshold of its own; add it to {tables.CHECKS}"
    if tables.update_alerts(rules) != rules:
        yield tables.ALERTS, 1, "its thresholds are out of date; run python3 tools/contract/tables.py"
