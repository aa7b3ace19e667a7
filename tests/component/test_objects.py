#!/usr/bin/python3
"""All objects in section files are added, changed and removed in the same way, and leave nothing behind."""
import dataclasses
import unittest
from typing import Any

import support_path  # noqa: F401
from support.node import NodeEnv
from support.rest import ApiError

SDN = "/cluster/sdn"
Params = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Kind:
    folder: str
    key: str  # the parameter with the id; "": the path has it
    id: str
    settings: Params
    optional: Params  # one setting that can be deleted
    update: Params = dataclasses.field(default_factory=dict)  # what each change must repeat
    acl: str = ""


def kinds(node: str) -> list[Kind]:
    """A later object may name an earlier one."""
    comment = {"comment": "text"}
    return [
        Kind("/storage", "storage", "kept", {"type": "dir", "path": "/srv/kept", "content": "backup", "disable": 1},
             {"prune-backups": "keep-weekly=2,keep-daily=1"}, acl="/storage/kept"),
        Kind("/access/domains", "realm", "office",
             {"type": "ldap", "server1": "127.0.0.1", "base_dn": "dc=a", "user_attr": "uid"},
             {"sync-defaults-options": "scope=users,enable-new=0"}, acl="/access/realm/office"),
        Kind("/cluster/jobs/realm-sync", "", "nightly", {"realm": "office", "schedule": "2099-01-01", "scope": "users"},
             comment),
        Kind("/cluster/metrics/server", "", "plot", {"type": "graphite", "server": "127.0.0.1", "port": 9, "disable": 1},
             {"path": "a"}),
        Kind("/cluster/backup", "id", "night", {"all": 1, "enabled": 0, "schedule": "daily", "storage": "local"}, comment),
        Kind("/cluster/ha/groups", "group", "near", {"nodes": node}, comment),
        Kind("/cluster/ha/resources", "sid", "ct:101", {"state": "ignored", "group": "near"}, comment),
        Kind("/cluster/ha/rules", "rule", "stay", {"type": "node-affinity", "resources": "ct:101", "nodes": node, "disable": 1},
             comment, {"type": "node-affinity"}),
        Kind("/cluster/mapping/dir", "id", "share", {"map": f"node={node},path=/srv"}, {"description": "text"},
             acl="/mapping/dir/share"),
        Kind("/cluster/image-sources", "id", "own", {"type": "iso", "url": "https://127.0.0.1/a.iso", "disable": 1},
             {"title": "text"}),
        Kind("/cluster/acme/plugins", "id", "plain", {"type": "standalone"}, {"validation-delay": 7}),
        Kind("/cluster/notifications/endpoints/sendmail", "name", "post", {"mailto": "root", "disable": 1}, comment),
        Kind("/cluster/notifications/matchers", "name", "some", {"target": "post", "disable": 1}, comment),
        Kind(f"{SDN}/dns", "dns", "names", {"type": "powerdns", "url": "http://127.0.0.1:9/", "key": "hidden"}, {"ttl": 60},
             acl="/sdn/dns/names"),
        Kind(f"{SDN}/zones", "zone", "lab", {"type": "simple", "dns": "names", "dnszone": "lab.test"}, {"mtu": 1400},
             acl="/sdn/zones/lab"),
        Kind(f"{SDN}/vnets", "vnet", "net", {"zone": "lab"}, {"alias": "text"}),
        Kind(f"{SDN}/vnets/net/subnets", "subnet", "lab-10.77.0.0-24", {"subnet": "10.77.0.0/24", "type": "subnet"},
             {"gateway": "10.77.0.1"}),
        Kind(f"{SDN}/controllers", "controller", "peers", {"type": "evpn", "asn": 65000, "peers": "10.78.0.1"},
             {"peer-group-name": "group"}),
        Kind(f"{SDN}/fabrics/fabric", "id", "mesh", {"protocol": "openfabric", "ip_prefix": "10.79.0.0/24"},
             {"hello_interval": 2}),
        Kind(f"{SDN}/fabrics/node/mesh", "node_id", node, {"protocol": "openfabric", "ip": "10.79.0.1"},
             {"interfaces": ["ip=10.80.0.1/31,name=eth9"]}),
    ]


class Objects(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.env.set_up_storage()
        cls.env.make_ct(101, start=False)

    def refused(self, status: int, text: str, method: str, path: str, /, **params: Any) -> None:
        with self.assertRaisesRegex(ApiError, text) as caught:
            self.rest.call(method, path, params)
        self.assertEqual(caught.exception.status, status)

    def add(self, kind: Kind) -> None:
        where = kind.folder if kind.key else f"{kind.folder}/{kind.id}"
        params = {**({kind.key: kind.id} if kind.key else {}), **kind.settings}
        self.rest.post(where, **params)
        self.refused(500, "already (exists|defined)", "POST", where, **params)
        self.assertIn(kind.id, [value for row in self.rest.get(kind.folder) for value in row.values()])
        if kind.acl:
            self.rest.put("/access/acl", path=kind.acl, users="ann@pve", roles="PVEAuditor")

    def change(self, kind: Kind) -> None:
        path = f"{kind.folder}/{kind.id}"
        (name, value), = kind.optional.items()
        self.rest.put(path, **kind.update, **kind.optional)
        shown = self.rest.get(path)
        self.assertEqual(shown[name], value)

        self.refused(400, "unknown option 'colour'", "PUT", path, **kind.update, delete="colour")
        if "/notifications/" in path or "/image-sources/" in path:
            self.rest.put(path, **kind.optional, delete=name)
            self.assertEqual(self.rest.get(path)[name], value)
        else:
            self.refused(400, f"cannot set and delete '{name}' at once", "PUT", path, **kind.update, **kind.optional,
                         delete=name)
        digest = {"digest": shown["digest"]} if "digest" in shown else {}
        self.rest.put(path, **kind.update, **digest, delete=name)
        self.assertNotIn(name, self.rest.get(path))
        if digest:
            self.refused(500, "detected modified configuration", "PUT", path, **kind.update, **digest, **kind.optional)

    def test_the_life_of_each_kind(self) -> None:
        all_kinds = kinds(self.env.name)
        self.rest.post("/access/users", userid="ann@pve")
        for kind in all_kinds:
            with self.subTest(kind.folder):
                self.add(kind)
                self.change(kind)
        self.assertNotRegex(self.env.atoll("cluster", "status").stderr, r"\.(cfg|conf):")
        self.rest.post("/pools", poolid="shop")
        self.rest.put("/pools/shop", storage="kept,local")
        self.rest.put("/access/acl", path="/storage/local", users="ann@pve", roles="PVEAuditor")

        for path, user in (("/access/domains/office", "job nightly"), ("/cluster/ha/groups/near", "resource ct:101"),
                           ("/cluster/notifications/endpoints/sendmail/post", "matcher some"),
                           (f"{SDN}/dns/names", "zone lab")):
            self.refused(500, f"is in use by {user}", "DELETE", path)

        for kind in reversed(all_kinds):
            with self.subTest(kind.folder):
                self.rest.delete(f"{kind.folder}/{kind.id}")
                self.refused(400 if kind.folder == "/cluster/backup" else 500, f"{kind.id}'", "GET", f"{kind.folder}/{kind.id}")
        rules = [row["path"] for row in self.rest.get("/access/acl") if row["ugid"] == "ann@pve"]
        self.assertEqual(rules, ["/storage/local"])
        self.rest.post("/storage", storage="kept", **all_kinds[0].settings)
        self.assertEqual([row["storage"] for row in self.rest.get("/pools/shop")["members"]], ["local"])

    def test_strings_of_properties_return_as_they_were_sent(self) -> None:
        for path, name, text in ((self.env.path("config"), "acmedomain0", "domain=n1.example.test"),
                                 (self.env.path("config"), "wakeonlan", "bind-interface=eth0,mac=BC:24:11:00:00:01"),
                                 ("/cluster/firewall/options", "log_ratelimit", "enable=1,rate=5/second,burst=10"),
                                 ("/cluster/options", "bwlimit", "move=9000,clone=100")):
            self.rest.put(path, **{name: text})
            self.assertEqual(self.rest.get(path)[name], text)
            self.rest.put(path, delete=name)
        self.rest.post("/storage", storage="tank", type="zfspool", pool="tank", blocksize="16k", disable=1)
        self.assertEqual(self.rest.get("/storage/tank")["blocksize"], "16k")
        self.rest.delete("/storage/tank")

    def test_a_file_to_import_is_listed_with_its_own_size(self) -> None:
        folder = self.rest.get("/storage/local")["path"] + "/import"
        self.env.run("sh", "-ec", 'mkdir -p "$0"; qemu-img create -q -f qcow2 "$0/a.qcow2" 1G', folder)
        rows = self.rest.get(self.env.path("storage", "local", "content"), content="import")
        self.assertEqual([row["size"] for row in rows if row["volid"] == "local:import/a.qcow2"],
                         [int(self.env.run("stat", "-c%s", f"{folder}/a.qcow2").stdout)])

    def test_built_in_objects_stay(self) -> None:
        for path in ("/access/domains/pam", f"{SDN}/ipams/pve", "/cluster/acme/plugins/standalone"):
            self.refused(400, "built.in", "DELETE", path)
            self.rest.get(path)

    def test_entries_of_prefix_lists_and_route_maps(self) -> None:
        entries = f"{SDN}/prefix-lists/near/entries"
        self.rest.post(f"{SDN}/prefix-lists", id="near")
        self.rest.post(entries, action="permit", prefix="10.0.0.0/8", le=24)
        self.rest.put(f"{entries}/5", action="deny", delete="le")
        self.refused(400, "required option 'prefix'", "PUT", f"{entries}/5", delete="prefix")
        self.assertEqual(self.rest.get(f"{entries}/5"), {"action": "deny", "prefix": "10.0.0.0/8", "seq": 5})
        self.rest.delete(f"{entries}/5")
        self.assertEqual(self.rest.get(entries), [])
        self.rest.delete(f"{SDN}/prefix-lists/near")

        maps = f"{SDN}/route-maps"
        self.rest.post(f"{maps}/entries", **{"route-map-id": "out", "order": 10, "action": "permit"})
        self.rest.put(f"{maps}/entries/out/entry/10", action="deny")
        self.assertEqual([row["action"] for row in self.rest.get(f"{maps}/entries/out")], ["deny"])
        self.assertEqual([row["id"] for row in self.rest.get(maps)], ["out"])
        self.rest.delete(f"{maps}/entries/out/entry/10")

    def test_each_scope_of_the_firewall_has_its_own_objects(self) -> None:
        cluster, guest = "/cluster/firewall", self.env.path("lxc", 101, "firewall")
        self.rest.post(f"{cluster}/groups", group="web", comment="text")
        self.refused(400, "already exists", "POST", f"{cluster}/groups", group="web")
        lists = (f"{cluster}/rules", f"{cluster}/groups/web", self.env.path("firewall", "rules"), f"{guest}/rules")
        for port, rules in enumerate(lists, 1):
            self.rest.post(rules, type="in", action="ACCEPT", proto="tcp", dport=port, comment="first")
            self.rest.post(rules, type="in", action="DROP", enable=1)
            self.rest.put(f"{rules}/0", moveto=2)
            self.rest.put(f"{rules}/0", enable=1, delete="comment")
            self.rest.delete(f"{rules}/1")
        for port, rules in enumerate(lists, 1):
            rows = [(row["dport"], row["enable"], row.get("comment")) for row in self.rest.get(rules)]
            self.assertEqual(rows, [(str(port), 1, None)])
        self.refused(500, "qemu-server/101.conf' does not exist", "GET", self.env.path("qemu", 101, "firewall", "rules"))

        for scope in (cluster, guest):
            self.rest.put(f"{scope}/options", policy_in="REJECT")
            self.assertEqual(self.rest.get(f"{scope}/options")["policy_in"], "REJECT")
            self.rest.post(f"{scope}/aliases", name="one", cidr="10.0.0.1")
            self.rest.put(f"{scope}/aliases/one", cidr="fd00::/64", rename="two", comment="text")
            self.assertEqual(self.rest.get(f"{scope}/aliases/two")["cidr"], "fd00::/64")
            self.rest.post(f"{scope}/ipset", name="some")
            self.rest.post(f"{scope}/ipset/some", cidr="10.0.0.2")
            self.rest.put(f"{scope}/ipset/some/10.0.0.2", nomatch=1)
            self.assertEqual([row["nomatch"] for row in self.rest.get(f"{scope}/ipset/some")], [1])
            self.assertLessEqual({"+some", "two"}, {row["ref"] for row in self.rest.get(f"{scope}/refs")})
            for given in ("198.51.100.7/24", "fd00:1::7/64"):
                self.rest.post(f"{scope}/ipset/some", cidr=given)
                self.rest.put(f"{scope}/ipset/some/{given}", comment="text")
            self.assertEqual([row["cidr"] for row in self.rest.get(f"{scope}/ipset/some")],
                             ["10.0.0.2", "198.51.100.0/24", "fd00:1::/64"])
            self.refused(400, "already exists", "POST", f"{scope}/ipset/some", cidr="198.51.100.9/24")
            self.refused(400, "already exists", "POST", f"{scope}/ipset", name="some")
            self.refused(400, "already exists", "POST", f"{scope}/aliases", name="two", cidr="10.0.0.1")
            self.refused(400, "no such alias", "GET", f"{scope}/aliases/one")
            self.refused(400, "no such IP", "GET", f"{scope}/ipset/some/10.0.0.3")
            self.refused(500, "no such IPSet", "GET", f"{scope}/ipset/none")
            self.refused(500, "is not empty", "DELETE", f"{scope}/ipset/some")
            self.rest.delete(f"{scope}/ipset/some", force=1)
            self.rest.delete(f"{scope}/aliases/two")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
