#!/usr/bin/python3
"""Simple, VXLAN and Open vSwitch zones on three nodes. tests/machines/test_lab_zones.py has the zones that need the
kernel's VLANs or VRFs."""
import json
import unittest

import support_path  # noqa: F401
from support.rest import ApiError, Rest, TaskError
from support.skips import require_programs, require_root
from support.vnets import SDN, VnetCase
from support.wait import wait_for, wait_for_api

# A bridge of Open vSwitch in user space, with eth2 as its uplink.
SWITCH = """mkdir -p /run/openvswitch; mount -t tmpfs tmpfs /run/openvswitch; cd /run/openvswitch
ovsdb-tool create conf.db /usr/share/openvswitch/vswitch.ovsschema
ovsdb-server "$PWD/conf.db" --remote=punix:db.sock --pidfile --detach >/dev/null 2>&1; ovs-vsctl --no-wait init
ovs-vswitchd --pidfile --detach --disable-system >/dev/null 2>&1
ip link set eth2 up; ovs-vsctl add-br ovs0 -- set bridge ovs0 datapath_type=netdev -- add-port ovs0 eth2"""


class Zones(VnetCase):
    def test_1_guests_meet_on_their_vnet_only(self) -> None:
        for zone, vnet, tag in (("red", "red1", 11), ("blue", "blue1", 12)):
            self.create("zones", zone=zone, type="vxlan")
            self.create("vnets", vnet=vnet, zone=zone, tag=tag)
        self.apply()
        self.container(1, 201, "bridge=red1,ip=10.30.0.1/24")
        self.container(3, 203, "bridge=red1,ip=10.30.0.3/24")
        self.container(3, 204, "bridge=blue1,ip=10.30.0.4/24")
        self.container(1, 205, "bridge=blue1,ip=10.30.0.5/24")
        # The second node has seen no frame of these guests yet.
        self.assertIn("bc:24:11:cc:00:03 dst 10.77.0.3 self extern_learn", self.sh(2, "bridge fdb show dev vxlan_red1"))
        self.assertTrue(self.reaches(201, "10.30.0.3", "-M", "do", "-s", "1422"))
        self.assertTrue(self.reaches(205, "10.30.0.4"))
        self.assertFalse(self.reaches(201, "10.30.0.4") or self.reaches(201, "10.30.0.5"))
        rows = [row for row in self.rest.get("/cluster/resources") if row.get("network") == "red"]
        self.assertEqual(sorted((row["node"], row["status"]) for row in rows), [("n1", "ok"), ("n2", "ok"), ("n3", "ok")])

    def test_2_traffic_survives_changes_and_a_killed_agent(self) -> None:
        with self.traffic(201, "10.30.0.3") as traffic:
            self.create("vnets", vnet="red2", zone="red", tag=13)
            self.rest.put(f"{SDN}/vnets/red1", alias="the <first> one")
            self.apply()
            for node in (1, 3):
                self.testbed.kill(node, "sdn-agent")
            wait_for_api("the agent", 30, lambda: self.rest.put(f"{SDN}/vnets/red1", tag=21) is None)
            self.apply()
        self.assertLess(traffic.longest_gap(), 1)
        self.sh(3, "ip link del vxlan_red1; nft delete table inet atoll_sdn")
        self.wait_to_reach(201, "10.30.0.3", 5)
        self.assertIn("red1", self.sh(3, "nft list set inet atoll_sdn closed"))

    def test_3_a_live_migration_loses_less_than_a_second(self) -> None:
        self.assert_migration_loses_little(101, "red1", "10.30.0.11", 203)

    def test_4_a_check_names_a_blocked_port_and_a_small_mtu(self) -> None:
        self.assertEqual([row["result"] for row in self.check("red1")], ["ok"])
        self.addCleanup(self.testbed.heal)
        for rule, result, words in (("udp dport 4789", "unreachable", "4789"),
                                    ("udp dport 4789 ip length > 1400", "mtu", "MTU")):
            self.testbed.heal()
            self.testbed.switch.nft("add", "rule", "bridge", "cuts", "forward", "oifname", "p2", *rule.split(), "drop")
            findings = self.check("red1")
            self.assertEqual(sorted((row["from"], row["to"], row["result"]) for row in findings),
                             [("n1", "n2", result), ("n3", "n2", result)])
            self.assertIn(words, findings[0]["message"])

    def test_5_a_dry_run_names_guests_and_what_is_in_use_stays(self) -> None:
        self.addCleanup(self.rest.post, f"{SDN}/rollback")
        self.rest.put(f"{SDN}/zones/red", mtu=1500)
        preview = self.rest.get(f"{SDN}/dry-run", node="n3")
        self.assertEqual([(row["vmid"], row["interface"]) for row in preview["guests"]], [(203, "net0")])
        self.assertRegex(preview["problems"][0], "zone red: MTU 1500 needs MTU 1550 .* eth1 has 1500")
        self.assertIn("mtu 1450", self.sh(3, "ip link show red1"))
        with self.assertRaisesRegex(ApiError, "in use.*201.*203"):
            self.rest.delete(f"{SDN}/vnets/red1")
        with self.assertRaisesRegex(ApiError, "in use.*red1.*red2"):
            self.rest.delete(f"{SDN}/zones/red")

    def test_6_a_faulty_file_applies_nothing(self) -> None:
        self.addCleanup(self.rest.post, f"{SDN}/rollback")
        text = "vxlan: red\n\tmtu 1400\n\nvxlan: blue\n\tmtuu 1400\n"
        self.testbed.atoll(1, "store", "put", "sdn/zones.cfg", "-", "--force", "1", text_in=text)
        wait_for("the file", 10, lambda: self.rest.get(f"{SDN}/zones/red").get("mtu") == 1400)
        with self.assertRaisesRegex(ApiError, "nothing was applied.*zones.cfg.*5.*mtuu"):
            self.apply()
        self.assertNotIn("mtu", self.rest.get(f"{SDN}/zones/red", running=1))

    def test_7_a_tenant_sees_and_uses_one_vnet(self) -> None:
        self.rest.post("/access/users", userid="ann@pve", password="a long password")
        for path, role in (("/vms/205", "PVEVMAdmin"), ("/sdn/zones/blue/blue1", "PVESDNUser")):
            self.rest.put("/access/acl", path=path, roles=role, users="ann@pve")
        ann = Rest(self.testbed.node(1).url, self.testbed.state["cacert"]["1"])
        wait_for_api("the login", 10, lambda: ann.login("ann@pve", "a long password") or True)
        wait_for("the rights", 10, lambda: ann.get(f"{SDN}/vnets"))
        self.assertEqual([row["vnet"] for row in ann.get(f"{SDN}/vnets")], ["blue1"])
        ann.put("/nodes/n1/lxc/205/config", net1="name=lan1,bridge=blue1")
        for refused in (lambda: ann.put("/nodes/n1/lxc/205/config", net2="name=lan2,bridge=red1"), lambda: ann.put(SDN),
                        lambda: ann.get(f"{SDN}/vnets/red1"), lambda: ann.put(f"{SDN}/vnets/blue1", tag=21),
                        lambda: ann.get("/nodes/n1/sdn/zones/red/bridges")):
            with self.assertRaisesRegex(ApiError, "403"):
                refused()
        self.rest.put("/access/acl", path="/sdn/zones", roles="PVESDNUser", users="ann@pve")

        def guests_on(zone: str, rest: Rest) -> set[int]:
            bridges = wait_for_api("the rights", 10, lambda: rest.get(f"/nodes/n1/sdn/zones/{zone}/bridges"))
            return {port["vmid"] for bridge in bridges for port in bridge.get("ports", []) if "vmid" in port}

        self.assertIn(201, guests_on("red", self.rest))
        self.assertEqual((guests_on("red", ann), guests_on("blue", ann)), (set(), {205}))

    def test_7_a_zone_on_one_node_ties_its_guests(self) -> None:
        self.create("zones", zone="own", type="simple", nodes="n1")
        self.create("vnets", vnet="own1", zone="own")
        self.apply()
        self.rest.wait(self.rest.post("/nodes/n1/qemu", vmid=110, net0="virtio,bridge=own1"))
        self.container(1, 210, "bridge=own1", start=0)
        for guest in ("qemu/110", "lxc/210"):
            answer = self.rest.get(f"/nodes/n1/{guest}/migrate")
            self.assertEqual((answer["allowed_nodes"], answer["not_allowed_nodes"]["n2"]["obstacles"]),
                             ([], ["net0: the zone of vnet 'own1' does not include the target"]))
        self.store_resource("vm: 110\n\tstate disabled\n")
        self.addCleanup(self.store_resource, "")
        cause = "net0 is on vnet 'own1', which no other node has"
        wait_for("the status", 10, lambda: cause in self.testbed.atoll(1, "ha", "status").stderr)
        self.assertIn(cause, self.testbed.atoll(1, "cluster", "check", check=False).stdout)
        self.assert_manager_follows_the_zone()
        self.assert_a_restricted_group_is_reported()
        self.rest.put(f"{SDN}/zones/own", nodes="n1")
        self.apply()

    def assert_manager_follows_the_zone(self) -> None:
        def predict() -> str:
            return self.testbed.atoll(1, "ha", "simulate", "--fail", "n1").stdout
        self.store_resource("vm: 110\n\tstate stopped\n")
        wait_for("the refusal of the other nodes", 30, lambda: "no suitable node" in predict())
        self.rest.put(f"{SDN}/zones/own", nodes="n1,n2,n3")
        self.apply()
        wait_for("the wider zone", 10, lambda: "recovered from n1" in predict())

    def assert_a_restricted_group_is_reported(self) -> None:
        self.testbed.atoll(1, "store", "put", "ha/groups.cfg", "-", text_in="group: one\n\tnodes n1\n\trestricted 1\n")
        self.store_resource("vm: 110\n\tstate disabled\n\tgroup one\n")
        cause = "its restricted group allows only one node"
        wait_for("the status", 10, lambda: cause in self.testbed.atoll(1, "ha", "status").stderr)
        self.assertIn(cause, self.testbed.atoll(1, "cluster", "check", check=False).stdout)

    def store_resource(self, text: str) -> None:
        """These nodes have no watchdog, so `ha resource create` would refuse the guest."""
        self.testbed.atoll(1, "store", "put", "ha/resources.cfg", "-", text_in=text or "\n")

    def test_8_a_node_that_was_down_catches_up(self) -> None:
        self.testbed.power_off(2)
        wait_for_api("the change", 60, lambda: self.rest.delete(f"{SDN}/vnets/red2") is None, 0.5)
        self.create("vnets", vnet="red3", zone="red", tag=14)
        self.assertEqual(self.rest.wait(self.rest.put(SDN), 200), "WARNINGS: 1")
        self.testbed.power_on(2)
        wait_for("the new vnet", 60, lambda: "vxlan_red3" in self.sh(2, "ip link"), 0.2)
        self.assertNotIn("red2", self.sh(2, "ip link"))
        wait_for("the node's answer", 30, lambda: [row["result"] for row in self.check("red3")] == ["ok"])

    def test_9_a_vlan_zone_on_open_vswitch(self) -> None:
        switch = self.testbed.switch
        switch.ip("link", "add", "br1", "up", "type", "bridge")
        for node in (1, 3):
            switch.add_port(f"q{node}", str(self.testbed.node(node).init_pid()), "eth2")
            switch.ip("link", "set", f"q{node}", "master", "br1")
            self.sh(node, SWITCH)
        self.create("zones", zone="green", type="vlan", bridge="ovs0", nodes="n1,n3")
        self.create("vnets", vnet="green1", zone="green", tag=31)
        self.create("vnets", vnet="green2", zone="green", tag=32)
        self.apply()
        self.container(1, 211, "bridge=green1,ip=10.31.0.1/24")
        self.container(3, 212, "bridge=green1,ip=10.31.0.2/24")
        self.container(3, 213, "bridge=green2,ip=10.31.0.3/24")
        self.wait_to_reach(211, "10.31.0.2")
        self.assertFalse(self.reaches(211, "10.31.0.3"))
        self.addCleanup(self.testbed.heal)
        switch.nft("add", "rule", "bridge", "cuts", "forward", "vlan", "id", "32", "drop")
        self.assertEqual([row["result"] for row in self.check("green1")], ["ok"])
        self.assertEqual(["VLAN 32" in row["message"] for row in self.check("green2")], [True, True])
        self.rest.put(f"{SDN}/zones/green", delete="nodes")
        with self.assertRaisesRegex(TaskError, "node n2: zone green: the node has no bridge ovs0"):
            self.apply()
        states = {row["zone"]: row["status"]
                  for row in json.loads(self.testbed.atoll(2, "sdn", "status", "--node", "n2").stdout)}
        self.assertEqual(states, {"blue": "available", "green": "error", "red": "available"})


if __name__ == "__main__":
    require_root("the nodes of the testbed")
    require_programs("ovs-vswitchd", "ping")
    unittest.main(verbosity=2, warnings="ignore")
