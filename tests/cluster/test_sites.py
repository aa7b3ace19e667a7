#!/usr/bin/python3
"""One cluster shows and controls another: the link, the view, permissions, streams, moves and bulk actions."""
import base64
import hashlib
import json
import os
import re
import ssl
import tempfile
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.console import Command, Terminal
from support.paths import BUILD
from support.rest import ApiError, Rest, TaskError
from support.sites import LIMIT_S, SiteRest, fingerprint_of, link_sites, wait_for_status
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container
from support.wait import wait_for, wait_for_api

CT, VM, OTHER = "/nodes/n2/lxc/200", "/nodes/n2/qemu/100", "/nodes/n2/qemu/101"
GUEST_PRIVILEGES = ("VM.Audit", "VM.PowerMgmt", "VM.Console", "VM.Snapshot", "VM.Snapshot.Rollback", "VM.GuestAgent.Audit",
                    "VM.GuestAgent.Unrestricted")


def make_user(rest: Rest, name: str, *rules: tuple[str, str]) -> Rest:
    rest.post("/access/users", userid=f"{name}@pve")
    for path, role in rules:
        rest.put("/access/acl", path=path, roles=role, users=f"{name}@pve")
    client = Rest(rest.url, token=f"{name}@pve!cli=" + rest.post(f"/access/users/{name}@pve/token/cli", privsep=0)["value"])
    client.context = rest.context
    return client


class Sites(unittest.TestCase):
    testbed: Testbed
    home: Rest
    far: Rest
    view: SiteRest

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"sites{os.getpid()}")
        cls.addClassCleanup(testbed.down)
        testbed.up(2)
        testbed.upload_images()
        cls.home, cls.far = testbed.rest(1), testbed.rest(2)
        cls.view = SiteRest(cls.home)
        cls.far.context.check_hostname = False  # a case replaces the certificate
        cls.far.context.verify_mode = ssl.CERT_NONE
        cls.far.post("/pools", poolid="shop")
        testbed.make_ct(2, 200, pool="shop", cmode="shell", tags="web")
        for vmid in (100, 101):
            cls.far.wait(cls.far.post("/nodes/n2/qemu", vmid=vmid, name=f"far{vmid}", memory=64))
        assert cls.home.get("/sites") == [] and not testbed.node(1).is_running("atoll-site-agent")
        link_sites(testbed)

    def find(self, rest: Rest | None = None, **query: Any) -> list[str]:
        return sorted(f"{row['site']}:{row['id']}" for row in (rest or self.home).get("/cluster/sites/resources", **query))

    def assert_names_are_hidden(self, stranger: Rest) -> None:
        paths = ("/sites/{}/api/version", "/sites/{}/api/no/method", "/cluster/sites/resources?site={}",
                 "/cluster/sites/tasks?site={}")
        for verb, path in (*(("GET", path) for path in paths), ("POST", f"/sites/{{}}/api{VM}/status/start")):
            for site in ("b", "absent"):
                status, _, _, body = stranger.raw(verb, path.format(site))
                self.assertEqual((status, json.loads(body)["message"].strip()),
                                 (403, f"Permission check failed (/sites/{site}, Administrator)"), path)
            self.assertIn(b"site 'absent' does not exist", self.home.raw(verb, path.format("absent"))[3])

    def test_01_the_view_follows_the_site(self) -> None:
        self.assertEqual(self.find(type="vm"), ["b:lxc/200", "b:qemu/100", "b:qemu/101"])
        self.assertEqual(self.find(search="WEB running"), ["b:lxc/200"])
        page = json.loads(self.home.raw("GET", "/cluster/sites/resources?type=vm&limit=2")[3])
        self.assertEqual((len(page["data"]), page["total"]), (2, 3))
        self.far.put(f"{OTHER}/config", name="renamed")
        wait_for("the new name", 20, lambda: self.find(search="renamed") == ["b:qemu/101"])
        self.view.wait(self.view.post("/nodes/n2/qemu", vmid=102, description="a&b=c 한글"))
        self.assertEqual(self.far.get("/nodes/n2/qemu/102/config")["description"].strip(), "a&b=c 한글")
        wait_for("the new guest", 20, lambda: self.find(search="102", type="qemu"))
        self.assertEqual(self.view.delete("/nodes/n2/qemu/102", preview=1)["lost"][0]["vmid"], 102)
        self.assertIn('"lost"', self.testbed.atoll(1, "--site", "b", "vm", "delete", "102", "--preview").stdout)
        with self.assertRaisesRegex(ApiError, "preview"):
            self.view.post(f"{OTHER}/status/start", preview=1)
        self.testbed.atoll(1, "--site", "b", "vm", "delete", "102")
        wait_for("its removal", 20, lambda: not self.find(search="102", type="qemu"))
        wait_for("its task", 20, lambda: self.home.get("/cluster/sites/tasks", type="qmdestroy"))
        self.assertEqual([(row["user"], row["person"]) for row in self.far.get("/access/audit", search="qemu/102")],
                         [("site-a@pve!link", "root@pam")])
        wait_for("the updates", LIMIT_S,
                 lambda: {"updates" in row for row in self.home.get("/cluster/sites/updates")} == {True})
        with self.assertRaises(ApiError) as refusal:
            self.view.put(f"{VM}/config", cores="many")
        self.assertEqual((refusal.exception.status, list(refusal.exception.errors)), (400, ["cores"]))

    def test_02_uploads_downloads_and_consoles_pass(self) -> None:
        with tempfile.NamedTemporaryFile(dir="/var/tmp", suffix=".iso") as image:
            Path(image.name).write_bytes(content := os.urandom(9 << 20))
            self.view.wait(self.view.upload("n2", "local", "iso", image.name, name="page.iso"))
            upload = ("--site", "b", "storage", "upload", "--content", "iso", "--filename", image.name)
            self.testbed.atoll(1, *upload, "local")
            self.assertIn("nowhere", self.testbed.atoll(1, *upload, "nowhere", check=False).stderr)
        sums = self.testbed.exec(2, "sh", "-c", "sha256sum /srv/local/template/iso/*.iso").stdout
        self.assertEqual(sums.count(hashlib.sha256(content).hexdigest()), 2)

        with Terminal(self.home, f"/sites/b/api{CT}") as terminal:
            terminal.expect("#")
            terminal.type("seq 50000 >/numbers; cat /numbers; echo $((6 * 7))done\n")
            self.assertTrue(terminal.expect("42done").split()[-50001:-1] == [str(n + 1) for n in range(50000)])
        node = self.testbed.node(1)
        console = node.enter(node.program("atoll"), "--run-dir", node.run_dir, "--site", "b", "ct", "console", "200")
        with Command(console) as shell:
            shell.expect("#")
            shell.type("echo $((7 * 7))done\n")
            shell.expect("49done")

        self.view.wait(self.view.post("/nodes/n2/vzdump", vmid=200, storage="local"))
        volume = self.view.get("/nodes/n2/storage/local/content", content="backup")[0]["volid"]
        path = f"/nodes/n2/storage/local/file-restore/download?volume={volume}&filepath="
        status, _, headers, body = self.view.raw("GET", path + base64.b64encode(b"/numbers").decode())
        self.assertEqual((status, headers["Content-Type"], len(body.split())), (200, "application/octet-stream", 50000))
        self.assertEqual(self.view.raw("GET", path + base64.b64encode(b"/no").decode())[0], 500)

    def test_03_own_roles_apply_to_parts_of_the_site(self) -> None:
        self.home.post("/access/roles", roleid="Operator", privs="VM.Audit,VM.PowerMgmt,VM.Console")
        ann = make_user(self.home, "ann", ("/sites/b/pool/shop", "Operator"), ("/sites/b/vms/100", "Operator"),
                        ("/", "PVEAdmin"))
        view = SiteRest(ann)
        self.assertEqual(self.find(ann), ["b:lxc/200", "b:node/n2", "b:qemu/100"])
        self.assertEqual([row["vmid"] for row in view.get("/nodes/n2/qemu")], [100])
        self.assertNotIn("maxmem", view.get("/nodes")[0])
        self.assertEqual(sorted(view.get("/access/permissions")["/vms/200"]), ["VM.Audit", "VM.Console", "VM.PowerMgmt"])
        view.wait(own := view.post(f"{VM}/status/start"))
        self.assertEqual([row["upid"] for row in view.get("/nodes/n2/tasks")], [own])
        foreign = self.far.get("/nodes/n2/tasks", typefilter="qmcreate")[0]["upid"]
        for method, path, params in (("POST", f"{VM}/status/stop", {"skiplock": 1}), ("GET", f"{OTHER}/config", {}),
                                     ("GET", f"/nodes/n2/tasks/{foreign}/log", {}),
                                     ("POST", f"{VM}/snapshot", {"snapname": "ab"})):
            with self.assertRaisesRegex(ApiError, "Permission check failed"):
                view.call(method, path, params)
        with self.assertRaisesRegex(ApiError, "Administrator"):
            ann.post("/cluster/sites/move", vmid=100, **{"from": "b"})
        with self.assertRaisesRegex(TaskError, "1 of 2 guests"):
            ann.wait(ann.post("/cluster/sites/bulk", action="stop", guests="b/100,b/101"))
        self.assertEqual(self.far.get(f"{VM}/status/current")["status"], "stopped")

        with Terminal(ann, f"/sites/b/api{CT}") as terminal:
            self.home.put("/access/acl", path="/sites/b/vms/200", roles="NoAccess", users="ann@pve")
            terminal.read_to_end()
        self.assertEqual(make_user(self.home, "auditor", ("/", "PVEAdmin")).get("/sites"), [])
        self.assert_names_are_hidden(make_user(self.home, "stranger", ("/", "PVEAdmin")))
        self.assertEqual(self.find(ann, site="b", type="qemu"), ["b:qemu/100"])

    def test_03_the_rule_on_a_guest_ends_with_it(self) -> None:
        guest = "/nodes/n2/qemu/300"

        def create() -> None:
            self.far.wait(self.far.post("/nodes/n2/qemu", vmid=300, memory=64))
            wait_for("the guest in the view", LIMIT_S, lambda: "b:qemu/300" in self.find())

        def delete() -> None:
            self.far.wait(self.far.delete(guest, **{"for-good": 1}))
            wait_for("the view without the guest", LIMIT_S, lambda: "b:qemu/300" not in self.find())
        create()
        view = SiteRest(make_user(self.home, "cora", ("/sites/b/vms/300", "PVEVMUser"), ("/sites/b/vms/100", "PVEVMUser")))
        view.get(f"{guest}/config")
        wait_for("the identity", LIMIT_S,
                 lambda: "b/300" in self.testbed.atoll(1, "store", "list", "--prefix", ".state/site-guests/").stdout)
        delete()
        create()
        self.addCleanup(delete)
        with self.assertRaisesRegex(ApiError, "Permission check failed"):
            view.get(f"{guest}/config")
        wait_for("the end of the rule", LIMIT_S, lambda: [row["path"] for row in self.home.get("/access/acl")
                                                          if row["ugid"] == "cora@pve"] == ["/sites/b/vms/100"])

    def test_04_nobody_gets_more_than_the_same_rules_give_at_the_site(self) -> None:
        """Each user has a twin at the site. Guest 999 does not exist, so the methods that pass change nothing."""
        methods = [row for row in json.loads(Path(BUILD, "gen", "contract.json").read_text("utf-8")) if row["path"]]
        others = set(self.home.get("/access/roles/Administrator")) - set(GUEST_PRIVILEGES)
        values = {"node": "n2", "vmid": "999", "pos": "0", "timeframe": "hour", "port": "5900", "feature": "clone"}
        rules = [*(("/vms/999", name) for name in GUEST_PRIVILEGES), ("", ",".join(others))]
        for number, (top, privileges) in enumerate(rules):
            name = f"twin{number}"
            for rest in (self.home, self.far):
                rest.post("/access/roles", roleid=name, privs=privileges)
            view = SiteRest(make_user(self.home, name, (f"/sites/b{top}", name)))
            twin = make_user(self.far, name, (top or "/", name))
            link, passed = view.connect(), []
            self.addCleanup(link.close)
            for method in methods:
                verb = method["verb"].upper()
                path = re.sub(r"{(.*?)}", lambda found: values.get(found[1], "x1"), method["path"])
                path += "?" + "&".join(f"{row['name']}={values.get(row['name'], 'x1')}" for row in method["parameters"]
                                       if row["required"] and f"{{{row['name']}}}" not in method["path"])
                upload = {"Content-Type": "multipart/form-data; boundary=x"} if "storage/x1/upload?" in path else {}
                link.request(verb, f"/api2/json{path}", b"x" if upload else None, {**view.headers(verb), **upload})
                answer = link.getresponse()
                answer.read()
                if answer.status != 403:
                    status = twin.raw(verb, path)[0]
                    self.assertEqual(answer.status, 595 if status == 401 else status, (privileges, verb, path))
                    passed.append(path)
            self.assertEqual(any("/999/" in path for path in passed), bool(top), (privileges, passed))

    def test_05_a_renewed_certificate_keeps_the_link(self) -> None:
        old = fingerprint_of(self.far)
        self.testbed.atoll(2, "certificate", "issue")
        wait_for("the new certificate", 20, lambda: fingerprint_of(self.far) != old)
        self.testbed.kill(2, "api-gateway")
        wait_for_api("its acceptance", LIMIT_S, lambda: self.view.get("/version")
                     and self.home.get("/sites/b")["fingerprint"] == fingerprint_of(self.far))

    def test_06_a_site_without_events_is_polled_and_trusted_by_its_authority(self) -> None:
        self.testbed.atoll(2, "certificate", "issue")
        settings = {"site": "pve", "addresses": f"https://{self.testbed.address(2)}:8006/", "token": self.far.token}
        self.testbed.kill(2, "api-gateway")
        wait_for_api("the gateway", LIMIT_S, lambda: self.far.get("/version"))
        with self.assertRaisesRegex(ApiError, f"{fingerprint_of(self.far)} is not trusted"):
            self.home.post("/sites", **settings)
        self.home.post("/sites", **settings, fingerprints=fingerprint_of(self.far).lower())
        self.addCleanup(self.home.delete, "/sites/pve")
        self.testbed.exec(1, "sed", "-i", "s/^atoll: pve/pve: pve/; /fingerprints/d",
                          f"{self.testbed.node(1).mount_point}/sites.cfg")
        wait_for_status(self.home, "online", "pve")
        self.far.wait(self.far.post("/nodes/n2/qemu", vmid=110, name="polled", memory=64, scsi0="local:0.01"))
        wait_for("the poll", 30, lambda: self.find(site="pve", search="polled"))

        self.far.wait(self.far.post("/nodes/n2/qemu", vmid=111, name="brief", memory=64))
        dora = make_user(self.home, "dora", ("/sites/pve/vms/110", "PVEVMUser"), ("/sites/pve/vms/111", "PVEVMUser"))
        wait_for("the binding", LIMIT_S,
                 lambda: "pve/111" in self.testbed.atoll(1, "store", "list", "--prefix", ".state/site-guests/").stdout)
        self.assertEqual(self.find(dora, site="pve", type="qemu"), ["pve:qemu/110", "pve:qemu/111"])
        self.far.wait(self.far.delete("/nodes/n2/qemu/111", **{"for-good": 1}))
        wait_for("the end of the rule", LIMIT_S, lambda: [row["path"] for row in self.home.get("/access/acl")
                                                          if row["ugid"] == "dora@pve"] == ["/sites/pve/vms/110"])

        self.far.put("/nodes/n2/qemu/110/config", scsi1="local:0.01,backup=0")
        proposal = self.home.get("/cluster/sites/move", vmid=110, address=self.testbed.address(1), **{"from": "pve"})
        self.assertEqual((proposal["method"], proposal["problems"]), ("tunnel", []), "the target has no backup store")
        problems = self.home.get("/cluster/sites/move", vmid=110, via="import", **{"from": "pve"})["problems"]
        self.assertRegex("\n".join(problems), "(?s)a backup store.*'scsi1' is not in the backup")
        self.far.put("/nodes/n2/qemu/110/config", delete="scsi1")

        self.testbed.atoll(1, "datastore", "create", "carrier", "/srv/carrier")
        proposal = self.home.get("/cluster/sites/move", vmid=110, **{"from": "pve"})
        self.assertEqual((proposal["method"], proposal["problems"], proposal.get("target-bridge")), ("import", [], None))
        self.assertIn("'unused0' stays on the source", "\n".join(proposal["warnings"]))
        upid = self.home.post("/cluster/sites/move", vmid=110, **{"from": "pve"})
        self.home.wait(upid)
        self.assertIn("qm unlock 110; qm set 110 --onboot 0 --protection 0",
                      str(self.home.get(f"/nodes/n1/tasks/{upid}/log")))
        self.assertEqual(self.home.get("/nodes/n1/qemu/110/config")["name"], "polled")
        with self.assertRaisesRegex(ApiError, "no rolling upgrade"):
            self.home.post("/cluster/sites/upgrade", sites="pve")

    def test_07_a_guest_moves_there_and_back(self) -> None:
        self.home.post("/storage", storage="near", type="dir", path="/srv/near", content="rootdir")
        self.testbed.make_ct(1, 200, mp0="near:0,mp=/srv")
        Container(self.testbed, 200, "").run(1, "echo kept >/srv/mark")
        wait_for_status(self.home, "online")
        self.home.put("/nodes/n1/lxc/200/config", protection=1)
        faulty = self.home.get("/cluster/sites/move", vmid=200, to="b", delete=1,
                               **{"target-vmid": 100, "target-bridge": "vmbr9"})
        self.assertRegex("\n".join(faulty["problems"]), "no network 'vmbr9'\n.*protected\n.*already has a guest 100")
        self.home.put("/nodes/n1/lxc/200/config", protection=0)
        for address, cause in ((f"{self.testbed.address(2)}:9", "connect"), (self.testbed.address(1), "certificate")):
            [problem] = self.home.get("/cluster/sites/move", vmid=200, to="b", address=address)["problems"]
            self.assertRegex(problem, f"node n1 cannot reach the other site at {address}.*{cause}")
        proposal = self.home.get("/cluster/sites/move", vmid=200, to="b")
        self.assertEqual([proposal[key] for key in ("method", "target-vmid", "target-storage", "problems")],
                         ["restart", 102, "local:local,near:local", []])

        self.home.wait(self.home.post("/cluster/sites/move", vmid=200, to="b", delete=1))
        self.testbed.atoll(1, "site", "guest", "move", "102", "--from", "b", "--address", self.testbed.address(1))
        self.assertEqual(Container(self.testbed, 102, "").run(1, "cat /srv/mark"), "kept\n")
        self.assertEqual([row["tokenid"] for row in self.far.get("/access/users/site-a@pve/token")], ["link"])

    def test_08_a_site_that_is_away_keeps_its_last_state(self) -> None:
        self.testbed.kill(1, "site-agent")
        before = wait_for_api("the restarted agent", LIMIT_S, lambda: self.find(type="vm"))
        self.testbed.cut(2)
        self.addCleanup(self.testbed.heal)
        self.assertEqual(len(self.view.get("/cluster/resources", type="vm")), len(before))
        wait_for_status(self.home, "away")
        self.assertEqual([row["away-since"] for row in self.home.get("/cluster/sites/resources", type="vm")],
                         [self.home.get("/sites/b")["since"]] * len(before))
        self.assertEqual(self.view.raw("GET", f"{VM}/config", timeout=3)[0], 595)
        self.testbed.heal()
        wait_for_status(self.home, "online")

    def test_09_the_rolling_upgrade_runs_at_the_site(self) -> None:
        self.testbed.atoll(1, "site", "bulk", "run", "--action", "shutdown", "--guests", "b/100,b/200")
        self.testbed.hide_packages(2, "deb [trusted=yes] copy:/absent ./\n")
        with self.assertRaisesRegex(TaskError, "site 'b': node n2: apt-get failed"):
            self.home.wait(self.home.post("/cluster/sites/upgrade", sites="b", restart="never"))
        self.testbed.hide_packages(2)
        self.home.wait(self.home.post("/cluster/sites/upgrade", sites="b", restart="never"))
        self.assertEqual([row["step"] for row in self.far.get("/cluster/upgrade")], ["done"])

    def test_10_the_link_ends_on_either_side(self) -> None:
        make_user(self.home, "bob", ("/sites/b/vms/100", "PVEVMUser"))
        self.far.delete("/access/users/site-a@pve")
        self.assertEqual(self.view.raw("GET", "/version")[0], 595)
        self.home.delete("/sites/b")
        self.assertEqual([row for row in self.home.get("/access/acl") if row["path"].startswith("/sites")], [])
        wait_for("the end of site-agent", LIMIT_S, lambda: not self.testbed.node(1).is_running("atoll-site-agent"))
        self.assert_names_are_hidden(make_user(self.home, "latecomer"))


if __name__ == "__main__":
    require_root("the testbed")
    unittest.main()
