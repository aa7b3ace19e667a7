#!/usr/bin/python3
"""Each warning appears once in the API, the status, /metrics and the targets, and ends by itself. Also `atoll doctor`."""
import base64
import json
import time
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support import inbox
from support.deploy import guests
from support.host import HostEnv
from support.rest import Rest
from support.servers import make_pair, start_inbox
from support.wait import wait_for

SMARTCTL = '#!/bin/sh\ncase "$*" in *scan*) echo \'{"devices":[{"name":"/dev/made-up"}]}\' ;; *) cat /etc/smart; false; esac\n'
DAY_S = 86400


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


if __name__ == "__main__":
    unittest.main(verbosity=2)
