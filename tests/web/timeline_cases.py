"""The time line of a guest, "Needs attention", the status of HA, and notes. Guest ids 7450 to 7499."""
import pathlib

from support.forms import FormCase

NOTES = """# Shop
Ask **Anna**, or see https://wiki.example/shop and [this](javascript:alert(1)). <img src=x onerror=alert(1)>

| port | use |
| --- | --- |
| 443 | `nginx` |

- nightly import
"""


class BackupCase(FormCase):
    def add_backup_storage(self, name: str) -> None:
        folder = pathlib.Path(self.env.node.state_dir, name)
        self.env.rest.post("/storage", storage=name, type="dir", path=folder, content="backup")
        self.addCleanup(self.env.rest.delete, f"/storage/{name}", force=1)


class Timeline(BackupCase):
    def take(self, name: str) -> None:
        self.page.press("Take a snapshot", ".page")
        self.page.fill("[name=snapname]", name)
        self.submit("Take a snapshot")
        self.page.find(f"[data-id={name}]")

    def test_a_raw_disk_is_converted_and_a_rollback_makes_a_branch(self) -> None:
        rest, page = self.env.rest, self.page
        self.add_backup_storage("timeline")
        self.make_vm(7450, scsi0="local:0.01")
        page.open("/guest/7450/snapshots?add=1")
        page.find("form .note", "scsi0 is not QCOW2")
        page.find("form [type=submit][aria-disabled]")
        page.inspect("snapshot-raw")
        page.press("Convert")
        page.find("dialog")
        page.press("Convert")
        page.gone(".note")
        self.assertRegex(self.config(7450)["scsi0"], r"\.qcow2")
        page.press("Cancel")
        self.take("installed")
        rest.wait(rest.post(self.env.path("vzdump"), vmid=7450, storage="timeline", **{"notes-template": "before the update"}))
        rest.put(self.env.path("qemu", 7450, "config"), cores=2)
        self.take("updated")
        page.press("Roll back", "[data-id=installed]")
        self.assertRegex(page.read_preview(), r"\(7450\)[\s\S]*cores: 2 → not set")
        page.inspect("snapshot-rollback")
        self.assertEqual(self.config(7450)["cores"], 2)
        page.agree("Roll back", "vm7450")
        page.find("[data-id=current]", "based on installed")
        self.assertNotIn("cores", self.config(7450))
        page.find(".timeline-backup", "before the update")
        tree = page.all(".timeline li:not(.timeline-backup) b")
        self.assertEqual([name.text for name in tree], ["Now", "updated", "installed"])
        self.assertEqual(len({dot.location["x"] for dot in page.all(".timeline-lanes i")}), 2)
        page.inspect("timeline")
        self.act_on("updated", "Delete")
        page.agree("Delete", "updated")
        page.gone("[data-id=updated]")

    def test_a_restore_makes_a_new_guest_with_another_mac_address(self) -> None:
        rest, page = self.env.rest, self.page
        self.add_backup_storage("copies")
        self.make_vm(7451, scsi0="local:0.01,format=qcow2", net0="virtio=BC:24:11:00:74:51,bridge=vmbr0")
        rest.wait(rest.post(self.env.path("vzdump"), vmid=7451, storage="copies"))
        page.open("/guest/7451/backups")
        page.press("Restore", ".timeline")
        page.find("[name=how][value=new]:checked")
        page.find(".side-panel dd", "64.0 MiB")
        page.inspect("restore-new")
        page.fill("[name=vmid]", "7451")
        page.find(".note", "Another guest has the id 7451")
        page.fill("[name=vmid]", "7452")
        self.submit("Restore")
        page.find(".notice", "Restore: done")
        self.addCleanup(self.destroy, "qemu", 7452)
        self.assertRegex(self.config(7452)["net0"], "^virtio=(?!BC:24:11:00:74:51)")

    def test_the_files_of_a_container_open_at_its_root_and_fill_the_width(self) -> None:
        rest, page = self.env.rest, self.page
        rest.wait(rest.post(self.env.path("backup-stores"), store="vault", storage="vault",
                            path=pathlib.Path(self.env.node.state_dir, "stores", "vault")))
        self.addCleanup(rest.delete, self.env.path("backup-stores", "vault"))
        self.addCleanup(rest.delete, "/storage/vault", force=1)
        self.make_container(7453, rootfs="local:0")
        rest.wait(rest.post(self.env.path("vzdump"), vmid=7453, storage="vault"))
        page.open("/guest/7453/snapshots")
        page.press("Restore", ".timeline")
        page.click("summary", "Advanced")
        page.find("[name=unprivileged]:checked")
        page.click(".timeline [aria-label^='Actions for']")
        page.press("Restore single files")
        page.find(".files .link", "etc")
        self.assertGreater(page.find(".files").size["width"], 1000)
        page.inspect("backup-files-root")


class Attention(BackupCase):
    def test_the_cure_gives_a_guest_its_backup_job(self) -> None:
        rest, page = self.env.rest, self.page
        self.add_backup_storage("cure")
        self.make_vm(7460, name="unsaved")
        page.open("/")
        page.find(".note", "Guests without a backup job")
        page.find(".gauge", "Space for backups")
        page.inspect("attention")
        page.press("Add a backup job")
        page.find("[name=selection]:has([value=all]:checked)")
        page.find("[name=retention]:has([value='keep-daily=7,keep-weekly=4']:checked)")
        page.choose("[name=selection]", "vmid")
        page.click("[name=vmid] [value='7460']")
        page.fill("[name=id]", "cure")
        page.choose("[name=retention]", "keep-last=3")
        self.submit("Add")
        self.addCleanup(rest.delete, "/cluster/backup/cure")
        self.assertNotIn(7460, [row["vmid"] for row in rest.get("/cluster/backup-info/not-backed-up")])
        page.press("cure", "#content")
        page.choose("[name=selection]", "all")
        self.submit()
        job = rest.get("/cluster/backup/cure")
        self.assertEqual((job["all"], job.get("vmid"), int(job["prune-backups"]["keep-last"])), (1, None, 3))

    def test_ha_lists_guests_and_nodes_and_maintenance_needs_attention(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7461, name="watched")
        rest.post("/cluster/ha/resources", sid="vm:7461", state="stopped")
        page.open("/ha/status")
        page.find("tr", "watched")
        self.act_on(self.env.name, "Start maintenance")
        self.submit("Start maintenance")
        page.find("td", "In maintenance")
        page.inspect("ha-status")
        page.go("/")
        page.press("End maintenance", ".risks")
        self.submit("End maintenance")
        page.gone("td", "In maintenance")

    def test_notes_are_markdown_without_html_and_scripts(self) -> None:
        page = self.page
        self.make_vm(7462, description=NOTES, ostype="l26", scsi0="local:0.01", net0="virtio,bridge=vmbr0")
        page.open("/guest/7462")
        page.find(".markdown h3", "Shop")
        page.find(".markdown td code", "nginx")
        page.find(".markdown p", "<img src=x")
        self.assertEqual([link.get_attribute("href") for link in page.all(".markdown a")], ["https://wiki.example/shop"])
        page.inspect("notes")
