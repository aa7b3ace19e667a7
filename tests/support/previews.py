"""Makes a call after its preview, and compares the two. For tests whose things the generated test of previews lacks."""
from collections.abc import Callable
from typing import Any

from .node import NodeEnv
from .rest import ApiError, TaskError

LIMIT_S = 400
Things = dict[str, set[str]]


def call_after_preview(env: NodeEnv, verb: str, path: str, params: dict[str, Any], things: Callable[[], Things]) -> None:
    """`things` returns what exists: for each code of an item, the names. Raises the error of the real call."""
    def traces() -> tuple[Things, list[str]]:
        return things(), sorted(row["upid"] for row in env.rest.get(env.path("tasks"), source="all", limit=1000))

    before = traces()
    try:
        preview = env.rest.call(verb, path, {**params, "preview": 1})
    except ApiError as error:
        raise AssertionError(f"the preview has no answer: {error}") from None
    assert traces() == before, "the preview left a trace"
    refusal = preview["refusals"][0]["text"] if preview["refusals"] else None
    try:
        env.rest.wait(env.rest.call(verb, path, params), LIMIT_S)
    except (ApiError, TaskError) as error:
        assert refusal and refusal in str(error), f"the preview did not foresee {error}: {preview}"
        raise

    after = things()
    items = [item for part in ("lost", "recoverable", "changes") for item in preview[part]]
    named = {code: {item["name"] for item in items if item["code"] == code} for code in after}
    removed = {code: names - after[code] for code, names in before[0].items()}
    assert not refusal and named == removed, f"the call removed {removed}: {preview}"
