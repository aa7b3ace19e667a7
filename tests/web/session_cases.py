"""Consoles that stay open, and their tools. Guest ids 7200 to 7299."""
import pathlib

from action_base import GuestCase
from selenium.webdriver.common.keys import Keys

PICTURE = """
const canvas = document.querySelector('canvas');
return canvas?.width > 0 && canvas.getContext('2d').getImageData(0, 0, canvas.width, 64).data
    .some((value, index) => index % 4 < 3 && value > 0);
"""


class Sessions(GuestCase):
    def enter(self) -> None:
        self.leave()
        self.page.driver.switch_to.frame(self.page.find("iframe.shown"))

    def leave(self) -> None:
        self.page.driver.switch_to.default_content()

    def inspect(self, name: str) -> None:
        self.page.axe()
        self.leave()
        self.page.inspect(name)
        self.enter()

    def test_a_terminal_survives_other_places_and_a_stop(self) -> None:
        page = self.page
        self.add_container(7200, "kept")
        page.go("/guest/7200/console")
        self.enter()
        page.find(".xterm-rows", "#")  # the template's getty
        page.keys("mark=$((6 * 7)); echo is$mark", Keys.ENTER)
        page.find(".xterm-rows", "is42")
        self.leave()
        page.go(f"/node/{self.env.name}/shell")
        page.find(".work .chip", f"Shell of {self.env.name}")
        page.press("Guests", ".top")
        page.gone("iframe.shown")
        page.inspect("consoles-in-foot")
        page.press("Console of kept", ".work")
        self.enter()
        page.keys("echo still$mark", Keys.ENTER)
        page.find(".xterm-rows", "still42")
        page.press("Power")
        page.press("Stop now")
        page.press("Stop now")
        page.find(".console-hint", "Stop, by admin@pve")
        page.find(".xterm-rows", "still42")
        self.inspect("console-stopped")
        page.press("Start")
        page.find("[role=status]", "Connected")
        page.find(".xterm-rows", "still42")
        self.leave()
        page.press(f"End the session: Shell of {self.env.name}")
        page.find("dialog", "may end with it")
        page.press("End the session")
        page.wait("one frame", lambda: len(page.all("iframe")) == 1)
        self.enter()
        page.find(".xterm-rows", "still42")

    def test_a_silent_terminal_offers_a_shell(self) -> None:
        page = self.page
        self.add_container(7210, "silent", entrypoint="/bin/init")  # busybox's own init has no getty
        page.go("/guest/7210/console")
        self.enter()
        page.find(".console-hint", "The terminal is silent")
        self.inspect("console-silent")
        page.press("Use a root shell")
        page.press("Switch and restart")
        page.find(".xterm-rows", "#", 120)
        self.assertEqual(self.config(7210, "lxc")["cmode"], "shell")

    def test_an_own_window_has_the_name_the_power_and_the_cd(self) -> None:
        page, rest = self.page, self.env.rest
        image, volume = pathlib.Path(self.env.folder, "tools.iso"), "local:iso/tools.iso"
        image.write_bytes(bytes(1 << 20))
        rest.wait(rest.upload(self.env.name, "local", "iso", str(image)))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("storage", "local", "content", volume))))
        self.add_vm(7220, "windowed", ide2="none,media=cdrom")
        page.open(f"/console.html?node={self.env.name}&type=qemu&vmid=7220")
        page.find("h1", "windowed (7220)")
        page.press("Start")
        page.wait("the text of the BIOS", lambda: page.run(PICTURE))
        page.press("Change the CD")
        page.choose("[name=ide2]", volume)
        page.inspect("console-cd")
        page.press("Change")
        page.find(".notice", "Change the CD: done")
        self.assertIn(volume, self.config(7220)["ide2"])
        page.inspect("console-window")
        rest.wait(rest.post(self.env.path("qemu", 7220, "status", "stop")))
        page.find(".console-hint", "not running")
        self.assertTrue(page.run(PICTURE))
        page.inspect("console-window-stopped")
