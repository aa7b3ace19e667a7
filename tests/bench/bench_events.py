#!/usr/bin/python3
"""One hundred subscribers of server-sent events, ten of them stuck, while every fake guest gets a new name every ten seconds.
The other subscribers must receive every name, and the gateway's memory must stay bounded.

usage: bench_events.py [BUILD_FOLDER [GUESTS ROUNDS]]     default: build/release 10000 9; needs root

Prints one line per figure, with its goal if it has one."""
import socket
import sys
import threading
import time

import support_path  # noqa: F401
from support.events import open_stream
from support.node import NodeEnv
from support.wait import wait_for_api, wait_until
from measure import block_sigterm, cpu_seconds, exit_on_sigterm, pss_mib, report

READERS, STUCK = 90, 10
PERIOD_S = 10
BATCH = 100  # files in a transaction
FIRST_ID = 10000


class Reader(threading.Thread):
    """Counts new names and resets without parsing JSON, so that one process can play all subscribers."""

    def __init__(self, env: NodeEnv) -> None:
        super().__init__(daemon=True)
        self.answer = open_stream(env.rest, "topic=guest")[1]
        self.names = self.resets = 0
        self.start()

    def run(self) -> None:
        rest = b""
        while data := self.answer.read1(1 << 20):
            lines, _, rest = (rest + data).rpartition(b"\n")
            self.names += lines.count(b'"name":"round')
            self.resets += lines.count(b"event: reset")


def rename(env: NodeEnv, vmids: range, name: str) -> None:
    content = f"memory: 64\nname: {name}\n".encode().hex()
    operations = [f"--operation=kind=put,path=nodes/{env.name}/qemu-server/{vmid}.conf,content={content}" for vmid in vmids]
    env.atoll("store", "transact", *operations)


def measure(env: NodeEnv, guests: int, rounds: int) -> None:
    batches = [range(FIRST_ID, FIRST_ID + guests)[at:at + BATCH] for at in range(0, guests, BATCH)]
    for batch in batches:
        rename(env, batch, "new")
    wait_for_api("all guests to run", 60, lambda: guests == sum(
        row["status"] == "running" for row in env.rest.get("/cluster/resources", type="vm")), 1)
    pids = {name: env.pid(name) for name in ("api-gateway", "config-store")}
    before = peak = pss_mib(pids["api-gateway"])
    readers = [Reader(env) for _ in range(READERS)]
    stuck = [open_stream(env.rest) for _ in range(STUCK)]
    for sock, _ in stuck:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    cpu = {name: cpu_seconds(pid) for name, pid in pids.items()}
    begin = time.monotonic()
    for step in range(rounds * len(batches)):
        time.sleep(max(0.0, begin + step * PERIOD_S / len(batches) - time.monotonic()))
        rename(env, batches[step % len(batches)], f"round{step // len(batches)}")
        peak = max(peak, pss_mib(pids["api-gateway"]))
    sent = time.monotonic()
    wait_until(60, lambda: all(reader.names >= guests * rounds for reader in readers), 0.005)
    end = time.monotonic()
    report(f"changes per second, {guests} guests", guests * rounds / (sent - begin), "")
    wrong, resets = sum(abs(guests * rounds - r.names) for r in readers), sum(reader.resets for reader in readers)
    if wrong or resets:
        raise SystemExit(f"{READERS} readers lost or repeated {wrong} changes, and were reset {resets} times")
    report("time until all readers have the last change", (end - sent) * 1000, "ms")
    report("api-gateway before the subscriptions (PSS)", before, "MiB")
    report(f"api-gateway, largest growth with {STUCK} stuck subscribers (PSS)", peak - before, "MiB", guarded=True)
    report("config-store at the end (PSS)", pss_mib(pids["config-store"]), "MiB")
    for name, pid in pids.items():
        report(f"{name}, share of a core", (cpu_seconds(pid) - cpu[name]) / (end - begin) * 100, "%")


def main() -> int:
    exit_on_sigterm()
    guests, rounds = map(int, sys.argv[2:4] or (10000, 9))
    env = NodeEnv("events", extra={"compute-agent": ["--driver", "fake", "--lxc-driver", "fake", "--fake-guests", str(guests),
                                                     "--fake-first", str(FIRST_ID)]})
    try:
        measure(env, guests, rounds)
    finally:
        block_sigterm()
        env.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
