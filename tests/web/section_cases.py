"""Storages, pools, access, high availability and the options of the cluster. Guest ids 650 to 699."""
import pathlib
from typing import Any

from support.browser import BrowserCase
from support.rest import Rest

MARKUP = "<img src=x onerror=alert(1)><b>bold</b>"


class Sections(BrowserCase):
    def submit(self, verb: str) -> None:
        self.page.press(verb, "form")
        self.page.gone("#content form")

    def add(self, **inputs: str) -> None:
        self.page.press("Add", "#content")
        for name, text in inputs.items():
            self.page.fill(f"input[name={name}]", text)

    def act_on(self, row: str, action: str) -> None:
        self.page.press(f"Actions for {row}")
        self.page.press(action)

    def delete(self, row: str, verb: str = "Delete") -> None:
        self.act_on(row, verb)
        self.page.read_preview()
        self.page.press(verb)
        self.page.gone(f"[aria-label='Actions for {row}']")

    def column(self, path: str, key: str, **params: Any) -> list[Any]:
        return [row.get(key) for row in self.env.rest.get(path, **params)]

    def test_a_storage_is_added_changed_and_deleted(self) -> None:
        page = self.page
        page.go("/storage")
        self.add()
        page.click("[data-type=dir]")
        page.fill("[name=storage]", "paged")
        page.fill("[name=path]", "relative")
        page.click("summary", "Advanced")
        page.find("[name=preallocation]")
        self.assertEqual(page.all("[name=authsupported]"), [])
        page.press("Add", "form")
        page.find("[name=path][aria-invalid=true]")
        page.inspect("storages")
        page.fill("[name=path]", self.env.rest.get("/storage/local")["path"] + "-paged")
        self.submit("Add")
        self.act_on("paged", "Edit")
        page.click("[name=content] [value=iso]")
        page.keep_notices()
        self.submit("Save")
        self.assertIn("iso", self.env.rest.get("/storage/paged")["content"])
        page.press("Undo")
        page.wait("the old content", lambda: "iso" not in self.env.rest.get("/storage/paged")["content"])
        self.delete("paged")
        self.assertNotIn("paged", self.column("/storage", "storage"))

    def test_an_image_is_uploaded_and_deleted(self) -> None:
        page = self.page
        image = pathlib.Path(self.env.folder, "from-the-page.iso")
        image.write_bytes(bytes(3 << 20))
        page.go("/storage/local")
        page.inspect("storage-summary")
        page.press("ISO images", ".tabs")
        page.press("Upload", "#content")
        page.find("[name=file]").send_keys(str(image))
        page.inspect("storage-upload")
        self.submit("Upload")
        page.find("td", "from-the-page.iso")
        page.inspect("storage-content")
        content = self.env.path("storage", "local", "content")
        sizes = {row["volid"]: row["size"] for row in self.env.rest.get(content)}
        self.assertEqual(sizes["local:iso/from-the-page.iso"], 3 << 20)
        self.act_on("local:iso/from-the-page.iso", "Delete")
        page.agree("Delete", "from-the-page.iso")
        page.gone("td", "from-the-page.iso")
        self.assertNotIn("local:iso/from-the-page.iso", self.column(content, "volid"))

    def test_a_user_gets_a_permission_and_a_token(self) -> None:
        page = self.page
        page.go("/access/users")
        self.add(userid="paged@pve", comment=MARKUP)
        page.inspect("access-users")
        self.submit("Add")
        page.find("td", MARKUP)
        self.assertEqual(page.run("return document.querySelectorAll('#content img').length"), 0)
        page.press("paged@pve")
        page.fill("[name=comment]", "")
        self.submit("Save")
        self.assertFalse(self.env.rest.get("/access/users/paged@pve").get("comment"))

        page.press("Permissions", ".subtabs")
        self.add(path="/vms/650")
        page.click("[name=users] [value='paged@pve']")
        page.click("[name=roles] [value=PVEAuditor]")
        page.inspect("access-permissions")
        self.submit("Add")
        page.press("Check", ".subtabs")
        page.fill("[name=userid]", "paged@pve")
        page.fill("[name=path]", "/vms/650")
        page.press("Check", "form")
        page.find("dd", "VM.Audit")
        page.inspect("access-check")

        page.press("API tokens", ".subtabs")
        self.add(tokenid="robot")
        page.choose("[name=userid]", "paged@pve")
        page.press("Add", "form")
        token = page.find(".secret").text
        self.assertIn("version", Rest(self.env.node.url, self.env.ca, token).get("/version"))
        page.inspect("access-tokens")
        page.press("Close", "form")
        page.gone(".secret")
        self.delete("paged@pve!robot")
        page.press("Permissions", ".subtabs")
        self.delete("/vms/650 paged@pve PVEAuditor", "Remove")
        self.assertNotIn("paged@pve", self.column("/access/acl", "ugid"))

    def test_a_pool_gets_and_loses_a_member(self) -> None:
        self.page.go("/pools")
        self.add(poolid="paged")
        self.submit("Add")
        self.page.inspect("pools")
        self.page.press("paged", "#content")
        self.page.find("h1", "paged")
        self.add()
        self.page.click("[name=storage] [value=local]")
        self.submit("Add")
        self.page.find("td", "local")
        self.page.inspect("pool-members")
        self.delete(f"storage/{self.env.name}/local", "Remove")
        self.page.go("/pools")
        self.delete("paged")
        self.assertNotIn("paged", self.column("/pools", "poolid"))

    def test_a_guest_gets_a_rule_for_high_availability(self) -> None:
        page = self.page
        self.env.rest.wait(self.env.rest.post(self.env.path("qemu"), vmid=651, memory=32))
        page.go("/ha/resources")
        self.add(sid="vm:651")
        page.choose("[name=state]", "ignored")
        self.submit("Add")
        page.inspect("ha-resources")
        page.open_subtab("HA rules")
        self.add(rule="paged")
        page.click("[name=nodes] [type=checkbox]")
        page.click("[name=resources] [value='vm:651']")
        self.assertEqual(page.all("[name=affinity]"), [])
        page.inspect("ha-rules")
        self.submit("Add")
        page.press("paged", "#content")
        page.click("[name=strict]")
        self.submit("Save")
        self.assertEqual(self.env.rest.get("/cluster/ha/rules/paged")["strict"], 1)
        self.delete("paged")
        page.open_subtab("HA resources")
        self.delete("vm:651")

    def test_an_option_of_the_cluster_is_changed_and_undone(self) -> None:
        self.page.go("/settings?edit=next-id")
        self.page.fill("[name='next-id.upper']", "99999")
        self.page.inspect("settings")
        self.page.keep_notices()
        self.submit("Save")
        self.page.find("td", "Highest id: 99999")
        self.page.press("Undo")
        self.page.gone("td", "99999")
        self.assertNotIn("next-id", self.env.rest.get("/cluster/options"))

    def test_the_options_of_the_cluster_have_a_network_and_name_those_without_effect(self) -> None:
        self.env.rest.put("/cluster/options", console="html5")
        self.addCleanup(self.env.rest.put, "/cluster/options", delete="console,migration")
        self.page.go("/settings?edit=migration")
        self.page.fill("[name='migration.network']", "192.0.2.0/24")
        self.submit("Save")
        self.page.find("td", "192.0.2.0/24")
        self.page.find("body", "'console': has no effect")

    def test_options_with_lists_appear_as_their_texts(self) -> None:
        given = {"registered-tags": "a;b", "user-tag-access": "user-allow=list,user-allow-list=c;d"}
        self.env.rest.put("/cluster/options", **given)
        self.addCleanup(self.env.rest.put, "/cluster/options", delete=",".join(given))
        self.page.go("/settings")
        for text in ("a;b", "Allowed tags: c;d"):
            self.page.find("td", text)

    def test_a_task_that_ends_with_ok_shows_its_warnings(self) -> None:
        rest, path = self.env.rest, self.env.path
        upid = rest.post(path("qemu"), vmid=652, memory=64, shares=500)
        self.assertEqual(rest.wait(upid), "OK")
        self.addCleanup(lambda: rest.wait(rest.delete(path("qemu", 652))))
        for address in ("/tasks", "/task/" + upid):
            self.page.go(address)
            self.page.find(".result.warn", "OK, with warnings")

    def test_the_other_lists(self) -> None:
        for address, text in (("/access/groups?add=1", "Comment"), ("/access/roles?add=1", "VM.Audit"),
                              ("/access/realms", "pve"), ("/ha/status", "Quorum"), ("/ha/groups?add=1", "Restricted"),
                              ("/ha/fencing?add=1", "Password"), (f"/node/{self.env.name}/network", "vmbr0")):
            self.page.go(address)
            self.page.find("#content", text)
            self.page.inspect(address.strip("/"))
