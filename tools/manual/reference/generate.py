"""Collects the inputs of the reference, and generates all its pages."""
import json
from pathlib import Path

from . import c_tables, commands, man_pages, privileges, rest, safer, settings
from .facts import Facts, Inputs


def read_inputs(top: Path, build: Path, atoll: Path) -> Inputs:
    contract = (build / "gen" / "reference.json").read_text("utf-8")
    safer.check_tests(json.loads(contract)["safer"], top)
    return Inputs(contract, man_pages.write_pages(atoll),
                  (top / c_tables.ROLES_FILE).read_text("utf-8"), (top / c_tables.FORMATS_FILE).read_text("utf-8"))


def generate(inputs: Inputs) -> dict[str, str]:
    """Returns the Markdown of each page by its path below docs/."""
    facts = Facts(inputs)
    return {name: text + "\n" for pages in (commands.pages, settings.pages, privileges.pages, rest.pages, safer.pages)
            for name, text in pages(facts)}
