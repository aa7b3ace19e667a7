#!/usr/bin/python3
"""Times everyday operations on containers, against LXD or Incus. bench_everyday.py sets the two systems up.

Each system is called through its API over an open connection, until the operation has ended. They take turns. The containers
are unprivileged, and have the same files and the same size.

usage in a lab machine: everyday.py NODE TEMPLATE=FILE...     The API token is on standard input. The volume groups are `atoll`
and `peer`, and Atoll's storage is `lvmthin`."""
import contextlib
import os
import ssl
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from statistics import median
from typing import Any, NamedTuple

import lxd
from measure import Client, report

GOAL = 0.5
SIZE_GIB = 4
MANY = 100
INTO_BIN = "delete into the bin"

Steps = dict[str, Callable[[], Any]]  # each begins an operation


class Case(NamedTuple):
    storage: str
    template: str
    rounds: int
    folder: str  # its file system is synced before each step
    pause_s: float = 0.15  # for the work that either system does after its answer
    boot_s: float = 2  # a container with Debian boots, or Atoll generates the SSH key for the next one


class Atoll:
    def __init__(self, client: Client, node: str, templates: Mapping[str, str]) -> None:
        self.client, self.node, self.templates, self.path = client, node, templates, f"/nodes/{node}/lxc"
        self.has_bin = client.offers("/cluster/bin")  # an older commit has none
        if self.has_bin:
            client.call("PUT", "/cluster/options", bin=0)

    def renew(self) -> None:
        self.client.renew()

    def finish(self, answer: Any) -> None:
        if isinstance(answer, str):
            self.client.wait(self.node, answer)

    def count_running(self) -> int:
        return sum(row["status"] == "running" for row in self.client.call("GET", self.path))

    def delete_and_bring_back(self, case: Case, delete: Callable[[], Any]) -> float:
        """Returns the time of the deletion. The bin is off and empty afterwards."""
        self.renew()
        self.client.call("PUT", "/cluster/options", bin=3)
        took = time_ms(self, case, delete)
        entry, = self.client.call("GET", "/cluster/bin")
        self.finish(self.client.call("POST", f"/cluster/bin/{entry['entry']}/restore"))
        self.client.call("PUT", "/cluster/options", bin=0)
        return took

    def steps(self, number: int, case: Case) -> Steps:
        def step(method: str, path: str, **form: object) -> Callable[[], Any]:
            return lambda: self.client.call(method, self.path + path, **form)

        return {"create": step("POST", "", vmid=number, memory=128, unprivileged=1, rootfs=f"{case.storage}:{SIZE_GIB}",
                               ostemplate=f"local:vztmpl/{os.path.basename(self.templates[case.template])}",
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
    def __init__(self, daemon: lxd.Lxd, templates: Mapping[str, str], pools: Mapping[str, tuple[str, dict[str, str]]]) -> None:
        self.daemon = daemon
        self.images = {name: daemon.add_image(path) for name, path in templates.items()}
        for name, (driver, config) in pools.items():
            daemon.call("POST", "/1.0/storage-pools", {"name": name, "driver": driver, "config": config})

    def renew(self) -> None:
        self.daemon.call("GET", "/")

    def finish(self, answer: Any) -> None:
        with contextlib.suppress(lxd.Missing):  # it forgets an operation soon after its end, so start_many() counts them
            self.daemon.finish(answer)

    def count_running(self) -> int:
        return sum(row["status"] == "Running" for row in self.daemon.call("GET", "/1.0/instances?recursion=1"))

    def steps(self, number: int, case: Case) -> Steps:
        def step(method: str, path: str, **body: object) -> Callable[[], Any]:
            return lambda: self.daemon.begin(method, "/1.0/instances" + path, body or None)

        name = f"{lxd.NAME}{number}"
        return {"create": step("POST", "", name=name, source={"type": "image", "fingerprint": self.images[case.template]},
                               config={"limits.memory": "128MiB"},
                               devices={"root": {"type": "disk", "path": "/", "pool": case.storage, "size": f"{SIZE_GIB}GiB"},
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


def time_ms(system: Atoll | Peer, case: Case, *steps: Callable[[], Any]) -> float:
    """Begins all steps, and waits for their ends. Neither system pays for what the other has left in the page cache."""
    subprocess.run(["sync", "--file-system", case.folder], check=True)
    time.sleep(case.pause_s)
    system.renew()
    begin = time.perf_counter()
    for answer in [step() for step in steps]:
        system.finish(answer)
    return (time.perf_counter() - begin) * 1000


def live_once(system: Atoll | Peer, case: Case) -> dict[str, float]:
    times = {}
    for name, step in system.steps(200, case).items():
        if name == "delete" and isinstance(system, Atoll) and system.has_bin:
            times[INTO_BIN] = system.delete_and_bring_back(case, step)
        times[name] = time_ms(system, case, step)
        if case.template == "debian" and name in ("create", "start", "clone"):
            time.sleep(case.boot_s)
    system.finish(system.steps(201, case)["delete"]())
    return times


def start_many(system: Atoll | Peer, case: Case) -> dict[str, float]:
    containers = [system.steps(1000 + i, case) for i in range(MANY)]
    system.renew()
    for steps in containers:
        system.finish(steps["create"]())
    took = time_ms(system, case, *(steps["start"] for steps in containers))
    if (running := system.count_running()) != MANY:
        sys.exit(f"only {running} of {MANY} containers run")
    for name in ("stop", "delete"):
        for first in range(0, MANY, 10):
            time_ms(system, case, *(steps[name] for steps in containers[first:first + 10]))
    return {f"start {MANY} at once": took}


def compare(title: str, rounds: list[list[dict[str, float]]]) -> None:
    """The peer has no bin, so its deletion is the reference for both of Atoll's."""
    for name in rounds[0][0]:
        ours = median(times[0][name] for times in rounds)
        theirs = median(times[1]["delete" if name == INTO_BIN else name] for times in rounds)
        report(f"{title}: {name}, Atoll", ours, "ms")
        report(f"{title}: {name}, the peer", theirs, "ms")
        report(f"{title}: {name}, ratio", ours / theirs, "x", GOAL)


def measure(case: Case, systems: tuple[Atoll, Peer]) -> None:
    """The first round does not count, because both systems then unpack their template."""
    rounds = [[live_once(system, case) for system in systems] for _ in range(case.rounds + 1)]
    compare(f"{case.storage}-{case.template}", rounds[1:])


def measure_in_machine(node: str, templates: dict[str, str]) -> None:
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    atoll = Atoll(Client("127.0.0.1", 8006, context, sys.stdin.read().strip()), node, templates)
    with contextlib.ExitStack() as clean_up:
        daemon = lxd.Lxd("/srv/peer", start_s=600)
        clean_up.callback(daemon.stop)
        peer = Peer(daemon, templates, {"lvmthin": ("lvm", {"source": "peer", "lvm.thinpool_name": "thin"})})
        for template in templates:
            measure(Case("lvmthin", template, rounds=3, folder="/", boot_s=8), (atoll, peer))


if __name__ == "__main__":
    measure_in_machine(sys.argv[1], dict(word.split("=") for word in sys.argv[2:]))
