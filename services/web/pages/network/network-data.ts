// Reads the software-defined network, and gives it to all of its tabs.
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { request } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import { compareNames } from '../../core/filter';
import { toValues, type Values } from '../../core/schema';
import { KINDS, valuesOfEntry, type Kind, type Sdn } from '../../core/network/sdn';
import type { Row } from '../../forms/data';

export const SDN = '/cluster/sdn';

const LISTS: Record<Kind, string> = {
    zones: 'zones',
    vnets: 'vnets',
    subnets: 'subnets',
    controllers: 'controllers',
    fabrics: 'fabrics/fabric',
    members: 'fabrics/node',
    prefixLists: 'prefix-lists',
    routeRules: 'route-maps/entries',
};

export async function readEntries(kind: Kind): Promise<Values[]> {
    return (await request<Row[]>(`GET ${SDN}/${LISTS[kind]}`, { pending: 1 })).map(valuesOfEntry);
}

export async function readSdn(): Promise<Sdn> {
    return Object.fromEntries(await Promise.all(KINDS.map(async (kind) => [kind, await readEntries(kind)])));
}

/** Returns the names of the IPAMs or of the DNS servers that the user may see. */
export async function readServerNames(list: 'ipams' | 'dns'): Promise<string[]> {
    return (await request<Values[]>(`GET ${SDN}/${list}`))
        .map(({ ipam, dns }) => ipam ?? dns)
        .sort(compareNames);
}

export const SdnContext = createContext<Sdn | undefined>(undefined);

export function useSdn(): Sdn {
    return useContext(SdnContext)!;
}

export function onlineNodes(): string[] {
    return resourcesOf('node')
        .filter(({ status }) => status === 'online')
        .map(({ node }) => node)
        .sort(compareNames);
}

export async function readInterfaces(node: string): Promise<Values[]> {
    return (await request<Row[]>('GET /nodes/{node}/network', { node })).map(toValues);
}

/** Returns the zone of a vnet. It has no settings if the user may not see it. */
export function zoneOf(sdn: Sdn, vnet: Values): Values {
    return sdn.zones.find(({ zone }) => zone === vnet.zone) ?? {};
}
