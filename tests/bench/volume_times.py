#!/usr/bin/python3
"""volume_times.py NODE STORAGE TYPE PLACE: times the changes of a volume on this node against the type's own program.

It also makes fifty linked clones at once, and deletes volumes into the bin.
The API token is on standard input. PLACE is the folder, dataset or thin pool."""
import concurrent.futures
import os
import ssl
import subprocess
import sys
import time
from collections.abc import Callable
from statistics import median
from typing import Any

from measure import Client, report

ROUNDS, CLONES = 7, 50
POLL_S = float(os.environ.get("POLL_S", 0.005))
# {0} is the place, {1} the round, and {2} the volume group. Each command ends when its change is durable.
PEERS = {
    "btrfs": {"create": "btrfs subvolume create {0}/peer{1} && truncate -s 16M {0}/peer{1}/disk && btrfs filesystem sync {0}",
              "snapshot": "btrfs subvolume snapshot -r {0}/peer0 {0}/snap{1}",
              "clone": "btrfs subvolume snapshot {0}/snap0 {0}/clone{1}",
              "delete": "btrfs subvolume delete -c {0}/clone{1}"},
    "zfspool": {"create": "zfs create -s -V 16M {0}/peer{1}", "snapshot": "zfs snapshot {0}/peer0@s{1}",
                "clone": "zfs clone {0}/peer0@s0 {0}/clone{1}", "delete": "zfs destroy {0}/clone{1}"},
    "lvmthin": {"create": "lvcreate -V 16M -T {0} -n peer{1}", "snapshot": "lvcreate -s -pr -n snap{1} {2}/peer0",
                "clone": "lvcreate -s -n clone{1} {2}/snap0", "delete": "lvremove -y {2}/clone{1}"},
}


def time_ms(action: Callable[..., Any], *arguments: str) -> float:
    began = time.perf_counter()
    action(*arguments)
    return (time.perf_counter() - began) * 1000


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True, stdout=subprocess.DEVNULL)


class Node:
    def __init__(self, name: str, token: str) -> None:
        self.name = name
        self.client = Client(os.environ.get("ADDRESS", "127.0.0.1"), 8006, ssl._create_unverified_context(), token)

    def begin(self, method: str, path: str) -> Any:
        return self.client.call(method, f"/nodes/{self.name}/{path}")

    def call(self, method: str, path: str) -> None:
        answer = self.begin(method, path)
        if str(answer).startswith("UPID:"):
            self.client.wait(self.name, answer, POLL_S)


def compare(title: str, ours: float, theirs: float) -> None:
    report(f"{title}: Atoll", ours, "ms")
    report(f"{title}: its program", theirs, "ms")
    report(f"{title}: ratio", ours / theirs, "x", guarded=True)


def time_bin_ms(node: Node, create: tuple[str, str], delete: tuple[str, str]) -> float:
    node.client.call("PUT", "/cluster/options", bin=3)
    for number in range(ROUNDS):
        node.call(create[0], create[1].format(number))
    return median(time_ms(node.call, delete[0], delete[1].format(number)) for number in range(ROUNDS))


def main(name: str, storage: str, kind: str, place: str) -> int:
    token = sys.stdin.read().strip()
    node = Node(name, token)
    plain = 1000 * (1 + list(PEERS).index(kind))  # each type has its own guests, which stay
    template, clones = plain + 1, range(plain + 100, plain + 100 + CLONES)
    disk = "900%2Fvm-900-disk-{}.raw" if kind == "btrfs" else "vm-900-disk-{}"
    changes = {"create": ("POST", f"storage/{storage}/content?vmid=900&size=16M&filename={disk.split('%2F')[-1]}"),
               "snapshot": ("POST", f"qemu/{plain}/snapshot?snapname=snap{{}}"),
               "clone": ("POST", f"qemu/{template}/clone?newid={plain // 10 + 1}{{}}"),
               "delete": ("DELETE", f"storage/{storage}/content/{disk}")}
    has_bin = node.client.offers("/cluster/bin")  # an older commit has none
    if has_bin:
        node.client.call("PUT", "/cluster/options", bin=0)
    for vmid in (plain, template):
        node.call("POST", f"qemu?vmid={vmid}&scsi0={storage}:0.015625")
    node.call("POST", f"qemu/{template}/template")
    peer_ms = {}
    for change, (method, path) in changes.items():
        node.client.renew()
        pairs = [(time_ms(node.call, method, path.format(number)),
                  time_ms(shell, PEERS[kind][change].format(place, number, place.split("/")[0]))) for number in range(ROUNDS)]
        ours, peer_ms[change] = (median(times) for times in zip(*pairs))
        compare(f"{kind} {change}", ours, peer_ms[change])
    began = time.perf_counter()
    with concurrent.futures.ThreadPoolExecutor(CLONES) as pool:
        upids = list(pool.map(lambda vmid: Node(name, token).begin("POST", f"qemu/{template}/clone?newid={vmid}"), clones))
    node.client.renew()
    for upid in upids:  # fifty clients that poll would take more processor time than the clones
        node.client.wait(name, upid, POLL_S)
    report(f"{kind}: {CLONES} linked clones at once", time.perf_counter() - began, "s")
    owners = [row["vmid"] for row in node.begin("GET", f"storage/{storage}/content")]
    assert sorted(vmid for vmid in owners if vmid in clones) == list(clones), owners
    if has_bin:  # last, because storage-agent watches a storage that holds entries
        compare(f"{kind} delete into the bin", time_bin_ms(node, changes["create"], changes["delete"]), peer_ms["delete"])
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
