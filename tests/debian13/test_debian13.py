#!/usr/bin/python3
"""Debian 13, in trees that this test creates: the build, the packages, the quickstart, the life of guests, and an upgrade
in place from Debian 12. Tests run in the order of their names."""
import glob
import os
import shutil
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support import debian, manual
from support.deploy import cleanup
from support.paths import BUILD, TOP

NAME = f"d13-{os.getpid()}"  # of the testbeds and of the quickstart's node, and so of their cgroups
QUICKSTART = "deploy/quickstart --netns --accel tcg --build-dir build/release"
SUPPORTED = "Atoll supports Debian 12 and Debian 13 on x86-64"
KEPT_FIRMWARE = "/var/lib/atoll/firmware"


def remove_cgroups() -> None:
    """Everything else that a command leaves in a tree ends with its namespaces."""
    for folder in cleanup.cgroups():
        if os.path.basename(folder.rstrip("/")).startswith(f"atoll-{NAME}"):
            cleanup.remove_cgroup(folder)


def package_for_12(folder: str) -> str:
    if debian.host_release() == 12:
        debian.run("cpack", "-G", "DEB", "-D", "CPACK_COMPONENTS_ALL=node", "-B", folder, cwd=BUILD)
        return debian.package_files(folder)["atoll"]
    builder = debian.Builder(12)
    builder.provide()
    builder.compile()
    return builder.pack()["atoll"]


class Debian13(unittest.TestCase):
    builder = debian.Builder(13)
    packages: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.builder.provide()
        cls.builder.compile()
        cls.packages = cls.builder.pack()
        cls.builder.run("deploy/guest-image/build.sh", online=True)

    def setUp(self) -> None:
        began = time.monotonic()
        self.addCleanup(lambda: print(f"{time.monotonic() - began:.0f} s ", end="", file=sys.stderr))
        self.addCleanup(remove_cgroups)

    def run_cases(self, tree: debian.Tree, script: str) -> None:
        command = tree.command(f"ATL_TESTBED={NAME} ATL_BUILD_DIR=/src/build/release python3 tests/debian13/{script}")
        self.assertEqual(subprocess.run(command, stdin=subprocess.DEVNULL, check=False).returncode, 0, script)

    def test_1_all_listed_packages_exist(self) -> None:
        """apt accepts a virtual package too, but tools/install-packages.sh never finds it installed."""
        names = {name for _, name in debian.package_lines(13)}
        shown = self.builder.run(f"apt-cache show {' '.join(names)}").splitlines()
        self.assertEqual({line.removeprefix("Package: ") for line in shown if line.startswith("Package: ")}, names)
        self.assertEqual(self.builder.run(f"tools/install-packages.sh {' '.join(self.builder.SECTIONS)}"), "")

    def test_1_the_package_has_the_page_and_the_dependencies_of_the_release(self) -> None:
        depends = debian.run("dpkg-deb", "--field", self.packages["atoll"], "Depends").replace(",", " ").split()
        self.assertLessEqual({"libcurl4t64", "qemu-system-modules-spice", "virtiofsd"}, set(depends))
        self.assertNotIn("libcurl4", depends)
        self.assertIn("/usr/share/atoll/web/index.html", debian.run("dpkg-deb", "--contents", self.packages["atoll"]))

    def test_2_the_quickstart_starts_its_guests(self) -> None:
        out = self.builder.run(f"rm -rf /var/lib/atoll; unshare --uts sh -ec 'hostname {NAME}; {QUICKSTART}; "
                               f"{QUICKSTART} --down --purge'")
        self.assertRegex(out, r"qemu +demo-vm +running +10\.")
        self.assertRegex(out, r"lxc +demo-ct +running +10\.")

    def test_2_the_quickstart_says_what_is_supported(self) -> None:
        self.assertRegex(self.builder.run(f"! setarch i686 {QUICKSTART} 2>&1"), f"{SUPPORTED}.* processor is i686")
        other = "printf 'ID=ubuntu\\nVERSION_ID=24.04\\n' >/run/other; mount --bind /run/other /etc/os-release"
        self.assertRegex(self.builder.run(f"{other}; ! {QUICKSTART} --no-such-option 2>&1"),
                         f"{SUPPORTED}.* system is ubuntu 24.04")

    def test_3_the_life_of_guests(self) -> None:
        self.addCleanup(debian.remove, os.path.join(self.builder.root, "var", "lib", f"atoll-{NAME}"))
        self.run_cases(self.builder, "life.py")

    def test_3_the_steps_of_ceph(self) -> None:
        self.builder.install("ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds", "ceph-fuse", "qemu-block-extra")
        self.run_cases(self.builder, "../component/test_ceph_node.py")

    def test_3_etc_pve_works_with_the_newer_libfuse(self) -> None:
        self.builder.install("vim")
        self.builder.run("ninja -j $(nproc) -C build/release compute-fakes")
        self.run_cases(self.builder, "../component/test_config_fs.py")

    def install_debian_12(self, tree: debian.Tree) -> None:
        tree.create(12)
        shutil.copytree(os.path.join(self.builder.build, "guest"), os.path.join(tree.build, "guest"),
                        ignore=shutil.ignore_patterns("deb"))
        package = shutil.copy(package_for_12(os.path.join(tree.folder, "package")), tree.build)
        tree.run("apt-get update", online=True)
        tree.install(f"./build/{os.path.basename(package)}", "apparmor",
                     *debian.packages_of(12, "launcher", "cluster", "guest"))
        tree.install("ovmf")  # after Atoll, so that only the trigger can copy the firmware

    def test_4_an_upgrade_from_debian_12_keeps_the_guests(self) -> None:
        tree = debian.Tree(os.path.join(TOP, "build", "debian-upgrade"))
        self.addCleanup(debian.remove, tree.folder)
        self.install_debian_12(tree)
        firmware = tree.run("cd /usr/share/OVMF; md5sum OVMF_CODE.fd OVMF_VARS.fd")
        self.assertEqual(tree.run("grep -c -e atoll -e @replica /etc/apparmor.d/local/abstractions/libvirt-qemu"), "3\n")
        self.run_cases(tree, "upgrade.py Before")
        shutil.copy(self.packages["atoll"], tree.build)
        tree.write("etc/apt/apt.conf.d/90unattended", 'APT::Get::Assume-Yes "true";\nAPT::Install-Recommends "false";\n')
        tree.run(f"cd build; {manual.command('Upgrade from Debian 12 to 13')}", online=True)
        tree.run("grep -qx VERSION_CODENAME=trixie /etc/os-release; test ! -e /usr/share/OVMF/OVMF_CODE.fd")
        self.assertEqual(tree.run(f"cd {KEPT_FIRMWARE}; md5sum OVMF_CODE.fd OVMF_VARS.fd"), firmware)
        self.run_cases(tree, "upgrade.py After")

    def test_5_nothing_is_left(self) -> None:
        folders = os.path.join(TOP, "build", "debian")
        self.assertNotIn(folders, Path("/proc/self/mountinfo").read_text(encoding="utf-8"))
        self.assertEqual(cleanup.descendants(os.getpid()), [])
        self.assertEqual([folder for folder in cleanup.cgroups() if NAME in folder], [])
        files = [Path(path).read_text(encoding="utf-8") for path in glob.glob("/sys/block/loop*/loop/backing_file")]
        self.assertEqual([file for file in files if NAME in file or folders in file], [])


if __name__ == "__main__":
    if os.geteuid() != 0:
        sys.exit("this test needs root: it creates root file systems and namespaces")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        unittest.main(verbosity=2)
    finally:
        remove_cgroups()
