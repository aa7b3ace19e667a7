"""Snapshots and clones. Guest ids 1700 to 1709."""
from support.browser import BrowserCase


class Snapshots(BrowserCase):
    def test_a_snapshot_is_taken_and_the_guest_is_cloned(self) -> None:
        rest, page = self.env.rest, self.page
        rest.wait(rest.post(self.env.path("qemu"), vmid=1700, name="snap-source", memory=64))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", 1700))))
        page.go("/guest/1700/snapshots?add=1")
        page.fill(".side-panel [name=snapname]", "before-update")
        page.press("Take a snapshot", ".side-panel")
        page.gone(".side-panel")
        page.find(".timeline b", "before-update")
        page.inspect("snapshots")
        page.go("/guest/1700/snapshots?action=clone")
        page.fill(".side-panel [name=newid]", "1701")
        page.fill(".side-panel [name=name]", "snap-clone")
        page.press("Clone", ".side-panel")
        page.wait("the clone",
                  lambda: any(row["vmid"] == 1701 and "lock" not in row for row in rest.get(self.env.path("qemu"))))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", 1701))))
        self.assertEqual(rest.get(self.env.path("qemu", 1701, "config"))["name"], "snap-clone")
