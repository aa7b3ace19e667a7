"""The browser for the files in a backup. Uses the guest id 7800."""
import io
import tarfile
from pathlib import Path

from support.browser import BrowserCase

FETCH = "return fetch(arguments[0].href).then((answer) => answer.text())"


class BackupFileCases(BrowserCase):
    def test_a_file_in_a_backup_is_found_and_downloaded(self) -> None:
        rest, page = self.env.rest, self.page
        dump = Path(self.env.node.state_dir, "file-backups", "dump")
        dump.mkdir(parents=True)
        with tarfile.open(dump / "vzdump-lxc-7800-2026_01_31-11_00_00.tar", "w") as archive:
            member = tarfile.TarInfo("./etc/<b>notes")
            member.size = 5
            archive.addfile(member, io.BytesIO(b"hello"))
        rest.post("/storage", storage="file-backups", type="dir", path=str(dump.parent), content="backup")
        self.addCleanup(rest.delete, "/storage/file-backups", force=1)
        page.open("/storage/file-backups/backup")
        page.click("td [aria-label^='Actions for']")
        page.press("Restore single files")
        page.press("etc", ".side-panel")
        page.find(".side-panel td", "<b>notes")
        page.inspect("backup-files")
        self.assertEqual(page.run(FETCH, page.find(".side-panel td a", "Download")), "hello")
        page.press("/", ".side-panel")
        page.find(".side-panel td a", "tar.zst")
