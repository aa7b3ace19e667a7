"""The backup stores of a node."""
from support.backup_store import StoreClient
from support.browser import BrowserCase


class BackupStoreCases(BrowserCase):
    def test_backup_store_is_added_and_shows_its_snapshots(self) -> None:
        page, env = self.page, self.env
        page.press("Backup & replication", ".tabs")
        page.open_subtab("S3")
        page.find(".empty", "endpoint")
        page.inspect("backup-s3")
        page.open_subtab("Backup stores")
        page.find(".empty", "backup store")
        page.press("Add")
        page.fill("[name=store]", "paged")
        page.fill("[name=path]", env.node.state_dir + "/stores/paged")
        page.inspect("backup-store-form")
        page.click("form [type=submit]")
        page.find("td", "stores/paged")
        self.addCleanup(env.rest.delete, env.path("backup-stores", "paged"))
        page.inspect("backup-stores")
        StoreClient(env.node.address, 8007, "paged", *env.token.split("=")).back_up("100", 1769860800, b"disk")
        page.press("paged", "td")
        page.find(".tabs [aria-current]", "Backup")
        page.find("td", "vm/100/2026-01-31T12:00:00Z")
        page.inspect("backup-store-snapshots")
        page.go(f"/node/{env.name}/backup-stores?store=paged&view=sync&add=1")
        page.find("[name=remote]")
        page.find("[name=resync-corrupt]")
        page.inspect("backup-store-sync-form")
