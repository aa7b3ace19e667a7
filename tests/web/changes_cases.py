"""The tabs "Changes", and undoing from them. Guest ids 7950 to 7959."""
from selenium.webdriver.common.keys import Keys
from support.forms import FormCase


class Changes(FormCase):
    def undo(self, text: str) -> None:
        self.page.act("undo", lambda: self.page.all("li.change", text),
                      lambda entry: entry.find_element("css selector", "header button").click())
        self.page.find("dialog .change")
        self.page.read_preview()

    def test_a_setting_is_undone_unless_it_changed_again(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7950, name="shop", cores=1, scsi0="local:0.01,format=qcow2")
        rest.wait(rest.post(self.env.path("qemu", 7950, "snapshot"), snapname="installed"))
        for settings in ({"cores": 2, "onboot": 1}, {"cipassword": "hunter2"}, {"cores": 37}):
            rest.put(self.env.path("qemu", 7950, "config"), **settings)
        page.open("/guest/7950/tasks")
        page.click("nav a", "Changes")
        page.find("li.change ins", "hidden")
        page.find("li.change", "Snapshot taken: installed")
        page.inspect("changes-guest")
        self.undo("37")
        page.inspect("changes-undo")
        page.press("Undo", "dialog")
        page.find("li.change del", "37")
        self.assertEqual(self.config(7950)["cores"], 2)
        older = page.find("li.change", "Start with the node")
        self.assertEqual(older.find_element("css selector", "header button").get_attribute("aria-disabled"), "true")

        rest.put(self.env.path("qemu", 7950, "config"), delete="scsi0")
        rest.wait(rest.delete(self.env.path("qemu", 7950, "snapshot", "installed")))
        rest.put(self.env.path("qemu", 7950, "config"), delete="unused0")
        page.open("/guest/7950/changes")
        self.undo("order=scsi0")
        page.find("dialog li", "vm-7950-disk-0.qcow2 was deleted")
        page.find("dialog button:disabled", "Undo")

    def test_rows_and_the_datacenter_show_their_changes(self) -> None:
        rest, page = self.env.rest, self.page
        rest.post("/access/users", userid="changed@pve", comment="first")
        self.addCleanup(rest.delete, "/access/users/changed@pve")
        rest.put("/access/users/changed@pve", comment="second")
        rest.post("/pools", poolid="changed", comment="for a while")
        page.open("/access/users")
        self.act_on("changed@pve", "Changes")
        page.find(".side-panel li.change ins", "second")
        page.inspect("changes-user")
        for address, text in (("/pools/changed", "for a while"), ("/storage/local", "Created")):
            page.open(address)
            page.click("nav a", "Changes")
            page.find("li.change", text)
        rest.delete("/pools", poolid="changed")

        rules = self.env.path("firewall", "rules")
        rest.post(rules, type="in", action="ACCEPT", proto="tcp", dport=7950, comment="shop")
        self.addCleanup(rest.delete, f"{rules}/0")
        rest.put(f"{rules}/0", dport=7951)
        page.open(f"/node/{self.env.name}/firewall?part=rules")
        self.act_on("rule 0", "Changes")
        self.undo("7951")
        page.press("Undo", "dialog")
        page.find(".side-panel li.change del", "7951")
        page.inspect("changes-rule")
        self.assertEqual(rest.get(f"{rules}/0")["dport"], "7950")

        page.open("/changes")
        page.find("li.change .tag", "deleted later")
        page.inspect("changes-datacenter")
        page.click("li.change a", f"Node {self.env.name}")
        page.find("nav [aria-current]", "Changes")
        page.open("/changes")
        page.choose("[name=area]", "access")
        page.gone("li.change", "7951")
        page.find("li.change", "User changed@pve")
        page.fill("[name=user]", "nobody@pve" + Keys.ENTER)
        page.find(".changes", "No changes are recorded")

    def test_a_deleted_job_returns_and_an_entry_is_blanked(self) -> None:
        rest, page = self.env.rest, self.page
        rest.post("/cluster/backup", id="undone", schedule="2200-01-01", all=1, comment="swordfish")
        rest.delete("/cluster/backup/undone")
        page.open("/storage")
        page.go("/changes")
        self.undo("swordfish")
        page.inspect("changes-undo-deletion")
        page.driver.back()
        page.gone("dialog")
        page.driver.forward()
        self.undo("swordfish")
        page.press("Undo", "dialog")
        page.wait("the job", lambda: "undone" in [job["id"] for job in rest.get("/cluster/backup")])
        self.addCleanup(rest.delete, "/cluster/backup/undone")
        page.wait("its entry", lambda: len(page.all("li.change", "swordfish")) == 3)
        page.press("More", "li.change")
        page.press("Erase the values")
        page.press("Erase the values", "dialog")
        page.find("li.change .tag", "values erased")
        page.inspect("changes-blanked")
        self.assertEqual(len(page.all("li.change", "swordfish")), 2)
