"""Supervises etcd, corosync and corosync-qdevice like the services. They stay down until config-store starts them
(docs/internals/decisions/0010, 0013)."""
import os

import layout
import supervisor

USER = "atoll-config"
NAMES = ("etcd", "corosync", "qdevice")
QDEVICE = os.path.join(layout.TOP, "deploy", "node", "qdevice.sh")


def folders(node):
    """Creates the folders in which config-store writes the daemons' files."""
    base = os.path.join(node.state_dir, "config-store")
    group = layout.group_of("config-store")
    for name in NAMES:
        layout.make_folder(os.path.join(base, name), USER, group, 0o700)
    return base


def write(node):
    base = folders(node)
    as_user = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups", "--no-new-privs", "--inh-caps=-all",
               "--bounding-set=-all"]
    etcd = [*supervisor.priority("etcd"), *as_user, "etcd", "--config-file", os.path.join(base, "etcd", "etcd.yml")]
    qdevice = [*as_user, QDEVICE, "qdevice", os.path.join(base, "etcd"), os.path.join(base, "qdevice")]
    corosync = ["corosync", "-f", "-c", os.path.join(base, "corosync", "corosync.conf")]
    if node.isolated:  # its pid file has a fixed path in /run
        corosync = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs tmpfs /run && exec "$@"', "sh", *corosync]
    write_daemon(node, "etcd", "replicated state of the cluster", etcd)
    write_daemon(node, "corosync", "membership and quorum of the cluster", corosync)
    write_daemon(node, "qdevice", "the witness's vote in corosync", qdevice)
    for name in layout.ON_DEMAND:
        leave_to_config_store(os.path.join(node.service_dir, "atoll-" + name))


def write_daemon(node, name, comment, command):
    folder = os.path.join(node.service_dir, name)
    supervisor.write_service(folder, comment, command, os.path.join(node.log_dir, name))
    leave_to_config_store(folder)


def leave_to_config_store(folder: str) -> None:
    with open(os.path.join(folder, "down"), "w", encoding="utf-8"):
        pass
    grant_control(os.path.join(folder, "supervise"))


def grant_control(folder):
    """Lets config-store start and stop the daemon: creates the control pipes for it, and runsv reuses them."""
    layout.make_folder(folder, "root", layout.group_of("config-store"), 0o750)
    for name in ("control", "ok"):
        path = os.path.join(folder, name)
        if not os.path.exists(path):
            os.mkfifo(path, 0o600)
        layout.own(path, USER, 0o600)
