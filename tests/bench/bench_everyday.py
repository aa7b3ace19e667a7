#!/usr/bin/python3
"""bench_everyday.py BUILD [CASE...]: everyday operations on containers, against LXD or Incus.

Each system is called through its API over an open connection, until the operation has ended. They take turns, on the same file
system, with privileged containers that have the same files and no limit of their size. The cases are dir-busybox,
btrfs-busybox, dir-debian, btrfs-debian and many."""
import contextlib
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from statistics import median
from typing import Any

import support_path  # noqa: F401
import lxd
from measure import Client, block_sigterm, exit_on_sigterm, report
from support import debian_template
from support.deploy import guests
from support.namespaces import isolate
from support.node import NodeEnv

GOAL = 0.5
TEMPLATES = {"busybox": guests.TEMPLATE, "debian": debian_template.TEMPLATE}
ROUNDS = {"busybox": 11, "debian": 5}
STORAGES = ("dir", "btrfs")
CASES = [*(f"{storage}-{template}" for template in TEMPLATES for storage in STORAGES), "many"]
MANY = 100
PAUSE_S = 0.15  # for the work that either system does after its answer

Steps = dict[str, Callable[[], Any]]  # each begins an operation


class Atoll:
    def __init__(self, env: NodeEnv, folder: str) -> None:
        self.env = env
        env.set_up_storage()
        env.rest.wait(env.rest.upload(env.name, "local", "vztmpl", TEMPLATES["debian"], lambda *_: None))
        for kind in STORAGES:
            env.rest.post("/storage", storage=kind, type=kind, path=f"{folder}/{kind}/atoll", content="rootdir")
        self.client = Client(env.rest.host, env.rest.port, env.rest.context, env.token)

    def renew(self) -> None:
        self.client.renew()

    def finish(self, answer: Any) -> None:
        if isinstance(answer, str):
            self.client.wait(self.env.name, answer)

    def count_running(self) -> int:
        return sum(row["status"] == "running" for row in self.client.call("GET", self.env.path("lxc")))

    def steps(self, number: int, storage: str, template: str) -> Steps:
        def step(method: str, path: str, **form: object) -> Callable[[], Any]:
            return lambda: self.client.call(method, self.env.path("lxc") + path, **form)

        return {"create": step("POST", "", vmid=number, memory=128, unprivileged=0, rootfs=f"{storage}:0",
                               ostemplate=f"local:vztmpl/{os.path.basename(TEMPLATES[template])}",
                               net0="name=eth0,bridge=vmbr0,ip=manual"),
                "change": step("PUT", f"/{number}/config", memory=256),
                "start": step("POST", f"/{number}/status/start"),
                "snapshot": step("POST", f"/{number}/snapshot", snapname="one"),
                "list": step("GET", ""),
                "stop": step("POST", f"/{number}/status/stop"),
                "roll back": step("POST", f"/{number}/snapshot/one/rollback"),
                "clone": step("POST", f"/{number}/clone", newid=number + 1),
                "delete": step("DELETE", f"/{number}")}


class Peer:
    def __init__(self, daemon: lxd.Lxd, folder: str) -> None:
        self.daemon = daemon
        self.images = {name: daemon.add_image(path) for name, path in TEMPLATES.items()}
        os.mkdir(f"{folder}/dir/peer")
        for kind in STORAGES:
            daemon.call("POST", "/1.0/storage-pools",
                        {"name": kind, "driver": kind, "config": {"source": f"{folder}/{kind}/peer"}})

    def renew(self) -> None:
        self.daemon.call("GET", "/")

    def finish(self, answer: Any) -> None:
        with contextlib.suppress(lxd.Missing):  # it forgets an operation soon after its end, so start_many() counts them
            self.daemon.finish(answer)

    def count_running(self) -> int:
        return sum(row["status"] == "Running" for row in self.daemon.call("GET", "/1.0/instances?recursion=1"))

    def steps(self, number: int, storage: str, template: str) -> Steps:
        def step(method: str, path: str, **body: object) -> Callable[[], Any]:
            return lambda: self.daemon.begin(method, "/1.0/instances" + path, body or None)

        name = f"{lxd.NAME}{number}"
        return {"create": step("POST", "", name=name, source={"type": "image", "fingerprint": self.images[template]},
                               config={"limits.memory": "128MiB", "security.privileged": "true"},
                               devices={"root": {"type": "disk", "path": "/", "pool": storage},
                                        "eth0": {"type": "nic", "nictype": "bridged", "parent": "vmbr0"}}),
                "change": step("PATCH", f"/{name}", config={"limits.memory": "256MiB"}),
                "start": step("PUT", f"/{name}/state", action="start"),
                "snapshot": step("POST", f"/{name}/snapshots", name="one"),
                "list": step("GET", "?recursion=1"),
                "stop": step("PUT", f"/{name}/state", action="stop", force=True),
                "roll back": step("PUT", f"/{name}", restore="one"),
                "clone": step("POST", "", name=f"{lxd.NAME}{number + 1}",
                              source={"type": "copy", "source": name, "instance_only": True}),
                "delete": step("DELETE", f"/{name}")}


def time_ms(system: Atoll | Peer, folder: str, *steps: Callable[[], Any]) -> float:
    """Begins all steps, and waits for their ends. Neither system pays for what the other has left in the page cache."""
    subprocess.run(["sync", "--file-system", folder], check=True)
    time.sleep(PAUSE_S)
    system.renew()
    begin = time.perf_counter()
    for answer in [step() for step in steps]:
        system.finish(answer)
    return (time.perf_counter() - begin) * 1000


def live_once(system: Atoll | Peer, folder: str, storage: str, template: str) -> dict[str, float]:
    times = {}
    for name, step in system.steps(200, storage, template).items():
        times[name] = time_ms(system, f"{folder}/{storage}", step)
        if template == "debian" and name in ("create", "start", "clone"):
            time.sleep(2)  # the container boots, or Atoll generates the SSH key for the next one
    system.finish(system.steps(201, storage, template)["delete"]())
    return times


def start_many(system: Atoll | Peer, folder: str) -> dict[str, float]:
    containers = [system.steps(1000 + i, "btrfs", "busybox") for i in range(MANY)]
    system.renew()
    for steps in containers:
        system.finish(steps["create"]())
    took = time_ms(system, f"{folder}/btrfs", *(steps["start"] for steps in containers))
    if (running := system.count_running()) != MANY:
        sys.exit(f"only {running} of {MANY} containers run")
    for name in ("stop", "delete"):
        for first in range(0, MANY, 10):
            time_ms(system, f"{folder}/btrfs", *(steps[name] for steps in containers[first:first + 10]))
    return {f"start {MANY} at once": took}


def measure(case: str, systems: tuple[Atoll, Peer], folder: str) -> None:
    storage, _, template = case.partition("-")
    if case == "many":
        rounds = [[start_many(system, folder) for system in systems]]
    else:  # in the first round, the peer unpacks its image
        rounds = [[live_once(system, folder, storage, template) for system in systems] for _ in range(ROUNDS[template] + 1)][1:]
    for name in rounds[0][0]:
        ours, theirs = (median(times[side][name] for times in rounds) for side in (0, 1))
        report(f"{case}: {name}, Atoll", ours, "ms")
        report(f"{case}: {name}, the peer", theirs, "ms")
        report(f"{case}: {name}, ratio", ours / theirs, "x", GOAL)


def mount_new(folder: str, clean_up: contextlib.ExitStack, *mkfs: str) -> None:
    """The file system lies in a file, so that the options and the other writers of the machine's own do not count."""
    image = f"{folder}.img"
    for command in (["truncate", "--size", "4G", image], [*mkfs, "-q", image],
                    ["mount", "--mkdir", "-o", "loop,nodiscard", image, folder]):
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    clean_up.callback(subprocess.run, ["umount", "--lazy", folder], check=True)


def set_up(folder: str, clean_up: contextlib.ExitStack) -> tuple[Atoll, Peer]:
    os.chmod(folder, 0o755)
    mount_new(f"{folder}/dir", clean_up, "mkfs.ext4", "-E", "lazy_itable_init=0")
    mount_new(f"{folder}/btrfs", clean_up, "mkfs.btrfs")
    env = NodeEnv()
    clean_up.callback(env.stop)
    subprocess.run(["ip", "link", "add", "vmbr0", "up", "type", "bridge"], check=True)
    clean_up.callback(lxd.unmount, f"{folder}/peer")
    daemon = lxd.Lxd(f"{folder}/peer")
    clean_up.callback(daemon.stop)
    clean_up.callback(block_sigterm)
    return Atoll(env, folder), Peer(daemon, folder)


def main() -> None:
    exit_on_sigterm()
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder, contextlib.ExitStack() as clean_up:
        systems = set_up(folder, clean_up)
        for case in sys.argv[2:] or CASES:
            measure(case, systems, folder)


if __name__ == "__main__":
    debian_template.build_template()
    isolate("--net")
    main()
