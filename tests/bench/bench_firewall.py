#!/usr/bin/python3
"""The firewall of a node with 1,000 guest ports: loading against nft -f, one change, a large set, and throughput.

usage: bench_firewall.py BUILD-DIR     a release build; root."""
import ipaddress
import json
import os
import statistics
import sys
import time
from collections.abc import Callable

import support_path  # noqa: F401
from support.commands import run
from support.testbed import Testbed
from support.wait import wait_for
from measure import exit_on_sigterm, report

GUESTS = range(1000, 2000)
RULES = 20
ADDRESSES = 100_000
ROUNDS = 5
OPTIONS = "/cluster/firewall/options"
REPLACE = """text=$(cat); for round in $(seq 21); do
start=$(date +%s%N); echo "$text" | nft -f -; echo $(($(date +%s%N) - start)); done"""
SENDER, RECEIVER = GUESTS[:2]


def seconds_of(work: Callable[[], object]) -> float:
    start = time.monotonic()
    work()
    return time.monotonic() - start


def shell(testbed: Testbed, script: str, text_in: str | None = None) -> str:
    return testbed.exec(1, "sh", "-ec", script, text_in=text_in).stdout


def mac_of(vmid: int) -> str:
    return f"BC:24:11:00:{vmid >> 8:02X}:{vmid & 255:02X}"


def files_of(vmid: int) -> dict[str, str]:
    """Only the last rule admits iperf3."""
    rules = [f"IN ACCEPT -source 10.{number}.{vmid % 250}.0/24 -p tcp -dport {vmid + number}" for number in range(1, RULES)]
    return {f"nodes/n1/lxc/{vmid}.conf": f"net0: name=eth0,bridge=vmbr0,firewall=1,hwaddr={mac_of(vmid)}\n",
            f"firewall/{vmid}.fw": "\n".join(["[OPTIONS]", "enable: 1", "[RULES]", *rules, "IN ACCEPT -p tcp -dport 5201", ""])}


def add_guests(testbed: Testbed) -> None:
    """The agent adopts veth pairs that have the names of the guests' ports, so no container has to run."""
    for first in range(0, len(GUESTS), 25):
        testbed.atoll(1, "store", "transact", *(f"--operation=kind=put,path={path},content={text.encode().hex()}"
                                                for vmid in GUESTS[first:first + 25] for path, text in files_of(vmid).items()))
    shell(testbed, "ip -batch -", "".join(
        f"link add veth{vmid}i0 master vmbr0 up type veth peer name peer{vmid} address {mac_of(vmid)}\n" for vmid in GUESTS))
    shell(testbed, "mkdir -p /run/netns; mount -t tmpfs tmpfs /run/netns")
    for vmid in (SENDER, RECEIVER):
        shell(testbed, f"ip netns add g{vmid}; ip link set peer{vmid} netns g{vmid} up; "
                       f"ip -n g{vmid} address add 10.99.0.{vmid % 100 + 1}/24 dev peer{vmid}")
    testbed.rest(1).put(OPTIONS, enable=1, policy_in="ACCEPT")
    wait_for("the chains of all guests", 300, lambda: is_loaded(testbed), 1)


def is_loaded(testbed: Testbed) -> bool:
    ruleset = testbed.rest(1).get("/nodes/n1/firewall/ruleset")
    return all(f"veth{vmid}i0" in ruleset for vmid in GUESTS)


def last_chain(testbed: Testbed) -> str:
    """Returns the family, the table and the name of the last guest's incoming chain."""
    name = f"veth{GUESTS[-1]}i0-IN"
    chains = [row["chain"] for row in json.loads(shell(testbed, "nft -j list chains bridge"))["nftables"] if "chain" in row]
    return next(f"bridge {chain['table']} {name}" for chain in chains if chain["name"] == name)


def measure_loading(testbed: Testbed) -> None:
    """The agent answers a change after it has loaded the rules of its own node."""
    rest, raw, ours = testbed.rest(1), [], []
    ruleset = rest.get("/nodes/n1/firewall/ruleset")
    for _ in range(ROUNDS):
        rest.put(OPTIONS, enable=0)
        raw.append(seconds_of(lambda: run("unshare", "--net", "nft", "-f", "-", text_in=ruleset, timeout=300)))
        ours.append(seconds_of(lambda: rest.put(OPTIONS, enable=1)))
        assert "dport 5201" in shell(testbed, f"nft list chain {last_chain(testbed)}")
    report("1,000 guests with nft -f", statistics.median(raw), "s")
    report("1,000 guests through REST", statistics.median(ours), "s")
    report("1,000 guests, REST / nft -f", statistics.median(ours) / statistics.median(raw), "x", 1.2)


def measure_change(testbed: Testbed) -> None:
    rest, rule = testbed.rest(1), f"/nodes/n1/lxc/{GUESTS[-1]}/firewall/rules/0"
    times = [seconds_of(lambda: rest.put(rule, dport=port)) for port in range(7000, 7021)]
    assert "dport 7020" in shell(testbed, f"nft list chain {last_chain(testbed)}")
    chain = shell(testbed, f"nft list chain {last_chain(testbed)}")
    raw = shell(testbed, REPLACE, f"flush chain {last_chain(testbed)}\n{chain}")
    theirs, ours = statistics.median(int(word) for word in raw.split()) / 1e6, statistics.median(times) * 1000
    report("one guest's change with nft -f", theirs, "ms")
    report("one guest's change through REST", ours, "ms")
    report("one guest's change, REST / nft -f", ours / theirs, "x", 0.5)


def bits_per_second(testbed: Testbed, enable: int) -> float:
    testbed.rest(1).put(OPTIONS, enable=enable)
    answer = shell(testbed, f"ip netns exec g{RECEIVER} iperf3 -s -1 >/dev/null & sleep 0.5; "
                            f"ip netns exec g{SENDER} iperf3 -c 10.99.0.2 -t 3 -J; wait")
    return float(json.loads(answer)["end"]["sum_received"]["bits_per_second"])


def measure_throughput(testbed: Testbed) -> None:
    pairs = [(bits_per_second(testbed, 0), bits_per_second(testbed, 1)) for _ in range(ROUNDS)]
    report("throughput without the firewall", statistics.median(off for off, _ in pairs) / 1e9, "Gbit/s")
    report("time for a byte, with / without the firewall", statistics.median(off / on for off, on in pairs), "x", guarded=True)


def measure_set(testbed: Testbed) -> None:
    """No two addresses are adjacent, so none merge into a range."""
    first, rest, place = ipaddress.ip_address("1.0.0.0"), testbed.rest(1), f"/nodes/n1/lxc/{GUESTS[-1]}/firewall"
    entries = "".join(f"{first + 2 * number}\n" for number in range(ADDRESSES))
    rest.post("/cluster/firewall/ipset", name="big")
    rest.post(f"{place}/rules", type="in", action="DROP", source="+dc/big", enable=1)
    text = f"[OPTIONS]\nenable: 1\npolicy_in: ACCEPT\n[IPSET big]\n{entries}"
    seconds = seconds_of(lambda: (testbed.atoll(1, "store", "put", "firewall/cluster.fw", "-", text_in=text),
                                  rest.get(f"{place}/options")))
    assert str(first + 2 * (ADDRESSES - 1)) in shell(testbed, "nft list sets bridge")
    report("a set of 100,000 addresses, stored and loaded", seconds, "s", guarded=True)


def main() -> int:
    exit_on_sigterm()
    testbed = Testbed("bench" + os.urandom(3).hex(), sys.argv[1])
    try:
        testbed.up(1)
        add_guests(testbed)
        for measure in (measure_loading, measure_change, measure_throughput, measure_set):
            measure(testbed)
    finally:
        testbed.down()
    return 0


if __name__ == "__main__":
    sys.exit(main())
