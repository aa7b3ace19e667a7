#!/usr/bin/python3
"""The page of a node's network, with the real ifupdown2. The browser reaches the node through eth0."""
import json
import subprocess
import unittest

import support_path  # noqa: F401
from network_base import MARKUP, PASSWORD, NetworkCase
from support import ifupdown
from support.browser import Browser
from support.cli import atoll_command
from support.commands import run
from support.node import NodeEnv
from support.rest import ADMIN

FILE = """auto lo
iface lo inet loopback

auto eth0
iface eth0 inet static
    address {net}.2/30
    gateway {net}.1

iface eth1 inet manual

iface eth2 inet manual

auto eth3
iface eth3 inet static
    address 192.168.3.2/24
"""


class NodeNetwork(NetworkCase):
    env: NodeEnv

    def setUp(self) -> None:
        super().setUp()
        self.rest = self.env.rest
        self.place = f"/node/{self.env.name}/network"
        self.page.log_in(ADMIN, self.env.password)
        self.page.go(self.place)
        self.page.find("td", "eth0")
        self.addCleanup(self.rest.delete, self.env.path("network"))

    def addresses(self, name: str) -> list[str]:
        return self.env.run("ip", "-4", "-brief", "address", "show", name, check=False).stdout.split()[2:]

    def apply(self, difference: str, shot: str = "") -> None:
        self.page.press("Review and apply")
        self.page.find(".diff", difference)
        if shot:
            self.page.inspect(shot)
        self.page.press("Apply")

    def apply_as_caller_of(self, address: str) -> subprocess.Popen[bytes]:
        """Applies the staged changes like another administrator, who is connected to this address."""
        command = self.env.node.enter("env", f"SSH_CONNECTION=192.168.3.7 4711 {address} 22",
                                      *atoll_command(self.env.node.run_dir, "network", "apply"))
        return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def wait_for_state(self, state: str) -> None:
        """Asks through the bus, which works while the node is cut off."""
        words = ("network", "status", "--output", "json")
        self.page.wait(state, lambda: json.loads(self.env.atoll(*words).stdout)["state"] == state)

    def test_a_bridge_is_added_changed_and_removed(self) -> None:
        page = self.page
        self.add()
        page.click("[name=bridge_ports] [value=eth1]")
        page.choose("[name=method]", "static")
        self.fill(cidr="192.168.1.2", comments=MARKUP, gateway="192.168.1.1")
        page.find("form .note", "eth0 has it")
        page.press("Leave it out")
        self.assert_refused("Add", "cidr", "")
        self.fill(cidr="192.168.1.2/24")
        self.submit("Add", "node-network-bridge-form")
        page.find("td", MARKUP)
        page.find("td", "Absent")
        page.inspect("node-network-staged")
        self.assertEqual(self.addresses("vmbr0"), [])
        self.apply("+iface vmbr0 inet static", "node-network-review")
        page.find(".notice", "Apply the network changes · " + self.env.name + ": done")
        self.assertEqual(self.addresses("vmbr0"), ["192.168.1.2/24"])
        page.find("tr:has(.ok)", "192.168.1.2/24")
        page.go("/network")
        page.find(".net-rail .net-uplink", "eth1")
        page.inspect("node-network-drawing")
        page.go(self.place)
        page.press("vmbr0", ".section-list")
        page.choose("[name=method]", "manual")
        page.click("[name=bridge_ports] [value=eth2]")
        self.submit("Save")
        bridge = self.rest.get(self.env.path("network", "vmbr0"))
        self.assertEqual((bridge["bridge_ports"], bridge["method"], bridge.get("cidr")), ("eth1 eth2", "manual", None))
        self.use_menu("vmbr0", "Delete")
        page.press("Delete")
        self.apply("-iface vmbr0 inet static")
        page.wait("the bridge to go", lambda: not self.addresses("vmbr0"))
        self.wait_for_state("confirmed")

    def test_a_bond_a_vlan_and_open_vswitch_are_staged_and_reverted(self) -> None:
        page = self.page
        self.add()
        page.choose("[name=type]", "bond")
        for port in ("eth1", "eth2"):
            page.click(f"[name=slaves] [value={port}]")
        page.choose("[name=bond_mode]", "802.3ad")
        page.find("form .note", "LACP")
        self.submit("Add", "node-network-bond-form")
        page.find("td", "port of bond0")
        self.add()
        page.choose("[name=type]", "vlan")
        page.choose("[name=vlan-raw-device]", "bond0")
        self.fill(**{"vlan-id": "20"})
        self.submit("Add", "node-network-vlan-form")
        page.find("td", "bond0.20")
        self.add()
        page.choose("[name=type]", "OVSIntPort")
        page.press("Create one first")
        self.submit("Add")
        page.find("td", "vmbr0")
        self.add()
        page.choose("[name=type]", "OVSIntPort")
        self.fill(ovs_tag="30")
        self.submit("Add")
        page.find("td", "port of vmbr0")
        page.press("Review and apply")
        for line in ("bond-slaves eth1 eth2", "bond-mode 802.3ad", "iface bond0.20", "ovs_type OVSBridge", "tag=30"):
            page.find(".diff-added", line)
        page.press("Revert")
        page.find("dialog")
        page.press("Revert")
        page.find("td", "eth0")
        page.gone("td", "bond0")
        self.assertNotIn("changes", self.rest.get(self.env.path("network-change")))

    def test_a_change_that_waits_is_rolled_back_or_kept(self) -> None:
        page = self.page
        self.rest.put(self.env.path("network", "eth3"), type="eth", cidr="192.168.3.9/24")
        for button, state, address in (("Roll back now", "rolled-back", "192.168.3.2/24"),
                                       ("Keep the change", "confirmed", "192.168.3.9/24")):
            with self.apply_as_caller_of("192.168.3.2"):
                page.find("[role=timer]", "rolls the change back in")
                page.inspect("node-network-waiting")
                page.press(button)
            self.wait_for_state(state)
            self.assertEqual(self.addresses("eth3"), [address])
            (page.find if state == "rolled-back" else page.gone)(".net-bar", "was rolled back")

    def test_a_lost_gateway_is_rolled_back_and_reverted(self) -> None:
        """The page is not the caller here, so its connections do not confirm the change."""
        page = self.page
        self.env.atoll("network", "interface", "set", "eth0", "--type", "eth", "--delete", "gateway")
        self.env.atoll("network", "apply", "--no-follow")
        page.press("Roll back now")
        page.find(".net-bar", "an administrator asked for it")
        page.press("Revert")
        page.press("Revert", "dialog")
        page.gone(".net-bar", "not applied yet")
        self.assertIn("default via", self.env.run("ip", "route").stdout)

    def test_the_link_to_a_new_address_confirms_it(self) -> None:
        page, net = self.page, self.env.node.network
        run("ip", "route", "replace", f"{net}.10", "dev", self.env.node.link, "src", f"{net}.1")
        page.press("eth0", ".section-list")
        self.fill(cidr=f"{net}.10/24")
        self.submit("Save")
        page.press("Review and apply")
        page.find(".side-panel .note a", f"{net}.10")
        page.inspect("node-network-moves")
        page.press("Apply")
        self.addCleanup(self.restore_address)
        self.wait_for_state("waiting")
        link = page.find(".net-bar a", f"{net}.10").get_attribute("href")
        page.inspect("node-network-moved")
        page.driver.get(str(link))
        page.find("[name=username]")
        self.wait_for_state("confirmed")
        self.assertEqual(self.addresses("eth0"), [f"{net}.10/24"])

    def restore_address(self) -> None:
        net = self.env.node.network
        self.env.atoll("network", "interface", "set", "eth0", "--type", "eth", "--cidr", f"{net}.2/30")
        with self.apply_as_caller_of(f"{net}.10"):
            self.wait_for_state("waiting")
            self.env.atoll("network", "confirm")

    def test_an_auditor_sees_the_staged_changes_and_cannot_apply_them(self) -> None:
        page = self.page
        self.make_user("ann@pve", {"/": "PVEAuditor"})
        self.rest.put(self.env.path("network", "eth1"), type="eth", mtu=1400)
        page.log_in("ann@pve", PASSWORD)
        page.go(self.place)
        self.assertEqual(page.find(".split-main button", "Add").get_attribute("aria-disabled"), "true")
        page.press("Review and apply")
        page.find(".diff-added", "mtu 1400")
        self.assertEqual([button.get_attribute("aria-disabled") for button in page.all(".side-panel .row:last-child button")],
                         ["true", "true"])

    def test_z_the_uplink_becomes_a_bridge(self) -> None:
        page = self.page
        page.inspect("node-network")
        page.press("Turn it into vmbr0")
        page.find(".diff-added", "bridge-ports eth0")
        page.inspect("node-network-uplink")
        page.press("Apply")
        page.find(".notice", ": done")
        page.find("td", "port of vmbr0")
        page.gone(".net-bar .note")
        self.assertEqual((self.addresses("vmbr0"), self.addresses("eth0")), ([f"{self.env.node.network}.2/30"], []))


def prepare(env: NodeEnv) -> None:
    """Gives the node three more cards, and hands its network to ifupdown2."""
    for number in (1, 2, 3):
        run("ip", "link", "add", f"peer{number}", "up", "type", "veth", "peer", "name", f"eth{number}", "netns",
            str(env.node.init_pid()))
    ifupdown.replace_file(env, FILE)
    ifupdown.take_uplink(env)
    env.run("ifup", "eth3")


def main() -> None:
    ifupdown.enter()
    ifupdown.install("ifupdown2")
    NodeNetwork.env = env = NodeEnv()
    try:
        prepare(env)
        NetworkCase.page = Browser(env.node.url)
        try:
            unittest.main(verbosity=2, warnings="ignore")
        finally:
            NetworkCase.page.quit()
    finally:
        env.stop()


if __name__ == "__main__":
    main()
