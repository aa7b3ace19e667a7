#!/usr/bin/python3
"""The settings, services, journal and packages of a node, with the real journald, systemd and APT in its namespaces."""
import json
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import support_path  # noqa: F401
from support.cli import atoll_command
from support.host import HostEnv
from support.paths import binary
from support.rest import ADMIN, ApiError, Rest, TaskError
from support.wait import wait_for

LISTEN = """import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", 9))
print("ready", flush=True)
print(s.recv(200).hex())
"""
LOCK_LISTS = """import fcntl, os, time
fcntl.lockf(os.open("/var/lib/apt/lists/lock", os.O_RDWR | os.O_CREAT), fcntl.LOCK_EX)
print("locked", flush=True)
while not os.path.exists("/etc/unlock"):
    time.sleep(0.1)
"""


class Host(unittest.TestCase):
    env: HostEnv
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = HostEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest

    def refused(self, text: str, call: Callable[..., Any], path: str, /, **params: Any) -> None:
        with self.assertRaises(ApiError) as caught:
            call(self.env.path(path), **params)
        self.assertIn(text, f"{caught.exception} {caught.exception.errors}")

    def test_the_cluster_lists_its_subpaths(self) -> None:
        self.assertLessEqual({"ha", "resources", "sdn"}, {row["name"] for row in self.env.rest.get("/cluster")})

    def test_more_calls_than_processes_all_get_an_answer(self) -> None:
        with ThreadPoolExecutor(60) as pool:
            answers = list(pool.map(lambda _: self.rest.get(self.env.path("hosts"))["digest"], range(60)))
        self.assertEqual(answers, answers[:1] * 60)

    def test_hosts_keeps_the_node_and_refuses_bad_lines(self) -> None:
        old = self.rest.get(self.env.path("hosts"))
        self.refused("line 4: 'nas'", self.rest.post, "hosts", data=old["data"] + "nas 10.0.0.5\n")
        self.refused("control character", self.rest.post, "hosts", data=old["data"] + "10.0.0.5 nas # \x1b[2J\n")
        self.refused("must keep", self.rest.post, "hosts", data=f"127.0.1.1 {self.env.name}\n")
        self.rest.post(self.env.path("hosts"), data=old["data"] + "10.0.0.5 nas # $(x) %s\r\n", digest=old["digest"])
        self.assertEqual((self.env.etc / "hosts").read_text(), old["data"] + "10.0.0.5 nas # $(x) %s\n")
        self.refused("modified", self.rest.post, "hosts", **old)

    def test_dns_and_time_zone(self) -> None:
        resolver = self.env.etc / "resolv.conf"
        resolver.write_text("domain old\nnameserver 127.0.0.9\nnameserver 127.0.0.8\noptions ndots:2\n")
        self.rest.put(self.env.path("dns"), search="example.org", dns2="127.0.0.2")
        self.assertEqual(resolver.read_text(), "search example.org\nnameserver 127.0.0.2\noptions ndots:2\n")
        self.refused("search", self.rest.put, "dns", search="a\nnameserver 127.0.0.3")
        self.rest.put(self.env.path("time"), timezone="Asia/Seoul")
        clock = self.rest.get(self.env.path("time"))
        self.assertEqual((clock["timezone"], clock["localtime"] - clock["time"]), ("Asia/Seoul", 9 * 3600))
        for zone in ("Asia", "Mars/Base", "../../../etc/passwd", "leapseconds"):
            self.refused("timezone", self.rest.put, "time", timezone=zone)

    def test_configuration_and_report(self) -> None:
        path = self.env.path("config")
        self.rest.put(path, description="rack 4\nswordfish", acmedomain1="a.example.org", **{"startall-onboot-delay": 7})
        config = self.rest.get(path)
        self.assertEqual(config["description"].strip(), "rack 4\nswordfish")
        self.assertEqual(set(self.rest.get(path, property="acmedomain1")), {"acmedomain1", "digest"})
        self.refused("unknown option 'odd'", self.rest.put, "config", delete="odd")
        self.rest.put(path, delete="acmedomain1", digest=config["digest"])
        self.refused("modified", self.rest.put, "config", description="x", digest=config["digest"])
        pvenode = (binary("pvenode"), "config")
        self.env.run(*pvenode, "set", "--location", "latitude=1.5,longitude=2", "--run-dir", self.env.node.run_dir)
        shown = self.env.run(*pvenode, "get", "--run-dir", self.env.node.run_dir).stdout
        self.assertEqual(("acmedomain1" in shown, "location: latitude=1.5" in shown), (False, True))
        self.env.store_put(f"nodes/{self.env.name}/qemu-server/100.conf", "cipassword: swordfish\ncores: 3\n")
        report = self.rest.get(self.env.path("report"))
        for text in ("cores: 3", "startall-onboot-delay: 7", self.env.node.address, "service api-gateway: running"):
            self.assertIn(text, report)
        self.assertNotIn("swordfish", report)
        self.assertNotIn(self.env.node.address, self.rest.get(self.env.path("report"), **{"hide-addresses": 1}))
        self.assertIn("journal", [row["name"] for row in self.rest.get(self.env.path())])

    def test_a_batch_is_checked_first_and_reports_each_call(self) -> None:
        rest = Rest(self.env.node.url, self.env.ca)
        rest.login(ADMIN, self.env.password)
        calls = [{"method": "PUT", "path": "config", "args": {"ballooning-target": 80, "description": "batch"}},
                 {"method": "GET", "path": "services/odd/state"}, {"method": "GET", "path": "/config"}]
        self.refused("command 4: the API has no such", rest.post, "execute",
                     commands=json.dumps([*calls, {**calls[0], "path": "x"}]))
        self.refused("not shell commands", rest.post, "execute", commands='[{"command": "ls"}]')
        self.assertNotIn("batch", self.rest.get(self.env.path("config")).get("description", ""))
        done, failed, read = rest.post(self.env.path("execute"), commands=json.dumps(calls))
        self.assertEqual((done["status"], failed["status"], read["data"]["description"].strip()), (200, 400, "batch"))
        self.assertIn(f"PUT /nodes/{self.env.name}/config", self.env.log_text("api-gateway"))

    def test_a_running_node_wakes_another(self) -> None:
        with self.assertRaisesRegex(ApiError, "no MAC address"):
            self.rest.post("/nodes/sleeper/wakeonlan")
        self.env.store_put("nodes/sleeper/config",
                           "wakeonlan: 02:00:00:00:00:AB,bind-interface=lo,broadcast-address=127.255.255.255\n")
        log = self.env.spawn("python3", "-c", LISTEN)
        wait_for("the listener", 20, log.read_text)
        self.assertEqual(self.rest.post("/nodes/sleeper/wakeonlan"), "02:00:00:00:00:AB")
        wait_for("the packet", 20, lambda: "ff" * 6 + "0200000000ab" * 16 in log.read_text())

    def service(self, name: str, verb: str) -> str:
        self.rest.wait(self.rest.post(self.env.path("services", name, verb)))
        return str(self.rest.get(self.env.path("services", name, "state"))["state"])

    def test_services_of_runit(self) -> None:
        self.assertEqual(self.service("pvescheduler", "stop"), "dead")
        self.assertEqual(self.service("backup-agent", "start"), "running")
        old = self.env.pid("compute-agent")
        self.env.atoll("node", "service", "restart", self.env.name, "compute-agent", "--no-follow")
        self.env.wait_restarted({"compute-agent": old}, 60)
        self.refused("could not start pveproxy again", self.rest.post, "services/pveproxy/stop")
        self.refused("no service 'odd'", self.rest.post, "services/odd/start")

    def test_services_of_systemd(self) -> None:
        self.env.start_systemd({"cron": "/bin/sleep 600", "postfix": "/bin/no-such-program"})
        wait_for("systemd", 20, lambda: self.rest.get(self.env.path("services/cron/state"))["state"] == "dead", 0.2)
        self.assertEqual([self.service("cron", verb) for verb in ("start", "reload", "stop")], ["running", "running", "dead"])
        with self.assertRaisesRegex(TaskError, "reports 'failed' for postfix"):
            self.service("postfix", "start")
        self.refused("not installed", self.rest.post, "services/ksmtuned/start")

    def test_journal_pages_filters_and_follows(self) -> None:
        self.env.start_journal()

        def log(text: str, name: str = "atoll-ha-crm") -> None:
            self.env.run("systemd-cat", "-t", name, text_in=text)

        def read(**params: Any) -> tuple[str, list[str], str]:
            first, *lines, last = self.rest.get(self.env.path("journal"), **{"unit": "ha-crm", **params}) or ["", ""]
            return first, [line.split(": ", 1)[1] for line in lines], last

        log("other\n", "cron")
        log("<6>one\n<3>two\n<6>three\x1b[2J!\n<4>four\n")
        wait_for("the entries", 20, lambda: len(read()[1]) == 4)
        first, lines, last = read(lastentries=2)
        self.assertEqual(lines, ["three [2J!", "four"])
        self.assertEqual(read(endcursor=first)[1], ["one", "two"])
        self.assertEqual(read(startcursor=last), (last, [], last))
        self.assertEqual(read(priority="4")[1], ["two", "four"])
        self.assertEqual(read(priority="4..6", search="O")[1], ["one", "four"])
        self.assertEqual(read(unit=None, service="cr?n")[1], ["other"])
        self.assertEqual(read(until=1000)[1], [])
        self.refused("startcursor", self.rest.get, "journal", startcursor="odd")
        rows = self.rest.get(self.env.path("syslog"), service="pve-ha-crm", start=1, limit=1, since="2020-01-01")
        self.assertEqual([(row["n"], row["t"][-3:]) for row in rows], [(2, "two")])
        output = self.env.spawn(*atoll_command(self.env.node.run_dir, "node", "journal", "--unit", "ha-crm", "--follow"))
        wait_for("the old entries", 20, lambda: "four" in output.read_text())
        log("five\n")
        wait_for("the new entry", 20, lambda: "five" in output.read_text())
        self.assertEqual(len(output.read_text().splitlines()), 5)

    def test_updates_are_listed_and_installed(self) -> None:
        path = self.env.path("apt/update")
        self.env.install_package("1.0")
        self.env.publish_package("2.0")
        self.assertEqual(self.rest.get(path), [])
        holder = self.env.spawn("python3", "-c", LOCK_LISTS)
        wait_for("the lock", 20, lambda: "locked" in holder.read_text())
        upid = self.rest.post(path)
        wait_for("the wait", 20, lambda: "waiting for the other" in str(self.rest.get(self.env.path(f"tasks/{upid}/log"))))
        (self.env.etc / "unlock").touch()
        self.rest.wait(upid)
        [row] = self.rest.get(path)
        self.assertEqual([row[key] for key in ("Package", "OldVersion", "Version", "Title", "Section", "Arch")],
                         ["demo", "1.0", "2.0", "A demo", "misc", "all"])
        self.refused("may have none", self.rest.get, "apt/changelog", name="demo")
        (self.env.etc / "d/demo").mkdir(parents=True)
        (self.env.etc / "d/demo/demo_2.0").write_text("demo (2.0) stable\n")
        (self.env.etc / "apt/apt.conf.d/changes").write_text(
            'Acquire::Changelogs::URI::Origin::Demo "copy:/etc/@CHANGEPATH@";')
        self.env.run("sh", "-c", f"cd {self.env.folder}/repository && "
                     "printf 'Origin: Demo\\nDate: %s\\nSHA256:\\n %s %s Packages\\n' "
                     '"$(date -Ru)" $(sha256sum <Packages | cut -c-64) $(wc -c <Packages) >Release')
        self.rest.wait(self.rest.post(path))
        self.assertIn("demo (2.0)", self.rest.get(self.env.path("apt/changelog"), name="demo", version="2.0"))
        self.env.atoll("node", "update", "install", self.env.name)
        self.assertEqual(((self.env.etc / "demo").read_text(), self.rest.get(path)), ("2.0", []))
        self.assertIn("RunningKernel", self.rest.get(self.env.path("apt/versions"))[0])

    def test_repositories_keep_their_other_lines(self) -> None:
        path, folder = self.env.path("apt/repositories"), self.env.etc / "apt/sources.list.d"
        texts = {"a.list": "# mine\n# deb [arch=amd64] http://me:swordfish@127.0.0.1/debian bookworm-security main\n",
                 "b.sources": "# theirs\nTypes: deb\nURIs: http://127.0.0.1/debian\nSuites: trixie\n"
                              "Components: main\n contrib\n",
                 "c.list": "dep http://127.0.0.1/ x y\n"}
        self.addCleanup(lambda: [file.unlink() for file in folder.glob("[abc]*")])
        for name, text in texts.items():
            (folder / name).write_text(text)
        found = self.rest.get(path)
        self.assertNotIn("swordfish", str(found))
        self.assertEqual(found["files"][1]["repositories"][0]["Components"], ["main", "contrib"])
        self.assertEqual(([row["path"][-6:] for row in found["errors"]], len(found["infos"])), (["c.list"], 1))
        self.assertEqual([row.get("status") for row in found["standard-repos"]], [None, None, 0, None, None])
        self.rest.put(path, handle="debian-security", digest=found["digest"])
        self.assertEqual((folder / "a.list").read_text(), texts["a.list"].replace("# deb", "deb"))
        entry = {"path": "/etc/apt/sources.list.d/b.sources", "index": 0, "enabled": 0}
        self.refused("modified", self.rest.post, "apt/repositories", **entry, digest=found["digest"])
        self.refused("not a readable list", self.rest.post, "apt/repositories", **{**entry, "path": "/etc/hosts"})
        self.rest.post(path, **entry)
        self.assertEqual((folder / "b.sources").read_text(), texts["b.sources"].replace("Types", "Enabled: no\nTypes"))
        self.rest.put(path, handle="debian-backports")
        self.assertEqual(self.rest.get(path)["standard-repos"][3]["status"], 1)

    def test_only_an_archive_of_debian_counts_as_its_repository(self) -> None:
        path, file = self.env.path("apt/repositories"), self.env.etc / "apt/sources.list.d/mirror.list"
        release = self.env.etc.parent / "var/lib/apt/lists/127.0.0.1_pub_debian_dists_bookworm_InRelease"
        file.write_text("deb http://127.0.0.1/pub/debian bookworm main\n")
        self.addCleanup(file.unlink)
        for origin, status in (("Docker", None), ("Debian", 1)):
            release.write_text(f"Origin: {origin}\n")
            self.assertEqual(self.rest.get(path)["standard-repos"][0].get("status"), status)
        self.addCleanup(release.unlink)
        for _ in range(2):
            self.rest.put(path, handle="debian-contrib")
        self.assertEqual(file.read_text(), "deb http://127.0.0.1/pub/debian bookworm main contrib\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
