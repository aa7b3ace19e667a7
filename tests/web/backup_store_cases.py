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
        self.assertEqual(page.find("[name=verify-schedule]").get_attribute("placeholder"), "Weekly")
        page.inspect("backup-store-form")
        page.click("form [type=submit]")
        page.find("td", "stores/paged")
        self.addCleanup(env.rest.delete, env.path("backup-stores", "paged"))
        page.inspect("backup-stores")
        StoreClient(env.node.address, 8007, "paged", *env.token.split("=")).back_up("100", 1769860800, b"disk")
        page.press("paged", "td")
        page.find(".tabs [aria-current]", "Backup")
        page.find("td", "VM 100")
        self.assertNotIn("vm/100", page.text("table"))
        page.inspect("backup-store-snapshots")
        page.go(f"/node/{env.name}/backup-stores?store=paged&view=sync&add=1")
        page.find("[name=remote]")
        page.find("[name=resync-corrupt]")
        page.inspect("backup-store-sync-form")

    def test_the_prune_of_a_store_lists_what_the_present_choice_removes(self) -> None:
        page, env, path = self.page, self.env, self.env.path("backup-stores", "pruned")
        env.rest.wait(env.rest.post(env.path("backup-stores"), store="pruned", path=env.node.state_dir + "/stores/pruned",
                                    **{"prune-backups": "keep-last=1"}))
        self.addCleanup(env.rest.delete, path)
        client = StoreClient(env.node.address, 8007, "pruned", *env.token.split("="))
        for day in range(4):
            client.back_up("100", 1769860800 + day * 86400, b"disk")
        page.go("/backup-stores")
        page.press("Actions for pruned")
        page.press("Prune")
        page.find("dialog p", "removes 3 of 4 backups")
        page.inspect("prune-store")
        page.choose("dialog [name=retention]", "keep-last=3")
        page.find("dialog p", "removes 1 backup of 4")
        self.assertEqual([item.text for item in page.all("dialog li")], ["vm/100/2026-01-31T12:00:00Z"])
        self.assertEqual(len(env.rest.get(f"{path}/snapshots")), 4)
        self.assertNotIn("prune-status", env.rest.get(path))  # a preview must not hide an overdue job
        page.agree("Prune", "pruned")
        page.find(".notice", "Prune · pruned: done")
        self.assertEqual(len(env.rest.get(f"{path}/snapshots")), 3)

    def test_a_tick_encrypts_a_new_store_and_only_a_question_ends_that(self) -> None:
        page, env = self.page, self.env
        page.go("/backup-stores?add=1")
        for name, text in (("store", "sealed"), ("path", env.node.state_dir + "/stores/sealed"), ("storage", "sealed")):
            page.fill(f"[name={name}]", text)
        page.click("[name=encrypt]")
        page.inspect("store-with-encryption")
        page.click("form [type=submit]")
        self.addCleanup(env.rest.delete, "/access/users/store-sealed@pve")
        self.addCleanup(env.rest.delete, env.path("backup-stores", "sealed"))
        self.addCleanup(env.rest.delete, "/storage/sealed", force=1)
        page.find(".side-panel a[download]", "Save the key file")
        [key] = [row["fingerprint"] for row in env.rest.get("/storage/sealed/keys") if row["current"]]
        page.find(".side-panel pre", key)
        page.inspect("store-key")

        page.open("/storage?edit=sealed")
        page.fill("[name=encryption-key]", "")
        page.click(".side-panel h2")
        page.press("Save", "form")
        page.find("dialog", "Stop encrypting the backups on sealed?")
        page.inspect("stop-encryption")
        self.assertIn("encryption-key", env.rest.get("/storage/sealed"))
        page.press("Stop encrypting")
        self.assertNotIn("Undo", page.find(".notice", "sealed").text)
        self.assertNotIn("encryption-key", env.rest.get("/storage/sealed"))
        page.open("/storage")
        page.press("Actions for sealed")
        page.press("Encryption key")
        page.find(".side-panel p", "not encrypted")
        page.find(".side-panel pre", key)
