"""The changes of rules, tags, pools, addresses, networks and guests. Each changes the cluster and the model."""
import contextlib
import copy
import os
import random
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

from reach_model import API_PORT, GUEST_PORTS, NETWORKS, NODES, OTHER_PORT, Filter, Guest, Rule
from reach_wire import LINK
from reach_world import LIMIT_S, SDN, TENANTS, ReachWorld, path_of
from support.deploy import guests
from support.rest import ApiError, Rest
from support.testbed_guests import run_task

TAGS = ("web", "db")
GUESTS_MAX = 7
STATIC_HOSTS = range(50, 50 + GUESTS_MAX + 1)  # few, so that addresses return
MACROS = {22: "SSH", 80: "HTTP"}


class Steps:
    def __init__(self, world: ReachWorld, seed: int) -> None:
        self.world, self.model, self.chance = world, world.model, random.Random(seed)

    # --- choices ---

    def some_guest(self, kind: str = "", fits: Callable[[Guest], object] = lambda _: True) -> Guest:
        """Prefers a guest that fits."""
        candidates = [guest for guest in self.model.guests.values() if kind in ("", guest.kind)]
        guest = self.chance.choice([guest for guest in candidates if fits(guest)] or candidates)
        print(f"    guest {guest.vmid}", flush=True)
        return guest

    def free_id(self) -> int:
        return next(vmid for vmid in range(100, 200) if vmid not in self.model.guests)

    def choose_address(self, guest: Guest, may_be_dynamic: bool = True) -> None:
        used = {other.address for other in self.model.guests.values()}
        free = [address for host in STATIC_HOSTS if (address := f"{NETWORKS[guest.network].prefix}.{host}") not in used]
        guest.is_dynamic = may_be_dynamic and NETWORKS[guest.network].has_dhcp and self.chance.random() < 0.7
        guest.address = "" if guest.is_dynamic else free[0]

    def some_peer(self) -> str:
        network = self.chance.choice(list(NETWORKS))
        whole = f"+sdn/{network}-all" if NETWORKS[network].zone else NETWORKS[network].prefix + ".0/24"
        return self.chance.choice([f"+tag/{self.chance.choice(TAGS)}", f"+pool/{self.chance.choice(TENANTS)}", whole,
                                   NETWORKS[network].prefix + ".1",
                                   self.chance.choice(list(self.model.guests.values())).address])

    # --- commands ---

    def finish(self, rest: Rest, answer: Any) -> None:
        if str(answer).startswith("UPID:"):
            rest.wait(answer, LIMIT_S)

    def do(self, guest: Guest, verb: str, tail: str, /, **params: Any) -> None:
        rest = self.world.tenant(guest)
        self.finish(rest, getattr(rest, verb)(path_of(guest, tail), **params))

    def interface(self, guest: Guest, mac: str = "") -> dict[str, str]:
        network = NETWORKS[guest.network]
        address = "ip=dhcp" if guest.is_dynamic else f"ip={guest.address}/24" + f",gw={network.prefix}.1" * network.has_gateway
        shared = f"bridge={guest.network},firewall={guest.has_flag:d}"
        if guest.kind == "qemu":
            return {"net0": f"virtio{'=' if mac else ''}{mac},{shared}", "ipconfig0": address}
        return {"net0": f"name={LINK},{shared},{address}" + ",host-managed=1" * guest.is_dynamic + f",hwaddr={mac}" * bool(mac)}

    def add_rule(self, rest: Rest, place: str, own: Filter, rule: Rule) -> None:
        print(f"    {rule}", flush=True)
        service: dict[str, Any] = {"proto": "tcp", "dport": rule.port or None}
        if rule.port in MACROS and self.chance.random() < 0.5:
            service["macro"] = MACROS[rule.port]
        rest.post(f"{place}/rules", type=rule.type, action=rule.action, enable=1, **service,
                  **{"dest" if rule.type == "out" else "source": rule.peer or None})
        own.rules.insert(0, rule)
        if len(own.rules) > 4:
            rest.delete(f"{place}/rules/4")
            del own.rules[4]

    def add_guest_rule(self, guest: Guest, rule: Rule) -> None:
        """A tenant may not name the pool of the other."""
        is_foreign = rule.peer.startswith("+pool/") and rule.peer != f"+pool/{guest.pool}"
        own = self.world.tenant(guest)
        self.add_rule(self.world.admin if is_foreign else own, path_of(guest, "firewall"), guest.filter, rule)

    def create(self, kind: str, node: int, pool: str, network: str, address: str = "") -> None:
        guest = Guest(self.free_id(), kind, node, pool, network, "", tags=(self.chance.choice(TAGS),))
        self.choose_address(guest)
        if address:
            guest.address, guest.is_dynamic = address, False
        settings: dict[str, Any] = {"memory": 32, "vga": "none", "scsi0": "pool:0.001", "boot": "order=scsi0"}
        if kind == "lxc":
            settings = {"memory": 64, "swap": 0, "ostype": "unmanaged", "rootfs": "pool:0",
                        "ostemplate": f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"}
        run_task(self.world.admin, node, kind, vmid=guest.vmid, pool=pool, tags=guest.tags[0], **settings,
                 **self.interface(guest))
        self.model.guests[guest.vmid] = guest
        self.do(guest, "put", "firewall/options", enable=1, dhcp=1)
        self.add_guest_rule(guest, Rule("in", "ACCEPT", f"+pool/{pool}", 0))
        self.add_guest_rule(guest, Rule("in", "ACCEPT", f"+tag/{self.chance.choice(TAGS)}", GUEST_PORTS[0]))
        self.add_guest_rule(guest, Rule("in", "ACCEPT", "", GUEST_PORTS[1]))
        self.do(guest, "post", "status/start")

    def begin(self) -> None:
        for kind, node, pool, network in (("qemu", 1, "red", "lab"), ("lxc", 2, "blue", "lab"), ("lxc", 1, "red", "vmbr0"),
                                          ("lxc", 1, "blue", "home"), ("lxc", 2, "red", "wide"), ("lxc", 3, "red", "wide")):
            self.create(kind, node, pool, network)
        for rule in (Rule("in", "ACCEPT", "+pool/red", API_PORT), Rule("in", "ACCEPT", "+pool/blue", OTHER_PORT)):
            self.add_rule(self.world.admin, "/cluster/firewall", self.model.cluster, rule)

    def remove(self, guest: Guest) -> None:
        self.do(guest, "post", "status/stop")
        self.do(guest, "delete", "")
        del self.model.guests[guest.vmid]

    def make_room(self) -> None:
        if len(self.model.guests) >= GUESTS_MAX:
            self.remove(self.some_guest("lxc"))

    # --- rules ---

    def guest_rule(self) -> None:
        pick = self.chance.choice
        self.add_guest_rule(self.some_guest(), Rule(pick(["in", "in", "out"]), pick(["ACCEPT", "DROP", "REJECT"]),
                                                    self.some_peer(), pick([0, *GUEST_PORTS])))

    def guest_options(self) -> None:
        guest = self.some_guest()
        guest.filter.is_on = self.chance.random() < 0.8
        guest.filter.policies |= {"in": self.chance.choice(["ACCEPT", "DROP", "REJECT"]),
                                  "out": self.chance.choice(["ACCEPT", "ACCEPT", "DROP"])}
        self.do(guest, "put", "firewall/options", enable=guest.filter.is_on, ipfilter=guest.kind == "lxc",
                policy_in=guest.filter.policies["in"], policy_out=guest.filter.policies["out"])

    def node_rule(self) -> None:
        peer = self.chance.choice([f"+pool/{self.chance.choice(TENANTS)}", "10.0.0.0/8"])
        self.add_rule(self.world.admin, "/cluster/firewall", self.model.cluster,
                      Rule("in", "ACCEPT", peer, self.chance.choice([API_PORT, OTHER_PORT]) if "+" in peer else OTHER_PORT))

    def forward_rule(self) -> None:
        guest = self.some_guest(fits=lambda guest: guest.network == "vmbr0")
        self.add_rule(self.world.admin, "/cluster/firewall", self.model.cluster,
                      Rule("forward", "DROP", guest.address, self.chance.choice([0, GUEST_PORTS[1]])))

    def vnet_rule(self) -> None:
        vnet = self.chance.choice(list(self.model.vnets))
        pick = self.chance.choice
        self.add_rule(self.world.admin, f"{SDN}/vnets/{vnet}/firewall", self.model.vnets[vnet],
                      Rule("forward", pick(["ACCEPT", "DROP", "DROP"]), pick(["", self.some_peer()]), pick(GUEST_PORTS)))

    def cluster_switch(self) -> None:
        for self.model.cluster.is_on in (False, True):
            self.world.admin.put("/cluster/firewall/options", enable=self.model.cluster.is_on)
            self.world.compare()

    # --- settings ---

    def tags(self) -> None:
        guest = self.some_guest()
        guest.tags = tuple(tag for tag in TAGS if tag not in guest.tags) or TAGS[:1]
        self.finish(self.world.admin, self.world.admin.put(path_of(guest, "config"), tags=";".join(guest.tags)))

    def pool(self) -> None:
        guest = self.some_guest()
        guest.pool = next(name for name in TENANTS if name != guest.pool)
        self.world.admin.put("/pools", poolid=guest.pool, vms=guest.vmid, **{"allow-move": 1})

    def flag(self) -> None:
        guest = self.some_guest("qemu")
        guest.has_flag = not guest.has_flag
        self.do(guest, "put", "config", **self.interface(guest, self.world.mac_of(guest)))

    def flag_in_file(self) -> None:
        """An edit of the file does not reach the running port, and each node must explain that port."""
        guest = self.some_guest("lxc")
        file = f"nodes/n{guest.node}/lxc/{guest.vmid}.conf"
        text = self.world.testbed.atoll(guest.node, "store", "show", file).stdout
        edited = text.replace(f"firewall={guest.has_flag:d}", f"firewall={not guest.has_flag:d}")
        assert edited != text, text
        self.world.testbed.atoll(guest.node, "store", "put", file, "-", "--force", "1", text_in=edited)
        for _ in NODES:
            self.world.compare()
        self.world.testbed.atoll(guest.node, "store", "put", file, "-", "--force", "1", text_in=text)

    def replug(self, guest: Guest, mac: str) -> None:
        """A change that Atoll lists as pending must not act before the next start."""
        self.do(guest, "put", "config", **self.interface(guest, mac))
        if any("pending" in row for row in self.world.tenant(guest).get(path_of(guest, "pending"))):
            print("    pending", flush=True)
            self.model.guests[guest.vmid].has_pending_interface = True
            self.world.compare()
            self.do(guest, "post", "status/stop")
            self.do(guest, "post", "status/start")
        self.model.guests[guest.vmid] = guest

    def address(self) -> None:
        guest = copy.copy(self.some_guest())
        self.choose_address(guest, may_be_dynamic=False)
        self.replug(guest, self.world.mac_of(guest))

    def network(self) -> None:
        guest = copy.copy(self.some_guest())
        guest.network = self.chance.choice([name for name in NETWORKS if name != guest.network])
        self.choose_address(guest)
        self.replug(guest, self.world.mac_of(guest) if guest.kind == "qemu" or self.chance.random() < 0.5 else "")

    def isolation(self) -> None:
        """Brings two guests of a vnet to one node first."""
        guest = self.some_guest(fits=lambda guest: NETWORKS[guest.network].zone and self.neighbours(guest))
        if not NETWORKS[guest.network].zone:
            return
        for other in self.neighbours(guest)[:1]:
            self.move(other, guest.node)
        self.model.isolated ^= {guest.network}
        self.world.admin.put(f"{SDN}/vnets/{guest.network}", **{"isolate-ports": guest.network in self.model.isolated})
        self.world.admin.wait(self.world.admin.put(SDN), LIMIT_S)

    def neighbours(self, guest: Guest) -> list[Guest]:
        return [other for other in self.model.running() if other is not guest and other.network == guest.network]

    def trespass(self) -> None:
        """A tenant can neither open the guest of the other nor take its address."""
        victim = self.some_guest(fits=lambda guest: NETWORKS[guest.network].zone)
        thief = copy.deepcopy(self.some_guest("lxc", lambda guest: guest.pool != victim.pool))
        if thief.pool == victim.pool or not NETWORKS[victim.network].zone:
            return
        thief.network, thief.address, thief.is_dynamic = victim.network, victim.address, False
        for guest, tail, params in ((victim, "firewall/options", {"enable": "0"}), (thief, "config", self.interface(thief))):
            try:
                self.world.tenant(guest, thief.pool).put(path_of(guest, tail), **params)
            except ApiError as error:
                assert error.status == 403, error
            else:
                raise AssertionError(f"{thief.pool} has changed {tail} of {guest.vmid} to {params}")

    # --- guests ---

    def move(self, guest: Guest, node: int) -> None:
        if node != guest.node:
            self.do(guest, "post", "migrate", target=f"n{node}", **{"online" if guest.kind == "qemu" else "restart": 1})
            guest.node = node

    def migrate_vm(self) -> None:
        guest = self.some_guest("qemu")
        self.move(guest, self.chance.choice([node for node in NODES if node != guest.node]))

    def migrate_container(self) -> None:
        guest = self.some_guest("lxc")
        self.move(guest, self.chance.choice([node for node in NODES if node != guest.node]))

    def power(self) -> None:
        guest = self.some_guest()
        for guest.is_running in (False, True):
            self.do(guest, "post", "status/start" if guest.is_running else "status/stop")
            self.world.compare()

    def clone(self) -> None:
        """The copy has the rules and the tags. Its owner gives it an address of its own, unless DHCP does."""
        self.make_room()
        guest = self.some_guest("lxc", lambda guest: guest.is_dynamic)
        twin = copy.deepcopy(guest)
        twin.vmid = self.free_id()
        self.do(guest, "post", "snapshot", snapname="base")
        admin = self.world.admin  # rules of others may trust the tags
        self.finish(admin, admin.post(path_of(guest, "clone"), newid=twin.vmid, snapname="base", full=1, pool=guest.pool))
        self.do(guest, "delete", "snapshot/base")
        self.model.guests[twin.vmid] = twin
        if twin.is_dynamic:
            twin.address = ""
        else:
            self.choose_address(twin, may_be_dynamic=False)
            self.do(twin, "put", "config", **self.interface(twin))
        self.do(twin, "post", "status/start")

    @contextlib.contextmanager
    def backup_of(self, guest: Guest) -> Iterator[str]:
        """A backup that stayed would keep the guest's id from the tenants."""
        admin, content = self.world.admin, f"/nodes/n{guest.node}/storage/pool/content"
        run_task(admin, guest.node, "vzdump", vmid=guest.vmid, storage="pool", mode="suspend")
        archive = admin.get(content, content="backup")[0]["volid"]
        yield archive
        self.finish(admin, admin.delete(f"{content}/{urllib.parse.quote(archive, safe='')}"))

    def restore(self) -> None:
        """The rules of the backup return, and the address stays."""
        guest = self.some_guest("lxc")
        saved = copy.deepcopy(guest.filter)
        with self.backup_of(guest) as archive:
            self.add_guest_rule(guest, Rule("in", "ACCEPT", "", 0))
            self.do(guest, "post", "status/stop")
            run_task(self.world.admin, guest.node, "lxc", vmid=guest.vmid, ostemplate=archive, restore=1, force=1,
                     rootfs="pool:0", start=1)
        guest.filter = saved

    def restore_as_heir(self) -> None:
        """A copy with the same MAC address, on another node, inherits the address when the original is deleted."""
        guest = self.some_guest("lxc", lambda guest: guest.is_dynamic)
        heir = copy.deepcopy(guest)
        heir.vmid, heir.node = self.free_id(), guest.node % len(NODES) + 1
        with self.backup_of(guest) as archive:
            run_task(self.world.admin, heir.node, "lxc", vmid=heir.vmid, ostemplate=archive, restore=1, rootfs="pool:0",
                     pool=heir.pool, unique=0)
        self.remove(guest)
        self.model.guests[heir.vmid] = heir
        self.do(heir, "post", "status/start")

    def replace(self) -> None:
        """A guest of the other tenant gets the id and the address, but not the rules. The neighbours must find it."""
        guest = self.some_guest("lxc", lambda guest: NETWORKS[guest.network].spans_nodes and self.neighbours(guest))
        self.add_guest_rule(guest, Rule("in", "ACCEPT", "", 0))
        self.world.compare()
        self.remove(guest)
        self.world.compare()
        self.create("lxc", guest.node, next(name for name in TENANTS if name != guest.pool), guest.network, guest.address)


OPERATIONS: dict[str, Callable[[Steps], None]] = {step.__name__: step for step in (
    Steps.guest_rule, Steps.guest_options, Steps.node_rule, Steps.forward_rule, Steps.vnet_rule, Steps.cluster_switch,
    Steps.tags, Steps.pool, Steps.flag, Steps.flag_in_file, Steps.address, Steps.network, Steps.isolation, Steps.trespass,
    Steps.migrate_vm, Steps.migrate_container, Steps.power, Steps.clone, Steps.restore, Steps.restore_as_heir, Steps.replace)}
