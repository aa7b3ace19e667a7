// Runs an action for one guest or many, and reports the result.
import { runEach, type Failed } from '../core/bulk';
import type { Params } from '../core/request';
import { isReplaced, type Guest } from '../core/resource';
import { parseUpid, placeOfTask } from '../core/task';
import { notify, type NoticeOptions } from '../ui/notices';
import { t } from '../texts/guest-actions';
import { beginActivity } from './activities';
import { describeError, request } from './api';
import { busyGuests } from './busy-guests';
import { connection, refresh } from './live';
import { store } from './resources';
import { withSite } from './site';
import { others, refreshSites } from './sites';
import { notifyDone, waitForTask } from './tasks';

const CALLS_AT_ONCE = 4;

export function markBusy(guests: Guest[], label: string): void {
    busyGuests.value = new Map([...busyGuests.peek(), ...guests.map(({ id }) => [id, label] as const)]);
}

/** Keeps the mark of another action that has begun since. */
export function markIdle(guests: Guest[], label: string): void {
    const next = new Map(busyGuests.peek());
    for (const { id } of guests) if (next.get(id) === label) next.delete(id);
    busyGuests.value = next;
}

/** Returns the guest that has the id now, of either type. */
function holderOf({ id, site }: Guest): Guest | undefined {
    const [vm, container] = ['qemu/', 'lxc/'].map((type) =>
        (site ? others : store).peek(id.replace(/\w+\//, type)),
    );
    return (vm ?? container) as Guest | undefined;
}

/** Says why a question, a notice or a selection no longer fits the guest with this id. */
export function describeReplacement(guest: Guest): string | undefined {
    return isReplaced(guest, holderOf(guest)) ? t('replaced', { vmid: guest.vmid }) : undefined;
}

/** Calls a method below a guest: requestGuest(guest, 'POST', '/status/start'). It refuses another guest with the id. */
export async function requestGuest<T = unknown>(
    guest: Guest,
    verb: string,
    below: string,
    params: Params = {},
) {
    const { site, node, type, vmid } = guest;
    const subject = () => {
        const replacement = describeReplacement(guest);
        if (replacement) throw new Error(replacement);
        return { label: nameGuests([guest]), name: guest.name };
    };
    subject();
    return request<T>(
        `${verb} /nodes/{node}/${type}/{vmid}${below}`,
        { node, vmid, ...params },
        { site, subject },
    );
}

export function nameGuests(guests: Guest[]): string {
    return guests.length === 1
        ? `${guests[0].name} (${withSite(guests[0].vmid, guests[0].site)})`
        : t('count', { count: guests.length });
}

/** The time of the user's last "Stop now", by the id of the guest. */
const stoppedAtMs = new Map<string, number>();

/** An earlier action on these guests may now fail. The user has asked for that, so it is not reported. */
export function noteOverruled(guests: Guest[]): void {
    for (const { id } of guests) stoppedAtMs.set(id, Date.now());
}

export interface Run {
    label: string;
    guests: Guest[];
    beganMs: number;
    failures: Failed<Guest>[];
    /** The guests that were skipped because the user cancelled. */
    skipped: Guest[];
    warned?: boolean;
    link?: string;
    /** The tasks of the guests of this site. */
    upids?: Map<Guest, string>;
    /** Returns a link for the notice of the guests that succeeded. */
    offer?: (done: Guest[]) => Promise<NoticeOptions['offer']>;
}

export function beginRun(label: string, guests: Guest[]): Run {
    markBusy(guests, label);
    return { label, guests, beganMs: Date.now(), failures: [], skipped: [] };
}

/** One notice reports the successes, and another the failures. Resolves to the guests that succeeded. */
export async function endRun(
    run: Run,
    again: (guests: Guest[]) => unknown,
    undo?: (done: Guest[]) => void,
): Promise<Guest[]> {
    const { label, guests, skipped, link, warned } = run;
    if (connection.peek() !== 'live' || guests.length === 1) await refresh();
    if (guests.some(({ site }) => site)) await refreshSites(true);
    markIdle(guests, label);
    const undone = new Set([...run.failures.map(({ item }) => item), ...skipped]);
    const done = guests.filter((guest) => !undone.has(guest));
    const failures = run.failures.filter(({ item }) => (stoppedAtMs.get(item.id) ?? 0) <= run.beganMs);
    if (done.length) {
        const offer = await run.offer?.(done);
        notifyDone(`${label} · ${nameGuests(done)}`, {
            link,
            warned,
            offer,
            actions: done.map((guest) => run.upids?.get(guest)),
            undo: undo && (() => undo(done)),
        });
    }
    if (skipped.length)
        notify(t('cancelled', { label, guests: nameGuests(skipped) }), { link, retry: () => again(skipped) });
    if (failures.length) {
        const retryable = failures.map(({ item }) => item).filter((guest) => !describeReplacement(guest));
        notify(t('failed', { label, count: failures.length, total: guests.length }), {
            failed: true,
            subject: `${label} · ${nameGuests(failures.map(({ item }) => item))}`,
            link,
            details: failures.map(({ item, error }) => `${nameGuests([item])}: ${describeError(error)}`),
            retry: retryable.length > 0 ? () => again(retryable) : undefined,
        });
    }
    return done;
}

/**
 * Calls `call` for each guest and waits for the tasks. The foot shows the progress for several guests. The notices
 * offer `undo`, and to retry the failures. Resolves to the guests that succeeded.
 */
export async function runForGuests(
    label: string,
    guests: Guest[],
    call: (guest: Guest) => Promise<unknown>,
    undo?: (done: Guest[]) => void,
    offer?: Run['offer'],
): Promise<Guest[]> {
    const run = { ...beginRun(label, guests), offer, upids: new Map<Guest, string>() };
    const total = guests.length;
    let count = 0;
    let cancelled = false;
    const activity = total > 1 ? beginActivity(label, () => (cancelled = true)) : undefined;
    activity?.report(0, t('progress', { count, total }));
    run.failures = await runEach(guests, CALLS_AT_ONCE, async (guest) => {
        if (cancelled) return run.skipped.push(guest);
        try {
            const replacement = describeReplacement(guest);
            if (replacement) throw new Error(replacement);
            const answer = await call(holderOf(guest) ?? guest); // it may have moved
            if (!guest.site && parseUpid(answer)) run.upids.set(guest, answer as string);
            if (total === 1 && parseUpid(answer)) run.link = placeOfTask(answer as string, guest.site);
            if (await waitForTask(answer, guest.site)) run.warned = true;
        } finally {
            if (total > 1) markIdle([guest], label);
            activity?.report(++count / total, t('progress', { count, total }));
        }
    });
    activity?.end();
    return endRun(run, (rest) => runForGuests(label, rest, call, undo, offer), undo);
}
