#!/usr/bin/python3
"""bench_volumes.py BUILD [lab]: runs volume_times.py on btrfs, or on ZFS and LVM-thin in a lab machine."""
import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import support_path  # noqa: F401
from measure import exit_on_sigterm
from support.btrfs import mount_btrfs
from support.lab import Lab
from support.node import NodeEnv
from support.storage_lab import StorageLab

HERE = Path(__file__).parent
MACHINE = """set -e
modprobe zfs; truncate -s 1G /srv/bench.zfs /srv/bench.lvm; zpool create bench /srv/bench.zfs
vgcreate bench $(losetup -f --show /srv/bench.lvm); lvcreate -L 600M -T bench/thin
pvesm add zfspool zfspool --pool bench --sparse 1 --nodes l1
pvesm add lvmthin lvmthin --vgname bench --thinpool thin --nodes l1
"""


def measure_btrfs(clean_up: contextlib.ExitStack) -> int:
    place = clean_up.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")) + "/btrfs"
    os.chmod(os.path.dirname(place), 0o755)
    mount_btrfs(place, clean_up, True)
    env = NodeEnv()
    clean_up.callback(env.stop)
    env.rest.post("/storage", storage="butter", type="btrfs", path=place, content="images")
    return subprocess.run([sys.executable, HERE / "volume_times.py", env.name, "butter", "btrfs", place], check=False,
                          input=env.token, text=True, env={**os.environ, "ADDRESS": env.node.address}).returncode


def measure_in_lab(lab: Lab) -> int:
    machine = lab.machine(1)
    machine.run(MACHINE, timeout=600)
    for name in ("measure.py", "volume_times.py"):
        machine.run(f"cat >/srv/{name}", text_in=(HERE / name).read_text())
    output = "".join(machine.run(f"python3 /srv/volume_times.py l1 {kind} {kind} {place} 2>&1 || echo failed", timeout=3000,
                                 text_in=lab.state["tokens"]["l1"])
                     for kind, place in (("zfspool", "bench"), ("lvmthin", "bench/thin")))
    print(output)
    return 1 if "failed" in output else 0


def main() -> int:
    exit_on_sigterm()
    with contextlib.ExitStack() as clean_up:
        if sys.argv[2:] != ["lab"]:
            return measure_btrfs(clean_up)
        lab = StorageLab(f"lab{os.getpid()}", sys.argv[1])
        clean_up.callback(lab.down)
        lab.up(1)
        return measure_in_lab(lab)


if __name__ == "__main__":
    sys.exit(main())
