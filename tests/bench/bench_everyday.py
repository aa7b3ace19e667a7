#!/usr/bin/python3
"""bench_everyday.py BUILD [CASE...]: runs everyday.py, which compares operations on containers with LXD or Incus.

The cases are dir-busybox, btrfs-busybox, dir-debian, btrfs-debian and many. In them, both systems use the same file system.
The cases lvmthin-busybox and lvmthin-debian run in a lab machine, where each system has a thin pool on a disk of its own."""
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import support_path  # noqa: F401
import everyday
import lxd
from measure import Client, block_sigterm, exit_on_sigterm
from support import debian_template, lab_image
from support.deploy import guests
from support.lab import Lab
from support.namespaces import isolate
from support.node import NodeEnv

TEMPLATES = {"busybox": guests.TEMPLATE, "debian": debian_template.TEMPLATE}
ROUNDS = {"busybox": 11, "debian": 5}
STORAGES = ("dir", "btrfs")
CASES = [*(f"{storage}-{template}" for template in TEMPLATES for storage in STORAGES), "many"]
THIN_POOLS = """set -e
vgcreate atoll /dev/disk/by-id/ata-*_spare0; vgcreate peer /dev/disk/by-id/ata-*_spare1
for group in atoll peer; do lvcreate -l 90%FREE -T $group/thin; done
pvesm add lvmthin lvmthin --vgname atoll --thinpool thin --content rootdir"""


class PeerLab(Lab):
    IMAGE = lab_image.BENCH
    MEMORY_MIB = 4096
    SPARE_DISKS = 2

    def prepare(self) -> None:
        super().prepare()
        shutil.copy(TEMPLATES["debian"], self.share)
        for name in ("measure.py", "lxd.py", "everyday.py"):
            shutil.copy(Path(__file__).with_name(name), self.share)


def mount_new(folder: str, clean_up: contextlib.ExitStack, *mkfs: str) -> None:
    """The file system lies in a file, so that the options and the other writers of the machine's own do not count."""
    image = f"{folder}.img"
    for command in (["truncate", "--size", "16G", image], [*mkfs, "-q", image],
                    ["mount", "--mkdir", "-o", "loop,nodiscard", image, folder]):
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    clean_up.callback(subprocess.run, ["umount", "--lazy", folder], check=True)


def set_up_atoll(env: NodeEnv, folder: str) -> everyday.Atoll:
    env.set_up_storage()
    env.rest.wait(env.rest.upload(env.name, "local", "vztmpl", TEMPLATES["debian"], lambda *_: None))
    for kind in STORAGES:
        env.rest.post("/storage", storage=kind, type=kind, path=f"{folder}/{kind}/atoll", content="rootdir")
    return everyday.Atoll(Client(env.rest.host, env.rest.port, env.rest.context, env.token), env.name, TEMPLATES)


def set_up(folder: str, clean_up: contextlib.ExitStack) -> tuple[everyday.Atoll, everyday.Peer]:
    os.chmod(folder, 0o755)
    mount_new(f"{folder}/dir", clean_up, "mkfs.ext4", "-E", "lazy_itable_init=0")
    mount_new(f"{folder}/btrfs", clean_up, "mkfs.btrfs")
    subprocess.run(["btrfs", "quota", "enable", f"{folder}/btrfs"], check=True)  # the peer does that for its first size
    env = NodeEnv()
    clean_up.callback(env.stop)
    subprocess.run(["ip", "link", "add", "vmbr0", "up", "type", "bridge"], check=True)
    clean_up.callback(lxd.unmount, f"{folder}/peer")
    daemon = lxd.Lxd(f"{folder}/peer")
    clean_up.callback(daemon.stop)
    clean_up.callback(block_sigterm)
    os.mkdir(f"{folder}/dir/peer")
    pools = {kind: (kind, {"source": f"{folder}/{kind}/peer"}) for kind in STORAGES}
    return set_up_atoll(env, folder), everyday.Peer(daemon, TEMPLATES, pools)


def measure_here(names: list[str], clean_up: contextlib.ExitStack) -> None:
    folder = clean_up.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
    systems = set_up(folder, clean_up)
    for name in names:
        storage, _, template = "btrfs-busybox".partition("-") if name == "many" else name.partition("-")
        case = everyday.Case(storage, template, ROUNDS[template], f"{folder}/{storage}")
        if name == "many":
            everyday.compare(name, [[everyday.start_many(system, case) for system in systems]])
        else:
            everyday.measure(case, systems)


def measure_in_lab(templates: list[str], clean_up: contextlib.ExitStack) -> int:
    lab = PeerLab(f"lab{os.getpid()}", sys.argv[1])
    clean_up.callback(lab.down)
    lab.up(1, slow_clocks=True)
    machine, shared = lab.machine(1), {name: f"/share/{os.path.basename(TEMPLATES[name])}" for name in templates}
    machine.run(THIN_POOLS, timeout=600)
    for path in shared.values():
        machine.run(f"atoll storage upload local --content vztmpl --filename {path}", timeout=600)
    words = " ".join(f"{name}={path}" for name, path in shared.items())
    code, output, _ = machine.agent.run(f"python3 /share/everyday.py l1 {words} 2>&1", text_in=lab.state["tokens"]["l1"],
                                        timeout=3300)
    print(output, flush=True)
    return int(code)


def main() -> int:
    names = sys.argv[2:] or CASES
    is_lab = names[0].startswith("lvmthin-")
    debian_template.build_template()
    if not is_lab:
        isolate("--net")
    exit_on_sigterm()
    with contextlib.ExitStack() as clean_up:
        if is_lab:
            return measure_in_lab([name.removeprefix("lvmthin-") for name in names], clean_up)
        measure_here(names, clean_up)
    return 0


if __name__ == "__main__":
    sys.exit(main())
