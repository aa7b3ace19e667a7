"""What a guest, its snapshots, its backup and its replica must hold. This module does no I/O."""
import dataclasses
import random
from collections.abc import Mapping

BLOCK = 64 << 10
BLOCKS = 16  # of a new disk
Disk = tuple[int, ...]  # the byte that fills each block
Disks = Mapping[str, Disk]
# A copy of a guest that writes meanwhile holds one of several moments.
Moments = tuple[Disks, ...]


@dataclasses.dataclass(frozen=True)
class Snapshot:
    disks: Disks
    has_memory: bool


@dataclasses.dataclass(frozen=True)
class Write:
    disk: str
    kind: str  # "data", "zero" or "trim"
    block: int
    count: int
    value: int


@dataclasses.dataclass(frozen=True)
class Life:
    vmid: int
    node: int
    moments: Moments  # of the guest's disks; one after they have been read
    state: str = "stopped"  # or "running", "hibernated"
    snapshots: Mapping[str, Snapshot] = dataclasses.field(default_factory=dict)
    backup: tuple[str, int, Moments] | None = None  # volume, node, content
    replica: tuple[int, Moments] | None = None  # node, content
    is_linked: bool = False

    @property
    def disks(self) -> Disks:
        return self.moments[-1]

    def but(self, **changes: object) -> "Life":
        return dataclasses.replace(self, **changes)  # type: ignore[arg-type]

    def with_disks(self, disks: Disks) -> "Life":
        return self.but(moments=(disks,))


def content(disk: Disk) -> bytes:
    return b"".join(bytes([value]) * BLOCK for value in disk)


def choose_write(disks: Disks, chance: random.Random) -> Write:
    name = chance.choice(sorted(disks))
    block = chance.randrange(len(disks[name]))
    kind = chance.choice(("data", "data", "zero", "trim"))
    return Write(name, kind, block, chance.randint(1, min(4, len(disks[name]) - block)),
                 chance.randint(1, 255) if kind == "data" else 0)


def after_write(disks: Disks, write: Write) -> Disks:
    old = disks[write.disk]
    return {**disks, write.disk: old[:write.block] + (write.value,) * write.count + old[write.block + write.count:]}


def without(items: Mapping[str, object], name: str) -> dict:
    return {key: value for key, value in items.items() if key != name}
