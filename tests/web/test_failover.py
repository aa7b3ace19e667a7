#!/usr/bin/python3
"""The forms of high availability, and the remedies for local disks. Two nodes; the guests never start."""
import os
import unittest

import support_path  # noqa: F401
from network_base import NetworkCase
from support.browser import Browser
from support.deploy import guests
from support.namespaces import isolate
from support.rest import ADMIN
from support.testbed import Testbed


class ClusterCase(NetworkCase):
    """Each class gets two nodes of its own, because a node keeps the votes that it has joined with."""

    bed: Testbed
    first_votes: int

    @classmethod
    def setUpClass(cls) -> None:
        cls.bed = Testbed("web-failover")
        cls.addClassCleanup(cls.bed.down)
        cls.bed.up(2)
        cls.bed.make_cluster(first_votes=cls.first_votes)
        cls.page = Browser(cls.bed.node(1).url)
        cls.addClassCleanup(cls.page.quit)


class TwoVotes(ClusterCase):
    first_votes = 1

    def test_the_form_asks_for_a_witness(self) -> None:
        page, rest = self.page, self.bed.rest(1)
        rest.wait(rest.post("/nodes/n1/qemu", vmid=100, name="vm100", memory=64))
        page.log_in(ADMIN, self.bed.state["password"])
        page.go("/ha/resources?add=1")
        page.choose("[name=sid]", "vm:100")
        page.find(".side-panel .note", "Add a witness")
        page.find(".side-panel [type=submit][aria-disabled]")
        page.inspect("ha-two-votes")


class Failover(ClusterCase):
    first_votes = 2

    def add_vm(self, vmid: int, **settings: str) -> None:
        self.rest.wait(self.rest.post("/nodes/n1/qemu", vmid=vmid, name=f"vm{vmid}", memory=64, scsi0="local:0.01", **settings))

    def remedies(self) -> list[str | None]:
        self.page.find("[name=remedy]")
        return [radio.get_attribute("value") for radio in self.page.all("[name=remedy]")]

    def resources(self) -> list[str]:
        return [row["sid"] for row in self.rest.get("/cluster/ha/resources")]

    def test_local_disks_are_moved_replicated_or_accepted(self) -> None:
        page, rest = self.page, self.bed.rest(1)
        self.rest = rest
        rest.post("/storage", storage="local", type="dir", path="/srv/local", content="images,rootdir,vztmpl")
        for vmid in (100, 101):
            self.add_vm(vmid)
        self.add_vm(102, ide2="local:cloudinit")
        page.log_in(ADMIN, self.bed.state["password"])

        page.go("/guest/100")
        page.press("More", ".head")
        page.press("High availability")
        self.assertEqual(self.remedies(), ["replicate", "accept"])
        page.find(".note", "needs a shared storage")
        page.click("[name=remedy][value=accept]")
        self.submit("Turn high availability on", "ha-remedies")
        self.assertEqual(self.resources(), ["vm:100"])

        page.go("/ha/resources?add=1")
        page.choose("[name=sid]", "vm:101")
        self.assertEqual(self.remedies(), ["replicate", "accept"])
        page.inspect("ha-new-resource")
        page.click(".side-panel [type=submit]")
        page.find("td", "vm101")
        self.assertEqual([(job["guest"], job["target"]) for job in rest.get("/cluster/replication")], [(101, "n2")])

        pool = os.path.join(self.bed.state_dir, "pool")
        rest.post("/storage", storage="pool", type="dir", path=pool, shared=1, content="images")
        page.go("/storage/pool")
        page.find(".tabs", "VM disks")
        page.go("/guest/102?action=failover")
        self.assertEqual(self.remedies(), ["move", "replicate", "accept"])
        self.submit("Turn high availability on", "ha-move")
        config = rest.get("/nodes/n1/qemu/102/config")
        self.assertEqual([config[name].split(":")[0] for name in ("scsi0", "ide2")], ["pool", "pool"])
        self.assertEqual(self.resources(), ["vm:100", "vm:101", "vm:102"])
        self.cure_a_folder()

    def test_a_fence_device_has_an_address_and_a_user(self) -> None:
        page, rest = self.page, self.bed.rest(1)
        page.log_in(ADMIN, self.bed.state["password"])
        page.go("/ha/fencing?add=1")
        page.choose("[name=node]", "n2")
        page.choose("[name=agent]", "fence_ipmilan")
        self.fill(password="secret", **{"device-address": "127.0.0.1", "device-user": "atoll", "more-options": "lanplus=1"})
        self.submit("Add", "ha-fence-device")
        self.addCleanup(rest.delete, "/cluster/ha/fencing/n2")
        page.press("n2", "#content")
        self.fill(**{"device-user": "other", "password": "secret"})
        self.submit("Save")
        self.assertEqual(rest.get("/cluster/ha/fencing/n2")["options"], "ip=127.0.0.1,username=other,lanplus=1")

    def cure_a_folder(self) -> None:
        """The root of this container is a folder, which a folder storage cannot replicate."""
        page, rest = self.page, self.rest
        rest.wait(rest.upload("n1", "local", "vztmpl", guests.TEMPLATE))
        rest.wait(rest.post("/nodes/n1/lxc", vmid=200, ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}",
                            ostype="unmanaged", rootfs="local:0", hostname="folder"))
        rest.post("/cluster/ha/resources", sid="ct:200", state="stopped", **{"local-disks": 1})
        page.go("/")
        page.wait("the risk", lambda: page.all("a[href='/guest/200?action=failover']") or page.all("button", "Show all"))
        for button in page.all("button", "Show all"):
            button.click()
        page.click("a[href='/guest/200?action=failover']")
        page.find(".note", "is a folder")
        page.find(".side-panel [type=submit][aria-disabled]")
        self.assertEqual(page.all("[name=remedy]"), [])
        page.inspect("ha-no-remedy")


def main() -> None:
    guests.make_images(None, None)  # the first time, this needs the network
    isolate("--net")  # Chromium aborts its requests when a network interface of another test changes
    unittest.main(verbosity=2, warnings="ignore")


if __name__ == "__main__":
    main()
