#!/usr/bin/python3
"""Published ports and the names of guests, with real containers, nftables and dnsmasq."""
import shlex
import subprocess
import unittest
from typing import Any, ClassVar

import support_path  # noqa: F401
from support.cases import NodeCase
from support.wait import wait_for

# Answers each client of these ports with "PORT CLIENT".
SERVER = """
import select, socket, sys
sockets = [socket.create_server(("", port)) for port in (80, 81, 82)] + [socket.socket(type=socket.SOCK_DGRAM)]
sockets[-1].bind(("", 54))
print("ready", flush=True)
while sys.stdin not in (ready := select.select([*sockets, sys.stdin], [], [])[0]):
    if ready[0] is sockets[-1]:
        client = ready[0].recvfrom(9)[1]
        ready[0].sendto(f"54 {client[0]}".encode(), client)
        continue
    connection, client = ready[0].accept()
    connection.sendall(f"{connection.getsockname()[1]} {client[0]}".encode())
    connection.close()
"""
CLIENT = """
import socket, sys
client = socket.socket(type=socket.SOCK_DGRAM if sys.argv[3] == "udp" else socket.SOCK_STREAM)
client.settimeout(1)
if sys.argv[3] == "udp":
    client.bind(("", 40404))
try:
    client.connect((sys.argv[1], int(sys.argv[2])))
    if sys.argv[3] == "udp":
        client.send(b"?")
    print(client.recv(99).decode())
except OSError:
    pass
"""
NODE, OUTSIDE = "192.0.2.1", "192.0.2.2"


class Published(NodeCase):
    outside: ClassVar[int]  # a process in the network of another machine

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        cls.rest.post("/storage", storage="dumps", type="dir", path=f"{cls.env.node.state_dir}/dumps", content="backup")
        holder = cls.start_in_node("unshare", "-n", "sh", "-c", "echo $$; exec cat")
        cls.addClassCleanup(holder.communicate)
        assert holder.stdout is not None
        cls.outside = int(holder.stdout.readline())
        cls.shell(f"ip link add wan type veth peer eth0 netns {cls.outside}; ip address add {NODE}/24 dev wan; "
                  f"ip link set wan up; nsenter -n -t {cls.outside} sh -ec 'ip address add {OUTSIDE}/24 dev eth0; "
                  "ip link set eth0 up'")

    @classmethod
    def start_in_node(cls, *words: str) -> subprocess.Popen[str]:
        return subprocess.Popen(cls.env.node.enter(*words), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def container(self, vmid: int, bridge: str = "vmbr0", start: bool = True, **settings: Any) -> str:
        """Returns the path of a new container. The node runs its DHCP client, as for an application."""
        path = self.env.path("lxc", vmid)
        self.env.make_ct(vmid, start, **{"net0": f"name=eth0,bridge={bridge},ip=dhcp,host-managed=1", **settings})
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(path, force=1, purge=1)))
        if start:
            wait_for(f"the address of {vmid}", 20, lambda: self.env.ct_address(vmid))
        return path

    def serve(self, pid: int | None) -> None:
        server = self.start_in_node(*(f"nsenter -n -t {pid}".split() if pid else ()), "python3", "-c", SERVER)
        self.addCleanup(server.communicate)
        assert server.stdout is not None
        self.assertEqual(server.stdout.readline(), "ready\n")

    def pid(self, vmid: int) -> int:
        return int(self.status("lxc", vmid)["pid"])

    def ask(self, pid: int | None, address: str, port: int, protocol: str = "tcp") -> str:
        """Connects from the network of a process, or from the node. Returns "" if nothing answers."""
        enter = f"nsenter -n -t {pid} " if pid else ""
        return self.shell(f"{enter}python3 -c {shlex.quote(CLIENT)} {address} {port} {protocol}").strip()

    def states(self, vmid: int) -> list[str]:
        return [row["state"] for row in self.rest.get(self.env.path("published-ports"), vmid=vmid)]

    def await_states(self, vmid: int, *states: str) -> None:
        wait_for(f"the ports of {vmid} to be {states}", 10, lambda: self.states(vmid) == list(states))

    def resolve(self, vmid: int, name: str, server: str = "") -> list[str]:
        """Returns the addresses that the container's own resolver finds."""
        text = self.env.atoll("exec", "--run-dir", self.env.node.run_dir, str(vmid), "--", "sh", "-c",
                              f"timeout 2 nslookup -type=a {name} {server}", check=False).stdout
        return [line.split()[-1] for line in text.partition("Name:")[2].splitlines() if line.startswith("Address")]

    def test_a_port_leads_to_the_guest_from_everywhere_and_follows_it(self) -> None:
        guest = self.container(100)
        self.container(101)
        self.assertEqual(self.ask(self.outside, NODE, 5353, "udp"), "")  # the kernel remembers this client
        self.atoll("set", "100", "--publish", "8080:80", "--publish", "5353:54/udp,9000-9001:81-82",
                   "--publish", "127.0.0.1:7080:80")
        self.await_states(100, *["open"] * 4)
        self.serve(self.pid(100))
        self.assertEqual([self.ask(self.outside, NODE, *port) for port in ((8080,), (5353, "udp"), (9001,), (7080,))],
                         [f"80 {OUTSIDE}", f"54 {OUTSIDE}", f"82 {OUTSIDE}", ""])
        for pid, address, port in ((None, NODE, 8080), (None, "127.0.0.1", 8080), (None, "127.0.0.1", 7080),
                                   (self.pid(101), NODE, 8080)):
            self.assertRegex(self.ask(pid, address, port), "^80 ", (pid, address, port))

        self.rest.put(f"{guest}/firewall/options", enable=1, ipfilter=1)
        self.assertEqual([self.ask(pid, NODE, 8080) for pid in (self.outside, None, self.pid(101))], [""] * 3)
        self.rest.post(f"{guest}/firewall/rules", type="in", action="ACCEPT", proto="tcp", dport="80", enable=1)
        for pid in (self.outside, None, self.pid(101)):  # the IP filter passes the node's own lease
            self.assertRegex(self.ask(pid, NODE, 8080), "^80 ", pid)
        self.rest.put(f"{guest}/firewall/options", enable=0)

        self.shell("nft delete table ip atoll_publish")
        self.env.wait_restarted(self.env.kill("sdn-agent"))
        wait_for("the port to return", 10, lambda: self.ask(self.outside, NODE, 8080))

        self.task("lxc/100/status/stop")
        self.await_states(100, *["stopped"] * 4)
        self.assertEqual(self.shell("cat /proc/sys/net/ipv4/conf/vmbr0/route_localnet"), "0\n")
        self.assertNotIn("atoll_publish", self.shell("nft list tables"))
        self.rest.put(f"{guest}/config", net0="name=eth0,bridge=vmbr0,ip=dhcp,host-managed=1,hwaddr=BC:24:11:00:00:64")
        self.task("lxc/100/status/start")
        self.await_states(100, *["open"] * 4)
        self.serve(self.pid(100))
        self.assertEqual(self.ask(self.outside, NODE, 5353, "udp"), f"54 {OUTSIDE}")

    def test_a_bridge_that_the_loopback_reaches_does_not_reach_the_loopback(self) -> None:
        self.container(105, publish="8085:80")
        self.await_states(105, "open")
        self.serve(None)
        gateway = self.shell(f"nsenter -n -t {self.pid(105)} ip route show default").split()[2]
        self.shell(f"nsenter -n -t {self.pid(105)} sh -ec 'ip link set lo down; ip address flush dev lo; "
                   f"echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet; ip route add 127.0.0.1 via {gateway}'")
        self.assertRegex(self.ask(self.pid(105), gateway, 81), "^81 ")
        self.assertEqual(self.ask(self.pid(105), "127.0.0.1", 81), "")
        self.refused(400, "a program of the node", self.rest.put, self.env.path("lxc", 105, "config"), publish="81")

    def test_a_taken_port_is_refused_and_a_copy_gets_none(self) -> None:
        guest = self.container(110, start=False, publish="8210:80,8200-8209/udp", aliases="shop")
        self.task("qemu", vmid=111, memory=64, net0="virtio,bridge=vmbr0", publish="8200")
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(self.env.path("qemu", 111))))
        change = self.env.path("qemu", 111, "config")
        for value, text in (("22:22", "for SSH"), ("8000-8010", "for Atoll"), ("8209/udp", "another guest"),
                            ("127.0.0.1:8205:1/udp", "another guest"), ("90,89-91", "the same port"),
                            ("90-91:80", "equal length"), ("65536", "GUEST_PORT")):
            self.refused(400, text, self.rest.put, change, publish=value)
        self.refused(400, "has the name 'shop'", self.rest.put, change, name="Shop")
        self.refused(400, "has the name 'ct110'", self.rest.put, change, aliases="a,ct110")

        self.task("lxc/110/clone", newid=112, full=1)
        self.back_up(110, "dumps")
        self.back_up(111, "dumps")
        source = {"ostemplate": self.volumes("dumps", vmid=110)[0], "restore": 1, "storage": "local"}
        self.task("lxc", vmid=113, **source)
        self.task("qemu", vmid=114, archive=self.volumes("dumps", vmid=111)[0])
        for kind, vmid in (("lxc", 112), ("lxc", 113), ("qemu", 114)):
            self.assertEqual({"publish", "aliases"} & set(self.config(kind, vmid)), set(), vmid)
            self.rest.wait(self.rest.delete(self.env.path(kind, vmid)))
        self.rest.put(f"{guest}/config", delete="publish")
        self.task("lxc", vmid=110, force=1, **source)
        self.assertEqual(self.config("lxc", 110)["publish"], "8210:80,8200-8209/udp")

    def test_a_tenant_publishes_the_ports_of_its_pool_and_keeps_its_names(self) -> None:
        for name, subnet in (("red", "10.61.0.0/24"), ("blue", "10.62.0.0/24")):
            self.atoll("network", "create", name, subnet)
            self.addCleanup(self.atoll, "network", "delete", name)
        self.rest.post("/pools", poolid="red", ports="20000-20009")
        self.rest.post("/pools", poolid="red/app")
        guest = self.container(120, "red", pool="red/app", aliases="db", ostype="debian")
        self.container(121, "red", ostype="debian")
        self.container(122, "blue", ostype="debian")
        tenant = self.client("red@pve", ("/pool/red", "PVEVMAdmin"), ("/pool/red", "PVEPoolAdmin"))
        self.refused(403, "Sys.Modify", tenant.put, f"{guest}/config", publish="20009-20010")
        self.refused(403, "Sys.Modify", tenant.put, "/pools", poolid="red/app", ports="1-65535")
        tenant.put(f"{guest}/config", publish="20001:80", aliases="db,my_db")
        self.await_states(120, "open")
        self.serve(self.pid(120))
        self.assertEqual(self.ask(self.outside, NODE, 20001), f"80 {OUTSIDE}")
        for pid in (None, self.pid(121), self.pid(122)):
            self.assertRegex(self.ask(pid, NODE, 20001), "^80 ", pid)
        self.assertEqual(self.client("other@pve").get(self.env.path("published-ports")), [])

        address = [self.env.ct_address(120)]
        wait_for("the new alias", 10, lambda: self.resolve(121, "my_db") == address)
        self.assertEqual([self.resolve(121, "ct120"), self.resolve(121, "db")], [address] * 2)
        self.assertEqual([self.resolve(122, "db"), self.resolve(122, "db", "10.61.0.1")], [[], []])

    def test_guests_on_a_bridge_find_each_other_and_keep_their_names(self) -> None:
        self.container(131, hostname="web", aliases="www", ostype="debian")
        self.container(132, ostype="debian")
        address = [self.env.ct_address(131)]
        wait_for("the alias", 10, lambda: self.resolve(132, "www") == address)
        self.container(130, hostname="web")
        self.rest.put(self.env.path("lxc", 132, "config"), hostname="renamed")
        wait_for("the new name", 10, lambda: self.resolve(131, "renamed") == [self.env.ct_address(132)])
        self.assertEqual(self.resolve(132, "web"), address)


if __name__ == "__main__":
    unittest.main()
