#!/usr/bin/python3
"""Generates the systemd units, users, folders and maintainer scripts of the packages. The input is
deploy/bus-callers.txt and the tables in deploy/node, which the launcher without systemd uses too.

usage: generate.py FOLDER LIBEXEC SHARE      LIBEXEC: where the services are; SHARE: where openapi.json is
"""
import json
import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "node"))

import daemons  # noqa: E402
import layout  # noqa: E402
import supervisor  # noqa: E402

RUN, STATE = "/run/atoll", "/var/lib/atoll"
SETTINGS = "/etc/default/atoll"
WITNESS_USER = "atoll-witness"
NAME_FILE = f"{STATE}/node-name"  # written by node-name
# After five starts in ten seconds a service pauses, and then atoll-retry@.service starts it again.
START_LIMIT = ["StartLimitIntervalSec=10s", "StartLimitBurst=5", "OnFailure=atoll-retry@%N.service"]
MEMORY_MAX = {"api-gateway": "2G", "site-agent": "2G"}
DESCRIPTIONS = {"config-store": "state and identity", "compute-agent": "virtual machines and containers",
                "storage-agent": "storages and volumes", "sdn-agent": "networks", "watchdog": "feeds the machine's watchdog",
                "ha-lrm": "local high availability agent", "ha-crm": "high availability manager",
                "backup-agent": "backups and replication", "api-gateway": "REST API", "config-fs": "the folder /etc/pve",
                "storage-worker": "storage drivers that need root", "network-apply": "network changes that need root",
                "site-agent": "links to other sites"}
# Services that leave processes behind when they stop: tasks, monitors, dnsmasq, DHCP clients, FUSE servers.
KEEPS_CHILDREN = {"config-store", "compute-agent", "storage-agent", "storage-worker", "sdn-agent", "backup-agent",
                  "network-apply"}
NETWORK = "network.target networking.service"  # ifupdown2 of Debian 12 does not order itself before the target
QUORUM = ["atoll-etcd.service", "atoll-corosync.service", "atoll-qdevice.service"]  # a node needs them to release its locks
# Units that start before a service and stop after it, because the service needs them to shut down cleanly.
AFTER = {"compute-agent": ["libvirtd.service", "lxcfs.service"], "storage-agent": ["atoll-storage-worker.service"],
         "sdn-agent": ["atoll-network-apply.service"], "ha-crm": ["atoll-config-store.service", *QUORUM],
         "config-fs": ["atoll-config-store.service"], "watchdog": ["atoll-softdog.service"],
         "ha-lrm": ["atoll-config-store.service", "atoll-ha-crm.service", "atoll-watchdog.service", *QUORUM]}
# Sandbox settings of the units. compute-agent and storage-worker must mount and create devices.
HARDENING = ["NoNewPrivileges=yes", "ProtectSystem=strict", "ProtectHome=yes", "PrivateTmp=yes", "PrivateDevices=yes",
             "ProtectKernelTunables=yes", "ProtectKernelModules=yes", "ProtectKernelLogs=yes", "ProtectControlGroups=yes",
             "ProtectClock=yes", "ProtectHostname=yes", "RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK",
             "RestrictNamespaces=yes", "RestrictRealtime=yes", "RestrictSUIDSGID=yes", "LockPersonality=yes",
             "MemoryDenyWriteExecute=yes", "SystemCallArchitectures=native", "SystemCallFilter=@system-service"]


def without(*prefixes):
    return [line for line in HARDENING if not line.startswith(prefixes)]


SANDBOX = {
    "api-gateway": [*HARDENING, f"ReadWritePaths={RUN} {STATE}/gateway {STATE}/tasks"],
    "site-agent": [*HARDENING, f"ReadWritePaths={RUN}"],
    # Its setuid helper runs the host's PAM modules, and changes passwords in /etc. setpriv drops this capability.
    "config-store": [*without("NoNewPrivileges", "ProtectSystem", "ProtectHostname", "MemoryDeny"), "ProtectSystem=yes",
                     "SystemCallErrorNumber=EPERM", "CapabilityBoundingSet=CAP_SETPCAP"],
    # The host must see its mount, so it has no setting that makes a mount namespace. setpriv drops these capabilities.
    "config-fs": [*without("Protect", "Private", "RestrictAddressFamilies"), "SystemCallFilter=@mount",
                  "RestrictAddressFamilies=AF_UNIX", "CapabilityBoundingSet=CAP_SYS_ADMIN CAP_SETUID CAP_SETGID CAP_SETPCAP"],
    # It sets the sysctls of links, and sends probes through packet sockets. Its tasks outlive it, so it has no private /tmp.
    "sdn-agent": [*without("ProtectKernelTunables", "RestrictAddressFamilies", "PrivateTmp"),
                  "RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK AF_PACKET", "SystemCallErrorNumber=EPERM",
                  f"ReadWritePaths={RUN} {STATE}/sdn-agent {STATE}/tasks"],
    # ProtectClock would also deny all devices, and thus the volumes.
    "storage-agent": ["NoNewPrivileges=yes", "SystemCallFilter=~@clock", "ProtectKernelModules=yes", "LockPersonality=yes",
                      "MemoryDenyWriteExecute=yes", "SystemCallArchitectures=native"],
    # The host must see its mounts, and its tools load kernel modules.
    "storage-worker": ["SystemCallFilter=~@clock @reboot @swap", "SystemCallErrorNumber=EPERM", "LockPersonality=yes"],
    # It loads kernel modules, and ifup runs the commands of the interfaces file.
    "network-apply": ["SystemCallFilter=~@clock @reboot @swap", "SystemCallErrorNumber=EPERM", "LockPersonality=yes"],
    # A backup store can lie in any folder that the service's user owns. Its tasks outlive it, so it has no private /tmp.
    "backup-agent": [*without("ProtectSystem", "ProtectHome", "PrivateTmp"), "ProtectSystem=full"],
    # Fence agents run in the same sandbox. They need only the network and files in /tmp.
    "ha-crm": [*HARDENING, f"ReadWritePaths={RUN} {STATE}/ha-crm {STATE}/tasks"],
    "ha-lrm": [*without("RestrictRealtime"), f"ReadWritePaths={RUN} {STATE}/ha-lrm {STATE}/tasks"],
    # It may leave a process behind that feeds a device that does not stop.
    "watchdog": [*without("RestrictRealtime", "PrivateDevices", "MemoryDeny", "SystemCallFilter"), f"ReadWritePaths={RUN}",
                 "CapabilityBoundingSet=CAP_SYS_NICE CAP_IPC_LOCK CAP_CHOWN CAP_FOWNER CAP_DAC_OVERRIDE", "KillMode=process"],
    # It cannot load modules, but must read them for the VM of a file restore. ProtectKernelModules would hide them.
    "compute-agent": ["ProtectClock=yes", "CapabilityBoundingSet=~CAP_SYS_MODULE", "SystemCallFilter=~@module",
                      "SystemCallErrorNumber=EPERM", "LockPersonality=yes"],
}

# corosync must be root. It raises its priority and its socket buffers, locks its memory, and gives the shared memory of
# a connection to the client's user. PrivateDevices keeps /dev/shm.
COROSYNC_SANDBOX = [*without("RestrictRealtime", "ProtectControlGroups", "SystemCallFilter"),
                    "SystemCallFilter=@system-service @memlock", "SystemCallErrorNumber=EPERM",
                    "CapabilityBoundingSet=CAP_SYS_NICE CAP_SYS_RESOURCE CAP_IPC_LOCK CAP_NET_ADMIN CAP_CHOWN CAP_FOWNER "
                    "CAP_DAC_OVERRIDE", f"ReadWritePaths=/run /dev/shm {STATE}/config-store -/var/lib/corosync"]

# For scripts that need root only to reach the sockets and files of the services.
SCRIPT_SANDBOX = [*without("PrivateTmp"), "SystemCallErrorNumber=EPERM", "CapabilityBoundingSet=CAP_DAC_OVERRIDE"]


def starts_as_root(service: layout.Service) -> bool:
    return service.user == "root" or service.name == "config-fs"


def launcher(service: layout.Service, libexec: str) -> str:
    """Returns the words before a service's program. config-fs mounts its folder before it becomes its user."""
    if service.name in supervisor.HELPERS:
        # If systemd 252 changed the user, the sandbox would imply NoNewPrivileges, which disables a setuid helper.
        return "!/usr/bin/" + " ".join([*supervisor.privileges(service), ""])
    if service.name != "config-fs":
        return ""
    return " ".join([f"{libexec}/atoll-config-mount", layout.ETC_PVE, *supervisor.privileges(service), ""])


def capabilities(service):
    """Returns the capability lines of a service that is not root. The sets are the same as without systemd."""
    if starts_as_root(service):
        return []
    if service.name in supervisor.HELPERS:
        return ["CapabilityBoundingSet=" + names(supervisor.HELPERS[service.name])]
    caps = names(supervisor.CAPABILITIES.get(service.name, ""))
    return [f"CapabilityBoundingSet={caps}"] + ([f"AmbientCapabilities={caps}"] if caps else [])


def names(text):
    return " ".join("CAP_" + word.removeprefix("+").upper() for word in text.split(",") if word)


def options(service, libexec, share):
    extra = {"api-gateway": ["--openapi", f"{share}/openapi.json", "--web", f"{share}/web"],
             "config-store": ["--pam-helper", f"{libexec}/atoll-pam-helper", "--tasks-dir", STATE]}
    state = layout.state_of(service.name, STATE)
    return " ".join(["--run-dir", RUN, "--state-dir", state, "--node", "${NODE_NAME}", *extra.get(service.name, [])])


def own_options(service):
    """Returns the name of the variable that holds an administrator's extra options for a service."""
    return service.name.upper().replace("-", "_") + "_OPTIONS"


def priority(name):
    """Raises the priority of the services in supervisor.HIGH_PRIORITY, so that busy guests do not delay them."""
    return [f"Nice={supervisor.NICE}", "CPUWeight=1000", "IOWeight=1000"] if name in supervisor.HIGH_PRIORITY else []


def unit(service, libexec, share, associate=False):
    """Returns a service's unit. With associate, it is the gateway of an associate and starts only after the join."""
    after = [NETWORK, *AFTER.get(service.name, [])]
    lines = ["[Unit]", f"Description=Atoll: {DESCRIPTIONS[service.name]}", "Documentation=man:atoll(1)",
             f"After={' '.join(after)} systemd-tmpfiles-setup.service",
             f"ConditionPathExists={STATE}/gateway/directory" if associate else "PartOf=atoll.target"]
    if service.name == "compute-agent":
        lines.append("Wants=libvirtd.service lxcfs.service")  # Debian 12 does not start lxcfs when it installs it
    if service.name == "network-apply":
        lines += ["Wants=atoll-network-restore.service", "After=atoll-network-restore.service"]
    if service.name == "watchdog":
        lines.append("Wants=atoll-softdog.service")
    if service.name == "sdn-agent":
        lines += ["Wants=atoll-firewall.service", "After=atoll-firewall.service"]
    if not associate:
        lines += ["Wants=atoll-node-name.service", "After=atoll-node-name.service"]
    lines += [*START_LIMIT, "", "[Service]", "Type=notify", "NotifyAccess=main", f"EnvironmentFile=-{SETTINGS}",
              *([f"ExecStartPre=+{libexec}/atoll-node-name keep", f"EnvironmentFile=-{NAME_FILE}"] if associate
                else [f"EnvironmentFile={NAME_FILE}"]),
              f"ExecStart={launcher(service, libexec)}{libexec}/atoll-{service.name} {options(service, libexec, share)} "
              f"{'--associate ' if associate else ''}${own_options(service)}",
              "Restart=always", "RestartSec=200ms", "WatchdogSec=30s",
              f"TimeoutStopSec={supervisor.stop_timeout(service.name)}s", "LimitNOFILE=65536", "LimitCORE=0"]
    if launcher(service, libexec):
        lines.append(f"SyslogIdentifier=atoll-{service.name}")
    if service.name == "config-fs":
        lines.append(f"ExecStopPost={libexec}/atoll-config-mount --clean {layout.ETC_PVE}")
    if not starts_as_root(service):
        lines += [f"User={service.user}", f"Group={service.user}", f"SupplementaryGroups={layout.EVENTS_GROUP}"]
    lines += priority(service.name)
    if service.name in MEMORY_MAX:
        lines.append(f"MemoryMax={MEMORY_MAX[service.name]}")
    if service.name in KEEPS_CHILDREN:
        lines += ["KillMode=process", "Delegate=yes"]
    lines += capabilities(service) + SANDBOX[service.name]
    if service.name in layout.ON_DEMAND:
        return "\n".join([*lines, ""])
    return "\n".join([*lines, "", "[Install]", f"WantedBy={'multi-user' if associate else 'atoll'}.target", ""])


def daemon_unit(name, what, command, user):
    lines = ["[Unit]", f"Description=Atoll: {what}", f"After={NETWORK} network-online.target", "Wants=network-online.target",
             "PartOf=atoll.target", "StartLimitIntervalSec=0", "", "[Service]", "Type=exec",
             f"ExecStart={command}", "Restart=always", "RestartSec=1s", "LimitNOFILE=65536", "UMask=0077", *priority(name)]
    if user:
        lines += [f"User={user}", f"Group={user}", "CapabilityBoundingSet=", f"ReadWritePaths={STATE}/config-store",
                  *(line for line in HARDENING if not line.startswith(("MemoryDeny", "RestrictAddress")))]
    else:
        lines += COROSYNC_SANDBOX
    return "\n".join([*lines, ""])


def witness(libexec):
    """Returns the unit of a witness. It runs etcd and corosync-qnetd, which stop with it."""
    program = os.path.join(os.path.dirname(os.path.dirname(libexec)), "bin", "atoll-witness")
    lines = ["[Unit]", "Description=Atoll: witness of a cluster", f"After={NETWORK} network-online.target",
             "Wants=network-online.target", *START_LIMIT, "", "[Service]", "Type=exec",
             f"ExecStart={program} --state-dir /var/lib/atoll-witness --launcher {libexec}/atoll-qdevice serve",
             "Restart=always", "RestartSec=1s", "LimitNOFILE=65536", "UMask=0077", f"User={WITNESS_USER}",
             f"Group={WITNESS_USER}", "CapabilityBoundingSet=", "StateDirectory=atoll-witness", "StateDirectoryMode=0700",
             *(line for line in HARDENING if not line.startswith(("MemoryDeny", "RestrictAddress")))]
    return "\n".join([*lines, "", "[Install]", "WantedBy=multi-user.target", ""])


def guests_unit(description: str, order: list[str], stop: str) -> list[str]:
    after = f"After={service_units()} atoll-etcd.service atoll-corosync.service libvirtd.service virt-guest-shutdown.target"
    return ["[Unit]", f"Description=Atoll: {description}", after, *order, "", "[Service]", "Type=oneshot",
            "RemainAfterExit=yes", f"ExecStop=-{stop}", "TimeoutStopSec=600s", *SCRIPT_SANDBOX,
            f"ReadWritePaths=-{RUN}", ""]


def guests(libexec):
    """Returns the unit that stops first at a host shutdown: it notifies ha-lrm and shuts the guests down in order.
    compute-agent starts them at boot. A restart of the services does not affect this unit."""
    order = ["After=atoll-guests-early.service libvirt-guests.service lxc.service network-online.target remote-fs.target",
             "Wants=atoll-guests-early.service"]
    return "\n".join([*guests_unit("orderly shutdown of guests", order, f"{libexec}/atoll-guests-down"),
                      "[Install]", "WantedBy=multi-user.target", ""])


def early_guests(libexec: str) -> str:
    """Guests may run while atoll-guests.service still waits for other units, and systemd stops no unit that has not started."""
    return "\n".join(guests_unit("orderly shutdown of guests during the boot", [], f"{libexec}/atoll-guests-down --early"))


def node_name(libexec):
    program = os.path.join(os.path.dirname(os.path.dirname(libexec)), "sbin", "atoll-node-name")
    return "\n".join(["[Unit]", "Description=Atoll: name of this node", "Documentation=man:atoll-node-name(8)",
                      "After=network.target systemd-tmpfiles-setup.service", "PartOf=atoll.target", "", "[Service]",
                      "Type=oneshot", "RemainAfterExit=yes", f"EnvironmentFile=-{SETTINGS}", f"ExecStart={program} keep",
                      "TimeoutStartSec=90s", *SCRIPT_SANDBOX, "PrivateTmp=yes", f"ReadWritePaths={STATE}", ""])


def network_restore(libexec: str) -> str:
    """Returns the unit that lets a node boot with its last confirmed interfaces file."""
    return "\n".join(["[Unit]", "Description=Atoll: rollback of an unconfirmed change of the network", "DefaultDependencies=no",
                      "After=local-fs.target", "Before=networking.service network-pre.target shutdown.target",
                      "Wants=network-pre.target", "Conflicts=shutdown.target",
                      f"ConditionPathExists={STATE}/network-apply/interfaces.previous", "", "[Service]", "Type=oneshot",
                      f"ExecStart={libexec}/atoll-network-apply --restore - {RUN} {STATE} /etc/network/interfaces", ""])


def firewall() -> str:
    """Returns the unit that loads the node's last rules before its links come up. The agent's user owns the file.

    systemd-tmpfiles creates the agent's ready file, so the unit must run before it."""
    rules = f"{STATE}/sdn-agent/firewall.nft"
    return "\n".join(["[Unit]", "Description=Atoll: firewall of the node at boot", "DefaultDependencies=no",
                      "After=local-fs.target nftables.service",
                      "Before=networking.service network-pre.target shutdown.target systemd-tmpfiles-setup.service",
                      "Wants=network-pre.target", "Conflicts=shutdown.target", f"ConditionPathExists={rules}",
                      f"ConditionPathExists=!{RUN}/sdn-agent.ready", "", "[Service]", "Type=oneshot",
                      f"ExecStart=/usr/sbin/nft -f {rules}", "User=atoll-sdn", "CapabilityBoundingSet=CAP_NET_ADMIN",
                      "AmbientCapabilities=CAP_NET_ADMIN", "NoNewPrivileges=yes", ""])


def softdog() -> str:
    """Returns the unit that gives a node without a watchdog that of the kernel. udev may still be loading the board's."""
    script = ("udevadm settle --timeout=20; test -e /dev/watchdog || { modprobe softdog && "
              "echo '<5>this node has no watchdog device, so high availability will use softdog'; }")
    return "\n".join(["[Unit]", "Description=Atoll: software watchdog for a node without a device",
                      "After=systemd-modules-load.service systemd-udev-trigger.service",
                      "ConditionPathExists=!/dev/watchdog", "ConditionVirtualization=!container", "", "[Service]",
                      "Type=oneshot", f'ExecStart=-/bin/sh -c "{script}"', "CapabilityBoundingSet=CAP_SYS_MODULE",
                      "NoNewPrivileges=yes", "ProtectSystem=strict", "ProtectHome=yes", ""])


def first_start(libexec):
    return "\n".join(["[Unit]", "Description=Atoll: first storage of this node", "PartOf=atoll.target",
                      "After=atoll-config-store.service atoll-storage-agent.service",
                      f"ConditionPathExists=!{STATE}/first-start-done", "", "[Service]", "Type=oneshot",
                      f"ExecStart={libexec}/atoll-first-start", "TimeoutStartSec=90s", "Restart=on-failure",
                      "RestartSec=30s", ""])


def retry(libexec):
    """The systemd of Debian 12 cannot lengthen RestartSec by itself. Stopping the service also ends the pause."""
    return "\n".join(["[Unit]", "Description=Atoll: pause before the next start of %i", "PartOf=%i.service", "", "[Service]",
                      f"ExecStart={libexec}/atoll-retry %i.service", ""])


def service_units():
    return " ".join(f"atoll-{service.name}.service" for service in layout.RESIDENT)


def target():
    return "\n".join(["[Unit]", "Description=Atoll, all services of this node",
                      f"Wants={service_units()} atoll-first-start.service", "", "[Install]", "WantedBy=multi-user.target", ""])


def maintainer_scripts():
    """path -> text, with the shared functions and the list of services filled in."""
    here = pathlib.Path(__file__).resolve().parent
    functions = (here / "functions.sh").read_text(encoding="utf-8")
    scripts = {}
    for package in ("node", "witness", "associate"):
        for name in ("postinst", "prerm", "postrm", *(["preinst"] if package == "node" else [])):
            text = (here / package / name).read_text(encoding="utf-8").replace("@SERVICES@", service_units())
            scripts[f"control/{package}/{name}"] = text.replace(". ../functions.sh", functions)
    return scripts


def sysusers(users):
    lines = [f"g {layout.EVENTS_GROUP} -"]
    for user in sorted(users - {"root"}):
        lines += [f'u {user} - "Atoll" /nonexistent /usr/sbin/nologin', f"m {user} {layout.EVENTS_GROUP}"]
    return "\n".join([*lines, ""])


def tmpfiles(services):
    """Returns tmpfiles.d lines for these services' folders, with the owners and modes of layout.py."""
    made = []
    others = set(layout.USERS) - services

    def add(kind, path, user, group, mode):
        if not others & set(path.removesuffix(".ready").split("/")):
            made.append(f"{kind} {path} {mode:04o} {user} {group} -")

    def folder(path, user="root", group="root", mode=0o755):
        add("d", path, user, group, mode)

    def file(path, user, mode):
        add("f", path, user, user, mode)

    layout.each_run_path(RUN, folder, file)
    layout.each_state_path(STATE, folder)
    for name in daemons.NAMES:
        folder(f"{STATE}/config-store/{name}", daemons.USER, layout.group_of("config-store"), 0o700)
    return "\n".join([*made, ""])


def polkit():
    """config-store may start and stop etcd, corosync, corosync-qdevice and the services on demand, and nothing else."""
    units = [*QUORUM, *(f"atoll-{name}.service" for name in layout.ON_DEMAND)]
    return ('polkit.addRule(function(action, subject) {\n'
            f'    var units = {json.dumps(units)};\n'
            f'    if (action.id == "org.freedesktop.systemd1.manage-units" && subject.user == "{daemons.USER}" &&\n'
            '        units.indexOf(action.lookup("unit")) >= 0)\n'
            '        return polkit.Result.YES;\n'
            '});\n')


def main():
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    folder, libexec, share = sys.argv[1:]
    base = f"{STATE}/config-store"
    gateway = next(s for s in layout.SERVICES if s.name == "api-gateway")
    files = {"atoll.target": target(), "atoll.sysusers": sysusers(set(layout.USERS.values())),
             "atoll-witness.sysusers": f'u {WITNESS_USER} - "Atoll" /nonexistent /usr/sbin/nologin\n',
             "atoll-associate.sysusers": sysusers({gateway.user}),
             "atoll-associate.service": unit(gateway, libexec, share, associate=True),
             "atoll-associate.tmpfiles": tmpfiles({gateway.name}),
             "atoll.tmpfiles": tmpfiles(set(layout.USERS)), "atoll.rules": polkit(), "atoll-guests.service": guests(libexec),
             "atoll-guests-early.service": early_guests(libexec),
             "atoll-etcd.service": daemon_unit("etcd", "replicated state of the cluster",
                                               f"/usr/bin/etcd --config-file {base}/etcd/etcd.yml", daemons.USER),
             "atoll-corosync.service": daemon_unit("corosync", "membership and quorum of the cluster",
                                                   f"/usr/sbin/corosync -f -c {base}/corosync/corosync.conf", None),
             "atoll-qdevice.service": daemon_unit("qdevice", "the witness's vote in corosync",
                                                  f"{libexec}/atoll-qdevice qdevice {base}/etcd {base}/qdevice", daemons.USER),
             "atoll-witness.service": witness(libexec), "atoll-retry@.service": retry(libexec),
             "atoll-node-name.service": node_name(libexec), "atoll-first-start.service": first_start(libexec),
             "atoll-network-restore.service": network_restore(libexec), "atoll-firewall.service": firewall(),
             "atoll-softdog.service": softdog(), **maintainer_scripts()}
    files |= {f"atoll-{s.name}.service": unit(s, libexec, share) for s in layout.SERVICES}
    for name, text in files.items():
        os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
        with open(os.path.join(folder, name), "w", encoding="utf-8") as out:
            out.write(text)
        if name.startswith("control/"):
            os.chmod(os.path.join(folder, name), 0o755)


if __name__ == "__main__":
    main()
