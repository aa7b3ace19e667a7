"""Describes parameters, settings and the parts of property strings."""
from collections.abc import Callable, Iterator

from . import markup
from .facts import Facts, Json, key_of
from .markup import code, codes
from .subjects import Subject

NOT_IMPLEMENTED = "**Not implemented.**"


def is_unbuilt(field: Json) -> bool:
    """A setting that belongs to no implemented type is not implemented either."""
    return bool(field.get("unbuilt")) or field.get("forTypes") == []


def type_of(field: Json) -> str:
    kind = "property string" if "parts" in field else str(field["type"])
    return f"list of {kind}s" if field.get("list") else kind


def default_of(field: Json) -> str:
    value = field.get("default", "")
    return code(str(int(value) if isinstance(value, bool) else value)) if value != "" else ""


def span(low: object, high: object, unit: str = "") -> Iterator[str]:
    if low is not None and high is not None:
        yield f"{low} to {high}{unit}"
    elif low is not None:
        yield f"at least {low}{unit}"
    elif high is not None:
        yield f"at most {high}{unit}"


def limits_of(field: Json, facts: Facts) -> str:
    found = [*span(field.get("min"), field.get("max")), *span(field.get("minLength"), field.get("maxLength"), " characters")]
    if "values" in field:
        found.append(codes(value or '""' for value in field["values"]))
    if "format" in field and not ("min" in field and "max" in field):
        found.append(markup.text(facts.describe_format(field["format"])))
    if "pattern" in field:
        found.append("matches " + code(field["pattern"]))
    return "; ".join(found)


def notes_of(field: Json) -> Iterator[str]:
    if "maxIndex" in field:
        yield f"`n` is 0 to {field['maxIndex']}."
    if "separator" in field:
        yield f"Separate several values with {code(field['separator'])}." if field["separator"].strip() else "May be a list."
    if field.get("defaultKey"):
        yield f"{code(field['name'] + '=')} may be left out."
    if "keyAlias" in field:
        yield f"`VALUE=X` also sets {code(field['keyAlias'])} to X."
    if "aliases" in field:
        yield f"Also called {codes(field['aliases'])}."
    if "requires" in field:
        yield f"Needs {code(field['requires'])}."
    if field.get("forTypes"):
        yield f"Only for the type {codes(field['forTypes'], ' or ')}."
    if field.get("secret"):
        yield "A secret: `atoll` takes it as `-` for standard input, or as `@FILE`."


def help_of(field: Json) -> str:
    marks = [NOT_IMPLEMENTED] if is_unbuilt(field) else ["**Required.**"] if field.get("required") else []
    return " ".join(filter(None, [*marks, markup.text(field.get("help", "")), *notes_of(field)]))


def field_table(page: str, head: str, fields: list[Json], name_of: Callable[[Json], str], facts: Facts) -> str:
    def row(field: Json) -> list[str]:
        kind = type_of(field)
        if field.get("parts") in facts.place_of_parts:
            kind = markup.link(kind, page, *facts.place_of_parts[field["parts"]])
        default = default_of(field) and f"default {default_of(field)}"
        return [code(name_of(field)), "; ".join(filter(None, [kind, limits_of(field, facts), default])), help_of(field)]

    return markup.table([head, "value", "description"], map(row, fields))


def parts_table(page: str, field: Json, facts: Facts) -> str:
    parts = sorted(facts.parts[field["parts"]], key=lambda part: (not part.get("defaultKey"), is_unbuilt(part)))
    return field_table(page, f"part of {code(key_of(field))}", parts, key_of, facts)


def parameters(page: str, head: str, method: Json, fields: list[Json], name_of: Callable[[Json], str], facts: Facts) -> str:
    """Describes parameters of a method. Settings that several methods share become links to their page."""
    own: list[Json] = []
    shared: dict[Subject, list[str]] = {}
    for field in sorted(fields, key=lambda field: (not field.get("required"), is_unbuilt(field))):
        subject = facts.subject_of_message.get(field["message"])
        if subject is None or field["message"] == method["input"] or field.get("required"):
            own.append(field)
            continue
        shared.setdefault(subject, []).append(markup.link(code(name_of(field)), page, subject.page, key_of(field)))
    return markup.blocks(
        field_table(page, head, own, name_of, facts),
        *(parts_table(page, field, facts) for field in own if "parts" in field and field["parts"] not in facts.place_of_parts),
        *(f"{markup.link(subject.title, page, subject.page)}: {', '.join(sorted(links))}."
          for subject, links in shared.items()))
