"""A test node with its own /etc, package database and logs, so that a test can change its host's settings."""
import os
import subprocess
from pathlib import Path

from .node import NodeEnv
from .wait import wait_for

PRIVATE = ("/var/lib/apt", "/var/lib/dpkg", "/var/cache/apt", "/var/log")
ETC = ("passwd", "group", "nsswitch.conf", "ld.so.cache", "ssl", "alternatives", "pam.d", "services", "protocols")
# The folders of the cgroups are the node's own.
START_SYSTEMD = """mkdir /run/systemd/system
for top in /sys/fs/cgroup /sys/fs/cgroup/systemd /sys/fs/cgroup/unified; do
    [ ! -e $top/cgroup.procs ] || { mkdir $top/units && echo 0 >$top/units/cgroup.procs; }
done
export SYSTEMD_UNIT_PATH=/etc/units XDG_RUNTIME_DIR=/run/dbus HOME=/run/dbus
export DBUS_SESSION_BUS_ADDRESS=unix:path=/run/dbus/system_bus_socket
exec /lib/systemd/systemd --user --unit=test.target --log-target=console"""


class HostEnv(NodeEnv):
    def __init__(self) -> None:
        super().__init__()
        self.daemons: list[subprocess.Popen[bytes]] = []
        self.etc = Path(self.folder, "host", "etc")
        for folder in ("etc/apt/sources.list.d", "etc/apt/apt.conf.d", "etc/apt/preferences.d", "etc/systemd",
                       "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/lib/dpkg/updates",
                       "var/lib/dpkg/info", "var/log/apt"):
            (self.etc.parent / folder).mkdir(parents=True)
        (self.etc.parent / "var/lib/dpkg/status").touch()
        self.run("cp", "-a", *(f"/etc/{name}" for name in (*ETC, "hosts")), str(self.etc))
        (self.etc / "machine-id").write_text(os.urandom(16).hex() + "\n")
        (self.etc / "os-release").write_text("ID=debian\nVERSION_CODENAME=bookworm\n")
        for folder in (*PRIVATE, "/etc"):
            self.run("mount", "--no-mtab", "--bind", f"{self.etc.parent}{folder}", folder)
        for folder in ("/run/systemd", "/run/dbus", "/run/log"):
            self.run("mount", "--mkdir", "-t", "tmpfs", "-o", "mode=0755", "tmpfs", folder)
        assert self.run("cat", "/etc/machine-id").stdout == (self.etc / "machine-id").read_text()

    def store_put(self, path: str, text: str) -> None:
        self.atoll("store", "transact", "--operation", f"kind=put,path={path},content={text.encode().hex()}")

    def spawn(self, *command: str) -> Path:
        """Starts a program that ends with the node. Returns the file with its output."""
        log = Path(self.folder, f"daemon-{len(self.daemons)}.log")
        with log.open("wb") as out:
            self.daemons.append(subprocess.Popen(self.node.enter(*command), stdin=subprocess.DEVNULL, stdout=out, stderr=out))
        return log

    def wait_for_socket(self, path: str) -> None:
        wait_for(path, 30, lambda: self.run("test", "-S", path, check=False).returncode == 0, 0.1)

    def start_journal(self) -> None:
        (self.etc / "systemd/journald.conf").write_text("[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\nRateLimitBurst=0\n")
        self.spawn("/lib/systemd/systemd-journald")
        self.wait_for_socket("/run/systemd/journal/socket")

    def start_systemd(self, programs: dict[str, str]) -> None:
        """A user's systemd stands in for the machine's: it has the same interface, on a bus at the system's address."""
        units = {f"{name}.service": f"[Service]\nType=exec\nExecStart={program}" for name, program in programs.items()}
        units["dbus.socket"] = "[Socket]\nListenStream=/run/dbus/system_bus_socket"
        units["dbus.service"] = "[Service]\nExecStart=/usr/bin/dbus-daemon --session --address=systemd: --nofork"
        units["test.target"] = "Wants=dbus.socket dbus.service"
        (self.etc / "units").mkdir()
        for name, text in units.items():
            (self.etc / "units" / name).write_text(f"[Unit]\nDefaultDependencies=no\n{text}\n")
        self.spawn("sh", "-c", START_SYSTEMD)

    def publish_package(self, version: str, script: str = "") -> None:
        """Adds a version of the package "demo" to a repository. It installs one file into the node's /etc."""
        tree, repository = Path(self.folder, f"demo-{version}"), Path(self.folder, "repository")
        for folder in (tree / "DEBIAN", tree / "etc", repository):
            folder.mkdir(parents=True, exist_ok=True)
        (tree / "etc/demo").write_text(version)
        (tree / "DEBIAN/control").write_text(f"Package: demo\nVersion: {version}\nArchitecture: all\nSection: misc\n"
                                             "Priority: optional\nMaintainer: A <a@example.org>\nDescription: A demo\n More.\n")
        (tree / "DEBIAN/postinst").write_text(f"#!/bin/sh\n{script}\n")
        (tree / "DEBIAN/postinst").chmod(0o755)
        self.run("sh", "-c", f"cd {repository} && dpkg-deb -Znone -b {tree} . && dpkg-scanpackages . >Packages")
        (self.etc / "apt/sources.list.d/demo.list").write_text(f"deb [trusted=yes] copy:{repository} ./\n")

    def install_package(self, version: str) -> None:
        self.publish_package(version)
        self.run("dpkg", "-i", f"{self.folder}/repository/demo_{version}_all.deb")

    def stop(self, check: bool = True) -> None:
        super().stop(check)
        for daemon in getattr(self, "daemons", []):
            daemon.wait(30)
