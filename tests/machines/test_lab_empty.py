#!/usr/bin/python3
"""docs/guides/installation.md without shortcuts: the build in a new Debian, the installation on a machine that has none of the
dependencies, and the upgrade from the package of the previous release."""
import glob
import os
import shutil
import sys
import unittest

import support_path  # noqa: F401
from support import debian, lab_image, manual
from support.lab import Lab
from support.lab_machine import Machine, packages
from support.paths import TOP
from support.released import PREVIOUS_RELEASE, build_released
from support.skips import require_root
from support.wait import wait_until
from test_lab import KvmLab

PACKAGES_MAX = 240  # the most packages that the installation may add
FIRST_GUESTS = manual.script("Start the first guests")
RUNNING = {100: ("l1", "running"), 101: ("l1", "running")}


def guests_of(lab: Lab) -> dict[int, tuple[str, str]]:
    rows = lab.rest(lab.machine(1)).get("/cluster/resources", type="vm")
    return {row["vmid"]: (row["node"], row["status"]) for row in rows}


class Empty(Lab):
    IMAGE = lab_image.EMPTY
    IS_PREINSTALLED = False

    def prepare(self) -> None:
        """Builds in a new Debian, with umask 077 and in a folder with a blank in its name."""
        os.makedirs(self.share)
        root = os.path.join(self.folder, "builder")
        tree = os.path.join(root, "root", "my atoll")
        debian.bootstrap(self.release, root, f"--include={debian.toolchain.PACKAGES}")
        shutil.copytree(TOP, tree, symlinks=True, ignore=shutil.ignore_patterns("build", ".git"))
        debian.copy_web_packages(os.path.join(tree, "build"))
        lab_image.run("chmod", "-R", "go=", tree)
        lab_image.run("unshare", "--mount", "sh", "-ec", f'{debian.toolchain.mount_script(root)}; exec "$@"', "sh",
                      "unshare", "--mount", "--pid", "--fork", "--kill-child", f"--root={root}", "--mount-proc",
                      "env", "-i", f"PATH={debian.toolchain.PATH}", "sh", "-c",
                      f"umask 077 && cd '/root/my atoll' && {manual.command('Build')}")
        for pattern in ("release/*.deb", "guest/atoll-*"):
            for path in glob.glob(os.path.join(tree, "build", pattern)):
                shutil.copy(path, self.share)
        debian.remove(root)
        self.package = glob.glob(os.path.join(self.share, "atoll_*.deb"))[0]
        lab_image.ready(self.package, self.IMAGE, self.release)

    def install(self, each: Machine) -> None:
        count = "dpkg-query -W | wc -l"
        before = int(each.run(count))
        manual.follow(each, "Install", timeout=2400)
        self.added = int(each.run(count)) - before


class Old(KvmLab):
    def prepare(self) -> None:
        super().prepare()
        shutil.copy(packages(build_released(PREVIOUS_RELEASE))["atoll"], os.path.join(self.share, "old.deb"))

    def install(self, each: Machine) -> None:
        each.run("cat >/etc/default/atoll", text_in=self.SETTINGS)
        each.run("dpkg -i /share/old.deb", timeout=480)
        each.run("atoll storage create local --type dir --path /srv/local --content images,rootdir,vztmpl,import")


class Installation(unittest.TestCase):
    def first_guests(self, lab: Lab, script: str) -> Machine:
        self.addCleanup(lab.down)
        lab.up(1, lambda text: print(text, file=sys.stderr, flush=True))
        machine = lab.machine(1)
        manual.follow(machine, "Add a bridge")
        manual.run(machine, script, timeout=1200)
        self.assertTrue(wait_until(60, lambda: guests_of(lab) == RUNNING, 1), guests_of(lab))
        return machine

    def test_from_an_empty_machine_to_running_guests(self) -> None:
        lab = Empty(f"labe{os.getpid()}")
        machine = self.first_guests(lab, FIRST_GUESTS)
        self.assertEqual(machine.run("systemctl is-active lxcfs", check=False), "active\n")
        print(f"the installation added {lab.added} packages", file=sys.stderr)
        self.assertIn(lab.added, range(50, PACKAGES_MAX))
        self.assertIn("/usr/share/atoll/web/index.html", debian.run("dpkg-deb", "--contents", lab.package))

    def test_an_upgrade_keeps_everything_also_on_a_renamed_host(self) -> None:
        lab = Old(f"labo{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
        machine = self.first_guests(lab, FIRST_GUESTS)
        rest = lab.rest(machine)
        processes = "pgrep -f '[q]emu-system-x86_64.*guest=|^.[l]xc monitor'"
        before = machine.run(processes)
        machine.run("hostname other; systemctl restart atoll.target", timeout=300)
        manual.follow(machine, "Upgrade")
        self.assertTrue(wait_until(60, lambda: guests_of(lab) == RUNNING, 1), guests_of(lab))
        self.assertEqual(machine.run(processes), before)
        self.assertEqual([row["node"] for row in rest.get("/nodes")], ["l1"])
        self.assertEqual([row["path"] for row in rest.get("/storage")], ["/srv/local"])
        manual.follow(machine, "Purge")
        self.assertEqual(machine.run("find /etc/systemd -name 'atoll*' ! -type d"), "")


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
