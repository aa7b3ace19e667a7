/* The columns that Proxmox VE's description of its API gives to the answers of GET. */
#include "core/columns.h"

#include <string.h>

const struct cli_columns cli_all_columns[] = {
    {"/access", "subdir"},
    {"/access/acl", "path roleid type ugid | propagate"},
    {"/access/domains", "realm type | comment tfa"},
    {"/access/groups", "groupid | comment users"},
    {"/access/openid", "subdir"},
    {"/access/roles", "roleid | privs special"},
    {"/access/tfa", "entries userid | tfa-locked-until:n totp-locked"},
    {"/access/tfa/{userid}", "created:n description id type | enable"},
    {"/access/users",
     "userid | comment email enable expire:n firstname groups keys lastname realm-type tfa-locked-until:n "
     "tokens totp-locked"},
    {"/access/users/{userid}/token", "tokenid | comment expire:n privsep"},
    {"/cluster/acme/account/{name}", "account:y"},
    {"/cluster/acme/challenge-schema", "id name schema type"},
    {"/cluster/acme/directories", "name url"},
    {"/cluster/acme/plugins", "plugin type | api data digest disable nodes validation-delay:n"},
    {"/cluster/backup",
     "id | all bwlimit:n comment compress dumpdir enabled exclude exclude-path fleecing ionice:n "
     "lockwait:n mailnotification mailto mode next-run:n node notes-template notification-mode "
     "pbs-change-detection-mode performance pigz:n pool protected prune-backups quiet remove repeat-missed"
     " schedule script stdexcludes stop stopwait:n storage tmpdir vmid zstd:n"},
    {"/cluster/backup-info", "subdir"},
    {"/cluster/backup-info/not-backed-up", "type vmid:n | name"},
    {"/cluster/ceph/flags", "description name value"},
    {"/cluster/config/nodes", "node"},
    {"/cluster/firewall/aliases", "cidr digest name | comment"},
    {"/cluster/firewall/groups", "digest group | comment"},
    {"/cluster/firewall/groups/{group}",
     "action pos:n type | comment dest dport enable:n icmp-type iface ipversion:n log macro proto source "
     "sport"},
    {"/cluster/firewall/ipset", "digest name | comment"},
    {"/cluster/firewall/ipset/{name}", "cidr digest | comment nomatch"},
    {"/cluster/firewall/macros", "descr macro"},
    {"/cluster/firewall/refs", "name ref scope type | comment"},
    {"/cluster/firewall/rules",
     "action pos:n type | comment dest dport enable:n icmp-type iface ipversion:n log macro proto source "
     "sport"},
    {"/cluster/ha", "id"},
    {"/cluster/ha/groups", "group"},
    {"/cluster/ha/resources", "sid"},
    {"/cluster/ha/rules", "rule"},
    {"/cluster/ha/status/current",
     "id node status type | armed-state crm_state failback max_relocate:n max_restart:n quorate "
     "request_state resource_mode sid state timestamp:n"},
    {"/cluster/jobs", "subdir"},
    {"/cluster/jobs/realm-sync",
     "enabled id realm schedule | comment last-run:n next-run:n remove-vanished scope"},
    {"/cluster/jobs/schedule-analyze", "timestamp:n utc"},
    {"/cluster/mapping/dir", "description id map | checks"},
    {"/cluster/mapping/pci", "description id map | checks"},
    {"/cluster/mapping/usb", "description error id map"},
    {"/cluster/metrics/server", "disable id port:n server type"},
    {"/cluster/notifications/endpoints/gotify", "name origin server | comment disable"},
    {"/cluster/notifications/endpoints/sendmail",
     "name origin | author comment disable from-address mailto mailto-user"},
    {"/cluster/notifications/endpoints/smtp",
     "from-address name origin server | author comment disable mailto mailto-user mode port:n username"},
    {"/cluster/notifications/endpoints/webhook",
     "method name origin url | body comment disable header secret"},
    {"/cluster/notifications/matcher-field-values", "field value | comment"},
    {"/cluster/notifications/matcher-fields", "name"},
    {"/cluster/notifications/matchers",
     "name origin | comment disable invert-match match-calendar match-field match-severity mode target"},
    {"/cluster/notifications/targets", "name origin type | comment disable"},
    {"/cluster/qemu/cpu-flags", "name | description supported-on"},
    {"/cluster/qemu/custom-cpu-models",
     "| cputype digest flags guest-phys-bits:n hidden hv-vendor-id level:n phys-bits reported-model"},
    {"/cluster/replication",
     "guest:n id jobnum:n target type | comment disable rate:n remove_job schedule source"},
    {"/cluster/resources",
     "id type | cgroup-mode:n content cpu:p disk:b diskread:b diskwrite:b hastate host-arch level lock "
     "maxcpu:n maxdisk:b maxmem:b mem:b memhost:b name netin:b netout:b network network-type node "
     "plugintype pool protocol sdn shared status storage tags template uptime:d vmid:n zone-type"},
    {"/cluster/sdn", "id"},
    {"/cluster/sdn/controllers",
     "controller type | asn:n bgp-multipath-as-relax digest ebgp ebgp-multihop:n isis-domain isis-ifaces "
     "isis-net loopback node peers pending state"},
    {"/cluster/sdn/dns", "dns type"},
    {"/cluster/sdn/fabrics", "subdir"},
    {"/cluster/sdn/fabrics/fabric",
     "id protocol | area csnp_interval:n digest hello_interval:n ip6_prefix ip_prefix lock-token"},
    {"/cluster/sdn/fabrics/node", "fabric_id interfaces node_id protocol | digest ip ip6 lock-token"},
    {"/cluster/sdn/fabrics/node/{fabric_id}",
     "fabric_id interfaces node_id protocol | digest ip ip6 lock-token"},
    {"/cluster/sdn/ipams", "ipam type"},
    {"/cluster/sdn/route-maps", "id"},
    {"/cluster/sdn/route-maps/entries", "action order:n route-map-id | call digest exit-action match set"},
    {"/cluster/sdn/route-maps/entries/{route-map-id}",
     "action order:n route-map-id | call digest exit-action match set"},
    {"/cluster/sdn/vnets", "type vnet | alias digest isolate-ports pending state tag:n vlanaware zone"},
    {"/cluster/sdn/vnets/{vnet}/firewall/rules",
     "action pos:n type | comment dest dport enable:n icmp-type iface ipversion:n log macro proto source "
     "sport"},
    {"/cluster/sdn/zones",
     "type zone | advertise-subnets bridge bridge-disable-mac-learning controller dhcp digest "
     "disable-arp-nd-suppression dns dnszone exitnodes exitnodes-local-routing exitnodes-primary ipam mac "
     "mtu:n nodes peers pending reversedns rt-import state tag:n vlan-protocol vrf-vxlan:n vxlan-port:n"},
    {"/cluster/status", "id name type | ip level local nodeid:n nodes:n online quorate version:n"},
    {"/cluster/tasks", "upid"},
    {"/nodes", "node status | cpu:p level maxcpu:n maxmem:b mem:b ssl_fingerprint uptime:d"},
    {"/nodes/{node}/apt", "id"},
    {"/nodes/{node}/apt/update",
     "Arch Description Origin Package Priority Section Title Version | NotifyStatus OldVersion"},
    {"/nodes/{node}/apt/versions",
     "Arch CurrentState Description Origin Package Priority Section Title Version | ManagerVersion "
     "NotifyStatus OldVersion RunningKernel"},
    {"/nodes/{node}/capabilities/qemu/cpu", "custom name vendor | abstract"},
    {"/nodes/{node}/capabilities/qemu/cpu-flags", "name | description supported-on"},
    {"/nodes/{node}/capabilities/qemu/machines", "id type version | changes"},
    {"/nodes/{node}/ceph/cfg/db", "can_update_at_runtime level mask name section value"},
    {"/nodes/{node}/ceph/fs", "data_pool metadata_pool name | data_pool_ids data_pools metadata_pool_id:n"},
    {"/nodes/{node}/ceph/log", "n:n t"},
    {"/nodes/{node}/ceph/mds",
     "name state | addr ceph_version ceph_version_short direxists fs_name host rank:n service "
     "standby_replay"},
    {"/nodes/{node}/ceph/mgr", "name state | addr ceph_version ceph_version_short direxists host service"},
    {"/nodes/{node}/ceph/mon",
     "name | addr ceph_version ceph_version_short direxists host quorum rank:n service state"},
    {"/nodes/{node}/ceph/pool",
     "crush_rule:n min_size:n pg_num:n pool:n pool_name size:n type | application_metadata "
     "autoscale_status bytes_used:b crush_rule_name percent_used:n pg_autoscale_mode pg_num_final:n "
     "pg_num_min:n target_size:n target_size_ratio:n"},
    {"/nodes/{node}/ceph/releases", "available is-default release unsupported version"},
    {"/nodes/{node}/ceph/rules", "name"},
    {"/nodes/{node}/certificates/info",
     "| filename fingerprint issuer notafter:t notbefore:t pem public-key-bits:n public-key-type san:y "
     "subject"},
    {"/nodes/{node}/disks/directory", "device options path type unitfile"},
    {"/nodes/{node}/disks/list",
     "devpath gpt mounted osdid:n osdid-list size:n | health model parent serial used vendor wwn"},
    {"/nodes/{node}/disks/lvmthin", "lv lv_size:n metadata_size:n metadata_used:n used:n vg"},
    {"/nodes/{node}/disks/zfs", "alloc:n dedup:n frag:n free:n health name size:n"},
    {"/nodes/{node}/firewall/log", "n:n t"},
    {"/nodes/{node}/firewall/rules",
     "action pos:n type | comment dest dport enable:n icmp-type iface ipversion:n log macro proto source "
     "sport"},
    {"/nodes/{node}/hardware", "type"},
    {"/nodes/{node}/hardware/pci",
     "class device id iommugroup:n vendor | device_name mdev subsystem_device subsystem_device_name "
     "subsystem_vendor subsystem_vendor_name vendor_name"},
    {"/nodes/{node}/hardware/pci/{pci-id-or-mapping}", "method"},
    {"/nodes/{node}/hardware/pci/{pci-id-or-mapping}/mdev", "available:n description type | name"},
    {"/nodes/{node}/hardware/usb",
     "busnum:n class:n devnum:n level:n port:n prodid speed vendid | manufacturer product serial usbpath"},
    {"/nodes/{node}/lxc",
     "status vmid:n | cpu:n cpus:n disk:b diskread:b diskwrite:b lock maxdisk:b maxmem:b maxswap:b mem:b "
     "name netin:b netout:b pressurecpusome:n pressureiofull:n pressureiosome:n pressurememoryfull:n "
     "pressurememorysome:n tags template uptime:d"},
    {"/nodes/{node}/lxc/{vmid}", "subdir"},
    {"/nodes/{node}/lxc/{vmid}/firewall/aliases", "cidr digest name | comment"},
    {"/nodes/{node}/lxc/{vmid}/firewall/ipset", "digest name | comment"},
    {"/nodes/{node}/lxc/{vmid}/firewall/ipset/{name}", "cidr digest | comment nomatch"},
    {"/nodes/{node}/lxc/{vmid}/firewall/log", "n:n t"},
    {"/nodes/{node}/lxc/{vmid}/firewall/refs", "name ref scope type | comment"},
    {"/nodes/{node}/lxc/{vmid}/firewall/rules",
     "action pos:n type | comment dest dport enable:n icmp-type iface ipversion:n log macro proto source "
     "sport"},
    {"/nodes/{node}/lxc/{vmid}/interfaces", "hardware-address hwaddr ip-addresses name | inet inet6"},
    {"/nodes/{node}/lxc/{vmid}/pending", "key | delete:n pending value"},
    {"/nodes/{node}/lxc/{vmid}/snapshot", "description name | parent snaptime:t"},
    {"/nodes/{node}/lxc/{vmid}/status", "subdir"},
    {"/nodes/{node}/lxc/{vmid}/status/current",
     "disk:b diskread:b diskwrite:b maxdisk:b maxmem:b maxswap:b mem:b netin:b netout:b uptime:d"},
    {"/nodes/{node}/network",
     "iface type | active address address6 autostart bond-primary bond_mode bond_xmit_hash_policy "
     "bridge-access:n bridge-arp-nd-suppress bridge-learning bridge-multicast-flood bridge-unicast-flood "
     "bridge_ports bridge_vids bridge_vlan_aware cidr cidr6 comments comments6 exists families gateway "
     "gateway6 link-type method method6 mtu:n netmask netmask6:n options options6 ovs_bonds ovs_bridge "
     "ovs_options ovs_ports ovs_tag:n priority:n slaves uplink-id vlan-id:n vlan-protocol vlan-raw-device "
     "vxlan-id:n vxlan-local-tunnelip vxlan-physdev vxlan-svcnodeip"},
    {"/nodes/{node}/qemu",
     "status vmid:n | cpu:n cpus:n diskread:b diskwrite:b lock maxdisk:b maxmem:b mem:b memhost:b name "
     "netin:b netout:b pid:n pressurecpufull:n pressurecpusome:n pressureiofull:n pressureiosome:n "
     "pressurememoryfull:n pressurememorysome:n qmpstatus running-machine running-qemu serial tags "
     "template uptime:d"},
    {"/nodes/{node}/qemu/{vmid}", "subdir"},
    {"/nodes/{node}/qemu/{vmid}/cloudinit", "key | delete:n pending value"},
    {"/nodes/{node}/qemu/{vmid}/firewall/aliases", "cidr digest name | comment"},
    {"/nodes/{node}/qemu/{vmid}/firewall/ipset", "digest name | comment"},
    {"/nodes/{node}/qemu/{vmid}/firewall/ipset/{name}", "cidr digest | comment nomatch"},
    {"/nodes/{node}/qemu/{vmid}/firewall/log", "n:n t"},
    {"/nodes/{node}/qemu/{vmid}/firewall/refs", "name ref scope type | comment"},
    {"/nodes/{node}/qemu/{vmid}/firewall/rules",
     "action pos:n type | comment dest dport enable:n icmp-type iface ipversion:n log macro proto source "
     "sport"},
    {"/nodes/{node}/qemu/{vmid}/pending", "key | delete:n pending value"},
    {"/nodes/{node}/qemu/{vmid}/snapshot", "description name | parent snaptime:t vmstate"},
    {"/nodes/{node}/qemu/{vmid}/status", "subdir"},
    {"/nodes/{node}/qemu/{vmid}/status/current",
     "diskread:b diskwrite:b maxdisk:b maxmem:b mem:b memhost:b netin:b netout:b uptime:d"},
    {"/nodes/{node}/query-url-metadata", "size:b"},
    {"/nodes/{node}/replication", "id"},
    {"/nodes/{node}/replication/{id}/log", "n:n t"},
    {"/nodes/{node}/scan", "method"},
    {"/nodes/{node}/scan/cifs", "description share"},
    {"/nodes/{node}/scan/iscsi", "portal target"},
    {"/nodes/{node}/scan/lvm", "vg"},
    {"/nodes/{node}/scan/lvmthin", "lv"},
    {"/nodes/{node}/scan/nfs", "options path"},
    {"/nodes/{node}/scan/pbs", "store | comment"},
    {"/nodes/{node}/scan/zfs", "pool"},
    {"/nodes/{node}/sdn/fabrics/{fabric}", "subdir"},
    {"/nodes/{node}/sdn/fabrics/{fabric}/interfaces", "name state type"},
    {"/nodes/{node}/sdn/fabrics/{fabric}/neighbors", "neighbor status uptime"},
    {"/nodes/{node}/sdn/fabrics/{fabric}/routes", "route via"},
    {"/nodes/{node}/sdn/vnets/{vnet}", "subdir"},
    {"/nodes/{node}/sdn/vnets/{vnet}/mac-vrf", "ip mac nexthop"},
    {"/nodes/{node}/sdn/zones", "status zone"},
    {"/nodes/{node}/sdn/zones/{zone}", "subdir"},
    {"/nodes/{node}/sdn/zones/{zone}/bridges", "name ports vlan_filtering"},
    {"/nodes/{node}/sdn/zones/{zone}/content", "vnet | status statusmsg"},
    {"/nodes/{node}/sdn/zones/{zone}/ip-vrf", "ip metric:n nexthops protocol"},
    {"/nodes/{node}/services", "active-state desc name service state unit-state"},
    {"/nodes/{node}/services/{service}", "subdir"},
    {"/nodes/{node}/storage",
     "content storage type | active avail:b enabled formats select_existing shared total:b used:b "
     "used_fraction:p"},
    {"/nodes/{node}/storage/{storage}", "subdir"},
    {"/nodes/{node}/storage/{storage}/content",
     "format volid | approximate-size:b ctime:n encrypted notes parent protected size:b used:b "
     "verification vmid:n"},
    {"/nodes/{node}/storage/{storage}/content/{volume}", "size:b used:b"},
    {"/nodes/{node}/storage/{storage}/file-restore/list", "filepath leaf text type | mtime:n size:n"},
    {"/nodes/{node}/storage/{storage}/prunebackups", "ctime:n mark type volid | vmid:n"},
    {"/nodes/{node}/storage/{storage}/status", "avail:b total:b used:b"},
    {"/nodes/{node}/syslog", "n:n t"},
    {"/nodes/{node}/tasks", "id node pid:n pstart:n starttime:t type upid user | endtime:t status"},
    {"/nodes/{node}/tasks/{upid}/log", "n:n t"},
    {"/nodes/{node}/time", "localtime:g time:t"},
    {"/pools", "poolid | comment members"},
    {"/storage", "storage"},
    {NULL, NULL},
};

const char *cli_columns_find(const struct atl_rpc *rpc)
{
    if (rpc->path == NULL || rpc->verb != ATL_GET)
        return NULL;
    const struct cli_columns *entry = cli_all_columns;
    while (entry->path != NULL && strcmp(entry->path, rpc->path) != 0)
        entry++;
    return entry->columns;
}
