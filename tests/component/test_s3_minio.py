#!/usr/bin/python3
"""Backup stores in the buckets of MinIO, also behind a relay that adds faults."""
import email.utils
import itertools
import re
import threading
import time
import unittest
import urllib.parse

import support_path  # noqa: F401
from support import s3, s3_cases
from support.backup_store import pbswire
from support.browser import Browser
from support.node import NodeEnv
from support.rest import ADMIN, warnings_of
from support.s3_cases import DAY, chunk_key, disk_of
from support.wait import wait_for


class Minio(s3_cases.ProviderCases):
    kind = s3.Minio

    def add_relay(self, endpoint: str) -> s3.Relay:
        relay = s3.Relay(self.provider)
        self.addCleanup(relay.stop)
        self.site.rest.post(self.site.env.path("s3-endpoints"), id=endpoint, **self.provider.endpoint(s3.RELAY_PORT))
        return relay

    def test_the_recovery_of_a_site_takes_the_newest_backup_from_its_bucket(self) -> None:
        env, home = NodeEnv("branch"), self.site
        self.addCleanup(env.stop)
        branch = s3_cases.Site(env, self.provider)
        env.set_up_storage()
        home.rest.post("/storage", storage="spare", type="dir", path=home.top / "spare", content="rootdir")
        branch.pair("shop")
        branch.task("shop-disk", "connect", storage="daily")
        env.make_ct(300, start=False, onboot=1)

        def back_up(name: str) -> None:
            env.rest.put(env.path("lxc", 300, "config"), hostname=name)
            branch.do("vzdump", vmid=300, storage="daily")
            branch.sync("shop")
        back_up("older")
        home.attach("shop", "shop", storage="shop")
        invitation = env.atoll("site", "invite", "--name", "home", "--addresses", env.node.address).stdout
        home.rest.post("/sites", site="branch", invitation=invitation)
        home.rest.post("/cluster/recovery", plan="shop", site="branch", storage="shop", guests=300, **{"storage-map": "spare"})
        back_up("newer")
        env.stop()
        wait_for("the silence of the site", 60, lambda: home.rest.get("/sites/branch")["silent"])

        home.finish(home.rest.call("POST", "/cluster/recovery/shop/recover", {"confirm": 1}, 120))
        status = home.rest.get(home.env.path("lxc", 300, "status", "current"))
        self.assertEqual((status["name"], status["status"]), ("newer", "running"))
        self.assertNotIn("group", home.rest.get("/cluster/recovery/shop/report")["guests"][0])

    def test_a_job_sends_no_plain_snapshot_and_its_creation_offers_a_key(self) -> None:
        site, jobs = self.site, self.site.path("shy-disk", "s3-sync")
        site.pair("shy")
        site.rest.put(site.path("shy-disk", "sync", "copy"), delete="encrypted-only")
        site.task("shy-disk", "connect", storage="shy")
        site.do("qemu", vmid=700, memory=64)
        site.do("vzdump", vmid=700, storage="shy")
        with self.fails("1 snapshots failed"):
            site.sync("shy")
        self.assertNotIn("/vm/", str(self.provider.api.list_objects_v2(Bucket="shy").get("Contents")))
        self.assertIn("--encryption-key autogen", warnings_of(site.rest, "POST", jobs, id="warned", remote="shy"))
        self.assertIn("has a new key", warnings_of(site.rest, "POST", jobs, id="keyed", remote="shy", setup=1))
        site.do("vzdump", vmid=700, storage="shy", **{"prune-backups": "keep-last=1"})
        site.finish(site.rest.delete("/cluster/bin", all=1))  # the store has a pruned backup as long as the bin keeps it
        self.assertIn("copied 1 snapshots", site.task("shy-disk", "sync", "keyed", "run"))

    def test_requests_run_in_parallel_and_within_their_limits(self) -> None:
        site, relay = self.site, self.add_relay("busy")
        source, together = site.pair("busy", client="busy"), threading.Barrier(4, timeout=50)
        tries: list[float] = []

        def slow_down(request: str) -> tuple[int, str] | None:
            if request.startswith("PUT") and "/.chunks/" in request:
                together.wait()
            if request.startswith("PUT") and request.endswith("index.json.blob"):
                tries.append(time.monotonic())
                return (503, "SlowDown") if len(tries) < 5 else None
            return None
        relay.fault = slow_down
        source.back_up("1", DAY, disk_of(1, 2, 3, 4))
        relay.requests.clear()
        self.assertIn("asked 4 times to slow down", site.sync("busy"))
        for earlier, later, pause in zip(tries, tries[1:], (0.25, 0.5, 1, 2)):
            self.assertGreater(later - earlier, pause)
        site.client("busy").must("GET", "status")
        site.snapshots("busy", "time")
        self.assertEqual(site.rest.get(site.path("busy"))["s3-requests"], len(relay.requests), "the status costs no request")

        relay.fault = lambda _: None
        limits = [("rate-out", "25KB"), ("limit-active-requests", 1), ("rate-in", "150KB"), ("limit-passive-requests", 4)]
        for number, (name, value) in enumerate(limits):
            site.rest.put(site.env.path("s3-endpoints", "busy"), delete=limits[number - 1][0], **{name: value})
            source.back_up("1", (2 + number) * DAY, disk_of(10 + number))
            begin = time.monotonic()
            site.sync("busy") if number < 2 else site.task("busy", "verify")
            self.assertGreater(time.monotonic() - begin, 3, name)

    def test_a_refused_time_is_sent_again_unless_the_clocks_differ(self) -> None:
        site, relay = self.site, self.add_relay("skewed")
        source, count = site.pair("skewed", client="skewed"), itertools.count()
        relay.fault = lambda _: (403, "RequestTimeTooSkewed") if next(count) % 10 == 0 else None
        source.back_up("1", DAY, disk_of(1, 2))
        site.sync("skewed")
        self.assertEqual(site.snapshots("skewed", "time"), [DAY])

        relay.fault = lambda _: (403, "RequestTimeTooSkewed")
        relay.added_headers = {"Date": email.utils.formatdate(time.time() + 3600, usegmt=True)}
        with self.fails("differs by 3... s; set the clock of this node"):
            site.sync("skewed")

    def test_a_bucket_without_versions_gets_no_version_id(self) -> None:
        """Cloudflare R2 is reported to name an id for each object, and to refuse it."""
        relay = self.add_relay("named")
        relay.added_headers = {"x-amz-version-id": "7e1f"}
        relay.fault = lambda request: (501, "NotImplemented") if "versionId" in request else None
        self.site.pair("named", client="named").back_up("1", int(time.time()), disk_of(1, 2))
        self.site.sync("named")
        self.site.task("named", "verify")
        self.assertEqual(len(self.site.snapshots("named", "time")), 1)
        self.assertEqual([request for request in relay.requests if "versionId" in request], [])

    def test_an_interrupted_sync_shows_nothing_and_the_next_one_goes_on(self) -> None:
        site, relay = self.site, self.add_relay("cut")
        source = site.pair("cut", client="cut", lock_mode="governance", lock_days=1)
        now, last = int(time.time()), chunk_key("cut", 3)
        source.back_up("1", now, disk_of(1, 2, 3))
        relay.fault = lambda request: (500, "InternalError") if last in request else None
        for kills in (True, False):
            relay.requests.clear()
            upid = site.rest.post(site.path("cut-disk", "sync", "copy", "run"))
            task = site.env.path("tasks", urllib.parse.quote(upid, safe=""))
            wait_for("the other objects", 60,
                     lambda: last in str(relay.requests) and len(self.provider.versions("cut", "/.c")) == 4)
            if kills:
                [worker] = site.env.run("pgrep", "--full", re.escape(upid)).stdout.split()
                site.env.run("kill", "-KILL", worker)
            else:
                site.rest.delete(task)
            with self.fails("signal|killed|interrupted" if kills else "stopped|interrupted"):
                site.finish(upid)
            self.assertEqual((site.snapshots("cut", "time"), self.provider.versions("cut", "index.json")), ([], []))
        relay.fault = lambda _: None
        site.sync("cut")
        self.assertEqual([lock >= now + DAY for lock in self.provider.locks("cut", "/.c")], [True] * 6)

        for part in (last, ".fidx"):
            relay.fault = lambda request: (403, "AccessDenied") if part in request else None
            with self.fails("403 AccessDenied"):
                site.task("cut", "verify")
            self.assertEqual(site.snapshots("cut", "verification"), [None], "a failed request is no damage")
        relay.fault = lambda request: (
            (404, "NoSuchObjectLockConfiguration") if request[0] == "G" and "retention" in request else None)
        source.back_up("1", now + 1, disk_of(1))
        with self.fails("confirms a lock, but does not set it"):
            site.sync("cut")
        with self.fails("confirms a lock, but does not set it"):
            site.create("fooled", "cut", "cut", lock_mode="compliance", lock_days=1)

    def test_the_page_leads_from_an_endpoint_to_a_locked_copy_and_back(self) -> None:
        site, place = self.site, f"/node/{self.site.env.name}/backup-stores"
        self.provider.api.create_bucket(Bucket="paged", ObjectLockEnabledForBucket=True)
        site.create("paged-disk")
        for name, when in (("100", int(time.time())), ("7", DAY)):
            site.client("paged-disk").back_up(name, when, disk_of(1))
        page = Browser(site.env.node.url)
        self.addCleanup(page.quit)

        def add(name: str, inputs: dict[str, object]) -> None:
            for field, value in inputs.items():
                page.fill(f'[name="{field}"]', str(value))
            page.inspect(name)
            page.press("Add", "form")
            page.gone("#content form")
        page.log_in(ADMIN, site.env.password)
        page.go(f"{place}?view=endpoints&add=1")
        add("s3-endpoint", {"id": "paged", **self.provider.endpoint()})
        page.press("Actions for paged")
        page.press("Test a bucket")
        page.fill("[name=bucket]", "paged")
        page.click("#content form [type=submit]")
        page.find("dt", "Object Lock works")
        page.go(f"{place}?action=bucket")
        page.choose('[name="backend.client"]', "paged")
        page.choose("[name=lock-mode]", "compliance")
        add("s3-writer", {"backend.bucket": "paged", "store": "paged", "path": site.top / "stores/paged"})
        page.find("td", "s3://paged/paged · locked for 30 days")
        page.press("Actions for paged-disk")
        page.press("Copy to S3")
        page.choose("[name=remote]", "paged")
        add("s3-job", {"id": "copy"})
        site.rest.put(site.path("paged-disk", "sync", "copy"), **{"encrypted-only": 0})
        site.sync("paged")
        page.go(f"{place}?store=paged")
        page.find("th", "Locked until")
        page.press("Actions for vm/7/1970-01-02T00:00:00Z")
        page.press("Delete the group")
        page.find("dialog li", "Snapshot vm/7/1970")
        page.fill("dialog input[autocomplete]", "vm/7")
        page.press("Delete", "dialog")
        page.gone("td", "vm/7/")
        page.go(f"{place}?action=bucket")
        page.click('[name=read-only][value="1"]')
        add("s3-reader", {"backend.bucket": "paged", "store": "seen", "store-prefix": "paged",
                          "path": site.top / "stores/seen"})
        page.go(f"{place}?action=traffic&for=paged")
        page.find("dt", "Requests of the last job")
        page.inspect("s3-stores")
        self.assertEqual((len(site.backups("seen", 100)), page.errors()), (1, []))

    def test_mistakes_are_refused_with_their_cause(self) -> None:
        site, source = self.site, self.site.pair("rules")
        rest, endpoint = site.rest, site.env.path("s3-endpoints", "wrong")
        site.env.atoll("datastore", "s3", "create", "--id", "wrong", "--endpoint", s3.ADDRESS, "--access-key", s3.ACCESS_KEY,
                       "--secret-key", "-", "--port", str(s3.PORT), text_in="mistyped\n")
        with self.fails(f"(?i)not trusted; its fingerprint is {self.provider.fingerprint}"):
            rest.get(endpoint + "/list-buckets")
        rest.put(endpoint, fingerprint=self.provider.fingerprint)
        with self.fails("check secret-key"):
            site.create("denied", "rules", "wrong")
        rest.put(endpoint, **{"secret-key": s3.SECRET_KEY})
        site.env.wait_restarted(site.env.kill("backup-agent"), 60)
        self.assertIn({"name": "rules"}, rest.get(endpoint + "/list-buckets"))
        self.assertEqual(rest.put(endpoint + "/check", bucket="rules"),
                         {"versioning": 0, "conditional-writes": 1, "object-lock": 0})
        self.assertNotIn(s3.SECRET_KEY, str([rest.get(endpoint), rest.get(site.env.path("s3-endpoints"))]))
        rest.delete(endpoint)

        source.back_up("1", DAY, disk_of(1))
        site.sync("rules")
        site.attach("rules-view", "rules")
        self.assertRaisesRegex(pbswire.Refused, "lies in a bucket", site.client("rules").begin, "1", 2 * DAY)
        self.provider.api.put_object(Bucket="rules", Key="rules/.cnt/vm/2/2026-01-31T11:00:00Z/index.json.blob", Body=b"?")
        for cause, call in (
                ("create the bucket first", lambda: site.create("nowhere", "missing")),
                ("set store-prefix", lambda: site.create("misnamed", "rules", read_only=1)),
                ("required with lock-mode", lambda: site.create("endless", "rules", lock_mode="compliance")),
                ("needs read-only", lambda: rest.put(site.path("rules"), **{"point-in-time": "2026-01-31T11:00:00Z"})),
                ("only for reading", lambda: site.task("rules-view", "gc")),
                ("1 unreadable snapshots", lambda: site.task("rules", "gc")),
                ("that writes to a bucket",
                 lambda: rest.post(site.path("rules-disk", "s3-sync"), id="no", remote="rules-view")),
                ("used by sync job 'copy'", lambda: rest.delete(site.path("rules"))),
                ("used by backup store", lambda: rest.delete(site.env.path("s3-endpoints", "cloud")))):
            with self.subTest(cause), self.fails(cause):
                call()
        rest.delete(site.path("rules-disk"))
        with self.fails("choose an empty folder"):
            site.attach("rules-disk", "rules")
        site.create("rules-disk")
        self.assertTrue(source.restore("1", DAY) == disk_of(1))


if __name__ == "__main__":
    s3.install_minio()
    s3.enter()
    unittest.main()
