"""A case for each mark of the protos (`refers` in options.proto), and the steps that the tests of references share."""
import json
import os
from collections.abc import Callable
from typing import NamedTuple

from .paths import BUILD


class Mark(NamedTuple):
    key: str  # "qemu.Net.bridge BRIDGE"
    to: str
    on_removal: str
    is_list: bool
    sets: str
    is_unchecked: bool


class Case(NamedTuple):
    path: str
    text: str  # {x} is the reference; {n} is a number that also makes the section's id unique
    user: str  # as the messages name it


def read_marks() -> list[Mark]:
    with open(os.path.join(BUILD, "gen", "marks.json"), encoding="utf-8") as file:
        rows = json.load(file)
    return [Mark(f"{row['message'].removeprefix('atoll.').replace('.v1', '')}.{row['field']} {row['to']}", row["to"],
                 row["on_removal"], row["list"], row["sets"], row["unchecked"]) for row in rows]


def vm(line: str) -> Case:
    return Case("nodes/{node}/qemu-server/{n}.conf", f"memory: 64\n{line}\n", "VM {n}")


def container(line: str) -> Case:
    return Case("nodes/{node}/lxc/{n}.conf", f"memory: 64\n{line}\n", "container {n}")


def section(path: str, header: str, noun: str, *lines: str) -> Case:
    return Case(path, "".join([f"{header}\n", *(f"\t{line}\n" for line in lines)]), f"{noun} {header.split()[-1]}")


def job(*lines: str, kind: str = "vzdump") -> Case:
    return section("jobs.cfg", f"{kind}: j{{n}}", "job", "schedule 2099-01-01", *lines)


def plan(line: str) -> Case:
    return section("recovery.cfg", "plan: p{n}", "recovery plan", line)


def fleet(line: str) -> Case:
    return section("fleets.cfg", "plain: f{n}", "fleet", line)


def zone(kind: str, *lines: str) -> Case:
    return section("sdn/zones.cfg", f"{kind}: z{{n}}", "zone", *lines)


def controller(kind: str, *lines: str) -> Case:
    return section("sdn/controllers.cfg", f"{kind}: c{{n}}", "controller", "asn 65000", *lines)


def fabric(line: str) -> Case:
    return section("sdn/fabrics.cfg", "ospf_fabric: f{n}", "fabric", "area 0", "ip_prefix 10.9.0.0/24", line)


def route_rule(line: str) -> Case:
    return section("sdn/route-maps.cfg", "route-map-entry: m{n}_10", "route map entry", "action permit", line)


def rule(line: str) -> Case:
    return Case("firewall/{n}.fw", f"[RULES]\n{line}\n", "firewall/{n}.fw:2")


def mapping(file: str, noun: str, more: str) -> Case:
    return section(f"mapping/{file}.cfg", "m{n}", f"{noun} mapping", f"map node={{x}},{more}")


def account(line: str, user: str) -> Case:
    return Case("user.cfg", line + "\n", user)


DISK = "{x}:{n}/vm-{n}-disk-0.raw"
ADDRESSES = {"ALIAS": "{x}", "SET": "+dc/{x}", "VNET": "+sdn/{x}-all", "POOL": "+pool/{x}", "GUEST": "+sdn/guest-ipam-{x}"}
CASES: dict[str, Case] = {
    "access.SyncJob.realm REALM": job("realm {x}", "scope users", kind="realm-sync"),
    "access.UsersRow.userid REALM": account("user:u{n}@{x}:1:0::::::", "user u{n}@{x}"),
    "access.AclRow.roleid ROLE": account("acl:1:/vms/{n}:admin@pve:{x}:", "permission on /vms/{n}"),
    "access.AclRow.ugid USER": account("acl:1:/vms/{n}:{x}:PVEAuditor:", "permission on /vms/{n}"),
    "access.AclRow.ugid GROUP": account("acl:1:/vms/{n}:@{x}:PVEAuditor:", "permission on /vms/{n}"),
    "access.AclRow.ugid TOKEN": account("acl:1:/vms/{n}:{x}:PVEAuditor:", "permission on /vms/{n}"),
    "access.GroupsRow.users USER": account("group:g{n}:{x}::", "group g{n}"),
    "pool.UpdatePoolRequest.storage STORAGE": account("pool:p{n}:::{x}:", "pool p{n}"),
    "pool.UpdatePoolRequest.vms GUEST": account("pool:p{n}::{x}::", "pool p{n}"),
    "pool.PoolSection.poolid POOL": section("pools.cfg", "pool: {x}", "limits of pool", "max-memory 256"),
    "pool.PoolName.poolid POOL": section("pool-names.cfg", "pool: {x}", "name of pool", "display-name Team"),

    "storage.Config.base STORAGE": section("storage.cfg", "lvm: s{n}", "storage", "base {x}:0.0.0.lun", "disable 1",
                                           "vgname a"),
    "storage.Config.nodes NODE": section("storage.cfg", "dir: s{n}", "storage", "path /srv/s{n}", "nodes {x}"),
    "backup.VzdumpOptions.vmid GUEST": job("vmid {x}"),
    "backup.VzdumpOptions.exclude GUEST": job("exclude {x}"),
    "backup.VzdumpOptions.pool POOL": job("pool {x}"),
    "backup.VzdumpOptions.storage STORAGE": job("all 1", "storage {x}"),
    "backup.VzdumpOptions.script STORAGE": job("all 1", "script {x}:snippets/a.sh"),
    "backup.VzdumpOptions.mailto USER": job("all 1", "mailto {x}"),
    "backup.Fleecing.storage STORAGE": job("all 1", "fleecing 1,storage={x}"),
    "backup.JobTiming.node NODE": job("all 1", "node {x}"),
    "backup.JobEntry.target-storage STORAGE": job("all 1", "target-storage {x}", kind="restore-test"),
    "replication.JobSection.id GUEST": section("replication.cfg", "local: {x}-0", "replication job", "target {node}",
                                               "disable 1"),
    "replication.JobSection.target NODE": section("replication.cfg", "local: 100-{n}", "replication job", "target {x}"),

    "fleet.Fleet.template GUEST": fleet("template {x}"),
    "fleet.Fleet.image STORAGE": fleet("image {x}:import/a.qcow2"),
    "fleet.Fleet.group GROUP": fleet("group {x}"),
    "fleet.Blueprint.storage STORAGE": fleet("storage {x}"),
    "fleet.Blueprint.pool POOL": fleet("pool {x}"),
    "fleet.Blueprint.bridge BRIDGE": fleet("bridge {x}"),
    "fleet.Policy.nodes NODE": fleet("nodes {x}"),
    "fleet.Policy.owner USER": fleet("owner {x}"),
    "fleet.Policy.owner TOKEN": fleet("owner {x}"),
    "kubernetes.Cluster.network VNET": section("kubernetes.cfg", "cluster: k{n}", "Kubernetes cluster", "network {x}"),
    "kubernetes.Cluster.volumes STORAGE": section("kubernetes.cfg", "cluster: k{n}", "Kubernetes cluster", "volumes {x}"),
    "kubernetes.Cluster.token TOKEN": section("kubernetes.cfg", "cluster: k{n}", "Kubernetes cluster", "token {x}"),
    "recovery.Plan.site SITE": plan("site {x}"),
    "recovery.Plan.storage STORAGE": plan("storage {x}"),
    "recovery.Settings.storage-map STORAGE": plan("storage-map {x}"),
    "recovery.Settings.bridge-map BRIDGE": plan("bridge-map far:{x}"),

    "node.AcmeSetting.account ACME_ACCOUNT": Case("nodes/{node}/config", "acme: account={x}\n", "node {node}"),
    "node.AcmeDomain.plugin ACME_PLUGIN": Case("nodes/{node}/config", "acmedomain0: a.example.test,plugin={x}\n",
                                               "node {node}"),
    "certificate.PluginSettings.nodes NODE": section("priv/acme/plugins.cfg", "standalone: p{n}", "ACME plugin", "nodes {x}"),
    "notification.Entry.mailto-user USER": section("notifications.cfg", "sendmail: t{n}", "target", "mailto-user {x}"),
    "notification.Entry.target TARGET": section("notifications.cfg", "matcher: m{n}", "matcher", "target {x}"),
    "notification.Entry.match-field JOB": section("notifications.cfg", "matcher: m{n}", "matcher",
                                                  "match-field exact:job-id={x}"),
    **{f"cluster.NotifyOptions.target-{key} TARGET": Case("datacenter.cfg", f"notify: target-{key}={{x}}\n", "datacenter.cfg")
       for key in ("fencing", "package-updates", "replication")},

    "ha.Resource.sid GUEST": Case("ha/resources.cfg", "vm: {x}\n\tstate ignored\n", "resource vm:{x}"),
    "ha.Resource.group HA_GROUP": Case("ha/resources.cfg", "vm: {n}\n\tgroup {x}\n\tstate ignored\n", "resource vm:{n}"),
    "ha.Rule.resources HA_RESOURCE": section("ha/rules.cfg", "node-affinity: r{n}", "HA rule", "resources {x}", "nodes {node}"),
    "ha.Rule.nodes NODE": section("ha/rules.cfg", "node-affinity: r{n}", "HA rule", "resources vm:{n}", "nodes {x}:2"),
    "ha.Group.nodes NODE": section("ha/groups.cfg", "group: g{n}", "HA group", "nodes {x}:2"),
    "ha.Fencing.node NODE": section("ha/fence.cfg", "device: {x}", "fence device", "agent fence_ipmilan"),

    "firewall.EntryRow.cidr ALIAS": Case("firewall/{n}.fw", "[IPSET own]\ndc/{x}\n", "firewall/{n}.fw:2"),
    "firewall.Rule.action SECURITY_GROUP": rule("GROUP {x}"),
    "firewall.Rule.iface BRIDGE": Case("nodes/{node}/host.fw", "[RULES]\nIN ACCEPT -i {x}\n", "nodes/{node}/host.fw:2"),
    **{f"firewall.Rule.{key} {kind}": rule(f"IN DROP -{key} {address}")
       for key in ("source", "dest") for kind, address in ADDRESSES.items()},

    "mapping.PciEntry.node NODE": mapping("pci", "PCI", "path=0000:01:00.0,id=8086:1234"),
    "mapping.UsbEntry.node NODE": mapping("usb", "USB", "id=046d:c52b"),
    "mapping.DirEntry.node NODE": mapping("directory", "folder", "path=/srv"),

    "sdn.ZoneSettings.nodes NODE": zone("simple", "nodes {x}"),
    "sdn.ZoneSettings.ipam IPAM": zone("simple", "ipam {x}"),
    "sdn.ZoneSettings.dns DNS_SERVER": zone("simple", "dns {x}"),
    "sdn.ZoneSettings.reversedns DNS_SERVER": zone("simple", "reversedns {x}"),
    "sdn.ZoneSettings.bridge BRIDGE": zone("vlan", "bridge {x}"),
    "sdn.ZoneSettings.fabric FABRIC": zone("vxlan", "fabric {x}"),
    "sdn.ZoneSettings.controller CONTROLLER": zone("evpn", "controller {x}", "vrf-vxlan {n}"),
    "sdn.ZoneSettings.exitnodes NODE": zone("evpn", "exitnodes {x}"),
    "sdn.ZoneSettings.exitnodes-primary NODE": zone("evpn", "exitnodes-primary {x}"),
    "sdn.Vnet.zone ZONE": section("sdn/vnets.cfg", "vnet: v{n}", "vnet", "zone {x}"),
    "sdn.Subnet.vnet VNET": section("sdn/subnets.cfg", "subnet: base-10.9.0.0-24", "subnet", "vnet {x}"),
    "sdn.ControllerSettings.fabric FABRIC": controller("evpn", "fabric {x}"),
    "sdn.ControllerSettings.nodes NODE": controller("evpn", "nodes {x}"),
    "sdn.ControllerSettings.route-map-in ROUTE_MAP": controller("evpn", "peers 10.9.0.1", "route-map-in {x}"),
    "sdn.ControllerSettings.route-map-out ROUTE_MAP": controller("evpn", "peers 10.9.0.1", "route-map-out {x}"),
    "sdn.ControllerSettings.node NODE": controller("bgp", "node {x}"),
    "sdn.Redistribution.route-map ROUTE_MAP": fabric("redistribute source=connected,route-map={x}"),
    "sdn.FabricSettings.route_filter PREFIX_LIST": fabric("route_filter {x}"),
    "sdn.Fabric.id FABRIC": Case("sdn/fabrics.cfg", "ospf_node: {x}_{node}\n\tip 10.8.0.1\n", "{node}"),
    "sdn.Fabric.id NODE": section("sdn/fabrics.cfg", "ospf_node: f{n}_{x}", "fabric", "ip 10.8.0.1"),
    "sdn.RouteMatch.value PREFIX_LIST": route_rule("match key=ip-address-prefix-list,value={x}"),
    "sdn.RouteRuleSettings.call ROUTE_MAP": route_rule("call {x}"),

    "lxc.Mp.volume STORAGE": container(f"mp0: {DISK},mp=/data"),
    "lxc.Rootfs.volume STORAGE": container(f"rootfs: {DISK}"),
    "lxc.Unused.volume STORAGE": container(f"unused0: {DISK}"),
    "lxc.Net.bridge BRIDGE": container("net0: name=eth0,bridge={x}"),
    "lxc.Config.hookscript STORAGE": container("hookscript: {x}:snippets/a.sh"),
    "qemu.Drive.file STORAGE": vm(f"[old]\nsnaptime: 1\nscsi0: {DISK}"),
    "qemu.Efidisk0.file STORAGE": vm(f"efidisk0: {DISK}"),
    "qemu.Tpmstate0.file STORAGE": vm(f"tpmstate0: {DISK}"),
    "qemu.Unused.file STORAGE": vm(f"unused0: {DISK}"),
    "qemu.State.vmstate STORAGE": vm(f"vmstate: {DISK}"),
    "qemu.Config.hookscript STORAGE": vm("hookscript: {x}:snippets/a.sh"),
    "qemu.Config.vmstatestorage STORAGE": vm("vmstatestorage: {x}"),
    **{f"qemu.Cicustom.{key} STORAGE": vm(f"cicustom: {key}={{x}}:snippets/a.yaml")
       for key in ("meta", "network", "user", "vendor")},
    "qemu.Cpu.cputype CPU_MODEL": vm("cpu: custom-{x}"),
    "qemu.Hostpci.mapping PCI_MAPPING": vm("hostpci0: mapping={x}"),
    "qemu.Usb.mapping USB_MAPPING": vm("[PENDING]\nusb0: mapping={x}"),
    "qemu.Virtiofs.dirid DIR_MAPPING": vm("virtiofs0: {x}"),
    "qemu.Net.bridge BRIDGE": vm("net0: virtio=02:00:00:00:00:01,bridge={x}"),
}


def fill(case: Case, number: int, reference: str, node: str = "n1") -> Case:
    return Case(*(part.format(n=number, x=reference, node=node) for part in case))


class Tree:
    """Edits the files of the tree as root does. `atoll` returns the output of a command, or "" if it fails."""

    def __init__(self, atoll: Callable[..., str]) -> None:
        self.atoll = atoll

    def read(self, path: str) -> str:
        return self.atoll("store", "show", path)

    def write(self, path: str, text: str) -> None:
        operation = f"kind=put,path={path},content={text.encode().hex()}" if text else f"kind=delete,path={path}"
        self.atoll("store", "transact", "--operation", operation)

    def add(self, case: Case) -> None:
        self.write(case.path, (self.read(case.path).rstrip("\n") + "\n\n" + case.text).lstrip("\n"))

    def part(self, case: Case) -> str:
        """Returns the section of the case, or the whole file if it has no sections."""
        text = self.read(case.path)
        header = case.text.split("\n")[0] + "\n"
        return next((part for part in text.split("\n\n") if (part.lstrip("\n") + "\n").startswith(header)), "") \
            if "\n\t" in case.text else text

    def remove(self, case: Case) -> None:
        self.write(case.path, self.read(case.path).replace(self.part(case), "").strip("\n"))
