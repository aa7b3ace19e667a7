"""The bin. Guest ids 7980 to 7989."""
import os

from support.forms import FormCase


class Bin(FormCase):
    def test_one_button_turns_it_on_and_one_brings_a_guest_back(self) -> None:
        rest, page = self.env.rest, self.page
        rest.put("/cluster/options", bin=0)
        self.addCleanup(rest.put, "/cluster/options", bin=0)
        folder = os.path.join(self.env.folder, "roomy")  # the bin keeps nothing on a disk that is almost full
        self.env.run("sh", "-c", f"mkdir {folder} && mount -t tmpfs -o size=256M,mode=755 none {folder}")
        self.addCleanup(self.env.run, "umount", "-l", folder)
        rest.post("/storage", storage="roomy", type="dir", path=folder, content="images")
        self.addCleanup(rest.delete, "/storage/roomy", force=1)
        page.open("/bin")
        page.press("Keep deleted guests for 3 days")
        page.find("p", "stays here for 3 days")
        rest.put("/cluster/options", delete="bin")

        for vmid, name in ((7980, "gone"), (7981, "shop")):
            rest.wait(rest.post(self.env.path("qemu"), vmid=vmid, name=name, scsi0="roomy:0.01"))
            rest.wait(rest.delete(self.env.path("qemu", vmid)))
        page.open("/bin")
        page.find("p", "stays here for 3 days")
        page.find("td", "shop (7981)")
        page.inspect("bin")
        page.press("Bring it back")
        page.gone("td", "shop (7981)")
        page.find(".notice", "done")
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", 7981), **{"for-good": 1})))
        self.assertIn("vm-7981-disk-0", self.config(7981)["scsi0"])
        page.go("/tasks")
        page.find("td", "Delete · gone (7980)")
        page.go("/changes")
        page.find("li.change", "Brought back from the bin")
        page.go("/bin")
        page.press("Delete gone (7980) for good")
        self.assertIn("vm-7980-disk-0", page.read_preview())
        page.agree("Delete for good", "7980")
        page.wait("the empty bin", lambda: "The bin is empty" in page.text())
