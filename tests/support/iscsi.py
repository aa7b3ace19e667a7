"""A real iSCSI target: tgt on the loopback address of a node."""
import os
import subprocess
from pathlib import Path

from .node import NodeEnv
from .wait import wait_for

PORTAL = "127.0.0.1:13260"
TARGET = "iqn.2026-01.org.example:disks"


class Target:
    def __init__(self, env: NodeEnv) -> None:
        self.folder = Path(env.folder, "tgt")
        self.folder.mkdir()
        self.enter = ["nsenter", f"--net=/proc/{env.node.init_pid()}/ns/net"]
        self.environment = {**os.environ, "TGT_IPC_SOCKET": f"{self.folder}/socket"}
        self.daemon = subprocess.Popen([*self.enter, "tgtd", "-f", "--iscsi", f"portal={PORTAL}"], env=self.environment,
                                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def admin(self, *words: str, check: bool = True) -> bool:
        return subprocess.run(["tgtadm", "--lld=iscsi", *words], env=self.environment, check=check, capture_output=True,
                              timeout=60).returncode == 0

    def up(self) -> None:
        wait_for("tgtd", 60, lambda: self.admin("--mode=target", "--op=new", "--tid=1", "-T", TARGET, check=False), 0.1)
        self.admin("--mode=target", "--op=bind", "--tid=1", "--initiator-address=127.0.0.1")

    def add_lun(self, number: int, data: bytes) -> Path:
        """Returns the file behind the LUN."""
        path = self.folder / f"lun{number}"
        path.write_bytes(data)
        self.admin("--mode=logicalunit", "--op=new", "--tid=1", f"--lun={number}", f"--backing-store={path}")
        return path

    def down(self) -> None:
        self.daemon.kill()
        self.daemon.wait()
