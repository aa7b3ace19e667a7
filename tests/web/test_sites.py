#!/usr/bin/python3
"""Sites and recovery plans in the page. Two nodes with the fake hypervisor each have a guest 100."""
import contextlib
import os
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys
from support.browser import Browser
from support.deploy import Node
from support.forms import FormCase
from support.namespaces import isolate
from support.rest import ADMIN, Rest
from support.sites import fingerprint_of, link_sites, mirror_backups, wait_for_status
from support.testbed import Testbed
from support.wait import wait_for, wait_for_api

NEAR, FAR = 1, 2
ROW = ".guest:not(.heads)"
MARKUP = "<img src=x>"


class FakeNode(Node):
    def __init__(self, *arguments: Any, extra: dict[str, list[str]], **options: Any) -> None:
        super().__init__(*arguments, extra={**extra, "compute-agent": ["--driver", "fake"]}, **options)


class Sites(FormCase):
    bed: Testbed
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.bed = bed = Testbed(f"websites{os.getpid()}")
        bed.node_class = FakeNode
        cls.addClassCleanup(bed.down)
        bed.up(2)
        cls.rest = bed.rest(NEAR)
        for node, name in ((NEAR, "shop-near"), (FAR, "shop-far")):
            bed.rest(node).post("/storage", storage="local", type="dir", path="/srv/local", content="images,iso")
            cls.add_vm(node, 100, name, description=MARKUP)
        link_sites(bed)
        cls.page = Browser(cls.rest.url)
        cls.addClassCleanup(cls.page.quit)

    def setUp(self) -> None:
        self.page.log_in(ADMIN, self.bed.state["password"])
        self.page.press("Open or close b", ".tree")
        self.addCleanup(lambda: self.assertEqual(self.page.errors(), []))

    @classmethod
    def add_vm(cls, node: int, vmid: int, name: str, **more: Any) -> None:
        rest = cls.bed.rest(node)
        rest.wait(rest.post(f"/nodes/n{node}/qemu", vmid=vmid, name=name, memory=64, **more))

    def name_of(self, node: int, vmid: int = 100) -> str:
        return str(self.bed.rest(node).get(f"/nodes/n{node}/qemu/{vmid}/config")["name"])

    def status_of(self, node: int, vmid: int = 100) -> str:
        return str(self.bed.rest(node).get(f"/nodes/n{node}/qemu/{vmid}/status/current")["status"])

    @contextlib.contextmanager
    def lost_site(self) -> Iterator[None]:
        self.bed.power_off(FAR)
        try:
            yield
        finally:
            self.bed.power_on(FAR)
            wait_for_status(self.rest, "online")

    def stop_shops(self) -> None:
        for node in (NEAR, FAR):
            if self.status_of(node) != "stopped":
                self.bed.rest(node).wait(self.bed.rest(node).post(f"/nodes/n{node}/qemu/100/status/stop"))

    def select_shops(self) -> None:
        self.page.go("/guests?q=shop")
        self.page.wait("two rows", lambda: len(self.page.all(ROW)) == 2)
        self.page.click("[aria-label='Select all']")

    def test_a_site_is_invited_added_changed_and_removed(self) -> None:
        page = self.page
        page.press("Sites", ".tree")
        page.press("Invite another cluster")
        page.fill("form [name=name]", "watcher")
        page.press("Create the invitation")
        page.find(".secret")
        page.inspect("sites-invite")
        invitation = self.bed.rest(FAR).post("/cluster/sites/invitation", name="second", addresses=self.bed.address(FAR))
        page.press("Add", ".section-tools")
        page.fill("form [name=site]", "second")
        page.fill("form [name=invitation]", invitation)
        self.assertNotIn(invitation[-20:], page.run("return JSON.stringify([sessionStorage, localStorage])"))
        page.inspect("sites-add")
        self.submit("Add")
        page.find(".tree .site", "second")
        self.assertEqual([line.text.split()[0] for line in page.all(".tree .site")], ["b", "second", "Datacenter"])
        self.act_on("second", "Edit")
        page.fill("form [name=comment]", "The same cluster")
        self.submit()
        page.find("td", "The same cluster")
        page.inspect("sites")
        self.act_on("second", "Remove")
        page.press("Remove", "dialog")
        page.gone(".tree .site", "second")
        page.press("Site updates")
        page.find("td", "n2")
        page.press("Upgrade sites")
        page.inspect("sites-upgrade")

    def test_a_site_is_added_by_its_address_and_a_token(self) -> None:
        page = self.page
        page.go("/sites?add=1")
        page.click("form label", "Proxmox VE")
        token = self.bed.state["tokens"][str(FAR)]
        for name, text in (("site", "old"), ("addresses", self.bed.address(FAR)), ("token", token)):
            page.fill(f"form [name={name}]", text)
        page.press("Add", "form")
        page.find("form [role=alert]", "certificate")
        page.fill("form [name=fingerprints]", fingerprint_of(self.bed.rest(FAR)))
        self.submit("Add")
        self.addCleanup(self.rest.delete, "/sites/old")
        page.press("Open or close old", ".tree")
        page.find(".tree a[href='/site/old/guest/100']")
        self.bed.exec(NEAR, "sed", "-i", "s/^atoll: old/pve: old/",
                      f"{self.bed.node(NEAR).mount_point}/sites.cfg")
        for place, kept, hidden in (("tasks", "Cluster log", "Changes"), ("backup-jobs", "Replication", "Backup stores")):
            page.open(f"/site/b/{place}")
            page.find(".subtabs a", hidden)
            page.open(f"/site/old/{place}")
            page.find(".subtabs a", kept)
            page.gone(".subtabs a", hidden)

    def test_a_failed_backup_job_of_a_site_needs_attention(self) -> None:
        far = self.bed.rest(FAR)
        far.post("/storage", storage="closed", type="dir", path="/srv/closed", content="backup")
        self.addCleanup(far.delete, "/storage/closed")
        far.post("/cluster/backup", id="nightly", schedule="*:*", vmid=100, storage="closed")
        self.addCleanup(far.delete, "/cluster/backup/nightly")
        far.put("/storage/closed", disable=1)
        wait_for("a failed run", 180, lambda: "failed" in [run.get("result") for run in far.get("/cluster/backup-info/runs")])
        self.page.open("/")
        self.assertIn("Site b", self.page.find(".risks .note", "nightly").text)

    def test_forms_drafts_and_uploads_stay_at_their_site(self) -> None:
        page = self.page
        page.fill(".search input", "shop-far")
        page.find("#hits [aria-selected=true]", "b · 100")
        page.keys(Keys.ENTER)
        page.find(".site-mark", "Site b")
        page.find("#content", MARKUP)
        page.inspect("sites-guest")
        self.assertEqual(page.all("#content img, #content a[href^='/']:not([href^='/site/b/'], [href^='/docs/'])"), [])
        page.keep_notices()
        page.go("/site/b/guest/100/options?edit=name")
        page.fill("form [name=name]", "renamed")
        self.submit()
        self.assertEqual([self.name_of(NEAR), self.name_of(FAR)], ["shop-near", "renamed"])
        page.press("Undo")
        page.wait("the undo", lambda: self.name_of(FAR) == "shop-far")
        image = Path(self.enterContext(tempfile.TemporaryDirectory()), "far.iso")
        image.write_bytes(bytes(1 << 20))
        page.go("/site/b/storage/local/iso?action=upload")
        page.find("[name=file]").send_keys(str(image))
        self.submit("Upload")
        page.find("td", "far.iso")
        self.assertEqual(self.rest.get("/nodes/n1/storage/local/content", content="iso"), [])
        page.go("/site/b/pools?add=1")
        page.fill("form [name=poolid]", "draft")
        page.press("admin@pve")
        page.press("My account")
        page.wait("the local account", lambda: page.address() == "/me")
        page.go("/pools?add=1")
        self.assertEqual(page.find("form [name=poolid]").get_attribute("value"), "")

    def test_a_shell_opens_at_the_site_and_keeps_its_tab(self) -> None:
        page, driver = self.page, self.page.driver
        page.open("/site/b/node/n2/shell")
        driver.switch_to.frame(page.find("iframe.shown"))
        page.find(".xterm-rows", "n2 login:")
        driver.switch_to.default_content()
        page.find(".work .chip", "n2")
        first = driver.current_window_handle
        page.click(".tree a", "shop-near")
        driver.switch_to.window(page.wait("another tab", lambda: set(driver.window_handles) - {first}).pop())
        page.find("h1", "shop-near")
        driver.close()
        driver.switch_to.window(first)
        page.click(".work .chip button")
        page.click("dialog .bad")
        page.gone("iframe")

    def test_actions_reach_the_guests_of_both_sites(self) -> None:
        page = self.page
        self.addCleanup(self.stop_shops)
        self.select_shops()
        page.wait("two stopped guests", lambda: len(page.all(ROW, "stopped")) == 2)  # Start skips a guest that seems to run
        page.press("Start", ".selection")
        page.find(".notice", "Start · 2 guests")
        self.assertEqual([self.status_of(NEAR), self.status_of(FAR)], ["running"] * 2)
        page.gone(ROW, "stopped")
        page.inspect("sites-list")
        page.press("More", ".selection")
        page.find("[role=menu] [aria-disabled]", "Select guests of one site")
        page.press("Stop now")
        page.find("dialog", "shop-far (b/100)")
        page.press("Stop now", "dialog")
        page.find(".notice", "Stop now · 2 guests")
        self.assertEqual([self.status_of(NEAR), self.status_of(FAR)], ["stopped"] * 2)
        ActionChains(page.driver).context_click(page.find(".tree a", "shop-far")).perform()
        page.press("Delete")
        page.find("dialog", "shop-far (b/100)")
        self.assertEqual(page.address(), "/site/b/guests")
        page.open("/tasks")
        page.click("#content a", "Start · shop-far (b/100)")
        page.find("#content .facts", "n2")

    def test_a_user_gets_one_guest_of_a_site(self) -> None:
        page = self.page
        self.addCleanup(self.stop_shops)
        self.rest.post("/access/users", userid="kim@pve", password="a long password")
        page.find(".tree", "shop-far")
        page.go("/access/permissions?add=1")
        page.choose("form [name=path]", "/sites/b/vms/100")
        page.click("[name=users] [value='kim@pve']")
        page.click("[name=roles] [value=PVEVMUser]")
        self.submit("Add")
        page.log_in("kim@pve", "a long password")
        page.click(".guest-card button:not([aria-disabled])", "Start")
        page.find(".guest-card", "running")
        self.assertEqual(len(page.all(".guest-card")), 1)
        page.click(".guest-card a")
        page.find("h1", "shop-far")
        page.gone(".tabs a", "Permissions")
        for tab in ("summary", "hardware", "snapshots", "tasks"):
            page.click(f".tabs a[href$={tab}]")
            page.inspect(f"sites-limited-{tab}")
            self.assertEqual(page.text("#content .alert"), "", tab)
        page.press("More", ".head")
        page.press("Stop now")
        page.press("Stop now", "dialog")
        page.find(".head", "stopped")

    def test_a_move_is_proposed_and_checked_after_each_change(self) -> None:
        page = self.page
        self.add_vm(FAR, 200, "mover", scsi0="local:0.004", net0="virtio,bridge=vmbr0")
        page.click(".tree a", "mover")
        page.find("h1", "mover")
        page.press("More", ".head")
        page.press("Move to another site")
        page.find("[name='target-storage.local']")
        self.assertEqual(page.find("[name=target-vmid]").get_attribute("value"), "200")
        page.click("form summary", "Advanced")
        page.fill("form [name=address]", self.bed.address(NEAR))
        page.fill("[name=target-vmid]", "100")
        page.find("form .note-bad", "100")
        page.find("form [type=submit][aria-disabled]")
        page.inspect("sites-move")
        page.fill("[name=target-vmid]", "201")
        page.find("form .note", "The check has passed")
        page.press("Move", "form")
        page.wait("the local task", lambda: page.address().startswith("/task/"))
        page.find("#content .result.ok", seconds=180)
        self.assertEqual(self.name_of(NEAR, 201), "mover")

    def create_plan(self) -> None:
        page = self.page
        page.press("Backup & replication", ".tabs")
        page.open_subtab("Recovery plans")
        page.find(".empty", "No recovery plans yet")
        page.press("Add")
        page.fill("[name=plan]", "office")
        self.assertLessEqual(len(page.all("form .input")), 8)
        page.click("form summary", "Advanced")
        for name, value in (("storage", "mirror"), ("source-storage", "vault"), ("sync", "n1/mirror/pull")):
            page.choose(f"[name={name}]", value)
        page.click("[name=guests] label", "ledger")
        page.press("Add 1000 to the IDs")
        page.press("Add a group")
        page.fill("[name='group0.tag']", "late")
        page.press("Add a group")
        page.click("[name='group1.guests'] label", "ledger")
        page.press("Start earlier")
        page.choose("[name='storage-map.local']", "local")
        page.inspect("plan-form")
        self.submit("Create")
        page.press("Edit")
        page.click(".input-parts:last-of-type button", "Remove the group")
        self.submit()
        plan = self.rest.get("/cluster/recovery/office")
        self.assertIn("guests=300", plan["group0"])
        self.assertEqual([plan.get(key) for key in ("group1", "id-offset", "storage-map")], [None, 1000, "local:local"])

    def wait_for_report(self, title: str) -> None:
        self.page.find("h2", f"Report: {title}")
        self.page.gone(".plan-report .facts", "Under way", 240)
        self.assertIn("Succeeded", self.page.text(".plan-report .facts"), self.page.text(".plan-report"))

    def run_verb(self, verb: str, title: str, change: str = "") -> None:
        self.page.click(".head button:not([aria-disabled])", verb)
        if change:
            self.page.find("dialog li", change)
        self.page.press(verb, "dialog")
        self.wait_for_report(title)

    def check_print(self) -> None:
        page = self.page
        page.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": "print"})
        try:
            page.shot("plan-print")
            self.assertEqual(page.all("button, nav"), [])
            self.assertRegex(page.text(".plan-guest"), r"(?s)Data age\s+\d.*Recovery time\s+\d.*The guest runs")
        finally:
            page.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": ""})

    def look_at_lost_site(self) -> None:
        page = self.page
        page.press("Datacenter", ".tree")
        page.find(".risks", "Site b has been away since", 120)
        page.inspect("sites-away-summary")
        page.press("Guests", ".tabs")
        page.find(f"{ROW}.away [aria-disabled]", "shop-far")
        page.inspect("sites-away-list")
        page.click(f"{ROW} a", "shop-far")
        page.find(".place-note", "last known state")
        page.find("h1", "shop-far")
        page.find("#content .facts", "64.0 MiB")
        page.inspect("sites-away-guest")

    def test_the_five_verbs_of_a_plan_and_a_lost_site(self) -> None:
        page = self.page
        far = self.bed.rest(FAR)
        mirror_backups(self.bed)
        self.add_vm(NEAR, 300, "same-id")
        self.add_vm(FAR, 300, "ledger", scsi0="local:0.004", net0="virtio,bridge=vmbr0")
        far.wait(far.post("/nodes/n2/vzdump", vmid=300, storage="vault"))
        far.wait(far.post("/nodes/n2/qemu/300/status/start"))
        self.rest.wait(self.rest.post("/nodes/n1/backup-stores/mirror/sync/pull/run"))
        self.create_plan()
        page.press("Check", ".head")
        self.wait_for_report("Check")
        self.run_verb("Rehearse", "Rehearsal")
        page.find(".plan-steps [data-state=ok]", "Isolate")
        page.inspect("plan-report")
        self.check_print()
        self.run_verb("Move here", "Planned move", "300: The guest at the other site stops.")
        self.assertEqual([self.status_of(NEAR, 1300), self.status_of(FAR, 300)], ["running", "stopped"])
        self.run_verb("Return", "Return", "300: The old guest at the other site is overwritten")
        with self.lost_site():
            self.look_at_lost_site()
            page.open("/recovery")
            page.find(".tree .site", "away")
            page.inspect("plans")
            self.act_on("office", "Recover")
            page.find("dialog", "Nothing can prevent the old guests from starting at site b until it answers again")
            page.find("dialog li", "300: All its writes at the other site since", 60)
            page.find("dialog button:disabled", "Recover")
            page.fill("dialog input[autocomplete]", "office")
            page.press("Recover", "dialog")
            self.wait_for_report("Recovery")
            page.find(".note-bad", "1 old guest can still start")
            page.inspect("plan-recovered")
            page.open("/recovery")
            page.find("td", "Not locked yet")
        self.assertEqual(self.status_of(NEAR, 1300), "running")

        wait_for_api("the deletion", 120, lambda: not self.rest.delete("/cluster/recovery/office", force=1))
        page.open("/recovery")
        page.press("Stop watching")
        page.press("Stop watching", "dialog")
        wait_for("the end of the claim", 30, lambda: not self.rest.get("/cluster/sites/claims"))

    def test_the_form_sets_up_the_backups_and_a_difference_is_accepted(self) -> None:
        page, far = self.page, self.bed.rest(FAR)
        self.add_vm(FAR, 310, "till", scsi0="local:0.004", scsi1="local:0.004,backup=0")
        page.find(".tree", "till")
        page.open("/recovery")
        page.press("Add")
        page.fill("[name=plan]", "tills")
        if not page.find("[name=setup]").is_selected():
            page.click("[name=setup]")
        page.fill("[name=storage]", "tills")
        page.click("[name=guests] label", "till")
        page.inspect("plan-setup")
        page.press("Create", "form")
        page.find("h1", "tills", 120)
        self.addCleanup(self.rest.delete, "/cluster/recovery/tills")
        far.wait(far.post("/nodes/n2/vzdump", vmid=310, storage="tills"))
        self.rest.wait(self.rest.post("/nodes/n1/backup-stores/tills/sync/pull/run"))
        page.press("Check", ".head")
        page.find(".risks", "scsi1 of guest 310", 120)
        wait_for("the end of the check", 60, lambda: not self.rest.get("/nodes/n1/tasks", source="active"))
        page.press("Accept all")
        page.gone(".risks", "scsi1 of guest 310")
        self.assertEqual(self.rest.get("/cluster/recovery/tills")["status"], "ready")


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore")
