#!/usr/bin/python3
"""Clusters of one, three and five nodes: a change through REST compared with a plain etcd put, the time until all nodes show
it, and the outage that clients see when a node fails.

usage: bench_cluster.py [BUILD_FOLDER]     a release build (build/release); needs root; starts a testbed

Prints one line per figure. The machine should be otherwise idle, because all nodes share its processors."""
import os
import sys
import threading
import time
from statistics import median

import support_path  # noqa: F401
from support.node import ALL_SERVICES
from support.paths import BUILD, binary
from support.rest import ApiError
from support.testbed import Testbed
from measure import Client, block_sigterm, cpu_seconds, exit_on_sigterm, report

SIZES = [1, 3, 5]
WRITES = 200
SHOWN = 40
IDLE_S = 30
IDLE_GOAL_PERCENT = 1.5
LOSSES = 5
QUIET_S = 12  # recovery time between two failures


def down(testbed):
    block_sigterm()
    testbed.down()
    exit_on_sigterm()


def client(testbed, which):
    rest = testbed.rest(which)
    return Client(rest.host, rest.port, rest.context, rest.token)


def bare(testbed):
    """Microseconds of a put into the first node's etcd, by the same client library, inside that node."""
    folder = os.path.join(testbed.node(1).state_dir, "config-store", "etcd")
    done = testbed.exec(1, binary("bench_etcd_put"), f"{testbed.address(1)}:2379",
                        *[os.path.join(folder, name) for name in ("ca.pem", "node.pem", "node.key")], str(WRITES))
    return float(done.stdout)


def idle(testbed):
    time.sleep(QUIET_S)
    pids = [row["pid"] for which in testbed.numbers() for row in testbed.node(which).services()
            if row["name"].removeprefix("atoll-") in ALL_SERVICES]
    before = sum(map(cpu_seconds, pids))
    time.sleep(IDLE_S)
    percent = (sum(map(cpu_seconds, pids)) - before) / IDLE_S * 100
    report("3 nodes: the services of an idle node, of one processor", percent / 3, "%", IDLE_GOAL_PERCENT)


def commits(size, testbed):
    first = client(testbed, 1)
    first.call("POST", "/pools?poolid=bench")
    raw, ours = [], []
    for turn in range(3):
        raw.append(bare(testbed) / 1000)
        for i in range(WRITES):
            begin = time.perf_counter()
            first.call("PUT", f"/pools/bench?comment=text{turn}.{i}")
            ours.append((time.perf_counter() - begin) * 1000)
    count = len(ours)
    raw, ours = median(raw), median(ours)
    report(f"{size} nodes: a put of 1 KiB into bare etcd, median", raw, "ms")
    report(f"{size} nodes: a pool changed through REST, median of {count}", ours, "ms")
    report(f"{size} nodes: ratio", ours / raw, "x", guarded=True)


def until_shown(size, testbed):
    """Measures from the request on the first node until every node, queried in turn, returns the new text."""
    clients = [client(testbed, which) for which in testbed.numbers()]
    took = []
    for i in range(SHOWN):
        text = f"shown{i}"
        begin = time.perf_counter()
        clients[0].call("PUT", f"/pools/bench?comment={text}")
        for each in clients:
            while each.call("GET", "/pools/bench").get("comment") != text:
                pass
        took.append((time.perf_counter() - begin) * 1000)
    report(f"{size} nodes: a change until the last node showed it, median of {SHOWN}", median(took), "ms")
    report(f"{size} nodes: the same, longest", max(took), "ms")


class Poller(threading.Thread):
    """Repeats a request to one node and records the longest time without a success."""

    def __init__(self, testbed, which, ask):
        super().__init__(daemon=True)
        self.rest = testbed.rest(which)
        self.rest.timeout = 5
        self.ask, self.ended = ask, threading.Event()
        self.last, self.gap, self.number = time.monotonic(), 0, 0

    def run(self):
        while not self.ended.is_set():
            self.number += 1
            try:
                self.ask(self.rest, self.number)
            except (ApiError, OSError):
                time.sleep(0.01)
                continue
            now = time.monotonic()
            self.gap = max(self.gap, now - self.last)
            self.last = now
            time.sleep(0.005)


def lose(testbed, which):
    """Powers a node off. Returns the longest gaps of reads and of writes on the other nodes, in seconds."""
    others = [i for i in testbed.numbers() if i != which]
    reads = [Poller(testbed, i, lambda rest, _n: rest.get("/cluster/resources")) for i in others]
    writes = [Poller(testbed, i, lambda rest, n: rest.put("/pools/bench", comment=f"{n}")) for i in others]
    for poller in reads + writes:
        poller.start()
    time.sleep(2)
    for poller in reads + writes:
        poller.gap = 0
    testbed.power_off(which)
    time.sleep(8)
    for poller in reads + writes:
        poller.ended.set()
        poller.join()
    testbed.power_on(which)
    time.sleep(QUIET_S)
    return max(poller.gap for poller in reads), max(poller.gap for poller in writes)


def losses(testbed):
    gaps = [lose(testbed, 1 + turn % 3) for turn in range(LOSSES)]
    report(f"3 nodes, one lost: longest gap of reads on the others, median of {LOSSES}",
           median(g[0] for g in gaps) * 1000, "ms")
    report("the same, longest", max(g[0] for g in gaps) * 1000, "ms")
    report(f"3 nodes, one lost: writes resume after, median of {LOSSES}", median(g[1] for g in gaps) * 1000, "ms")
    report("the same, longest", max(g[1] for g in gaps) * 1000, "ms", guarded=True)


def bench(size):
    testbed = Testbed(f"benchc{os.getpid()}", BUILD)
    try:
        testbed.up(size)
        testbed.make_cluster()
        commits(size, testbed)
        until_shown(size, testbed)
        if size == 3:
            idle(testbed)
            losses(testbed)
    finally:
        down(testbed)


def main():
    exit_on_sigterm()
    for size in SIZES:
        bench(size)
    return 0


if __name__ == "__main__":
    sys.exit(main())
