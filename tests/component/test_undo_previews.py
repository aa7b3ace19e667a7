#!/usr/bin/python3
"""A token with all privileges but Data.Destroy calls each method that has a preview. One undo then brings everything back."""
import re
import time
import unittest
from typing import Any

import support_path  # noqa: F401
import test_previews
from support.cases import finish_task
from support.rest import Rest
from support.wait import wait_for_api
from test_previews import ID, METHODS

PREVIEWED = {name for name, row in METHODS.items() if row["preview"]}
# These need the privilege. The values are the parameters of a call that comes as far as that check.
REFUSED: dict[str, dict[str, Any]] = {
    "disk.Disks.Wipe": {"disk": "/dev/sdzz"}, "disk.Disks.RemoveFolder": {"name": "none"},
    "disk.Disks.RemovePool": {"name": "none"}, "ceph.Pools.Destroy": {"name": "none"},
    "ceph.Pools.DestroyFileSystem": {"name": "none"}}
CHANGE_NOTHING_KEPT = ("qemu.Qemu.Stop", "qemu.Qemu.Shutdown", "qemu.Qemu.AgentShutdown", "lxc.Lxc.Stop", "lxc.Lxc.Shutdown")
# An undo cannot take these back.
EXCEPTIONS = {
    "qemu.Snapshots.DeleteSnapshot lxc.LxcVolumes.DeleteSnapshot": "a storage frees a snapshot's data at once",
    "lxc.Applications.Update": "its own snapshot is the way back, and replaces that of the last update",
    "cluster.ClusterConfig.ForgetGuest": "the guest's node has left the cluster, and no volume is touched",
    "datastore.Datastores.Delete": "the store's folder stays, and a new store takes it over",
    "replication.Replication.DeleteJob": "the replica goes, and a new job copies the guest again",
    "disk.Disks.RemoveGroup disk.Disks.RemoveThinPool": "they refuse unless the group or the pool is empty",
    "ceph.Osds.Destroy": "Ceph makes new copies of its data on the other OSDs",
    "fleet.Fleets.Delete fleet.Fleets.DeleteMember fleet.Fleets.Update fleet.Fleets.Rollback kubernetes.Clusters.Delete "
    "kubernetes.Clusters.Scale": "the members go into the bin, but return from there as ordinary guests",
    "recovery.Plans.Delete recovery.Plans.Move recovery.Plans.MoveBack recovery.Plans.Recover":
        "they change two clusters, and the plan has its own way back",
    "compose.Projects.Apply": "it needs a registry, so tests/component/test_compose.py takes its deletion back",
    "changes.Changes.UndoActions": "it is undone by its id, and not with all actions of its user",
}
EXCEPTED = set(" ".join(EXCEPTIONS).split())


class Undone(test_previews.Generated):
    BIN_DAYS = 3
    script: Rest

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.script = cls.client("script@pve", ("/", "Administrator"))

    def snapshot_of_all(self) -> list[Any]:
        """Each start writes a cloud-init drive anew, and the number of an unused volume has no meaning."""
        things = {thing for thing in self.things() if thing[0] not in ("stop", "bin-entry") and "cloudinit" not in str(thing)}
        return [things, {(kind, row["vmid"], re.sub(r"^unused\d+", "unused", key),
                          re.sub(r"(cloudinit.*),size=4M", r"\1", str(value)))
                         for kind in ("qemu", "lxc") for row in self.rest.get(self.env.path(kind))
                         for key, value in self.config(kind, row["vmid"]).items() if key not in ("digest", "vmgenid")}]

    def check_method(self, name: str) -> None:
        verb, path, params = self.prepare_call(name)
        time.sleep(1)  # the actions of the last case are older than this second
        since, before = int(time.time()), self.snapshot_of_all()
        if name == "bin.Bin.Empty":
            self.refused(403, "Data.Destroy", self.script.call, verb, path, params)
            return
        if str(answer := self.script.call(verb, path, params)).startswith("UPID:"):
            finish_task(self.rest, answer)
        if name not in CHANGE_NOTHING_KEPT:
            self.assertNotEqual(self.snapshot_of_all(), before)
            self.atoll("undo", "--user", "script@pve!test", "--since", str(since), "--yes")
        elif name.endswith("AgentShutdown"):
            wait_for_api("the shutdown", 120, lambda: self.status("qemu", ID)["status"] == "stopped")
        self.assertEqual(self.snapshot_of_all(), before)

    def test_the_others_need_the_privilege_or_have_a_reason(self) -> None:
        self.assertEqual(PREVIEWED - set(test_previews.MARKED) - EXCEPTED, REFUSED.keys())
        self.assertLessEqual(EXCEPTED, PREVIEWED)
        for name, params in REFUSED.items():
            path = METHODS[name]["path"].format(node=self.env.name, **params)
            rest = {key: value for key, value in params.items() if key != "name"}
            self.refused(403, "Data.Destroy", self.script.call, METHODS[name]["verb"].upper(), path, rest)


for excepted in EXCEPTED:
    setattr(Undone, "test_" + excepted.replace(".", "_"), None)

if __name__ == "__main__":
    unittest.main()
