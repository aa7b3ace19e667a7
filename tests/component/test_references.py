#!/usr/bin/python3
"""For each mark of the protos: nothing refers to a deleted object, and a new one of its name inherits nothing.

cluster/test_references.py does the same for nodes."""
import functools
import re
import unittest
from typing import Any, NamedTuple

import support_path  # noqa: F401
from support.node import NodeEnv
from support.references import CASES, Case, Mark, Tree, fill, read_marks
from support.rest import ApiError, TaskError
from support.wait import wait_for

SDN = "/cluster/sdn"


class Kind(NamedTuple):
    """In each text, {x} is the name of the object."""
    folder: str
    settings: dict[str, Any]
    acl: str = ""
    name: str = "o{n}"
    path: str = "{x}"  # below the folder


def mapping(kind: str, entry: str) -> Kind:
    return Kind(f"/cluster/mapping/{kind}", {"id": "{x}", "map": "node={node}," + entry}, f"/mapping/{kind}/{{x}}")


VNET = Kind(f"{SDN}/vnets", {"vnet": "{x}", "zone": "base"}, "/sdn/zones/base/{x}")
KINDS = {
    "STORAGE": Kind("/storage", {"storage": "{x}", "type": "dir", "path": "/srv/{x}", "disable": 1}, "/storage/{x}"),
    "GUEST": Kind("/nodes/{node}/qemu", {"vmid": "{x}"}, "/vms/{x}", name="7{n}"),
    "POOL": Kind("/pools", {"poolid": "{x}"}, "/pool/{x}"),
    "USER": Kind("/access/users", {"userid": "{x}"}, name="o{n}@pve"),
    "TOKEN": Kind("/access/users/ann@pve/token/o{n}", {}, name="ann@pve!o{n}", path=""),
    "GROUP": Kind("/access/groups", {"groupid": "{x}"}, "/access/groups/{x}"),
    "ROLE": Kind("/access/roles", {"roleid": "{x}", "privs": "VM.Audit"}),
    "REALM": Kind("/access/domains", {"realm": "{x}", "type": "ldap", "server1": "127.0.0.1", "base_dn": "dc=a",
                                      "user_attr": "uid"}, "/access/realm/{x}"),
    "BRIDGE": VNET,
    "VNET": VNET,
    "ZONE": Kind(f"{SDN}/zones", {"zone": "{x}", "type": "simple"}, "/sdn/zones/{x}"),
    "CONTROLLER": Kind(f"{SDN}/controllers", {"controller": "{x}", "type": "evpn", "asn": 65000, "peers": "10.9.0.1"},
                       "/sdn/controllers/{x}"),
    "FABRIC": Kind(f"{SDN}/fabrics/fabric", {"id": "{x}", "protocol": "ospf", "area": "0", "ip_prefix": "10.8.0.0/24"},
                   "/sdn/fabrics/{x}"),
    "PREFIX_LIST": Kind(f"{SDN}/prefix-lists", {"id": "{x}"}, "/sdn/prefix-lists/{x}"),
    "ROUTE_MAP": Kind(f"{SDN}/route-maps/entries", {"route-map-id": "{x}", "order": 10, "action": "permit"},
                      "/sdn/route-maps/{x}", path="{x}/entry/10"),
    "IPAM": Kind(f"{SDN}/ipams", {"ipam": "{x}", "type": "netbox", "url": "http://127.0.0.1:9/", "token": "a"},
                 "/sdn/ipams/{x}"),
    "DNS_SERVER": Kind(f"{SDN}/dns", {"dns": "{x}", "type": "powerdns", "url": "http://127.0.0.1:9/", "key": "a"},
                       "/sdn/dns/{x}"),
    "SET": Kind("/cluster/firewall/ipset", {"name": "{x}"}),
    "ALIAS": Kind("/cluster/firewall/aliases", {"name": "{x}", "cidr": "10.9.0.1"}),
    "SECURITY_GROUP": Kind("/cluster/firewall/groups", {"group": "{x}"}),
    "HA_GROUP": Kind("/cluster/ha/groups", {"group": "{x}", "nodes": "{node}"}),
    "HA_RESOURCE": Kind("/cluster/ha/resources", {"sid": "{x}", "state": "ignored"}, name="vm:100"),
    "PCI_MAPPING": mapping("pci", "path=0000:01:00.0,id=8086:1234"),
    "USB_MAPPING": mapping("usb", "id=046d:c52b"),
    "DIR_MAPPING": mapping("dir", "path=/srv"),
    "CPU_MODEL": Kind("/cluster/qemu/custom-cpu-models", {"cputype": "custom-{x}", "reported-model": "kvm64"},
                      "/mapping/cpu/{x}"),
    "TARGET": Kind("/cluster/notifications/endpoints/sendmail", {"name": "{x}", "mailto": "root", "disable": 1}),
    "JOB": Kind("/cluster/backup", {"id": "{x}", "all": 1, "enabled": 0, "schedule": "daily"}),
    "ACME_ACCOUNT": Kind("/cluster/acme/account", {}),
    "ACME_PLUGIN": Kind("/cluster/acme/plugins", {"id": "{x}", "type": "standalone"}),
    "SITE": Kind("/sites", {}, "/sites/{x}"),
}


class References(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.tree = Tree(lambda *words: cls.env.atoll(*words, check=words[1] != "show").stdout)
        cls.rest.post("/access/users", userid="ann@pve")
        cls.rest.post(f"{SDN}/zones", zone="base", type="simple")
        cls.rest.wait(cls.rest.post(cls.env.path("qemu"), vmid=100))

    def finish(self, answer: Any) -> None:
        if isinstance(answer, str) and answer.startswith("UPID:"):
            self.rest.wait(answer)

    def create(self, mark: Mark, number: int, name: str) -> None:
        kind = KINDS[mark.to]
        if mark.to == "ACME_ACCOUNT":  # a real one needs an authority
            self.tree.write(f"priv/acme/{name}", "{")
            return
        if mark.to == "SITE":  # a real one needs another cluster
            self.tree.write("sites.cfg", f"atoll: {name}\n")
            return
        settings = {key: str(value).format(x=name, node=self.env.name) for key, value in kind.settings.items()}
        self.finish(self.rest.post(kind.folder.format(n=number, node=self.env.name), **settings))
        if mark.to == "SET":  # an empty set may go while rules name it
            self.rest.post(f"{kind.folder}/{name}", cidr="10.9.0.1")

    def delete(self, mark: Mark, number: int, name: str) -> None:
        kind = KINDS[mark.to]
        force = {"force": 1} if mark.to in ("SET", "ACME_ACCOUNT") else {}
        path = f"{kind.folder}/{kind.path}".format(n=number, x=name, node=self.env.name)
        self.finish(self.rest.delete(path.rstrip("/"), **force))

    def is_listed(self, case: Case, name: str) -> bool:
        return any(row["file"] == case.path and case.user in row["user"] and row["name"] == name
                   for row in self.rest.get("/cluster/check")["dangling"])

    def remove_with_reference(self, mark: Mark, case: Case, number: int, name: str) -> None:
        if mark.on_removal == "REFUSE":
            with self.assertRaisesRegex((ApiError, TaskError), f"is in use by .*{re.escape(case.user)}"):
                self.delete(mark, number, name)
            self.assertFalse(self.is_listed(case, name), "the refusal has left the object")
            self.tree.remove(case)
        elif mark.key == "ha.Resource.sid GUEST":
            self.assertRaisesRegex(ApiError, "purge", self.delete, mark, number, name)
            self.tree.write(f"nodes/{self.env.name}/qemu-server/{name}.conf", "")
            return
        self.delete(mark, number, name)

    def try_mark(self, mark: Mark, number: int) -> None:
        name = KINDS[mark.to].name.format(n=number)
        acl = KINDS[mark.to].acl.format(x=name)
        case = fill(CASES[mark.key], number, name, self.env.name)
        self.create(mark, number, name)
        if acl:
            self.rest.put("/access/acl", path=acl, users="ann@pve", roles="PVEAuditor")
        self.tree.add(case)
        self.assertFalse(self.is_listed(case, name))

        self.remove_with_reference(mark, case, number, name)
        if "remove_job" in mark.sets:
            wait_for("the end of the replication job", 60, lambda: not self.tree.part(case), 0.5)
        self.assertEqual(self.is_listed(case, name), mark.on_removal == "KEEP")
        self.assertEqual(name in self.tree.read(case.path), mark.on_removal == "KEEP")
        if mark.sets and "remove_job" not in mark.sets:
            self.assertIn(mark.sets.replace("=", " "), self.tree.part(case))
        self.create(mark, number, name)
        self.assertNotIn(acl, [row["path"] for row in self.rest.get("/access/acl")])
        self.delete(mark, number, name)

        if mark.on_removal != "KEEP" and case.path not in ("user.cfg", "replication.cfg"):
            if self.tree.part(case):
                self.tree.remove(case)
            self.tree.add(case)
            self.assertEqual(self.is_listed(case, name), not mark.is_unchecked)
        if case.path not in ("user.cfg", "replication.cfg"):
            self.tree.remove(case)

    def test_each_mark_has_a_case(self) -> None:
        self.assertEqual({mark.key for mark in read_marks()}, set(CASES))

    def test_force_leaves_the_references_of_a_storage(self) -> None:
        case = fill(CASES["qemu.Unused.file STORAGE"], 900, "gone", self.env.name)
        self.rest.post("/storage", storage="gone", type="dir", path="/srv/gone", disable=1)
        self.rest.delete("/storage/gone", **{"dry-run": 1})
        self.tree.add(case)
        self.addCleanup(self.tree.remove, case)
        self.assertRaisesRegex(ApiError, r"VM 900 \(unused0\)", self.rest.delete, "/storage/gone", **{"dry-run": 1})
        self.rest.delete("/storage/gone", force=1)
        self.assertIn("VM 900, unused0: storage 'gone' does not exist", self.env.atoll("cluster", "check").stdout)

    def test_the_log_of_a_deletion_names_no_other_guest(self) -> None:
        case = fill(CASES["firewall.Rule.source GUEST"], 98765, "902", self.env.name)
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=902))
        self.tree.add(case)
        self.addCleanup(self.tree.write, case.path, "")
        done = self.env.atoll("api", "delete", self.env.path("qemu/902"))
        self.assertIn("a firewall rule of another guest was removed with guest '902'", done.stdout + done.stderr)
        self.assertNotIn("98765", done.stdout + done.stderr)

    def test_a_realm_takes_its_users_along(self) -> None:
        realm = Mark("", "REALM", "", False, "", False)
        self.create(realm, 0, "corp")
        self.rest.post("/access/groups", groupid="ops-corp")
        self.rest.post("/access/users", userid="bo@corp", groups="ops-corp")
        self.rest.post("/access/users/bo@corp/token/ci")
        self.rest.put("/access/acl", path="/", groups="ops-corp", roles="Administrator")
        self.rest.post("/cluster/notifications/endpoints/sendmail", name="ops", **{"mailto-user": ["bo@corp", "ann@pve"]})
        self.assertRaisesRegex(ApiError, "in use by group ops-corp and 1 more", self.rest.delete, "/access/domains/corp")
        removal = self.env.atoll("api", "delete", "/access/domains/corp", "--force", "1")
        self.assertIn("removed with the realm: 1", removal.stderr)
        for path in ("user.cfg", "priv/token.cfg", "notifications.cfg"):
            self.assertNotIn("corp", self.tree.read(path))
        self.assertEqual(self.rest.get("/cluster/notifications/endpoints/sendmail/ops")["mailto-user"], ["ann@pve"])


def add_tests() -> None:
    for number, mark in enumerate(read_marks(), 200):
        if mark.to != "NODE":
            setattr(References, "test_" + re.sub(r"\W", "_", mark.key),
                    functools.partialmethod(References.try_mark, mark, number))


if __name__ == "__main__":
    add_tests()
    unittest.main(verbosity=2)
