"""What the cases for actions, the foot and the list share."""
from typing import Any

from support.browser import BrowserCase

ROW = ".guest:not(.heads)"


class GuestCase(BrowserCase):
    """Removes the guests that a case has made."""

    def status(self, vmid: int, kind: str = "qemu") -> str:
        return self.env.rest.get(self.env.path(kind, vmid, "status", "current"))["status"]

    def config(self, vmid: int, kind: str = "qemu") -> dict[str, Any]:
        return self.env.rest.get(self.env.path(kind, vmid, "config"))

    def remove(self, kind: str, vmid: int) -> None:
        rest = self.env.rest
        self.page.driver.switch_to.default_content()
        if all(row["vmid"] != vmid for row in rest.get(self.env.path(kind))):
            return
        if self.status(vmid, kind) != "stopped":
            rest.wait(rest.post(self.env.path(kind, vmid, "status", "stop"), **{"overrule-shutdown": 1}))
        rest.wait(rest.delete(self.env.path(kind, vmid)))

    def add_vm(self, vmid: int, name: str, **more: Any) -> None:
        """The VM has no operating system, so it ignores a shutdown."""
        self.env.rest.wait(self.env.rest.post(self.env.path("qemu"), vmid=vmid, name=name, memory=64, **more))
        self.addCleanup(self.remove, "qemu", vmid)

    def add_container(self, vmid: int, name: str, **more: Any) -> None:
        self.addCleanup(self.remove, "lxc", vmid)
        self.env.make_ct(vmid, hostname=name, **more)

    def select_all(self, word: str, count: int) -> None:
        self.page.go(f"/guests?q={word}")
        self.page.wait(f"{count} rows", lambda: len(self.page.all(ROW)) == count)
        self.page.click("[aria-label='Select all']")

    def act_on_selection(self, action: str) -> None:
        self.page.press("More", ".selection")
        self.page.press(action)
