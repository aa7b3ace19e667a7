#!/usr/bin/python3
"""A storage plugin that is as awkward as the protocol allows: new volumes are dirty, sizes are rounded up, and only the
newest snapshot can be rolled back. It lies next to a copy of tools/storage-plugin/loop.py."""
import os
from typing import Any

import loop

STEP = 3 << 19  # does not divide the sizes that tests use


class Strict(loop.Plugin):
    def soil(self, start: int) -> None:
        with open(self.file(), "r+b") as data:
            end = data.seek(0, os.SEEK_END)
            data.seek(start)
            for at in range(start, end, STEP):
                data.write(b"\xdb" * min(STEP, end - at))

    def round_size(self) -> None:
        self.request["size_bytes"] = -(-self.request["size_bytes"] // STEP) * STEP

    def do_status(self) -> dict[str, Any]:
        risks = self.root / "warnings"  # a test writes one on each line
        return {"status": {**super().do_status()["status"], "zeroed": False, "rollback": "newest",
                           "encrypted": (self.root / "encrypted").exists(),
                           "warnings": risks.read_text().splitlines() if risks.exists() else []}}

    def do_create(self) -> dict[str, Any]:
        self.round_size()
        super().do_create()
        self.soil(0)
        return {}

    def do_resize(self) -> dict[str, Any]:
        self.round_size()
        old_bytes = self.file().stat().st_size
        super().do_resize()
        self.soil(old_bytes)
        return {}

    def do_rollback(self) -> dict[str, Any]:
        if self.file(self.request["snapshot"]) != self.snapshots()[-1]:
            raise loop.Failure("invalid", "a newer snapshot exists")
        return super().do_rollback()


if __name__ == "__main__":
    loop.main(Strict)
