// The applied vnets, for the permissions on them.
import { call } from './api';

/** The bridges of the nodes form this zone. */
export const LOCAL_ZONE = 'localnetwork';

/** The list only helps, so it is empty if the request fails. */
export function readAppliedVnets() {
    return call('GET /cluster/sdn/vnets', { running: 1 }).catch(() => []);
}

/** Returns the path on which an interface with this bridge or vnet needs SDN.Use. */
export async function pathOfBridge(bridge: string, tag?: string): Promise<string> {
    const zone = (await readAppliedVnets()).find(({ vnet }) => vnet === bridge)?.zone ?? LOCAL_ZONE;
    return `/sdn/zones/${zone}/${bridge}${tag ? `/${tag}` : ''}`;
}
