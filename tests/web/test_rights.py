#!/usr/bin/python3
"""Presses each enabled control of the page as a tenant and as an auditor. No request may end in 403."""
import os
import pathlib
import re
import sys
import unittest
from typing import Any

import support_path  # noqa: F401
from support.browser import Browser
from support.deploy import guests
from support.namespaces import isolate
from support.node import NodeEnv
from support.paths import BUILD, TOP
from support.rest import ApiError, TaskError
from support.wait import wait_for

Control = dict[str, Any]
SCRIPT = pathlib.Path(TOP, "tests", "support", "press_controls.js").read_text(encoding="utf-8")
VM, CONTAINER = 100, 101
PASSWORD = "a long password"
DEPTH_MAX = 5
# Consoles and the manual are other documents. The firewall of a container has the views of that of a VM.
LEFT_OUT = re.compile(rf"/(console|shell)$|^/(docs|api2)/|^/guest/(?!{VM}|{CONTAINER})|^/guest/{CONTAINER}/firewall")
# The roles of docs/guides/users.md, "Hosting for tenants".
TENANT = {"/pool/shop": "PVEVMAdmin,PVEPoolUser", "/storage/local": "PVEDatastoreUser", "/storage/vault": "PVEDatastoreUser",
          "/sdn/zones/localnetwork/vmbr0": "PVESDNUser"}


def furnish(env: NodeEnv) -> None:
    """Gives the lists a row, so that their menus exist."""
    rest = env.rest
    rest.post("/storage", storage="vault", type="dir", path=os.path.join(env.folder, "vault"), content="backup")
    rest.post("/pools", poolid="shop")
    rest.post("/access/groups", groupid="staff")
    for user, roles in (("tenant@pve", TENANT), ("auditor@pve", {"/": "PVEAuditor"})):
        rest.post("/access/users", userid=user, password=PASSWORD)
        rest.post(f"/access/users/{user}/token/robot")
        for path, names in roles.items():
            rest.put("/access/acl", path=path, users=user, roles=names)
    keep_guests(env)
    rest.put("/access/acl", path=f"/vms/{VM}", groups="staff", roles="Administrator")
    rest.wait(rest.post(env.path("vzdump"), vmid=VM, storage="vault"))
    rest.wait(rest.post(env.path("qemu", VM, "snapshot"), snapname="first"))
    rest.put(env.path("qemu", VM, "config"), description="The shop")
    for owner in ("/cluster", env.path("qemu", VM)):
        rest.post(f"{owner}/firewall/rules", type="in", action="ACCEPT", macro="HTTPS")
    rest.post("/cluster/backup", id="nightly", schedule="02:00", storage="vault", all=1, enabled=0)
    rest.post("/cluster/ha/resources", sid=f"ct:{CONTAINER}", state="ignored")
    rest.put(f"/cluster/ha/fencing/{env.name}", agent="fence_ipmilan", options="ip=127.0.0.1", disable=1)
    rest.post("/cluster/fleets", fleet="shops", count=0, **{"from": CONTAINER})
    rest.post("/cluster/sdn/zones", zone="lab", type="simple")
    rest.post("/cluster/sdn/vnets", vnet="web", zone="lab")
    rest.wait(rest.post(env.path("backup-stores"), store="main", path=env.node.state_dir + "/stores/main"))


def is_idle(env: NodeEnv) -> bool:
    """The VM has no operating system, so only a stop ends its shutdown. A console is a task too, and stays open."""
    tasks = env.rest.get(env.path("tasks"), source="active")
    for task in tasks:
        if task["type"] in ("qmshutdown", "qmreboot"):
            env.rest.wait(env.rest.post(env.path("qemu", task["id"], "status", "stop"), **{"overrule-shutdown": 1}))
    return all(task["type"].endswith("proxy") for task in tasks)


def keep_guests(env: NodeEnv) -> bool:
    """Takes back what a control has done to the tenant's guests: there are a stopped VM and a stopped container."""
    rest, present = env.rest, set()
    wait_for("the end of the tasks", 60, lambda: is_idle(env), 0.1)
    for kind in ("qemu", "lxc"):
        for row in rest.get(env.path(kind)):
            path = env.path(kind, row["vmid"])
            if row["status"] != "stopped":
                rest.wait(rest.post(f"{path}/status/stop"))
            if rest.get(f"{path}/config").get("protection"):
                rest.put(f"{path}/config", protection=0)
            if row.get("template") or int(row["vmid"]) not in (VM, CONTAINER):
                rest.wait(rest.delete(path, purge=1))
            else:
                present.add(int(row["vmid"]))
    if VM not in present:
        rest.wait(rest.post(env.path("qemu"), vmid=VM, name="webshop", memory=64, pool="shop", net0="virtio,bridge=vmbr0",
                            scsi0="local:0.004,format=qcow2", ide2="none,media=cdrom"))
    if CONTAINER not in present:
        env.make_ct(CONTAINER, start=False, hostname="wiki", pool="shop")
    return True


def shape_of(text: str) -> str:
    """Makes tasks, and names with a number or a time, look alike."""
    return re.sub(rf"(?!\b({VM}|{CONTAINER})\b)\b\d+|(?<=[a-z])\d{{4,}}", "N", re.sub(r"/task/.*", "/task", text))


def key_of(control: Control, path: str, before: list[Control]) -> object:
    """Controls with the same key are pressed once. All tabs of a guest share its head, its menus and its questions."""
    if control["href"]:
        return shape_of(control["href"])
    place = "".join(re.findall(r"^/guest/\d+", path)) if control["isShared"] else shape_of(path)
    # A menu with boxes stays open, so the last control need not be the one that has opened it.
    opener = next(one["name"] for one in reversed(before) if not one["inMenu"]) if control["inMenu"] else ""
    return place, shape_of(opener), shape_of(control["title"] + control["name"])


def is_removal(way: tuple[str, list[Control]]) -> bool:
    return any(re.match("Delete|Remove|Turn into|Detach", control["name"]) for control in way[1])


class Rights(unittest.TestCase):
    env: NodeEnv
    page: Browser

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.env.set_up_storage()
        furnish(cls.env)
        cls.page = Browser(cls.env.node.url)
        cls.addClassCleanup(cls.page.quit)

    def press(self, address: str, controls: list[Control]) -> dict[str, Any]:
        if not self.page.run("return 'pressControls' in window"):  # a control may load the page anew
            self.page.run(SCRIPT, PASSWORD)
        result: dict[str, Any] = self.page.run("return pressControls(...arguments)", address, controls)
        if result["changes"]:
            # An automatic snapshot, or a task that has only just begun, may lock a guest for a moment.
            wait_for("the tenant's guests", 120, lambda: keep_guests(self.env), 0.5, ignore=(ApiError, TaskError))
        return result

    def press_all(self, user: str) -> list[str]:
        """Follows each link, and presses each control and those that it brings up. Returns the ways that it went."""
        self.page.log_in(user, PASSWORD)
        ways: list[tuple[str, list[Control]]] = [("/", []), ("/me", [])]
        seen, went, refused = set[object](), [], []
        while ways:
            # Deletions come last, because they remove the rows that have the other controls.
            address, controls = min(ways, key=is_removal)
            ways.remove((address, controls))
            result = self.press(address, controls)
            way = " > ".join([address, *(control["name"] for control in controls)])
            self.assertEqual(self.page.user(), user, f"{way} has ended the session")
            went += [way] if result["pressed"] else []
            refused += [f"{way}: {text}" for text in result["refused"]]
            print(way if result["pressed"] else f"{way} (gone)", *result["refused"], sep="\n    403 ", file=sys.stderr)
            # A change ends a way. Only a start goes on, to the actions of a running guest.
            has_ended = result["changes"] and not (controls and controls[0]["name"] == "Start" and len(controls) < 3)
            for control in () if has_ended or len(controls) == DEPTH_MAX else result["controls"]:
                key = key_of(control, result["path"], controls)
                if key not in seen and not LEFT_OUT.search(control["href"] or result["path"]):
                    seen.add(key)
                    ways.append((control["href"], []) if control["href"] else (address, [*controls, control]))
        self.assertEqual(refused, [])
        self.assertEqual(self.page.errors(), [])
        return went

    def assert_went(self, went: list[str], *patterns: str) -> None:
        self.assertEqual([pattern for pattern in patterns if not any(re.search(pattern, way) for way in went)], [])

    def test_an_auditor_meets_no_refusal(self) -> None:
        went = self.press_all("auditor@pve")
        self.assert_went(went, "^/ha/fencing > Actions for", "^/access/tokens > Add > Add$", "^/access/users > Actions for")

    def test_a_tenant_meets_no_refusal(self) -> None:
        went = self.press_all("tenant@pve")
        self.assert_went(went, "> Clone > Clone$", "> Delete > Delete$", "/permissions > Add > Add$", "Features > Save$",
                         "^/create/ct.* > Create and start$")

    def test_the_script_notices_a_refusal(self) -> None:
        self.env.rest.post("/access/users", userid="visitor@pve", password=PASSWORD)
        self.page.log_in("visitor@pve", PASSWORD)
        self.page.run("const button = document.querySelector('.top').appendChild(document.createElement('div'))"
                      ".appendChild(document.createElement('button')); button.innerText = 'Forbidden';"
                      "button.onclick = () => fetch('/api2/json/cluster/acme/plugins')")
        self.assertRegex(self.press("/", [{"name": "Forbidden", "title": ""}])["refused"][0], "acme/plugins.*Sys.Modify")


if __name__ == "__main__":
    if not os.path.exists(os.path.join(BUILD, "web", "index.html")):
        sys.exit(f"{BUILD} has no web page. Run tools/install-packages.sh web, and build again.")
    guests.make_images(None, None)  # the first time, this needs the network
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore")
