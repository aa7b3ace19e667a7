"""Loop devices that the node of a test takes as its disks."""
import os
import subprocess
import unittest
from collections.abc import Callable

from support.deploy import Node
from support.node import NodeEnv


def attach_trial_disk(node: Node, name: str, size: str, on_cleanup: Callable[..., None]) -> str:
    """The device outlives a power cut of the node. Ceph makes its user the owner."""
    path = os.path.join(node.state_dir, "storage-worker", "disks", name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    subprocess.run(["truncate", "-s", size, path], check=True)
    device = subprocess.run(["losetup", "--find", "--show", "--partscan", path], check=True, capture_output=True,
                            text=True).stdout.strip()
    owner = os.stat(device)
    on_cleanup(os.remove, path)
    on_cleanup(subprocess.run, ["losetup", "--detach", device], check=True)
    on_cleanup(os.chown, device, owner.st_uid, owner.st_gid)
    return device


def add_trial_disk(case: unittest.TestCase, env: NodeEnv, name: str) -> str:
    return attach_trial_disk(env.node, name, "400M", case.addCleanup)
