"""Ceph, on a node that lacks the nodes for its setup."""
from support.browser import BrowserCase
from support.trial_disks import attach_trial_disk


class CephCases(BrowserCase):
    def do(self, verb: str, path: str, /, **params: object) -> None:
        answer = getattr(self.env.rest, verb)(path if path.startswith("/") else self.env.path(f"ceph/{path}"), **params)
        if answer:
            self.env.rest.wait(answer, 400)

    def remove_ceph(self) -> None:
        self.do("post", "stop", service="osd", force=1)
        self.do("post", "osd/0/out", force=1)
        self.do("delete", "osd/0", force=1)
        self.do("post", "/cluster/ceph/purge")

    def test_the_page_explains_ceph_and_adds_an_osd(self) -> None:
        page, env = self.page, self.env
        disk = attach_trial_disk(env.node, "ceph", "5G", self.addCleanup)
        page.go("/ceph")
        page.find(".note", "3 copies need as many nodes")
        page.find(".ceph-steps li", disk)
        page.inspect("ceph-setup")
        self.assertEqual(page.find("form [type=submit]").get_attribute("aria-disabled"), "true")
        self.do("post", "init", network=f"{env.node.address}/30")
        self.do("post", f"mon/{env.name}")
        page.go("/ceph/osds?add=1")
        page.click(f"[name=dev] [value='{disk}']")
        page.inspect("ceph-osd-form")
        page.click("form [type=submit]")
        page.wait("the OSD", lambda: [row["status"] for row in env.rest.get("/cluster/ceph/osds")] == ["up"], 200)
        self.addCleanup(self.remove_ceph)
        page.go("/ceph/overview")
        page.find(".note", "until three nodes have one")
        page.find(".pool-group", "osd.0")
        page.inspect("ceph")
        page.go(f"/ceph/mon?action=stop&for={env.name}")
        page.find("form .note", "not safe")
        page.inspect("ceph-monitors")
        page.go("/ceph/pools?add=1")
        page.fill("[name=min_size]", "1")
        page.find("form .note", "one disk loses data")
        page.inspect("ceph-pools")
        page.go("/ceph/settings")
        page.click("label", "noscrub")
        page.wait("the flag", lambda: env.rest.get("/cluster/ceph/flags/noscrub"))
        page.inspect("ceph-flags")
