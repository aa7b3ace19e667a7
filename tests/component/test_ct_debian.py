#!/usr/bin/python3
"""A Debian container with systemd: login, SSH host keys, lxcfs, hotplug, and a reboot from inside."""
import os
import subprocess
import unittest
from typing import Any

import support_path  # noqa: F401
from support.console import Terminal
from support.debian_template import TEMPLATE, build_template
from support.node import NodeEnv
from support.rest import Rest, TaskError
from support.wait import wait_for, wait_for_api

LIMIT_S = 120
PASSWORD = "a-password-of-tests"
KEY = "cat /etc/ssh/ssh_host_ed25519_key.pub"


class DebianContainer(unittest.TestCase):
    """The cases run in the order of their names."""
    env: NodeEnv
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        build_template()
        cls.env = env = NodeEnv(lxcfs=True)
        cls.addClassCleanup(env.stop)
        cls.rest = env.rest
        env.set_up_storage()
        cls.rest.wait(cls.rest.upload(env.name, "local", "vztmpl", TEMPLATE, lambda *_: None))
        cls.rest.wait(cls.rest.post(
            env.path("lxc"), vmid=200, hostname="first", memory=256, unprivileged=1, features="nesting=1", rootfs="local:0",
            ostemplate=f"local:vztmpl/{os.path.basename(TEMPLATE)}", password=PASSWORD, nameserver="192.0.2.1", start=1,
            net0="name=eth0,bridge=vmbr0,ip=192.0.2.10/24"), LIMIT_S)

    def inside(self, script: str, vmid: int = 200) -> str:
        folder = os.path.join(self.env.node.run_dir, "lxc")
        return self.env.run("lxc-attach", "-P", folder, "-n", str(vmid), "--", "/bin/sh", "-ec", script).stdout.strip()

    def set(self, **settings: Any) -> None:
        self.rest.put(self.env.path("lxc/200/config"), **settings)

    def pending(self) -> list[str]:
        return [row["key"] for row in self.rest.get(self.env.path("lxc/200/pending")) if "pending" in row or "delete" in row]

    def wait_booted(self, condition: str = "true") -> None:
        def has_booted() -> bool:
            try:
                return self.inside(f"{condition}; systemctl is-active ssh") == "active"
            except subprocess.CalledProcessError:
                return False
        wait_for("systemd", LIMIT_S, has_booted, 0.3)

    def test_1_the_console_has_a_login(self) -> None:
        self.wait_booted()
        with Terminal(self.rest, self.env.path("lxc/200")) as console:
            console.type("\r")
            console.expect("first login:")
            console.type("root\r")
            console.expect("Password:")
            console.type(PASSWORD + "\r")
            console.expect("root@first:")

    def test_1_networkd_stays_off_beside_ifupdown(self) -> None:
        self.wait_booted()
        self.assertEqual(self.inside("systemctl is-enabled systemd-networkd systemd-networkd-wait-online || true"),
                         "disabled\ndisabled")

    def test_2_lxcfs_shows_the_limit(self) -> None:
        self.assertEqual(self.inside("awk '/MemTotal/ {print $2}' /proc/meminfo"), str(256 << 10))

    def test_3_interfaces_mount_points_and_the_name_change_at_once(self) -> None:
        self.set(net1="name=eth1,bridge=vmbr0,ip=198.51.100.7/24,mtu=1400", mp0="local:0.03125,mp=srv/data/", hostname="second",
                 net0=self.rest.get(self.env.path("lxc/200/config"))["net0"].replace("2.10", "2.11") + ",link_down=1")
        self.assertEqual(self.pending(), [])
        self.assertRegex(self.inside("ip address show eth1"), r"(?s)LOWER_UP> mtu 1400.*198\.51\.100\.7/24")
        self.assertRegex(self.inside("ip -4 address show eth0"), r"NO-CARRIER.*\n *inet 192\.0\.2\.11/24.*\n.*$")
        self.assertEqual(self.inside("echo kept >/srv/data/file; mountpoint -q /srv/data; hostname; cat /etc/hostname"),
                         "second\nsecond")
        self.set(delete="net1")
        self.assertNotIn("eth1", self.inside("ip link"))

    def test_4_a_change_that_fails_stays_pending(self) -> None:
        self.inside("ln -s /etc /link")
        self.set(mp1="local:0.03125,mp=/link/below", net2="name=eth2,bridge=nosuch")
        self.assertEqual(sorted(self.pending()), ["mp1", "net2"])
        self.set(revert="mp1,net2")

    def test_5_a_reboot_from_inside_applies_pending_changes_and_keeps_own_files(self) -> None:
        self.inside("touch /etc/.pve-ignore.resolv.conf; echo own >/etc/resolv.conf; "
                    "sed -i '/iface eth0 inet /a\\\\tpost-up true' /etc/network/interfaces")
        self.set(timezone="Europe/Vienna", searchdomain="")
        self.assertEqual(self.pending(), ["timezone"])
        self.inside("touch /run/before; systemctl --no-block reboot")
        self.wait_booted("test ! -e /run/before")
        wait_for_api("the pending change", LIMIT_S, lambda: not self.pending())
        self.assertEqual(self.inside("cat /srv/data/file /etc/resolv.conf; grep -c 'post-up true' /etc/network/interfaces"),
                         "kept\n" "own\n" "1")

    def test_6_each_container_has_its_own_host_keys(self) -> None:
        template = subprocess.check_output(["tar", "-xOf", TEMPLATE, "./etc/ssh/ssh_host_ed25519_key.pub"], text=True)
        own = self.inside(KEY)
        self.rest.wait(self.rest.post(self.env.path("lxc/200/status/stop")))
        self.rest.wait(self.rest.post(self.env.path("lxc/200/clone"), newid=201, full=1), LIMIT_S)
        self.rest.wait(self.rest.post(self.env.path("lxc/201/status/start")))
        self.assertEqual(len({text.split()[1] for text in (template, own, self.inside(KEY, 201))}), 3)

    def test_7_a_missing_folder_is_named(self) -> None:
        self.set(mp2="/srv/nosuch/,mp=/more")
        with self.assertRaisesRegex(TaskError, "mp2: /srv/nosuch does not exist"):
            self.rest.wait(self.rest.post(self.env.path("lxc/200/status/start")))


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
