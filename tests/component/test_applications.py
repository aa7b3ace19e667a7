#!/usr/bin/python3
"""Runs applications from a registry: their logs, volumes, settings, health, restarts and updates."""
import json
import re
import subprocess
import time
import unittest
from pathlib import Path
from typing import Any, ClassVar

import support_path  # noqa: F401
from support.cases import NodeCase, check_exit
from support.cli import atoll_command
from support.paths import BUILD
from support.publisher import Publisher, Request
from support.registry import USER_ID, Registry
from support.rest import TaskError
from support.wait import wait_for, wait_for_api

IDLE = "trap 'exit 0' TERM; while :; do sleep 1000 & wait; done"


class ApplicationCase(NodeCase):
    registry: ClassVar[Registry]
    notifications: ClassVar[list[str]]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        cls.registry = Registry(cls.env)
        cls.notifications = []
        inbox = Publisher(cls.env)
        inbox.files["/inbox"] = cls.receive
        cls.rest.post("/cluster/notifications/endpoints/webhook", name="inbox", method="post",
                      url=inbox.url + "/inbox?{{ url-encode title }}")
        cls.rest.post("/cluster/notifications/matchers", name="guests", target="inbox", **{"match-field": "exact:type=guest"})

    @classmethod
    def receive(cls, request: Request) -> None:
        cls.notifications.append(request.path.replace("%20", " "))
        request.answer(200)

    def script(self, name: str, script: str, **settings: Any) -> str:
        return self.registry.publish(name, "busybox", Cmd=["/bin/sh", "-c", script], **settings)

    def launch(self, vmid: int, image: str, *options: str, code: int = 0) -> str:
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(self.env.path("lxc", vmid), force=1, purge=1)))
        self.addCleanup(lambda: print(self.atoll("logs", str(vmid), "--lines", "12")))
        return self.atoll("ct", "launch", image, f"app{vmid}", "--vmid", str(vmid), "--disk-size", "1", *options, code=code)

    def inside(self, vmid: int, script: str) -> str:
        return check_exit(self.env.run(f"{BUILD}/bin/atoll", "--run-dir", self.env.node.run_dir, "ct", "exec", str(vmid), "--",
                                       "/bin/sh", "-c", script, check=False), 0).strip()

    def log(self, vmid: int) -> str:
        return self.atoll("logs", str(vmid))

    def await_status(self, vmid: int, **wanted: Any) -> None:
        wait_for_api(f"the status {wanted}", 90, lambda: wanted.items() <= self.status("lxc", vmid).items(), 0.2)

    def await_notification(self, text: str) -> None:
        wait_for(f"the notification '{text}'", 30, lambda: any(text in title for title in self.notifications))

    def await_ha(self, vmid: int, state: str) -> None:
        wait_for_api(f"the state {state}", 90, lambda: (f"ct:{vmid}", state) in [
            (row.get("sid"), row.get("state")) for row in self.rest.get("/cluster/ha/status/current")], 0.5)

    def snapshots(self, vmid: int) -> list[str]:
        return [row["name"] for row in self.rest.get(self.env.path("lxc", vmid, "snapshot")) if row["name"] != "current"]


class Running(ApplicationCase):
    def test_an_application_finds_another_by_name_as_soon_as_it_starts(self) -> None:
        self.launch(170, self.script("named:1", IDLE), "--aliases", "db", "--publish", "8170:80")
        self.launch(171, self.script("asks:1", f"cat /etc/resolv.conf; busybox nslookup -type=a db; "
                                               f"busybox nslookup -type=a app170; {IDLE}"))
        wait_for("two answers", 20, lambda: self.log(171).count(f"Address: {self.env.ct_address(170)}") == 2)
        self.assertEqual([row["state"] for row in self.rest.get(self.env.path("published-ports"), vmid=170)], ["open"])

    def test_postgres_says_why_it_ends_and_then_keeps_its_data_on_a_volume(self) -> None:
        image = self.registry.publish("postgres:15", "postgres")
        self.assertIn("exited right after its start, with exit code 1", self.launch(100, image, code=1))
        self.assertIn("| Error: the database is new", self.atoll("start", "app100", code=1))
        self.assertRegex(self.log(100), r"POSTGRES_PASSWORD is not set.\n\[atoll .*\] ended with exit code 1\n$")
        self.assertEqual(self.status("lxc", 100)["exitcode"], 1)

        self.atoll("set", "app100", "--env", "POSTGRES_PASSWORD=secret")
        self.atoll("start", "app100")
        self.await_status(100, health="healthy", image=image)
        self.assertRegex(self.config("lxc", 100)["mp0"], r"^local:100/.*,mp=/var/lib/postgresql/data,backup=1,size=1G$")
        self.inside(100, "psql -U postgres -c 'create table kept as select 42 as answer'")
        self.back_up(100, "local")
        backup = self.volumes("local", content="backup")[0]
        self.atoll("shutdown", "app100", "--timeout", "30")
        self.assertIn("received fast shutdown request", self.log(100))
        self.task("lxc", vmid=100, ostemplate=backup, restore=1, force=1, start=1)
        self.await_status(100, health="healthy", image=image)
        self.assertEqual(self.inside(100, "psql -U postgres -At -c 'select answer from kept'"), "42")

    def test_nginx_has_its_address_at_once_and_its_log_can_be_followed(self) -> None:
        image = self.registry.publish("nginx:1", "nginx", Entrypoint=["/bin/sh", "-c", 'ip route; exec "$@"', "-"])
        self.assertIn("atoll logs 101", self.launch(101, image, "--healthcheck", "off"))
        self.assertRegex(self.log(101), r"started\ndefault via ")
        self.assertNotIn("health", self.status("lxc", 101))
        words = atoll_command(self.env.node.run_dir, "logs", "app101", "--lines", "0", "-f")
        with subprocess.Popen(self.env.node.enter("timeout", "60", *words), stdout=subprocess.PIPE, text=True) as follower:
            assert follower.stdout is not None
            poker = subprocess.Popen(self.env.node.enter(
                "sh", "-c", f"for i in $(seq 9); do sleep 1; curl -s --noproxy '*' http://{self.env.ct_address(101)}/; done"),
                stdout=subprocess.DEVNULL)
            self.assertIn('"GET / HTTP/1.1" 200', follower.stdout.readline())
            follower.stdout.close()
            poker.wait()
        self.refused(403, "VM.Console", self.client("auditor@pve", ("/", "PVEAuditor")).get, self.env.path("lxc", 101, "log"))

    def test_the_log_is_bounded_plain_and_belongs_to_one_guest(self) -> None:
        self.launch(102, self.script("flood:1", f"seq 600000; printf '\\033[31mred\\033]0;title\\007\\n'; {IDLE}"))
        wait_for("the last line", 90, lambda: self.atoll("logs", "102", "--lines", "2") == "600000\nred\n", 0.5)
        lines = self.log(102).split()[1:-1]
        self.assertEqual(lines, [str(number) for number in range(int(lines[0]), 600001)])
        self.assertLess(sum(file.stat().st_size for file in Path(self.env.node.state_dir).glob("*/logs/102-*/*")), 2.1 * 2**20)
        self.rest.wait(self.rest.delete(self.env.path("lxc", 102), force=1))
        self.env.make_ct(102, start=False)
        self.assertEqual(self.log(102), "")

    def test_the_settings_of_the_user_override_those_of_the_image(self) -> None:
        show = f'echo "$0|$A|$B|$C|$HOME|$(pwd)|$(id -u)" >/dev/stdout; {IDLE}'
        image = self.registry.publish("settings:1", "busybox", Entrypoint=["/bin/sh", "-c", show], Cmd=["image"],
                                      Env=["A=image", "B=image"], WorkingDir="/in/no/layer", Volumes={"/var/run/state": {}})
        variables = Path(self.env.folder, "app.env")
        variables.write_bytes('\ufeff# saved on Windows\r\nexport B = "two words" # note\r\n\r\nC=#1\r\nd.e=1'.encode())
        self.launch(103, image, "--env-file", str(variables))
        self.assertIn("image|image|two words|#1|/root|/in/no/layer|0\n", self.log(103))
        self.assertIn("mp=/run/state", self.config("lxc", 103)["mp0"])

        self.atoll("set", "app103", "--env", "A=own", "--env", "C=", "--delete-env", "B", "--command", "'my own'",
                   "--user", "busybox", "--workdir", "/new")
        self.atoll("reboot", "app103")
        self.assertIn(f"my own|own|image||/home/busybox|/new|{USER_ID}\n", self.log(103))
        self.assertEqual(self.config("lxc", 103)["env"], "C=\0d.e=1\0A=own")
        for output in ("table", "yaml"):
            self.assertRegex(self.atoll("show", "app103", "-o", output), r"C=\\+0d.e=1\\+0A=own")
        self.atoll("set", "app103", "--user", "nobody")
        self.assertIn("no user or group 'nobody'", self.atoll("reboot", "app103", code=1))
        variables.write_text("A=1\nB='open\n")
        self.assertRegex(self.atoll("set", "app103", "--env-file", str(variables), code=2), r"app.env\D+2")

    def test_a_restart_backs_off_counts_notifies_and_ends_with_a_stop(self) -> None:
        self.launch(104, self.script("crash:1", "sleep 1; exit 3"), "--restart", "on-failure")
        self.await_notification("Container 104")
        self.env.wait_restarted(self.env.kill("compute-agent"))
        self.await_status(104, restarts=3, qmpstatus="restarting", exitcode=3)
        times = [time.mktime(time.strptime(text, "%Y-%m-%d %H:%M:%S")) for text in re.findall(r"atoll (.*)\]", self.log(104))]
        self.assertGreaterEqual(times[6] - times[5], 4)
        self.atoll("stop", "app104")
        starts = self.log(104).count("started")
        time.sleep(10)
        self.assertEqual((self.log(104).count("started"), self.status("lxc", 104)["status"]), (starts, "stopped"))
        self.assertEqual(sum("Container 104" in title for title in self.notifications), 1)

    def test_health_follows_the_check_and_a_shutdown_has_its_timeout(self) -> None:
        self.launch(105, self.script("deaf:1", "touch /well; exec sleep 1000"), "--stop-timeout", "1", "--restart", "always",
                    "--healthcheck", "echo no%2C not well; test -e /well,interval=1,retries=2")
        self.await_status(105, health="healthy")
        self.inside(105, "rm /well")
        self.await_status(105, health="unhealthy")
        self.assertIn("] unhealthy: no, not well\n", self.log(105))
        self.atoll("shutdown", "app105")
        time.sleep(3)
        self.assertEqual(self.status("lxc", 105)["status"], "stopped")

    def test_high_availability_takes_an_early_end_for_a_failed_start(self) -> None:
        self.launch(106, self.script("early:1", "sleep 2; exit 3"), "--start", "0")
        self.rest.post("/cluster/ha/resources", sid="ct:106", state="started")
        self.await_ha(106, "error")
        self.assertLess(self.log(106).count("started"), 6)


class Updates(ApplicationCase):
    BREAKS = "echo damaged >/data/appendonlydir/appendonly.aof.manifest; echo 'migration failed'; "

    def launch_redis(self, vmid: int, tag: str, *options: str) -> str:
        image = self.registry.publish(f"redis:{tag}", "redis", {"version": b"1"})
        self.launch(vmid, image, "--env", "OWN=kept", *options)
        self.await_status(vmid, health="healthy")
        self.inside(vmid, "redis-cli set answer 42")
        return image

    def assert_runs(self, vmid: int, version: str, volumes: int) -> None:
        self.await_status(vmid, health="healthy")
        self.assertEqual(self.inside(vmid, "cat /version; echo; redis-cli get answer"), f"{version}\n42")
        self.assertEqual([key for key in self.config("lxc", vmid) if key.startswith(("unused", "lock"))], [])
        self.assertEqual((len(self.volumes("local", vmid=vmid)), len(self.snapshots(vmid))), (volumes, int(volumes > 2)))

    def test_an_update_follows_the_tag_and_keeps_the_rest(self) -> None:
        self.launch_redis(110, "7")
        self.assertEqual(self.inside(110, "stat -c '%u %a' /data; ls /data"), f"{USER_ID} 700\nappendonlydir")
        self.assertIn("already has the newest image", self.atoll("update", "app110"))
        self.assertEqual(json.loads(self.atoll("list", "--outdated", "-o", "json")), [])
        before = self.config("lxc", 110)
        for version in ("2", "3"):
            variables = ["PATH=/usr/local/bin:/usr/bin:/bin", f"NEW={version}"]
            self.registry.publish("redis:7", "redis", {"version": version.encode()}, Env=variables)
            self.assertEqual([row["vmid"] for row in json.loads(self.atoll("list", "--outdated", "-o", "json"))], [110])
            preview = self.rest.post(self.env.path("lxc", 110, "update"), preview=1)
            self.assertEqual([item["name"] for item in preview["lost"]], self.snapshots(110))
            self.atoll("update", "app110", "--ready-after", "1", "--ready-port", "6379")
            self.assert_runs(110, version, 3)
        after = self.config("lxc", 110)
        self.assertEqual([after[key] for key in ("mp0", "net0", "env")], [before[key] for key in ("mp0", "net0", "env")])
        self.assertEqual(self.inside(110, "echo $OWN $NEW"), "kept 3")
        self.atoll("rollback", "app110", self.snapshots(110)[0], "--start")
        self.assertEqual(self.inside(110, "cat /version"), "2")

    def test_a_broken_image_is_taken_back_with_the_data(self) -> None:
        image = self.launch_redis(111, "good")
        failing = {"Test": ["CMD", "false"], "Interval": 10**9, "Retries": 2}
        for cause, script, settings in (("exit code 7", "exit 7", {}), ("it has stopped", "sleep 2", {}),
                                        ("health check fails", IDLE, {"Healthcheck": failing})):
            with self.subTest(cause):
                broken = self.registry.publish("redis:broken", "redis", Cmd=["sh", "-c", self.BREAKS + script],
                                               Volumes={"/data": {}, "/more": {}}, **settings)
                upid = self.rest.post(self.env.path("lxc", 111, "update"), image=broken)
                with self.assertRaisesRegex(TaskError, f"{cause}; the update was rolled back"):
                    self.rest.wait(upid, 120)
                self.assertIn("| migration failed", self.atoll("task", "log", upid))
                self.assert_runs(111, "1", 2)
                self.assertEqual(self.status("lxc", 111)["image"], image)
        self.await_notification("update of CT 111")

    def test_a_kill_at_any_step_leaves_one_version_running(self) -> None:
        self.launch_redis(112, "old")
        good = self.registry.publish("redis:new", "redis", {"version": b"2"})
        broken = self.registry.publish("redis:bad", "redis", Cmd=["sh", "-c", self.BREAKS + "exit 1"])
        armed = Path(self.env.node.state_dir, "compute-agent", "crash-at")
        early = ("locked", "filled", "stopped", "disk", "taken", "switched\nct-update-disk", "changed\nct-update-rolled-back")
        late = ("worked", "rolled-back", "restarted", "removed", "settled")
        for image, step in (*((good, step) for step in early), *((broken, step) for step in late), (good, "worked")):
            with self.subTest(image=image, step=step):
                armed.write_text(f"ct-update-{step}\n")
                with self.assertRaises(TaskError):
                    self.task("lxc/112/update", image=image, **{"ready-after": 0})
                wait_for_api("the repair", 120, lambda: "lock" not in self.config("lxc", 112), 0.2)
                self.assertEqual(armed.read_text().split() if armed.exists() else [], [])
                self.assert_runs(112, *(("2", 3) if (image, step) == (good, "worked") else ("1", 2)))

    def test_high_availability_waits_for_an_update(self) -> None:
        self.launch_redis(113, "ha")
        self.rest.post("/cluster/ha/resources", sid="ct:113", state="started")
        self.await_ha(113, "started")
        self.atoll("update", "app113", "--image", self.registry.publish("redis:ha2", "redis", {"version": b"2"}))
        self.assert_runs(113, "2", 3)
        self.assertEqual([row["status"] for row in self.rest.get(self.env.path("tasks"), typefilter="vzstart", vmid=113)
                          if row.get("status", "OK") != "OK"], [])

    def test_a_schedule_updates_and_needs_the_host_privilege(self) -> None:
        self.launch_redis(114, "daily")
        tenant = self.client("tenant@pve", ("/vms/114", "PVEVMAdmin"), ("/storage/local", "PVEDatastoreUser"))
        self.refused(403, "Sys.Modify", tenant.put, self.env.path("lxc", 114, "config"), **{"update-schedule": "daily"})
        self.refused(403, "Sys.AccessNetwork", tenant.post, self.env.path("lxc", 114, "update"), image="127.0.0.1:5000/other:1")
        self.registry.publish("redis:daily", "redis", {"version": b"2"})
        self.atoll("set", "app114", "--update-schedule", "*:*")
        wait_for_api("the update", 180, lambda: self.snapshots(114) and "lock" not in self.config("lxc", 114), 1)
        self.atoll("set", "app114", "--delete", "update-schedule")
        self.assert_runs(114, "2", 3)

    def test_another_container_is_updated_by_a_command(self) -> None:
        self.env.make_ct(115, rootfs="local:0.1")
        self.assertIn("no application with a recorded image", self.atoll("update", "ct115", code=1))
        self.assertIn("| done", self.atoll("update", "ct115", "--run", "echo 2 >/version; echo done", "--ready-after", "0"))
        for cause, *options in (("exit code 9", "echo 3 >/version; exit 9"),
                                ("ready-command", "echo 3 >/version", "--reboot", "--ready-command", "grep 2 /version",
                                 "--ready-when", "running", "--ready-timeout", "2")):
            self.assertRegex(self.atoll("update", "ct115", "--run", *options, code=1), f"{cause}.*rolled back")
            self.assertEqual((self.inside(115, "cat /version"), len(self.snapshots(115))), ("2", 1))


if __name__ == "__main__":
    unittest.main(verbosity=2)
