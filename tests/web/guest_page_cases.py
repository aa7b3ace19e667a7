"""Creating guests, and the page of a guest. Guest ids 600 to 649."""
import os
import shlex
from typing import Any

from support.deploy import guests
from support.forms import FormCase

MARKUP = "<img src=x onerror=alert(1)><b>bold</b>"


class GuestCase(FormCase):
    def vmids(self) -> list[int]:
        return [int(row["vmid"]) for kind in ("qemu", "lxc") for row in self.env.rest.get(self.env.path(kind))]

    def make_empty_vm(self, vmid: int, **settings: Any) -> None:
        self.env.rest.wait(self.env.rest.post(self.env.path("qemu"), vmid=vmid, name=f"vm{vmid}", memory=32, **settings))
        self.page.open(f"/guest/{vmid}")
        self.page.find("h1", f"vm{vmid}")

    def delete_shown_guest(self, name: str) -> None:
        self.page.press("More", ".head")
        self.page.press("Delete")
        self.page.agree("Delete", name)
        self.page.wait("the list of guests", lambda: self.page.address() == "/guests")


class Create(GuestCase):
    def open_form(self, kind: str, tile: str) -> None:
        self.page.go(f"/create/{kind}")
        self.page.click(".tile", tile)
        self.page.find("pre", "--bridge vmbr0")
        self.page.find("pre", "--vmid")
        self.page.click("summary", "Advanced")

    def test_a_new_vm_starts_and_takes_a_pending_change(self) -> None:
        page = self.page
        self.open_form("vm", "Other system")
        for name, text in (("name", "from-the-page"), ("vmid", "600"), ("memory", "64"), ("cores", "1"), ("disk-size", "1")):
            page.fill(f"[name={name}]", text)
        page.inspect("create-installer")
        page.press("Create and start", "form")
        page.find(".launch", "from-the-page is ready")
        page.press("Summary", ".tabs")
        page.find("#content td a[href*=qmcreate]")
        self.assertEqual(self.env.rest.get(self.env.path("qemu", 600, "status", "current"))["status"], "running")
        self.assertRegex(self.config(600)["scsi0"], "^local:600/.*size=1G")
        page.inspect("guest-summary")

        page.press("Hardware", ".tabs")
        page.press("Edit Processor")
        page.fill("[name=cores]", "2")
        self.submit()
        page.find(".setting-pending", "2 cores")
        page.inspect("guest-hardware")
        page.press("Revert")
        page.gone(".setting-pending")
        self.assertEqual(self.config(600)["cores"], 1)

        page.press("Tools", ".tabs")
        page.press("Monitor", ".subtabs")
        page.press("Run", "form")
        page.find("pre", "VM status: running")
        page.inspect("guest-monitor")
        self.delete_shown_guest("from-the-page")
        self.assertNotIn(600, self.vmids())

    def test_wrong_input_is_shown_at_its_field_and_survives_a_reload(self) -> None:
        page = self.page
        self.open_form("vm", os.path.basename(guests.DISK))
        for name, text in (("name", "not a name"), ("vmid", "601"), ("cores", "many"), ("cipassword", "very-secret")):
            page.fill(f"[name={name}]", text)
        page.press("Create and start", "form")
        page.find("[name=name][aria-invalid=true]")
        page.find("[name=cores][aria-invalid=true]")
        page.find("[aria-invalid=true]:focus")
        page.inspect("create-errors")
        page.fill("[name=cores]", "3")
        page.gone("[name=cores][aria-invalid=true]")
        self.assertIn("--cipassword ••••••", page.text("pre"))
        self.assertNotIn("very-secret", page.text() + page.run("return JSON.stringify([sessionStorage, localStorage])"))
        page.driver.refresh()
        page.click("summary", "Advanced")
        self.assertEqual([page.find(f"[name={name}]").get_attribute("value") for name in ("name", "cores", "cipassword")],
                         ["not a name", "3", ""])
        self.assertNotIn(601, self.vmids())

    def test_the_shown_command_does_the_same(self) -> None:
        self.open_form("vm", os.path.basename(guests.DISK))
        for name, text in (("vmid", "602"), ("tags", "a;b"), ("disk-size", "1"), ("ciuser", "me")):
            self.page.fill(f"[name={name}]", text)
        self.page.click("[name=start]")
        self.page.find("pre", "--start 0")
        self.env.atoll(*shlex.split(self.page.text("pre").replace("\\\n", ""))[1:])
        config = self.config(602)
        self.assertEqual((config["tags"], config["ciuser"], config["ipconfig0"]), ("a;b", "me", "ip=dhcp"))
        self.assertIn("cloudinit", config["scsi1"])

    def test_a_new_container(self) -> None:
        page = self.page
        self.open_form("ct", os.path.basename(guests.TEMPLATE))
        for name, text in (("hostname", "paged"), ("vmid", "603"), ("disk-size", "1")):
            page.fill(f"[name={name}]", text)
        page.click("[name=start]")
        page.choose("[name=ostype]", "unmanaged")
        page.press("Create", "form")
        page.find(".launch", "paged is ready")
        self.assertIn("ip=dhcp", self.config(603, "lxc")["net0"])
        page.press("Resources", ".tabs")
        page.find("[data-name=rootfs]", "local")


class Change(GuestCase):
    def test_markup_in_notes_stays_text_and_an_undo_restores_them(self) -> None:
        page = self.page
        self.make_empty_vm(610, description="before")
        page.press("Edit", ".card")
        page.fill("[name=description]", MARKUP)
        page.fill("[name=tags]", "blue")
        page.keep_notices()
        self.submit()
        page.find(".markdown", MARKUP)
        self.assertEqual(page.run("return document.querySelectorAll('#content img, #content .card b').length"), 0)
        self.assertEqual(self.config(610)["tags"], "blue")
        page.press("Undo")
        page.find(".markdown", "before")
        self.assertNotIn("tags", self.config(610))

    def test_an_edit_does_not_overwrite_a_newer_change(self) -> None:
        self.make_empty_vm(611)
        self.page.go("/guest/611/options?edit=name")
        self.page.fill("[name=name]", "mine")
        self.page.inspect("guest-options")
        self.env.rest.put(self.env.path("qemu", 611, "config"), name="theirs")
        self.page.press("Save", "form")
        self.page.find(".form-problems")
        self.assertEqual(self.config(611)["name"], "theirs")

    def test_a_disk_is_added_grown_detached_and_deleted(self) -> None:
        page = self.page
        self.make_empty_vm(612)
        page.go("/guest/612/hardware?add=disk")
        page.fill("[name=disk-size]", "1")
        self.submit("Add")
        self.act_on("Disk (scsi0)", "Grow")
        page.fill("[name=growth]", "2")
        self.submit("Grow")
        page.find("[data-name=scsi0]", "3.0 GiB")
        self.act_on("Disk (scsi0)", "Detach")
        self.act_on("Unused disk (unused0)", "Attach")
        page.choose("[name=bus]", "virtio")
        self.submit("Attach")
        self.act_on("Disk (virtio0)", "Detach")
        self.act_on("Unused disk (unused0)", "Delete")
        self.assertRegex(page.read_preview(), r"Lost for good\n.*local:612/")
        page.agree("Delete", "vm612")
        page.gone("[data-name=unused0]")
        self.assertEqual(self.env.rest.get(self.env.path("storage", "local", "content"), vmid=612), [])

    def test_an_edit_of_one_part_keeps_the_others(self) -> None:
        self.make_empty_vm(613, net0="virtio=BC:24:11:00:06:13,bridge=vmbr0")
        self.page.go("/guest/613/hardware?edit=net0")
        self.page.choose("[name='net0.model']", "e1000")
        self.page.inspect("guest-edit-card")
        self.submit()
        self.assertEqual(self.config(613)["net0"], "e1000=BC:24:11:00:06:13,bridge=vmbr0")

    def test_the_confirmation_names_the_loss_and_wants_the_name(self) -> None:
        self.make_empty_vm(614, scsi0="local:1")
        self.page.press("More", ".head")
        self.page.press("Delete")
        self.assertRegex(self.page.read_preview(), r"Delete vm614 \(614\)\?[\s\S]*Disk scsi0, local:614/.* in no backup")
        self.assertFalse(self.page.find("dialog button", "Delete").is_enabled())
        self.page.inspect("guest-delete")
        self.page.press("Cancel")
        self.assertIn(614, self.vmids())

    def test_the_question_shows_a_refusal_before_anything_stops(self) -> None:
        self.make_empty_vm(646, scsi0="local:0.01")
        rest = self.env.rest
        rest.wait(rest.post(self.env.path("qemu", 646, "status", "start")))
        rest.post("/cluster/ha/resources", sid="vm:646", state="ignored", **{"local-disks": 1})
        self.page.find(".head button", "Shut down")
        self.page.press("More", ".head")
        self.page.press("Delete")
        self.assertRegex(self.page.read_preview(), r"The guest stops.\nIt leaves high availability.")
        self.page.click("dialog [name=purge]")
        self.assertRegex(self.page.read_preview(), r"Refused\n.*used in HA resources")
        self.assertFalse(self.page.find("dialog button", "Delete").is_enabled())
        self.page.inspect("guest-delete-refused")
        self.page.click("dialog [name=purge]")
        self.page.agree("Delete", "vm646")
        self.page.wait("the deletion", lambda: 646 not in self.vmids())
        self.assertCountEqual([task["type"] for task in rest.get(self.env.path("tasks"), vmid=646, source="all")],
                              ["qmdestroy", "qmstart", "qmcreate"])

    def test_the_check_of_a_start_shows_a_fault_until_it_is_mended(self) -> None:
        self.make_empty_vm(645, hostpci0="77:00")
        self.addCleanup(self.destroy, "qemu", 645)
        self.page.press("More", ".head")
        self.page.press("Check the start")
        self.page.find(".note-bad", "hostpci0: this node has no PCI device")
        self.page.inspect("guest-check")
        self.env.rest.put(self.env.path("qemu", 645, "config"), delete="hostpci0")
        self.page.press("Check again")
        self.page.find("[role=status]", "The guest can start.")

    def test_the_other_tabs(self) -> None:
        self.make_empty_vm(615)
        for tab, text in (("cloudinit", "SSH keys"), ("tasks", "Started"), ("permissions", "No permissions yet"),
                          ("agent", "Request"),
                          ("summary?action=migrate", "Target node")):
            self.page.go(f"/guest/615/{tab}")
            self.page.find("#content", text)
            self.page.inspect(f"guest-{tab}")
