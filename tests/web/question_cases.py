"""The questions before a loss. Guest ids 7910 to 7919."""
from action_base import GuestCase


class Questions(GuestCase):
    def test_a_guest_that_the_question_lists_as_refused_stays(self) -> None:
        page, rest = self.page, self.env.rest
        for vmid in (7910, 7911, 7912):
            self.add_vm(vmid, f"chosen-{vmid}", scsi0="local:0.004", protection=int(vmid == 7911))
        self.select_all("chosen-", 3)
        self.act_on_selection("Delete")
        text = page.read_preview()
        rest.put(self.env.path("qemu", 7911, "config"), protection=0)  # now the server would delete it
        self.assertIn("Delete 2 guests?", text)
        self.assertNotIn("vm-7911-disk", text)
        self.assertIn("Refused", page.find(".guest-names li", "chosen-7911").text)
        page.inspect("delete-with-refusal")
        page.agree("Delete", "2")
        page.find(".notice", "2 guests: done")
        self.assertEqual({row["vmid"] for row in rest.get(self.env.path("qemu"))} & {7910, 7911, 7912}, {7911})

    def test_a_disk_grows_once_and_asks_before_it_outgrows_its_storage(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7913, "growing", scsi0="local:1,format=qcow2")
        page.open("/guest/7913/hardware?action=grow&for=scsi0")
        page.fill("[name=growth]", "1023999")
        page.find(".side-panel .note", "has only")
        page.find(".side-panel dt", "Free on local")
        page.press("Grow", "form")
        page.find("dialog", "Grow scsi0 to")
        page.inspect("grow-question")
        page.press("Cancel")
        page.fill("[name=growth]", "2")
        page.wait("both sizes", lambda: [item.text for item in page.all(".side-panel dd")][:2] == ["1.0 GiB", "3.0 GiB"])
        page.inspect("grow")
        page.run("const plain = fetch; window.fetch = (url, options) => plain(url, options).then((answer) =>"
                 "String(url).endsWith('/resize') ? Promise.reject(new Error('lost')) : answer)")
        page.press("Grow", "form")
        page.find(".form-problems")
        page.find(".side-panel .note", "already grown to 3.0 GiB")
        page.click(".side-panel summary", "As a command")
        self.assertRegex(page.find(".side-panel pre").text, r" 3G\b")
        self.assertIn("size=3G", rest.get(self.env.path("qemu", 7913, "config"))["scsi0"])

    def test_the_questions_about_the_own_account_say_so(self) -> None:
        page, rest = self.page, self.env.rest
        for user in ("myself@pve", "colleague@pve"):
            rest.post("/access/users", userid=user, password=self.env.password)
            self.addCleanup(rest.delete, f"/access/users/{user}")
            rest.put("/access/acl", path="/", users=user, roles="Administrator")
        page.log_in("myself@pve", self.env.password)
        for user, is_self in (("colleague@pve", False), ("myself@pve", True)):
            page.open(f"/access/users?edit={user}")
            page.find(".side-panel [name=email]")
            self.assertEqual("This is you" in page.text(".side-panel"), is_self)
            page.press(f"Actions for {user}")
            page.press("Delete")
            self.assertEqual("This is you" in page.read_preview(), is_self)
            page.inspect("delete-account")
            page.open(f"/access/permissions?q={user}")
            page.click("td button[aria-label^='Actions for']")
            page.press("Remove")
            self.assertEqual("This is you" in page.find("dialog").text, is_self)
            page.inspect("remove-role")
