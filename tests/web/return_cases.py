"""What a restore brings back, and what it warns of. Guest ids 7920 to 7929."""
import os
import pathlib
import time

from support.forms import FormCase
from support.rest import TaskError


class Returns(FormCase):
    def add_store(self, name: str) -> pathlib.Path:
        rest, folder = self.env.rest, pathlib.Path(self.env.node.state_dir, "stores", name)
        rest.wait(rest.post(self.env.path("backup-stores"), store=name, path=folder, storage=name))
        self.addCleanup(rest.delete, f"/access/users/store-{name}@pve")
        self.addCleanup(rest.delete, self.env.path("backup-stores", name))
        self.addCleanup(rest.delete, f"/storage/{name}", force=1)
        return folder

    def save(self, vmid: int, storage: str) -> str:
        rest = self.env.rest
        rest.wait(rest.post(self.env.path("vzdump"), vmid=vmid, storage=storage))
        return max(str(row["volid"]) for row in rest.get(self.env.path("storage", storage, "content"), vmid=vmid,
                                                         content="backup"))

    def open_restore(self, vmid: int, volid: str) -> None:
        self.page.open(f"/guest/{vmid}/backups")
        self.act_on(volid, "Restore")

    def test_the_good_backup_comes_back_and_each_form_names_the_damaged_one(self) -> None:
        rest, page, folder = self.env.rest, self.page, self.add_store("worn")
        rest.wait(rest.post(self.env.path("qemu"), vmid=7920, name="good", memory=64, scsi0="local:0.004,format=raw"))
        self.save(7920, "worn")
        chunks = set(folder.glob(".chunks/*/*"))
        rest.put(self.env.path("qemu", 7920, "config"), name="worn")
        disk = rest.get(self.env.path("storage", "local", "content", self.config(7920)["scsi0"].split(",")[0]))["path"]
        self.env.run("dd", "if=/dev/urandom", f"of={disk}", "bs=4096", "count=1", "conv=notrunc", "status=none")
        time.sleep(1)  # the name of a backup has its second
        damaged = self.save(7920, "worn")
        for chunk in set(folder.glob(".chunks/*/*")) - chunks:
            chunk.write_bytes(os.urandom(64))
        self.assertRaises(TaskError, rest.wait, rest.post(self.env.path("backup-stores", "worn", "verify")))

        self.open_restore(7920, damaged)
        page.find(".side-panel .note", "failed its verification")
        page.click(".side-panel [name=how][value=replace]")
        page.press("Restore", ".side-panel")
        self.assertIn("failed its verification", page.read_preview())
        page.press("Cancel")

        self.destroy("qemu", 7920)
        page.open("/backups?q=7920")
        page.click("td button.link")
        self.assertNotEqual(page.find(".side-panel [name=source]").get_attribute("value"), damaged)
        page.choose(".side-panel [name=source]", damaged)
        page.find(".side-panel .note", "failed its verification")
        page.inspect("bring-back-damaged")
        page.press("Cancel", ".side-panel")
        page.press("Bring it back", "td")
        self.addCleanup(self.destroy, "qemu", 7920)
        page.find(".notice", "back: done")
        self.assertEqual(self.config(7920)["name"], "good")

    def test_each_volume_of_a_container_returns_to_its_storage(self) -> None:
        rest, page = self.env.rest, self.page
        for name in ("roots", "mounts", "lost"):
            rest.post("/storage", storage=name, type="dir", path=f"{self.env.node.state_dir}/{name}", content="rootdir")
            self.addCleanup(rest.delete, f"/storage/{name}", force=1)
        self.make_container(7921, rootfs="roots:0", mp0="mounts:0,mp=/srv", mp1="lost:0,mp=/opt")
        volid = self.save(7921, "local")
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("storage", "local", "content", volid))))
        self.open_restore(7921, volid)
        page.fill(".side-panel [name=vmid]", "7922")
        page.press("Restore", ".side-panel")
        self.addCleanup(self.destroy, "lxc", 7922)
        page.find(".notice", "Restore: done")
        config = self.config(7922, "lxc")
        self.assertEqual([config[key].split(":")[0] for key in ("rootfs", "mp0", "mp1")], ["roots", "mounts", "lost"])

        rest.put("/storage/lost", content="iso")
        self.addCleanup(rest.put, "/storage/lost", content="rootdir")
        self.open_restore(7921, volid)
        page.wait("the root's storage", lambda: page.find(".side-panel [name=storage]").get_attribute("value") == "roots")

    def test_a_copy_names_the_guest_that_has_its_address(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_container(7923, rootfs="local:0", net0="name=eth0,bridge=vmbr0,ip=192.0.2.53/24")
        volid = self.save(7923, "local")
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("storage", "local", "content", volid))))
        self.open_restore(7923, volid)
        page.fill(".side-panel [name=vmid]", "7924")
        page.press("Restore", ".side-panel")
        self.addCleanup(self.destroy, "lxc", 7924)
        page.find(".notice", "guest 7923 has the address 192.0.2.53")
        page.inspect("copy-with-address")
        page.wait("the restore", lambda: "lock" not in self.config(7924, "lxc"))

        page.open("/guest/7923?action=clone")
        page.fill(".side-panel [name=newid]", "7925")
        page.press("Clone", ".side-panel")
        self.addCleanup(self.destroy, "lxc", 7925)
        page.find(".notice", "guest 7923 has the address 192.0.2.53")
