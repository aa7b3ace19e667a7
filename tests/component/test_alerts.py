#!/usr/bin/python3
"""The health in /metrics of a real node, and the alert rules and the dashboard that use it. promtool checks all three."""
import json
import re
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support.commands import run
from support.node import NodeEnv
from support.paths import TOP
from support.wait import wait_for_api

LIMIT_S = 120
RULES = Path(TOP, "deploy", "monitoring", "alerts.yml")
DASHBOARD = RULES.with_name("dashboard.json")
# A standalone node has no witness and no replica.
OF_CLUSTERS = {"atoll_cluster_witness_up", "atoll_replication_lag_seconds"}


class Alerts(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)

    def scrape(self) -> str:
        link = self.env.rest.connect()
        try:
            link.request("GET", "/metrics", headers={"Authorization": "Bearer " + self.env.token})
            return link.getresponse().read().decode()
        finally:
            link.close()

    def wait_for_line(self, pattern: str) -> None:
        wait_for_api(pattern, LIMIT_S, lambda: re.search(f"^{pattern}$", self.scrape(), re.M), 0.5)

    def test_the_rules_fire_in_their_cases(self) -> None:
        run("promtool", "check", "rules", str(RULES))
        run("promtool", "test", "rules", str(Path(__file__).with_name("alert_cases.yml")))

    def test_the_queries_of_the_dashboard_are_valid(self) -> None:
        queries = [target["expr"] for panel in json.loads(DASHBOARD.read_bytes())["panels"] for target in panel["targets"]]
        rules = [{"record": f"panel{number}", "expr": query} for number, query in enumerate(queries)]
        file = Path(self.env.folder, "panels.yml")
        file.write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}), encoding="utf-8")
        self.assertIn(f"{len(queries)} rules found", run("promtool", "check", "rules", str(file)))

    def test_a_node_reports_its_risks_under_the_names_that_the_rules_use(self) -> None:
        env, rest = self.env, self.env.rest
        rest.post("/storage", storage="saved", type="dir", path=Path(env.node.state_dir, "saved"), content="backup")
        rest.wait(rest.post(env.path("qemu"), vmid=100, name="web", memory=64, net0="virtio,bridge=vmbr0", start=1))
        self.wait_for_line('atoll_guest_backup_covered{id="qemu/100"} 0')
        self.wait_for_line('atoll_cluster_quorate{id="cluster"} 1')
        self.assertEqual(set(re.findall(r"^atoll_service_up\{.*\} (\d)$", self.scrape(), re.M)), {"1"})

        rest.post("/cluster/backup", id="nightly", schedule="2200-01-01", storage="saved", vmid=100, script="/absent",
                  **{"notification-mode": "legacy-sendmail"})
        rest.post("/cluster/backup/nightly/run")
        rest.post("/cluster/ha/resources", sid="vm:100")
        env.atoll("store", "put", "replication.cfg", "/dev/stdin", text_in="local: 100-0\n\ttarget gone\n")
        for line in ('atoll_guest_backup_covered{id="qemu/100"} 1', 'atoll_backup_job_success{id="job/nightly",.*} 0',
                     'atoll_guest_ha_state{id="qemu/100",state="started"} 1', "atoll_replication_failures{.*} [1-9]",
                     "atoll_guest_disk_read_bytes_total{.*", "atoll_storage_size_bytes{.*"):
            self.wait_for_line(line)
        text = self.scrape()
        run("promtool", "check", "metrics", text_in=text)
        used = set(re.findall(r"atoll_\w+", RULES.read_text("utf-8") + DASHBOARD.read_text("utf-8")))
        used.remove("atoll_warning")  # test_warnings.py causes one
        self.assertEqual(used - set(re.findall(r"^atoll_\w+", text, re.M)), OF_CLUSTERS)
        rest.post(f"/cluster/ha/nodes/{env.name}/maintenance")
        self.wait_for_line("atoll_node_maintenance{.*} 1")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
