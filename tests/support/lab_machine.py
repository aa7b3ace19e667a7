"""One lab machine: a QEMU process with an overlay on the common image, controlled through its guest agent."""
import base64
import contextlib
import glob
import hashlib
import json
import os
import re
import signal
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TextIO

from . import debian, lab_image
from .paths import TOP

# On a busy host, an emulated machine misses systemd's limits of 90 s, and udev gives up loading kvm_amd.
# The security module `bpf` only slows the boot.
# TCG translates a library again for each address, so random addresses double the time that a program needs to start.
FOR_EMULATION = ("mitigations=off lsm=landlock,lockdown,yama,apparmor norandmaps init_on_alloc=0 randomize_kstack_offset=off "
                 "systemd.default_timeout_start_sec=600 systemd.default_device_timeout_sec=600 udev.event_timeout=900")
# With slow clocks on a fast host, the kernel sees too few ticks in its check of the timer, and panics.
APPEND = f"root=/dev/vda rw console=ttyS0,115200 net.ifnames=0 quiet no_timer_check {FOR_EMULATION}"
CPU = "max,erms=off,la57=off"  # TCG emulates these features slowly
KERNEL_FAULT = re.compile(r"^.*(Oops|BUG:|int3:|Kernel panic|rcu: INFO|Out of memory)", re.MULTILINE)
FAKETIME = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"

# Runs a script in the root file system of a machine that is off. Its standard input passes through.
IN_DISK = """cd "$1"
mkdir root; touch disk.raw
qemu-storage-daemon --blockdev file,node-name=file,filename=disk.qcow2,cache.no-flush=on \\
    --blockdev qcow2,node-name=disk,file=file --export fuse,id=disk,node-name=disk,mountpoint=disk.raw,writable=on &
until [ -s disk.raw ]; do kill -0 $!; sleep 0.05; done
mount -o loop disk.raw root
trap 'umount --recursive root; kill $!; wait' EXIT
mount -t proc proc root/proc; mount -t tmpfs tmpfs root/run; mount --bind /dev root/dev
cp "$2" root/run/atoll.deb
chroot root env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive sh -c "$3"
"""


def clock_settings(clock: tuple[float, float] | None) -> dict[str, str]:
    """Slows all of QEMU's timers down. A machine that starts later gets the time that the others have."""
    if clock is None:
        return {}
    began, speed = clock
    lag = (time.time() - began) * (1 - speed)
    return {"LD_PRELOAD": FAKETIME, "FAKETIME": f"-{lag:.3f} x{speed}", "FAKETIME_CACHE_DURATION": "1000000"}


class MachineError(Exception):
    """An operation on a lab machine failed."""


class Agent:
    """The guest agent of a machine. Each operation opens a new connection."""

    def __init__(self, path: str) -> None:
        self.path = path

    @contextlib.contextmanager
    def connection(self, timeout: float) -> Iterator[TextIO]:
        with socket.socket(socket.AF_UNIX) as link:
            link.settimeout(timeout)
            link.connect(self.path)
            with link.makefile("rw", encoding="utf-8") as stream:
                number = time.monotonic_ns() & 0x7fffffff
                self.send(stream, "guest-sync", id=number)
                while json.loads(stream.readline()).get("return") != number:
                    pass
                yield stream

    @staticmethod
    def send(stream: TextIO, command: str, **arguments: Any) -> None:
        stream.write(json.dumps({"execute": command, "arguments": arguments}) + "\n")
        stream.flush()

    def call(self, stream: TextIO, command: str, **arguments: Any) -> Any:
        self.send(stream, command, **arguments)
        answer = json.loads(stream.readline())
        if "return" not in answer:
            raise MachineError(f"{command}: {answer}")
        return answer["return"]

    def answers(self) -> bool:
        try:
            with self.connection(2) as stream:
                return self.call(stream, "guest-ping") == {}
        except (OSError, ValueError, MachineError):
            return False

    def run(self, command: str, text_in: str = "", timeout: float = 120) -> tuple[int, str, str]:
        """Runs a shell command and returns (exit code, stdout, stderr)."""
        end = time.monotonic() + timeout
        pause = 0.1
        with self.connection(60) as stream:
            pid = self.call(stream, "guest-exec", path="/bin/sh", arg=["-c", command], **{
                "capture-output": True, "input-data": base64.b64encode(text_in.encode()).decode()})["pid"]
            while time.monotonic() < end:
                state = self.call(stream, "guest-exec-status", pid=pid)
                if state["exited"]:
                    out, err = (base64.b64decode(state.get(key, "")).decode(errors="replace")
                                for key in ("out-data", "err-data"))
                    return state.get("exitcode", 128 + state.get("signal", 0)), out, err
                time.sleep(pause)
                pause = min(pause * 1.2, 1)  # the emulated machine logs every poll
        raise MachineError(f"{command}: timed out after {timeout} s")


class Monitor:
    """A QMP connection to a machine; the caller closes it. `events` holds the events since it was opened, with their
    times."""

    def __init__(self, path: str) -> None:
        self.link = socket.socket(socket.AF_UNIX)
        self.link.settimeout(20)
        self.link.connect(path)
        self.stream = self.link.makefile("rw", encoding="utf-8")
        self.stream.readline()
        self.events = []
        self.answers = []
        self.changed = threading.Condition()
        self.link.settimeout(None)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        self.command("qmp_capabilities")

    def read(self) -> None:
        with contextlib.suppress(OSError, ValueError):
            for line in self.stream:
                message = json.loads(line)
                with self.changed:
                    if "event" in message:
                        self.events.append((time.monotonic(), message["event"], message.get("data", {})))
                    else:
                        self.answers.append(message)
                    self.changed.notify_all()

    def command(self, word: str, /, **arguments: Any) -> Any:
        with self.changed:
            self.answers.clear()
            self.stream.write(json.dumps({"execute": word, "arguments": arguments}) + "\n")
            self.stream.flush()
            if not self.changed.wait_for(lambda: self.answers, 20) or "return" not in self.answers[0]:
                raise MachineError(f"{word}: {self.answers}")
            return self.answers[0]["return"]

    def resets(self) -> list[float]:
        """Returns the times at which the watchdog reset the machine."""
        with self.changed:
            return [when for when, what, _ in self.events if what == "WATCHDOG"]

    def close(self) -> None:
        self.link.shutdown(socket.SHUT_RDWR)
        self.reader.join()
        self.link.close()


class Machine:
    """Machine i is named l{i} and has 10.78.0.i on the lab's network. Its port 8006 is forwarded to 127.0.0.1:PORT. It has a
    watchdog and shares the folder /pool with the other machines."""

    def __init__(self, folder: str, number: int, lab_port: int, image_folder: str, memory_mib: int = 1536,
                 cpus: int = 2, clock: tuple[float, float] | None = None) -> None:
        """clock: the time at which the clocks of the lab began to run slowly, and their speed."""
        self.image_folder = image_folder
        self.number = number
        self.name = f"l{number}"
        self.folder = os.path.join(folder, self.name)
        self.pool = os.path.join(folder, "pool")
        self.address = f"10.78.0.{number}"
        self.lab_port = lab_port
        self.port = lab_port + number
        self.memory_mib = memory_mib
        self.cpus = cpus
        self.clock = clock
        self.agent = Agent(self.path("agent"))

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name)

    # --- power ---

    def create(self, share: str, spare_disks: int = 0) -> None:
        """Creates the disks. The content of the folder `share` appears in the machine as /share."""
        os.makedirs(self.folder, exist_ok=True)
        os.makedirs(self.pool, exist_ok=True)
        lab_image.run("qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", os.path.join(self.image_folder, "base.raw"),
                      self.path("disk.qcow2"))
        used = sum(os.lstat(os.path.join(folder, name)).st_size + 4096 for folder, _, names in os.walk(share) for name in names)
        size = used * 5 // 4 // (1 << 20) + 64
        lab_image.run("truncate", "-s", f"{size}M", self.path("share.raw"))
        lab_image.run("mkfs.ext4", "-q", "-F", "-O", "^has_journal", "-d", share, self.path("share.raw"))
        for number in range(spare_disks):
            lab_image.run("truncate", "-s", "6G", self.path(f"spare{number}"))

    def spare_disk_options(self) -> list[str]:
        names = sorted(name for name in os.listdir(self.folder) if name.startswith("spare"))
        return [word for port, name in enumerate(names)
                for word in ("-drive", f"file={self.path(name)},if=none,format=raw,cache=unsafe,id={name}",
                             "-device", f"ide-hd,drive={name},bus=ide.{port},serial={name}")]

    def command(self) -> list[str]:
        mac = f"52:54:00:78:00:{self.number:02x}"
        return ["qemu-system-x86_64", "-name", self.name, "-machine", "q35", "-accel", "tcg,thread=multi,tb-size=2000",
                "-cpu", CPU, "-smp", str(self.cpus), "-m", str(self.memory_mib),
                "-nodefaults", "-display", "none", "-no-user-config",
                "-kernel", os.path.join(self.image_folder, "vmlinuz"), "-initrd", os.path.join(self.image_folder, "initrd"),
                "-append", APPEND, "-device", "virtio-rng-pci", "-device", "virtio-serial-pci",
                "-drive", f"file={self.path('disk.qcow2')},if=virtio,format=qcow2,cache=unsafe,discard=unmap",
                "-drive", f"file={self.path('share.raw')},if=virtio,format=raw,readonly=on",
                "-virtfs", f"local,path={self.pool},mount_tag=pool,security_model=passthrough,multidevs=remap,id=pool",
                *self.spare_disk_options(), "-device", "qemu-xhci,addr=0x18", "-device", "i6300esb",
                "-action", "watchdog=reset",
                "-netdev", f"user,id=n0,restrict=on,hostfwd=tcp:127.0.0.1:{self.port}-:8006",
                "-device", "virtio-net-pci,netdev=n0,mac=52:54:00:00:00:01",
                "-netdev", f"socket,id=n1,mcast=230.78.7.9:{self.lab_port},localaddr=127.0.0.1",
                "-device", f"virtio-net-pci,netdev=n1,mac={mac}",
                "-serial", f"file:{self.path('serial')}", "-qmp", f"unix:{self.path('qmp')},server=on,wait=off",
                "-chardev", f"socket,id=ga,path={self.path('agent')},server=on,wait=off",
                "-device", "virtserialport,chardev=ga,name=org.qemu.guest_agent.0", "-pidfile", self.path("pid"), "-daemonize"]

    def power_on(self) -> None:
        lab_image.run(*self.command(), env={**os.environ, **clock_settings(self.clock)})

    def pid(self) -> int | None:
        """Returns QEMU's pid, or None if the machine is off."""
        try:
            with open(self.path("pid"), encoding="utf-8") as text:
                pid = int(text.read())
            with open(f"/proc/{pid}/cmdline", "rb") as text:
                return pid if self.path("qmp").encode() in text.read() else None
        except (OSError, ValueError):
            return None

    def power_off(self) -> None:
        """Kills the machine, like a power failure."""
        pid = self.pid()
        if pid is None:
            return
        os.kill(pid, signal.SIGKILL)
        while self.pid() is not None:
            time.sleep(0.05)

    def wait(self, seconds: float = 900) -> None:
        """Waits until the machine has booted and its agent answers."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if self.agent.answers():
                return
            if self.pid() is None:
                raise MachineError(f"{self.name} ended; its console: {self.path('serial')}")
            time.sleep(0.5)
        raise MachineError(f"{self.name} does not answer within {seconds} s; its console: {self.path('serial')}")

    def kernel_fault(self) -> str:
        """Returns the console's text from the first fault of the kernel, or nothing."""
        try:
            console = Path(self.path("serial")).read_text(encoding="utf-8", errors="replace")
        except FileNotFoundError:
            return ""
        found = KERNEL_FAULT.search(console)
        return console[found.start():][:8000] if found else ""

    # --- commands in the machine ---

    def run(self, command: str, check: bool = True, **options: Any) -> str:
        """Runs a shell command and returns its output. A failure raises MachineError with all output."""
        code, out, err = self.agent.run(command, **options)
        if check and code != 0:
            raise MachineError(f"{self.name}: {command}: exit code {code}\n{out}{err}")
        return out

    def identity_script(self) -> str:
        """Returns the commands that write the host name, the lab address and the mounts."""
        network = f"[Match]\\nMACAddress=52:54:00:78:00:{self.number:02x}\\n[Network]\\nAddress={self.address}/24\\n"
        return (f"set -e; echo {self.name} >/etc/hostname; printf '{network}' >/etc/systemd/network/20-lab.network\n"
                "mkdir -p /share /pool\n"
                "echo '/dev/vdb /share ext4 ro,noatime,x-systemd.device-timeout=600 0 0' >>/etc/fstab\n"
                "echo 'pool /pool 9p trans=virtio,version=9p2000.L,msize=262144 0 0' >>/etc/fstab\n")

    def set_up(self) -> None:
        """Gives the machine its identity. Call it once after the first boot, unless the machine is preinstalled."""
        self.run(f"{self.identity_script()}hostname {self.name}; networkctl reload; mount /share; mount /pool")

    def preinstall(self, package: str, settings: str) -> None:
        """Installs the package before the first boot. The host's processors do that in seconds."""
        script = f"{self.identity_script()}cat >/etc/default/atoll; dpkg --install /run/atoll.deb"
        lab_image.run("unshare", "--mount", "--pid", "--fork", "--kill-child", "--net", "--uts", "sh", "-ec", IN_DISK,
                      "in-disk", self.folder, package, script, input=settings)

    def boot_id(self) -> str:
        return self.run("cat /proc/sys/kernel/random/boot_id").strip()

    def link(self, up: bool) -> None:
        """Connects or disconnects the lab network. The host can still reach the machine."""
        monitor = Monitor(self.path("qmp"))
        try:
            monitor.command("set_link", name="n1", up=up)
        finally:
            monitor.close()

    def reboot(self, seconds: float = 600) -> None:
        """Reboots cleanly and waits until the machine is up again."""
        before = self.boot_id()
        self.agent.run("systemd-run --on-active=1 systemctl reboot")
        self.wait_boot(before, seconds)

    def wait_boot(self, before: str, seconds: float) -> None:
        """Waits until the boot id differs from `before`."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            time.sleep(1)
            with contextlib.suppress(OSError, ValueError, MachineError):
                if self.agent.answers() and self.boot_id() != before:
                    return
        raise MachineError(f"{self.name} did not reboot within {seconds} s; its console: {self.path('serial')}")


def free_port() -> int:
    """Returns the first of ten consecutive free ports on 127.0.0.1."""
    for first in range(18006, 28006, 20):
        try:
            for port in range(first, first + 10):
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", port))
            return first
        except OSError:
            continue
    raise MachineError("no free ports on 127.0.0.1")


def describe_inputs(build_dir: str) -> str:
    """Returns a digest that changes with each source of the packages, and with each program."""
    sources = lab_image.run("git", "-C", TOP, "ls-files", "-z", "--cached", "--others", "--exclude-standard", ":!tests")
    paths = [*(os.path.join(TOP, name) for name in sources.split("\0") if name), *sorted(glob.glob(f"{build_dir}/bin/*"))]
    times = [(path, os.stat(path).st_mtime_ns) for path in paths if os.path.exists(path)]
    return hashlib.sha256(repr(times).encode()).hexdigest()


def packages(build_dir: str) -> dict[str, str]:
    """Builds the Debian packages unless they are current, and returns {name: file}."""
    stamp = Path(build_dir, "packages.stamp")
    old = glob.glob(os.path.join(build_dir, "*.deb"))
    if old and stamp.exists() and stamp.read_text(encoding="ascii") == describe_inputs(build_dir):
        return debian.package_files(build_dir)
    stamp.unlink(missing_ok=True)
    for path in old:
        os.unlink(path)
    lab_image.run("cpack", "-G", "DEB", cwd=build_dir)
    stamp.write_text(describe_inputs(build_dir), encoding="ascii")
    return debian.package_files(build_dir)
