// The entry "Changes" in the menu of a row, for the collections whose objects are in the record.
import { lacks } from '../app/rights';
import { isAtollAt } from '../app/sites';
import { toText } from '../core/schema';
import type { Method } from '../gen/api';
import { lazy } from '../ui/lazy';
import { t } from '../texts/places';
import type { Row } from './data';
import type { RowAction, SectionProps } from './section';

const ChangeList = lazy(async () => ({
    default: (await import('../pages/activity/changes-list')).ChangeList,
}));

/** For the path of a collection, its objects. A name in braces is a field of the row or a parameter of the path. */
const OBJECTS: Record<string, string> = {
    '/storage': 'storage/{storage}',
    '/sites': 'site/{site}',
    '/cluster/recovery': 'recovery-plan/{plan}',
    '/cluster/fleets': 'fleet/{fleet}',
    '/cluster/kubernetes': 'kubernetes/{name}',
    '/pools': 'pool/{poolid}',
    '/access/users': 'user/{userid}',
    '/access/users/{userid}/token': 'token/{userid}!{tokenid}',
    '/access/groups': 'group/{groupid}',
    '/access/roles': 'role/{roleid}',
    '/access/domains': 'realm/{realm}',
    '/cluster/backup': 'job/{id}',
    '/cluster/jobs/restore-test': 'job/{id}',
    '/cluster/jobs/realm-sync': 'job/{id}',
    '/cluster/replication': 'replication/{id}',
    '/cluster/ha/resources': 'ha-resource/{sid}',
    '/cluster/ha/rules': 'ha-rule/{rule}',
    '/cluster/ha/groups': 'ha-group/{group}',
    '/cluster/ha/fencing': 'fence-device/{node}',
    '/cluster/notifications/targets': 'notification/{name}',
    '/cluster/notifications/matchers': 'notification/{name}',
    '/cluster/metrics/server': 'metric-server/{id}',
    '/cluster/image-sources': 'image-source/{id}',
    '/cluster/acme/plugins': 'acme-plugin/{plugin}',
    '/cluster/mapping/pci': 'pci-mapping/{id}',
    '/cluster/mapping/usb': 'usb-mapping/{id}',
    '/cluster/mapping/dir': 'dir-mapping/{id}',
    '/cluster/qemu/custom-cpu-models': 'cpu-model/{cputype}',
    '/cluster/sdn/zones': 'zone/{zone}',
    '/cluster/sdn/vnets': 'vnet/{vnet}',
    '/cluster/sdn/vnets/{vnet}/subnets': 'subnet/{subnet}',
    '/cluster/sdn/controllers': 'controller/{controller}',
    '/cluster/sdn/ipams': 'ipam/{ipam}',
    '/cluster/sdn/dns': 'dns/{dns}',
    '/cluster/sdn/fabrics/fabric': 'fabric/{id}',
    '/cluster/sdn/fabrics/node/{fabric_id}': 'fabric/{fabric_id}_{node_id}',
    '/cluster/sdn/prefix-lists': 'prefix-list/{id}',
    '/cluster/sdn/route-maps/entries': 'route-map/{route-map-id}_{order}',
    '/cluster/firewall/aliases': 'alias/{name}',
    '/cluster/firewall/ipset': 'ipset/{name}',
    '/cluster/firewall/groups': 'security-group/{group}',
};

/** The same for lists of firewall rules, which are parts of their owners. */
const RULE_OWNERS: Record<string, string> = {
    '/cluster/firewall/rules': 'firewall/cluster',
    '/cluster/firewall/groups/{group}': 'security-group/{group}',
    '/cluster/sdn/vnets/{vnet}/firewall/rules': 'vnet/{vnet}',
    '/nodes/{node}/firewall/rules': 'node/{node}',
    '/nodes/{node}/qemu/{vmid}/firewall/rules': 'guest/{vmid}',
    '/nodes/{node}/lxc/{vmid}/firewall/rules': 'guest/{vmid}',
};

/** The record has names as the files have them: the firewall ignores case, and HA and CPU models drop a prefix. */
function objectOf(pattern: string, values: Row): string {
    const object = pattern.replace(/\{(.+?)\}/g, (_, name: string) => toText(values[name]));
    if (/^(alias|ipset|security-group)\//.test(object)) return object.toLowerCase();
    return object.replace(/^(ha-resource\/)\w+:/, '$1').replace(/^(cpu-model\/)custom-/, '$1');
}

export function changesAction({ api, params }: SectionProps): RowAction[] {
    const pattern = OBJECTS[api] ?? RULE_OWNERS[api];
    if (!pattern || !isAtollAt() || (api === '/pools' && params)) return []; // the rows of one pool are its members
    const view = (row: Row) => (
        <ChangeList
            object={objectOf(pattern, { ...row, ...params })}
            rule={api in RULE_OWNERS ? toText(row.id) : undefined}
        />
    );
    // The list of users shows their tokens to more people than the record does.
    const refusal = (row: Row) =>
        pattern.startsWith('token/') ? lacks(`GET ${api}` as Method, { ...row, ...params }) : undefined;
    return [{ name: 'changes', icon: 'history', label: t('changes'), view, refusal }];
}
