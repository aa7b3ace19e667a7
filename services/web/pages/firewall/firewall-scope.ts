// The owners of firewall rules: the cluster, a node, a guest or a vnet. The shared views take one as their scope.
import { request } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import { lacks, may } from '../../app/rights';
import type { Result } from '../../app/methods';
import { sumCounters, type Counter } from '../../core/network/firewall';
import type { Guest } from '../../core/resource';
import type { Values } from '../../core/schema';
import type { Method } from '../../gen/api';

export type Status = Result<'GET /nodes/{node}/firewall/status'>;

export interface Scope {
    kind: 'cluster' | 'node' | 'guest' | 'vnet';
    /** The path of its methods, and the parameters in that path. */
    api: string;
    params: Record<string, string | number>;
    /** What the permissions of its methods depend on beyond the parameters. */
    facts?: Values;
    /** Returns the address of one of its views. */
    href: (part: string, query?: Values) => string;
}

export interface ScopeProps {
    scope: Scope;
}

const address = (path: string, query: Values = {}) =>
    `${path}?${new URLSearchParams(query)}`.replace(/\?$/, '');

export const CLUSTER: Scope = {
    kind: 'cluster',
    api: '/cluster/firewall',
    params: {},
    href: (part, query) => address(`/firewall/${part}`, query),
};

export function nodeScope(node: string): Scope {
    return {
        kind: 'node',
        api: '/nodes/{node}/firewall',
        params: { node },
        href: (part, query) => address(`/node/${node}/firewall`, { part, ...query }),
    };
}

export function guestScope({ type, node, vmid }: Guest): Scope {
    return {
        kind: 'guest',
        api: `/nodes/{node}/${type}/{vmid}/firewall`,
        params: { node, vmid },
        href: (part, query) => address(`/guest/${vmid}/firewall`, { part, ...query }),
    };
}

export function vnetScope(zone: string, vnet: string): Scope {
    return {
        kind: 'vnet',
        api: '/cluster/sdn/vnets/{vnet}/firewall',
        params: { vnet },
        facts: { zone },
        href: (part, query) => address('/firewall/vnets', { vnet, part, ...query }),
    };
}

/** The key of a scope's data for useFresh(). */
export function keyOf({ api, params }: Scope, what: string): string {
    return JSON.stringify([api, params, what]);
}

export function read<T>({ api, params }: Scope, below: string, more: Values = {}): Promise<T> {
    return request<T>(`GET ${api}/${below}`, { ...params, ...more });
}

export function lacksIn(
    { api, params, facts }: Scope,
    verb: 'POST' | 'PUT',
    below: 'rules' | 'rules/{pos}' | 'options',
) {
    return lacks(`${verb} ${api}/${below}` as Method, { ...params, ...facts });
}

export function seesCluster(): boolean {
    return may('GET /cluster/firewall/rules');
}

/** The counters of the cluster and of a vnet are the sums of the online nodes. */
export async function readCounters(scope: Scope): Promise<Map<string, Counter>> {
    const online = resourcesOf('node')
        .filter(({ status }) => status === 'online')
        .map(({ node }) => node);
    const counting = {
        cluster: online.filter((node) => may('GET /nodes/{node}/firewall/status', { node })).map(nodeScope),
        node: [scope],
        guest: [scope],
        vnet: online.map((node) => ({
            ...scope,
            api: '/nodes/{node}/sdn/vnets/{vnet}/firewall',
            params: { ...scope.params, node },
        })),
    }[scope.kind];
    const all = await Promise.all(counting.map((one) => read<Status>(one, 'status')));
    return sumCounters(all.flatMap(({ counters = [] }) => counters));
}
