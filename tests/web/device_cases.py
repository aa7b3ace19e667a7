"""Mappings, and the devices that use them. Guest ids 870 to 879."""
from support.browser import BrowserCase


class Devices(BrowserCase):
    def submit(self, verb: str) -> None:
        self.page.press(verb, "form")
        self.page.gone("#content form")

    def test_a_folder_is_mapped_and_given_to_a_vm(self) -> None:
        page, rest = self.page, self.env.rest
        entries = [f"node={self.env.name},path=/srv", "node=other,path=/srv"]
        page.go("/mappings/dir")
        page.press("Add", "#content")
        page.fill("[name=id]", "paged")
        page.fill("[name='map0.path']", "/srv")
        page.press("Add a node")
        page.fill("[name='map1.node']", "other")
        page.fill("[name='map1.path']", "/srv")
        page.inspect("mapping-form")
        self.submit("Add")
        page.find("td", "other: /srv")
        page.inspect("mappings")
        page.press("Actions for paged")
        page.press("Edit")
        page.fill("[name=description]", "from the page")
        self.submit("Save")
        mapping = rest.get("/cluster/mapping/dir/paged")
        self.assertEqual((mapping["map"], mapping["description"]), (entries, "from the page"))

        rest.wait(rest.post(self.env.path("qemu"), vmid=870, memory=32))
        page.go("/guest/870/hardware?add=virtiofs")
        page.fill("[name='virtiofs0.dirid']", "paged")
        self.submit("Add")
        self.assertEqual(rest.get(self.env.path("qemu", 870, "config"))["virtiofs0"], "paged")

    def test_a_slow_disk_moves_to_virtio_and_back(self) -> None:
        page, rest, path = self.page, self.env.rest, self.env.path("qemu", 871)
        rest.wait(rest.post(self.env.path("qemu"), vmid=871, memory=32, sata0="local:0.01", net0="e1000,bridge=vmbr0", start=1))
        self.addCleanup(lambda: rest.wait(rest.post(f"{path}/status/stop")))
        before = rest.get(f"{path}/config")
        page.go("/guest/871/hardware")
        page.click("summary", "Settings that slow this VM: 3")
        page.inspect("advice")
        page.press("Use VirtIO SCSI")
        page.find("summary", "Settings that slow this VM: 2")
        self.assertEqual(rest.get(f"{path}/config")["scsi0"].split(",")[0], before["sata0"].split(",")[0])
        page.press("Revert", "[data-name=scsi0]")
        page.find("summary", "Settings that slow this VM: 3")
        after = rest.get(f"{path}/config")
        self.assertEqual((after["sata0"], after["boot"], after.get("scsi0")), (before["sata0"], before["boot"], None))
