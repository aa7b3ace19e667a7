#!/usr/bin/python3
"""The files that Atoll writes into a container. BusyBox's ifup, ifupdown and ifupdown-ng judge the network files.

Needs root. The test uses private folders and namespaces, and overlays on /etc, /usr and /var."""
import itertools
import json
import os
import stat
import subprocess
import unittest
from pathlib import Path
from typing import Any, cast

import support_path  # noqa: F401
from support import debian, ifupdown
from support.commands import run, sh
from support.ct_node import NODE, CtNode
from support.namespaces import isolate
from support.skips import require_programs, require_root

LXC = f"/nodes/{NODE}/lxc"
INTERFACES = "etc/network/interfaces"
SCRIPTS = "etc/sysconfig/network-scripts/"
LEASE = "10.66.1.77"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl deploy@example.org"
# The settings of eth0, then its addresses and its gateways.
NETWORKS: list[tuple[str, set[str], set[str]]] = [
    ("ip=192.0.2.5/26,gw=192.0.2.1,ip6=2001:db8::5/80,gw6=2001:db8::1",
     {"192.0.2.5/26", "2001:db8::5/80"}, {"192.0.2.1", "2001:db8::1"}),
    ("ip=192.0.2.5/32,gw=198.51.100.1,ip6=2001:db8::5/64,gw6=2001:db8:1::1",
     {"192.0.2.5/32", "2001:db8::5/64"}, {"198.51.100.1", "2001:db8:1::1"}),
    ("ip6=2001:db8::5/64,gw6=fe80::1", {"2001:db8::5/64"}, {"fe80::1"}),
    ("ip=dhcp,ip6=auto", {LEASE + "/24"}, set()),
    ("ip=manual", set(), set()),
]
node = cast(CtNode, None)  # setUpModule() sets it
readers: dict[str, str] = {}
vmids = itertools.count(100)


def section(*lines: str) -> str:
    return "".join(line + "\n" for line in ("# --- BEGIN PVE ---", *lines, "# --- END PVE ---"))


def routes_through(gateway: str) -> list[str]:
    return [f"\tpost-up ip route add {gateway} dev eth0", f"\tpost-up ip route add default via {gateway} dev eth0",
            f"\tpre-down ip route del default via {gateway} dev eth0", f"\tpre-down ip route del {gateway} dev eth0"]


def install_readers() -> None:
    """The packages conflict, so each stays in its folder. All three call BusyBox's DHCP client."""
    classic, new = (debian.unpack(12, name) for name in ("ifupdown", "ifupdown-ng"))
    sh(f"rm -rf /etc/network /sbin/dhclient /sbin/dhcpcd /lib/ifupdown /usr/libexec/ifupdown-ng;"
       "for phase in pre-up up down post-down; do mkdir -p /etc/network/if-$phase.d; done;"
       f"ln -s {classic}/lib/ifupdown /lib; ln -s {new}/usr/libexec/ifupdown-ng /usr/libexec;"
       "ln -sf /bin/busybox /sbin/udhcpc; ln -s /bin/busybox /run/ifup; mkdir -p /etc/udhcpc")
    script = Path("/etc/udhcpc/default.script")
    script.write_text('#!/bin/sh\n[ "$1" != bound ] || ip address add "$ip/$mask" dev "$interface"\n', "utf-8")
    script.chmod(0o755)
    readers.update({"BusyBox": "/run/ifup", "ifupdown": f"{classic}/sbin/ifup", "ifupdown-ng": f"{new}/sbin/ifup"})


def setUpModule() -> None:
    global node
    install_readers()
    node = CtNode()
    unittest.addModuleCleanup(lambda: unittest.TestCase().assertEqual(node.down(), ([], [])))
    node.up()
    sh("mkdir -p local/template/cache; chown -R atoll-storage: local", node.top)
    node.api("create", "/storage", storage="local", type="dir", path=f"{node.top}/local", content="rootdir,vztmpl")
    dhcp = subprocess.Popen(["dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--port=0", "--no-ping",
                             "--leasefile-ro", "--pid-file=", "--interface=vmbr0", f"--dhcp-range={LEASE},{LEASE}"])
    unittest.addModuleCleanup(dhcp.wait)
    unittest.addModuleCleanup(dhcp.terminate)


class Guest:
    """A container in a folder, from the BusyBox template with further files. None removes a file."""

    def __init__(self, files: dict[str, str | None], net: str = "ip=dhcp", **settings: Any) -> None:
        self.vmid = next(vmids)
        tree = Path(node.top, f"tree{self.vmid}")
        run("cp", "-a", f"{node.top}/root", str(tree))
        for name, text in files.items():
            if text is None:
                run("rm", "-r", str(tree / name))
            else:
                (tree / name).parent.mkdir(parents=True, exist_ok=True)
                (tree / name).write_text(text, "utf-8")
        run("tar", "-C", str(tree), "-cf", f"{node.top}/local/template/cache/{self.vmid}.tar", ".")
        self.log = self.act(LXC, vmid=self.vmid, ostemplate=f"local:vztmpl/{self.vmid}.tar", hostname="web",
                            rootfs="local:0", net0=f"name=eth0,bridge=vmbr0,{net}", **settings)
        self.root = next(Path(node.top, "local", "images", str(self.vmid)).glob("subvol-*"))

    def act(self, path: str, **parameters: Any) -> str:
        upid = node.api("create", path, **parameters)
        assert node.task(upid) == "OK", node.task_log(upid)
        return node.task_log(upid)

    def start_with(self, net: str) -> None:
        node.api("set", f"{LXC}/{self.vmid}/config", net0=f"name=eth0,bridge=vmbr0,{net}")
        for verb in ("start", "stop"):
            self.act(f"{LXC}/{self.vmid}/status/{verb}")

    def read(self, name: str) -> str:
        return (self.root / name).read_text("utf-8")

    def settings(self, name: str) -> list[str]:
        return [line for line in self.read(name).splitlines() if not line.startswith("#")]


def bring_up(script: str) -> tuple[set[str], set[str], set[str]]:
    """Runs the script in a new network with eth0. Returns the addresses, the gateways and all destinations."""
    sh("ip netns add guest; rm -f /run/network/ifstate* /run/ifstate*;"
       "ip link add port type veth peer name eth0 address 02:00:00:00:00:05 netns guest; ip link set port master vmbr0 up;"
       "ip netns exec guest sh -c 'echo 0 >/proc/sys/net/ipv6/conf/eth0/accept_dad; ip link set eth0 up'")  # as LXC does
    try:
        # The DHCP client ends with the namespace of processes.
        run("ip", "netns", "exec", "guest", "unshare", "--pid", "--fork", "--kill-child", "sh", "-ec", script, timeout=40)
        link = json.loads(run("ip", "-n", "guest", "-j", "address", "show", "eth0"))[0]
        routes = [route for family in ("-4", "-6") for route in json.loads(run("ip", "-n", "guest", "-j", family, "route"))]
    finally:
        sh("ip link del port; ip netns del guest")
    return ({f"{row['local']}/{row['prefixlen']}" for row in link["addr_info"] if row["scope"] == "global"},
            {route["gateway"] for route in routes if route["dst"] == "default"}, {route["dst"] for route in routes})


class Setup(unittest.TestCase):
    def assert_network(self, guest: Guest, ostype: str, addresses: set[str], gateways: set[str], *kept: str) -> None:
        """Debian's files have methods that BusyBox lacks, and no Debian uses its ifup."""
        for name in sorted(readers.keys() - ({"BusyBox"} if ostype == "debian" else set())):
            with self.subTest(reader=name, file=guest.read(INTERFACES)):
                found = bring_up(f"{readers[name]} -a -i {guest.root / INTERFACES}")
                self.assertEqual(found[:2], (addresses, gateways))
                self.assertLessEqual(set(kept), found[2])
                self.assertEqual([to for to in found[2] if to.startswith(("203.0.113.", "2001:db8:dead"))], [])

    def test_each_reader_sets_the_addresses_and_routes_after_each_change(self) -> None:
        for ostype in ("alpine", "debian"):
            guest = Guest({}, "ip=203.0.113.5/32,gw=203.0.113.1,ip6=2001:db8::9/64,gw6=2001:db8:dead::1", ostype=ostype)
            for net, addresses, gateways in NETWORKS:
                guest.start_with(net)
                self.assert_network(guest, ostype, addresses, gateways)

    def test_dhcp_for_ipv6_leaves_ipv4_of_alpine_alone(self) -> None:
        self.assert_network(Guest({}, "ip=192.0.2.5/24,ip6=dhcp"), "alpine", {"192.0.2.5/24"}, set())

    def test_earlier_routes_go_and_those_of_the_user_stay(self) -> None:
        head = "auto lo\niface lo inet loopback\n\nauto eth0\niface eth0 inet static\n\taddress 203.0.113.5/32\n"
        own = "\tup ip route add 10.9.0.0/16 dev eth0\n"
        head6 = "\niface eth0 inet6 static\n\taddress 2001:db8::9/64\n"
        by_proxmox = head + section(*routes_through("203.0.113.1")) + own + head6 + section(*routes_through("2001:db8:dead::1"))
        by_atoll = head + "\n".join(routes_through("203.0.113.1")) + "\n" + own + head6 + "\tgateway 2001:db8:dead::1\n"
        for ostype, old, (net, addresses, gateways) in itertools.product(("alpine", "debian"), (by_proxmox, by_atoll),
                                                                         NETWORKS[:2]):
            guest = Guest({INTERFACES: old}, net, ostype=ostype)
            self.assertNotIn("PVE", guest.read(INTERFACES))
            self.assert_network(guest, ostype, addresses, gateways, "10.9.0.0/16")

    def test_the_sections_of_proxmox_ve_are_replaced(self) -> None:
        guest = Guest({"etc/hosts": "10.9.9.9 db\n" + section("127.0.0.1 localhost", "203.0.113.5 web") + "10.9.9.8 mail\n",
                       "etc/resolv.conf": section("nameserver 203.0.113.53") + "options ndots:2\n",
                       "root/.ssh/authorized_keys": section("ssh-ed25519 OLD") + "ssh-ed25519 OWN\n"},
                      "ip=192.0.2.5/24", nameserver="192.0.2.53", searchdomain="example.org", ssh_public_keys=self.key_file())
        self.assertEqual(guest.settings("etc/hosts"), ["127.0.0.1 localhost", "::1 localhost ip6-localhost ip6-loopback",
                                                       "192.0.2.5 web.example.org web", "10.9.9.9 db", "10.9.9.8 mail"])
        self.assertEqual(guest.settings("etc/resolv.conf"), ["search example.org", "nameserver 192.0.2.53", "options ndots:2"])
        self.assertEqual(guest.settings("root/.ssh/authorized_keys"), ["ssh-ed25519 OWN", KEY])

    def test_network_scripts_get_routes_to_a_gateway_outside_the_subnet(self) -> None:
        old = section("203.0.113.1 dev eth0", "default via 203.0.113.1 dev eth0") + "10.9.0.0/16 dev eth0\n"
        net, addresses, gateways = NETWORKS[1]
        guest = Guest({"etc/os-release": None, "etc/redhat-release": "", SCRIPTS + "ifup-eth": "",
                       SCRIPTS + "route-eth0": old}, net)
        # Debian lacks network-scripts. They pass each line to ip, as this does.
        commands = ["ip link set eth0 up", *(f"ip address add {address} dev eth0" for address in addresses),
                    *(f"ip route add {line}" for line in guest.settings(SCRIPTS + "route-eth0")),
                    *(f"ip -6 route add {line}" for line in guest.settings(SCRIPTS + "route6-eth0"))]
        self.assertEqual(bring_up("; ".join(commands))[1], gateways)
        guest.start_with(NETWORKS[0][0])
        self.assertEqual((guest.read(SCRIPTS + "route-eth0"), guest.read(SCRIPTS + "route6-eth0")),
                         ("10.9.0.0/16 dev eth0\n", ""))

    def key_file(self) -> str:
        path = Path(node.top, "key.pub")
        path.write_text(KEY + "\n", "utf-8")
        return str(path)

    def test_the_keys_go_to_the_home_of_root(self) -> None:
        passwd = "rooter:x:5:5::/home/rooter:/bin/sh\nroot:x:0:0:root:/var/homes/admin:/bin/sh\n"
        guest = Guest({"etc/passwd": passwd, "root": None}, ssh_public_keys=self.key_file())
        self.assertEqual(guest.settings("var/homes/admin/.ssh/authorized_keys"), [KEY])
        self.assertEqual([stat.S_IMODE(os.stat(guest.root / name).st_mode) for name in ("var/homes", "var/homes/admin")],
                         [0o755, 0o700])

    def test_only_a_failed_detection_warns(self) -> None:
        self.assertIn("WARN: cannot detect the distribution", Guest({"etc/os-release": None}).log)
        self.assertNotIn("WARN", Guest({"etc/os-release": None}, ostype="unmanaged").log)
        guest = Guest({"etc/os-release": None, "usr/lib/os-release": "ID=parrot\nID_LIKE=debian\n"})
        self.assertNotIn("WARN", guest.log)
        self.assertEqual(guest.read("etc/hostname"), "web\n")


if __name__ == "__main__":
    require_root("namespaces")
    require_programs("busybox", "dnsmasq")
    for package in ("ifupdown", "ifupdown-ng"):
        debian.unpack(12, package)  # while the script still has the network
    isolate("--net", "--uts", setup=ifupdown.OVERLAYS)
    unittest.main(verbosity=2)
