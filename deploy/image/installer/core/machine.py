"""The facts about the machine that the installer runs on."""
from collections.abc import Mapping
from dataclasses import dataclass, field

MIB, GIB = 1 << 20, 1 << 30


class Refusal(Exception):
    """The installation cannot go on. `key` is the place in an answer file that is at fault, if there is one."""

    def __init__(self, text: str, *key: str | int) -> None:
        super().__init__(text)
        self.key = key


@dataclass(frozen=True)
class Disk:
    name: str
    size_bytes: int
    model: str = ""
    serial: str = ""
    sector_bytes: int = 512
    contents: tuple[str, ...] = ()  # such as "ext4 'home'"
    volume_names: tuple[str, ...] = ()  # of its volume groups and pools
    is_medium: bool = False  # it holds the image or the answer file
    is_removable: bool = False
    properties: Mapping[str, str] = field(default_factory=dict)  # of udev

    def partition(self, number: int) -> str:
        return f"/dev/{self.name}{'p' if self.name[-1].isdigit() else ''}{number}"

    def describe(self) -> str:
        names = " ".join(filter(None, (self.model, self.serial))) or "unknown model"
        return f"{self.name} ({self.size_bytes / GIB:.1f} GiB, {names}): {', '.join(self.contents) or 'empty'}"


@dataclass(frozen=True)
class Lease:
    """The settings from DHCP and from router advertisements. Each may be empty."""
    cidr: str = ""
    gateway: str = ""
    cidr6: str = ""
    gateway6: str = ""
    dns: tuple[str, ...] = ()
    host_name: str = ""
    domain: str = ""
    answer_url: str = ""
    answer_fingerprint: str = ""


@dataclass(frozen=True)
class Card:
    name: str
    mac: str
    has_link: bool = False
    lease: Lease = Lease()
    properties: Mapping[str, str] = field(default_factory=dict)  # of udev


@dataclass(frozen=True)
class Machine:
    disks: tuple[Disk, ...]
    cards: tuple[Card, ...]
    memory_bytes: int
    is_uefi: bool = False
    has_secure_boot: bool = False

    def best_card(self) -> Card:
        if not self.cards:
            raise Refusal("the machine has no wired network card")
        return max(self.cards, key=lambda card: (bool(card.lease.gateway), bool(card.lease.gateway6),
                                                 bool(card.lease.cidr or card.lease.cidr6), card.has_link))
