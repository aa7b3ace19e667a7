"""A real LDAP server and a real OpenID provider for a test node, and the codes of an authenticator app.

The servers listen on the test's end of the link to the node. Call isolate("--net") first."""
import base64
import hmac
import json
import os
import shutil
import socket
import sqlite3
import struct
import subprocess
import tempfile
import time
import urllib.parse
from collections.abc import Iterable
from typing import Any

import requests
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from .node import NodeEnv
from .skips import require_programs
from .wait import wait_for

SUFFIX = "dc=example,dc=org"
PEOPLE, GROUPS, READER = f"ou=people,{SUFFIX}", f"ou=groups,{SUFFIX}", f"cn=reader,{SUFFIX}"
PASSWORD, READER_PASSWORD, CLIENT_KEY = "a password of tests", "the reader's password", "key-of-the-client"
SLAPD_CONF = """
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
attributetype (1.2.840.113556.1.4.221 NAME 'sAMAccountName' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15)
attributetype (1.2.840.113556.1.4.8 NAME 'userAccountControl' SYNTAX 1.3.6.1.4.1.1466.115.121.1.27)
modulepath /usr/lib/ldap
moduleload back_mdb
allow bind_anon_dn
TLSCertificateFile {folder}/cert.pem
TLSCertificateKeyFile {folder}/key.pem
database mdb
suffix {suffix}
directory {folder}
maxsize 268435456
dbnosync
rootdn cn=admin,{suffix}
rootpw admin
limits dn.exact="{reader}" size.soft=500 size.prtotal=unlimited
limits anonymous size=1
access to filter=(description=hidden) attrs=uid by * none
access to * by * read
"""
GLEWLWYD_CONF = """
port={port}
bind_address="{address}"
external_url="{url}"
login_url="login.html"
api_prefix="api"
log_mode="console"
log_level="INFO"
cookie_secure=0
session_key="SESSION"
admin_scope="g_admin"
profile_scope="g_profile"
user_module_path="/usr/lib/glewlwyd/user"
user_middleware_module_path="{folder}/none"
client_module_path="/usr/lib/glewlwyd/client"
user_auth_scheme_module_path="/usr/lib/glewlwyd/scheme"
plugin_module_path="/usr/lib/glewlwyd/plugin"
hash_algorithm="SHA512"
database={{ type="sqlite3"; path="{folder}/db"; }};
"""


def totp_code(uri: str, steps_ahead: int = 0) -> str:
    """Computes RFC 6238 without liboath."""
    secret = urllib.parse.parse_qs(urllib.parse.urlparse(uri).query)["secret"][0]
    mac = hmac.digest(base64.b32decode(secret), struct.pack(">Q", int(time.time()) // 30 + steps_ahead), "sha1")
    return f"{(int.from_bytes(mac[mac[-1] & 15:][:4], 'big') & 0x7fffffff) % 1000000:06}"


def previous_totp_code(uri: str) -> str:
    """Returns the oldest valid code, so that two later ones remain for logins. It is valid for five more seconds."""
    wait_for("the next period", 30, lambda: time.time() % 30 < 25)
    return totp_code(uri, -1)


def peer_address(env: NodeEnv) -> str:
    return f"{env.node.network}.{env.node.host_number + 1}"


def entry(dn: str, **attributes: str | list[str]) -> str:
    """Returns one entry in LDIF."""
    pairs = [("dn", dn), *((name, value) for name, values in attributes.items()
                           for value in ([values] if isinstance(values, str) else values))]
    return "".join(f"{name}:: {base64.b64encode(value.encode()).decode()}\n" for name, value in pairs) + "\n"


def person_dn(name: str) -> str:
    return f"cn={name},{PEOPLE}"


def person(name: str, **attributes: str) -> str:
    return entry(person_dn(name), **{"objectClass": ["inetOrgPerson", "extensibleObject"], "cn": name, "sn": name.title(),
                                     "uid": name, "sAMAccountName": name, "userPassword": PASSWORD, **attributes})


def group(name: str, members: Iterable[str]) -> str:
    return entry(f"cn={name},{GROUPS}", objectClass="groupOfNames", cn=name, member=[person_dn(one) for one in members])


class Server:
    def __init__(self, env: NodeEnv) -> None:
        self.address = peer_address(env)
        self.folder = tempfile.mkdtemp(dir=env.folder)
        os.chmod(self.folder, 0o755)
        self.process: subprocess.Popen[bytes] | None = None

    def write(self, name: str, text: str) -> str:
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def log(self) -> str:
        with open(os.path.join(self.folder, "log"), encoding="utf-8", errors="replace") as file:
            return file.read()

    def start(self, port: int, *command: str) -> None:
        with open(os.path.join(self.folder, "log"), "wb") as log:
            process = self.process = subprocess.Popen(command, stdout=log, stderr=log)

        def listens() -> bool:
            assert process.poll() is None, self.log()
            socket.create_connection((self.address, port), 5).close()
            return True
        wait_for(f"{command[0]} to listen", 60, listens, ignore=(OSError,))

    def stop(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self.folder)


class Directory(Server):
    """slapd, with ldap on `port` and ldaps on the next. Anonymous searches return one entry at most."""

    def __init__(self, env: NodeEnv, entries: str, port: int = 3890) -> None:
        require_programs("slapd", "slapadd", "ldapmodify")
        super().__init__(env)
        self.port = port
        self.certificate = os.path.join(self.folder, "cert.pem")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=directory", "-addext",
                        f"subjectAltName=IP:{self.address}", "-keyout", f"{self.folder}/key.pem", "-out", self.certificate],
                       check=True, capture_output=True)
        conf = self.write("slapd.conf", SLAPD_CONF.format(folder=self.folder, suffix=SUFFIX, reader=READER))
        top = (entry(SUFFIX, objectClass=["dcObject", "organization"], dc="example", o="Example")
               + entry(PEOPLE, objectClass="organizationalUnit", ou="people")
               + entry(GROUPS, objectClass="organizationalUnit", ou="groups")
               + entry(READER, objectClass=["applicationProcess", "simpleSecurityObject"], cn="reader",
                       userPassword=READER_PASSWORD))
        subprocess.run(["slapadd", "-q", "-f", conf], input=(top + entries).encode(), check=True)
        self.start(port, "slapd", "-d", "stats", "-f", conf, "-h",
                   f"ldap://{self.address}:{port} ldaps://{self.address}:{port + 1}")

    def settings(self) -> dict[str, Any]:
        """Returns the parameters of a realm."""
        return {"type": "ldap", "server1": self.address, "port": self.port, "mode": "ldap", "base_dn": PEOPLE,
                "group_dn": GROUPS, "user_attr": "uid", "bind_dn": READER, "password": READER_PASSWORD}

    def add(self, ldif: str) -> None:
        subprocess.run(["ldapmodify", "-a", "-M", "-x", "-H", f"ldap://{self.address}:{self.port}", "-D", f"cn=admin,{SUFFIX}",
                        "-w", "admin"], input=ldif.encode(), check=True, stdout=subprocess.DEVNULL)

    def delete(self, dn: str) -> None:
        self.add(f"dn: {dn}\nchangetype: delete\n")


class Provider(Server):
    """Glewlwyd with the client "atoll". Its ID tokens name the user in preferred_username, and the scopes in groups."""

    def __init__(self, env: NodeEnv, redirect_url: str, port: int = 4593) -> None:
        require_programs("glewlwyd")
        super().__init__(env)
        self.url = f"http://{self.address}:{port}"
        self.issuer = f"{self.url}/api/oidc"
        os.mkdir(f"{self.folder}/none")
        database = sqlite3.connect(f"{self.folder}/db")
        with open("/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3", encoding="utf-8") as schema:
            database.executescript(schema.read())
        database.close()
        conf = GLEWLWYD_CONF.format(port=port, address=self.address, url=self.url, folder=self.folder)
        self.start(port, "glewlwyd", "--config-file", self.write("glewlwyd.conf", conf))
        self.admin = self.session("admin", "password")
        self.add_plugin()
        self.send(self.admin, "POST", "client/", client_id="atoll", name="Atoll", confidential=True, password=CLIENT_KEY,
                  enabled=True, redirect_uri=[redirect_url], authorization_type=["code"], scope=[],
                  token_endpoint_auth_method=["client_secret_basic"])

    def add_plugin(self) -> None:
        key = rsa.generate_private_key(65537, 2048)
        pem = serialization.Encoding.PEM
        claim = {"type": "string", "mandatory": True, "on-demand": False, "scope": []}
        self.send(self.admin, "POST", "mod/plugin/", module="oidc", name="oidc", display_name="OpenID", parameters={
            "iss": self.issuer, "jwt-type": "rsa", "jwt-key-size": "256", "jwks-show": True,
            "key": key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode(),
            "cert": key.public_key().public_bytes(pem, serialization.PublicFormat.SubjectPublicKeyInfo).decode(),
            "access-token-duration": 3600, "refresh-token-duration": 3600, "code-duration": 600, "refresh-token-rolling": False,
            "auth-type-code-enabled": True, "auth-type-token-enabled": False, "auth-type-id-token-enabled": True,
            "auth-type-none-enabled": False, "auth-type-password-enabled": False, "auth-type-client-enabled": False,
            "auth-type-refresh-enabled": True, "allow-non-oidc": False, "subject-type": "public", "scope": [],
            "pkce-allowed": True, "pkce-required": True, "email-claim": "mandatory", "allowed-scope": ["openid"],
            "claims": [{"name": "preferred_username", "user-property": "username", **claim},
                       {"name": "groups", "user-property": "scope", **claim}]})

    def send(self, session: requests.Session, verb: str, path: str, /, **body: Any) -> None:
        answer = session.request(verb, f"{self.url}/api/{path}", data=json.dumps(body), timeout=60,
                                 headers={"Content-Type": "application/json"})
        assert answer.ok, f"{verb} {path}: {answer.status_code} {answer.text}\n{self.log()[-2000:]}"

    def session(self, name: str, password: str = PASSWORD) -> requests.Session:
        session = requests.Session()
        session.trust_env = False
        self.send(session, "POST", "auth/", username=name, password=password)
        return session

    def add_user(self, name: str, *groups: str) -> None:
        self.send(self.admin, "POST", "user/", username=name, password=PASSWORD, email=f"{name}@example.org", enabled=True,
                  scope=["openid", "g_profile", *groups])

    def settings(self) -> dict[str, Any]:
        """Returns the parameters of a realm."""
        return {"type": "openid", "issuer-url": self.issuer, "client-id": "atoll", "client-key": CLIENT_KEY,
                "scopes": "openid", "username-claim": "username"}

    def authorize(self, url: str, name: str) -> str:
        """Logs in and agrees as the provider's page would. Returns the address to which the browser goes back."""
        session = self.session(name)
        self.send(session, "PUT", "auth/grant/atoll", scope="openid")
        return session.get(url + "&g_continue", allow_redirects=False, timeout=60).headers["Location"]
