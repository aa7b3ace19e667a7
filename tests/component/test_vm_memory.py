#!/usr/bin/python3
"""Free page reporting, ballooning and KSM with a real guest. Files stand in for the node's memory figures and KSM."""
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.node import NodeEnv
from support.wait import wait_for_api

VM, MIB, LIMIT_S = 100, 1 << 20, 90


class Memory(unittest.TestCase):
    env: NodeEnv
    ksm: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.env.set_up_storage()
        cls.env.make_vm(VM, memory=512, balloon=256, virtio0="local:0,format=qcow2,import-from=local:import/atoll-guest.qcow2")
        cls.ksm = Path(cls.env.folder, "ksm")
        cls.ksm.mkdir()
        (cls.ksm / "run").write_text("0\n")
        (cls.ksm / "pages_to_scan").write_text("100\n")
        cls.use_memory(50)
        cls.env.run("mount", "--bind", str(cls.ksm), "/sys/kernel/mm/ksm")
        cls.env.run("mount", "--bind", f"{cls.env.folder}/meminfo", "/proc/meminfo")
        cls.env.wait_for_agent(VM)

    @classmethod
    def use_memory(cls, percent: int) -> None:
        Path(cls.env.folder, "meminfo").write_text(f"MemTotal: 10000000 kB\nMemAvailable: {100 - percent}00000 kB\n")

    def status(self) -> dict[str, Any]:
        return dict(self.env.rest.get(self.env.path("qemu", VM, "status/current")))

    def wait_for_size(self, mib: int) -> None:
        wait_for_api(f"a balloon of {mib} MiB", LIMIT_S, lambda: self.status()["balloon"] == mib * MIB, 0.5)

    def shell(self, script: str) -> None:
        self.env.wait_for_agent(VM)
        url = self.env.path("qemu", VM, "agent")
        pid = self.env.rest.post(url + "/exec", command=["/bin/sh", "-c", script])["pid"]
        wait_for_api(script, LIMIT_S, lambda: self.env.rest.get(url + "/exec-status", pid=pid).get("exitcode") == 0, 0.3)

    def test_1_freed_memory_returns_to_the_node(self) -> None:
        before = self.status()["memhost"]
        self.shell("mount -t tmpfs -o size=90% none /tmp && dd if=/dev/zero of=/tmp/full bs=1M count=300")
        wait_for_api("more use", LIMIT_S, lambda: self.status()["memhost"] > before + 200 * MIB, 0.5)
        full = self.status()["memhost"]
        self.shell("rm /tmp/full")
        wait_for_api("less use", LIMIT_S, lambda: self.status()["memhost"] < full - 200 * MIB, 0.5)

    def test_2_a_vm_shrinks_above_the_target_and_grows_back(self) -> None:
        rest, config = self.env.rest, self.env.path("qemu", VM, "config")
        self.assertEqual(self.status()["balloon"], 512 * MIB)
        rest.put(self.env.path("config"), **{"ballooning-target": 40})
        self.wait_for_size(256)
        self.shell("for n in 1 2 3 4 5 6; do dd if=/dev/zero of=/tmp/$n bs=1M count=40 || exit; sleep 6; done")
        self.assertGreater(self.status()["balloon"], 350 * MIB)
        self.shell("rm /tmp/[1-6]")
        self.wait_for_size(256)
        rest.wait(rest.post(self.env.path("qemu", VM, "snapshot"), snapname="small", vmstate=1))
        rest.wait(rest.post(self.env.path("qemu", VM, "snapshot/small/rollback")))
        self.env.wait_restarted(self.env.kill("compute-agent"))
        rest.put(self.env.path("config"), delete="ballooning-target")
        self.wait_for_size(512)

        rest.put(config, shares=0, balloon=400)
        self.wait_for_size(400)
        rest.put(config, delete="balloon,shares")
        self.wait_for_size(512)
        self.shell("true")

    def test_3_ksm_runs_while_memory_is_short(self) -> None:
        def wait_for_ksm(run: str) -> None:
            wait_for_api(f"run={run}", LIMIT_S, lambda: (self.ksm / "run").read_text() == run + "\n")

        self.use_memory(78)
        wait_for_ksm("1")
        self.assertGreaterEqual(int((self.ksm / "pages_to_scan").read_text()), 300)
        self.env.wait_restarted(self.env.kill("compute-agent"))
        self.use_memory(60)
        wait_for_ksm("0")
        self.use_memory(90)
        wait_for_ksm("1")
        self.env.rest.put(self.env.path("config"), ksm=0)
        wait_for_ksm("0")

    def test_4_a_vm_in_a_pool_is_merged_only_on_request(self) -> None:
        rest = self.env.rest
        rest.post("/pools", poolid="tenant")
        cases: dict[int, tuple[dict[str, Any], str]] = {
            101: ({}, "true"), 102: ({"pool": "tenant"}, "false"), 103: ({"pool": "tenant", "allow-ksm": 1}, "true")}
        for vmid, (settings, merges) in cases.items():
            rest.wait(rest.post(self.env.path("qemu"), vmid=vmid, memory=32, freeze=1, start=1, **settings))
            answer = rest.post(self.env.path("qemu", vmid, "monitor"), command="info memdev")
            self.assertIn(f"merge: {merges}", answer, vmid)
            rest.put(self.env.path("qemu", vmid, "config"), **{"allow-ksm": 1})
            pending = [row["key"] for row in rest.get(self.env.path("qemu", vmid, "pending")) if "pending" in row]
            self.assertEqual(pending, [] if "allow-ksm" in settings else ["allow-ksm"])
            rest.wait(rest.post(self.env.path("qemu", vmid, "status/stop")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
