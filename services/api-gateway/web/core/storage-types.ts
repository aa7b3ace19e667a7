// The storage types and their abilities, from the rows of common/pure/storage_types.c.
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

/** The usual choices come first. */
const GROUPS: Record<StorageGroup, string[]> = {
    local: ['dir', 'zfspool', 'lvmthin', 'lvm', 'btrfs'],
    shared: ['nfs', 'cifs', 'rbd', 'cephfs', 'iscsi', 'iscsidirect', 'zfs', 'glusterfs', 'plugin'],
    backup: ['pbs', 'esxi'],
};

export function typesIn(group: StorageGroup): string[] {
    return GROUPS[group];
}

/** Returns the name of the first type of a kind. */
export function typeOfKind(kind: 'folder' | 'hypervisor'): string {
    return rows.find((row) => row.kind === kind)!.name;
}

/** Tells whether such a storage is another hypervisor, from which machines can be imported. */
export function isHypervisor(name: unknown): boolean {
    return storageType(name).kind === 'hypervisor';
}
