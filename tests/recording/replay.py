"""Sends a recorded call to a node, and masks the parts of the answer that differ in each run."""
import gzip
import io
import json
import pathlib
import re
import secrets
import tarfile
import urllib.parse
from typing import Any

from support.rest import Rest, TaskError

Call = dict[str, Any]

RECORDED_FOLDER = "/srv/"
MASKS = ((r"UPID:[^:]+:\w{8}:\w{8,9}:\w{8}:([^:]*):([^:]*):[^:]+:", r"UPID:\1:\2"),
         (r"(?i)\b(?!02:00:00)([0-9a-f]{2}:){5}[0-9a-f]{2}\b", "<mac>"),
         (r"\b(?!00000000)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "<uuid>"),
         (r"creation-qemu=[\d.]+", "creation-qemu=<v>"),
         (r"ctime=\d+", "ctime=<t>"),
         (r"\d{4}_\d\d_\d\d-\d\d_\d\d_\d\d", "<date>"),
         (r"\b[0-9a-f]{40}\b", "<sha1>"),
         (r"\$[56y]\$[\w./$]+", "<hash>"))
TEMPLATE_FILES = {"inittab": "::respawn:/bin/sleep 1000\n", "passwd": "root:x:0:0::/root:/bin/sh\n", "group": "root:x:0:\n",
                  "shadow": "root:*:1:0:::::\n", "os-release": "ID=alpine\nVERSION_ID=3.20.0\n", "alpine-release": "3.20.0\n"}


def build_template() -> bytes:
    """Returns a container template with BusyBox that passes for Alpine."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        def add(name: str, kind: bytes, data: bytes = b"", mode: int = 0o755) -> None:
            entry = tarfile.TarInfo("./" + name)
            entry.type, entry.mode, entry.size = kind, mode, len(data)
            entry.linkname = "/bin/busybox" if kind == tarfile.SYMTYPE else ""
            tar.addfile(entry, io.BytesIO(data))

        for name in "bin sbin dev proc sys tmp root run var etc etc/network".split():
            add(name, tarfile.DIRTYPE)
        add("bin/busybox", tarfile.REGTYPE, pathlib.Path("/bin/busybox").read_bytes())
        for name in "bin/sh bin/sleep bin/cat bin/ls bin/true bin/hostname sbin/init sbin/halt".split():
            add(name, tarfile.SYMTYPE)
        for name, text in TEMPLATE_FILES.items():
            add("etc/" + name, tarfile.REGTYPE, text.encode(), 0o644)
    return gzip.compress(packed.getvalue(), 1, mtime=0)


def build_upload(kind: str, params: dict[str, str]) -> tuple[bytes, str]:
    """Returns the body and its content type."""
    boundary = secrets.token_hex(16)
    start = f"--{boundary}\r\nContent-Disposition: form-data; name="
    fields = "".join(f'{start}"{name}"\r\n\r\n{value}\r\n' for name, value in params.items() if name != "filename")
    head = f'{fields}{start}"filename"; filename="{params["filename"]}"\r\n\r\n'
    content = build_template() if kind == "vztmpl" else b"replay\n" * 8192
    return head.encode() + content + f"\r\n--{boundary}--\r\n".encode(), f"multipart/form-data; boundary={boundary}"


class Player:
    """Keeps the values that later calls need. The storages of the recording go below `folder`."""

    def __init__(self, admin: Rest, cacert: str, node: str, folder: str) -> None:
        self.admin = admin
        self.link = Rest(admin.url, cacert, timeout=180).connect()
        self.folder = folder + "/"
        self.values = {"node": node, "password": secrets.token_hex(12), "upid": "none", "digest": "none", "backup": "none"}
        self.credentials: dict[str | None, dict[str, str]] = {None: admin.headers("GET"), "nobody": {}, "ticket": {}}

    def fill(self, text: str, in_path: bool = False) -> str:
        def value(found: re.Match[str]) -> str:
            return urllib.parse.quote(self.values[found[1]], safe="") if in_path else self.values[found[1]]
        return re.sub(r"\{(node|upid|digest|backup|password)\}", value, text).replace(RECORDED_FOLDER, self.folder)

    def mask(self, item: Any) -> Any:
        if isinstance(item, dict):
            return {self.mask(key): "<secret>" if key in ("ticket", "CSRFPreventionToken") else self.mask(value)
                    for key, value in item.items()}
        if isinstance(item, list):
            return [self.mask(value) for value in item]
        if not isinstance(item, str):
            return item
        item = item.replace(self.folder, RECORDED_FOLDER)
        for pattern, text in MASKS:
            item = re.sub(pattern, text, item)
        caller = self.admin.token.partition("=")[0]
        item = item.replace(caller, "{caller}").replace(caller.partition("!")[0], "{user}")
        return re.sub(rf"\b{re.escape(self.values['node'])}\b", "{node}", item)

    def send(self, call: Call) -> tuple[int, dict[str, Any]]:
        params = {name: self.fill(value) for name, value in call["params"].items()}
        path = "/api2/json" + self.fill(call["path"], in_path=True)
        headers = dict(self.credentials.get(call.get("as"), {"Authorization": "PVEAPIToken=no@pve!no=no"}))
        body = None
        if "upload" in call:
            body, headers["Content-Type"] = build_upload(call["upload"], params)
        elif call["method"] in ("POST", "PUT"):
            body, headers["Content-Type"] = urllib.parse.urlencode(params).encode(), "application/x-www-form-urlencoded"
        elif params:
            path += "?" + urllib.parse.urlencode(params)
        self.link.request(call["method"], path, body, headers)
        answer = self.link.getresponse()
        return answer.status, json.loads(answer.read() or "{}")

    def remember(self, call: Call, data: Any) -> None:
        if isinstance(data, list) and data and call["params"].get("content") == "backup":
            self.values["backup"] = max(row["volid"] for row in data)
        if not isinstance(data, dict):
            return
        self.values["digest"] = data.get("digest", self.values["digest"])
        if "full-tokenid" in data:
            self.credentials[data["full-tokenid"]] = {"Authorization": f"PVEAPIToken={data['full-tokenid']}={data['value']}"}
            data["value"] = "<secret>"
        if call["path"] == "/access/ticket" and "ticket" in data:
            self.credentials["ticket"] = {"Cookie": "PVEAuthCookie=" + data["ticket"],
                                          "CSRFPreventionToken": data["CSRFPreventionToken"]}

    def end_of(self, upid: str) -> str:
        self.values["upid"] = upid
        self.link.close()  # the gateway may drop it while a long task runs
        try:
            self.admin.wait(upid, 300)
        except TaskError as error:
            return str(error.exitstatus)
        return str(self.admin.get(self.fill("/nodes/{node}/tasks/{upid}/status", in_path=True))["exitstatus"])

    def play(self, call: Call) -> Call:
        """Returns the answer in the form of the recording."""
        status, body = self.send(call)
        answer = {"status": status, "data": body.get("data"), "message": body.get("message"), "errors": body.get("errors")}
        self.remember(call, answer["data"])
        if isinstance(answer["data"], str) and answer["data"].startswith("UPID:"):
            answer["task"] = self.end_of(answer["data"])
        return dict(self.mask(answer))
