#!/usr/bin/python3
"""Kubernetes with three control nodes on three hosts: failures, an upgrade and volumes. The nodes are imitated."""
import json
import os
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support import kubernetes, kubernetes_fake
from support.kubernetes import NEW, OLD
from support.kubernetes_fake import ADDRESS, API_ADDRESS, FakeNodes
from support.rest import ADMIN, ApiError, Rest, TaskError
from support.testbed import Testbed
from support.wait import wait_for_api

LIMIT_S = 1200  # only ends a wait that would never end
ALL, LAB = "/cluster/kubernetes", "/cluster/kubernetes/lab"
CONTROLS, WORKER = ["lab-control-1", "lab-control-2", "lab-control-3"], "lab-worker-1"
PROXY = f"http://{ADDRESS}:3128"
SETTINGS = {"name": "lab", "image": "local:import/node.qcow2", "storage": "local", "network": "nodes", "version": OLD,
            "workers": 1, "cores": 1, "memory": 1024, "control-memory": 2048, "control-nodes": 3, "replace-after": 1,
            "programs": f"http://{ADDRESS}", "registry": f"http://{ADDRESS}", "csi-manifest": f"http://{ADDRESS}/csi.yaml"}


class Kubernetes(unittest.TestCase):
    """The cases run in the order of their names."""
    fake: FakeNodes
    testbed: Testbed
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.fake = FakeNodes()
        cls.addClassCleanup(cls.fake.stop)
        cls.testbed = testbed = Testbed("kube" + os.urandom(2).hex())
        cls.addClassCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        testbed.upload_images(("import", cls.fake.make_disk()))
        cls.rest = testbed.rest(1)
        cls.rest.wait(cls.rest.post("/cluster/sdn/networks", name="nodes", cidr="10.30.0.0/24"), LIMIT_S)

    def setUp(self) -> None:
        self.fake.steps.clear()

    def task(self, path: str, **params: Any) -> None:
        self.rest.wait(self.rest.post(path, **params), LIMIT_S)

    def nodes(self) -> dict[str, Any]:
        return {node["name"]: node for node in self.rest.get(LAB).get("nodes", [])}

    def steps(self, *names: str) -> list[str]:
        return [entry for entry in self.fake.steps if entry.split()[0] in names]

    def await_status(self, status: str) -> None:
        wait_for_api(f"the status {status}", LIMIT_S, lambda: self.rest.get(LAB)["status"] == status, 3)

    def addresses(self) -> list[str]:
        return [row["ip"] for row in self.rest.get("/cluster/sdn/ipams/pve/status")]

    def etcd_members(self, asked: str = CONTROLS[0]) -> list[str]:
        members = self.fake.shell("etcdctl --endpoints $endpoint member list", guest=asked)
        return sorted(line.split(", ")[2] for line in members.splitlines())

    def test_1_a_refusal_leaves_nothing(self) -> None:
        for name, value in (("control-nodes", 2), ("version", "1.20.0"), ("network", "vmbr0"), ("pod-range", "10.30.0.0/16"),
                            ("service-range", "10.244.1.0/24"), ("address", "10.30.0.1"), ("address", "10.31.0.9"),
                            ("image", "none")):
            with self.subTest(name), self.assertRaisesRegex(ApiError, f"(?s)400.*{name}"):
                self.rest.post(ALL, **{**SETTINGS, name: value})
        self.assertEqual((self.rest.get(ALL), self.rest.get("/cluster/fleets"), self.addresses()), ([], [], ["10.30.0.1"]))

    def test_2_failures_of_kubeadm_pause_the_creation(self) -> None:
        self.fake.faults["init lab-control-1"] = "[preflight] Running\n[ERROR Swap]: swap is on"
        with self.assertRaisesRegex(TaskError, "kubeadm init failed: .*swap is on"):
            self.task(ALL, **SETTINGS)
        self.assertEqual(self.rest.get(LAB)["status"], "paused")
        self.assertEqual([(node["status"], node["detail"][-10:]) for node in self.nodes().values()], [("failed", "swap is on")])

        self.fake.faults.clear()
        self.task(f"{LAB}/scale")
        self.await_status("healthy")
        self.assertEqual({self.nodes()[name]["node"] for name in CONTROLS}, {"n1", "n2", "n3"})
        self.assertEqual(self.etcd_members(), CONTROLS)
        self.assertIn(API_ADDRESS, self.addresses())
        self.fake.shell(f"openssl x509 -checkend {300 * 86400} -in pki/apiserver.crt; grep renewed manifests/*")

    def test_3_a_kubeconfig_is_for_one_user_and_a_limited_time(self) -> None:
        user = "o'hara@pve"
        self.rest.post("/access/users", userid=user)
        token = self.rest.post(f"/access/users/{user}/token/own", privsep=0)
        other = Rest(self.testbed.node(1).url, self.testbed.state["cacert"]["1"], f"{token['full-tokenid']}={token['value']}")
        self.assertEqual(other.get(ALL), [])
        self.rest.put("/access/acl", path="/fleets/lab", users=user, roles="PVEAuditor")
        self.assertEqual([row["ready"] for row in other.get(ALL)], [4])
        with self.assertRaisesRegex(ApiError, "403"):
            other.post(f"{LAB}/kubeconfig")
        self.rest.put("/access/acl", path="/fleets/lab", users=user, roles="PVEVMAdmin")
        (self.fake.folder / "user.conf").write_text(other.post(f"{LAB}/kubeconfig", hours=2))
        self.assertIn(f"atoll:{user}", self.fake.shell("KUBECONFIG=user.conf; kubectl get nodes; kubectl auth whoami"))
        self.fake.shell("awk '/client-cert/ { print $2 }' user.conf | base64 -d >user.crt\n"
                        "openssl x509 -in user.crt -checkend 6000; ! openssl x509 -in user.crt -checkend 7300")

    def test_4_an_upgrade_stops_at_the_first_trouble_and_continues(self) -> None:
        with self.assertRaisesRegex(ApiError, "cannot skip"):
            self.task(f"{LAB}/upgrade", version="1.35.0")
        self.fake.faults.update({"fetch lab-control-1": "error: 404", "drain lab-control-2": "disruption budget"})
        with self.assertRaisesRegex(TaskError, "404"):
            self.task(f"{LAB}/upgrade", version="1.34.99")
        del self.fake.faults["fetch lab-control-1"]
        self.fake.faults["upgrade lab-control-2"] = "no space"
        self.assertRaisesRegex(TaskError, "no space", self.task, f"{LAB}/upgrade")
        self.assertRaisesRegex(TaskError, "cannot go back", self.task, f"{LAB}/cancel")
        del self.fake.faults["upgrade lab-control-2"]
        with self.assertRaisesRegex(TaskError, "lab-control-2: .*disruption budget"):
            self.task(f"{LAB}/upgrade")
        self.assertIn("upgrade has stopped", self.rest.get(LAB)["problem"])
        self.assertRaisesRegex(ApiError, "control nodes have the new version", self.task, f"{LAB}/cancel")
        self.fake.shell(f"etcdctl snapshot status state/etcd-before-{NEW}.db")

        self.fake.faults.clear()
        self.task(f"{LAB}/upgrade")
        self.assertEqual(self.steps("save", "upgrade", "restart"), [
            "save lab-control-1", *(f"upgrade {name}" for name in CONTROLS[:2]),
            *(f"{step} {name}" for step in ("upgrade", "restart") for name in CONTROLS),
            f"upgrade {WORKER}", f"restart {WORKER}"])
        self.assertEqual({row["version"] for row in (self.rest.get(LAB), *self.nodes().values())}, {NEW})
        self.assertNotIn("SchedulingDisabled", self.fake.shell("kubectl get nodes"))

    def test_5_the_token_reaches_one_storage_and_the_own_guests(self) -> None:
        self.rest.post("/storage", storage="claims", type="dir", path="/srv/claims", content="images")
        with self.assertRaisesRegex(ApiError, "has other volumes"):
            self.task(f"{LAB}/volumes", storage="local", url=f"https://{ADDRESS}")
        for _ in range(2):
            self.task(f"{LAB}/volumes", storage="claims", url=f"https://{ADDRESS}")
        self.task(f"{LAB}/scale", group="big", workers=1, memory=1100)
        self.assertEqual({row["path"] for row in self.rest.get("/access/acl") if row["ugid"] == f"{ADMIN}!kubernetes-lab"},
                         {"/storage/claims", *(f"/vms/{node['vmid']}" for node in self.nodes().values())})
        config = self.fake.shell("kubectl get secret -n csi-proxmox -o 'jsonpath={.items[0].data.*}' | base64 -d").split('"')
        self.fake.secrets.append(config[5])
        plugin = Rest(self.testbed.node(1).url, self.testbed.state["cacert"]["1"], f"{config[3]}={config[5]}")

        node = self.nodes()["lab-big-1"]
        content = f"/nodes/{node['node']}/storage/claims/content"
        volume = plugin.post(content, vmid=9999, filename="vm-9999-pvc-1.raw", size="4M")
        plugin.put(f"/nodes/{node['node']}/qemu/{node['vmid']}/config", scsi2=volume)
        self.task(f"{LAB}/scale", group="big", workers=0)
        self.assertEqual(self.steps("drain", "forget"), ["drain lab-big-1", "forget lab-big-1"])
        self.assertEqual([row["volid"] for row in self.rest.get(content)], [volume])

    def test_6_dead_nodes_are_replaced_while_etcd_has_its_quorum(self) -> None:
        third = str(self.nodes()[CONTROLS[2]]["vmid"])
        self.fake.kill(CONTROLS[2])
        for name in (CONTROLS[1], WORKER):
            self.fake.report(name, "Unknown")
        began = time.monotonic()
        wait_for_api("a removal", LIMIT_S, lambda: self.steps("forget"), 1)
        self.assertGreater(time.monotonic() - began, 59)
        wait_for_api("a new worker", LIMIT_S, lambda: self.nodes().get("lab-worker-2", {}).get("status") == "ready", 1)
        self.assertCountEqual(self.steps("drain", "forget", "join"), [f"forget {WORKER}", "join lab-worker-2"])

        self.fake.kill(CONTROLS[1])
        self.await_status("unknown")
        self.fake.start_etcd(CONTROLS[2], third)
        self.await_status("healthy")
        self.assertEqual(self.steps("init", "join"), ["join lab-worker-2", f"join {CONTROLS[1]}"])
        self.assertEqual(self.etcd_members(), CONTROLS)

    def test_7_the_control_plane_shrinks_but_keeps_its_last_node(self) -> None:
        before = {node["vmid"] for node in self.nodes().values()}
        preview = self.rest.post(f"{LAB}/scale", preview=1, **{"control-nodes": 1})
        self.assertEqual(self.rest.get(LAB)["control-nodes"], 3)
        self.task(f"{LAB}/scale", **{"control-nodes": 1})
        self.assertEqual({item["vmid"] for item in preview["lost"] + preview["recoverable"] if item["code"] == "guest"},
                         before - {node["vmid"] for node in self.nodes().values()})
        self.assertEqual(self.etcd_members(), CONTROLS[:1])
        with self.assertRaisesRegex(ApiError, "last control node"):
            self.rest.delete(f"/cluster/fleets/lab/members/{CONTROLS[0]}")
        control = self.nodes()[CONTROLS[0]]
        with self.assertRaisesRegex(ApiError, "control node of Kubernetes cluster 'lab'"):
            self.rest.delete(f"/nodes/{control['node']}/qemu/{control['vmid']}")
        self.assertEqual({row["owner"] for row in self.rest.get("/cluster/resources") if "owner" in row}, {"kubernetes/lab"})
        hosts = {name: node["node"] for name, node in self.nodes().items()}
        wait_for_api("the zones", LIMIT_S, lambda: hosts == {
            node["metadata"]["name"]: node["metadata"].get("labels", {}).get("topology.kubernetes.io/zone")
            for node in json.loads(self.fake.shell("kubectl get nodes -o json"))["items"]}, 3)

    def test_7b_an_update_of_their_fleet_replaces_the_nodes_in_turn(self) -> None:
        for fleet, proxy, passed in (("lab-workers", PROXY, PROXY), ("lab", "http://ann:secret@192.0.2.1", "")):
            path, before = f"/cluster/fleets/{fleet}", set(self.nodes())
            self.assertRaisesRegex(ApiError, "part of the Kubernetes", self.task, f"{path}/update", bridge="vmbr0")
            self.fake.steps.clear()
            self.rest.put("/cluster/options", http_proxy=proxy)
            self.rest.put(path, **{"ready-after": 0})
            self.task(f"{path}/update")
            (old,), (new,) = before - set(self.nodes()), set(self.nodes()) - before
            self.assertEqual(self.steps("join", "drain", "forget")[:3], [f"join {new}", f"drain {old}", f"forget {old}"])
            config = self.rest.get("/nodes/{node}/qemu/{vmid}/config".format(**self.nodes()[new]))
            self.assertEqual((config.get("ciproxy", ""), self.fake.proxies[new]), (passed, passed))
        self.rest.put("/cluster/options", delete="http_proxy")
        self.assertEqual(self.etcd_members(CONTROLS[1]), CONTROLS[1:2])
        self.await_status("healthy")

    def test_8_a_deletion_leaves_nothing_and_no_log_has_a_secret(self) -> None:
        self.rest.wait(self.rest.delete(LAB), LIMIT_S)
        self.assertEqual([self.rest.get(ALL), self.rest.get("/cluster/fleets"), self.rest.get("/cluster/resources", type="vm")],
                         [[], [], []])
        self.assertNotIn(API_ADDRESS, self.addresses())
        self.assertNotIn("kubernetes-lab", str(self.rest.get(f"/access/users/{ADMIN}/token")))
        search = f"grep -rlF --exclude-dir=etcd --exclude='last.db*' -D skip {self.testbed.state_dir}"  # all but the tree
        self.fake.shell(f"{search} -e 'kubeadm join'")
        self.assertEqual(self.fake.shell(f"{search} -e {' -e '.join(self.fake.secrets)} || true"), "")

    def test_9_a_zone_without_dhcp_gives_fixed_addresses(self) -> None:
        self.rest.post("/cluster/sdn/zones", zone="fixed", type="simple", ipam="pve")
        self.rest.post("/cluster/sdn/vnets", vnet="fixed", zone="fixed")
        self.rest.post("/cluster/sdn/vnets/fixed/subnets", type="subnet", subnet="10.31.0.0/24", gateway="10.31.0.1", snat=1,
                       **{"dhcp-range": "start-address=10.31.0.20,end-address=10.31.0.30"})
        self.rest.wait(self.rest.put("/cluster/sdn"), LIMIT_S)
        self.fake.faults["install lab-control-1"] = "the test ends here"
        self.rest.post(ALL, **{**SETTINGS, "network": "fixed"})
        wait_for_api("a step from the guest", LIMIT_S, lambda: self.steps("packages"), 1)
        self.assertRegex(" ".join(self.addresses()), r"\b10\.31\.0\.(2\d|30)\b")
        self.rest.wait(self.rest.delete(LAB), LIMIT_S)


if __name__ == "__main__":
    kubernetes.install(NEW)
    kubernetes_fake.enter()
    unittest.main(verbosity=2, warnings="ignore", failfast=True)
