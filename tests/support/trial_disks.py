"""Loop devices that the node of a test takes as its disks."""
import os
import unittest

from support.node import NodeEnv


def add_trial_disk(case: unittest.TestCase, env: NodeEnv, name: str) -> str:
    folder = os.path.join(env.node.state_dir, "storage-worker", "disks")
    os.makedirs(folder, exist_ok=True)
    env.run("truncate", "-s", "400M", f"{folder}/{name}")
    case.addCleanup(os.remove, f"{folder}/{name}")
    device = env.run("losetup", "--find", "--show", "--partscan", f"{folder}/{name}").stdout.strip()
    case.addCleanup(env.run, "losetup", "--detach", device)
    return device
