"""The consoles in the page. Guests 1600 to 1609."""
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys
from support.browser import BrowserCase
from support.console import Terminal, make_echo_vm


class Consoles(BrowserCase):
    def remove(self, kind: str, vmid: int) -> None:
        self.page.driver.switch_to.default_content()
        self.page.go("/")
        self.env.rest.wait(self.env.rest.post(self.env.path(kind, vmid, "status", "stop")))
        self.env.rest.wait(self.env.rest.delete(self.env.path(kind, vmid)))

    def enter_frame(self, name: str) -> None:
        """Waits for the session, and runs axe-core on both documents."""
        frame = self.page.find("iframe.shown")
        self.page.driver.switch_to.frame(frame)
        self.page.find("[role=status]", "Connected")
        self.page.axe()
        self.page.driver.switch_to.default_content()
        self.page.inspect(name)
        self.page.driver.switch_to.frame(frame)

    def test_keys_and_text_reach_the_screen_of_a_vm(self) -> None:
        make_echo_vm(self.env, 1600)
        self.addCleanup(self.remove, "qemu", 1600)
        self.page.open("/guest/1600/summary")
        self.page.press("Console", "#content")
        self.enter_frame("console-vm")
        with Terminal(self.env.rest, self.env.path("qemu", 1600)) as serial:
            serial.type("~")
            serial.expect("~")
            self.page.click("canvas")
            self.page.keys("hello")
            serial.expect("hello")
            self.page.press("Type text")
            self.page.fill("textarea", "Zy?")
            self.page.choose("[name=layout]", "de")
            self.page.shot("console-type-text")
            self.page.press("Type")
            serial.expect("Yz_")  # the BIOS has the US layout
            self.page.press("Keys")
            self.page.press("Tab")
            serial.expect("\t")

    def test_the_terminal_of_a_container_comes_back_after_a_lost_connection(self) -> None:
        self.env.make_ct(1601, cmode="shell")
        self.addCleanup(self.remove, "lxc", 1601)
        self.page.open("/guest/1601/console")
        self.enter_frame("console-ct")
        self.page.find(".xterm-rows", "#")
        self.page.click(".xterm-screen")
        self.page.keys("echo sum$((6 * 7))", Keys.ENTER)
        self.page.find(".xterm-rows", "sum42")
        self.page.find(".console-tools", "Ctrl+Alt+G leaves")
        chord = ActionChains(self.page.driver).key_down(Keys.CONTROL).key_down(Keys.ALT)
        chord.send_keys("g").key_up(Keys.ALT).key_up(Keys.CONTROL).perform()
        self.page.find(".console-tools :focus")
        self.env.wait_restarted(self.env.kill("api-gateway"), 60)
        self.page.wait("a new prompt", lambda: self.page.text(".xterm-rows").partition("sum42")[2].count("#") > 1)
        self.page.find("[role=status]", "Connected")

    def test_the_shell_of_a_node_asks_for_a_login(self) -> None:
        self.page.open(f"/node/{self.env.name}/shell")
        self.enter_frame("console-node")
        self.page.find(".xterm-rows", "login:")
