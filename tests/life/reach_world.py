"""A cluster with four networks and two tenants, and its comparison with the model of who reaches whom."""
import collections
import contextlib
import json
import os
import re
import time
import urllib.parse
from typing import Any

from reach_model import NETWORKS, NODES, Connection, End, Guest, Model, name_of
from reach_wire import LINK, Ends, Wire
from support.rest import Rest
from support.testbed import Testbed
from support.wait import wait_for_api

SDN = "/cluster/sdn"
TENANTS = ("red", "blue")
LIMIT_S = 90  # only ends a wait that would never end


def path_of(guest: Guest, tail: str = "") -> str:
    return f"/nodes/n{guest.node}/{guest.kind}/{guest.vmid}" + (f"/{tail}" if tail else "")


class ReachWorld:
    def __init__(self, testbed: Testbed, pool: str) -> None:
        self.testbed, self.model, self.wire = testbed, Model(), Wire(testbed)
        self.admin = testbed.rest(1)
        self.tokens: dict[str, str] = {}
        self.bridge_users: object = None  # at the last comparison
        self.comparisons = 0
        self.seen: collections.Counter[tuple[str, bool]] = collections.Counter()
        self.admin.post("/storage", storage="pool", type="dir", path=os.path.join(pool, "guests"), shared=1,
                        content="images,rootdir,backup")
        self.make_networks()
        for tenant in TENANTS:
            self.make_tenant(tenant)

    def make_networks(self) -> None:
        self.admin.post(f"{SDN}/zones", zone="home", type="simple", dhcp="dnsmasq")
        self.admin.post(f"{SDN}/vnets", vnet="home", zone="home")
        prefix = NETWORKS["home"].prefix
        self.admin.post(f"{SDN}/vnets/home/subnets", type="subnet", subnet=f"{prefix}.0/24", gateway=f"{prefix}.1", snat=1,
                        **{"dhcp-range": f"start-address={prefix}.10,end-address={prefix}.19"})
        self.admin.post(f"{SDN}/zones", zone="wide", type="vxlan", ipam="pve")
        self.admin.post(f"{SDN}/vnets", vnet="wide", zone="wide", tag=23)
        self.admin.post(f"{SDN}/vnets/wide/subnets", type="subnet", subnet=NETWORKS["wide"].prefix + ".0/24")
        self.testbed.atoll(1, "network", "create", "lab", NETWORKS["lab"].prefix + ".0/24")
        self.admin.wait(self.admin.put(SDN), LIMIT_S)
        self.admin.put("/cluster/firewall/options", enable=1)
        for vnet in self.model.vnets:
            self.admin.put(f"{SDN}/vnets/{vnet}/firewall/options", enable=1)

    def make_tenant(self, name: str) -> None:
        user = f"{name}@pve"
        self.admin.post("/pools", poolid=name)
        self.admin.post("/access/users", userid=user)
        for path, roles in ((f"/pool/{name}", "PVEVMAdmin,PVEPoolUser"), ("/sdn/zones", "PVESDNUser"),
                            ("/storage", "PVEDatastoreUser")):
            self.admin.put("/access/acl", path=path, roles=roles, users=user)
        self.tokens[name] = f"{user}!test=" + self.admin.post(f"/access/users/{user}/token/test", privsep=0)["value"]

    def tenant(self, guest: Guest, name: str = "") -> Rest:
        """A client of the guest's tenant, once the guest's node has the guest and the permission."""
        def client(token: str) -> Rest:
            return Rest(self.testbed.node(guest.node).url, self.testbed.state["cacert"][str(guest.node)], token)
        own = client(self.tokens[guest.pool])
        wait_for_api(f"guest {guest.vmid} for its tenant", LIMIT_S, lambda: "lock" not in own.get(path_of(guest, "config"))
                     and own.get(path_of(guest, "firewall/options")))
        return client(self.tokens[name or guest.pool])

    def mac_of(self, guest: Guest) -> str:
        settings = wait_for_api(f"guest {guest.vmid}", LIMIT_S, lambda: self.admin.get(path_of(guest, "config")))
        return str(re.findall(r"(?:[0-9A-F]{2}:){5}[0-9A-F]{2}", settings["net0"])[0])

    # --- the comparison ---

    def compare_ipam(self) -> list[str]:
        """Learns the address of a new interface. From then on, it must stay."""
        reservations = [row for row in self.admin.get(f"{SDN}/ipams/pve/status") if "vmid" in row]
        rows = [(int(row["vmid"]), row["vnet"], row["ip"]) for row in reservations]
        guests = self.model.guests.values()
        for guest in guests:
            guest.address = guest.address or next(
                (row["ip"] for row in reservations if (row["vnet"], row["mac"]) == (guest.network, self.mac_of(guest))), "")
        addresses = [guest.address for guest in guests]
        expected = sorted((guest.vmid, guest.network, guest.address) for guest in guests if NETWORKS[guest.network].zone)
        if len(set(addresses)) < len(addresses):
            return [f"an address is used twice: {addresses}"]
        rows = [row for row in rows if row in expected or not any(
            guest.vmid == row[0] and guest.has_pending_interface for guest in guests)]
        return [] if sorted(rows) == expected else [f"the IPAM has {sorted(rows)}, not {expected}"]

    def explain_all(self, connections: list[Connection]) -> list[dict[str, Any]]:
        """The nodes take turns, and each must know about the guests of all."""
        rest, answers = self.testbed.rest(NODES[self.comparisons % len(NODES)]), []
        with contextlib.closing(rest.connect()) as link:
            for sender, receiver, port in connections:
                query = urllib.parse.urlencode({"from": name_of(sender), "to": name_of(receiver), "dport": port})
                link.request("GET", f"/api2/json/cluster/firewall/explain?{query}", headers=rest.headers("GET"))
                answer = json.load(link.getresponse())
                answers.append(answer["data"] or {"verdict": "", "message": str(answer)})
        return answers

    def compare_connections(self, ends: Ends, seconds: float) -> list[str]:
        connections = list(self.model.connections())
        expected = [self.model.is_open(connection) for connection in connections]
        differences = []
        opened = ends.connect(connections, expected, seconds)
        for connection, is_expected, has_opened, answer in zip(connections, expected, opened, self.explain_all(connections)):
            is_explained = answer["verdict"] == "ACCEPT" and not answer.get("needs-router")
            sender, receiver, port = connection
            if not is_expected == has_opened == is_explained or answer["verdict"] in ("", "UNKNOWN"):
                differences.append(f"{name_of(sender)} to {name_of(receiver)}:{port}: model {is_expected}, "
                                   f"packets {has_opened}, explain {is_explained}: {answer['message']}")
            self.seen[" to ".join("guest" if isinstance(end, Guest) else "node" for end in (sender, receiver)), has_opened] += 1
        return differences

    def age_neighbours(self, ends: Ends, macs: dict[int, str]) -> None:
        """Without an IPAM, nothing announces the new holder of an address. Time mends that; here it passes at once."""
        guests = [guest for guest in self.model.running() if not NETWORKS[guest.network].zone]
        users = {(guest.node, guest.address, macs[guest.vmid]) for guest in guests}
        if users != self.bridge_users:
            for end in list[End]([*guests, *NODES]):
                ends.forget_neighbours(end, "vmbr0")
        self.bridge_users = users

    def compare_neighbours(self, ends: Ends, macs: dict[int, str]) -> list[str]:
        """Comes before any packet, because the first one of a new guest would correct its neighbours."""
        differences = []
        for end in list[End]([*self.model.running(), *NODES]):
            known = ends.neighbours_of(end)
            for guest in self.model.running():
                mac = known.get((LINK if isinstance(end, Guest) else guest.network, guest.address), macs[guest.vmid])
                if mac != macs[guest.vmid] and NETWORKS[guest.network].zone:
                    differences.append(f"{name_of(end)} sends to {mac} for {guest.address} of guest {guest.vmid}")
        return differences

    def find_differences(self, seconds: float) -> list[str]:
        if differences := self.compare_ipam():
            return differences
        guests = self.model.running()
        macs = {guest.vmid: self.mac_of(guest) for guest in guests}
        with self.wire.plugged(guests, macs) as ends:
            self.age_neighbours(ends, macs)
            differences = [f"guest {guest.vmid} has {found}, not {guest.address}" for guest in guests
                           if (found := ends.addresses_of(guest)) != {guest.address}]
            return differences or self.compare_neighbours(ends, macs) or self.compare_connections(ends, seconds)

    def compare(self) -> None:
        """Other nodes load a change shortly after it, so this repeats until one round agrees in everything."""
        self.comparisons += 1
        end, seconds = time.monotonic() + LIMIT_S, 0.2
        while differences := self.find_differences(seconds):
            assert time.monotonic() < end, "\n".join([*differences, *map(str, self.model.guests.values()),
                                                      str(self.model.cluster), str(self.model.vnets), str(self.model.isolated)])
            time.sleep(seconds / 2)
            seconds = min(2 * seconds, 5)
