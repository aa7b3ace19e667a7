"""What VMware gives to an import: OVA files, and a small imitation of an ESXi host on a test node's loopback interface."""
import hashlib
import io
import itertools
import ssl
import struct
import subprocess
import tarfile
import tempfile
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from http.server import ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from .node import NodeEnv
from .paths import TOP
from .publisher import Publisher, Request, make_certificate, node_network

OVF = Path(TOP, "common/import/tests/corpus/fuzz_ovf/vmware.ovf").read_text()
VMX = Path(TOP, "services/importer/tests/corpus/fuzz_machines/web.vmx").read_text()
PASSWORD = "s3cr<t&\"word"
DATASTORES = {"datastore1": "5f1e0001-aabbccdd", "SSD+2 (fast)": "5f1e0002-aabbccdd"}
VIM = "{urn:vim25}"
PAGE = 2  # a server may send fewer objects than the client has asked for


def to_vmdk(raw: bytes, subformat: str = "streamOptimized") -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "raw").write_bytes(raw)
        subprocess.run(["qemu-img", "convert", "-f", "raw", "-O", "vmdk", "-o", f"subformat={subformat}", "raw", "vmdk"],
                       cwd=folder, check=True)
        return Path(folder, "vmdk").read_bytes()


def with_footer(vmdk: bytes) -> bytes:
    """VMware writes a stream, so only a copy of the header at the end tells where the grain directory is."""
    footer_marker = struct.pack("<QII", 1, 0, 3).ljust(512, b"\0")
    return vmdk[:56] + b"\xff" * 8 + vmdk[64:] + bytes(-len(vmdk) % 512) + footer_marker + vmdk[:512] + bytes(512)


def manifest(members: dict[str, bytes]) -> bytes:
    return "".join(f"SHA256({name})= {hashlib.sha256(data).hexdigest()}\n" for name, data in members.items()).encode()


def archive(members: dict[str, bytes], *more: tarfile.TarInfo) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for name, data in members.items():
            info = tarfile.TarInfo(name)
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
        for info in more:
            tar.addfile(info)
    return packed.getvalue()


def to_xml(value: object) -> str:
    """A list stands for the files of a machine."""
    if not isinstance(value, list):
        return escape(str(value))
    return "".join(f"<VirtualMachineFileLayoutExFileInfo><key>{key}</key><name>{escape(name)}</name>"
                   "</VirtualMachineFileLayoutExFileInfo>" for key, name in enumerate(value))


def descriptor(flat: str, size: int, more: str = "") -> bytes:
    return (f'# Disk DescriptorFile\nversion=1\nCID=fffffffe\nparentCID=ffffffff\ncreateType="vmfs"\n{more}\n'
            f'RW {size // 512} VMFS "{flat}"\nddb.thinProvisioned = "1"\n').encode()


@dataclass
class Machine:
    name: str
    vmx: str
    flats: list[str] = field(default_factory=list)
    is_running: bool = False
    is_suspended: bool = False
    is_read_by_backup: bool = False


class EsxiRequest(Request):
    server: "Esxi"

    def session(self) -> str | None:
        cookie = self.headers.get("Cookie", "").removeprefix("vmware_soap_session=")
        return cookie if cookie in self.server.sessions else None

    def do_POST(self) -> None:
        call = ElementTree.fromstring(self.rfile.read(int(self.headers["Content-Length"])))[0][0]
        method, headers = call.tag.removeprefix(VIM), {}
        if method == "Login" and (call.findtext(VIM + "userName"), call.findtext(VIM + "password")) != ("root", PASSWORD):
            self.server.wrong_logins += 1
            self.send_fault("InvalidLogin")
            return
        if method not in ("Login", "RetrieveServiceContent") and self.session() is None:
            self.send_fault("NotAuthenticated")
            return
        if method == "Login":
            cookie = f'"{next(self.server.numbers):040}"'
            self.server.sessions.add(cookie)
            headers["Set-Cookie"] = f"vmware_soap_session={cookie}; Path=/; HttpOnly; Secure;"
        if method == "Logout":
            self.server.sessions.discard(self.session() or "")
        result = self.server.result(method, call)
        self.send_soap(200, f'<{method}Response xmlns="urn:vim25">{result}</{method}Response>', headers)

    def send_soap(self, status: int, body: str, headers: dict[str, str] | None = None) -> None:
        self.answer(status, ('<?xml version="1.0" encoding="UTF-8"?>\n<soapenv:Envelope '
                             'xmlns:soapenv="http://schemas.xmlsoap.org/soap/envelope/" '
                             'xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">'
                             f"<soapenv:Body>{body}</soapenv:Body></soapenv:Envelope>").encode(), headers)

    def send_fault(self, name: str) -> None:
        self.send_soap(500, f"<soapenv:Fault><faultcode>ServerFaultCode</faultcode><faultstring>{name}</faultstring>"
                            f'<detail><{name}Fault xmlns="urn:vim25" xsi:type="{name}"/></detail></soapenv:Fault>')

    def do_GET(self) -> None:
        """Like ESXi, it knows ranges but sends no Accept-Ranges."""
        url = urlsplit(self.path)
        query = parse_qs(url.query)
        label = f"[{query['dsName'][0]}] {unquote(url.path.removeprefix('/folder/'))}"
        body = self.server.datastore.get(label) if query["dcPath"] == [self.server.datacenter] else None
        first, last = (int(part) for part in self.headers["Range"].removeprefix("bytes=").split("-"))
        if label.endswith("-flat.vmdk") and self.server.on_read(self, first):
            return
        if self.session() is None:
            self.answer(401)
        elif body is None:
            self.answer(404)
        elif any((machine.is_running or machine.is_read_by_backup) and label in machine.flats
                 for machine in self.server.machines):
            self.answer(500)
        else:
            last = min(last, len(body) - 1)
            self.answer(206, body[first:last + 1], {"Content-Range": f"bytes {first}-{last}/{len(body)}"})


class Esxi(Publisher):
    """`on_read` sees each request for a flat file with its offset, and returns True if it has answered."""

    def __init__(self, env: NodeEnv, datacenter: str = "ha-datacenter") -> None:
        with node_network(env):
            ThreadingHTTPServer.__init__(self, ("127.0.0.1", 0), EsxiRequest, bind_and_activate=False)
        self.datacenter = datacenter
        self.machines: list[Machine] = []
        self.datastore: dict[str, bytes] = {}
        self.sessions: set[str] = set()
        self.wrong_logins = 0
        self.on_read: Callable[[EsxiRequest, int], Any] = lambda _request, _offset: False
        self.numbers = itertools.count(1)
        self.pages: dict[str, list[str]] = {}
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.TemporaryDirectory() as folder:
            certificate, key = make_certificate(folder, "esxi")
            context.load_cert_chain(certificate, key)
            self.fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(Path(certificate).read_text())).digest().hex(":").upper()
        self.socket.bind(self.server_address)
        self.server_activate()
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.settings = {"type": "esxi", "server": "127.0.0.1", "port": self.socket.getsockname()[1], "username": "root",
                         "password": PASSWORD, "fingerprint": self.fingerprint}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def add_machine(self, name: str, system: bytes, data: bytes, vmx: str = VMX) -> Machine:
        """Its second disk lies on the other datastore."""
        machine = Machine(name, f"[datastore1] {name}/web.vmx")
        self.datastore[machine.vmx] = vmx.replace("Web 01", name).replace("data, logs", f"{name}, logs").encode()
        for folder, stem, content in ((f"[datastore1] {name}", "web", system), (f"[SSD+2 (fast)] {name}, logs", "web_1", data)):
            self.datastore[f"{folder}/{stem}.vmdk"] = descriptor(f"{stem}-flat.vmdk", len(content))
            self.datastore[f"{folder}/{stem}-flat.vmdk"] = content
            machine.flats.append(f"{folder}/{stem}-flat.vmdk")
        self.machines.append(machine)
        return machine

    def objects(self, kind: str) -> dict[str, dict[str, Any]]:
        *folders, name = self.datacenter.split("/")
        if kind == "Datacenter":
            return {"dc-1": {"name": name, "parent": f"group-{len(folders)}"}}
        if kind == "Folder":
            return {f"group-{at + 1}": {"name": folder, "parent": f"group-{at}"} for at, folder in enumerate(folders)}
        if kind == "Datastore":
            return {uuid: {"name": name, "summary.url": f"/vmfs/volumes/{uuid}"} for name, uuid in DATASTORES.items()}
        return {"orphan": {"name": "Unknown"}} | {
            str(at): {"name": machine.name, "config.files.vmPathName": machine.vmx, "summary.storage.uncommitted": 0,
                      "summary.storage.committed": sum(len(self.datastore[flat]) for flat in machine.flats),
                      "runtime.powerState": "poweredOn" if machine.is_running else "suspended" if machine.is_suspended
                      else "poweredOff",
                      "layoutEx.file": [machine.vmx, *machine.flats, *(flat.replace("-flat.", ".") for flat in machine.flats)]}
            for at, machine in enumerate(self.machines)}

    def page(self, objects: list[str]) -> str:
        token = str(next(self.numbers)) if len(objects) > PAGE else ""
        self.pages[token] = objects[PAGE:]
        return f"<returnval>{token and f'<token>{token}</token>'}{''.join(objects[:PAGE])}</returnval>" if objects else ""

    def result(self, method: str, call: ElementTree.Element) -> str:
        if method == "RetrieveServiceContent":
            names = {"rootFolder": "group-0", "propertyCollector": "ha-property-collector", "viewManager": "ViewManager",
                     "sessionManager": "ha-sessionmgr"}
            return f"<returnval>{''.join(f'<{key}>{value}</{key}>' for key, value in names.items())}</returnval>"
        if method == "CreateContainerView":
            return f'<returnval type="ContainerView">session[1]{call.findtext(VIM + "type")}</returnval>'
        if method == "ContinueRetrievePropertiesEx":
            return self.page(self.pages.pop(call.findtext(VIM + "token", "")))
        if method != "RetrievePropertiesEx":
            return ""
        kind = call.findtext(f".//{VIM}obj", "").removeprefix("session[1]")
        paths = {path.text for path in call.iter(VIM + "pathSet")}
        return self.page([f'<objects><obj type="{kind}">{name}</obj>' + "".join(
            f"<propSet><name>{path}</name><val>{to_xml(value)}</val></propSet>"
            for path, value in properties.items() if path in paths) + "</objects>"
            for name, properties in self.objects(kind).items()])
