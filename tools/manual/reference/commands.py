"""Writes reference/commands.md, a page for each noun, and the page of the links such as qm."""
from collections.abc import Iterator

from ..errors import ManualError
from . import fields, man_pages, markup
from .facts import COMMANDS, Facts, Json, key_of, link_command, link_method
from .man_pages import Command, Noun
from .markup import code

LINKS = "reference/commands/links.md"
INTRODUCTION = """# Commands

These pages list each command of `atoll` with its options. They are generated from the program and the API's definition.
`atoll NOUN [OBJECT] VERB --help` and `man atoll-NOUN` show the same commands on a node."""
LINKS_INTRODUCTION = """# qm, pct and other links

These programs are links to `atoll`. Each command has the options of the `atoll` command that it runs."""


def page_of(noun: Noun) -> str:
    return f"reference/commands/{noun.name}.md"


def method_of(command: Command, facts: Facts) -> Json:
    method = facts.by_route.get(command.route) if command.route else facts.by_command.get(command.name)
    if method is None:
        raise ManualError(f"the contract has no method for the command atoll {command.name}; build both from the same source")
    return method


def options(page: str, command: Command, method: Json, facts: Facts) -> str:
    """Leaves out what --help leaves out: options that are not implemented, and the node, which atoll finds itself."""
    def name_of(field: Json) -> str:
        argument = str(field["name"]).upper()
        return argument if argument in command.arguments else f"--{key_of(field)}"

    shown = [field for field in method["fields"] if field["name"].upper() in command.arguments
             or not (field.get("unbuilt") or "{" + field["name"] + "}" in method.get("path", ""))]
    shown += [{"name": name, "type": "file name", "help": text, "message": method["input"]}
              for name, text in command.file_options.items()]
    return fields.parameters(page, "argument or option", method, shown, name_of, facts)


def section(page: str, command: Command, facts: Facts) -> str:
    usage = " ".join(["atoll", command.name, *command.arguments, *(["[--option value ...]"] if command.has_options else [])])
    head = markup.blocks(f"## atoll {command.name}", markup.text(command.summary), f"```\n{usage}\n```")
    if not command.has_options:
        return head
    method = method_of(command, facts)
    origin = f"REST method and permission: {link_method(page, method)}." if command.route else "Only root on a node can run it."
    return markup.blocks(head, options(page, command, method, facts), origin)


def noun_page(noun: Noun, facts: Facts) -> str:
    page = page_of(noun)
    general = markup.link("options for every command", page, COMMANDS, "Options for every command")
    commands = sorted(noun.commands, key=lambda command: command.name)
    return markup.blocks(f"# atoll {noun.name}", f"{markup.text(markup.sentence(noun.summary))} See also the {general}.",
                         *(section(page, command, facts) for command in commands))


def links_page(facts: Facts) -> str:
    known = {command.name for noun in facts.nouns for command in noun.commands}

    def target(words: str) -> str:
        if not words.startswith("atoll "):
            return markup.text(words)
        name, dashes, rest = words.removeprefix("atoll ").partition(" --")
        rest = dashes.strip() + rest
        return f"{link_command(LINKS, name)} {rest and code(rest)}" if name in known else code(words)

    return markup.blocks(LINKS_INTRODUCTION, *(
        markup.blocks(f"## {program}", markup.table(["command", "runs"], ([code(old), target(new)] for old, new in rows)))
        for program, rows in man_pages.read_links(facts.man_pages).items()))


def overview(facts: Facts) -> str:
    usage, general, exit_codes = man_pages.read_general_help(facts.man_pages)
    everyday = man_pages.help_texts(facts.man_pages["atoll"])[1].partition("\n\n")[2]
    nouns = [[markup.link(f"atoll {noun.name}", COMMANDS, page_of(noun)), markup.text(noun.summary)] for noun in facts.nouns]
    return markup.blocks(
        INTRODUCTION, f"```\n{usage}\n```", "## Everyday commands", f"```\n{everyday}```", "## Nouns",
        markup.table(["noun", "subject"], nouns),
        f"{markup.link('qm, pct and other links', COMMANDS, LINKS)} run these commands under other names.",
        "## Options for every command", markup.table(["option", "effect"], ([code(a), markup.text(b)] for a, b in general)),
        "## Exit codes", markup.table(["code", "meaning"], exit_codes))


def pages(facts: Facts) -> Iterator[tuple[str, str]]:
    yield COMMANDS, overview(facts)
    yield LINKS, links_page(facts)
    for noun in facts.nouns:
        yield page_of(noun), noun_page(noun, facts)
