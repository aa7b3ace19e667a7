"""Actions on one guest and on many. Guest ids 7100 to 7199."""
import pathlib

from action_base import ROW, GuestCase
from support.rest import ADMIN


class Actions(GuestCase):
    def tasks(self, kind: str) -> list[dict[str, str]]:
        return self.env.rest.get(self.env.path("tasks"), typefilter=kind, source="all")

    def test_stop_now_overrules_a_shutdown(self) -> None:
        page = self.page
        self.add_vm(7100, "deaf")
        page.go("/guest/7100")
        page.press("Start", ".head")
        page.find(".notice", "Start · deaf (7100): done")
        page.find(".facts", "Memory on the node")
        page.find(".facts", "MiB; the VM does not report its use")
        page.press("Shut down", ".head")
        page.find("dialog", "Shut down: deaf (7100)?")
        page.press("Cancel")
        self.assertEqual([task for task in self.tasks("qmshutdown") if task["id"] == "7100"], [])
        page.press("Shut down", ".head")
        page.find("dialog")
        page.press("Shut down")
        page.find(".work .chip", "Stop now")
        page.inspect("shutdown-waits")
        page.press("Stop now", ".head")
        page.find("dialog", "pulling the plug")
        page.press("Stop now")
        page.find(".notice", "Stop now · deaf (7100): done")
        self.assertEqual(self.status(7100), "stopped")
        page.gone(".work")
        page.gone(".head .spinner")
        self.assertEqual(page.all(".notice.failed") + page.all(".notice", "Shut down"), [])
        page.find("#content td", "Overruled by")
        self.assertEqual(page.all(".foot .bad") + page.all("#content .result.bad"), [])
        page.inspect("shutdown-overruled")

    def test_a_bulk_action_runs_on_the_server(self) -> None:
        page = self.page
        self.add_vm(7110, "bulk-a")
        self.add_vm(7111, "bulk-b")
        self.add_vm(7112, "bulk-locked")
        self.env.rest.put(self.env.path("qemu", 7112, "config"), lock="backup")
        self.addCleanup(self.env.atoll, "vm", "unlock", "7112")
        self.select_all("bulk-", 3)
        page.keep_notices()
        page.press("Start", ".selection")
        page.find(".notice", "Start · 2 guests: done")
        self.assertRegex(page.find(".notice.failed").text, r"1 of 3 failed\s+bulk-locked \(7112\): .*locked")
        self.assertEqual(self.tasks("bulk-start")[0]["user"], ADMIN)
        page.open("/")
        self.select_all("bulk-", 3)
        page.press("Shut down", ".selection")
        self.assertEqual(page.find(".guest-names").text.splitlines(), ["bulk-a (7110)", "bulk-b (7111)"])
        page.inspect("shutdown-question")
        page.press("Shut down")
        page.find(".work .chip", "Shut down guests")
        page.open("/guests?q=bulk-")
        page.find(".work .chip", "Shut down guests")
        page.inspect("bulk-in-foot")
        page.press("Cancel: Shut down guests")
        page.press("Stop the task")
        page.gone(".work")
        self.assertEqual([self.status(7110), self.status(7111)], ["running", "running"])

    def test_guests_pause_and_hibernate(self) -> None:
        page = self.page
        for vmid in (7115, 7116):
            self.add_vm(vmid, f"nap-{vmid}", scsi0="local:0.004", start=1)
        self.select_all("nap-", 2)
        page.wait("both to run", lambda: len(page.all(f"{ROW} [title=running]")) == 2)
        page.keep_notices()
        self.act_on_selection("Pause")
        page.find("dialog", "nap-7116")
        page.press("Pause")
        page.wait("both to pause", lambda: len(page.all(f"{ROW} [title=paused]")) == 2)
        page.press("Undo")
        page.find(".notice", "Resume · 2 guests: done")
        page.gone(f"{ROW} [title=paused]")
        self.act_on_selection("Hibernate")
        page.find("dialog")
        page.press("Hibernate")
        page.wait("both to hibernate", lambda: len(page.all(f"{ROW} .mark", "hibernated")) == 2)
        page.press("Start", ".selection")
        page.find(".notice", "Start · 2 guests: done")
        page.gone(f"{ROW} .mark")

    def test_the_work_of_the_page_shows_its_progress_and_can_be_cancelled(self) -> None:
        page = self.page
        for vmid in range(7170, 7176):
            self.add_vm(vmid, f"turn-{vmid}")
        self.select_all("turn-", 6)
        self.act_on_selection("Change tags")
        page.fill("[name=addTags]", "late")
        page.run("const plain = fetch, held = new Promise((done) => window.release = done);"
                 "window.fetch = (url, options) => (options.method === 'PUT' ? held : Promise.resolve())"
                 ".then(() => plain(url, options))")
        page.keep_notices()
        page.press("Save")
        page.find(".work .chip", "0 of 6")
        self.assertFalse(page.run("return dispatchEvent(new Event('beforeunload', {cancelable: true}))"))
        page.press("Cancel: Change tags")
        page.run("release()")
        page.find(".notice", "cancelled for 2 guests")
        self.assertEqual([self.config(vmid).get("tags") for vmid in range(7170, 7176)], ["late"] * 4 + [None] * 2)

    def test_many_guests_get_a_snapshot_and_a_backup_and_are_deleted(self) -> None:
        page, rest = self.page, self.env.rest
        for vmid in (7120, 7121):
            self.add_vm(vmid, f"many-{vmid}", scsi0="local:0.004,format=qcow2")
        self.select_all("many-", 2)
        page.press("More", ".selection")
        page.inspect("selection-menu")
        page.press("Take a snapshot")
        page.fill("[name=snapname]", "before")
        page.inspect("snapshot-question")
        page.press("Take a snapshot")
        page.find(".notice", "2 guests: done")
        for vmid in (7120, 7121):
            self.assertIn("before", [row["name"] for row in rest.get(self.env.path("qemu", vmid, "snapshot"))])
        page.find(f"{ROW} .backup", "none")
        self.act_on_selection("Back up")
        page.choose("[name=storage]", "local")
        page.inspect("backup-question")
        page.press("Back up")
        page.wait("two backups", lambda: len(page.all(f"{ROW} .backup", "ago")) == 2)
        rest.wait(rest.post(self.env.path("vzdump"), vmid=7120, storage="local"))
        content = self.env.path("storage", "local", "content")
        backups = [row for row in rest.get(content, content="backup") if row["vmid"] in (7120, 7121)]
        for row in backups:
            self.addCleanup(lambda volume: rest.wait(rest.delete(f"{content}/{volume}")), row["volid"])
        latest = [row["volid"] for row in rest.get(content, content="backup", latest=1) if row["vmid"] in (7120, 7121)]
        self.assertEqual(latest, [row["volid"] for row in backups[1:]])
        self.add_vm(7122, "many-new")
        page.click("[aria-label=many-new]")
        page.fill(".guest-bar input", "many-7120")
        self.act_on_selection("Delete")
        self.assertRegex(page.read_preview(), r"Lost for good\n7120: Snapshot before.*\n7121: Snapshot before.*\n"
                                              r"7122: The guest[\s\S]*many-new \(7122\)")
        page.inspect("delete-many")
        page.agree("Delete", "3")
        page.find(".notice", "Delete · 3 guests: done")

    def test_high_availability_and_maintenance_are_marked(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7130, "guarded")
        page.go("/guests?q=guarded")
        page.press("Actions: guarded")
        page.inspect("guest-menu")
        page.press("High availability")
        page.press("Turn high availability on")
        self.addCleanup(lambda: [rest.delete(f"/cluster/ha/resources/{row['sid']}")
                                 for row in rest.get("/cluster/ha/resources") if row["sid"] == "vm:7130"])
        page.find(f"{ROW} .badge", "High availability: stopped")
        rest.post(f"/cluster/ha/nodes/{self.env.name}/maintenance")
        page.find(".tree .badge", "maintenance")
        for address, where in (("/nodes", "td"), (f"/node/{self.env.name}", ".head")):
            page.go(address)
            page.find(f"{where} .badge", "maintenance")
            page.inspect(f"maintenance-{where}")
        page.press("Actions", ".head")
        page.press("End the maintenance")
        page.gone(".badge", "maintenance")
        page.go("/guests?q=guarded")
        page.press("Actions: guarded")
        page.press("High availability")
        page.press("Turn high availability off")
        page.gone(f"{ROW} .badge")

    def test_run_now_reports_the_real_end_of_a_job(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7140, "scheduled")
        rest.post("/cluster/backup", id="by-hand", schedule="2200-06-15", storage="local", vmid=7140, script="/absent",
                  **{"notification-mode": "legacy-sendmail"})
        self.addCleanup(rest.delete, "/cluster/backup/by-hand")
        page.go("/backup-jobs/jobs")
        page.keep_notices()
        page.press("Run now")
        page.find(".notice.failed", "'/absent' does not exist")
        self.assertEqual(page.all(".notice", ": done"), [])
        page.press("Show log", ".notice.failed")
        page.find("h1", "Backup")
        page.find(".facts", ADMIN)

    def test_run_now_of_a_replication_reports_its_failure(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7145, "replicated")
        self.env.atoll("store", "put", "replication.cfg", "/dev/stdin", text_in="local: 7145-0\n\ttarget gone\n")
        self.addCleanup(page.wait, "the removal", lambda: rest.get("/cluster/replication") == [])
        self.addCleanup(rest.delete, "/cluster/replication/7145-0")
        page.wait("the first run", lambda: rest.get(self.env.path("replication", "7145-0", "status"))["fail_count"])
        page.open("/replication?action=run&for=7145-0")
        page.press("Run now", ".side-panel")
        page.find(".side-panel [role=alert]", "node 'gone' is not in the cluster")

    def upload(self, image: pathlib.Path) -> None:
        self.page.go("/storage/local/iso?action=upload")
        self.page.find("[name=file]").send_keys(str(image))
        self.page.press("Upload", ".side-panel")

    def test_an_upload_asks_before_it_replaces_and_shows_in_the_foot(self) -> None:
        page, rest = self.page, self.env.rest
        content, volume = self.env.path("storage", "local", "content"), "local:iso/in_use.iso"
        image = pathlib.Path(self.env.folder, "in use.iso")
        image.write_bytes(bytes(1 << 20))
        self.upload(image)
        page.find("td", "in_use.iso")
        self.addCleanup(lambda: rest.wait(rest.delete(f"{content}/{volume}")))
        self.add_vm(7150, "installer", ide2=f"{volume},media=cdrom")
        page.find(".tree a", "installer")
        image.write_bytes(bytes(32 << 20))
        self.upload(image)
        self.assertRegex(page.find("dialog").text, r"Replace in_use.iso\?[\s\S]*installer \(7150\)[\s\S]*1.0 MiB")
        page.inspect("upload-question")
        page.driver.set_network_conditions(latency=0, download_throughput=-1, upload_throughput=1 << 18)
        self.addCleanup(page.driver.delete_network_conditions)
        page.press("Replace")
        page.gone(".side-panel")
        page.press("Guests", ".top")
        page.find(".work .chip", "of 32.0 MiB")
        page.inspect("upload-in-foot")
        page.press("Cancel: Upload · in_use.iso")
        page.find(".notice", "cancelled")
        self.assertEqual([row["size"] for row in rest.get(content) if row["volid"] == volume], [1 << 20])

    def test_a_drive_is_marked_when_its_image_is_deleted(self) -> None:
        page, rest = self.page, self.env.rest
        content, image = self.env.path("storage", "local", "content"), pathlib.Path(self.env.folder, "medium.iso")
        image.write_bytes(bytes(1 << 20))
        for name in ("gone.iso", "kept.iso"):
            rest.wait(rest.upload(self.env.name, "local", "iso", str(image), name=name))
        self.addCleanup(lambda: rest.wait(rest.delete(f"{content}/local:iso/kept.iso")))
        self.add_vm(7151, "media", ide0="local:iso/kept.iso,media=cdrom", ide2="local:iso/gone.iso,media=cdrom")
        rest.wait(rest.delete(f"{content}/local:iso/gone.iso"))
        page.go("/guest/7151/hardware")
        page.find("[data-name=ide2] .warn", "no longer exists")
        page.inspect("missing-medium")
        self.assertNotIn("no longer exists", page.find("[data-name=ide0]").text)

    def test_a_running_task_shows_its_progress(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7160, "slow", virtio0="local:0,import-from=local:import/atoll-guest.qcow2")
        upid = rest.post(self.env.path("vzdump"), vmid=7160, storage="local", bwlimit=512)
        page.find(".work .chip", "guest 7160")
        self.assertLess(rest.get(self.env.path("tasks", upid, "status"))["progress"], 1)
        page.inspect("task-in-foot")
        page.click(".work button", "Cancel")
        page.press("Stop the task")
        page.gone(".work")
        page.wait("the lock to go", lambda: "lock" not in self.config(7160))
        page.go("/tasks")
        page.find("td", "Back up a guest · slow (7160)")
