#!/usr/bin/python3
"""Three nodes get Ceph from the page. The page then follows the loss of an OSD, and warns before a reboot."""
import os
import unittest

import support_path  # noqa: F401
from support.browser import Browser
from support.namespaces import isolate
from support.rest import ADMIN
from support.testbed import Testbed
from support.trial_disks import attach_trial_disk

SETUP_S = 900


class CephSetup(unittest.TestCase):
    def test_the_page_sets_up_ceph_and_guards_a_reboot(self) -> None:
        bed = Testbed(f"web-ceph{os.getpid()}")
        self.addCleanup(bed.down)
        bed.up(3)
        bed.make_cluster()
        for node in bed.numbers():
            attach_trial_disk(bed.node(node), "first", "6G", self.addCleanup)
        attach_trial_disk(bed.node(1), "spare", "7G", self.addCleanup)
        rest, page = bed.rest(1), Browser(bed.node(1).url)
        self.addCleanup(page.quit)
        page.log_in(ADMIN, bed.state["password"])

        page.go("/ceph")
        page.find(".ceph-steps li", "7.0 GiB")
        page.click("[name=disks] label", "7.0 GiB")
        page.fill("[name=pool]", "guests")
        page.find(".ceph-steps li", "guests")
        page.gone(".ceph-steps li", "7.0 GiB")
        page.inspect("ceph-plan")
        page.click("form [type=submit]")
        upid = page.wait("the task", lambda: rest.get("/nodes/n1/tasks", source="all", typefilter="cephsetup"))[0]["upid"]
        page.shot("ceph-setup-begins")
        rest.wait(upid, SETUP_S)
        page.find(".pool-group", "osd.2")
        page.inspect("ceph-three-nodes")
        self.assertEqual([row["total_space"] for row in rest.get("/cluster/ceph/osds")], [6 << 30] * 3)
        self.assertEqual(rest.get("/nodes/n3/storage/guests/status")["active"], 1)

        rest.wait(rest.post("/nodes/n3/ceph/stop", service="osd", force=1), SETUP_S)
        page.find(".note", "osd replace")
        page.inspect("ceph-degraded")
        page.go("/node/n2")
        page.press("Actions", ".head")
        page.press("Restart the node")
        page.find("dialog", "Ceph cannot do without this node now")
        self.assertEqual(page.errors(), [])


if __name__ == "__main__":
    isolate("--net")  # Chromium aborts its requests when a network interface of another test changes
    unittest.main(verbosity=2, warnings="ignore")
