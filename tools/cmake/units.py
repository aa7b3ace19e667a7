"""Joins the sources of a folder into few translation units, so that the compiler reads their headers once.

usage: units.py TOP FOLDER

FOLDER/sources.txt has a line "TARGET SOURCE" for each source, with paths relative to TOP. The program writes the units
into FOLDER, and FOLDER/units.cmake, which names them. Two sources share a unit only if their private names do not clash.
"""
import re
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

FILES_MAX = 24  # of a unit; more would gain little, and slow the build after an edit
COMMENT_OR_TEXT = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.S)
# These lines would also act on the other sources of a unit.
STAYS_ALONE = re.compile(r"^#\s*(pragma|undef)\b|^#\s*define\b.*^#\s*include\b", re.M | re.S)
# The headers of these libraries clash with those of json-c and of the kernel.
CLASHING_HEADER = re.compile(r"^#include <(cjose/|jansson|libnetfilter_conntrack/)", re.M)
# clang-format starts only the declarations at file scope in the first column.
MACRO = re.compile(r"^#\s*define\s+(\w+)", re.M)
TAG = re.compile(r"^(?:static |const |typedef )*(?:struct|union|enum) (\w+) \{", re.M)
ENUM = re.compile(r"^(?:static |typedef )*enum(?: \w+)? \{(.*?)\}", re.M | re.S)
DECLARATION = re.compile(r"^(?:(?:\[\[\w+\]\] )*static\b|constexpr\b|typedef\b|\} )[^;{]*[;{]", re.M)
FUNCTION = re.compile(r"[^=(]*?(\w+)\((?!\*)")
VARIABLE = re.compile(r"(\w+)\s*[\[=,;]|\(\*\s*(?:const )?(\w+)")
ATTRIBUTE = re.compile(r"__attribute__\(\(.*?\)\)+")
NAME = re.compile(r"(?<![\w.])(?<!->)[A-Za-z_]\w*")


@dataclass
class Unit:
    files: list[str]
    declared: set[str]  # at file scope
    exclusive: set[str]  # the macros, constants and variables among them, which no other source may even mention
    mentioned: set[str]
    is_closed: bool

    def admits(self, other: "Unit") -> bool:
        return not (self.is_closed or other.is_closed or len(self.files) >= FILES_MAX or self.declared & other.declared
                    or self.exclusive & other.mentioned or self.mentioned & other.exclusive)

    def add(self, other: "Unit") -> None:
        self.files += other.files
        self.declared |= other.declared
        self.exclusive |= other.exclusive
        self.mentioned |= other.mentioned


def read_source(name: str, source: str) -> Unit:
    text = ATTRIBUTE.sub(" ", COMMENT_OR_TEXT.sub(" ", source))
    declared = {"struct " + tag for tag in TAG.findall(text)}
    exclusive = set(MACRO.findall(text))
    for body in ENUM.findall(text):
        exclusive.update(re.findall(r"(?:^|,)\s*(\w+)", body))
    for declaration in DECLARATION.findall(text):
        if function := FUNCTION.match(declaration):
            declared.add(function[1])
        else:
            exclusive.update(plain or pointer for plain, pointer in VARIABLE.findall(declaration))
    stays_alone = bool(STAYS_ALONE.search(text) or CLASHING_HEADER.search(text))
    return Unit([name], declared | exclusive, exclusive, set(NAME.findall(text)), stays_alone)


def join(sources: dict[str, str]) -> list[list[str]]:
    """Returns the files of each unit. `sources` maps each file to its text."""
    units: list[Unit] = []
    for name in sorted(sources):
        source = read_source(name, sources[name])
        if unit := next((unit for unit in units if unit.admits(source)), None):
            unit.add(source)
        else:
            units.append(source)
    return [unit.files for unit in units]


def write_if_changed(path: Path, text: str) -> None:
    if path.exists() and path.read_text(encoding="utf-8") == text:
        return
    path.parent.mkdir(exist_ok=True)
    path.write_text(text, encoding="utf-8")


def main(top: Path, folder: Path) -> None:
    sources: dict[tuple[str, Path], dict[str, str]] = defaultdict(dict)
    for line in (folder / "sources.txt").read_text(encoding="utf-8").splitlines():
        target, name = line.split(" ", 1)
        sources[target, Path(name).parent][name] = (top / name).read_text(encoding="utf-8")
    calls = []
    for (target, parent), texts in sources.items():
        for number, files in enumerate(files for files in join(texts) if len(files) > 1):
            unit = f"{target}/{'-'.join(parent.parts)}-{number}.c"
            write_if_changed(folder / unit, "".join(f'#include "{name}" // NOLINT\n' for name in files))
            calls.append(f"atl_use_unit({target} {unit} {' '.join(files)})\n")
    write_if_changed(folder / "units.cmake", "".join(calls))


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
