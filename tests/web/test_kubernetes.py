#!/usr/bin/python3
"""The life of a Kubernetes cluster in the page. The nodes are imitated, and the API server is real."""
import os
import unittest

import support_path  # noqa: F401
from support import kubernetes, kubernetes_fake
from support.browser import Browser
from support.forms import FormCase
from support.kubernetes import NEW, OLD
from support.kubernetes_fake import ADDRESS, FakeNodes
from support.rest import ADMIN
from support.testbed import Testbed

WORK_SECONDS = 1200  # only ends a wait that would never end


class Kubernetes(FormCase):
    def setUp(self) -> None:
        self.fake = FakeNodes()
        self.addCleanup(self.fake.stop)
        bed = Testbed(f"webkube{os.getpid()}")
        self.addCleanup(bed.down)
        bed.up(1)
        bed.upload_images(("import", self.fake.make_disk()))
        rest = bed.rest(1)
        rest.wait(rest.post("/cluster/sdn/networks", name="nodes", cidr="10.30.0.0/24"), WORK_SECONDS)
        self.page = Browser(rest.url)
        self.addCleanup(self.page.quit)
        self.page.log_in(ADMIN, bed.state["password"])
        self.addCleanup(lambda: self.assertEqual(self.page.errors(), []))

    def create(self) -> None:
        page = self.page
        page.press("Guests", ".tabs")
        page.open_subtab("Kubernetes")
        page.press("Add")
        page.fill("form [name=name]", "lab")
        self.assertLessEqual(len(page.all("form .input")), 8)
        page.inspect("kubernetes-form")
        page.click("form summary", "Advanced")
        for name, value in (("version", OLD), ("network", "nodes"), ("image", "local:import/node.qcow2")):
            page.choose(f"form [name={name}]", value)
        mirrors = dict.fromkeys(("programs", "registry", "csi-manifest"), f"http://{ADDRESS}")
        for name, value in {"workers": "0", "cores": "1", "control-memory": "2048", **mirrors}.items():
            page.fill(f"form [name={name}]", value)
        self.submit("Create")

    def wait_for_health(self, ready: str) -> None:
        self.page.find(".facts", ready, WORK_SECONDS)
        self.page.find(".facts", "Healthy", WORK_SECONDS)

    def use_kubeconfig(self) -> None:
        page, folder = self.page, self.fake.folder
        page.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(folder)})
        page.press("Kubeconfig", ".head")
        self.submit("Download")
        file = folder / "lab.kubeconfig"
        page.wait("the kubeconfig", lambda: file.exists() and file.stat().st_size)
        self.assertIn("lab-control-1", self.fake.shell(f"kubectl --kubeconfig {file} get nodes"))

    def upgrade(self) -> None:
        page = self.page
        self.fake.faults["upgrade lab-control-1"] = "[upgrade] the disk is full"
        page.press("Upgrade", ".head")
        self.submit("Upgrade")
        page.find("#content pre", "the disk is full", WORK_SECONDS)
        page.inspect("kubernetes-upgrade")
        page.open("/kubernetes/lab")
        page.press("More", ".head")
        page.press("Cancel the upgrade")
        self.wait_for_health("1 of 1")
        page.press("Upgrade", ".head")
        self.submit("Upgrade")
        page.find("#content pre", "the disk is full", WORK_SECONDS)
        self.fake.faults.clear()
        page.open("/kubernetes/lab")
        page.press("Continue the upgrade")
        self.submit("Upgrade")
        page.find("td", NEW, WORK_SECONDS)
        self.wait_for_health("1 of 1")
        page.find(".note", "no security fixes since")

    def test_an_administrator_adds_a_version(self) -> None:
        page = self.page
        page.open("/kubernetes")
        page.press("Versions")
        page.find("td", "Never ran it")
        page.press("Add")
        page.fill("form [name=version]", "1.99.0")
        page.fill("form [name=end-of-life]", "2099-01-01")
        self.submit("Add")
        page.find("td", "Until 2099-01-01")
        page.inspect("kubernetes-versions")

    def add_failing_group(self) -> None:
        """These workers cannot start, which spares the test three boots."""
        page = self.page
        page.press("Scale", ".head")
        page.fill("form [name=group]", "huge")
        page.fill("form [name=cores]", "512")
        page.inspect("kubernetes-scale")
        self.submit("Scale")
        page.find(".facts a", "1 in the fleet lab-huge")
        page.find(".facts", "Paused", WORK_SECONDS)
        page.find(".card:has(a[href^='/task/']):has(pre)", "Last lines of the failed step")
        page.inspect("kubernetes-failed")
        page.press("Resume", ".note")
        page.find(".notice", "Resume · lab: started")

    def remove_group(self) -> None:
        page = self.page
        page.open("/kubernetes/lab?action=scale")
        page.choose("form [name=group]", "huge")
        page.fill("form [name=workers]", "0")
        page.press("Scale", "form")
        page.find("dialog", "drains each node")
        page.gone("dialog [role=status]")
        if page.all("dialog input"):  # a failed worker has its guest just now
            page.fill("dialog input", "lab")
        page.press("Scale", "dialog")
        self.wait_for_health("1 of 1")

    def test_a_cluster_is_created_upgraded_scaled_and_deleted(self) -> None:
        page = self.page
        self.create()
        page.find(".fleet-progress", "lab-control-1", WORK_SECONDS)
        page.find("td .fleet-detail", seconds=WORK_SECONDS)
        self.wait_for_health("1 of 1")
        page.inspect("kubernetes-cluster")
        self.use_kubeconfig()
        self.upgrade()
        self.add_failing_group()
        self.remove_group()
        page.press("Kubernetes", ".head")
        page.find("td", "1 of 1")
        self.act_on("lab", "Delete")
        page.find("dialog", "The guest with its settings")
        page.inspect("kubernetes-delete")
        page.fill("dialog input", "lab")
        page.press("Delete", "dialog")
        page.find(".empty", "No Kubernetes clusters", WORK_SECONDS)


if __name__ == "__main__":
    kubernetes.install(NEW)
    kubernetes_fake.enter()
    unittest.main(verbosity=2, warnings="ignore")
