"""Stands in for the nodes of Kubernetes, in the network namespace of the test.

The guests are small VMs whose /bin/bash sends each step here. kubeadm's init, join and upgrade, and the kubelets, are
imitated. The other steps run as they are, against a real API server and one real member of etcd for each control node."""
import base64
import io
import json
import os
import shlex
import shutil
import socketserver
import subprocess
import tarfile
import tempfile
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path

from . import debian
from .commands import run
from .deploy import guests
from .kubernetes import NEW, program
from .namespaces import isolate
from .wait import wait_for

ADDRESS, API_ADDRESS = "192.0.2.53", "10.30.0.254"
REAL_STEPS = ("status", "invite", "keys", "await", "label", "drain", "uncordon", "forget", "kubeconfig", "save", "renew",
              "volumes", "unchanged")
BASH = f"""#!/bin/sh
cat >/tmp/$$
until wget -qO /tmp/$$.sh --post-file /tmp/$$ "http://{ADDRESS}/$(hostname)/$2" 2>/dev/null; do sleep 1; done
. /tmp/$$.sh
"""
MANIFEST = b"{apiVersion: v1, kind: Namespace, metadata: {name: csi-proxmox}}"


def enter() -> None:
    """kubeadm needs a default route. This one leads nowhere."""
    isolate("--net", setup=f"ip address add {API_ADDRESS}/32 dev lo; ip link add outside up type bridge\n"
            f"ip address add {ADDRESS}/32 dev outside; ip route add default dev outside")


class Step(BaseHTTPRequestHandler):
    server: "FakeNodes"

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n---\n" + MANIFEST)

    def do_POST(self) -> None:
        _, guest, step = self.path.split("/")
        try:
            output = self.server.run_step(guest, step, self.rfile.read(int(self.headers["Content-Length"])).decode())
            answer = f"printf %s {shlex.quote(output)}"
        except (AssertionError, OSError, subprocess.SubprocessError, tarfile.TarError) as error:
            answer = f"echo {shlex.quote(str(error))} >&2; exit 1"
        self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{answer}".encode())


class FakeNodes(socketserver.ThreadingTCPServer):
    daemon_threads = True
    allow_reuse_address = True

    def __init__(self) -> None:
        super().__init__((ADDRESS, 80), Step)
        self.folder = Path(tempfile.mkdtemp(prefix="atoll-kubernetes-"))
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.steps: list[str] = []  # "STEP NODE"
        self.faults: dict[str, str] = {}  # the error output of such steps
        self.secrets: list[str] = []
        self.proxies: dict[str, str] = {}  # the last one that each node has got
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()
        for name in list(self.processes):
            self.kill(name)
        shutil.rmtree(self.folder)

    def kill(self, name: str) -> None:
        if process := self.processes.pop(name, None):
            process.kill()
            process.wait()

    def start(self, name: str, *command: str) -> None:
        self.kill(name)
        with open(self.folder / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)

    def make_disk(self) -> str:
        raw, disk, script = self.folder / "disk.raw", self.folder / "node.qcow2", self.folder / "bash"
        script.write_text(BASH)
        script.chmod(0o755)
        run("qemu-img", "convert", guests.DISK, str(raw))
        second_partition = int.from_bytes(raw.read_bytes()[470:474], "little") * 512
        run("debugfs", "-w", "-R", f"write {script} /bin/bash", f"{raw}?offset={second_partition}")
        run("qemu-img", "convert", "-O", "qcow2", str(raw), str(disk))
        return str(disk)

    def shell(self, script: str, step: str = "", guest: str = "1") -> str:
        environment = {"PATH": f"{program(NEW, 'kubectl').parent}:{os.environ['PATH']}", "HOME": str(self.folder),
                       "KUBECONFIG": str(self.folder / "admin.conf"), "endpoint": f"http://127.0.1.{guest[-1]}:2379"}
        done = subprocess.run(["bash", "-es", step], input=script, env=environment, cwd=self.folder, text=True,
                              capture_output=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def start_etcd(self, name: str, vmid: str, members: str = "") -> None:
        url = f"http://127.0.1.{name[-1]}"
        self.start(name, f"{debian.unpack(13, 'etcd-server')}/usr/bin/etcd", f"--name={name}", f"--data-dir=etcd-{vmid}",
                   f"--listen-client-urls={url}:2379", f"--advertise-client-urls={url}:2379", "--unsafe-no-fsync",
                   f"--listen-peer-urls={url}:2380", f"--initial-advertise-peer-urls={url}:2380",
                   f"--initial-cluster={members or f'{name}={url}:2380'}",
                   f"--initial-cluster-state={'existing' if members else 'new'}")

    def init(self, name: str, vmid: str) -> None:
        """The first certificates last a month, so that they are due for renewal."""
        (self.folder / "init.yaml").write_text(
            f"apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: {NEW}\n"
            f"controlPlaneEndpoint: {API_ADDRESS}\ncertificatesDir: {self.folder}/pki\ncertificateValidityPeriod: 720h\n"
            "encryptionAlgorithm: ECDSA-P256\n")
        self.shell("""kubeadm init phase certs all --config init.yaml
            kubeadm init phase kubeconfig super-admin --config init.yaml --kubeconfig-dir .; mv super-admin.conf admin.conf
            mkdir manifests; echo '  labels:' | tee manifests/kube-{apiserver,controller-manager,scheduler}.yaml""")
        self.start_etcd(name, vmid)
        self.start("api", str(program(NEW, "kube-apiserver")),
                   "--etcd-servers=http://127.0.1.1:2379,http://127.0.1.2:2379",
                   "--authorization-mode=RBAC", "--client-ca-file=pki/ca.crt",
                   "--tls-cert-file=pki/apiserver.crt", "--tls-private-key-file=pki/apiserver.key",
                   "--service-account-key-file=pki/sa.pub", "--service-account-signing-key-file=pki/sa.key",
                   "--service-account-issuer=test", "--enable-bootstrap-token-auth")
        wait_for("the API server", 300, lambda: self.shell("kubectl get --raw /readyz || true") == "ok", 1)
        self.shell("kubectl create clusterrolebinding admins --clusterrole cluster-admin --group kubeadm:cluster-admins")

    def join(self, name: str, values: dict[str, str]) -> None:
        token = values["INVITATION"].split()[0]
        self.secrets += filter(None, [token, values["KEYS"][100:140]])
        assert "system:bootstrappers" in self.shell(
            f"KUBECONFIG= kubectl -s https://{API_ADDRESS}:6443 --certificate-authority pki/ca.crt --token {token} auth whoami")
        if values["ROLE"] == "worker":
            assert not values["KEYS"]
            return
        with tarfile.open(fileobj=io.BytesIO(base64.b64decode(values["KEYS"]))) as keys:
            assert "etcd/ca.key" in keys.getnames()
        added = wait_for("a place in etcd", 60, lambda: self.shell(
            f"etcdctl --endpoints $endpoint member add {name} --peer-urls http://127.0.1.{name[-1]}:2380 || true"), 1)
        shutil.rmtree(self.folder / f"etcd-{values['VMID']}", ignore_errors=True)
        self.start_etcd(name, values["VMID"], added.split('ETCD_INITIAL_CLUSTER="')[1].split('"')[0])
        self.shell("etcdctl --endpoints $endpoint --command-timeout 60s endpoint health", guest=name)

    def report(self, name: str, ready: str, version: str = "") -> None:
        """Does what a kubelet or the node controller would do."""
        status = {"conditions": [{"type": "Ready", "status": ready}],
                  "nodeInfo": {"kubeletVersion": f"v{version}"} if version else {}}
        self.shell(f"kubectl patch node {name} --subresource status -p '{json.dumps({'status': status})}'")

    def run_step(self, guest: str, step: str, script: str) -> str:
        values = dict(word.split("=", 1) for word in shlex.split(script.partition("#!/bin/bash")[0]))
        entry = f"{step} {values['NODE']}"
        self.steps.append(entry)
        self.proxies[guest] = values["PROXY"]
        assert entry not in self.faults, self.faults[entry]
        if step in REAL_STEPS:
            for old, new in (("/etc/kubernetes", self.folder), ("/var/lib/atoll-kubernetes", self.folder / "state"),
                             ("PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root", ""), ("sleep 60", "")):
                assert old in script
                script = script.replace(old, str(new))
            return self.shell(script, step, guest)
        if step == "init":
            self.init(guest, values["VMID"])
        if step == "join":
            self.join(guest, values)
        if step in ("init", "join"):
            node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": guest}}
            self.shell(f"kubectl create --validate=false -f - <<<'{json.dumps(node)}'")
        if step == "upgrade":
            (self.folder / "state" / f"upgraded-{values['VERSION']}").touch()
        if step in ("network", "restart"):
            self.report(guest, "True", values["VERSION"])
        return ""
