#!/usr/bin/python3
"""The addresses and names of guests on three nodes, with dnsmasq and PowerDNS. NetBox and phpIPAM are small stand-ins."""
import json
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import support_path  # noqa: F401
from support.paths import TOP
from support.rest import ApiError
from support.skips import require_programs, require_root
from support.testbed_guests import Container, run_task
from support.vnets import SDN, VnetCase
from support.wait import wait_for

SERVER, SECRET = "10.77.0.1", "a-secret-of-tests"  # the first node runs the servers
DNS_URL, IPAM_URL = f"http://{SERVER}:8081/api/v1/servers/localhost", f"http://{SERVER}:8082"
DHCP = "ip=dhcp,host-managed=1"
POWERDNS = f"""mkdir pdns; cd pdns
/usr/bin/python3 -c 'import sqlite3, sys; sqlite3.connect("db").executescript(sys.stdin.read())' \
    </usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql
printf '%s\\n' launch=gsqlite3 gsqlite3-database=$PWD/db socket-dir=$PWD local-address=127.0.0.1 local-port=5300 api=yes \
    api-key={SECRET} webserver-address={SERVER} webserver-allow-from=10.77.0.0/24 security-poll-suffix= >pdns.conf
setsid pdns_server --config-dir=$PWD >log 2>&1 </dev/null &"""


class Addresses(VnetCase):
    def rows(self, vnet: str, ipam: str = "pve") -> dict[str, dict[str, Any]]:
        return {row["ip"]: row for row in self.rest.get(f"{SDN}/ipams/{ipam}/status")
                if row["vnet"] == vnet and "gateway" not in row}

    def wait_for_holders(self, vnet: str, holders: dict[str, int], ipam: str = "pve") -> None:
        def seen() -> dict[str, Any]:
            return {ip: row.get("state") or int(row.get("vmid", 0)) for ip, row in self.rows(vnet, ipam).items()}
        try:
            wait_for("the addresses", 30, lambda: seen() == holders)
        finally:
            self.assertEqual(seen(), holders)

    def inside(self, vmid: int, script: str) -> str:
        return Container(self.testbed, vmid, "").run(self.homes[vmid], script)

    def log(self, node: int) -> str:
        return self.sh(node, f"cat {self.testbed.node(node).log_of('atoll-sdn-agent')}")

    def wait_for_lease(self, vmid: int, address: str) -> None:
        wait_for(f"{address} in container {vmid}", 30, lambda: f" {address}/" in self.inside(vmid, "ip addr show lan0"))

    def destroy(self, vmid: int) -> None:
        self.rest.wait(self.rest.delete(f"/nodes/n{self.homes[vmid]}/lxc/{vmid}", force=1))

    def network(self, name: str, number: int, last: int, **zone: str) -> None:
        self.create("zones", zone=name, type="simple", dhcp="dnsmasq", **zone)
        self.create("vnets", vnet=name, zone=name)
        self.create(f"vnets/{name}/subnets", type="subnet", subnet=f"10.{number}.0.0/24", gateway=f"10.{number}.0.1",
                    **{"dhcp-range": f"start-address=10.{number}.0.1,end-address=10.{number}.0.{last}"})
        self.apply()

    def http(self, method: str, url: str, body: Any = None) -> Any:
        headers = (f"X-API-Key: {SECRET}", f"Authorization: Token {SECRET}", f"token: {SECRET}")
        options = [*(f"-H{line}" for line in headers), *(("-d", json.dumps(body)) if body else ())]
        return json.loads(self.testbed.exec(1, "curl", "-fsS", "--noproxy", "*", "-X", method, url, *options).stdout or "null")

    def wait_for_server(self, url: str) -> None:
        wait_for(url, 30, lambda: self.testbed.exec(1, "curl", "-s", "--noproxy", "*", url, check=False).returncode == 0)

    def test_1_a_private_network_serves_guests_on_all_nodes(self) -> None:
        self.rest.wait(self.rest.post(f"{SDN}/networks", name="lab", cidr="10.20.0.0/24"), 200)
        for node, vmid, address in ((1, 201, "10.20.0.10"), (3, 203, "10.20.0.11")):
            self.container(node, vmid, f"bridge=lab,{DHCP}")
            self.wait_for_lease(vmid, address)
        self.container(2, 202, "bridge=lab,ip=10.20.0.12/24")
        self.assertTrue(self.reaches(201, "10.20.0.11") and self.reaches(203, "10.77.0.2"))
        self.assertIn("10.20.0.12", self.inside(203, "nslookup -type=a ct202 10.20.0.1"))
        self.testbed.kill(1, "sdn-agent")
        Container(self.testbed, 201, "").task(1, "migrate", target="n2", restart=1, timeout=1)
        self.homes[201] = 2
        self.wait_for_lease(201, "10.20.0.10")
        self.destroy(203)
        self.wait_for_holders("lab", {"10.20.0.10": 201, "10.20.0.12": 202})
        self.container(3, 204, f"bridge=lab,{DHCP}")  # dnsmasq still has the lease of 203
        self.wait_for_lease(204, "10.20.0.11")

    def test_2_addresses_follow_the_interfaces(self) -> None:
        self.network("few", 21, 7)
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda vmid: run_task(self.rest, vmid % 3 + 1, "qemu", vmid=vmid, net0="virtio,bridge=few"),
                          range(300, 306)))
        wait_for("six addresses", 20, lambda: len({row["vmid"] for row in self.rows("few").values()}) == 6)
        holders = {ip: int(row["vmid"]) for ip, row in self.rows("few").items()}
        address = {vmid: ip for ip, vmid in holders.items()}
        run_task(self.rest, 1, "qemu/300/clone", newid=306)
        self.assertRaisesRegex(AssertionError, "net0: vnet 'few' has no free IPv4 address",
                               run_task, self.rest, 1, "qemu/306/status/start")
        self.rest.put("/nodes/n2/qemu/301/config", delete="net0")
        holders[address[301]] = 306
        self.wait_for_holders("few", holders)
        self.rest.put("/nodes/n3/qemu/302/config", ipconfig0="ip=10.21.0.200/24")
        holders["10.21.0.200"] = holders.pop(address[302])
        self.wait_for_holders("few", holders)
        with self.assertRaisesRegex(ApiError, "in use by guest 300"):
            self.rest.delete(f"{SDN}/vnets/few/ips", zone="few", ip=address[300])

    def test_3_users_reserve_and_move_addresses(self) -> None:
        self.network("hand", 22, 9)
        url, mac = f"{SDN}/vnets/hand/ips", "bc:24:11:cc:00:05"
        self.rest.post(url, zone="hand", ip="10.22.0.50", mac=mac)
        for words, params in (("already reserved", {"ip": "10.22.0.50"}), ("gateway", {"ip": "10.22.0.1"}),
                              ("no applied subnet", {"ip": "10.23.0.9"}),
                              ("no applied vnet", {"ip": "10.22.0.9", "zone": "lab"})):
            self.assertRaisesRegex(ApiError, words, self.rest.post, url, **{"zone": "hand", **params})
        self.container(2, 205, f"bridge=hand,{DHCP}")
        self.wait_for_lease(205, "10.22.0.50")
        self.rest.put(url, zone="hand", ip="10.22.0.51", mac=mac, vmid=205)
        self.assertRaisesRegex(ApiError, "guest 205 may still have a lease", self.rest.post, url, zone="hand", ip="10.22.0.50")
        for address in ("10.22.0.50", "10.22.0.51"):
            self.rest.put(url, zone="hand", ip=address, mac=mac)
        Container(self.testbed, 205, "").task(2, "status/stop")
        self.wait_for_holders("hand", {"10.22.0.51": 205})
        Container(self.testbed, 205, "").task(2, "status/start")
        self.wait_for_lease(205, "10.22.0.51")
        self.destroy(205)
        self.wait_for_holders("hand", {"10.22.0.51": 0})
        self.rest.delete(url, zone="hand", ip="10.22.0.51")
        self.assertEqual(self.rows("hand"), {})
        run_task(self.rest, 1, "qemu", vmid=309, net0="virtio,bridge=hand")
        run_task(self.rest, 1, "qemu/309/snapshot", snapname="old")
        self.rest.put("/nodes/n1/qemu/309/config", delete="net0")
        self.assertIn("in use by VM 309 (net0 in snapshot old)",
                      self.testbed.atoll(1, "network", "delete", "hand", check=False).stderr)
        self.rest.wait(self.rest.delete("/nodes/n1/qemu/309"))

    def test_4_ipv6_by_dhcp_and_by_advertisement(self) -> None:
        self.create("vnets", vnet="auto6", zone="hand")
        self.create("vnets/auto6/subnets", type="subnet", subnet="fd00:23::/64", gateway="fd00:23::1")
        self.create("vnets/hand/subnets", type="subnet", subnet="fd00:22::/64", gateway="fd00:22::1",
                    **{"dhcp-range": "start-address=fd00:22::ff,end-address=fd00:22::1ff"})
        self.apply()
        self.container(1, 206, f"bridge=hand,{DHCP},ip6=dhcp")
        self.container(1, 207, "bridge=auto6,ip6=auto")
        self.wait_for_lease(206, "10.22.0.2")
        self.inside(206, "ip addr add fe80::6/64 dev lan0")  # the image's DHCP script has removed its own
        self.wait_for_lease(206, "fd00:22::ff")
        self.wait_for_lease(207, "fd00:23::be24:11ff:fecc:7")
        self.assertNotIn("dynamic", self.sh(1, "ip -6 address show auto6"))  # the node takes no advertisements from a vnet

    def records(self, zone: str) -> dict[str, list[str]]:
        return {row["name"]: sorted(record["content"] for record in row["records"])
                for row in self.http("GET", f"{DNS_URL}/zones/{zone}")["rrsets"]
                if row["type"] in ("A", "AAAA", "PTR") and row["records"]}

    def wait_for_records(self, zone: str, records: dict[str, list[str]]) -> None:
        try:
            wait_for("the records", 30, lambda: self.records(zone) == records)
        finally:
            self.assertEqual(self.records(zone), records)

    def test_5_powerdns_has_the_names(self) -> None:
        self.assertRaisesRegex(ApiError, "DNS server 'names' does not exist",
                               self.create, "zones", zone="no", type="simple", dns="names")
        self.create("dns", dns="names", type="powerdns", url=DNS_URL, key=SECRET)
        self.assertNotIn(SECRET, str(self.rest.get(f"{SDN}/dns")) + str(self.rest.get(f"{SDN}/dns/names")))
        self.assertRaisesRegex(ApiError, "needs key too", self.rest.put, f"{SDN}/dns/names", url=IPAM_URL)
        self.network("named", 24, 9, dns="names", reversedns="names", dnszone="example.test")
        self.assertRaisesRegex(ApiError, "in use by zone named", self.rest.delete, f"{SDN}/dns/names")
        self.container(2, 208, f"bridge=named,{DHCP}")  # it starts while the server is down
        self.wait_for_lease(208, "10.24.0.2")
        self.sh(1, f"cd {self.testbed.node(1).run_dir}; {POWERDNS}")
        self.wait_for_server(DNS_URL)
        www = {"name": "www.example.test.", "type": "A", "ttl": 60, "records": [{"content": "192.0.2.1", "disabled": False}]}
        for zone, rrsets in (("example.test.", [www]), ("24.10.in-addr.arpa.", [])):
            self.http("POST", f"{DNS_URL}/zones", {"name": zone, "kind": "Native", "nameservers": [], "rrsets": rrsets})
        self.rest.put(f"{SDN}/dns/names", ttl=60)  # a change makes the nodes retry at once
        others = {"www.example.test.": ["192.0.2.1"]}
        self.wait_for_records("example.test.", others | {"ct208.example.test.": ["10.24.0.2"]})
        self.rest.put("/nodes/n2/lxc/208/config", hostname="Shop", net1="name=lan1,bridge=named,ip=10.24.0.80/24")
        self.wait_for_records("example.test.", others | {"shop.example.test.": ["10.24.0.2", "10.24.0.80"]})
        self.wait_for_records("24.10.in-addr.arpa.",
                              {f"{last}.0.24.10.in-addr.arpa.": ["shop.example.test."] for last in (2, 80)})
        run_task(self.rest, 3, "qemu", vmid=310, name="www", net0="virtio,bridge=named")
        wait_for("the refusal", 20, lambda: "another guest or host has the name www" in self.log(3))
        self.rest.wait(self.rest.delete("/nodes/n3/qemu/310"))
        self.destroy(208)
        self.wait_for_holders("named", {})
        self.assertEqual((self.records("example.test."), self.records("24.10.in-addr.arpa.")), (others, {}))

    def test_6_outside_ipams_confirm_each_address(self) -> None:
        self.sh(1, f"setsid {TOP}/tests/support/ipam_server.py {SERVER} 8082 {SECRET} >/dev/null 2>&1 </dev/null &")
        self.wait_for_server(f"{IPAM_URL}/dump")
        subnet = self.http("POST", f"{IPAM_URL}/api/app/subnets/", {"subnet": "10.26.0.0", "mask": 24, "sectionId": 3})["id"]
        for last in (2, 3, 4, 9):
            self.http("POST", f"{IPAM_URL}/api/ipam/ip-addresses/", {"address": f"10.25.0.{last}/24"})
            self.http("POST", f"{IPAM_URL}/api/app/addresses/", {"ip": f"10.26.0.{last}", "subnetId": subnet})
        self.create("ipams", ipam="netbox", type="netbox", url=f"{IPAM_URL}/api", token="wrong")
        self.create("ipams", ipam="phpipam", type="phpipam", url=f"{IPAM_URL}/api/app", token="wrong", section=3)
        for ipam, number, table, key in (("netbox", 25, "ip-addresses", "dns_name"), ("phpipam", 26, "addresses", "hostname")):
            with self.subTest(ipam):
                self.use_outside_ipam(ipam, number, table, key)
        self.assertNotIn(SECRET, "".join(self.log(node) for node in (1, 2, 3)))

    def use_outside_ipam(self, ipam: str, number: int, table: str, key: str) -> None:
        def names() -> list[str]:
            return [row[key] for row in self.http("GET", f"{IPAM_URL}/dump")[table] if key in row]
        vmid = 200 + number
        self.network(ipam, number, 20, ipam=ipam)
        self.container(3, vmid, f"bridge={ipam},{DHCP}", start=0)
        self.assertRaisesRegex(AssertionError, f"net0: no address: IPAM '{ipam}'.*403: Invalid token",
                               Container(self.testbed, vmid, "").task, 3, "status/start")
        self.rest.put(f"{SDN}/ipams/{ipam}", token=SECRET)
        Container(self.testbed, vmid, "").task(3, "status/start")
        self.wait_for_lease(vmid, f"10.{number}.0.5")
        self.rest.put(f"/nodes/n3/lxc/{vmid}/config", hostname="other")
        wait_for("the new name", 20, lambda: names() == ["", "other"])
        self.assertRaisesRegex(ApiError, "has another entry",
                               self.create, f"vnets/{ipam}/ips", zone=ipam, ip=f"10.{number}.0.9")
        self.destroy(vmid)
        self.wait_for_holders(ipam, {}, ipam)
        self.assertEqual((names(), len(self.http("GET", f"{IPAM_URL}/dump")[table])), ([""], 5))


if __name__ == "__main__":
    require_root("namespaces")
    require_programs("pdns_server", "dnsmasq", "curl")
    unittest.main()
