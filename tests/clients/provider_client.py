"""A client that checks each answer against provider_calls.txt, and remembers the calls that it has not made yet."""
import os
import re
import urllib.parse
from collections.abc import Callable
from typing import Any

from support.rest import Rest
from support.wait import wait_for

FITS: dict[str, Callable[[Any], bool]] = {
    "str": lambda value: isinstance(value, str),
    "int": lambda value: isinstance(value, int) and not isinstance(value, bool),
    "num": lambda value: isinstance(value, (int, float)) and not isinstance(value, bool),
    "flag": lambda value: FITS["int"](value) and value in (0, 1),
    "bool": lambda value: isinstance(value, bool),
    "object": lambda value: isinstance(value, dict),
    "list": lambda value: isinstance(value, list),
    "null": lambda value: value is None,
}


def read_table() -> dict[tuple[str, str], list[str]]:
    with open(os.path.join(os.path.dirname(__file__), "provider_calls.txt"), encoding="utf-8") as text:
        entries = [line.split() for line in text.read().replace("\n ", " ").splitlines() if not line.startswith("#")]
    return {(words[0], words[1]): words[2:] for words in entries}


def fits(value: Any, types: str) -> bool:
    return any(FITS[name](value) for name in types.split("|"))


def find_mismatches(answer: Any, types: str, *fields: str) -> list[str]:
    if not fits(answer, types):
        return [f"{answer!r} is not {types}"]
    found = []
    for item in answer if isinstance(answer, list) else [answer]:
        for field in fields:
            name, wanted = field.split(":")
            key = name.rstrip("?")
            if key not in item and key == name:
                found.append(f"{key} is missing")
            elif key in item and not fits(item[key], wanted):
                found.append(f"{key}: {item[key]!r} is not {wanted}")
    return found


class ProviderClient:
    def __init__(self, rest: Rest, node: str) -> None:
        self.rest = rest
        self.table = read_table()
        self.unused = set(self.table)
        self.mismatches: set[str] = set()
        self.names: dict[str, object] = {"node": node}  # the values of {node}, {vmid} and so on

    def check(self, method: str, pattern: str, answer: Any) -> Any:
        self.unused.discard((method, pattern))
        self.mismatches.update(f"{method} {pattern}: {text}" for text in find_mismatches(answer, *self.table[method, pattern]))
        return answer

    def call(self, method: str, pattern: str, /, **params: Any) -> Any:
        """Returns the answer. If it is the id of a task, waits for the task first."""
        path = re.sub(r"{(\w+)}", lambda name: urllib.parse.quote(str(self.names[name[1]]), safe=""), pattern)
        answer = self.check(method, pattern, self.rest.call(method, path, params))
        if isinstance(answer, str) and answer.startswith("UPID:"):
            self.wait(answer)
        return answer

    def wait(self, upid: str) -> None:
        self.names["upid"] = upid
        path = "/nodes/{node}/tasks/{upid}"
        wait_for(upid, 120, lambda: self.call("GET", path + "/status")["status"] == "stopped", 0.1)
        log = self.call("GET", path + "/log")
        if self.call("GET", path + "/status")["exitstatus"] != "OK":
            raise AssertionError(f"{upid}: {log}")
