#!/usr/bin/python3
"""vzdump, backup jobs, their reports and their commands. The node has a sendmail that only writes files."""
import re
import shutil
import subprocess
import time
import unittest
import urllib.parse
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.backup_log import read_backups
from support.deploy import guests
from support.node import NodeEnv
from support.paths import binary
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for, wait_for_api

NOT_FOUND = 5  # an exit code of atoll
CONTAINER = 102
RESTORE_TESTS = "/cluster/jobs/restore-test"
NEVER = "2200-01-01"
# Records each phase. The files fail-PHASE-VMID and hold-PHASE-VMID make it fail or wait.
HOOK = """#!/bin/sh
cd {folder}
echo "$1|$2|$3|$STOREID|$DUMPDIR|$VMTYPE|$HOSTNAME|$TARGET|$LOGFILE" >>phases
while [ -e "hold-$1-$3" ]; do sleep 0.05; done
[ ! -e "fail-$1-$3" ] || {{ echo "refused by the script" >&2; exit 1; }}
"""
SENDMAIL = '#!/bin/sh\n{{ echo "$*"; cat; }} >{folder}/new-$$ && mv {folder}/new-$$ {folder}/mail-$$\n'


class BackupJobs(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        cls.rest = env.rest
        cls.folder = Path(env.folder, "scripts")
        cls.folder.mkdir()
        cls.hook = str(cls.folder / "hook")
        for name, text in (("hook", HOOK), ("sendmail", SENDMAIL)):
            (cls.folder / name).write_text(text.format(folder=cls.folder))
            (cls.folder / name).chmod(0o755)
        env.run("mount", "--bind", str(cls.folder), "/usr/local/sbin")  # first in the search path, only on this node
        guests.make_storage(env.rest, env.node, env.quiet)
        cls.dump = Path(env.node.state_dir, "backups", "dump")
        cls.dump.parent.mkdir()
        env.rest.post("/storage", storage="backups", type="dir", path=str(cls.dump.parent), content="backup")
        disks = {"scsi0": "local:0.004", "scsi1": "local:0.004,backup=0", "ide2": "none,media=cdrom"}
        for vmid in (100, 101):
            env.rest.wait(env.rest.post(env.path("qemu"), vmid=vmid, name=f"vm{vmid}", memory=64, agent="1", onboot=1,
                                        net0="virtio,bridge=vmbr0", boot="order=scsi0;net0",
                                        **disks))
        guests.make_images(env.node, env.quiet)
        guests.upload_template(env.rest, env.node, env.quiet)
        env.make_ct(CONTAINER, start=False)

    def setUp(self) -> None:
        wait_for("earlier notifications", 60,
                 lambda: all(row["state"] != "waiting" for row in self.rest.get(self.env.path("notifications"))))
        for pattern in ("phases", "mail-*", "fail-*", "hold-*"):
            for file in self.folder.glob(pattern):
                file.unlink()
        for file in self.dump.glob("*"):
            file.unlink()

    def phases(self) -> list[list[str]]:
        file = self.folder / "phases"
        return [line.split("|") for line in file.read_text().splitlines()] if file.exists() else []

    def mails(self) -> list[str]:
        return [file.read_text() for file in self.folder.glob("mail-*")]

    def start(self, **options: Any) -> str:
        return self.rest.post(self.env.path("vzdump"), **options)

    def log(self, upid: str) -> str:
        return "\n".join(self.rest.log_of(self.env.path("tasks", urllib.parse.quote(upid, safe=""))))

    def add_job(self, name: str, path: str = "/cluster/backup", **options: Any) -> None:
        self.rest.post(path, **{"id": name, "schedule": NEVER, "storage": "backups", **options})
        self.addCleanup(self.rest.delete, f"{path}/{name}")

    def run_of(self, job: str) -> dict[str, Any]:
        return next((row for row in self.rest.get("/cluster/backup-info/runs") if row["id"] == job), {})

    def result_of(self, job: str, seconds: float = 120) -> dict[str, Any]:
        return wait_for_api(f"the end of {job}", seconds,
                            lambda: (row := self.run_of(job))["status"] == "idle" and row["result"] and row)

    def refused(self, status: int, text: str, call: Any, *args: Any, **params: Any) -> None:
        with self.subTest(params=params):
            with self.assertRaises(ApiError) as caught:
                call(*args, **params)
            self.assertEqual(caught.exception.status, status, caught.exception)
            self.assertIn(text, str(caught.exception))

    def shell(self, line: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Runs a line with the links of the build in PATH."""
        done = self.env.run("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", f"TMPDIR={self.folder}",
                            f"PATH={Path(binary('vzdump')).parent}:/usr/bin:/bin", "bash", "-o", "pipefail", "-ec",
                            f"cd {self.folder}; {line}", check=False, timeout=240)
        self.assertTrue(not check or done.returncode == 0, done.stdout + done.stderr)
        return done

    def test_jobs_are_stored_and_changed(self) -> None:
        self.env.atoll("store", "put", "jobs.cfg", "-", text_in="realm-sync: corp\n\trealm corp\n\tschedule hourly\n")
        self.add_job("night", schedule="2200-01-01 02:30", vmid="100,999", comment="a # b",
                     fleecing="1,storage=local", **{"prune-backups": "keep-last=2", "exclude-path": ["/a b", "*.tmp"]})
        job = self.rest.get("/cluster/backup/night")
        self.assertEqual([job], self.rest.get("/cluster/backup"))
        self.assertEqual((job["prune-backups"], job["fleecing"], job["exclude-path"], job["comment"], job["enabled"]),
                         ({"keep-last": 2}, {"enabled": 1, "storage": "local"}, ["/a b", "*.tmp"], "a # b", 1))
        times = self.rest.get("/cluster/jobs/schedule-analyze", schedule=job["schedule"])
        self.assertEqual([row["timestamp"] for row in times], [job["next-run"]])
        vm, missing = self.rest.get("/cluster/backup/night/included_volumes")["children"]
        self.assertEqual({row["id"]: (str(row["included"]), row["leaf"], row["reason"]) for row in vm["children"]},
                         {"100:scsi0": ("1", 1, "backup=yes"), "100:scsi1": ("0", 1, "backup=no"),
                          "100:ide2": ("0", 1, "CD-ROM or cloud-init drive")})
        self.assertEqual((vm["leaf"], missing["leaf"]), (0, 1))
        self.assertEqual((vm["name"], missing["type"]), ("vm100", "unknown"))
        uncovered = "/cluster/backup-info/not-backed-up"
        self.assertIn({"vmid": 101, "name": "vm101", "type": "qemu"}, self.rest.get(uncovered))
        self.assertNotIn(100, [row["vmid"] for row in self.rest.get(uncovered)])
        self.rest.put("/cluster/backup/night", all=1, enabled=0, starttime="3:15", dow="sun,mon", delete="comment")
        job = self.rest.get("/cluster/backup/night")
        self.assertEqual((job["schedule"], {"vmid", "comment", "next-run"} & set(job)), ("mon,sun 3:15", {"next-run"}))
        self.assertIn(100, [row["vmid"] for row in self.rest.get(uncovered)])
        self.assertIn("\trealm corp\n", self.env.atoll("store", "show", "jobs.cfg").stdout)
        self.assertIn("mon,sun 3:15", self.env.atoll("backup", "job", "list", "--output", "table").stdout)

    def test_bad_input_is_refused_by_name(self) -> None:
        folder = Path(self.env.node.state_dir, "isos")
        folder.mkdir()
        self.rest.post("/storage", storage="isos", type="dir", path=str(folder), content="iso")
        good = {"schedule": NEVER, "storage": "backups", "vmid": "100"}
        for text, params in (("invalid hour '25'", {"schedule": "25:00"}), ("cannot be combined", {"all": 1}),
                             ("does not exist", {"storage": "absent"}), ("does not accept", {"storage": "isos"}),
                             ("unknown variable", {"notes-template": "{{host}}"}), ("either", {"dumpdir": "/srv"}),
                             ("line break", {"comment": "a\n\tscript /bin/sh"}), ("fleecing", {"fleecing": "1"}),
                             ("absolute path", {"script": "hook"})):
            self.refused(400, text, self.rest.post, "/cluster/backup", **{**good, **params})
        self.assertEqual(self.rest.get("/cluster/backup"), [])
        self.refused(400, "select guests", self.start, storage="backups")
        self.refused(400, "only with the command", self.start, vmid=100, dumpdir="/srv", stdout=1)
        self.refused(500, "guest 998 does not exist", self.start, vmid="998,999", storage="backups")
        self.refused(500, "No such job", self.rest.put, "/cluster/backup/absent", enabled=0)
        for path in ("absent", "absent/included_volumes"):
            self.refused(400, "No such job", self.rest.get, f"/cluster/backup/{path}")

    def test_options_need_their_privileges(self) -> None:
        self.rest.post("/access/users", userid="bob@pve", password="a good one")
        self.addCleanup(self.rest.delete, "/access/users/bob@pve")
        self.rest.put("/access/acl", path="/vms/100", users="bob@pve", roles="PVEVMUser")
        bob = Rest(self.env.node.url, self.env.ca)
        bob.login("bob@pve", "a good one")
        path = self.env.path("vzdump")
        self.refused(403, "Datastore.AllocateSpace", bob.post, path, vmid=100, storage="backups")
        self.refused(403, "Datastore.Audit", bob.get, path + "/defaults", storage="backups")
        self.rest.put("/access/acl", path="/storage/backups", users="bob@pve", roles="PVEDatastoreUser")
        self.refused(403, "/vms/101, VM.Backup", bob.post, path, vmid=101, storage="backups")
        self.refused(403, "Sys.Modify", bob.post, path, vmid=100, dumpdir="/srv")
        self.refused(403, "Datastore.Allocate)", bob.post, path, vmid=100, storage="backups",
                     **{"prune-backups": "keep-last=1"})
        for option in ({"script": self.hook}, {"tmpdir": "/srv"}, {"bwlimit": 0}, {"stop": 1}, {"job-id": "x"}):
            self.refused(403, "Sys.Modify", bob.post, path, vmid=100, storage="backups", **option)
        self.refused(403, "stopwait", bob.post, path, vmid=100, storage="backups", stopwait=11)
        upid = bob.post(path, stopwait=10, exclude="100", storage="backups")
        self.assertEqual(bob.wait(upid), "OK")
        self.assertIn("0 selected", self.log(upid))

    def test_the_node_has_defaults(self) -> None:
        copy = Path(self.env.folder, "etc")
        self.addCleanup(shutil.rmtree, copy)
        self.env.run("cp", "-a", "/etc", str(copy))
        (copy / "vzdump.conf").write_bytes(b"# ours\r\nstorage: backups\r\nMode = stop\r\nmaxfiles: 3\r\nionice: 9\r\n")
        self.env.run("mount", "--bind", str(copy), "/etc")
        self.addCleanup(self.env.run, "umount", "-l", "/etc")
        defaults = self.rest.get(self.env.path("vzdump", "defaults"))
        self.assertEqual([defaults[key] for key in ("storage", "mode", "prune-backups", "ionice", "lockwait")],
                         ["backups", "stop", "keep-last=3", 7, 180])
        self.assertIn("/etc/vzdump.conf:5: 'ionice'", self.env.atoll("backup", "defaults", "show").stderr)

    def test_the_defaults_are_complete(self) -> None:
        defaults = self.rest.get(self.env.path("vzdump", "defaults"), storage="backups")
        self.assertEqual([defaults[name] for name in ("dumpdir", "fleecing", "performance")],
                         [str(self.dump), {"enabled": 0}, {"max-workers": 16, "pbs-entries-max": 1048576}])

    def test_monitors_can_read_the_logs(self) -> None:
        stores = self.env.path("backup-stores")
        self.rest.wait(self.rest.post(stores, store="logs", path=str(Path(self.env.node.state_dir, "logs-store"))))
        self.rest.wait(self.rest.post(f"{stores}/logs/connect", storage="server"))
        self.addCleanup(self.rest.delete, "/storage/server")
        (self.folder / "fail-backup-start-101").touch()
        for storage, vm, container in (("backups", {"archive", "size", "transferred"}, {"archive", "size", "written"}),
                                       ("server", {"transferred"}, {"transferred"})):
            upid = self.start(vmid=f"100,101,{CONTAINER}", storage=storage, script=self.hook)
            self.assertRaises(TaskError, self.rest.wait, upid)
            self.assertIn(f"INFO: starting new backup job: vzdump 100 101 {CONTAINER} --mode", self.log(upid))
            self.assertEqual(read_backups(self.log(upid)),
                             {100: {"started", "finished", "ended", *vm}, 101: {"started", "error", "failed"},
                              CONTAINER: {"started", "finished", "ended", *container}}, self.log(upid))
        upid = self.start(vmid=101, storage="backups", script=self.hook, quiet=1)
        self.assertRaises(TaskError, self.rest.wait, upid)
        self.assertEqual(read_backups(self.log(upid)), {101: {"error", "failed"}})

    def test_a_missing_guest_does_not_stop_the_others(self) -> None:
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=135))
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(self.env.path("qemu", 135))))
        upid = self.start(vmid="99999,135", storage="backups")
        self.assertRaisesRegex(TaskError, "guest 99999.*does not exist", self.rest.wait, upid)
        self.assertIn("Finished Backup of VM 135", self.log(upid))
        self.assertIn("Backup of VM 99999 failed", self.log(upid))

    def test_an_archive_with_bzip2_is_listed_and_restored(self) -> None:
        self.rest.wait(self.start(vmid=CONTAINER, storage="backups"))
        self.shell(f"bzip2 -1 {self.dump}/*.tar")
        row, = self.rest.get(self.env.path("storage", "backups", "content"))
        self.assertEqual((row["format"], row["vmid"]), ("tar.bz2", CONTAINER))
        details = self.rest.get(self.env.path("storage", "backups", "content", row["volid"]))
        self.assertEqual((details["format"], details["protected"]), ("raw", 0))
        self.assertIn("rootfs:", self.rest.get(self.env.path("vzdump", "extractconfig"), volume=row["volid"]))
        self.rest.wait(self.rest.post(self.env.path("lxc"), vmid=150, ostemplate=row["volid"], restore=1, storage="local"))
        self.rest.wait(self.rest.delete(self.env.path("lxc", 150)))

    def test_lock_and_stop(self) -> None:
        (self.folder / "hold-backup-start-100").touch()
        first = self.start(vmid="100,101", storage="backups", script=self.hook)
        wait_for("the script", 60, lambda: len(self.phases()) == 3)
        with self.assertRaisesRegex(TaskError, "lockwait"):
            self.rest.wait(self.start(vmid=101, storage="backups", lockwait=0))
        self.shell("vzdump --stop")
        with self.assertRaises(TaskError):
            self.rest.wait(first)
        self.assertNotIn("101", [phase[2] for phase in self.phases()])
        self.assertEqual(list(self.dump.glob("*.vma")), [])

    def test_a_killed_task_takes_its_backup_along(self) -> None:
        upid = self.start(vmid=CONTAINER, storage="backups", bwlimit=16)  # it would take minutes
        spool = Path(self.env.node.state_dir, "tasks", "backup-agent", upid)
        wait_for("the guest's backup", 60, (spool / "followed").exists)
        self.env.run("kill", "-9", re.findall(r"(?m)^pid\W+(\d+)", (spool / "status").read_text())[-1])
        self.assertRaisesRegex(TaskError, "interrupted", self.rest.wait, upid)
        self.assertRaises(TaskError, self.rest.wait, (spool / "followed").read_text(), 30)
        wait_for_api("the lock to go", 60, lambda: "lock" not in self.rest.get(self.env.path("lxc", CONTAINER, "config")))
        self.assertEqual(list(self.dump.glob("*.tar*")), [])

    def tenant(self, name: str, vmid: int) -> Rest:
        self.rest.post("/access/users", userid=name, password="a good one")
        self.addCleanup(self.rest.delete, f"/access/users/{name}")
        for path, role in ((f"/vms/{vmid}", "PVEVMUser"), ("/storage/backups", "PVEDatastoreUser")):
            self.rest.put("/access/acl", path=path, users=name, roles=role)
        user = Rest(self.env.node.url, self.env.ca)
        user.login(name, "a good one")
        return user

    def stop_backups(self) -> None:
        self.rest.wait(self.start(stop=1))
        wait_for_api("the end of all tasks", 90, lambda: not self.rest.get(self.env.path("tasks"), source="active"))

    def test_users_take_turns_and_one_cannot_fill_the_queue(self) -> None:
        ann, path = self.tenant("ann@pve", CONTAINER), self.env.path("vzdump")
        (self.folder / "hold-backup-start-100").touch()
        long = self.start(vmid="100,101", storage="backups", script=self.hook)
        self.addCleanup(self.stop_backups)
        wait_for("the script", 60, lambda: len(self.phases()) == 3)
        first = ann.post(path, vmid=CONTAINER, storage="backups")
        wait_for("the queue", 60, lambda: "waiting for another job" in self.log(first))
        for _ in range(15):
            ann.post(path, vmid=CONTAINER, storage="backups")
        self.assertRaisesRegex(ApiError, "you have 16 unfinished", ann.post, path, vmid=CONTAINER, storage="backups")
        (self.folder / "hold-backup-start-101").touch()
        (self.folder / "hold-backup-start-100").unlink()
        self.rest.wait(first)  # before the second guest of the long task, which never ends
        self.assertIn("Finished Backup of VM 100", self.log(long))

    def test_a_guest_that_ignores_its_shutdown_holds_up_no_other_backup(self) -> None:
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=140, memory=64, scsi0="local:0.004", start=1))
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(self.env.path("qemu", 140))))
        self.addCleanup(lambda: self.rest.wait(self.rest.post(self.env.path("qemu", 140, "status", "stop"))))
        waiting = self.tenant("tom@pve", 140).post(self.env.path("vzdump"), vmid=140, storage="backups", mode="stop")
        self.addCleanup(self.stop_backups)
        wait_for("the shutdown", 60, lambda: "Starting Backup of VM 140" in self.log(waiting))
        self.rest.wait(self.start(vmid=100, storage="backups", lockwait=1))
        self.assertEqual(self.rest.get(self.env.path("tasks", waiting, "status"))["status"], "running")

    def test_pruning_removes_the_logs_of_older_failed_backups(self) -> None:
        self.rest.put("/cluster/options", bin=0)  # otherwise what a token prunes waits there
        self.addCleanup(self.rest.put, "/cluster/options", delete="bin")
        self.dump.mkdir(exist_ok=True)
        for target in ({"storage": "backups"}, {"dumpdir": str(self.dump)}):
            for file in self.dump.glob("*"):
                file.unlink()
            kept = {"101-2018_01_01-00_00_00.log", "100-2021_01_01-00_00_00.log", "100-2017_01_01-00_00_00.log",
                    "100-2017_01_01-00_00_00.vma.zst", "100-2017_01_01-00_00_00.vma.zst.protected"}
            for name in kept | {"100-2019_01_01-00_00_00.log", "100-2020_01_01-00_00_00.vma"}:
                (self.dump / f"vzdump-qemu-{name}").touch()
            self.rest.wait(self.start(vmid=100, **target, **{"prune-backups": "keep-last=1"}))
            self.assertEqual({file.name[12:] for file in self.dump.glob("*") if file.name[16:20] <= "2021"}, kept, target)

    def test_a_scheduled_run_happens_once_and_its_failure_is_reported(self) -> None:
        self.env.atoll("access", "user", "set", "root@pam", "--email", "admin@example.org")
        for name in ("hold-job-start-", "fail-backup-start-100", "fail-backup-start-101"):
            (self.folder / name).touch()
        self.add_job("soon", schedule="*:*:*", vmid="100,101", script=self.hook)
        wait_for("the first run", 60, lambda: len(self.phases()) == 2)
        self.rest.put("/cluster/backup/soon", enabled=0)
        self.env.wait_restarted(self.env.kill("backup-agent"), 60)
        (self.folder / "hold-job-start-").unlink()
        run = self.result_of("soon")
        self.assertEqual(run["result"], "failed")
        self.assertRegex(run["message"], "2 of 2 failed; guest 100: .*refused by the script")
        self.assertEqual([" ".join(phase[:3]).strip() for phase in self.phases()],
                         ["job-init", "job-start",
                          *(f"{phase} snapshot {vmid}" for vmid in (100, 101)
                            for phase in ("backup-start", "backup-abort", "log-end")), "job-end"])
        mail, = wait_for("the notification", 60, self.mails)
        for text in ("-i -- admin@example.org\n", f"Subject: vzdump backup status ({self.env.name}): backup failed\n", "vm101"):
            self.assertIn(text, mail)
        self.assertRegex(self.env.atoll("backup", "run", "list", "--output", "table").stdout,
                         rf"soon +{self.env.name} +idle +failed")
        self.assertIn("soon failed", self.env.atoll("cluster", "status", "--output", "table").stdout)
        self.assertEqual(len(list(self.dump.glob("*.log"))), 2)

    def test_a_run_that_falls_into_a_downtime_is_made_up(self) -> None:
        (self.folder / "fail-job-init-").touch()
        due = int(time.time()) + 5
        self.add_job("late", schedule=time.strftime("%F %T UTC", time.gmtime(due)), vmid="100", script=self.hook,
                     mailto="ops@example.org,root")
        wait_for("the scheduler to see the job", 60,
                 lambda: self.env.atoll("store", "show", ".state/backup/jobs/late", check=False).returncode != NOT_FOUND)
        if time.time() >= due and not self.run_of("late"):  # a slow machine: the event came before the job
            self.rest.post("/cluster/backup/late/run")
        service = f"{self.env.node.run_dir}/sv/atoll-backup-agent"
        self.env.run("sv", "-w", "60", "down", service)
        wait_for("the time of the run", 60, lambda: time.time() > due + 1)
        self.env.run("sv", "up", service)
        self.assertIn("job-init", self.result_of("late")["message"])
        self.assertEqual([phase[0] for phase in self.phases()], ["job-init", "job-abort"])
        self.assertIn("-i -- ops@example.org root\n", self.mails()[0])

    def plant_state(self, job: str, schedule: str, planned: int) -> None:
        """Stores the JobState of a job that the scheduler last saw at the time `planned`."""
        def text(field: int, value: str) -> bytes:
            return bytes([field << 3 | 2, len(value)]) + value.encode()
        varint = bytes(planned >> shift & 127 | (128 if shift < 28 else 0) for shift in range(0, 35, 7))
        state = text(1, schedule) + b"\x10" + varint + text(3, self.env.name) + b"\x20\x00"
        self.env.atoll("store", "transact", "--operation", f"kind=put,path=.state/backup/jobs/{job},content={state.hex()}")

    def test_after_a_long_downtime_a_run_is_reported_as_missed_or_repeated_once(self) -> None:
        now = int(time.time())
        schedule = time.strftime("*:%M UTC", time.gmtime(now - 1800))
        self.add_job("dropped", schedule=schedule, vmid="100", mailto="ops@example.org", mailnotification="failure")
        self.add_job("repeated", schedule=schedule, vmid="101", script=self.hook, **{"repeat-missed": 1})
        service = f"{self.env.node.run_dir}/sv/atoll-backup-agent"
        self.env.run("sv", "-w", "60", "down", service)
        for job in ("dropped", "repeated"):
            self.plant_state(job, schedule, now - 5 * 3600)
        self.env.run("sv", "up", service)
        self.assertEqual([self.result_of(job)["result"] for job in ("dropped", "repeated")], ["missed", "ok"])
        self.assertRegex(self.shell("atoll backup run list --output table").stdout, "dropped .* missed .*backup-agent was down")
        status = "atoll cluster status --output table"
        self.assertIn("dropped missed", self.shell(status).stdout)
        self.assertNotIn("repeated", self.shell(status).stdout)
        mail, = wait_for("the mail", 60, self.mails)
        for text in ("-i -- ops@example.org\n", f"Subject: Backup missed on {self.env.name} (job dropped)\n", "was down"):
            self.assertIn(text, mail)
        self.assertEqual([file.name[:15] for file in self.dump.glob("*.vma")], ["vzdump-qemu-101"])

        self.env.wait_restarted(self.env.kill("backup-agent"), 60)
        self.assertEqual(self.result_of("dropped")["result"], "missed")
        self.rest.post("/cluster/backup/dropped/run")
        wait_for_api("the run by hand", 120, lambda: self.run_of("dropped")["result"] == "ok")
        self.assertNotIn("dropped", self.shell(status).stdout)
        self.assertEqual((len(self.mails()), [phase[0] for phase in self.phases()].count("job-start")), (1, 1))

    def test_a_purge_removes_the_guest_from_the_jobs(self) -> None:
        for vmid in (120, 121):
            self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=vmid))
        self.env.make_ct(122, start=False)
        self.add_job("some", vmid="100,120,121,122,1200")
        self.add_job("others", exclude="120")
        self.add_job("tried", RESTORE_TESTS, vmid="120,121")
        self.rest.post("/cluster/backup", id="only", schedule=NEVER, storage="backups", vmid="122")
        for kind, vmid, purge in (("qemu", 120, 1), ("qemu", 121, 0), ("lxc", 122, 1)):
            upid = self.rest.delete(self.env.path(kind, vmid), purge=purge)
            self.assertEqual(self.rest.wait(upid), "OK")
            self.assertEqual("WARN" in self.log(upid), not purge, self.log(upid))
        jobs = self.rest.get("/cluster/backup") + self.rest.get(RESTORE_TESTS)
        self.assertEqual({job["id"]: (job.get("vmid"), job.get("exclude"), job.get("all", 0)) for job in jobs},
                         {"some": ("100,1200,121", None, 0), "others": (None, None, 1), "tried": ("121", None, 0)})

    def test_vm_backup_allows_a_restore_only_over_an_existing_vm(self) -> None:
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=130, name="old", scsi0="local:0.004"))
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(self.env.path("qemu", 130))))
        self.env.atoll("store", "put", "firewall/130.fw", "-", text_in="[RULES]\nOUT ACCEPT\n")
        self.rest.wait(self.start(vmid=130, storage="backups"))
        self.env.atoll("store", "put", "firewall/130.fw", "-", text_in="[RULES]\nOUT DROP\n")
        self.rest.put(self.env.path("qemu", 130, "config"), name="new")
        self.rest.post("/access/roles", roleid="Restorer", privs="VM.Backup,Datastore.AllocateSpace")
        self.rest.post("/access/users", userid="eve@pve", password="a good one")
        for path in ("/vms/130", "/vms/131", "/storage"):
            self.rest.put("/access/acl", path=path, users="eve@pve", roles="Restorer")
        eve = Rest(self.env.node.url, self.env.ca)
        eve.login("eve@pve", "a good one")
        restore = {"vmid": 130, "force": 1, "archive": "backups:backup/" + next(self.dump.glob("*.vma")).name}
        for text, change in (("VM.Allocate", {"vmid": 131}), ("/vms/100", {"vmid": 100}), ("VM.Allocate", {"cores": 2}),
                             ("VM.PowerMgmt", {"start": 1})):
            self.refused(403, text, eve.post, self.env.path("qemu"), **{**restore, **change})
        self.refused(403, "VM.Allocate", eve.post, self.env.path("qemu"), vmid=131)
        eve.wait(eve.post(self.env.path("qemu"), **restore))
        self.assertEqual(self.rest.get(self.env.path("qemu", 130, "config"))["name"], "old")
        self.assertIn("OUT DROP", self.env.atoll("store", "show", "firewall/130.fw").stdout)

    def test_a_backup_gets_its_hooks_notes_log_and_pruning(self) -> None:
        (self.folder / "fail-backup-start-100").touch()
        old = self.dump / "vzdump-qemu-101-2020_01_01-00_00_00.vma"
        self.dump.mkdir(exist_ok=True)
        old.touch()
        options = {"storage": "backups", "compress": "zstd", "prune-backups": "keep-last=1", "mailto": "ops@example.org"}
        with self.assertRaisesRegex(TaskError, "1 of 2 failed; guest 100"):
            self.rest.wait(self.start(vmid="100,101", script=self.hook, **options,
                                      **{"notes-template": r"{{guestname}}\n{{vmid}}@{{node}} of {{cluster}}"}))
        backup, = self.rest.get(self.env.path("storage", "backups", "content"))
        self.assertEqual(backup["notes"], f"vm101\n101@{self.env.name} of standalone node")
        archive, = self.dump.glob("*.vma.zst")
        log = Path(str(archive).replace(".vma.zst", ".log"))
        self.assertIn("INFO: pruned backups:backup/" + old.name, log.read_text())
        self.assertEqual([line.split("INFO: ")[1] for line in log.read_text().splitlines() if archive.name in line],
                         [f"creating vzdump archive '{archive}'"])
        phases = [phase for phase in self.phases() if phase[2] == "101"]
        self.assertEqual([phase[0] for phase in phases],
                         ["backup-start", "pre-stop", "pre-restart", "post-restart", "backup-end", "log-end"])
        self.assertEqual(phases[-1][3:], ["backups", str(self.dump), "qemu", "vm101", str(archive), str(log)])
        self.assertRegex(self.mails()[0], r"100 +vm100 +FAILED: .*\n101 +vm101 +OK")
        self.rest.wait(self.start(vmid=101, protected=1, mailnotification="failure", **options))
        self.assertEqual((len(list(self.dump.glob("*.protected"))), archive.exists(), len(self.mails())), (1, True, 1))

    def test_commands_use_folders_and_pipes(self) -> None:
        self.shell("mkdir out; touch out/vzdump-qemu-100-2020_01_01-00_00_00.vma;"
                   "vzdump 100 101 -dumpdir $PWD/out --prune-backups keep-last=1")
        self.assertEqual(sorted(file.name[:15] + file.suffix for file in (self.folder / "out").iterdir()),
                         [f"vzdump-qemu-{vmid}.{suffix}" for vmid in (100, 101)
                          for suffix in ("identity", "log", "sha256", "vma")])
        self.shell("qmrestore out/*-101-*.vma 201; vzdump 100 --stdout --compress zstd | qmrestore - 200")
        self.shell(f"pct restore 202 - --storage local < <(vzdump {CONTAINER} --stdout --compress gzip)")
        for kind, vmid, key, name in (("qemu", 200, "name", "vm100"), ("qemu", 201, "name", "vm101"),
                                      ("lxc", 202, "hostname", f"ct{CONTAINER}")):
            self.assertEqual(self.rest.get(self.env.path(kind, vmid, "config"))[key], name)
            self.rest.wait(self.rest.delete(self.env.path(kind, vmid)))
        self.assertNotEqual(self.shell("vzdump 100 --stdout >/dev/full", check=False).returncode, 0)
        self.assertEqual([*self.folder.glob("atoll-archive-*"), *Path(self.env.node.run_dir).glob("atoll-archive-*")], [])

    def temporary_guests(self) -> list[dict[str, Any]]:
        rows = self.rest.get(self.env.path("qemu")) + self.rest.get(self.env.path("lxc"))
        return [guest for guest in rows if int(guest["vmid"]) >= 999000000]

    def volumes(self) -> list[str]:
        return sorted(row["volid"] for row in self.rest.get(self.env.path("storage", "local", "content")))

    def test_a_test_restore_reports_each_guest_and_leaves_nothing(self) -> None:
        volumes = self.volumes()
        self.rest.wait(self.start(vmid=f"100,{CONTAINER}", storage="backups"))
        self.add_job("boots", RESTORE_TESTS, vmid=f"100,101,{CONTAINER}", timeout=1, mailto="ops@example.org")
        self.rest.post(RESTORE_TESTS + "/boots/run")
        self.assertEqual(self.result_of("boots", 240)["result"], "failed")
        self.assertRegex(self.mails()[0], r"100 +vm100 +FAILED: the guest agent did not answer within 1 s\n"
                                          r"101 +vm101 +FAILED: .* no backup of the guest\n102 +ct102 +OK")
        self.assertEqual((self.temporary_guests(), self.volumes()), ([], volumes))

    def test_a_killed_test_restore_is_cleaned_up(self) -> None:
        volumes = self.volumes()
        self.rest.wait(self.start(vmid=100, storage="backups"))
        self.add_job("killed", RESTORE_TESTS, vmid="100", timeout=600)
        self.rest.post(RESTORE_TESTS + "/killed/run")
        guest, = wait_for_api("the copy to run", 120, lambda: [row for row in self.temporary_guests()
                                                               if row["status"] == "running"])
        config = self.rest.get(self.env.path("qemu", guest["vmid"], "config"))
        self.assertEqual(({"net0", "onboot"} & set(config), config["boot"]), (set(), "order=scsi0"))
        self.assertNotIn(guest["vmid"], [row["vmid"] for row in self.rest.get("/cluster/backup-info/not-backed-up")])
        task, = self.rest.get(self.env.path("tasks"), typefilter="backuptest", source="active")
        status = Path(self.env.node.state_dir, "tasks", "compute-agent", task["upid"], "status").read_text()
        self.env.run("kill", "-9", re.findall(r"(?m)^pid\W+(\d+)", status)[-1])
        self.env.wait_restarted(self.env.kill("compute-agent"), 60)
        self.assertIn("interrupted", self.result_of("killed")["message"])
        wait_for_api("the copy to go", 120, lambda: not self.temporary_guests() and self.volumes() == volumes)

    def test_a_job_spreads_its_guests_and_lets_other_backups_run_meanwhile(self) -> None:
        now = int(time.time())
        schedule = time.strftime("*:%M UTC", time.gmtime(now - 60))
        self.add_job("spread", schedule=schedule, vmid="100", spread=1)  # the offset of this guest is 48 s
        self.plant_state("spread", schedule, now - 600)
        upid = wait_for_api("the run", 60, lambda: self.run_of("spread")["upid"])
        wait_for_api("the pause", 60, lambda: "guest 100 starts in" in self.log(upid))
        self.rest.wait(self.start(vmid=101, storage="backups", lockwait=1))
        self.assertEqual([file.name[:15] for file in self.dump.glob("*.vma")], ["vzdump-qemu-101"])
        run = self.result_of("spread")
        self.assertEqual((run["result"], run["endtime"] >= now + 48), ("ok", True))

    def test_a_restored_vm_comes_up_when_its_agent_answers(self) -> None:
        guests.upload_disk(self.rest, self.env.node, self.env.quiet)
        self.env.make_vm(110, start=False)
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(self.env.path("qemu", 110))))
        self.rest.wait(self.start(vmid=110, storage="backups"))
        self.add_job("agent", RESTORE_TESTS, vmid="110")
        self.rest.post(RESTORE_TESTS + "/agent/run")
        run = self.result_of("agent", 400)
        self.assertEqual(run["result"], "ok", run)
        self.assertIn("its agent answers", self.log(run["upid"]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
