"""The form that adds a storage, against a real iSCSI target, and the summary of a storage."""
from pathlib import Path

from support import iscsi
from support.forms import FormCase
from support.plugins import install_plugins


class StorageForm(FormCase):
    def test_a_scan_finds_the_target_of_a_storage_without_content(self) -> None:
        page = self.page
        page.go("/storage?add=iscsi")
        page.fill("form [name=storage]", "san")
        page.fill("form [name=portal]", iscsi.PORTAL)
        page.press("Search", "form")
        page.find("form .note-bad", "127.0.0.1")
        page.inspect("storage-scan-failed")
        target = iscsi.Target(self.env)
        self.addCleanup(target.down)
        target.up()
        page.press("Search", "form")
        page.wait("the target", lambda: page.find("form [name=target]").get_attribute("value") == iscsi.TARGET)
        page.click("form label", "No content")
        page.inspect("storage-scan")
        page.click("form summary", "Advanced")
        page.click("form [name=disable]")  # a login needs the kernel's initiator
        self.submit("Add")
        self.addCleanup(self.env.rest.delete, "/storage/san", force=1)
        self.assertEqual(self.env.rest.get("/storage/san")["content"], "none")


class StorageSummary(FormCase):
    def wait_for_facts(self, storage: str, **expected: str) -> None:
        def read() -> dict[str, str]:
            return dict(self.page.run("return [...document.querySelectorAll('dt')].map("
                                      "(name) => [name.textContent, name.nextElementSibling.textContent])"))
        self.page.go(f"/storage/{storage}")
        self.page.wait(f"{expected} of {storage}", lambda: expected.items() <= read().items())

    def test_a_storage_shows_its_capabilities_and_its_health(self) -> None:
        env, page, folder = self.env, self.page, Path(self.env.folder, "summary")
        install_plugins(env.node.state_dir)
        folder.mkdir()
        for program in ("strict", "group"):
            env.rest.post("/storage", storage=program, type="plugin", program=program, path=str(folder),
                          shared=int(program == "group"))
            self.addCleanup(env.rest.delete, f"/storage/{program}", force=1)
        self.wait_for_facts("group", **{"Shared": "Yes", "Snapshots": "No", "Linked clones": "No"})
        self.wait_for_facts("strict", **{"Shared": "No", "Snapshots": "Yes", "Linked clones": "Yes"})
        self.assertEqual(page.all("#content .note-warn"), [])
        (folder / "warnings").write_text("the thin pool is 85 % full")
        page.find("#content .note-warn", "the thin pool is 85 % full")
        page.inspect("storage-warning")
        folder.rename(f"{folder}.away")
        page.find("#content .note-warn", "does not exist")
        page.gone("dt", "Linked clones")
