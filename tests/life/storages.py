"""The kinds of storage on which a life can run. A new storage type adds a class here."""
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from support.btrfs import mount_btrfs
from support.ceph import Ceph
from support.plugins import detach_devices, install_plugins
from support.testbed import Testbed
from support.wait import wait_for

STORAGES = ("one", "two")


def mount_pool(pool: str, clean_up: contextlib.ExitStack) -> None:
    """The bin keeps nothing on a storage that is nearly full. So the space of this machine must not count."""
    with tempfile.NamedTemporaryFile(dir=os.path.dirname(pool)) as image:
        image.truncate(16 << 30)
        subprocess.run(["mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1", image.name], check=True)
        subprocess.run(["mount", "-o", "loop", image.name, pool], check=True)
    clean_up.callback(subprocess.run, ["umount", "--lazy", pool], check=True)
    clean_up.callback(detach_devices, pool)


class Folders:
    """Two local dir storages."""
    is_shared = has_chains = has_streams = False

    @staticmethod
    def prepare(pool: str, clean_up: contextlib.ExitStack) -> None:
        """Runs before the nodes start."""

    def __init__(self, testbed: Testbed, pool: str, clean_up: contextlib.ExitStack) -> None:
        self.testbed, self.pool, self.clean_up = testbed, pool, clean_up

    def add_folder(self, name: str) -> str:
        """Returns a path that leads to another folder of the pool on each node."""
        for node in self.testbed.numbers():
            os.makedirs(f"{self.pool}/n{node}/{name}", exist_ok=True)
            self.testbed.exec(node, "ln", "-sfn", f"{self.pool}/n{node}/{name}", f"/srv/{name}")
        return f"/srv/{name}"

    def settings(self, name: str) -> dict[str, Any]:
        return {"type": "dir", "path": self.add_folder(name)}

    def has_files(self, _name: str) -> bool:
        """A storage with files has qcow2 and replication, and does not round sizes."""
        return True

    def export(self, node: int, volid: str, target: str) -> None:
        """Writes the content of the volume to a raw file."""
        storage = volid.split(":")[0]
        volume = self.testbed.rest(node).get(f"/nodes/n{node}/storage/{storage}/content/{volid.replace('/', '%2F')}")
        self.testbed.exec(node, "qemu-img", "convert", "-U", "-f", volume["format"], "-O", "raw", volume["path"], target)


class SharedFolders(Folders):
    is_shared = True

    def settings(self, name: str) -> dict[str, Any]:
        return {"type": "dir", "path": os.path.join(self.pool, name), "shared": 1}


class FolderChains(Folders):
    """Two local dir storages with qcow2 chains."""
    has_chains = True

    def settings(self, name: str) -> dict[str, Any]:
        return {**super().settings(name), "snapshot-as-volume-chain": 1}


class SharedFolderChains(FolderChains, SharedFolders):
    """The same on shared folders."""


class Strict(Folders):
    """Two local storages of tests/support/strict_plugin.py."""

    def settings(self, name: str) -> dict[str, Any]:
        for node in self.testbed.numbers():
            install_plugins(self.testbed.node(node).state_dir)
        return {"type": "plugin", "program": "strict", "path": self.add_folder(name)}

    def has_files(self, _name: str) -> bool:
        return False

    def export(self, node: int, volid: str, target: str) -> None:
        storage, name = volid.split(":")
        self.testbed.exec(node, "cp", f"/srv/{storage}/{name}/data", target)


class Mixed(Strict):
    """A strict storage and a dir storage, so that each move changes the family."""

    def settings(self, name: str) -> dict[str, Any]:
        return (Folders if self.has_files(name) else Strict).settings(self, name)

    def has_files(self, name: str) -> bool:
        return name == "two"

    def export(self, node: int, volid: str, target: str) -> None:
        (Folders if self.has_files(volid.split(":")[0]) else Strict).export(self, node, volid, target)


class Btrfs(Folders):
    """Two btrfs file systems on each node that has guests. Only the first has quotas."""
    has_streams = True

    @staticmethod
    def prepare(pool: str, clean_up: contextlib.ExitStack) -> None:
        for node in (1, 2):
            for name in STORAGES:
                mount_btrfs(f"{pool}/n{node}/{name}", clean_up, name == STORAGES[0])

    def settings(self, name: str) -> dict[str, Any]:
        return {"type": "btrfs", "path": self.add_folder(name), "nodes": "n1,n2"}

    def has_files(self, _name: str) -> bool:
        return False


class Chains(Folders):
    """Two shared storages of tests/support/group_plugin.py, with qcow2 chains."""
    is_shared = has_chains = True

    def settings(self, name: str) -> dict[str, Any]:
        for node in self.testbed.numbers():
            install_plugins(self.testbed.node(node).state_dir)
        os.mkdir(os.path.join(self.pool, name))
        return {"type": "plugin", "program": "group", "path": os.path.join(self.pool, name), "shared": 1,
                "snapshot-as-volume-chain": 1}

    def has_files(self, _name: str) -> bool:
        return False

    def export(self, _node: int, volid: str, target: str) -> None:
        """Reads the shared disks as another node would, from the highest layer down by the headers."""
        storage, name = volid.split(":")
        folder = Path(self.pool, storage)
        layers = sorted(folder.glob(f"layer-*.{name}"), key=lambda path: int(path.name.split(".")[0][6:]))
        with tempfile.TemporaryDirectory(dir=self.pool) as links:
            for layer in (folder / name, *layers):
                Path(links, layer.name).symlink_to(layer / "data")
            subprocess.run(["qemu-img", "convert", "-U", "-f", "qcow2" if name.endswith(".qcow2") else "raw", "-O", "raw",
                            Path(links, layers[-1].name if layers else name), target], check=True)


class Rbd(Folders):
    """Two pools of a Ceph cluster on the third node, which has no guests."""
    is_shared = True

    def __init__(self, testbed: Testbed, pool: str, clean_up: contextlib.ExitStack) -> None:
        super().__init__(testbed, pool, clean_up)
        self.ceph = Ceph(testbed.node(3), testbed.address(3))
        clean_up.callback(self.ceph.down)
        self.ceph.up()

    def settings(self, name: str) -> dict[str, Any]:
        return dict(self.ceph.add_pool(name))

    def has_files(self, _name: str) -> bool:
        return False

    def export(self, _node: int, volid: str, target: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(target)
        pool, name = volid.split(":")
        self.ceph.run("rbd", "export", "--no-progress", f"{pool}/{name.split('/')[-1]}", target)


class Gluster(Folders):
    """Two volumes of a GlusterFS server on the third node. They take only the disks of VMs."""
    is_shared = True

    def __init__(self, testbed: Testbed, pool: str, clean_up: contextlib.ExitStack) -> None:
        super().__init__(testbed, pool, clean_up)
        for node in testbed.numbers():
            testbed.exec(node, "mount", "-t", "tmpfs", "none", "/var/log/glusterfs")
        testbed.exec(3, "mount", "-t", "tmpfs", "none", "/var/lib/glusterd")
        testbed.exec(3, "glusterd", "--pid-file", f"{pool}/glusterd.pid")
        wait_for("glusterd", 60, lambda: testbed.exec(3, "gluster", "volume", "list", check=False).returncode == 0, 0.2)

    def settings(self, name: str) -> dict[str, Any]:
        server = self.testbed.address(3)
        self.testbed.exec(3, "gluster", "--mode=script", "volume", "create", name, f"{server}:{self.pool}/{name}", "force")
        self.testbed.exec(3, "gluster", "volume", "start", name)
        return {"type": "glusterfs", "server": server, "volume": name, "path": f"/srv/{name}", "content": "images"}


KINDS = {"dir": Folders, "shared-dir": SharedFolders, "strict": Strict, "mixed": Mixed, "chain": Chains, "rbd": Rbd,
         "btrfs": Btrfs, "glusterfs": Gluster, "dir-chain": FolderChains, "shared-dir-chain": SharedFolderChains}
