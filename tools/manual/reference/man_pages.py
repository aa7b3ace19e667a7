"""Reads the commands from the man pages that `atoll completion man` writes."""
import re
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from ..errors import ManualError

SHORT_NOUNS = {"qemu": "vm", "lxc": "ct"}  # the manual uses the short forms
VERBS = {"get": "GET", "create": "POST", "set": "PUT", "delete": "DELETE"}


@dataclass(frozen=True)
class Command:
    name: str  # noun, objects and verb
    arguments: list[str]
    summary: str
    has_options: bool
    route: str  # such as "GET /version"; empty if the command has no REST method of its own
    file_options: dict[str, str]  # the help of the options that are not parameters of the method


@dataclass(frozen=True)
class Noun:
    name: str
    summary: str
    commands: list[Command]


def write_pages(atoll: Path) -> dict[str, str]:
    """Returns the roff text of each page by its name."""
    with tempfile.TemporaryDirectory() as folder:
        if subprocess.run([atoll, "completion", "man", folder], check=False).returncode != 0:
            raise ManualError(f"{atoll} cannot write its man pages")
        return {path.stem: path.read_text("utf-8") for path in sorted(Path(folder).glob("*.1"))}


def shorten(words: str) -> str:
    return re.sub(r"(?<=atoll )(qemu|lxc)\b", lambda noun: SHORT_NOUNS[noun[0]], words)


def help_texts(roff: str) -> list[str]:
    """Returns the unfilled blocks of a page, which hold the output of --help."""
    return [shorten(block.replace("\\-", "-").replace("\\&", "").replace("\\e", "\\"))
            for block in re.findall(r"^\.nf\n(.*?)^\.fi$", roff, flags=re.M | re.S)]


def read_command(help_text: str) -> Command:
    found = re.match(r"usage: atoll (\S+(?: [a-z]\S*)+)((?: [A-Z][\w-]*)*)( \[--option value \.\.\.\])?\n"
                     r"(?:\n(?!Options:)(.*))?", help_text)
    if not found:
        raise ManualError(f"cannot read the help of a command: {help_text.splitlines()[0]}")
    same = re.search(r"^The same as: atoll api (\w+) (\S+)$", help_text, flags=re.M)
    return Command(found[1], found[2].split(), found[4] or "", bool(found[3]), f"{VERBS[same[1]]} {same[2]}" if same else "",
                   dict(re.findall(r"^  --(\S+) FILE\n +(.*)$", help_text, flags=re.M)))


def read_nouns(pages: dict[str, str]) -> list[Noun]:
    summaries = dict(re.findall(r"^  ([a-z]+) +(.*)$", help_texts(pages["atoll"])[0], flags=re.M))
    texts = {name.removeprefix("atoll-"): help_texts(roff) for name, roff in pages.items() if name.startswith("atoll-")}
    nouns = [Noun(SHORT_NOUNS.get(name, name), summaries[name].replace(f"also: {SHORT_NOUNS.get(name)}", f"also: {name}"),
                  [read_command(text) for text in commands]) for name, commands in texts.items()]
    return sorted(nouns, key=lambda noun: noun.name)


def read_general_help(pages: dict[str, str]) -> tuple[str, list[tuple[str, str]], list[tuple[str, str]]]:
    """Returns the usage, the options of every command, and the exit codes."""
    help_text = help_texts(pages["atoll"])[0]
    usage = re.findall(r"^(?:usage: | {7})(atoll .*)$", help_text, flags=re.M)
    options = re.findall(r"^  (--\S+(?: [A-Z]+)?) +(.*)$", help_text, flags=re.M)
    exit_codes = re.findall(r"(\d) ([^,\n]+)", help_text.partition("Exit codes:")[2])
    if not usage or not options or not exit_codes:
        raise ManualError("cannot read the output of atoll --help")
    return "\n".join(usage), options, exit_codes


def read_links(pages: dict[str, str]) -> dict[str, list[tuple[str, str]]]:
    """Returns for each link, such as qm, its commands and what they run."""
    return {name: re.findall(r"^(.*)\t(.*)$", help_texts(roff)[0], flags=re.M)
            for name, roff in pages.items() if not name.startswith("atoll")}
