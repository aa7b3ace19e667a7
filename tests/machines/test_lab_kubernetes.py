#!/usr/bin/python3
"""Real Kubernetes on emulated VMs of one test node: its pods talk, a worker comes and goes, and it is upgraded."""
import json
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support import kubernetes, kubernetes_image
from support.kubernetes import NEW, OLD
from support.namespaces import isolate
from support.node import NodeEnv
from support.publisher import Publisher
from support.wait import wait_for

LIMIT_S = 3600  # only ends a hang
CONTROL, WORKER = "lab-control-1", "lab-worker-1"


class RealNodes(unittest.TestCase):
    """The cases run in the order of their names."""
    env: NodeEnv
    mirror: Publisher
    kubeconfig: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        env.set_up_storage()
        env.rest.wait(env.rest.upload(env.name, "local", "import", str(kubernetes_image.DISK), lambda *_: None), LIMIT_S)
        cls.mirror = Publisher(env, address=env.node.address)
        cls.addClassCleanup(cls.mirror.stop)
        for version in (OLD, NEW):
            kubernetes.publish(cls.mirror, version)
        cls.kubeconfig = Path(env.node.state_dir, "kubeconfig")

    def atoll(self, verb: str, *words: str) -> str:
        done = self.env.atoll("kubernetes", verb, "lab", *words, check=False, timeout=LIMIT_S)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def kubectl(self, *words: str) -> str:
        done = self.env.run("env", "-i", f"HOME={self.kubeconfig.parent}", f"KUBECONFIG={self.kubeconfig}",
                            str(kubernetes.program(NEW, "kubectl")), *words, check=False, timeout=LIMIT_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def assert_ready(self, *names: str, version: str = OLD) -> None:
        self.assertEqual([line.split()[:2] for line in self.kubectl("get", "nodes", "--no-headers").splitlines()],
                         [[name, "Ready"] for name in names])
        nodes = json.loads(self.atoll("show"))["nodes"]
        self.assertEqual([(node["name"], node["status"], node["version"]) for node in nodes],
                         [(name, "ready", version) for name in names])

    def fetch(self, pod: str, host: str) -> str:
        return str(wait_for(f"{pod} to reach {host}", 600, lambda: self.kubectl(
            "exec", pod, "--", "sh", "-c", f"busybox timeout 30 busybox wget -qO- http://{host}/hostname || true").strip(), 5))

    def test_1_a_new_cluster_is_ready(self) -> None:
        self.atoll("create", "--workers", "1", "--cores", "1", "--memory", "1536", "--control-memory", "3072", "--version", OLD,
                   "--image", "local:import/node.qcow2", "--programs", self.mirror.url, "--registry", self.mirror.url)
        self.kubeconfig.write_text(self.atoll("kubeconfig"))
        self.assert_ready(CONTROL, WORKER)

    def test_2_pods_on_two_nodes_talk(self) -> None:
        for pod, node in (("one", CONTROL), ("two", WORKER)):
            self.kubectl("run", pod, "--image=registry.k8s.io/busybox:1",
                         "--overrides", json.dumps({"spec": {"nodeName": node}}),
                         "--command", "--", "busybox", "httpd", "-f", "-h", "/etc")
        self.kubectl("expose", "pod", "one", "--port=80")
        self.kubectl("wait", "pods", "--all", "--for=condition=Ready", "--timeout=15m")
        self.assertEqual(self.fetch("one", self.kubectl("get", "pod", "two", "-o", "jsonpath={.status.podIP}")), "two")
        self.assertEqual(self.fetch("two", "one.default.svc.cluster.local."), "one")
        self.assertEqual(self.kubectl("exec", "two", "--", "busybox", "cat", "/sys/class/net/eth0/mtu"), "1400\n")

    def test_3_a_worker_comes_and_goes(self) -> None:
        self.atoll("scale", "--workers", "2")
        self.assert_ready(CONTROL, WORKER, "lab-worker-2")
        self.atoll("scale", "--workers", "1")
        self.assert_ready(CONTROL, WORKER)

    def test_4_an_upgrade_reaches_all_nodes(self) -> None:
        self.kubectl("delete", "pods", "--all", "--now")
        self.atoll("upgrade", "--version", NEW)
        self.assert_ready(CONTROL, WORKER, version=NEW)
        self.assertEqual(json.loads(self.kubectl("version", "-o", "json"))["serverVersion"]["minor"], NEW.split(".")[1])

    def test_5_a_deletion_leaves_no_guest(self) -> None:
        self.atoll("delete")
        self.assertEqual(self.env.rest.get(self.env.path("qemu")), [])


if __name__ == "__main__":
    kubernetes.install(OLD, NEW)
    kubernetes_image.build()
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore", failfast=True)
