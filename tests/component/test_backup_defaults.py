#!/usr/bin/python3
"""With the default settings, backups, pruning and restores lose no data and show none to another tenant."""
import os
import re
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase, finish_task
from support.deploy import guests
from support.rest import Rest, TaskError, warnings_of
from support.wait import wait_for

IN_PLACE = {"force": 1, "in-place": 1}


class BackupDefaults(NodeCase):
    state: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        cls.state = str(cls.env.node.state_dir)
        cls.shell("mkdir -p /srv/disks; mount -t tmpfs -o size=1g,mode=755 none /srv/disks")  # the bin needs free space
        cls.rest.post("/storage", storage="disks", type="dir", path="/srv/disks", content="images,rootdir")
        cls.rest.post("/storage", storage="dumps", type="dir", path=f"{cls.state}/dumps", content="backup")
        cls.atoll("datastore", "create", "vault", f"{cls.state}/vault", "--storage", "vault")

    def make_container(self, vmid: int, **settings: Any) -> None:
        self.task("lxc", vmid=vmid, ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}",
                  **{"rootfs": "disks:0", "ostype": "unmanaged", **settings})

    def make_vm(self, vmid: int, **settings: Any) -> None:
        self.task("qemu", vmid=vmid, memory=64, scsi0="disks:0.0078125,format=raw", **settings)

    def path_of(self, volid: str) -> str:
        volid = volid.split(",")[0]
        return str(self.rest.get(self.env.path("storage", volid.split(":")[0], "content", volid))["path"])

    def volume_of(self, kind: str, vmid: int, key: str) -> str:
        return self.path_of(self.config(kind, vmid)[key])

    def save(self, vmid: int, storage: str, **options: Any) -> str:
        """Backs the guest up, and returns the id of the backup."""
        self.back_up(vmid, storage, **options)
        return self.volumes(storage, content="backup", vmid=vmid)[-1]

    def restore(self, vmid: int, volid: str, **params: Any) -> str:
        if "qemu" in volid or "/vm/" in volid:
            return self.task("qemu", vmid=vmid, archive=volid, **params)
        return self.task("lxc", vmid=vmid, ostemplate=volid, restore=1, **params)

    def delete(self, kind: str, vmid: int) -> None:
        finish_task(self.rest, self.rest.delete(self.env.path(kind, vmid), purge=1, **{"for-good": 1}))

    def save_and_damage(self, kind: str, vmid: int, file: str) -> str:
        """Writes new data to the file, backs the guest up to the store, and damages a chunk of that data."""
        self.shell(f"touch {self.state}/moment; head -c 4194304 /dev/urandom | dd of={file} conv=notrunc status=none")
        if kind == "lxc":
            self.shell(f"chown --reference={os.path.dirname(file)} {file}")
        volid = self.save(vmid, "vault")
        chunk = self.shell(f"ls -S $(find {self.state}/vault/.chunks -type f -newer {self.state}/moment)").split()[0]
        self.shell(f"dd if=/dev/zero of={chunk} bs=16 seek=300 count=1 conv=notrunc status=none")
        return volid

    def add_tenant(self, name: str) -> Rest:
        self.rest.post("/pools", poolid=name)
        return self.client(f"{name}@pve", (f"/pool/{name}", "PVEVMAdmin"), (f"/pool/{name}", "PVEPoolUser"),
                           *((f"/storage/{storage}", "PVEDatastoreUser") for storage in ("dumps", "disks", "vault")))

    def wait_for_unlock(self, kind: str, vmid: int) -> None:
        wait_for("the task", 60, lambda: "lock" not in self.config(kind, vmid))

    def test_a_backup_has_each_volume_without_backup_0(self) -> None:
        self.make_container(100, mp0="disks:0,mp=/srv", mp1="disks:0,mp=/cache,backup=0")
        before = self.config("lxc", 100)
        for key in ("mp0", "mp1"):
            self.shell(f"cd {self.volume_of('lxc', 100, key)}; echo payroll >data; chown --reference=. data")
        self.rest.post("/cluster/backup", id="one", vmid=100, schedule="yearly", storage="dumps")
        self.addCleanup(self.rest.delete, "/cluster/backup/one")
        [guest] = self.rest.get("/cluster/backup/one/included_volumes")["children"]
        self.assertEqual({row["id"] for row in guest["children"] if row["included"]}, {"100:rootfs", "100:mp0"})
        for storage, copy in (("dumps", 101), ("vault", 102)):
            self.restore(copy, self.save(100, storage), storage="disks")
            self.assertEqual([self.shell(f"ls {self.volume_of('lxc', copy, key)}") for key in ("mp0", "mp1")], ["data\n", ""])
        self.assertEqual(self.config("lxc", 100), before)

    def end_of_backup(self, **options: Any) -> tuple[str, str]:
        """Returns the exit status and the log of a backup."""
        time.sleep(1)  # the time is part of a backup's name
        upid = self.rest.post(self.env.path("vzdump"), **{"storage": "dumps", **options})
        log = finish_task(self.rest, upid)
        return self.rest.get(self.env.path("tasks", upid, "status"))["exitstatus"], log

    def test_a_backup_that_lacks_data_does_not_end_with_ok(self) -> None:
        self.make_container(210, mp0="/srv/disks,mp=/host", mp1="/srv/disks,mp=/media,ro=1")
        self.make_vm(211, scsi1="disks:0.001")
        self.rest.put(self.env.path("qemu", 211, "config"), delete="scsi1")
        self.rest.post("/cluster/backup", id="two", vmid="210,211", schedule="yearly", storage="dumps")
        self.addCleanup(self.rest.delete, "/cluster/backup/two")

        def uncovered() -> dict[int, str]:
            return {row["vmid"]: row.get("volumes") for row in self.rest.get("/cluster/backup-info/not-backed-up")
                    if row["vmid"] in (210, 211)}
        self.assertEqual(uncovered(), {210: "mp0", 211: "unused0"})
        for vmid, name in uncovered().items():
            status, log = self.end_of_backup(vmid=vmid)
            self.assertRegex(status, "^WARNINGS")
            self.assertIn(f"lacks the data of {name};", log)
        self.rest.put(self.env.path("lxc", 210, "config"), mp0="/srv/disks,mp=/host,backup=0")
        self.rest.put(self.env.path("qemu", 211, "config"), scsi1=self.config("qemu", 211)["unused0"] + ",backup=0")
        self.assertEqual((self.end_of_backup(vmid="210,211")[0], uncovered()), ("OK", {}))

    def test_a_backup_without_the_promised_freeze_does_not_end_with_ok(self) -> None:
        for vmid, agent, status in ((215, "1", "^WARNINGS"), (216, "1,freeze-fs=0", "^OK")):
            self.make_vm(vmid, agent=agent, start=1)
            self.addCleanup(self.task, f"qemu/{vmid}/status/stop")
            self.assertRegex(self.end_of_backup(vmid=vmid)[0], status)

    def test_a_backup_has_the_persistent_volumes_of_kubernetes(self) -> None:
        self.rest.post("/storage", storage="claims", type="dir", path="/srv/disks/claims", content="images")
        clusters = b"cluster: lab\n\tvolumes claims\n"
        self.atoll("store", "transact", "--operation", f"kind=put,path=kubernetes.cfg,content={clusters.hex()}")
        content = self.env.path("storage/claims/content")
        claim = self.rest.post(content, vmid=9999, filename="vm-9999-pvc-1.raw", size="4M")
        self.shell(f"printf orders | dd of={self.path_of(claim)} conv=notrunc status=none")
        self.make_vm(220, scsi1=f"{claim},backup=0")
        others = ",".join(str(row["vmid"]) for row in self.rest.get("/cluster/resources", type="vm") if row["vmid"] != 220)
        self.assertEqual(self.end_of_backup(exclude=others or "100")[0], "OK")
        volids = [*self.volumes("dumps", vmid=220), self.save(220, "vault")]
        self.shell(f"printf newest | dd of={self.path_of(claim)} conv=notrunc status=none")
        for copy, volid in enumerate(volids, 221):
            self.assertIn("keeps its present data", self.restore(220, volid, force=1))
            self.assertEqual(self.shell(f"head -c 6 {self.volume_of('qemu', 220, 'scsi1')}"), "newest")
            self.restore(copy, volid, storage="disks")
            self.assertNotIn("backup=", self.config("qemu", copy)["scsi1"])
            self.assertEqual(self.shell(f"head -c 6 {self.volume_of('qemu', copy, 'scsi1')}"), "orders")

        self.rest.put(self.env.path("qemu", 220, "config"), delete="scsi1")
        status, log = self.end_of_backup(exclude=f"{others},221,222".lstrip(","))
        self.assertRegex(status, "^WARNINGS")
        self.assertIn(f"'{claim}' has no new backup", log)
        finish_task(self.rest, self.rest.delete(self.env.path("storage/claims/content", claim)))
        self.atoll("storage", "volume", "copy", "disks", "--volume", self.config("qemu", 221)["scsi1"].split(",")[0],
                   "--target", claim)
        self.assertEqual(self.shell(f"head -c 6 {self.path_of(claim)}"), "orders")

    def test_backups_without_an_identity_go_by_the_time_of_the_deletion(self) -> None:
        for _ in range(2):
            self.make_vm(230)
            self.save(230, "dumps")
            self.delete("qemu", 230)
            time.sleep(1)
        self.shell(f"rm {self.state}/dumps/dump/*-230-*.identity")
        finish_task(self.rest, self.rest.delete(self.env.path("storage/dumps/prunebackups"), vmid=230,
                                                **{"prune-backups": "keep-last=1"}))
        self.assertEqual([row.get("former") for row in self.rest.get(self.env.path("storage/dumps/content"), vmid=230)], [1, 1])

    def test_a_backup_does_not_reuse_a_chunk_that_a_verification_has_found_damaged(self) -> None:
        self.task("qemu", vmid=240, memory=64, scsi0="disks:0.0078125,format=qcow2")
        self.make_container(242)
        self.shell(f"touch {self.state}/moment; head -c 4194304 /dev/urandom >{self.state}/data; "
                   f"qemu-io -c 'write -s {self.state}/data 0 4M' {self.volume_of('qemu', 240, 'scsi0')}; "
                   f"cd {self.volume_of('lxc', 242, 'rootfs')}; cp {self.state}/data .; chown --reference=. data; sleep 2")
        for vmid in (240, 242):
            self.save(vmid, "vault")
        self.shell(f"for chunk in $(find {self.state}/vault/.chunks -type f -size +500k -newer {self.state}/moment); do "
                   "dd if=/dev/zero of=$chunk bs=16 seek=300 count=1 conv=notrunc status=none; done")
        for vmid in (240, 242):
            self.assertRaises(TaskError, self.task, "backup-stores/vault/verify", **{"backup-id": vmid})
            self.restore(vmid + 1, self.save(vmid, "vault"))

    def test_an_including_pattern_overrides_the_exclusions_of_a_container(self) -> None:
        self.make_container(250)
        self.shell(f"cd {self.volume_of('lxc', 250, 'rootfs')}; echo /cache >.pxarexclude; touch cache; "
                   "chown --reference=. cache .pxarexclude")
        for copy, options in ((251, {}), (252, {"exclude-path": "!*"})):
            self.restore(copy, self.save(250, "vault", **options))
            self.assertEqual("cache" in self.shell(f"ls {self.volume_of('lxc', copy, 'rootfs')}").split(), bool(options))

    def test_a_volume_that_an_older_backup_lacks_stays_attached(self) -> None:
        self.make_container(105, mp0="disks:0,mp=/srv,backup=0")
        volid = self.save(105, "dumps")
        self.shell(f"a={self.path_of(volid)}; sed -i 's/,backup=0/,shared=0/' $a; rm -f $a.sha256")
        mount = self.config("lxc", 105)["mp0"].replace(",backup=0", "")
        self.rest.put(self.env.path("lxc", 105, "config"), mp0=mount, mp1="disks:0.02,mp=/later")
        later = self.config("lxc", 105)["mp1"].split(",")[0]
        self.shell(f"echo payroll >{self.path_of(mount)}/data")
        self.assertIn("keeps its present files", self.restore(105, volid, force=1, storage="disks"))
        config = self.config("lxc", 105)
        self.assertEqual((config["mp0"], config["unused0"], self.shell(f"cat {self.path_of(mount)}/data")),
                         (mount, later, "payroll\n"))
        self.assertIn("WARN: mp0: /srv is empty", self.restore(106, volid, storage="disks"))

    def test_a_damaged_backup_does_not_count_and_does_not_come_back(self) -> None:
        self.make_vm(110, description="good")
        good = self.save(110, "vault")
        self.rest.put(self.env.path("qemu", 110, "config"), description="damaged")
        damaged = self.save_and_damage("qemu", 110, self.volume_of("qemu", 110, "scsi0"))
        self.assertRaises(TaskError, self.task, "backup-stores/vault/verify")
        finish_task(self.rest, self.rest.delete(self.env.path("storage/vault/prunebackups"), vmid=110,
                                                **{"prune-backups": "keep-last=1"}))
        self.task("backup-stores/vault/prune", **{"prune-backups": "keep-last=1"})
        self.assertEqual(self.volumes("vault", vmid=110), [good, damaged])
        self.assertEqual(self.volumes("vault", vmid=110, latest=1), [good])
        self.delete("qemu", 110)
        time.sleep(1)
        finish_task(self.rest, self.rest.post("/cluster/backup-info/guests/110/restore"))
        self.assertEqual(self.config("qemu", 110)["description"].strip(), "good")

    def test_the_next_guest_with_an_id_does_not_open_the_old_backups(self) -> None:
        ann, ben = self.add_tenant("ann"), self.add_tenant("ben")
        self.make_container(120, pool="ann")
        old = {storage: self.save(120, storage) for storage in ("dumps", "vault")}
        self.delete("lxc", 120)
        time.sleep(1)
        self.make_container(120, pool="ben")
        for storage, volid in old.items():
            own, content = self.save(120, storage), self.env.path("storage", storage, "content")
            prune = self.env.path("storage", storage, "prunebackups")
            self.assertEqual([[row["volid"] for row in rest.get(path, vmid=120)] for rest in (ann, ben)
                              for path in (content, prune)], [[volid], [volid], [own], [own]])
            item = self.env.path("storage", storage, "content", volid)
            for call, path, params in (
                    (ben.get, item, {}), (ben.put, item, {"notes": "mine"}), (ben.delete, item, {}),
                    (ben.get, self.env.path("vzdump/extractconfig"), {"volume": volid}),
                    (ben.get, self.env.path("storage", storage, "file-restore/list"), {"volume": volid, "filepath": "/"}),
                    (ben.post, self.env.path("lxc"), {"vmid": 121, "ostemplate": volid, "restore": 1, "pool": "ben"})):
                self.refused(403, "former guest 120", call, path, **params)
            self.assertIn("rootfs", ann.get(self.env.path("vzdump/extractconfig"), volume=volid))
            finish_task(self.rest, ben.delete(self.env.path("storage", storage, "content", own)))
        self.refused(400, "ostemplate", ben.post, self.env.path("lxc"), vmid=121, pool="ben",
                     ostemplate=old["dumps"], rootfs="disks:0", unprivileged=1, ostype="unmanaged")
        self.delete("lxc", 120)
        wait_for("the record", 10, lambda: not ben.get(self.env.path("storage/dumps/content"), vmid=120))
        self.assertEqual(len(ann.get(self.env.path("storage/dumps/content"), vmid=120)), 1)

    def test_a_restore_over_the_guest_of_another_tenant_is_refused(self) -> None:
        for pool in ("left", "right"):
            self.rest.post("/pools", poolid=pool)
        for make, first in ((self.make_vm, 130), (self.make_container, 135)):
            for offset, pool in enumerate(("left", "left", "right")):
                make(first + offset, pool=pool)
            volid = self.save(first, "dumps")
            self.restore(first + 1, volid, force=1)
            self.refused(400, "give other-guest", self.restore, first + 2, volid, force=1)
            self.restore(first + 2, volid, force=1, **{"other-guest": 1})

    def test_a_prune_of_former_guests_takes_only_those_that_this_cluster_has_deleted(self) -> None:
        self.make_vm(140)
        own = self.path_of(self.save(140, "dumps"))
        foreign = own.replace("-140-", "-141-")
        self.shell(f"cp {own} {foreign}; printf {'ab' * 16} >{foreign}.identity")
        self.delete("qemu", 140)
        wait_for("the record", 10, lambda: self.rest.get(self.env.path("storage/dumps/content"), vmid=140)[0].get("former"))
        for vmid in (140, 141):
            finish_task(self.rest, self.rest.delete(self.env.path("storage/dumps/prunebackups"), former=1, vmid=vmid))
        self.assertEqual(self.shell(f"ls {self.state}/dumps/dump/*-14[01]-*").split(), [foreign, foreign + ".identity"])

    def test_a_restore_notices_a_changed_byte_of_an_archive(self) -> None:
        self.make_vm(150)
        self.make_container(151)
        self.shell(f"printf balance=1000 | dd of={self.volume_of('qemu', 150, 'scsi0')} conv=notrunc status=none; "
                   f"cd {self.volume_of('lxc', 151, 'rootfs')}; echo balance=1000 >account; chown --reference=. account")
        for kind, vmid in (("qemu", 150), ("lxc", 151)):
            volid, before = self.save(vmid, "dumps"), self.config(kind, vmid)
            folder, name = os.path.split(self.path_of(volid))
            self.shell(f"cd {folder}; sha256sum --check {name}.sha256; sed -i s/balance=1000/balance=9000/ {name}")
            self.assertRaisesRegex(TaskError, "is damaged", self.restore, vmid, volid, force=1)
            self.assertEqual(self.config(kind, vmid), before)

    def test_a_backup_with_read_all_replaces_a_damaged_chunk(self) -> None:
        self.make_vm(155)
        self.make_container(157)
        for kind, vmid, file in (("qemu", 155, self.volume_of("qemu", 155, "scsi0")),
                                 ("lxc", 157, self.volume_of("lxc", 157, "rootfs") + "/data")):
            self.save_and_damage(kind, vmid, file)
            self.restore(vmid + 1, self.save(vmid, "vault", **{"read-all": 1}))

    def test_a_store_verifies_weekly_unless_it_is_told_not_to(self) -> None:
        store = self.env.path("backup-stores/vault")
        self.assertEqual(self.rest.get(store)["verify-schedule"], "weekly")
        self.rest.put(store, **{"verify-schedule": "never"})
        self.addCleanup(self.rest.put, store, delete="verify-schedule")
        self.assertEqual(self.rest.get(store)["verify-schedule"], "never")

    def test_a_pool_includes_its_subpools(self) -> None:
        for vmid, pool in enumerate(("shop", "shop/db", "shopping"), 160):
            self.rest.post("/pools", poolid=pool)
            self.make_vm(vmid, pool=pool)
        self.task("vzdump", pool="shop", storage="dumps")
        self.assertEqual([len(self.volumes("dumps", vmid=vmid)) for vmid in (160, 161, 162)], [1, 1, 0])

    def test_a_restore_in_place_from_a_damaged_backup_changes_nothing(self) -> None:
        self.make_vm(170, tags="old")
        self.make_container(171, tags="old")
        files = {170: self.volume_of("qemu", 170, "scsi0"), 171: self.volume_of("lxc", 171, "rootfs") + "/data"}
        for kind, vmid in (("qemu", 170), ("lxc", 171)):
            volid = self.save_and_damage(kind, vmid, files[vmid])
            self.shell(f"head -c 8388608 /dev/urandom | dd of={files[vmid]} conv=notrunc status=none")
            before = self.config(kind, vmid), self.shell(f"sha256sum {files[vmid]}")
            self.assertRaisesRegex(TaskError, "vault:backup", self.restore, vmid, volid, tags="new", **IN_PLACE)
            self.assertEqual((self.config(kind, vmid), self.shell(f"sha256sum {files[vmid]}")), before)

    def test_a_copy_beside_its_original_gets_no_traffic_of_it(self) -> None:
        self.make_container(180, onboot=1, net0="name=eth0,bridge=vmbr0,ip=192.0.2.7/24")
        self.make_vm(185, onboot=1, net0="virtio,bridge=vmbr0", ipconfig0="ip=192.0.2.8/24")
        for kind, vmid, source in (("lxc", 180, {"restore": 1}), ("qemu", 185, {})):
            original, volid = self.config(kind, vmid)["net0"], self.save(vmid, "dumps")
            [mac] = re.findall(r"(?:\w\w:){5}\w\w", original)
            source = {**source, "ostemplate" if kind == "lxc" else "archive": volid}
            self.assertIn(f"guest {vmid} has the address",
                          warnings_of(self.rest, "POST", self.env.path(kind), vmid=vmid + 1, **source))
            self.wait_for_unlock(kind, vmid + 1)
            self.assertIn(f"guest {vmid} has the address", self.task(f"{kind}/{vmid}/clone", newid=vmid + 2, full=1))
            for copy in (vmid + 1, vmid + 2):
                self.assertNotIn(mac, self.config(kind, copy)["net0"])
                self.assertIn("link_down=1", self.config(kind, copy)["net0"])
                self.assertNotIn("onboot", self.config(kind, copy))
            self.restore(vmid + 3, volid, unique=0)
            self.restore(vmid, volid, force=1)
            self.assertEqual([self.config(kind, one)["net0"] for one in (vmid, vmid + 3)], [original, original])
            self.assertEqual(self.config(kind, vmid)["onboot"], 1)

    def test_a_guest_from_the_bin_does_not_take_an_address_back(self) -> None:
        self.rest.put("/cluster/options", bin=3)
        self.addCleanup(self.rest.put, "/cluster/options", bin=0)
        self.make_container(190, net0="name=eth0,bridge=vmbr0,ip=192.0.2.9/24")
        finish_task(self.rest, self.rest.delete(self.env.path("lxc", 190)))
        self.make_container(191, net0="name=eth0,bridge=vmbr0,ip=192.0.2.9/25")
        self.assertIn("guest 191 has the address", finish_task(self.rest, self.rest.post(
            "/cluster/backup-info/guests/190/restore")))
        self.assertIn("link_down=1", self.config("lxc", 190)["net0"])

    def test_each_volume_returns_to_its_storage(self) -> None:
        self.rest.post("/storage", storage="second", type="dir", path=f"{self.state}/second", content="rootdir")
        self.make_container(200, mp0="second:0,mp=/srv")
        volid = self.save(200, "dumps")
        self.restore(201, volid)
        self.rest.put("/storage/second", disable=1)
        self.addCleanup(self.rest.put, "/storage/second", disable=0)
        self.restore(202, volid)
        self.assertEqual([self.config("lxc", vmid)[key].split(":")[0] for vmid in (201, 202) for key in ("rootfs", "mp0")],
                         ["disks", "second", "disks", "local"])

    def test_a_job_keeps_its_storage_and_the_store_below_it(self) -> None:
        for storage in ("dumps", "vault"):
            self.rest.post("/cluster/backup", id=f"to-{storage}", all=1, schedule="yearly", storage=storage)
            self.addCleanup(self.rest.delete, f"/cluster/backup/to-{storage}")
        self.refused(400, "job 'to-dumps'", self.rest.put, "/storage/dumps", content="iso")
        self.rest.put("/storage/dumps", content="iso,backup")
        self.refused(500, "job 'to-vault'", self.rest.delete, self.env.path("backup-stores/vault"), force=1)

    def test_a_storage_keeps_its_store(self) -> None:
        path = self.env.path("backup-stores/shelf")
        self.atoll("datastore", "create", "shelf", f"{self.state}/shelf", "--storage", "onshelf")
        self.addCleanup(self.rest.delete, "/storage/onshelf", force=1)
        self.assertIn("onshelf", self.rest.delete(path, preview=1)["refusals"][0]["text"])
        self.refused(500, "onshelf", self.rest.delete, path)
        self.assertIn("storage onshelf becomes inactive", str(self.rest.delete(path, force=1, preview=1)["changes"]))
        self.rest.delete(path, force=1)

    def test_a_folder_volume_goes_with_its_locked_files(self) -> None:
        self.make_container(219, rootfs="local:0", unprivileged=0)
        root = self.volume_of("lxc", 219, "rootfs")
        self.assertNotIn("used", self.rest.get(self.env.path("storage/local/content"), vmid=219)[0])
        self.assertNotIn("0 B", self.atoll("storage", "volume", "list", "local", "--vmid", "219", "--output", "table"))
        self.shell(f"cd {root}; mkdir locked; touch locked/file log; chattr +i locked/file locked .; chattr +a log")
        self.addCleanup(self.shell, f"chattr -R -f -i -a {os.path.dirname(root)} || true")
        self.delete("lxc", 219)
        self.shell(f"test ! -e {os.path.dirname(root)}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
