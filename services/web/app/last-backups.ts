// The time of each guest's newest backup, from the storages that the user may read.
import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { runEach } from '../core/bulk';
import type { Resource } from '../core/resource';
import { EVERY } from '../core/rights';
import { call } from './api';
import { store } from './resources';
import { may } from './rights';
import { tasks } from './tasks';

const CALLS_AT_ONCE = 4;
const CHECK_MS = 2000;
const MAX_AGE_MS = 300_000;
const CHANGING_TASKS = /^(vzdump|imgdel|prunebackups|storeprune|storesync)$/;

export const WEEK_SECONDS = 7 * 86400;

export interface LastBackups {
    /** Seconds since 1970, by the guest's id. */
    times: Map<number, number>;
    /** The user may read all storages, and all have answered. So a guest without a time has no backup. */
    complete: boolean;
}

export const lastBackups = signal<LastBackups>({ times: new Map(), complete: false });

/** One node answers for a shared storage. */
function backupStorages(): Resource[] {
    const found = new Map<string, Resource>();
    for (const storage of store.peekAll('storage')) {
        const key = storage.shared ? storage.name : storage.id;
        if (storage.content?.includes('backup') && found.get(key)?.status !== 'available')
            found.set(key, storage);
    }
    return [...found.values()];
}

/** Never throws. */
export async function readLastBackups(): Promise<LastBackups> {
    const times = new Map<number, number>();
    const failures = await runEach(backupStorages(), CALLS_AT_ONCE, async ({ node, name: storage }) => {
        const params = { node, storage, content: 'backup', latest: true };
        for (const { vmid = 0, ctime = 0 } of await call(
            'GET /nodes/{node}/storage/{storage}/content',
            params,
        ))
            times.set(vmid, Math.max(ctime, times.get(vmid) ?? 0));
    });
    const seesAll = may('GET /storage/{storage}', { storage: EVERY });
    return (lastBackups.value = { times, complete: seesAll && !failures.length });
}

let last = { cause: '', atMs: 0, reading: false };

async function readIfStale(): Promise<void> {
    const ended = tasks.peek().filter(({ type, status }) => status && CHANGING_TASKS.test(type));
    const cause = `${ended.length} ${ended[0]?.upid} ${backupStorages().length}`;
    if (document.hidden || last.reading || (cause === last.cause && Date.now() - last.atMs < MAX_AGE_MS))
        return;
    last = { cause, atMs: Date.now(), reading: true };
    await readLastBackups();
    last.reading = false;
}

/** Keeps lastBackups current while a component needs it. It reads again after each task that changes backups. */
export function useLastBackups(isNeeded: boolean): void {
    useEffect(() => {
        if (!isNeeded) return;
        void readIfStale();
        const timer = setInterval(readIfStale, CHECK_MS);
        return () => clearInterval(timer);
    }, [isNeeded]);
}
