#!/usr/bin/python3
"""/etc/pve on one node, with the tools that people use on it."""
import json
import os
import pathlib
import unittest
from typing import cast

import support_path  # noqa: F401
from support.guest_identity import without_identity
from support.manual import blocks
from support.node import NodeEnv
from support.paths import BUILD
from support.skips import require_programs
from support.wait import wait_for

env = cast(NodeEnv, None)  # setUpModule() sets it


def shell(script: str, fails: bool = False) -> str:
    """Runs a script in /etc/pve, and returns both outputs."""
    done = env.run("env", f"ATOLL_RUN_DIR={env.node.run_dir}", f"PATH={BUILD}/bin:/usr/sbin:/usr/bin", f"T={env.folder}",
                   "bash", "-ec", "cd /etc/pve; " + script, check=False, timeout=180)
    if (done.returncode != 0) != fails:
        raise AssertionError(f"exit code {done.returncode}: {script}\n{done.stdout}{done.stderr}{env.log_text('config-fs')}")
    return done.stdout + done.stderr


def count_changes(script: str) -> int:
    """Returns how many files the script has written or deleted in the tree."""
    def read_log(mark: str) -> int:
        shell(f"echo >{mark}")
        wait_for("the log", 30, lambda: mark in env.log_text("config-fs"))
        return env.log_text("config-fs").count("file-changed")
    shell("echo 1 >.debug")
    before = read_log(os.urandom(8).hex())
    shell(script)
    return read_log(os.urandom(8).hex()) - before - 1


def setUpModule() -> None:
    global env
    require_programs("vim")
    env = NodeEnv(etc_pve=True, extra={"compute-agent": ["--driver", "fake", "--lxc-driver", "fake"]})
    unittest.addModuleCleanup(env.stop)
    env.rest.post("/pools", poolid="web")


class Files(unittest.TestCase):
    def test_links_modes_and_dot_files(self) -> None:
        self.assertEqual(shell("readlink local lxc").split(), [f"nodes/{env.name}", f"nodes/{env.name}/lxc"])
        self.assertEqual(shell("stat -c %a . user.cfg priv priv/token.cfg local/priv .vmlist; stat -c %U:%G user.cfg").split(),
                         ["755", "640", "700", "600", "700", "440", "root:www-data"])
        version = shell("cat .version")
        self.assertRegex(shell("echo 'cores: 1' >lxc/400.conf; grep '^\"400' .vmlist"), f'"node": "{env.name}", "type": "lxc"')
        self.assertNotEqual(shell("cat .version"), version)
        for name, key in ((".members", "nodename"), (".vmlist", "ids"), (".version", "user.cfg"), (".clusterlog", "data")):
            self.assertIn(key, json.loads(shell(f"cat {name}")))
        self.assertIn("pve2.3-vm/400:", shell("chmod 640 user.cfg; cat .rrd"))
        for script in ("chmod 644 user.cfg", "chown nobody user.cfg", "rm local", "rmdir ha", "mkdir .state", "ln -s a b",
                       "echo >.vmlist", "cp user.cfg corosync.conf", "ls .state"):
            shell(script, fails=True)

    def test_the_guide_restores_the_whole_folder(self) -> None:
        shell("echo 'cores: 1' >lxc/450.conf; mkdir priv/lock/old; cp -a . $T/copy; rmdir priv/lock/old")
        shell("tar -C $T/copy -czf $T/pve.tar.gz .")
        shell("rm lxc/450.conf; atoll pool delete web; cd $T\n" + blocks("etc-pve", "Restoring the whole folder")[0])
        self.assertEqual(without_identity(shell("cat lxc/450.conf; rm lxc/450.conf; test ! -e priv/lock/old")), "cores: 1\n")
        wait_for("the pool", 30, lambda: "web" in [pool["poolid"] for pool in env.rest.get("/pools")])

    def test_another_encoding_fails_at_the_write(self) -> None:
        shell("echo 'cores: 1' >qemu-server/471.conf; printf '#M\\374ller\\n' >own.txt")
        for script in ("printf '#M\\374ller\\n' >>qemu-server/471.conf", "cp own.txt qemu-server/471.conf",
                       "mv own.txt qemu-server/471.conf"):
            shell(script, fails=True)
        shell("(printf '#M\\303'; printf '\\274ller\\n') >>qemu-server/471.conf; rm own.txt")
        self.assertRegex(shell("cat qemu-server/471.conf; rm qemu-server/471.conf"), "(?s)(?=.*cores: 1).*#Müller")

    def test_tools_that_copy_and_append(self) -> None:
        shell("echo a >made; chmod 600 made; mv made moved; chown nobody moved; mkdir new; chmod 700 new; rm -r moved new")
        self.assertEqual(len(set(shell("stat -c %y .members; sleep 1.5; stat -c %y .members").splitlines())), 1)
        shell("printf 'memory: 64\\ncores: 1\\n' >qemu-server/470.conf; echo 'memory: 99' >>qemu-server/470.conf")
        self.assertEqual(without_identity(shell("cat qemu-server/470.conf; rm qemu-server/470.conf")), "cores: 1\nmemory: 99\n")
        shell("printf 'memory: 64\\n\\n[old]\\nmemory: 32\\n' >qemu-server/470.conf")
        shell("printf 'memory: 99\\n[new]\\ncores: 2\\n' >>qemu-server/470.conf")
        self.assertEqual(without_identity(shell("cat qemu-server/470.conf; rm qemu-server/470.conf")),
                         "memory: 99\n\n[old]\nmemory: 32\n[new]\ncores: 2\n")

    def test_only_root_reads_secrets_or_writes(self) -> None:
        shell("echo s | tee priv/s local/priv/s local/s.key")
        web = "setpriv --reuid www-data --regid www-data --clear-groups "
        self.assertIn("admin@pve", shell(web + "cat user.cfg"))
        self.addCleanup(env.rest.put, "/cluster/options", delete="http_proxy")
        env.rest.put("/cluster/options", http_proxy="http://127.0.0.1:2")
        self.assertIn("http_proxy", shell(web + "cat datacenter.cfg"))
        env.rest.put("/cluster/options", http_proxy="http://ann:secret@127.0.0.1:2")
        for script in ("cat datacenter.cfg", "cat priv/s", "ls priv", "cat local/priv/s", "cat local/s.key",
                       "tee -a user.cfg", "touch new"):
            self.assertIn("Permission denied", shell(web + script, fails=True))
        self.assertIn("Permission denied", shell("setpriv --reuid 65534 --regid 65534 --clear-groups cat user.cfg", fails=True))
        with open(f"/proc/{env.pid('config-fs')}/status", encoding="utf-8") as status:
            self.assertRegex(status.read(), r"(?s)Uid:\t[1-9].*CapBnd:\t0+\n")

    def test_only_root_reads_a_guest_with_a_secret(self) -> None:
        web = "setpriv --reuid www-data --regid www-data --clear-groups "
        for path, line in (("qemu-server/480.conf", "cipassword: secret"), ("lxc/481.conf", "env: KEY=secret"),
                           ("lxc/482.conf", "lxc.environment = KEY=secret"), ("lxc/483.conf.old", "# ENV: KEY=secret")):
            self.addCleanup(shell, f"rm {path}")
            self.assertIn("cores", shell(f"echo 'cores: 1' >{path}; {web} cat {path}"))
            self.assertEqual(shell(f"echo '{line}' >>{path}; stat -c %a {path}").strip(), "600")
            self.assertIn("Permission denied", shell(f"{web} cat {path}", fails=True))

    def test_a_write_is_one_transaction(self) -> None:
        for script in ("echo a >one", "{ echo a; /bin/echo b; echo c; } >one", "sh -c 'cat user.cfg >one'", "echo d >>one",
                       "sed -i s/d/e/ one", ": >one", "touch two"):
            self.assertEqual(count_changes(script), 1, script)
        self.assertEqual(shell("echo old >one; exec 3<one; { echo new; cat one >&2; } >one; cat - one <&3"), "old\nnew\nold\n")

    def test_concurrent_appends_lose_no_line(self) -> None:
        lines = shell("for w in a b c d; do for i in {1..40}; do echo $w$i >>log; done & done; wait; atoll store show log")
        self.assertCountEqual(lines.split(), [f"{writer}{i}" for writer in "abcd" for i in range(1, 41)])

    def test_a_failed_write_keeps_the_old_content(self) -> None:
        shell("head -c 1048576 /dev/urandom >$T/big; cp $T/big big")
        for script in ("echo >>big", "head -c 1048577 /dev/zero >big", "truncate -s 2M big", "sed -i 1ix big",
                       "head -c 2M /dev/zero >$T/huge; mv $T/huge big"):
            self.assertIn("File too large", shell(script, fails=True))
            shell("cmp big $T/big")
        shell("yes '# comment' | head -c 2000000 >firewall/cluster.fw; sed -i 1d firewall/cluster.fw; rm firewall/cluster.fw")

    def test_folders_and_odd_names(self) -> None:
        shell("mkdir -p $T/own/{empty,a/b}; echo x >$T/own/a/b/'größe 100%'; cp -a $T/own . || true; echo y >lxc/notes.txt")
        env.wait_restarted(env.kill("config-fs"))
        self.assertEqual(shell("diff -r own $T/own; mv own/empty own/void; ls own; cat lxc/notes.txt"), "a\nvoid\ny\n")
        shell("echo x | atoll store put own/made/by/service -; rm -r own; test ! -e own")

    def test_mkdir_is_a_lock(self) -> None:
        self.assertIn("File exists", shell("mkdir priv/lock/job; touch priv/lock/job; mkdir priv/lock/job", fails=True))
        take = "atoll store lock --name job --owner test --ttl_ms 4000"
        self.assertIn("got timeout", shell(take, fails=True))
        self.assertIn("busy", shell(f"rmdir priv/lock/job; {take}; rmdir priv/lock/job", fails=True))
        shell("until mkdir priv/lock/job; do sleep 0.2; done; rmdir priv/lock/job")


class Guests(unittest.TestCase):
    def make_guest(self, vmid: int) -> None:
        shell(f"qm create {vmid} --name a --pool web; pveum acl modify /vms/{vmid} --users root@pam --roles PVEVMUser\n"
              f"pvesh create /nodes/localhost/qemu/{vmid}/firewall/rules --type in --action DROP")

    def count_claims(self, vmid: int) -> int:
        return len(shell(f"grep -w {vmid} user.cfg || true; find firewall -name {vmid}.fw").splitlines())

    def test_editors_replace_the_file_of_a_running_guest(self) -> None:
        self.make_guest(100)
        shell("qm start 100")
        vim = "vim -u NONE -i NONE -N -es -c 'set writebackup backupcopy={}' -c \"%$S\" -c wq $F"
        for number, script in enumerate(('sed -i "$S" $F', 'sed -i.bak "$S" $F', 'perl -pi.bak -e "$S" $F', vim.format("no"),
                                         vim.format("yes"), vim.format("auto"), 'sed "$S" $F >$T/new; mv $T/new $F',
                                         'sed "$S" $F >$F.tmp; mv $F.tmp $F', 'sed "$S" $F >$T/new; cp $T/new $F')):
            text = shell(f"F=qemu-server/100.conf S='s/^name.*/name: v{number}/'; {script}; qm config 100 | grep ^name")
            self.assertEqual(text, f"name: v{number}\n", script)
            self.assertEqual(self.count_claims(100), 3, script)
        self.assertEqual(shell("ls -A qemu-server/ | grep -v '^[0-9]*.conf$'"), "100.conf.bak\n")

    def test_a_running_guest_stays_in_its_folder(self) -> None:
        shell("qm create 101; qm start 101; mkdir -p nodes/other/qemu-server")
        for script in ("mv $F nodes/other/qemu-server", "rm $F", "mv $F $F.old", "mv $F $T"):
            self.assertIn("busy", shell("F=qemu-server/101.conf; " + script, fails=True))
        shell("qm stop 101; mv qemu-server/101.conf nodes/other/qemu-server")
        shell("mv nodes/other/*/101.conf qemu-server/; qm start 101")

    def test_a_file_that_returns_keeps_its_claims_and_a_new_guest_gets_none(self) -> None:
        self.make_guest(102)
        self.assertIn("does not exist", shell("mv qemu-server/102.conf $T; qm config 102", fails=True))
        shell("mv $T/102.conf qemu-server/; qm set 102 --cores 2")
        self.assertEqual(self.count_claims(102), 3)
        shell("rm qemu-server/102.conf; qm create 102")
        self.assertEqual(self.count_claims(102), 0)

    def test_a_file_that_returns_at_once_gets_its_status_again(self) -> None:
        """`rm` needs the report that the guest is stopped."""
        shell("for round in $(seq 10); do echo 'cores: 1' >lxc/107.conf; rm lxc/107.conf; done")

    def test_an_id_in_use_fails_open_or_close(self) -> None:
        self.assertIn("File exists", shell("qm create 103; echo 'cores: 1' >lxc/103.conf", fails=True))
        self.assertIn("File exists", shell("echo 'cores: 1' >new.conf; mv new.conf lxc/103.conf", fails=True))
        late = "import os; f = open('lxc/104.conf', 'wb', 0); f.write(b'#'); os.system('qm create 104'); f.close()"
        self.assertIn("FileExistsError", shell(f'python3 -c "{late}"', fails=True))
        shell("test ! -e lxc/104.conf -a -e qemu-server/104.conf")

    def test_an_import_keeps_its_lock_and_its_mark(self) -> None:
        shell("mkdir -p $T/old/nodes/a/qemu-server; echo 'cores: 1' >$T/old/nodes/a/qemu-server/106.conf\n"
              "printf 'dir: old\\n\\tpath /old\\n' >$T/old/storage.cfg; atoll import pve $T/old")
        self.addCleanup(shell, "atoll import cancel; rm -f qemu-server/106.conf?* storage.cfg?*")
        vim = "vim -u NONE -i NONE -N -es -c 'set writebackup backupcopy={}' -c g/import/d -c wq -c cq $F"
        for name in (f"nodes/{env.name}/qemu-server/106.conf", "storage.cfg"):
            before = shell(f"cat {name}")
            for script in ("sed -i /import/d $F", "sed -i.bak '/import/s/^/#/' $F", "grep -v import $F >$T/new; cp $T/new $F",
                           "grep -v import $F >$T/new; mv $T/new $F",
                           "sed -i 's/: import/: backup/; s/imported 1/imported 0/' $F"):
                self.assertIn("not permitted", shell(f"F={name}; {script}", fails=True), script)
                self.assertEqual(shell(f"cat {name}"), before, script)
            for script in (vim.format("no"), vim.format("yes")):
                shell(f"F={name}; {script}", fails=True)
                self.assertEqual(shell(f"cat {name}; atoll store show {name}"), 2 * before, script)
        for path in ("storage.cfg", "import/waiting"):
            self.assertIn("not permitted", shell(f"rm {path}", fails=True))
        shell("sed -i 's/cores: 1/cores: 2/' qemu-server/106.conf; sed -i s,/old,/new, storage.cfg")

    def test_a_faulty_file_is_kept_and_warns(self) -> None:
        self.assertIn("did you mean 'cores'", shell("echo 'corez: 2' >qemu-server/105.conf; qm config 105"))
        self.assertEqual(without_identity(shell("cat qemu-server/105.conf")), "corez: 2\n")


class Service(unittest.TestCase):
    def stop(self, name: str, command: str = "d") -> None:
        self.addCleanup(env.node.wait_ready)
        self.addCleanup(env.node.control, f"atoll-{name}", "u")
        env.node.control(f"atoll-{name}", command)
        state = pathlib.Path(env.node.service_dir, f"atoll-{name}", "supervise", "stat")  # also covers the script `finish`
        wait_for(f"the end of {name}", 30, lambda: state.read_text().startswith("down") and env.pid(name) is None)

    def test_a_killed_service_leaves_no_mount_and_the_node_works(self) -> None:
        self.stop("config-fs", "ok")
        self.assertNotIn("pve", env.run("ls", "/etc").stdout.split())
        env.rest.wait(env.rest.post(env.path("qemu"), vmid=200))

    def test_the_last_copy_is_readable_without_config_store(self) -> None:
        text = shell("cat user.cfg")
        self.stop("config-store")
        self.assertEqual(shell("cat user.cfg"), text)
        self.assertIn("Input/output error", shell("echo >>user.cfg", fails=True))

    def test_it_mounts_only_where_it_may_and_can(self) -> None:
        for prepare, undo, reason in (
                ("mkdir /etc/pve; echo x >/etc/pve/user.cfg", "rm /etc/pve/user.cfg; rmdir /etc/pve", "holds files"),
                ("mount --mkdir -t tmpfs none /etc/pve", "umount /etc/pve; rmdir /etc/pve", "another file system"),
                ("mkdir /dev/shm/b; touch /dev/shm/b/pmxcfs; mount -t overlay -o lowerdir=/dev/shm/b:/usr/bin none /usr/bin",
                 "umount -l /usr/bin", "Proxmox VE is installed"),
                ("mount --bind /dev/null /dev/fuse", "umount /dev/fuse; test ! -e /etc/pve", "cannot mount")):
            self.stop("config-fs")
            env.run("sh", "-ec", prepare)
            self.doCleanups()
            wait_for(reason, 30, lambda: reason in env.log_text("config-fs"))
            self.assertNotIn("fuse.atoll", env.run("cat", "/proc/mounts").stdout)
            self.stop("config-fs")
            env.run("sh", "-ec", undo)


if __name__ == "__main__":
    unittest.main()
