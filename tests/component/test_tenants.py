#!/usr/bin/python3
"""A tenant reaches neither the host nor the data of other tenants, whichever way a setting or an id comes in."""
import copy
import os
import time
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase, finish_task
from support.deploy import guests
from support.node import NodeEnv
from support.paths import binary
from support.rest import ApiError, Rest, TaskError, warnings_of
from support.wait import wait_for_api

PASSWORD = "a password of tests"
TEMPLATE = f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"
HOOK = "private:snippets/hook"
# Settings that reach the host, or a network or storage that the tenant lacks.
SETTINGS = {
    "qemu": {"args": "-nographic", "affinity": "0", "hugepages": "2", "ivshmem": "size=1", "serial1": "/dev/ttyS0",
             "rng0": "source=/dev/hwrng", "usb0": "host=1234:5678", "hostpci0": "0000:01:00.0", "vmstatestorage": "private",
             "ide3": "/etc/hostname,media=cdrom", "net1": "virtio,bridge=private0", "net2": "virtio",
             "net3": "virtio,bridge=tagged0,tag=6", "net4": "virtio,bridge=tagged0,tag=5,trunks=6",
             "parallel0": "/dev/parport0", "numa0": "cpus=0,hostnodes=0,memory=64,policy=bind", "usb1": "mapping=stick",
             "hookscript": HOOK, "cicustom": f"user={HOOK}"},
    "lxc": {"mp1": "/etc,mp=/mnt", "dev0": "/dev/null", "features": "keyctl=1", "net1": "name=eth1,bridge=private0",
            "net2": "name=eth2,bridge=tagged0,tag=6", "hookscript": HOOK},
}
NEW = {"qemu": {"memory": 64, "scsi0": "local:0.001,format=qcow2"},
       "lxc": {"ostemplate": TEMPLATE, "rootfs": "local:0", "ostype": "unmanaged", "unprivileged": 1}}
GUEST = {"qemu": 100, "lxc": 101}
COPY = 110


class Tenants(unittest.TestCase):
    env: NodeEnv
    admin: Rest
    ann: Rest
    bob: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        cls.admin = env.rest
        env.set_up_storage()
        cls.admin.post("/storage", storage="private", type="dir", path=os.path.join(env.folder, "private"),
                       content="images,snippets")
        hook = Path(env.folder, "private", "snippets", "hook")
        hook.write_text("#!/bin/sh\n", encoding="ascii")
        hook.chmod(0o755)
        cls.admin.post("/cluster/mapping/usb", id="stick", map=f"node={env.node.name},id=1234:5678")
        cls.ann, cls.bob = cls.add_tenant("ann"), cls.add_tenant("bob")
        for kind, vmid in GUEST.items():
            cls.ann.wait(cls.ann.post(env.path(kind), vmid=vmid, pool="ann", **NEW[kind]))

    @classmethod
    def add_tenant(cls, name: str) -> Rest:
        user = f"{name}@pve"
        cls.admin.post("/access/users", userid=user, password=PASSWORD)
        cls.admin.post("/pools", poolid=name)
        for path, role in ((f"/pool/{name}", "PVEVMAdmin"), ("/storage/local", "PVEDatastoreUser"),
                           ("/sdn/zones/localnetwork/vmbr0", "PVESDNUser"),
                           ("/sdn/zones/localnetwork/tagged0/5", "PVESDNUser")):
            cls.admin.put("/access/acl", path=path, users=user, roles=role)
        rest = Rest(cls.env.node.url, cls.env.ca)
        rest.login(user, PASSWORD)
        return rest

    def run_task(self, rest: Rest, verb: str, *path: object, **params: Any) -> None:
        answer = getattr(rest, verb)(self.env.path(*path), **params)
        if answer:
            rest.wait(answer)

    def back_up(self, vmid: int) -> str:
        """Returns the guest's only backup."""
        for row in self.backups(vmid):
            self.run_task(self.admin, "delete", "storage/local/content", row.replace("/", "%2F"))
        self.run_task(self.admin, "post", "vzdump", vmid=vmid, storage="local")
        return self.backups(vmid)[0]

    def backups(self, vmid: int) -> list[str]:
        return [row["volid"] for row in self.admin.get(self.env.path("storage/local/content"), content="backup", vmid=vmid)]

    def denied(self, call: Callable[[], object]) -> None:
        with self.assertRaises(ApiError) as caught:
            call()
        self.assertEqual(caught.exception.status, 403, caught.exception)

    def ways_in(self, kind: str, name: str, value: str) -> Iterator[tuple[str, Callable[[], None]]]:
        """Prepares each way by which Ann could give one of her guests the setting, and yields her request."""
        vmid, ann = GUEST[kind], self.ann
        source = {"archive": ""} if kind == "qemu" else {"ostemplate": "", "restore": 1}
        yield "create", lambda: self.run_task(ann, "post", kind, vmid=COPY, pool="ann", **NEW[kind], **{name: value})
        yield "set", lambda: self.run_task(ann, "put", kind, vmid, "config", **{name: value})
        source[next(iter(source))] = self.back_up(vmid)
        given = {name: value} if kind == "qemu" else {name: value, "rootfs": NEW[kind]["rootfs"]}
        yield "restore with it", lambda: self.run_task(ann, "post", kind, vmid=vmid, force=1, **source, **given)
        self.run_task(self.admin, "put", kind, vmid, "config", **{name: value})
        if name not in ("hookscript", "cicustom"):  # a clone may keep the snippets that its source has now
            yield "clone", lambda: self.run_task(ann, "post", kind, vmid, "clone", newid=COPY, pool="ann", full=1)
        self.run_task(self.admin, "post", kind, vmid, "snapshot", snapname="with")
        source[next(iter(source))] = self.back_up(vmid)
        self.run_task(self.admin, "put", kind, vmid, "config", delete=name)
        yield "clone of a snapshot", lambda: self.run_task(ann, "post", kind, vmid, "clone", newid=COPY, pool="ann", full=1,
                                                           snapname="with")
        yield "rollback", lambda: self.run_task(ann, "post", kind, vmid, "snapshot/with/rollback")
        yield "restore", lambda: self.run_task(ann, "post", kind, vmid=vmid, force=1, storage="local", **source)
        yield "restore as new", lambda: self.run_task(ann, "post", kind, vmid=COPY, pool="ann", storage="local", **source)
        self.run_task(self.admin, "delete", kind, vmid, "snapshot/with")

    def test_no_way_in_gives_a_setting_that_needs_more_privileges(self) -> None:
        for kind, settings in SETTINGS.items():
            for name, value in settings.items():
                for way, request in self.ways_in(kind, name, value):
                    with self.subTest(kind=kind, setting=name, way=way):
                        self.denied(request)
                self.assertNotIn(name, self.admin.get(self.env.path(kind, GUEST[kind], "config")))
        self.assertEqual(self.admin.get("/cluster/nextid", vmid=COPY), str(COPY))

    def test_a_tenant_keeps_but_cannot_drop_what_an_administrator_has_set(self) -> None:
        self.run_task(self.admin, "put", "qemu/100/config", args="-nographic")
        self.addCleanup(self.run_task, self.admin, "put", "qemu/100/config", delete="args")
        self.run_task(self.ann, "put", "qemu/100/config", args="-nographic", cores=2)
        self.denied(lambda: self.run_task(self.ann, "put", "qemu/100/config", delete="args"))
        self.run_task(self.ann, "post", "qemu", vmid=100, force=1, archive=self.back_up(100))
        self.assertEqual(self.admin.get(self.env.path("qemu/100/config"))["args"], "-nographic")

    def test_a_tenant_cannot_delay_the_other_guests_of_the_node(self) -> None:
        def read_startup(kind: str, vmid: int) -> str | None:
            return self.admin.get(self.env.path(kind, vmid, "config")).get("startup")

        for kind, value in (("qemu", "order=1"), ("lxc", "order=1,up=3600"), ("lxc", "down=3600")):
            for way, request in self.ways_in(kind, "startup", value):
                with self.subTest(kind=kind, value=value, way=way):
                    if way not in ("clone", "restore", "restore as new"):
                        self.denied(request)
                        continue
                    request()
                    vmid = GUEST[kind] if way == "restore" else COPY
                    self.assertEqual(read_startup(kind, vmid), value if way == "clone" else None)
                    if way == "restore":  # it has removed the snapshot
                        self.run_task(self.admin, "post", kind, vmid, "snapshot", snapname="with")
                    else:
                        self.run_task(self.admin, "delete", kind, COPY)
        for kind, vmid in GUEST.items():
            self.run_task(self.admin, "put", kind, vmid, "config", startup="order=2,up=30")
            self.run_task(self.ann, "put", kind, vmid, "config", startup="up=30,order=2")
            self.denied(lambda: self.run_task(self.ann, "put", kind, vmid, "config", delete="startup"))
            source = {"archive": self.back_up(vmid)} if kind == "qemu" else {"ostemplate": self.back_up(vmid), "restore": 1}
            self.run_task(self.ann, "post", kind, vmid=vmid, force=1, storage="local", **source)
            self.assertIn("up=30", read_startup(kind, vmid) or "")
            self.run_task(self.admin, "put", kind, vmid, "config", delete="startup")
        self.run_task(self.ann, "put", "lxc/101/config", startup="order=1,down=60")
        self.run_task(self.ann, "put", "lxc/101/config", delete="startup")

    def test_no_access_on_a_pool_hides_its_guests_and_storages(self) -> None:
        def list_visible() -> set[str]:
            rows = rest.get("/cluster/resources") + rest.get(self.env.path("qemu")) + rest.get(self.env.path("storage"))
            names = {str(row.get("vmid") or row.get("storage")) for row in rows}
            return (names | set(rest.get("/access/permissions"))) & members

        members = {"100", "101", "private", "/vms/100", "/vms/101", "/storage/private"}
        self.admin.post("/access/users", userid="cleo@pve")
        self.addCleanup(self.admin.delete, "/access/users/cleo@pve")
        self.admin.put("/access/acl", path="/", users="cleo@pve", roles="PVEAdmin")
        self.admin.put("/pools/ann", storage="private")
        self.addCleanup(self.admin.put, "/pools/ann", storage="private", delete=1)
        rest = copy.copy(self.admin)
        rest.token = "cleo@pve!all=" + self.admin.post("/access/users/cleo@pve/token/all", privsep=0)["value"]
        wait_for_api("the members", 30, lambda: list_visible() == members)
        self.admin.put("/access/acl", path="/pool/ann", users="cleo@pve", roles="NoAccess")
        self.assertEqual(list_visible(), set())
        self.denied(lambda: rest.delete(self.env.path("qemu/100")))
        self.denied(lambda: rest.get(self.env.path("storage/private/content")))
        rest.get(self.env.path("storage/local/content"))

    def test_a_privileged_container_needs_an_administrator(self) -> None:
        self.denied(lambda: self.run_task(self.ann, "post", "lxc", vmid=COPY, pool="ann", **{**NEW["lxc"], "unprivileged": 0}))
        self.denied(lambda: self.run_task(self.ann, "post", "lxc", vmid=101, force=1, restore=1, unprivileged=0,
                                          ostemplate=self.back_up(101)))

    def test_the_id_of_a_deleted_guest_stays_with_its_owner_while_its_backups_exist(self) -> None:
        vmid = int(self.admin.get("/cluster/nextid"))
        self.run_task(self.ann, "post", "qemu", vmid=vmid, pool="ann", **NEW["qemu"])
        archive = self.back_up(vmid)
        self.run_task(self.ann, "delete", "qemu", vmid)
        self.assertNotEqual(int(self.admin.get("/cluster/nextid")), vmid)
        self.denied(lambda: self.run_task(self.bob, "post", "qemu", vmid=vmid, pool="bob"))
        self.denied(lambda: self.run_task(self.bob, "post", "qemu", vmid=vmid, pool="bob", archive=archive))
        self.admin.put("/storage/local", disable=1)
        time.sleep(2)  # the search for remains begins half a second after a change
        self.denied(lambda: self.run_task(self.bob, "post", "qemu", vmid=vmid, pool="bob"))
        self.admin.put("/storage/local", disable=0)
        self.run_task(self.ann, "post", "qemu", vmid=vmid, pool="ann", archive=archive)
        self.run_task(self.ann, "delete", "qemu", vmid)
        self.run_task(self.ann, "post", "qemu", vmid=vmid, pool="ann", **NEW["qemu"])
        wait_for_api("the next second", 10, lambda: self.run_task(self.admin, "post", "vzdump", vmid=vmid, storage="local",
                                                                  **{"prune-backups": "keep-last=1"}) is None)
        self.assertIn(archive, self.backups(vmid))

    def test_a_failed_restore_leaves_the_id_with_its_owner(self) -> None:
        self.run_task(self.ann, "post", "qemu", vmid=140, pool="ann", **NEW["qemu"])
        archive = self.back_up(140)
        self.run_task(self.ann, "delete", "qemu", 140)
        file = Path(self.admin.get(self.env.path("storage/local/content", archive.replace("/", "%2F")))["path"])
        whole = file.read_bytes()
        file.write_bytes(whole[:-8])
        with self.assertRaises(TaskError):
            self.run_task(self.ann, "post", "qemu", vmid=140, pool="ann", archive=archive)
        self.denied(lambda: self.run_task(self.bob, "post", "qemu", vmid=140, pool="bob"))
        file.write_bytes(whole)
        self.run_task(self.ann, "post", "qemu", vmid=140, pool="ann", archive=archive)

    def test_the_id_of_a_guest_without_remains_is_free_at_once(self) -> None:
        self.run_task(self.ann, "post", "qemu", vmid=150, pool="ann", **NEW["qemu"])
        self.run_task(self.ann, "delete", "qemu", 150)
        self.run_task(self.bob, "post", "qemu", vmid=150, pool="bob")

    def test_a_free_id_with_volumes_or_backups_of_others_is_skipped_and_refused(self) -> None:
        self.admin.put("/cluster/options", **{"next-id": "lower=200"})
        self.addCleanup(self.admin.put, "/cluster/options", delete="next-id")
        archive = self.back_up(100)
        file = Path(self.admin.get(self.env.path("storage/local/content", archive.replace("/", "%2F")))["path"])
        self.admin.post(self.env.path("storage/private/content"), vmid=200, filename="vm-200-pvc-1.raw", size="1M")
        os.link(file, file.with_name(file.name.replace("-100-", "-201-")))
        self.run_task(self.admin, "post", "qemu", vmid=202, **NEW["qemu"])
        self.env.atoll("store", "transact", "--operation", f"kind=delete,path=nodes/{self.env.name}/qemu-server/202.conf")
        self.assertEqual(int(self.ann.get("/cluster/nextid")), 203)
        ways: list[tuple[str, str, dict[str, Any]]] = [
            ("qemu", "vmid", {}), ("lxc", "vmid", NEW["lxc"]), ("qemu", "vmid", {"archive": archive}),
            ("qemu/100/clone", "newid", {"full": 1}), ("lxc/101/clone", "newid", {"full": 1}),
            ("launch/lxc", "vmid", {"image": TEMPLATE, "storage": "local", "bridge": "vmbr0"})]
        for vmid in (200, 201, 202):
            for path, name, params in ways:
                with self.subTest(vmid=vmid, path=path), self.assertRaisesRegex(ApiError, f"403.* for id {vmid}"):
                    self.run_task(self.ann, "post", path, pool="ann", **{name: vmid}, **params)
        self.assertRaisesRegex(ApiError, "already exists", self.run_task, self.bob, "post", "qemu", vmid=101, pool="bob")
        self.run_task(self.admin, "post", "qemu", vmid=200)

    def test_only_the_first_volume_of_an_id_reserves_it_for_a_tenant(self) -> None:
        content = self.env.path("storage/local/content")
        for name in ("vm-210-disk-0.raw", "vm-210-disk-1.raw"):
            self.ann.post(content, vmid=210, filename=name, size="1M")
        self.denied(lambda: self.bob.post(content, vmid=210, filename="vm-210-disk-2.raw", size="1M"))
        self.admin.post(content, vmid=211, filename="vm-211-disk-0.raw", size="1M")
        self.bob.post(content, vmid=211, filename="vm-211-disk-1.raw", size="1M")
        self.denied(lambda: self.run_task(self.bob, "post", "qemu", vmid=211, pool="bob"))
        self.denied(lambda: self.run_task(self.bob, "post", "qemu", vmid=210, pool="bob"))
        self.run_task(self.ann, "post", "qemu", vmid=210, pool="ann")

    def test_no_way_in_sets_or_removes_a_registered_tag(self) -> None:
        self.admin.put("/cluster/options", **{"registered-tags": "trusted"})
        self.addCleanup(self.admin.put, "/cluster/options", delete="registered-tags")
        for kind, vmid in GUEST.items():
            for way, request in self.ways_in(kind, "tags", "web;Trusted"):
                with self.subTest(kind=kind, way=way), self.assertRaisesRegex(ApiError, "403.*setting the tag '.rusted'"):
                    request()
            self.run_task(self.admin, "put", kind, vmid, "config", tags="trusted")
            self.run_task(self.ann, "put", kind, vmid, "config", tags="trusted;web")
            self.denied(lambda: self.run_task(self.ann, "put", kind, vmid, "config", delete="tags"))
            self.run_task(self.admin, "put", kind, vmid, "config", delete="tags")

    def test_a_tenant_sets_the_tags_that_the_options_list_as_allowed(self) -> None:
        for vmid, tag, pool in ((220, "seen", "ann"), (221, "unseen", "bob")):
            self.run_task(self.admin, "post", "qemu", vmid=vmid, tags=tag, pool=pool)
            self.addCleanup(self.run_task, self.admin, "delete", "qemu", vmid)
        self.admin.put("/access/acl", path="/vms/222", users="ann@pve", roles="PVEAuditor")
        self.env.atoll("store", "transact", "--operation",
                       "kind=put,path=nodes/other/lxc/222.conf,content=" + b"tags: far".hex())
        self.addCleanup(self.env.atoll, "store", "transact", "--operation", "kind=delete,path=nodes/other/lxc/222.conf")
        self.addCleanup(self.admin.put, "/cluster/options", delete="user-tag-access")
        for mode, allowed in (("existing", ["far", "listed", "seen"]), ("list", ["listed"]), ("none", [])):
            self.admin.put("/cluster/options", **{"user-tag-access": f"user-allow={mode},user-allow-list=listed"})
            self.assertEqual(self.ann.get("/cluster/options")["allowed-tags"], allowed)
            for tag in allowed:
                wait_for_api("the tags of all nodes", 10, lambda: self.ann.put(self.env.path("lxc/101/config"), tags=tag) or 1)
            for tag in {"far", "listed", "new", "seen", "unseen"} - set(allowed):
                self.denied(lambda: self.ann.put(self.env.path("qemu/100/config"), tags=tag))
            self.run_task(self.admin, "put", "lxc/101/config", delete="tags")

    def test_an_auditor_sees_no_password_in_an_address(self) -> None:
        url = "http://ann:hidden-word@127.0.0.1:9/a.iso"
        targets = "/cluster/notifications/endpoints"
        header = "name=Authorization,value=aGlkZGVu"
        self.admin.put("/cluster/options", http_proxy=url)
        self.addCleanup(self.admin.put, "/cluster/options", delete="http_proxy")
        self.admin.post("/cluster/image-sources", id="own", type="iso", url=url, checksums=url + ".sum")
        self.admin.put("/cluster/image-sources/own", title="Own")
        self.admin.post(f"{targets}/webhook", name="hook", url=url, method="post", header=header)
        self.admin.post(f"{targets}/gotify", name="push", server=url, token="x")
        self.admin.post("/access/domains", realm="web", type="openid", **{"issuer-url": url, "client-id": "x"})
        self.admin.post("/access/users", userid="eve@pve")
        self.admin.put("/access/acl", path="/", users="eve@pve", roles="PVEAuditor")
        token = self.admin.post("/access/users/eve@pve/token/read", privsep=0)
        auditor = Rest(self.env.node.url, self.env.ca, f"{token['full-tokenid']}={token['value']}")
        for path in ("/cluster/options", "/cluster/image-sources", "/cluster/image-sources/own", f"{targets}/webhook",
                     f"{targets}/webhook/hook", f"{targets}/gotify", "/access/domains/web"):
            with self.subTest(path):
                self.assertIn(url, str(self.admin.get(path)))
                self.assertIn("http://ann:***@127.0.0.1:9/a.iso", str(auditor.get(path)))
                self.assertNotRegex(str(auditor.get(path)), "hidden-word|aGlkZGVu")
        self.assertNotIn("hidden-word", str(auditor.get(self.env.path("images"))))
        self.assertNotIn("hidden-word", self.env.atoll("store", "read", "--path", "images.cfg").stdout)
        self.admin.delete("/cluster/image-sources/own")
        self.assertNotIn("images.urls", self.env.atoll("store", "list").stdout)

    def test_a_storage_on_any_path_needs_an_administrator(self) -> None:
        self.admin.put("/access/acl", path="/storage", users="bob@pve", roles="PVEDatastoreAdmin")
        self.addCleanup(self.admin.put, "/access/acl", path="/storage", users="bob@pve", roles="PVEDatastoreAdmin", delete=1)
        self.denied(lambda: self.bob.post("/storage", storage="etc", type="dir", path=os.path.join(self.env.folder, "etc")))
        self.denied(lambda: self.bob.put("/storage/private", **{"content-dirs": "images=other"}))

    def test_tokens_share_the_consoles_of_their_user(self) -> None:
        self.run_task(self.ann, "post", "lxc/101/status/start")
        self.addCleanup(self.run_task, self.ann, "post", "lxc/101/status/stop")
        token = self.admin.post("/access/users/ann@pve/token/more", privsep=0)
        other = Rest(self.env.node.url, self.env.ca, f"{token['full-tokenid']}={token['value']}")
        with self.assertRaisesRegex(ApiError, "already has"):
            for _ in range(100):
                self.ann.post(self.env.path("lxc/101/termproxy"))
        self.assertRaisesRegex(ApiError, "already has", other.post, self.env.path("lxc/101/termproxy"))
        self.assertIn("ticket", self.admin.post(self.env.path("lxc/101/termproxy")))

    def test_a_finished_task_keeps_no_password(self) -> None:
        self.run_task(self.ann, "post", "lxc", vmid=160, pool="ann", password="only-for-this-test", **NEW["lxc"])

        def holders() -> list[Path]:
            files = Path(self.env.node.state_dir, "tasks").rglob("spec*")
            return [file for file in files if b"only-for-this-test" in file.read_bytes()]
        wait_for_api("the password to be gone", 60, lambda: not holders())

    def test_a_template_that_does_not_fit_fails_the_creation(self) -> None:
        folder = Path(self.env.folder, "large")
        folder.mkdir()
        (folder / "data").write_bytes(os.urandom(12 << 20))
        self.env.run("tar", "-C", str(folder), "-czf", f"{folder}.tar.gz", ".")
        self.admin.wait(self.admin.upload(self.env.name, "local", "vztmpl", f"{folder}.tar.gz", lambda *_: None))
        with self.assertRaisesRegex(TaskError, "space|too small|fit"):
            self.run_task(self.admin, "post", "lxc", vmid=170, **{**NEW["lxc"], "ostemplate": "local:vztmpl/large.tar.gz",
                                                                  "rootfs": "local:0.0078125"})


class SetUp(NodeCase):
    """One method sets up a tenant, who then names neither the pool nor the network."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()

    @staticmethod
    def tenant(name: str, **more: Any) -> dict[str, Any]:
        return {"poolid": name, "userid": f"{name}@pve", "password": PASSWORD, "storage": "local", "bridge": "vmbr0", **more}

    def log_in(self, name: str) -> Rest:
        rest = Rest(self.env.node.url, self.env.ca)
        rest.login(f"{name}@pve", PASSWORD)
        return rest

    def accounts(self) -> list[Any]:
        return [self.rest.get(path) for path in ("/access/users", "/access/acl", "/pools")]

    def members(self, pool: str) -> list[int]:
        return sorted(row["vmid"] for row in self.rest.get(f"/pools/{pool}")["members"])

    def test_a_new_tenant_works_at_once_in_the_own_pool_and_network(self) -> None:
        self.atoll("network", "create", "acme", "10.20.0.0/24")
        self.atoll("tenant", "create", "acme", "acme@pve", "--password", "-", "--storage", "local", "--bridge", "acme",
                   "--max-memory", "1G", text_in=PASSWORD)
        self.assertEqual(self.rest.get("/pools/acme")["max-memory"], 1024)
        self.task("qemu", vmid=199, memory=64)
        acme, path = self.log_in("acme"), self.env.path
        token = "acme@pve!cli=" + acme.post("/access/users/acme@pve/token/cli", privsep=0)["value"]
        self.env.run("env", f"ATOLL_TOKEN={token}", f"ATOLL_CACERT={self.env.ca}", binary("atoll"), "--host", self.env.node.url,
                     "ct", "launch", TEMPLATE, "web", "--vmid", "100", "--memory", "64", "--disk-size", "1")
        self.assertIn("bridge=acme", self.config("lxc", 100)["net0"])
        finish_task(acme, acme.post(path("lxc/100/status/stop")))
        finish_task(acme, acme.post(path("lxc/100/clone"), newid=101))
        finish_task(acme, acme.post(path("qemu"), vmid=102, **NEW["qemu"]))
        finish_task(acme, acme.post(path("qemu/102/clone"), newid=103))
        finish_task(acme, acme.post(path("vzdump"), vmid=102, storage="local"))
        finish_task(acme, acme.post(path("qemu"), vmid=104, archive=self.volumes("local", content="backup", vmid=102)[0]))
        self.assertEqual(self.members("acme"), [100, 101, 102, 103, 104])
        finish_task(acme, acme.delete(path("qemu/104")))
        self.assertEqual(sorted(row["vmid"] for row in acme.get("/cluster/resources", type="vm")), [100, 101, 102, 103])
        self.refused(403, "vmbr0", acme.put, path("qemu/102/config"), net0="virtio,bridge=vmbr0")
        self.refused(403, "Pool.Allocate", acme.put, "/pools/acme", **{"max-memory": 0})

        upid = acme.post(path("launch/lxc"), vmid=105, image=TEMPLATE, memory="1G")
        self.assertRaisesRegex(TaskError, "max-memory", acme.wait, upid)
        self.assertNotRegex("\n".join(acme.log_of(path("tasks", upid))), "created volume|archive")

    def test_only_a_single_pool_is_chosen(self) -> None:
        self.rest.post("/access/tenants", **self.tenant("two", vlan=7))
        two = self.log_in("two")
        self.assertIn("tag=7", two.get(self.env.path("launch/lxc"))["net0"])
        self.rest.post("/pools", poolid="two/inner")
        finish_task(two, two.post(self.env.path("qemu"), vmid=120, memory=64))
        self.assertEqual(self.members("two"), [120])
        self.rest.post("/pools", poolid="second")
        self.rest.put("/access/acl", path="/pool/second", users="two@pve", roles="PVEVMAdmin")
        self.refused(403, "VM.Allocate", two.post, self.env.path("qemu"), vmid=121, memory=64)

    def test_a_refused_tenant_leaves_nothing(self) -> None:
        self.rest.post("/access/tenants", **self.tenant("first"))
        before = self.accounts()
        for status, text, wrong in ((400, "'nosuch' does not exist", {"storage": "local,nosuch"}),
                                    (400, "'nosuch' is neither", {"bridge": "nosuch"}),
                                    (400, "no such group", {"groups": "nosuch"}),
                                    (400, "parent pool", {"poolid": "no/such"}),
                                    (500, "pool 'first' already exists", {"poolid": "first"}),
                                    (500, "user 'first@pve' already exists", {"userid": "first@pve"})):
            self.refused(status, text, self.rest.post, "/access/tenants", **self.tenant("next", **{"max-guests": 1}, **wrong))
            self.assertEqual(self.accounts(), before)
        self.assertIn("other users can use this network",
                      warnings_of(self.rest, "POST", "/access/tenants", **self.tenant("next")))

    def test_the_caller_needs_the_right_for_each_step(self) -> None:
        needed = (("/access", "PVEUserAdmin"), ("/pool", "PVEPoolAdmin"), ("/pool", "PVEVMAdmin"),
                  ("/storage/local", "PVEDatastoreAdmin"), ("/sdn/zones/localnetwork/vmbr0/9", "Administrator"))
        for number, lacking in enumerate(needed):
            caller = self.client(f"lacks{number}@pve", *(rule for rule in needed if rule != lacking))
            self.refused(403, "Permission check failed", caller.post, "/access/tenants", **self.tenant("third", vlan=9))
        caller = self.client("reseller@pve", *needed)
        self.rest.post("/access/groups", groupid="admins")
        self.rest.put("/access/acl", path="/", groups="admins", roles="Administrator")
        for more in ({}, {"vlan": 9, "groups": "admins"}):
            self.refused(403, "Permission check failed", caller.post, "/access/tenants", **self.tenant("third", **more))
        caller.post("/access/tenants", **self.tenant("third", vlan=9))


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
