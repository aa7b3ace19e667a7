#!/usr/bin/python3
"""The zones that need the kernel's VLANs or VRFs, under systemd. Network namespaces stand in for guests and for the
other side of a switch. The two machines get the same configuration, so they need no cluster."""
import os
import unittest
from typing import Any, cast

import support_path  # noqa: F401
from support.lab import Lab
from support.rest import TaskError
from support.skips import require_root
from support.wait import wait_for

# Each bridge has an uplink to the namespace `far`.
BRIDGES = """ip netns add far
for name in plain aware; do
    ip link add up_$name up type veth peer name $name netns far; ip -n far link set $name up
    ip link add br_$name up type bridge; ip link set up_$name master br_$name
done
ip link set br_aware type bridge vlan_filtering 1; bridge vlan add dev up_aware vid 2-4094"""
OUTSIDE = """ip netns add world; ip link add wan up type veth peer name eth0 netns world; ip address add 198.51.100.1/24 dev wan
ip -n world address add 198.51.100.2/24 dev eth0; ip -n world link set eth0 up"""

lab = cast(Lab, None)


def setUpModule() -> None:
    global lab
    lab = Lab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
    unittest.addModuleCleanup(lab.down)
    lab.up(2, slow_clocks=True)


def shell(machine: int, script: str) -> str:
    return str(lab.machine(machine).run("set -e; " + script, timeout=300))


def create(machines: tuple[int, ...], path: str, /, **params: Any) -> None:
    for machine in machines:
        lab.rest(lab.machine(machine)).post(f"/cluster/sdn/{path}", **params)


def apply(*machines: int) -> None:
    tasks = [(rest, rest.put("/cluster/sdn")) for rest in (lab.rest(lab.machine(machine)) for machine in machines)]
    for rest, upid in tasks:
        try:
            rest.wait(upid, 400 / Lab.SLOW_CLOCK)
        except TaskError:
            print(*(shell(machine, "journalctl --unit frr --lines 60") for machine in machines), flush=True)
            raise


def add_guest(machine: int, name: str, vnet: str, address: str, gateway: str = "") -> None:
    """The port gets the bridge's MTU, as a real one does. A smaller MTU would lower that, until the agent corrects it."""
    shell(machine,
          f"ip netns add {name}; mtu=$(cat /sys/class/net/{vnet}/mtu); "
          f"ip link add g_{name} mtu $mtu master {vnet} up type veth peer name eth0 netns {name}; "
          f"ip -n {name} address add {address}/24 dev eth0; ip -n {name} link set eth0 mtu 1450 up; "
          + (f"ip -n {name} route add default via {gateway}" if gateway else ""))


def add_far_end(link: str, tags: list[str], address: str) -> None:
    """Stacks VLANs, such as "802.1ad id 31", on a link of the namespace `far`."""
    for tag in tags:
        parent, link = link, f"{link}.{tag.split()[-1]}"
        shell(1, f"ip -n far link add link {parent} name {link} up type vlan protocol {tag} || ip -n far link show {link}")
    shell(1, f"ip -n far address add {address}/24 dev {link}")


def reaches(machine: int, guest: str, address: str) -> bool:
    return "yes" in shell(machine, f"if ip netns exec {guest} ping -c 1 -w 4 {address}; then echo yes; fi")


class Zones(unittest.TestCase):
    def assert_settled(self, machine: int) -> None:
        """An apply without changes finds nothing to correct."""
        count = "journalctl --sync; journalctl -u atoll-sdn-agent -o cat | grep -c ' changes: '"
        before = shell(machine, count)
        apply(machine)
        self.assertEqual(shell(machine, count), before, shell(machine, "journalctl -u atoll-sdn-agent -o cat -n 3"))

    def test_vlan_and_qinq_zones_tag_their_frames(self) -> None:
        shell(1, BRIDGES)
        cases = [("plain", {"type": "vlan"}, 10, ["802.1q id 10"]), ("aware", {"type": "vlan"}, 20, ["802.1q id 20"]),
                 ("aware", {"type": "qinq", "tag": 30}, 5, ["802.1q id 30", "802.1q id 5"]),
                 ("plain", {"type": "qinq", "tag": 31, "vlan-protocol": "802.1ad"}, 5, ["802.1ad id 31", "802.1q id 5"]),
                 ("aware", {"type": "qinq", "tag": 32, "vlan-protocol": "802.1ad"}, None, ["802.1ad id 32"])]
        for number, (bridge, zone, tag, _) in enumerate(cases):
            create((1,), "zones", zone=f"zone{number}", bridge=f"br_{bridge}", **zone)
            create((1,), "vnets", vnet=f"net{number}", zone=f"zone{number}", tag=tag)
        create((1,), "vnets", vnet="trunk", zone="zone1", tag=21, vlanaware=1)
        apply(1)
        for number, (bridge, _, _, tags) in enumerate(cases):
            add_guest(1, f"g{number}", f"net{number}", f"10.40.{number}.1")
            add_far_end(bridge, tags, f"10.40.{number}.2")
            self.assertTrue(reaches(1, f"g{number}", f"10.40.{number}.2"), cases[number])
        add_guest(1, "stray", "net3", "10.40.2.3")
        self.assertFalse(reaches(1, "stray", "10.40.2.1"))
        add_guest(1, "tagged", "trunk", "10.40.9.1")
        shell(1, "bridge vlan add dev g_tagged vid 7 pvid untagged")
        add_far_end("aware", ["802.1q id 21", "802.1q id 7"], "10.40.9.2")
        self.assertTrue(reaches(1, "tagged", "10.40.9.2"))
        self.assert_settled(1)

    def test_evpn_routes_within_a_zone_and_through_its_exit_node(self) -> None:
        both = (1, 2)
        shell(1, OUTSIDE)
        create(both, "controllers", controller="evpn", type="evpn", asn=65000,
               peers=",".join(machine.address for machine in lab.machines()))
        for zone, vni in (("red", 100), ("blue", 200)):
            create(both, "zones", zone=zone, type="evpn", controller="evpn", exitnodes="l1",
                   mac=f"02:00:00:00:00:0{vni // 100}",
                   **{"vrf-vxlan": vni})
        for vnet, number in (("red1", 101), ("red2", 102), ("blue1", 201)):
            create(both, "vnets", vnet=vnet, zone=vnet[:-1], tag=number)
            create(both, f"vnets/{vnet}/subnets", type="subnet", subnet=f"10.50.{number}.0/24", gateway=f"10.50.{number}.1",
                   snat=1)
        apply(*both)
        guests = ((1, "near", "red1", 101), (2, "away", "red2", 102), (2, "other", "blue1", 201))
        for machine, name, vnet, number in guests:
            add_guest(machine, name, vnet, f"10.50.{number}.9", f"10.50.{number}.1")
            self.assertTrue(reaches(machine, name, f"10.50.{number}.1"))
        for machine, name, address in ((1, "near", "10.50.102.9"), (2, "away", "198.51.100.2"), (2, "other", "198.51.100.2"),
                                       (1, "near", "198.51.100.2")):
            wait_for(f"an answer from {address} in {name}", 120 / Lab.SLOW_CLOCK, lambda: reaches(machine, name, address))
        self.assertFalse(reaches(1, "near", "10.50.201.9") or reaches(2, "other", "10.50.102.9"))
        rest = lab.rest(lab.machine(2))
        self.assertIn("0.0.0.0/0", [row["ip"] for row in rest.get("/nodes/l2/sdn/zones/red/ip-vrf")])
        self.assertIn(("10.50.101.9", lab.machine(1).address),
                      [(row["ip"], row["nexthop"]) for row in rest.get("/nodes/l2/sdn/vnets/red1/mac-vrf")])
        self.assert_settled(2)


if __name__ == "__main__":
    require_root("the lab")
    unittest.main(verbosity=2, warnings="ignore")
