// Arranges the drawing of the network: a column for each node, and a rail for each bridge and vnet.
import { compareNames } from '../filter';
import { isBridge, portsOf } from './interfaces';
import { parseProperty } from '../property';
import { splitList, type Values } from '../schema';
import { hasNode, isTunnel, itemsOf, type Sdn } from './sdn';

type Drawn = Pick<Sdn, 'zones' | 'vnets' | 'subnets' | 'controllers' | 'fabrics' | 'members'>;

/** One network interface of a guest. */
export interface Plug {
    vmid: number;
    guest?: string;
    node: string;
    name: string;
    bridge: string;
    tag?: string;
}

export interface NodeFacts {
    node: string;
    /** Its address in the cluster. */
    address?: string;
    interfaces: Values[];
}

/** The place where a rail crosses a node that has it. */
export interface Stop {
    /** The bridge of the node; a vnet has none. */
    bridge?: Values;
    uplinks: Values[];
    plugs: Plug[];
}

export interface Rail {
    name: string;
    /** A bridge of the nodes has none. */
    vnet?: Values;
    subnets: Values[];
    /** One for each node. */
    stops: (Stop | undefined)[];
}

export interface Band {
    /** The band of the nodes' bridges has none. */
    zone?: Values;
    /** For each node, the interfaces that carry the traffic of the zone. */
    carriers: Values[][];
    rails: Rail[];
}

export function plugsOf(vmid: number, node: string, config: Values): Plug[] {
    return Object.keys(config)
        .filter((name) => /^net\d+$/.test(name))
        .flatMap((name) => {
            const { bridge, tag } = parseProperty(config[name], {});
            return bridge ? { vmid, guest: config.name ?? config.hostname, node, name, bridge, tag } : [];
        });
}

/** Returns a function that finds the items with a key. */
function indexBy<T>(items: T[], keyOf: (item: T) => string): (key: string) => T[] {
    const groups = new Map<string, T[]>();
    for (const item of items) {
        const key = keyOf(item);
        if (!groups.get(key)?.push(item)) groups.set(key, [item]);
    }
    return (key) => groups.get(key) ?? [];
}

function uplinksOf(interfaces: Values[], bridge: Values): Values[] {
    return portsOf(bridge)
        .map((iface) => interfaces.find((entry) => entry.iface === iface) ?? { iface })
        .filter(({ type }) => type !== 'OVSIntPort');
}

/** A tunnel leaves through the node's interfaces in a fabric, or through the one with its address among the peers. */
function carriersOf(sdn: Drawn, zone: Values, { node, address, interfaces }: NodeFacts): Values[] {
    if (!hasNode(zone, node)) return [];
    if (!isTunnel(zone)) {
        const bridge = interfaces.find(({ iface }) => iface === zone.bridge);
        return bridge ? uplinksOf(interfaces, bridge) : [];
    }
    const source =
        zone.type === 'evpn'
            ? sdn.controllers.find(({ controller }) => controller === zone.controller)
            : zone;
    const isEncrypted = sdn.fabrics.some(
        ({ id, protocol }) => id === source?.fabric && protocol === 'wireguard',
    );
    if (source?.fabric && !isEncrypted) {
        const member = sdn.members.find(
            (other) => other.fabric_id === source.fabric && other.node_id === node,
        );
        const names = itemsOf(member?.interfaces).map(({ name }) => name);
        return interfaces.filter(({ iface }) => names.includes(iface));
    }
    const peers = source ? splitList(source.peers || address || '') : [];
    return interfaces.filter(({ cidr, cidr6 }) =>
        [cidr, cidr6].some((own) => peers.includes(own?.split('/')[0])),
    );
}

function bridgeRails(nodes: NodeFacts[], plugsAt: (node: string, bridge: string) => Plug[]): Rail[] {
    const names = new Set(
        nodes.flatMap(({ interfaces }) => interfaces.filter(isBridge).map(({ iface }) => iface)),
    );
    const stopAt = ({ node, interfaces }: NodeFacts, name: string): Stop | undefined => {
        const bridge = interfaces.find(({ iface }) => iface === name);
        return bridge && { bridge, uplinks: uplinksOf(interfaces, bridge), plugs: plugsAt(node, name) };
    };
    return [...names]
        .sort(compareNames)
        .map((name) => ({ name, subnets: [], stops: nodes.map((facts) => stopAt(facts, name)) }));
}

export function bandsOf(sdn: Drawn, nodes: NodeFacts[], plugs: Plug[]): Band[] {
    const plugsByPlace = indexBy(plugs, ({ node, bridge }) => `${node} ${bridge}`);
    const plugsAt = (node: string, bridge: string) => plugsByPlace(`${node} ${bridge}`);
    const subnetsOf = indexBy(sdn.subnets, ({ vnet }) => vnet);
    const vnetsOf = indexBy(sdn.vnets, ({ zone }) => zone);
    const zonesNamed = indexBy(sdn.zones, ({ zone }) => zone);
    const railOf = (zone: Values, vnet: Values): Rail => ({
        name: vnet.vnet,
        vnet,
        subnets: subnetsOf(vnet.vnet),
        stops: nodes.map(({ node }) =>
            hasNode(zone, node) ? { uplinks: [], plugs: plugsAt(node, vnet.vnet) } : undefined,
        ),
    });
    // A user may see a vnet without its zone.
    const names = new Set([...sdn.zones, ...sdn.vnets].map(({ zone }) => zone));
    const zones = [...names].sort(compareNames).map((name) => zonesNamed(name)[0] ?? { zone: name });
    const bridges = bridgeRails(nodes, plugsAt);
    return [
        ...(bridges.length > 0 ? [{ carriers: [], rails: bridges }] : []),
        ...zones.map((zone) => ({
            zone,
            carriers: nodes.map((facts) => carriersOf(sdn, zone, facts)),
            rails: vnetsOf(zone.zone)
                .sort((a, b) => compareNames(a.vnet, b.vnet))
                .map((vnet) => railOf(zone, vnet)),
        })),
    ];
}

/** Keeps the rails with the text in a name, an address or a guest, and of those the first `limit`. */
export function narrowBands(bands: Band[], text: string, limit: number): { shown: Band[]; left: number } {
    const has = (...texts: (string | undefined)[]) =>
        texts.some((own) => own?.toLowerCase().includes(text.toLowerCase()));
    const fits = ({ name, vnet, subnets, stops }: Rail) =>
        has(name, vnet?.zone, vnet?.alias, ...subnets.map(({ cidr }) => cidr)) ||
        stops.some((stop) => stop?.plugs.some(({ guest, vmid }) => has(guest) || String(vmid) === text));
    const found = bands.flatMap(({ rails }) => rails.filter(fits));
    const chosen = new Set(found.slice(0, limit));
    const shown = bands.flatMap(({ zone, carriers, rails }) => {
        const own = rails.filter((rail) => chosen.has(rail));
        return own.length > 0 || (rails.length === 0 && has(zone?.zone))
            ? { zone, carriers, rails: own }
            : [];
    });
    return { shown, left: found.length - chosen.size };
}
