// The deleted guests that can come back, for the search, the notices and the record of changes.
import type { Guest } from '../core/resource';
import type { Api } from '../gen/api';
import { t } from '../texts/all-backups';
import type { NoticeOptions } from '../ui/notices';
import { call } from './api';
import { hasPlace } from './sites';

export type SavedGuest = Api['GET /cluster/backup-info/guests']['out'][number];

/** Each read lists all storages, so typing must not repeat it. */
const KEPT_MS = 15_000;
const NOTICE_WAIT_MS = 2000;

let last: { atMs: number; rows: Promise<SavedGuest[]> } | undefined;

export const isSilent = (row: SavedGuest) => row.state === 'unknown';
export const placeOfSaved = (row: SavedGuest) => `/backups?for=${row.guest}`;

export function nameOfSaved(row: SavedGuest): string {
    if (!row.vmid) return t('unnamed');
    const name = row['display-name'] ?? row.name;
    return name ? `${name} (${row.vmid})` : `${row.type === 'lxc' ? 'CT' : 'VM'} ${row.vmid}`;
}

/** Never throws. A failure gives one row with the state "unknown". */
export function readDeletedGuests(): Promise<SavedGuest[]> {
    if (!hasPlace('/backups')) return Promise.resolve([]);
    if (!last || Date.now() - last.atMs > KEPT_MS) {
        const rows = call('GET /cluster/backup-info/guests', { deleted: true });
        last = { atMs: Date.now(), rows: rows.catch((): SavedGuest[] => [{ state: 'unknown' }]) };
    }
    return last.rows;
}

export function forgetDeletedGuests(): void {
    last = undefined;
}

/** Returns the link for the notice of a deletion, unless it is certain that nothing can come back. */
export async function offerReturn(guests: Guest[]): Promise<NoticeOptions['offer']> {
    if (guests.some(({ site }) => site)) return undefined;
    forgetDeletedGuests();
    const late = new Promise<undefined>((resolve) => setTimeout(resolve, NOTICE_WAIT_MS));
    const rows = await Promise.race([readDeletedGuests(), late]);
    const ids = new Set(guests.map(({ vmid }) => vmid));
    if (rows && !rows.some((row) => isSilent(row) || ids.has(row.vmid ?? 0))) return undefined;
    return guests.length === 1
        ? { label: t('bringBack'), href: `/guest/${guests[0].vmid}` }
        : { label: t('bringThemBack'), href: '/backups?deleted=1' };
}
