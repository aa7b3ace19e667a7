#!/usr/bin/python3
"""`atoll exec` and `atoll cp` through the API, in real containers and in a VM."""
import os
import pty
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import ClassVar

import support_path  # noqa: F401
from support.cases import NodeCase
from support.paths import BUILD
from support.wait import wait_for

STREAMS = "cat; echo error >&2; exit 7"


class Exec(NodeCase):
    token: ClassVar[str]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        cls.env.make_ct(101)
        cls.token = cls.client("dev@pve", ("/vms", "PVEAuditor"), ("/vms", "PVEVMExec")).token
        cls.on_node("echo app:x:70:71::/home/app:/bin/sh >>/etc/passwd; echo extra:x:72:app >>/etc/group")

    @classmethod
    def on_node(cls, script: str) -> str:
        return cls.atoll("exec", "--run-dir", cls.env.node.run_dir, "101", "--", "sh", "-c", script)

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def command(self, *words: str) -> list[str]:
        return [f"{BUILD}/bin/atoll", "--host", self.env.node.url, "--cacert", self.env.ca, *words]

    def desk(self, *words: str, data: bytes = b"", token: str = "") -> tuple[int, bytes, str]:
        """Runs the command line outside the node."""
        done = subprocess.run(self.command(*words), input=data, capture_output=True, timeout=120, check=False,
                              cwd=self.folder, env={**os.environ, "ATOLL_TOKEN": token or self.token})
        return done.returncode, done.stdout, done.stderr.decode()

    def inside(self, guest: str, script: str, *options: str) -> str:
        code, output, errors = self.desk("exec", guest, *options, "--", "sh", "-ec", script)
        self.assertEqual((code, errors), (0, ""))
        return output.decode()

    def copy(self, *words: str, error: str = "") -> None:
        code, _, errors = self.desk("cp", *words)
        self.assertEqual((code != 0, error in errors), (bool(error), True), errors)

    def check_copies(self, guest: str, size: int) -> None:
        tree = self.folder / "tree"
        (tree / "deep/empty").mkdir(parents=True)
        (tree / "deep/größe").write_bytes(os.urandom(size))
        (tree / "deep/größe").chmod(0o750)
        (tree / ("long" * 40)).write_text("x")
        (tree / "link").symlink_to("/etc/passwd")
        self.copy("tree", f"{guest}:/tmp", error="copy it with -r")
        self.copy("missing", f"{guest}:/tmp", error="No such file")
        self.copy("-r", "tree", f"{guest}:/no/such", error="No such file")
        self.copy(f"{guest}:/missing", ".", error="No such file")
        self.copy("-r", "tree", f"{guest}:/tmp")
        self.copy("-r", "tree", f"{guest}:/tmp/renamed")
        self.copy("-r", "tree/.", f"{guest}:/tmp/content")
        self.copy(f"{guest}:/tmp/tree", "back", error="copy it with -r")
        self.copy("-r", f"{guest}:/tmp/tree", "no/such", error="cannot write 'no/such'")
        for name in ("tree", "renamed", "content/."):
            self.copy("-r", f"{guest}:/tmp/{name}", f"back-{name[0]}")
            subprocess.run(["diff", "-r", "--no-dereference", tree, self.folder / f"back-{name[0]}"], check=True)
        self.copy(f"{guest}:/tmp/tree/deep/größe", "one")
        self.assertEqual((self.folder / "one").stat().st_mode & 0o7777, 0o750)
        self.assertEqual(self.inside(guest, "stat -c %u:%g /tmp/tree/deep/größe"), "0:0\n")

    def test_a_program_gets_its_streams_and_returns_its_code(self) -> None:
        data = os.urandom(5 << 20)
        self.assertEqual(self.desk("exec", "ct101", "--", "sh", "-c", STREAMS, data=data), (7, data, "error\n"))
        self.assertEqual(self.desk("exec", "101", "--", "true", data=data), (0, b"", ""))
        self.assertEqual(self.desk("exec", "101", "--", "sh", "-c", "kill -9 $$")[0], 137)
        self.assertEqual(self.desk("exec", "101", "--", "nothing")[::2],
                         (127, "atoll: cannot run 'nothing' in container 101: no such program\n"))
        self.assertEqual(self.inside("101", "echo $(id -G) $(id -u) $PWD $HOME $A >/dev/stdout; ls /proc/self/fd | wc -l",
                                     "--user", "app", "--workdir", "/tmp", "--env", "A=b c"),
                         "71 72 70 /tmp /home/app b c\n4\n")
        self.assertIn("no user or group 'nobody2'", self.desk("exec", "101", "--user", "nobody2", "--", "true")[2])

    def test_an_application_gives_its_user_and_its_variables(self) -> None:
        self.rest.put(self.env.path("lxc", 101, "config"), env="OF_APP=1", user="app", workdir="/tmp")
        self.addCleanup(self.task, "lxc/101/status/start")
        self.addCleanup(self.rest.put, self.env.path("lxc", 101, "config"), delete="env,user,workdir,entrypoint")
        self.addCleanup(self.task, "lxc/101/status/stop")
        self.rest.put(self.env.path("lxc", 101, "config"), entrypoint="sleep 1000")
        self.task("lxc/101/status/stop")
        self.task("lxc/101/status/start")
        script = "echo $(id -u) $PWD $OF_APP"
        self.assertEqual([self.inside("101", script), self.on_node(script)], ["70 /tmp 1\n"] * 2)
        (self.folder / "own").write_text("x")
        self.copy("own", "101:/tmp/")
        self.assertEqual(self.inside("101", "stat -c %u:%g own"), "70:71\n")

    def test_a_terminal_and_the_end_of_a_session(self) -> None:
        master, slave = pty.openpty()
        self.addCleanup(os.close, master)
        script = "stty size </dev/tty; read line; echo got $line; exit 3"
        with subprocess.Popen(self.command("exec", "101", "--", "sh", "-c", script), stdin=slave, stdout=slave,
                              env={**os.environ, "ATOLL_TOKEN": self.token}) as child:
            os.close(slave)
            self.assertIn(b"24 80", os.read(master, 99))
            os.write(master, b"text\r")
            self.assertEqual(child.wait(20), 3)
            self.assertIn(b"got text", os.read(master, 99))

        def sleepers() -> str:
            return self.inside("101", "ps | grep -o 'sleep 77[0-9]' || true")
        self.inside("101", "sleep 770 >/dev/null 2>&1 &")
        short_lived = self.client("short@pve", ("/vms/101", "PVEAuditor"), ("/vms/101", "PVEVMExec")).token
        for token in (self.token, short_lived):
            with subprocess.Popen(self.command("exec", "101", "--", "sleep", "771"), stdin=subprocess.DEVNULL,
                                  env={**os.environ, "ATOLL_TOKEN": token}) as child:
                wait_for("the program", 20, lambda: "771" in sleepers())
                if token == short_lived:
                    self.rest.put("/access/acl", path="/vms/101", roles="PVEVMExec", users="short@pve", delete=1)
                else:
                    child.kill()
                self.assertNotEqual(child.wait(20), 0)
            wait_for("only the background program to stay", 20, lambda: sleepers() == "sleep 770\n")

    def test_files_of_a_container_have_its_ids_and_no_link_leads_out(self) -> None:
        self.check_copies("101", 3 << 20)
        (self.folder / "host").mkdir()
        (self.folder / "host/secret").write_text("of the host")
        self.inside("101", f"ln -s {shlex.quote(str(self.folder))}/host /tmp/out; touch /tmp/suid; chmod 4755 /tmp/suid")
        self.copy("101:/tmp/out/secret", "stolen", error="No such file")
        self.copy("one", "101:/tmp/out/", error="No such file")
        self.copy("101:/tmp/suid", ".")
        self.assertEqual((self.folder / "suid").stat().st_mode & 0o7777, 0o755)
        self.assertEqual(os.listdir(self.folder / "host"), ["secret"])

    def test_the_privilege_is_one_of_its_own(self) -> None:
        owner = self.client("owner@pve", ("/vms", "PVEVMAdmin")).token
        self.assertIn("VM.Exec", self.desk("exec", "101", "--", "true", token=owner)[2])
        self.assertIn("VM.Exec", self.desk("cp", "101:/etc/passwd", ".", token=owner)[2])
        self.assertNotIn("VM.Exec", self.rest.get("/access/roles/Administrator"))
        self.env.make_ct(102, unprivileged=0)
        self.assertIn("privileged container", self.desk("exec", "102", "--", "true")[2])
        self.assertEqual(self.desk("exec", "102", "--", "hostname", token=self.env.token), (0, b"ct102\n", ""))

    def test_a_vm_uses_its_agent(self) -> None:
        self.env.make_vm(100)
        self.env.wait_for_agent(100)
        for data in (os.urandom(90_000), os.urandom(400_000)):
            self.assertEqual(self.desk("exec", "vm100", "--", "sh", "-c", STREAMS, data=data), (7, data, "error\n"))
        self.assertIn("no option user", self.desk("exec", "100", "--user", "app", "--", "true")[2])
        self.check_copies("100", 600_000)
        self.assertEqual(self.inside("100", "ls -A /var/tmp"), "")


if __name__ == "__main__":
    unittest.main()
