#!/usr/bin/python3
"""The events of a real node: server-sent events, the command line, and the ZeroMQ publisher with its examples."""
import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import zmq.auth

import support_path  # noqa: F401
from support.cli import atoll_command
from support.deploy import guests
from support.events import Subscriber, subscribe
from support.node import NodeEnv
from support.paths import TOP, binary
from support.rest import ApiError, Rest
from support.wait import wait_for, wait_for_api

PASSWORD = "a long password"


class Events(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv(extra={"compute-agent": ["--driver", "fake", "--lxc-driver", "fake"]})
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def create_vm(self, vmid: int) -> str:
        upid = self.rest.post(self.env.path("qemu"), vmid=vmid, name=f"vm{vmid}", memory=64)
        self.rest.wait(upid)
        return upid

    def log_in(self, user: str) -> Rest:
        self.rest.post("/access/users", userid=user, password=PASSWORD)
        rest = Rest(self.env.node.url, self.env.ca)
        rest.login(user, PASSWORD)
        return rest

    def start(self, name: str, *command: str, **environment: str) -> tuple[subprocess.Popen[bytes], Path]:
        """Starts a program, and returns the file with its output."""
        with open(self.folder / name, "wb") as output:
            process = subprocess.Popen(command, stdout=output, stderr=output, env={**os.environ, **environment})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process, self.folder / name

    def expect_text(self, output: Path, text: str) -> None:
        wait_for(f"'{text}' in the output of {output.name}", 60, lambda: text in output.read_text())

    def test_the_life_of_a_guest_over_both_protocols(self) -> None:
        curl = subprocess.Popen(["curl", "-sN", "--http2", "--noproxy", "*", "--cacert", self.env.ca, "-H",
                                 "Authorization: PVEAPIToken=" + self.env.token, "-D", self.folder / "head",
                                 self.env.node.url + "/api2/json/cluster/events"], stdout=subprocess.PIPE)
        self.addCleanup(curl.wait)
        self.addCleanup(curl.kill)
        streams = [subscribe(self.rest), Subscriber(curl.stdout)]
        only_tasks = subscribe(self.rest, f"topic=task,ha&vmid=100,999&node={self.env.name}")
        self.create_vm(101)
        upid = self.create_vm(100)
        config = self.env.path("qemu", 100, "config")
        self.rest.put(config, tags="web", description="not in any event")
        self.rest.put(config, delete="tags")
        self.rest.wait(self.rest.post(self.env.path("qemu", 100, "status", "start")))
        for stream in streams:
            stream.expect("resource", id="qemu/100", type="qemu", vmid=100, node=self.env.name)
            self.assertNotIn("node", stream.expect("resource", id="qemu/100", tags="web"))
            stream.expect("resource", id="qemu/100", tags=None)
            stream.expect("resource", id="qemu/100", status="running")
            stream.expect("resource", lambda entry: "uptime" in entry, id=f"node/{self.env.name}")
            stream.expect("config", id=f"nodes/{self.env.name}/qemu-server/100.conf", vmid=100)
            stream.expect("task", upid=upid, status="OK")
            self.assertNotIn("not in any event", str(stream.entries))
        self.rest.wait(self.rest.delete(self.env.path("qemu", 101)))
        guests.make_storage(self.rest, self.env.node, self.env.quiet)
        streams[0].expect("resource", id="qemu/101", gone=1)
        streams[0].expect("resource", id=f"storage/{self.env.name}/local", type="storage")
        only_tasks.expect("task", upid=upid, status="OK")
        self.assertEqual({(name, entry["id"]) for name, entry in only_tasks.entries}, {("task", "100")})
        self.expect_text(self.folder / "head", "HTTP/2 200")

    def test_a_client_continues_after_its_last_id(self) -> None:
        first = self.rest.get("/cluster/events", wait=0)["id"]
        self.rest.post("/pools", poolid="before")
        answer = self.rest.get("/cluster/events", wait=20, since=first, topic="pool")
        self.assertEqual([event["data"][0]["id"] for event in answer["events"]], ["/pool/before"])
        self.rest.post("/pools", poolid="after")
        stream = subscribe(self.rest, f"topic=pool&since={first}", answer["id"])
        stream.expect("resource", id="/pool/after")
        self.assertEqual(len(stream.entries), 1)
        subscribe(self.rest, last_id="7f3a.1042").expect("reset", reason="restart")

    def test_bad_requests_name_the_parameter(self) -> None:
        for name, value in (("topic", "guest,weather"), ("vmid", "7"), ("since", "yesterday"), ("wait", "600")):
            with self.assertRaises(ApiError) as caught:
                self.rest.get("/cluster/events", **{name: value})
            self.assertEqual((caught.exception.status, list(caught.exception.errors)), (400, [name]))
        self.assertEqual(self.rest.raw("HEAD", "/cluster/events")[0], 200)

    def test_permissions_apply_and_follow_changes(self) -> None:
        for vmid in (200, 201):
            self.create_vm(vmid)
        ann = self.log_in("ann@pve")
        self.rest.put("/access/acl", path="/vms/200", users="ann@pve", roles="PVEAuditor")
        stream, admin = subscribe(ann), subscribe(self.rest)
        self.rest.put(self.env.path("qemu", 201, "config"), name="hidden")
        self.rest.put(self.env.path("qemu", 200, "config"), name="visible")
        stream.expect("resource", id="qemu/200", name="visible")
        stream.expect("config", vmid=200)
        self.assertEqual(stream.find("config", {"vmid": 201}) + stream.find("task", {}), [])
        self.rest.put("/access/acl", path="/vms/200", users="ann@pve", roles="PVEAuditor", delete=1)
        stream.expect("reset", reason="permissions")
        self.rest.put(self.env.path("qemu", 200, "config"), name="hidden")
        admin.expect("resource", id="qemu/200", name="hidden")
        with self.assertRaises(ApiError) as caught:
            ann.post("/cluster/events/keys/mine")
        self.assertEqual(caught.exception.status, 403)
        self.rest.put("/access/users/ann@pve", enable=0)
        stream.expect_end()
        self.assertNotIn("hidden", str(stream.entries))
        self.assertEqual(admin.find("reset", {}), [])

    def test_a_stream_with_a_ticket_outlasts_the_renewal_of_its_assertion(self) -> None:
        stream = subscribe(self.log_in("patient@pve"))
        self.rest.put("/access/acl", path="/vms/990", roles="PVEAuditor", users="patient@pve")
        stream.join(80)  # the gateway renews after a minute, at the end of a poll of 15 s
        self.assertTrue(stream.is_alive())
        self.create_vm(990)
        wait_for("an event of the new VM", 60, lambda: any(entry.get("id") == "qemu/990" for _, entry in stream.entries))

    def test_a_stream_ends_with_its_credential(self) -> None:
        bob = self.log_in("bob@pve")
        token = self.rest.post("/access/users/bob@pve/token/ci")
        by_ticket = subscribe(bob)
        by_token = subscribe(Rest(self.env.node.url, self.env.ca, f"{token['full-tokenid']}={token['value']}"))
        bob.delete("/access/ticket")
        by_ticket.expect_end()
        self.assertTrue(by_token.is_alive())
        self.rest.delete("/access/users/bob@pve/token/ci")
        by_token.expect_end()

    def test_the_command_line_follows(self) -> None:
        _, local = self.start("local", *atoll_command(self.env.node.run_dir, "events", "--follow", "--topic", "pool"))
        _, remote = self.start("remote", binary("atoll"), "events", "--topic", "pool", "--follow", "--host",
                               self.env.node.url, "--cacert", self.env.ca, ATOLL_TOKEN=self.env.token, no_proxy="*")
        for output in (local, remote):
            self.expect_text(output, "following events")
        self.rest.post("/pools", poolid="followed")
        for output in (local, remote):
            self.expect_text(output, "}}\n")
            line = json.loads(output.read_text().splitlines()[-1])
            self.assertEqual((line["event"], line["data"]["id"]), ("resource", "/pool/followed"))

    def test_zeromq_subscribers_need_a_key(self) -> None:
        endpoint = f"tcp://{self.env.node.address}:8098"
        program = str(self.folder / "subscribe-events")
        subprocess.run(["cc", "-Wall", "-o", program, f"{TOP}/tools/subscribe-events.c", "-lczmq"], check=True)
        # Each library reads the certificates that the other one has written.
        for_c, _ = zmq.auth.create_certificates(self.folder, "c")
        for_python = str(self.folder / "python.key")
        own = json.loads(self.env.atoll("events", "authorize", "in-c", "--load-cert", for_c, "--save-cert", for_c).stdout)
        public = zmq.auth.load_certificate(for_c)[0].decode()
        self.assertEqual((own["public-key"], "secret-key" in own), (public, False))
        self.env.atoll("events", "authorize", "in-python", "--save-cert", for_python)
        self.assertEqual(os.stat(for_python + "_secret").st_mode & 0o777, 0o600)
        for name, params in (("in-c", {}), ("twice", {"public-key": public}), ("odd", {"public-key": "#" * 40})):
            self.assertRaises(ApiError, self.rest.post, f"/cluster/events/keys/{name}", **params)
        listed = self.env.atoll("events", "list").stdout
        self.assertEqual([row["name"] for row in json.loads(listed)], ["in-c", "in-python"])
        _, in_c = self.start("c", program, endpoint, for_c)
        _, in_python = self.start("python", f"{TOP}/tools/subscribe-events.py", endpoint, for_python)
        for output in (in_c, in_python):
            self.expect_text(output, "subscribed")
        self.rest.post("/pools", poolid="published")
        for output in (in_c, in_python):
            self.expect_text(output, 'pool [{"id":"/pool/published"')
            self.assertNotIn("lost\n", output.read_text())
        self.env.atoll("events", "revoke", "in-c")
        self.expect_text(in_python, "lost\n")
        wait_for("the revoked key to be refused", 60, lambda: "unknown key" in self.env.log_text("config-store"))
        self.rest.post("/pools", poolid="later")
        self.expect_text(in_python, "/pool/later")
        self.assertNotIn("/pool/later", in_c.read_text())
        self.env.atoll("events", "revoke", "in-python")
        self.assertEqual(self.env.run("ss", "-Hltn", "sport = :8098").stdout, "")

    def test_a_refused_authorization_leaves_no_key_and_no_file(self) -> None:
        folder = self.folder / "refused"
        folder.mkdir()
        (folder / "taken_secret").write_text("kept")
        (folder / "short").write_text('curve\n    public-key = "short"\n')
        printed = json.loads(self.env.atoll("events", "authorize", "first").stdout)
        self.addCleanup(self.env.atoll, "events", "revoke", "first")
        self.assertEqual(zmq.curve_public(printed["secret-key"].encode()).decode(), printed["public-key"])
        for name, option, file, reason in (("second", "--save-cert", "taken", "taken_secret': File exists"),
                                           ("first", "--save-cert", "new", "already exists"),
                                           ("second", "--load-cert", "short", "not a ZeroMQ certificate"),
                                           ("second", "--load-cert", "absent", "No such file")):
            self.assertIn(reason, self.env.atoll("events", "authorize", name, option, str(folder / file), check=False).stderr)
        self.assertEqual(sorted(os.listdir(folder)), ["short", "taken_secret"])
        self.assertEqual((folder / "taken_secret").read_text(), "kept")
        self.assertEqual([row["name"] for row in self.rest.get("/cluster/events/keys")], ["first"])

    def test_restarts_are_events_or_marked(self) -> None:
        stream = subscribe(self.rest)
        old = self.env.kill("sdn-agent")
        stream.expect("service", service="sdn-agent", status="running", node=self.env.name)
        self.env.wait_restarted({**old, **self.env.kill("config-store")}, 60)
        stream.expect("reset", reason="restart")
        wait_for_api("a change", 60, lambda: self.rest.post("/pools", poolid="restarted") is None)
        stream.expect("resource", id="/pool/restarted")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
