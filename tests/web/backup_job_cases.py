"""Backup jobs, their runs, and "Back up now". Uses the guest id 7700."""
from pathlib import Path

from support.browser import BrowserCase

VMID = 7700


class BackupJobCases(BrowserCase):
    def test_backup_job_is_added_run_and_its_failure_shown(self) -> None:
        rest, page = self.env.rest, self.page
        folder = Path(self.env.node.state_dir, "job-backups")
        folder.mkdir()
        rest.post("/storage", storage="job-backups", type="dir", path=str(folder), content="backup")
        self.addCleanup(rest.delete, "/storage/job-backups", force=1)
        rest.wait(rest.post(self.env.path("qemu"), vmid=VMID, name="covered", memory=64, scsi0="local:0.004"))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", VMID))))
        page.open("/backup-jobs/uncovered")
        page.find("td", "covered")
        page.go("/backup-jobs/jobs")
        page.press("Add")
        page.fill("[name=id]", "nightly")
        page.fill("[name=schedule]", "25:00")
        page.find(".schedule-preview", "invalid hour")
        page.fill("[name=schedule]", "2200-06-15")
        page.find(".schedule-preview", "Next runs")
        page.choose("[name=storage]", "job-backups")
        page.choose("[name=selection]", "vmid")
        page.click(f"[name=vmid] [value='{VMID}']")
        page.choose("[name=retention]", "custom")
        page.fill("[name='prune-backups.keep-last']", "2")
        page.inspect("backup-job-form")
        page.press("Add", ".side-panel")
        page.find("td", "nightly")
        self.addCleanup(rest.delete, "/cluster/backup/nightly")
        # The run fails for the missing script, and sends no mail.
        rest.put("/cluster/backup/nightly", script="/absent", **{"notification-mode": "legacy-sendmail"})
        page.go("/backup-jobs/jobs?edit=nightly")
        self.assertEqual(page.find("[name='prune-backups.keep-last']").get_attribute("value"), "2")
        page.go("/backup-jobs/jobs?action=volumes&for=nightly")
        page.find(".side-panel td", f"{VMID}:scsi0")
        page.go("/backup-jobs/jobs")
        page.press("Run now")
        page.find("td a", "Failed")
        page.inspect("backup-jobs")
        page.go("/")
        page.find(".note", "nightly failed")
        page.press("Show the log", ".risks")
        page.find("#content", "'/absent' does not exist")
        page.go(f"/guest/{VMID}/backups")
        page.press("Back up now")
        page.choose("[name=storage]", "job-backups")
        page.find(".side-panel button", "Back up")
