"""Holds the inputs of the reference, and knows on which page each thing is."""
import json
import re
from dataclasses import dataclass
from typing import Any

from ..errors import ManualError
from . import c_tables, man_pages, markup
from .subjects import NOT_SETTINGS, SUBJECTS, Subject

Json = dict[str, Any]  # tools/contract/reference.py defines the keys
TOP_PAGES = [f"reference/{name}.md" for name in ("commands", "settings", "privileges", "rest", "safer")]
COMMANDS, SETTINGS, PRIVILEGES, REST, SAFER = TOP_PAGES


@dataclass(frozen=True)
class Inputs:
    contract: str  # the text of reference.json
    man_pages: dict[str, str]
    roles_source: str
    formats_source: str


def route_of(method: Json) -> str:
    return f"{method['verb']} {method['path']}"


def noun_of(command: str) -> str:
    return command.split()[0]


def key_of(field: Json) -> str:
    return str(field["name"]) + ("[n]" if "maxIndex" in field else "")


def link_command(source: str, command: str) -> str:
    return markup.link(markup.code(f"atoll {command}"), source, f"reference/commands/{noun_of(command)}.md", f"atoll {command}")


def link_method(source: str, method: Json) -> str:
    return markup.link(markup.code(route_of(method)), source, f"reference/rest/{noun_of(method['command'])}.md",
                       route_of(method))


class Facts:
    def __init__(self, inputs: Inputs) -> None:
        contract = json.loads(inputs.contract)
        self.man_pages = inputs.man_pages
        self.nouns = man_pages.read_nouns(inputs.man_pages)
        self.parts: dict[str, list[Json]] = contract["parts"]
        self.safer: list[Json] = contract["safer"]
        self.by_command: dict[str, Json] = {method["command"]: method for method in contract["methods"]}
        self.by_route: dict[str, Json] = {route_of(method): method for method in contract["methods"] if "path" in method}
        self.privileges, self.roles = c_tables.read_roles(inputs.roles_source)
        self.formats = c_tables.read_formats(inputs.formats_source)
        # The first subject that has a message's fields, and the first key that has a property string's parts.
        self.subject_of_message: dict[str, Subject] = {}
        self.place_of_parts: dict[str, tuple[str, str]] = {}
        for subject in SUBJECTS:
            for field in self.settings_of(subject):
                self.subject_of_message.setdefault(field["message"], subject)
                if "parts" in field:
                    self.place_of_parts.setdefault(field["parts"], (subject.page, key_of(field)))

    def settings_of(self, subject: Subject) -> list[Json]:
        if subject.commands[0] not in self.by_command:
            raise ManualError(f"tools/manual/reference/subjects.py: the command {subject.commands[0]} does not exist")
        method = self.by_command[subject.commands[0]]
        fields = [field for field in method["fields"]
                  if field["message"] != method["input"] or field["name"] not in NOT_SETTINGS | {"vmid"}]
        return sorted(fields, key=key_of)

    def describe_format(self, name: str) -> str:
        """The suffixes are those of common/pure/formats/format.h."""
        if name in self.formats:
            return self.formats[name]
        if name.endswith("-list"):
            return "a list; each item is " + self.describe_format(name.removesuffix("-list"))
        if name.endswith("-opt"):
            return self.describe_format(name.removesuffix("-opt")) + ", or nothing"
        raise ManualError(f"{c_tables.FORMATS_FILE}: cannot find the description of the format {name}")

    def link_privileges(self, source: str, markdown: str) -> str:
        """Turns each privilege in backquotes into a link."""
        return re.sub(r"`([\w.]+)`", lambda name: markup.link(name[0], source, PRIVILEGES, name[1])
                      if name[1] in self.privileges else name[0], markdown)
