#!/usr/bin/python3
"""Guests' ports on two nodes, with QEMU, liblxc and Open vSwitch. tests/machines/test_lab_ports.py has the cases that
need the kernel's VLANs."""
import json
import os
import re
import signal
import subprocess
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.rest import ApiError, Rest, TaskError
from support.skips import require_programs, require_root
from support.testbed import Testbed
from support.testbed_guests import Container, Vm, run_task
from support.wait import wait_for, wait_for_api

MAC = "BC:24:11:AA:00:01"
# Stops sdn-agent as soon as the kernel announces a new link of this name.
FREEZER = """
import os, signal, socket, subprocess, sys
agent = int(subprocess.check_output(["pgrep", "-x", "atoll-sdn-agent"]))
events = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
events.bind((0, 1))
events.settimeout(60)
old = {name: index for index, name in socket.if_nameindex()}.get(sys.argv[1], 0).to_bytes(4, sys.byteorder)
os.nice(-20)
print(flush=True)
while not ((message := events.recv(65536))[4] == 16 and message[20:24] != old and sys.argv[1].encode() in message):
    pass
os.kill(agent, signal.SIGSTOP)
"""
# Joins the port to the bridge by hand, and sends broadcasts. A container answers the new carrier with packets of its own.
CAPTURE = """cd "$(mktemp -d)"; trap 'rm -r "$PWD"' EXIT; ip link set $1 down; ip link set $1 master vmbr0 up
listen() { name=$1; shift; timeout 3 tcpdump -Z root -ln --immediate-mode "$@" >$name 2>$name.log & }
listen to_guest -i $1 -Q out; listen from_guest -i $1 -Q in; listen on_bridge -i vmbr0 ether src $2
until [ "$(cat *.log | grep -c ^listening)" = 3 ]; do sleep 0.02; done
ip link set $1 down; ip link set $1 up; ping -6 -c 5 -i 0.2 -w 1 ff02::1%vmbr0 >/dev/null
ping -c 3 -i 0.2 -w 1 -I vmbr0 224.0.0.1 >/dev/null
wait; ip link set $1 nomaster; grep -c . to_guest from_guest on_bridge"""
SWITCH = """mkdir -p /run/openvswitch; mount -t tmpfs tmpfs /run/openvswitch; cd /run/openvswitch
ovsdb-tool create conf.db /usr/share/openvswitch/vswitch.ovsschema
ovsdb-server "$PWD/conf.db" --remote=punix:db.sock --pidfile --detach >/dev/null 2>&1; ovs-vsctl --no-wait init
ovs-vswitchd --pidfile --detach --disable-system >/dev/null 2>&1
ovs-vsctl add-br ovs0 -- set bridge ovs0 datapath_type=netdev"""


class Ports(unittest.TestCase):
    testbed: Testbed
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = Testbed(f"ports{os.getpid()}")
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(2)
        cls.testbed.make_cluster()
        cls.testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        cls.rest = cls.testbed.rest(1)
        cls.testbed.exec(1, "sh", "-ec", "ip link add lan type bridge; ip link set lan mtu 9000 up")

    def sh(self, script: str, node: int = 1) -> str:
        return self.testbed.exec(node, "sh", "-ec", script).stdout

    def link(self, name: str, node: int = 1) -> dict[str, Any]:
        return next((row for row in json.loads(self.sh("ip -j link", node)) if row["ifname"] == name), {})

    def admitted(self, node: int = 1) -> str:
        return self.sh("nft list set bridge atoll_ports admitted", node)

    def remove(self, kind: str, vmid: int) -> None:
        node = next(row["node"] for row in self.rest.get("/cluster/resources") if row.get("vmid") == vmid)
        if self.rest.get(f"/nodes/{node}/{kind}/{vmid}/status/current")["status"] != "stopped":
            self.rest.wait(self.rest.post(f"/nodes/{node}/{kind}/{vmid}/status/stop"))
        self.rest.wait(self.rest.delete(f"/nodes/{node}/{kind}/{vmid}"))

    def container(self, vmid: int, net: str, start: int = 1) -> Container:
        self.addCleanup(self.remove, "lxc", vmid)
        run_task(self.rest, 1, "lxc", vmid=vmid, memory=64, swap=0, rootfs="local:0", ostype="unmanaged", start=start,
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", net0=self.net(vmid, net))
        return Container(self.testbed, vmid, "")

    @staticmethod
    def net(vmid: int, settings: str) -> str:
        return f"name=lan0,hwaddr=BC:24:11:BB:00:{vmid % 100:02},ip=10.77.9.{vmid % 100}/24,{settings}"

    def change(self, guest: Container, settings: str) -> None:
        self.rest.put(f"/nodes/n1/lxc/{guest.vmid}/config", net0=self.net(guest.vmid, settings))
        self.assertEqual([row for row in self.rest.get(f"/nodes/n1/lxc/{guest.vmid}/pending") if "pending" in row], [])

    def reaches(self, guest: Container, other: Container) -> bool:
        return "yes" in guest.run(1, f"ip neigh flush dev lan0; ping -c 1 -W 1 10.77.9.{other.vmid % 100} && echo yes; true")

    def assert_closed_until_plugged(self, node: int, port: str, mac: str, action: Callable[[], Any]) -> None:
        freeze = self.testbed.node(node).enter("/usr/bin/python3", "-c", FREEZER, port)
        with subprocess.Popen(freeze, stdout=subprocess.PIPE) as freezer, ThreadPoolExecutor() as pool:
            assert freezer.stdout is not None
            freezer.stdout.readline()
            done = pool.submit(action)
            try:
                self.assertEqual(freezer.wait(), 0)
                self.assertNotIn("master", self.link(port, node))
                lines = self.testbed.exec(node, "sh", "-c", CAPTURE, "sh", port, mac, check=False).stdout.split()
            finally:
                self.sh("kill -CONT $(pgrep -x atoll-sdn-agent)", node)
            done.result()
        counts = {name: int(count) for name, count in (line.split(":") for line in lines)}
        self.assertEqual((counts["to_guest"], counts["on_bridge"]), (0, 0), counts)
        self.assertEqual(counts["from_guest"] > 0, port.startswith("veth"), counts)
        wait_for("the port", 20, lambda: port in self.admitted(node) and self.link(port, node).get("master") == "vmbr0")

    def test_no_packet_of_a_container_passes_before_its_port_is_plugged(self) -> None:
        guest, mac = self.container(201, "bridge=vmbr0", start=0), "BC:24:11:BB:00:01"
        wait_for("the base rule to cover the port", 10, lambda: "veth201i0" in self.sh("nft list set inet atoll_ports guests"))
        self.assert_closed_until_plugged(1, "veth201i0", mac, lambda: guest.task(1, "status/start"))
        self.assert_closed_until_plugged(1, "veth201i0", mac, lambda: self.reboot_inside(guest))
        self.assert_closed_until_plugged(1, "veth201i1", MAC, lambda: self.rest.put(
            "/nodes/n1/lxc/201/config", net1=f"name=lan1,bridge=vmbr0,hwaddr={MAC}"))
        self.rest.put("/nodes/n1/lxc/201/config", delete="net1")
        self.assertNotIn("veth201i1", self.admitted())

    def reboot_inside(self, guest: Container) -> None:
        self.testbed.exec(1, "lxc-attach", "-n", str(guest.vmid), "--", "reboot", "-f", check=False)

    def test_no_packet_of_a_vm_passes_before_its_port_is_plugged(self) -> None:
        guest, url, net = Vm(self.testbed, 101, ""), "/nodes/n1/qemu/101/config", f"virtio={MAC},bridge=vmbr0"
        self.addCleanup(self.remove, "qemu", 101)
        run_task(self.rest, 1, "qemu", vmid=101, memory=128, agent="1", serial0="socket", boot="order=virtio0",
                 net0=net + ",rate=5", virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}")
        self.assert_closed_until_plugged(1, "tap101i0", MAC, lambda: guest.task(1, "status/start"))
        guest.run(1, "true")
        other = "virtio=BC:24:11:AA:00:02,bridge="
        self.assert_closed_until_plugged(1, "tap101i1", "BC:24:11:AA:00:02", lambda: self.rest.put(url, net1=other + "vmbr0"))

        def seen(name: str) -> str:
            return guest.run(1, f"ip link set eth1 up; cat /sys/class/net/eth1/{name}; true").strip()
        for settings, master, name, value in (("vmbr0,link_down=1", None, "carrier", "0"),
                                              ("lan,tag=7", "lanv7", "carrier", "1"),
                                              ("lan,mtu=1", "lan", "mtu", "9000"), ("vmbr0,mtu=1", "vmbr0", "mtu", "1500")):
            self.rest.put(url, net1=other + settings)
            self.assertEqual(self.link("tap101i1").get("master"), master)
            wait_for(f"{name} {value} after {settings}", 30, lambda name=name, value=value: seen(name) == value)
        self.rest.put(url, delete="net1")
        guest.task(1, "status/suspend", todisk=1)
        self.assert_closed_until_plugged(1, "tap101i0", MAC, lambda: guest.task(1, "status/start"))
        self.assert_closed_until_plugged(2, "tap101i0", MAC, lambda: guest.task(
            1, "migrate", target="n2", online=1, **{"with-local-disks": 1}))
        self.assertEqual(self.link("tap101i0", 2)["qdisc"], "tbf")
        wait_for("the source to forget the port", 10, lambda: "tap101i0" not in self.admitted() and not self.link("ifb101i0"))
        address = json.loads(self.sh("ip -j -4 address show vmbr0", 2))[0]["addr_info"][0]["local"]
        guest.run(2, f"ip route replace {address} dev eth0; ip addr add {address.rsplit('.', 1)[0]}.9/24 dev eth0; "
                     f"ip neigh flush dev eth0; ping -c 1 -W 5 {address}")

    def test_tags_separate_containers_and_change_live(self) -> None:
        one, two = self.container(202, "bridge=lan,tag=10"), self.container(203, "bridge=lan")
        self.assertEqual(one.run(1, "cat /sys/class/net/lan0/mtu").strip(), "9000")
        for settings, is_reached in (("bridge=lan", False), ("bridge=lan,tag=10", True), ("bridge=lan,tag=11", False),
                                     ("bridge=lan,tag=10,link_down=1", False), ("bridge=lan,tag=10,mtu=1400", True)):
            self.change(two, settings)
            self.assertEqual(self.reaches(one, two), is_reached, settings)
        self.assertEqual((two.run(1, "cat /sys/class/net/lan0/mtu").strip(), self.link("lanv10")["mtu"]), ("1400", 9000))
        wait_for("the removal of the unused bridge", 10, lambda: not self.link("lanv11"))
        self.assertEqual(self.sh("ip -6 address show dev lanv10"), "")
        self.assertRaisesRegex(AssertionError, "'pending'", self.change, two, "bridge=lan,trunks=10")
        self.assertTrue(self.reaches(one, two))
        two.task(1, "status/stop")
        self.assertRaisesRegex(TaskError, "net0: trunks need", self.rest.wait, self.rest.post("/nodes/n1/lxc/203/status/start"))

    def test_a_rate_limits_both_directions(self) -> None:
        one, two = self.container(204, "bridge=lan"), self.container(205, "bridge=lan")

        def seconds(sender: Container, receiver: Container) -> float:
            with ThreadPoolExecutor() as pool:
                received = pool.submit(receiver.run, 1, "nc -l -p 7000 -e wc -c")
                wait_for("the receiver", 10, lambda: ":7000" in receiver.run(1, "netstat -ltn"))
                begin = time.monotonic()
                counted = sender.run(1, f"head -c 2097152 /dev/zero | nc 10.77.9.{receiver.vmid % 100} 7000")
                self.assertEqual(counted, "2097152\n")
                received.result()
            return time.monotonic() - begin
        self.change(one, "bridge=lan,rate=1")
        self.assertGreater(min(seconds(one, two), seconds(two, one)), 1.7)
        self.change(one, "bridge=lan")
        self.assertEqual((self.link("veth204i0")["qdisc"], self.link("ifb204i0")), ("noqueue", {}))
        self.assertTrue(self.reaches(one, two))

    def test_open_vswitch_carries_tags_and_trunks(self) -> None:
        self.sh(SWITCH)
        one, two = self.container(206, "bridge=ovs0,tag=10"), self.container(207, "bridge=ovs0,tag=11")
        for settings, is_reached in (("bridge=ovs0,tag=11", False), ("bridge=ovs0,tag=10", True), ("bridge=ovs0", False),
                                     ("bridge=ovs0,tag=10,trunks=20", True), ("bridge=lan,tag=10", False)):
            self.change(two, settings)
            self.assertEqual(self.reaches(one, two), is_reached, settings)
        self.rest.post("/pools", poolid="switched")
        self.rest.put("/pools", poolid="switched", vms=207)
        for trunks, is_tagged in ((",trunks=10;20", True), (",trunks=20", False), ("", False)):
            self.change(two, f"bridge=ovs0{trunks}")
            with ThreadPoolExecutor() as pool:
                capture = pool.submit(self.sh, "timeout 4 tcpdump -Z root -lne -c 1 -i veth207i0 -Q out vlan 10 || true")
                while not capture.done():
                    self.reaches(one, two)
            self.assertEqual("vlan 10" in capture.result(), is_tagged, trunks)
        self.change(one, "bridge=ovs0")
        self.assertTrue(self.reaches(one, two))
        self.rest.put(f"/nodes/n1/lxc/{two.vmid}/firewall/options", enable=1)
        wait_for("the filter of the port", 10, lambda: not self.reaches(one, two))
        wait_for("the way through its bridge", 10, lambda: self.reaches(two, one))
        two.task(1, "status/stop")
        wait_for("the switch to forget the port", 10, lambda: self.sh("ovs-vsctl list-ports ovs0") == "veth206i0\n")

    def test_no_port_changes_the_address_of_its_bridge(self) -> None:
        """The card has the highest address, so even the prefix fe is not enough."""
        card = "fe:ff:ff:ff:ff:ff"
        self.sh(f"ip link add card address {card} type veth peer name wire; ip link add board type bridge\n"
                "ip link set card master board up; ip link set board up")
        self.addCleanup(self.sh, "ip link delete card; ip link delete board")
        self.container(212, "bridge=board")
        self.rest.put("/nodes/n1/lxc/212/config", net1="name=lan1,bridge=board", net2="name=lan2,bridge=board")
        self.assertEqual([self.link(f"veth212i{number}")["address"][:3] for number in range(3)], ["fe:"] * 3)
        self.assertEqual(self.link("board")["address"], card)

    def test_the_agent_repairs_adopts_and_restarts_unnoticed(self) -> None:
        one, two = self.container(208, "bridge=lan,rate=50"), self.container(209, "bridge=lan")
        late = self.container(210, "bridge=lan,tag=12", start=0)
        records = os.path.join(self.testbed.node(1).run_dir, "sdn-agent")
        service = os.path.join(self.testbed.node(1).service_dir, "atoll-sdn-agent")
        with ThreadPoolExecutor() as pool:
            pings = pool.submit(one.run, 1, "ping -q -c 600 -i 0.01 10.77.9.9")
            self.testbed.kill(1, "sdn-agent", signal.SIGKILL)
            self.sh(f"sv -w 20 down {service}; rm {records}/veth20[89]i0; nft flush ruleset")  # as before an upgrade
            start = pool.submit(late.task, 1, "status/start")
            time.sleep(3)  # longer than one call waits
            self.sh(f"sv up {service}")
            start.result()
            self.assertIn(" 0% packet loss", pings.result())
        wait_for("the adoption", 10, lambda: all(f"veth{vmid}i0" in self.admitted() for vmid in (208, 209, 210)))
        self.sh("ip link set veth210i0 master vmbr0; tc qdisc delete dev veth208i0 root; nft delete table arp atoll_ports")
        wait_for("the repair", 10, lambda: self.link("veth210i0").get("master") == "lanv12" and
                 self.link("veth208i0")["qdisc"] == "tbf" and "table arp" in self.sh("nft list tables"))
        self.assertTrue(self.reaches(one, two))

    def test_a_deleted_guest_leaves_neither_its_port_nor_files(self) -> None:
        self.container(211, "bridge=lan")
        self.container(212, "bridge=lan", start=0)
        self.doCleanups()
        self.container(213, "bridge=lan", start=0)
        self.rest.wait(self.rest.delete("/cluster/bin", all=1))
        wait_for("the removal", 30, lambda: not re.search("veth21[12]i0", self.sh("nft list ruleset")))
        self.assertIn("veth213i0", self.sh("nft list set arp atoll_ports guests"))
        self.assertEqual(self.sh(f"find {self.testbed.node(1).run_dir} -name '*211' -o -name '*211[.i]*'"), "")

    def test_each_vlan_needs_its_permission(self) -> None:
        guest = self.container(211, "bridge=lan,tag=10", start=0)
        self.rest.post("/access/users", userid="tenant@pve", password="a password of tests")
        for path, role in (("/vms/211", "PVEVMAdmin"),
                           *((f"/sdn/zones/localnetwork/lan/{tag}", "PVESDNUser") for tag in (10, 11))):
            self.rest.put("/access/acl", path=path, users="tenant@pve", roles=role)
        tenant = Rest(self.testbed.node(1).url, self.testbed.state["cacert"]["1"])
        wait_for_api("the login", 10, lambda: tenant.login("tenant@pve", "a password of tests") or True)
        tenant.put("/nodes/n1/lxc/211/config", net0="name=lan0,bridge=lan,tag=11,trunks=10")
        for settings, path in (("tag=12", "lan/12"), ("tag=10,trunks=11;13", "lan/13"), ("trunks=10", "lan")):
            with self.assertRaisesRegex(ApiError, f"localnetwork/{path}, SDN.Use"):
                tenant.put("/nodes/n1/lxc/211/config", net0="name=lan0,bridge=lan," + settings)
        self.rest.put("/access/acl", path="/sdn/zones/localnetwork", users="tenant@pve", roles="PVESDNUser")
        self.rest.post("/cluster/sdn/zones", zone="shop", type="simple")
        self.rest.post("/cluster/sdn/vnets", vnet="front", zone="shop")
        with self.assertRaisesRegex(ApiError, "/sdn/zones/shop/front, SDN.Use"):
            tenant.put("/nodes/n1/lxc/211/config", net0="name=lan0,bridge=front")
        self.rest.put("/access/acl", path="/sdn/zones/shop/front", users="tenant@pve", roles="PVESDNUser")
        tenant.put("/nodes/n1/lxc/211/config", net0="name=lan0,bridge=front")
        self.assertRaisesRegex(AssertionError, "net0: vnet 'front' is not applied", guest.task, 1, "status/start")
        self.rest.wait(self.rest.put("/cluster/sdn"))
        tenant.put("/nodes/n1/lxc/211/config", net0="name=lan0,bridge=z_shop")
        self.assertRaisesRegex(AssertionError, "net0: 'z_shop' is an internal bridge", guest.task, 1, "status/start")


if __name__ == "__main__":
    require_root("namespaces")
    require_programs("tcpdump", "ovs-vsctl")
    unittest.main()
