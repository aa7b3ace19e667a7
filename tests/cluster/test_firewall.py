#!/usr/bin/python3
"""The firewall of two nodes and their guests, through the API and with real connections."""
import concurrent.futures
import contextlib
import ipaddress
import itertools
import json
import os
import socket
import subprocess
import threading
import time
import unittest
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

import support_path  # noqa: F401
from support.commands import run
from support.deploy import guests
from support.paths import binary
from support.rest import ApiError, Rest, warnings_of
from support.skips import require_programs, require_root
from support.testbed_guests import Container, Vm, run_task
from support.vnets import SDN, VnetCase
from support.wait import wait_for, wait_for_api

CLUSTER = "/cluster/firewall"
WEB = "/nodes/n1/lxc/201/firewall"
# A closed port of a guest answers with a reset, and a filtered one does not answer.
CONNECT = """import socket, sys
try:
    socket.create_connection((sys.argv[1], int(sys.argv[2])), 1, (sys.argv[3], 0)); print("open")
except ConnectionRefusedError:
    print("refused")
except OSError:
    print("silent")"""
SERVE = """import socket, threading
def serve(port):
    server = socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    while True:
        server.accept()
for port in (22, 80, 443):
    threading.Thread(target=serve, args=(port,), daemon=True).start()
print(flush=True)
input()"""
# Sends a SYN every millisecond until its input ends, and counts them and the answers.
PROBE = """import select, socket, sys
sent = answers = 0
while not select.select([sys.stdin], [], [], 0)[0]:
    with socket.socket() as probe:
        probe.setblocking(False)
        probe.connect_ex((sys.argv[1], 7))
        sent += 1
        if select.select([], [probe], [], 0.003)[1]:
            answers += probe.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) in (0, 111)
print(sent, answers)"""
# For each line of its input, "+" accepts a connection, and a number sends that many bytes on all of them.
FEED = """import socket, sys
socket.setdefaulttimeout(120)
server, peers = socket.create_server(("", 9000)), []
print(flush=True)
for line in sys.stdin:
    if line == "+\\n":
        peers.append(server.accept()[0])
    for peer in peers if line != "+\\n" else []:
        peer.sendall(b"x" * int(line))
    print(flush=True)"""
# Sends datagrams from one port until its input ends.
STREAM = """import select, socket, sys
sender = socket.socket(type=socket.SOCK_DGRAM)
while not select.select([sys.stdin], [], [], 0.05)[0]:
    sender.sendto(b"x", (sys.argv[1], 5300))"""
# Answers up to five datagrams, and prints their number.
ECHO = """import select, socket, sys
server, count = socket.socket(type=socket.SOCK_DGRAM), 0
server.bind(("", 5300))
while count < 5 and select.select([server], [], [], float(sys.argv[1]))[0]:
    count += server.sendto(*server.recvfrom(9))
print(count)"""
SWITCH = """mkdir -p /run/openvswitch; mount -t tmpfs tmpfs /run/openvswitch; cd /run/openvswitch
ovsdb-tool create conf.db /usr/share/openvswitch/vswitch.ovsschema
ovsdb-server "$PWD/conf.db" --remote=punix:db.sock --pidfile --detach >/dev/null 2>&1; ovs-vsctl --no-wait init
ovs-vswitchd --pidfile --detach --disable-system >/dev/null 2>&1
ovs-vsctl add-br ovs0 -- set bridge ovs0 datapath_type=netdev"""


class Firewall(VnetCase):
    NODES = 2

    def connect(self, address: str, port: int, source: str = "", sender: int = 202) -> str:
        """Container 202 is on the second node and has no firewall."""
        command = self.in_network_of(sender, "/usr/bin/python3", "-c", CONNECT, address, str(port), source)
        return subprocess.run(command, capture_output=True, text=True, check=True, timeout=30).stdout.strip()

    def explain(self, sender: Any, to: Any, **params: Any) -> dict[str, Any]:
        return self.rest.get(f"{CLUSTER}/explain", to=to, **{"from": sender}, **params)

    def add_rule(self, place: str, action: str, **params: Any) -> None:
        self.rest.post(place if "/groups/" in place else f"{place}/rules",
                       **{"type": "in", "enable": 1, "pos": "last", **params}, action=action)

    def clear_rules(self, place: str) -> None:
        for row in self.rest.get(f"{place}/rules"):
            self.rest.delete(f"{place}/rules/{row['id']}")

    def refusal_of_subnet(self, cidr: str) -> str:
        self.create("zones", zone="lan", type="simple")
        self.create("vnets", vnet="lan", zone="lan")
        with self.assertRaises(ApiError) as caught:
            self.create("vnets/lan/subnets", type="subnet", subnet=cidr, gateway=str(ipaddress.ip_network(cidr)[1]))
        self.rest.post(f"{SDN}/rollback")
        return str(caught.exception)

    def store(self, path: str, text: str) -> None:
        self.testbed.atoll(1, "store", "put", path, "-", "--force", "1", text_in=text)

    def replace_rules_behind_the_agent(self, vmid: int) -> None:
        path = f"firewall/{vmid}.fw"
        text = self.testbed.atoll(1, "store", "show", path).stdout
        service = f"{self.testbed.node(1).run_dir}/sv/atoll-sdn-agent"
        self.sh(1, f"sv -w 30 down {service}")
        self.testbed.atoll(1, "store", "transact", f"--operation=kind=delete,path={path}")
        self.store(path, text)
        self.sh(1, f"sv up {service}")
        wait_for_api("the agent", 30, lambda: self.rest.get(f"{WEB}/status"))

    @contextlib.contextmanager
    def servers(self) -> Iterator[None]:
        command = self.in_network_of(201, "/usr/bin/python3", "-c", SERVE)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            assert server.stdout is not None
            server.stdout.readline()
            try:
                yield
            finally:
                server.communicate(b"\n")

    @contextlib.contextmanager
    def closed_port(self, address: str, mac: str) -> Iterator[None]:
        subprocess.run(self.in_network_of(202, "ip", "neigh", "replace", address, "lladdr", mac, "dev", "lan0"), check=True)
        command = self.in_network_of(202, "/usr/bin/python3", "-c", PROBE, address)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as probe:
            try:
                yield
            finally:
                sent, answers = (int(word) for word in probe.communicate(b"\n")[0].split())
        self.assertGreater(sent, 100)
        self.assertEqual(answers, 0)

    @contextlib.contextmanager
    def changing(self, path: str, text_of: Callable[[int], str]) -> Iterator[None]:
        """Stores one version of the file after the other, through the second node."""
        done = threading.Event()

        def change() -> None:
            for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count(1)):
                self.testbed.atoll(2, "store", "put", path, "-", "--force", "1", text_in=text_of(number))
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            changer = pool.submit(change)
            try:
                yield
            finally:
                done.set()
        changer.result()

    @contextlib.contextmanager
    def feed(self, guest: Vm) -> Iterator[tuple[Callable[[int], None], Callable[[int, int], None]]]:
        """The guest opens connections to container 202, and only listens on them. Both functions take its node."""
        sizes: list[int] = []

        def tell(line: str) -> None:
            assert server.stdin is not None and server.stdout is not None
            print(line, file=server.stdin, flush=True)
            server.stdout.readline()

        def connect(node: int) -> None:
            guest.run(node, f"(sleep 900 | nc 10.30.0.2 9000 >/dev/got{len(sizes)}) </dev/null >/dev/null 2>&1 &")
            sizes.append(0)
            tell("+")

        def send(node: int, count: int) -> None:
            tell(str(count))
            sizes[:] = [size + count for size in sizes]
            wait_for("the bytes", 30, lambda: guest.run(node, "stat -c %s /dev/got*").split() == [str(size) for size in sizes])
        with subprocess.Popen(self.in_network_of(202, "/usr/bin/python3", "-c", FEED), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as server:
            assert server.stdout is not None
            server.stdout.readline()
            yield connect, send

    def test_01_each_of_three_switches_opens_a_guest(self) -> None:
        self.create("zones", zone="red", type="vxlan")
        self.create("vnets", vnet="red1", zone="red", tag=11)
        self.apply()
        self.container(1, 201, "bridge=red1,ip=10.30.0.1/24,ip6=fd30::1/64")
        self.container(2, 202, "bridge=red1,ip=10.30.0.2/24,ip6=fd30::2/64")
        net = self.rest.get("/nodes/n1/lxc/201/config")["net0"]
        self.rest.put(f"{CLUSTER}/options", enable=0)
        self.rest.put("/nodes/n1/lxc/201/config", net0=net + ",firewall=0")
        for cause, switch in (("of the cluster is off", lambda: self.rest.put(f"{CLUSTER}/options", enable=1)),
                              ("of the guest is off", lambda: self.rest.put(f"{WEB}/options", enable=1)),
                              ("net0 has firewall=0",
                               lambda: self.rest.put("/nodes/n1/lxc/201/config", net0=net + ",firewall=1"))):
            self.assertIn(cause, self.rest.get(f"{WEB}/status")["message"])
            self.assertEqual(self.connect("10.30.0.1", 22), "refused")
            switch()
        self.assertEqual(self.rest.get(f"{WEB}/status")["state"], "protected")
        self.assertEqual([self.connect(address, 22) for address in ("10.30.0.1", "fd30::1")], ["silent"] * 2)
        self.assertTrue(self.reaches(201, "10.30.0.2") and self.reaches(201, "fd30::2")
                        and self.reaches(201, "10.30.0.2", "-s", "4000"))
        self.assertEqual([row["result"] for row in self.check("red1")], ["ok"])

    def test_02_rules_groups_sets_log_and_counters(self) -> None:
        self.addCleanup(self.clear_rules, WEB)
        self.rest.post(f"{CLUSTER}/groups", group="web")
        self.add_rule(f"{CLUSTER}/groups/web", "ACCEPT", macro="HTTPS")
        self.rest.post(f"{CLUSTER}/ipset", name="admins")
        self.rest.post(f"{CLUSTER}/ipset/admins", cidr="10.30.0.0/24")
        self.add_rule(WEB, "web", type="group")
        self.add_rule(WEB, "DROP", proto="tcp", dport=443, comment="after the # group")
        self.add_rule(WEB, "ACCEPT", macro="SSH", source="+dc/admins", log="info")
        self.add_rule(WEB, "REJECT", proto="tcp", dport="http")
        with self.servers():
            self.assertEqual([self.connect("10.30.0.1", port) for port in (443, 22, 80, 81)],
                             ["open", "open", "refused", "silent"])
            self.assertEqual([self.connect("fd30::1", port) for port in (443, 22)], ["open", "silent"])
            self.assertIn("rule 0 of group web", self.explain(202, 201, dport=443)["message"])
            rows = self.rest.get(f"{WEB}/rules")
            counters = {row["id"]: row["packets"] for row in self.rest.get(f"{WEB}/status")["counters"]}
            self.assertEqual([counters[row["id"]] for row in rows[1:]], [0, 1, 1])
            self.rest.put(f"{WEB}/rules/{rows[1]['id']}", moveto=0)
            self.rest.post(f"{CLUSTER}/ipset/admins", cidr="10.30.0.2", nomatch=1)
            self.assertEqual([self.connect("10.30.0.1", port) for port in (443, 22)], ["silent", "silent"])
        self.assertEqual([(row["id"], row.get("comment")) for row in self.rest.get(f"{WEB}/rules")][0],
                         (rows[1]["id"], "after the # group"))
        self.assertRegex(self.rest.get(f"{WEB}/log")[0]["t"],
                         r"^201 6 veth201i0-IN \S+ \S+ ACCEPT: .*SRC=10.30.0.2 .*PROTO=TCP .*DPT=22 SYN")
        self.rest.put("/nodes/n1/firewall/options", log_nf_conntrack=1)
        self.reaches(201, "10.30.0.2")
        wait_for("the connection", 10, lambda: self.rest.get("/nodes/n1/firewall/log", search="[NEW] icmp"))
        self.rest.put("/nodes/n1/firewall/options", delete="log_nf_conntrack")
        self.assertIn("rule 0 of firewall/201.fw", self.explain("outside", "ct201", protocol="tcp", dport=443)["message"])
        self.assertEqual(self.rest.get(f"{WEB}/log", until=int(time.time()) - 600), [])
        with self.assertRaisesRegex(ApiError, "in use by firewall/201.fw"):
            self.rest.delete(f"{CLUSTER}/ipset/admins", force=1)
        self.rest.post(f"{CLUSTER}/ipset", name="staff", rename="admins")
        self.assertEqual(self.rest.get(f"{WEB}/rules/2")["source"], "+dc/staff")
        with self.assertRaisesRegex(ApiError, "400.*dport: '22': a port needs a protocol"):
            self.add_rule(WEB, "ACCEPT", dport=22)

    def test_03_a_set_follows_tags_and_filters_stop_spoofing(self) -> None:
        self.addCleanup(self.clear_rules, WEB)
        added = self.testbed.atoll(1, "firewall", "ct", "rule", "create", "201", "--type", "in", "--action", "ACCEPT",
                                   "--source", "+tag/front", "--enable", "1")
        self.assertIn("no guest belongs to +tag/front", added.stderr)
        self.assertEqual(self.connect("10.30.0.1", 22), "silent")
        self.rest.put("/nodes/n2/lxc/202/config", tags="front")
        wait_for("the set", 10, lambda: self.connect("10.30.0.1", 22) == "refused")
        guest = Container(self.testbed, 201, "")
        guest.run(1, "ip address add 10.30.0.9/24 dev lan0")
        self.assertTrue(self.reaches(201, "10.30.0.2", "-I", "10.30.0.9"))
        self.rest.put(f"{WEB}/options", ipfilter=1)
        self.assertEqual([self.reaches(201, "10.30.0.2", "-I", source) for source in ("10.30.0.9", "10.30.0.1")], [False, True])
        guest.run(1, "ip link set lan0 address 02:00:00:00:00:09")
        self.assertFalse(self.reaches(201, "10.30.0.2"))
        self.rest.put(f"{WEB}/options", macfilter=0)
        self.wait_to_reach(201, "10.30.0.2")
        guest.run(1, "ip link set lan0 address BC:24:11:CC:00:01")
        self.rest.put(f"{WEB}/options", delete="ipfilter,macfilter")
        self.wait_to_reach(201, "10.30.0.2")
        self.rest.post(f"{WEB}/ipset", name="ipfilter-net1")
        self.assertTrue(self.reaches(201, "10.30.0.2", "-I", "10.30.0.9"))
        self.rest.post(f"{WEB}/ipset", name="ipfilter-net0")
        self.rest.post(f"{WEB}/ipset/ipfilter-net0", cidr="10.30.0.1")
        self.assertEqual([self.reaches(201, "10.30.0.2", "-I", source) for source in ("10.30.0.9", "10.30.0.1")], [False, True])

    def test_04_a_faulty_rule_opens_nothing(self) -> None:
        head = "[OPTIONS]\nenable: 1\npolicy_in: ACCEPT\n[RULES]\n"

        def use(rules: str, state: str) -> list[str]:
            self.store("firewall/201.fw", head + rules)
            wait_for("the file", 10, lambda: len(self.rest.get(f"{WEB}/rules")) == rules.count("\n"))
            self.assertEqual(self.rest.get(f"{WEB}/status")["state"], state)
            return [self.connect("10.30.0.1", port) for port in (22, 80)]
        self.assertEqual(use("IN ACCEPT -dport 22\nIN DROP -p tcp -dport 22\n", "protected"), ["silent", "refused"])
        self.assertEqual(use("IN DROP -p tcp -dprot 22\n", "error"), ["silent", "refused"])
        self.assertEqual(self.rest.get(f"{WEB}/status")["faults"], ["firewall/201.fw:5: '-dprot': unknown option"])
        added = self.testbed.atoll(2, "firewall", "ct", "rule", "create", "201", "--type", "in", "--action", "DROP",
                                   "--enable", "1")
        self.assertIn("the change may not be in force", added.stderr)
        self.testbed.kill(1, "sdn-agent")
        wait_for_api("the agent", 30, lambda: self.rest.get(f"{WEB}/status"))
        self.assertEqual([self.connect("10.30.0.1", port) for port in (22, 80)], ["silent", "refused"])
        Container(self.testbed, 201, "").task(1, "status/stop")
        wait_for("the end of the port", 10, lambda: "veth201i0" not in self.sh(1, "nft list table bridge atoll_firewall"))
        self.assertIn("may drop all new connections", Container(self.testbed, 201, "").task(1, "status/start"))
        self.assertEqual(self.connect("10.30.0.1", 80), "silent")
        self.store("firewall/201.fw", "[OPTIONS]\nenable: 1\n[RULES]\nIN Ping(ACCEPT)\n")

    def test_05_a_closed_port_is_never_open(self) -> None:
        guest = Container(self.testbed, 201, "")
        with self.closed_port("10.30.0.1", "BC:24:11:CC:00:01"):
            with self.traffic(201, "10.30.0.2") as traffic:
                for number in range(int(os.environ.get("ATL_CHANGES", "1000")) // 2):
                    self.add_rule(WEB, "ACCEPT", proto="tcp", dport=1000 + number)
                    self.rest.delete(f"{WEB}/rules/1")
                self.testbed.kill(1, "sdn-agent")
                wait_for_api("the agent", 30, lambda: self.rest.get(f"{WEB}/status"))
            self.assertLess(traffic.longest_gap(), 1)
            for verb in ("stop", "start"):
                guest.task(1, f"status/{verb}")
            self.testbed.exec(1, "lxc-attach", "-n", "201", "--", "reboot", "-f", check=False)
            self.wait_to_reach(202, "10.30.0.1")
        self.sh(1, "nft flush ruleset")
        wait_for("the repair", 10, lambda: self.connect("10.30.0.1", 22) == "silent")
        self.wait_to_reach(202, "10.30.0.1")

    def test_06_rules_follow_a_vm(self) -> None:
        guest, place, mac = Vm(self.testbed, 101, ""), "/nodes/n1/qemu/101/firewall", "BC:24:11:AA:00:01"
        run_task(self.rest, 1, "qemu", vmid=101, memory=128, agent="1", serial0="socket", boot="order=virtio0",
                 net0=f"virtio={mac},bridge=red1,firewall=1",
                 virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}")
        self.rest.put(f"{place}/options", enable=1)
        self.add_rule(place, "ACCEPT", macro="Ping")
        rules = self.rest.get(f"{place}/rules")
        guest.task(1, "clone", newid=102, full=1)
        self.assertEqual(self.rest.get(place.replace("101", "102") + "/rules"), rules)
        self.rest.wait(self.rest.delete("/nodes/n1/qemu/102"))
        self.assertNotIn("102.fw", self.testbed.atoll(1, "store", "list").stdout)
        run_task(self.rest, 1, "vzdump", vmid=101, storage="local")
        run_task(self.rest, 1, "qemu", vmid=103,
                 archive=self.rest.get("/nodes/n1/storage/local/content", content="backup")[0]["volid"], unique=1)
        self.assertEqual(self.rest.get(place.replace("101", "103") + "/rules"), rules)
        with self.closed_port("10.30.0.11", mac):
            guest.task(1, "status/start")
            guest.run(1, "ip link set eth0 up; ip addr replace 10.30.0.11/24 dev eth0")
            with self.traffic(202, "10.30.0.11"), self.feed(guest) as (connect, send):
                connect(1)
                guest.task(1, "migrate", target="n2", online=1, **{"with-local-disks": 1})
                self.assertEqual(self.rest.get(place.replace("n1", "n2") + "/status")["interfaces"],
                                 [{"name": "net0", "firewall": 1, "filtered": 1, "lacks-dhcp": 0}])
                send(2, 2_000_000)
                connect(2)
                # The first node has an outdated entry for one connection, and none for the other.
                guest.task(2, "migrate", target="n1", online=1, **{"with-local-disks": 1, "with-conntrack-state": 1})
                send(1, 5)
        for flag, answer in ((0, "refused"), (1, "silent")):
            self.rest.put("/nodes/n1/qemu/101/config", net0=f"virtio={mac},bridge=red1,firewall={flag}")
            self.assertEqual(self.connect("10.30.0.11", 7), answer)
        guest.task(1, "status/stop")

    def test_07_a_vnet_filters_its_guests(self) -> None:
        place = f"{SDN}/vnets/red1/firewall"
        self.rest.put(f"{place}/options", enable=1, policy_forward="DROP")
        self.addCleanup(self.rest.put, f"{place}/options", enable=0)
        self.assertFalse(self.reaches(201, "10.30.0.2"))
        self.assertIn("DROP at vnet red1", self.explain(201, 202, proto="icmp")["message"])
        self.add_rule(place, "ACCEPT", type="forward", dest="10.30.0.2")
        self.wait_to_reach(201, "10.30.0.2", 10)
        counters = self.rest.get("/nodes/n1/sdn/vnets/red1/firewall/status")["counters"]
        self.assertGreater(counters[0]["packets"], 0)

    def test_08_a_port_on_open_vswitch_is_filtered(self) -> None:
        self.sh(1, SWITCH)
        self.container(1, 203, "bridge=ovs0,tag=5,ip=10.31.0.3/24")
        self.rest.put("/nodes/n1/lxc/201/config", net1="name=lan1,bridge=ovs0,tag=5,ip=10.31.0.1/24")
        self.wait_to_reach(203, "10.31.0.1")
        self.rest.put(f"{WEB}/rules/0", iface="net0")
        self.assertFalse(self.reaches(203, "10.31.0.1"))
        self.assertTrue(self.reaches(201, "10.31.0.3"))
        self.rest.put("/nodes/n1/lxc/201/config", delete="net1")
        self.assertNotIn("fw", self.sh(1, "ip -brief link; ovs-vsctl list-ports ovs0"))

    def test_09_dhcp_and_the_way_out_work_on_a_private_network(self) -> None:
        self.testbed.atoll(1, "network", "create", "lab", "10.20.0.0/24")
        outside = self.testbed.name + "-outside"
        self.addCleanup(run, "ip", "netns", "del", outside)
        self.testbed.switch.add_host("outside", outside, "10.77.0.50")
        self.container(1, 204, "bridge=lab,ip=dhcp,host-managed=1,firewall=1", start=0)
        self.container(2, 205, "bridge=lab,ip=dhcp,host-managed=1")
        place = "/nodes/n1/lxc/204/firewall"
        self.rest.put(f"{place}/options", enable=1, dhcp=1)
        Container(self.testbed, 204, "").task(1, "status/start")
        answer = self.explain(205, 204, proto="icmp")
        self.wait_to_reach(204, answer["source"])
        self.assertTrue(self.reaches(204, "10.77.0.50"))
        self.assertFalse(self.reaches(205, answer["dest"]))
        self.assertIn("DROP at guest 204", self.explain(205, answer["dest"], proto="icmp")["message"])
        self.add_rule(place, "ACCEPT", source="+sdn/guest-ipam-205")
        self.rest.put(f"{place}/options", ipfilter=1)
        self.assertTrue(self.reaches(205, answer["dest"]))
        self.rest.put(f"{SDN}/vnets/lab/firewall/options", enable=1, policy_forward="DROP")
        self.assertEqual([self.reaches(204, address) for address in (answer["source"], "10.77.0.50")], [False, True])
        self.rest.put(f"{SDN}/vnets/lab/firewall/options", enable=0)
        self.assertIn("DROP at zone lab", self.explain(202, 205, proto="icmp")["message"])
        self.rest.put(f"{place}/rules/0", source="+tag/front")
        self.rest.put("/nodes/n2/lxc/202/config", net1=f"name=lan1,bridge=vmbr0,ip={answer['source']}/32")
        self.assertEqual(self.rest.get(f"{CLUSTER}/explain", to=204, proto="icmp", **{"from": 205})["verdict"], "DROP")
        self.rest.put("/nodes/n2/lxc/202/config", delete="net1")
        self.rest.put(f"{place}/options", dhcp=0, log_level_in="info")
        self.assertIn("option dhcp", self.rest.get(f"{place}/status")["faults"][0])
        self.assertFalse(self.reaches(205, answer["dest"]))
        self.assertTrue(self.rest.get(f"{place}/log"))
        self.replace_rules_behind_the_agent(204)
        self.assertEqual(self.rest.get(f"{place}/log"), [])
        self.assertIn("option dhcp", warnings_of(self.rest, "PUT", "/nodes/n1/lxc/204/config",
                                                 net1="name=eth1,bridge=lab,ip=dhcp,firewall=1"))
        self.rest.put("/nodes/n1/lxc/204/config", delete="net1")
        self.assertFalse(self.reaches(205, answer["dest"]))
        self.assertTrue(self.rest.get(f"{place}/log"))
        self.rest.wait(self.rest.delete("/nodes/n1/lxc/204", force=1))
        self.container(1, 204, f"bridge=lab,ip={answer['source']}/24", start=0)
        self.assertEqual(self.rest.get(f"{place}/log"), [])
        self.assertIn("net0: the gateway or another guest also has", Container(self.testbed, 204, "").task(1, "status/start"))
        with self.assertRaisesRegex(ApiError, r"in use by guest 205 \("):
            self.rest.delete(f"{SDN}/vnets/lab/subnets/lab-10.20.0.0-24")
        with self.assertRaisesRegex(ApiError, "gateway's address is in use by guest 205"):
            self.rest.put(f"{SDN}/vnets/lab/subnets/lab-10.20.0.0-24", gateway=answer["source"])
        with self.assertRaisesRegex(ApiError, "cidr.*overlaps subnet lab-10.20.0.0-24"):
            self.rest.post("/nodes/n1/network", iface="vmbr2", type="bridge", cidr="10.20.0.7/25")

    def test_09_nat_makes_no_guest_a_node_and_no_connection_outlives_its_guest(self) -> None:
        def received(seconds: int) -> int:
            return int(run(*self.in_network_of(212, "/usr/bin/python3", "-c", ECHO, str(seconds))))

        def verdicts(sender: int, to: Any, address: str, port: int) -> tuple[str, str]:
            return self.connect(address, port, sender=sender), self.explain(sender, to, dport=port)["verdict"]
        place, net = "/nodes/n1/lxc/212/firewall", "bridge=vmbr0,ip=10.10.10.30/24,gw=10.10.10.1,firewall=1"
        self.rest.put(f"{CLUSTER}/options", enable=1)
        self.testbed.atoll(1, "network", "create", "out", "10.22.0.0/24")
        self.container(1, 211, "bridge=out,ip=10.22.0.5/24,gw=10.22.0.1")
        self.container(1, 212, net)
        for sender, port in ((211, 8006), (211, 2379), (212, 8100)):
            self.assertEqual(verdicts(sender, "n2", "10.77.0.2", port), ("silent", "DROP"))
        for address in ("10.22.0.1", "10.77.0.1"):
            self.assertEqual(verdicts(211, address, address, 8006), ("silent", "DROP"))
        self.addCleanup(self.clear_rules, CLUSTER)
        self.add_rule(CLUSTER, "ACCEPT", source="10.22.0.0/24", proto="tcp", dport="7,8006")
        self.assertEqual([verdicts(211, "n2", "10.77.0.2", port) for port in (8006, 7)],
                         [("open", "ACCEPT"), ("silent", "DROP")])
        self.rest.put(f"{place}/options", enable=1)
        self.add_rule(place, "ACCEPT", source="10.22.0.5")
        self.assertEqual(verdicts(211, 212, "10.10.10.30", 7), ("refused", "ACCEPT"))
        with subprocess.Popen(self.in_network_of(211, "/usr/bin/python3", "-c", STREAM, "10.10.10.30"), stdin=subprocess.PIPE):
            self.assertEqual(received(10), 5)
            self.rest.wait(self.rest.delete("/nodes/n1/lxc/212", force=1))
            self.container(1, 212, net)
            self.rest.put(f"{place}/options", enable=1)
            self.sh(1, "ip neigh flush dev vmbr0")
            self.assertEqual(received(1), 0)
            self.add_rule(place, "ACCEPT", source="10.22.0.5")
            self.assertEqual(received(10), 5)
        for vmid in (211, 212):
            self.rest.wait(self.rest.delete(f"/nodes/n1/lxc/{vmid}", force=1))

    def test_10_clients_replace_sets_and_order_rules(self) -> None:
        place = "/nodes/n1/firewall"
        self.addCleanup(self.clear_rules, place)
        self.rest.post(f"{CLUSTER}/ipset", name="blocked")
        self.rest.post(f"{CLUSTER}/ipset/blocked", cidr="192.0.2.1")
        for port, pos in ((1, "0"), (2, "1"), (3, "last"), (4, "at:1")):
            self.add_rule(place, "DROP", source="+blocked", proto="tcp", dport=port, pos=pos)
        options = ("--type", "in", "--action", "DROP", "--proto", "tcp", "--pos", "2", "--dport")
        self.testbed.atoll(1, "firewall", "node", "rule", "create", "--node", "n1", *options, "5")
        self.testbed.atoll(1, "api", "post", f"{place}/rules", *options, "6")
        remote = {"ATOLL_HOST": self.testbed.node(1).url, "ATOLL_TOKEN": self.testbed.state["tokens"]["1"],
                  "ATOLL_CACERT": self.testbed.state["cacert"]["1"]}
        run(binary("atoll"), "firewall", "node", "rule", "create", "--node", "n1", *options, "7", env=remote)
        self.assertEqual("".join(row["dport"] for row in self.rest.get(f"{place}/rules")), "6274513")
        self.assertEqual((self.rest.get(f"{place}/rules")[1]["pos"], self.rest.get(f"{place}/rules/1")["pos"]), (1, "1"))
        with self.assertRaisesRegex(ApiError, "'blocked' is in use by nodes/n1/host.fw"):
            self.rest.delete(f"{CLUSTER}/ipset/blocked", force=1)
        self.rest.delete(f"{CLUSTER}/ipset/blocked/192.0.2.1")
        self.assertIn("faulty until the set exists again", self.testbed.atoll(1, "firewall", "ipset-delete", "blocked").stderr)
        self.assertIn("no such set", self.rest.get(f"{place}/rules/1")["fault"])
        self.rest.post(f"{CLUSTER}/ipset", name="blocked")
        self.assertNotIn("fault", self.rest.get(f"{place}/rules/1"))

    def test_10_clients_read_pending_objects_and_idle_settings_warn(self) -> None:
        self.addCleanup(self.rest.post, f"{SDN}/rollback")
        self.create("fabrics/fabric", id="core", protocol="ospf", area="0", ip_prefix="10.99.0.0/24")
        self.create("fabrics/node/core", node_id="n1", protocol="ospf", ip="10.99.0.1")
        self.assertEqual(self.rest.get(f"{SDN}/fabrics/fabric/core", pending=1)["ip_prefix"], "10.99.0.0/24")
        self.assertEqual(self.rest.get(f"{SDN}/fabrics/node/core/n1", pending=1)["ip"], "10.99.0.1")
        self.assertRaisesRegex(ApiError, "does not exist", self.rest.get, f"{SDN}/fabrics/fabric/core", running=1)
        self.rest.post(f"{SDN}/rollback")
        for words in ("zone create idle --type vxlan --mac 02:00:00:00:00:07", "zone list", "apply"):
            self.assertIn("zone 'idle': mac has no effect", self.testbed.atoll(1, "sdn", *words.split()).stderr)
        self.rest.delete(f"{SDN}/zones/idle")
        self.apply()
        self.addCleanup(self.rest.put, f"{CLUSTER}/options", delete="ebtables")
        for words in (("set", "--ebtables", "0"), ("show",)):
            self.assertIn("'ebtables': has no effect", self.testbed.atoll(1, "firewall", "options", *words).stderr)

    def test_10_single_addresses_are_routed_to_their_guests(self) -> None:
        self.create("zones", zone="single", type="simple", nodes="n1")
        self.create("vnets", vnet="single", zone="single")
        for last in (66, 67):
            self.create("vnets/single/subnets", type="subnet", subnet=f"192.0.2.{last}/32", gateway="10.77.0.1")
        self.assertEqual([row["dhcp-range"] for row in self.rest.get(f"{SDN}/vnets/single/subnets")], [[], []])
        self.apply()
        self.container(1, 231, "bridge=single,ip=192.0.2.66/32,gw=10.77.0.1")
        self.sh(1, "ping -c 1 -w 20 192.0.2.66")
        self.rest.delete(f"{SDN}/vnets/single/subnets/single-192.0.2.67-32")
        self.apply()
        self.assertEqual([line.split()[0] for line in self.sh(1, "ip -4 route show dev single").splitlines()], ["192.0.2.66"])
        self.rest.wait(self.rest.delete("/nodes/n1/lxc/231", force=1))

    def test_10_tenants_share_a_network_and_leave_nothing_behind(self) -> None:
        def holders(rest: Rest) -> dict[str, str]:
            return {row["ip"]: f"{row.get('vmid')} {row.get('hostname')} {row.get('mac')}"
                    for row in rest.get(f"{SDN}/ipams/pve/status") if row["vnet"] == "both" and "gateway" not in row}
        mac, own, place = "BC:24:11:BB:00:01", "BC:24:11:BB:00:02", "/nodes/n1/qemu/222"
        self.assertIn("would cut this node off from the network of vmbr0", self.refusal_of_subnet("10.10.10.128/25"))
        self.testbed.atoll(1, "network", "create", "both", "10.23.0.0/24")
        for pool in ("alpha", "bravo"):
            self.rest.post("/pools", poolid=pool)
        run_task(self.rest, 1, "qemu", vmid=221, name="db", pool="bravo", net0=f"virtio={mac},bridge=both")
        wait_for("the address", 20, lambda: holders(self.rest))
        run_task(self.rest, 1, "qemu", vmid=222, pool="alpha", net0=f"virtio={own},bridge=both")
        self.rest.post("/access/users", userid="al@pve", password="a long password")
        for path, role in (("/pool/alpha", "PVEVMAdmin"), ("/sdn/zones/both/both", "PVESDNUser")):
            self.rest.put("/access/acl", path=path, roles=role, users="al@pve")
        al = Rest(self.testbed.node(1).url, self.testbed.state["cacert"]["1"])
        wait_for_api("the login", 10, lambda: al.login("al@pve", "a long password") or True)
        wait_for("the list", 20, lambda: holders(al) == {"10.23.0.10": "None None None", "10.23.0.11": f"222 None {own}"})
        for change in ({"ipconfig0": "ip=10.23.0.10/24"}, {"net0": f"virtio={mac.lower()},bridge=both"}):
            with self.assertRaisesRegex(ApiError, "403.*another guest has"):
                al.put(f"{place}/config", **change)
        refs = {row["ref"] for row in al.get(f"{place}/firewall/refs")}
        for ref in ("+pool/alpha", "+sdn/both-all", "+sdn/guest-ipam-222"):
            self.assertIn(ref, refs)
            al.post(f"{place}/firewall/rules", type="in", action="ACCEPT", source=ref)
        for ref in ("+pool/bravo", "+sdn/red1-all", "+sdn/guest-ipam-221"):
            self.assertNotIn(ref, refs)
            self.assertRaisesRegex(ApiError, "403", al.put, f"{place}/firewall/rules/0", dest=ref)
        self.assertIn("has the name 'db'", self.testbed.atoll(1, "vm", "set", "222", "--name", "db").stderr)
        run_task(self.rest, 2, "qemu", vmid=223, name="copy", net0=f"virtio={mac},bridge=both")
        self.assertEqual(holders(self.rest), {"10.23.0.10": f"221 db {mac}", "10.23.0.11": f"222 None {own}"})
        self.rest.wait(self.rest.delete("/nodes/n1/qemu/221"))
        wait_for("the heirs", 20,
                 lambda: holders(self.rest) == {"10.23.0.10": f"223 copy {mac}", "10.23.0.11": f"222 db {own}"})
        self.rest.put(f"{SDN}/vnets/both/firewall/options", policy_forward="DROP")
        for guest in (place, "/nodes/n2/qemu/223"):
            self.rest.wait(self.rest.delete(guest))
        wait_for("the release", 20, lambda: not holders(self.rest))
        self.testbed.atoll(1, "network", "delete", "both")
        self.assertEqual([row["path"] for row in self.rest.get("/access/acl") if row["ugid"] == "al@pve"], ["/pool/alpha"])
        self.assertNotIn("both.fw", self.testbed.atoll(1, "store", "list").stdout)

    def test_10_a_tenant_changes_only_the_own_rules(self) -> None:
        self.rest.post("/access/users", userid="ann@pve", password="a long password")
        self.rest.put("/access/acl", path="/vms/201", roles="PVEVMAdmin", users="ann@pve")
        ann = Rest(self.testbed.node(1).url, self.testbed.state["cacert"]["1"])
        wait_for_api("the login", 10, lambda: ann.login("ann@pve", "a long password") or True)
        wait_for_api("the rights", 10, lambda: ann.post(f"{WEB}/aliases", name="home", cidr="192.0.2.1") is None)
        self.assertEqual(ann.get(f"{CLUSTER}/explain", to=201, dport=22, **{"from": "192.0.2.1"})["verdict"], "DROP")
        self.assertIn("guest 202", str(self.explain(201, "10.30.0.2", proto="icmp")))
        self.assertNotIn("guest 202", str(ann.get(f"{CLUSTER}/explain", to="10.30.0.2", proto="icmp", **{"from": 201})))
        self.assertEqual(ann.get("/nodes/n1/network", type="any_bridge"), [])
        self.rest.put("/access/acl", path="/sdn/zones/localnetwork/vmbr0/5", roles="PVESDNUser", users="ann@pve")
        wait_for("the bridge", 10, lambda: [row["iface"] for row in ann.get("/nodes/n1/network", type="bridge")] == ["vmbr0"])
        for refused in (lambda: ann.get(f"{CLUSTER}/explain", to=201, dport=22, **{"from": 202}),
                        lambda: ann.get(f"{CLUSTER}/rules"),
                        lambda: ann.put("/nodes/n2/lxc/202/firewall/options", enable=1),
                        lambda: ann.get("/nodes/n1/firewall/log"),
                        lambda: ann.get(f"{SDN}/vnets/red1/firewall/rules"), lambda: ann.put("/nodes/n1/firewall/suspension")):
            with self.assertRaisesRegex(ApiError, "403"):
                refused()

    def test_11_a_stream_of_large_changes_opens_no_port_and_delays_no_start(self) -> None:
        path = "firewall/cluster.fw"
        former = self.testbed.atoll(1, "store", "show", path).stdout

        def text_of(number: int) -> str:
            return former + "[group big]\n" + "".join(f"IN ACCEPT -p udp -dport {number + port}\n" for port in range(4100))
        self.addCleanup(wait_for, "the former file", 60, lambda: len(self.rest.get(f"{CLUSTER}/groups")) == 1)
        self.addCleanup(self.store, path, former)
        self.store(path, text_of(0))
        self.container(1, 206, "bridge=red1,ip=10.30.0.6/24,firewall=1", start=0)
        for vmid in (206, 201):
            self.store(f"firewall/{vmid}.fw", "[OPTIONS]\nenable: 1\n[RULES]\nGROUP big\nGROUP big\n")
            self.addCleanup(self.store, f"firewall/{vmid}.fw", "[OPTIONS]\nenable: 1\n")
        with self.closed_port("10.30.0.1", "BC:24:11:CC:00:01"):
            with self.changing(path, text_of):
                Container(self.testbed, 206, "").task(1, "status/start")
                for verb in ("stop", "start"):
                    Container(self.testbed, 201, "").task(1, f"status/{verb}")
                self.assertEqual(self.rest.get(f"{WEB}/status")["state"], "protected")
            self.assertIn("atoll_firewall_in", self.sh(1, "nft list tables"))
            self.testbed.kill(1, "sdn-agent")
            wait_for_api("the agent", 60, lambda: self.rest.get(f"{WEB}/status"))
        self.assertEqual([self.connect(address, 22) for address in ("10.30.0.1", "10.30.0.6")], ["silent"] * 2)

    def test_12_only_management_reaches_the_gateway(self) -> None:
        def verdict(source: str) -> str:
            return str(self.explain(source, "n1", proto="tcp", dport=8006)["verdict"])
        self.rest.post(f"{CLUSTER}/ipset", name="management")
        self.rest.post(f"{CLUSTER}/ipset/management", cidr="198.51.100.0/24")
        self.assertEqual([verdict("198.51.100.7"), verdict("203.0.113.7")], ["ACCEPT", "DROP"])

    def test_13_nobody_is_locked_out(self) -> None:
        self.assertIn("100% packet loss", self.sh(2, "ping -c 1 -W 1 10.77.0.1 || true"))
        with self.assertRaisesRegex(ApiError,
                                    r"would cut 10\.253\.\S+ off from node n1: rule 0 of firewall/cluster.fw \(IN DROP\)"):
            self.add_rule(CLUSTER, "DROP")
        self.rest.put("/nodes/n1/firewall/options", tcpflags=1, protection_synflood=1, nf_conntrack_helpers="ftp,tftp",
                      log_level_in="info")
        self.assertEqual(self.rest.get("/nodes/n1/firewall/status")["state"], "protected")
        url = urllib.parse.urlsplit(self.testbed.node(1).url)
        with socket.create_connection((url.hostname, url.port), 30) as session:
            self.add_rule(CLUSTER, "DROP", force=1)
            session.sendall(b"GET / HTTP/1.1\r\nHost: n1\r\n\r\n")
            self.assertIn(b"HTTP/1.1 30", session.recv(100))  # the redirect to https
        hasty = Rest(self.testbed.node(1).url, self.testbed.state["cacert"]["1"], self.testbed.state["tokens"]["1"], timeout=2)
        self.assertRaises(OSError, hasty.get, "/version")
        self.testbed.power_off(2)
        self.testbed.power_on(2)
        self.assertIn("host-IN", self.sh(2, "nft list table inet atoll_firewall"))
        wait_for("the cluster", 60, lambda: self.testbed.atoll(2, "pool", "create", "again", check=False).returncode == 0, 0.5)
        self.testbed.atoll(1, "firewall", "suspend")
        self.assertIn("suspended", json.loads(self.testbed.atoll(1, "firewall", "status", "--node", "n1").stdout)["message"])
        self.clear_rules(CLUSTER)
        self.testbed.atoll(1, "firewall", "suspend", "--suspended", "0")
        self.assertEqual(self.rest.get("/nodes/n2/firewall/status")["state"], "protected")


if __name__ == "__main__":
    require_root("the nodes of the testbed")
    require_programs("ovs-vswitchd", "ping")
    unittest.main(verbosity=2, warnings="ignore")
