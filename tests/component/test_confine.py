#!/usr/bin/python3
"""atoll-confine, which starts the programs that parse users' images."""
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support.paths import binary
from support.skips import require_root

CONFINE = binary("atoll-confine")


def confined(*words: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([CONFINE, *map(str, words)], capture_output=True, text=True, timeout=120)


class Confine(unittest.TestCase):
    def setUp(self) -> None:
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))  # only root can enter it
        self.secret = self.top / "secret"
        self.secret.write_text("text")

    def image(self, name: str, backing: str, backing_format: str) -> Path:
        subprocess.run(["qemu-img", "create", "-qu", "-fqcow2", "-b", backing, "-F", backing_format, self.top / name, "1M"],
                       check=True)
        return self.top / name

    def test_a_program_has_no_privileges(self) -> None:
        status = dict(line.split(":\t") for line in confined("cat", "/proc/self/status").stdout.splitlines())
        self.assertEqual({int(status[name], 16) for name in ("CapInh", "CapPrm", "CapEff", "CapAmb")}, {0})
        self.assertEqual((status["NoNewPrivs"], status["Groups"].strip()), ("1", ""))
        self.assertNotIn("0", status["Uid"].split() + status["Gid"].split())
        self.assertNotEqual(confined("id", "-u").stdout, confined("id", "-u").stdout)

    def test_a_program_opens_only_what_is_granted(self) -> None:
        append = ("dd", "if=/dev/zero", f"of={self.secret}", "bs=1", "count=1", "seek=4")
        self.assertIn("Permission denied", confined("--write", self.top / "other", "cat", self.secret).stderr)
        self.assertEqual(confined("--read", self.secret, "cat", self.secret).stdout, "text")
        self.assertIn("Permission denied", confined("--read", self.secret, *append).stderr)
        self.assertEqual(confined("--write", self.secret, *append).stderr.count("denied"), 0)
        self.assertEqual(self.secret.read_text(), "text\0")

    def test_a_chain_ends_at_a_raw_file(self) -> None:
        base = self.image("base", str(self.secret), "raw")  # a guest has written this header into its raw disk
        self.image("middle", "base", "raw")
        top = self.image("top", f"../{self.top.name}/middle", "qcow2")
        self.assertEqual(confined("--read-chain", top, "qemu-img", "map", "-fqcow2", top).returncode, 0)
        self.assertIn("Permission denied", confined("--read", top, "qemu-img", "map", "-fqcow2", top).stderr)
        self.assertIn("Permission denied", confined("--read-chain", top, "cat", self.secret).stderr)
        self.assertEqual(confined("--read-chain", base, "cat", self.secret).stdout, "text")
        self.assertIn("Permission denied", confined("--write-chain", base, "truncate", "-s0", self.secret).stderr)

    def test_it_ends_as_the_program_does(self) -> None:
        self.assertEqual(confined("sh", "-c", "exit 3").returncode, 3)
        self.assertEqual(confined("sh", "-c", "kill -KILL $$").returncode, -signal.SIGKILL)
        self.assertEqual(confined("/no/such/program").returncode, 127)
        for sent, status in ((signal.SIGTERM, 5), (signal.SIGKILL, -signal.SIGKILL)):
            script = "trap 'exit 5' TERM; echo; while :; do sleep 0.1; done"
            with subprocess.Popen([CONFINE, "sh", "-c", script], stdout=subprocess.PIPE) as process:
                assert process.stdout is not None
                process.stdout.readline()
                process.send_signal(sent)
                process.communicate(timeout=60)  # until the program has closed the pipe
                self.assertEqual(process.returncode, status)


if __name__ == "__main__":
    require_root("another user")
    unittest.main(verbosity=2)
