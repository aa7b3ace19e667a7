#!/usr/bin/python3
"""A copy of /etc/pve is imported, waits for the confirmation, and then works. Importing an export changes nothing."""
import json
import os
import pathlib
import shutil
import unittest
from typing import Any

import support_path  # noqa: F401
from support import pve_tree
from support.deploy import guests
from support.identity import totp_code
from support.node import NodeEnv
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for, wait_for_api


class ImportCase(unittest.TestCase):
    env: NodeEnv
    folder: pathlib.Path
    files: dict[str, str]
    source: pathlib.Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        guests.make_storage(cls.env.rest, cls.env.node, cls.env.quiet)
        cls.folder = pathlib.Path(cls.env.folder)
        cls.files = pve_tree.sample_files(f"{cls.folder}/vz")
        cls.source = pve_tree.write_folder(cls.files, cls.folder / "etc" / "pve")

    def run_import(self, source: pathlib.Path, *options: str) -> Any:
        done = self.env.atoll("import", "pve", str(source), *options, check=False, timeout=300)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def tree(self) -> dict[str, Any]:
        rows = json.loads(self.env.atoll("store", "list", "--names_only").stdout)["file"]
        return {row["path"]: row["revision"] for row in rows if not row["path"].startswith(".state/")}

    def task(self, path: str, /, **params: Any) -> None:
        self.env.rest.wait(self.env.rest.post(self.env.path(path), **params))


class Sources(ImportCase):
    def test_all_kinds_of_source_give_one_plan_that_names_every_file(self) -> None:
        before = self.tree()
        entries = self.run_import(self.source, "--dry-run")["entries"]
        self.addCleanup(pve_tree.write_database(self.files, self.folder / "config.db").close)
        archives = [shutil.make_archive(f"{self.folder}/pve", kind, self.folder, "etc") for kind in ("tar", "xztar", "zip")]
        for source in (self.folder / "config.db", *map(pathlib.Path, archives)):
            self.assertEqual(self.run_import(source, "--dry-run")["entries"], entries, source)
        self.assertEqual(self.tree(), before)
        self.assertEqual(set(self.files) - {entry.get("file") for entry in entries}, {"priv/shadow.cfg", "priv/token.cfg"})
        text = self.env.atoll("import", "report", "--output", "table").stdout
        for expected in ("200.conf:19: 'wormhole': unknown key",
                         "200.conf:9: machine type pc-i440fx-99.0+pve1 becomes pc-i440fx-",
                         "200.conf:7: processor model EPYC-Turin-v9 becomes EPYC", "201.conf:3: the lock 'backup'",
                         "jobs.cfg:4: 'mode': the line is not indented", "200.fw:6: 'nonsense'",
                         "datacenter.cfg:2: 'migration_unsecure'", "storage.cfg:1: storage 'local' becomes 'local-pve'",
                         "user.cfg:15: PVEVMAdmin for 'anna@pve' on /vms/999: the guest is not imported"):
            self.assertIn(expected, text)
        for secret in ("of the vault", pve_tree.TOKEN[-12:], "GEZDGNBV", "pepper12"):
            self.assertNotIn(secret, text)

    def test_a_refused_import_changes_nothing(self) -> None:
        self.task("qemu", vmid=200)
        self.addCleanup(lambda: self.env.rest.wait(self.env.rest.delete(self.env.path("qemu", 200))))
        cut = pathlib.Path(shutil.make_archive(f"{self.folder}/cut", "gztar", self.source))
        os.truncate(cut, cut.stat().st_size // 2)
        before = self.tree()
        for cause, *words in (("another guest of this cluster has the id of VM 200", self.source),
                              ("no node 'far'", self.source, "--exclude", 200, "--node-map", "pve1:far"),
                              ("no guest 777", self.source, "--guests", 777), ("cannot read the archive", cut),
                              ("not a copy of /etc/pve", self.source / "ha"), ("not a copy", self.source / "jobs.cfg"),
                              ("needs --token", "pve1")):
            done = self.env.atoll("import", "pve", *map(str, words), check=False)
            self.assertIn(cause, done.stderr)
            self.assertNotEqual(done.returncode, 0)
        self.assertEqual(self.tree(), before)

    def test_a_killed_import_continues_and_a_cancelled_one_leaves_the_disks(self) -> None:
        rest, disks = self.env.rest, self.folder / "many"
        source = pve_tree.write_folder(pve_tree.many_guests(400, str(disks)), self.folder / "large")
        pve_tree.write_folder({"images/10000/vm-10000-disk-0.qcow2": "data"}, disks)
        status = self.env.path("tasks", self.run_import(source, "--no-follow"), "status")
        worker = self.env.run("pidof", "atoll-import-pve").stdout.strip()
        wait_for("the first file", 120, lambda: rest.get("/cluster/import/pve")["waiting"], 0.005)
        self.env.run("kill", "-9", worker)
        self.env.wait_restarted(self.env.kill("config-store"), 60)
        self.run_import(source)
        self.assertNotEqual(rest.get(status)["exitstatus"], "OK")
        self.assertEqual([row["lock"] for row in rest.get("/cluster/resources", type="vm")], ["import"] * 400)
        self.env.atoll("import", "cancel")
        self.assertEqual([path for path in self.tree() if path.startswith(("nodes/", "firewall/", "import/"))], [])
        self.assertEqual([row["storage"] for row in rest.get("/storage")], ["local"])
        self.assertEqual((disks / "images/10000/vm-10000-disk-0.qcow2").read_text(), "data")


class Life(ImportCase):
    def make_disks(self) -> None:
        guests.make_images(None, None)
        pve_tree.write_folder({"images/200/vm-200-disk-9.raw": "\0" * 512, "images/201/subvol-201-disk-0.subvol/mark": "kept",
                               "dump/vzdump-qemu-200-2020_01_01-00_00_00.vma": "old"}, self.folder / "vz")
        disk = shutil.copy(guests.DISK, f"{self.folder}/vz/images/200/vm-200-disk-0.qcow2")
        self.env.run("qemu-img", "snapshot", "-c", "before", disk)
        self.env.run("tar", "-C", f"{self.folder}/vz/images/201/subvol-201-disk-0.subvol", "-xf", guests.TEMPLATE)

    def remove_a_file_with_claims(self) -> None:
        self.task("qemu", vmid=200)
        self.env.rest.put("/access/acl", path="/vms/200", users="root@pam", roles="PVEVMUser")
        self.env.rest.post(self.env.path("qemu/200/firewall/rules"), type="in", action="DROP")
        wait_for("the removal", 30, lambda: not self.env.run("rm", "/dev/shm/pve/qemu-server/200.conf", check=False).returncode)

    def assert_repeats_change_nothing(self, name: str, *sources: pathlib.Path) -> None:
        # The sample's datacenter.cfg has a setting that Atoll does not implement.
        self.assertNotRegex(self.env.atoll("cluster", "status").stderr, r"((?<!datacenter)\.cfg|/config):")
        self.env.atoll("export", "pve", str(self.folder / name))
        for source in (*sources, self.folder / name):
            report = self.run_import(source)
            self.assertEqual(report["changes"], 0, [entry for entry in report["entries"] if entry["level"] == "add"])
        self.assertEqual(os.listdir(self.folder / name / "scripts"), os.listdir(self.source / "scripts"))
        exported = self.folder / name / "nodes" / self.env.name / "qemu-server/200.conf"
        self.assertNotRegex(exported.read_text(), "lock|pci-layout|hardware-version")

    def check_a_boot(self) -> None:
        """VM 299 starts last. HA does not manage the imported VM 202."""
        rest = self.env.rest
        files = {"nodes/pve1/qemu-server/202.conf": "memory: 64\nonboot: 1\n"}
        self.run_import(pve_tree.write_folder(files, self.folder / "one"))
        self.task("qemu", vmid=299, memory=64, onboot=1)
        os.remove(f"{self.env.node.state_dir}/compute-agent/boot-id")
        self.env.wait_restarted(self.env.kill("compute-agent", "storage-agent", "sdn-agent"), 60)
        wait_for_api("VM 299", 120, lambda: rest.get(self.env.path("qemu/299/status/current"))["status"] == "running")
        for guest in ("qemu/200", "lxc/201", "qemu/202"):
            self.assertEqual(rest.get(self.env.path(guest, "status/current"))["status"], "stopped", guest)
        self.task("qemu/299/status/stop")

    def check_the_wait(self) -> None:
        rest, path = self.env.rest, self.env.path
        rest.put("/storage/local-pve", preallocation="off")
        self.check_a_boot()
        calls: list[tuple[str, str, dict[str, Any]]] = [
            ("POST", "qemu/200/status/start", {"skiplock": 1}), ("DELETE", "qemu/200", {"skiplock": 1, "purge": 1}),
            ("PUT", "qemu/200/config", {"delete": "lock", "skiplock": 1}), ("POST", "qemu/200/snapshot/before/rollback", {}),
            ("POST", "qemu/200/clone", {"newid": 300}), ("POST", "lxc/201/status/start", {"skiplock": 1}),
            ("PUT", "lxc/201/config", {"delete": "lock"}), ("DELETE", "lxc/201", {"force": 1}),
            ("POST", "lxc/201/snapshot", {"snapname": "new"}), ("POST", "lxc/201/clone", {"newid": 301, "snapname": "old"}),
            ("POST", "qemu/200/clone", {"newid": 300, "snapname": "before"}),
            ("DELETE", "storage/local-pve/content/200%2Fvm-200-disk-9.raw", {}),
            ("DELETE", "storage/local-pve/prunebackups", {"prune-backups": "keep-last=1"})]
        for verb, place, params in calls:
            with self.assertRaisesRegex((ApiError, TaskError), "atoll import confirm", msg=place):
                rest.wait(rest.call(verb, path(place), params))
        self.assertEqual([row["state"] for row in rest.get("/cluster/ha/resources")], ["ignored"])
        self.assertEqual([row["enabled"] for row in rest.get("/cluster/backup")], [0, 0])
        self.assertNotIn("enable", rest.get("/cluster/firewall/options"))

    def check_the_accounts(self) -> None:
        guest = Rest(self.env.node.url, self.env.ca)
        anna = Rest(self.env.node.url, self.env.ca, pve_tree.TOKEN)
        self.assertNotIn("NeedTFA", guest.post("/access/ticket", username="anna@pve", password=pve_tree.PASSWORD))
        self.assertEqual([row["vmid"] for row in anna.get("/cluster/resources", type="vm")], [200])
        for path in ("/cluster/import/pve/confirm", "/cluster/export/pve"):
            self.assertRaisesRegex(ApiError, "Permission check failed", anna.post, path)
        for user, answer in (("ben", "totp:" + totp_code(pve_tree.TOTP)), ("ben", "recovery:" + pve_tree.RECOVERY_KEY),
                             ("carl", "totp:" + totp_code(pve_tree.OLD_TOTP))):
            first = guest.post("/access/ticket", username=f"{user}@pve", password=pve_tree.PASSWORD)
            self.assertEqual(first["NeedTFA"], 1)
            guest.post("/access/ticket", username=f"{user}@pve", password=answer, **{"tfa-challenge": first["ticket"]})
        self.assertRaises(ApiError, guest.post, "/access/ticket", username="dora@pve", password=pve_tree.PASSWORD)
        self.assertNotIn(pve_tree.TOKEN[-12:], self.env.atoll("store", "show", "priv/token.cfg").stdout)

    def check_the_guests(self) -> None:
        env = self.env
        self.task("lxc/201/status/start")
        self.assertEqual(wait_for_api("the old address", 60, lambda: env.ct_address(201)), "10.77.0.42")
        self.task("qemu/200/status/start")
        env.wait_for_agent(200, 300)
        self.assertRegex(env.rest.post(env.path("qemu/200/monitor"), command="info pci"), r"device  18, function 0:\s+Ethernet")
        self.assertRegex(env.run("nft", "list", "ruleset").stdout, r"192\.0\.2\.0.* dport 80 ")
        self.task("vzdump", vmid="200,201", storage="local-pve")
        self.task("qemu/200/snapshot/before/rollback")
        self.assertEqual(env.rest.get(env.path("qemu/200/config"))["name"], "web-before")
        self.task("qemu/200/clone", newid=300)
        self.task("qemu/200/status/start")

    def test_an_installation_waits_and_then_works(self) -> None:
        rest = self.env.rest
        self.make_disks()
        self.remove_a_file_with_claims()
        self.assertNotIn("does not find", str(self.run_import(self.source)))
        self.assertNotIn("/vms/200", str(rest.get("/access/acl")))
        self.check_the_wait()
        self.check_the_accounts()
        self.assert_repeats_change_nothing("waiting", self.source)
        self.env.atoll("import", "confirm")
        self.assertEqual(rest.get("/cluster/import/pve")["waiting"], 0)
        self.assertEqual([row["state"] for row in rest.get("/cluster/ha/resources")], ["disabled"])
        self.assertEqual({(row.get("enabled", 1), row["schedule"], row["storage"]) for row in rest.get("/cluster/backup")},
                         {(1, "mon..fri 02:30", "local-pve"), (1, "sat,sun 3:05", "local-pve")})
        self.assert_repeats_change_nothing("confirmed", self.source)
        rest.delete("/cluster/ha/resources/vm:200")
        self.check_the_guests()
        self.assert_repeats_change_nothing("used", pathlib.Path("/dev/shm/pve"))  # this node's own /etc/pve


if __name__ == "__main__":
    unittest.main()
