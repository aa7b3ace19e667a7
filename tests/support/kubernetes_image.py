"""A cloud image of Debian 13 for the nodes of Kubernetes. It is cached until this file changes."""
import hashlib
import json
import struct
from pathlib import Path

from . import debian
from .lab_image import OFF, write
from .paths import TOP

FOLDER = Path(TOP, "build", "kubernetes")
ROOT, DISK = FOLDER / "root", FOLDER / "node.qcow2"
PEM = "etc/serving.pem"
# An emulated node would need many minutes to install the packages that a real cloud image lacks.
PACKAGES = ["linux-image-cloud-amd64", "systemd-sysv", "udev", "dbus", "kmod", "procps", "iproute2", "ifupdown", "dhcpcd-base",
            "cloud-init", "ca-certificates", "curl", "containerd", "containernetworking-plugins", "iptables", "etcd-client",
            "keepalived", "qemu-guest-agent"]
SMALL_INITRD = (r'cd "$1" && mkdir -p etc/initramfs-tools/conf.d && cd etc/initramfs-tools && '
                r'echo MODULES=list >conf.d/tests && '
                r'printf "%s\n" virtio_pci virtio_scsi sd_mod sr_mod virtio_net ext4 >modules')
# The kernel believes in a processor of 8 GHz, so its clock runs at about a quarter of the speed. That stretches all time
# limits of Kubernetes, and thins out its periodic work. A second emulated processor would mostly wait for locks.
SLOW_CLOCK = "tsc_early_khz=8000000 tsc=reliable nohz=off highres=off nr_cpus=1"
SYSLINUX = ("DEFAULT debian\nLABEL debian\n LINUX /vmlinuz\n INITRD /initrd\n APPEND root=LABEL=root rw console=ttyS0 quiet "
            "norandmaps mitigations=off init_on_alloc=0 nowatchdog no_timer_check audit=0 apparmor=0 cryptomgr.notests "
            f"{SLOW_CLOCK} noxsave module_blacklist=kvm,ata_piix\n")
CLOUD = {"datasource_list": ["NoCloud", "None"], "cloud_init_modules": ["set_hostname", "update_etc_hosts"],
         "cloud_config_modules": ["runcmd"], "cloud_final_modules": ["final_message"]}
# Without a certificate, each of the two would spend minutes on an RSA key.
LIGHT = ["--leader-elect=false", f"--tls-cert-file=/{PEM}", f"--tls-private-key-file=/{PEM}"]
OPTIONS = {"etcd": ["--heartbeat-interval=500", "--election-timeout=2500", "--unsafe-no-fsync"],
           "kube-apiserver": ["--etcd-healthcheck-timeout=30s", "--etcd-readycheck-timeout=30s"],
           "kube-scheduler": LIGHT, "kube-controller-manager": LIGHT}
BOOT_MIB, ROOT_MIB = 64, 6000


def configure(root: str) -> None:
    write(root, "etc/machine-id", "")
    write(root, "etc/hostname", "debian\n")
    write(root, "etc/resolv.conf", "")
    write(root, "etc/dhcpcd.conf", "noarp\nnodelay\nipv4only\noption domain_name_servers\n")
    debian.run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=tests", "-keyout", f"{root}/{PEM}",
               "-out", f"{root}/{PEM}")
    write(root, "etc/apt/sources.list", "")
    write(root, "etc/cloud/cloud.cfg.d/90_tests.cfg", "".join(f"{key}: {value}\n" for key, value in CLOUD.items()))
    write(root, "etc/systemd/system.conf.d/slow.conf", "[Manager]\nDefaultTimeoutStartSec=900\nDefaultDeviceTimeoutSec=900\n")
    debian.run("chroot", root, "systemctl", "mask", *OFF, "ldconfig.service", "systemd-logind.service", "getty.target")
    debian.run("chroot", root, "systemctl", "add-wants", "multi-user.target", "cloud-init.target")
    for generator in Path(root, "usr/lib/systemd/system-generators").iterdir():  # they run at each reload
        generator.unlink()
    debian.run("chroot", root, "systemctl", "disable", "containerd")
    for name, options in OPTIONS.items():
        patch = [{"op": "add", "path": "/spec/containers/0/command/-", "value": option} for option in options]
        patch += [{"op": "remove", "path": f"/spec/containers/0/{probe}Probe"} for probe in ("liveness", "startup")]
        if name in ("etcd", "kube-apiserver"):
            patch.append({"op": "remove", "path": "/spec/containers/0/readinessProbe"})
        write(root, f"etc/kubernetes/patches/{name}+json.json", json.dumps(patch))


def write_disk() -> None:
    """The kernel has a partition of its own, because syslinux reads only FAT."""
    raw = FOLDER / "node.raw"
    table = struct.pack("<6x8I32xH", 0x80, 0x0e, 2048, BOOT_MIB << 11, 0, 0x83, (1 + BOOT_MIB) << 11, ROOT_MIB << 11, 0xaa55)
    raw.write_bytes(Path("/usr/lib/syslinux/mbr/mbr.bin").read_bytes() + table)
    debian.run("truncate", "-s", f"{1 + BOOT_MIB + ROOT_MIB}M", str(raw))
    debian.run("mformat", "-i", f"{raw}@@1M", "-T", str(BOOT_MIB << 11), "-h", "64", "-s", "32", "-H", "2048", "::")
    write(str(ROOT), "boot/syslinux.cfg", SYSLINUX)
    for name in ("vmlinuz", "initrd", "syslinux.cfg"):
        debian.run("mcopy", "-i", f"{raw}@@1M", str(next(ROOT.glob(f"boot/{name}*"))), f"::/{name}")
    debian.run("syslinux", "--offset", str(1 << 20), "--install", str(raw))
    debian.run("mkfs.ext4", "-qF", "-L", "root", "-E", f"offset={(1 + BOOT_MIB) << 20}",
               "-d", str(ROOT), str(raw), f"{ROOT_MIB}M")
    debian.run("qemu-img", "convert", "-O", "qcow2", str(raw), str(DISK))
    raw.unlink()


def build() -> None:
    """ROOT stays, because the container images take their libraries from it."""
    stamp = FOLDER / hashlib.sha256(Path(__file__).read_bytes()).hexdigest()
    if stamp.exists():
        return
    FOLDER.mkdir(exist_ok=True)
    debian.remove(str(ROOT))
    debian.bootstrap(13, str(ROOT), f"--include={','.join(PACKAGES)}", f"--setup-hook={SMALL_INITRD}")
    configure(str(ROOT))
    write_disk()
    stamp.touch()
