#!/usr/bin/python3
"""/etc/pve on three nodes: concurrent writers, locks, moves of guests, and the loss of the quorum."""
import json
import os
import unittest
from concurrent.futures import ThreadPoolExecutor

import support_path  # noqa: F401
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_for

testbed = Testbed(f"fs{os.getpid()}")


def shell(which: int, script: str, fails: bool = False) -> str:
    done = testbed.exec(which, "bash", "-ec", f"cd {testbed.node(which).mount_point}; {script}", check=False, timeout=180)
    if (done.returncode != 0) != fails:
        raise AssertionError(f"n{which}: {script}\n{done.stdout}{done.stderr}{testbed.node(which).log_tail('atoll-config-fs')}")
    return done.stdout + done.stderr


def at_once(*scripts: str) -> list[str]:
    with ThreadPoolExecutor() as pool:
        return list(pool.map(shell, testbed.numbers(), scripts))


def setUpModule() -> None:
    unittest.addModuleCleanup(testbed.down)
    testbed.up(3)
    testbed.make_cluster()


class Healthy(unittest.TestCase):
    def test_a_write_is_visible_on_every_node_at_once(self) -> None:
        for turn in range(15):
            shell(1 + turn % 3, f"echo {turn} >turn")
            self.assertEqual(at_once(*["cat turn"] * 3), [f"{turn}\n"] * 3)

    def test_two_writers_never_produce_a_mixture(self) -> None:
        writer = "for i in {1..40}; do for part in {1..%d}; do printf '%%4000s\\n' %s; done >both; done; touch done-$HOSTNAME"
        reader = "until [ -e done-n1 -a -e done-n2 ]; do [ ! -e both ] || echo $(uniq -c both); done"
        self.assertEqual(set(at_once(writer % (9, "a"), writer % (5, "b"), reader)[2].splitlines()), {"9 a", "5 b"})

    def test_appends_lose_no_line(self) -> None:
        at_once(*["for i in {1..40}; do echo $HOSTNAME-$i >>lines; done"] * 3)
        self.assertCountEqual(shell(1, "cat lines").split(), [f"n{n}-{i}" for n in (1, 2, 3) for i in range(1, 41)])

    def test_mkdir_excludes_the_other_nodes(self) -> None:
        for lock in ("priv/lock/count", "count.lock"):
            shell(1, "echo 0 >count")
            step = f"until mkdir {lock}; do :; done; echo $(($(<count) + 1)) >count; rmdir {lock}"
            at_once(*[f"for i in {{1..10}}; do {step}; done"] * 3)
            self.assertEqual(shell(2, "cat count"), "30\n")

    def test_only_one_node_gets_an_id(self) -> None:
        won = at_once(*["for id in {300..319}; do if tee lxc/$id.conf <<<'cores: 1' &>/dev/null; then echo $id; fi; done"] * 3)
        self.assertCountEqual("".join(won).split(), map(str, range(300, 320)))

    def test_corosync_conf_keeps_its_nodes(self) -> None:
        for script in ("rm corosync.conf", "sed -i s/n3/n4/ corosync.conf"):
            self.assertIn("not permitted", shell(1, script, fails=True))
        shell(1, "cp corosync.conf corosync.conf.new; mv corosync.conf.new corosync.conf")


class Lost(unittest.TestCase):
    def wait_for_members(self, count: int) -> None:
        wait_for(f"{count} members", 60,
                 lambda: sum(row["online"] for row in json.loads(shell(1, "cat .members"))["nodelist"].values()) == count)
        if count > 1:
            wait_for("a write", 60, lambda: shell(1, "date | cp /dev/stdin probe || true") == "")

    def test_guests_of_lost_nodes_and_the_quorum(self) -> None:
        move = "mv nodes/n3/qemu-server/{}.conf qemu-server/"
        shell(3, "for id in 100 101 102 103; do printf 'memory: 64\\nfreeze: 1\\n' >qemu-server/$id.conf; done")
        testbed.atoll(3, "vm", "start", "100")
        self.assertIn("busy", shell(1, move.format(100), fails=True))
        shell(1, move.format(101))

        testbed.power_off(3)
        self.wait_for_members(2)
        self.assertIn("busy", shell(1, move.format(100), fails=True))
        shell(1, f"mkdir priv/lock/node-off-n3; {move.format(100)}; rmdir priv/lock/node-off-n3")
        testbed.atoll(1, "vm", "start", "100")

        testbed.power_on(3)
        self.wait_for_members(3)
        testbed.atoll(1, "ha", "resource", "create", "vm:102")
        wait_for("HA to start the guest", 120, lambda: ":running:" in shell(1, "grep vm/102: .rrd"))
        testbed.power_off(3)
        wait_for("the recovery", 120, lambda: "102" not in shell(1, "ls nodes/n3/qemu-server"))
        shell(1, move.format(103))

        testbed.power_off(2)
        self.wait_for_members(1)
        for script in ("echo x >>probe", "rm probe", "mv probe other", "mkdir priv/lock/x", "touch new"):
            self.assertIn("Permission denied", shell(1, script, fails=True))
        self.assertIn("memory: 64", shell(1, "cat qemu-server/103.conf"))


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main()
