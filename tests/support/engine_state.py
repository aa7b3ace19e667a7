"""Reads what libvirt, QEMU and the kernel hold for a running guest, as sorted lines. Two guests that were started with
the same settings have the same lines, apart from their ids and MAC addresses."""
import json
import re
import xml.etree.ElementTree as ElementTree
from typing import Any, Iterator

from .node import NodeEnv

# These elements tell how the domain got its devices, processors and memory, and not which it has.
HISTORY = {"uuid", "genid", "resource", "seclabel", "vcpus", "iothreads", "iothreadids", "backingStore", "currentMemory"}
# The control group shows the CPU limits. The title is only a label in virsh, and keeps the name of the start.
NOT_COMPARED = {"alias", "cputune", "title"}
# libvirt prints these defaults only after a change.
DEFAULT = re.compile(r"/link \[\('state', 'up'\)\] $|/source \[\] $|_max_length \[\] 1$")
CPU_FILES = ("cpu.max", "cpu.weight", "cpu.cfs_quota_us", "cpu.cfs_period_us", "cpu.shares")
MEMORY_FILES = ("memory.max", "memory.swap.max", "memory.limit_in_bytes", "memory.memsw.limit_in_bytes")
GUEST_FILES = ("etc/hostname", "etc/hosts", "etc/resolv.conf", "etc/network/interfaces")


def shell(env: NodeEnv, script: str) -> list[str]:
    return env.run("sh", "-ec", script).stdout.splitlines()


def without(value: Any, keys: tuple[str, ...]) -> Any:
    if isinstance(value, dict):
        return {key: without(item, keys) for key, item in value.items() if key not in keys}
    return [without(item, keys) for item in value] if isinstance(value, list) else value


def firewall_lines(ruleset: list[dict[str, Any]], vmid: int) -> Iterator[str]:
    for entry in without(ruleset, ("handle", "packets", "bytes")):
        (kind, body), = entry.items()
        if kind in ("set", "map"):
            yield from (f"nft {body['name']} {item}" for item in body.get("elem", []) if str(vmid) in f"{body['name']} {item}")
        elif str(vmid) in str(body) and not body.get("chain", "").startswith("owner/"):  # a hash of the MAC address
            yield f"nft {kind} {body}"


def port_lines(env: NodeEnv, vmid: int) -> Iterator[str]:
    links, vlans, queues, rules = map(json.loads, shell(env, "ip -j -d link; bridge -j vlan; tc -j qdisc; nft -j list ruleset"))
    for link in links:
        if str(vmid) in link["ifname"]:
            yield f"link {link['ifname']} master {link.get('master')} mtu {link['mtu']} up {'UP' in link['flags']}"
    yield from (f"vlans {port}" for port in vlans if str(vmid) in port["ifname"])
    yield from (f"queue {without(queue, ('handle', 'refcnt'))}" for queue in queues if str(vmid) in queue["dev"])
    yield from firewall_lines(rules["nftables"], vmid)


def cgroup_lines(env: NodeEnv, pid: int, leaves: str, names: tuple[str, ...]) -> list[str]:
    """`leaves` matches the groups below the one that has the guest's limits."""
    paths = set()
    for line in shell(env, f"cat /proc/{pid}/cgroup"):
        _, controllers, path = line.split(":", 2)
        paths |= {f"/sys/fs/cgroup/{controllers}{re.sub(leaves, '', path)}/{name}" for name in names}
    found = env.run("grep", "-sH", ".", *paths, check=False).stdout.splitlines()
    assert found, f"process {pid} has none of {sorted(paths)}"
    return [line.rsplit("/", 1)[1] for line in found]


def element_lines(element: ElementTree.Element, path: str) -> Iterator[str]:
    alias = element.find("alias")
    name = alias.get("name", "") if alias is not None else ""
    attributes = dict(element.attrib)
    if element.tag in HISTORY | NOT_COMPARED or attributes.get("model") == "dimm":
        return
    for key in {"domain": ["id"], "source": ["index"], "cell": ["memory"], "target": ["state"]}.get(element.tag, []):
        attributes.pop(key, None)
    if "iothread" in attributes:
        attributes["iothread"] = "own"
    if element.tag == "driver" and path.split("/")[-1].startswith("disk"):
        attributes.setdefault("type", "raw")
    if element.tag == "vcpu":
        attributes.setdefault("current", element.text or "")
    path += f"/{element.tag}" + (f"[{name}]" if name.startswith("ua-") else "")
    line = f"{path} {sorted(attributes.items())} {(element.text or '').strip()}"
    if not DEFAULT.search(line):
        yield line
    for child in element:
        yield from element_lines(child, path)


def vm_state(env: NodeEnv, vmid: int) -> list[str]:
    virsh = f"virsh -q -c '{env.node.libvirt_uri()}'"
    pid = env.rest.get(env.path("qemu", vmid, "status", "current"))["pid"]
    name = re.search(r"guest=([^,\0]+)", env.run("cat", f"/proc/{pid}/cmdline").stdout)[1]
    blocks, *domain = shell(env, f"{virsh} 'qemu-monitor-command {name} query-block; dumpxml {name}'")
    lines = list(element_lines(ElementTree.fromstring("\n".join(domain).strip()), ""))
    for block in json.loads(blocks)["return"]:
        medium = block.get("inserted", {})
        limits = {key: value for key, value in medium.items() if key.startswith(("bps", "iops")) and value}
        lines.append(f"qemu {block['qdev']} {medium.get('file')} {medium.get('cache')} {limits}")
    lines += cgroup_lines(env, pid, "/emulator$", CPU_FILES)
    return sorted(re.sub(r"domain-\d+-", "domain-", line) for line in (*lines, *port_lines(env, vmid)))


def inner_network_lines(env: NodeEnv, pid: int) -> Iterator[str]:
    script = f"nsenter -t {pid} -n sh -ec 'ip -j address; ip -j -4 route; ip -j -6 route'"
    links, *tables = map(json.loads, shell(env, script))
    for link in links:
        addresses = sorted(f"{one['local']}/{one['prefixlen']}" for one in link["addr_info"] if one["scope"] != "link")
        yield f"interface {link['ifname']} {link['address']} mtu {link['mtu']} up {'UP' in link['flags']} {addresses}"
    for route in (route for table in tables for route in table if route["dst"] != "fe80::/64"):
        yield f"route {route['dst']} via {route.get('gateway')} on {route['dev']}"


def ct_state(env: NodeEnv, vmid: int) -> list[str]:
    pid = env.rest.get(env.path("lxc", vmid, "status", "current"))["pid"]
    lines = shell(env, f"""cd /proc/{pid}
        echo "host name $(nsenter -t {pid} -u uname -n)"
        awk '{{ print "mount", $5, $6 }}' mountinfo
        cat uid_map gid_map
        tr '\\0' '\\n' <environ
        cd root; grep -sHn . {' '.join(GUEST_FILES)} || true""")
    cpus, = shell(env, f"taskset -p {pid}")
    lines.append(f"processors {int(cpus.split()[-1], 16).bit_count()}")
    lines += cgroup_lines(env, pid, "/ns(/.*)?$", CPU_FILES + MEMORY_FILES)
    return sorted((*lines, *inner_network_lines(env, pid), *port_lines(env, vmid)))
