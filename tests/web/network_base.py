"""What the tests of the network's pages share."""
import unittest

from support.browser import Browser
from support.rest import Rest

PASSWORD = "a long password"
MARKUP = "<b>front</b>"
VISIBLE_INPUTS = ".side-panel > form > .form-body > .form-inputs > .input"


class NetworkCase(unittest.TestCase):
    page: Browser
    rest: Rest

    def setUp(self) -> None:
        self.addCleanup(lambda: self.assertEqual(self.page.errors(), []))

    def fill(self, **values: str) -> None:
        for name, value in values.items():
            self.page.fill(f"[name='{name}']", value)

    def submit(self, verb: str, shot: str = "") -> None:
        self.assertIn(len(self.page.all(VISIBLE_INPUTS)), range(1, 9))
        if shot:
            self.page.inspect(shot)
        self.press_in_form(verb)
        self.page.wait("the answer", lambda: self.page.all(".form-problems") or not self.page.all("#content form"))
        self.assertEqual(self.page.text(".form-problems"), "")

    def press_in_form(self, verb: str) -> None:
        self.page.run("document.querySelectorAll('.notice button[aria-label]').forEach((close) => close.click())")
        self.page.press(verb, "form .form-buttons")

    def assert_refused(self, verb: str, name: str, reason: str) -> None:
        """Sends the form, and expects the reason beside this input."""
        self.press_in_form(verb)
        self.page.find(f".input:is([name='{name}'], :has([name='{name}'])) > .input-error", reason)

    def add(self, tab: str = "") -> None:
        if tab:
            self.page.open_subtab(tab)
            self.page.find(".subtabs [aria-current]", tab)
        self.page.press("Add", ".split-main")
        self.page.find(VISIBLE_INPUTS)

    def use_menu(self, row: str, action: str) -> None:
        self.page.press(f"Actions for {row}")
        self.page.press(action)

    def make_vm(self, node: str, vmid: int, name: str, **settings: str) -> None:
        self.rest.wait(self.rest.post(f"/nodes/{node}/qemu", vmid=vmid, name=name, **settings))
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(f"/nodes/{node}/qemu/{vmid}")))

    def make_user(self, user: str, roles: dict[str, str]) -> None:
        """`roles` has the role for each path."""
        self.rest.post("/access/users", userid=user, password=PASSWORD)
        self.addCleanup(self.rest.delete, f"/access/users/{user}")
        for path, role in roles.items():
            self.rest.put("/access/acl", path=path, users=user, roles=role)
