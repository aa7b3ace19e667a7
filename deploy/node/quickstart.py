"""deploy/quickstart: a node, a storage, a virtual machine and a container, all through REST."""
import argparse
import contextlib
import json
import os
import shlex
import shutil
import socket
import subprocess
import sys
import time

import certs
import envfile
import guests
import layout
import systemd
from node import Node, NodeError, new_password
from rest import ApiError, Rest, TaskError
from steps import Steps, explain

USER = "admin@pve"
TOKEN_NAME = "quickstart"
BUILD = os.path.join(layout.TOP, "build")
ENV_FILE = os.path.join(BUILD, "quickstart.env")
PACKAGE_DIRS = ("/run/atoll", "/var/lib/atoll")  # where the package's units expect everything


def parse():
    about = "Starts Atoll on this machine with a virtual machine (100) and a container (101). Run it again at any time."
    parser = argparse.ArgumentParser(prog="deploy/quickstart", description=about)
    what = parser.add_mutually_exclusive_group()
    what.add_argument("--down", action="store_true", help="stop everything and undo the changes to this machine")
    what.add_argument("--status", action="store_true", help="list the services with pid and health")
    parser.add_argument("--json", action="store_true", help="with --status: as JSON")
    parser.add_argument("--accel", choices=("auto", "kvm", "tcg"), default="auto",
                        help="accelerator for virtual machines (default: auto, which tests KVM)")
    parser.add_argument("--netns", action="store_true", default=None,
                        help="run in separate namespaces (default if CI=true)")
    parser.add_argument("--no-netns", dest="netns", action="store_false", help="run on the host even when CI=true")
    parser.add_argument("--purge", action="store_true", help="with --down: also remove the state folder and all guests")
    parser.add_argument("--run-dir", default=PACKAGE_DIRS[0], help=f"default {PACKAGE_DIRS[0]}")
    parser.add_argument("--state-dir", default=PACKAGE_DIRS[1], help=f"default {PACKAGE_DIRS[1]}")
    parser.add_argument("--preset", default="release", help="which build to run (default release)")
    parser.add_argument("--build-dir", help="use the programs in this folder instead of building")
    parser.add_argument("--env-file", default=ENV_FILE, help="file that receives the URL and credentials for clients")
    parser.add_argument("--port", type=int, default=8006, help="port of the API (default 8006)")
    return parser.parse_args()


def node_name(state_dir, verb):
    """Runs the package's atoll-node-name: the node keeps its name when the host is renamed."""
    done = subprocess.run([os.path.join(layout.TOP, "deploy", "package", "node-name"), "--state-dir", state_dir, verb],
                          capture_output=True, text=True, timeout=60, check=False)
    if done.returncode != 0:
        raise NodeError("find the node's name", done.stderr.strip(), "fix this error and run this again")
    return done.stdout.strip()


def make_node(options):
    isolated = options.netns if options.netns is not None else os.environ.get("CI") == "true"
    build_dir = os.path.realpath(options.build_dir) if options.build_dir else os.path.join(BUILD, options.preset)
    node = Node(build_dir, options.run_dir, options.state_dir, isolated=isolated,
                accel=options.accel, port=options.port)
    if systemd.runs() and not isolated and not node.running() and (options.run_dir, options.state_dir) == PACKAGE_DIRS:
        node = systemd.SystemdNode(build_dir, *PACKAGE_DIRS, accel=options.accel, port=options.port)
    node.should_build, node.env_file = options.build_dir is None, os.path.abspath(options.env_file)
    with contextlib.suppress(NodeError):  # start_node reports it; --down and --status work without the name
        node.name = node_name(options.state_dir, "show")
    saved = node.saved() if node.init_pid() else None
    if saved:  # a running node's settings override the options
        node.isolated, node.name, node.build_dir = saved["isolated"], saved["name"], saved["build_dir"]
        node.bin_dir, node.port = os.path.join(node.build_dir, "bin"), saved["port"]
        node.state_dir, node.accel = saved["state_dir"], saved["accel"]
        node.log_dir = os.path.join(node.state_dir, "log")
    return node


# --- status and down ---

def show_status(node, as_json):
    running = node.running()
    rows = node.services() if running else []
    good = running and all(row["health"] == "ok" for row in rows)
    if as_json:
        print(json.dumps({"node": node.name, "running": running, "healthy": good, "url": node.url if running else None,
                          "isolated": node.isolated, "services": rows}, indent=2))
    elif not running:
        print("Atoll is not running here. Start it: deploy/quickstart")
    else:
        print(f"node {node.name} at {node.url}" + (" (in separate namespaces)" if node.isolated else ""))
        for row in rows:
            print(f"  {row['name']:22} {row['pid'] or '-':>8}  {row['health']}")
    return 0 if good else 3


def shut_down(node, options):
    steps = Steps(2)
    steps.start("Stopping the guests")
    try:
        steps.done(guests.stop_all(api(node), node, steps) if node.running() else "not running")
    except (ApiError, TaskError, OSError) as error:
        steps.done(f"the API call failed ({error}); they will stop with the node")
    steps.start("Stopping the node")
    try:
        steps.done("nothing left behind" if node.down(progress=steps.progress) else "nothing to stop")
    except NodeError as error:
        steps.failed(*explain(error, node))
        return 1
    if options.purge:
        shutil.rmtree(options.state_dir, ignore_errors=True)
        for path in (node.env_file, ca_file(node)):
            if os.path.exists(path):
                os.unlink(path)
    return 0


# --- up ---

def ca_file(node):
    """Returns the path of the CA certificate, next to the environment file."""
    return os.path.join(os.path.dirname(node.env_file), "quickstart-ca.pem")


def api(node, token=True):
    if node.isolated and not has_link(node):  # the request would leave by the default route
        raise OSError(f"the link {node.link} to the node is gone")
    saved = envfile.read(node.env_file)
    return Rest(node.url, saved.get("ATOLL_CACERT"), saved.get("ATOLL_TOKEN") if token else None)


def build_release(node, steps):
    """Configures and builds; shows Ninja's count as progress."""
    if not node.should_build:
        return f"using the existing build in {node.build_dir}"
    preset = os.path.basename(node.build_dir)
    done = subprocess.run(["cmake", "--preset", preset, "-B", node.build_dir], cwd=layout.TOP, capture_output=True,
                          check=False)
    if done.returncode != 0:
        raise NodeError("configure the build", done.stderr.decode(errors="replace").strip()[-1500:],
                        "install the build dependencies: tools/install-packages.sh build")
    log = os.path.join(node.build_dir, "quickstart-build.log")
    with open(log, "w", encoding="utf-8") as out:
        child = subprocess.Popen(["ninja", "-C", node.build_dir, "programs"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                 text=True, env={**os.environ, "NINJA_STATUS": "[%f/%t] "})
        for line in child.stdout:
            out.write(line)
            if line.startswith("["):
                steps.progress("compiling " + line.split("]")[0].strip("["))
    if child.wait() != 0:
        with open(log, encoding="utf-8") as text:
            tail = [line for line in text.read().splitlines() if "error" in line or "FAILED" in line][-10:]
        raise NodeError("compile", "\n".join(tail) or f"exit code {child.returncode}", f"full log: {log}")
    return f"{node.build_dir}"


def has_link(node: Node) -> bool:
    return node.link in (name for _, name in socket.if_nameindex())


def check_link_is_free(node: Node) -> None:
    """The link disappears shortly after its node, so a link that stays belongs to another node."""
    end = time.monotonic() + 10
    while node.isolated and not node.running() and has_link(node):
        if time.monotonic() > end:
            raise NodeError("start the node", f"another node uses the link {node.link}", "stop that node with --down")
        time.sleep(0.1)


def start_node(node, _steps):
    check_link_is_free(node)
    node.prepare()
    node_name(node.state_dir, "keep")
    ca = certs.make(node.state_dir, node.name, [node.address])
    shutil.copyfile(ca, ca_file(node))
    started = node.up()
    node.wait_ready(60)
    wait_for_api(node)
    is_hidden = not node.isolated and not os.path.ismount(node.mount_point)
    return (("started" if started else "already running") + f", {len(node.services())} services, {node.url}" +
            (f"; this shell does not see {node.mount_point}, so do not write there" if is_hidden else ""))


def wait_for_api(node, seconds=30):
    """Waits until the gateway and config-store answer."""
    rest = Rest(node.url, ca_file(node))
    end = time.monotonic() + seconds
    while True:
        try:
            rest.get("/access/domains")
            return
        except (OSError, ApiError) as error:
            if time.monotonic() > end:
                raise NodeError("reach the API", f"{node.url} does not answer: {error}",
                                f"its log:\n{node.log_tail('atoll-api-gateway')}") from error
        time.sleep(0.1)


def make_admin(node, _steps):
    """Creates the user and the token unless they already work. Passes the password on standard input."""
    ca = ca_file(node)
    saved = envfile.read(node.env_file)
    password = saved.get("ATOLL_PASSWORD") or new_password()
    rest = Rest(node.url, ca)
    try:
        rest.login(USER, password)
    except ApiError:
        command = node.enter(node.program("atoll"), "identity", "password", "set", "--userid", USER,
                             "--password", "-", "--create", "1", "--administrator", "1", "--run-dir", node.run_dir)
        local = {name: value for name, value in os.environ.items() if name not in ("ATOLL_HOST", "ATOLL_NODE")}
        done = subprocess.run(command, input=password + "\n", text=True, capture_output=True, check=False, env=local)
        if done.returncode != 0:
            raise NodeError("set the administrator's password", (done.stderr or done.stdout).strip(),
                            f"its log:\n{node.log_tail('atoll-config-store')}")
        rest.login(USER, password)
    token = saved.get("ATOLL_TOKEN")
    if not token or not token_works(node, ca, token):
        path = f"/access/users/{USER}/token/{TOKEN_NAME}"
        try:
            rest.delete(path)
        except ApiError:
            pass  # the token did not exist
        token = f"{USER}!{TOKEN_NAME}=" + rest.post(path, privsep=0, comment="made by the quickstart")["value"]
    host = node.address if node.port == 8006 else f"{node.address}:{node.port}"
    envfile.write(node.env_file, {"ATOLL_URL": node.url, "ATOLL_HOST": host, "ATOLL_NODE": node.name, "ATOLL_USER": USER,
                                  "ATOLL_PASSWORD": password, "ATOLL_TOKEN": token, "ATOLL_CACERT": ca,
                                  "ATOLL_RUN_DIR": node.run_dir, "ATOLL_STATE_DIR": node.state_dir})
    return f"{USER} and a token, in {shlex.quote(os.path.relpath(node.env_file, layout.TOP))}"


def token_works(node, ca, token):
    try:
        Rest(node.url, ca, token).get("/version")
        return True
    except ApiError:
        return False


def show_end(node, rest):
    env = envfile.read(node.env_file)
    print("\n" + guests.table(guests.settled_rows(rest, node)))
    atoll = node.program("atoll")
    atoll = os.path.relpath(atoll, layout.TOP) if atoll.startswith(layout.TOP) else "atoll"
    is_default = (node.run_dir, node.state_dir) == PACKAGE_DIRS
    folders = [] if is_default else ["--run-dir", node.run_dir, "--state-dir", node.state_dir]
    print(f"""
Try next (the first line sets the variables for the others):
  set -a; . {shlex.quote(os.path.relpath(node.env_file, layout.TOP))}; set +a
  {atoll} cluster resource list
  {atoll} vm agent interface list {guests.VM}
  {atoll} ct shutdown {guests.CT} && {atoll} ct start {guests.CT}
  curl --cacert "$ATOLL_CACERT" -H "Authorization: PVEAPIToken=$ATOLL_TOKEN" "$ATOLL_URL/api2/json/nodes"
To stop everything: {shlex.join(["./deploy/quickstart", "--down", *folders])}

Open the web page and log in. docs/guides/web.md explains how to make a browser trust the node's certificate.
  user      {env['ATOLL_USER']}
  password  {env['ATOLL_PASSWORD']}
  URL       {env['ATOLL_URL']}""")


def bring_up(node):
    plan = [("Building Atoll", build_release), ("Making the guest disk and the container template", guests.make_images),
            ("Starting the node", start_node), ("Setting up the administrator", make_admin)]
    through_rest = [("Creating storage 'local'", guests.make_storage),
                    ("Uploading the guest disk", guests.upload_disk),
                    ("Uploading the container template", guests.upload_template),
                    (f"Creating virtual machine {guests.VM}", guests.create_vm),
                    (f"Creating container {guests.CT}", guests.create_ct),
                    (f"Starting virtual machine {guests.VM} and container {guests.CT}", guests.start_both),
                    (f"Waiting for the guest agent of {guests.VM} and for {guests.CT}", guests.wait_both)]
    steps = Steps(len(plan) + len(through_rest))
    try:
        for title, work in plan:
            steps.start(title)
            steps.done(work(node, steps))
        rest = api(node)
        for title, work in through_rest:
            steps.start(title)
            steps.done(work(rest, node, steps))
    except (NodeError, ApiError, TaskError, subprocess.SubprocessError, OSError, KeyError, ValueError) as error:
        steps.failed(*explain(error, node))
        return 1
    show_end(node, rest)
    return 0


def main():
    options = parse()
    node = make_node(options)
    if options.status:
        return show_status(node, options.json)
    if options.down:
        return shut_down(node, options)
    os.makedirs(BUILD, exist_ok=True)
    return bring_up(node)


if __name__ == "__main__":
    try:
        code = main()
        sys.stdout.flush()
        sys.exit(code)
    except BrokenPipeError:  # the reader closed the pipe
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        sys.exit(141)
    except KeyboardInterrupt:
        print("\nInterrupted. Run it again to continue, or deploy/quickstart --down to clean up.")
        sys.exit(130)
