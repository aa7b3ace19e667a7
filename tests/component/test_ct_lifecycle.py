#!/usr/bin/python3
"""Container settings, OCI images, snapshots, clones, volume moves and bulk actions, with liblxc and through the REST API.

Needs root. The test uses private folders and namespaces."""
import concurrent.futures
import functools
import json
import os
import shutil
import stat
import subprocess
import tarfile
import unittest
import urllib.parse
from typing import Any, Callable, Iterator, cast

import support_path  # noqa: F401
from support import oci
from support.commands import sh
from support.ct_node import NODE, CtNode, read
from support.deploy import certs
from support.namespaces import isolate
from support.paths import binary
from support.rest import ApiError, Rest, TaskError
from support.skips import FULL
from support.wait import wait_for, wait_for_api

LXC = f"/nodes/{NODE}/lxc"
STORAGES = ("local", "other")
node = cast(CtNode, None)  # setUpModule() sets both
rest = cast(Rest, None)


def client(user: str, *acl: tuple[str, str]) -> Rest:
    """Returns a client with the token of a new user who has these (path, role) entries."""
    node.api("create", "/access/users", userid=user)
    for path, role in acl:
        node.api("set", "/access/acl", path=path, roles=role, users=user)
    value = node.api("create", f"/access/users/{user}/token/test", privsep=0)["value"]
    return Rest("https://127.0.0.1:8006", os.path.join(node.state, "ca.pem"), f"{user}!test={value}", timeout=120)


def stop_node() -> None:
    bad, cgroups = node.down()
    if bad or cgroups:
        raise AssertionError(f"sanitizer reports of {bad}; cgroups left: {cgroups}")


def setUpModule() -> None:
    global node, rest
    node = CtNode()
    unittest.addModuleCleanup(stop_node)
    node.up()
    certs.make(node.state, NODE, [])
    node.spawn("api-gateway", "--listen", "127.0.0.1:8006")
    rest = client("admin@pve", ("/", "Administrator"))
    sh("mkdir -p other local/template/cache local/snippets; cp busybox.tar.zst local/template/cache;"
       "chown -R atoll-storage: local other", node.top)
    for name in STORAGES:
        rest.post("/storage", storage=name, type="dir", path=os.path.join(node.top, name),
                  content="rootdir,vztmpl,images,snippets")


def put_file(path: str, content: bytes, mode: int = 0o644) -> str:
    """Writes a file below the test's folder and returns its path."""
    path = os.path.join(node.top, path)
    with open(path, "wb") as out:
        out.write(content)
    os.chmod(path, mode)
    return path


def output(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def log_of(upid: str) -> str:
    path = f"/nodes/{NODE}/tasks/{urllib.parse.quote(upid, safe='')}/log"
    return "\n".join(row["t"] for row in rest.get(path, limit=5000))


def volumes(vmid: int) -> list[str]:
    """Returns everything that the storages hold for a container, as STORAGE:FILE."""
    folders = {name: os.path.join(node.top, name, "images", str(vmid)) for name in STORAGES}
    return sorted(f"{name}:{file}" for name, folder in folders.items() if os.path.isdir(folder)
                  for file in os.listdir(folder))


class Case(unittest.TestCase):
    def ok(self, upid: str) -> None:
        self.assertEqual(rest.wait(upid, 300), "OK", log_of(upid))

    def create(self, vmid: int, template: str = "busybox.tar.zst", **more: Any) -> None:
        self.addCleanup(self.destroy, vmid)
        self.ok(rest.post(LXC, **{"vmid": vmid, "ostemplate": "local:vztmpl/" + template, "hostname": f"ct{vmid}",
                                  "memory": 64, "swap": 0, "rootfs": "local:0.02", **more}))

    def destroy(self, vmid: int) -> None:
        if vmid in [row["vmid"] for row in rest.get(LXC)]:
            self.ok(rest.delete(f"{LXC}/{vmid}", force=1))
        self.assertEqual(volumes(vmid), [])

    def config(self, vmid: int) -> dict[str, Any]:
        return rest.get(f"{LXC}/{vmid}/config")

    def act(self, vmid: int, verb: str, **params: Any) -> str:
        upid = rest.post(f"{LXC}/{vmid}/status/{verb}", **params)
        self.ok(upid)
        return upid

    def proc(self, vmid: int) -> str:
        return f"/proc/{rest.get(f'{LXC}/{vmid}/status/current')['pid']}"

    def inside(self, vmid: int, script: str) -> subprocess.CompletedProcess[str]:
        """Runs a shell in the container."""
        return subprocess.run(["lxc-attach", "-P", os.path.join(node.run_dir, "lxc"), "-n", str(vmid), "--",
                               "/bin/sh", "-c", script], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False, timeout=60)

    def pct(self, *words: Any) -> str:
        done = subprocess.run(["pct", *map(str, words), "--run-dir", node.run_dir], executable=binary("atoll"),
                              env=node.environment, capture_output=True, text=True, check=False, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def refused(self, status: int, text: str, call: Callable[..., Any], /, *args: Any, **params: Any) -> None:
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        self.assertEqual(caught.exception.status, status, caught.exception)
        self.assertIn(text, str(caught.exception))

    def task_fails(self, text: str, upid: str) -> None:
        with self.assertRaises(TaskError) as caught:
            rest.wait(upid)
        self.assertIn(text, str(caught.exception))


class Settings(Case):
    def test_environment_time_zone_devices_and_debug_log(self) -> None:
        self.create(101, env="A=1\0B=two words", timezone="Europe/Vienna", dev0="/dev/zero0",
                    dev1="/dev/full,deny-write=1", bwlimit=100000)
        self.assertEqual(self.config(101)["env"], "A=1\0B=two words")
        self.task_fails("dev0: the host has no device '/dev/zero0'", rest.post(f"{LXC}/101/status/start"))
        body = json.dumps({"env": "A=2\0B=two words", "dev0": "/dev/zero,uid=5,gid=6,mode=0640"})
        self.assertEqual(rest.raw("PUT", f"{LXC}/101/config", body, {"Content-Type": "application/json"})[0], 200)
        self.assertEqual(node.api("get", f"{LXC}/101/config")["env"], "A=2\0B=two words")
        self.assertIn(" DEBUG ", log_of(self.act(101, "start", debug=1)))
        self.assertNotIn("debug", self.config(101))
        proc = self.proc(101)
        self.assertLessEqual({"A=2", "B=two words"}, set(read(proc + "/environ").split("\0")))
        self.assertEqual(read(proc + "/root/etc/localtime"), read("/usr/share/zoneinfo/Europe/Vienna"))
        device = os.stat(proc + "/root/dev/zero")
        self.assertEqual((device.st_uid, device.st_gid, device.st_mode), (100005, 100006, stat.S_IFCHR | 0o640))
        self.assertEqual(self.inside(101, "true </dev/full && echo x >/dev/zero").returncode, 0)
        self.assertIn("not permitted", self.inside(101, "true >/dev/full").stderr)
        self.refused(400, "unknown time zone", rest.put, f"{LXC}/101/config", timezone="Moon/Base")

    def test_mount_points_with_id_maps(self) -> None:
        sh("mkdir share; touch share/mine; chown -R 2000:2001 share", node.top)
        self.create(102, rootfs="local:0,idmap=passthrough", mp0="local:0.01,mp=/var,keepattrs=1",
                    mp1=f"{node.top}/share,mp=/share,idmap=u:1000:2000:1;g:1000:2001:1")
        root = os.path.join(node.top, "local/images/102/subvol-102-disk-0.subvol")
        self.assertEqual(os.stat(root + "/bin/busybox").st_uid, 0)
        os.chown(root + "/var", 33, 34)
        os.chmod(root + "/var", 0o750)
        self.act(102, "start")
        self.assertEqual(self.inside(102, "/bin/busybox stat -c '%u %g %a' /share/mine /var /bin").stdout,
                         "1000 1000 644\n33 34 750\n0 0 755\n")

    def test_a_folder_of_the_host_is_the_same_at_a_start_and_when_it_is_added(self) -> None:
        sh("mkdir -m 700 home; mkdir -m 777 home/tank home/tank/early home/tank/late; mount -t tmpfs none home/tank/early; "
           "touch home/tank/top home/tank/early/file", node.top)
        self.addCleanup(sh, "umount home/tank/early home/tank/late", node.top)
        self.create(119, mp0=f"{node.top}/home/tank,mp=/started,ro=1", start=1)
        rest.put(f"{LXC}/119/config", mp1=f"{node.top}/home/tank,mp=/added,ro=1")
        sh("mount -t tmpfs none home/tank/late; touch home/tank/late/file", node.top)
        for path in ("/started", "/added"):
            script = f"/bin/busybox mount -o remount,bind,rw {path}; cd {path}; echo >new; /bin/busybox find . -type f"
            self.assertEqual(self.inside(119, script).stdout, "./top\n", path)

    def test_a_start_a_change_and_a_check_prepare_a_mount_point_alike(self) -> None:
        sh("mkdir -p site/sealed images; touch images/logo; echo text >one.conf; ln -s images site/link", node.top)
        site, images, file = (f"{node.top}/{name}" for name in ("site", "images", "one.conf"))
        self.create(139, mp0=f"{images},mp=/site/started/images", mp1=f"{site},mp=/site", mp2=f"{file},mp=/new/started,ro=1",
                    start=1)
        rest.put(f"{LXC}/139/config", mp3=f"{images},mp=/site/added/images", mp4=f"{file},mp=/new/added,ro=1")
        for name in ("started", "added"):
            self.assertEqual(self.inside(139, f"echo >/new/{name}; ls /site/{name}/images; cat /new/{name}").stdout,
                             "logo\ntext\n", name)
        rest.put(f"{LXC}/139/config", mp5="local:0.01,mp=/site/of-a-tenant")
        self.assertFalse(os.path.exists(f"{site}/of-a-tenant"))
        rest.wait(rest.post(f"{LXC}/139/status/stop"))
        for settings, cause in (({"mp5": f"{images},mp=/site/link/x"}, "mp5: '/site/link' is a link to 'images'"),
                                ({"mp5": f"{file},mp=/site/sealed"}, "mp5: '/site/sealed' is a folder"),
                                ({"mp5": f"{images},mp=/site/x", "mp1": f"{site},mp=/site,ro=1"},
                                 "mp5: cannot create '/site/x' in the container: Read-only")):
            rest.put(f"{LXC}/139/config", **settings)
            for action in ("check", "status/start"):
                with self.assertRaisesRegex(TaskError, cause):
                    rest.wait(rest.post(f"{LXC}/139/{action}"))

    def test_a_device_mount_point_and_quota_options(self) -> None:
        sh("truncate -s 8M device.img; mkfs.ext4 -q device.img", node.top)
        loop = output("losetup", "--find", "--show", os.path.join(node.top, "device.img")).strip()
        self.addCleanup(output, "losetup", "--detach", loop)
        self.create(103, unprivileged=0, mp0=f"{loop},mp=/device", mp1="local:0.01,mp=/home,quota=1,backup=1",
                    dev0="/dev/loop-control,deny-write=1")
        self.act(103, "start")
        mounts = {line.split()[1]: line.split() for line in read(self.proc(103) + "/mounts").splitlines()}
        self.assertEqual(mounts["/device"][0], loop)
        self.assertIn("usrjquota=aquota.user", mounts["/home"][3])
        quota_device = mounts["/home"][0]
        self.assertEqual(self.inside(103, f"true <{quota_device} && true </dev/loop-control").returncode, 0)
        self.assertIn("not permitted", self.inside(103, f"true >>{quota_device}").stderr)
        self.assertIn("not permitted", self.inside(103, "true >/dev/loop-control").stderr)

    def test_a_rate_limits_both_directions_until_the_stop(self) -> None:
        self.create(104, net0="name=eth0,bridge=vmbr0,ip=10.66.1.5/24,rate=1", start=1)
        for interface in ("veth104i0", "ifb104i0"):
            qdisc = json.loads(output("tc", "-j", "qdisc", "show", "dev", interface, "root"))[0]
            self.assertEqual((qdisc["kind"], qdisc["options"]["rate"]), ("tbf", 1 << 20))
        wait_for("an answer of the bridge", 60,
                 lambda: self.inside(104, "/bin/busybox ping -c 1 -W 1 10.66.1.1").returncode == 0)
        self.assertGreater(json.loads(output("tc", "-s", "-j", "qdisc", "show", "dev", "ifb104i0"))[0]["packets"], 0)
        self.act(104, "stop")
        wait_for("the removal of the queue", 10, lambda: "ifb104i0" not in output("ip", "link"))

    def test_the_hook_script_runs_around_start_and_stop(self) -> None:
        put_file("local/snippets/hook", f'#!/bin/sh\necho "$@" >>{node.top}/hooks\n! test -e {node.top}/veto\n'.encode(),
                 0o755)
        self.refused(400, "hookscript", rest.post, LXC, vmid=105, ostemplate="local:vztmpl/busybox.tar.zst",
                     hookscript="local:snippets/absent")
        self.create(105, hookscript="local:snippets/hook")
        self.refused(400, "hookscript", rest.put, f"{LXC}/105/config", hookscript="local:snippets/absent")
        self.act(105, "start")
        self.act(105, "stop")
        self.assertEqual(read(node.top + "/hooks"), "105 pre-start\n105 post-start\n105 pre-stop\n105 post-stop\n")
        self.act(105, "start")
        self.inside(105, "/bin/busybox poweroff -f")
        wait_for("post-stop without a command", 60,
                 lambda: read(node.top + "/hooks").split()[9::2] == ["pre-start", "post-start", "post-stop"])
        put_file("veto", b"")
        self.task_fails("hookscript error for 105 on pre-start", rest.post(f"{LXC}/105/status/start"))
        self.assertEqual(rest.get(f"{LXC}/105/status/current")["status"], "stopped")

    def test_mknod_creates_only_harmless_devices(self) -> None:
        self.create(109, features="mknod=1", start=1)
        done = self.inside(109, "cd /root && /bin/busybox mknod zero c 1 5 && /bin/busybox stat -c '%u %a' zero &&"
                                "/bin/busybox head -c 2 zero && /bin/busybox mknod /root/whiteout c 0 0")
        self.assertEqual((done.stdout, done.stderr), ("0 644\n\0\0", ""))
        for refused, cause in (("mem c 1 1", "not permitted"), ("disk b 7 0", "not permitted"), ("zero c 1 5", "exists")):
            self.assertIn(cause, self.inside(109, f"/bin/busybox mknod /root/{refused}").stderr)
        self.act(109, "stop")
        rest.put(f"{LXC}/109/config", delete="features")
        self.act(109, "start")
        self.assertIn("not permitted", self.inside(109, "/bin/busybox mknod /root/null c 1 3").stderr)

    def test_the_host_runs_dhcp_also_after_a_reboot(self) -> None:
        server = subprocess.Popen(["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--interface=vmbr0",
                                   "--no-ping", "--leasefile-ro", "--dhcp-range=10.66.1.77,10.66.1.77"],
                                  stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        self.create(113, net0="name=lan0,bridge=vmbr0,ip=dhcp,host-managed=1", start=1)

        def has_lease() -> bool:
            routes = self.inside(113, "/bin/busybox ip route").stdout
            return "default via 10.66.1.1" in routes and "10.66.1.77" in routes

        def clients() -> list[str]:
            return [row for row in output("ps", "-wweo", "uid=,args=").splitlines() if "udhcpc -f -A 3 -i lan0" in row]
        wait_for("the lease", 60, has_lease)
        self.assertEqual({row.split()[0] for row in clients()}, {"65534"})
        self.inside(113, "true >/dev/before; /bin/busybox reboot")
        wait_for("the reboot", 60, lambda: self.inside(113, "test ! -e /dev/before").returncode == 0)
        wait_for("the second lease", 60, has_lease)
        self.act(113, "stop")
        wait_for("the client to exit", 60, lambda: not clients())

    def test_the_host_runs_dhcpv6(self) -> None:
        output("ip", "address", "add", "fd66::1/64", "dev", "vmbr0", "nodad")
        server = subprocess.Popen(["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--interface=vmbr0",
                                   "--leasefile-ro", "--dhcp-range=fd66::77,fd66::77"], stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        self.create(115, net0="name=lan115,bridge=vmbr0,ip6=dhcp,host-managed=1", start=1)

        def users() -> list[str]:
            return [row.split()[0] for row in output("ps", "-wweo", "uid=,args=").splitlines()
                    if row.endswith("--dhcp6 lan115")]
        wait_for("the lease", 60, lambda: "fd66::77/128" in self.inside(115, "/bin/busybox ip address").stdout)
        self.assertEqual(set(users()), {"65534"})
        self.act(115, "stop")
        wait_for("the client to exit", 60, lambda: not users())

    def test_a_frozen_container_is_shown_as_paused(self) -> None:
        self.create(116, start=1)

        def shown(exact: str | None) -> bool:
            rows = [rest.get(f"{LXC}/116/status/current"), *rest.get(LXC), *rest.get("/cluster/resources", type="vm")]
            return [(row["status"], row.get("qmpstatus")) for row in rows if row["vmid"] == 116] == [("running", exact)] * 3
        self.pct("suspend", 116)
        wait_for("the pause", 60, lambda: shown("paused"))
        self.assertEqual(self.pct("status", 116), "status: paused\n")
        self.pct("resume", 116)
        wait_for("the end of the pause", 60, lambda: shown(None))

    def test_force_replaces_a_stopped_container(self) -> None:
        self.create(114, mp0="local:0.01,mp=/srv", start=1)
        again = {"vmid": 114, "ostemplate": "local:vztmpl/busybox.tar.zst", "rootfs": "other:0", "hostname": "new"}
        self.refused(500, "already exists", rest.post, LXC, **again)
        self.refused(500, "is running", rest.post, LXC, force=1, **again)
        self.act(114, "stop")
        self.refused(500, "nowhere", rest.post, LXC, force=1, **{**again, "rootfs": "nowhere:1"})
        self.refused(400, "would be removed", rest.post, LXC, force=1, mp0=self.config(114)["mp0"], **again)
        put_file("local/template/cache/broken.tar.zst", b"no archive")
        self.task_fails("", rest.post(LXC, force=1, **{**again, "ostemplate": "local:vztmpl/broken.tar.zst"}))
        self.assertEqual((self.config(114)["hostname"], len(volumes(114))), ("ct114", 2))
        self.ok(rest.post(LXC, force=1, **again))
        self.assertEqual((self.config(114)["hostname"], volumes(114)), ("new", ["other:subvol-114-disk-0.subvol"]))

    def test_settings_that_reach_the_host_need_sys_modify(self) -> None:
        self.create(106, lock="backup")
        config = f"{LXC}/106/config"
        self.refused(500, "CT is locked (backup)", rest.put, config, memory=128)
        rest.put(config, delete="lock")
        self.refused(400, "only tasks set", rest.put, config, lock="create")
        user = client("settings@pve", ("/", "PVEAdmin"))
        for setting in ({"dev0": "/dev/zero"}, {"hookscript": "local:snippets/hook"}, {"lock": "backup"},
                        {"features": "mknod=1"},
                        {"mp0": "local:0.01,mp=/a,idmap=passthrough"}, {"mp0": "/dev/zero,mp=/a"}):
            self.refused(403, "(/, Sys.Modify)", user.put, config, **setting)
            self.refused(403, "(/, Sys.Modify)", user.post, LXC, vmid=107, ostemplate="local:vztmpl/busybox.tar.zst",
                         **setting)

    def test_unpack_errors_can_be_ignored(self) -> None:
        put_file("local/template/cache/clash.tar", oci.tar_bytes({"etc": None, "a" * 300: b"", "etc/last": b""}))
        params = {"vmid": 108, "ostemplate": "local:vztmpl/clash.tar", "rootfs": "local:0"}
        self.task_fails("cannot create", rest.post(LXC, **params))
        self.addCleanup(self.destroy, 108)
        self.assertEqual(rest.wait(rest.post(LXC, **params, **{"ignore-unpack-errors": 1})), "OK")
        self.assertTrue(os.path.exists(f"{node.top}/local/images/108/subvol-108-disk-0.subvol/etc/last"))

    def test_a_template_may_write_through_links_and_name_foreign_owners(self) -> None:
        members: list[tuple[str, dict[str, Any]]] = [
            ("usr/lib", {"type": tarfile.DIRTYPE, "mode": 0o755}), ("lib", {"type": tarfile.SYMTYPE, "linkname": "/usr/lib"}),
            ("lib/file", {"uid": 7, "mode": 0o4755}), ("lib/file", {"type": tarfile.LNKTYPE, "linkname": "lib/file"}),
            ("usr/lib/foreign", {"uid": 70000, "mode": 0o4755})]
        with tarfile.open(os.path.join(node.top, "local/template/cache/odd.tar"), "w") as archive:
            for name, fields in members:
                member = tarfile.TarInfo(name)
                for field, value in fields.items():
                    setattr(member, field, value)
                archive.addfile(member)
        self.create(109, "odd.tar", rootfs="local:0")
        folder = f"{node.top}/local/images/109/subvol-109-disk-0.subvol/usr/lib"
        found = [os.stat(f"{folder}/{name}") for name in ("file", "foreign")]
        self.assertEqual([(info.st_uid, info.st_mode & 0o7777) for info in found], [(100007, 0o4755), (100000, 0o755)])


class Images(Case):
    SCRIPT = 'trap "exit 0" TERM; echo "$0 $PWD $A $B $(busybox id -u):$(busybox id -g)" >/dev/shm/out\n' \
             "while :; do busybox sleep 1 & wait; done"

    @staticmethod
    def layers() -> list[oci.Files]:
        with open(shutil.which("busybox") or "", "rb") as busybox:
            return [{"bin/busybox": busybox.read(), "bin/sh": "busybox", "etc/passwd": b"app:x:7:8::/home/app:\n",
                     "etc/group": b"app:x:8:\nvideo:x:44:root,app\naudio:x:29:apple\nfar:x:70000:app\n",
                     "srv/gone/file": b"", "srv/kept": b"", "opaque/old": b"", "swapped/file": b""},
                    {"srv/.wh.gone": b"", "opaque/new": b"", "opaque/.wh..wh..opq": b"", "/swapped": b"a file"}]

    def test_an_oci_image_runs_its_application(self) -> None:
        settings = {"Entrypoint": ["/bin/sh", "-c"], "Cmd": [self.SCRIPT, "it's"], "User": "app", "WorkingDir": "/srv",
                    "Env": ["PATH=/bin", "A=image", "B=image", "dotted.name=1"]}
        put_file("local/template/cache/app.tar", oci.oci_archive(self.layers(), settings))
        self.create(110, "app.tar", env="B=user", nameserver="10.66.1.1", net0="name=eth0,bridge=vmbr0,ip=10.66.1.9/24")
        self.act(110, "start")
        root = self.proc(110) + "/root"
        self.assertEqual(wait_for("the application", 60, lambda: read(root + "/dev/shm/out")), "it's /srv image user 7:8\n")
        self.assertIn("dotted.name=1", read(self.proc(110) + "/environ"))
        self.assertEqual((os.listdir(root + "/srv"), os.listdir(root + "/opaque"), read(root + "/swapped")),
                         (["kept"], ["new"], "a file"))
        self.assertIn("nameserver 10.66.1.1", read(root + "/etc/resolv.conf"))
        self.assertIn("10.66.1.9/24", [row.get("inet") for row in rest.get(f"{LXC}/110/interfaces")])
        self.act(110, "shutdown")

    def test_the_user_of_an_image_has_its_home_its_groups_and_the_low_ports(self) -> None:
        script = 'busybox httpd -p 80 -h /; echo "$? $HOME $(busybox id -G)" >/dev/shm/out; exec busybox sleep 1000'
        for vmid, user, unprivileged, expected in ((113, "app", 1, "0 /home/app 8 44\n"), (114, "7", 0, "0 /home/app 8 44\n"),
                                                   (115, "app:audio", 1, "0 /home/app 29\n"), (116, "9", 1, "0 / 0\n")):
            with self.subTest(user=user):
                settings = {"Cmd": ["/bin/sh", "-c", script], "User": user, "Env": ["PATH=/bin"]}
                put_file(f"local/template/cache/user{vmid}.tar", oci.oci_archive(self.layers(), settings))
                self.create(vmid, f"user{vmid}.tar", unprivileged=unprivileged)
                self.act(vmid, "start")
                self.assertEqual(wait_for("the application", 60, lambda: read(self.proc(vmid) + "/root/dev/shm/out")), expected)

    def test_a_docker_archive_is_read_and_unfit_images_are_refused(self) -> None:
        put_file("local/template/cache/docker.tar", oci.docker_archive(self.layers(), {"Cmd": ["/bin/sh"]}))
        self.create(111, "docker.tar")
        self.assertEqual(self.config(111)["oci-command"], "/bin/sh")
        plain = oci.docker_archive([{"a": b"original"}], {})
        layout = bytearray(oci.oci_archive([{"a": b"original"}], {}))
        layout[layout.index(b"\x1f\x8b\x08") + 4] ^= 1  # the time in the gzip header, which only the digest covers
        for text, archive in (("does not match its digest", bytes(layout)),
                              ("does not match its digest", plain.replace(b"original", b"modified")),
                              ("no image for linux/amd64", oci.oci_archive([{"a": b""}], {}, "arm64")),
                              ("its user 'nobody'", oci.oci_archive([{"a": b""}], {"User": "nobody"}))):
            put_file("local/template/cache/unfit.tar", archive)
            self.task_fails(text, rest.post(LXC, vmid=112, ostemplate="local:vztmpl/unfit.tar", rootfs="local:0"))
            self.assertEqual(volumes(112), [])


class VolumeCase(Case):
    """Containers with an image as root and a second image at /srv."""

    def create_filled(self, vmid: int, **more: Any) -> None:
        self.create(vmid, **{"mp0": "local:0.01,mp=/srv", "net0": "name=eth0,bridge=vmbr0", "start": 1, **more})
        self.write(vmid, "old")

    def write(self, vmid: int, text: str) -> None:
        self.assertEqual(self.inside(vmid, f"echo {text} >/data; echo {text} >/srv/data").returncode, 0)

    def assert_data(self, vmid: int, text: str) -> None:
        if rest.get(f"{LXC}/{vmid}/status/current")["status"] == "stopped":
            self.act(vmid, "start")
        self.assertEqual(self.inside(vmid, "/bin/busybox cat /data /srv/data").stdout, f"{text}\n{text}\n")

    def snapshots(self, vmid: int) -> dict[str, Any]:
        return {row["name"]: row.get("parent") for row in rest.get(f"{LXC}/{vmid}/snapshot")}


class Volumes(VolumeCase):
    def test_snapshots_of_a_running_container(self) -> None:
        for vmid, root in ((120, "local:0.02"), (121, "local:0")):
            self.create_filled(vmid, rootfs=root)
            path = f"{LXC}/{vmid}/snapshot"
            self.ok(rest.post(path, snapname="one", description="two\nlines"))
            self.write(vmid, "new")
            self.pct("snapshot", vmid, "two")
            self.act(vmid, "stop")
            rest.put(f"{LXC}/{vmid}/config", memory=128, mp1="local:0.01,mp=/late")
            self.ok(rest.put(f"{LXC}/{vmid}/resize", disk="mp0", size="+8M"))
            self.ok(rest.post(path + "/one/rollback", start=1))
            self.assert_data(vmid, "old")
            config = self.config(vmid)
            self.assertEqual((config["memory"], "mp1" in config, "lock" in config), (64, False, False))
            self.assertIn("-disk-", config["unused0"])
            self.assertEqual(self.snapshots(vmid), {"one": None, "two": "one", "current": "one"})
            self.assertEqual(rest.get(path + "/one/config")["description"], "two\nlines\n")
            self.pct("rollback", vmid, "two")
            self.assert_data(vmid, "new")
            self.pct("delsnapshot", vmid, "one")
            self.assertEqual(self.snapshots(vmid), {"two": None, "current": "two"})
            self.assertEqual([name for name in volumes(vmid) if "@one" in name], [])
        rest.put(path + "/two/config", description="changed")
        self.assertIn("changed", self.pct("listsnapshot", 121))
        self.assertEqual([rest.get(f"{LXC}/120/feature", feature=name)["hasFeature"]
                          for name in ("snapshot", "copy", "clone")], [1, 1, 0])
        self.refused(500, "already used", rest.post, path, snapname="two")
        self.refused(400, "reserved", rest.post, path, snapname="current")
        self.refused(500, "does not exist", rest.post, path + "/one/rollback")
        self.refused(403, "VM.Snapshot", client("auditor@pve", ("/", "PVEAuditor")).post, path, snapname="mine")

    def test_the_snapshot_of_a_busy_image_is_a_clean_file_system(self) -> None:
        self.create_filled(122)
        self.inside(122, "(while :; do /bin/busybox cp /bin/busybox /srv/a; /bin/busybox mv /srv/a /srv/b; done)"
                         " >/dev/null 2>&1 &")
        self.ok(rest.post(f"{LXC}/122/snapshot", snapname="busy"))
        image = f"{node.top}/local/images/122/vm-122-disk-1.raw@busy"
        self.assertNotIn("needs_recovery", output("dumpe2fs", "-h", image))
        output("e2fsck", "-fn", image)
        self.write(122, "thawed")

    def test_a_volume_that_only_a_snapshot_names_is_not_lost(self) -> None:
        self.create(123, mp0="local:0.01,mp=/srv")
        for name in ("one", "two"):
            self.ok(rest.post(f"{LXC}/123/snapshot", snapname=name))
        rest.put(f"{LXC}/123/config", delete="mp0")
        rest.put(f"{LXC}/123/config", delete="unused0")
        self.ok(rest.delete(f"{LXC}/123/snapshot/one"))
        self.assertNotIn("unused0", self.config(123))
        self.ok(rest.delete(f"{LXC}/123/snapshot/two"))
        self.assertEqual(self.config(123)["unused0"], "local:123/vm-123-disk-1.raw")

    def test_the_schedule_takes_a_snapshot_and_deletes_the_oldest(self) -> None:
        self.create(124, rootfs="local:0")
        self.ok(rest.post(f"{LXC}/124/snapshot", snapname="auto-monthly-200001"))
        self.refused(400, "such as hourly=24", rest.put, f"{LXC}/124/config", **{"snapshot-schedule": "often"})
        rest.put(f"{LXC}/124/config", **{"snapshot-schedule": "monthly=1"})
        wait_for("the retention", 90, lambda: "auto-monthly-200001" not in self.snapshots(124) and
                 not rest.get(f"/nodes/{NODE}/tasks", source="active"), 0.5)
        self.assertRegex(" ".join(sorted(self.snapshots(124))), r"^auto-monthly-20\d{4} current$")

    def test_clones_and_templates(self) -> None:
        self.create_filled(130, description="notes")
        self.inside(130, "echo 0123 >/etc/machine-id")
        for vmid in (131, 132):
            self.addCleanup(self.destroy, vmid)
        self.refused(500, "only from a snapshot", rest.post, f"{LXC}/130/clone", newid=131)
        self.refused(500, "is running", rest.post, f"{LXC}/130/template")
        self.ok(rest.post(f"{LXC}/130/snapshot", snapname="base"))
        self.write(130, "new")
        rest.post("/pools", poolid="clones")
        self.ok(rest.post(f"{LXC}/130/clone", newid=131, snapname="base", storage="other", hostname="copy", pool="clones"))
        self.assert_data(131, "old")
        self.assertEqual(self.inside(131, "/bin/busybox cat /etc/hostname /etc/machine-id").stdout, "copy\n")
        self.assertEqual(volumes(131), ["other:vm-131-disk-0.raw", "other:vm-131-disk-1.raw"])
        self.assertNotEqual(self.config(131)["net0"], self.config(130)["net0"])
        self.assertEqual((self.config(131)["description"], self.snapshots(131)), ("notes\n", {"current": None}))
        self.assertEqual([row["vmid"] for row in rest.get("/pools/clones")["members"]], [131])
        self.act(130, "stop")
        self.refused(500, "with snapshots", rest.post, f"{LXC}/130/template")
        self.ok(rest.delete(f"{LXC}/130/snapshot/base"))
        self.assertIsNone(rest.post(f"{LXC}/130/template"))
        self.assertEqual(volumes(130), ["local:vm-130-disk-0.raw", "local:vm-130-disk-1.raw"])
        self.assertEqual(self.config(130)["template"], 1)
        self.refused(500, "already exists", rest.post, f"{LXC}/130/clone", newid=131)
        self.refused(500, "no such cluster node", rest.post, f"{LXC}/130/clone", newid=132, target="far")
        self.refused(403, "/storage/local", client("cloner@pve", ("/vms", "PVEVMAdmin")).post, f"{LXC}/130/clone", newid=132)
        self.refused(500, "'nowhere' does not exist", rest.post, f"{LXC}/130/clone", newid=132, storage="nowhere")
        self.pct("clone", 130, 132)
        self.destroy(130)
        self.assert_data(132, "new")

    def test_a_pool_user_clones_a_template_with_a_hook_script(self) -> None:
        for name in ("quiet", "other"):
            put_file(f"local/snippets/{name}", b"#!/bin/sh\n", 0o755)
        rest.post("/pools", poolid="team")
        self.create(135, hookscript="local:snippets/quiet", pool="team")
        rest.post(f"{LXC}/135/template")
        user = client("team@pve", ("/pool/team", "PVEAdmin"), ("/storage/local", "PVEDatastoreUser"))
        self.addCleanup(self.destroy, 136)
        self.ok(user.post(f"{LXC}/135/clone", newid=136, pool="team"))
        self.assertEqual(self.config(136)["hookscript"], "local:snippets/quiet")
        self.refused(403, "Sys.Modify", user.put, f"{LXC}/136/config", hookscript="local:snippets/other")

    def test_fifty_clones_at_once(self) -> None:
        put_file("local/template/cache/tiny.tar", oci.tar_bytes({"etc/hostname": b"tiny\n"}))
        self.create(140, "tiny.tar", rootfs="local:0.004", ostype="alpine")
        ids = range(200, 250)
        with concurrent.futures.ThreadPoolExecutor(len(ids)) as pool:
            for upid in list(pool.map(lambda vmid: rest.post(f"{LXC}/140/clone", newid=vmid), ids)):
                self.ok(upid)
            self.assertEqual([volumes(vmid) for vmid in ids], [[f"local:vm-{vmid}-disk-0.raw"] for vmid in ids])
            for upid in list(pool.map(lambda vmid: rest.delete(f"{LXC}/{vmid}"), ids)):
                self.ok(upid)

    def test_volumes_move_to_a_storage_and_to_another_container(self) -> None:
        self.create_filled(150)
        self.create(151, start=1)
        move = f"{LXC}/150/move_volume"
        self.refused(500, "running container", rest.post, move, volume="mp0", storage="other")
        self.act(150, "stop")
        self.refused(400, "already on storage", rest.post, move, volume="mp0", storage="local")
        self.refused(400, "either storage or target-vmid", rest.post, move, volume="mp0")
        self.refused(400, "root volume", rest.post, move, volume="rootfs", **{"target-vmid": 151})
        self.refused(403, "/vms/151", client("mover@pve", ("/vms/150", "PVEVMAdmin")).post, move, volume="mp0",
                     **{"target-vmid": 151})
        self.refused(500, "'nowhere' does not exist", rest.post, move, volume="mp0", storage="nowhere")
        wait_for("the end of all tasks", 60, lambda: not rest.get(f"/nodes/{NODE}/tasks", source="active"))
        self.pct("move-volume", 150, "rootfs", "other", "--delete", 1)
        self.ok(rest.post(move, volume="mp0", storage="other"))
        self.assertEqual(self.config(150)["unused0"], "local:150/vm-150-disk-1.raw")
        self.assertEqual(volumes(150), ["local:vm-150-disk-1.raw", "other:vm-150-disk-0.raw", "other:vm-150-disk-1.raw"])
        self.assert_data(150, "old")
        self.act(150, "stop")
        self.ok(rest.post(move, volume="mp0", **{"target-vmid": 151, "target-volume": "mp3"}))
        self.assertNotIn("mp0", self.config(150))
        pending = {row["key"]: row.get("pending") for row in rest.get(f"{LXC}/151/pending")}
        self.assertRegex(pending["mp3"], r"^other:151/vm-151-disk-0.raw,mp=/srv,size=")
        self.act(151, "stop")
        self.act(151, "start")
        self.assertEqual(self.inside(151, "/bin/busybox cat /srv/data").stdout, "old\n")


class Bulk(Case):
    def running(self) -> list[int]:
        return sorted(row["vmid"] for row in rest.get("/cluster/resources", type="vm") if row["status"] == "running")

    def test_index_methods_list_their_subpaths(self) -> None:
        for path, names in (("/cluster/bulk-action", {"guest"}), ("/cluster/bulk-action/guest", {"start", "migrate"}),
                            (f"{LXC}/100", {"config", "snapshot"}), (f"{LXC}/100/status", {"current", "stop"})):
            self.assertLessEqual(names, {row["subdir"] for row in rest.get(path)})

    def test_bulk_actions_follow_the_order_and_the_privileges(self) -> None:
        image = oci.docker_archive(Images.layers(), {"Cmd": ["/bin/sh", "-c", Images.SCRIPT], "Env": ["PATH=/bin"]})
        put_file("local/template/cache/init.tar", image)
        for vmid, order in ((170, 2), (171, 1), (172, 3)):
            self.create(vmid, "init.tar", startup=f"order={order}")
        self.ok(rest.post(f"/nodes/{NODE}/qemu", vmid=173))
        self.addCleanup(lambda: self.ok(rest.delete(f"/nodes/{NODE}/qemu/173")))
        wait_for("the list of guests", 60, lambda: [row["status"] for row in rest.get("/cluster/resources", type="vm")] ==
                 ["stopped"] * 4)
        bulk = "/cluster/bulk-action/guest/"
        user = client("bulk@pve", ("/vms/170", "PVEVMUser"), ("/vms/171", "PVEVMUser"), ("/vms/173", "PVEVMUser"))
        self.refused(403, "/vms/172", user.post, bulk + "start", vms=[171, 172])
        self.refused(403, "VM.Migrate", user.post, bulk + "migrate", vms=[171], target=NODE)
        self.refused(500, "no such cluster node", rest.post, bulk + "migrate", target="far")
        upid = user.post(bulk + "start")
        self.ok(upid)
        self.assertRegex(log_of(upid), r"(?s)CT 171: start.*CT 171: OK.*CT 170: start.*VM 173: start")
        wait_for("the guests to run", 60, lambda: self.running() == [170, 171, 173])
        self.ok(rest.post(bulk + "suspend"))
        self.assertEqual(rest.get(f"/nodes/{NODE}/qemu/173/status/current")["qmpstatus"], "paused")
        for vmid in (170, 171):
            wait_for("the application", 60, functools.partial(read, self.proc(vmid) + "/root/dev/shm/out"))
        upid = rest.post(bulk + "shutdown", vms=[170, 171, 172, 173], **{"max-workers": 1})
        rest.wait(upid)
        self.assertRegex(log_of(upid), r"(?s)VM 173: stop.*CT 170: OK.*CT 171: OK")
        wait_for("the guests to stop", 60, lambda: self.running() == [])


class Killed(VolumeCase):
    """Kills each operation at its steps. Without ATL_FULL=1, only at the first two points of each list."""

    def kill(self, points: list[str], operation: Callable[[], str]) -> Iterator[str]:
        """Yields each point after the agent has dealt with the worker that died there."""
        for point in points if FULL else points[:2]:
            put_file(os.path.join(node.state, "compute-agent", "crash-at"), f"{point}\n".encode())
            with self.assertRaises((TaskError, ApiError)) as caught:
                rest.wait(operation())
            self.assertIn("interrupted: worker", str(caught.exception), point)
            self.wait_until_unlocked()
            yield point

    def wait_until_unlocked(self) -> None:
        wait_for("the repair", 60, lambda: not rest.get(f"/nodes/{NODE}/tasks", source="active") and
                 not any("lock" in row for row in rest.get(LXC)))

    def test_a_snapshot_is_undone_and_the_container_runs_on(self) -> None:
        self.create_filled(160)
        before = volumes(160)
        points = ["ct-snapshot-disk", "ct-snapshot-locked", "ct-snapshot-drafted", "ct-snapshot-held", "ct-snapshot-taken"]
        for point in self.kill(points, lambda: rest.post(f"{LXC}/160/snapshot", snapname="one")):
            self.assertEqual((self.snapshots(160), volumes(160)), ({"current": None}, before), point)
            self.write(160, point)

    def test_a_rollback_and_a_removal_are_completed(self) -> None:
        self.create_filled(161)
        before = volumes(161)
        self.ok(rest.post(f"{LXC}/161/snapshot", snapname="one"))
        self.write(161, "new")
        for _ in self.kill(["ct-rollback-disk", "ct-rollback-locked"], lambda: rest.post(f"{LXC}/161/snapshot/one/rollback")):
            self.assert_data(161, "old")
            self.write(161, "new")
        points = ["ct-delsnapshot-removed", "ct-delsnapshot-locked", "ct-delsnapshot-settled"]
        for point in self.kill(points, lambda: rest.delete(f"{LXC}/161/snapshot/one")):
            self.assertEqual((self.snapshots(161), volumes(161)), ({"current": None}, before), point)
            self.ok(rest.post(f"{LXC}/161/snapshot", snapname="one"))

    def test_a_rollback_is_given_up_if_a_failover_has_lost_a_part_of_its_snapshot(self) -> None:
        self.create(182)
        volume = f"rootfs: {self.config(182)['rootfs']}\n"
        node.cli.store_put(f"nodes/{NODE}/lxc/182.conf",
                           f"journal: rollback one\nlock: rollback\n{volume}\n[one]\n{volume}snapstate: delete\n")
        upid = rest.post(f"{LXC}/182/repair")
        rest.wait(upid)
        self.assertNotIn("lock", self.config(182))
        self.assertIn("the rollback is given up", log_of(upid))

    def test_a_clone_leaves_nothing(self) -> None:
        self.create(162, mp0="local:0.01,mp=/srv")
        for _ in range(4):  # several tasks then start in one second
            for point in self.kill(["ct-clone-copied", "ct-clone-set-up", "ct-clone-checked"],
                                   lambda: rest.post(f"{LXC}/162/clone", newid=163)):
                self.assertEqual(([row["vmid"] for row in rest.get(LXC)], volumes(163)), ([162], []), point)

    def test_a_template_is_completed(self) -> None:
        for vmid, point in ((164, "ct-template-renamed"), (165, "ct-template-locked")):
            self.create(vmid, rootfs="local:0", mp0="local:0,mp=/srv")
            list(self.kill([point], functools.partial(rest.post, f"{LXC}/{vmid}/template")))
            self.assertEqual(self.config(vmid)["template"], 1)
            self.assertIn(f"/base-{vmid}-disk-0.subvol", self.config(vmid)["rootfs"])
            self.assertEqual(volumes(vmid), [f"local:base-{vmid}-disk-{number}.subvol" for number in (0, 1)])
            self.refused(400, "read-only", rest.put, f"{LXC}/{vmid}/config", template=0)

    def test_a_move_leaves_the_volume_on_one_storage(self) -> None:
        self.create_filled(166)
        self.act(166, "stop")

        def storage() -> str:
            return self.config(166)["mp0"].split(":")[0]

        def move() -> str:
            return rest.post(f"{LXC}/166/move_volume", volume="mp0", delete=1,
                             storage="other" if storage() == "local" else "local")

        expected = {"ct-move-copied": "local", "ct-move-worked": "other", "ct-move-locked": "other",
                    "ct-move-freed": "local"}
        for point in self.kill(list(expected), move):
            self.assertEqual((storage(), len(volumes(166)), "unused0" in self.config(166)), (expected[point], 2, False))
        self.assert_data(166, "old")

    def test_a_volume_reaches_the_other_container(self) -> None:
        self.create(167, mp0="local:0.01,mp=/srv")
        self.create(168)
        owners = [167, 168]
        for _ in self.kill(["ct-give-renamed", "ct-give-locked"], lambda: rest.post(
                f"{LXC}/{owners[0]}/move_volume", volume="mp0", **{"target-vmid": owners[1]})):
            owners.reverse()
            self.assertEqual([("mp0" in self.config(vmid), len(volumes(vmid))) for vmid in owners], [(True, 2), (False, 1)])

    def test_a_resize_is_completed(self) -> None:
        self.create(180, mp0="local:0.015625,mp=/srv")
        points = ["ct-resize-image-grown", "ct-resize-locked", "ct-resize-grown"]
        for count, point in enumerate(self.kill(points, lambda: rest.put(f"{LXC}/180/resize", disk="mp0", size="+8M")), 1):
            mib = 16 + 8 * count
            header = dict(row.split(":", 1) for row in output(
                "dumpe2fs", "-h", f"{node.top}/local/images/180/vm-180-disk-1.raw").splitlines() if ":" in row)
            self.assertIn(f"size={mib}M", self.config(180)["mp0"], point)
            self.assertEqual(int(header["Block count"]) * int(header["Block size"]), mib << 20, point)

    def test_a_replacement_leaves_one_whole_container(self) -> None:
        self.create(181)
        expected = {"ct-create-unpacked": ("ct181", "local:vm-181-disk-0.raw"),
                    "ct-restore-committed": ("new", "other:vm-181-disk-0.raw")}
        for point in self.kill(list(expected), lambda: rest.post(
                LXC, vmid=181, force=1, ostemplate="local:vztmpl/busybox.tar.zst", rootfs="other:0.02", hostname="new")):
            wait_for("the move of the old volume into the bin", 20, lambda: len(volumes(181)) == 1)
            self.assertEqual((self.config(181)["hostname"], *volumes(181)), expected[point])

    def test_a_lock_that_outlives_the_repair_needs_one_command(self) -> None:
        self.create_filled(169)
        self.ok(rest.post(f"{LXC}/169/snapshot", snapname="one"))
        self.write(169, "new")
        put_file(os.path.join(node.state, "compute-agent", "crash-at"), b"ct-rollback-disk\n" * 3)
        self.task_fails("interrupted", rest.post(f"{LXC}/169/snapshot/one/rollback"))

        def failed_repairs() -> int:
            return len(rest.get(f"/nodes/{NODE}/tasks", vmid=169, typefilter="vzrepair", errors=1))

        wait_for("the repair to be killed", 60, lambda: failed_repairs() == 1)
        node.kill("compute-agent")
        node.spawn("compute-agent", "--driver", "fake")
        wait_for_api("the repair at the agent's start to be killed", 60, lambda: failed_repairs() == 2)
        self.refused(500, "CT is locked (rollback)", rest.post, f"{LXC}/169/status/start")
        node.cli.run("ct", "repair", "169")
        self.assert_data(169, "old")


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2)
