// The table of actions on guests. The list, the tree and the page of a guest all show it.
import { computed } from '@preact/signals';
import { placeOf, stateOf, type Guest } from '../core/resource';
import type { IconName } from '../ui/icon';
import type { MenuItem } from '../ui/menu';
import { notify } from '../ui/notices';
import { t as common } from '../words/common';
import { t } from '../words/guest-actions';
import { confirm } from '../ui/dialog';
import { nameGuests, requestGuest, runForGuests } from './guest-calls';
import { hasMethod } from './methods';
import { store } from './resources';
import { lacks } from './rights';
import { go } from './router';

export interface GuestAction {
    name: string;
    icon: IconName;
    label: () => string;
    /** The privilege that the user needs on the guest. */
    privilege: string;
    /** Tells whether the action fits the guest's state. Without it, the action always fits. */
    applies?: (guest: Guest) => boolean;
    /** The action also takes a selection. Otherwise run() gets exactly one guest. */
    many?: boolean;
    destroys?: boolean;
    run: (guests: Guest[]) => unknown;
}

type Power = 'start' | 'shutdown' | 'stop' | 'reboot' | 'suspend' | 'resume';
const OPPOSITE: Partial<Record<Power, Power>> = {
    start: 'shutdown',
    shutdown: 'start',
    suspend: 'resume',
    resume: 'suspend',
};

async function setPower(verb: Power, guests: Guest[], undoing = false): Promise<void> {
    const opposite = OPPOSITE[verb];
    if (!opposite) {
        const title = t('question', { label: t(verb), guests: nameGuests(guests) });
        if (!(await confirm({ title, verb: t(verb), text: t(verb === 'stop' ? 'stopLoss' : 'rebootLoss') })))
            return;
    }
    const undo = opposite && !undoing ? (done: Guest[]) => void setPower(opposite, done, true) : undefined;
    await runForGuests(t(verb), guests, (guest) => requestGuest(guest, 'POST', `/status/${verb}`), undo);
}

function power(verb: Power, icon: IconName, applies: (guest: Guest) => boolean): GuestAction {
    const run = (guests: Guest[]) => setPower(verb, guests);
    return { name: verb, icon, label: () => t(verb), privilege: 'VM.PowerMgmt', applies, many: true, run };
}

/** Returns a run() that loads its code on first use. */
export function later(load: () => Promise<{ default: GuestAction['run'] }>): GuestAction['run'] {
    return (guests) =>
        load().then(
            (module) => module.default(guests),
            () => notify(common('stalePage'), { failed: true, retry: () => location.reload() }),
        );
}

const severalNodes = computed(() => store.ids.value.filter((id) => id.startsWith('node/')).length > 1);
const runs = (guest: Guest) => stateOf(guest) === 'running';
const isPaused = (guest: Guest) => ['paused', 'suspended'].includes(stateOf(guest));

// prettier-ignore
export const guestActions: GuestAction[] = [
    power('start', 'play', (guest) => guest.status === 'stopped' && !guest.template),
    power('resume', 'play', isPaused),
    power('shutdown', 'power', runs),
    power('reboot', 'restart', runs),
    power('suspend', 'pause', runs),
    power('stop', 'stop', (guest) => runs(guest) || isPaused(guest)),
    // Consoles
    { name: 'console', icon: 'terminal', label: () => common('console'), privilege: 'VM.Console', applies: (guest) => runs(guest) || isPaused(guest), run: ([guest]) => go(`/guest/${guest.vmid}/console`) },

    // Copies and snapshots
    { name: 'clone', icon: 'plus', label: () => t('clone'), privilege: 'VM.Clone', run: ([guest]) => go(`${placeOf(guest)}?action=clone`) },
    { name: 'template', icon: 'template', label: () => t('template'), privilege: 'VM.Allocate', applies: (guest) => guest.status === 'stopped' && !guest.template, run: later(() => import('../places/guest-template')) },

    // Migration, tags and deletion
    { name: 'migrate', icon: 'move', label: () => t('migrate'), privilege: 'VM.Migrate', many: true, applies: () => severalNodes.value, run: later(() => import('../places/guests-migrate')) },
    { name: 'remote', icon: 'globe', label: () => t('remote'), privilege: 'VM.Migrate', applies: (guest) => hasMethod(`POST /nodes/{node}/${guest.type}/{vmid}/remote_migrate`), run: ([guest]) => go(`/guest/${guest.vmid}?action=remote`) },
    { name: 'tag', icon: 'tag', label: () => t('tag'), privilege: 'VM.Config.Options', many: true, run: later(() => import('../places/guests-tag')) },
    { name: 'delete', icon: 'trash', label: () => common('delete'), privilege: 'VM.Allocate', many: true, destroys: true, run: later(() => import('../places/guest-delete')) },
];

/** Returns the actions that fit at least one of the guests. Each runs only for the guests that it fits. */
export function guestMenu(guests: Guest[]): (MenuItem & { name: string })[] {
    return guestActions.flatMap(({ name, icon, label, privilege, applies, many, destroys, run }) => {
        const fitting = applies ? guests.filter(applies) : guests;
        if (!fitting.length || (guests.length > 1 && !many)) return [];
        const refusalFor = (guest: Guest) => lacks(`/vms/${guest.vmid}`, privilege);
        const refusal = fitting.every(refusalFor) ? refusalFor(fitting[0]) : undefined;
        return [{ name, icon, label: label(), destroys, refusal, run: () => void run(fitting) }];
    });
}
