#!/usr/bin/python3
"""Changes of the host's network with the real ifupdown, ifupdown2, dhclient and Open vSwitch, and their rollback.

Bonds, VLANs and a reboot need another kernel; see tests/machines/test_lab_network.py."""
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import unittest
from typing import Any, ClassVar

import support_path  # noqa: F401
from support import ifupdown
from support.cli import atoll_command
from support.commands import run
from support.node import NodeEnv
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for, wait_for_api

ROUTE = "ip route replace 203.0.113.0/24 dev eth0"
FILE = """# This file describes the network interfaces.
source /etc/network/interfaces.d/*

auto lo
iface lo inet loopback

# The primary network interface
auto eth0
iface eth0 inet static
    address {net}.2/30
    gateway {net}.1
    dns-search example.org
    post-up ip route add 198.51.100.0/24 via {net}.1 dev eth0 onlink

iface eth1 inet manual

iface eth2 inet manual

auto vmbr9
iface vmbr9 inet static
    address 10.10.10.1/24
    bridge-ports none
    bridge-stp off
    bridge-fd 0
    atoll-nat yes
"""


class Node(unittest.TestCase):
    """A node with the cards eth0 (to the caller), eth1 and eth2. Their other ends are peer1 and peer2."""
    ENGINE: ClassVar[str | None] = None
    env: ClassVar[NodeEnv]
    file: ClassVar[pathlib.Path]
    net: ClassVar[str]

    @classmethod
    def setUpClass(cls) -> None:
        if cls.ENGINE:
            ifupdown.install(cls.ENGINE)
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.net = cls.env.node.network
        cls.file = pathlib.Path(cls.env.node.interfaces_file())
        for number in (1, 2):
            run("ip", "link", "add", f"peer{number}", "up", "type", "veth", "peer", "name", f"eth{number}", "netns",
                str(cls.env.node.init_pid()))
            cls.addClassCleanup(run, "ip", "link", "del", f"peer{number}")
            run("ip", "addr", "add", f"192.168.{number}.1/24", "dev", f"peer{number}")
        ifupdown.replace_file(cls.env, FILE)
        if cls.ENGINE:
            ifupdown.take_uplink(cls.env)

    def tearDown(self) -> None:
        wait_for_api("the change to end", 60, lambda: self.status()["state"] not in ("applying", "waiting", "rolling-back"))
        self.call("delete", "network")

    @classmethod
    def shell(cls, command: str) -> str:
        done = cls.env.run("sh", "-ec", command, check=False)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    def call(self, verb: str, path: str, /, **params: Any) -> Any:
        answer = getattr(self.env.rest, verb)(self.env.path(path), **params)
        return self.env.rest.wait(answer) if str(answer).startswith("UPID:") else answer

    def refusal(self, verb: str, path: str, /, **params: Any) -> str:
        with self.assertRaises((ApiError, TaskError)) as caught:
            self.call(verb, path, **params)
        return str(caught.exception)

    def status(self) -> dict[str, Any]:
        """Asks through the bus, which works while the node is cut off."""
        return dict(json.loads(self.env.atoll("network", "status", "--output", "json").stdout))

    def wait_for_state(self, state: str, reason: str = "") -> dict[str, Any]:
        def find() -> dict[str, Any] | None:
            status = self.status()
            return status if status["state"] == state and reason in status.get("reason", "") else None
        return dict(wait_for(f"the state {state}", 40, find, 0.2, lambda: str(self.status())))

    def addresses(self, name: str) -> list[str]:
        return [f"{a['local']}/{a['prefixlen']}" for link in json.loads(self.shell(f"ip -j addr show {name}"))
                for a in link["addr_info"] if a["scope"] == "global"]

    def link(self, name: str) -> dict[str, Any]:
        return next((dict(link) for link in json.loads(self.shell("ip -j link")) if link["ifname"] == name), {})

    def remove(self, *names: str) -> None:
        for name in names:
            self.call("delete", f"network/{name}")
        self.call("put", "network")


class A_WithoutEngine(Node):
    def test_changes_are_staged_shown_and_discarded(self) -> None:
        before = self.file.read_text(encoding="utf-8")
        self.call("post", "network", iface="vmbr1", type="bridge", cidr="10.1.0.1/24", comments="lab; $(id)", autostart=1)
        self.assertEqual(self.call("get", "network/vmbr1")["comments"], "lab; $(id)\n")
        answer = json.loads(self.env.rest.raw("GET", self.env.path("network"))[3])
        self.assertIn("\n+iface vmbr1 inet static\n", answer["changes"])
        self.assertEqual(self.status()["changes"], answer["changes"])
        self.assertTrue(pathlib.Path(f"{self.file}.new").read_text(encoding="utf-8").startswith(before))
        self.assertEqual(self.link("vmbr1"), {})
        self.env.atoll("network", "discard")
        self.assertFalse(os.path.exists(f"{self.file}.new"))
        self.assertEqual(self.file.read_text(encoding="utf-8"), before)

    def test_only_private_bridges_can_be_applied(self) -> None:
        self.env.atoll("network", "interface", "create", "vmbr1", "--type", "bridge", "--cidr", "10.1.0.1/24",
                       "--autostart", "1")
        self.env.atoll("network", "apply")
        wait_for("the bridge", 10, lambda: self.link("vmbr1") and self.addresses("vmbr1") == ["10.1.0.1/24"])
        self.call("put", "network/vmbr1", type="bridge", bridge_ports="eth1")
        self.assertIn("needs ifupdown2 or ifupdown", self.refusal("put", "network"))
        self.remove("vmbr1")
        wait_for("the bridge to go", 10, lambda: not self.link("vmbr1"))

    def test_staged_changes_do_not_undo_a_later_edit(self) -> None:
        self.call("put", "network/eth1", type="eth", comments="spare")
        with self.file.open("a", encoding="utf-8") as text:
            text.write("\n# by hand\n")
        self.assertIn("was edited after the changes were staged", self.refusal("put", "network"))

    def test_the_bridges_of_a_user_include_the_applied_vnets_that_it_may_use(self) -> None:
        rest = self.env.rest
        rest.post("/cluster/sdn/zones", zone="lab", type="simple")
        for name in ("mine", "theirs"):
            rest.post("/cluster/sdn/vnets", vnet=name, zone="lab", alias=f"{name} only")
        self.assertEqual(self.call("get", "network", type="vnet"), [])
        rest.wait(rest.put("/cluster/sdn"))
        rest.post("/access/users", userid="tenant@pve")
        token = rest.post("/access/users/tenant@pve/token/test", privsep=0)
        rest.put("/access/acl", path="/sdn/zones/lab/mine", users="tenant@pve", roles="PVESDNUser")
        tenant = Rest(self.env.node.url, self.env.ca, f"{token['full-tokenid']}={token['value']}")
        self.assertEqual([row["iface"] for row in tenant.get(self.env.path("network"), type="any_bridge")], ["mine"])
        rest.put("/access/acl", path="/sdn/zones/localnetwork/vmbr9", users="tenant@pve", roles="PVESDNUser")
        found = tenant.get(self.env.path("network"), type="any_bridge")
        self.assertEqual([(row["iface"], row["type"], row.get("comments")) for row in found],
                         [("vmbr9", "bridge", None), ("mine", "vnet", "mine only")])
        self.assertEqual([row["iface"] for row in self.call("get", "network", type="any_local_bridge")], ["vmbr9"])

    def test_the_root_program_takes_only_typed_requests_from_the_agent(self) -> None:
        program, folder = self.env.node.program("sdn_apply_call"), self.env.node.run_dir
        change = {"action": "set", "iface": "eth1", "settings": {"type": "eth", "gateway": "1.2.3.4\n up id"}}
        self.assertIn("gateway", self.env.run(program, folder, json.dumps({"stage_interface": change}), check=False).stderr)
        request = json.dumps({"revert_staged": {"node": "n"}})
        for user, is_served in (("atoll-sdn", True), ("atoll-storage", False)):
            done = self.env.run("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "--inh-caps=+dac_override",
                                "--ambient-caps=+dac_override", program, folder, request, check=False)
            self.assertEqual(done.returncode == 0, is_served, done.stderr)


class B_Ifupdown(Node):
    ENGINE = "ifupdown"

    def test_a_bridge_changes_and_keeps_its_guest(self) -> None:
        self.assertEqual(self.status()["manager"], self.ENGINE)
        self.call("post", "network", iface="vmbr1", type="bridge", bridge_ports="eth1", cidr="192.168.1.2/24",
                  cidr6="fd00:1::2/64", autostart=1)
        self.call("put", "network")
        self.assertEqual(self.addresses("vmbr1"), ["192.168.1.2/24", "fd00:1::2/64"])
        self.env.set_up_storage()
        self.env.make_ct(net0="name=eth0,bridge=vmbr1,ip=192.168.2.50/24")
        self.shell(f"nsenter -t {self.env.ct_pids()[0]} --net ip addr replace 192.168.2.50/24 dev eth0")
        index = self.link("vmbr1")["ifindex"]
        text = self.file.read_text(encoding="utf-8")  # a command makes ifupdown2 take the bridge down too
        for cidr, command in (("192.168.1.3/24", ""), ("192.168.1.4/24", "\n\tup true")):
            self.file.write_text(text.replace("\tbridge-fd 0", "\tbridge-fd 0" + command), encoding="utf-8")
            self.call("put", "network/vmbr1", type="bridge", cidr=cidr)
            self.call("put", "network")
            self.assertEqual((self.addresses("vmbr1"), self.link("veth101i0").get("master")), ([cidr, "fd00:1::2/64"], "vmbr1"))
        self.call("put", "network/vmbr1", type="bridge", bridge_ports="eth2", cidr="192.168.2.2/24", mtu=1400, delete="cidr6")
        self.call("put", "network")
        self.assertEqual(self.addresses("vmbr1"), ["192.168.2.2/24"])
        self.assertEqual((self.link("vmbr1")["ifindex"], self.link("vmbr1")["mtu"]), (index, 1400))
        self.assertEqual([self.link(name).get("master") for name in ("eth1", "eth2", "veth101i0")], [None, "vmbr1", "vmbr1"])
        run("ping", "-c", "1", "-w", "10", "192.168.2.50")
        self.assertIn("it is used by container 101", self.refusal("delete", "network/vmbr1"))
        self.call("post", "lxc/101/status/stop")
        self.call("delete", "lxc/101")
        self.remove("vmbr1")
        self.assertEqual((self.link("vmbr1"), self.link("eth2")["mtu"]), ({}, 1500))

    def test_a_private_bridge_of_the_agent_gets_another_address(self) -> None:
        for cidr in ("10.10.11.1/24", "10.10.10.1/24"):
            self.call("put", "network/vmbr9", type="bridge", cidr=cidr)
            self.call("put", "network")
            self.assertEqual(self.addresses("vmbr9"), [cidr])

    def test_a_card_gets_its_address_from_dhcp(self) -> None:
        server = subprocess.Popen(["dnsmasq", "--no-daemon", "--conf-file=", "--port=0", "--interface=peer1", "--no-ping",
                                   "--dhcp-range=192.168.1.77,192.168.1.77", "--dhcp-option=3", "--leasefile-ro"],
                                  stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        self.call("put", "network/eth1", type="eth", method="dhcp", autostart=1)
        self.call("put", "network")
        wait_for("the lease", 20, lambda: self.addresses("eth1") == ["192.168.1.77/24"])
        self.assertIn("eth1", self.shell("pgrep -a dhclient"))
        self.call("put", "network/eth1", type="eth", method="manual", autostart=0)
        self.call("put", "network")
        self.assertEqual((self.addresses("eth1"), self.shell("pgrep -a dhclient || true")), ([], ""))

    def test_open_vswitch_changes_and_keeps_other_ports(self) -> None:
        self.shell("rm -f /run/ovs.db; ovsdb-tool create /run/ovs.db; cd /run/openvswitch; exec >/dev/null 2>&1\n"
                   "ovsdb-server /run/ovs.db --remote=punix:db.sock --pidfile --detach; ovs-vsctl --no-wait init\n"
                   "ovs-vswitchd --pidfile --detach --disable-system")
        self.call("post", "network", iface="vmbr2", type="OVSBridge", ovs_ports="eth1", ovs_options="datapath_type=netdev",
                  autostart=1)
        self.call("post", "network", iface="mgmt", type="OVSIntPort", ovs_bridge="vmbr2", cidr="192.168.1.3/24", autostart=1)
        self.call("put", "network")
        run("ping", "-c", "1", "-w", "10", "192.168.1.3")
        self.shell("ip link add other type veth; ovs-vsctl add-port vmbr2 other tag=7")
        self.call("put", "network/mgmt", type="OVSIntPort", ovs_tag=10)
        self.call("put", "network/vmbr2", type="OVSBridge", ovs_ports="mgmt")
        self.call("post", "network", iface="bond0", type="OVSBond", ovs_bridge="vmbr2", ovs_bonds="eth1 eth2",
                  bond_mode="balance-slb")
        self.shell("ip tuntap add bond0 mode tap")  # only the kernel's datapath makes this link, which ifupdown2 needs
        self.call("put", "network")
        self.assertEqual(self.shell("ovs-vsctl list-ports vmbr2").split(), ["bond0", "mgmt", "other"])
        self.assertEqual(self.shell("ovs-vsctl get port other tag -- get port mgmt tag -- get port bond0 bond_mode").split(),
                         ["7", "10", "balance-slb"])
        self.assertEqual(self.addresses("mgmt"), ["192.168.1.3/24"])
        self.assertEqual(self.call("get", "network/mgmt")["ovs_tag"], 10)
        self.shell("ovs-vsctl del-port other; ip link del other")
        self.file.write_text(self.file.read_text().replace("ovs_type OVSIntPort", "ovs_type OVSIntPort\n    ovs_mtu 1400"))
        self.assertEqual(self.call("get", "network/mgmt")["mtu"], "1400")
        self.call("put", "network/mgmt", type="OVSIntPort", mtu=1300)
        self.call("put", "network")
        self.assertEqual(self.shell("ovs-vsctl get interface mgmt mtu_request"), "1300")
        self.shell("ifdown mgmt bond0 vmbr2 eth1 eth2; ip link set eth1 down; ifup -a --exclude=vmbr9")  # like a boot
        self.assertEqual(self.shell("ovs-vsctl list-ports vmbr2").split(), ["bond0", "mgmt"])
        self.assertEqual((self.addresses("mgmt"), "UP" in self.link("eth1")["flags"]), (["192.168.1.3/24"], True))
        self.remove("mgmt", "bond0", "vmbr2")
        self.shell("ip link del bond0 || true")
        self.assertEqual(self.shell("ovs-vsctl list-br"), "")

    def test_a_faulty_file_names_line_and_word_and_changes_nothing(self) -> None:
        text = self.file.read_text(encoding="utf-8")
        pathlib.Path(f"{self.file}.new").write_text(
            text + "auto vmbr3\niface vmbr3 inet manual\n bridge-ports eth1\n mtu big\n", encoding="utf-8")
        self.assertIn(f"interfaces.new:{text.count(chr(10)) + 4}: 'big'", self.refusal("put", "network"))
        self.assertEqual((self.link("vmbr3"), self.file.read_text(encoding="utf-8")), ({}, text))

    def test_a_failure_of_ifup_undoes_the_other_changes_too(self) -> None:
        text = self.file.read_text(encoding="utf-8")
        pathlib.Path(f"{self.file}.new").write_text(
            text.replace("10.10.10.1/24", "10.10.12.1/24") +
            "auto vmbr3\niface vmbr3 inet manual\n bridge-ports eth1 eth7\n\niface eth7 inet manual\n", encoding="utf-8")
        self.assertIn("the change was rolled back", self.refusal("put", "network"))
        self.assertEqual((self.link("vmbr3"), self.link("eth1").get("master")), ({}, None))
        self.assertEqual((self.addresses("vmbr9"), self.file.read_text(encoding="utf-8")), (["10.10.10.1/24"], text))

    def test_a_link_of_systemd_networkd_is_refused(self) -> None:
        path = f"/run/systemd/netif/links/{self.link('eth0')['ifindex']}"
        self.shell(f"mkdir -p /run/systemd/netif/links; printf 'ADMIN_STATE=configured\\nNETWORK_FILE=/e.network\\n' >{path}")
        self.addCleanup(self.shell, f"rm {path}")
        self.assertEqual(self.status()["manager"], "systemd-networkd")
        self.assertIn("systemd-networkd manages eth0", self.call("get", "network-uplink")["problem"])
        self.call("put", "network/eth0", type="eth", mtu=1400)
        self.assertIn("systemd-networkd manages eth0", self.refusal("put", "network"))

    def test_a_link_of_network_manager_is_refused(self) -> None:
        path = f"/run/NetworkManager/devices/{self.link('eth0')['ifindex']}"
        self.shell(f"mkdir -p {os.path.dirname(path)}; printf '[device]\\nmanaged=true\\nconnection-uuid=1\\n' >{path}")
        self.addCleanup(self.shell, f"rm {path}")
        self.call("put", "network/eth0", type="eth", mtu=1400)
        self.assertIn("NetworkManager manages eth0", self.refusal("put", "network"))

    def apply_without_waiting(self, timeout_s: int, /, **settings: Any) -> None:
        """The answer may not arrive."""
        self.call("put", "network/eth0", type="eth", **settings)
        try:
            impatient = Rest(self.env.node.url, self.env.ca, self.env.token, 3)
            impatient.put(self.env.path("network"), **{"confirm-timeout": timeout_s})
        except OSError:
            pass

    def kill_with_children(self, service: str) -> None:
        pid = self.env.pid(service)
        children = run("ps", "-o", "pid=", "--ppid", str(pid)).split()
        self.assertTrue(children)
        for victim in (pid, *map(int, children)):
            with contextlib.suppress(ProcessLookupError):
                os.kill(victim, signal.SIGKILL)
        self.env.wait_restarted({service: pid}, 30)

    def assert_uplink_is_back(self, text: str) -> None:
        self.assertEqual((self.addresses("eth0"), self.file.read_text(encoding="utf-8")), ([f"{self.net}.2/30"], text))
        self.assertIn(f"default via {self.net}.1", self.shell("ip route"))
        self.assertIn("changes", self.call("get", "network-change"))

    def test_the_node_rolls_back_a_lost_address_after_the_death_of_the_agent(self) -> None:
        text = self.file.read_text(encoding="utf-8")
        self.apply_without_waiting(6, cidr=f"{self.net}.10/24")
        self.assertLessEqual(self.wait_for_state("waiting", f"no longer has the address {self.net}.2")["remaining"], 6)
        self.kill_with_children("sdn-agent")
        self.wait_for_state("rolled-back", "no longer has the address")
        self.assert_uplink_is_back(text)

    def test_the_node_rolls_back_after_the_death_of_the_root_program(self) -> None:
        text = self.file.read_text(encoding="utf-8")
        self.apply_without_waiting(600, cidr=f"{self.net}.10/24")
        self.wait_for_state("waiting", "no longer has the address")
        self.kill_with_children("network-apply")
        self.wait_for_state("rolled-back", "interrupted")
        self.assert_uplink_is_back(text)

    def test_a_gateway_that_does_not_answer_is_noticed(self) -> None:
        text = self.file.read_text(encoding="utf-8")
        commands = "post-up ip link set eth0 arp off\n    pre-down ip link set eth0 arp on\n    "
        pathlib.Path(f"{self.file}.new").write_text(text.replace("dns-search", commands + "dns-search"), encoding="utf-8")
        with subprocess.Popen(self.env.node.enter("env", f"SSH_CONNECTION={self.net}.1 4711 {self.net}.2 22",
                                                  *atoll_command(self.env.node.run_dir, "network", "apply")),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as command:
            self.wait_for_state("waiting", f"{self.net}.1 no longer answers on eth0")
            self.env.atoll("network", "rollback")
            self.assertIn("rolled back: an administrator asked for it", command.communicate(timeout=60)[0])
        self.assertNotEqual(command.returncode, 0)
        self.assert_uplink_is_back(text)

    def test_a_new_address_is_confirmed_by_a_new_connection_or_by_hand(self) -> None:
        run("ip", "route", "replace", f"{self.net}.10", "dev", self.env.node.link, "src", f"{self.net}.1")
        self.apply_without_waiting(600, cidr=f"{self.net}.10/24")
        self.wait_for_state("waiting", "no longer has the address")
        self.shell("curl -sk https://127.0.0.1:8006/")
        self.assertEqual(self.status()["state"], "waiting")  # that was not the caller
        Rest(f"https://{self.net}.10:8006", None, self.env.token).get("/version")
        self.wait_for_state("confirmed", "the caller connected again")
        self.assertNotIn("changes", self.status())
        self.env.atoll("network", "interface", "set", "eth0", "--type", "eth", "--cidr", f"{self.net}.2/30")
        with subprocess.Popen(self.env.node.enter(*atoll_command(self.env.node.run_dir, "network", "apply")),
                              stdout=subprocess.DEVNULL) as command:
            self.wait_for_state("waiting", f"no longer has the address {self.net}.10")
            self.env.atoll("network", "confirm")
        self.assertEqual((command.returncode, self.addresses("eth0")), (0, [f"{self.net}.2/30"]))

    def test_z_the_uplink_becomes_a_bridge_and_confirms_itself(self) -> None:
        mac = self.link("eth0")["address"]
        with self.file.open("a") as out:
            out.write(f"\nauto vmbr8\niface vmbr8 inet manual\n    bridge-ports none\n    post-up {ROUTE}\n")
        self.env.rest.put("/cluster/firewall/options", enable=1, policy_in="ACCEPT")
        self.call("post", "firewall/rules", type="in", action="DROP", iface="eth0", proto="tcp", dport=9999, enable=1)
        plan = self.call("get", "network-uplink")
        self.assertEqual((plan["possible"], plan["uplink"], plan["bridge"]), (1, "eth0", "vmbr0"))
        self.assertRegex("\n".join(plan["notes"]), r"^rule 0 of .*9999.* applies to vmbr0\n.*of vmbr8 .* changes to vmbr0$")
        upid = wait_for_api("the task", 5, lambda: self.env.rest.post(self.env.path("network-uplink")))
        self.assertRegex(self.shell("nft list chain inet atoll_firewall host-IN"), 'iifname "vmbr0".*9999')
        self.wait_for_state("confirmed", "reachable as before")
        self.env.rest.wait(upid)
        self.assertIn(plan["notes"][0], [line["t"] for line in self.call("get", f"tasks/{upid}/log")])
        self.assertIn("dev vmbr0", self.shell("ip route show 203.0.113.0/24"))
        self.assertIn("atoll-replaces eth0", self.file.read_text())
        self.assertRaises(TimeoutError, socket.create_connection, (f"{self.net}.2", 9999), 1)
        self.assertEqual((self.addresses("vmbr0"), self.addresses("eth0")), ([f"{self.net}.2/30"], []))
        self.assertEqual((self.link("vmbr0")["address"], self.link("eth0")["master"]), (mac, "vmbr0"))
        self.assertIn("dev vmbr0", self.shell("ip route show 198.51.100.0/24"))
        self.assertIn("already is a bridge", self.call("get", "network-uplink")["problem"])


class C_Ifupdown2(B_Ifupdown):
    ENGINE = "ifupdown2"

    def test_ifupdown2_reads_two_vlan_aware_bridges(self) -> None:
        """They do not start, because this kernel may lack the filter."""
        for name in ("vmbr4", "vmbr5"):
            self.call("post", "network", iface=name, type="bridge", bridge_vlan_aware=1)
        self.call("put", "network")
        self.assertIn("bridge-vlan-aware yes", self.shell("ifquery vmbr5"))
        self.remove("vmbr4", "vmbr5")


if __name__ == "__main__":
    ifupdown.enter()
    unittest.main(verbosity=2, warnings="ignore")
