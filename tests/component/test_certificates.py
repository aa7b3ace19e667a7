#!/usr/bin/python3
"""Uploaded certificates, the cluster's authority, and ACME against Pebble and PowerDNS."""
import base64
import ssl
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support import debian
from support.servers import DIRECTORY, NSUPDATE, POWERDNS, SECRET, count_proofs, make_pair, start_acme
from support.host import HostEnv
from support.paths import binary
from support.rest import ApiError, Rest, TaskError, warnings_of
from support.wait import wait_for

LIFETIME_S = 75  # due after 50 s, so before the first check of a restarted agent
ACCOUNT = {"contact": "a@example.test", "directory": DIRECTORY, "tos_url": "data:x", "eab-kid": "customer",
           "eab-hmac-key": SECRET}


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Certificates(unittest.TestCase):
    env: HostEnv
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = HostEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = Rest(cls.env.node.url, None, cls.env.token)
        start_acme(cls.env, LIFETIME_S)
        cls.rest.wait(cls.rest.post("/cluster/acme/account", **ACCOUNT))

    def active(self) -> dict[str, Any]:
        """Returns the active certificate, once the gateway presents it."""
        row: dict[str, Any] = next(row for row in self.rest.get(self.env.path("certificates/info")) if row["active"])
        wait_for("the gateway", 10, lambda: ssl.get_server_certificate((self.rest.host, self.rest.port)) == row["pem"], 0.2)
        return row

    def order(self, **domains: str) -> None:
        self.rest.put(self.env.path("config"), delete="acmedomain0,acmedomain1,acmedomain2")
        self.rest.put(self.env.path("config"), **domains)
        self.rest.wait(self.rest.post(self.env.path("certificates/acme/certificate"), force=1))

    def test_a_an_upload_is_checked_and_used_without_a_restart(self) -> None:
        path, own, gateway = self.env.path("certificates/custom"), self.active(), self.env.pid("api-gateway")
        (chain, key), (_, other_key) = make_pair(self.env, "mine"), make_pair(self.env, "other")
        weak, weak_key = make_pair(self.env, "weak", "-newkey", "rsa:1024")
        for text, params in (("does not belong", (chain, other_key)), ("not a certificate", (key, key)),
                             ("too weak", (weak, weak_key)), ("certificate 2", (chain + chain[:300], key))):
            with self.assertRaisesRegex(ApiError, text):
                self.rest.post(path, certificates=params[0], key=params[1])
        self.assertEqual(self.active(), own)
        self.assertNotIn("PRIVATE", str(self.rest.post(path, certificates=(key + chain).replace("\n", "\r\n"))))
        self.assertEqual((self.active()["origin"], self.active()["subject"]), ("uploaded", "CN=mine"))
        self.assertEqual(Path(self.env.node.state_dir, "gateway/cert.pem").read_text(), chain)
        with self.assertRaisesRegex(ApiError, "set force"):
            self.rest.post(path, certificates=chain)
        self.env.run(binary("pvenode"), "cert", "set", f"{self.env.folder}/other.pem", f"{self.env.folder}/other.key",
                     "--force",
                     "--run-dir", self.env.node.run_dir)
        self.assertEqual(self.active()["subject"], "CN=other")
        self.rest.delete(path)
        self.assertEqual((self.active(), self.env.pid("api-gateway")), (own, gateway))

    def test_a_files_for_pveproxy_get_a_warning(self) -> None:
        def warnings() -> str:
            return warnings_of(self.rest, "GET", self.env.path("certificates/info"))
        path = f"nodes/{self.env.name}/pveproxy-ssl.pem"
        self.env.store_put(path, make_pair(self.env, "copied")[0])
        self.assertIn("atoll certificate upload", warnings())
        self.assertIn(f"does not use /etc/pve/{path}",
                      self.env.atoll("doctor", "--state-dir", self.env.node.state_dir, check=False).stdout)
        self.env.store_put(path, self.active()["pem"])
        self.assertEqual(warnings(), "")
        self.env.store_put(path, "")
        table = self.env.run(binary("pvenode"), "cert", "info", "--run-dir", self.env.node.run_dir).stdout
        self.assertIn("pve-ssl.pem", table)
        self.assertNotIn("BEGIN", table)

    def test_a_clients_read_back_what_they_have_sent(self) -> None:
        for path, words in (("account/absent", "does not exist"), ("plugins/absent", "not defined")):
            with self.assertRaisesRegex(ApiError, words):
                self.rest.get(f"/cluster/acme/{path}")
        path = "/cluster/acme/plugins/read"
        self.rest.post("/cluster/acme/plugins", id="read", type="dns", api="nsupdate", data=encode(NSUPDATE))
        self.rest.put(path, type="dns", disable=1)
        with self.assertRaisesRegex(ApiError, "type: .*cannot change"):
            self.rest.put(path, type="standalone")
        self.assertEqual((self.rest.get(path)["data"], self.rest.get(path)["disable"]), (NSUPDATE, 1))
        self.rest.delete(path)

    def test_b_clients_trust_the_authority_of_the_cluster(self) -> None:
        self.rest.post(self.env.path("certificates/own"), names="pve.example.test")
        authority = Path(self.env.folder, "authority.pem")
        authority.write_text(self.rest.get("/cluster/certificate-authority"))
        self.rest.post(self.env.path("certificates/own"), names="pve.example.test")
        self.assertEqual((self.active()["origin"], "pve.example.test" in self.active()["san"]), ("own-ca", True))
        Rest(self.env.node.url, str(authority), self.env.token).get("/version")

    def test_c_accounts(self) -> None:
        path = "/cluster/acme/account"
        self.assertTrue(self.rest.get("/cluster/acme/meta", directory=DIRECTORY)["externalAccountRequired"])
        for text, change in (("read the terms", {"tos_url": None}), ("refuses", {"eab-hmac-key": encode("x" * 40)}),
                             ("cannot reach", {"directory": "https://127.0.0.1:1/"})):
            with self.assertRaisesRegex(TaskError, text):
                self.rest.wait(self.rest.post(path, **{**ACCOUNT, "name": "second", **change}))
        self.rest.wait(self.rest.post(path, **ACCOUNT, name="second"))
        self.rest.wait(self.rest.put(path + "/second", contact="b@example.test"))
        account = self.rest.get(path + "/second")
        self.assertEqual((account["account"]["contact"], "jwk" in account), (["mailto:b@example.test"], False))
        self.rest.wait(self.rest.delete(path + "/second"))
        self.assertEqual(self.rest.get(path), [{"name": "default"}])

    def test_d_a_failed_proof_changes_nothing_and_shows_no_secret(self) -> None:
        before = self.active()
        with self.assertRaisesRegex(TaskError, "reports a failure: .*absent.example.test"):
            self.order(acmedomain0="absent.example.test")
        with self.assertRaisesRegex(ApiError, "needs a DNS plugin"):
            self.order(acmedomain0="*.example.test")
        (self.env.etc / "atoll/acme-dns").mkdir(parents=True)
        (self.env.etc / "atoll/acme-dns/library.sh").write_text('_err() { echo "$@" >&2; }; [ -z "$1" ] || exit 9')
        (self.env.etc / "atoll/acme-dns/dns_mine.sh").write_text('dns_mine_add() { seq 5 >&2; _err "$1 with $TOKEN"; false; }')
        self.rest.post("/cluster/acme/plugins", id="mine", type="dns", api="mine", data=encode('TOKEN="sword$(fish)"'))
        with self.assertRaisesRegex(TaskError, r": 4; 5; _acme-challenge.other.test with \*\*\*\n"):
            self.order(acmedomain0="a.example.test,plugin=mine,alias=other.test")
        with self.assertRaisesRegex(ApiError, "is in use by node"):
            self.rest.delete("/cluster/acme/plugins/mine")
        self.assertEqual(self.active(), before)

    def test_e_a_certificate_is_ordered_renewed_and_revoked(self) -> None:
        path, own = self.env.path("certificates/acme/certificate"), self.active()
        self.rest.post("/cluster/acme/plugins", id="bind", type="dns", api="nsupdate", data=encode(NSUPDATE))
        self.rest.put("/cluster/acme/plugins/bind", **{"validation-delay": 0})
        self.order(acmedomain0="Web.example.test", acmedomain1="*.example.test,plugin=bind")
        first = self.active()
        self.assertEqual((first["origin"], sorted(first["san"])), ("acme", ["*.example.test", "web.example.test"]))
        self.assertEqual((count_proofs(self.env), self.env.run("ss", "-Hltn", "sport = 80").stdout), (0, ""))
        with self.assertRaisesRegex(ApiError, "set force"):
            self.rest.put(path)
        self.env.wait_restarted(self.env.kill("compute-agent"))
        served = Path(self.env.node.state_dir, "gateway/cert.pem")
        wait_for("the renewal", 120, lambda: not served.read_text().startswith(first["pem"]), 1)
        self.assertGreater(self.active()["notafter"], first["notafter"])
        self.rest.wait(self.rest.delete(path))
        self.assertEqual(self.active(), own)

    def test_f_an_installed_acme_sh_offers_its_providers(self) -> None:
        plugin = {"id": "pdns", "type": "dns", "api": "pdns", "data": encode(POWERDNS), "validation-delay": "0"}
        self.assertIn("install acme.sh", warnings_of(self.rest, "POST", "/cluster/acme/plugins", **plugin))
        self.env.run("mount", "--bind", debian.unpack(13, "acme.sh") + "/usr/share", "/usr/local/share")
        apis = {row["id"]: row for row in self.rest.get("/cluster/acme/challenge-schema")}
        self.assertGreater(len(apis), 150)
        self.assertEqual({name: field.get("optional") for name, field in apis["pdns"]["schema"]["fields"].items()},
                         {"PDNS_Url": None, "PDNS_ServerId": None, "PDNS_Token": None, "PDNS_Ttl": 1})
        self.assertEqual((apis["cf"]["name"], apis["nsupdate"]["name"]), ("CloudFlare", "DNS update (RFC 2136)"))

        self.order(acmedomain0="example.test,plugin=pdns", acmedomain1="*.example.test,plugin=pdns")
        self.assertEqual((sorted(self.active()["san"]), count_proofs(self.env)), (["*.example.test", "example.test"], 0))
        copies = self.env.run("grep", "-rl", SECRET, f"{self.env.node.state_dir}/compute-agent", check=False)
        self.assertEqual(copies.stdout, "")
        self.rest.put("/cluster/acme/plugins/pdns", data=encode(POWERDNS.replace("PDNS_Token", "Other")))
        with self.assertRaisesRegex(TaskError, "the DNS API pdns cannot add .* token"):
            self.order(acmedomain0="new.example.test,plugin=pdns")


if __name__ == "__main__":
    unittest.main(verbosity=2)
