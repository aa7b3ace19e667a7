#!/usr/bin/python3
"""Each warning appears once in the API, the status, /metrics and the targets, and ends by itself. Also `atoll doctor`."""
import base64
import json
import os
import re
import time
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support import inbox
from support.backup_store import StoreClient
from support.boot_sectors import WRITER
from support.deploy import guests
from support.host import HostEnv
from support.node import NodeEnv
from support.paths import TOP
from support.rest import Rest, TaskError
from support.servers import make_pair, start_inbox
from support.wait import wait_for

SMARTCTL = '#!/bin/sh\ncase "$*" in *scan*) echo \'{"devices":[{"name":"/dev/made-up"}]}\' ;; *) cat /etc/smart; false; esac\n'
DAY_S = 86400
# Takes 85% of the inotify instances and of the keys of one user. Half of the instances are in a user namespace.
USE_LIMITS = """
import ctypes, os, resource, time
libc = ctypes.CDLL(None)
share = lambda name: int(open("/proc/sys/" + name).read()) * 85 // 100
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
assert libc.syscall(206, 1000, ctypes.byref(ctypes.c_ulong())) == 0  # io_setup
os.setgid(54321)
os.setuid(54321)
if os.fork() == 0:
    assert libc.unshare(0x10000000) == 0
else:
    for number in range(share("kernel/keys/maxkeys")):
        assert libc.syscall(248, b"user", b"%d" % number, b"x", 1, -2) > 0  # add_key
for _ in range(share("fs/inotify/max_user_instances") // 2):
    assert libc.inotify_add_watch(libc.inotify_init(), b"/", 1) > 0
os.write(1, b"ready\\n")
while not os.path.exists("/srv/release"):
    time.sleep(0.1)
"""
# The probe boots its sector in the emulator while /srv/kvm-works exists, so the machine needs no KVM.
QEMU = """#!/bin/sh
case "$*" in *isa-debug-exit*) ;; *) exec /usr/bin/qemu-system-x86_64.real "$@" ;; esac
[ -e /srv/kvm-works ] || exit 1
exec /usr/bin/qemu-system-x86_64.real $(echo "$*" | sed 's/-accel kvm/-accel tcg/; s/-cpu host/-cpu max/')
"""
OWN_DEVICES = """mkdir /srv/dev && mount -t tmpfs -o mode=755 tmpfs /srv/dev && cd /srv/dev && mkdir pts shm &&
cp -a /dev/null /dev/zero /dev/random /dev/urandom /dev/ptmx /dev/fd /dev/std* . && cp -a null kvm &&
mount --rbind /dev/pts pts && mount --rbind /dev/shm shm && mount --rbind /srv/dev /dev"""


def find_warnings(env: NodeEnv, *kinds: str) -> dict[str, dict[str, Any]]:
    """Runs the checks, and returns these kinds by their subjects. The doctor must agree, and a new one must notify."""
    def select(rows: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
        return {row["id"].partition(f"{env.name}/")[2]: row for row in rows
                if row["kind"] in kinds and not row["id"].endswith(("/local", "/@system"))}
    known = select(env.rest.get("/cluster/warnings"))
    env.rest.post(env.path("warnings"))
    stored = select(env.rest.get("/cluster/warnings"))
    assert stored.keys() == select(ask_doctor(env)["warnings"]).keys(), (stored, ask_doctor(env))
    titles = [row["title"] for row in env.rest.get(env.path("notifications"))]
    assert all(row["text"] in titles for subject, row in stored.items() if subject not in known), (stored, titles)
    return stored


def find_texts(env: NodeEnv, *kinds: str) -> dict[str, str]:
    return {subject: row["text"] for subject, row in find_warnings(env, *kinds).items()}


def ask_doctor(env: NodeEnv) -> Any:
    return json.loads(env.atoll("doctor", "--state-dir", env.node.state_dir, "--output", "json", check=False).stdout)


def control(env: NodeEnv, verb: str, service: str) -> None:
    env.run("sv", "-w", "60", verb, f"{env.node.run_dir}/sv/atoll-{service}", timeout=90)
    if verb == "start":
        env.node.wait_ready(60)


class Warnings(unittest.TestCase):
    def setUp(self) -> None:
        self.env = env = HostEnv()
        self.addCleanup(env.stop)
        self.rest = Rest(env.node.url, None, env.token)
        self.state = Path(env.node.state_dir, "compute-agent/host")
        (env.etc / "sbin").mkdir()
        (env.etc / "sbin/smartctl").write_text(SMARTCTL)
        (env.etc / "sbin/smartctl").chmod(0o755)
        env.run("mount", "--bind", "/etc/sbin", "/usr/local/sbin")
        self.set_wear(5)

    def set_wear(self, percent: int) -> None:
        report = {"smart_status": {"passed": True}, "nvme_smart_health_information_log": {"percentage_used": percent}}
        (self.env.etc / "smart").write_text(json.dumps(report))

    def check(self) -> list[str]:
        """Returns the kinds of the warnings, except those about the test machine's own disk and clock."""
        self.rest.post(self.env.path("warnings"))
        return sorted(row["kind"] for row in self.rest.get("/cluster/warnings")
                      if row["kind"] != "clock" and not row["id"].endswith(("/local", "/@system")))

    def titles(self) -> list[str]:
        wait_for("the queue", 60, lambda: not any((self.state / "queue").iterdir()))
        return [entry["body"] for entry in inbox.read_inbox(self.env.folder, "/hook") if "% full" not in entry["body"]]

    def test_warnings_come_once_and_go(self) -> None:
        env, rest, now = self.env, self.rest, int(time.time())
        start_inbox(env)
        rest.post("/cluster/notifications/endpoints/webhook", name="hook", url=f"http://127.0.0.1:{inbox.HTTP}/hook",
                  method="post", body=base64.b64encode(b"{{ title }}").decode())
        rest.put("/cluster/notifications/matchers/default-matcher", target="hook")
        guests.make_storage(rest, env.node, env.quiet)
        env.run("sh", "-c", "mkdir /srv/small && mount -t tmpfs -o size=10M tmpfs /srv/small && fallocate -l 6M /srv/small/x")
        rest.post("/storage", storage="small", type="dir", path="/srv/small", content="iso")
        wait_for("the storage", 60, lambda: rest.get(env.path("storage/small/status")).get("used", 0) > 1 << 20, 0.5)
        for vmid, tags in ((100, None), (101, "no-backup"), (102, None)):
            rest.wait(rest.post(env.path("qemu"), vmid=vmid, memory=64, tags=tags))
        self.assertEqual(self.check(), [])

        self.set_wear(93)
        (self.state / "usage-small").write_text("".join(f"{now - day * DAY_S} {(6 - day) << 20}\n" for day in (4, 3, 2, 1)))
        (self.state / "guest-arrivals").write_text(f"100 {now - 9 * DAY_S}\n101 {now - 9 * DAY_S}\n")
        make_pair(env, "old")
        env.run("sh", "-c", f"cd {env.folder} && openssl x509 -in old.pem -key old.key -days -1 -out x.pem")
        served = Path(env.node.state_dir, "gateway/cert.pem")
        good = served.read_text()
        served.write_text(Path(env.folder, "x.pem").read_text())
        for _ in range(2):
            self.assertEqual(self.check(), ["backup", "certificate", "disk", "storage"])
        status = env.atoll("cluster", "status", "--output", "table").stdout
        for text in ("last 8 days: 100.", "has expired", "nearly worn out", "small of node", "replace the disk"):
            self.assertEqual(status.count(text), 1, status)
        self.assertIn(f'atoll_warning{{id="disk/{env.name}/made-up",kind="disk"', rest.get("/cluster/metrics/prometheus"))
        self.assertEqual(len(self.titles()), 4)

        (env.etc / "smart").write_text("{}")  # a sleeping disk tells nothing
        served.write_text(good)
        (self.state / "usage-small").unlink()
        rest.wait(rest.post(env.path("vzdump"), vmid=100, storage="local"))
        self.assertEqual(self.check(), ["disk"])
        self.set_wear(0)
        self.assertEqual(self.check(), [])
        self.assertEqual([title.startswith("Resolved: ") for title in self.titles()], [False] * 4 + [True] * 4)

    def test_foreign_repositories_get_a_warning(self) -> None:
        file = self.env.etc / "apt/sources.list.d/foreign.list"
        file.write_text("deb http://127.0.0.1/debian sid pve-no-subscription\n")
        self.addCleanup(file.unlink, missing_ok=True)
        found = self.env.atoll("doctor", check=False).stdout
        self.assertRegex(found, r"foreign.list of node .* belongs to Proxmox.* suite sid does not belong")
        file.write_text("# " + file.read_text())
        self.assertNotIn("foreign.list", self.env.atoll("doctor", check=False).stdout)

    def test_a_realm_that_has_kept_an_unsafe_default_warns_until_it_is_confirmed(self) -> None:
        path = "/access/domains/corp"
        self.rest.post("/access/domains", realm="corp", type="ldap", server1="127.0.0.1", base_dn="dc=a", user_attr="uid")
        self.addCleanup(self.rest.delete, path)
        self.rest.put(path, unconfirmed=1)
        for name, value in (("mode", "ldap"), ("verify", "0"), ("disable-vanished", "0")):
            self.rest.put(path, **{name: value})
            self.assertEqual(self.check(), ["realm"])
            self.rest.put(path, delete=name)
            self.assertEqual(self.check(), [])
        self.rest.put(path, mode="ldap", delete="unconfirmed")
        self.assertEqual(self.check(), [])

    def test_a_suspended_firewall_gets_a_warning(self) -> None:
        self.env.atoll("firewall", "suspend")
        self.assertEqual(self.check(), [])
        self.rest.put("/cluster/firewall/options", enable=1, policy_in="ACCEPT")
        self.assertEqual(self.check(), ["firewall"])
        self.env.atoll("firewall", "suspend", "--suspended", "0")
        self.assertEqual(self.check(), [])

    def test_the_doctor_needs_no_service(self) -> None:
        env = self.env
        doctor = ("doctor", "--state-dir", env.node.state_dir)
        self.set_wear(99)
        self.assertEqual(json.loads(env.atoll(*doctor, "--output", "json", check=False).stdout)["unchecked"], [])
        env.run("sh", "-c", f"sv -w 60 stop {env.node.run_dir}/sv/atoll-*", timeout=120)
        done = env.atoll(*doctor, check=False)
        self.assertEqual(done.returncode, 1)
        for text in ("nearly worn out", f"Service config-store of node {env.name} does not run", "not checked: quorum"):
            self.assertIn(text, done.stdout)
        self.assertNotIn("cannot run its check 'storage'", done.stdout)

    def test_a_packaged_node_without_a_source_of_updates(self) -> None:
        env, dpkg = self.env, self.env.etc.parent / "var/lib/dpkg"

        def remarks() -> list[str]:
            return [row["message"] for row in self.rest.get(env.path("apt/repositories"))["infos"]]
        stanza = "Package: atoll\nVersion: 1\nArchitecture: all\nMaintainer: A <a@example.org>\nDescription: A\n"
        (dpkg / "status").write_text(stanza + "Status: install ok installed\n")
        (dpkg / "info/atoll.list").write_text("/.\n/usr/libexec/atoll/atoll-node-agent\n")
        env.publish_package("1")
        env.run("apt-get", "update")
        self.assertEqual((self.check(), remarks()), ([], []))  # it runs from a build
        program = Path(env.node.program("atoll-node-agent")).resolve()
        (dpkg / "info/atoll.list").write_text(f"/.\n{program}\n")
        self.assertIn("atoll-update-from-image", find_warnings(env, "updates")[""]["remedy"])
        self.assertEqual(self.check(), ["updates"])
        self.assertRegex("\n".join(remarks()), "^No source offers Atoll.*Update from an image")
        with Path(env.folder, "repository/Packages").open("a") as index:
            index.write(stanza + "Filename: atoll.deb\nSize: 1\n")
        env.run("apt-get", "update")
        self.assertEqual((self.check(), remarks()), ([], []))

    def test_an_old_name_or_address_of_the_host(self) -> None:
        env, hosts, mailname = self.env, self.env.etc / "hosts", self.env.etc / "mailname"
        Path(env.node.state_dir, "node-name").write_text(f"NODE_NAME={env.name}\n")  # as the package does
        mailname.write_text(f"{env.name}.example.org\n")
        hosts.write_text(f"127.0.0.1 localhost\n192.0.2.9 {env.name}.example.org {env.name}\n")
        self.assertRegex(str(find_texts(env, "hostname")), "^{'address': '[^']*the address 192.0.2.9, [^']*'}$")
        env.run("hostname", "second")
        self.assertEqual(sorted(find_texts(env, "hostname")), ["hosts", "mailname"])
        hosts.write_text(f"{env.node.address} second.example.org second\n")
        mailname.write_text("second.example.org\n")
        self.assertEqual(self.check(), [])
        time.sleep(1.1)  # a warning that returns within the second of its first start is not announced again
        env.run("hostname", "third")
        self.assertIn("has the name second.example.org, but the host name is third", find_texts(env, "hostname")["mailname"])
        hosts.write_text("127.0.1.1 third\n")
        mailname.write_text("example.org\n")
        self.assertEqual(self.check(), [])


class Faults(unittest.TestCase):
    """The node has private layers over /usr and /etc, so the cases may remove programs."""
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        guests.make_storage(cls.env.rest, cls.env.node, cls.env.quiet)
        cls.env.rest.post("/cluster/notifications/matchers", name="jobs", target="mail-to-root",
                          **{"match-field": "exact:type=sync,verify"})

    def make_vm(self, vmid: int, **settings: Any) -> None:
        rest = self.env.rest
        rest.wait(rest.post(self.env.path("qemu"), vmid=vmid, memory=32, **settings))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", vmid))))

    def make_store(self, name: str, **settings: Any) -> StoreClient:
        env = self.env
        env.rest.wait(env.rest.post(env.path("backup-stores"), store=name, path=self.folder(name), **settings))
        self.addCleanup(env.rest.delete, env.path("backup-stores", name))
        if "storage" in settings:
            self.addCleanup(env.rest.delete, f"/storage/{settings['storage']}", force=1)
        return StoreClient(env.node.address, 8007, name, *env.token.split("="))

    def put_file(self, path: str, text: str) -> None:
        self.env.atoll("store", "transact", "--operation", f"kind=put,path={path},content={text.encode().hex()}")

    def folder(self, store: str) -> Path:
        return Path(self.env.node.state_dir, "stores", store)

    def run_job(self, *parts: str, **params: Any) -> None:
        self.env.rest.wait(self.env.rest.post(self.env.path("backup-stores", *parts), **params))

    def wait_for_report(self, severity: str, title: str) -> None:
        wait_for(title, 60, lambda: any("target" in row and row["severity"] == severity and re.search(title, row["title"])
                                        for row in self.env.rest.get(self.env.path("notifications"))), 0.3)

    def codes(self) -> dict[str, str]:
        return {subject: row["code"] for subject, row in find_warnings(self.env, "store").items()}

    def test_an_inactive_storage_names_its_reason_and_its_guests(self) -> None:
        env, rest = self.env, self.env.rest
        mount = ("mount", "--bind", "/srv/disk", "/srv/data")
        env.run("mkdir", "-m", "777", "/srv/disk", "/srv/data")
        env.run(*mount)
        rest.post("/storage", storage="data", type="dir", path="/srv/data", content="images", is_mountpoint="yes")
        self.addCleanup(rest.delete, "/storage/data")
        for vmid, settings in ((100, {}), (101, {}), (102, {"template": 1}), (103, {})):
            self.make_vm(vmid, scsi0="data:0.001,format=qcow2", **settings)
        rest.put(env.path("qemu", 101, "config"), delete="scsi0")
        self.assertEqual(find_texts(env, "storage"), {})
        env.run("umount", "/srv/data")
        try:
            found = find_warnings(env, "storage")["data@inactive"]
        finally:
            env.run(*mount)
        self.assertRegex(found["text"], r"is inactive: .*/srv/data.* These guests wait for it: 100, 103\.$")
        self.assertEqual((found["severity"], find_texts(env, "storage")), ("error", {}))

    def test_a_vm_that_a_full_storage_pauses_is_reported(self) -> None:
        env, rest = self.env, self.env.rest
        env.run("sh", "-c", "mkdir /srv/brim && mount -t tmpfs -o size=4M none /srv/brim")
        self.addCleanup(env.run, "umount", "-l", "/srv/brim")
        rest.post("/storage", storage="brim", type="dir", path="/srv/brim", content="images")
        self.addCleanup(rest.delete, "/storage/brim")
        self.make_vm(100, name="shop", virtio0="brim:0.125,format=raw,cache=writeback")
        env.run("python3", "-c", f"open('/srv/brim/images/100/vm-100-disk-0.raw', 'r+b').write({WRITER!r})")
        env.run("sh", "-c", "cat /dev/zero >/srv/brim/filler; true")
        rest.wait(rest.post(env.path("qemu", 100, "status", "start")))
        try:
            wait_for("the pause", 120, lambda: rest.get("/cluster/resources", type="vm")[0]["status"] == "io-error", 1)
            self.assertRegex(find_texts(env, "guest")["100"], r"^VM 100 \(shop\) of node .* is paused")
        finally:
            rest.wait(rest.post(env.path("qemu", 100, "status", "stop")))
        wait_for("the end of the warning", 60, lambda: not find_texts(env, "guest"), 1)

    def test_a_storage_that_is_read_only_or_disabled_under_a_guest(self) -> None:
        env, rest = self.env, self.env.rest
        env.run("mkdir", "-m", "777", "/srv/weak")
        env.run("mount", "--bind", "/srv/weak", "/srv/weak")
        rest.post("/storage", storage="weak", type="dir", path="/srv/weak", content="images")
        self.addCleanup(rest.delete, "/storage/weak")
        for vmid in (100, 101):
            self.make_vm(vmid, scsi0="weak:0.001,format=qcow2", onboot=int(vmid == 100))
        env.run("mount", "-o", "remount,bind,ro", "/srv/weak")
        try:
            wait_for("the warning", 60, lambda: "read-only" in str(find_texts(env, "storage")), 1)
            rest.put("/storage/weak", disable=1)
            self.assertRegex(find_texts(env, "storage")["weak@inactive"], r"is disabled.* wait for it: 100\.$")
        finally:
            env.run("umount", "/srv/weak")
            rest.put("/storage/weak", disable=0)

    def test_damage_lasts_until_the_whole_store_passes(self) -> None:
        rest, disk = self.env.rest, os.urandom(5000)
        source, _ = self.make_store("near"), self.make_store("far", storage="far")
        rest.post(self.env.path("backup-stores/near/sync"), id="out", remote="far", direction="push", **{"remote-ns": "/"})
        source.back_up("100", DAY_S, disk)
        source.back_up("101", DAY_S, b"intact")
        (self.folder("near") / source.chunk_path(disk)).write_bytes(b"damaged")
        self.assertRaises(TaskError, self.run_job, "near", "verify", **{"backup-time": DAY_S})
        self.wait_for_report("error", "Verification of backup store near .*: failed")
        self.assertEqual(self.codes(), {"near/verify": "store-damaged"})
        self.assertRaises(TaskError, self.run_job, "near", "verify")
        self.run_job("near", "sync", "out", "run")
        self.wait_for_report("error", "Sync job out of backup store near .*: incomplete")
        self.assertEqual(self.codes(), {"near/verify": "store-job-failed-verify", "near/sync/out": "store-job-incomplete-sync"})
        self.run_job("near", "verify", **{"backup-type": "vm", "backup-id": "101"})
        self.assertEqual(self.codes()["near/verify"], "store-damaged")
        self.wait_for_report("info", "Verification of backup store near .*: successful")
        source.back_up("100", DAY_S + 1, disk)
        self.run_job("near", "verify")
        self.run_job("near", "sync", "out", "run")
        self.wait_for_report("info", "Sync job out .*: successful")
        self.assertEqual(self.codes(), {})

    def test_a_failed_sync_warns_also_while_its_next_run_is_overdue(self) -> None:
        env, rest, jobs = self.env, self.env.rest, self.env.path("backup-stores/copy/sync")
        job = f"{jobs}/in"
        self.make_store("copy")
        self.make_store("origin", storage="origin").back_up("100", DAY_S, os.urandom(1 << 20))
        rest.post(jobs, id="in", remote="origin", schedule="*:*:0/5", **{"remote-ns": "missing"})
        self.wait_for_report("error", "Sync job in of backup store copy .*: failed")
        rest.put(job, rate=1, **{"remote-ns": "/"})
        wait_for("the slow run", 60, lambda: (row := rest.get(jobs)[0])["last-status"] == "running"
                 and row["last-time"] > row["changed"], 0.3)
        self.assertRegex(find_texts(env, "store")["copy/sync/in"], "^Sync job in .* has failed: .*does not exist")

        control(env, "stop", "backup-agent")
        file = Path(env.node.state_dir, "backup-agent/stores.json")
        state = json.loads(file.read_text())
        [sync] = state["syncs"]
        sync["last-time"] = sync["changed"] = sync["changed"] - 2 * 3600 - 60
        file.write_text("damaged")
        control(env, "start", "backup-agent")
        self.assertRegex(str(ask_doctor(env)["warnings"]), "cannot run its check .?'store.?': cannot read")
        env.rest.post(env.path("warnings"))
        self.assertIn("store-job-failed-sync", str(rest.get("/cluster/warnings")))
        control(env, "stop", "backup-agent")
        file.write_text(json.dumps(state))
        control(env, "start", "backup-agent")
        self.assertIn("is 2 h overdue", find_texts(env, "store")["copy/sync/in/overdue"])
        rest.put(job, rate=0)
        rest.delete(env.path("tasks", sync["last-upid"]))
        self.wait_for_report("info", "Sync job in .*: successful")
        rest.put(job, delete="schedule")
        self.assertEqual(self.codes(), {})

    def test_a_store_without_its_folder(self) -> None:
        self.make_store("gone")
        self.folder("gone").rename(self.folder("away"))
        self.assertRaises(TaskError, self.run_job, "gone", "gc")
        self.assertEqual(self.codes(), {"gone": "store-unusable", "gone/gc": "store-job-failed-gc"})

    def test_configured_features_name_their_missing_packages(self) -> None:
        env, rest = self.env, self.env.rest
        self.make_vm(110, bios="ovmf", tpmstate0="local:1")
        files = {"storage.cfg": "iscsi: san\n portal 127.0.0.1:1\n target iqn.2026-01.org.example:a\n"
                                "nfs: other\n server 127.0.0.1\n export /a\n nodes n9\n",
                 "ha/fence.cfg": f"device: {env.name}\n agent fence_ipmilan\n",
                 "sdn/running/controllers.cfg": f"bgp: own\n node {env.name}\n asn 65000\nbgp: far\n node n9\n asn 65000\n"}
        env.run("sh", "-c", "rm -f /usr/sbin/iscsiadm /usr/bin/iscsiadm /usr/sbin/multipath /usr/sbin/mount.nfs "
                "/usr/bin/swtpm* /usr/sbin/fence_ipmilan /usr/bin/ovs-vsctl /usr/lib/frr/frr* /usr/share/OVMF/OVMF_CODE_4M.fd "
                "&& touch /etc/multipath.conf")
        for path, text in files.items():
            old = env.atoll("store", "show", path, check=False).stdout + "\n"
            self.put_file(path, old + text)
            self.addCleanup(self.put_file, path, old)
        rest.post(env.path("network"), iface="vmbr7", type="OVSBridge")
        self.addCleanup(rest.delete, env.path("network"))
        needs = {package: row["values"][1] for package, row in find_warnings(env, "package").items()}
        self.assertEqual(needs, {"open-iscsi": "storage san", "multipath-tools": "the file /etc/multipath.conf",
                                 "ovmf": "VM 110", "swtpm": "VM 110", "swtpm-tools": "VM 110",
                                 "fence-agents": "the agent fence_ipmilan",
                                 "frr": "controller own", "frr-pythontools": "controller own",
                                 "openvswitch-switch": "interface vmbr7"})
        env.run("cp", "/usr/bin/true", "/usr/sbin/fence_ipmilan")
        self.assertNotIn("fence-agents", find_warnings(env, "package"))

    def test_a_new_storage_names_its_missing_package(self) -> None:
        env = self.env
        create = ("storage", "create", "--type", "iscsidirect", "--portal", "127.0.0.1:1",
                  "--target", "iqn.2026-01.org.example:a")
        env.run("sh", "-c", "rm -f /usr/lib/*/qemu/block-iscsi.so")
        for name, more in (("here", ()), ("there", ("--nodes", "n9"))):
            done = env.atoll(*create, name, *more, check=False)
            if done.returncode == 0:
                self.addCleanup(env.rest.delete, f"/storage/{name}")
            self.assertEqual("needs the Debian package qemu-block-extra" in done.stderr, not more, done.stderr)
        self.assertEqual(done.returncode, 0)

    def test_limits_of_the_kernel(self) -> None:
        """The real limit of keys applies. The node sees lower values of the others, which the machine may have raised."""
        env = self.env
        self.assertEqual(find_texts(env, "limit"), {})
        lowered = {"fs/aio-max-nr": 1000, "kernel/pid_max": 20, "fs/inotify/max_user_watches": 100}
        for name, value in {**lowered, "fs/inotify/max_user_instances": 128}.items():
            env.run("sh", "-c", f"echo {value} >/srv/limit-{value} && mount --bind /srv/limit-{value} /proc/sys/{name}")
            self.addCleanup(env.run, "umount", f"/proc/sys/{name}")
        self.addCleanup(env.run, "touch", "/srv/release")
        env.run("sh", "-c", 'setsid /usr/bin/python3 -c "$0" >/srv/user.log 2>&1 &', USE_LIMITS)
        wait_for("the user of the limits", 60, lambda: env.run("cat", "/srv/user.log").stdout.count("\n") >= 2, 0.3)
        self.assertEqual(env.run("cat", "/srv/user.log").stdout, "ready\nready\n")
        self.assertEqual({name: row["severity"] for name, row in find_warnings(env, "limit").items()},
                         {"fs.inotify.max_user_instances": "warning", "kernel.keys.maxkeys": "warning",
                          **{name.replace("/", "."): "error" for name in lowered}})

    def test_the_manual_names_the_limits_that_the_package_sets(self) -> None:
        manual = Path(TOP, "docs/guides/scaling.md").read_text()
        settings = re.findall(r"^(\S+) = (\d+)$", Path(TOP, "deploy/package/node/sysctl.conf").read_text(), re.M)
        self.assertEqual(len(settings), 9)
        for name, value in settings:
            self.assertRegex(manual, rf"(?m)^(?=.*{name.rpartition('.')[2]}`).*\b{value}\b")


class LostKvm(unittest.TestCase):
    def test_a_node_that_had_kvm_does_not_emulate_until_it_is_told_to(self) -> None:
        env = NodeEnv()
        self.addCleanup(env.stop)
        rest, result = env.rest, Path(env.node.state_dir, "compute-agent/accelerator")
        script = Path(env.node.run_dir, "sv/atoll-compute-agent/run")

        def restart(accel: str) -> None:
            script.write_text(re.sub(r"--accel \w+", f"--accel {accel}", script.read_text()))
            env.node.restart("atoll-compute-agent", env.pid("compute-agent"))

        def wait_for_loss(reason: str) -> None:
            wait_for(reason, 60, lambda: reason in str(ask_doctor(env)["warnings"]), 1)
            self.assertIn(reason, find_texts(env, "kvm")[""])

        def start(vmid: int) -> None:
            rest.wait(rest.post(env.path("qemu", vmid, "status/start")))
        for vmid in (100, 101):
            rest.wait(rest.post(env.path("qemu"), vmid=vmid, memory=32, kvm=int(vmid == 100)))
        env.run("sh", "-c", OWN_DEVICES)
        env.run("sh", "-c", 'cd /usr/bin && mv $0 $0.real && cat >$0 && chmod 755 $0', "qemu-system-x86_64", text_in=QEMU)
        restart("auto")
        wait_for("the probe", 60, lambda: result.exists() and result.read_text().startswith("tcg"), 0.2)
        self.assertEqual(find_texts(env, "kvm"), {})  # it has never had KVM

        result.write_text("kvm\nanother kernel\n")
        restart("auto")
        wait_for_loss("no guest booted")
        self.assertRaisesRegex(TaskError, "this node has lost KVM", start, 100)
        env.run("touch", "/srv/kvm-works")
        wait_for("the next probe", 120, lambda: "kvm-lost" not in str(ask_doctor(env)), 1)
        self.assertEqual(find_texts(env, "kvm"), {})

        env.run("sh", "-c", "rm /dev/kvm && mv /usr/bin/$0.real /usr/bin/$0", "qemu-system-x86_64")
        restart("auto")
        wait_for_loss("/dev/kvm is not available")
        self.assertRaisesRegex(TaskError, "this node has lost KVM", start, 100)
        start(101)
        restart("tcg")
        start(100)
        self.assertEqual(find_texts(env, "kvm"), {})


if __name__ == "__main__":
    unittest.main(verbosity=2)
