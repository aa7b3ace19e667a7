#!/usr/bin/python3
"""EVPN over fabrics, with the real FRR. Three nodes form a ring of point-to-point links."""
import json
import unittest

import support_path  # noqa: F401
from support.commands import run
from support.rest import TaskError
from support.skips import require_programs, require_root
from support.vnets import SDN, VnetCase
from support.wait import wait_for

NODES = (1, 2, 3)
# The link keeps its carrier, so only BFD can notice the loss.
CUT = """nft -f - <<END
table netdev cut {
  chain in { type filter hook ingress device to1 priority 0; policy drop; }
  chain out { type filter hook egress device to1 priority 0; policy drop; }
}
END"""


class Routing(VnetCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for one, other in ((1, 2), (2, 3), (3, 1)):
            run("ip", "link", "add", f"to{other}", "netns", str(cls.testbed.node(one).init_pid()), "type", "veth",
                "peer", "name", f"to{one}", "netns", str(cls.testbed.node(other).init_pid()))

    def add_nodes(self, name: str, protocol: str, network: str) -> None:
        for node in NODES:
            self.create(f"fabrics/node/{name}", node_id=f"n{node}", protocol=protocol, ip=f"{network}.{node}",
                        interfaces=[f"name=to{other}" for other in NODES if other != node])

    def rows(self, path: str, key: str) -> list[str]:
        return sorted(row[key] for row in self.rest.get(f"/nodes/n1/sdn/{path}"))

    def wait_for_neighbors(self, fabric: str, names: list[str]) -> None:
        """A session can come up the other way round the ring, before its own link has an adjacency."""
        wait_for("both neighbors", 30, lambda: self.rows(f"fabrics/{fabric}/neighbors", "neighbor") == names, 0.5)

    def sessions(self) -> dict[str, int]:
        """Returns how often each established BGP session of the first node has come up."""
        peers = json.loads(self.sh(1, "vtysh -c 'show bgp l2vpn evpn summary json'")).get("peers", {})
        return {peer: row["connectionsEstablished"] for peer, row in peers.items() if row["state"] == "Established"}

    def test_1_evpn_carries_guests_over_an_ospf_fabric(self) -> None:
        self.create("fabrics/fabric", id="ring", protocol="ospf", ip_prefix="10.99.0.0/24", area="0")
        self.add_nodes("ring", "ospf", "10.99.0")
        self.create("controllers", controller="evpn", type="evpn", asn=65000, fabric="ring")
        for zone, vni in (("red", 100), ("blue", 200)):
            self.create("zones", zone=zone, type="evpn", controller="evpn", **{"vrf-vxlan": vni})
            self.create("vnets", vnet=f"{zone}1", zone=zone, tag=vni + 1)
        self.create("zones", zone="plain", type="vxlan")
        self.create("vnets", vnet="plain1", zone="plain", tag=101101)
        self.apply()
        self.container(1, 201, "bridge=red1,ip=10.30.0.1/24")
        self.container(3, 203, "bridge=red1,ip=10.30.0.3/24")
        self.container(3, 204, "bridge=blue1,ip=10.30.0.4/24")
        self.wait_to_reach(201, "10.30.0.3", 90)
        self.assertFalse(self.reaches(201, "10.30.0.4"))
        wait_for("both sessions", 30, lambda: len(self.sessions()) == 2, 0.5)
        self.wait_for_neighbors("ring", ["10.99.0.2", "10.99.0.3"])
        wait_for("both routes", 30, lambda: self.rows("fabrics/ring/routes", "route") == ["10.99.0.2/32", "10.99.0.3/32"], 0.5)
        self.assertNotIn("101101", self.sh(1, "vtysh -c 'show bgp l2vpn evpn neighbors 10.99.0.3 routes'"))

    def knows_the_ring(self, node: int) -> bool:
        """Each router must have announced both of its links. A lost announcement is repeated after up to 10 s."""
        return self.sh(node, "vtysh -c 'show ip ospf database router'").count("another Router") == 2 * len(NODES)

    def test_2_a_dead_link_is_noticed_within_a_second(self) -> None:
        wait_for("the whole ring", 60, lambda: all(self.knows_the_ring(node) for node in NODES), 1)
        wait_for("BFD", 30,
                 lambda: [row["status"] for row in json.loads(self.sh(1, "vtysh -c 'show bfd peers json'"))] == ["up"] * 4, 0.5)
        self.assertIn("to3", self.sh(1, "ip route get 10.99.0.3"))
        with self.traffic(201, "10.30.0.3") as traffic:
            self.sh(3, CUT)
            self.addCleanup(self.sh, 3, "nft delete table netdev cut")
            wait_for("the other way", 5, lambda: "to2" in self.sh(1, "ip route get 10.99.0.3"))
        print(f"longest gap after the cut: {traffic.longest_gap():.3f} s", flush=True)
        self.assertLess(traffic.longest_gap(), 1)

    def test_3_a_change_keeps_the_sessions(self) -> None:
        wait_for("both sessions", 30, lambda: len(self.sessions()) == 2, 0.5)
        before = self.sessions()
        self.create("prefix-lists", id="ten", entries=["action=permit,prefix=10.0.0.0/8,le=32"])
        self.create("route-maps/entries", order=10, action="permit", set=["key=local-preference,value=150"],
                    **{"route-map-id": "in"})
        self.rest.put(f"{SDN}/controllers/evpn", **{"route-map-in": "in"})
        self.create("vnets", vnet="red2", zone="red", tag=102)
        with self.traffic(201, "10.30.0.3") as traffic:
            self.apply()
            wait_for("the route map", 20, lambda: " 150 " in self.sh(1, "vtysh -c 'show bgp l2vpn evpn route'"), 0.5)
        self.assertLess(traffic.longest_gap(), 1)
        self.assertEqual(self.sessions(), before)
        self.assertEqual([row["result"] for row in self.check("red2")], ["ok"])

    def test_4_a_live_migration_loses_less_than_a_second(self) -> None:
        self.assert_migration_loses_little(101, "red1", "10.30.0.11", 203)

    def test_5_a_faulty_local_line_leaves_frr_as_it_is(self) -> None:
        self.sh(2, "echo 'ip rout1 nowhere' >/etc/frr/frr.conf.local")
        with self.assertRaisesRegex(TaskError, "node n2: .*frr.conf.local.*rout1"):
            self.apply()
        self.assertEqual(len(self.sessions()), 2)
        self.sh(2, "echo 'ip route 10.200.0.0/24 blackhole' >/etc/frr/frr.conf.local")
        self.apply()
        wait_for("the local route", 10, lambda: "blackhole 10.200.0.0/24" in self.sh(2, "ip route"))

    def test_6_openfabric_replaces_ospf(self) -> None:
        self.create("fabrics/fabric", id="mesh", protocol="openfabric", ip_prefix="10.98.0.0/24", hello_interval=1)
        self.rest.put(f"{SDN}/controllers/evpn", fabric="mesh")
        for node in NODES:
            self.rest.delete(f"{SDN}/fabrics/node/ring/n{node}")
        self.rest.delete(f"{SDN}/fabrics/fabric/ring")
        self.add_nodes("mesh", "openfabric", "10.98.0")
        self.apply()
        self.assertNotIn("10.99.0.", self.sh(1, "ip address"))
        wait_for("the new sessions", 90, lambda: sorted(self.sessions()) == ["10.98.0.2", "10.98.0.3"], 0.5)
        self.wait_to_reach(201, "10.30.0.3")
        self.wait_for_neighbors("mesh", ["n2", "n3"])
        self.assertEqual(self.rows("fabrics/mesh/routes", "route"), ["10.98.0.2/32", "10.98.0.3/32"])

    def test_7_bgp_and_isis_controllers_exchange_routes(self) -> None:
        for node in (1, 2):
            self.sh(node, f"ip address add 10.97.0.{node}/32 dev lo")
            self.create("controllers", controller=f"bgpn{node}", type="bgp", node=f"n{node}", asn=65100 + node, ebgp=1,
                        peers=f"10.77.0.{3 - node}", loopback="lo")
        self.rest.put(f"{SDN}/controllers/evpn", **{"bgp-mode": "internal"})
        for node in (2, 3):
            # FRR announces the network of a bridge only while the bridge has a carrier, which takes an active port.
            self.sh(node, "ip link add port0 up master vmbr0 type veth peer name peer0 && ip link set peer0 up")
            self.sh(node, f"ip address add 10.96.{node}.1/24 dev vmbr0")
            self.create("controllers", controller=f"isisn{node}", type="isis", node=f"n{node}", **{
                "isis-domain": "core", "isis-ifaces": "eth1", "isis-net": f"49.0002.0000.0000.000{node}.00"})
        self.apply()
        wait_for("the route of BGP", 60, lambda: "proto bgp" in self.sh(1, "ip route show 10.97.0.2"), 0.5)
        wait_for("the route of IS-IS", 90, lambda: "proto isis" in self.sh(3, "ip route show 10.96.2.0/24"), 0.5)


if __name__ == "__main__":
    require_root("the nodes of the testbed")
    require_programs("vtysh", "ping")
    unittest.main(verbosity=2, warnings="ignore")
