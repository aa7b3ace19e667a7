// Sums up what the nodes report about one storage.
import { isFull, type Usage } from './health';
import type { Resource } from './resource';
import { share } from './units';

export interface StorageHealth extends Usage {
    state: 'unknown' | 'unavailable' | 'noRoom' | 'full' | 'available';
    /** The nodes with that state, unless all have it. */
    nodes: string[];
}

/** `copies` are the rows of the storage on the online nodes. The space of a shared storage counts once. */
export function healthOf(copies: Resource[]): StorageHealth {
    const available = copies.filter(({ status }) => status === 'available');
    const counted = available[0]?.shared ? available.slice(0, 1) : available;
    const usage = {
        used: counted.reduce((sum, copy) => sum + copy.disk, 0),
        total: counted.reduce((sum, copy) => sum + copy.maxdisk, 0),
    };
    const result = (state: StorageHealth['state'], found: Resource[]) => ({
        ...usage,
        state,
        nodes: found.length < copies.length ? found.map(({ node }) => node).sort() : [],
    });
    const down = copies.filter((copy) => !available.includes(copy));
    if (down.length > 0) return result('unavailable', down);
    const stuck = available.filter((copy) => copy.full);
    if (stuck.length > 0) return result('noRoom', stuck);
    const full = available.filter((copy) => isFull('storage', share(copy.disk, copy.maxdisk)));
    if (full.length > 0) return result('full', full);
    return result(copies.length > 0 ? 'available' : 'unknown', copies);
}
