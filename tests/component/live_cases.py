"""The changes that test_live_settings.py makes to running guests. Each setting, and each part of a disk or an
interface, needs at least one."""
import enum
from typing import NamedTuple


class Effect(enum.Enum):
    LIVE = "the engine changes at once"
    PENDING = "the change is listed as pending"
    DEFERRED = "the node cannot apply the change, says so, and lists it as pending"
    CLOUD_INIT = "the change is listed as pending for the cloud-init drive"
    ELSEWHERE = "Atoll itself reads the setting, and the engine does not depend on it"
    WARNS = "the answer says that the setting has no effect"
    REFUSED = "the request fails, and changes nothing"


LIVE, PENDING, DEFERRED, CLOUD_INIT, ELSEWHERE, WARNS, REFUSED = Effect


class Case(NamedTuple):
    """`key` is a setting such as "net0", or a part such as "net0.tag". The value None deletes it. ID in a value stands
    for the guest's id. The same request deletes the part `replaces`, and has the parameters `along`."""
    key: str
    value: object
    effect: Effect
    replaces: str = ""
    along: dict[str, str] = {}


def each(effect: Effect, prefix: str = "", /, **values: object) -> list[Case]:
    """Two underscores in a name stand for a hyphen."""
    return [Case(prefix + name.replace("__", "-"), value, effect) for name, value in values.items()]


def limits(disk: str, kind: str) -> list[Case]:
    """QEMU takes a burst only with a limit, and no total limit together with one for reads or writes."""
    return [Case(f"{disk}.bps{kind}", 50000000, LIVE),
            Case(f"{disk}.mbps{kind}", 60, LIVE, replaces=f"bps{kind}"),
            Case(f"{disk}.mbps{kind}_max", 90, LIVE),
            Case(f"{disk}.bps{kind}_max_length", 3, LIVE),
            Case(f"{disk}.iops{kind}", 1000, LIVE),
            Case(f"{disk}.iops{kind}_max", 2000, LIVE),
            Case(f"{disk}.iops{kind}_max_length", 4, LIVE),
            Case(f"{disk}.mbps{kind}_max", None, LIVE, replaces=f"bps{kind}_max_length"),
            Case(f"{disk}.mbps{kind}", None, LIVE)]


def port(net: str) -> list[Case]:
    """`trunks` needs a VLAN-aware bridge, which not every kernel has. tests/machines/test_lab_ports.py has one."""
    return [Case(f"{net}.firewall", 0, LIVE), Case(f"{net}.firewall", 1, LIVE),
            Case(f"{net}.rate", 5, LIVE), Case(f"{net}.link_down", 1, LIVE),
            Case(f"{net}.link_down", None, LIVE), Case(f"{net}.bridge", "vmbr1", LIVE), Case(f"{net}.tag", 5, LIVE),
            Case(f"{net}.tag", None, LIVE), Case(f"{net}.trunks", "7;9", DEFERRED),
            Case(f"{net}.mtu", 1400, LIVE), Case(f"{net}.mtu", None, LIVE), Case(f"{net}.rate", None, LIVE),
            Case(f"{net}.firewall", 0, LIVE), Case(f"{net}.firewall", None, LIVE)]


def disk(number: int) -> str:
    return f"local:ID/vm-ID-spare-{number}.raw"


SPARE_DISKS = 7
SSH_KEY = "ssh-ed25519%20AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
HOOK = "local:snippets/hook.sh"
# The first snapshot locks the guest at once, so this change comes last.
SCHEDULE = Case("snapshot-schedule", "daily=7", ELSEWHERE)
REACH = each(ELSEWHERE, publish="1ID:80", aliases="guest-ID")

VM = {"memory": 256, "cores": 2, "vcpus": 1, "numa": 1, "hotplug": "network,disk,usb,cpu,memory", "machine": "pc",
      "scsihw": "virtio-scsi-single", "scsi0": disk(0), "scsi1": disk(1), "virtio1": disk(2), "sata0": disk(3),
      "ide2": "none,media=cdrom", "ide3": "local:cloudinit", "usb0": "spice", "net0": "virtio=MAC:00,bridge=vmbr0",
      "net1": "e1000=MAC:01", "net2": "virtio=MAC:02,bridge=vmbr0", "smbios1": "uuid=00000000-0000-4000-8000-00000000ID"}

VM_CASES = [
    *each(PENDING, acpi=0, affinity="0", agent="1,type=isa", allow__ksm=0, args="-no-hpet",
          audio0="device=AC97,driver=none", balloon=0, bios="ovmf", boot="order=scsi0", cores=3, cpu="Nehalem",
          freeze=1, hostpci0="0000:00:1f.0", hotplug="network", hugepages="2", ivshmem="size=1", keyboard="de", kvm=0,
          localtime=1, machine="q35", numa=0, numa0="cpus=0-1,memory=256", ostype="win10", parallel0="/dev/parport0",
          pci__layout="automatic", reboot=0, rng0="/dev/urandom", scsihw="pvscsi", serial1="socket",
          smbios1="uuid=00000000-0000-4000-8000-000000000001", smp=2, sockets=2, startdate="2020-01-01", tdf=1,
          usb1="spice", vga="cirrus", virtiofs0="share", vmgenid="00000000-0000-4000-8000-000000000002",
          watchdog="i6300esb", hardware__version=1),
    Case("amd-sev", "std", PENDING, along={"bios": "ovmf"}),
    Case("arch", "aarch64", PENDING, along={"machine": "virt", "delete": "ide2,ide3"}),
    *each(ELSEWHERE, autostart=1, description="notes", display__name="웹 서버", hookscript=HOOK, migrate_downtime=0.5,
          migrate_speed=10, onboot=1, startup="order=2", tags="web", vmstatestorage="local"),
    *each(CLOUD_INIT, ciagent=1, ciproxy="http://127.0.0.1:1",
          cicustom="vendor=local:snippets/vendor.yaml", cipassword="a password", citype="configdrive2",
          ciupgrade=0, ciuser="ann", ipconfig0="ip=dhcp", name="other", nameserver="192.0.2.53", searchdomain="example.org",
          sshkeys=SSH_KEY),
    *each(WARNS, bootdisk="scsi0", keephugepages=1, shares=500, spice_enhancements="foldersharing=1"),
    *each(REFUSED, intel__tdx="tdx,attestation=0", template=1, unused0=disk(6)),
    *REACH, Case("protection", 1, ELSEWHERE), Case("protection", None, ELSEWHERE),
    Case("cpulimit", 1.5, LIVE), Case("cpuunits", 200, LIVE), Case("cpulimit", None, LIVE), Case("cpuunits", None, LIVE),
    Case("memory", 384, LIVE), Case("vcpus", 2, LIVE), Case("tablet", 0, LIVE), Case("tablet", None, LIVE),

    *each(PENDING, "scsi0.", aio="native", cache="writeback", detect_zeroes=0, discard="on", file=disk(6), iothread=1,
          product="disk", queues=2, rerror="stop", ro=1, serial="abc", snapshot=1, ssd=1, vendor="atoll", werror="stop",
          wwn="0x5000c50015ea71ac"),
    *each(ELSEWHERE, "sata0.", backup=0, format="raw", replicate=0, shared=1, size="1M"),
    Case("sata0.model", "disk", PENDING), Case("scsi0.scsiblock", 1, REFUSED),
    Case("sata0.media", "cdrom", PENDING), Case("sata1", disk(6), PENDING), Case("ide0", disk(6), PENDING),
    *limits("scsi0", ""), *limits("scsi1", "_rd"), *limits("virtio1", "_wr"),
    Case("ide2.file", "local:iso/one.iso", LIVE), Case("ide2.serial", "abc", PENDING),
    Case("ide2", "none,media=cdrom,serial=abc", PENDING), Case("cdrom", "none", LIVE),
    Case("scsi2", disk(4) + ",iothread=1,discard=on,iops=100", LIVE), Case("scsi2", None, LIVE),
    Case("virtio2", disk(5) + ",serial=new", LIVE), Case("virtio2", None, LIVE),
    Case("sata2", f"local:0,import-from={disk(6)}", PENDING),
    Case("efidisk0", "local:1,efitype=4m,format=raw,ms-cert=2011,pre-enrolled-keys=0", PENDING),
    Case("tpmstate0", "local:1,version=v2.0", PENDING),

    *port("net0"),
    *each(PENDING, "net2.", host__tunnel=1, macaddr="MAC:09", model="e1000", queues=2, bridge=None),
    Case("net1.link_down", 1, LIVE), Case("net1.firewall", 1, WARNS), Case("net1.bridge", "vmbr0", PENDING),
    Case("net3", "virtio=MAC:03,bridge=vmbr1,tag=6,firewall=1,rate=2", LIVE), Case("net3", None, LIVE),
]

# The guest asks for an address by itself, so its bridges have no DHCP server.
CT = {"ostype": "debian", "cores": 1, "net0": "name=eth0,bridge=vmbr2,hwaddr=MAC:00",
      "net1": "name=eth1,bridge=vmbr2,hwaddr=MAC:01,host-managed=1", "mp0": "local:0,mp=/data"}


def volume(slot: str) -> list[Case]:
    return [*each(PENDING, f"{slot}.", acl=1, idmap="passthrough", mountoptions="noatime", ro=1),
            Case(f"{slot}.quota", 1, REFUSED), Case(f"{slot}.size", "1G", ELSEWHERE),
            *each(ELSEWHERE, f"{slot}.", replicate=0, shared=1)]


CT_CASES = [
    *each(PENDING, cmode="shell", console=0, debug=1, dev0="/dev/null", entrypoint="/bin/sh", env="A=b", features="nesting=1",
          nameserver="192.0.2.53", ostype="alpine", searchdomain="example.org", timezone="UTC", tty=1),
    *each(ELSEWHERE, description="notes", display__name="웹 서버", hookscript=HOOK, onboot=1, startup="order=2", tags="web"),
    *each(PENDING, command="true", user="0", workdir="/srv", healthcheck="true", oci="example.org/app:1", oci__command="true",
          oci__entrypoint="/bin/sh", oci__env="A=b", oci__workdir="/srv", oci__healthcheck="true"),
    *each(ELSEWHERE, restart="on-failure", stop__timeout=30, update__schedule="yearly"),
    *each(REFUSED, arch="i386", template=1, unprivileged=0, unused0="local:ID/subvol-ID-disk-9.subvol"),
    *REACH, Case("protection", 1, ELSEWHERE), Case("protection", None, ELSEWHERE), Case("hostname", "other", LIVE),
    *each(LIVE, memory=96, swap=32, cores=2, cpulimit=0.5, cpuunits=200),
    *each(LIVE, memory=None, swap=None, cpulimit=None, cpuunits=None), Case("cores", 1, LIVE), Case("cores", None, LIVE),

    *volume("rootfs"), Case("rootfs.volume", "local:1", REFUSED),
    *volume("mp0"), *each(PENDING, "mp0.", keepattrs=1, mp="/other", volume="/srv"), Case("mp0.backup", 1, ELSEWHERE),
    Case("mp0", None, PENDING), Case("mp1", "/usr/share/doc,mp=/doc,ro=1,mountoptions=noexec", LIVE),

    *port("net0"), Case("net0.type", "veth", ELSEWHERE),
    *each(LIVE, "net1.", ip="192.0.2.2/24", gw="192.0.2.1", ip6="2001:db8::2/64", gw6="2001:db8::1", name="lan",
          hwaddr="MAC:09"),
    Case("net1.ip", "192.0.2.3/24", LIVE), Case("net1.gw", None, LIVE), Case("net1.ip6", None, LIVE, replaces="gw6"),
    Case("net1.ip", "dhcp", PENDING), Case("net1.ip", None, LIVE),
    Case("net2", "name=eth2,bridge=vmbr1,hwaddr=MAC:02,ip=dhcp,tag=6,firewall=1,rate=2", LIVE),
    Case("net2.host-managed", 1, PENDING), Case("net2", None, LIVE),
]
