// The forms of a firewall rule, with pickers for services, addresses and security groups.
import { call } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import type { Result } from '../../app/methods';
import type { Option } from '../../core/choice';
import { isIcmp } from '../../core/network/firewall';
import { splitList, type Values } from '../../core/schema';
import { useFresh } from '../../forms/data';
import type { FormSpec } from '../../forms/use-form';
import { t } from '../../texts/firewall';
import { ruleTexts } from '../../texts/firewall-inputs';
import { CLUSTER, keyOf, read, seesCluster, type Scope, type Status } from './firewall-scope';

export interface Pickers {
    macros: Option[];
    addresses: Option[];
    groups: Option[];
    interfaces: string[];
}

export const PROTOCOLS = ['tcp', 'udp', 'icmp', 'icmpv6', 'sctp', 'gre', 'esp'].map((value) => ({
    value,
    label: value.toUpperCase(),
}));
const ICMP_TYPES = ['echo-request', 'echo-reply', 'destination-unreachable', 'time-exceeded'];
const DIRECTIONS = {
    cluster: ['in', 'out', 'forward'],
    node: ['in', 'out', 'forward'],
    guest: ['in', 'out'],
    vnet: ['forward'],
};
const REQUIRED = { type: 'string', required: true } as const;

/** Returns the aliases and sets that a scope can use. Nodes and vnets use those of the cluster. */
export async function readRefs(scope: Scope, filter: Values = {}): Promise<Option[]> {
    if (scope.kind !== 'guest' && !seesCluster()) return [];
    const owner = scope.kind === 'guest' ? scope : CLUSTER;
    const refs = await read<Result<'GET /cluster/firewall/refs'>>(owner, 'refs', filter);
    return refs.map(({ name, type = '', scope: from, comment }) => {
        const ref = `${type === 'ipset' ? '+' : ''}${from}/${name}`;
        const kind = from === 'pool' ? t('poolSet') : t.known(type);
        return { value: ref, label: ref, detail: [kind, comment].filter(Boolean).join(' · ') };
    });
}

function tagSets(): Option[] {
    const tags = new Set(resourcesOf('qemu', 'lxc').flatMap((guest) => splitList(guest.tags ?? '')));
    return [...tags]
        .sort()
        .map((tag) => ({ value: `+tag/${tag}`, label: `+tag/${tag}`, detail: t('tagSet') }));
}

async function readInterfaces(scope: Scope): Promise<string[]> {
    if (scope.kind === 'guest')
        return ((await read<Status>(scope, 'status')).interfaces ?? []).map(({ name = '' }) => name);
    if (scope.kind !== 'node') return [];
    const links = await call('GET /nodes/{node}/network', { node: scope.params.node });
    return links.map(({ iface = '' }) => iface).sort();
}

async function readPickers(scope: Scope): Promise<Pickers> {
    const [macros, refs, groups, interfaces] = await Promise.all([
        call('GET /cluster/firewall/macros', {}),
        readRefs(scope),
        call('GET /cluster/firewall/groups', {}),
        readInterfaces(scope).catch(() => []), // the input takes any name
    ]);
    return {
        macros: macros.map(({ macro = '', descr }) => ({ value: macro, label: macro, detail: descr })),
        addresses: [...refs, ...tagSets()],
        groups: groups.map(({ group = '', comment }) => ({ value: group, label: group, detail: comment })),
        interfaces,
    };
}

export function usePickers(scope: Scope) {
    return useFresh(keyOf(scope, 'pickers'), () => readPickers(scope), 0);
}

/** `hasInterface` is false for the rules of a group or a vnet. */
export function ruleForm(scope: Scope, pickers: Pickers, hasInterface: boolean): Partial<FormSpec> {
    const { macros, addresses, interfaces } = pickers;
    const inWords = (values: string[]) => values.map((value) => ({ value, label: t.known(value) }));
    return {
        ...ruleTexts(),
        first: ['action', 'type', 'macro', 'proto', 'dport', 'icmp-type', 'source', 'dest', 'comment'],
        extra: { type: REQUIRED, action: REQUIRED, enable: { type: 'boolean' } },
        choices: {
            type: inWords(DIRECTIONS[scope.kind]),
            action: inWords(['ACCEPT', 'DROP', 'REJECT']),
            macro: macros,
        },
        suggestions: {
            source: addresses,
            dest: addresses,
            proto: PROTOCOLS,
            iface: interfaces,
            'icmp-type': ICMP_TYPES,
        },
        effective: Object.fromEntries(
            ['source', 'dest', 'proto', 'dport', 'sport', 'iface', 'icmp-type'].map((name) => [
                name,
                t('any'),
            ]),
        ),
        absent: ({ macro, proto }) => [
            ...(macro ? ['proto'] : []),
            ...(macro || isIcmp(proto) ? ['dport'] : []),
            ...(!macro && isIcmp(proto) ? ['sport'] : []),
            ...(macro || !isIcmp(proto) ? ['icmp-type'] : []),
            ...(hasInterface ? [] : ['iface']),
        ],
        notes: ({ macro, proto, dport, sport }, set) => [
            Boolean(dport || sport) &&
                !proto &&
                !macro && {
                    text: t('portNeedsProtocol'),
                    cure: { label: t('useTcp'), run: () => set('proto', 'tcp') },
                    blocks: true,
                },
        ],
    };
}

export function newRule(scope: Scope): Values {
    return { type: DIRECTIONS[scope.kind][0], action: 'ACCEPT', enable: '1' };
}

/** The form of a rule that inserts a security group. */
export function groupRuleForm(scope: Scope, { groups, interfaces }: Pickers): Partial<FormSpec> {
    const { labels, help } = ruleTexts();
    const cure = { label: t('newGroup'), href: CLUSTER.href('groups', { add: '1' }) };
    return {
        labels: { ...labels, action: t('group') },
        help,
        only: ['action', ...(scope.kind === 'vnet' ? [] : ['iface']), 'comment', 'enable'],
        extra: { action: REQUIRED, enable: { type: 'boolean' } },
        choices: { action: groups },
        suggestions: { iface: interfaces },
        effective: { iface: t('any') },
        notes: () => [
            groups.length === 0 && {
                text: t('needsGroup'),
                cure: seesCluster() ? cure : undefined,
                blocks: true,
            },
        ],
    };
}
