#!/usr/bin/python3
"""The pages of second factors, realms, limits of pools and the audit log. Chromium provides the security key."""
import sys
import unittest
from urllib.parse import parse_qs, urlparse

from selenium.webdriver.common.keys import Keys

import support_path  # noqa: F401
from support.browser import Browser, BrowserCase
from support.identity import (CLIENT_KEY, GROUPS, PASSWORD, PEOPLE, READER, READER_PASSWORD, Directory, Provider, group, person,
                              person_dn, totp_code)
from support.namespaces import isolate
from support.node import NodeEnv
from support.rest import ADMIN

SITE = "atoll.test"  # WebAuthn needs a DNS name
SUBMIT = "form [type=submit]"
# Keeps the last login request, and lets the test damage the signature of the next one.
WATCH_LOGINS = """
const plain = fetch;
window.fetch = (url, options) => {
    const body = String(options?.body ?? '');
    if (!body.includes('webauthn')) return plain(url, options);
    window.lastLogin = body;
    const damaged = body.replace(/(signature%22%3A%22.{12})(.)/, (_, head, letter) => head + (letter === 'A' ? 'B' : 'A'));
    return plain(url, { ...options, body: window.damages ? new URLSearchParams(damaged) : options.body });
};
"""


class Identity(BrowserCase):
    def log_out(self) -> None:
        self.page.run("localStorage.clear(); sessionStorage.clear()")
        self.page.driver.delete_all_cookies()
        self.page.open("/")

    def give_password(self, user: str) -> None:
        self.log_out()
        self.page.fill("[name=username]", user)
        self.page.fill("[name=password]", PASSWORD + Keys.ENTER)
        self.page.find("h1", "Second factor")
        self.assertEqual(self.page.driver.get_cookies(), [])

    def open_own_factors(self, user: str, kind: str) -> None:
        self.env.rest.post("/access/users", userid=user, password=PASSWORD)
        self.page.log_in(user, PASSWORD)
        self.page.go("/me/factors")
        self.page.press(kind)

    def test_an_app_and_recovery_keys(self) -> None:
        page = self.page
        self.open_own_factors("anna@pve", "Authenticator app")
        page.find("svg[aria-label^='QR code'] path")
        uri = "otpauth://totp/?secret=" + page.find(".side-panel code").text.replace(" ", "")
        page.fill("[name=value]", totp_code(uri))
        page.fill("[name=description]", "<b>phone</b>")
        page.fill(".side-panel [name=password]", PASSWORD)
        page.inspect("factor-totp")
        page.click(SUBMIT)
        page.find("td", "<b>phone</b>")
        page.press("Recovery keys")
        page.fill(".side-panel [name=password]", PASSWORD + Keys.ENTER)
        keys = page.find("pre.secret").text.split()
        page.find("td", "Keys left: 10")
        page.inspect("factor-recovery")
        self.give_password("anna@pve")
        page.fill("[name=code]", totp_code(uri, 9) + Keys.ENTER)
        page.find(".alert", "wrong")
        page.inspect("login-code")
        page.fill("[name=code]", totp_code(uri, 1) + Keys.ENTER)
        page.find("#content h1")
        self.give_password("anna@pve")
        page.press("Use a recovery key")
        page.find("p", "Keys left: 10")
        page.fill("[name=code]", keys[0] + Keys.ENTER)
        page.find("#content h1")
        page.log_in(ADMIN, self.env.password)
        page.go("/access/factors")
        page.press("Actions for anna@pve <b>phone</b>")
        page.press("Remove")
        page.fill(".side-panel [name=password]", self.env.password)
        page.inspect("factors-of-all")
        page.click(SUBMIT)
        page.gone("td", "<b>phone</b>")

    def test_a_security_key(self) -> None:
        page = self.page
        page.driver.execute_cdp_cmd("WebAuthn.enable", {})
        page.driver.execute_cdp_cmd("WebAuthn.addVirtualAuthenticator", {"options": {"protocol": "ctap2", "transport": "usb"}})
        page.go("/me/factors?action=webauthn")
        page.press(f"Use {SITE}")
        page.gone(".note", "does not yet name")
        self.open_own_factors("ben@pve", "Security key")
        page.fill(".side-panel [name=password]", PASSWORD)
        page.inspect("factor-key")
        page.click(SUBMIT)
        page.find("td", "Active")
        self.give_password("ben@pve")
        page.run(WATCH_LOGINS + "window.damages = true")
        page.press("Use the security key")
        page.find(".alert", "wrong")
        page.run("window.damages = false")
        self.env.rest.put("/cluster/options", webauthn=f"id={SITE},origin=https://{SITE}:1")
        page.press("Use the security key")
        page.find(".alert", "does not allow")
        self.env.rest.put("/cluster/options", webauthn=f"id={SITE}")
        page.press("Use the security key")
        page.find("#content h1")
        replay = self.env.rest.raw("POST", "/access/ticket", page.run("return window.lastLogin"),
                                   {"Content-Type": "application/x-www-form-urlencoded", "Authorization": ""})
        self.assertEqual(replay[0], 401)

    def test_a_directory_is_tested_synchronised_and_used(self) -> None:
        page = self.page
        directory = Directory(self.env, person("dora") + person("emil") + group("ops", ["dora"]))
        self.addCleanup(directory.stop)
        page.go("/access/realms?add=1")
        for name, text in (("realm", "corp"), ("server1", directory.address), ("base_dn", PEOPLE), ("bind_dn", READER),
                           ("password", "wrong")):
            page.fill(f".side-panel [name={name}]", text)
        page.click("summary", "Advanced")
        for name, text in (("port", str(directory.port + 1)), ("capath", directory.certificate), ("group_dn", GROUPS)):
            page.fill(f"[name={name}]", text)
        page.press("Test the connection")
        page.find(".alert", "Invalid credentials")
        page.fill(".side-panel [name=password]", READER_PASSWORD)
        page.press("Test the connection")
        page.find("td", "emil@corp")
        page.inspect("realm-form")
        page.click(SUBMIT)
        page.press("corp")
        page.press("Test the connection")
        page.find("td", "ops-corp")
        page.go("/access/realms?action=sync&for=corp")
        page.find("p", "To add: 3")
        page.click(SUBMIT)
        page.wait("the users", lambda: "emil@corp" in str(self.env.rest.get("/access/users")))
        directory.delete(person_dn("emil"))
        page.go("/access/realms?action=sync&for=corp")
        page.choose("[name=remove-vanished]", "acl;entry")
        page.find("p", "To remove: 1")
        page.inspect("realm-sync")
        page.click(SUBMIT)
        page.find("dialog", "tokens and permissions: 1")
        page.press("Synchronise")
        page.wait("the removal", lambda: "emil@corp" not in str(self.env.rest.get("/access/users")))
        page.go("/access/sync?add=1")
        page.fill("[name=id]", "hourly")
        page.find("[name=realm]", "corp")
        page.inspect("realm-job")
        page.click(SUBMIT)
        page.find("td", "hourly")
        self.log_out()
        page.choose("[name=realm]", "corp")
        page.fill("[name=username]", "dora")
        page.fill("[name=password]", PASSWORD + Keys.ENTER)
        page.find("#content h1")

    def test_a_provider_logs_the_user_in(self) -> None:
        page = self.page
        provider = Provider(self.env, page.url)
        self.addCleanup(provider.stop)
        provider.add_user("olga")
        page.go("/access/realms?add=1")
        page.choose("[name=type]", "openid")
        for name, text in (("realm", "sso"), ("issuer-url", provider.issuer), ("client-id", "atoll"),
                           ("client-key", CLIENT_KEY)):
            page.fill(f"[name={name}]", text)
        page.click("[name=autocreate]")
        page.press("Test the connection")
        page.find("p", "The provider answers")
        page.inspect("realm-openid")
        page.click(SUBMIT)
        page.find("td", "OpenID Connect")
        self.env.rest.put("/access/domains/sso", scopes="openid")

        def leave() -> str:
            page.choose("[name=realm]", "sso")
            page.gone("[name=password]")
            page.press("Log in")
            page.wait("the provider", lambda: page.driver.current_url.startswith(provider.url))
            return parse_qs(urlparse(page.driver.current_url).query)["callback_url"][0]
        self.log_out()
        earlier = provider.authorize(leave(), "olga")
        page.open("/me/tokens")
        leave()
        page.driver.get(earlier)
        page.find(".alert", "did not begin in this tab")
        page.driver.get(provider.authorize(leave(), "olga"))
        page.find("#content h1")
        self.assertEqual((page.user(), page.address()), ("olga@sso", "/me/tokens"))

    def test_the_limits_of_a_pool_and_the_audit_log(self) -> None:
        page, rest = self.page, self.env.rest
        rest.post("/pools", poolid="shop")
        rest.wait(rest.post(self.env.path("qemu"), vmid=100, pool="shop", memory=256))
        page.go("/pools/shop/limits")
        page.press("Change the limits")
        page.fill("[name=max-memory]", "1024")
        page.fill("[name=max-guests]", "2")
        page.click(SUBMIT)
        page.find(".meter", "256 MiB of 1.0 GiB")
        page.press("Change the limits")
        page.fill("[name=max-guests]", "")
        page.inspect("pool-limits")
        page.click(SUBMIT)
        page.gone(".meter", "1 of 2")
        page.go("/access/audit")
        page.find("td", "POST /access/ticket")
        page.inspect("audit-log")
        page.fill("input[type=search].section-filter", "max-memory")
        page.gone("td", "POST /access/ticket")
        page.find("td", "PUT /pools")


def main() -> int:
    isolate("--net")
    BrowserCase.env = env = NodeEnv()
    BrowserCase.page = Browser(f"https://{SITE}:{env.node.port}", f"--host-resolver-rules=MAP {SITE} {env.node.address}")
    try:
        result = unittest.main(verbosity=2, warnings="ignore", exit=False).result
    finally:
        BrowserCase.page.quit()
        env.stop()
    return 0 if result.wasSuccessful() and result.testsRun else 1


if __name__ == "__main__":
    sys.exit(main())
