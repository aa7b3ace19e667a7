#!/usr/bin/python3
"""Logins and synchronisation against Samba's domain controller."""
import unittest
from typing import Any

import support_path  # noqa: F401
from support import samba
from support.identity import entry
from support.node import NodeEnv
from support.rest import ApiError, Rest
from support.samba import DISABLED, PASSWORD, account, change, dn_of, group


class ActiveDirectory(unittest.TestCase):
    env: NodeEnv
    controller: samba.DomainController

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.controller = samba.DomainController(cls.env)
        cls.addClassCleanup(cls.controller.stop)
        cls.controller.apply(
            "".join(account(name) for name in ("Özlem", "Jürgen.Müller", "mary ann", "mary_ann", "leaver"))
            + account("dormant", DISABLED) + entry(dn_of("pc01"), objectClass="computer", sAMAccountName="pc01$")
            + group("inner", "Özlem") + group("pve-admins", "inner", "mary ann") + group("Büro", "Jürgen.Müller")
            + change("inner", "add", "member", dn_of("pve-admins")))

    def add_realm(self, realm: str, **settings: Any) -> None:
        self.env.rest.post("/access/domains", realm=realm, **{**self.controller.settings(), **settings})

    def sync(self, realm: str) -> None:
        self.env.rest.wait(self.env.rest.post(f"/access/domains/{realm}/sync", scope="both"))

    def users(self, realm: str) -> dict[str, int]:
        return {row["userid"].removesuffix(f"@{realm}"): row["enable"] for row in self.env.rest.get("/access/users")
                if row["userid"].endswith(f"@{realm}")}

    def members(self, name: str) -> list[str]:
        return sorted(user.split("@")[0] for user in self.env.rest.get(f"/access/groups/{name}")["members"])

    def client(self, token: str | None = None) -> Rest:
        return Rest(self.env.node.url, self.env.ca, token)

    def test_people_are_synchronised_and_log_in_with_any_spelling(self) -> None:
        self.add_realm("corp", **{"case-sensitive": 0, "check-connection": 1})
        self.sync("corp")
        users = {name: state for name, state in self.users("corp").items() if name not in ("leaver", "dns-dc1")}
        self.assertEqual({name for name in users if users[name]},
                         {"administrator", "özlem", "jürgen.müller", "mary+ann", "mary_ann"})
        self.assertEqual({name for name in users if not users[name]}, {"guest", "krbtgt", "dormant"})
        self.assertEqual([self.members(name) for name in ("Domain_Admins-corp", "B_fc_ro-corp", "pve-admins-corp")],
                         [["administrator"], ["jürgen.müller"], ["mary+ann"]])
        self.assertIn("özlem", self.members("Domain_Users-corp"))
        for typed, name in (("özlem", "özlem"), ("JÜRGEN.MÜLLER", "jürgen.müller"), ("Mary Ann", "mary+ann"),
                            ("mary+ann", "mary+ann")):
            self.assertEqual(self.client().login(f"{typed}@corp", PASSWORD)["username"], f"{name}@corp")
        for user, password in (("özlem@corp", "wrong"), ("dormant@corp", PASSWORD)):
            with self.assertRaisesRegex(ApiError, "authentication failure"):
                self.client().login(user, password)

    def test_nested_groups_count_even_if_the_filter_leaves_them_out(self) -> None:
        self.add_realm("nest", group_filter="(cn=pve-*)", **{"nested-groups": 1})
        self.sync("nest")
        self.assertEqual(self.members("pve-admins-nest"), ["mary+ann", "Özlem"])
        self.assertEqual([row["groupid"] for row in self.env.rest.get("/access/groups") if row["groupid"].endswith("-nest")],
                         ["pve-admins-nest"])

    def test_a_disabled_account_loses_its_token(self) -> None:
        self.add_realm("staff", filter="(cn=leaver)")
        self.sync("staff")
        token = self.env.rest.post("/access/users/leaver@staff/token/ci")
        client = self.client(f"{token['full-tokenid']}={token['value']}")
        client.get("/version")
        self.controller.apply(change("leaver", "replace", "userAccountControl", DISABLED))
        self.sync("staff")
        self.assertEqual(self.users("staff"), {"leaver": 0})
        with self.assertRaises(ApiError) as caught:
            client.get("/version")
        self.assertEqual(caught.exception.status, 401)

    def test_a_connection_without_encryption_names_the_mode(self) -> None:
        with self.assertRaisesRegex(ApiError, r"mode: .*requires encryption; set mode to ldaps or ldap\+starttls"):
            self.add_realm("plain", mode="ldap", **{"check-connection": 1})
        self.add_realm("plain", mode="ldap")
        self.env.rest.post("/access/users", userid="mary_ann@plain")
        with self.assertRaisesRegex(ApiError, "requires encryption"):
            self.client().login("mary_ann@plain", PASSWORD)
        self.env.rest.put("/access/domains/plain", delete="mode")
        self.client().login("mary_ann@plain", PASSWORD)


if __name__ == "__main__":
    samba.enter()
    unittest.main(verbosity=2, warnings="ignore")
