#!/usr/bin/python3
"""Tasks and containers on a whole node: permissions, the format of answers, and a full disk."""
import contextlib
import errno
import json
import os
import signal
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, Iterator

import support_path  # noqa: F401
from support.node import NodeEnv
from support.rest import ApiError, Rest, warnings_of
from support.wait import wait_for_api

PASSWORD = "a password of tests"


class SmallDisk(NodeEnv):
    """A node whose state, task spool and storage share one small ext4 file system."""

    def start(self) -> None:
        os.makedirs(self.node.state_dir)
        with tempfile.NamedTemporaryFile(dir=self.folder) as image:
            image.truncate(256 << 20)
            subprocess.run(["mkfs.ext4", "-q", "-b", "4096", image.name], check=True)
            subprocess.run(["mount", "-o", "loop", image.name, self.node.state_dir], check=True)
        super().start()

    def stop(self, check: bool = True) -> None:
        try:
            super().stop(check)
        finally:
            if os.path.ismount(self.node.state_dir):
                subprocess.run(["umount", "--lazy", self.node.state_dir], check=True)
                with contextlib.suppress(OSError):  # it is not empty if the test keeps its files
                    os.rmdir(self.node.state_dir)
                    os.rmdir(self.folder)

    @contextlib.contextmanager
    def full(self) -> Iterator[Callable[[], None]]:
        """Fills the disk, including root's reserve. Yields a function that fills it again."""
        with tempfile.TemporaryFile(dir=self.node.state_dir) as filler:
            def fill() -> None:
                for step in (1 << 20, 4096):
                    try:
                        while True:
                            os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, step)
                    except OSError as error:
                        if error.errno != errno.ENOSPC:
                            raise
            fill()
            yield fill


class Tasks(unittest.TestCase):
    env: SmallDisk
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = SmallDisk()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.env.set_up_storage()

    def user(self, userid: str, path: str, role: str) -> Rest:
        self.rest.post("/access/users", userid=userid, password=PASSWORD)
        self.rest.put("/access/acl", path=path, users=userid, roles=role)
        rest = Rest(self.env.node.url, self.env.ca)
        rest.login(userid, PASSWORD)
        return rest

    def token(self, userid: str, name: str, privsep: int) -> Rest:
        value = self.rest.post(f"/access/users/{userid}/token/{name}", privsep=privsep)["value"]
        return Rest(self.env.node.url, self.env.ca, f"{userid}!{name}={value}")

    def refused(self, status: int, text: str, call: Callable[..., Any], /, *args: Any, **params: Any) -> None:
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        self.assertEqual(caught.exception.status, status, caught.exception)
        self.assertIn(text, str(caught.exception))

    def warnings(self, method: str, path: str, **params: Any) -> str:
        status, _, _, body = self.rest.raw(method, path + "?" + urllib.parse.urlencode(params))
        self.assertEqual(status, 200, body)
        return "\n".join(json.loads(body).get("warnings", []))

    def volumes(self, vmid: int) -> list[str]:
        return [row["volid"] for row in self.rest.get(self.env.path("storage/local/content"), vmid=vmid)]

    def new_volume(self, vmid: int, name: str) -> str:
        return self.rest.post(self.env.path("storage/local/content"), vmid=vmid, size="4M", filename=name)

    def append(self, path: str, lines: str) -> None:
        old = json.loads(self.env.atoll("store", "read", "--path", path, "--output", "json").stdout)["file"]["content"]
        self.env.atoll("store", "transact", "--operation", f"kind=put,path={path},content={old}{lines.encode().hex()}")

    def add_lines(self, vmid: int, lines: str) -> None:
        path = f"nodes/{self.env.name}/lxc/{vmid}.conf"
        before = self.rest.get(self.env.path("lxc", vmid, "config"))["digest"]
        self.append(path, lines)
        wait_for_api("the agent's copy", 20, lambda: self.rest.get(self.env.path("lxc", vmid, "config"))["digest"] != before)

    def test_a_wait_ends_with_its_time_with_new_lines_or_with_the_task(self) -> None:
        self.env.make_ct(970, start=False)
        armed = Path(self.env.node.state_dir, "compute-agent/crash-at")
        armed.write_text("ct-clone-checked hold\n")
        upid = self.rest.post(self.env.path("lxc/970/clone"), newid=971)
        path, status = self.env.path("tasks", upid), Path(self.env.node.state_dir, "tasks/compute-agent", upid, "status")
        lines = len(wait_for_api("the first line", 60, lambda: self.rest.get(f"{path}/log")))

        def wait(seconds: int, **more: int) -> tuple[str, bool]:
            began = time.monotonic()
            return self.rest.get(f"{path}/status", wait=seconds, **more)["status"], time.monotonic() - began < seconds

        self.refused(400, "wait", wait, 21)
        self.assertEqual([wait(1, lines=lines), wait(20, lines=lines - 1)], [("running", False), ("running", True)])
        with ThreadPoolExecutor(130) as pool:
            waits = [pool.submit(wait, 20) for _ in range(130)]
            wait_for_api("the answers beyond the limit", 15, lambda: sum(one.done() for one in waits) == 2)
            self.env.wait_restarted(self.env.kill("compute-agent"))
            self.env.run("kill", "-CONT", status.read_text().partition("\npid ")[2].split()[0])
            self.assertEqual(sorted(one.result() for one in waits), [("running", True)] * 2 + [("stopped", True)] * 128)
        for vmid in (970, 971):
            self.rest.wait(self.rest.delete(self.env.path("lxc", vmid)))

    def test_a_clone_is_unlocked_when_its_task_has_ended(self) -> None:
        def send(name: str, service: str) -> None:
            os.kill(pids[service], signal.Signals[name])

        pids = {service: self.env.pid(service) for service in ("compute-agent", "config-store")}
        self.env.make_ct(972, start=False)
        Path(self.env.node.state_dir, "compute-agent/crash-at").write_text("ct-clone-checked hold\n")
        upid = self.rest.post(self.env.path("lxc/972/clone"), newid=973)
        wait_for_api("the first line", 60, lambda: self.rest.get(self.env.path("tasks", upid, "log")))
        status = Path(self.env.node.state_dir, "tasks/compute-agent", upid, "status")
        worker = status.read_text().partition("\npid ")[2].split()[0]
        wait_for_api("the worker's pause", 60, lambda: "T" in self.env.run("ps", "-o", "state=", worker).stdout)

        self.addCleanup(send, "SIGCONT", "compute-agent")
        send("SIGSTOP", "compute-agent")
        self.rest.post("/pools", poolid="other")  # uses up the pending watch of the agent
        self.env.run("kill", "-CONT", worker)
        wait_for_api("the end", 60, lambda: "stopped" in status.read_text())
        send("SIGSTOP", "config-store")
        threading.Timer(0.5, send, ("SIGCONT", "config-store")).start()
        send("SIGCONT", "compute-agent")
        self.rest.wait(upid)
        self.assertNotIn("lock", self.rest.get(self.env.path("lxc/973/config")))
        for vmid in (972, 973):
            self.rest.wait(self.rest.delete(self.env.path("lxc", vmid)))

    def test_the_tasks_of_one_second_are_listed_in_their_order(self) -> None:
        started = []
        for vmid in range(300, 312):
            started.append(self.rest.post(self.env.path("qemu"), vmid=vmid, memory=64))
            self.rest.wait(started[-1])

        def listed(**page: int) -> list[str]:
            return [row["upid"] for row in self.rest.get(self.env.path("tasks"), typefilter="qmcreate", **page)]
        self.assertEqual(listed(limit=12), started[::-1])
        self.assertEqual([listed(start=start, limit=1)[0] for start in range(12)], started[::-1])
        for vmid in range(300, 312):
            self.rest.wait(self.rest.delete(self.env.path("qemu", vmid)))

    def test_a_running_container_gets_a_lease_of_its_new_network(self) -> None:
        self.env.atoll("network", "create", "next", "10.20.0.0/24")
        self.env.make_ct(320)
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(self.env.path("lxc/320"), force=1)))
        wait_for_api("the first lease", 60, lambda: self.env.ct_address(320))
        config = self.env.path("lxc/320/config")
        self.rest.put(config, net0=self.rest.get(config)["net0"].replace("vmbr0", "next"))
        wait_for_api("the new lease", 60, lambda: (self.env.ct_address(320) or "").startswith("10.20.0."))

    def test_a_token_has_its_own_tasks_and_its_user_has_all(self) -> None:
        path = self.env.path
        ann = self.user("ann@pve", "/vms/990", "PVEVMUser")
        bare = self.token("ann@pve", "bare", 1)
        hers, its = ann.post(path("stopall")), bare.post(path("stopall"))
        self.assertEqual([ann.wait(hers), ann.wait(its), bare.wait(its)], ["OK"] * 3)
        for upid in (hers, hers.replace("stopall", "missing")):
            self.refused(403, "Sys.Audit", bare.get, path("tasks", upid, "log"))
            self.refused(403, "Sys.Audit", bare.get, path("tasks", upid, "status"))
            self.refused(403, "Sys.Audit", bare.get, path("tasks", upid, "status"), wait=20)
            self.refused(403, "Sys.Modify", bare.delete, path("tasks", upid))
        auditor = self.user("auditor@pve", "/", "PVEAuditor")
        status = auditor.get(path("tasks", its, "status"))
        self.assertEqual((status["user"], status["tokenid"]), ("ann@pve", "bare"))
        self.refused(403, "Sys.Modify", auditor.delete, path("tasks", its))
        wait_for_api("the cluster's list", 20, lambda: len(ann.get("/cluster/tasks")) >= 2)
        for where in (path("tasks"), "/cluster/tasks"):
            self.assertEqual({row["upid"]: (row["user"], row.get("tokenid")) for row in ann.get(where)},
                             {hers: ("ann@pve", None), its: ("ann@pve", "bare")})
            self.assertEqual([row["upid"] for row in bare.get(where)], [its])

    def test_methods_for_all_guests_treat_missing_and_forbidden_alike(self) -> None:
        path = self.env.path
        self.env.make_ct(110, start=False)
        bob = self.user("bob@pve", "/vms/991", "PVEVMAdmin")
        for verb in ("startall", "stopall", "suspendall", "drain", "migrateall"):
            for vmid in (110, 992):
                self.refused(403, f"(/vms/{vmid}, ", bob.post, path(verb), vms=f"991,{vmid}",
                             target="other" if verb == "migrateall" else None)
        bob.wait(bob.post(path("startall"), force=1))
        self.assertEqual(self.rest.get(path("lxc/110/status/current"))["status"], "stopped")
        self.assertIn("guest 992 is skipped", self.warnings("POST", path("stopall"), vms=992))

    def test_the_steps_of_a_bulk_action_and_a_rollback_carry_the_name_of_their_user(self) -> None:
        path = self.env.path
        self.rest.wait(self.rest.post(path("qemu"), vmid=115, memory=32))
        self.rest.wait(self.rest.post(path("qemu/115/snapshot"), snapname="first"))
        self.addCleanup(lambda: self.rest.wait(self.rest.post(path("qemu/115/status/stop"))))
        cora = self.user("cora@pve", "/vms/115", "PVEVMAdmin")
        cora.wait(cora.post(path("qemu/115/snapshot/first/rollback"), **{"keep-current": 1}))
        cora.wait(cora.post(path("startall"), vms=115, force=1))
        self.assertEqual({row["type"] for row in cora.get(path("tasks"), source="all")},
                         {"qmrollback", "qmsnapshot", "startall", "qmstart"})

    def test_volumes_of_other_guests_are_safe(self) -> None:
        config = self.env.path("lxc/120/config")
        foreign = self.new_volume(121, "vm-121-disk-7.raw")
        self.refused(400, "unused0", self.env.make_ct, 120, unused0=foreign)
        admin = self.user("volumes@pve", "/", "PVEAdmin")
        template = self.rest.get(self.env.path("storage/local/content"), content="vztmpl")[0]["volid"]
        self.refused(403, "does not belong", admin.post, self.env.path("lxc"), vmid=120, ostemplate=template,
                     mp0=f"{foreign},mp=/a")
        self.env.make_ct(120, start=False)
        self.env.make_ct(121, start=False)
        self.refused(400, "unused0", self.rest.put, config, unused0=foreign)
        for volume in (foreign, "local:121/vm-120-disk-0.raw"):
            self.refused(403, "does not belong", admin.put, config, mp0=f"{volume},mp=/a")
        self.refused(500, "does not exist", self.rest.put, config, mp0="local:120/vm-120-disk-9.raw,mp=/a")
        lent = [self.new_volume(120, f"vm-120-disk-{number}.raw") for number in (7, 8)]
        self.rest.put(config, mp0=f"{lent[0]},mp=/a,size=99G")
        self.assertIn("size=4M", self.rest.get(config)["mp0"])
        self.refused(400, "already mounted by mp0", self.rest.put, config, mp1=f"{lent[0]},mp=/b")
        self.add_lines(121, f"mp0: {lent[0]},mp=/a\nmp1: {lent[1]},mp=/b\n")
        self.add_lines(120, f"unused0: {foreign}\nunused1: {lent[1]}\n")
        self.assertIn(foreign, self.warnings("PUT", config, delete="unused0"))
        self.assertIn(lent[1], self.warnings("PUT", config, delete="unused1"))
        self.assert_ok_with_warnings(self.rest.delete(self.env.path("lxc/120")))
        self.assertEqual(sorted(self.volumes(120)), lent)
        self.assertIn(foreign, self.volumes(121))

    def test_settings_that_need_more_rights(self) -> None:
        config = self.env.path("lxc/130/config")
        admin = self.user("settings@pve", "/", "PVEAdmin")
        template = self.rest.get(self.env.path("storage/local/content"), content="vztmpl")[0]["volid"]
        self.refused(403, "privileged container", admin.post, self.env.path("lxc"), vmid=130, ostemplate=template,
                     unprivileged=0, features="nesting=1")
        self.env.make_ct(130, start=False, unprivileged=0)
        self.refused(403, "privileged container", admin.put, config, features="nesting=1")
        self.refused(403, "Sys.Modify", admin.post, self.env.path("lxc/130/status/start"), skiplock=1)
        self.refused(403, "except nesting", admin.put, config, features="fuse=1")
        self.refused(403, "bind", admin.put, config, mp0=f"{self.env.folder},mp=/a")
        self.rest.post("/access/roles", roleid="Cpu", privs="VM.Config.CPU")
        cpu = self.user("cpu@pve", "/vms/130", "Cpu")
        self.refused(403, "VM.Config.Options", cpu.put, config, entrypoint="/bin/sh")
        self.refused(403, "VM.Config.Network", cpu.put, config, delete="net0")
        self.refused(403, "VM.Config.Disk", cpu.put, config, revert="mp0")
        self.assertEqual(cpu.get(self.env.path("lxc")), [])
        owner = self.user("owner@pve", "/vms/130", "PVEVMAdmin")
        self.refused(403, "/storage/local", owner.put, config, mp0="local:0.01,mp=/a")
        self.refused(403, "/storage/local", owner.put, self.env.path("lxc/130/resize"), disk="rootfs", size="+1M")
        self.refused(403, "SDN.Use", owner.put, config, net1="name=eth1,bridge=vmbr0")

    def test_a_new_volume_belongs_to_the_root_of_the_containers_own_id_map(self) -> None:
        self.env.make_ct(140, start=False)
        self.add_lines(140, "lxc.idmap: u 0 200000 65536\nlxc.idmap: g 0 200000 65536\n")
        self.rest.put(self.env.path("lxc/140/config"), mp0="local:0.01,mp=/a")
        volume = self.rest.get(self.env.path("lxc/140/config"))["mp0"].split(",")[0]
        image = self.rest.get(self.env.path("storage/local/content", urllib.parse.quote(volume, safe="")))["path"]
        self.assertRegex(self.env.run("debugfs", "-R", "stat /", image).stdout, r"User: +200000 ")

    def test_answers_about_a_container(self) -> None:
        ct = self.env.path("lxc/150")
        self.refused(400, "ssh-public-keys", self.env.make_ct, 150, **{"ssh-public-keys": "k1.pub"})
        self.env.make_ct(150, start=False, tags="b,A")
        self.assertIn("net0: gw", self.warnings("PUT", ct + "/config", net0="name=eth0,bridge=vmbr0,gw=10.10.10.1"))
        self.refused(500, "CT 150 not running", self.rest.post, ct + "/status/stop")
        upid = self.rest.post(ct + "/status/start")
        self.assertEqual(self.rest.wait(upid), "OK")
        self.assertIn("WARN: net0: gw", self.rest.log_of(self.env.path("tasks", upid))[0])
        self.refused(500, "CT 150 already running", self.rest.post, ct + "/status/start")
        status = self.rest.get(ct + "/status/current")
        self.assertEqual((type(status["pid"]), status["tags"]), (int, "a;b"))
        self.rest.put(ct + "/config", tags="z;C;z")
        config = self.rest.get(ct + "/config")
        self.assertEqual(config["tags"], "c;z")
        self.rest.put(ct + "/config", **config)
        self.assertCountEqual(self.rest.get(ct + "/pending"), [{"key": key, "value": config[key]} for key in config])
        move = self.rest.get(ct + "/migrate")
        self.assertEqual((move["allowed-nodes"], move["not-allowed-nodes"]), ([], {}))
        self.assertEqual([disk["volid"] for disk in move["local_disks"]], self.volumes(150))
        self.rest.wait(self.rest.post(ct + "/status/stop"))

    def test_startall_reads_files_as_people_write_them_and_stopall_reports_force(self) -> None:
        self.env.make_ct(160, start=False)
        self.add_lines(160, "OnBoot = yes\r\ncores: 1 # one\r\nlxc.signal.halt = SIGWINCH\r\n")
        self.rest.wait(self.rest.post(self.env.path("startall"), vms=160))
        status = self.rest.get(self.env.path("lxc/160/status/current"))
        self.assertEqual((status["status"], status["cpus"]), ("running", 1))
        for verb in ("shutdown", "reboot"):  # the container ignores its halt signal
            self.rest.post(self.env.path("lxc/160/status", verb), timeout=600)
            self.rest.wait(self.rest.post(self.env.path("lxc/160/status/stop"), **{"overrule-shutdown": 1}), 60)
            self.rest.wait(self.rest.post(self.env.path("lxc/160/status/start")))
        self.assert_ok_with_warnings(self.rest.post(self.env.path("stopall"), vms=160, timeout=1))

    def test_a_stop_says_that_it_waits_for_a_shutdown(self) -> None:
        self.env.make_ct(161, start=False)
        self.add_lines(161, "lxc.signal.halt: SIGWINCH\n")
        self.rest.wait(self.rest.post(self.env.path("lxc/161/status/start")))
        shutdown = self.rest.post(self.env.path("lxc/161/status/shutdown"), timeout=600)
        self.assertIn("overrule-shutdown=1", warnings_of(self.rest, "POST", self.env.path("lxc/161/status/stop")))
        self.rest.delete(self.env.path("tasks", urllib.parse.quote(shutdown, safe="")))
        wait_for_api("the stop", 60, lambda: self.rest.get(self.env.path("lxc/161/status/current"))["status"] == "stopped")

    def assert_ok_with_warnings(self, upid: str) -> None:
        """Clients see OK, and every list of tasks shows the warnings."""
        self.assertEqual(self.rest.wait(upid), "OK")
        self.assertEqual(self.rest.get(self.env.path("tasks", upid, "status"))["warned"], 1)
        listed = self.rest.get(self.env.path("tasks"), statusfilter="warning")
        self.assertIn((upid, "OK", 1), [(row["upid"], row["status"], row["warned"]) for row in listed])
        wait_for_api("the cluster's list", 30,
                     lambda: any(row["upid"] == upid and row.get("warned") for row in self.rest.get("/cluster/tasks")))
        table = self.env.atoll("task", "list", "--statusfilter", "warning", "--output", "table").stdout
        self.assertIn("OK, with warnings", table)

    def test_answers_about_the_node(self) -> None:
        answer = self.rest.get(self.env.path("subscription"))
        self.assertEqual(answer["status"], "notfound")
        self.assertRegex(answer["serverid"], "^[0-9a-f]{32}$")
        self.assertEqual(set(self.rest.get(self.env.path("status"))), set(
            "boot-info cpu cpuinfo current-kernel idle ksm kversion loadavg memory name pveversion rootfs status swap "
            "uptime wait".split()))

    def test_a_node_without_systemd_leaves_its_host_alone(self) -> None:
        with self.assertRaisesRegex(ApiError, "systemd does not run this node"):
            self.rest.post(self.env.path("status"), command="reboot")

    def test_a_full_disk_can_be_freed(self) -> None:
        path, rest = self.env.path, self.rest
        self.env.make_ct(170, rootfs="local:0.02")
        self.env.make_ct(171)
        rest.wait(rest.post(path("qemu"), vmid=172, memory=64, virtio0="local:0.01", start=1))
        volume = urllib.parse.quote(self.new_volume(173, "vm-173-disk-0.raw"), safe="")
        steps = [("POST", "lxc/170/status/stop"), ("POST", "qemu/172/status/stop"), ("POST", "lxc/171/status/shutdown"),
                 ("DELETE", "storage/local/content/" + volume), ("DELETE", "lxc/170"), ("DELETE", "qemu/172")]
        done = []
        with self.env.full() as fill:
            self.refused(500, "No space left", rest.post, path("lxc/170/status/reboot"))
            for method, where in steps:
                fill()
                done.append(rest.call(method, path(where)))
                self.assertEqual(rest.wait(done[-1]), "OK", rest.log_of(path("tasks", done[-1])))
            fill()
            self.env.wait_restarted(self.env.kill("compute-agent", "storage-agent", "config-store"), 60)
            self.assertEqual(rest.wait(wait_for_api("the agent", 30, lambda: rest.delete(path("lxc/171")))), "OK")
            self.assertLessEqual(set(done), {row["upid"] for row in rest.get(path("tasks"))})
        self.assertEqual([self.volumes(vmid) for vmid in range(170, 174)], [[]] * 4)


if __name__ == "__main__":
    unittest.main()
