"""States which settings belong to which `type`, for messages that serve several types.

The services enforce these rules. Forms and /openapi.json use them to offer only the settings that apply.
"""
from typing import Any

from errors import ContractError

DIR_SETTINGS = """path content-dirs nodes shared disable content prune-backups format mkdir max-protected-backups bwlimit
                  preallocation create-base-path create-subdirs is_mountpoint""".split()
PBS_SETTINGS = """server port datastore namespace username password fingerprint encryption-key master-pubkey nodes
                  disable content prune-backups max-protected-backups bwlimit""".split()
ANY = "nodes disable content bwlimit".split()
FILES = [*ANY, *"path content-dirs prune-backups max-protected-backups mkdir create-base-path create-subdirs".split()]
IMAGES = [*FILES, "format", "preallocation"]
STORAGES = {
    "dir": [*DIR_SETTINGS, "snapshot-as-volume-chain"],
    "nfs": [*IMAGES, "server", "export", "options", "snapshot-as-volume-chain"],
    "cifs": [*IMAGES, *"server share subdir username password domain smbversion options snapshot-as-volume-chain".split()],
    "glusterfs": [*IMAGES, "server", "server2", "volume", "transport"],
    "cephfs": [*FILES, *"monhost username keyring subdir fs-name fuse options".split()],
    "rbd": [*ANY, *"monhost pool data-pool namespace username keyring krbd".split()],
    "iscsi": [*ANY, "portal", "target"],
    "iscsidirect": [*ANY, "portal", "target"],
    "lvmthin": [*ANY, "vgname", "thinpool"],
    "lvm": [*ANY, *"vgname shared base tagged_only snapshot-as-volume-chain".split(),
            "saferemove", "saferemove-stepsize", "saferemove_throughput"],
    "zfspool": [*ANY, "pool", "blocksize", "sparse", "mountpoint"],
    "zfs": [*ANY, *"portal target pool iscsiprovider lio_tpg keyring blocksize sparse nowritecache zfs-base-path".split()],
    "btrfs": [*(name for name in IMAGES if name != "content-dirs"), "is_mountpoint", "nocow"],
    "pbs": PBS_SETTINGS,
    "esxi": "server port username password fingerprint skip-cert-verification nodes disable content bwlimit".split(),
    "plugin": [*ANY, *"program shared path server port pool username password options snapshot-as-volume-chain".split()],
}
RULE_SETTINGS = ["rule", "type", "resources", "disable", "comment", "delete", "digest"]
RULES = {"node-affinity": [*RULE_SETTINGS, "nodes", "strict"], "resource-affinity": [*RULE_SETTINGS, "affinity"]}

# For each message: the types that are implemented, and the fields of each.
VARIANTS = {
    "atoll.storage.v1.Config": STORAGES,
    "atoll.ha.v1.AddRuleRequest": RULES,
    "atoll.ha.v1.SetRuleRequest": RULES,
}


def types_of(field: Any) -> list[str] | None:
    """Returns the types that have this field, or None if the field does not depend on the type."""
    variants = VARIANTS.get(field.message.full_name, {})
    types = [name for name, fields in variants.items() if field.name in fields]
    return None if not variants or (len(variants) > 1 and len(types) == len(variants)) else types


def check(messages: dict[str, Any]) -> None:
    """Rejects a field name that no message of its table has."""
    for name, variants in VARIANTS.items():
        users = [messages[other] for other in VARIANTS if VARIANTS[other] is variants and other in messages]
        for field in {field for fields in variants.values() for field in fields}:
            if users and all(message.field(field) is None for message in users):
                raise ContractError(f"{name}: variants.py names the unknown field {field}")
