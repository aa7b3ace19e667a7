// The guests, nodes and storages of the cluster. app/live.ts keeps them current.
import { signal } from '@preact/signals';
import type { Guest, Resource, ResourceRow } from '../core/resource';
import { Store } from '../core/store';
import { request } from './api';
import { isLocal } from './site';

export const store = new Store();
/** False until the first answer has arrived. */
export const loaded = signal(false);

/** Returns a guest, and subscribes the caller to it. */
export function findGuest(vmid: number | string): Guest | undefined {
    return (store.get(`qemu/${vmid}`) ?? store.get(`lxc/${vmid}`)) as Guest | undefined;
}

/** Returns the display name of a pool, or else its id. */
export function poolTitle(id: string): string {
    return store.get(`/pool/${id}`)?.['display-name'] ?? id;
}

/** Returns all resources of the types. The caller repaints when a name or state changes, but not for figures. */
export function resourcesOf(...types: string[]): Resource[] {
    void store.labels.value;
    return store.peekAll(...types);
}

/** Like resourcesOf(), but the caller also repaints for figures. */
export function figuresOf(...types: string[]): Resource[] {
    void store.updates.value;
    return store.peekAll(...types);
}

let started = 0;
let applied = 0;

/** Reads all resources again. Throws ApiError. */
export async function readResources(): Promise<void> {
    const turn = ++started;
    const rows = await request<ResourceRow[]>('GET /cluster/resources');
    if (turn < applied) return;
    applied = turn;
    // A site must not pass its guests off as those of another one.
    store.load(isLocal ? rows : rows.map((row) => ({ ...row, site: null })));
    loaded.value = true;
}
