#!/usr/bin/python3
"""An example of a storage plugin: each volume is a sparse file in the folder `path`, and a loop device while it is active.

docs/reference/storage-plugins.md describes the protocol."""
import errno
import fcntl
import json
import os
import shutil
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

Json = dict[str, Any]
LOOP_SET_STATUS64, LOOP_GET_STATUS64, LOOP_FLAGS_AT, LOOP_AUTOCLEAR = 0x4C04, 0x4C05, 52, 4


class Failure(Exception):
    """The arguments are the word for the error, and a sentence for the user."""


def run(*command: str | Path) -> str:
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure("full" if "No space" in done.stderr else "failed", done.stderr.strip())
    return done.stdout


def copy(source: Path, target: Path) -> None:
    """The copy appears only when it is complete."""
    part = target.with_name(f".{target.name}.part")
    run("cp", "--reflink=auto", "--sparse=always", source, part)
    run("sync", part)
    part.rename(target)


def keep_attached(device: str) -> None:
    """`losetup --detach` of an open device only orders its end at the last close. This cancels that order."""
    with open(device, "rb") as loop:
        status = bytearray(232)
        fcntl.ioctl(loop, LOOP_GET_STATUS64, status)
        struct.pack_into("I", status, LOOP_FLAGS_AT, struct.unpack_from("I", status, LOOP_FLAGS_AT)[0] & ~LOOP_AUTOCLEAR)
        fcntl.ioctl(loop, LOOP_SET_STATUS64, status)


class Plugin:
    """Each verb is a method. A volume is the folder PATH/NAME with the file `data` and a file `@NAME` for each snapshot."""

    def __init__(self, request: Json) -> None:
        self.request = request
        self.root = Path(request["settings"].get("path", "/nonexistent"))
        self.name: str = request.get("volume", "")
        self.folder = self.root / self.name
        self.links = Path(os.environ["ATOLL_RUN_DIR"], request["storage"])

    def file(self, snapshot: str | None = None) -> Path:
        path = self.folder / (f"@{snapshot}" if snapshot else "data")
        if not path.exists():
            raise Failure("absent", f"'{self.name}' has no snapshot '{snapshot}'" if snapshot else f"no volume '{self.name}'")
        return path

    def link(self, name: str, snapshot: str | None = None) -> Path:
        """The number of a loop device changes, but the path of a volume must not."""
        return self.links / (f"{name}@{snapshot}" if snapshot else name)

    @staticmethod
    def devices(file: Path) -> list[str]:
        return run("losetup", "--noheadings", "--output=NAME", "--associated", file).split()

    def snapshots(self) -> list[Path]:
        return sorted(self.folder.glob("@*"), key=lambda path: path.stat().st_mtime_ns)

    def describe(self, name: str) -> Json:
        about = (self.root / name / "data").stat()
        return {"name": name, "size_bytes": about.st_size, "used_bytes": about.st_blocks * 512, "ctime": int(about.st_mtime),
                "path": str(self.link(name))}

    def make_folder(self, name: str) -> Path:
        """mkdir fails for the second of two callers, also on a folder that nodes share."""
        try:
            (self.root / name).mkdir(mode=0o700)
        except FileExistsError as error:
            raise Failure("exists", f"volume '{name}' already exists") from error
        return self.root / name

    def detach(self, snapshot: str | None = None) -> None:
        file = self.file(snapshot)
        for device in self.devices(file):
            run("losetup", "--detach", device)
            for _ in range(20):  # a container closes its device shortly after its stop
                if not self.devices(file):
                    break
                time.sleep(0.05)
            else:
                keep_attached(device)
                raise Failure("busy", f"volume '{self.name}' is in use")
        self.link(self.name, snapshot).unlink(missing_ok=True)

    # --- the verbs ---

    def do_status(self) -> Json:
        if not self.root.is_dir():
            raise Failure("failed", f"the folder '{self.root}' does not exist")
        usage = shutil.disk_usage(self.root)
        return {"status": {"total_bytes": usage.total, "used_bytes": usage.used, "avail_bytes": usage.free,
                           "zeroed": True, "rollback": "any", "clones": True}}

    def do_list(self) -> Json:
        volumes = []
        for folder in self.root.iterdir():
            try:
                volumes.append(self.describe(folder.name))
            except (FileNotFoundError, NotADirectoryError):
                continue  # it is being created or removed, or it is not a volume
        return {"volumes": volumes}

    def do_inspect(self) -> Json:
        self.file()
        return {"volumes": [{**self.describe(self.name), "snapshots": [path.name[1:] for path in self.snapshots()]}]}

    def do_create(self) -> Json:
        with open(self.make_folder(self.name) / "data", "wb") as data:
            data.truncate(self.request["size_bytes"])
            os.fsync(data.fileno())
        return {}

    def do_remove(self) -> Json:
        if not self.folder.is_dir():
            raise Failure("absent", f"no volume '{self.name}'")
        if (self.folder / "data").exists():
            self.detach()
        for path in self.snapshots():
            self.detach(path.name[1:])
        shutil.rmtree(self.folder)
        return {}

    def do_resize(self) -> Json:
        file = self.file()
        os.truncate(file, max(self.request["size_bytes"], file.stat().st_size))
        for device in self.devices(file):
            run("losetup", "--set-capacity", device)
        return {}

    def do_rename(self) -> Json:
        self.detach()
        self.folder.rename(self.make_folder(self.request["to"]))
        return {}

    def do_activate(self) -> Json:
        snapshot = self.request.get("snapshot")
        file, link = self.file(snapshot), self.link(self.name, snapshot)
        options = ["--read-only"] if self.request.get("read_only") else []
        device = (self.devices(file) or run("losetup", "--find", "--show", *options, file).split())[0]
        self.links.mkdir(parents=True, exist_ok=True)
        if not link.is_symlink() or os.readlink(link) != device:
            link.unlink(missing_ok=True)
            link.symlink_to(device)
        return {"path": str(link)}

    def do_deactivate(self) -> Json:
        self.detach(self.request.get("snapshot"))
        return {}

    def do_snapshot(self) -> Json:
        for device in self.devices(self.file()):
            run("sync", device)
        copy(self.file(), self.folder / f"@{self.request['snapshot']}")
        return {}

    def do_rollback(self) -> Json:
        snapshot = self.file(self.request["snapshot"])
        self.detach()
        copy(snapshot, self.file())
        return {}

    def do_delete_snapshot(self) -> Json:
        self.detach(self.request["snapshot"])
        self.file(self.request["snapshot"]).unlink()
        return {}

    def do_protect(self) -> Json:
        self.file().chmod(0o400)
        return {}

    def do_clone(self) -> Json:
        """The copy does not need its base, so it reports no `parent`."""
        base = self.file()
        clone = self.make_folder(self.request["to"]) / "data"
        copy(base, clone)
        clone.chmod(0o600)
        return {}


def answer(kind: type[Plugin], request: Json) -> Json:
    verb = getattr(kind(request), "do_" + request["verb"].replace("-", "_"), None)
    if request["version"] != 1 or verb is None:
        return {"error": "unsupported", "message": f"the plugin does not support '{request['verb']}'"}
    try:
        return dict(verb())
    except Failure as failure:
        return {"error": failure.args[0], "message": failure.args[1]}
    except OSError as error:
        return {"error": "full" if error.errno == errno.ENOSPC else "failed", "message": str(error)}


def main(kind: type[Plugin] = Plugin) -> None:
    """A copy can take long, so the verbs that write data report progress meanwhile."""
    request, replies = json.loads(sys.stdin.readline()), []
    thread = threading.Thread(target=lambda: replies.append(answer(kind, request)))
    thread.start()
    while True:
        thread.join(2)
        if not thread.is_alive():
            break
        if request["verb"] in ("create", "snapshot", "rollback", "clone"):
            print(json.dumps({"progress": 0}), flush=True)
    print(json.dumps(replies[0]), flush=True)


if __name__ == "__main__":
    main()
