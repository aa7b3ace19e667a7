"""The network of the live system: DHCP on all cards at first, and the node's settings when the installer needs a server."""
import subprocess
import time
from pathlib import Path

from . import probe
from .commands import LOG, run
from .core import network
from .core.machine import Machine

INTERFACES = Path("/run/atoll-interfaces")
IPV4_GRACE_S = 15


def start_dhcp() -> None:
    disconnect()
    with LOG.open("ab") as log:
        subprocess.run(["dhcpcd", "--background"], stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=120, check=False)


def wait_for_lease(timeout_s: float) -> None:
    """Waits until each card with a link has an IPv4 address, or for a short time after the first address of any kind."""
    end = time.monotonic() + timeout_s
    while time.monotonic() < end:
        leases = [probe.read_lease(card.name) for card in probe.list_cards() if probe.has_link(card)]
        if leases and all(lease.cidr for lease in leases) and any(lease.gateway for lease in leases):
            return
        if any(lease.cidr or lease.cidr6 for lease in leases):
            end = min(end, time.monotonic() + IPV4_GRACE_S)
        time.sleep(0.5)


def disconnect() -> None:
    if INTERFACES.exists():
        run("ifdown", "--all", "--force", "--exclude=lo", "--interfaces", INTERFACES, may_fail=True)
        INTERFACES.unlink()


def connect(wanted: network.Network, machine: Machine, fqdn: str) -> None:
    text = network.interfaces_file(wanted, {card.mac: card.name for card in machine.cards})
    if probe.read_text(INTERFACES) != text.strip():
        disconnect()
        run("dhcpcd", "--exit", may_fail=True)
        for card in machine.cards:
            run("ip", "address", "flush", "dev", card.name)
        INTERFACES.write_text(text, encoding="utf-8")
        run("ifup", "--all", "--interfaces", INTERFACES, timeout_s=300)
    Path("/etc/resolv.conf").write_text(network.resolver_file(wanted, fqdn), encoding="utf-8")
