#!/usr/bin/python3
"""Each setting of a fleet, a desktop pool and a Kubernetes cluster acts, is refused, or warns. The protos supply the list."""
import contextlib
import grp
import os
import pwd
import subprocess
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.cli import atoll_command
from support.deploy import guests
from support.namespaces import isolate
from support.node import NodeEnv
from support.paths import TOP
from support.rest import ApiError, Rest, warnings_of
from support.settings import reference
from support.wait import wait_for

FLEETS, DESKTOPS, KUBERNETES = "/cluster/fleets", "/cluster/desktops", "/cluster/kubernetes"
VM, CT, BARE_VM = 900, 901, 902
VM_IMAGE, CT_IMAGE = f"local:import/{os.path.basename(guests.DISK)}", f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA ann"
# A setting, its value, and the text that a member then has in its description.
SHAPES = {"storage": ("other", ": other:"), "pool": ("team", "pool: team\n"), "bridge": ("nodes", "bridge=nodes"),
          "vlan": (7, "tag=7"), "cores": (2, "cores: 2\n"), "memory": (1056, "memory: 1056\n"), "disk-size": (9, "size=9G"),
          "sshkeys": (KEY, KEY.split()[1]), "tags": ("blue", "tags: blue\n"), "name-pattern": ("pc-??x", "name: pc-01x\n")}
CONTROL_SHAPES = {"network": SHAPES["bridge"], "control-memory": (2080, "memory: 2080\n"), "name": ("lab", "lab-control-1"),
                  **{name: SHAPES[name] for name in ("storage", "pool", "disk-size", "sshkeys")}}
WORKER_SETTINGS = {"cores": 1, "memory": 1056, "image": VM_IMAGE}
REFUSED = {VM: ("disk-size",), CT: ("disk-size", "sshkeys")}
WITHOUT_EFFECT = {"guest": "ct", "sshkeys": KEY, "peak-minutes": 5, "idle-action": "hibernate"}
CARD = {"fleet": "card", "display-name": "Room 4", "comment": "For guests", "protocol": "rdp"}
# These files test the effect of the other settings, or else read them.
ELSEWHERE = {"tests/cluster/test_fleets.py": "from count full nodes batch ready-when owner group mode max spares schedule "
                                             "peak-spares idle-minutes",
             "tests/web/test_fleets.py": "ready-timeout",
             "tests/component/test_fleet_updates.py": "ready-after ready-port ready-command ha keep-backups",
             "tests/component/test_fleet_settings.py": "delete-first keep-previous",
             "tests/cluster/test_kubernetes.py": "workers control-nodes version address programs registry csi-manifest "
                                                 "replace-after pod-range service-range",
             "services/fleet-agent/kubernetes/member.c": "pod-network",
             "services/fleet-agent/kubernetes/guest.c": "containerd"}


def values_of(shapes: dict[str, tuple[Any, str]]) -> dict[str, Any]:
    return {name: value for name, (value, _) in shapes.items()}


class Coverage(unittest.TestCase):
    def test_each_setting_has_a_case(self) -> None:
        names = {field["name"] for method in reference()["methods"] for field in method["fields"]
                 if method.get("path") in (FLEETS, DESKTOPS, KUBERNETES) and method["verb"].upper() == "POST"}
        self.assertEqual(names, {*SHAPES, *CONTROL_SHAPES, *WORKER_SETTINGS, *WITHOUT_EFFECT, *CARD,
                                 *" ".join(ELSEWHERE.values()).split()})

    def test_each_proof_exists(self) -> None:
        for path, names in ELSEWHERE.items():
            text = Path(TOP, path).read_text(encoding="utf-8").replace("_", "-")
            self.assertEqual([name for name in names.split() if name not in text], [], path)


class Settings(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        cls.rest = rest = env.rest
        env.set_up_storage()
        rest.post("/storage", storage="other", type="dir", path=f"{env.node.state_dir}/other", content="images,rootdir")
        rest.post("/pools", poolid="team")
        rest.post("/access/groups", groupid="class")
        rest.wait(rest.post("/cluster/sdn/networks", name="nodes", cidr="10.30.0.0/24"), 300)
        env.make_vm(VM, start=False, ide2="local:cloudinit")
        env.make_vm(BARE_VM, start=False)
        env.make_ct(CT, start=False)
        rest.wait(rest.post(env.path("qemu", VM, "template")))

    def describe_member(self, fleet: str) -> str:
        """Returns the settings of the first member when it runs, and the keys in a container."""
        def find() -> dict[str, Any] | None:
            members = self.rest.get(f"{FLEETS}/{fleet}/members")
            self.assertNotIn("failed", [member["status"] for member in members], members)
            return next((row for row in self.rest.get("/cluster/resources", type="vm")
                         if row["status"] == "running" and row["vmid"] in [member.get("vmid") for member in members]), None)
        row = wait_for("a member", 300, find, 1)
        config = {**self.rest.get(self.env.path(row["id"], "config")), "pool": row.get("pool")}
        if row["type"] == "lxc":
            config["keys"] = self.env.run(*atoll_command(self.env.node.run_dir, "ct", "exec", str(row["vmid"])), "--",
                                          "/bin/busybox", "cat", "/root/.ssh/authorized_keys", check=False).stdout
        return "".join(f"{key}: {value}\n" for key, value in config.items())

    def assert_shapes(self, path: str, shapes: dict[str, tuple[Any, str]]) -> None:
        """Also deletes the fleet or the cluster."""
        try:
            found = self.describe_member(path.rpartition("/")[2])
        finally:
            self.rest.wait(self.rest.delete(path), 300)
        self.assertEqual([name for name, (_, text) in shapes.items() if text not in found], [], found)

    def test_members_from_each_source_have_the_settings(self) -> None:
        for source in (VM, CT, VM_IMAGE, CT_IMAGE):
            request = {"fleet": "web", "from": source}
            for name in REFUSED.get(source, ()):
                self.assertRaisesRegex(ApiError, f"{name}: ", self.rest.post, FLEETS, **request, **{name: SHAPES[name][0]})
            shapes = {name: shape for name, shape in SHAPES.items() if name not in (*REFUSED.get(source, ()), "vlan")}
            for part in (shapes, {"vlan": SHAPES["vlan"]}):  # a vnet takes no tag
                with self.subTest(source=source, settings=list(part)):
                    self.assertNotIn("no effect", warnings_of(self.rest, "POST", FLEETS, **request, **values_of(part)))
                    self.assert_shapes(f"{FLEETS}/web", part)

    def test_fleet_agent_has_its_own_user_and_ends_with_its_launcher(self) -> None:
        def leader() -> dict[str, list[str]] | None:
            for status in Path("/proc").glob("[0-9]*/status"):
                with contextlib.suppress(OSError):
                    facts = {line.partition(":")[0]: line.split()[1:] for line in status.read_text("utf-8").splitlines()}
                    parent = Path("/proc", facts["PPid"][0], "cmdline").read_text("utf-8")
                    if parent.startswith(self.env.node.state_dir) and facts["Name"] == ["atoll-fleet-age"]:
                        return facts
            return None
        self.rest.wait(self.rest.post(FLEETS, fleet="none", count=0, **{"from": CT}), 300)
        self.addCleanup(lambda: self.rest.wait(self.rest.delete(f"{FLEETS}/none"), 300))
        facts = wait_for("the leader", 30, leader)
        user = pwd.getpwnam("atoll-fleet")
        self.assertEqual(facts["Uid"], [str(user.pw_uid)] * 4)
        self.assertEqual({*facts["Gid"], *facts["Groups"]}, {str(user.pw_gid), str(grp.getgrnam("atoll").gr_gid)})
        self.assertEqual((facts["CapPrm"], facts["NoNewPrivs"]), (["0" * 16], ["1"]))
        subprocess.run(["setpriv", "--reuid=atoll-config", "kill", "-KILL", facts["PPid"][0]], check=True)
        wait_for("its end", 30, lambda: not Path("/proc", facts["Pid"][0], "exe").exists())

    def test_nodes_of_kubernetes_have_the_settings(self) -> None:
        self.rest.post(KUBERNETES, **values_of(CONTROL_SHAPES), **WORKER_SETTINGS,
                       programs="http://127.0.0.1:1", registry="http://127.0.0.1:1")
        workers = self.rest.get(f"{FLEETS}/lab-workers")
        self.assert_shapes(f"{KUBERNETES}/lab", CONTROL_SHAPES)
        self.assertEqual({name: workers[name] for name in WORKER_SETTINGS}, WORKER_SETTINGS)

    def test_an_administrator_adds_a_version_and_is_warned_of_its_end(self) -> None:
        request = {"name": "old", "version": "1.20.3", "network": "nodes", "image": VM_IMAGE, "workers": 0}
        self.assertRaisesRegex(ApiError, "not offered", self.rest.post, KUBERNETES, **request)
        self.env.atoll("kubernetes", "version", "create", "--version", "1.20.15", "--end-of-life", "2022-02-28")
        self.assertRegex(warnings_of(self.rest, "POST", KUBERNETES, **request), "(?s)no security fixes since 2022.*never run")
        self.env.atoll("node", "check", self.env.name)
        wait_for("the warning", 60, lambda: "old runs 1.20.3" in str(self.rest.get("/cluster/warnings")), 1)
        self.rest.wait(self.rest.delete(f"{KUBERNETES}/old"), 300)
        self.env.atoll("kubernetes", "version", "delete", "1.20.15")
        self.assertFalse(any(row["own"] for row in self.rest.get(f"{KUBERNETES}-versions")))

    def test_a_pool_shows_its_card_and_names_settings_without_effect(self) -> None:
        warnings = warnings_of(self.rest, "POST", DESKTOPS, group="class", mode="personal", spares=0, **CARD, **WITHOUT_EFFECT,
                               **{"from": BARE_VM})
        self.assertCountEqual([line.split(" has no effect")[0] for line in warnings.splitlines()], WITHOUT_EFFECT)
        self.rest.post("/access/users", userid="ann@pve", password="a long password", groups="class")
        ann = Rest(self.rest.url)
        ann.login("ann@pve", "a long password")
        self.assertEqual([{name: card[name] for name in CARD} for card in ann.get(DESKTOPS)], [CARD])
        self.rest.wait(self.rest.delete(f"{FLEETS}/card"), 300)

    def test_the_limits_of_a_pool_refuse_what_can_never_fit(self) -> None:
        rest, shop = self.rest, f"{FLEETS}/shop"
        memory = int(rest.get(self.env.path("lxc", CT, "config"))["memory"])
        rest.post("/pools", poolid="team/small", **{"max-memory": 2 * memory})
        request = {"fleet": "shop", "pool": "team/small", "from": CT, "ready-after": 0}
        self.assertRaisesRegex(ApiError, f"max-memory .* template needs {3 * memory}", rest.post, FLEETS, count=2, **request)
        rest.wait(rest.post(FLEETS, **request), 300)
        self.assertRaisesRegex(ApiError, "max-memory", rest.post, f"{shop}/scale", count=2)
        self.assertRaisesRegex(ApiError, "max-memory", rest.post, f"{shop}/update", memory=memory + 16)
        rest.put("/pools", poolid="team/small", **{"max-memory": 3 * memory})
        self.assertRaisesRegex(ApiError, f"needs {4 * memory} .* delete-first", rest.post, f"{shop}/update")
        rest.put(shop, **{"delete-first": 1, "keep-previous": 0})
        rest.wait(rest.post(f"{shop}/update"), 300)
        wait_for("the end of the old template", 60, lambda: len(rest.get(f"{shop}/members")) == 2)
        self.assertEqual([member["version"] for member in rest.get(f"{shop}/members")], [2, 2])
        rest.wait(rest.delete(shop), 300)
        self.assertIn("lower max", warnings_of(rest, "POST", DESKTOPS, group="class", spares=0, **request))
        rest.wait(rest.delete(shop), 300)

    def test_nobody_loses_a_desktop_without_a_warning(self) -> None:
        rest, pool = self.rest, f"{DESKTOPS}/own"

        def await_status(status: str) -> None:
            wait_for(status, 300, lambda: any(member["status"] == status and "vmid" in member and "user" in member
                                              for member in rest.get(f"{FLEETS}/own/members")), 1)
        rest.post("/access/groups", groupid="staff")
        rest.post("/access/users", userid="ben@pve", password="a long password", groups="staff")
        rest.wait(rest.post(DESKTOPS, fleet="own", group="staff", mode="personal", spares=0, **{"from": CT}), 300)
        ben = Rest(rest.url)
        ben.login("ben@pve", "a long password")
        self.assertEqual(ben.post(f"{pool}/connect")["status"], "preparing")
        await_status("waiting")
        self.assertEqual(warnings_of(ben, "POST", f"{pool}/connect"), "")
        await_status("in-use")
        self.assertIn("lacks 1 of", warnings_of(rest, "PUT", pool, group="class"))
        await_status("abandoned")
        rest.put(pool, group="staff")
        self.assertEqual(ben.post(f"{pool}/connect")["name"], "own-1")
        rest.delete("/access/users/ben@pve")
        rest.post("/access/users", userid="ben@pve", password="a long password", groups="staff")
        ben.login("ben@pve", "a long password")
        self.assertEqual(ben.get("/cluster/resources", type="vm"), [])
        self.assertIn("own-1 again", warnings_of(ben, "POST", f"{pool}/connect"))
        rest.wait(rest.delete(f"{FLEETS}/own", force=1), 300)

    def log_in(self, user: str, group: str) -> Rest:
        self.rest.post("/access/users", userid=user, password="a long password", groups=group)
        session = Rest(self.rest.url)
        session.login(user, "a long password")
        return session

    def test_the_right_on_a_desktop_follows_from_its_record_and_the_group(self) -> None:
        rest, pool = self.rest, f"{DESKTOPS}/seat"
        rest.post("/access/groups", groupid="seated")
        dora, boss = self.log_in("dora@pve", "seated"), self.log_in("boss@pve", "")
        rest.put("/access/acl", path="/", roles="Administrator", users="boss@pve")
        boss.wait(boss.post(DESKTOPS, fleet="seat", group="seated", mode="personal", max=1, **{"from": CT}), 300)
        self.assertIn("atoll fleet list", warnings_of(boss, "GET", DESKTOPS))
        rest.delete("/access/users/boss@pve")
        rules = rest.get("/access/acl")
        vmid = dora.post(f"{pool}/connect")["vmid"]
        guest, path = self.env.path("lxc", vmid), f"/vms/{vmid}"

        def assert_right(has_right: bool) -> None:
            self.assertEqual(list(dora.get("/access/permissions")), [path] * has_right)
            for place in ("status/current", "firewall/options"):
                with contextlib.nullcontext() if has_right else self.assertRaisesRegex(ApiError, "403"):
                    dora.get(f"{guest}/{place}")
        assert_right(True)
        for group in ("", "seated"):
            rest.put("/access/users/dora@pve", groups=group)
            assert_right(bool(group))
        self.assertEqual(rest.get("/access/acl"), rules)

        helper = self.log_in("help@pve", "")
        for place, role in (("/access", "PVEUserAdmin"), ("/fleets", "PVEVMAdmin")):
            rest.put("/access/acl", path=place, roles=role, users="help@pve")
        self.assertRaisesRegex(ApiError, f"403.*{path}", helper.put, "/access/users/dora@pve", email="help@example.org")
        rest.put(pool, owner="help@pve")
        self.assertRaisesRegex(ApiError, f"403.*{path}", helper.post, f"{pool}/assign", member="seat-1", userid="dora@pve")
        rest.put(pool, owner="root@pam")

        rest.wait(rest.delete(guest, force=1, **{"for-good": 1, "ignore-owner": 1}), 300)
        self.env.make_ct(vmid, start=False)
        assert_right(False)
        rest.wait(rest.delete(f"{FLEETS}/seat", force=1), 300)
        rest.wait(rest.delete(guest, **{"for-good": 1}), 300)

    def test_the_right_on_a_desktop_adds_to_others_and_ends_with_the_membership(self) -> None:
        rest, pool = self.rest, f"{DESKTOPS}/adds"
        rest.post("/access/groups", groupid="admins")
        rest.post("/access/users", userid="cem@pve", password="a long password", groups="admins")
        for path in ("/fleets", "/vms"):
            rest.put("/access/acl", path=path, roles="PVEVMAdmin", users="cem@pve")
        cem = Rest(rest.url)
        cem.login("cem@pve", "a long password")
        for group in ("admins", "none"):
            self.assertRaisesRegex(ApiError, "does not exist, or you lack", cem.post, DESKTOPS, fleet="adds", group=group,
                                   **{"from": CT})
        rest.put("/access/acl", path="/", roles="Administrator", users="cem@pve")
        cem.wait(cem.post(DESKTOPS, fleet="adds", group="admins", max=1, **{"from": CT}), 300)
        cem.post(f"{pool}/connect")
        cem.post(f"{pool}/return")
        card = wait_for("another desktop", 300, lambda: (got := cem.post(f"{pool}/connect"))["status"] == "running" and got, 1)
        path = f"/vms/{card['vmid']}"
        self.assertIn("VM.Allocate", cem.get("/access/permissions", path=path)[path])

        self.assertIn("loses the right", warnings_of(cem, "DELETE", f"{FLEETS}/adds/members/{card['name']}?keep=1"))
        rest.put("/access/acl", path="/vms", roles="NoAccess", users="cem@pve")
        self.assertEqual(cem.get("/access/permissions", path=path)[path], {})
        rest.put("/access/acl", path="/vms", roles="NoAccess", users="cem@pve", delete=1)
        rest.wait(rest.delete(self.env.path("lxc", card["vmid"]), force=1, **{"for-good": 1}), 300)
        rest.wait(rest.delete(f"{FLEETS}/adds"), 300)


if __name__ == "__main__":
    guests.make_images(None, None)
    isolate("--net")
    unittest.main(verbosity=2)
