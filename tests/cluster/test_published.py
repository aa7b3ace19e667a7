#!/usr/bin/python3
"""A published port, an alias and `atoll exec` follow a container to another node, and survive its reboot."""
import unittest

import support_path  # noqa: F401
from support.cases import TestbedCase
from support.wait import wait_for

SERVER = "echo hello >/srv/index.html; httpd -p 80 -h /srv"


class Published(TestbedCase):
    NODES = 2

    def inside(self, node: int, guest: str, script: str) -> str:
        return self.atoll(node, "exec", "--run-dir", self.testbed.node(node).run_dir, guest, "--", "sh", "-c", script)

    def fetch(self, node: int) -> str:
        """Asks the node from the other one."""
        return self.shell(3 - node, f"timeout 2 busybox wget -qO- http://{self.testbed.address(node)}:8080/ || true")

    def test_a_guest_is_reached_on_its_present_node(self) -> None:
        self.testbed.upload_images()
        self.atoll(1, "network", "create", "lab", "10.64.0.0/24")
        net = "name=eth0,bridge=lab,ip=dhcp,host-managed=1"
        for node, vmid, settings in ((1, 100, {"publish": "8080:80", "aliases": "shop", "onboot": 1}), (2, 101, {})):
            self.task(node, "lxc", vmid=vmid, hostname=f"ct{vmid}", rootfs="local:0.05", ostype="debian", net0=net, start=1,
                      ostemplate=self.volumes(node, "local", content="vztmpl")[0], **settings)
        self.refused(400, "another guest", self.rest(2).put, "/nodes/n2/lxc/101/config", publish="8080")
        self.inside(2, "ct100", f"mkdir -p /srv; {SERVER}")
        wait_for("the port on n1", 30, lambda: self.fetch(1) == "hello\n")
        wait_for("the alias on n2", 30, lambda: self.inside(1, "101", "wget -qO- http://shop/ 2>/dev/null; true") == "hello\n")

        self.task(1, "lxc/100/migrate", target="n2", restart=1)
        self.inside(1, "ct100", SERVER)
        wait_for("the port on n2", 30, lambda: self.fetch(2) == "hello\n")
        self.assertEqual(self.fetch(1), "")
        self.atoll(1, "cp", "-r", "ct100:/srv", "/srv/copied")
        self.assertEqual(self.shell(1, "cat /srv/copied/index.html"), "hello\n")

        self.testbed.reset(2)
        self.testbed.power_on(2)
        wait_for("the container after the reboot", 120, lambda: self.inside(1, "ct100", SERVER) == "",
                 ignore=(AssertionError,))
        wait_for("the port after the reboot", 30, lambda: self.fetch(2) == "hello\n")


if __name__ == "__main__":
    unittest.main()
