#!/usr/bin/python3
"""With the default settings, the firewall filters what it is asked to, and tenants stay apart."""
import json
import shlex
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase
from support.wait import wait_for

CLUSTER = "/cluster/firewall"
RAW_SOCKET = 'import select, socket; s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); s.bind(("eth0", 0x88b5))'


class FirewallDefaults(NodeCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        cls.rest.post("/storage", storage="dumps", type="dir", path=f"{cls.env.node.state_dir}/dumps", content="backup")

    def container(self, vmid: int, net: str, start: bool = True, **settings: Any) -> str:
        """Returns the path of the new container."""
        path = self.env.path("lxc", vmid)
        self.env.make_ct(vmid, start, net0=f"name=eth0,{net}", **settings)
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(path, force=1, purge=1)))
        return path

    def run_in(self, vmid: int, script: str) -> str:
        """Runs the script with the programs of the node, in the network of the container."""
        return self.shell(f"nsenter -n -t {self.status('lxc', vmid)['pid']} sh -c {shlex.quote(script)}").strip()

    def connect(self, vmid: int, address: str, gateway: str = "") -> None:
        self.run_in(vmid, f"ip link set eth0 up; ip address add {address}/24 dev eth0"
                          + (f"; ip route add default via {gateway}" if gateway else ""))

    def reaches(self, vmid: int, address: str) -> bool:
        return self.run_in(vmid, f"ping -c 1 -W 1 {address} >/dev/null 2>&1; echo $?") == "0"

    def exemptions(self) -> str:
        return str(self.env.atoll("doctor", check=False).stdout)

    def test_the_switch_of_a_guest_is_enough(self) -> None:
        guest = self.container(100, "bridge=vmbr0,ip=manual")
        self.container(101, "bridge=vmbr0,ip=manual")
        self.connect(100, "192.0.2.1")
        self.connect(101, "192.0.2.2")
        net = self.config("lxc", 100)["net0"]
        self.assertTrue(self.reaches(101, "192.0.2.1"))
        self.rest.put(f"{guest}/firewall/options", enable=1)
        self.assertEqual((self.reaches(101, "192.0.2.1"), self.reaches(100, "192.0.2.2")), (False, True))
        self.assertEqual(self.rest.get(f"{guest}/firewall/status")["state"], "protected")
        self.assertEqual(self.rest.get(self.env.path("firewall", "status"))["state"], "off")
        for path, opening, closing in ((f"{guest}/config", {"net0": net + ",firewall=0"}, {"net0": net + ",rate=10"}),
                                       (f"{CLUSTER}/options", {"enable": 0}, {"delete": "enable"}),
                                       (f"{guest}/firewall/options", {"needs_switches": 1}, {"delete": "needs_switches"})):
            self.rest.put(path, **opening)
            self.assertTrue(self.reaches(101, "192.0.2.1"), opening)
            self.assertEqual("needs_switches" in self.exemptions(), "needs_switches" in opening)
            self.rest.put(path, **closing)
            self.assertFalse(self.reaches(101, "192.0.2.1"), closing)
        self.rest.put(f"{guest}/firewall/options", enable=0)
        self.assertNotIn("atoll_firewall", self.shell("nft list tables"))

    def test_a_rollback_and_a_restore_keep_the_firewall_on(self) -> None:
        self.container(110, "bridge=vmbr0,firewall=0", start=False)
        self.task("qemu", vmid=111, memory=64, net0="virtio,bridge=vmbr0,firewall=0")
        for kind, vmid in (("lxc", 110), ("qemu", 111)):
            guest = self.env.path(kind, vmid)
            self.rest.put(f"{guest}/firewall/options", enable=0)
            self.task(f"{kind}/{vmid}/snapshot", snapname="open")
            self.back_up(vmid, "dumps")
            backup = self.volumes("dumps", vmid=vmid)[0]
            source = {"archive": backup} if kind == "qemu" else {"ostemplate": backup, "restore": 1, "storage": "local"}
            self.rest.put(f"{guest}/config", net0=self.config(kind, vmid)["net0"].replace(",firewall=0", ""))
            self.rest.put(f"{guest}/firewall/options", enable=1)
            self.task(f"{kind}/{vmid}/snapshot/open/rollback")
            self.assertEqual(self.rest.get(f"{guest}/firewall/status")["state"], "protected")
            for choice, state in (({}, "protected"), ({"keep-firewall": 0}, "off")):
                self.task(kind, vmid=vmid, force=1, **source, **choice)
                self.assertEqual(self.rest.get(f"{guest}/firewall/status")["state"], state)

    def test_a_protected_guest_cannot_arrive_where_the_firewall_is_off(self) -> None:
        self.rest.put(f"{CLUSTER}/options", enable=0)
        self.addCleanup(self.rest.put, f"{CLUSTER}/options", delete="enable")
        self.refused(500, "would lose its firewall", self.rest.post, self.env.path("qemu", 120, "incoming"),
                     config="memory: 64\n", firewall="[OPTIONS]\nenable: 1\n")

    def test_a_private_network_takes_no_tunnel_of_a_guest(self) -> None:
        self.atoll("network", "create", "lab", "10.63.0.0/24")
        self.addCleanup(self.atoll, "network", "delete", "lab")
        self.container(130, "bridge=vmbr0,ip=manual")
        self.shell("ip address add 192.0.2.254/24 dev vmbr0")
        self.addCleanup(self.shell, "ip address del 192.0.2.254/24 dev vmbr0")
        self.connect(130, "192.0.2.1")
        tag = self.rest.get("/cluster/sdn/vnets/lab")["tag"]
        self.shell(f"nsenter -n -t {self.status('lxc', 130)['pid']} sh -ec 'ip link add own type vxlan id {tag} "
                   "remote 192.0.2.254 dstport 4789; ip address add 10.63.0.250/24 dev own; ip link set own up'")

        def count_arrivals() -> int:
            self.reaches(130, "10.63.0.99")
            return int(json.loads(self.shell("ip -json -stats link show vxlan_lab"))[0]["stats64"]["rx"]["packets"])
        self.assertEqual(count_arrivals(), 0)
        frame = f'bytes.fromhex("08000000{tag:06x}00" + "ff" * 6 + "02" * 58)'
        send = f"""python3 -c 'import socket; socket.socket(type=socket.SOCK_DGRAM).sendto({frame}, ("192.0.2.254", 4789))'"""
        self.shell(send)
        self.shell(f"setpriv --reuid libvirt-qemu {send} 2>&1 | grep 'not permitted'")

        self.atoll("store", "put", "sdn/exemptions", "-", text_in="senders lab # zone\n")
        self.assertIn("from any sender: lab.", self.exemptions())
        wait_for("the exemption", 20, lambda: self.shell(send) == "" and count_arrivals() > 0)
        self.atoll("store", "put", "sdn/exemptions", "-", text_in="\n")
        self.shell("nft delete table inet atoll_tunnels")
        wait_for("the repair of the rules", 20, lambda: "inet atoll_tunnels" in self.shell("nft list tables"))

    def test_a_node_routes_between_zones_only_with_a_rule(self) -> None:
        for zone in ("ann", "ben"):
            self.rest.post("/cluster/sdn/zones", zone=zone, type="simple")
        for number, (zone, vnet) in enumerate((("ann", "web"), ("ann", "db"), ("ben", "shop")), 1):
            self.rest.post("/cluster/sdn/vnets", vnet=vnet, zone=zone)
            self.rest.post(f"/cluster/sdn/vnets/{vnet}/subnets", type="subnet", subnet=f"10.6{number}.1.0/24",
                           gateway=f"10.6{number}.1.1", snat=1)
        self.rest.wait(self.rest.put("/cluster/sdn"))
        for number, vnet in enumerate(("web", "db", "shop"), 1):
            self.container(140 + number, f"bridge={vnet},ip=manual")
            self.connect(140 + number, f"10.6{number}.1.5", f"10.6{number}.1.1")

        def explain() -> str:
            return str(self.rest.get(f"{CLUSTER}/explain", to=141, proto="icmp", source="10.63.1.5", dest="10.61.1.5",
                                     **{"from": 143})["verdict"])
        self.assertEqual((self.reaches(142, "10.61.1.5"), self.reaches(143, "10.61.1.5"), explain()), (True, False, "DROP"))
        self.rest.post(f"{CLUSTER}/rules", type="forward", action="ACCEPT", source="+sdn/shop-all", dest="10.61.1.5", enable=1)
        self.addCleanup(self.rest.delete, f"{CLUSTER}/rules/0")
        self.assertEqual((self.reaches(143, "10.61.1.5"), explain()), (True, "ACCEPT"))
        self.assertEqual((self.reaches(143, "10.62.1.5"), self.reaches(141, "10.63.1.5")), (False, False))

    def test_a_tenant_cannot_use_the_mac_address_of_another_guest(self) -> None:
        mac = "BC:24:11:00:01:50"
        self.container(150, f"bridge=vmbr0,hwaddr={mac}", start=False)
        self.task("qemu", vmid=153, memory=64, net0="virtio,bridge=vmbr0")
        own = self.container(151, "bridge=vmbr0,ip=manual")
        self.container(152, "bridge=vmbr0,ip=manual")
        tenant = self.client("ben@pve", ("/vms/151", "PVEVMAdmin"), ("/vms/154", "PVEVMAdmin"), ("/vms/153", "PVETemplateUser"),
                             ("/sdn/zones/localnetwork", "PVESDNUser"))
        self.refused(403, "another guest has", tenant.put, f"{own}/config", net1=f"name=eth1,bridge=vmbr0,hwaddr={mac.lower()}")
        tenant.wait(tenant.post(self.env.path("qemu", 153, "clone"), newid=154))
        self.connect(151, "192.0.2.1")
        self.connect(152, "192.0.2.2")
        for address, passes in ((mac, False), ("02:00:00:00:00:09", True)):
            self.run_in(151, f"ip link set eth0 address {address}")
            self.assertEqual(self.reaches(151, "192.0.2.2"), passes)

    def passes_frame(self, sender: int, receiver: int, vlan: int) -> bool:
        """Sends a broadcast with this tag, or without one."""
        def in_guest(vmid: int, script: str) -> str:
            return f"nsenter -n -t {self.status('lxc', vmid)['pid']} python3 -c '{RAW_SOCKET}; {script}'"
        frame = "ff" * 6 + "020000000001" + (f"8100{vlan:04x}" if vlan else "") + "88b5" + "00" * 50
        listen = in_guest(receiver, "print(flush=True); print(len(select.select([s], [], [], 1.5)[0]))")
        send = in_guest(sender, f's.send(bytes.fromhex("{frame}"))')
        return self.shell(f"{listen} | {{ read -r ready; {send}; cat; }}").strip() == "1"

    def test_a_guest_in_a_pool_gets_only_the_untagged_vlan(self) -> None:
        self.rest.post("/pools", poolid="shop")
        for vmid in (160, 161):
            self.container(vmid, "bridge=vmbr0,ip=manual")
            self.run_in(vmid, "ip link set eth0 up")
        self.assertTrue(self.passes_frame(160, 161, 30))
        self.rest.put("/pools", poolid="shop", vms=160)
        wait_for("the separation", 10, lambda: not self.passes_frame(160, 161, 30))
        self.assertEqual((self.passes_frame(161, 160, 30), self.passes_frame(160, 161, 0)), (False, True))
        text = self.atoll("store", "show", f"nodes/{self.env.name}/lxc/160.conf")
        identity = text.split("#atoll-identity: 160 ")[1].split()[0]
        for comment in (" # 160", ""):
            self.atoll("store", "put", "sdn/exemptions", "-", text_in=f"vlans {identity}{comment}\n")
            wait_for("the exemption", 10, lambda: self.passes_frame(160, 161, 30))
            self.assertEqual("other guests: 160." in self.exemptions(), bool(comment))

    def test_a_tenant_cannot_join_a_tag_that_the_rule_of_another_trusts(self) -> None:
        for vmid in (170, 171, 172):
            self.task("qemu", vmid=vmid, memory=64)
        tenant = self.client("cara@pve", ("/vms/171", "PVEVMAdmin"), ("/vms/172", "PVEVMAdmin"))
        for place, tag in ((self.env.path("qemu", 170, "firewall"), "web"), (self.env.path("qemu", 172, "firewall"), "own")):
            self.rest.post(f"{place}/rules", type="in", action="ACCEPT", source=f"+tag/{tag}", enable=1)
        self.rest.post(f"{CLUSTER}/groups", group="blocked")
        self.rest.post(f"{CLUSTER}/groups/blocked", type="in", action="DROP", source="+tag/suspect")
        config = self.env.path("qemu", 171, "config")
        self.rest.put(config, tags="suspect")
        self.refused(403, "setting the tag 'web'", tenant.put, config, tags="suspect;WEB")
        self.refused(403, "removing the tag 'suspect'", tenant.put, config, delete="tags")
        tenant.put(config, tags="suspect;own;webshop")

    def test_a_tenant_cannot_add_an_address_to_a_set_that_the_rule_of_another_trusts(self) -> None:
        self.atoll("network", "create", "front", "10.64.0.0/24")
        self.addCleanup(self.atoll, "network", "delete", "front")
        self.rest.post("/pools", poolid="guild")
        self.rest.post(f"{CLUSTER}/groups", group="trusting")
        tenant = self.client("dana@pve", ("/pool/guild", "PVEVMAdmin"), ("/pool/guild", "PVEPoolUser"), ("/sdn", "PVESDNUser"))
        settings = {"memory": 64, "pool": "guild", "net0": "virtio,bridge=vmbr0", "ipconfig0": "ip=192.0.2.9/24"}
        tenant.wait(tenant.post(self.env.path("qemu"), vmid=180, tags="front", **settings))
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(self.env.path("qemu", 180), **{"for-good": 1})))
        config = self.env.path("qemu", 180, "config")
        for name in ("+pool/guild", "+tag/front"):
            self.rest.post(f"{CLUSTER}/groups/trusting", type="in", action="ACCEPT", source=name)
            self.refused(403, f"names {name}", tenant.put, config, ipconfig0="ip=192.0.2.99/24")
        self.refused(403, "names +pool/guild", tenant.post, self.env.path("qemu"), vmid=181, **settings)
        tenant.put(config, ipconfig0="ip=192.0.2.9/24,gw=192.0.2.1")
        self.rest.put(config, ipconfig0="ip=192.0.2.99/24")
        tenant.put(config, net0="virtio,bridge=front", ipconfig0="ip=10.64.0.5/24")

    def test_a_changed_interface_keeps_its_mac_address(self) -> None:
        self.task("qemu", vmid=185, memory=64, net0="virtio,bridge=vmbr0")
        config, before = self.env.path("qemu", 185, "config"), self.config("qemu", 185)["net0"]
        self.rest.put(config, net0="virtio,bridge=vmbr0,tag=5")
        self.assertEqual(self.config("qemu", 185)["net0"], before + ",tag=5")
        self.rest.put(config, net0="virtio,bridge=vmbr0", net1=before)
        self.assertNotEqual(self.config("qemu", 185)["net0"], before)

    def test_only_the_clone_of_a_template_keeps_the_ip_filter(self) -> None:
        self.task("qemu", vmid=190, memory=64)
        sets = self.env.path("qemu", 190, "firewall/ipset")
        for name in ("ipfilter-net0", "friends"):
            self.rest.post(sets, name=name)
            self.rest.post(f"{sets}/{name}", cidr="192.0.2.7")
        self.task("qemu/190/clone", newid=191)
        self.task("qemu/190/template")
        self.task("qemu/190/clone", newid=192)
        self.assertEqual([len(self.rest.get(self.env.path("qemu", vmid, f"firewall/ipset/{name}")))
                          for vmid in (191, 192) for name in ("ipfilter-net0", "friends")], [0, 1, 1, 1])

    def test_the_connections_of_a_guest_end_although_the_agent_was_down(self) -> None:
        self.shell("ip address add 198.51.100.1/24 dev vmbr0")
        self.addCleanup(self.shell, "ip address del 198.51.100.1/24 dev vmbr0")
        self.rest.put(f"{CLUSTER}/options", enable=1, policy_in="ACCEPT")
        self.addCleanup(self.rest.put, f"{CLUSTER}/options", delete="enable,policy_in")
        self.task("qemu", vmid=195, memory=64, net0="virtio,bridge=vmbr0", ipconfig0="ip=198.51.100.5/24")
        record = f"{self.env.node.run_dir}/sdn-agent/firewall.holdings"
        wait_for("the record", 10, lambda: "198.51.100.5" in self.shell(f"cat {record} || true"))
        self.shell("conntrack -I -p udp -s 198.51.100.5 -d 198.51.100.1 --sport 1 --dport 2 -t 300")
        self.env.node.stop_and_wait("sdn-agent", lambda _: None)
        self.addCleanup(self.env.node.wait_ready)
        try:
            self.rest.put(self.env.path("qemu", 195, "config"), delete="ipconfig0")
            self.assertIn("198.51.100.5", self.shell("conntrack -L"))
        finally:
            self.env.node.control("atoll-sdn-agent", "u")
        wait_for("the end of the connection", 20, lambda: "198.51.100.5" not in self.shell("conntrack -L"))

    def test_a_new_rule_that_refuses_is_in_force(self) -> None:
        place = self.env.path("firewall", "rules")
        for action in ("DROP", "REJECT", "ACCEPT"):
            self.rest.post(place, type="in", action=action, source="192.0.2.1", pos="last")
        self.rest.post(place, type="in", action="DROP", enable=0, pos="last")
        accept = ("--type", "in", "--action", "ACCEPT", "--pos", "last")
        self.atoll("api", "post", place, *accept)
        self.atoll("firewall", "node", "rule", "create", *accept)
        self.atoll("firewall", "node", "rule", "create", *accept, "--enable", "0")
        self.assertEqual([row["enable"] for row in self.rest.get(place)], [1, 1, 0, 0, 0, 1, 0])


if __name__ == "__main__":
    unittest.main()
