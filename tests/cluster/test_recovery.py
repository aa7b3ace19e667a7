#!/usr/bin/python3
"""Guests that write all the time move between the site n2 and the cluster of n1 and n3. Each verb is killed at each step."""
import os
import signal
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.rest import ApiError, Rest, TaskError
from support.sites import LIMIT_S, link_sites, mirror_backups, wait_for_status
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, Guest, Vm, run_task
from support.wait import wait_for, wait_for_api

PLAN = "/cluster/recovery/shop"
VM, CT, OFFSET = 100, 200, 1000
FAR, HERE = 2, 3  # the tasks run on n1, but only n3 has the storage for the disks
RUN_S = 900
# Each guest counts. The number on its disk when it has stopped is its last write that can have been acknowledged.
VM_WRITES = "printf %012d $((n + BASE)) | dd of=/dev/vdb conv=fsync; sleep 0.2"
CT_WRITES = "printf %012d $((n + BASE)) | dd of=/var/count conv=fsync,notrunc; sleep 0.1"
ARRIVAL = ("switch", "release", "start", "check", "finish")
MOVE_STEPS = ("backup-ahead", "copy-ahead", "stop", "backup", "lock", "restore", *ARRIVAL)


class Recovery(unittest.TestCase):
    testbed: Testbed
    home: Rest
    far: Rest
    rounds = 0

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"recov{os.getpid()}")
        cls.addClassCleanup(testbed.down)
        testbed.up(3)
        testbed.atoll(1, "cluster", "create", "home", "--link0", testbed.address(1))
        token = wait_for("a join token", LIMIT_S, testbed.join_token)
        testbed.atoll(HERE, "cluster", "join", testbed.address(1), "--token", token, "--link0", testbed.address(HERE))
        testbed.state["tokens"][str(HERE)] = testbed.state["tokens"]["1"]
        wait_for_api("the second node", LIMIT_S, lambda: testbed.rest(HERE).get("/nodes/n1/status"))
        testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        cls.home, cls.far = testbed.rest(1), testbed.rest(FAR)
        cls.home.post("/storage", storage="fast", type="dir", path="/srv/fast", content="images,rootdir", nodes="n3")
        link_sites(testbed)
        mirror_backups(testbed)
        cls.make_shop()
        cls.home.post("/cluster/recovery", plan="shop", site="b", storage="mirror", pool="shop", sync="n1/mirror/pull",
                      group0=f"guests={CT},check=command,command=test -s /var/count", group1="tag=db,check=agent",
                      **{"source-storage": "vault", "storage-map": "fast", "id-offset": OFFSET})

    @classmethod
    def make_shop(cls) -> None:
        far = cls.far
        far.post("/pools", poolid="shop")
        run_task(far, FAR, "qemu", vmid=VM, name="db", memory=128, agent="1", machine="q35", ostype="l26", serial0="socket",
                 boot="order=virtio0", virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}",
                 virtio1="local:0.03125,format=raw", net0="virtio,bridge=vmbr0", pool="shop", tags="db", protection=1, start=1)
        cls.testbed.make_ct(FAR, CT, pool="shop", onboot=1)
        far.post("/cluster/firewall/aliases", name="office", cidr="192.0.2.0/24")
        far.post("/cluster/firewall/ipset", name="staff")
        far.post("/cluster/firewall/ipset/staff", cidr="dc/office")
        far.post("/cluster/firewall/groups", group="web")
        for port in (80, 443):
            far.post("/cluster/firewall/groups/web", type="in", action="ACCEPT", source="+dc/staff",
                     proto="tcp", dport=port, enable=1)
        far.post(f"/nodes/n2/lxc/{CT}/firewall/rules", type="group", action="web", enable=1)
        far.post("/access/roles", roleid="Clerk", privs="VM.Audit")
        far.post("/access/groups", groupid="clerks")
        for path in ("/pool/shop", f"/vms/{CT}"):
            far.put("/access/acl", path=path, roles="Clerk", groups="clerks")

    def guests_on(self, node: int) -> tuple[Guest, Guest]:
        offset, base = OFFSET if node == HERE else 0, str(self.rounds * 1000000)
        return (Vm(self.testbed, VM + offset, VM_WRITES.replace("BASE", base)),
                Container(self.testbed, CT + offset, CT_WRITES.replace("BASE", base)))

    def start_writes(self, node: int) -> None:
        Recovery.rounds += 1
        for guest in self.guests_on(node):
            guest.stop_load(node)
            guest.start_load(node)

    def counts_in_guests(self, node: int) -> list[int]:
        vm, container = self.guests_on(node)
        return [int(vm.run(node, "head -c 12 /dev/vdb")), int(container.run(node, "cat /var/count"))]

    def config(self, node: int, guest: Guest) -> dict[str, Any]:
        return dict(self.testbed.rest(node).get(f"/nodes/n{node}/{guest.kind}/{guest.vmid}/config"))

    def counts_on_disks(self, node: int) -> list[int]:
        disk, root = (self.testbed.exec(node, "pvesm", "path", self.config(node, guest)[key].split(",")[0]).stdout.strip()
                      for guest, key in zip(self.guests_on(node), ("virtio1", "rootfs")))
        script = f"qemu-img dd bs=512 count=1 if={disk} of=/srv/count && head -c 12 /srv/count && echo && cat {root}/var/count"
        return [int(word) for word in self.testbed.exec(node, "sh", "-c", script).stdout.split()]

    def running(self, node: int) -> set[int]:
        return {row["vmid"] % OFFSET for kind in ("qemu", "lxc")
                for row in self.testbed.rest(node).get(f"/nodes/n{node}/{kind}") if row["status"] != "stopped"}

    def back_up(self) -> None:
        run_task(self.far, FAR, "vzdump", pool="shop", storage="vault")
        run_task(self.home, 1, "backup-stores/mirror/sync/pull/run")

    def stall_mirror(self) -> None:
        """The server works again afterwards, but the status of its storage does not show that yet."""
        pid = self.testbed.kill(1, "backup-agent", signal.SIGSTOP)
        try:
            wait_for("an inactive storage", LIMIT_S, lambda: not self.home.get("/nodes/n3/storage/mirror/status")["active"], 1)
        finally:
            os.kill(pid, signal.SIGCONT)

    def perform(self, verb: str, **params: Any) -> dict[str, Any]:
        self.home.wait(self.home.call("POST", f"{PLAN}/{verb}", params, LIMIT_S), RUN_S)
        return dict(self.home.get(f"{PLAN}/report", run=0 if verb == "check" else None))

    def arm(self, step: str) -> None:
        path = Path(self.testbed.node(1).run_dir, "site-worker", "crash-at")
        path.write_text(step + "\n", "utf-8")
        path.chmod(0o666)

    def kill_at(self, verb: str, *steps: str, **params: Any) -> None:
        for step in steps:
            self.arm(step)
            with self.assertRaisesRegex(TaskError, "^interrupted", msg=step):
                self.perform(verb, **params)
            self.assertEqual(self.home.get(PLAN)["result"], "interrupted")
            if verb in ("move", "return"):
                self.assertEqual(self.running(FAR) & self.running(HERE), set(), step)

    def assert_moved(self, source: int, target: int) -> None:
        self.assertEqual((self.running(source), self.running(target)), (set(), {VM, CT}))
        self.assertEqual([self.config(source, guest)["lock"] for guest in self.guests_on(source)], ["standby"] * 2)
        counts = self.counts_in_guests(target)
        self.assertEqual(counts, self.counts_on_disks(source))
        self.assertGreater(min(counts), self.rounds * 1000000)
        vm, container = (self.config(target, guest) for guest in self.guests_on(target))
        self.assertEqual((vm["tags"], vm["protection"], container.get("tags"), container["onboot"]), ("db", 1, None, 1))

    def test_1_a_plan_that_would_fail_warns(self) -> None:
        self.start_writes(FAR)
        with self.assertRaisesRegex(TaskError, "no usable backup"):
            self.perform("check")
        self.testbed.atoll(1, "node", "check", "n1")
        self.assertIn("plan-failing", [row["code"] for row in self.home.get("/cluster/warnings")])
        self.back_up()
        self.stall_mirror()
        rows = self.perform("check")["guests"]
        self.assertEqual([(row["vmid"], row["state"], row["node"], row["data-age"] < LIMIT_S) for row in rows],
                         [(CT, "ok", "n3", True), (VM, "ok", "n3", True)])
        self.assertEqual(self.home.get(PLAN)["status"], "ready")
        for path in ("/sites/b", "/storage/fast"):
            with self.assertRaisesRegex(ApiError, "recovery plan shop"):
                self.home.delete(path)
        for params, cause in (({}, "confirm that"), ({"confirm": 1}, "use 'move'")):
            with self.assertRaisesRegex(ApiError, cause):
                self.perform("recover", **params)

    def test_1_a_stopped_backup_agent_fails_the_check_with_its_cause(self) -> None:
        service = os.path.join(self.testbed.node(1).run_dir, "sv", "atoll-backup-agent")
        self.testbed.exec(1, "sv", "down", service)
        try:
            with self.assertRaisesRegex(TaskError, "sync job n1/mirror/pull|active storage 'mirror'"):
                self.perform("check")
        finally:
            self.testbed.exec(1, "sv", "up", service)
        wait_for_api("the sync job", LIMIT_S, lambda: self.home.get("/nodes/n1/backup-stores/mirror/sync"))
        self.perform("check")

    def test_2_a_rehearsal_reaches_nothing_and_leaves_nothing(self) -> None:
        before = self.home.get("/nodes/n1/storage/mirror/content")
        self.kill_at("rehearse", "restore", "isolate", "start", "check")
        wait_for("the clean-up", LIMIT_S, lambda: not self.home.get("/cluster/resources", type="vm"))

        escape = "ip addr add 10.10.10.77/24 dev eth0; ip link set eth0 up && ! arping -c 2 -w 3 -I eth0 10.10.10.1"
        group = self.home.get(PLAN)["group0"]
        escaping = f"guests={CT},check=command,command={escape},timeout=20"
        wait_for_api("the change", LIMIT_S, lambda: not self.home.put(PLAN, group0=escaping, schedule="minutely"))
        wait_for("the scheduled rehearsal", RUN_S, lambda: self.home.get(PLAN)["result"] in ("ok", "failed"))
        report = self.home.get(f"{PLAN}/report")
        wait_for_api("the change", RUN_S, lambda: not self.home.put(PLAN, group0=group, delete="schedule"))
        self.assertEqual([(row["state"], row.get("check"), row.get("recovery-time", 0) > 0) for row in report["guests"]],
                         [("ok", "command", True), ("ok", "agent", True)], report)
        self.assertEqual((self.home.get("/nodes/n3/storage/fast/content"), self.home.get("/pools")), ([], []))
        self.assertNotRegex(self.testbed.exec(HERE, "sh", "-c", "ip link; nft list tables").stdout, "rh[0-9a-f]{8}n")
        self.assertEqual((self.home.get("/nodes/n1/storage/mirror/content"), self.running(FAR)), (before, {VM, CT}))

    def test_3_a_move_loses_no_write(self) -> None:
        run_task(self.far, FAR, f"lxc/{CT}/snapshot", snapname="old")
        self.kill_at("move", *MOVE_STEPS)
        self.perform("move")
        self.assert_moved(FAR, HERE)
        self.assertEqual([row["dport"] for row in self.home.get("/cluster/firewall/groups/web")], ["443", "80"])
        self.assertEqual([row["cidr"] for row in self.home.get("/cluster/firewall/ipset/staff")], ["dc/office"])
        self.assertEqual(sorted(row["vmid"] for row in self.home.get("/pools/shop")["members"]), [VM + OFFSET, CT + OFFSET])
        self.assertEqual([row["path"] for row in self.home.get("/access/acl") if row["roleid"] == "Clerk"],
                         ["/pool/shop", "/vms/1200"])

    def test_4_a_return_loses_no_write(self) -> None:
        self.start_writes(HERE)
        with self.assertRaisesRegex(TaskError, "would lose its snapshots"):
            self.perform("return")
        self.kill_at("return", "rescue", *MOVE_STEPS, **{"delete-snapshots": 1})
        self.perform("return")
        self.assert_moved(HERE, FAR)
        [newest] = self.home.get("/nodes/n1/storage/mirror/content", vmid=CT, latest=1)
        self.assertIn("After its return", newest["notes"])
        self.assertEqual(self.perform("check")["guests"][0]["backup"], newest["volid"])

    def test_5_a_move_that_fails_starts_the_guests_again(self) -> None:
        self.kill_at("move", "stop")
        self.far.put(f"/nodes/n2/lxc/{CT}/config", lock="fstrim")
        with self.assertRaisesRegex(TaskError, f"guest {CT}"):
            self.perform("move")
        self.far.put(f"/nodes/n2/lxc/{CT}/config", delete="lock")
        self.assertEqual((self.running(FAR), self.running(HERE), self.home.get(PLAN)["place"]), ({VM, CT}, set(), "there"))

    def test_6_a_recovery_gives_the_last_backups_and_locks_the_old_guests(self) -> None:
        self.start_writes(FAR)
        for guest in self.guests_on(FAR):
            guest.stop_load(FAR)
        saved = self.counts_in_guests(FAR)
        self.back_up()
        self.start_writes(FAR)
        self.far.put("/access/users/site-a@pve", enable=0)
        wait_for_status(self.home, "away")
        with self.assertRaisesRegex(ApiError, "not silent.*refuses the token"):
            self.perform("recover", confirm=1)
        self.far.put("/access/users/site-a@pve", enable=1)
        self.testbed.power_off(FAR)
        wait_for_api("the silence of the site", LIMIT_S, lambda: self.home.get("/sites/b")["silent"])
        wait_for_status(self.home, "away")

        self.kill_at("recover", "restore", "switch", "release", "start", "check", "live-restore", "finish", confirm=1, live=1)
        self.perform("recover", confirm=1, live=1)
        self.assertEqual(self.counts_in_guests(HERE), saved)
        newest = {row["vmid"]: row.get("protected") for row in self.home.get("/nodes/n1/storage/mirror/content", latest=1)}
        self.assertEqual((newest[VM], newest[CT], self.home.get(PLAN)["unfenced"]), (1, 1, 2))
        self.assertNotIn("schedule", self.home.get("/nodes/n1/backup-stores/mirror/sync")[0])

        # A new plan knows its guests only from the last state of the site.
        self.home.post("/cluster/recovery", plan="twin", site="b", storage="mirror", tag="db", **{"id-offset": 2 * OFFSET})
        with self.assertRaisesRegex(TaskError, f"guest {VM}: plan 'shop' has already brought it here"):
            self.home.wait(self.home.call("POST", "/cluster/recovery/twin/recover", {"confirm": 1}, LIMIT_S), RUN_S)
        self.home.delete("/cluster/recovery/twin")

        self.testbed.power_on(FAR)
        wait_for("the locks", RUN_S, lambda: self.home.get(PLAN)["unfenced"] == 0)
        self.assertEqual(self.running(FAR), set())
        self.assertGreater(min(self.counts_on_disks(FAR)), max(saved))

    def assert_refuses_to_lose_a_disk(self) -> None:
        disk = self.config(FAR, self.guests_on(FAR)[0])["virtio1"]
        self.testbed.atoll(FAR, "vm", "set", str(VM), "--skiplock", "1", "--virtio1", f"{disk},backup=0")
        with self.assertRaisesRegex(TaskError, "virtio1 is in no backup"):
            self.perform("return")
        self.testbed.atoll(FAR, "vm", "set", str(VM), "--skiplock", "1", "--virtio1", disk)

    def test_7_a_return_first_saves_the_old_guests(self) -> None:
        lost = self.counts_on_disks(FAR)
        self.start_writes(HERE)
        wait_for_api("the store of n2", LIMIT_S, lambda: self.home.get("/nodes/n3/storage/far/status")["active"])
        self.assert_refuses_to_lose_a_disk()
        self.home.put("/storage/mirror", **{"encryption-key": "autogen"})
        with self.assertRaisesRegex(TaskError, "unencrypted backups through storage 'far'"):
            self.perform("return")
        self.home.put("/storage/mirror", delete="encryption-key")
        self.assertIn("passed the check 'agent'", self.testbed.atoll(1, "recovery", "return", "shop", timeout=RUN_S).stdout)
        self.assert_moved(HERE, FAR)
        rescued = sorted(self.far.get("/nodes/n2/storage/vault/content", vmid=CT), key=lambda row: row["ctime"])[-2]
        count = self.testbed.atoll(FAR, "backup", "file", "download", "vault", "--volume", rescued["volid"],
                                   "--filepath", "/root.mpxar.didx/var/count").stdout
        self.assertEqual((rescued["protected"], int(count)), (1, lost[1]))
        self.assertEqual(self.home.get("/nodes/n1/backup-stores/mirror/sync")[0]["schedule"], "yearly")


if __name__ == "__main__":
    require_root("the testbed")
    unittest.main(failfast=True)
