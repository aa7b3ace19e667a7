#!/usr/bin/env python3
"""Each rule of tools/check-tree finds a small offence in a made-up tree. A rule without an offence fails the test."""
import ast
import contextlib
import importlib.machinery
import importlib.util
import io
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any, NamedTuple
from unittest import mock

TOOLS = Path(__file__).resolve().parents[2] / "tools"
sys.path.append(str(TOOLS))
from tree_rules import helpers  # noqa: E402

Files = dict[str, str | None]  # None removes the file
Place = tuple[str, int]  # a file of rules, and a line

HEAD = "/* Made up. */\n"
SOURCE = "services/watchdog/main.c"
PAGE = "services/web/pages/one.tsx"
ALERTS = "deploy/monitoring/alerts.yml"
OLDER_TEST, SHELL = "tests/test_older.py", "def shell(script): pass\n"
CLEAN_TREE: Files = {
    "LICENSE": "Apache License\n",
    **dict.fromkeys(("README.md", "HACKING.md", "tests/README.md", "docs/internals/style.md",
                     "docs/reference/glossary.md"), ""),
    **{f"services/{name}/README.md": "" for name in ("cli", "ha-crm", "sdn-agent", "watchdog", "web")},
    **dict.fromkeys(("services/web/core/health.ts", "services/web/core/risks.ts", ALERTS), ""),
    **dict.fromkeys(("common/io/file.h", "common/bus/bus.h", "common/tests/fake.h", "services/ha-crm/crm.h"), HEAD),
    "common/pure/storage/storage_types.c": HEAD + '{.name = "dir"}, {.name = "nfs"}',
    # These files come close to an offence, or have the right to commit it.
    helpers.OLDER: f"# Made up.\n{OLDER_TEST} shell\n",
    OLDER_TEST: SHELL,
    "tests/support/cases.py": SHELL,
    "services/ha-crm/anchored.h": HEAD + "struct crm_anchored {",
    "services/ha-crm/tests/world.h": HEAD + "struct world {",
    "common/io/lock.c": HEAD + "flock(fd, LOCK_EX);",
    "common/io/wait.c": HEAD + "nanosleep(&time, NULL);",
    "common/tool/qemu_img.c": HEAD + 'argv[0] = "qemu-img";',
    "services/ha-crm/rows.c": HEAD + 'strcmp(atl_json_text(row, "type"), "lxc"); strcmp(atl_json_text(row, "level"), "error");',
    "services/ha-crm/main.c": HEAD + '#include "io/file.h"\nargv[0] = "ethtool";',
}


class Case(NamedTuple):
    files: Files
    place: str  # as FILE:LINE
    reason: str  # a part of it


def in_file(name: str, text: str, reason: str, line: int = 1) -> Case:
    return Case({name: text}, f"{name}:{line}", reason)


def in_c(code: str, reason: str, name: str = SOURCE, others: Files | None = None) -> Case:
    """The offence is in the first line of the code."""
    return Case({name: HEAD + code, **(others or {})}, f"{name}:2", reason)


CASES = (
    # tools/check-tree. Two texts are in pieces, so that this file passes the rules.
    in_file("tools/long.py", "pass\n" * 801, "has 801 lines", line=801),
    in_file("tools/wide.py", "#" * 129, "has 129 columns"),
    in_file("tools/open.py", "# TO" "DO", "marks unfinished work"),
    in_file("docs/path.md", "/wo" "rk/main", "names a path of one machine"),
    in_file("tests/test_one.py", "from support.gone import one", "imports support.gone"),
    in_file("tools/script", "#!/bin/sh", "is not executable"),
    in_file(SOURCE, "int one;", "does not begin with one line"),
    in_file("notes.txt", "", "does not belong at the top"),
    in_file("LICENSE", "Another licence", "is not the Apache License"),
    Case({"HACKING.md": None}, "HACKING.md:1", "is missing"),
    Case({"services/watchdog/README.md": None, SOURCE: HEAD}, "services/watchdog:1", "has no README.md"),
    Case({"services/new/README.md": "", "services/new/main.c": HEAD}, "services/new:1", "has no entry in LAYERS"),
    Case({"common/new/one.c": HEAD}, "common/new:1", "has no entry in LAYERS"),
    in_c('#include "io/file.h"', "which is not pure", "services/cli/core/one.c"),
    in_c('#include "services/ha-crm/crm.h"', "services meet only in proto/"),
    in_c('#include "tests/fake.h"', "includes the test code"),
    in_c('#include "bus/bus.h"', "common/io must not include", "common/io/one.c"),
    in_c("    sdn_open_zone();", "must not use sdn_open_zone()", "services/sdn-agent/drivers/one.c",
         {"services/sdn-agent/zones/one.c": HEAD + "void sdn_open_zone(void)\n{\n}"}),
    in_c("atl_bus_serve(bus);", "use bus/handlers.h"),
    in_c("usleep(1);", "use io/wait.h"),
    in_c("pthread_create(&thread);", "use io/pool.h or io/thread.h"),
    in_c("popen(line);", "use io/process.h"),
    in_c('strstr(err->text, "timeout");', "decides by the wording"),
    in_c("    enum atl_code code = step();\n    if (code != ATL_OK)\n        return code;", "use ATL_TRY()"),
    in_c('strcmp(storage->type, "nfs");', "compares the name of a storage type"),
    Case({"proto/atoll/dog/v1/dog.proto": 'service Dog {\noption (atoll.server) = "watchdog";\nrpc Feed(A) returns (B);\n}',
          SOURCE: HEAD + "int one;"}, "proto/atoll/dog/v1/dog.proto:3", "no service has a handler for Feed"),
    # basics.py
    in_c(r'printf("{\"name\":\"%s\"}", name);', "without escaping it"),
    in_c("inet_aton(text, &address);", "parses an IP address"),
    # guest_files.py
    in_c(r'strstr(text, "\nlock: ");', "searches the bytes of a guest's file"),
    in_c('names = {"ide", "sata", "scsi"};', "its own list of the kinds of disks"),
    in_c('strstr(xml, "<disk ");', "searches XML as text", "services/compute-agent/one.c",
         {"services/compute-agent/README.md": ""}),
    # helpers.py
    in_file("tests/test_new.py", SHELL, "defines shell()"),
    in_file(OLDER_TEST, SHELL + "    def refused(self): pass", "defines refused()", line=2),
    Case({OLDER_TEST: ""}, f"{helpers.OLDER}:2", "no longer defines shell()"),
    Case({OLDER_TEST: SHELL + "def rest(): pass", helpers.OLDER: f"{OLDER_TEST} rest shell"}, f"{helpers.OLDER}:1",
         "has grown"),
    Case({OLDER_TEST: "", helpers.OLDER: ""}, f"{helpers.OLDER}:1", "has shrunk"),
    # http_rules.py
    in_c("#include <curl/curl.h>", "uses libcurl"),
    in_c(r'put("GET / HTTP/1.1\r\n");', "writes an HTTP request"),
    in_c(r'put("HTTP/1.1 200 OK\r\n");', "serves HTTP"),
    in_c("SSL_CTX_new(method);", "use tls/context.h"),
    # json_texts.py
    in_c('strstr(atl_json_text(answer, "message"), "is locked");', "decides by the wording"),
    in_c('strcmp("OK",\n       atl_json_text(atl_json_at(tasks, 0), "exitstatus"));', "decides by the wording"),
    in_c('atl_text_is(atl_json_text(storage, "type"), "nfs");', "compares the name of a storage type"),
    # page.py
    in_file(PAGE, "storage.type === 'nfs'", "compares the name of a storage type"),
    in_file(PAGE, "error.message.includes('locked')", "decides by the wording"),
    in_file("services/web/core/health.ts", "used > 0.9", "has a threshold of its own"),
    in_file(ALERTS, "expr: used > 90", "has a threshold of its own"),
    in_file(ALERTS, "expr: used > 12345 # threshold: storage_full", "thresholds are out of date"),
    # programs.py
    in_c('run("qemu-img");', "names the program qemu-img"),
    in_c('argv[0] = "zfs";', "runs zfs; use common/tool/disk.h"),
    in_c('argv[0] = "ethtool";', "as services/ha-crm/main.c does"),
    in_c('strstr(message, "no such file");', "compares a message"),
    in_c("flock(fd, LOCK_EX);", "use io/lock.h"),
    # routes.py
    in_c('call("GET /cluster/resources");', "names a route"),
    in_c('call(peer, "DELETE", "/storage/one");', "names a route"),
    # sections.py
    in_c("atl_sections_encode(table);", "writes a section file by hand"),
    in_c('atl_fail(err, ATL_E_INVALID, "delete", "no");', "use atl_deletion_check()"),
    in_c("inet_ntop(family, address);", "converts an address by hand", "services/sdn-agent/main.c"),
    # unused.py
    in_c("void watchdog_rest(void)\n{\n}", "never calls watchdog_rest()",
         others={"services/watchdog/tests/test_one.c": HEAD + "    watchdog_rest();"}),
    # words.py
    in_file("proto/atoll/dog/v1/chores.proto", "", "retired word 'chore'"),
    in_c("struct watchdog_world {", "retired word 'world'"),
    in_c("static struct passage {", "retired word 'passage'"),
)


def load_check_tree() -> ModuleType:
    loader = importlib.machinery.SourceFileLoader("check_tree", str(TOOLS / "check-tree"))
    module = importlib.util.module_from_spec(importlib.machinery.ModuleSpec(loader.name, loader, origin=loader.path))
    module.__file__ = loader.path
    loader.exec_module(module)
    return module


def find_reports(path: Path) -> Iterator[Place]:
    """Yields each place that reports an offence: a call of offend(), or a yield in a function check_...()."""
    for function in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if not isinstance(function, ast.FunctionDef):
            continue
        for node in ast.walk(function):
            is_call = isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "offend"
            if is_call or isinstance(node, (ast.Yield, ast.YieldFrom)) and function.name.startswith("check_"):
                yield str(path), node.lineno


@contextlib.contextmanager
def trace_lines(files: set[str]) -> Iterator[set[Place]]:
    """Collects the lines of these files that run."""
    reached: set[Place] = set()

    def on_event(frame: FrameType, _event: str, _argument: object) -> Any:
        if frame.f_code.co_filename not in files:
            return None
        reached.add((frame.f_code.co_filename, frame.f_lineno))
        return on_event

    sys.settrace(on_event)
    try:
        yield reached
    finally:
        sys.settrace(None)


class Rules(unittest.TestCase):
    check_tree = load_check_tree()

    def check(self, changes: Files) -> list[str]:
        """Runs check-tree on the clean tree with these changes, and returns the offences."""
        with tempfile.TemporaryDirectory() as top, contextlib.redirect_stdout(io.StringIO()) as output:
            subprocess.run(["git", "init", "--quiet", "--template=", top], check=True)
            for name, text in (CLEAN_TREE | changes).items():
                if text is not None:
                    Path(top, name).parent.mkdir(parents=True, exist_ok=True)
                    Path(top, name).write_text(text, encoding="utf-8")
            with mock.patch.multiple(self.check_tree, TOP=top, offences=[]), mock.patch.object(helpers, "OLDER_COUNT", 1):
                code = self.check_tree.main()
        *offences, _summary = output.getvalue().splitlines()
        self.assertEqual(code, 1 if offences else 0)
        return offences

    def expect(self, case: Case) -> None:
        offences = self.check(case.files)
        self.assertEqual([offence.split(": ")[0] for offence in offences], [case.place], offences)
        self.assertIn(case.reason, offences[0])

    def test_the_clean_tree_has_no_offence(self) -> None:
        self.assertEqual(self.check({}), [])

    def test_each_rule_finds_an_offence(self) -> None:
        rule_files = [TOOLS / "check-tree", *(TOOLS / "tree_rules").glob("[!_]*.py")]
        with trace_lines(set(map(str, rule_files))) as reached:
            for case in CASES:
                with self.subTest(place=case.place, reason=case.reason):
                    self.expect(case)
        for path in rule_files:
            reports = set(find_reports(path))
            self.assertTrue(reports, f"{path} reports nothing")
            self.assertEqual(reports - reached, set(), "add an offence for these rules to CASES")

    def test_each_shared_call_has_an_offence(self) -> None:
        for _, header, _ in self.check_tree.SHARED_CALLS:
            self.assertIn(f"use {header}", [case.reason for case in CASES])


if __name__ == "__main__":
    unittest.main(verbosity=2)
