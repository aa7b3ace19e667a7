#!/usr/bin/python3
"""The pages about the system of a node, against a node with its own /etc, journal and packages."""
import unittest

import support_path  # noqa: F401
from support import debian, inbox
from support.servers import DIRECTORY, NSUPDATE, SECRET, make_pair, start_acme, start_inbox
from support.browser import Browser
from support.deploy import guests
from support.forms import FormCase
from support.host import HostEnv
from support.namespaces import isolate
from support.rest import Rest


class System(FormCase):
    env: HostEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = HostEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.env.rest = Rest(cls.env.node.url, None, cls.env.token)  # the certificate changes
        cls.page = Browser(cls.env.node.url)
        cls.addClassCleanup(cls.page.quit)

    def open(self, tab: str) -> None:
        self.page.open(f"/node/{self.env.name}/{tab}")

    def test_settings_and_report(self) -> None:
        page = self.page
        self.open("system")
        page.press("Edit DNS")
        page.fill("[name=search]", "example.org")
        page.fill("[name=dns1]", "127.0.0.7")
        self.submit()
        page.find(".card", "127.0.0.7")
        page.press("Edit Options")
        page.fill("[name='wakeonlan.mac']", "02:00:00:00:00:01")
        page.inspect("node-options")
        self.submit()
        page.find(".card", "02:00:00:00:00:01")
        page.press("Edit /etc/hosts")
        page.fill("[name=data]", "odd")
        page.press("Save", "form")
        page.find("form", "not an IP address")
        self.open("system?action=report")
        page.find("pre", "nameserver [address")

    def test_services_and_journal(self) -> None:
        page = self.page
        self.env.start_journal()
        self.open("services")
        self.act_on("backup-agent", "Stop")
        page.press("Stop", "dialog")
        page.find("tr", "Stopped")
        page.inspect("node-services")
        self.act_on("backup-agent", "Start")
        page.gone("tr", "Stopped")
        self.env.run("systemd-cat", "-t", "atoll-backup-agent", text_in="".join(f"entry {n}.\n" for n in range(250)))
        page.click("td a", "backup-agent")
        page.find("pre", "entry 249.")
        self.assertNotIn("entry 0.", page.text("pre"))
        page.press("Show older entries")
        page.find("pre", "entry 0.")
        self.env.run("systemd-cat", "-t", "atoll-backup-agent", text_in="<b>late</b>\n")
        page.find("pre", "<b>late</b>")
        self.assertEqual(page.text("pre").count(": entry "), 250)
        page.inspect("node-journal")

    def test_certificates(self) -> None:
        page = self.page
        start_acme(self.env, 86400)
        page.open("/settings/acme?add=1")
        page.fill("[name=contact]", "a@example.test")
        page.fill("[name=directory]", DIRECTORY)
        page.press("Show the terms")
        page.click("[name=tos_url]")
        page.click("form summary")
        page.fill("[name=eab-kid]", "customer")
        page.fill("[name=eab-hmac-key]", SECRET)
        page.inspect("acme-account")
        self.submit("Register an account")
        page.open("/settings/acme/dns?add=1")
        page.click("form summary")
        for line in ("id=bind", "validation-delay=0", *NSUPDATE.split()):
            page.fill(f"[name={line.split('=')[0]}]", line.split("=", 1)[1])
        self.submit("Add")
        self.addCleanup(self.env.atoll, "certificate", "delete")
        self.open("certificates?action=order")
        page.fill("[name='acmedomain0.domain']", "*.example.test")
        page.find("form", "needs a DNS plugin")
        page.choose("[name='acmedomain0.plugin']", "bind")
        page.inspect("certificate-order")
        self.submit("Order with ACME")
        page.find(".card", "*.example.test")
        page.press("Upload")
        for name, text in zip(("certificates", "key"), make_pair(self.env, "mine")):
            page.run("const [name, text] = arguments, input = document.querySelector(`[name=${name}]`);"
                     "input.value = text; input.dispatchEvent(new Event('input'))", name, text)
        self.submit("Upload")
        page.find(".card", "CN=mine")
        page.inspect("certificates")

    def test_the_providers_of_acme_sh_have_their_own_inputs(self) -> None:
        page = self.page
        self.env.run("mount", "--bind", debian.unpack(13, "acme.sh") + "/usr/share", "/usr/local/share")
        self.addCleanup(self.env.run, "umount", "/usr/local/share")
        page.open("/settings/acme/dns?add=1")
        page.fill("[name=id]", "power")
        page.choose("[name=api]", "pdns")
        page.fill("[name=PDNS_Url]", "http://ns.example.test")
        page.fill("[name=PDNS_Token][type=password]", "s3cret")
        page.inspect("dns-plugin-provider")
        self.submit("Add")
        self.addCleanup(self.env.rest.delete, "/cluster/acme/plugins/power")
        self.assertEqual(self.env.rest.get("/cluster/acme/plugins/power")["data"],
                         "PDNS_Url=http://ns.example.test\nPDNS_Token=s3cret\n")

    def test_memory_settings_and_the_certificates_of_2023(self) -> None:
        page, rest, path = self.page, self.env.rest, self.env.path
        self.open("system")
        page.press("Edit Options")
        page.fill("[name=ballooning-target]", "85")
        self.assertTrue(page.find("[name=ksm]").is_selected())
        page.inspect("node-memory-options")
        self.submit("Save")
        page.find(".card", "85 %")

        guests.make_storage(rest, self.env.node, self.env.quiet)
        rest.wait(rest.post(path("qemu"), vmid=700, bios="ovmf", machine="q35", efidisk0="local:1,pre-enrolled-keys=1"))
        page.open("/guest/700/hardware?edit=memory")
        page.fill("[name=balloon]", "256")
        page.fill("[name=shares]", "3000")
        page.inspect("vm-memory")
        self.submit("Save")
        config = rest.get(path("qemu", 700, "config"))
        self.assertEqual((config["balloon"], config["shares"], "allow-ksm" in config), (256, 3000, False))
        page.click("[data-name=efidisk0] [aria-haspopup]")
        page.press("Add the certificates of 2023")
        page.inspect("efi-keys")
        page.press("Add", "dialog")
        page.find("body", "install a newer package ovmf")

    def test_an_opentelemetry_server_takes_plain_json(self) -> None:
        page, path = self.page, "/cluster/metrics/server/otel"
        page.open("/settings/metrics?add=1")
        page.fill("[name=id]", "otel")
        page.choose("[name=type]", "opentelemetry")
        page.fill("[name=server]", "127.0.0.1")
        page.fill("[name=otel-headers]", '{"Authorization": "Bearer a"}')
        page.click("[name=disable]")
        page.click("form summary")
        page.fill("[name=otel-resource-attributes]", '{"a": "b"}')
        page.inspect("metric-server-otel")
        self.submit("Add")
        self.addCleanup(self.env.rest.delete, path)
        self.assertEqual([self.env.rest.get(path)[name] for name in ("port", "otel-resource-attributes")],
                         [4318, "eyJhIjogImIifQ=="])

    def test_notifications(self) -> None:
        page = self.page
        start_inbox(self.env)
        page.open("/notifications")
        page.press("Add", "#content")
        page.click("[data-type=webhook]")
        for name, text in (("name", "chat"), ("url", f"http://127.0.0.1:{inbox.HTTP}/" + "{{ secrets.key }}"),
                           ("secret", "key: chat")):
            page.fill(f"[name={name}]", text)
        self.assertTrue(page.find("[name=with-rule]").is_selected())
        page.inspect("notification-target")
        self.submit("Add")
        rule = "/cluster/notifications/matchers/chat-warnings"
        self.assertEqual([self.env.rest.get(rule)[name] for name in ("target", "match-severity")],
                         [["chat"], ["warning,error"]])
        self.env.rest.delete(rule)
        page.open("/notifications")
        page.find("tr", "no rule names it")
        page.inspect("notification-without-rule")
        page.press("Send warnings and errors here")
        page.gone("tr", "no rule names it")
        page.click("td a", "chat")
        self.assertIn("{{ title }}", str(page.find("[name=body]").get_attribute("value")))
        page.fill("[name=header]", "X-Level: {{ severity }}")
        self.submit()
        page.open("/notifications/matchers?add=1")
        page.fill("[name=name]", "errors")
        for label in ("chat", "mail-to-root", "Error"):
            page.click("form label", label)
        page.inspect("notification-matcher")
        self.submit("Add")
        self.env.atoll("notification", "send", "--title", "Fire", "--severity", "error")
        page.open("/notifications/deliveries")
        page.find("tr", "Sent")
        page.find("tr", "sendmail")
        page.inspect("notification-deliveries")
        self.assertEqual([entry["headers"]["X-Level"] for entry in inbox.read_inbox(self.env.folder, "/chat")], ["error"])
        page.open("/notifications/matchers?edit=errors")
        page.click("form label", "chat")
        self.submit()
        page.open("/notifications")
        self.act_on("chat", "Delete")
        page.press("Delete", "dialog")
        page.gone("td a", "chat")

    def test_a_warning_leads_to_its_place(self) -> None:
        env = self.env
        env.run("sh", "-c", "mkdir /srv/full && mount -t tmpfs -o size=1M tmpfs /srv/full && fallocate -l 1000K /srv/full/x")
        env.rest.post("/storage", storage="full", type="dir", path="/srv/full", content="iso")
        self.addCleanup(env.rest.delete, "/storage/full", force=1)
        self.page.wait("the storage", lambda: env.rest.get(env.path("storage/full/status")).get("used"))
        env.rest.post(env.path("warnings"))
        self.page.open("/")
        self.page.find(".note", "or add space")
        self.assertEqual(len(self.page.all(".risks .note", "full")), 1)
        self.page.click(".risks a", "Open")
        self.assertEqual(self.page.address(), "/storage")

    def test_updates_and_repositories(self) -> None:
        page = self.page
        self.env.install_package("1.0")
        self.env.publish_package("2.0")
        self.open("updates")
        page.press("Look for updates")
        page.find("tr", "A demo")
        page.inspect("node-updates")
        page.press("Install updates")
        page.press("Install updates", "dialog")
        page.find(".card", "no updates")
        page.press("Upgrade")
        page.press("Upgrade", "dialog")
        page.find(".note", "cannot restart itself")
        page.press("Upgrade")
        page.choose("[name=restart]", "never")
        page.press("Upgrade", "dialog")
        page.find("tr", "Done")
        page.inspect("node-upgrade")
        self.open("repositories")
        page.press("Disable")
        page.find("tr", "Disabled")
        page.inspect("node-repositories")


if __name__ == "__main__":
    debian.unpack(13, "acme.sh")  # while the script still has the network
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore", defaultTest="System")
