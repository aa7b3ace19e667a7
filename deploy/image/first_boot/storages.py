"""Decides how the storages of a new node fit into those of its cluster. This module does no I/O."""
from collections.abc import Mapping, Sequence

Storage = Mapping[str, str]
Call = tuple[str, str, dict[str, str]]  # the verb of `atoll api`, the path and the parameters
FROM_INSTALLER = ("local-lvm", "local-zfs", "local-btrfs")


def is_same_place(one: Storage, other: Storage) -> bool:
    return all(one.get(key) == other.get(key) for key in ("type", "path", "vgname", "thinpool", "pool"))


def plan(own: Sequence[Storage], existing: Sequence[Storage], node: str, others: Sequence[str]) -> list[Call]:
    """A join replaces the node's storages with the cluster's. Each must then be enabled only on the nodes that have it."""
    calls: list[Call] = []
    for storage in existing:
        path, nodes = f"/storage/{storage['storage']}", storage.get("nodes", "")
        is_here = any(is_same_place(storage, mine) for mine in own)
        if is_here and nodes and node not in nodes.split(","):
            calls.append(("set", path, {"nodes": f"{nodes},{node}"}))
        if not is_here and not nodes and others and storage["storage"] in FROM_INSTALLER:
            calls.append(("set", path, {"nodes": ",".join(others)}))
    for mine in (mine for mine in own if not any(is_same_place(mine, storage) for storage in existing)):
        is_taken = any(storage["storage"] == mine["storage"] for storage in existing)
        name = f"{mine['storage']}-{node}" if is_taken else mine["storage"]
        calls.append(("create", "/storage", {**mine, "storage": name, **({"nodes": node} if others else {})}))
    return calls
