"""Describes the answer of a REST method from its JSON schema."""
from collections.abc import Iterator

from . import markup
from .facts import Json


def type_of(schema: Json) -> str:
    kind = schema.get("type", "any JSON value")
    if isinstance(kind, list):
        return " or ".join(kind)
    if kind == "array":
        return f"array of {type_of(schema['items'])}"
    if "additionalProperties" in schema:
        return f"map of {type_of(schema['additionalProperties'])}"
    return "0 or 1" if schema.get("enum") == [0, 1] else str(kind)


def members(schema: Json, prefix: str) -> Iterator[list[str]]:
    """Yields a row for each field. The name of a nested field begins with the path to it."""
    if "items" in schema:
        yield from members(schema["items"], prefix and prefix.removesuffix(".") + "[].")
    if "additionalProperties" in schema:
        yield from members(schema["additionalProperties"], prefix + "*.")
    numbered = {pattern[1:pattern.index("(")].replace("\\", "") + "[n]": value
                for pattern, value in schema.get("patternProperties", {}).items()}
    for name, value in sorted({**schema.get("properties", {}), **numbered}.items()):
        description = value.get("description") or value.get("items", {}).get("description", "")
        values = f": {markup.codes(value['enum'])}" if value.get("type") == "string" and "enum" in value else ""
        yield [markup.code(prefix + name), type_of(value) + values, markup.text(description)]
        yield from members(value, f"{prefix}{name}.")


def answer(method: Json) -> str:
    if method["task"]:
        return "**Answer:** the id of a task, as a string."
    schema = method["answer"]
    stream = " With `Accept: text/event-stream`, a stream of server-sent events." if method["stream"] else ""
    return markup.blocks(f"**Answer:** {type_of(schema)}.{stream}",
                         markup.table(["field of the answer", "type", "description"], members(schema, "")))
