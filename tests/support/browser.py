"""Headless Chromium for tests of the web page. With ATL_SHOTS=DIR, inspect() and shot() save screenshots there."""
import json
import os
import pathlib
import re
import shutil
import unittest
from collections.abc import Callable
from typing import Any

from selenium import webdriver
from selenium.common.exceptions import (ElementClickInterceptedException, ElementNotInteractableException,
                                        StaleElementReferenceException)
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.remote.webelement import WebElement

from .node import NodeEnv
from .paths import BUILD
from .rest import ADMIN
from .wait import wait_for

STAGE = os.path.join(BUILD, "web-stage")  # links to the sources and the packages of the page
SHOTS = os.environ.get("ATL_SHOTS")
DESKTOP, PHONE = (1440, 900), (390, 844)
REPAINTED = (StaleElementReferenceException, ElementNotInteractableException, ElementClickInterceptedException)
CONTROLS = "a, button, summary, [role=option]"
RULES = pathlib.Path(__file__).with_name("page_rules.js").read_text(encoding="utf-8")
FIND = """
const [selector, text, exact] = arguments;
const names = (e) => [e.innerText ?? e.textContent, e.getAttribute('aria-label') ?? ''].map((name) => name.trim());
const fits = (e) => text === null || names(e).some((name) => exact ? name === text : name.includes(text));
const top = exact && document.querySelector('dialog[open], [role=menu]') || document;
return [...top.querySelectorAll(selector)].filter((e) => e.checkVisibility() && fits(e));
"""
AXE = """
const tags = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];
const notices = (!arguments[0] && document.querySelector('.notices')?.style) || {};
notices.display = 'none';
return axe.run({ runOnly: tags, iframes: false, resultTypes: ['violations'] }).then((result) =>
    result.violations.flatMap((rule) => rule.nodes.map((node) => `${rule.id}: ${node.html}: ${node.failureSummary}`)))
    .finally(() => notices.display = '');
"""


class Browser:
    """One tab. Every method that looks for something waits for it."""

    def __init__(self, url: str, *flags: str) -> None:
        self.url = url
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium") or "chromium"
        options.accept_insecure_certs = True
        options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        for flag in ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-proxy-server",
                     "--disable-background-networking", "--disable-component-update", "--lang=en-US",
                     "--ignore-certificate-errors", "--window-size=1440,1100", *flags):
            options.add_argument(flag)
        options.add_experimental_option("prefs", {"credentials_enable_service": False})
        os.environ["no_proxy"] = "*"  # the driver listens on loopback
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.driver.set_script_timeout(120)
        self.size = (0, 0)
        self.resize(DESKTOP)

    def quit(self) -> None:
        self.driver.quit()

    def run(self, script: str, *arguments: Any) -> Any:
        """Runs the body of a function in the page. If it returns a promise, waits for that."""
        return self.driver.execute_script(script, *arguments)

    def resize(self, size: tuple[int, int]) -> None:
        if size != self.size:
            self.size = size
            self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                        {"width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": False})

    def open(self, address: str) -> None:
        """Loads the page anew."""
        self.driver.get(self.url + address)

    def go(self, address: str) -> None:
        """Moves to a place without loading the page anew."""
        self.run("history.pushState(null, '', arguments[0]); dispatchEvent(new PopStateEvent('popstate'))", address)

    def address(self) -> str:
        return self.run("return location.pathname + location.search")

    def set_setting(self, name: str, value: Any) -> None:
        """Changes a setting of app/settings.ts as another tab would."""
        self.run("localStorage.setItem(arguments[0], arguments[1]);"
                 "dispatchEvent(new StorageEvent('storage', {key: arguments[0]}))", f"atoll.{name}", json.dumps(value))

    # --- finding and acting ---

    def wait(self, what: str, condition: Callable[[], Any], seconds: float = 60) -> Any:
        try:
            return wait_for(what, seconds, condition, 0.05, ignore=REPAINTED)
        except AssertionError as error:
            self.shot("failure")
            raise AssertionError(f"{error}\n{self.address()} shows:\n{self.text()[:2000]}") from None

    def all(self, selector: str, text: str | None = None) -> list[WebElement]:
        """Returns the visible elements that contain the text, without waiting."""
        return self.run(FIND, selector, text, False)

    def find(self, selector: str, text: str | None = None, seconds: float = 60) -> WebElement:
        return self.wait(f"{selector} with {text!r}", lambda: self.all(selector, text), seconds)[0]

    def gone(self, selector: str, text: str | None = None, seconds: float = 60) -> None:
        self.wait(f"no {selector} with {text!r}", lambda: not self.all(selector, text), seconds)

    def text(self, selector: str = "body") -> str:
        return self.run("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def act(self, what: str, elements: Callable[[], list[WebElement]], action: Callable[[WebElement], None]) -> None:
        def attempt() -> bool:
            found = elements()
            if found:
                action(found[0])
            return bool(found)
        self.wait(what, attempt)

    def click(self, selector: str, text: str | None = None) -> None:
        self.act(f"a click on {selector} with {text!r}", lambda: self.all(selector, text), WebElement.click)

    def press(self, name: str, within: str = "body") -> None:
        """Clicks the button or link with exactly this text or label. An open dialog or menu hides all others."""
        self.act(f"the control {name!r}", lambda: self.run(FIND, f"{within} :is({CONTROLS})", name, True), WebElement.click)

    def open_subtab(self, name: str) -> None:
        """Opens a tab of the second row, also one that is folded away."""
        def attempt() -> bool:
            if not (found := self.run(FIND, ".subtabs a, a[role=menuitem]", name, True)):
                if self.all("[role=menu]"):
                    self.keys(Keys.ESCAPE)
                    return False  # the menu hid the row, which may have the tab by now
                for more in self.all(".subtabs button"):
                    more.click()
                found = self.run(FIND, "a[role=menuitem]", name, True)
            for link in found[:1]:
                link.click()
            return bool(found)
        self.wait(f"the tab {name!r}", attempt)

    def read_preview(self) -> str:
        """Returns the text of the open question, once the server's preview has filled it."""
        self.find("dialog")
        self.gone("dialog [role=status]")
        return self.find("dialog").text

    def agree(self, verb: str, name: str | None = None) -> None:
        """Answers a question with a preview. It must ask for exactly this name, or for none."""
        text = self.read_preview()
        assert (f"Type {name} to confirm" in text) if name else ("to confirm" not in text), text
        if name:
            self.fill("dialog .field input", name)
        self.press(verb, "dialog")

    def fill(self, selector: str, text: str) -> None:
        """Replaces the text of a field."""
        self.act(f"the field {selector}", lambda: self.all(selector),
                 lambda field: field.send_keys(Keys.CONTROL, "a", Keys.NULL, text or Keys.DELETE))

    def choose(self, selector: str, value: str) -> None:
        """Chooses a value in a select or in a searchable picker."""
        if self.find(selector).get_attribute("role") == "combobox":
            self.click(selector)
            self.click(f"{selector} ~ [role=listbox] [data-value={json.dumps(value)}]")
            return
        script = "return [...document.querySelectorAll(arguments[0])].filter((option) => option.value === arguments[1])"
        self.act(f"the option {value!r} of {selector}", lambda: self.run(script, f"{selector} option", value), WebElement.click)

    def keep_notices(self) -> None:
        """Keeps new notices until the page is loaded anew, so that a slow test still finds their Undo."""
        self.run("const plain = setTimeout;"
                 "window.setTimeout = (run, ms, ...rest) => ms === 8000 ? 0 : plain(run, ms, ...rest)")

    def keys(self, *keys: str) -> None:
        """Types into the element that has the focus."""
        ActionChains(self.driver).send_keys(*keys).perform()

    # --- sessions ---

    def user(self) -> str | None:
        return self.run("return JSON.parse(localStorage.getItem('atoll.session'))?.username")

    def log_in(self, user: str, password: str) -> None:
        """Drops the session of the browser, and logs in through the form."""
        self.open("/")
        self.run("localStorage.clear(); sessionStorage.clear()")
        self.driver.delete_all_cookies()
        self.open("/")
        self.fill("[name=username]", user)
        self.fill("[name=password]", password + Keys.ENTER)
        self.find("#content h1")

    # --- checks ---

    def errors(self) -> list[str]:
        """Returns the exceptions and policy violations since the last call. Failed requests are not among them."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["source"] != "network"]

    def axe(self, notices: bool = False) -> None:
        """Fails if axe-core finds a violation in the current view. It hides the notices unless asked to check them,
        because timing decides which of them cover a control."""
        if not self.run("return 'axe' in window"):
            with open(os.path.join(STAGE, "node_modules", "axe-core", "axe.min.js"), encoding="utf-8") as source:
                self.run(source.read())
        found = self.run(AXE, notices)
        if found:
            raise AssertionError(f"axe-core on {self.address()}:\n" + "\n".join(found[:10]))

    def violations(self, api_values: list[str] | None = None) -> list[str]:
        """Returns what the current view does against the rules of page_rules.js."""
        return self.run(RULES, api_values)

    def shot(self, name: str) -> None:
        if SHOTS:
            os.makedirs(SHOTS, exist_ok=True)
            self.driver.save_screenshot(os.path.join(SHOTS, re.sub(r"[^\w.-]+", "-", name) + ".png"))

    def inspect(self, name: str, notices: bool = False) -> None:
        """Checks the loaded place with axe-core and page_rules.js. With ATL_SHOTS, also saves it wide, on a phone, and
        dark in Korean."""
        self.gone(".skeleton")
        if SHOTS:
            size = self.size
            for suffix, shown, theme, language in (("1440", DESKTOP, "light", "en"), ("390", PHONE, "light", "en"),
                                                   ("dark-ko", DESKTOP, "dark", "ko"), ("", size, "light", "en")):
                self.resize(shown)
                self.set_setting("theme", theme)
                self.set_setting("language", language)
                self.run("return new Promise((done) => requestAnimationFrame(() => setTimeout(done, 150)))")
                if suffix:
                    self.shot(f"{name}-{suffix}")
        self.axe(notices)
        if found := self.violations():
            raise AssertionError(f"{self.address()}:\n" + "\n".join(found))


class BrowserCase(unittest.TestCase):
    """All cases share one node with storage, and one browser. Each starts at "/" as the administrator, wide, light and in
    English. A case fails on an exception in the page or a violation of the content security policy."""

    env: NodeEnv
    page: Browser

    def setUp(self) -> None:
        self.page.driver.switch_to.default_content()
        self.page.resize(DESKTOP)
        if self.page.driver.current_url.startswith(self.page.url) and self.page.user() == ADMIN:
            self.page.run("const session = localStorage['atoll.session']; localStorage.clear(); sessionStorage.clear();"
                          "localStorage['atoll.session'] = session")
            self.page.open("/")
            self.page.find("#content h1")
        else:
            self.page.log_in(ADMIN, self.env.password)
        self.addCleanup(lambda: self.assertEqual(self.page.errors(), []))
