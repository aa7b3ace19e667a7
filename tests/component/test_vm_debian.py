#!/usr/bin/python3
"""A Debian VM with cloud-init: login, SSH, the names of its interfaces, hotplug, and a clone's identity."""
import json
import os
import shutil
import tempfile
import unittest
import urllib.parse
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support import debian
from support.console import Terminal
from support.node import NodeEnv
from support.paths import TOP
from support.rest import Rest
from support.wait import wait_for, wait_for_api

LIMIT_S = 900  # only ends a hang: an emulated Debian needs minutes to boot on a busy host
PASSWORD = "a-password-of-tests"
IMAGES = Path(TOP, "build", "guest")
BOOT, ROOT = IMAGES / "debian-boot.raw", IMAGES / "debian-root.qcow2"
PACKAGES = ("linux-image-cloud-amd64,systemd-sysv,udev,dbus,ifupdown,isc-dhcp-client,iproute2,openssh-server,login,sudo,"
            "cloud-init,qemu-guest-agent")
# TCG translates a library again for each address, so random addresses double the time of the boot.
SYSLINUX = ("DEFAULT debian\nLABEL debian\n LINUX /vmlinuz\n INITRD /initrd\n"
            " APPEND root=LABEL=root rw console=ttyS0 quiet norandmaps mitigations=off init_on_alloc=0\n")


def build_images() -> None:
    """The kernel has a disk of its own, because syslinux reads only FAT."""
    if ROOT.exists():
        return
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        folder = Path(name)
        root = folder / "root"
        debian.bootstrap(debian.host_release(), str(root), f"--include={PACKAGES}")
        (root / "etc/machine-id").write_text("")
        (root / "etc/cloud/cloud.cfg.d/90_tests.cfg").write_text("datasource_list: [NoCloud]\nlocale: false\n")
        (folder / "syslinux.cfg").write_text(SYSLINUX)
        BOOT.unlink(missing_ok=True)
        debian.run("mformat", "-C", "-i", str(BOOT), "-T", str(128 << 11), "-h", "64", "-s", "32", "::")
        for source, target in ((next(root.glob("boot/vmlinuz-*")), "vmlinuz"), (next(root.glob("boot/initrd.img-*")), "initrd"),
                               (folder / "syslinux.cfg", "syslinux.cfg")):
            debian.run("mcopy", "-i", str(BOOT), str(source), f"::/{target}")
        debian.run("syslinux", "--install", str(BOOT))
        debian.run("mkfs.ext4", "-q", "-L", "root", "-d", str(root), str(folder / "root.raw"), "2G")
        debian.run("qemu-img", "convert", "-O", "qcow2", str(folder / "root.raw"), f"{ROOT}.new")
    shutil.move(f"{ROOT}.new", ROOT)


class DebianVm(unittest.TestCase):
    """The cases run in the order of their names."""
    env: NodeEnv
    rest: Rest
    key: str

    @classmethod
    def setUpClass(cls) -> None:
        build_images()
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        cls.rest = env.rest
        env.set_up_storage()
        cls.key = os.path.join(env.node.state_dir, "key")
        debian.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", cls.key)
        for image in (BOOT, ROOT):
            cls.rest.wait(cls.rest.upload(env.name, "local", "import", str(image), lambda *_: None), LIMIT_S)
        cls.rest.wait(cls.rest.post(
            env.path("qemu"), vmid=300, name="first", memory=768, ostype="l26", agent=1, serial0="socket",
            boot="order=virtio0", scsihw="virtio-scsi-single", virtio0=f"local:0,import-from=local:import/{BOOT.name}",
            scsi0=f"local:0,import-from=local:import/{ROOT.name}", scsi1="local:cloudinit,format=qcow2",
            net0="virtio,bridge=vmbr0", ipconfig0="ip=dhcp", ciuser="somebody", cipassword=PASSWORD, ciupgrade=0,
            sshkeys=urllib.parse.quote(Path(f"{cls.key}.pub").read_text(), safe=""), start=1), LIMIT_S)

    def task(self, *path: object, **params: Any) -> None:
        self.rest.wait(self.rest.post(self.env.path("qemu", *path), **params), LIMIT_S)

    def inside(self, script: str, vmid: int = 300) -> str:
        """Runs a script through SSH."""
        address = wait_for_api("the VM's address", LIMIT_S, lambda: self.env.vm_address(vmid))
        command = ["ssh", "-i", self.key, "-oBatchMode=yes", "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null",
                   f"somebody@{address}"]
        wait_for("SSH", LIMIT_S, lambda: self.env.run(*command, "true", check=False).returncode == 0, 1)
        return self.env.run(*command, script).stdout.strip()

    def test_1_cloud_init_sets_up_the_user(self) -> None:
        # The password comes in a later stage than SSH.
        result = wait_for("cloud-init", LIMIT_S, lambda: self.inside("cat /run/cloud-init/result.json || true"), 5)
        self.assertEqual(json.loads(result)["v1"]["errors"], [])
        self.assertEqual(self.inside("hostname"), "first")
        self.assertIn("vm-300-cloudinit.qcow2", self.rest.get(self.env.path("qemu/300/config"))["scsi1"])
        with Terminal(self.rest, self.env.path("qemu", 300)) as terminal:
            for text, answer in (("\n", "first login:"), ("somebody\n", "Password:"), (f"{PASSWORD}\n", "somebody@first")):
                terminal.type(text)
                terminal.expect(answer)

    def test_2_an_interface_is_named_after_its_setting(self) -> None:
        self.task(300, "config", net2="virtio,bridge=vmbr0")
        wait_for("ens20", LIMIT_S, lambda: "ens20" in self.inside("ls /sys/class/net"), 1)
        self.assertIn("0000:00:12.0", self.inside("readlink -f /sys/class/net/eth0"))  # cloud-init renames ens18

    def test_3_a_clone_gets_its_own_identity(self) -> None:
        script = "hostname; cat /etc/ssh/ssh_host_ed25519_key.pub"
        first = self.inside(script).split()
        self.task(300, "status/shutdown", timeout=LIMIT_S)
        self.task(300, "clone", newid=301, name="second")
        self.task(301, "config", machine="q35")
        self.task(301, "status/start")
        second = self.inside(script, 301).split()
        self.assertEqual(second[0], "second")
        self.assertNotEqual(second[2], first[2])
        self.assertIn("0000:06:12.0", self.inside("readlink -f /sys/class/net/eth0", 301))


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
