#!/usr/bin/python3
"""The record of changes on one node: every way in, who may read it, and undoing."""
import itertools
import json
import os
import shutil
import threading
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.node import NodeEnv
from support.rest import ADMIN, ApiError, Rest
from support.skips import require_programs
from support.wait import wait_for, wait_for_api

PASSWORD = "hunter2 of the tests"
TOKEN = f"{ADMIN}!test"
Entry = dict[str, Any]


def values(entry: Entry) -> dict[str, tuple[str | None, str | None]]:
    return {one["key"]: (one.get("before"), one.get("after")) for one in entry.get("difference", [])}


class Changes(unittest.TestCase):
    env: NodeEnv
    admin: Rest
    ann: Rest

    @classmethod
    def setUpClass(cls) -> None:
        require_programs("vim")
        cls.env = env = NodeEnv(etc_pve=True)
        cls.addClassCleanup(env.stop)
        cls.admin = env.rest
        guests.make_storage(env.rest, env.node, env.quiet)
        cls.admin.post("/access/users", userid="ann@pve", password=PASSWORD)
        cls.admin.post("/pools", poolid="ann")
        for path, role in (("/pool/ann", "PVEVMAdmin"), ("/storage/local", "PVEDatastoreUser")):
            cls.admin.put("/access/acl", path=path, users="ann@pve", roles=role)
        cls.ann = Rest(env.node.url, env.ca)
        cls.ann.login("ann@pve", PASSWORD)

    def make_vm(self, vmid: int, rest: Rest | None = None, **more: Any) -> str:
        rest = rest or self.admin
        rest.wait(rest.post(self.env.path("qemu"), vmid=vmid, memory=64, **more))
        return self.env.path("qemu", vmid)

    def changes(self, name: str, rest: Rest | None = None, **more: Any) -> list[Entry]:
        return list((rest or self.admin).get("/cluster/changes", object=name, **more))

    def last(self, name: str) -> Entry:
        return self.changes(name, limit=1)[0]

    def undo(self, entry: Entry, rest: Rest | None = None, **more: Any) -> None:
        (rest or self.admin).post(f"/cluster/changes/{entry['id']}/undo", **more)

    def assert_refused(self, entry: Entry, reason: str, rest: Rest | None = None) -> None:
        with self.assertRaisesRegex(ApiError, reason):
            self.undo(entry, rest)

    def restart_store(self, change_files: Callable[[], object]) -> None:
        self.env.node.stop_and_wait("config-store", lambda _: None)
        change_files()
        self.env.node.control("atoll-config-store", "u")
        wait_for_api("config-store", 60, lambda: self.admin.get("/cluster/changes"))

    def test_each_service_names_the_user_and_keeps_no_secret(self) -> None:
        folder = os.path.join(self.env.folder, "more")
        vm = self.make_vm(100)
        calls: list[tuple[str, str, str, dict[str, Any]]] = [
            ("guest/100", "put", f"{vm}/config", {"cipassword": PASSWORD}),
            ("storage/more", "post", "/storage", {"storage": "more", "type": "dir", "path": folder}),
            ("user/bob@pve", "post", "/access/users", {"userid": "bob@pve", "password": PASSWORD}),
            ("token/bob@pve!ci", "post", "/access/users/bob@pve/token/ci", {}),
            ("pool/more", "post", "/pools", {"poolid": "more"}),
            ("job/more", "post", "/cluster/backup", {"id": "more", "schedule": "2200-01-01", "all": 1}),
            ("zone/more", "post", "/cluster/sdn/zones", {"zone": "more", "type": "simple"}),
            ("vnet/more", "post", "/cluster/sdn/vnets", {"vnet": "more", "zone": "more"}),
            ("alias/more", "post", "/cluster/firewall/aliases", {"name": "more", "cidr": "192.0.2.0/24"}),
            ("ha-resource/100", "post", "/cluster/ha/resources", {"sid": "vm:100", "state": "ignored"}),
            ("notification/more", "post", "/cluster/notifications/endpoints/gotify",
             {"name": "more", "server": "http://127.0.0.1:9", "token": "hunter2", "disable": 1}),
            (f"node/{self.env.name}", "put", self.env.path("config"), {"description": "rack 4"}),
            ("datacenter/options", "put", "/cluster/options", {"http_proxy": "http://u:hunter2@127.0.0.1:9"}),
            ("usb-mapping/more", "post", "/cluster/mapping/usb", {"id": "more", "map": f"node={self.env.name},id=1234:5678"}),
        ]
        for name, verb, path, params in calls:
            with self.subTest(name):
                getattr(self.admin, verb)(path, **params)
                entry = self.last(name)
                self.assertEqual((entry.get("user"), entry["node"], entry["action"]),
                                 (TOKEN, self.env.name, "create" if verb == "post" else "change"))
        self.admin.put("/cluster/options", delete="http_proxy")
        self.env.set_password("bob@pve", PASSWORD + "!", 0)
        self.assertEqual(list(values(self.last("user/bob@pve"))), ["password"])

        everything = self.admin.get("/cluster/changes", limit=5000)
        self.assertEqual([entry["object"] for entry in everything if entry.get("object", "").startswith("file/")], [])
        stored = b"".join(path.read_bytes() for path in Path(self.env.node.state_dir, "config-store").glob("changes.db*"))
        self.assertIn(b"rack 4", stored)
        secrets = [self.env.atoll("store", "show", path).stdout for path in ("priv/shadow.cfg", "priv/token.cfg")]
        for secret in ("hunter2", *(max(line.replace(":", " ").split(), key=len) for line in "".join(secrets).splitlines())):
            self.assertNotIn(secret.encode(), stored)

        with self.subTest("filters and pages"):
            first = self.admin.get("/cluster/changes", limit=3)
            self.assertEqual(first + self.admin.get("/cluster/changes", limit=3, before=first[-1]["id"]), everything[:6])
            self.assertEqual([entry["object"] for entry in self.admin.get("/cluster/changes", kind="zone,job", user=ADMIN)],
                             ["zone/more", "job/more"])
            self.assertEqual([len(self.admin.get("/cluster/changes", kind="zone,job", user=user))
                              for user in (ADMIN.split("@")[0][1:].upper(), ADMIN[1:], "nobody")], [2, 0, 0])
            for name, value in (("kind", "guests"), ("object", "vm/100"), ("before", "1")):
                with self.assertRaises(ApiError) as refused:
                    self.admin.get("/cluster/changes", **{name: value})
                self.assertEqual((refused.exception.status, list(refused.exception.errors)), (400, [name]))

    def test_an_editor_makes_one_entry_and_the_command_undoes_it(self) -> None:
        vm = self.make_vm(110, cores=1)
        file = os.path.join(self.env.node.mount_point, "qemu-server/110.conf")
        vim = "vim -u NONE -i NONE -N -es -c 'set swapfile writebackup backupcopy=no' -c '%s/cores: 1/cores: 2/' -c wq"
        for cores, script in enumerate((vim, "sed -i 's/cores: 2/cores: 3/'"), 1):
            newest = self.admin.get("/cluster/changes", limit=1)[0]
            self.env.run("sh", "-c", f"{script} {file}")
            entry, older = self.admin.get("/cluster/changes", limit=2)
            self.assertEqual((older["id"], entry["user"], entry["via"], values(entry)),
                             (newest["id"], "root@pam", "config-fs", {"cores": (str(cores), str(cores + 1))}))

        self.assertEqual(json.loads(self.env.atoll("changes", "--object", "guest/110").stdout)[0], entry)
        self.assertIn("cores: 2 -> 3", self.env.atoll("changes", "--output", "table").stdout)
        self.assertIn("cores", self.env.atoll("changes", "show", entry["id"], "--output", "table").stdout)
        self.env.atoll("changes", "entry", "undo", entry["id"])
        self.assertEqual(self.admin.get(f"{vm}/config")["cores"], 2)
        self.assertIn("was changed again by root@pam",
                      self.env.atoll("changes", "entry", "undo", older["id"], check=False).stderr)

    def test_a_tenant_reads_and_undoes_only_its_own(self) -> None:
        vm = self.make_vm(120, self.ann, pool="ann")
        self.make_vm(121)
        self.ann.put(f"{vm}/config", cores=2, description="first owner")
        own = self.last("guest/120")
        self.assertEqual(own["user"], "ann@pve")
        self.assertEqual({entry["object"] for entry in self.ann.get("/cluster/changes") if entry["action"] != "gap"},
                         {"guest/120", "user/ann@pve", "storage/local"})
        for params in ({"object": "guest/121"}, {"object": "user/admin@pve"}, {"deleted": 1}):
            with self.assertRaisesRegex(ApiError, "403"):
                self.ann.get("/cluster/changes", **params)
        self.assert_refused(self.last("guest/121"), "may not read", self.ann)

        with self.subTest("the ordinary method checks the permissions and the lock"):
            self.admin.put(f"{vm}/config", net0="virtio,bridge=vmbr0")
            self.admin.put(f"{vm}/config", delete="net0")
            self.assert_refused(self.last("guest/120"), "403.*SDN.Use", self.ann)
            self.admin.put(f"{vm}/config", lock="backup")
            self.assert_refused(own, r"locked \(backup\)", self.ann)
            self.admin.put(f"{vm}/config", delete="lock", skiplock=1)
            self.undo(own, self.ann)
            self.assertEqual((self.last("guest/120")["user"], values(self.last("guest/120"))),
                             ("ann@pve", {"cores": ("2", None), "description": ("first owner", None)}))

        with self.subTest("a deleted guest, and a new one with its id"):
            self.admin.post(f"{vm}/firewall/rules", type="in", action="DROP", comment="first owner")
            self.admin.wait(self.admin.delete(vm))
            self.assertNotIn("guest/120", str(self.ann.get("/cluster/changes")))
            self.make_vm(120, pool="ann")
            for rest in (self.ann, self.admin):
                self.assertEqual(self.changes("guest/120", rest)[-1]["action"], "create")
                self.assertNotIn("first owner", str(self.changes("guest/120", rest)))
            with self.assertRaisesRegex(ApiError, "may not read"):
                self.ann.get(f"/cluster/changes/{own['id']}")
            former = [entry for entry in self.changes("guest/120", deleted=1) if entry.get("deleted") and "part" not in entry]
            self.assertEqual((former[0]["action"], former[-1]["action"]), ("delete", "create"))
            self.assert_refused(own, "was deleted")

    def test_tasks_are_recorded_and_disks_are_safe(self) -> None:
        admin = self.admin
        vm = self.make_vm(130, cores=1, scsi0="local:0.001,format=qcow2")

        def run(verb: str, path: str, name: str = "guest/130", **params: Any) -> Entry:
            upid = getattr(admin, verb)(path, **params)
            admin.wait(upid)
            entry = self.last(name)
            self.assertEqual((entry["user"], entry["task"]), (TOKEN, upid))
            return entry
        self.assertEqual(run("post", f"{vm}/snapshot", snapname="one")["part"], "snapshot/one")
        admin.put(f"{vm}/config", cores=2)
        edit = self.last("guest/130")
        rollback = run("post", f"{vm}/snapshot/one/rollback")
        self.assertEqual(values(rollback)["cores"], ("2", "1"))
        self.assert_refused(rollback, "part of the task qmrollback")
        admin.put(f"{vm}/config", cores=2)
        self.assert_refused(edit, "'cores' was changed again")
        run("delete", f"{vm}/snapshot/one")
        run("post", f"{vm}/clone", "guest/131", newid=131)
        self.assertEqual(self.changes("guest/131")[-1]["action"], "create")

        before = self.changes("guest/130")
        admin.wait(admin.post(self.env.path("vzdump"), vmid=130, storage="local", mode="stop"))
        self.assertEqual(self.changes("guest/130"), before)
        admin.put(f"{vm}/config", cores=3)
        archive = admin.get(self.env.path("storage/local/content"), content="backup", vmid=130)[0]["volid"]
        run("post", self.env.path("qemu"), vmid=130, archive=archive, force=1)
        self.assertEqual(self.changes("guest/130")[-len(before):], before)

        with self.subTest("a detached disk returns, and a deleted one does not"):
            admin.put(f"{vm}/config", scsi1="local:0.001,format=qcow2")
            disk = admin.get(f"{vm}/config")["scsi1"]
            admin.put(f"{vm}/config", delete="scsi1")
            self.undo(self.last("guest/130"))
            self.assertEqual(admin.get(f"{vm}/config")["scsi1"], disk)
            admin.put(f"{vm}/config", delete="scsi1")
            detached = self.last("guest/130")
            admin.put(f"{vm}/config", delete="unused0")
            self.assert_refused(self.last("guest/130"), "the disk .* was deleted")
            admin.put(f"{vm}/config", scsi2="local:0.001,format=qcow2")
            admin.put(f"{vm}/config", delete="scsi2")
            self.assertEqual(admin.get(f"{vm}/config")["unused0"], disk.split(",")[0])
            self.assert_refused(detached, "the disk .* was deleted")

        with self.subTest("a pending change of a running VM"):
            admin.wait(admin.post(f"{vm}/status/start"))
            for params in ({"cores": 1}, {"sockets": 2}, {"delete": "cores"}):
                admin.put(f"{vm}/config", **params)
                self.undo(self.last("guest/130"))
                self.assertEqual([row for row in admin.get(f"{vm}/pending") if "pending" in row or "delete" in row], [])
            admin.put(f"{vm}/config", delete="scsi0", defer="scsi0")
            self.assertIn("needs a restart", self.env.atoll("changes", "entry", "undo", self.last("guest/130")["id"]).stderr)
            admin.wait(admin.post(f"{vm}/status/stop"))

    def test_firewall_rules_and_containers_are_undone(self) -> None:
        admin = self.admin
        self.env.atoll("store", "put", f"nodes/{self.env.name}/lxc/140.conf", "-",
                       text_in="memory: 64\nostype: unmanaged\nrootfs: local:140/vm-140-disk-0.raw\nunprivileged: 1\n")
        container = self.env.path("lxc", 140)
        admin.put(f"{container}/config", **{"display-name": "가게 100%", "description": "a: b\n둘째 줄"})
        names = admin.get(f"{container}/config")
        admin.put(f"{container}/config", memory=128, delete="display-name,description")
        self.assertEqual(self.last("guest/140")["user"], TOKEN)
        self.undo(self.last("guest/140"))
        self.assertEqual(admin.get(f"{container}/config"), names)

        admin.post("/cluster/firewall/groups", group="Web")
        admin.post("/cluster/sdn/zones", zone="fw", type="simple")
        admin.post("/cluster/sdn/vnets", vnet="fw", zone="fw")
        lists = {"guest/140": f"{container}/firewall/rules", "guest/141": f"{self.make_vm(141)}/firewall/rules",
                 f"node/{self.env.name}": self.env.path("firewall/rules"), "firewall/cluster": "/cluster/firewall/rules",
                 "security-group/web": "/cluster/firewall/groups/Web", "vnet/fw": "/cluster/sdn/vnets/fw/firewall/rules"}
        for name, path in lists.items():
            with self.subTest(name):
                self.check_rules(name, path, "forward" if name == "vnet/fw" else "in")

    def check_object(self, name: str, path: str, new: dict[str, Any], edit: dict[str, Any]) -> None:
        """Undoes an edit, a removal, and the creation that this undo is. `new` has the id if the path of POST lacks it."""
        def read() -> Entry:
            return {key: value for key, value in self.admin.get(path).items() if key not in ("digest", "next-run")}
        self.admin.post(path.rsplit("/", 1)[0] if path.rsplit("/", 1)[1] in new.values() else path, **new)
        created, before = self.last(name), read()
        self.admin.put(path, **edit)
        edited = self.last(name)
        self.assertNotEqual(read(), before)
        self.assert_refused(created, "was changed again")
        self.undo(edited)
        self.assertEqual(read(), before)
        self.assert_refused(edited, "was changed again")

        self.admin.delete(path)
        removal = self.changes(name, deleted=1)[0]
        self.assertEqual((removal["action"], removal["undoable"]), ("delete", 1))
        self.env.atoll("changes", "entry", "undo", removal["id"])
        self.assertEqual(read(), before)
        self.assert_refused(removal, "was created again")
        self.assert_refused(edited, "was deleted")
        self.undo(self.last(name))
        self.assertRaises(ApiError, read)

    def test_jobs_and_storages_are_undone(self) -> None:
        never = {"schedule": "2200-01-01"}
        self.make_vm(160)
        self.admin.post("/access/domains", realm="dir", type="ldap", server1="127.0.0.1", base_dn="dc=a", user_attr="uid")
        objects: list[tuple[str, str, dict[str, Any], dict[str, Any]]] = [
            ("job/one", "/cluster/backup/one",
             {"id": "one", "vmid": 160, "exclude-path": ["/a", "/b c"], "prune-backups": "keep-last=2", "comment": "밤 #1",
              **never},
             {"enabled": 0, "mode": "stop", "exclude-path": ["/d"], "delete": "comment"}),
            ("job/two", "/cluster/jobs/restore-test/two", {"id": "two", "all": 1, "storage": "local", **never}, {"timeout": 5}),
            ("job/three", "/cluster/jobs/realm-sync/three", {"realm": "dir", "scope": "users", **never},
             {"scope": "both", **never}),
            ("storage/four", "/storage/four",
             {"storage": "four", "type": "dir", "path": os.path.join(self.env.folder, "four"), "content": "iso,images"},
             {"content": "backup", "prune-backups": "keep-last=1"}),
            ("metric-server/five", "/cluster/metrics/server/five",
             {"type": "graphite", "server": "127.0.0.1", "port": 9, "disable": 1}, {"server": "127.0.0.1", "port": 10}),
        ]
        for name, path, new, edit in objects:
            with self.subTest(name):
                self.check_object(name, path, new, edit)

        with self.subTest("the ordinary checks hold, and a secret does not return"):
            self.admin.put("/storage/local", bwlimit="default=999999")
            self.assert_refused(self.last("storage/local"), "403.*Datastore.Allocate", self.ann)
            self.admin.post("/storage", storage="used", type="dir", path=os.path.join(self.env.folder, "used"),
                            content="images")
            created = self.last("storage/used")
            self.make_vm(161, scsi0="used:0.001")
            self.assert_refused(created, "161")
            self.admin.post("/storage", storage="share", type="cifs", server="127.0.0.1", share="a", username="u",
                            password=PASSWORD, disable=1)
            self.admin.delete("/storage/share")
            self.assert_refused(self.changes("storage/share", deleted=1)[0], "old value of 'password'")

    def test_options_are_undone(self) -> None:
        vm = self.make_vm(170)
        self.admin.post("/cluster/sdn/zones", zone="opt", type="simple")
        self.admin.post("/cluster/sdn/vnets", vnet="opt", zone="opt")
        places: list[tuple[str, str, dict[str, Any], dict[str, Any]]] = [
            ("datacenter/options", "/cluster/options", {"keyboard": "de", "description": "a\nb"},
             {"next-id": "lower=500", "delete": "keyboard,description"}),
            ("firewall/cluster", "/cluster/firewall/options", {"policy_out": "ACCEPT"}, {"policy_out": "DROP", "ebtables": 1}),
            (f"node/{self.env.name}", self.env.path("firewall/options"), {"nosmurfs": 1}, {"delete": "nosmurfs"}),
            ("guest/170", f"{vm}/firewall/options", {"enable": 1}, {"enable": 0, "policy_in": "ACCEPT"}),
            ("vnet/opt", "/cluster/sdn/vnets/opt/firewall/options", {"enable": 1}, {"policy_forward": "DROP"})]
        for name, path, first, second in places:
            with self.subTest(name):
                self.admin.put(path, **first)
                before = self.admin.get(path)
                self.admin.put(path, **second)
                entry = self.last(name)
                self.undo(entry)
                self.assertEqual({**self.admin.get(path), "digest": ""}, {**before, "digest": ""})
                self.assert_refused(entry, "was changed again")

    def test_permissions_are_undone_but_grant_only_what_the_caller_could(self) -> None:
        admin, name = self.admin, "permission/vms/180"
        self.make_vm(180)
        for user in ("eve", "joe"):
            admin.post("/access/users", userid=f"{user}@pve", password=PASSWORD)
        admin.post("/access/groups", groupid="ops")
        admin.put("/access/acl", path="/", users="eve@pve", roles="PVEAuditor")
        eve = Rest(self.env.node.url, self.env.ca)
        eve.login("eve@pve", PASSWORD)
        rule = {"path": "/vms/180", "users": "joe@pve", "groups": "ops", "roles": "Administrator,PVEVMUser"}
        without = admin.get("/access/acl")
        admin.put("/access/acl", propagate=0, **rule)
        granted = admin.get("/access/acl")
        for change in ({"propagate": 1}, {"delete": 1}):
            admin.put("/access/acl", **rule, **change)
            self.assert_refused(self.last(name), "403", eve)
            self.undo(self.last(name))
            self.assertCountEqual(admin.get("/access/acl"), granted)
        self.undo(self.last(name))
        self.assertCountEqual(admin.get("/access/acl"), without)
        revoked = self.last(name)

        admin.put("/access/acl", path="/vms/180", users="eve@pve", roles="PVEVMAdmin")
        self.assert_refused(revoked, "403", eve)
        admin.wait(admin.delete(self.env.path("qemu", 180)))
        admin.delete("/access/users/joe@pve")
        admin.post("/access/users", userid="joe@pve")
        self.assert_refused(revoked, "user/joe@pve was created again")
        admin.put("/access/acl", path="/vms/180", groups="ops", roles="PVEAuditor")
        admin.put("/access/acl", path="/vms/180", groups="ops", roles="PVEAuditor", delete=1)
        revoked = self.last(name)
        self.make_vm(180)
        self.assert_refused(revoked, "guest/180 was created again")

    def test_the_disk_of_a_line_that_an_editor_removed_returns(self) -> None:
        vm = self.make_vm(190, name="edited", scsi0="local:0.001,format=qcow2")
        file = os.path.join(self.env.node.mount_point, "qemu-server/190.conf")
        before = {**self.admin.get(f"{vm}/config"), "digest": "", "meta": ""}
        for script in ("/^scsi0/d", "d"):
            self.env.run("sed", "-i", script, file)
            self.undo(self.last("guest/190"))
            self.assertEqual({**self.admin.get(f"{vm}/config"), "digest": "", "meta": ""}, before)
        self.env.run("sed", "-i", "/^scsi0/d", file)
        self.env.run("rm", self.admin.get(self.env.path("storage/local/content", "local:190%2Fvm-190-disk-0.qcow2"))["path"])
        self.assert_refused(self.last("guest/190"), "vm-190-disk-0.qcow2.* not exist")

    def test_values_that_are_blanked_leave_the_record_and_its_file(self) -> None:
        vm = self.make_vm(200, self.ann, pool="ann")
        self.ann.put(f"{vm}/config", description="root pw is swordfish\nTo reset the password: ask Ann")
        entry = self.last("guest/200")
        self.assertEqual(values(entry)["description"], (None, "root pw is swordfish\n**********"))
        with self.assertRaisesRegex(ApiError, "403.*Sys.Modify"):
            self.ann.post(f"/cluster/changes/{entry['id']}/blank")
        self.env.atoll("changes", "blank", entry["id"])
        for _ in range(2):
            blanked = self.changes("guest/200", self.ann)[0]
            self.assertEqual((blanked["user"], blanked["blanked"], values(blanked)),
                             ("ann@pve", 1, {"description": (None, "**********")}))
            for path in Path(self.env.node.state_dir, "config-store").glob("changes.db*"):
                self.assertNotIn(b"swordfish", path.read_bytes())
            self.restart_store(lambda: None)
        self.assertEqual(self.last("file/priv/blanked-changes")["user"], "root@pam")

    def test_an_undo_does_not_lock_its_caller_out(self) -> None:
        self.admin.post("/cluster/firewall/rules", type="in", action="DROP", proto="tcp", dport=8006, enable=1)
        self.admin.delete("/cluster/firewall/rules/0")
        removal = self.last("firewall/cluster")
        self.admin.put("/cluster/firewall/options", enable=1)
        self.addCleanup(self.admin.put, "/cluster/firewall/options", enable=0)
        self.assert_refused(removal, "would cut .* off")

    def check_rules(self, name: str, path: str, direction: str) -> None:
        def rules() -> list[Entry]:
            return [{key: value for key, value in rule.items() if key not in ("id", "digest")} for rule in self.admin.get(path)]
        for port in (22, 80, 443):
            self.admin.post(path, type=direction, action="ACCEPT", proto="tcp", dport=port, enable=1, comment=f"port #{port}")
        added, before = self.last(name), rules()
        changes: list[tuple[str, int, dict[str, Any]]] = [
            ("put", 0, {"dport": 8443, "enable": 0, "source": "192.0.2.1", "delete": "comment"}),
            ("put", 0, {"moveto": 3}), ("put", 2, {"moveto": 0}), ("delete", 1, {})]
        for verb, position, params in changes:
            getattr(self.admin, verb)(f"{path}/{position}", **params)
            entry = self.last(name)
            self.undo(entry)
            self.assertEqual(rules(), before)
            self.assert_refused(entry, "changed again|same rule exists")
        self.assert_refused(added, "was changed again")
        self.admin.post(path, type=direction, action="DROP")
        self.undo(self.last(name))
        self.assertEqual(rules(), before)

    def test_z_a_kill_loses_no_change_silently(self) -> None:
        vm = self.make_vm(150, self.ann, pool="ann")
        self.ann.put(f"{vm}/config", description="0")
        record = self.admin.get("/cluster/changes", limit=5000)
        self.env.wait_restarted(self.env.kill("config-store"), 30)
        self.assertEqual(wait_for_api("config-store", 60, lambda: self.admin.get("/cluster/changes", limit=5000)), record)

        with self.subTest("a record that has missed a change states the gap"):
            folder = Path(self.env.node.state_dir, "config-store")
            self.restart_store(lambda: shutil.copyfile(folder / "changes.db", folder / "earlier"))
            self.ann.put(f"{vm}/config", cores=2)
            self.restart_store(lambda: shutil.copyfile(folder / "earlier", folder / "changes.db"))
            gap, older = self.changes("guest/150", limit=2)
            self.assertEqual((gap["action"], older), ("gap", record[0]))
            self.assert_refused(older, "gap")
            self.assertEqual(self.changes("guest/150", self.ann), [gap])  # the id may have had another owner
            self.assertNotIn(gap, self.changes("user/ann@pve"))

        with self.subTest("a kill under load"):
            numbers = itertools.count(1)
            written: list[int] = []
            stops = threading.Event()

            def write() -> None:
                while not stops.is_set():
                    try:
                        self.admin.put("/pools", poolid="ann", comment=(number := next(numbers)))
                        written.append(number)
                    except ApiError:
                        stops.wait(0.1)
            writer = threading.Thread(target=write)
            writer.start()
            self.addCleanup(stops.set)
            wait_for("writes", 60, lambda: len(written) > 10)
            self.env.wait_restarted(self.env.kill("config-store"), 30)
            enough = len(written) + 10
            wait_for("more writes", 60, lambda: len(written) > enough)
            stops.set()
            writer.join()
            entries = self.changes("pool/ann", limit=5000)
            self.assertEqual(values(entries[0])["comment"][1], str(written[-1]))
            for newer, earlier in itertools.pairwise(entries):
                if "comment" in values(newer) and "comment" in values(earlier):
                    self.assertEqual(values(newer)["comment"][0], values(earlier)["comment"][1])


if __name__ == "__main__":
    unittest.main(verbosity=2)
