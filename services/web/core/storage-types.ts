// The storage types and their abilities, from the rows of common/pure/storage/storage_types.c.
import rows from '../gen/storage-types.json';

export interface StorageType {
    name: string;
    /** As enum atl_storage_kind, in lower case. */
    kind: string;
    contents: string[];
    /** The accepted settings, without those that all types have. */
    keys: string[];
}

const UNKNOWN: StorageType = { name: '', kind: 'unknown', contents: [], keys: [] };

/** An unknown type has no abilities. */
export function storageType(name: unknown): StorageType {
    return rows.find((row) => row.name === name) ?? UNKNOWN;
}

export type StorageGroup = 'local' | 'shared' | 'backup';

function groupOf({ kind, keys }: StorageType): StorageGroup {
    if (kind === 'backup_server' || kind === 'hypervisor') return 'backup';
    return keys.some((key) => ['server', 'portal', 'monhost'].includes(key)) ? 'shared' : 'local';
}

export function typesIn(group: StorageGroup): string[] {
    return rows.filter((row) => groupOf(row) === group).map(({ name }) => name);
}

/** Returns the name of the first type of a kind. */
export function typeOfKind(kind: 'folder' | 'hypervisor'): string {
    return rows.find((row) => row.kind === kind)!.name;
}

/** Tells whether such a storage is another hypervisor, from which machines can be imported. */
export function isHypervisor(name: unknown): boolean {
    return storageType(name).kind === 'hypervisor';
}
