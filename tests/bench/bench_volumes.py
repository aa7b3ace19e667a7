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
# The place of each type, and its setup. LVM comes last: the peer's `lvm` opens all zvols, which `zfs destroy` then finds busy.
TYPES = {
    "zfspool": ("bench", "modprobe zfs; truncate -s 1G /srv/bench.zfs; zpool create bench /srv/bench.zfs\n"
                "pvesm add zfspool zfspool --pool bench --sparse 1"),
    "lvmthin": ("data/thin", "pvesm set zfspool --disable 1; zpool export bench; truncate -s 1G /srv/bench.lvm\n"
                "vgcreate data $(losetup -f --show /srv/bench.lvm); lvcreate -L 600M -T data/thin\n"
                "pvesm add lvmthin lvmthin --vgname data --thinpool thin"),
}


class BenchLab(StorageLab):
    SLOW_CLOCK = 0.1  # in real time, fifty emulated workers cannot even connect to the bus within its deadline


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
    for name in ("measure.py", "volume_times.py"):
        machine.run(f"cat >/srv/{name}", text_in=(HERE / name).read_text())
    worst = 0
    for kind, (place, setup) in TYPES.items():
        machine.run(f"set -e; {setup}", timeout=600)
        code, output, _ = machine.agent.run(f"POLL_S=0.02 python3 /srv/volume_times.py l1 {kind} {kind} {place} 2>&1",
                                            text_in=lab.state["tokens"]["l1"], timeout=3000)
        print(output, flush=True)
        worst = max(worst, code)
    return worst


def main() -> int:
    exit_on_sigterm()
    with contextlib.ExitStack() as clean_up:
        if sys.argv[2:] != ["lab"]:
            return measure_btrfs(clean_up)
        lab = BenchLab(f"lab{os.getpid()}", sys.argv[1])
        clean_up.callback(lab.down)
        lab.up(1, slow_clocks=True)
        return measure_in_lab(lab)


if __name__ == "__main__":
    sys.exit(main())
