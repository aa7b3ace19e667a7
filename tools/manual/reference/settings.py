"""Writes reference/settings.md, and a page for each thing that has settings."""
from collections.abc import Iterator

from . import fields, markup
from .facts import SETTINGS, Facts, Json, key_of, link_command
from .subjects import SUBJECTS, Subject

INTRODUCTION = """# Settings

These pages list each key with its type, default and limits. They are generated from the API's definition.
A key has the same name as an option of `atoll`, as a REST parameter and in the web page's forms."""
NOTATION = """## Notation

| term | meaning |
| --- | --- |
| boolean | `1` or `0` |
| `net[n]` | numbered keys: `net0`, `net1` and so on |
| property string | parts in the form `KEY=VALUE,KEY=VALUE`, such as `virtio,bridge=vmbr0`; a table lists the parts |
| matches | the whole value must match this Perl regular expression |
| a change applies | a setting of a guest without this line reaches a running guest at its next start |
| not implemented | Atoll knows the key, but accepts at most its default |"""


def parts_of(page: str, field: Json, facts: Facts) -> str:
    if "parts" not in field:
        return ""
    first_page, first_key = facts.place_of_parts[field["parts"]]
    if (first_page, first_key) == (page, key_of(field)):
        return fields.parts_table(page, field, facts)
    return f"It has the same parts as {markup.link(markup.code(first_key), page, first_page, first_key)}."


def setting(page: str, field: Json, facts: Facts) -> str:
    privileges = facts.link_privileges(page, markup.codes(field.get("privileges", []), " or "))
    items = {"Type": fields.type_of(field), "Values": fields.limits_of(field, facts), "Default": fields.default_of(field),
             "A change needs": privileges, "A change applies": field.get("applies")}
    return markup.blocks(f"{'###' if fields.is_unbuilt(field) else '##'} {markup.code(key_of(field))}", fields.help_of(field),
                         markup.bullets(f"{name}: {value}" for name, value in items.items() if value),
                         parts_of(page, field, facts))


def commands_of(page: str, subject: Subject) -> list[str]:
    return [link_command(page, command) for command in subject.commands]


def subject_page(subject: Subject, facts: Facts) -> str:
    notation = markup.link("Settings", subject.page, SETTINGS, "Notation")
    keys = facts.settings_of(subject)
    unbuilt = [setting(subject.page, field, facts) for field in keys if fields.is_unbuilt(field)]
    return markup.blocks(f"# {subject.title}",
                         f"Set these keys with {' or '.join(commands_of(subject.page, subject))}. "
                         f"{notation} explains the notation.",
                         *(setting(subject.page, field, facts) for field in keys if not fields.is_unbuilt(field)),
                         "## Keys that are not implemented" if unbuilt else "", *unbuilt)


def pages(facts: Facts) -> Iterator[tuple[str, str]]:
    rows = [[markup.link(subject.title, SETTINGS, subject.page), ", ".join(commands_of(SETTINGS, subject))]
            for subject in SUBJECTS]
    yield SETTINGS, markup.blocks(INTRODUCTION, markup.table(["page", "commands"], rows), NOTATION)
    for subject in SUBJECTS:
        yield subject.page, subject_page(subject, facts)
