#!/usr/bin/python3
"""Follows docs/guides/automation.md with Packer and Ansible. Debian lacks Terraform, so a script makes its calls."""
import json
import pathlib
import unittest

import support_path  # noqa: F401
from provider_client import ProviderClient
from ssh_image import make_ssh_image
from support.manual import blocks
from support.node import NodeEnv
from support.paths import BUILD
from support.rest import ApiError, Rest
from support.skips import require_programs

GUIDE = "automation"
PASSWORD = "a long password"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl deploy@example.org\n"
VM = "/nodes/{node}/qemu/{vmid}"


class Automation(unittest.TestCase):
    def setUp(self) -> None:
        self.env = env = NodeEnv()
        self.addCleanup(env.stop)
        env.set_up_storage()
        env.rest.put("/storage/local", format="qcow2")  # as the package creates it
        self.folder = pathlib.Path(env.folder, "client")
        self.folder.mkdir()
        image = str(self.folder / "ssh.raw")
        make_ssh_image(image)
        env.rest.wait(env.rest.upload(env.name, "local", "import", image))
        (self.folder / "atoll.pem").write_bytes(pathlib.Path(env.ca).read_bytes())
        (self.folder / "id_ed25519.pub").write_text(KEY, "utf-8")
        self.secret = ""

    def adapt(self, text: str) -> str:
        """The test differs from the guide only in its node and its image."""
        text = text.replace("n1.example.org", self.env.node.address).replace("debian-13", "local:import/ssh.raw")
        return text.replace("n1", self.env.name)

    def shell(self, script: str) -> str:
        """Runs inside the node, which has the only route to the guests."""
        done = self.env.run("env", "-i", "-C", str(self.folder), f"PATH={BUILD}/bin:/usr/bin:/bin", f"HOME={self.folder}",
                            "LC_ALL=C.UTF-8", "CHECKPOINT_DISABLE=1", f"ATOLL_RUN_DIR={self.env.node.run_dir}",
                            "bash", "-ec", f"SECRET={self.secret} PASSWORD='{PASSWORD}'\n{self.adapt(script)}",
                            text_in=PASSWORD + "\n", check=False, timeout=300)
        self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr[-3000:])
        return done.stdout

    def create_account(self) -> None:
        answers = self.shell(blocks(GUIDE, "An account and a first template")[0])
        self.secret = json.JSONDecoder().raw_decode(answers, answers.index("{"))[0]["value"]

    def follow(self, heading: str, language: str, name: str) -> None:
        (self.folder / name).write_text(self.adapt(blocks(GUIDE, heading, language)[0]), "utf-8")
        self.shell(blocks(GUIDE, "An account and a first template")[1] + blocks(GUIDE, heading)[0])

    def read_file(self, path: str) -> str:
        return self.env.rest.get(self.env.path("qemu", 201, "agent", "file-read"), file=path)["content"]

    def apply_as_terraform(self, rest: Rest) -> None:
        client = ProviderClient(rest, self.env.name)
        client.names["vmid"] = 9001
        client.call("GET", "/cluster/resources")
        client.call("POST", VM + "/clone", newid=202, name="web1", full=1)
        client.names["vmid"] = 202
        client.call("PUT", VM + "/config", agent="enabled=1,fstrim_cloned_disks=0,type=virtio", onboot=1, ipconfig0="ip=dhcp",
                    ciuser="deploy")
        client.call("POST", VM + "/status/start")
        client.call("POST", VM + "/status/stop")
        client.call("DELETE", VM, purge=1)
        self.assertEqual(client.mismatches, set())

    def test_packer_builds_a_template_that_the_others_clone(self) -> None:
        env = self.env
        self.create_account()
        self.follow("Packer", "hcl", "golden.pkr.hcl")
        self.follow("Ansible", "yaml", "app.yml")
        env.wait_for_agent(201, 300)
        self.assertEqual(self.read_file("/etc/motd"), "Built by Packer\n")
        self.assertIn("deploy@example.org", self.read_file("/root/.ssh/authorized_keys"))
        robot = Rest(env.node.url, env.ca, f"robot@pve!ci={self.secret}")
        self.apply_as_terraform(robot)
        with self.assertRaisesRegex(ApiError, "Sys.Modify"):
            robot.put(env.path("qemu", 201, "config"), args="-S")


if __name__ == "__main__":
    require_programs("packer", "ansible-playbook", "dropbear", "debugfs")
    unittest.main(verbosity=2, warnings="ignore")
