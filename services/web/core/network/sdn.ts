// Reads the configuration of the software-defined network, with its pending changes.
import { formatProperty, parseProperty } from '../property';
import { isOn, splitList, toText, toValues, type Values } from '../schema';

export const BUILT_IN_IPAM = 'pve';

export const KINDS = [
    'zones',
    'vnets',
    'subnets',
    'controllers',
    'fabrics',
    'members',
    'prefixLists',
    'routeRules',
] as const;
export type Kind = (typeof KINDS)[number];

/** The entries as they will be after the next apply. A changed one has `state`: new, changed or deleted. */
export type Sdn = Record<Kind, Values[]>;

export interface Change {
    kind: Kind;
    name: string;
    state: string;
}

const NAMES: Record<Kind, string[]> = {
    zones: ['zone'],
    vnets: ['vnet'],
    subnets: ['vnet', 'cidr'],
    controllers: ['controller'],
    fabrics: ['id'],
    members: ['fabric_id', 'node_id'],
    prefixLists: ['id'],
    routeRules: ['route-map-id', 'order'],
};

const itemText = (item: unknown) =>
    item && typeof item === 'object' ? formatProperty(toValues(item), {}) : toText(item);

/** Converts an entry to the values of a form: the pending settings count, and a list has one item in each line. */
export function valuesOfEntry({ pending, ...applied }: Record<string, unknown>): Values {
    const waiting = Object.entries(pending ?? {}).map(([name, value]) => [
        name,
        value === 'deleted' ? '' : value,
    ]);
    const all = Object.entries({ ...applied, ...Object.fromEntries(waiting) });
    return Object.fromEntries(all.map(([name, value]) => [name, [value].flat().map(itemText).join('\n')]));
}

/** Returns the parts of each item of such a list. */
export function itemsOf(text = ''): Values[] {
    return text
        .split('\n')
        .filter(Boolean)
        .map((line) => parseProperty(line, {}));
}

export function nameOfEntry(kind: Kind, entry: Values): string {
    return NAMES[kind].map((key) => entry[key]).join(' ');
}

export function changesOf(sdn: Sdn): Change[] {
    return KINDS.flatMap((kind) =>
        sdn[kind]
            .filter(({ state }) => state)
            .map((entry) => ({ kind, name: nameOfEntry(kind, entry), state: entry.state })),
    );
}

/** Returns the entries that the next apply keeps. */
export function kept(entries: Values[]): Values[] {
    return entries.filter(({ state }) => state !== 'deleted');
}

export function routeMapNames(sdn: Sdn): string[] {
    return [...new Set(kept(sdn.routeRules).map((rule) => rule['route-map-id']))].sort();
}

export function hasNode(zone: Values, node: string): boolean {
    return !zone.nodes || splitList(zone.nodes).includes(node);
}

export function isTunnel(zone?: Values): boolean {
    return zone?.type === 'vxlan' || zone?.type === 'evpn';
}

/** Tells whether the nodes are the gateways of the zone's subnets. */
export function isRouted(zone: Values): boolean {
    return zone.type === 'simple' || zone.type === 'evpn' || isOn(zone['local-gateway']);
}

/** A zone with DHCP or DNS uses the built-in IPAM by default. */
export function ipamOf({ ipam, dhcp, dns, reversedns }: Values): string {
    return ipam || (dhcp || dns || reversedns ? BUILT_IN_IPAM : '');
}

const toAddress = (number: number) => [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join('.');

/** Returns the first address of an IPv4 network and the number of its addresses. */
function blockOf(cidr: string): { first: number; size: number } | undefined {
    const numbers = /^(\d+)\.(\d+)\.(\d+)\.(\d+)\/(\d+)$/.exec(cidr.trim())?.slice(1).map(Number);
    if (!numbers || numbers[4] > 32 || numbers.some((number) => number > 255)) return undefined;
    const size = 2 ** (32 - numbers[4]);
    const address = numbers.slice(0, 4).reduce((sum, number) => sum * 256 + number);
    return { first: address - (address % size), size };
}

/** Judges only IPv4. A single address always has its gateway outside, so it does not count. */
export function isOutsideNetwork(address: string, cidr: string): boolean {
    const [own, block] = [blockOf(`${address.trim()}/32`), blockOf(cidr)];
    if (!own || !block || block.size === 1) return false;
    return own.first < block.first || own.first >= block.first + block.size;
}

/** Proposes the first address as the gateway, and the upper half for DHCP. Only IPv4 gets a proposal. */
export function proposeAddresses(cidr: string): { gateway: string; range: string } | undefined {
    const block = blockOf(cidr);
    if (!block || block.size < 4) return undefined;
    const { first, size } = block;
    const range = `start-address=${toAddress(first + size / 2)},end-address=${toAddress(first + size - 2)}`;
    return { gateway: toAddress(first + 1), range };
}

/** Returns a private network that overlaps none of the given ones, or ''. */
export function freeNetwork(used: string[]): string {
    const blocks = used.flatMap((cidr) => blockOf(cidr) ?? []);
    const isFree = (cidr: string) => {
        const own = blockOf(cidr)!;
        return blocks.every(({ first, size }) => first + size <= own.first || own.first + own.size <= first);
    };
    const candidates = Array.from({ length: 200 }, (_, index) => index + 20);
    return (
        [...candidates.map((n) => `10.${n}.0.0/24`), ...candidates.map((n) => `172.20.${n}.0/24`)].find(
            isFree,
        ) ?? ''
    );
}

/** Returns the first address of an IPv4 network that is not in use, or ''. */
export function freeAddress(cidr: string, used: string[]): string {
    const { first = 0, size = 0 } = blockOf(cidr) ?? {};
    for (let offset = 1; offset < size - 1; offset++) {
        if (!used.includes(toAddress(first + offset))) return toAddress(first + offset);
    }
    return '';
}
