// What the page knows about the sites that it does not show. app/site-reader.ts loads only where there are some.
import { computed, signal } from '@preact/signals';
import type { Resource } from '../core/resource';
import { LOCAL } from '../core/site';
import { Store } from '../core/store';
import type { Task } from '../core/task';
import type { Api } from '../gen/api';
import { request } from './api';
import { resourcesOf, store } from './resources';
import { currentSite, isLocal } from './site';

export type Site = Api['GET /sites']['out'][number] & { site: string };

export const sites = signal<Site[]>([]);
/** Each of these has `site`, and its id begins with "SITE:". */
export const others = new Store();
export const otherTasks = signal<Task[]>([]);
export const hasSites = computed(() => sites.value.length > 0);
/** Undefined until the page has met a site. */
export const siteReader = signal<typeof import('./site-reader') | undefined>(undefined);

export function findSite(name: string | undefined): Site | undefined {
    return sites.value.find(({ site }) => site === name);
}

/** Without the role Administrator, a site allows only reading, plain changes of power, consoles and snapshots. */
export function isLimitedAt(site = currentSite): boolean {
    const found = findSite(site);
    return found !== undefined && !found.admin;
}

export function isAtollAt(site = currentSite): boolean {
    return site === LOCAL || findSite(site)?.type !== 'pve';
}

/** False for a place that the product of the site lacks. */
export function hasPlace(address: string, site = currentSite): boolean {
    return isAtollAt(site) || !siteReader.value?.isOnlyInAtoll(address);
}

/** Returns a resource of any site, and subscribes the caller to it. */
export function findResource(id: string): Resource | undefined {
    return store.get(id) ?? others.get(id);
}

/** Like resourcesOf(), for the other sites. */
export function othersOf(...types: string[]): Resource[] {
    void others.labels.value;
    return others.peekAll(...types);
}

/** The local cluster lists the guests of all sites. Another site lists its own. */
export function listedGuests(): Resource[] {
    return resourcesOf('qemu', 'lxc').concat(isLocal ? othersOf('qemu', 'lxc') : []);
}

let reading = Promise.resolve();

async function read(isUrgent: boolean): Promise<void> {
    const rows = await request<Site[]>('GET /sites');
    if (rows.length || !isLocal) siteReader.value ??= await import('./site-reader');
    await siteReader.peek()?.readSites(rows, isUrgent);
}

/** Never throws: the last state stays. Unless it is urgent, a long list of resources is read only now and then. */
export function refreshSites(isUrgent = false): Promise<void> {
    return (reading = reading.then(() => read(isUrgent)).catch(() => {}));
}
