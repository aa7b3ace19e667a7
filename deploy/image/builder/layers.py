"""Builds Debian's parts of the image: three layers of one file system, packages, the kernel and the boot loaders.

The live system stacks all layers. The installer unpacks only those that the node needs."""
import hashlib
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

from installer.core import medium

from . import trees
from .trees import run

RELEASE = 13
SOURCE = Path(__file__).resolve().parent.parent
COMPONENTS = "main contrib non-free-firmware"
READ_ONLY_RULE = "etc/udev/rules.d/61-atoll-read-only.rules"
# Keys, identities and settings of the machine that builds the image.
PRIVATE = ("etc/ssh/ssh_host_*", "etc/hostid", "etc/nvme/host*", "etc/iscsi/initiatorname.iscsi", "var/lib/dkms/mok.*",
           "var/lib/dbus/machine-id", "var/lib/systemd/random-seed", "etc/resolv.conf", "etc/hostname", "etc/apt/sources.list",
           "etc/apt/apt.conf.d/99mmdebstrap", "etc/dpkg/dpkg.cfg.d/99mmdebstrap", "usr/sbin/policy-rc.d",
           "etc/dkms/no-autoinstall", "var/cache/apt/*.bin", "var/lib/apt/lists/*_*", "var/log/*.log", "var/log/apt/*",
           "tmp/*", "run/*", "dev/*")
# Signed GRUB has its modules built in. GRUB for BIOS gets the same few.
GRUB_MODULES = "normal configfile linux search test echo serial terminal part_gpt part_msdos fat iso9660 biosdisk minicmd"
LOADERS = f"""
mkdir -p /tmp/out/boot/grub && cd /tmp/out/boot/grub
grub-mkimage --format i386-pc-eltorito --prefix /boot/grub --output eltorito.img {GRUB_MODULES}
grub-mkimage --format i386-pc-pxe --prefix /grub --output grub.pxe {GRUB_MODULES} pxe tftp
cp /usr/lib/grub/i386-pc/boot_hybrid.img .
cp /usr/lib/grub/x86_64-efi-signed/grubnetx64.efi.signed grubnetx64.efi
install -D -m 644 /usr/lib/shim/shimx64.efi.signed /tmp/out/EFI/BOOT/BOOTX64.EFI
cp /usr/lib/shim/mmx64.efi.signed /tmp/out/EFI/BOOT/mmx64.efi
cp /usr/lib/grub/x86_64-efi-signed/gcdx64.efi.signed /tmp/out/EFI/BOOT/grubx64.efi
"""
# The live initrd must not activate the volume groups or pools of the machine.
LIVE_KERNEL = """
cd /usr/share/initramfs-tools && rm -f hooks/zfs* hooks/lvm2 hooks/thin* hooks/iscsi scripts/*/iscsi conf.d/zfs conf-hooks.d/zfs
mkdir -p /tmp/out/live
cp /boot/vmlinuz-* /tmp/out/live/vmlinuz
mkinitramfs -o /tmp/out/live/initrd.img "$(ls /lib/modules)"
"""


def packages_of(layer: str) -> list[str]:
    rows = map(str.split, (SOURCE / "packages.txt").read_text(encoding="utf-8").splitlines())
    return [name for row in rows if row[:1] == [layer] for name in row[1:]]


def run_inside(root: Path, script: str) -> str:
    """The script sees no disk of the host. It cannot change the host's kernel settings, as the trigger of procps would."""
    prepare = "mount -t proc proc /proc\nmount --bind -o ro /proc/sys /proc/sys"
    return run("unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child", f"--root={root}", "env", "-i",
               *trees.ENVIRONMENT, "sh", "-ec", f"{prepare}\n{script}", stdin=subprocess.DEVNULL)


def install(root: Path, names: list[str]) -> None:
    """The initrd of the system stays as it is."""
    settings = "/etc/initramfs-tools/update-initramfs.conf"
    run_inside(root, f"echo update_initramfs=no >>{settings}\n"
                     f"apt-get install --yes --no-install-recommends {' '.join(names)}\n"
                     f"apt-get clean; sed -i '$d' {settings}; : >/etc/machine-id")


def squash(root: Path, output: Path, level: int, since_ns: int) -> None:
    """Packs the files that have changed since a time, and all folders."""
    left_out = [str(path) for pattern in PRIVATE for path in root.glob(pattern)]
    for folder, folders, files in os.walk(root):
        paths = (Path(folder, name) for name in folders + files)
        left_out += [str(path) for path in paths
                     if path.lstat().st_ctime_ns < since_ns and (path.is_symlink() or not path.is_dir())]
    output.parent.mkdir(parents=True, exist_ok=True)
    run("mksquashfs", str(root), str(output), "-noappend", "-quiet", "-no-progress", "-comp", "zstd", "-Xcompression-level",
        str(level), "-b", "256K", "-ef", "/dev/stdin", input="".join(path.replace("\\", "\\\\") + "\n" for path in left_out))


def list_system(debs: list[Path]) -> list[str]:
    return packages_of("system") + [name for deb in debs for name in trees.related_packages(str(deb), "Depends", "Recommends")]


def download(root: Path, names: list[str], output: Path) -> None:
    """apt believes that nothing is installed, so it fetches all dependencies. A node from an older image may lack any."""
    run_inside(root, "mkdir -p /tmp/pool/partial; : >/tmp/status\n"
                     "apt-get install --yes --download-only --no-install-recommends -oDir::State::Status=/tmp/status "
                     f"-oDir::Cache::Archives=/tmp/pool {' '.join(names)}")
    output.mkdir(parents=True)
    for deb in (root / "tmp/pool").glob("*.deb"):
        deb.rename(output / re.sub(r"_\d+%3a", "_", deb.name))  # as in Debian's archive, without the epoch


def create_system(root: Path, debs: list[Path]) -> None:
    names = packages_of("kernel") + list_system(debs)
    trees.bootstrap(RELEASE, str(root), f"--include={','.join(names)}", "--skip=cleanup/apt/lists",
                    '--setup-hook=install -D /dev/null "$1/etc/dkms/no-autoinstall"',
                    '--setup-hook=cd "$1" && mkdir -p etc/initramfs-tools/conf.d && '
                    "echo RESUME=none >etc/initramfs-tools/conf.d/resume && "
                    "echo FSTYPE=ext4,xfs >etc/initramfs-tools/conf.d/fsck",
                    '--essential-hook=echo postfix postfix/main_mailer_type select No configuration | '
                    'chroot "$1" debconf-set-selections',
                    components=COMPONENTS, has_docs=True)
    for deb in debs:
        shutil.copy(deb, root / "tmp")
    run_inside(root, r"printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d; chmod 755 /usr/sbin/policy-rc.d")
    install(root, ["/tmp/*.deb"])


def add_boot_files(root: Path, output: Path) -> None:
    shutil.copy(SOURCE / "live" / READ_ONLY_RULE, root / READ_ONLY_RULE)
    shutil.copy(SOURCE / "builder" / "initrd-hook", root / "etc/initramfs-tools/hooks/atoll")
    run_inside(root, LOADERS + LIVE_KERNEL)
    shutil.copytree(root / "tmp/out", output, dirs_exist_ok=True)
    esp = str(output / "boot/grub/efi.img")
    run("mformat", "-C", "-i", esp, "-T", "16384", "-h", "64", "-s", "32", "::")
    run("mcopy", "-s", "-i", esp, str(output / "EFI"), "::/")


def describe_inputs(debs: list[Path], level: int) -> str:
    files = [*debs, Path(__file__), SOURCE / "packages.txt", SOURCE / "live" / READ_ONLY_RULE, SOURCE / "builder/initrd-hook"]
    return hashlib.sha256(b"".join(path.read_bytes() for path in files) + bytes([level])).hexdigest()


def build(folder: Path, debs: list[Path], level: int, may_reuse: bool) -> Path:
    """Returns a folder with the files of the image that depend only on Debian and on these packages."""
    root, output, stamp = folder / ".atoll-root", folder / ".atoll-layers", folder / ".atoll-layers.stamp"
    inputs = describe_inputs(debs, level)
    if may_reuse and stamp.exists() and stamp.read_text(encoding="ascii") == inputs:
        return output
    stamp.unlink(missing_ok=True)
    trees.remove(str(root))
    trees.remove(str(output))
    print(f"Installing Debian {RELEASE} and Atoll", flush=True)
    create_system(root, debs)
    squash(root, output / medium.LAYERS["system"], level, 0)
    for layer in ("zfs", "tools"):
        print(f"Adding the layer '{layer}'", flush=True)
        since_ns = time.time_ns()
        install(root, packages_of(layer))
        squash(root, output / medium.LAYERS[layer], level, since_ns)
    if modules := list(root.glob("usr/lib/modules/**/zfs.ko*")):
        raise SystemExit(f"{modules[0]}: the image must not hold a binary of the ZFS module")
    (output / "packages.txt").write_text(run_inside(root, "dpkg-query --show"), encoding="utf-8")
    print("Adding the packages for updates", flush=True)
    download(root, list_system(debs) + packages_of("extra"), output / medium.POOL)
    print("Adding the kernel and the boot loaders", flush=True)
    add_boot_files(root, output)
    trees.remove(str(root))
    stamp.write_text(inputs, encoding="ascii")
    return output
