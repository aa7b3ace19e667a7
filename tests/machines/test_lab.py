#!/usr/bin/python3
"""Atoll on a machine with systemd, cgroup v2 and AppArmor, installed as the installation guide says: units, guests,
restarts, an upgrade, a reboot under a new host name, and a purge. One machine; tests run in the order of their names."""
import json
import os
import sys
import time
import unittest

import support_path  # noqa: F401
from support import lab_image, manual
from support.console import Screen, Terminal
from support.lab import UNITS, Lab, all_active
from support.rest import ApiError
from support.skips import require_root
from support.wait import wait_until

VM, CT, QUOTA_CT = 100, 101, 102


class KvmLab(Lab):
    """KVM nested in TCG is too slow for the boot probe, so the settings select KVM explicitly."""
    SETTINGS = Lab.SETTINGS + "COMPUTE_AGENT_OPTIONS=--accel kvm\n"
    USES_KVM = True
    IS_PREINSTALLED = False


class Smoke(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.lab = KvmLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
        cls.addClassCleanup(cls.lab.down)
        began = time.monotonic()
        cls.lab.up(1, lambda text: print(text, file=sys.stderr, flush=True))
        print(f"a machine with its package is up after {time.monotonic() - began:.0f} s", file=sys.stderr)
        cls.machine = cls.lab.machine(1)
        cls.rest = cls.lab.rest(cls.machine)

    def shell(self, command, **options):
        return self.machine.run(command, **options).strip()

    def guest_pids(self):
        """Returns the pids of QEMU and of the container's init."""
        return (self.shell("pgrep -f '[q]emu-system-x86_64.*guest=' | sort | xargs"),
                self.shell("for p in $(pgrep -f '^.[l]xc monitor'); do pgrep -P $p; done | sort | xargs"))

    def running(self):
        return {row["vmid"]: row["status"] for row in self.rest.get("/cluster/resources", type="vm")}

    def assert_units_active(self):
        def active():
            return self.machine.agent.run(all_active(*UNITS))[0] == 0
        self.assertTrue(wait_until(90, active, 0.5),
                        self.machine.agent.run(f"systemctl --no-pager status {' '.join(UNITS)}")[1])
        self.assertEqual(self.shell("systemctl list-units --failed --no-legend --plain 'atoll*'"), "")

    def wait_for_gateway(self):
        def there():
            try:
                return self.rest.get("/cluster/resources") is not None
            except (OSError, ApiError):
                return False
        self.assertTrue(wait_until(60, there, 0.5), "the API does not answer")

    def test_0_lintian_finds_nothing(self):
        files = [os.path.join(self.lab.share, f"{name}.deb") for name in ("atoll", "atoll-witness", "atoll-associate")]
        self.assertEqual(lab_image.run("lintian", "--fail-on", "none", *files), "")

    def test_1_units(self):
        self.assert_units_active()
        users = dict(line.split() for line in self.shell("ps -eo comm:20,user:20 --no-headers | grep ^atoll-").splitlines())
        as_root = {name for name, user in users.items() if user == "root"}
        self.assertEqual(as_root, {"atoll-compute-a", "atoll-network-a", "atoll-storage-w", "atoll-watchdog"}, users)
        for unit in UNITS:
            shown = dict(line.split("=", 1) for line in self.shell(
                f"systemctl show {unit} -p WatchdogUSec -p Type -p NRestarts -p UnitFileState").splitlines())
            self.assertEqual(shown, {"WatchdogUSec": "30s", "Type": "notify", "NRestarts": "0", "UnitFileState": "enabled"},
                             unit)
        self.assertEqual(self.shell("cat /sys/fs/cgroup/system.slice/atoll-api-gateway.service/memory.max"), str(2 << 30))

    def assert_etc_pve_works(self) -> None:
        """One mount, which answers. A dead mount below it would be a second line."""
        self.assertTrue(wait_until(60, lambda: self.machine.agent.run("grep -q admin@pve /etc/pve/user.cfg")[0] == 0, 0.5),
                        self.shell("journalctl -n 20 -u atoll-config-fs"))
        self.assertEqual(self.shell("awk '$2 == \"/etc/pve\" { print $3 }' /proc/1/mounts"), "fuse.atoll")

    def test_1_units_leave_no_dead_mount_on_etc_pve(self) -> None:
        def main_pid() -> str:
            return self.shell("systemctl show --value -p MainPID atoll-config-fs")
        self.assert_etc_pve_works()
        self.shell("echo kept >/etc/pve/note; systemd-run --unit holder --working-directory /etc/pve sleep infinity")
        for command in ("systemctl restart atoll-config-fs", "kill -9 {}"):
            before = main_pid()
            self.shell(command.format(before))
            self.assertTrue(wait_until(60, lambda: main_pid() not in ("0", before), 0.5), command)
            self.assert_etc_pve_works()
        self.shell("systemctl stop atoll-config-fs holder")
        self.assertEqual(self.shell("grep /etc/pve /proc/1/mounts; ls /etc | grep -x pve", check=False), "")
        self.shell("systemctl start atoll-config-fs")
        self.assertEqual(self.shell("cat /etc/pve/note && rm /etc/pve/note"), "kept")

    def test_1_units_that_keep_failing_pause_and_try_again(self):
        self.shell("mv /usr/libexec/atoll/atoll-ha-crm /root; systemctl kill --signal=KILL atoll-ha-crm")
        pauses = wait_until(90, lambda: "keeps failing" in self.shell("journalctl -u atoll-retry@atoll-ha-crm"), 2)
        self.shell("mv /root/atoll-ha-crm /usr/libexec/atoll")
        self.assertTrue(pauses)
        self.assertEqual(self.shell("systemctl is-active atoll-ha-crm", check=False), "failed")
        # The guests start during the pause; test_4_units_are_back looks at its end.

    def test_2_guests(self):
        manual.follow(self.machine, "Start the first guests")
        self.wait_both_running()
        self.rest.put(f"/nodes/l1/lxc/{CT}/config", startup="order=1")
        self.rest.put(f"/nodes/l1/qemu/{VM}/config", startup="order=2,up=2")
        self.container_gets_an_address()

    def wait_both_running(self):
        self.assertTrue(wait_until(60, lambda: self.running() == {VM: "running", CT: "running"}, 0.5), self.running())

    def container_gets_an_address(self):
        self.assertTrue(wait_until(90, lambda: "10.10.10.1" in str(self.rest.get(f"/nodes/l1/lxc/{CT}/interfaces")), 1))

    def limited_to(self, mib):
        """True if a cgroup of the container has this memory limit."""
        files = f"$(find /sys/fs/cgroup -path '*{CT}*' -name memory.max)"
        return self.machine.agent.run(f"grep -lx {mib << 20} {files}")[0] == 0

    def test_3_cgroup_v2_holds_the_container(self):
        self.assertEqual(self.shell("stat -fc %T /sys/fs/cgroup"), "cgroup2fs")
        self.assertTrue(self.limited_to(64), "no cgroup of the container has its limit of memory")
        before = self.guest_pids()
        self.rest.put(f"/nodes/l1/lxc/{CT}/config", memory=80, cores=1)
        self.assertTrue(wait_until(20, lambda: self.limited_to(80), 0.5), "the live change had no effect")
        self.assertEqual(self.guest_pids(), before)
        self.rest.put(f"/nodes/l1/lxc/{CT}/config", memory=64)

    def inside(self, vmid, script, **options):
        return self.shell(f"lxc-attach -P /run/atoll/lxc -n {vmid} -- /bin/sh -c '{script}' 2>&1", **options)

    def test_3_a_mounted_volume_grows(self):
        def size_mib():
            blocks, block_size = self.inside(CT, 'stat -f -c "%b %S" /').split()
            return int(blocks) * int(block_size) >> 20
        pids, before = self.guest_pids(), size_mib()
        self.inside(CT, "echo kept >/before-resize")
        self.rest.wait(self.rest.put(f"/nodes/l1/lxc/{CT}/resize", disk="rootfs", size="+256M"), 300)
        self.assertGreater(size_mib(), before + 200)
        self.assertIn("size=1280M", self.rest.get(f"/nodes/l1/lxc/{CT}/config")["rootfs"])
        self.assertEqual((self.inside(CT, "cat /before-resize"), self.guest_pids()), ("kept", pids))

    def test_3_a_quota_stops_a_user_of_a_container(self):
        url = f"/nodes/l1/lxc/{QUOTA_CT}"
        self.rest.wait(self.rest.post("/nodes/l1/lxc", vmid=QUOTA_CT, ostemplate="local:vztmpl/atoll-busybox_1_amd64.tar.gz",
                                      ostype="unmanaged", unprivileged=0, memory=64, rootfs="local:0.125",
                                      mp0="local:0.0625,mp=/data,quota=1"), 300)
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(url, force=1), 300))
        self.rest.wait(self.rest.post(url + "/status/start"), 300)
        # The busybox template has no quota tools, so it gets those of the machine.
        tools = "/sbin/quotacheck /sbin/quotaon /usr/sbin/setquota"
        self.shell(f"tar -ch --hard-dereference -f - {tools} $(ldd {tools} | grep -o '/lib[^ ]*' | sort -u) | "
                   f"lxc-attach -P /run/atoll/lxc -n {QUOTA_CT} -- /bin/tar -xf - -C /")
        self.inside(QUOTA_CT, "set -e; echo tester:x:1000:1000::/:/bin/sh >>/etc/passwd; chmod 777 /data; "
                              "/sbin/quotacheck -cugm -F vfsv0 /data; /sbin/quotaon -ug /data; "
                              "/usr/sbin/setquota -u 1000 0 1024 0 0 /data")
        write = "dd if=/dev/zero bs=64k count=32 of=/data/"
        self.assertIn("quota exceeded", self.inside(QUOTA_CT, f'su tester -c "{write}limited"', check=False))
        self.inside(QUOTA_CT, write + "free")
        limited, free = map(int, self.inside(QUOTA_CT, "stat -c %s /data/limited /data/free").split())
        self.assertTrue(0 < limited <= 1 << 20, limited)
        self.assertEqual(free, 2 << 20)

    def test_4_apparmor_holds_the_guests(self):
        vm, ct = self.guest_pids()
        self.assertEqual(self.shell("cat /sys/module/apparmor/parameters/enabled"), "Y")
        self.assertRegex(self.shell(f"cat /proc/{vm}/attr/current"), r"^libvirt-[0-9a-f-]+ \(enforce\)$")
        self.assertRegex(self.shell(f"cat /proc/{ct.split()[0]}/attr/current"), r"lxc.*\(enforce\)")

    def test_4_units_are_back(self):
        self.assert_units_active()

    def test_5_a_virtual_machine_runs_under_kvm_and_answers(self):
        vm, _ = self.guest_pids()
        self.assertIn(" -accel kvm ", self.shell(f"tr '\\0' ' ' </proc/{vm}/cmdline"))

        def answers():
            try:
                return self.rest.post(f"/nodes/l1/qemu/{VM}/agent/ping") is not None
            except ApiError:
                return False
        self.assertTrue(wait_until(180, answers, 1), "the guest's agent does not answer")

    def test_5_backups_work_inside_the_units(self) -> None:
        def newest(storage: str, vmid: int) -> str:
            return max(row["volid"] for row in self.rest.get(f"/nodes/l1/storage/{storage}/content", content="backup",
                                                             vmid=vmid))
        before = self.guest_pids()
        self.inside(CT, "echo saved >/in-backup")
        self.shell("atoll datastore create main /srv/backup --storage vault", timeout=600)
        self.shell("atoll storage set vault --encryption-key autogen")
        self.shell("atoll storage create archives --type dir --path /srv/archives --content backup")
        for storage in ("vault", "archives"):
            self.shell(f"vzdump {VM} {CT} --storage {storage} --compress zstd", timeout=900)
            self.assertEqual(self.shell(f"atoll backup file download {storage} --volume {newest(storage, CT)} --filepath "
                                        f"{'/root.mpxar.didx' if storage == 'vault' else ''}/in-backup", timeout=300), "saved")
            self.shell(f"qmrestore {newest(storage, VM)} 110 --unique 1 && qm destroy 110", timeout=900)
            self.shell(f"pct restore 111 {newest(storage, CT)} --unique 1 && pct destroy 111", timeout=900)
        self.shell(f"pct restore 111 {newest('vault', CT)} --unique 1 --live-restore 1 --bwlimit 1 >/tmp/live.log 2>&1 &")
        self.assertTrue(wait_until(180, lambda: "running" in self.shell("pct status 111 || true"), 1))
        self.assertEqual(self.inside(111, "cat /in-backup"), "saved")
        self.assertIn("lock: create", self.shell("pct config 111"))
        self.inside(111, "find / -xdev -name lost+found -prune -o -type f -exec cat {} + >/dev/null")  # fills all files
        self.assertTrue(wait_until(180, lambda: "lock" not in self.shell("pct config 111"), 1))
        self.shell("pct destroy 111 --force 1", timeout=300)
        self.shell("atoll datastore verify main && atoll datastore gc main", timeout=900)
        self.assertEqual(self.guest_pids(), before)

    def test_5_downloads_work_inside_the_units(self) -> None:
        url = "https://127.0.0.1:8006/openapi.json"
        self.rest.put("/cluster/options", **{"download-allow": "127.0.0.1"})
        self.rest.wait(self.rest.post("/nodes/l1/storage/local/download-url", url=url, content="iso", filename="api.iso",
                                      **{"verify-certificates": 0}), 300)
        self.shell("cmp $(pvesm path local:iso/api.iso) /usr/share/atoll/openapi.json")

    def test_5_page_consoles_and_history_work_inside_the_units(self):
        link = self.rest.connect()
        self.addCleanup(link.close)
        link.request("GET", "/guests", headers={"Accept": "text/html"})
        self.assertIn(b'src="/assets/main-', link.getresponse().read())
        with Terminal(self.rest, "/nodes/l1") as shell:
            shell.expect("login: ")
        self.assertIn("= 42", self.shell("(sleep 20; echo 'echo = $((6*7)); exit'; sleep 10) | atoll node shell l1"))
        session = self.rest.post(f"/nodes/l1/qemu/{VM}/vncproxy", websocket=1)
        with Screen(self.rest, f"/nodes/l1/qemu/{VM}", session) as screen:
            self.assertTrue(screen.log_in(session["ticket"]))
        self.assertTrue(wait_until(240, lambda: "cpu" in str(self.rest.get("/nodes/l1/rrddata", timeframe="hour")), 2))

    def test_6_no_restart_is_noticed_by_guests(self):
        before = self.guest_pids()
        for unit in UNITS:
            self.shell(f"systemctl restart {unit}")
        self.shell("systemctl restart atoll.target")
        self.assert_units_active()
        self.wait_for_gateway()
        self.assertEqual(self.guest_pids(), before)

    def test_7_an_upgrade_does_not_disturb_guests(self):
        before = self.guest_pids()
        starts = self.shell(f"systemctl show {' '.join(UNITS)} -p ExecMainStartTimestampMonotonic")
        self.assertNotIn("atoll: ", manual.follow(self.machine, "Upgrade"))
        self.assert_units_active()
        self.wait_for_gateway()
        self.assertEqual(self.guest_pids(), before)
        now = self.shell(f"systemctl show {' '.join(UNITS)} -p ExecMainStartTimestampMonotonic")
        profile = {12: "/etc/apparmor.d/local/abstractions/libvirt-qemu",
                   13: "/etc/apparmor.d/abstractions/libvirt-qemu.d/atoll"}[self.lab.release]
        self.assertEqual(self.shell(f"grep -c /run/atoll/qemu/ {profile}"), "1")
        self.assertFalse(set(starts.splitlines()) & set(now.splitlines()) - {""}, "a unit runs the old programs")
        self.assertTrue(wait_until(30, lambda: self.running() == {VM: "running", CT: "running"}, 0.5), self.running())

    def test_8_a_reboot_starts_units_and_guests_in_order(self):
        self.shell("echo renamed >/etc/hostname; hostname renamed")
        boot = self.machine.boot_id()
        self.rest.post("/nodes/l1/status", command="reboot")
        self.machine.wait_boot(boot, 600)
        self.shell("systemctl is-system-running --wait", check=False, timeout=600)  # the agent answers long before that
        self.assert_units_active()
        self.wait_for_gateway()
        self.assertTrue(wait_until(180, lambda: self.running() == {VM: "running", CT: "running"}, 1), self.running())
        tasks = {row["type"]: row for row in reversed(self.rest.get("/nodes/l1/tasks", limit=50, source="all"))}
        self.assertLessEqual(tasks["vzstart"]["starttime"], tasks["qmstart"]["starttime"], tasks)
        self.assertEqual(tasks["stopall"]["status"], "OK", tasks)
        self.assertLessEqual(tasks["stopall"]["starttime"], tasks["vzstart"]["starttime"], tasks)
        self.assertEqual([row["node"] for row in self.rest.get("/nodes")], ["l1"])
        self.assertIn("first-ct", self.shell("atoll ct list --node localhost"))
        self.assertIn("keeps its name 'l1'", self.shell("journalctl -b -u atoll-node-name"))
        self.assertEqual(self.shell("systemctl is-active networking"), "active")
        self.assert_etc_pve_works()
        self.container_gets_an_address()

    def test_9a_a_purge_can_be_undone(self) -> None:
        before = self.guest_pids()
        manual.follow(self.machine, "Remove")
        self.assertEqual(self.shell(f"systemctl show --value -p MainPID {' '.join(UNITS)}").split(), ["0"] * len(UNITS))
        self.assertNotIn("pve", self.shell("ls /etc").split())
        output = manual.follow(self.machine, "Purge")
        self.assertIn(self.shell("ls /var/backups/atoll-purged-*"), output)
        self.assertEqual(self.shell("ls /var/lib/atoll; find /etc/systemd -name 'atoll*'"), "local")
        manual.follow(self.machine, "Undo a purge")
        self.assert_units_active()
        self.wait_for_gateway()
        self.wait_both_running()
        self.assertEqual(self.guest_pids(), before)

    def test_9b_a_new_installation_is_renamed_and_takes_a_disk_back(self) -> None:
        self.shell(f"atoll vm stop {VM} && atoll ct stop {CT}")
        for heading in ("Purge", "Install", "Rename the node", "Take a disk back without the archive"):
            manual.follow(self.machine, heading)
        self.assertEqual([row["node"] for row in json.loads(self.shell("atoll node list"))], ["node1"])
        self.shell(f"atoll vm start {VM} && atoll vm stop {VM} && atoll vm delete {VM}", timeout=240)

    def test_9c_a_deleted_storage_stays_deleted(self) -> None:
        """This also holds for an older installation that lacks the file first-start-done."""
        self.shell("atoll storage delete local --force 1 && rm /var/lib/atoll/first-start-done && "
                   "systemctl start atoll-first-start")
        self.assertEqual(json.loads(self.shell("atoll storage list")), [])


if __name__ == "__main__":
    require_root("disk images of the lab")
    unittest.main(verbosity=2, warnings="ignore")
