"""Opens real TCP connections between the guests and the nodes of a testbed, from sockets in their network namespaces."""
import contextlib
import ctypes
import errno
import fcntl
import os
import re
import select
import socket
import struct
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from reach_model import GUEST_PORTS, NETWORKS, NODES, OTHER_PORT, Connection, End, Guest, address_of, name_of
from support.commands import run
from support.testbed import Testbed

NEW_NETWORK, PIDFD_GETFD = 0x40000000, 438
TUNSETIFF, TUNGETVNETHDRSZ, TAP_WITHOUT_HEADER = 0x400454ca, 0x800454d7, 0x1002
LIBC = ctypes.CDLL(None, use_errno=True)
LINK = "lan0"


def check_call(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


@contextlib.contextmanager
def inside(namespace: int | None) -> Iterator[None]:
    """Enters a network namespace, or a new one. Sockets stay in it afterwards."""
    home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        check_call(LIBC.unshare(NEW_NETWORK) if namespace is None else LIBC.setns(namespace, NEW_NETWORK))
        yield
    finally:
        check_call(LIBC.setns(home, NEW_NETWORK))
        os.close(home)


class StandIn:
    """The VM boots nothing. A namespace stands in for its kernel, and its frames pass the tap device of the VM's QEMU."""

    def __init__(self, guest: Guest, mac: str) -> None:
        network = NETWORKS[guest.network]
        with inside(None):
            self.namespace = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
            self.tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            fcntl.ioctl(self.tap, TUNSETIFF, struct.pack("16sH22x", LINK.encode(), TAP_WITHOUT_HEADER))
            route = f"ip route add default via {network.prefix}.1" if network.has_gateway else ":"
            run("sh", "-ec", f"ip link set {LINK} address {mac} up; ip address add {guest.address}/24 dev {LINK}; {route}")

    def close(self) -> None:
        os.close(self.tap)
        os.close(self.namespace)


class Relay:
    """Copies the frames between a stand-in and the tap device that QEMU has open."""

    def __init__(self, stand_in: StandIn, pid: int, name: str) -> None:
        number = next(int(info.name) for info in Path(f"/proc/{pid}/fdinfo").iterdir() if self.names_link(info, name))
        process = os.pidfd_open(pid)
        self.outer, self.inner = check_call(LIBC.syscall(PIDFD_GETFD, process, number, 0)), stand_in.tap
        os.close(process)
        self.header = bytes(struct.unpack("i", fcntl.ioctl(self.outer, TUNGETVNETHDRSZ, bytes(4)))[0])

    @staticmethod
    def names_link(info: Path, name: str) -> bool:
        with contextlib.suppress(FileNotFoundError):
            return f"iff:\t{name}\n" in info.read_text()
        return False

    def copy_frames(self) -> None:
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(self.inner, os.read(self.outer, 65536)[len(self.header):])
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(self.outer, self.header + os.read(self.inner, 65536))

    def close(self) -> None:
        os.close(self.outer)


class Wire:
    def __init__(self, testbed: Testbed) -> None:
        self.testbed = testbed
        self.stand_ins: dict[int, tuple[object, StandIn]] = {}

    def close(self) -> None:
        while self.stand_ins:
            self.stand_ins.popitem()[1][1].close()

    def find_qemu(self, guest: Guest) -> int:
        for pid in self.testbed.processes(guest.node):
            with contextlib.suppress(OSError):
                if f"guest=atoll-{guest.vmid},".encode() in Path(f"/proc/{pid}/cmdline").read_bytes():
                    return pid
        raise AssertionError(f"VM {guest.vmid} has no process on n{guest.node}")

    def stand_in_for(self, guest: Guest, mac: str) -> StandIn:
        """Like the VM's own kernel, it keeps what it knows about its neighbours until its network changes."""
        key = (mac, guest.address, guest.network, NETWORKS[guest.network].spans_nodes or guest.node)
        old = self.stand_ins.get(guest.vmid)
        if old and old[0] != key:
            old[1].close()
        if not old or old[0] != key:
            self.stand_ins[guest.vmid] = key, StandIn(guest, mac)
        return self.stand_ins[guest.vmid][1]

    @contextlib.contextmanager
    def plugged(self, guests: Sequence[Guest], macs: Mapping[int, str]) -> Iterator["Ends"]:
        """A descriptor would keep a guest's link alive, so no step may run meanwhile."""
        with contextlib.ExitStack() as stack:
            ends = Ends(stack)
            inits = {node: self.testbed.node(node).init_pid() for node in NODES}
            for node in NODES:
                ends.add(node, f"/proc/{inits[node]}/ns/net", (OTHER_PORT,))
            for guest in guests:
                if guest.kind == "lxc":
                    pid = self.testbed.rest(guest.node).get(f"/nodes/n{guest.node}/lxc/{guest.vmid}/status/current")["pid"]
                    ends.add(guest, f"/proc/{inits[guest.node]}/root/proc/{pid}/ns/net", GUEST_PORTS)
                    continue
                stand_in = self.stand_in_for(guest, macs[guest.vmid])
                ends.add(guest, f"/proc/self/fd/{stand_in.namespace}", GUEST_PORTS)
                relay = Relay(stand_in, self.find_qemu(guest), f"tap{guest.vmid}i0")
                ends.relays.append(stack.enter_context(contextlib.closing(relay)))
                relay.copy_frames()  # those that have come meanwhile
            yield ends


class Ends:
    """The namespaces of the running guests and the nodes, with listeners in them."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.namespaces: dict[str, int] = {}
        self.relays: list[Relay] = []

    def add(self, end: End, path: str, ports: Sequence[int]) -> None:
        namespace = self.namespaces[name_of(end)] = os.open(path, os.O_RDONLY)
        self.stack.callback(os.close, namespace)
        with inside(namespace):
            for port in ports:
                self.stack.enter_context(socket.create_server(("", port), backlog=4096))

    def forget_neighbours(self, end: End, network: str) -> None:
        with inside(self.namespaces[name_of(end)]):
            run("ip", "neigh", "flush", "to", NETWORKS[network].prefix + ".0/24")

    def neighbours_of(self, end: End) -> dict[tuple[str, str], str]:
        """Returns the known MAC addresses by link and address."""
        with inside(self.namespaces[name_of(end)]):
            rows = [line.split() for line in Path("/proc/thread-self/net/arp").read_text().splitlines()[1:]]
        return {(link, address): mac.upper() for address, _, flags, mac, _, link in rows if flags != "0x0"}

    def addresses_of(self, guest: Guest) -> set[str]:
        with inside(self.namespaces[name_of(guest)]):
            table = Path("/proc/thread-self/net/fib_trie").read_text()
        return set(re.findall(r"(\S+)\n +/32 host LOCAL", table)) - {"127.0.0.1"}

    def begin(self, connection: Connection) -> socket.socket | None:
        with inside(self.namespaces[name_of(connection.sender)]):
            client = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if client.connect_ex((address_of(connection.receiver), connection.port)) in (0, errno.EINPROGRESS):
            return client
        client.close()  # it has no route
        return None

    def connect(self, connections: Sequence[Connection], expected: Sequence[bool], seconds: float) -> list[bool]:
        """Returns which connections open. It waits for the expected ones, and then until the wire is quiet."""
        clients = [self.begin(connection) for connection in connections]
        waiting = {client: number for number, client in enumerate(clients) if client}
        opened = [False] * len(clients)
        taps = [tap for relay in self.relays for tap in (relay.inner, relay.outer)]
        end = time.monotonic() + seconds
        while True:
            has_frames, finished, _ = select.select(taps, list(waiting), [], 0.05)
            for relay in self.relays:
                relay.copy_frames()
            for client in finished:
                opened[waiting.pop(client)] = client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0
            is_complete = not any(expected[number] for number in waiting.values())
            if (is_complete and not has_frames and not finished) or time.monotonic() > end:
                break
        for client in filter(None, clients):
            client.close()
        return opened
