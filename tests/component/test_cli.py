#!/usr/bin/python3
"""The command line against a node: as the local root user, and with --host and a token."""
import csv
import io
import json
import os
import re
import shlex
import subprocess
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support.cases import NodeCase, add_user
from support.node import NodeEnv
from support.paths import BUILD, binary
from support.wait import wait_for_api


class CommandLine(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        store = os.path.join(cls.env.node.state_dir, "cli-store")
        cls.env.rest.post("/storage", storage="local", type="dir", path=store, content="iso,vztmpl,images,snippets")
        cls.image = os.path.join(cls.env.folder, "tiny.iso")
        with open(cls.image, "wb") as out:
            out.write(os.urandom(3 << 20))

    def atoll(self, *words, remote=False, token=None, code=0, program="atoll"):
        """Runs a command, checks its exit code and returns (stdout, stderr)."""
        command = [binary(program), *words]
        environment = dict(os.environ)
        if remote:
            environment.update(ATOLL_TOKEN=token or self.env.token, ATOLL_CACERT=self.env.ca)
            command += ["--host", self.env.node.url]
        else:
            command += ["--run-dir", self.env.node.run_dir]
        done = subprocess.run(self.env.node.enter(*command), capture_output=True, text=True, timeout=60, check=False,
                              env=environment)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout, done.stderr

    def terminal(self, *words):
        """Returns the output on a terminal with 80 columns."""
        command = " ".join(shlex.quote(word) for word in (binary(words[0]), *words[1:]))
        done = self.env.run("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", "script", "-qec", f"stty cols 80; {command}",
                            "/dev/null", text_in="")
        return done.stdout.replace("\r", "")

    def link(self, program, *words):
        return self.env.run("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", binary(program), *words).stdout

    def names(self):
        return [v["volid"] for v in self.env.rest.get(self.env.path("storage", "local", "content"))]

    def upload(self, name, **options):
        path = os.path.join(self.env.folder, name)
        os.link(self.image, path)
        self.addCleanup(os.unlink, path)
        self.atoll("storage", "upload", "local", "--content", "iso", "--filename", path, **options)
        self.assertIn(f"local:iso/{name}", self.names())
        stored = os.path.join(self.env.node.state_dir, "cli-store", "template", "iso", name)
        same = self.env.run("cmp", stored, self.image, check=False)
        self.assertEqual(same.returncode, 0, same.stdout + same.stderr)

    def test_upload_at_the_machine(self):
        self.upload("local.iso")

    def test_upload_through_rest(self):
        self.upload("remote.iso", remote=True)

    def test_upload_errors(self):
        for remote in (False, True):
            with self.subTest(remote=remote):
                _, errors = self.atoll("storage", "upload", "local", "--content", "iso", "--filename",
                                       "/nowhere/x.iso", remote=remote, code=2)
                self.assertIn("/nowhere/x.iso", errors)
                _, errors = self.atoll("storage", "upload", "nostore", "--content", "iso", "--filename", self.image,
                                       remote=remote, code=5)
                self.assertIn("nostore", errors)
                _, errors = self.atoll("storage", "upload", "local", "--content", "iso", "--filename", self.image,
                                       "--checksum", "0" * 32, "--checksum-algorithm", "md5", remote=remote, code=1)
                self.assertIn("checksum", errors)
        self.assertNotIn("local:iso/tiny.iso", self.names())

    def test_both_ways_answer_alike(self):
        for words in (("cluster", "resource", "list"), ("storage", "list"), ("api", "get", "/version"), ("pool", "list"),
                      ("api", "get", f"/nodes/{self.env.name}/storage/local/status")):
            with self.subTest(words=words):
                here = json.loads(self.atoll(*words, "--output", "json")[0])
                there = json.loads(self.atoll(*words, "--output", "json", remote=True)[0])
                if isinstance(here, list):
                    self.assertEqual([sorted(r) for r in here], [sorted(r) for r in there])
                else:
                    self.assertEqual(sorted(here), sorted(there))

    def test_long_tasks_are_followed_with_their_log(self):
        for remote in (False, True):
            with self.subTest(remote=remote):
                log, _ = self.atoll("qemu", "create", "--vmid", "300", "--memory", "64", "--virtio0", "local:1",
                                    remote=remote)
                self.assertNotEqual(log.strip(), "")
                upid, _ = self.atoll("qemu", "delete", "300", "--no-follow", "--output", "json", remote=remote)
                log, _ = self.atoll("task", "wait", json.loads(upid), remote=remote)
                self.assertEqual(log.splitlines()[-1], "TASK OK")

    def test_a_command_follows_a_task_that_outlasts_its_assertion(self) -> None:
        hook = os.path.join(self.env.node.state_dir, "cli-store", "snippets", "slow.sh")
        self.env.run("sh", "-c", 'mkdir -p "${0%/*}"; cat >"$0"; chmod 755 "$0"', hook,
                     text_in='#!/bin/sh\n[ "$1" != job-start ] || sleep 310\n')
        self.atoll("storage", "create", "slow", "--type", "dir", "--path", self.env.node.state_dir + "/slow",
                   "--content", "backup")
        self.atoll("qemu", "create", "390")
        done = self.env.atoll("backup", "create", "390", "--storage", "slow", "--script", "local:snippets/slow.sh",
                              timeout=600)
        self.assertIn("TASK OK", done.stdout + done.stderr)
        self.atoll("storage", "delete", "slow")
        self.env.rest.wait(self.env.rest.delete(self.env.path("qemu", 390)))

    def test_a_terminal_gets_tables_that_fit_and_confirmations(self):
        self.atoll("qemu", "create", "310", "--name", "web", "--memory", "64")
        self.addCleanup(self.atoll, "qemu", "delete", "310")
        for words, wanted in (
                (("node", "list"), r"^node +status +mem +maxmem +uptime"),
                (("vm", "list"), rf"\n +310 +web +stopped +{self.env.name}"),
                (("ct", "list"), r"^There are no entries"), (("cluster", "status"), r"^name +type +online"),
                (("cluster", "resource", "list"), r"\nqemu/310 +web +stopped"), (("storage", "usage", "list"), r" [KMGT]iB "),
                (("task", "list"), r"create VM +310 +web +OK"), (("store", "list"), r"priv/authkey.key"),
                (("vm", "set", "310", "--memory", "128"), r"^Virtual machine 310 was changed\.\n$"),
                (("pool", "create", "shown"), r"^Pool shown was created"),
                (("pool", "delete", "shown"), r"^Pool shown was removed")):
            with self.subTest(words=words):
                text = self.terminal("atoll", *words)
                self.assertRegex(text, wanted)
                self.assertLessEqual(max(map(len, text.splitlines())), 80, text)
                self.assertNotRegex(text, r"\b1[67]\d{8}\b", "a time that only programs read")
        task = re.search(r"^(\S+) +create VM +310", self.terminal("atoll", "task", "list"), re.M)[1]
        self.assertIn("TASK OK", self.terminal("atoll", "task", "log", task))

    def test_names_from_other_tools_show_what_scripts_read(self):
        self.link("qm", "create", "311", "-name", "old", "--memory", "64")
        self.addCleanup(self.link, "qm", "destroy", "311")
        self.assertRegex(self.link("qm", "list"), r"(?m)^ +VMID NAME +STATUS +MEM\(MB\) +BOOTDISK\(GB\) PID +\n(.*\n)*"
                                                  r" +311 old +stopped +64 +0\.00 0 +$")
        self.link("qm", "set", "311", "-memory", "96")
        self.assertEqual(self.link("qm", "status", "311"), "status: stopped\n")
        self.assertIn("memory: 96\n", self.link("qm", "config", "311"))
        image = os.path.join(self.env.folder, "small.raw")
        with open(image, "wb") as out:
            out.truncate(1 << 20)
        self.assertIn("unused0: successfully imported disk 'local:311/", self.link("qm", "importdisk", "311", image, "local"))
        self.assertRegex(self.link("qm", "config", "311"), r"(?m)^unused0: local:311/vm-311-disk-0")
        self.assertRegex(self.link("pvesm", "status"), r"(?m)^local +dir +active +\d+ +\d+ +\d+ +[\d.]+%$")
        self.assertEqual(self.link("pvesh", "get", "/cluster/nextid"), "100\n")
        nodes = json.loads(self.link("pvesh", "get", "/nodes", "--output-format", "json"))
        self.assertEqual([row["node"] for row in nodes], [self.env.name])
        self.link("pveum", "user", "add", "anna@pve", "--password", "a good one")
        self.addCleanup(self.link, "pveum", "user", "delete", "anna@pve")
        self.env.rest.__class__(self.env.node.url, self.env.ca).login("anna@pve", "a good one")

    def test_the_tables_of_pveum_and_pvesh_have_fixed_columns(self) -> None:
        def cells(*words: str) -> list[list[str]]:
            return [[cell.strip() for cell in line.split("│")[1:-1]] for line in self.link(*words).splitlines() if "│" in line]

        self.link("pveum", "user", "add", "cell@pve", "--lastname", "Cell")
        self.addCleanup(self.link, "pveum", "user", "delete", "cell@pve")
        self.link("pveum", "acl", "modify", "/storage", "--users", "cell@pve", "--roles", "PVEDatastoreUser",
                  "--propagate", "0")
        self.assertIn(["cell@pve", "", "", "1", "0", "", "", "", "Cell", "pve", "", "", ""], cells("pveum", "user", "list"))
        self.assertIn(["/storage", "PVEDatastoreUser", "user", "cell@pve", "0"], cells("pvesh", "get", "/access/acl"))
        self.assertEqual(cells("pveum", "user", "permissions", "cell@pve", "--path", "/storage")[1:],
                         [["/storage", "Datastore.AllocateSpace"], ["", "Datastore.Audit"]])
        self.link("qm", "create", "331")
        self.addCleanup(self.link, "qm", "destroy", "331")
        head, *tasks = cells("pvenode", "task", "list", "--vmid", "331")
        self.assertEqual(head, ["upid", "type", "id", "user", "starttime", "endtime", "status"])
        self.assertEqual([(row[0][:5], row[1], row[6]) for row in tasks], [("UPID:", "qmcreate", "OK")])
        token = dict(cells("pveum", "user", "token", "add", "cell@pve", "ci", "--privsep", "0"))
        self.assertEqual(list(token), ["key", "full-tokenid", "info", "value"])
        self.atoll("api", "get", "/version", remote=True, token=f"{token['full-tokenid']}={token['value']}")

    def test_links_print_the_lines_that_scripts_search(self) -> None:
        created = self.link("qm", "create", "330", "--scsi0", "local:0.001,format=qcow2", "--ide2", "none,media=cdrom")
        self.addCleanup(self.link, "qm", "destroy", "330")
        self.assertRegex(created, r"\nscsi0: successfully created disk 'local:330/vm-330-disk-0.qcow2,[^\n]*size=\w+'\n$")
        changed = self.link("qm", "set", "330", "--virtio1", "file=local:0.001", "--description", "ä:",
                            "--cipassword", "secret")
        self.assertRegex(changed, r"^update VM 330: -cipassword <hidden> -description ä: -virtio1 file=local:0.001\n"
                                  r"virtio1: successfully created disk 'local:330/vm-330-disk-1\.[^\n]*'\n$")
        for verb, mark in (("config", ""), ("pending", "cur ")):
            lines = self.link("qm", verb, "330").splitlines()
            self.assertIn(mark + "description: %C3%A4%3A", lines)
            self.assertEqual(lines, sorted(lines, key=lambda line: line.split(":")[0]))
        self.assertIn("cur cipassword: ", self.link("qm", "cloudinit", "pending", "330"))
        volume = self.link("pvesm", "alloc", "local", "330", "vm-330-extra.raw", "1M").split("'")[1]
        self.assertEqual(self.link("pvesm", "free", volume), f"Removed volume '{volume}'\n")

        path = self.env.path("qemu", 330, "resize")
        upid = json.loads(self.link("pvesh", "set", path, "--disk", "scsi0", "--size", "+1M", "--output-format", "json"))
        self.assertEqual(self.env.rest.wait(upid), "OK")
        self.assertRegex(self.link("pvesh", "set", path, "--disk", "scsi0", "--size", "+1M"), r"\nUPID:\S+:\n$")

    def test_links_fail_with_255_or_for_a_missing_guest_with_2(self) -> None:
        for line, code, message in (("qm config 998", 2, "Configuration file"), ("pct status 998", 2, "Configuration file"),
                                    ("qm start 998", 255, "Configuration file"), ("qm other", 255, "qm has"),
                                    ("pvesm list other", 255, "storage 'other'"),
                                    ("qm create 998 --cores x", 255, "400 Parameter verification failed.\ncores: ")):
            with self.subTest(line):
                program, *words = line.split()
                output, errors = self.atoll(*words, program=program, code=code)
                self.assertEqual((output, errors[:len(message)]), ("", message))

    def test_unlock_removes_a_stale_lock(self) -> None:
        source = os.path.join(self.env.folder, "locked.conf")
        with open(source, "w", encoding="utf-8") as out:
            out.write("lock: backup\nmemory: 64\n")
        for program, noun, folder in (("qm", "vm", "qemu-server"), ("pct", "ct", "lxc")):
            vmid = "320" if noun == "vm" else "321"
            self.atoll("store", "put", f"nodes/{self.env.name}/{folder}/{vmid}.conf", source)
            self.assertRegex(self.atoll(noun, "set", vmid, "--memory", "96", code=1)[1], r"(?s)is locked \(backup\).*unlock")
            self.link(program, "unlock", vmid)
            self.assertNotIn("lock", self.link(program, "config", vmid))
            self.link(program, "destroy", vmid)

    def test_a_failed_task_is_marked_and_storages_fit_a_terminal(self) -> None:
        self.atoll("storage", "upload", "local", "--content", "iso", "--filename", self.image,
                   "--checksum", "0" * 32, "--checksum-algorithm", "md5", code=1)
        task = re.search(r"^(\S+) .* FAILED: ", self.terminal("atoll", "task", "list"), re.M)[1]
        self.assertIn("TASK ERROR", self.atoll("task", "wait", task, code=1)[0])
        text = self.terminal("pvesm", "status")
        self.assertRegex(text, r"(?m)^local +dir +active +\d+ +\d+ +\d+ +[\d.]+%$")
        self.assertLessEqual(max(map(len, text.splitlines())), 80, text)

    def test_a_token_is_told_how_to_import_a_file(self) -> None:
        self.link("qm", "create", "313")
        self.addCleanup(self.link, "qm", "destroy", "313")
        self.env.rest.post("/access/users", userid="importer@pve")
        self.env.rest.put("/access/acl", path="/", users="importer@pve", roles="PVEAdmin")  # lacks Sys.Modify
        token = "importer@pve!all=" + self.env.rest.post("/access/users/importer@pve/token/all", privsep=0)["value"]
        _, errors = self.atoll("importdisk", "313", self.image, "local", program="qm", remote=True, token=token, code=255)
        self.assertRegex(errors, "atoll storage upload .* 'qm importdisk 313 STORAGE:import/NAME TARGET'")

    def test_a_missing_guest_among_several_nodes(self) -> None:
        far = "nodes/far/qemu-server/314.conf"
        self.atoll("store", "transact", "--operation", f"kind=put,path={far},content={b'cores: 1'.hex()}")
        self.addCleanup(self.atoll, "store", "transact", "--operation", f"kind=delete,path={far}")
        _, errors = self.atoll("vm", "start", "999", remote=True, code=5)
        self.assertIn("guest 999 does not exist, or is not visible", errors)

    def test_each_index_lists_subpaths_that_have_methods(self) -> None:
        methods = json.loads(Path(BUILD, "gen", "reference.json").read_bytes())["methods"]
        paths = {method["path"] for method in methods if "path" in method}
        values = {"node": self.env.name, "storage": "local", "vmid": "100", "osdid": "0", "id": "100-0", "service": "sshd",
                  "pci-id-or-mapping": "0000:00:00.0"}
        indexes = [method["path"] for method in methods if method["command"].endswith(" index")]
        self.assertGreater(len(indexes), 50)
        indexes.remove("/nodes/{node}/sdn/vnets/{vnet}")  # the node has no vnet
        for index in indexes:
            with self.subTest(index):
                rows = self.env.rest.get(re.sub(r"\{(.*?)\}", lambda name: values.get(name[1], "abc"), index))
                self.assertTrue(rows)
                for (name,) in (set(row.values()) for row in rows):
                    self.assertTrue(any(f"{path}/".startswith(f"{index.rstrip('/')}/{name}/") for path in paths), name)
        self.assertIn("does not exist", self.atoll("storage", "index", "absent", code=5)[1])
        self.assertIn("does not exist", self.atoll("sdn", "vnet", "index", "absent", code=5)[1])

    def test_completion_lists_current_objects(self):
        self.atoll("qemu", "create", "312", "--memory", "64")
        self.addCleanup(self.atoll, "qemu", "delete", "312")
        script = ('eval "$(atoll completion bash)"; COMP_LINE=$1; COMP_POINT=${#1}; _atoll "${1%% *}"; '
                  'printf "%s\\n" "${COMPREPLY[@]}"')
        for line, wanted in (("atoll vm start 31", "312"), ("atoll node drain ", self.env.name), ("qm start ", "312"),
                             ("atoll storage volume list l", "local"), ("atoll user user delete admin@", "@pve"),
                             ("qm sta", "start"), ("atoll vm snapshot ", "rollback"), ("atoll firewall vm ", "rule")):
            def offered(line=line):
                # Completion times out after half a second, which a busy machine with sanitizers sometimes exceeds.
                return self.env.run("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}",
                                    f"PATH={os.path.join(BUILD, 'bin')}:{os.environ['PATH']}", "ASAN_OPTIONS=detect_leaks=0",
                                    "bash", "-c", script, "bash", line).stdout.split()
            with self.subTest(line=line):
                wait_for_api(f"{wanted} after '{line}'", 20, lambda: wanted in offered())

    def test_text_options_read_standard_input_and_files(self) -> None:
        self.atoll("pool", "create", "notes")
        self.addCleanup(self.atoll, "pool", "delete", "notes")
        os.mkdir(os.path.join(self.env.folder, "home"))
        with open(os.path.join(self.env.folder, "note"), "w", encoding="utf-8") as out:
            out.write("from a file\n")
        for command, stdin, code, comment, message in (
                ("atoll pool set notes --comment -", "piped\n", 0, "piped", "^$"),
                ("atoll pool set notes --comment -", "", 2, "piped", "nothing to read"),
                ("atoll pool set notes --comment @./missing", "", 2, "piped", "cannot read"),
                ("atoll pool set notes --comment @note", "", 0, "from a file", "^$"),
                ("atoll pool set notes --comment @home", "", 0, "@home", "used as text"),
                ("atoll pool set notes --comment @missing", "", 0, "@missing", "used as text"),
                ("atoll pool set notes --comment=@note", "", 0, "@note", "^$"),
                ("atoll pool set notes --comment=-", "piped", 0, "-", "^$"),
                ("pveum pool modify notes --comment @note", "", 0, "@note", "^$")):
            with self.subTest(command):
                program, *words = command.split()
                done = self.env.run("env", "-C", self.env.folder, os.path.join(BUILD, "bin", program), *words,
                                    "--run-dir", self.env.node.run_dir, text_in=stdin, check=False)
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertRegex(done.stderr, message)
                self.assertEqual(self.env.rest.get("/pools/notes")["comment"], comment)

    def test_exit_codes(self):
        self.env.rest.post("/access/users", userid="weak@pve")
        self.addCleanup(self.env.rest.delete, "/access/users/weak@pve")
        value = self.env.rest.post("/access/users/weak@pve/token/few", privsep=0)["value"]
        self.atoll("qemu", "no-such-verb", "999", code=2)
        self.atoll("qemu", "config", "999", code=5)
        output, errors = self.atoll("qemu", "list", "--node", "elsewhere", code=5)
        self.assertEqual(output, "")
        self.assertIn("there is no node 'elsewhere'", errors)
        self.atoll("qemu", "create", "--vmid", "5", code=2)
        self.atoll("qemu", "create", "--vmid", "301", "--intel-tdx", "tdx", code=2)
        self.atoll("api", "create", "/pools", "--poolid", "p", remote=True, token=f"weak@pve!few={value}", code=4)
        _, errors = self.atoll("api", "get", "/version", "--host", "127.0.0.1:1", remote=False, code=4)
        self.assertIn("token", errors)

    def test_a_machine_without_services(self):
        empty = os.path.join(self.env.folder, "empty")
        os.makedirs(empty, exist_ok=True)
        done = subprocess.run([binary("atoll"), "cluster", "resource", "list", "--run-dir", empty],
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertIn("config-store", done.stderr)


class Everyday(NodeCase):
    """The commands without a noun, with names, tags and a container that really runs."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.env.set_up_storage()
        cls.atoll("vm", "create", "100", "--name", "web", "--memory", "64", "--tags", "prod")
        cls.env.make_ct(200, hostname="cache", tags="prod;small", net0="name=eth0,bridge=vmbr0,ip=192.0.2.20/24")
        cls.atoll("stop", "cache")

    def ids(self) -> list[int]:
        return [row["vmid"] for row in json.loads(self.atoll("list", "-o", "json"))]

    def run_as(self, token: str, *words: str) -> str:
        done = self.env.run("env", f"ATOLL_TOKEN={token}", f"ATOLL_CACERT={self.env.ca}", f"ATOLL_HOST={self.env.node.url}",
                            binary("atoll"), *words, check=False)
        return f"{done.returncode} {done.stdout}{done.stderr}"

    def test_both_kinds_start_take_snapshots_and_stop(self) -> None:
        self.assertEqual(self.atoll("start", "--tag", "prod"),
                         "VM 100 (web) was started.\nContainer 200 (cache) was started.\n")
        self.assertEqual(self.atoll("start", "cache"), "Container 200 (cache) is already running.\n")
        self.assertEqual(self.atoll("shell", "cache", text_in="hostname\n"), "cache\n")
        self.assertRegex(self.atoll("list", "ache"), r"\n +200 +cache +ct +\w+ +192.0.2.20 ")
        self.atoll("stop", "web", "200")
        self.assertEqual([self.status("qemu", 100)["status"], self.status("lxc", 200)["status"]], ["stopped"] * 2)

        self.atoll("snapshot", "web", "cache", "first")
        self.atoll("vm", "snapshot", "create", "web", "second")
        self.assertEqual(self.atoll("snapshot", "ls", "web", "--columns", "name", "--sort", "name", "--no-header").split(),
                         ["current", "first", "second"])
        self.assertEqual(self.atoll("set", "web", "cache", "--memory", "96M").count("was changed"), 2)
        self.assertEqual(self.config("lxc", 200)["memory"], 96)
        self.assertIn("atoll start 200", self.atoll("snapshot", "rollback", "cache", "first", "-o", "table"))
        self.assertNotEqual(self.config("lxc", 200)["memory"], 96)
        for line, wanted in (("snapshot rollback cache ", ["first"]), ("start ca", ["cache"]), ("vm start w", ["web"]),
                             ("stop --tag sm", ["small"]), ("vm launch debian-13", ["debian-13"])):
            wait_for_api(f"{wanted} after '{line}'", 20, lambda line=line, wanted=wanted: wanted == self.env.run(
                "env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", "ASAN_OPTIONS=detect_leaks=0", binary("atoll"), "__complete",
                *line.split(" ")).stdout.split())

    def test_one_failure_does_not_hold_the_others_back(self) -> None:
        self.atoll("vm", "create", "110", "--protection", "1")
        self.atoll("vm", "create", "111")
        self.assertIn("atoll: VM 110: ", self.atoll("vm", "delete", "110", "111", "--yes", code=1))
        self.assertEqual(self.ids(), [100, 110, 200])
        self.atoll("set", "110", "--protection", "0", "--name", "renamed")
        self.atoll("rm", "renamed")

    def test_a_deletion_of_several_needs_yes(self) -> None:
        self.atoll("vm", "create", "120", "--name", "twin", "--tags", "test")
        self.env.make_ct(220, hostname="twin", tags="test")
        self.atoll("ct", "stop", "twin")
        for words in (("delete", "--tag", "test"), ("rm", "120", "220"), ("vm", "delete", "--tag", "test")):
            self.assertRegex(self.atoll(*words, code=2), r"(?s)VM 120 \(twin\).*add --yes")
        self.assertIn("120 (VM on", self.atoll("delete", "twin", "--yes", code=2))
        self.atoll("delete", "120", "absent", "--yes", code=5)
        self.assertIn("For container 220 (twin):", self.atoll("delete", "--tag", "test", "--preview", "--yes"))
        self.assertEqual(self.ids(), [100, 120, 200, 220])
        self.assertEqual([row["vmid"] for row in json.loads(self.atoll("delete", "--tag", "test", "-y", "-o", "json"))],
                         [120, 220])
        self.assertEqual(self.ids(), [100, 200])

    def test_names_work_in_other_commands_and_the_wrong_kind_is_named(self) -> None:
        self.atoll("pool", "create", "shop")
        self.atoll("pool", "set", "shop", "--vms", "web,cache")
        self.assertEqual(sorted(row["vmid"] for row in self.rest.get("/pools/shop")["members"]), [100, 200])
        self.assertIn("web is a virtual machine", self.atoll("ct", "config", "web", code=5))
        self.assertIn("200 is a container", self.atoll("vm", "status", "200", code=5))

    def test_a_clone_needs_only_a_name_and_comes_back_by_it(self) -> None:
        self.rest.put("/cluster/options", bin=3)
        self.atoll("clone", "cache", "copy")
        self.atoll("backup", "create", "copy", "--storage", "local")
        self.atoll("delete", "copy")
        self.atoll("vm", "create", "101")
        self.assertRegex(self.atoll("bin", "restore", "copy", "-o", "table"),
                         r" 102 is back on node .*\nTASK OK\nIt is back.\n$")
        self.atoll("delete", "copy", "101", "--yes", "--for-good")
        self.assertEqual(len(json.loads(self.atoll("backup", "list", "copy"))), 1)
        self.atoll("backup", "guest", "restore", "copy")
        self.atoll("delete", "copy")

    def test_a_tenant_learns_nothing_of_other_guests(self) -> None:
        self.atoll("vm", "create", "130", "--name", "cache", "--tags", "prod")
        self.addCleanup(self.atoll, "delete", "130")
        token = add_user(self.rest, "tenant@pve", (("/vms/130", "PVEVMAdmin"),))
        self.assertEqual(self.run_as(token, "list", "--columns", "vmid", "--no-header").split(), ["0", "130"])
        self.assertIn('"vmid":130', self.run_as(token, "status", "cache"))
        self.assertNotRegex(self.run_as(token, "delete", "--tag", "prod"), "100|200")
        for command, hidden, absent in (("start", "web", "xyz"), ("start", "wev", "xyz"), ("start", "100", "999"),
                                        ("ct status", "web", "xyz"), ("vm status", "200", "999"),
                                        ("stop --tag", "small", "xyz")):
            self.assertEqual(self.run_as(token, *command.split(), hidden).replace(hidden, absent),
                             self.run_as(token, *command.split(), absent))

    def test_lists_have_csv_and_added_columns_but_a_pipe_gets_the_json_of_the_api(self) -> None:
        comment = 'a "quoted", text\nin two lines'
        self.rest.post("/pools", poolid="odd", comment=comment)
        rows = csv.DictReader(io.StringIO(self.atoll("pool", "ls", "--poolid", "odd", "-o", "csv")))
        self.assertEqual([row["comment"] for row in rows], [comment])
        self.assertEqual(json.loads(self.atoll("storage", "list")), self.rest.get("/storage"))
        self.assertNotIn("ip", json.loads(self.atoll("ct", "list"))[0])
        self.assertEqual(self.atoll("ct", "list", "--columns", "name,ip", "-o", "csv"), "name,ip\ncache,192.0.2.20\n")
        wait_for_api("the usage", 30, lambda: re.search(r"available .*iB +[\d.]+%", self.atoll("storage", "ls", "-o", "table")))


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
