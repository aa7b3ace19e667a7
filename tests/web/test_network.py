#!/usr/bin/python3
"""The pages of the network on a cluster of two nodes, by clicks and keys. Only the setup and the checks use the REST API."""
import signal
import unittest
from typing import Any

import support_path  # noqa: F401
from network_base import MARKUP, PASSWORD, NetworkCase
from support.browser import Browser
from support.namespaces import isolate
from support.rest import ADMIN
from support.testbed import Testbed

SDN = "/cluster/sdn"
MANY = 1000


class ClusterCase(NetworkCase):
    bed: Testbed

    def setUp(self) -> None:
        super().setUp()
        self.rest = self.bed.rest(1)
        self.page.log_in(ADMIN, self.bed.state["password"])
        self.addCleanup(self.remove_all)
        self.page.press("Network", ".tabs")

    def links(self, node: int) -> str:
        return self.bed.exec(node, "ip", "-brief", "address").stdout

    def entries(self, path: str, **params: int) -> list[dict[str, Any]]:
        return self.rest.get(f"{SDN}/{path}", **params)

    def remove_all(self) -> None:
        self.rest.post(f"{SDN}/rollback")
        for subnet in self.entries("subnets"):
            self.rest.delete(f"{SDN}/vnets/{subnet['vnet']}/subnets/{subnet['subnet']}")
        for vnet in self.entries("vnets"):
            self.rest.delete(f"{SDN}/vnets/{vnet['vnet']}")
        for zone in self.entries("zones"):
            self.rest.delete(f"{SDN}/zones/{zone['zone']}")
        for controller in self.entries("controllers"):
            self.rest.delete(f"{SDN}/controllers/{controller['controller']}")
        self.rest.wait(self.rest.put(SDN))

    def make_vnet(self, zone: str, vnet: str, tag: int, **settings: str) -> None:
        self.rest.post(f"{SDN}/zones", zone=zone, type="vxlan")
        self.rest.post(f"{SDN}/vnets", vnet=vnet, zone=zone, tag=tag, **settings)
        self.rest.wait(self.rest.put(SDN))

    def discard(self) -> None:
        self.page.press("Discard", ".net-bar")
        self.page.find("dialog")
        self.page.press("Discard")
        self.page.gone(".net-bar")


class ClusterNetwork(ClusterCase):
    def test_a_private_network_is_made_in_one_step_checked_and_removed(self) -> None:
        page = self.page
        page.find(".net-rail", "vmbr0")
        page.inspect("network-empty")
        page.press("Private network", ".empty")
        self.fill(name="lab")
        self.submit("Create", "network-private")
        self.assertIn("10.20.0.1/24", self.links(2))
        self.make_vnet("wide", "back", 7000, alias="Databases")
        for node, vmid, name, bridge in (("n1", 100, "web", "lab"), ("n2", 101, "cache", "lab"), ("n2", 102, "db", "back")):
            self.make_vm(node, vmid, name, net0=f"virtio,bridge={bridge}", net1="virtio,bridge=vmbr0")
        page.wait("each guest below its node", lambda: [cell.split() for cell in self.cells_of("lab")] == [["web"], ["cache"]])
        page.wait("both zones on both nodes", lambda: len(page.all(".net-band .net-status", "In effect")) == 4)
        page.wait("the uplinks of the tunnels", lambda: len(page.all(".net-band .net-uplink", "eth1")) == 4)
        page.inspect("network-drawing")
        self.rest.put("/nodes/n2/qemu/102/config", net1="virtio,bridge=lab")
        page.wait("the event to move the guest", lambda: self.cells_of("lab")[1].split() == ["cache", "db"], 20)
        self.rest.put("/nodes/n2/qemu/102/config", delete="net1")
        page.press("Check")
        page.press("Check", "form")
        page.find(".net-findings", "found no fault")
        self.bed.exec(2, "ip", "link", "set", "eth1", "mtu", "1400")
        self.addCleanup(self.bed.exec, 2, "ip", "link", "set", "eth1", "mtu", "1500")
        page.press("Check", "form")
        page.find(".net-findings .note", "MTU")
        page.inspect("network-check")
        for node, vmid in (("n1", 100), ("n2", 101)):
            self.rest.put(f"/nodes/{node}/qemu/{vmid}/config", delete="net0")
        page.press("Vnets", ".subtabs")
        self.use_menu("lab", "Remove with its zone")
        page.press("Remove")
        page.wait("the zone to go", lambda: [zone["zone"] for zone in self.entries("zones", running=1)] == ["wide"])

    def cells_of(self, rail: str) -> list[str]:
        return self.page.run("const row = [...document.querySelectorAll('.net-rail')].find((e) =>"
                             "e.querySelector('th a')?.innerText === arguments[0]);"
                             "return [...row?.querySelectorAll('td') ?? []].map((e) => e.innerText)", rail)

    def test_a_zone_with_a_vnet_and_a_subnet_waits_for_its_review(self) -> None:
        page = self.page
        self.add("Zones")
        page.click("[name=type][value=qinq]")
        page.find("[name=tag]")
        page.gone("[name=dhcp]")
        page.click("[name=type][value=simple]")
        page.gone("[name=tag]")
        self.fill(zone="far too long")
        self.assert_refused("Add", "zone", "")
        self.fill(zone="office")
        page.click("[name=dhcp]")
        self.submit("Add", "network-zone-form")
        self.add("Vnets")
        self.fill(vnet="front", alias=MARKUP)
        self.submit("Add", "network-vnet-form")
        page.find("td", MARKUP)
        page.press("Add a subnet")
        page.find("h2", "Subnets of front")
        self.add()
        self.fill(subnet="10.40.0.7/24")
        self.assert_refused("Add", "subnet", "the network is 10.40.0.0/24")
        self.fill(subnet="10.40.0.0/24")
        page.click("[name=snat]")
        page.press("Add to DHCP ranges")
        page.fill(".input-item + .input-item [name$=start-address]", "10.40.0.10")
        page.fill(".input-item + .input-item [name$=end-address]", "10.40.0.200")
        self.assert_refused("Add", "dhcp-range", "overlap")
        page.fill(".input-item + .input-item [name$=end-address]", "10.40.0.19")
        self.submit("Add", "network-subnet-form")
        page.find("td", "10.40.0.128 – 10.40.0.254, 10.40.0.10 – 10.40.0.19")
        page.find(".net-bar", "Zone office, Vnet front, Subnet front 10.40.0.0/24")
        page.inspect("network-subnets")
        self.assertNotIn("front", self.links(1))
        page.press("Review and apply")
        page.find(".diff-added", "10.40.0.1/24")
        page.inspect("network-review")
        page.press("Apply")
        page.find(".notice", "Apply the network changes: done")
        page.gone(".net-bar")
        self.assertIn("10.40.0.1/24", self.links(2))
        page.press("10.40.0.0/24")
        page.press("Remove item 1 of DHCP ranges")
        self.submit("Save")
        [subnet] = self.entries("vnets/front/subnets")
        self.assertEqual(subnet["dhcp-range"], [{"start-address": "10.40.0.10", "end-address": "10.40.0.19"}])
        self.assertEqual(subnet["snat"], 1)
        page.press("Zones", ".subtabs")
        self.use_menu("office", "State on the nodes")
        page.choose("[name=node]", "n2")
        page.find(".side-panel tr:has(.ok)", "front")
        page.inspect("network-zones")

    def test_the_review_names_the_guests_of_a_changed_vnet_and_discard_drops_it(self) -> None:
        page = self.page
        self.make_vnet("wide", "back", 7000)
        self.make_vnet("other", "taken", 7002)
        self.make_vm("n2", 102, "db", net0="virtio,bridge=back")
        page.press("Vnets", ".subtabs")
        self.use_menu("back", "Delete")
        page.press("Delete")
        page.find(".notice", "102")
        page.press("back")
        self.fill(tag="7002")
        self.assert_refused("Save", "tag", "taken")
        self.fill(tag="7001")
        page.find("form .note", "move to the new tag")
        self.submit("Save")
        page.find("tr:has(.change-changed)", "7001")
        page.inspect("network-vnets")
        page.press("Review and apply")
        page.find(".card tr:has([href='/guest/102'])", "net0")
        page.inspect("network-review-guests")
        page.press("Close")
        self.discard()
        self.assertEqual([vnet["tag"] for vnet in self.entries("vnets")], [7000, 7002])

    def test_an_apply_shows_its_progress_and_the_fault_of_a_node(self) -> None:
        page = self.page
        self.rest.post(f"{SDN}/zones", zone="office", type="vlan", bridge="vmbr7", nodes="n2")
        self.rest.post(f"{SDN}/vnets", vnet="desks", zone="office", tag=10)
        self.rest.post(f"{SDN}/controllers", controller="edge", type="bgp", node="n2", asn=65000, peers=self.bed.address(1))
        self.addCleanup(self.rest.delete, f"{SDN}/controllers/edge")
        page.press("Review and apply")
        page.find(".card .note", "no bridge vmbr7")
        self.bed.kill(2, "network-apply", signal.SIGSTOP)  # the node needs it for the controller, so the task waits
        try:
            page.press("Apply")
            page.find(".net-progress + span", "waiting for the nodes")
            page.find(".net-changes", "Vnet desks")
        finally:
            self.bed.kill(2, "network-apply", signal.SIGCONT)
        page.find(".notice", "no bridge vmbr7")
        page.wait("the state on each node", lambda: [cell.text for cell in page.all(".net-band .net-carriers")] ==
                  ["Not on this node", "the node has no bridge vmbr7"])
        page.find(".net-failed")
        page.inspect("network-fault")
        page.press("Zones", ".subtabs")
        page.press("office")
        token = self.rest.post(f"{SDN}/lock")
        self.addCleanup(self.rest.delete, f"{SDN}/lock", **{"lock-token": token})
        page.click("[name=nodes] [value=n1]")
        self.press_in_form("Save")
        self.assertEqual(page.find(".form-problems").text.count("is locked"), 1)

    def test_filters_a_fabric_and_a_controller_lead_to_an_evpn_zone(self) -> None:
        page = self.page
        self.add("Zones")
        page.click("[name=type][value=evpn]")
        page.find("form .note", "needs an EVPN controller")
        self.add_filters()
        self.add_fabric()
        self.add("Controllers")
        self.fill(controller="core")
        page.choose("[name=fabric]", "mesh")
        page.gone("[name=peers]")
        page.click("summary", "Advanced")
        page.choose("[name=route-map-in]", "inward")
        self.submit("Add", "network-controller-form")
        page.find("td", "over fabric mesh")
        self.add("Zones")
        page.click("[name=type][value=evpn]")
        self.fill(**{"zone": "shop", "vrf-vxlan": "9000"})
        page.click("[name=exitnodes] [value=n2]")
        self.submit("Add", "network-evpn-form")
        self.assertEqual([(zone["controller"], zone["exitnodes"]) for zone in self.entries("zones")], [("core", "n2")])
        page.press("Review and apply")
        page.find(".diff-added", "router bgp 65000")
        page.press("Close")
        self.discard()
        self.assertEqual(self.entries("controllers") + self.entries("fabrics/node"), [])

    def test_a_wireguard_fabric_takes_a_node_and_an_external_machine(self) -> None:
        page, key = self.page, "B" * 42 + "A="
        self.add("Fabrics")
        page.click("[name=protocol][value=wireguard]")
        page.gone("[name=area]")
        self.fill(id="site", ip_prefix="10.254.0.0/24")
        self.submit("Add", "network-wireguard-form")
        page.press("Add nodes")
        self.add()
        page.gone("[name=public_key]")
        self.submit("Add")
        page.find("td", "Its cluster address")
        self.add()
        page.click("[name=role][value=external]")
        page.find("form .note", "do not rotate")
        self.fill(node_id="office", public_key=key, endpoint="203.0.113.9:51820")
        self.submit("Add", "network-external-form")
        page.find("td", "203.0.113.9:51820")
        self.assertEqual([(row["node_id"], row["ip"], row.get("public_key")) for row in self.entries("fabrics/node")],
                         [("n1", "10.254.0.1", None), ("office", "10.254.0.2", key)])
        self.discard()

    def add_filters(self) -> None:
        page = self.page
        self.add("Prefix lists")
        page.press("Add to Entries")
        page.choose("[name='entries.action']", "permit")
        self.fill(**{"id": "own", "entries.prefix": "10.0.0.0/8", "entries.le": "24"})
        self.submit("Add", "network-prefix-form")
        page.find("td", "Permit 10.0.0.0/8 ≤ /24")
        self.add("Route maps")
        self.fill(**{"route-map-id": "inward"})
        page.click("h2")
        page.press("Add to Conditions")
        page.choose("[name='match.key']", "ip-address-prefix-list")
        page.choose("[name='match.value']", "own")
        self.submit("Add")
        page.press("inward · 10 new")
        page.press("Add to Changes of the route")
        page.choose("[name='set.key']", "metric")
        self.fill(**{"set.value": "200"})
        self.submit("Save", "network-route-map-form")
        page.find("td", "Metric: 200")
        page.find("td", "IPv4 network in list: own")
        page.inspect("network-route-maps")

    def add_fabric(self) -> None:
        page = self.page
        self.add("Fabrics")
        self.fill(id="mesh", ip_prefix="10.255.0.0/24")
        self.submit("Add", "network-fabric-form")
        page.press("Add nodes")
        page.find("h2", "Nodes of mesh")
        for address in ("10.255.0.1", "10.255.0.2"):
            self.add()
            page.press("Add to Interfaces")
            page.choose("[name='interfaces.name']", "eth1")
            self.submit("Add", "network-member-form")
            page.find("td", address)
        page.inspect("network-members")

    def test_a_vnet_is_offered_to_guests_and_permissions_and_hidden_without_rights(self) -> None:
        page, rest = self.page, self.rest
        self.make_vnet("wide", "back", 7000, alias="Databases")
        self.make_vnet("other", "secret", 7001)
        rest.post("/nodes/n1/network", iface="vmbr1", type="bridge", bridge_vlan_aware=1)
        self.addCleanup(rest.delete, "/nodes/n1/network")
        self.make_vm("n1", 100, "web", net0="virtio,bridge=vmbr0")
        page.open("/guest/100/hardware?edit=net0")
        page.find("[name='net0.tag']")
        page.gone("[name='net0.trunks']")
        page.choose("[name='net0.bridge']", "vmbr1")
        page.find("form .note", "vmbr1 is not active")
        self.fill(**{"net0.tag": "5", "net0.trunks": "10,20"})
        self.submit("Save", "network-guest-interface")
        self.assertLessEqual({"bridge=vmbr1", "tag=5", "trunks=10;20"}, self.interface_of(100))
        page.press("Edit Network interface (net0)")
        page.click("[name='net0.bridge']")
        page.click("[role=option]", "back (Databases)")
        page.gone("[name='net0.tag'], [name='net0.trunks']")
        self.fill(**{"net0.rate": "10", "net0.mtu": "1400"})
        self.submit("Save")
        self.assertEqual(self.interface_of(100), {"bridge=back", "rate=10", "mtu=1400"})
        self.make_user("ann@pve", {"/vms/100": "PVEVMAdmin"})
        page.open("/access/permissions?add=1")
        page.fill("[name=path]", "wide")
        page.find("[role=option][data-value='/sdn/zones/wide']")
        page.fill("[name=path]", "Datab")
        page.click("[role=option]", "/sdn/zones/wide/back")
        page.click("[name=users] [value='ann@pve']")
        page.click("[name=roles] [value=PVESDNUser]")
        self.submit("Add")
        page.log_in("ann@pve", PASSWORD)
        page.open("/guest/100/hardware?edit=net0")
        page.click("[name='net0.bridge']")
        page.find("[role=option]", "back (Databases)")
        self.assertEqual(page.all("[role=option]", "secret"), [])
        page.open("/")
        page.press("Network", ".tabs")
        page.find(".net-rail", "Tag 7000")
        self.assertEqual(page.text(".subtabs").split(), ["Overview", "Zones", "Vnets", "Addresses"])
        self.assertEqual(page.all("#content :is(th, td)", "secret") + page.all("[role=alert]"), [])
        page.find(".net-guest", "web")
        self.assertEqual(page.find("button", "Private network").get_attribute("aria-disabled"), "true")
        page.inspect("network-tenant")

    def interface_of(self, vmid: int) -> set[str]:
        """Returns the parts of net0 without its model."""
        return set(self.rest.get(f"/nodes/n1/qemu/{vmid}/config")["net0"].split(",")[1:])

    def test_many_vnets_are_shown_in_parts_and_found_by_the_filter(self) -> None:
        page = self.page
        self.rest.post(f"{SDN}/zones", zone="big", type="simple")
        vnets = "".join(f"vnet: v{n}\n\tzone big\n\n" for n in range(MANY))
        subnets = "".join(f"subnet: big-10.{100 + n // 250}.{n % 250}.0-24\n\tvnet v{n}\n\n" for n in range(MANY))
        for name, text in (("vnets", vnets), ("subnets", subnets)):
            self.bed.atoll(1, "store", "put", f"sdn/{name}.cfg", "-", text_in=text)
        page.find(".net-bar", f"and {2 * MANY - 2:,} more")
        page.find("button", f"Show more ({MANY - 39} left)")
        self.assertLess(page.run("return document.querySelectorAll('*').length"), 2500)
        page.inspect("network-many")
        page.fill(".section-filter", "10.103.249.")
        page.wait("one rail", lambda: [rail.text.split()[0] for rail in page.all(".net-rail")] == ["v999"])
        page.press("Review and apply")
        page.find(".diff-added", "v999")
        self.assertEqual(len(page.all(".net-changes li")), 20)


class Addresses(ClusterCase):
    def addresses(self) -> dict[str, str | None]:
        return {row["ip"]: row.get("mac") for row in self.entries("ipams/pve/status") if not row.get("gateway")}

    def test_an_address_is_listed_reserved_changed_and_released(self) -> None:
        page, mac = self.page, "BC:24:11:00:00:50"
        self.add("Addresses")
        page.find("form .note", "needs an applied subnet")
        page.press("Cancel")
        self.rest.wait(self.rest.post(f"{SDN}/networks", name="lab", cidr="10.20.0.0/24"))
        self.make_vm("n2", 100, "web", net0="virtio=BC:24:11:00:01:00,bridge=lab")
        page.find("tr:has([href='/guest/100'])", "BC:24:11:00:01:00")
        page.find("tr", "Gateway")
        [own] = self.addresses()
        self.add()
        self.fill(ip="10.21.0.5", mac=mac)
        self.assert_refused("Reserve", "ip", "10.21.0.5")
        self.fill(ip="10.20.0.50")
        self.submit("Reserve", "network-address-form")
        page.find("tr", "Reserved")
        page.inspect("network-addresses")
        page.press(own)
        self.fill(ip="10.20.0.50")
        self.assert_refused("Save", "ip", "10.20.0.50")
        self.fill(ip="10.20.0.60")
        self.submit("Save")
        page.find("tr:has([href='/guest/100'])", "10.20.0.60")
        self.assertEqual(self.addresses(), {"10.20.0.50": mac, "10.20.0.60": "BC:24:11:00:01:00"})
        self.use_menu("lab 10.20.0.50", "Release")
        page.press("Release")
        page.gone("td", "10.20.0.50")
        self.make_user("ann@pve", {"/sdn/zones/lab/lab": "PVESDNUser"})
        page.log_in("ann@pve", PASSWORD)
        page.go("/network/addresses")
        page.find("td", "10.20.0.60")
        self.assertEqual(page.find(".split-main button", "Add").get_attribute("aria-disabled"), "true")

    def test_servers_are_added_chosen_in_a_zone_and_deleted(self) -> None:
        """The zone is never applied, so no node calls the servers."""
        page = self.page
        self.add("IPAM")
        page.gone("[name=section]")
        page.click("[name=type][value=phpipam]")
        self.fill(ipam="php", url="ftp://127.0.0.1/api", token="first secret", section="3")
        self.assert_refused("Add", "url", "")
        self.fill(url="https://127.0.0.1/api/atoll")
        self.submit("Add", "network-ipam-form")
        page.press("php")
        self.assertEqual(page.find("[name=token]").get_attribute("value"), "")
        self.fill(url="https://127.0.0.1/api/other")
        self.assert_refused("Save", "token", "")
        self.fill(token="second secret")
        self.submit("Save")
        self.add("DNS")
        self.fill(dns="names", url="http://127.0.0.1/api/v1/servers/localhost", key="third secret")
        page.find("form .note", "unencrypted")
        self.submit("Add", "network-dns-form")
        self.add("Zones")
        self.fill(zone="office")
        page.choose("[name=ipam]", "php")
        page.choose("[name=dns]", "names")
        page.find("form .note", "needs the domain")
        self.fill(dnszone="example.org")
        self.submit("Add", "network-zone-servers")
        self.assertEqual([(zone["ipam"], zone["dns"]) for zone in self.entries("zones")], [("php", "names")])
        page.open_subtab("IPAM")
        page.find("tr", "office")
        page.inspect("network-ipams")
        self.use_menu("php", "Delete")
        page.press("Delete")
        page.find(".notice", "office")
        self.discard()
        for tab, name in (("IPAM", "php"), ("DNS", "names")):
            page.open_subtab(tab)
            self.use_menu(name, "Delete")
            page.press("Delete")
            page.gone(".section-list td", name)
        self.assertEqual([row["ipam"] for row in self.entries("ipams")] + self.entries("dns"), ["pve"])


def describe_uplinks(bed: Testbed) -> None:
    """The testbed configures eth1 without the interfaces file."""
    for number in bed.numbers():
        with open(bed.node(number).interfaces_file(), "a", encoding="utf-8") as file:
            file.write(f"\nauto eth1\niface eth1 inet static\n\taddress {bed.address(number)}/24\n")


def main() -> None:
    isolate("--net")  # Chromium aborts its requests when a network interface of another test changes
    ClusterCase.bed = bed = Testbed("web-network")
    try:
        bed.up(2)
        describe_uplinks(bed)
        bed.make_cluster()
        NetworkCase.page = Browser(bed.node(1).url)
        try:
            unittest.main(verbosity=2, warnings="ignore")
        finally:
            NetworkCase.page.quit()
    finally:
        bed.down()


if __name__ == "__main__":
    main()
