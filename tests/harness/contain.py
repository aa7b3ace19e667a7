#!/usr/bin/python3
"""Runs one test, waits for its processes, mounts, cgroups and loop devices to go, and removes the rest.

usage: contain.py TIMEOUT_S COMMAND...      A test that leaves something behind fails.

Other nodes and tests may run on the machine, so this program compares no lists of the whole machine. The test's processes
stay its descendants, its mounts lie in a namespace of its own, and its processes show which cgroups and devices it uses.
A loop device belongs to the test if the test mounts it, or if only the test's nodes can see its file.
"""
import contextlib
import ctypes
import glob
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "deploy" / "node"))
import cleanup  # noqa: E402

CLONE_NEWNS, PR_SET_CHILD_SUBREAPER = 0x20000, 36
SAMPLE_S = 1
QUIET_ROUNDS = 8
LEAVE_S = float(os.environ.get("ATL_LEAVE_SECONDS", "30"))  # time for the kernel and for dying processes
TERMINATE_S = 90  # time for a test to remove its nodes after SIGTERM
NETNS = "/run/netns"


def read(path: str) -> str:
    """Returns nothing for a process or device that has just gone."""
    try:
        return Path(path).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def mount_points() -> set[str]:
    points = (line.split()[4] for line in read("/proc/self/mountinfo").splitlines())
    return {point for point in points if point != NETNS}  # `ip netns add` mounts this folder on itself


def loop_identity(name: str) -> str:
    """Is empty for a free device, and changes when the device gets another file."""
    file = read(f"/sys/block/{name}/loop/backing_file").strip()
    return file and (read(f"/sys/block/{name}/diskseq").strip() or file)


def has_private_file(loop: str, pid: int) -> bool:
    """Returns whether the file of a loop device exists in the mount namespace of a process, but not on the machine."""
    path = read(f"/sys/block/{loop}/loop/backing_file").strip()
    if not path or os.path.exists(path) or not os.path.isfile(f"/proc/{pid}/root{path}"):
        return False
    devices = subprocess.run(["losetup", "-n", "-O", "NAME", "-j", f"/proc/{pid}/root{path}"], capture_output=True, text=True,
                             check=False).stdout  # the node of another test may have a file with the same path
    return f"/dev/{loop}" in devices.split()


def cgroup_folders() -> set[tuple[str, str]]:
    """Returns each with its inode, because the node of another test can take a name as soon as it is free."""
    found = set()
    for folder in cleanup.cgroups():
        with contextlib.suppress(FileNotFoundError):
            found.add((folder, str(os.stat(folder).st_ino)))
    return found


def loop_devices() -> set[tuple[str, str]]:
    return {(path.name, loop_identity(path.name)) for path in Path("/sys/block").glob("loop*")}


def processes() -> list[int]:
    return [pid for pid in cleanup.descendants(os.getpid()) if not cleanup.is_zombie(pid)]


class Resources:
    """The things that the descendants of this process have created."""

    def __init__(self) -> None:
        self.old_mounts = mount_points()
        self.old_cgroups = cgroup_folders()
        self.old_loops = loop_devices()
        self.cgroup_folders: set[tuple[str, str]] = set()
        self.loop_devices: set[tuple[str, str]] = set()
        self.on_machine = self.old_cgroups | self.old_loops
        self.quiet_rounds = 0

    def watch(self) -> None:
        """Samples often after the machine got a cgroup or loop device. A sample of a cluster takes 40 ms."""
        before, self.on_machine = self.on_machine, cgroup_folders() | loop_devices()
        self.quiet_rounds = 0 if self.on_machine - before else self.quiet_rounds + 1
        if self.quiet_rounds < QUIET_ROUNDS or self.quiet_rounds % QUIET_ROUNDS == 0:
            self.sample()

    def sample(self) -> None:
        namespaces, names, folders = {}, set(), cgroup_folders()
        for pid in [os.getpid(), *processes()]:
            names.update(re.findall(r"^\d+:[^:]*:/([^/\n]+)", read(f"/proc/{pid}/cgroup"), re.M))
            with contextlib.suppress(OSError):
                namespaces[os.readlink(f"/proc/{pid}/ns/mnt")] = pid
        self.cgroup_folders.update(folder for folder in folders if Path(folder[0]).name in names)
        for pid in namespaces.values():
            for name in re.findall(r" - \S+ /dev/(loop\d+) ", read(f"/proc/{pid}/mountinfo")):
                self.loop_devices.add((name, loop_identity(name)))
        for name, identity in loop_devices() - self.old_loops - self.loop_devices:
            if any(has_private_file(name, pid) for pid in namespaces.values()):
                self.loop_devices.add((name, identity))

    def cgroups(self) -> list[str]:
        return sorted(path for path, _ in cgroup_folders() & self.cgroup_folders - self.old_cgroups)

    def loops(self) -> list[str]:
        return [f"/dev/{name}" for name, identity in sorted(self.loop_devices - self.old_loops)
                if identity and loop_identity(name) == identity]

    def mounts(self) -> list[str]:
        return sorted(mount_points() - self.old_mounts, reverse=True)

    def describe(self) -> list[str]:
        return [*(f"process {pid}: " + read(f"/proc/{pid}/cmdline").replace("\0", " ")[:100] for pid in processes()),
                *(f"mount {point}" for point in self.mounts()), *(f"cgroup {folder}" for folder in self.cgroups()),
                *(f"loop device {device}" for device in self.loops())]

    def wait_until_gone(self, seconds: float) -> list[str]:
        """Returns the things that remain."""
        deadline = time.monotonic() + seconds
        while (left := self.describe()) and time.monotonic() < deadline:
            time.sleep(0.05)
        return left

    def remove(self) -> None:
        for folder in self.cgroups():  # a frozen process ignores SIGKILL
            for state in glob.glob(folder + "**/freezer.state", recursive=True):
                with contextlib.suppress(OSError):
                    Path(state).write_text("THAWED", encoding="ascii")
        for device in self.loops():  # so does a process that writes to a frozen file system
            thaw_device(device)
        deadline = time.monotonic() + 10
        while (pids := processes()) and time.monotonic() < deadline:
            for pid in pids:
                cleanup.send(pid, signal.SIGKILL)
            time.sleep(0.05)
            reap(0)
        for point in self.mounts():
            attempt(*(("ip", "netns", "del", os.path.basename(point)) if point.startswith(NETNS) else ("umount", "-l", point)))
        for device in self.loops():
            attempt("losetup", "-d", device)
        for folder in self.cgroups():
            cleanup.remove_cgroup(folder)


def attempt(*command: str) -> bool:
    with contextlib.suppress(subprocess.TimeoutExpired):
        return subprocess.run(command, capture_output=True, timeout=20, check=False).returncode == 0
    return False


def thaw_device(device: str) -> None:
    folder = tempfile.mkdtemp()
    if attempt("mount", device, folder):
        attempt("fsfreeze", "--unfreeze", folder)
        attempt("umount", "-l", folder)
    os.rmdir(folder)


def reap(test: int) -> int | None:
    """Reaps the children that have ended, as init would. Returns the exit code of `test` if it is among them."""
    code = None
    with contextlib.suppress(ChildProcessError):
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            code = os.waitstatus_to_exitcode(ended[1]) if ended[0] == test else code
    return code


def wait_for_test(test: int, seconds: float, resources: Resources) -> int | None:
    """Returns the exit code, or None after the time or a signal to stop."""
    deadline, sample_at = time.monotonic() + seconds, 0.0
    while (code := reap(test)) is None and time.monotonic() < deadline:
        if time.monotonic() >= sample_at:
            resources.watch()
            sample_at = time.monotonic() + SAMPLE_S
        received = signal.sigtimedwait([signal.SIGCHLD, signal.SIGTERM, signal.SIGINT], SAMPLE_S)
        if received and received.si_signo != signal.SIGCHLD:
            return None
    return code


def separate_from_machine() -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "cannot adopt orphaned processes")
    if libc.unshare(CLONE_NEWNS) == 0:  # without the privilege for this, the test cannot mount either
        attempt("mount", "--make-rprivate", "/")


def say(text: str) -> None:
    """An interruption ends ctest, which reads the output. The clean-up must go on without it."""
    with contextlib.suppress(BrokenPipeError):
        os.write(sys.stdout.fileno(), os.fsencode(text + "\n"))


def main(timeout_s: float, command: list[str]) -> int:
    separate_from_machine()
    resources = Resources()
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD, signal.SIGTERM, signal.SIGINT])
    test = os.posix_spawnp(command[0], command, os.environ, setsigmask=mask, setsigdef=[signal.SIGPIPE, signal.SIGXFSZ])
    begin = time.monotonic()
    code = wait_for_test(test, timeout_s, resources)
    if code is None:
        cleanup.send(test, signal.SIGTERM)
        wait_for_test(test, TERMINATE_S, resources)
        say(f"\nstopped after {time.monotonic() - begin:.0f} s; the limit is {timeout_s:.0f} s")
    resources.sample()
    left = resources.wait_until_gone(LEAVE_S)
    if left:
        say("\n  ".join([f"\n{' '.join(command)} left behind:", *left[:20]]))
        resources.remove()
        for thing in resources.wait_until_gone(5):
            say(f"cannot remove: {thing}")
    return 1 if left or code is None or code < 0 else code


if __name__ == "__main__":
    sys.exit(main(float(sys.argv[1]), sys.argv[2:]))
