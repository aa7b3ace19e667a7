#!/usr/bin/python3
"""A node as the target of `qm remote-migrate` and `pct remote-migrate`."""
import contextlib
import io
import json
import os
import shlex
import signal
import subprocess
import tarfile
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any, cast

import support_path  # noqa: F401
import websocket
from support.btrfs import mount_btrfs
from support.deploy import guests
from support.node import NodeEnv
from support.paths import BUILD
from support.pve_site import PveSite
from support.remote_source import Refused, Source, Volume, check_fingerprint, send_bytes, sized
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for, wait_for_api

DATA = os.urandom(1 << 20) + bytes(2 << 20) + os.urandom(1 << 20)
RULES = "[OPTIONS]\n\nenable: 0\n\n[RULES]\n\nIN ACCEPT -p tcp -dport 22\n"
SMALL_VM = "memory: 64\nname: small\nscsi0: far:vm-7-disk-0,size=4M\n"
SMALL_CT = "arch: amd64\nhostname: moved\nostype: unmanaged\nrootfs: far:subvol-7-disk-0,size=0T\nunprivileged: 1\n"
VM = """#Came from far away.
agent: 1
boot: order=virtio0
cipassword: $5$salt$Gcm6FsVtF/Qa77ZKD.iwsJlCVPY0XSMgLJL0Hnww/c1
cores: 1
ide0: none,media=cdrom
ide2: far:7/vm-7-cloudinit.qcow2,media=cdrom
lock: migrate
machine: q35
memory: 256
meta: creation-qemu=10.1.2,ctime=1760000000
name: moved
net0: virtio=BC:24:11:00:00:07,bridge=vmbr0
ostype: l26
parent: old
scsi1: far:7/vm-7-disk-1.qcow2,format=qcow2,size=4M
serial0: socket
smbios1: uuid=0a1b2c3d-0000-4000-8000-000000000007
unused0: far:vm-7-disk-2
virtio0: far:7/vm-7-disk-0.qcow2,size=1G
vmgenid: 0a1b2c3d-0000-4000-8000-000000000008

[PENDING]
memory: 512

[special:cloudinit]
name: former

[old]
memory: 128
snaptime: 1760000001
"""
env = cast(NodeEnv, None)
butter = cast(Path, None)


def setUpModule() -> None:
    global env, butter
    clean_up = unittest.enterModuleContext(contextlib.ExitStack())
    butter = Path(clean_up.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")), "btrfs")
    butter.parent.chmod(0o755)
    mount_btrfs(str(butter), clean_up, True)
    env = NodeEnv(etc_pve=True)
    clean_up.callback(env.stop)
    env.set_up_storage()


def shell(script: str) -> str:
    done = env.run("env", f"ATOLL_RUN_DIR={env.node.run_dir}", f"PATH={BUILD}/bin:/usr/bin:/usr/sbin", "bash", "-eo",
                   "pipefail", "-c", f"cd {shlex.quote(env.folder)}; {script}", check=False, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout


def output_of(script: str) -> bytes:
    shell(f"({script}) | cat >output")
    return Path(env.folder, "output").read_bytes()


def folder_of(vmid: int) -> Path:
    return Path(env.node.state_dir, "local/images", str(vmid))


def raw(name: str = "far:vm-7-disk-0", data: bytes = DATA, **more: Any) -> Volume:
    return Volume(name, "raw", {"raw+size": sized(data)}, **more)


def qcow2(name: str, image: bytes, **more: Any) -> Volume:
    return Volume(name, "qcow2", {"qcow2+size": sized(image, len(DATA))}, with_snapshots=True, **more)


def folder(*members: tuple[str, bytes, int], link: str = "", **more: Any) -> Volume:
    """Each member has a name, a type and an owner."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, kind, owner in ((".", tarfile.DIRTYPE, 100000), *members):
            info = tarfile.TarInfo(name)
            info.type, info.uid, info.gid, info.mode = kind, owner, owner, 0o755
            info.linkname = link if kind == tarfile.SYMTYPE else ""
            info.devmajor, info.devminor = 1, 3
            tar.addfile(info)
    return Volume("far:subvol-7-disk-0", "subvol", {"tar+size": sized(archive.getvalue(), 0)}, **more)


class Case(unittest.TestCase):
    def open(self, kind: str, vmid: int, rest: Rest | None = None, **lists: str) -> Source:
        source = Source(rest or env.rest, kind, vmid, **lists)
        self.addCleanup(source.cut)
        return source

    def finish(self, source: Source) -> None:
        source.call("unlock")
        source.quit()
        env.rest.wait(source.upid)

    def check_nothing_left(self, source: Source, cause: str, kept: tuple[str, ...] = ()) -> None:
        vmid = int(source.path.rsplit("/", 1)[1])
        with self.assertRaisesRegex(TaskError, cause):
            env.rest.wait(source.upid)
        wait_for("the clean-up", 60, lambda: not shell(f"find /etc/pve/ -name '{vmid}.*'")
                 and sorted(path.name for path in folder_of(vmid).glob("*")) == list(kept))


class Arrivals(Case):
    def test_a_vm_keeps_its_data_and_settings_and_starts(self) -> None:
        check_fingerprint(env.rest)
        system = Path(guests.DISK).read_bytes()
        empty = output_of("qemu-img create -q -f qcow2 empty.qcow2 4M; cat empty.qcow2")
        source = self.open("qemu", 200).connect()
        self.assertEqual(env.rest.get(source.path + "/config")["lock"], "create")
        volids = source.send_guest(VM, [
            qcow2("far:7/vm-7-disk-0.qcow2", system, ending="close"), qcow2("far:7/vm-7-cloudinit.qcow2", empty),
            Volume("far:7/vm-7-disk-1.qcow2", "qcow2", {"raw+size": sized(DATA)}, ending="nothing"),
            raw("far:vm-7-disk-2", ending="half-close"), raw("far:vm-7-disk-3")], RULES)
        self.finish(source)
        self.assertEqual([volid.removeprefix("local:200/vm-200-") for volid in volids],
                         ["disk-0.qcow2", "cloudinit.qcow2", "disk-1.raw", "disk-2.raw", "disk-3.raw"])
        for name, data in (("disk-0.qcow2", system), ("disk-1.raw", DATA), ("disk-2.raw", DATA)):
            self.assertTrue((folder_of(200) / f"vm-200-{name}").read_bytes() == data, name)
        text = shell("cat /etc/pve/qemu-server/200.conf")
        for line in (*(line for line in VM.split("\n[")[0].splitlines() if line.split(":")[0] in (
                "#Came from far away.", "cipassword", "meta", "net0", "smbios1", "vmgenid")),
                f"scsi1: {volids[2]},size=4M", f"unused1: {volids[4]}", "name: former"):
            self.assertIn(line, text.splitlines())
        self.assertNotRegex(text, "lock:|parent:|PENDING|snaptime")
        self.assertEqual([rule["dport"] for rule in env.rest.get(source.path + "/firewall/rules")], ["22"])
        env.rest.wait(env.rest.post(source.path + "/status/start"))
        env.wait_for_agent(200)
        env.rest.wait(env.rest.post(source.path + "/status/stop"))

    def test_a_vm_starts_with_its_efi_variables_and_tpm(self) -> None:
        env.rest.wait(env.rest.post(env.path("qemu"), vmid=107, memory=128, bios="ovmf", machine="q35",
                                    efidisk0="local:1", tpmstate0="local:1,version=v2.0"))
        config = env.rest.get(env.path("qemu", 107, "config"))
        efi, tpm = (config[name].split(",")[0] for name in ("efidisk0", "tpmstate0"))
        image = output_of(f"qemu-img convert -O qcow2 $(pvesm path {efi}) efi.qcow2; cat efi.qcow2")
        source = self.open("qemu", 201).connect()
        volids = source.send_guest(shell("grep -v smbios1 /etc/pve/qemu-server/107.conf"), [
            Volume(efi, "qcow2", {"qcow2+size": sized(image)}, True, "nothing"),
            Volume(tpm, "raw", {"raw+size": output_of(f"pvesm export {tpm} raw+size -")})])
        self.finish(source)
        for old, new in zip((efi, tpm), volids):
            shell(f"qemu-img compare $(pvesm path {old}) $(pvesm path {new})")
        for verb in ("start", "stop"):
            env.rest.wait(env.rest.post(f"{source.path}/status/{verb}"))

    def test_a_container_keeps_its_files_and_starts(self) -> None:
        env.make_ct(108, start=False, mp0="local:0.02,mp=/data")
        config = env.rest.get(env.path("lxc", 108, "config"))
        root, data = (config[name].split(",")[0] for name in ("rootfs", "mp0"))
        archive = output_of(f"tar -C $(pvesm path {root}) --numeric-owner --xattrs --acls --sparse -cp .")
        source = self.open("lxc", 202).connect()
        volids = source.send_guest(shell("cat /etc/pve/lxc/108.conf") + "lock: migrate\n\n[pve:pending]\nswap: 32\n", [
            Volume(root, "subvol", {"tar+size": sized(archive, 0)}, ending="nothing"),
            Volume(data, "raw", {"raw+size": output_of(f"pvesm export {data} raw+size -")})])
        shell(f"cmp $(pvesm path {data}) $(pvesm path {volids[1]});"
              f"diff -r --no-dereference $(pvesm path {root}) $(pvesm path {volids[0]})")
        owners = [shell(f"cd $(pvesm path {volid}); find -printf '%p %U %G %m\n' | sort") for volid in (root, volids[0])]
        self.assertEqual(*owners)
        with self.assertRaisesRegex(Refused, "after 'unlock'"):
            source.call("start")
        source.call("unlock")
        source.call("start")
        source.quit()
        wait_for("the task", 30, lambda: env.rest.get(env.path("tasks", source.upid, "status"))["status"] == "stopped")
        self.assertIn(" /data ", shell("pct exec 202 -- cat /proc/mounts"))
        self.assertEqual(env.rest.get(source.path + "/config", current=1)["swap"], 32)
        env.rest.wait(env.rest.post(source.path + "/status/stop"))

    def test_a_container_keeps_its_snapshots_in_a_stream_that_has_them(self) -> None:
        env.rest.post("/storage", storage="butter", type="btrfs", path=str(butter), content="rootdir")
        env.make_ct(109, start=False, rootfs="butter:0")
        root = env.rest.get(env.path("lxc", 109, "config"))["rootfs"].split(",")[0]
        shell(f"echo old >$(pvesm path {root})/mark; pct snapshot 109 before; echo new >$(pvesm path {root})/mark")
        conf = shell("cat /etc/pve/lxc/109.conf")
        source = self.open("lxc", 203, storages="butter").connect()
        with self.assertRaisesRegex(Refused, "came without its snapshot 'before'"):
            source.send_guest(conf, [Volume(root, "subvol", folder().streams)])
        source.quit(cleanup=True)
        self.check_nothing_left(source, "came without")

        source = self.open("lxc", 203, storages="butter").connect()
        stream = output_of(f"pvesm export {root} btrfs - --with-snapshots 1")
        volid, = source.send_guest(conf, [Volume(root, "subvol", {"btrfs": stream}, True)], storage="butter")
        self.finish(source)
        self.assertEqual(shell(f"cat $(pvesm path {volid})/mark; pct rollback 203 before >&2;"
                               f"cat $(pvesm path {volid})/mark"), "new\nold\n")

    def test_a_template_can_have_linked_clones(self) -> None:
        image = output_of("qemu-img create -q -f qcow2 empty.qcow2 4M; cat empty.qcow2")
        source = self.open("qemu", 205).connect()
        source.send_guest("scsi0: far:7/base-7-disk-0.qcow2\ntemplate: 1\n", [qcow2("far:7/base-7-disk-0.qcow2", image)])
        self.finish(source)
        env.rest.wait(env.rest.post(source.path + "/clone", newid=206, full=0))
        self.assertIn("local:205/base-205-disk-0.qcow2/206/", env.rest.get(env.path("qemu", 206, "config"))["scsi0"])

    def test_a_source_may_close_right_after_its_last_byte(self) -> None:
        source = self.open("qemu", 207).connect()
        for size in range(6 << 20, 7 << 20, 100 << 10):
            data = os.urandom(size)
            volid = source.send_volume(raw(data=data, ending="close"))
            self.assertTrue((folder_of(207) / volid.split("/")[1]).read_bytes() == data)
        source.quit(cleanup=True)
        self.check_nothing_left(source, "given up")

    def test_lines_and_values_come_as_perl_sends_them(self) -> None:
        env.rest.put("/cluster/options", bwlimit="migration=5000")
        self.addCleanup(env.rest.put, "/cluster/options", delete="bwlimit")
        source = self.open("qemu", 204).connect()
        limits = ("100", 9000, None, 0)
        source.control.send_binary(b"".join(
            json.dumps({"cmd": "bwlimit", "storages": ["local"], "bwlimit": limit}).encode() + b"\n" for limit in limits))
        self.assertEqual([source.read_answer()["bwlimit"] for _ in limits], [100, 5000, 5000, 5000])
        for line in (b"[]\n", b"{\n", b'{"cmd":"format"}\n', b'{"cmd":"unlock"}\n', b'{"cmd":"query-disk-import"}\n'):
            source.control.send_binary(line)
            self.assertRaises(Refused, source.read_answer)
        with contextlib.suppress(OSError, websocket.WebSocketException):
            send_bytes(source.control, b" " * (3 << 20))
        self.check_nothing_left(source, "JSON object")

    def test_a_guest_stays_after_unlock_and_after_a_quit_without_cleanup(self) -> None:
        def kill_worker(source: Source) -> None:
            os.kill(worker_of(source.upid), signal.SIGKILL)
        endings: tuple[Callable[[Source], None], ...] = (Source.cut, lambda source: source.quit(True), kill_worker)
        for vmid, end in enumerate((*endings, Source.quit), 210):
            source = self.open("qemu", vmid).connect()
            source.send_guest(SMALL_VM, [raw()], RULES)
            if end in endings:
                source.call("unlock")
            end(source)
            with contextlib.suppress(TaskError):
                env.rest.wait(source.upid)
        env.wait_restarted(env.kill("compute-agent"), 30)
        wait_for_api("the agent", 30, lambda: env.rest.get(env.path("qemu")))
        for vmid, lock in ((210, None), (211, None), (212, None), (213, "migrate")):
            self.assertEqual(env.rest.get(env.path("qemu", vmid, "config")).get("lock"), lock)
            self.assertTrue((folder_of(vmid) / f"vm-{vmid}-disk-0.raw").read_bytes() == DATA)
            self.assertEqual(len(env.rest.get(env.path("qemu", vmid, "firewall/rules"))), 1)


class Refusals(Case):
    def test_a_running_vm_is_refused(self) -> None:
        source = self.open("qemu", 300).connect()
        source.send_volume(raw())
        for command in ("disk", "start"):
            with self.assertRaisesRegex(Refused, "cannot receive a running VM"):
                source.call(command, storage="local", format="raw", drive={"size": 1024})
        source.call("stop")
        source.quit(cleanup=True)
        self.assertEqual(shell("find /etc/pve/ -name '300.*'"), "")
        self.check_nothing_left(source, "running VM")

    def test_a_protected_guest_is_refused_where_the_firewall_is_off(self) -> None:
        env.rest.put("/cluster/firewall/options", enable=0)
        self.addCleanup(env.rest.put, "/cluster/firewall/options", delete="enable")
        source = self.open("qemu", 299).connect()
        with self.assertRaisesRegex(Refused, "would lose its firewall"):
            source.send_guest("memory: 64\n", [], "[OPTIONS]\nenable: 1\n")
        source.quit(cleanup=True)
        self.check_nothing_left(source, "would lose its firewall")

    def test_a_bad_stream_leaves_no_volume(self) -> None:
        Path(env.folder, "data").write_bytes(DATA)
        whole = output_of("qemu-img convert -O qcow2 data whole.qcow2; cat whole.qcow2")
        linked, split = (output_of(f"qemu-img create -q -f qcow2 {options} image.qcow2 4M; cat image.qcow2")
                         for options in ("-F raw -b $PWD/data", "-o data_file=$PWD/other"))
        child = output_of("qemu-img convert -O vmdk data base.vmdk;"
                          "qemu-img create -q -f vmdk -F vmdk -b $PWD/base.vmdk child.vmdk; cat child.vmdk")
        source = self.open("qemu", 301).connect()
        for cause, volume in (
                ("depends on another file", qcow2("far:vm-7-disk-0.qcow2", linked)),
                ("depends on another file", qcow2("far:vm-7-disk-0.qcow2", split)),
                ("depends on another file", Volume("far:vm-7-disk-0.vmdk", "vmdk", {"vmdk+size": sized(child)}, True)),
                ("damaged or incomplete", qcow2("far:vm-7-disk-0.qcow2", whole[:1 << 20])),
                ("ends too early", Volume("far:vm-7-disk-0", "raw", {"raw+size": sized(DATA)[:-1]})),
                ("cannot take the raw volume", Volume("far:vm-7-disk-0", "raw", {"zfs": b""})),
                ("not the name", raw("far:../../etc"))):
            with self.subTest(cause), self.assertRaisesRegex(Refused, cause):
                source.send_volume(volume)
        self.assertEqual(list(folder_of(301).glob("*")), [])
        source.quit()
        self.check_nothing_left(source, "depends on another file")

    def test_an_archive_stays_in_its_volume(self) -> None:
        outside = Path(env.folder, "outside")
        outside.mkdir()
        source = self.open("lxc", 302).connect()
        with self.assertRaises(Refused):
            source.send_volume(folder(("way", tarfile.SYMTYPE, 0), ("way/file", tarfile.REGTYPE, 0), link=str(outside)))
        self.assertEqual(list(outside.iterdir()), [])
        volid = source.send_volume(folder(("null", tarfile.CHRTYPE, 0), ("file", tarfile.REGTYPE, 0)))
        self.assertEqual(shell(f"ls $(pvesm path {volid})"), "file\n")
        source.quit(cleanup=True)
        self.check_nothing_left(source, "way")

    def test_a_tenant_has_only_its_rights(self) -> None:
        env.rest.post("/access/roles", roleid="Mover", privs="Sys.Incoming,Sys.Audit")
        env.rest.post("/access/users", userid="tenant@pve")
        tenant, other = (Rest(env.node.url, env.ca, f"tenant@pve!{name}=" + env.rest.post(
            f"/access/users/tenant@pve/token/{name}", privsep=0)["value"]) for name in ("mover", "other"))
        env.rest.post("/storage", storage="closed", type="dir", path=f"{env.folder}/closed", content="images,iso")
        env.rest.put("/access/acl", path="/", users="tenant@pve", roles="PVEAuditor", propagate=0)
        for path, role, missing in (("/vms/310", "PVEVMAdmin", "VM.Allocate"), ("/", "Mover", "Sys.Incoming"),
                                    ("/sdn/zones/localnetwork/vmbr0", "PVESDNUser", "SDN.Use"),
                                    ("/storage/local", "PVEDatastoreUser", "Datastore.AllocateSpace")):
            with self.assertRaisesRegex(ApiError, f"403.*{missing}"):
                self.open("qemu", 310, tenant)
            env.rest.put("/access/acl", path=path, users="tenant@pve", roles=role, propagate=0)

        source = self.open("qemu", 310, tenant)
        name, ticket = source.opened["socket"], source.opened["ticket"]
        for arguments in ((name, ticket, other), (name, ticket, env.rest), (name, ticket[:-1] + "x", tenant),
                          (name.replace("mtunnel", "storage"), ticket, tenant)):
            with self.assertRaisesRegex(websocket.WebSocketBadStatusException, "401"):
                source.open_socket(*arguments)
        source.connect()
        self.assertRaisesRegex(Refused, "not a socket of this tunnel", source.call, "ticket", path=name + "2")
        self.assertRaisesRegex(Refused, "/storage/closed", source.send_volume, raw(), "closed")
        conf = SMALL_VM.replace("far:vm-7-disk-0", source.send_volume(raw()))
        for line, cause in (("args: -S", "Sys.Modify"), ("hookscript: local:snippets/a", "Sys.Modify"),
                            ("net0: virtio,bridge=vmbr1", "SDN.Use"), ("ide2: closed:iso/a.iso,media=cdrom", "/closed"),
                            ("scsi1: local:310/vm-310-disk-9.raw", "did not come"), ("scsi1: local:1", "did not come"),
                            ("unused0: local:200/vm-200-disk-0.raw", "did not come"), ("cores: none", "'cores'")):
            with self.subTest(line), self.assertRaisesRegex(Refused, cause):
                source.call("config", conf=f"{conf}{line}\n")
        source.quit(cleanup=True)
        self.check_nothing_left(source, "not a socket")

        env.rest.put("/access/acl", path="/vms/311", users="tenant@pve", roles="PVEVMAdmin")
        source = self.open("lxc", 311, tenant).connect()
        self.assertRaisesRegex(Refused, "Sys.Modify", source.send_volume, folder(("file", tarfile.REGTYPE, 0)))
        shell("mkdir mighty; touch mighty/ping; chown -R 100000:100000 mighty; setcap cap_net_raw+p mighty/ping")
        mighty = Volume("far:subvol-7-a", "subvol", {"tar+size": sized(output_of("tar -C mighty --xattrs -c ."), 0)})
        self.assertRaisesRegex(Refused, "Sys.Modify.*ping", source.send_volume, mighty)
        shell("setcap -n 100000 cap_net_raw+p mighty/ping")
        mighty.streams["tar+size"] = sized(output_of("tar -C mighty --xattrs -c ."), 0)
        self.assertIn("rootid=100000", shell(f"getcap -n $(pvesm path {source.send_volume(mighty)})/ping"))
        conf = SMALL_CT.replace("far:subvol-7-disk-0", source.send_volume(folder(("file", tarfile.REGTYPE, 100033))))
        for text, cause in ((conf.replace("unprivileged: 1\n", ""), "privileged"), (conf + "lxc.cap.drop:\n", "lxc"),
                            (conf + "mp0: /srv,mp=/srv\n", "did not come"),
                            (conf + "[pve:pending]\nfeatures: mknod=1\n", "Sys.Modify")):
            with self.subTest(text), self.assertRaisesRegex(Refused, cause):
                source.call("config", conf=text)
        env.rest.put("/access/acl", path="/", users="tenant@pve", roles="Mover", delete=1)
        self.assertRaisesRegex(Refused, "Sys.Incoming", source.call, "config", conf=conf)
        env.rest.put("/access/acl", path="/", users="tenant@pve", roles="Mover", propagate=0)
        source.call("config", conf=conf + "startup: order=1,up=60\n")
        source.call("unlock")
        self.assertEqual(tenant.get(source.path + "/config").keys() & {"hostname", "startup"}, {"hostname"})


def worker_of(upid: str) -> int:
    """The tasks of the node show the pids of its namespace."""
    return int(subprocess.check_output(["pgrep", "-o", "-f", "--", f"--task.*{env.folder}.*{upid}"]))


class Interruptions(Case):
    def advance(self, kind: str, vmid: int, steps: int) -> Source:
        """Goes as far as the connection, half a volume, a whole one, or the settings. The id has an older volume."""
        shell(f"pvesm alloc local {vmid} vm-{vmid}-disk-0.raw 1M")
        source = self.open(kind, vmid).connect()
        if steps == 1:
            link, stream = source.begin_import(raw())
            send_bytes(link, stream[:3 << 20])
        if steps == 2:
            source.send_volume(raw())
        if steps == 3:
            source.send_guest(SMALL_VM if kind == "qemu" else SMALL_CT, [raw() if kind == "qemu" else folder()], RULES)
        return source

    def test_a_cut_connection_leaves_only_the_older_volume(self) -> None:
        for base, kind in ((400, "qemu"), (410, "lxc")):
            for steps in range(4):
                with self.subTest(kind=kind, steps=steps):
                    source = self.advance(kind, base + steps, steps)
                    source.cut()
                    self.check_nothing_left(source, "broken|too early", (f"vm-{base + steps}-disk-0.raw",))

    def test_a_stop_or_a_kill_leaves_only_the_older_volume(self) -> None:
        def stop(source: Source) -> None:
            env.rest.delete(env.path("tasks", source.upid))

        def kill_worker(source: Source) -> None:
            os.kill(worker_of(source.upid), signal.SIGKILL)

        def kill_both(source: Source) -> None:
            pid = worker_of(source.upid)
            killed = env.kill("compute-agent")
            os.kill(pid, signal.SIGKILL)
            env.wait_restarted(killed, 30)

        def kill_gateway(_: Source) -> None:
            env.wait_restarted(env.kill("api-gateway"), 30)

        def kill_writer(source: Source) -> None:
            wait_for("the draft", 30, lambda: len(list(folder_of(419).glob("*"))) > 1)
            task, = env.rest.get(env.path("tasks"), source="active", typefilter="volimport")
            os.kill(worker_of(task["upid"]), signal.SIGKILL)
            self.assertRaisesRegex(Refused, "interrupted", source.await_import)
            source.quit(cleanup=True)

        source = self.advance("qemu", 419, 1)
        kill_writer(source)
        self.check_nothing_left(source, "interrupted", ("vm-419-disk-0.raw",))
        for base, end in ((420, stop), (430, kill_worker), (440, kill_both), (450, kill_gateway)):
            for vmid, kind, steps in ((base + 2, "qemu", 1), (base + 3, "qemu", 3), (base + 4, "lxc", 3)):
                with self.subTest(end.__name__, vmid=vmid):
                    source = self.advance(kind, vmid, steps)
                    end(source)
                    wait_for_api("the node", 30, lambda: env.rest.get(env.path("qemu")) is not None)
                    self.check_nothing_left(source, "", (f"vm-{vmid}-disk-0.raw",))
            if end is kill_worker:
                self.assertEqual(os.listdir(f"{env.node.run_dir}/stream/compute-agent"), [])
        self.assertNotIn("PVETUNNEL", env.log_text("api-gateway"))

    def test_a_tunnel_outlives_the_agent(self) -> None:
        source = self.open("qemu", 460).connect()
        link, stream = source.begin_import(raw())
        send_bytes(link, stream[:3 << 20])
        env.wait_restarted(env.kill("compute-agent"), 30)
        self.assertEqual(source.call("query-disk-import"), {"status": "pending", "msg": "received 3 MiB"})
        send_bytes(link, stream[3 << 20:])
        source.send_guest(SMALL_VM.replace("far:vm-7-disk-0", source.await_import()), [raw("far:vm-7-disk-1")])
        self.finish(source)
        self.assertTrue((folder_of(460) / "vm-460-disk-0.raw").read_bytes() == DATA)


class Sites(Case):
    def migrate(self, params: dict[str, str]) -> None:
        endpoint = dict(part.split("=", 1) for part in params["target-endpoint"].split(","))
        rest = Rest(f"https://{endpoint['host']}:{endpoint['port']}", env.ca, endpoint["apitoken"].split("=", 1)[1])
        self.rights = {path: set(held) for path, held in rest.get("/access/permissions").items()}
        source = self.open("qemu", int(params["target-vmid"]), rest).connect()
        source.send_guest(self.conf, [raw()])
        self.finish(source)

    def test_only_neighbouring_releases_share_a_link(self) -> None:
        site = PveSite(f"{env.node.network}.{env.node.host_number + 1}", env.folder, self.migrate)
        self.addCleanup(site.server_close)
        self.addCleanup(site.shutdown)
        settings = {"site": "drifts", "addresses": f"{site.server_address[0]!s}:{site.server_port}",
                    "token": "root@pam!link=0a1b2c3d-0000-4000-8000-000000000009", "fingerprints": site.fingerprint}
        advice = "release 0.1 of Atoll.*install release 0.2 at the site first"
        site.atoll_version = "0.1.0"
        self.assertRaisesRegex(ApiError, advice, env.rest.post, "/sites", **settings)
        site.atoll_version = env.rest.get(env.path("version"))["repoid"].removeprefix("atoll-")
        env.rest.post("/sites", **settings)
        self.addCleanup(env.rest.delete, "/sites/drifts")
        wait_for_api("the link", 30, lambda: env.rest.get("/sites/drifts")["status"] == "online")
        site.atoll_version = "0.1.0"
        self.assertRegex(wait_for_api("the drift", 90, lambda: env.rest.get("/sites/drifts").get("error"), 0.5), advice)

    def test_a_guest_moves_in_without_a_backup_store(self) -> None:
        site = PveSite(f"{env.node.network}.{env.node.host_number + 1}", env.folder, self.migrate)
        self.addCleanup(site.server_close)
        self.addCleanup(site.shutdown)
        env.rest.post("/sites", site="far", addresses=f"{site.server_address[0]!s}:{site.server_port}",
                      token="root@pam!link=0a1b2c3d-0000-4000-8000-000000000009", fingerprints=site.fingerprint)
        self.addCleanup(env.rest.delete, "/sites/far")
        move = {"vmid": 700, "from": "far", "target-storage": "local", "address": env.node.address}
        site.status["status"] = "running"
        proposal = wait_for_api("the site", 30, lambda: env.rest.get("/cluster/sites/move", **move))
        self.assertEqual((proposal["method"], len(proposal["problems"])), ("tunnel", 1))
        self.assertIn("running VM", proposal["problems"][0])
        site.status["status"] = "stopped"
        before = shell("cat /etc/pve/user.cfg")

        self.conf = SMALL_VM + "net0: virtio,bridge=vmbr0\nargs: -S\n"
        with self.assertRaisesRegex(TaskError, "Sys.Modify"):
            env.rest.wait(env.rest.post("/cluster/sites/move", **move, **{"target-vmid": 600}))
        self.assertEqual({path for path, held in self.rights.items() if held},
                         {"/", "/vms/600", "/storage/local", "/sdn/zones/localnetwork/vmbr0"})
        self.assertEqual(shell("cat /etc/pve/user.cfg"), before)

        site.config["args"] = "-S"
        env.atoll("datastore", "create", "carrier", f"{env.folder}/carrier")
        self.assertEqual(env.rest.get("/cluster/sites/move", **move)["method"], "import")
        env.atoll("site", "guest", "move", "700", "--from", "far", "--via", "tunnel", "--target-storage", "local",
                  "--address", env.node.address)
        self.assertTrue((folder_of(700) / "vm-700-disk-0.raw").read_bytes() == DATA)
        self.assertEqual(shell("cat /etc/pve/user.cfg"), before)


class Silence(Case):
    def test_a_tunnel_without_a_connection_ends_after_300_s(self) -> None:
        begin = time.monotonic()
        source = self.open("qemu", 500)
        with contextlib.suppress(TaskError):
            env.rest.wait(source.upid, 360)
        self.assertGreater(time.monotonic() - begin, 299)
        self.check_nothing_left(source, "has not connected within 300 s")


if __name__ == "__main__":
    unittest.main()
