"""The disks of a node."""
from support.browser import BrowserCase
from support.trial_disks import add_trial_disk


class DiskCases(BrowserCase):
    def test_a_wipe_names_what_it_destroys(self) -> None:
        page, env = self.page, self.env
        disk = add_trial_disk(self, env, "paged")
        env.run("mkfs.ext4", "-q", "-L", "photos", disk)
        page.go(f"/node/{env.name}/disks?action=wipe&for={disk}")
        page.find("dd", "ext4 'photos'")
        page.inspect("disks")
        page.click("form [type=submit]")
        page.find("dialog li", "ext4 'photos'")
        page.fill("dialog input", disk.removeprefix("/dev/"))
        page.click("dialog button", "Wipe")
        page.wait("the wipe", lambda: env.run("wipefs", disk).stdout == "")
        page.go(f"/node/{env.name}/disks?view=zfs&add=1")
        page.find(f"[name=devices] [value='{disk}']")
        page.inspect("disks-pool-form")
