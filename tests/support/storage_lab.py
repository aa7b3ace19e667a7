"""A lab of one machine with the packages of all storage types."""
import shlex
import time
import uuid
from typing import Any

from . import lab_image
from .ceph import PORT, Ceph
from .lab import Lab
from .rest import Rest


class KeptRest(Rest):
    """Keeps its connection between close requests, because a TLS handshake takes an emulated machine long."""

    def __init__(self, plain: Rest) -> None:
        super().__init__(plain.url, token=plain.token, timeout=120)
        self.link, self.used_at = self.connect(), 0.0

    def poll(self, _link: Any, path: str) -> Any:
        return self.get(path)

    def raw(self, method: str, path: str, body: Any = None, headers: Any = None, timeout: Any = None) -> Any:
        if time.monotonic() - self.used_at > 5:  # the gateway closes idle connections
            self.link.close()
        self.used_at = 0
        self.link.request(method, "/api2/json" + path, body=body, headers={**self.headers(method), **(headers or {})})
        answer = self.link.getresponse()
        data, self.used_at = answer.read(), time.monotonic()
        return answer.status, answer.reason, dict(answer.getheaders()), data


class StorageLab(Lab):
    IMAGE = lab_image.STORAGE

    def shell(self, command: str) -> str:
        return str(self.machine(1).run(command, timeout=300)).strip()

    def do(self, verb: str, path: str, /, **params: Any) -> Any:
        """Waits for the task, if the method starts one. A relative path begins after the node."""
        rest = KeptRest(self.rest(self.machine(1)))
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
