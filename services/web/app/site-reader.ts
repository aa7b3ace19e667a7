// Polls the resources and tasks of the other sites, and the user's rights there.
import { signal } from '@preact/signals';
import type { Params } from '../core/request';
import type { ResourceRow } from '../core/resource';
import { type Permissions } from '../core/rights';
import { LOCAL } from '../core/site';
import type { Task } from '../core/task';
import type { Method } from '../gen/api';
import { t } from '../texts/site-state';
import { formatTime } from '../words/format';
import { request, session } from './api';
import { lacksWith } from './rights';
import { currentSite, isLocal } from './site';
import { findSite, hasSites, others, otherTasks, refreshSites, sites, type Site } from './sites';

export { isOnlyInAtoll } from '../core/own-places';

const POLL_MS = 5_000;
const SLOW_POLL_MS = 30_000;
const MANY_RESOURCES = 1000;
const KEPT_TASKS = 200;

const rights = signal<Record<string, Permissions | undefined>>({});
let allReadAtMs = 0;

/** Returns undefined unless the site is away. */
export function describeAbsence(name: string | undefined): string | undefined {
    const { status, since, site = '' } = findSite(name) ?? {};
    if (status !== 'away') return undefined;
    return since ? t('awaySince', { site, time: formatTime(since) }) : t('neverSeen', { site });
}

/** Like lacks(), for another site. */
export function lacksAt(site: string, method: Method, params: Params): string | undefined {
    if (findSite(site)?.admin) return undefined;
    return lacksWith(rights.value[site] ?? {}, method, params, site === LOCAL ? '' : `/sites/${site}`);
}

async function readRights(site: string): Promise<void> {
    const found = await request<Permissions>('GET /access/permissions', {}, { site });
    rights.value = { ...rights.peek(), [site]: found };
}

async function readResources(): Promise<void> {
    const [far, local] = await Promise.all([
        hasSites.peek() ? request<ResourceRow[]>('GET /cluster/sites/resources') : [],
        isLocal ? [] : request<ResourceRow[]>('GET /cluster/resources', {}, { site: LOCAL }),
    ]);
    const rows = [...local.map((row) => ({ ...row, site: LOCAL })), ...far];
    others.load(
        rows
            .filter(({ site }) => site !== currentSite)
            .map((row) => ({ ...row, id: `${row.site}:${row.id}` })),
    );
}

async function readTasks(): Promise<void> {
    const rows = isLocal && hasSites.peek() ? await request<Task[]>('GET /cluster/sites/tasks') : [];
    otherTasks.value = rows.sort((a, b) => b.starttime - a.starttime).slice(0, KEPT_TASKS);
}

export async function readSites(rows: Site[], isUrgent: boolean): Promise<void> {
    const states = (list: Site[]) => list.map(({ site, status, admin }) => [site, status, admin]).join();
    const readsAll =
        isUrgent || states(rows) !== states(sites.peek()) || Date.now() - allReadAtMs > SLOW_POLL_MS;
    if (JSON.stringify(rows) !== JSON.stringify(sites.peek())) sites.value = rows;
    if (readsAll) allReadAtMs = Date.now();
    else if (others.ids.peek().length > MANY_RESOURCES) return;
    const limited = [LOCAL, ...rows.filter(({ admin }) => !admin).map(({ site }) => site)];
    await Promise.allSettled([
        readResources(),
        readTasks(),
        ...limited.filter((site) => readsAll && site !== currentSite).map(readRights),
    ]);
}

async function poll(): Promise<void> {
    if (session.peek() && !document.hidden && (hasSites.peek() || !isLocal)) await refreshSites();
    setTimeout(poll, POLL_MS);
}

setTimeout(poll, POLL_MS);
