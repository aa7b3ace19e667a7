"""The layout of a node: folders, users and the permitted callers of each service."""
import fcntl
import grp
import os
import pwd
import shutil
import subprocess

TOP = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
CALLERS_FILE = os.path.join(TOP, "deploy", "bus-callers.txt")
EVENTS_GROUP = "atoll"
ETC_PVE = "/etc/pve"


class Service:
    """One line of bus-callers.txt."""

    def __init__(self, name, user, callers):
        self.name = name
        self.user = user
        self.callers = callers


def read_services():
    services = []
    with open(CALLERS_FILE, encoding="utf-8") as lines:
        for line in lines:
            words = line.split("#")[0].split()
            if words:
                services.append(Service(words[0], words[1], words[2:]))
    return services


PROGRAMS = read_services()
WORKERS = ("fleet-agent", "site-worker")  # config-store runs these through atoll-worker-launch; they have no unit
SERVICES = [service for service in PROGRAMS if service.name not in WORKERS]
ON_DEMAND = ("site-agent",)  # config-store starts and stops these
RESIDENT = [service for service in SERVICES if service.name not in ON_DEMAND]
USERS = {service.name: service.user for service in PROGRAMS}


def group_of(caller):
    """Returns the Unix group of a caller's processes; root for cli."""
    user = USERS.get(caller, "root")
    return "root" if user == "root" else user


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def make_users():
    """Creates the missing system users and groups of the services. Returns their names."""
    folder = os.open("/etc", os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(folder, fcntl.LOCK_EX)  # two nodes may start at once on a new machine
        return add_missing_users()
    finally:
        os.close(folder)


def add_missing_users() -> list[str]:
    made = []
    try:
        grp.getgrnam(EVENTS_GROUP)
    except KeyError:
        run("groupadd", "--system", EVENTS_GROUP)
        made.append(EVENTS_GROUP)
    for user in sorted({u for u in USERS.values() if u != "root"}):
        try:
            pwd.getpwnam(user)
        except KeyError:
            run("useradd", "--system", "--user-group", "--groups", EVENTS_GROUP, "--no-create-home", "--home-dir",
                "/nonexistent", "--shell", "/usr/sbin/nologin", user)
            made.append(user)
    return made


def make_folder(path, user="root", group="root", mode=0o755):
    os.makedirs(path, exist_ok=True)
    os.chown(path, pwd.getpwnam(user).pw_uid, grp.getgrnam(group).gr_gid)
    os.chmod(path, mode)


def own(path, user, mode):
    os.chown(path, pwd.getpwnam(user).pw_uid, pwd.getpwnam(user).pw_gid)
    os.chmod(path, mode)


def make_file(path, user, mode):
    """Creates the file if it is missing, and sets its owner and mode."""
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW, mode))
    own(path, user, mode)


def each_run_path(run_dir, folder, file):
    """Calls folder(path, user, group, mode) or file(path, user, mode) for each entry of RUN. A process may call a
    service if it can open RUN/bus/SERVICE/CALLER."""
    folder(run_dir)
    folder(os.path.join(run_dir, "bus"))
    folder(os.path.join(run_dir, "stream"))
    for service in SERVICES:
        base = os.path.join(run_dir, "bus", service.name)
        folder(base)
        folder(os.path.join(base, "events"), service.user, EVENTS_GROUP, 0o750)
        for caller in service.callers:
            folder(os.path.join(base, caller), service.user, group_of(caller), 0o750)
        file(os.path.join(run_dir, service.name + ".ready"), service.user, 0o644)
    folder(os.path.join(run_dir, "stream", "storage-agent"), "atoll-storage", "atoll-gateway", 0o2750)
    folder(os.path.join(run_dir, "stream", "compute-agent"), "root", "atoll-gateway", 0o2750)
    folder(os.path.join(run_dir, "stream", "site-agent"), "atoll-site", "atoll-gateway", 0o2750)
    for service in PROGRAMS:
        folder(os.path.join(run_dir, service.name), service.user, group_of(service.name), 0o755)


# The private state folder of each service.
STATE_FOLDERS = {"config-store": "config-store", "api-gateway": "gateway", "storage-agent": "storage-agent",
                 "sdn-agent": "sdn-agent", "compute-agent": "compute-agent", "watchdog": "watchdog", "ha-lrm": "ha-lrm",
                 "ha-crm": "ha-crm", "backup-agent": "backup-agent", "storage-worker": "storage-worker",
                 "network-apply": "network-apply", "config-fs": "config-fs", "site-agent": "site-agent"}


def each_state_path(state_dir, folder):
    folder(state_dir)
    folder(os.path.join(state_dir, "tasks"))
    folder(os.path.join(state_dir, "log"))
    for service in SERVICES:
        group = group_of(service.name)
        folder(os.path.join(state_dir, STATE_FOLDERS[service.name]), service.user, group, 0o750)
        folder(os.path.join(state_dir, "tasks", service.name), service.user, group, 0o755)


def make_run_dir(run_dir):
    each_run_path(run_dir, make_folder, make_file)


def make_state_dir(state_dir):
    each_state_path(state_dir, make_folder)


def state_of(service, state_dir):
    """Returns a service's --state-dir. config-store gets its private folder."""
    return os.path.join(state_dir, "config-store") if service == "config-store" else state_dir


def pam_helper(state_dir):
    return os.path.join(state_dir, "libexec", "atoll-pam-helper")


def install_setuid_programs(bin_dir: str, state_dir: str) -> None:
    """Installs them for config-store's group only. They cannot be in /run, which is mounted nosuid."""
    folder = os.path.dirname(pam_helper(state_dir))
    for name in ("atoll-pam-helper", "atoll-worker-launch"):
        source, part = os.path.join(bin_dir, name), os.path.join(folder, name + ".part")
        if not os.path.exists(source):
            continue
        make_folder(folder)
        shutil.copyfile(source, part)
        os.chown(part, 0, grp.getgrnam(group_of("config-store")).gr_gid)
        os.chmod(part, 0o4750)
        os.replace(part, os.path.join(folder, name))
