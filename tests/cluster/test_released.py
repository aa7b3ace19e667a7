#!/usr/bin/python3
"""The previous release sets a cluster up, and its nodes are then upgraded one by one.

The first run builds that release, so it needs the history of the repository."""
import os
import subprocess
import sys
import tempfile
import types
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.identity import PASSWORD, Directory, person
from support.namespaces import isolate
from support.paths import BUILD
from support.released import PREVIOUS_FORMAT, PREVIOUS_RELEASE, build_released
from support.rest import Rest, sees_nodes, try_join_token
from support.sites import SiteRest, link_sites, mirror_backups, wait_for_status
from support.testbed import Testbed, Which
from support.testbed_guests import Container, Vm, run_task
from support.wait import wait_for, wait_for_api
from test_ports import SWITCH

FLEET, DESKTOPS, PLAN, SDN = "/cluster/fleets/web", "/cluster/desktops", "/cluster/recovery/shop", "/cluster/sdn"
HOME, FAR = (1, 3, 4), 2
VM, HA_CT, MOVER, SHOP, SERVER, CLIENT, TENANT, GOLD, OFFSET = 100, 101, 102, 200, 202, 203, 204, 900, 1000
LIMIT_S = 400  # only ends a wait that would never end
VM_COUNTS = "echo $n | dd of=/dev/vdb bs=512 seek=$n conv=sync,fsync && echo $n >>/dev/count; sleep 0.5"
CT_COUNTS = "echo $n >>/var/count; sleep 0.5"
INIT_START = "cut -d ' ' -f 22 /proc/1/stat"
FILES = "cd /dev/shm/pve; tail -n +1 storage.cfg user.cfg ha/*.cfg sdn/*.cfg nodes/*/lxc/*"
# Keeps one connection open, and also makes new ones. It ends at the first failure, or when its input closes.
CALLER = """
import select, socket, sys
kept = socket.create_connection(("10.20.0.5", 7), 30)
while not select.select([sys.stdin], [], [], 0.3)[0]:
    with socket.create_connection(("10.20.0.5", 7), 30) as new:
        for link in (kept, new):
            link.send(b"x")
            assert link.recv(1) == b"x"
"""
Row = dict[str, Any]


class CrashBed(Testbed):
    def start_node(self, which: Which) -> None:
        self.state["environment"]["ATOLL_CRASH_FILE"] = "crash-at"
        super().start_node(which)


class ReleasedCase(unittest.TestCase):
    maxDiff = None

    def start_nodes(self, count: int, members: tuple[int, ...]) -> None:
        """Starts nodes with the previous release. The members form a cluster."""
        self.testbed = testbed = CrashBed(f"rel{os.getpid()}", build_released(PREVIOUS_RELEASE))
        self.members = members
        self.addCleanup(testbed.down)
        testbed.up(count)
        testbed.atoll(1, "cluster", "create", "home", "--link0", testbed.address(1))
        for node in members[1:]:
            self.assertEqual(self.join(node, 1), "")
            testbed.state["tokens"][str(node)] = testbed.state["tokens"]["1"]
        self.await_members()
        self.home = testbed.rest(1)

    def join(self, node: int, through: int) -> str:
        """Returns the error, or "" if the node has joined."""
        testbed = self.testbed
        token = wait_for("a join token", LIMIT_S, lambda: try_join_token(testbed.rest(through)))
        done = testbed.atoll(node, "cluster", "join", testbed.address(through), "--token", token, "--link0",
                             testbed.address(node), check=False)
        return done.stdout + done.stderr if done.returncode != 0 else ""

    def await_members(self) -> None:
        names = [f"n{node}" for node in self.members]
        wait_for_api("all nodes", LIMIT_S, lambda: all(sees_nodes(self.testbed.rest(node), names) for node in self.members))

    def upgrade(self, node: int) -> None:
        self.testbed.change_build(node, BUILD)
        self.await_members()

    def stored_format(self, node: int) -> int:
        """The node must have the new release."""
        return next(int(row["format"]) for row in self.testbed.rest(node).get("/cluster/status") if row["type"] == "cluster")

    def await_migration(self) -> None:
        wait_for_api("the new format", LIMIT_S, lambda: all(self.stored_format(i) > PREVIOUS_FORMAT for i in self.members), 0.5)
        self.await_members()
        for node in self.members:
            self.assertTrue(self.store_file(node, f"backup/before-format-{PREVIOUS_FORMAT + 1}").exists())

    def store_file(self, node: int, name: str) -> Path:
        return Path(self.testbed.node(node).state_dir, "config-store", name)


class Joins(ReleasedCase):
    def test_only_a_node_with_the_format_of_the_cluster_joins(self) -> None:
        new, old = 3, 4
        self.start_nodes(4, (1, 2))
        self.upgrade(new)
        self.assertRegex(self.join(new, 1), "the cluster runs an earlier release of Atoll than this node; install release")
        self.upgrade(1)
        self.assertIn("has a newer stored format than the cluster", self.join(new, 1))
        self.assertIn("runs an earlier release of Atoll than the cluster", self.join(old, 1))
        self.upgrade(2)
        self.await_migration()
        self.assertRegex(self.join(old, 1), "'n4' runs an earlier release of Atoll than the cluster; install release")
        self.assertEqual([row["node"] for row in self.testbed.rest(old).get("/nodes")], [f"n{old}"])
        self.assertEqual(self.join(new, 1), "")


class Upgrade(ReleasedCase):
    """The cluster has the nodes n1, n3 and n4. The site is n2, and its container 200 is the member of the plan."""

    def setUp(self) -> None:
        self.start_nodes(4, HOME)
        testbed = self.testbed
        self.vm, self.vm_node = Vm(testbed, VM, VM_COUNTS), 4
        self.ha, self.shop = Container(testbed, HA_CT, CT_COUNTS), Container(testbed, SHOP, CT_COUNTS)
        self.server, self.client = Container(testbed, SERVER, ""), Container(testbed, CLIENT, "")
        testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        self.home.post("/storage", storage="shared", type="dir", path=os.path.join(testbed.state_dir, "shared"), shared=1,
                       content="images,rootdir")
        for set_up in (self.set_up_accounts, self.set_up_guests, self.set_up_zones, self.set_up_firewall, self.set_up_fleets,
                       self.set_up_plan, self.set_up_backups):
            set_up()

    # --- what the previous release sets up ---

    def set_up_accounts(self) -> None:
        """The realm relies on the old default, which is LDAP without TLS."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        host: Any = types.SimpleNamespace(node=self.testbed.node(1), folder=folder)
        directory = Directory(host, person("lea"))
        self.addCleanup(directory.stop)
        self.home.post("/access/domains", realm="corp", **{**directory.settings(), "mode": None})
        self.home.post("/access/users", userid="lea@corp")
        self.home.post("/access/groups", groupid="class")
        for name in ("ann", "ben"):
            self.home.post("/access/users", userid=f"{name}@pve", password=PASSWORD, groups="class")
        self.home.post("/pools", poolid="tenant")
        self.home.put("/access/acl", path="/pool/tenant", users="lea@corp", roles="PVEVMAdmin")

    def create_container(self, node: int, vmid: int, **more: Any) -> None:
        settings = {"net0": "name=eth0,bridge=vmbr0,ip=dhcp", "rootfs": "shared:0", "start": 1, **more}
        run_task(self.home, node, "lxc", vmid=vmid, memory=64, ostype="unmanaged", unprivileged=1,
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}", **settings)

    def set_up_guests(self) -> None:
        self.home.put("/cluster/options", ha="tick=3000")  # so that no watchdog resets a slow node
        run_task(self.home, 4, "qemu", vmid=VM, memory=128, agent="1", machine="q35", ostype="l26", serial0="socket", start=1,
                 boot="order=virtio0", virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}",
                 virtio1="local:0.004", net0="virtio,bridge=vmbr0")
        self.create_container(4, MOVER, rootfs="local:0")
        self.create_container(3, HA_CT)
        self.home.post("/cluster/ha/resources", sid=f"ct:{HA_CT}")

    def set_up_zones(self) -> None:
        """The server and the client are in two zones, and share the VLAN 10. The tenant's port carries all VLANs."""
        self.testbed.exec(1, "sh", "-ec", SWITCH)
        for zone, network in (("red", "10.20.0"), ("blue", "10.30.0")):
            self.home.post(f"{SDN}/zones", zone=zone, type="simple")
            self.home.post(f"{SDN}/vnets", vnet=f"{zone}1", zone=zone)
            self.home.post(f"{SDN}/vnets/{zone}1/subnets", type="subnet", subnet=f"{network}.0/24", gateway=f"{network}.1")
        self.home.wait(self.home.put(SDN), LIMIT_S)
        self.create_container(1, SERVER, rootfs="local:0", net0="name=lan0,bridge=red1,ip=10.20.0.5/24,gw=10.20.0.1,firewall=1",
                              net1="name=lan1,bridge=ovs0,tag=10,ip=10.40.0.5/24")
        self.create_container(1, CLIENT, net0="name=lan0,bridge=blue1,ip=10.30.0.5/24,gw=10.30.0.1",
                              net1="name=lan1,bridge=ovs0,tag=10,ip=10.40.0.6/24")
        self.create_container(1, TENANT, net0="name=lan0,bridge=ovs0", pool="tenant")

    def set_up_firewall(self) -> None:
        """The client's firewall does not filter, because its interfaces lack `firewall=1`."""
        for guest in (self.server, self.client):
            guest.run(1, "mkdir /www; echo saved >/www/page; for port in 80 81; do httpd -h /www -p $port; done")
        self.server.run(1, "nc -ll -p 7 -e cat </dev/null >/dev/null 2>&1 &")
        self.home.put("/cluster/firewall/options", enable=1, policy_in="ACCEPT")
        for vmid in (SERVER, CLIENT):
            self.home.put(f"/nodes/n1/lxc/{vmid}/firewall/options", enable=1)
        self.home.post(f"/nodes/n1/lxc/{SERVER}/firewall/rules", type="in", action="ACCEPT", proto="tcp", dport="7,80",
                       enable=1)
        wait_for("the rules", LIMIT_S, lambda: self.open_ports(self.client, "10.20.0.5") == ["80"], 1)

    def set_up_fleets(self) -> None:
        self.create_container(1, GOLD, start=0)
        self.home.post(f"/nodes/n1/lxc/{GOLD}/template")
        self.home.wait(self.home.post("/cluster/fleets", fleet="web", count=2, **{"from": GOLD}), LIMIT_S)
        self.home.wait(self.home.post(DESKTOPS, fleet="office", group="class", mode="personal", spares=0, **{"from": GOLD}),
                       LIMIT_S)
        self.run_in(self.connect("ann@pve", 1), "echo kept >/var/mine")

    def set_up_plan(self) -> None:
        far = self.testbed.rest(FAR)
        link_sites(self.testbed)
        mirror_backups(self.testbed)
        far.post("/pools", poolid="shop")
        self.testbed.make_ct(FAR, SHOP, pool="shop")
        run_task(far, FAR, "vzdump", pool="shop", storage="vault")
        run_task(self.home, 1, "backup-stores/mirror/sync/pull/run")
        self.home.post("/cluster/recovery", plan="shop", site="b", storage="mirror", pool="shop", sync="n1/mirror/pull",
                       **{"source-storage": "vault", "storage-map": "shared", "id-offset": OFFSET})
        self.perform("check")

    def set_up_backups(self) -> None:
        self.testbed.atoll(1, "datastore", "create", "safe", "/srv/safe", "--storage", "safe")
        self.home.put("/storage/safe", **{"encryption-key": "autogen"})
        self.server.task(1, "snapshot", snapname="old")
        self.vm.run(4, "echo saved | dd of=/dev/vdb conv=fsync")
        for node, vmid, storage in ((4, VM, "safe"), (1, SERVER, "safe"), (1, SERVER, "local")):
            run_task(self.home, node, "vzdump", vmid=vmid, storage=storage)

    # --- observations ---

    def perform(self, verb: str) -> None:
        self.home.wait(self.home.call("POST", f"{PLAN}/{verb}", {}, LIMIT_S), LIMIT_S)

    def await_fleet(self, count: int) -> list[Row]:
        def ready() -> list[Row]:
            rows = self.home.get(f"{FLEET}/members")
            return list(rows) if [row["status"] for row in rows] == ["ready"] * count else []
        return list(wait_for_api(f"{count} members", LIMIT_S, ready, 1))

    def log_in(self, user: str, node: int) -> Rest:
        rest = Rest(self.testbed.rest(node).url)
        rest.login(user, PASSWORD)
        return rest

    def connect(self, user: str, node: int) -> Row:
        rest = self.log_in(user, node)

        def running() -> Row | None:
            card = rest.post(f"{DESKTOPS}/office/connect")
            return card if card["status"] == "running" else None
        return dict(wait_for_api("a desktop", LIMIT_S, running, 1))

    def run_in(self, member: Row, script: str) -> str:
        return Container(self.testbed, member["vmid"], "").run(int(member["node"][1:]), script)

    def in_network_of(self, vmid: int, *command: str) -> list[str]:
        """Returns a command line that runs a program of this machine in the network of a container on n1."""
        pid = self.testbed.exec(1, "lxc-info", "-pH", "-n", str(vmid)).stdout.strip()
        return self.testbed.node(1).enter("nsenter", "-t", pid, "-n", *command)

    @staticmethod
    def open_ports(caller: Container, address: str) -> list[str]:
        return caller.run(1, f"for port in 80 81; do timeout 3 wget -qO /dev/null http://{address}:$port/page && echo $port; "
                             "done; true").split()

    def check_vlans(self) -> None:
        """The VLAN must carry pings, and the tenant must see its broadcasts."""
        with subprocess.Popen(self.in_network_of(TENANT, "timeout", "30", "tcpdump", "-Z", "root", "-c1", "-ilan0", "vlan 10"),
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as capture:
            while capture.poll() is None:
                self.client.run(1, "ip neigh flush dev lan1; ping -c 1 -W 10 10.40.0.5")
        self.assertEqual(capture.returncode, 0, "the tenant has lost its VLANs")

    def state(self, node: int) -> Row:
        """Returns what no upgrade may change. The users ask through this node."""
        wait_for_api("the HA guest", LIMIT_S, lambda: [(row["node"], row["state"]) for row in self.home.get(
            "/cluster/ha/status/current") if "sid" in row] == [("n3", "started")], 1)
        wait_for_status(self.home, "online")
        self.check_vlans()
        desktop, plan, rest = self.connect("ann@pve", node), self.home.get(PLAN), self.testbed.rest(node)
        return {"files": self.testbed.exec(node, "sh", "-ec", FILES).stdout,
                "starts": [self.vm.run(self.vm_node, "cat /proc/sys/kernel/random/boot_id"), self.ha.run(3, INIT_START),
                           self.shop.run(FAR, INIT_START)],
                "ports": [self.open_ports(self.client, "10.20.0.5"), self.open_ports(self.server, "10.30.0.5")],
                "members": [(row["vmid"], row["name"], self.run_in(row, INIT_START)) for row in self.await_fleet(2)],
                "desktop": [desktop["vmid"], self.run_in(desktop, f"cat /var/mine; {INIT_START}")],
                "visible": [[row["vmid"] for row in user.get("/cluster/resources", type="vm")]
                            for user in (self.log_in("ann@pve", node), self.log_in("lea@corp", node), self.session)],
                "nodes": [rest.get(f"/nodes/n{other}/{path}") for other in HOME for path in ("dns", "firewall/options")],
                "site": [row["vmid"] for row in SiteRest(rest).get("/nodes/n2/lxc")],
                "plan": [plan.get(key) for key in ("site", "storage", "pool", "sync", "id-offset", "result")],
                "backups": [row["volid"] for row in self.home.get("/nodes/n1/storage/mirror/content")]}

    def assert_counted(self, lines: str) -> list[str]:
        self.assertEqual(lines.split(), [str(number + 1) for number in range(max(len(lines.split()), 10))])
        return lines.split()

    # --- the upgrade ---

    def migrate_to_a_new_node(self) -> None:
        mover = Container(self.testbed, MOVER, "")
        mover.run(4, "echo kept >/mark")
        mover.task(4, "migrate", target="n3", restart=1)
        self.assertEqual(mover.run(3, "cat /mark"), "kept\n")
        mover.task(3, "migrate", target="n4", restart=1)
        self.vm.task(4, "migrate", target="n3", online=1, **{"with-local-disks": 1})
        self.vm_node = 3

    def upgrade_the_last_node(self) -> None:
        """The leader n1 dies after each step of the migration."""
        self.assertEqual([self.stored_format(node) for node in (1, 3)], [PREVIOUS_FORMAT] * 2)
        armed, points = self.store_file(1, "crash-at"), 50
        armed.write_text("migration-step\n" * points)
        subprocess.run(["chown", "atoll-config:", armed], check=True)
        self.upgrade(4)
        self.await_migration()
        self.assertGreater(points - armed.read_text().count("\n"), 1)

    def check_old_backups(self) -> None:
        def backup(node: int, storage: str, vmid: int) -> str:
            found, = self.home.get(f"/nodes/n{node}/storage/{storage}/content", content="backup", vmid=vmid)
            return str(found["volid"])

        self.server.run(1, "echo changed >/www/page")
        self.server.task(1, "snapshot/old/rollback", start=1)
        for vmid, storage in ((302, "safe"), (303, "local")):
            run_task(self.home, 1, "lxc", vmid=vmid, ostemplate=backup(1, storage, SERVER), restore=1, unique=1, start=1)
        for vmid in (SERVER, 302, 303):
            self.assertEqual(Container(self.testbed, vmid, "").run(1, "cat /www/page"), "saved\n")
        run_task(self.home, 4, "qemu", vmid=300, archive=backup(4, "safe", VM), unique=1, start=1)
        self.assertEqual(Vm(self.testbed, 300, "").run(4, "tr -d '\\0' </dev/vdb"), "saved\n")

    def check_fleets_and_plan(self, before: Row, sold: list[str]) -> None:
        self.home.wait(self.home.post(f"{FLEET}/scale", count=3), LIMIT_S)
        self.assertEqual([row["vmid"] for row in self.await_fleet(3)][:2], [vmid for vmid, *_ in before["members"]])
        self.assertNotEqual(self.connect("ben@pve", 3)["vmid"], before["desktop"][0])
        self.perform("check")
        self.home.post(f"{PLAN}/accept")
        self.perform("move")
        moved, = [row for row in self.home.get("/cluster/resources", type="vm") if row["vmid"] == SHOP + OFFSET]
        self.assertEqual(self.run_in(moved, "cat /var/count").split(), sold)

    def test_an_upgrade_node_by_node_loses_no_guest_connection_or_login(self) -> None:
        self.session = self.log_in("lea@corp", 1)
        for guest, node in ((self.vm, 4), (self.ha, 3), (self.shop, FAR)):
            guest.start_load(node)
        caller = self.enterContext(subprocess.Popen(self.in_network_of(CLIENT, sys.executable, "-c", CALLER),
                                                    stdin=subprocess.PIPE))
        before = self.state(1)
        self.assertEqual((before["ports"], before["visible"][1]), ([["80"], ["80", "81"]], [TENANT]))

        self.upgrade(3)
        self.assertEqual(self.state(3), before)
        self.migrate_to_a_new_node()
        self.upgrade(1)  # it leads the fleets, the sites and the migration
        self.assertEqual(self.state(4), before)
        self.upgrade_the_last_node()
        self.assertEqual(self.state(1), before)
        self.upgrade(FAR)
        self.assertEqual(self.state(4), before)

        self.assertIsNone(caller.poll(), "a connection between the zones has failed")
        for guest, node in ((self.vm, 3), (self.ha, 3), (self.shop, FAR)):
            guest.stop_load(node)
        counted = self.assert_counted(self.vm.run(3, "cat /dev/count"))
        self.assertEqual(self.vm.run(3, "echo 3 >/proc/sys/vm/drop_caches; tr -d '\\0' </dev/vdb").split(), ["saved", *counted])
        self.assert_counted(self.ha.run(3, "cat /var/count"))
        caller.communicate(timeout=LIMIT_S)
        self.assertEqual(caller.returncode, 0)
        self.check_fleets_and_plan(before, self.assert_counted(self.shop.run(FAR, "cat /var/count")))
        self.check_old_backups()


if __name__ == "__main__":
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore")
