"""The links from the page to the manual."""
from support.browser import BrowserCase


class Help(BrowserCase):
    def test_a_help_link_opens_the_section_of_its_tab(self) -> None:
        driver = self.page.driver
        first = driver.current_window_handle
        self.page.go("/access/tokens")
        self.page.click(".help-link[href$='#api-tokens']")
        opened = self.page.wait("another tab", lambda: set(driver.window_handles) - {first})
        driver.switch_to.window(opened.pop())
        self.addCleanup(driver.switch_to.window, first)
        self.addCleanup(driver.close)
        self.page.find("h2:target", "API tokens")
        self.assertEqual(self.page.address(), "/docs/guides/users.html")

    def test_the_manual_lists_the_roles_of_the_node(self) -> None:
        """The manual reads the roles from the source code; the node has them compiled."""
        roles = [role for role in self.env.rest.get("/access/roles") if role.get("special")]
        expected = {(name, role["roleid"]) for role in roles for name in role["privs"].split(",") if name}
        self.addCleanup(self.page.open, "/")
        self.page.open("/docs/reference/privileges.html")
        shown = self.page.run("return [...document.querySelectorAll('h3')].flatMap((heading) =>"
                              "[...heading.nextElementSibling.nextElementSibling.querySelectorAll('code')]"
                              ".map((role) => [heading.textContent, role.textContent]))")
        self.assertEqual(set(map(tuple, shown)), expected)
