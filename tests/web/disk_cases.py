"""The disks of a node."""
from support.browser import BrowserCase
from support.trial_disks import add_trial_disk

OLD, GOOD = (f"/dev/disk/by-id/ata-EXAMPLE_{number}" for number in (1, 2))
# This kernel has no ZFS. tests/machines/test_lab_disks.py checks the real answers.
POOLS = [{"name": "vault", "health": "DEGRADED", "size": 4 << 40, "alloc": 1 << 40, "free": 3 << 40}]
MIRROR = {"name": "mirror-0", "state": "DEGRADED", "msg": "", "children": [
    {"name": OLD, "state": "FAULTED", "read": 3, "msg": "too many errors"}, {"name": GOOD, "state": "ONLINE", "msg": ""}]}
POOL = {"name": "vault", "state": "DEGRADED", "status": "A device has failed.", "action": "Replace it.", "progress": 0.25,
        "scan": "resilver in progress", "errors": "No known data errors",
        "children": [{"name": "vault", "msg": "", "children": [MIRROR]}]}
ANSWER = """const [answers, plain] = [arguments[0], fetch];
window.fetch = (url, options) => {
    const data = answers[String(url).split('/disks/')[1]];
    return data ? Promise.resolve(Response.json({ data })) : plain(url, options);
};"""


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
        page.agree("Wipe", disk.removeprefix("/dev/"))
        # A poll with wipefs would hold the disk open, and the node refuses to wipe a disk that is in use.
        page.wait("the wipe", lambda: env.rest.get(env.path("tasks"), typefilter="wipedisk", source="archive"))
        self.assertEqual(env.run("wipefs", disk).stdout, "")
        page.go(f"/node/{env.name}/disks?view=zfs&add=1")
        page.find(f"[name=devices] [value='{disk}']")
        page.inspect("disks-pool-form")

    def test_a_pool_is_drawn_and_the_node_judges_its_removal(self) -> None:
        page = self.page
        page.run(ANSWER, {"zfs": POOLS, "zfs/vault": POOL})
        self.addCleanup(page.open, "/")
        page.go(f"/node/{self.env.name}/disks?view=zfs")
        self.assertIn("ata-EXAMPLE_1", page.find(".pool-group .pool-bad", "too many errors").text)
        page.find(".pool-group .pool-ok", "ata-EXAMPLE_2")
        page.inspect("disks-pool")
        page.go(f"/node/{self.env.name}/disks?view=zfs&action=remove&for=vault")
        page.click("form [type=submit]")
        self.assertIn("Refused", page.read_preview())
