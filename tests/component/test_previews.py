#!/usr/bin/python3
"""A preview changes nothing, and names exactly what the real call then removes or stops. The contract supplies the methods."""
import json
import os
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar

import support_path  # noqa: F401
from support.backup_store import StoreClient
from support.cases import NodeCase, Row, add_user, finish_task
from support.deploy import guests
from support.paths import BUILD
from support.rest import ADMIN, ApiError, Rest, TaskError
from support.sites import fingerprint_of, wait_for_status
from support.wait import wait_for_api

TINY = 4 / 1024  # GiB
ID = 100
Thing = tuple[Any, ...]
METHODS = {row["method"].removeprefix("atoll.").replace(".v1", ""): row
           for row in json.loads(Path(BUILD, "gen/contract.json").read_text(encoding="utf-8"))}
ELSEWHERE = {  # they need nodes that have joined, Ceph, disks, or a registry
    "cluster/test_kubernetes.py": "kubernetes.Clusters.Scale",
    "component/test_compose.py": "compose.Projects.Apply",
    "component/test_ceph_node.py": "ceph.Osds.Destroy ceph.Pools.Destroy ceph.Pools.DestroyFileSystem",
    "component/test_disks.py": "disk.Disks.Wipe disk.Disks.RemoveFolder disk.Disks.RemoveGroup disk.Disks.RemoveThinPool "
                               "disk.Disks.RemovePool"}
MARKED = sorted({name for name, row in METHODS.items() if row["preview"]} - set(" ".join(ELSEWHERE.values()).split()))
# For each code of an item, the list that has such things, and the field with their name.
LISTS = {"user": ("/access/users", "userid"), "group": ("/access/groups", "groupid"), "storage": ("/storage", "storage"),
         "backup-store": ("/nodes/localhost/backup-stores", "store"), "bin-entry": ("/cluster/bin", "entry")}


def thing_of(item: Row) -> Thing | None:
    """Returns what an item says is removed or stopped, in the form of PreviewCase.things()."""
    code = item["code"].removeprefix("site-") if item["code"] != "site-volume" else ""
    if code in ("disk", "volume", "backup", "cloud-init"):
        return "volume", item["volid"]
    if code in LISTS or code == "store-snapshot":
        return code, item["name"]
    if code == "removed-again":
        return tuple(item["name"].split("/"))
    if code in ("replica", "replica-stays"):
        return "replication", item["vmid"]
    if code == "snapshot":
        return code, item["vmid"], item["name"]
    return (code.replace("member", "guest"), item["vmid"]) if code in ("guest", "member", "stop") else None


def codes(preview: Row, part: str) -> list[str]:
    return [" ".join(filter(None, (item["code"], item.get("name")))) for item in preview[part]]


def restore_of(kind: str, backup: str) -> Row:
    return {"archive": backup} if kind == "qemu" else {"ostemplate": backup, "restore": 1, "storage": "one"}


class PreviewCase(NodeCase):
    BIN_DAYS: ClassVar[int] = 0

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        cls.rest.put("/cluster/options", bin=cls.BIN_DAYS)
        for name, content in (("one", "images,rootdir"), ("saved", "backup")):  # the space of this machine must not count
            cls.shell(f"mkdir -p /srv/{name}; mount -t tmpfs -o size=1g,mode=755 none /srv/{name}")
            cls.rest.post("/storage", storage=name, type="dir", path=f"/srv/{name}", content=content)

    def tearDown(self) -> None:
        for cluster in self.rest.get("/cluster/kubernetes"):
            self.rest.wait(self.rest.delete(f"/cluster/kubernetes/{cluster['name']}"), 120)
        for fleet in self.rest.get("/cluster/fleets"):
            self.rest.wait(self.rest.delete(f"/cluster/fleets/{fleet['fleet']}", force=1), 120)
        for kind in ("qemu", "lxc"):
            for row in sorted(self.rest.get(self.env.path(kind)), key=lambda row: row.get("template", 0)):
                if row.get("lock") == "standby":
                    self.rest.put(self.env.path(kind, row["vmid"], "config"), delete="lock")
                self.rest.wait(self.rest.delete(self.env.path(kind, row["vmid"]), force=1, purge=1, **{"for-good": 1}))
        self.rest.wait(self.rest.delete("/cluster/bin", all=1))
        self.shell("rm -rf /srv/one/images/* /srv/saved/dump/*")

    def make(self, kind: str, start: bool = False, **more: Any) -> None:
        if kind == "lxc":
            self.env.make_ct(ID, start, rootfs="one:0.1", net0="name=eth0,bridge=vmbr0", **more)
            return
        self.task("qemu", vmid=ID, memory=32, vga="none", scsi0=f"one:{TINY},format=qcow2", ide2="one:cloudinit",
                  net0="virtio,bridge=vmbr0", start=int(start), **more)

    def add_disk(self, kind: str) -> None:
        disk = {"scsi1": f"one:{TINY},format=qcow2"} if kind == "qemu" else {"mp0": "one:0.02,mp=/data,backup=1"}
        self.rest.put(self.env.path(kind, ID, "config"), **disk)

    def save(self) -> str:
        before = self.volumes("saved")
        time.sleep(1)  # the name of a backup has only seconds
        self.back_up(ID, "saved", mode="stop", remove=0)
        return (set(self.volumes("saved")) - set(before)).pop()

    def preview(self, verb: str, path: str, /, **params: Any) -> Row:
        return dict(self.rest.call(verb, self.env.path(path), {**params, "preview": 1}))

    def things(self) -> set[Thing]:
        found: set[Thing] = {("volume", volid) for storage in ("one", "saved") for volid in self.volumes(storage)}
        found |= {(code, row[key]) for code, (path, key) in LISTS.items() for row in self.rest.get(path)}
        found |= {("store-snapshot", row["snapshot"]) for store in self.rest.get(self.env.path("backup-stores"))
                  for row in self.rest.get(self.env.path("backup-stores", store["store"], "snapshots"))}
        found |= {("replication", row["guest"]) for row in self.rest.get("/cluster/replication")}
        found |= {("guest", row["vmid"]) for row in self.rest.get("/cluster/resources", type="vm") if row["node"] == "gone"}
        for kind in ("qemu", "lxc"):
            for vmid in (row["vmid"] for row in self.rest.get(self.env.path(kind))):
                found |= {("guest", vmid), *(("snapshot", vmid, row["name"]) for row in self.rest.get(
                    self.env.path(kind, vmid, "snapshot")) if row["name"] != "current")}
                found |= {("stop", vmid)} if self.status(kind, vmid)["status"] == "running" else set()
        return found

    def traces(self) -> list[Any]:
        """Returns all that a call could leave."""
        return [self.things(), self.rest.get("/cluster/changes"), self.rest.get("/cluster/bin"),
                [(row["place"], row.get("verb"), row["unfenced"]) for row in self.rest.get("/cluster/recovery")],
                {row["upid"] for row in self.rest.get(self.env.path("tasks"), source="all", limit=1000)},
                self.shell("find /srv/one /srv/saved | sort; find /srv/saved -type f -printf '%s %T@\\n'")]


class Generated(PreviewCase):
    """Each case prepares a guest, and returns the parameters of the call."""

    def case_delete(self, kind: str) -> Row:
        self.make(kind)
        self.task(f"{kind}/{ID}/snapshot", snapname="old")
        self.add_disk(kind)
        self.rest.post(self.env.path("storage/one/content"), vmid=ID, filename=f"vm-{ID}-disk-9.raw", size="1M")
        self.task(f"{kind}/{ID}/status/start")
        return {"force": 1, "destroy-unreferenced-disks": int(kind == "qemu")}

    def case_create(self, kind: str) -> Row:
        self.make(kind)
        backup = self.save()
        self.task(f"{kind}/{ID}/snapshot", snapname="old")
        self.add_disk(kind)
        return {"force": 1, **restore_of(kind, backup)}

    def case_stop(self, kind: str) -> Row:
        self.make(kind, start=True)
        return {}

    def case_shutdown(self, kind: str) -> Row:
        return {**self.case_stop(kind), "timeout": 1, "forceStop": 1}

    def case_rollback(self, kind: str) -> Row:
        self.make(kind)
        self.task(f"{kind}/{ID}/snapshot", snapname="old")
        self.add_disk(kind)
        self.task(f"{kind}/{ID}/status/start")
        return {"snapname": "old"}

    def case_lxc_update(self, kind: str) -> Row:
        """The second update deletes the snapshot of the first."""
        self.make(kind, start=True)
        command: Row = {"run": "touch /updated", "ready-after": 0}
        self.task(f"{kind}/{ID}/update", **command)
        return command

    def case_deletesnapshot(self, kind: str) -> Row:
        self.make(kind, start=kind == "qemu")
        self.task(f"{kind}/{ID}/snapshot", snapname="old", **({"vmstate": 1} if kind == "qemu" else {}))
        self.task(f"{kind}/{ID}/snapshot", snapname="new")
        return {"snapname": "old"}

    def case_deletevolume(self, _: str) -> Row:
        for number in (0, 1):
            volid = self.rest.post(self.env.path("storage/one/content"), vmid=ID, size="1M",
                                   filename=f"vm-{ID}-disk-{number}.raw")
        return {"storage": "one", "volume": volid}

    def case_prune(self, _: str) -> Row:
        self.make("qemu")
        protected = [self.save() for _ in range(3)][0]
        self.rest.put(self.env.path("storage/saved/content", protected), protected=1)
        return {"storage": "saved", "prune-backups": "keep-last=1"}

    def case_updateconfig(self, kind: str) -> Row:
        """One disk is only detached, and the other is deleted."""
        self.make(kind)
        self.add_disk(kind)
        self.rest.put(self.env.path(kind, ID, "config"), delete="scsi1" if kind == "qemu" else "mp0")
        self.add_disk(kind)
        return {"delete": "unused0,scsi1,ide2", "virtio1": f"one:{TINY}"} if kind == "qemu" else {
            "delete": "unused0,mp0", "mp1": "one:0.02,mp=/new"}

    case_updateconfigtask = case_updateconfig

    def case_unlink(self, kind: str) -> Row:
        self.make(kind)
        self.add_disk(kind)
        return {"idlist": "scsi1", "force": 1}

    def case_agentshutdown(self, _: str) -> Row:
        self.env.make_vm(ID)
        self.env.wait_for_agent(ID)
        return {}

    def case_storage_delete(self, _: str) -> Row:
        self.rest.post("/storage", storage="spare", type="dir", path="/srv/one/spare", content="images")
        self.task("qemu", vmid=ID, scsi0=f"spare:{TINY}")
        self.addCleanup(self.shell, "rm -r /srv/one/spare")
        return {"storage": "spare", "force": 1}

    def case_empty(self, _: str) -> Row:
        self.rest.put("/cluster/options", bin=3)
        self.addCleanup(self.rest.put, "/cluster/options", bin=self.BIN_DAYS)
        for kind in ("qemu", "lxc"):
            self.make(kind)
            self.rest.wait(self.rest.delete(self.env.path(kind, ID)))
        return {"all": 1}

    def case_deleteuser(self, _: str) -> Row:
        self.rest.post("/access/users", userid="leaver@pve")
        return {"userid": "leaver@pve"}

    def case_deletedomain(self, _: str) -> Row:
        self.rest.post("/access/domains", realm="corp", type="ldap", server1="127.0.0.1", base_dn="dc=a", user_attr="uid")
        for name in ("ann", "bob"):
            self.rest.post("/access/users", userid=f"{name}@corp")
        return {"realm": "corp"}

    def case_forgetguest(self, _: str) -> Row:
        text = b"memory: 32\n".hex()
        self.env.atoll("store", "transact", "--operation", f"kind=put,path=nodes/gone/qemu-server/{ID}.conf,content={text}")
        wait_for_api("the guest", 30, lambda: ("guest", ID) in self.things())
        return {"vmid": ID}

    def case_datastore_delete(self, _: str) -> Row:
        self.task("backup-stores", store="vault", path=f"{self.env.node.state_dir}/vault")
        return {"store": "vault"}

    def fill_store(self, store: str) -> str:
        self.task("backup-stores", store=store, path=f"{self.env.node.state_dir}/{store}")
        self.addCleanup(self.rest.delete, self.env.path("backup-stores", store))
        client = StoreClient(self.env.node.address, 8007, store, *self.env.token.split("="))
        for name, when in (("1", 1000), ("1", 2000), ("10", 1000)):
            client.back_up(name, when, bytes(4096))
        return store

    def case_deletesnapshots(self, _: str) -> Row:
        return {"store": self.fill_store("shelf"), "group": "vm/1"}

    def case_datastore_prune(self, _: str) -> Row:
        return {"store": self.fill_store("pruned"), "prune-backups": "keep-last=1"}

    def case_deletejob(self, _: str) -> Row:
        """A single node has no valid target, so the job enters the file directly. backup-agent would add a missing source."""
        self.make("qemu")
        job = f"local: {ID}-0\n\ttarget gone\n\tdisable 1\n\tsource {self.env.name}\n"
        self.env.atoll("store", "put", "replication.cfg", "-", text_in=job)
        wait_for_api("the job", 30, lambda: self.rest.get("/cluster/replication"))
        self.assertEqual(codes(self.rest.delete(f"/cluster/replication/{ID}-0", preview=1), "changes"), ["replica gone"])
        self.assertIn("replicas", [item["code"] for item in self.preview("DELETE", f"qemu/{ID}")["changes"]])
        return {"id": f"{ID}-0", "force": 1}

    def case_fleet(self, method: str) -> Row:
        self.make("qemu")
        count = 1 if method in ("update", "rollback") else 2
        self.rest.wait(self.rest.post("/cluster/fleets", fleet="web", count=count, **{"from": ID, "ready-after": 0}), 120)
        if method == "rollback":
            self.rest.wait(self.rest.post("/cluster/fleets/web/update"), 120)
        member = self.rest.get("/cluster/fleets/web/members")[0]["name"]
        if method == "deletemember":
            self.rest.post("/cluster/fleets/web/pause")  # a successor could get the same id
        return {"fleet": "web", **{"scale": {"count": 1}, "deletemember": {"member": member}}.get(method, {})}

    def case_kubernetes(self) -> Row:
        """The cluster is paused while its first node boots."""
        self.rest.wait(self.rest.post("/cluster/sdn/networks", name="nodes", cidr="10.30.0.0/24"), 120)
        self.rest.post("/cluster/kubernetes", name="lab", image=f"local:import/{os.path.basename(guests.DISK)}", storage="one",
                       network="nodes", **{"control-memory": 2048, "disk-size": 8})
        vmid = wait_for_api("a node", 120, lambda: [row["vmid"] for row in self.rest.get(self.env.path("qemu"))
                                                    if row["status"] == "running"])[0]
        self.rest.post("/cluster/fleets/lab/pause")
        self.task(f"qemu/{vmid}/status/stop")
        return {"name": "lab"}

    def case_plan(self, method: str) -> Row:
        """The node is its own site. The old guest that the call overwrites has a snapshot."""
        self.rest.post("/sites", site="twin", addresses=f"{self.rest.host}:{self.rest.port}",
                       token=add_user(self.rest, "link@pve", (("/", "Administrator"),)), fingerprints=fingerprint_of(self.rest))
        self.addCleanup(self.rest.delete, "/access/users/link@pve")
        self.addCleanup(self.rest.delete, "/sites/twin")
        wait_for_status(self.rest, "online", "twin")
        self.make("lxc", start=method != "recover")
        self.rest.post("/cluster/recovery", plan="dr", site="twin", storage="saved", guests=ID, **{"id-offset": 1000})
        if method != "delete":
            self.addCleanup(self.rest.delete, "/cluster/recovery/dr", force=1)
        if method == "recover":
            self.task("lxc", vmid=ID + 1000, tags="standby-dr", **restore_of("lxc", self.save()))
            self.task(f"lxc/{ID + 1000}/snapshot", snapname="old")
            return {"plan": "dr", "confirm": 1, "force": 1}
        if method == "move":
            return {"plan": "dr"}
        self.task(f"lxc/{ID}/snapshot", snapname="old")
        finish_task(self.rest, self.rest.post("/cluster/recovery/dr/move"))
        return {"plan": "dr", "force" if method == "delete" else "delete-snapshots": 1}

    def case_undoactions(self, _: str) -> Row:
        self.rest.post("/access/groups", groupid="passing")
        return {}

    def prepare_call(self, name: str) -> tuple[str, str, Row]:
        """Returns the verb, the path and the other parameters."""
        area, _, method = name.lower().split(".")
        shared = {"fleet": self.case_fleet, "recovery": self.case_plan, "kubernetes": lambda _: self.case_kubernetes()}
        own = f"case_{area}_{method}" if hasattr(self, f"case_{area}_{method}") else f"case_{method}"
        params = shared[area](method) if area in shared else getattr(self, own)(area)
        verb, pattern = METHODS[name]["verb"].upper(), METHODS[name]["path"]
        params |= {"vmid": ID} if area in ("qemu", "lxc") else {}
        path = pattern.format(node=self.env.name, **params)
        params = {key: value for key, value in params.items() if f"{{{key}}}" not in pattern}
        wait_for_api("the end of all tasks", 60, lambda: not self.rest.get(self.env.path("tasks"), source="active"))
        return verb, path, params

    def check_method(self, name: str) -> None:
        area, _, method = name.lower().split(".")
        verb, path, params = self.prepare_call(name)
        before = self.traces()
        preview = self.rest.call(verb, path, {**params, "preview": 1})
        self.assertEqual(self.traces(), before)
        self.assertEqual(preview["refusals"], [])

        if method == "empty":
            before[0] |= {("volume", volid) for entry in before[2] for volid in entry["volume"]}
        if str(answer := self.rest.call(verb, path, {**params, "preview-digest": preview["digest"]})).startswith("UPID:"):
            finish_task(self.rest, answer)
        elif method == "agentshutdown":
            wait_for_api("the shutdown", 120, lambda: self.status("qemu", ID)["status"] == "stopped")
        elif method == "deletemember":
            wait_for_api("the removal", 60, lambda: os.path.basename(path) not in str(self.rest.get(os.path.dirname(path))))
        if (area, method) == ("fleet", "rollback"):  # the template follows its members, after the task
            wait_for_api("the template's removal", 60, lambda: "web-v2" not in str(self.rest.get(self.env.path("qemu"))))
        items = [item for part in ("lost", "recoverable", "changes") for item in preview[part]]
        of_members = {("volume", volid) for item in items if item["code"] == "member" for kind, volid, *_ in before[0]
                      if kind == "volume" and volid.split("/")[-2].split(":")[-1] == str(item["vmid"])}
        gone = before[0] - self.things()
        # The item of a guest that a plan overwrites stands for its volumes, whether the restore reuses them or not.
        replaced = {thing for item in items if item["code"].endswith("overwrite") for thing in gone
                    if thing[0] == "volume" and thing[1].startswith(f"one:{item['vmid']}/")}
        self.assertEqual({thing_of(item) for item in items} - {None} | of_members | replaced, gone, preview)
        in_bin = {volid for entry in self.rest.get("/cluster/bin") for volid in entry.get("volume", [])
                  if "cloudinit" not in volid and ("bin-entry", entry["entry"]) not in before[0]}
        if area == "recovery":  # the bin may also get the copies that a plan overwrites, which the preview does not promise
            in_bin = {volid for volid in in_bin if ("volume", volid) in gone - replaced}
        self.assertEqual({item.get("volid", item.get("name")) for item in items if item.get("source") == "bin"
                          and ("volid" in item or item["code"] == "store-snapshot")}, in_bin)
        self.assertTrue(items)


def make_test(name: str) -> Callable[[Generated], None]:
    return lambda self: self.check_method(name)


for marked in MARKED:
    setattr(Generated, "test_" + marked.replace(".", "_"), make_test(marked))


class GeneratedWithBin(Generated):
    BIN_DAYS = 3


class Answers(PreviewCase):
    def test_no_method_ignores_the_parameter(self) -> None:
        self.make("qemu")
        guest = self.env.path("qemu", ID)
        before = self.traces()
        self.refused(400, "preview", self.rest.post, f"{guest}/status/start", preview=1)
        self.refused(400, "preview", self.rest.post, self.env.path("qemu"), vmid=ID + 1, preview=1)
        self.refused(400, "preview", self.rest.post, self.env.path("lxc"), vmid=ID + 1, preview=1, rootfs="one:0",
                     ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}")
        for query in ("preview=", "preview=maybe", "preview=1&preview=0"):
            self.refused(400, "once, as 0 or 1", self.rest.delete, f"{guest}?{query}")
        self.refused(400, "once, as 0 or 1", self.rest.post, f"{guest}/status/stop?preview=0", preview=1)
        admin = Rest(self.env.node.url, self.env.ca)
        admin.login(ADMIN, self.env.password)
        self.refused(400, "preview", admin.post, self.env.path("execute"),
                     commands=json.dumps([{"path": f"qemu/{ID}", "method": "DELETE", "args": {"preview": 1}}]))
        self.assertEqual(self.traces(), before)

    def test_a_refused_deletion_stops_nothing(self) -> None:
        def check(code: str, **params: Any) -> None:
            preview = self.preview("DELETE", f"qemu/{ID}", **params)
            self.assertEqual([[item["code"] for item in part] for part in list(preview.values())[:4]], [[code], [], [], []])
            with self.assertRaises((ApiError, TaskError)) as caught:
                self.rest.wait(self.rest.delete(self.env.path("qemu", ID), **params))
            self.assertIn(preview["refusals"][0]["text"], str(caught.exception))
            self.assertEqual(self.status("qemu", ID)["status"], "running")

        self.make("qemu")
        self.rest.wait(self.rest.post("/cluster/fleets", fleet="web", count=0, **{"from": ID}))
        wait_for_api("the fleet's copy", 60, lambda: "lock" not in self.config("qemu", ID))
        self.task(f"qemu/{ID}/status/start")
        check("vm-destroy-running")
        check("object-in-use", force=1)
        self.rest.wait(self.rest.delete("/cluster/fleets/web"))
        self.rest.put(self.env.path("qemu", ID, "config"), protection=1)
        check("vm-protected", force=1)
        self.rest.put(self.env.path("qemu", ID, "config"), protection=0)
        self.rest.post("/cluster/ha/resources", sid=f"vm:{ID}", state="ignored", **{"local-disks": 1})
        check("delete-under-ha", force=1)
        self.assertEqual(codes(self.preview("DELETE", f"qemu/{ID}", force=1, purge=1), "changes"),
                         ["cloud-init", "stop", "leaves-ha"])

        self.rest.post("/access/roles", roleid="Remover", privs="VM.Allocate")
        for user, role, privilege in (("viewer@pve", "PVEAuditor", "VM.Allocate"), ("remover@pve", "Remover", "VM.PowerMgmt")):
            client = self.client(user, ("/vms", role))
            self.refused(403, privilege, client.delete, self.env.path("qemu", ID), force=1, preview=1)

    def test_a_template_with_a_linked_clone_and_a_protected_backup_refuse(self) -> None:
        self.make("qemu")
        backup = self.save()
        self.task(f"qemu/{ID}/template")
        self.task(f"qemu/{ID}/clone", newid=ID + 1)
        self.assertIn("base", self.preview("DELETE", f"qemu/{ID}")["refusals"][0]["text"])
        self.assertEqual(codes(self.preview("DELETE", f"storage/saved/content/{backup}"), "lost"), ["backup"])
        self.rest.put(self.env.path("storage/saved/content", backup), protected=1)
        self.assertIn("protected", self.preview("DELETE", f"storage/saved/content/{backup}")["refusals"][0]["text"])

    def test_each_disk_is_compared_with_the_backups(self) -> None:
        for kind, left_out, names in (("qemu", {"scsi2": f"one:{TINY},backup=0"}, ("scsi0", "scsi1", "scsi2")),
                                      ("lxc", {"mp1": "one:0.02,mp=/tmp,backup=0"}, ("rootfs", "mp0", "mp1"))):
            self.make(kind, **left_out)
            self.save()
            self.add_disk(kind)
            preview = self.preview("DELETE", f"{kind}/{ID}")
            self.assertCountEqual(codes(preview, "lost"), [f"disk {name}" for name in names[1:]])
            self.assertEqual([(item["source"], item["name"]) for item in preview["recoverable"][1:]], [("backup", names[0])])

            self.rest.wait(self.rest.delete(self.env.path(kind, ID)))
            self.make(kind)  # another guest with the same id and the same names of volumes
            self.assertEqual(self.preview("DELETE", f"{kind}/{ID}")["recoverable"], [])
            self.save()
            self.assertEqual(self.preview("DELETE", f"{kind}/{ID}")["lost"], [])
            self.task(f"{kind}/{ID}/status/start")
            self.assertEqual(codes(self.preview("DELETE", f"{kind}/{ID}", force=1), "lost"), ["state"])
            self.tearDown()

    def test_a_restored_disk_is_in_the_backup_despite_its_new_name(self) -> None:
        for kind, key in (("qemu", "scsi0"), ("lxc", "rootfs")):
            self.make(kind)
            saved = self.config(kind, ID)[key]
            self.task(kind, vmid=ID, force=1, **restore_of(kind, self.save()))
            self.assertNotEqual(self.config(kind, ID)[key], saved)
            self.assertEqual(self.preview("DELETE", f"{kind}/{ID}")["lost"], [])
            self.tearDown()

    def test_a_replaced_container_keeps_its_ha_resource_and_the_image_decides(self) -> None:
        self.make("lxc", entrypoint="/bin/sh", env="A=b")
        self.rest.post("/cluster/ha/resources", sid=f"ct:{ID}", state="ignored", **{"local-disks": 1})
        again = {"vmid": ID, "force": 1, "rootfs": "one:0.1", "ostemplate": self.volumes("local", content="vztmpl")[0]}
        after = {item["name"]: item.get("after") for item in self.preview("POST", "lxc", **again)["changes"] if "name" in item}
        self.assertEqual({after[name] for name in ("entrypoint", "env", "ostype")}, {"what the image decides"})
        self.assertNotIn("WARN", self.task("lxc", **again))  # the included template is known
        self.assertEqual(self.config("lxc", ID)["ostype"], "unmanaged")
        self.assertEqual([row["sid"] for row in self.rest.get("/cluster/ha/resources")], [f"ct:{ID}"])

    def test_a_rollback_and_a_restore_name_the_firewall_first(self) -> None:
        for kind in ("qemu", "lxc"):
            self.make(kind)
            net = self.config(kind, ID)["net0"]
            self.rest.put(self.env.path(kind, ID, "config"), net0=net + ",firewall=0")
            source = restore_of(kind, self.save())
            self.task(f"{kind}/{ID}/snapshot", snapname="old")
            self.rest.put(self.env.path(kind, ID, "config"), net0=net + ",firewall=1", tags="web",
                          onboot=1, **({"cipassword": "a secret"} if kind == "qemu" else {}))
            rollback = f"{kind}/{ID}/snapshot/old/rollback"
            saved = {"keep-firewall": 0}
            for preview in (self.preview("POST", rollback, **saved),
                            self.preview("POST", kind, vmid=ID, force=1, **source, **saved)):
                self.assertEqual(codes(preview, "changes")[0], "firewall-off net0")
                self.assertCountEqual(codes(preview, "changes")[1:3], ["setting net0", "setting tags"])
                self.assertCountEqual([code for code in codes(preview, "changes")[3:] if code.startswith("setting")],
                                      ["setting onboot", *(["setting cipassword"] if kind == "qemu" else [])])
                self.assertIn("state", codes(preview, "lost"))
                self.assertNotRegex(str(preview), r"a secret|\$[56y]\$")
            kept = self.preview("POST", rollback, **{"keep-current": 1})
            self.assertEqual((kept["lost"], [item["source"] for item in kept["recoverable"]]), ([], ["snapshot"]), kept)

            for path, params in ((rollback, {}), (kind, {"vmid": ID, "force": 1, **source})):
                self.assertNotIn("net0", str(codes(self.preview("POST", path, **params), "changes")))
                self.task(path, **params)
                self.assertIn("firewall=1", self.config(kind, ID)["net0"])
                self.assertNotIn("tags", self.config(kind, ID))
            self.tearDown()

    def test_the_stop_of_a_fresh_desktop_names_its_user(self) -> None:
        self.make("qemu")
        self.rest.post("/access/groups", groupid="class")
        ann = self.client("ann@pve")
        self.rest.put("/access/users/ann@pve", groups="class")
        self.rest.wait(self.rest.post("/cluster/desktops", fleet="lab", group="class", spares=1, max=1, **{"from": ID}), 120)
        vmid = wait_for_api("a desktop", 120, lambda: ann.post("/cluster/desktops/lab/connect").get("vmid"))
        for verb in ("stop", "shutdown"):
            self.assertEqual(codes(self.preview("POST", f"qemu/{vmid}/status/{verb}"), "lost"), ["desktop ann@pve"])
            self.assertEqual(self.preview("POST", f"qemu/{ID}/status/{verb}")["lost"], [])
        self.assertEqual(codes(self.rest.delete("/access/users/ann@pve", preview=1), "lost"), ["desktop ann@pve"])
        self.assertIn("desktop ann@pve", codes(self.rest.delete("/cluster/fleets/lab", force=1, preview=1), "lost"))

        self.rest.wait(self.rest.post("/cluster/desktops", fleet="own", group="class", mode="personal", spares=1, max=1,
                                      **{"from": ID}), 120)
        vmid = wait_for_api("a desktop", 120, lambda: ann.post("/cluster/desktops/own/connect").get("vmid"))
        self.assertEqual(self.preview("POST", f"qemu/{vmid}/status/stop")["lost"], [])
        self.assertEqual(self.preview("DELETE", f"qemu/{vmid}", force=1)["refusals"][0]["code"], "guest-is-personal-desktop")
        preview = self.rest.delete("/cluster/fleets/own", force=1, preview=1)
        self.assertIn("disk scsi0", codes(preview, "lost"))
        self.assertIn("template own-v1", codes(preview, "changes"))

    def test_the_command_prints_it_and_no_log_calls_it_a_deletion(self) -> None:
        self.make("qemu")
        text = self.atoll("vm", "delete", str(ID), "--preview", "--output", "table")
        self.assertRegex(text, rf"Lost for good:\n  guest {ID} .*\n  disk scsi0 .*, in no backup: the bin is off")
        self.assertEqual(codes(json.loads(self.atoll("vm", "delete", str(ID), "--preview")), "lost")[1], "disk scsi0")
        self.assertIn("would be refused", self.atoll("vm", "snapshot", "delete", str(ID), "none", "--preview", code=1))
        self.assertIn("unknown option", self.atoll("vm", "start", str(ID), "--preview", code=2))
        logged = self.rest.get("/cluster/log", max=1)
        self.preview("DELETE", f"qemu/{ID}")
        self.assertEqual((self.rest.get("/cluster/log", max=1), self.status("qemu", ID)["status"]), (logged, "stopped"))


if __name__ == "__main__":
    unittest.main()
