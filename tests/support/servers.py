"""Servers on the loopback interface of a node: Pebble for ACME, PowerDNS with the zone example.test, and an inbox."""
import base64
import json
import sqlite3
from pathlib import Path

from .host import HostEnv
from .wait import wait_for

DIRECTORY = "https://127.0.0.1:14000/dir"
SECRET = base64.b64encode(b"a key of at least thirty-two bytes").decode()  # for DNS updates and account binding
NSUPDATE = f"NSUPDATE_SERVER=127.0.0.1\nNSUPDATE_SERVER_PORT=5300\nNSUPDATE_KEY_NAME=acme\nNSUPDATE_KEY_SECRET={SECRET}\n"
POWERDNS = f"PDNS_Url=http://127.0.0.1:5380\nPDNS_ServerId=localhost\nPDNS_Token={SECRET}\n"
ZONE = f"""
insert into domains (id, name, type) values (1, 'example.test', 'NATIVE');
insert into records (domain_id, name, type, content, ttl) values
    (1, 'example.test', 'SOA', 'ns.example.test a.example.test 1 1 1 1 1', 1), (1, 'web.example.test', 'A', '127.0.0.1', 1);
insert into tsigkeys (name, algorithm, secret) values ('acme', 'hmac-sha256', '{SECRET}');
insert into domainmetadata (domain_id, kind, content) values (1, 'TSIG-ALLOW-DNSUPDATE', 'acme');
"""


def make_pair(env: HostEnv, name: str, *options: str) -> tuple[str, str]:
    """Returns a self-signed certificate for 127.0.0.1 and its key. They are also in NAME.pem and NAME.key."""
    stem = f"{env.folder}/{name}"
    env.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={name}", "-days", "90", "-addext",
            "subjectAltName=IP:127.0.0.1", "-keyout", f"{stem}.key", "-out", f"{stem}.pem", *options)
    return Path(f"{stem}.pem").read_text(), Path(f"{stem}.key").read_text()


def trust(env: HostEnv, certificate: str) -> None:
    with (env.etc / "ssl/certs/ca-certificates.crt").open("a") as bundle:
        bundle.write(certificate)


def start_inbox(env: HostEnv) -> None:
    """Starts the servers of inbox.py, with a certificate that the node trusts."""
    trust(env, make_pair(env, "mail")[0])
    log = env.spawn("/usr/bin/python3", "-I", str(Path(__file__).with_name("inbox.py")), env.folder)
    wait_for("the inbox", 60, lambda: "ready" in log.read_text())


def start_acme(env: HostEnv, lifetime_s: int) -> None:
    folder = env.folder
    with sqlite3.connect(f"{folder}/zone.db") as database:
        database.executescript(Path("/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql").read_text() + ZONE)
    env.spawn("pdns_server", "--no-config", "--launch=gsqlite3", f"--gsqlite3-database={folder}/zone.db",
              f"--socket-dir={folder}", "--local-address=127.0.0.1", "--local-port=5300", "--dnsupdate=yes",
              "--api=yes", f"--api-key={SECRET}", "--webserver-address=127.0.0.1", "--webserver-port=5380",
              "--security-poll-suffix=", "--cache-ttl=0", "--query-cache-ttl=0", "--negquery-cache-ttl=0")
    trust(env, make_pair(env, "pebble")[0])
    Path(folder, "pebble.json").write_text(json.dumps({"pebble": {
        "listenAddress": "127.0.0.1:14000", "certificate": f"{folder}/pebble.pem", "privateKey": f"{folder}/pebble.key",
        "httpPort": 80, "certificateValidityPeriod": lifetime_s, "externalAccountBindingRequired": True,
        "externalAccountMACKeys": {"customer": SECRET.rstrip("=")}}}))
    env.spawn("env", "-i", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", "/usr/bin/pebble", "-config", f"{folder}/pebble.json",
              "-dnsserver", "127.0.0.1:5300")
    wait_for("the servers", 60, lambda: len(env.run("ss", "-Hltn", "sport = 14000 or sport = 5300").stdout.splitlines()) == 2,
             0.1)


def count_proofs(env: HostEnv) -> int:
    with sqlite3.connect(f"{env.folder}/zone.db") as database:
        return int(database.execute("select count(*) from records where type = 'TXT'").fetchone()[0])
