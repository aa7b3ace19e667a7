"""Samba's domain controller for a test node, without installing it on the machine.

The script gets a network of its own, and sees the files of Debian's packages in an overlay on /usr. No script of a package
runs, and /etc stays as it is."""
import base64
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

from .commands import run
from .identity import Server, entry
from .namespaces import INSIDE, isolate
from .node import NodeEnv
from .paths import TOP
from .skips import require_programs, require_root

FOLDER = Path(TOP, "build", "samba-packages")
PACKAGES = ("samba", "samba-ad-dc", "samba-ad-provision", "samba-dsdb-modules", "samba-vfs-modules")
DOMAIN, USERS, PASSWORD = "corp.example.test", "CN=Users,DC=corp,DC=example,DC=test", "A password, 4 tests"
ENABLED, DISABLED = "512", "514"


def enter() -> None:
    """Downloads and unpacks the packages, and restarts the script in the namespaces."""
    if os.environ.get(INSIDE) != "1":
        require_root("namespaces")
        require_programs("ldapmodify")
        (FOLDER / "partial").mkdir(parents=True, exist_ok=True)
        run("apt-get", "--yes", "--quiet", "--no-install-recommends", "-o", f"Dir::Cache::archives={FOLDER}", "-o",
            "Debug::NoLocking=1", "install", "--download-only", "--reinstall", *PACKAGES)
        shutil.rmtree(FOLDER / "files", ignore_errors=True)
        for package in sorted(FOLDER.glob("*.deb")):
            run("dpkg-deb", "--extract", str(package), str(FOLDER / "files"))
    isolate("--net", setup=f"mount -t overlay -o lowerdir={FOLDER}/files/usr:/usr overlay /usr")


def dn_of(name: str) -> str:
    return f"CN={name},{USERS}"


def account(name: str, control: str = ENABLED) -> str:
    password = base64.b64encode(f'"{PASSWORD}"'.encode("utf-16-le")).decode()
    return entry(dn_of(name), objectClass="user", sAMAccountName=name,
                 userAccountControl=control).removesuffix("\n") + f"unicodePwd:: {password}\n\n"


def group(name: str, *members: str) -> str:
    return entry(dn_of(name), objectClass="group", sAMAccountName=name, member=[dn_of(member) for member in members])


def change(name: str, verb: str, attribute: str, value: str) -> str:
    return f"dn: {dn_of(name)}\nchangetype: modify\n{verb}: {attribute}\n{attribute}: {value}\n\n"


class DomainController(Server):
    """A fresh domain with the controller dc1. It serves only LDAP, and demands encryption as Samba does by default."""

    def __init__(self, env: NodeEnv) -> None:
        super().__init__(env)
        self.certificate = f"{self.folder}/cert.pem"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=dc1", "-addext",
            f"subjectAltName=IP:{self.address}", "-keyout", f"{self.folder}/key.pem", "-out", self.certificate)
        options = {"server services": "ldap", "interfaces": self.address, "bind interfaces only": "yes",
                   "tls certfile": self.certificate, "tls keyfile": f"{self.folder}/key.pem", "tls cafile": self.certificate,
                   "vfs objects": "acl_xattr xattr_tdb", "xattr_tdb:file": f"{self.folder}/xattr.tdb",
                   "log file": f"{self.folder}/samba.log", "pid directory": self.folder,
                   "ncalrpc dir": f"{self.folder}/ncalrpc", "winbindd socket directory": f"{self.folder}/winbindd"}
        run("samba-tool", "domain", "provision", f"--targetdir={self.folder}", f"--realm={DOMAIN}", "--domain=CORP",
            "--server-role=dc", "--host-name=dc1", f"--host-ip={self.address}", "--dns-backend=NONE", f"--adminpass={PASSWORD}",
            *(f"--option={name}={value}" for name, value in options.items()), timeout=600)
        self.start(636, "samba", "--interactive", "--model=single", f"--configfile={self.folder}/etc/smb.conf")

    def settings(self) -> dict[str, Any]:
        """Returns the parameters of a realm."""
        return {"type": "ad", "domain": DOMAIN, "server1": self.address, "mode": "ldaps", "verify": 1,
                "capath": self.certificate, "bind_dn": f"Administrator@{DOMAIN}", "password": PASSWORD}

    def apply(self, ldif: str) -> None:
        subprocess.run(["ldapmodify", "-a", "-x", "-H", f"ldaps://{self.address}", "-D", f"Administrator@{DOMAIN}", "-w",
                        PASSWORD], input=ldif.encode(), env={**os.environ, "LDAPTLS_CACERT": self.certificate}, check=True,
                       stdout=subprocess.DEVNULL, timeout=120)
