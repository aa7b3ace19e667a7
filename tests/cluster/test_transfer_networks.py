#!/usr/bin/python3
"""Migrations and replication use the networks that the options of the cluster name."""
import os
import re
import unittest
from typing import Any

import support_path  # noqa: F401
from support.rest import TaskError
from support.testbed import Testbed
from support.wait import wait_for_api

MIGRATION, REPLICATION = "10.78.0", "10.79.0"
DATA_BYTES = 1 << 20
DISK = "/srv/local/images/100/vm-100-disk-0.raw"
ROOT = "/srv/local/images/200/subvol-200-disk-0.subvol"


class TransferNetworks(unittest.TestCase):
    def received(self, node: int, network: str) -> int:
        """Returns the bytes that the node has received on its address in the network since the last call."""
        text = self.testbed.exec(node, "nft", "reset", "counter", "ip", "probe", "to_" + network.replace(".", "_")).stdout
        return int(re.search(r"bytes (\d+)", text)[1])

    def add_network(self, node: int, network: str) -> None:
        name = "to_" + network.replace(".", "_")
        self.testbed.exec(node, "ip", "address", "add", f"{network}.{node}/24", "dev", "eth1")
        self.testbed.exec(node, "nft", f"add table ip probe; add counter ip probe {name}; "
                          "add chain ip probe input { type filter hook input priority 0; }; "
                          f"add rule ip probe input ip daddr {network}.{node} counter name {name}")

    def migrate(self, guest: str, source: int, target: int, **params: Any) -> None:
        rest = self.testbed.rest(source)
        wait_for_api("the guest", 30, lambda: "lock" not in rest.get(f"/nodes/n{source}/{guest}/config"))
        rest.wait(rest.post(f"/nodes/n{source}/{guest}/migrate", target=f"n{target}", **params))

    def test_the_data_takes_its_network(self) -> None:
        testbed = self.testbed = Testbed(f"networks{os.getpid()}")
        self.addCleanup(testbed.down)
        testbed.up(2)
        testbed.make_cluster()
        rest = testbed.rest(1)
        rest.post("/storage", storage="local", type="dir", path="/srv/local", content="images,rootdir")
        rest.wait(rest.post("/nodes/n1/qemu", vmid=100, memory=32, scsi0="local:0.002,format=raw"))
        testbed.exec(1, "sh", "-ec", f"""dd if=/dev/urandom of={DISK} bs={DATA_BYTES} count=1 conv=notrunc
            mkdir -p {ROOT}; head -c {DATA_BYTES} /dev/urandom >{ROOT}/data
            echo 'rootfs: local:200/{os.path.basename(ROOT)}' | atoll store put nodes/n1/lxc/200.conf -""")
        rest.put("/cluster/options", migration=f"type=secure,network={MIGRATION}.0/24")
        for guest in ("qemu/100", "lxc/200"):
            with self.assertRaisesRegex(TaskError, f"the target has no address in '{MIGRATION}.0/24'"):
                self.migrate(guest, 1, 2)
        for node in (1, 2):
            self.add_network(node, MIGRATION)
            self.add_network(node, REPLICATION)

        for guest in ("qemu/100", "lxc/200"):
            self.migrate(guest, 1, 2)
            self.assertGreater(self.received(2, MIGRATION), DATA_BYTES, guest)
        rest.wait(rest.post("/nodes/n2/qemu/100/status/start"))
        self.migrate("qemu/100", 2, 1, **{"online": 1, "with-local-disks": 1})
        self.assertGreater(self.received(1, MIGRATION), DATA_BYTES, "a running VM")
        rest.wait(rest.post("/nodes/n1/qemu/100/status/stop"))

        rest.put("/cluster/options", replication=f"network={REPLICATION}.0/24")
        rest.post("/cluster/replication", id="100-0", type="local", target="n2")
        wait_for_api("the first run", 90, lambda: rest.get("/nodes/n1/replication/100-0/status").get("last_sync"), 0.5)
        self.assertGreater(self.received(2, REPLICATION), DATA_BYTES)


if __name__ == "__main__":
    unittest.main(verbosity=2)
