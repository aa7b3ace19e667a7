#!/usr/bin/python3
"""The disks of a node, on loop devices. Thin pools, ZFS and systemd are in tests/machines/test_lab_disks.py."""
import subprocess
import unittest
from typing import Any, cast

import support_path  # noqa: F401
from support.node import NodeEnv
from support.previews import Things, call_after_preview
from support.rest import ApiError, TaskError
from support.trial_disks import add_trial_disk

env = cast(NodeEnv, None)


def setUpModule() -> None:
    global env
    env = NodeEnv()
    unittest.addModuleCleanup(env.stop)
    for folder in ("/etc/systemd/system", "/mnt", "/etc/lvm"):
        env.run("mount", "-t", "tmpfs", "none", folder)
    env.rest.post("/storage", storage="local", type="dir", path=f"{env.folder}/local")


def do(verb: str, path: str, /, **params: Any) -> Any:
    answer = getattr(env.rest, verb)(path if path.startswith("/") else env.path(path), **params)
    return env.rest.wait(answer, 120) if str(answer).startswith("UPID:") else answer


def describe(device: str) -> dict[str, Any]:
    return next(row for row in do("get", "disks/list", skipsmart=1) if row["devpath"] == device)


def remove(verb: str, path: str, device: str, /, **params: Any) -> None:
    """Also checks the preview of the call."""
    def things() -> Things:
        return {"storage": {row["storage"] for row in do("get", "/storage")},
                "folder" if params.get("cleanup-disks") else "folder-unmounted":
                {row["path"].removeprefix("/mnt/pve/") for row in do("get", "disks/directory")},
                "empty-group": {row["name"] for row in do("get", "disks/lvm")["children"]},
                "device-wiped": {device} if describe(device).get("used") else set()}

    call_after_preview(env, verb, env.path(path), params, things)


class Disks(unittest.TestCase):
    def setUp(self) -> None:
        self.disk = add_trial_disk(self, env, "one")

    def test_a_folder_becomes_a_storage_and_leaves_an_empty_disk(self) -> None:
        do("post", "disks/initgpt", disk=self.disk)
        self.assertEqual((describe(self.disk)["gpt"], describe(self.disk).get("used")), (1, None))
        do("post", "disks/directory", name="my-data", device=self.disk, filesystem="xfs", add_storage=1)
        folder, = do("get", "disks/directory")
        self.assertEqual(folder["path"], "/mnt/pve/my-data")
        self.assertEqual(folder["unitfile"], r"/etc/systemd/system/mnt-pve-my\x2ddata.mount")
        do("post", "qemu", vmid=100, scsi0="my-data:0.001")
        with self.assertRaisesRegex(ApiError, "mounted at /mnt/pve/my-data"):
            remove("PUT", "disks/wipedisk", self.disk, disk=self.disk)
        with self.assertRaisesRegex(ApiError, "guest 100 has 'my-data:100/"):
            remove("DELETE", "disks/directory/my-data", self.disk)
        do("delete", "qemu/100")
        self.assertIn("xfs", str(describe(self.disk)["contents"]))
        with subprocess.Popen(env.node.enter("env", "-C", folder["path"], "cat"), bufsize=0, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as shell:
            cast(Any, shell.stdin).write(b"x")
            cast(Any, shell.stdout).read(1)
            with self.assertRaisesRegex(TaskError, r"process \d+ \(cat\) uses it"):
                do("delete", "disks/directory/my-data")
        remove("DELETE", "disks/directory/my-data", self.disk, **{"cleanup-config": 1, "cleanup-disks": 1})
        self.assertEqual(([row["storage"] for row in do("get", "/storage")], do("get", "disks/directory")), (["local"], []))
        self.assertEqual((env.run("wipefs", self.disk).stdout, describe(self.disk).get("used")), ("", None))

    def test_data_goes_only_by_a_wipe_of_an_unused_disk(self) -> None:
        env.run("mkfs.ext4", "-q", "-L", "photos", self.disk)
        with self.assertRaisesRegex(ApiError, "not empty .*ext4 'photos'"):
            do("post", "disks/lvm", name="data", device=self.disk)
        with open(self.disk, "rb") as held, subprocess.Popen(env.node.enter("cat", f"/proc/self/fd/{held.fileno()}", "-"),
                                                             pass_fds=[held.fileno()], stdout=subprocess.PIPE) as reader:
            cast(Any, reader.stdout).read(1)
            with self.assertRaisesRegex(ApiError, r"\(cat\) has it open"):
                remove("PUT", "disks/wipedisk", self.disk, disk=self.disk)
        do("post", "qemu", vmid=100, scsi0=self.disk)
        with self.assertRaisesRegex(ApiError, "guest 100 uses it as scsi0"):
            remove("PUT", "disks/wipedisk", self.disk, disk=self.disk)
        do("delete", "qemu/100")
        remove("PUT", "disks/wipedisk", self.disk, disk=self.disk)
        self.assertEqual(env.run("wipefs", self.disk).stdout, "")

    def test_a_folder_that_is_only_unmounted_keeps_its_disk(self) -> None:
        do("post", "disks/directory", name="kept", device=self.disk)
        remove("DELETE", "disks/directory/kept", self.disk)

    def test_a_removal_waits_for_a_short_reader_of_its_disk(self) -> None:
        do("post", "disks/directory", name="read", device=self.disk)
        script = 'exec 3<"$0"; echo; while mountpoint -q /mnt/pve/read; do sleep 0.1; done; sleep 2'
        with subprocess.Popen(env.node.enter("timeout", "60", "sh", "-c", script, self.disk), stdout=subprocess.PIPE) as reader:
            cast(Any, reader.stdout).readline()
            do("delete", "disks/directory/read", **{"cleanup-disks": 1})
        self.assertEqual(env.run("wipefs", self.disk).stdout, "")

    def test_the_group_of_a_storage_is_in_use(self) -> None:
        do("post", "disks/lvm", name="data", device=self.disk, add_storage=1)
        group, = (row for row in do("get", "disks/lvm")["children"] if row["name"] == "data")
        self.assertEqual([row["name"] for row in group["children"]], [self.disk])
        with self.assertRaisesRegex(ApiError, "'data' holds a storage"):
            remove("PUT", "disks/wipedisk", self.disk, disk=self.disk)
        remove("DELETE", "disks/lvm/data", self.disk, **{"cleanup-config": 1, "cleanup-disks": 1})
        self.assertIsNone(describe(self.disk).get("used"))

    def test_wrong_requests_change_nothing(self) -> None:
        for cause, params in (("already exists with other settings", {"name": "local", "add_storage": 1}),
                              ("not a disk of this node", {"device": "/dev/null"})):
            with self.assertRaisesRegex(ApiError, cause):
                do("post", "disks/directory", **{"name": "data", "device": self.disk, **params})
        for path, params in (("lvmthin/none", {"volume-group": "none"}), ("zfs/none", {})):
            with self.assertRaises(ApiError):
                remove("DELETE", f"disks/{path}", self.disk, **params)
        self.assertEqual(env.run("wipefs", self.disk).stdout, "")
        self.assertEqual(do("get", "disks/smart", disk=self.disk)["health"], "UNKNOWN")


if __name__ == "__main__":
    unittest.main(verbosity=2)
