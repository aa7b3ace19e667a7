"""The cases for stores in buckets that run against each S3 server."""
import base64
import contextlib
import hashlib
import random
import re
import time
import unittest
import urllib.parse
from pathlib import Path
from typing import Any

from botocore.exceptions import ClientError

from .backup_store import StoreClient, pbsblob
from .commands import run
from .node import NodeEnv
from .rest import ADMIN, ApiError, Rest, TaskError
from .s3 import SECRET_KEY, Provider
from .snapshots import key_file
from .wait import wait_for

DAY, CHUNK, KEY = 86400, 4 << 20, bytes(range(32))


def disk_of(*seeds: int) -> bytes:
    """Each seed gives one chunk, which is about 100 kB when it is compressed."""
    return b"".join(random.Random(seed).randbytes(100000).ljust(CHUNK, b"\0") for seed in seeds)


def chunk_key(store: str, seed: int) -> str:
    return f"{store}/{StoreClient.chunk_path(disk_of(seed))}"


def dashed(params: dict[str, Any]) -> dict[str, Any]:
    return {name.replace("_", "-"): value for name, value in params.items()}


class Site:
    """A node with the endpoint `cloud`."""

    def __init__(self, env: NodeEnv, provider: Provider) -> None:
        self.env, self.rest, self.provider, self.top = env, env.rest, provider, Path(env.node.state_dir)
        self.rest.post(env.path("s3-endpoints"), id="cloud", **provider.endpoint())

    def path(self, *parts: str) -> str:
        return self.env.path("backup-stores", *parts)

    def finish(self, upid: str) -> str:
        """Waits for a task, and returns its log."""
        self.rest.wait(upid)
        return "\n".join(self.rest.log_of(self.env.path("tasks", urllib.parse.quote(upid, safe=""))))

    def task(self, *parts: str, **params: Any) -> str:
        return self.finish(self.rest.post(self.path(*parts), **dashed(params)))

    def create(self, store: str, bucket: str = "", client: str = "cloud", **params: Any) -> str:
        backend = {"backend": f"type=s3,client={client},bucket={bucket}"} if bucket else {}
        return self.task(**{"store": store, "path": self.top / "stores" / store, "gc_delay": 600000, **backend, **params})

    def pair(self, name: str, **params: Any) -> StoreClient:
        """Creates the bucket and the store NAME, and a store with a job that copies to it. Returns a client of the latter."""
        self.provider.api.create_bucket(Bucket=name, **({"ObjectLockEnabledForBucket": True} if "lock_mode" in params else {}))
        self.create(f"{name}-disk")
        self.create(name, name, **params)
        self.env.atoll("datastore", "s3-sync", "create", f"{name}-disk", "--id", "copy", "--remote", name,
                       "--encrypted-only", "0")
        return self.client(f"{name}-disk")

    def sync(self, name: str) -> str:
        return self.task(f"{name}-disk", "sync", "copy", "run")

    def attach(self, store: str, name: str, **params: Any) -> str:
        return self.create(store, name, read_only=1, store_prefix=name, **params)

    def refresh(self, store: str) -> str:
        return self.finish(self.rest.put(self.path(store, "s3-refresh")))

    def client(self, store: str) -> StoreClient:
        return StoreClient(self.env.node.address, 8007, store, *self.env.token.split("="))

    def snapshots(self, store: str, column: str) -> list[Any]:
        return [row.get(column) for row in sorted(self.rest.get(self.path(store, "snapshots")), key=lambda row: row["time"])]

    def do(self, *path: object, **params: Any) -> None:
        self.finish(self.rest.post(self.env.path(*path), **dashed(params)))

    def disk(self, vmid: int) -> Path:
        [path] = (self.top / "local" / "images" / str(vmid)).iterdir()
        return path

    def backups(self, storage: str, vmid: int) -> list[str]:
        return sorted(row["volid"] for row in self.rest.get(self.env.path("storage", storage, "content"), vmid=vmid))


def hash_files(folder: Path) -> dict[str, str]:
    return {str(path.relative_to(folder)): hashlib.sha256(path.read_bytes()).hexdigest() for path in folder.rglob("*")
            if not path.is_symlink() and path.is_file()}


class ProviderCases(unittest.TestCase):
    kind: type[Provider]
    provider: Provider
    site: Site

    @classmethod
    def setUpClass(cls) -> None:
        cls.provider = cls.kind()
        cls.addClassCleanup(cls.provider.stop)
        cls.provider.start()
        env = NodeEnv()
        cls.addClassCleanup(env.stop)
        cls.site = Site(env, cls.provider)

    def fails(self, pattern: str) -> Any:
        return self.assertRaisesRegex((ApiError, TaskError), pattern)

    def ruin(self, bucket: str) -> None:
        """Does all the harm that the key allows. The replacements have valid checksums, and fill several pages."""
        api, versions = self.provider.api, self.provider.versions(bucket)
        soon = {"Mode": "GOVERNANCE", "RetainUntilDate": int(time.time()) + 30}
        for version in versions:
            with contextlib.suppress(ClientError):
                api.put_object_retention(**version, Retention=soon, BypassGovernanceRetention=True)
            with contextlib.suppress(ClientError):
                api.delete_object(**version, BypassGovernanceRetention=True)
        keys = sorted({version["Key"] for version in versions})
        chunks = [key for key in keys if "/.chunks/" in key]
        for key in keys + chunks * (520 // len(chunks)) + [f"{bucket}/.chunks/ \x01+%<"]:
            api.put_object(Bucket=bucket, Key=key, Body=pbsblob.encode(b"pay"))
            api.delete_object(Bucket=bucket, Key=key)
        with self.assertRaises(ClientError):
            api.delete_bucket(Bucket=bucket)

    def fill_and_lose_a_site(self) -> tuple[list[bytes], dict[str, str]]:
        """Returns the disk of each backup of VM 100, and the files of container 101."""
        env = NodeEnv("lost")
        self.addCleanup(env.stop)
        site, disks = Site(env, self.provider), []
        env.set_up_storage()
        site.pair("vault", lock_mode="compliance", lock_days=7)
        site.task("vault-disk", "connect", storage="daily", namespace="first/site")
        env.rest.put("/storage/daily", **{"encryption-key": key_file(KEY)})
        env.make_ct(101, start=False, net0="name=eth0")
        (site.disk(101) / "letter").write_bytes(disk_of(9))
        run("chown", "--reference", str(site.disk(101)), str(site.disk(101) / "letter"))
        site.do("vzdump", vmid=101, storage="daily")
        site.do("qemu", vmid=100, memory=64, scsihw="virtio-scsi-pci", scsi0="local:0.015625", freeze=1)
        for seeds in ((1, 2, 3, 4), (1, 5, 3, 6)):
            disks.append(disk_of(*seeds))
            site.disk(100).write_bytes(disks[-1])
            site.do("vzdump", vmid=100, storage="daily")
            site.sync("vault")
            time.sleep(1)  # a backup is named after its second, and so is a point in time
        files = hash_files(site.disk(101))
        env.stop()
        return disks, files

    def test_a_new_node_restores_each_locked_backup_after_the_key_was_abused(self) -> None:
        disks, files = self.fill_and_lose_a_site()
        self.ruin("vault")
        site = self.site
        site.env.set_up_storage()
        [moment] = re.findall(r"the point-in-time before that is (\S+)", site.attach("rescue", "vault"))
        self.assertEqual(site.snapshots("rescue", "time"), [])
        site.env.atoll("datastore", "set", "rescue", "--point-in-time", moment)
        wait_for("the refresh", 120, lambda: len(list(filter(None, site.snapshots("rescue", "size")))) == 3, 0.5)
        self.assertIn("3 snapshots passed", site.task("rescue", "verify"))
        site.task("rescue", "connect", storage="rescue")
        site.rest.put("/storage/rescue", **{"encryption-key": key_file(KEY)})
        log = site.task("rescue", "connect", storage="second")
        self.assertIn("reads the backups with the key", log)
        self.assertNotIn("encrypts", log)
        site.rest.delete("/storage/second")
        status = site.rest.get(site.env.path("storage", "rescue", "status"))
        self.assertEqual((status["active"], status["used"]), (1, 0), "a bucket must not look full")
        for live, (volume, disk) in enumerate(zip(site.backups("rescue", 100), disks, strict=True)):
            site.do("qemu", vmid=200 + live, archive=volume, live_restore=live)
            self.assertEqual(len(site.env.qemu_pids()), live)
            if live:
                site.do("qemu", 201, "status", "stop")
            run("qemu-img", "convert", str(site.disk(200 + live)), str(site.top / "restored.raw"))  # a live restore makes qcow2
            self.assertTrue((site.top / "restored.raw").read_bytes() == disk, volume)
        [volume] = site.backups("rescue", 101)
        site.do("lxc", vmid=101, ostemplate=volume, restore=1)
        self.assertEqual(hash_files(site.disk(101)), files)
        url = site.env.path("storage", "rescue", "file-restore")
        [archive] = site.rest.get(url + "/list", volume=volume, filepath="/")
        path = base64.b64encode(base64.b64decode(archive["filepath"]) + b"/letter")
        query = urllib.parse.urlencode({"volume": volume, "filepath": path})
        self.assertTrue(site.rest.raw("GET", f"{url}/download?{query}")[3] == disk_of(9))

        content = site.env.path("storage", "rescue", "content", urllib.parse.quote(volume, safe=""))
        with self.fails("lies in a bucket"):
            site.finish(site.rest.delete(content))
        site.rest.put(content, protected=1)
        site.refresh("rescue")
        self.assertEqual(site.snapshots("rescue", "protected"), [1, 0, 0])
        self.assertEqual(run("grep", "-rlF", "--exclude=*.raw", SECRET_KEY, str(site.top)).split(),
                         [str(site.top / "backup-agent" / "stores.json")])

    def test_a_bucket_without_locks_is_filled_repaired_pruned_and_collected(self) -> None:
        site, api, source = self.site, self.provider.api, self.site.pair("plain")
        for number in range(1005):  # the chunks lie on the second page
            api.put_object(Bucket="plain", Key=f"plain/.chunks/0 a+{number}", Body=b"")
        source.back_up("1", DAY, disk_of(1, 2))
        source.back_up("1", 2 * DAY, disk_of(1, 3))
        api.put_object(Bucket="plain", Key=chunk_key("plain", 3), Body=pbsblob.encode(b"planted"))
        self.assertIn(" 9 PUT", site.sync("plain"))  # three chunks, and three files for each snapshot
        self.assertIn(" 0 PUT", site.sync("plain"))
        site.attach("plain-view", "plain")
        self.assertTrue(site.client("plain-view").restore("1", 2 * DAY) == disk_of(1, 3))

        api.put_object(Bucket="plain", Key=chunk_key("plain", 2), Body=pbsblob.encode(b"damage"))
        for store in ("plain", "plain-view"):
            with self.fails("verification failed for 1 snapshots"):
                site.task(store, "verify")
            self.assertEqual(site.snapshots(store, "verification"), ["failed", "ok"])
        api.delete_object(Bucket="plain", Key=chunk_key("plain", 3))
        self.assertRegex(site.sync("plain"), r"(?s)repaired 2,.* 2 PUT")
        self.assertIn("2 snapshots passed", site.task("plain-view", "verify"))

        site.task("plain", "prune", prune_backups="keep-last=1")
        self.assertIn("removed 3 objects", site.task("plain", "gc"))
        self.assertIn("1 snapshots passed", site.task("plain-view", "verify"))
        self.assertEqual(site.snapshots("plain-view", "time"), [2 * DAY])
        source.must("DELETE", "groups", backup_type="vm", backup_id="1")
        site.rest.put(site.path("plain-disk", "sync", "copy"), **{"remove-vanished": 1})
        site.sync("plain")
        site.task("plain", "gc")
        keys = [row["Key"] for page in api.get_paginator("list_objects_v2").paginate(Bucket="plain")
                for row in page["Contents"]]
        self.assertEqual((len(keys), [key for key in keys if "a+" not in key]), (1006, ["plain/.in-use"]))
        with self.fails("needs a bucket with Object Lock"):
            site.create("unlockable", "plain", lock_mode="compliance", lock_days=1)
        with self.fails("needs a bucket with versions"):
            site.attach("timeless", "plain", point_in_time="2026-01-31T11:00:00Z")

    def test_a_deletion_takes_only_what_it_names_and_no_locked_snapshot(self) -> None:
        site, now = self.site, int(time.time())
        source = site.pair("paid", lock_mode="compliance", lock_days=1)
        for seed, (name, when) in enumerate((("1", DAY), ("1", 2 * DAY), ("10", 3 * DAY), ("10", now))):
            source.back_up(name, when, disk_of(seed))
        site.sync("paid")
        path, paths = site.path("paid", "snapshots"), site.snapshots("paid", "snapshot")
        self.assertIn("is locked until", site.rest.delete(path, group="vm/10", preview=1)["refusals"][0]["text"])
        self.assertEqual([item["name"] for item in site.rest.delete(path, group="vm/1", preview=1)["lost"]], paths[1::-1])
        pruned = site.rest.post(site.path("paid", "prune"), preview=1, **{"prune-backups": "keep-last=1"})
        self.assertEqual([item["name"] for item in pruned["lost"] if item["name"].startswith("vm/1/")], paths[:1])
        token = site.rest.post(f"/access/users/{ADMIN}/token/careful", privsep=0)
        careful = Rest(site.env.node.url, site.env.ca, f"{token['full-tokenid']}={token['value']}")
        with self.fails("Data.Destroy"):
            careful.delete(path, group="vm/1")
        site.attach("paid-view", "paid")
        for cause, store, params in (("is locked until", "paid", {"group": "vm/10"}), ("has no group", "paid", {"group": "vm"}),
                                     ("either snapshot or group", "paid", {}),
                                     ("only for reading", "paid-view", {"group": "vm/1"})):
            with self.fails(cause):
                site.finish(site.rest.delete(site.path(store, "snapshots"), **params))
        site.env.atoll("datastore", "snapshot", "delete", "paid", "--group", "vm/1")
        site.finish(site.rest.delete(path, snapshot=paths[2]))
        site.task("paid", "gc")
        site.refresh("paid-view")
        self.assertEqual((site.snapshots("paid-view", "time"), len(self.provider.versions("paid", ".chunks"))), ([now], 1))

    def test_a_sync_that_the_provider_refuses_warns_and_notifies(self) -> None:
        site, rest = self.site, self.site.rest
        site.pair("refused").back_up("100", 86400, disk_of(1))
        rest.put(site.env.path("s3-endpoints", "cloud"), **{"secret-key": "a wrong secret"})
        try:
            with self.fails("403"):
                site.sync("refused")
        finally:
            rest.put(site.env.path("s3-endpoints", "cloud"), **{"secret-key": self.provider.endpoint()["secret-key"]})

        def find_codes() -> list[str]:
            rest.post(site.env.path("warnings"))
            return [row["code"] for row in rest.get("/cluster/warnings") if "/refused" in row["id"]]
        self.assertEqual(find_codes(), ["store-job-failed-sync"])
        self.assertIn(f"Sync job copy of backup store refused-disk ({site.env.name}): failed",
                      [row["title"] for row in rest.get(site.env.path("notifications"))])
        site.sync("refused")
        self.assertEqual(find_codes(), [])

    def test_locks_follow_the_backups_and_delay_their_removal(self) -> None:
        site, provider, now = self.site, self.provider, int(time.time())
        source = site.pair("locked", lock_mode="compliance", lock_days=2, lock_generation=0)
        self.assertEqual(site.rest.put(site.env.path("s3-endpoints", "cloud", "check"), bucket="locked")["object-lock"], 1)
        times = [int(time.time()) - 2 * DAY + 20, now - DAY, now]  # the first lock ends during the test
        for when, seed in zip(times, (2, 3, 4)):
            source.back_up("1", when, disk_of(1, seed))
            log = site.sync("locked")
        self.assertIn("(1 to extend locks)", log)
        self.assertEqual(site.snapshots("locked", "locked-until")[1:], [now + DAY, now + 2 * DAY])
        self.assertEqual([provider.locks("locked", chunk_key("locked", seed)) for seed in (1, 3)],
                         [[now + 2 * DAY], [now + DAY]])
        wait_for("the end of the first lock", 120, lambda: "removed 1 of 3" in site.task(
            "locked", "prune", prune_backups="keep-last=1"), 3)
        site.task("locked", "gc")
        self.assertEqual((len(provider.versions("locked", ".chunks")), len(provider.versions("locked", ".cnt"))), (3, 6))

        # A successor knows none of the locks.
        with self.fails("another store, on host"):
            site.create("heir", "locked", store_prefix="locked")
        site.create("heir", "locked", store_prefix="locked", overwrite_in_use=1, lock_mode="compliance", lock_days=2,
                    lock_generation=0)
        with self.fails("another store, on host"):
            site.task("locked", "gc")
        self.assertIn("stays: it is locked until", site.task("heir", "prune", prune_backups="keep-last=1"))
        site.rest.post(site.path("locked-disk", "s3-sync"), id="next", remote="heir", **{"encrypted-only": 0})
        self.assertIn("copied 1 snapshots, repaired 2", site.task("locked-disk", "sync", "next", "run"))
        site.rest.put(site.path("heir"), **{"lock-days": 30})
        site.task("locked-disk", "sync", "next", "run")
        self.assertEqual(sorted(provider.locks("locked", "/.c")),
                         [times[0] + 30 * DAY] * 4 + [now + 29 * DAY] * 4 + [now + 30 * DAY] * 5)

        provider.api.put_object(Bucket="locked", Key=chunk_key("locked", 1), Body=b"damage")
        self.assertIn("repaired 3,", site.task("locked-disk", "sync", "next", "run"))
        repaired = provider.api.get_object_retention(Bucket="locked", Key=chunk_key("locked", 1))["Retention"]
        self.assertEqual((repaired["Mode"], repaired["RetainUntilDate"].timestamp()), ("COMPLIANCE", now + 30 * DAY))
        site.attach("locked-view", "locked")
        self.assertIn("3 snapshots passed", site.task("locked-view", "verify"))
