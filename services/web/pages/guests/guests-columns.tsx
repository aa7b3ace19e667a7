// The columns of the list of guests, and the user's choice among them.
import { computed } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { busyGuests } from '../../app/busy-guests';
import { lastBackups, WEEK_SECONDS } from '../../app/last-backups';
import { poolTitle } from '../../app/resources';
import { seesNodes } from '../../app/rights';
import { narrow, phone, stored } from '../../app/settings';
import { currentSite, isLocal } from '../../app/site';
import { hasSites, others, siteReader } from '../../app/sites';
import { addressesOf, stateOf, type Guest } from '../../core/resource';
import { GuestOwner } from '../../ui/guest-owner';
import { Icon } from '../../ui/icon';
import type { MenuItem } from '../../ui/menu';
import { Tags } from '../../ui/tags';
import { CpuMeter, GuestMemory } from '../../ui/usage';
import { t as common } from '../../texts/common';
import { formatAge, formatBytes, formatDuration, formatTime } from '../../words/format';
import { t as marks } from '../../texts/guest-marks';
import { t as owners } from '../../texts/guest-owner';
import { t } from '../../texts/guests';

export interface GuestColumn {
    /** Also the name of its order. */
    name: string;
    title: () => string;
    /** The least width in pixels. */
    width: number;
    /** Its share of the spare width. */
    grow?: number;
    cell: (guest: Guest) => ComponentChildren;
    /** The tooltip of a cell. */
    hint?: (guest: Guest) => string | undefined;
}

const runs = (guest: Guest) => stateOf(guest) === 'running';

/** The row of a site that is away never changes, so the age follows the polls. */
function StateAge({ since }: { since: number }) {
    void others.updates.value;
    return (
        <span class="mark warn">
            <Icon name="history" />
            {formatAge(since)}
        </span>
    );
}

function showLoad(guest: Guest): ComponentChildren {
    const since = guest['away-since'];
    if (since) return <StateAge since={since} />;
    const busy = busyGuests.value.get(guest.id);
    if (!busy && runs(guest)) return <CpuMeter resource={guest} />;
    return <div class="ellipsis">{busy ? `${busy}…` : common.known(stateOf(guest))}</div>;
}

function showMemory(guest: Guest): ComponentChildren {
    if (runs(guest)) return <GuestMemory guest={guest} />;
    return guest.maxmem > 0 && formatBytes(guest.maxmem);
}

function describeDisk({ disk, maxdisk }: Guest): string | undefined {
    return disk > 0 ? t('diskUsed', { used: formatBytes(disk), total: formatBytes(maxdisk) }) : undefined;
}

function showBackup({ site, vmid }: Guest): ComponentChildren {
    if (site) return null; // only the page of its site reads its storages
    const { times, complete } = lastBackups.value;
    const time = times.get(vmid);
    if (!time) return complete && t('noBackup');
    return <span class={Date.now() / 1000 - time > WEEK_SECONDS ? 'warn' : 'recent'}>{formatAge(time)}</span>;
}

function describeBackup({ site, vmid }: Guest): string | undefined {
    const time = lastBackups.value.times.get(vmid);
    return time && !site ? formatTime(time) : undefined;
}

// prettier-ignore
const COLUMNS: GuestColumn[] = [
    { name: 'vmid', title: () => common('id'), width: 48, cell: (guest) => guest.vmid },
    { name: 'type', title: () => common('type'), width: 76, cell: (guest) => t(guest.type) },
    { name: 'site', title: () => t('site'), width: 72, grow: 0.5, cell: (guest) => guest.site ?? (isLocal ? t('here') : currentSite) },
    { name: 'node', title: () => common('node'), width: 60, grow: 0.4, cell: (guest) => guest.node },
    { name: 'pool', title: () => t('pool'), width: 70, grow: 0.4, cell: (guest) => (guest.site ? guest.pool : poolTitle(guest.pool)) },
    { name: 'owner', title: () => owners('title'), width: 120, grow: 0.6, cell: (guest) => <GuestOwner guest={guest} /> },
    { name: 'cpu', title: () => common('cpu'), width: 104, cell: showLoad, hint: (guest) => siteReader.value?.describeAbsence(guest.site) },
    { name: 'mem', title: () => common('memory'), width: 190, cell: showMemory },
    { name: 'maxdisk', title: () => t('disk'), width: 66, cell: (guest) => guest.maxdisk > 0 && formatBytes(guest.maxdisk), hint: describeDisk },
    { name: 'ip', title: () => t('address'), width: 124, grow: 0.4, cell: (guest) => addressesOf(guest)[0], hint: (guest) => addressesOf(guest).join('\n') },
    { name: 'mac', title: () => t('mac'), width: 140, cell: (guest) => guest.mac?.split(',')[0], hint: (guest) => guest.mac?.replaceAll(',', '\n') },
    { name: 'backup', title: () => t('lastBackup'), width: 96, cell: showBackup, hint: describeBackup },
    { name: 'hastate', title: () => 'HA', width: 80, grow: 0.4, cell: (guest) => marks.known(guest.hastate ?? '') },
    { name: 'uptime', title: () => common('uptime'), width: 88, cell: (guest) => runs(guest) && formatDuration(guest.uptime) },
    { name: 'tags', title: () => common('tags'), width: 88, grow: 1.2, cell: (guest) => guest.tags && <Tags tags={guest.tags} /> },
];

const ON_PHONE = ['vmid', 'cpu', 'mem'];
const WHEN_NARROW = ['vmid', 'cpu', 'mem', 'ip', 'tags'];
const WHEN_WIDE = [...WHEN_NARROW, 'maxdisk', 'backup'];

/** Null until the user chooses. */
const chosen = stored<string[] | null>('guestColumns', null);

export const shownColumns = computed(() => {
    const usual = narrow.value ? WHEN_NARROW : [...WHEN_WIDE, ...(seesNodes() ? ['node'] : [])];
    const names = phone.value
        ? ON_PHONE
        : (chosen.value ??
          (isLocal && hasSites.value ? [...usual.filter((name) => name !== 'maxdisk'), 'site'] : usual));
    return COLUMNS.filter(({ name }) => names.includes(name));
});

export const showsSites = computed(() => shownColumns.value.some(({ name }) => name === 'site'));

export const showsOwners = computed(() => shownColumns.value.some(({ name }) => name === 'owner'));

/** The default columns fit only a wide window. */
export function mayOverflow(): boolean {
    return chosen.value !== null || narrow.value;
}

/** The style variables that give all rows their columns. */
export function columnStyle(): Record<string, string> {
    const columns = shownColumns.value;
    const size = (pixels: number) => `${pixels / 16}rem`;
    const tracks = columns.map(({ width, grow }) =>
        grow ? `minmax(${size(width)}, ${grow}fr)` : size(width),
    );
    const total = columns.reduce((sum, { width }) => sum + width, 0);
    return {
        '--columns': tracks.join(' '),
        '--columns-width': `calc(${size(total)} + ${columns.length * 10}px)`,
    };
}

export function columnMenu(): MenuItem[] {
    const shown = () => shownColumns.value.map(({ name }) => name);
    const items = COLUMNS.filter(({ name }) => name !== 'site' || hasSites.value || showsSites.value).map(
        ({ name, title }): MenuItem => {
            const checked = () => shown().includes(name);
            const run = () =>
                (chosen.value = checked() ? shown().filter((other) => other !== name) : [...shown(), name]);
            return { icon: 'check', label: title(), checked, run };
        },
    );
    return [
        ...items,
        { icon: 'restart', label: t('usualColumns'), group: 1, run: () => (chosen.value = null) },
    ];
}
