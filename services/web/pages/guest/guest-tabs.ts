// The tabs of /guest/VMID.
import type { ComponentType } from 'preact';
import type { GuestMethod } from '../../app/rights';
import { isAtollAt, isLimitedAt } from '../../app/sites';
import type { Guest } from '../../core/resource';
import { firstRow } from '../../core/tabs';
import { lazy } from '../../ui/lazy';
import type { Tab } from '../../ui/parts';
import { t as backups } from '../../texts/backups';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guest';
import { t as places } from '../../texts/places';
import { t as snapshots } from '../../texts/snapshots';

export interface GuestProps {
    guest: Guest;
}

export interface GuestTab {
    name: string;
    title: (guest: Guest) => string;
    /** The summary has none here, because it loads together with the place. */
    view?: ComponentType<GuestProps>;
    /** Without it, every guest has the tab. */
    applies?: (guest: Guest) => boolean;
    /** Lists the tab only for users who may call this method. */
    needs?: GuestMethod;
    /** The tab that stands for this one in the first row. */
    under?: string;
}

const isVm = (guest: Guest) => guest.type === 'qemu';
const isRealVm = (guest: Guest) => isVm(guest) && !guest.template;

const isUnlimited = (guest: Guest) => !isLimitedAt(guest.site);

const timeline = lazy(() => import('./guest-timeline'));

// prettier-ignore
export const guestTabs: GuestTab[] = [
    { name: 'summary', title: () => t('summary') },
    // Console
    { name: 'console', title: () => common('console'), view: lazy(() => import('./guest-console')), applies: (guest) => !guest.template, needs: 'POST ~/vncproxy' },
    { name: 'log', title: () => t('log'), view: lazy(() => import('./guest-log')), applies: (guest) => !isVm(guest) && !guest.template && isAtollAt(guest.site), needs: 'GET ~/log' },

    // Configuration
    { name: 'hardware', title: (guest) => t(isVm(guest) ? 'hardware' : 'resources'), view: lazy(() => import('./guest-hardware')) },
    { name: 'options', title: () => t('options'), view: lazy(() => import('./guest-options')) },
    { name: 'cloudinit', title: () => t('cloudInit'), view: lazy(() => import('./guest-cloud-init')), applies: isVm },
    { name: 'firewall', title: () => places('firewall'), view: lazy(() => import('./guest-firewall')) },
    // Snapshots
    { name: 'snapshots', title: () => snapshots('timeline'), view: timeline, applies: (guest) => !guest.template },
    { name: 'backups', title: () => backups('backups'), view: timeline, needs: 'POST /nodes/{node}/vzdump', under: 'snapshots' },

    // History, access and tools
    { name: 'tasks', title: () => t('tasks'), view: lazy(() => import('./guest-tasks')) },
    { name: 'changes', title: () => places('changes'), view: lazy(() => import('./guest-changes')), applies: (guest) => isUnlimited(guest) && isAtollAt(guest.site), under: 'tasks' },
    { name: 'replication', title: () => places('replication'), view: lazy(() => import('./guest-replication')), applies: isUnlimited, under: 'snapshots' },
    { name: 'permissions', title: () => t('permissions'), view: lazy(() => import('./guest-permissions')), applies: isUnlimited },
    { name: 'agent', title: () => t('tools'), view: lazy(() => import('./guest-agent')), applies: isRealVm, needs: 'GET ~/agent/info' },
    { name: 'monitor', title: () => t('monitor'), view: lazy(() => import('./guest-monitor')), applies: isRealVm, needs: 'POST ~/monitor', under: 'agent' },
];

/** Returns the first row for the tabs that the user may see. */
export function tabLinks(guest: Guest, listed: GuestTab[], current: string): Tab[] {
    const above = listed.find(({ name }) => name === current)?.under;
    return firstRow(listed, ({ name }) => name).map(({ name, title }) => ({
        href: `/guest/${guest.vmid}/${name}`,
        label: title(guest),
        current: name === current || name === above,
    }));
}
