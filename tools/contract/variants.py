"""States which settings belong to which `type`, for messages that serve several types.

The services enforce these rules. Forms and /openapi.json use them to offer only the settings that apply.
"""
from typing import Any

import tables
from errors import ContractError


def settings_of(storage_type: tables.Row) -> list[str]:
    """Every type accepts `shared`, but only some offer a choice."""
    is_decided = storage_type.get("is_shared") or "why_unshared" in storage_type
    return [key for key in storage_type["keys"] if key != "shared" or not is_decided]


STORAGES = {row["name"]: settings_of(row) for row in tables.storage_types()}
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
