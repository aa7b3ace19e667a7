#!/usr/bin/python3
"""Changes every setting of a running VM and a running container. The change is listed as pending, or the guest's engine
is in the same state as that of its twin, which was started with the new value.

The twin starts once for each round. A round has at most one change in force for each setting, because a second one could
repair what the first has missed."""
import collections
import difflib
import json
import re
import unittest
from pathlib import Path
from typing import Any, Callable

import support_path  # noqa: F401
from live_cases import (CLOUD_INIT, CT, CT_CASES, DEFERRED, LIVE, PENDING, REFUSED, SCHEDULE, SPARE_DISKS, VM, VM_CASES,
                        WARNS, Case)
from support.engine_state import ct_state, vm_state
from support.node import NodeEnv
from support.settings import parts_of, settings_of
from support.wait import wait_until

NOT_IN_FORCE = (PENDING, DEFERRED, REFUSED)
# Each part of these needs a case.
DEVICES = ("Drive", "Net", "Mp", "Rootfs")
# One call applies all of these.
LIMITS = ("cpulimit", "cpuunits", "cores", "memory", "swap")
# The part that may come first without its name.
BARE_PARTS = {"ide": "file", "sata": "file", "scsi": "file", "virtio": "file", "mp": "volume", "rootfs": "volume"}
# The twin has its own.
NOT_COPIED = ("digest", "meta", "vmgenid", "cipassword", "unused", "lxc")


def setting_of(case: Case) -> str:
    name = case.key.split(".")[0]
    return "ide2" if name == "cdrom" else name


def with_part(setting: str, text: str, case: Case) -> str:
    """Returns the value of a setting after the change of a part."""
    bare = BARE_PARTS.get(setting.rstrip("0123456789"), "")
    text = re.sub(r"^(virtio|e1000)=", r"model=\1,macaddr=", text)
    parts = dict(item.split("=", 1) if "=" in item else (bare, item) for item in text.split(","))
    parts = parts | {case.replaces: None, case.key.split(".")[1]: case.value}
    return ",".join(f"{name}={value}" for name, value in parts.items() if value is not None)


def missing_cases(kind: str, cases: list[Case]) -> list[str]:
    missing = []
    parts: dict[str, set[str]] = collections.defaultdict(set)
    for field in settings_of(f"/nodes/{{node}}/{kind}/{{vmid}}/config", f"atoll.{kind}.v1.Config"):
        name = re.escape(field["name"]) + (r"\d+" if "maxIndex" in field else "")
        own = [case for case in (*cases, SCHEDULE) if re.fullmatch(name, case.key.split(".")[0])]
        missing += [] if own else [field["name"]]
        if field.get("parts", "").endswith(DEVICES):
            parts[field["parts"]] |= {case.key.partition(".")[2] for case in own}
            parts[field["parts"]] |= {"import-from" for case in own if "import-from=" in str(case.value)}
    return missing + [f"{message}.{part}" for message, covered in parts.items()
                      for part in parts_of({"parts": message}) if part not in covered]


class Guest:
    def __init__(self, env: NodeEnv, kind: str, vmid: int) -> None:
        self.env, self.kind, self.vmid = env, kind, vmid
        self.path = env.path(kind, vmid)
        self.mac = f"02:00:00:{vmid // 100}:{vmid % 100}"

    def own(self, value: object) -> str:
        return str(value).replace("ID", str(self.vmid)).replace("MAC", self.mac)

    def neutral(self, text: object) -> str:
        return str(text).replace(self.mac, "MAC").replace(str(self.vmid), "ID")

    def config(self) -> dict[str, str]:
        """Returns the settings that are shown as in force."""
        config = self.env.rest.get(self.path + "/config", current=1)
        return {name: self.neutral(value) for name, value in config.items() if not name.startswith(NOT_COPIED)}

    def pending(self, listing: str = "pending") -> list[str]:
        return [row["key"] for row in self.env.rest.get(f"{self.path}/{listing}") if "pending" in row or row.get("delete")]

    def change(self, params: dict[str, Any]) -> tuple[int, str]:
        """Returns the status and the body of the answer."""
        headers = {**self.env.rest.headers("PUT"), "Content-Type": "application/json"}
        body = json.dumps({name: self.own(value) for name, value in params.items()})
        status, _, _, answer = self.env.rest.raw("PUT", self.path + "/config", body, headers, timeout=120)
        return status, answer.decode()

    def power(self, verb: str) -> None:
        self.env.rest.wait(self.env.rest.post(f"{self.path}/status/{verb}"))

    def state(self) -> list[str]:
        read: Callable[[NodeEnv, int], list[str]] = vm_state if self.kind == "qemu" else ct_state
        return sorted(self.neutral(line) for line in read(self.env, self.vmid))


class Coverage(unittest.TestCase):
    def test_each_setting_has_a_case(self) -> None:
        self.assertEqual(missing_cases("qemu", VM_CASES) + missing_cases("lxc", CT_CASES), [], "add them to live_cases.py")


class LiveSettings(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        env = cls.env = NodeEnv()
        cls.addClassCleanup(env.stop)
        env.set_up_storage()
        env.run("sh", "-ec", "ip link add vmbr1 up type bridge; ip link add vmbr2 up type bridge")
        env.rest.put("/cluster/firewall/options", enable=1, policy_in="ACCEPT")
        for name, text in (("snippets/hook.sh", "#!/bin/sh\n"), ("snippets/vendor.yaml", "{}\n"),
                           ("template/iso/one.iso", "\0" * 4096)):
            path = Path(env.node.state_dir, "local", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
            path.chmod(0o755)

    def apply(self, guest: Guest, case: Case) -> None:
        """Makes the change, checks what Atoll says about it, and reverts it if it is pending."""
        name, before = setting_of(case), guest.config()
        value = with_part(name, before[name], case) if "." in case.key else case.value
        state = guest.state() if case.effect is LIVE else []
        status, answer = guest.change(case.along | ({"delete": name} if value is None else {case.key.split(".")[0]: value}))
        pending, after = guest.pending(), guest.config()
        if pending:
            self.assertEqual(guest.change({"revert": ",".join(pending)})[0], 200)
        if case.effect is DEFERRED:
            self.assertRegex(answer, "(is|stays) pending")
        else:
            self.assertEqual(status != 200, case.effect is REFUSED, answer)
        self.assertEqual(name in pending, case.effect in (PENDING, DEFERRED), f"pending: {pending}; {answer}")
        if case.effect in NOT_IN_FORCE:
            self.assertEqual(after, before)
        elif case.effect is LIVE:
            self.assertTrue(guest.state() != state, "the engine has not changed")
        elif case.effect is WARNS:
            self.assertRegex(answer, f"{name}: [^\"]*no effect")
        elif case.effect is CLOUD_INIT:
            self.assertIn(name, guest.pending("cloudinit"))

    def compare(self, guest: Guest, twin: Guest) -> None:
        twin.change({"delete": "protection"})  # it would keep the twin's disks
        wanted, present = guest.config(), twin.config()
        if twin.kind == "qemu":
            wanted["freeze"] = "1"  # so that it takes no processor time
        change = {name: value for name, value in wanted.items() if present.get(name) != value}
        gone = ",".join(present.keys() - wanted.keys())
        status, answer = twin.change(change | ({"delete": gone} if gone else {})) if change or gone else (200, "")
        self.assertEqual(status, 200, answer)
        twin.power("start")
        try:
            started = twin.state()
        finally:
            twin.power("stop")
        if not wait_until(3, lambda: guest.state() == started, 0.5):
            self.fail("\n".join(difflib.unified_diff(started, guest.state(), "started", "changed", n=0, lineterm="")))

    def run_cases(self, guest: Guest, twin: Guest, cases: list[Case]) -> None:
        for one in (guest, twin):
            self.env.rest.put(one.path + "/firewall/options", enable=1)
        lanes: dict[str, collections.deque[Case]] = collections.defaultdict(collections.deque)
        for case in cases:
            lanes["limits" if case.key in LIMITS else setting_of(case)].append(case)
        self.compare(guest, twin)
        while any(lanes.values()):
            in_force = []
            for lane in lanes.values():
                while lane:
                    case = lane.popleft()
                    with self.subTest(f"{case.key}={case.value}: {case.effect.value}"):
                        self.apply(guest, case)
                    if case.effect not in NOT_IN_FORCE:
                        in_force.append(f"{case.key}={case.value}")
                        break
            with self.subTest(" ".join(in_force)):
                self.compare(guest, twin)
        self.apply(guest, SCHEDULE)

    def test_a_vm(self) -> None:
        guest, twin = Guest(self.env, "qemu", 7111), Guest(self.env, "qemu", 7222)
        self.env.rest.post("/cluster/mapping/dir", id="share", map=f"node={self.env.name},path=/srv")
        for one in (guest, twin):
            for number in range(SPARE_DISKS):
                self.env.rest.post(self.env.path("storage/local/content"), vmid=one.vmid, size="1M",
                                   filename=f"vm-{one.vmid}-spare-{number}.raw")
            self.env.make_vm(one.vmid, start=one is guest, **{name: one.own(value) for name, value in VM.items()})
        self.env.wait_for_agent(guest.vmid, 300)  # only an operating system releases a device
        self.run_cases(guest, twin, VM_CASES)

    def test_a_container(self) -> None:
        guest, twin = Guest(self.env, "lxc", 7333), Guest(self.env, "lxc", 7444)
        for one in (guest, twin):
            self.env.make_ct(one.vmid, start=one is guest, **{name: one.own(value) for name, value in CT.items()})
        self.run_cases(guest, twin, CT_CASES)


if __name__ == "__main__":
    unittest.main(verbosity=2)
