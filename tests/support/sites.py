"""Two sites on one testbed: n1 watches n2, which it calls "b"."""
import hashlib
import http.client
import ssl
from typing import Any

from support.rest import Rest
from support.testbed import Testbed
from support.wait import wait_for_api

LIMIT_S = 120


class SiteRest(Rest):
    """The client of `rest`, with each request sent to a site through the view."""
    checks_answers = False  # the view shortens the answers, and a site may run another product

    def __init__(self, rest: Rest, site: str = "b") -> None:
        vars(self).update(vars(rest))
        self.site = site

    def connect(self, timeout: float | None = None) -> http.client.HTTPSConnection:
        prefix = f"/api2/json/sites/{self.site}/api"

        class Connection(http.client.HTTPSConnection):
            def putrequest(self, method: str, url: str, *more: Any, **named: Any) -> None:
                super().putrequest(method, url.replace("/api2/json", prefix, 1), *more, **named)
        return Connection(self.host, self.port, timeout=timeout or self.timeout, context=self.context)


def fingerprint_of(rest: Rest) -> str:
    certificate = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((rest.host, rest.port)))
    return hashlib.sha256(certificate).digest().hex(":").upper()


def wait_for_status(rest: Rest, status: str, site: str = "b") -> None:
    wait_for_api(f"site {site} to be {status}", LIMIT_S, lambda: rest.get(f"/sites/{site}")["status"] == status)


def link_sites(testbed: Testbed) -> None:
    far = testbed.rest(2)
    wait_for_api("the fingerprint of n2", LIMIT_S, lambda: far.get("/nodes")[0].get("ssl_fingerprint"))
    invitation = testbed.atoll(2, "site", "invite", "--name", "a", "--addresses", testbed.address(2)).stdout
    testbed.atoll(1, "site", "add", "b", "--invitation", "-", text_in=invitation)
    wait_for_status(testbed.rest(1), "online")


def mirror_backups(testbed: Testbed) -> None:
    """n2 backs up to its storage "vault". The job n1/mirror/pull copies that to the storage "mirror" of n1."""
    home, far = testbed.rest(1), testbed.rest(2)
    testbed.atoll(2, "datastore", "create", "vault", "/srv/vault", "--storage", "vault")
    testbed.atoll(1, "datastore", "create", "mirror", "/srv/mirror", "--storage", "mirror")
    vault = far.get("/storage/vault")
    password = testbed.exec(2, "cat", f"{testbed.node(2).mount_point}/priv/storage/vault.pw").stdout.strip()
    home.post("/storage", storage="far", type="pbs", server=testbed.address(2), password=password,
              **{key: vault.get(key) for key in ("datastore", "namespace", "username", "fingerprint")})
    home.post("/nodes/n1/backup-stores/mirror/sync", id="pull", remote="far", schedule="yearly",
              ns=home.get("/storage/mirror").get("namespace"))
