// Notes on sizes that a node cannot give. None blocks its form: disks may be thin, and a guest may start later or elsewhere.
import { store } from '../app/resources';
import { freeBytesOf } from '../core/resource';
import { t } from '../texts/forms';
import { formatBytes } from '../words/format';
import type { FormNote } from './use-form';

const GIB = 2 ** 30;

/** Returns undefined if the node does not report the size of the storage. */
export function freeBytes(node: string, storage: string): number | undefined {
    return freeBytesOf(store.peek(`storage/${node}/${storage}`));
}

export function spaceNote(node: string, storage: string, gib: number, at: string): FormNote | false {
    const free = freeBytes(node, storage);
    if (free === undefined || !(gib * GIB > free)) return false;
    return {
        at,
        text: t('tooLittleSpace', { storage, free: formatBytes(free), size: formatBytes(gib * GIB) }),
    };
}

/** `newBytes` is the part that the guest would take from the node's free memory at once. */
export function memoryNote(node: string, bytes: number, newBytes = 0): FormNote | false {
    const { mem = 0, maxmem = 0 } = store.peek(`node/${node}`) ?? {};
    if (maxmem === 0) return false;
    if (bytes > maxmem)
        return { at: 'memory', text: t('tooMuchMemory', { node, size: formatBytes(maxmem) }) };
    return (
        newBytes > maxmem - mem && {
            at: 'memory',
            text: t('tooLittleMemory', { node, size: formatBytes(maxmem - mem) }),
        }
    );
}

export function coresNote(node: string, count: number): FormNote | false {
    const max = store.peek(`node/${node}`)?.maxcpu ?? 0;
    return max > 0 && count > max && { at: 'cores', text: t('tooManyCores', { count, max, node }) };
}
