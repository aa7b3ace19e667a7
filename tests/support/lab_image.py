"""The disk images of the lab. They are built from the host's apt sources, and cached until the package list or this file
changes.

Each release has two kinds. FULL holds Debian with systemd and Atoll's dependencies, without Atoll itself. EMPTY holds
only Debian, with the dependencies in apt's cache, because lab machines have no outside network."""
import contextlib
import hashlib
import json
import os
import shutil
from collections.abc import Callable
from typing import Any

from .debian import bootstrap, packages_of, related_packages, remove, run
from .paths import TOP

FULL, EMPTY, STORAGE, FAULTS, BENCH = "lab", "lab-empty", "lab-storage", "lab-faults", "lab-bench"
SYSTEM = ["systemd", "systemd-sysv", "udev", "dbus", "kmod", "initramfs-tools", "zstd", "linux-image-amd64", "qemu-guest-agent",
          "apparmor", "ifupdown", "procps"]
FOR_TESTS = ["iputils-ping", "ovmf", "quota", "frr", "frr-pythontools", "tcpdump", "ifenslave", "isc-dhcp-client"]
FOR_STORAGE = ["lvm2", "thin-provisioning-tools", "nfs-kernel-server", "samba", "smbclient", "cifs-utils", "open-iscsi",
               "targetcli-fb", "multipath-tools", "libiscsi-bin", "openssh-server", "qemu-block-extra", "ceph-common",
               "ceph-mon", "ceph-mgr", "ceph-osd", "zfs-dkms", "zfsutils-linux", "linux-headers-amd64", "libc6-dev",
               "gdisk", "smartmontools", "btrfs-progs", "mdadm"]
FOR_FAULTS = ["lvm2", "thin-provisioning-tools", "nfs-common", "cifs-utils", "open-iscsi", "tgt", "multipath-tools",
              "openvswitch-switch", "iputils-ping"]
# The image FAULTS has these servers of Debian 12 in a root folder of their own.
OLD_ROOT, OLD_SERVERS = "srv/debian12", ["samba", "nfs-ganesha", "nfs-ganesha-vfs"]
DISK_GIB = 6
OFF = ["apt-daily.timer", "apt-daily-upgrade.timer", "e2scrub_reap.service", "e2scrub_all.timer", "fstrim.timer",
       "systemd-networkd-wait-online.service", "lxc-net.service", "dpkg-db-backup.timer"]
# Set before the kernel is installed: an initrd with all drivers takes a quarter of the image's time.
SMALL_INITRD = (r'cd "$1" && mkdir -p etc/initramfs-tools/conf.d && cd etc/initramfs-tools && '
                r'echo MODULES=list >conf.d/lab && printf "%s\n" virtio_pci virtio_blk ext4 >modules')
NETWORK = {
    "10-outside.network": "[Match]\nMACAddress=52:54:00:00:00:01\n[Network]\nDHCP=ipv4\n",
}


def folder_of(kind: str, release: int) -> str:
    return os.path.join(TOP, "build", f"{kind}-{release}")


def stamp(wanted: Any) -> str:
    with open(__file__, "rb") as own:
        return hashlib.sha256(own.read() + json.dumps(wanted).encode()).hexdigest()


def write(root: str, path: str, text: str) -> None:
    full = os.path.join(root, path)
    os.makedirs(os.path.dirname(full), exist_ok=True)
    with open(full, "w", encoding="utf-8") as out:
        out.write(text)


def configure(root: str) -> str:
    """Sets a generic host name, enables the network and masks background jobs. Returns the kernel version."""
    write(root, "etc/hostname", "lab\n")
    write(root, "etc/hosts", "127.0.0.1 localhost\n" + "".join(f"10.78.0.{i} l{i}\n" for i in range(1, 9)))
    write(root, "etc/fstab", "/dev/vda / ext4 defaults,noatime 0 1\n")
    for name, text in NETWORK.items():
        write(root, f"etc/systemd/network/{name}", text)
    write(root, "etc/network/interfaces", "source /etc/network/interfaces.d/*\n\nauto lo\niface lo inet loopback\n")
    write(root, "etc/apt/apt.conf.d/90lab", 'APT::Get::Assume-Yes "true";\n')  # the lab runs unattended
    run("chroot", root, "systemctl", "enable", "systemd-networkd")
    run("chroot", root, "systemctl", "mask", *OFF)
    return next(name for name in sorted(os.listdir(os.path.join(root, "lib", "modules"))))


def make(folder: str, release: int, installed: list[str], cached: list[str], log: Callable[[str], None]) -> None:
    root = os.path.join(folder, "root")
    remove(root)
    os.makedirs(folder, exist_ok=True)
    log(f"lab image: installing Debian {release}")
    arguments = [f"--include={','.join(installed)}", f"--setup-hook={SMALL_INITRD}"]
    if cached:
        arguments += ["--skip=cleanup/apt", '--customize-hook=chroot "$1" apt-get install --yes --download-only '
                      f"--no-install-recommends {' '.join(cached)}"]
    bootstrap(release, root, *arguments, components="main contrib" if "zfs-dkms" in installed else "main")
    if folder == folder_of(FAULTS, release):
        bootstrap(12, os.path.join(root, OLD_ROOT), f"--include={','.join(OLD_SERVERS)}")
    log("lab image: writing the disk")
    kernel = configure(root)
    shutil.copy(os.path.join(root, "boot", f"vmlinuz-{kernel}"), os.path.join(folder, "vmlinuz"))
    shutil.copy(os.path.join(root, "boot", f"initrd.img-{kernel}"), os.path.join(folder, "initrd"))
    base = os.path.join(folder, "base.raw")
    with contextlib.suppress(FileNotFoundError):
        os.unlink(base)
    run("truncate", "-s", f"{DISK_GIB}G", base)
    run("mkfs.ext4", "-q", "-F", "-d", root, base)
    remove(root)
    write(folder, "stamp", stamp([installed, cached]))


def contents(deb: str, kind: str, release: int) -> tuple[list[str], list[str]]:
    """The packages that are installed in an image, and those in apt's cache."""
    if kind == EMPTY:
        return SYSTEM, related_packages(deb, "Depends")
    for_bench = ["lvm2", "thin-provisioning-tools", "lxd" if release == 12 else "incus-base"]
    extra = {STORAGE: FOR_STORAGE, FAULTS: FOR_FAULTS, BENCH: for_bench}.get(kind, FOR_TESTS)
    needed = related_packages(deb, "Depends", "Recommends")
    return sorted({*needed, *SYSTEM, *packages_of(release, "guest", "witness"), *extra}), []


def ready(deb: str, kind: str, release: int, log: Callable[[str], None] = print) -> None:
    """Builds the image for this package unless the cached image is current."""
    folder = folder_of(kind, release)
    installed, cached = contents(deb, kind, release)
    try:
        with open(os.path.join(folder, "stamp"), encoding="utf-8") as text:
            fresh = text.read() == stamp([installed, cached])
    except FileNotFoundError:
        fresh = False
    if not fresh:
        make(folder, release, installed, cached, log)
