// Runs an action for one guest or many, and reports the result.
import { signal } from '@preact/signals';
import { runEach } from '../core/bulk';
import type { Params } from '../core/request';
import type { Guest } from '../core/resource';
import { parseUpid, placeOfTask } from '../core/task';
import { notify } from '../ui/notices';
import { t as common } from '../words/common';
import { t } from '../words/guest-actions';
import { describeError, request } from './api';
import { connection, refresh } from './live';
import { store } from './resources';
import { waitForTask } from './tasks';

const CALLS_AT_ONCE = 4;

/** The running action, by the id of the guest. Only the server changes a guest's state. */
export const busyGuests = signal<ReadonlyMap<string, string>>(new Map());

function markBusy(guests: Guest[], label?: string): void {
    const next = new Map(busyGuests.peek());
    for (const { id } of guests) {
        if (label) next.set(id, label);
        else next.delete(id);
    }
    busyGuests.value = next;
}

/** Calls a method below a guest: requestGuest(guest, 'POST', '/status/start'). */
export function requestGuest<T = unknown>(guest: Guest, verb: string, below: string, params: Params = {}) {
    const { node, type, vmid } = guest;
    return request<T>(`${verb} /nodes/{node}/${type}/{vmid}${below}`, { node, vmid, ...params });
}

export function nameGuests(guests: Guest[]): string {
    return guests.length === 1
        ? `${guests[0].name} (${guests[0].vmid})`
        : t('count', { count: guests.length });
}

/**
 * Calls `call` for each guest and waits for the tasks. One notice reports the successes and offers `undo`.
 * Another lists the failures and offers to retry them. Resolves to the guests that succeeded.
 */
export async function runForGuests(
    label: string,
    guests: Guest[],
    call: (guest: Guest) => Promise<unknown>,
    undo?: (done: Guest[]) => void,
): Promise<Guest[]> {
    let link: string | undefined;
    markBusy(guests, label);
    const failures = await runEach(guests, CALLS_AT_ONCE, async (guest) => {
        try {
            const answer = await call((store.peek(guest.id) as Guest | undefined) ?? guest); // it may have moved
            if (guests.length === 1 && parseUpid(answer)) link = placeOfTask(answer as string);
            await waitForTask(answer);
        } finally {
            if (guests.length > 1) markBusy([guest]);
        }
    });
    if (connection.peek() !== 'live' || guests.length === 1) await refresh();
    if (guests.length === 1) markBusy(guests);
    const failed = failures.map((failure) => failure.item);
    const done = guests.filter((guest) => !failed.includes(guest));
    if (done.length) {
        const text = common('taskDone', { label: `${label} · ${nameGuests(done)}` });
        notify(text, { link, undo: undo && (() => undo(done)) });
    }
    if (failed.length) {
        notify(t('failed', { label, count: failed.length, total: guests.length }), {
            failed: true,
            link,
            details: failures.map(({ item, error }) => `${nameGuests([item])}: ${describeError(error)}`),
            retry: () => void runForGuests(label, failed, call, undo),
        });
    }
    return done;
}
