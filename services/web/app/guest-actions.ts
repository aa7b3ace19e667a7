// The table of actions on guests. The list, the tree and the page of a guest all show it.
import { computed } from '@preact/signals';
import type { Params } from '../core/request';
import { placeOf, stateOf, type Guest } from '../core/resource';
import { SOME } from '../core/rights';
import { atSite } from '../core/site';
import type { IconName } from '../ui/icon';
import type { MenuItem } from '../ui/menu';
import { notifyStalePage } from '../ui/notices';
import { t as common } from '../texts/common';
import { t } from '../texts/guest-actions';
import type { Power } from './guest-power';
import { store } from './resources';
import { callOn, isDesktopUser, lacks, seesNodes, type GuestMethod } from './rights';
import { go, path as shownPath } from './router';
import { currentSite } from './site';
import { findSite, hasSites, isAtollAt, isLimitedAt, siteReader } from './sites';

export interface GuestAction {
    name: string;
    icon: IconName;
    label: () => string;
    /** The method that it calls, and the parameters on which the permission depends. */
    method: GuestMethod;
    params?: (guest: Guest) => Params;
    /** Tells whether the action fits the guest's state. Without it, the action always fits. */
    applies?: (guest: Guest) => boolean;
    /** The action also takes a selection. Otherwise run() gets exactly one guest. */
    many?: boolean;
    /** The action reads the cluster of its guests, so it runs in the page of their site. It must ask before it acts. */
    inSite?: boolean;
    destroys?: boolean;
    run: (guests: Guest[]) => unknown;
}

function power(verb: Power, icon: IconName, applies: (guest: Guest) => boolean): GuestAction {
    const run = (guests: Guest[]) =>
        import('./guest-power').then(({ setPower }) => setPower(verb, guests), notifyStalePage);
    const method = `POST ~/status/${verb === 'hibernate' ? 'suspend' : verb}` as const;
    return { name: verb, icon, label: () => t(verb), method, applies, many: true, run };
}

/** Returns a run() that loads its code on first use. */
export function later(load: () => Promise<{ default: GuestAction['run'] }>): GuestAction['run'] {
    return (guests) => load().then((module) => module.default(guests), notifyStalePage);
}

const severalNodes = computed(() => store.ids.value.filter((id) => id.startsWith('node/')).length > 1);
const hasOtherNodes = ({ site }: Guest) => (site ? findSite(site)?.nodes !== 1 : severalNodes.value);
const runs = (guest: Guest) => stateOf(guest) === 'running';
const isPaused = (guest: Guest) => ['paused', 'suspended'].includes(stateOf(guest));
const runsVm = (guest: Guest) => guest.type === 'qemu' && runs(guest);
const isUp = (guest: Guest) => guest.status !== 'stopped' && guest.status !== 'unknown';
const isReal = (guest: Guest) => !guest.template;

const powerActions: GuestAction[] = [
    power(
        'start',
        'play',
        (guest) =>
            guest.status === 'stopped' &&
            !guest.template &&
            !['import', 'standby'].includes(guest.lock ?? ''),
    ),
    power('resume', 'play', isPaused),
    power('shutdown', 'power', runs),
    power('reboot', 'restart', runs),
    power('suspend', 'pause', runs),
    {
        ...power('hibernate', 'moon', (guest) => runsVm(guest) && !isLimitedAt(guest.site)),
        params: () => ({ todisk: 1 }),
    },
    power('reset', 'restart', runsVm),
    power('stop', 'stop', isUp),
];

/** The console offers these. A user gives a desktop back instead of stopping it. */
export function powerNames(): string[] {
    return isDesktopUser.value ? ['start', 'resume', 'reboot'] : powerActions.map(({ name }) => name);
}

/** A line in the menu divides the groups. */
// prettier-ignore
const groups: GuestAction[][] = [
    powerActions,
    [
        { name: 'console', icon: 'terminal', label: () => common('console'), method: 'POST ~/vncproxy', applies: isUp, run: ([guest]) => go(`${placeOf(guest)}/console`) },
        { name: 'check', icon: 'check', label: () => t('check'), method: 'POST ~/check', applies: (guest) => isReal(guest) && isAtollAt(guest.site), run: ([guest]) => openPanelOf(guest, 'check') },
        { name: 'snapshot', icon: 'snapshot', label: () => t('snapshot'), method: 'POST ~/snapshot', many: true, applies: isReal, run: later(() => import('../pages/guests/guests-snapshot')) },
        { name: 'backup', icon: 'storage', label: () => t('backup'), method: 'POST /nodes/{node}/vzdump', many: true, inSite: true, run: later(() => import('../pages/guests/guests-backup')) },
        { name: 'clone', icon: 'plus', label: () => t('clone'), method: 'POST ~/clone', run: ([guest]) => openPanelOf(guest, 'clone') },
        { name: 'template', icon: 'template', label: () => t('template'), method: 'POST ~/template', applies: (guest) => guest.status === 'stopped' && !guest.template, run: later(() => import('../pages/guest/guest-template')) },
    ],
    [
        { name: 'migrate', icon: 'move', label: () => t('migrate'), method: 'POST ~/migrate', many: true, inSite: true, applies: hasOtherNodes, run: later(() => import('../pages/guests/guests-migrate')) },
        { name: 'move', icon: 'globe', label: () => t('move'), method: 'POST /cluster/sites/move', applies: () => hasSites.value, run: ([guest]) => openPanelOf(guest, 'move') },
        { name: 'remote', icon: 'globe', label: () => t('remote'), method: 'POST ~/remote_migrate', run: ([guest]) => openPanelOf(guest, 'remote') },
        { name: 'ha', icon: 'datacenter', label: () => t('ha'), method: 'POST /cluster/ha/resources', many: true, inSite: true, applies: (guest) => isReal(guest) && seesNodes(), run: later(() => import('../pages/guests/guests-ha')) },
        { name: 'tag', icon: 'tag', label: () => t('tag'), method: 'PUT ~/config', params: () => ({ tags: SOME }), many: true, run: later(() => import('../pages/guests/guests-tag')) },
        { name: 'unlock', icon: 'lock', label: () => t('unlock'), method: 'PUT ~/config', params: () => ({ delete: 'lock' }), applies: (guest) => Boolean(guest.lock) && guest.lock !== 'import', run: later(() => import('../pages/guest/guest-unlock')) },
        { name: 'delete', icon: 'trash', label: () => common('delete'), method: 'DELETE ~', params: ({ status }) => ({ force: status === 'stopped' ? undefined : 1 }), many: true, inSite: true, destroys: true, run: later(() => import('../pages/guest/guest-delete')) },
    ],
];

export const guestActions = groups.flatMap((actions, group) =>
    actions.map((action) => ({ ...action, group })),
);

/** Opens a side panel of a guest. On the guest's page, the tab stays. */
export function openPanelOf(guest: Guest, action: string): void {
    const isShown = `${shownPath.peek()}/`.startsWith(`${placeOf(guest)}/`);
    go(`${isShown ? shownPath.peek() : placeOf(guest)}?action=${action}`);
}

/** Like lacks(), for a guest of any site. Nothing can be done at a site that is away. */
export function refusalFor(guest: Guest, method: GuestMethod, params?: Params): string | undefined {
    const reader = siteReader.value;
    const call = callOn(guest, method, params);
    return (
        reader?.describeAbsence(guest.site ?? currentSite) ??
        (guest.site ? reader?.lacksAt(guest.site, ...call) : lacks(...call))
    );
}

/** The list of guests at their site takes the action up. */
function handOver(name: string, guests: Guest[]): void {
    go(atSite(guests[0].site, `/guests?do=${name}&for=${guests.map(({ vmid }) => vmid).join(',')}`));
}

/**
 * Returns the actions that fit at least one of the guests. Each runs only for the guests that it fits.
 * `names` limits the actions.
 */
export function guestMenu(guests: Guest[], names?: string[]): (MenuItem & { name: string })[] {
    return guestActions.flatMap(
        ({ name, icon, label, method, params, applies, many, inSite, destroys, group, run }) => {
            if ((names && !names.includes(name)) || (guests.length > 1 && !many)) return [];
            const fitting = applies ? guests.filter(applies) : guests;
            if (!fitting.length) return [];
            const [first] = fitting;
            const refuse = (guest: Guest) => refusalFor(guest, method, params?.(guest));
            const isMixed = inSite && fitting.some(({ site }) => site !== first.site);
            const refusal = isMixed ? t('oneSite') : fitting.every(refuse) ? refuse(first) : undefined;
            const begin = () => void (inSite && first.site ? handOver(name, fitting) : run(fitting));
            return [{ name, icon, label: label(), destroys, group, refusal, run: begin }];
        },
    );
}
