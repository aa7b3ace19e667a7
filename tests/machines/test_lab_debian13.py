#!/usr/bin/python3
"""The package for Debian 13 under systemd and enforced AppArmor: everything that Atoll's rules for VMs allow. The VMs have
no operating system, which two layers of emulation would make too slow. Tests run in the order of their names."""
import os
import sys
import unittest

import support_path  # noqa: F401
from support.deploy import guests
from support.lab import Lab, change_pam_password
from support.lab_machine import Machine
from support.wait import wait_for_api

VM, COPY, UEFI, CT = range(100, 104)
RULES = "/etc/apparmor.d/abstractions/libvirt-qemu.d/atoll"
IMAGES = "/var/lib/atoll/local/images"
LIMIT_S = 600  # only ends a hang: on a busy host, libvirt needs minutes to compile the AppArmor profile of a VM


class TcgLab(Lab):
    SETTINGS = Lab.SETTINGS + "COMPUTE_AGENT_OPTIONS=--accel tcg\n"


def sums(machine: Machine, vmid: int) -> list[str]:
    script = (f'set -e; for f in {IMAGES}/{vmid}/*-disk-?.raw {IMAGES}/{vmid}/*-disk-?.qcow2; do '
              'qemu-img convert -U -f "${f##*.}" -O raw $f /tmp/flat; md5sum </tmp/flat; done')
    return machine.run(script).splitlines()


def denials(machine: Machine) -> list[str]:
    """Returns what AppArmor has denied to VMs in Atoll's folders."""
    lines = machine.run("journalctl --dmesg --output cat").splitlines()
    return [line for line in lines if 'apparmor="DENIED"' in line and 'profile="libvirt-' in line and "/atoll/" in line]


class Confined(unittest.TestCase):
    lab: Lab
    first: Machine
    second: Machine
    expected: list[str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.lab = TcgLab(f"labd{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"), release=13)
        cls.addClassCleanup(cls.lab.down)
        cls.lab.up(2, lambda text: print(text, file=sys.stderr, flush=True), slow_clocks=True)
        cls.first, cls.second = cls.lab.machines()

    def assert_confined(self, machine: Machine, vmid: int) -> None:
        label = machine.run(f"cat /proc/$(cat /run/libvirt/qemu/atoll-{vmid}.pid)/attr/current")
        self.assertRegex(label, r"^libvirt-[0-9a-f-]+ \(enforce\)")

    def test_1_a_vm_starts(self) -> None:
        self.first.run("grep -qx VERSION_CODENAME=trixie /etc/os-release")
        self.first.run(f"qm create {VM} --memory 32 --vga qxl --virtio0 local:0.0078125,format=raw "
                       "--virtio1 local:0.0078125,format=qcow2", timeout=LIMIT_S)
        self.first.run(f"set -e; n=1; for f in {IMAGES}/{VM}/*-disk-*; do n=$((n + 1)); "
                       'qemu-io -f "${f##*.}" -c "write -P $n ${n}M 1M" $f; done')
        Confined.expected = sums(self.first, VM)
        self.assertEqual(len(set(self.expected)), 2)
        self.first.run(f"qm start {VM}", timeout=LIMIT_S)
        self.assert_confined(self.first, VM)

    def test_2_the_running_vm_is_backed_up(self) -> None:
        self.first.run(f"vzdump {VM} --storage local", timeout=LIMIT_S)
        archive = self.first.run("atoll storage volume list local --content backup | grep -o 'local:backup/[^\"]*'").strip()
        self.first.run(f"qmrestore {archive} {COPY} --unique 1", timeout=LIMIT_S)
        self.assertEqual(sums(self.first, COPY), self.expected)

    def test_3_a_vm_may_open_the_kept_firmware(self) -> None:
        """Only the access matters here, so the VM stays frozen and 4M files stand in for those of Debian 12."""
        self.first.run("set -e; mkdir -m 755 /var/lib/atoll/firmware; cd /var/lib/atoll/firmware; umask 022; "
                       "cp /usr/share/OVMF/OVMF_CODE_4M.fd OVMF_CODE.fd; "
                       "head -c 128K /usr/share/OVMF/OVMF_VARS_4M.fd >OVMF_VARS.fd")
        self.first.run(f"qm create {UEFI} --memory 32 --freeze 1 --bios ovmf --efidisk0 local:1,efitype=2m && qm start {UEFI}",
                       timeout=LIMIT_S)
        self.assert_confined(self.first, UEFI)
        self.first.run(f"qm stop {UEFI}", timeout=LIMIT_S)

    def test_4_a_container_starts(self) -> None:
        template = os.path.basename(guests.TEMPLATE)
        self.first.run(f"cd /share && atoll storage upload local --content vztmpl --filename {template} && "
                       f"pct create {CT} local:vztmpl/{template} --ostype unmanaged --unprivileged 1 --memory 64 "
                       f"--rootfs local:0.0625 && pct start {CT}", timeout=LIMIT_S)
        label = self.first.run(f"cat /proc/$(lxc-info -P /run/atoll/lxc -n {CT} -pH)/attr/current")
        self.assertRegex(label, r"lxc.*\(enforce\)")

    def test_5_the_running_vm_migrates_with_its_disks(self) -> None:
        self.lab.make_cluster()
        self.first.run(f"qm migrate {VM} l2 --online 1 --with-local-disks 1", timeout=LIMIT_S)
        self.assert_confined(self.second, VM)
        self.assertEqual(sums(self.second, VM), self.expected)

    def test_6_the_running_vm_is_replicated(self) -> None:
        rest, job = self.lab.rest(self.second), f"/nodes/l2/replication/{VM}-0"
        rest.post("/cluster/replication", id=f"{VM}-0", type="local", target="l1", schedule="2200-01-01")
        wait_for_api("the replication", LIMIT_S, lambda: rest.get(f"{job}/status")["state"] not in ("new", "running"), 2)
        self.assertEqual(rest.get(f"{job}/status")["state"], "ok", rest.get(f"{job}/log"))
        self.assertEqual(sums(self.first, VM), self.expected)

    def test_7_apparmor_has_denied_nothing_and_does_without_the_rules(self) -> None:
        self.assertEqual(denials(self.first) + denials(self.second), [])
        self.first.run(f"rm {RULES}; qm start {COPY}", timeout=LIMIT_S)
        self.assertNotEqual(self.first.agent.run(f"vzdump {COPY} --storage local", timeout=LIMIT_S)[0], 0)
        self.assertNotEqual(denials(self.first), [])

    def test_8_a_live_move_keeps_a_raw_file_sparse(self) -> None:
        """The libvirt of Debian 13 gives a raw image other block nodes."""
        self.first.run(f"qm set {COPY} --virtio2 local:0.0625,format=qcow2 && qm disk move {COPY} virtio2 local --format raw",
                       timeout=LIMIT_S)
        self.assertLess(int(self.first.run(f"du -m {IMAGES}/{COPY}/*-disk-3.raw").split()[0]), 32)

    def test_9_the_sandbox_allows_pam(self) -> None:
        change_pam_password(self.first)


if __name__ == "__main__":
    if os.geteuid() != 0:
        sys.exit("this test needs root: it builds the disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore", failfast=True)
