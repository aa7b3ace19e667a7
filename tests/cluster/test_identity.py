#!/usr/bin/python3
"""Three nodes act as one: for second factors, the limits of pools, scheduled synchronisations and the audit log."""
import json
import os
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import support_path  # noqa: F401
from support.identity import PASSWORD, previous_totp_code, totp_code
from support.rest import ApiError, Rest, TaskError
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_for_api

LIMIT_S = 120  # only ends a wait that would never end
PERIOD_S = 5
USER = "anna@pve"


class Identity(unittest.TestCase):
    testbed: Testbed

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = Testbed("ident" + os.urandom(2).hex())
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(3)
        cls.testbed.make_cluster()

    def log_in(self, node: int, **params: str) -> Any:
        """Returns None if the node refuses."""
        rest = self.testbed.rest(node)
        rest.token = rest.ticket = None
        try:
            return rest.post("/access/ticket", username=USER, **params)
        except ApiError as error:
            self.assertEqual(error.status, 401, error)
            return None

    def test_a_code_works_once_in_the_whole_cluster(self) -> None:
        self.testbed.rest(1).post("/access/users", userid=USER, password=PASSWORD)
        uri = json.loads(self.testbed.atoll(1, "access", "factor", "create", USER, "--type", "totp").stdout)["challenge"]
        admin = self.testbed.rest(1)
        admin.token = None
        admin.login(USER, PASSWORD)
        admin.post(f"/access/tfa/{USER}", type="totp", totp=uri, value=previous_totp_code(uri), password=PASSWORD)
        for node in (1, 2, 3):
            challenge = wait_for_api("the factor", LIMIT_S, lambda: (reply := self.log_in(node, password=PASSWORD) or {})
                                     and reply["NeedTFA"] and reply["ticket"])
        self.assertIn("cap", self.log_in(1, password=f"totp:{totp_code(uri)}", **{"tfa-challenge": challenge}))
        code = totp_code(uri, 1)
        with ThreadPoolExecutor(6) as pool:
            replies = list(pool.map(lambda node: self.log_in(node, password=PASSWORD, otp=code), (1, 2, 3) * 2))
        self.assertEqual(sum(reply is not None for reply in replies), 1)

    def test_creations_on_all_nodes_share_one_limit(self) -> None:
        self.testbed.rest(1).post("/pools", poolid="team", **{"max-memory": 256})
        for node in (2, 3):
            wait_for_api("the pool", LIMIT_S, lambda: self.testbed.rest(node).get("/pools/team"))

        def create(number: int) -> bool:
            rest: Rest = self.testbed.rest(number % 3 + 1)
            try:
                return bool(rest.wait(rest.post(f"/nodes/n{number % 3 + 1}/qemu", vmid=100 + number, pool="team", memory=64)))
            except (ApiError, TaskError) as error:
                self.assertIn("max-memory", str(error))
                return False
        with ThreadPoolExecutor(12) as pool:
            created = sum(pool.map(create, range(12)))
        self.assertIn(created, range(1, 5))

    def test_one_node_runs_a_job(self) -> None:
        rest = self.testbed.rest(1)
        rest.post("/access/domains", realm="corp", type="ldap", server1="127.0.0.1", base_dn="dc=example", user_attr="uid")
        rest.post("/cluster/jobs/realm-sync/often", realm="corp", scope="both", schedule=f"*:*:0/{PERIOD_S}")
        self.addCleanup(rest.delete, "/cluster/jobs/realm-sync/often")

        def periods() -> list[int]:
            return [task["starttime"] // PERIOD_S for node in (1, 2, 3)
                    for task in rest.get(f"/nodes/n{node}/tasks", typefilter="auth-realm-sync", source="all")]
        found = wait_for_api("four runs", LIMIT_S, lambda: (found := periods())[3:] and found, 1)
        self.assertGreaterEqual(len(set(found)), 3, found)

    def test_the_audit_log_has_all_nodes_and_names_a_missing_one(self) -> None:
        for node in (1, 2, 3):
            self.testbed.rest(node).post("/access/groups", groupid=f"made-on-{node}")
        rest = self.testbed.rest(1)
        wait_for_api("all entries", LIMIT_S, lambda: {row["node"] for row in rest.get("/access/audit", search="made-on")}
                     == {"n1", "n2", "n3"})
        self.testbed.power_off(3)
        self.addCleanup(self.testbed.power_on, 3)
        done = self.testbed.atoll(1, "access", "audit-log", "--search", "made-on")
        self.assertEqual({row["node"] for row in json.loads(done.stdout)}, {"n1", "n2"})
        self.assertIn("node n3 are missing", done.stderr)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
