#!/usr/bin/python3
"""A folder that hangs disturbs no other storage, and the risks that a storage reports become warnings."""
import concurrent.futures
import os
import time
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.node import NodeEnv
from support.paths import TOP
from support.plugins import install_plugins
from support.rest import ApiError, Rest
from support.wait import wait_for


class Health(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.env.set_up_storage()

    def status(self) -> dict[str, Any]:
        return {row["storage"]: row for row in self.env.rest.get(self.env.path("storage"))}

    def pushed(self) -> dict[str, str]:
        return {row["storage"]: row["status"] for row in self.env.rest.get("/cluster/resources", type="storage")}

    def add(self, storage: str, **settings: Any) -> None:
        self.env.rest.post("/storage", storage=storage, **settings)
        self.addCleanup(self.env.rest.delete, f"/storage/{storage}", force=1)

    def mount_share(self) -> str:
        """Returns the pid of its server."""
        env, folder = self.env, f"{self.env.folder}/share"
        os.makedirs(folder, exist_ok=True)
        env.run("python3", f"{TOP}/tests/support/empty_share.py", folder, f"{folder}.pid")
        pid = Path(f"{folder}.pid").read_text(encoding="ascii")
        self.addCleanup(env.run, "umount", "--lazy", "--no-canonicalize", folder)
        self.addCleanup(env.run, "kill", "-KILL", pid)
        self.add("share", type="dir", path=folder, content="images", is_mountpoint=1, **{"create-subdirs": 0})
        return pid

    def count_waiting_threads(self) -> int:
        threads = Path(f"/proc/{self.env.pid('storage-agent')}/task").iterdir()
        return sum((thread / "wchan").read_text() in ("request_wait_answer", "fuse_lock_inode") for thread in threads)

    def use_local(self) -> None:
        rest, content = self.env.rest, self.env.path("storage", "local", "content")
        volid = rest.post(content, vmid=100, filename="vm-100-disk-0.raw", size="1M")
        self.assertIn(volid, [row["volid"] for row in rest.get(content)])
        rest.wait(rest.delete(f"{content}/{volid.replace('/', '%2F')}"))

    def test_a_folder_that_hangs_becomes_inactive_alone(self) -> None:
        env, server = self.env, self.mount_share()
        self.assertEqual([self.status()["share"].get(key) for key in ("active", "total", "age")], [1, 4096000, None])
        env.run("kill", "-STOP", server)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertTrue(all(rows["local"]["active"] for rows in pool.map(lambda _: self.status(), range(8))))
        wait_for("the age of the last answer", 9, lambda: self.status()["share"].get("age", 0) >= 2, 0.2)
        wait_for("the failure", 30, lambda: not self.status()["share"]["active"], 0.2)
        self.assertIn("has not answered", self.status()["share"]["reason"])
        began = time.monotonic()
        for _ in range(20):
            self.assertTrue(self.status()["local"]["active"])
            with self.assertRaisesRegex(ApiError, "storage 'share' is not active"):
                env.rest.get(env.path("storage", "share", "content", "100%2Fvm-100-disk-0.raw"))
        self.assertLess(time.monotonic() - began, 9)  # less than one deadline
        self.use_local()
        self.add("late", type="dir", path=f"{env.folder}/late")
        wait_for("a push", 30, lambda: self.pushed() == {"local": "available", "late": "available", "share": "unknown"}, 0.2)
        self.assertEqual(self.count_waiting_threads(), 1)
        env.run("kill", "-CONT", server)
        wait_for("the recovery", 30, lambda: self.status()["share"]["active"], 0.2)
        env.run("kill", "-STOP", server)
        wait_for("the second failure", 30, lambda: not self.status()["share"]["active"], 0.2)
        self.assertFalse(self.status()["share"]["active"])
        env.run("umount", "--lazy", "--no-canonicalize", f"{env.folder}/share")
        env.run("mount", "-t", "tmpfs", "none", f"{env.folder}/share")
        wait_for("the new mount", 30, lambda: self.status()["share"]["active"], 0.2)

    def test_a_folder_that_hangs_neither_stops_nor_blinds_the_search_for_free_ids(self) -> None:
        env, rest, server = self.env, self.env.rest, self.mount_share()
        rest.post("/access/users", userid="tenant@pve")
        rest.post("/pools", poolid="tenant")
        rest.put("/access/acl", path="/pool/tenant", users="tenant@pve", roles="PVEVMAdmin")
        token = rest.post("/access/users/tenant@pve/token/ci", privsep=0)
        tenant = Rest(env.node.url, env.ca, f"{token['full-tokenid']}={token['value']}")
        content = env.path("storage", "local", "content")
        volid = rest.post(content, vmid=100, filename="vm-100-pvc.raw", size="1M")
        self.addCleanup(lambda: rest.wait(rest.delete(f"{content}/{volid.replace('/', '%2F')}")))
        env.run("kill", "-STOP", server)
        self.assertEqual(int(tenant.get("/cluster/nextid")), 101)
        self.assertRaisesRegex(ApiError, "403.* for id 100", tenant.post, env.path("qemu"), vmid=100, pool="tenant")
        tenant.wait(tenant.post(env.path("qemu"), vmid=101, pool="tenant"))
        began = time.monotonic()
        self.assertEqual({int(tenant.get("/cluster/nextid")) for _ in range(10)}, {102})
        self.assertLess(time.monotonic() - began, 9)  # less than ten waits
        env.run("kill", "-CONT", server)
        rest.wait(rest.delete(env.path("qemu", 101)))

    def test_a_folder_needs_no_worker(self) -> None:
        env, service = self.env, f"{self.env.node.run_dir}/sv/atoll-storage-worker"
        env.run("sv", "down", service)
        self.addCleanup(env.run, "sv", "up", service)
        self.assertTrue(self.status()["local"]["active"])
        self.use_local()

    def test_a_risk_is_one_warning_while_it_lasts(self) -> None:
        env, folder = self.env, Path(self.env.folder, "strict")

        def check(is_due: Any) -> list[tuple[str, str]]:
            wait_for("the status", 60, lambda: is_due(self.status()["thin"]), 0.3)
            env.rest.post(env.path("warnings"))
            return [(row["id"], row["text"]) for row in env.rest.get("/cluster/warnings") if "/thin/" in row["id"]]

        def report(text: str) -> list[tuple[str, str]]:
            (folder / "warnings").write_text(text)
            return check(lambda row: row["active"] and row.get("warnings", []) == text.splitlines())
        install_plugins(env.node.state_dir)
        folder.mkdir()
        self.add("thin", type="plugin", program="strict", path=str(folder))
        (name, text), = report("the pool is 81 % full")
        self.assertEqual(text, f"Storage thin of node {env.name}: the pool is 81 % full.")
        later = report("the pool is 92 % full")
        self.assertEqual(later, [(name, text.replace("81", "92"))])
        folder.rename(f"{folder}.away")
        self.assertEqual(check(lambda row: not row["active"]), later)
        Path(f"{folder}.away").rename(folder)
        self.assertEqual(len(report("the pool is 92 % full\nthe volumes can grow to 150 %")), 2)
        self.assertEqual(report(""), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
