#!/usr/bin/python3
"""Types the ```console blocks of the guides on a terminal of a testbed, and compares the output.

ATL_REWRITE=1 writes the real output into each step that differs. Read the diff afterwards.
"""
import errno
import fcntl
import os
import pty
import re
import select
import shutil
import struct
import subprocess
import tempfile
import termios
import time
import unittest
from pathlib import Path

import support_path  # noqa: F401
import transcript
from support import manual
from support.console import Terminal
from support.deploy import guests
from support.paths import TOP
from support.rest import Rest
from support.skips import require_root
from support.testbed import Testbed

GUIDES = Path(TOP, "docs", "guides")
# Each guide finds the guests and storages that the earlier ones have made.
ORDER = ("storage", "vms", "vm-speed", "containers", "images", "network", "cloud-init", "snapshots", "clones", "bin",
         "backup", "backup-store", "backup-guests", "users", "notifications", "firewall", "warnings", "proof", "cluster",
         "sdn", "migration", "replication", "ha")
# Commands that show a state which takes a while, with a pattern of the settled state.
SETTLES = {"atoll list": r"running +10\.", "atoll ha status --columns id,status": r"\(n\d, started\)",
           "atoll replication status": r"\bok\b", "atoll cluster token create": r"/",
           "atoll notification delivery list": r"\bsent\b"}
SAMPLES = {"cloud.qcow2": guests.DISK, "busybox.tar.gz": guests.TEMPLATE}
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43 + " anna\n"
EMULATION = re.compile(r"^.*\bKVM\b.*\n", re.M)  # a node with KVM does not print this
ASKS = re.compile(r"--password -|cluster prove")  # they ask nothing if their input is a pipe
COLUMNS, LIMIT_S, SETTLE_S = 100, 600, 90
RECEIVER = """import http.server
class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.send_response(204)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 8080), Receiver).serve_forever()"""


def read_to_end(master: int) -> bytes:
    data, deadline = b"", time.monotonic() + LIMIT_S
    while select.select([master], [], [], max(0, deadline - time.monotonic()))[0]:
        try:
            data += os.read(master, 65536)
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            return data
    raise TimeoutError(f"the command has not ended: {data.decode(errors='replace')}")


def left_on_screen(data: bytes) -> str:
    """Drops colours, and the lines of progress that were overwritten."""
    text = re.sub(r"\x1b\[[0-9;?]*[a-zA-Z]|\r+(?=\n)", "", data.decode())
    return "".join(line.rpartition("\r")[2].rstrip() + "\n" for line in text.removesuffix("\n").split("\n")) if text else ""


class Guides(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.printed = ""
        self.token = ""
        guests.make_images(None, None)
        for name, source in SAMPLES.items():
            shutil.copy(source, Path(self.folder, name))
        Path(self.folder, "id_ed25519.pub").write_text(SSH_KEY)
        self.testbed = Testbed(f"guides{os.getpid()}")
        self.addCleanup(self.testbed.down)
        self.testbed.up(3)
        self.testbed.atoll(1, "storage", "create", "local", "--type", "dir", "--path", "/srv/local", "--format", "qcow2",
                           "--content", "images,rootdir,iso,vztmpl,import,backup,snippets")
        self.testbed.atoll(1, "cluster", "options", "set", "--ha", "tick=3000")
        self.testbed.exec(1, "sh", "-c", 'setsid python3 -c "$0" </dev/null >/dev/null 2>&1 &', RECEIVER)

    def type(self, node: str, command: str) -> tuple[int, str]:
        master, slave = pty.openpty()
        fcntl.ioctl(master, termios.TIOCSWINSZ, struct.pack("4H", 50, COLUMNS, 0, 0))
        answer = "echo 'a long password' |" if ASKS.search(command) else ""
        script = f"cd {self.folder}; {answer} {command}"
        words = self.testbed.node(node).enter("setsid", "--ctty", "--wait", "bash", "-c", script)
        with subprocess.Popen(words, stdin=slave, stdout=slave, stderr=slave,
                              env={**self.testbed.cli_environment(node), "TERM": "xterm"}) as shell:
            os.close(slave)
            try:
                output = EMULATION.sub("", left_on_screen(read_to_end(master)))
                return shell.wait(LIMIT_S), output
            finally:
                os.close(master)
                shell.kill()

    def follow(self, step: transcript.Step) -> str:
        command = transcript.carry_over(step.command, self.printed).replace("--token TOKEN", f"--token {self.token}")
        deadline = time.monotonic() + SETTLE_S
        code, output = self.type(step.node, command)
        while command in SETTLES and not re.search(SETTLES[command], output) and time.monotonic() < deadline:
            time.sleep(1)
            code, output = self.type(step.node, command)
        print(f"{step.node}$ {command}\n{output}", end="", flush=True)
        with self.subTest(command):
            self.assertEqual(code, int(command == "atoll doctor"), output)
        self.printed += output
        if command == "atoll cluster token create":
            self.token = output.split()[0]
        return output

    def test_each_guide_shows_what_its_commands_print(self) -> None:
        self.assertCountEqual([path.stem for path in GUIDES.glob("*.md") if transcript.read_steps(path.read_text("utf-8"))],
                              ORDER)
        for name in ORDER:
            path = GUIDES / f"{name}.md"
            text = path.read_text("utf-8")
            results = [(step, self.follow(step)) for step in transcript.read_steps(text)]
            for step, output in reversed(results):
                if os.environ.get("ATL_REWRITE") == "1" and not transcript.agrees(step.output, output):
                    text = text[:step.span[0]] + output + text[step.span[1]:]
                    path.write_text(text, "utf-8")
                    continue
                with self.subTest(f"{name}.md: {step.command}"):
                    self.assertTrue(transcript.agrees(step.output, output), f"it prints:\n{output}")

    def start_proxy(self) -> Rest:
        """Starts nginx on n1 with the guide's file. It shows the node's own certificate."""
        node = self.testbed.node(1)
        own = {"fullchain.pem": f"{node.state_dir}/gateway/cert.pem", "privkey.pem": f"{node.state_dir}/gateway/key.pem",
               "node-ca.pem": self.testbed.state["cacert"]["1"]}
        site = manual.blocks("gateway", "Put nginx in front", "nginx")[0].replace("n1.example.org", "n1")
        site = re.sub(r"/etc/nginx/([\w.-]+)", lambda path: own[path[1]], site)
        file = Path(self.folder, "nginx.conf")
        file.write_text(f"user root; pid {file}.pid; events {{}} http {{ access_log off;\n{site}}}")
        self.testbed.exec(1, "sh", "-c", f"echo 127.0.0.1 n1 >>/etc/hosts && nginx -e {file}.log -c {file}")
        return Rest(node.url.replace(":8006", ":443"), own["node-ca.pem"], self.testbed.state["tokens"]["1"])

    def test_the_proxy_passes_uploads_and_consoles(self) -> None:
        rest = self.start_proxy()
        rest.wait(rest.upload("n1", "local", "import", guests.DISK, lambda *_: None))
        with Terminal(rest, "/nodes/n1") as terminal:
            terminal.expect("login:")


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
