#!/usr/bin/python3
"""The ten commonest tasks, from an empty node, by clicks and keys alone. Only the checks use the REST API."""
import gzip
import pathlib
import unittest
from typing import Any

import support_path  # noqa: F401
from selenium.webdriver.common.keys import Keys
from support.browser import Browser
from support.deploy import guests
from support.namespaces import isolate
from support.node import NodeEnv
from support.publisher import Publisher
from support.rest import ADMIN

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f ann@example.org"
BOOT_S = 300


class FirstDay(unittest.TestCase):
    def setUp(self) -> None:
        """The node has its first storage. A server on its loopback interface stands for the publishers."""
        self.env = env = NodeEnv()
        self.addCleanup(env.stop)
        guests.make_storage(env.rest, env.node, env.quiet)
        server = Publisher(env)
        self.addCleanup(server.stop)
        env.rest.put("/cluster/options", **{"download-allow": "127.0.0.1"})
        server.publish_image(env, "debian-13", guests.DISK)
        server.publish_templates(env, gzip.decompress(pathlib.Path(guests.TEMPLATE).read_bytes()), {"alpine:3.23": ""})
        self.page = Browser(env.node.url)
        self.addCleanup(self.page.quit)
        self.addCleanup(self.page.shot, "first-day-end")
        self.page.log_in(ADMIN, env.password)

    def config(self, vmid: int) -> dict[str, Any]:
        return self.env.rest.get(self.env.path("qemu", vmid, "config"))

    def submit(self, verb: str) -> None:
        self.page.press(verb, "form")
        self.page.gone("#content form")

    def confirm(self, verb: str) -> None:
        self.page.find("dialog")
        self.page.press(verb)

    def search(self, text: str, hit: str) -> None:
        self.page.fill(".search input", text)
        self.page.find("[role=option][aria-selected=true]", hit)
        self.page.keys(Keys.ENTER)

    def launch_a_vm(self) -> None:
        page = self.page
        page.press("Create", ".top")
        page.press("New VM")
        page.find(".tile", "Debian 13")
        page.inspect("gallery")
        page.click(".tile", "Debian 13")
        page.find("pre", "--vmid 100")
        for name, text in (("name", "web"), ("memory", "256"), ("disk-size", "1"), ("sshkeys", KEY)):
            page.fill(f"[name={name}]", text)
        page.inspect("create-vm")
        page.press("Create and start", "form")
        page.find(".launch", "Creating web")
        page.shot("launch-progress")
        page.find(".launch code", "ssh debian@", BOOT_S)
        self.env.wait_for_agent(100, BOOT_S)
        self.assertEqual(page.text(".launch code"), f"ssh debian@{self.env.vm_address(100)}")
        page.find("iframe.shown")
        page.inspect("launch-ready")

    def launch_a_container(self) -> None:
        page = self.page
        page.press("Create", ".top")
        page.press("New container")
        page.find(".tile", "Alpine")
        page.inspect("gallery-containers")
        page.fill(".gallery-search", "alp" + Keys.ENTER)
        page.find("pre", "--vmid 101")
        self.assertEqual(page.find("[name=ssh-public-keys]").get_attribute("value"), KEY)
        page.fill("[name=disk-size]", "1")
        page.inspect("create-ct")
        page.press("Create and start", "form")
        page.find(".launch", "alpine-101 is ready")

    def use_its_console(self) -> None:
        page = self.page
        page.driver.switch_to.frame(page.find("iframe.shown"))
        page.find(".xterm-rows", "#")
        page.click(".xterm-screen")
        page.keys("echo is$((6 * 7))", Keys.ENTER)
        page.find(".xterm-rows", "is42")
        page.driver.switch_to.default_content()

    def take_a_snapshot(self) -> None:
        self.search("web snapshots", "web")
        self.page.press("Take a snapshot", ".page")
        self.page.fill("[name=snapname]", "fresh")
        self.submit("Take a snapshot")
        self.page.find("[data-id=fresh]")

    def change_the_processor(self) -> None:
        self.page.press("Hardware", ".tabs")
        self.page.press("Edit Processor")
        self.page.fill("[name=cores]", "1")
        self.submit("Save")
        self.page.find(".setting-pending", "1 core")

    def back_up(self) -> None:
        self.search("web snapshots", "web")
        self.page.press("Back up now", ".page")
        self.submit("Back up")
        self.page.find(".timeline-backup", seconds=BOOT_S)

    def roll_back(self) -> None:
        generation = self.config(100)["vmgenid"]
        self.page.press("Roll back", "[data-id=fresh]")
        self.confirm("Roll back")
        self.page.find(".notice", "Roll back")
        self.page.wait("the rollback", lambda: self.config(100)["vmgenid"] != generation and "lock" not in self.config(100))

    def restore_a_copy(self) -> None:
        self.page.press("Restore", ".timeline")
        self.page.find("[name=how][value=new]:checked")
        self.submit("Restore")
        self.page.find(".notice", "Restore: done", BOOT_S)
        self.assertNotEqual(self.config(102)["net0"], self.config(100)["net0"])

    def share_the_vm(self) -> None:
        page = self.page
        self.search("users", "Users")
        page.press("Add", "#content")
        page.fill("[name=userid]", "ann@pve")
        self.submit("Add")
        page.press("Permissions", "#content")
        page.press("Add", "#content")
        page.fill("[name=path]", "web (100")
        page.find("[role=option]", "Guest web (100)")
        page.keys(Keys.ENTER)
        page.click("[name=users] [value='ann@pve']")
        page.click("[name=roles] [value=PVEVMUser]")
        self.submit("Add")
        self.assertIn(("/vms/100", "ann@pve"), [(row["path"], row["ugid"]) for row in self.env.rest.get("/access/acl")])

    def stop_and_delete_the_container(self) -> None:
        page = self.page
        self.search("shut down alpine", "Shut down: alpine-101")
        self.confirm("Shut down")
        page.find(".notice", "alpine-101 (101): done", BOOT_S)
        page.click(".tree a", "alpine-101")
        page.press("More", ".head")
        page.press("Delete")
        page.agree("Delete")
        page.wait("the container to go", lambda: self.env.rest.get(self.env.path("lxc")) == [])

    def test_ten_tasks(self) -> None:
        for task in (self.launch_a_vm, self.launch_a_container, self.use_its_console, self.take_a_snapshot,
                     self.change_the_processor, self.back_up, self.roll_back, self.restore_a_copy, self.share_the_vm,
                     self.stop_and_delete_the_container):
            print(task.__name__, flush=True)
            task()
        self.assertEqual(self.page.errors(), [])


if __name__ == "__main__":
    guests.make_images(None, None)
    isolate("--net")  # Chromium aborts its requests when a network interface of another test changes
    unittest.main(verbosity=2, warnings="ignore")
