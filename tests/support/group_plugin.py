#!/usr/bin/python3
"""A storage plugin that acts like a shared volume group: dirty volumes, no snapshots, separate devices on each node, and
one change at a time. A change waits while the file PATH/.stall exists."""
import os
import time
from pathlib import Path
from typing import Any

import loop

EXTENT = 4 << 20


class Group(loop.Plugin):
    def __init__(self, request: dict[str, Any]) -> None:
        """The paths must be the same on all nodes. Each node of a testbed has its own /srv, but not its own RUN."""
        super().__init__(request)
        self.links = Path("/srv/devices", request["storage"])

    def devices(self, file: Path) -> list[str]:  # type: ignore[override]
        link = self.link(self.name)
        return [device for device in super().devices(file) if link.is_symlink() and os.readlink(link) == device]

    def round_size(self) -> None:
        self.request["size_bytes"] = -(-self.request["size_bytes"] // EXTENT) * EXTENT

    def do_status(self) -> dict[str, Any]:
        status = super().do_status()["status"]
        return {"status": {**{key: status[key] for key in status if key.endswith("_bytes")}, "needs_lock": True}}

    def do_create(self) -> dict[str, Any]:
        self.round_size()
        (self.root / f".began-{self.name}").touch()
        while (self.root / ".stall").exists():
            time.sleep(0.05)
        super().do_create()
        self.file().write_bytes(b"\xdb" * self.request["size_bytes"])
        return {}

    def do_resize(self) -> dict[str, Any]:
        self.round_size()
        return super().do_resize()

    def do_activate(self) -> dict[str, Any]:
        reply = super().do_activate()
        loop.run("losetup", "--set-capacity", reply["path"])
        return reply


if __name__ == "__main__":
    loop.main(Group)
