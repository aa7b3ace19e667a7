#!/usr/bin/python3
"""Status and power commands of virtual machines, and the cost of a commit on a node with many VMs."""
import json
import os
import signal
import socket
import subprocess
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.boot_sectors import WRITER
from support.namespaces import isolate
from support.paths import binary
from support.vm_node import NODE
from support.wait import wait_for
from test_vm import OneNode

MASK = "*" * 10


class Power(OneNode):
    def post(self, vmid: int, what: str, **params: Any) -> str:
        return self.node.api("create", self.node.guest(vmid, "/status/" + what), **params)

    def atoll(self, *words: str, text: str = "") -> str:
        return subprocess.run([binary("atoll"), "--run-dir", self.node.run, *words], input=text, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=self.node.environment, timeout=90,
                              check=True).stdout


class RealQemu(Power):
    def start(self, vmid: int, **params: Any) -> None:
        self.create(vmid, memory=32, **params)
        self.command(vmid, "start", timeout=300)

    def test_status_and_a_forced_shutdown(self) -> None:
        subprocess.run("ip link add vmbr0 type bridge && ip link set vmbr0 up", shell=True, check=True)
        began = time.monotonic()
        self.start(7400, virtio0="local:0.01", net0="virtio,bridge=vmbr0", boot="order=virtio0", balloon=16, serial0="socket")
        status = self.node.status(7400)
        self.assertRegex(status["running-machine"], r"^pc-i440fx-\d+\.\d+$")
        self.assertIn(f"version {status['running-qemu']} ", subprocess.getoutput("qemu-system-x86_64 --version"))
        self.assertEqual(list(status["blockstat"]), ["virtio0"])
        self.assertEqual(status["ballooninfo"], {"actual": 32 << 20, "max_mem": 32 << 20})
        self.assertEqual((status["proxmox-support"], status["balloon_min"], status["shares"]), ({}, 16 << 20, 1000))
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire:
            wire.sendto(b"\xff" * 6 + b"\x02" * 994, ("tap7400i0", 0))
        wait_for("received bytes", 30, lambda: self.node.status(7400)["netin"] > 0, 0.5)
        self.assertEqual(self.node.status(7400)["nics"]["tap7400i0"]["netout"], 0)
        self.assert_task_end("VM 7400 already running", self.post(7400, "start"))
        self.assert_task_end("got timeout", self.post(7400, "shutdown", timeout=1))
        row = next(row for row in self.node.api("get", f"/nodes/{NODE}/qemu", full=1) if row["vmid"] == 7400)
        self.assertEqual((row["serial"], row["running-qemu"]), (1, status["running-qemu"]))
        self.assertTrue(1 <= row["uptime"] <= time.monotonic() - began, row)
        forced = self.node.wait_task(self.post(7400, "shutdown", timeout=0, forceStop=1))
        self.assertEqual((forced["exitstatus"], forced["warned"]), ("OK", 1))
        wait_for("the log line", 20, lambda: "VM 7400 did not shut down" in self.node.log_of("compute-agent"))
        self.assertRegex(self.node.log_of("compute-agent"), "<4>.*KVM is not in use")

    def test_stop_overrules_a_shutdown(self) -> None:
        self.start(7401)
        shutdown = self.post(7401, "shutdown")
        wait_for("the shutdown", 30, lambda: "waiting up to 60 s" in self.node.task_log(shutdown), 0.2)
        self.command(7401, "stop", overrule__shutdown=1)
        self.assertEqual(self.node.status(7401)["status"], "stopped")
        self.assertNotEqual(self.node.wait_task(shutdown)["exitstatus"], "OK")

    def test_stop_kills_a_hanging_qemu_after_its_timeout(self) -> None:
        self.start(7402)
        os.kill(self.node.status(7402)["pid"], signal.SIGSTOP)
        self.assertIn("did not exit within 1 s", self.node.task_log(self.command(7402, "stop", timeout=1)))
        self.assertEqual(self.node.status(7402)["status"], "stopped")

    def test_a_full_disk_pauses_the_guest(self) -> None:
        small = os.path.join(self.node.state, "small")
        os.mkdir(small)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4k", "tmpfs", small], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", small], check=True)
        os.makedirs(os.path.join(small, "images", "7403"))
        with open(os.path.join(small, "images", "7403", "vm-7403-disk-0.raw"), "wb") as disk:
            disk.write(WRITER)
            disk.truncate(128 << 20)
        self.node.api("create", "/storage", storage="small", type="dir", path=small, content="images")
        self.start(7403, virtio0="small:7403/vm-7403-disk-0.raw,cache=writeback")
        paused = ("io-error", "no space for virtio0")

        def shown(url: str) -> tuple[Any, Any]:
            answer = self.node.api("get", url)
            row = next(row for row in answer if row.get("vmid") == 7403) if isinstance(answer, list) else answer
            return row.get("qmpstatus"), row.get("pause-reason")
        for url in (self.node.guest(7403, "/status/current"), f"/nodes/{NODE}/qemu", "/cluster/resources"):
            wait_for(url, 60, lambda: shown(url) == paused, 0.3)
        self.assertIn("io-error", [row["status"] for row in self.node.api("get", "/cluster/resources", type="vm")])
        self.assertEqual(self.node.status(7403)["status"], "running")
        self.assertRegex(self.atoll("--output", "table", "vm", "list"), "7403 +io-error +no space")
        self.assertIn("QEMU paused VM 7403: no space for virtio0", self.node.log_of("compute-agent"))
        self.assert_task_end("VM 7403 stays paused: no space for virtio0", self.post(7403, "resume"))
        subprocess.run(["mount", "-o", "remount,size=1m", small], check=True)
        self.command(7403, "resume")
        self.assertEqual(shown(self.node.guest(7403, "/status/current")), ("running", None))
        self.command(7403, "stop")


class Settings(Power):
    driver = "fake"

    def stored_password(self, vmid: int, password: str) -> str:
        self.atoll("api", "set", self.node.guest(vmid, "/config"), "--cipassword", "-", text=password)
        answer = json.loads(self.atoll("--output", "json", "store", "read", "--path", f"nodes/{NODE}/qemu-server/{vmid}.conf"))
        lines = bytes.fromhex(answer["file"]["content"]).decode().splitlines()
        return next(line.split(": ")[1] for line in lines if line.startswith("cipassword"))

    def test_passwords_are_hashed_and_masked(self) -> None:
        self.create(7410)
        hashed = self.stored_password(7410, "$5$ecret-word")
        self.assertRegex(hashed, r"^\$6\$")
        self.assertEqual(self.stored_password(7410, MASK), hashed)
        self.assertEqual(self.stored_password(7410, hashed), hashed)
        self.create(7411, ostype="win11", cores=2)
        self.assertEqual(self.stored_password(7411, "Passw0rd"), "Passw0rd")
        config = self.node.api("get", self.node.guest(7411, "/config"))
        self.assertEqual((config["cipassword"], config["cores"]), (MASK, 2))
        self.assertEqual({row["key"]: row["value"] for row in self.node.api("get", self.node.guest(7411, "/pending"))}, config)
        config = self.node.guest(7411, "/config")
        self.atoll("api", "set", config, "--ostype", "l26")
        self.assertRegex(self.stored_password(7411, MASK), r"^\$6\$")
        with self.assertRaises(subprocess.CalledProcessError) as refusal:
            self.atoll("api", "set", config, "--ostype", "win11")
        self.assertIn("which Windows cannot use", refusal.exception.output)

    def test_a_stop_releases_the_volumes_unless_they_stay_active(self) -> None:
        for vmid in (7420, 7421):
            self.create(vmid, scsi0="local:0.001")
            self.command(vmid, "start")
        self.node.kill("storage-agent")  # a directory storage needs no release, so only a failed call is visible
        self.addCleanup(self.node.start, "storage-agent")
        self.assertIn("cannot release 'local:7420/", self.node.task_log(self.command(7420, "stop")))
        self.assertNotIn("release", self.node.task_log(self.command(7421, "stop", keepActive=1)))

    def test_parameters_without_effect_are_reported(self) -> None:
        self.create(7412)
        self.assertIn("autostart has no effect", self.atoll("api", "set", self.node.guest(7412, "/config"), "--autostart", "1"))
        self.assert_task_end("invalid force-cpu", self.post(7412, "start", force__cpu="max,nonsense=1"))

    def test_nocheck_resumes_a_locked_guest(self) -> None:
        self.create(7413, freeze=1, start=1)
        self.node.cli.store_put(f"nodes/{NODE}/qemu-server/7413.conf", "lock: backup\n")
        wait_for("the lock", 20, lambda: "lock" in self.node.status(7413))
        self.refused("VM is locked (backup)", "create", self.node.guest(7413, "/status/resume"))
        self.command(7413, "resume", nocheck=1)
        self.assertEqual(self.node.status(7413)["qmpstatus"], "running")

    def test_a_stale_lock_can_be_removed(self) -> None:
        for vmid, verb, call in ((7414, "set", self.node.api), (7415, "create", self.node.do)):
            url = self.node.guest(vmid, "/config")
            self.create(vmid, start=1)
            self.node.cli.store_put(f"nodes/{NODE}/qemu-server/{vmid}.conf", "name: kept\nlock: migrate\n")
            wait_for("the lock", 20, lambda vmid=vmid: "lock" in self.node.status(vmid))
            self.refused("VM is locked (migrate)", verb, url, delete="lock")
            call(verb, url, delete="lock", skiplock=1)
            self.assertEqual(set(self.node.api("get", url)), {"name", "digest"})
            self.command(vmid, "stop")

    def test_refused_sizes_explain_their_unit(self) -> None:
        self.create(7416, scsi0="local:0.125")
        for size, hint in (("1G", "1"), ("512MiB", "0.5"), ("2t", "2048")):
            self.refused(f"without a unit: local:{hint}", "set", self.node.guest(7416, "/config"), scsi3=f"local:{size}")
        self.assert_task_end("scsi0 has size 128M, and 32 is less (a number without K, M, G or T is bytes",
                             self.node.api("set", self.node.guest(7416, "/resize"), disk="scsi0", size="32"))


class ManyGuests(Power):
    driver = "fake"
    GUESTS = 3000
    COMMITS = 15

    def cost_ns(self, path: str) -> int:
        """The median processor time that the agent's loop spends on a commit. The periodic push hits only a few."""
        def used() -> int:
            with open(f"/proc/{self.node.processes['compute-agent'].pid}/schedstat", encoding="ascii") as text:
                return int(text.read().split()[0])
        costs = []
        for number in range(self.COMMITS):
            before = used()
            self.node.cli.store_put(path, f"#{number}\n")
            time.sleep(0.1)
            costs.append(used() - before)
        return sorted(costs)[self.COMMITS // 2]

    def test_other_commits_do_not_collect_the_guests(self) -> None:
        for first in range(10000, 10000 + self.GUESTS, 100):
            self.atoll("store", "transact", *(f"--operation=kind=put,path=nodes/{NODE}/qemu-server/{vmid}.conf,content=0a"
                                              for vmid in range(first, first + 100)))
        wait_for("all guests", 60, lambda: len(self.node.api("get", f"/nodes/{NODE}/qemu")) == self.GUESTS, 0.5)
        own, other = self.cost_ns(f"nodes/{NODE}/qemu-server/10000.conf"), self.cost_ns("datacenter.cfg")
        print(f"a commit costs {own / 1e6:.2f} ms for a guest of this node, {other / 1e6:.2f} ms for another file")
        self.assertLess(other, own / 2)


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2)
