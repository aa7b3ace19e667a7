#!/usr/bin/python3
"""A share, libvirtd, lxcfs, a container's monitor and a backup server hang in turn, and the rest of the node goes on."""
import contextlib
import json
import re
import socket
import time
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.identity import peer_address
from support.node import NodeEnv
from support.wait import wait_for, wait_for_api

SHARED_CT, SHARED_VMS, BOUND_CT = 100, (101, 102, 103), 104
OTHER = {"lxc": 110, "qemu": 111}
LIST_S = 5
SLACK_S = 6  # beyond twice the usual time, for a busy machine and the 2 s that a start gives lxcfs
SMALL_VM = {"memory": 16, "vga": "none", "freeze": 1}  # no processor runs, so the guest never touches its disk


def timed(work: Callable[[], Any]) -> float:
    begin = time.monotonic()
    work()
    return time.monotonic() - begin


class Hangs(unittest.TestCase):
    env: NodeEnv
    share: str
    usual_s: dict[str, float]

    @classmethod
    def setUpClass(cls) -> None:
        env = cls.env = NodeEnv(lxcfs=True)
        cls.addClassCleanup(env.stop)
        env.set_up_storage()
        cls.share = f"{env.folder}/share"
        env.run("mkdir", cls.share, f"{cls.share}-data")
        env.run("bindfs", f"{cls.share}-data", cls.share)
        env.rest.post("/storage", storage="share", type="dir", path=cls.share, content="images,rootdir")
        env.make_ct(SHARED_CT, rootfs="share:0")
        env.make_ct(BOUND_CT, mp0=f"{cls.share},mp=/share")
        for vmid in SHARED_VMS:
            cls.do("qemu", vmid=vmid, virtio0="share:0.01,cache=writeback", start=1, **SMALL_VM)
        env.make_ct(OTHER["lxc"], start=False)
        cls.do("qemu", vmid=OTHER["qemu"], virtio0="local:0.01", **SMALL_VM)
        cls.usual_s = {kind: timed(lambda name=kind: cls.start_and_stop(name)) for kind in OTHER}  # type: ignore[misc]

    @classmethod
    def do(cls, *path: object, **params: Any) -> None:
        cls.env.rest.wait(cls.env.rest.post(cls.env.path(*path), **params), 90)

    @classmethod
    def start_and_stop(cls, kind: str) -> None:
        for verb in ("start", "stop"):
            cls.do(kind, OTHER[kind], "status", verb)

    def find_process(self, pattern: str) -> str:
        """Looks only at the processes of this test's node."""
        pid, = self.env.run("pgrep", "--oldest", "--full", pattern).stdout.split()
        return pid

    @contextlib.contextmanager
    def hanging(self, pattern: str) -> Iterator[None]:
        pids = self.env.run("pgrep", "--full", pattern).stdout.split()
        self.env.run("kill", "-STOP", *pids)
        try:
            yield
        finally:
            self.env.run("kill", "-CONT", *pids, check=False)

    def figures(self, kind: str, vmid: int) -> dict[str, Any]:
        return self.env.rest.get(self.env.path(kind, vmid, "status/current"))

    def diagnose(self) -> dict[str, str]:
        """Returns the code of each finding by its subject."""
        answer = self.env.atoll("doctor", "--state-dir", self.env.node.state_dir, "--output", "json", check=False, timeout=120)
        return {row["id"].rpartition("/")[2]: row["code"] for row in json.loads(answer.stdout)["warnings"]}

    def assert_the_rest_goes_on(self, kinds: tuple[str, ...] = ("lxc", "qemu")) -> None:
        env = self.env
        for path in (env.path("qemu"), env.path("lxc"), env.path("status"), env.path("storage"), "/cluster/resources",
                     "/cluster/bin", env.path("qemu", SHARED_VMS[0], "status/current"),
                     env.path("lxc", SHARED_CT, "status/current")):
            self.assertLess(timed(lambda url=path: env.rest.get(url)), LIST_S, path)  # type: ignore[misc]
        for kind in kinds:
            self.assertLess(timed(lambda name=kind: self.start_and_stop(name)),  # type: ignore[misc]
                            2 * self.usual_s[kind] + SLACK_S, kind)

    def test_a_share_with_running_guests(self) -> None:
        total = wait_for("the size of the share", 10, lambda: self.figures("lxc", SHARED_CT)["maxdisk"])
        with self.hanging("^bindfs "):
            self.do("qemu", vmid=120, virtio0="local:0.01")  # the share does not count as inactive yet
            wait_for("the inactive share", 40, lambda: "share@inactive" in self.diagnose())
            self.assert_the_rest_goes_on()
            self.assertLess(timed(lambda: self.do("lxc", BOUND_CT, "status/stop")), self.usual_s["lxc"] + SLACK_S)
            self.assertEqual(self.figures("lxc", SHARED_CT)["maxdisk"], total)
            for vmid in SHARED_VMS:
                self.assertIn("virtio0", self.figures("qemu", vmid)["blockstat"])
                monitor = self.env.run("virsh", "qemu-monitor-command", "--hmp", f"atoll-{vmid}", "info status", timeout=LIST_S)
                self.assertIn("VM status", monitor.stdout)

    def test_libvirtd(self) -> None:
        self.assertRegex(self.env.run("virt-admin", "srv-threadpool-info", "libvirtd").stdout, r"maxWorkers *: 1024")
        with self.hanging("^/usr/sbin/libvirtd"):
            self.assert_the_rest_goes_on(("lxc",))
            self.assertEqual(self.diagnose().get("libvirtd"), "service-silent")
        self.assertNotIn("libvirtd", self.diagnose())
        wait_for_api("a VM to start again", 30, lambda: self.start_and_stop("qemu") is None)

    def test_lxcfs(self) -> None:
        with self.hanging("^/usr/bin/lxcfs"):
            self.assert_the_rest_goes_on()
            self.assertEqual(self.diagnose().get("lxcfs"), "service-silent")

    def test_the_monitor_of_a_container(self) -> None:
        self.env.make_ct(121)
        with self.hanging(r"^\[lxc monitor\] .* 121$"):
            self.assert_the_rest_goes_on()
            self.assertEqual(self.diagnose().get("121"), "monitor-silent")
            self.assertLess(timed(lambda: self.do("lxc", 121, "status/stop")), self.usual_s["lxc"] + SLACK_S)
        self.do("lxc", 121, "status/start")

    def test_a_monitor_that_no_signal_wakes_is_killed(self) -> None:
        self.env.make_ct(122)
        monitor = self.find_process(r"^\[lxc monitor\] .* 122$")
        tracer = ("import ctypes, os, sys\nassert ctypes.CDLL(None).ptrace(16, int(sys.argv[1]), 0, 0) == 0\n"
                  "while not os.WIFSIGNALED(os.waitpid(int(sys.argv[1]), 0)[1]): pass")
        self.env.run("sh", "-c", 'setsid python3 -c "$0" "$1" >/dev/null 2>&1 &', tracer, monitor)
        wait_for("the traced monitor", 10, lambda: ") t " in self.env.run("cat", f"/proc/{monitor}/stat").stdout)
        self.assertLess(timed(lambda: self.do("lxc", 122, "status/stop")), 5 + self.usual_s["lxc"] + SLACK_S)
        self.do("lxc", 122, "status/start")

    def test_a_backup_server(self) -> None:
        env = self.env
        self.do("backup-stores", store="vault", storage="vault", path=Path(env.node.state_dir, "vault"))
        self.addCleanup(env.rest.delete, "/storage/vault", force=1)
        working = env.atoll("store", "show", "storage.cfg").stdout
        with socket.create_server((peer_address(env), 0), backlog=128) as silent:
            address, port = silent.getsockname()
            changed = re.sub(r"\tserver .*\n", f"\tserver {address}\n\tport {port}\n", re.sub(r"\tport .*\n", "", working))
            env.atoll("store", "put", "storage.cfg", "-", text_in=changed)
            self.assert_the_rest_goes_on()
            wait_for("the inactive storage", 60, lambda: "vault@inactive" in self.diagnose())
            env.atoll("backup", "list")
            self.assertLess(timed(lambda: self.assertRegex(env.atoll("backup", "list").stdout, '"unknown"')), LIST_S)
        env.atoll("store", "put", "storage.cfg", "-", text_in=working)
        wait_for_api("the backups", 60, lambda: env.rest.get(env.path("storage/vault/content")) == [])

    def test_an_agent(self) -> None:
        with self.hanging("bin/atoll-storage-agent"):
            self.assertEqual(self.diagnose().get("storage-agent"), "service-silent")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
