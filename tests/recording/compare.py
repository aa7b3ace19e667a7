"""Compares an answer with the recorded one; README.md has the rules."""
import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

CHANGING = frozenset("""digest uptime cpu mem memhost disk diskread diskwrite netin netout pid pstart starttime endtime ctime
    snaptime avail used total used_fraction next-run time ticket CSRFPreventionToken value-secret nics blockstat ballooninfo
    freemem running-qemu running-machine runningmachine runningcpu proxmox-support maxcpu-node ssl_fingerprint repoid release
    version ip timestamp utc localtime timezone swap-used approximate-size""".split())
# Their keys depend on the devices and on the build of QEMU.
OPEN_OBJECTS = ("nics", "blockstat", "proxmox-support")
# The first of these that tells the entries of a list apart is their key.
ENTRY_KEYS = (("path", "ugid", "roleid"), *((name,) for name in """id volid vmid userid groupid roleid poolid tokenid storage
    realm key sid rule zone vnet group cidr iface macro subdir name node ref""".split()))
UNORDERED = ("content", "privs", "users", "groups", "nodes", "resources")
# The administrators of the two installations have different names and rules.
ADMINISTRATOR = re.compile(r'"(userid|ugid)": "(\{user\}|\{caller\}|root@pam)')


class Difference(NamedTuple):
    place: str  # "status=400", "task", or a path such as data[100].name
    detail: str


def type_of(value: Any) -> str:
    return "number" if type(value) in (int, float) else type(value).__name__


def differ(place: str, recorded: Any, got: Any) -> Difference:
    return Difference(place, f"recorded {json.dumps(recorded)[:400]}, got {json.dumps(got)[:400]}")


def index_entries(recorded: list[Any], got: list[Any]) -> tuple[dict[str, Any], dict[str, Any]] | None:
    """Returns both lists by the key of their entries, or None if their order counts."""
    both = recorded + got
    if not both or not all(isinstance(entry, dict) and "pos" not in entry for entry in both):
        return None
    for names in (names for names in ENTRY_KEYS if all(name in entry for entry in both for name in names)):
        left, right = ({"/".join(str(entry[name]) for name in names): entry for entry in side} for side in (recorded, got))
        if (len(left), len(right)) == (len(recorded), len(got)):
            return left, right
    return None


def compare_lists(recorded: list[Any], got: list[Any], place: str) -> Iterator[Difference]:
    recorded, got = ([entry for entry in side if not ADMINISTRATOR.search(json.dumps(entry))] for side in (recorded, got))
    if indexed := index_entries(recorded, got):
        for key, entry in sorted(indexed[0].items()):
            yield from compare_values(entry, indexed[1].get(key), f"{place}[{key}]", False)
        return
    if len(recorded) != len(got):
        yield differ(place, recorded, got)
        return
    if all(isinstance(entry, str) for entry in recorded + got):
        recorded, got = sorted(recorded), sorted(got)
    for at, (left, right) in enumerate(zip(recorded, got)):
        yield from compare_values(left, right, f"{place}[{at}]", False)


def is_same_scalar(recorded: Any, got: Any, name: str, only_type: bool) -> bool:
    if isinstance(recorded, str) and type_of(got) == "number" and re.fullmatch(r"-?[\d.]+", recorded):
        return only_type or float(recorded) == got
    if type_of(recorded) != type_of(got):
        return False
    if only_type or recorded == got:
        return True
    has_parts = isinstance(recorded, str) and ("=" in recorded or name in UNORDERED)
    return has_parts and sorted(recorded.split(",")) == sorted(got.split(","))


def compare_values(recorded: Any, got: Any, place: str, only_type: bool) -> Iterator[Difference]:
    name = place.rpartition(".")[2]
    only_type = only_type or recorded == "<text>" or name in CHANGING or name.startswith("pressure")
    if isinstance(recorded, dict) and isinstance(got, dict):
        for key in () if name in OPEN_OBJECTS else sorted(recorded):
            yield from compare_values(recorded[key], got.get(key), f"{place}.{key}", only_type)
    elif isinstance(recorded, list) and isinstance(got, list) and only_type:
        yield from compare_values(recorded[0], got[0] if got else None, place + "[]", True) if recorded else ()
    elif isinstance(recorded, list) and isinstance(got, list):
        yield from compare_lists(recorded, got, place)
    elif recorded is None and name.startswith("pressure"):
        return  # the recorded host had cgroup version 1, which has no such figures
    elif not is_same_scalar(recorded, got, name, only_type):
        yield differ(place, recorded, got)


def has_failed(answer: dict[str, Any]) -> bool:
    return answer["status"] != 200 or not re.match("OK|WARNINGS", answer.get("task", "OK"))


def compare(recorded: dict[str, Any], got: dict[str, Any]) -> list[Difference]:
    detail = (f"recorded {recorded['status']} {recorded.get('cause', '')} {recorded.get('task', '')}, "
              f"got {got['status']} {got['message'] or ''} {got['errors'] or ''} {got.get('task', '')}")
    if recorded["status"] != got["status"]:
        return [Difference(f"status={got['status']}", detail)]
    if has_failed(recorded) and has_failed(got):
        return []
    if recorded.get("task", "OK") != got.get("task", "OK"):
        return [Difference("task", detail)]
    return list(compare_values(recorded["data"], got["data"], "data", recorded.get("shape", False)))
