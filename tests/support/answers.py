"""What clients read in the answers of the API. The REST client of the tests checks each answer against this table."""
import re
from collections.abc import Callable
from typing import Any, NamedTuple

Check = Callable[[Any], bool]


def is_text(value: Any) -> bool:
    return isinstance(value, str)


def is_object(value: Any) -> bool:
    return isinstance(value, dict)


def is_list(value: Any) -> bool:
    return isinstance(value, list)


def is_count(value: Any) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and value >= 0


def is_flag(value: Any) -> bool:
    return is_count(value) and value <= 1


def is_int32(value: Any) -> bool:
    return is_count(value) and value < 2**31


def is_task(value: Any) -> bool:
    return is_text(value) and re.match(r"UPID:[^:]+:[0-7][0-9A-F]{7}:", value) is not None


def is_wearout(value: Any) -> bool:
    return value == "N/A" or (is_count(value) and value <= 100)


class Reads(NamedTuple):
    """The fields of the answer to a GET, or of each of its rows. A name with ? may be missing. `types` selects rows."""
    path: str
    fields: dict[str, Check]
    types: tuple[str, ...] = ()


NODE = "/nodes/[^/]+"
OBJECT_OPTIONS = "crs ha migration next-id notify replication tag-style u2f user-tag-access webauthn"
TABLE = (
    # cv4pve and the library of Proxmox Datacenter Manager
    Reads(f"{NODE}/tasks(/[^/]+/status)?", {"upid": is_task, "pid": is_int32, "starttime": is_count, "type": is_text}),
    Reads("/cluster/tasks", {"upid": is_task, "pid": is_int32, "saved": is_flag}),
    Reads("/cluster/log", {"pid": is_int32, "uid": is_text, "time": is_count}),
    # Terraform
    Reads("/cluster/options", {**{f"{name}?": is_object for name in OBJECT_OPTIONS.split()}, "registered-tags?": is_list,
                               "allowed-tags": is_list, "bwlimit?": is_text}),
    Reads("/cluster/backup(/[^/]+)?", {"id": is_text, "enabled": is_flag, "next-run?": is_count, "fleecing?": is_object,
                                       "performance?": is_object, "prune-backups?": is_object}),
    Reads(f"{NODE}/vzdump/defaults", {"fleecing": is_object, "performance": is_object}),
    Reads(f"{NODE}/storage/[^/]+/content", {"volid": is_text, "format": is_text, "size": is_count, "parent?": is_text}),
    # check_pve and Checkmk
    Reads(f"{NODE}/disks/list", {"devpath": is_text, "wearout": is_wearout}),
    Reads("/cluster/resources", {"id": is_text, "type": is_text}),
    Reads("/cluster/resources", {"vmid": is_int32, "node": is_text, "status": is_text, "name": is_text,
                                 "memhost?": is_count}, ("qemu", "lxc")),
    Reads(f"{NODE}/qemu(/[^/]+/status/current)?", {"name": is_text, "memhost": is_count}),
)


def check_row(path: str, reads: Reads, row: dict[str, Any]) -> None:
    for key, holds in reads.fields.items():
        name = key.removesuffix("?")
        if not (holds(row[name]) if name in row else name != key):
            raise AssertionError(f"GET {path}: clients need '{name}' with {holds.__name__}, but the answer has {row}")


def check_answer(method: str, path: str, data: Any) -> None:
    """Raises AssertionError if a known client would fail on the answer."""
    if method != "GET":
        if is_text(data) and data.startswith("UPID:") and not is_task(data):
            raise AssertionError(f"{method} {path}: clients cannot read the task id {data}")
        return
    for reads in TABLE:
        if not re.fullmatch(reads.path, path.split("?")[0]):
            continue
        for row in data if is_list(data) else [data]:
            if not reads.types or row.get("type") in reads.types:
                check_row(path, reads, row)
