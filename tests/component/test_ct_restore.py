#!/usr/bin/python3
"""Restores of containers with storage-map and in-place, with liblxc. Needs root."""
import hashlib
import os
import re
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
import test_ct_backup as shared
from support.ct_node import NODE
from support.namespaces import isolate
from support.wait import wait_for
from test_ct_backup import LXC, SHIFT, TASKS, TREES, Case, acl, arm, client, describe, fill, log_of, root_of, volumes

node, rest, top = shared.node, shared.rest, shared.top


def setUpModule() -> None:
    global node, rest, top
    shared.setUpModule()
    node, rest, top = shared.node, shared.rest, shared.top


class InPlace(Case):
    def start_update(self, vmid: int, volid: str, **more: Any) -> str:
        return self.start_restore(vmid, volid, force=1, **{"in-place": 1}, **more)

    def update(self, vmid: int, volid: str, **more: Any) -> str:
        upid = self.start_update(vmid, volid, **more)
        self.ok(upid)
        self.assertFalse({"lock", "unfinished-restore"} & rest.get(f"{LXC}/{vmid}/config").keys())
        return log_of(upid)

    def interrupt(self, point: str, vmid: int, volid: str, **more: Any) -> dict[str, Any]:
        arm(point)
        self.fails("interrupted", self.start_update(vmid, volid, **more))
        wait_for("the repair", 120, lambda: not rest.get(TASKS, source="active"), 0.1)
        return rest.get(f"{LXC}/{vmid}/config")

    @staticmethod
    def spoil(folder: Path) -> None:
        for name in ("random", "sparse"):  # the size and the time stay
            info = (folder / name).stat()
            with open(folder / name, "r+b") as file:
                file.write(b"x" * min(info.st_size, 2 << 20))
            os.utime(folder / name, ns=(info.st_atime_ns, info.st_mtime_ns))
            os.setxattr(folder / name, "user.stale", b"1")
        (folder / "shared").rename(folder / "extra")
        (folder / "absolute").rename(folder / "shared")
        (folder / "z-hard").rename(folder / "empty")
        (folder / "twin-b").unlink()
        os.link(folder / "twin-a", folder / "twin-b")
        os.truncate(folder / "twin-a", 99999)
        os.setxattr(folder, "system.posix_acl_default",
                    acl((1, 7, -1), (2, 6, SHIFT + 7), (4, 4, -1), (16, 7, -1), (32, 0, -1)))

    def test_the_result_equals_the_backup_and_only_differences_are_fetched(self) -> None:
        self.create_filled(150, rootfs="local:0.125")
        files = {"large": 64 << 20, **{f"{tree}/twin-{end}": 5000 for tree in TREES for end in "ab"}}
        for name, size in files.items():
            (root_of(150) / name).write_bytes(os.urandom(size))
            os.chown(root_of(150) / name, SHIFT, SHIFT)

        def state() -> list[Any]:
            root = root_of(150)
            return [*(describe(root / tree) for tree in TREES), sorted(os.listdir(root)), (root / "large").stat().st_ino,
                    hashlib.sha256((root / "large").read_bytes()).digest(), rest.get(f"{LXC}/150/config")["rootfs"]]
        expected = state()
        plain, encrypted = self.back_up(150, "plain"), self.back_up(150, "vault")
        for tree in TREES:
            self.spoil(root_of(150) / tree)
        self.ok(rest.post(f"{LXC}/150/status/stop"))
        for volid, least, most in ((encrypted, 1, 45 << 20), (encrypted, 0, 0), (plain, 0, 0)):
            log = self.update(150, volid)
            self.assertNotIn("cannot restore in place", log)
            self.assertTrue(least <= int(re.findall(r"fetched (\d+) bytes", log)[0]) <= most, log)
        self.ok(rest.post(f"{LXC}/150/status/start"))
        self.assertEqual(state(), expected)
        self.assertEqual(os.listdir(root_of(150) / "mnt/scratch"), ["file"], "no backup has it, so it stays")

    def test_an_interrupted_container_stays_locked_until_a_restore_succeeds(self) -> None:
        self.create(151, tags="old")
        fill(root_of(151) / "data")
        expected = describe(root_of(151) / "data"), sorted(os.listdir(root_of(151)))
        volid, archive = self.back_up(151, "plain"), self.back_up(151, "local")
        self.ok(rest.post(f"{LXC}/151/status/stop"))
        file = f"nodes/{NODE}/lxc/151.conf"
        node.cli.store_put(file, node.cli.run("store", "show", file) + "\nlock: migrate\n")
        wait_for("the lock", 60, lambda: "lock" in rest.get(f"{LXC}/151/config"))
        before = rest.get(f"{LXC}/151/config")
        self.refused("locked (migrate)", self.start_restore, 151, volid, force=1)
        self.assertEqual(self.interrupt("ct-restore-unpacked", 151, archive), before)
        for point in ("ct-restore-allocated", "ct-restore-unpacked", "ct-files-moving"):
            config = self.interrupt(point, 151, volid, tags="new")
            self.assertEqual((config["lock"], config["unfinished-restore"], config["tags"]), ("disk", volid, "new;old"))
            self.refused("is unfinished", rest.put, f"{LXC}/151/config", delete="lock")
            self.fails("is unfinished", rest.post(f"{LXC}/151/status/start", skiplock=1))
        self.assertNotIn("cannot restore in place", self.update(151, volid, start=1))
        self.assertEqual((describe(root_of(151) / "data"), sorted(os.listdir(root_of(151)))), expected)
        (root_of(151) / "of-the-host").mkdir(0o700)
        (root_of(151) / "of-the-host" / "file").touch()
        self.ok(rest.post(f"{LXC}/151/status/stop"))
        self.assertIn("cannot remove the old files", self.update(151, volid))
        self.assertEqual(volumes(151), ["vm-151-disk-1.raw"])
        self.interrupt("ct-restore-allocated", 151, volid)
        self.destroy(151)

    def test_a_map_chooses_the_storage_of_each_volume(self) -> None:
        rest.post("/storage", storage="second", type="dir", path=str(top / "second"), content="rootdir")
        self.create(152, start=0, mp0="second:0.01,mp=/srv,backup=1")
        volid = self.back_up(152, "plain")
        for pairs, storages in (("1", ["local", "second"]), ("local:second,local", ["second", "local"])):
            self.assertIn("cannot restore in place", self.update(153, volid, **{"storage-map": pairs}))
            self.assertEqual([rest.get(f"{LXC}/153/config")[slot].split(":")[0] for slot in ("rootfs", "mp0")], storages)
        user = client("mapper@pve", ("/vms", "PVEVMAdmin"),
                      *((f"/storage/{name}", "PVEDatastoreUser") for name in ("plain", "local")))
        self.refused("/storage/second", self.start_restore, 154, volid, user, **{"storage-map": "1"})


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2)
