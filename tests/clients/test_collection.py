#!/usr/bin/python3
"""A day with the collection community.proxmox, from conda-forge's Ansible, on the proxmoxer of Debian 13.

Each playbook in collection/ runs twice. Its tasks must change something the first time, and nothing the second time.
A task whose name begins with "Check" only reads. The second run skips the tasks with the tag `once`: their
modules always report a change, or later tasks have undone their work."""
import json
import os
import re
import subprocess
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support import conda, debian
from support.deploy import guests
from support.node import NodeEnv
from support.paths import TOP
from support.rest import ADMIN

PLAYBOOKS = Path(__file__).resolve().parent / "collection"
PROGRAMS = Path(TOP, "build", "conda-ansible", "bin")


class Collection(unittest.TestCase):
    env: NodeEnv
    environment: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        conda.provide(PROGRAMS / "ansible-playbook", "ansible>=13", "requests", "requests-toolbelt", "python=3.13")
        proxmoxer = debian.unpack(13, "python3-proxmoxer")
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        env.set_up_storage()
        env.rest.put("/storage/local", format="qcow2")  # as the package creates it
        other = os.path.join(env.node.state_dir, "other")
        env.rest.post("/storage", storage="other", type="dir", path=other, content="images,rootdir,vztmpl,backup")
        token_id, secret = env.token.split("!")[1].split("=")
        cls.environment = {
            "PATH": f"{PROGRAMS}:{os.environ['PATH']}", "HOME": env.folder, "LC_ALL": "C.UTF-8", "REQUESTS_CA_BUNDLE": env.ca,
            "PYTHONPATH": f"{proxmoxer}/usr/lib/python3/dist-packages", "ANSIBLE_PIPELINING": "1",
            "ANSIBLE_REMOTE_TMP": env.folder, "ANSIBLE_INVENTORY_UNPARSED_FAILED": "1", "PROXMOX_HOST": env.node.address,
            "PROXMOX_PORT": str(env.node.port), "PROXMOX_URL": env.node.url, "PROXMOX_USER": ADMIN,
            "PROXMOX_TOKEN_ID": token_id, "PROXMOX_TOKEN_SECRET": secret, "PROXMOX_VALIDATE_CERTS": "true"}

    def ansible(self, program: str, *words: str) -> str:
        done = subprocess.run([PROGRAMS / program, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              env=self.environment, timeout=900, check=False)
        self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr[-2000:])
        return done.stdout

    def run_tasks(self, name: str, *options: str) -> dict[str, bool]:
        """Returns whether each task has changed something."""
        variables = {"node": self.env.name, "archive": guests.TEMPLATE, "state_dir": self.env.node.state_dir,
                     "ansible_python_interpreter": str(PROGRAMS / "python")}
        log = self.ansible("ansible-playbook", "-i", "localhost,", "-c", "local", "-e", json.dumps(variables), *options,
                           str(PLAYBOOKS / f"{name}.yml"))
        tasks = {part.partition("]")[0]: "\nchanged: " in part for part in re.split(r"(?m)^TASK \[", log)[1:]}
        self.assertTrue(tasks, log)
        return tasks

    def play(self, name: str) -> None:
        first = self.run_tasks(name)
        self.assertEqual([task for task, has_changed in first.items() if has_changed == task.startswith("Check")], [])
        second = self.run_tasks(name, "--skip-tags", "once")
        self.assertEqual([task for task, has_changed in second.items() if has_changed], [])

    def read_inventory(self) -> dict[str, Any]:
        return json.loads(self.ansible("ansible-inventory", "-i", str(PLAYBOOKS / "inventory.proxmox.yml"), "--list"))

    def assert_gone(self, *vmids: int) -> None:
        rows = self.env.rest.get("/cluster/resources", type="vm")
        for storage in ("local", "other"):
            rows += self.env.rest.get(self.env.path("storage", storage, "content"))
        self.assertEqual([row for row in rows if row.get("vmid") in vmids and row.get("content") != "backup"], [])

    def test_users_and_pools(self) -> None:
        self.play("access")
        rights = self.env.rest.get("/access/permissions", userid="ann@pve", path="/storage/spare")
        self.assertIn("VM.Console", rights["/storage/spare"])
        self.play("access_end")

    def test_containers(self) -> None:
        self.play("containers")
        inventory = self.read_inventory()
        self.assertEqual(inventory["proxmox_all_lxc"]["hosts"], ["app"])
        self.assertIn("app", inventory["proxmox_all_running"]["hosts"])
        self.assertEqual(inventory["proxmox_pool_apps"]["hosts"], ["app"])
        self.play("containers_end")
        self.assert_gone(610, 611)

    def test_defaults_and_normal_forms(self) -> None:
        rest = self.env.rest
        rest.wait(rest.post(self.env.path("lxc"), vmid=620, rootfs="local:0", ostype="alpine",
                            net0="name=eth0,bridge=vmbr0", nameserver="192.0.2.53,192.0.2.54",
                            ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("lxc", 620), purge=1)))
        rest.post("/cluster/backup", id="paused", schedule="sat 02:00", storage="other", vmid="620", mode="stop", enabled=0)
        self.play("defaults")
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", 621))))
        self.assertIn("CT620", self.read_inventory()["proxmox_all_lxc"]["hosts"])

    def test_vms(self) -> None:
        self.env.rest.post("/cluster/backup", id="nightly", schedule="*-02-29 02:00", storage="other", vmid="600",
                           mode="snapshot", enabled=1)
        self.play("vms")
        self.env.wait_for_agent(601, 300)
        inventory = self.read_inventory()
        self.assertEqual(inventory["proxmox_all_qemu"]["hosts"], ["db"])
        self.assertIn("192.0.2.61/24", json.dumps(inventory["_meta"]["hostvars"]["db"]["proxmox_agent_interfaces"]))
        self.play("vms_end")
        self.play("vms_removal")
        self.assert_gone(600, 601)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
