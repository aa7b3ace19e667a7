"""The lab: QEMU machines on a common network, each with a kernel, systemd and Atoll installed from its package."""
import fcntl
import json
import os
import secrets
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from . import debian, lab_image, manual
from .cli import set_password_args
from .deploy import cleanup, envfile, guests
from .host_lock import host_lock
from .lab_machine import Machine, MachineError, free_port, packages
from .paths import TOP
from .rest import ADMIN, Rest, create_admin_token, gateway_answers, sees_nodes, try_join_token
from .wait import wait_until

DEFAULT_BUILD = os.path.join(TOP, "build", "release")
UNITS = ["atoll-config-store", "atoll-compute-agent", "atoll-storage-agent", "atoll-sdn-agent", "atoll-watchdog",
         "atoll-ha-lrm", "atoll-ha-crm", "atoll-backup-agent", "atoll-api-gateway", "atoll-storage-worker",
         "atoll-network-apply", "atoll-config-fs"]


def all_active(*units: str) -> str:
    """Returns a shell command that checks all units. `systemctl is-active` alone succeeds if any unit is active."""
    return f"test $(systemctl is-active {' '.join(units)} | grep -cx active) = {len(units)}"


def change_pam_password(machine: Machine) -> None:
    """Logs in before and afterwards. Raises ApiError if the unit of config-store hinders its setuid helper."""
    machine.run("useradd ann && chpasswd && pveum user add ann@pam", text_in="ann:the first one\n", timeout=600)
    rest = Rest(f"https://127.0.0.1:{machine.port}", timeout=300)
    rest.login("ann@pam", "the first one")
    rest.put("/access/password", userid="ann@pam", password="another password", **{"confirmation-password": "the first one"})
    rest.login("ann@pam", "another password")


class Lab:
    IMAGE = lab_image.FULL
    IS_PREINSTALLED = True  # otherwise the machines boot without Atoll, and install() follows the manual
    MEMORY_MIB = 1536
    USES_KVM = False  # such a machine gets one processor: with two, QEMU's emulation of SVM at times crashes its kernel
    SPARE_DISKS = 0
    SLOW_CLOCK = 0.25  # with slow_clocks: seconds of a machine for each real one
    SETTINGS = "WATCHDOG_OPTIONS=--device identity:i6300ESB\n"

    def __init__(self, name: str = "lab", build_dir: str | None = None, persistent: bool = False,
                 release: int | None = None) -> None:
        """A persistent lab outlives this program. The release of Debian defaults to that of a running lab, then to
        ATL_LAB_RELEASE, then to the host's."""
        self.name = name
        self.persistent = persistent
        self.build_dir = build_dir or DEFAULT_BUILD
        self.folder = f"/var/lib/atoll-{name}"
        self.share = os.path.join(self.folder, "share")
        self.file = os.path.join(self.folder, "lab.json")
        self.env_file = os.path.join(TOP, "build", f"{name}.env")
        try:
            with open(self.file, encoding="utf-8") as text:
                self.state = json.load(text)
        except (OSError, ValueError):
            self.state = {"machines": 0, "port": 0}
        self.release = release or self.state.get("release") or int(os.environ.get("ATL_LAB_RELEASE") or debian.host_release())
        if self.release not in debian.CODENAMES:
            raise MachineError(f"the lab boots Debian 12 or 13, not {self.release}")

    def save(self) -> None:
        os.makedirs(self.folder, mode=0o700, exist_ok=True)
        with open(self.file, "w", encoding="utf-8") as out:
            json.dump(self.state, out)
        os.chmod(self.file, 0o600)

    def machines(self) -> list[Machine]:
        image = lab_image.folder_of(self.IMAGE, self.release)
        # A virtual processor spins while it waits for one that the host does not run.
        cpus = 2 if not self.USES_KVM and 2 * self.state["machines"] <= len(os.sched_getaffinity(0)) else 1
        return [Machine(self.folder, i, self.state["port"], image, self.MEMORY_MIB, cpus, self.state.get("clock"))
                for i in range(1, self.state["machines"] + 1)]

    def machine(self, which: int | str) -> Machine:
        number = int(str(which).removeprefix("l"))
        if number not in range(1, self.state["machines"] + 1):
            raise MachineError(f"the lab has no machine {which}")
        return self.machines()[number - 1]

    # --- up ---

    def make_packages(self) -> dict[str, str]:
        """Returns {name: file}. The packages for another release than the host's are built in a tree of that release."""
        if self.release != debian.host_release():
            builder = debian.Builder(self.release)
            builder.provide()
            builder.compile()
            self.build_dir = builder.build_dir
            return builder.pack()
        if self.build_dir == DEFAULT_BUILD:
            subprocess.run(["cmake", "--preset", "release"], cwd=TOP, check=True, stdout=subprocess.DEVNULL)
            subprocess.run(["ninja", "-C", self.build_dir, "programs"], check=True, stdout=subprocess.DEVNULL)
        return packages(self.build_dir)

    def prepare(self) -> None:
        """Builds the packages, the disk image and the folder that the machines see as /share."""
        os.makedirs(self.share, exist_ok=True)
        for name, path in self.make_packages().items():
            shutil.copy(path, os.path.join(self.share, f"{name}.deb"))
            shutil.copy(path, self.share)  # under the name that the manual uses
        lab_image.ready(os.path.join(self.share, "atoll.deb"), self.IMAGE, self.release)
        guests.make_images(None, None)
        for path in (guests.DISK, guests.TEMPLATE):
            shutil.copy(path, self.share)

    def up(self, count: int, log: Callable[[str], None] = print, slow_clocks: bool = False) -> None:
        """A cluster needs slow_clocks on a small host: in real time, its emulated nodes miss their deadlines."""
        if self.state["machines"]:
            raise MachineError("a lab is already running; stop it with tests/lab down")
        if not self.persistent:
            cleanup.clean_up_on_sigterm(self.down)
        self.state = {"machines": count, "port": 0, "tokens": {}, "password": secrets.token_urlsafe(15),
                      "release": self.release}
        if slow_clocks:
            self.state["clock"] = (time.time(), self.SLOW_CLOCK)
        self.save()
        os.makedirs(os.path.join(TOP, "build"), exist_ok=True)
        with open(os.path.join(TOP, "build", f"lab-{self.release}.lock"), "w", encoding="utf-8") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # labs of one release share the packages and the image
            self.prepare()
        with host_lock():  # until the machines listen on their ports
            self.state["port"] = free_port()
            self.save()
            log(f"lab: booting {count} machines")
            for machine in self.machines():
                machine.create(self.share, self.SPARE_DISKS)
                if self.IS_PREINSTALLED:
                    machine.preinstall(os.path.join(self.share, "atoll.deb"), self.settings())
                machine.power_on()
        with ThreadPoolExecutor(max_workers=2) as pool:
            list(pool.map(lambda machine: self.set_up(machine, log), self.machines()))
        for machine in self.machines():
            self.make_admin(machine)
        self.write_env()

    def set_up(self, machine: Machine, log: Callable[[str], None]) -> None:
        machine.wait()
        if self.IS_PREINSTALLED:
            log(f"lab: {machine.name} has booted")
            self.finish_installation(machine)
            return
        machine.set_up()
        log(f"lab: {machine.name} has booted; installing the package")
        self.install(machine)

    def make_cluster(self, name: str = "lab") -> None:
        """Joins all machines into a cluster with the first one's users and tokens. A failure prints their journals."""
        try:
            self.create_and_join(name)
        except MachineError:
            for machine in self.machines():
                print(machine.run("journalctl --no-pager --lines 60 --unit 'atoll*'", check=False), flush=True)
            raise

    def create_and_join(self, name: str) -> None:
        """Emulation needs long corosync timeouts."""
        machines = self.machines()
        for machine in machines:
            manual.follow(machine, "Three nodes")
        first = machines[0]
        coefficient = 4000 * (self.SLOW_CLOCK if "clock" in self.state else 1)
        first.run(f"atoll cluster create {name} --link0 {first.address} --token-coefficient {coefficient:.0f}", timeout=600)
        for machine in machines[1:]:
            self.join(first, machine)
            self.state["tokens"][machine.name] = self.state["tokens"][first.name]
            self.save()
        if not wait_until(120, lambda: all(self.sees_all(machine) for machine in machines), 1):
            raise MachineError("the machines do not see each other within 120 s")
        self.write_env()

    def join(self, first: Machine, machine: Machine) -> None:
        """Repeats a failed join once, as an operator would: etcd can be slow on emulated machines."""
        token = wait_until(60, lambda: try_join_token(self.rest(first)), 0.5)
        command = f"atoll cluster join {first.address} --token {token} --link0 {machine.address}"
        code, out, err = machine.agent.run(command, timeout=600)
        if code == 0:
            return
        print(f"{machine.name}: the first join ended with exit code {code}\n{out}{err}", flush=True)
        wait_until(120, lambda: machine.agent.run("atoll cluster status", timeout=60)[0] == 0, 2)
        machine.run(command, timeout=600)

    def sees_all(self, machine: Machine) -> bool:
        return sees_nodes(self.rest(machine), [other.name for other in self.machines()])

    def settings(self) -> str:
        """Returns /etc/default/atoll. With slow clocks, the boot probe would select KVM on some machines."""
        return ("COMPUTE_AGENT_OPTIONS=--accel tcg\n" if "clock" in self.state else "") + self.SETTINGS

    def install(self, machine: Machine) -> None:
        machine.run("cat >/etc/default/atoll", text_in=self.settings())
        manual.follow(machine, "Install")
        self.finish_installation(machine)

    def finish_installation(self, machine: Machine) -> None:
        is_ready = f"{all_active(*UNITS)} && test -e /var/lib/atoll/first-start-done"
        machine.run(f"for i in $(seq 120); do {is_ready} && exit 0; sleep 1; done\n"
                    f"systemctl --no-pager status {' '.join(UNITS)}; exit 1", timeout=480)
        manual.follow(machine, "Add a bridge")

    def make_admin(self, machine: Machine) -> None:
        machine.run(" ".join(["atoll", *set_password_args(ADMIN)]), text_in=self.state["password"] + "\n")
        rest = Rest(f"https://127.0.0.1:{machine.port}", timeout=60)
        if not wait_until(60, lambda: gateway_answers(rest), 0.5):
            raise MachineError(f"{machine.name}: its gateway does not answer")
        self.state["tokens"][machine.name] = create_admin_token(rest, self.state["password"], "lab")
        self.save()

    def rest(self, machine: Machine) -> Rest:
        """Does not verify the certificate, which is not issued for 127.0.0.1."""
        return Rest(f"https://127.0.0.1:{machine.port}", token=self.state["tokens"][machine.name], timeout=60)

    def write_env(self) -> None:
        values = {"ATOLL_USER": ADMIN, "ATOLL_PASSWORD": self.state["password"]}
        for machine in self.machines():
            values |= {f"ATOLL_URL_{machine.number}": f"https://127.0.0.1:{machine.port}",
                       f"ATOLL_TOKEN_{machine.number}": self.state["tokens"][machine.name]}
        envfile.write(self.env_file, values)

    # --- down ---

    def down(self) -> bool:
        """Stops and removes the lab. Returns False if none was running."""
        there = self.state["machines"] > 0
        for machine in self.machines():
            machine.power_off()
            if fault := machine.kernel_fault():
                print(f"lab: the kernel of {machine.name} reported a fault:\n{fault}", file=sys.stderr)
        shutil.rmtree(self.folder, ignore_errors=True)
        if os.path.exists(self.env_file):
            os.unlink(self.env_file)
        self.state = {"machines": 0, "port": 0}
        return there
