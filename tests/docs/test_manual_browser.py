#!/usr/bin/python3
"""Reads and searches the manual in a browser, through a gateway with fake services and from files. Needs no node."""
import os
import unittest
from pathlib import Path

from selenium.webdriver.common.keys import Keys

import support_path  # noqa: F401
from support.browser import DESKTOP, PHONE, Browser
from support.gateway import Gateway
from support.namespaces import isolate
from support.paths import BUILD

FIELD = "[type=search]"
MARKUP = "<img src=x id=injected>("


class Manual(unittest.TestCase):
    page: Browser

    @classmethod
    def setUpClass(cls) -> None:
        gateway = Gateway("--web", os.path.join(BUILD, "web"))
        cls.addClassCleanup(gateway.close)
        cls.page = Browser(f"https://127.0.0.1:{gateway.port}")
        cls.addClassCleanup(cls.page.quit)

    def setUp(self) -> None:
        self.page.resize(DESKTOP)
        self.page.open("/docs/")
        self.addCleanup(lambda: self.assertEqual(self.page.errors(), []))

    def first_result(self, typed: str) -> str:
        self.page.fill(FIELD, typed)
        return self.page.find(".results a").get_attribute("href").partition("/docs/")[2]

    def test_the_keyboard_searches_and_follows_a_result(self) -> None:
        self.assertFalse(self.page.run("return 'manualIndex' in window"))
        self.page.axe()
        self.page.keys("/", "balloon")
        self.page.find(".results a")
        self.page.axe()
        self.page.keys(Keys.DOWN, Keys.ENTER)
        self.page.find("h2:target", "Ballooning")
        self.assertEqual(self.page.address(), "/docs/guides/memory.html")

    def test_titles_rank_first_in_all_parts(self) -> None:
        for typed, address in (("api tokens", "guides/users.html#api-tokens"), ("net0", "reference/settings/vm.html#netn"),
                               ("vm clone", "reference/commands/vm.html#atoll-vm-clone"),
                               ("VM.Audit", "reference/privileges.html#vmaudit"),
                               ("POST /nodes/{node}/lxc", "reference/rest/ct.html#post-nodesnodelxc")):
            self.assertEqual(self.first_result(typed), address)

    def test_typed_markup_stays_text(self) -> None:
        self.page.fill(FIELD, MARKUP)
        self.page.find(".results", MARKUP)
        self.assertIsNone(self.page.run("return document.getElementById('injected')"))

    def test_a_search_does_not_move_the_page(self) -> None:
        self.page.open("/docs/reference/settings/vm.html#netn")
        before = self.page.run("return scrollY")
        self.page.keys("/", "balloon")
        self.page.find(".results a")
        self.assertGreater(before, 0)
        self.assertEqual(self.page.run("return scrollY"), before)

    def test_a_phone_in_the_dark_has_a_menu_and_does_not_scroll_sideways(self) -> None:
        self.page.resize(PHONE)
        self.page.set_setting("theme", "dark")
        self.addCleanup(self.page.set_setting, "theme", "auto")
        self.page.gone(".pages")
        self.page.click(".menu")
        self.page.press("Privileges", ".pages")
        self.page.find("h1", "Privileges and roles")
        self.page.open("/docs/reference/rest/pool.html")
        self.assertEqual(self.page.run("return getComputedStyle(document.documentElement).colorScheme"), "dark")
        self.assertLessEqual(self.page.run("return document.documentElement.scrollWidth"), PHONE[0])
        self.page.axe()

    def test_the_login_links_to_the_manual(self) -> None:
        self.page.open("/")
        self.page.run("arguments[0].removeAttribute('target')", self.page.find(".login a", "Manual"))  # tests the router too
        self.page.press("Manual")
        self.page.find(".pages")

    def test_the_search_works_from_files(self) -> None:
        self.page.driver.get(Path(BUILD, "web", "docs", "guides", "vms.html").as_uri())
        self.page.fill(FIELD, "balloon" + Keys.ENTER)
        self.page.find("h2:target", "Ballooning")


if __name__ == "__main__":
    isolate("--net")  # Chromium aborts its requests when a network interface of another test changes
    unittest.main(verbosity=2, warnings="ignore")
