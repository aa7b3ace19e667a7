#!/usr/bin/python3
"""Fleets and desktop pools in the page, on a testbed with real containers."""
import os
import tempfile
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from selenium.webdriver.common.keys import Keys
from support.browser import Browser
from support.deploy import guests
from support.forms import FormCase
from support.namespaces import isolate
from support.rest import ADMIN, Rest
from support.testbed import Testbed

TEMPLATE, GOLDEN, SPICE_VM = 900, 901, 902
PASSWORD = "a long password"
WORK_SECONDS = 240
STATUS_OF = """const headers = { CSRFPreventionToken: JSON.parse(localStorage['atoll.session']).csrf };
return fetch(`/api2/json${arguments[1]}`, { method: arguments[0], headers }).then(({ status }) => status);"""


class Fleets(FormCase):
    bed: Testbed
    rest: Rest
    user_page: Browser

    @classmethod
    def setUpClass(cls) -> None:
        cls.bed = bed = Testbed(f"webfleets{os.getpid()}")
        cls.addClassCleanup(bed.down)
        bed.up(1)
        bed.upload_images()
        cls.rest = rest = bed.rest(1)
        for vmid, name in ((TEMPLATE, "base"), (GOLDEN, "golden")):
            rest.wait(rest.post("/nodes/n1/lxc", vmid=vmid, hostname=name, memory=64, swap=0, rootfs="local:0", cmode="shell",
                                ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", ostype="unmanaged",
                                unprivileged=1, net0="name=eth0,bridge=vmbr0,ip=dhcp"))
        if task := rest.post(f"/nodes/n1/lxc/{TEMPLATE}/template"):
            rest.wait(task)
        rest.post("/access/groups", groupid="students")
        for user in ("ann@pve", "bob@pve"):
            rest.post("/access/users", userid=user, password=PASSWORD, groups="students")
        cls.page = Browser(rest.url)
        cls.addClassCleanup(cls.page.quit)
        cls.user_page = Browser(rest.url)
        cls.addClassCleanup(cls.user_page.quit)

    def setUp(self) -> None:
        self.page.log_in(ADMIN, self.bed.state["password"])
        self.addCleanup(self.delete_fleets)
        self.addCleanup(lambda: self.assertEqual(self.page.errors() + self.user_page.errors(), []))

    def delete_fleets(self) -> None:
        for row in self.rest.get("/cluster/fleets"):
            self.rest.wait(self.rest.delete(f"/cluster/fleets/{row['fleet']}", force=1), WORK_SECONDS)

    def members(self, fleet: str, status: str) -> list[dict[str, Any]]:
        return [row for row in self.rest.get(f"/cluster/fleets/{fleet}/members") if row["status"] == status]

    def begin_form(self, tab: str, name: str, source: int) -> None:
        page = self.page
        page.press("Guests", ".tabs")
        page.open_subtab(tab)
        page.press("Add")
        page.fill("form [name=fleet]", name)
        page.choose("form [name=from]", str(source))
        self.assertLessEqual(len(page.all("form .input")), 8)

    def wait_for_notice(self, text: str) -> None:
        self.page.find(".notice", text, WORK_SECONDS)

    def choose_action(self, name: str) -> None:
        self.page.press("More", ".head")
        self.page.press(name)

    def delete_shown(self, name: str, loss: str) -> None:
        self.choose_action("Delete")
        self.page.find("dialog", loss)
        self.page.fill("dialog input", name)
        self.page.press("Delete", "dialog")
        self.page.find(".empty", "Add", WORK_SECONDS)
        self.assertEqual(self.rest.get("/cluster/fleets"), [])

    def test_a_fleet_is_created_updated_scaled_and_deleted(self) -> None:
        page = self.page
        self.begin_form("Fleets", "web", TEMPLATE)
        page.fill("form [name=count]", "2")
        page.inspect("fleet-form")
        self.submit("Create")
        page.find(".facts", "2 of 2", WORK_SECONDS)
        self.rest.put("/cluster/fleets/web", **{"ready-after": 3})
        page.find(".tree a[href='/fleets/web']")
        self.assertEqual(page.all(".tree a", "web-"), [])
        page.press("Open or close web", ".tree")
        page.find(".tree .member", "web-2")
        page.inspect("fleet-in-the-tree")
        page.press("Show log: web-1")
        page.find(".task-log")
        page.driver.back()
        page.press("web-1", "#content")
        page.find("h1", "web-1")
        page.press("Fleet web", ".facts")
        page.find(".facts", "2 of 2")
        page.go("/guests")
        page.inspect("fleet-members-in-the-list")
        page.click(".title a.mark", "web")

        page.press("Update", ".head")
        page.fill("form [name=memory]", "96")
        page.inspect("fleet-update")
        page.press("Update", "form")
        page.find("dialog", "Member web-2 with its disks")
        page.fill("dialog input", "web")
        page.press("Update", "dialog")
        page.find(".fleet-progress", "left to replace")
        page.inspect("fleet-updating")
        page.gone(".fleet-progress", seconds=WORK_SECONDS)
        self.assertEqual([(row["version"], self.rest.get(f"/nodes/n1/lxc/{row['vmid']}/config")["memory"])
                          for row in self.members("web", "ready")], [(2, 96)] * 2)

        page.press("Scale", ".head")
        page.fill("form [name=count]", "1")
        page.press("Scale", "form")
        page.find("dialog", "with its disks")
        page.fill("dialog input", "web")
        page.press("Scale", "dialog")
        self.wait_for_notice("Scale · web: done")
        self.choose_action("Roll back")
        page.find("dialog", "with its disks")
        page.fill("dialog input", "web")
        page.press("Roll back", "dialog")
        self.wait_for_notice("Roll back · web: done")
        self.assertEqual([row["version"] for row in self.members("web", "ready")], [1])
        self.choose_action("Pause")
        page.press("Resume", ".note")
        page.gone(".note", "paused")
        page.press("Changes", ".tabs")
        page.find("#content", "96")
        page.inspect("fleet-changes")
        page.go("/access/permissions?add=1")
        page.choose("form [name=path]", "/fleets/web")
        page.go("/fleets")
        page.inspect("fleets")
        page.press("web", "#content")
        self.delete_shown("web", "with its disks")

    def test_a_fleet_that_fails_names_the_cause_and_is_resumed(self) -> None:
        page, rest = self.page, self.rest
        rest.wait(rest.post("/nodes/n1/qemu", vmid=903, name="mute", memory=32, agent=1))
        rest.post("/cluster/fleets", fleet="mute", **{"from": 903, "ready-when": "agent", "ready-timeout": 1})
        page.go("/fleets/mute")
        page.find(".note", "The fleet is paused", WORK_SECONDS)
        page.find("td .fleet-detail")
        page.inspect("fleet-paused")
        self.choose_action("Edit")
        page.choose("form [name=ready-when]", "running")
        page.click("form summary", "Advanced")
        page.fill("form [name=ready-timeout]", "")
        self.submit()
        page.press("Resume", ".note")
        page.find(".facts", "1 of 1", WORK_SECONDS)

    def create_pool(self) -> None:
        page = self.page
        self.begin_form("Desktop pools", "class", GOLDEN)
        page.find(".note", "golden stays an ordinary guest")
        page.choose("form [name=group]", "students")
        page.fill("form [name=max]", "2")
        page.fill("form [name=display-name]", "Classroom")
        page.inspect("pool-form")
        self.submit("Create")
        page.find(".facts", "1 of 1", WORK_SECONDS)

    def run_in_desktop(self, page: Browser, command: str, output: str) -> None:
        page.click(".desktop-card button:not([aria-disabled])", "Connect")
        page.driver.switch_to.frame(page.find("iframe.shown", seconds=WORK_SECONDS))
        page.find(".xterm-rows", "#")
        page.click(".xterm-screen")
        page.keys(command, Keys.ENTER)
        page.find(".xterm-rows", output)
        page.driver.switch_to.default_content()

    def test_nothing_of_a_fresh_desktop_reaches_the_next_user(self) -> None:
        ann, bob = self.user_page, self.page
        count_files = "echo found=$(ls / | grep -c diary)"
        self.create_pool()
        ann.log_in("ann@pve", PASSWORD)
        ann.find(".desktop-card", "Classroom")
        ann.inspect("desktop-cards")
        self.run_in_desktop(ann, f"echo secret > /diary; {count_files}", "found=1")
        self.assertEqual(ann.all(".tree, .tabs, .foot, .search"), [])
        ann.inspect("desktop-console")
        ann.driver.switch_to.frame(ann.find("iframe"))
        ann.press("Power")
        self.assertEqual([item.text for item in ann.all("[role=menuitem]")], ["Restart"])
        ann.keys(Keys.ESCAPE)
        ann.driver.switch_to.default_content()
        [first] = self.members("class", "in-use")
        self.assertEqual(ann.run(STATUS_OF, "GET", f"/nodes/n1/lxc/{first['vmid']}/config"), 200)

        self.page.press("Publish", ".head")
        self.wait_for_notice("Publish · Classroom: done")
        self.page.find("tr:has(.warn)", "ann@pve")
        self.page.inspect("pool")
        ann.press("My desktops")
        self.run_in_desktop(ann, count_files, "found=1")
        ann.press("Give back")
        ann.find("dialog", "All files and settings on this desktop")
        ann.inspect("desktop-give-back")
        ann.press("Give back", "dialog")
        ann.find(".desktop-card", "Available")
        self.assertEqual(ann.run("return document.querySelectorAll('iframe').length"), 0)

        bob.log_in("bob@pve", PASSWORD)
        self.run_in_desktop(bob, count_files, "found=0")
        [second] = self.members("class", "in-use")
        for vmid in (first["vmid"], second["vmid"]):
            for verb, method in (("GET", "config"), ("POST", "termproxy")):
                self.assertEqual(ann.run(STATUS_OF, verb, f"/nodes/n1/lxc/{vmid}/{method}"), 403)
            ann.go(f"/guest/{vmid}/console")
            ann.find(".empty", str(vmid))
        bob.press("My desktops")

    def download(self, name: str, *presses: str) -> str:
        page, folder = self.user_page, self.enterContext(tempfile.TemporaryDirectory())
        page.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": folder})
        for control in presses:
            page.press(control)
        file = Path(folder, name)
        return str(page.wait(name, lambda: file.exists() and file.read_text(encoding="utf-8"), WORK_SECONDS))

    def test_a_personal_desktop_is_assigned_and_keeps_its_files(self) -> None:
        page, ann = self.page, self.user_page
        self.begin_form("Desktop pools", "office", TEMPLATE)
        page.choose("form [name=group]", "students")
        page.click("form label", "Personal")
        page.fill("form [name=max]", "1")
        self.submit("Create")
        page.find("td", "Ready", WORK_SECONDS)
        self.act_on("office-1", "Assign")
        page.choose("form [name=userid]", "ann@pve")
        self.submit("Assign")
        ann.log_in("bob@pve", PASSWORD)
        ann.find(".desktop-card:has([aria-disabled])", "All desktops are in use")
        ann.log_in("ann@pve", PASSWORD)
        self.run_in_desktop(ann, "echo sum$((6 * 7)) | tee /diary", "sum42")
        ann.press("Give back")
        ann.find("dialog", "The desktop with your saved files")
        ann.press("Give back", "dialog")
        ann.find(".desktop-card", "Stopped", WORK_SECONDS)
        self.run_in_desktop(ann, "ip addr add 192.0.2.9/24 dev eth0; cat /diary", "sum42")
        ann.press("My desktops")
        self.assertIn("full address:s:", self.download("office.rdp", "Other ways to connect: office", "Download an RDP file"))

        page.press("Schedule", ".head")
        page.choose("form [name=schedule]", "5,13,21:45")
        page.fill("form [name=peak-spares]", "2")
        page.inspect("pool-schedule")
        page.press("Allow 2 desktops")
        self.submit()
        page.find(".facts", "2 spares for 60 min")
        self.delete_shown("office", "Disk rootfs")

    def test_connect_waits_for_a_new_desktop_and_gives_its_spice_file(self) -> None:
        rest = self.rest
        rest.wait(rest.post("/nodes/n1/qemu", vmid=SPICE_VM, name="studio", memory=32, vga="qxl"))
        rest.wait(rest.post("/cluster/desktops", fleet="cad", group="students", spares=0, protocol="spice",
                            **{"from": SPICE_VM}))
        self.user_page.log_in("ann@pve", PASSWORD)
        self.assertRegex(self.download("cad.vv", "Connect: cad"), r"(?s)^\[virt-viewer\]\n.*password=")


if __name__ == "__main__":
    guests.make_images(None, None)  # the first time, this needs the network
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore")
