// The paths that a permission can have, in words.
import { call } from '../../app/api';
import { poolTitle, resourcesOf } from '../../app/resources';
import { isLocal } from '../../app/site';
import { hasSites, othersOf, sites } from '../../app/sites';
import { useCall, useLoad } from '../../app/use-api';
import { LOCAL_ZONE, readAppliedVnets } from '../../app/vnets';
import type { Option } from '../../core/choice';
import type { Resource } from '../../core/resource';
import { t } from '../../texts/access';
import { t as common } from '../../texts/common';
import { language } from '../../words/words';

const BRANCHES = [
    '/',
    '/vms',
    '/storage',
    '/nodes',
    '/pool',
    '/fleets',
    '/access',
    '/access/groups',
    '/mapping',
    '/sdn',
    '/sdn/zones',
    '/sdn/zones/localnetwork',
] as const;

function optionOf({ site, type, vmid, name, node, pool }: Resource): Option {
    if (type === 'storage') return { value: `/storage/${name}`, label: t('storage', { name }) };
    if (type === 'node') return { value: `/nodes/${node}`, label: t('node', { name }) };
    if (type === 'pool')
        return { value: `/pool/${pool}`, label: t('pool', { name: site ? pool : poolTitle(pool) }) };
    return { value: `/vms/${vmid}`, label: t('guest', { name, vmid }) };
}

function sitePaths(): Option[] {
    if (!isLocal || !hasSites.value) return [];
    const below = (site: string, { value, label }: Option) => ({
        value: `/sites/${site}${value}`,
        label: `${common('siteNamed', { site })} › ${label}`,
    });
    return [
        { value: '/sites', label: t('/sites') },
        ...sites.value.flatMap(({ site }) => [
            below(site, { value: '', label: t('/') }),
            below(site, { value: '/vms', label: t('/vms') }),
        ]),
        ...othersOf('pool', 'storage', 'node', 'qemu', 'lxc').map((one) => below(one.site!, optionOf(one))),
    ];
}

async function readNetworkPaths(node?: string): Promise<Option[]> {
    const [zones, vnets, bridges] = await Promise.all([
        call('GET /cluster/sdn/zones', {}).catch(() => []),
        readAppliedVnets(),
        node ? call('GET /nodes/{node}/network', { node, type: 'any_local_bridge' }).catch(() => []) : [],
    ]);
    return [
        ...bridges.map(({ iface = '' }) => ({
            value: `/sdn/zones/${LOCAL_ZONE}/${iface}`,
            label: t('bridge', { name: iface }),
        })),
        ...zones.map(({ zone = '' }) => ({ value: `/sdn/zones/${zone}`, label: t('zone', { name: zone }) })),
        ...vnets.map(({ zone, vnet = '', alias }) => ({
            value: `/sdn/zones/${zone}/${vnet}`,
            label: t('vnet', { name: alias ? `${vnet} (${alias})` : vnet }),
        })),
    ];
}

export function usePathChoices(): Option[] {
    const node = resourcesOf('node').find(({ status }) => status === 'online')?.node;
    const networks = useLoad(`${node} ${language.value}`, () => readNetworkPaths(node)).data ?? [];
    const fleets = useCall('GET /cluster/fleets', {}).data ?? [];
    const things = ['pool', 'storage', 'node'].flatMap((type) => resourcesOf(type));
    const guests = resourcesOf('qemu', 'lxc').sort((a, b) => a.vmid - b.vmid);
    const all = [
        ...BRANCHES.map((value) => ({ value, label: t(value) })),
        ...things.map(optionOf),
        ...fleets.map(({ fleet = '' }) => ({
            value: `/fleets/${fleet}`,
            label: t('fleet', { name: fleet }),
        })),
        ...networks,
        ...guests.map(optionOf),
        ...sitePaths(),
    ];
    return [...new Map(all.map((option) => [option.value, { ...option, detail: option.value }])).values()];
}
