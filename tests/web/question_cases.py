"""The questions before a loss. Guest ids 7940 to 7949."""
from action_base import GuestCase


class Questions(GuestCase):
    def test_a_guest_that_the_question_lists_as_refused_stays(self) -> None:
        page, rest = self.page, self.env.rest
        for vmid in (7940, 7941, 7942):
            self.add_vm(vmid, f"chosen-{vmid}", scsi0="local:0.004", protection=int(vmid == 7941))
        self.select_all("chosen-", 3)
        self.act_on_selection("Delete")
        text = page.read_preview()
        rest.put(self.env.path("qemu", 7941, "config"), protection=0)  # now the server would delete it
        self.assertIn("Delete 2 guests?", text)
        self.assertNotIn("vm-7941-disk", text)
        self.assertIn("Refused", page.find(".guest-names li", "chosen-7941").text)
        page.inspect("delete-with-refusal")
        page.agree("Delete", "2")
        page.find(".notice", "2 guests: done")
        self.assertEqual({row["vmid"] for row in rest.get(self.env.path("qemu"))} & {7940, 7941, 7942}, {7941})
