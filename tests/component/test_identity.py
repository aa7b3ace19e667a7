#!/usr/bin/python3
"""Second factors, LDAP against slapd, and OpenID Connect against Glewlwyd."""
import json
import socket
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread
from typing import Any, Callable
from urllib.parse import parse_qsl, unquote, urlparse

import support_path  # noqa: F401
from support.backup_store import StoreClient
from support.identity import (CLIENT_KEY, GROUPS, PASSWORD, PEOPLE, READER_PASSWORD, SUFFIX, Directory, Provider, entry, group,
                              peer_address, person, person_dn, previous_totp_code, totp_code)
from support.namespaces import isolate
from support.node import NodeEnv
from support.paths import binary
from support.rest import ADMIN, ApiError, Rest
from support.wait import wait_for, wait_for_api

REDIRECT = "https://atoll.example.org:8006"
TICKET = "/access/ticket"


def client(token: str | None = None) -> Rest:
    return Rest(env.node.url, env.ca, token)


def login(user: str, password: str = PASSWORD) -> Rest:
    rest = client()
    assert "NeedTFA" not in rest.login(user, password)
    return rest


def pveum(*words: str) -> str:
    return env.run("env", f"ATOLL_RUN_DIR={env.node.run_dir}", binary("pveum"), *words).stdout


class Case(unittest.TestCase):
    def refused(self, status: int, call: Callable[..., Any], /, *args: Any, **params: Any) -> str:
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        self.assertEqual(caught.exception.status, status, caught.exception)
        return str(caught.exception)

    def add_realm(self, realm: str, **settings: Any) -> str:
        env.rest.post("/access/domains", realm=realm, **settings)
        self.addCleanup(env.rest.delete, f"/access/domains/{realm}", force=1)
        return f"/access/domains/{realm}"

    def users(self, realm: str) -> dict[str, dict[str, Any]]:
        return {row["userid"].removesuffix(f"@{realm}"): row for row in env.rest.get("/access/users", full=1)
                if row["userid"].endswith(f"@{realm}")}

    def assert_hidden(self, secret: str) -> None:
        """Only priv/ may hold the secret."""
        self.assertNotIn(secret, env.atoll("store", "show", "domains.cfg").stdout + env.log_text("config-store"))
        found = env.run("grep", "-rlF", "--", secret, env.node.state_dir + "/tasks", check=False)
        self.assertEqual((found.stdout, found.returncode), ("", 1))


class Factors(Case):
    def user_with_totp(self, user: str) -> tuple[Rest, str]:
        env.rest.post("/access/users", userid=user, password=PASSWORD)
        rest = login(user)
        uri = rest.post(f"/access/tfa/{user}", type="totp")["challenge"]
        rest.post(f"/access/tfa/{user}", type="totp", totp=uri, value=previous_totp_code(uri), password=PASSWORD)
        return rest, uri

    def challenge(self, user: str) -> str:
        reply = client().post(TICKET, username=user, password=PASSWORD)
        self.assertEqual(reply["NeedTFA"], 1)
        return str(reply["ticket"])

    def answer(self, user: str, text: str, challenge: str | None = None) -> Rest:
        rest = client()
        reply = rest.post(TICKET, username=user, password=text, **{"tfa-challenge": challenge or self.challenge(user)})
        rest.ticket, rest.csrf = reply["ticket"], reply["CSRFPreventionToken"]
        rest.get("/version")
        return rest

    def test_nothing_but_the_code_completes_a_login(self) -> None:
        user = "anna@pve"
        _, uri = self.user_with_totp(user)
        challenge = self.challenge(user)
        self.assertEqual(json.loads(unquote(challenge.split(":")[1].removeprefix("!tfa!"))), {"totp": True})
        half = client()
        half.ticket = challenge
        self.refused(401, half.get, "/version")
        self.refused(401, login, user, challenge)
        self.refused(401, login, user, f"totp:{totp_code(uri)}")
        self.refused(401, client().post, TICKET, username=user, password=PASSWORD, path="/", privs="Sys.Audit")
        self.refused(401, client().post, TICKET, username=user, password="wrong", otp=totp_code(uri))
        self.refused(401, self.answer, user, PASSWORD)
        self.refused(401, self.answer, user, "totp:")
        self.refused(401, self.answer, user, f"totp:{totp_code(uri, 5)}")
        self.user_with_totp("other@pve")
        self.refused(401, self.answer, user, f"totp:{totp_code(uri)}", self.challenge("other@pve"))
        code = totp_code(uri)
        rest = self.answer(user, f"totp:{code}", challenge)
        login(user, rest.ticket).get("/version")
        self.refused(401, self.answer, user, f"totp:{code}")
        self.refused(401, self.answer, user, f"totp:{totp_code(uri, 1)}", challenge)
        self.assertIn("cap", client().post(TICKET, username=user, password=PASSWORD, otp=totp_code(uri, 1)))
        env.rest.put(f"/access/users/{user}", keys="")
        self.challenge(user)
        self.assertNotIn(dict(parse_qsl(urlparse(uri).query))["secret"], json.dumps(env.rest.get("/access/tfa")))

    def test_the_code_that_added_an_app_does_not_log_in(self) -> None:
        user = "once@pve"
        env.rest.post("/access/users", userid=user, password=PASSWORD)
        rest = login(user)
        uri = rest.post(f"/access/tfa/{user}", type="totp")["challenge"]
        code = totp_code(uri)
        rest.post(f"/access/tfa/{user}", type="totp", totp=uri, value=code, password=PASSWORD)
        self.refused(401, self.answer, user, f"totp:{code}")
        self.answer(user, f"totp:{totp_code(uri, 1)}")

    def test_the_backup_server_takes_only_a_token(self) -> None:
        env.rest.wait(env.rest.post(env.path("backup-stores"), store="kept", path=env.node.state_dir + "/kept"))
        wait_for("the server", 60, lambda: StoreClient(env.node.address, 8007, "kept", ADMIN, env.password), ignore=(OSError,))
        rest, _ = self.user_with_totp("backup@pve")
        with self.assertRaisesRegex(Exception, "second factor; use an API token"):
            StoreClient(env.node.address, 8007, "kept", "backup@pve", PASSWORD)
        row = wait_for("the entry", 30, lambda: env.rest.get("/access/audit", user="backup@pve", search="backup-agent"))[0]
        self.assertEqual((row["result"], row["address"]), ("refused", peer_address(env)))
        token = rest.post("/access/users/backup@pve/token/nightly")
        self.assertEqual(StoreClient(env.node.address, 8007, "kept", token["full-tokenid"], token["value"])
                         .rest("GET", "/version")[0], 200)

    def test_guesses_at_once_lock_totp_until_a_recovery_key_or_an_administrator_helps(self) -> None:
        user = "guessed@pve"
        rest, uri = self.user_with_totp(user)
        keys = rest.post(f"/access/tfa/{user}", type="recovery", password=PASSWORD)["recovery"]

        def lock() -> None:
            challenge = self.challenge(user)
            with ThreadPoolExecutor(10) as pool:
                texts = list(pool.map(lambda _: self.refused(401, self.answer, user, f"totp:{totp_code(uri, 9)}", challenge),
                                      range(10)))
            self.assertEqual(sum("locked" in text for text in texts), 2)
        lock()
        env.wait_restarted(env.kill("config-store"), 60)
        self.assertIn("locked", self.refused(401, self.answer, user, f"totp:{totp_code(uri)}"))
        self.assertEqual(self.users("pve")["guessed"]["totp-locked"], 1)
        self.answer(user, f"recovery:{keys[3].upper()}")
        self.refused(401, self.answer, user, f"recovery:{keys[3]}")
        self.assertEqual(rest.get(f"/access/tfa/{user}/recovery")["remaining"], 9)
        lock()
        self.refused(403, rest.put, f"/access/users/{user}/unlock-tfa")
        pveum("user", "tfa", "unlock", user)
        self.answer(user, f"totp:{totp_code(uri)}")
        self.assertIn("recovery", pveum("user", "tfa", "list", user))
        pveum("user", "tfa", "delete", user)
        login(user)

    def test_changes_need_the_password_and_the_rights(self) -> None:
        user, path = "careful@pve", "/access/tfa/careful@pve"
        rest, uri = self.user_with_totp(user)
        factor = f"{path}/{rest.get(path)[0]['id']}"
        self.assertIn("password", self.refused(400, rest.delete, factor))
        self.assertIn("password", self.refused(400, rest.put, factor, enable=0, password="not this one"))
        self.assertIn("value", self.refused(400, rest.post, path, type="totp", totp=uri, value="1", password=PASSWORD))
        self.assertIn("totp", self.refused(400, rest.post, path, type="totp", totp="x", value="123456", password=PASSWORD))
        self.refused(403, env.rest.delete, factor)
        self.assertEqual([row["userid"] for row in rest.get("/access/tfa")], [user])
        env.rest.put("/access/acl", path="/", users=user, roles="PVEUserAdmin")
        self.refused(403, rest.post, f"/access/tfa/{ADMIN}", type="recovery", password=PASSWORD)
        rest.put(factor, enable=0, password=PASSWORD)
        login(user)
        rest.put(factor, enable=1, password=PASSWORD)
        env.rest.delete(f"/access/users/{user}")
        env.rest.post("/access/users", userid=user, password=PASSWORD, keys="x")
        self.assertIn("has none", self.refused(401, login, user))

    def test_a_ticket_allows_only_some_guesses_of_the_password(self) -> None:
        env.rest.post("/access/users", userid="robbed@pve", password=PASSWORD)
        rest = login("robbed@pve")

        def guess(_: int) -> bool:
            return "too often" in self.refused(400, rest.post, "/access/tfa/robbed@pve", type="recovery", password="guess")
        self.assertEqual([guess(number) for number in range(28)], [False] * 28)
        with ThreadPoolExecutor(8) as pool:
            self.assertEqual(sorted(pool.map(guess, range(8))), [False] * 2 + [True] * 6)

    def test_a_user_or_a_realm_can_require_a_factor(self) -> None:
        user, path = "bound@pve", "/access/tfa/bound@pve"
        env.rest.post("/access/users", userid=user, password=PASSWORD)
        before = login(user)
        admin = login(ADMIN, env.password)
        self.assertIn("could not log in", self.refused(400, admin.put, "/access/domains/pve", tfa="type=oath"))
        pveum("realm", "modify", "pve", "--tfa", "type=oath")
        self.addCleanup(env.rest.put, "/access/domains/pve", delete="tfa")
        self.refused(401, login, user)
        self.refused(401, login, user, before.ticket)
        env.rest.put("/access/domains/pve", delete="tfa")
        login(user)
        env.rest.put(f"/access/users/{user}", **{"tfa-required": 1})
        self.refused(401, login, user)
        time.sleep(1)  # tickets and factors have their times in seconds
        keys = admin.post(path, type="recovery", password=env.password)["recovery"]
        self.assertIn("older than the second factor", self.refused(401, login, user, before.ticket))
        rest = self.answer(user, f"recovery:{keys[0]}")
        login(user, rest.ticket)
        self.assertIn("add another", self.refused(500, rest.delete, f"{path}/recovery", password=PASSWORD))
        admin.delete(f"{path}/recovery", password=env.password)
        self.refused(401, login, user)


class Audit(Case):
    def entries(self, count: int, **query: Any) -> list[tuple[str, ...]]:
        rows = wait_for("the entries", 30, lambda: (found := env.rest.get("/access/audit", **query))[count - 1:] and found)
        return [tuple(row.get(name) for name in ("result", "via", "address", "action", "details")) for row in rows]

    def test_the_log_says_who_did_what_from_where(self) -> None:
        user, here = "watched@pve", peer_address(env)
        pveum("user", "add", user, "--comment", "private text")
        login(ADMIN, env.password).put("/access/password", userid=user, password=PASSWORD)
        self.refused(401, login, user, "a mistyped secret")
        rest = login(user)
        self.refused(403, rest.post, "/pools", poolid="mine")
        self.refused(403, rest.get, "/access/audit")
        env.wait_restarted(env.kill("config-store"), 60)
        self.assertCountEqual(self.entries(3, user=user), [("denied", "api-gateway", here, "POST /pools", "poolid=mine"),
                                                           ("ok", "api-gateway", here, f"POST {TICKET}", None),
                                                           ("refused", "api-gateway", here, f"POST {TICKET}", None)])
        self.assertEqual(self.entries(2, search=f"userid={user}"), [
            ("ok", "api-gateway", here, "PUT /access/password", f"password userid={user}"),
            ("ok", "cli", "local", "POST /access/users", f"comment userid={user}")])
        env.atoll("store", "put", "notes.txt", "-", text_in="private text")
        self.assertIn("path=notes.txt", self.entries(1, user="root@pam", limit=1)[0][4])
        self.assertIn(f"userid={ADMIN}", self.entries(1, search="SetPassword")[0][4])
        self.assertNotRegex(json.dumps(env.rest.get("/access/audit", limit=5000)), f"{PASSWORD}|mistyped|private text")

    def test_refusals_do_not_push_out_changes(self) -> None:
        env.rest.post("/access/groups", groupid="early")
        folder = env.node.state_dir + "/config-store/audit"
        for _ in range(3):
            self.refused(401, client().post, "/pools", poolid="anonymous")
            env.run("sh", "-c", 'echo >>"$0" && truncate -s 4M "$0"', f"{folder}/strangers.0")
        self.assertEqual(len(self.entries(2, user="-")), 2)
        self.assertEqual(len(self.entries(1, search="groupid=early")), 1)


class Ldap(Case):
    def setUp(self) -> None:
        self.directory = Directory(env, person("anna", mail="anna@example.org", description="night: shift\nacl:1:/:x") +
                                   person("Ben", mail="b@example.org\r\nBcc: x@example.org") + person("two words") +
                                   group("ops", ["anna", "BEN", "nobody"]) + group("Domain Users", ["anna"]))
        self.addCleanup(self.directory.stop)

    def sync(self, realm: str, remove: str = "none", **options: Any) -> str:
        return str(env.rest.wait(env.rest.post(f"/access/domains/{realm}/sync", scope="both",
                                               **{"remove-vanished": remove}, **options)))

    def test_synchronised_users_log_in_and_vanish(self) -> None:
        path = self.add_realm("corp", **self.directory.settings())
        self.refused(401, login, "anna@corp")
        preview = env.rest.post(path + "/sync-preview", scope="both")
        self.assertEqual([preview[name] for name in ("users", "groups", "added", "skipped")], [3, 2, 4, 1])
        self.sync("corp", **{"dry-run": 1})
        self.assertEqual(self.users("corp"), {})
        pveum("realm", "sync", "corp", "--scope", "both")
        users = self.users("corp")
        self.assertEqual({name: (row.get("email"), row["groups"], row["realm-type"]) for name, row in users.items()},
                         {"anna": ("anna@example.org", "Domain_Users-corp,ops-corp", "ldap"),
                          "Ben": (None, "ops-corp", "ldap")})
        self.assertEqual(users["anna"]["comment"], "night: shift\nacl:1:/:x")
        self.assertEqual(env.rest.post(path + "/sync-preview", scope="both")["updated"], 0)
        anna = login("anna@corp")
        for user, password in (("anna@corp", "wrong"), ("anna@corp", ""), ("ANNA@corp", PASSWORD)):
            self.refused(401, login, user, password)
        anna.post("/access/tfa/anna@corp", type="recovery", password=PASSWORD)
        created = anna.post("/access/users/anna@corp/token/ci")
        token = client(f"{created['full-tokenid']}={created['value']}")
        env.rest.put("/access/acl", path="/vms", users="anna@corp,Ben@corp", roles="PVEAuditor")
        env.rest.put(f"/access/users/{ADMIN}", groups="ops-corp")
        self.directory.delete(person_dn("anna"))
        self.sync("corp")
        self.assertEqual(env.rest.get("/access/groups/ops-corp")["members"], ["Ben@corp", ADMIN])
        self.assertEqual({name: row["enable"] for name, row in self.users("corp").items()}, {"anna": 0, "Ben": 1})
        self.refused(401, token.get, "/version")
        self.sync("corp", "acl")
        self.assertEqual([row["ugid"] for row in env.rest.get("/access/acl") if row["path"] == "/vms"], ["Ben@corp"])
        self.sync("corp", "entry")
        self.assertEqual(list(self.users("corp")), ["Ben"])
        self.refused(401, token.get, "/version")
        self.assertNotIn("anna@corp", env.atoll("store", "show", "priv/token.cfg").stdout)
        self.assert_hidden(READER_PASSWORD)

    def test_names_are_not_filters(self) -> None:
        self.add_realm("plain", **self.directory.settings())
        for name in ("an*", "anna)(uid=anna", "\\61nna"):
            env.rest.post("/access/users", userid=f"{name}@plain")
            self.refused(401, login, f"{name}@plain")

    def test_a_partial_answer_removes_nobody(self) -> None:
        path = self.add_realm("part", **self.directory.settings())
        self.sync("part")
        before = self.users("part")
        env.rest.put(path, delete="bind_dn")
        with self.assertRaisesRegex(Exception, "only a part"):
            self.sync("part", "acl;entry")
        env.rest.put(path, bind_dn=self.directory.settings()["bind_dn"], filter="(uid=mistyped)")
        self.assertIn("WARNINGS", self.sync("part", "acl;entry;properties"))
        env.rest.put(path, delete="filter")
        self.directory.delete(person_dn("anna"))
        self.directory.add(entry(f"ou=moved,{PEOPLE}", objectClass=["referral", "extensibleObject"], ou="moved",
                                 ref=f"ldap://{self.directory.address}:1/ou=moved,{SUFFIX}"))
        self.assertIn("WARNINGS", self.sync("part", "acl;entry"))
        self.assertEqual(self.users("part"), before)

    def test_an_entry_with_a_hidden_name_has_not_vanished(self) -> None:
        self.add_realm("shy", **self.directory.settings())
        self.directory.add(entry(f"uid=shy,{PEOPLE}", objectClass="inetOrgPerson", cn="x", sn="x", uid="shy",
                                 description="hidden"))
        env.rest.post("/access/users", userid="shy@shy")
        self.sync("shy", "acl;entry")
        self.assertIn("shy", self.users("shy"))

    def test_a_silent_server_delays_no_other_realm(self) -> None:
        silent = self.enterContext(socket.create_server((peer_address(env), 0), backlog=64))
        for realm, mode in (("silent", "ldap"), ("silent-tls", "ldaps")):
            self.add_realm(realm, **{**self.directory.settings(), "port": silent.getsockname()[1], "mode": mode,
                                     "server2": peer_address(env)})
            env.rest.post("/access/users", userid=f"anna@{realm}")
        self.add_realm("alive", **self.directory.settings())
        self.sync("alive")
        with ThreadPoolExecutor(16) as pool:
            waiting = [pool.submit(self.refused, 500, login, f"anna@{realm}") for realm in ("silent", "silent-tls") * 8]
            silent.settimeout(30)
            self.enterContext(silent.accept()[0])
            login("anna@alive")
            login(ADMIN, env.password)
            self.assertEqual([one for one in waiting if one.done()], [])
            for one in waiting:
                self.assertIn("did not answer in time", one.result())
        with self.assertRaisesRegex(Exception, "did not answer in time"):
            self.sync("silent", "entry")
        self.assertEqual(list(self.users("silent")), ["anna"])

    def test_the_second_server_takes_over(self) -> None:
        self.add_realm("spare", **{**self.directory.settings(), "server1": "127.0.0.1", "server2": self.directory.address})
        with self.assertRaisesRegex(ApiError, "password: give it again to change server1"):
            env.rest.put("/access/domains/spare", server1="127.0.0.2")
        self.sync("spare")
        login("anna@spare")

    def test_tls_checks_the_certificate(self) -> None:
        plain = self.directory.port
        for mode, port in (("ldaps", plain + 1), ("ldap+starttls", plain), (None, plain)):
            settings = {**self.directory.settings(), "mode": mode, "port": port, "sslversion": "tlsv1_3"}
            test = "/access/domains/secure/test"
            self.assertIn("not trusted", self.refused(500, env.rest.post, test, **settings))
            self.assertEqual(env.rest.post(test, capath=self.directory.certificate, **settings)["users"], 3)
            self.assertEqual(env.rest.post(test, verify=0, **settings)["users"], 3)

    def test_active_directory_ignores_case(self) -> None:
        settings = {**self.directory.settings(), "type": "ad", "domain": "example.org", "base_dn": None, "user_attr": None}
        self.add_realm("domain", **settings, **{"case-sensitive": 0})
        self.sync("domain")
        self.assertEqual(list(self.users("domain")), ["anna", "ben", "two+words"])
        self.assertEqual(client().login("BEN@domain", PASSWORD)["username"], "ben@domain")
        self.assertIn("invalid dn (ben@example.org)", self.directory.log())
        self.refused(401, login, "ben@domain", "wrong")

    def test_an_account_that_the_directory_disables_loses_its_tokens_and_tickets(self) -> None:
        path = self.add_realm("staff", **self.directory.settings())
        self.sync("staff")
        anna = login("anna@staff")
        token = anna.post("/access/users/anna@staff/token/ci")
        self.directory.add(f"dn: {person_dn('anna')}\nchangetype: modify\nadd: userAccountControl\nuserAccountControl: 514\n")
        self.directory.add(person("guest", userAccountControl="66082"))
        self.assertIn({"action": "disable", "type": "user", "id": "anna@staff"},
                      env.rest.post(path + "/sync-preview", scope="both")["changes"])
        self.sync("staff")
        self.assertEqual({name: row["enable"] for name, row in self.users("staff").items()}, {"anna": 0, "Ben": 1, "guest": 0})
        self.refused(401, anna.get, "/version")
        self.refused(401, client(f"{token['full-tokenid']}={token['value']}").get, "/version")

    def test_guesses_at_once_reach_the_directory_only_up_to_the_limit(self) -> None:
        self.add_realm("guessed", **self.directory.settings())
        self.sync("guessed")
        anna = login("anna@guessed")
        guesses: tuple[Callable[[int], str], ...] = (
            lambda _: self.refused(400, anna.post, "/access/tfa/anna@guessed", type="recovery", password="guess"),
            lambda _: self.refused(401, login, "anna@guessed", "guess"))
        for number, guess in enumerate(guesses, 1):
            with ThreadPoolExecutor(7) as pool:  # fewer than a realm's calls, and no divisor of the limit
                list(pool.map(guess, range(35)))
            self.assertEqual(self.directory.log().count("err=49"), 30 * number)

    def test_wrong_settings_are_named_and_not_saved(self) -> None:
        good = {"realm": "faulty", **self.directory.settings()}
        for name, value in (("password", "wrong"), ("server1", None), ("client-id", "x"), ("comment", "a\nldap: b"),
                            ("sync_attributes", "keys=mail"), ("user_attr", "a)(b")):
            self.assertIn(f"{name}:", self.refused(400, env.rest.post, "/access/domains",
                                                   **{**good, name: value, "check-connection": 1}))
        del good["realm"]
        for name, value in (("filter", "(uid=a"), ("base_dn", f"ou=none,{SUFFIX}"), ("group_dn", "x" + GROUPS)):
            self.assertIn(f"{name}:", self.refused(400, env.rest.post, "/access/domains/faulty/test", **{**good, name: value}))
        self.assertNotIn("faulty", [row["realm"] for row in env.rest.get("/access/domains")])
        self.refused(400, env.rest.delete, "/access/domains/pve")

    def test_a_job_runs_on_its_schedule_and_keeps_backup_jobs(self) -> None:
        path = self.add_realm("timed", **self.directory.settings(), **{"sync-defaults-options": "scope=users,enable-new=0"})
        env.rest.post("/cluster/backup", id="nightly", schedule="02:00", vmid="100,101", enabled=0, mode="stop")
        backup = env.rest.get("/cluster/backup/nightly")
        job = "/cluster/jobs/realm-sync/often"
        self.assertIn("schedule", self.refused(400, env.rest.post, job, realm="timed", schedule="sometimes"))
        env.rest.post(job, realm="timed", schedule="yearly")
        self.addCleanup(env.rest.delete, job)
        self.assertGreater(env.rest.get(job)["next-run"], time.time())
        self.assertIn("often", self.refused(500, env.rest.delete, path))
        env.rest.put("/cluster/backup/nightly", mode="stop")
        env.rest.put(job, schedule="*:*:0/3")
        self.assertEqual(wait_for_api("the job", 60, lambda: self.users("timed")["anna"])["enable"], 0)
        self.assertIn("last-run", env.rest.get("/cluster/jobs/realm-sync")[0])
        self.assertEqual({**env.rest.get("/cluster/backup/nightly"), "digest": ""}, {**backup, "digest": ""})


class Openid(Case):
    provider: Provider

    @classmethod
    def setUpClass(cls) -> None:
        cls.provider = Provider(env, REDIRECT)
        cls.addClassCleanup(cls.provider.stop)
        cls.provider.add_user("olga", "ops")

    def visit(self, realm: str) -> dict[str, str]:
        url = client().post("/access/openid/auth-url", realm=realm, **{"redirect-url": REDIRECT})
        back = dict(parse_qsl(urlparse(self.provider.authorize(url, "olga")).query))
        return {"code": back["code"], "state": back["state"], "redirect-url": REDIRECT}

    def complete(self, params: dict[str, str]) -> dict[str, Any]:
        return dict(client().post("/access/openid/login", **params))

    def test_a_login_creates_the_user_and_its_groups(self) -> None:
        path = self.add_realm("sso", **self.provider.settings(), **{"check-connection": 1})
        self.assertIn("must create the user olga@sso", self.refused(401, self.complete, self.visit("sso")))
        env.rest.post("/access/groups", groupid="ops-sso")
        env.rest.put(path, autocreate=1, **{"groups-claim": "groups"})
        params = self.visit("sso")
        rest = login("olga@sso", self.complete(params)["ticket"])
        self.assertEqual([self.users("sso")["olga"][name] for name in ("email", "groups")], ["olga@example.org", "ops-sso"])
        self.refused(401, self.complete, params)
        self.refused(401, login, "olga@sso")
        keys = rest.post("/access/tfa/olga@sso", type="recovery")["recovery"]
        challenge = self.complete(self.visit("sso"))
        self.assertEqual(challenge["NeedTFA"], 1)
        client().post(TICKET, username="olga@sso", password=f"recovery:{keys[0]}", **{"tfa-challenge": challenge["ticket"]})
        env.rest.put("/access/users/olga@sso", enable=0)
        self.refused(401, self.complete, self.visit("sso"))
        self.assertNotIn("client-key", env.rest.get(path))
        self.assert_hidden(CLIENT_KEY)

    def test_a_skipped_group_and_a_missing_claim_are_logged(self) -> None:
        path = self.add_realm("told", **self.provider.settings(), autocreate=1, **{"groups-claim": "groups"})
        self.complete(self.visit("told"))
        env.rest.put(path, **{"groups-claim": "realm_access.roles"})
        self.complete(self.visit("told"))
        wait_for("the log", 30, lambda: "no list of groups in 'realm_access.roles'" in env.log_text("config-store"))
        self.assertRegex(env.log_text("config-store"), "olga@told does not join .*ops-told")

    def test_the_token_request_names_the_client_once(self) -> None:
        requests: list[tuple[bool, list[str]]] = []
        methods = ["client_secret_basic"]

        class Recorder(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.send_response(200)
                self.end_headers()
                names = ("issuer", "authorization_endpoint", "token_endpoint", "jwks_uri")
                self.wfile.write(json.dumps({**dict.fromkeys(names, issuer),
                                             "token_endpoint_auth_methods_supported": methods}).encode())

            def do_POST(self) -> None:
                form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
                requests.append(("Authorization" in self.headers, [name for name in form if name.startswith("client")]))
                self.send_error(400)

            def log_message(self, *_words: Any) -> None:
                pass

        def try_login() -> None:
            url = client().post("/access/openid/auth-url", realm="once", **{"redirect-url": REDIRECT})
            state = dict(parse_qsl(urlparse(url).query))["state"]
            self.refused(401, self.complete, {"code": "x", "state": state, "redirect-url": REDIRECT})

        server = self.enterContext(HTTPServer((peer_address(env), 0), Recorder))
        issuer = f"http://{peer_address(env)}:{server.server_port}"
        Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        path = self.add_realm("once", **{**self.provider.settings(), "issuer-url": issuer})
        try_login()
        methods[0] = "client_secret_post"
        try_login()
        env.rest.put(path, delete="client-key")
        try_login()
        self.assertEqual(requests, [(True, []), (False, ["client_id", "client_secret"]), (False, ["client_id"])])

    def test_the_proxy_is_the_second_way_to_a_provider(self) -> None:
        env.rest.put("/cluster/options", http_proxy="http://127.0.0.1:2")  # in the node's own network, both ports are closed
        self.addCleanup(env.rest.put, "/cluster/options", delete="http_proxy")
        self.add_realm("near", **self.provider.settings(), **{"check-connection": 1})
        with self.assertRaisesRegex(ApiError, "; through the proxy: "):
            self.add_realm("far", **{**self.provider.settings(), "issuer-url": "https://127.0.0.1:1", "check-connection": 1})

    def test_a_code_works_only_with_its_own_state(self) -> None:
        path = self.add_realm("strict", **self.provider.settings(), autocreate=1)
        first, second = self.visit("strict"), self.visit("strict")
        self.refused(401, self.complete, {**first, "state": second["state"]})
        self.refused(401, self.complete, {**second, "redirect-url": REDIRECT + "/"})
        self.refused(401, self.complete, {**second, "state": second["state"].replace("strict:", "strict:x")})
        env.rest.put(path, **{"username-claim": "missing"})
        self.assertIn("preferred_username", self.refused(401, self.complete, second))
        self.assertIn("issuer-url", self.refused(400, env.rest.post, path + "/test", **{"issuer-url": self.provider.url}))
        self.assertEqual(self.users("strict"), {})


if __name__ == "__main__":
    isolate("--net")
    env = NodeEnv()
    unittest.addModuleCleanup(env.stop)
    unittest.main(verbosity=2, warnings="ignore")
