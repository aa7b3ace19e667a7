"""What belongs to a guest and not to its id, and changes that meet those of a colleague. Guest ids 7500 to 7519."""
from action_base import ROW, GuestCase


class Identities(GuestCase):
    def replace(self, vmid: int, name: str) -> None:
        self.remove("qemu", vmid)
        self.add_vm(vmid, name)
        self.page.find(".tree", name)

    def test_a_successor_has_neither_the_tick_nor_the_draft_nor_the_tasks(self) -> None:
        page = self.page
        self.add_vm(7500, "heir-old")
        page.go("/guest/7500?edit=notes")
        page.fill("[name=description]", "For the old one")
        self.select_all("heir-", 1)
        page.find(".selection")
        self.replace(7500, "heir-new")
        page.find(ROW, "heir-new")
        self.assertEqual(page.all(f".selection, {ROW} :checked"), [])
        page.go("/guest/7500?edit=notes")
        self.assertEqual(page.find("[name=description]").get_attribute("value"), "")
        page.go("/guest/7500/tasks")
        page.find("td", "Create")
        self.assertEqual([cell.text for cell in page.all("#content td:first-child")], ["Create"])

    def test_a_question_and_a_retry_spare_a_successor(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7501, "asked-old")
        self.select_all("asked-", 1)
        self.act_on_selection("Delete")
        page.read_preview()
        rest.put(self.env.path("qemu", 7501, "config"), protection=1)
        page.agree("Delete", "asked-old")
        page.find(".notice.failed", "Retry")
        rest.put(self.env.path("qemu", 7501, "config"), protection=0)
        self.replace(7501, "asked-new")
        page.press("Retry")
        page.find(".notice.failed", "Another guest has the id 7501")
        self.select_all("asked-", 1)
        self.act_on_selection("Delete")
        page.read_preview()
        self.replace(7501, "asked-third")
        page.agree("Delete", "asked-new")
        page.find(".notice.failed", "asked-new (7501): This guest no longer exists")
        self.assertEqual(self.config(7501)["name"], "asked-third")

    def test_a_draft_and_an_undo_keep_the_change_of_a_colleague(self) -> None:
        page, config = self.page, self.env.path("qemu", 7502, "config")
        self.add_vm(7502, "shared-notes", description="first", tags="batch;web")
        page.go("/guest/7502?edit=notes")
        page.fill("[name=description]", "mine")
        self.select_all("shared-notes", 1)
        self.env.rest.put(config, description="theirs")
        page.go("/guest/7502?edit=notes")
        page.find("form .note", "theirs")
        page.find("form [type=submit][aria-disabled]")
        page.inspect("draft-conflict")
        page.press("Replace it with mine")
        page.press("Save", "form")
        page.wait("the notes", lambda: self.config(7502)["description"].strip() == "mine")

        page.keep_notices()
        page.go("/guests?q=shared-notes")
        self.act_on_selection("Change tags")
        page.fill("dialog [name=removeTags]", "Batch")
        page.press("Save")
        page.find(".notice", "Change tags")
        self.assertEqual(self.config(7502)["tags"], "web")
        self.env.rest.put(config, tags="web;urgent")
        page.click(".notice:last-child button", "Undo")
        page.find(".notice.failed", "before your change they were “batch, web”")
        self.assertEqual(set(self.config(7502)["tags"].split(";")), {"web", "urgent"})
