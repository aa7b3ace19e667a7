"""A lab of one machine with the packages of all storage types."""
import shlex
import uuid
from typing import Any

from . import lab_image
from .ceph import PORT, Ceph
from .lab import Lab


class StorageLab(Lab):
    IMAGE = lab_image.STORAGE

    def shell(self, command: str) -> str:
        return str(self.machine(1).run(command, timeout=300)).strip()

    def do(self, verb: str, path: str, /, **params: Any) -> Any:
        """Waits for the task, if the method starts one. A relative path begins after the node."""
        rest = self.rest(self.machine(1))
        answer = getattr(rest, verb)(path if path.startswith("/") else f"/nodes/l1/{path}", **params)
        return rest.wait(answer, 400) if str(answer).startswith("UPID:") else answer


class LabCeph(Ceph):
    """Runs in the machine, and ends with it."""

    def __init__(self, lab: StorageLab) -> None:
        self.lab = lab
        self.folder, self.fsid, self.address, self.monhost = "/srv/ceph", str(uuid.uuid4()), "127.0.0.1", f"127.0.0.1:{PORT}"
        lab.shell(f"mkdir {self.folder}; rm -r /usr/share/ceph/mgr/*/")  # an emulated manager needs a minute for each module

    def run(self, *command: str) -> str:
        return self.lab.shell(f"CEPH_CONF={self.folder}/ceph.conf {shlex.join(command)}")

    def start(self, kind: str, name: str) -> None:
        self.lab.shell(f"mkdir -p {self.folder}/{kind}; systemd-run ceph-{kind} -f -i {name} -c {self.folder}/ceph.conf")
