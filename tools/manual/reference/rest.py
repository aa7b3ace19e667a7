"""Writes reference/rest.md, and a page for each group of REST methods."""
from collections.abc import Iterator

from . import answers, fields, markup
from .facts import REST, SETTINGS, Facts, Json, key_of, link_command, noun_of, route_of

VERBS = ["GET", "POST", "PUT", "DELETE"]
INTRODUCTION = """# REST API

These pages list each method with its parameters, permission, answer and command. They are generated from the API's
definition. The gateway serves the same methods as an OpenAPI document at `/openapi.json`."""
CONVENTIONS = f"""## Requests and answers

| part | form |
| --- | --- |
| address | `https://NODE:8006/api2/json`, followed by the path of the method |
| API token | the header `Authorization: PVEAPIToken=USER@REALM!NAME=SECRET` |
| parameters of GET and DELETE | the query string |
| parameters of POST and PUT | a form or a JSON object in the body |
| answer | a JSON object; its member `data` holds the answer that these pages describe |
| error | an HTTP status of 400 or more; the member `message` names the cause |
| code of an error | if a service has failed, the header `Atoll-Error` has a code such as `NOT_FOUND`, and at times a reason |
| codes of texts | if the request has the header `Atoll-Codes`, the member `codes` maps common errors and warnings to \
their `code`, their `values`, and a text to show `before` a translation |

{markup.link("Settings", REST, SETTINGS, "Notation")} explains the notation of parameters."""


def permission(page: str, method: Json, facts: Facts) -> str:
    conditions = [facts.link_privileges(page, condition) for condition in method["conditions"]]
    notes = " ".join([*(["The service makes further checks."] if method["checksMore"] else []),
                      *(["An API token cannot call it."] if method["noToken"] else [])])
    if len(conditions) == 1:
        return f"**Permission:** {conditions[0]}. {notes}".strip()
    return markup.blocks("**Permission:** all of the following.", markup.bullets(conditions), notes)


def section(page: str, method: Json, facts: Facts) -> str:
    names = [command.name for noun in facts.nouns for command in noun.commands if command.route == route_of(method)]
    return markup.blocks(
        f"## {markup.text(route_of(method))}", markup.text(method["summary"]),
        "The body is `multipart/form-data`." if method["upload"] else "",
        f"**Command:** {' or '.join(link_command(page, name) for name in names)}", permission(page, method, facts),
        fields.parameters(page, "parameter", method, method["fields"], key_of, facts), answers.answer(method))


def pages(facts: Facts) -> Iterator[tuple[str, str]]:
    ordered = sorted(facts.by_route.values(), key=lambda method: (method["path"], VERBS.index(method["verb"])))
    rows = []
    for noun in facts.nouns:
        methods = [method for method in ordered if noun_of(method["command"]) == noun.name]
        if not methods:
            continue
        page, title, summary = f"reference/rest/{noun.name}.md", f"REST: {noun.name}", noun.summary.partition(" (also:")[0]
        conventions = markup.link("REST API", page, REST, "Requests and answers")
        rows.append([markup.link(title, REST, page), markup.text(summary), str(len(methods))])
        yield page, markup.blocks(f"# {title}",
                                  f"{markup.text(markup.sentence(summary))} {conventions} describes requests and answers.",
                                  *(section(page, method, facts) for method in methods))
    yield REST, markup.blocks(INTRODUCTION, markup.table(["page", "subject", "methods"], rows), CONVENTIONS)
