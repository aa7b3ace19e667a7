"""Builds the kernel module of ZFS in the live system. The image has only its source, because of its licence."""
import concurrent.futures
import os
from collections.abc import Callable
from pathlib import Path

from .commands import HOUR_S, MEDIUM, TARGET, run
from .core import medium

DKMS = Path("/var/lib/dkms")
OBJECTS = 640  # about as many as the tests of configure and the module produce


def build(on_percent: Callable[[int], None]) -> None:
    """Also loads the module."""
    if Path("/sys/module/zfs").exists():
        return
    if (MEDIUM / medium.ZFS_MODULE).exists():
        run("tar", "--extract", "--file", MEDIUM / medium.ZFS_MODULE, "--directory", DKMS)
    version = next(Path("/usr/src").glob("zfs-*")).name.removeprefix("zfs-")
    seen: set[str] = set()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        job = pool.submit(run, "dkms", "install", f"zfs/{version}", timeout_s=12 * HOUR_S)
        while not concurrent.futures.wait([job], 3).done:
            seen.update(name for _, _, names in os.walk(DKMS / "zfs" / version / "build")
                        for name in names if name.endswith(".o"))
            on_percent(min(99, len(seen) * 100 // OBJECTS))
        job.result()
    run("zgenhostid", "-f")
    run("modprobe", "zfs")


def copy_to_target() -> None:
    """The node gets the module, the key that has signed it, and the host id that owns the pool."""
    modules = Path("/usr/lib/modules", os.uname().release)
    run("cp", "--archive", "--parents", DKMS, modules / "updates", *modules.glob("modules.*"), "/etc/hostid", TARGET)
