"""A testbed as the life of one guest sees it: commands, the guest's writes, and the comparison with the model."""
import hashlib
import os
import re
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from model import BLOCK, BLOCKS, Life, Write, content
from storages import STORAGES, Folders
from support.deploy import guests
from support.rest import ApiError, Rest
from support.testbed_guests import Container
from support.wait import wait_for_api, wait_until

LIMIT_S = 180  # only ends a wait that would never end


class Refused(Exception):
    """The API or the task has refused a command."""


class World:
    """The parts that are the same for VMs and containers."""
    POLL_S, TASK_LIMIT_S = 0.03, LIMIT_S
    NODES: tuple[int, ...] = (1, 2)  # where a guest can be
    kind = ""

    def __init__(self, storages: Folders) -> None:
        self.storages = storages
        self.testbed, self.pool, self.is_shared = storages.testbed, storages.pool, storages.is_shared
        self.kills = 0  # tasks that a crash point has interrupted
        self.returns = 0  # guests that the bin has given back
        self.has_files = all(map(storages.has_files, STORAGES))

    def name(self, node: int) -> str:
        return f"n{node}"

    def read_log(self, life: Life, upid: str) -> str:
        return "\n".join(row["t"] for row in self.rest(life).get(f"/nodes/{self.name(life.node)}/tasks/{upid}/log", limit=2000))

    def rest(self, life: Life) -> Rest:
        return self.testbed.rest(life.node)

    def path(self, life: Life, tail: str = "") -> str:
        return f"/nodes/{self.name(life.node)}/{self.kind}/{life.vmid}" + (f"/{tail}" if tail else "")

    def begin(self, life: Life, verb: str, path: str, /, **params: Any) -> Any:
        try:
            return getattr(self.rest(life), verb)(path, **params)
        except ApiError as error:
            raise Refused(str(error)) from error

    def finish(self, life: Life, upid: Any, meanwhile: Callable[[], None] | None = None) -> str:
        """Waits for the task, if the command has one, and returns its log."""
        if not str(upid).startswith("UPID:"):
            return ""
        end = time.monotonic() + self.TASK_LIMIT_S
        path = f"/nodes/{self.name(life.node)}/tasks/{upid}/status"
        while (status := self.rest(life).get(path))["status"] != "stopped":
            assert time.monotonic() < end, f"the task does not end:\n{self.read_log(life, upid)}"
            if meanwhile:
                meanwhile()
            time.sleep(self.POLL_S)
        if status["exitstatus"] == "interrupted: worker died":  # the agent may be about to record the signal
            wait_until(10, lambda: self.rest(life).get(path)["exitstatus"] != status["exitstatus"], self.POLL_S)
            status = self.rest(life).get(path)
        log = self.read_log(life, upid)
        if not re.match("OK|WARNINGS", status["exitstatus"]):
            raise Refused(f"{status['exitstatus']}\n{log}")
        return log

    def do(self, life: Life, verb: str, tail: str, /, **params: Any) -> str:
        return self.finish(life, self.begin(life, verb, self.path(life, tail), **params))

    def arm(self, life: Life, point: str | None) -> None:
        file = Path(self.testbed.node(life.node).state_dir, "compute-agent", "crash-at")
        if point:
            file.write_text(point + "\n")
        else:
            file.unlink(missing_ok=True)

    def is_armed(self, life: Life) -> bool:
        """A worker removes the file when it reaches the point."""
        return Path(self.testbed.node(life.node).state_dir, "compute-agent", "crash-at").exists()

    def settings(self, life: Life) -> dict[str, Any]:
        return self.rest(life).get(self.path(life, "config"), current=1)

    def wait_quiet(self, life: Life) -> None:
        """Waits until the guest is on its node, has no task, and has no lock of a task."""
        def is_quiet() -> bool:
            active = self.rest(life).get(f"/nodes/{self.name(life.node)}/tasks", source="active")
            return not active and self.settings(life).get("lock", "suspended") == "suspended"
        wait_for_api(f"guest {life.vmid} to be unlocked", LIMIT_S, is_quiet, 0.05)

    def format_on(self, storage: str) -> str:
        return "qcow2" if self.storages.has_files(storage) or self.storages.has_chains else "raw"

    # --- the comparison ---

    def digest(self, data: bytes) -> str:
        """A device that was rounded up ends with more zeros."""
        return hashlib.md5(data if self.has_files or self.kind == "lxc" else data.rstrip(b"\0")).hexdigest()

    def snapshot_names(self, life: Life) -> set[str]:
        return {row["name"] for row in self.rest(life).get(self.path(life, "snapshot"))} - {"current"}

    def has_job(self, life: Life) -> bool:
        return any(job["guest"] == life.vmid for job in self.rest(life).get("/cluster/replication"))

    def state(self, life: Life) -> str:
        """A replication job runs by itself after a change of the disks, and pauses a VM with an I/O thread for a moment."""
        def read() -> str:
            status = self.rest(life).get(self.path(life, "status/current"))
            return str(status.get("qmpstatus", status["status"])) if status["status"] == "running" else "stopped"

        def read_unpaused() -> str | None:
            return state if (state := read()) != "paused" else None

        if self.settings(life).get("lock") == "suspended":
            return "hibernated"
        return wait_for_api("the end of the job's pause", LIMIT_S, read_unpaused, 0.05) if self.has_job(life) else read()

    def orphans(self, life: Life) -> list[str]:
        """Returns the volumes with the guest's id that nothing names."""
        texts = [self.settings(life), self.rest(life).get(self.path(life, "pending")),
                 *(self.rest(life).get(self.path(life, f"snapshot/{name}/config")) for name in self.snapshot_names(life))]
        has_job = self.has_job(life)
        found = []
        for node in [life.node] if self.is_shared or has_job else self.NODES:
            for storage in STORAGES:
                rows = self.testbed.rest(node).get(f"/nodes/{self.name(node)}/storage/{storage}/content", vmid=life.vmid)
                found += [f"{row['volid']} on {self.name(node)}" for row in rows
                          if row["content"] != "backup" and "-kept-" not in row["volid"]
                          and (node != life.node or re.split("[:/]", row["volid"])[-1] not in str(texts))]
        return found

    def compare(self, life: Life) -> Life | str:
        """Returns the model with the moment that the disks hold, or the first difference."""
        if self.state(life) != life.state:
            return f"the guest is {self.state(life)}, not {life.state}"
        if self.snapshot_names(life) != set(life.snapshots):
            return f"the snapshots are {sorted(self.snapshot_names(life))}, not {sorted(life.snapshots)}"
        if (count := self.count_instances(life)) != (life.state == "running"):
            return f"the guest has {count} processes"
        if orphans := self.orphans(life):
            return f"nothing names {orphans}"
        sums = self.read_sums(life)
        if sums is None:
            return life
        for disks in life.moments:
            if sums == {name: self.digest(content(disk)) for name, disk in disks.items()}:
                return life.with_disks(disks)
        return f"the disks {sorted(sums)} hold none of these: {life.moments}"

    def count_processes(self, word: bytes) -> int:
        def matches(pid: int) -> bool:
            try:
                return word in Path(f"/proc/{pid}/cmdline").read_bytes()
            except OSError:
                return False  # it has ended
        return sum(matches(pid) for node in self.testbed.numbers() for pid in self.testbed.processes(node))

    # --- for each kind of guest ---

    def create(self, vmid: int) -> Life:
        raise NotImplementedError

    def write(self, life: Life, write: Write) -> None:
        raise NotImplementedError

    def read_sums(self, life: Life) -> dict[str, str] | None:
        """Returns None if the disks cannot be read in this state."""
        raise NotImplementedError

    def count_instances(self, life: Life) -> int:
        raise NotImplementedError


class VmWorld(World):
    """The VM boots nothing. Its writes go through QEMU's block layer, as those of a guest do."""
    kind = "qemu"

    def __init__(self, storages: Folders, has_iothread: bool) -> None:
        super().__init__(storages)
        self.new_disk = f"one:{BLOCKS * BLOCK / (1 << 30):.10f},format={self.format_on('one')},discard=on"
        self.has_iothread = has_iothread

    def create(self, vmid: int) -> Life:
        life = Life(vmid, 1, ({"scsi0": (0,) * BLOCKS},))
        controller, option = ("virtio-scsi-single", ",iothread=1") if self.has_iothread else ("virtio-scsi-pci", "")
        self.finish(life, self.begin(life, "post", f"/nodes/{self.name(1)}/qemu", vmid=vmid, memory=32, vga="none",
                                     scsihw=controller, scsi0=self.new_disk + option))
        return life

    def write(self, life: Life, write: Write) -> None:
        zero = "write -P 0" if self.has_iothread else "write -z"  # with an iothread, this monitor command aborts QEMU 7.2
        verb = {"data": f"write -P {write.value}", "zero": zero, "trim": "discard"}[write.kind]
        for command in (f"{verb} {write.block * BLOCK} {write.count * BLOCK}", "flush"):
            self.rest(life).post(self.path(life, "monitor"), command=f'qemu-io -d ua-{write.disk} "{command}"')

    def read_sums(self, life: Life) -> dict[str, str]:
        flat = os.path.join(self.pool, "flat")
        sums = {}
        for name, value in self.settings(life).items():
            if not re.fullmatch(r"scsi\d+", name):
                continue
            self.storages.export(life.node, value.split(",")[0], flat)
            sums[name] = self.digest(Path(flat).read_bytes())
        return sums

    def count_instances(self, life: Life) -> int:
        return self.count_processes(f"guest=atoll-{life.vmid},".encode())


class CtWorld(World):
    """A "disk" of a container is the file /data in its root volume."""
    kind = "lxc"

    def run(self, life: Life, script: str) -> str:
        return Container(self.testbed, life.vmid, "").run(life.node, script)

    def create(self, vmid: int) -> Life:
        life = Life(vmid, 1, ({"data": (0,) * BLOCKS},), "running")
        self.finish(life, self.begin(life, "post", f"/nodes/{self.name(1)}/lxc", vmid=vmid, memory=64, swap=0,
                                     ostype="unmanaged", start=1, rootfs="one:0.015625",
                                     ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"))
        self.run(life, f"dd if=/dev/zero of=/data bs={BLOCK} count={BLOCKS}; sync /data")
        return life

    def write(self, life: Life, write: Write) -> None:
        self.run(life, f"head -c {write.count * BLOCK} /dev/zero | tr '\\0' '\\{write.value:03o}' >/tmp/block; "
                       f"dd if=/tmp/block of=/data bs={BLOCK} seek={write.block} conv=notrunc,fsync")

    def read_sums(self, life: Life) -> dict[str, str] | None:
        return {"data": self.run(life, "md5sum /data").split()[0]} if life.state == "running" else None

    def count_instances(self, life: Life) -> int:
        return self.count_processes(f"/lxc {life.vmid}\0".encode())
