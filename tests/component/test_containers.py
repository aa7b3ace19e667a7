#!/usr/bin/python3
"""Containers through the bus: config-store, storage-agent, compute-agent and liblxc, driven by `atoll`.

Needs root. The test uses private folders and namespaces."""
import json
import os
import shutil
import signal
import subprocess
import time
import unittest

import support_path  # noqa: F401
from support.cli import CliError
from support.commands import sh
from support.ct_node import NODE, CtNode, read
from support.deploy import certs, cleanup
from support.namespaces import isolate
from support.rest import ApiError, Rest
from support.wait import wait_for


class Containers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node = CtNode()
        try:
            cls.node.up()
            cls.node.api("create", "/storage", storage="local", type="dir", path=os.path.join(cls.node.top, "local"),
                         content="rootdir,vztmpl,images")
        except BaseException:
            for name in cls.node.processes:
                print(cls.node.log(name))
            cls.node.down()
            raise
        cache = os.path.join(cls.node.top, "local", "template", "cache")
        os.makedirs(cache, exist_ok=True)
        for name in ("busybox", "evil", "dotdot", "cut", "big", "device"):
            shutil.copy(os.path.join(cls.node.top, name + ".tar.zst"), cache)
        sh("chown -R atoll-storage: local", cls.node.top)

    @classmethod
    def tearDownClass(cls):
        bad, cgroups = cls.node.down()
        if bad:
            raise AssertionError(f"sanitizer reports of {bad}")
        if cgroups:
            raise AssertionError(f"cgroups left: {cgroups}")

    def path(self, *parts):
        return f"/nodes/{NODE}/lxc" + "".join("/" + str(p) for p in parts)

    def ok(self, upid, seconds=60):
        text = self.node.task(upid, seconds)
        self.assertEqual(text, "OK", self.node.task_log(upid))

    def create(self, vmid, template="busybox", **more):
        parameters = {"vmid": vmid, "ostemplate": f"local:vztmpl/{template}.tar.zst", "hostname": f"ct{vmid}",
                      "memory": 64, "swap": 0, "rootfs": "local:0.03",
                      "net0": "name=eth0,bridge=vmbr0,ip=10.66.1.5/24", **more}
        return self.node.api("create", self.path(), **parameters)

    def status(self, vmid):
        return self.node.api("get", self.path(vmid, "status", "current"))

    def act(self, vmid, verb, **parameters):
        return self.node.api("create", self.path(vmid, "status", verb), **parameters)

    def fails(self, expected, call, *arguments, **parameters):
        with self.assertRaises(CliError) as caught:
            call(*arguments, **parameters)
        self.assertIn(expected, str(caught.exception))

    def nothing_left(self, vmid):
        self.assertNotIn(vmid, [row["vmid"] for row in self.node.api("get", self.path())])
        folder = os.path.join(self.node.top, "local", "images", str(vmid))
        self.assertFalse(os.path.isdir(folder) and os.listdir(folder), "volumes left")
        self.assertFalse(os.path.exists(os.path.join(self.node.run_dir, "lxc", str(vmid))))
        with open("/proc/self/mounts", encoding="utf-8") as mounts:
            self.assertNotIn(f"{folder}/", mounts.read())
        loops = subprocess.run(["losetup", "-l", "-O", "BACK-FILE"], capture_output=True, text=True, check=True).stdout
        self.assertNotIn(f"{folder}/", loops)  # the list has the devices of the whole machine

    def test_life(self):
        self.ok(self.create(101, password="secret-word", ssh_public_keys="ssh-ed25519 AAAA test"))
        config = self.node.api("get", self.path(101, "config"))
        self.assertEqual((config["hostname"], config["ostype"], config["unprivileged"]), ("ct101", "alpine", 1))
        self.assertRegex(config["rootfs"], r"^local:101/vm-101-disk-0.raw,size=")
        self.assertRegex(config["net0"], r"hwaddr=([0-9A-F]{2}:){5}")
        self.assertNotIn("secret-word", json.dumps(config))
        self.ok(self.act(101, "start"))
        now = self.status(101)
        self.assertEqual(now["status"], "running")
        pid = int(now["pid"])
        wait_for("the container's init", 10, lambda: os.path.exists(f"/proc/{pid}/root/dev/ready"))
        with open(f"/proc/{pid}/root/etc/shadow", encoding="utf-8") as shadow:
            self.assertRegex(shadow.read(), r"^root:\$6\$")
        with open(f"/proc/{pid}/root/root/.ssh/authorized_keys", encoding="utf-8") as keys:
            self.assertEqual(keys.read(), "ssh-ed25519 AAAA test\n")
        rows = {row["name"]: row for row in self.node.api("get", self.path(101, "interfaces"))}
        self.assertEqual(rows["eth0"]["inet"], "10.66.1.5/24")
        self.assertTrue(os.path.exists("/sys/class/net/vmbr0/brif/veth101i0"))
        self.fails("CT 101 already running", self.act, 101, "start")
        # The agent dies; the container does not notice, and the new agent finds it.
        self.node.kill("compute-agent")
        self.node.spawn("compute-agent", "--driver", "fake")
        now = wait_for("the new agent", 10, lambda: self.try_status(101))
        self.assertEqual((now["status"], int(now["pid"])), ("running", pid))
        self.ok(self.act(101, "suspend"))
        self.ok(self.act(101, "resume"))
        # Live and pending changes.
        self.node.api("set", self.path(101, "config"), memory=96, hostname="other", tty=1)
        memory = cleanup.container_cgroup(self.node.run_dir)
        with open(f"/sys/fs/cgroup/memory/{memory}/101/memory.limit_in_bytes", encoding="ascii") as limit:
            self.assertEqual(int(limit.read()), 96 << 20)
        rows = {row["key"]: row for row in self.node.api("get", self.path(101, "pending"))}
        self.assertEqual((rows["hostname"]["value"], int(rows["tty"]["pending"])), ("other", 1))
        self.fails("unable to destroy CT 101", self.node.api, "delete", self.path(101))
        self.ok(self.act(101, "shutdown", timeout=20))
        self.assertEqual(self.status(101)["status"], "stopped")
        self.ok(self.act(101, "start"))
        self.assertEqual(self.node.api("get", self.path(101, "config"))["hostname"], "other")
        self.assertEqual([r for r in self.node.api("get", self.path(101, "pending")) if "pending" in r], [])
        self.ok(self.act(101, "reboot", timeout=20))
        self.assertNotEqual(int(self.status(101)["pid"]), pid)
        self.ok(self.act(101, "stop"))
        self.fails("CT 101 not running", self.act, 101, "stop")
        self.ok(self.node.api("set", self.path(101, "resize"), disk="rootfs", size="64M"))
        self.assertIn("size=64M", self.node.api("get", self.path(101, "config"))["rootfs"])
        self.ok(self.node.api("delete", self.path(101)))
        self.nothing_left(101)
        self.fails("does not exist", self.node.api, "get", self.path(101, "config"))

    def try_status(self, vmid):
        try:
            return self.status(vmid)
        except CliError:
            return None

    def test_mount_points(self):
        self.ok(self.create(110, mp0="local:0.02,mp=/srv"))
        self.ok(self.act(110, "start"))
        pid = int(self.status(110)["pid"])
        with open(f"/proc/{pid}/mounts", encoding="utf-8") as mounts:
            self.assertIn(" /srv ext4", mounts.read())
        self.node.api("set", self.path(110, "config"), delete="mp0")
        self.ok(self.act(110, "stop"))
        self.node.api("set", self.path(110, "config"), mp1="local:0.01,mp=/data")
        config = self.node.api("get", self.path(110, "config"))
        self.assertRegex(config["mp1"], r"^local:110/vm-110-disk-2.raw,mp=/data,size=")
        self.ok(self.act(110, "start"))
        self.ok(self.act(110, "stop"))
        config = self.node.api("get", self.path(110, "config"))
        self.assertEqual(config["unused0"], "local:110/vm-110-disk-1.raw")
        self.assertNotIn("mp0", config)
        self.node.api("set", self.path(110, "config"), delete="unused0")
        wait_for("the volume's removal", 10, lambda: not os.path.exists(
            os.path.join(self.node.top, "local", "images", "110", "vm-110-disk-1.raw")))
        self.ok(self.node.api("delete", self.path(110)))
        self.nothing_left(110)

    def test_two_containers_never_write_to_one_image(self) -> None:
        self.ok(self.create(171, mp0="local:0.02,mp=/srv"))
        self.ok(self.create(172))
        self.node.api("set", self.path(172, "config"), mp0="local:171/vm-171-disk-1.raw,mp=/srv")
        self.ok(self.act(171, "start"))
        self.assertIn("is already mounted for writing", self.node.task(self.act(172, "start")))
        self.ok(self.act(171, "stop"))
        self.ok(self.act(172, "start"))
        self.ok(self.act(172, "stop"))
        self.ok(self.node.api("delete", self.path(172)))
        self.ok(self.node.api("delete", self.path(171)))

    def test_the_effects_of_settings(self):
        shared = os.path.join(self.node.top, "shared dir")
        os.makedirs(shared)
        with open(os.path.join(shared, "file"), "w", encoding="utf-8") as out:
            out.write("of the host")
        self.ok(self.create(160, unprivileged=0, features="nesting=1,fuse=1",
                            mp0=f"{shared},mp=/shared,ro=1,mountoptions=noexec",
                            net0="name=lan0,bridge=vmbr0,link_down=1", cores=1, cpulimit=0.5, console=0,
                            rootfs="local:0.03,mountoptions=noatime"))
        self.ok(self.act(160, "start"))
        pid = int(self.status(160)["pid"])
        self.assertEqual(read(f"/proc/{pid}/root/shared/file"), "of the host")
        self.assertRegex(read(f"/proc/{pid}/mounts"), r" /shared \S+ ro,\S*noexec")
        self.assertRegex(read(f"/proc/{pid}/mounts"), r" / ext4 \S*noatime")
        self.assertRegex(read(f"/proc/{pid}/uid_map"), r"^ +0 +0 +4294967295")
        self.assertTrue(os.path.exists(f"/proc/{pid}/root/dev/fuse"))
        self.assertFalse(os.path.exists("/sys/class/net/vmbr0/brif/veth160i0"))
        base = cleanup.container_cgroup(self.node.run_dir)
        self.assertEqual(len(read(f"/sys/fs/cgroup/cpuset/{base}/160/cpuset.cpus").strip()), 1)
        self.assertEqual(read(f"/sys/fs/cgroup/cpu/{base}/160/cpu.cfs_quota_us").strip(), "50000")
        self.node.api("set", self.path(160, "config"), delete="cores", cpulimit=1)
        self.assertNotEqual(len(read(f"/sys/fs/cgroup/cpuset/{base}/160/cpuset.cpus").strip()), 1)
        self.assertEqual(read(f"/sys/fs/cgroup/cpu/{base}/160/cpu.cfs_quota_us").strip(), "100000")
        self.assertRegex(read(f"/proc/{pid}/status"), r"Cpus_allowed_list:\s+\d+[-,]")
        self.node.api("set", self.path(160, "config"), cores=1)
        self.assertRegex(read(f"/proc/{pid}/status"), r"Cpus_allowed_list:\s+\d+\n")
        self.fails("unable to destroy", self.node.api, "delete", self.path(160))
        self.ok(self.node.api("delete", self.path(160), force=1))
        self.nothing_left(160)
        self.assertEqual(os.listdir(shared), ["file"])

    def client(self, user, *acl):
        """Returns a client with the token of a new user who has these (path, role) entries."""
        node = self.node
        if "api-gateway" not in node.processes:
            ca = certs.make(node.state, NODE, [])
            node.spawn("api-gateway", "--listen", "127.0.0.1:8006")
            self.assertTrue(os.path.exists(ca))
        node.api("create", "/access/users", userid=user)
        for path, role in acl:
            node.api("set", "/access/acl", path=path, roles=role, users=user)
        value = node.api("create", f"/access/users/{user}/token/test", privsep=0)["value"]
        return Rest("https://127.0.0.1:8006", os.path.join(node.state, "ca.pem"), f"{user}!test={value}")

    def denied(self, expected, call, *arguments, **parameters):
        with self.assertRaises(ApiError) as caught:
            call(*arguments, **parameters)
        self.assertEqual((caught.exception.status, caught.exception.message), (403, expected))

    def test_who_may_do_what(self):
        self.ok(self.create(180))
        self.ok(self.create(181))
        low = self.client("low@pve", ("/vms/180", "PVEAuditor"))
        self.assertEqual([row["vmid"] for row in low.get(self.path())], [180])
        self.assertEqual(low.get(self.path(180, "status", "current"))["status"], "stopped")
        self.denied("Permission check failed (/vms/180, VM.PowerMgmt)", low.post, self.path(180, "status", "start"))
        self.denied("Permission check failed (/vms/181, VM.Audit)", low.get, self.path(181, "config"))
        admin = self.client("boss@pve", ("/", "PVEAdmin"))
        needs = "Permission check failed (/, Sys.Modify) for "
        self.denied(needs + "a bind or device mount point", admin.put, self.path(180, "config"), mp0="/srv,mp=/host")
        self.denied(needs + "features except nesting", admin.put, self.path(180, "config"), features="keyctl=1")
        self.denied(needs + "removing a lock", admin.put, self.path(180, "config"), delete="lock")
        admin.put(self.path(180, "config"), features="nesting=1")
        with self.assertRaises(ApiError) as caught:
            admin.post(self.path(), vmid=182, ostemplate="local:vztmpl/busybox.tar.zst", rootfs="local:0.03",
                       net0="name=eth0,bridge=vmbr0,tag=5000")
        self.assertEqual(caught.exception.status, 400)
        self.assertIn("tag", str(caught.exception))
        with self.assertRaises(ApiError) as caught:
            admin.post(self.path(), vmid=182, ostemplate="local:vztmpl/busybox.tar.zst", memory=3, cores="x")
        self.assertEqual((caught.exception.status, sorted(caught.exception.errors)), (400, ["cores", "memory"]))
        net = self.client("net@pve", ("/vms/180", "PVEVMAdmin"))
        self.denied("Permission check failed (/sdn/zones/localnetwork/vmbr0, SDN.Use)", net.put,
                    self.path(180, "config"), net0="name=eth0,bridge=vmbr0")
        self.denied("Permission check failed (/storage/local, Datastore.AllocateSpace)", net.put,
                    self.path(180, "config"), mp0="local:0.01,mp=/srv")
        for vmid in (180, 181):
            self.ok(self.node.api("delete", self.path(vmid)))
            self.nothing_left(vmid)

    def test_start_of_many_at_once(self):
        for vmid in range(170, 175):
            self.ok(self.create(vmid, net0="name=eth0,bridge=vmbr0"))
        upids = [self.act(vmid, "start") for vmid in range(170, 175)]
        try:
            upids.append(self.act(174, "start"))  # it waits behind the first start, unless that has ended
        except CliError as error:
            self.assertIn("CT 174 already running", str(error))
        for upid in upids:
            self.ok(upid)
        listed = {row["vmid"]: row["status"] for row in self.node.api("get", self.path())}
        self.assertEqual([listed[vmid] for vmid in range(170, 175)], ["running"] * 5)
        for upid in [self.node.api("delete", self.path(vmid), force=1) for vmid in range(170, 175)]:
            self.ok(upid)
        for vmid in range(170, 175):
            self.nothing_left(vmid)

    def test_bad_input(self):
        self.fails("does not exist", self.act, 999, "start")
        self.fails("storage 'nowhere' does not exist", self.create, 120, rootfs="nowhere:1")
        self.fails("absent.tar.zst", self.create, 120, template="absent")
        self.fails("mp: ", self.create, 120, mp0="local:0.02,mp=/../etc")
        self.fails("memory", self.create, 120, memory=1)
        self.nothing_left(120)
        self.ok(self.create(121, net0="name=eth0,bridge=nobridge"))
        self.assertEqual(self.node.task(self.act(121, "start")), "net0: bridge 'nobridge' does not exist")
        self.assertEqual(self.status(121)["status"], "stopped")
        self.fails(f"CT 121 already exists on node '{NODE}'", self.create, 121)
        self.fails("CT 121 not running", self.act, 121, "shutdown")
        self.fails("detected modified configuration", self.node.api, "set", self.path(121, "config"), memory=128,
                   digest="0" * 40)
        self.fails("read-only option", self.node.api, "set", self.path(121, "config"), arch="arm64")
        self.node.api("set", self.path(121, "config"), protection=1)
        self.fails("protection mode enabled", self.node.api, "delete", self.path(121))
        self.node.api("set", self.path(121, "config"), delete="protection")
        self.ok(self.node.api("delete", self.path(121)))
        self.nothing_left(121)

    def test_creation_that_fails_leaves_nothing(self):
        text = self.node.task(self.create(130, template="cut"))
        self.assertRegex(text, "^the template is ")
        self.nothing_left(130)
        text = self.node.task(self.create(131, template="big", rootfs="local:0.01"))
        self.assertIn("No space left", text)
        self.nothing_left(131)

    def test_a_stop_thaws_a_frozen_volume(self) -> None:
        """A killed snapshot can leave this state. The kernel never releases a frozen file system."""
        self.ok(self.create(135, start=1))
        sh(f"fsfreeze --freeze /proc/{self.status(135)['pid']}/root/")
        self.ok(self.act(135, "stop"))
        self.ok(self.node.api("delete", self.path(135)))
        self.nothing_left(135)

    def test_hostile_templates_stay_inside(self):
        upid = self.create(140, template="evil")
        self.node.task(upid)
        for place in ("/pwned-abs", "/pwned-rel"):
            self.assertFalse(os.path.exists(place))
        if 140 in [row["vmid"] for row in self.node.api("get", self.path())]:
            self.ok(self.node.api("delete", self.path(140)))
        self.nothing_left(140)
        text = self.node.task(self.create(141, template="dotdot"))
        self.assertNotEqual(text, "OK")
        self.nothing_left(141)
        self.ok(self.create(142, template="device"))
        sh("mkdir -p m; mount -o loop,ro local/images/142/vm-142-disk-0.raw m;"
           "test ! -e m/null0; test ! -e m/dev/null; umount m", self.node.top)
        self.ok(self.node.api("delete", self.path(142)))
        self.nothing_left(142)

    def test_killed_creation_is_cleaned_up(self):
        """The worker is killed while it unpacks. In the second round the agent is killed too."""
        for vmid, both in ((150, False), (151, True)):
            upid = self.create(vmid)
            worker = wait_for("the worker", 10, lambda: self.worker_pid(upid))
            if both:
                self.node.kill("compute-agent")
            try:
                os.kill(worker, signal.SIGKILL)
            except ProcessLookupError:
                pass  # the worker finished first; the container is deleted below
            if both:
                self.node.spawn("compute-agent", "--driver", "fake")
            wait_for("the end", 20, lambda: self.try_task_ended(upid))
            if wait_for("a complete creation or clean-up", 20, lambda: self.made(vmid)) == "whole":
                self.ok(self.act(vmid, "start"))
                self.ok(self.act(vmid, "stop"))
                self.ok(self.node.api("delete", self.path(vmid)))
            folder = os.path.join(self.node.run_dir, "lxc", str(vmid))
            wait_for("the folder's removal", 10, lambda: not os.path.exists(folder))
            self.nothing_left(vmid)

    def test_volumes_from_before_a_killed_creation_stay(self):
        """The clean-up is retried when a storage is missing. A reservation without a task is removed too."""
        late = self.reserve_too_late(153)
        far = os.path.join(self.node.top, "far")
        os.makedirs(far)
        os.chmod(far, 0o777)
        self.node.api("create", "/storage", storage="far", type="dir", path=far, content="rootdir,images")
        before = self.node.api("create", f"/nodes/{NODE}/storage/local/content", vmid=152, size="1M",
                               filename="vm-152-disk-7.raw")
        upid = self.create(152)
        worker = wait_for("the worker", 10, lambda: self.worker_pid(upid))
        os.kill(worker, signal.SIGSTOP)
        os.rename(far, far + ".away")
        with open(far, "w", encoding="utf-8"):
            pass
        os.kill(worker, signal.SIGKILL)
        wait_for("the clean-up to fail", 20, lambda: self.failed_clean_up(152))
        self.assertEqual(self.node.api("get", self.path(152, "config"))["lock"], "create")
        os.unlink(far)
        os.rename(far + ".away", far)
        wait_for("the next try", 40, lambda: self.made(152) == "nothing")
        self.gone_but_for(152, before)
        self.gone_but_for(153, late)
        self.node.api("delete", "/storage/far")

    def test_a_refused_resize_changes_nothing_and_a_retry_grows_once(self) -> None:
        small = os.path.join(self.node.top, "small")
        image = f"{small}/images/160/vm-160-disk-0.raw"
        sh(f"mkdir {small}; mount -t tmpfs -o size=64M,mode=777 tmpfs {small}")
        self.addCleanup(sh, f"umount -l {small}")
        self.node.api("create", "/storage", storage="small", type="dir", path=small, content="rootdir")
        self.addCleanup(self.node.api, "delete", "/storage/small", force=1)
        self.ok(self.create(160, rootfs="small:0.03125"))

        def resize(result: str, mib: int) -> None:
            upid = self.node.api("set", self.path(160, "resize"), disk="rootfs", size="+20M")
            self.assertIn(result, self.node.task(upid))
            self.assertEqual(os.path.getsize(image), mib << 20)
            self.assertIn(f"size={mib}M", self.node.api("get", self.path(160, "config"))["rootfs"])

        sh("! cat /dev/zero > fill 2>/dev/null", small)
        resize("not enough space", 32)
        sh(f"rm fill; e2fsck -fn {image}; truncate -s 52M {image}", small)  # as after a killed resize
        resize("OK", 52)
        sh(f"dumpe2fs -h {image} | grep 'Block count: *53248'; debugfs -w -R 'clri <2>' {image}")
        resize(f"e2fsck -f {image}", 52)
        self.ok(self.node.api("delete", self.path(160)))

    def test_a_lock_is_removed_only_while_no_task_runs(self) -> None:
        config = self.path(161, "config")
        upid = self.create(161)
        worker = wait_for("the worker", 10, lambda: self.worker_pid(upid))
        os.kill(worker, signal.SIGSTOP)
        try:
            self.fails("while task", self.node.api, "set", config, delete="lock")
        finally:
            os.kill(worker, signal.SIGCONT)
        self.ok(upid)
        self.ok(self.node.api("delete", self.path(161)))
        self.node.cli.store_put(f"nodes/{NODE}/lxc/161.conf", "hostname: stale\nlock: backup\n")
        wait_for("the container in the list", 10, lambda: self.made(161) != "nothing")
        self.fails("locked", self.node.api, "set", config, delete="hostname")
        self.node.api("set", config, delete="lock")
        self.assertNotIn("lock", self.node.api("get", config))
        self.ok(self.node.api("delete", self.path(161)))

    def reserve_too_late(self, vmid):
        """Writes a reservation as if its request had already timed out. Returns a volume with the same guest id, which must
        survive the clean-up even though an earlier container used that id."""
        self.ok(self.create(vmid))
        self.ok(self.node.api("delete", self.path(vmid)))
        volume = self.node.api("create", f"/nodes/{NODE}/storage/local/content", vmid=vmid, size="1M",
                               filename=f"vm-{vmid}-disk-7.raw")
        self.node.cli.store_put(f"nodes/{NODE}/lxc/{vmid}.conf", "hostname: late\nlock: create\n")
        wait_for("the container in the list", 10, lambda: self.made(vmid) != "nothing")
        return volume

    def gone_but_for(self, vmid, volume):
        wait_for("the container's removal", 60, lambda: self.made(vmid) == "nothing")
        rows = self.node.api("get", f"/nodes/{NODE}/storage/local/content", vmid=vmid)
        self.assertEqual([row["volid"] for row in rows], [volume])
        self.ok(self.node.api("delete", f"/nodes/{NODE}/storage/local/content/{volume}"))
        self.nothing_left(vmid)

    def failed_clean_up(self, vmid):
        rows = self.node.api("get", f"/nodes/{NODE}/tasks", vmid=vmid, typefilter="vzdestroy")
        return [row for row in rows if "be removed yet" in row.get("status", "")]

    def made(self, vmid):
        """Returns "whole" if the worker completed the creation, "nothing" after a clean-up, and None during it."""
        if vmid not in [row["vmid"] for row in self.node.api("get", self.path())]:
            return "nothing"
        try:
            return None if self.node.api("get", self.path(vmid, "config")).get("lock") else "whole"
        except CliError:
            return None  # it was just removed

    def try_task_ended(self, upid):
        try:
            return self.node.api("get", f"/nodes/{NODE}/tasks/{upid}/status")["status"] == "stopped"
        except CliError:
            return False

    def worker_pid(self, upid):
        status = os.path.join(self.node.state, "tasks", "compute-agent", upid, "status")
        try:
            with open(status, encoding="utf-8") as text:
                for line in text:
                    words = line.split()
                    if len(words) == 2 and words[0].rstrip(":") == "pid" and words[1] != "0":
                        return int(words[1])
        except OSError:
            pass
        return None

    def test_node(self):
        status = self.node.api("get", f"/nodes/{NODE}/status")
        self.assertEqual(len(status["loadavg"]), 3)
        self.assertRegex(status["pveversion"], r"^pve-manager/\d+\.\d+\.\d+/")
        self.assertGreater(status["memory"]["total"], status["memory"]["used"])
        self.assertGreater(status["rootfs"]["total"], 0)
        self.assertEqual(status["cpuinfo"]["cpus"], os.cpu_count())
        self.assertRegex(self.node.api("get", f"/nodes/{NODE}/version")["version"], r"^\d+\.\d+\.\d+$")
        moment = self.node.api("get", f"/nodes/{NODE}/time")
        self.assertLess(abs(moment["time"] - time.time()), 5)
        self.assertIn("timezone", moment)
        self.node.api("get", f"/nodes/{NODE}/dns")


class Simulated(unittest.TestCase):
    """Containers of the fake hypervisor: all methods work as with real containers, but no process runs."""
    OPTIONS = ("--driver", "fake", "--lxc-driver", "fake", "--fake-containers", "1000")
    MADE_UP = 200000

    @classmethod
    def setUpClass(cls):
        cls.node = CtNode()
        cls.addClassCleanup(cls.node.down)
        cls.node.spawn("config-store")
        cls.node.spawn("storage-worker")
        cls.node.spawn("storage-agent")
        cls.node.spawn("compute-agent", *cls.OPTIONS)
        local = os.path.join(cls.node.top, "local")
        cls.node.api("create", "/storage", storage="local", type="dir", path=local, content="rootdir,vztmpl")
        os.makedirs(os.path.join(local, "template", "cache"), exist_ok=True)
        shutil.copy(os.path.join(cls.node.top, "busybox.tar.zst"), os.path.join(local, "template", "cache"))
        sh("chown -R atoll-storage: local", cls.node.top)

    def create(self, vmid):
        self.done(self.node.api("create", f"/nodes/{NODE}/lxc", vmid=vmid, ostemplate="local:vztmpl/busybox.tar.zst",
                                memory=64, swap=0, rootfs="local:0.03", net0="name=eth0,bridge=vmbr0"))

    def done(self, upid):
        self.assertEqual(self.node.task(upid), "OK", self.node.task_log(upid))

    def act(self, vmid, verb):
        return self.node.api("create", f"/nodes/{NODE}/lxc/{vmid}/status/{verb}")

    def status(self, vmid):
        return self.node.api("get", f"/nodes/{NODE}/lxc/{vmid}/status/current")

    def test_life(self):
        self.create(101)
        self.assertEqual(self.status(101)["status"], "stopped")
        self.done(self.act(101, "start"))
        now = self.status(101)
        self.assertEqual((now["status"], now.get("pid"), now["maxmem"]), ("running", None, 64 << 20))
        self.done(self.act(101, "suspend"))
        self.done(self.act(101, "resume"))
        self.node.api("set", f"/nodes/{NODE}/lxc/101/config", memory=96)
        self.assertEqual(self.status(101)["mem"], 48 << 20)  # the new limit is in effect
        self.node.kill("compute-agent")
        self.node.spawn("compute-agent", *self.OPTIONS)
        wait_for("the new agent to know it", 10, lambda: any(row["vmid"] == 101 and row["status"] == "running" for row in
                                                             self.node.api("get", f"/nodes/{NODE}/lxc")))
        self.done(self.act(101, "reboot"))
        self.done(self.act(101, "shutdown"))
        self.assertEqual(self.status(101)["status"], "stopped")
        self.done(self.node.api("delete", f"/nodes/{NODE}/lxc/101"))

    def test_a_fault_is_the_task_s_reason_and_the_state_stays(self):
        self.create(102)
        faults = os.path.join(self.node.run_dir, "lxc", "fake", "faults")
        with open(faults, "w", encoding="ascii") as out:
            out.write("start 102 no memory is left\nstop * the monitor hangs\n")
        self.assertEqual(self.node.task(self.act(102, "start")), "no memory is left")
        self.assertEqual(self.status(102)["status"], "stopped")
        os.unlink(faults)
        self.done(self.act(102, "start"))
        self.assertEqual(self.status(102)["status"], "running")

    def test_simulated_containers_run_when_they_have_a_file(self):
        # It is created like any other container. The fake hypervisor reports it as running at once.
        self.create(self.MADE_UP)
        self.assertEqual(self.status(self.MADE_UP)["status"], "running")
        self.done(self.act(self.MADE_UP, "stop"))
        self.assertEqual(self.status(self.MADE_UP)["status"], "stopped")


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2)
