#!/usr/bin/python3
"""Each option of the cluster and of a node acts, is refused, or warns: through the API, and in the file."""
import json
import os
import time
import unittest
from pathlib import Path
from typing import Any, NamedTuple

import support_path  # noqa: F401
from support.deploy import guests
from support.node import NodeEnv
from support.paths import TOP
from support.settings import parts_of, settings_of
from support.wait import wait_for_api


class Case(NamedTuple):
    """`proof` shows that the option acts. It is a test of this file, or FILE:TEXT for a file that has this text: a test of
    the effect, or else the code that reads the option."""
    value: str
    proof: str


REFUSED, WARNS = "refused", "warns"
NOTES = "test_notes_and_ranges"
LIMITS = "test_bandwidth_limits"
HA_TEST = "services/ha-crm/tests/test_crm_config.c"
FACTORS_TEST = "services/config-store/tests/test_config_factors.c"
DELIVERY = "services/node-agent/notify/deliver.c"
CLUSTER = {
    "bin": Case("3", "tests/component/test_bin.py:bin=0"),
    "bwlimit.clone": Case("1", LIMITS),
    "bwlimit.default": Case("1", LIMITS),
    "bwlimit.migration": Case("1", "tests/cluster/test_migration.py:bwlimit="),
    "bwlimit.move": Case("1", LIMITS),
    "bwlimit.restore": Case("1", LIMITS),
    "consent-text": Case("Welcome", NOTES),
    "console": Case("html5", WARNS),
    "crs.ha": Case("static", WARNS),
    "crs.ha-auto-rebalance": Case("1", HA_TEST + ":ha-auto-rebalance"),
    "crs.ha-auto-rebalance-hold-duration": Case("5", REFUSED),
    "crs.ha-auto-rebalance-margin": Case("5", REFUSED),
    "crs.ha-auto-rebalance-method": Case("topsis", REFUSED),
    "crs.ha-auto-rebalance-threshold": Case("5", REFUSED),
    "crs.ha-rebalance-on-start": Case("1", "tests/simulate/scenarios/balance-on-start/scenario:rebalance-on-start"),
    "crs.moves-per-hour": Case("2", "tests/simulate/scenarios/balance-act/scenario:moves-per-hour"),
    "crs.rebalance": Case("advise", "tests/cluster/test_ha.py:rebalance=act"),
    "description": Case("Notes", NOTES),
    "download-allow": Case("private", "tests/component/test_downloads.py:download-allow"),
    "email_from": Case("atoll@example.org", "services/node-agent/notify/send.c:email_from"),
    "fencing": Case("watchdog", HA_TEST + ":fencing"),
    "fencing=hardware": Case("hardware", REFUSED),
    "ha.shutdown_policy": Case("freeze", HA_TEST + ":shutdown_policy"),
    "ha.tick": Case("1000", "tests/cluster/test_ha.py:tick=2000"),
    "http_proxy": Case("http://127.0.0.1:2", "tests/component/test_downloads.py:http_proxy"),
    "keyboard": Case("de", WARNS),
    "language": Case("kr", NOTES),
    "language=de": Case("de", WARNS),
    "location": Case("Berlin", NOTES),
    "mac_prefix": Case("A2:4E", "tests/component/test_bad_input.py:hwaddr=A2:4E"),
    "max_workers": Case("1", "tests/cluster/test_move_ct.py:max_workers"),
    "migration.network": Case("192.0.2.0/24", "tests/cluster/test_transfer_networks.py:migration="),
    "migration.type": Case("insecure", REFUSED),
    "migration_unsecure": Case("1", REFUSED),
    "next-id.lower": Case("200", NOTES),
    "next-id.upper": Case("300", NOTES),
    "notify.fencing": Case("never", DELIVERY + ":options->fencing"),
    "notify.package-updates": Case("never", DELIVERY + ":options->package_updates"),
    "notify.replication": Case("never", DELIVERY + ":options->replication"),
    "notify.target-fencing": Case("root", WARNS),
    "notify.target-package-updates": Case("root", WARNS),
    "notify.target-replication": Case("root", WARNS),
    "registered-tags": Case("web", "tests/component/test_tenants.py:registered-tags"),
    "replication": Case("network=192.0.2.0/24", "tests/cluster/test_transfer_networks.py:replication="),
    "replication=insecure": Case("type=insecure", REFUSED),
    "tag-style.case-sensitive": Case("1", "common/tests/test_files.c:case-sensitive="),
    "tag-style.color-map": Case("web:ff0000", "tests/web/list_cases.py:color-map"),
    "tag-style.ordering": Case("config", "common/tests/test_files.c:ordering="),
    "tag-style.shape": Case("full", "services/web/tests/actions.test.ts:shape="),
    "u2f": Case("appid=x", REFUSED),
    "user-tag-access": Case("user-allow=none", "tests/component/test_tenants.py:user-tag-access"),
    "webauthn.allow-subdomains": Case("0", FACTORS_TEST + ":allow-subdomains"),
    "webauthn.id": Case("example.org", "tests/web/test_identity.py:webauthn="),
    "webauthn.origin": Case("https://example.org", FACTORS_TEST + ":origin="),
    "webauthn.rp": Case("Example", "services/config-store/core/identity/webauthn.c:->rp"),
}
WAKE_TEST = "tests/component/test_host.py"
NODE = {
    "acme.account": Case("other", "services/node-agent/certificate/order.c:setting->account"),
    "acme.domains": Case("a.example.org", "services/node-agent/core/acme.c:acme->domains"),
    "acmedomain0.alias": Case("b.example.org,domain=a.example.org", "tests/component/test_certificates.py:alias="),
    "acmedomain0.domain": Case("a.example.org", "tests/component/test_certificates.py:acmedomain"),
    "acmedomain0.plugin": Case("dns,domain=a.example.org", "tests/component/test_certificates.py:plugin="),
    "ballooning-target": Case("50", "tests/component/test_vm_memory.py:ballooning-target"),
    "description": Case("Notes", NOTES),
    "ksm": Case("0", "tests/component/test_vm_memory.py:ksm="),
    "location.latitude": Case("1,longitude=2", NOTES),
    "location.longitude": Case("2,latitude=1", NOTES),
    "location.name": Case("Berlin,latitude=1,longitude=2", NOTES),
    "startall-onboot-delay": Case("5", "services/compute-agent/guest/boot.c:startall_onboot_delay"),
    "wakeonlan.bind-interface": Case("lo,mac=02:00:00:00:00:01", WAKE_TEST + ":bind-interface"),
    "wakeonlan.broadcast-address": Case("192.0.2.255,mac=02:00:00:00:00:01", WAKE_TEST + ":broadcast-address"),
    "wakeonlan.mac": Case("02:00:00:00:00:01", WAKE_TEST + ":wakeonlan"),
}


def option_names(path: str, message: str) -> set[str]:
    names = set()
    for field in settings_of(path, message):
        name = field["name"] + ("0" if "maxIndex" in field else "")
        names |= {f"{name}.{part}" for part in parts_of(field)} or {name}
    return names


class Coverage(unittest.TestCase):
    def test_each_option_has_a_case(self) -> None:
        covered = {key.split("=")[0] for key in CLUSTER}
        self.assertEqual(option_names("/cluster/options", "atoll.cluster.v1.Datacenter"), covered)
        self.assertEqual(option_names("/nodes/{node}/config", "atoll.node.v1.NodeConfig"), set(NODE))

    def test_each_proof_exists(self) -> None:
        for key, case in (*CLUSTER.items(), *NODE.items()):
            path, _, text = case.proof.partition(":")
            with self.subTest(key):
                if text:
                    self.assertTrue(text in Path(TOP, path).read_text(encoding="utf-8"), case.proof)
                else:
                    self.assertTrue(path in (REFUSED, WARNS) or hasattr(Options, path), path)


class Options(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)

    def call(self, method: str, url: str, params: dict[str, str] | None = None) -> tuple[int, str]:
        """Returns the status and the warnings."""
        headers = {**self.env.rest.headers(method), "Content-Type": "application/json"}
        status, _, _, body = self.env.rest.raw(method, url, json.dumps(params) if params else None, headers)
        return status, "\n".join(json.loads(body).get("warnings", []))

    def write(self, path: str, text: str) -> None:
        self.env.atoll("store", "transact", "--operation", f"kind=put,path={path},content={text.encode().hex()}")
        self.env.rest.get("/version")  # the gateway learns the revision, and the agents wait for it

    def check(self, url: str, path: str, key: str, case: Case) -> None:
        name, _, part = key.split("=")[0].partition(".")
        value = f"{part}={case.value}" if part else case.value
        warning = rf"'{name}(\.{part})?'.*no effect"
        self.write(path, f"#{value}\n" if name == "description" else f"{name}: {value}\n")
        self.assertRegex(self.call("GET", url)[1], warning if case.proof in (REFUSED, WARNS) else r"\A\Z")
        if case.proof == REFUSED and path == "datacenter.cfg":
            self.assertRegex(self.call("GET", "/cluster/status")[1], warning)
        self.env.rest.put(url, delete=name)
        status, warnings = self.call("PUT", url, {name: value})
        self.assertEqual(status, 501 if case.proof == REFUSED else 200)
        self.assertRegex(warnings, warning if case.proof == WARNS else r"\A\Z")

    def test_the_api_and_the_file_agree(self) -> None:
        for url, path, cases in (("/cluster/options", "datacenter.cfg", CLUSTER),
                                 (self.env.path("config"), f"nodes/{self.env.name}/config", NODE)):
            self.addCleanup(self.write, path, "\n")
            for key, case in cases.items():
                with self.subTest(f"{path}: {key}"):
                    self.check(url, path, key, case)

    def test_answers_have_objects_lists_and_defaults(self) -> None:
        self.addCleanup(self.write, "datacenter.cfg", "\n")
        self.write("datacenter.cfg", "crs: ha=basic\nnotify: fencing=never\nregistered-tags: a;b\nu2f: appid=x,origin=y\n"
                   "replication: secure,network=10.0.0.0/24\ntag-style: case-sensitive=1,color-map=a:ff0000;b:00ff00\n"
                   "user-tag-access: user-allow=list,user-allow-list=c;d\nwebauthn: id=a.example\n")
        shown = self.env.rest.get("/cluster/options")
        self.assertEqual(shown, {
            "crs": {"ha": "basic"}, "notify": {"fencing": "never"}, "registered-tags": ["a", "b"],
            "u2f": {"appid": "x", "origin": "y"}, "replication": {"type": "secure", "network": "10.0.0.0/24"},
            "tag-style": {"case-sensitive": 1, "color-map": "a:ff0000;b:00ff00"}, "webauthn": {"id": "a.example"},
            "user-tag-access": {"user-allow": "list", "user-allow-list": ["c", "d"]}, "allowed-tags": ["a", "b", "c", "d"],
            "description": "", "mac_prefix": "BC:24:11", "digest": shown["digest"]})

    def test_notes_and_ranges(self) -> None:
        rest, node = self.env.rest, f"nodes/{self.env.name}/config"
        self.addCleanup(self.write, "datacenter.cfg", "\n")
        self.write("datacenter.cfg",
                   "#Notes\nconsent-text: Welcome\nlanguage: kr\nlocation: Berlin\nnext-id: lower=200,upper=201\n")
        self.write(node, "#Rack 4\nlocation: latitude=1,longitude=2,name=Berlin\n")
        self.assertEqual(rest.get("/cluster/login-options"), {"consent-text": "Welcome", "language": "kr"})
        self.assertEqual([rest.get("/cluster/options")[name].strip() for name in ("description", "location")],
                         ["Notes", "Berlin"])
        self.assertEqual([rest.get(self.env.path("config"))[name].strip() for name in ("description", "location")],
                         ["Rack 4", "latitude=1,longitude=2,name=Berlin"])
        self.assertEqual(int(rest.get("/cluster/nextid")), 200)
        rest.wait(rest.post(self.env.path("qemu"), vmid=200))
        self.assertNotEqual(self.call("GET", "/cluster/nextid")[0], 200)

    def assert_limited(self, key: str, path: str, /, **params: Any) -> None:
        """Each volume has 2 MiB of data. At 1 KiB/s the task cannot end, but an administrator can lift the limit."""
        rest = self.env.rest
        self.write("datacenter.cfg", f"bwlimit: {key}=1\n")
        upid = rest.post(self.env.path(path), **params)
        time.sleep(4)
        status = self.env.path("tasks", upid, "status")
        self.assertEqual(rest.get(status)["status"], "running", rest.log_of(self.env.path("tasks", upid)))
        rest.delete(self.env.path("tasks", upid))
        wait_for_api("the clean-up", 90, lambda: not rest.get(self.env.path("tasks"), source="active") and
                     not any(row.get("lock") for kind in ("qemu", "lxc") for row in rest.get(self.env.path(kind))), 0.5)
        rest.wait(rest.post(self.env.path(path), bwlimit=0, **params))

    def back_up(self, vmid: int) -> str:
        self.env.rest.wait(self.env.rest.post(self.env.path("vzdump"), vmid=vmid, storage="local"))
        return self.env.rest.get(self.env.path("storage/local/content"), content="backup", vmid=vmid)[0]["volid"]

    def test_bandwidth_limits(self) -> None:
        env, rest = self.env, self.env.rest
        self.addCleanup(self.write, "datacenter.cfg", "\n")
        guests.make_images(env.node, env.quiet)
        guests.make_storage(rest, env.node, env.quiet)
        guests.upload_template(rest, env.node, env.quiet)
        rest.post("/storage", storage="other", type="dir", path=f"{env.node.state_dir}/other", content="images,rootdir")
        rest.wait(rest.post(env.path("qemu"), vmid=300, scsi0="local:0.002,format=raw"))
        env.make_ct(400, start=False)
        Path(env.node.state_dir, "local/images/300/vm-300-disk-0.raw").write_bytes(os.urandom(2 << 20))
        Path(env.node.state_dir, "local/images/400/subvol-400-disk-0.subvol/data").write_bytes(os.urandom(2 << 20))
        for key, path, params in (
                ("clone", "qemu/300/clone", {"newid": 301, "full": 1}),
                ("default", "lxc/400/clone", {"newid": 401, "full": 1}),
                ("restore", "qemu", {"vmid": 302, "archive": self.back_up(300), "storage": "local"}),
                ("restore", "lxc", {"vmid": 402, "ostemplate": self.back_up(400), "restore": 1, "storage": "local"}),
                ("move", "qemu/300/move_disk", {"disk": "scsi0", "storage": "other"}),
                ("move", "lxc/400/move_volume", {"volume": "rootfs", "storage": "other"})):
            with self.subTest(f"{key}: {path}"):
                self.assert_limited(key, path, **params)


if __name__ == "__main__":
    unittest.main(verbosity=2)
