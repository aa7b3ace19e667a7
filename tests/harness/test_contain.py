#!/usr/bin/python3
"""contain.py names and removes the things that a test leaves behind, and nothing else."""
import os
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import report

CONTAIN = str(Path(__file__).with_name("contain.py"))
LEAVE_ALL = """
truncate -s 8M image; mke2fs -q image; losetup --find --show image >device
mkdir mounted; mount "$(cat device)" mounted; fsfreeze --freeze mounted
setsid sleep 600 >/dev/null 2>&1 & echo $! >pid
mkdir "$CGROUP"; echo $! >"$CGROUP/cgroup.procs"
"""
LEAVE_DEVICE_OF_NODE = """
mkdir node; unshare --mount sh -ec 'mount -t tmpfs node node; truncate -s 1M node/data; losetup --find --show node/data >device
sleep 600 >/dev/null 2>&1 &'
"""
FREE_A_CGROUP = """
mkdir "$CGROUP"; sh -ec 'echo $$ >"$CGROUP/cgroup.procs"; sleep 3'; rmdir "$CGROUP"
echo freed; read -r _
"""


class Contain(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        hierarchy = next(path for path in ("/sys/fs/cgroup/freezer", "/sys/fs/cgroup") if os.path.isdir(path))
        self.cgroup = f"{hierarchy}/atoll-contain-{os.getpid()}"

    def run_test(self, script: str, timeout_s: int = 600, leave_s: int = 0) -> tuple[int, str]:
        done = subprocess.run([sys.executable, CONTAIN, str(timeout_s), "sh", "-ec", script], cwd=self.folder, text=True,
                              env={**os.environ, "CGROUP": self.cgroup, "ATL_LEAVE_SECONDS": str(leave_s)},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return done.returncode, done.stdout

    def test_leftovers_are_named_and_removed(self) -> None:
        bystander = subprocess.Popen(["sleep", "600"])
        self.addCleanup(bystander.wait)
        self.addCleanup(bystander.kill)
        code, output = self.run_test(LEAVE_ALL)
        device, pid = ((self.folder / name).read_text().strip() for name in ("device", "pid"))
        self.assertEqual(code, 1)
        for thing in (f"process {pid}", f"mount {self.folder}/mounted", f"cgroup {self.cgroup}", f"loop device {device}"):
            self.assertIn(thing, output)
        self.assertNotIn("cannot remove", output)
        self.assertEqual(subprocess.check_output(["losetup", "-j", self.folder / "image"]), b"")
        self.assertFalse(os.path.exists(f"/proc/{pid}") or os.path.exists(self.cgroup))
        self.assertIsNone(bystander.poll())

    def test_a_loop_device_of_a_node_is_found_without_a_mount(self) -> None:
        code, output = self.run_test(LEAVE_DEVICE_OF_NODE)
        self.assertEqual(code, 1)
        self.assertIn(f"loop device {(self.folder / 'device').read_text().strip()}", output)
        self.assertNotIn("cannot remove", output)

    def test_another_test_may_take_the_name_of_a_removed_cgroup(self) -> None:
        with subprocess.Popen([sys.executable, CONTAIN, "600", "sh", "-ec", FREE_A_CGROUP], text=True, stdin=subprocess.PIPE,
                              env={**os.environ, "CGROUP": self.cgroup, "ATL_LEAVE_SECONDS": "0"},
                              stdout=subprocess.PIPE) as run:
            self.assertEqual(run.stdout.readline(), "freed\n")
            os.mkdir(self.cgroup)
            self.assertEqual((run.communicate("\n")[0], run.returncode), ("", 0))
        os.rmdir(self.cgroup)

    def test_the_exit_code_stays_and_a_process_may_end_late(self) -> None:
        self.assertEqual(self.run_test("sleep 0.3 & exit 77", leave_s=600), (77, ""))

    def test_a_test_that_hangs_is_stopped(self) -> None:
        code, output = self.run_test("exec sleep 600", timeout_s=0)
        self.assertEqual((code, "stopped after" in output), (1, True))

    def test_an_interrupted_run_ends_after_the_clean_up(self) -> None:
        """`cat` stands for ctest, which reads the output and dies at once."""
        script = 'setsid sleep 600 >/dev/null 2>&1 & echo $!; exec sleep 600'
        with subprocess.Popen(["sh", "-c", '"$@" | cat', "sh", sys.executable, CONTAIN, "600", "sh", "-c", script],
                              env={**os.environ, "ATL_LEAVE_SECONDS": "1"}, stdout=subprocess.PIPE,
                              start_new_session=True) as run:
            pid = int(run.stdout.readline())
            while os.getsid(pid) != pid:
                time.sleep(0.01)
            report.end_sessions([run])
        self.assertFalse(os.path.exists(f"/proc/{pid}"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
