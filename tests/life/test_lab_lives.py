#!/usr/bin/python3
"""The lives of guests on the storages that need kernel modules, on a lab machine, which is also the server.

A life on two emulated machines would take hours; tests/machines/test_lab_pair.py migrates and replicates."""
import argparse
import concurrent.futures
import contextlib
import os
import shlex
import threading
import time
from typing import Any, NamedTuple, cast

import support_path  # noqa: F401
import steps  # noqa: F401  # before deploy/node, which has a module with this name, is in the path
from model import BLOCK, BLOCKS, Life, Write
from storages import STORAGES, Folders
from story import tell
from support.deploy import guests
from support.lab import Lab
from support.paths import TOP
from support.rest import Rest
from support.skips import require_root
from support.storage_lab import KeptRest, StorageLab
from support.testbed import Testbed
from support.wait import wait_for_api
from test_whole_life import Planned, kill_a_move, plan, remove_guests, take_step
from world import CtWorld, VmWorld, World

TARGET, LUN_TARGET, SERVER = "iqn.2026-01.org.example:tank", "iqn.2026-01.org.example:lun", "10.78.0.1"
# The VMs boot nothing, so their firmware only halts. A real one would keep the machine's processors busy.
# ZFS counts each pending write 24 times against a quota, so a small container would wait for a commit after each.
MACHINE = f"""set -e
head -c 256K /dev/zero | tr '\\0' '\\364' >/usr/share/seabios/bios-256k.bin
modprobe -a zfs btrfs nfsv4 cifs iscsi_tcp; truncate -s 1G /srv/zfs /srv/lvm /srv/one /srv/two /srv/btrfs
mkfs.btrfs -q /srv/btrfs; mkdir /srv/butter; mount /srv/btrfs /srv/butter; mkdir /srv/butter/one /srv/butter/two
btrfs quota enable /srv/butter
echo 1 >/sys/module/zfs/parameters/spa_asize_inflation
zpool create tank /srv/zfs; zfs create tank/one; zfs create tank/two
vgcreate data $(losetup -f --show /srv/lvm); lvcreate -L 300M -T data/one; lvcreate -L 300M -T data/two
for name in one two; do vgcreate $name $(losetup -f --show /srv/$name); done
atoll storage upload local --content vztmpl --filename /share/{os.path.basename(guests.TEMPLATE)}
"""
SERVICES = f"""set -e
mkdir -p /srv/nfs/one /srv/nfs/two /root/.ssh; echo '/srv/nfs *(rw,no_root_squash,no_subtree_check)' >/etc/exports; exportfs -ra
useradd smb; printf 'secret\\nsecret\\n' | smbpasswd -sa smb
for name in one two; do
    install -d -o smb /srv/smb/$name; printf '[%s]\\npath = /srv/smb/%s\\nread only = no\\n' $name $name >>/etc/samba/smb.conf
done
systemctl restart smbd iscsid; truncate -s {BLOCKS * BLOCK} /srv/lun.raw
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/key; cp /root/.ssh/key.pub /root/.ssh/authorized_keys
targetcli <<END
/iscsi create {TARGET}
/iscsi/{TARGET}/tpg1 set attribute authentication=0 generate_node_acls=1 cache_dynamic_acls=1 demo_mode_write_protect=0
/backstores/fileio create lun /srv/lun.raw write_back=false
/backstores/fileio/lun set attribute emulate_tpu=1
/iscsi create {LUN_TARGET}
/iscsi/{LUN_TARGET}/tpg1/luns create /backstores/fileio/lun
/iscsi/{LUN_TARGET}/tpg1 set attribute authentication=0 generate_node_acls=1 cache_dynamic_acls=1 demo_mode_write_protect=0
exit
END
"""
STORY = "write, snapshot sa, write, clone, back up, rollback sa, delete sa, start, write, stop, move, restore"
LINKED = "write, stop, template, start, write, snapshot sa, write, rollback sa, start, write"
PLAIN = "write, clone, back up, write, stop, move, start, write, restore"  # without snapshots
PLAIN_STOPPED = "write, back up, write, stop, clone, move, start, write, restore"  # a container has no live clone
# AppArmor denies writes to the layers that a VM starts with.
MERGES = "snapshot sa, snapshot sb, snapshot sc, start, write, delete sa, write, delete sc, write, delete sb, write"
RETURN = "start, write, snapshot sa, write, delete and return, rollback sa"
PLAIN_RETURN = "start, write, delete and return"
ON_LUN = "start, write, write, back up, write, restore, stop, start, write, hibernate, start, write"


class Kind(NamedTuple):
    settings: dict[str, Any]  # {} stands for the storage's name
    vm: tuple[str, ...]
    container: tuple[str, ...]


LIVES = {
    "zfspool": Kind({"type": "zfspool", "pool": "tank/{}"}, (f"start, add disk, resize, {STORY}", f"start, {LINKED}"),
                    (f"resize, {STORY}", LINKED)),
    "zfs": Kind({"type": "zfs", "pool": "tank/{}", "portal": SERVER, "target": TARGET, "iscsiprovider": "LIO", "sparse": 1},
                (f"start, resize, {STORY}",), ()),
    # The testbed has longer lives on btrfs, but with the host's kernel.
    "btrfs": Kind({"type": "btrfs", "path": "/srv/butter/{}"}, (f"start, resize, {STORY}",), (f"resize, {STORY}", LINKED)),
    "lvmthin": Kind({"type": "lvmthin", "vgname": "data", "thinpool": "{}"}, (f"start, resize, {STORY}",), (STORY,)),
    "nfs": Kind({"type": "nfs", "server": SERVER, "export": "/srv/nfs/{}", "path": "/mnt/nfs/{}"},
                (f"start, resize, {STORY}",), (STORY,)),
    "chain": Kind({"type": "nfs", "server": SERVER, "export": "/srv/nfs/{}", "path": "/mnt/nfs/{}",
                   "snapshot-as-volume-chain": 1}, (MERGES,), ()),
    "cifs": Kind({"type": "cifs", "server": SERVER, "share": "{}", "username": "smb", "password": "secret",
                  "path": "/mnt/cifs/{}"}, (f"start, resize, {STORY}",), (PLAIN_STOPPED,)),
    "lvm": Kind({"type": "lvm", "vgname": "{}"}, (f"start, add disk, resize, move, {PLAIN}",), (PLAIN_STOPPED,)),
    # Atoll creates no LUNs. The VM's disk is on a third storage of this type, and its copies go into folders.
    "iscsi": Kind({"type": "dir", "path": "/srv/folders/{}"}, (ON_LUN,), ()),
    "iscsidirect": Kind({"type": "dir", "path": "/srv/folders/{}"}, (ON_LUN,), ()),
}
WITH_FILES, WITH_LUN = ("nfs", "chain", "cifs"), ("iscsi", "iscsidirect")
CLONES = 50
CRASH_FILE = "/var/lib/atoll/compute-agent/crash-at"
# A random life leaves out the operations that need a second node, and those that the type lacks.
BETWEEN_NODES = ("migrate", "replicate", "fail over")
LACKING = {"lvm": ("snapshot", "template"),
           **dict.fromkeys(WITH_LUN, ("snapshot", "template", "clone", "add disk", "resize", "delete and return"))}


class Site:
    """The lab, with the methods of a testbed that a life uses."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.client = lab, KeptRest(lab.rest(lab.machine(1)))

    def rest(self, _node: int) -> Rest:
        return self.client

    def shell(self, node: int, command: str) -> str:
        return str(self.lab.machine(node).run(command, timeout=900))

    def atoll(self, node: int, *words: str) -> None:
        self.shell(node, shlex.join(["atoll", *words]))


class LabStorages(Folders):
    def __init__(self, site: Site, kind: str) -> None:
        super().__init__(cast(Testbed, site), os.path.join(site.lab.folder, "pool"), contextlib.ExitStack())
        self.site, self.kind = site, kind
        self.is_shared, self.has_streams = kind in ("zfs", *WITH_FILES), kind in ("zfspool", "btrfs")

    def settings(self, name: str) -> dict[str, Any]:
        settings = {key: str(value).format(name) for key, value in LIVES[self.kind].settings.items()}
        if self.kind == "zfs":
            return {**settings, "keyring": self.site.shell(1, "cat /root/.ssh/key")}
        return {**settings, "content": "images,rootdir", **({"sparse": 1} if (self.kind, name) == ("zfspool", "one") else {})}

    def has_files(self, _name: str) -> bool:
        return self.kind in (*WITH_FILES, *WITH_LUN)

    def export(self, node: int, volid: str, _target: str) -> None:
        storage, name = volid.split(":")[0], volid.split(":")[1].split("/")[-1]
        if storage == "lun":
            self.site.shell(node, "cp /srv/lun.raw /pool/flat")
        elif self.has_files(storage) or self.kind == "btrfs":
            self.site.shell(node, f"qemu-img convert -U -O raw $(pvesm path {volid}) /srv/flat && cp /srv/flat /pool/flat")
        elif self.kind in ("lvmthin", "lvm"):
            volume = f"{storage if self.kind == 'lvm' else 'data'}/{name}"
            read = f"lvchange -ay {volume} && dd if=/dev/{volume} of=/pool/flat bs=1M iflag=direct"
            self.site.shell(node, f"{read} || {{ {read}; }}")  # the agent deactivates a released volume once
        else:
            self.site.shell(node, f"udevadm settle; dd if=/dev/zvol/tank/{storage}/{name} of=/pool/flat bs=1M iflag=direct")


class InLab(World):
    POLL_S, TASK_LIMIT_S = 1.5, 900
    NODES = (1,)

    def name(self, node: int) -> str:
        return f"l{node}"

    def shell(self, node: int, command: str) -> str:
        return cast(Site, self.testbed).shell(node, command)

    def arm(self, life: Life, point: str | None) -> None:
        self.shell(life.node, f"echo {point} >{CRASH_FILE}" if point else f"rm -f {CRASH_FILE}")

    def is_armed(self, life: Life) -> bool:
        return bool(self.shell(life.node, f"cat {CRASH_FILE} 2>/dev/null || true"))

    def count_processes(self, word: bytes) -> int:
        pattern = word.decode().replace("\0", "$")
        return int(self.shell(1, f"pgrep -cf '[{pattern[0]}]{pattern[1:]}' || true"))


class LabVms(InLab, VmWorld):
    def write(self, life: Life, write: Write) -> None:
        """While libvirt reloads a profile of AppArmor, an emulated node takes the VM for hung."""
        def send() -> bool:
            VmWorld.write(self, life, write)
            return True
        wait_for_api("the write", 120, send, 2)


class LabContainers(InLab, CtWorld):
    def run(self, life: Life, script: str) -> str:
        return self.shell(life.node, shlex.join(["atoll", "ct", "exec", str(life.vmid), "--", "/bin/sh", "-c", script]))


def set_up(site: Site) -> None:
    site.shell(1, MACHINE)
    site.shell(1, SERVICES)
    site.rest(1).post("/storage", storage="archives", type="dir", path="/pool/archives", shared=1, content="backup")
    # A new node refreshes its package lists. Without a network that task is slow, and each step waits for all tasks.
    wait_for_api("the node's own tasks", 900, lambda: not site.rest(1).get("/nodes/l1/tasks", source="active"), 5)


def check_driver(storages: LabStorages) -> None:
    """Runs the conformance test in the first machine."""
    with open(os.path.join(TOP, "tools", "storage-plugin", "conformance"), encoding="utf-8") as source:
        storages.site.lab.machine(1).run("cat >/srv/conformance; mkdir -p /srv/driver/storage-worker", text_in=source.read())
    settings = " ".join(f"{key}={str(value).format('two')}" for key, value in LIVES[storages.kind].settings.items())
    print(storages.site.shell(1, f"python3 /srv/conformance --type={storages.kind} --credential=/root/.ssh/key "
                                 f"\"$(find /usr -name atoll-storage-driver) /srv/driver /srv/driver\" {settings}"))


def check_scratch(site: Site, kind: str) -> None:
    """A backup and a live restore use scratch volumes, and free them. On ZFS, "two" has no room for a second thick disk,
    so the deleted one must leave the bin."""
    def check_task(path: str, **params: Any) -> None:
        upid = rest.post(f"/nodes/l1/{path}", **params)
        wait_for_api(f"the task of {path}", 900, lambda: not rest.get("/nodes/l1/tasks", source="active"), 2)
        rest.wait(upid)
        log = "\n".join(row["t"] for row in rest.get(f"/nodes/l1/tasks/{upid}/log", limit=2000))
        assert "the scratch space is the volume 'two:" in log, log
        volumes = site.shell(1, "zfs list -Ho name; lvs --noheadings -o lv_name")
        assert "scratch" not in volumes and "vm-500-disk" in volumes, volumes

    print(f"--- {kind}, scratch space", flush=True)
    rest = site.rest(1)
    site.shell(1, "set -e; qm create 500 --memory 32 --vga none --scsi0 two:0.0625 --start 1; zfs set quota=110M tank/two")
    check_task("vzdump", vmid=500, storage="archives")
    archive = rest.get("/nodes/l1/storage/archives/content", vmid=500)[0]["volid"]
    site.shell(1, "set -e; qm stop 500; qm destroy 500")
    check_task("qemu", vmid=500, archive=archive, storage="two", **{"live-restore": 1, "keep-writes": 0})
    site.shell(1, f"set -e; qm stop 500; qm destroy 500; pvesm free {archive}; zfs set quota=none tank/two")


def add_lun(site: Site, kind: str) -> str:
    """Returns the volume of a LUN that holds zeros."""
    site.shell(1, f"fallocate --punch-hole --length {BLOCKS * BLOCK} /srv/lun.raw")
    site.rest(1).post("/storage", storage="lun", type=kind, portal=SERVER, target=LUN_TARGET)
    return str(wait_for_api("the LUN", 300, lambda: site.rest(1).get("/nodes/l1/storage/lun/content"), 2)[0]["volid"])


def check_clones(world: LabVms, kind: str) -> None:
    """Fifty linked clones at once succeed, and hold the data of their template."""
    def begin(vmid: int) -> Any:
        client = site.lab.rest(site.lab.machine(1))
        client.timeout = world.TASK_LIMIT_S
        return client.post(world.path(template, "clone"), newid=vmid, full=0)

    print(f"--- {kind}, linked clones", flush=True)
    site = cast(Site, world.testbed)
    template = tell(world, world.create(1000), "start, write, stop")
    world.do(template, "post", "template")
    clones = range(1001, 1001 + CLONES)
    with concurrent.futures.ThreadPoolExecutor(CLONES) as pool:
        for upid in list(pool.map(begin, clones)):
            world.finish(template, upid)
    owners = [row["vmid"] for row in site.rest(1).get("/nodes/l1/storage/one/content")]
    assert sorted(owners) == [template.vmid, *clones], owners
    tell(world, Life(clones[-1], 1, template.moments, is_linked=True), "start, write")
    world.do(Life(clones[-1], 1, ()), "post", "status/stop")
    for upid in [site.rest(1).delete(f"/nodes/l1/qemu/{vmid}") for vmid in clones]:
        world.finish(template, upid)
    world.do(template, "delete", "")


def check_linked_return(world: LabVms) -> None:
    """A template and its linked clone leave the bin under other ids."""
    template = tell(world, world.create(600), "start, write, stop")
    clone = tell(world, template, "template, start, write, stop")
    for life in (clone, template):
        world.do(life, "delete", "")
    for life, vmid in ((template, 610), (clone, 611)):
        world.finish(life, world.begin(life, "post", f"/cluster/bin/{life.vmid}/restore", newid=vmid))
    tell(world, clone.but(vmid=611), "start, write")


def check_thin_pool(world: LabVms) -> None:
    """Deleted VMs fill 75 % of a pool. A VM writes 20 MiB for each second of the machine, until it alone has 75 %."""
    site = cast(Site, world.testbed)
    site.shell(1, """set -e; truncate -s 700M /srv/tight; vgcreate tight $(losetup -f --show /srv/tight)
        lvcreate -L 640M -T tight/pool --errorwhenfull y; pvesm add lvmthin tight --vgname tight --thinpool pool
        for id in 700 701 702; do qm create $id --scsi0 tight:0.25; lvchange -ay tight/vm-$id-disk-0
            dd if=/dev/zero of=/dev/tight/vm-$id-disk-0 bs=4M count=40 oflag=direct; qm destroy $id; done
        qm create 703 --memory 32 --vga none --scsi0 tight:0.5 --start 1""")
    assert {700, 701, 702} <= {row["vmid"] for row in site.rest(1).get("/cluster/bin")}
    writer, began = Life(703, 1, ()), time.monotonic()
    for step in range(24):
        site.rest(1).post(world.path(writer, "monitor"), command=f'qemu-io -d ua-scsi0 "write -P 1 {step * 20}M 20M"')
        threading.Event().wait(max(0, began + (step + 1) / site.lab.SLOW_CLOCK - time.monotonic()))
    print(f"the VM has written {480 / site.lab.SLOW_CLOCK / (time.monotonic() - began):.1f} MiB/s", flush=True)
    assert site.rest(1).get(world.path(writer, "status/current"))["qmpstatus"] == "running"
    assert float(site.shell(1, "lvs --noheadings -o data_percent tight/vm-703-disk-0")) > 93, "writes have failed"
    assert not {700, 701, 702} & {row["vmid"] for row in site.rest(1).get("/cluster/bin")}


def run_returns(storages: LabStorages, vms: LabVms) -> None:
    kind = storages.kind
    for world in (vms, LabContainers(storages)) if LIVES[kind].container else (vms,):
        print(f"--- {kind}, {world.kind}, the bin", flush=True)
        has_snapshots = kind != "lvm" and (kind, world.kind) != ("cifs", "lxc")
        tell(world, world.create(int(storages.site.rest(1).get("/cluster/nextid"))), RETURN if has_snapshots else PLAIN_RETURN)
        assert world.returns == 1
        remove_guests(world)
    if kind in ("zfspool", "lvmthin"):
        check_linked_return(vms)
    if kind == "lvmthin":
        check_thin_pool(vms)
    remove_guests(vms)


def run_undos(storages: LabStorages, vms: LabVms) -> None:
    for world in (vms, LabContainers(storages)):
        print(f"--- {storages.kind}, {world.kind}, undo", flush=True)
        life = tell(world, world.create(int(storages.site.rest(1).get("/cluster/nextid"))),
                    "start, back up, write, snapshot sa, write")
        for seed, name in enumerate(("undo rollback", "undo restore", "undo deletion")):
            print(name, flush=True)
            life = take_step(world, life, Planned(name, seed, "kill"))
        tell(world, life, "rollback sa")
        assert world.returns == 3 and world.kills > 0, (world.returns, world.kills)
        remove_guests(world)


def empty_bin(site: Site) -> None:
    site.shell(1, "atoll bin empty --all")
    left = site.shell(1, "zfs list -Ho name -t all; lvs --noheadings -o lv_name; find /srv/nfs /srv/smb /srv/butter")
    assert "bin-1-" not in left, left


def live_at_random(world: World, kind: str, seed: int) -> None:
    """A power cut becomes a kill, because the machine is also the server."""
    print(f"--- {kind}, {world.kind}, seed {seed}", flush=True)
    life = kill_a_move(world, world.create(int(world.testbed.rest(1).get("/cluster/nextid"))))
    for planned in plan(seed):
        if planned.operation not in (*BETWEEN_NODES, *LACKING.get(kind, ())):
            print(planned.operation, "(kill)" if planned.fault else "", flush=True)
            life = take_step(world, life, planned._replace(fault="kill" if planned.fault else ""))
    remove_guests(world)
    print(f"{world.kills} tasks were killed, and {world.returns} guests came back from the bin", flush=True)


def run_random(storages: LabStorages, vms: LabVms, seed: int) -> None:
    live_at_random(vms, storages.kind, seed)
    assert vms.kills > 1 or storages.kind in WITH_LUN, "the random steps have reached no crash point; choose another seed"
    if LIVES[storages.kind].container:
        live_at_random(LabContainers(storages), storages.kind, seed + 1)


def run_stories(storages: LabStorages, vms: LabVms) -> None:
    site, kind = storages.site, storages.kind
    for world, stories in ((vms, LIVES[kind].vm), (LabContainers(storages), LIVES[kind].container)):
        for story in stories:
            print(f"--- {kind}, {world.kind}", flush=True)
            tell(world, world.create(int(site.rest(1).get("/cluster/nextid"))), story)
            remove_guests(world)
    if kind in ("zfspool", "lvmthin"):
        check_scratch(site, kind)


def run_lives(site: Site, kind: str, options: argparse.Namespace) -> None:
    storages = LabStorages(site, kind)
    for name in STORAGES:
        site.rest(1).post("/storage", storage=name, **storages.settings(name))
    vms = LabVms(storages, False)
    if kind in WITH_LUN:
        vms.new_disk = f"{add_lun(site, kind)},discard=on"
    if options.conformance:
        check_driver(storages)
    elif options.clones:
        check_clones(vms, kind)
    elif options.bin:
        run_returns(storages, vms)
    elif options.undo:
        run_undos(storages, vms)
    elif options.seed is not None:
        run_random(storages, vms, options.seed)
    else:
        run_stories(storages, vms)
    empty_bin(site)
    for name in (*STORAGES, "lun") if kind in WITH_LUN else STORAGES:
        site.rest(1).delete(f"/storage/{name}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kinds", nargs="+", choices=LIVES)
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--seed", type=int, help="run random lives instead of the stories")
    instead.add_argument("--conformance", action="store_true", help="run the conformance test of the drivers instead")
    instead.add_argument("--clones", action="store_true", help="make fifty linked clones instead")
    instead.add_argument("--bin", action="store_true", help="bring deleted guests back instead")
    instead.add_argument("--undo", action="store_true", help="take back rollbacks, restores and deletions instead")
    options = parser.parse_args()
    require_root("disk images of the lab")
    lab = StorageLab(f"lab{os.getpid()}", os.environ.get("ATL_LAB_BUILD_DIR"))
    if options.clones:
        lab.SLOW_CLOCK = 0.1  # an emulated processor needs that long for fifty requests
    with contextlib.ExitStack() as clean_up:
        clean_up.callback(lab.down)
        lab.up(1, slow_clocks=True)
        set_up(Site(lab))
        for kind in options.kinds:
            run_lives(Site(lab), kind, options)


if __name__ == "__main__":
    main()
