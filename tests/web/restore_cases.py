"""The backups of a guest and of a storage: restore and prune. Guest ids 1890 to 1899."""
import pathlib

from support.browser import BrowserCase


class Restores(BrowserCase):
    def test_a_backup_replaces_its_guest_after_a_question_and_old_ones_are_pruned(self) -> None:
        rest, page, config = self.env.rest, self.page, self.env.path("qemu", 1890, "config")
        folder = pathlib.Path(self.env.node.state_dir, "restores")
        rest.post("/storage", storage="restores", type="dir", path=folder, content="backup")
        self.addCleanup(rest.delete, "/storage/restores", force=1)
        rest.wait(rest.post(self.env.path("qemu"), vmid=1890, name="saved", memory=64, scsi0="local:0.01,format=qcow2",
                            net0="virtio,bridge=vmbr0"))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", 1890))))
        rest.wait(rest.post(self.env.path("vzdump"), vmid=1890, storage="restores"))
        content = self.env.path("storage", "restores", "content")
        volid = rest.get(content)[0]["volid"]
        rest.put(config, name="changed", net0=rest.get(config)["net0"] + ",firewall=1")
        page.go("/guest/1890/backups")
        page.press(f"Actions for {volid}")
        page.press("Restore")
        page.click(".side-panel [name=how][value=replace]")
        page.inspect("restore")
        page.press("Restore", ".side-panel")
        self.assertIn("name: changed → saved", page.read_preview())
        page.inspect("restore-replace")
        page.agree("Restore", "changed")
        page.wait("the restore", lambda: (now := rest.get(config)).get("name") == "saved" and "lock" not in now)
        self.assertIn("firewall=1", rest.get(config)["net0"])

        (folder / "dump" / "vzdump-qemu-1890-2020_01_01-00_00_00.vma").touch()
        rest.put("/storage/restores", **{"prune-backups": "keep-last=1"})
        page.go("/storage/restores/backup")
        page.press("Prune")
        page.find("dialog li", "2020_01_01")
        page.choose("dialog [name=retention]", "keep-last=3")
        page.find("dialog p", "keeps all backups")
        page.find("dialog .btn.bad:disabled")
        page.choose("dialog [name=retention]", "")
        page.find("dialog p", "removes 1 backup of 2")
        page.inspect("prune")
        page.agree("Prune", "restores")
        page.wait("the pruning", lambda: [row["volid"] for row in rest.get(content)] == [volid])
