#!/usr/bin/python3
"""Users, groups, roles, tokens and pools on a running node: no user gets more privileges than were granted."""
import json
import unittest
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Callable
from urllib.parse import quote, unquote

import support_path  # noqa: F401
from support.node import NodeEnv
from support.paths import OPENAPI, binary
from support.rest import ADMIN, ApiError, Rest
from support.wait import wait_for_api

PASSWORD = "a password of tests"
LOCKED = "error during cfs-locked 'file-user_cfg' operation:"
SECRET = "00000000-0000-4000-8000-000000000000"
FIRST_FORMAT = {  # accounts without stamps
    "user.cfg": "user:early@pve:1:0::::::\ntoken:early@pve!ci:0:0::\nacl:1:/:early@pve:PVEMappingAuditor:\n",
    "priv/shadow.cfg": "early:"
                       "$argon2id$v=19$m=19456,t=2,p=1$MDEyMzQ1Njc4OWFiY2RlZg$BFal90gbYk6EC4xTd554bC7jpZSfIeS/lTZsvbxIBmk:\n",
    "priv/token.cfg": f"early@pve!ci sha256:{'00' * 16}:5cfb74009d1b2db53172a4933ea245b5ea29ddf440e8775e654040737b67ac64\n",
}

# Values that pass the validation of the parameters with these names.
VALID_VALUES = {"vmid": "100", "userid": ADMIN, "sid": "vm:100", "size": "1G", "password": PASSWORD, "resources": "vm:100",
                "fingerprint": ":".join(["00"] * 32), "address": "127.0.0.1", "path": "/name", "url": "http://127.0.0.1/name",
                "pos": "0", "cidr": "10.0.0.0/24", "prefix": "10.0.0.0/24", "ip": "10.0.0.9", "timezone": "UTC",
                "contact": "a@example.org",
                "target-endpoint": f"host=127.0.0.1,apitoken=PVEAPIToken={ADMIN}!name={SECRET}"}
VALUES_BY_PATH = {"/cluster/changes/": {"id": "1-1-0"}, "/advice/": {"id": "cpu"},
                  "/change-owner": {"group": "vm/100"}, "/replication": {"id": "100-0"}, "/sites/": {"guests": "b/100"},
                  "/kubernetes/": {"url": "https://127.0.0.1"}, "/query-site-address": {"address": "127.0.0.1:8006"},
                  "/kubernetes-versions": {"version": "1.99.0", "end-of-life": "2099-01-01"},
                  "/disks/": {"disk": "/dev/null", "device": "/dev/null"},
                  "/ceph/": {"dev": "/dev/null", "config-keys": "osd:name"}}


def required_parameters(method: dict[str, Any]) -> dict[str, Any]:
    schemas = {one["name"]: one["schema"] for one in method["parameters"] if one["required"]}
    for body in method.get("requestBody", {}).get("content", {}).values():
        schemas |= {name: body["schema"]["properties"][name] for name in body["schema"].get("required", [])}
    return schemas


def valid_value(path: str, name: str, schema: dict[str, Any], values: dict[str, str]) -> str:
    for part, special in VALUES_BY_PATH.items():
        if part in path and name in special:
            return special[name]
    if "enum" in schema:
        return str(schema["enum"][0])
    return values.get(name, str(int(schema.get("minimum", 1))) if schema["type"] in ("integer", "boolean") else "name")


class Access(unittest.TestCase):
    env: NodeEnv
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.rest.wait(cls.rest.post(cls.env.path("qemu"), vmid=100, memory=64, name="web"))

    def client(self, token: str | None = None) -> Rest:
        return Rest(self.env.node.url, self.env.ca, token)

    def login(self, user: str, password: str = PASSWORD) -> Rest:
        rest = self.client()
        rest.login(user, password)
        return rest

    def user(self, user: str, **rules: str) -> Rest:
        """Creates a user with these roles on these paths, and logs in."""
        self.rest.post("/access/users", userid=user, password=PASSWORD)
        for role, paths in rules.items():
            for path in paths.split():
                self.rest.put("/access/acl", path=path, users=user, roles=role)
        return self.login(user)

    def token(self, user: str, name: str, **params: int) -> Rest:
        created = self.rest.post(f"/access/users/{quote(user)}/token/{name}", **params)
        return self.client(f"{created['full-tokenid']}={created['value']}")

    def refused(self, status: int, call: Callable[..., Any], /, *args: str, **params: Any) -> str:
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        self.assertEqual(caught.exception.status, status, caught.exception)
        return str(caught.exception)

    def unauthenticated(self, *calls: Callable[[], Any]) -> list[str]:
        """The gateway delays each 401 by three seconds, so the calls run in parallel."""
        with ThreadPoolExecutor(len(calls)) as pool:
            return list(pool.map(lambda call: self.refused(401, call), calls))

    def put_file(self, path: str, content: bytes) -> None:
        self.env.atoll("store", "transact", "--operation", f"kind=put,path={path},content={content.hex()}")

    def append(self, path: str, text: str) -> None:
        """Adds lines to a file of the tree until the test ends."""
        found = json.loads(self.env.atoll("store", "read", "--path", path, "--output", "json").stdout)
        before = bytes.fromhex(found["file"]["content"])
        self.addCleanup(self.put_file, path, before)
        self.put_file(path, before + text.encode())

    def pveum(self, line: str) -> None:
        self.env.run("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", binary("pveum"), *line.split())

    def test_accounts_in_the_first_format_still_work(self) -> None:
        for path, text in FIRST_FORMAT.items():
            self.append(path, text)
        clients = self.login("early@pve"), self.client(f"early@pve!ci={SECRET}")
        self.rest.put("/access/users/early@pve", comment="rewrites the file")
        for rest in clients:
            self.assertEqual(rest.get("/access/permissions", path="/"), {"/": {"Mapping.Audit": 1}})

    def test_commands_show_faulty_lines(self) -> None:
        self.append("user.cfg", "user:typed@pve:maybe:0:\n")
        self.put_file("domains.cfg", b"pve: pve\n\tcolour blue\n")
        self.addCleanup(self.put_file, "domains.cfg", b"\n")
        self.assertRegex(self.env.atoll("access", "user", "list").stderr, r"user.cfg\D+\d+.*maybe")
        self.assertRegex(self.env.atoll("access", "realm", "show", "pve").stderr, r"domains.cfg\D+2.*colour")

    def test_answers_have_the_keys_and_types_that_clients_read(self) -> None:
        for line in ("group add web -comment c", "role add Web -privs VM.Audit", "role modify Web -privs VM.Console -append 1",
                     "user add web@pve -group web -comment c -email a@example.org -firstname A -lastname B",
                     "user token add web@pve ci -comment c", "acl modify /vms -group web -role Web"):
            self.pveum(line)
        user = {"comment": "c", "email": "a@example.org", "enable": 1, "expire": 0, "firstname": "A", "lastname": "B"}
        row = {**user, "realm-type": "pve", "userid": "web@pve"}
        token = {"comment": "c", "expire": 0, "privsep": 1}
        for path, expected in {
            "acl": {"path": "/vms", "propagate": 1, "roleid": "Web", "type": "group", "ugid": "web"},
            "domains": {"comment": "Atoll authentication server", "realm": "pve", "type": "pve"},
            "groups": {"comment": "c", "groupid": "web", "users": "web@pve"},
            "groups/web": {"comment": "c", "members": ["web@pve"]},
            "permissions?userid=web@pve&path=/vms": {"/vms": {"VM.Audit": 1, "VM.Console": 1}},
            "roles": {"privs": "VM.Audit,VM.Console", "roleid": "Web", "special": 0},
            "roles/Web": {"VM.Audit": 1, "VM.Console": 1},
            "ticket": None,
            "users": row,
            "users?full=1": {**row, "groups": "web", "tokens": [{**token, "tokenid": "ci"}]},
            "users/web@pve": {**user, "groups": ["web"], "tokens": {"ci": token}},
            "users/web@pve/token": {**token, "tokenid": "ci"},
            "users/web@pve/token/ci": token,
        }.items():  # compared as JSON, because Python takes true for 1
            self.assertIn(json.dumps(expected, sort_keys=True), json.dumps(self.rest.get("/access/" + path), sort_keys=True))
        for line in ("user delete web@pve", "role delete Web", "group delete web"):
            self.pveum(line)

    def test_every_guarded_method_refuses_a_user_without_rights(self) -> None:
        rest = self.user("plain@pve")
        values = {"node": self.env.name, **VALID_VALUES}
        with open(OPENAPI, encoding="utf-8") as file:
            paths = json.load(file)["paths"]
        answers = {}
        self.maxDiff = None
        for path, methods in paths.items():
            for verb, method in methods.items():
                if method["description"].startswith("Permission: any") or path.endswith("/upload"):
                    continue
                given = {name: valid_value(path, name, schema, values) for name, schema in required_parameters(method).items()}
                params = {name: value for name, value in given.items() if "{" + name + "}" not in path}
                with self.assertRaises(ApiError, msg=f"{verb} {path}") as caught:
                    rest.call(verb.upper(), path.format_map(given), params)
                answers[f"{verb} {path}"] = caught.exception
        # Validation comes before the permission check. For a 400, add a valid value to VALID_VALUES.
        self.assertEqual([f"{error}" for error in answers.values() if error.status != 403], [])
        self.assertGreater(len(answers), 120)
        self.refused(403, rest.upload, self.env.name, "local", "iso", __file__, name="small.iso")
        for path in ("/access/acl", "/access/groups", "/pools"):
            self.assertEqual(rest.get(path), [])
        self.assertEqual([row["userid"] for row in rest.get("/access/users")], ["plain@pve"])
        self.refused(403, rest.get, "/access/permissions", userid=ADMIN)
        self.refused(403, rest.put, "/access/acl", path="/vms", users="plain@pve", roles="NoAccess")

    def test_pveadmin_does_not_become_administrator(self) -> None:
        rest = self.user("deputy@pve", PVEAdmin="/")
        self.rest.post("/access/groups", groupid="admins")
        self.rest.put("/access/acl", path="/", groups="admins", roles="Administrator")
        self.rest.post("/access/users", userid="boss@pve", groups="admins", enable=0)
        self.token("boss@pve", "old")
        boss = "/access/users/boss@pve"
        self.refused(403, rest.post, boss + "/token/new", privsep=0)
        self.refused(403, rest.put, boss + "/token/old", regenerate=1)
        self.refused(403, rest.delete, boss + "/token/old")
        self.refused(403, rest.put, "/access/password", userid="boss@pve", password=PASSWORD)
        self.refused(403, rest.put, boss, enable=1)
        self.refused(403, rest.delete, boss)
        self.refused(403, rest.delete, "/access/groups/admins")
        self.refused(403, rest.post, "/access/users", userid="friend@pve", groups="admins")
        rest.post("/access/users", userid="friend@pve")
        self.refused(403, rest.put, "/access/users/friend@pve", groups="admins")
        self.refused(403, rest.put, "/access/users/deputy@pve", groups="admins")
        self.refused(403, rest.put, "/access/acl", path="/vms", users="deputy@pve", roles="Administrator")
        rest.put("/access/password", userid="friend@pve", password=PASSWORD)
        rest.post("/access/users/friend@pve/token/ci")

    def test_a_separated_token_stays_separated(self) -> None:
        token = self.token(ADMIN, "apart", privsep=1)
        self.rest.put("/access/acl", path="/", tokens=f"{ADMIN}!apart", roles="Administrator")
        self.refused(403, token.put, f"/access/users/{ADMIN}/token/apart", privsep=0)
        self.refused(403, token.post, f"/access/users/{ADMIN}/token/second", privsep=0)
        self.refused(403, token.put, f"/access/users/{ADMIN}/token/test", regenerate=1)

    def test_a_token_lists_tokens_only_with_user_modify(self) -> None:
        tokens = "/access/users/lister@pve/token"
        user = self.user("lister@pve")
        token = self.client("lister@pve!ci=" + user.post(f"{tokens}/ci", privsep=0)["value"])
        self.refused(400, user.post, f"{tokens}/ci")
        self.refused(403, token.get, tokens)
        self.rest.post("/access/groups", groupid="listers")
        self.rest.put("/access/users/lister@pve", groups="listers")
        self.rest.put("/access/acl", path="/access/groups/listers", users="lister@pve", roles="PVEUserAdmin")
        self.assertEqual(token.get(tokens), user.get(tokens))

    def test_rights_through_a_pool_show_in_the_ticket_and_do_not_propagate(self) -> None:
        self.rest.post("/pools", poolid="shown")
        self.addCleanup(self.rest.delete, "/pools/shown")
        self.rest.put("/pools/shown", vms=100)
        self.addCleanup(self.rest.put, "/pools/shown", vms=100, delete=1)
        rest = self.user("shown@pve", PVETemplateUser="/pool/shown", PVEDatastoreUser="/storage/local")
        cap = rest.login("shown@pve", PASSWORD)["cap"]
        self.assertEqual((cap["vms"], cap["storage"], cap["nodes"]),
                         ({"VM.Audit": 1, "VM.Clone": 1}, {"Datastore.AllocateSpace": 1, "Datastore.Audit": 1}, {}))
        self.assertEqual(rest.get("/access/permissions")["/vms/100"], {"VM.Audit": 0, "VM.Clone": 0})
        self.assertEqual(rest.get("/access/permissions", path="/vms/101"), {"/vms/101": {}})

    def test_an_owner_can_delegate_own_roles(self) -> None:
        rest = self.user("owner@pve", PVEVMAdmin="/vms/100")
        guest = self.user("guest@pve")
        self.rest.post("/access/groups", groupid="empty")
        rest.put("/access/acl", path="/vms/100", users="guest@pve", roles="PVEVMUser")
        for privilege in ("FileRead", "FileWrite", "FileSystemMgmt"):
            self.assertIn("VM.GuestAgent." + privilege, guest.get("/access/permissions")["/vms/100"])
        self.assertIn("guest@pve", [row["ugid"] for row in rest.get("/access/acl")])
        self.refused(403, guest.put, "/access/acl", path="/vms/100", groups="empty", roles="PVEVMUser")
        self.refused(403, rest.put, "/access/acl", path="/vms/100", groups="empty", roles="PVEAdmin")
        self.refused(403, rest.put, "/access/acl", path="/vms/100", users=ADMIN, roles="NoAccess")
        rest.put("/access/acl", path="/vms/100", users="guest@pve", roles="PVEVMUser", delete=1)
        self.assertEqual(guest.get("/access/permissions"), {})

    def test_groups_and_roles(self) -> None:
        rest = self.user("anna@pve")
        self.env.atoll("access", "group", "create", "--groupid", "ops")
        self.env.atoll("access", "role", "create", "--roleid", "Look", "--privs", "VM.Audit VM.Monitor")
        self.assertEqual(self.rest.get("/access/groups/ops"), {"members": []})
        self.assertEqual(self.rest.get("/access/users/anna@pve")["groups"], [])
        self.rest.put("/access/groups/ops", comment="On call: nights")
        self.rest.put("/access/users/anna@pve", groups="ops")
        self.assertIn({"groupid": "ops", "users": "anna@pve", "comment": "On call: nights"}, self.rest.get("/access/groups"))
        self.rest.put("/access/acl", path="/", groups="ops", roles="Look")
        self.assertEqual(rest.get(self.env.path("qemu", 100, "config"))["name"], "web")
        self.rest.put("/access/roles/Look", privs="Sys.Modify", append=1)
        self.assertEqual(rest.get("/access/roles/Look"), {"Sys.Modify": 1, "VM.Audit": 1})
        self.refused(403, rest.put, "/access/roles/Look", privs="Permissions.Modify")
        self.refused(400, self.rest.put, "/access/roles/Look", privs="VM.Fly")
        self.refused(400, self.rest.post, "/access/roles", roleid="PVEMine")
        self.refused(500, self.rest.delete, "/access/roles/PVEAdmin")
        self.assertNotIn("Mapping.Modify", rest.get("/access/roles/PVEAdmin"))
        self.rest.delete("/access/roles/Look")
        self.assertEqual(rest.get("/access/permissions"), {})
        self.rest.delete("/access/groups/ops")
        self.assertIn("group 'ops' does not exist", self.refused(500, self.rest.get, "/access/groups/ops"))

    def test_the_administrator_of_a_group_manages_only_its_users(self) -> None:
        for group in ("sales", "other"):
            self.rest.post("/access/groups", groupid=group)
        self.rest.post("/access/users", userid="outsider@pve")
        rest = self.user("head@pve", PVEUserAdmin="/access/groups/sales /access/realm/pve")
        self.refused(403, rest.post, "/access/users", userid="seller@pve")
        self.refused(403, rest.post, "/access/users", userid="seller@pve", groups="sales,other")
        self.refused(403, rest.put, "/access/users/outsider@pve", groups="sales")
        rest.post("/access/users", userid="seller@pve", groups="sales")
        self.assertEqual({row["userid"]: row["groups"] for row in rest.get("/access/users", full=1)},
                         {"head@pve": "", "seller@pve": "sales"})
        rest.delete("/access/users/seller@pve")

    def test_sessions_end_with_their_credentials(self) -> None:
        changed, again = self.user("changed@pve"), self.user("again@pve")
        kept, regenerated = self.token("changed@pve", "kept"), self.token(ADMIN, "regenerated")
        created = self.env.atoll("access", "token", "create", "--userid", "root@pam", "--tokenid", "ci", "--output", "json")
        root = self.client("root@pam!ci=" + json.loads(created.stdout)["value"])
        for rest in (changed, again, kept, regenerated, root):
            rest.get("/version")  # the gateway now has them in its cache
        new = {"userid": "changed@pve", "password": "another password"}
        self.assertIn("confirmation-password", self.refused(400, changed.put, "/access/password", **new))
        self.refused(400, changed.put, "/access/password", **new, **{"confirmation-password": "a wrong one"})
        changed.put("/access/password", **new, **{"confirmation-password": PASSWORD})
        self.rest.delete("/access/users/again@pve")
        self.user("again@pve")
        self.rest.put(f"/access/users/{ADMIN}/token/regenerated", regenerate=1)
        self.env.atoll("access", "user", "set", "--userid", "root@pam", "--enable", "0")
        self.addCleanup(self.env.atoll, "access", "user", "set", "--userid", "root@pam", "--enable", "1")
        answers = self.unauthenticated(lambda: root.get("/version"), lambda: changed.get(self.env.path("qemu")),
                                       lambda: again.get("/version"), lambda: regenerated.get("/version"),
                                       lambda: self.login("changed@pve", changed.ticket))
        self.assertIn("authentication failure", answers[0])  # root got no assertion at all
        kept.get("/version")
        self.login("changed@pve", "another password").get("/version")

    def page_login(self, rest: Rest, **params: str) -> Rest:
        """Logs in or renews as the web page does. Returns a client with the ticket from the cookie."""
        headers = {"Atoll-Session": "cookie", "Content-Type": "application/json"}
        status, reason, found, body = rest.raw("POST", "/access/ticket", json.dumps(params), headers)
        if status != 200:
            raise ApiError("POST", "/access/ticket", status, reason, body)
        cookie, *attributes = found["set-cookie"].split("; ")
        self.assertLessEqual({"HttpOnly", "Secure", "SameSite=Strict"}, set(attributes))
        self.assertNotIn(b"PVE:", body)
        page = self.client()
        page.ticket, page.csrf = unquote(cookie.split("=", 1)[1]), json.loads(body)["data"]["CSRFPreventionToken"]
        return page

    def test_a_logout_ends_one_session_with_its_renewals(self) -> None:
        user, guests = "page@pve", self.env.path("qemu")
        program = self.user(user)
        first, other = (self.page_login(self.client(), username=user, password=PASSWORD) for _ in range(2))
        renewed = self.page_login(first, username=user, password="")
        copied = self.login(user, first.ticket)
        for rest in (first, renewed, copied):
            rest.get(guests)  # the gateway now has an assertion for each
        self.assertIn("Max-Age=0", renewed.raw("DELETE", "/access/ticket")[2]["set-cookie"])
        program.delete("/access/ticket")
        self.login(user).get(guests)
        forged = self.client()
        forged.ticket, forged.csrf = other.ticket, "65000000:AAAA"
        self.unauthenticated(*(partial(rest.get, guests) for rest in (first, renewed, copied, program)),
                             lambda: self.login(user, first.ticket), lambda: self.page_login(forged, username=user),
                             lambda: self.page_login(other, username=ADMIN))
        other.get(guests)

    def test_a_second_factor_is_not_skipped(self) -> None:
        self.rest.post("/access/users", userid="factor@pve", password=PASSWORD, keys="x")
        right, wrong = self.unauthenticated(lambda: self.login("factor@pve"), lambda: self.login("factor@pve", "wrong"))
        self.assertIn("second factor", right)
        self.assertNotIn("second factor", wrong)
        wait_for_api("the log", 20, lambda: "login failed for factor@pve: wrong password" in self.env.log_text("config-store"))
        self.put_file("domains.cfg", b"pve: pve\n\ttfa type=yubico,key=secret\n")
        self.addCleanup(self.env.atoll, "store", "transact", "--operation", "kind=delete,path=domains.cfg")
        self.assertIn("a second factor is required", self.refused(401, self.login, ADMIN, self.env.password))
        self.assertEqual(self.client().get("/access/domains")[1]["tfa"], "yubico")
        self.assertEqual(set(self.rest.get("/access/domains/pve")), {"type", "comment", "tfa", "digest"})

    def test_the_own_password_changes_without_a_new_login(self) -> None:
        self.rest.post("/access/users", userid="stays@pve", password=PASSWORD)
        old, new = self.login("stays@pve"), self.client()
        change = {"userid": "stays@pve", "password": "another password", "keep-login": 1}
        other = self.env.atoll("access", "password", "set", "stays@pve", "--password", "-", "--keep-login", "1",
                               text_in=PASSWORD, check=False)
        self.assertIn("only for your own password", other.stderr)
        new.login("stays@pve", old.put("/access/password", **change, **{"confirmation-password": PASSWORD}))
        new.get("/version")
        self.refused(401, old.get, "/version")
        self.assertIsNone(new.put("/access/password", userid="stays@pve", password=PASSWORD,
                                  **{"confirmation-password": "another password"}))
        self.refused(401, new.get, "/version")
        done = self.env.atoll("access", "password", "set", "stays@pve", "--password", "-", "--output", "table",
                              text_in=PASSWORD)
        self.assertEqual(done.stdout, "The password of stays@pve was changed.\n")

    def test_a_ticket_does_not_come_back_with_its_user(self) -> None:
        path = "/access/users/back@pve"
        self.rest.post("/access/users", userid="back@pve", password=PASSWORD)
        for name, closed, opened in (("enable", 0, 1), ("expire", 1, 0)):
            old = self.login("back@pve", PASSWORD)
            self.rest.put(path, **{name: opened})
            old.get("/version")
            self.rest.put(path, **{name: closed})
            self.rest.put(path, **{name: opened})
            self.refused(401, old.get, "/version")

    def test_the_last_administrator_cannot_be_locked_out(self) -> None:
        own = f"/access/users/{ADMIN}"
        rest = self.login(ADMIN, self.env.password)
        rule = {"path": "/", "roles": "Administrator"}
        for row in rest.get("/access/acl"):  # other cases leave their administrators behind
            if row["roleid"] == "Administrator" and row["type"] != "token" and row["ugid"] != ADMIN and row["path"] == "/":
                rest.put("/access/acl", **rule, **{row["type"] + "s": row["ugid"]}, delete=1)
        for call in (partial(rest.put, own, enable=0), partial(rest.put, own, expire=1), partial(rest.delete, own),
                     partial(rest.put, "/access/acl", **rule, users=ADMIN, delete=1),
                     partial(rest.put, "/access/acl", path="/", users=ADMIN, roles="NoAccess")):
            self.assertIn("last administrator", self.refused(500, call))
        self.assertIn("would expire", self.refused(500, rest.put, own, expire=4_000_000_000))

        rest.post("/access/groups", groupid="last")
        rest.put(own, groups="last", append=1)
        rest.put("/access/acl", **rule, groups="last")
        rest.put("/access/acl", **rule, users=ADMIN, delete=1)
        self.assertIn("last administrator", self.refused(500, rest.put, own, groups=""))
        self.assertIn("last administrator", self.refused(500, rest.delete, "/access/groups/last"))
        rest.put("/access/acl", **rule, users=ADMIN)
        rest.delete("/access/groups/last")

    def test_names(self) -> None:
        for vmid, user in enumerate(("o'brien@pve", "DOMAIN\\user@pve", "cn=a@pve"), 200):
            rest = self.user(user, PVEVMAdmin="/vms")
            upid = rest.post(self.env.path("qemu"), vmid=vmid, memory=64)
            self.assertTrue(upid.endswith(f":{user}:"), upid)
            rest.wait(upid)
            token = self.token(user, "ci", privsep=0)
            token.wait(token.delete(self.env.path("qemu", vmid)))
        for user in ("..@pve", ".@pve", "@ops@pve", "a,b@pve", "\u00a0" + ADMIN):
            self.assertNotIn("realm", self.refused(400, self.rest.post, "/access/users", userid=user))
        for path, key in (("/pools", "poolid"), ("/access/groups", "groupid"), ("/access/roles", "roleid")):
            for name in (".", "..", "x" * 129):
                self.refused(400, self.rest.post, path, **{key: name})
        for path in ("/vms/100/..", "/vms/./100", "/nothing"):
            self.refused(400, self.rest.put, "/access/acl", path=path, users=ADMIN, roles="PVEAuditor")
        self.assertIn(f"create user failed: {LOCKED} user '{ADMIN}' already exists",
                      self.refused(500, self.rest.post, "/access/users", userid=ADMIN))

    def test_pools(self) -> None:
        self.rest.post("/pools", poolid="shop")
        self.assertIn(f"create pool failed: {LOCKED} pool 'shop' already exists",
                      self.refused(500, self.rest.post, "/pools", poolid="shop"))
        self.assertEqual(self.rest.get("/pools"), [{"poolid": "shop"}])
        self.assertEqual(self.rest.get("/pools", poolid="shop"), [{"poolid": "shop", "members": []}])
        self.rest.put("/pools/shop", vms=100, storage="local")
        rows = wait_for_api("the status of the guest", 30, lambda: [
            row for row in self.rest.get("/cluster/resources", type="vm") if (row["vmid"], row["status"]) == (100, "stopped")])
        self.assertEqual(self.rest.get("/pools/shop", type="qemu")["members"], rows)
        self.assertEqual(self.rest.get("/pools", poolid="shop", type="qemu")[0]["members"], rows)
        rest = self.user("pooler@pve", PVEPoolAdmin="/pool/shop")
        self.refused(403, rest.put, "/pools/shop", vms=100, delete=1)
        self.refused(403, rest.put, "/pools/shop", storage="local", delete=1)
        self.rest.put("/pools/shop", vms=100, delete=1)
        self.rest.post("/access/roles", roleid="Allocate", privs="VM.Allocate")
        rest = self.user("taker@pve", PVEAdmin="/pool/shop", Allocate="/vms")
        self.assertIn("would gain", self.refused(403, rest.put, "/pools/shop", vms=100))
        self.rest.put("/access/acl", path="/vms", users="taker@pve", roles="PVEVMAdmin")
        rest.put("/pools/shop", vms=100)
        rest.put("/pools/shop", vms=100, delete=1)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
