"""The tables of files and of kinds of changes, from common/pure/config/file_kinds.c."""
import importlib
import re
import sys
from typing import Any

from .pages import TOP, Lines, replace_table

sys.path.append(str(TOP / "tools" / "contract"))
tables = importlib.import_module("tables")

SOURCE = "common/pure/config/file_kinds.c"

Row = dict[str, Any]


def read_rows() -> list[Row]:
    source = tables.expand_macros((TOP / SOURCE).read_text("utf-8"))
    return [tables.read_row(row) for row in re.findall(r"\{(\.path = .*?)\},\n", source, flags=re.S)]


def fault_lines(rows: list[Row]) -> Lines:
    lines = []
    for row in rows:
        if row.get("check") == "ATL_CHECK_NONE":
            continue
        if row.get("form") == "ATL_FORM_GUEST":
            readers = "`VM.Audit` on the guest"
        else:
            path = row.get("status_path", row["acl_path"]).rstrip("/") or "/"
            readers = f"`{row['privileges'].split()[0]}` on `{path}`"
        checked = "no" if row.get("check") == "ATL_CHECK_STATUS" else "yes"
        lines.append((row["path"].replace("nodes/*", "nodes/NODE").replace("*", "ID"), f"{readers} | {checked}"))
    return lines


def change_lines(rows: list[Row]) -> Lines:
    lines = []
    for row in rows:
        if "change" not in row:
            continue
        *first, last = (f"`{name}`" for name in row["privileges"].split())
        privileges = f"{', '.join(first)} or {last}" if first else last
        path = row["acl_path"]
        place = "the object" if path != "/" and path.endswith("/") else f"`{path}`"
        lines.append((row["change"], f"{privileges} on {place}"))
    return lines


def update_files(page: str) -> str:
    return replace_table(page, "| file | privilege", fault_lines(read_rows()))


def update_changes(page: str) -> str:
    return replace_table(page, "| kinds | privilege", change_lines(read_rows()))
