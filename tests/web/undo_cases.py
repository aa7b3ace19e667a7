"""Confirmations that bind, the undo of actions, the ways back from the bin, and new tenants. Guest ids 7930 to 7939."""
import os

from support.forms import FormCase
from support.rest import Rest

PASSWORD = "a long password"


class BinCase(FormCase):
    def setUp(self) -> None:
        super().setUp()
        rest, folder = self.env.rest, os.path.join(self.env.folder, "spacious")  # the bin keeps nothing on a full disk
        self.env.run("sh", "-c", f"mkdir -p {folder} && mount -t tmpfs -o size=256M,mode=755 none {folder}")
        self.addCleanup(self.env.run, "umount", "-l", folder)
        rest.post("/storage", storage="spacious", type="dir", path=folder, content="images,backup")
        self.addCleanup(rest.delete, "/storage/spacious", force=1)
        rest.put("/cluster/options", bin=3)
        self.addCleanup(lambda: rest.get("/cluster/bin") and rest.wait(rest.delete("/cluster/bin", all=1)))
        self.addCleanup(rest.put, "/cluster/options", bin=0)

    def ids(self) -> list[int]:
        return sorted(int(row["vmid"]) for row in self.env.rest.get(self.env.path("qemu")) if 7930 <= int(row["vmid"]) < 7940)

    def spacious_files(self) -> list[str]:
        return [row["volid"] for row in self.env.rest.get(self.env.path("storage", "spacious", "content"))]

    def save(self, vmid: int) -> str:
        rest = self.env.rest
        rest.wait(rest.post(self.env.path("vzdump"), vmid=vmid, storage="spacious"))
        return str(rest.get(self.env.path("storage", "spacious", "content"), content="backup", vmid=vmid)[0]["volid"])

    def ask_to_delete(self, vmid: int) -> str:
        self.page.open(f"/guest/{vmid}")
        self.page.keep_notices()
        self.page.press("More", ".head")
        self.page.press("Delete")
        return self.page.read_preview()


class Confirmations(BinCase):
    def test_a_deletion_that_would_lose_more_than_its_question_said_asks_again(self) -> None:
        rest, page = self.env.rest, self.page
        rest.wait(rest.post(self.env.path("qemu"), vmid=7930, name="bound", scsi0="spacious:0.01"))
        self.assertNotIn("Lost for good", self.ask_to_delete(7930))
        rest.put("/cluster/options", bin=0)
        page.agree("Delete")
        page.find("dialog", "something has changed since you agreed")
        self.assertIn("Lost for good", page.read_preview())
        page.inspect("question-again")
        page.press("Cancel", "dialog")
        page.press("Retry")
        page.find("dialog", "Delete · bound (7930)")
        self.assertEqual(self.ids(), [7930])
        page.agree("Delete", "bound")
        page.find(".notice", "done")
        self.assertEqual(self.ids(), [])

    def test_the_deletion_of_a_row_is_bound_too(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7931, scsi0="spacious:0.01")
        volid = self.save(7931)
        page.open("/storage/spacious/backup")
        page.click("td [aria-label^='Actions for']")
        page.press("Delete")
        self.assertIn("Can be brought back", page.read_preview())
        rest.put("/cluster/options", bin=0)
        page.agree("Delete")
        page.find("dialog", "Lost for good")
        page.press("Cancel", "dialog")
        page.find(".notice.failed", "nothing was changed")
        self.assertIn(volid, self.spacious_files())


class Undo(BinCase):
    def test_the_notice_of_a_deletion_brings_the_guest_back(self) -> None:
        self.make_vm(7932, scsi0="spacious:0.01")
        before = self.config(7932)
        self.ask_to_delete(7932)
        self.page.agree("Delete")
        self.page.press("Undo", ".notice")
        self.page.find(".notice", "Undo · Delete · vm7932 (7932): done")
        self.assertEqual(self.config(7932), before)

    def test_the_notice_of_a_call_without_a_task_undoes_it_and_that_of_a_start_does_not(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7933)
        page.open("/guest/7933")
        page.keep_notices()
        page.press("Start", ".head")
        page.find(".notice", "done")
        rest.post("/pools", poolid="regretted", comment="still needed")
        self.addCleanup(rest.delete, "/pools", poolid="regretted")
        page.go("/pools")
        self.act_on("regretted", "Delete")
        page.press("Delete", "dialog")
        page.find(".notice button", "Undo")
        self.assertEqual(["regretted" in notice.text for notice in page.all(".notice", "Undo")], [True])
        page.press("Undo", ".notice")
        page.find("td", "still needed")

    def test_changes_takes_back_all_that_a_user_did(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7934, cores=1)
        self.make_vm(7935, scsi0="spacious:0.01")
        rest.post("/access/users", userid="runaway@pve", password=PASSWORD)
        self.addCleanup(rest.delete, "/access/users/runaway@pve")
        rest.put("/access/acl", path="/", users="runaway@pve", roles="PVEAdmin")
        runaway = Rest(self.env.node.url, self.env.ca)
        runaway.login("runaway@pve", PASSWORD)
        runaway.put(self.env.path("qemu", 7934, "config"), cores=2)
        rest.wait(runaway.delete(self.env.path("qemu", 7935)))
        page.open("/changes")
        page.find("li.change", "Moved into the bin")
        page.press("Undo all that a user or token did since…")
        page.fill(".side-panel [name=user]", "runaway@pve")
        page.inspect("changes-undo-all")
        page.press("Undo", ".side-panel")
        self.assertIn("guest/7935 returns from the bin", page.read_preview())
        page.agree("Undo")
        page.find(".notice", "done")
        self.assertEqual((self.ids(), self.config(7934)["cores"]), ([7934, 7935], 1))
        page.find("li.change .tag", "an undo")


class WaysBack(BinCase):
    def test_a_replaced_guest_takes_its_place_again_and_a_backup_returns(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7936, name="early", scsi0="spacious:0.01")
        volid = self.save(7936)
        rest.put(self.env.path("qemu", 7936, "config"), name="late")
        rest.wait(rest.post(self.env.path("qemu"), vmid=7936, archive=volid, force=1))
        rest.wait(rest.delete(self.env.path("storage", "spacious", "content", volid)))
        page.open("/bin")
        page.find("td", "late (7936) before a restore replaced it")
        page.find("td", f"Backup {volid}")
        page.inspect("bin-replaced")
        page.press("Put it back in place")
        page.press("Put it back in place", "dialog")
        page.find(".notice", "done")
        self.assertEqual((self.ids(), self.config(7936)["name"]), ([7936], "late"))
        page.find("td", "early (7936)")
        page.press("Bring it back")
        page.gone("td", f"Backup {volid}")
        page.wait("the backup", lambda: volid in self.spacious_files())


class Tenants(BinCase):
    def test_one_form_makes_a_tenant_who_clones_without_a_pool_and_destroys_nothing(self) -> None:
        rest, page = self.env.rest, self.page
        rest.post("/access/users", userid="neighbour@pve")
        self.addCleanup(rest.delete, "/access/users/neighbour@pve")
        rest.put("/access/acl", path="/sdn/zones/localnetwork/vmbr0", users="neighbour@pve", roles="PVESDNUser")
        page.open("/access/users")
        page.press("Set up a tenant")
        page.fill("[name=poolid]", "acme")
        page.fill("[name=password]", PASSWORD)
        page.click("[name=storage] [value=spacious]")
        page.choose("[name=bridge]", "vmbr0")
        page.fill("[name=max-memory]", "2G")
        page.inspect("tenant-form")
        self.submit("Set up")
        self.addCleanup(rest.delete, "/pools", poolid="acme")
        self.addCleanup(rest.delete, "/access/users/acme@pve")
        page.find(".notice", "other users can use this network")
        self.assertEqual(rest.get("/pools/acme")["max-memory"], 2048)

        self.make_vm(7937, pool="acme", scsi0="spacious:0.01")
        page.log_in("acme@pve", PASSWORD)
        page.open("/guest/7937?action=clone")
        page.fill("[name=newid]", "7938")
        self.assertEqual(page.all("[name=pool], [name=target]"), [])
        self.submit("Clone")
        page.find(".notice", "done")
        self.assertEqual(sorted(row["vmid"] for row in rest.get("/pools/acme")["members"]), [7937, 7938])
        self.ask_to_delete(7938)
        page.agree("Delete")
        page.find(".notice", "done")
        page.go("/bin")
        page.find("td [aria-label$='for good'][aria-disabled]")
        page.find("button[aria-disabled]", "Empty the bin")
