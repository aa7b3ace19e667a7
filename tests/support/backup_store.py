"""A client for the backup server of a test node, on top of the independent implementation in tests/formats."""
import hashlib
import http.client
import os
import sys
import urllib.parse
from typing import Any

from .paths import TOP

sys.path.insert(0, os.path.join(TOP, "tests", "formats"))
import pbsblob  # noqa: E402
import pbswire  # noqa: E402

__all__ = ["DISK", "StoreClient", "pbsblob", "pbswire"]
DISK = "drive-scsi0.img.fidx"


class StoreClient(pbswire.Client):
    """Backs up and restores disks of groups of the type vm."""

    def ask(self, method: str, call: str, **params: Any) -> tuple[int, Any]:
        return self.rest(method, f"/admin/datastore/{self.store}/{call}", **params)

    def must(self, method: str, call: str, **params: Any) -> Any:
        status, data = self.ask(method, call, **params)
        assert status == 200, (status, data)
        return data

    def fetch(self, call: str, **params: Any) -> bytes:
        """Returns the bytes of a download."""
        query = urllib.parse.urlencode({name.replace("_", "-"): value for name, value in params.items()})
        link = http.client.HTTPSConnection(*self.addr, timeout=60, context=pbswire.trust_all())
        try:
            link.request("GET", f"/api2/json/admin/datastore/{self.store}/{call}?{query}", headers=self.auth)
            answer = link.getresponse()
            assert answer.status == 200, (answer.status, answer.read())
            return answer.read()
        finally:
            link.close()

    def times(self, name: str, **params: Any) -> list[int]:
        return sorted(row["backup-time"] for row in self.must("GET", "snapshots", backup_id=name, **params))

    def begin(self, name: str, when: int, **params: Any) -> pbswire.Session:
        return self.session("backup", backup_type="vm", backup_id=name, backup_time=when, **params)

    def back_up(self, name: str, when: int, disk: bytes, key: bytes | None = None, **params: Any) -> int:
        """Returns the number of chunks that it had to send."""
        session = self.begin(name, when, **params)
        try:
            status, index = session.call("GET", "/previous", {"archive-name": DISK})
            known = {digest for _, _, digest in pbsblob.read_index(index)} if status == 200 else set()
            entry, sent = pbswire.backup_disk(session, DISK, disk, known, key)
            assert pbswire.finish(session, name, when, [entry], key) == 200
            return sent
        finally:
            session.close()

    def restore(self, name: str, when: int, key: bytes | None = None) -> bytes:
        return pbswire.restore_disk(self, name, when, DISK, key)

    @staticmethod
    def chunk_path(data: bytes) -> str:
        digest = hashlib.sha256(data).hexdigest()
        return f".chunks/{digest[:4]}/{digest}"
