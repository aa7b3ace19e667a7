#!/usr/bin/python3
"""A node answers the recorded calls as Proxmox VE did, except for the differences that the manual lists; see README.md."""
import json
import pathlib
import re
import unittest

import support_path  # noqa: F401
from compare import Difference, compare
from replay import Call, Player
from support.commands import run
from support.node import NodeEnv
from support.paths import TOP
from support.rest import Rest, create_admin_token
from support.wait import wait_for_api, wait_until

HERE = pathlib.Path(__file__).resolve().parent
MANUAL = pathlib.Path(TOP, "docs/reference/coming-from-proxmox-ve.md")
ALIKE_MIN = 820


def read_calls() -> list[Call]:
    """A VM with Windows keeps the version of the QEMU that has created it. The recorded host had 7.2."""
    version = re.findall(r"version (\d+\.\d+)", run("qemu-system-x86_64", "--version"))[0]
    text = (HERE / "calls.jsonl").read_text(encoding="utf-8")
    return [json.loads(line) for line in re.sub(r'("machine": "pc-\w+-)7\.2"', rf'\g<1>{version}"', text).splitlines()]


CALLS = read_calls()


def read_differences() -> dict[str, dict[int, set[str]]]:
    """Returns, for each kind, the places in which each of its calls differs."""
    kinds: dict[str, dict[int, set[str]]] = {}
    calls: dict[int, set[str]] = {}
    for line in (HERE / "differences.txt").read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            calls = kinds.setdefault(line.strip("[]"), {})
        elif line and not line.startswith("#"):
            numbers, *places = line.split()
            calls.update({int(number): set(places) for number in numbers.split(",")})
    return kinds


def play(player: Player, call: Call, expected: set[str]) -> list[Difference]:
    found: list[Difference] = []

    def is_as_expected() -> bool:
        found[:] = compare(call, player.play(call))
        return {difference.place for difference in found} == expected

    if call.get("late"):
        wait_until(30, is_as_expected)
    else:
        is_as_expected()
    return [] if call.get("setup") else found


class Recording(unittest.TestCase):
    def setUp(self) -> None:
        self.kinds = read_differences()
        self.expected: dict[int, set[str]] = {}
        for calls in self.kinds.values():
            for number, places in calls.items():
                self.expected.setdefault(number, set()).update(places)

    def test_the_manual_gives_the_reason_and_the_count_of_each_kind(self) -> None:
        section = MANUAL.read_text(encoding="utf-8").partition("## Answers that differ")[2].partition("\n## ")[0]
        rows = {kind: int(count) for kind, count in re.findall(r"^\| ([^|]+) \| (\d+) \| [^|]{20,} \|$", section, re.M)}
        self.assertEqual(rows, {kind: len(calls) for kind, calls in self.kinds.items()})
        compared = sum(not call.get("setup") for call in CALLS)
        self.assertGreaterEqual(compared - len(self.expected), ALIKE_MIN)
        self.assertIn(f"{compared - len(self.expected)} of the {compared} calls", section)

    def test_only_the_listed_answers_differ(self) -> None:
        env = NodeEnv()
        self.addCleanup(env.stop)
        # The node has its own /etc. The recorded one had a search domain.
        env.run("sh", "-c", "printf 'search example.test\\nnameserver 127.0.0.1\\n' >/etc/resolv.conf")
        token = create_admin_token(Rest(env.node.url, env.ca), env.password, "testbed")  # tasks show its name
        wait_for_api("the node's first report", 30, lambda: env.rest.get("/nodes")[0]["ssl_fingerprint"])
        player = Player(Rest(env.node.url, env.ca, token), env.ca, env.name, env.folder)
        self.addCleanup(player.link.close)
        faults = []
        for number, call in enumerate(CALLS, 1):
            expected = self.expected.get(number, set())
            found = play(player, call, expected)
            title = f"{number}: {call['method']} {call['path']} {json.dumps(call['params'])[:200]} {call.get('as', '')}"
            faults += [f"{title}\n    {place}: {detail}" for place, detail in found if place not in expected]
            faults += [f"{title}\n    {place} no longer differs" for place in expected - {place for place, _ in found}]
        self.assertFalse(faults, "\n" + "\n".join(faults))


if __name__ == "__main__":
    unittest.main(verbosity=2)
