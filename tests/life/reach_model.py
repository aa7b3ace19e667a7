"""Who reaches whom, as the manual says it. This module does no I/O."""
import ipaddress
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

NODES = (1, 2, 3)
GUEST_PORTS = (22, 80)
API_PORT, ETCD_PORT, OTHER_PORT = NODE_PORTS = (8006, 2379, 9100)


class Network(NamedTuple):
    prefix: str  # of its /24; the gateway has the first address
    spans_nodes: bool
    has_gateway: bool
    has_dhcp: bool
    zone: str  # "" for a bridge of the nodes


NETWORKS = {"vmbr0": Network("10.10.10", False, True, False, ""),
            "home": Network("10.21.0", False, True, True, "home"),  # a simple zone with NAT
            "lab": Network("10.22.0", True, True, True, "lab"),  # a private network: VXLAN with NAT
            "wide": Network("10.23.0", True, False, False, "wide")}  # plain VXLAN
PRIVATE = "lab"


class Rule(NamedTuple):
    type: str
    action: str
    peer: str  # the destination of an outgoing rule, and the source of others; "" for any
    port: int  # 0 for any


@dataclass
class Filter:
    """One file of the firewall."""
    is_on: bool = True
    policies: dict[str, str] = field(default_factory=lambda: {"in": "DROP", "out": "ACCEPT", "forward": "ACCEPT"})
    rules: list[Rule] = field(default_factory=list)


@dataclass
class Guest:
    vmid: int
    kind: str
    node: int
    pool: str  # also the name of its tenant
    network: str
    address: str  # "" until the IPAM has given it one
    is_dynamic: bool = False
    has_flag: bool = True
    is_running: bool = True
    has_pending_interface: bool = False  # the IPAM may already hold its address
    tags: tuple[str, ...] = ()
    filter: Filter = field(default_factory=Filter)


End = Guest | int  # or the number of a node


class Connection(NamedTuple):
    sender: End
    receiver: End
    port: int


def node_address(node: int) -> str:
    return f"10.77.0.{node}"


def address_of(end: End) -> str:
    return end.address if isinstance(end, Guest) else node_address(end)


def name_of(end: End) -> str:
    return str(end.vmid) if isinstance(end, Guest) else f"n{end}"


@dataclass
class Model:
    guests: dict[int, Guest] = field(default_factory=dict)
    cluster: Filter = field(default_factory=Filter)
    vnets: dict[str, Filter] = field(default_factory=lambda: {name: Filter() for name in NETWORKS if NETWORKS[name].zone})
    isolated: set[str] = field(default_factory=set)

    def running(self) -> list[Guest]:
        return [guest for guest in self.guests.values() if guest.is_running]

    def connections(self) -> Iterator[Connection]:
        for guest in self.running():
            for other in self.running():
                yield from (Connection(guest, other, port) for port in GUEST_PORTS if other is not guest)
            for node in NODES:
                yield from (Connection(guest, node, port) for port in NODE_PORTS)
                yield Connection(node, guest, GUEST_PORTS[guest.vmid % 2])

    def covers(self, peer: str, address: str) -> bool:
        kind, _, name = peer.partition("/")
        holders = [guest for guest in self.guests.values() if guest.address == address]
        if kind == "+tag":
            return any(name in guest.tags for guest in holders)
        if kind == "+pool":
            return any(guest.pool == name for guest in holders)
        if kind == "+sdn":
            return address.startswith(NETWORKS[name.removesuffix("-all")].prefix + ".")
        return not peer or ipaddress.ip_address(address) in ipaddress.ip_network(peer)

    def first_action(self, rules: list[Rule], direction: str, peer: str, port: int) -> str | None:
        return next((rule.action for rule in rules
                     if rule.type == direction and rule.port in (0, port) and self.covers(rule.peer, peer)), None)

    def passes(self, own: Filter, direction: str, peer: str, port: int) -> bool:
        action = self.first_action(own.rules, direction, peer, port) or own.policies[direction]
        return not (self.cluster.is_on and own.is_on) or action == "ACCEPT"

    def passes_guest(self, guest: Guest, direction: str, peer: str, port: int) -> bool:
        return not guest.has_flag or self.passes(guest.filter, direction, peer, port)

    def passes_vnet(self, network: str, source: str, port: int) -> bool:
        return network not in self.vnets or self.passes(self.vnets[network], "forward", source, port)

    def enters_node(self, source: str, port: int) -> bool:
        is_cluster_traffic = source in map(node_address, NODES) and port in (API_PORT, ETCD_PORT)
        return is_cluster_traffic or self.passes(self.cluster, "in", source, port)

    def from_node(self, node: int, guest: Guest, port: int) -> bool:
        """A node reaches only its own guests, and does so with the address of their gateway."""
        source = NETWORKS[guest.network].prefix + ".1"
        return (node == guest.node and NETWORKS[guest.network].has_gateway and self.passes_vnet(guest.network, source, port)
                and self.passes_guest(guest, "in", source, port))

    def to_node(self, guest: Guest, node: int, port: int) -> bool:
        """Another node must accept both the guest's own address and the one that NAT gives it."""
        if not NETWORKS[guest.network].has_gateway or not self.enters_node(guest.address, port):
            return False
        if node == guest.node:
            return self.passes_vnet(guest.network, guest.address, port)
        return self.passes(self.cluster, "forward", guest.address, port) and self.enters_node(node_address(guest.node), port)

    def to_guest(self, guest: Guest, other: Guest, port: int) -> bool:
        ours, theirs = NETWORKS[guest.network], NETWORKS[other.network]
        if guest.network == other.network:
            has_way = guest.network not in self.isolated if guest.node == other.node else ours.spans_nodes
            return has_way and self.passes_vnet(guest.network, guest.address, port)
        is_walled = other.network == PRIVATE or (guest.network == PRIVATE and theirs.zone != "")
        return (guest.node == other.node and ours.has_gateway and theirs.has_gateway and not is_walled
                and self.passes(self.cluster, "forward", guest.address, port))

    def is_open(self, connection: Connection) -> bool:
        sender, receiver, port = connection
        if not isinstance(sender, Guest):
            assert isinstance(receiver, Guest)
            return self.from_node(sender, receiver, port)
        if not self.passes_guest(sender, "out", address_of(receiver), port):
            return False
        if not isinstance(receiver, Guest):
            return self.to_node(sender, receiver, port)
        return self.to_guest(sender, receiver, port) and self.passes_guest(receiver, "in", sender.address, port)
