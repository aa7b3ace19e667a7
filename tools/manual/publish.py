"""Replaces the content of a folder while a gateway may be reading it."""
import gzip
from pathlib import Path

COMPRESS_FROM_BYTES = 65536  # the gateway holds both forms of such a file in memory
LAST = "index.html"  # the gateway reads the folder again when this file changes


def with_compressed(files: dict[str, bytes]) -> dict[str, bytes]:
    return {**{f"{name}.gz": gzip.compress(data, 9, mtime=0) for name, data in files.items()
               if len(data) >= COMPRESS_FROM_BYTES and not name.endswith(".png")}, **files}


def replace_file(path: Path, data: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_name(path.name + ".new")
    temporary.write_bytes(data)
    temporary.replace(path)


def publish(files: dict[str, bytes], folder: Path) -> None:
    """Writes the files that differ, and removes all others."""
    for name, data in files.items():
        if name != LAST and not ((folder / name).is_file() and (folder / name).read_bytes() == data):
            replace_file(folder / name, data)
    for path in sorted(folder.rglob("*"), reverse=True):
        if path.is_file() and path.relative_to(folder).as_posix() not in files:
            path.unlink()
        elif path.is_dir() and not any(path.iterdir()):
            path.rmdir()
    if LAST in files:
        replace_file(folder / LAST, files[LAST])
