#!/usr/bin/python3
"""The pages of the firewall on one node, by clicks and keys. The browser's own connections pass that firewall."""
import json
import socket
import unittest
from typing import Any

import support_path  # noqa: F401
from network_base import MARKUP, PASSWORD, NetworkCase
from selenium.webdriver.common.keys import Keys
from support.browser import Browser
from support.deploy import guests
from support.namespaces import isolate
from support.node import NodeEnv
from support.rest import ADMIN

CLUSTER = "/cluster/firewall"
OWN_RULES = ".fw-own > li"
CLOSED_PORT = 9100
DRAG = """const [from, to] = [arguments[0], arguments[1]].map((index) => document.querySelectorAll('.fw-own > li')[index]);
for (const [row, type] of [[from, 'dragstart'], [to, 'dragover'], [to, 'drop'], [from, 'dragend']])
    row.dispatchEvent(new DragEvent(type, {bubbles: true, cancelable: true}));"""


class Firewall(NetworkCase):
    env: NodeEnv

    def setUp(self) -> None:
        super().setUp()
        self.rest = self.env.rest
        self.page.log_in(ADMIN, self.env.password)
        self.addCleanup(self.store, "firewall/cluster.fw", "[OPTIONS]\nenable: 0\n")

    def store(self, path: str, text: str) -> None:
        self.env.atoll("store", "put", path, "-", "--force", "1", text_in=text)

    def make_guest(self, vmid: int, name: str, **settings: str) -> str:
        """Returns the path of the firewall of a new VM, which never starts."""
        self.make_vm(self.env.name, vmid, name, **{"net0": "virtio,bridge=vmbr0", **settings})
        return self.env.path("qemu", vmid, "firewall")

    def add_rule(self, path: str, action: str, **params: Any) -> None:
        self.rest.post(path, **{"type": "in", "enable": 1, "pos": "last", **params}, action=action)

    def expect_rules(self, *sentences: str) -> None:
        self.page.wait(f"the rules {sentences}",
                       lambda: tuple(link.text for link in self.page.all(f"{OWN_RULES} > .fw-text > .link")) == sentences)

    def click_clear(self, name: str, within: str = "body") -> None:
        """Presses a control that notices may cover."""
        self.page.run("document.querySelectorAll('.notice button[aria-label]').forEach((close) => close.click())")
        self.page.press(name, within)

    def connect(self) -> str:
        try:
            with socket.create_connection((self.env.node.address, CLOSED_PORT), 0.5):
                return "open"
        except ConnectionRefusedError:
            return "refused"
        except TimeoutError:
            return "silent"

    def test_a_guest_names_the_switches_that_are_off(self) -> None:
        page = self.page
        self.rest.put(f"{CLUSTER}/options", enable=0)
        place = self.make_guest(100, "web", net0="virtio,bridge=vmbr0,firewall=0", net1="virtio,bridge=vmbr0,firewall=0")
        page.open("/guest/100")
        page.press("Firewall", ".tabs")
        page.find(".fw-status h2", "This guest is not protected")
        page.find(".fw-status p", "off for: the cluster, the guest, the interface net0, the interface net1.")
        self.assertLessEqual(len(page.all(".tabs a")), 10)
        page.inspect("firewall-guest-off")
        page.press("Turn on: Firewall of the cluster")
        page.press("Turn on", "dialog")
        page.press("Turn on: Firewall of the guest")
        page.press("Turn on: Firewall of the interface net0")
        page.find(".fw-status h2", "only partly protected")
        page.press("Rules", ".subtabs")
        page.find(".note", "off for: the interface net1.")
        page.press("Show the status")
        self.click_clear("Turn on: Firewall of the interface net1")
        page.find(".fw-status h2", "This guest is protected")
        self.assertEqual(self.rest.get(f"{place}/status")["state"], "protected")
        self.store("firewall/100.fw", "\n".join(["[OPTIONS]", "enable: 1", "[RULES]", "IN DROP -p tcp -dprot 22", "nonsense"]))
        page.find(".fw-status h2", "has a fault")
        page.find(".note", "'-dprot': unknown option")
        page.inspect("firewall-guest-fault")
        page.open("/guest/100/firewall?part=rules")
        page.find(OWN_RULES, "Not in force")
        page.inspect("firewall-rule-fault")

    def test_rules_are_added_edited_reordered_and_deleted(self) -> None:
        page = self.page
        place = self.make_guest(101, "db", tags="front")
        page.open("/guest/101/firewall?part=rules")
        page.find(".fw-policies", "Drop incoming traffic")
        self.add()
        page.choose("[name=macro]", "SSH")
        page.gone("[name=dport]")
        page.choose("[name=source]", "+tag/front")
        self.fill(comment=MARKUP)
        self.submit("Add", "firewall-rule-form")
        page.find(OWN_RULES, MARKUP)
        self.add()
        page.choose("[name=action]", "DROP")
        self.fill(dport="99999")
        page.press("Use TCP")
        self.assert_refused("Add", "dport", "at most 65535")
        self.fill(dport="25")
        self.submit("Add")
        self.add_rule(f"{place}/rules", "REJECT", type="out", dest="192.0.2.0/24")
        ssh, mail = "Allow incoming SSH from +tag/front", "Drop incoming TCP port 25"
        out = "Reject outgoing traffic to 192.0.2.0/24"
        page.open("/guest/101/firewall?part=rules")
        self.expect_rules(ssh, mail, out)
        page.keep_notices()
        page.run("arguments[0].focus()", page.find("[aria-label='Move rule 0 down']"))
        page.keys(Keys.ENTER)
        self.expect_rules(mail, ssh, out)
        page.keys(Keys.ENTER)
        self.expect_rules(mail, out, ssh)
        page.run("document.querySelectorAll('.notice button[aria-label]').forEach((close) => close.click())")
        page.run(DRAG, 2, 0)
        self.expect_rules(ssh, mail, out)
        page.press("Undo")
        self.expect_rules(mail, out, ssh)
        page.press(mail)
        self.fill(dport="25,587")
        self.add_rule(f"{place}/rules", "ACCEPT", macro="Ping", pos=0)  # another editor shifts the positions
        self.submit("Save")
        self.expect_rules("Allow incoming Ping", f"{mail},587", out, ssh)
        page.click("[aria-label='Rule 2 is on']")
        page.find(".fw-off", out)
        page.inspect("firewall-rules")
        self.use_menu("rule 0", "Delete")
        page.press("Delete")
        self.expect_rules(f"{mail},587", out, ssh)
        self.assertEqual([(rule["action"], rule["enable"]) for rule in self.rest.get(f"{place}/rules")],
                         [("DROP", 1), ("REJECT", 0), ("ACCEPT", 1)])

    def add_alias_and_set(self) -> None:
        page = self.page
        self.add("Aliases")
        self.fill(name="office", cidr="198.51.100.0/24", comment=MARKUP)
        self.submit("Add", "firewall-alias-form")
        self.add("IP sets")
        self.fill(name="admins", comment="may log in")
        self.submit("Add")
        page.press("admins")
        page.find("h2", "Entries of admins")
        self.add()
        page.choose("[name=cidr]", "dc/office")
        self.submit("Add")
        self.add()
        self.fill(cidr="198.51.100.128/25")
        page.click("[name=nomatch]")
        self.submit("Add")
        page.press("198.51.100.128/25 excluded")
        self.fill(comment="visitors")
        self.submit("Save")
        page.find("tr:has(.tag)", "visitors")
        page.inspect("firewall-entries")

    def test_a_group_with_a_set_and_an_alias_is_explained(self) -> None:
        page = self.page
        place = self.make_guest(102, "shop", net0="virtio,bridge=vmbr0,firewall=1")
        self.rest.put(f"{place}/options", enable=1)
        self.rest.put(f"{CLUSTER}/options", enable=1)
        page.press("Firewall", ".tabs")
        self.assertLessEqual(len(page.all(".tabs a")), 10)
        self.add_alias_and_set()
        self.add("Security groups")
        self.fill(group="web")
        self.submit("Add")
        page.press("web")
        page.find("h2", "Rules of web")
        self.add()
        page.choose("[name=macro]", "HTTPS")
        page.choose("[name=source]", "+dc/admins")
        self.submit("Add")
        page.open_subtab("IP sets")
        self.use_menu("admins", "Edit")
        self.fill(name="staff")
        self.submit("Save")
        page.find("tr:has([href$=staff])", "may log in")
        page.open_subtab("Aliases")
        page.press("office")
        self.fill(rename="hq")
        self.submit("Save")
        page.find("td", "hq")
        page.find("td", MARKUP)
        page.open("/guest/102/firewall?part=rules")
        page.press("Insert a group")
        page.choose("[name=action]", "web")
        self.submit("Add")
        page.find(".fw-members", "Allow incoming HTTPS from +dc/staff")
        page.inspect("firewall-group-in-guest")
        page.open("/firewall/explain")
        page.choose("[name=to]", "102")
        self.fill(**{"from": "198.51.100.200", "dport": "443"})
        self.assert_refused("Explain", "dest", "no address")
        self.fill(dest="192.0.2.20")
        self.press_in_form("Explain")
        page.find(".fw-answer h2", "Dropped")
        self.fill(**{"from": "198.51.100.7"})
        self.press_in_form("Explain")
        page.find(".fw-answer [aria-current]", "rule 0 of group web")
        page.inspect("firewall-explain")
        page.press("Show the rule")
        page.find(f"{OWN_RULES}[aria-current]", "Allow incoming HTTPS")

    def test_a_dropped_packet_is_logged_counted_and_allowed(self) -> None:
        page = self.page
        self.addCleanup(self.store, f"nodes/{self.env.name}/host.fw", "[RULES]\n")
        self.add_rule(f"{CLUSTER}/rules", "ACCEPT", macro="Ping")
        page.open("/firewall")
        page.press("Turn on", ".note")
        page.press("Turn on", "dialog")
        page.gone(".note")
        page.open(f"/node/{self.env.name}/firewall")
        page.find(".fw-status h2", "This node is protected")
        page.inspect("firewall-node")
        page.press("Options", ".subtabs")
        page.press("Log of the incoming policy")
        page.choose("[name=log_level_in]", "info")
        self.submit("Save")
        page.inspect("firewall-node-options")
        page.press("Log", ".subtabs")
        page.find(".section-filter")
        self.assertEqual(self.connect(), "silent")
        page.find(".fw-log li", f"Dropped by the policy: TCP port {CLOSED_PORT}")
        page.inspect("firewall-log")
        page.fill(".section-filter", "DPT=1 ")
        page.find(".empty", "No line contains")
        page.fill(".section-filter", f"DPT={CLOSED_PORT}")
        page.press("Allow this")
        self.assertEqual(page.find("[name=dport]").get_attribute("value"), str(CLOSED_PORT))
        self.submit("Add", "firewall-allow")
        page.find(OWN_RULES, "0 packets")
        self.assertEqual(self.connect(), "refused")
        page.find(OWN_RULES, "1 packet ·")
        page.find(".fw-list a", "Allow incoming Ping")
        page.inspect("firewall-node-rules")
        self.env.atoll("firewall", "suspend")
        page.press("Show the status")
        self.click_clear("Resume the firewall")
        page.find(".fw-status h2", "This node is protected")

    def test_a_running_container_is_protected_and_opened_from_the_log_of_its_node(self) -> None:
        page, env = self.page, self.env
        env.set_up_storage()
        env.run("ip", "address", "add", "192.0.2.1/24", "dev", "vmbr0")
        env.make_ct(200, net0="name=eth0,bridge=vmbr0,ip=192.0.2.2/24,firewall=0")
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(env.path("lxc", 200), force=1)))
        self.rest.put(f"{CLUSTER}/options", enable=1)
        self.rest.put(env.path("lxc", 200, "firewall", "options"), enable=1)
        self.add_rule(env.path("lxc", 200, "firewall", "rules"), "DROP", log="info")

        def connect() -> str:
            script = "import socket; socket.create_connection(('192.0.2.2', 7), 0.5)"
            return env.run("/usr/bin/python3", "-c", script, check=False).stderr
        self.assertIn("refused", connect())
        page.open("/guest/200/firewall")
        page.press("Turn on: Firewall of the interface net0")
        page.find(".fw-status h2", "This guest is protected")
        self.assertIn("timed out", connect())
        page.press("Log", ".subtabs")
        page.find(".fw-log li", "Dropped: TCP port 7 from 192.0.2.1 to 192.0.2.2")
        page.open(f"/node/{env.name}/firewall?part=log&q=DST%3D192.0.2.2")
        page.press("Allow this")
        page.find("form .note", "goes to the top")
        self.submit("Add")
        self.expect_rules("Allow incoming TCP port 7 from 192.0.2.1", "Drop incoming traffic")
        self.assertEqual(page.address(), "/guest/200/firewall?part=rules")
        self.assertIn("refused", connect())
        page.find(f"{OWN_RULES}:first-child", "1 packet ·")
        page.inspect("firewall-container")

    def test_a_lock_out_is_explained_and_can_be_forced(self) -> None:
        page = self.page
        page.open("/firewall/options")
        page.press("Enabled")
        page.click("[name=enable]")
        self.submit("Save")
        page.press("Limit of the log")
        self.fill(**{"log_ratelimit.burst": "20"})
        page.inspect("firewall-cluster-options")
        self.press_in_form("Save")
        page.find("td", "Lines at once: 20")
        self.add("Rules")
        page.choose("[name=action]", "DROP")
        self.press_in_form("Add")
        page.find("dialog", "rule 0 of firewall/cluster.fw (IN DROP)")
        page.inspect("firewall-lock-out")
        page.press("Cancel")
        page.find(".form-problems", "Nothing was changed")
        self.assertEqual(self.rest.get(f"{CLUSTER}/rules"), [])
        self.press_in_form("Add")
        page.find("dialog")
        page.press("Force the change")
        [rule] = page.wait("the rule", lambda: json.loads(self.env.atoll("firewall", "rule-list").stdout))
        self.assertEqual(rule["action"], "DROP")

    def test_turning_on_offers_to_allow_the_own_address(self) -> None:
        page = self.page
        self.add_rule(f"{CLUSTER}/rules", "DROP")
        page.go("/firewall/rules")
        page.press("Turn on", ".fw-warning")
        page.press("Turn on", "dialog")
        page.find("dialog", "Lock yourself out?")
        page.inspect("firewall-allow-me")
        page.press("Allow my address and turn on")
        page.gone(".fw-warning")
        self.assertEqual([(rule["action"], rule.get("dport")) for rule in self.rest.get(f"{CLUSTER}/rules")],
                         [("ACCEPT", "8006"), ("DROP", None)])
        page.wait("the filter", lambda: self.connect() not in ("open", "refused"))
        self.assertEqual(self.rest.get(f"{CLUSTER}/options")["enable"], 1)

    def test_containers_with_dhcp_keep_their_addresses(self) -> None:
        page, rest = self.page, self.rest
        self.env.set_up_storage()
        for vmid in (110, 111):
            self.env.make_ct(vmid, net0="name=eth0,bridge=vmbr0,ip=dhcp,firewall=0")
            self.addCleanup(lambda path=self.env.path("lxc", vmid): rest.wait(rest.delete(path, force=1)))
        options = self.env.path("lxc", 110, "firewall", "options")
        rest.put(f"{CLUSTER}/options", enable=1)
        page.go("/guest/110/firewall")
        for _ in range(2):
            count = len(page.wait("a switch", lambda: page.all(".fw-status .btn.main")))
            page.click(".fw-status .btn.main")
            page.wait("the switch", lambda count=count: len(page.all(".fw-status .btn.main")) < count)
        self.assertEqual(rest.get(options)["dhcp"], 1)

        page.go("/firewall/explain")
        self.fill(**{"from": "111", "to": "110", "dport": "22"})
        page.wait("both addresses",
                  lambda: all(page.find(f"[name={end}]").get_attribute("value") for end in ("source", "dest")))
        self.press_in_form("Explain")
        page.find(".fw-answer h2", "Dropped")

        rest.put(options, dhcp=0)
        page.go("/guest/110/firewall")
        page.find(".note-bad", "blocks DHCP")
        page.press("More", ".head")
        page.press("Restart")
        page.press("Restart", "dialog")
        page.find(".notice", "may keep DHCP from the guest")
        page.inspect("firewall-dhcp", notices=True)
        self.click_clear("Allow DHCP")
        page.gone(".note-bad")
        self.assertEqual(rest.get(options)["dhcp"], 1)

    def test_a_vnet_has_rules_and_options(self) -> None:
        page = self.page
        self.rest.post("/cluster/sdn/zones", zone="lab", type="simple")
        self.rest.post("/cluster/sdn/vnets", vnet="lab1", zone="lab")
        self.rest.wait(self.rest.put("/cluster/sdn"))
        page.open("/network/vnets")
        self.use_menu("lab1", "Firewall")
        page.press("Turn on", "h2.fw-warning ~ .fw-warning")
        page.gone(".note", "of this vnet")
        self.add()
        page.choose("[name=dest]", "+sdn/lab1-gateway")
        self.submit("Add")
        self.expect_rules("Allow forwarded traffic to +sdn/lab1-gateway")
        page.press("Allow forwarded traffic")
        page.choose("[name=policy_forward]", "DROP")
        self.submit("Save")
        options = self.rest.get("/cluster/sdn/vnets/lab1/firewall/options")
        self.assertEqual((options["enable"], options["policy_forward"]), (1, "DROP"))
        page.press("Rules", "[aria-label='Firewall of the vnet']")
        page.find(".fw-policies", "Drop forwarded traffic")
        page.inspect("firewall-vnet")

    def test_a_tenant_changes_only_the_own_guest(self) -> None:
        page = self.page
        self.rest.put(f"{CLUSTER}/options", enable=0)
        place = self.make_guest(103, "own")
        self.make_user("ann@pve", {"/vms/103": "PVEVMAdmin"})
        page.log_in("ann@pve", PASSWORD)
        self.assertEqual(page.all(".tabs a", "Firewall"), [])
        page.open("/guest/103/firewall")
        self.assertEqual(page.find("button", "Turn on: Firewall of the cluster").get_attribute("aria-disabled"), "true")
        page.press("Turn on: Firewall of the guest")
        page.find("button", "Turn off: Firewall of the guest")
        self.add("Aliases")
        self.fill(name="home", cidr="192.0.2.1")
        self.submit("Add")
        self.add("IP sets")
        page.choose("[name=name]", "ipfilter-net0")
        self.submit("Add")
        self.use_menu("ipfilter-net0", "Delete")
        page.press("Delete")
        page.find(".empty")
        self.add("Rules")
        page.choose("[name=source]", "guest/home")
        self.submit("Add")
        self.expect_rules("Allow incoming traffic from guest/home")
        self.assertEqual((page.all("#content [role=alert]"), self.rest.get(f"{place}/ipset")), ([], []))


def main() -> None:
    guests.make_images(None, None)  # the first time, this needs the network
    isolate("--net")  # the node's uplink ends in this namespace
    Firewall.env = env = NodeEnv()
    try:
        NetworkCase.page = Browser(env.node.url)
        try:
            unittest.main(verbosity=2, warnings="ignore")
        finally:
            NetworkCase.page.quit()
    finally:
        env.stop()


if __name__ == "__main__":
    main()
