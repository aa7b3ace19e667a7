#!/usr/bin/python3
"""An undo against the direct calls that do the same, with a short and with a long record of changes.

usage: bench_undo.py BUILD-DIR     needs root; uses private namespaces and folders"""
import sys
import time
from collections.abc import Callable
from statistics import median

import support_path  # noqa: F401
from support.node import NodeEnv
from measure import Client, report

ROUNDS, LONG_RECORD = 9, 5000


def timed(prepare: Callable[[], object], work: Callable[[], object]) -> float:
    times = []
    for _ in range(ROUNDS):
        prepare()
        begin = time.monotonic()
        work()
        times.append((time.monotonic() - begin) * 1000)
    return median(times)


def measure(env: NodeEnv, client: Client, record: str) -> None:
    def task(verb: str, path: str) -> None:
        client.wait(env.name, client.call(verb, path))

    def set_cores(count: int) -> None:
        client.call("PUT", env.path("qemu/100/config"), cores=count)

    cases: dict[str, tuple[Callable[[], object], Callable[[], object]]] = {
        "a setting": (lambda: set_cores(2), lambda: set_cores(1)),
        "a deletion": (lambda: task("DELETE", env.path("qemu/100")), lambda: task("POST", "/cluster/bin/100/restore"))}
    for name, (mistake, direct) in cases.items():
        client.renew()
        plain, undo = timed(mistake, direct), timed(mistake, lambda: task("POST", "/cluster/undo"))
        report(f"{record}, {name}: the direct call", plain, "ms")
        report(f"{record}, {name}: undo through REST", undo, "ms", guarded=True)
        report(f"{record}, {name}: ratio", undo / plain, "x")
    report(f"{record}, a deletion: atoll undo",
           timed(lambda: env.atoll("vm", "delete", "100"), lambda: env.atoll("undo")), "ms", guarded=True)


def main() -> int:
    env = NodeEnv()
    try:
        env.set_up_storage()
        env.rest.put("/cluster/options", bin=3)
        client = Client(env.rest.host, env.rest.port, env.rest.context, env.token)
        client.wait(env.name, client.call("POST", env.path("qemu"), vmid=100, cores=1, scsi0="local:1"))
        measure(env, client, "new node")
        client.renew()
        for number in range(LONG_RECORD):
            client.call("PUT", env.path("qemu/100/config"), description=number)
        measure(env, client, f"after {LONG_RECORD} changes")
    finally:
        env.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
