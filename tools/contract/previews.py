"""Ties each method with the option `preview` to the bus method that answers its preview (decision 0056)."""
from typing import Any

from errors import ContractError

ANSWER = "atoll.preview.v1.Preview"
SUFFIX = "Preview"
HELP = "Change nothing, and tell what the call would do."
DIGEST_HELP = "Refuse the call unless its preview still has this digest."


def is_preview(method: Any) -> bool:
    return bool(method.output.full_name == ANSWER)


def link(methods: list[Any]) -> None:
    """Gives each preview of a service the permission, the callers and the deadline of its method."""
    previews = {method.name: method for method in methods if is_preview(method)}
    for method in methods:
        if method.rest is None or not method.rest.preview:
            continue
        preview = previews.pop(method.name + SUFFIX, None)
        if preview is None or preview.input is not method.input:
            raise ContractError(f"{method.full_name}: add rpc {method.name}{SUFFIX}, with the same request and the "
                                f"answer {ANSWER}")
        if preview.rest is not None or preview.work is not None or preview.callers:
            raise ContractError(f"{preview.full_name}: a preview has no options")
        if method.verb in ("get", None) or method.input.field("preview") is not None:
            raise ContractError(f"{method.full_name}: only a change with a path and no field `preview` can have a preview")
        preview.rest = type(method.rest)(perm=method.rest.perm, no_token=method.rest.no_token,
                                         deadline_ms=method.rest.deadline_ms, idempotent=True)
        preview.callers = method.callers
        method.preview = preview
    for preview in previews.values():
        raise ContractError(f"{preview.full_name}: no method with the option preview belongs to it")
