"""Writes a node's runit service folders, and inspects and controls the services."""
import os
import shlex
import stat
import time

from layout import SERVICES, state_of


def write_script(path, text):
    """Replaces a script atomically, because runsv may start it at any time."""
    part = path + ".part"
    with open(part, "w", encoding="utf-8") as out:
        out.write(text)
    os.chmod(part, 0o755)
    os.replace(part, path)


# Enough descriptors for a gateway with thousands of connections, or the hard limit if that is lower.
LIMITS = 'ulimit -c 0\nulimit -n 65536 2>/dev/null || ulimit -n "$(ulimit -H -n)"\n'


# runsv sends SIGCONT shortly after SIGTERM. If that signal reaches a program while LeakSanitizer stops its threads, it
# cancels the stop, and the program never exits. So runsv runs these scripts first; a failure lets it send its signal.
# "t" pauses a service that is going down, so that it sees SIGTERM only after SIGCONT. "c" drops the SIGCONT of `sv restart`.
CONTROL = {"t": 'case $state in *want*) read -r pid <supervise/pid && kill -STOP "$pid" ;; esac\nexit 1\n',
           "c": 'case $state in *paused*) exit 1 ;; esac\n'}


def write_control(folder: str) -> None:
    os.makedirs(os.path.join(folder, "control"), exist_ok=True)
    for command, script in CONTROL.items():
        write_script(os.path.join(folder, "control", command), f"#!/bin/sh\nread -r state <supervise/stat\n{script}")


def write_service(folder, comment, command, log_dir):
    """One runit service with its own log (svlogd: at most 10 files of 1 MB)."""
    os.makedirs(os.path.join(folder, "log"), exist_ok=True)
    os.makedirs(log_dir, exist_ok=True)
    line = " ".join(shlex.quote(word) for word in command)
    write_script(os.path.join(folder, "run"), f"#!/bin/sh\n# {comment}\nexec 2>&1 </dev/null\n{LIMITS}exec {line}\n")
    write_script(os.path.join(folder, "log", "run"), f"#!/bin/sh\nexec svlogd -tt {shlex.quote(log_dir)}\n")


# Capabilities of the services. sdn-agent creates bridges and starts dnsmasq, and ha-lrm raises its own priority.
CAPABILITIES = {
    "ha-lrm": "+sys_nice",
    "sdn-agent": "+net_admin,+net_bind_service,+net_raw",
}

# A lock renewal passes through these programs. Busy guests must not delay it, because a node that cannot renew its lock
# is reset. corosync raises its own priority.
HIGH_PRIORITY = ("config-store", "ha-lrm", "ha-crm", "watchdog", "etcd")
NICE = -15


def priority(name):
    """Returns the command prefix that raises a program's priority, if it needs one."""
    return ["nice", "-n", str(NICE)] if name in HIGH_PRIORITY else []


def stop_timeout(name: str) -> int:
    """In seconds. ha-lrm waits for the manager to freeze its resources, and for migrating guests."""
    return 330 if name == "ha-lrm" else 15


# The capability limit of config-store's setuid programs. They need chown because a password change writes a new
# shadow file, which belongs to the group shadow, and because a worker gets the folder of its task.
HELPERS = {"config-store": "+setuid,+setgid,+audit_write,+dac_read_search,+chown"}


def privileges(service):
    """The command prefix that drops to a service's user."""
    if service.user == "root":
        return []
    caps = CAPABILITIES.get(service.name)
    prefix = ["setpriv", f"--reuid={service.user}", f"--regid={service.user}", "--init-groups"]
    if service.name in HELPERS:
        return [*prefix, "--inh-caps=-all", f"--bounding-set=-all,{HELPERS[service.name]}"]
    prefix.append("--no-new-privs")
    if caps:
        return [*prefix, f"--inh-caps=-all,{caps}", f"--ambient-caps=-all,{caps}", f"--bounding-set=-all,{caps}"]
    return [*prefix, "--inh-caps=-all", "--bounding-set=-all"]


def write_services(node):
    for service in SERVICES:
        program = os.path.join(node.bin_dir, "atoll-" + service.name)
        command = [*priority(service.name), *privileges(service), program, "--run-dir", node.run_dir,
                   "--state-dir", state_of(service.name, node.state_dir), "--node", node.name, *node.options_of(service.name)]
        name = "atoll-" + service.name
        if service.name == "config-fs":
            command = [*node.mount_command(), *command]
        write_service(os.path.join(node.service_dir, name), f"{name}, as {service.user}", command,
                      os.path.join(node.log_dir, name))
        write_control(os.path.join(node.service_dir, name))
    write_script(os.path.join(node.service_dir, "atoll-config-fs", "finish"),
                 f"#!/bin/sh\nexec {shlex.join(node.unmount_command())}\n")


def read_pid(service_dir, name):
    """Returns the pid in runsv's pid namespace, or None if the service is down."""
    try:
        with open(os.path.join(service_dir, name, "supervise", "pid"), encoding="utf-8") as text:
            return int(text.read().strip() or 0) or None
    except (OSError, ValueError):
        return None


def is_enabled(service_dir, name):
    """Returns whether the service is running or should be. Byte 17 of runsv's 20-byte status is the desired state."""
    try:
        with open(os.path.join(service_dir, name, "supervise", "status"), "rb") as data:
            status = data.read(20)
    except OSError:
        return False
    return len(status) >= 18 and (status[17:18] == b"u" or status[12:16] != b"\0\0\0\0")


def ready_pid(run_dir, service):
    try:
        with open(os.path.join(run_dir, service + ".ready"), encoding="utf-8") as text:
            return int(text.read().strip() or 0) or None
    except (OSError, ValueError):
        return None


def control(service_dir, name, command):
    """Sends a command like `sv`, without waiting: "d" down, "u" up, "t" SIGTERM, "k" SIGKILL, "x" exit."""
    path = os.path.join(service_dir, name, "supervise", "control")
    try:
        fifo = os.open(path, os.O_WRONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return False
    try:
        if not stat.S_ISFIFO(os.fstat(fifo).st_mode):
            return False
        os.write(fifo, command.encode())
    except OSError:
        return False
    finally:
        os.close(fifo)
    return True


def wait_until(seconds, test, step=None):
    """Returns the first true result of test(), or its last result at the timeout.

    Without a step, the pause grows with the wait, so that the polls leave the processor to the awaited work."""
    begin = time.monotonic()
    while True:
        value = test()
        waited = time.monotonic() - begin
        if value or waited > seconds:
            return value
        time.sleep(min(0.02 + waited / 20, 0.3, seconds - waited) if step is None else step)
