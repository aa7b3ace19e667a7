#!/usr/bin/python3
"""The commands of shell scripts for Proxmox VE, against a node with real containers. No VM starts."""
import json
import os
import re
import shlex
import subprocess
import unittest
from typing import cast

import support_path  # noqa: F401
from support.console import Command
from support.deploy import guests
from support.node import NodeEnv
from support.paths import BUILD, TOP

env = cast(NodeEnv, None)  # setUpModule() sets it
ROOTFS = "/var/lib/lxc/{}/rootfs"


def bash(script: str) -> list[str]:
    return ["env", "-C", env.folder, f"ATOLL_RUN_DIR={env.node.run_dir}", f"PATH={BUILD}/bin:/usr/sbin:/usr/bin",
            "bash", "-ec", script]


def terminal(script: str) -> Command:
    return Command(env.node.enter(*bash(script)))


def shell(script: str, code: int = 0, text_in: str | None = None) -> subprocess.CompletedProcess[str]:
    """Runs a script as root on the node, in the test's folder."""
    done = env.run(*bash(script), check=False, text_in=text_in, timeout=180)
    if done.returncode != code:
        raise AssertionError(f"exit code {done.returncode}, not {code}: {script}\n{done.stdout}{done.stderr}")
    return done


def output(script: str) -> str:
    return shell(script).stdout


def error(script: str, code: int = 255) -> str:
    return shell(script, code).stderr


def with_token(script: str) -> str:
    """Adds the variables that the quickstart writes."""
    return f"export ATOLL_HOST={env.node.url} ATOLL_CACERT={env.ca} ATOLL_TOKEN={shlex.quote(env.token)}; {script}"


def setUpModule() -> None:
    global env
    env = NodeEnv(etc_pve=True)
    unittest.addModuleCleanup(env.stop)
    guests.make_images(env.node, env.quiet)
    guests.make_storage(env.rest, env.node, env.quiet)
    guests.upload_template(env.rest, env.node, env.quiet)
    shell("mount -t tmpfs none /var/lib/lxc")
    env.make_ct(101)
    env.make_ct(102, unprivileged=0)


class RunningContainer(unittest.TestCase):
    def test_exec_passes_input_both_outputs_and_the_exit_code(self) -> None:
        done = shell("pct exec 101 -- sh -c 'cat; hostname; echo \"$1\" >/dev/stderr; exit 7' sh '--a b'", 7, "in\n")
        self.assertEqual((done.stdout, done.stderr), ("in\nct101\n", "--a b\n"))
        shell("head -c 3000000 /dev/urandom >blob; atoll ct exec 101 cat <blob | cmp - blob")
        for program, code, cause in (("nothing", 127, "no such program"), ("/usr/bin/python3", 127, "no such program"),
                                     ("/etc/passwd", 126, "it is not executable"), ("/etc", 126, "it is not executable")):
            self.assertEqual(error(f"pct exec 101 -- {program}", code),
                             f"atoll: cannot run '{program}' in container 101: {cause}\n")

    def test_exec_on_a_terminal_keeps_a_captured_output_clean(self) -> None:
        with terminal("pct exec 101 -- sh -c 'echo hello; echo shown >&2' | cat >captured") as command:
            command.expect("shown")
            self.assertEqual(command.process.wait(60), 0)
        self.assertEqual(output("od -An -c captured").split(), [*"hello", "\\n"])

    def test_exec_passes_the_environment_but_no_token_and_no_descriptor(self) -> None:
        text = output(with_token("MINE=1 pct exec 101 -- sh -c 'env; ls -l /proc/$$/fd' 9</etc/passwd"))
        self.assertIn("MINE=1\n", text)
        self.assertNotRegex(text, "ATOLL_|passwd")
        self.assertNotIn("MINE", output("MINE=1 pct exec 101 --keep-env 0 -- env"))

    def test_exec_leaves_the_owner_and_mode_of_redirected_files(self) -> None:
        shell("echo in >given; chown nobody given; chmod 644 given; touch taken; chmod 640 taken")
        shell("pct exec 102 -- sh -c 'cat; exit 9' <given >taken", 9)
        self.assertEqual(output("stat -c %U:%a given taken; cat taken").split(), ["nobody:644", "root:640", "in"])

    def test_exec_is_refused_where_it_cannot_work(self) -> None:
        self.assertIn("without --host", error(with_token(f"pct exec 101 --host {env.node.url} -- true")))
        self.assertIn("ATOLL_HOST does not lead", error(with_token("ATOLL_HOST=127.0.0.1:1 pct exec 101 true")))
        self.assertIn("does not exist", error("pct exec 999 true", 2))
        self.addCleanup(shell, "pct resume 101")
        self.assertIn("is paused", error("pct suspend 101; pct exec 101 true"))

    def test_enter_starts_in_the_home_and_runs_a_piped_script(self) -> None:
        for script in ("pct enter 101", with_token("pct enter 101")):
            done = shell(script, 3, "pwd; exit 3\n")
            self.assertEqual((done.stdout, done.stderr), ("/root\n", ""))
        with terminal("pct enter 101") as command:
            command.expect("# ")
            command.type("echo in$PWD; exit\r")
            command.expect("in/root")
            self.assertEqual(command.process.wait(60), 0)

    def test_the_tools_of_lxc_find_the_container(self) -> None:
        self.assertEqual(output("lxc-attach -n 101 -- /bin/hostname; lxc-info -n 101 -sH; lxc-ls -1 --running").split()[:3],
                         ["ct101", "RUNNING", "101"])

    def test_a_private_file_stays_private_in_both_directions(self) -> None:
        shell("echo key >private; chmod 600 private; pct push 101 private /tmp/key; pct pull 101 /tmp/key private-copy")
        self.assertEqual(output("pct exec 101 -- stat -c %a /tmp/key; stat -c %a private-copy").split(), ["600", "600"])

    def test_push_and_pull_set_owner_and_mode(self) -> None:
        shell("pct exec 101 -- sh -c 'echo web:x:33:44::/: >>/etc/passwd; echo site:x:55: >>/etc/group'\n"
              "head -c 2500000 /dev/urandom >sent; pct push 101 sent /tmp/a --user web --group site --perms 4750\n"
              "pct pull 101 /tmp/a back --user nobody --group 7 --perms 600; cmp sent back\n"
              "echo short >sent; atoll ct push 101 sent /tmp/b; pct push 101 sent /tmp/c; pct push 101 /dev/null /tmp/c")
        self.assertEqual(output("pct exec 101 -- stat -c %u:%g:%a:%s /tmp/a /tmp/b /tmp/c; stat -c %U:%g:%a back").split(),
                         ["33:55:4750:2500000", "0:0:644:6", "0:0:644:0", "nobody:7:600"])
        self.assertIn("has no 'daemon'", error("pct push 101 sent /tmp/b --user daemon"))
        self.assertIn("/missing", error("pct pull 101 /missing back"))
        self.assertEqual(output("stat -c %s back; pct pull 101 /tmp/b /dev/stdout | cat"), "2500000\nshort\n")

    def test_links_and_devices_of_a_container_do_not_reach_the_host(self) -> None:
        secret = os.path.join(env.folder, "secret")
        for vmid in (101, 102):
            shell(f"echo host >secret; echo new >sent; pct exec {vmid} -- sh -c "
                  f"'mkdir -p {env.folder}; ln -s {secret} /tmp/absolute; ln -s ../../../..{secret} /tmp/relative'")
            self.assertIn("No such file", error(f"pct pull {vmid} /tmp/absolute stolen"))
            self.assertEqual(output(f"pct push {vmid} sent /tmp/relative; cat secret; pct exec {vmid} cat {secret}"),
                             "host\nnew\n")
            self.assertIn("Permission denied", error(f"pct push {vmid} sent /dev/null"))
            self.assertIn("not a regular file", error(f"pct pull {vmid} /proc/version stolen"))
        self.assertFalse(os.path.exists(os.path.join(env.folder, "stolen")))


class Volumes(unittest.TestCase):
    def make_container(self, vmid: int) -> None:
        env.make_ct(vmid, start=False, rootfs="local:0.0625", mp0="local:0.03125,mp=/srv/deep/data")
        self.addCleanup(shell, f"pct unmount {vmid}; pct destroy {vmid} -f")

    def test_a_mounted_container_is_locked_until_nothing_uses_its_images(self) -> None:
        self.make_container(110)
        root = ROOTFS.format(110)
        self.assertIn("outside the pid namespace", error("unshare --pid --fork --mount-proc pct mount 110"))
        self.assertEqual(output("pct mount 110"), f"mounted CT 110 in '{root}'\n")
        self.assertIn("lock: mounted\n", output(f"echo kept >{root}/srv/deep/data/f; pct config 110"))
        self.assertEqual(output(f"stat -c %a {root}/..; findmnt -nRo TARGET --list {root}").split(),
                         ["700", root, root + "/srv/deep/data"])
        self.assertIn("locked (mounted)", error("pct start 110"))
        for command in ("start 110 --skiplock", "unlock 110", "mount 110", "fsck 110"):
            self.assertIn("pct unmount 110", error("pct " + command))
        self.assertIn("busy", error(f"cd {root}; pct unmount 110"))
        self.assertIn("still mounted elsewhere", error(f"mkdir bound; mount --bind {root} bound; pct unmount 110"))
        self.assertEqual(output("umount bound; pct unmount 110; ls /var/lib/lxc"), "")
        self.assertEqual(output("pct start 110 >&2; pct exec 110 cat /srv/deep/data/f"), "kept\n")

    def test_a_running_container_shares_its_mounts_with_the_callers_namespace(self) -> None:
        self.make_container(111)
        root = ROOTFS.format(111)
        script = f"pct mount 111 >&2; echo live >{root}/srv/deep/data/f; pct exec 111 cat /srv/deep/data/f; pct unmount 111"
        self.assertEqual(output(f"pct start 111 >&2; unshare --mount sh -ec '{script}'"), "live\n")

    def test_a_linked_mount_point_stays_inside_the_container(self) -> None:
        self.make_container(112)
        root = ROOTFS.format(112)
        shell(f"mkdir outside; pct mount 112; umount {root}/srv/deep/data; rm -r {root}/srv; mkdir -p {root}$PWD/outside\n"
              f"ln -s $PWD/outside {root}/srv; pct unmount 112; pct mount 112\n"
              f"mountpoint {root}$PWD/outside/deep/data; rmdir outside")

    def test_df_fstrim_and_fsck(self) -> None:
        self.make_container(113)
        table = (r"^MP +Volume +Size +Used +Avail +Use% Path\nrootfs local:113/\S+ +5\d\.\dM .* /\n"
                 r"mp0 +local:113/\S+ +2\d\.\dM .* /srv/deep/data\n$")
        image = "$(pvesm path local:113/vm-113-disk-0.raw)"
        self.assertRegex(output("pct df 113"), table)
        shell("pct start 113; pct exec 113 -- sh -c 'head -c 20000000 /dev/urandom >/big; sync; rm /big; sync'")
        self.assertRegex(output("pct df 113"), table)
        self.assertIn("stop it first", error("pct fsck 113"))
        before, after = output(f"pct stop 113 >&2; du -m {image}; pct fstrim 113 >&2; du -m {image}").split()[::2]
        self.assertGreater(int(before) - int(after), 15)
        self.assertIn("FIXED", output(f"debugfs -wR 'sif /etc/passwd links_count 5' {image}; pct fsck 113 --force"))
        self.assertIn("has no volume mp7", error("pct fsck 113 --device mp7"))
        self.assertIn("skipped", output("pct fstrim 101"))

    def test_rescan_finds_volumes_and_sizes(self) -> None:
        self.make_container(114)
        self.addCleanup(shell, "qm destroy 214; qm unlock 215; qm destroy 215")
        shell("qm create 214 --scsi0 local:1,format=raw; qm create 215; qm set 215 --lock backup\n"
              "truncate -s 2G $(pvesm path local:214/vm-214-disk-0.raw)\n"
              "pvesm alloc local 214 vm-214-disk-5.raw 4M; pvesm alloc local 114 vm-114-disk-5.raw 4M")
        self.assertIn("as 'unused0'", output("qm rescan --dryrun"))
        self.assertNotIn("unused0", output("qm config 214"))
        self.assertIn("215 was skipped", shell("qm disk rescan; pct rescan --vmid 114").stderr)
        self.assertRegex(output("qm config 214"), r"(?s)size=2G.*unused0: local:214/vm-214-disk-5.raw")
        self.assertIn("unused0: local:114/vm-114-disk-5.raw", output("pct config 114"))
        self.assertEqual(output("qm rescan --vmid 214; pct rescan"), "")


class Others(unittest.TestCase):
    def test_an_installer_runs_to_its_end(self) -> None:
        vmid = output(f"bash -x {TOP}/tests/component/installer.sh").split()[-1]
        self.addCleanup(shell, f"pct destroy {vmid} -f")
        self.assertEqual(output(f"pct exec {vmid} cat /etc/app"), "installed\n")
        self.assertRegex(output("pct cpusets"), rf"{vmid} +\d+\n")
        shell(f"log=$(vzdump {vmid} --compress zstd --storage local 2>&1); rm $(grep -om1 \"/tmp/[^ ']*tar.zst\" <<<$log)")

    def test_report_ticket_key_and_certificates(self) -> None:
        self.assertIn("==== software ====\n", output("pvereport"))
        self.assertRegex(shell("pveum ticket admin@pve", text_in=env.password + "\n").stdout, r"^PVE:admin@pve:\S+\n$")
        self.assertEqual(output("pveum user tfa list --output-format json; pvesm apiinfo"), "[]\nAPIVER 1\nAPIAGE 0\n")
        self.assertEqual(output("pvecm keygen key; stat -c %a:%s key"), "400:256\n")
        self.assertIn("exists", error("pvecm keygen key"))
        self.assertIn("not in a cluster", error("pvecm status"))
        self.assertRegex(output("pveum user list"), r"│ root@pam +│ +│ +│ 1 ")
        self.assertIn("pve-ssl.pem", output("pvecm updatecerts"))
        self.assertEqual(output("pvesm lvmscan"), output("pvesm scan lvm"))

    def test_vnets_are_in_their_file(self) -> None:
        shell("pvesh create /cluster/sdn/zones --type simple --zone lab; pvesh create /cluster/sdn/vnets --vnet v1 --zone lab\n"
              "grep '^vnet: v1' /etc/pve/sdn/vnets.cfg; pvesh get /cluster/sdn/vnets/v1")

    def test_an_id_map_in_the_file_takes_effect(self) -> None:
        """A provider for Terraform writes it in this way."""
        env.make_ct(120, start=False)
        self.addCleanup(shell, "pct destroy 120 -f")
        shell("sed -i '/^lxc\\.idmap:/d' /etc/pve/lxc/120.conf\n"
              "printf 'lxc.idmap: %s 0 100000 5000\\n' u g | tee -a /etc/pve/lxc/120.conf; pct start 120")
        self.assertEqual(output("pct exec 120 cat /proc/1/uid_map").split(), ["0", "100000", "5000"])

    def test_a_container_starts_with_an_included_file(self) -> None:
        env.make_ct(121, start=False)
        self.addCleanup(shell, "pct destroy 121 -f")
        shell("echo 'lxc.prlimit.nofile = 4321' >/dev/shm/included.conf\n"
              "echo 'lxc.include: /dev/shm/included.conf' >>/etc/pve/lxc/121.conf; pct start 121")
        self.assertRegex(output("pct exec 121 cat /proc/1/limits"), "open files +4321 ")

    def test_version_paths_and_help(self) -> None:
        kernel = re.escape(os.uname().release)
        self.assertRegex(output("pveversion"), rf"^pve-manager/9\.0\.0/\S+ \(running kernel: {kernel}\)\n$")
        for script in ("pvesm path local:vztmpl/new.tar.zst", with_token("pvesm path local:vztmpl/new.tar.zst")):
            self.assertRegex(output(script), r"^/\S+/template/cache/new\.tar\.zst\n$")
        self.assertIn("nowhere", error("pvesm path nowhere:vztmpl/new.tar.zst"))
        self.assertIn("Dr--d        101\n", output(f"pvesh ls /nodes/{env.name}/lxc"))
        self.assertIn(" version\n", output("pvesh ls /"))
        self.assertIn("--target-disk", output("qm disk import --help"))

    def test_imports_and_the_command_of_a_vm(self) -> None:
        self.addCleanup(shell, "qm destroy 220")
        shell(f"mkdir ovf; cp {TOP}/common/import/tests/corpus/fuzz_ovf/appliance.ovf ovf; truncate -s 1M far.raw")
        self.assertIn("leads out of", error("ln -s ../far.raw ovf/disk.raw; qm importovf 220 ovf/appliance.ovf local"))
        self.assertIn("memory: 96\n", output("mv far.raw ovf/disk.raw; qm importovf 220 ovf/appliance.ovf local --dryrun"))
        self.assertRegex(output("qm importovf 220 ovf/appliance.ovf local --format qcow2; qm config 220"),
                         r"(?s)cores: 2\n.*name: The-Appliance\n.*scsi0: local:220/vm-220-disk-0.qcow2")
        log = output("qm importdisk 220 ovf/disk.raw local; qm disk import 220 ovf/disk.raw local --target-disk sata0")
        self.assertRegex(log, r"(?s)unused0: successfully imported disk 'local:220/.*sata0: successfully imported disk 'local:")
        self.assertNotIn("scsi30", log)
        command = output("qm set 220 --net0 virtio,bridge=vmbr0 >&2; qm showcmd 220")
        self.assertRegex(command, r"^/usr/bin/qemu-system-x86_64 -name .*vm-220-disk-0\.qcow2.*virtio-net.*\n$")
        self.assertEqual(output("qm showcmd 220 --pretty").replace(" \\\n  ", " "), command)

    def test_backups_are_read_and_pruned(self) -> None:
        self.addCleanup(shell, "qm destroy 221")
        shell("pvesm add dir saved --path /srv/saved --content backup; qm create 221 --name saved\n"
              "vzdump 221 --storage saved; sleep 1; vzdump 221 --storage saved")
        self.assertIn("name: saved\n", output("pvesm extractconfig $(pvesm list saved | awk 'NR==2 {print $1}')"))
        marks = json.loads(output("pvesm prune-backups saved --keep-last 1 --dry-run --output-format=json"))
        self.assertEqual(sorted(row["mark"] for row in marks), ["keep", "remove"])
        self.assertEqual(output("pvesm prune-backups saved --keep-last 1 >&2; pvesm list saved --noheader | wc -l"), "1\n")

    def test_wait_and_the_monitor(self) -> None:
        """QEMU stays paused, and so needs no processor time."""
        self.addCleanup(shell, "qm destroy 222")
        self.addCleanup(shell, "qm stop 222")
        shell("qm create 222 --memory 64 --freeze 1; qm start 222")
        self.assertRegex(shell("qm monitor 222", text_in="info status\n\ninfo name\nquit\ninfo version\n").stdout,
                         r"^VM status: paused.*\natoll-222\n$")
        with terminal("qm monitor 222") as command:
            command.expect("qm> ")
            command.type("q\r")
            self.assertEqual(command.process.wait(60), 0)
        self.assertIn("got timeout", error("qm wait 222 --timeout 1"))
        self.assertEqual(output("qm stop 222 >&2 & qm wait 222; qm status 222; wait"), "status: stopped\n")


if __name__ == "__main__":
    unittest.main()
