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
