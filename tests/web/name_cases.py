"""Display names, files in any script, and what the page cannot know. Guest ids 7810 to 7819."""
import pathlib
from urllib.parse import quote

from action_base import ROW, GuestCase
from selenium.webdriver.common.keys import Keys


class Names(GuestCase):
    def test_a_display_name_stands_for_the_name(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7810, "payments")
        page.go("/guests?q=payments")
        page.find(ROW, "payments")
        rest.put(self.env.path("qemu", 7810, "config"), **{"display-name": "결제 서버"})
        page.find(ROW, "결제 서버")
        page.go("/guest/7810/snapshots?add=1")
        page.find(".head", "payments")
        page.fill("[name=snapname]", "전")
        page.find(".input-error", "Begin with a letter")
        page.fill("[name='display-name']", "업그레이드 전")
        page.inspect("snapshot-names")
        page.fill("[name=snapname]", "before")
        page.click(".side-panel [type=submit]")
        page.find(".timeline-now", "based on 업그레이드 전")
        rest.put(self.env.path("qemu", 7810, "config"), delete="display-name")
        page.find("h1", "payments")

    def test_a_tag_in_another_script_is_not_sent(self) -> None:
        page = self.page
        self.add_vm(7812, "tagged")
        page.go("/guests?q=tagged")
        page.press("Actions: tagged")
        page.press("Change tags")
        page.fill("[name=addTags]", "웹" + Keys.ENTER)
        page.find("dialog :invalid")
        page.find("dialog", "Tags take A–Z")
        page.fill("[name=addTags]", "web v1.2" + Keys.ENTER)
        page.wait("the tags", lambda: self.config(7812).get("tags") == "v1.2;web")

    def test_an_upload_keeps_its_letters(self) -> None:
        page, rest = self.page, self.env.rest
        file = pathlib.Path(self.env.folder, "설치 디스크.iso")
        file.write_bytes(bytes(1 << 16))
        page.go("/storage/local/iso")
        page.press("Upload")
        page.find("[name=file]").send_keys(str(file))
        page.press("Upload", ".side-panel")
        page.find("td", "설치_디스크.iso")
        rest.wait(rest.delete(self.env.path("storage", "local", "content", quote("local:iso/설치_디스크.iso"))))

    def test_a_user_learns_why_no_backups_are_listed(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7811, "rented")
        rest.post("/access/users", userid="tenant@pve", password="a long password")
        self.addCleanup(rest.delete, "/access/users/tenant@pve")
        rest.put("/access/acl", path="/vms/7811", users="tenant@pve", roles="PVEVMUser")
        page.log_in("tenant@pve", "a long password")
        page.go("/guest/7811/snapshots")
        page.find(".note", "Datastore.Audit")
        self.assertNotIn("or backup yet", page.text("#content"))
        page.inspect("backups-unlisted")
