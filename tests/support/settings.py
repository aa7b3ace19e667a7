"""Lists the settings of a method and their parts, as the protos define them."""
import functools
import json
from pathlib import Path
from typing import Any

from .paths import BUILD

Field = dict[str, Any]


@functools.cache
def reference() -> dict[str, Any]:
    return json.loads(Path(BUILD, "gen", "reference.json").read_bytes())


def settings_of(path: str, message: str) -> list[Field]:
    """Returns the parameters of `PUT path` that belong to this message."""
    method, = (method for method in reference()["methods"] if method.get("path") == path and method["verb"].upper() == "PUT")
    fields = [field for field in method["fields"] if field["message"] == message]
    assert fields, f"PUT {path} has no parameter of {message}"
    return fields


def parts_of(field: Field) -> list[str]:
    return [part["name"] for part in reference()["parts"].get(field.get("parts"), [])]
