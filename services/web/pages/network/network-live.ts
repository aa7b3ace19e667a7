// Reads what the drawing of the network shows of the nodes and their guests.
import { useRef } from 'preact/hooks';
import { call } from '../../app/api';
import { requestGuest } from '../../app/guest-calls';
import { revisionOfGuest } from '../../app/live';
import { resourcesOf } from '../../app/resources';
import { may } from '../../app/rights';
import { useLoad } from '../../app/use-api';
import { runEach } from '../../core/bulk';
import type { Guest, Resource } from '../../core/resource';
import { toValues, type Values } from '../../core/schema';
import { plugsOf, type NodeFacts, type Plug } from '../../core/network/topology';
import { useFresh, type Row } from '../../forms/data';
import { readInterfaces } from './network-data';
import { LIVE_MS } from './network-state';

/** Each guest costs a request. */
const GUESTS_MAX = 200;
const CALLS_AT_ONCE = 4;
/** Events announce the changes of guests, but they can be lost. */
const GUESTS_MS = 60_000;

export interface LiveNode extends NodeFacts {
    zones: Values[];
    /** Why the node has no facts. */
    error?: unknown;
}

async function readNode({ node, status }: Resource, address?: string): Promise<LiveNode> {
    if (status !== 'online') return { node, interfaces: [], zones: [] };
    try {
        const [interfaces, zones] = await Promise.all([
            readInterfaces(node),
            call('GET /nodes/{node}/sdn/zones', { node }),
        ]);
        return { node, address, interfaces, zones: zones.map(toValues) };
    } catch (error) {
        return { node, interfaces: [], zones: [], error };
    }
}

/** Only a user who may audit the cluster learns the addresses of its nodes. */
async function readNodes(nodes: Resource[]): Promise<LiveNode[]> {
    const members = may('GET /cluster/status') ? await call('GET /cluster/status', {}) : [];
    const addressOf = (node: string) =>
        members.find(({ type, name }) => type === 'node' && name === node)?.ip;
    return Promise.all(nodes.map((resource) => readNode(resource, addressOf(resource.node))));
}

export function useLiveNodes(nodes: Resource[]) {
    return useFresh(
        nodes.map(({ node, status }) => `${node} ${status}`).join(),
        () => readNodes(nodes),
        LIVE_MS,
    );
}

type PlugCache = Map<number, { stamp: string; atMs: number; plugs: Promise<Plug[]> }>;

const stampOf = ({ vmid, node }: Guest) => `${vmid} ${node} ${revisionOfGuest(vmid)}`;

function plugsOfGuest(cache: PlugCache, guest: Guest): Promise<Plug[]> {
    const stamp = stampOf(guest);
    const known = cache.get(guest.vmid);
    if (known?.stamp === stamp && Date.now() - known.atMs < GUESTS_MS) return known.plugs;
    const plugs = requestGuest<Row>(guest, 'GET', '/config', { current: 1 }).then((config) =>
        plugsOf(guest.vmid, guest.node, toValues(config)),
    );
    cache.set(guest.vmid, { stamp, atMs: Date.now(), plugs });
    return plugs;
}

async function readPlugs(cache: PlugCache, guests: Guest[]): Promise<{ plugs: Plug[]; failed: number }> {
    const plugs: Plug[] = [];
    const failures = await runEach(guests, CALLS_AT_ONCE, async (guest) =>
        plugs.push(...(await plugsOfGuest(cache, guest))),
    );
    return { plugs: plugs.sort((a, b) => a.vmid - b.vmid), failed: failures.length };
}

/** Returns the interfaces of the nodes' guests, and the number of guests that are left out. Running guests come first. */
export function usePlugs(nodes: string[]): { plugs: Plug[]; missing: number } {
    const all = (resourcesOf('qemu', 'lxc') as Guest[]).filter(
        ({ node, template }) => nodes.includes(node) && !template,
    );
    const byState = (a: Guest, b: Guest) =>
        Number(b.status === 'running') - Number(a.status === 'running') || a.vmid - b.vmid;
    const guests = all.sort(byState).slice(0, GUESTS_MAX);
    const cache = useRef<PlugCache>(new Map()).current;
    const { data } = useLoad(guests.map(stampOf).sort().join(), () => readPlugs(cache, guests), GUESTS_MS);
    const last = useRef(data); // stays while the guests of a new key are on their way
    last.current = data ?? last.current;
    return {
        plugs: last.current?.plugs ?? [],
        missing: all.length - guests.length + (last.current?.failed ?? 0),
    };
}
