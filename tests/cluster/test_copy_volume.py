#!/usr/bin/python3
"""The storage API copies a disk to another node."""
import os
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support.paths import BUILD
from support.rest import TaskError
from support.skips import require_root
from support.testbed import Testbed

NAME = "100/vm-100-disk-0.raw"


class Copy(unittest.TestCase):
    def test_a_copy_reaches_another_node_and_replaces_nothing(self) -> None:
        testbed = Testbed("copy" + os.urandom(3).hex(), BUILD)
        self.addCleanup(testbed.down)
        testbed.up(2)
        testbed.make_cluster()
        testbed.upload_images()
        rest, content, data = testbed.rest(1), "/nodes/n1/storage/local/content", os.urandom(1 << 20)
        source, target = (Path(f"/proc/{testbed.node(i).init_pid()}/root/srv/local/images", NAME) for i in (1, 2))
        rest.post(content, vmid=100, filename=NAME, size="1M")
        source.write_bytes(data)

        def copy() -> None:
            rest.wait(rest.post(f"{content}/{NAME.replace('/', '%2F')}", target=NAME, target_node="n2"), 120)
        copy()
        source.write_bytes(bytes(len(data)))
        with self.assertRaisesRegex(TaskError, "it exists"):
            copy()
        self.assertTrue(target.read_bytes() == data)
        self.assertEqual(len(rest.get(content.replace("n1", "n2"), vmid=100)), 1)


if __name__ == "__main__":
    require_root("the nodes of the testbed")
    unittest.main(verbosity=2, warnings="ignore")
