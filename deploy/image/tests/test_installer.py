#!/usr/bin/python3
"""The parts of the installer that need no machine: the answers, the probe and the planner of disks, and the node's files."""
import ast
import json
import os
import random
import re
import subprocess
import sys
import tempfile
import tomllib
import unittest
from dataclasses import replace
from pathlib import Path
from unittest import mock

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

from first_boot import storages  # noqa: E402
from installer import probe, questions, unattended  # noqa: E402
from installer.core import answers, disks, medium, node  # noqa: E402
from installer.core.disks import Layout, Volumes  # noqa: E402
from installer.core.machine import GIB, MIB, Card, Disk, Lease, Machine, Refusal, State  # noqa: E402
from installer.core.resolve import resolve  # noqa: E402

ZONES = ("UTC", "Europe/Vienna")
CLUSTER = (HERE / "answer.toml").read_text(encoding="utf-8")
SINGLE = """[global]
fqdn = "one.example.org"
root_password = "a long password"
[network]
source = "from-dhcp"
[disk-setup]
filesystem = "ext4"
disk_list = ["sdb"]
"""
SSD = {"ID_MODEL": "SSD_870"}
MACHINE = Machine(
    (Disk("sda", 16 * GIB, is_medium=True, properties=SSD), Disk("sdb", 500 * GIB, properties=SSD),
     Disk("nvme0n1", 480 * GIB, properties=SSD), Disk("sdc", 900 * GIB, contents=("LVM group 'pve'",), volume_names=("pve",))),
    (Card("eno1", "52:54:00:aa:00:01", properties={"ID_NET_NAME_MAC": "enx525400aa0001"}),
     Card("eno2", "52:54:00:aa:00:02", True, Lease("192.0.2.77/24", "192.0.2.1", dns=("192.0.2.2",), host_name="leased"),
          {"ID_NET_NAME_MAC": "enx525400aa0002"})), 64 * GIB)


def install(text: str, machine: Machine = MACHINE) -> node.Node:
    return resolve(answers.read(text.encode(), ZONES), machine)


def plan(layout: Layout, *gib: float) -> disks.Plan:
    chosen = tuple(Disk(f"sd{letter}", int(size * GIB)) for letter, size in zip("abcdef", gib))
    return disks.plan(layout, chosen, replace(MACHINE, disks=chosen))


class Answers(unittest.TestCase):
    def test_a_machine_finds_its_entry_and_spares_the_stick(self) -> None:
        found = install(CLUSTER)
        self.assertEqual(found.plan.partitions(3), ["/dev/nvme0n1p3", "/dev/sdb3"])
        self.assertEqual((found.basics.password, list(found.card_names.values())), ("grüne Insel #1", ["nic0", "lan"]))
        files = node.public_files(found)
        self.assertIn("192.0.2.12 n2.example.org n2\n", files["etc/hosts"])
        self.assertIn("address 192.0.2.12/24\n\tgateway 192.0.2.1\n\tbridge-ports lan\n", files["etc/network/interfaces"])
        self.assertNotRegex(f"{files} {found} {node.summarize(found)}", "Insel|0123456789abcdef")

    def test_a_lease_becomes_a_fixed_address(self) -> None:
        found = install(SINGLE.replace('fqdn = "one.example.org"', 'fqdn = { source = "from-dhcp", domain = "lan" }'))
        self.assertEqual((found.basics.fqdn, found.network.page_url()), ("leased.lan", "https://192.0.2.77:8006"))
        self.assertIn("bridge-ports eno2", node.public_files(found)["etc/network/interfaces"])

    def test_a_bond_carries_a_vlan_with_ipv6(self) -> None:
        found = install(SINGLE.replace('"from-dhcp"', '"from-answer"\ncidr = "2001:DB8::5/64"\ngateway = "fe80::1"\nvlan = 7\n'
                                       'bond-mode = "802.3ad"\nfilter.ID_NET_NAME_MAC = "*AA000[12]"'))
        self.assertRegex(node.public_files(found)["etc/network/interfaces"],
                         r"(?s)bond-slaves eno1 eno2.*bridge-ports bond0.*vmbr0.7 inet6 static\s+address 2001:db8::5/64")

    def test_a_filter_takes_a_mac_address_as_people_copy_it(self) -> None:
        found = install(SINGLE.replace('"from-dhcp"', '"from-answer"\ncidr = "192.0.2.5/24"\ngateway = "192.0.2.1"\n'
                                       'filter.ID_NET_NAME_MAC = "52:54:00:AA:00:01"'))
        self.assertEqual(found.network.macs, ("52:54:00:aa:00:01",))

    def test_a_file_means_the_same_however_it_was_saved(self) -> None:
        for data in (CLUSTER.encode("utf-8-sig"), CLUSTER.replace("\n", "\r\n").encode(),
                     CLUSTER.replace("\n", "\r").encode(), b"# gr\xfcn\n" + CLUSTER.encode(),
                     json.dumps(tomllib.loads(CLUSTER)).encode()):
            self.assertEqual(answers.read(data, ZONES), answers.read(CLUSTER.encode(), ZONES))
        with self.assertRaisesRegex(Refusal, "line 8: global.root-password: .*UTF-8"):
            answers.read(CLUSTER.encode("latin-1"), ZONES)
        with self.assertRaisesRegex(Refusal, "not UTF-8 text.*iconv"):
            answers.read(CLUSTER.encode("utf-16"), ZONES)

    def test_an_error_names_the_line_and_the_key(self) -> None:
        for old, new, expected in (
                ("timezone", "timzone", "7: global.timzone: unknown key; did you mean 'timezone'"),
                ('"de"', "de", "3: keyboard: not valid TOML"), ("grüne Insel #1", "Insel", "8: global.root-password: "),
                ("AAAA ann", " ann", "9: global.root-ssh-keys: "), ("from-answer", "from-dhcp", "15: network.gateway: "),
                ('"lan"', '"vmbr0"', "20: network.interface-name-pinning.mapping.52:54:00:AA:00:02: "),
                ("2048", '"2048"', "25: disk-setup.zfs.arc-max: "), ('"zfs"', '"ext4"', "24: disk-setup.zfs: not allowed"),
                ("SSD*", "HDD*", "26: disk-setup.filter: no disk"), ("RAID1", "raidz-1", "22: disk-setup: .* 3 or more"),
                ("0.2.12/24", "0.2.11/25", "40: cluster.nodes.cidr: .*n1"), ('name = "n2"', "", "37: cluster.nodes.name: "),
                ("AA-00-02", "AA-00-03", "32: cluster.nodes: no entry")):
            with self.subTest(new), self.assertRaisesRegex(Refusal, f"^line {expected}(?!.*Insel)"):
                install(CLUSTER.replace(old, new))

    def test_only_the_file_allows_erasing_data(self) -> None:
        with self.assertRaisesRegex(Refusal, r"(?s)overwrite = true.*sdc.*'pve'"):
            install(SINGLE.replace("sdb", "sdc"))
        self.assertEqual(install(SINGLE.replace("sdb", "sdc") + "overwrite = true").plan.name, "pve")
        with self.assertRaisesRegex(Refusal, "sda holds the installer"):
            install(SINGLE.replace("sdb", "sda") + "overwrite = true")

    def test_a_filter_takes_the_first_name_but_no_data_in_place_of_a_system(self) -> None:
        text = SINGLE.replace('disk_list = ["sdb"]', 'filter.ID_MODEL = "*"\noverwrite = true')
        self.assertEqual(install(text).plan.disks[0].name, "nvme0n1")
        data = Disk("nvme0n1", 900 * GIB, contents=("xfs",), properties=SSD)
        with self.assertRaisesRegex(Refusal, "(?s)disk-setup.filter: .*nvme0n1.*sdc"):
            install(text, replace(MACHINE, disks=(replace(MACHINE.disks[3], properties=SSD), data)))

    def test_the_card_of_a_bmc_is_no_uplink(self) -> None:
        def card(name: str, driver: str = "igb", cidr: str = "", has_link: bool = True) -> Card:
            return Card(name, name, has_link, Lease(cidr),
                        {"ID_NET_NAME": name, "ID_NET_DRIVER": driver, "ID_BUS": "pci" if driver == "igb" else "usb"})

        text = SINGLE.replace('"from-dhcp"', '"from-answer"\ncidr = "192.0.2.5/24"\nfilter.ID_NET_NAME = "*"')
        for loser, winner in ((card("a", "cdc_ether"), card("b", has_link=False)), (card("a", "r8152"), card("b")),
                              (card("a", "cdc_ncm", "169.254.3.1/24"), card("b")), (card("b"), card("a")),
                              (card("a", has_link=False), card("b", "r8152")), (card("a"), card("b", cidr="10.0.0.2/8")),
                              (card("a", cidr="10.0.0.2/8"), card("b", cidr="192.0.2.77/24"))):
            self.assertEqual(install(text, replace(MACHINE, cards=(loser, winner))).network.macs, (winner.mac,))
        machine = replace(MACHINE, cards=(card("a", "rndis_host"), card("b"), card("c")))
        self.assertEqual(install(text.replace("cidr", 'bond-mode = "802.3ad"\ncidr'), machine).network.macs, ("b", "c"))

    def test_the_mtu_comes_from_the_file_or_the_lease(self) -> None:
        for key, leased, expected in (("", 1400, "1400"), ("mtu = 9000", 1400, "9000"), ("", 576, ""), ("", 1500, "")):
            card = replace(MACHINE.cards[1], lease=replace(MACHINE.cards[1].lease, mtu=leased))
            found = install(SINGLE.replace("[network]", f"[network]\nvlan = 7\n{key}"), replace(MACHINE, cards=(card,)))
            self.assertEqual(re.findall(r"mtu (\d+)", node.public_files(found)["etc/network/interfaces"]), expected.split() * 3)

    def test_the_first_address_of_a_subnet_gets_a_warning(self) -> None:
        text = SINGLE.replace('"from-dhcp"', '"from-answer"\ncidr = "192.0.2.28/30"\nfilter.ID_NET_NAME_MAC = "*"')
        self.assertIn("192.0.2.28/30 (warning", node.summarize(install(text)))
        with self.assertRaisesRegex(Refusal, "network.cidr: .*broadcast"):
            install(text.replace(".28", ".31"))

    def test_a_fingerprint_or_a_token_needs_tls(self) -> None:
        pin, url = "AB" * 32, "http://127.0.0.1/"
        for section in (f'[first-boot]\nsource = "from-url"\ncert-fingerprint = "{pin}"',
                        '[post-installation-webhook]\nauth-token = "t"'):
            with self.assertRaisesRegex(Refusal, r"\.url: a \w+ needs an https URL"):
                install(f'{SINGLE}{section}\nurl = "{url}"')
        for settings, lease in ((medium.Settings("1", fingerprint=pin), Lease(answer_url=url)),
                                (medium.Settings("1", token="t"), Lease(answer_url=url.upper())),
                                (medium.Settings("1", url=url, token="t"), Lease()),
                                (medium.Settings("1"), Lease(answer_url=url, answer_fingerprint=pin))):
            with self.assertRaisesRegex(Refusal, "needs an https URL"):
                unattended.find_server(settings, replace(MACHINE, cards=(Card("eno1", "", True, lease),)))

    def test_prepare_prints_the_sizes_for_a_disk(self) -> None:
        text = subprocess.check_output([HERE.parent / "prepare", "--answer-file=/dev/stdin", "--disk-size=931"], text=True,
                                       input=f"{SINGLE}lvm.maxvz = 0", timeout=60)
        self.assertIn("swap 8.0 GiB, root 96.0 GiB, free 826.0 GiB", text)

    def test_the_examples_of_the_manual_are_valid(self) -> None:
        guide = (HERE.parents[2] / "docs/guides/unattended.md").read_text(encoding="utf-8")
        single, cluster = re.findall(r"(?s)```toml\n(.*?)```", guide)
        self.assertEqual(answers.read(single.encode(), ZONES).disks.names, ("sda",))
        with self.assertRaisesRegex(Refusal, "cluster.secret"):
            install(cluster)
        cluster = cluster.replace("SECRET", "s" * 16)
        self.assertEqual(len(answers.read(cluster.encode(), ZONES).cluster.members), 3)
        with self.assertRaisesRegex(Refusal, "line 21: cluster.nodes.name"):
            install(cluster.replace("n3", "n1"))

    def test_random_changes_are_accepted_or_refused(self) -> None:
        chance, accepted = random.Random(int(os.environ.get("ATL_SEED", 1))), 0
        odd = ['""', "nan", "-1", "1e999", "true", "[]", "[[1]]", "{}", "{a=1}", "1979-05-27", '"\\u0000"', '"::/0"', "\n"]
        for _ in range(1500):
            words = re.findall(r'"[^"]*"|[\w-]+|\W', chance.choice([CLUSTER, SINGLE]))
            at = chance.choices(range(len(words)), list(map(len, words)))[0]
            words[at] = chance.choice([chance.choice(odd), chance.choice(words), chr(chance.randrange(300))])
            try:
                accepted += bool(node.public_files(install("".join(words))))
            except Refusal as refusal:
                self.assertRegex(str(refusal), r"^line \d+: |the section is missing|not UTF-8 text")
        self.assertGreater(accepted, 20)


class Probe(unittest.TestCase):
    """Files stand in for the disk and its partitions, of which lsblk knows nothing."""

    def make(self, script: str, label: str | None = None) -> dict[str, object]:
        path = self.enterContext(tempfile.NamedTemporaryFile()).name
        subprocess.run(["sh", "-ec", f"PATH=$PATH:/usr/sbin; truncate -s 16M $0; {script}", path], check=True, timeout=60)
        return {"name": "sdb", "path": path, "type": "part", "size": 16 * MIB, "log-sec": 512, "partlabel": label,
                **dict.fromkeys(("model", "serial", "rm", "tran", "fstype", "label", "mountpoint"))}

    def read(self, script: str, *children: dict[str, object]) -> Disk:
        with mock.patch.object(probe, "read_properties"), mock.patch.dict(os.environ, PATH=f"{os.defpath}:/usr/sbin"):
            return probe.read_disk({**self.make(script), "type": "disk", "children": children}, {}, medium.Settings("1"))

    def test_only_a_readable_disk_without_signatures_is_empty(self) -> None:
        self.assertEqual(self.read("true").state, State.EMPTY)
        self.assertEqual(self.read("mkfs.ext4 -q -L photos $0").contents, ("ext4 'photos'",))
        self.assertEqual(self.read(r"printf '%510s\125\252' | tr ' ' '\0' 1<>$0").contents, ("partition table",))
        unreadable = self.read("true", {**self.make("true"), "path": str(HERE)})
        self.assertEqual(replace(unreadable, contents=()).state, State.UNKNOWN)
        with self.assertRaisesRegex(Refusal, r"(?s)overwrite = true.*unknown \(cannot read sdb\)"):
            install(SINGLE, replace(MACHINE, disks=(replace(unreadable, contents=(), size_bytes=64 * GIB),)))

    def test_an_unfinished_installation_is_empty_until_it_gets_another_use(self) -> None:
        for label, script, state in ((disks.UNFINISHED, "true", State.EMPTY), (None, "true", State.USED),
                                     (disks.UNFINISHED, "mkfs.ext4 -q $0", State.USED)):
            self.assertEqual(self.read("true", self.make("true", label), self.make("true"), self.make(script)).state, state)


class Disks(unittest.TestCase):
    def test_maxroot_is_a_limit_and_rootsize_a_size(self) -> None:
        for layout, gib, root_gib, has_pool in (
                (Layout(maxroot=96, swapsize=8), 112, 28, True), (Layout(maxroot=20), 112, 20, True),
                (Layout(maxroot=200), 931, 200, True), (Layout(rootsize=60), 112, 60, True), (Layout(maxvz=0), 931, 96, False)):
            found = plan(layout, gib).volumes
            self.assertEqual((found.root, bool(found.data)), (root_gib * 1024, has_pool))
        with self.assertRaisesRegex(Refusal, "only 88 GiB"):
            plan(Layout(rootsize=96), 112)

    def test_two_paths_are_one_disk(self) -> None:
        def paths(*numbers: str) -> Machine:
            return replace(MACHINE, disks=tuple(
                Disk(f"sd{letter}", 64 * GIB, serial="1", volume_names=("pve",),
                     properties={**SSD, "ID_WWN": "0x6", "ID_WWN_WITH_EXTENSION": number})
                for letter, number in zip("bc", numbers)))

        with self.assertRaisesRegex(Refusal, "sdb and sdc are two paths to one disk"):
            install(CLUSTER, paths("0x61", "0x61"))
        self.assertEqual(install(SINGLE, paths("0x61", "0x61")).plan.name, "pve")
        self.assertEqual(len(install(CLUSTER, paths("0x61", "0x62")).plan.disks), 2)

    def test_a_mounted_disk_is_refused(self) -> None:
        with self.assertRaisesRegex(Refusal, "sdb is in use as /mnt"):
            install(SINGLE, replace(MACHINE, disks=(Disk("sdb", 64 * GIB, mount_points=("/mnt",)),)))

    def test_the_default_sizes(self) -> None:
        self.assertEqual(plan(Layout(), 1000).volumes, Volumes(8192, 98304, 882028, 9000))
        self.assertEqual(plan(Layout(), 32).volumes, Volumes(4096, 16384, 7356, 128))
        self.assertEqual([plan(Layout(), size).esp_mib for size in (93, 94)], [512, 1024])

    def test_without_a_thin_pool_the_guests_lie_in_local(self) -> None:
        for found in (plan(Layout(), 16), plan(Layout(maxvz=0), 500)):
            self.assertEqual([("images" in one["content"], one["storage"]) for one in found.storages()], [(True, "local")])

    def test_the_volumes_fit_and_keep_their_limits(self) -> None:
        chance = random.Random(2)
        for _ in range(2000):
            size = 32 * 2 ** chance.uniform(0, 11)
            limits = {key: chance.uniform(4, size / 3) for key in ("swapsize", "maxroot", "maxvz", "minfree")
                      if chance.random() < 0.5}
            found = plan(Layout(**limits), size)
            self.assertLessEqual((3 + found.esp_mib + found.data_mib[0]) * MIB, size * GIB)
            self.assertLess(sum(found.volumes) + found.volumes.metadata + limits.get("minfree", 0) * 1024,
                            found.data_mib[0] - 17)
            self.assertTrue(4096 <= found.volumes.root <= limits.get("maxroot", size) * 1024)
            self.assertLessEqual(found.volumes.data, limits.get("maxvz", size) * 1024)

    def test_the_members_of_a_vdev_have_one_size(self) -> None:
        found = plan(Layout("zfs", "raid10"), 10, 11, 30, 20)
        self.assertEqual((found.data_mib, " ".join(found.vdevs("abcd"))), ((9725, 9725, 19965, 19965), "mirror a b mirror c d"))
        self.assertEqual(plan(Layout("zfs", "raidz-1"), 9, 9, 9).vdevs("abc"), ["raidz1", *"abc"])

    def test_a_name_on_another_disk_is_left_to_it(self) -> None:
        self.assertEqual(install(SINGLE).plan.storages()[1]["vgname"], "pve2")
        machine = replace(MACHINE, disks=(*MACHINE.disks, Disk("sdd", GIB, volume_names=("rpool", "rpool2"))))
        self.assertEqual(install(CLUSTER, machine).plan.storages()[1]["pool"], "rpool3/data")

    def test_a_node_that_could_not_boot_is_refused(self) -> None:
        with self.assertRaisesRegex(Refusal, "mokutil"):
            install(CLUSTER, replace(MACHINE, has_secure_boot=True))
        machine = replace(MACHINE, disks=(Disk("sdb", 64 * GIB, sector_bytes=4096),))
        with self.assertRaisesRegex(Refusal, "only UEFI"):
            install(SINGLE, machine)
        self.assertIn("start=512, size=131072, type=uefi", install(SINGLE, replace(machine, is_uefi=True)).plan.table_of(0))


class Questions(unittest.TestCase):
    def setUp(self) -> None:
        self.screen = mock.Mock()
        self.screen.choose_several.side_effect = lambda _text, _choices, chosen: chosen

    def begin(self, machine: Machine) -> questions.Interview:
        with mock.patch.object(probe, "read_machine", return_value=machine):
            return questions.Interview(self.screen, medium.Settings("1"))

    def test_each_disk_has_one_row_and_an_empty_one_is_the_default(self) -> None:
        interview = self.begin(replace(MACHINE, disks=(
            Disk("sda", 32 * GIB, "SSD", "S5Y2NX0R100001", probe_error="cannot read sda"),
            Disk("sdb", 64 * GIB, "SSD", "S5Y2NX0R100002"), Disk("sdc", 64 * GIB, "SSD", "S5Y2NX0R100002"))))
        self.screen.choose.side_effect = lambda _text, _choices, default, _details: default
        interview.ask_disks()
        self.assertRegex(str(self.screen.choose.call_args), r"^[^{]*{'sda[^,]*100001 +unknown[^,]*, 'sdb[^,]*100002 +empty'}")
        self.assertEqual(interview.plan.disks[0].name, "sdb")

    def test_a_vlan_without_an_address_asks_dhcp(self) -> None:
        interview, card = self.begin(MACHINE), MACHINE.cards[0]
        leased = replace(card, lease=Lease("192.0.2.9/24", host_name="tagged", mtu=1400))
        self.screen.fill.side_effect = lambda _text, form: {name: "7" if "VLAN" in name else form[name] for name in form}
        with (mock.patch.object(probe, "read_cards", side_effect=[(card,), (leased,)]),
              mock.patch.object(questions, "uplink") as uplink):
            interview.ask_cards()
            interview.ask_addresses()
        interview.ask_name()
        uplink.start_dhcp.assert_called_once_with(7)
        self.assertEqual((interview.network.page_url(), interview.network.vlan, interview.network.mtu, interview.basics.name),
                         ("https://192.0.2.9:8006", 7, 1400, "tagged"))


class Node(unittest.TestCase):
    def test_it_inherits_only_known_kernel_arguments(self) -> None:
        self.assertEqual(node.kernel_arguments("boot=live a=1 console=ttyS1 nomodeset rdinit=/vtoy/vtoy", "a=1"),
                         "quiet a=1 console=ttyS1 nomodeset\n")

    def test_a_script_from_windows_can_run(self) -> None:
        self.assertEqual(medium.check_program("#!/bin/sh\r\ntrue\r\n".encode("utf-8-sig")), b"#!/bin/sh\ntrue\n")

    def test_after_a_join_each_storage_is_only_where_it_exists(self) -> None:
        lvm, zfs = plan(Layout(), 64).storages(), plan(Layout("zfs"), 64).storages()
        self.assertEqual(storages.plan(lvm, lvm, "n2", ["n1"]), [])
        self.assertEqual(storages.plan(zfs, lvm, "n2", ["n1"]),
                         [("set", "/storage/local-lvm", {"nodes": "n1"}), ("create", "/storage", {**zfs[1], "nodes": "n2"})])
        self.assertEqual(storages.plan(zfs, [zfs[0], {**zfs[1], "nodes": "n2"}], "n3", ["n1", "n2"]),
                         [("set", "/storage/local-zfs", {"nodes": "n2,n3"})])

    def test_the_core_imports_nothing_with_io(self) -> None:
        items = [item for path in HERE.parent.glob("installer/core/*.py") for item in ast.walk(ast.parse(path.read_bytes()))]
        used = {item.names[0].name for item in items if isinstance(item, ast.Import)}
        used |= {item.module for item in items if isinstance(item, ast.ImportFrom) and item.level != 1}
        self.assertEqual(used, {"base64", "codecs", "collections.abc", "dataclasses", "difflib", "enum", "fnmatch",
                                "ipaddress", "itertools", "json", "re", "tomllib", "typing", "urllib.parse"})


if __name__ == "__main__":
    unittest.main()
