// The paths that a permission can have, in words.
import { resourcesOf } from '../app/resources';
import type { Option } from '../core/choice';
import type { Resource } from '../core/resource';
import { t } from '../words/access';

const BRANCHES = [
    '/',
    '/vms',
    '/storage',
    '/nodes',
    '/pool',
    '/access',
    '/access/groups',
    '/mapping',
    '/sdn/zones/localnetwork',
] as const;

function optionOf({ type, vmid, name, node, pool }: Resource): Option {
    if (type === 'storage') return { value: `/storage/${name}`, label: t('storage', { name }) };
    if (type === 'node') return { value: `/nodes/${node}`, label: t('node', { name }) };
    if (type === 'pool') return { value: `/pool/${pool}`, label: t('pool', { name }) };
    return { value: `/vms/${vmid}`, label: t('guest', { name, vmid }) };
}

export function pathChoices(): Option[] {
    const things = ['pool', 'storage', 'node'].flatMap((type) => resourcesOf(type));
    const guests = resourcesOf('qemu', 'lxc').sort((a, b) => a.vmid - b.vmid);
    const all = [
        ...BRANCHES.map((value) => ({ value, label: t(value) })),
        ...[...things, ...guests].map(optionOf),
    ];
    return [...new Map(all.map((option) => [option.value, { ...option, detail: option.value }])).values()];
}
