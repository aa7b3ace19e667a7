#!/usr/bin/python3
"""The guest agent, devices, mappings, hotplug and cloud-init of virtual machines, through REST and with a real QEMU."""
import base64
import concurrent.futures
import json
import os
import subprocess
import unittest
from typing import Any

import support_path  # noqa: F401
from support import debian
from support.node import NodeEnv
from support.paths import binary
from support.rest import ApiError, Rest, TaskError, warnings_of
from support.wait import wait_for_api

PASSWORD = "a password of tests"
GUEST = 100  # the only VM with an operating system
# A PCI card with two functions and a USB stick, as sysfs shows them.
FAKE_SYSFS = """
mount -t tmpfs tmpfs /sys/bus && cd /sys/bus
for card in pci/devices/0000:01:00.0 pci/devices/0000:01:00.1; do
    mkdir -p $card/mdev_supported_types/small
    echo 0x030000 >$card/class; echo 0x10de >$card/vendor; echo 0x2204 >$card/device
    echo 3 >$card/mdev_supported_types/small/available_instances
done
mkdir -p usb/devices/1-2.3 && cd usb/devices/1-2.3
echo 046d >idVendor; echo c52b >idProduct; echo 1 >busnum; echo 5 >devnum; echo 08 >bDeviceClass; echo 480 >speed
"""


class Devices(unittest.TestCase):
    env: NodeEnv
    rest: Rest
    snippets: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.env.set_up_storage()
        storage = cls.rest.get("/storage/local")
        cls.rest.put("/storage/local", content=",".join({*storage["content"].split(","), "snippets"}))
        cls.snippets = os.path.join(storage["path"], "snippets")
        # With memory slots, Linux reserves 64 MiB for bounce buffers.
        cls.env.make_vm(GUEST, machine="pc", ide2="local:cloudinit", ciuser="first", cores=2, vcpus=1, numa=1, memory=256,
                        hotplug="cpu,memory,usb")

    def url(self, vmid: int, *rest: str) -> str:
        return self.env.path("qemu", vmid, *(rest or ["config"]))

    def agent(self, name: str) -> str:
        self.env.wait_for_agent(GUEST)
        return self.url(GUEST, "agent", name)

    def shell(self, script: str) -> str:
        pid = self.rest.post(self.agent("exec"), command=["/bin/sh", "-c", script])["pid"]

        def ended() -> Any:
            status = self.rest.get(self.url(GUEST, "agent", "exec-status"), pid=pid)
            return status if status["exited"] else None
        return str(wait_for_api(script, 60, ended).get("out-data", ""))

    def create(self, vmid: int, **params: Any) -> None:
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=vmid, **{"memory": 32, **params}))

    def power(self, vmid: int, command: str) -> None:
        self.rest.wait(self.rest.post(self.url(vmid, "status", command)))

    def start(self, vmid: int) -> None:
        self.power(vmid, "start")
        self.addCleanup(self.stop_if_present, vmid)

    def stop_if_present(self, vmid: int) -> None:
        if any(row["vmid"] == vmid for row in self.rest.get(self.env.path("qemu"))):
            self.power(vmid, "stop")

    def monitor(self, vmid: int, command: str) -> str:
        return str(self.rest.post(self.url(vmid, "monitor"), command=command))

    def pending(self, vmid: int, *path: str) -> dict[str, Any]:
        rows = self.rest.get(self.url(vmid, *(path or ["pending"])))
        return {row["key"]: row.get("pending", row.get("delete")) for row in rows if "pending" in row or "delete" in row}

    def write_snippet(self, name: str, text: str, **params: Any) -> str:
        self.rest.put(self.env.path("storage", "local", "snippets", name), text=text, **params)
        return f"local:snippets/{name}"

    def user(self, name: str, *rules: tuple[str, str]) -> Rest:
        self.rest.post("/access/users", userid=f"{name}@pve", password=PASSWORD)
        for path, role in rules:
            self.rest.put("/access/acl", path=path, users=f"{name}@pve", roles=role)
        rest = Rest(self.env.node.url, self.env.ca)
        rest.login(f"{name}@pve", PASSWORD)
        return rest

    def refused(self, status: int, part: str, call: Any, url: str, **params: Any) -> None:
        with self.assertRaises(ApiError) as caught:
            call(url, **params)
        self.assertEqual(caught.exception.status, status, caught.exception)
        self.assertIn(part, str(caught.exception))

    def start_fails(self, vmid: int, part: str, **settings: Any) -> None:
        self.rest.put(self.url(vmid), **settings)
        with self.assertRaisesRegex(TaskError, part):
            self.power(vmid, "start")
        self.rest.put(self.url(vmid), delete=",".join(settings))

    def start_if_supported(self, vmid: int, device: str, option: str, **settings: Any) -> None:
        """The VM starts with the option if this QEMU's device has it. Otherwise the error names the option."""
        if f" {option}=" not in self.env.run("qemu-system-x86_64", "-device", f"{device},help").stdout:
            self.start_fails(vmid, option, **settings)
            return
        self.rest.put(self.url(vmid), **settings)
        self.start(vmid)
        pid = self.rest.get(self.url(vmid, "status", "current"))["pid"]
        self.assertIn(option, self.env.run("cat", f"/proc/{pid}/cmdline").stdout)
        self.power(vmid, "stop")
        self.rest.put(self.url(vmid), delete=",".join(settings))

    # --- the guest agent ---

    def test_agent_queries(self) -> None:
        self.assertIn("supported_commands", self.rest.get(self.agent("info"))["result"])
        self.assertGreater(self.rest.get(self.agent("get-time"))["result"], 10 ** 18)
        self.assertIn("host-name", self.rest.get(self.agent("get-host-name"))["result"])
        self.assertIn("/", [row["mountpoint"] for row in self.rest.get(self.agent("get-fsinfo"))["result"]])
        self.assertIn("file-read", [row["name"] for row in self.rest.get(self.url(GUEST, "agent"))])
        self.assertIn("config", [row["subdir"] for row in self.rest.get(self.env.path("qemu", GUEST))])
        self.refused(500, "username", self.rest.post, self.agent("set-user-password"), username="a:b", password="secret")

    def test_agent_freezes_and_thaws(self) -> None:
        freeze, status, thaw = (self.agent("fsfreeze-" + name) for name in ("freeze", "status", "thaw"))
        self.addCleanup(self.rest.post, thaw)
        self.assertGreater(self.rest.post(freeze)["result"], 0)
        self.refused(500, "already frozen", self.rest.post, freeze)
        self.assertEqual(self.rest.post(status)["result"], "frozen")
        self.rest.post(thaw)
        self.assertEqual(self.rest.post(status)["result"], "thawed")

    def test_agent_files(self) -> None:
        read, write = self.agent("file-read"), self.agent("file-write")
        name, text = '/run/a "file"', "grüße\n\"two\"\n"
        self.rest.post(write, file=name, content=text)
        self.refused(400, "base64", self.rest.post, write, file=name, content="not base64", encode=0)
        self.assertEqual(self.rest.get(read, file=name), {"content": text, "bytes-read": len(text.encode())})
        self.assertEqual(self.rest.get(read, file=name, offset=9, count=3), {"content": "two", "truncated": 1, "bytes-read": 3})
        self.rest.post(write, file=name, content="AAEC", encode=0)
        self.refused(400, "decode=0", self.rest.get, read, file=name)
        self.assertEqual(self.rest.get(read, file=name, decode=0)["content"], "AAEC")
        self.assertEqual(base64.b64decode(self.rest.get(read, file="/dev/zero", count=600000, decode=0)["content"]),
                         bytes(600000))
        self.refused(500, "No such file", self.rest.get, read, file="/missing")
        self.refused(403, "VM.GuestAgent.FileRead", self.user("auditor", ("/vms", "PVEAuditor")).get, read, file=name)

    def test_qm_guest_exec_waits_for_the_result(self) -> None:
        def qm(*words: str, text: str = "") -> dict[str, Any]:
            done = subprocess.run(["qm", "guest", words[0], str(GUEST), "--run-dir", self.env.node.run_dir, *words[1:]],
                                  executable=binary("atoll"), input=text, capture_output=True, text=True, timeout=120,
                                  check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            return dict(json.loads(done.stdout))
        self.env.wait_for_agent(GUEST)
        result = qm("exec", "--timeout", "0", "--pass-stdin", "1", "--", "/bin/sh", "-c", "sleep 1; cat; exit 3", text="in")
        pid = result.pop("pid")
        self.assertLessEqual({"exited": 1, "exitcode": 3, "out-data": "in"}.items(), result.items())
        self.assertEqual(qm("exec-status", "--pid", str(pid), "--output-format", "json"), result)
        self.assertIn("host-name", qm("cmd", "get-host-name"))
        for option in (("--synchronous", "0"), ("--timeout", "1")):
            self.assertEqual(list(qm("exec", *option, "--", "/bin/sleep", "1000")), ["pid"])
        self.refused(500, "pid", self.rest.get, self.agent("exec-status"), pid=99999)

    def test_an_agent_on_a_serial_port(self) -> None:
        self.env.wait_for_agent(GUEST, 300)  # one boot at a time
        self.env.make_vm(112, agent="1,type=isa", serial0="socket")
        self.addCleanup(self.stop_if_present, 112)
        self.env.wait_for_agent(112, 300)
        self.assertNotIn("virtserialport", self.monitor(112, "info qtree"))
        info = wait_for_api("an answer", 60, lambda: self.rest.get(self.url(112, "agent", "get-osinfo")))
        self.assertEqual(info["result"]["id"], "atoll-busybox")
        wait_for_api("the shutdown command", 60, lambda: self.rest.post(self.url(112, "agent", "shutdown")))
        wait_for_api("the VM to stop", 120, lambda: self.rest.get(self.url(112, "status", "current"))["status"] == "stopped")

    def test_a_hung_qemu_does_not_affect_other_guests(self) -> None:
        self.create(110, agent=1)
        self.create(111)
        self.start(110)
        self.refused(500, "QEMU guest agent is not running", self.rest.post, self.url(110, "agent", "ping"))

        def state(vmid: int) -> str:
            return str(self.rest.get(self.url(vmid, "status", "current"))["qmpstatus"])
        pid = str(self.rest.get(self.url(110, "status", "current"))["pid"])
        self.env.run("kill", "-STOP", pid)
        with concurrent.futures.ThreadPoolExecutor(5) as pool:
            try:
                for _ in range(5):
                    pool.submit(self.monitor, 110, "info status")
                self.start(111)
                wait_for_api("the other VM to run", 60, lambda: state(111) == "running")
                self.assertIn("running", self.monitor(111, "info status"))
                wait_for_api("the hang to be shown", 60, lambda: state(110) == "not-responding")
                self.refused(500, "not responding", self.rest.post, self.url(110, "monitor"), command="info status")
                listed = {row["vmid"]: row.get("qmpstatus") for row in self.rest.get(self.env.path("qemu"))}
                self.assertEqual(listed[110], "not-responding")
            finally:
                self.env.run("kill", "-CONT", pid)
        wait_for_api("the VM to answer again", 60, lambda: state(110) == "running")

    # --- devices ---

    def test_efi_disk_and_tpm(self) -> None:
        self.create(120, memory=128, bios="ovmf", machine="q35", efidisk0="local:1,efitype=4m,pre-enrolled-keys=1",
                    tpmstate0="local:1,version=v2.0")
        config = self.rest.get(self.url(120))
        self.assertIn("size=528K", config["efidisk0"])
        efi, tpm = (self.rest.get(self.env.path("storage", "local", "content", config[key].split(",")[0]))["path"]
                    for key in ("efidisk0", "tpmstate0"))

        def swtpm_runs() -> bool:
            return "/120/swtpm.sock" in "".join(row for row in self.env.run("ps", "-eo", "args").stdout.splitlines()
                                                if row.startswith("/usr/bin/swtpm"))
        self.start(120)
        self.assertIn(efi, self.monitor(120, "info block"))
        self.assertIn("secboot", self.monitor(120, "info block"))
        self.assertIn("tpm-tis", self.monitor(120, "info tpm"))
        self.assertTrue(swtpm_runs())
        self.power(120, "stop")
        wait_for_api("swtpm to exit", 60, lambda: not swtpm_runs())
        self.env.run("grep", "-q", "Microsoft", efi)
        self.assertEqual(self.env.run("cmp", "-n", "4096", tpm, "/dev/zero", check=False).returncode, 1)
        self.power(120, "start")
        self.rest.put(self.url(120), delete="tpmstate0")
        self.assertEqual(self.pending(120), {"tpmstate0": 1})
        self.power(120, "stop")
        self.rest.put(self.url(120), name="applied")
        self.assertEqual(self.rest.get(self.url(120))["unused0"], config["tpmstate0"].split(",")[0])
        self.rest.wait(self.rest.delete(self.env.path("qemu", 120)))
        self.assertEqual(self.rest.get(self.env.path("storage", "local", "content"), vmid=120), [])

    def test_the_certificates_of_2023_come_from_the_firmware(self) -> None:
        def edit_store(path: str, *options: str) -> str:
            return self.env.run("env", f"PYTHONPATH={tools}", "/usr/bin/python3", "-m", "virt.firmware.vars", "--input", path,
                                *options).stdout

        def stop_after_writes(before: str) -> None:
            """virt-fw-vars cannot read a variable that was written in part."""
            sums = [before]

            def has_settled() -> bool:
                sums.append(self.env.run("cksum", efi).stdout)
                return sums[-1] != before and sums[-4:] == [sums[-1]] * 4
            wait_for_api("the firmware's writes", 120, has_settled, 2)
            self.power(125, "stop")

        def enroll() -> None:
            self.rest.wait(self.rest.post(self.url(125, "enroll-efi-keys")))

        def warn_of_new_disk(vmid: int) -> str:
            self.create(vmid, bios="ovmf", machine="q35")
            return warnings_of(self.rest, "PUT", self.url(vmid), efidisk0="local:1,pre-enrolled-keys=1")

        tools = debian.unpack(13, "python3-virt-firmware", "python3-importlib-resources") + "/usr/lib/python3/dist-packages"
        template, newer = "/usr/share/OVMF/OVMF_VARS_4M.ms.fd", f"{self.env.folder}/newer.fd"
        self.create(125, memory=256, bios="ovmf", machine="q35", efidisk0="local:1,pre-enrolled-keys=1", serial0="socket")
        efi = self.rest.get(self.env.path("storage/local/content/local:125/vm-125-disk-0.raw"))["path"]
        self.start(125)
        with self.assertRaisesRegex(TaskError, "shut it down first"):
            enroll()
        wait_for_api("the firmware's own variables", 90, lambda: self.env.run(
            "grep", "-qaP", r"B\0o\0o\0t\0O\0r\0d", efi, check=False).returncode == 0, 2)
        stop_after_writes("")
        with self.assertRaisesRegex(TaskError, "lacks the certificate 'Microsoft Corporation KEK 2K CA 2023'"):
            enroll()

        self.assertIn("lacks the certificate 'Microsoft Corporation KEK 2K CA 2023'", warn_of_new_disk(127))

        edit_store(template, "--enroll-redhat", "--output", newer)
        self.env.run("mount", "--bind", newer, template)
        self.addCleanup(self.env.run, "umount", template)
        self.assertEqual(warn_of_new_disk(128), "")
        done = self.env.run(binary("qm"), "enroll-efi-keys", "125", "--run-dir", self.env.node.run_dir, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("added the certificate 'Windows UEFI CA 2023'", done.stdout)
        enroll()
        self.assertIn("ms-cert=2023k", self.rest.get(self.url(125))["efidisk0"])
        before = self.env.run("cksum", efi).stdout
        self.power(125, "start")
        stop_after_writes(before)
        variables = edit_store(efi, "--print", "--verbose")
        for name in ("Microsoft Corporation KEK 2K CA 2023", "Microsoft UEFI CA 2023", "Windows UEFI CA 2023",
                     "Microsoft Windows Production PCA 2011", "name=BootOrder"):
            self.assertEqual(variables.count(name), 1, name)

    def test_an_efi_disk_that_was_rounded_up_to_8_mib_keeps_its_keys(self) -> None:
        self.create(126, bios="ovmf", machine="q35", efidisk0="local:1,efitype=4m,pre-enrolled-keys=1")
        volid = self.rest.get(self.url(126))["efidisk0"].split(",")[0]
        efi = self.rest.get(self.env.path("storage", "local", "content", volid))
        self.start(126)
        self.power(126, "stop")
        self.env.run("truncate", "-s", "8M", efi["path"])
        self.rest.wait(self.rest.post(self.url(126, "check")))
        self.power(126, "start")
        code = int(self.env.run("stat", "-Lc", "%s", "/usr/share/OVMF/OVMF_CODE_4M.secboot.fd").stdout)
        store = (1 << 32) - code - (528 << 10)  # where the firmware looks for its variables
        self.assertIn("0x4856465f", self.monitor(126, f"xp /1wx {store + 40:#x}"))  # "_FVH"
        self.power(126, "stop")
        self.env.run("truncate", "-s", "16M", efi["path"])
        with self.assertRaisesRegex(TaskError, "efidisk0: a volume of 16 MiB is too large"):
            self.rest.wait(self.rest.post(self.url(126, "check")))

    def test_efi_and_tpm_state_follow_a_rollback(self) -> None:
        self.create(121, memory=64, bios="ovmf", efidisk0="local:1,efitype=4m", tpmstate0="local:1,version=v2.0", freeze=1)
        config = self.rest.get(self.url(121))
        paths = [self.rest.get(self.env.path("storage", "local", "content", config[key].split(",")[0]))["path"]
                 for key in ("efidisk0", "tpmstate0")]

        def digests() -> list[str]:
            return [self.env.run("sha256sum", path).stdout for path in paths]
        empty = digests()
        self.start(121)
        self.power(121, "stop")
        self.rest.wait(self.rest.post(self.url(121, "snapshot"), snapname="kept"))
        kept = digests()
        for path in paths:
            self.env.run("dd", "if=/dev/urandom", f"of={path}", "bs=4096", "count=1", "conv=notrunc")
        self.assertEqual(len({*empty, *kept, *digests()}), 6)
        self.rest.wait(self.rest.post(self.url(121, "snapshot", "kept", "rollback")))
        self.assertEqual(digests(), kept)
        self.power(121, "start")
        self.assertIn("tpm-tis", self.monitor(121, "info tpm"))

    def test_display_and_network_options(self) -> None:
        self.create(122, vga="qxl,clipboard=vnc", spice_enhancements="foldersharing=1,videostreaming=all", net0="virtio")
        self.start(122)
        pid = self.rest.get(self.url(122, "status", "current"))["pid"]
        for part in ("qemu-vdagent", "org.spice-space.webdav.0", "streaming-video=all"):
            self.assertIn(part, self.env.run("cat", f"/proc/{pid}/cmdline").stdout)
        self.power(122, "stop")
        self.rest.put(self.url(122), delete="vga,spice_enhancements", net0="virtio,bridge=vmbr0")
        self.start_if_supported(122, "kvm64-x86_64-cpu", "guest-phys-bits", cpu="kvm64,guest-phys-bits=39")
        self.start_if_supported(122, "virtio-net-pci", "host_tunnel", net1="virtio,host-tunnel=1")
        start = self.url(122, "status", "start")
        with self.assertRaisesRegex(TaskError, "net5 is not a virtio interface"):
            self.rest.wait(self.rest.post(start, **{"nets-host-mtu": "net5=1400"}))
        self.rest.wait(self.rest.post(start, **{"nets-host-mtu": "net0=1400"}))
        self.assertIn("host_mtu = 1400", self.monitor(122, "info qtree"))
        self.rest.wait(self.rest.post(self.url(122, "status", "suspend"), todisk=1, statestorage="local"))
        config = self.rest.get(self.url(122))
        self.assertEqual(config["running-nets-host-mtu"], "net0=1400")
        self.assertNotIn("mtu", config["net0"])
        self.refused(400, "stateuri", self.rest.post, start, stateuri="tcp")
        self.rest.wait(self.rest.post(start, stateuri=config["vmstate"]))
        self.assertNotIn("running-nets-host-mtu", self.rest.get(self.url(122)))

    def test_an_arm_guest_starts_or_names_the_missing_package(self) -> None:
        self.create(123, arch="aarch64", memory=128, freeze=1, scsi0="local:0.001", efidisk0="local:1", net0="virtio")
        self.assertIn("size=64M", self.rest.get(self.url(123))["efidisk0"])
        if os.path.exists("/usr/bin/qemu-system-aarch64") and os.path.exists("/usr/share/AAVMF"):
            self.start(123)
            self.assertIn("cortex-a57-arm-cpu", self.monitor(123, "info qom-tree"))
        else:
            self.start_fails(123, "needs the Debian package qemu-(system-arm|efi-aarch64)", name="arm")

    def test_users_set_locks(self) -> None:
        self.create(124, lock="backup")
        self.refused(500, "VM is locked (backup)", self.rest.put, self.url(124), memory=64)
        self.rest.put(self.url(124), delete="lock", skiplock=1)
        self.refused(400, "only tasks set", self.rest.put, self.url(124), lock="create")
        self.refused(403, "Sys.Modify", self.user("locker", ("/vms", "PVEVMAdmin")).put, self.url(124), lock="backup")
        for call, lock in ((self.rest.put, "clone"), (self.rest.post, "backup")):
            if upid := call(self.url(124), lock=lock):
                self.rest.wait(upid)
            self.refused(500, f"VM is locked ({lock})", self.rest.post, self.url(124, "status", "start"))
            self.rest.put(self.url(124), delete="lock", skiplock=1)

    def test_emulated_devices_and_a_custom_cpu(self) -> None:
        models = "/cluster/qemu/custom-cpu-models"
        self.rest.post(models, cputype="custom-mine", flags="+aes", level=13, **{"reported-model": "Nehalem"})
        self.rest.put(models + "/mine", hidden=1)
        self.assertLessEqual({"cputype": "custom-mine", "flags": "+aes", "hidden": 1}.items(), self.rest.get(models)[0].items())
        self.rest.post("/cluster/mapping/dir", id="share", map=f"node={self.env.name},path={os.path.dirname(self.snippets)}")
        self.create(130, machine="q35,viommu=intel,enable-s3=0", cpu="custom-mine", audio0="device=AC97,driver=none",
                    ivshmem="size=1", virtiofs0="share", sata0="local:0.001953125,model=My%20Disk", cdrom="none",
                    args="-device pvpanic", **{"allow-ksm": 0})
        self.assertEqual(self.rest.get(self.url(130))["ide2"], "none,media=cdrom")
        self.start(130)
        tree = self.monitor(130, "info qtree")
        for part in ("AC97", "ivshmem-plain", "vhost-user-fs", "intel-iommu", 'model = "My Disk"', "pvpanic"):
            self.assertIn(part, tree)
        cpu = "qom-get /machine/unattached/device[0] "
        self.assertEqual([self.monitor(130, cpu + name).strip() for name in ("type", "aes", "level")],
                         ['"Nehalem-x86_64-cpu"', "true", "13"])
        self.assertEqual(self.rest.get(self.url(130, "migrate"))["mapped-resources"], ["virtiofs0"])
        self.power(130, "stop")
        self.refused(500, "in use by VM 130", self.rest.delete, models + "/custom-mine")
        self.rest.put(self.url(130), cpu="custom-absent")
        self.rest.delete(models + "/custom-mine")
        with self.assertRaisesRegex(TaskError, "CPU model 'custom-absent' does not exist"):
            self.power(130, "start")
        self.rest.wait(self.rest.delete(self.env.path("qemu", 130)))

    def test_host_devices_and_their_mappings(self) -> None:
        node, hardware, pci = self.env.name, self.env.path("hardware"), "/cluster/mapping/pci"
        self.create(140)
        self.env.run("sh", "-ec", FAKE_SYSFS)
        self.addCleanup(self.env.run, "umount", "/sys/bus")
        self.assertEqual([(row["id"], row["vendor"], row["iommugroup"]) for row in self.rest.get(hardware + "/pci")],
                         [("0000:01:00.0", "0x10de", -1), ("0000:01:00.1", "0x10de", -1)])
        self.assertEqual(self.rest.get(hardware + "/pci", **{"pci-class-blacklist": "03"}), [])
        self.assertEqual([(row["usbpath"], row["port"], row["level"], row["class"])
                          for row in self.rest.get(hardware + "/usb")], [("2.3", 2, 2, 8)])
        entries = [f"node={node},path=0000:01:00.{number},id=10de:2204" for number in (0, 1)]
        self.rest.post(pci, id="gpu", map=entries, description="two\nlines", mdev=1)
        self.rest.post(pci, id="swapped", map=f"node={node},path=0000:01:00,id=8086:1521")
        self.rest.post(pci, id="elsewhere", map="node=other,path=0000:01:00,id=8086:1521")
        self.refused(400, "map", self.rest.post, pci, id="bad", map=f"node={node},path=nowhere,id=10de:2204")
        self.refused(500, "already exists", self.rest.post, pci, id="gpu", map=entries)
        gpu = self.rest.get(pci + "/gpu")
        self.assertEqual((gpu["map"], gpu["description"], gpu["mdev"]), (entries, "two\nlines", 1))
        self.rest.put(pci + "/gpu", delete="description", digest=gpu["digest"])
        self.refused(500, "changed", self.rest.put, pci + "/gpu", mdev=0, digest=gpu["digest"])
        self.assertEqual({row["id"]: [check["severity"] for check in row.get("checks", [])]
                          for row in self.rest.get(pci, **{"check-node": node})},
                         {"gpu": [], "swapped": ["error"], "elsewhere": ["warning"]})
        self.assertEqual([(row["type"], row["available"]) for row in self.rest.get(hardware + "/pci/gpu/mdev")], [("small", 6)])
        self.start_fails(140, "hostpci0: this node has no PCI device 0000:02:00", hostpci0="02:00")
        self.start_fails(140, "hostpci0: .* is in no IOMMU group", hostpci0="mapping=gpu")
        self.start_fails(140, "has the id 10de:2204, but the mapping expects 8086:1521", hostpci0="mapping=swapped")
        self.rest.put(self.url(140), usb0="host=0x1234:0x5678")
        upid = self.rest.post(self.url(140, "check"))
        self.rest.wait(upid)
        self.assertIn("usb0: this node has no USB device 1234:5678", str(self.rest.get(self.env.path("tasks", upid, "log"))))
        self.rest.put(self.url(140), delete="usb0")
        self.start_fails(140, "hugepages: the VM needs", hugepages="1024", memory=1024 * 1024)

    def test_encrypted_memory_needs_the_hardware(self) -> None:
        self.create(141, bios="ovmf", machine="q35", kvm=0)
        self.start_fails(141, "amd-sev: .*(does not support SEV|ovmf-amdsev)", **{"amd-sev": "snp"})

    def test_privileges_decide(self) -> None:
        self.create(150)
        self.rest.post("/cluster/mapping/usb", id="mine", map=f"node={self.env.name},id=046d:c52b")
        self.rest.post("/cluster/mapping/usb", id="theirs", map=f"node={self.env.name},id=046d:c52c")
        user = self.user("user", ("/vms", "PVEVMAdmin"), ("/mapping/usb/mine", "PVEMappingUser"))
        self.assertEqual([row["id"] for row in user.get("/cluster/mapping/usb")], ["mine"])
        self.refused(403, "Mapping.Modify", user.delete, "/cluster/mapping/usb/mine")
        user.put(self.url(150), usb0="mapping=mine")
        for name, value, privilege in (
                ("usb1", "mapping=theirs", "Mapping.Use"), ("virtiofs0", "share", "Mapping.Use"),
                ("cpu", "custom-x", "Mapping.Use"), ("hostpci0", "mapping=gpu", "Mapping.Use"),
                ("usb1", "host=1-2", "Sys.Modify"), ("hostpci0", "01:00", "Sys.Modify"), ("args", "-S", "Sys.Modify"),
                ("parallel0", "/dev/parport0", "Sys.Modify"), ("ivshmem", "size=1", "Sys.Modify"),
                ("hookscript", "local:snippets/x", "Sys.Modify"), ("efidisk0", "/dev/null", "Sys.Modify"),
                ("tpmstate0", "local:1", "Datastore.AllocateSpace"),
                ("cicustom", "user=local:snippets/x", "Datastore.Allocate")):
            self.refused(403, privilege, user.put, self.url(150), **{name: value})
            self.refused(403, privilege, user.post, self.env.path("qemu"), vmid=151, **{name: value})

    def test_capabilities(self) -> None:
        base = self.env.path("capabilities", "qemu")
        self.assertIn({"name": "EPYC", "vendor": "AuthenticAMD", "custom": 0}, self.rest.get(base + "/cpu"))
        self.assertIn({"id": "pc-q35-7.2", "type": "q35", "version": "7.2"}, self.rest.get(base + "/machines"))
        self.assertIn({"name": "aes"}, self.rest.get("/cluster/qemu/cpu-flags"))
        self.assertEqual({row["name"] for row in self.rest.get(base)}, {"cpu", "cpu-flags", "machines", "migration"})

    def test_snippets(self) -> None:
        url = self.env.path("storage", "local", "snippets", "note")
        keeper = self.user("keeper", ("/storage/local", "PVEDatastoreAdmin"))
        self.write_snippet("note", "one\n", executable=1)
        first = keeper.get(url)
        self.assertEqual((first["text"], first["executable"]), ("one\n", 1))
        self.refused(403, "Sys.Modify", keeper.put, url, text="two", executable=1)
        keeper.put(url, text="two", digest=first["digest"])
        self.refused(500, "changed", keeper.put, url, text="three", digest=first["digest"])
        self.assertEqual([keeper.get(url)[key] for key in ("text", "executable")], ["two", 0])
        self.refused(400, "filename", keeper.put, self.env.path("storage", "local", "snippets", ".hidden"), text="x")

    def test_hook_script(self) -> None:
        log = os.path.join(self.snippets, "calls")
        self.create(160, hookscript=self.write_snippet("hook", f'#!/bin/sh\necho "$1 $2" >>{log}\n', executable=1))

        def calls() -> list[str]:
            return list(self.env.run("cat", log).stdout.replace("160 ", "").split())
        self.start(160)
        self.power(160, "stop")
        self.assertEqual(calls(), ["pre-start", "post-start", "pre-stop", "post-stop"])
        self.power(160, "start")
        self.env.run("kill", str(self.rest.get(self.url(160, "status", "current"))["pid"]))
        wait_for_api("post-stop without a command", 60, lambda: calls()[4:] == ["pre-start", "post-start", "post-stop"])
        self.rest.wait(self.rest.post(self.url(160, "snapshot"), snapname="cold"))
        self.power(160, "start")
        self.rest.wait(self.rest.post(self.url(160, "snapshot", "cold", "rollback")))
        self.assertEqual(calls()[7:], ["pre-start", "post-start", "pre-stop", "post-stop"])
        self.start_fails(160, "pre-start.*not today",
                         hookscript=self.write_snippet("veto", "#!/bin/sh\necho not today >&2; exit 1\n", executable=1))
        self.refused(400, "hookscript", self.rest.put, self.url(160), hookscript="local:snippets/absent")
        self.refused(400, "hookscript", self.rest.post, self.env.path("qemu"), vmid=161, hookscript="local:snippets/absent")
        self.start_fails(160, "not executable", hookscript=self.write_snippet("plain", "#!/bin/sh\n"))

    # --- hotplug and cloud-init ---

    def test_hotplug_of_processors_and_memory(self) -> None:
        def count(pattern: str) -> int:
            return len(self.shell(f"ls -d /sys/devices/system/{pattern}[0-9]*").split())
        blocks = count("memory/memory")
        self.rest.put(self.url(GUEST), vcpus=2, memory=384)
        self.assertEqual(self.pending(GUEST), {})
        wait_for_api("the new devices", 60, lambda: (count("cpu/cpu"), count("memory/memory")) == (2, blocks + 1))
        self.refused(400, "steps of 128 MiB", self.rest.put, self.url(GUEST), memory=400)
        self.refused(400, "without KVM", self.rest.put, self.url(GUEST), vcpus=1)
        self.assertEqual(set(self.pending(GUEST)), {"memory", "vcpus"})
        self.rest.put(self.url(GUEST), revert="memory,vcpus")
        self.power(GUEST, "suspend")
        try:
            self.refused(400, "has not released", self.rest.put, self.url(GUEST), memory=256)
        finally:
            self.power(GUEST, "resume")
        wait_for_api("the memory to shrink", 120, lambda: not self.pending(GUEST))
        self.assertEqual(str(self.rest.get(self.url(GUEST))["memory"]), "256")
        self.assertNotIn("dimm", self.monitor(GUEST, "info memory-devices"))

    def test_cloud_init(self) -> None:
        def on_drive(name: str) -> str:
            return self.shell(f"mkdir -p /run/c && mount -t iso9660 -o ro /dev/sr0 /run/c && cat /run/c/{name}; umount /run/c")
        url = self.url(GUEST, "cloudinit")
        self.env.wait_for_agent(GUEST)
        self.rest.put(self.url(GUEST), delete="ciuser", cipassword="very secret",
                      cicustom="vendor=" + self.write_snippet("vendor.yaml", "#cloud-config\n# from a snippet\n"))
        self.assertEqual(self.pending(GUEST, "cloudinit"),
                         {"ciuser": 1, "cipassword": "**********", "cicustom": "vendor=local:snippets/vendor.yaml"})
        self.assertIn("**********", self.rest.get(url + "/dump", type="user"))
        self.shell("mkdir -p /run/m && mount -t iso9660 -o ro /dev/sr0 /run/m")  # locks the tray
        self.rest.put(url)
        self.shell("umount /run/m")
        self.assertEqual(self.pending(GUEST, "cloudinit"), {})
        wait_for_api("the snippet on the drive", 60, lambda: "from a snippet" in on_drive("vendor-data"))
        self.rest.put(self.url(GUEST), hotplug="cpu,memory,usb,cloudinit", delete="cicustom")
        self.rest.put(self.url(GUEST), ciuser="second")
        wait_for_api("the new user on the drive", 60, lambda: "second" in on_drive("user-data"))
        self.assertEqual(self.rest.get(url + "/dump", type="meta"), on_drive("meta-data"))
        self.rest.put(self.url(GUEST), citype="opennebula", ciuser="it's $(me)", ipconfig0="ip=dhcp")
        context = wait_for_api("the context on the drive", 60, lambda: on_drive("context.sh"))
        self.assertIn(self.rest.get(url + "/dump", type="network"), context)
        self.assertEqual(self.shell(context + 'echo "$USERNAME $ETH0_METHOD"; echo "$USER_DATA" | base64 -d | head -n 1'),
                         "it's $(me) dhcp\n#cloud-config\n")


if __name__ == "__main__":
    unittest.main()
