"""Turns the catalogues words/LANGUAGE.json into the modules of the folder texts in the stage.

Each area of the English catalogue becomes a module, so the code of a place brings its English texts. Every other
catalogue is cut into parts, which the page loads when it needs them."""
import json
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

Catalogue = dict[str, Any]

PARTS = ("first", "places", "forms", "messages")
FORM_AREAS = ("api", "hints", "labels", "values")
SERVER_AREAS = ("ceph-findings", "messages", "phrases", "warnings")  # the server sends their English texts itself
STATIC_IMPORT = re.compile(r"^(?:import|export) (?!type )(?:[^;']*? from )?'(\.[^']+)';", re.M)
LANGUAGE_TAG = re.compile(r"[a-z]{2,3}(-[A-Za-z0-9]{2,8})*")
PLACEHOLDER = re.compile(r"\{\{(\w+)(?:, term)?\}\}")
PLURAL_SUFFIX = re.compile(r"_(zero|one|two|few|many|other)$")


class BadCatalogue(Exception):
    """The message names the file and the cause."""


def refuse_double_keys(pairs: list[tuple[str, Any]]) -> Catalogue:
    table: Catalogue = {}
    for key, value in pairs:
        if key in table:
            raise ValueError(f"the key '{key}' occurs twice")
        table[key] = value
    return table


def read(path: Path) -> Catalogue:
    if not LANGUAGE_TAG.fullmatch(path.stem):
        raise BadCatalogue(f"words/{path.name}: name the file after a language tag, such as de.json or pt-BR.json")
    try:
        catalogue = json.loads(path.read_bytes(), object_pairs_hook=refuse_double_keys)
        name = dict(texts_of(catalogue)).get(("language", "name"))
    except ValueError as error:
        raise BadCatalogue(f"words/{path.name}: {error}") from None
    if not name:
        raise BadCatalogue(f"words/{path.name}: language.name is missing; give the language's own name for itself")
    return dict(catalogue)


def texts_of(value: Any, keys: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yields each text with the keys that lead to it."""
    if isinstance(value, str):
        yield keys, value
    elif isinstance(value, dict):
        for key, inner in value.items():
            yield from texts_of(inner, (*keys, key))
    else:
        raise ValueError(f"{'.'.join(keys) or 'the file'} is neither a text nor an object")


def stem_of(keys: tuple[str, ...]) -> tuple[str, ...]:
    return (*keys[:-1], PLURAL_SUFFIX.sub("", keys[-1])) if keys[0] not in FORM_AREAS else keys


def placeholders_of(catalogue: Catalogue) -> dict[tuple[str, ...], set[str]]:
    found: dict[tuple[str, ...], set[str]] = {}
    for keys, text in texts_of(catalogue):
        found.setdefault(stem_of(keys), set()).update(PLACEHOLDER.findall(text))
    return found


def usable_texts(code: str, catalogue: Catalogue, english: Catalogue) -> Catalogue:
    """Leaves out empty texts, and those that English no longer has. Refuses a placeholder that gets no value."""
    known = placeholders_of(english)
    usable: Catalogue = {}
    for keys, text in texts_of(catalogue):
        if not text or keys[0] != "api" and stem_of(keys) not in known:
            continue
        if keys[0] != "api" and (unknown := set(PLACEHOLDER.findall(text)) - known[stem_of(keys)]):
            raise BadCatalogue(f"words/{code}.json: {'.'.join(keys)} has the placeholder {min(unknown)}, which English lacks")
        table = usable
        for key in keys[:-1]:
            table = table.setdefault(key, {})
        table[keys[-1]] = text
    return usable


def first_areas(source: Path) -> set[str]:
    """Returns the areas that the page imports before it shows anything."""
    files, areas = [source / "main.tsx"], set()
    for file in files:
        for name in STATIC_IMPORT.findall(file.read_text(encoding="utf-8")):
            target = (file.parent / name).resolve()
            if target.parent.name == "texts":
                areas.add(target.name)
            files += [path for path in (Path(f"{target}.ts"), Path(f"{target}.tsx")) if path.exists() and path not in files]
    return areas


def part_of(area: str, first: set[str]) -> str:
    return "first" if area in first else "forms" if area in FORM_AREAS else "messages" if area in SERVER_AREAS else "places"


def module_of(area: str, part: str, texts: Catalogue) -> str:
    def call(name: str, function: str, *arguments: Any) -> str:
        shown = ", ".join(json.dumps(argument, ensure_ascii=False) for argument in (area, part, *arguments))
        return f"export const {name} = w.{function}({shown});\n"

    head = "import * as w from '../words/words';\n"
    if area == "values":
        return head + call("valueWords", "tableOf", texts)
    plain = {key: text for key, text in texts.items() if isinstance(text, str)}
    groups = (call(name, "inputTexts", name, inputs) for name, inputs in texts.items() if name not in plain)
    return head + (call("t", "words", plain) if plain else "") + "".join(groups)


def index_of(catalogues: Mapping[str, Catalogue]) -> str:
    def entry(code: str) -> str:
        parts = ", ".join(f"{part}: () => import('./{code}.{part}.api.json')" for part in PARTS)
        name = json.dumps(catalogues[code]["language"]["name"], ensure_ascii=False)
        return f"'{code}': {{ name: {name}" + ("" if code == "en" else f", parts: {{ {parts} }}") + " },\n"

    return (f"export type Part = {' | '.join(map(repr, PARTS))};\n"
            "type Load = () => Promise<{ default: unknown }>;\n"
            "export const catalogues: Record<string, { name: string; parts?: Record<Part, Load> }> = {\n"
            + "".join(map(entry, catalogues)) + "};\n")


def make_files(source: Path) -> dict[str, str]:
    """Returns the content of the folder texts by file name."""
    catalogues = {path.stem: read(path) for path in sorted((source / "words").glob("*.json"))}
    english, first = catalogues["en"], first_areas(source)
    files = {f"{area}.ts": module_of(area, part_of(area, first), texts) for area, texts in english.items()
             if area not in SERVER_AREAS}
    for code in catalogues.keys() - {"en"}:
        usable = usable_texts(code, catalogues[code], english)
        for part in PARTS:
            areas = {area: texts for area, texts in usable.items() if part_of(area, first) == part}
            files[f"{code}.{part}.api.json"] = json.dumps(areas, ensure_ascii=False, separators=(",", ":"))
    return {**files, "languages.ts": index_of(catalogues)}
