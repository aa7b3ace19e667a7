// The form for a bridge, bond, VLAN or other interface of a node.
import { ofOtherTypes } from '../../core/form-layout';
import { freeName, freePorts, portsOf } from '../../core/network/interfaces';
import { isOn, splitList, type Values } from '../../core/schema';
import { Input, type InputProps } from '../../forms/input';
import type { FormSpec } from '../../forms/use-form';
import { interfaceTexts, t } from '../../texts/host-network';

const TYPES = ['bridge', 'bond', 'vlan', 'OVSBridge', 'OVSBond', 'OVSIntPort'] as const;
const OF_OVS_PORT = ['ovs_bridge', 'ovs_tag', 'ovs_options'];
const SETTINGS = {
    bridge: ['bridge_ports', 'bridge_vlan_aware', 'bridge_vids'],
    bond: ['slaves', 'bond_mode', 'bond-primary', 'bond_xmit_hash_policy'],
    vlan: ['vlan-raw-device', 'vlan-id'],
    OVSBridge: ['ovs_ports', 'ovs_options'],
    OVSBond: ['ovs_bonds', 'bond_mode', ...OF_OVS_PORT],
    OVSIntPort: OF_OVS_PORT,
    OVSPort: OF_OVS_PORT,
};
const PORT_LISTS = ['bridge_ports', 'slaves', 'ovs_ports', 'ovs_bonds'];
const LINUX_MODES = [
    'active-backup',
    '802.3ad',
    'balance-xor',
    'balance-rr',
    'balance-tlb',
    'balance-alb',
    'broadcast',
];
const OVS_MODES = ['active-backup', 'balance-slb', 'lacp-balance-slb', 'lacp-balance-tcp'];
const STEMS: Record<string, string> = {
    bridge: 'vmbr',
    OVSBridge: 'vmbr',
    bond: 'bond',
    OVSBond: 'bond',
    OVSIntPort: 'int',
};
// prettier-ignore
const FIRST = ['type', 'vlan-raw-device', 'vlan-id', 'iface', 'ovs_bridge', ...PORT_LISTS, 'bridge_vlan_aware', 'bond_mode',
    'ovs_tag', 'method', 'cidr', 'gateway', 'comments'];

function propose(all: Values[], edits: Values): Values {
    const { type = 'bridge', 'vlan-id': tag, 'vlan-raw-device': parent } = edits;
    const vlanName = parent && tag ? `${parent}.${tag}` : '';
    return {
        type,
        iface: type === 'vlan' ? vlanName : freeName(all, STEMS[type]),
        autostart: '1',
        method: 'manual',
        bond_mode: 'active-backup',
        ovs_bridge: all.find((entry) => entry.type === 'OVSBridge')?.iface ?? '',
    };
}

function absentOf(values: Values): string[] {
    const { type, method, method6, bond_mode: mode } = values;
    const unless = (applies: boolean, ...names: string[]) => (applies ? [] : names);
    return [
        ...ofOtherTypes(SETTINGS, type),
        ...unless(type !== 'OVSBond' && type !== 'OVSPort', 'method', 'method6'),
        ...unless(method === 'static', 'cidr', 'gateway'),
        ...unless(method6 === 'static', 'cidr6', 'gateway6'),
        ...unless(isOn(values.bridge_vlan_aware), 'bridge_vids'),
        ...unless(mode === 'active-backup', 'bond-primary'),
        ...unless(mode === '802.3ad' || mode === 'balance-xor', 'bond_xmit_hash_policy'),
    ];
}

function choicesOf(all: Values[], values: Values, own = '') {
    const names = (entries: Values[]) => entries.map(({ iface }) => iface).sort();
    const free = (...types: string[]) => names(freePorts(all, types, own));
    const methods = (...kinds: string[]) => kinds.map((value) => ({ value, label: t.known(value) }));
    return {
        type: [...TYPES],
        bridge_ports: free('eth', 'bond', 'vlan'),
        slaves: free('eth'),
        ovs_ports: free('eth', 'bond', 'OVSPort', 'OVSBond', 'OVSIntPort'),
        ovs_bonds: free('eth'),
        ovs_bridge: names(all.filter(({ type }) => type === 'OVSBridge')),
        'vlan-raw-device': names(all.filter(({ type }) => ['eth', 'bond', 'bridge'].includes(type))),
        'bond-primary': splitList(values.slaves ?? ''),
        bond_mode: values.type === 'OVSBond' ? OVS_MODES : LINUX_MODES,
        method: methods('manual', 'static', 'dhcp'),
        method6: methods('static', 'auto', 'dhcp', 'manual'),
    };
}

function notesOf(all: Values[], values: Values, set: (name: string, value: string) => void, own?: string) {
    const ports = values.type === 'vlan' ? [] : portsOf(values);
    const addressed = all.find(
        ({ iface, type, cidr, method }) =>
            ports.includes(iface) && type !== 'OVSIntPort' && (cidr || method === 'dhcp'),
    );
    const router = all.find(({ iface, gateway }) => iface !== own && gateway);
    const lacksBridge = ['OVSBond', 'OVSIntPort'].includes(values.type) && !values.ovs_bridge;
    return [
        addressed && { text: t('portHasAddress', addressed), blocks: true },
        Boolean(values.gateway) &&
            router && {
                text: t('secondGateway', router),
                cure: { label: t('noGateway'), run: () => set('gateway', '') },
                blocks: true,
            },
        lacksBridge && {
            text: t('needsOvsBridge'),
            cure: own ? undefined : { label: t('newOvsBridge'), run: () => set('type', 'OVSBridge') },
            blocks: true,
        },
        /802\.3ad|^lacp/.test(values.bond_mode ?? '') && { text: t('needsLacp'), tone: 'info' as const },
    ];
}

/** Without a free interface there is nothing to tick, so the input takes names. */
function Ports(input: InputProps) {
    const hasChoices = Boolean(input.choices?.length);
    return (
        <Input
            {...input}
            value={input.value === 'none' ? '' : input.value}
            help={hasChoices ? input.help : t('noFreePorts')}
        />
    );
}

/** `all` are the interfaces of the node, and `entry` is the one to edit. */
export function interfaceForm(all: Values[], entry?: Values): Partial<FormSpec> {
    // The file separates ports by spaces.
    const withSpaces = (values: Values) =>
        PORT_LISTS.filter((name) => name in values).map((name) => [name, splitList(values[name]).join(' ')]);
    return {
        ...interfaceTexts(),
        first: FIRST,
        hide: ['address', 'netmask', 'address6', 'netmask6', 'comments6'],
        initial: entry ? undefined : (edits) => propose(all, edits),
        extra: { method: { type: 'string', required: true } },
        absent: absentOf,
        choices: (values) => choicesOf(all, values, entry?.iface),
        effective: { mtu: '1500', bridge_vids: '2-4094', method6: t('manual') },
        controls: {
            type: (input) => <Input {...input} help={t.known(`${input.value}About`)} />,
            ...Object.fromEntries(PORT_LISTS.map((name) => [name, Ports])),
        },
        notes: (values, set) => notesOf(all, values, set, entry?.iface),
        toRequest: (values) => ({ ...values, ...Object.fromEntries(withSpaces(values)) }),
    };
}
