#!/usr/bin/env python3
"""Builds the web page into BUILD/web, checks its types, lints it, runs its unit tests, or packs its npm packages."""
import argparse
import contextlib
import fcntl
import gzip
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
import catalogues  # noqa: E402

SOURCE = Path(__file__).resolve().parent
SCRIPT_TAG = re.compile(r'<script type="module" src="([\w./-]+\.tsx?)"></script>')
FORMS = "forms.api.json"  # an entry point, so that it keeps a chunk of its own
ESBUILD = "node_modules/esbuild/bin/esbuild"  # relative to the stage
OPTIONS = ["--bundle", "--splitting", "--format=esm", "--minify", "--target=es2022", "--jsx=automatic",
           "--jsx-import-source=preact", "--preserve-symlinks", "--charset=utf8", "--log-level=warning",
           "--loader:.api.json=text",  # a browser parses large JSON much faster than the same data as a script
           "--entry-names=[name]-[hash]", "--chunk-names=[name]-[hash]", "--asset-names=[name]-[hash]"]


class MissingTool(Exception):
    """The page cannot be built on this machine. The rest of Atoll can."""


@contextlib.contextmanager
def locked(folder: Path) -> Iterator[None]:
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def fetch_packages(folder: Path) -> Path:
    """Returns a node_modules folder that matches the lock file."""
    wanted = (SOURCE / "package-lock.json").read_bytes()
    stamp = folder / "node_modules" / ".atoll-lock"
    with locked(folder):
        if stamp.exists() and stamp.read_bytes() == wanted:
            return stamp.parent
        if not shutil.which("npm"):
            raise MissingTool("npm is missing, and ATL_WEB_MODULES is not set")
        for name in ("package.json", "package-lock.json"):
            shutil.copyfile(SOURCE / name, folder / name)
        command = ["npm", "ci", "--engine-strict", "--ignore-scripts", "--include=dev", "--prefer-offline", "--no-audit",
                   "--no-fund", "--no-update-notifier", "--loglevel=error"]
        if subprocess.run(command, cwd=folder, stdout=subprocess.DEVNULL, check=False).returncode != 0:
            sys.exit("error: npm cannot fetch the packages of the web page. Check the network, or give cmake "
                     "-DATL_WEB_MODULES=DIR or -DATL_WEB=OFF.")
        stamp.write_bytes(wanted)
    return stamp.parent


def link_stage(stage: Path, build: Path, modules: Path) -> None:
    """Links the sources, the generated files and the packages into one folder, so that plain imports find them."""
    links = {path.name: path for path in SOURCE.iterdir()}
    links.update({"gen": build / "gen" / "web", "node_modules": modules})
    for path in stage.iterdir():
        if path.is_symlink() and links.get(path.name) != path.readlink():
            path.unlink()
    for name, target in links.items():
        if not (stage / name).is_symlink():
            (stage / name).symlink_to(target)


def pack_forms(stage: Path) -> None:
    """Writes the description of the forms with each distinct field once. The methods name their fields by position."""
    forms = json.loads((stage / "gen" / "forms.api.json").read_bytes())
    positions: dict[str, int] = {}
    for route, method in forms["methods"].items():
        if "/agent" not in route:  # only the tab of the guest agent shows summaries
            del method["summary"]
        method["fields"] = {name: positions.setdefault(json.dumps(field), len(positions))
                            for name, field in method["fields"].items()}
    forms["fields"] = [json.loads(field) for field in positions]
    (stage / "forms.api.json").write_text(json.dumps(forms, separators=(",", ":")), encoding="utf-8")


def write_texts(stage: Path) -> None:
    try:
        files = catalogues.make_files(SOURCE)
    except catalogues.BadCatalogue as error:
        sys.exit(f"error: {error}")
    shutil.rmtree(stage / "texts", ignore_errors=True)
    (stage / "texts").mkdir()
    for name, text in files.items():
        (stage / "texts" / name).write_text(text, encoding="utf-8")


def fingerprint(folders: list[Path], settings: str) -> str:
    digest = hashlib.sha256(settings.encode())
    for path in sorted(path for folder in folders for path in folder.rglob("*") if path.is_file()):
        digest.update(str(path).encode() + path.read_bytes())
    return digest.hexdigest()


def reachable(outputs: dict[str, Any], script: str, lazily: bool = True) -> set[str]:
    """Returns the script and the chunks that it loads."""
    found = [script]
    for name in found:
        direct = {item["path"] for item in outputs[name]["imports"] if lazily or item["kind"] == "import-statement"}
        found += direct.difference(found)
    return set(found)


def static_imports(outputs: dict[str, Any], name: str) -> set[str]:
    return reachable(outputs, name, lazily=False) - {name}


def script_of(outputs: dict[str, Any], entry: str) -> str:
    return next(name for name, output in outputs.items() if name.endswith(".js") and output.get("entryPoint") == entry)


def run_esbuild(stage: Path, folder: str, arguments: list[str]) -> dict[str, Any]:
    """Returns esbuild's description of each file that it has written into the folder."""
    shutil.rmtree(stage / folder, ignore_errors=True)
    command = [ESBUILD, *OPTIONS, f"--outdir={folder}", f"--metafile={folder}.json", *arguments]
    if subprocess.run(command, cwd=stage, check=False).returncode != 0:
        sys.exit(1)
    return dict(json.loads((stage / f"{folder}.json").read_bytes())["outputs"])


def merge_chunks(stage: Path, chunks: dict[str, Any], scripts: list[str]) -> dict[str, Any]:
    """esbuild makes one chunk for each set of importers, so a place would load dozens of small files. A second run
    merges a group of chunks, once each lazy part that imports one of them imports them all."""
    main = script_of(chunks, "main.tsx")
    first = static_imports(chunks, main)
    forms = static_imports(chunks, script_of(chunks, FORMS))
    guest = static_imports(chunks, script_of(chunks, "pages/guest/guest.tsx")) - first - forms
    with_forms = {name for name in guest if static_imports(chunks, name) & forms}
    own = reachable(chunks, main).difference(*(reachable(chunks, other) for other in scripts if other != main))
    for part in (name for name in own if "entryPoint" in chunks[name]):
        needed = static_imports(chunks, part)
        groups = [group for group in (first, guest - with_forms, with_forms) if group & needed]
        with open(stage / part, "a", encoding="utf-8") as script:
            script.writelines(f'import "../{name}";\n' for group in groups for name in sorted(group))
    return run_esbuild(stage, "assets", scripts)


def bundle(stage: Path, fake: bool) -> dict[str, bytes]:
    """Runs esbuild for the scripts of all HTML files. Returns the files of the page by name."""
    documents = {path.name: path.read_text(encoding="utf-8") for path in sorted(SOURCE.glob("*.html"))}
    entries = [entry for text in documents.values() for entry in SCRIPT_TAG.findall(text)]
    chunks = run_esbuild(stage, "chunks", [f"--define:FAKE={json.dumps(fake)}", *entries, FORMS])
    outputs = merge_chunks(stage, chunks, [script_of(chunks, entry) for entry in [*entries, FORMS]])
    files = {name: (stage / name).read_bytes() for name in outputs}
    tags = {}
    for entry in entries:
        unmerged = script_of(chunks, entry)
        script = script_of(outputs, unmerged)
        # The style sheet of a document includes those of its lazy chunks, so the page needs no others.
        style = stage / chunks[unmerged]["cssBundle"]
        files[f"assets/{style.name}"] = style.read_bytes()
        preloads = [f'<link rel="modulepreload" href="/{name}">' for name in sorted(static_imports(outputs, script))]
        tags[entry] = "\n".join([f'<link rel="stylesheet" href="/assets/{style.name}">', *preloads,
                                 f'<script type="module" src="/{script}"></script>'])
    return {**files, **{name: SCRIPT_TAG.sub(lambda tag: tags[tag[1]], text).encode() for name, text in documents.items()}}


def publish(files: dict[str, bytes], out: Path) -> None:
    """Writes and compresses the files that changed, and removes the files of older builds. The manual in docs/ stays."""
    (out / "assets").mkdir(parents=True, exist_ok=True)
    for name, data in files.items():
        path = out / name
        if not path.exists() or path.read_bytes() != data:
            Path(f"{path}.br").unlink(missing_ok=True)
            Path(f"{path}.gz").write_bytes(gzip.compress(data, 9, mtime=0))
            path.write_bytes(data)
        if shutil.which("brotli") and not Path(f"{path}.br").exists():
            Path(f"{path}.br").write_bytes(subprocess.run(["brotli", "-c", path], stdout=subprocess.PIPE, check=True).stdout)
    for path in [*out.iterdir(), *(out / "assets").rglob("*")]:
        if path.is_file() and re.sub(r"\.(gz|br)$", "", str(path.relative_to(out))) not in files:
            path.unlink()


def bundled_packages() -> dict[str, str]:
    """Returns the version of each package that the page contains, including the packages that those need."""
    packages = json.loads((SOURCE / "package-lock.json").read_bytes())["packages"]
    versions = {path.removeprefix("node_modules/"): package["version"] for path, package in packages.items()
                if path and not package.get("dev")}
    del versions["argparse"]  # only the command of markdown-it uses argparse
    return versions


def licence_notices(modules: Path) -> str:
    parts = ["The web page of Atoll contains the following packages. Their sources are unchanged and available from npm.\n"]
    for name, version in bundled_packages().items():
        paths = [path for pattern in ("LICENSE*", "docs/LICENSE*", "vendor/*/LICENSE*")
                 for path in sorted((modules / name).glob(pattern))]
        parts += [f"==== {name} {version}: {path.relative_to(modules / name)}\n\n{path.read_text(encoding='utf-8')}"
                  for path in paths]
    return "\n".join(parts)


def build_page(build: Path, stage: Path, modules: Path, fake: bool) -> None:
    out = build / ("web-fake" if fake else "web")
    stamp = stage / f"{out.name}.stamp"
    current = fingerprint([SOURCE, build / "gen" / "web"], f"{modules} {shutil.which('brotli')}")
    if (out / "index.html").exists() and stamp.exists() and stamp.read_text(encoding="utf-8") == current:
        return
    if not (stage / ESBUILD).exists():
        sys.exit(f"error: {modules} has no package esbuild")
    pack_forms(stage)
    write_texts(stage)
    publish(bundle(stage, fake), out)
    (build / "web-notices.txt").write_text(licence_notices(modules), encoding="utf-8")
    stamp.write_text(current, encoding="utf-8")


def check_types(stage: Path, modules: Path) -> None:
    compiler = modules / "typescript" / "lib" / "tsc.js"
    if not compiler.exists():
        raise MissingTool(f"{modules} has no package typescript")
    pack_forms(stage)
    write_texts(stage)
    sys.exit(subprocess.run(["node", compiler, "--project", "tsconfig.json"], cwd=stage, check=False).returncode)


def run_tests(stage: Path) -> None:
    """Bundles the unit tests first, because Node.js does not resolve imports that lack a file extension."""
    tests = [f"tests/{path.name}" for path in sorted(SOURCE.glob("tests/*.test.ts"))]
    bundles = [f"units/{Path(test).stem}.js" for test in tests]
    commands = [[ESBUILD, *tests, "--bundle", "--platform=node", "--format=esm", "--preserve-symlinks", "--sourcemap",
                 "--log-level=warning", "--outdir=units"],
                ["node", "--enable-source-maps", "--test", "--test-isolation=none", *bundles]]
    for command in commands:
        if subprocess.run(command, cwd=stage, check=False).returncode != 0:
            sys.exit(1)


def lint(modules: Path) -> None:
    commands = [["oxlint/bin/oxlint", "--deny-warnings"], ["prettier/bin/prettier.cjs", "--check", "**/*.{ts,tsx,css}"]]
    for script, *arguments in commands:
        if not (modules / script).exists():
            raise MissingTool(f"{modules} has no {script}")
        if subprocess.run(["node", modules / script, *arguments], cwd=SOURCE, check=False).returncode != 0:
            sys.exit(1)


def pack_archive(build: Path, modules: Path) -> None:
    archive = build / "atoll-web-modules.tar.xz"
    subprocess.run(["tar", "-C", modules, "--sort=name", "--owner=0", "--group=0", "--mtime=@0", "-cJf", archive,
                    *bundled_packages(), "esbuild", "@esbuild"], check=True)
    print(f"Wrote {archive}")


def run(options: argparse.Namespace) -> None:
    build = options.build_dir.resolve()
    if not shutil.which("node"):
        raise MissingTool("Node.js is missing")
    modules = Path(os.path.abspath(options.modules)) if options.modules else fetch_packages(options.packages.resolve())
    if options.action == "fetch":
        return
    stage = build / "web-stage"
    with locked(stage):
        link_stage(stage, build, modules)
        if options.action == "types":
            check_types(stage, modules)
        elif options.action == "test":
            run_tests(stage)
        elif options.action == "lint":
            lint(modules)
        elif options.action == "archive":
            pack_archive(build, modules)
        else:
            build_page(build, stage, modules, options.action == "fake")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", type=Path, required=True)
    parser.add_argument("--packages", type=Path, required=True, help="the folder in which npm installs the packages")
    parser.add_argument("--modules", help="an existing node_modules folder; npm is then not used")
    parser.add_argument("action", choices=["page", "fake", "types", "test", "lint", "archive", "fetch"])
    options = parser.parse_args()
    try:
        run(options)
    except MissingTool as missing:
        if options.action != "page":
            sys.exit(f"error: {missing}. Run: tools/install-packages.sh web")
        print(f"Building without the web page: {missing}. To get the page, run: tools/install-packages.sh web")


if __name__ == "__main__":
    main()
