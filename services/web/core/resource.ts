// The rows of /cluster/resources, and what follows from one row.
import { atSite } from './site';

/** So many guests get a card each. */
export const FEW_GUESTS = 24;

export type GuestType = 'qemu' | 'lxc';

/** A guest, node, storage or pool. Fields that a type does not have are 0 or empty. */
export interface Resource {
    id: string;
    type: string;
    /** Set only if it belongs to another site than the page shows. */
    site?: string;
    /** Its site is away, and this is its state at that time. */
    'away-since'?: number;
    /** For a guest, its display name if it has one. */
    name: string;
    /** The name that the API calls so: for a guest, its host name. */
    plainName?: string;
    'display-name'?: string;
    /** Of a guest. No other guest with its id has it. */
    identity?: string;
    node: string;
    status: string;
    vmid: number;
    cpu: number;
    maxcpu: number;
    mem: number;
    maxmem: number;
    /** What the process of a VM takes on its node. */
    memhost?: number;
    disk: number;
    maxdisk: number;
    uptime: number;
    tags: string;
    pool: string;
    template?: number;
    qmpstatus?: string;
    'pause-reason'?: string;
    lock?: string;
    hastate?: string;
    /** What manages the guest, such as fleet/web. */
    owner?: string;
    'desktop-user'?: string;
    /** Addresses, separated by commas. */
    ip?: string;
    mac?: string;
    maintenance?: number;
    storage?: string;
    plugintype?: string;
    content?: string;
    shared?: number;
    /** The storage has no free space. Reserved blocks may keep `disk` below `maxdisk`. */
    full?: number;
    avail?: number;
}

/** Returns the free bytes of a storage, or undefined if its size is unknown. Proxmox VE's rows have no `avail`. */
export function freeBytesOf(storage: Resource | undefined): number | undefined {
    if (!storage?.maxdisk) return undefined;
    return storage.avail ?? storage.maxdisk - storage.disk;
}

export interface Guest extends Resource {
    type: GuestType;
}

/** A row as the server sends it. An event has only the keys that changed; null removes a key. */
export type ResourceRow = { id: string; gone?: number } & { [Key in keyof Resource]?: Resource[Key] | null };

const DEFAULTS = { node: '', status: '', vmid: 0, tags: '', pool: '' };
const FIGURES = { cpu: 0, maxcpu: 0, mem: 0, maxmem: 0, disk: 0, maxdisk: 0, uptime: 0 };

export function completeRow(row: ResourceRow): Resource {
    const resource = { type: row.id.slice(0, row.id.indexOf('/')), ...DEFAULTS, ...FIGURES } as Resource;
    for (const [key, value] of Object.entries(row)) {
        if (value !== null) Object.assign(resource, { [key]: value });
    }
    if (isGuest(resource)) {
        resource.plainName = resource.name;
        resource.name = resource['display-name'] ?? resource.name;
    }
    resource.name ||= defaultName(resource);
    return resource;
}

function defaultName(resource: Resource): string {
    if (isGuest(resource)) return `${resource.type === 'qemu' ? 'VM' : 'CT'} ${resource.vmid}`;
    return resource.storage || resource.node || resource.pool || resource.id;
}

/** Names a resource in a selection or a draft. A later guest with the same id has another key. */
export function identityKey({ id, identity = '' }: Resource): string {
    return `${id} ${identity}`;
}

/** Tells whether another guest has taken the id since `seen` was read. Proxmox VE reports no identities. */
export function isReplaced(seen: Resource, now: Resource | undefined): boolean {
    return Boolean(seen.identity && now?.identity) && seen.identity !== now!.identity;
}

export function isGuest(resource: Resource): resource is Guest {
    return resource.type === 'qemu' || resource.type === 'lxc';
}

/** The state for people. The API calls a paused guest and a template "running" and "stopped". */
export function stateOf(resource: Resource): string {
    if (resource.template) return 'template';
    if (resource.maintenance && resource.status === 'online') return 'maintenance';
    const halted = ['paused', 'suspended', 'io-error'].includes(resource.qmpstatus ?? '');
    return ['running', 'io-error'].includes(resource.status) && halted ? 'paused' : resource.status;
}

/** Without a balloon driver in a VM, the API gives the memory of its process as `mem`, and that may exceed its size. */
export function reportsMemory({ type, mem, memhost, maxmem }: Resource): boolean {
    return type !== 'qemu' || (mem !== memhost && mem <= maxmem);
}

export function splitTags(tags: string): string[] {
    return tags.split(/[;, ]+/).filter(Boolean);
}

/** Returns the IP addresses of a guest, those of version 4 first. */
export function addressesOf({ ip }: Resource): string[] {
    return ip?.split(',').sort((a, b) => Number(a.includes(':')) - Number(b.includes(':'))) ?? [];
}

/** The address of the place that shows the resource. */
export function placeOf(resource: Resource): string {
    return atSite(resource.site, placeInSite(resource));
}

function placeInSite(resource: Resource): string {
    if (isGuest(resource)) return `/guest/${resource.vmid}`;
    const name = encodeURIComponent(resource.name);
    if (resource.type === 'storage') return `/storage/${name}?node=${encodeURIComponent(resource.node)}`;
    if (resource.type === 'pool') return `/guests?q=pool:${name}`;
    return `/node/${encodeURIComponent(resource.node)}`;
}

/** Whether the API has chosen the name of a job. Such a name tells the user nothing. */
export function isGeneratedName(id: string): boolean {
    return /^[a-z-]+-[0-9a-f]{8}[0-9a-f-]{4,}$/.test(id);
}
