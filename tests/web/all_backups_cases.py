"""The list of all backups, and the ways to a deleted guest. Guest ids 7990 to 7999, and 9000 to 9299."""
import pathlib
import shutil

from selenium.webdriver.common.keys import Keys
from support.forms import FormCase


class AllBackups(FormCase):
    def setUp(self) -> None:
        super().setUp()
        self.folder = pathlib.Path(self.env.node.state_dir, "saved")
        self.env.rest.post("/storage", storage="saved", type="dir", path=self.folder, content="backup")
        self.addCleanup(shutil.rmtree, self.folder)
        self.addCleanup(self.env.rest.delete, "/storage/saved", force=1)

    def make_saved_vm(self, vmid: int, name: str) -> None:
        rest = self.env.rest
        rest.wait(rest.post(self.env.path("qemu"), vmid=vmid, name=name, memory=64, scsi0="local:0.01", net0="virtio"))
        rest.wait(rest.post(self.env.path("vzdump"), vmid=vmid, storage="saved"))

    def test_the_notice_the_search_and_changes_lead_to_a_deleted_guest(self) -> None:
        page = self.page
        self.make_saved_vm(7990, "ledger")
        net0 = self.config(7990)["net0"]
        page.open("/guest/7990")
        page.keep_notices()
        page.press("More", ".head")
        page.press("Delete")
        page.read_preview()
        page.agree("Delete")
        page.click(".notice a", "Bring it back")
        page.find("h2", "ledger (7990)")
        page.inspect("deleted-guest")

        page.go("/storage/saved/backup")
        page.find("td", "ledger (7990)")
        page.go("/changes")
        page.click(".change a", "Bring it back")
        page.find(".side-panel h2", "ledger (7990)")
        page.find(".side-panel form")
        page.inspect("bring-back")

        page.go("/")
        page.keys("/")
        page.keys("ledg")
        page.find("[role=option]", "Deleted guest")
        page.keys(Keys.ENTER)
        page.press("Bring it back as 7990")
        self.addCleanup(self.destroy, "qemu", 7990)
        page.find(".notice", "Bring ledger (7990) back")
        page.find("h1", "ledger")
        page.wait("the restore", lambda: "lock" not in self.config(7990))
        self.assertEqual(self.config(7990)["net0"], net0)

    def test_a_tenant_brings_its_last_guest_back(self) -> None:
        rest, page = self.env.rest, self.page
        rest.post("/pools", poolid="saver")
        self.addCleanup(rest.delete, "/pools/saver")
        rest.post("/access/users", userid="saver@pve", password=self.env.password)
        self.addCleanup(rest.delete, "/access/users/saver@pve")
        for path, roles in (("/pool/saver", "PVEVMAdmin,PVEPoolUser"), ("/storage", "PVEDatastoreUser"),
                            ("/sdn", "PVESDNUser")):
            rest.put("/access/acl", path=path, users="saver@pve", roles=roles)
        for vmid, name in ((7993, "mine"), (7994, "theirs")):
            self.make_saved_vm(vmid, name)
            if name == "mine":
                rest.put("/pools/saver", vms=vmid)
            self.destroy("qemu", vmid)
        page.log_in("saver@pve", self.env.password)
        page.click("a", "All backups")
        page.find("td", "mine (7993)")
        self.assertNotIn("7994", page.text("#content"))
        page.inspect("all-backups-tenant")
        page.press("Bring it back")
        self.addCleanup(self.destroy, "qemu", 7993)
        page.find(".notice", "Bring mine (7993) back: done")
        page.gone("td .tag")

    def test_a_long_list_with_a_reused_id_and_a_silent_storage(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_saved_vm(7991, "billing-old")
        self.destroy("qemu", 7991)
        self.make_saved_vm(7991, "billing-new")
        self.addCleanup(self.destroy, "qemu", 7991)
        for vmid in range(9000, 9300):
            for day in range(10, 20):
                (self.folder / "dump" / f"vzdump-qemu-{vmid}-2026_01_{day}-00_00_00.vma").touch()
        rest.post("/storage", storage="away", type="dir", path=self.folder / "away", content="backup", disable=1)
        self.addCleanup(rest.delete, "/storage/away", force=1)

        page.open("/backup-jobs")
        page.click("a", "All backups")
        page.find(".note", "The backups on away")
        page.find("td", "10 or more")
        page.gone("td", "VM 9299")
        page.inspect("all-backups")
        page.fill("input.filter", "9299")
        page.find("td", "VM 9299")
        page.fill("input.filter", "billing")
        page.press("billing-new (7991)")
        page.find(".side-panel td", "saved")
        page.inspect("all-backups-guest")

        page.click("td a", "Bring it back")
        page.find(".side-panel .note", "Another guest has the id 7991 now")
        page.fill(".side-panel [name=newid]", "7992")
        page.inspect("all-backups-reused")
        page.press("Bring it back", ".side-panel")
        self.addCleanup(self.destroy, "qemu", 7992)
        page.find("td", "restored under another id")
        page.wait("the restore", lambda: "lock" not in self.config(7992))
        self.assertEqual([self.config(vmid)["name"] for vmid in (7991, 7992)], ["billing-new", "billing-old"])
