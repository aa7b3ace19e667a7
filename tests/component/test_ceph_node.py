#!/usr/bin/python3
"""Ceph on one node, step by step as scripts do it. cluster/test_ceph.py has the setup and the failures."""
import unittest
from typing import Any, cast

import support_path  # noqa: F401
from support.node import NodeEnv
from support.previews import Things, call_after_preview
from support.rest import ApiError, Rest, TaskError
from support.trial_disks import attach_trial_disk
from support.wait import wait_for_api

env = cast(NodeEnv, None)
SMALL = {"pg_num": 8, "size": 2, "crush_rule": "disks"}


def setUpModule() -> None:
    global env
    env = NodeEnv()
    unittest.addModuleCleanup(env.stop)


def do(verb: str, path: str, /, **params: Any) -> Any:
    answer = getattr(env.rest, verb)(path if path.startswith("/") else env.path(f"ceph/{path}"), **params)
    return env.rest.wait(answer, 400) if str(answer).startswith("UPID:") else answer


def storages() -> dict[str, dict[str, Any]]:
    return {row["storage"]: row for row in do("get", "/storage")}


def own_pools() -> set[str]:
    return {row["pool_name"] for row in do("get", "pool")} - {".mgr", "device_health_metrics"}


def things() -> Things:
    return {"storage": set(storages()), "pool": own_pools(), "file-system": {row["name"] for row in do("get", "fs")},
            "osd": {f"osd.{number}" for number in env.run("ceph", "osd", "ls").stdout.split()}}


def destroy(path: str, /, **params: Any) -> None:
    """Also checks the preview of the call."""
    call_after_preview(env, "DELETE", env.path(f"ceph/{path}"), params, things)


class CephNode(unittest.TestCase):
    """The cases run in the order of their names."""

    def test_1_daemons(self) -> None:
        do("post", "init", network=f"{env.node.address}/30", size=2)
        with self.assertRaisesRegex(TaskError, "is not in the public network"):
            do("post", "mon/a", **{"mon-address": "127.0.0.1"})
        env.atoll("ceph", "mon", "create", timeout=400)
        self.assertEqual([(row["name"], row["state"]) for row in do("get", "mon") + do("get", "mgr")],
                         [(env.name, "running"), (env.name, "active")])
        for verb, path, cause in (("post", f"mon/{env.name}", "already exists"), ("post", "mon/b", "has the address"),
                                  ("delete", f"mon/{env.name}", "last monitor"), ("delete", "osd/7", "does not exist")):
            with self.assertRaisesRegex(TaskError, cause):
                do(verb, path)
        do("post", "mgr/second")
        do("delete", "mgr/second")
        self.assertEqual(len(do("get", "mgr")), 1)
        do("put", "cfg/db", section="global", name="osd_pool_default_crush_rule", value="1")
        do("post", "rules", name="disks", **{"failure-domain": "osd"})
        for number in range(3):
            disk = attach_trial_disk(env.node, f"osd{number}", "5G", unittest.addModuleCleanup)
            do("post", "osd", dev=disk, **{"crush-device-class": "fast"})
        with self.assertRaisesRegex(ApiError, "in use"):
            do("post", "osd", dev=disk)
        self.assertEqual({(row["status"], row["device_class"]) for row in do("get", "/cluster/ceph/osds")}, {("up", "fast")})
        details = do("get", "osd/2/metadata")
        self.assertEqual((details["devices"][0]["size"], details["osd"]["mem_usage"] > 0), (5 << 30, True))

    def test_2_settings(self) -> None:
        do("put", "/cluster/ceph/flags", noout=1, pause=1)
        self.assertEqual([row["name"] for row in do("get", "/cluster/ceph/flags") if row["value"]], ["noout", "pause"])
        for flag in ("noout", "pause"):
            do("put", f"/cluster/ceph/flags/{flag}", value=0)
            self.assertEqual(do("get", f"/cluster/ceph/flags/{flag}"), 0)
        do("put", "cfg/db", section="global", name="osd_pool_default_size", value="5")
        keys = "global:osd-pool-default-size;global:osd_pool_default_crush_rule,mon:nothing"
        self.assertEqual(do("get", "cfg/value", **{"config-keys": keys}),
                         {"global": {"osd-pool-default-size": "2", "osd-pool-default-crush-rule": "1"}})
        with self.assertRaisesRegex(ApiError, "unrecognized config option"):
            do("put", "cfg/db", section="osd", name="no_such_thing", value="1")
        do("put", "cfg/db", section="global", name="rgw_keystone_admin_password", value="swordfish")
        self.assertIn("swordfish", str(do("get", "cfg/db")))
        do("post", "/access/users", userid="auditor@pve")
        token = do("post", "/access/users/auditor@pve/token/read", privsep=0)
        do("put", "/access/acl", path="/", roles="PVEAuditor", users="auditor@pve")
        auditor = Rest(env.node.url, None, f"{token['full-tokenid']}={token['value']}")
        self.assertIn("***", [row["value"] for row in auditor.get(env.path("ceph/cfg/db"))])
        self.assertIn("rule disks {", do("get", "crush"))
        self.assertIn({"name": "disks", "type": "replicated", "failure-domain": "osd"}, do("get", "rules"))
        self.assertEqual([row["n"] for row in do("get", "log", start=1, limit=2)], [2, 3])
        self.assertIn(f"{env.name}@{env.name}", do("get", "/cluster/ceph/metadata")["mon"])
        self.assertEqual(do("get", "cmd-safety", service="mon", id=env.name, action="stop")["safe"], 0)
        do("post", "osd/0/scrub", deep=1)

    def test_3_pools(self) -> None:
        do("post", "pool", name="vms", add_storages=1, target_size="1.5G", **SMALL)
        do("put", "pool/vms", size=3, pg_autoscale_mode="off", pg_num=8, pg_num_min=4)
        pool = do("get", "pool/vms/status", verbose=1)
        self.assertEqual([pool[key] for key in ("size", "min_size", "pg_num_min", "target_size", "application")],
                         [3, 2, 4, str(3 << 29), "rbd"])
        do("post", "pool", name="coded", **SMALL, **{"erasure-coding": "k=2,m=1,failure-domain=osd"})
        self.assertEqual((storages()["coded"]["pool"], storages()["coded"]["data-pool"]), ("coded-metadata", "coded-data"))
        do("post", env.path("qemu"), vmid=100, scsi0="vms:0.004", scsi1="coded:0.004")
        do("post", env.path("qemu/100/snapshot"), snapname="one")
        for name in ("vms", "coded-data"):
            with self.assertRaisesRegex(ApiError, "still has 1 volume"):
                destroy(f"pool/{name}", remove_storages=1)
        do("delete", env.path("qemu/100"))
        for name in ("coded-data", "coded-metadata"):
            destroy(f"pool/{name}", remove_storages=1)
        upid = env.rest.delete(env.path("ceph/pool/vms"))
        env.rest.wait(upid)
        self.assertIn("storage 'vms' has no pool now", str(env.rest.get(env.path("tasks", upid, "log"))))
        env.rest.delete("/storage/vms")
        self.assertEqual((storages(), own_pools()), ({}, set()))

    def test_3_pools_of_other_clients(self) -> None:
        do("post", "pool", name="lent", **SMALL)
        do("post", "/storage", storage="outer", type="rbd", pool="lent", monhost=env.node.address,
           keyring=env.run("ceph", "auth", "get", "client.admin").stdout)
        do("post", env.path("storage/outer/content"), vmid=100, filename="vm-100-disk-0", size="1M")
        with self.assertRaisesRegex(ApiError, "storage 'outer' still has 1 volume"):
            destroy("pool/lent")
        do("delete", env.path("storage/outer/content/vm-100-disk-0"))
        env.run("sh", "-ec", "rbd namespace create lent/other; rbd create --size 1M lent/other/theirs")
        with self.assertRaisesRegex(ApiError, "pool 'lent' still has .* RBD image"):
            destroy("pool/lent", remove_storages=1)
        destroy("pool/lent", remove_storages=1, force=1)
        self.assertEqual((storages(), own_pools()), ({}, set()))

    def test_3_pools_of_one_name(self) -> None:
        upids = [env.rest.post(env.path("ceph/pool"), name="twin", add_storages=1, **SMALL) for _ in range(2)]
        errors = []
        for upid in upids:
            try:
                env.rest.wait(upid)
            except TaskError as error:
                errors.append(str(error).splitlines()[0])
        self.assertEqual(errors, ["pool 'twin' already exists"])
        self.assertEqual((set(storages()), own_pools()), ({"twin"}, {"twin"}))
        destroy("pool/twin", remove_storages=1)
        self.assertEqual((storages(), own_pools()), ({}, set()))

    def test_3_pools_that_cannot_work(self) -> None:
        with self.assertRaisesRegex(TaskError, "Ceph refuses"):
            do("post", "pool", name="wide", pg_num=1024, **{"erasure-coding": "k=4,m=2"})
        self.assertNotIn("wide", str(do("get", "rules")) + env.run("ceph", "osd", "erasure-code-profile", "ls").stdout)
        upid = env.rest.post(env.path("ceph/pool"), name="wide", add_storages=0, **SMALL, **{"erasure-coding": "k=4,m=2"})
        env.rest.wait(upid)
        self.assertIn("needs 6 nodes with OSDs, and Ceph has 1; until you add more, it cannot store anything",
                      str(env.rest.get(env.path("tasks", upid, "log"))))
        with self.assertRaisesRegex(TaskError, "the pools are 'wide-data' and 'wide-metadata'"):
            destroy("pool/wide")
        for name in ("wide-data", "wide-metadata"):
            destroy(f"pool/{name}")

    def test_4_file_systems(self) -> None:
        with self.assertRaisesRegex(TaskError, "no metadata server"):
            do("post", "fs/files", pg_num=8)
        env.run("mount", "-t", "tmpfs", "none", "/mnt")
        do("post", "mds/a", hotstandby=1)
        do("post", "fs/files", pg_num=8, **{"add-storage": 1})
        self.assertTrue(do("get", env.path("storage/files/status"))["active"])
        self.assertEqual([(row["name"], row["data_pool"]) for row in do("get", "fs")], [("files", "files_data")])
        with self.assertRaisesRegex(TaskError, "not safe to destroy mds.a"):
            do("delete", "mds/a")
        with self.assertRaisesRegex(ApiError, "storage 'files' uses"):
            destroy("fs/files")
        whole = {"remove-pools": 1, "remove-storages": 1}
        backup = "vzdump-qemu-100-2020_01_01-00_00_00.vma"
        env.run("sh", "-c", f"echo data >/mnt/pve/files/dump/{backup}")
        with self.assertRaisesRegex(ApiError, f"still has 1 backups in the file system, such as 'files:backup/{backup}'"):
            destroy("fs/files", **whole)
        do("put", env.path("storage/files/content", f"files:backup/{backup}"), protected=1)
        with self.assertRaisesRegex(ApiError, f"protected backup 'files:backup/{backup}'"):
            destroy("fs/files", force=1, **whole)
        do("put", env.path("storage/files/content", f"files:backup/{backup}"), protected=0)
        destroy("fs/files", force=1, **whole)
        self.assertNotIn("/mnt/pve/files", env.run("cat", "/proc/mounts").stdout)
        do("delete", "mds/a")
        self.assertEqual((do("get", "mds"), own_pools()), ([], set()))

    def test_5_nothing_remains(self) -> None:
        with self.assertRaisesRegex(TaskError, "destroy all OSDs first"):
            do("post", "/cluster/ceph/purge")
        with self.assertRaisesRegex(TaskError, "osd.0 is in"):
            destroy("osd/0")
        do("post", "osd/0/out")
        wait_for_api("the data to move", 200, lambda: do("get", "cmd-safety", service="osd", id=0, action="destroy")["safe"], 1)
        do("post", "stop", service="osd.0")
        destroy("osd/0", cleanup=1)
        do("post", "stop", service="osd", force=1)
        for number in (1, 2):
            do("post", f"osd/{number}/out", force=1)
            destroy(f"osd/{number}", cleanup=1, force=1)
        self.assertEqual(len(do("get", env.path("disks/list"), type="unused", skipsmart=1)), 3)
        do("post", "/cluster/ceph/purge")
        self.assertEqual(do("get", "/cluster/ceph/overview")["health"], "absent")
        self.assertEqual(env.run("find", "/etc/ceph", "/var/lib/ceph", "-type", "f").stdout, "")


if __name__ == "__main__":
    unittest.main(verbosity=2, failfast=True)
