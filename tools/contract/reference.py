"""Writes reference.json: the facts from which tools/manual generates the reference pages."""
import json
from collections.abc import Iterator
from typing import Any

import commands
import openapi
import previews
import web

Json = dict[str, Any]
# By the numbers of Applies in options.proto.
APPLIES = [None, "at once", "at once", "at once if the running guest allows it, and otherwise at the next start"]


def describe_field(field: Any, parts: Json) -> Json:
    """Describes a parameter, and adds the parts of its property string to `parts`."""
    value = next(f for f in field.sub.fields if f.name == "value") if field.given("numbered") else field
    if value.is_property():
        parts[value.sub.full_name] = [describe_field(part, parts) for part in value.sub.fields]
    more = {"name": field.name, "message": field.message.full_name, "minLength": value.text("min_length"),
            "pattern": value.text("pattern"), "requires": field.text("requires"), "privileges": field.list("privilege"),
            "separator": field.text("separator"), "applies": APPLIES[field.text("applies") or 0]}
    return {**web.form_field(field, {}), **{key: item for key, item in more.items() if item}}


def listing(names: list[str], word: str) -> str:
    *others, last = [f"`{name}`" for name in names]
    return f"{', '.join(others)} {word} {last}" if others else last


def conditions(perm: Any) -> list[str]:
    """Returns the conditions of a permission in words. All of them must hold."""
    found = []
    if perm.world:
        found.append("no login")
    if perm.user:
        found.append("a login; the answer may depend on the privileges of the user")
    if getattr(perm, "self"):
        found.append(f"the caller is the user `{getattr(perm, 'self')}`")
    for word, names in (("or", perm.any), ("and", perm.all)):
        if names:
            found.append(f"{listing(names, word)} on `{perm.path}`")
    if getattr(perm, "or"):
        choices = [", and ".join(conditions(rule)).removeprefix("either ") for rule in getattr(perm, "or")]
        found.append("either " + "; or ".join(choices))
    found += [text for rule in getattr(perm, "and") for text in conditions(rule)]
    if not perm.when:
        return found
    return [", and ".join(found) + " if the request has " + listing(perm.when, "or")]


def all_rules(perm: Any) -> Iterator[Any]:
    yield perm
    for rule in [*getattr(perm, "or"), *getattr(perm, "and")]:
        yield from all_rules(rule)


def describe_method(method: Any, parts: Json) -> Json:
    found = {"command": commands.for_people(method.command), "input": method.input.full_name,
             "fields": [describe_field(field, parts) for field in method.input.flat()]}
    if method.path is None:
        return found
    rules = list(all_rules(method.rest.perm))
    if method.preview is not None:
        found["fields"].append({"name": "preview", "message": method.input.full_name, "type": "boolean", "help": previews.HELP,
                                "default": False})
        found["fields"].append({"name": "preview-digest", "message": method.input.full_name, "type": "string",
                                "help": previews.DIGEST_HELP})
    return {**found, "verb": method.verb.upper(), "path": method.path, "summary": method.rest.summary,
            "task": method.rest.task, "noToken": method.rest.no_token, "upload": method.rest.upload,
            "stream": method.full_name == openapi.EVENT_STREAM, "conditions": conditions(method.rest.perm),
            "privileges": sorted({name for rule in rules for name in [*rule.any, *rule.all]}),
            "checksMore": any(rule.code for rule in rules),
            "answer": openapi.message_schema(method.output, True)}


def safer_defaults(contract: Any) -> list[Json]:
    """Returns the marks `safer` of all fields and methods. A mark that several of them share counts once."""
    marks = [mark for message in contract.messages.values() for field in message.fields for mark in field.list("safer")]
    marks += [mark for service in contract.services for method in service.methods if method.rest is not None
              for mark in method.rest.safer]
    rows = {(mark.subject, mark.atoll, mark.proxmox, mark.test) for mark in marks}
    return [dict(zip(("subject", "atoll", "proxmox", "test"), row)) for row in sorted(rows)]


def files(contract: Any) -> Iterator[tuple[str, str]]:
    parts: Json = {}
    methods = [describe_method(method, parts) for service in contract.services for method in service.methods
               if method.command is not None]
    facts = {"methods": methods, "parts": parts, "safer": safer_defaults(contract)}
    yield "reference.json", json.dumps(facts, separators=(",", ":")) + "\n"
