"""Finds the subpaths that each index lists; see Index in options.proto."""
from typing import Any

from errors import ContractError


def subpaths_of(index: Any, methods: list[Any]) -> list[str]:
    prefix = index.path.rstrip("/") + "/"
    below = [method.path.removeprefix(prefix).split("/")[0] for method in methods if (method.path or "").startswith(prefix)]
    routed = [name for name in dict.fromkeys(below) if name and not name.startswith("{")]
    if not routed:
        raise ContractError(f"{index.full_name}: the index has no subpaths")

    chosen = index.rest.index.only.split()
    for name in chosen:
        if name not in routed:
            raise ContractError(f"{index.full_name}: no method has the subpath {name}")
    return chosen or (sorted(routed) if index.rest.index.sorted else routed)


def has_rows_of_names(answer: Any) -> bool:
    if len(answer.fields) != 1 or not answer.fields[0].repeated or answer.fields[0].sub is None:
        return False
    return all(field.kind == "STRING" and not field.repeated for field in answer.fields[0].sub.fields)


def fill(methods: list[Any]) -> None:
    for method in methods:
        if not method.is_index():
            continue
        if method.verb != "get" or not has_rows_of_names(method.output):
            raise ContractError(f"{method.full_name}: an index is a GET that returns rows of strings")
        method.subpaths = subpaths_of(method, methods)
