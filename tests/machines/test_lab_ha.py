#!/usr/bin/python3
"""High availability on three machines with separate kernels and an emulated hardware watchdog.

The watchdog resets a node when its services hang or its network is cut. The guest restarts elsewhere and the node rejoins. A
clean shutdown is not a fault. Tests run in the order of their names."""
import os
import sys
import time
import unittest

import support_path  # noqa: F401
from support.deploy import guests
from support.ha_status import HaStatus
from support.lab import UNITS, Lab
from support.lab_machine import MachineError, Monitor
from support.skips import require_root
from support.wait import wait_until

CT = 300
SID = f"ct:{CT}"
TICK_MS = 1000  # with the slow clocks, all times are eight times the default ones
LEASE_S = round(14 * TICK_MS / 1000 / Lab.SLOW_CLOCK)  # real time
TIMEOUT_S = 240
UP_S = 600


class LabHa(HaStatus, unittest.TestCase):
    SID = SID
    TIMEOUT_S = TIMEOUT_S
    PERIOD_S = 0.5

    @classmethod
    def setUpClass(cls):
        cls.lab = Lab(f"labha{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
        cls.addClassCleanup(cls.lab.down)
        began = time.monotonic()
        cls.lab.up(3, lambda text: print(text, file=sys.stderr, flush=True), slow_clocks=True)
        cls.lab.make_cluster()
        cls.report(f"three machines are a cluster after {time.monotonic() - began:.0f} s")
        cls.monitors = {each.number: Monitor(each.path("qmp")) for each in cls.lab.machines()}
        for monitor in cls.monitors.values():
            cls.addClassCleanup(monitor.close)
        cls.policy("conditional")
        rest = cls.rest()
        rest.post("/storage", storage="pool", type="dir", path="/pool", shared=1, content="images,rootdir,vztmpl")
        rest.wait(rest.upload("l1", "pool", "vztmpl", guests.TEMPLATE))
        rest.wait(rest.post("/nodes/l1/lxc", vmid=CT, hostname="kept", memory=64, swap=0, rootfs="pool:0",
                            ostype="unmanaged", ostemplate=f"pool:vztmpl/{os.path.basename(guests.TEMPLATE)}",
                            unprivileged=1, net0="name=eth0,bridge=vmbr0,ip=dhcp"), 240)

    @staticmethod
    def report(text):
        print(f"    {text}", file=sys.stderr, flush=True)

    # --- helpers ---

    @classmethod
    def rest(cls, but=None):
        return cls.lab.rest(next(each for each in cls.lab.machines() if each.number != but))

    @classmethod
    def policy(cls, word):
        text = f"ha: tick={TICK_MS},shutdown_policy={word}\n".encode().hex()
        cls.lab.machine(1).run(f"atoll store transact --operation kind=put,path=datacenter.cfg,content={text}")

    def runs_on(self, each):
        """True if the container's init runs on this machine."""
        return each.agent.run("for p in $(pgrep -f '^.[l]xc monitor'); do pgrep -P $p; done | grep -q .", timeout=20)[0] == 0

    def homes(self, but=None):
        """Returns the machines that run the guest, without querying machine `but`."""
        return [each.number for each in self.lab.machines() if each.number != but and self.runs_on(each)]

    def logs(self):
        for each in self.lab.machines():
            try:
                yield each.name, each.run(
                    "journalctl --no-pager -o short-monotonic -n 40 -u atoll-ha-lrm -u atoll-ha-crm -u atoll-watchdog "
                    "-u atoll-guests -u atoll-compute-agent", timeout=30)
            except (OSError, ValueError, MachineError) as error:
                yield each.name, str(error)

    def nodes_see_each_other(self):
        return all(self.lab.sees_all(each) for each in self.lab.machines())

    def settled(self):
        """Waits until the cluster is stable and returns the machine that runs the guest."""
        self.wait_nodes_online(3, UP_S)
        row = self.wait_state("started")
        homes = self.homes()
        self.assertEqual([f"l{number}" for number in homes], [row["node"]], self.explain())
        return self.lab.machine(homes[0])

    def wait_elsewhere(self, old):
        found = wait_until(TIMEOUT_S, lambda: self.homes(old.number), 0.2)
        self.assertTrue(found, f"the guest of {old.name} did not fail over: {self.explain(old.number)}")
        self.assertEqual(len(found), 1, "it runs twice")
        return found[0]

    def inject_fault(self, what, do, mend=lambda each: None):
        """Applies a fault to the guest's machine. The watchdog must reset it, the guest must move, and the node must
        rejoin."""
        old = self.settled()
        before, monitor = old.boot_id(), self.monitors[old.number]
        resets = len(monitor.resets())
        began = time.monotonic()
        do(old)
        new = self.wait_elsewhere(old)
        elsewhere = time.monotonic() - began
        self.assertEqual(len(monitor.resets()) - resets, 1, f"{old.name} was not reset by its watchdog, once")
        reset = monitor.resets()[-1] - began
        self.assertLess(reset, elsewhere, "the guest ran elsewhere before its node was reset")
        self.assertEqual(self.wait_state("started", but=old.number)["node"], f"l{new}")
        mend(old)
        old.wait_boot(before, UP_S)
        self.wait_nodes_online(3, UP_S)
        self.report(f"{what}: reset after {reset:.1f} s, the guest runs elsewhere after {elsewhere:.1f} s (lease {LEASE_S} s), "
                    f"the node is back after {time.monotonic() - began:.0f} s")
        self.assertEqual(sum(len(m.resets()) for m in self.monitors.values()), self.expected_resets())
        self.settled()

    resets_so_far = 0

    def expected_resets(self):
        type(self).resets_so_far += 1
        return self.resets_so_far

    @staticmethod
    def watchdog_attribute(each, what):
        """Reads an attribute of the i6300ESB watchdog. The chipset has a second watchdog."""
        return each.run(f"cat $(dirname $(grep -l i6300ESB /sys/class/watchdog/*/identity))/{what}").strip()

    # --- tests, in this order ---

    def test_1_a_resource_arms_the_watchdog(self):
        first = self.lab.machine(1)
        self.assertEqual(self.watchdog_attribute(first, "state"), "inactive")
        self.rest().post("/cluster/ha/resources", sid=SID, max_relocate=3)
        self.assertEqual(self.settled().number, 1)
        self.assertEqual((self.watchdog_attribute(first, "state"), self.watchdog_attribute(first, "timeout")),
                         ("active", str(4 * TICK_MS // 1000)))

    def test_2_services_hang(self):
        self.inject_fault("services hang", lambda each: each.run(
            f"systemctl kill --kill-whom=main --signal=STOP {' '.join(UNITS)}"))

    def test_3_the_network_is_cut(self):
        def link(up):
            return lambda each: self.monitors[each.number].command("set_link", name="n1", up=up)
        self.inject_fault("network cut", link(False), link(True))

    def reboot_with_policy(self, policy, is_early=False):
        """Reboots the guest's machine under this shutdown policy and returns that machine."""
        old = self.settled()
        self.policy(policy)
        if is_early:  # as if the boot had not reached the unit
            old.run("d=/run/systemd/system/atoll-guests.service.d; mkdir $d; "
                    "printf '[Service]\\nExecStop=\\nExecStop=/bin/true\\n' >$d/idle.conf; systemctl daemon-reload")
        before = old.boot_id()
        began = time.monotonic()
        old.agent.run("systemd-run --on-active=1 systemctl reboot")
        elsewhere = None
        if policy != "freeze":
            self.wait_elsewhere(old)
            elsewhere = time.monotonic() - began
        old.wait_boot(before, UP_S)
        self.wait_nodes_online(3, UP_S)
        back = time.monotonic() - began
        self.assertEqual(sum(len(m.resets()) for m in self.monitors.values()), self.resets_so_far,
                         "a watchdog reset a node that shut down cleanly")
        last = old.run("journalctl --no-pager -b -1 -u atoll-ha-lrm -u atoll-watchdog -u 'atoll-guests*' -o cat")
        self.assertIn("is disarmed", last, "the watchdog was not disarmed")
        self.assertNotIn("exiting while", last)
        self.report(f"reboot, policy {policy}: " +
                    (f"the guest runs elsewhere after {elsewhere:.1f} s, " if elsewhere else "") +
                    f"the node is back after {back:.0f} s")
        return old

    def test_4_a_reboot_migrates(self):
        self.reboot_with_policy("migrate")
        self.settled()

    def test_5_a_reboot_fails_over(self):
        old = self.reboot_with_policy("failover", is_early=True)
        self.assertNotEqual(self.settled().number, old.number)

    def test_6_a_reboot_freezes(self):
        old = self.reboot_with_policy("freeze")
        self.assertEqual(self.settled().number, old.number)

    def test_7_services_end_in_order(self):
        """All services of a node stop. The guest keeps running, no node is fenced, and the watchdog is disarmed first."""
        home = self.settled()
        home.run("systemctl stop atoll.target")
        time.sleep(LEASE_S + 10)
        self.assertTrue(self.runs_on(home), "the guest was stopped")
        self.assertEqual(self.watchdog_attribute(home, "state"), "inactive", self.explain(home.number))
        home.run("systemctl start atoll.target")
        self.assertEqual(self.settled().number, home.number)
        self.assertEqual(sum(len(m.resets()) for m in self.monitors.values()), self.resets_so_far)


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
