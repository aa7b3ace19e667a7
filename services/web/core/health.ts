// Sums up the load of a cluster, and finds what needs attention.
import { isGuest, type Resource } from './resource';
import { share } from './units';
import thresholds from '../gen/thresholds.json';

const SAME_USAGE = 0.001;

export interface Usage {
    used: number;
    total: number;
}

/** Lists a shared storage once, although each node reports it. */
export function distinctStorages(resources: Resource[]): Resource[] {
    const available = resources.filter(({ type, status }) => type === 'storage' && status === 'available');
    return [...new Map(available.map((one) => [one.shared ? one.name : one.id, one])).values()];
}

/** The API does not name file systems. Two folders on one have the same size, and nearly the same usage. */
function shareSpace(a: Resource, b: Resource): boolean {
    const isNear = a.node === b.node || Boolean(a.shared || b.shared);
    return isNear && a.maxdisk === b.maxdisk && Math.abs(a.disk - b.disk) <= a.maxdisk * SAME_USAGE;
}

function spaceOf(storages: Resource[]): Usage {
    const distinct = storages.filter((one) => storages.find((other) => shareSpace(one, other)) === one);
    return distinct.reduce((all, one) => ({ used: all.used + one.disk, total: all.total + one.maxdisk }), {
        used: 0,
        total: 0,
    });
}

export function holdsBackups({ type, content = '' }: Resource): boolean {
    return type === 'storage' && content.split(',').includes('backup');
}

/** `storage` is the space for the disks of guests. A storage for both disks and backups counts in both figures. */
export function totalUsage(resources: Resource[]): Record<'cpu' | 'memory' | 'storage' | 'backups', Usage> {
    const nodes = resources.filter(({ type, status }) => type === 'node' && status === 'online');
    const storages = distinctStorages(resources);
    const sum = (rows: Resource[], figure: (row: Resource) => number) =>
        rows.reduce((all, row) => all + figure(row), 0);
    return {
        cpu: { used: sum(nodes, (node) => node.cpu * node.maxcpu), total: sum(nodes, (node) => node.maxcpu) },
        memory: { used: sum(nodes, (node) => node.mem), total: sum(nodes, (node) => node.maxmem) },
        storage: spaceOf(storages.filter(({ content = 'images' }) => /images|rootdir/.test(content))),
        backups: spaceOf(storages.filter(holdsBackups)),
    };
}

export type Trouble =
    'nodeDown' | 'memoryFull' | 'storageFull' | 'noRoom' | 'storageDown' | 'haError' | 'ioError' | 'hung';

/** Uses the thresholds of the nodes' checks, but needs no privilege for their warnings, and does not wait for them. */
export function isFull(kind: 'memory' | 'storage', used: number): boolean {
    return used >= thresholds[`${kind}_full`] / 100;
}

function troubleOf(resource: Resource, online: Set<string>): Trouble | undefined {
    if (resource.type === 'node') {
        if (!online.has(resource.node)) return 'nodeDown';
        return isFull('memory', share(resource.mem, resource.maxmem)) ? 'memoryFull' : undefined;
    }
    if (isGuest(resource)) {
        if (resource.qmpstatus === 'io-error') return 'ioError';
        if (resource.qmpstatus === 'not-responding') return 'hung';
        return resource.hastate === 'error' ? 'haError' : undefined;
    }
    if (resource.type !== 'storage' || !online.has(resource.node)) return undefined;
    if (resource.status !== 'available') return 'storageDown';
    if (resource.full) return 'noRoom';
    return isFull('storage', share(resource.disk, resource.maxdisk)) ? 'storageFull' : undefined;
}

/** A node that is down is one finding; its storages add none. */
export function findTrouble(resources: Resource[]): { resource: Resource; trouble: Trouble }[] {
    const nodes = resources.filter(({ type, status }) => type === 'node' && status === 'online');
    const online = new Set(nodes.map(({ node }) => node));
    return resources.flatMap((resource) => {
        const trouble = troubleOf(resource, online);
        return trouble ? [{ resource, trouble }] : [];
    });
}
