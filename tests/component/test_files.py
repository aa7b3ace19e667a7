#!/usr/bin/python3
"""Files that people write: every service reads them alike, warnings reach the user, and the editor loop is safe."""
import json
import re
import subprocess
import unittest
import urllib.parse
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.guest_identity import without_identity
from support.node import NodeEnv
from support.paths import binary
from support.rest import Rest
from support.wait import wait_for_api

ATOLL = binary("atoll")
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIB+/ anna@büro"


def notepad(text: str) -> bytes:
    return text.replace("\n", "\r\n").encode("utf-8-sig")


class Files(unittest.TestCase):
    env: NodeEnv
    vm: str
    ct: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.vm = f"nodes/{cls.env.name}/qemu-server/700.conf"
        cls.ct = f"nodes/{cls.env.name}/lxc/701.conf"

    def atoll(self, *words: str, code: int = 0, editor: str = "false") -> subprocess.CompletedProcess[str]:
        script = self.local("editor", editor.encode())
        done = self.env.run("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", f"VISUAL=sh '{script}'",
                            f"TMPDIR={self.env.folder}", ATOLL, *words, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def local(self, name: str, content: bytes) -> str:
        path = Path(self.env.folder, name)
        path.write_bytes(content)
        return str(path)

    def plant(self, path: str, content: bytes) -> str:
        """Stores the bytes unchanged for the time of the test, and returns the warnings."""
        before = self.env.atoll("store", "show", path, check=False)
        undo = f"kind=put,content={before.stdout.encode().hex()}" if before.returncode == 0 else "kind=delete"
        self.addCleanup(self.atoll, "store", "transact", "--operation", f"{undo},path={path}")
        done = self.atoll("store", "transact", "--operation", f"kind=put,path={path},content={content.hex()}")
        self.env.rest.get("/version")  # the gateway learns the revision, and the agents wait for it
        return done.stderr

    def show(self, path: str) -> str:
        return without_identity(self.atoll("store", "show", path).stdout)

    def warnings(self, path: str, token: str = "", **change: Any) -> str:
        headers = {"Content-Type": "application/json", "Authorization": "PVEAPIToken=" + (token or self.env.token)}
        method, sent = ("PUT", json.dumps(change)) if change else ("GET", None)
        status, _, _, body = self.env.rest.raw(method, path, sent, headers)
        self.assertEqual(status, 200, body)
        return "\n".join(json.loads(body).get("warnings", []))

    def test_all_services_read_a_file_alike(self) -> None:
        rest = self.env.rest
        self.assertEqual(self.plant(self.vm, notepad("Name = buero # x\nMemory : 2G\nTags: a, b\n")), "")
        self.plant("datacenter.cfg", notepad("Keyboard = DE # ours\nnext_id: Lower = 900, upper = 950\n"))
        self.plant("ha/resources.cfg", notepad("VM:700 # web\nState = Disabled\n"))
        self.assertEqual(int(rest.get(self.env.path("qemu", 700, "config"))["memory"]), 2048)
        self.assertEqual([row["name"] for row in rest.get("/cluster/resources", type="vm")], ["buero"])
        self.assertEqual(rest.get("/cluster/options")["keyboard"], "de")
        self.assertEqual(rest.get("/version")["keyboard"], "de")
        self.assertEqual(int(rest.get("/cluster/nextid")), 900)
        self.assertEqual(rest.get("/cluster/ha/resources/vm:700")["state"], "disabled")
        self.assertEqual(rest.get(self.env.path("qemu", 700, "status", "current"))["ha"]["managed"], 1)
        self.assertEqual(self.warnings("/cluster/status"), "")

    def test_the_status_shows_faults_that_only_agents_find(self) -> None:
        def status() -> str:
            return self.warnings("/cluster/status")
        self.addCleanup(wait_for_api, "the warnings to go", 30, lambda: status() == "")
        interfaces = Path(self.env.node.interfaces_file())
        self.addCleanup(interfaces.write_text, interfaces.read_text())
        interfaces.write_text("ifcae vmbr9 inet manual\n" + interfaces.read_text())
        self.plant("storage.cfg", b"dir: odd\n\tpath /srv\n\tdisable 1\n\tis_mountpoint maybe\n")
        wait_for_api("both warnings", 30, lambda: "interfaces:1: 'ifcae'" in status() and "storage.cfg:4: " in status())

    def test_a_faulty_line_is_reported_and_survives_a_change(self) -> None:
        for path, text, url, change in (
                (self.vm, "name: a\ncolour: red\n", self.env.path("qemu", 700, "config"), {"cores": 2}),
                (self.ct, "rootfs: /srv/ct\ncolour: red\n", self.env.path("lxc", 701, "config"), {"cores": 1}),
                ("datacenter.cfg", "keyboard: de\ncolour: red\n", "/cluster/options", {"language": "de"}),
                ("ha/groups.cfg", f"group: near\n\tcolour red\n\tnodes {self.env.name}\n",
                 "/cluster/ha/groups/near", {"comment": "x"})):
            with self.subTest(path):
                expected = f"{path}:2: 'colour'"
                self.assertIn(expected, self.plant(path, text.encode()))
                self.assertIn(expected, self.warnings(url))
                self.assertIn(expected, self.atoll("cluster", "status").stderr)
                answer = self.warnings(url, **change)
                line = self.show(path).split("colour")[0].count("\n") + 1
                self.assertIn(f"{path}:{line}: 'colour'", answer)
                self.assertIn(f"{path}:{line}: 'colour'", self.warnings("/cluster/status"))
        self.doCleanups()
        self.assertEqual(self.warnings("/cluster/status"), "")

    def test_the_status_lists_the_faults_of_files_that_put_does_not_check(self) -> None:
        files = {"jobs.cfg": "realm-sync: s\n\tcolour red\n\trealm pve\n\tenabled 0\n",
                 "mapping/usb.cfg": "key\n\tcolour red\n",
                 f"nodes/{self.env.name}/config": "ksm: 1\ncolour: red\n"}
        for path, text in files.items():
            self.assertEqual(self.plant(path, text.encode()), "")
        self.plant("sdn/dns.cfg", b"powerdns: names\n\tcolour red\n")
        lines = self.atoll("cluster", "status").stderr
        self.assertCountEqual(re.findall(r"(\S+):\d+: ", lines), [*files, "sdn/dns.cfg"], lines)
        self.doCleanups()
        self.assertEqual(self.warnings("/cluster/status"), "")

    def test_warnings_need_the_right_to_read_the_file(self) -> None:
        value = self.env.rest.post("/access/users/" + self.env.token.split("!")[0] + "/token/few", privsep=1)
        name = value["full-tokenid"]
        token = f"{name}={value['value']}"
        self.plant("user.cfg", (self.show("user.cfg") + f"role:Cpu:VM.Config.CPU:\nacl:1:/vms:{name}:Cpu:\nusr:x:\n").encode())
        self.plant("storage.cfg", b"dir: one\n\tpath /srv\n\tdisable\n\tcontnet iso\n")
        self.plant(self.vm, b"cipasword: hunter2\n")
        self.plant("datacenter.cfg", b"http_proxy: htp://me:hunter2@proxy\n")
        everything = self.warnings("/cluster/status")
        for part in ("user.cfg:", "storage.cfg:4: 'contnet'", f"{self.vm}:1: 'cipasword'", "datacenter.cfg:1: 'http_proxy'"):
            self.assertIn(part, everything)
        self.assertNotIn("hunter2", everything)
        self.assertEqual(self.warnings("/cluster/options", token), "")
        self.assertEqual(self.warnings(self.env.path("qemu", 700, "config"), token, cores=2), "")
        self.env.rest.put("/access/acl", path="/", tokens=name, roles="PVEAuditor", propagate=0)
        self.assertRegex(self.warnings("/cluster/status", token), r"\Adatacenter.cfg:1: [^\n]*\Z")

    def test_a_warning_follows_its_guest_and_a_removed_node_goes_with_the_last_one(self) -> None:
        far = "nodes/gone/qemu-server/700.conf"
        self.plant(self.vm, b"cores: many\n")
        self.atoll("store", "transact", "--operation", f"kind=rename,path={self.vm},to={far}")
        self.assertIn(f"{far}:1: 'cores'", self.warnings("/cluster/status"))
        self.atoll("store", "transact", "--operation", f"kind=rename,path={far},to={self.vm}")
        self.assertEqual([row["node"] for row in self.env.rest.get("/nodes")], [self.env.name])
        self.assertEqual(self.warnings(self.env.path("qemu", 700, "config"), cores=2), "")
        self.assertEqual(self.warnings("/cluster/status"), "")

    def test_a_new_guest_needs_a_node_of_the_cluster(self) -> None:
        far, source = "nodes/n9/qemu-server/730.conf", self.local("far.txt", b"cores: 2\n")
        self.assertIn("'n9' is not in the cluster", self.atoll("store", "put", far, source, code=2).stderr)
        self.atoll("store", "edit", far, editor="true", code=2)
        self.atoll("store", "put", far.replace("n9", self.env.name), source, "--dry-run")
        self.atoll("store", "put", far, source, "--force")
        self.addCleanup(self.atoll, "store", "transact", "--operation", f"kind=delete,path={far}")
        self.atoll("store", "put", far, source)

    def test_put_checks_before_it_stores(self) -> None:
        self.plant(self.vm, b"cores: 1\n")
        source = self.local("vm.txt", notepad("cores: 2\nmmeory: 1G\n"))
        self.assertIn(f"{source}:2: 'mmeory'", self.atoll("store", "put", self.vm, source, code=2).stderr)
        self.atoll("store", "put", self.vm, source, "--force", "--dry-run")
        self.atoll("store", "put", self.vm, self.local("binary", b"\x7fELF\0\0\0\1"), "--force", code=2)
        self.assertIn("is empty", self.atoll("store", "put", self.vm, "-", code=2).stderr)
        raw = self.local("ct.txt", b"lxc.rootfs.path: /\n")
        self.assertIn("does not start", self.atoll("store", "put", self.vm.replace("qemu-server", "lxc"), raw, code=2).stderr)
        self.atoll("store", "put", ".state/mine", source, code=2)
        self.assertEqual(self.show(self.vm), "cores: 1\n")
        self.assertIn("'mmeory'", self.atoll("store", "put", self.vm, source, "--force").stderr)
        stored = json.loads(self.atoll("store", "read", self.vm).stdout)["file"]["content"]
        self.assertEqual(without_identity(bytes.fromhex(stored).decode()), "cores: 2\nmmeory: 1G\n")

    def test_edit_returns_to_the_faulty_line(self) -> None:
        self.plant(self.vm, b"cores: 1\n")
        editor = 'if [ "$1" = +3 ]; then sed -i s/mmeory/memory/ "$2"; else echo "mmeory: 1G" >>"$1"; fi'
        self.assertIn(f"{self.vm}:3: 'mmeory'", self.atoll("store", "edit", self.vm, editor=editor).stderr)
        self.assertIn("not changed", self.atoll("store", "edit", self.vm, editor="true").stdout)
        self.atoll("store", "edit", self.vm, editor=': >"$1"; false', code=1)
        self.atoll("store", "edit", self.vm, editor='[ "$1" = +1 ] || echo nonsense >"$1"', code=2)
        self.assertEqual(self.show(self.vm), "cores: 1\nmemory: 1G\n")

    def test_edit_keeps_a_concurrent_change(self) -> None:
        self.addCleanup(self.atoll, "store", "transact", "--operation", f"kind=delete,path={self.vm}")
        for cores in (2, 3):  # the other writer creates the file, then changes it
            editor = f'echo "name: mine" >"$1"; echo "cores: {cores}" | "{ATOLL}" store put {self.vm} -'
            errors = self.atoll("store", "edit", self.vm, editor=editor, code=1).stderr
            self.assertEqual(self.show(self.vm), f"cores: {cores}\n")
            copy = Path(re.findall("kept in (.*)", errors)[0])
            self.assertEqual(copy.read_bytes(), b"name: mine\n")
            self.assertEqual(copy.parent.stat().st_mode & 0o777, 0o700)

    def test_a_list_holds_no_private_file(self) -> None:
        files = {row["path"]: row for row in json.loads(self.atoll("store", "list").stdout)["file"]}
        self.assertIn("content", files["user.cfg"])
        self.assertNotIn("content", files["priv/authkey.key"])
        self.assertNotIn("content", files["priv/token.cfg"])

    def test_key_password_and_token_files(self) -> None:
        self.plant(self.vm, b"cores: 1\n")
        config = self.env.path("qemu", 700, "config")
        for value in (self.local("k1.pub", notepad(f"# mine\n{KEY}\n")), KEY, urllib.parse.quote(KEY + "\n", safe="")):
            self.env.rest.put(config, delete="sshkeys")
            self.atoll("vm", "set", "700", "--sshkeys", value)
            stored = wait_for_api("the key", 30, lambda: self.env.rest.get(config).get("sshkeys"))
            self.assertEqual(urllib.parse.unquote(stored), KEY + "\n")
        self.assertIn("cannot read 'k2.pub'", self.atoll("vm", "set", "700", "--sshkeys", "k2.pub", code=2).stderr)
        wrong = self.local("k3.pub", b"hello\n")
        self.assertIn("k3.pub:1: 'hello'", self.atoll("ct", "create", "702", "--ssh-public-keys", wrong, code=2).stderr)
        password = self.local("password", notepad("pässword #1\n"))
        self.atoll("api", "create", "/access/users", "--userid", "anna@pve", "--password", "@" + password)
        self.assertIn("ticket", Rest(self.env.node.url, self.env.ca).login("anna@pve", "pässword #1"))
        token = self.local("token", notepad(f"# test\nPVEAPIToken={self.env.token} \n"))
        self.atoll("pool", "list", "--host", self.env.node.url, "--cacert", self.env.ca, "--token-file", token)

    def test_another_encoding_is_refused_with_the_way_to_convert_it(self) -> None:
        self.plant(self.vm, b"cores: 1\n")
        for content in ("#한글\ncores: 2\n".encode("euc-kr"), "cores: 2\n".encode("utf-16")):
            put = self.atoll("store", "put", self.vm, self.local("vm.txt", content), "--force", code=2)
            self.assertRegex(put.stderr, "vm.txt:1: .*not UTF-8.*iconv")
            raw = self.atoll("store", "transact", "--operation", f"kind=put,path={self.vm},content={content.hex()}", code=2)
            self.assertRegex(raw.stderr, "700.conf:1: .*not UTF-8.*iconv")
            self.plant(f"priv/own{len(content)}.cfg", content)
            self.plant(f"own{len(content)}.txt", content)
        self.assertEqual(self.show(self.vm), "cores: 1\n")

    def test_lists_may_be_arrays_and_hold_blanks(self) -> None:
        self.plant(self.vm, b"cores: 1\n")
        self.plant(self.ct, b"rootfs: /srv/ct\n")
        for url in (self.env.path("qemu", 700, "config"), self.env.path("lxc", 701, "config")):
            for tags, expected in (("Web,db db", "db;web"), (["gamma", "beta;alpha"], "alpha;beta;gamma"), (";a;a;", "a")):
                self.warnings(url, tags=tags, searchdomain=["a.test", "b.test"])
                config = self.env.rest.get(url)
                self.assertEqual((config["tags"], config["searchdomain"]), (expected, "a.test b.test"))


if __name__ == "__main__":
    unittest.main()
