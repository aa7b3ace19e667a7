#!/usr/bin/python3
"""Targets, matchers, templates and the queue, against real SMTP and HTTP servers inside the node."""
import base64
import email
import email.message
import email.policy
import email.utils
import json
import mailbox
import time
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support import inbox
from support.host import HostEnv
from support.paths import binary
from support.rest import ApiError, Rest, warnings_of
from support.servers import start_inbox
from support.wait import wait_for

TOP = "/cluster/notifications"
SERVER = f"http://127.0.0.1:{inbox.HTTP}"
NASTY = 'Grüße", "admin": "1\r\nBcc: eve@example.test {{ secrets.key }}&x=/'


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Notifications(unittest.TestCase):
    env: HostEnv
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = HostEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        start_inbox(cls.env)

    def setUp(self) -> None:
        self.env.store_put("notifications.cfg", "matcher: default-matcher\n\tdisable 1\n")
        Path(self.env.folder, "inbox").write_text("")

    def add_hook(self, name: str, **rules: Any) -> None:
        self.rest.post(f"{TOP}/endpoints/webhook", name=name, url=f"{SERVER}/{name}", method="post", body=encode("{{ title }}"))
        self.rest.post(f"{TOP}/matchers", name=f"to-{name}", target=name, **rules)

    def send(self, title: str, **more: str) -> None:
        self.rest.post(f"{TOP}/messages", title=title, **more)

    def received(self, path: str, count: int = 0) -> list[dict[str, Any]]:
        wait_for(f"{count} messages at {path}", 100, lambda: len(inbox.read_inbox(self.env.folder, path)) >= count)
        return inbox.read_inbox(self.env.folder, path)

    def titles(self, name: str, count: int = 0) -> list[str]:
        return [entry["body"] for entry in self.received(f"/{name}", count)]

    def waiting(self) -> list[dict[str, Any]]:
        return [row for row in self.rest.get(self.env.path("notifications")) if row["state"] == "waiting"]

    def test_new_mail_to_root_is_forwarded_once(self) -> None:
        def forward(*mails: email.message.EmailMessage) -> None:
            for mail in mails:
                box.add(mail)
            box.flush()
            self.rest.post(self.env.path("notifications/retry"))

        def write_mail(subject: str, text: str = "", **options: str) -> email.message.EmailMessage:
            mail = email.message.EmailMessage()
            mail["Subject"], mail["Message-ID"] = subject, email.utils.make_msgid(domain=options.pop("domain", "node"))
            mail.set_content(text, **options)
            return mail

        folder = Path(self.env.folder, "mail")
        folder.mkdir()
        box = mailbox.mbox(folder / "root")
        self.addCleanup(box.close)
        self.env.run("mount", "--bind", str(folder), "/var/mail")
        self.addCleanup(self.env.run, "umount", "/var/mail")
        self.add_hook("first")
        self.send("a pass of the queue takes the first look")
        self.received("/first", 1)
        self.rest.delete(f"{TOP}/matchers/to-first")
        self.add_hook("root", **{"match-field": "exact:type=system-mail"})
        self.rest.put(f"{TOP}/endpoints/webhook/root", body=encode("{{ title }}|{{ message }}"))
        self.rest.put(f"{TOP}/matchers/default-matcher", delete="disable", target="mail-to-root")
        attached = write_mail("ZFS " + "풀 오류 " * 20 + "tank", "Grüße", cte="base64")
        attached.add_attachment(b"\0\1", "application", "octet-stream")
        forward(write_mail("SMART error", "Диск /dev/sda", charset="koi8-r", cte="quoted-printable"), attached,
                write_mail("our own", domain="atoll.invalid"))
        self.assertEqual(self.titles("root", 2), ["SMART error|Диск /dev/sda", f"{attached['Subject']}|Grüße"])

        box.remove(0)
        read = box[1]
        read.set_flags("RO")
        box[1] = read
        forward(*(write_mail(f"cron {number}") for number in range(53)))
        self.assertEqual([text.split("|")[0] for text in self.titles("root", 53)[2:]],
                         [*(f"cron {number}" for number in range(50)), "3 more mails to root"])
        rows = self.rest.get(self.env.path("notifications"))
        self.assertEqual({row.get("target") for row in rows if row["severity"] == "unknown"}, {"root"})

    def test_the_connection_belongs_to_nobody(self) -> None:
        server = ("import socket, subprocess, sys; server = socket.create_server(('127.0.0.1', 8099)); server.settimeout(60); "
                  "subprocess.run(sys.argv[1:], check=True); peer = server.accept(); "
                  "subprocess.run(['ss', '-Hnte', 'dport = 8099'])")
        self.add_hook("silent")
        self.rest.put(f"{TOP}/endpoints/webhook/silent", url="http://127.0.0.1:8099/")
        sockets = self.env.run("/usr/bin/python3", "-c", server, binary("atoll"), "api", "create", f"{TOP}/messages",
                               "--title", "hello", "--run-dir", self.env.node.run_dir).stdout
        self.assertIn("uid:65534", sockets)
        self.rest.put(f"{TOP}/endpoints/webhook/silent", disable=1)
        wait_for("the end of the retries", 60, lambda: not self.waiting())

    def test_text_stays_text_and_secrets_stay_hidden(self) -> None:
        self.rest.post(f"{TOP}/endpoints/webhook", name="hook", method="post",
                       url=SERVER + "/hook/{{ secrets.key }}?t={{ title }}",
                       header=f"name=X-Title,value={encode('{{ title }}')}", secret=f"name=key,value={encode('a/swordfish')}",
                       body=encode('{"text": "{{ title }}", "short": {{ json message 3 }}, "type": "{{ fields.type }}"}'))
        self.rest.put(f"{TOP}/endpoints/webhook/hook", secret="name=key", comment="keeps # the secret")
        self.rest.post(f"{TOP}/endpoints/gotify", name="push", server=SERVER + "/push/", token="swordfish")
        self.rest.post(f"{TOP}/endpoints/smtp", name="mail", server="127.0.0.1", mode="starttls", username="ann",
                       password="sword fish#", mailto=["a@example.test", "b@example.test"], author="Ops, <x>",
                       **{"from-address": "pve@example.test"})
        self.rest.post(f"{TOP}/matchers", name="all", target=["hook", "push", "mail"])
        self.rest.post(f"{TOP}/matchers", name="again", target="mail")
        body = "äöüß \n.\n" + "x" * 2000 + "\n"
        self.send(NASTY, message=body, severity="error")
        [hook], [push], [mail] = self.received("/hook", 1), self.received("/push/message", 1), self.received("smtp", 1)
        self.assertEqual(json.loads(hook["body"]), {"text": NASTY, "short": "äöü", "type": "custom"})
        self.assertRegex(hook["path"], r"^/hook/a/swordfish\?t=[\w%.]+$")
        self.assertNotIn("Bcc", hook["headers"])
        self.assertEqual((json.loads(push["body"])["priority"], push["headers"]["X-Gotify-Key"]), (9, "swordfish"))
        letter: Any = email.message_from_string(mail["body"], policy=email.policy.default)
        self.assertEqual((letter["Subject"], letter["Bcc"], len(mail["to"])), (NASTY.replace("\r\n", "  "), None, 2))
        self.assertEqual((letter.get_content().replace("\r", ""), letter["From"].addresses[0].display_name), (body, "Ops, <x>"))
        shown = [self.rest.get(f"{TOP}/endpoints/{kind}") for kind in ("webhook", "gotify", "smtp")]
        self.assertEqual((shown[0][0]["secret"], shown[0][0]["comment"]), (["name=key"], "keeps # the secret"))
        for text in (str(shown), self.env.atoll("store", "show", "notifications.cfg").stdout,
                     self.env.log_text("compute-agent")):
            self.assertNotRegex(text, f"sword|{encode('a/swordfish')}")
        self.rest.put(f"{TOP}/endpoints/smtp/mail", port=inbox.SMTP_PLAIN)
        with self.assertRaisesRegex(ApiError, "STARTTLS not supported"):
            self.rest.post(f"{TOP}/targets/mail/test")

    def test_matchers_choose_the_targets(self) -> None:
        now = time.gmtime()  # the node has no time zone
        today, hours = time.strftime("%a", now), f"{(now.tm_hour + 23) % 24}:30-{(now.tm_hour + 2) % 24}"
        self.add_hook("errors", **{"match-severity": "warning,error", "match-field": "exact:type=vzdump,custom"})
        self.add_hook("rest", **{"match-severity": "error", "invert-match": 1})
        self.add_hook("never", mode="any", **{"match-field": "regex:job-id=.*", "match-calendar": f"{(now.tm_hour + 5) % 24}-"
                                              f"{(now.tm_hour + 6) % 24}"})
        self.add_hook("timely", mode="any", **{"match-calendar": [f"{today} {hours}", hours], "match-severity": "unknown"})
        self.send("first", severity="error")
        self.env.store_put("notification-templates/default/custom-subject.txt.hbs", "[{{ severity }}] {{ title }}\n")
        self.addCleanup(self.env.store_put, "notification-templates/default/custom-subject.txt.hbs", "")
        self.send("second", severity="info")
        wait_for("the deliveries", 60, lambda: not self.waiting())
        self.assertEqual([len(self.titles(name)) for name in ("errors", "never", "timely")], [1, 0, 2])
        self.assertEqual(self.titles("rest"), ["[info] second"])

    def test_mistakes_are_refused(self) -> None:
        self.add_hook("hook")
        for text, verb, path, params in (
                ("time span", "PUT", "matchers/to-hook", {"match-calendar": "mon 25-3"}),
                ("regex:FIELD", "PUT", "matchers/to-hook", {"match-field": "regex:type=("}),
                ("no target 'odd'", "PUT", "matchers/to-hook", {"target": "odd"}),
                ("secrets.odd", "PUT", "endpoints/webhook/hook", {"body": encode("{{ secrets.odd }}")}),
                ("needs url", "PUT", "endpoints/webhook/hook", {"delete": "url"}),
                ("unknown option", "PUT", "endpoints/webhook/hook", {"delete": "restricted"}),
                ("modified", "PUT", "endpoints/webhook/hook", {"comment": "x", "digest": "0" * 40}),
                ("no gotify 'hook'", "DELETE", "endpoints/gotify/hook", {}),
                ("is in use by matcher", "DELETE", "endpoints/webhook/hook", {}),
                ("already exists", "POST", "endpoints/sendmail", {"name": "hook", "mailto": "root"})):
            with self.assertRaisesRegex(ApiError, text):
                self.rest.call(verb, f"{TOP}/{path}", params)
        self.assertIn("no severity fulfils all rules",
                      warnings_of(self.rest, "PUT", f"{TOP}/matchers/to-hook", **{"match-severity": ["warning", "error"]}))
        self.rest.delete(f"{TOP}/matchers/default-matcher")
        self.assertEqual(self.rest.get(f"{TOP}/matchers/default-matcher")["origin"], "builtin")

    def test_a_delegate_reaches_neither_loopback_nor_stored_secrets(self) -> None:
        self.rest.post("/access/roles", roleid="Delegate", privs="Mapping.Modify,Sys.AccessNetwork")
        self.rest.post("/access/users", userid="ann@pve")
        self.rest.put("/access/acl", path="/", users="ann@pve", roles="Delegate")
        token = self.rest.post("/access/users/ann@pve/token/own", privsep=0)
        ann = Rest(self.env.node.url, self.env.ca, f"ann@pve!own={token['value']}")
        self.rest.post(f"{TOP}/endpoints/gotify", name="push", server=SERVER + "/push", token="swordfish")
        ann.put(f"{TOP}/endpoints/gotify/push", comment="hers", server=SERVER + "/push")
        ann.post(f"{TOP}/targets/push/test")
        self.add_hook("local")
        self.assertIn("no longer connects",
                      warnings_of(ann, "PUT", f"{TOP}/endpoints/webhook/local", header=f"name=Host,value={encode('other')}"))
        with self.assertRaisesRegex(ApiError, "must set the target's url or server again"):
            ann.post(f"{TOP}/targets/local/test")
        with self.assertRaisesRegex(ApiError, "needs the password"):
            ann.put(f"{TOP}/endpoints/gotify/push", server=SERVER + "/mine")
        ann.put(f"{TOP}/endpoints/gotify/push", server=f"http://localhost:{inbox.HTTP}/mine", token="hers")
        with self.assertRaisesRegex(ApiError, "loopback"):
            ann.post(f"{TOP}/targets/push/test")
        self.assertEqual(len(self.received("/")), 1)

    def test_messages_outlast_a_restart_and_a_target_that_is_down(self) -> None:
        refusal = Path(self.env.folder, "refuse-down")
        refusal.touch()
        self.add_hook("down")
        self.add_hook("up")
        for title in ("one", "two"):
            self.send(title)
        self.assertEqual(self.titles("up", 2), ["one", "two"])
        self.assertEqual([(row["title"], row.get("error")) for row in self.waiting() if row["target"] == "down"],
                         [("two", None), ("one", "the server answers with status 503")])
        self.env.wait_restarted(self.env.kill("compute-agent"))
        refusal.unlink()
        self.assertEqual((self.titles("down", 2), self.titles("up")), (["one", "two"], ["one", "two"]))
        self.rest.put(f"{TOP}/endpoints/webhook/down", url=f"http://127.0.0.1:{inbox.SILENT}/")
        with self.assertRaisesRegex(ApiError, "timed out"):
            self.rest.post(f"{TOP}/targets/down/test")

    def test_a_silent_target_delays_no_other(self) -> None:
        self.add_hook("mute")
        self.add_hook("quick")
        self.rest.put(f"{TOP}/endpoints/webhook/mute", url=f"http://127.0.0.1:{inbox.SILENT}/")
        for count, title in enumerate(("one", "two"), 1):
            self.send(title)
            self.assertEqual(self.titles("quick", count)[-1], title)
        self.assertEqual([row["tries"] for row in self.waiting() if row["target"] == "mute"], [0, 0])
        self.rest.put(f"{TOP}/endpoints/webhook/mute", disable=1)
        self.rest.post(self.env.path("notifications/retry"))
        wait_for("the end of the retries", 60, lambda: not self.waiting())

    def test_a_mail_server_gets_a_login_that_works(self) -> None:
        self.rest.post(f"{TOP}/endpoints/smtp", name="mail", server="127.0.0.1", mode="starttls", mailto="a@example.test",
                       **{"from-address": "pve@example.test"})
        for port, user in ((inbox.SMTP_EXCHANGE, "ann@corp.example"), (inbox.SMTP_CRAM, "ann")):
            self.rest.put(f"{TOP}/endpoints/smtp/mail", port=port, username=user, password="sword fish#")
            self.rest.post(f"{TOP}/targets/mail/test")
        self.assertEqual(len(self.received("smtp")), 2)

    def test_a_rejected_message_holds_back_no_other(self) -> None:
        self.add_hook("picky")
        for title in ("oversized", "small"):
            self.send(title)
        self.assertEqual(self.titles("picky", 1), ["small"])

    def test_new_updates_are_announced_once(self) -> None:
        self.add_hook("updates", **{"match-field": "exact:type=package-updates"})
        self.env.install_package("1.0")
        for version in ("2.0", "2.0", "3.0"):
            self.env.publish_package(version)
            self.rest.wait(self.rest.post(self.env.path("apt/update"), notify=1))
        wait_for("the deliveries", 60, lambda: not self.waiting())
        self.assertEqual(self.titles("updates"), [f"New software packages available ({self.env.name})"] * 2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
